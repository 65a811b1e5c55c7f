// Stream-stream joins: each side stores its records as long as matches may arrive, and looks for matches in the other
// side's store.
import { assert } from '@odradek/base'
import { requireSynchronous } from '../../errors.ts'
import type { JoinSide, OuterJoinStore } from '../../state/outer-join-store.ts'
import type { StoreBuilder } from '../../state/state-store.ts'
import type { WindowStore } from '../../state/window-store.ts'
import { ObservedTime } from '../observed-time.ts'
import { noHeaders, StreamRecord } from '../record.ts'
import { taskContext } from '../table.ts'
import type { Processor, ProcessorContext, TaskContext, TimedProcessor } from '../types.ts'

export type Joiner<VLeft, VRight, VOut, K = unknown> = (left: VLeft, right: VRight, key: K) => VOut
type AnyJoiner = Joiner<unknown, unknown, unknown>

/** Stores each record after the search for its matching records. */
export function storeForJoin(store: StoreBuilder<WindowStore<unknown, unknown>>): {
  get(): Processor
  stores(): StoreBuilder[]
} {
  return {
    stores: () => [store],
    get() {
      let context: TaskContext
      let kept: WindowStore<unknown, unknown>
      return {
        init(given) {
          context = taskContext(given)
          kept = given.getStateStore(store.name)
        },
        process(record) {
          context.forward(record)
          // A paused self-join may still be reading this store.
          if (record.key !== null)
            context.afterForwarded(() => kept.put(record.key, record.value, record.timestamp, record.headers))
        }
      }
    }
  }
}

/** A scan for unmatched records stops after this many records whose windows are still open on both sides. */
const OPEN_RECORDS_MAX = 100

/** The common state of both sides of an outer join: the stream time, and the next check for unmatched records. */
class SharedTime {
  streamTime = -1
  oldestUnmatched = Number.POSITIVE_INFINITY
  nextCheckMs = 0
}

export interface StreamJoinOptions {
  readonly windows: Readonly<Record<'beforeMs' | 'afterMs' | 'sizeMs' | 'graceMs', number>>
  readonly joiner: AnyJoiner
  /** Whether records of each side are forwarded without a match. */
  readonly outer: Readonly<Record<JoinSide, boolean>>
  readonly stores: Readonly<Record<JoinSide, StoreBuilder<WindowStore<unknown, unknown>>>>
  readonly unmatched: StoreBuilder<OuterJoinStore<unknown, unknown, unknown>> | undefined
}

export class StreamJoin {
  readonly options: StreamJoinOptions
  readonly #times = new Map<string, SharedTime>()

  constructor(options: StreamJoinOptions) {
    this.options = options
  }

  side(side: JoinSide): { get(): Processor; stores(): StoreBuilder[] } {
    const { stores, unmatched } = this.options
    const other = stores[side === 'left' ? 'right' : 'left']
    return {
      stores: () => (unmatched === undefined ? [other] : [other, unmatched]),
      get: () =>
        new JoinProcessor(
          this.options,
          side,
          (task) => this.#sharedTime(task),
          (task) => this.#times.delete(task)
        )
    }
  }

  #sharedTime(task: string): SharedTime {
    let time = this.#times.get(task)
    if (time === undefined) {
      time = new SharedTime()
      this.#times.set(task, time)
    }
    return time
  }
}

/** Derives the records that still wait for a match from the window stores. Yields after each record. */
export function* fillUnmatched(join: StreamJoinOptions, context: TaskContext): Generator<void> {
  const { windows, outer, stores } = join
  assert(join.unmatched !== undefined, 'only a join with a store of unmatched records is filled')
  const unmatched = context.getStateStore<OuterJoinStore<unknown, unknown, unknown>>(join.unmatched.name)
  const open = (side: JoinSide) => context.getStateStore<WindowStore<unknown, unknown>>(stores[side].name)
  const sides = {
    left: { own: open('left'), other: open('right'), beforeMs: windows.beforeMs, afterMs: windows.afterMs },
    right: { own: open('right'), other: open('left'), beforeMs: windows.afterMs, afterMs: windows.beforeMs }
  }
  const isOpen = (side: JoinSide, time: number): boolean =>
    time + sides[side].afterMs + windows.graceMs >= context.currentStreamTimeMs()
  const isUnmatched = (side: JoinSide, key: unknown, time: number): boolean => {
    const { own, other, beforeMs, afterMs } = sides[side]
    const [match] = other.fetch(key, Math.max(0, time - beforeMs), Math.max(0, time + afterMs))
    return match === undefined && !own.isExpired(time)
  }

  for (const { key, timestamp, side } of unmatched.all()) {
    if (isOpen(side, timestamp) || !isUnmatched(side, key, timestamp)) unmatched.delete(key, timestamp, side)
    yield
  }
  for (const side of ['left', 'right'] as const) {
    for (const [{ key, window }, value] of outer[side] ? sides[side].own.inAnyOrder() : []) {
      const timestamp = window.start
      if (isOpen(side, timestamp) && isUnmatched(side, key, timestamp)) unmatched.add({ key, timestamp, side, value })
      yield
    }
  }
}

class JoinProcessor implements TimedProcessor {
  readonly #options: StreamJoinOptions
  readonly #side: JoinSide
  readonly #otherSide: JoinSide
  readonly #sharedTime: (task: string) => SharedTime
  readonly #forget: (task: string) => void
  readonly #beforeMs: number
  readonly #afterMs: number
  #context!: TaskContext
  #time!: SharedTime
  /** This side's share of the stream time, which only matters for unmatched records. */
  #observed: ObservedTime | undefined
  #others!: WindowStore<unknown, unknown>
  #unmatched: OuterJoinStore<unknown, unknown, unknown> | undefined

  constructor(
    options: StreamJoinOptions,
    side: JoinSide,
    headTimestamp: (task: string) => SharedTime,
    forget: (task: string) => void
  ) {
    const { beforeMs, afterMs } = options.windows
    this.#options = options
    this.#side = side
    this.#otherSide = side === 'left' ? 'right' : 'left'
    this.#sharedTime = headTimestamp
    this.#forget = forget
    this.#beforeMs = side === 'left' ? beforeMs : afterMs
    this.#afterMs = side === 'left' ? afterMs : beforeMs
  }

  init(context: ProcessorContext): void {
    const { stores, unmatched } = this.#options
    this.#context = taskContext(context)
    this.#time = this.#sharedTime(context.taskId)
    this.#others = context.getStateStore(stores[this.#otherSide].name)
    this.#unmatched = unmatched === undefined ? undefined : context.getStateStore(unmatched.name)
    this.#observed = unmatched && new ObservedTime(this.#context, unmatched.name, { optional: true })
    this.#time.streamTime = Math.max(this.#time.streamTime, this.#observed?.value ?? -1)
    if (unmatched !== undefined && this.#side === 'left' && this.#context.emitIntervalMs > 0) this.#scheduleScans()
  }

  /** Records start at most one scan per interval, and the record that closes a window may be the last one. */
  #scheduleScans(): void {
    let scannedTime = -1
    this.#context.schedule(this.#context.emitIntervalMs, 'WALL_CLOCK_TIME', () => {
      if (this.#time.streamTime === scannedTime) return
      scannedTime = this.#time.streamTime
      this.advanceTime(-1)
    })
  }

  process(record: StreamRecord) {
    const { key, value, timestamp } = record
    const time = this.#time
    const isOuter = this.#options.outer[this.#side]
    this.#advance(timestamp)
    if (isOuter && key === null && value !== null)
      return this.#context.forward(record.withValue(this.#join(value, null, key)))
    if (key === null || value === null) return this.#context.dropped('it has no key or no value')
    const isEmitDue = timestamp === time.streamTime && this.#isEmitDue()
    this.#context.runLoop(isEmitDue ? this.#emitUnmatched(record) : this.#joinMatches(record), key)
  }

  advanceTime(streamTime: number): void {
    this.#advance(streamTime)
    // No later call may follow the last watermark.
    if (streamTime < 0) this.#time.nextCheckMs = 0
    // Force a scan. `oldestUnmatched` may refer to the last record of the store, and no later record will repeat the
    // scan.
    this.#time.oldestUnmatched = Number.POSITIVE_INFINITY
    if (this.#isEmitDue()) this.#context.runLoop(this.#emitUnmatched(undefined))
  }

  #advance(timestamp: number): void {
    this.#observed?.advance(timestamp)
    this.#time.streamTime = Math.max(this.#time.streamTime, this.#observed?.value ?? timestamp)
  }

  /** Yields only between matches, so that a single match needs no clock read. */
  *#joinMatches(record: StreamRecord): Generator<void> {
    const { key, value, timestamp } = record
    const time = this.#time
    const isOuter = this.#options.outer[this.#side]
    const to = Math.max(0, timestamp + this.#afterMs)
    let hasMatch = false
    for (const [otherTime, other] of this.#others.fetch(key, Math.max(0, timestamp - this.#beforeMs), to)) {
      if (hasMatch) yield
      hasMatch = true
      // The joiner runs first, so that the other record stays unmatched if the joiner fails and this record is skipped.
      const joined = this.#join(value, other, key)
      this.#unmatched?.delete(key, otherTime, this.#otherSide)
      this.#context.forward(record.withValue(joined).withTimestamp(Math.max(timestamp, otherTime)))
    }
    if (hasMatch || !isOuter) return
    // A matching record may still arrive while the window is open.
    if (this.#unmatched === undefined || to + this.#options.windows.graceMs < time.streamTime)
      this.#context.forward(record.withValue(this.#join(value, null, key)))
    else {
      time.oldestUnmatched = Math.min(time.oldestUnmatched, timestamp)
      this.#unmatched.add({ key, timestamp, side: this.#side, value })
    }
  }

  close(): void {
    this.#forget(this.#context.taskId)
  }

  #join(own: unknown, other: unknown, key: unknown, side = this.#side): unknown {
    const { joiner } = this.#options
    return requireSynchronous(side === 'left' ? joiner(own, other, key) : joiner(other, own, key))
  }

  #isEmitDue(): boolean {
    const time = this.#time
    if (this.#unmatched === undefined) return false
    // `oldestUnmatched` is Infinity after a restart, because the oldest record is then unknown.
    if (
      time.oldestUnmatched < Number.POSITIVE_INFINITY &&
      time.oldestUnmatched + this.#afterMs + this.#options.windows.graceMs >= time.streamTime
    )
      return false
    const now = this.#context.currentSystemTimeMs()
    const intervalMs = this.#context.emitIntervalMs
    // If the wall clock was set back, the check must not be postponed.
    if (now < time.nextCheckMs && now >= time.nextCheckMs - intervalMs) return false
    time.nextCheckMs = now + intervalMs
    return true
  }

  /** Forwards the unmatched records whose windows have closed, oldest first, and then joins `record`. */
  *#emitUnmatched(record: StreamRecord | undefined): Generator<void> {
    const time = this.#time
    const store = this.#unmatched as OuterJoinStore<unknown, unknown, unknown>
    const { windows, outer } = this.#options
    const closeTime = time.streamTime - windows.graceMs
    const shortestMs = Math.min(outer.left ? windows.afterMs : Infinity, outer.right ? windows.beforeMs : Infinity)

    time.oldestUnmatched = Number.POSITIVE_INFINITY
    const open = { left: false, right: false }
    let openCount = 0
    let previous: { key: unknown; timestamp: number; side: JoinSide } | undefined

    for (const unmatched of store.all()) {
      const { key, timestamp, side, value, raw } = unmatched
      time.oldestUnmatched = timestamp
      if (open.left && open.right) break
      if (timestamp + shortestMs >= closeTime && ++openCount > OPEN_RECORDS_MAX) break
      if (timestamp + (side === 'left' ? windows.afterMs : windows.beforeMs) >= closeTime) {
        open[side] = true
        yield
        continue
      }

      // The store keeps neither topic nor offset, so a failure of the joiner is reported under the name of the store.
      const from = { topic: store.name, partition: -1, offset: -1, timestamp, headers: noHeaders }
      let joined: StreamRecord | undefined
      this.#context.asRecord(from, raw, () => {
        joined = new StreamRecord(key, this.#join(value, null, key, side), timestamp, record?.headers ?? noHeaders)
      })
      if (joined !== undefined) this.#context.forward(joined)
      yield

      const isSame =
        previous !== undefined && previous.key === key && previous.timestamp === timestamp && previous.side === side
      if (previous !== undefined && !isSame) store.delete(previous.key, previous.timestamp, previous.side)
      previous = unmatched
    }

    if (previous !== undefined) store.delete(previous.key, previous.timestamp, previous.side)
    if (record !== undefined) yield* this.#joinMatches(record)
  }
}

/**
 * Joins a stream with itself using a single store. A record is joined with earlier records, with itself, and with later
 * records that arrived before it.
 */
export function selfJoin({ windows, joiner, stores }: StreamJoinOptions): {
  get(): Processor
  stores(): StoreBuilder[]
} {
  return {
    stores: () => [stores.left],
    get() {
      let context: TaskContext
      let store: WindowStore<unknown, unknown>
      let streamTime: ObservedTime
      const { beforeMs, afterMs, sizeMs, graceMs } = windows

      function* joinMatches(record: StreamRecord): Generator<void> {
        const { key, value, timestamp } = record
        const emit = (joined: unknown, at: number) =>
          context.forward(record.withValue(requireSynchronous(joined)).withTimestamp(at))
        const partners = (earlierMs: number, laterMs: number) =>
          store.fetch(key, Math.max(0, timestamp - earlierMs), Math.max(0, timestamp + laterMs))
        let isOwnDue = timestamp > streamTime.value - (sizeMs + graceMs) + 1
        const emitOwn = (): void => {
          if (isOwnDue) emit(joiner(value, value, key), timestamp)
          isOwnDue = false
        }

        for (const [time, other] of partners(beforeMs, afterMs))
          yield emit(joiner(value, other, key), Math.max(timestamp, time))
        for (const [time, other] of partners(afterMs, beforeMs)) {
          if (time > timestamp) emitOwn()
          yield emit(joiner(other, value, key), Math.max(timestamp, time))
        }
        emitOwn()
      }

      return {
        init(given) {
          context = taskContext(given)
          store = given.getStateStore(stores.left.name)
          streamTime = new ObservedTime(context, stores.left.name, { optional: true })
        },
        process(record) {
          const { key, value, timestamp } = record
          if (key === null || value === null) return context.dropped('it has no key or no value')
          streamTime.advance(timestamp)
          context.runLoop(joinMatches(record), key)
        }
      }
    }
  }
}
