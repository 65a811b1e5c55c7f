// The membership of one classic group: its members, the requests that are parked during a rebalance, and the protocol
// votes. This state is lost with the coordinator, as the protocol allows. Everything that must survive is in the
// GroupMetadata record, which the handlers write when a generation becomes stable or empty.
//
// The handlers own all transitions and timers; this class only enforces the rules within one group. Every operation is
// O(1) in the number of members, except for the operations that complete a phase of a rebalance.
import { assert } from '@odradek/base'
import type { GroupMetadataValue, JoinGroupResponse, SyncGroupResponse } from '@odradek/protocol'
import {
  ErrorCode,
  GroupMetadataValue as GroupMetadataValueCodec,
  JoinGroupResponse as JoinGroupResponseCodec,
  SyncGroupResponse as SyncGroupResponseCodec
} from '@odradek/protocol'
import { estimateBytes } from '../group/group-store.ts'
import type { JoinedMember } from '../types.ts'
import { CONSUMER_PROTOCOL_TYPE, unionOfSubscriptions } from './consumer-protocol.ts'

export type ClassicGroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead'

export interface MemberProtocol {
  readonly name: string
  /** Opaque bytes that the group owns: a copy, not a view into a request. */
  readonly metadata: Buffer
}

export interface ClassicMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly protocolType: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  protocols: readonly MemberProtocol[]
  /** The assignment from the group's leader, opaque to the coordinator. */
  assignment: Buffer
  /**
   * True for a member that joined after the last completed join phase. Its session can expire even while its JoinGroup
   * is parked.
   */
  isNew: boolean
  awaitingJoin: ((response: JoinGroupResponse) => void) | undefined
  awaitingSync: ((response: SyncGroupResponse) => void) | undefined
}

export const NO_BYTES = Buffer.alloc(0)
/** The estimated memory of a pending member id: its timer, and the in-memory group if the group has no other ids. */
const PENDING_JOIN_BYTES = 1024

const PREVIOUS_STATES: Record<ClassicGroupState, readonly ClassicGroupState[]> = {
  Empty: ['PreparingRebalance'],
  PreparingRebalance: ['Stable', 'CompletingRebalance', 'Empty'],
  CompletingRebalance: ['PreparingRebalance'],
  Stable: ['CompletingRebalance'],
  Dead: ['Stable', 'PreparingRebalance', 'CompletingRebalance', 'Empty', 'Dead']
}

export class ClassicGroup {
  readonly groupId: string
  /** Members in the order in which they joined. */
  readonly members = new Map<string, ClassicMember>()
  /** Members of the new generation that have not requested their assignment yet. */
  readonly pendingSyncs = new Set<string>()
  state: ClassicGroupState = 'Empty'
  previousState: ClassicGroupState = 'Dead'
  generationId = 0
  protocolType: string | undefined
  protocolName: string | undefined
  leaderId: string | undefined
  /** The wall clock time of the last transition; -1 when an old record does not contain it. */
  currentStateTimestamp: number
  /** True if a member joined during the initial rebalance delay, which may then be extended. */
  hasNewMember = false
  /** Topics of the consumers' subscriptions; undefined when unknown. */
  subscribedTopics: ReadonlySet<string> | undefined
  /** After a downgrade, each member uses its last epoch in the consumer group until the next generation starts. */
  formerEpochs: ReadonlyMap<string, number> | undefined
  readonly #pendingJoins = new Set<string>()
  readonly #memberIdByInstance = new Map<string, string>()
  readonly #supporters = new Map<string, number>()
  #awaitingJoins = 0
  #metadataBytes = 0
  /** Reports this group's metadata bytes to the node-wide total while the group is active. */
  #count: ((bytes: number) => void) | undefined

  constructor(groupId: string, currentStateTimestamp: number) {
    this.groupId = groupId
    this.currentStateTimestamp = currentStateTimestamp
  }

  /** Restores a group from its last record. */
  static restore(groupId: string, value: GroupMetadataValue): ClassicGroup {
    const group = new ClassicGroup(groupId, value.currentStateTimestamp)
    group.generationId = value.generation
    group.protocolName = value.protocol ?? undefined

    for (const member of value.members) {
      group.addMember({
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        protocolType: value.protocolType,
        rebalanceTimeoutMs: member.rebalanceTimeout === -1 ? member.sessionTimeout : member.rebalanceTimeout,
        sessionTimeoutMs: member.sessionTimeout,
        protocols: [{ name: value.protocol ?? '', metadata: member.subscription }],
        assignment: member.assignment,
        isNew: false,
        awaitingJoin: undefined,
        awaitingSync: undefined
      })
    }

    group.protocolType = value.protocolType === '' ? undefined : value.protocolType
    group.leaderId = value.leader ?? undefined
    group.state = group.members.size === 0 ? 'Empty' : 'Stable'
    group.subscribedTopics = group.#computeSubscribedTopics()
    return group
  }

  get awaitingJoins(): number {
    return this.#awaitingJoins
  }

  /** Assigned member ids that no member has used yet (KIP-394). */
  get pendingJoins(): ReadonlySet<string> {
    return this.#pendingJoins
  }

  /** The sum of `memberBytes` of all members and `pendingMemberBytes` of all pending member ids. */
  get metadataBytes(): number {
    return this.#metadataBytes
  }

  /**
   * Reports the current size of this group's metadata to `count`, and then every change. Undefined stops the reporting.
   */
  countMetadataWith(count: ((bytes: number) => void) | undefined): void {
    this.#count?.(-this.#metadataBytes)
    count?.(this.#metadataBytes)
    this.#count = count
  }

  get hasAllMembersJoined(): boolean {
    return this.members.size === this.#awaitingJoins && this.pendingJoins.size === 0
  }

  get canRebalance(): boolean {
    return PREVIOUS_STATES.PreparingRebalance.includes(this.state)
  }

  get usesConsumerProtocol(): boolean {
    return this.protocolType === CONSUMER_PROTOCOL_TYPE
  }

  get rebalanceTimeoutMs(): number {
    let max = 0
    for (const member of this.members.values()) max = Math.max(max, member.rebalanceTimeoutMs)
    return max
  }

  /** The group has no members, pending ids or waiting requests, so its record contains all of its state. */
  get isIdle(): boolean {
    return this.state === 'Empty' && this.members.size === 0 && this.pendingJoins.size === 0
  }

  isLeader(memberId: string): boolean {
    return this.leaderId === memberId
  }

  staticMemberId(groupInstanceId: string): string | undefined {
    return this.#memberIdByInstance.get(groupInstanceId)
  }

  /** Returns NONE, or the error code for a request from this member. */
  validateMember(memberId: string, groupInstanceId: string | null): number {
    if (groupInstanceId !== null) {
      const current = this.#memberIdByInstance.get(groupInstanceId)
      if (current === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
      if (current !== memberId) return ErrorCode.FENCED_INSTANCE_ID
    }
    return this.members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
  }

  acceptsGeneration(memberId: string, generationId: number): boolean {
    return generationId === this.generationId || generationId === this.formerEpochs?.get(memberId)
  }

  /** Returns whether a member of this type and with these protocols can join the current members. */
  supportsProtocols(protocolType: string, protocols: readonly { readonly name: string }[]): boolean {
    if (this.state === 'Empty') return protocolType !== '' && protocols.length > 0
    return (
      this.protocolType === protocolType &&
      protocols.some(({ name }) => (this.#supporters.get(name) ?? 0) === this.members.size)
    )
  }

  addMember(member: ClassicMember): void {
    assert(!this.members.has(member.memberId), 'the member is in the group already')
    if (member.groupInstanceId !== null) {
      assert(!this.#memberIdByInstance.has(member.groupInstanceId), 'the group instance id is taken')
      this.#memberIdByInstance.set(member.groupInstanceId, member.memberId)
    }
    if (this.members.size === 0) this.protocolType = member.protocolType
    this.leaderId ??= member.memberId
    this.members.set(member.memberId, member)
    this.#countProtocols(member, 1)
    if (member.awaitingJoin !== undefined) this.#awaitingJoins++
    this.#removePendingJoin(member.memberId)
  }

  addPendingJoin(memberId: string): void {
    this.#pendingJoins.add(memberId)
    this.#countBytes(pendingMemberBytes(this.groupId, memberId))
  }

  #removePendingJoin(memberId: string): void {
    if (this.#pendingJoins.delete(memberId)) this.#countBytes(-pendingMemberBytes(this.groupId, memberId))
  }

  /** Removes a member or a pending member id. The caller must respond to the member's parked requests first. */
  removeMember(memberId: string): void {
    const member = this.members.get(memberId)
    if (member !== undefined) {
      this.members.delete(memberId)
      this.#countProtocols(member, -1)
      if (member.awaitingJoin !== undefined) this.#awaitingJoins--
      if (member.groupInstanceId !== null) this.#memberIdByInstance.delete(member.groupInstanceId)
    }
    if (this.leaderId === memberId) this.leaderId = this.members.keys().next().value
    this.#removePendingJoin(memberId)
    this.pendingSyncs.delete(memberId)
  }

  updateMember(
    member: ClassicMember,
    update: Pick<ClassicMember, 'protocols' | 'rebalanceTimeoutMs' | 'sessionTimeoutMs' | 'awaitingJoin'>
  ): void {
    this.#countProtocols(member, -1)
    member.protocols = update.protocols
    this.#countProtocols(member, 1)
    member.rebalanceTimeoutMs = update.rebalanceTimeoutMs
    member.sessionTimeoutMs = update.sessionTimeoutMs
    this.#awaitingJoins += (update.awaitingJoin === undefined ? 0 : 1) - (member.awaitingJoin === undefined ? 0 : 1)
    member.awaitingJoin = update.awaitingJoin
  }

  /**
   * KIP-345: the same instance rejoins with a new member id and replaces the old member, whose parked requests are
   * fenced.
   */
  replaceStaticMember(groupInstanceId: string, oldMemberId: string, newMemberId: string): ClassicMember {
    const old = this.members.get(oldMemberId)
    assert(old !== undefined, 'a static member to replace is a member')
    this.completeJoin(old, { memberId: oldMemberId, errorCode: ErrorCode.FENCED_INSTANCE_ID, protocolName: null })
    this.completeSync(old, { errorCode: ErrorCode.FENCED_INSTANCE_ID })
    const replacement: ClassicMember = { ...old, memberId: newMemberId, isNew: false }
    this.members.delete(oldMemberId)
    this.members.set(newMemberId, replacement)
    this.#memberIdByInstance.set(groupInstanceId, newMemberId)
    if (this.leaderId === oldMemberId) this.leaderId = newMemberId
    return replacement
  }

  /** Responds to a parked JoinGroup. Returns false if none is parked. */
  completeJoin(member: ClassicMember, response: Parameters<typeof JoinGroupResponseCodec.create>[0]): boolean {
    const respond = member.awaitingJoin
    if (respond === undefined) return false
    member.awaitingJoin = undefined
    this.#awaitingJoins--
    respond(JoinGroupResponseCodec.create(response))
    return true
  }

  /** Responds to a parked SyncGroup. Returns false if none is parked. */
  completeSync(member: ClassicMember, response: Parameters<typeof SyncGroupResponseCodec.create>[0]): boolean {
    const respond = member.awaitingSync
    if (respond === undefined) return false
    member.awaitingSync = undefined
    respond(SyncGroupResponseCodec.create(response))
    return true
  }

  /** Ensures that the leader is a member that has rejoined. Returns false if no member has rejoined. */
  electJoinedLeader(): boolean {
    if (this.leaderId === undefined) return false
    if (this.members.get(this.leaderId)?.awaitingJoin !== undefined) return true
    for (const member of this.members.values()) {
      if (member.awaitingJoin !== undefined) {
        this.leaderId = member.memberId
        return true
      }
    }
    return false
  }

  transitionTo(state: ClassicGroupState, now: number): void {
    assert(PREVIOUS_STATES[state].includes(this.state), `a group in state ${this.state} cannot become ${state}`)
    this.previousState = this.state
    this.state = state
    this.currentStateTimestamp = now
  }

  /** Completes the join phase: the next generation starts with the current members, or the group becomes empty. */
  startNextGeneration(now: number): void {
    this.generationId++
    this.formerEpochs = undefined
    const isEmpty = this.members.size === 0
    this.protocolName = isEmpty ? undefined : this.selectProtocol()
    this.subscribedTopics = this.#computeSubscribedTopics()
    this.transitionTo(isEmpty ? 'Empty' : 'CompletingRebalance', now)
    this.pendingSyncs.clear()
  }

  /** Selects the protocol that most members prefer, among the protocols that all members support. */
  selectProtocol(): string {
    const votes = new Map<string, number>()
    for (const member of this.members.values()) {
      const vote = member.protocols.find(({ name }) => this.#supporters.get(name) === this.members.size)
      assert(vote !== undefined, 'the members of a group have a protocol in common')
      votes.set(vote.name, (votes.get(vote.name) ?? 0) + 1)
    }
    let selected = ''
    let most = 0
    for (const [name, count] of votes) {
      if (count > most) [selected, most] = [name, count]
    }
    return selected
  }

  /** The members with their subscriptions, for the leader. */
  membersForLeader(): JoinedMember[] {
    return Array.from(this.members.values(), (member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      metadata: this.memberMetadata(member)
    }))
  }

  /** The member's metadata for the protocol of the current generation. */
  memberMetadata(member: ClassicMember): Buffer {
    return member.protocols.find(({ name }) => name === this.protocolName)?.metadata ?? NO_BYTES
  }

  /** Returns whether an active consumer reads this topic, so that its offsets must not be deleted. */
  isSubscribedToTopic(topic: string): boolean {
    return this.subscribedTopics?.has(topic) ?? this.usesConsumerProtocol
  }

  /** The group's record. If given, `assignments` replaces the members' current assignments. */
  toRecordValue(assignments?: ReadonlyMap<string, Buffer>): GroupMetadataValue {
    return GroupMetadataValueCodec.create({
      protocolType: this.protocolType ?? '',
      generation: this.generationId,
      protocol: this.protocolName ?? null,
      leader: this.leaderId ?? null,
      currentStateTimestamp: this.currentStateTimestamp,
      members: Array.from(this.members.values(), (member) => ({
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        rebalanceTimeout: member.rebalanceTimeoutMs,
        sessionTimeout: member.sessionTimeoutMs,
        subscription: this.memberMetadata(member),
        assignment: assignments === undefined ? member.assignment : (assignments.get(member.memberId) ?? NO_BYTES)
      }))
    })
  }

  #countProtocols(member: ClassicMember, by: 1 | -1): void {
    for (const { name } of member.protocols) {
      const count = (this.#supporters.get(name) ?? 0) + by
      if (count === 0) this.#supporters.delete(name)
      else this.#supporters.set(name, count)
    }
    this.#countBytes(by * memberBytes(this.groupId, member))
  }

  #countBytes(bytes: number): void {
    this.#metadataBytes += bytes
    this.#count?.(bytes)
  }

  #computeSubscribedTopics(): ReadonlySet<string> | undefined {
    if (!this.usesConsumerProtocol) return undefined
    return unionOfSubscriptions(Array.from(this.members.values(), (member) => this.memberMetadata(member)))
  }
}

/** The memory that a member retains from its JoinGroup request. Names count too, because each can be 32 KiB long. */
export function memberBytes(
  groupId: string,
  {
    clientId,
    groupInstanceId,
    protocolType,
    protocols
  }: Pick<ClassicMember, 'clientId' | 'groupInstanceId' | 'protocolType' | 'protocols'>
): number {
  return estimateBytes([groupId, clientId, groupInstanceId, protocolType, protocols])
}

/** The memory of a pending member id, which is also stored in the key of its timer. */
export function pendingMemberBytes(groupId: string, memberId: string): number {
  return PENDING_JOIN_BYTES + estimateBytes([groupId, memberId, memberId])
}

/** True when both lists have the same protocols in the same order, with the same metadata. */
export function areSameProtocols(a: readonly MemberProtocol[], b: readonly MemberProtocol[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ name, metadata }, index) => b[index].name === name && b[index].metadata.equals(metadata))
  )
}
