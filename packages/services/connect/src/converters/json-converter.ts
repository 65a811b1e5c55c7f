// Connect's JsonConverter: JSON in an envelope with its schema (schemas.enable, the default), or plain JSON.

import { setting } from '@odradek/config/define'
import { Decimal } from '../data/decimal.ts'
import { formatFloat, markAt, withoutMark } from '../data/floats.ts'
import { hasRecursion, recursionError } from '../data/recursion.ts'
import type { Field, Schema, SchemaAndValue } from '../data/schema.ts'
import { DATE, DataError, DECIMAL, TIME, TIMESTAMP } from '../data/schema.ts'
import type { ConnectObject, ConnectValue } from '../data/value.ts'
import { describeKind, isLong, isObject, objectFromEntries, toInteger } from '../data/value.ts'
import type { Settings } from '../settings.ts'
import { definePluginSettings } from '../settings.ts'
import type { Converter } from './converter.ts'
import { EnvelopeReader, isEnvelope } from './json-envelopes.ts'
import { formatSchema, parseSchema } from './json-schema.ts'
import type { Json } from './json-text.ts'
import {
  exactValue,
  isJsonObject,
  isLongNumber,
  NumberText,
  parseExactly,
  parseJson,
  quote,
  untypedMark,
  untypedValue,
  withoutLeadingZeros
} from './json-text.ts'
import { SchemaCache } from './schema-cache.ts'

export const jsonConverterSettings = definePluginSettings({
  'schemas.enable': { ...setting.boolean(true), doc: 'Whether each value is in an envelope with its schema.' },
  'schemas.cache.size': {
    ...setting.wholeNumber(1000, { max: 2 ** 31 - 1 }),
    doc: 'Maximum number of cached schemas.'
  },
  'schema.content': { ...setting.string(), doc: 'The schema of all values, which then have no envelope.' },
  'decimal.format': {
    ...setting.oneOf(['BASE64', 'NUMERIC'], 'BASE64'),
    doc: 'How decimals are represented in the output.'
  },
  'replace.null.with.default': {
    ...setting.boolean(true),
    doc: "Whether a null field is replaced with its schema's default value."
  }
})

const DAY_MS = 86_400_000
const BITS = { INT8: 8, INT16: 16, INT32: 32, INT64: 64 } as const
const ANY_BASE64 = /^[\w+/\s=-]*$/
/** Requires correct padding, so that a numeric string is rarely mistaken for an encoded decimal. */
const STANDARD_BASE64 = /^(?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?$/
const NO_ENVELOPE =
  'JsonConverter with schemas.enable requires "schema" and "payload" fields and may not contain additional fields. ' +
  'If you are trying to deserialize plain JSON data, set schemas.enable=false in your converter configuration.'

/** A JSON value that does not match its schema's type, or is out of range for it. */
export class WrongType extends DataError {
  readonly #schema: Schema
  readonly #path: string

  constructor(schema: Schema, path = '') {
    super(`${path === '' ? 'A JSON value' : `Field ${path}`} is not of type ${schema.type}, which its schema requires`)
    this.#schema = schema
    this.#path = path
  }

  within({ name }: Field): WrongType {
    return new WrongType(this.#schema, this.#path === '' ? name : `${name}.${this.#path}`)
  }
}

/** Adds the field's name to a WrongType error. */
export function readField(field: Field, read: (field: Field) => ConnectValue): ConnectValue {
  try {
    return read(field)
  } catch (error) {
    throw error instanceof WrongType ? error.within(field) : error
  }
}

export class JsonConverter implements Converter {
  readonly #hasEnvelope: boolean
  readonly #isExact: boolean
  readonly #keepsValues: boolean
  readonly #keepsEveryDigit: boolean
  readonly #isNumeric: boolean
  readonly #usesDefaults: boolean
  /** An optional field keeps its null. A required or absent field still gets its default. */
  readonly #keepsNulls: boolean
  /** `schema.content`: the schema of all records that are read. */
  readonly #schema: Schema | null
  /** True if `schema.content` has decimals, whose scale must be read from the number's source text. */
  readonly #hasDecimals: boolean
  readonly #texts = new WeakMap<Schema, string>()
  readonly #schemas: SchemaCache<Schema | null>
  /** Undefined if the records that are read have no envelope. */
  readonly #envelopes: EnvelopeReader | undefined

  /**
   * With `keepsValues`, a value that Java would change is preserved or rejected: large numbers keep all their digits, a
   * value of the wrong type is an error, and null is written as null. `isExact` also preserves each number's source
   * text, and all digits of a value declared as a double.
   */
  constructor(
    settings: Settings = {},
    { isExact = false, keepsValues = false, keepsEveryDigit = false, keepsNulls = false } = {}
  ) {
    this.#keepsEveryDigit = keepsEveryDigit
    this.#isExact = isExact
    this.#keepsValues = keepsValues || isExact
    const values = jsonConverterSettings.read(settings)
    this.#hasEnvelope = values['schemas.enable']
    this.#isNumeric = values['decimal.format'] === 'NUMERIC'
    this.#usesDefaults = values['replace.null.with.default']
    this.#keepsNulls = keepsNulls && settings['replace.null.with.default'] === undefined
    const schemasMax = values['schemas.cache.size']
    this.#schemas = new SchemaCache(schemasMax)
    const content = values['schema.content']
    this.#hasDecimals = content?.includes(DECIMAL) === true
    this.#schema = content ? this.#parseSchema(parseJson(Buffer.from(content))) : null
    if (this.#hasEnvelope && !content)
      this.#envelopes = new EnvelopeReader({ isExact, schemasMax, parseSchema: (json) => this.#parseSchema(json) })
  }

  fromConnect(schema: Schema | null, value: ConnectValue): Buffer | null {
    if (schema === null && value === null) return null
    const payload = this.#write(schema, value)
    return Buffer.from(
      this.#hasEnvelope ? `{"schema":${this.#schemaText(withoutMark(schema))},"payload":${payload}}` : payload
    )
  }

  toConnect(bytes: Uint8Array | null): SchemaAndValue {
    if (bytes === null || (bytes.length === 0 && !this.#hasEnvelope)) return { schema: null, value: null }
    if (bytes.length === 0) return this.readDocument(null)

    const envelope = this.#envelopes?.read(bytes)
    return envelope ? this.#readPayload(envelope.schema, envelope.payload) : this.readDocument(this.#parse(bytes))
  }

  #parse(bytes: Uint8Array): Json {
    try {
      return this.#parseStrictly(bytes)
    } catch (error) {
      const repaired = withoutLeadingZeros(bytes)
      if (repaired.length === bytes.length) throw error
      return this.#parseStrictly(repaired)
    }
  }

  #parseStrictly(bytes: Uint8Array): Json {
    return this.#isExact ? parseExactly(bytes) : parseJson(bytes, this.#hasDecimals)
  }

  /** Like `toConnect`, for JSON that is already parsed. */
  readDocument(json: Json): SchemaAndValue {
    if (!this.#hasEnvelope) return this.#readUntyped(json)
    if (this.#schema !== null) return { schema: this.#schema, value: this.#read(this.#schema, json) }
    if (!isEnvelope(json)) throw new DataError(NO_ENVELOPE)
    return this.#readPayload(this.#parseSchema(json.schema), json.payload)
  }

  #readPayload(schema: Schema | null, payload: Json): SchemaAndValue {
    return schema === null ? this.#readUntyped(payload) : { schema, value: this.#read(schema, payload) }
  }

  #readUntyped(json: Json): SchemaAndValue {
    const value = this.#read(null, json)
    const isLongDecimal = value instanceof Decimal && !this.#isExact
    return { schema: isLongDecimal ? null : untypedMark(json), value }
  }

  /** The JSON of a value, without an envelope. */
  writeValue(schema: Schema, value: ConnectValue): string {
    return this.#write(schema, value)
  }

  readValue(schema: Schema, json: Json): ConnectValue {
    return this.#read(schema, json)
  }

  #schemaText(schema: Schema | null): string {
    if (schema === null) return 'null'
    let text = this.#texts.get(schema)
    if (text === undefined) {
      if (hasRecursion(schema)) throw recursionError('The JsonConverter with schemas.enable=true')
      text = formatSchema(schema, (of, value) => this.#write(of, value))
      this.#texts.set(schema, text)
    }
    return text
  }

  #parseSchema(json: Json): Schema | null {
    const key = JSON.stringify(json)
    const known = this.#schemas.get(key)
    if (known !== undefined) return known
    const schema = parseSchema(json, (of, value) => this.#read(of, value))
    this.#schemas.set(key, schema)
    return schema
  }

  // ---- writing

  #write(schema: Schema | null, value: ConnectValue): string {
    if (value === null || value === undefined) return this.#writeNull(schema)
    if (schema === null) return this.#writeUntyped(value)
    if (schema.name === DECIMAL) return this.#writeDecimal(schema, value)
    if (schema.name === DATE || schema.name === TIME || schema.name === TIMESTAMP) return String(toTicks(schema, value))
    switch (schema.type) {
      case 'INT8':
      case 'INT16':
      case 'INT32':
      case 'INT64':
        if (Number.isSafeInteger(value)) return String(value)
        if (typeof value === 'bigint' || Number.isInteger(value)) return String(BigInt(value as number))
        break
      case 'FLOAT32':
      case 'FLOAT64':
        if (typeof value === 'number') return writeFloat(value, schema.type === 'FLOAT32' ? 32 : 64)
        break
      case 'BOOLEAN':
        if (typeof value === 'boolean') return String(value)
        break
      case 'STRING':
        if (typeof value === 'string') return quote(value)
        break
      case 'BYTES':
        if (value instanceof Uint8Array) return `"${Buffer.from(value).toString('base64')}"`
        break
      case 'ARRAY':
        if (Array.isArray(value))
          return `[${value.map((item: ConnectValue) => this.#write(schema.values ?? null, item)).join()}]`
        break
      case 'MAP':
        if (value instanceof Map || isObject(value)) return this.#writeMap(schema, value)
        break
      case 'STRUCT':
        if (isObject(value)) return this.#writeStruct(schema, value)
    }
    throw new DataError(`Invalid type for ${schema.type}: ${describeKind(value)}`)
  }

  #writeNull(schema: Schema | null): string {
    if (schema === null || (schema.optional && (this.#keepsValues || this.#keepsNulls))) return 'null'
    if (schema.default !== undefined && schema.default !== null && this.#usesDefaults)
      return this.#write(schema, schema.default)
    if (schema.optional === true) return 'null'
    throw new DataError('Conversion error: null value for field that is required and has no default value')
  }

  #writeUntyped(value: ConnectValue): string {
    if (typeof value === 'string') return quote(value)
    if (typeof value === 'number') return isLong(value) ? String(BigInt(value)) : writeFloat(value, 64)
    if (value instanceof Uint8Array) return `"${Buffer.from(value).toString('base64')}"`
    if (Array.isArray(value))
      return `[${value.map((item: ConnectValue, at) => this.#write(markAt(value, at, item), item)).join()}]`
    if (value instanceof Map || isObject(value)) return this.#writeMap(null, value)
    if (value instanceof Date) return `"${validDate(value).toISOString()}"`
    if (typeof value === 'object' && !(value instanceof Decimal))
      throw new DataError(`${describeKind(value)} needs a schema to be written as JSON`)
    return String(value)
  }

  #writeMap(schema: Schema | null, value: ReadonlyMap<ConnectValue, ConnectValue> | ConnectObject): string {
    const entries: [ConnectValue, ConnectValue][] = value instanceof Map ? [...value] : Object.entries(value)
    const hasTextKeys =
      schema === null ? entries.every(([key]) => typeof key === 'string') : schema.keys?.type === 'STRING'
    const write = (key: ConnectValue, item: ConnectValue): string =>
      this.#write(schema?.values ?? markAt(value, key, item), item)
    if (hasTextKeys) return `{${entries.map(([key, item]) => `${quote(String(key))}:${write(key, item)}`).join()}}`
    return `[${entries.map(([key, item]) => `[${this.#write(schema?.keys ?? null, key)},${write(key, item)}]`).join()}]`
  }

  #writeStruct(schema: Schema, value: ConnectObject): string {
    let members = ''
    for (const { name, schema: inner } of schema.fields ?? [])
      members += `${members === '' ? '' : ','}${quote(name)}:${this.#write(inner, own(value, name))}`
    return `{${members}}`
  }

  #writeDecimal(schema: Schema, value: ConnectValue): string {
    if (!(value instanceof Decimal))
      throw new DataError(`Invalid type for Decimal, expected a Decimal but was ${describeKind(value)}`)
    if (this.#isNumeric) return value.toString()
    if (value.scale !== Number(schema.parameters?.scale))
      throw new DataError('Decimal value has mismatching scale for given Decimal schema')
    return `"${value.toBytes().toString('base64')}"`
  }

  // ---- reading

  #read(schema: Schema | null, json: Json | undefined): ConnectValue {
    if (schema === null)
      return this.#isExact
        ? exactValue(json)
        : untypedValue(json, { keepsDigits: this.#keepsValues, keepsEveryDigit: this.#keepsEveryDigit })
    if (json === null || json === undefined) {
      if (json === null && this.#keepsNulls && schema.optional === true) return null
      if (schema.default !== undefined && schema.default !== null && this.#usesDefaults) return schema.default
      if (schema.optional === true) return null
      throw new DataError(`Invalid null value for required ${schema.type} field`)
    }
    if (schema.name === DECIMAL) return readDecimal(schema, json)
    if (schema.name === DATE || schema.name === TIME || schema.name === TIMESTAMP) return readTemporal(schema, json)
    const whole = readFittingInteger(schema, json)
    if (whole !== undefined) return whole
    if (this.#keepsValues && !hasType(json, schema)) throw new WrongType(schema)

    switch (schema.type) {
      case 'BOOLEAN':
        return json === true
      case 'STRING':
        return typeof json === 'string' ? json : null
      case 'BYTES':
        return typeof json === 'string' ? readBase64(json, ANY_BASE64) : null
      case 'FLOAT32':
        return Math.fround(toFloat(json))
      case 'FLOAT64':
        return this.#isExact && isLongNumber(json) ? exactValue(json) : toFloat(json)
      case 'ARRAY':
        return Array.isArray(json) ? this.#readArray(schema, json) : []
      case 'MAP':
        return this.#readMap(schema, json)
      case 'STRUCT':
        return this.#readStruct(schema, json)
      default:
        return toInteger(toWholeNumber(json), BITS[schema.type])
    }
  }

  /** As a closure in `#read`, this would cost an allocation for every value. */
  #readArray({ values = null }: Schema, items: readonly Json[]): ConnectValue[] {
    return items.map((item) => this.#read(values, item))
  }

  #readStruct(schema: Schema, json: Json): ConnectObject {
    if (!isJsonObject(json))
      throw new DataError(`Structs should be encoded as JSON objects, but found ${nodeType(json)}`)

    const struct = createStruct(schema)
    for (const field of schema.fields ?? []) {
      try {
        struct[field.name] = this.#read(field.schema, Object.hasOwn(json, field.name) ? json[field.name] : undefined)
      } catch (error) {
        throw error instanceof WrongType ? error.within(field) : error
      }
    }
    return struct
  }

  #readMap(schema: Schema, json: Json): ConnectValue {
    const { keys = null, values = null } = schema
    if (keys?.type === 'STRING') {
      if (!isJsonObject(json))
        throw new DataError(`Maps with string fields must be JSON objects, but found ${nodeType(json)}`)
      return objectFromEntries(Object.entries(json).map(([key, item]) => [key, this.#read(values, item)]))
    }
    if (!Array.isArray(json))
      throw new DataError(
        `Maps with non-string fields must be arrays of [key, value] pairs, but found ${nodeType(json)}`
      )
    return new Map(
      json.map((entry: Json): [ConnectValue, ConnectValue] => {
        if (!Array.isArray(entry))
          throw new DataError(`Found invalid map entry instead of array tuple: ${nodeType(entry)}`)
        if (entry.length !== 2)
          throw new DataError(`Found invalid map entry, expected length 2 but found :${entry.length}`)
        return [this.#read(keys, entry[0]), this.#read(values, entry[1])]
      })
    )
  }
}

const emptyStructs = new WeakMap<Schema, { readonly names: readonly string[]; readonly empty: ConnectObject }>()

/**
 * Every field is null. A copy is faster than adding properties, and makes `__proto__` an ordinary key. The names are
 * compared each time, because a plugin in plain JavaScript can change a schema in place.
 */
function createStruct(schema: Schema): Record<string, ConnectValue> {
  const fields = schema.fields ?? []
  let known = emptyStructs.get(schema)
  if (known?.names.length !== fields.length || known.names.some((name, i) => name !== fields[i].name)) {
    const names = fields.map(({ name }) => name)
    known = { names, empty: objectFromEntries(names.map((name) => [name, null])) }
    emptyStructs.set(schema, known)
  }
  return { ...known.empty }
}

/** The usual case of an integer field, which needs no check or truncation. Undefined in all other cases. */
function readFittingInteger({ type }: Schema, json: Json): number | bigint | undefined {
  if (type !== 'INT64' && type !== 'INT32' && type !== 'INT16' && type !== 'INT8') return undefined
  const isText = json instanceof NumberText
  if (isText ? json.isFloat : !Number.isSafeInteger(json)) return undefined

  const number = toNumber(json)
  if (!(Math.abs(number) < 2 ** (BITS[type] - 1))) return undefined
  return isText && !Number.isSafeInteger(number) ? BigInt(json.text) : number + 0
}

/** Reads only own properties, because a field name may match an Object.prototype method. */
function own<T>(object: { readonly [key: string]: T }, name: string): T | null {
  return Object.hasOwn(object, name) ? object[name] : null
}

/** JSON has no infinite numbers and no NaN, so they are strings. */
function writeFloat(value: number, bits: 32 | 64): string {
  const text = formatFloat(value, bits)
  return Number.isFinite(value) ? text : `"${text}"`
}

function validDate(value: Date): Date {
  if (Number.isNaN(value.getTime())) throw new DataError('The Date is invalid, or beyond the year 275760')
  return value
}

/** Converts a Date to days (logical type Date) or milliseconds (Time and Timestamp). */
export function toTicks(schema: Schema, value: ConnectValue): number {
  const what = schema.name?.split('.').at(-1)
  if (!(value instanceof Date))
    throw new DataError(`Invalid type for ${what}, expected Date but was ${describeKind(value)}`)
  const ms = validDate(value).getTime()
  if (schema.name === TIMESTAMP) return ms
  if (schema.name === DATE) {
    if (ms % DAY_MS !== 0)
      throw new DataError('A Date must be at midnight UTC, without any time fields. Use a Timestamp instead.')
    return ms / DAY_MS
  }
  if (ms < 0 || ms >= DAY_MS)
    throw new DataError('The Time type should not have any date fields. Use a Timestamp instead.')
  return ms
}

function readTemporal(schema: Schema, json: Json): Date {
  const isWhole = json instanceof NumberText ? !json.isFloat : Number.isInteger(json)
  if (!isWhole) {
    const what = schema.name?.split('.').at(-1)
    const wanted = schema.name === TIMESTAMP ? 'integral' : 'integer'
    throw new DataError(
      `Invalid type for ${what}, underlying representation should be ${wanted} but was ${nodeType(json)}`
    )
  }
  return validDate(new Date(toNumber(json) * (schema.name === DATE ? DAY_MS : 1)))
}

/** Validates first, because Node silently skips invalid Base64 characters whereas Java throws. */
function readBase64(text: string, form: RegExp): Buffer {
  if (!form.test(text)) throw new DataError('Invalid bytes field: the string is not Base64')
  return Buffer.from(text, 'base64')
}

function readDecimal(schema: Schema, json: Json): Decimal {
  const number = json instanceof NumberText ? json.text : typeof json === 'number' ? String(json) : undefined
  const exact = number === undefined ? undefined : Decimal.parse(number)
  if (exact !== undefined) return exact
  if (typeof json === 'string')
    return Decimal.fromBytes(readBase64(json, STANDARD_BASE64), Number(schema.parameters?.scale ?? 0))
  throw new DataError(`Invalid type for Decimal: expected a number or base64, but found ${nodeType(json)}`)
}

/** Java's converter writes these strings too, but reads them as 0. */
const isSpecialFloat = (json: Json): boolean => json === 'NaN' || json === 'Infinity' || json === '-Infinity'

const toFloat = (json: Json): number => (isSpecialFloat(json) ? Number(json) : toNumber(json))

/** Maps and structs are checked where they are read. */
function hasType(json: Json, { type }: Schema): boolean {
  if (type === 'BOOLEAN') return typeof json === 'boolean'
  if (type === 'STRING' || type === 'BYTES') return typeof json === 'string'
  if (type === 'ARRAY') return Array.isArray(json)
  if (type === 'MAP' || type === 'STRUCT') return true

  const isNumber = typeof json === 'number' || json instanceof NumberText
  if (type === 'FLOAT32' || type === 'FLOAT64') {
    const number = type === 'FLOAT32' ? Math.fround(toNumber(json)) : toNumber(json)
    return isSpecialFloat(json) || (isNumber && Number.isFinite(number))
  }
  if (typeof json === 'number')
    return Number.isInteger(json) && json >= -(2 ** (BITS[type] - 1)) && json < 2 ** (BITS[type] - 1)

  const whole = isNumber ? Decimal.parse(json.text)?.toWhole() : undefined
  return whole !== undefined && BigInt(toInteger(toWholeNumber(json), BITS[type])) === whole
}

/** Other types count as 0, as in Java. */
function toNumber(json: Json): number {
  if (json instanceof NumberText) return Number(json.text)
  return typeof json === 'number' ? json : 0
}

function toWholeNumber(json: Json): number | bigint {
  if (json instanceof NumberText && !json.isFloat) return BigInt(json.text)
  return toNumber(json)
}

function nodeType(json: Json): string {
  if (json === null) return 'NULL'
  if (Array.isArray(json)) return 'ARRAY'
  if (json instanceof NumberText) return 'NUMBER'
  return typeof json === 'object' ? 'OBJECT' : (typeof json).toUpperCase()
}
