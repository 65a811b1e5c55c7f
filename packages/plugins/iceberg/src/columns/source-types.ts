// The logical type that a field's schema declares. Debezium and Avro encode dates, times and decimals as numbers,
// strings and structs, and only the schema's name identifies them.

import { DATE, DECIMAL, type Schema, type SchemaType, TIME, TIMESTAMP } from '@odradek/connect'
import { VARIABLE_DECIMAL } from '@odradek/connect-postgres/change-events'
import { AVRO_UNION, ONE_OF } from '@odradek/connectors/shared'

export type TemporalType = 'date' | 'time' | 'timestamp' | 'timestamptz'

export type SourceType =
  | TemporalType
  | 'boolean'
  | 'int'
  | 'long'
  | 'float'
  | 'double'
  | 'decimal'
  | 'string'
  | 'binary'
  | 'uuid'
  | 'duration'
  | 'struct'
  /** A struct without fields, of which only the presence counts. */
  | 'empty'
  /** A struct with a field for each choice of types. */
  | 'union'
  | 'list'
  | 'map'

export const UNIT_NANOS = {
  days: 86_400_000_000_000n,
  seconds: 1_000_000_000n,
  milliseconds: 1_000_000n,
  microseconds: 1000n,
  nanoseconds: 1n
} as const
export type Unit = keyof typeof UNIT_NANOS

interface LogicalType {
  readonly type: SourceType
  /** For a number that counts since 1970 or since midnight. */
  readonly unit?: Unit
}

const PLAIN_TYPES: Readonly<Record<SchemaType, SourceType>> = {
  BOOLEAN: 'boolean',
  INT8: 'int',
  INT16: 'int',
  INT32: 'int',
  INT64: 'long',
  FLOAT32: 'float',
  FLOAT64: 'double',
  STRING: 'string',
  BYTES: 'binary',
  ARRAY: 'list',
  MAP: 'map',
  STRUCT: 'struct'
}

/** Apache's sink knows these too. */
const CONNECT_TYPES = new Map<string, LogicalType>([
  [`BYTES ${DECIMAL}`, { type: 'decimal' }],
  [`INT32 ${DATE}`, { type: 'date' }],
  [`INT32 ${TIME}`, { type: 'time' }],
  [`INT64 ${TIMESTAMP}`, { type: 'timestamptz' }],
  ['STRING uuid', { type: 'uuid' }]
])

const DEBEZIUM = 'io.debezium'
const NAMED_TYPES = new Map<string, LogicalType>([
  [`INT32 ${DEBEZIUM}.time.Date`, { type: 'date', unit: 'days' }],
  [`STRING ${DEBEZIUM}.time.IsoDate`, { type: 'date' }],
  [`INT32 ${DEBEZIUM}.time.Time`, { type: 'time', unit: 'milliseconds' }],
  [`INT64 ${DEBEZIUM}.time.MicroTime`, { type: 'time', unit: 'microseconds' }],
  [`INT64 ${DEBEZIUM}.time.NanoTime`, { type: 'time', unit: 'nanoseconds' }],
  [`STRING ${DEBEZIUM}.time.IsoTime`, { type: 'time' }],
  [`INT64 ${DEBEZIUM}.time.Timestamp`, { type: 'timestamp', unit: 'milliseconds' }],
  [`INT64 ${DEBEZIUM}.time.MicroTimestamp`, { type: 'timestamp', unit: 'microseconds' }],
  [`INT64 ${DEBEZIUM}.time.NanoTimestamp`, { type: 'timestamp', unit: 'nanoseconds' }],
  [`STRING ${DEBEZIUM}.time.IsoTimestamp`, { type: 'timestamp' }],
  [`STRING ${DEBEZIUM}.time.ZonedTimestamp`, { type: 'timestamptz' }],
  [`INT64 ${DEBEZIUM}.time.MicroDuration`, { type: 'duration', unit: 'microseconds' }],
  [`INT64 ${DEBEZIUM}.time.NanoDuration`, { type: 'duration', unit: 'nanoseconds' }],
  [`STRING ${DEBEZIUM}.data.Uuid`, { type: 'uuid' }],
  [`STRUCT ${VARIABLE_DECIMAL}`, { type: 'decimal' }],
  [`STRUCT ${AVRO_UNION}`, { type: 'union' }],
  [`STRUCT ${ONE_OF}`, { type: 'union' }]
])

const AVRO_TYPES = new Map<string, LogicalType>([
  ['INT64 time-micros', { type: 'time', unit: 'microseconds' }],
  ['INT64 timestamp-micros', { type: 'timestamptz', unit: 'microseconds' }],
  ['INT64 timestamp-nanos', { type: 'timestamptz', unit: 'nanoseconds' }],
  ['INT64 local-timestamp-millis', { type: 'timestamp', unit: 'milliseconds' }],
  ['INT64 local-timestamp-micros', { type: 'timestamp', unit: 'microseconds' }],
  ['INT64 local-timestamp-nanos', { type: 'timestamp', unit: 'nanoseconds' }],
  ['STRING uuid', { type: 'uuid' }],
  ['BYTES uuid', { type: 'uuid' }]
])

const known = new WeakMap<Schema, LogicalType>()

/** Casts ask for each value, so the result is remembered. */
export function logicalType(schema: Schema): LogicalType {
  let found = known.get(schema)
  if (found === undefined) {
    const { type, name, avroType, fields, isOpen } = schema
    const isEmpty = fields?.length === 0 && !isOpen
    found = CONNECT_TYPES.get(`${type} ${name}`) ??
      AVRO_TYPES.get(`${type} ${avroType}`) ??
      NAMED_TYPES.get(`${type} ${name}`) ?? { type: isEmpty ? 'empty' : PLAIN_TYPES[type] }
    known.set(schema, found)
  }
  return found
}

export const sourceType = (schema: Schema): SourceType => logicalType(schema).type

/** The type that Apache's sink sees: that of the wrapper, for the types of Debezium and Avro. */
export function connectType(schema: Schema): SourceType {
  return CONNECT_TYPES.get(`${schema.type} ${schema.name}`)?.type ?? PLAIN_TYPES[schema.type]
}

/** Such as `long` or `time in microseconds`. A table remembers this name for each column, so it must not change. */
export function sourceName(schema: Schema): string {
  const { type, unit } = logicalType(schema)
  return unit === undefined ? type : `${type} in ${unit}`
}

export const typeOfSourceName = (name: string): SourceType => name.split(' ')[0] as SourceType

/** The schema of the values within all lists and maps. Null where they have none. */
export function leafSchema(schema: Schema | null): Schema | null {
  const isCollection = schema?.type === 'ARRAY' || schema?.type === 'MAP'
  return isCollection ? leafSchema(schema.values ?? null) : schema
}

export const isTemporal = (type: unknown): type is TemporalType =>
  type === 'date' || type === 'time' || type === 'timestamp' || type === 'timestamptz'
