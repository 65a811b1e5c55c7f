// The state codec: JSON in stores and internal topics, where a value comes back unchanged or is refused.
//
// A value is written as ordinary JSON if all of it is read back from that. Otherwise, as with `Infinity` or a schema
// that transforms, it is written as `{"$odradek.exact":…}` (exact-form.ts), which is read without the schema.
//
// Unlike in a record, an integer beyond 2^53 is a number if JavaScript prints a number with those digits, because that
// is how every release has stored such a number. Other digits come from a bigint with a schema, or from Java.
import { hasLongDigits, parseExactJson, rawJson, stringifyWithBigints } from '@odradek/base'
import { json, type Serde, type Serialized, type StandardSchema } from '@odradek/client'
import {
  builtInKind,
  isFields,
  parseBuffer,
  readBack,
  readParsed,
  serializationError,
  serializeValue,
  UNREADABLE
} from '@odradek/client/internal'
import { ExactEncoder, fromExactForm, mapFields, Refusal } from './exact-form.ts'
import { findHiddenData, listGetters } from './hidden-data.ts'

const EXACT = '$odradek.exact'
const EXACT_START = Buffer.from(`{"${EXACT}":`)
/** Deeper values may be circular. */
const PLAIN_DEPTH_MAX = 500
const plainJson = json()
const builtInReaders = new WeakSet<Serde<unknown>['deserialize']>()

export interface StoredValuesOptions {
  readonly schema?: StandardSchema
  /** True for a store that is restored from a user's topic, so that its ordinary JSON must be read as a record. */
  readonly holdsRecords?: boolean
  /** True if a value that is a Buffer is stored in its JSON form. */
  readonly revivesBuffer?: boolean
}

/** `records` is the serde that the store's values would have in a user's topic. */
export function storedValues(records: Serde<unknown>, options: StoredValuesOptions): Serde<unknown> {
  const { schema, holdsRecords = false, revivesBuffer = false } = options

  function deserialize(bytes: Buffer, topic: string): unknown {
    if (isExactForm(bytes)) return readExact(bytes)
    if (holdsRecords) return records.deserialize(bytes, topic)

    const hasLongs = hasLongDigits(bytes)
    const read = hasLongs || schema === undefined ? readStored(bytes.toString(), schema, hasLongs) : UNREADABLE
    if (read === UNREADABLE) return records.deserialize(bytes, topic)
    return (revivesBuffer ? parseBuffer(read) : undefined) ?? read
  }

  /** Returns the text that `write` returns, if `value` is read back from it. */
  function ifRestored(value: unknown, write: () => Serialized | undefined): Serialized | undefined {
    try {
      const text = write() ?? ''
      const isQuick = typeof text === 'string' && !holdsRecords
      const read = isQuick ? readStored(text, schema) : deserialize(Buffer.from(text), '')
      return keepsAll(value, read) ? text : undefined
    } catch {
      return undefined
    }
  }

  function writeWithSchema(value: unknown, topic: string, checked: StandardSchema): Serialized {
    if (isPlain(value, true, 0)) {
      if (keepsAll(value, readBack(checked, value))) return JSON.stringify(value)
    } else {
      const text = ifRestored(value, () => stringifyWithBigints(value))
      if (text !== undefined) return text
    }

    try {
      return writeExact(value, topic, { rejectsClasses: true })
    } catch (error) {
      // A record has the getters that its schema names.
      const text = ifRestored(value, () => serializeValue(json(checked, { strip: false }), value, topic))
      if (text !== undefined) return text

      const exact = wrapExact(encode(new ExactEncoder({ rejectsClasses: false }), value, topic))
      if (!yieldsPlainObjects(checked, exact)) throw error
      return exact
    }
  }

  function serialize(value: unknown, topic: string): Serialized {
    if (typeof value === 'object' && value !== null) {
      if (revivesBuffer && Buffer.isBuffer(value)) return JSON.stringify(value)
      const isAmbiguous = EXACT in value || (revivesBuffer && parseBuffer(value) !== undefined)
      if (isAmbiguous) return writeExact(value, topic, { rejectsClasses: schema !== undefined })
    }
    if (schema !== undefined) return writeWithSchema(value, topic, schema)
    if (isPlain(value, holdsRecords, 0)) return JSON.stringify(value)

    const encoder = new ExactEncoder({ rejectsClasses: false })
    const encoded = encode(encoder, value, topic)
    if (encoder.needsTags || holdsRecords) return wrapExact(encoded)
    return JSON.stringify(value, encoder.hasNegativeZero ? keepNegativeZero : undefined)
  }

  if (schema === undefined) builtInReaders.add(deserialize)
  return { serialize, deserialize }
}

/** False only for stored JSON without a schema, so nobody can notice whether such a value is read. */
export function callsUserCode({ deserialize }: Serde<unknown>): boolean {
  return !builtInReaders.has(deserialize)
}

export function isExactForm(bytes: Buffer): boolean {
  return bytes[2] === EXACT_START[2] && EXACT_START.equals(bytes.subarray(0, EXACT_START.length))
}

/** A class instance is read back as a plain object. With `rejectsClasses`, writing an instance throws instead. */
export function writeExact(value: unknown, topic: string, options: { rejectsClasses: boolean }): Serialized {
  return wrapExact(encode(new ExactEncoder(options), value, topic))
}

export function readExact(bytes: Buffer): unknown {
  return fromExactForm(JSON.parse(bytes.toString('utf8', EXACT_START.length, bytes.length - 1)))
}

const wrapExact = (encoded: unknown): string => `{"${EXACT}":${JSON.stringify(encoded)}}`

function encode(encoder: ExactEncoder, value: unknown, topic: string): unknown {
  try {
    return encoder.encode(value)
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    throw serializationError(
      `Cannot store a value in ${topic}: ${error.describe()}. Convert it to built-in types, or set a schema or serde that restores it`
    )
  }
}

/** False if the schema builds or requires a class for this value, and if it rejects the value, which leaves that unknown. */
function yieldsPlainObjects(schema: StandardSchema, exact: string): boolean {
  // Validators reject `Infinity` and `NaN`, which an aggregate may hold.
  const finite = JSON.parse(exact, (_, part) => (Array.isArray(part) && part[0] === 'Number' ? 1 : part))
  try {
    const result = readParsed(schema, fromExactForm(finite[EXACT]))
    if (result.issues !== undefined) return false
    new ExactEncoder({ rejectsClasses: true }).encode(result.value)
    return true
  } catch {
    return false
  }
}

const keepNegativeZero = (_: string, part: unknown): unknown => (Object.is(part, -0) ? rawJson('-0') : part)

const keepNumber = (digits: string, value: number): unknown =>
  digits !== String(value) && /^-?\d{16,}$/.test(digits) ? BigInt(digits) : value

/** Reads ordinary JSON that a store has written. Returns UNREADABLE if it is malformed, or the schema rejects it. */
function readStored(text: string, schema: StandardSchema | undefined, mayHaveLongs = true): unknown {
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    return UNREADABLE
  }
  if (mayHaveLongs && !isPlain(parsed, true, 0)) parsed = parseExactJson(text, keepNumber, { keepsShortIntegers: true })
  if (schema === undefined) return parsed

  const result = readParsed(schema, parsed)
  return result.issues === undefined ? result.value : UNREADABLE
}

/**
 * True if `JSON.stringify` keeps all of the value. An undefined field counts as missing. With `isSafeOnly`, numbers
 * beyond 2^53 do not count, because a record's reader takes them for bigints, nor does the JSON form of a Buffer.
 */
function isPlain(value: unknown, isSafeOnly: boolean, depth: number): boolean {
  if (typeof value === 'number') {
    return Math.abs(value) <= (isSafeOnly ? Number.MAX_SAFE_INTEGER : Number.MAX_VALUE) && !Object.is(value, -0)
  }
  if (typeof value !== 'object') return typeof value === 'string' || typeof value === 'boolean'
  if (value === null) return true
  if (depth > PLAIN_DEPTH_MAX) return false

  if (Array.isArray(value)) {
    if (findHiddenData(value) !== undefined) return false
    for (let at = 0; at < value.length; at++) {
      if (!isPlain(value[at], isSafeOnly, depth + 1)) return false
    }
    return true
  }

  if (!isFields(value) || (isSafeOnly && parseBuffer(value) !== undefined)) return false
  for (const name in value) {
    const field = value[name]
    if (field !== undefined && !isPlain(field, isSafeOnly, depth + 1)) return false
  }
  return true
}

/** True if `read` is `written`, apart from the defaults that a schema adds and the timestamps that it makes dates. */
function keepsAll(written: unknown, read: unknown): boolean {
  if (Object.is(written, read)) return true
  if (typeof read !== 'object' || read === null) return false
  if (typeof written !== 'object' || written === null) {
    const mayBeTime = typeof written === 'string' || typeof written === 'number'
    return mayBeTime && read instanceof Date && read.getTime() === new Date(written).getTime()
  }

  if (Array.isArray(written)) {
    if (!Array.isArray(read) || written.length !== read.length || findHiddenData(written) !== undefined) return false
    for (let at = 0; at < written.length; at++) {
      if (!keepsAll(written[at], read[at])) return false
    }
    return true
  }
  if (isFields(written) && typeof written.toJSON !== 'function') return keepsFields(written, read, Object.keys(written))

  const isSameClass = written.constructor?.name === read.constructor?.name
  if (written instanceof Date) return isSameClass && Object.is(written.getTime(), Number(read))
  if (/^(Map|Set)$/.test(builtInKind(written))) {
    return isSameClass && keepsAll(Array.from(written as Set<unknown>), Array.from(read as Set<unknown>))
  }
  return keepsInstance(written, read, isSameClass)
}

function keepsInstance(written: object, read: object, isSameClass: boolean): boolean {
  if (Error.isError(written) || ArrayBuffer.isView(written) || /^Temporal\./.test(builtInKind(written))) {
    const encodeAll = (value: object) => JSON.stringify(new ExactEncoder({ rejectsClasses: false }).encode(value))
    return isSameClass && encodeAll(written) === encodeAll(read)
  }

  const hasHiddenData = findHiddenData(written) !== undefined
  if ('toJSON' in written && typeof written.toJSON === 'function') {
    if (isSameClass) return keepsAll(written.toJSON(), (read as typeof written & { toJSON(): unknown }).toJSON())
    return !hasHiddenData && isFields(written.toJSON()) && keepsAll(written.toJSON(), read)
  }

  // Only its getters show what a class hides, and a schema's default must not replace any getter.
  const getters = listGetters(written).filter((name) => hasHiddenData || name in read)
  const isVisible = !hasHiddenData || (getters.length > 0 && builtInKind(written) === 'Object')
  return isVisible && keepsFields(written, read, [...Object.keys(written), ...getters])
}

function keepsFields(written: object, read: object, names: readonly string[]): boolean {
  if (builtInKind(read) !== 'Object') return false
  return names.every((name) => {
    const field: unknown = Reflect.get(written, name)
    return field === undefined || typeof field === 'function' || keepsAll(field, Reflect.get(read, name))
  })
}

/**
 * Keys are always the JSON of records, because their bytes identify them. The schema only restores their types, such as
 * dates.
 */
export function storedKeys({ serialize }: Serde<unknown>, schema: StandardSchema): Serde<unknown> {
  return {
    serialize,
    deserialize(bytes, topic) {
      const written = plainJson.deserialize(bytes, topic)
      const read = readBack(schema, written)
      return read === UNREADABLE ? written : withTypes(written, read)
    }
  }
}

/** Takes numbers and strings from `written`, where the schema has transformed them again, and the rest from `read`. */
function withTypes(written: unknown, read: unknown): unknown {
  if (Array.isArray(written) && Array.isArray(read)) return written.map((each, at) => withTypes(each, read[at]))
  if (isFields(written) && isFields(read)) return mapFields(read, (field, name) => withTypes(written[name], field))
  return typeof written === typeof read && typeof read !== 'object' ? written : read
}
