// Conversion between values and bytes. null is never passed to or returned by a serde: a null key or value is null in
// the record, and an empty one is empty, with every serde. Synchronous. The result of a serializer is never modified.
import { ErrorCode, type RecordHeader } from '@odradek/protocol'
import { KafkaError } from '../errors.ts'
import { describeType } from '../options.ts'

/** Strings are written as UTF-8, which saves a buffer. */
export type Serialized = Uint8Array | string

export interface Serializer<T> {
  serialize(value: T, topic: string): Serialized
}

export interface Deserializer<T> {
  /** `bytes` may be a view of a larger buffer, which stays in memory as long as a part of it is kept. */
  deserialize(bytes: Buffer, topic: string): T
  /**
   * Fetches further data that `deserialize` needs for these bytes (a schema); undefined when it is available. Consumers
   * await it before they return the record. When it fails the record is still returned, and `deserialize` reports the
   * reason.
   */
  load?(bytes: Buffer, topic: string, part?: 'key' | 'value'): Promise<void> | undefined
  /**
   * Returns the bytes to pass to `deserialize` and `load`, for formats that keep data such as a schema id in record
   * headers.
   */
  withHeaders?(bytes: Buffer, headers: readonly RecordHeader[], part: 'key' | 'value'): Buffer
}

/** `In` differs from `T` when a schema transforms values: it is the type for sending, `T` that for receiving. */
export interface Serde<T, In = T> extends Serializer<In>, Deserializer<T> {}

/** A value that does not fit its serde, or bytes that it does not understand. Trying again cannot help. */
export function serializationError(message: string, cause?: unknown): KafkaError {
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
    code: 'SERIALIZATION_FAILED',
    message,
    cause,
    retriable: false
  })
}

/** UTF-8: Kafka's StringSerializer. */
export function string(): Serde<string> {
  return {
    serialize(value) {
      if (typeof value !== 'string') throw serializationError(`string() got ${described(value)}`)
      return value
    },
    deserialize: (bytes) => bytes.toString('utf8')
  }
}

/** Unchanged bytes: Kafka's ByteArraySerializer. */
export function buffer(): Serde<Buffer, Uint8Array> {
  return {
    serialize(value) {
      if (!(value instanceof Uint8Array)) throw serializationError(`buffer() got ${described(value)}`)
      return value
    },
    deserialize: (bytes) => bytes
  }
}

const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i

/** A UUID as text: Kafka's UUIDSerializer. */
export function uuid(): Serde<string> {
  return {
    serialize(value) {
      if (typeof value !== 'string' || !UUID.test(value)) throw serializationError(`uuid() got ${described(value)}`)
      return value.toLowerCase()
    },
    deserialize(bytes) {
      const text = bytes.toString('latin1')
      if (!UUID.test(text)) throw serializationError(`${bytes.length} bytes are not a UUID`)
      return text
    }
  }
}

export function described(value: unknown): string {
  if (typeof value === 'string')
    return `the string ${JSON.stringify(value.length > 40 ? `${value.slice(0, 40)}…` : value)}`
  if (typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean')
    return `the ${typeof value} ${value}`
  return describeType(value)
}
