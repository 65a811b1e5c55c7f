// Compares the index files of a sealed segment with its batches. Brokers choose index entries differently, so this only
// checks whether a lookup could return an incorrect result.

import type { RecordBatch } from '@odradek/protocol'
import { INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX } from '../../directory/layout.ts'
import { parseEndTxnMarker } from '../../producers/control-record.ts'
import { readInt32, readInt64 } from '../../segment/batch-walk.ts'
import { OFFSET_ENTRY_BYTES, usedEntries } from '../../segment/offset-index.ts'
import type { Segment } from '../../segment/segment.ts'
import { readIfThere, type SegmentHome } from '../../segment/segment-files.ts'
import { TIME_ENTRY_BYTES } from '../../segment/time-index.ts'
import { type AbortedTxn, parseAbortedTxns } from '../../segment/txn-index.ts'

const EMPTY = Buffer.alloc(0)

export class IndexCheck {
  readonly #baseOffset: number
  /** The entries that no batch has matched yet. */
  #offsets: Buffer
  #times: Buffer
  readonly #txns: Map<number, AbortedTxn>
  /** By producer: the first offset of its open transaction, and its last marker, as far as this segment has them. */
  readonly #firstOffsets = new Map<number, number>()
  readonly #markerOffsets = new Map<number, number>()
  #maxTimestamp = -1
  #indexedTimestamp = -1
  #isWrong: boolean

  static async open(home: SegmentHome, segment: Segment): Promise<IndexCheck> {
    const read = (suffix: string) => readIfThere(home, segment.path(home.path, suffix)).catch(() => undefined)
    return new IndexCheck(
      segment.baseOffset,
      await Promise.all([INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX].map(read))
    )
  }

  private constructor(baseOffset: number, [offsets, times, txnBytes]: readonly (Buffer | undefined)[]) {
    const used = (file: Buffer, entryBytes: number) => file.subarray(0, usedEntries(file, entryBytes) * entryBytes)
    const txns = parseAbortedTxns(txnBytes ?? EMPTY, baseOffset)
    this.#baseOffset = baseOffset
    this.#offsets = used(offsets ?? EMPTY, OFFSET_ENTRY_BYTES)
    this.#times = used(times ?? EMPTY, TIME_ENTRY_BYTES)
    this.#txns = new Map(txns?.map((txn) => [txn.lastOffset, txn]))
    this.#isWrong = offsets === undefined || times === undefined || txns === undefined
  }

  /** Valid only after the last batch has been passed in. */
  get isRight(): boolean {
    const unmatched = this.#offsets.length + this.#times.length + this.#txns.size
    // An entry for the timestamp 0 looks like the zeros of preallocation.
    return !this.#isWrong && unmatched === 0 && this.#maxTimestamp <= Math.max(this.#indexedTimestamp, 0)
  }

  pass(batch: RecordBatch, position: number): void {
    if (this.#offsets.length > 0 && readInt32(this.#offsets, 4) === position) {
      if (batch.magic >= 2 && this.#baseOffset + readInt32(this.#offsets, 0) < batch.baseOffset) this.#isWrong = true
      this.#offsets = this.#offsets.subarray(OFFSET_ENTRY_BYTES)
    }
    this.#maxTimestamp = Math.max(this.#maxTimestamp, batch.maxTimestamp)
    if (this.#times.length > 0 && this.#baseOffset + readInt32(this.#times, 8) <= batch.lastOffset) {
      this.#indexedTimestamp = readInt64(this.#times, 0)
      if (this.#indexedTimestamp !== this.#maxTimestamp) this.#isWrong = true
      this.#times = this.#times.subarray(TIME_ENTRY_BYTES)
    }
    if (!batch.isTransactional || batch.count === 0) return
    if (batch.isControl) this.#passMarker(batch)
    else if (!this.#firstOffsets.has(batch.producerId)) this.#firstOffsets.set(batch.producerId, batch.baseOffset)
  }

  #passMarker(batch: RecordBatch): void {
    const { producerId, lastOffset } = batch
    const firstOffset = this.#firstOffsets.get(producerId)
    const markerBefore = this.#markerOffsets.get(producerId) ?? -1
    this.#firstOffsets.delete(producerId)
    this.#markerOffsets.set(producerId, lastOffset)
    if (parseEndTxnMarker(batch)?.isAbort !== true) return
    const txn = this.#txns.get(lastOffset)
    this.#txns.delete(lastOffset)
    // A marker without records needs no entry.
    if (txn === undefined && firstOffset === undefined) return
    const fits =
      txn?.producerId === producerId && txn.firstOffset > markerBefore && txn.firstOffset <= (firstOffset ?? lastOffset)
    if (!fits) this.#isWrong = true
  }
}
