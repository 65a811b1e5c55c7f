// Adapts custom stores, to which this package adds serdes, caching and a changelog. A custom store gets changes only
// after Kafka has committed them, and then a checkpoint: it is never ahead of its changelog, and needs no transactions
// of its own.

import { ignoreRejection, isThenable, storeUnavailable, topologyInvalid } from '../errors.ts'
import type { TaskId } from '../processor/task-id.ts'
import { fromLatin1, toLatin1 } from './bytes.ts'
import type { CheckpointDetails } from './checkpoint.ts'
import { DiskBytes, type DiskMap } from './disk/disk-bytes.ts'
import { BY_TIME } from './segments.ts'
import type { Entry, Range, SortedBytes } from './sorted-bytes.ts'
import type { BytesStore, StoreBuilder } from './state-store.ts'
import type { Checkpoints, MemoryStorage, TaskStorage } from './task-storage.ts'

const required = ['get', 'put', 'delete', 'range', 'clear', 'approximateNumEntries'] as const
/** Two tasks with one store would read and delete each other's entries. */
const inUse = new WeakSet<BytesStore>()
/**
 * The key prefix of the `onWindowClose` index, which shares the custom store and its commits with the entries. Entry
 * keys start with a non-negative number, so they never have this prefix.
 */
const INDEX_PREFIX = '\xff'

interface Opened {
  readonly store: BytesStore
  readonly map: DiskBytes
  readonly index: DiskBytes | undefined
  /** Empty if the store has no checkpoint. */
  checkpoint: string
}

/** Opens the stores that have a `storeSupplier`, and delegates all other stores to `builtIn`. */
export class CustomStorage implements TaskStorage {
  readonly #taskId: TaskId
  readonly #builtIn: TaskStorage
  readonly #opened = new Map<string, Opened>()
  #failedCommit: { readonly error: unknown } | undefined

  constructor(taskId: TaskId, builtIn: TaskStorage) {
    this.#taskId = taskId
    this.#builtIn = builtIn
  }

  get unwrittenBytes(): number {
    let bytes = this.#builtIn.unwrittenBytes
    for (const { map, index } of this.#opened.values()) bytes += map.unwrittenBytes + (index?.unwrittenBytes ?? 0)
    return bytes
  }

  get unwrittenCount(): number {
    let count = this.#builtIn.unwrittenCount
    for (const { map, index } of this.#opened.values()) count += map.unwrittenCount + (index?.unwrittenCount ?? 0)
    return count
  }

  get memory(): MemoryStorage {
    return this.#builtIn.memory
  }

  get offsetSum(): number | undefined {
    return this.#builtIn.offsetSum
  }

  open(builder: StoreBuilder, part: string | undefined, isRestorable: boolean): SortedBytes {
    const { name, storeSupplier } = builder
    if (storeSupplier === undefined) return this.#builtIn.open(builder, part, isRestorable)
    const known = this.#opened.get(name)
    if (known?.index !== undefined) return known.map
    const store = requireSynchronousResult(name, storeSupplier({ name, taskId: this.#taskId }))
    const missing = required.filter((method) => typeof store?.[method] !== 'function')
    if (missing.length > 0)
      throw topologyInvalid(`The storeSupplier of ${name} returns a store without ${missing.join(', ')}`)
    if (inUse.has(store))
      throw topologyInvalid(
        `The storeSupplier of ${name} returns a store that is in use: create a new one in each call`
      )
    inUse.add(store)
    const index = part === BY_TIME ? new DiskBytes(storeAsMap(name, store, { prefix: INDEX_PREFIX })) : undefined
    const opened = {
      store,
      index,
      map: new DiskBytes(storeAsMap(name, store, { end: index && INDEX_PREFIX })),
      checkpoint: ''
    }
    this.#opened.set(name, opened)
    opened.checkpoint = requireSynchronousResult(name, store.checkpoint?.()) ?? ''
    const details = this.#builtIn.details(name, opened.checkpoint || '0')
    opened.map.owner = { details, hasChangelog: isRestorable, clear: () => this.clear(name) }
    // Entries without a checkpoint may have been deleted since, and compaction removes such deletions from the
    // changelog. Entries that never had a changelog are left to `decideReuse`.
    if (isRestorable && opened.checkpoint === '' && !details.isUnlogged) opened.map.clear()
    return index ?? opened.map
  }

  isOnDisk(store: string): boolean {
    return this.#builtIn.isOnDisk(store)
  }

  readCheckpoint(store: string): string | undefined {
    return this.#opened.get(store)?.checkpoint || this.#builtIn.readCheckpoint(store)
  }

  details(store: string): CheckpointDetails {
    return this.#builtIn.details(store)
  }

  storeOffset(store: string): number {
    const checkpoint = this.readCheckpoint(store) ?? '0'
    if (/^\d+$/.test(checkpoint)) return Number(checkpoint)
    throw storeUnavailable(
      `The checkpoint of ${store} in task ${this.#taskId} is "${checkpoint}": return the string passed to the last commit()`
    )
  }

  /**
   * A failed commit makes all later commits fail. The maps have dropped its changes, so a later commit would write a
   * checkpoint without them.
   */
  commit(checkpoints: Checkpoints): void {
    if (this.#failedCommit !== undefined) throw this.#failedCommit.error
    try {
      this.#builtIn.commit(checkpoints)
      this.#commitCustom(checkpoints)
    } catch (error) {
      this.#failedCommit = { error }
      throw error
    }
  }

  #commitCustom(checkpoints: Checkpoints): void {
    for (const [name, opened] of this.#opened) {
      const checkpoint = String(checkpoints.get(name) ?? opened.checkpoint)
      if (!opened.map.isChanged && !opened.index?.isChanged && checkpoint === opened.checkpoint) continue
      opened.map.commit()
      opened.index?.commit()
      requireSynchronousResult(name, opened.store.commit?.(checkpoint))
      opened.checkpoint = checkpoint
    }
  }

  async commitInBackground(checkpoints: Checkpoints, bulkLoading?: ReadonlySet<string>): Promise<void> {
    if (this.#failedCommit !== undefined || this.#builtIn.commitInBackground === undefined)
      return this.commit(checkpoints)
    try {
      this.#commitCustom(checkpoints)
      await this.#builtIn.commitInBackground(checkpoints, bulkLoading)
    } catch (error) {
      this.#failedCommit = { error }
      throw error
    }
  }

  hasDurableEntries(store: string): boolean {
    return this.#opened.get(store)?.map.hasDurableEntries() ?? this.#builtIn.hasDurableEntries?.(store) ?? false
  }

  isStaged(store: string): boolean {
    return this.#builtIn.isStaged?.(store) ?? false
  }

  clear(name: string): void {
    const opened = this.#opened.get(name)
    if (opened === undefined) this.#builtIn.clear(name)
    else {
      // A crash must not leave an empty store with its old checkpoint.
      requireSynchronousResult(name, opened.store.commit?.(''))
      opened.checkpoint = ''
      opened.map.clear()
      opened.index?.clear()
      this.details(name).onCleared()
    }
  }

  /** The built-in storage is closed last, because its lock keeps other threads from opening the task. */
  async close(): Promise<void> {
    const closings = [...this.#opened.values()].map(async ({ store }) => {
      inUse.delete(store)
      await store.close?.()
    })
    this.#opened.clear()
    await Promise.allSettled(closings)
    await this.#builtIn.close()
    await Promise.all(closings)
  }
}

function requireSynchronousResult<T>(name: string, result: T): T {
  if (!isThenable(result)) return result
  ignoreRejection(result)
  throw storeUnavailable(
    `The store ${name} returns a promise: its supplier and its methods, except close(), must be synchronous`
  )
}

/** The keys of the store that begin with `prefix`, up to `end`. */
function storeAsMap(
  name: string,
  store: BytesStore,
  { prefix = '', end }: { readonly prefix?: string; readonly end?: string }
): DiskMap {
  return {
    get(key) {
      const value = requireSynchronousResult(name, store.get(fromLatin1(prefix + key)))
      return value === undefined || value === null ? undefined : Buffer.from(value)
    },
    put: (key, value) =>
      requireSynchronousResult(name, store.put(Buffer.concat([fromLatin1(prefix), key]), Buffer.from(value))),
    remove: (key) => requireSynchronousResult(name, store.delete(fromLatin1(prefix + key))),
    read({ from = '', to = end, reverse = false }: Range, limit) {
      const found: Entry[] = []
      if (to !== undefined && to <= from) return found
      const range = { from: fromLatin1(prefix + from), to: to === undefined ? to : fromLatin1(prefix + to), reverse }
      for (const [key, value] of requireSynchronousResult(name, store.range(range))) {
        if (found.push([toLatin1(Buffer.from(key.subarray(prefix.length))), Buffer.from(value)]) === limit) break
      }
      return found
    },
    count: () => requireSynchronousResult(name, store.approximateNumEntries()),
    clear: () => requireSynchronousResult(name, store.clear())
  }
}
