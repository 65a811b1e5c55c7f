// The epochs of a consumer group: a new epoch when subscriptions or topics have changed, the target assignment for that
// epoch, and the removal of members. Only state that can be recomputed is kept outside the log, such as the time of the
// last metadata check.

import type { MetadataImage } from '@odradek/metadata'
import { ConsumerGroupMetadataValue, ErrorCode } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import { revocationTimer, sessionTimer } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { DONE, type GroupStep } from '../group/result.ts'
import { isSameList } from '../group/topic-lists.ts'
import { cancelTimers } from './cancel-timers.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import { downgrade } from './downgrade.ts'
import { memberTombstones } from './identity.ts'
import { type ConsumerMember, MemberState, type Partitions } from './member.ts'
import { type ConsumerGroupRecord, consumerRecord } from './records.ts'
import { RegexMatch } from './regex.ts'
import { assignTarget, chosenAssignor, findAssignor, targetEpochRecord } from './target.ts'
import { SubscribedTopics } from './topics.ts'

/** The shortest interval at which a regular expression is matched against new topics. */
const REGEX_INTERVAL_MS = 10_000

interface Change {
  /** The member after the change. */
  readonly member: ConsumerMember
  /** The id of the member that this member replaces. */
  readonly replaces: string | undefined
  readonly hasNewTopics: boolean
  /** True when the change makes the group prefer another assignor. */
  readonly hasNewAssignor: boolean
  /** A regex subscription matches only the topics that its sender is authorized to describe. */
  readonly maySee: ((topic: string) => boolean) | undefined
  /** The change adds its records here. */
  readonly records: GroupRecord[]
}

export function beginEpoch(
  state: GroupState,
  group: ConsumerGroup,
  topics: SubscribedTopics,
  change: Change
): { targetEpoch: number; target: Partitions } {
  const { member, replaces, records } = change
  const { now } = state
  const { image } = topics
  const targetAssignment = (memberId: string): Partitions =>
    group.targetAssignment(memberId === member.memberId ? (replaces ?? memberId) : memberId)

  const isChanged = change.hasNewTopics || change.hasNewAssignor
  const isCurrent = !isChanged && state.metadataCache.isCurrent(group, image)
  // Most heartbeats return here, so their cost does not depend on the number of members.
  if (isCurrent && (group.epoch === group.targetEpoch || !mayAssign(state, group)))
    return { targetEpoch: group.targetEpoch, target: targetAssignment(member.memberId) }

  const members = [...group.members.values()].filter(
    ({ memberId }) => memberId !== member.memberId && memberId !== replaces
  )
  members.push(member)

  let { epoch } = group
  if (!isCurrent) {
    const metadataHash = topics.hash(members)
    if (isChanged || metadataHash !== group.metadataHash) {
      epoch++
      records.push(groupRecord(group.groupId, epoch, metadataHash))
      state.metrics.rebalances.consumer++
    }
    state.metadataCache.note(group, image, { epoch, metadataHash })
  }

  const { assignors } = state.consumerSettings(group.groupId)
  if (epoch === group.targetEpoch || !mayAssign(state, group))
    return { targetEpoch: group.targetEpoch, target: targetAssignment(member.memberId) }

  const assignor = findAssignor(chosenAssignor(members, assignors)) ?? findAssignor('uniform')
  if (assignor === undefined) return { targetEpoch: group.targetEpoch, target: targetAssignment(member.memberId) }
  const assigned = assignTarget({ group, members, targetAssignment, epoch, assignor, topics, now })
  records.push(...assigned.records)
  return { targetEpoch: epoch, target: assigned.targetAssignment(member.memberId) }
}

/** Returns false while the group's assignment interval has not elapsed. */
export function mayAssign(state: GroupState, group: ConsumerGroup): boolean {
  return state.assignmentAgeMs(group) >= state.consumerSettings(group.groupId).assignmentIntervalMs
}

/**
 * Resolves the subscribed topics. Regular expressions are matched again after topics or ACLs were created or deleted.
 * If matching takes more than one event loop iteration, a later heartbeat uses the result.
 */
export function resolveTopics(
  state: GroupState,
  group: ConsumerGroup,
  { member, hasNewTopics, maySee, records }: Change
): SubscribedTopics {
  const { regex } = member
  const image = state.image()
  const known = (of: string): readonly string[] | undefined => group.regexes.get(of)?.topics
  const isNew = hasNewTopics && !group.regexes.has(regex)
  const isWanted = regex !== '' && (isNew || isDue(state, group, image, regex))
  // A match in progress is not restarted, or a slow match would never finish.
  if (!isWanted || state.environment.timers.has(matchTimer(group.groupId, regex)))
    return new SubscribedTopics(state, group, known)
  const match = new RegexMatch(regex, image, maySee)
  state.metadataCache.recordRegexMatch(group, regex, image, state.environment.monotonicMs())
  if (!match.advance()) {
    continueMatch(state, group.groupId, match)
    return new SubscribedTopics(state, group, known)
  }
  const stored = known(regex)
  if (stored !== undefined && isSameList(stored, match.topics)) return new SubscribedTopics(state, group, known)
  records.push(match.record(group.groupId, state.now))
  state.metadataCache.forget(group)
  return new SubscribedTopics(state, group, (of) => (of === regex ? match.topics : known(of)))
}

function isDue(state: GroupState, group: ConsumerGroup, image: MetadataImage, regex: string): boolean {
  const last = state.metadataCache.lastMatch(group, regex)
  if (last === undefined) return true
  const isStale = last.topicIds !== image.topicIds || last.acls !== image.acls || !group.regexes.has(regex)
  return (
    state.environment.monotonicMs() - last.atMs >= (isStale ? REGEX_INTERVAL_MS : state.config.consumer.regexRefreshMs)
  )
}

function matchTimer(groupId: string, regex: string): string {
  return `regex ${groupId.length} ${groupId} ${regex}`
}

function continueMatch(state: GroupState, groupId: string, match: RegexMatch): void {
  state.environment.timers.schedule(matchTimer(groupId, match.regex), 0, () => {
    const group = state.groups.get(groupId)
    if (group?.type !== 'consumer' || ![...group.members.values()].some(({ regex }) => regex === match.regex))
      return DONE
    if (!match.advance()) {
      continueMatch(state, groupId, match)
      return DONE
    }
    // Makes the next heartbeat check the topics again and start a new epoch.
    state.metadataCache.forget(group)
    return { records: [match.record(groupId, state.now)], response: undefined }
  })
}

/**
 * Removes members and starts a new epoch for the remaining members. The sessions continue until the removal is written,
 * because the append may fail.
 */
export function removeMembers(state: GroupState, group: ConsumerGroup, leaving: readonly ConsumerMember[]): GroupStep {
  const { groupId } = group
  const ids = new Set(leaving.map(({ memberId }) => memberId))
  const others = [...group.members.values()].filter(({ memberId }) => !ids.has(memberId))
  const onAppended = (errorCode: number): void => {
    for (const member of leaving) {
      if (errorCode !== ErrorCode.NONE) scheduleSession(state, groupId, member)
      else if (!state.hasMember(groupId, member.memberId)) cancelTimers(state, groupId, member.memberId)
    }
  }

  const downgraded = downgrade(state, group, others, { needsRebalance: true })
  if (downgraded !== undefined) {
    const { onAppended: rebalance } = downgraded
    return {
      ...downgraded,
      onAppended: (errorCode) => {
        onAppended(errorCode)
        rebalance?.(errorCode)
      }
    }
  }

  const records: GroupRecord[] = leaving.flatMap(({ memberId }) => memberTombstones(groupId, memberId))
  records.push(...unusedRegexes(group, others))
  const topics = new SubscribedTopics(state, group, (regex) => group.regexes.get(regex)?.topics)
  records.push(groupRecord(groupId, group.epoch + 1, topics.hash(others)))
  // An empty group has nothing to assign, and its next member does not wait for the assignment interval.
  if (others.length === 0 && topics.image.hasKafka44Rules) records.push(targetEpochRecord(groupId, group.epoch + 1, 0))
  return { records, response: undefined, onAppended }
}

/** Returns tombstones for the regular expressions that none of these members uses. */
export function unusedRegexes(group: ConsumerGroup, members: readonly ConsumerMember[]): ConsumerGroupRecord[] {
  const used = new Set(members.map(({ regex }) => regex))
  return [...group.regexes.keys()].flatMap((regex) =>
    used.has(regex) ? [] : [consumerRecord('regex', group.groupId, regex, null)]
  )
}

export function groupRecord(groupId: string, epoch: number, metadataHash: bigint): ConsumerGroupRecord {
  return consumerRecord('group', groupId, '', ConsumerGroupMetadataValue.create({ epoch, metadataHash }))
}

// ---- timers

export function scheduleSession(state: GroupState, groupId: string, { memberId, classic }: ConsumerMember): void {
  const sessionTimeoutMs = classic?.sessionTimeoutMs ?? state.consumerSettings(groupId).sessionTimeoutMs
  state.environment.timers.schedule(sessionTimer(groupId, memberId), sessionTimeoutMs, () =>
    fenceMember(state, groupId, memberId, 'its session expired', () => true)
  )
}

/**
 * A member that does not revoke its partitions within its rebalance timeout is removed, because it blocks the others.
 */
export function scheduleRevocation(state: GroupState, groupId: string, member: ConsumerMember): void {
  const { timers } = state.environment
  const key = revocationTimer(groupId, member.memberId)
  if (member.state !== MemberState.UNREVOKED_PARTITIONS) {
    timers.cancel(key)
    return
  }
  timers.schedule(key, member.rebalanceTimeoutMs, () => {
    const step = fenceMember(
      state,
      groupId,
      member.memberId,
      'it did not revoke its partitions in time',
      ({ epoch, state: now }) => epoch === member.epoch && now === member.state
    )
    // The append of the removal may fail, and the member's heartbeats would keep its session alive, so re-arm the
    // timer.
    if (step !== DONE) scheduleRevocation(state, groupId, member)
    return step
  })
}

/** Starts new sessions after a load, because the last heartbeat of each member is unknown. */
export function resumeMembers(state: GroupState, group: ConsumerGroup): void {
  for (const member of group.members.values()) {
    scheduleSession(state, group.groupId, member)
    scheduleRevocation(state, group.groupId, member)
  }
}

/** Removes a classic member whose next JoinGroup or SyncGroup does not come in time, because it blocks the others. */
export function scheduleRejoin(
  state: GroupState,
  groupId: string,
  { memberId, epoch, rebalanceTimeoutMs }: ConsumerMember
): void {
  const key = revocationTimer(groupId, memberId)
  if (state.environment.timers.has(key)) return
  state.environment.timers.schedule(key, rebalanceTimeoutMs, () =>
    fenceMember(state, groupId, memberId, 'it did not rebalance in time', (member) => member.epoch === epoch)
  )
}

function fenceMember(
  state: GroupState,
  groupId: string,
  memberId: string,
  reason: string,
  isStillDue: (member: ConsumerMember) => boolean
): GroupStep {
  const group = state.groups.get(groupId)
  const member = group?.type === 'consumer' ? group.members.get(memberId) : undefined
  if (group?.type !== 'consumer' || member === undefined || !isStillDue(member)) return DONE
  state.log('INFO', groupId, `member ${JSON.stringify(memberId)} is removed: ${reason}`)
  return removeMembers(state, group, [member])
}
