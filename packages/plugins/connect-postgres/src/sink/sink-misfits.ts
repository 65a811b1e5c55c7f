// Finds values that their column would not store unchanged. PostgreSQL parses a parameter as the type of its column, so
// it silently turns `01067` into 1067, rounds a decimal, or drops the time from a timestamp.
//
// The remedy is a wider type. That type must also hold the older values, because their records are redelivered after a
// failure.

import {
  type ConnectValue,
  Decimal,
  formatFloat,
  isObject,
  ownField,
  type Schema,
  WrittenNumber
} from '@odradek/connect'
import { quoteName } from '../database.ts'
import { commentStatement, withValuesMark } from './sink-comments.ts'
import type { SinkSettings } from './sink-settings.ts'
import { JSON_DOCUMENT, sqlColumnType, type Target } from './sink-types.ts'

/** The names that the converters give to the structs for Avro's unions, Protobuf's oneofs and JSON Schema's oneOf. */
const CHOICE = /^io\.confluent\.connect\.(?:avro\.Union$|protobuf\.Union\.|json\.OneOf$)/
const PLAIN_NUMBER = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?|NaN|NAN|-?Infinity)$/
const NUMBERS = new Set(['smallint', 'integer', 'bigint', 'numeric', 'real', 'double precision'])
const INTEGER_BITS: Readonly<Record<string, number>> = { int2: 16, int4: 32, int8: 64 }
const DAY = /^\d{4,}-\d\d-\d\d(?:[T ]00:00(?::00(?:\.0+)?)?(?:Z|\+00(?::?00)?)?)?(?: BC)?$|^-?infinity$/
const INSTANT = /^\d{4,}-\d\d-\d\d(?:[T ]|$| BC)|^-?infinity$/
const OFFSET = /:\d\d(?:\.\d+)? ?[+-](?!00(?::?00)?(?: BC)?$)\d/
const CLOCK = /^\d\d?:\d\d/
/** A time below zero or above 24:00:00, which is PostgreSQL's latest. */
const DURATION = /^(?:-\d+|\d{3,}|[3-9]\d|2[5-9]|24(?=.*[1-9])):\d\d:\d\d(?:\.\d+)?$/
const UUID = /^\{?(?:[0-9a-f]{4}-?){8}\}?$/i
/** The names in the catalog for those that `sqlColumnType` spells otherwise. */
const CATALOG_NAMES: Readonly<Record<string, RegExp>> = {
  smallint: /^int2$/,
  integer: /^int4$/,
  bigint: /^int8$/,
  real: /^float4$/,
  'double precision': /^float8$/,
  boolean: /^bool$/,
  jsonb: /^jsonb?$/,
  varbit: /^(?:var)?bit$/,
  text: /^(?:text|varchar|bpchar)$/
}

export interface Typed {
  readonly schema: Schema | null
  readonly value: ConnectValue
}

const isJson = ({ type }: Target): boolean => type === 'json' || type === 'jsonb'

export function hasType(column: Target, sqlType: string): boolean {
  const isArray = sqlType.endsWith('[]')
  const element = isArray ? sqlType.slice(0, -2) : sqlType
  const isSame = CATALOG_NAMES[element]?.test(column.type) ?? column.type === element
  return isSame && column.isArray === isArray
}

/** The form of a value for a column that was made for another type of its field. */
export function adapt({ schema, value }: Typed, column: Target): Typed {
  if (CHOICE.test(schema?.name ?? '') && isObject(value) && !isJson(column)) {
    const chosen = schema?.fields?.find(({ name }) => ownField(value, name) !== null)
    if (chosen === undefined) return { schema, value: null }
    if (chosen.schema.type !== 'STRUCT') return adapt({ schema: chosen.schema, value: value[chosen.name] }, column)
  }

  if (column.isArray && Array.isArray(value) && column.type === 'bytea' && schema?.values?.type === 'STRING')
    return { schema, value: value.map((item) => adapt({ schema, value: item }, { ...column, isArray: false }).value) }
  if (column.isArray) return { schema, value }

  // The sink never creates a float column for schemaless JSON, so the user has chosen that type.
  const isLongFraction = value instanceof WrittenNumber && value.isFloat
  if (isLongFraction && column.type.startsWith('float')) return { schema, value: value.toNumber() }

  const whole = value instanceof Decimal && column.type in INTEGER_BITS ? value.toWhole() : undefined
  if (whole !== undefined) return { schema, value: whole }
  if (typeof value !== 'string') return { schema, value }
  if (column.type === 'bytea' && schema !== null) return { schema: null, value: Buffer.from(value) }

  const isText = isJson(column) && !column.holdsValues && schema?.name !== JSON_DOCUMENT && !isJsonText(value)
  return { schema, value: isText ? JSON.stringify(value) : value }
}

/** Whether the string is JSON that a column stores unchanged. For example, `12E3` would become 12000. */
function isJsonText(text: string): boolean {
  try {
    return typeof JSON.parse(text) !== 'number' || PLAIN_NUMBER.test(text)
  } catch {
    return false
  }
}

/**
 * Undefined if the column stores the value unchanged. `format` returns the parameter string for a value or an array
 * item.
 */
export function findWiderType(given: Typed, column: Target, format: (item: Typed) => string): string | undefined {
  const { schema, value } = given
  if (value === null) return undefined
  if (column.isArray) {
    if (!Array.isArray(value)) return typeof value === 'string' && value.startsWith('{') ? undefined : 'jsonb'
    for (const item of value.flat(Number.POSITIVE_INFINITY)) {
      const wider = findWiderType(
        { schema: schema?.values ?? null, value: item },
        { ...column, isArray: false },
        format
      )
      if (wider !== undefined) return `${wider}[]`
    }
    return undefined
  }

  if (isJson(column)) return undefined
  if (CHOICE.test(schema?.name ?? '')) return 'jsonb'
  const type = sqlColumnType(schema, value)
  if (column.category === 'S') return type === 'bytea' ? 'bytea' : undefined
  // Databases without booleans send 0 and 1.
  if (column.type === 'bool') return /^(?:true|false|0|1)$/.test(format(given)) ? undefined : 'text'
  if (column.type === 'uuid') return UUID.test(format(given)) ? undefined : 'text'
  if (column.category === 'D') return widerForTime(type, format(given), column)
  if (!/^(?:int[248]|float[48]|numeric)$/.test(column.type)) return undefined

  // Earlier releases created numeric columns for Avro's microsecond types.
  const isCount = schema?.avroType !== undefined || (type === 'interval' && typeof value !== 'string')
  const isNumber = NUMBERS.has(type) || isCount || (type === 'text' && PLAIN_NUMBER.test(format(given)))
  return isNumber ? widerForNumber(type, format(given), column) : 'text'
}

/**
 * Whether a value that does not fit only loses precision, in a column whose type the sink never chooses for such a
 * field. The table's owner has then asked for the rounding. Any other misfit can mean that the source has changed a type.
 */
export function isDeclaredRounding(
  { schema, value }: Typed,
  column: Target,
  { dialect, choosesTypes }: Pick<SinkSettings, 'dialect' | 'choosesTypes'>
): boolean {
  // Without a schema the sink creates only unlimited numerics. With one, only Debezium's dialect sets a precision.
  const isDeclared = schema === null || (column.modifier >= 0 && !(choosesTypes && dialect === 'debezium'))
  if (!isDeclared || column.isArray !== Array.isArray(value)) return false

  const itemSchema = column.isArray ? (schema?.values ?? null) : schema
  const items: ConnectValue[] = Array.isArray(value) ? value.flat(Number.POSITIVE_INFINITY) : [value]
  return items.every((item) => {
    if (item === null) return true
    const type = sqlColumnType(itemSchema, item)
    const text = typeof item === 'string' ? item : ''
    // Dropping an offset changes the instant, which is not rounding.
    if (OFFSET.test(text) && /^time(?:stamp)?$/.test(column.type)) return false
    if (column.category === 'D') return /^(?:date|time)/.test(type) || INSTANT.test(text) || CLOCK.test(text)
    return /^(?:float[48]|numeric)$/.test(column.type) && (NUMBERS.has(type) || PLAIN_NUMBER.test(text))
  })
}

/** Whether the text for a time column, or for an array of times, has a value that only an interval can hold. */
export function hasDuration(text: string | null): boolean {
  return text?.split(/[{}",]+/).some((item) => DURATION.test(item)) === true
}

function widerForTime(type: string, text: string, { type: columnType, modifier }: Target): string | undefined {
  const isClock = columnType === 'time' || columnType === 'timetz'
  if (columnType === 'time' && DURATION.test(text)) return 'interval'
  if (NUMBERS.has(type) || !(isClock ? CLOCK : INSTANT).test(text)) return 'text'
  if (OFFSET.test(text) && !columnType.endsWith('tz')) return isClock ? 'text' : 'timestamptz'
  if (columnType === 'date') return DAY.test(text) ? undefined : 'timestamp'

  const digits = /:\d\d\.(\d*?)0*(?!\d)/.exec(text)?.[1].length ?? 0
  if (digits > 6) return 'text'
  return modifier >= 0 && digits > modifier ? columnType : undefined
}

function widerForNumber(type: string, text: string, { type: columnType, modifier }: Target): string | undefined {
  const number = Decimal.parse(text)
  const bits = INTEGER_BITS[columnType]
  if (bits !== undefined) {
    const whole = /^-?\d+$/.test(text) ? BigInt(text) : undefined
    if (whole === undefined || BigInt.asIntN(64, whole) !== whole) return 'numeric'
    return BigInt.asIntN(bits, whole) === whole ? undefined : 'bigint'
  }

  if (columnType === 'numeric') {
    if (modifier < 0 || /^nan$/i.test(text)) return undefined
    // The scale has 11 bits and a sign.
    const [precision, scale] = [(modifier - 4) >> 16, ((modifier - 4) << 21) >> 21]
    const unscaled = number && new Decimal(number.unscaled, number.scale - scale).toWhole()
    return unscaled !== undefined && String(unscaled).replace('-', '').length <= precision ? undefined : 'numeric'
  }

  if (number === undefined || type === 'real') return undefined
  const double = Number(text)
  if (!isSameNumber(number, String(double))) return 'numeric'
  const single = Math.fround(double)
  const isShortest = type !== 'double precision' && isSameNumber(number, formatFloat(single, 32))
  return columnType === 'float8' || single === double || isShortest ? undefined : 'double precision'
}

function isSameNumber(number: Decimal, text: string): boolean {
  const other = Decimal.parse(text)
  return other !== undefined && new Decimal(number.unscaled, number.scale - other.scale).toWhole() === other.unscaled
}

/** Casts between numeric types round, so the existing values are converted through text. */
export function wideningStatement(
  table: string,
  column: { name: string; comment?: string | null },
  type: string
): string {
  const name = quoteName(column.name)
  const special: Readonly<Record<string, string>> = {
    bytea: `convert_to(${name}::text, 'UTF8')`,
    'bytea[]': `replace(${name}::text, '\\\\', '\\\\\\\\')::bytea[]`,
    jsonb: `to_jsonb(${name})`,
    'text[]': `${name}::text[]`
  }
  const alter = `ALTER TABLE ${table} ALTER ${name} TYPE ${type} USING ${special[type] ?? `${name}::text::${type}`};`
  if (type !== 'jsonb') return alter
  return `${alter} ${commentStatement({ table, name: column.name }, withValuesMark(column.comment))};`
}
