// The client listener of a development node, for `odradek start --host`. The controller listener stays on loopback,
// unless the node is a voter in a quorum that spans machines.
import { isIP } from 'node:net'
import { formatAddress, isLocalOnly, isWildcard, OdradekError } from '@odradek/base'

/**
 * A host name is advertised as given but bound on all interfaces, because containers and other machines may resolve it
 * differently than this machine does.
 */
export function listenAt(host: string | undefined, listeners: string): Record<string, string> {
  if (host === undefined || host === 'localhost') return { listeners }
  const [, name, port, rest] = /^(\w+):\/\/[^,]*:(\d+)(.*)$/.exec(listeners) as string[]
  const at = (address: string) => `${name}://${formatAddress({ host: address, port: Number(port) })}`
  // A listener without an advertised host advertises the address that each client connected to.
  if (isWildcard(host)) return { listeners: at(host) + rest, 'advertised.listeners': at('') }
  if (isIP(host) !== 0) return { listeners: at(host) + rest }
  return { listeners: at('0.0.0.0') + rest, 'advertised.listeners': at(host) }
}

/** Throws if the host cannot work. Returns a warning if the host only works from other machines. */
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

/** True for a loopback address such as `localhost:9092`. */
export const isLocalAddress = (address: string): boolean => isLocalOnly(address.replace(/^\[|\]?:\d+(,.*)?$/g, ''))

/** Binds and advertises the controller listener on the broker's host. `settings` is the result of `listenAt`. */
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
