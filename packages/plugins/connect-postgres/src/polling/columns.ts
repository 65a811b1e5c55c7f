// Maps result columns to the fields that the JDBC sources produce with PostgreSQL's JDBC driver. Columns of other types
// are omitted, except that Odradek's own format has arrays, and the text of the rest. A value that does not fit its
// field causes a DataError, and is never rounded.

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
  formatTimestampUs,
  parseDays,
  parseTimestampUs,
  parseTimeUs,
  toIso
} from '@odradek/connectors/shared'
import { arrayMapping, builtInMapping, type Mapping, TEXT } from '../columns/source-types.ts'
import type { Database } from '../database.ts'
import type { PollingSettings } from './settings.ts'
import { toInstantUs, toLocalUs } from './zone.ts'

export interface Column {
  readonly name: string
  /** The name in pg_catalog, `enum`, or the qualified name of another type. An array's ends with `[]`. */
  readonly type: string
  /** Separates the elements of an array. */
  readonly delimiter?: string
  readonly modifier: number
  readonly isNotNull: boolean
  readonly isSerial: boolean
}

/** The scale that Confluent's connector gives a numeric without one. */
const UNDECLARED_SCALE = 127
const DAY_MS = 86_400_000
const DATE_MS_MAX = 8.6e15
/** 15 October 1582. */
const FIRST_GREGORIAN_DAY = -141_427
const AS_IN_DEBEZIUM = ['bool', 'int2', 'int4', 'int8', 'oid', 'float4', 'float8', 'bytea']
const TEXTS = ['text', 'varchar', 'bpchar', 'char', 'name', 'enum', 'json', 'jsonb', 'uuid', 'xml']

export async function describeColumns(
  database: Pick<Database, 'describe' | 'objects'>,
  query: string
): Promise<Column[]> {
  const fields = await database.describe(query)
  const described = await database.objects<Pick<Column, 'type' | 'delimiter' | 'isNotNull' | 'isSerial'>>(
    `SELECT CASE WHEN t.typtype = 'e' THEN 'enum' WHEN t.typnamespace = 'pg_catalog'::regnamespace THEN t.typname::text
         ELSE t.typnamespace::regnamespace || '.' || t.typname END || CASE WHEN t.oid = field.typid THEN '' ELSE '[]' END AS type,
       t.typdelim AS delimiter,
       coalesce(a.attnotnull OR declared.typnotnull, false) AS "isNotNull",
       coalesce(a.attidentity <> '' OR pg_get_expr(d.adbin, d.adrelid) LIKE '%nextval(%', false) AS "isSerial"
     FROM unnest($1::oid[], $2::oid[], $3::int[]) WITH ORDINALITY field (typid, relid, num, n)
     LEFT JOIN pg_type element ON element.typarray = field.typid
     LEFT JOIN pg_type t ON t.oid = coalesce(element.oid, field.typid)
     LEFT JOIN pg_attribute a ON (a.attrelid, a.attnum) = (field.relid, field.num)
     LEFT JOIN pg_type declared ON declared.oid = a.atttypid
     LEFT JOIN pg_attrdef d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum) ORDER BY n`,
    (['dataTypeID', 'tableID', 'columnID'] as const).map((name) => `{${fields.map((field) => field[name])}}`)
  )
  return fields.map(({ name, dataTypeModifier }, index) => ({ name, modifier: dataTypeModifier, ...described[index] }))
}

export function columnMapping(
  { type, modifier, delimiter = ',' }: Pick<Column, 'type' | 'modifier' | 'delimiter'>,
  settings: PollingSettings
): Mapping | undefined {
  if (!settings.hasAllTypes) return jdbcMapping(type, modifier, settings)
  const mapping = jdbcMapping(type.replace(/\[]$/, ''), modifier, settings) ?? TEXT
  return type.endsWith('[]') ? arrayMapping(mapping, delimiter, '') : mapping
}

function jdbcMapping(type: string, modifier: number, settings: PollingSettings): Mapping | undefined {
  if (AS_IN_DEBEZIUM.includes(type))
    return builtInMapping(type, modifier, { binary: 'bytes', decimal: 'precise', time: 'connect' })
  if (TEXTS.includes(type)) return TEXT
  switch (type) {
    case 'numeric':
      return numericMapping(modifier, settings)
    case 'money':
      return { schema: { type: 'FLOAT64' }, parse: parseMoney }
    case 'bit':
      // The driver reads the text of several bits as a decimal number, or as its characters.
      if (modifier <= 1) return { schema: { type: 'BOOLEAN' }, parse: (text) => Boolean(parseWhole(text, 2)) }
      if (modifier <= 8) return { schema: { type: 'INT8' }, parse: (text) => parseWhole(text, 8) }
      return { schema: { type: 'BYTES' }, parse: (text) => Buffer.from(text) }
    case 'date':
      return {
        schema: DATE_SCHEMA,
        parse: (text) => new Date((finiteDays(text) + julianDays(text, settings)) * DAY_MS)
      }
    case 'time':
    case 'timetz':
      return { schema: TIME_SCHEMA, parse: (text) => parseTime(text, settings) }
    case 'timestamp':
    case 'timestamptz':
      return timestampMapping(type, settings)
    default:
      return undefined
  }
}

/** The session's zone is UTC, so a timestamptz ends with +00. */
export function parseColumnUs(text: string): bigint {
  finiteDays(text)
  return parseTimestampUs(text.replace('+00', ''))
}

function finiteDays(text: string): number {
  const days = parseDays(text)
  if (!(Math.abs(days * DAY_MS) < DATE_MS_MAX)) throw new DataError('the time is infinite or too far away')
  return days
}

/** Java's calendar takes early dates as Julian ones, which are this many days later. */
function julianDays(text: string, { hasJulianDates }: PollingSettings): number {
  if (!hasJulianDates || parseDays(text) >= FIRST_GREGORIAN_DAY) return 0
  const [digits, month] = text.split('-', 2).map(Number)
  const year = (text.endsWith(' BC') ? 1 - digits : digits) - (month < 3 ? 1 : 0)
  return Math.floor(year / 100) - Math.floor(year / 400) - 2
}

function parseTime(text: string, settings: PollingSettings): Date {
  const [time, sign, offset] = text.split(/([+-])/)
  const localUs = BigInt(parseTimeUs(time))
  const us =
    sign === undefined
      ? toInstantUs(settings, localUs)
      : localUs - BigInt(parseTimeUs(`${offset}:0:0`)) * (sign === '-' ? -1n : 1n)
  return new Date((Number(floorDivide(us, 1000n)) + DAY_MS) % DAY_MS)
}

function timestampMapping(type: string, settings: PollingSettings): Mapping {
  const { granularity } = settings
  const instantUs = (text: string): bigint =>
    type === 'timestamp' ? toInstantUs(settings, parseColumnUs(text)) : parseColumnUs(text)
  const epochUs = (text: string): bigint => instantUs(text) + BigInt(julianDays(text, settings) * DAY_MS) * 1000n
  if (granularity === 'connect_logical')
    return { schema: TIMESTAMP_SCHEMA, parse: (text) => new Date(Number(floorDivide(epochUs(text), 1000n))) }
  const hasNanos = granularity.startsWith('nanos')
  const count = (text: string): string => String(epochUs(text) * (hasNanos ? 1000n : 1n))
  if (granularity.endsWith('long')) return { schema: { type: 'INT64' }, parse: (text) => parseWhole(count(text), 64) }
  if (!granularity.includes('iso')) return { ...TEXT, parse: count }
  return {
    ...TEXT,
    parse: (text) => toIso(formatTimestampUs(toLocalUs(settings, epochUs(text)))).replace('Z', hasNanos ? '000' : '')
  }
}

/** The driver reports the precision and the scale 0 for a numeric without them. */
function numericMapping(modifier: number, { numericMapping: mode, isAiven }: PollingSettings): Mapping {
  const declaredScale = modifier < 0 ? 0 : ((modifier - 4) << 21) >> 21
  const scale = Math.max(declaredScale, 0)
  const precision = modifier < 0 ? 0 : ((modifier - 4) >> 16) + scale - declaredScale
  if (mode !== 'none' && scale === 0 && precision <= 18) {
    const bits = precision > 9 ? 64 : precision > 4 ? 32 : precision > 2 ? 16 : 8
    return { schema: { type: `INT${bits}` }, parse: (text) => parseWhole(text, bits) }
  }
  if (scale > 0 && (mode === 'best_fit_eager_double' || (mode === 'best_fit' && precision <= 18)))
    return { schema: { type: 'FLOAT64' }, parse: Number }
  const kept = modifier < 0 && !isAiven ? UNDECLARED_SCALE : scale
  const schema = decimalSchema(kept)
  return {
    schema: isAiven
      ? schema
      : { ...schema, parameters: { ...schema.parameters, 'connect.decimal.precision': String(precision) } },
    parse: (text) => {
      const value = Decimal.parse(text)
      const unscaled =
        value &&
        (value.scale <= kept
          ? value.unscaled * 10n ** BigInt(kept - value.scale)
          : new Decimal(value.unscaled, value.scale - kept).toWhole())
      if (unscaled === undefined) throw new DataError(`the value is not a decimal with the scale ${kept}`)
      return new Decimal(unscaled, kept)
    }
  }
}

export function parseWhole(text: string, bits: number): number | bigint {
  const value = Decimal.parse(text)?.toWhole()
  if (value === undefined || BigInt.asIntN(bits, value) !== value)
    throw new DataError(`the value is not ${bits === 8 ? 'an' : 'a'} ${bits}-bit integer`)
  return integer(value)
}

function parseMoney(text: string): ConnectValue {
  if (!/^-?\$[\d,]+\.\d\d$/.test(text)) throw new DataError("the format of the server's lc_monetary is unknown")
  return Number(text.replace(/[$,]/g, ''))
}
