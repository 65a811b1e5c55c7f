// Gives groups their positions, and checks beforehand that their coordinators will take them.
import { errorText, GROUP_METADATA_TOPIC, OdradekError, SHARE_STATE_TOPIC, type Uuid } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import {
  ErrorCode,
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse,
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse
} from '@odradek/protocol'
import type { Job } from '../job.ts'
import { type Brokers, DEFAULT_FACTOR } from './brokers.ts'
import type { Planning } from './options.ts'
import { type GroupPosition, NO_DELIVERIES, positionName } from './positions.ts'

const isShared = ({ deliveries }: GroupPosition): boolean => deliveries !== undefined
export const hasDeliveries = ({ deliveries = NO_DELIVERIES }: GroupPosition): boolean =>
  deliveries.stateBatches.length > 0

function refuse(problem: string, advice: string): never {
  throw new OdradekError('BACKUP_REFUSED', `${problem}. ${advice}, or leave a group out with --skip-group.`)
}

/** Returns the positions as this user can write them. */
export async function checkGroups(
  planning: Planning,
  positions: readonly GroupPosition[],
  brokers: Brokers
): Promise<readonly GroupPosition[]> {
  if (positions.length === 0) return positions

  await checkExistingGroups(planning, positions)
  await checkCoordinators(planning, positions, brokers)
  if (!positions.some(hasDeliveries)) return positions

  const { authorizedOperations } = await planning.admin.describeCluster({ includeAuthorizedOperations: true })
  if (authorizedOperations?.includes('CLUSTER_ACTION')) return positions

  for (const at of positions.filter(hasDeliveries)) {
    const cost = `${positionName(at)} gets its finished records after offset ${at.offset} again`
    planning.gaps.addWithRemedy(`Without the right ClusterAction on the cluster, ${cost}.`)
  }
  return positions.map((at) => (isShared(at) ? { ...at, deliveries: NO_DELIVERIES } : at))
}

/** A coordinator takes positions from outside only for a group of their kind that has no members. */
async function checkExistingGroups({ admin }: Job, positions: readonly GroupPosition[]): Promise<void> {
  const areShared = new Map(positions.map((at) => [at.group, isShared(at)]))
  const existing = (await admin.listGroups()).filter(({ groupId }) => areShared.has(groupId))
  const names = (groups: typeof existing) => groups.map(({ groupId }) => groupId).join(', ')

  const running = existing.filter(({ groupState }) => !/^(empty|dead)$/i.test(groupState ?? ''))
  if (running.length > 0) {
    refuse(`Groups with members cannot get their positions: ${names(running)}`, 'Stop their consumers')
  }

  const changed = existing.filter(({ groupId, type }) => areShared.get(groupId) !== (type?.toLowerCase() === 'share'))
  if (changed.length > 0) refuse(`These groups have another type than in the backup: ${names(changed)}`, 'Delete them')
}

/** The topic of a coordinator is created at its first use, which fails while there are too few brokers. */
async function checkCoordinators({ admin }: Job, positions: readonly GroupPosition[], brokers: Brokers): Promise<void> {
  const needed = new Map([[GROUP_METADATA_TOPIC, 'offsets.topic.replication.factor']])
  if (positions.some(isShared)) needed.set(SHARE_STATE_TOPIC, 'share.coordinator.state.topic.replication.factor')

  const existing = await admin.listTopics({ listInternal: true })
  for (const [topic, ownSetting] of needed) {
    const setting = brokers.highest(DEFAULT_FACTOR) > 0 ? DEFAULT_FACTOR : ownSetting
    const factor = brokers.highest(setting)
    if (existing.has(topic) || factor <= brokers.count) continue

    const problem = `Groups need ${topic}, which ${brokers.count} brokers cannot create with ${setting}=${factor}`
    refuse(problem, `Start more brokers, run odradek cluster replicas ${brokers.count}`)
  }
}

export async function commitPositions(
  job: Job,
  positions: readonly GroupPosition[],
  topicIds: ReadonlyMap<string, Uuid>
): Promise<void> {
  for (const [group, own] of Map.groupBy(positions, (position) => position.group)) {
    // The leader epochs of the old topic mean nothing in the new one.
    const offsets = own.map(({ topic, partition, offset, metadata }) => ({ topic, partition, offset, metadata }))

    try {
      if (isShared(own[0])) await job.admin.alterShareGroupOffsets(group, offsets)
      else await job.admin.alterConsumerGroupOffsets(group, offsets)

      for (const at of own.filter(hasDeliveries)) await writeDeliveries(job, at, topicIds.get(at.topic)!)
    } catch (cause) {
      const message = `Group ${group} did not get its positions, so the restore is unfinished: ${errorText(cause)}`
      throw new OdradekError('BACKUP_REFUSED', `${message}\nRun the same command again when that is mended.`, { cause })
    }
  }
}

/** Writes to the share coordinator as the partition's leader would, with the epochs that the state has. */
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
