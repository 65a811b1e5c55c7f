// Groups and their offsets, for the admin and the consumer.
import type { ClassicGroupDescription, ConsumerGroupDescription, Admin as NativeAdmin } from '@odradek/client'
import { parseStartNote } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { invalid, requireList } from './arguments.ts'
import { AssignerProtocol } from './assigners.ts'
import { type DeleteGroupsResult, KafkaJSDeleteGroupsError, KafkaJSNonRetriableError, protocolError } from './errors.ts'
import { parseOffset, parsePartition, parseTimestamp } from './numbers.ts'
import type { Assignment, ConsumerGroupState, FetchOffsetsPartition, GroupDescription, SeekEntry } from './types.ts'

/** A missing group has the state Dead, as brokers before Kafka 4 reported it. */
export async function describeGroups(admin: NativeAdmin, groupIds: readonly string[]): Promise<GroupDescription[]> {
  requireList('groupIds', groupIds)
  const classic = await admin.describeClassicGroups(groupIds).outcomes()
  const { values, errors } = await admin.describeConsumerGroups([...classic.errors.keys()]).outcomes()
  return groupIds.map((groupId) => {
    const asClassic = classic.values.get(groupId)
    if (asClassic !== undefined) return describeClassic(asClassic)
    const found = values.get(groupId)
    if (found !== undefined) return describe(found)
    const error = errors.get(groupId)
    if (error?.code !== 'GROUP_ID_NOT_FOUND') throw error
    return { errorCode: ErrorCode.NONE, groupId, members: [], protocol: '', protocolType: '', state: 'Dead' }
  })
}

function describeClassic(group: ClassicGroupDescription): GroupDescription {
  const none = Buffer.alloc(0)
  return {
    errorCode: ErrorCode.NONE,
    groupId: group.groupId,
    protocol: group.protocolData,
    protocolType: group.protocol,
    state: group.groupState as ConsumerGroupState,
    members: group.members.map(({ consumerId: memberId, clientId, host: clientHost }) => {
      const { metadata = none, assignment = none } = group.memberData.get(memberId) ?? {}
      return { memberId, clientId, clientHost, memberMetadata: metadata, memberAssignment: assignment }
    })
  }
}

/**
 * Members of KIP-848 groups exchange no encoded metadata or assignments, so both are synthesized from their partitions.
 */
function describe({ groupId, groupState, partitionAssignor, members }: ConsumerGroupDescription): GroupDescription {
  return {
    errorCode: ErrorCode.NONE,
    groupId,
    protocol: partitionAssignor,
    protocolType: 'consumer',
    state: groupState as ConsumerGroupState,
    members: members.map(({ consumerId, clientId, host, assignment }) => {
      const byTopic: Assignment = {}
      for (const { topic, partition } of assignment) {
        byTopic[topic] ??= []
        byTopic[topic].push(partition)
      }
      return {
        memberId: consumerId,
        clientId,
        clientHost: host,
        memberAssignment: AssignerProtocol.MemberAssignment.encode({ version: 0, assignment: byTopic }),
        // The subscription is unknown, so the topics of the assigned partitions are returned.
        memberMetadata: AssignerProtocol.MemberMetadata.encode({ version: 0, topics: Object.keys(byTopic) })
      }
    })
  }
}

export async function deleteGroups(admin: NativeAdmin, groupIds: readonly string[]): Promise<DeleteGroupsResult[]> {
  requireList('groupIds', groupIds)
  if (groupIds.some((groupId) => typeof groupId !== 'string')) throw invalid('groupIds array', groupIds)
  const { errors } = await admin.deleteConsumerGroups(groupIds).outcomes()
  if (errors.size > 0) {
    const failed = [...errors].map(([groupId, error]) => ({
      groupId,
      errorCode: error.errorCode,
      error: protocolError(error)
    }))
    throw new KafkaJSDeleteGroupsError('Error in DeleteGroups', failed)
  }
  return groupIds.map((groupId) => ({ groupId, errorCode: ErrorCode.NONE }))
}

export interface TopicOffset {
  readonly partition: number
  readonly offset: string
  readonly high: string
  readonly low: string
}

export async function listPartitions(admin: NativeAdmin, topic: string): Promise<number[]> {
  const described = await admin.describeTopics([topic])
  return (described.get(topic)?.partitions ?? []).map(({ partition }) => partition)
}

export async function topicOffsets(admin: NativeAdmin, topic: string): Promise<TopicOffset[]> {
  const partitions = await listPartitions(admin, topic)
  const list = (spec: 'earliest' | 'latest') =>
    admin.listOffsets(
      partitions.map((partition) => ({ topic, partition, spec })),
      { isolationLevel: 'read_committed' }
    )
  const [low, high] = await Promise.all([list('earliest'), list('latest')])
  return partitions.map((partition) => {
    const at = (offsets: typeof low): string => String(offsets.get(`${topic}-${partition}`)?.offset ?? -1)
    return { partition, offset: at(high), high: at(high), low: at(low) }
  })
}

export async function offsetsByTimestamp(
  admin: NativeAdmin,
  topic: string,
  at: number | undefined
): Promise<SeekEntry[]> {
  const timestamp = parseTimestamp(at ?? -1)
  const ends = await topicOffsets(admin, topic)
  if (timestamp === -1) return ends.map(({ partition, high }) => ({ partition, offset: high }))
  const found = await admin.listOffsets(ends.map(({ partition }) => ({ topic, partition, spec: { timestamp } })))
  return ends.map(({ partition, high }) => {
    const offset = found.get(`${topic}-${partition}`)?.offset ?? -1
    return { partition, offset: offset < 0 ? high : String(offset) }
  })
}

interface FetchOffsetsOptions {
  readonly groupId: string
  readonly topics?: readonly string[]
  readonly resolveOffsets?: boolean
}

export async function fetchOffsets(
  admin: NativeAdmin,
  { groupId, topics: given, resolveOffsets = false }: FetchOffsetsOptions
): Promise<{ topic: string; partitions: FetchOffsetsPartition[] }[]> {
  const topics = given || []
  requireList('topics', topics)
  const described = await admin.describeTopics(topics)
  const wanted = [...described].flatMap(([topic, { partitions }]) =>
    partitions.map(({ partition }) => ({ topic, partition }))
  )
  const groups = await admin.listConsumerGroupOffsets([
    topics.length === 0 ? groupId : { groupId, topicPartitions: wanted }
  ])
  const offsets = groups.get(groupId)?.offsets
  const committed = [...(offsets?.values() ?? [])].filter((each) => each !== null)
  const byTopic = Map.groupBy(topics.length === 0 ? committed : wanted, ({ topic }) => topic)
  const result = [...byTopic].map(([topic, list]) => ({
    topic,
    partitions: list.map(({ partition }): FetchOffsetsPartition => {
      const found = offsets?.get(`${topic}-${partition}`)
      const metadata = parseStartNote(found?.metadata) === undefined ? found?.metadata || null : null
      return { partition, offset: String(found?.offset ?? -1), metadata }
    })
  }))
  if (!resolveOffsets) return result
  for (const { topic, partitions } of result) {
    if (partitions.every(({ offset }) => Number(offset) >= 0)) continue
    const resolved = await resolvedOffsets(admin, topic, partitions)
    for (const each of partitions)
      each.offset = resolved.find(({ partition }) => partition === each.partition)?.offset ?? each.offset
    await setOffsets(admin, { groupId, topic, partitions: resolved })
  }
  return result
}

/** Resolves the sentinel offsets: -1 is the latest offset, and -2 the earliest. */
async function resolvedOffsets(admin: NativeAdmin, topic: string, entries: readonly SeekEntry[]): Promise<SeekEntry[]> {
  if (entries.every(({ offset }) => Number(offset) >= 0)) return [...entries]
  const ends = await topicOffsets(admin, topic)
  return entries.map(({ partition, offset }) => {
    const end = ends.find((each) => each.partition === partition)
    return { partition, offset: (offset === '-1' ? end?.high : offset === '-2' ? end?.low : undefined) ?? offset }
  })
}

export async function setOffsets(
  admin: NativeAdmin,
  { groupId, topic, partitions }: { groupId: string; topic: string; partitions: readonly SeekEntry[] }
): Promise<void> {
  const wanted = partitions.map(({ partition, offset }) => ({
    partition: parsePartition(partition),
    offset: String(parseOffset(offset))
  }))
  const [{ state, members }] = await describeGroups(admin, [groupId])
  if (members.length > 0 || !(state === 'Empty' || state === 'Dead'))
    throw new KafkaJSNonRetriableError(`The consumer group must have no running instances, current state: ${state}`)
  const resolved = await resolvedOffsets(admin, topic, wanted)
  await admin.alterConsumerGroupOffsets(
    groupId,
    resolved.map(({ partition, offset }) => ({ topic, partition, offset: Number(offset) }))
  )
}
