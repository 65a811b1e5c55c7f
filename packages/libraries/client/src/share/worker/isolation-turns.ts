// A crash counts against the locked jobs of every queue in the process, so its queues take turns to run their suspected
// poison jobs. A queue without such a job never waits. Every wait is limited, because a handler may be waiting for a
// job of another queue.
import type { Clock } from '@odradek/world'
import type { Delivery } from './delivery.ts'

/** How long a running job keeps the turn. */
const TURN_MS = 60_000
/** The turn outlasts a job by this time, so that the job's acknowledgement reaches the broker. */
const HANDOVER_MS = 500
/** The time that a worker gets to fetch a job: after a restart, and when its turn has come. */
const FETCH_MS = 2000
const WAIT_MS_MAX = 5 * TURN_MS

interface Claim {
  readonly groupId: string
  readonly crashes: number
  readonly sinceMs: number
  /** A claim expires, because another process may have taken the job. */
  untilMs: number
}

/** All clients of a real or simulated process have the same clock. */
const workersByProcess = new WeakMap<Clock, Set<IsolationTurns>>()

export class IsolationTurns {
  readonly #groupId: string
  readonly #workers: Set<IsolationTurns>
  /** The time until which each started job keeps the turn. */
  readonly #started = new Map<Delivery, number>()
  #claim: Claim | undefined
  #firstClaimAtMs = Infinity

  constructor(clock: Clock, groupId: string) {
    this.#groupId = groupId
    this.#workers = workersByProcess.get(clock) ?? new Set()
    workersByProcess.set(clock, this.#workers.add(this))
  }

  /** Requests the turn for a job. */
  claim({ job: { crashes } }: Delivery, nowMs: number): void {
    const sinceMs = this.#findClaim(nowMs)?.sinceMs ?? nowMs
    this.#claim = { groupId: this.#groupId, crashes, sinceMs, untilMs: nowMs + FETCH_MS }
    this.#firstClaimAtMs = Math.min(this.#firstClaimAtMs, nowMs)
  }

  /** True if this worker has claimed the turn and does not have it yet. The call then renews the claim. */
  mustWait(nowMs: number): boolean {
    const claim = this.#findClaim(nowMs)
    if (claim === undefined || this.#hasTurn(nowMs) || nowMs >= claim.sinceMs + WAIT_MS_MAX) return false

    // The first claim waits for the others, or the fastest queue would go first after every crash.
    const isEarly = nowMs < this.#firstClaimAtMs + FETCH_MS
    const isBlocked = this.#workers
      .values()
      .filter((other) => other.#groupId !== this.#groupId)
      .some((other) => isEarly || other.#hasTurn(nowMs) || precedes(other.#findClaim(nowMs), claim))
    if (isBlocked) claim.untilMs = nowMs + FETCH_MS
    return isBlocked
  }

  onStart(delivery: Delivery, nowMs: number): void {
    this.#claim = undefined
    for (const [each, untilMs] of this.#started) {
      if (untilMs <= nowMs) this.#started.delete(each)
    }
    this.#started.set(delivery, nowMs + TURN_MS)
  }

  onEnd(delivery: Delivery, nowMs: number): void {
    const untilMs = this.#started.get(delivery)
    if (untilMs !== undefined) this.#started.set(delivery, Math.min(untilMs, nowMs + HANDOVER_MS))
  }

  close(): void {
    this.#workers.delete(this)
  }

  #hasTurn(nowMs: number): boolean {
    return this.#started.values().some((untilMs) => nowMs < untilMs)
  }

  #findClaim(nowMs: number): Claim | undefined {
    return this.#claim !== undefined && nowMs < this.#claim.untilMs ? this.#claim : undefined
  }
}

/**
 * The job with fewer crashes is more likely to be healthy, and goes first. Among equals, the order reverses with each
 * crash. A poison job thus crashes once without a healthy job that outlasts its turn, and reaches the limit first.
 */
function precedes(a: Claim | undefined, b: Claim): boolean {
  if (a === undefined) return false
  if (a.crashes !== b.crashes) return a.crashes < b.crashes
  return a.groupId < b.groupId === (a.crashes % 2 === 0)
}
