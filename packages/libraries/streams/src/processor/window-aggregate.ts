// Aggregations over fixed windows (tumbling, hopping, unlimited) and sliding windows. Results are forwarded with every
// change, or once, when their window closes.
import { type FixedWindows, type SlidingWindows, TimeWindows, type Window, Windowed } from '../dsl/windows.ts'
import type { ValueAndTimestamp } from '../state/key-value-store.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import type { TimestampedWindowStore } from '../state/window-store.ts'
import type { Aggregation } from './aggregate.ts'
import { CloseTime, type Grace } from './close-time.ts'
import { type Change, noHeaders, StreamRecord } from './record.ts'
import { forwardOnFlush, type TableOperator, type TableView, taskContext } from './table.ts'
import type { Processor, ProcessorContext, TaskContext, TimedProcessor } from './types.ts'

export interface WindowAggregateOptions<K, V, VOut> extends Aggregation<K, V, VOut> {
  readonly store: StoreBuilder<TimestampedWindowStore<K, VOut>>
  readonly grace: Grace
  readonly emitsFinal: boolean
}

abstract class WindowAggregate<K, V, VOut> implements TableOperator<Windowed<K>, VOut> {
  protected readonly options: WindowAggregateOptions<K, V, VOut>
  protected sendsOld = false

  constructor(options: WindowAggregateOptions<K, V, VOut>) {
    this.options = options
  }

  abstract get(): Processor

  get emitsFinal(): boolean {
    return this.options.emitsFinal
  }

  stores(): readonly StoreBuilder[] {
    return [this.options.store]
  }

  sendOldValues(): boolean {
    this.sendsOld = true
    return true
  }

  view(): TableView<Windowed<K>, VOut> {
    const { name } = this.options.store
    return {
      storeNames: [name],
      open(context) {
        const store = context.getStateStore<TimestampedWindowStore<K, VOut>>(name)
        // In Java, an expired window is still readable from the cache, and its final result may be joined at that
        // moment.
        if (store.isCached) store.retainSegments()
        const get = ({ key, window }: Windowed<K>) =>
          store.isCached ? store.fetchRetained(key, window.start) : store.fetch(key, window.start)
        return { isVersioned: false, get, getAsOf: get }
      }
    }
  }
}

/**
 * Tracks the time up to which the results of closed windows have been forwarded, and stores it with the committed
 * offsets.
 */
export class FinalResults {
  readonly #context: TaskContext
  readonly #store: string
  /** The results of windows that closed before this time were forwarded; -1 before the first. */
  emittedTo: number

  constructor(context: TaskContext, store: string) {
    this.#context = context
    this.#store = store
    this.emittedTo = context.metadata.get(store) ?? -1
  }

  isDue(closeTime: number): boolean {
    return this.emittedTo === -1 || this.emittedTo < closeTime
  }

  /**
   * Forwards the results of the windows that have closed since the last call. `update` stores the current record only
   * afterwards, because storing it may advance the store's time, which removes old windows.
   */
  emit(closeTime: number, results: Iterable<StreamRecord>, update: (() => void) | undefined): void {
    this.#context.runLoop(this.#emit(closeTime, results, update))
  }

  *#emit(closeTime: number, results: Iterable<StreamRecord>, update: (() => void) | undefined): Generator<void> {
    for (const result of results) yield this.#context.forward(result)
    this.emittedTo = closeTime
    this.#context.metadata.set(this.#store, closeTime)
    update?.()
  }
}

/** An inclusive range of window start times. */
interface Starts {
  readonly from: number
  readonly to: number
}

/** The common part of both kinds of window aggregation for one task. */
abstract class WindowProcessor<K, V, VOut> implements TimedProcessor {
  protected readonly options: WindowAggregateOptions<K, V, VOut>
  protected context!: TaskContext<Windowed<K>, Change<VOut>>
  protected store!: TimestampedWindowStore<K, VOut>
  protected closeTime!: CloseTime
  protected final!: FinalResults
  readonly #sendsOld: boolean
  #isCached = false

  constructor(options: WindowAggregateOptions<K, V, VOut>, sendsOld: boolean) {
    this.options = options
    this.#sendsOld = sendsOld
  }

  abstract process(record: StreamRecord): void
  /** The start times of the windows that have closed since the last emit; undefined if there cannot be any. */
  protected abstract closedStarts(closeTime: number): Starts | undefined

  init(context: ProcessorContext): void {
    this.context = taskContext(context) as TaskContext<Windowed<K>, Change<VOut>>
    this.store = context.getStateStore(this.options.store.name)
    if (this.options.isCogrouped) this.store.retainSegments()
    this.final = new FinalResults(this.context, this.options.store.name)
    this.closeTime = new CloseTime(this.context, this.options.store.name, this.options.grace, this.final.emittedTo)
    if (this.options.emitsFinal) return
    this.#isCached = this.store.listen(forwardOnFlush(context, this.#sendsOld), { needsBefore: this.#sendsOld })
  }

  protected update(record: StreamRecord<K, V>, window: Window, found: ValueAndTimestamp<VOut> | undefined): void {
    let old = found
    // Another stream of a cogroup may have expired the window, which must not be reopened.
    if (this.options.isCogrouped && this.store.isExpired(window.start)) {
      if (this.store.isRemoved(window.start)) {
        this.context.dropped(`its window from ${window.start} to ${window.end} is closed`, 'late')
        return
      }
      old = this.store.fetchRetained(record.key, window.start) ?? found
    }
    const oldValue = old?.value ?? this.options.initialize()
    const value = this.options.add(record.key, record.value, oldValue)
    const timestamp = Math.max(record.timestamp, old?.timestamp ?? record.timestamp)
    this.keep(record, window, value, { timestamp, oldValue })
  }

  protected keep(
    record: StreamRecord<K, V>,
    window: Window,
    value: VOut | null,
    { timestamp, oldValue }: { readonly timestamp: number; readonly oldValue: VOut | null }
  ): void {
    this.store.put(record.key, value === null ? null : { value, timestamp }, window.start)
    if (this.options.emitsFinal || this.#isCached) return
    const change = { newValue: value, oldValue: this.#sendsOld ? oldValue : null, isLatest: true }
    this.context.forward(record.withKey(new Windowed(record.key, window)).withValue(change).withTimestamp(timestamp))
  }

  advanceTime(streamTime: number): void {
    this.closeTime.advance(streamTime)
    this.emitClosed(noHeaders, undefined)
  }

  /** Forwards the final results that are due, with these headers, and then calls `update`. */
  protected emitClosed(headers: StreamRecord['headers'], update: (() => void) | undefined): void {
    const closeTime = this.closeTime.value
    const starts = this.options.emitsFinal && this.final.isDue(closeTime) ? this.closedStarts(closeTime) : undefined
    if (starts === undefined) update?.()
    else this.final.emit(closeTime, this.#results(starts, headers), update)
  }

  *#results({ from, to }: Starts, headers: StreamRecord['headers']): Generator<StreamRecord> {
    for (const [key, { value, timestamp }] of this.store.fetchAll(from, to))
      yield new StreamRecord(key, { newValue: value, oldValue: null, isLatest: true }, timestamp, headers)
  }
}

export class FixedWindowAggregate<K, V, VOut> extends WindowAggregate<K, V, VOut> {
  readonly #windows: FixedWindows

  constructor(windows: FixedWindows, options: WindowAggregateOptions<K, V, VOut>) {
    super(options)
    this.#windows = windows
  }

  get(): Processor {
    return new FixedWindowProcessor(this.#windows, this.options, this.sendsOld)
  }
}

class FixedWindowProcessor<K, V, VOut> extends WindowProcessor<K, V, VOut> {
  readonly #windows: FixedWindows

  constructor(windows: FixedWindows, options: WindowAggregateOptions<K, V, VOut>, sendsOld: boolean) {
    super(options, sendsOld)
    this.#windows = windows
  }

  process(given: StreamRecord) {
    const record = given as StreamRecord<K, V>
    if (record.key === null) return this.context.dropped('it has no key')
    this.closeTime.advance(record.timestamp)
    const closeTime = this.closeTime.value
    this.emitClosed(record.headers, () => {
      for (const window of this.#windows.windowsFor(record.timestamp)) {
        if (window.end > closeTime) this.update(record, window, this.store.fetch(record.key, window.start))
        else this.context.dropped(`its window from ${window.start} to ${window.end} is closed`, 'late')
      }
    })
  }

  protected closedStarts(closeTime: number): Starts | undefined {
    const { sizeMs } = this.#windows
    const { emittedTo } = this.final
    const to = closeTime - sizeMs
    const from = emittedTo === -1 ? 0 : Math.max(0, emittedTo - sizeMs) + 1
    if (to < 0) return undefined
    const lastStart = (time: number): number => this.#windows.windowsFor(time).at(-1)?.start ?? -1
    return emittedTo !== -1 && lastStart(to) === lastStart(from - 1) ? undefined : { from, to }
  }
}

export class SlidingWindowAggregate<K, V, VOut> extends WindowAggregate<K, V, VOut> {
  readonly #windows: SlidingWindows

  constructor(windows: SlidingWindows, options: WindowAggregateOptions<K, V, VOut>) {
    super(options)
    this.#windows = windows
  }

  get(): Processor {
    return new SlidingWindowProcessor(this.#windows, this.options, this.sendsOld)
  }
}

/**
 * A record with timestamp t belongs to every window [s, s + d] that contains t. A window is created only for each
 * distinct set of records: one window ends at each record, and one starts right after it if later records fall into
 * that window.
 */
class SlidingWindowProcessor<K, V, VOut> extends WindowProcessor<K, V, VOut> {
  readonly #windows: SlidingWindows

  constructor(windows: SlidingWindows, options: WindowAggregateOptions<K, V, VOut>, sendsOld: boolean) {
    super(options, sendsOld)
    this.#windows = windows
  }

  process(given: StreamRecord) {
    const record = given as StreamRecord<K, V>
    const { key, value, timestamp } = record
    if (key === null || value === null) return this.context.dropped('it has no key or no value')
    this.closeTime.advance(timestamp)
    const { timeDifferenceMs: difference } = this.#windows
    const closeTime = this.closeTime.value
    if (timestamp + difference < closeTime) return this.context.dropped('all its windows are closed', 'late')
    if (timestamp < difference) {
      this.#processEarly(record, closeTime)
      return
    }
    this.emitClosed(record.headers, () => this.#processLate(record, closeTime))
  }

  protected closedStarts(closeTime: number): Starts | undefined {
    const { timeDifferenceMs: difference } = this.#windows
    const { emittedTo } = this.final
    const to = closeTime - difference - 1
    return to < 0 ? undefined : { from: emittedTo === -1 ? 0 : Math.max(0, emittedTo - difference), to }
  }

  #processLate(record: StreamRecord<K, V>, closeTime: number): void {
    const { timestamp, key } = record
    const difference = this.#windows.timeDifferenceMs
    const starts = new Set<number>()
    /**
     * `left` is the aggregate of the latest window that ends before the record, and `right` is the aggregate of a
     * window that contains the record.
     */
    let left: ValueAndTimestamp<VOut> | undefined
    let right: ValueAndTimestamp<VOut> | undefined
    let previousTime: number | undefined
    let hasLeft = false
    let hasRight = false

    for (const [start, found] of this.store.backwardFetch(
      key,
      Math.max(0, timestamp - 2 * difference),
      timestamp + 1
    )) {
      starts.add(start)
      const end = start + difference
      if (start === timestamp + 1) hasRight = true
      else if (end > timestamp) {
        right ??= found
        this.#change(record, start, found, closeTime)
      } else if (end === timestamp) {
        hasLeft = true
        this.#change(record, start, found, closeTime)
        // Another record with the same timestamp has already created the windows.
        if (found.timestamp >= timestamp) return
        previousTime = found.timestamp
      } else {
        left = found
        previousTime = found.timestamp
        break
      }
    }

    // Create the missing windows: the window after the previous record, and the windows before and after this record.
    if (previousTime !== undefined && !starts.has(previousTime + 1) && previousTime + 1 + difference >= timestamp)
      this.#change(record, previousTime + 1, undefined, closeTime)
    if (!hasLeft) {
      const isNear = previousTime !== undefined && timestamp - difference <= previousTime
      const base = isNear && left !== undefined ? { value: left.value, timestamp } : undefined
      this.#change(record, timestamp - difference, base, closeTime)
    }
    if (!hasRight) this.#copyRight(record, right)
  }

  /** Windows that would start before time 0 are combined into one window that starts at 0. */
  #processEarly(record: StreamRecord<K, V>, closeTime: number): void {
    const { timestamp, key } = record
    const starts = new Set<number>()
    let combined: ValueAndTimestamp<VOut> | undefined
    let right: ValueAndTimestamp<VOut> | undefined
    let previousTime: number | undefined
    for (const [start, found] of this.store.fetch(key, 0, timestamp + 1)) {
      starts.add(start)
      if (start === 0) {
        combined = found
        if (found.timestamp < timestamp) previousTime = found.timestamp
      } else if (start <= timestamp) {
        right = found
        this.#change(record, start, found, closeTime)
      }
    }
    if (right === undefined && combined !== undefined && combined.timestamp > timestamp) right = combined
    if (!starts.has(timestamp + 1)) this.#copyRight(record, right)
    if (previousTime !== undefined && !starts.has(previousTime + 1))
      this.#change(record, previousTime + 1, undefined, closeTime)
    this.#change(record, 0, combined, closeTime)
  }

  #change(
    record: StreamRecord<K, V>,
    start: number,
    found: ValueAndTimestamp<VOut> | undefined,
    closeTime: number
  ): void {
    const window = { start, end: start + this.#windows.timeDifferenceMs }
    if (window.end >= closeTime) this.update(record, window, found)
    else this.context.dropped(`its window from ${window.start} to ${window.end} is closed`, 'late')
  }

  /** Creates the window that starts right after the record, from the aggregate of the later records in `right`. */
  #copyRight(record: StreamRecord<K, V>, right: ValueAndTimestamp<VOut> | undefined): void {
    if (right === undefined || right.timestamp <= record.timestamp) return
    const start = record.timestamp + 1
    const window = { start, end: start + this.#windows.timeDifferenceMs }
    this.keep(record, window, right.value, { timestamp: right.timestamp, oldValue: null })
  }
}

/** Only windows with an end can emit on close. */
export function canEmitFinal(windows: FixedWindows): boolean {
  return windows instanceof TimeWindows
}
