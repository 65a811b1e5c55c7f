// Expires committed offsets, and then empty groups (offsets.retention.minutes, KIP-211). The retention period starts
// when the group becomes empty. It starts at the commit instead for the unsubscribed topics of a stable consumer group,
// and for all offsets of a group that never had members. The progress of a replay lasts as long as its topic, because
// without it the next replay would repeat every dead letter.
//
// A check runs in slices, which may end within a group. Only names are carried from one slice to the next, so each
// deletion is decided from the state in which it is written.
import { isReplayProgressGroup } from '@odradek/base'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { offsetTombstone } from '../group/records.ts'
import type { GroupStep } from '../group/result.ts'
import { presentTopicFilter } from './fetch.ts'
import { type CommittedOffset, SLICE_OFFSETS } from './offset-store.ts'

const TIMER = 'expire groups'

/** The progress of one check. */
interface Cursor {
  readonly groupIds: readonly string[]
  groupIndex: number
  /** The keys that the current group's offsets had when the check reached the group. */
  keys: readonly string[] | undefined
  keyIndex: number
}

export function scheduleExpiration(state: GroupState): void {
  const { environment, config } = state
  environment.timers.schedule(TIMER, config.offsetsRetentionCheckIntervalMs, () =>
    expireSlice(state, { groupIds: state.groups.groupIds(), groupIndex: 0, keys: undefined, keyIndex: 0 })
  )
}

function expireSlice(state: GroupState, cursor: Cursor): GroupStep {
  const { groupIds } = cursor
  const records: GroupRecord[] = []
  for (let room = SLICE_OFFSETS; room > 0 && cursor.groupIndex < groupIds.length; ) {
    const groupId = groupIds[cursor.groupIndex]
    cursor.keys ??= [...(state.offsets.ofGroup(groupId)?.keys() ?? [])]
    const keys = cursor.keys.slice(cursor.keyIndex, cursor.keyIndex + room)
    expireOffsets(state, groupId, keys, records)

    room -= 1 + keys.length
    cursor.keyIndex += keys.length
    if (cursor.keyIndex < cursor.keys.length) break
    cursor.groupIndex++
    cursor.keys = undefined
    cursor.keyIndex = 0
  }

  if (cursor.groupIndex < groupIds.length) state.environment.timers.schedule(TIMER, 0, () => expireSlice(state, cursor))
  else scheduleExpiration(state)
  if (records.length > 0)
    state.environment.logger.log(
      'INFO',
      'kafka.coordinator.group',
      `expiration deletes ${records.length} offsets and groups`
    )
  return { records, response: undefined, isSplittable: true }
}

/** Also removes the group, if it is removable and no offset remains. */
function expireOffsets(state: GroupState, groupId: string, keys: readonly string[], records: GroupRecord[]): void {
  const group = state.group(groupId)
  if (group === undefined) return
  const offsets = state.offsets.ofGroup(groupId)
  let remaining = offsets?.size ?? 0
  for (const key of keys) {
    const committed = offsets?.get(key)
    if (committed === undefined) continue
    const { topic, partition } = committed
    const since = group.retentionStart(committed)
    if (since === undefined) return
    if (
      isExpired(state, committed, since) &&
      !(isReplayProgressGroup(groupId) && hasTopic(state, committed)) &&
      !group.isSubscribedTo(topic) &&
      !state.offsets.isUnstable(groupId, topic, partition)
    ) {
      records.push(offsetTombstone(groupId, topic, partition))
      state.metrics.offsetExpirations++
      remaining--
    }
  }
  if (remaining === 0 && group.isRemovable && !state.offsets.hasOpenTransactions(groupId))
    records.push(...group.remove())
}

/** The deletion of a topic misses its offsets if their coordinator is loading at the time. */
function hasTopic(state: GroupState, committed: CommittedOffset): boolean {
  return state.image().topicIds.has(committed.topic) && presentTopicFilter(state)(committed)
}

function isExpired(state: GroupState, committed: CommittedOffset, baseTimestamp: number): boolean {
  const { now } = state
  return committed.expireTimestampMs === -1
    ? now - baseTimestamp >= state.config.offsetsRetentionMs
    : now >= committed.expireTimestampMs
}
