// Session window aggregations. A record merges all sessions of its key that are within the inactivity gap.

import { type SessionWindows, Windowed } from '../dsl/windows.ts'
import { requireSynchronous } from '../errors.ts'
import { hasHeaders, plainSessions } from '../state/plain-values.ts'
import type { SessionStore } from '../state/session-store.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import type { Aggregation } from './aggregate.ts'
import { CloseTime, type Grace } from './close-time.ts'
import { type Change, noHeaders, StreamRecord } from './record.ts'
import { type TableOperator, type TableView, taskContext } from './table.ts'
import type { Processor, ProcessorContext, TaskContext, TimedProcessor } from './types.ts'
import { FinalResults } from './window-aggregate.ts'

export interface SessionAggregateOptions<K, V, VOut> extends Aggregation<K, V, VOut> {
  readonly store: StoreBuilder<SessionStore<K, VOut>>
  readonly merge: (key: K, a: VOut | null, b: VOut) => VOut | null
  readonly grace: Grace
  readonly emitsFinal: boolean
}

export class SessionAggregate<K, V, VOut> implements TableOperator<Windowed<K>, VOut> {
  readonly #windows: SessionWindows
  readonly #options: SessionAggregateOptions<K, V, VOut>
  #sendsOld = false

  constructor(windows: SessionWindows, options: SessionAggregateOptions<K, V, VOut>) {
    this.#windows = windows
    this.#options = options
  }

  get emitsFinal(): boolean {
    return this.#options.emitsFinal
  }

  stores(): readonly StoreBuilder[] {
    return [this.#options.store]
  }

  sendOldValues(): boolean {
    this.#sendsOld = true
    return true
  }

  view(): TableView<Windowed<K>, VOut> {
    const { name } = this.#options.store
    return {
      storeNames: [name],
      open(context) {
        const store = plainSessions<K, VOut>(context.getStateStore(name))
        const get = ({ key, window }: Windowed<K>) => {
          const value = store.fetchSession(key, window.start, window.end)
          return value === undefined ? undefined : { value, timestamp: window.end }
        }
        return { isVersioned: false, get, getAsOf: get }
      }
    }
  }

  get(): Processor {
    return new SessionProcessor(this.#windows, this.#options, this.#sendsOld)
  }
}

class SessionProcessor<K, V, VOut> implements TimedProcessor {
  readonly #windows: SessionWindows
  readonly #options: SessionAggregateOptions<K, V, VOut>
  readonly #sendsOld: boolean
  #context!: TaskContext<Windowed<K>, Change<VOut>>
  #store!: SessionStore<K, VOut>
  #final!: FinalResults
  #time!: CloseTime
  #isCached = false

  constructor(windows: SessionWindows, options: SessionAggregateOptions<K, V, VOut>, sendsOld: boolean) {
    this.#windows = windows
    this.#options = options
    this.#sendsOld = sendsOld
  }

  init(given: ProcessorContext): void {
    const { store, grace, emitsFinal } = this.#options
    const context = taskContext(given)
    const own = given.getStateStore(store.name)
    this.#context = context
    this.#store = plainSessions(own)
    this.#final = new FinalResults(context, store.name)
    const { emittedTo } = this.#final
    this.#time = new CloseTime(
      context,
      store.name,
      grace,
      emittedTo < 0 ? -1 : emittedTo + this.#windows.inactivityGapMs
    )
    if (emitsFinal) return
    this.#isCached = this.#store.listen((session, newValue, oldValue) =>
      context.forward(
        this.#change(session, { newValue, oldValue }, hasHeaders(own) ? noHeaders : context.record.headers)
      )
    )
  }

  process(given: StreamRecord) {
    const record = given as StreamRecord<K, V>
    if (record.key === null) return this.#context.dropped('it has no key')
    this.#advance(record.timestamp, record.headers, () => this.#collect(record))
  }

  advanceTime(streamTime: number): void {
    this.#advance(streamTime, noHeaders, undefined)
  }

  get #closeTime(): number {
    return this.#time.value - this.#windows.inactivityGapMs
  }

  #advance(time: number, headers: StreamRecord['headers'], update: (() => void) | undefined): void {
    this.#time.advance(time)
    const closeTime = this.#closeTime
    const from = Math.max(0, this.#final.emittedTo)
    if (!this.#options.emitsFinal || closeTime <= from) update?.()
    else this.#final.emit(closeTime, this.#results(from, closeTime - 1, headers), update)
  }

  *#results(from: number, to: number, headers: StreamRecord['headers']): Generator<StreamRecord> {
    for (const [session, newValue] of this.#store.endingWithin(from, to))
      yield this.#change(session, { newValue, oldValue: null }, headers)
  }

  #collect({ key, value, timestamp }: StreamRecord<K, V>) {
    const { initialize, add, merge } = this.#options
    const gap = this.#windows.inactivityGapMs
    const found = [...this.#store.findSessions(key, timestamp - gap, timestamp + gap)]
    let aggregate = initialize()
    let [start, end] = [timestamp, timestamp]
    for (const [{ window }, known] of found) {
      aggregate = requireSynchronous(merge(key, aggregate, known))
      start = Math.min(start, window.start)
      end = Math.max(end, window.end)
    }
    if (end < this.#closeTime) return this.#context.dropped(`its session from ${start} to ${end} is closed`, 'late')
    // If the aggregator or serializer fails, the record may be skipped, so no session is removed until both have
    // succeeded.
    aggregate = add(key, value, aggregate)
    const session = new Windowed(key, { start, end })
    this.#store.put(session, aggregate, () => {
      if (start !== timestamp || end !== timestamp) {
        for (const [merged] of found) this.#remove(merged)
      }
    })
    this.#forward(session, { newValue: aggregate, oldValue: null })
  }

  #remove(session: Windowed<K>): void {
    const { key, window } = session
    // The old value is read again, because the aggregator may have mutated the value that was read earlier.
    const old = this.#sendsOld && !this.#isCached ? this.#store.fetchSession(key, window.start, window.end) : undefined
    this.#store.remove(session)
    this.#forward(session, { newValue: null, oldValue: old ?? null })
  }

  #forward(session: Windowed<K>, values: Omit<Change<VOut>, 'isLatest'>): void {
    if (!this.#options.emitsFinal && !this.#isCached) this.#context.forward(this.#change(session, values, noHeaders))
  }

  #change(
    session: Windowed<K>,
    { newValue, oldValue }: Omit<Change<VOut>, 'isLatest'>,
    headers: StreamRecord['headers']
  ): StreamRecord<Windowed<K>, Change<VOut>> {
    const change = { newValue, oldValue: this.#sendsOld ? oldValue : null, isLatest: true }
    return new StreamRecord(session, change, session.window.end, headers)
  }
}
