// A consumer's membership in a classic group. Requests run in the background (group/classic-session.ts). Partitions are
// revoked and assigned, and listeners called, only inside a poll, which awaits the promise from `poll` here. With an
// eager assignor, the member revokes all partitions before it joins. With a cooperative assignor, it keeps them,
// revokes only those that the rebalance assigned to other members, and then rejoins.

import { compareText } from '@odradek/base'
import {
  ConsumerProtocolAssignment,
  DescribeGroupsRequest,
  DescribeGroupsResponse,
  decodeConsumerAssignment,
  decodeConsumerSubscription,
  ErrorCode,
  encodeConsumerAssignment,
  encodeConsumerSubscription,
  type JoinGroupResponse
} from '@odradek/protocol'
import { closedError, KafkaError } from '../../errors.ts'
import type { ClassicMember } from '../../group/classic-member.ts'
import { type Assignments, ClassicSession } from '../../group/classic-session.ts'
import { warnAsConsumer } from '../../logging.ts'
import type { Cluster } from '../../network/cluster.ts'
import { unlessAborted } from '../../network/retry.ts'
import { partitionKey, type TopicPartition } from '../../types.ts'
import type { ConsumerGroupMetadata } from '../types.ts'
import type {
  AssignorPartition,
  ConsumerAssignor,
  MemberAssignment,
  MemberSubscription,
  RebalanceProtocol
} from './assignors/types.ts'
import type { LeaveOptions, Membership, MembershipHost, Subscription } from './membership.ts'

export interface ClassicOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly groupInstanceId: string | null
  readonly rackId: string
  readonly assignors: readonly ConsumerAssignor[]
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  readonly maxPollIntervalMs: number
  readonly host: MembershipHost
}

interface Joined {
  readonly assignment: MemberAssignment
  readonly assignor: ConsumerAssignor
}

export class ClassicMembership implements Membership {
  readonly kind = 'classic'
  readonly #options: ClassicOptions
  readonly #session: ClassicSession
  readonly #member: ClassicMember
  readonly #protocol: RebalanceProtocol
  #topics: readonly string[] = []
  /** The topics sent with the last join. A different subscription triggers a rejoin. */
  #joinedTopics: readonly string[] = []
  #isLeader = false
  /** The partition counts by topic that the leader's assignment is based on. */
  #leaderSnapshot = ''
  #leaderTopics: readonly string[] = []
  #joining: Promise<Joined | undefined> | undefined
  #isPrepared = false
  #closing = new AbortController()

  constructor(options: ClassicOptions) {
    this.#options = options
    this.#session = new ClassicSession({
      ...options,
      protocolType: 'consumer',
      rebalanceTimeoutMs: options.maxPollIntervalMs,
      wantedSessionMs: () => Math.max(0, ...options.assignors.map((assignor) => assignor.sessionTimeoutMs?.() ?? 0)),
      reconnectTimeoutMs: options.assignors[0]?.reconnectTimeoutMs,
      closing: () => this.#closing.signal,
      wake: () => options.host.wake(),
      onRefused: (error) => options.host.fail(error),
      onSilence: () => this.#member.reset('the session timed out without a response from the coordinator')
    })
    this.#member = this.#session.member
    const isCooperative = options.assignors.every(({ protocols }) => protocols?.includes('cooperative') === true)
    this.#protocol = isCooperative && options.assignors.length > 0 ? 'cooperative' : 'eager'
  }

  get watchedTopics(): readonly string[] {
    return this.#isLeader ? this.#leaderTopics : []
  }

  identity(): ConsumerGroupMetadata {
    const { groupId, groupInstanceId } = this.#options
    return { groupId, ...this.#member.committer, groupInstanceId }
  }

  subscribe({ topics, regex }: Subscription): void {
    if (regex !== undefined) {
      this.#options.host.fail(
        new KafkaError(ErrorCode.UNSUPPORTED_VERSION, {
          message: 'A { regex } subscription needs the consumer protocol (KIP-848)'
        })
      )
      return
    }
    if (this.#closing.signal.aborted) this.#closing = new AbortController()
    this.#topics = topics
    this.#rejoinForNewTopics()
  }

  rejoin(reason: string): void {
    this.#member.requestRejoin(reason)
    this.#options.host.wake()
  }

  onFenced(error: KafkaError): void {
    if (error.errorCode === ErrorCode.REBALANCE_IN_PROGRESS) this.#member.requestRejoin('the group rebalances')
    else this.#member.reset(error.message, error.errorCode === ErrorCode.ILLEGAL_GENERATION)
    this.#options.host.wake()
  }

  /** The leader watches the topics of all members. */
  onMetadata(): void {
    if (this.#isLeader && this.#member.phase === 'stable' && this.#snapshot() !== this.#leaderSnapshot)
      this.rejoin('partitions of the topics changed')
  }

  poll(signal: AbortSignal): Promise<void> | undefined {
    this.#session.backgroundHeartbeat?.onPoll()
    if (this.#member.phase === 'stable' && this.#joining === undefined) return undefined
    return this.#rebalance(signal)
  }

  get hasLostPartitions(): boolean {
    return this.#member.hasLostPartitions
  }

  get isRejoining(): boolean {
    const { phase, isMember, hasLostPartitions } = this.#member
    return phase === 'joining' && isMember && !hasLostPartitions
  }

  onPollTimeout(): void {
    const { groupInstanceId } = this.#options
    const { memberId, generationId } = this.#member
    this.#session.stopHeartbeats()
    this.#session.backgroundHeartbeat?.withdraw()
    // A static member does not leave, so its slot stays reserved until its session expires.
    if (groupInstanceId === null && memberId !== '' && generationId >= 0)
      this.#session.sendLeave(memberId, 'consumer poll timeout has expired', { timeoutMs: 5000 }).catch(() => {})
    this.#member.reset('polls came too late')
  }

  async leave({ leaves, signal }: LeaveOptions): Promise<void> {
    this.#closing.abort(closedError())
    this.#session.stopHeartbeats()
    this.#session.backgroundHeartbeat?.close()
    const { memberId } = this.#member
    this.#member.reset('the consumer left')
    this.#member.hasLostPartitions = false
    this.#joinedTopics = []
    this.#joining = undefined
    this.#isPrepared = false
    this.#isLeader = false
    if (memberId === '' || !(leaves ?? this.#options.groupInstanceId === null)) return
    await this.#session.sendLeave(memberId, 'the consumer is being closed', { signal }).catch((error) => {
      if (!signal.aborted) this.#log('The coordinator could not be notified that this member left', error)
    })
  }

  /** Runs inside poll. */
  async #rebalance(signal: AbortSignal): Promise<void> {
    const { host } = this.#options
    const closing = this.#closing
    while (!closing.signal.aborted) {
      if (this.#joining === undefined) {
        if (this.#member.phase === 'stable') return
        if (!this.#isPrepared) await this.#prepare()
        this.#isPrepared = true
        this.#joining = this.#join(closing.signal)
        // The promise may have no handler yet when it fails.
        this.#joining.then(
          () => host.wake(),
          () => host.wake()
        )
      }

      let joined: Joined | undefined
      try {
        joined = await unlessAborted(this.#joining, signal)
      } catch (error) {
        if (signal.aborted) throw error
        this.#joining = undefined
        if (closing.signal.aborted) return
        throw error
      }
      this.#joining = undefined
      this.#isPrepared = false
      if (joined === undefined) continue

      // The member was removed from the group, and may have rejoined since. It no longer owns its old partitions, and
      // the new assignment applies only if it is still a member.
      if (this.#member.hasLostPartitions) {
        this.#member.hasLostPartitions = false
        await host.lose(host.assigned())
      }
      if (this.#member.isMember) await this.#complete(joined)
    }
  }

  async #prepare(): Promise<void> {
    const { host } = this.#options
    const owned = host.assigned()
    if (this.#member.hasLostPartitions) {
      this.#member.hasLostPartitions = false
      await host.lose(owned)
    } else if (this.#protocol === 'eager') await host.revoke(owned)
    else {
      const topics = new Set(this.#topics)
      const unwanted = owned.filter(({ topic }) => !topics.has(topic))
      if (unwanted.length > 0) await host.revoke(unwanted)
    }
  }

  async #complete({ assignment, assignor }: Joined): Promise<void> {
    const { host } = this.#options
    const wanted = new Map(assignment.partitions.map((each) => [partitionKey(each.topic, each.partition), each]))
    const owned = new Set(host.assigned().map(({ topic, partition }) => partitionKey(topic, partition)))
    const revoked = host.assigned().filter(({ topic, partition }) => !wanted.has(partitionKey(topic, partition)))
    assignor.onAssignment?.(assignment, this.#member.generationId)
    if (revoked.length > 0) {
      await host.revoke(revoked)
      // Other members wait for the revoked partitions.
      if (this.#protocol === 'cooperative') this.#member.requestRejoin('partitions were revoked for other members')
    }
    await host.assign([...wanted].filter(([key]) => !owned.has(key)).map(([, each]) => each))
  }

  /**
   * Runs in the background until the group has an assignment for this member. Returns undefined if the member has lost
   * its current partitions, which `poll` must report first.
   */
  #join(signal: AbortSignal): Promise<Joined | undefined> {
    const { host, assignors } = this.#options
    return this.#session.join(
      {
        hasLostWork: () => {
          this.#member.hasLostPartitions &&= host.assigned().length > 0
          return this.#member.hasLostPartitions
        },
        protocols: () => {
          const topics = this.#topics
          this.#joinedTopics = topics
          return assignors.map((assignor) => ({ name: assignor.name, metadata: this.#subscription(assignor, topics) }))
        },
        assign: (joined) => {
          const assignor = this.#chosenAssignor(joined)
          this.#isLeader = joined.leader === joined.memberId
          return this.#isLeader && !joined.skipAssignment ? this.#assign(assignor, joined, signal) : []
        },
        finish: (joined, assignment) => this.#finishJoin(joined, assignment, signal)
      },
      signal
    )
  }

  #chosenAssignor({ protocolName }: JoinGroupResponse): ConsumerAssignor {
    const assignor = this.#options.assignors.find(({ name }) => name === protocolName)
    if (assignor === undefined) throw new KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    return assignor
  }

  #rejoinForNewTopics(): void {
    const joined = this.#joinedTopics
    if (joined.length !== this.#topics.length || this.#topics.some((topic, at) => topic !== joined[at]))
      this.rejoin('the subscription changed')
  }

  async #finishJoin(joined: JoinGroupResponse, assignment: Buffer, signal: AbortSignal): Promise<Joined> {
    if (this.#isLeader && joined.skipAssignment) await this.#checkPreviousAssignment(joined, signal)
    if (this.#session.backgroundHeartbeat?.ready !== undefined) await this.#session.backgroundHeartbeat.ready
    // The subscription and the partitions may have changed during the join.
    this.#rejoinForNewTopics()
    this.onMetadata()
    const assignor = this.#chosenAssignor(joined)
    const bytes = assignment.length === 0 ? encodeConsumerAssignment({}) : assignment
    const { value } = decodeConsumerAssignment(bytes)
    const partitions = value.assignedPartitions.flatMap(({ topic, partitions: list }) =>
      list.map((partition) => ({ topic, partition }))
    )
    return { assignor, assignment: { partitions, userData: value.userData } }
  }

  #subscription(assignor: ConsumerAssignor, topics: readonly string[]): Buffer {
    const { host, rackId } = this.#options
    const owned = Map.groupBy(host.assigned(), ({ topic }) => topic)
    return encodeConsumerSubscription({
      topics: [...topics],
      userData: assignor.userData?.(topics) ?? null,
      ownedPartitions: [...owned].map(([topic, list]) => ({
        topic,
        partitions: list.map(({ partition }) => partition)
      })),
      generationId: this.#member.generationId,
      rackId: rackId === '' ? null : rackId
    })
  }

  async #assign(assignor: ConsumerAssignor, joined: JoinGroupResponse, signal: AbortSignal): Promise<Assignments> {
    const { cluster } = this.#options
    const members = decodeSubscriptions(joined)
    const topics = await this.#watch(members, signal)
    this.#leaderSnapshot = this.#snapshot()
    const assigned = await cluster.work.track({ kind: 'assignor' }, () =>
      unlessAborted(
        Promise.resolve(assignor.assign({ partitions: assignablePartitions(cluster, topics), members })),
        signal
      )
    )
    return [...assigned].map(([memberId, { partitions, userData }]) => ({
      memberId,
      assignment: encodeAssignment(partitions, userData ?? null)
    }))
  }

  async #watch(members: ReadonlyMap<string, MemberSubscription>, signal: AbortSignal): Promise<readonly string[]> {
    const topics = [...new Set([...members.values()].flatMap((each) => each.topics))]
    await this.#options.cluster.metadata(topics, { signal })
    this.#leaderTopics = topics
    return topics
  }

  /**
   * A static member that rejoins as the leader receives the previous assignment instead of computing a new one. If
   * partitions were added in the meantime and are not assigned to any member, this triggers another rebalance.
   */
  async #checkPreviousAssignment(joined: JoinGroupResponse, signal: AbortSignal): Promise<void> {
    const { cluster, groupId } = this.#options
    await this.#watch(decodeSubscriptions(joined), signal)
    const counts = new Map<string, number>()
    const described = await cluster
      .attempt(this.#session.target, DescribeGroupsRequest, DescribeGroupsResponse, { groups: [groupId] }, { signal })
      .catch(() => undefined)
    for (const { memberAssignment } of (described?.groups ?? []).flatMap(({ members }) => members)) {
      if (memberAssignment.length === 0) continue
      for (const { topic, partitions } of decodeConsumerAssignment(memberAssignment).value.assignedPartitions)
        counts.set(topic, (counts.get(topic) ?? 0) + partitions.length)
    }
    this.#leaderSnapshot = this.#snapshot((topic) => counts.get(topic))
  }

  #snapshot(
    partitionCount = (topic: string) => this.#options.cluster.current.topics.get(topic)?.partitions.length
  ): string {
    return this.#leaderTopics.map((topic) => `${topic}:${partitionCount(topic) ?? 0}`).join(' ')
  }

  #log(message: string, error: unknown): void {
    warnAsConsumer(this.#options.cluster, message, error)
  }
}

function decodeSubscriptions({ members }: JoinGroupResponse): Map<string, MemberSubscription> {
  return new Map(
    members.map(({ memberId, groupInstanceId, metadata }): [string, MemberSubscription] => {
      const { value } = decodeConsumerSubscription(metadata)
      const ownedPartitions = value.ownedPartitions.flatMap(({ topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition }))
      )
      const { topics, userData, generationId, rackId } = value
      return [memberId, { memberId, groupInstanceId, topics, userData, generationId, rackId, ownedPartitions }]
    })
  )
}

/** Topics in the order of their first partitions, as written by Kafka. */
export function encodeAssignment(partitions: readonly TopicPartition[], userData: Buffer | null): Buffer {
  const byTopic = Map.groupBy(partitions, ({ topic }) => topic)
  const assignedPartitions = [...byTopic].map(([topic, list]) => ({
    topic,
    partitions: list.map(({ partition }) => partition)
  }))
  return encodeConsumerAssignment({ assignedPartitions, userData }, ConsumerProtocolAssignment.maxVersion)
}

function assignablePartitions(cluster: Cluster, topics: readonly string[]): Map<string, AssignorPartition[]> {
  const { current } = cluster
  const found = new Map<string, AssignorPartition[]>()
  for (const topic of topics.toSorted(compareText)) {
    const partitions = current.topics.get(topic)?.partitions ?? []
    found.set(
      topic,
      partitions.map(({ partition, replicas }) => ({
        topic,
        partition,
        racks: replicas.flatMap((id) => current.nodes.get(id)?.rack ?? [])
      }))
    )
  }
  return found
}
