// The addresses of an embedded cluster. With a wildcard host, clients are served on all interfaces, and the controllers
// stay on loopback.
import { isWildcard } from '@odradek/base'
import { interfaceAddresses } from '@odradek/world/node'

export const DEFAULT_HOST = '127.0.0.1'

export function bracketHost(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}

/** The host that clients are given. For a wildcard, it works both on this machine and in its containers. */
export function hostForClients(host: string): string {
  return isWildcard(host) ? (interfaceAddresses().at(0) ?? DEFAULT_HOST) : host
}

/**
 * Moves the client listener, which is the first, to all interfaces. Without an advertised host, a broker returns the
 * address that each client connected to, which works only if it is the only broker.
 */
export function openToAll(properties: Record<string, string>, advertised?: string): Record<string, string> {
  const listeners = properties.listeners.replace(DEFAULT_HOST, '')
  if (advertised === undefined) return { ...properties, listeners }
  const [client] = properties.listeners.split(',')
  return { ...properties, listeners, 'advertised.listeners': client.replace(DEFAULT_HOST, bracketHost(advertised)) }
}

/** A service on all interfaces reports a loopback URL. This replaces its host, unless a certificate must match it. */
export function urlForClients(url: string, host: string): string {
  return url.replace(/^http:\/\/(127\.0\.0\.1|\[::1\]):/, `http://${bracketHost(host)}:`)
}
