// A kernel whose congestion control is BBR paces packets with timers, also to a peer on the same machine, where there is no link to protect.
// That takes a quarter of the CPU time of fetches. Such connections get Reno, which every kernel has; all others keep the system's choice.
import type * as net from 'node:net'
import { type LinuxCalls, loadLinuxCalls } from './linux-calls.ts'
import { type NodeSocket, socketDescriptor } from './socket.ts'

/** Smaller writes are rarely paced, and not worth loading the system calls. */
export const PACED_BYTES_MIN = 128 * 1024

let calls: LinuxCalls | string | undefined

const isLoopback = (address: string): boolean => address.startsWith('127.') || address === '::1'

/** A connection that began with BBR keeps some pacing, so a listener without remote peers passes Reno on to its next ones. */
export function endLocalPacing(
  socket: Pick<NodeSocket, 'remoteAddress' | 'localAddress' | 'descriptor'>,
  server: net.Server,
  findCalls = (): LinuxCalls | string => (calls ??= loadLinuxCalls())
): void {
  const { remoteAddress, localAddress, descriptor } = socket
  if (!isLoopback(remoteAddress) && remoteAddress !== localAddress) return
  const found = findCalls()
  if (typeof found === 'string') return
  found.useReno(descriptor)
  const bound = server.address() as net.AddressInfo | null
  if (bound !== null && isLoopback(bound.address)) found.useReno(socketDescriptor(server))
}
