// The listener for clients of a development node, for `odradek start --host`. The controller stays on loopback, unless
// the node is a voter for other machines.
import { isIP } from 'node:net'
import { formatAddress, isLocalOnly, isWildcard, OdradekError } from '@odradek/base'

/**
 * A name is advertised and served on all addresses, because containers and other machines may resolve it otherwise than
 * this one.
 */
export function listenAt(host: string | undefined, listeners: string): Record<string, string> {
  if (host === undefined || host === 'localhost') return { listeners }
  const [, name, port, rest] = /^(\w+):\/\/[^,]*:(\d+)(.*)$/.exec(listeners) as string[]
  const at = (address: string) => `${name}://${formatAddress({ host: address, port: Number(port) })}`
  // Without a host a listener advertises the address that each client has dialled.
  if (isWildcard(host)) return { listeners: at(host) + rest, 'advertised.listeners': at('') }
  if (isIP(host) !== 0) return { listeners: at(host) + rest }
  return { listeners: at('0.0.0.0') + rest, 'advertised.listeners': at(host) }
}

/** Throws for a host that cannot work. Returns a warning for one that works only from elsewhere. */
export async function checkHost(host: string, brokers: number): Promise<string | undefined> {
  if (isIP(host) === 0 && !/^\w[\w.-]*$/.test(host))
    throw new OdradekError('USAGE', `--host must be an address or a name without a port, not ${host}`)
  if (brokers > 1 && isWildcard(host))
    throw new OdradekError(
      'USAGE',
      `The brokers of a cluster must advertise a specific address: set --host to the name or address that clients use`
    )
  const { lookup } = await import('node:dns/promises')
  if (isIP(host) !== 0 || (await lookup(host).catch(() => undefined)) !== undefined) return undefined
  if (brokers > 1)
    throw new OdradekError(
      'USAGE',
      `--host ${host} cannot be resolved on this machine, so the brokers could not reach each other`
    )
  return `WARNING: ${host} cannot be resolved on this machine, so local clients and the console cannot connect. Use --host 0.0.0.0 to serve them too.`
}

/** True for `localhost:9092` and the like. */
export const isLocalAddress = (address: string): boolean => isLocalOnly(address.replace(/^\[|\]?:\d+(,.*)?$/g, ''))

/** Other machines reach the controller where they reach the broker. `settings` are those of `listenAt`. */
export function openController(settings: Readonly<Record<string, string>>): Record<string, string> {
  const { listeners, 'advertised.listeners': advertised } = settings
  const [current, port] = /CONTROLLER:\/\/[^,]*:(\d+)/.exec(listeners) ?? []
  if (current === undefined) return settings
  const beside = (others: string): string =>
    others.replace(/^\w+(:\/\/[^,]*:)\d+.*/, (_, host) => `CONTROLLER${host}${port}`)
  return {
    listeners: listeners.replace(current, beside(listeners)),
    ...(advertised === undefined ? {} : { 'advertised.listeners': `${advertised},${beside(advertised)}` })
  }
}
