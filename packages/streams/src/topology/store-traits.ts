// What a DSL operator knows about the contents of its store, beyond what the store's builder records.
import type { StoreBuilder } from '../state/state-store.ts'

interface StoreTraits {
  /** Stores of one kind have the same changelog format. */
  readonly kind: string
  readonly windows?: string
}

const operatorTraits = new WeakMap<StoreBuilder, StoreTraits>()

const joinStores = new WeakSet<StoreBuilder>()

const KIND_BY_FORMAT = new Map([
  ['keyValue', 'key-value'],
  ['timestampedKeyValue', 'key-value'],
  ['keyValueWithHeaders', 'key-value'],
  ['versionedKeyValue', 'key-value'],
  ['window', 'window'],
  ['timestampedWindow', 'window'],
  ['windowWithHeaders', 'window'],
  ['session', 'session'],
  ['sessionWithHeaders', 'session'],
  ['suppress', 'suppress']
])

export function setStoreTraits(store: StoreBuilder | undefined, traits: StoreTraits): void {
  if (store !== undefined) operatorTraits.set(store, traits)
}

/** Flags the window store of one side of a stream-stream join. */
export function asJoinStore<B extends StoreBuilder>(store: B): B {
  joinStores.add(store)
  return store
}

export function isJoinStore(store: StoreBuilder): boolean {
  return joinStores.has(store)
}

/** Undefined for a custom store. */
export function storeTraits(store: StoreBuilder): StoreTraits | undefined {
  const kind = KIND_BY_FORMAT.get(store.format ?? '')
  return operatorTraits.get(store) ?? (kind === undefined ? undefined : { kind })
}
