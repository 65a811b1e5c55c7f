// Parquet's physical types, and their values in the PLAIN encoding.

import { Decimal } from '@odradek/connect'

export type Primitive = boolean | number | bigint | string | Buffer

/** Up to this length a loop is faster than a call into Node. */
const SHORT_BYTES = 48
const WORD = 2 ** 32

/** A growable byte buffer. */
export class Bytes {
  buffer: Buffer = Buffer.alloc(64)
  view: DataView = new DataView(this.buffer.buffer)
  length = 0

  /** Returns the position of the added bytes. It may replace `buffer` and `view`. */
  extend(count: number): number {
    const at = this.length
    this.length += count
    if (this.length > this.buffer.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(this.length, 2 * this.buffer.length))
      grown.set(this.buffer)
      this.buffer = grown
      this.view = new DataView(grown.buffer)
    }
    return at
  }

  byte(value: number): void {
    const at = this.extend(1)
    this.buffer[at] = value
  }

  int32(value: number): void {
    const at = this.extend(4)
    this.view.setInt32(at, value, true)
  }

  varint(value: number): void {
    let rest = value
    for (; rest > 0x7f; rest >>>= 7) this.byte(rest | 0x80)
    this.byte(rest)
  }

  append(source: Uint8Array, start = 0, count: number = source.length): void {
    const at = this.extend(count)
    const { buffer } = this
    if (count > SHORT_BYTES) {
      buffer.set(new Uint8Array(source.buffer, source.byteOffset + start, count), at)
    } else {
      for (let index = 0; index < count; index++) buffer[at + index] = source[start + index]
    }
  }

  /** Returns the content and empties the buffer. The result is valid until the next write. */
  take(): Buffer {
    const bytes = this.buffer.subarray(0, this.length)
    this.length = 0
    return bytes
  }
}

export interface Plain {
  /** The type attributes of the column's Parquet schema element. */
  readonly element: { readonly type: string; readonly [name: string]: unknown }
  /** Undefined for length-prefixed values. */
  readonly width: number | undefined
  write(to: Bytes, value: Primitive): void
  /** Strings are returned as bytes. */
  read(from: Bytes, at: number): Primitive
  /** Compares the values at two positions. */
  isLess(from: Bytes, a: number, b: number): boolean
}

/** A byte for each value; the page packs them into bits. */
export const BOOLEAN: Plain = {
  element: { type: 'BOOLEAN' },
  width: 1,
  write: (to, value) => to.byte(value ? 1 : 0),
  read: ({ buffer }, at) => buffer[at] === 1,
  isLess: ({ buffer }, a, b) => buffer[a] < buffer[b]
}

export const INT32: Plain = {
  element: { type: 'INT32' },
  width: 4,
  write: (to, value) => to.int32(Number(value)),
  read: ({ view }, at) => view.getInt32(at, true),
  isLess: ({ view }, a, b) => view.getInt32(a, true) < view.getInt32(b, true)
}

export const INT64: Plain = {
  element: { type: 'INT64' },
  width: 8,
  write(to, value) {
    const at = to.extend(8)
    if (typeof value === 'bigint') return to.view.setBigInt64(at, value, true)
    to.view.setInt32(at, value as number, true)
    to.view.setInt32(at + 4, Math.floor((value as number) / WORD), true)
  },
  read: ({ view }, at) => view.getBigInt64(at, true),
  isLess: ({ view }, a, b) =>
    (view.getInt32(a + 4, true) - view.getInt32(b + 4, true) || view.getUint32(a, true) - view.getUint32(b, true)) < 0
}

const isLessFloat = (a: number, b: number): boolean => a < b || (a === b && 1 / a < 1 / b)

export const FLOAT: Plain = {
  element: { type: 'FLOAT' },
  width: 4,
  write(to, value) {
    const at = to.extend(4)
    to.view.setFloat32(at, value as number, true)
  },
  read: ({ view }, at) => view.getFloat32(at, true),
  isLess: ({ view }, a, b) => isLessFloat(view.getFloat32(a, true), view.getFloat32(b, true))
}

export const DOUBLE: Plain = {
  element: { type: 'DOUBLE' },
  width: 8,
  write(to, value) {
    const at = to.extend(8)
    to.view.setFloat64(at, value as number, true)
  },
  read: ({ view }, at) => view.getFloat64(at, true),
  isLess: ({ view }, a, b) => isLessFloat(view.getFloat64(a, true), view.getFloat64(b, true))
}

export const BYTE_ARRAY: Plain = {
  element: { type: 'BYTE_ARRAY' },
  width: undefined,
  write(to, value) {
    const at = to.extend(4)
    if (typeof value === 'string') writeText(to, value)
    else to.append(value as Buffer)
    to.view.setInt32(at, to.length - at - 4, true)
  },
  read: ({ buffer, view }, at) => ownCopy(buffer.subarray(at + 4, at + 4 + view.getInt32(at, true))),
  isLess({ buffer, view }, a, b) {
    const lengthA = view.getInt32(a, true)
    const lengthB = view.getInt32(b, true)
    return (compareBytes(buffer, a + 4, b + 4, Math.min(lengthA, lengthB)) || lengthA - lengthB) < 0
  }
}

export const annotated = (plain: Plain, element: object): Plain => ({
  ...plain,
  element: { ...plain.element, ...element }
})

/** For two values of one type, neither NaN. Strings are ordered by their UTF-8, and -0 is less than 0. */
export function compare(a: Primitive, b: Primitive): number {
  if (typeof a === 'string') return Buffer.compare(Buffer.from(a), Buffer.from(b as string))
  if (typeof a === 'object') return Buffer.compare(a, b as Buffer)
  return a < b ? -1 : a > b ? 1 : Number(Object.is(b, -0)) - Number(Object.is(a, -0))
}

/** Copies to an unpooled Buffer, because a small pooled Buffer keeps its whole pool alive. */
export function ownCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.alloc(bytes.length)
  copy.set(bytes)
  return copy
}

export function fixed(width: number): Plain {
  return {
    element: { type: 'FIXED_LEN_BYTE_ARRAY', type_length: width },
    width,
    write: (to, value) => to.append(value as Buffer),
    read: ({ buffer }, at) => ownCopy(buffer.subarray(at, at + width)),
    isLess: ({ buffer }, a, b) => compareBytes(buffer, a, b, width) < 0
  }
}

/** The number of bytes needed for an unscaled value with `precision` digits. */
export const decimalWidth = (precision: number): number => Math.ceil((precision * Math.log2(10) + 1) / 8)

export function fixedDecimal(width: number): Plain {
  const wide = new Uint8Array(8 * Math.ceil(width / 8))
  const words = new DataView(wide.buffer)
  return {
    ...fixed(width),
    write(to, value) {
      for (let at = wide.length - 8, rest = value as bigint; at >= 0; at -= 8, rest >>= 64n) words.setBigInt64(at, rest)
      to.append(wide, wide.length - width, width)
    },
    read: ({ buffer }, at) => Decimal.fromBytes(buffer.subarray(at, at + width), 0).unscaled,
    isLess: ({ buffer, view }, a, b) => (view.getInt8(a) - view.getInt8(b) || compareBytes(buffer, a, b, width)) < 0
  }
}

function compareBytes(bytes: Buffer, a: number, b: number, count: number): number {
  for (let index = 0; index < count; index++) {
    if (bytes[a + index] !== bytes[b + index]) return bytes[a + index] - bytes[b + index]
  }
  return 0
}

function writeText(to: Bytes, text: string): void {
  const { length } = text
  const at = to.extend(3 * length)
  const { buffer } = to
  let ascii = 0
  if (length <= SHORT_BYTES) {
    for (; ascii < length && text.charCodeAt(ascii) < 0x80; ascii++) buffer[at + ascii] = text.charCodeAt(ascii)
  }
  to.length = at + (ascii === length ? length : buffer.write(text, at))
}
