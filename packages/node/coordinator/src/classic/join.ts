// JoinGroup: decides whether a member may join, with which member id, and whether the group has to rebalance.
import type { JoinGroupRequest, JoinGroupResponse } from '@odradek/protocol'
import { ErrorCode, JoinGroupResponse as JoinGroupResponseCodec } from '@odradek/protocol'
import { joinConsumerGroup } from '../consumer/classic-members.ts'
import { GROUP_METADATA_BYTES_MAX, NEW_MEMBER_JOIN_TIMEOUT_MS, PENDING_MEMBERS_MAX } from '../group/config.ts'
import type { GroupRequestContext } from '../group/context.ts'
import type { GroupState } from '../group/group-state.ts'
import { sessionTimer } from '../group/group-state.ts'
import { groupMetadataRecord } from '../group/records.ts'
import type { GroupStep } from '../group/result.ts'
import { clientError, DONE } from '../group/result.ts'
import type { ClassicGroup, ClassicMember, MemberProtocol } from './classic-group.ts'
import { areSameProtocols, memberBytes, NO_BYTES, pendingMemberBytes } from './classic-group.ts'
import {
  completeJoinIfAllJoined,
  joinSuccess,
  onSessionTimeout,
  prepareRebalance,
  rebalanceOrCompleteJoin,
  restartSession
} from './rebalance.ts'

type Respond = (response: JoinGroupResponse) => void

interface JoinAttempt {
  readonly context: GroupRequestContext
  readonly request: JoinGroupRequest
  readonly protocols: readonly MemberProtocol[]
  readonly respond: Respond
}

const MEMBER_ID_REQUIRED_VERSION = 4
const SKIP_ASSIGNMENT_VERSION = 9
/**
 * Clients offer only a few assignors. The limit bounds protocol selection, which is quadratic in the number of
 * protocols.
 */
const PROTOCOLS_MAX = 100

/** Calls `respond` immediately for a rejection, and otherwise when the join phase completes (rebalance.ts). */
export function joinGroup(
  state: GroupState,
  context: GroupRequestContext,
  request: JoinGroupRequest,
  respond: Respond
): GroupStep {
  const { groupId, memberId } = request
  const hasTooMany = request.protocols.length > PROTOCOLS_MAX
  const joining: JoinAttempt = { context, request, protocols: hasTooMany ? [] : copyProtocols(request), respond }
  if (hasTooMany) return reject(joining, memberId, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)

  const stored = state.groups.get(groupId)
  // A non-empty consumer group checks the memory limit itself, because only it can distinguish its members from new
  // members.
  const isForConsumerGroup = stored?.type === 'consumer' && stored.members.size > 0
  if (!isForConsumerGroup && !hasMemoryFor(state, joining)) {
    return reject(joining, memberId, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }

  if (stored !== undefined && stored.type !== 'classic') {
    const other = state.group(groupId)
    if (other === undefined || !other.isRemovable) {
      // Of the other group types, only a consumer group accepts members that use the classic protocol.
      if (stored.type === 'consumer') return joinConsumerGroup(state, stored, context, request, respond)
      return reject(joining, '', ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    }

    // A classic group replaces an empty group of another type.
    if (memberId !== '') return reject(joining, memberId, ErrorCode.UNKNOWN_MEMBER_ID)
    return joinNewGroup(state, joining, other.remove())
  }

  const group = state.classicGroup(groupId)
  if (group !== undefined) {
    state.keep(group)
    const step = joinExistingGroup(state, group, joining)
    if (step.records.length === 0) state.deactivateIfIdle(group)
    return step
  }

  return memberId === '' ? joinNewGroup(state, joining, []) : reject(joining, memberId, ErrorCode.UNKNOWN_MEMBER_ID)
}

function joinNewGroup(state: GroupState, joining: JoinAttempt, tombstones: GroupStep['records']): GroupStep {
  // An invalid request creates no group (unlike in Kafka).
  if (joining.request.protocolType === '' || joining.protocols.length === 0) {
    return reject(joining, '', ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  }

  const { group, records, onAppended } = state.createClassicGroup(joining.request.groupId)
  // A new group has no members that could finish a rebalance, so the step writes no records of its own.
  joinExistingGroup(state, group, joining)
  return { records: [...tombstones, ...records], response: undefined, onAppended }
}

function joinExistingGroup(state: GroupState, group: ClassicGroup, joining: JoinAttempt): GroupStep {
  const { memberId } = joining.request
  if (!hasRoomFor(state, group, joining)) {
    reject(joining, '', ErrorCode.GROUP_MAX_SIZE_REACHED)
    state.environment.timers.cancel(sessionTimer(group.groupId, memberId))
    group.removeMember(memberId)
    return completeJoinIfAllJoined(state, group)
  }

  if (!group.supportsProtocols(joining.request.protocolType, joining.protocols)) {
    return reject(joining, memberId, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  }
  return memberId === '' ? joinWithoutMemberId(state, group, joining) : joinWithMemberId(state, group, joining)
}

function joinWithoutMemberId(state: GroupState, group: ClassicGroup, joining: JoinAttempt): GroupStep {
  const { context, request } = joining
  const { groupInstanceId } = request
  if (groupInstanceId !== null) {
    const newMemberId = state.newMemberId(groupInstanceId)
    const oldMemberId = group.staticMemberId(groupInstanceId)
    return oldMemberId === undefined
      ? addMember(state, group, joining, newMemberId)
      : replaceStaticMember(state, group, joining, groupInstanceId, oldMemberId, newMemberId)
  }

  const newMemberId = state.newMemberId(context.clientId)
  if (context.apiVersion < MEMBER_ID_REQUIRED_VERSION) return addMember(state, group, joining, newMemberId)

  // The client must rejoin with this id (KIP-394), so that a client that never receives the response does not become a
  // member.
  group.addPendingJoin(newMemberId)
  state.environment.timers.schedule(sessionTimer(group.groupId, newMemberId), request.sessionTimeoutMs, () =>
    onSessionTimeout(state, group, newMemberId)
  )
  return reject(joining, newMemberId, ErrorCode.MEMBER_ID_REQUIRED)
}

function joinWithMemberId(state: GroupState, group: ClassicGroup, joining: JoinAttempt): GroupStep {
  const { memberId, groupInstanceId, reason } = joining.request
  if (group.pendingJoins.has(memberId)) {
    // A static member never gets a pending id.
    if (groupInstanceId !== null) return reject(joining, '', ErrorCode.UNKNOWN_SERVER_ERROR)
    return addMember(state, group, joining, memberId)
  }

  const errorCode = group.validateMember(memberId, groupInstanceId)
  const member = group.members.get(memberId)
  if (errorCode !== ErrorCode.NONE || member === undefined) return reject(joining, memberId, errorCode)

  const hasSameProtocols = areSameProtocols(member.protocols, joining.protocols)
  const why = `member ${memberId} joins again; client reason: ${reason || 'not provided'}`
  switch (group.state) {
    case 'PreparingRebalance':
      return rejoin(state, group, member, joining, why)

    case 'CompletingRebalance': {
      if (!hasSameProtocols) return rejoin(state, group, member, joining, why)
      // The response to the member's JoinGroup was lost, so it is sent again.
      const members = group.isLeader(memberId) ? group.membersForLeader() : []
      joining.respond(JoinGroupResponseCodec.create(joinSuccess(group, member, members)))
      return DONE
    }

    case 'Stable':
      // A JoinGroup from the leader always starts a rebalance, because the leader may know of a change that is not in
      // its member metadata, such as new partitions.
      if (group.isLeader(memberId) || !hasSameProtocols) return rejoin(state, group, member, joining, why)
      joining.respond(JoinGroupResponseCodec.create(joinSuccess(group, member, [])))
      return DONE

    default:
      return reject(joining, memberId, ErrorCode.UNKNOWN_MEMBER_ID)
  }
}

function addMember(state: GroupState, group: ClassicGroup, joining: JoinAttempt, memberId: string): GroupStep {
  const { context, request, protocols } = joining
  const isInitialRebalance = group.state === 'PreparingRebalance' && group.previousState === 'Empty'
  if (isInitialRebalance) group.hasNewMember = true

  const member: ClassicMember = {
    memberId,
    groupInstanceId: request.groupInstanceId,
    clientId: context.clientId,
    clientHost: context.clientHost,
    protocolType: request.protocolType,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs,
    sessionTimeoutMs: request.sessionTimeoutMs,
    protocols,
    assignment: NO_BYTES,
    isNew: true,
    awaitingJoin: joining.respond,
    awaitingSync: undefined
  }

  group.addMember(member)
  // Limit the wait of a new member, because its client may disconnect unnoticed while the request waits.
  restartSession(state, group, member, NEW_MEMBER_JOIN_TIMEOUT_MS)
  return rebalanceOrCompleteJoin(
    state,
    group,
    `member ${memberId} is new; client reason: ${request.reason || 'not provided'}`
  )
}

function rejoin(
  state: GroupState,
  group: ClassicGroup,
  member: ClassicMember,
  joining: JoinAttempt,
  reason: string
): GroupStep {
  updateMember(group, member, joining)
  return rebalanceOrCompleteJoin(state, group, reason)
}

/**
 * A static member rejoins with a new member id. In a stable group it keeps its assignment, without a rebalance
 * (KIP-345).
 */
function replaceStaticMember(
  state: GroupState,
  group: ClassicGroup,
  joining: JoinAttempt,
  groupInstanceId: string,
  oldMemberId: string,
  newMemberId: string
): GroupStep {
  const leaderBefore = group.leaderId
  const { timers } = state.environment
  timers.cancel(sessionTimer(group.groupId, oldMemberId))
  group.pendingSyncs.delete(oldMemberId)
  const member = group.replaceStaticMember(groupInstanceId, oldMemberId, newMemberId)
  const before = {
    protocols: member.protocols,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    sessionTimeoutMs: member.sessionTimeoutMs,
    awaitingJoin: undefined
  }

  updateMember(group, member, joining)
  restartSession(state, group, member)

  if (group.state === 'CompletingRebalance') {
    // The leader may be assigning partitions to the old member id.
    return prepareRebalance(state, group, `static member ${groupInstanceId} came back as ${newMemberId}`)
  }
  if (group.state !== 'Stable') return completeJoinIfAllJoined(state, group)
  if (group.selectProtocol() !== group.protocolName) {
    return rebalanceOrCompleteJoin(state, group, `static member ${groupInstanceId} came back with other protocols`)
  }

  return {
    records: [groupMetadataRecord(group.groupId, group.toRecordValue())],
    response: undefined,
    onAppended: (errorCode) => {
      if (!state.isCurrent(group) || group.members.get(newMemberId) !== member) return

      if (errorCode === ErrorCode.NONE) {
        const canSkip = joining.context.apiVersion >= SKIP_ASSIGNMENT_VERSION
        const isLeader = canSkip && group.isLeader(newMemberId)
        group.completeJoin(member, {
          ...joinSuccess(group, member, isLeader ? group.membersForLeader() : []),
          // An older client gets the previous leader's id, because it would compute a new assignment if it saw itself
          // as the leader.
          leader: (canSkip ? group.leaderId : leaderBefore) ?? '',
          skipAssignment: isLeader
        })
        return
      }

      // The record was not written, so the old member is restored.
      group.completeJoin(member, {
        ...joinSuccess(group, member, []),
        errorCode: clientError(errorCode),
        memberId: '',
        leader: leaderBefore ?? ''
      })
      group.updateMember(member, before)
      timers.cancel(sessionTimer(group.groupId, newMemberId))
      restartSession(state, group, group.replaceStaticMember(groupInstanceId, newMemberId, oldMemberId))
    }
  }
}

function updateMember(group: ClassicGroup, member: ClassicMember, { request, protocols, respond }: JoinAttempt): void {
  // Respond to an earlier request that is still parked. The client has timed out and sent this request instead.
  group.completeJoin(member, { memberId: member.memberId, errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
  group.updateMember(member, {
    protocols,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs,
    sessionTimeoutMs: request.sessionTimeoutMs,
    awaitingJoin: respond
  })
}

function reject(joining: JoinAttempt, memberId: string, errorCode: number): GroupStep {
  joining.respond(JoinGroupResponseCodec.create({ memberId, errorCode, protocolName: null }))
  return DONE
}

/**
 * The memory that the request would add. An existing member, including a static member that rejoins, only replaces its
 * protocols.
 */
function addedBytes(group: ClassicGroup | undefined, { context, request, protocols }: JoinAttempt): number {
  const { groupId, memberId, groupInstanceId, protocolType } = request
  const member = group?.members.get(
    groupInstanceId === null ? memberId : (group.staticMemberId(groupInstanceId) ?? memberId)
  )
  if (member !== undefined) return memberBytes(groupId, { ...member, protocols }) - memberBytes(groupId, member)
  const bytes = memberBytes(groupId, { clientId: context.clientId, groupInstanceId, protocolType, protocols })

  return group?.pendingJoins.has(memberId) ? bytes - pendingMemberBytes(groupId, memberId) : bytes
}

/** Checks a memory limit. A rejection is logged, because the error code does not indicate the cause. */
function isWithinLimit(
  state: GroupState,
  { request }: JoinAttempt,
  limit: { bytes: number; bytesMax: number; subject: string }
): boolean {
  const { bytes, bytesMax, subject } = limit
  if (bytes <= bytesMax) return true
  state.log(
    'WARN',
    request.groupId,
    `refuses a member: the metadata of ${subject} would exceed ${bytesMax / 1024 ** 2} MiB`
  )
  return false
}

/** True if the request fits within the metadata limit that all groups share. */
function hasMemoryFor(state: GroupState, joining: JoinAttempt): boolean {
  const added = addedBytes(state.activeGroup(joining.request.groupId), joining)
  if (added <= 0) return true
  return (
    state.hasRoomFor(joining.request.groupId) &&
    isWithinLimit(state, joining, {
      bytes: state.allMetadataBytes + added,
      bytesMax: state.allMetadataBytesMax(joining.request.groupId),
      subject: 'all groups'
    })
  )
}

/** True if the request fits within this group's limits on metadata, pending members and members. */
function hasRoomFor(state: GroupState, group: ClassicGroup, joining: JoinAttempt): boolean {
  const { memberId } = joining.request
  const member = group.members.get(memberId)

  const added = addedBytes(group, joining)
  const limit = { bytes: group.metadataBytes + added, bytesMax: GROUP_METADATA_BYTES_MAX, subject: 'its members' }
  if (added > 0 && !isWithinLimit(state, joining, limit)) return false
  if (memberId === '' && group.pendingJoins.size >= PENDING_MEMBERS_MAX) return false

  const max = state.config.groupMembersMax
  switch (group.state) {
    case 'PreparingRebalance':
      // Only members that have rejoined count, so that the last members to rejoin are rejected if the limit was
      // lowered.
      return member?.awaitingJoin !== undefined || group.awaitingJoins < max
    case 'CompletingRebalance':
    case 'Stable':
      return member !== undefined || group.members.size < max
    default:
      return true
  }
}

/** Copies the request's protocols for the group to keep. A repeated name is ignored. */
function copyProtocols(request: JoinGroupRequest): MemberProtocol[] {
  const names = new Set<string>()
  const protocols: MemberProtocol[] = []
  for (const { name, metadata } of request.protocols) {
    if (names.has(name)) continue
    names.add(name)
    protocols.push({ name, metadata: Buffer.from(metadata) })
  }
  return protocols
}
