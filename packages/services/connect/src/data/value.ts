// The values of Connect's data in JavaScript:
//
//   INT8 to INT64, FLOAT32, FLOAT64   number; bigint where a number would not be exact
//   BOOLEAN, STRING                   boolean, string
//   BYTES                             Buffer (any Uint8Array is taken)
//   ARRAY                             array
//   MAP                               plain object; Map where the keys are not strings
//   STRUCT                            plain object
//   Decimal                           Decimal
//   Date, Time, Timestamp             Date

import type { Decimal } from './decimal.ts'

export type ConnectValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | Date
  | Decimal
  | readonly ConnectValue[]
  | ReadonlyMap<ConnectValue, ConnectValue>
  | ConnectObject

export interface ConnectObject {
  readonly [key: string]: ConnectValue
}

/** Builds a plain object from untrusted keys. `__proto__` is treated as an ordinary key. */
export function objectFromEntries(entries: Iterable<readonly [string, ConnectValue]>): ConnectObject {
  return Object.fromEntries(entries)
}

export function isObject(value: ConnectValue): value is ConnectObject {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}

/** Converts an integer to the representation that connectors see: a number if it is safe, otherwise a bigint. */
export function integer(value: bigint): number | bigint {
  const number = Number(value)
  return Number.isSafeInteger(number) ? number : value
}

/** True for a number without a schema that counts as INT64. */
export function isLong(value: number): boolean {
  return Number.isInteger(value) && Math.abs(value) <= 2 ** 63
}

/** Converts `value` to an integer of `bits` bits, truncating like Java. */
export function toInteger(value: number | bigint, bits: 8 | 16 | 32 | 64): number | bigint {
  if (typeof value === 'number') {
    if (Number.isNaN(value)) return 0
    if (!Number.isFinite(value) || Math.abs(value) >= 2 ** 63)
      return toInteger(value > 0 ? 2n ** 63n - 1n : -(2n ** 63n), bits)
    if (bits === 64) return Number.isSafeInteger(Math.trunc(value)) ? Math.trunc(value) + 0 : BigInt(Math.trunc(value))
  }
  const whole = typeof value === 'bigint' ? value : BigInt(Math.trunc(value))
  return integer(BigInt.asIntN(bits, whole))
}

/** The type of a value, for messages. */
export function describeKind(value: ConnectValue): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'an array'
  if (isObject(value)) return 'an object'
  if (typeof value === 'object') return `a ${value.constructor.name}`
  return `a ${typeof value}`
}
