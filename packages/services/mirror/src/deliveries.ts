// Detects stalled target topics. The producer waits silently for a topic or partition that was deleted.

import { topicPartitionKey } from '@odradek/base'
import type { ConnectObject, SourceRecord } from '@odradek/connect'

interface Progress {
  readonly topic: string
  sent: unknown
  delivered: unknown
  /** The last delivered offset at the previous check, if records were waiting then. */
  waitingAt: { readonly delivered: unknown } | undefined
  /** A record that a transform has dropped is never delivered, so each stall is reported only once. */
  reported: unknown
}

export class Deliveries {
  readonly #partitions = new Map<string, Progress>()
  /** Records of one partition share their `partition` object, so caching the last one saves a lookup per record. */
  #last: { readonly partition: ConnectObject; readonly progress: Progress } | undefined

  onSent(records: readonly SourceRecord[]): void {
    for (const record of records) this.#progress(record).sent = record.offset.offset
  }

  onDelivered(record: SourceRecord): void {
    this.#progress(record).delivered = record.offset.offset
  }

  /**
   * Returns the source topics with a partition that has delivered none of its pending records since the previous call.
   */
  takeStalled(): string[] {
    const stalled = new Set<string>()
    for (const progress of this.#partitions.values()) {
      const { sent, delivered, waitingAt, reported } = progress
      progress.waitingAt = sent === delivered ? undefined : { delivered }
      if (sent === delivered || waitingAt === undefined || waitingAt.delivered !== delivered || reported === sent)
        continue
      progress.reported = sent
      stalled.add(progress.topic)
    }
    return [...stalled]
  }

  #progress({ partition }: SourceRecord): Progress {
    if (this.#last?.partition === partition) return this.#last.progress
    const topic = String(partition.topic)
    const key = topicPartitionKey({ topic, partition: Number(partition.partition) })
    const progress = this.#partitions.get(key) ?? { topic, sent: -1, delivered: -1, waitingAt: undefined, reported: -1 }
    this.#partitions.set(key, progress)
    this.#last = { partition, progress }
    return progress
  }
}
