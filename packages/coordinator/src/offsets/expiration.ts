// Expires committed offsets, and then empty groups (offsets.retention.minutes, KIP-211). The retention period starts
// when the group becomes empty. It starts at the commit instead for the unsubscribed topics of a stable consumer group,
// and for all offsets of a group that never had members.
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { offsetTombstone } from '../group/records.ts'
import type { GroupStep } from '../group/result.ts'
import type { CommittedOffset } from './offset-store.ts'

const TIMER = 'expire groups'
/** The number of offsets that are checked in one event loop iteration. */
const SLICE_OFFSETS = 20_000

export function scheduleExpiration(state: GroupState): void {
  const { environment, config } = state
  environment.timers.schedule(TIMER, config.offsetsRetentionCheckIntervalMs, () =>
    expireSlice(state, state.groups.groupIds(), 0)
  )
}

function expireSlice(state: GroupState, groupIds: readonly string[], start: number): GroupStep {
  const records: GroupRecord[] = []
  let index = start
  let checked = 0
  for (; index < groupIds.length && checked < SLICE_OFFSETS; index++) {
    checked += 1 + (state.offsets.ofGroup(groupIds[index])?.size ?? 0)
    expireGroup(state, groupIds[index], records)
  }
  const next = index
  if (next < groupIds.length) state.environment.timers.schedule(TIMER, 0, () => expireSlice(state, groupIds, next))
  else scheduleExpiration(state)
  if (records.length > 0)
    state.environment.logger.log(
      'INFO',
      'kafka.coordinator.group',
      `expiration deletes ${records.length} offsets and groups out of ${next - start} checked groups`
    )
  return { records, response: undefined, isSplittable: true }
}

function expireGroup(state: GroupState, groupId: string, records: GroupRecord[]): void {
  const group = state.group(groupId)
  if (group === undefined) return
  let isAllExpired = true
  for (const committed of state.offsets.ofGroup(groupId)?.values() ?? []) {
    const { topic, partition } = committed
    const since = group.retentionStart(committed)
    if (since === undefined) return
    if (
      !group.isSubscribedTo(topic) &&
      isExpired(state, committed, since) &&
      !state.offsets.isUnstable(groupId, topic, partition)
    ) {
      records.push(offsetTombstone(groupId, topic, partition))
      state.metrics.offsetExpirations++
    } else {
      isAllExpired = false
    }
  }
  if (isAllExpired && group.isRemovable && !state.offsets.hasOpenTransactions(groupId)) records.push(...group.remove())
}

function isExpired(state: GroupState, committed: CommittedOffset, baseTimestamp: number): boolean {
  const { now } = state
  return committed.expireTimestampMs === -1
    ? now - baseTimestamp >= state.config.offsetsRetentionMs
    : now >= committed.expireTimestampMs
}
