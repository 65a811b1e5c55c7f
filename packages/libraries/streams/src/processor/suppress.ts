// `suppress`: delays changes of a table in a buffer, for some time or until their window closes.
import type { Windowed } from '../dsl/windows.ts'
import { processingFailed } from '../errors.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import type { SuppressBuffer } from '../state/suppress-buffer.ts'
import { ObservedTime } from './observed-time.ts'
import { type Change, type RecordBytes, type RecordContext, StreamRecord } from './record.ts'
import { type TableOperator, type TableView, taskContext } from './table.ts'
import type { TaskContext, TimedProcessor } from './types.ts'

export interface SuppressOptions {
  readonly waitMs: number
  /**
   * Delays records until the end of their window. Tombstones are dropped, because the value that they delete was never
   * forwarded.
   */
  readonly isFinal: boolean
  readonly maxRecords: number
  readonly maxBytes: number
  readonly failsWhenFull: boolean
}

export class TableSuppress<K, V> implements TableOperator<K, V> {
  readonly #parent: TableOperator<K, V>
  readonly #store: StoreBuilder<SuppressBuffer<K, V>>
  readonly #options: SuppressOptions

  constructor(parent: TableOperator<K, V>, store: StoreBuilder<SuppressBuffer<K, V>>, options: SuppressOptions) {
    this.#parent = parent
    this.#store = store
    this.#options = options
    parent.sendOldValues(true)
  }

  get joinedRows(): TableOperator['joinedRows'] {
    return this.#parent.joinedRows
  }

  stores(): readonly StoreBuilder[] {
    return [this.#store]
  }

  sendOldValues(force: boolean): boolean {
    return this.#parent.sendOldValues(force)
  }

  computedView(): TableView<K, V> {
    return this.#parent.view()
  }

  view(): TableView<K, V> {
    const parent = this.#parent.view()
    return {
      storeNames: [this.#store.name, ...parent.storeNames],
      open: (context, state) => {
        const reader = parent.open(context, state)
        const buffer = context.getStateStore<SuppressBuffer<K, V>>(this.#store.name)
        const get = (key: K) => {
          const prior = buffer.prior(key)
          return prior === undefined ? reader.get(key) : prior.found
        }
        return { isVersioned: false, get, getAsOf: get }
      }
    }
  }

  get(): TimedProcessor {
    const { waitMs, isFinal, maxRecords, maxBytes, failsWhenFull } = this.#options
    let context: TaskContext
    let buffer: SuppressBuffer<K, V>
    let streamTime: ObservedTime

    const isFull = (): boolean => buffer.size > maxRecords || buffer.bytes > maxBytes
    const forward = (key: K, change: Change<V>, from: RecordContext, bytes: RecordBytes): void => {
      if (isFinal && change.newValue === null) return
      context.asRecord(from, bytes, () => context.forward(new StreamRecord(key, change, from.timestamp, from.headers)))
    }
    const isDue = (time: number): boolean => time <= streamTime.value - waitMs
    const { name } = this.#store

    function* release(): Generator<void> {
      yield* buffer.takeWhile(isDue, forward)
      if (!isFull()) return
      if (failsWhenFull)
        throw processingFailed(
          `${name} is full: ${buffer.size} of ${maxRecords} records, ${buffer.bytes} of ${maxBytes} bytes`
        )
      yield* buffer.takeWhile(isFull, forward)
    }

    return {
      init: (given) => {
        context = taskContext(given)
        buffer = given.getStateStore(name)
        streamTime = new ObservedTime(context, name, { optional: true })
      },
      process: (record) => {
        const { key, value, timestamp } = record as StreamRecord<K, Change<V>>
        streamTime.advance(timestamp)
        const time = isFinal ? (key as Windowed).window.end : context.record.timestamp
        buffer.put(time, key, value, context.record)
        context.runLoop(release())
      },
      advanceTime(time) {
        streamTime.advance(time)
        context.runLoop(release())
      }
    }
  }
}
