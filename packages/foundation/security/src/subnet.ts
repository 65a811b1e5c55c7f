// Subnets in CIDR notation, as hosts of ACLs. A subnet of IPv4 contains no address of IPv6, and the reverse.

export interface Subnet {
  /** The leading bits that all its addresses have, as a string of 0 and 1. */
  readonly prefix: string
  /** 32 or 128. */
  readonly addressLength: number
}

/** Undefined when the text is not `address/length`. Bits of the address after the prefix are ignored. */
export function parseSubnet(text: string): Subnet | undefined {
  const [, address = '', length] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? []
  const bits = addressBits(address)
  if (bits === undefined || Number(length) > bits.length) return undefined
  return { prefix: bits.slice(0, Number(length)), addressLength: bits.length }
}

export function isInSubnet(address: string, { prefix, addressLength }: Subnet): boolean {
  const bits = addressBits(address.split('%')[0])
  return bits?.length === addressLength && bits.startsWith(prefix)
}

export function addressBits(text: string): string | undefined {
  if (!text.includes(':')) return ipv4Bits(text)
  const halves = text.split('::').map((half) => (half === '' ? [] : half.split(':').map(groupBits)))
  if (halves.length > 2 || halves.flat().includes(undefined) || /\..*:/.test(text)) return undefined
  const [head, tail] = halves.map((groups) => groups.join(''))
  if (tail === undefined) return head.length === 128 ? head : undefined
  return head.length + tail.length < 128 ? head.padEnd(128 - tail.length, '0') + tail : undefined
}

function groupBits(group: string): string | undefined {
  return /^[0-9a-f]{1,4}$/i.test(group) ? Number.parseInt(group, 16).toString(2).padStart(16, '0') : ipv4Bits(group)
}

function ipv4Bits(text: string): string | undefined {
  if (!/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) return undefined
  const bytes = text.split('.').map(Number)
  return bytes.some((byte) => byte > 255) ? undefined : bytes.map((byte) => byte.toString(2).padStart(8, '0')).join('')
}
