import { addressBits } from './subnet.ts'

/** The first 96 bits of an IPv4 address that is written as IPv6. */
const IPV4_MAPPED = '1'.repeat(16).padStart(96, '0')

/**
 * Converts any spelling of an address to Java's format, which ACLs and quotas use for hosts: `::1` is
 * `0:0:0:0:0:0:0:1`, and `::ffff:10.0.0.1` is `10.0.0.1`. Other strings stay unchanged.
 */
export function javaAddress(text: string): string {
  const bytes = parseAddress(text)
  if (bytes === undefined) return text
  if (bytes.length === 4) return bytes.join('.')
  return Array.from({ length: 8 }, (_, index) => bytes.readUInt16BE(2 * index).toString(16)).join(':')
}

/** The 4 or 16 bytes of an address, for requests. */
export function addressBytes(text: string): Buffer {
  return parseAddress(text) ?? Buffer.alloc(16)
}

function parseAddress(text: string): Buffer | undefined {
  const bits = addressBits(text.split('%')[0])
  const own = bits?.startsWith(IPV4_MAPPED) ? bits.slice(IPV4_MAPPED.length) : bits
  const bytes = own?.match(/.{8}/g)?.map((byte) => Number.parseInt(byte, 2))
  return bytes && Buffer.from(bytes)
}
