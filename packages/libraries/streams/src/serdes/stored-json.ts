// JSON in stores and internal topics, where a value must survive a round trip unchanged.
//
// A value is written as ordinary JSON if its serde reads all of it back. Otherwise, as with `Infinity` or a schema that
// transforms, it is written as `{"$odradek.exact":…}`, which is read without the schema. In that form each list begins
// with the name of its type: `{"min":["Number","Infinity"],"seen":["Set",1,2]}`.
import { describeHiddenData } from '@odradek/base'
import { json, type Serde, type Serialized, type StandardSchema } from '@odradek/client'
import {
  builtInKind,
  contents,
  isFields,
  isPlainJson,
  isSameValue,
  readBack,
  UNREADABLE
} from '@odradek/client/internal'

const EXACT = '$odradek.exact'
const EXACT_START = Buffer.from(`{"${EXACT}":`)
const plainJson = json()
const builtInReaders = new WeakSet<Serde<unknown>['deserialize']>()

/** `reader` reads ordinary JSON, which is also the format of the records in a table's source topic. */
export function storedValues(reader: Serde<unknown>, schema?: StandardSchema): Serde<unknown> {
  const survives = (value: unknown): boolean => {
    if (isFields(value) && EXACT in value) return false
    if (schema !== undefined) return keepsAll({ written: value, read: readBack(schema, value) })
    return isPlainJson(value) || !needsTypes(value)
  }

  const serde: Serde<unknown> = {
    serialize(value, topic) {
      if (survives(value)) return plainJson.serialize(value, topic)
      return writeExact(value, topic, { rejectsClasses: schema !== undefined })
    },
    deserialize: (bytes, topic) => (isExactForm(bytes) ? readExact(bytes, topic) : reader.deserialize(bytes, topic))
  }
  if (schema === undefined) builtInReaders.add(serde.deserialize)
  return serde
}

/** False only for stored JSON without a schema, so nobody can notice whether such a value is read. */
export function callsUserCode({ deserialize }: Serde<unknown>): boolean {
  return !builtInReaders.has(deserialize)
}

export function isExactForm(bytes: Buffer): boolean {
  return bytes[2] === EXACT_START[2] && EXACT_START.equals(bytes.subarray(0, EXACT_START.length))
}

/** A class instance is read back as a plain object. With `rejectsClasses`, writing an instance throws instead. */
export function writeExact(value: unknown, topic: string, { rejectsClasses }: { rejectsClasses: boolean }): Serialized {
  const onClass = ({ constructor: { name } }: object): void => {
    if (!rejectsClasses) return
    throw new TypeError(`The schema for ${topic} cannot read its own output, which has a ${name}: set a serde`)
  }
  return `{"${EXACT}":${plainJson.serialize(encode(value, onClass), topic)}}`
}

export function readExact(bytes: Buffer, topic: string): unknown {
  return decode(plainJson.deserialize(bytes.subarray(EXACT_START.length, -1), topic))
}

/** True if the schema has done no more than add defaults and convert timestamps to dates. */
function keepsAll({ written, read }: { written: unknown; read: unknown }): boolean {
  if (isSameValue(read, written)) return true

  if (Array.isArray(written) && Array.isArray(read)) {
    return written.length === read.length && written.every((each, at) => keepsAll({ written: each, read: read[at] }))
  }
  if (isFields(written) && isFields(read)) {
    return Object.entries(written).every(
      ([name, field]) => field === undefined || keepsAll({ written: field, read: read[name] })
    )
  }

  const mayBeTime = typeof written === 'string' || typeof written === 'number'
  return mayBeTime && read instanceof Date && read.getTime() === new Date(written).getTime()
}

/**
 * Keys are always ordinary JSON, because their bytes identify them. The schema only restores their types, such as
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

/** False when the exact form would keep no more than JSON does, as for an instance of a class with plain fields. */
function needsTypes(value: unknown): boolean {
  if (typeof value === 'function' || typeof value === 'symbol') return false
  return !isPlainJson(decode(encode(value, () => {})))
}

function encode(value: unknown, onClass: (instance: object) => void): unknown {
  if (typeof value === 'number' && !Number.isFinite(value)) return ['Number', String(value)]
  if (typeof value === 'bigint') return ['BigInt', String(value)]
  if (value === undefined || typeof value === 'function') return ['Undefined']
  if (typeof value !== 'object' || value === null) return value

  const encodePart = (part: unknown): unknown => encode(part, onClass)
  if (Array.isArray(value)) return ['Array', ...Array.from(value, encodePart)]
  if (isFields(value) && typeof value.toJSON !== 'function') return mapFields(value, encodePart)

  // The kind also identifies the objects of another realm, as under Jest.
  const kind = value instanceof Map ? 'Map' : value instanceof Set ? 'Set' : builtInKind(value)
  if (kind === 'Map' || kind === 'Set') return [kind, ...Array.from(value as Iterable<unknown>, encodePart)]
  if (kind === 'Date') return ['Date', String((value as Date).getTime())]
  if (kind === 'Uint8Array') return ['Buffer', Buffer.from(value as Uint8Array).toString('base64')]

  // What this form cannot keep either, such as an Error, is left for the JSON serde to reject.
  if (!('toJSON' in value) && describeHiddenData(value) !== undefined) return value

  onClass(value)
  return encodePart(contents(value))
}

function decode(value: unknown): unknown {
  if (!Array.isArray(value)) return isFields(value) ? mapFields(value, decode) : value

  const [type, ...parts] = value
  switch (type) {
    case 'Array':
      return parts.map(decode)
    case 'Set':
      return new Set(parts.map(decode))
    case 'Map':
      return new Map(parts.map(decode) as [unknown, unknown][])
    case 'Number':
      return Number(parts[0])
    case 'BigInt':
      return BigInt(parts[0])
    case 'Date':
      return new Date(Number(parts[0]))
    case 'Buffer':
      return Buffer.from(parts[0], 'base64')
    case 'Undefined':
      return undefined
    default:
      throw new TypeError(`A stored value has the unknown type ${type}`)
  }
}

function mapFields(fields: object, map: (field: unknown, name: string) => unknown): object {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, map(field, name)]))
}
