// Stores source offsets in a topic shared by all workers, so that a task resumes from its offsets after moving to
// another worker.

import { type LogRecord, TopicLog, type TopicLogOptions } from '../distributed/topic-log.ts'
import type { OffsetBacking } from './offset-store.ts'

function applyRecord(entries: Map<string, Buffer>, { key, value }: LogRecord): void {
  if (value === null) entries.delete(key)
  else entries.set(key, value)
}

export class LogBacking implements OffsetBacking {
  readonly #entries = new Map<string, Buffer>()
  readonly #log: TopicLog
  readonly #writes = new Set<Promise<void>>()

  constructor(options: Omit<TopicLogOptions, 'onRecord' | 'beginRebuild'>) {
    this.#log = new TopicLog({
      ...options,
      onRecord: (record) => applyRecord(this.#entries, record),
      beginRebuild: () => {
        const entries = new Map<string, Buffer>()
        const finish = (): void => {
          this.#entries.clear()
          for (const [key, value] of entries) this.#entries.set(key, value)
        }
        return { onRecord: (record) => applyRecord(entries, record), finish }
      }
    })
  }

  /** Returns a map that is updated by later records. */
  async load(): Promise<Map<string, Buffer>> {
    await this.#log.start()
    return this.#entries
  }

  /** Waits for open transactions, because a stale offset would make a task repeat records that it has committed. */
  refresh(): Promise<void> {
    return this.#log.readToEnd(undefined, { awaitsTransactions: true })
  }

  async write(changes: ReadonlyMap<string, Buffer | null>): Promise<void> {
    const written = this.#log.write([...changes].map(([key, value]) => ({ key, value })))
    this.#writes.add(written)
    await written.finally(() => this.#writes.delete(written))
  }

  /** Waits for pending writes until their delivery timeout, because a task repeats the records of a lost offset. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#writes)
    await this.#log.stop()
  }
}
