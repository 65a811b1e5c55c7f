// A leader's knowledge of the other replicas: the fetch position of each, whether a majority still fetches, and fetches
// that wait for new records. Voters and observers are kept in the same way, so that an observer that becomes a voter
// counts from its current position.
// In Apache Kafka: LeaderState of the raft package.
import { ZERO_UUID } from '@odradek/base'
import type { QuorumTimeouts } from './raft-events.ts'
import { isVoter, majority, type NodeKey, type Voter } from './voter-set.ts'

/** An observer that has not fetched for this time is forgotten, as in Apache Kafka. */
const OBSERVER_TIMEOUT_MS = 300_000
/** The quorum check allows this multiple of the fetch timeout, to leave time for the network. */
const QUORUM_CHECK_FACTOR = 1.5
/** A leader waits this multiple of the fetch timeout for its own disk. */
const SYNC_CHECK_FACTOR = 3

/** Times are monotonic; -1 means never. */
export interface ReplicaProgress {
  readonly key: NodeKey
  /** The end of the records on the replica's disk; -1 when unknown. */
  endOffset: number
  lastFetchMs: number
  lastCaughtUpMs: number
  /** The end of the leader's log at the replica's last fetch. */
  leaderEndOffset: number
}

export interface WaitingFetch {
  readonly token: number
  readonly replica: NodeKey
  readonly fetchOffset: number
  readonly highWatermark: number
  readonly untilMs: number
}

export class Leadership {
  readonly epochStartOffset: number
  readonly #node: NodeKey
  readonly #quorumCheckMs: number
  readonly #replicas = new Map<string, ReplicaProgress>()
  readonly #waiting = new Map<string, WaitingFetch>()
  /** The voters that have fetched since the quorum check last succeeded. */
  readonly #fetchedVoters = new Set<number>()
  #quorumUntilMs: number
  readonly #syncCheckMs: number
  #syncedOffset = -1
  /** Infinity while the whole log is on disk. */
  #syncUntilMs = Infinity
  /** The time at which each voter is informed of the epoch again, unless it fetches. */
  readonly #noticeAtMs = new Map<number, number>()

  constructor(node: NodeKey, epochStartOffset: number, timeouts: QuorumTimeouts, now: number) {
    this.#node = node
    this.epochStartOffset = epochStartOffset
    this.#syncCheckMs = timeouts.fetchTimeoutMs * SYNC_CHECK_FACTOR
    this.#quorumCheckMs = timeouts.fetchTimeoutMs * QUORUM_CHECK_FACTOR
    this.#quorumUntilMs = now + this.#quorumCheckMs
  }

  /**
   * Without fetches from a majority, or without a sync of its own log, the leader cannot commit and resigns at this
   * time.
   */
  quorumUntilMs(voters: readonly Voter[]): number {
    return this.#missing(voters) <= 0 ? Infinity : Math.min(this.#quorumUntilMs, this.#syncUntilMs)
  }

  /**
   * Tracks the progress of the leader's own syncs. Followers receive only synced records, so they would keep fetching
   * from a leader whose disk hangs, and would never elect another.
   */
  onLog(log: { readonly syncedOffset: number; readonly endOffset: number }, now: number): void {
    if (log.syncedOffset >= log.endOffset) this.#syncUntilMs = Infinity
    else if (log.syncedOffset !== this.#syncedOffset || this.#syncUntilMs === Infinity)
      this.#syncUntilMs = now + this.#syncCheckMs
    this.#syncedOffset = log.syncedOffset
  }

  /** The time since the quorum check last succeeded. */
  quorumSilenceMs(voters: readonly Voter[], now: number): number {
    return this.#missing(voters) <= 0 ? 0 : now - (this.#quorumUntilMs - this.#quorumCheckMs)
  }

  lastFetchTimes(): Map<number, number> {
    const times = new Map<number, number>()
    for (const { key, lastFetchMs } of this.#replicas.values())
      times.set(key.id, Math.max(lastFetchMs, times.get(key.id) ?? -1))
    return times
  }

  isSyncOverdue(now: number): boolean {
    return now >= this.#syncUntilMs
  }

  /** The majority consists of other voters now, so each gets the full time for its next fetch. */
  onVotersChanged(now: number): void {
    this.#fetchedVoters.clear()
    this.#quorumUntilMs = now + this.#quorumCheckMs
  }

  /**
   * Records a replica's fetch from `offset`, which shows that it has all records below. `offset` is undefined for a
   * snapshot fetch.
   */
  onFetch(
    replica: NodeKey,
    offset: number | undefined,
    leaderEndOffset: number,
    voters: readonly Voter[],
    now: number
  ): void {
    if (isVoter(voters, replica)) {
      this.#fetchedVoters.add(replica.id)
      if (this.#fetchedVoters.size >= this.#missing(voters)) {
        this.#fetchedVoters.clear()
        this.#quorumUntilMs = now + this.#quorumCheckMs
      }
    }
    if (offset === undefined) return
    const progress = this.#replicaProgress(replica, voters, now)
    if (offset >= leaderEndOffset) progress.lastCaughtUpMs = now
    else if (progress.leaderEndOffset >= 0 && offset >= progress.leaderEndOffset)
      progress.lastCaughtUpMs = progress.lastFetchMs
    progress.endOffset = offset
    progress.lastFetchMs = now
    progress.leaderEndOffset = leaderEndOffset
  }

  /**
   * Returns the voters that have not fetched for `intervalMs` and must be informed of the epoch, and the time of the
   * next check.
   */
  takeNotices(voters: readonly Voter[], intervalMs: number, now: number): { due: Voter[]; nextMs: number } {
    const due: Voter[] = []
    let nextMs = Infinity
    for (const voter of voters.filter((other) => !this.#isSelf(other))) {
      const lastFetchMs = this.progress(voter)?.lastFetchMs ?? -1
      const atMs = Math.max(this.#noticeAtMs.get(voter.id) ?? 0, lastFetchMs < 0 ? 0 : lastFetchMs + intervalMs)
      if (atMs > now) nextMs = Math.min(nextMs, atMs)
      else {
        this.#noticeAtMs.set(voter.id, now + intervalMs)
        due.push(voter)
      }
    }
    return { due, nextMs }
  }

  /**
   * A leader does not know the true high watermark before it has committed a record of its own epoch; -1 until then.
   */
  knownHighWatermark(highWatermark: number): number {
    return highWatermark > this.epochStartOffset ? highWatermark : -1
  }

  /** The highest offset that a majority of the voters has on disk. */
  majorityOffset(voters: readonly Voter[], ownSyncedOffset: number): number {
    const endOffsets = voters.map((voter) =>
      this.#isSelf(voter) ? ownSyncedOffset : (this.progress(voter)?.endOffset ?? -1)
    )
    const descending = endOffsets.sort((a, b) => b - a)
    return descending[majority(voters) - 1] ?? -1
  }

  progress(voter: NodeKey): ReplicaProgress | undefined {
    const known = [...this.#replicas.values()].filter(({ key }) => isVoter([voter], key))
    return known.sort((a, b) => b.lastFetchMs - a.lastFetchMs)[0]
  }

  /**
   * True if another directory already fetches as this voter, which means that two processes have the same `node.id`.
   * Only the first counts, because the second's log may lack records that the voter has.
   */
  isDuplicateVoter(replica: NodeKey, voters: readonly Voter[], now: number): boolean {
    if (replica.directoryId === ZERO_UUID || !isVoter(voters, replica)) return false
    const isOther = ({ id, directoryId }: NodeKey): boolean =>
      id === replica.id && directoryId !== ZERO_UUID && directoryId !== replica.directoryId
    const others = [...this.#replicas.values()].filter(({ key }) => isOther(key) && isVoter(voters, key))
    return others.some(({ lastFetchMs }) => now - lastFetchMs < this.#quorumCheckMs)
  }

  observers(voters: readonly Voter[], now: number): ReplicaProgress[] {
    this.#forgetObservers(voters, now)
    return [...this.#replicas.values()].filter(({ key }) => !isVoter(voters, key))
  }

  /** The other voters, sorted by log end offset, highest first. */
  successors(voters: readonly Voter[]): NodeKey[] {
    const others = voters.filter((voter) => !this.#isSelf(voter))
    const endOffset = (voter: Voter): number => this.progress(voter)?.endOffset ?? -1
    return others.sort((a, b) => endOffset(b) - endOffset(a)).map(({ id, directoryId }) => ({ id, directoryId }))
  }

  /** Keeps the fetch until there is new data for it. Returns the previous waiting fetch of the same replica. */
  wait(fetch: WaitingFetch): WaitingFetch | undefined {
    const name = replicaName(fetch.replica)
    const before = this.#waiting.get(name)
    this.#waiting.set(name, fetch)
    return before
  }

  /** Removes and returns the fetches with new data, and those whose wait has expired. */
  takeDue(endOffset: number, highWatermark: number, now: number): WaitingFetch[] {
    const due = [...this.#waiting.values()].filter(
      (fetch) => fetch.fetchOffset < endOffset || fetch.highWatermark < highWatermark || fetch.untilMs <= now
    )
    for (const { replica } of due) this.#waiting.delete(replicaName(replica))
    return due
  }

  takeAll(): WaitingFetch[] {
    const all = [...this.#waiting.values()]
    this.#waiting.clear()
    return all
  }

  get nextTimeoutMs(): number {
    let next = Infinity
    for (const { untilMs } of this.#waiting.values()) next = Math.min(next, untilMs)
    return next
  }

  /** The number of other voters whose fetches the leader needs for a majority. */
  #missing(voters: readonly Voter[]): number {
    return majority(voters) - (isVoter(voters, this.#node) ? 1 : 0)
  }

  #isSelf(voter: Voter): boolean {
    return isVoter([voter], this.#node)
  }

  #forgetObservers(voters: readonly Voter[], now: number): void {
    for (const [name, { key, lastFetchMs }] of this.#replicas) {
      if (!isVoter(voters, key) && now - lastFetchMs >= OBSERVER_TIMEOUT_MS) this.#replicas.delete(name)
    }
  }

  #replicaProgress(replica: NodeKey, voters: readonly Voter[], now: number): ReplicaProgress {
    const name = replicaName(replica)
    let progress = this.#replicas.get(name)
    if (progress === undefined) {
      this.#forgetObservers(voters, now)
      progress = { key: replica, endOffset: -1, lastFetchMs: -1, lastCaughtUpMs: -1, leaderEndOffset: -1 }
      this.#replicas.set(name, progress)
    }
    return progress
  }
}

function replicaName({ id, directoryId }: NodeKey): string {
  return `${id}/${directoryId}`
}
