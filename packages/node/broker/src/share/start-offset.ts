// Where a share group begins in a partition that it has not read yet.
import type { PartitionLog } from '@odradek/storage'

interface StartOptions {
  /** `share.auto.offset.reset` */
  readonly reset: string
  readonly now: number
  /** With `latest`, a worker also gets the records since this time, which were sent while it joined the group. */
  readonly workerStartMs?: number | undefined
}

const DURATION = /^by_duration:P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/i
/** Limits how far a worker with a wrong clock reaches into old records. */
const JOIN_MS_MAX = 60_000

export async function findStartOffset(log: PartitionLog, { reset, now, workerStartMs }: StartOptions): Promise<number> {
  if (reset === 'earliest') return log.logStartOffset

  // Read before the search, so that records which arrive during it are not skipped.
  const { highWatermark } = log
  const joinedMs = workerStartMs === undefined ? undefined : Math.max(workerStartMs, now - JOIN_MS_MAX)
  const sinceMs = parseResetTime(reset, now) ?? joinedMs
  if (sinceMs === undefined) return highWatermark

  const found = await (log.remote ?? log).offsetForTimestamp(sinceMs)
  return Math.min(found?.offset ?? highWatermark, highWatermark)
}

/** Undefined for `latest`. */
function parseResetTime(reset: string, now: number): number | undefined {
  const parts = DURATION.exec(reset)
  if (parts === null) return undefined
  const [days, hours, minutes, seconds] = parts.slice(1).map((part) => Number(part ?? 0))
  return now - (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000
}
