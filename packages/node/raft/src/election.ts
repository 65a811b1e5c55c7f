// The votes of one election, or of the pre-vote before it (KIP-996): the voters that were asked, and their responses.
import type { VoteRequested } from './raft-events.ts'
import { isVoter, majority, type NodeKey, type Voter } from './voter-set.ts'

interface LogEnd {
  readonly lastEpoch: number
  readonly lastOffset: number
}

/** False for an impossible request, because no log can end in an epoch whose leader has not been elected yet. */
export function isPossible({ candidate, epoch, lastEpoch, lastOffset, isPreVote }: VoteRequested): boolean {
  return candidate.id >= 0 && lastOffset >= 0 && lastEpoch >= 0 && (isPreVote ? lastEpoch <= epoch : lastEpoch < epoch)
}

/** True when the candidate's log is at least as complete as this one. A leader must have every committed record. */
export function isLogUpToDate(candidate: LogEnd, own: LogEnd): boolean {
  return (
    candidate.lastEpoch > own.lastEpoch ||
    (candidate.lastEpoch === own.lastEpoch && candidate.lastOffset >= own.lastOffset)
  )
}

/**
 * How long a voter waits after the leader has resigned. The first of the preferred successors becomes a candidate at
 * once, and each further one waits twice as long as the one before.
 */
export function successionMs(node: NodeKey, successors: readonly NodeKey[], backoffMaxMs: number): number {
  const position = successors.findIndex((successor) => isVoter([successor], node))
  if (position === 0) return 0
  return position < 0 ? backoffMaxMs : backoffMaxMs / 2 ** (successors.length - position)
}

interface Ballot {
  vote: 'open' | 'asked' | 'granted' | 'refused'
  askAtMs: number
  /** True if the voter refused the last connection, or is the unresponsive leader. */
  isDown?: boolean
}

export class Election {
  /** By voter id, which is unique within a set of voters. */
  readonly #ballots = new Map<number, Ballot>()
  readonly #node: NodeKey

  /** `silentId` is the leader whose silence caused this election. It counts as down until it responds. */
  constructor(node: NodeKey, silentId?: number) {
    this.#node = node
    if (silentId !== undefined) this.#ballotFor(silentId).isDown = true
  }

  /** Returns the voters to ask now, and marks them as asked. `nextMs` is the time for the next one. */
  take(voters: readonly Voter[], now: number): { voters: Voter[]; nextMs: number } {
    const due: Voter[] = []
    let nextMs = Infinity
    for (const voter of voters) {
      const ballot = this.#ballotFor(voter.id)
      if (isVoter([voter], this.#node) || ballot.vote !== 'open') continue

      if (ballot.askAtMs > now) {
        nextMs = Math.min(nextMs, ballot.askAtMs)
      } else {
        ballot.vote = 'asked'
        due.push(voter)
      }
    }
    return { voters: due, nextMs }
  }

  count(voterId: number, isGranted: boolean): void {
    this.#ballots.set(voterId, { vote: isGranted ? 'granted' : 'refused', askAtMs: 0 })
  }

  /** There was no response, so the voter is asked again. */
  retry(voterId: number, askAtMs: number, isDown: boolean): void {
    this.#ballots.set(voterId, { vote: 'open', askAtMs, isDown })
  }

  isWon(voters: readonly Voter[]): boolean {
    return this.#countVotes(voters, 'granted') >= majority(voters)
  }

  /**
   * True if too many voters have rejected this node for it to win a majority. A split vote does not wait for voters
   * that are down.
   */
  isLost(voters: readonly Voter[]): boolean {
    const refused = this.#countVotes(voters, 'refused')
    const down = refused === 0 ? 0 : voters.filter(({ id }) => this.#ballotFor(id).isDown).length
    return voters.length - refused - down < majority(voters)
  }

  granting(voters: readonly Voter[]): number[] {
    return voters.filter(({ id }) => this.#ballotFor(id).vote === 'granted').map(({ id }) => id)
  }

  #countVotes(voters: readonly Voter[], response: Ballot['vote']): number {
    return voters.filter(({ id }) => this.#ballotFor(id).vote === response).length
  }

  #ballotFor(voterId: number): Ballot {
    return this.#ballots.getOrInsertComputed(voterId, () => ({ vote: 'open', askAtMs: 0 }))
  }
}

/**
 * True when a voter that has lost its log must not vote: it could complete a majority that lacks committed records.
 * With one or two voters it may, because every majority then includes all logs that are left.
 */
export function abstains(hasLostLog: boolean, voters: readonly Voter[]): boolean {
  return hasLostLog && voters.length !== 1 && voters.length !== 2
}
