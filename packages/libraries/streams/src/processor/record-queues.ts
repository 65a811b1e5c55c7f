// A task's unprocessed records, in one queue per partition. The next record is the queue head with the lowest
// timestamp, so the available records are processed in timestamp order.
import { Heap } from '@odradek/base'
import type { Serde, TopicPartition } from '@odradek/client'
import { requireSynchronous } from '../errors.ts'
import type { RawRecord, RecordContext } from './record.ts'
import type { RunningNode, TimestampExtractor } from './types.ts'

export interface QueueSource {
  readonly node: RunningNode
  readonly key: Serde<unknown>
  readonly value: Serde<unknown>
  readonly extract: (...args: Parameters<TimestampExtractor>) => number
}

export interface QueuedRecord {
  readonly raw: RawRecord
  readonly source: QueueSource
  readonly context: RecordContext
  readonly key: unknown
  readonly value: unknown
  /** The size of key and value. */
  readonly bytes: number
}

/** Callbacks for records that cannot be deserialized or have no valid timestamp. They may throw. */
export interface QueueEvents {
  unreadable(record: RawRecord, error: unknown): void
  withoutTime(record: RawRecord): void
}

class PartitionQueue {
  readonly topic: string
  readonly partition: number
  readonly source: QueueSource
  readonly #events: QueueEvents
  readonly #records: RawRecord[] = []
  #taken = 0
  /** The topic id of the newest record that has one. */
  #topicId: string | undefined
  head: QueuedRecord | undefined
  /** The highest timestamp so far; -1 without one. */
  partitionTime: number
  /** The offset after the last record that was processed or skipped. */
  nextOffset: number | undefined

  constructor(topicPartition: TopicPartition, source: QueueSource, events: QueueEvents, partitionTime: number) {
    this.topic = topicPartition.topic
    this.partition = topicPartition.partition
    this.source = source
    this.#events = events
    this.partitionTime = partitionTime
  }

  get size(): number {
    return this.#records.length - this.#taken + (this.head === undefined ? 0 : 1)
  }

  add(record: RawRecord): void {
    // The offsets of a recreated topic start again.
    const isFirstOfSuccessor = this.#topicId !== undefined && this.#isOfOtherTopic(record)
    if (isFirstOfSuccessor || (this.size === 0 && record.offset < (this.nextOffset ?? 0)))
      this.nextOffset = record.offset
    this.#topicId = record.topicId ?? this.#topicId
    if (this.size === 0) this.#offer(record)
    else this.#records.push(record)
    if (this.head === undefined) this.#advance()
  }

  take(): QueuedRecord {
    const record = this.head as QueuedRecord
    this.partitionTime = Math.max(this.partitionTime, record.context.timestamp)
    this.#pass(record.raw)
    this.head = undefined
    this.#advance()
    return record
  }

  /** Reads the next record that can be used. */
  #advance(): void {
    while (this.head === undefined && this.#taken < this.#records.length) {
      const record = this.#records[this.#taken++]
      // Under load the queue never becomes empty, so processed records are removed once they make up half of the array.
      if (this.#taken * 2 >= this.#records.length) {
        this.#records.splice(0, this.#taken)
        this.#taken = 0
      }
      this.#offer(record)
    }
  }

  #offer(record: RawRecord): void {
    this.head = this.#read(record)
    if (this.head === undefined) this.#pass(record)
  }

  /** The queued records of a deleted topic are still processed, but their offsets are no progress in its successor. */
  #pass(record: RawRecord): void {
    if (!this.#isOfOtherTopic(record)) this.nextOffset = record.offset + 1
  }

  #isOfOtherTopic({ topicId }: RawRecord): boolean {
    return topicId !== undefined && topicId !== this.#topicId
  }

  #read(raw: RawRecord): QueuedRecord | undefined {
    const { topic, partition, offset, headers, key: keyBytes, value: valueBytes } = raw
    const { key: keys, value: values } = this.source

    let key: unknown
    let value: unknown
    try {
      key =
        keyBytes === null
          ? null
          : requireSynchronous(
              keys.deserialize(keys.withHeaders?.(keyBytes, headers, 'key') ?? keyBytes, topic),
              'a serde'
            )
      value =
        valueBytes === null
          ? null
          : requireSynchronous(
              values.deserialize(values.withHeaders?.(valueBytes, headers, 'value') ?? valueBytes, topic),
              'a serde'
            )
    } catch (error) {
      this.#events.unreadable(raw, error)
      return undefined
    }

    const timestamp = this.source.extract(
      { topic, partition, offset, timestamp: raw.timestamp, headers, key, value },
      this.partitionTime
    )
    const bytes = (keyBytes?.length ?? 0) + (valueBytes?.length ?? 0)
    if (timestamp >= 0)
      return { raw, bytes, source: this.source, context: { topic, partition, offset, timestamp, headers }, key, value }

    this.#events.withoutTime(raw)
    return undefined
  }
}

export class RecordQueues {
  /** By topic and partition. */
  readonly #queues = new Map<string, PartitionQueue[]>()
  readonly #byTime = new Heap<PartitionQueue>((a, b) => headTimestamp(a) - headTimestamp(b))
  readonly #events: QueueEvents
  readonly #findSource: (topic: string) => QueueSource
  readonly #sources = new Map<string, QueueSource>()
  /** The number of empty queues. */
  #emptyCount = 0
  /** The highest timestamp of the records taken so far; -1 before the first record. */
  streamTime = -1

  constructor(sourceOf: (topic: string) => QueueSource, events: QueueEvents) {
    this.#findSource = sourceOf
    this.#events = events
  }

  findSource(topic: string): QueueSource {
    const source = this.#sources.get(topic) ?? this.#findSource(topic)
    this.#sources.set(topic, source)
    return source
  }

  /** `partitionTime` is the stored time from before a restart. */
  open(topic: string, partition: number, partitionTime = -1): PartitionQueue {
    const queue = new PartitionQueue({ topic, partition }, this.findSource(topic), this.#events, partitionTime)
    const ofTopic = this.#queues.get(topic) ?? []
    ofTopic[partition] = queue
    this.#queues.set(topic, ofTopic)
    this.#emptyCount++
    this.streamTime = Math.max(this.streamTime, partitionTime)
    return queue
  }

  /** Drops the queue with its records. */
  close(topic: string, partition: number): void {
    const queue = this.#at(topic, partition)
    if (queue === undefined) return
    if (queue.head === undefined) this.#emptyCount--
    queue.head = undefined
    delete this.#queues.get(topic)?.[partition]
  }

  add(record: RawRecord): void {
    const queue = this.#at(record.topic, record.partition) ?? this.open(record.topic, record.partition)
    const wasEmpty = queue.head === undefined
    queue.add(record)
    if (!wasEmpty || queue.head === undefined) return
    this.#emptyCount--
    this.#byTime.add(queue)
  }

  get hasRecords(): boolean {
    return this.#byTime.first !== undefined
  }

  get size(): number {
    return [...this.#all()].reduce((sum, { size }) => sum + size, 0)
  }

  /** Advances the partition's progress to `offset`, but not past a record that is still queued. */
  skipTo({ topic, partition }: TopicPartition, offset: number): void {
    const queue = this.#at(topic, partition)
    if (queue?.size === 0) queue.nextOffset = Math.max(offset, queue.nextOffset ?? 0)
    else if (queue !== undefined) queue.nextOffset ??= queue.head?.raw.offset
  }

  /** Like `skipTo`, but also follows a consumer back: the progress in a deleted topic would skip records of its successor. */
  followPosition(topicPartition: TopicPartition, position: number): void {
    const queue = this.#at(topicPartition.topic, topicPartition.partition)
    if (queue?.size === 0) queue.nextOffset = position
    else this.skipTo(topicPartition, position)
  }

  /** True when every partition has a queued record. */
  get isComplete(): boolean {
    return this.#emptyCount === 0
  }

  /** The partitions without a queued record. Their next record may be older than the records of other partitions. */
  *empty(): IterableIterator<TopicPartition> {
    for (const queue of this.#all()) {
      if (queue.head === undefined) yield queue
    }
  }

  take(): QueuedRecord | undefined {
    const queue = this.#byTime.take()
    // The queue was closed while it was in the heap.
    if (queue === undefined || queue.head === undefined) return queue && this.take()
    const record = queue.take()
    if (queue.head === undefined) this.#emptyCount++
    else this.#byTime.add(queue)
    this.streamTime = Math.max(this.streamTime, record.context.timestamp)
    return record
  }

  /** The offset of the next record if it is queued, and the highest timestamp up to and including that record. */
  front({ topic, partition }: TopicPartition): { readonly offset: number | undefined; readonly time: number } {
    const { head, partitionTime = -1 } = this.#at(topic, partition) ?? {}
    return { offset: head?.raw.offset, time: Math.max(partitionTime, head?.context.timestamp ?? -1) }
  }

  queueSize(topic: string, partition: number): number {
    return this.#at(topic, partition)?.size ?? 0
  }

  /** The next offset to process in each partition. Partitions without a known offset are omitted. */
  *progress(): IterableIterator<TopicPartition & { readonly offset: number; readonly partitionTime: number }> {
    for (const { topic, partition, nextOffset, partitionTime } of this.#all()) {
      if (nextOffset !== undefined) yield { topic, partition, offset: nextOffset, partitionTime }
    }
  }

  #at(topic: string, partition: number): PartitionQueue | undefined {
    return this.#queues.get(topic)?.[partition]
  }

  *#all(): IterableIterator<PartitionQueue> {
    for (const ofTopic of this.#queues.values()) {
      for (const queue of ofTopic) {
        if (queue !== undefined) yield queue
      }
    }
  }
}

function headTimestamp({ head }: PartitionQueue): number {
  return head?.context.timestamp ?? -1
}
