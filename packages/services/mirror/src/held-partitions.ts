// Pauses a partition whose record was rejected, and retries from that offset while other partitions are replicated. A
// broker rejects a whole batch but may accept later ones, so retries start with one record and double the count.
// Repeated attempts therefore add no duplicates.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer, TopicPartition } from '@odradek/client'
import type { Refusal, SourceRecord } from '@odradek/connect'
import type { World } from '@odradek/world'
import type { Incident } from './incidents.ts'
import { parseTopicId } from './topic-ids.ts'

const RETRY_MS = 2000
/** The timeout for the delivery of an attempt, because a record that a transform drops is never delivered. */
const DELIVERY_MS = 30_000

type Reader = Pick<Consumer, 'pause' | 'resume' | 'seek'>
type Lags = ReturnType<Consumer['lag']>

interface Hold extends TopicPartition {
  /** The offset at which the next attempt starts. */
  next: number
  /** The offset after the last record that was read since the latest attempt began. */
  readEnd?: number
  /** The last rejected offset. The hold is released after this offset. */
  last: number
  /** The number of records of the next attempt. */
  count: number
  /** The time of the next attempt; undefined while the partition is being fetched. */
  dueMs: number | undefined
  isRefused: boolean
  incident?: Incident
  reportedOffset?: number
  readonly resume: () => void
  /** The time of the first rejection. */
  readonly sinceMs: number
}

const sourceOf = ({ partition }: SourceRecord): TopicPartition => ({
  topic: String(partition.topic),
  partition: Number(partition.partition)
})

export class HeldPartitions {
  readonly #clock: World['clock']
  readonly #consumer: Reader
  readonly #holds = new Map<string, Hold>()

  constructor({ clock }: Pick<World, 'clock'>, consumer: Reader) {
    this.#clock = clock
    this.#consumer = consumer
  }

  onRefused({ record, error, resume }: Refusal): void {
    const offset = Number(record.offset.offset)
    const fresh = { ...sourceOf(record), next: offset, last: -1, count: 1, dueMs: 0, isRefused: false, resume }
    const hold: Hold = this.#find(record) ?? { ...fresh, sinceMs: this.#clock.monotonicMs() }
    this.#holds.set(topicPartitionKey(hold), hold)
    hold.next = Math.min(hold.next, offset)
    if (!hold.isRefused) hold.dueMs = 0
    if (error === undefined) return
    if (!hold.isRefused || offset === hold.next)
      hold.incident = {
        kind: 'refusal',
        offset,
        reason: error.message,
        topicId: parseTopicId(record.offset.topicId) ?? null
      }
    hold.isRefused = true
    hold.last = Math.max(hold.last, offset)
    hold.count = 1
    hold.dueMs = this.#clock.monotonicMs() + RETRY_MS
  }

  onDelivered(record: SourceRecord): void {
    const hold = this.#find(record)
    if (hold?.isRefused === false && record.offset.offset === hold.next - 1) hold.dueMs = 0
  }

  /** Pauses and resumes partitions before a poll. Returns the rejections that have not been reported yet. */
  update(assigned: ReadonlySet<string>): [TopicPartition, Incident][] {
    const incidents: [TopicPartition, Incident][] = []
    for (const [name, hold] of this.#holds) {
      if (!assigned.has(name) || hold.dueMs === undefined) continue
      if (hold.incident && hold.incident.offset !== hold.reportedOffset) incidents.push([hold, hold.incident])
      hold.reportedOffset = hold.incident?.offset
      this.#consumer.pause([hold])
      if (this.#clock.monotonicMs() < hold.dueMs) continue
      hold.dueMs = undefined
      hold.isRefused = false
      hold.resume()
      this.#consumer.seek(hold, hold.next)
      hold.readEnd = hold.next
      this.#consumer.resume([hold])
      if (hold.next > hold.last) this.#holds.delete(name)
    }
    return incidents
  }

  /**
   * Returns the records of a poll that may be sent. Each attempt is a separate batch, because a rejection aborts the
   * transaction of its batch.
   */
  admit(records: SourceRecord[]): SourceRecord[][] {
    if (this.#holds.size === 0) return [records]
    return [...Map.groupBy(records, (record) => this.#find(record))].map(([hold, own]) => {
      if (hold === undefined) return own
      hold.readEnd = Number(own[own.length - 1].offset.offset) + 1
      if (hold.dueMs !== undefined) return []
      const tried = own.slice(0, hold.count).filter(({ offset }, at) => at === 0 || Number(offset.offset) <= hold.last)
      hold.next = Number(tried[tried.length - 1].offset.offset) + 1
      hold.count *= 2
      hold.dueMs = this.#clock.monotonicMs() + DELIVERY_MS
      return tried
    })
  }

  /** Adds the records of held partitions that the consumer has read, and must read again, to its lags. */
  addWaiting(lags: Lags): Lags {
    return lags.map((each) => {
      const { next = 0, readEnd = next } = this.#holds.get(topicPartitionKey(each)) ?? {}
      return each.lag === undefined ? each : { ...each, lag: each.lag + Math.max(0, readEnd - next) }
    })
  }

  has(name: string): boolean {
    return this.#holds.has(name)
  }

  /** How long each assigned partition has been held. */
  agesMs(assigned: ReadonlySet<string>): number[] {
    const nowMs = this.#clock.monotonicMs()
    return [...this.#holds].flatMap(([name, { sinceMs }]) => (assigned.has(name) ? [nowMs - sinceMs] : []))
  }

  /** Drops the hold of a partition whose offsets belong to a deleted topic. */
  forget(topicPartition: TopicPartition): void {
    const name = topicPartitionKey(topicPartition)
    this.#holds.get(name)?.resume()
    if (this.#holds.delete(name)) this.#consumer.resume([topicPartition])
  }

  #find(record: SourceRecord): Hold | undefined {
    return this.#holds.size === 0 ? undefined : this.#holds.get(topicPartitionKey(sourceOf(record)))
  }
}
