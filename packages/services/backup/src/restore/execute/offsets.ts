// Commits the planned offsets of consumer groups and share groups.
import { errorText, OdradekError, type Uuid } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import {
  ErrorCode,
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse,
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse
} from '@odradek/protocol'
import type { Job } from '../../job.ts'
import { report } from '../../steps.ts'
import { type GroupPosition, hasDeliveries, isShared, readsOriginalTopic } from '../plan/groups.ts'
import type { PlannedTopic } from '../plan/plan.ts'
import { readGroups } from '../read/cluster.ts'

export async function commitOffsets(job: Job, topics: readonly PlannedTopic[], topicIds: ReadonlyMap<string, Uuid>) {
  const positions = topics.flatMap((topic) => topic.positions)

  for (const [group, own] of Map.groupBy(positions, (position) => position.group)) {
    // The leader epochs of the old topic mean nothing in the new one.
    const offsets = own.map(({ topic, partition, offset, metadata }) => ({ topic, partition, offset, metadata }))

    try {
      if (isShared(own[0])) await job.admin.alterShareGroupOffsets(group, offsets)
      else await job.admin.alterConsumerGroupOffsets(group, offsets)

      for (const at of own.filter(hasDeliveries)) await writeDeliveries(job, at, topicIds.get(at.topic)!)
    } catch (cause) {
      // When restoring a copy with --as, a consumer of the original topic may have started since planning.
      if (readsOriginalTopic(group, topics[0]) && (await readGroups(job)).byName.get(group)?.hasMembers) {
        report(job.reporter, [{ code: 'SKIPPED', subject: `group ${group}`, cause: 'active' }])
        continue
      }
      const message = `The restore is unfinished, because group ${group} rejected its offsets: ${errorText(cause)}`
      throw new OdradekError('BACKUP_REFUSED', `${message}\nFix that, and run the same command again.`, { cause })
    }
  }
}

/** Writes to the share coordinator as the partition leader would, using the epochs of the current state. */
async function writeDeliveries({ cluster }: Job, position: GroupPosition, topicId: Uuid): Promise<void> {
  const { group: groupId, partition, offset: startOffset, deliveries } = position
  const coordinator = { coordinator: `${groupId}:${topicId}:${partition}`, type: 'share' } as const

  const { results } = await cluster.call(
    coordinator,
    ReadShareGroupStateSummaryRequest,
    ReadShareGroupStateSummaryResponse,
    { groupId, topics: [{ topicId, partitions: [{ partition }] }] },
    { findError }
  )
  const [{ stateEpoch, leaderEpoch }] = results[0].partitions

  const state = { ...deliveries, partition, stateEpoch, leaderEpoch, startOffset }
  const request = { groupId, topics: [{ topicId, partitions: [state] }] }
  await cluster.call(coordinator, WriteShareGroupStateRequest, WriteShareGroupStateResponse, request, { findError })
}

function findError({ results }: ReadShareGroupStateSummaryResponse | WriteShareGroupStateResponse) {
  const [{ errorCode }] = results[0].partitions
  return errorCode === ErrorCode.NONE ? undefined : new KafkaError(errorCode)
}
