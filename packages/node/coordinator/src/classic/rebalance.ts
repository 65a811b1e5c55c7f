// The rebalance of a classic group, and its timers.
//
//   Empty or Stable → PreparingRebalance (members rejoin) → CompletingRebalance (the leader assigns) → Stable
//
// Steps return the records to write. Members learn the outcome from the responses to their waiting requests.
import { ErrorCode, type Input, type JoinGroupResponse } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import { joinTimer, sessionTimer, syncTimer } from '../group/group-state.ts'
import { groupMetadataRecord } from '../group/records.ts'
import type { GroupStep } from '../group/result.ts'
import { DONE } from '../group/result.ts'
import type { ClassicGroup, ClassicMember } from './classic-group.ts'
import { NO_BYTES } from './classic-group.ts'

export function rebalanceOrCompleteJoin(state: GroupState, group: ClassicGroup, reason: string): GroupStep {
  return group.canRebalance ? prepareRebalance(state, group, reason) : completeJoinIfAllJoined(state, group)
}

/** Starts the join phase. It completes when all members have rejoined, or after the rebalance timeout. */
export function prepareRebalance(state: GroupState, group: ClassicGroup, reason: string): GroupStep {
  if (group.state === 'CompletingRebalance') resetAssignments(state, group, ErrorCode.REBALANCE_IN_PROGRESS)
  group.pendingSyncs.clear()
  const { timers } = state.environment
  timers.cancel(syncTimer(group.groupId))

  const isInitial = group.state === 'Empty'
  group.transitionTo('PreparingRebalance', state.now)
  state.log(
    'INFO',
    group.groupId,
    `prepares to rebalance from generation ${group.generationId} (reason: ${JSON.stringify(reason)})`
  )

  if (isInitial) {
    // More members of a new group are expected soon, so one rebalance waits for them.
    const delayMs = state.config.initialRebalanceDelayMs
    const remainingMs = Math.max(group.rebalanceTimeoutMs - delayMs, 0)
    group.hasNewMember = false
    scheduleInitialRebalance(state, group, delayMs, remainingMs)
    return DONE
  }

  if (group.hasAllMembersJoined) return completeJoin(state, group)
  scheduleJoinTimeout(state, group)
  return DONE
}

/** Completes the join phase if all members have rejoined. The initial rebalance still waits for its delay. */
export function completeJoinIfAllJoined(state: GroupState, group: ClassicGroup): GroupStep {
  const canComplete =
    group.state === 'PreparingRebalance' && group.previousState !== 'Empty' && group.hasAllMembersJoined
  return canComplete ? completeJoin(state, group) : DONE
}

/**
 * Completes the join phase. Dynamic members that have not rejoined are removed, and the remaining members get a new
 * generation.
 */
export function completeJoin(state: GroupState, group: ClassicGroup): GroupStep {
  const { timers } = state.environment
  timers.cancel(joinTimer(group.groupId))

  for (const member of [...group.members.values()]) {
    if (member.awaitingJoin !== undefined || member.groupInstanceId !== null) continue
    timers.cancel(sessionTimer(group.groupId, member.memberId))
    group.removeMember(member.memberId)
    state.log('INFO', group.groupId, `member ${JSON.stringify(member.memberId)} did not join in time and is removed`)
  }

  if (!group.electJoinedLeader() && group.members.size > 0) {
    // Only static members are left, and none has rejoined. Wait until one rejoins, or until their sessions expire.
    scheduleJoinTimeout(state, group)
    return DONE
  }

  group.startNextGeneration(state.now)
  if (group.state === 'Empty') {
    state.log('INFO', group.groupId, `with generation ${group.generationId} is now empty`)
    return {
      records: [groupMetadataRecord(group.groupId, group.toRecordValue())],
      response: undefined,
      onAppended: (errorCode) => {
        if (errorCode === ErrorCode.NONE) {
          state.deactivateIfIdle(group)
        } else {
          // This is harmless: the log keeps an older generation with members, whose sessions expire after the next
          // load.
          const message = `the record of its empty generation could not be written: error code ${errorCode}`
          state.log('WARN', group.groupId, message)
        }
      }
    }
  }

  state.log('INFO', group.groupId, `has generation ${group.generationId} with ${group.members.size} members`)
  const membersForLeader = group.membersForLeader()
  for (const member of group.members.values()) {
    group.completeJoin(member, joinSuccess(group, member, group.isLeader(member.memberId) ? membersForLeader : []))
    restartSession(state, group, member)
    member.isNew = false
    group.pendingSyncs.add(member.memberId)
  }

  const { generationId } = group
  timers.schedule(syncTimer(group.groupId), group.rebalanceTimeoutMs, () => onSyncTimeout(state, group, generationId))
  return DONE
}

export function joinSuccess(
  group: ClassicGroup,
  member: ClassicMember,
  members: ReturnType<ClassicGroup['membersForLeader']>
): Input<JoinGroupResponse> {
  return {
    errorCode: ErrorCode.NONE,
    memberId: member.memberId,
    generationId: group.generationId,
    protocolType: group.protocolType ?? null,
    protocolName: group.protocolName ?? null,
    leader: group.leaderId ?? '',
    members
  }
}

/** Restarts a member's session timer after a sign of liveness. */
export function restartSession(
  state: GroupState,
  group: ClassicGroup,
  member: ClassicMember,
  timeoutMs = member.sessionTimeoutMs
): void {
  const { memberId } = member
  state.environment.timers.schedule(sessionTimer(group.groupId, memberId), timeoutMs, () =>
    onSessionTimeout(state, group, memberId)
  )
}

/** Gives every member its assignment and makes the group stable. */
export function distributeAssignments(
  state: GroupState,
  group: ClassicGroup,
  assignments: ReadonlyMap<string, Buffer>
): void {
  for (const member of group.members.values()) {
    member.assignment = assignments.get(member.memberId) ?? NO_BYTES
    const hasResponded = group.completeSync(member, {
      errorCode: ErrorCode.NONE,
      protocolType: group.protocolType ?? null,
      protocolName: group.protocolName ?? null,
      assignment: member.assignment
    })
    // A session timeout is ignored while the member's request is parked, so the timer must be restarted.
    if (hasResponded) restartSession(state, group, member)
  }

  group.transitionTo('Stable', state.now)
  state.metrics.completedRebalances++
}

/** Discards the assignment of the unfinished rebalance. */
export function resetAssignments(state: GroupState, group: ClassicGroup, errorCode: number): void {
  for (const member of group.members.values()) {
    member.assignment = NO_BYTES
    if (group.completeSync(member, { errorCode })) restartSession(state, group, member)
  }
}

/** Removes a member and continues without it. */
export function removeMember(state: GroupState, group: ClassicGroup, member: ClassicMember, reason: string): GroupStep {
  evictMember(group, member)
  switch (group.state) {
    case 'Stable':
    case 'CompletingRebalance':
      return rebalanceOrCompleteJoin(state, group, reason)
    case 'PreparingRebalance':
      return group.hasAllMembersJoined ? completeJoin(state, group) : DONE
    default:
      return DONE
  }
}

/** Removes the member, and fails its waiting requests so that a live consumer joins again. */
export function evictMember(group: ClassicGroup, member: ClassicMember): void {
  group.completeJoin(member, { memberId: '', errorCode: ErrorCode.UNKNOWN_MEMBER_ID })
  group.completeSync(member, { errorCode: ErrorCode.UNKNOWN_MEMBER_ID })
  group.removeMember(member.memberId)
}

/** Removes a member whose session has expired, or a pending member that never joined. */
export function onSessionTimeout(state: GroupState, group: ClassicGroup, memberId: string): GroupStep {
  if (!state.isCurrent(group)) return DONE
  if (group.pendingJoins.has(memberId)) {
    group.removeMember(memberId)
    state.log('INFO', group.groupId, `pending member ${JSON.stringify(memberId)} did not join in time`)
    if (group.state === 'PreparingRebalance' && group.hasAllMembersJoined) return completeJoin(state, group)
    state.deactivateIfIdle(group)
    return DONE
  }

  const member = group.members.get(memberId)
  if (member === undefined) return DONE
  // A member with a parked request counts as alive, unless it is new: see `addMember` in join.ts.
  const isWaiting = member.awaitingJoin !== undefined || member.awaitingSync !== undefined
  if (isWaiting && !member.isNew) return DONE

  state.log('INFO', group.groupId, `the session of member ${JSON.stringify(memberId)} expired`)
  return removeMember(state, group, member, `the session of member ${memberId} expired`)
}

/** Removes the members that did not send SyncGroup in time, and rebalances without them. */
function onSyncTimeout(state: GroupState, group: ClassicGroup, generationId: number): GroupStep {
  const isStale = !state.isCurrent(group) || group.generationId !== generationId
  const awaitsSyncs = (group.state === 'CompletingRebalance' || group.state === 'Stable') && group.pendingSyncs.size > 0
  if (isStale || !awaitsSyncs) return DONE

  const missing = [...group.pendingSyncs]
  for (const memberId of missing) {
    state.environment.timers.cancel(sessionTimer(group.groupId, memberId))
    group.removeMember(memberId)
  }
  return prepareRebalance(state, group, `${missing.length} members did not send SyncGroup in time`)
}

function scheduleJoinTimeout(state: GroupState, group: ClassicGroup): void {
  state.environment.timers.schedule(joinTimer(group.groupId), group.rebalanceTimeoutMs, () =>
    onJoinTimeout(state, group)
  )
}

function onJoinTimeout(state: GroupState, group: ClassicGroup): GroupStep {
  return state.isCurrent(group) && group.state === 'PreparingRebalance' ? completeJoin(state, group) : DONE
}

/**
 * Waits `delayMs` for more members to join a new group. Repeats the wait while members keep joining, for at most
 * `remainingMs`.
 */
function scheduleInitialRebalance(state: GroupState, group: ClassicGroup, delayMs: number, remainingMs: number): void {
  state.environment.timers.schedule(joinTimer(group.groupId), delayMs, () => {
    if (!state.isCurrent(group) || group.state !== 'PreparingRebalance') return DONE
    if (!group.hasNewMember || remainingMs === 0) return completeJoin(state, group)

    group.hasNewMember = false
    const nextDelayMs = Math.min(state.config.initialRebalanceDelayMs, remainingMs)
    scheduleInitialRebalance(state, group, nextDelayMs, Math.max(remainingMs - delayMs, 0))
    return DONE
  })
}
