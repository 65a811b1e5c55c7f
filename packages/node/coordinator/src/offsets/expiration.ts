// The periodic check that expires or renews committed offsets as retention.ts decides, and then removes empty groups.
//
// A check runs in slices, which may end within a group. Only names are carried from one slice to the next, so each
// record is decided from the state in which it is written, and a renewal cannot overwrite a newer commit.
import type { GroupState } from '../group/group-state.ts'
import { type GroupRecord, offsetCommitRecord, offsetTombstone } from '../group/records.ts'
import type { GroupStep } from '../group/result.ts'
import type { OffsetFetchRequestGroup } from '../types.ts'
import { type CommittedOffset, SLICE_OFFSETS } from './offset-store.ts'
import { OffsetRetention } from './retention.ts'

const TIMER = 'expire groups'

/** The progress of one check. */
interface Cursor {
  readonly timer: string
  readonly groupIds: readonly string[]
  groupIndex: number
  /** The keys that the current group's offsets had when the check reached the group. */
  keys: readonly string[] | undefined
  keyIndex: number
}

export function scheduleExpiration(state: GroupState): void {
  const { environment, config } = state
  environment.timers.schedule(TIMER, config.offsetsRetentionCheckIntervalMs, () =>
    startCheck(state, TIMER, state.groups.groupIds())
  )
}

/** A program that runs briefly, such as a cron job, can use its offsets between two periodic checks. */
export function renewFetchedOffsets(state: GroupState, { groupId, topics }: OffsetFetchRequestGroup): void {
  const { timers } = state.environment
  const timer = `renew offsets ${groupId}`
  const group = state.group(groupId)
  if (group === undefined || topics === null || timers.has(timer)) return

  const retention = new OffsetRetention(state, groupId, group)
  const isDue = topics.some(({ name, partitionIndexes }) =>
    partitionIndexes.some((partition) => {
      const committed = state.offsets.get(groupId, name, partition)
      return committed !== undefined && retention.isRenewalDue(committed)
    })
  )
  if (isDue) timers.schedule(timer, 0, () => startCheck(state, timer, [groupId]))
}

function startCheck(state: GroupState, timer: string, groupIds: readonly string[]): GroupStep {
  return checkSlice(state, { timer, groupIds, groupIndex: 0, keys: undefined, keyIndex: 0 })
}

function checkSlice(state: GroupState, cursor: Cursor): GroupStep {
  const { timer, groupIds } = cursor
  const records: GroupRecord[] = []
  let expiredCount = 0
  for (let room = SLICE_OFFSETS; room > 0 && cursor.groupIndex < groupIds.length;) {
    const groupId = groupIds[cursor.groupIndex]
    cursor.keys ??= [...(state.offsets.ofGroup(groupId)?.keys() ?? [])]
    const keys = cursor.keys.slice(cursor.keyIndex, cursor.keyIndex + room)
    renewOffsets(state, groupId, keys, records)
    const renewedCount = records.length
    // The members of a group that is just starting may not have subscribed to all its topics yet.
    if (timer === TIMER) expireOffsets(state, groupId, keys, records)
    expiredCount += records.length - renewedCount

    room -= 1 + keys.length
    cursor.keyIndex += keys.length
    if (cursor.keyIndex < cursor.keys.length) break
    cursor.groupIndex++
    cursor.keys = undefined
    cursor.keyIndex = 0
  }

  if (cursor.groupIndex < groupIds.length) state.environment.timers.schedule(timer, 0, () => checkSlice(state, cursor))
  else if (timer === TIMER) scheduleExpiration(state)
  if (expiredCount > 0)
    state.environment.logger.log(
      'INFO',
      'kafka.coordinator.group',
      `expiration deletes ${expiredCount} offsets and groups`
    )
  return { records, response: undefined, isSplittable: true }
}

function findOffsets(state: GroupState, groupId: string, keys: readonly string[]): CommittedOffset[] {
  const offsets = state.offsets.ofGroup(groupId)
  return keys.flatMap((key) => offsets?.get(key) ?? [])
}

function renewOffsets(state: GroupState, groupId: string, keys: readonly string[], records: GroupRecord[]): void {
  const group = state.group(groupId)
  if (group === undefined) return

  const retention = new OffsetRetention(state, groupId, group)
  const commitTimestamp = state.now
  for (const committed of findOffsets(state, groupId, keys).filter((each) => retention.isRenewalDue(each))) {
    const { topic, partition, offset, leaderEpoch, metadata, topicId, expireTimestampMs } = committed
    const expireTimestamp = expireTimestampMs === -1 ? -1 : commitTimestamp + retention.periodMs(committed)
    const value = { offset, leaderEpoch, metadata, topicId, commitTimestamp, expireTimestamp }
    records.push(offsetCommitRecord(groupId, topic, partition, value))
  }
}

/** Also removes the group, if it is removable and no offset remains. */
function expireOffsets(state: GroupState, groupId: string, keys: readonly string[], records: GroupRecord[]): void {
  const group = state.group(groupId)
  if (group === undefined) return

  const retention = new OffsetRetention(state, groupId, group)
  const expired = findOffsets(state, groupId, keys).filter((committed) => retention.leftMs(committed) <= 0)
  for (const { topic, partition } of expired) records.push(offsetTombstone(groupId, topic, partition))
  state.metrics.offsetExpirations += expired.length

  const isLast = expired.length === (state.offsets.ofGroup(groupId)?.size ?? 0)
  if (isLast && group.isRemovable && !state.offsets.hasOpenTransactions(groupId)) records.push(...group.remove())
}
