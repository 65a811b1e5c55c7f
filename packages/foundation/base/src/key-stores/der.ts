// The parts of DER (X.690) that key stores need: a tree of tags and contents, which never reads beyond the given bytes.
// Indefinite lengths of BER are read too, because Bouncy Castle and NSS write them.

export interface DerNode {
  readonly tag: number
  readonly content: Buffer
  /** Including the header. */
  readonly bytes: Buffer
}

export const Tag = {
  INTEGER: 0x02,
  OCTET_STRING: 0x04,
  OID: 0x06,
  SEQUENCE: 0x30,
  SET: 0x31,
  CONTEXT_0: 0xa0,
  CONTEXT_0_PRIMITIVE: 0x80
} as const

const CONSTRUCTED = 0x20
const INDEFINITE = 0x80
const DEPTH_MAX = 32

/** Throws a RangeError when the bytes are truncated or a length is wrong. */
export function derNodes(bytes: Buffer): DerNode[] {
  const nodes: DerNode[] = []
  for (let at = 0; at < bytes.length; at += nodes[nodes.length - 1].bytes.length)
    nodes.push(firstNode(bytes.subarray(at), 0))
  return nodes
}

function firstNode(bytes: Buffer, depth: number): DerNode {
  const tag = bytes.readUInt8(0)
  const first = bytes.readUInt8(1)
  if (first === INDEFINITE) {
    if ((tag & CONSTRUCTED) === 0 || depth > DEPTH_MAX) throw new RangeError('a length is missing')
    let end = 2
    while (bytes.readUInt16BE(end) !== 0) end += firstNode(bytes.subarray(end), depth + 1).bytes.length
    return { tag, content: bytes.subarray(2, end), bytes: bytes.subarray(0, end + 2) }
  }
  const lengthBytes = first < 0x80 ? 0 : first - 0x80
  if (lengthBytes > 4) throw new RangeError('a length is too long')
  const start = 2 + lengthBytes
  const end = start + (lengthBytes === 0 ? first : bytes.readUIntBE(2, lengthBytes))
  if (end > bytes.length) throw new RangeError('a length goes beyond the end')
  return { tag, content: bytes.subarray(start, end), bytes: bytes.subarray(0, end) }
}

/** The bytes of an octet string, which BER may write in pieces. */
export function readOctets(node: DerNode | undefined, tag: number = Tag.OCTET_STRING): Buffer {
  if (node?.tag !== (tag | CONSTRUCTED)) return expect(node, tag).content
  return Buffer.concat(derNodes(node.content).map((piece) => expect(piece, Tag.OCTET_STRING).content))
}

/** The nodes inside; for an octet string, the nodes that it contains. */
export function children(node: DerNode | undefined, tag: number = Tag.SEQUENCE): DerNode[] {
  return derNodes(expect(node, tag).content)
}

export function expect(node: DerNode | undefined, tag: number): DerNode {
  if (node?.tag !== tag) throw new RangeError(`tag ${tag} was expected, not ${node?.tag}`)
  return node
}

/** `1.2.840.…` */
export function readOid(node: DerNode | undefined): string {
  const { content } = expect(node, Tag.OID)
  const arcs: number[] = []
  let arc = 0
  for (const byte of content) {
    arc = arc * 128 + (byte & 0x7f)
    if (byte >= 0x80) continue
    arcs.push(arc)
    arc = 0
  }
  const [first = 0, ...rest] = arcs
  const root = Math.min(2, Math.floor(first / 40))
  return [root, first - root * 40, ...rest].join('.')
}

export function readInteger(node: DerNode | undefined): number {
  const { content } = expect(node, Tag.INTEGER)
  if (content.length === 0 || content.length > 6) throw new RangeError('a number is too long')
  return content.readIntBE(0, content.length)
}
