// Serves the remote records of one partition. A read is a synchronous attempt on the caches, which returns either
// records or a promise for the one item that is missing. A fetch never awaits that promise. It continues with its other
// partitions, and is woken later.

import { countUpTo, errorText } from '@odradek/base'
import { ErrorCode, forEachRecord, iterateBatches, type RecordBatch } from '@odradek/protocol'
import { isRemoteLoss } from '@odradek/remote'
import {
  type AbortedTxn,
  collectAbortedTxns,
  firstRecordFrom,
  type PartitionLog,
  type RemoteLoad,
  type RemoteRead,
  type RemoteReadOptions,
  type RemoteRecords,
  type TimestampAndOffset
} from '@odradek/storage'
import { sleep } from '@odradek/world'
import { compactedEndOffset, trustedGapsEnd } from '../metadata/compacted-range.ts'
import { copiedEndOffset, type RemoteSpan, spansFrom, spansOver } from '../metadata/lineage.ts'
import type { RemoteSegments } from '../metadata/remote-segments.ts'
import type { RemoteServices, TieredReplica } from '../remote-services.ts'
import type { CopyChecks } from '../verify/copy-checks.ts'
import { type Chunk, ENTRY_BYTES, type Extent, unitAt } from './chunk-layout.ts'
import type { SegmentChunks } from './segment-chunks.ts'

/** The metadata of the partition. */
export interface SegmentSource extends Pick<RemoteRecords, 'offload' | 'scrub' | 'giveUp'> {
  readonly checks: CopyChecks
  /** Some remote offsets have no segment. */
  onGap(): void
  /** Undefined until it has caught up. */
  readonly segments: RemoteSegments | undefined
  /** Catches up with the metadata, and advances the log start offset past deleted segments. */
  refresh(): Promise<RemoteSegments>
}

interface Located {
  readonly span: RemoteSpan
  readonly extent: Extent
  readonly chunk: Chunk
  /** The first offset of the span that the copy has; Infinity for none. */
  readonly foundOffset: number
}

const CHUNKS_AHEAD = 4
const AHEAD = { mayLoad: true, isNarrow: false }
const READERS_MAX = 16
/** A read needs only a few loads, unless the caches evict the results immediately. */
const ATTEMPTS_MAX = 32
const RETRY_MS = 500
const SEARCH_BYTES = 1024 * 1024
const NOT_STARTED: RemoteLoad = { isDone: false }

const emptyRead = (nextOffset: number, errorCode: number = ErrorCode.NONE): RemoteRead => ({
  errorCode,
  buffers: [],
  sizeInBytes: 0,
  nextOffset
})

export class RemoteReader implements RemoteRecords {
  readonly #services: RemoteServices
  readonly #chunks: SegmentChunks
  readonly #source: SegmentSource
  readonly #partition: TieredReplica
  readonly #log: PartitionLog
  readonly #loads = new Map<number, { isDone: boolean }>()
  /** Offsets whose load has failed. The next fetch gets the error, and the one after it tries again. */
  readonly #failedOffsets = new Set<number>()
  /** The offsets at which sequential readers will continue. */
  readonly #expectedOffsets = new Set<number>()
  #retryAtMs = 0

  constructor(services: RemoteServices, chunks: SegmentChunks, source: SegmentSource, partition: TieredReplica) {
    this.#services = services
    this.#chunks = chunks
    this.#source = source
    this.#partition = partition
    this.#log = partition.log
  }

  offload(endOffset: number): void {
    this.#source.offload(endOffset)
  }

  readonly scrub: RemoteRecords['scrub'] = (pace) => this.#source.scrub(pace)
  readonly giveUp: RemoteRecords['giveUp'] = (...all) => this.#source.giveUp(...all)

  async readCopy(offset: number): Promise<Buffer | undefined> {
    const segments = await this.#source.refresh()
    for (const span of spansOver(segments, this.#log.state, { startOffset: offset, endOffset: offset + 1 })) {
      let located = this.#locate(span, true)
      for (let attempts = 0, failures = 0; located instanceof Promise && attempts < ATTEMPTS_MAX; attempts++) {
        // The second try reads only the unit of the offset.
        await located.catch((error: unknown) => (isRemoteLoss(error) ? failures++ : Promise.reject(error)))
        located = failures < 2 ? this.#locate(span, true) : undefined
      }
      if (located === undefined || located instanceof Promise || located.foundOffset > offset) continue
      const { bytes, nextOffsets, endPositions } = located.chunk
      const position = (at: number): number => endPositions[countUpTo(nextOffsets, at) - 1] ?? 0
      return Buffer.from(bytes.subarray(position(offset), position(span.endOffset)))
    }
    return undefined
  }

  poll(offset: number, options: RemoteReadOptions): RemoteRead | RemoteLoad {
    this.#chunks.onFetch(this)
    const cached = this.#readCached(offset, options)
    if (cached !== undefined) return cached
    const running = this.#loads.get(offset)
    if (running !== undefined) return running
    if (this.#failedOffsets.delete(offset)) return emptyRead(offset, ErrorCode.KAFKA_STORAGE_ERROR)
    const endRead = this.#chunks.beginRead(options.owner ?? '')
    if (endRead === undefined) return NOT_STARTED
    const load = { isDone: false }
    this.#loads.set(offset, load)
    void this.#load(offset, options).then(() => {
      load.isDone = true
      this.#loads.delete(offset)
      endRead()
      for (const fetch of [...this.#partition.fetchWaiters]) {
        if (fetch.end !== 'logEnd') fetch.finish()
      }
    })
    return load
  }

  async #load(offset: number, options: RemoteReadOptions): Promise<void> {
    const { world, log, closing } = this.#services
    try {
      const delayMs = this.#retryAtMs - world.clock.monotonicMs()
      if (delayMs > 0) await sleep(world, delayMs, closing)
      const { release } = await this.#whenReadable(offset, options)
      release?.()
    } catch (error) {
      // The segment may have expired during the read.
      if (closing.aborted || offset < this.#log.logStartOffset) return
      this.#retryAtMs = world.clock.monotonicMs() + RETRY_MS
      remember(this.#failedOffsets, offset)
      log.log('WARN', 'read', `${this.#log.name} cannot be read at offset ${offset}: ${errorText(error)}`)
    }
  }

  async read(offset: number, options: RemoteReadOptions): Promise<RemoteRead> {
    const read = await this.#whenReadable(offset, options)
    const endsInGap = read.sizeInBytes === 0 && read.nextOffset >= this.#log.localLogStartOffset
    return endsInGap && read.errorCode === ErrorCode.NONE ? this.#log.read(read.nextOffset, options) : read
  }

  async #whenReadable(offset: number, options: RemoteReadOptions): Promise<RemoteRead> {
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const read = this.#attempt(offset, options, true)
      if (read === undefined || read instanceof Promise) await read
      else return read
    }
    throw new Error('the cache evicts the records before they are sent; raise odradek.remote.cache.bytes')
  }

  /** Reads as many batches as the cached chunks contain. */
  #readCached(offset: number, options: RemoteReadOptions): RemoteRead | undefined {
    const first = this.#attempt(offset, options, false)
    if (first === undefined || first instanceof Promise) return undefined

    // Add the following chunks as far as they are in memory.
    const buffers = [...first.buffers]
    const releases = [first.release]
    const aborted = new Map(first.aborted?.map((txn) => [txn.lastOffset, txn]))
    let { sizeInBytes, nextOffset } = first
    while (sizeInBytes > 0 && nextOffset < this.#log.localLogStartOffset) {
      const rest = { ...options, maxBytes: options.maxBytes - sizeInBytes, minOneBatch: false }
      const more = this.#attempt(nextOffset, rest, false)
      if (more === undefined || more instanceof Promise || more.sizeInBytes === 0) break
      buffers.push(...more.buffers)
      releases.push(more.release)
      for (const txn of more.aborted ?? []) aborted.set(txn.lastOffset, txn)
      sizeInBytes += more.sizeInBytes
      nextOffset = more.nextOffset
    }
    if (sizeInBytes === 0) return first

    if (this.#expectedOffsets.delete(offset)) this.#readAhead(nextOffset, options)
    remember(this.#expectedOffsets, nextOffset)

    const txns = options.needsAborted ? [...aborted.values()] : undefined
    const release = (): void => {
      for (const each of releases) each?.()
    }
    return { errorCode: ErrorCode.NONE, buffers, sizeInBytes, nextOffset, aborted: txns, release }
  }

  /** Reads from one chunk. Without `mayLoad` it returns undefined instead of asking the store. */
  #attempt(wanted: number, options: RemoteReadOptions, mayLoad: boolean): RemoteRead | Promise<unknown> | undefined {
    const log = this.#log
    if (wanted < log.logStartOffset || wanted > log.logEndOffset)
      return emptyRead(wanted, ErrorCode.OFFSET_OUT_OF_RANGE)
    const { segments } = this.#source
    // Compaction before the topic was tiered leaves gaps, which the loop skips.
    for (let offset = wanted; ;) {
      if (offset >= log.localLogStartOffset) return emptyRead(offset)
      const span = segments && this.#source.checks.bestSpan(segments, offset)
      if (span === undefined) return mayLoad ? this.#findSpan(offset) : undefined
      const located = this.#locateFirst(span, mayLoad)
      if (located === undefined || located instanceof Promise) return located
      if (located.foundOffset < span.endOffset) return this.#slice(located, options, mayLoad)
      offset = span.endOffset
    }
  }

  async #findSpan(offset: number): Promise<RemoteSpan | undefined> {
    const segments = await this.#source.refresh()
    const { state } = this.#log
    const span = this.#source.checks.bestSpan(segments, offset)
    if (span !== undefined || offset < state.logStartOffset || offset >= state.localLogStartOffset) return span
    this.#source.onGap()
    const [next] = spansFrom(segments, state, offset)
    const endOffset = Math.min(next?.startOffset ?? Infinity, state.localLogStartOffset)
    throw new Error(
      `offsets ${offset} to ${endOffset - 1} are neither on this disk nor in the metadata of the remote store. If they are lost, odradek doctor names the command that gives them up`
    )
  }

  /** A gap that compaction does not explain may be a hole in the copy's replica, which another copy fills. */
  #locateFirst(span: RemoteSpan, mayLoad: boolean): Located | Promise<unknown> | undefined {
    let best = this.#locate(span, mayLoad)
    if (best === undefined || best instanceof Promise || best.foundOffset === span.startOffset) return best
    const startOffset = Math.max(span.startOffset, trustedGapsEnd(span.segment, this.#log.state))
    const gap = { ...span, startOffset, endOffset: Math.min(best.foundOffset, span.endOffset) }
    if (gap.endOffset <= startOffset) return best
    for (const other of this.#otherSpans(gap)) {
      const located = this.#locate(other, mayLoad)
      if (located === undefined || located instanceof Promise) return located
      if (located.foundOffset < best.foundOffset) best = located
    }
    return best
  }

  #otherSpans(span: RemoteSpan): RemoteSpan[] {
    return this.#source.checks.soundSpans(span).filter(({ segment }) => segment.segmentId !== span.segment.segmentId)
  }

  /** The chunk of the span's first offset; the last one when the segment ends with a gap. */
  #locate(span: RemoteSpan, mayLoad: boolean): Located | Promise<unknown> | undefined {
    const chunks = this.#chunks
    const { segment, startOffset } = span
    const access = { mayLoad, isNarrow: this.#source.checks.isDoubted(segment) }
    const layout = chunks.layout(segment, access)
    if (layout === undefined || layout instanceof Promise) return layout && this.#watch(span, layout)
    for (let unit = unitAt(layout, this.#source.checks.lookupOffset(segment, startOffset)); ;) {
      const extent = chunks.extent(segment, layout, unit, access)
      const chunk = chunks.chunk(segment, layout, extent, access)
      if (chunk === undefined || chunk instanceof Promise)
        return chunk && this.#watch({ ...span, startOffset: layout.offsets[extent.first] }, chunk)
      const run = chunk.runs.find(({ endOffset }) => endOffset > startOffset)
      unit = extent.end
      if (run === undefined && unit < layout.offsets.length) continue
      const isInSpan = chunk.nextOffsets[countUpTo(chunk.nextOffsets, startOffset)] <= span.endOffset
      return { span, extent, chunk, foundOffset: run && isInSpan ? Math.max(run.startOffset, startOffset) : Infinity }
    }
  }

  #watch<T>({ segment, startOffset }: RemoteSpan, load: Promise<T>): Promise<T> {
    load.catch((error: unknown) => isRemoteLoss(error) && this.#source.checks.suspect(segment, startOffset))
    return load
  }

  /** A read ends at a gap that another copy may fill. */
  #sliceEnd({ span, chunk: { runs } }: Located): number {
    if (runs.length === 1 || this.#otherSpans(span).length === 0) return Infinity
    return runs.find(({ endOffset }) => endOffset > span.startOffset)?.endOffset ?? Infinity
  }

  #slice(located: Located, options: RemoteReadOptions, mayLoad: boolean) {
    const { span, chunk } = located
    const { nextOffsets, endPositions } = chunk
    const first = countUpTo(nextOffsets, span.startOffset)
    const position = first === 0 ? 0 : endPositions[first - 1]
    const readableCount = countUpTo(nextOffsets, Math.min(span.endOffset, options.endOffset ?? Infinity))
    const fittingCount = Math.max(
      countUpTo(endPositions, position + options.maxBytes),
      options.minOneBatch ? first + 1 : 0
    )
    const last = Math.min(readableCount, fittingCount, countUpTo(nextOffsets, this.#sliceEnd(located))) - 1
    if (last < first) return emptyRead(span.startOffset)
    if (!mayLoad && last + 1 === nextOffsets.length) this.#chunks.onSent(span.segment, located.extent)

    const bytes = chunk.bytes.subarray(position, endPositions[last])
    const read = {
      errorCode: ErrorCode.NONE,
      buffers: [bytes],
      sizeInBytes: bytes.length,
      nextOffset: nextOffsets[last],
      release: this.#chunks.memory.hold(bytes)
    }

    if (options.needsAborted !== true || !chunk.hasTransactions) return read
    const found = this.#abortedInChunk(located, nextOffsets[readableCount - 1], mayLoad)
    if (found === undefined || found instanceof Promise) return found
    const matters = (txn: AbortedTxn): boolean =>
      txn.lastOffset >= span.startOffset && txn.firstOffset < read.nextOffset
    return { ...read, aborted: found.txns.filter(matters) }
  }

  /** All transactions below `to` are decided. An unclean election may decide them again, in a later epoch. */
  #abortedInChunk({ span, extent, chunk }: Located, to: number, mayLoad: boolean) {
    const { indexes } = this.#chunks
    const key = `${span.segment.segmentId} ${extent.position} aborted ${to} ${this.#log.latestEpoch}`
    if (!mayLoad && indexes.peek(key) === undefined) return undefined
    return indexes.get(key, async () => {
      const txns = await this.abortedTransactions(chunk.baseOffset, to)
      return { txns, sizeInBytes: ENTRY_BYTES + 64 * txns.length }
    })
  }

  #readAhead(offset: number, options: RemoteReadOptions): void {
    const chunks = this.#chunks
    const { state } = this.#log
    const { segments } = this.#source
    if (segments === undefined || this.#retryAtMs > this.#services.world.clock.monotonicMs()) return
    let left = CHUNKS_AHEAD
    for (const { segment, startOffset } of spansFrom(segments, state, offset)) {
      if (startOffset >= Math.min(state.localLogStartOffset, options.endOffset ?? Infinity)) return
      if (this.#source.checks.isDoubted(segment)) return
      const layout = chunks.layout(segment, AHEAD)
      if (layout === undefined || layout instanceof Promise) return
      for (let unit = unitAt(layout, startOffset); unit < layout.offsets.length;) {
        const extent = chunks.extent(segment, layout, unit, AHEAD)
        if (!chunks.readAhead(segment, layout, extent) || left-- === 0) return
        unit = extent.end
      }
    }
  }

  /** Reads segments up to the first one at whose end all transactions below `to` are decided. */
  async abortedTransactions(from: number, to: number): Promise<AbortedTxn[]> {
    const log = this.#log
    const found: AbortedTxn[] = []
    for (let offset = from; ;) {
      offset = Math.max(offset, log.logStartOffset)
      if (offset >= log.localLogStartOffset) {
        const local = await log.abortedTransactions(offset, to)
        const mayLackSome = from < Math.min(offset, compactedEndOffset(log.state))
        const stored = mayLackSome ? await this.#abortedAcross(offset, to) : []
        if (offset >= log.localLogStartOffset) return [...found, ...mergeByMarker([...local, ...stored])]
        continue
      }
      const { segments } = this.#source
      const span = (segments && this.#source.checks.bestSpan(segments, offset)) ?? (await this.#findSpan(offset))
      if (span === undefined) continue
      const { segment, endOffset } = span
      if (collectAbortedTxns(await this.#abortedInSpan(span), offset, to, found)) return found
      const isWhole = endOffset > segment.endOffset
      const mayEnd = isWhole && endOffset >= to && !this.#source.checks.isDoubted(segment)
      if (mayEnd && (await this.#watch(span, this.#chunks.firstOpenOffset(segment))) >= to) return found
      offset = endOffset
    }
  }

  /**
   * The store's aborted transactions that begin below `offset` and `to`, and end in the local log. This replica may
   * have compacted them away, while the replica that uploaded their records had not.
   */
  async #abortedAcross(offset: number, to: number): Promise<AbortedTxn[]> {
    const segments = this.#source.segments ?? (await this.#source.refresh())
    const beginsBelow = Math.min(offset, to)
    const found: AbortedTxn[] = []
    for (let span = this.#source.checks.bestSpan(segments, offset); span !== undefined;) {
      for (const txn of await this.#abortedInSpan(span)) {
        if (txn.firstOffset < beginsBelow && txn.lastOffset >= span.startOffset) found.push(txn)
      }
      if ((await this.#watch(span, this.#chunks.firstOpenOffset(span.segment))) >= beginsBelow) break
      span = this.#source.checks.bestSpan(segments, span.endOffset)
    }
    return found
  }

  /**
   * Merges the lists of all copies. Batches may come from any copy, and a replica whose cleaner has removed an aborted
   * transaction no longer lists it.
   */
  async #abortedInSpan(span: RemoteSpan): Promise<AbortedTxn[]> {
    const { segment } = span
    // Without the marker, a consumer would also drop the later transactions of that producer.
    const markersFrom = Math.min(segment.compaction?.removedOffset ?? 0, trustedGapsEnd(segment, this.#log.state))
    const txns: AbortedTxn[] = []
    for (const each of [...this.#otherSpans(span), span]) {
      for (const txn of await this.#watch(each, this.#chunks.abortedTxns(each.segment))) {
        const hasMarker = each === span || txn.lastOffset >= markersFrom
        if (hasMarker && txn.lastOffset < Math.min(each.endOffset, span.endOffset)) txns.push(txn)
      }
    }
    return mergeByMarker(txns)
  }

  offsetForTimestamp(timestamp: number): Promise<TimestampAndOffset | undefined> {
    return this.#logFailure(this.#searchTimestamp(timestamp))
  }

  offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined> {
    return this.#logFailure(this.#searchMaxTimestamp())
  }

  #logFailure<T>(search: Promise<T>): Promise<T> {
    return search.catch((error: unknown) => {
      this.#services.log.log('WARN', 'search', `Offsets of ${this.#log.name} cannot be looked up: ${errorText(error)}`)
      throw error
    })
  }

  async #searchTimestamp(timestamp: number): Promise<TimestampAndOffset | undefined> {
    const log = this.#log
    // Local segments may be deleted during the search, which then goes on in their copies.
    for (let offset = 0; ;) {
      offset = Math.max(offset, log.logStartOffset)
      if (offset >= log.localLogStartOffset) {
        const local = await log.offsetForTimestamp(timestamp)
        if (offset >= log.localLogStartOffset) return local
        continue
      }
      const { segments } = this.#source
      const span = (segments && this.#source.checks.bestSpan(segments, offset)) ?? (await this.#findSpan(offset))
      if (span === undefined) continue
      const found = span.segment.maxTimestampMs < timestamp ? undefined : await this.#searchSpan(span, timestamp)
      if (found !== undefined) return found
      offset = span.endOffset
    }
  }

  async #searchSpan(span: RemoteSpan, timestamp: number): Promise<TimestampAndOffset | undefined> {
    const hasIndex = !this.#source.checks.isDoubted(span.segment)
    const indexed = hasIndex ? await this.#watch(span, this.#chunks.searchStart(span.segment, timestamp)) : 0
    const from = Math.max(span.startOffset, indexed)
    for await (const { batch, offset } of this.#batches(from, span.endOffset)) {
      const found = batch.maxTimestamp < timestamp ? undefined : firstRecordFrom(batch, timestamp, offset)
      if (found !== undefined) return found
    }
    return undefined
  }

  async #largestInSpan({ startOffset, endOffset }: RemoteSpan): Promise<TimestampAndOffset | undefined> {
    let found: TimestampAndOffset | undefined
    for await (const { batch, offset } of this.#batches(startOffset, endOffset))
      found = largestRecordFrom(batch, offset, found)
    return found
  }

  /** In each batch, the records below the yielded `offset` are deleted or were not requested. */
  async *#batches(from: number, endOffset: number): AsyncGenerator<{ batch: RecordBatch; offset: number }> {
    const log = this.#log
    for (let offset = from; offset < endOffset;) {
      offset = Math.max(offset, log.logStartOffset)
      const read = await this.read(offset, { maxBytes: SEARCH_BYTES, minOneBatch: true })
      if (offset < log.logStartOffset) continue
      if (read.errorCode !== ErrorCode.NONE) throw new Error(`${log.name} cannot be read at offset ${offset}`)
      if (read.sizeInBytes === 0) return
      for (const batch of read.buffers.flatMap((buffer) => iterateBatches(buffer))) yield { batch, offset }
      offset = read.nextOffset
    }
  }

  async #searchMaxTimestamp(): Promise<TimestampAndOffset | undefined> {
    const { state } = this.#log
    let found = await this.#log.offsetOfMaxTimestamp()
    if (state.logStartOffset === state.localLogStartOffset) return found
    const segments = this.#source.segments ?? (await this.#source.refresh())
    const candidates = [...spansFrom(segments, state, state.logStartOffset)]
      .filter(({ startOffset }) => startOffset < state.localLogStartOffset)
      .sort((a, b) => b.segment.maxTimestampMs - a.segment.maxTimestampMs)
    for (const span of candidates) {
      const { maxTimestampMs } = span.segment
      if (!isLargerTimestamp({ timestamp: maxTimestampMs, offset: span.startOffset }, found)) break
      // The record with a segment's largest timestamp may be deleted, or belong to the span of another segment.
      const largest = (await this.#searchSpan(span, maxTimestampMs)) ?? (await this.#largestInSpan(span))
      if (largest !== undefined && isLargerTimestamp(largest, found)) found = largest
    }
    return found
  }

  async lastCopiedOffset(): Promise<number> {
    const { state } = this.#log
    const segments = this.#source.segments ?? (await this.#logFailure(this.#source.refresh()))
    const endOffset = copiedEndOffset(segments, state)
    if (endOffset > state.logStartOffset) return endOffset - 1
    // As in Apache Kafka, the offset stays when its segment has expired.
    return segments.deletedEndOffset > 0 ? Math.min(segments.deletedEndOffset, endOffset) - 1 : -1
  }
}

/** One entry for each marker, in their order, with the lowest first offset that any list gives it. */
function mergeByMarker(txns: readonly AbortedTxn[]): AbortedTxn[] {
  const byMarker = new Map<number, AbortedTxn>()
  for (const txn of txns) {
    const firstOffset = Math.min(txn.firstOffset, byMarker.get(txn.lastOffset)?.firstOffset ?? Infinity)
    byMarker.set(txn.lastOffset, { ...txn, firstOffset })
  }
  return [...byMarker.values()].sort((a, b) => a.lastOffset - b.lastOffset)
}

/** Returns the first record with the largest timestamp among `before` and those of the batch from `startOffset` on. */
function largestRecordFrom(
  batch: RecordBatch,
  startOffset: number,
  before: TimestampAndOffset | undefined
): TimestampAndOffset | undefined {
  let found = before
  if (batch.lastOffset < startOffset || (found !== undefined && batch.maxTimestamp <= found.timestamp)) return found
  forEachRecord(batch, ({ timestamp, offset }) => {
    if (offset >= startOffset && (found === undefined || timestamp > found.timestamp))
      found = { timestamp, offset, leaderEpoch: batch.partitionLeaderEpoch }
  })
  return found
}

/** Among equal timestamps the first record counts. */
function isLargerTimestamp(
  record: Omit<TimestampAndOffset, 'leaderEpoch'>,
  other: TimestampAndOffset | undefined
): boolean {
  return other === undefined || (record.timestamp - other.timestamp || other.offset - record.offset) > 0
}

function remember(offsets: Set<number>, offset: number): void {
  offsets.add(offset)
  for (const oldest of offsets) {
    if (offsets.size > READERS_MAX) offsets.delete(oldest)
  }
}
