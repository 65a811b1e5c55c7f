// A quorum member as a state machine: `step(event, now)` returns effects that the driver performs in order. The outcome
// of an effect is unknown until its event arrives. In Apache Kafka: KafkaRaftClient. Safety depends on four rules:
//
// 1. Nothing leaves this node before the quorum state that it follows from is on disk.
// 2. Only the synced part of the log counts, and a follower fetches again only after a sync.
// 3. The high watermark moves only to offsets of the leader's own epoch (Raft §5.4.2), so its LeaderChange record is
//    committed first.
// 4. Committed records are never truncated.
//
// An election goes from unattached or follower to prospective (the pre-vote), candidate and leader; a leader that steps
// down is resigned. After each event the role checks its deadlines and sends due requests, and `wakeAtMs` is the time
// of the next check. Each role is a new object, so that a response to an earlier role is recognised by its request.
import { assert } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { Delays } from './delays.ts'
import { abstains, Election, isLogUpToDate, isPossible, successionMs } from './election.ts'
import { LeaderSearch, toDestination } from './leader-search.ts'
import { Leadership, type WaitingFetch } from './leadership.ts'
import { assertUncommitted } from './log-position.ts'
import { Outbox } from './outbox.ts'
import { INITIAL_QUORUM_STATE, NO_NODE, type QuorumState } from './quorum-state.ts'
import {
  DEFAULT_QUORUM_TIMEOUTS,
  type Destination,
  type EpochBegun,
  type EpochEnded,
  type Fetched,
  type FetchRequested,
  type LeaderInfo,
  type QuorumRequest,
  type QuorumResponse,
  type QuorumTimeouts,
  type RaftCoreOptions,
  type RaftEffect,
  type RaftEvent,
  type VoteRequested
} from './raft-events.ts'
import { checkLeader, fetchRefusal, isAddressedTo, mayGrantPreVote } from './request-checks.ts'
import type { Follower, KnownLeader, Leader, Nominee, Resigned, Role, Sent } from './roles.ts'
import type { SnapshotId } from './snapshot-file.ts'
import {
  endpointsIn,
  isVoter,
  type MembershipEntry,
  type NodeKey,
  unwrittenMembership,
  usableEndpoints,
  type Voter,
  type VoterEndpoint,
  voterKey
} from './voter-set.ts'

export class RaftCore {
  readonly #node: NodeKey
  /** This node's advertised endpoints. If undefined, the endpoints in its voter set entry apply. */
  #endpoints: readonly VoterEndpoint[] | undefined
  readonly #timeouts: QuorumTimeouts
  #membership: MembershipEntry
  #state: QuorumState
  #role: Role = { name: 'unattached', electionAtMs: Infinity }
  #logEndOffset: number
  #lastEpoch: number
  #syncedOffset: number
  #highWatermark: number
  /**
   * Only a ready log accepts batches and has a valid end offset. All records in a snapshot that replaces the log are
   * committed.
   */
  #logState: 'ready' | 'truncating' | 'installingSnapshot' = 'ready'
  #wantedSnapshot: SnapshotId | undefined
  #lifecycle: 'created' | 'started' | 'left' = 'created'
  #now = 0
  /** Stays true until a leader's committed records are synced here again. */
  hasLostLog: boolean
  readonly #outbox = new Outbox()
  #wakeAtMs = Infinity
  #announced: { leaderId: number; epoch: number }
  /** The only fetch in flight, in any role. */
  #fetchId: number | undefined
  #fetchAtMs = 0
  /** The leader did not respond, so the next fetch asks another node for the leader. */
  #asksOthers = false
  readonly #search: LeaderSearch
  readonly #delays: Delays

  constructor(options: RaftCoreOptions) {
    this.#endpoints = options.endpoints
    this.#node = options.node
    this.hasLostLog = options.hasLostLog === true
    this.#timeouts = options.timeouts ?? DEFAULT_QUORUM_TIMEOUTS
    this.#delays = new Delays(this.#timeouts, options.randomBelow)
    this.#membership = options.membership

    const state = options.quorumState ?? INITIAL_QUORUM_STATE
    // The log's epoch wins over a quorum state that is older, because it was restored or lost.
    this.#state = state.epoch >= options.lastEpoch ? state : { ...INITIAL_QUORUM_STATE, epoch: options.lastEpoch }

    this.#logEndOffset = options.logEndOffset
    this.#lastEpoch = options.lastEpoch
    this.#syncedOffset = options.syncedOffset ?? options.logEndOffset
    this.#highWatermark = options.snapshotOffset || -1
    this.#announced = { leaderId: NO_NODE, epoch: this.#state.epoch }
    this.#search = new LeaderSearch(options.bootstrapServers ?? [], (bound) => this.#delays.random(bound))
  }

  get epoch(): number {
    return this.#state.epoch
  }

  get votedId(): number {
    return this.#state.votedId
  }

  get role(): Role['name'] | 'observer' {
    const { name } = this.#role
    return (name === 'unattached' || name === 'follower') && !this.isVoter ? 'observer' : name
  }

  get isVoter(): boolean {
    return isVoter(this.#voters, this.#node)
  }

  /**
   * True for a voter, and for a former voter whose removal is not committed yet, because it may be the only node with
   * that record.
   */
  get #mayLead(): boolean {
    const { offset, votersBefore = [] } = this.#membership
    if (abstains(this.hasLostLog, this.#voters)) return false
    return this.isVoter || (offset >= this.#highWatermark && isVoter(votersBefore, this.#node))
  }

  /** This node is the only voter. */
  get #isOnlyVoter(): boolean {
    return this.#voters.length === 1 && this.isVoter
  }

  /** -1: not known. */
  get leaderId(): number {
    return this.leader.leaderId
  }

  /** The leader and epoch that this node reports to others. */
  get leader(): LeaderInfo {
    const { epoch } = this.#state
    const role = this.#role
    if (role.name === 'leader') return { epoch, leaderId: this.#node.id, endpoints: this.endpoints }
    const known = role.name === 'follower' || role.name === 'prospective' ? role.leader : undefined
    return { epoch, leaderId: known?.id ?? NO_NODE, endpoints: known?.endpoints ?? [] }
  }

  get endpoints(): readonly VoterEndpoint[] {
    return this.#endpoints ?? endpointsIn(this.#voters, this.#node.id)
  }

  /** The progress of the other replicas, while this node leads. */
  get leadership(): Leadership | undefined {
    return this.#role.name === 'leader' ? this.#role.leadership : undefined
  }

  /** -1: not known. Everything below is committed. */
  get highWatermark(): number {
    return this.#highWatermark
  }

  /** False for a fetch of an earlier role, whose response no longer counts. */
  awaitsFetch(id: number): boolean {
    return id === this.#fetchId
  }

  get logEndOffset(): number {
    return this.#logEndOffset
  }

  get lastEpoch(): number {
    return this.#lastEpoch
  }

  get membership(): MembershipEntry {
    return this.#membership
  }

  get #voters(): readonly Voter[] {
    return this.#membership.membership.voters
  }

  /** The time of the next `tick`, by the clock of `step`; Infinity when none is needed. */
  get wakeAtMs(): number {
    return this.#wakeAtMs
  }

  step(event: RaftEvent, now: number): readonly RaftEffect[] {
    this.#now = now
    this.#apply(event)

    if (this.#lifecycle === 'started') {
      this.#wakeAtMs = Infinity
      let roleChanges = 0
      while (this.#runRole(event)) {
        roleChanges++
        assert(roleChanges <= 8, 'a role change repeats without end')
      }
      this.#announceLeader()
    }
    return this.#outbox.take()
  }

  #apply(event: RaftEvent): void {
    switch (event.type) {
      case 'start':
        this.#start()
        break
      case 'handOver':
        if (this.#role.name === 'leader') this.#stepDown(this.#role.leadership)
        break
      case 'resign':
        this.#leave()
        break
      case 'endpointsChanged':
        this.#endpoints = event.endpoints
        break
      case 'quorumStatePersisted':
        this.#onPersisted(event.state)
        break

      case 'append':
        this.#append(event.recordCount)
        break
      case 'logSynced':
        this.#onSynced(event.offset)
        break
      case 'logTruncated':
        this.#onTruncated(event.endOffset, event.lastEpoch)
        break
      case 'snapshotFetched':
        this.#onSnapshotFetched(event)
        break
      case 'snapshotRead':
        this.leadership?.onFetch(event.replica, undefined, this.#logEndOffset, this.#voters, this.#now)
        break
      case 'membershipChanged':
        this.#membership = event.entry
        this.leadership?.onVotersChanged(this.#now)
        this.#advanceHighWatermark()
        break

      case 'voteRequested': {
        const verdict = this.#onVoteRequested(event)
        this.#respond(event.token, typeof verdict === 'boolean' ? ErrorCode.NONE : verdict, verdict === true)
        break
      }
      case 'epochBegun':
        this.#respond(event.token, this.#onEpochBegun(event))
        break
      case 'epochEnded':
        this.#respond(event.token, this.#onEpochEnded(event))
        break
      case 'fetchRequested':
        this.#onFetchRequested(event)
        break
      case 'responded':
        this.#onResponse(event.id, event.response)
        break
      case 'failed':
        this.#onFailed(this.#outbox.settle(event.id), event.isRefused)
        break
    }
  }

  // ---- roles

  #start(): void {
    assert(this.#lifecycle === 'created', 'a member starts once')
    this.#lifecycle = 'started'

    const { leaderId } = this.#state
    if (leaderId !== NO_NODE && leaderId !== this.#node.id) {
      this.#role = this.#newFollower({ id: leaderId, endpoints: endpointsIn(this.#voters, leaderId) })
    } else {
      this.#role = { name: 'unattached', electionAtMs: this.#now + this.#electionTimeoutMs() }
    }
  }

  /** Lets the role check its deadlines. True when a new role has replaced it and must be checked too. */
  #runRole({ type }: RaftEvent): boolean {
    const role = this.#role
    switch (role.name) {
      case 'unattached':
        if (this.#isElectionDue(role.electionAtMs)) return this.#beginElection('prospective', undefined)
        this.#fetch(undefined)
        return false
      case 'follower':
        if (this.#isElectionDue(role.leaderUntilMs)) return this.#beginElection('prospective', role.leader)
        this.#fetch(role.leader)
        return false
      case 'prospective':
      case 'candidate':
        return this.#runElection(role)
      case 'leader':
        // The caller is in the middle of a change when it appends, so the leader may step down only at the next event.
        return this.#lead(role, type !== 'append' && type !== 'membershipChanged')
      case 'resigned':
        if (this.#isDue(role.untilMs)) return this.#enter({ name: 'unattached', electionAtMs: this.#now })
        this.#sendNotices(role)
        return false
    }
  }

  #isElectionDue(atMs: number): boolean {
    return this.#mayLead && this.#logState === 'ready' && this.#isDue(atMs)
  }

  /** Begins a pre-vote, or the election itself in the next epoch. */
  #beginElection(name: Nominee['name'], leader: KnownLeader | undefined, silentId?: number): boolean {
    const { id, directoryId } = this.#node
    const election = new Election(this.#node, silentId)
    if (name === 'prospective') {
      election.count(id, true)
    } else {
      // A candidate's own vote counts only when it is on disk: see `#onPersisted`.
      this.#setState({ epoch: this.#state.epoch + 1, leaderId: NO_NODE, votedId: id, votedDirectoryId: directoryId })
    }

    // A single voter only waits for its own disk.
    const untilMs = this.#isOnlyVoter ? Infinity : this.#now + this.#electionTimeoutMs()
    return this.#enter({ name, election, leader, untilMs, isVotePersisted: false })
  }

  /** Ends a pre-vote or an election that is decided, or asks for the votes that are missing. */
  #runElection(role: Nominee): boolean {
    const voters = this.#voters
    if (!this.#mayLead) return this.#unattach(this.#state.epoch)

    if (role.election.isWon(voters)) {
      if (role.name === 'candidate') return this.#win(role)
      return this.#beginElection('candidate', undefined, role.leader?.id)
    }

    if (role.election.isLost(voters) || this.#isDue(role.untilMs)) {
      if (role.leader !== undefined) return this.#enter(this.#newFollower(role.leader))
      // The wait is random, and longer after each loss, so that the voters do not all start again at once.
      return this.#enter({
        name: 'unattached',
        electionAtMs: this.#now + Math.max(this.#delays.afterLostElectionMs(), 1)
      })
    }

    const { voters: asked, nextMs } = role.election.take(voters, this.#now)
    this.#wakeAtMs = Math.min(this.#wakeAtMs, nextMs)
    for (const voter of asked) {
      this.#send(toDestination(voter), {
        type: 'vote',
        epoch: this.#state.epoch,
        voter: voterKey(voter),
        lastEpoch: this.#lastEpoch,
        lastOffset: this.#logEndOffset,
        isPreVote: role.name === 'prospective'
      })
    }
    return false
  }

  /** Becomes the leader, and begins the epoch in the log. */
  #win(role: Nominee): boolean {
    const { epoch } = this.#state
    const baseOffset = this.#logEndOffset
    const membership = unwrittenMembership(this.#membership, this.#node, this.#endpoints)
    const leadership = new Leadership(this.#node, baseOffset, this.#timeouts, this.#now)
    this.#enter({ name: 'leader', epoch, leadership, isPersisted: false })
    this.#delays.onElectionDecided()

    // The epoch begins with a LeaderChange record, and with a new membership also KRaftVersion and Voters.
    this.#logEndOffset += membership === undefined ? 1 : 3
    this.#lastEpoch = epoch

    const grantingVoters = role.election.granting(this.#voters)
    if (membership !== undefined) this.#membership = { offset: baseOffset, membership }
    this.#outbox.push({ type: 'beginEpoch', epoch, baseOffset, grantingVoters, membership })
    this.#setState({ ...INITIAL_QUORUM_STATE, epoch, leaderId: this.#node.id })
    return true
  }

  /** Steps down if this node was removed or has lost the majority. Otherwise serves the followers. */
  #lead({ leadership }: Leader, mayStepDown: boolean): boolean {
    const voters = this.#voters
    leadership.onLog({ syncedOffset: this.#syncedOffset, endOffset: this.#logEndOffset }, this.#now)

    const isRemoved = !this.isVoter && this.#highWatermark > this.#membership.offset
    if (isRemoved || this.#isDue(leadership.quorumUntilMs(voters))) {
      if (mayStepDown) return this.#stepDown(leadership)
      this.#wakeAtMs = this.#now
    }

    this.#completeWaitingFetches(leadership)
    this.#isDue(leadership.nextTimeoutMs)

    // Announce the epoch to the voters that are not fetching yet.
    const { due, nextMs } = leadership.takeNotices(voters, this.#delays.noticeMs, this.#now)
    this.#isDue(nextMs)
    for (const voter of due) {
      this.#send(toDestination(voter), { type: 'beginEpoch', epoch: this.#state.epoch, voter: voterKey(voter) })
    }
    return false
  }

  /** Resigns. The other voters learn the best successors, and this node sits out the next election. */
  #stepDown(leadership: Leadership): boolean {
    const successors = leadership.successors(this.#voters)
    return this.#enter({
      name: 'resigned',
      untilMs: this.#now + this.#electionTimeoutMs(),
      notices: new Set(successors.map(({ id }) => id)),
      successors
    })
  }

  #sendNotices(role: Resigned): void {
    for (const voter of this.#voters.filter(({ id }) => role.notices.has(id))) {
      this.#send(toDestination(voter), { type: 'endEpoch', epoch: this.#state.epoch, successors: role.successors })
    }
    role.notices.clear()
  }

  #leave(): void {
    const role = this.#role
    if (role.name === 'leader') {
      this.#stepDown(role.leadership)
      this.#sendNotices(this.#role as Resigned)
    } else {
      this.#role = { name: 'resigned', untilMs: Infinity, notices: new Set(), successors: [] }
    }
    this.#lifecycle = 'left'
    this.#wakeAtMs = Infinity
  }

  /** Becomes unattached in `epoch`, which is either new or has just lost its leader. */
  #unattach(epoch: number): boolean {
    const role = this.#role
    if (epoch > this.#state.epoch) this.#setState({ ...INITIAL_QUORUM_STATE, epoch })

    // A voter keeps its election deadline, so that rising epochs of others cannot postpone it forever.
    const isWaiting = role.name === 'unattached' && role.electionAtMs !== Infinity
    return this.#enter({
      name: 'unattached',
      electionAtMs: isWaiting ? role.electionAtMs : this.#now + this.#electionTimeoutMs()
    })
  }

  #follow(epoch: number, leader: KnownLeader): void {
    const isNewLeader = epoch > this.#state.epoch || this.#state.leaderId !== leader.id
    if (isNewLeader) this.#setState({ ...INITIAL_QUORUM_STATE, epoch, leaderId: leader.id })
    this.#delays.onElectionDecided()
    this.#enter(this.#newFollower(leader))
  }

  #newFollower(leader: KnownLeader): Follower {
    return { name: 'follower', leader, leaderUntilMs: this.#now + this.#timeouts.fetchTimeoutMs, hasFetched: false }
  }

  /** Replaces the role, and drops what the old one was waiting for. Returns true for `#runRole`. */
  #enter(role: Role): true {
    const before = this.#role
    this.#role = role
    this.#asksOthers = false
    this.#wantedSnapshot = undefined
    // The old fetch is ignored, because its response may never arrive.
    this.#fetchId = undefined
    this.#fetchAtMs = this.#now

    if (before.name === 'leader') {
      for (const { token } of before.leadership.takeAll()) this.#respond(token, ErrorCode.NOT_LEADER_OR_FOLLOWER)
      if (before.isPersisted) this.#outbox.push({ type: 'resigned', epoch: before.epoch })
    }
    return true
  }

  /** Applies another node's leader and epoch. A greater epoch ends the current role. */
  #learnLeader({ epoch, leaderId, endpoints }: LeaderInfo): void {
    const own = this.#state.epoch
    if (epoch < own) return

    const namesOtherLeader = leaderId !== NO_NODE && leaderId !== this.#node.id
    if (!namesOtherLeader) {
      if (epoch > own) this.#unattach(epoch)
      return
    }

    const leader = { id: leaderId, endpoints: usableEndpoints(this.#voters, leaderId, endpoints) }
    if (epoch > own) {
      this.#follow(epoch, leader)
      return
    }

    const known = this.#state.leaderId
    assert(known === NO_NODE || known === leaderId, `epoch ${epoch} has two leaders, ${known} and ${leaderId}`)
    // After a restart only the id of the leader may be known.
    const learnsAddress =
      this.#role.name === 'follower' && this.#role.leader.endpoints.length === 0 && leader.endpoints.length > 0
    if (this.leaderId === NO_NODE || learnsAddress) this.#follow(epoch, leader)
  }

  // ---- the quorum state

  #setState(state: QuorumState): void {
    this.#state = state
    this.#outbox.persist(state)
  }

  #onPersisted(state: QuorumState): void {
    if (state !== this.#state) return
    this.#outbox.onPersisted()

    const role = this.#role
    if (role.name === 'candidate' && !role.isVotePersisted) {
      role.isVotePersisted = true
      role.election.count(this.#node.id, true)
    } else if (role.name === 'leader' && !role.isPersisted) {
      role.isPersisted = true
      this.#announceLeader()
      this.#outbox.push({
        type: 'becameLeader',
        epoch: state.epoch,
        epochStartOffset: role.leadership.epochStartOffset
      })
    }
  }

  #announceLeader(): void {
    const { leaderId, epoch } = this.leader
    const isAnnounced =
      leaderId === this.#announced.leaderId && (leaderId === NO_NODE || epoch === this.#announced.epoch)
    if (isAnnounced) return
    if (this.#role.name === 'leader' && !this.#role.isPersisted) return

    this.#announced = { leaderId, epoch }
    this.#outbox.push({ type: 'leaderChanged', leaderId, epoch })
  }

  // ---- the log

  #append(recordCount: number): void {
    assert(this.#role.name === 'leader', `only the leader appends, and this node is ${this.#role.name}`)
    assert(recordCount > 0, 'an append needs records')
    const baseOffset = this.#logEndOffset
    this.#logEndOffset += recordCount
    this.#outbox.push({ type: 'appendRecords', epoch: this.#state.epoch, baseOffset })
  }

  #onSynced(offset: number): void {
    if (this.#logState !== 'ready') return
    assert(offset <= this.#logEndOffset, `synced to ${offset}, but the log ends at ${this.#logEndOffset}`)
    this.#syncedOffset = Math.max(this.#syncedOffset, offset)
    this.#advanceHighWatermark()
  }

  #onTruncated(endOffset: number, lastEpoch: number): void {
    assert(this.#logState !== 'ready', 'the log is truncated when it was asked for')
    const wasInstalling = this.#logState === 'installingSnapshot'
    this.#logState = 'ready'
    this.#logEndOffset = endOffset
    this.#lastEpoch = lastEpoch
    this.#syncedOffset = endOffset

    if (!wasInstalling) return
    this.#wantedSnapshot = undefined
    if (endOffset > this.#highWatermark) this.#commit(endOffset)
  }

  #advanceHighWatermark(): void {
    const role = this.#role
    if (role.name !== 'leader') return
    const offset = role.leadership.majorityOffset(this.#voters, this.#syncedOffset)

    if (offset <= role.leadership.epochStartOffset || offset <= this.#highWatermark) return
    this.hasLostLog = false
    this.#commit(offset)
  }

  #commit(offset: number): void {
    this.#highWatermark = offset
    this.#outbox.push({ type: 'highWatermark', offset })
  }

  // ---- requests from other nodes

  #respond(token: number, errorCode: number, isGranted?: boolean): void {
    const vote = isGranted === undefined ? {} : { isGranted }
    this.#outbox.pushExternal({ type: 'respond', token, errorCode, leader: this.leader, ...vote })
  }

  /** Returns whether the vote is granted, or the code of an error. */
  #onVoteRequested(event: VoteRequested): boolean | number {
    const { candidate, epoch } = event
    if (!isPossible(event)) return ErrorCode.INVALID_REQUEST
    if (epoch < this.#state.epoch) return ErrorCode.FENCED_LEADER_EPOCH
    if (epoch > this.#state.epoch) this.#unattach(epoch)

    if (!isAddressedTo(this.#node, event.voter)) return ErrorCode.INVALID_VOTER_KEY
    if (abstains(this.hasLostLog, this.#voters)) return false

    const isUpToDate = isLogUpToDate(event, { lastEpoch: this.#lastEpoch, lastOffset: this.#logEndOffset })
    if (event.isPreVote) return isUpToDate && mayGrantPreVote(this.#role, this.#now)

    // A node votes once in an epoch, and not at all if the epoch has a leader. It may repeat its vote.
    const { votedId, votedDirectoryId, leaderId } = this.#state
    const hasDecided = votedId !== NO_NODE || leaderId !== NO_NODE
    if (hasDecided) return votedId === candidate.id && votedDirectoryId === candidate.directoryId
    if (!isUpToDate) return false

    this.#setState({ epoch, leaderId: NO_NODE, votedId: candidate.id, votedDirectoryId: candidate.directoryId })
    return this.#enter({ name: 'unattached', electionAtMs: this.#now + this.#electionTimeoutMs() })
  }

  #onEpochBegun({ leader, voter }: EpochBegun): number {
    const refusal = checkLeader(this.#state, leader)
    if (refusal !== ErrorCode.NONE) return refusal

    this.#learnLeader(leader)
    if (!isAddressedTo(this.#node, voter)) return ErrorCode.INVALID_VOTER_KEY

    const role = this.#role
    if (role.name === 'prospective' && role.leader?.id === leader.leaderId) this.#enter(this.#newFollower(role.leader))
    else if (role.name === 'follower') role.leaderUntilMs = this.#now + this.#timeouts.fetchTimeoutMs
    return ErrorCode.NONE
  }

  #onEpochEnded({ leader, successors }: EpochEnded): number {
    const refusal = checkLeader(this.#state, leader)
    if (refusal !== ErrorCode.NONE) return refusal

    this.#learnLeader(leader)
    const role = this.#role
    if (role.name === 'follower' && role.leader.id === leader.leaderId) {
      role.hasFetched = false
      role.leaderUntilMs = this.#now + successionMs(this.#node, successors, this.#timeouts.electionBackoffMaxMs)
    }
    return ErrorCode.NONE
  }

  #onFetchRequested(event: FetchRequested): void {
    const { token, replica, epoch, fetchOffset, position, maxWaitMs } = event
    const role = this.#role
    if (role.name !== 'leader' || epoch !== this.#state.epoch) {
      this.#respond(token, fetchRefusal(this.#state, epoch))
      return
    }

    const { leadership } = role
    if (replica.id >= 0) {
      const offset = position.type === 'valid' ? fetchOffset : undefined
      leadership.onFetch(replica, offset, this.#logEndOffset, this.#voters, this.#now)
    }

    if (position.type !== 'valid') {
      this.#completeFetch({ token, fetchOffset: this.#syncedOffset })
      return
    }

    this.#advanceHighWatermark()
    const fetch = { token, replica, fetchOffset, highWatermark: event.highWatermark, untilMs: this.#now + maxWaitMs }
    const before = leadership.wait(fetch)
    if (before !== undefined) this.#completeFetch(before)
  }

  #completeWaitingFetches(leadership: Leadership): void {
    const highWatermark = leadership.knownHighWatermark(this.#highWatermark)
    for (const fetch of leadership.takeDue(this.#syncedOffset, highWatermark, this.#now)) this.#completeFetch(fetch)
  }

  #completeFetch({ token, fetchOffset }: Pick<WaitingFetch, 'token' | 'fetchOffset'>): void {
    const { leadership } = this
    assert(leadership !== undefined, 'only a leader answers fetches')
    const highWatermark = leadership.knownHighWatermark(this.#highWatermark)
    this.#outbox.pushExternal({
      type: 'respondToFetch',
      token,
      leader: this.leader,
      fetchOffset,
      endOffset: this.#syncedOffset,
      highWatermark
    })
  }

  // ---- requests to other nodes

  #send(to: Destination, request: QuorumRequest): number {
    return this.#outbox.send({ role: this.#role, to, request })
  }

  /** Fetches from the leader, or, without one or without a response, from any node that may know it. */
  #fetch(leader: KnownLeader | undefined): void {
    if (this.#fetchId !== undefined || this.#logState !== 'ready' || this.#wantedSnapshot !== undefined) return
    if (this.#syncedOffset < this.#logEndOffset || !this.#isDue(this.#fetchAtMs)) return

    const to =
      leader === undefined || this.#asksOthers ? this.#anyServer() : { nodeId: leader.id, endpoints: leader.endpoints }
    if (to === undefined) return
    this.#fetchId = this.#send(to, {
      type: 'fetch',
      epoch: this.#state.epoch,
      fetchOffset: this.#logEndOffset,
      lastFetchedEpoch: this.#lastEpoch,
      highWatermark: this.#highWatermark
    })
  }

  #anyServer(): Destination | undefined {
    return this.#search.next(
      this.#voters.filter((voter) => !isVoter([voter], this.#node)),
      this.leader.endpoints
    )
  }

  #onResponse(id: number, response: QuorumResponse): void {
    const sent = this.#outbox.settle(id)
    if (response.leader !== undefined) this.#learnLeader(response.leader)

    // A response from another epoch, or to a request of an earlier role, does not count.
    const isOfThisEpoch = response.leader?.epoch === this.#state.epoch && response.errorCode === ErrorCode.NONE
    if (sent === undefined || sent.role !== this.#role || !isOfThisEpoch) {
      this.#onFailed(sent)
      return
    }

    const role = this.#role
    if (sent.request.type === 'vote' && (role.name === 'candidate' || role.name === 'prospective')) {
      role.election.count(sent.to.nodeId, response.isGranted === true)
    } else if (sent.request.type === 'fetch') {
      this.#fetchId = undefined
      if (role.name === 'follower' && response.fetched !== undefined) this.#onFetched(role, response.fetched)
    }
  }

  /** Repeats a failed request after a delay, if the current role still needs it. */
  #onFailed(sent: Sent | undefined, isRefused = false): void {
    if (sent === undefined || sent.role !== this.#role) return

    const retryAtMs = this.#now + this.#timeouts.retryBackoffMs
    const role = this.#role
    if (sent.request.type === 'vote' && (role.name === 'candidate' || role.name === 'prospective')) {
      role.election.retry(sent.to.nodeId, retryAtMs, isRefused)
    } else if (sent.request.type === 'fetch') {
      this.#fetchId = undefined
      this.#fetchAtMs = retryAtMs
      this.#asksOthers = !this.#asksOthers
      if (!isRefused || role.name !== 'follower' || sent.to.nodeId !== role.leader.id) return

      // The leader's port refuses connections, so its process has exited: start the pre-vote early. That checks whether
      // the others have lost the leader too, and the random delay lets one of them become a candidate first.
      role.hasFetched = false
      role.leaderUntilMs = Math.min(role.leaderUntilMs, this.#now + this.#delays.afterLeaderGoneMs())
    }
  }

  #onFetched(role: Follower, fetched: Fetched): void {
    role.hasFetched = true
    role.leaderUntilMs = this.#now + this.#timeouts.fetchTimeoutMs

    if (fetched.type === 'diverged') {
      const { offset } = fetched
      assertUncommitted(offset, this.#highWatermark)
      this.#logState = 'truncating'
      this.#outbox.push({ type: 'truncateLog', offset })
    } else if (fetched.type === 'snapshot') {
      this.#wantedSnapshot = fetched.id
      const from = { nodeId: role.leader.id, endpoints: role.leader.endpoints }
      this.#outbox.push({ type: 'fetchSnapshot', id: fetched.id, from, epoch: this.#state.epoch })
    } else {
      if (fetched.endOffset > this.#logEndOffset) {
        this.#logEndOffset = fetched.endOffset
        this.#lastEpoch = fetched.lastEpoch
        this.#outbox.push({ type: 'appendFetched' })
      }

      if (fetched.highWatermark > 0 && fetched.highWatermark <= this.#syncedOffset) this.hasLostLog = false
      const highWatermark = Math.min(fetched.highWatermark, this.#logEndOffset)
      if (highWatermark > this.#highWatermark) this.#commit(highWatermark)
    }
  }

  #onSnapshotFetched({ id, outcome }: Extract<RaftEvent, { type: 'snapshotFetched' }>): void {
    const role = this.#role
    // Ignore a snapshot fetch from an earlier role. It may complete now, for a different snapshot or for the one being
    // installed.
    if (role.name !== 'follower' || this.#wantedSnapshot?.offset !== id.offset || this.#logState !== 'ready') return

    if (outcome !== 'failed') role.leaderUntilMs = this.#now + this.#timeouts.fetchTimeoutMs
    if (outcome === 'whole') {
      this.#logState = 'installingSnapshot'
      this.#outbox.push({ type: 'installSnapshot', id })
    } else if (outcome === 'failed') {
      this.#wantedSnapshot = undefined
      this.#fetchAtMs = this.#now + this.#timeouts.retryBackoffMs
    }
  }

  // ---- deadlines and positions

  /** Returns whether `atMs` has passed; if not, schedules a check at that time. */
  #isDue(atMs: number): boolean {
    if (atMs <= this.#now) return true
    this.#wakeAtMs = Math.min(this.#wakeAtMs, atMs)
    return false
  }

  #electionTimeoutMs(): number {
    return this.#isOnlyVoter ? 0 : this.#delays.electionMs()
  }
}
