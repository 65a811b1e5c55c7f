/**
 * Converts an address to Java's format, which ACLs and quotas use for hosts: `::1` is `0:0:0:0:0:0:0:1`. Other texts
 * stay unchanged.
 */
export function javaAddress(text: string): string {
  if (!text.includes(':')) return text
  const [head, tail] = text.toLowerCase().split('%')[0].split('::')
  const splitGroups = (part: string | undefined): string[] => (part === undefined || part === '' ? [] : part.split(':'))
  const first = splitGroups(head)
  const last = splitGroups(tail)
  const zeros = tail === undefined ? [] : Array.from({ length: Math.max(0, 8 - first.length - last.length) }, () => '0')
  return [...first, ...zeros, ...last].map((group) => group.replace(/^0+(?=.)/, '')).join(':')
}

/** The 4 or 16 bytes of an address, for requests. */
export function addressBytes(text: string): Buffer {
  const dotted = text.slice(text.lastIndexOf(':') + 1)
  if (/^\d+(\.\d+){3}$/.test(dotted)) return Buffer.from(dotted.split('.').map(Number))
  const bytes = Buffer.alloc(16)
  for (const [index, group] of javaAddress(text).split(':').slice(0, 8).entries())
    bytes.writeUInt16BE(Number.parseInt(group, 16) & 0xffff, index * 2)
  return bytes
}
