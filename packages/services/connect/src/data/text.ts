// Converts values to and from header strings: `5`, `true`, `[1,2]`, `{"a":1}`, `2024-01-02`. Any other string is
// unchanged.
//
// A string is parsed as a typed value only if all of it matches, so that writing the value restores the string. In
// contrast, Apache Kafka reads `12:13` as 12.

import { Decimal } from './decimal.ts'
import { formatFloat, markAt } from './floats.ts'
import type { Schema, SchemaAndValue, SchemaType } from './schema.ts'
import { DATE_SCHEMA, DataError, decimalSchema, TIME_SCHEMA, TIMESTAMP_SCHEMA } from './schema.ts'
import type { ConnectValue } from './value.ts'
import { integer, isLong, isObject, objectFromEntries } from './value.ts'

const DAY_MS = 86_400_000
const DATE_TEXT = /^\d{4}-\d\d-\d\d$/
const TIME_TEXT = /^\d\d:\d\d:\d\d\.\d{3}Z$/
const TIMESTAMP_TEXT = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/
/** Larger numbers are not parsed digit by digit. */
const WHOLE_MAX = 10n ** 19n
const NESTING_MAX = 100
const STRING: Schema = { type: 'STRING' }
const BOOLEAN: Schema = { type: 'BOOLEAN' }
/** Each type can hold the numbers of the previous ones, the last ones with less precision. */
const NUMBERS: readonly SchemaType[] = ['INT8', 'INT16', 'INT32', 'INT64', 'FLOAT32', 'FLOAT64']
const NUMBER_SCHEMAS = new Map(NUMBERS.map((type): [SchemaType, Schema] => [type, { type }]))

// ---- writing

export function formatValue(schema: Schema | null, value: ConnectValue, isEmbedded = false): string {
  if (value === null || value === undefined) return 'null'
  if (typeof value === 'string') return isEmbedded ? `"${value.replace(/[\\"]/g, '\\$&')}"` : value
  if (typeof value === 'number') return formatNumber(schema, value)
  if (value instanceof Uint8Array) {
    const text = Buffer.from(value).toString('base64')
    return isEmbedded ? `"${text}"` : text
  }
  if (value instanceof Date) return formatTemporal(value, schema !== null && !isEmbedded)
  if (Array.isArray(value))
    return `[${value.map((item: ConnectValue, at) => formatValue(schema?.values ?? markAt(value, at, item), item, true)).join()}]`
  if (value instanceof Map || isObject(value))
    return `{${mapEntries(schema, value as ReadonlyMap<ConnectValue, ConnectValue>).join()}}`
  return String(value)
}

function mapEntries(
  schema: Schema | null,
  value: ReadonlyMap<ConnectValue, ConnectValue> | Readonly<Record<string, ConnectValue>>
): string[] {
  if (schema?.type === 'STRUCT') {
    const struct = value as Readonly<Record<string, ConnectValue>>
    return (schema.fields ?? []).map(
      (field) => `${formatValue(STRING, field.name, true)}:${formatValue(field.schema, struct[field.name], true)}`
    )
  }
  const entries: [ConnectValue, ConnectValue][] = value instanceof Map ? [...value] : Object.entries(value)
  return entries.map(
    ([key, item]) =>
      `${formatValue(schema?.keys ?? null, key, true)}:${formatValue(schema?.values ?? markAt(value, key, item), item, true)}`
  )
}

function formatNumber(schema: Schema | null, value: number): string {
  if (schema?.type === 'FLOAT32') return formatFloat(value, 32)
  if (schema?.type === 'FLOAT64' || !isLong(value)) return formatFloat(value, 64)
  return String(BigInt(value))
}

/**
 * Apache Kafka drops the date of a timestamp before 1970. Only typed headers and casts copy that behaviour
 * (`isAsJava`), so that their readers see the same result as with Java.
 */
function formatTemporal(value: Date, isAsJava: boolean): string {
  const text = value.toISOString()
  const [day, time] = text.split('T')
  if (day === '1970-01-01' || (isAsJava && value.getTime() < 0)) return time
  return value.getTime() % DAY_MS === 0 ? day : text
}

// ---- reading

/** Infers the type of a header string, falling back to STRING. */
export function parseText(text: string): SchemaAndValue {
  const trimmed = text.trim()
  if (/^[[{]/.test(trimmed)) {
    try {
      const reader = new Reader(trimmed)
      const found = reader.value(0)
      if (reader.isAtEnd) return found
    } catch (error) {
      if (!(error instanceof DataError)) throw error
    }
    return { schema: STRING, value: text }
  }
  return parseScalar(trimmed) ?? { schema: STRING, value: text }
}

function parseScalar(text: string): SchemaAndValue | undefined {
  if (text === 'null') return { schema: null, value: null }
  if (text === 'true' || text === 'false') return { schema: BOOLEAN, value: text === 'true' }
  if (!/^[\d+-]/.test(text)) return undefined
  return parseTemporal(text) ?? parseNumber(text)
}

function parseTemporal(text: string): SchemaAndValue | undefined {
  if (TIME_TEXT.test(text)) return temporal(TIME_SCHEMA, `1970-01-01T${text}`, text)
  if (DATE_TEXT.test(text)) return temporal(DATE_SCHEMA, `${text}T00:00:00.000Z`, text)
  return TIMESTAMP_TEXT.test(text) ? temporal(TIMESTAMP_SCHEMA, text, text) : undefined
}

/** Rejects 30 February, which Date would turn into a day in March. */
function temporal(schema: Schema, iso: string, text: string): SchemaAndValue | undefined {
  const value = new Date(iso)
  return Number.isNaN(value.getTime()) || !value.toISOString().includes(text) ? undefined : { schema, value }
}

function parseNumber(text: string): SchemaAndValue | undefined {
  const decimal = Decimal.parse(text)
  if (decimal === undefined) return undefined
  const whole = decimal.toWhole()
  if (whole !== undefined && whole <= WHOLE_MAX && whole >= -WHOLE_MAX) {
    const bits = [8, 16, 32, 64].findIndex((size) => BigInt.asIntN(size, whole) === whole)
    if (bits >= 0) return { schema: NUMBER_SCHEMAS.get(NUMBERS[bits])!, value: integer(whole) }
  }
  const value = decimal.toNumber()
  if (decimal.scale !== 0 && Number.isFinite(Math.fround(value)))
    return { schema: NUMBER_SCHEMAS.get('FLOAT32')!, value: Math.fround(value) }
  if (decimal.scale !== 0 && Number.isFinite(value)) return { schema: NUMBER_SCHEMAS.get('FLOAT64')!, value }
  return { schema: decimalSchema(decimal.scale), value: decimal }
}

/** Parses lists and maps. */
class Reader {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  get isAtEnd(): boolean {
    return this.#at === this.#text.length
  }

  value(depth: number): SchemaAndValue {
    if (depth > NESTING_MAX) throw new DataError(`values are nested more than ${NESTING_MAX} deep`)
    this.#skipSpace()
    if (this.#take('[')) return this.#list(depth)
    if (this.#take('{')) return this.#map(depth)
    if (this.#take('"')) return { schema: STRING, value: this.#string() }
    const start = this.#at
    while (!this.isAtEnd && !',]}"[{'.includes(this.#text[this.#at]) && !this.#isEndOfKey()) this.#at++
    const found = parseScalar(this.#text.slice(start, this.#at).trim())
    if (found === undefined) throw new DataError(`no value at ${start}`)
    return found
  }

  /** Distinguishes the colon after a map key from the colons in a time. */
  #isEndOfKey(): boolean {
    return this.#text[this.#at] === ':' && !/^:\d\d[:.]/.test(this.#text.slice(this.#at, this.#at + 4))
  }

  #list(depth: number): SchemaAndValue {
    const items: SchemaAndValue[] = []
    while (!this.#take(']')) {
      if (items.length > 0) this.#need(',')
      items.push(this.value(depth + 1))
    }
    return { schema: { type: 'ARRAY', values: commonSchema(items) }, value: items.map(({ value }) => value) }
  }

  #map(depth: number): SchemaAndValue {
    const keys: SchemaAndValue[] = []
    const values: SchemaAndValue[] = []
    while (!this.#take('}')) {
      if (keys.length > 0) this.#need(',')
      const key = this.value(depth + 1)
      if (key.value === null) throw new DataError('a key of a map is null')
      this.#need(':')
      keys.push(key)
      values.push(this.value(depth + 1))
    }
    const schema: Schema = { type: 'MAP', keys: commonSchema(keys), values: commonSchema(values) }
    const hasTextKeys = keys.every(({ value }) => typeof value === 'string')
    const entries = keys.map(({ value }, i): [ConnectValue, ConnectValue] => [value, values[i].value])
    return { schema, value: hasTextKeys ? objectFromEntries(entries as [string, ConnectValue][]) : new Map(entries) }
  }

  #string(): string {
    const match = /(?:[^"\\]|\\[\s\S])*"/y
    match.lastIndex = this.#at
    const found = match.exec(this.#text)
    if (found === null) throw new DataError('a quoted string is not terminated')
    this.#at = match.lastIndex
    return found[0].slice(0, -1).replace(/\\([\\"])/g, '$1')
  }

  #skipSpace(): void {
    while (/\s/.test(this.#text[this.#at] ?? '')) this.#at++
  }

  #take(character: string): boolean {
    this.#skipSpace()
    if (this.#text[this.#at] !== character) return false
    this.#at++
    return true
  }

  #need(character: string): void {
    if (!this.#take(character)) throw new DataError(`${character} is missing at ${this.#at}`)
  }
}

/** The common schema of all items, with the widest number type; null when there is none. Nulls match any schema. */
function commonSchema(items: readonly SchemaAndValue[]): Schema | null {
  let common: Schema | undefined
  for (const { schema } of items) {
    if (schema === null) continue
    if (common === undefined || common.type === schema.type) common = schema
    else {
      const wider = Math.max(NUMBERS.indexOf(common.type), NUMBERS.indexOf(schema.type))
      if (!NUMBERS.includes(common.type) || !NUMBERS.includes(schema.type)) return null
      common = NUMBER_SCHEMAS.get(NUMBERS[wider])
    }
  }
  return common ?? null
}
