// The storage of one task's stores, and the position of each store in its changelog.
import { MemoryBytes, type SortedBytes } from './sorted-bytes.ts'
import type { StoreBuilder } from './state-store.ts'

/** The position of each store in its changelog; for a global store a text with the positions in all partitions. */
export type Checkpoints = ReadonlyMap<string, number | string>

export interface TaskStorage {
  /** The sum of the changelog offsets in the folder of the task; undefined without a folder. */
  readonly offsetSum?: number
  /** The memory that the next commit frees. */
  readonly unwrittenBytes: number
  /** `part`: one of several maps of the store. `isRestorable`: a changelog or a source topic has its content. */
  open(store: StoreBuilder, part: string | undefined, isRestorable: boolean): SortedBytes
  isOnDisk(store: string): boolean
  /** The last committed one; undefined for a store that starts empty. */
  readCheckpoint(store: string): string | undefined
  /** The next offset of the changelog for the store. */
  storeOffset(store: string): number
  /** Makes changes and positions durable. */
  commit(checkpoints: Checkpoints): void
  /**
   * Like `commit`, but on another thread where that is possible. Only reads and `close` are allowed until it has
   * settled.
   */
  commitInBackground?(checkpoints: Checkpoints): Promise<void>
  /** Deletes the state of the store. */
  clear(store: string): void
  close(): Promise<void>
}

/** State in memory is lost with the process and restored from changelogs. */
export class MemoryStorage implements TaskStorage {
  readonly unwrittenBytes = 0
  readonly #maps = new Map<string, MemoryBytes[]>()

  open({ name }: StoreBuilder): SortedBytes {
    const map = new MemoryBytes({ isUnbounded: true })
    this.#maps.set(name, [...(this.#maps.get(name) ?? []), map])
    return map
  }

  isOnDisk(): boolean {
    return false
  }

  readCheckpoint(): undefined {
    return undefined
  }

  storeOffset(): number {
    return 0
  }

  commit(): void {}

  clear(store: string): void {
    for (const map of this.#maps.get(store) ?? []) map.close()
  }

  async close(): Promise<void> {}
}
