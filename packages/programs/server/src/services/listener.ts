// The listening socket of a service. The HTTP server and the service's code are loaded at the first connection, so an
// unused service costs only this socket.

import { formatAddress, isWildcard, OdradekError } from '@odradek/base'
import type { HostPort } from '@odradek/config'
import { type ConnectionTaker, listenLazily } from '@odradek/world/node'

export const DEFAULT_CONSOLE_ADDRESS: HostPort = { host: '127.0.0.1', port: 9080 }

export type { ConnectionTaker }

export interface ConsoleAddress extends HostPort {
  /** True for a default port, which falls back to a free port if it is in use. */
  readonly isDefault?: boolean
  readonly hasTls?: boolean
  /** Default 1,000. */
  readonly connectionsMax?: number
  /** The service's name in messages. Default: console. */
  readonly name?: string
}

export interface ConsoleListener {
  readonly port: number
  /** The URL for local use. For a wildcard listener, its host is the loopback address. */
  readonly url: string
  close(): Promise<void>
}

export async function listenForConsole(
  address: ConsoleAddress,
  load: () => Promise<ConnectionTaker>
): Promise<ConsoleListener> {
  const { host, port, isDefault = false, name = 'console' } = address
  const onLoadFailed = (error: unknown) => console.error(`The ${name} cannot be loaded: ${error}`)
  try {
    const { port: bound, close } = await listenLazily(address, { load, onLoadFailed })
    const loopback = host.includes(':') ? '::1' : '127.0.0.1'
    return {
      port: bound,
      url: `${address.hasTls ? 'https' : 'http'}://${formatAddress({ host: isWildcard(host) ? loopback : host, port: bound })}`,
      close
    }
  } catch (cause) {
    if (isDefault) return await listenForConsole({ ...address, port: 0, isDefault: false }, load)
    const { code, message } = cause as NodeJS.ErrnoException
    const why = code === 'EADDRINUSE' ? 'something else listens there: choose another port' : message
    throw new OdradekError('CONSOLE_ADDRESS', `The ${name} cannot listen at ${host}:${port}: ${why}`, { cause })
  }
}
