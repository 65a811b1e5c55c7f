// Table-table joins by key. A change on either side looks up the key in the other table.
import type { Materialization } from '../../dsl/options.ts'
import { requireSynchronous } from '../../errors.ts'
import type { StoreBuilder } from '../../state/state-store.ts'
import type { Change, StreamRecord } from '../record.ts'
import { storeView, type TableOperator, type TableReader, type TableView, TableWriter, taskContext } from '../table.ts'
import type { Processor, TaskContext } from '../types.ts'
import type { Joiner } from './stream-join.ts'

type AnyJoiner = Joiner<unknown, unknown, unknown>

export interface TableJoinSide {
  readonly own: TableOperator
  readonly other: TableOperator
  /** The value of this side is the first argument. */
  readonly joiner: AnyJoiner
  /**
   * Whether a result is produced without a value on this side (`isOptional`) or on the other side (`isOtherOptional`).
   */
  readonly isOptional: boolean
  readonly isOtherOptional: boolean
}

export interface JoinOutline {
  readonly type: 'inner' | 'left' | 'outer'
  /** The stores that the join reads, those of the left table first. */
  readonly stores: readonly string[]
}

export class TableJoin implements TableOperator {
  readonly #side: TableJoinSide
  readonly #otherView: TableView<unknown, unknown>
  readonly #ownView: TableView<unknown, unknown>
  #sendsOld = false
  isVersioned = false

  constructor(side: TableJoinSide) {
    this.#side = side
    // Calling `view()` makes both tables materialize a store.
    this.#ownView = side.own.view()
    this.#otherView = side.other.view()
  }

  get joinedRows(): TableOperator['joinedRows'] {
    return [this.#side.own, this.#side.other].some(({ joinedRows }) => joinedRows === 'stored') ? 'stored' : 'computed'
  }

  /** The join as seen from its left side. */
  get outline(): JoinOutline {
    const { isOptional, isOtherOptional } = this.#side
    const type = isOptional ? 'outer' : isOtherOptional ? 'left' : 'inner'
    return { type, stores: [...this.#ownView.storeNames, ...this.#otherView.storeNames] }
  }

  stores(): readonly StoreBuilder[] {
    return []
  }

  sendOldValues(): boolean {
    this.#side.own.sendOldValues(true)
    this.#side.other.sendOldValues(true)
    this.#sendsOld = true
    return true
  }

  view(): TableView<unknown, unknown> {
    const storeNames = [...new Set([...this.#ownView.storeNames, ...this.#otherView.storeNames])]
    return {
      storeNames,
      open: (context, state) => {
        const own = this.#ownView.open(context, state)
        const other = this.#otherView.open(context, state)
        const get = (key: unknown) => {
          const mine = own.get(key)
          const theirs = other.get(key)
          const value = this.#joined(mine?.value ?? null, theirs?.value ?? null, key)
          return value === null
            ? undefined
            : { value, timestamp: Math.max(mine?.timestamp ?? -1, theirs?.timestamp ?? -1) }
        }
        return { isVersioned: false, get, getAsOf: get }
      }
    }
  }

  get(): Processor {
    let context: TaskContext
    let reader: TableReader<unknown, unknown>
    let flushed: TableReader<unknown, unknown> | undefined

    return {
      init: (given) => {
        context = taskContext(given)
        // Caches are flushed together, so two cached sides may see each other's changes early, as in Java. That is not
        // allowed if old values are sent, because they would be rows that never existed, or if the other side may
        // hold an intermediate row, which nothing would retract.
        const isEarly =
          !this.#sendsOld &&
          this.#side.other.joinedRows !== 'stored' &&
          this.#ownView.storeNames.every((name) => context.isCached(name))
        reader = this.#otherView.open(context, isEarly ? 'current' : 'flushed')
        if (isEarly && !this.#side.isOptional && !this.#side.isOtherOptional)
          flushed = this.#otherView.open(context, 'flushed')
      },

      process: (record) => {
        const { key, value: change, timestamp } = record as StreamRecord<unknown, Change<unknown>>
        if (key === null) return context.dropped('it has no key')
        if (this.isVersioned && !change.isLatest) return context.dropped('its versioned table has a newer record')

        // If a key is deleted on both sides before a flush, the side that flushes first must delete the row of an inner
        // join.
        const other = reader.get(key) ?? (change.newValue === null ? flushed?.get(key) : undefined)
        const isEmptyChange = change.newValue === null && change.oldValue === null
        if (other === undefined && (!this.#side.isOtherOptional || isEmptyChange)) return

        const joined = {
          newValue: this.#joined(change.newValue, other?.value ?? null, key),
          oldValue: this.#sendsOld ? this.#joined(change.oldValue, other?.value ?? null, key) : null,
          isLatest: change.isLatest
        }
        context.forward(record.withValue(joined).withTimestamp(Math.max(timestamp, other?.timestamp ?? -1)))
      }
    }
  }

  #joined(own: unknown, other: unknown, key: unknown): unknown {
    const { joiner, isOptional, isOtherOptional } = this.#side
    if ((own === null && (!isOptional || other === null)) || (other === null && !isOtherOptional)) return null
    return requireSynchronous(joiner(own, other, key)) ?? null
  }
}

/** Merges the results of both sides, and stores them if the joined table has a store. */
export class TableJoinMerge implements TableOperator {
  readonly #left: TableJoin
  readonly #right: TableJoin
  readonly #materialized: Materialization | undefined
  #sendsOld = false

  constructor(left: TableJoin, right: TableJoin, materialized: Materialization | undefined) {
    this.#left = left
    this.#right = right
    this.#materialized = materialized
  }

  get joinedRows(): TableOperator['joinedRows'] {
    return this.#materialized === undefined ? this.#left.joinedRows : 'stored'
  }

  get outline(): JoinOutline {
    return this.#left.outline
  }

  stores(): readonly StoreBuilder[] {
    return this.#materialized === undefined ? [] : [this.#materialized.store]
  }

  view(): TableView<unknown, unknown> {
    return this.#materialized === undefined ? this.computedView() : storeView(this.#materialized.name)
  }

  computedView(): TableView<unknown, unknown> {
    return this.#left.view()
  }

  sendOldValues(): boolean {
    this.#left.sendOldValues()
    this.#right.sendOldValues()
    this.#sendsOld = true
    return true
  }

  get(): Processor {
    let writer: TableWriter<unknown, unknown>
    return {
      init: (context) => {
        writer = new TableWriter(context, this.#materialized?.name, this.#sendsOld)
      },
      process(record) {
        const { newValue, oldValue } = (record as StreamRecord<unknown, Change<unknown>>).value
        writer.write(record, newValue, oldValue)
      }
    }
  }
}
