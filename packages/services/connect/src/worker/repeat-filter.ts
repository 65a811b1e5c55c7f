// Removes the repeated rows that an appending sink already has. It tracks the gap of each assigned partition, which
// keyed/generations/repeats.ts defines, and the task stores the gap with the partition's committed offset.

import { topicPartitionKey } from '@odradek/base'
import { type Consumer, type ConsumerRecord, KafkaError, type TopicPartition } from '@odradek/client'
import { START_OFFSETS } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import { type Appending, RetriableError, type SinkRecord } from '../connector.ts'
import { narrowGap, skipsRepeat } from '../keyed/generations/repeats.ts'
import { parseGap } from '../offsets/committed-formats.ts'
import { isNewConnector, type Settings } from '../settings.ts'

const TOPICS_MAX = 10_000

interface Options {
  readonly consumer: Consumer
  readonly settings: Settings
  readonly clock: World['clock']
  readonly signal: AbortSignal
  appending(topic: string): Appending | undefined
}

export class RepeatFilter {
  readonly #options: Options
  /** By partition, from its first record on. */
  readonly #gaps = new Map<string, number>()
  /** The partitions whose position was out of range, until their next record. */
  readonly #reset = new Set<string>()
  /** By the topic's name after the transforms. */
  readonly #appending = new Map<string, Appending | undefined>()

  constructor(options: Options) {
    this.#options = options
  }

  onReset(partition: TopicPartition): void {
    this.#reset.add(topicPartitionKey(partition))
  }

  /** Their next records continue at the committed offset. */
  release(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#gaps.delete(topicPartitionKey(partition))
  }

  gapMs(partition: TopicPartition): number {
    return this.#gaps.get(topicPartitionKey(partition)) ?? 0
  }

  /** Call it with the records of each poll, before `keeps`. Throws a RetriableError while the brokers do not respond. */
  async see(records: readonly ConsumerRecord[]): Promise<void> {
    const firsts = records.filter(
      ({ topic, partition }, i) => i === 0 || partition !== records[i - 1].partition || topic !== records[i - 1].topic
    )
    const unknown = firsts.filter((record) => !this.#gaps.has(topicPartitionKey(record)) && record.offset > 0)
    if (unknown.length > 0)
      await this.#load(unknown).catch((error) => {
        const isTemporary = error instanceof KafkaError && error.retriable
        throw isTemporary ? new RetriableError(error.message, { cause: error }) : error
      })

    for (const record of firsts) {
      const key = topicPartitionKey(record)
      const gapMs = this.#reset.delete(key) ? this.#options.clock.now() : this.gapMs(record)
      this.#gaps.set(key, record.offset === 0 || gapMs === 0 ? 0 : narrowGap(gapMs, record))
    }
  }

  keeps(record: SinkRecord): boolean {
    if (record.headers.length === 0) return true
    if (this.#appending.size === TOPICS_MAX) this.#appending.clear()

    const { topic, originalTopic = topic, partition } = record
    const appending = this.#appending.getOrInsertComputed(topic, this.#options.appending)
    return !skipsRepeat(record, { appending, gapMs: this.gapMs({ topic: originalTopic, partition }) })
  }

  async #load(records: readonly ConsumerRecord[]): Promise<void> {
    const { consumer, settings, clock, signal } = this.#options
    const partitions = [
      ...new Map(records.map(({ topic, partition }) => [topicPartitionKey({ topic, partition }), { topic, partition }]))
    ]
    const committed = await consumer.committed(
      partitions.map(([, partition]) => partition),
      { signal }
    )
    const uncommitted = partitions.filter(([key]) => !committed.get(key)).map(([, partition]) => partition)
    const logStarts = uncommitted.length > 0 ? await consumer.beginningOffsets(uncommitted, { signal }) : undefined

    const starts = consumer[START_OFFSETS]
    for (const [key, partition] of partitions) {
      const found = committed.get(key)
      const hasSkipped = !found && starts.maySkip(partition.topic) && !starts.hasAppeared(partition)
      const start = found?.offset ?? logStarts?.get(key)
      // Every commit of a new connector has metadata, so an offset without it was set by a user.
      const isOwn = found && !isNewConnector(settings)
      const gapMs = parseGap(found?.metadata) ?? (isOwn ? 0 : clock.now())
      this.#gaps.set(key, start === 0 && !hasSkipped ? 0 : gapMs)
    }
  }
}
