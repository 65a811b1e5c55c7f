// Reads one log. Recent records come from the tail cache as a plain value: the very buffers that were appended. Older
// records come from the file: one positional read of the whole range into a pooled buffer, cut to whole batches. A
// reader that continues where its last read ended needs no index lookup, and its next range is already being read. A
// large batch is read with just the header of the next one, and a range that turns out too short is extended, so that
// such batches are read once. Segments are not read through mmap, because a failing disk would then end the process.

import { crc32c } from '@odradek/base'
import { BatchLayout, ErrorCode, iterateBatches } from '@odradek/protocol'
import { batchNextOffset, batchSize, HEADER_BYTES, readInt32, readInt64, WALK_BYTES } from '../segment/batch-walk.ts'
import type { Segment } from '../segment/segment.ts'
import { withIndexes } from '../segment/segment-files.ts'
import { lendRegion, mayLend, REGION_BYTES_MIN } from './log-region.ts'
import type { OpenLog } from './open-log.ts'
import type { AheadRange } from './read-ahead.ts'
import type { ReadOptions, ReadResult } from './read-types.ts'
import { sliceBatches } from './tail-cache.ts'

/** A segment contains bytes that are not a valid batch. */
class CorruptLogError extends Error {}

/** The smallest read from a file, because a smaller one is not faster. */
const READ_BYTES_MIN = 16 * 1024

/** A longer copy would delay other requests. */
const SMALL_REST_BYTES = 64 * 1024

const EMPTY: Buffer[] = []

function emptyRead(offset: number, errorCode: number = ErrorCode.NONE): ReadResult {
  return { errorCode, buffers: EMPTY, sizeInBytes: 0, nextOffset: offset }
}

/** The position in a segment of the next expected read. */
interface ReadPosition {
  offset: number
  segment: Segment
  position: number
  /** The size of the batch at this position; 0 when the last read did not reach its header. */
  batchBytes: number
  /** The next range, which is being read from the disk. */
  ahead: AheadRange | undefined
}

/** Bytes of a segment at the start of a pooled buffer. */
interface FileRange {
  readonly buffer: Buffer
  readonly read: number
  /** The file has fewer bytes than were requested. */
  readonly isShort: boolean
}

const POSITIONS_MAX = 16
const REPEATS_MAX = 3
/** Larger ranges are not read ahead. */
const AHEAD_BYTES_MAX = 4 * 1024 * 1024

export class LogReader {
  readonly #log: OpenLog
  readonly #positions: ReadPosition[] = []
  /** The offsets of the most recent non-sequential reads. */
  #seeks: number[] = []

  constructor(log: OpenLog) {
    this.#log = log
  }

  read(offset: number, options: ReadOptions): ReadResult | Promise<ReadResult> {
    const log = this.#log
    if (log.directory.isOffline || log.isClosed) return emptyRead(offset, ErrorCode.KAFKA_STORAGE_ERROR)
    if (!this.#isLocal(offset, options)) return this.#notLocal(offset)
    const endOffset = Math.min(options.endOffset ?? log.state.writtenOffset, log.state.writtenOffset)
    if (offset >= endOffset) return emptyRead(offset)
    const isInTail = offset >= log.tail.firstOffset
    if (!isInTail && this.#isStuckAt(offset))
      return this.#readOlder(offset, endOffset, { ...options, checksCrcs: true })
    const lent = !isInTail && options.takesRegion === true ? this.#lend(offset, endOffset, options) : undefined
    if (lent !== undefined) return lent
    log.tail.onRead(log.node.world.clock.monotonicMs())
    if (!isInTail) return this.#readOlder(offset, endOffset, options)
    const range = log.tail.collect(offset, options.maxBytes, endOffset, options.minOneBatch ?? false)
    const { buffers, sizeInBytes, nextOffset, release } = range
    return { errorCode: ErrorCode.NONE, buffers, sizeInBytes, nextOffset, release }
  }

  /** The protocol has no way to report a bad CRC, but a reader that hits one requests the same offset again. */
  #isStuckAt(offset: number): boolean {
    if (this.#log.node.onSuspect === undefined || this.#positions.some((known) => known.offset === offset)) return false
    let repeats = 0
    for (const seek of this.#seeks) {
      if (seek === offset) repeats++
    }
    const isStuck = repeats >= REPEATS_MAX
    if (isStuck) this.#seeks = this.#seeks.filter((seek) => seek !== offset)
    else if (this.#seeks.push(offset) > POSITIONS_MAX + 1) this.#seeks.shift()
    return isStuck
  }

  #isLocal(offset: number, { includesDeleted }: ReadOptions): boolean {
    const { state } = this.#log
    const startOffset = includesDeleted ? state.segments[0].baseOffset : state.localLogStartOffset
    return offset >= startOffset && offset <= state.logEndOffset
  }

  #notLocal(offset: number): ReadResult {
    const isRemote = offset >= this.#log.logStartOffset && offset < this.#log.localLogStartOffset
    return emptyRead(offset, isRemote ? ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE : ErrorCode.OFFSET_OUT_OF_RANGE)
  }

  get #regionBytesMin(): number {
    return this.#log.node.world.disk.regionBytesMin ?? REGION_BYTES_MIN
  }

  /** True when a read at `position` would probably be a region. */
  #isLendable({ file, writtenSize }: Segment, position: number, { takesRegion, maxBytes }: ReadOptions): boolean {
    const length = Math.min(maxBytes, writtenSize - position)
    if (takesRegion !== true || position < 0 || length < this.#regionBytesMin) return false
    return file.pageCache?.has(position, length) === true
  }

  #lend(offset: number, endOffset: number, { maxBytes, minOneBatch = false }: ReadOptions): ReadResult | undefined {
    const { state, highWatermark } = this.#log
    const minBytes = this.#regionBytesMin
    const segment = state.segments[Math.max(state.segmentIndexFor(offset), 0)]
    if (Math.min(maxBytes, segment.writtenSize) < minBytes) return undefined
    const known = this.#findPosition(segment, offset)
    if (known?.ahead !== undefined) return undefined
    const wanted = { offset, endOffset: Math.min(endOffset, highWatermark), minBytes, maxBytes, minOneBatch }
    const lent = lendRegion(segment, wanted, known?.position)
    if (lent === undefined) return undefined
    const { region, nextOffset, end } = lent
    if (known !== undefined) this.#positions.splice(this.#positions.indexOf(known), 1)
    this.#remember({ offset: nextOffset, segment, position: end.position, batchBytes: end.size, ahead: undefined })
    return {
      errorCode: ErrorCode.NONE,
      buffers: EMPTY,
      region,
      sizeInBytes: region.length,
      nextOffset,
      release: () => region.release()
    }
  }

  #readOlder(offset: number, endOffset: number, options: ReadOptions): ReadResult | Promise<ReadResult> {
    return this.#readSmallRest(offset, endOffset, options) ?? this.#readFile(offset, endOffset, options)
  }

  /**
   * Reads the rest of the log synchronously, if it is small and in the page cache. For a consumer of thousands of such
   * logs, the promises of `#readFile` cost more than the bytes. Undefined for anything unusual, which `#readFile` handles.
   */
  #readSmallRest(offset: number, endOffset: number, { maxBytes, checksCrcs }: ReadOptions): ReadResult | undefined {
    const { state, node } = this.#log
    const segment = state.segments[state.segments.length - 1]
    if (offset < segment.baseOffset || endOffset < state.writtenOffset || !mayLend(segment)) return undefined

    const known = this.#findPosition(segment, offset)
    const position = known?.position ?? (offset === segment.baseOffset ? 0 : segment.offsets.lookup(offset))
    const length = segment.writtenSize - position
    const isSmall = length >= WALK_BYTES && length <= Math.min(maxBytes, SMALL_REST_BYTES)
    if (!isSmall || known?.ahead !== undefined) return undefined

    const buffer = node.buffers.take(length)
    const bytes = buffer.subarray(0, length)
    const start = segment.file.readCached(position, bytes)
      ? findIntactStart(bytes, { offset, endOffset, checksCrcs })
      : -1
    if (start < 0) {
      node.buffers.release(buffer)
      return undefined
    }

    if (known !== undefined) this.#positions.splice(this.#positions.indexOf(known), 1)
    this.#remember({ offset: endOffset, segment, position: segment.writtenSize, batchBytes: 0, ahead: undefined })
    return this.#pooledResult(buffer, start === 0 ? bytes : bytes.subarray(start), endOffset)
  }

  #findPosition(segment: Segment, offset: number): ReadPosition | undefined {
    return this.#positions.find((remembered) => remembered.offset === offset && remembered.segment === segment)
  }

  async #readFile(offset: number, endOffset: number, options: ReadOptions): Promise<ReadResult> {
    const log = this.#log
    for (;;) {
      const { generation } = log.state
      try {
        const result = await this.#readSegments(offset, endOffset, options)
        if (generation === log.state.generation || result.errorCode !== ErrorCode.NONE) return result
        this.forget() // drops the position that this read has stored
      } catch (error) {
        if (!(await log.hasMovedSince(generation))) return this.#failedRead(offset, error)
      }
      if (!this.#isLocal(offset, options)) return this.#notLocal(offset)
      if (offset >= Math.min(endOffset, log.state.writtenOffset)) return emptyRead(offset)
    }
  }

  #failedRead(offset: number, error: unknown): ReadResult {
    const log = this.#log
    if (log.isClosed) return emptyRead(offset, ErrorCode.KAFKA_STORAGE_ERROR)
    if (error instanceof CorruptLogError || log.damage.suspectSegmentOf(error))
      return emptyRead(offset, ErrorCode.CORRUPT_MESSAGE)
    log.directory.fail(error, `read of ${log.path}`)
    return emptyRead(offset, ErrorCode.KAFKA_STORAGE_ERROR)
  }

  /** Reads from the segment of `offset`, or from the next one with data (compaction leaves gaps). */
  async #readSegments(offset: number, endOffset: number, options: ReadOptions): Promise<ReadResult> {
    const log = this.#log
    const { generation } = log.state
    for (let i = Math.max(log.state.segmentIndexFor(offset), 0); i < log.state.segments.length; i++) {
      const segment = log.state.segments[i]
      if (segment.baseOffset >= endOffset) break
      const { next: damaged } = segment.intactAround(offset)
      if (damaged !== undefined && damaged.startOffset <= offset) return emptyRead(offset, ErrorCode.CORRUPT_MESSAGE)
      try {
        const found = await this.#readSegment(segment, offset, endOffset, options)
        if (options.checksCrcs && found?.buffers.some(hasBadCrc)) throw new CorruptLogError('a CRC does not match')
        if (found !== undefined) return found
      } catch (error) {
        if (error instanceof CorruptLogError && generation === log.state.generation)
          this.#suspect(segment, offset, error)
        throw error
      }
      if (damaged !== undefined) return this.#readSegments(damaged.startOffset, endOffset, options)
    }
    return emptyRead(offset)
  }

  #suspect(segment: Segment, offset: number, { message }: Error): void {
    const { node, path, damage } = this.#log
    if (!segment.isSuspect)
      node.world.logger.log(
        'ERROR',
        'kafka.log.UnifiedLog',
        `${path} holds damaged bytes at or after offset ${offset}: ${message}`
      )
    damage.suspect(segment)
  }

  /** Undefined when the segment has no batch at or after `offset`. */
  async #readSegment(
    segment: Segment,
    offset: number,
    endOffset: number,
    options: ReadOptions
  ): Promise<ReadResult | undefined> {
    const log = this.#log
    const { maxBytes, minOneBatch = false } = options

    // A sequential reader needs no index, but regions do.
    if (!mayLend(segment) && this.#isLendable(segment, this.#findPosition(segment, offset)?.position ?? -1, options))
      await withIndexes(log, segment, () => undefined)

    const known = this.#findPosition(segment, offset)
    // A fetch whose response is nearly full reads each of its other partitions with the small remaining budget.
    if (known !== undefined && known.batchBytes > maxBytes && !minOneBatch) return emptyRead(offset)
    if (known !== undefined) this.#positions.splice(this.#positions.indexOf(known), 1)

    // Start where the last read has ended, or at the index entry, but never before a damaged range.
    let position = known?.position ?? (await this.#lookup(segment, offset))
    const intact = segment.intactAround(offset)
    if (segment.damage.length > 0 && (position < intact.from || position > intact.to)) position = intact.from

    const room = Math.max(0, Math.min(maxBytes, 1 << 30))
    // The wanted batch starts up to one batch and one interval after its index entry. Only a large batch there costs a
    // second read.
    let want = known
      ? bytesToRead(known, room)
      : Math.max(room + log.config.indexIntervalBytes + (room >> 4), READ_BYTES_MIN)
    let ahead = known?.ahead
    let isFromIndex = known === undefined && position > intact.from
    const segmentEnd = (): number => log.state.segmentEnd(log.state.segmentIndexFor(segment.baseOffset))
    for (;;) {
      const available = intact.to - position
      if (available === 0) return undefined
      if (available < WALK_BYTES) throw new CorruptLogError(`no batch begins at ${position}`)

      let range = await this.#readRange(segment, position, Math.min(want, available), ahead)
      ahead = undefined

      // A damaged index entry may point past the offset. The search then begins again without the index.
      const isMisled = isFromIndex && !segment.offsets.leadsTo(offset, range.buffer)
      isFromIndex = false
      if (isMisled) {
        log.node.buffers.release(range.buffer)
        position = intact.from
        continue
      }

      // Find the batch that has the offset, and read on if the buffer ends before the wanted bytes.
      checkOrder(range.buffer.subarray(0, range.read), segment.baseOffset, segmentEnd())
      let { at, passed } = findBatchStart(range.buffer.subarray(0, range.read), offset)
      if (at >= 0) {
        const first = batchSize(range.buffer, at)
        const needed = Math.min(neededBytes(range.buffer.subarray(at, range.read), room, minOneBatch), available - at)
        const isUsed = minOneBatch || first <= room
        if (isUsed && first > available - at) throw new CorruptLogError(`the batch at ${position + at} is truncated`)
        if (needed > range.read - at && !range.isShort) {
          position += at
          range = await this.#extend(segment, position, range, { from: at, length: needed })
          at = 0
        }
        if (at + first <= range.read || !minOneBatch) {
          const found = this.#readResult(segment, position, range, at, { offset, endOffset, maxBytes, minOneBatch })
          if (known !== undefined && found.sizeInBytes > 0) this.#readOn(room, options)
          return found
        }
      }

      // The batch is not in these bytes: continue after the batches that were passed, or read more at once.
      log.node.buffers.release(range.buffer)
      if (range.isShort) throw new CorruptLogError('the file has lost its end')
      position += passed
      if (passed === 0) want *= 2
    }
  }

  /** A range that was read ahead is used whatever its length is. */
  async #readRange(
    segment: Segment,
    position: number,
    length: number,
    ahead: AheadRange | undefined
  ): Promise<FileRange> {
    const { node } = this.#log
    if (ahead !== undefined && node.ahead.take(ahead)) {
      const read = await ahead.done
      if (read > 0) return { buffer: ahead.buffer, read, isShort: read < ahead.length }
      node.buffers.release(ahead.buffer)
    }
    return this.#fill(segment, position, node.buffers.take(length), { kept: 0, length })
  }

  /**
   * Replaces `range` by one of `length` bytes that begins with its bytes after `from`, which are at `position` of the
   * file.
   */
  #extend(
    segment: Segment,
    position: number,
    range: FileRange,
    { from, length }: { from: number; length: number }
  ): Promise<FileRange> {
    const { buffers } = this.#log.node
    const buffer = length <= range.buffer.length ? range.buffer : buffers.take(length)
    if (buffer !== range.buffer || from > 0) range.buffer.copy(buffer, 0, from, range.read)
    if (buffer !== range.buffer) buffers.release(range.buffer)
    return this.#fill(segment, position, buffer, { kept: range.read - from, length })
  }

  async #fill(
    segment: Segment,
    position: number,
    buffer: Buffer,
    { kept, length }: { kept: number; length: number }
  ): Promise<FileRange> {
    // A read would open the file again, and nothing would close it.
    if (this.#log.isClosed) throw new Error(`${this.#log.path} is closed`)
    const read = kept + (await segment.file.read(position + kept, buffer, kept, length - kept))
    return { buffer, read, isShort: read < length }
  }

  /** Called for a sequential reader, which will continue at the last remembered position. */
  #readOn(room: number, options: ReadOptions): void {
    const remembered = this.#positions[this.#positions.length - 1]
    const log = this.#log
    const want = bytesToRead(remembered, room)
    if (want > AHEAD_BYTES_MAX || remembered.segment.damage.length > 0 || remembered.offset >= log.tail.firstOffset)
      return
    if (remembered.offset < log.highWatermark && this.#isLendable(remembered.segment, remembered.position, options))
      return
    log.node.ahead.schedule(() => {
      const length = Math.min(want, remembered.segment.writtenSize - remembered.position)
      if (length < WALK_BYTES || log.isClosed || !this.#positions.includes(remembered)) return
      remembered.ahead = log.node.ahead.start(remembered.segment.file, remembered.position, length)
    })
  }

  async #lookup(segment: Segment, offset: number): Promise<number> {
    if (offset <= segment.baseOffset) return 0
    const position = segment.isIndexLoaded ? segment.offsets.lookup(offset) : -1
    if (position >= 0) return position
    return withIndexes(this.#log, segment, () => segment.offsets.lookup(offset))
  }

  #readResult(
    segment: Segment,
    position: number,
    { buffer, read }: FileRange,
    start: number,
    limits: { offset: number; endOffset: number; maxBytes: number; minOneBatch: boolean }
  ): ReadResult {
    const { buffers } = this.#log.node
    const bytes = buffer.subarray(0, read)
    const { end, next } = wholeBatches(bytes, start, limits.maxBytes, limits.endOffset, limits.minOneBatch)
    const batchBytes = end + WALK_BYTES <= bytes.length ? batchSize(bytes, end) : 0

    this.#remember({
      offset: end === start ? limits.offset : next,
      segment,
      position: position + end,
      batchBytes,
      ahead: undefined
    })

    if (end === start) {
      buffers.release(buffer)
      return emptyRead(limits.offset)
    }

    return this.#pooledResult(buffer, bytes.subarray(start, end), next)
  }

  /** `records` is a view of `buffer`, which returns to the pool when the result is released. */
  #pooledResult(buffer: Buffer, records: Buffer, nextOffset: number): ReadResult {
    let isReleased = false
    const release = (): void => {
      if (isReleased) return
      isReleased = true
      this.#log.node.buffers.release(buffer)
    }
    return { errorCode: ErrorCode.NONE, buffers: [records], sizeInBytes: records.length, nextOffset, release }
  }

  #remember(remembered: ReadPosition): void {
    this.#positions.push(remembered)
    if (this.#positions.length > POSITIONS_MAX) this.#leave(this.#positions.shift())
  }

  #leave(remembered: ReadPosition | undefined): void {
    if (remembered?.ahead !== undefined) this.#log.node.ahead.drop(remembered.ahead)
  }

  /** The log was truncated or its segments were replaced. */
  forget(): void {
    for (const remembered of this.#positions.splice(0)) this.#leave(remembered)
  }

  close(): void {
    this.forget()
  }
}

/**
 * A batch that uses more than half of `room` is probably the only batch in its response. A corrupt batch size may
 * extend beyond the file.
 */
function bytesToRead({ segment, position, batchBytes }: ReadPosition, room: number): number {
  const isAlone = 2 * batchBytes > room && position + batchBytes <= segment.writtenSize
  return Math.max(isAlone ? batchBytes + WALK_BYTES : room, READ_BYTES_MIN)
}

/** The number of bytes that the response needs, judged by its first `bytes`. They contain at least one header. */
function neededBytes(bytes: Buffer, room: number, minOneBatch: boolean): number {
  const first = batchSize(bytes, 0)
  if (first > room) return minOneBatch && first > bytes.length ? first + WALK_BYTES : 0
  for (let at = 0; bytes.length < room && at + WALK_BYTES <= bytes.length;) {
    const size = batchSize(bytes, at)
    if (size < WALK_BYTES || at + size > room) return at
    at += size
  }
  return room
}

function hasBadCrc(bytes: Buffer): boolean {
  try {
    return iterateBatches(bytes).some((batch) => !batch.isValid())
  } catch {
    return true
  }
}

/** No CRC covers the base offset, so a reader would believe a wrong one, and skip records. */
function checkOrder(bytes: Buffer, baseOffset: number, endOffset: number): void {
  for (let at = 0, offset = baseOffset; at + WALK_BYTES <= bytes.length && bytes[at + 16] === 2;) {
    const size = batchSize(bytes, at)
    if (size < WALK_BYTES) return
    const nextOffset = batchNextOffset(bytes, at)
    if (readInt64(bytes, at) < offset || nextOffset <= offset || nextOffset > endOffset)
      throw new CorruptLogError('a batch is out of order')
    offset = nextOffset
    at += size
  }
}

/**
 * The position of the batch that contains `offset`. -1 unless `bytes` consists of complete batches with consecutive
 * offsets up to `endOffset`.
 */
function findIntactStart(
  bytes: Buffer,
  { offset, endOffset, checksCrcs }: { offset: number; endOffset: number; checksCrcs: boolean | undefined }
): number {
  let at = 0
  let start = -1
  let expected = readInt64(bytes, 0)
  while (at + HEADER_BYTES <= bytes.length) {
    const end = at + batchSize(bytes, at)
    const nextOffset = batchNextOffset(bytes, at)
    const isComplete = bytes[at + BatchLayout.magic] === 2 && end >= at + HEADER_BYTES && end <= bytes.length
    if (!isComplete || readInt64(bytes, at) !== expected || nextOffset <= expected) return -1
    if (checksCrcs && crc32c(bytes, at + BatchLayout.attributes, end) !== readInt32(bytes, at + BatchLayout.crc) >>> 0)
      return -1

    if (expected <= offset && offset < nextOffset) start = at
    expected = nextOffset
    at = end
  }
  return at === bytes.length && expected === endOffset ? start : -1
}

/** The position of the batch that contains `offset`; without one, -1 and the number of skipped bytes. */
function findBatchStart(bytes: Buffer, offset: number): { at: number; passed: number } {
  let at = 0
  while (at + WALK_BYTES <= bytes.length) {
    const size = batchSize(bytes, at)
    if (size < WALK_BYTES) throw new CorruptLogError(`a batch of ${size} bytes`)
    if (batchNextOffset(bytes, at) > offset) return { at, passed: at }
    if (at + size > bytes.length) return { at: -1, passed: at + size }
    at += size
  }
  return { at: -1, passed: at }
}

/** Like {@link sliceBatches}, for bytes that may end with an incomplete batch. */
function wholeBatches(
  bytes: Buffer,
  start: number,
  maxBytes: number,
  endOffset: number,
  minOneBatch: boolean
): { end: number; next: number } {
  let whole = start
  while (whole + WALK_BYTES <= bytes.length) {
    const size = batchSize(bytes, whole)
    // Corruption ends the range here. The next read from this position reports it.
    if (size < WALK_BYTES || whole + size > bytes.length) break
    whole += size
  }
  return sliceBatches(bytes.subarray(0, whole), start, maxBytes, endOffset, minOneBatch)
}
