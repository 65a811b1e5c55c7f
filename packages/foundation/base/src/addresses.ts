// Parses host addresses from settings and metadata, and checks whether other machines can reach them.

interface Address {
  readonly host: string
  readonly port: number
}

export const isLoopback = (host: string): boolean => /^(localhost|127\.\d+\.\d+\.\d+|\[?(::|(0:){7})1\]?)$/i.test(host)

/** A listener with this host accepts connections on every interface. */
export const isWildcard = (host: string): boolean => /^[0.:]*$/.test(host)

/** True if every machine that connects to this host reaches itself. */
export const isLocalOnly = (host: string): boolean => isLoopback(host) || isWildcard(host)

export const isIpAddress = (host: string): boolean => /^[\d.]+$|:/.test(host)

/** Whether a stranger could register this host name. That excludes a name without a dot, such as a container's. */
export const isRebindable = (name: string): boolean =>
  name.includes('.') && !isIpAddress(name) && !name.endsWith('.localhost')

/** `host:port`, with an IPv6 address in brackets. */
export const formatAddress = ({ host, port }: Address): string =>
  `${host.includes(':') && !host.startsWith('[') ? `[${host}]` : host}:${port}`

/** Splits `host:port` and `[::1]:port`. */
export function splitAddress(address: string): Address {
  const colon = address.lastIndexOf(':')
  return { host: address.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(address.slice(colon + 1)) }
}

/**
 * Returns the members whose address the other members cannot use to reach them: an address that two members share, or a
 * local-only address when another member has a non-local address.
 */
export function withUnusableAddress<T extends Address>(members: readonly T[]): T[] {
  const hasMachines = members.some(({ host }) => !isLocalOnly(host))
  return [...Map.groupBy(members, formatAddress).values()]
    .filter((same) => same.length > 1 || (hasMachines && isLocalOnly(same[0].host)))
    .flat()
}
