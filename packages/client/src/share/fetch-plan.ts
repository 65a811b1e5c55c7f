// Divides the number of records that a worker may lock among the leaders, and chooses how long each fetch may wait.
// Synchronous. Until a fetch returns, it keeps its part of that number, and the acknowledgements for its leader wait
// behind it. Only Odradek can interrupt a fetch, so only there does an idle worker use long polls.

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
/** The longest wait when there is not room to ask all leaders at once, so that they take turns. */
const TURN_MS = 150
/** How often leaders without records are asked while another has a backlog. */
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

    // A leader without records is asked for one, which leaves the room to the others, and a burst to all idle workers.
    const part = leader.hasBacklog ? Math.ceil(demand.room / backlogs) : 1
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
 * The pause after a fetch. A worker that keeps up with a flood of quick jobs would follow each batch of the producers
 * with a request and a write of the group's state. After a short pause one request serves several batches. The
 * pause shrinks as the responses fill up, so that it never limits the throughput.
 */
export function lingerMs({ asked, acquired }: { asked: number; acquired: number }): number {
  const keepsUpWithFlood = asked >= FLOOD_ROOM_MIN && acquired >= FLOOD_RECORDS_MIN && acquired < asked
  return keepsUpWithFlood ? Math.ceil(LINGER_MS * (1 - (acquired / asked) ** 2)) : 0
}
