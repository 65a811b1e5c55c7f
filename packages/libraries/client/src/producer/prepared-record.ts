// A record that is ready for the accumulator: serialized and measured. It has a partition only if the caller gave one.

import { closest, isIterable, listItems } from '@odradek/base'
import type { ProducerSettings } from '@odradek/config'
import {
  ErrorCode,
  MAX_RECORD_OVERHEAD,
  measureParts,
  RECORD_BATCH_OVERHEAD,
  type RecordInput
} from '@odradek/protocol'
import type { World } from '@odradek/world'
import { KafkaError } from '../errors.ts'
import { isPromiseLike } from '../logging.ts'
import { describeType, invalidConfig, quoted, readTime } from '../options.ts'
import { serializeValue } from '../serdes/json.ts'
import type { Draft, Serialized, Serializer } from '../serdes/serde.ts'
import { raw, type Topic, type TopicCreation } from '../topic.ts'
import type { DelayCondition } from './joining.ts'
import type { Bytes } from './producer-batch.ts'
import { checkSerializer } from './settings.ts'
import type { Headers, ProducerRecord, TopicLike } from './types.ts'

export interface PreparedRecord {
  readonly topic: string
  /** The `config` of the `topic()` that the record was sent to. */
  readonly topicConfig?: TopicCreation | undefined
  readonly partition: number | undefined
  readonly key: Bytes
  readonly value: Bytes
  readonly headers: RecordInput['headers']
  readonly timestamp: number
  /** An upper bound on the record's encoded size in a batch. */
  readonly sizeMax: number
  /** The exact size of the encoded key, value and headers, so that the batch need not measure them again. */
  readonly tailBytes: number
  /** Set if the key or value is a `Draft`, which must not be written or partitioned before this resolves. */
  readonly whenFinal: Promise<unknown> | undefined
  /** True if a record of the same `sendBatch` has a future `deliverAt` (delay-checks.ts). */
  readonly isInDelayedList?: boolean
  readonly delay?: DelayCondition | undefined
  /** Key and value as passed to send, for a custom partitioner. */
  readonly given: { readonly key?: unknown; readonly value: unknown }
}

/** What the records of one `sendBatch` share. */
export interface ListInfo {
  readonly nowMs: number
  readonly isDelayed: boolean
  readonly delay: DelayCondition | undefined
}

type AnyRecord = ProducerRecord<unknown, unknown>

const optionalFields = ['key', 'headers', 'partition', 'timestamp']
const FIELDS_MAX = 100
/** The greatest size of a header's two lengths. */
const HEADER_OVERHEAD = 10

/** JavaScript callers may pass anything here, and `prepare` rejects invalid values. */
export function topicName(target: TopicLike<unknown, unknown>): string {
  return typeof target === 'string' ? target : target?.name
}

export class RecordPreparer {
  readonly #settings: ProducerSettings
  readonly #world: World
  readonly #harmlessFields = new Set(['topic', ...optionalFields])
  readonly #keySerializer: Serializer<never>
  readonly #valueSerializer: Serializer<never>

  constructor(settings: ProducerSettings, world: World) {
    this.#settings = settings
    this.#world = world
    this.#keySerializer = checkSerializer('key.serializer', settings['key.serializer'], raw as Serializer<never>)
    this.#valueSerializer = checkSerializer('value.serializer', settings['value.serializer'], raw as Serializer<never>)
  }

  /** Throws for a record that is invalid or too large, and the errors of serializers. */
  prepare(target: TopicLike<unknown, unknown>, record: AnyRecord, list?: ListInfo): PreparedRecord {
    const isNamed = typeof target === 'string'
    const topic = topicName(target)
    if (typeof topic !== 'string' || topic === '')
      throw invalidConfig('A record needs a topic: a name, or an object from topic()')
    const keySerializer = (isNamed ? this.#keySerializer : target.key) as Serializer<unknown>
    const valueSerializer = (isNamed ? this.#valueSerializer : target.value) as Serializer<unknown>

    if (record === undefined || record === null) throw missingValueError(record)
    const { key: givenKey, value: givenValue, partition } = record
    const timestamp = record.timestamp === undefined ? undefined : readTime('timestamp', record.timestamp)
    if (givenValue === undefined) throw missingValueError(record)
    this.#checkFields(record)
    if (partition !== undefined && !(Number.isInteger(partition) && partition >= 0))
      throw invalidConfig(`A partition must be a whole number from 0 on, not ${quoted(partition)}`)
    if (timestamp !== undefined && !(Number.isInteger(timestamp) && timestamp >= 0))
      throw invalidConfig(`A timestamp must be a whole number of ms of at least 0, not ${quoted(timestamp)}`)

    const key: Bytes =
      givenKey === null || givenKey === undefined
        ? null
        : toBytes(
            keySerializer.serializeDraft?.(givenKey, topic, true) ??
              keySerializer.serializeKey?.(givenKey, topic) ??
              keySerializer.serialize(givenKey, topic)
          )
    const value: Bytes =
      givenValue === null
        ? null
        : toBytes(
            valueSerializer.serializeDraft?.(givenValue, topic) ?? serializeValue(valueSerializer, givenValue, topic)
          )
    const headers = record.headers === undefined ? undefined : toHeaders(record.headers)

    const { dataBytes, tailBytes } = measureParts(key, value, headers)
    const sizeMax = withOverhead(dataBytes, headers)
    this.#checkSize(sizeMax + RECORD_BATCH_OVERHEAD)
    return {
      topic,
      topicConfig: isNamed ? undefined : (target as Partial<Topic>).config,
      partition,
      key,
      value,
      headers,
      timestamp: timestamp ?? list?.nowMs ?? this.#world.clock.now(),
      sizeMax,
      tailBytes,
      whenFinal: isDraft(key) || isDraft(value) ? awaitDrafts([key, value]) : undefined,
      isInDelayedList: list?.isDelayed === true,
      delay: list?.delay,
      given: record
    }
  }

  /**
   * Rejects a field that was probably meant to have an effect. Other fields are ignored, because programs pass their
   * own objects as records. It runs for every record, so it uses a plain loop.
   */
  #checkFields(record: AnyRecord): void {
    for (const name in record) {
      if (name === 'value' || name === 'key' || this.#harmlessFields.has(name)) continue
      // A consumed record has additional fields, and is often forwarded unchanged.
      if ('offset' in record) return

      const meant = findMeantField(name)
      if (meant === undefined) {
        if (this.#harmlessFields.size < FIELDS_MAX) this.#harmlessFields.add(name)
      } else if (Reflect.get(record, name) !== undefined && !(meant in record)) {
        throw invalidConfig(`A record has no "${name}": did you mean ${meant}?`)
      }
    }
  }

  #checkSize(size: number): void {
    const { 'max.request.size': requestBytesMax, 'buffer.memory': memoryBytes } = this.#settings
    if (size <= requestBytesMax && size <= memoryBytes) return
    const [setting, bytesMax] =
      size > requestBytesMax ? ['max.request.size', requestBytesMax] : ['buffer.memory', memoryBytes]
    const message = `The record is ${size} bytes when serialized, which is larger than ${setting}=${bytesMax}`
    throw new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, { message })
  }
}

/** Returns what an unknown field of a record is a near miss of. */
function findMeantField(name: string): string | undefined {
  if (name === 'deliverAt' || name === 'delayMs') return 'headers: { deliverAt: String(unixTimeMs) }'
  const lowercase = name.toLowerCase()
  const meant = closest(lowercase, optionalFields)
  // Many unrelated words, such as `day` and `leaders`, are within two edits of a field.
  return meant?.[0] === lowercase[0] ? meant : undefined
}

/** Creates the error for a record without a value, with a hint if it uses the kafkajs field `messages`. */
function missingValueError(record: AnyRecord): KafkaError {
  if (typeof record !== 'object' || record === null)
    return invalidConfig(`A record must be an object with a value, not ${describeType(record)}`)
  if (Array.isArray(record))
    return invalidConfig('A record must be an object with a value, not a list: sendBatch() sends many records')
  if (!('messages' in record)) return invalidConfig('A record has no value: pass null for a tombstone')
  return invalidConfig(
    'A record needs "value" instead of "messages": sendBatch() sends many records, and odradek/kafkajs accepts messages as kafkajs does'
  )
}

export function estimateSize(key: Bytes, value: Bytes, headers: RecordInput['headers']): number {
  return withOverhead(measureParts(key, value, headers).dataBytes, headers)
}

function withOverhead(dataBytes: number, headers: RecordInput['headers']): number {
  return MAX_RECORD_OVERHEAD + dataBytes + HEADER_OVERHEAD * (headers?.length ?? 0)
}

/** Copies the bytes of a record that must wait, because the caller may reuse its buffers as soon as `send` returns. */
export function withCopiedBytes(record: PreparedRecord): PreparedRecord {
  const key = copyBytes(record.key)
  const value = copyBytes(record.value)
  const headers = record.headers?.map((header) => ({ key: header.key, value: copyBytes(header.value as Bytes) }))
  const given = {
    key: record.given.key === record.key ? key : record.given.key,
    value: record.given.value === record.value ? value : record.given.value
  }
  return { ...record, key, value, headers, given }
}

/** A draft is not copied, because its serializer completes it in place, and never reuses it. */
export function copyBytes(bytes: Serialized | null): Bytes {
  return bytes === null || typeof bytes === 'string' || isDraft(bytes) ? bytes : Buffer.from(bytes)
}

function isDraft(bytes: Serialized | null): bytes is Draft {
  return typeof bytes === 'object' && bytes !== null && (bytes as Partial<Draft>).whenFinal !== undefined
}

function awaitDrafts(parts: readonly Bytes[]): Promise<unknown> {
  const all = Promise.all(parts.filter(isDraft).map(({ whenFinal }) => whenFinal))
  // The record may be rejected for another reason before anything awaits this.
  all.catch(() => {})
  return all
}

export function toBytes(bytes: Serialized): Exclude<Bytes, null> {
  if (typeof bytes === 'string' || Buffer.isBuffer(bytes)) return bytes
  refusePromise('A serializer', bytes)
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Throws if a callback that must be synchronous has returned a promise, whose rejection is then ignored. */
export function refusePromise(callback: string, result: unknown): void {
  if (!isPromiseLike(result)) return
  result.then(undefined, () => {})
  throw invalidConfig(`${callback} returned a promise, but must be synchronous: await the work before you send`)
}

/** undefined without headers. Duplicates and their order are kept. */
export function toHeaders(headers: Headers | undefined): { key: string; value: Bytes }[] | undefined {
  if (headers === undefined || headers === null) return undefined
  const result: { key: string; value: Bytes }[] = []
  if (isIterable(headers)) {
    for (const entry of Array.isArray(headers) ? headers : listItems<unknown>(headers)) {
      if (Array.isArray(entry)) addValues(result, entry[0], entry[1])
      else result.push(header(entry?.key, entry?.value))
    }
  } else {
    // `Object.entries` would cost more than the rest of this function.
    for (const name of Object.keys(headers)) addValues(result, name, (headers as Record<string, unknown>)[name])
  }
  return result.length === 0 ? undefined : result
}

function addValues(result: { key: string; value: Bytes }[], key: unknown, values: unknown): void {
  if (!Array.isArray(values)) result.push(header(key, values))
  else for (const value of values) result.push(header(key, value))
}

function header(key: unknown, value: unknown): { key: string; value: Bytes } {
  if (typeof key !== 'string') throw invalidConfig('A header key must be a string')
  if (value === null) return { key, value }
  if (typeof value === 'string' || value instanceof Uint8Array) return { key, value: toBytes(value) }
  throw invalidConfig(`The header ${key} is ${describeType(value)}: pass a string, bytes or null`)
}
