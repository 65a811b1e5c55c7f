// Code shared by the file formats that have a schema. Validates Connect values, and converts them to the plain values
// that the writers expect.

import { isDeepStrictEqual } from 'node:util'
import {
  type ConnectObject,
  type ConnectValue,
  DataError,
  DECIMAL,
  Decimal,
  describeKind,
  type Field,
  isObject,
  isTemporal,
  ownField,
  type Schema,
  toTicks
} from '@odradek/connect'
import { isUnsigned } from '../converters/protobuf-schema.ts'
import type { Encoder, Format } from './format.ts'
import { findInfinity } from './time-types.ts'

const SCHEMAS_MAX = 16
/** The most digits that Spark, Trino and Athena read. */
export const DEFAULT_PRECISION = 38

/** The value representations that differ between writers. */
export interface Dialect {
  readonly keepsDates?: boolean
  /** Whether Debezium's numeric dates and times are written with logical types. */
  readonly hasTimeTypes?: boolean
  struct(values: unknown[], fields: readonly Field[]): unknown
  decimal(value: Decimal): unknown
  bytes(value: Uint8Array): unknown
  map(entries: { key: unknown; value: unknown }[], schema: Schema): unknown
}

/** Equal schemas get the same encoder, and thus share files. */
export function encodersBySchema(create: (schema: Schema) => Encoder): Format['encoderFor'] {
  let recent: { schema: Schema; encoder: Encoder }[] = []
  return (given) => {
    const schema = known(given)
    const found =
      recent.find((item) => item.schema === schema) ?? recent.find((item) => isDeepStrictEqual(item.schema, schema))
    if (found !== undefined) return found.encoder
    recent = [{ schema, encoder: create(schema) }, ...recent].slice(0, SCHEMAS_MAX)
    return recent[0].encoder
  }
}

export function known(schema: Schema | null | undefined): Schema {
  if (schema) return schema
  throw new DataError(
    'Avro and Parquet need values with a schema: set value.converter.schemas.enable=true, and value.converter.schema.content for plain JSON'
  )
}

export function decimalDigits({ parameters }: Schema): { precision: number; scale: number } {
  const precision = Number(parameters?.['connect.decimal.precision'] ?? DEFAULT_PRECISION)
  const scale = Number(parameters?.scale)
  const isValid =
    [precision, scale].every(Number.isInteger) && scale >= 0 && precision >= Math.max(scale, 1) && precision <= 1000
  if (!isValid) throw new DataError(`a decimal with precision ${precision} and scale ${scale} cannot be stored`)
  return { precision, scale }
}

/** Without `keepsDates`, INT64 becomes a bigint, and dates become numbers of days or milliseconds. */
export function plainValue(schema: Schema, given: ConnectValue, dialect: Dialect): unknown {
  const value = given ?? (schema.optional ? null : (schema.default ?? null))
  if (value === null && schema.optional) return null
  if (schema.name === DECIMAL) return dialect.decimal(rescaleDecimal(schema, value))
  const inner = (of: Schema | null | undefined, item: ConnectValue): unknown => plainValue(known(of), item, dialect)
  switch (schema.type) {
    case 'STRUCT': {
      if (!isObject(value)) break
      const { fields = [] } = schema
      const values = fields.map((field) => inner(field.schema, memberValue(value, field)))
      return dialect.struct(values, fields)
    }
    case 'ARRAY':
      if (!Array.isArray(value)) break
      return value.map((item) => inner(schema.values, item))
    case 'MAP': {
      if (!(value instanceof Map) && !isObject(value)) break
      const pairs: [ConnectValue, ConnectValue][] = value instanceof Map ? [...value] : Object.entries(value)
      const entries = pairs.map(([key, item]) => ({
        key: inner(mapKeySchema(schema), key),
        value: inner(schema.values, item)
      }))
      return dialect.map(entries, schema)
    }
    case 'BYTES':
      if (value instanceof Uint8Array) return dialect.bytes(value)
      break
    case 'STRING':
    case 'BOOLEAN':
      if (typeof value === schema.type.toLowerCase()) return value
      break
    case 'FLOAT32':
    case 'FLOAT64':
      if (typeof value === 'number') return value
      break
    default: {
      const whole = integerValue(schema, isTemporal(schema) ? toTicks(schema, value) : value)
      const infinity = dialect.hasTimeTypes ? findInfinity(schema, whole) : undefined
      return infinity ?? (dialect.keepsDates ? value : whole)
    }
  }
  throw new DataError(`Invalid type for ${schema.type}: ${describeKind(value)}`)
}

function memberValue(struct: ConnectObject, { name, schema }: Field): ConnectValue {
  const value = ownField(struct, name)
  if (value !== null || schema.optional || (schema.default ?? null) !== null) return value
  throw new DataError(
    `the required field ${name} has no value; for a property that its JSON Schema does not require, set value.converter.use.optional.for.nonrequired=true`
  )
}

/** Neither format allows null map keys. */
export function mapKeySchema(schema: Schema): Schema {
  return { ...known(schema.keys), optional: false }
}

function integerValue(schema: Schema, value: ConnectValue): number | bigint {
  const { type } = schema
  if (typeof value !== 'bigint' && !Number.isInteger(value))
    throw new DataError(`Invalid type for ${type}: ${describeKind(value)}`)
  const whole = BigInt(value as number | bigint)
  if (BigInt.asIntN(Number(type.slice('INT'.length)), whole) !== whole) {
    const remedy = isUnsigned(schema)
      ? ': to store a uint64 as a decimal, set value.converter.odradek.exact.types=true'
      : ''
    throw new DataError(`a number is too large for ${type}${remedy}`)
  }
  return type === 'INT64' ? whole : Number(whole)
}

/** Rescales the decimal to its schema's scale. Throws instead of dropping digits. */
function rescaleDecimal(schema: Schema, value: ConnectValue): Decimal {
  if (!(value instanceof Decimal)) throw new DataError(`Invalid type for Decimal: ${describeKind(value)}`)
  const { precision, scale } = decimalDigits(schema)
  const unscaled = value.scale === scale ? value.unscaled : new Decimal(value.unscaled, value.scale - scale).toWhole()
  const limit = 10n ** BigInt(precision)
  if (unscaled === undefined || unscaled >= limit || unscaled <= -limit)
    throw new DataError(`a decimal does not fit precision ${precision} and scale ${scale}`)
  return new Decimal(unscaled, scale)
}
