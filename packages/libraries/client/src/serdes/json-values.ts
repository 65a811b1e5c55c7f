// Predicates for values that are serialized as JSON.

export { parseBuffer } from '@odradek/base'

export type Fields = Record<string, unknown>

/** Deeper values may be circular, and count as neither plain nor equal. */
const DEPTH_MAX = 500

/** True for a plain object. */
export function isFields(value: unknown): value is Fields {
  if (typeof value !== 'object' || value === null) return false
  if (value.constructor === Object) return true

  const prototype = Object.getPrototypeOf(value)
  // The last test is for objects of another realm, as under Jest.
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** True when the value survives a JSON round trip unchanged. A field that is undefined counts as missing. */
export function isPlainJson(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object')
    return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)
  if (value === null) return true
  if (depth > DEPTH_MAX) return false

  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) {
      if (!isPlainJson(value[at], depth + 1)) return false
    }
    return true
  }

  if (!isFields(value)) return false
  for (const name in value) {
    const field = value[name]
    if (field !== undefined && !isPlainJson(field, depth + 1)) return false
  }
  return true
}

/** True if the value is plain JSON with bigints beyond 2^53, so that parsing its text returns the same value. */
export function isExactJson(value: unknown, depth = 0): boolean {
  if (typeof value === 'bigint') return !Number.isSafeInteger(Number(value)) && !('toJSON' in BigInt.prototype)
  if (typeof value !== 'object' || value === null) return isPlainJson(value)
  if (depth > DEPTH_MAX) return false

  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) {
      if (!isExactJson(value[at], depth + 1)) return false
    }
    return !('toJSON' in value)
  }

  if (!isFields(value)) return false
  for (const name in value) {
    if (!isExactJson(value[name], depth + 1)) return false
  }
  return true
}

/** Compares contents. The order of fields does not count, nor do undefined fields or user-defined classes. */
export function isSameValue(a: unknown, b: unknown, depth = 0): boolean {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return Object.is(a, b)
  if (depth > DEPTH_MAX) return false

  if (Array.isArray(a)) {
    if (!Array.isArray(b) || a.length !== b.length) return false
    for (let at = 0; at < a.length; at++) {
      if (!isSameValue(a[at], b[at], depth + 1)) return false
    }
    return true
  }
  if (!isFields(a) || !isFields(b)) {
    return builtInKind(a) === builtInKind(b) && isSameValue(contents(a), contents(b), depth + 1)
  }

  let fieldCount = 0
  for (const name in a) {
    const field = a[name]
    if (field === undefined) continue
    if (!isSameValue(field, b[name], depth + 1)) return false
    fieldCount++
  }
  for (const name in b) {
    if (b[name] !== undefined) fieldCount--
  }
  return fieldCount === 0
}

/** True for a Map or a Set. */
export function isCollection(value: unknown): value is Map<unknown, unknown> | Set<unknown> {
  if (typeof value !== 'object' || value === null || value.constructor === Object) return false
  return value instanceof Map || value instanceof Set || ['Map', 'Set'].includes(builtInKind(value))
}

/** `Date`, `Map`, `Uint8Array` and so on; `Object` also for user-defined classes. */
export function builtInKind(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** What an object holds, without its class. */
export function contents(value: object): unknown {
  if (value instanceof Map || value instanceof Set) return [...value]
  return 'toJSON' in value && typeof value.toJSON === 'function' ? value.toJSON() : { ...value }
}
