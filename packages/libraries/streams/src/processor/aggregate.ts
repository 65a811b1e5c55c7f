// Aggregations without windows. A stream aggregation only adds values; a table aggregation also subtracts old values.
import type { Materialization } from '../dsl/options.ts'
import { processingFailed, requireSynchronous } from '../errors.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import type { Change, StreamRecord } from './record.ts'
import { storeView, type TableAccess, type TableOperator, type TableView, TableWriter, taskContext } from './table.ts'
import type { Processor, ProcessorContext } from './types.ts'

/** `aggregate` is null if the key has no aggregate yet and `initialize` returned null. */
export type Adder<K, V, VOut> = (key: K, value: V, aggregate: VOut | null) => VOut | null

export interface Aggregation<K, V, VOut> {
  /** The aggregate of a key before its first record, which is also the old value of the first change. */
  readonly initialize: () => VOut | null
  readonly add: Adder<K, V, VOut>
  /** Other streams write to the same store, and their stream time may be ahead of this stream's. */
  readonly isCogrouped?: boolean
}

abstract class Aggregate<K, VOut> implements TableOperator<K, VOut> {
  protected readonly materialized: Materialization<K, VOut>
  protected sendsOld = false

  constructor(materialized: Materialization<K, VOut>) {
    this.materialized = materialized
  }

  abstract get(): Processor

  stores(): readonly StoreBuilder[] {
    return [this.materialized.store]
  }

  view(): TableView<K, VOut> {
    return storeView(this.materialized.name)
  }

  sendOldValues(): boolean {
    this.sendsOld = true
    return true
  }
}

export class StreamAggregate<K, V, VOut> extends Aggregate<K, VOut> {
  readonly #aggregation: Aggregation<K, V, VOut>

  constructor(materialized: Materialization<K, VOut>, aggregation: Aggregation<K, V, VOut>) {
    super(materialized)
    this.#aggregation = aggregation
  }

  get(): Processor {
    let context: ProcessorContext
    let writer: TableWriter<K, VOut>
    return {
      init: (given) => {
        context = given
        writer = new TableWriter(given, this.materialized.name, this.sendsOld)
      },
      process: (record) => {
        const { key, value, timestamp } = record as StreamRecord<K, V>
        if (key === null || value === null) return taskContext(context).dropped('it has no key or no value')
        const known = (writer.access as TableAccess<K, VOut>).get(key)
        const old = known?.value ?? this.#aggregation.initialize()
        const aggregate = this.#aggregation.add(key, value, old)
        const latest = Math.max(timestamp, known?.timestamp ?? timestamp)
        writer.write(record as StreamRecord<K>, aggregate, old, { timestamp: latest, isLatest: true })
      }
    }
  }
}

export class TableAggregate<K, V, VOut> extends Aggregate<K, VOut> {
  readonly #aggregation: Aggregation<K, V, VOut>
  readonly #subtract: (key: K, value: V, aggregate: VOut) => VOut | null

  constructor(
    materialized: Materialization<K, VOut>,
    aggregation: Aggregation<K, V, VOut>,
    subtract: (key: K, value: V, aggregate: VOut) => VOut | null
  ) {
    super(materialized)
    this.#aggregation = aggregation
    this.#subtract = subtract
  }

  get(): Processor {
    let writer: TableWriter<K, VOut>
    return {
      init: (context) => {
        writer = new TableWriter(context, this.materialized.name, this.sendsOld)
      },
      process: (record) => {
        const { key, value: change, timestamp } = record as StreamRecord<K, Change<V>>
        if (key === null) throw processingFailed(`A change for the table ${this.materialized.name} has no key`)
        const old = (writer.access as TableAccess<K, VOut>).get(key)
        let aggregate: VOut | null = old?.value ?? null
        let latest = timestamp
        const isKnown = old !== undefined
        if (change.oldValue !== null && aggregate !== null) {
          aggregate = requireSynchronous(this.#subtract(key, change.oldValue, aggregate))
          latest = Math.max(timestamp, old?.timestamp ?? timestamp)
        }
        if (change.newValue !== null) {
          aggregate = this.#aggregation.add(key, change.newValue, aggregate ?? this.#aggregation.initialize())
          if (isKnown) latest = Math.max(timestamp, old.timestamp)
        }
        writer.write(record as StreamRecord<K>, aggregate, old?.value ?? null, { timestamp: latest, isLatest: true })
      }
    }
  }
}

/** `cogroup`: several aggregations write to one store, and their changes form one table. */
export class MergedAggregates<K, VOut> implements TableOperator<K, VOut> {
  readonly #parents: readonly TableOperator<K, VOut>[]

  constructor(parents: readonly TableOperator<K, VOut>[]) {
    this.#parents = parents
  }

  stores(): readonly StoreBuilder[] {
    return []
  }

  view(): TableView<K, VOut> {
    return this.#parents[0].view()
  }

  sendOldValues(force: boolean): boolean {
    for (const parent of this.#parents) parent.sendOldValues(force)
    return true
  }

  get(): Processor {
    let context: ProcessorContext
    return {
      init(given) {
        context = given
      },
      process: (record) => context.forward(record)
    }
  }
}
