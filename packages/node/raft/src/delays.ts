// The delays of a quorum member. Delays before elections are randomized, so that voters do not become candidates at the
// same time.
import type { QuorumTimeouts } from './raft-events.ts'

const RETRY_BASE_MS = 100
const RETRY_EXPONENT_MAX = 20

export class Delays {
  readonly #timeouts: QuorumTimeouts
  readonly #randomBelow: (bound: number) => number
  /** The number of consecutive elections that this node lost. */
  #lostElections = 0

  constructor(timeouts: QuorumTimeouts, randomBelow: (bound: number) => number = () => 0) {
    this.#timeouts = timeouts
    this.#randomBelow = randomBelow
  }

  random(bound: number): number {
    return bound > 1 ? this.#randomBelow(bound) : 0
  }

  electionMs(): number {
    const { electionTimeoutMs } = this.#timeouts
    return electionTimeoutMs + this.random(electionTimeoutMs)
  }

  /** The leader's process has exited: a short random delay, so that one voter becomes a candidate before the others. */
  afterLeaderGoneMs(): number {
    return this.random(RETRY_BASE_MS)
  }

  /** The interval at which a leader repeats BeginQuorumEpoch to a voter that does not fetch. */
  get noticeMs(): number {
    return this.#timeouts.fetchTimeoutMs / 2
  }

  /** Grows with each consecutive lost election. */
  afterLostElectionMs(): number {
    const slots = 2 << Math.min(this.#lostElections++, RETRY_EXPONENT_MAX)
    return this.random(Math.min(RETRY_BASE_MS * slots, this.#timeouts.electionBackoffMaxMs))
  }

  onElectionDecided(): void {
    this.#lostElections = 0
  }
}
