// The replication metrics of each partition. Times are measured once for each run of records that share a `partition`
// object, at its first record.

import { topicPartitionKey } from '@odradek/base'
import type { ConnectObject, Metric, SourceRecord } from '@odradek/connect'
import type { World } from '@odradek/world'

const PREFIX = 'kafka_connect_mirror_mirrorsourceconnector_'

interface Copied {
  /** The topic in the target cluster. */
  readonly topic: string
  readonly partition: string
  count: number
  ageMs: number | undefined
  latencyMs: number | undefined
}

export class CopyMetrics {
  readonly #clock: World['clock']
  readonly #partitions = new Map<string, Copied>()
  #last: { readonly partition: ConnectObject; readonly copied: Copied } | undefined

  constructor(clock: World['clock']) {
    this.#clock = clock
  }

  onRead(records: readonly SourceRecord[]): void {
    let partition: ConnectObject | undefined
    for (const record of records) {
      if (record.partition === partition) continue
      partition = record.partition
      this.#find(record).ageMs = this.#ageMs(record)
    }
  }

  onDelivered(record: SourceRecord): void {
    if (this.#last?.partition !== record.partition) {
      this.#last = { partition: record.partition, copied: this.#find(record) }
      this.#last.copied.latencyMs = this.#ageMs(record)
    }
    this.#last.copied.count++
  }

  /** Forgets the partitions that the task does not copy any more. */
  retain(assigned: ReadonlySet<string>): void {
    for (const key of this.#partitions.keys()) {
      if (!assigned.has(key)) this.#partitions.delete(key)
    }
  }

  list({ source, target }: { readonly source: string; readonly target: string }): Metric[] {
    return [...this.#partitions.values()].flatMap(({ topic, partition, count, ageMs, latencyMs }) =>
      Object.entries({ record_count: count, record_age_ms: ageMs, replication_latency_ms: latencyMs }).flatMap(
        ([name, value]) =>
          value === undefined ? [] : [{ name: PREFIX + name, labels: { source, target, topic, partition }, value }]
      )
    )
  }

  #ageMs({ timestamp }: SourceRecord): number | undefined {
    return typeof timestamp === 'number' ? this.#clock.now() - timestamp : undefined
  }

  #find({ topic, partition: source }: SourceRecord): Copied {
    const key = topicPartitionKey({ topic: String(source.topic), partition: Number(source.partition) })
    const copied = this.#partitions.get(key) ?? {
      topic: String(topic),
      partition: String(source.partition),
      count: 0,
      ageMs: undefined,
      latencyMs: undefined
    }
    this.#partitions.set(key, copied)
    return copied
  }
}
