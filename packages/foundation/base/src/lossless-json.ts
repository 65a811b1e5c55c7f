// The record codec: users' values as ordinary JSON. Its table is in docs/client/schemas.md.
//
// Writing keeps a value's data or throws. Data is lost if the text cannot tell what the value held. A change of type
// alone is no loss: a Date becomes a string, an instance or an Error becomes its fields, an empty Map becomes {}, and
// undefined becomes a missing field or null. Reading restores bytes, and returns each unsafe integer as a bigint.
import { isError } from './errors.ts'
import { type JsonObject, rawJson } from './exact-json.ts'
import { addPlaceholder, parseWithBigints, replacePlaceholders } from './input/long-integers.ts'

interface Loss {
  /** What JSON cannot keep, and what to do about it. */
  readonly problem: string
  readonly path: (string | number)[]
}

interface Inspection {
  /** The value, and the parts that were too deep for an earlier pass. */
  readonly parts: unknown[]
  readonly isKey: boolean
  /** False while the value may be circular through fields that `JSON.stringify` omits, such as an error's cause. */
  readonly isConverted: boolean
}

/** The parts below this depth are inspected in a further pass, so that nesting cannot overflow the stack. */
const DEPTH_MAX = 500
/** A deeper value may be circular. */
const PLAIN_DEPTH_MAX = 50
const NOT_PLAIN = Symbol('not plain')
const PATH_PARTS_MAX = 20
/** Ends an inspection at the first part that `JSON.stringify` alone does not write. */
const NEEDS_CONVERSION: Loss = { problem: '', path: [] }
/** The standard fields of errors that are not enumerable. The stack is left out, because it describes the sender. */
const ERROR_FIELDS = ['cause', 'errors', 'error', 'suppressed']
const KEY_BYTES =
  'a Uint8Array, which is written only in the value of a record. Pass Buffer.from(bytes), or { ...bytes } to match keys that were written as objects'

/**
 * Like `JSON.stringify`, but writes bigints, errors and bytes, and throws a TypeError instead of losing data. With
 * `isKey`, it rejects a Uint8Array that is not a Buffer, because existing keys hold it in another form.
 */
export function stringifyLossless(value: unknown, isKey = false): string | undefined {
  const plain = stringifyPlain(value)
  if (plain !== undefined) return plain

  const text = stringifyWithBigints(value)
  if (isWrittenWhole({ parts: [value], isKey, isConverted: false })) return text

  const converted = stringifyConverted(value)
  isWrittenWhole({ parts: [value], isKey, isConverted: true })
  return converted
}

/** Undefined unless the value has only parts that need no inspection, and no conversion except that of bigints. */
function stringifyPlain(value: unknown): string | undefined {
  const bigints: bigint[] = []
  const form = withPlaceholders(value, 0, bigints)
  if (form === NOT_PLAIN) return undefined

  const text = JSON.stringify(form)
  return bigints.length === 0 ? text : replacePlaceholders(text, bigints)
}

/** Copies only the containers that lead to a bigint. */
function withPlaceholders(value: unknown, depth: number, bigints: bigint[]): unknown {
  if (typeof value === 'bigint' && !('toJSON' in BigInt.prototype)) return addPlaceholder(bigints, value)
  if (value === null || value === undefined || isKeptPrimitive(value)) return value
  if (typeof value !== 'object' || depth === PLAIN_DEPTH_MAX) return NOT_PLAIN
  if (typeof (value as JsonObject).toJSON === 'function') return isKeptByToJson(value) ? value : NOT_PLAIN

  if (Array.isArray(value)) {
    let items = value
    for (let at = 0; at < value.length; at++) {
      const item = value[at]
      if (isKeptPrimitive(item)) continue

      const form = withPlaceholders(item, depth + 1, bigints)
      if (form === NOT_PLAIN) return NOT_PLAIN
      if (form === item) continue
      if (items === value) items = [...value]
      items[at] = form
    }
    return items
  }

  if (value.constructor !== Object) return NOT_PLAIN
  let fields = value as JsonObject
  for (const name in value) {
    const field = (value as JsonObject)[name]
    if (isKeptPrimitive(field)) continue

    const form = withPlaceholders(field, depth + 1, bigints)
    if (form === field) continue
    if (form === NOT_PLAIN || !Object.hasOwn(value, name)) return NOT_PLAIN
    if (fields === value) fields = { ...value }
    fields[name] = form
  }
  return fields
}

/** These two are common, and their toJSON is slow. */
function isKeptByToJson(value: object): boolean {
  return ((value as Date).toJSON === Date.prototype.toJSON && Number.isFinite(+value)) || ArrayBuffer.isView(value)
}

/** A replacer is slow, so only a value that fails without one gets one. */
export function stringifyWithBigints(value: unknown): string | undefined {
  try {
    return JSON.stringify(value)
  } catch {
    return JSON.stringify(value, (_, part) => (typeof part === 'bigint' ? rawJson(String(part)) : part))
  }
}

/** The text of `stringifyLossless`, without its checks. */
export function stringifyConverted(value: unknown): string | undefined {
  const plain = stringifyPlain(value)
  if (plain !== undefined) return plain

  // Each error becomes one object, so that a circular cause is recognized.
  const errors = new Map<Error, JsonObject>()
  return JSON.stringify(value, (_, part) => {
    if (typeof part === 'bigint') return rawJson(String(part))
    if (typeof part !== 'object' || part === null) return part
    if (isError(part)) return errors.getOrInsertComputed(part, errorFields)
    return readKind(part) === 'Uint8Array' ? Buffer.from(part).toJSON() : part
  })
}

/** What a record holds of an error. */
export function errorFields(error: Error): JsonObject {
  const hidden = ERROR_FIELDS.filter((name) => Object.hasOwn(error, name)).map((name) => [name, Object(error)[name]])
  return { name: error.name, message: error.message, ...Object.fromEntries(hidden), ...(error as object) }
}

/** False if the value needs conversion. Throws for the first part that JSON would lose. It must not be circular. */
function isWrittenWhole(inspection: Inspection): boolean {
  const { parts } = inspection
  for (let at = 0; at < parts.length; at++) {
    const loss = findLoss(parts[at], '', 0, inspection)
    if (loss === undefined) continue
    if (loss === NEEDS_CONVERSION) return false

    const isShortened = at > 0 || loss.path.length > PATH_PARTS_MAX
    const path = loss.path.slice(-PATH_PARTS_MAX).map(formatKey).join('')
    const subject = path === '' && !isShortened ? 'the value' : `value${isShortened ? '…' : ''}${path}`
    throw new TypeError(`${subject} is ${loss.problem}`)
  }
  return true
}

function formatKey(key: string | number): string {
  return typeof key === 'string' && /^[A-Za-z_$][\w$]*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`
}

function findLoss(given: unknown, key: string | number, depth: number, inspection: Inspection): Loss | undefined {
  if (typeof given !== 'object' || given === null) return findPrimitiveLoss(given, key)
  if (depth === DEPTH_MAX) return void inspection.parts.push(given)

  let value = given as JsonObject
  if (typeof value.toJSON === 'function') {
    if (isKeptByToJson(value)) return undefined

    const json: unknown = value.toJSON(String(key))
    if (json === null && readKind(value) === 'Date' && Number.isNaN(+value)) {
      return { problem: 'an invalid Date, which would become null. Pass a valid Date, or null', path: [] }
    }
    if (typeof json !== 'object' || json === null) return findPrimitiveLoss(json, key)
    value = json as JsonObject
  }

  if (Array.isArray(value)) return findItemLoss(value, depth, inspection)
  if (value.constructor !== Object && isError(value)) {
    if (!inspection.isConverted) return NEEDS_CONVERSION
    value = errorFields(value)
  } else if (value.constructor !== Object) {
    if (readKind(value) === 'Uint8Array') {
      if (inspection.isKey) return { problem: KEY_BYTES, path: [] }
      return inspection.isConverted ? undefined : NEEDS_CONVERSION
    }
    if (ArrayBuffer.isView(value) && 'length' in value) return findItemLoss(Object(value), depth, inspection)
    if (readKind(value) === 'Number') return findPrimitiveLoss(+value, key)

    const problem = describeHiddenData(value)
    if (problem !== undefined) return { problem, path: [] }
  }

  for (const name in value) {
    const field = value[name]
    if (isKeptPrimitive(field) || !Object.hasOwn(value, name)) continue

    const loss = findLoss(field, name, depth + 1, inspection)
    if (loss !== undefined) return below(name, loss)
  }
  return undefined
}

function findItemLoss(items: ArrayLike<unknown>, depth: number, inspection: Inspection): Loss | undefined {
  for (let at = 0; at < items.length; at++) {
    const item = items[at]
    if (isKeptPrimitive(item)) continue

    const loss = findLoss(item, at, depth + 1, inspection)
    if (loss !== undefined) return below(at, loss)
  }
  return undefined
}

function isKeptPrimitive(value: unknown): boolean {
  return typeof value === 'string' || (typeof value === 'number' ? Number.isFinite(value) : typeof value === 'boolean')
}

function below(key: string | number, loss: Loss): Loss {
  if (loss !== NEEDS_CONVERSION) loss.path.unshift(key)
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
  if (isError(value)) {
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
export function hasAccessors(value: object): boolean {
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
 * Like `JSON.parse`, but returns a bigint for an integer beyond `Number.MAX_SAFE_INTEGER`, and a Buffer for the form
 * in which bytes are written.
 */
export function parseLossless(text: string): unknown {
  const value = parseWithBigints(text)
  return mayHoldBytes(text, value) ? restoreBytes(value) : value
}

/** Searching this many characters costs about as much as visiting one part of the parsed value. */
const CHARS_PER_VISIT = 128

/** False if `restoreBytes` would find nothing in `json`, which is the parsed `text`. */
export function mayHoldBytes(text: string, json: unknown): boolean {
  // A value of few, long strings is cheaper to visit than its text is to search.
  if (countSpareVisits(json, Math.min(DEPTH_MAX, Math.floor(text.length / CHARS_PER_VISIT))) >= 0) return false
  // V8 finds a string of up to six characters five times faster.
  return text.includes('Buffer') && text.includes('"Buffer"')
}

/** Negative if `json` has more parts than `visits`, or an object that may be bytes. */
function countSpareVisits(json: unknown, visits: number): number {
  let spare = visits - 1
  if (typeof json !== 'object' || json === null) return spare

  if (Array.isArray(json)) {
    for (let at = 0; at < json.length && spare >= 0; at++) spare = countSpareVisits(json[at], spare)
    return spare
  }
  if (spare < 0 || (json as JsonObject).type === 'Buffer') return -1
  for (const name in json) {
    spare = countSpareVisits((json as JsonObject)[name], spare)
    if (spare < 0) break
  }
  return spare
}

/** Replaces the bytes in parsed JSON, in place. */
export function restoreBytes(json: unknown): unknown {
  if (typeof json !== 'object' || json === null) return json

  const bytes = parseBuffer(json)
  if (bytes !== undefined) return bytes
  for (const [key, part] of Object.entries(json)) {
    if (typeof part === 'object') (json as JsonObject)[key] = restoreBytes(part)
  }
  return json
}

/** The Buffer that is written as exactly this JSON, if there is one. */
export function parseBuffer(json: unknown): Buffer | undefined {
  if ((json as JsonObject | null | undefined)?.type !== 'Buffer') return undefined

  const { data } = json as JsonObject
  if (!Array.isArray(data) || Object.keys(json as object).join() !== 'type,data') return undefined
  return data.every((byte) => typeof byte === 'number' && byte === (byte & 255)) ? Buffer.from(data) : undefined
}

const isDigit = (byte: number): boolean => byte >= 48 && byte <= 57

/**
 * False if `JSON.parse` is enough for these bytes, because they lack the 16 consecutive digits of any integer beyond
 * 2^53. It skips most bytes.
 */
export function hasLongDigits(bytes: Uint8Array): boolean {
  for (let last = 15; last < bytes.length; last += 16) {
    for (const first = last - 15; isDigit(bytes[last]); last--) {
      if (last === first) return true
    }
  }
  return false
}
