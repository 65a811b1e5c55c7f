// One client's progress in a topic. `take` returns the next record or gap, and `cursor` is then the complete state
// needed to resume after it.
//
// In a partition without pending records, a subscription is implicitly at the shared reader's position and stores none
// of its own. Otherwise it stores a position and takes its records from the cache, which replays fill.
import type { ConsumerRecord } from '@odradek/client'
import { sleep } from '@odradek/world'
import { collectFacts, findStart, type ReadPolicy, type Rejection, type Start } from './facts.ts'
import type { KeyFilter } from './key-index.ts'
import {
  type Cursor,
  decideResume,
  findKeyPartitions,
  type Gap,
  isSameTopic,
  LOG_START,
  listPartitions,
  type Resumption,
  type TopicFacts,
  unlessFuture
} from './resume.ts'
import type { Listener, SharedReader } from './shared-reader.ts'
import type { Source, TopicState } from './source.ts'
import type { Position } from './spans.ts'

export interface SubscriptionOptions extends ReadPolicy {
  readonly from: Start | Cursor
  /** The service ended the client's previous stream, so `replayOffsetsMax` applies only from the first recheck on. */
  readonly isContinued?: boolean | undefined
}

export type Taken =
  { readonly record: ConsumerRecord; readonly gap?: undefined } | { readonly gap: Gap; readonly record?: undefined }

/** The delay before confirming a different topic id, because a broker may still describe the deleted topic. */
const CONFIRM_MS = 1000
const RETRY_MS = 100
/** A partition that needs a replay gets it after this many records from other partitions, so that it cannot starve. */
const RECORDS_BETWEEN_REPLAYS = 500
/** With this many partitions ready, loading another would only evict unread records. */
const READY_PARTITIONS_MAX = 8
/** Replays prefer prefetched data, but every Nth replay goes to the partition that has waited longest. */
const FAIR_REPLAY_INTERVAL = 16
/** A replay repeats the resume decision at this interval. */
const RECHECK_MS = 2000

export class Subscription implements Listener, Disposable {
  readonly filter: KeyFilter | undefined
  readonly #source: Source
  readonly #findReader: (state: TopicState) => SharedReader
  readonly #policy: ReadPolicy
  #state!: TopicState
  #reader!: SharedReader
  #partitionCount = 0
  /** Partitions are served round-robin in the order of this map. */
  readonly #positions = new Map<number, Position>()
  /** The timestamp of the next matching record at a position. It outlives the cached record, so a merge always advances. */
  readonly #nextTimestamps = new Map<number, { readonly position: Position; readonly timestamp: number }>()
  /** The cursor stays before a gap until the client has taken the gap. */
  #pending: { readonly gap: Gap; readonly cursor: Cursor } | undefined
  #syncedAtMs: number | undefined
  #isCompacted = false
  #isMerging = false
  #checkedAtMs = 0
  #replayCount = 0
  #isBusy = false
  #recordsUntilReplay = 0
  #failure: { readonly error: unknown } | undefined
  #wake: (() => void) | undefined
  #isClosed = false

  private constructor(source: Source, findReader: (state: TopicState) => SharedReader, options: SubscriptionOptions) {
    this.#source = source
    this.#findReader = findReader
    this.filter = options.filter
    this.#policy = options
  }

  static async open(
    source: Source,
    findReader: (state: TopicState) => SharedReader,
    options: SubscriptionOptions
  ): Promise<Subscription> {
    const subscription = new Subscription(source, findReader, options)
    await subscription.#start(options.from, options.isContinued)
    return subscription
  }

  get cursor(): Cursor {
    if (this.#pending !== undefined) return this.#pending.cursor
    const positions = new Map<number, Position>()
    for (let partition = 0; partition < this.#partitionCount; partition++) {
      if (this.#reads(partition)) positions.set(partition, this.#reader.partitions[partition].end ?? LOG_START)
    }
    for (const [partition, position] of this.#positions) positions.set(partition, position)
    const syncedAtMs = this.#isCompacted ? this.#syncedAtMs : undefined
    return { topicId: this.#reader.topicId, positions, syncedAtMs, isMerging: this.#isMerging }
  }

  get partitionCount(): number {
    return this.#partitionCount
  }

  /** The partitions whose leaders do not respond. */
  get silent(): number[] {
    const { silent } = this.#reader
    return silent.length === 0 ? [] : this.#listReplayed().filter((partition) => silent.includes(partition))
  }

  /** Lists the end offsets, and returns a function that reports whether all records before them have been taken. */
  async markEnds(timeoutMs: number): Promise<() => boolean> {
    const { topicId } = this.#reader
    const partitions = this.#listReplayed()
    const { positions: ends } = await this.#source.list(partitions, 'latest', timeoutMs)

    const hasReached = (partition: number): boolean => {
      const shared = this.#reader.partitions[partition]
      const position = this.#positions.get(partition) ?? shared.end ?? LOG_START
      return (
        shared.isConfirmed(position) && position.offset >= (ends.get(partition)?.offset ?? Number.POSITIVE_INFINITY)
      )
    }
    return () => this.#pending === undefined && this.#reader.topicId === topicId && partitions.every(hasReached)
  }

  /** True while a merge waits for the shared reader, which does not report the records of other keys. */
  get #isMergeStalled(): boolean {
    return this.#isMerging && !this.#isBusy
  }

  /**
   * Returns undefined when nothing is ready; the caller then awaits `changed`. Throws if the subscription has failed.
   */
  take(): Taken | undefined {
    const pending = this.#pending
    if (pending !== undefined) {
      this.#pending = undefined
      return { gap: pending.gap }
    }

    const { ending } = this.#reader
    const record = ending === undefined ? this.#takeRecord() : undefined
    if (record !== undefined) {
      if (--this.#recordsUntilReplay <= 0 && !this.#isBusy) this.#work(this.#replay())
      return { record }
    }

    if (this.#failure !== undefined) throw this.#failure.error
    if (ending?.error !== undefined) throw ending.error

    if (!this.#isBusy) this.#work(ending === undefined ? this.#replay() : this.#restart())
    return undefined
  }

  /** Resolves when `take` may have something new, after the timeout, or after `wake`. */
  changed(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const waitMs = this.#isMergeStalled ? Math.min(timeoutMs, RETRY_MS) : timeoutMs
      const timer = this.#source.world.timers.schedule(waitMs, () => this.wake())
      this.#wake = () => {
        timer.cancel()
        resolve()
      }
    })
  }

  wake(): void {
    const wake = this.#wake
    this.#wake = undefined
    wake?.()
  }

  onRecord(partition: number, position: Position): void {
    if (!this.#reads(partition)) return
    if (!this.#positions.has(partition)) this.#positions.set(partition, position)
    this.wake()
  }

  onChange(): void {
    for (; this.#partitionCount < this.#reader.partitions.length; this.#partitionCount++) {
      const partition = this.#partitionCount
      if (!this.#reads(partition) || this.#positions.has(partition)) continue
      this.#positions.set(partition, LOG_START)
      this.#isMerging = this.filter !== undefined
    }
    this.wake()
  }

  [Symbol.dispose](): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#reader.delete(this)
    this.wake()
  }

  #reads(partition: number): boolean {
    return partition === (this.#policy.partition ?? partition)
  }

  /** Omits the partitions without a responding leader to which the keys are not assigned. */
  #listReplayed(): number[] {
    const keyPartitions = this.#isMerging ? undefined : findKeyPartitions(this.#partitionCount, this.#policy)
    const unavailable = new Set([...this.#state.offline, ...this.#reader.silent])
    return listPartitions(this.#partitionCount, this.#policy).filter(
      (partition) => !unavailable.has(partition) || (keyPartitions?.possible.has(partition) ?? true)
    )
  }

  async #start(from: Start | Cursor, isContinued = false): Promise<void> {
    const [source, policy] = [this.#source, this.#policy]
    const isResumed = typeof from === 'object' && 'positions' in from
    let state = await source.describe()
    if (isResumed && !isSameTopic(from, state))
      state = await sleep(source.world, CONFIRM_MS).then(() => source.describe())

    const syncedAtMs = source.brokerTimeMs
    const cursor: Cursor = isResumed
      ? { ...from, syncedAtMs: unlessFuture(from.syncedAtMs, syncedAtMs) }
      : { topicId: state.topicId, positions: await findStart(source, state, from, policy), syncedAtMs }
    const isExempt = isContinued && isResumed && policy.replayOffsetsMax !== undefined
    const limited = isExempt ? { ...policy, replayOffsetsMax: Infinity } : policy
    // A client that starts at the end has no backlog to skip or to limit.
    const initial = from === 'latest' ? { ...policy, isKeyPartitioned: false, replayOffsetsMax: undefined } : limited
    const facts = await collectFacts(source, state, { cursor, policy: initial })
    if (this.#isClosed) return

    this.#state = state
    this.#reader = this.#findReader(state)
    this.#reader.add(this)
    this.#partitionCount = 0
    this.#positions.clear()
    this.#nextTimestamps.clear()
    this.#syncedAtMs = cursor.syncedAtMs
    // The cursor may include partitions that the responding broker does not know yet.
    for (const [partition, position] of isSameTopic(cursor, state) ? rotatePartitions(cursor.positions) : []) {
      if (this.#reads(partition)) this.#positions.set(partition, position)
      if (!isResumed) this.#reader.partitions[partition].confirmListed(position)
    }
    this.onChange()
    const current = { ...facts, partitionCount: this.#partitionCount }
    this.#apply(decideResume(cursor, current, initial), cursor, facts)

    // A read that starts after a deletion must not get the deleted records from the cache.
    const { partitions } = this.#reader
    const behind = [...this.#positions].filter(([each, { offset }]) => offset < (partitions[each]?.end?.offset ?? 0))
    if (isResumed) await this.#reader.evictDeleted(behind.map(([partition]) => partition))
  }

  /** Repeats the decision for an open subscription. */
  async #recheck(rejection?: Rejection): Promise<void> {
    const reader = this.#reader
    const state = { ...this.#state, partitionCount: this.#partitionCount, offline: reader.silent }
    const rejected = rejection && this.#positions.get(rejection.partition)
    const facts = await collectFacts(this.#source, state, { cursor: this.cursor, policy: this.#policy, rejection })
    const hasMoved = rejection !== undefined && this.#positions.get(rejection.partition) !== rejected
    if (reader.ending !== undefined || hasMoved) return

    // Where the subscription follows the shared reader, it has no backlog that the facts could concern.
    const partitions = new Map([...facts.partitions].filter(([partition]) => this.#positions.has(partition)))
    const { cursor } = this
    this.#apply(decideResume(cursor, { ...facts, partitions }, this.#policy), cursor, facts)
  }

  #apply({ gap, moves, isMerging }: Resumption, cursor: Cursor, facts: TopicFacts): void {
    const { clock } = this.#source.world
    this.#checkedAtMs = clock.monotonicMs()
    this.#isCompacted = facts.tombstoneHorizonMs !== undefined
    this.#isMerging = isMerging
    for (const [partition, position] of moves) {
      this.#positions.set(partition, position)
      if (position === facts.partitions.get(partition)?.end) this.#reader.partitions[partition].confirmListed(position)
    }
    if (gap === undefined) return
    this.#pending = { gap, cursor }
    this.#syncedAtMs = this.#source.brokerTimeMs
  }

  async #restart(): Promise<void> {
    await sleep(this.#source.world, RETRY_MS)
    await this.#start(this.cursor)
  }

  #takeRecord(): ConsumerRecord | undefined {
    for (const partition of this.#isMerging ? this.#findOldest() : this.#positions.keys()) {
      const record = this.#peek(partition)
      if (record === undefined) continue
      const next = { offset: record.offset + 1, epoch: record.leaderEpoch ?? -1 }
      this.#reader.partitions[partition].confirm(next)
      this.#positions.delete(partition)
      this.#positions.set(partition, next)
      return record
    }

    if (this.#positions.size === 0) {
      this.#isMerging = false
      const nowMs = this.#source.brokerTimeMs
      this.#syncedAtMs = Math.max(
        unlessFuture(this.#syncedAtMs, nowMs) ?? 0,
        unlessFuture(this.#reader.syncedAtMs, nowMs) ?? 0
      )
    }
    return undefined
  }

  /** Skips the cached records of other keys, and returns the next matching record without taking it. */
  #peek(partition: number): ConsumerRecord | undefined {
    const shared = this.#reader.partitions[partition]
    const start = this.#positions.get(partition)
    if (start === undefined || !shared?.isConfirmed(start)) return undefined

    const { position, record } = shared.scan(start, this.filter)
    if (record === undefined && position.offset === shared.end?.offset) this.#positions.delete(partition)
    else this.#positions.set(partition, position)
    if (record !== undefined && this.#isMerging)
      this.#nextTimestamps.set(partition, { position, timestamp: record.timestamp })
    return record
  }

  /** The partition with the oldest matching record. Empty while any partition's next record is unknown. */
  #findOldest(): number[] {
    for (const partition of this.#positions.keys()) this.#peek(partition)
    return this.#listMergeHeads().filter((partition) => this.#findNextTimestamp(partition) !== undefined)
  }

  /** What a merge waits for: the partitions whose next record is unknown, or else the one with the oldest. */
  #listMergeHeads(): number[] {
    const partitions = [...this.#positions.keys()]
    const unknown = partitions.filter((partition) => this.#findNextTimestamp(partition) === undefined)
    if (unknown.length > 0) return unknown
    const timestamp = (partition: number) => this.#findNextTimestamp(partition) ?? 0
    return partitions.sort((a, b) => timestamp(a) - timestamp(b) || a - b).slice(0, 1)
  }

  #findNextTimestamp(partition: number): number | undefined {
    const next = this.#nextTimestamps.get(partition)
    return next?.position === this.#positions.get(partition) ? next?.timestamp : undefined
  }

  #chooseReplay(): [number, Position] | undefined {
    const reader = this.#reader
    const waiting: [number, Position][] = []
    let readyCount = 0
    for (const partition of this.#isMerging ? this.#listMergeHeads() : this.#positions.keys()) {
      const [shared, position] = [reader.partitions[partition], this.#positions.get(partition)]
      if (position === undefined || shared?.end === undefined || shared.isSilent) continue
      if (!shared.canServe(position, this.filter)) waiting.push([partition, position])
      else if (position.offset < shared.end.offset) readyCount++
    }
    if (waiting.length === 0 || readyCount >= READY_PARTITIONS_MAX) return undefined
    if (++this.#replayCount % FAIR_REPLAY_INTERVAL === 0) return waiting[0]
    return waiting.find(([partition, position]) => reader.isPrefetching(partition, position)) ?? waiting[0]
  }

  #replay(): Promise<void> | undefined {
    this.#recordsUntilReplay = RECORDS_BETWEEN_REPLAYS
    const chosen = this.#chooseReplay()
    if (chosen === undefined) return undefined
    const [reader, [partition, position], { world }] = [this.#reader, chosen, this.#source]
    if (world.clock.monotonicMs() - this.#checkedAtMs > RECHECK_MS) return this.#recheck()

    this.#positions.delete(partition)
    this.#positions.set(partition, position)
    if (position.offset < 0) return sleep(world, RETRY_MS).then(() => this.#recheck())

    const isCurrent = () => !this.#isClosed && this.#positions.get(partition) === position
    const isNeeded = () => isCurrent() && !reader.partitions[partition].canServe(position, this.filter)
    return reader.replay(partition, position, this.filter, isNeeded).then(async (facts) => {
      if (facts !== undefined && reader.ending === undefined && isCurrent())
        await this.#recheck({ ...facts, partition })
    })
  }

  #work(work: Promise<void> | undefined): void {
    if (work === undefined) return
    this.#isBusy = true
    void work
      .catch((error: unknown) => {
        this.#failure = { error }
      })
      .then(() => {
        this.#isBusy = false
        this.wake()
      })
  }
}

/** Rotates the partitions by an amount that changes as the cursor advances, so that short reads reach all of them. */
function rotatePartitions(positions: ReadonlyMap<number, Position>): [number, Position][] {
  const entries = [...positions]
  const first = entries.reduce((sum, [, { offset }]) => (sum + offset) % entries.length, 0)
  return [...entries.slice(first), ...entries.slice(0, first)]
}
