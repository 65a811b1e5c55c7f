// The state of a log: offsets, segments, leader epochs and producers. Only its methods change these values, and they
// change them together, so that these relations always hold:
//
// logStartOffset ≤ localLogStartOffset ≤ highWatermark ≤ logEndOffset
// recoveryPoint ≤ syncedOffset ≤ writtenOffset ≤ logEndOffset
//
// The tasks of the log bring the files up to date afterwards (log-flush.ts, log-truncate.ts, retention.ts, cleaner/).

import { assert, countWhile } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import type { ProducerState } from '../producers/producer-state.ts'
import type { Segment } from '../segment/segment.ts'
import type { EpochCache } from './epoch-cache.ts'
import { NO_REMOVALS, NO_SUCCESSORS, type Removals, type Successors } from './removals.ts'

export interface LoadedState {
  /** Ascending, at least one. */
  segments: readonly Segment[]
  epochs: EpochCache
  producers: ProducerState
  snapshots: readonly number[]
  logStartOffset: number
  logEndOffset: number
  recoveryPoint: number
  highWatermark: number
}

/** The view of other modules: values to read and methods to call. */
export type LogStateView = Readonly<LogState>

export class LogState {
  logStartOffset: number
  logEndOffset: number
  /** Everything below this offset is written to the file. */
  writtenOffset: number
  /** Everything below this offset is durable. */
  syncedOffset: number
  highWatermark: number
  /**
   * The offset where recovery starts after an unclean stop: indexes, epochs and file names below it are on disk too.
   */
  recoveryPoint: number
  /** In ascending order; never empty. The last one is active. */
  segments: readonly Segment[]
  readonly epochs: EpochCache
  readonly producers: ProducerState
  /** Offsets of the producer snapshots on disk, ascending. */
  snapshots: readonly number[]
  /** Below this offset only the latest value of each key remains; stored in cleaner-offset-checkpoint. */
  cleanedOffset = 0
  removals: Removals = NO_REMOVALS
  successors: Successors = NO_SUCCESSORS
  /** The remote store has all local records below this offset. */
  copiedEndOffset = 0
  /** Counts truncations, deletions and replacements of segments: a read during one starts again. */
  generation = 0
  /**
   * The lowest truncation offset since the last `takeTruncatedOffset`. A future log's records from there on are stale.
   */
  #truncatedOffset = Number.POSITIVE_INFINITY
  #isTiered = false
  readonly #onFilesMoved: () => void

  constructor(loaded: LoadedState, onFilesMoved: () => void) {
    this.segments = loaded.segments
    this.epochs = loaded.epochs
    this.producers = loaded.producers
    this.snapshots = loaded.snapshots
    this.logStartOffset = loaded.logStartOffset
    this.logEndOffset = loaded.logEndOffset
    this.writtenOffset = loaded.logEndOffset
    this.syncedOffset = loaded.recoveryPoint
    this.recoveryPoint = loaded.recoveryPoint
    this.highWatermark = loaded.highWatermark
    this.#onFilesMoved = onFilesMoved
    this.#check()
  }

  get activeSegment(): Segment {
    return this.segments[this.segments.length - 1]
  }

  /** Above `logStartOffset` only in a tiered log, whose records in between are in the remote store. */
  get localLogStartOffset(): number {
    return this.#isTiered ? Math.max(this.logStartOffset, this.segments[0].baseOffset) : this.logStartOffset
  }

  get sizeInBytes(): number {
    let size = 0
    for (const segment of this.segments) size += segment.size
    return size
  }

  /**
   * The offset that a read_committed reader may not pass: the first record of an undecided transaction, at most the
   * high watermark.
   */
  get lastStableOffset(): number {
    const unstable = this.producers.firstUnstableOffset
    if (unstable === undefined || unstable >= this.highWatermark) return this.highWatermark
    return Math.max(unstable, this.logStartOffset)
  }

  /** The index of the segment that contains `offset`; -1 before the first. */
  segmentIndexFor(offset: number): number {
    return countWhile(this.segments.length, (at) => this.segments[at].baseOffset <= offset) - 1
  }

  /** The offset after the last that the segment at `index` can hold. */
  segmentEnd(index: number): number {
    return index + 1 < this.segments.length ? this.segments[index + 1].baseOffset : this.logEndOffset
  }

  // ---- appending

  /** Adds batches at the end of the active segment. It must not fail, because all checks are done before. */
  append(batches: readonly RecordBatch[], indexIntervalBytes: number, now: number): void {
    const segment = this.activeSegment
    const { epochs, producers } = this
    for (const batch of batches) {
      segment.addBatch(batch.lastOffset, batch.maxTimestamp, batch.sizeInBytes, indexIntervalBytes)
      if (batch.partitionLeaderEpoch > epochs.latestEpoch) epochs.assign(batch.partitionLeaderEpoch, batch.baseOffset)
      producers.advance(batch)
      if (batch.producerId < 0) continue
      const completed = producers.apply(batch, now)
      if (completed?.isAborted) segment.abortedTxns!.push(completed)
    }
    segment.lastModifiedMs = now
    this.logEndOffset = batches[batches.length - 1].nextOffset
  }

  /** Everything below `offset` is written to the file. */
  written(offset: number): void {
    this.writtenOffset = offset
    assert(offset <= this.logEndOffset, 'a log wrote more than was appended')
  }

  /** Everything below `offset` is durable, as far as the log still has it. Some of it may be only in the journal. */
  synced(offset: number): void {
    this.syncedOffset = Math.max(this.syncedOffset, Math.min(offset, this.writtenOffset))
  }

  /** Like `synced`, but the log's own files have everything. */
  flushed(offset: number): void {
    this.synced(offset)
    this.recoveryPoint = Math.max(this.recoveryPoint, Math.min(offset, this.writtenOffset))
  }

  /** Sets the high watermark, limited to the log. Returns whether it changed. */
  moveHighWatermark(offset: number): boolean {
    const bounded = Math.min(Math.max(offset, this.localLogStartOffset), this.logEndOffset)
    const hasMoved = bounded !== this.highWatermark
    this.highWatermark = bounded
    this.producers.onHighWatermark(bounded)
    return hasMoved
  }

  addSnapshot(offset: number): void {
    if (!this.snapshots.includes(offset)) this.snapshots = [...this.snapshots, offset].sort((a, b) => a - b)
  }

  forgetSnapshots(isForgotten: (offset: number) => boolean): void {
    this.snapshots = this.snapshots.filter((offset) => !isForgotten(offset))
  }

  /** Everything below `offset` was compacted. */
  cleaned(offset: number): void {
    this.cleanedOffset = offset
  }

  setSuccessors(successors: Successors): void {
    this.successors = successors
  }

  setRemovals(removals: Removals): void {
    this.removals = removals
  }

  setTiered(isTiered: boolean): void {
    this.#isTiered = isTiered
  }

  copied(endOffset: number): void {
    this.copiedEndOffset = endOffset
  }

  // ---- removing records

  /** Removes everything below `offset`, for DeleteRecords and retention. */
  moveStart(offset: number): void {
    assert(offset <= this.logEndOffset, 'the start of a log is beyond its end')
    this.logStartOffset = offset
    if (this.highWatermark < offset) this.moveHighWatermark(offset)
    this.epochs.truncateFromStart(offset)
  }

  /**
   * Removes everything at or after `offset`, which is in a segment. Returns the removed segments. The caller must
   * truncate the last remaining one and load the producers.
   */
  truncateSegments(offset: number): readonly Segment[] {
    assert(offset >= this.segments[0].baseOffset, 'a log was truncated before its first segment')
    const kept = Math.max(this.segmentIndexFor(offset - 1) + 1, 1)
    this.#endAt(offset)
    this.epochs.truncateFromEnd(offset)
    return this.replaceFiles(kept, this.segments.length)
  }

  /** Empties the log, which continues at `offset` in `segment`. Returns the previous segments. */
  startAnew(offset: number, segment: Segment, logStartOffset = offset): readonly Segment[] {
    this.#endAt(offset)
    this.epochs.clear()
    this.producers.clear(offset)
    this.logStartOffset = logStartOffset
    this.logEndOffset = offset
    this.writtenOffset = offset
    this.syncedOffset = offset
    this.recoveryPoint = offset
    this.highWatermark = offset
    this.#check()
    return this.replaceFiles(0, this.segments.length, segment)
  }

  #endAt(offset: number): void {
    this.#truncatedOffset = Math.min(this.#truncatedOffset, offset)
    this.logStartOffset = Math.min(this.logStartOffset, offset)
    this.logEndOffset = Math.min(this.logEndOffset, offset)
    this.writtenOffset = Math.min(this.writtenOffset, offset)
    this.syncedOffset = Math.min(this.syncedOffset, offset)
    this.recoveryPoint = Math.min(this.recoveryPoint, offset)
    this.highWatermark = Math.min(this.highWatermark, offset)
    this.cleanedOffset = Math.min(this.cleanedOffset, offset)
    this.copiedEndOffset = Math.min(this.copiedEndOffset, offset)
    this.#check()
  }

  /**
   * The lowest offset that the log was truncated at since the last call, for a copy of the log; infinity without a
   * truncation.
   */
  takeTruncatedOffset(): number {
    const offset = this.#truncatedOffset
    this.#truncatedOffset = Number.POSITIVE_INFINITY
    return offset
  }

  /** True when no truncation has gone below `offset` since the last `takeTruncatedOffset`. */
  isUntruncatedBelow(offset: number): boolean {
    return offset <= this.#truncatedOffset
  }

  // ---- segments

  /** Makes `next` the active segment. */
  addSegment(next: Segment): void {
    assert(next.baseOffset > this.activeSegment.baseOffset, 'segments of a log do not ascend')
    this.segments = [...this.segments, next]
  }

  /** Replaces `count` segments from `start` on by `replacements`. Running reads in them start again. */
  replaceFiles(start: number, count: number, ...replacements: readonly Segment[]): readonly Segment[] {
    const segments = [...this.segments]
    const removed = segments.splice(start, count, ...replacements)
    assert(segments.length > 0, 'a log lost its last segment')
    this.segments = segments
    for (const segment of removed) segment.isRemoved = true
    this.filesMoved()
    return removed
  }

  /** Called when files of the log were truncated, moved or renamed. */
  filesMoved(): void {
    this.generation++
    this.#onFilesMoved()
  }

  /**
   * Continues with the files of `copy`, which has all data of this log, at least in memory. Producers and epochs stay
   * unchanged.
   */
  adopt(copy: LogStateView, cleanedOffset: number): void {
    assert(copy.logEndOffset === this.logEndOffset, 'a log moves to a copy that ends elsewhere')
    this.snapshots = copy.snapshots
    this.writtenOffset = copy.writtenOffset
    this.syncedOffset = copy.syncedOffset
    this.recoveryPoint = copy.recoveryPoint
    this.cleanedOffset = Math.min(this.cleanedOffset, cleanedOffset)
    this.#check()
    this.replaceFiles(0, this.segments.length, ...copy.segments)
  }

  /** Takes the offsets, epochs and producers of `copy`, which has other records. `adopt` must follow at once. */
  takeContent(copy: LogStateView): void {
    this.#truncatedOffset = 0
    this.logStartOffset = Math.max(this.logStartOffset, copy.logStartOffset)
    // After an unclean election, the copy has other records below this log's high watermark, or none.
    const last = this.highWatermark - 1
    const isShared = last < copy.logEndOffset && this.epochs.epochForOffset(last) === copy.epochs.epochForOffset(last)
    this.highWatermark = Math.max(isShared ? this.highWatermark : this.logStartOffset, copy.highWatermark)
    this.logEndOffset = copy.logEndOffset
    this.removals = copy.removals
    this.successors = copy.successors
    this.epochs.reset(copy.epochs.entries)
    this.epochs.truncateFromStart(this.logStartOffset)
    this.producers.replace(copy.producers)
    this.producers.onHighWatermark(this.highWatermark)
  }

  #check(): void {
    const { logStartOffset, highWatermark, logEndOffset, recoveryPoint, syncedOffset, writtenOffset } = this
    const isInOrder =
      logStartOffset <= highWatermark &&
      highWatermark <= logEndOffset &&
      recoveryPoint <= syncedOffset &&
      syncedOffset <= writtenOffset &&
      writtenOffset <= logEndOffset
    if (isInOrder) return
    const offsets = JSON.stringify({
      logStartOffset,
      highWatermark,
      logEndOffset,
      recoveryPoint,
      syncedOffset,
      writtenOffset
    })
    assert(false, `the offsets of a log contradict each other: ${offsets}`)
  }
}
