// The storage of one task's stores, and the position of each store in its changelog.
import { CheckpointDetails } from './checkpoint.ts'
import { JOIN_FORMAT, JoinLog } from './join/join-log.ts'
import { MemoryBytes, type SortedBytes } from './sorted-bytes.ts'
import type { StoreBuilder } from './state-store.ts'

/** The position of each store in its changelog; for a global store a string with the positions in all partitions. */
export type Checkpoints = ReadonlyMap<string, number | string>

export interface TaskStorage {
  /** Holds the task's in-memory stores. */
  readonly memory: MemoryStorage
  /** The sum of the changelog offsets in the folder of the task; undefined without a folder. */
  readonly offsetSum?: number
  /** The memory that the next commit frees. */
  readonly unwrittenBytes: number
  /** The number of puts and removals that the next commit makes in one turn. */
  readonly unwrittenCount: number
  /** `part`: one of several maps of the store. `isRestorable`: a changelog or a source topic has its content. */
  open(store: StoreBuilder, part: string | undefined, isRestorable: boolean): SortedBytes
  isOnDisk(store: string): boolean
  /** Returns the last committed checkpoint; undefined for a store that starts empty. */
  readCheckpoint(store: string): string | undefined
  /**
   * Returns the same object on every call. The first call for a custom store passes the `position` that this store
   * reports.
   */
  details(store: string, position?: string): CheckpointDetails
  /** The next offset of the changelog for the store. */
  storeOffset(store: string): number
  /** Makes changes and positions durable. */
  commit(checkpoints: Checkpoints): void
  /**
   * Like `commit`, but on another thread where that is possible. No other commit and no `clear` is allowed until
   * it has settled, and changes in that time belong to the next commit. The stores in `bulkLoading` may stage their
   * changes, which reads and checkpoints then omit. The first call that no longer lists a staged store merges its
   * changes.
   */
  commitInBackground?(checkpoints: Checkpoints, bulkLoading?: ReadonlySet<string>): Promise<void>
  hasDurableEntries?(store: string): boolean
  isStaged?(store: string): boolean
  /** Deletes the state of the store. */
  clear(store: string): void
  close(): Promise<void>
}

/** Commits in the background if the storage can do that. */
export async function commitInBackground(
  storage: TaskStorage,
  checkpoints: Checkpoints,
  bulkLoading?: ReadonlySet<string>
): Promise<void> {
  if (storage.commitInBackground === undefined) storage.commit(checkpoints)
  else await storage.commitInBackground(new Map(checkpoints), bulkLoading)
}

/** A map that is emptied by its storage instead of by its task, so that it can outlive the task. */
class StoreBytes extends MemoryBytes {
  joinLog: JoinLog | undefined
  #isChanged = false

  get isChanged(): boolean {
    return this.#isChanged || this.joinLog?.isChanged === true
  }

  onCommitted(): void {
    this.#isChanged = false
    if (this.joinLog !== undefined) this.joinLog.isChanged = false
  }

  detach(): StoreBytes {
    const target = this.moveTo(new StoreBytes())
    target.joinLog = this.joinLog
    this.joinLog = undefined
    return target
  }

  override set(key: string, value: Buffer): void {
    this.#isChanged = true
    super.set(key, value)
  }

  override delete(key: string): void {
    this.#isChanged = true
    super.delete(key)
  }

  override close(): void {}

  clear(): void {
    super.close()
    this.joinLog?.clear()
  }
}

export interface MemoryStore {
  /** By part. */
  readonly maps: Map<string | undefined, StoreBytes>
  readonly details: CheckpointDetails
  checkpoint?: string
}

/** State in memory is lost with the process and restored from changelogs. */
export class MemoryStorage implements TaskStorage {
  readonly unwrittenBytes = 0
  readonly unwrittenCount = 0
  readonly memory: MemoryStorage = this
  readonly #stores = new Map<string, MemoryStore>()

  open({ name, format }: StoreBuilder, part?: string): SortedBytes {
    const { maps } = this.#store(name)
    const map = maps.getOrInsertComputed(part, () => new StoreBytes())
    if (format === JOIN_FORMAT) map.joinLog ??= new JoinLog()
    return map
  }

  isOnDisk(): boolean {
    return false
  }

  readCheckpoint(store: string): string | undefined {
    return this.#stores.get(store)?.checkpoint
  }

  details(store: string): CheckpointDetails {
    return this.#store(store).details
  }

  storeOffset(store: string): number {
    return Number(this.readCheckpoint(store) ?? 0)
  }

  commit(checkpoints: Checkpoints): void {
    for (const [name, checkpoint] of checkpoints) {
      const store = this.#stores.get(name)
      if (store === undefined || store.maps.size === 0) continue
      store.checkpoint = String(checkpoint)
      for (const map of store.maps.values()) map.onCommitted()
    }
  }

  /** Removes and returns the listed stores, skipping any that have changed since their checkpoint. */
  detach(names: readonly string[]): Map<string, MemoryStore> {
    const detached = new Map<string, MemoryStore>()
    for (const name of names) {
      const store = this.#stores.get(name)
      if (store?.checkpoint === undefined || store.maps.values().some(({ isChanged }) => isChanged)) continue
      // An asynchronous call of the closed task may still write to the old maps.
      const maps = new Map([...store.maps].map(([part, map]) => [part, map.detach()]))
      detached.set(name, { ...store, maps })
      this.#stores.delete(name)
    }
    return detached
  }

  /** Call it before the stores are opened. */
  attach(stores: ReadonlyMap<string, MemoryStore>): void {
    for (const [name, store] of stores) this.#stores.set(name, store)
  }

  clear(name: string): void {
    const store = this.#store(name)
    for (const map of store.maps.values()) map.clear()
    store.checkpoint = undefined
    store.details.onCleared()
  }

  async close(): Promise<void> {
    for (const name of this.#stores.keys()) this.clear(name)
  }

  #store(name: string): MemoryStore {
    return this.#stores.getOrInsertComputed(name, () => ({ maps: new Map(), details: new CheckpointDetails() }))
  }
}
