// The rule for every deletion of records: each offset is either no longer wanted, or was recently verified to exist in
// another copy. Metadata that lists a copy is not evidence, and neither is a check from hours ago.
import { assert } from './assert.ts'

export interface OffsetSpan {
  readonly startOffset: number
  /** Exclusive. */
  readonly endOffset: number
}

/** Offsets that another disk, replica or store was seen to have. */
export interface SeenCopy extends OffsetSpan {
  /** On the monotonic clock. */
  readonly seenMs: number
}

export interface DeletionGrounds {
  /**
   * Offsets that were never acknowledged, or were discarded by retention, compaction, DeleteRecords, topic deletion or
   * an unclean election.
   */
  readonly unwanted?: readonly OffsetSpan[]
  readonly copies?: readonly SeenCopy[]
  /** On the monotonic clock; needed with `copies`. */
  readonly nowMs?: number
}

/** Leaves time for the syncs between a check and its deletion. */
export const EVIDENCE_AGE_MS_MAX = 60_000

/** The offsets of `span` below the result may be deleted. */
export function deletableEnd(span: OffsetSpan, { unwanted = [], copies = [], nowMs = NaN }: DeletionGrounds): number {
  assert(span.startOffset <= span.endOffset, 'a deletion does not end before its start')
  for (const { seenMs } of copies) assert(seenMs <= nowMs, 'a copy is seen before the deletion that relies on it')
  const fresh = copies.filter(({ seenMs }) => nowMs - seenMs <= EVIDENCE_AGE_MS_MAX)
  let offset = span.startOffset
  for (const { startOffset, endOffset } of [...unwanted, ...fresh].sort((a, b) => a.startOffset - b.startOffset)) {
    if (startOffset <= offset) offset = Math.max(offset, endOffset)
  }
  return Math.min(offset, span.endOffset)
}

/** Call this immediately before the irreversible step. */
export function assertDeletable(span: OffsetSpan, grounds: DeletionGrounds): void {
  assert(deletableEnd(span, grounds) === span.endOffset, 'deleted offsets are unwanted, or were just seen in a copy')
}
