// Presents the stores of several tasks as a single store. Each key is in only one of them.
import { storeUnavailable } from '../errors.ts'
import { isLookup, type Methods, queryMethods } from '../state/plain-values.ts'
import type { StateStore } from '../state/state-store.ts'

export type StoreView = (store: StateStore) => unknown

interface StoreParts {
  readonly parts: () => readonly StateStore[]
  readonly viewOf: StoreView
  /** Throws if a partition is missing. A lookup that finds its key does not need this check. */
  readonly requireComplete: () => void
}

/** The stores are looked up for each call, because tasks move between instances. */
export function localStore(name: string, { parts, viewOf, requireComplete }: StoreParts): unknown {
  const views = new WeakMap<StateStore, Methods>()
  const storesFor = (method: string): readonly StateStore[] => {
    const found = parts()
    if (found.length === 0)
      throw storeUnavailable(
        `No running task of this instance has ${name}: wait until the application is RUNNING, or query the instance that metadataForKey() returns`
      )
    if (!(method in found[0]))
      throw storeUnavailable(`${name} is a ${found[0].constructor.name}, which has no ${method}()`)
    for (const store of found) {
      if (!views.has(store)) views.set(store, viewOf(store) as Methods)
    }
    return found
  }
  function* all(stores: readonly StateStore[], read: (store: StateStore) => unknown): IterableIterator<unknown> {
    for (const store of stores) {
      yield* read(store) as Iterable<unknown>
      // A closed store is empty, so the iteration would end early without an error.
      if (!parts().includes(store))
        throw storeUnavailable(`A part of ${name} has moved while it was read: retry the query`)
    }
  }
  const methods: Methods = {
    approximateNumEntries: () =>
      storesFor('approximateNumEntries').reduce(
        (count, store) => count + Number(views.get(store)?.approximateNumEntries()),
        0
      )
  }
  for (const method of queryMethods)
    methods[method] = (...args) => {
      const stores = storesFor(method)
      const read = (store: StateStore): unknown => views.get(store)?.[method](...args)
      if (!isLookup(stores[0], method, args)) {
        requireComplete()
        return all(stores, read)
      }

      const value = stores.map(read).find((found) => found !== undefined)
      if (value === undefined) requireComplete()
      return value
    }
  return methods
}
