import { ConnectError } from '../connect-error.ts'
import type { Schema, SchemaAndValue } from '../data/schema.ts'
import type { ConnectValue } from '../data/value.ts'

/** Converts Connect's data to the bytes of a record, and back. Throws a DataError for invalid data. */
export interface Converter {
  /**
   * True if strings are serialized as plain UTF-8, which the producer can write into its batch without an intermediate
   * buffer.
   */
  readonly keepsText?: boolean
  fromConnect(schema: Schema | null, value: ConnectValue): Buffer | null
  toConnect(bytes: Uint8Array | null): SchemaAndValue
}

export interface RawHeader {
  readonly key: string
  readonly value: Buffer | null
}

/**
 * A converter of keys or values. It may return a promise, for example while it loads a schema; the task waits for it.
 */
export interface RecordConverter {
  readonly keepsText?: boolean
  /** Whether `fromConnect` receives the record's headers, to read or append to them. */
  readonly usesHeaders?: boolean
  fromConnect(
    schema: Schema | null,
    value: ConnectValue,
    topic: string,
    headers?: RawHeader[]
  ): Buffer | null | Promise<Buffer | null>
  toConnect(
    bytes: Uint8Array | null,
    topic: string,
    headers?: readonly RawHeader[]
  ): SchemaAndValue | Promise<SchemaAndValue>
}

/**
 * A service that a converter depends on has failed. The record is not at fault, so the task fails even if errors are
 * tolerated.
 */
export class ServiceError extends ConnectError {}
