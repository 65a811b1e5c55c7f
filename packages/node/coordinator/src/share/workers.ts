// Members that identify themselves as workers (docs/queues/workers.md) read all partitions of their topics. With the
// assignor's split, the jobs in a busy or dead worker's partitions would wait while other workers are idle.
//
// Only the member's current assignment differs from Apache Kafka's. The target assignment is still the assignor's.
import type { Uuid } from '@odradek/base'
import { holdsSame } from '../consumer/member.ts'
import type { SubscribedTopics } from '../consumer/topics.ts'
import type { GroupState } from '../group/group-state.ts'
import type { ShareGroup, ShareMember } from './share-group.ts'

const SHORT_INTERVAL_MS_MIN = 10

/**
 * Assigns every initialized partition of the member's topics. Returns the same object if the member already has them.
 */
export function assignToWorker(group: ShareGroup, member: ShareMember, topics: SubscribedTopics): ShareMember {
  const assigned = new Map<Uuid, ReadonlySet<number>>()
  for (const [topicId, partitions] of group.shared.initialized) {
    if (topics.isSubscribed(member, topicId)) assigned.set(topicId, partitions)
  }
  return holdsSame(assigned, member.assigned) ? member : { ...member, assigned }
}

/**
 * The heartbeat interval of a worker. It is short while a topic or a partition's share state is missing, and backs off
 * if that persists.
 */
export function workerIntervalMs(state: GroupState, group: ShareGroup, member: ShareMember): number {
  const { heartbeatIntervalMs } = state.shareSettings(group.groupId)
  const hasAllPartitions = member.topics.every((name) => {
    const topic = state.image().topic(name)
    return topic !== undefined && member.assigned.get(topic.id)?.size === topic.partitions.size
  })
  if (hasAllPartitions) return heartbeatIntervalMs

  const hasNewEpoch = group.members.get(member.memberId)?.epoch !== member.epoch
  const waitedMs = hasNewEpoch ? 0 : state.assignmentAgeMs(group)
  return Math.min(heartbeatIntervalMs, Math.max(SHORT_INTERVAL_MS_MIN, Math.ceil(waitedMs / 8)))
}
