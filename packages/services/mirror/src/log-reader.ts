// Reads offset ranges of one cluster. Offsets alone do not show whether a range has records, because transaction
// markers and aborted, compacted or delayed records also occupy offsets. A read that cannot finish throws, and is never
// reported as empty. A reader supports one read at a time.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord, Kafka, TopicPartition } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import { type ClusterPair, findPartitions } from './pair.ts'

const FETCH_WAIT_MS = 10
const STALL_MS = 15_000

export interface LogRange extends TopicPartition {
  readonly start: number
  /** Exclusive. */
  readonly end: number
}

export function listPartitions(topic: string, count: number): TopicPartition[] {
  return Array.from({ length: count }, (_, partition) => ({ topic, partition }))
}

const isSameBytes = (a: Buffer | null, b: Buffer | null): boolean => (a === null || b === null ? a === b : a.equals(b))
export const isSameRecord = (a: ConsumerRecord, b: ConsumerRecord): boolean =>
  isSameBytes(a.rawKey, b.rawKey) && isSameBytes(a.rawValue, b.rawValue)

export class LogReader {
  readonly #consumer: Consumer

  /** The isolation level defaults to the flow's. Closing the pair closes the reader. */
  constructor(
    pair: Pick<ClusterPair, 'consumer'>,
    kafka: Kafka,
    isolationLevel?: 'read_committed' | 'read_uncommitted'
  ) {
    this.#consumer = pair.consumer(kafka, {
      'auto.offset.reset': 'earliest',
      'fetch.max.wait.ms': FETCH_WAIT_MS,
      ...(isolationLevel !== undefined && { 'isolation.level': isolationLevel })
    })
  }

  /** Returns the readable range of each partition, in the same order. */
  async ranges(partitions: readonly TopicPartition[], timeoutMs = STALL_MS): Promise<LogRange[]> {
    if (partitions.length === 0) return []
    const starts = await this.#consumer.beginningOffsets(partitions, { timeoutMs })
    const ends = await this.#consumer.endOffsets(partitions, { timeoutMs })
    return partitions.map(({ topic, partition }) => {
      const key = topicPartitionKey({ topic, partition })
      return { topic, partition, start: starts.get(key)!, end: ends.get(key)! }
    })
  }

  async end(partition: TopicPartition): Promise<number> {
    return (await this.#consumer.endOffsets([partition], { timeoutMs: STALL_MS })).get(topicPartitionKey(partition))!
  }

  async *read(range: LogRange): AsyncGenerator<ConsumerRecord> {
    try {
      for await (const records of readRanges(this.#consumer, [range], { timeoutMs: STALL_MS })) yield* records
    } finally {
      this.#consumer.assign([])
    }
  }

  async *readTopic(topic: string): AsyncGenerator<ConsumerRecord> {
    const partitions = await findPartitions(this.#consumer, topic, { timeoutMs: STALL_MS })
    for (const range of await this.ranges(partitions)) yield* this.read(range)
  }

  /** Returns the first record of the range at or after the offset `from`. */
  async first(range: LogRange, from = 0): Promise<ConsumerRecord | undefined> {
    for await (const record of this.read({ ...range, start: Math.max(range.start, from) })) return record
    return undefined
  }
}
