// Connections created by an application-supplied function, for example for a proxy or custom certificate checks.

import type * as net from 'node:net'
import type { ConnectOptions, Socket, World } from '../../ports.ts'
import { createTlsError } from '../../tls-error.ts'
import { unlessAborted } from '../../waiting.ts'
import { NodeSocket, ReadBuffers } from '../socket.ts'
import { knownTlsError } from './known-tls-error.ts'

/** Calls `onConnect` when its socket can carry requests, which is after a TLS handshake. */
export type SocketFactory = (target: { host: string; port: number; onConnect: () => void }) => net.Socket

/** The returned world has no heartbeat thread, because the thread's connections would bypass the factory. */
export function withSocketFactory(world: World, factory: SocketFactory): World {
  const connect = async ({ host, port, timeoutMs, signal }: ConnectOptions): Promise<Socket> => {
    signal?.throwIfAborted()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const socket = factory({ host, port, onConnect: resolve })
    const fail = (code: string) => () => reject(Object.assign(new Error(`connect ${code} ${host}:${port}`), { code }))
    socket.on('error', (error) => {
      // An error from the application's certificate check has no TLS error code.
      if ('authorizationError' in socket && socket.authorizationError) reject(createTlsError(error))
      else reject('encrypted' in socket ? knownTlsError(error) : error)
    })
    socket.once('close', fail('ECONNRESET'))
    const timer = timeoutMs === undefined ? undefined : world.timers.schedule(timeoutMs, fail('ETIMEDOUT'))
    try {
      await unlessAborted(promise, signal)
    } catch (error) {
      socket.destroy()
      throw error
    } finally {
      timer?.cancel()
    }
    // A tunnel may be any duplex stream.
    socket.setNoDelay?.(true)
    const reads = new ReadBuffers(Buffer.alloc(0))
    return new NodeSocket(socket.pause().on('data', reads.onData), reads)
  }
  return { ...world, network: { ...world.network, connect }, heartbeatThread: undefined }
}

/** The options of `tls.connect`, for the packages that pass some of them on. */
export type { ConnectionOptions as NativeTlsOptions } from 'node:tls'
