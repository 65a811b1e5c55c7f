// Decides whether a group makes progress in a partition, for the doctor and the console alike. The rules for evidence
// are in docs/internals/operations.md.
import { topicPartitionKey } from '@odradek/base'
import type { Admin, CallOptions, CommittedOffset } from '@odradek/client'
import type { World } from '@odradek/world'
import { type Reader, readUnread, type Unread } from './unread.ts'

/** Records that have waited for less than this do not indicate a problem. */
export const WAITING_MS = 5 * 60_000
/** How long an offset is watched if the brokers do not report when it changed. Streams commits every 30 s. */
export const WATCH_MS = 35_000
/** A long time between two commits may also mean that the topic was idle, so it excuses no more than this. */
const PATIENCE_MS_MAX = 3_600_000

interface Sources {
  readonly admin: Admin
  readonly world: Pick<World, 'clock'>
}

export type Position = Reader & Pick<CommittedOffset, 'offset' | 'progress'>

/** `unknown`: the brokers do not report enough, and the caller can only watch the offset. */
export type Progress = 'working' | 'stuck' | 'unknown'

/** A group is stuck if a record has been readable for a long time, and the group has not advanced in that time. */
export function judgeProgress({ progress }: Pick<Position, 'progress'>, unread: Partial<Unread> = {}): Progress {
  const { waitedMs, idleMs = progress?.unchangedMs } = unread
  const patienceMs = Math.min(Math.max(WAITING_MS, 2 * (progress?.commitIntervalMs ?? 0)), PATIENCE_MS_MAX)
  if (idleMs !== undefined && idleMs < patienceMs) return 'working'
  if (waitedMs !== undefined && waitedMs < WAITING_MS) return 'working'
  return idleMs === undefined || waitedMs === undefined ? 'unknown' : 'stuck'
}

/** Groups the positions that are not working. Those that are `unknown` have an old next record. */
export async function findStalls<T extends Position>(
  clients: Sources,
  positions: readonly T[],
  options?: CallOptions
): Promise<{ stuck: T[]; unknown: T[] }> {
  const suspects = positions.filter((one) => judgeProgress(one) !== 'working')
  const { old, find } = await readWaits(clients, suspects, options)
  return {
    stuck: old.filter((one) => judgeProgress(one, find(one)) === 'stuck'),
    unknown: old.filter((one) => judgeProgress(one, find(one)) === 'unknown')
  }
}

/** The positions whose next record is old, except in a paused queue. */
export async function longWaiting<T extends Position>(
  clients: Sources,
  positions: readonly T[],
  options?: CallOptions
): Promise<T[]> {
  const { old, find } = await readWaits(clients, positions, options)
  return old.filter((one) => find(one)?.idleMs !== -1)
}

async function readWaits<T extends Position>(clients: Sources, positions: readonly T[], options?: CallOptions) {
  const { ends, find } = await readUnread(clients.admin, positions, { ...options, includeWaits: true })
  const unreported = positions.filter((one) => find(one) === undefined && ends.has(topicPartitionKey(one)))
  const withOldRecord = new Set(await withOldTimestamps(clients, unreported, options))
  return { find, old: positions.filter((one) => withOldRecord.has(one) || (find(one)?.waitedMs ?? 0) >= WAITING_MS) }
}

/** For leaders that do not report how long a record has waited. */
export async function withOldTimestamps<T extends Position>(
  { admin, world }: Sources,
  positions: readonly T[],
  options?: CallOptions
): Promise<T[]> {
  if (positions.length === 0) return []
  const spec = { timestamp: world.clock.now() - WAITING_MS }
  const queries = positions.map(({ topic, partition }) => ({ topic, partition, spec }))
  const { values } = await admin.listOffsets(queries, options).outcomes()
  // The first newer record, if there is one, marks the end of the old records.
  return positions.filter((one) => {
    const young = values.get(topicPartitionKey(one))?.offset
    return young !== undefined && (young < 0 || young > one.offset)
  })
}
