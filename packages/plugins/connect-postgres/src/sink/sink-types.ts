// Formats Connect values as statement parameters, and chooses column types for them. Parameters are untyped, so the
// server parses each as the type of its column: a string fits a uuid, an enum or an inet.

import {
  type ConnectValue,
  DATE,
  DataError,
  DECIMAL,
  Decimal,
  describeKind,
  findField,
  formatFloat,
  isObject,
  type Schema,
  type SchemaType,
  TIME,
  TIMESTAMP
} from '@odradek/connect'
import {
  DEBEZIUM_INFINITE_DATES,
  decimalText,
  floorDivide,
  formatDays,
  formatTimestampUs,
  formatTimeUs,
  fromIso,
  INFINITE_DATES,
  INFINITE_MICROSECONDS,
  INFINITE_TIMESTAMPS,
  isUnsigned
} from '@odradek/connectors/shared'
import { isEarlyDate } from '../calendar.ts'
import type { Text } from '../database.ts'
import { bitsText, geometryText } from './sink-geometry.ts'

/** The properties of a column, or of its array elements, that determine how a parameter is formatted. */
export interface Target {
  readonly isArray: boolean
  /** The name of the type below all domains, its category in the catalog, and its modifier. */
  readonly type: string
  readonly category: string
  readonly modifier: number
  readonly delimiter: string
  /** Whether a string is stored as a JSON string. In other JSON columns it is parsed as a document. */
  readonly holdsValues?: boolean | null
}

type Format = (value: ConnectValue) => string

export const JSON_DOCUMENT = 'io.debezium.data.Json'
const DAY_MS = 86_400_000
/** In days since 1970. */
const JULIAN_MARCH_OF_YEAR_0 = -719_470
const VARIABLE_DECIMAL = 'io.debezium.data.VariableScaleDecimal'

function counted(format: (count: bigint) => string, ...spellings: ReadonlyMap<string, bigint>[]): Format {
  const infinities = spellings.flatMap((counts) => [...counts])
  return (value) => {
    const number = value instanceof Date ? value.getTime() : value
    if (typeof number !== 'bigint' && !Number.isInteger(number))
      throw new DataError(`${describeKind(value)} is not a valid date or time`)
    const count = BigInt(number as number | bigint)
    for (const [text, infinite] of infinities) {
      if (count === infinite) return text
    }
    return format(count)
  }
}

const time = (unitNs: bigint): Format => counted((count) => formatTimeUs((count * unitNs) / 1000n))
const timestamp = (unitNs: bigint): Format =>
  counted((count) => formatTimestampUs(floorDivide(count * unitNs, 1000n)), INFINITE_TIMESTAMPS, INFINITE_MICROSECONDS)

function variableDecimal(value: ConnectValue): string {
  if (!isObject(value) || !(value.value instanceof Uint8Array))
    throw new DataError('a VariableScaleDecimal needs a scale and bytes')
  return decimalText(Decimal.fromBytes(value.value, Number(value.scale)))
}

const LOGICAL = new Map<string | undefined, readonly [type: string, format?: Format]>([
  [DECIMAL, ['numeric']],
  [VARIABLE_DECIMAL, ['numeric', variableDecimal]],
  [DATE, ['date', counted((ms) => formatDays(Number(floorDivide(ms, 86_400_000n))))]],
  [TIME, ['time', time(1_000_000n)]],
  [TIMESTAMP, ['timestamp', timestamp(1_000_000n)]],
  [
    'io.debezium.time.Date',
    ['date', counted((days) => formatDays(Number(days)), INFINITE_DATES, DEBEZIUM_INFINITE_DATES)]
  ],
  ['io.debezium.time.Time', ['time', time(1_000_000n)]],
  ['io.debezium.time.MicroTime', ['time', time(1000n)]],
  ['io.debezium.time.NanoTime', ['time', time(1n)]],
  ['io.debezium.time.Timestamp', ['timestamp', timestamp(1_000_000n)]],
  ['io.debezium.time.MicroTimestamp', ['timestamp', timestamp(1000n)]],
  ['io.debezium.time.NanoTimestamp', ['timestamp', timestamp(1n)]],
  ['io.debezium.time.ZonedTimestamp', ['timestamptz', (value) => fromIso(String(value))]],
  ['io.debezium.time.IsoDate', ['date', (value) => fromIso(String(value).replace('Z', 'T'))]],
  ['io.debezium.time.IsoTime', ['time']],
  ['io.debezium.time.IsoTimestamp', ['timestamp', (value) => fromIso(String(value))]],
  ['io.debezium.data.Bits', ['varbit']],
  ['io.debezium.data.geometry.Point', ['point']],
  ['io.debezium.data.geometry.Line', ['line']],
  ['io.debezium.data.geometry.Circle', ['circle']],
  ['io.debezium.time.ZonedTime', ['timetz']],
  ['io.debezium.time.Interval', ['interval']],
  ['io.debezium.time.MicroDuration', ['interval', (value) => `${value} microseconds`]],
  [JSON_DOCUMENT, ['jsonb']],
  ['io.debezium.data.Uuid', ['uuid']],
  ['io.debezium.data.Xml', ['xml']],
  // Avro's logical types for which Connect has none.
  ['time-micros', ['time', time(1000n)]],
  ['timestamp-micros', ['timestamp', timestamp(1000n)]],
  ['local-timestamp-millis', ['timestamp', timestamp(1_000_000n)]],
  ['local-timestamp-micros', ['timestamp', timestamp(1000n)]]
])

const logical = (schema: Schema | null) =>
  LOGICAL.get(isUnsigned(schema) ? DECIMAL : schema?.name) ?? LOGICAL.get(schema?.avroType)

const PLAIN: Readonly<Record<SchemaType, string>> = {
  INT8: 'smallint',
  INT16: 'smallint',
  INT32: 'integer',
  INT64: 'bigint',
  FLOAT32: 'real',
  FLOAT64: 'double precision',
  BOOLEAN: 'boolean',
  STRING: 'text',
  BYTES: 'bytea',
  ARRAY: 'jsonb',
  MAP: 'jsonb',
  STRUCT: 'jsonb'
}

/** Without a schema every number is numeric: a price of 3 may be followed by one of 3.5. */
export function sqlColumnType(schema: Schema | null, value: ConnectValue): string {
  if (schema?.type === 'ARRAY' && schema.values) {
    const element = logical(schema.values)?.[0]
    if (element !== undefined || PLAIN[schema.values.type] !== 'jsonb')
      return `${element ?? PLAIN[schema.values.type]}[]`
  }
  if (schema !== null) return logical(schema)?.[0] ?? PLAIN[schema.type]
  if (typeof value === 'number' || typeof value === 'bigint' || value instanceof Decimal) return 'numeric'
  if (value instanceof Date) return 'timestamptz'
  if (value instanceof Uint8Array) return 'bytea'
  return typeof value === 'string' ? 'text' : typeof value === 'boolean' ? 'boolean' : 'jsonb'
}

/** The traits of a column that the sink is about to create with this type. */
export function plainTarget(declared: string): Target {
  const [, type = declared, length = -1] = /^([a-z ]+)(?:\((\d+))?/.exec(declared) ?? []
  const category = type === 'text' ? 'S' : /^(?:smallint|integer|bigint)$/.test(type) ? 'N' : ''
  return { type, category, modifier: Number(length), isArray: declared.endsWith('[]'), delimiter: ',' }
}

export interface Zone {
  toLocalMs(timeMs: number): number
  readonly hasDates: boolean
}

/** Moves Connect's dates and times to the clock of a zone, unless their column stores an instant. */
export function inZone(
  schema: Schema | null,
  value: ConnectValue,
  target: Target,
  zone: Zone | undefined
): ConnectValue {
  if (zone === undefined || !(value instanceof Date) || target.type.endsWith('tz')) return value
  if (schema?.name === DATE && !zone.hasDates) return value
  const localMs = zone.toLocalMs(value.getTime())
  return new Date(schema?.name === TIME ? (localMs + DAY_MS) % DAY_MS : localMs)
}

/** With Julian dates, moves Connect's dates and timestamps to the day that Java's legacy calendar shows for them. */
export function inCalendar(value: ConnectValue, hasJulianDates: boolean): ConnectValue {
  if (!hasJulianDates) return value
  if (Array.isArray(value)) return value.map((item: ConnectValue) => inCalendar(item, true))
  if (!isEarlyDate(value)) return value

  // Julian years, counted from March, repeat after 1461 days.
  const days = Math.floor(value.getTime() / DAY_MS)
  const year = Math.floor((4 * (days - JULIAN_MARCH_OF_YEAR_0) + 3) / 1461)
  const dayOfYear = days - JULIAN_MARCH_OF_YEAR_0 - Math.floor((1461 * year) / 4)
  const moved = new Date(value.getTime() - (Math.floor(year / 100) - Math.floor(year / 400) - 2) * DAY_MS)
  if (dayOfYear === 365 && moved.getUTCDate() !== 29)
    throw new DataError(`February 29 of the Julian year ${year + 1} does not exist in PostgreSQL's calendar`)
  return moved
}

export function toSqlText(schema: Schema | null, value: ConnectValue, target: Target): Text {
  if (value === null) return null
  const isJson = target.type === 'json' || target.type === 'jsonb'
  if (target.isArray && Array.isArray(value)) return arrayText(schema, value, target, isJson)
  const isDocument = typeof value === 'string' && (!target.holdsValues || schema?.name === JSON_DOCUMENT)
  if (isJson && !isDocument) return toJson(schema, value)
  const format = logical(schema)?.[1]
  const special = target.isArray ? undefined : specialText(value, target)
  if (special !== undefined) return special
  // Confluent's sink does not know Debezium's times, so its tables have them as numbers and ISO 8601.
  const isPlain =
    (target.category === 'N' && typeof value !== 'object') || (target.category === 'S' && typeof value === 'string')
  if (format !== undefined && !isPlain) return format(value)
  if (typeof value === 'string')
    return target.type === 'bytea' && !target.isArray && schema === null ? toHex(fromBase64(value)) : value
  if (typeof value === 'number')
    return Object.is(value, -0) ? '-0' : schema?.type === 'FLOAT32' ? formatFloat(value, 32) : String(value)
  if (value instanceof Uint8Array) return toHex(value)
  if (value instanceof Date) return timestamp(1_000_000n)(value)
  if (value instanceof Decimal) return decimalText(value)
  return typeof value !== 'object' ? String(value) : toJson(schema, value)
}

function arrayText(schema: Schema | null, values: readonly ConnectValue[], target: Target, isJson: boolean): string {
  const items = values.map((item) => {
    const isDimension = Array.isArray(item) && !isJson
    const text = toSqlText(schema?.values ?? null, item, { ...target, isArray: isDimension })
    return text === null || isDimension ? (text ?? 'NULL') : `"${text.replace(/["\\]/g, '\\$&')}"`
  })
  return `{${items.join(target.delimiter)}}`
}

/** Formats the types whose text format differs greatly from Debezium's values. */
function specialText(value: ConnectValue, { type, modifier }: Target): string | undefined {
  if (type === 'bit' || type === 'varbit') return bitsText(value, type === 'bit' ? modifier : 0)
  if (type !== 'hstore') return isObject(value) ? geometryText(value, type) : undefined
  const pairs = typeof value === 'string' && value.startsWith('{') ? parseObject(value) : value
  if (!isObject(pairs)) return undefined
  const quote = (text: ConnectValue): string => (text === null ? 'NULL' : `"${String(text).replace(/["\\]/g, '\\$&')}"`)
  return Object.entries(pairs)
    .map((pair) => pair.map(quote).join('=>'))
    .join()
}

function parseObject(text: string): ConnectValue {
  try {
    return JSON.parse(text)
  } catch {
    throw new DataError('the value for an hstore is not valid JSON')
  }
}

const toHex = (bytes: Uint8Array): string => `\\x${Buffer.from(bytes).toString('hex')}`

function fromBase64(text: string): Buffer {
  const bytes = Buffer.from(text, 'base64')
  if (bytes.toString('base64') !== text)
    throw new DataError('JSON without a schema must give the value of a bytea column in base64')
  return bytes
}

/** Unlike the JsonConverter, this writes decimals as numbers and times as text, so that SQL can use them. */
function toJson(schema: Schema | null, value: ConnectValue): string {
  if (value === null || typeof value === 'boolean' || value instanceof Decimal) return String(value)
  const format = logical(schema)?.[1]
  if (format !== undefined) return schema?.name === VARIABLE_DECIMAL ? format(value) : JSON.stringify(format(value))
  if (typeof value === 'bigint' || Number.isFinite(value)) return String(value)
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString('base64')}"`
  if (Array.isArray(value)) return `[${value.map((item: ConnectValue) => toJson(schema?.values ?? null, item)).join()}]`
  if (!(value instanceof Map || isObject(value)))
    return JSON.stringify(typeof value === 'number' ? String(value) : value)
  const entries: [ConnectValue, ConnectValue][] = value instanceof Map ? [...value] : Object.entries(value)
  const members = entries.map(([key, item]) => {
    const name = typeof key === 'string' ? key : toJson(schema?.keys ?? null, key)
    return `${JSON.stringify(name)}:${toJson(schema && (schema.values ?? findField(schema, name)?.schema ?? null), item)}`
  })
  return `{${members.join()}}`
}
