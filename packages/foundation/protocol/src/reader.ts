// Helpers of compiled decoders for parts that are not inlined. They also stop hostile data: each helper checks that the
// bytes exist before it reads or allocates, and throws a DecodeError otherwise.
import { isUtf8 } from 'node:buffer'
import { DecodeError, LONG_MAX, LONG_MIN } from '@odradek/base'
import { ExtensionTag, type UnknownTaggedField } from './extensions.ts'
import { decodeName, decodeUuid } from './recent-values.ts'

/**
 * The largest number of objects, strings and views in one message. The size of a frame limits the time to decode it but
 * not the memory, because one byte can become an object of a hundred bytes.
 */
export const DECODED_ELEMENTS_MAX = 1_000_000
const UNKNOWN_TAG_ELEMENTS = 16
const OFFSET_TAGS: readonly number[] = [ExtensionTag.OFFSET_EXPIRY, ExtensionTag.OFFSET_PROGRESS]
/** Kafka's limit, because non-compact strings have an int16 length. */
export const STRING_BYTES_MAX = 32767

const EMPTY = Buffer.alloc(0)
/** Strings up to this size, which topic names never exceed, are limited by their number only. */
const SHORT_STRING_BYTES_MAX = 255
/** A byte that is not UTF-8 is read as a character of three bytes. */
const REPLACEMENT_BYTES = 3

/** Limits for a message from an untrusted peer. Each string of such a message can also be encoded again. */
export interface DecodeLimits {
  /** The elements of all arrays, numbers included. */
  readonly elementsMax: number
  /** The bytes of all strings that are longer than 255 bytes. */
  readonly textBytesMax: number
}

/** The message may be valid, but exceeds its limits. */
export class DecodeLimitError extends DecodeError {}

/** State of one decode that helpers and compiled code share; the position lives in a local between calls. */
export class Reader {
  p: number
  elementsLeft: number
  textBytes = 0
  readonly limits: DecodeLimits | undefined
  readonly message: string
  readonly version: number

  constructor(message: string, version: number, position: number, limits?: DecodeLimits) {
    this.elementsLeft = limits?.elementsMax ?? DECODED_ELEMENTS_MAX
    this.limits = limits
    this.message = message
    this.version = version
    this.p = position
  }
}

function fail(r: Reader, what: string): never {
  throw new DecodeError(`${r.message} version ${r.version}: ${what}`)
}

function truncatedField(r: Reader, field: string, position: number): never {
  fail(r, `the bytes end within ${field}, at ${position}`)
}

function tooLong(r: Reader, field: string, length: number, left: number): never {
  fail(r, `${field} claims a length of ${length}, ${left} bytes are left`)
}

function notNullable(r: Reader, field: string, length = -1): never {
  fail(r, length === -1 ? `${field} is null` : `${field} has the length ${length}`)
}

function exceeded(r: Reader, limit: string): never {
  throw new DecodeLimitError(`${r.message} version ${r.version}: more than ${limit}`)
}

/**
 * Reads an unsigned varint at r.p that may be longer than one byte. The result is a uint32, so negative lengths of Java
 * become huge.
 */
function uvarint(b: Buffer, r: Reader): number {
  let value = 0
  for (let shift = 0; shift < 35; shift += 7) {
    if (r.p >= b.length) truncatedField(r, 'a varint', r.p)
    const byte = b[r.p++]
    value |= (byte & 0x7f) << shift
    if (byte < 128) return value >>> 0
  }
  return fail(r, 'a varint of more than five bytes')
}

function int64(b: Buffer, p: number, r: Reader): number {
  const high = (b[p] << 24) | (b[p + 1] << 16) | (b[p + 2] << 8) | b[p + 3]
  const low = ((b[p + 4] << 24) | (b[p + 5] << 16) | (b[p + 6] << 8) | b[p + 7]) >>> 0
  const value = high * 4294967296 + low
  if (value > Number.MAX_SAFE_INTEGER || value < Number.MIN_SAFE_INTEGER) return int64Sentinel(r, high, low)
  return value
}

function int64Sentinel(r: Reader, high: number, low: number): number {
  if (high === 0x7fffffff && low === 0xffffffff) return LONG_MAX
  if (high === -0x80000000 && low === 0) return LONG_MIN
  return fail(r, `the int64 ${(BigInt(high) << 32n) | BigInt(low)} is outside the supported range (2^53)`)
}

/** Rounds to the nearest number, because values chosen by clients may be times in nanoseconds. */
function nearest64(b: Buffer, p: number): number {
  return b.readInt32BE(p) * 4294967296 + b.readUInt32BE(p + 4)
}

function bigInt64(b: Buffer, p: number): bigint {
  return b.readBigInt64BE(p)
}

function takeElements(r: Reader, count: number): void {
  r.elementsLeft -= count
  if (r.elementsLeft < 0) exceeded(r, `${r.limits?.elementsMax ?? DECODED_ELEMENTS_MAX} elements`)
}

/** Checks a long string before it is created. */
function takeText(r: Reader, bytes: Buffer, field: string): void {
  if (r.limits === undefined) return
  r.textBytes += bytes.length
  if (r.textBytes > r.limits.textBytesMax) exceeded(r, `${r.limits.textBytesMax} bytes of text`)
  if (bytes.length * REPLACEMENT_BYTES <= STRING_BYTES_MAX || isUtf8(bytes)) return
  if (Buffer.byteLength(bytes.toString()) > STRING_BYTES_MAX)
    fail(r, `${field} is not UTF-8, and would be longer than ${STRING_BYTES_MAX} bytes in a response`)
}

/**
 * A tagged field that the schema does not know; its bytes stay a view. Valid messages contain few of them, so each
 * counts as sixteen elements, of which the caller has taken one. The exception is the fields that a client can request
 * for every committed offset: they count as part of that offset.
 */
function unknownTag(
  r: Reader,
  list: UnknownTaggedField[] | undefined,
  { b, tag, p, size }: { b: Buffer; tag: number; p: number; size: number }
): UnknownTaggedField[] {
  const isPartOfOffset =
    r.message === 'OffsetFetchResponse' && OFFSET_TAGS.includes(tag) && (list?.length ?? 0) < OFFSET_TAGS.length
  takeElements(r, isPartOfOffset ? -1 : UNKNOWN_TAG_ELEMENTS - 1)
  const field = { tag, data: size === 0 ? EMPTY : b.subarray(p, p + size) }
  if (list === undefined) return [field]
  list.push(field)
  return list
}

function wrongTagSize(r: Reader, field: string, size: number, used: number): never {
  fail(r, `the tagged field ${field} claims a size of ${size} and takes ${used}`)
}

export type { UnknownTaggedField }

/** The helpers by the names that compiled decoders use. */
export const decodeSupport = {
  EMPTY,
  STRING_BYTES_MAX,
  SHORT_STRING_BYTES_MAX,
  fail,
  truncatedField,
  tooLong,
  notNullable,
  uvarint,
  int64,
  bigInt64,
  nearest64,
  decodeName,
  decodeUuid,
  takeElements,
  takeText,
  unknownTag,
  wrongTagSize
}
