// Tracks transactions while the cleaner reads batches in offset order: which batches are aborted, and which markers
// have no remaining records. A marker is removed only after all records of its transaction, so that their outcome stays
// known.

import type { RecordBatch } from '@odradek/protocol'
import { parseEndTxnMarker } from '../producers/control-record.ts'
import type { AbortedTxn } from '../segment/txn-index.ts'

export class CleanedTransactions {
  readonly #committed = new Set<number>()
  readonly #aborted = new Map<number, { txn: AbortedTxn; wasSeen: boolean }>()
  /** Transactions that begin later in the log, by first offset. */
  #upcoming: AbortedTxn[] = []
  /** The offset after the last control batch that is not a marker, such as a batch of delayed records. */
  #afterDelayed = -1
  /** Entries that the cleaned segment's transaction index still needs, from the abort markers passed. */
  kept: AbortedTxn[] = []

  /** Aborted transactions of the next segment. */
  add(txns: readonly AbortedTxn[]): void {
    if (txns.length > 0) this.#upcoming = [...this.#upcoming, ...txns].sort((a, b) => a.firstOffset - b.firstOffset)
  }

  /** True when the marker has no remaining records. */
  passMarker(batch: RecordBatch): boolean {
    this.#beginUpTo(batch.lastOffset)
    const { producerId } = batch
    if (batch.count === 0) return true
    const marker = parseEndTxnMarker(batch)
    if (marker === undefined) {
      this.#afterDelayed = batch.nextOffset
      return false
    }
    if (!marker.isAbort) return !this.#committed.delete(producerId)
    const aborted = this.#aborted.get(producerId)
    this.#aborted.delete(producerId)
    if (aborted === undefined || !aborted.wasSeen) return true
    this.kept.push(aborted.txn)
    return false
  }

  /** True when the batch belongs to an aborted transaction. */
  passData(batch: RecordBatch): boolean {
    this.#beginUpTo(batch.lastOffset)
    if (!batch.isTransactional) return false
    const aborted = this.#aborted.get(batch.producerId)
    if (aborted !== undefined) {
      aborted.wasSeen = true
      return true
    }
    this.#committed.add(batch.producerId)
    return false
  }

  /** True for an aborted batch that may have delayed records. Its header keeps the abort known until they are due. */
  abortsDelayedRecords({ baseOffset, isControl, producerId }: RecordBatch): boolean {
    return baseOffset === this.#afterDelayed && !isControl && this.#aborted.has(producerId)
  }

  #beginUpTo(offset: number): void {
    let begun = 0
    while (begun < this.#upcoming.length && this.#upcoming[begun].firstOffset <= offset) {
      const txn = this.#upcoming[begun++]
      if (!this.#aborted.has(txn.producerId)) this.#aborted.set(txn.producerId, { txn, wasSeen: false })
    }
    if (begun > 0) this.#upcoming = this.#upcoming.slice(begun)
  }
}
