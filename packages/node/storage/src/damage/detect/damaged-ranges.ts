// Scans a whole segment and returns its damaged ranges. After corrupt bytes it searches for the next intact batch, so
// that ranges are minimal and two damaged replicas can repair each other.
//
// A batch's CRC covers neither its base offset nor its length. A corrupt length fails the CRC anyway, and a corrupt
// offset contradicts a neighbouring batch: compaction leaves gaps, but offsets never decrease.

import { type RecordBatch, RecordDecodeError, readBatchHeader } from '@odradek/protocol'
import { type DiskFile, systemErrorCode } from '@odradek/world'
import { batchSize, readInt64, WALK_BYTES } from '../../segment/batch-walk.ts'
import type { DamagedRange } from '../../segment/segment.ts'

export interface ExaminedFile {
  readonly file: Pick<DiskFile, 'read'>
  readonly size: number
  readonly baseOffset: number
  /** All offsets of the segment are below it. */
  readonly endOffset: number
  /** Gaps between its batches are to be expected. */
  readonly isCompacted: boolean
}

export interface Findings {
  readonly ranges: DamagedRange[]
  /** The offset after the last batch or range. */
  readonly nextOffset: number
  /** Some offsets between its records are unused. */
  readonly showsCompaction: boolean
}

interface Boundary {
  readonly position: number
  readonly offset: number
}

const READ_BYTES = 256 * 1024
const SECTOR_BYTES = 4096
/** A longer batch is read only if another batch follows it, so that a corrupt length cannot allocate a gigabyte. */
const TRUSTED_BYTES_MAX = 16 * 1024 * 1024
/** Further damage extends the last range. */
const RANGES_MAX = 1000
const MAGIC_AT = 16
/** A message of magic 0 without key and value. */
const BATCH_BYTES_MIN = 26

/** Calls `visit` with each batch that looks intact. The batch's bytes are valid until `visit` returns. */
export async function findDamagedRanges(
  segment: ExaminedFile,
  visit?: (batch: RecordBatch, position: number) => void
): Promise<Findings> {
  const { size, endOffset } = segment
  const window = new Window(segment)
  const ranges: DamagedRange[] = []
  let at: Boundary = { position: 0, offset: segment.baseOffset }
  /** The position of the last offset jump. A batch whose offset is too high is only detected at the next batch. */
  let jump: Boundary | undefined
  let showsCompaction = false

  while (at.position < size) {
    const batch = window.batchAt(at.position) ?? (await window.loadBatchAt(at.position))
    const isInPlace = batch !== undefined && batch.baseOffset >= at.offset && batch.nextOffset <= endOffset
    if (isInPlace) {
      if (batch.magic >= 2 && batch.baseOffset > at.offset) jump = at
      if (batch.magic >= 2 && batch.nextOffset - at.offset > batch.count) showsCompaction = true
      visit?.(batch, at.position)
      at = { position: at.position + batch.sizeInBytes, offset: batch.nextOffset }
      continue
    }

    // The damage reaches to the next intact batch.
    const from = startOfDamage({
      at,
      jump,
      batch,
      mayJump: segment.isCompacted || jump?.position === ranges.at(-1)?.position
    })
    at = await window.findBatch(at.position + (batch?.sizeInBytes ?? 1), from.offset)
    addRange(ranges, from, at)
    const { position, startOffset: offset } = ranges[ranges.length - 1]
    jump = { position, offset }
  }
  return { ranges, nextOffset: at.offset, showsCompaction }
}

/** The damage begins at the last jump if `batch` has offsets from after it, or if nothing explains that jump. */
function startOfDamage(found: { at: Boundary; jump?: Boundary; batch?: RecordBatch; mayJump: boolean }): Boundary {
  const { at, jump, batch, mayJump } = found
  if (jump === undefined) return at
  const isContradicted = batch !== undefined && batch.baseOffset > jump.offset && batch.baseOffset < at.offset
  return isContradicted || !mayJump ? jump : at
}

function addRange(ranges: DamagedRange[], from: Boundary, to: Boundary): void {
  const isJoined = ranges.length === RANGES_MAX || from.position <= (ranges.at(-1)?.endPosition ?? -1)
  const start = (isJoined && ranges.pop()) || { position: from.position, startOffset: from.offset }
  ranges.push({ ...start, endPosition: to.position, endOffset: to.offset })
}

/** A sliding window over the file. Unreadable bytes are filled with zeros. */
class Window {
  readonly #segment: ExaminedFile
  #buffer = Buffer.alloc(0)
  #bytes = this.#buffer
  #position = 0

  constructor(segment: ExaminedFile) {
    this.#segment = segment
  }

  /** Undefined unless the window has an intact batch there. */
  batchAt(position: number): RecordBatch | undefined {
    const bytes = this.#bytes
    const at = position - this.#position
    if (at < 0 || at + BATCH_BYTES_MIN > bytes.length) return undefined
    const size = batchSize(bytes, at)
    if (size < BATCH_BYTES_MIN || at + size > bytes.length) return undefined
    try {
      const batch = readBatchHeader(bytes, at)
      return batch.isValid() ? batch : undefined
    } catch (error) {
      if (error instanceof RecordDecodeError || error instanceof RangeError) return undefined
      throw error
    }
  }

  async loadBatchAt(position: number): Promise<RecordBatch | undefined> {
    await this.#cover(position, WALK_BYTES)
    const size = batchSize(this.#bytes, position - this.#position)
    if (size < BATCH_BYTES_MIN || position + size > this.#segment.size) return undefined
    if (size > TRUSTED_BYTES_MAX && position + size < this.#segment.size) {
      await this.#cover(position + size, WALK_BYTES)
      if (!this.#hasHeaderAt(position + size, this.#segment.baseOffset)) return undefined
    }
    await this.#cover(position, size)
    return this.batchAt(position)
  }

  /** The first intact batch from `start` on that has no offset below `offset`, or the end of the segment. */
  async findBatch(start: number, offset: number): Promise<Boundary> {
    const { size, endOffset } = this.#segment
    for (let position = start; position + WALK_BYTES <= size; position++) {
      if (!this.#has(position, WALK_BYTES)) await this.#cover(position, WALK_BYTES)
      if (!this.#has(position, WALK_BYTES)) break
      // A torn or preallocated tail can have a gigabyte of zeros.
      const magicAt = this.#bytes.indexOf(2, position - this.#position + MAGIC_AT)
      const lastAt = this.#bytes.length - WALK_BYTES
      position = this.#position + (magicAt < 0 ? lastAt : Math.min(magicAt - MAGIC_AT, lastAt))
      const batch = this.#hasHeaderAt(position, offset) ? await this.loadBatchAt(position) : undefined
      if (batch !== undefined && batch.nextOffset <= endOffset) return { position, offset: batch.baseOffset }
    }
    return { position: size, offset: endOffset }
  }

  #hasHeaderAt(position: number, offsetMin: number): boolean {
    const at = position - this.#position
    if (this.#bytes[at + MAGIC_AT] !== 2) return false
    const baseOffset = readInt64(this.#bytes, at)
    return baseOffset >= offsetMin && baseOffset < Math.min(this.#segment.endOffset, offsetMin + 2 ** 31)
  }

  #has(position: number, length: number): boolean {
    return position >= this.#position && position + length <= this.#position + this.#bytes.length
  }

  async #cover(position: number, length: number): Promise<void> {
    if (this.#has(position, length)) return
    const kept = this.#bytes.subarray(position < this.#position ? this.#bytes.length : position - this.#position)
    const wanted = Math.min(Math.max(length, READ_BYTES), this.#segment.size - position)
    if (wanted > this.#buffer.length) this.#buffer = Buffer.allocUnsafe(wanted)
    kept.copy(this.#buffer)
    const read = await this.#read(position + kept.length, this.#buffer.subarray(kept.length, wanted))
    this.#position = position
    this.#bytes = this.#buffer.subarray(0, kept.length + read)
  }

  async #read(position: number, target: Buffer): Promise<number> {
    try {
      return await this.#segment.file.read(position, target, 0, target.length)
    } catch (error) {
      if (systemErrorCode(error) === 'ENOENT') return 0
      if (systemErrorCode(error) !== 'EIO') throw error
      target.fill(0)
      if (target.length > SECTOR_BYTES) {
        for (let at = 0; at < target.length; at += SECTOR_BYTES) {
          await this.#read(position + at, target.subarray(at, at + SECTOR_BYTES))
        }
      }
      return target.length
    }
  }
}
