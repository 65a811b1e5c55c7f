// The partition counts of the topics that are written with a partitioner. With a known count the partitioner runs when
// its record is forwarded. Otherwise it runs when the record is sent, and a processor may have changed the key or the
// value by then.
import type { OutgoingRecord } from '../processor/record.ts'
import { qualifiedTopicName } from '../processor/task.ts'
import type { TasksHost } from './thread-tasks.ts'

const TIMEOUT_MS = 5000
/** The default of metadata.max.age.ms. */
const AGE_MS_MAX = 300_000

export class SinkPartitions {
  readonly #host: TasksHost
  readonly #topics: readonly string[]
  readonly #counts = new Map<string, number>()
  #refreshAtMs = Number.NEGATIVE_INFINITY

  constructor(host: TasksHost) {
    const { topology, options } = host
    const topics = [...topology.nodes.values()].flatMap((node) =>
      node.kind === 'sink' && node.partitioner !== undefined && typeof node.topic === 'string' ? [node.topic] : []
    )
    this.#host = host
    this.#topics = [...new Set(topics)].map((name) =>
      qualifiedTopicName(topology, options.settings['application.id'], name)
    )
  }

  get isStale(): boolean {
    return this.#topics.length > 0 && this.#host.world.clock.monotonicMs() >= this.#refreshAtMs
  }

  invalidate(): void {
    this.#refreshAtMs = Number.NEGATIVE_INFINITY
  }

  async refresh(signal: AbortSignal): Promise<void> {
    const { admin, options, world } = this.#host
    this.#refreshAtMs = world.clock.monotonicMs() + Number(options.producer.metadataMaxAgeMs ?? AGE_MS_MAX)
    // Errors are ignored, because the producer reports a missing or unauthorized topic when it sends a record to that
    // topic.
    const described = await admin
      .describeTopics(this.#topics, { signal, timeoutMs: TIMEOUT_MS })
      .outcomes()
      .catch(() => undefined)
    this.#counts.clear()
    for (const [topic, { partitions }] of described?.values ?? []) this.#counts.set(topic, partitions.length)
  }

  withPartition(record: OutgoingRecord): OutgoingRecord {
    if (typeof record.partition !== 'function') return record
    const count = this.#counts.get(record.topic)
    return count === undefined ? record : { ...record, partition: record.partition(count) }
  }
}
