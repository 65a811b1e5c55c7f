// A table keeps a row if compaction removes the row's tombstone before the task has read it. This class watches the
// tables of one thread. A table that may have missed a tombstone is repaired in the background, while only its own
// partition is paused. docs/internals/streams-state.md has the model.
import { Semaphore } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import { type TakeSpans, watchRemovals } from '@odradek/client/internal'
import type { StreamTask } from '../processor/task.ts'
import type { ThreadTasks } from '../thread/thread-tasks.ts'
import { type ComparedTable, findComparedTables } from './compared-tables.ts'
import { TableWatch, type WatchOptions } from './table-watch.ts'

type ThreadParts = Pick<WatchOptions, 'host' | 'consumer' | 'slices' | 'work'> & { readonly tasks: ThreadTasks }

/** The maximum number of tables that a thread reads concurrently. Each of them needs a consumer. */
const READERS_MAX = 4

export class MissedTombstones {
  readonly #parts: ThreadParts & Pick<WatchOptions, 'readers' | 'retentions'>
  readonly #tables: ReadonlyMap<string, ComparedTable>
  readonly #takeSpans: TakeSpans | undefined
  /** By task and topic. */
  readonly #watches = new WeakMap<StreamTask, Map<string, TableWatch>>()

  constructor(parts: ThreadParts) {
    this.#parts = { ...parts, readers: new Semaphore(() => READERS_MAX), retentions: new Map() }
    this.#tables = findComparedTables(parts.host.topology)
    this.#takeSpans = this.#tables.size > 0 ? watchRemovals(parts.consumer) : undefined
  }

  /** Call it after each poll, before the tasks get its records. Throws for a loss that is not accepted. */
  check(): void {
    if (this.#takeSpans === undefined) return
    for (const { topic, partition } of this.#parts.consumer.assignment()) {
      const spans = this.#takeSpans({ topic, partition })
      const table = this.#tables.get(topic)
      const slot = this.#parts.tasks.at(topic, partition)
      if (table === undefined || slot?.state !== 'running' || slot.task.isCancelled) continue

      const { task, restoring } = slot
      const watches = this.#watches.getOrInsertComputed(task, () => new Map())
      const watch = watches.getOrInsertComputed(topic, () => {
        return new TableWatch({ ...this.#parts, table, task, topic, partition, signal: restoring.signal })
      })
      watch.check(spans)
    }
  }

  /** True while the partition must stay paused. The records that the last poll has returned for it are read again. */
  isHeld({ topic, partition }: TopicPartition): boolean {
    const task = this.#parts.tasks.at(topic, partition)?.task
    return task !== undefined && this.#watches.get(task)?.get(topic)?.isHeld === true
  }
}
