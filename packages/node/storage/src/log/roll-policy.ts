// When a log begins a new segment: by size, by age, when an index is full, or when offsets outgrow the index's 32 bits.

import type { Random } from '@odradek/world'
import type { Segment } from '../segment/segment.ts'
import type { LogConfig } from './log-config.ts'

const INT32_MAX = 2147483647

export interface ComingBatches {
  bytes: number
  lastOffset: number
  maxTimestamp: number
  now: number
}

export function shouldRoll(segment: Segment, config: LogConfig, jitterMs: number, coming: ComingBatches): boolean {
  if (isOffsetTooFar(segment, coming.lastOffset)) return true
  if (segment.size === 0) return false
  return (
    segment.size > config.segmentBytes - coming.bytes ||
    waitedMs(segment, coming) > ageMaxMs(config, jitterMs) ||
    segment.isIndexFull(config.segmentIndexBytes)
  )
}

/** Only inactive segments are cleaned, so a segment must be closed in time for max.compaction.lag.ms. */
function ageMaxMs({ isCompact, maxCompactionLagMs, segmentMs }: LogConfig, jitterMs: number): number {
  return Math.min(segmentMs - jitterMs, isCompact ? maxCompactionLagMs : Number.POSITIVE_INFINITY)
}

/**
 * How long after its first write the cleaner closes a segment. Its last record must have passed min.compaction.lag.ms
 * when the first is due. The lower bound keeps nearly equal settings from closing a segment in every round.
 */
export function openMsMax({ minCompactionLagMs, maxCompactionLagMs }: LogConfig): number {
  return Math.max(maxCompactionLagMs - minCompactionLagMs, maxCompactionLagMs / 2)
}

/** Indexes count offsets from the segment's base, in 32 bits. */
export function isOffsetTooFar(segment: Segment, lastOffset: number): boolean {
  return lastOffset - segment.baseOffset > INT32_MAX
}

/**
 * The age is measured by the timestamps of the records where they exist, so that replayed old data makes the same
 * segments as the first time.
 */
function waitedMs(segment: Segment, { maxTimestamp, now }: ComingBatches): number {
  return segment.firstTimestamp >= 0 && maxTimestamp >= 0
    ? maxTimestamp - segment.firstTimestamp
    : now - segment.createdMs
}

/** The jitter keeps logs of the same age from all rolling at once. Beyond segment.ms it would roll at every batch. */
export function drawRollJitter(config: LogConfig, random: Random): number {
  const bound = Math.min(config.segmentJitterMs, config.segmentMs, INT32_MAX)
  return bound > 0 ? random.below(bound) : 0
}
