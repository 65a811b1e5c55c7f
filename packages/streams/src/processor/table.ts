// The interface between operators of tables. Whether a table needs a store, and whether its changes need old values,
// depends on the operators that read it. They are therefore asked while the topology is built, before the processors
// exist.
import type { ChangeListener } from '../state/cached-store.ts'
import type { TableStore } from '../state/create-store.ts'
import type { ValueAndTimestamp } from '../state/key-value-store.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import { type PutOutcome, VersionedKeyValueStore } from '../state/versioned-store.ts'
import { type Change, StreamRecord } from './record.ts'
import type { Processor, ProcessorContext, TaskContext } from './types.ts'

export interface TableReader<K, V> {
  get(key: K): ValueAndTimestamp<V> | undefined
  /** The version of that time, or the latest one without versions. */
  getAsOf(key: K, timestamp: number): ValueAndTimestamp<V> | undefined
  readonly isVersioned: boolean
}

/**
 * `flushed` leaves out the changes that wait in a cache. A cache may never forward them, so nothing would withdraw a
 * result that was made from one.
 */
export type TableState = 'current' | 'flushed'

/** Looks up the values of a table, in its store or computed from other tables. */
export interface TableView<K, V> {
  readonly storeNames: readonly string[]
  open(context: TaskContext, state?: TableState): TableReader<K, V>
}

/** An operator that produces the changes of a table. */
export interface TableOperator<K = unknown, V = unknown> {
  get(): Processor
  stores(): readonly StoreBuilder[]
  view(): TableView<K, V>
  /**
   * Asks for changes with old values. Returns false when the table would need a store for them and `force` is not set.
   */
  sendOldValues(force: boolean): boolean
}

/** The store of a table, of any type. */
export class TableAccess<K, V> implements TableReader<K, V> {
  readonly #store: TableStore<K, V>
  readonly #state: TableState

  constructor(context: ProcessorContext, name: string, state: TableState = 'current') {
    this.#state = state
    this.#store = context.getStateStore<TableStore<K, V>>(name)
  }

  get isVersioned(): boolean {
    return this.#store instanceof VersionedKeyValueStore
  }

  get(key: K): ValueAndTimestamp<V> | undefined {
    const store = this.#store
    return this.#state === 'flushed' && 'getFlushed' in store ? store.getFlushed(key) : store.get(key)
  }

  getAsOf(key: K, timestamp: number): ValueAndTimestamp<V> | undefined {
    return this.#store instanceof VersionedKeyValueStore ? this.#store.get(key, timestamp) : this.#store.get(key)
  }

  /** Like `listen` of the store. */
  listen(listener: ChangeListener<K, ValueAndTimestamp<V>>): boolean {
    return this.#store instanceof VersionedKeyValueStore ? false : this.#store.listen(listener)
  }

  put(key: K, value: V | null, timestamp: number): PutOutcome {
    if (this.#store instanceof VersionedKeyValueStore) return this.#store.put(key, value, timestamp)
    this.#store.put(key, value === null ? null : { value, timestamp })
    return 'latest'
  }
}

export function storeView<K, V>(name: string): TableView<K, V> {
  return { storeNames: [name], open: (context, state) => new TableAccess<K, V>(context, name, state) }
}

/** Stores a change, unless the table has no store, and forwards it. */
export class TableWriter<K, V> {
  readonly #context: ProcessorContext<K, Change<V>>
  readonly #sendsOld: boolean
  readonly #isHeldBack: boolean
  readonly access: TableAccess<K, V> | undefined

  constructor(context: ProcessorContext, store: string | undefined, sendsOld: boolean) {
    this.#context = context as ProcessorContext<K, Change<V>>
    this.#sendsOld = sendsOld
    this.access = store === undefined ? undefined : new TableAccess<K, V>(context, store)
    this.#isHeldBack = this.access?.listen(forwardLater(context, sendsOld)) ?? false
  }

  /** `oldValue` is undefined when it could not be computed. */
  write(
    record: StreamRecord<K, unknown>,
    newValue: V | null,
    oldValue: V | null | undefined,
    { timestamp, isLatest } = latestTimestamp(record)
  ): void {
    const outcome = this.access?.put(record.key, newValue, timestamp)
    if (outcome === 'expired' || this.#isHeldBack) return
    const change = {
      newValue,
      oldValue: this.#sendsOld ? (oldValue ?? null) : null,
      isLatest: outcome === undefined ? isLatest : outcome === 'latest'
    }
    const changed = record.withValue(oldValue === undefined ? { ...change, isOldUnknown: true } : change)
    this.#context.forward(timestamp === record.timestamp ? changed : changed.withTimestamp(timestamp))
  }
}

/** Forwards a delayed change of its store, in the context of its record. */
export function forwardLater<K, V>(
  given: ProcessorContext,
  sendsOld: boolean
): ChangeListener<K, ValueAndTimestamp<V>> {
  const context = taskContext(given)
  return (key, after, before) => {
    const { timestamp, headers } = context.record
    const change = {
      newValue: after?.value ?? null,
      oldValue: sendsOld ? (before?.value ?? null) : null,
      isLatest: true
    }
    context.forward(new StreamRecord(key, change, after?.timestamp ?? timestamp, headers))
  }
}

function latestTimestamp({ timestamp, value }: StreamRecord): { timestamp: number; isLatest: boolean } {
  return { timestamp, isLatest: (value as Partial<Change<unknown>> | null)?.isLatest ?? true }
}

export function taskContext<KOut, VOut>(context: ProcessorContext<KOut, VOut>): TaskContext<KOut, VOut> {
  return context as TaskContext<KOut, VOut>
}
