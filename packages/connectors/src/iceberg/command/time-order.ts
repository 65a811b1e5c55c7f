// Merges the partitions of a topic by the times of their records. When a topic gets more partitions, keys move to other
// ones, and an upsert that is read late would overwrite a newer row.
//
// Each partition keeps its own order. A record waits until every other partition has a later one, or has reached its end.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord } from '@odradek/client'
import type { SinkPartition } from '@odradek/connect'

/** A partition pauses while this much of it waits. */
const WAITING_BYTES_MAX = 2 << 20
const RECORD_BYTES = 200

const sizeOf = ({ rawKey, rawValue }: ConsumerRecord): number =>
  RECORD_BYTES + (rawKey?.length ?? 0) + (rawValue?.length ?? 0)

interface Queue {
  readonly source: SinkPartition
  records: ConsumerRecord[]
  /** The number of records at the front that have passed. */
  taken: number
  isPaused: boolean
}

const timeOf = ({ records, taken }: Queue): number => records[taken].timestamp ?? 0

export class TimeOrder {
  readonly #consumer: Consumer
  /** Only for partitions with waiting records. */
  readonly #queues = new Map<number, Queue>()
  /** Fetched after each waiting record was written, so no earlier record is beyond them. */
  #ends: Map<string, number> | undefined

  constructor(consumer: Consumer) {
    this.#consumer = consumer
  }

  /** The offset of the next record of the partition that will pass. */
  async position(source: SinkPartition): Promise<number> {
    return this.#queues.get(source.partition)?.records[0].offset ?? (await this.#consumer.position(source))
  }

  /** Returns the records whose turn it is. Nobody waits for a partition that `isHeld`. */
  async merge(polled: readonly ConsumerRecord[], isHeld: (partition: number) => boolean): Promise<ConsumerRecord[]> {
    for (const record of polled) {
      const { topic, partition } = record
      const queue = this.#queues.get(partition) ?? {
        source: { topic, partition },
        records: [],
        taken: 0,
        isPaused: false
      }
      this.#queues.set(partition, queue)
      queue.records.push(record)
    }
    if (this.#queues.size === 0) return []

    // After an empty poll, the log that is waited for may have become shorter.
    const isBeyondEnd = (record: ConsumerRecord) => record.offset >= (this.#ends?.get(topicPartitionKey(record)) ?? 0)
    if (polled.length === 0 || polled.some(isBeyondEnd)) this.#ends = undefined

    const unfinished = (await this.#findUnfinished()).filter((partition) => !isHeld(partition))
    const mustWait = unfinished.some((partition) => !this.#queues.has(partition))
    const passed = mustWait ? [] : this.#takeEarliest(unfinished)

    for (const queue of this.#queues.values()) this.#settle(queue)
    return passed
  }

  /** Forgets the waiting records of a partition that is read again from another offset. */
  drop(partition: number): void {
    const queue = this.#queues.get(partition)
    if (queue?.isPaused) this.#consumer.resume([queue.source])
    this.#queues.delete(partition)
  }

  reset(): void {
    for (const partition of this.#queues.keys()) this.drop(partition)
    this.#ends = undefined
  }

  async #findUnfinished(): Promise<number[]> {
    const sources = this.#consumer.assignment()
    if (this.#ends?.size !== sources.length) this.#ends = await this.#consumer.endOffsets(sources)

    const unfinished: number[] = []
    for (const source of sources) {
      const end = this.#ends.get(topicPartitionKey(source)) ?? 0
      if ((await this.#consumer.position(source)) < end) unfinished.push(source.partition)
    }
    return unfinished
  }

  /** Ends when an unfinished partition has no record left, since its next one may be the earliest. */
  #takeEarliest(unfinished: readonly number[]): ConsumerRecord[] {
    const passed: ConsumerRecord[] = []
    const open = [...this.#queues.values()]

    while (open.length > 0) {
      const queue = open.reduce((earliest, each) => (timeOf(each) < timeOf(earliest) ? each : earliest))
      passed.push(queue.records[queue.taken++])
      if (queue.taken < queue.records.length) continue
      if (unfinished.includes(queue.source.partition)) break
      open.splice(open.indexOf(queue), 1)
    }
    return passed
  }

  #settle(queue: Queue): void {
    queue.records = queue.records.slice(queue.taken)
    queue.taken = 0

    const isFull = queue.records.reduce((bytes, record) => bytes + sizeOf(record), 0) >= WAITING_BYTES_MAX
    if (isFull) this.#consumer.pause([queue.source])
    else if (queue.isPaused) this.#consumer.resume([queue.source])
    queue.isPaused = isFull
    if (queue.records.length === 0) this.#queues.delete(queue.source.partition)
  }
}
