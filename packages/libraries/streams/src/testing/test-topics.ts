// The input and output topics of a topology under test.

import { type DurationInput, isTimeObject, OdradekError, readDuration, readTime, type TimeInput } from '@odradek/base'
import type { Deserializer, Serializer } from '@odradek/client'
import type { RecordHeader } from '@odradek/protocol'
import { noHeaders, toRecordHeaders } from '../processor/record.ts'
import { forRecordValues, toNullableBytes } from '../serdes/serde-source.ts'
import type { OutputQueue, RecordBytes } from './output-queue.ts'

export interface TestRecordOptions {
  readonly timestamp?: TimeInput
  readonly headers?: readonly RecordHeader[]
}

export interface TestRecord<K, V> {
  readonly key: K
  readonly value: V
  /** undefined means that the producer would use the current time. */
  readonly timestamp: number | undefined
  readonly headers: readonly RecordHeader[]
}

export interface InputSettings<K, V> {
  readonly key: Serializer<K>
  readonly value: Serializer<V>
  /** The timestamp of the first record that has no explicit one. Default: the driver's current time. */
  readonly startTimestamp: number
  /** The increment between generated timestamps, in ms. */
  readonly autoAdvanceMs: number
}

export class TestInputTopic<K, V> {
  readonly name: string
  readonly #settings: InputSettings<K, V>
  readonly #pipe: (record: RecordBytes) => void
  #timestamp: number

  constructor(name: string, settings: InputSettings<K, V>, pipe: (record: RecordBytes) => void) {
    this.name = name
    this.#settings = settings
    this.#timestamp = settings.startTimestamp
    this.#pipe = pipe
  }

  /** Advances the time used for records without an explicit timestamp. */
  advanceTime(ms: DurationInput): void {
    this.#timestamp += readDuration('advanceTime()', ms)
  }

  /** The whole topology has processed the record when this returns. */
  pipeInput(value: V): void
  pipeInput(key: K | null, value: V | null, options?: TestRecordOptions | TimeInput): void
  pipeInput(...args: readonly [V] | readonly [K | null, V | null, (TestRecordOptions | TimeInput)?]): void {
    if (args.length === 1) this.#send(null, args[0], {})
    else {
      const [key, value, third] = args
      const isTime = typeof third === 'number' || isTimeObject(third)
      this.#send(key, value, (isTime ? { timestamp: third } : third) as TestRecordOptions | undefined)
    }
  }

  pipeValueList(values: Iterable<V>, startTimestamp?: TimeInput, advanceMs?: DurationInput): void {
    this.pipeKeyValueList(
      Array.from(values, (value) => [null, value] as const),
      startTimestamp,
      advanceMs
    )
  }

  /** With `startTimestamp`, the records get timestamps that start at that time and are `advanceMs` apart. */
  pipeKeyValueList(
    entries: Iterable<readonly [K | null, V | null]>,
    startTimestamp?: TimeInput,
    advanceMs: DurationInput = 0
  ): void {
    let timestamp = startTimestamp === undefined ? undefined : readTime('startTimestamp', startTimestamp)
    const stepMs = readDuration('advanceMs', advanceMs)
    for (const [key, value] of entries) {
      this.#send(key, value, { timestamp })
      if (timestamp !== undefined) timestamp += stepMs
    }
  }

  pipeRecordList(records: Iterable<TestRecordOptions & { readonly key?: K | null; readonly value: V | null }>): void {
    for (const record of records) this.#send(record.key ?? null, record.value, record)
  }

  #send(key: K | null, value: V | null, { timestamp, headers = noHeaders }: TestRecordOptions = {}): void {
    const { key: keys, value: values, autoAdvanceMs } = this.#settings
    this.#pipe({
      key: toNullableBytes(keys, key, this.name),
      value: toNullableBytes(forRecordValues(values), value, this.name),
      timestamp: readTime('timestamp', timestamp ?? this.#timestamp),
      headers: toRecordHeaders(headers)
    })
    if (timestamp === undefined) this.#timestamp += autoAdvanceMs
  }
}

export class TestOutputTopic<K, V> {
  readonly name: string
  readonly #serdes: { readonly key: Deserializer<K>; readonly value: Deserializer<V> }
  readonly #records: () => OutputQueue

  constructor(
    name: string,
    serdes: { readonly key: Deserializer<K>; readonly value: Deserializer<V> },
    records: () => OutputQueue
  ) {
    this.name = name
    this.#serdes = serdes
    this.#records = records
  }

  get queueSize(): number {
    return this.#records().length
  }

  isEmpty(): boolean {
    return this.queueSize === 0
  }

  /** Reads the next record. Throws TOPIC_EMPTY if there is none. */
  readRecord(): TestRecord<K | null, V | null> {
    const record = this.#records().shift()
    if (record === undefined)
      throw new OdradekError('TOPIC_EMPTY', `There is no record left on ${this.name}: check isEmpty() first`)
    return this.#read(record)
  }

  #read({ key, value, timestamp, headers }: RecordBytes): TestRecord<K | null, V | null> {
    return {
      key: key === null ? null : this.#serdes.key.deserialize(key, this.name),
      value: value === null ? null : this.#serdes.value.deserialize(value, this.name),
      timestamp: timestamp ?? undefined,
      headers
    }
  }

  readValue(): V | null {
    return this.readRecord().value
  }

  readKeyValue(): [K | null, V | null] {
    const { key, value } = this.readRecord()
    return [key, value]
  }

  readRecordsToList(): TestRecord<K | null, V | null>[] {
    return Array.from({ length: this.queueSize }, () => this.readRecord())
  }

  readValuesToList(): (V | null)[] {
    return this.readRecordsToList().map(({ value }) => value)
  }

  readKeyValuesToList(): [K | null, V | null][] {
    return this.readRecordsToList().map(({ key, value }) => [key, value])
  }

  /** The last value of each key. */
  readKeyValuesToMap(): Map<K | null, V | null> {
    return new Map(this.readKeyValuesToList())
  }
}
