// Aborted transactions of a segment, in the order of their markers: entries of 34 bytes in `.txnindex`. A segment in
// use keeps them as objects. A segment without aborted transactions has no such file.

import { countWhile } from '@odradek/base'
import { readInt64, writeInt64 } from './batch-walk.ts'

export const TXN_ENTRY_BYTES = 34

export interface AbortedTxn {
  producerId: number
  firstOffset: number
  /** The offset of the abort marker. */
  lastOffset: number
  /** The last stable offset when the marker was written. */
  lastStableOffset: number
}

/** A long list stays in its file, and lookups read it in blocks of this many entries. */
export const TXN_BLOCK_ENTRIES = 512

export interface TxnBlocks {
  readonly entryCount: number
  /** The first entry of each block. */
  readonly firsts: readonly AbortedTxn[]
}

export function toTxnBlocks(txns: readonly AbortedTxn[]): TxnBlocks {
  return { entryCount: txns.length, firsts: txns.filter((_, index) => index % TXN_BLOCK_ENTRIES === 0) }
}

/** The number of entries whose marker is below `offset`. */
export function countMarkersBelow(txns: readonly AbortedTxn[], offset: number): number {
  return countWhile(txns.length, (at) => txns[at].lastOffset < offset)
}

export function formatAbortedTxns(txns: readonly AbortedTxn[]): Buffer {
  const bytes = Buffer.alloc(txns.length * TXN_ENTRY_BYTES)
  txns.forEach((txn, index) => {
    const at = index * TXN_ENTRY_BYTES
    writeInt64(bytes, at + 2, txn.producerId)
    writeInt64(bytes, at + 10, txn.firstOffset)
    writeInt64(bytes, at + 18, txn.lastOffset)
    writeInt64(bytes, at + 26, txn.lastStableOffset)
  })
  return bytes
}

/** Undefined when the bytes cannot be a transaction index of a segment that starts at `baseOffset`. */
export function parseAbortedTxns(bytes: Buffer, baseOffset: number): AbortedTxn[] | undefined {
  if (bytes.length % TXN_ENTRY_BYTES !== 0) return undefined
  const txns: AbortedTxn[] = []
  for (let at = 0; at < bytes.length; at += TXN_ENTRY_BYTES) {
    if (bytes[at] !== 0 || bytes[at + 1] !== 0) return undefined
    const txn = {
      producerId: readInt64(bytes, at + 2),
      firstOffset: readInt64(bytes, at + 10),
      lastOffset: readInt64(bytes, at + 18),
      lastStableOffset: readInt64(bytes, at + 26)
    }
    const previous = txns.length === 0 ? baseOffset - 1 : txns[txns.length - 1].lastOffset
    if (txn.lastOffset <= previous || txn.firstOffset > txn.lastOffset) return undefined
    txns.push(txn)
  }
  return txns
}

/**
 * Adds the aborted transactions to `found` that a reader of [from, to) must skip. Returns true when later entries
 * cannot matter, because a marker was written after everything below `to` was decided.
 */
export function collectAbortedTxns(
  txns: readonly AbortedTxn[],
  from: number,
  to: number,
  found: AbortedTxn[]
): boolean {
  for (let i = countMarkersBelow(txns, from); i < txns.length; i++) {
    const txn = txns[i]
    if (txn.firstOffset < to) found.push(txn)
    if (txn.lastStableOffset >= to) return true
  }
  return false
}
