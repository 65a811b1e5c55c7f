// Queues the records that cannot be appended to a batch yet, because their topic or partition is unknown, their
// schema is being registered, or buffer.memory is full. They wait in order, each until its deadline (max.block.ms).
//
// Records whose partition has become known are accepted before later records of their topic, and records that need
// memory are served first in, first out. A partition's records therefore keep their call order, and a missing partition
// does not delay other partitions. A record leaves the queue when it is accepted, times out or is aborted, and always
// gets a result.
//
// A burst may exceed any limit, because `send` cannot block. What bounds the memory is progress: once the waiting records
// take buffer.memory, a queue that has not moved for a tenth of max.block.ms refuses further records.

import { ErrorCode } from '@odradek/protocol'
import { endsWithin, onAbort, type TimerHandle, type World } from '@odradek/world'
import { KafkaError, timedOut, withOutcome, writeError } from '../errors.ts'
import { PendingDelivery } from './delivery.ts'
import { type PreparedRecord, withCopiedBytes } from './prepared-record.ts'
import type { RecordMetadata } from './types.ts'

export interface WaitingSend {
  readonly record: PreparedRecord
  readonly sinceMs: number
  readonly sinceTick: number
  readonly deadlineMs: number
  readonly delivery: PendingDelivery
  readonly signal: AbortSignal | undefined
  /** Stops listening to the signal of the send. */
  detach?: () => void
  /** Increases with each call. */
  readonly id: number
  isGone: boolean
}

interface WaitingTopic {
  sends: WaitingSend[]
  /** No waiting record needs a partition below this one. */
  lowestPartition: number
  /** The value of `#ticks` when the first record began to wait. */
  readonly sinceTick: number
}

/** The approximate heap size of a waiting record's objects and promises. */
const OVERHEAD_BYTES = 500
/** A stall is counted in timer ticks, so that time in which the application blocks the event loop counts only once. */
const STALL_TICKS = 10
const STALL_SHARE_OF_MAX_BLOCK = 0.1
const TICK_MS = { min: 100, max: 2 ** 31 - 1 }

export class PendingSends {
  readonly #world: World
  readonly #maxBlockMs: number
  readonly #memoryBytes: number
  /** Tries to accept the record again; undefined when there is still no memory. Throws the record's error. */
  readonly #take: (record: PreparedRecord, signal?: AbortSignal) => Promise<RecordMetadata> | undefined
  readonly #queue: WaitingSend[] = []
  #head = 0
  readonly #byTopic = new Map<string, WaitingTopic>()
  /** For each topic, a record whose schema is being registered, and all later records. */
  readonly #behindDraft = new Map<string, WaitingSend[]>()
  /** Waiting records in the order of the calls. */
  readonly #all = new Set<WaitingSend>()
  #entered = 0
  /** The size of all waiting records. */
  #bytes = 0
  /** The number of records that lists have not forwarded yet (list-sender.ts). */
  #listed = 0
  /** Advances only while the waiting records exceed buffer.memory. */
  #ticks = 0
  /** The value of `#ticks` when the queue for memory last moved, or was empty. */
  #movedTick = 0
  #ticker: TimerHandle | undefined
  #timer: TimerHandle | undefined
  #onEmpty: (() => void)[] = []
  #onLeave: (() => void)[] = []

  constructor(
    world: World,
    limits: { maxBlockMs: number; memoryBytes: number },
    take: (record: PreparedRecord, signal?: AbortSignal) => Promise<RecordMetadata> | undefined
  ) {
    this.#world = world
    this.#maxBlockMs = limits.maxBlockMs
    this.#memoryBytes = limits.memoryBytes
    this.#take = take
  }

  get size(): number {
    return this.#all.size
  }

  /** The waiting records, oldest first. */
  get all(): ReadonlySet<WaitingSend> {
    return this.#all
  }

  /** True when records wait for memory. */
  get isWaitingForMemory(): boolean {
    return this.#head < this.#queue.length
  }

  /** True if records are waiting for memory, or if the records that wait for metadata use as much as buffer.memory. */
  get isFull(): boolean {
    return this.isWaitingForMemory || this.#bytes >= this.#memoryBytes
  }

  isWaitingFor(topic: string): boolean {
    return this.#byTopic.size > 0 && this.#byTopic.has(topic)
  }

  /** True if the record must go through `forTopic`, because it or an earlier record of its topic lacks a schema id. */
  isBehindDraft({ topic, whenFinal }: Pick<PreparedRecord, 'topic' | 'whenFinal'>): boolean {
    return whenFinal !== undefined || (this.#behindDraft.size > 0 && this.#behindDraft.has(topic))
  }

  /** Returns the error for a new record that would wait for this topic, or else for memory, if that queue is stalled. */
  findRefusal(topic?: string): KafkaError | undefined {
    // A program that waits while the producer is full is never refused.
    if (!this.isFull || !this.#isOverLimit) return undefined
    const first = topic === undefined ? undefined : (this.#byTopic.get(topic) ?? this.#behindDraft.get(topic)?.[0])
    const sinceTick = topic === undefined ? this.#movedTick : (first?.sinceTick ?? this.#ticks)
    if (this.#ticks - sinceTick < STALL_TICKS) return undefined

    const awaited = topic === undefined ? 'the brokers' : `the topic ${topic}`
    const message = `The record was not sent, because the records that wait for ${awaited} exceed buffer.memory=${this.#memoryBytes} and make no progress. Await producer.ready() while producer.isFull, or raise buffer.memory`
    return withOutcome(new KafkaError(ErrorCode.REQUEST_TIMED_OUT, { message }), 'not-done')
  }

  /** Adds to the number of records that wait in lists. Their size is estimated from the other waiting records. */
  countListed(change: number): void {
    this.#listed += change
    this.#watchStall()
  }

  get #isOverLimit(): boolean {
    const { size } = this.#all
    return size > 0 && (this.#bytes / size + OVERHEAD_BYTES) * (size + this.#listed) >= this.#memoryBytes
  }

  #watchStall(): void {
    if (this.#ticker !== undefined || !this.#isOverLimit) return
    const tickMs = (this.#maxBlockMs * STALL_SHARE_OF_MAX_BLOCK) / STALL_TICKS
    this.#ticker = this.#world.timers.schedule(Math.min(TICK_MS.max, Math.max(TICK_MS.min, tickMs)), () => {
      this.#ticker = undefined
      this.#ticks++
      if (!this.isWaitingForMemory) this.#movedTick = this.#ticks
      this.#watchStall()
    })
  }

  forMemory(record: PreparedRecord, signal: AbortSignal | undefined): Promise<RecordMetadata> {
    return this.#enter(record, signal, (waiting) => {
      this.#queue.push(waiting)
      this.#arm()
    })
  }

  /**
   * Queues a record until its topic's metadata arrives. For a topic's first record, it calls `onFirst`, which must load
   * the metadata and then call `topicKnown` or `topicFailed`.
   */
  forTopic(record: PreparedRecord, signal: AbortSignal | undefined, onFirst: () => void): Promise<RecordMetadata> {
    return this.#enter(record, signal, (waiting) => {
      const earlier = this.#behindDraft.get(record.topic)
      if (earlier !== undefined) earlier.push(waiting)
      else if (record.whenFinal !== undefined) void this.#awaitDrafts(waiting, onFirst)
      else this.#awaitTopic(waiting, onFirst)
    })
  }

  #awaitTopic(waiting: WaitingSend, onFirst: () => void): void {
    const { topic, partition = 0 } = waiting.record
    const others = this.#byTopic.get(topic)
    if (others !== undefined) {
      others.sends.push(waiting)
      others.lowestPartition = Math.min(others.lowestPartition, partition)
      return
    }
    this.#byTopic.set(topic, { sends: [waiting], lowestPartition: partition, sinceTick: waiting.sinceTick })
    onFirst()
  }

  /** Passes a topic's records on in order, each once its bytes are final. The list grows during the loop. */
  async #awaitDrafts(first: WaitingSend, onFirst: () => void): Promise<void> {
    const sends = [first]
    this.#behindDraft.set(first.record.topic, sends)

    for (const waiting of sends) {
      const { whenFinal } = waiting.record
      const leftMs = Math.max(0, waiting.deadlineMs - this.#world.clock.monotonicMs())
      try {
        const isFinal = whenFinal === undefined || waiting.isGone || (await endsWithin(this.#world, whenFinal, leftMs))
        if (!isFinal) throw timedOut('Registering the schema', this.#maxBlockMs)
        if (!waiting.isGone) this.#awaitTopic(waiting, onFirst)
      } catch (error) {
        this.#reject(waiting, error)
      }
    }
    this.#behindDraft.delete(first.record.topic)
  }

  /**
   * Accepts the records whose partitions exist, and returns true if there may have been some. The others keep waiting.
   */
  release(topic: string, partitionCount: number): boolean {
    const waiting = this.#byTopic.get(topic)
    if (waiting === undefined || partitionCount <= waiting.lowestPartition) return false
    const left: WaitingSend[] = []
    for (const each of waiting.sends) ((each.record.partition ?? 0) < partitionCount ? this.#queue : left).push(each)
    waiting.sends = left
    waiting.lowestPartition = partitionCount
    this.pump()
    this.#arm()
    return true
  }

  /** Returns true when some records wait for further partitions, so that the topic is requested again. */
  topicKnown(topic: string, partitionCount = Infinity): boolean {
    this.release(topic, partitionCount)
    return this.#keep(topic, this.#byTopic.get(topic)?.sends.filter(({ isGone }) => !isGone) ?? [])
  }

  /** Each record has its own deadline. Returns true when some have time left, so that the topic is requested again. */
  topicFailed(topic: string, cause: unknown, budgetMs = Infinity): boolean {
    const error = writeError(cause, 'not-done')
    const now = this.#world.clock.monotonicMs()
    const isTimeout = error instanceof KafkaError && error.errorCode === ErrorCode.REQUEST_TIMED_OUT
    const left: WaitingSend[] = []
    for (const each of this.#byTopic.get(topic)?.sends ?? []) {
      if (each.isGone) continue
      if (isTimeout && Math.min(each.deadlineMs, each.sinceMs + budgetMs) > now) left.push(each)
      else this.#reject(each, error)
    }
    return this.#keep(topic, left)
  }

  #keep(topic: string, sends: WaitingSend[]): boolean {
    const sinceTick = this.#byTopic.get(topic)?.sinceTick ?? this.#ticks
    if (sends.length > 0) this.#byTopic.set(topic, { sends, lowestPartition: 0, sinceTick })
    else this.#byTopic.delete(topic)
    return sends.length > 0
  }

  /** The partition requested by the topic's longest-waiting record. */
  firstPartition(topic: string): number {
    return this.#byTopic.get(topic)?.sends[0]?.record.partition ?? 0
  }

  /** The remaining time of the record that has waited longest for the topic, ms. */
  timeLeftMs(topic: string): number {
    const first = this.#byTopic.get(topic)?.sends[0]
    return first === undefined ? this.#maxBlockMs : Math.max(1, first.deadlineMs - this.#world.clock.monotonicMs())
  }

  /** Accepts waiting records in order, as far as the free memory allows. */
  pump(): void {
    while (this.#head < this.#queue.length) {
      const waiting = this.#queue[this.#head]
      if (!waiting.isGone && !this.#tryTake(waiting)) break
      this.#head++
    }
    if (this.#head === this.#queue.length || this.#head > 10_000) {
      this.#queue.splice(0, this.#head)
      this.#head = 0
    }
    if (!this.isWaitingForMemory) this.#movedTick = this.#ticks
    this.#notifyReady()
  }

  #notifyReady(): void {
    if (this.#onEmpty.length === 0 || this.isFull) return
    const listeners = this.#onEmpty
    this.#onEmpty = []
    for (const listener of listeners) listener()
  }

  /** Resolves when `isFull` is false again. */
  ready(): Promise<void> {
    return this.isFull ? new Promise((resolve) => this.#onEmpty.push(resolve)) : Promise.resolve()
  }

  /** Resolves when all currently waiting records were accepted or have failed. */
  async settled(): Promise<void> {
    const last = this.#entered
    for (;;) {
      const [oldest] = this.#all
      if (oldest === undefined || oldest.id > last) return
      await new Promise<void>((resolve) => this.#onLeave.push(resolve))
    }
  }

  rejectAll(cause: KafkaError): void {
    const error = withOutcome(cause, 'not-done')
    this.#byTopic.clear()
    for (const waiting of [...this.#all]) this.#reject(waiting, error)
    this.pump()
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #tryTake(waiting: WaitingSend): boolean {
    try {
      const delivery = this.#take(waiting.record, waiting.signal)
      if (delivery === undefined) return false
      this.#movedTick = this.#ticks
      this.#leave(waiting, delivery)
    } catch (error) {
      this.#reject(waiting, error)
    }
    return true
  }

  #enter(
    record: PreparedRecord,
    signal: AbortSignal | undefined,
    enqueue: (waiting: WaitingSend) => void
  ): Promise<RecordMetadata> {
    if (signal?.aborted) return Promise.reject(signal.reason)
    const sinceMs = this.#world.clock.monotonicMs()
    const delivery = new PendingDelivery()
    const waiting: WaitingSend = {
      record: withCopiedBytes(record),
      sinceMs,
      sinceTick: this.#ticks,
      deadlineMs: sinceMs + this.#maxBlockMs,
      delivery,
      signal,
      id: ++this.#entered,
      isGone: false
    }
    if (signal !== undefined) waiting.detach = onAbort(signal, () => this.#reject(waiting, signal.reason))
    this.#all.add(waiting)
    this.#bytes += record.sizeMax
    enqueue(waiting)
    this.#watchStall()
    return delivery
  }

  #reject(waiting: WaitingSend, error: unknown): void {
    if (!waiting.isGone) this.#leave(waiting, Promise.reject(writeError(error, 'not-done', waiting.signal)))
  }

  #leave(waiting: WaitingSend, result: Promise<RecordMetadata>): void {
    if (waiting.isGone) return
    waiting.isGone = true
    this.#all.delete(waiting)
    this.#bytes -= waiting.record.sizeMax
    if (this.#all.size === 0) {
      this.#ticker?.cancel()
      this.#ticker = undefined
    }
    waiting.detach?.()
    waiting.delivery.follow(result)
    this.#notifyReady()
    const listeners = this.#onLeave
    this.#onLeave = []
    for (const listener of listeners) listener()
  }

  /** Records that wait for memory reach their deadlines in order. */
  #arm(): void {
    if (this.#timer !== undefined || !this.isWaitingForMemory) return
    const now = this.#world.clock.monotonicMs()
    const delayMs = Math.max(0, this.#queue[this.#head].deadlineMs - now)
    this.#timer = this.#world.timers.schedule(delayMs, () => {
      this.#timer = undefined
      this.#expire()
      this.#arm()
    })
  }

  #expire(): void {
    const now = this.#world.clock.monotonicMs()
    for (let i = this.#head; i < this.#queue.length && this.#queue[i].deadlineMs <= now; i++) {
      const waiting = this.#queue[i]
      this.#reject(waiting, timedOut('Waiting for room in buffer.memory', this.#maxBlockMs))
    }
    this.pump()
  }
}
