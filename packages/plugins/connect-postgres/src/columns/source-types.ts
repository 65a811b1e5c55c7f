// Maps PostgreSQL types to Connect schemas and values, with Debezium's schema names. A type without a mapping is
// delivered as a string. A value that does not fit its schema causes a DataError that explains the remedy.

import type { Schema, SchemaType } from '@odradek/connect'
import {
  type ConnectValue,
  DATE_SCHEMA,
  DataError,
  Decimal,
  decimalSchema,
  integer,
  TIME_SCHEMA,
  TIMESTAMP_SCHEMA
} from '@odradek/connect'
import {
  floorDivide,
  INFINITE_DATES,
  INFINITE_TIMESTAMPS,
  parseDays,
  parseTimestampUs,
  parseTimeUs,
  toIso,
  withoutZeros
} from '@odradek/connectors/shared'
import type { SourceSettings } from '../source-settings.ts'

export interface Mapping {
  readonly schema: Schema
  readonly parse: (text: string) => ConnectValue
  /** The value of a required field that the log omits, where it is not the zero of the schema. */
  readonly empty?: ConnectValue
  /** The form of the placeholder in a type that is neither text nor bytes. */
  readonly placeholder?: ((text: string) => ConnectValue) | undefined
}

export const VARIABLE_DECIMAL = 'io.debezium.data.VariableScaleDecimal'

export type Modes = SourceSettings['modes']

export const named = (type: SchemaType, name: string): Schema => ({ type, name: `io.debezium.${name}`, version: 1 })
export const namedText = (name: string): Mapping => ({ schema: named('STRING', name), parse: String })
const parseBytea = (text: string): Buffer => Buffer.from(text.slice(2), 'hex')

export const TEXT: Mapping = { schema: { type: 'STRING' }, parse: String }
export const ENUM = namedText('data.Enum')
const LONG: Mapping = {
  schema: { type: 'INT64' },
  parse: (text) => (text.length < 16 ? Number(text) : integer(BigInt(text)))
}
const DOUBLE: Mapping = { schema: { type: 'FLOAT64' }, parse: Number }

const FIXED: ReadonlyMap<string, Mapping> = new Map<string, Mapping>([
  ['bool', { schema: { type: 'BOOLEAN' }, parse: (text) => text === 't' }],
  ['int2', { schema: { type: 'INT16' }, parse: Number }],
  ['int4', { schema: { type: 'INT32' }, parse: Number }],
  ['int8', LONG],
  ['oid', LONG],
  ['float4', { schema: { type: 'FLOAT32' }, parse: (text) => Math.fround(Number(text)) }],
  ['float8', DOUBLE],
  ['json', namedText('data.Json')],
  ['jsonb', namedText('data.Json')],
  ['uuid', namedText('data.Uuid')],
  ['xml', namedText('data.Xml')],
  ['interval', namedText('time.Interval')],
  [
    'timetz',
    {
      schema: named('STRING', 'time.ZonedTime'),
      parse: (text) => text.replace(/\+00$/, 'Z').replace(/[+-]\d\d$/, '$&:00')
    }
  ],
  ['timestamptz', { schema: named('STRING', 'time.ZonedTimestamp'), parse: toIso }]
])

/** `name` is that of a type in pg_catalog. */
export function builtInMapping(
  name: string,
  modifier: number,
  modes: Pick<Modes, 'binary' | 'decimal' | 'time'>
): Mapping {
  const { binary, decimal, time } = modes
  switch (name) {
    case 'numeric':
      return decimal === 'precise' ? decimalMapping(modifier) : decimal === 'double' ? DOUBLE : TEXT
    case 'bytea':
      return binary === 'bytes'
        ? { schema: { type: 'BYTES' }, parse: parseBytea }
        : { ...TEXT, parse: (text) => encodeBytes(parseBytea(text), binary) }
    case 'date':
    case 'time':
    case 'timestamp':
      if (time === 'connect') return connectTimeMapping(name)
      if (time === 'isostring') return isoTimeMapping(name)
      return timeMapping(
        name,
        modifier >= 0 && modifier <= 3 && time !== 'microseconds' && (name === 'timestamp' || time === 'adaptive')
      )
    default:
      return FIXED.get(name) ?? TEXT
  }
}

function encodeBytes(bytes: Buffer, mode: Exclude<Modes['binary'], 'bytes'>): string {
  // Java's encoder for URLs keeps the padding.
  return mode === 'base64-url-safe'
    ? bytes.toString('base64').replaceAll('+', '-').replaceAll('/', '_')
    : bytes.toString(mode)
}

function isoTimeMapping(name: string): Mapping {
  const parse = (text: string): string => {
    if (text.endsWith('infinity')) throw new DataError(`ISO 8601 has no ${text}: set time.precision.mode=adaptive`)
    if (name === 'date') return toIso(text.replace(/(?: BC)?$/, ' 00:00:00$&')).replace(/T.*/, 'Z')
    return `${name === 'time' ? text : withoutZeros(toIso(text).slice(0, -1))}Z`
  }
  const empty = parse({ date: '1970-01-01', time: '00:00:00' }[name] ?? '1970-01-01 00:00:00')
  return { ...namedText(`time.Iso${name[0].toUpperCase()}${name.slice(1)}`), parse, empty }
}

function decimalMapping(modifier: number): Mapping {
  const parse = (text: string): Decimal => {
    const value = Decimal.parse(text)
    if (value === undefined)
      throw new DataError(`a Decimal cannot hold ${text.slice(0, 20)}: set decimal.handling.mode=string`)
    return value
  }
  if (modifier >= 0) {
    // The scale has 11 bits and a sign. Values with a negative scale are printed as whole numbers.
    const declaredScale = ((modifier - 4) << 21) >> 21
    const scale = Math.max(0, declaredScale)
    const precision = ((modifier - 4) >> 16) + scale - declaredScale
    const parameters = { scale: String(scale), 'connect.decimal.precision': String(precision) }
    return { schema: { ...decimalSchema(scale), parameters }, parse }
  }
  const fields = [
    { name: 'scale', schema: { type: 'INT32' } },
    { name: 'value', schema: { type: 'BYTES' } }
  ] as const
  return {
    schema: { ...named('STRUCT', 'data.VariableScaleDecimal'), fields },
    parse: (text) => {
      const value = parse(text)
      return { scale: value.scale, value: value.toBytes() }
    }
  }
}

function timeMapping(name: string, isMs: boolean): Mapping {
  if (name === 'date')
    return { schema: named('INT32', 'time.Date'), parse: (text) => Number(INFINITE_DATES.get(text) ?? parseDays(text)) }
  if (name === 'time' && isMs) return { schema: named('INT32', 'time.Time'), parse: (text) => parseTimeUs(text) / 1000 }
  if (name === 'time') return { schema: named('INT64', 'time.MicroTime'), parse: parseTimeUs }
  return {
    schema: named('INT64', isMs ? 'time.Timestamp' : 'time.MicroTimestamp'),
    parse: (text) => {
      const count = INFINITE_TIMESTAMPS.get(text) ?? parseTimestampUs(text) / (isMs ? 1000n : 1n)
      if (count >= 2n ** 63n) throw new DataError(`64 bits cannot hold the microseconds of ${text}`)
      return integer(count)
    }
  }
}

function connectTimeMapping(name: string): Mapping {
  const mapping = (schema: Schema, msOf: (text: string) => number): Mapping => ({
    schema,
    parse: (text) => {
      const date = new Date(text.endsWith('infinity') || text.startsWith('24:') ? Number.NaN : msOf(text))
      if (Number.isNaN(date.getTime()))
        throw new DataError(`Connect's ${name} cannot hold ${text}: set time.precision.mode=adaptive`)
      return date
    }
  })
  if (name === 'date') return mapping(DATE_SCHEMA, (text) => parseDays(text) * 86_400_000)
  if (name === 'time') return mapping(TIME_SCHEMA, (text) => Math.floor(parseTimeUs(text) / 1000))
  return mapping(TIMESTAMP_SCHEMA, (text) => Number(floorDivide(parseTimestampUs(text), 1000n)))
}

export function arrayMapping(
  element: Mapping,
  delimiter: string,
  advice = ': set array.handling.mode=string'
): Mapping {
  return {
    schema: { type: 'ARRAY', values: { ...element.schema, optional: true } },
    parse: (text) => {
      const items: ConnectValue[] = []
      for (let at = text.indexOf('{') + 1; at < text.length - 1; at++) {
        if (text[at] === '{') throw new DataError(`an ARRAY cannot hold several dimensions${advice}`)
        const start = at
        if (text[at] === '"') {
          for (at++; at < text.length && text[at] !== '"'; at++) {
            if (text[at] === '\\') at++
          }
          items.push(element.parse(text.slice(start + 1, at++).replace(/\\(.)/gs, '$1')))
        } else {
          while (at < text.length - 1 && text[at] !== delimiter) at++
          const item = text.slice(start, at)
          items.push(item === 'NULL' ? null : element.parse(item))
        }
      }
      return items
    }
  }
}
