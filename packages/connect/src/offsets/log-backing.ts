// Stores source offsets in a topic shared by all workers, so that a task resumes from its offsets after moving to
// another worker.

import { TopicLog, type TopicLogOptions } from '../distributed/topic-log.ts'
import type { OffsetBacking } from './offset-store.ts'

export class LogBacking implements OffsetBacking {
  readonly #entries = new Map<string, Buffer>()
  readonly #log: TopicLog

  constructor(options: Omit<TopicLogOptions, 'onRecord'>) {
    this.#log = new TopicLog({
      ...options,
      onRecord: ({ key, value }) => {
        if (value === null) this.#entries.delete(key)
        else this.#entries.set(key, value)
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
    await this.#log.write([...changes].map(([key, value]) => ({ key, value })))
  }

  close(): Promise<void> {
    return this.#log.stop()
  }
}
