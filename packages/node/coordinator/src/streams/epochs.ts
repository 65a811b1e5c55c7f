// The epochs of a streams group: a new epoch after a change, the task assignment for that epoch, and the removal of
// members.
import {
  ErrorCode,
  StreamsGroupMetadataValue,
  StreamsGroupTargetAssignmentMemberValue,
  StreamsGroupTargetAssignmentMetadataValue,
  type StreamsGroupTopologyValue
} from '@odradek/protocol'
import { holdsSame, type Partitions } from '../consumer/member.ts'
import { SubscribedTopics } from '../consumer/topics.ts'
import { type GroupState, revocationTimer, sessionTimer } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { DONE, type GroupStep } from '../group/result.ts'
import { isRevoking, type StreamsMember } from './member.ts'
import { type StreamsGroupRecord, streamsRecord } from './records.ts'
import { type AssignedStreamsMember, assignTasks } from './sticky-assignor.ts'
import { type AssignmentConfigs, memberTombstones, type StreamsGroup } from './streams-group.ts'
import { listTasks, NO_TASKS } from './tasks.ts'
import type { ConfiguredTopology } from './topology.ts'

const NOT_VALIDATED = -1

interface Change {
  readonly topology: StreamsGroupTopologyValue
  readonly configured: ConfiguredTopology
  /** True when the member is new, or has changed its data. */
  readonly isChanged: boolean
  /** The change adds its records here. */
  readonly records: GroupRecord[]
}

/** Returns the group's resulting epoch. */
export function beginEpoch(
  state: GroupState,
  group: StreamsGroup,
  { topology, configured, isChanged, records }: Change
): number {
  const { groupId, basis } = group
  const image = state.image()
  const validatedTopologyEpoch = configured.problem === undefined ? topology.epoch : NOT_VALIDATED
  const assignmentConfigs = readAssignmentConfigs(state, groupId)
  const isOther =
    validatedTopologyEpoch !== basis.validatedTopologyEpoch ||
    !isSameConfigs(assignmentConfigs, basis.assignmentConfigs)
  if (!isChanged && !isOther && state.metadataCache.isCurrent(group, image)) return group.epoch
  const { topics } = state.streams.of(group).topicsOf(topology)
  const metadataHash = new SubscribedTopics(state, group).hash([{ topics, regex: '' }])
  const hasMoved = isChanged || isOther || metadataHash !== group.metadataHash
  const epoch = hasMoved ? group.epoch + 1 : group.epoch
  if (hasMoved) {
    const value = {
      epoch,
      metadataHash,
      validatedTopologyEpoch,
      lastAssignmentConfigs: assignmentConfigs,
      ...basis.descriptionEpochs
    }
    records.push(streamsRecord('group', groupId, '', StreamsGroupMetadataValue.create(value)))
    state.metrics.rebalances.streams++
  }
  state.metadataCache.note(group, image, { epoch, metadataHash })
  return epoch
}

/** Settings that affect the assignment of tasks: a changed value starts a new epoch. */
function readAssignmentConfigs(state: GroupState, groupId: string): AssignmentConfigs {
  const { standbyReplicas, rackAwareTags } = state.streamsSettings(groupId)
  const configs = [{ key: 'num.standby.replicas', value: String(standbyReplicas) }]
  if (rackAwareTags.length > 0) configs.push({ key: 'rack.aware.assignment.tags', value: rackAwareTags.join(',') })
  return configs
}

/** Ignores the order, because Apache Kafka stores these configs in hash map order. */
function isSameConfigs(a: AssignmentConfigs, b: AssignmentConfigs): boolean {
  return (
    a.length === b.length && a.every(({ key, value }) => b.some((other) => other.key === key && other.value === value))
  )
}

interface AssignOptions {
  /** The member after the change. */
  readonly member: StreamsMember
  /**
   * The member id that is stored in the group. It differs from the member's id while a static member is being replaced.
   */
  readonly storedId: string
  readonly configured: ConfiguredTopology
  readonly epoch: number
  /** The assignment adds its records here. */
  readonly records: GroupRecord[]
}

interface Assigned {
  readonly targetEpoch: number
  /** The assignment of the member. */
  readonly target: Partitions
  /** The reason why no tasks are assigned yet. */
  readonly delay?: string
}

export function assign(
  state: GroupState,
  group: StreamsGroup,
  { member, storedId, configured, epoch, records }: AssignOptions
): Assigned {
  const { groupId, targetEpoch } = group
  const { timers } = state.environment
  const { initialDelayMs, assignmentIntervalMs } = state.streamsSettings(groupId)
  if (group.isEmpty() && initialDelayMs > 0 && !timers.has(delayTimer(groupId)))
    timers.schedule(delayTimer(groupId), initialDelayMs, () => assignDelayed(state, groupId))
  if (timers.has(delayTimer(groupId)))
    return { targetEpoch, target: NO_TASKS, delay: 'More members are expected to join.' }
  if (epoch === targetEpoch) return { targetEpoch, target: group.targetAssignment(storedId) }
  if (state.assignmentAgeMs(group) < assignmentIntervalMs)
    return { targetEpoch, target: group.targetAssignment(storedId), delay: 'Tasks were assigned a moment ago.' }
  const others = group.membersExcept(member.memberId, storedId).map((other) => assignable(state, group, other))
  const own = { ...assignable(state, group, member), current: group.targetAssignment(storedId) }
  const assignment = newAssignment(state, group, [...others, own], configured)
  records.push(...assignmentRecords(state, group, epoch, assignment))
  return { targetEpoch: epoch, target: assignment.get(member.memberId) ?? NO_TASKS }
}

/** Computes the first assignment when the initial rebalance delay has elapsed. */
function assignDelayed(state: GroupState, groupId: string): GroupStep {
  const group = state.groups.get(groupId)
  if (group?.type !== 'streams' || group.isEmpty() || group.topology === undefined || group.epoch <= group.targetEpoch)
    return DONE
  const configured = state.streams.of(group).configure(group.topology, state.image())
  const members = Array.from(group.members.values(), (member) => assignable(state, group, member))
  const assignment = newAssignment(state, group, members, configured)
  return { records: assignmentRecords(state, group, group.epoch, assignment), response: undefined }
}

function assignable(
  state: GroupState,
  group: StreamsGroup,
  { memberId, profile }: StreamsMember
): AssignedStreamsMember {
  const { taskOffsets } = state.streams.taskOffsets.get(group.groupId, memberId)
  return { memberId, processId: profile.processId, current: group.targetAssignment(memberId), taskOffsets }
}

function newAssignment(
  state: GroupState,
  group: StreamsGroup,
  members: readonly AssignedStreamsMember[],
  { subtopologies, problem }: ConfiguredTopology
): ReadonlyMap<string, Partitions> {
  if (subtopologies === undefined || problem !== undefined)
    return new Map(members.map(({ memberId }) => [memberId, NO_TASKS]))
  return assignTasks({
    members,
    subtopologies,
    standbyReplicas: state.streamsSettings(group.groupId).standbyReplicas
  })
}

function assignmentRecords(
  state: GroupState,
  group: StreamsGroup,
  assignmentEpoch: number,
  assignment: ReadonlyMap<string, Partitions>
): StreamsGroupRecord[] {
  const { groupId } = group
  const records: StreamsGroupRecord[] = []
  for (const [memberId, tasks] of assignment) {
    if (group.targets.has(memberId) && holdsSame(tasks, group.targetAssignment(memberId))) continue
    records.push(streamsRecord('target', groupId, memberId, targetValue(tasks)))
  }
  const value = StreamsGroupTargetAssignmentMetadataValue.create({ assignmentEpoch, assignmentTimestamp: state.now })
  records.push(streamsRecord('targetEpoch', groupId, '', value))
  return records
}

export function targetValue(tasks: Partitions): StreamsGroupTargetAssignmentMemberValue {
  return StreamsGroupTargetAssignmentMemberValue.create({
    activeTasks: listTasks(tasks, 'active'),
    standbyTasks: listTasks(tasks, 'standby'),
    warmupTasks: listTasks(tasks, 'warmup')
  })
}

/** The member's session continues until its removal is written, because the append may fail. */
export function removeMember(state: GroupState, group: StreamsGroup, memberId: string): GroupStep {
  const { groupId, metadataHash, basis } = group
  const value = StreamsGroupMetadataValue.create({
    epoch: group.epoch + 1,
    metadataHash,
    validatedTopologyEpoch: basis.validatedTopologyEpoch,
    lastAssignmentConfigs: basis.assignmentConfigs,
    ...basis.descriptionEpochs
  })
  const records = [...memberTombstones(groupId, memberId), streamsRecord('group', groupId, '', value)]
  // An empty group has nothing to assign, and its next member does not wait for the assignment interval.
  const assigned = StreamsGroupTargetAssignmentMetadataValue.create({ assignmentEpoch: value.epoch })
  if (group.members.size === 1) records.push(streamsRecord('targetEpoch', groupId, '', assigned))
  return {
    records,
    response: undefined,
    onAppended: (errorCode) => {
      if (errorCode !== ErrorCode.NONE) scheduleSession(state, groupId, memberId)
      else if (!state.hasMember(groupId, memberId)) {
        forgetMember(state, groupId, memberId)
        if (group.isEmpty()) state.streams.of(group).shutdownRequester = undefined
      }
    }
  }
}

// ---- timers

export const delayTimer = (groupId: string): string => `streams delay ${groupId}`

export function scheduleSession(state: GroupState, groupId: string, memberId: string): void {
  state.environment.timers.schedule(
    sessionTimer(groupId, memberId),
    state.streamsSettings(groupId).sessionTimeoutMs,
    () => fenceMember(state, groupId, memberId, 'its session expired')
  )
}

/** A member that does not revoke its tasks within its rebalance timeout is removed, because it blocks the others. */
export function scheduleRevocation(state: GroupState, groupId: string, member: StreamsMember): void {
  const { timers } = state.environment
  const { memberId, epoch, profile } = member
  const key = revocationTimer(groupId, memberId)
  if (!isRevoking(member)) {
    timers.cancel(key)
    return
  }
  timers.schedule(key, profile.rebalanceTimeoutMs, () => {
    const step = fenceMember(
      state,
      groupId,
      memberId,
      'it did not revoke its tasks in time',
      (now) => isRevoking(now) && now.epoch === epoch
    )
    // The append of the removal may fail, and the member's heartbeats would keep its session alive, so re-arm the
    // timer.
    if (step !== DONE) scheduleRevocation(state, groupId, member)
    return step
  })
}

/** Starts new sessions after a load, because the last heartbeat of each member is unknown. */
export function resumeStreamsMembers(state: GroupState, group: StreamsGroup): void {
  for (const member of group.members.values()) {
    scheduleSession(state, group.groupId, member.memberId)
    scheduleRevocation(state, group.groupId, member)
  }
}

/** Drops the member's in-memory state: its timers and its reported task offsets. */
export function forgetMember(state: GroupState, groupId: string, memberId: string): void {
  state.streams.taskOffsets.delete(groupId, memberId)
  state.environment.timers.cancel(revocationTimer(groupId, memberId))
  state.environment.timers.cancel(sessionTimer(groupId, memberId))
}

function fenceMember(
  state: GroupState,
  groupId: string,
  memberId: string,
  reason: string,
  isStillDue: (member: StreamsMember) => boolean = () => true
): GroupStep {
  const group = state.groups.get(groupId)
  const member = group?.type === 'streams' ? group.members.get(memberId) : undefined
  // The member may not exist because the append of its first records failed.
  if (member === undefined) state.streams.taskOffsets.delete(groupId, memberId)
  if (group?.type !== 'streams' || member === undefined || !isStillDue(member)) return DONE
  state.log('INFO', groupId, `member ${JSON.stringify(memberId)} is removed: ${reason}`)
  return removeMember(state, group, memberId)
}
