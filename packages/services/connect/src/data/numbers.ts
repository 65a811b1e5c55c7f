// Converts numbers between Connect's types by Java's rules.

import { Decimal } from './decimal.ts'
import type { SchemaType } from './schema.ts'
import { integer, toInteger } from './value.ts'

const BITS: Partial<Record<SchemaType, 8 | 16 | 32 | 64>> = { INT8: 8, INT16: 16, INT32: 32, INT64: 64 }
const INT_MAX = 2 ** 31 - 1
const FLOAT_TEXT = /^[+-]?(?:NaN|Infinity|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?[fFdD]?)$/
const EXPONENT_TEXT = /^[+-]?\d{1,19}(?:\.\d{1,19})?[eE][+-]?\d{1,2}$/
/** A decimal with at least this many trailing zeros is a multiple of 2^64. */
const ZEROS_MAX = 64

/**
 * Like Integer.parseInt, Double.parseDouble and so on, but returns undefined where they throw. Unlike in Java, `10.0`
 * and `1e3` are accepted as integers.
 */
export function parseAs(text: string, type: SchemaType): number | bigint | undefined {
  const bits = BITS[type]
  if (bits === undefined) {
    const trimmed = text.trim()
    return FLOAT_TEXT.test(trimmed) ? castNumber(Number.parseFloat(trimmed), type, true) : undefined
  }
  const [, digits] = /^([+-]?0*\d{1,19})(?:\.0*)?$/.exec(text.trim()) ?? []
  const exact =
    digits?.replace('+', '') ?? (EXPONENT_TEXT.test(text.trim()) ? Decimal.parse(text.trim())?.toWhole() : undefined)
  const whole = exact === undefined ? undefined : BigInt(exact)
  return whole !== undefined && BigInt.asIntN(bits, whole) === whole ? integer(whole) : undefined
}

/** Casts like Java: an integer wraps around, whereas a float saturates at the limits of an int or a long. */
export function castNumber(value: number | bigint | Decimal, type: SchemaType, isFloat: boolean): number | bigint {
  const bits = BITS[type]
  if (bits === undefined) {
    const double = value instanceof Decimal ? value.toNumber() : Number(value)
    return type === 'FLOAT32' ? Math.fround(double) : double
  }
  if (value instanceof Decimal) return toInteger(truncated(value), bits)
  return toInteger(isFloat && bits < 64 ? Math.max(-INT_MAX - 1, Math.min(Number(value), INT_MAX)) : value, bits)
}

function truncated({ unscaled, scale }: Decimal): bigint {
  if (scale <= 0) return unscaled * 10n ** BigInt(Math.min(-scale, ZEROS_MAX))
  return scale > String(unscaled).length ? 0n : unscaled / 10n ** BigInt(scale)
}
