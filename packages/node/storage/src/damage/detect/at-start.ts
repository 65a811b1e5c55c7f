// The last step of loading a log: finds its holes, and classifies the batches that recovery skipped.

import { isDiskFull } from '../../directory/disk-full.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { findMissingRanges, type LogOrigin } from './holes.ts'
import { inspect } from './inspection.ts'

export interface StartEvidence {
  /** Given for the log of a known topic, whose segments are then checked for holes. */
  readonly origin: LogOrigin | undefined
  /** The log has other replicas. */
  readonly isRepairable: boolean
  /** The base offsets of the segments that have a `.skipped` file. */
  readonly savedSkips: ReadonlySet<number>
  /** `savedSkips`, plus the segments in which this recovery skipped batches. */
  readonly skips: ReadonlySet<number>
  /** The offsets in the directory's checkpoints. */
  readonly recoveryPoint: number
  readonly highWatermark: number
  /** A crash cannot have torn the batches below this offset. */
  readonly safeOffset: number
}

export async function findDamageAtStart(log: PartitionLog, evidence: StartEvidence): Promise<void> {
  const { damage } = log
  const { origin, skips, savedSkips, recoveryPoint, highWatermark } = evidence

  // The search for holes ignores segments with skipped batches.
  if (skips.size > 0) damage.loadSkips({ baseOffsets: [...skips], unsaved: [], firstOffset: 0 })
  if (origin !== undefined) await findMissingRanges(log, origin)

  const allSkips = evidence.isRepairable ? skips.union(findMisreadSegments(log)) : skips
  if (allSkips.size === 0) return

  // On a full disk the next flush writes the files.
  damage.loadSkips({ baseOffsets: [...allSkips], unsaved: [...allSkips.difference(savedSkips)], firstOffset: 0 })
  await damage.saveSkips().catch((error: unknown) => {
    if (!isDiskFull(error)) throw error
  })

  const segments = log.state.segments.filter(({ baseOffset }) => allSkips.has(baseOffset))
  for (const segment of segments) await inspect(log, segment)

  // If an earlier startup skipped batches, the first skipped offset is unknown.
  const firstNewOffset = segments.find(({ baseOffset }) => !savedSkips.has(baseOffset))?.damage.at(0)?.startOffset
  if (firstNewOffset !== undefined && savedSkips.size === 0 && damage.skips !== undefined) {
    damage.loadSkips({ ...damage.skips, firstOffset: firstNewOffset })
  }
  if (firstNewOffset !== undefined && firstNewOffset < Math.min(recoveryPoint, highWatermark)) damage.onLossAtStart()

  // Only what recovery has skipped may be torn.
  if (skips.size > 0) {
    damage.doubtTail({ tornAbove: Math.max(evidence.safeOffset, Math.min(...allSkips)), syncedOffset: recoveryPoint })
  }
  log.updateHighWatermark(Math.min(log.highWatermark, damage.tornOffset ?? Infinity))
}

/**
 * Returns the base offsets of the damaged segments that were replayed to load the producer state. That state may be
 * missing transaction markers, and may treat committed records as aborted.
 */
function findMisreadSegments({ damage, state }: PartitionLog): Set<number> {
  const afterSnapshot = damage.ranges.filter(({ endOffset }) => endOffset > state.producers.loadedSnapshotOffset)
  const baseOffsets = afterSnapshot.map(
    ({ startOffset }) => state.segments[state.segmentIndexFor(startOffset)].baseOffset
  )
  return new Set([...state.producers.misreadSegments, ...baseOffsets])
}
