// One segment: `<base>.log` with its indexes. The log reports every batch to it; the segment maintains the sparse
// indexes, the largest timestamp and the sizes. The log's writer writes the data, `saveIndexes` the index files. Only
// the last segment of a log grows; older ones change only by deletion, cleaning or truncation.
// In Apache Kafka: LogSegment.

import type { OffsetSpan } from '@odradek/base'
import type { Disk } from '@odradek/world'
import { isDiskFull } from '../directory/disk-full.ts'
import { INDEX_SUFFIX, offsetName, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX } from '../directory/layout.ts'
import type { LogFile } from './file-pool.ts'
import { OFFSET_ENTRY_BYTES, OffsetIndex } from './offset-index.ts'
import { TIME_ENTRY_BYTES, TimeIndex } from './time-index.ts'
import type { AbortedTxn, TxnBlocks } from './txn-index.ts'
import { formatAbortedTxns, TXN_ENTRY_BYTES, toTxnBlocks } from './txn-index.ts'

/** The active segment saves its index entries when more than this many are unsaved. */
export const RESIDENT_ENTRIES_MAX = 4096

/** Aborted transactions that a sealed segment keeps in memory. */
export const RESIDENT_TXNS_MAX = 1000
/** A segment with this number of aborted transactions is full, because the active segment keeps them in memory. */
const GROWING_TXNS_MAX = 100_000

interface SaveOptions {
  sync: boolean
  suffix?: string
  /** Only entries below this offset are saved, because an index entry for an unwritten batch would be invalid. */
  below?: number
  /** Keeps saved entries in memory, so that lookups in the active segment need not read the file. */
  keepInMemory?: boolean
}

/** A corrupt byte range of a segment, and the offsets that it should contain. A hole has offsets but no bytes. */
export interface DamagedRange extends OffsetSpan {
  readonly position: number
  readonly endPosition: number
}

const INTACT: readonly DamagedRange[] = []

export class Segment {
  readonly baseOffset: number
  readonly file: LogFile
  offsets: OffsetIndex
  times: TimeIndex
  /** Aborted transactions whose marker is in this segment; undefined while they are only in the file. */
  abortedTxns: AbortedTxn[] | undefined = []
  /** The blocks of the file while `abortedTxns` is undefined; undefined until the file was checked. */
  txnBlocks: TxnBlocks | undefined
  abortedTxnsSaved = 0
  abortedTxnsSynced = 0
  /**
   * The state of the indexes. `unloaded`: not read since the log was opened. `inMemory`: no files yet. `saved`: the
   * files exist, but may lag behind the entries in memory.
   */
  indexState: 'unloaded' | 'inMemory' | 'saved' = 'inMemory'
  /** The number of appended bytes; `writtenSize` of them are in the file. */
  size = 0
  writtenSize = 0
  /** The number of bytes that are known to be durable. */
  syncedSize = 0
  /** The running sync of the file. */
  syncing: Promise<void> | undefined
  maxTimestamp = -1
  offsetOfMaxTimestamp = -1
  /** True if `maxTimestamp` comes only from the time index, which has no checksum. */
  isTimeFromIndex = false
  /** The largest timestamp of the first batch: rolling by time counts from it. -1 when none or unknown. */
  firstTimestamp = -1
  /** The time at which the first batch was written to the partition; undefined if it was loaded or copied late. */
  firstWriteMs: number | undefined
  /** The earliest delete horizon of its tombstones; Infinity without one. Undefined until the cleaner has read it. */
  tombstoneHorizonMs: number | undefined
  createdMs: number
  lastModifiedMs: number
  isSealed = false
  /** True when the names of its files are durable. */
  isNameSynced = false
  /** The log no longer has this segment; its files belong to the code that removes them. */
  isRemoved = false
  /** The index files are being read. */
  loading: Promise<void> | undefined
  /**
   * Resolves when the index files of a cleaned segment have their names. Until then the names belong to the old
   * segment, or to no file.
   */
  renaming: Promise<void> | undefined
  /** In ascending order; see damage/log-damage.ts. */
  damage = INTACT
  /** True while the segment waits for an inspection. */
  isSuspect = false
  /** For a damaged segment: an upper bound on the append time of the missing records. */
  damagedUntilMs = -1
  /** While it is damaged: the start of the first transaction whose outcome may be missing. */
  undecidedOffset = Infinity
  #bytesSinceEntry = 0

  constructor(baseOffset: number, file: LogFile, now: number) {
    this.baseOffset = baseOffset
    this.file = file
    this.offsets = new OffsetIndex(baseOffset)
    this.times = new TimeIndex(baseOffset)
    this.createdMs = now
    this.lastModifiedMs = now
  }

  get isIndexLoaded(): boolean {
    return this.indexState !== 'unloaded'
  }

  get hasIndexFiles(): boolean {
    return this.indexState === 'saved'
  }

  /** Updates the state after an append of `bytes` at the end. */
  addBatch(lastOffset: number, maxTimestamp: number, bytes: number, indexIntervalBytes: number): void {
    if (this.size === 0) this.firstTimestamp = maxTimestamp
    if (maxTimestamp > this.maxTimestamp) {
      this.maxTimestamp = maxTimestamp
      this.offsetOfMaxTimestamp = lastOffset
    }
    if (this.#bytesSinceEntry > indexIntervalBytes) {
      this.offsets.append(lastOffset, this.size)
      this.times.maybeAppend(this.maxTimestamp, this.offsetOfMaxTimestamp)
      this.#bytesSinceEntry = 0
    }
    this.size += bytes
    this.#bytesSinceEntry += bytes
  }

  /** Truncates to `size` bytes and resets the rest of the state. */
  resetTo(size: number): void {
    this.offsets.clear()
    this.times.clear()
    this.abortedTxns = []
    this.maxTimestamp = -1
    this.offsetOfMaxTimestamp = -1
    this.firstTimestamp = -1
    this.resumeAt(size, 0)
  }

  /** Sets the state that later appends need for the bytes after the last index entry. */
  resumeAt(size: number, bytesSinceEntry: number): void {
    this.size = size
    this.writtenSize = size
    this.#bytesSinceEntry = bytesSinceEntry
  }

  /** Takes the indexes of `other`, which was built from the same file. */
  adoptIndexes(other: Segment): void {
    this.offsets = other.offsets
    this.times = other.times
    this.maxTimestamp = other.maxTimestamp
    this.offsetOfMaxTimestamp = other.offsetOfMaxTimestamp
    this.firstTimestamp = other.firstTimestamp
    this.#bytesSinceEntry = other.#bytesSinceEntry
    this.indexState = 'inMemory'
  }

  /** Closes the segment for further batches. */
  seal(): void {
    this.isSealed = true
    this.addLastTimestamp()
  }

  /** The largest timestamp must be the last entry in the time index of a closed segment. */
  addLastTimestamp(): void {
    if (this.maxTimestamp >= 0) this.times.maybeAppend(this.maxTimestamp, this.offsetOfMaxTimestamp)
  }

  isIndexFull(segmentIndexBytes: number): boolean {
    return (
      (this.abortedTxns?.length ?? 0) >= GROWING_TXNS_MAX ||
      this.offsets.count >= Math.floor(segmentIndexBytes / OFFSET_ENTRY_BYTES) ||
      this.times.count >= Math.floor(segmentIndexBytes / TIME_ENTRY_BYTES) - 1
    )
  }

  /** True when the complete index files are durable. */
  get areIndexesSynced(): boolean {
    const { offsets, times, abortedTxns } = this
    if (!this.isIndexLoaded) return true
    if (!this.hasIndexFiles || offsets.synced < offsets.count || times.synced < times.count) return false
    return abortedTxns === undefined || abortedTxns.length === this.abortedTxnsSynced
  }

  /** The index files lack entries. */
  get areIndexFilesBehind(): boolean {
    return this.isIndexLoaded && (!this.hasIndexFiles || this.offsets.hasUnsaved || this.times.hasUnsaved)
  }

  get wantsSpill(): boolean {
    return this.offsets.residentCount > RESIDENT_ENTRIES_MAX
  }

  /** The largest timestamp of the segment, which time-based retention uses. */
  get largestTimestamp(): number {
    const known = this.maxTimestamp >= 0 ? this.maxTimestamp : this.lastModifiedMs
    return this.damage.length > 0 ? Math.max(known, this.damagedUntilMs) : known
  }

  /** The positions of the intact batches around `offset`, and the damage after them. */
  intactAround(offset: number): { from: number; to: number; next: DamagedRange | undefined } {
    const next = this.damage.find(({ endOffset }) => endOffset > offset)
    const before = this.damage.findLast(({ endOffset }) => endOffset <= offset)
    return { from: before?.endPosition ?? 0, to: next?.position ?? this.writtenSize, next }
  }

  /** The path of one of its files: `directory/<base><suffix>`. */
  path(directory: string, suffix: string): string {
    return `${directory}/${offsetName(this.baseOffset)}${suffix}`
  }

  /**
   * Writes missing entries to the index files. The files are created even when they are empty, because Kafka scans a
   * segment without them.
   */
  async saveIndexes(disk: Disk, directory: string, options: SaveOptions): Promise<void> {
    if (!this.isIndexLoaded) return
    const { sync, suffix = '', below = Number.POSITIVE_INFINITY, keepInMemory = false } = options
    const isNew = !this.hasIndexFiles
    for (const [index, name] of [
      [this.offsets, INDEX_SUFFIX],
      [this.times, TIME_INDEX_SUFFIX]
    ] as const) {
      const { saved, synced, entryBytes } = index
      const count = index.countBelow(below - this.baseOffset)
      if (isNew || saved < count || (sync && synced < count)) {
        const path = this.path(directory, name + suffix)
        try {
          await writeAt(disk, path, saved * entryBytes, index.unsaved(count), sync)
        } catch (error) {
          // The next startup would treat a partial file as the complete index, whereas it rebuilds a missing file.
          const isStub = isNew && this.isSealed && index.saved === 0
          if (isStub && isDiskFull(error) && (await disk.exists(path))) await disk.unlink(path)
          throw error
        }
        if (sync) index.synced = count
      }
      index.markSaved(count, !keepInMemory)
    }
    this.indexState = 'saved'
    if (isNew) this.isNameSynced = false
    await this.#saveAbortedTxns(disk, this.path(directory, TXN_INDEX_SUFFIX + suffix), sync)
  }

  async #saveAbortedTxns(disk: Disk, path: string, sync: boolean): Promise<void> {
    const { abortedTxns: aborted, abortedTxnsSaved: saved, abortedTxnsSynced: synced } = this
    if (aborted === undefined || aborted.length === 0) return
    const count = aborted.length
    if (count > saved || (sync && synced < count)) {
      await writeAt(disk, path, saved * TXN_ENTRY_BYTES, formatAbortedTxns(aborted.slice(saved)), sync)
      this.abortedTxnsSaved = count
      if (sync) this.abortedTxnsSynced = count
      if (saved === 0) this.isNameSynced = false
    }
    // The segment may have gained entries and been sealed during the write. A later save needs the list to write or
    // sync them.
    if (!this.isSealed || count <= RESIDENT_TXNS_MAX || this.abortedTxnsSynced < aborted.length) return
    this.abortedTxns = undefined
    this.txnBlocks = toTxnBlocks(aborted)
  }

  /** Stores the list from the file. */
  keepAbortedTxns(txns: AbortedTxn[]): void {
    this.abortedTxns = txns
    this.abortedTxnsSaved = txns.length
    this.abortedTxnsSynced = txns.length
  }
}

async function writeAt(disk: Disk, path: string, position: number, bytes: Buffer, sync: boolean): Promise<void> {
  const file = await disk.open(path, 'create')
  try {
    if (bytes.length > 0) await file.write(position, [bytes])
    if (sync) await file.sync()
  } finally {
    await file.close()
  }
}
