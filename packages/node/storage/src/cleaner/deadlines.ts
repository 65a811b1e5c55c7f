// Meets max.compaction.lag.ms without further writes. Each replica closes its own active segment in time, and cleans
// again when a tombstone's horizon has passed. Ages count from the write, because clients choose the timestamps: with
// old ones a backfill would be cleaned in every round, and with missing or future ones a value would stay too long.

import { decodeRecords } from '@odradek/protocol'
import type { PartitionLog } from '../log/partition-log.ts'
import { keepEnd } from '../log/retention.ts'
import { openMsMax } from '../log/roll-policy.ts'
import type { Segment } from '../segment/segment.ts'
import { readFirstTimestamp } from '../segment/segment-files.ts'
import { scanSegment } from '../segment/segment-scan.ts'

/** A timestamp that is further ahead of its segment's last change says nothing about the time of the write. */
const CLOCK_SKEW_MS = 60_000

export async function closeOverdueSegment(log: PartitionLog, now: number): Promise<void> {
  const { state } = log
  const segment = state.activeSegment
  if (segment.writtenSize === 0 || !log.isWritable) return
  if (now - (await findFirstWriteMs(log, segment, now)) <= openMsMax(log.config)) return

  const mayChange = (): boolean => log.isWritable && !log.isAboutToMove
  await log.runTask(async () => {
    if (mayChange() && segment === state.activeSegment) log.roll(now)
  })

  // Without the new file, a restart would make the cleaned segment active again. The old one must be durable first.
  const next = state.activeSegment
  await log.flush()
  await log.runTask(async () => {
    if (mayChange() && next === state.activeSegment) await keepEnd(log, next)
  })
}

/** Estimates the time from the first timestamp if this process has not seen the write. Without one, it is overdue. */
export async function findFirstWriteMs(log: PartitionLog, segment: Segment, now: number): Promise<number> {
  if (segment.firstWriteMs !== undefined) return segment.firstWriteMs

  const timestamp = await readFirstTimestamp(log, segment)
  const isPlausible = timestamp >= 0 && timestamp <= segment.lastModifiedMs + CLOCK_SKEW_MS
  segment.firstWriteMs ??= isPlausible ? timestamp : now - log.config.maxCompactionLagMs - 1
  return segment.firstWriteMs
}

/** True if a pass over these clean segments would remove a tombstone, and with it the key. */
export async function hasExpiredTombstone(log: PartitionLog, clean: readonly Segment[], now: number): Promise<boolean> {
  // Each pass sets new horizons. Without a pause, each of them would cause a further pass over a busy log.
  const pauseMs = Math.min(log.config.maxCompactionLagMs, log.config.deleteRetentionMs)

  for (const segment of clean) {
    if (now - segment.createdMs < pauseMs) continue
    segment.tombstoneHorizonMs ??= await readTombstoneHorizon(log, segment)
    if (segment.tombstoneHorizonMs + log.removalHoldMs() <= now) return true
  }
  return false
}

async function readTombstoneHorizon({ node }: PartitionLog, segment: Segment): Promise<number> {
  let horizonMs = Infinity
  const range = { from: 0, to: segment.writtenSize, checkCrc: true, inBackground: node.world.timers }
  await scanSegment(segment.file, node.buffers, range, (batch) => {
    const { deleteHorizonMs = Infinity, isControl } = batch
    // A batch keeps its horizon after its tombstones were removed.
    if (deleteHorizonMs < horizonMs && !isControl && decodeRecords(batch).some(({ value }) => value === null))
      horizonMs = deleteHorizonMs
  })
  return horizonMs
}
