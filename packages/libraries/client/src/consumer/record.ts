// A record that the consumer returns. The key, value and headers are read lazily from the fetched buffer, so each
// record is one small object. That buffer stays in memory as long as any of its records does. To retain a few records
// for a long time, copy their values (`Buffer.from(record.rawValue)`) instead of keeping the records.
import { inspect } from 'node:util'
import { type KafkaRecord, type RecordHeader, RecordReader, type TimestampType } from '@odradek/protocol'
import type { Deserializer } from '../serdes/serde.ts'

/** The common data of a batch's records. */
export interface RecordSource<K, V> {
  readonly topic: string
  readonly topicId?: string | undefined
  readonly groupId?: string | undefined
  readonly partition: number
  readonly leaderEpoch: number
  readonly timestampType: TimestampType
  readonly isTransactional?: boolean
  readonly producerId?: number
  readonly key: Deserializer<K> | undefined
  readonly value: Deserializer<V> | undefined
  readonly onAck: ((offset: number) => void) | undefined
  readonly getDeliveryCount?: ((offset: number) => number) | undefined
}

/** Where the parts of a record lie in a buffer. */
type RecordBytes = Pick<
  RecordReader,
  'buffer' | 'keyStart' | 'keyLength' | 'valueStart' | 'valueLength' | 'headersStart' | 'headerCount'
>

type AnyRecord = ConsumerRecord<unknown, unknown>

const UNREAD = Symbol('unread')

/** The deserialized parts of a record. They are valid while the record has this buffer, which a retry replaces. */
interface Decoded {
  readonly buffer: Buffer
  key: unknown
  value: unknown
}

/** Lets a view of a record see the changes that a handler has made to its key and value. */
let shareDecoded: (from: AnyRecord, view: AnyRecord) => void

const noHeaders: readonly RecordHeader[] = Object.freeze([])
const noBytes = Buffer.alloc(0)

export class ConsumerRecord<K = Buffer, V = Buffer> {
  // `declare` avoids initializing each field to undefined before the constructor sets it.
  declare readonly offset: number
  /** In ms since the epoch. */
  declare readonly timestamp: number
  // These fields are not #private, because `assert.deepEqual` would then treat records with different values as equal.
  declare private readonly source: RecordSource<K, V>
  declare private readonly buffer: Buffer
  declare private readonly keyStart: number
  declare private readonly keyLength: number
  declare private readonly valueStart: number
  declare private readonly valueLength: number
  /**
   * The buffer position of the header count. Records in legacy formats have their parsed headers in `given` instead.
   */
  declare private readonly headersStart: number
  declare private readonly headerCount: number
  declare private readonly given: readonly RecordHeader[] | undefined
  /** This one is #private, so that reading a record works if it is frozen, and does not affect comparisons. */
  #decoded: Decoded | undefined

  constructor(
    source: RecordSource<K, V>,
    offset: number,
    timestamp: number,
    at: RecordBytes,
    headers?: readonly RecordHeader[]
  ) {
    this.offset = offset
    this.timestamp = timestamp
    this.source = source
    this.buffer = at.buffer
    this.keyStart = at.keyStart
    this.keyLength = at.keyLength
    this.valueStart = at.valueStart
    this.valueLength = at.valueLength
    this.headersStart = at.headersStart
    this.headerCount = at.headerCount
    this.given = headers
  }

  get topic(): string {
    return this.source.topic
  }

  /**
   * The topic id, which changes when the topic is recreated. Undefined in share groups, and with brokers before Kafka
   * 2.8.
   */
  get topicId(): string | undefined {
    return this.source.topicId
  }

  /** The consumer group or share group that has read the record. Undefined for a consumer without a group. */
  get groupId(): string | undefined {
    return this.source.groupId
  }

  get partition(): number {
    return this.source.partition
  }

  /** The epoch of the leader that appended the record; undefined when the broker does not return it. */
  get leaderEpoch(): number | undefined {
    return this.source.leaderEpoch < 0 ? undefined : this.source.leaderEpoch
  }

  /**
   * The number of times that a share group has delivered this record, starting at 1. During `run` it includes retries.
   * Undefined outside share groups.
   */
  get deliveryCount(): number | undefined {
    return this.source.getDeliveryCount?.(this.offset)
  }

  get timestampType(): TimestampType {
    return this.source.timestampType
  }

  /** True if the record was written in a transaction. The transaction's marker occupies an additional offset. */
  get isTransactional(): boolean {
    return this.source.isTransactional === true
  }

  /** The id of the producer that wrote the record, or -1 if that producer was not idempotent. */
  get producerId(): number {
    return this.source.producerId ?? -1
  }

  /** The key's bytes, as a view into the broker's response. null if the record has no key. */
  get rawKey(): Buffer | null {
    return this.keyLength < 0 ? null : this.buffer.subarray(this.keyStart, this.keyStart + this.keyLength)
  }

  /** The value's bytes, as a view into the broker's response. null for a tombstone. */
  get rawValue(): Buffer | null {
    return this.valueLength < 0 ? null : this.buffer.subarray(this.valueStart, this.valueStart + this.valueLength)
  }

  /** Deserialized on the first access in each attempt. null if the record has no key. */
  get key(): K | null {
    const decoded = ConsumerRecord.#findDecoded(this)
    if (decoded.key === UNREAD) decoded.key = decode(this, this.source.key, this.rawKey, 'key')
    return decoded.key as K | null
  }

  /** Deserialized on the first access in each attempt. null for a tombstone. */
  get value(): V | null {
    const decoded = ConsumerRecord.#findDecoded(this)
    if (decoded.value === UNREAD) decoded.value = decode(this, this.source.value, this.rawValue, 'value')
    return decoded.value as V | null
  }

  /** A Proxy of a record has no private fields, so it deserializes on each access. */
  static #findDecoded(record: AnyRecord): Decoded {
    const { buffer } = record
    if (!(#decoded in record)) return { buffer, key: UNREAD, value: UNREAD }
    if (record.#decoded?.buffer !== buffer) record.#decoded = { buffer, key: UNREAD, value: UNREAD }
    return record.#decoded
  }

  static {
    shareDecoded = (from, view) => {
      view.#decoded = ConsumerRecord.#findDecoded(from)
    }
  }

  /** The headers, in their original order. Names may repeat. */
  get headers(): readonly RecordHeader[] {
    if (this.given !== undefined) return this.given
    return this.headerCount === 0 ? noHeaders : readHeaders(this.buffer, this.headersStart, this.headerCount)
  }

  /** Returns the value of the last header with this name, or undefined if there is none. */
  header(name: string): Buffer | null | undefined {
    return this.headers.findLast(({ key }) => key === name)?.value
  }

  /** The size of the key in bytes, or -1 if it is null. */
  get serializedKeySize(): number {
    return Math.max(-1, this.keyLength)
  }

  get serializedValueSize(): number {
    return Math.max(-1, this.valueLength)
  }

  /** Marks the record as finished. Its offset can be committed once all earlier records are finished too. */
  ack(): void {
    this.source.onAck?.(this.offset)
  }

  toJSON(): object {
    const { topic, partition, offset, timestamp, key, value, headers } = this
    return { topic, partition, offset, timestamp, key, value, headers }
  }

  /** `console.log` shows the content of the record, and not the whole fetched buffer. */
  [inspect.custom](): object {
    try {
      return this.toJSON()
    } catch {
      // Error handlers often log the very record that cannot be deserialized.
      const { topic, partition, offset, timestamp, rawKey, rawValue } = this
      return { topic, partition, offset, timestamp, rawKey, rawValue }
    }
  }
}

function decode<T>(
  record: AnyRecord,
  deserializer: Deserializer<T> | undefined,
  bytes: Buffer | null,
  part: 'key' | 'value'
): T | Buffer | null {
  if (bytes === null || deserializer === undefined) return bytes
  return deserializer.deserialize(deserializer.withHeaders?.(bytes, record.headers, part) ?? bytes, record.topic)
}

/** Deserializes the value again, for a record that is kept for several attempts. */
export function decodeValue<V>(record: ConsumerRecord<unknown, V>): V | null {
  return decode(record, readSource(record).value, record.rawValue, 'value') as V | null
}

/** Returns a view of the record in which the given fields are overridden. */
export function overrideFields<K, V>(
  record: ConsumerRecord<K, V>,
  fields: { readonly timestamp?: number; readonly deliveryCount?: number; readonly given?: readonly RecordHeader[] }
): ConsumerRecord<K, V> {
  const view = new ConsumerRecord(readSource(record), record.offset, record.timestamp, Object(record))
  shareDecoded(record, view)
  return Object.defineProperties(view, Object.getOwnPropertyDescriptors({ ...record, ...fields }))
}

/**
 * Returns an equal record in a new object, for a record that has not been read yet. A record that has waited may be in
 * V8's old generation, where it would keep its deserialized value alive until a full collection.
 */
export function renewRecord<K, V>(record: ConsumerRecord<K, V>): ConsumerRecord<K, V> {
  const own = record as unknown as RecordBytes & { source: RecordSource<K, V>; given?: readonly RecordHeader[] }
  return new ConsumerRecord(own.source, record.offset, record.timestamp, own, own.given)
}

/** Copies the record and its bytes, so that a handler that modifies them does not affect a retry. */
export function copyRecord<K, V>(record: ConsumerRecord<K, V>): ConsumerRecord<K, V> {
  const at: RecordBytes = Object(record)
  const headers = record.headers.map((header) => ({
    key: header.key,
    value: header.value && Buffer.from(header.value)
  }))

  // The value follows the key closely, so a single copy covers both.
  const start = at.keyLength < 0 ? at.valueStart : at.keyStart
  const end = at.valueLength < 0 ? start + Math.max(0, at.keyLength) : at.valueStart + at.valueLength
  const buffer = Buffer.allocUnsafe(end - start)
  at.buffer.copy(buffer, 0, start, end)

  const { keyLength, valueLength } = at
  const valueStart = at.valueStart - start
  const own = { buffer, keyStart: 0, keyLength, valueStart, valueLength, headersStart: 0, headerCount: 0 }
  return new ConsumerRecord(readSource(record), record.offset, record.timestamp, own, headers)
}

/** A cheaper `copyRecord` for a copy that is rarely read: its headers are parsed on each access. */
export function snapshotRecord<K, V>(record: ConsumerRecord<K, V>): ConsumerRecord<K, V> {
  const at: RecordBytes = Object(record)
  const { keyLength, valueLength, headerCount } = at
  if (headerCount === 0 || Object(record).given !== undefined) return copyRecord(record)

  // The headers follow the key and the value, so a single copy covers them all.
  const reader = new RecordReader(at.buffer, at.headersStart, at.buffer.length)
  for (let i = 0; i < 2 * headerCount; i++) {
    const length = reader.varint(true)
    reader.position += Math.max(0, length)
  }
  const start = keyLength < 0 ? at.valueStart : at.keyStart
  const buffer = Buffer.allocUnsafe(reader.position - start)
  at.buffer.copy(buffer, 0, start, reader.position)

  const valueStart = at.valueStart - start
  const headersStart = at.headersStart - start
  const own = { buffer, keyStart: 0, keyLength, valueStart, valueLength, headersStart, headerCount }
  return new ConsumerRecord(readSource(record), record.offset, record.timestamp, own)
}

export function readSource<K, V>(record: ConsumerRecord<K, V>): RecordSource<K, V> {
  return Reflect.get(record, 'source')
}

function readHeaders(buffer: Buffer, start: number, count: number): RecordHeader[] {
  const reader = new RecordReader(buffer, start, buffer.length)
  // A growing array would reserve 17 slots, and Streams keeps the headers of each record until the commit.
  const headers = new Array<RecordHeader>(count)
  for (let i = 0; i < count; i++) {
    const keyLength = reader.varint(true)
    const key = readHeaderName(reader, keyLength, i)
    reader.position += keyLength
    const length = reader.varint(true)
    const value = length < 0 ? null : buffer.subarray(reader.position, reader.position + length)
    reader.position += Math.max(0, length)
    headers[i] = { key, value }
  }
  return headers
}

const NAME_BYTES_MAX = 64
/** The last name at each position. Consecutive records usually have the same names, and comparing beats decoding. */
const lastNames = new Array<string>(16).fill('')

function readHeaderName({ buffer, position }: RecordReader, length: number, index: number): string {
  const slot = index % lastNames.length
  const last = lastNames[slot]
  let isSame = last.length === length
  for (let at = 0; isSame && at < length; at++) {
    const byte = buffer[position + at]
    isSame = byte < 0x80 && byte === last.charCodeAt(at)
  }
  if (isSame) return last

  const name = buffer.toString('utf8', position, position + length)
  if (length <= NAME_BYTES_MAX) lastNames[slot] = name
  return name
}

/** A record of an older format, whose reader creates objects. */
export function legacyRecord<K, V>(source: RecordSource<K, V>, record: KafkaRecord): ConsumerRecord<K, V> {
  const { key, value, offset, timestamp, headers } = record
  const buffer = Buffer.concat([key ?? noBytes, value ?? noBytes])
  const keyLength = key === null ? -1 : key.length
  const valueStart = Math.max(0, keyLength)
  const at = {
    buffer,
    keyStart: 0,
    keyLength,
    valueStart,
    valueLength: value === null ? -1 : value.length,
    headersStart: 0,
    headerCount: 0
  }
  return new ConsumerRecord(source, offset, timestamp, at, headers)
}
