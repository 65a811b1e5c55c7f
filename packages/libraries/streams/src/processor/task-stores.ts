// The stores of one task: creates them, opens them, and connects them to their changelogs.
import { requireSynchronous } from '../errors.ts'
import type { WrittenSerdes } from '../serdes/written-serdes.ts'
import { type CacheBudget, ChangeCache } from '../state/change-cache.ts'
import { segmentedState } from '../state/segments.ts'
import type { SortedBytes } from '../state/sorted-bytes.ts'
import type { StateStore, StoreBuilder } from '../state/state-store.ts'
import { SuppressBuffer } from '../state/suppress-buffer.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import type { OutgoingRecord } from './record.ts'
import { noHeaders, type Origin } from './record.ts'
import type { TaskOptions } from './task-options.ts'

export interface StoreHost {
  readonly partition: number
  readonly written: WrittenSerdes
  /** The origin of the work that is currently using the store. */
  origin(store: string): Origin
  committedTime(): number
  watermark(): number
  readonly metadata: ReadonlyMap<string, number>
  send(record: OutgoingRecord): void
}

const STORE_METHODS = 'the methods of a store'

export function storeChangelogTopic(topology: TopologyBuilder, applicationId: string, store: string): string {
  return topology.sourceChangelogs.get(store) ?? `${applicationId}-${changelogName(topology, store)}`
}

/** The name of a store's own changelog, without the application id. */
export function changelogName(topology: TopologyBuilder, store: string): string {
  return `${topology.previousStoreNames.get(store) ?? store}-changelog`
}

export function hasChangelog(topology: TopologyBuilder, store: string): boolean {
  return topology.sourceChangelogs.has(store) || topology.stores.get(store)?.changelog !== undefined
}

export class TaskStores {
  readonly #stores = new Map<string, StateStore>()
  readonly #opened: SortedBytes[] = []
  readonly #caches = new Map<string, ChangeCache>()
  readonly #budget: CacheBudget | undefined

  constructor(builders: Iterable<StoreBuilder>, host: StoreHost, options: TaskOptions) {
    const { applicationId, topology, openStorage, cache: budget, dslStores, keepsRawRecords } = options
    const { partition } = host
    this.#budget = budget

    for (const given of builders) {
      const builder = given.under(dslStores)
      const store = builder.build()
      const changelogTopic = storeChangelogTopic(topology, applicationId, builder.name)
      const isLogged = builder.changelog !== undefined

      const cache =
        builder.isCached && budget !== undefined && budget.maxBytes > 0
          ? new ChangeCache(budget, () => host.origin(builder.name), keepsRawRecords)
          : undefined
      if (cache !== undefined) this.#caches.set(builder.name, cache)

      this.#stores.set(builder.name, store)
      const serdes = host.written.defaultsFor({
        topic: changelogTopic,
        internalTopic: `${applicationId}-${changelogName(topology, builder.name)}`
      })
      const started = store.init({
        serdes: { ...serdes, holdsRecords: topology.sourceChangelogs.has(builder.name) },
        changelogTopic,
        cache,
        record: () => host.origin(builder.name).record,
        inputTime: () => Math.max(host.committedTime(), host.origin(builder.name).record.timestamp),
        watermark: host.watermark,
        emittedTime: () => host.metadata.get(builder.name),
        open: (part) => {
          const opened = openStorage(builder, part, hasChangelog(topology, builder.name))
          this.#opened.push(opened)
          return opened
        },
        log(key, value, timestamp, headers = noHeaders) {
          if (isLogged) host.send({ topic: changelogTopic, partition, key, value, timestamp, headers })
        }
      })
      requireSynchronous(started, STORE_METHODS)
    }
  }

  get(name: string): StateStore | undefined {
    return this.#stores.get(name)
  }

  entries(): IterableIterator<[string, StateStore]> {
    return this.#stores.entries()
  }

  caches(): Iterable<readonly [store: string, cache: ChangeCache]> {
    return this.#caches
  }

  get isEmpty(): boolean {
    return this.#stores.size === 0
  }

  isCached(name: string): boolean {
    return this.#caches.has(name)
  }

  hasCachedChangesIn(name: string): boolean {
    return this.#caches.get(name)?.isEmpty === false
  }

  get hasCachedChanges(): boolean {
    for (const { isEmpty } of this.#caches.values()) {
      if (!isEmpty) return true
    }
    return false
  }

  /** True if a cache or suppress buffer has pending changes, so that a flush may take a long time. */
  get hasHeldChanges(): boolean {
    for (const store of this.#stores.values()) {
      if (store instanceof SuppressBuffer && store.hasUnloggedChanges) return true
    }
    return this.hasCachedChanges
  }

  /** True if the thread's caches exceed their budget and this task has cached changes. */
  get isCacheFull(): boolean {
    return this.#budget !== undefined && this.#budget.usedBytes > this.#budget.maxBytes && this.hasCachedChanges
  }

  /** Yields after each change of a cache or a buffer. */
  *flush(): Generator<void> {
    // Flushed changes of one store may change others.
    do {
      for (const [name, store] of this.#stores) {
        const cache = this.#caches.get(name)
        if (cache?.isEmpty === false) {
          for (const held of cache.inOrder()) yield cache.release(held)
        }
        if (store instanceof SuppressBuffer) yield* store.logChanges()
        else requireSynchronous(store.flush?.(), STORE_METHODS)
      }
    } while (this.hasCachedChanges)
  }

  /** The fast path of `flush`, for when no store has pending changes. */
  flushUncached(): void {
    for (const store of this.#stores.values()) requireSynchronous(store.flush?.(), STORE_METHODS)
  }

  /** Lets the stores expire by the writes that the watermark had held back. */
  followWatermark(): void {
    for (const store of this.#stores.values()) segmentedState(store)?.followWatermark()
  }

  /** Returns true when more expired entries are left. */
  removeExpired(): boolean {
    let hasMore = false
    for (const store of this.#stores.values()) {
      if (store.removeExpired?.()) hasMore = true
    }
    return hasMore
  }

  /** Closes all stores, then throws the first failure. */
  close(): void {
    const failures: unknown[] = []
    for (const part of [...this.#stores.values(), ...this.#opened.splice(0)]) {
      try {
        part.close?.()
      } catch (error) {
        failures.push(error)
      }
    }
    this.#stores.clear()
    if (failures.length > 0) throw failures[0]
  }
}
