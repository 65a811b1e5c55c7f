// Assigns connectors and tasks to workers with incremental cooperative rebalancing (KIP-415). Assignments are sticky.
// When a worker leaves, its work is reserved for up to `scheduled.rebalance.max.delay.ms` in case it returns. Moving
// work takes two rebalances, one to revoke it and one to reassign it, so that nothing runs twice.

import { isConnector } from './group-protocol.ts'
import { toWork, type Unit, type Work, without } from './work.ts'

export interface Round {
  readonly generationId: number
  /** The last generation for which this worker received its own assignment. */
  readonly lastGenerationId: number
  /** The current work of each member. */
  readonly members: ReadonlyMap<string, Work>
  /** All connectors and tasks. */
  readonly wanted: Work
  /** On the monotonic clock. */
  readonly nowMs: number
}

export interface AssignmentResult {
  readonly assigned: ReadonlyMap<string, Work>
  readonly revoked: ReadonlyMap<string, Work>
  readonly delayMs: number
}

/** The base of the exponential backoff between consecutive rebalances that revoke work to balance the load. */
const BACKOFF_BASE_MS = 40

export class CooperativeAssignor {
  readonly #maxDelayMs: number
  /** The work of the group after the last rebalance, including the work that waits for a worker. */
  #expected: Work = new Map()
  #members: ReadonlySet<string> = new Set()
  #generationId = -1
  /** The deadline for a departed worker to return. */
  #reservedUntilMs: number | undefined
  /** The number of members before a worker left. */
  #fullSize = 0
  #hasBalanced = false
  /** The number of consecutive backoff delays. */
  #backoffs = 0

  constructor(maxDelayMs: number) {
    this.#maxDelayMs = maxDelayMs
  }

  assign(round: Round): AssignmentResult {
    const { members, wanted, generationId } = round
    // If this worker did not get the last assignment, the others may have missed it too.
    if (round.lastGenerationId !== this.#generationId) this.#expected = new Map()
    const runners = new Map<string, number>()
    for (const running of members.values()) {
      for (const key of running.keys()) runners.set(key, (runners.get(key) ?? 0) + 1)
    }
    const mustStop = { has: (key: string) => !wanted.has(key) || (runners.get(key) ?? 0) > 1 }
    const kept = new Map([...members].map(([member, running]) => [member, without(running, mustStop)]))
    const missing = without(wanted, runners)
    const lost = new Map([...missing].filter(([key]) => this.#expected.has(key)))
    let delayMs = this.#reservationDelayMs(lost, round)
    const free = delayMs > 0 ? without(missing, lost) : missing
    if (delayMs === 0) delayMs = this.#balance(kept, wanted)
    const assigned = assignToLeastLoaded(free, kept)
    const revoked = new Map(
      [...members].map(([member, running]) => [member, without(running, kept.get(member) ?? new Map())])
    )
    this.#expected = new Map(
      [...kept.values(), ...assigned.values(), delayMs > 0 ? lost : new Map()].flatMap((work) => [...work])
    )
    this.#members = new Set(members.keys())
    this.#generationId = generationId
    return { assigned, revoked, delayMs }
  }

  /** Returns how much longer lost work stays reserved for a departed worker. */
  #reservationDelayMs(lost: Work, { members, nowMs }: Round): number {
    const hasLeft = [...this.#members].some((member) => !members.has(member))
    if (lost.size === 0 || (this.#reservedUntilMs === undefined && !hasLeft)) {
      this.#reservedUntilMs = undefined
      return 0
    }
    if (this.#reservedUntilMs === undefined) {
      this.#reservedUntilMs = nowMs + this.#maxDelayMs
      this.#fullSize = this.#members.size
    }
    const leftMs = Math.min(Math.ceil(this.#reservedUntilMs - nowMs), this.#maxDelayMs)
    if (leftMs > 0 && members.size < this.#fullSize) return leftMs
    this.#reservedUntilMs = undefined
    return 0
  }

  /**
   * Removes each member's work above its fair share from `kept`. If the previous rebalance already did so, returns a
   * backoff delay instead.
   */
  #balance(kept: ReadonlyMap<string, Map<string, Unit>>, wanted: Work): number {
    const surplus = [...findSurplus(kept, wanted, true), ...findSurplus(kept, wanted, false)]
    if (surplus.length === 0) {
      this.#hasBalanced = false
      this.#backoffs = 0
      return 0
    }
    if (this.#hasBalanced && this.#maxDelayMs > 0) {
      this.#hasBalanced = false
      this.#backoffs++
      return Math.min(this.#maxDelayMs, BACKOFF_BASE_MS ** Math.min(this.#backoffs, 4))
    }
    for (const { work, key } of surplus) work.delete(key)
    this.#hasBalanced = true
    return 0
  }
}

const isOfKind = (unit: Unit, forConnectors: boolean): boolean => isConnector(unit) === forConnectors

/** Finds the connectors, or the tasks, that members hold above an even share. */
function findSurplus(
  kept: ReadonlyMap<string, Map<string, Unit>>,
  wanted: Work,
  forConnectors: boolean
): { work: Map<string, Unit>; key: string }[] {
  const total = [...wanted.values()].filter((unit) => isOfKind(unit, forConnectors)).length
  const share = Math.floor(total / kept.size)
  let larger = total % kept.size
  const loads = [...kept.values()].map((work) => ({
    work,
    keys: [...work].flatMap(([key, unit]) => (isOfKind(unit, forConnectors) ? [key] : []))
  }))
  loads.sort((a, b) => b.keys.length - a.keys.length)
  return loads.flatMap(({ work, keys }) => {
    const most = keys.length > share && larger-- > 0 ? share + 1 : share
    return keys.slice(most).map((key) => ({ work, key }))
  })
}

/** Assigns each connector or task to the member that has the fewest of that kind. */
function assignToLeastLoaded(free: Work, kept: ReadonlyMap<string, Work>): Map<string, Map<string, Unit>> {
  const given = new Map([...kept.keys()].map((member) => [member, new Map<string, Unit>()]))
  for (const forConnectors of [true, false]) {
    const countUnits = (work: Work): number => [...work.values()].filter((unit) => isOfKind(unit, forConnectors)).length
    const loads = [...kept].map(([member, work]) => ({ member, load: countUnits(work) }))
    loads.sort((a, b) => (a.member < b.member ? -1 : 1))
    for (const [key, unit] of free) {
      if (!isOfKind(unit, forConnectors)) continue
      const least = loads.reduce((best, next) => (next.load < best.load ? next : best))
      least.load++
      given.get(least.member)?.set(key, unit)
    }
  }
  return given
}

/** The eager protocol: reassigns all work round-robin, connectors first. */
export function assignEagerly(members: Iterable<string>, wanted: Work): Map<string, Work> {
  const names = [...members].sort()
  const ordered = [...wanted.values()].sort(
    (a, b) =>
      Number(isConnector(b)) - Number(isConnector(a)) ||
      (a.connector < b.connector ? -1 : a.connector > b.connector ? 1 : a.task - b.task)
  )
  return new Map(names.map((name, at) => [name, toWork(ordered.filter((_, index) => index % names.length === at))]))
}
