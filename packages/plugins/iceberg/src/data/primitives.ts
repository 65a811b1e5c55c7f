// The binary form of primitive values in manifests.

import { Decimal } from '@odradek/connect'
import { fixedLength } from './schema.ts'
import type { Primitive, PrimitiveType } from './types.ts'

const CODE_POINT_MAX = 0x10ffff

/** The specification's binary form of a single value. */
export function toBound(type: PrimitiveType, value: Primitive): Buffer {
  if (typeof value === 'object') return value
  if (typeof value === 'string') return Buffer.from(value)
  if (typeof value === 'boolean') return Buffer.of(Number(value))
  if (type.startsWith('decimal')) return new Decimal(BigInt(value), 0).toBytes()
  const bytes = Buffer.alloc(type === 'int' || type === 'date' || type === 'float' ? 4 : 8)
  if (type === 'float') bytes.writeFloatLE(Number(value))
  else if (type === 'double') bytes.writeDoubleLE(Number(value))
  else if (bytes.length === 4) bytes.writeInt32LE(Number(value))
  else bytes.writeBigInt64LE(BigInt(value))
  return bytes
}

/**
 * Strings stay bytes. The bound of a column that was widened since has the length of the earlier type. Not for floats.
 */
export function fromBound(type: PrimitiveType, bytes: Buffer): Primitive {
  if (type === 'boolean') return bytes[0] !== 0
  if (type.startsWith('decimal')) return Decimal.fromBytes(bytes, 0).unscaled
  if (type === 'string' || type === 'binary' || fixedLength(type) !== undefined) return bytes
  return bytes.length === 4 ? bytes.readInt32LE() : bytes.readBigInt64LE()
}

/** A decimal, uuid or fixed with all the bytes of its type. */
export function toFixed(type: PrimitiveType, value: Primitive): Buffer {
  const bytes = toBound(type, value)
  const padding = Buffer.alloc((fixedLength(type) ?? bytes.length) - bytes.length, bytes[0] < 0x80 ? 0 : 0xff)
  return Buffer.concat([padding, bytes])
}

export function firstCodePoints(text: string, count: number): string {
  return text.length <= count ? text : [...text.slice(0, 2 * count)].slice(0, count).join('')
}

export function lowerBound(type: PrimitiveType, least: Primitive, length: number): Buffer {
  const bytes = toBound(type, least)
  if (type === 'string') return Buffer.from(firstCodePoints(bytes.toString(), length))
  return type === 'binary' ? Buffer.from(bytes.subarray(0, length)) : bytes
}

/** Undefined when no value of that length is great enough. */
export function upperBound(type: PrimitiveType, greatest: Primitive, length: number): Buffer | undefined {
  const prefix = lowerBound(type, greatest, length)
  if (prefix.length === toBound(type, greatest).length) return prefix
  const isText = type === 'string'
  const units = isText ? Array.from(prefix.toString(), (character) => character.codePointAt(0) ?? 0) : [...prefix]
  const last = units.findLastIndex((unit) => unit < (isText ? CODE_POINT_MAX : 0xff))
  if (last < 0) return undefined
  // UTF-8 has no surrogates.
  const raised = [...units.slice(0, last), units[last] === 0xd7ff ? 0xe000 : units[last] + 1]
  return isText ? Buffer.from(String.fromCodePoint(...raised)) : Buffer.from(raised)
}

/** Two tuples of the same types have the same text only if they are equal. */
export function tupleText(values: readonly (Primitive | null)[]): string {
  return values.length === 1 ? valueText(values[0]) : values.map(valueText).join()
}

function valueText(value: Primitive | null): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value === 'object' && value !== null) return value.toString('hex')
  return Object.is(value, -0) ? '-0' : String(value)
}
