// The sizes of a TCP socket's buffers in the kernel, for which node:net has no call. Loaded only for a connection that
// sets them.
import type { Socket } from 'node:net'
import type { SocketBuffers } from '../ports.ts'
import { type LinuxCalls, loadLinuxCalls } from './linux-calls.ts'
import { socketDescriptor } from './socket.ts'

let calls: LinuxCalls | string | undefined

/** Does nothing where the C library cannot be called: the sizes are hints, which the kernel limits too. */
export function setSocketBuffers(socket: Socket, { sendBytes, receiveBytes }: SocketBuffers): void {
  if (calls === undefined) {
    // node:ffi prints a warning, so koffi comes first.
    calls = loadLinuxCalls(() => undefined)
    if (typeof calls === 'string') calls = loadLinuxCalls()
  }
  const descriptor = socketDescriptor(socket)
  if (typeof calls === 'string' || descriptor < 0) return
  if (sendBytes !== undefined) calls.setSocketOption(descriptor, 'sendBuffer', sendBytes)
  if (receiveBytes !== undefined) calls.setSocketOption(descriptor, 'receiveBuffer', receiveBytes)
}
