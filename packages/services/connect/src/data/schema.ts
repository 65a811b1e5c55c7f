// Connect schemas. A schema is a plain object. Values are plain JavaScript (see value.ts), and do not reference their
// schema.

import { ConnectError } from '../connect-error.ts'
import type { ConnectValue } from './value.ts'

export type SchemaType =
  | 'INT8'
  | 'INT16'
  | 'INT32'
  | 'INT64'
  | 'FLOAT32'
  | 'FLOAT64'
  | 'BOOLEAN'
  | 'STRING'
  | 'BYTES'
  | 'ARRAY'
  | 'MAP'
  | 'STRUCT'

export interface Schema {
  readonly type: SchemaType
  /** Whether the value may be null. */
  readonly optional?: boolean
  readonly name?: string
  readonly version?: number
  readonly doc?: string
  readonly parameters?: Readonly<Record<string, string>>
  readonly default?: ConnectValue
  /** Avro's logical type where Connect has none, such as `timestamp-micros` or `uuid`. No converter writes it. */
  readonly avroType?: string
  /** Values of this struct may have additional, schemaless fields. No converter sets or writes this flag. */
  readonly isOpen?: boolean
  /** The fields of a STRUCT. */
  readonly fields?: readonly Field[]
  /** The keys of a MAP; null when unknown. */
  readonly keys?: Schema | null
  /** The values of a MAP or ARRAY; null when unknown. */
  readonly values?: Schema | null
}

export interface Field {
  readonly name: string
  readonly schema: Schema
  /** The field's former names, from its Avro schema. No converter writes them. */
  readonly aliases?: readonly string[]
}

export interface SchemaAndValue {
  readonly schema: Schema | null
  readonly value: ConnectValue
}

/** Names of logical types, whose values are converted. */
export const DECIMAL = 'org.apache.kafka.connect.data.Decimal'
export const DATE = 'org.apache.kafka.connect.data.Date'
export const TIME = 'org.apache.kafka.connect.data.Time'
export const TIMESTAMP = 'org.apache.kafka.connect.data.Timestamp'

export const DATE_SCHEMA: Schema = { type: 'INT32', name: DATE, version: 1 }
export const TIME_SCHEMA: Schema = { type: 'INT32', name: TIME, version: 1 }
export const TIMESTAMP_SCHEMA: Schema = { type: 'INT64', name: TIMESTAMP, version: 1 }

export function decimalSchema(scale: number): Schema {
  return { type: 'BYTES', name: DECIMAL, version: 1, parameters: { scale: String(scale) } }
}

export function isTemporal({ name }: Schema): boolean {
  return name === DATE || name === TIME || name === TIMESTAMP
}

export function findField(schema: Schema, name: string): Field | undefined {
  return schema.fields?.find((field) => field.name === name)
}

/** The data does not match its schema, or the bytes are not valid data. */
export class DataError extends ConnectError {
  override readonly name = 'DataException'
  override readonly code = 'SERIALIZATION_FAILED'
}
