// Distinguishes compaction gaps in another copy from holes, which an Apache Kafka broker skips without an error.
// Compaction only drops a committed value if a later record has the same key. That record is in one of the two logs,
// unless it was a tombstone that this log has not applied and cannot read.

import type { OffsetSpan } from '@odradek/base'
import { forEachRecord, nextBatch, type RecordBatch } from '@odradek/protocol'
import type { PartitionLog } from '../../log/partition-log.ts'
import { parseEndTxnMarker } from '../../producers/control-record.ts'
import { scanBatches } from '../../segment/segment-scan.ts'
import { COMPACTED_MARK } from '../log-damage.ts'
import type { ReadCopy } from './copies.ts'

/** Limits the tracked keys. One key is enough to prove a hole. */
export const KEYS_MAX = 100_000
export const KEY_BYTES_MAX = 256
/** Bounds the reads after the sealed segments, because a busy log keeps growing. */
const LATER_READS_MAX = 1024

export interface Outcome {
  isCommitted: boolean
}

/** Returns a batch's outcome, which a later marker may still set. `open` maps producer ids to open transactions. */
export function trackOutcome(open: Map<number, Outcome>, batch: RecordBatch): Outcome {
  if (!batch.isTransactional) return { isCommitted: true }
  const outcome = open.get(batch.producerId) ?? { isCommitted: false }
  if (batch.isControl) {
    outcome.isCommitted = batch.count > 0 && parseEndTxnMarker(batch)?.isAbort === false
    open.delete(batch.producerId)
  } else open.set(batch.producerId, outcome)
  return outcome
}

export class DroppedKeys {
  readonly #log: PartitionLog
  readonly #own: AsyncGenerator<RecordBatch, undefined>
  /** The ranges that may have contained unreadable tombstones. */
  readonly #unknown: OffsetSpan[]
  readonly #keys = new Map<string, { offset: number; outcome: Outcome }>()
  readonly #transactions = new Map<number, Outcome>()
  readonly #endOffset: number
  #ownBatch: RecordBatch | undefined
  #offset = 0
  /** The unknown offsets for which the copy has no record either. */
  readonly #tombstones = { count: 0, endOffset: 0 }

  /** `isStrict`: no tombstone is assumed among unreadable offsets. */
  constructor(log: PartitionLog, { isStrict }: { readonly isStrict: boolean }) {
    const { state, damage, highWatermark } = log
    const dirty = damage.ranges.filter(({ endOffset }) => endOffset > state.cleanedOffset)
    this.#log = log
    this.#own = this.#intactBatches()
    this.#unknown = isStrict ? [] : [...dirty, { startOffset: highWatermark, endOffset: Infinity }]
    this.#endOffset = Math.min(highWatermark, state.activeSegment.baseOffset)
  }

  /** Called with the copy's batches, in order. */
  async pass(batch: RecordBatch): Promise<void> {
    const { baseOffset, nextOffset } = batch
    await this.#passOwn({ startOffset: baseOffset, endOffset: nextOffset })
    this.#passKeys(batch)
    const absent = nextOffset - baseOffset - batch.count
    for (const { startOffset, endOffset } of this.#unknown) {
      const overlap = (from: number, to: number) => Math.max(0, Math.min(endOffset, to) - Math.max(startOffset, from))
      const count = overlap(this.#offset, baseOffset) + Math.min(absent, overlap(baseOffset, nextOffset))
      if (count <= 0) continue
      this.#tombstones.count += count
      this.#tombstones.endOffset = nextOffset
    }
    this.#offset = nextOffset
  }

  /** Called after the sealed segments. Newer values may follow them in the copy. */
  async showHole(copies: readonly ReadCopy[]): Promise<boolean> {
    const endOffset = this.#endOffset
    await this.#passOwn({ startOffset: endOffset, endOffset })
    for (let reads = 0; reads < LATER_READS_MAX && this.#isUnexplained; reads++) {
      if (!(await this.#readOn(copies))) break
    }
    return this.#isUnexplained
  }

  get #isUnexplained(): boolean {
    const live = [...this.#keys.values()].filter(({ outcome }) => outcome.isCommitted)
    return live.length > this.#tombstones.count || live.some(({ offset }) => offset >= this.#tombstones.endOffset)
  }

  async #readOn(copies: readonly ReadCopy[]): Promise<boolean> {
    const offset = this.#offset
    for (const read of copies) {
      const bytes = (await read(Math.max(offset, this.#log.logStartOffset))) ?? Buffer.alloc(0)
      for (let batch = nextBatch(bytes, 0); batch?.isValid(); batch = nextBatch(bytes, batch.end))
        await this.pass(batch)
      if (this.#offset > offset) return true
    }
    return false
  }

  /** The copy lacks the batches before `copied`. */
  async #passOwn(copied: OffsetSpan): Promise<void> {
    this.#ownBatch ??= (await this.#own.next()).value
    while (this.#ownBatch !== undefined && this.#ownBatch.baseOffset < copied.endOffset) {
      const batch = this.#ownBatch
      const outcome = trackOutcome(this.#transactions, batch)
      const isDropped = batch.nextOffset <= Math.min(copied.startOffset, this.#endOffset)
      this.#passKeys(batch, isDropped && !this.#isLeftOver(batch) ? outcome : undefined)
      this.#ownBatch = (await this.#own.next()).value
    }
  }

  /** An interrupted repair may have replaced the tombstones for a damaged segment already. */
  #isLeftOver({ baseOffset }: RecordBatch): boolean {
    const { state } = this.#log
    return (
      state.cleanedOffset === COMPACTED_MARK && state.segments[state.segmentIndexFor(baseOffset)]?.damage.length > 0
    )
  }

  /** `outcome` is given for a batch that the copy lacks. */
  #passKeys(batch: RecordBatch, outcome?: Outcome): void {
    const keys = this.#keys
    if (batch.isControl || (outcome === undefined && keys.size === 0)) return
    forEachRecord(batch, ({ key, value, offset }) => {
      if (key === null || offset < this.#log.logStartOffset) return
      const name = key.toString('latin1', 0, KEY_BYTES_MAX)
      keys.delete(name)
      if (outcome !== undefined && value !== null && keys.size < KEYS_MAX) keys.set(name, { offset, outcome })
    })
  }

  async *#intactBatches(): AsyncGenerator<RecordBatch, undefined> {
    const { state, node, damage } = this.#log
    for (const segment of [...state.segments]) {
      const { file, writtenSize } = segment
      let from = 0
      for (const range of [...segment.damage, undefined]) {
        try {
          for await (const batch of scanBatches(file, node.buffers, { from, to: range?.position ?? writtenSize })) {
            if (!batch.isValid()) throw new Error(`${file.path} has further damage`)
            yield batch
          }
        } catch (error) {
          damage.suspect(segment)
          throw error
        }
        if (range === undefined) break
        from = range.endPosition
        // Their markers may have been in the range.
        this.#transactions.clear()
      }
    }
  }
}
