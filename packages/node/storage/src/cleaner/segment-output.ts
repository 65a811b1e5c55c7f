// A temporary segment that the cleaner or a repair writes. Each write first reserves space from the log directory.

import { type RecordBatch, readBatchHeader } from '@odradek/protocol'
import { CLEANED_SUFFIX, LOG_SUFFIX, offsetName, SEGMENT_SUFFIXES } from '../directory/layout.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { LogFile } from '../segment/file-pool.ts'
import { Segment } from '../segment/segment.ts'
import { removeFiles, unlinkIfThere } from '../segment/segment-files.ts'

/** An index stores positions in 32 bits. */
export const SEGMENT_BYTES_MAX = 2147483647
const OUTPUT_BYTES = 1024 * 1024
const CLEANED_SUFFIXES = SEGMENT_SUFFIXES.map((suffix) => suffix + CLEANED_SUFFIX)

/** Background work stopped to avoid using the disk's reserved space. */
export class NoRoom extends Error {
  constructor({ directory }: PartitionLog) {
    super(`${directory.path} has no room for a new segment beside the old one`)
  }
}

export class SegmentOutput {
  readonly segment: Segment
  /** The offset after the last batch. */
  nextOffset: number
  lacksRoom = false
  /** The offset after the last tombstone or marker that this segment omits; 0 if it omits none. */
  removedEndOffset = 0
  /** The same for tombstones alone. */
  tombstoneEndOffset = 0
  readonly #log: PartitionLog
  #pending: Buffer[] = []

  static async open(log: PartitionLog, baseOffset: number, suffix = CLEANED_SUFFIX): Promise<SegmentOutput> {
    const file = new LogFile(log.node.files, `${log.path}/${offsetName(baseOffset)}${LOG_SUFFIX}${suffix}`, false)
    const segment = new Segment(baseOffset, file, log.node.world.clock.now())
    await removeFiles(log, segment, CLEANED_SUFFIXES)
    await file.truncate(0).finally(() => file.close())
    return new SegmentOutput(log, segment)
  }

  private constructor(log: PartitionLog, segment: Segment) {
    this.#log = log
    this.segment = segment
    this.nextOffset = segment.baseOffset
  }

  /** Adds the bytes of one batch, and copies them if they are borrowed. Returns true when a write is due. */
  add(bytes: Buffer, source: RecordBatch): boolean {
    const { segment } = this
    if (segment.size + bytes.length > SEGMENT_BYTES_MAX)
      throw new Error(`${segment.file.path} would exceed 2 GiB, because its batches grow when they are rewritten`)

    const owned = bytes.buffer === source.buffer.buffer ? Buffer.from(bytes) : bytes
    segment.addBatch(source.lastOffset, readBatchHeader(owned).maxTimestamp, owned.length, this.#log.indexIntervalBytes)
    this.nextOffset = source.nextOffset
    this.#pending.push(owned)
    return segment.size - segment.writtenSize >= OUTPUT_BYTES
  }

  /** Throws {@link NoRoom}. */
  async write(): Promise<void> {
    if (!(await this.tryWrite())) throw new NoRoom(this.#log)
  }

  async tryWrite(): Promise<boolean> {
    const { segment } = this
    const pending = this.#pending.splice(0)
    const bytes = segment.size - segment.writtenSize
    if (bytes === 0) return true
    this.lacksRoom ||= bytes > this.#log.directory.backgroundRoomBytes
    if (this.lacksRoom) return false
    this.#log.directory.spend(bytes)
    await segment.file.write(segment.writtenSize, pending)
    segment.writtenSize = segment.size
    segment.syncedSize = segment.size
    return true
  }

  /** Makes the written batches and their indexes durable. */
  async finish(lastModifiedMs: number): Promise<void> {
    const { segment } = this
    segment.lastModifiedMs = lastModifiedMs
    segment.seal()
    await segment.saveIndexes(this.#log.node.world.disk, this.#log.path, { sync: true, suffix: CLEANED_SUFFIX })
    await segment.file.sync()
  }

  /** The folder may have been removed with its log and these files. */
  async drop(): Promise<void> {
    const { segment } = this
    await segment.file.close()
    await unlinkIfThere(this.#log.node, segment.file.path)
    await removeFiles(this.#log, segment, CLEANED_SUFFIXES)
    this.#log.directory.refund(segment.writtenSize)
  }
}
