// The record of what compaction has done to a log. `Removals` covers tombstones and transaction markers: a replica that
// lacks one keeps a deleted key or an open transaction forever. `Successors` covers overwritten values: a replica that
// loses the newer value loses the key. Both are stored in the log's segment notes before the removal, and a leader sends
// them to its followers (docs/internals/broker.md).
import type { World } from '@odradek/world'

export interface Removals {
  /** Every removed tombstone or marker was below this offset. This includes those that a leader had already removed. */
  readonly endOffset: number
  /** A number that differs between replicas and changes with every removal; 0 before the first. */
  readonly id: number
  /** Set if the log was copied from its start after its leader had removed something. */
  readonly source?: CopySource | undefined
  /** The same offset without the markers. It holds only for this `id`, because release 0.11 keeps it unchanged. */
  readonly tombstones?: { readonly endOffset: number; readonly id: number }
}

/** What is known about the leaders' logs that a log was copied from. */
export interface CopySource {
  /** The log's records are consistent with a log whose removals have this id; 0 if no such id is known. */
  readonly id: number
  /** The log's end when `id` was set. The id does not apply to a shorter log. */
  readonly sinceOffset: number
  /** The log has no value that a tombstone below this offset deletes, because all those leaders had cleaned that far. */
  readonly cleanedOffset: number
}

/** The records in whose favour the log lacks older values. A log that is still being copied may not have them yet. */
export interface Successors {
  /** They are all below this offset. */
  readonly endOffset: number
  /** The leader epoch of the record before `endOffset`. */
  readonly epoch: number
  /** True if that record may be from an earlier epoch too. */
  readonly isEstimate?: boolean
  /** The last epoch in which this log, or one that it was copied from, began to lead without its successors; else -1. */
  readonly lossEpoch: number
}

export interface CompactionRecord {
  readonly removals: Removals
  readonly successors: Successors
}

export const NO_SUCCESSORS: Successors = { endOffset: 0, epoch: -1, lossEpoch: -1 }
export const NO_REMOVALS: Removals = { endOffset: 0, id: 0 }

const ID_BYTES = 6

/** The record after further removals below `endOffset`. */
export function addRemovals(before: Removals, endOffset: number, { random }: Pick<World, 'random'>): Removals {
  const id = 1 + random.bytes(ID_BYTES).readUIntBE(0, ID_BYTES)
  return { ...before, endOffset: Math.max(before.endOffset, endOffset), id }
}

/** Like `addRemovals`, for a segment that is known to lack no tombstone from `tombstoneEndOffset` on. */
export function addSegmentRemovals(
  before: Removals,
  { removedEndOffset, tombstoneEndOffset }: Record<'removedEndOffset' | 'tombstoneEndOffset', number>,
  world: Pick<World, 'random'>
): Removals {
  if (removedEndOffset === 0) return before
  const after = addRemovals(before, removedEndOffset, world)
  const endOffset = Math.max(findTombstoneEndOffset(before), tombstoneEndOffset)
  return endOffset < after.endOffset ? { ...after, tombstones: { endOffset, id: after.id } } : after
}

/** Every removed tombstone was below this offset. */
export function findTombstoneEndOffset({ endOffset, id, tombstones }: Removals): number {
  return tombstones?.id === id ? tombstones.endOffset : endOffset
}

/** The record once the log's own records below `endOffset` may have replaced older values. */
export function addSuccessors(before: Successors, endOffset: number, epochs: Epochs): Successors {
  if (endOffset <= before.endOffset) return before
  return { endOffset, epoch: epochs.epochForOffset(endOffset - 1), lossEpoch: before.lossEpoch }
}

interface Epochs {
  epochForOffset(offset: number): number
}
