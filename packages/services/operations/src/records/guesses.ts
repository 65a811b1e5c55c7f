// Heuristic decoding of bytes without a schema: integers from Kafka's serializers, and Protobuf fields by number. Other
// bytes may match by chance, so each format's label says that it is a guess.
import { isUtf8 } from 'node:buffer'
import type { Decoded } from './contents.ts'

const PROTOBUF_BYTES_MAX = 256 * 1024
const DEPTH_MAX = 16
/** Real messages have small field numbers, and random bytes seldom do. */
const FIELD_NUMBER_MAX = 2047n
const VARINT = 0n
const FIXED_64 = 1n
const WITH_LENGTH = 2n
const FIXED_32 = 5n

/** True for UTF-8 without control characters other than tabs, line ends and the escape of terminal colours. */
export function isPlainText(bytes: Uint8Array): boolean {
  // A search runs this for every record, so printable ASCII passes four bytes at a time.
  const { length } = bytes
  let at = 0
  for (; at + 4 <= length; at += 4) {
    const word = bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24)
    if (((word | (word - 0x20202020)) & 0x80808080) !== 0) break
  }
  let isAscii = true
  for (; at < length; at++) {
    const byte = bytes[at]
    if (byte > 127) isAscii = false
    else if (byte < 32 && byte !== 9 && byte !== 10 && byte !== 13 && byte !== 27) return false
  }
  return isAscii || isUtf8(bytes)
}

export function guess(bytes: Buffer): Decoded | undefined {
  const isSmall = (high: number): boolean => high === 0 || high === -1
  if (bytes.length === 8 && isSmall(bytes.readInt16BE()))
    return { format: 'probably an int64', text: String(bytes.readBigInt64BE()) }
  if (bytes.length === 4 && isSmall(bytes.readInt8()))
    return { format: 'probably an int32', text: String(bytes.readInt32BE()) }
  const text = bytes.length > PROTOBUF_BYTES_MAX ? undefined : guessProtobuf(bytes, 0)
  if (text !== undefined) return { format: 'probably Protobuf', text }
  // Generated ids fill most of the bits. A double begins with a higher byte.
  const isLargeId = bytes.length === 8 && bytes[0] < 0x30
  return isLargeId ? { format: 'probably an int64', text: String(bytes.readBigInt64BE()) } : undefined
}

/** Returns JSON with the field numbers as keys. Undefined unless all bytes parse as fields. */
function guessProtobuf(bytes: Buffer, depth: number): string | undefined {
  const fields = new Map<bigint, string[]>()
  let at = 0
  const varint = (): bigint | undefined => {
    for (let value = 0n, shift = 0n; at < bytes.length && shift < 70n; shift += 7n) {
      value |= BigInt(bytes[at] & 0x7f) << shift
      if (bytes[at++] < 0x80) return value
    }
    return undefined
  }
  const readValue = (type: bigint): string | undefined => {
    const number = type === VARINT || type === WITH_LENGTH ? varint() : undefined
    if (type === VARINT) return number === undefined ? undefined : String(BigInt.asIntN(64, number))
    const length = type === FIXED_64 ? 8 : type === FIXED_32 ? 4 : Number(number)
    if (!(at + length <= bytes.length)) return undefined
    const part = bytes.subarray(at, at + length)
    at += length
    return type === WITH_LENGTH ? guessNested(part, depth) : guessFixed(part)
  }
  while (at < bytes.length) {
    const tag = varint() ?? 0n
    const value = tag >> 3n > 0n && tag >> 3n <= FIELD_NUMBER_MAX ? readValue(tag & 7n) : undefined
    if (value === undefined) return undefined
    fields.getOrInsert(tag >> 3n, []).push(value)
  }
  return `{${Array.from(fields, ([number, values]) => `"${number}":${values.length === 1 ? values[0] : `[${values}]`}`)}}`
}

function guessNested(bytes: Buffer, depth: number): string {
  if (isPlainText(bytes)) return JSON.stringify(bytes.toString())
  return (depth < DEPTH_MAX ? guessProtobuf(bytes, depth + 1) : undefined) ?? `"${bytes.toString('base64')}"`
}

/**
 * The wire format does not distinguish floats from fixed integers, but a misread integer is extremely small or large.
 */
function guessFixed(bytes: Buffer): string {
  const isWide = bytes.length === 8
  const float = isWide ? bytes.readDoubleLE() : Number(bytes.readFloatLE().toPrecision(7))
  if (Math.abs(float) > 1e-9 && Math.abs(float) < 1e15) return String(float)
  return String(isWide ? bytes.readBigInt64LE() : bytes.readInt32LE())
}
