// What a DSL operator knows about the contents of its store, beyond what the store's builder records.
import { JOIN_FORMAT } from '../state/join/join-log.ts'
import type { StoreBuilder } from '../state/state-store.ts'

interface StoreTraits {
  /** Stores of one kind have the same changelog format. */
  readonly kind: string
  readonly windows?: string
}

const operatorTraits = new WeakMap<StoreBuilder, StoreTraits>()

const KIND_BY_FORMAT = new Map([
  ['keyValue', 'key-value'],
  ['timestampedKeyValue', 'key-value'],
  ['keyValueWithHeaders', 'key-value'],
  ['versionedKeyValue', 'key-value'],
  ['window', 'window'],
  [JOIN_FORMAT, 'window'],
  ['timestampedWindow', 'window'],
  ['windowWithHeaders', 'window'],
  ['session', 'session'],
  ['sessionWithHeaders', 'session'],
  ['suppress', 'suppress']
])

export function setStoreTraits(store: StoreBuilder | undefined, traits: StoreTraits): void {
  if (store !== undefined) operatorTraits.set(store, traits)
}

/** Undefined for a custom store. */
export function storeTraits(store: StoreBuilder): StoreTraits | undefined {
  const kind = KIND_BY_FORMAT.get(store.format ?? '')
  return operatorTraits.get(store) ?? (kind === undefined ? undefined : { kind })
}
