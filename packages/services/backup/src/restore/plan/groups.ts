// Plans the committed offsets. A restored group may receive a record again, but never skips one.
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC } from '@odradek/base'
import type { ShareSnapshotValue } from '@odradek/protocol'
import type { Position } from '../../archive/manifest.ts'
import { type Brokers, DEFAULT_FACTOR, GROUPS_FACTOR } from './brokers.ts'
import type { Context } from './context.ts'
import type { LogToRestore } from './roll-forward.ts'
import { isQueue, type Target } from './targets.ts'

/** A share group's delivery state for the records after its start offset. */
export type Deliveries = Pick<ShareSnapshotValue, 'stateBatches' | 'deliveryCompleteCount'>

export interface GroupPosition extends Position {
  /** Set for a share group. */
  readonly deliveries?: Deliveries
  /** Why the group may have been further ahead. */
  readonly doubt?: 'compacted' | 'startOnly'
  readonly isTransactional?: boolean
}

export interface CurrentGroups {
  readonly byName: ReadonlyMap<string, { readonly hasMembers: boolean; readonly isShared: boolean }>
  readonly mayWriteDeliveries: boolean
}

export const NO_DELIVERIES: Deliveries = { stateBatches: [], deliveryCompleteCount: 0 }

export const isShared = ({ deliveries }: GroupPosition): boolean => deliveries !== undefined
export const hasDeliveries = ({ deliveries }: GroupPosition): boolean => Boolean(deliveries?.stateBatches.length)

/** The delivery states ACKNOWLEDGED and ARCHIVED. */
const FINAL_STATES = [2, 4]

export function isAcknowledged(position: GroupPosition | undefined, offset: number): boolean {
  const { stateBatches } = position?.deliveries ?? NO_DELIVERIES
  return (
    offset < (position?.offset ?? 0) ||
    stateBatches.some(
      ({ firstOffset, lastOffset, deliveryState }) =>
        firstOffset <= offset && offset <= lastOffset && FINAL_STATES.includes(deliveryState)
    )
  )
}

/**
 * Whether the topic is restored as a copy and the group reads the original, so the group does not depend on the
 * restore.
 */
export const readsOriginalTopic = (group: string, target: Target): boolean =>
  target.name !== target.source.topic.name && !(isQueue(target) && group === target.name)

/** The position to commit, if any. */
export function planPosition(
  { options, findings }: Context,
  saved: GroupPosition,
  { target, log, groups }: { target: Target; log: LogToRestore; groups: CurrentGroups }
): GroupPosition | undefined {
  const topic = target.name
  const group = isQueue(target) && isShared(saved) && saved.group === saved.topic ? topic : saved.group
  if (options.skippedGroups?.some((name) => name === group || name === saved.group)) return undefined

  // A coordinator accepts offsets from a non-member only for an empty group of the same type.
  const current = groups.byName.get(group)
  if (current !== undefined && (current.hasMembers || current.isShared !== isShared(saved))) {
    if (readsOriginalTopic(group, target))
      findings.push({ code: 'SKIPPED', subject: `group ${group}`, cause: 'active' })
    else findings.push({ code: 'GROUP_IN_USE', group, cause: current.hasMembers ? 'members' : 'type' })
    return undefined
  }

  // An exactly-once application would produce duplicates of results that are also restored.
  const isForbidden = hasDeliveries(saved) && !groups.mayWriteDeliveries
  const cause = saved.doubt ?? (isForbidden ? 'permission' : undefined)
  if (cause && saved.isTransactional && !readsOriginalTopic(group, target))
    findings.push({ code: 'OFFSETS_MISSING', group })
  else if (cause) findings.push({ code: 'GROUP_REPEATS', group, topic, cause })

  // An offset outside of the restored log would make the group skip records.
  const mayPrecedeLog = saved.doubt !== undefined || log.findings.length > 0
  const lowest = mayPrecedeLog && !hasDeliveries(saved) ? log.startOffset : 0
  const offset = Math.min(Math.max(saved.offset, lowest), log.endsEarly ? log.endOffset : Infinity)
  const deliveries = saved.deliveries && (isForbidden || log.endsEarly ? NO_DELIVERIES : saved.deliveries)
  return { ...saved, group, topic, offset, deliveries }
}

/** A coordinator creates its topic on first use, which fails while too few brokers are running. */
export function checkCoordinators(
  { cluster, findings }: Context,
  positions: readonly GroupPosition[],
  brokers: Brokers
) {
  const check = (subject: string, setting: string): void => {
    const needed = brokers.highest(DEFAULT_FACTOR) || brokers.highest(setting)
    if (cluster.topicIds.has(subject) || needed <= brokers.count) return
    findings.push({ code: 'CLUSTER_TOO_SMALL', subject, unit: 'running brokers', needed, available: brokers.count })
  }

  if (positions.length > 0) check(GROUP_METADATA_TOPIC, GROUPS_FACTOR)
  if (positions.some(isShared)) check(SHARE_STATE_TOPIC, 'share.coordinator.state.topic.replication.factor')
}
