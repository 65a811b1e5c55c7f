// Messages repeat the same few topic ids and names. Recognising their bytes saves a call into Node and a new string,
// and the string that is returned again already has its hash for map lookups.
import { type Uuid, ZERO_UUID } from '@odradek/base'

const UUID_BYTES = 16
const SLOTS = 256

/** Node's internal methods below `Buffer.toString` and `Buffer.write`. */
interface NativeText {
  utf8Slice(start: number, end: number): string
  base64urlSlice(start: number, end: number): string
  base64urlWrite(text: string, offset: number, length: number): number
}

/** A direct-mapped cache: each slot holds one Uuid in both forms. */
interface UuidCache {
  readonly texts: Uuid[]
  readonly bytes: Uint8Array
}

function createUuidCache(): UuidCache {
  return { texts: new Array<Uuid>(SLOTS).fill(ZERO_UUID), bytes: new Uint8Array(SLOTS * UUID_BYTES) }
}

const decoded = createUuidCache()
const encoded = createUuidCache()

function remember({ texts, bytes }: UuidCache, slot: number, text: Uuid, b: Buffer, p: number): void {
  texts[slot] = text
  for (let i = 0; i < UUID_BYTES; i++) bytes[slot * UUID_BYTES + i] = b[p + i]
}

export function decodeUuid(b: Buffer, p: number): Uuid {
  const slot = b[p + UUID_BYTES - 1]
  let same = 0
  while (same < UUID_BYTES && decoded.bytes[slot * UUID_BYTES + same] === b[p + same]) same++
  if (same < UUID_BYTES) remember(decoded, slot, (b as Buffer & NativeText).base64urlSlice(p, p + UUID_BYTES), b, p)
  return decoded.texts[slot]
}

/** Returns false if `text` is not a Uuid. */
export function encodeUuid(b: Buffer, p: number, text: string): boolean {
  if (text.length !== ZERO_UUID.length) return false
  const slot = (text.charCodeAt(20) * 31 + text.charCodeAt(21)) % SLOTS
  if (encoded.texts[slot] === text) {
    for (let i = 0; i < UUID_BYTES; i++) b[p + i] = encoded.bytes[slot * UUID_BYTES + i]
    return true
  }
  if ((b as Buffer & NativeText).base64urlWrite(text, p, UUID_BYTES) !== UUID_BYTES) return false
  remember(encoded, slot, text, b, p)
  return true
}

/** Comparing a longer name would cost more than decoding it. */
const NAME_BYTES_MAX = 48
const names = new Array<string>(SLOTS).fill('')

/** Decodes `length` bytes of UTF-8, at least one. The result stays in memory, so this is not for secrets. */
export function decodeName(b: Buffer, p: number, length: number): string {
  if (length > NAME_BYTES_MAX) return (b as Buffer & NativeText).utf8Slice(p, p + length)
  const slot = (length * 61 + b[p + (length >> 1)] * 31 + b[p + length - 1]) % SLOTS
  if (!isAsciiOf(names[slot], b, p, length)) names[slot] = (b as Buffer & NativeText).utf8Slice(p, p + length)
  return names[slot]
}

function isAsciiOf(text: string, b: Buffer, p: number, length: number): boolean {
  if (text.length !== length) return false
  for (let i = 0; i < length; i++) {
    if (b[p + i] > 127 || b[p + i] !== text.charCodeAt(i)) return false
  }
  return true
}
