// Divides a worker's record capacity among the leaders, and chooses each fetch's maximum wait. This code is
// synchronous. Until a fetch returns, it reserves its share of the capacity, and blocks the acknowledgements for its
// leader. Only Odradek can interrupt a fetch, so an idle worker uses long polls only there.

export interface Demand {
  /** The number of further records that may be locked, over all leaders. */
  readonly room: number
  /** True when acknowledgements or renewals will have to be sent. */
  readonly holdsRecords: boolean
  /** The time since a record last arrived or was finished. */
  readonly quietMs: number
}

export interface LeaderLoad {
  /** False during a request and during a backoff. */
  readonly isReady: boolean
  /** True if its last fetch returned records. */
  readonly hasBacklog: boolean
  /** True if a queue's rate has kept waiting jobs from its last fetch. */
  readonly isPaced?: boolean
  /** The time since its last fetch began. */
  readonly unaskedMs: number
}

export interface FetchLimits {
  readonly maxRecords: number
  readonly maxWaitMs: number
}

const WAIT_MS_MIN = 10
export const WAIT_MS_MAX = 500
const IDLE_AFTER_MS = 3000
/**
 * The maximum wait if the capacity is too small to fetch from all leaders at once, so that they are polled in rotation.
 */
const TURN_MS = 150
/** How often to poll leaders without records while another leader has a backlog. */
const PROBE_MS = 200

export function isIdle({ room, holdsRecords, quietMs }: Demand): boolean {
  return room > 0 && !holdsRecords && quietMs >= IDLE_AFTER_MS
}

/** Asks every leader for one record. If several respond, the worker returns the surplus without using a delivery. */
export function planLongPolls<L extends LeaderLoad>(leaders: readonly L[], maxWaitMs: number): Map<L, FetchLimits> {
  return new Map(leaders.filter(({ isReady }) => isReady).map((leader) => [leader, { maxRecords: 1, maxWaitMs }]))
}

/** `reserved` is the number of records that fetches in flight may still bring. */
export function planFetches<L extends LeaderLoad>(
  leaders: readonly L[],
  demand: Demand,
  reserved: number,
  limits: FetchLimits
): Map<L, FetchLimits> {
  const plan = new Map<L, FetchLimits>()
  const backlogs = leaders.filter(({ hasBacklog }) => hasBacklog).length
  const maxWaitMs = Math.min(limits.maxWaitMs, longestWaitMs(demand, { leaders: leaders.length, backlogs }))
  const inTurn = leaders.filter(({ isReady }) => isReady).sort((a, b) => b.unaskedMs - a.unaskedMs)

  let left = demand.room - reserved
  for (const leader of inTurn) {
    if (left <= 0) break
    if (backlogs > 0 && !leader.hasBacklog && leader.unaskedMs < PROBE_MS) continue

    // Request only one record from a leader without a backlog. That leaves the capacity to other leaders, and spreads a
    // burst over all idle workers. A pace releases jobs in bursts, and would hold the rest of one after a single job.
    const part = leader.hasBacklog || leader.isPaced ? Math.ceil(demand.room / Math.max(1, backlogs)) : 1
    const maxRecords = Math.min(part, left, limits.maxRecords)
    plan.set(leader, { maxRecords, maxWaitMs })
    left -= maxRecords
  }
  return plan
}

function longestWaitMs(demand: Demand, { leaders, backlogs }: { leaders: number; backlogs: number }): number {
  if (backlogs > 0) return leaders === 1 ? WAIT_MS_MIN : 0
  if (leaders === 1 && !demand.holdsRecords) return WAIT_MS_MAX

  // The longer nothing has happened, the less likely it is that the wait delays anything.
  const waitMs = Math.max(WAIT_MS_MIN, Math.floor(demand.quietMs / (demand.holdsRecords ? 8 : 2)))
  return Math.min(waitMs, demand.room < leaders ? TURN_MS : WAIT_MS_MAX)
}

const FLOOD_RECORDS_MIN = 32
const FLOOD_ROOM_MIN = 256
const LINGER_MS = 8

/**
 * Returns the pause after a fetch. A worker that keeps up with a high rate of short jobs would otherwise cause a fetch
 * and a group state write for every produced batch. After a short pause, one fetch serves several batches. The pause
 * shrinks as the responses fill up, so it never limits throughput.
 */
export function lingerMs({ asked, acquired }: { asked: number; acquired: number }): number {
  const keepsUpWithFlood = asked >= FLOOD_ROOM_MIN && acquired >= FLOOD_RECORDS_MIN && acquired < asked
  return keepsUpWithFlood ? Math.ceil(LINGER_MS * (1 - (acquired / asked) ** 2)) : 0
}
