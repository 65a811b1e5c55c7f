// Implements `stream`. Records are delivered one at a time on demand, so a slow reader applies backpressure to
// fetching. A record is finished by `ack()` or a commit, and ack-mode.ts decides what a request for the next record means
// for an unfinished one. Exiting the loop with `break` or an error leaves an unfinished record as it is, and commits the
// finished records. A slow reader also polls between buffered records, so that it commits and stays in its group.
import { Readable } from 'node:stream'
import { ReadableStream } from 'node:stream/web'
import type { Work } from '../../health/work-tracker.ts'
import { endsWithin, unlessAborted } from '../../network/retry.ts'
import { SHUTDOWN_TIMEOUT_MS, type ShutdownDeadline } from '../../network/shutdown-deadline.ts'
import { invalidConfig } from '../../options.ts'
import type { PartitionState } from '../fetch/partition-state.ts'
import { busyError, type Reader } from '../reader-slot.ts'
import type { ConsumerRecord } from '../record.ts'
import type { RebalanceListener } from '../types.ts'
import { type AckMode, reportMissingAck, resolveAckMode } from './ack-mode.ts'
import type { ConsumerEngine } from './engine.ts'
import { PollPace } from './poll-pace.ts'

export interface StreamOptions {
  /** Aborting this signal stops the loop without an error. */
  readonly signal?: AbortSignal
  /**
   * By default, a stream with auto-commit throws if you request the next record before `record.ack()`. With `manual`,
   * you can read ahead and acknowledge later, as Node and web streams require. With `auto`, the request itself finishes
   * the previous record, so code that reads ahead can lose records.
   */
  readonly ack?: 'auto' | 'manual'
  /** Rebalance callbacks, as for `run`. */
  readonly listener?: RebalanceListener
}

interface Pulled<K, V> {
  readonly state: PartitionState
  readonly version: number
  readonly record: ConsumerRecord<K, V>
}

const POLL_MS = 60_000

export function requireTopicsFirst(to: object | string | undefined): void {
  const isOptions =
    to?.constructor === Object && Object.keys(to).every((name) => ['signal', 'ack', 'listener'].includes(name))
  if (isOptions)
    throw invalidConfig('stream() takes its topics first. To pass only options, call stream(undefined, options)')
}

export class RecordStream<K = Buffer, V = Buffer>
  implements AsyncIterableIterator<ConsumerRecord<K, V>>, AsyncDisposable
{
  readonly #engine: ConsumerEngine<K, V>
  readonly #signal: AbortSignal | undefined
  readonly #ackMode: AckMode
  readonly #ownsSubscription: boolean
  /** Records from the fetcher that are not delivered yet. */
  #pulled: Pulled<K, V>[] = []
  #at = 0
  /** Records of paused partitions. */
  #parked: Pulled<K, V>[] = []
  #current: Pulled<K, V> | undefined
  #isCurrentAcknowledged = false
  readonly #seen = new Set<PartitionState>()
  readonly #pace: PollPace
  /** Cancels the pending read when the stream ends. */
  readonly #stop = new AbortController()
  /** The pending read. It never rejects. */
  #reading: Promise<void> | undefined
  /** The pending poll that overlapping calls of `next` wait for. */
  #sharedPull: Promise<void> | undefined
  #unwatch: (() => void) | undefined
  #ended: Promise<void> | undefined
  /** Called when the reader requests the next record, or ends the iteration. */
  #onReaderReturned: (() => void) | undefined
  /** A loop or pipeline ends its stream. A program that calls `next` itself may drop the stream, and read otherwise. */
  #isLoop = false
  #hasRead = false
  /** True once the loop body has paused partitions and polled, until the loop continues. */
  #isBodyPolling = false
  readonly #reader: Reader = {
    isActive: () => this.#isLoop && !this.#isOver,
    releaseUndelivered: () => this.#releaseUndelivered(),
    admitPoll: (hasPaused) => this.#admitPoll(hasPaused),
    finishPolledRecord: () => {
      // A rebalance listener commits during the poll, while the body is still working.
      if (this.#isBodyPolling && !this.#engine.slot.isBusy && this.#ackMode !== 'manual') this.#finishCurrent()
    }
  }

  constructor(engine: ConsumerEngine<K, V>, options: StreamOptions, ownsSubscription: boolean) {
    this.#engine = engine
    this.#signal = options.signal
    this.#ackMode = resolveAckMode(options.ack, engine)
    this.#ownsSubscription = ownsSubscription
    this.#pace = new PollPace(engine.world)
    this.#setDrain()
  }

  #setDrain(): void {
    this.#engine.setDrain((states, limitMs) => this.#drain(states, limitMs))
  }

  next(): Promise<IteratorResult<ConsumerRecord<K, V>, undefined>> {
    // Overlapping calls receive the buffered records in order.
    if (this.#sharedPull !== undefined) return this.#sharedPull.then(() => this.next())

    // This precedes the check for a stop, which would otherwise end the loop silently and repeat its last record.
    if (this.#ackMode === 'required' && this.#current !== undefined && this.#lacksAck(this.#current))
      return this.#fail(reportMissingAck(this.#engine.world, this.#current.record))
    if (this.#ackMode === 'auto') this.#finishCurrent()
    this.#current = undefined
    this.#isBodyPolling = false
    this.#onReaderReturned?.()
    if (this.#isOver) return this.return()

    if (this.#engine.slot.holder !== this.#reader) {
      // A new stream may replace a loop. The replaced one must not continue, because it would get the new one's records.
      if (this.#hasRead ? this.#isDisplaced : this.#engine.slot.isBusy) return Promise.reject(busyError())
      if (!this.#hasRead) this.#engine.slot.holder?.releaseUndelivered()
      this.#hasRead = true
      this.#engine.slot.holder = this.#reader
      this.#setDrain()
    }

    const hasBuffered = this.#at < this.#pulled.length || this.#parked.length > 0
    if (hasBuffered && this.#pace.isDue()) return this.#keepUp()

    // A buffered record avoids the cost of an async function.
    const pulled = this.#shift()
    return pulled === undefined ? this.#awaitRecord() : Promise.resolve(this.#deliver(pulled))
  }

  async return(): Promise<IteratorResult<ConsumerRecord<K, V>, undefined>> {
    await this.#end()
    return { done: true, value: undefined }
  }

  /**
   * Returns a Node `Readable`. Pipelines read ahead, so use `ack: 'manual'` and call `record.ack()` after processing
   * each record.
   */
  toReadable(): Readable {
    this.#requireManual()
    return Readable.from(this)
  }

  /** Like toReadable, for web streams. */
  toReadableStream(): ReadableStream<ConsumerRecord<K, V>> {
    this.#requireManual()
    return ReadableStream.from(this) as ReadableStream<ConsumerRecord<K, V>>
  }

  [Symbol.asyncIterator](): this {
    this.#isLoop = true
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#end()
  }

  #requireManual(): void {
    if (this.#ackMode === 'manual') return
    throw invalidConfig(
      "Pipelines read ahead: create the stream with { ack: 'manual' } and call record.ack() when a record is finished"
    )
  }

  get #isOver(): boolean {
    return this.#ended !== undefined || this.#signal?.aborted === true || this.#engine.isClosing()
  }

  /** True while another reader has the consumer, whose subscription and positions this stream must not touch. */
  get #isDisplaced(): boolean {
    return this.#engine.slot.holder !== this.#reader && this.#engine.slot.isInUse
  }

  get #undelivered(): Pulled<K, V>[] {
    return [...this.#parked, ...this.#pulled.slice(this.#at)]
  }

  #admitPoll(hasPaused: boolean): ReadonlySet<PartitionState> | undefined {
    if (!this.#reader.isActive()) return undefined
    const kept = new Set(this.#undelivered.filter(isCurrent).map(({ state }) => state))
    // A rebalance may revoke the paused partitions between two polls of one body.
    this.#isBodyPolling ||= hasPaused
    // Without a pause, the program expects the poll to return the next records, which the loop has buffered.
    if (!this.#isBodyPolling && kept.size > 0) throw busyError()

    if (this.#current?.state.isPaused) kept.add(this.#current.state)
    return kept.size > 0 ? kept : undefined
  }

  /** A delivered record that is unfinished is read again, as after the end of a stream. */
  #releaseUndelivered(): void {
    for (const pulled of this.#undelivered) {
      // After the rewind, the partition's later records are no longer current.
      if (isCurrent(pulled)) rewindTo(pulled.state, pulled.state.unfinished.first ?? pulled.record.offset)
    }
    this.#parked = []
    this.#pulled = []
    this.#at = 0
  }

  async #keepUp(): Promise<IteratorResult<ConsumerRecord<K, V>, undefined>> {
    await this.#share(this.#pull(0))
    return this.#awaitRecord()
  }

  #share(pull: Promise<void>): Promise<void> {
    this.#sharedPull = pull.finally(() => {
      this.#sharedPull = undefined
    })
    return this.#sharedPull
  }

  async #awaitRecord(): Promise<IteratorResult<ConsumerRecord<K, V>, undefined>> {
    while (!this.#isOver) {
      const pulled = this.#shift()
      if (pulled !== undefined) return this.#deliver(pulled)

      // With `auto`, a second reader is refused, because its `next` would finish the record of the first.
      const pull = this.#pull(this.#engine.maxPollRecords)
      await (this.#ackMode === 'auto' ? pull : this.#share(pull))
    }
    return this.return()
  }

  #deliver(pulled: Pulled<K, V>): IteratorYieldResult<ConsumerRecord<K, V>> {
    this.#current = pulled
    pulled.state.deletedPosition = undefined
    this.#isCurrentAcknowledged = false
    this.#engine.closing.onLoopRecord('received')
    return { done: false, value: this.#engine.handOver(pulled.record) }
  }

  /** With a `max` of 0, it only does what is due: a commit or a rebalance. */
  async #pull(max: number): Promise<void> {
    this.#unwatch ??= this.#engine.work.watch(() => this.#unfinished())
    const read = this.#read(max)
    const onSettled = (): void => {
      this.#reading = undefined
    }
    this.#reading ??= read.then(onSettled, onSettled)
    try {
      await unlessAborted(read, this.#signal)
      this.#pace.onPoll()
    } catch (error) {
      if (this.#signal?.aborted || this.#stop.signal.aborted) return
      await this.#fail(error)
    }
  }

  /** Closes the stream first, because a loop does not close an iterator that throws. */
  async #fail(error: unknown): Promise<never> {
    await this.#end().catch(() => {})
    throw error
  }

  async #read(max: number): Promise<void> {
    for (const state of this.#seen) {
      if (state.isGone) this.#seen.delete(state)
    }
    const { records, taken } = await this.#engine.take({
      // Even a poll for no records waits for a join. Otherwise the generation would change during the next loop body.
      timeoutMs: POLL_MS,
      signal: this.#stop.signal,
      max,
      until: () => max === 0 || this.#parked.some(({ state }) => !state.isPaused)
    })
    if (max === 0) return

    const pulled: Pulled<K, V>[] = []
    for (const { state, from, to } of taken) {
      this.#seen.add(state)
      state.onAck = (offset) => this.#onAck(state, offset)
      for (let at = from; at < to; at++) {
        const record = records[at]
        state.unfinished.add(record.offset)
        pulled.push({ state, version: state.version, record })
      }
    }
    this.#pulled = pulled
    this.#at = 0
  }

  /** Lists the record that the loop is processing, and each partition's first delivered record that lacks its `ack()`. */
  *#unfinished(): Generator<Work> {
    const current = this.#current
    const isDone = this.#isCurrentAcknowledged && this.#engine.isClosing()
    if (current !== undefined && !current.state.isGone && !isDone) {
      const { topic, partition, offset } = current.record
      yield { kind: 'loop body', topic, partition, offset, attempt: current.version }
    }
    // Without a group, nothing is committed, so a reader has no reason to acknowledge records.
    if (this.#ackMode !== 'manual' || this.#engine.groupId === '') return

    const waiting = Map.groupBy([...this.#undelivered, ...(current ? [current] : [])], ({ state }) => state)
    for (const state of this.#seen) {
      const offset = state.unfinished.first
      if (offset === undefined || state.isGone || state.isLeaving) continue
      if (waiting.get(state)?.some(({ record }) => record.offset === offset)) continue
      yield { kind: 'unacknowledged record', topic: state.topic, partition: state.partition, offset }
    }
  }

  #shift(): Pulled<K, V> | undefined {
    if (this.#parked.length > 0) {
      const at = this.#parked.findIndex(({ state }) => !state.isPaused)
      if (at >= 0) {
        const [pulled] = this.#parked.splice(at, 1)
        if (isCurrent(pulled)) return pulled
        return this.#shift()
      }
    }
    while (this.#at < this.#pulled.length) {
      const pulled = this.#pulled[this.#at]
      // A delivered record holds its deserialized value, which must not outlive the loop body.
      this.#pulled[this.#at++] = undefined as never
      if (!isCurrent(pulled)) continue
      if (!pulled.state.isPaused) return pulled
      this.#parked.push(pulled)
    }
    return undefined
  }

  #onAck(state: PartitionState, offset: number): void {
    if (this.#current?.state !== state || this.#current.record.offset !== offset) return
    this.#isCurrentAcknowledged = true
    this.#engine.closing.onLoopRecord('acknowledged')
  }

  /** A record needs no `ack()` after a commit of its offset, a seek, or the loss of its partition. */
  #lacksAck(pulled: Pulled<K, V>): boolean {
    if (this.#isCurrentAcknowledged || !isTracked(pulled)) return false
    return (pulled.state.unfinished.first ?? Infinity) <= pulled.record.offset
  }

  #finishCurrent(): void {
    const current = this.#current
    if (current !== undefined && isTracked(current)) current.state.unfinished.finish(current.record.offset)
  }

  /**
   * Drops undelivered records, so that other members read them. During a rebalance, the reader is inside `next`, and has
   * no current record, or inside a poll of the loop body, which cannot end before the rebalance. During `close`, the
   * reader may still be handling a record, so the commit waits for the reader to return.
   */
  async #drain(states: readonly PartitionState[], limitMs: number): Promise<void> {
    const gone = new Set(states)
    this.#pulled = this.#pulled.slice(this.#at).filter(({ state }) => !gone.has(state))
    this.#at = 0
    this.#parked = this.#parked.filter(({ state }) => !gone.has(state))
    if (this.#current === undefined || !gone.has(this.#current.state)) return
    if (this.#isBodyPolling && this.#engine.slot.isBusy && !this.#engine.isClosing()) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#onReaderReturned = resolve
    const waitMs = Math.round(this.#engine.closing.loopMs(limitMs))
    if ((await endsWithin(this.#engine.world, promise, waitMs)) || this.#isCurrentAcknowledged) return
    this.#engine.work.abandon('Stopping the consumer')
  }

  #end(): Promise<void> {
    this.#ended ??= this.#finish()
    return this.#ended
  }

  async #finish(): Promise<void> {
    this.#current = undefined
    this.#onReaderReturned?.()
    const shutdown = this.#engine.beginShutdown('Ending the stream', SHUTDOWN_TIMEOUT_MS)
    this.#unwatch?.()
    this.#stop.abort()
    try {
      // A pending read could otherwise take records after the rewind. If the consumer is closing, its deadline applies.
      if (this.#reading !== undefined && !this.#engine.isClosing()) {
        if (!(await endsWithin(this.#engine.world, this.#reading, shutdown.workMs)))
          this.#engine.abandon('Ending the stream')
        await this.#reading
      }
      if (!this.#isDisplaced) await this.#leave(shutdown)
    } finally {
      shutdown.done(this.#engine.isClosing() ? undefined : 'The last offsets may not be committed')
      if (!this.#isDisplaced) this.#engine.setDrain(undefined)
    }
  }

  async #leave(shutdown: ShutdownDeadline): Promise<void> {
    if (this.#ownsSubscription || this.#engine.isClosing()) {
      await this.#engine.unsubscribe(shutdown)
      return
    }
    await this.#engine.commitFinished(shutdown).finally(() => this.#rewind())
  }

  /** Rewinds each partition to its first unfinished record. */
  #rewind(): void {
    for (const state of this.#seen) {
      const first = state.unfinished.first
      if (state.isGone || first === undefined) continue
      rewindTo(state, first)
    }
  }
}

/** True while finishing the record can still change what is committed. */
function isTracked({ state, version }: Pulled<unknown, unknown>): boolean {
  return !state.isGone && state.version === version
}

function isCurrent(pulled: Pulled<unknown, unknown>): boolean {
  return isTracked(pulled) && !pulled.state.isLeaving
}

/** Keeps the topic id, which later shows whether the topic has been recreated. */
function rewindTo(state: PartitionState, offset: number): void {
  const { topicId } = state
  state.seek(offset, state.position.epoch)
  state.topicId = topicId
}
