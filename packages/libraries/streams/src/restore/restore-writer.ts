// Decides when the restored entries of one task are written, and which of its stores may stage them for a bulk load.
import { type Checkpoints, commitInBackground, type TaskStorage } from '../state/task-storage.ts'

/** The progress of a store whose restoration does not depend on reading its own entries. */
export interface Progress {
  readonly store: string
  readonly position: number
  /** The number of offsets that are left to read; undefined while that is unknown. */
  readonly lag: number | undefined
}

/**
 * Restored entries are written to disk once they use this much memory, so that a store can be larger than the available
 * memory.
 */
export const UNWRITTEN_BYTES_MAX = 8_000_000
/** A store with a smaller lag writes directly, so queries of a standby that keeps up see every record. */
const BULK_LAG_MIN = 10_000

export class RestoreWriter {
  readonly #storage: TaskStorage
  /** The position at which each bulk load ends. It is fixed, because a busy changelog keeps growing. */
  readonly #targets = new Map<string, number>()
  #writing: Promise<void> | undefined

  constructor(storage: TaskStorage) {
    this.#storage = storage
  }

  /** The write in progress, or the one that has failed. The stores must not change until it has succeeded. */
  get writing(): Promise<void> | undefined {
    return this.#writing
  }

  /** True while a commit is impossible, or would scatter a few keys over a store that is about to be bulk loaded. */
  get isBusy(): boolean {
    return this.#writing !== undefined || this.#targets.size > 0
  }

  /** Call it after each poll. */
  async write(checkpoints: Checkpoints, progress: readonly Progress[]): Promise<void> {
    const storage = this.#storage
    const targets = this.#targets
    for (const { store, position, lag } of progress) {
      const target = targets.get(store)
      if (target !== undefined && (position >= target || lag === 0)) targets.delete(store)
      else if (target === undefined && lag !== undefined && lag >= BULK_LAG_MIN && storage.isOnDisk(store))
        targets.set(store, position + lag)
    }

    const isMergeDue = progress.some(({ store }) => storage.isStaged?.(store) && !targets.has(store))
    if (isMergeDue || storage.unwrittenBytes > UNWRITTEN_BYTES_MAX) await this.#commit(checkpoints)
  }

  /** Writes all restored entries, unless the writer is busy. */
  async flush(checkpoints: Checkpoints): Promise<void> {
    if (!this.isBusy) await this.#commit(checkpoints)
  }

  async #commit(checkpoints: Checkpoints): Promise<void> {
    this.#writing = commitInBackground(this.#storage, checkpoints, new Set(this.#targets.keys()))
    await this.#writing
    this.#writing = undefined
  }
}
