// The state of one assigned partition: its position, whether it can be read, and which records are finished. This code
// is synchronous. `version` increases with every seek or reset, which invalidates the records that were delivered
// before. `fetchVersion` also increases when buffered data is dropped, which invalidates fetches in flight.
//
// The phases are initializing → validating or fetching if there is a committed offset, and initializing → resetting →
// fetching if there is none. A new leader epoch changes fetching back to validating, until the new leader's log is
// known to contain the records that were already read (KIP-320).
import type { Uuid } from '@odradek/base'
import { partitionKey } from '../../types.ts'
import type { FetchedSpan } from '../resume/decide-removals.ts'
import type { Isolation } from './log-offsets.ts'
import { UnfinishedOffsets } from './unfinished-offsets.ts'

export interface Position {
  /** The offset of the next record to fetch or deliver. */
  readonly offset: number
  /** The leader epoch of the last record read; -1 when unknown. */
  readonly epoch: number
}

export type ResetStrategy = (
  | { readonly kind: 'latest' }
  /** With `onlyAbove`, `auto.offset.reset` applies instead, unless the log starts above that offset. */
  | { readonly kind: 'earliest'; readonly onlyAbove?: number }
  | { readonly kind: 'by_duration'; readonly durationMs: number }
) & {
  /** True if the reader has had no position in this partition (start-offsets.ts). */
  readonly isStart?: boolean | undefined
}

export type PartitionPhase = 'initializing' | 'resetting' | 'validating' | 'fetching'

/** Receives the changes of its partitions, so that nothing has to scan those that are idle. */
export interface PartitionOwner {
  /** Reports the changes that decide whether and from where a partition is fetched, except the fetcher's own. */
  onChange(state: PartitionState): void
  /** Called when a partition without unfinished records gets one. */
  onUnfinished(state: PartitionState): void
}

const WORK_WAIT_MS = 60_000

export class PartitionState {
  readonly topic: string
  readonly partition: number
  readonly key: string
  /** Sorts the partitions in the order in which they were assigned. */
  readonly order: number
  version = 0
  fetchVersion = 0
  /** The position of the next record to deliver. */
  position: Position = { offset: -1, epoch: -1 }
  /** The topic id of the position, where it is known: a recreated topic has another id. */
  topicId: Uuid | undefined
  /** Set when the topic is recreated, until the application seeks or gets a record of the successor. */
  deletedPosition: DeletedPosition | undefined
  /** The last offset that was committed or sought. Work in progress commits no lower offset. */
  settledOffset = 0
  /** The next offset to fetch; it is ahead of `position` by the buffered records. */
  fetchOffset = -1
  bufferedBytes = 0
  /** What was read since the last seek, and has not been taken yet. Empty unless the consumer watches removals. */
  readonly spans: FetchedSpan[] = []
  /** The monotonic time in ms at which this partition's last records arrived. */
  arrivedAtMs = Number.NEGATIVE_INFINITY
  reset: ResetStrategy | undefined
  /** Takes the result of `reset`, unless the application has asked for it. */
  onReset: ((offset: number) => void) | undefined
  /** The first offset of the current range of skipped offsets, such as transaction markers and aborted records. */
  skippedFrom: number | undefined
  /**
   * The position of the first record that has been taken from the buffer, but is still waiting for its deserializer.
   */
  loadingFrom: Position | undefined
  /**
   * True if a handler is idle but cannot take this partition's records. A blocked partition, like a paused one, does
   * not use the buffer space of others.
   */
  isBlocked = false
  /** The number of this partition's records that are queued for a `run` handler. */
  waitingCount = 0
  /** True once the partition is no longer assigned. Code that still holds this state must stop using it. */
  isGone = false
  /** The leader epoch against whose log the position was last validated. */
  validatedEpoch = -1
  /** The leader epoch of a position that passed validation, although the leader's log has no record of that epoch. */
  absentEpoch: number | undefined
  /** The monotonic time of the next attempt, ms. */
  retryAtMs = 0
  highWatermark = -1
  lastStableOffset = -1
  /**
   * The monotonic time in ms of the last fetch that confirmed `highWatermark` and `lastStableOffset`. It is the time of
   * the request, because a response may be delayed. `Fetcher.endSeenAtMs` also knows the fetches that changed nothing.
   */
  endSeenAtMs = Number.NEGATIVE_INFINITY
  logStartOffset = -1
  preferredReplica = -1
  preferredUntilMs = 0
  /** The offsets of delivered records that are not finished yet, if records are tracked individually. */
  readonly unfinished: UnfinishedOffsets
  /** Notifies the stream that reads this partition of each `record.ack()`. */
  onAck: ((offset: number) => void) | undefined
  /** The time since which a forced offset reset has been pending. */
  #resetPendingSinceMs: number | undefined
  #phase: PartitionPhase = 'initializing'
  #isPaused = false
  #isHeld = false
  #isLeaving = false
  readonly #owner: PartitionOwner | undefined

  constructor(topic: string, partition: number, owner?: PartitionOwner, order = 0) {
    this.order = order
    this.#owner = owner
    this.unfinished = new UnfinishedOffsets(owner && (() => owner.onUnfinished(this)))
    this.topic = topic
    this.partition = partition
    this.key = partitionKey(topic, partition)
  }

  get phase(): PartitionPhase {
    return this.#phase
  }

  set phase(value: PartitionPhase) {
    this.#phase = value
    this.#owner?.onChange(this)
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  set isPaused(value: boolean) {
    this.#isPaused = value
    this.#owner?.onChange(this)
  }

  /** True while a partition of a retry topic waits until its next record is due. */
  get isHeld(): boolean {
    return this.#isHeld
  }

  set isHeld(value: boolean) {
    this.#isHeld = value
    this.#owner?.onChange(this)
  }

  /** True during a revocation: no more records are delivered. */
  get isLeaving(): boolean {
    return this.#isLeaving
  }

  set isLeaving(value: boolean) {
    this.#isLeaving = value
    this.#owner?.onChange(this)
  }

  /** Changes the position and drops buffered records. */
  seek(offset: number, epoch = -1, phase: PartitionPhase = 'fetching'): void {
    this.position = { offset, epoch }
    this.settledOffset = offset
    this.absentEpoch = undefined
    this.loadingFrom = undefined
    this.topicId = undefined
    this.dropFetched()
    this.phase = phase
    this.reset = undefined
    this.onReset = undefined
    this.retryAtMs = 0
    this.version++
    this.spans.length = 0
    this.unfinished.clear()
  }

  /** A seek by the application, whose later commits are meant for the topic that it seeks in. */
  seekManually({ offset, epoch }: Position, topicId: Uuid | undefined): void {
    this.seek(offset, epoch, epoch >= 0 ? 'validating' : 'fetching')
    this.topicId = topicId
    if (topicId !== this.deletedPosition?.topicId) this.deletedPosition = undefined
  }

  requestReset(strategy: ResetStrategy, onReset?: (offset: number) => void): void {
    this.reset = strategy
    this.onReset = onReset
    this.topicId = undefined
    this.phase = 'resetting'
    this.preferredReplica = -1
    this.retryAtMs = 0
    this.dropFetched()
    this.version++
    this.spans.length = 0
    this.unfinished.clear()
  }

  /** Requests the committed offset again, as for a new partition. */
  forgetPosition(): void {
    this.seek(-1, -1, 'initializing')
  }

  /** Drops the records that are not delivered yet, and fetches them again. */
  dropFetched(): void {
    this.position = this.loadingFrom ?? this.position
    this.loadingFrom = undefined
    this.fetchOffset = this.position.offset
    this.bufferedBytes = 0
    this.skippedFrom = undefined
    this.fetchVersion++
    this.#resetPendingSinceMs = undefined
    this.#owner?.onChange(this)
  }

  /**
   * Returns true if an offset reset that the log has forced should wait for unfinished records. The wait is limited,
   * because finishing those records may depend on further records.
   */
  waitsForWork(now: number): boolean {
    if (this.unfinished.first === undefined) return false
    this.#resetPendingSinceMs ??= now
    return now - this.#resetPendingSinceMs < WORK_WAIT_MS
  }

  get hasPosition(): boolean {
    return this.phase === 'fetching' || this.phase === 'validating'
  }

  lag(isolation: Isolation): number | undefined {
    const end = isolation === 'read_committed' ? this.lastStableOffset : this.highWatermark
    return !this.hasPosition || end < 0 ? undefined : Math.max(0, end - this.position.offset)
  }

  get canFetch(): boolean {
    return this.phase === 'fetching' && !this.isPaused && !this.isHeld && !this.isLeaving
  }

  get canDeliver(): boolean {
    return this.canFetch && !this.isGone
  }

  /** The offset up to which all records are finished; undefined before the first record. */
  get finishedOffset(): number | undefined {
    if (!this.hasPosition) return undefined
    return this.unfinished.first ?? this.deliveredOffset
  }

  /**
   * Returns the id of the deleted topic if `offset` belongs to it. A handler that ran during the recreation commits the
   * offset of its record, which would skip records of the successor.
   */
  findDeletedTopicId(offset: number): Uuid | undefined {
    const deleted = this.deletedPosition
    if (deleted === undefined || offset < deleted.from || offset > deleted.offset) return undefined
    if (deleted.listed.has(offset)) return undefined
    return offset > (this.finishedOffset ?? 0) ? deleted.topicId : undefined
  }

  /** Notes that a poll has returned a range of records that starts at `offset`. */
  onPolled(offset: number): void {
    this.unfinished.add(offset)
    this.deletedPosition = undefined
  }

  /** The offset after the last delivered record. */
  get deliveredOffset(): number {
    return (this.loadingFrom ?? this.position).offset
  }
}

/** The offsets that work on the records of a deleted topic may still commit: `from` to `offset`, both inclusive. */
interface DeletedPosition {
  readonly topicId: Uuid
  readonly from: number
  readonly offset: number
  /** The offsets in that range that the application has since looked up in the successor. */
  readonly listed: Set<number>
}
