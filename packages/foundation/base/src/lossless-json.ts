// The JSON of users' values. Writing keeps a value's data or throws, and reading keeps every integer exact.
//
// Data is lost if the text cannot tell what the value held. A change of type alone is no loss: a Date becomes a string,
// an instance becomes its fields, an empty Map becomes {}, and undefined becomes a missing field or null.
import { type JsonObject, parseExactJson, rawJson } from './exact-json.ts'

interface Loss {
  /** What JSON cannot keep, and what to do about it. */
  readonly problem: string
  readonly path: (string | number)[]
}

/** The parts below this depth are inspected in a further pass, so that nesting cannot overflow the stack. */
const DEPTH_MAX = 500
const PATH_PARTS_MAX = 20

/** Like `JSON.stringify`, but writes a bigint as an integer, and throws a TypeError instead of losing data. */
export function stringifyLossless(value: unknown): string | undefined {
  const text = stringifyWithBigints(value)
  const loss = describeJsonLoss(value)
  if (loss !== undefined) throw new TypeError(loss)
  return text
}

/** A replacer is slow, so only a value that fails without one gets one. */
export function stringifyWithBigints(value: unknown): string | undefined {
  try {
    return JSON.stringify(value)
  } catch {
    return JSON.stringify(value, (_, part) => (typeof part === 'bigint' ? rawJson(String(part)) : part))
  }
}

/** Names the first part of `value` that JSON would lose, and the remedy. `value` must not be circular. */
export function describeJsonLoss(value: unknown): string | undefined {
  const parts = [value]
  for (let at = 0; at < parts.length; at++) {
    const loss = findLoss(parts[at], '', 0, parts)
    if (loss === undefined) continue

    const isShortened = at > 0 || loss.path.length > PATH_PARTS_MAX
    const path = loss.path.slice(-PATH_PARTS_MAX).map(formatKey).join('')
    return `${path === '' && !isShortened ? 'the value' : `value${isShortened ? '…' : ''}${path}`} is ${loss.problem}`
  }
  return undefined
}

function formatKey(key: string | number): string {
  return typeof key === 'string' && /^[A-Za-z_$][\w$]*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`
}

function findLoss(given: unknown, key: string | number, depth: number, deeper: unknown[]): Loss | undefined {
  if (typeof given !== 'object' || given === null) return findPrimitiveLoss(given, key)
  if (depth === DEPTH_MAX) return void deeper.push(given)

  let value = given as JsonObject
  if (typeof value.toJSON === 'function') {
    // These two are common, and their toJSON is slow.
    if (value.toJSON === Date.prototype.toJSON && Number.isFinite(+value)) return undefined
    if (ArrayBuffer.isView(value)) return undefined

    const json: unknown = value.toJSON(String(key))
    if (json === null && readKind(value) === 'Date' && Number.isNaN(+value)) {
      return { problem: 'an invalid Date, which would become null. Pass a valid Date, or null', path: [] }
    }
    if (typeof json !== 'object' || json === null) return findPrimitiveLoss(json, key)
    value = json as JsonObject
  }

  if (Array.isArray(value)) return findItemLoss(value, depth, deeper)
  if (value.constructor !== Object) {
    if (ArrayBuffer.isView(value) && 'length' in value) return findItemLoss(Object(value), depth, deeper)
    if (readKind(value) === 'Number') return findPrimitiveLoss(+value, key)

    const problem = describeHiddenData(value)
    if (problem !== undefined) return { problem, path: [] }
  }

  for (const name in value) {
    const field = value[name]
    if (isKeptPrimitive(field) || !Object.hasOwn(value, name)) continue

    const loss = findLoss(field, name, depth + 1, deeper)
    if (loss !== undefined) return below(name, loss)
  }
  return undefined
}

function findItemLoss(items: ArrayLike<unknown>, depth: number, deeper: unknown[]): Loss | undefined {
  for (let at = 0; at < items.length; at++) {
    const item = items[at]
    if (isKeptPrimitive(item)) continue

    const loss = findLoss(item, at, depth + 1, deeper)
    if (loss !== undefined) return below(at, loss)
  }
  return undefined
}

function isKeptPrimitive(value: unknown): boolean {
  return typeof value === 'string' || (typeof value === 'number' ? Number.isFinite(value) : typeof value === 'boolean')
}

function below(key: string | number, loss: Loss): Loss {
  loss.path.unshift(key)
  return loss
}

/** A function in a field is a method, which is not data. In an array, it is an item that would become null. */
function findPrimitiveLoss(value: unknown, key: string | number): Loss | undefined {
  if (typeof value === 'number' && !Number.isFinite(value)) {
    return { problem: `${value}, which would become null. Pass a finite number, a string or null`, path: [] }
  }
  if (typeof value === 'symbol') return { problem: 'a symbol, which would be lost. Pass a string', path: [] }
  if (typeof value === 'function' && typeof key === 'number') {
    return { problem: 'a function, which would become null. Pass its result', path: [] }
  }
  return undefined
}

/** Unlike `instanceof`, this recognizes the objects of another realm, as under Jest. */
function readKind(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** For an object without `toJSON` whose data is not in its enumerable fields: what it is, and the remedy. */
export function describeHiddenData(value: object): string | undefined {
  const kind = readKind(value)
  if (kind === 'Map' || value instanceof Map) {
    return Object(value).size === 0 ? undefined : 'a Map, whose entries would be lost. Pass Object.fromEntries(map)'
  }
  if (kind === 'Set' || value instanceof Set) {
    return Object(value).size === 0 ? undefined : 'a Set, whose items would be lost. Pass [...set]'
  }
  if (kind === 'Error' || value instanceof Error) {
    return 'an Error, whose message would be lost. Pass the fields that you need, such as error.message'
  }
  if (kind === 'Promise') return 'a promise, whose result would be lost. Await it'

  for (const name in value) {
    if (Object.hasOwn(value, name)) return undefined
  }
  const isWritten = kind === 'Object' ? !hasAccessors(value) : ['String', 'Boolean', 'Number'].includes(kind)
  if (isWritten) return undefined

  const name = kind === 'Object' ? value.constructor?.name || 'a class' : kind
  return `an instance of ${name}, which would become {}. Convert it to JSON types, or give it a toJSON method`
}

/** True if the object's class exposes data through a getter or an iterator, as classes with private fields do. */
function hasAccessors(value: object): boolean {
  if (Symbol.iterator in value) return true

  // The last prototype is Object.prototype, which has the getter __proto__.
  for (
    let type = Object.getPrototypeOf(value);
    type && Object.getPrototypeOf(type);
    type = Object.getPrototypeOf(type)
  ) {
    if (Object.values(Object.getOwnPropertyDescriptors(type)).some(({ get }) => get !== undefined)) return true
  }
  return false
}

/**
 * Like `JSON.parse`, but returns a bigint for an integer whose digits a number would change. Every number that
 * JavaScript has written therefore stays a number. `rounded` is the result of `JSON.parse`, if the caller has it.
 */
export function parseLossless(text: string, rounded: unknown = JSON.parse(text)): unknown {
  if (!hasUnsafeNumber(rounded)) return rounded
  return parseExactJson(text, keepInteger, { keepsShortIntegers: true })
}

const keepInteger = (digits: string, value: number): unknown =>
  digits !== String(value) && /^-?\d{16,}$/.test(digits) ? BigInt(digits) : value

const isDigit = (byte: number): boolean => byte >= 48 && byte <= 57

/**
 * False if `JSON.parse` is enough for these bytes, because they lack the 16 consecutive digits of any integer beyond
 * 2^53. This is much faster than `parseLossless` can tell, because it skips most bytes.
 */
export function hasLongDigits(bytes: Uint8Array): boolean {
  for (let last = 15; last < bytes.length; last += 16) {
    for (const first = last - 15; isDigit(bytes[last]); last--) {
      if (last === first) return true
    }
  }
  return false
}

function hasUnsafeNumber(value: unknown): boolean {
  if (typeof value !== 'object') return isUnsafe(value)

  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) {
      const item = value[at]
      if (typeof item === 'object' ? hasUnsafeNumber(item) : isUnsafe(item)) return true
    }
    return false
  }
  for (const key in value) {
    const field = (value as JsonObject)[key]
    if (typeof field === 'object' ? hasUnsafeNumber(field) : isUnsafe(field)) return true
  }
  return false
}

const isUnsafe = (value: unknown): boolean => typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER
