// A table keeps a row if compaction removes the row's tombstone before the task has read it. The task cannot rebuild the
// table, because it has emitted results, so it stops. Only a broker's report counts, which Apache Kafka does not give.
import { crc32c } from '@odradek/base'
import type { Consumer } from '@odradek/client'
import { decideRemovals, NO_COVERAGE, partitionKey, type TakeSpans, watchRemovals } from '@odradek/client/internal'
import { OPTIONAL_PREFIX } from '../processor/observed-time.ts'
import { describeTopologyState } from '../upgrade/describe-state.ts'
import { requireAcceptedLosses } from '../upgrade/problems.ts'
import type { TasksHost, ThreadTasks } from './thread-tasks.ts'

export class MissedTombstones {
  readonly #host: TasksHost
  readonly #consumer: Consumer
  readonly #tasks: ThreadTasks
  /** By table topic, the `metadata` key of the offset below which removed tombstones cannot affect the table. */
  readonly #keys: ReadonlyMap<string, string>
  readonly #takeSpans: TakeSpans | undefined

  constructor(host: TasksHost, consumer: Consumer, tasks: ThreadTasks) {
    const { topology, options } = host
    const { feeds = {} } = describeTopologyState(topology, options)
    const inputs = Object.values(feeds).flatMap(({ method, inputs }) => (method === 'input' ? inputs : []))
    // A store that is restored from its input may have been rebuilt without the deleted rows.
    const topics = new Set(inputs).difference(new Set(topology.sourceChangelogs.values()))
    this.#host = host
    this.#consumer = consumer
    this.#tasks = tasks
    this.#keys = new Map(
      topics.values().map((topic) => [topic, `${OPTIONAL_PREFIX}removed${crc32c(Buffer.from(topic)).toString(16)}`])
    )
    this.#takeSpans = topics.size > 0 ? watchRemovals(consumer) : undefined
  }

  /** Throws for a loss that is not accepted. Call it after each poll, before the tasks get its records. */
  check(): void {
    if (this.#takeSpans === undefined) return
    for (const { topic, partition } of this.#consumer.assignment()) {
      const spans = this.#takeSpans({ topic, partition })
      const key = this.#keys.get(topic)
      const task = this.#tasks.at(topic, partition)?.task
      if (spans.length === 0 || key === undefined || task === undefined) continue

      // A partition has no time before its first record, or after a tool has set its offset.
      const isNew = task.queues.front({ topic, partition }).time < 0
      const { endOffset = 0, cleanedOffset = 0 } = spans[0].removals ?? {}
      const coveredOffset = (isNew ? undefined : task.metadata.get(key)) ?? Math.max(endOffset, cleanedOffset)
      task.metadata.set(key, coveredOffset)

      const coverage = { ...NO_COVERAGE, cleanedOffset: coveredOffset }
      const { verdict } = decideRemovals({ coverage, spans, ageMs: undefined, tombstoneRetentionMs: Infinity })
      if (verdict === 'complete') continue

      const message = `The table of ${topic} may keep deleted rows: compaction removed tombstones or transaction markers of ${partitionKey(topic, partition)} before they were read. To rebuild the table, run kafka-streams-application-reset. To prevent further losses, give the topic a delete.retention.ms that outlasts any stop or lag`
      requireAcceptedLosses(this.#host, [{ topic, message }])
      task.metadata.set(key, Math.max(...spans.map(({ removals }) => removals?.endOffset ?? 0)))
    }
  }
}
