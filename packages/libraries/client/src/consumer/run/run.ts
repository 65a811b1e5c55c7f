// Implements `run`. Handlers run concurrently, but in order within a lane, which is a partition or a key. A record is
// finished when its handler has succeeded or its dead letter has been written, and commits never skip an unfinished
// record. If a record exhausts its retries and there is no dead letter topic, the run rejects with its error, and the
// record stays uncommitted. `runBatch` differs only in that a handler takes several records at once (batches.ts).

import { type DurationInput, type InMs, isTimeObject } from '@odradek/base'
import { exactBackoffMs, rejectUnknownNames, TurnGate } from '@odradek/world'
import { closedError, timedOut } from '../../errors.ts'
import type { DeadLetterSender } from '../../failures/copies.ts'
import { describeRecord, Failures, type NextStep, PermanentError } from '../../failures/failures.ts'
import { withTimeLimit } from '../../failures/time-limit.ts'
import { warnAsConsumer } from '../../logging.ts'
import { EventLoopTurn } from '../../network/event-loop-turn.ts'
import { linked, sleep, unlessAborted } from '../../network/retry.ts'
import { SHUTDOWN_TIMEOUT_MS } from '../../network/shutdown-deadline.ts'
import { invalidConfig, withDurations } from '../../options.ts'
import { toTopicName } from '../../types.ts'
import type { PartitionState } from '../fetch/partition-state.ts'
import { reloadDeserializers } from '../fetch/preload.ts'
import { DECODED_BYTES_MAX } from '../fetch/record-bytes.ts'
import { type ConsumerRecord, copyRecord, snapshotRecord } from '../record.ts'
import { Batcher, type BatchLimits } from './batches.ts'
import type { ConsumerEngine, TakeOptions } from './engine.ts'
import { HandlerBacklog } from './handler-backlog.ts'
import { LinkedQueue } from './linked-queue.ts'
import { awaitSchema, HandlerOutages, INTERRUPTED, type Waiting, writeCopy } from './outages.ts'
import { PartitionSignals } from './partition-signals.ts'
import type { RetryTopicsRun } from './retry-topics.ts'
import type { RetryPolicy, RunOptions } from './run-options.ts'

export interface HandlerContext {
  /** Aborts when the run stops, when the partition is lost to another member, or when `timeoutMs` expires. */
  readonly signal: AbortSignal
  /** Starts at 1 and continues across retry topics. */
  readonly attempt: number
}

export type Handler<K, V> = (record: ConsumerRecord<K, V>, context: HandlerContext) => unknown

/** `records` is never empty. The batch succeeds or fails as a whole. */
export type BatchHandler<K, V> = (records: ConsumerRecord<K, V>[], context: HandlerContext) => unknown

export interface Batching<K, V> {
  readonly handler: BatchHandler<K, V>
  readonly limits: BatchLimits
}

/**
 * A retry policy with exponential backoff: the delay starts at `initialMs` and doubles with each retry, up to `maxMs`.
 */
export function backoff(
  retries: number,
  options: { initialMs?: DurationInput; maxMs?: DurationInput } = {}
): RetryPolicy & { delayMs(attempt: number): number } {
  rejectUnknownNames('backoff()', options, ['initialMs', 'maxMs'])
  if (typeof options !== 'object' || isTimeObject(options)) {
    throw invalidConfig(`backoff() takes { initialMs, maxMs } as its second argument, not ${options}`)
  }

  const { initialMs = 100, maxMs = Math.max(10_000, initialMs) } = withDurations('backoff()', options)
  for (const [name, ms] of Object.entries({ initialMs, maxMs })) {
    if (ms < 0) throw invalidConfig(`backoff(): ${name} must be at least 0, not ${ms}`)
  }

  return { retries, delayMs: (attempt) => exactBackoffMs({ initialMs, maxMs }, attempt - 2) }
}

interface Work<K, V> {
  readonly state: PartitionState
  readonly version: number
  readonly record: ConsumerRecord<K, V>
  readonly lane: Lane<K, V>
  batchMax: number | undefined
  /** Work that a stop has interrupted, and that continues for a limited time because later records are finished. */
  isResumed: boolean
  next: Work<K, V> | undefined
}

interface Lane<K, V> {
  readonly name: string
  /** Waiting work, in order; the first item may run. */
  readonly works: LinkedQueue<Work<K, V>>
  next: Lane<K, V> | undefined
}

/** One of the concurrent handlers, with its current work. */
interface Worker<K, V> {
  work: Work<K, V>
  /** All records of a batch of several, of which `work` is the first. */
  readonly batch?: readonly Work<K, V>[]
  /** In `runBatch`, the partitions of the records. */
  readonly states?: ReadonlySet<PartitionState>
  /** The number of the running attempt, or 0 between two attempts. */
  attempt: number
}

const POLL_MS = 1000
/** The time for resumed work, which also gets at most three quarters of a shutdown's time for handlers. */
const RESUMED_MS_MAX = 5000

/** True after a seek, or the loss of the partition. */
function isStale<K, V>({ state, version }: Work<K, V>): boolean {
  return state.isGone || state.version !== version
}

export async function runHandlers<K, V>(
  engine: ConsumerEngine<K, V>,
  handler: Handler<K, V> | Batching<K, V>,
  options: RunOptions,
  deadLetters: (() => DeadLetterSender) | undefined,
  retries?: RetryTopicsRun
): Promise<void> {
  const max = options.concurrency?.max ?? 1
  await new Runner(engine, handler, options, max, deadLetters, retries).run()
}

class Runner<K, V> {
  readonly #engine: ConsumerEngine<K, V>
  readonly #handler: Handler<K, V>
  readonly #batches: { readonly handler: BatchHandler<K, V>; readonly batcher: Batcher } | undefined
  readonly #options: InMs<RunOptions>
  readonly #max: number
  readonly #usesRecordsAgain: boolean
  readonly #failures: Failures
  readonly #outages: HandlerOutages
  readonly #retries: RetryTopicsRun | undefined
  readonly #stop = new AbortController()
  /** Ends resumed work. */
  readonly #stopResumed = new AbortController()
  #resumedUntilMs = Infinity
  /** The partitions whose revocation has used up its time for queued records. */
  readonly #overdue = new WeakSet<PartitionState>()
  readonly #lanes = new Map<string, Lane<K, V>>()
  readonly #ready = new LinkedQueue<Lane<K, V>>()
  /** Lanes of paused partitions. */
  readonly #held = new Set<Lane<K, V>>()
  readonly #running = new Set<Worker<K, V>>()
  readonly #signals = new PartitionSignals()
  readonly #backlog: HandlerBacklog
  readonly #turn: EventLoopTurn
  readonly #gate: TurnGate
  #failure: { readonly error: unknown } | undefined
  #idle: (() => void)[] = []
  #signalDemand: (() => void) | undefined

  constructor(
    engine: ConsumerEngine<K, V>,
    handler: Handler<K, V> | Batching<K, V>,
    given: RunOptions,
    max: number,
    deadLetters: (() => DeadLetterSender) | undefined,
    retries: RetryTopicsRun | undefined
  ) {
    const options = withDurations('run()', given)
    this.#engine = engine
    if (typeof handler === 'function') {
      this.#handler = withTimeLimit(engine.world, 'handler', handler, options.timeoutMs)
    } else {
      const limited = withTimeLimit(engine.world, 'handler', handler.handler, options.timeoutMs)
      this.#handler = (record, context) => limited([record], context)
      this.#batches = { handler: limited, batcher: new Batcher(engine.world, handler.limits, () => this.#dispatch()) }
    }
    this.#options = options
    this.#max = max
    this.#usesRecordsAgain = [options.retry, options.deadLetter, options.isOutage].some((each) => each !== undefined)
    this.#outages = new HandlerOutages(engine, options)
    this.#backlog = new HandlerBacklog(Math.max(max, engine.maxPollRecords))
    this.#turn = new EventLoopTurn(engine.world, () => this.#signalDemand?.())
    this.#gate = new TurnGate(engine.world.turnBudget, () => this.#continueAfterYield())
    this.#failures = new Failures({
      ...options,
      world: engine.world,
      groupId: engine.groupId,
      loggerName: 'odradek.client.Consumer',
      retries,
      createSender: deadLetters
    })
    this.#retries = retries
  }

  async run(): Promise<void> {
    const { signal, endTimeoutMs = SHUTDOWN_TIMEOUT_MS } = this.#options
    this.#engine.closing.runTimeoutMs = this.#options.endTimeoutMs

    const onAbort = (): void => this.#stop.abort(signal?.reason)
    this.#stop.signal.addEventListener('abort', () => this.#onStop(), { once: true })
    if (signal?.aborted) onAbort()
    else signal?.addEventListener('abort', onAbort, { once: true })

    this.#engine.setDrain((states, limitMs) => {
      const revoked = new Set(states)
      return this.#drain((state) => revoked.has(state), limitMs)
    })

    const unwatch = this.#engine.work.watch(() =>
      [...this.#running]
        .filter(({ attempt }) => attempt > 0 || this.#stop.signal.aborted)
        .map(({ work: { record }, batch, attempt }) => ({
          kind: batch ? `handler of ${batch.length} records` : attempt > 0 ? 'handler' : 'failed record',
          topic: record.topic,
          partition: record.partition,
          offset: record.offset,
          attempt
        }))
    )

    // The shutdown begins with the signal, even if the last poll is still waiting for a listener.
    const polling = this.#poll()
    await unlessAborted(polling, this.#stop.signal).catch(() => {})

    this.#stop.abort(closedError())
    signal?.removeEventListener('abort', onAbort)

    // Let the running handlers finish, commit their records, and leave the group.
    const shutdown = this.#engine.beginShutdown('Ending the run', endTimeoutMs)
    const { clock, timers } = this.#engine.world
    const resumedMs = Math.min(RESUMED_MS_MAX, shutdown.workMs * 0.75)
    this.#resumedUntilMs = clock.monotonicMs() + resumedMs
    const resumedTimer = timers.schedule(resumedMs, () => this.#endResumed())
    try {
      await this.#end(polling, shutdown.workMs)
      this.#retries?.close()
      await this.#engine.commitFinished(shutdown).catch((error) => this.#fail(error))
      await this.#engine.unsubscribe(shutdown).catch((error) => this.#fail(error))
      await this.#failures.close(shutdown.leftMs)
    } finally {
      resumedTimer.cancel()
      shutdown.done(this.#engine.isClosing() ? undefined : 'The last offsets may not be committed')
      unwatch()
      this.#engine.setDrain(undefined)
      this.#engine.closing.runTimeoutMs = undefined
    }

    if (this.#failure !== undefined) throw this.#failure.error
  }

  async #poll(): Promise<void> {
    while (!this.#stop.signal.aborted && !this.#engine.isClosing()) await this.#runOnce()
  }

  #onStop(): void {
    this.#signals.abortAll(this.#stop.signal.reason)
    this.#dropQueuedExceptGaps(() => true)
  }

  #endResumed(): void {
    this.#stopResumed.abort(this.#stop.signal.reason)
    const resumed = new Set(this.#queued().flatMap(({ state, isResumed }) => (isResumed ? state : [])))
    this.#forgetQueued(({ state }) => resumed.has(state))
    this.#checkIdle()
  }

  async #end(polling: Promise<void>, workMs: number): Promise<void> {
    const drained = polling.then(() => this.#drain(() => true, workMs))
    if (await this.#engine.closing.awaitHandlers(drained, workMs)) return

    // A run that `close` has stopped still resolves.
    this.#engine.abandon('Ending the run')
    this.#forgetQueued(() => true)
    this.#endResumed()
    if (!this.#engine.isClosing() && this.#inProgress().some(({ isResumed }) => !isResumed))
      this.#fail(timedOut(`Ending ${this.#running.size} handlers that still run`, workMs))
    this.#signals.abortAll(this.#stop.signal.reason)
    this.#running.clear()
    this.#checkIdle()
    await polling
  }

  async #runOnce(): Promise<void> {
    const hadIdleHandler = this.#hasIdleHandler
    this.#backlog.markBlocked(hadIdleHandler)
    try {
      const { records, taken } = await this.#engine.take({
        timeoutMs: POLL_MS,
        signal: this.#stop.signal,
        ...this.#demand(hadIdleHandler),
        bytesMax: Math.max(DECODED_BYTES_MAX, this.#batches?.batcher.limits.maxBytes ?? 0) - this.#backlog.bytes,
        until: () => (!hadIdleHandler && this.#hasIdleHandler) || [...this.#held].some((lane) => !this.#isHeld(lane))
      })
      for (const { state, from, to } of taken) this.#enqueue(state, records.slice(from, to))
      // A handled record holds its deserialized value, so this array must not keep it alive during the wait below.
      records.length = 0
      this.#signals.abortLost()
      this.#outages.interruptUnwanted()
      const rest = taken.length > 0 && this.#waitForDemand()
      this.#dispatch()
      if (rest) await rest
    } catch (error) {
      if (!this.#stop.signal.aborted) this.#fail(error)
    }
  }

  /**
   * An idle batch handler waits for its batch to fill, so one partition may exceed its share of the backlog. Records
   * behind a running batch may be unable to start, so `maxBytes` would not limit them.
   */
  #demand(hasIdleHandler: boolean): Pick<TakeOptions, 'max' | 'partitionLimit'> {
    if (this.#batches !== undefined && hasIdleHandler) {
      const { maxRecords } = this.#batches.batcher.limits
      const max = this.#engine.maxPollRecords
      const isBusy = (state: PartitionState) => [...this.#running].some(({ states }) => states?.has(state))
      const limit = (state: PartitionState) => (maxRecords > max && isBusy(state) ? max : maxRecords)
      return { max, partitionLimit: (state) => limit(state) - state.waitingCount }
    }
    const isUrgent = hasIdleHandler && this.#options.concurrency?.by === 'key'
    return { max: Number.POSITIVE_INFINITY, partitionLimit: this.#backlog.capacities(isUrgent) }
  }

  /**
   * Resolves when the handlers need more records, or at the end of this event loop iteration. Fast handlers finish
   * before then, which avoids the timer and listeners of a waiting poll.
   */
  #waitForDemand(): Promise<void> {
    return new Promise((resolve) => {
      this.#signalDemand = resolve
      this.#turn.mark()
    })
  }

  #wake(): void {
    this.#signalDemand?.()
    this.#engine.wake()
  }

  #enqueue(state: PartitionState, records: readonly ConsumerRecord<K, V>[]): void {
    const common = this.#options.concurrency?.by === 'key' ? undefined : this.#lane(state, null)
    const { version, unfinished } = state
    for (let at = 0; at < records.length; at++) {
      const record = records[at]
      const lane = common ?? this.#lane(state, record.rawKey)
      unfinished.add(record.offset)
      const work = { state, version, record, lane, batchMax: undefined, isResumed: false, next: undefined }
      lane.works.push(work)
      this.#backlog.add(work)
    }
  }

  #lane(state: PartitionState, key: Buffer | null): Lane<K, V> {
    const name = key === null ? state.key : `${state.key}/${key.toString('latin1')}`
    let lane = this.#lanes.get(name)
    if (lane === undefined) {
      lane = { name, works: new LinkedQueue(), next: undefined }
      this.#lanes.set(name, lane)
      this.#ready.push(lane)
    }
    return lane
  }

  #isHeld(lane: Lane<K, V>): boolean {
    const work = lane.works.first
    if (work === undefined || work.state.isGone) return false
    return work.state.isPaused || this.#retries?.holds(work.state, work.record, this.#engine.wake) === true
  }

  get #hasIdleHandler(): boolean {
    return this.#running.size < this.#max && !this.#gate.isWaiting
  }

  /** Records stay in their lanes during a yield, so pauses, seeks and rebalances apply to them as to all queued work. */
  #mustYield(): boolean {
    return this.#ready.first !== undefined && this.#gate.mustWait()
  }

  #continueAfterYield(): void {
    this.#dispatch()
    if (this.#hasIdleHandler) this.#wake()
    this.#checkIdle()
  }

  #dispatch(): void {
    for (const lane of this.#held) {
      if (!this.#isHeld(lane) && this.#held.delete(lane)) this.#ready.push(lane)
    }
    while (this.#hasIdleHandler && !this.#mustYield()) {
      const works = this.#batches && this.#takeBatch(this.#batches.batcher)
      const work = works === undefined ? this.#takeWork() : works.at(0)
      if (work === undefined) return
      const batch = works !== undefined && works.length > 1 ? works : undefined
      const worker = { work, batch, states: works && new Set(works.map(({ state }) => state)), attempt: 1 }
      this.#running.add(worker)
      this.#engine.closing.runHandlers(() => (batch ? this.#runBatch(worker, batch) : this.#runWorker(worker)))
    }
  }

  /** Like `#takeWork`, this removes the lanes of the returned work from `#ready` until its handler has finished. */
  #takeBatch(batcher: Batcher): Work<K, V>[] {
    for (const { works } of this.#ready.toArray()) {
      for (; works.first !== undefined && isStale(works.first); works.shift()) this.#backlog.remove(works.first)
    }
    for (const lane of this.#ready.remove((each) => each.works.first === undefined || this.#isHeld(each))) {
      if (lane.works.first === undefined) this.#lanes.delete(lane.name)
      else this.#held.add(lane)
    }

    const batch = batcher.next(this.#dueWork(), ({ state }) => state.isLeaving || this.#stop.signal.aborted)
    if (batch.length === 0) return batch

    for (const work of batch) {
      work.lane.works.shift()
      work.state.deletedPosition = undefined
      this.#backlog.remove(work)
    }
    const lanes = new Set(batch.map(({ lane }) => lane))
    this.#ready.remove((lane) => lanes.has(lane))
    this.#wake()
    return batch
  }

  /** The work of the ready lanes, in each lane up to the first retry that is not due. */
  *#dueWork(): Generator<Work<K, V>> {
    for (let lane = this.#ready.first; lane !== undefined; lane = lane.next) {
      for (let work = lane.works.first; work !== undefined; work = work.next) {
        if ((this.#retries?.waitMs(work.record) ?? 0) > 0) break
        yield work
      }
    }
  }

  async #runBatch(worker: Worker<K, V>, batch: readonly Work<K, V>[]): Promise<void> {
    const lanes = new Set(batch.map(({ lane }) => lane))
    const signals = Array.from(worker.states ?? [], (state) => this.#signals.next(state))
    if (batch.some(({ isResumed }) => isResumed)) signals.push(this.#stopResumed.signal)
    const { controller, unlink } = linked(...signals)
    try {
      // A handler that throws at once is awaited too, so that splitting does not recurse.
      const call = () => this.#callBatch(batch, controller.signal)
      try {
        await call()
      } catch (error) {
        if (controller.signal.aborted || !this.#outages.isOutage(error)) throw error
        await this.#outlast(worker, error, controller.signal, call)
      }
      for (const work of batch) {
        if (!isStale(work)) work.state.unfinished.finish(work.record.offset)
      }
      for (const lane of lanes) this.#release(lane)
    } catch (error) {
      // The worker ends first, so that `#split` can delete the lanes that it empties.
      this.#running.delete(worker)
      this.#split(batch, lanes, error)
    }
    unlink()
    this.#endWorker(worker)
  }

  /** The handler receives copies, because a failed batch is handled again. */
  async #callBatch(batch: readonly Work<K, V>[], signal: AbortSignal): Promise<unknown> {
    const retries = this.#retries
    const own = batch.map(({ record }) => record).filter((record) => !retries?.isForeign(record))
    if (own.length === 0) return undefined

    const records = own.map(copyRecord).map((record) => retries?.withOriginalTimestamp(record) ?? record)
    const attempt = 1 + own.reduce((most, record) => Math.max(most, retries?.attemptsBefore(record) ?? 0), 0)
    const { closing } = this.#engine
    closing.isInHandler = true
    try {
      return this.#batches?.handler(records, { signal, attempt })
    } finally {
      closing.isInHandler = false
    }
  }

  /** Returns a failed batch to the front of its lanes, to be handled in halves unless the cause was an outage. */
  #split(batch: readonly Work<K, V>[], lanes: ReadonlySet<Lane<K, V>>, error: unknown): void {
    const isStopped = this.#stop.signal.aborted
    const isOutage = error === INTERRUPTED
    if (!isStopped && !isOutage && batch.some(({ batchMax }) => batchMax === undefined)) {
      const what = `a batch of ${batch.length} records, starting with ${describeRecord(batch[0].record)}`
      warnAsConsumer(this.#engine, `The handler failed for ${what}: it is handled again in smaller batches`, error)
    }

    for (const work of batch.toReversed()) {
      if (!isOutage) work.batchMax = Math.ceil(batch.length / 2)
      work.lane.works.unshift(work)
      this.#backlog.add(work)
    }
    for (const lane of [...lanes].reverse()) this.#ready.unshift(lane)

    if (isOutage) {
      // The records that are left to the next owner must not start again, and later ones must not overtake them.
      const firsts = new Map<PartitionState, number>()
      for (const { state, record } of batch.filter((work) => this.#isUnwanted(work) && !isStale(work)))
        firsts.set(state, Math.min(record.offset, firsts.get(state) ?? Infinity))
      this.#forgetQueued(({ state, record }) => record.offset >= (firsts.get(state) ?? Infinity))
    } else if (isStopped) {
      for (const lane of lanes) this.#markResumed(lane)
      if (this.#stopResumed.signal.aborted) this.#endResumed()
    }
    if (isStopped || batch.some(({ state }) => state.isLeaving)) {
      this.#dropQueuedExceptGaps((state) => isStopped || state.isLeaving)
    }
  }

  #markResumed(lane: Lane<K, V>): void {
    for (let work = lane.works.first; work !== undefined; work = work.next) work.isResumed = true
  }

  #takeWork(): Work<K, V> | undefined {
    for (;;) {
      const lane = this.#ready.shift()
      if (lane === undefined) return undefined
      if (this.#isHeld(lane)) {
        this.#held.add(lane)
        continue
      }
      const work = lane.works.shift()
      if (work === undefined) {
        this.#lanes.delete(lane.name)
        continue
      }
      if (this.#backlog.remove(work) === 0) this.#wake()
      if (!isStale(work)) return work
      this.#ready.unshift(lane)
    }
  }

  /** Handles records for as long as any is ready, so that a record costs no promise other than its handler's. */
  async #runWorker(worker: Worker<K, V>): Promise<void> {
    do {
      const { state, version, isResumed } = worker.work
      const record = this.#engine.handOver(worker.work.record)
      const signal = isResumed
        ? AbortSignal.any([this.#signals.next(state), this.#stopResumed.signal])
        : this.#signals.next(state)
      state.deletedPosition = undefined
      const original = this.#usesRecordsAgain ? snapshotRecord(record) : record
      try {
        try {
          await this.#call(record, signal, 1)
        } catch (error) {
          await this.#retry(worker, { record, original }, signal, error)
        }
        if (state.version === version) state.unfinished.finish(record.offset)
      } catch (error) {
        const mayResume = signal.aborted && this.#stop.signal.aborted && this.#usesRecordsAgain && !isResumed
        if (mayResume && (await this.#leavesGap(worker))) this.#resume(worker.work, copyRecord(original))
        else if (error !== INTERRUPTED) this.#abandon(worker.work, signal, error)
        else if (!isStale(worker.work)) this.#forgetFrom(worker.work)
      }
    } while (this.#advance(worker))

    this.#endWorker(worker)
  }

  #release(lane: Lane<K, V>): void {
    if (lane.works.first !== undefined) this.#ready.push(lane)
    else this.#lanes.delete(lane.name)
  }

  #endWorker(worker: Worker<K, V>): void {
    this.#running.delete(worker)
    if (this.#batches !== undefined) this.#dispatch()
    if (this.#running.size === this.#max - 1) this.#wake()
    this.#checkIdle()
  }

  /** Returns false when no further work may start. */
  #advance(worker: Worker<K, V>): boolean {
    const { state, lane } = worker.work
    if (this.#held.size > 0) this.#dispatch()
    this.#release(lane)
    if (this.#batches !== undefined || this.#mustYield()) return false

    const work = this.#takeWork()
    if (this.#hasIdleHandler && this.#backlog.isHalfEmpty(state)) this.#wake()
    if (work === undefined) return false
    worker.work = work
    worker.attempt = 1
    this.#checkIdle()
    return true
  }

  #call(record: ConsumerRecord<K, V>, signal: AbortSignal, attempt: number): unknown {
    if (this.#retries?.isForeign(record)) return undefined

    const { closing } = this.#engine
    closing.isInHandler = true
    try {
      const original = this.#retries?.withOriginalTimestamp(record) ?? record
      return this.#handler(original, { signal, attempt: (this.#retries?.attemptsBefore(record) ?? 0) + attempt })
    } finally {
      closing.isInHandler = false
    }
  }

  /** Resolves to true once a later record of the partition is finished, and to false if none can finish any more. */
  async #leavesGap(worker: Worker<K, V>): Promise<boolean> {
    const { work } = worker
    const isOver = () => this.#stopResumed.signal.aborted || isStale(work)
    const isGap = () => work.state.unfinished.lastDone > work.record.offset
    const isLater = ({ state, record }: Work<K, V>) => state === work.state && record.offset > work.record.offset

    worker.attempt = 0
    await this.#whenIdle(() => isOver() || isGap() || !this.#inProgress().some(isLater))
    return !isOver() && isGap()
  }

  /** The record starts again with its first attempt, as it would for the partition's next owner. */
  #resume(work: Work<K, V>, record: ConsumerRecord<K, V>): void {
    work.lane.works.unshift({ ...work, record, next: undefined })
    this.#backlog.add({ state: work.state, record })
    this.#markResumed(work.lane)
  }

  #abandon(work: Work<K, V>, signal: AbortSignal, error: unknown): void {
    const { isResumed } = work
    if (!signal.aborted && !isResumed) this.#fail(error)
    this.#forgetFrom(work)
  }

  /**
   * Later records in the lane must not overtake the unfinished one. If the partition is reassigned, reading resumes at
   * that record, so the later ones of other lanes would be handled twice.
   */
  #forgetFrom({ lane, state, record }: Work<K, V>): void {
    this.#forgetQueued((other) => other.state === state && (other.lane === lane || other.record.offset > record.offset))
  }

  #isUnwanted(work: Work<K, V>): boolean {
    return this.#stop.signal.aborted || work.state.isLeaving || isStale(work)
  }

  /** Repeats the worker's current attempt until the outage is over. Only the calls count as its unfinished work. */
  #outlast(worker: Worker<K, V>, error: unknown, signal: AbortSignal, call: () => unknown): Promise<void> {
    const { attempt, work, batch = [work] } = worker
    worker.attempt = 0
    return this.#outages.outlast({
      record: work.record,
      error,
      signal,
      isUnwanted: () => batch.some((each) => this.#isUnwanted(each)),
      call: async () => {
        const reloading = Promise.all(batch.map(({ record }) => reloadDeserializers(this.#engine.world, record)))
        await unlessAborted(reloading, signal)
        worker.attempt = attempt
        try {
          await call()
        } finally {
          worker.attempt = 0
        }
      }
    })
  }

  /** The handler receives the same `record` in each attempt, but its bytes are restored from `original`. */
  async #retry(
    worker: Worker<K, V>,
    { record, original }: Record<'record' | 'original', ConsumerRecord<K, V>>,
    signal: AbortSignal,
    error: unknown
  ): Promise<void> {
    const restore = () => (Object.isFrozen(record) ? copyRecord(original) : Object.assign(record, copyRecord(original)))
    const before = this.#retries?.attemptsBefore(record) ?? 0
    let hasAwaitedSchema = false
    for (let attempt = 1; !signal.aborted; attempt++) {
      if (this.#outages.isOutage(error)) {
        try {
          return await this.#outlast(worker, error, signal, () => this.#call(restore(), signal, attempt))
        } catch (next) {
          if (next === INTERRUPTED || signal.aborted) throw next
          error = next
        }
      }

      worker.attempt = 0
      const failed = { record: restore(), error, attempt: before + attempt }
      const waiting = { world: this.#engine.world, work: this.#engine.work, signal, failed }
      let step = await writeCopy(waiting, 'its retry topic', () => this.#failures.retry(failed))
      if (step === undefined) {
        step = await this.#giveUp(waiting, hasAwaitedSchema)
        hasAwaitedSchema = true
      }
      if (step.kind === 'copied') return
      if (step.kind === 'endRun') break
      if (worker.work.isResumed && this.#engine.world.clock.monotonicMs() + step.delayMs > this.#resumedUntilMs) break

      await sleep(this.#engine.world, step.delayMs, signal)
      await unlessAborted(reloadDeserializers(this.#engine.world, original), signal)
      try {
        worker.attempt = attempt + 1
        await this.#call(restore(), signal, attempt + 1)
        return
      } catch (next) {
        error = next
      }
    }
    throw error
  }

  /** A record whose schema was unavailable gets one more attempt before it becomes a dead letter. */
  async #giveUp(waiting: Waiting, hasAwaitedSchema: boolean): Promise<NextStep> {
    const { deadLetter } = this.#options
    const { failed } = waiting
    if (deadLetter === undefined) return this.#failures.giveUp(failed)

    if (!hasAwaitedSchema && !(failed.error instanceof PermanentError) && (await awaitSchema(waiting))) {
      this.#failures.reportRetry(failed)
      return { kind: 'retry', delayMs: 0 }
    }
    return writeCopy(waiting, toTopicName(deadLetter), () => this.#failures.giveUp(failed))
  }

  /** Waits for the handlers of revoked partitions, or of all partitions at the end. */
  async #drain(isRemoved: (state: PartitionState) => boolean, limitMs: number): Promise<void> {
    this.#dropQueuedExceptGaps(isRemoved)
    this.#outages.interruptUnwanted()
    this.#dispatch()
    const timer = this.#engine.world.timers.schedule(limitMs, () => {
      for (const { state } of this.#inProgress()) {
        if (isRemoved(state)) this.#overdue.add(state)
      }
      this.#forgetQueued(({ state }) => isRemoved(state))
      this.#checkIdle()
    })
    const isQueued = (): boolean => this.#queued().some(({ state }) => isRemoved(state))
    await this.#whenIdle(() => !this.#inProgress().some(({ state }) => isRemoved(state)) && !isQueued())
    timer.cancel()
  }

  /**
   * Drops queued records, which other members will read. A record is kept if a later record of its partition is
   * finished or in progress, because that later record would otherwise be redelivered.
   */
  #dropQueuedExceptGaps(isRemoved: (state: PartitionState) => boolean): void {
    const last = new Map<PartitionState, number>()
    for (const { state } of this.#queued()) {
      if (!last.has(state)) last.set(state, state.unfinished.lastDone)
    }
    for (const work of this.#inProgress())
      last.set(work.state, Math.max(work.record.offset, last.get(work.state) ?? -1))
    // Nothing waits for a retry that is not due.
    for (const { state, record } of this.#queued()) {
      if ((this.#retries?.waitMs(record) ?? 0) > 0) last.set(state, Math.min(record.offset - 1, last.get(state) ?? -1))
    }
    this.#forgetQueued(({ state, record }) => {
      return isRemoved(state) && (record.offset > (last.get(state) ?? -1) || state.isPaused || this.#overdue.has(state))
    })
  }

  #inProgress(): Work<K, V>[] {
    return [...this.#running].flatMap(({ work, batch }) => batch ?? work)
  }

  #queued(): Work<K, V>[] {
    return [...this.#lanes.values()].flatMap(({ works }) => works.toArray())
  }

  #forgetQueued(isRemoved: (work: Work<K, V>) => boolean): void {
    const busy = new Set(this.#inProgress().map(({ lane }) => lane))
    for (const lane of this.#lanes.values()) {
      for (const work of lane.works.remove(isRemoved)) this.#backlog.remove(work)
      if (lane.works.first === undefined && !busy.has(lane)) {
        this.#lanes.delete(lane.name)
        this.#held.delete(lane)
      }
    }
    this.#ready.remove(({ works }) => works.first === undefined)
  }

  #checkIdle(): void {
    if (this.#idle.length > 0) {
      for (const check of [...this.#idle]) check()
    }
  }

  #whenIdle(isIdle: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (!isIdle()) return
        this.#idle = this.#idle.filter((each) => each !== check)
        resolve()
      }
      this.#idle.push(check)
      check()
    })
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    this.#forgetQueued(() => true)
    this.#stop.abort(error)
    this.#endResumed()
    this.#wake()
  }
}
