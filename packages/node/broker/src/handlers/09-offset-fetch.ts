// OffsetFetch: one group up to version 7, several groups since version 8, and topic ids since version 10. This handler
// rejects unknown topic ids, and passes everything else to the group coordinator.

import { ZERO_UUID } from '@odradek/base'
import type { OffsetFetchRequestGroup, OffsetFetchResponseGroup } from '@odradek/coordinator'
import { ErrorCode, type Input, OffsetFetchRequest, OffsetFetchResponse } from '@odradek/protocol'
import { byHandler, DESCRIBE, GROUP, TOPIC } from '../access/access.ts'
import { createGate, type Gate } from '../access/gate.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { limitGroupTopics, limitRepeatedPartitions, limitRepeats } from '../request/request-limits.ts'

type Response = Input<OffsetFetchResponse>
type Topics = OffsetFetchResponseGroup['topics']

/** Before this version only partitions had errors. */
const TOP_LEVEL_ERROR_VERSION = 2
const GROUPS_VERSION = 8
const TOPIC_IDS_VERSION = 10

export const offsetFetchHandler = defineHandler<BrokerContext, OffsetFetchRequest, OffsetFetchResponse>(
  OffsetFetchRequest,
  OffsetFetchResponse,
  handleOffsetFetch,
  {
    access: byHandler,
    failure: failAll,
    responseElements: countUnnamedOffsets
  }
)

/** The offsets of the groups for which the request names no topics. */
function countUnnamedOffsets(broker: BrokerContext, request: OffsetFetchRequest, apiVersion: number): number {
  const groups = apiVersion >= GROUPS_VERSION ? request.groups : [request]
  return groups.reduce(
    (sum, { groupId, topics }) => sum + (topics === null ? broker.groups.countOffsets(groupId) : 0),
    0
  )
}

function failAll({ groups, topics }: OffsetFetchRequest, errorCode: number, { apiVersion }: RequestContext): Response {
  if (apiVersion >= GROUPS_VERSION) return { groups: groups.map(({ groupId }) => ({ groupId, errorCode })) }
  if (apiVersion >= TOP_LEVEL_ERROR_VERSION) return { errorCode }
  return {
    topics: topics?.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((index) => failed(index, errorCode))
    }))
  }
}

async function handleOffsetFetch(
  broker: BrokerContext,
  request: OffsetFetchRequest,
  context: RequestContext
): Promise<Response> {
  const { requireStable } = request
  if (context.apiVersion >= GROUPS_VERSION) {
    limitRepeats(request.groups.map(({ groupId }) => groupId))
    // Each group is read in one step. The steps share a lane, because one request can ask for every offset of the node.
    const { scheduler } = broker.world
    const fetch = (group: OffsetFetchRequestGroup) => fetchGroup(broker, group, requireStable, context)
    const isSingle = request.groups.length === 1
    return {
      groups: await Promise.all(
        request.groups.map((group) => (isSingle ? fetch(group) : scheduler.run('OffsetFetch', () => fetch(group))))
      )
    }
  }

  const topics =
    request.topics?.map(({ name, partitionIndexes }) => ({ name, topicId: ZERO_UUID, partitionIndexes })) ?? null
  const group = await fetchGroup(
    broker,
    { groupId: request.groupId, memberId: null, memberEpoch: -1, topics },
    requireStable,
    context
  )
  return group.errorCode === ErrorCode.NONE ? { topics: group.topics } : failAll(request, group.errorCode, context)
}

async function fetchGroup(
  broker: BrokerContext,
  group: OffsetFetchRequestGroup,
  requireStable: boolean,
  context: RequestContext
): Promise<OffsetFetchResponseGroup> {
  const usesTopicIds = context.apiVersion >= TOPIC_IDS_VERSION
  const gate = createGate(broker, context)
  const refusal = gate?.codeFor(DESCRIBE, GROUP, group.groupId) ?? ErrorCode.NONE
  if (refusal !== ErrorCode.NONE) return { groupId: group.groupId, topics: [], errorCode: refusal }
  limitGroupTopics(broker, group.topics?.length ?? 0)
  limitRepeatedPartitions(group.topics ?? [])
  const { known, refused } = resolve(broker, group, { usesTopicIds, gate })
  const response = await broker.groups.fetchOffsets(groupContext(context), known, requireStable)
  if (response.errorCode !== ErrorCode.NONE) return response
  const shown =
    gate === undefined ? response.topics : response.topics.filter(({ name }) => gate.shows(DESCRIBE, TOPIC, name))
  return { ...response, topics: [...(usesTopicIds ? withIds(broker, shown) : shown), ...refused] }
}

/** Converts between ids and names; a topic without a name cannot be looked up. */
function resolve(
  broker: BrokerContext,
  group: OffsetFetchRequestGroup,
  { usesTopicIds, gate }: { usesTopicIds: boolean; gate: Gate | undefined }
): { known: OffsetFetchRequestGroup; refused: Topics } {
  if (group.topics === null) return { known: group, refused: [] }

  const topics: NonNullable<OffsetFetchRequestGroup['topics']> = []
  const refused: Topics = []
  for (const topic of group.topics) {
    const image = usesTopicIds ? broker.image.topicById(topic.topicId) : broker.image.topic(topic.name)
    const errorCode = gate?.codeFor(DESCRIBE, TOPIC, usesTopicIds ? image?.name : topic.name) ?? ErrorCode.NONE
    if (errorCode !== ErrorCode.NONE)
      refused.push({
        ...named(topic, usesTopicIds),
        partitions: topic.partitionIndexes.map((index) => failed(index, errorCode))
      })
    else if (image !== undefined) topics.push({ ...topic, name: image.name, topicId: image.id })
    else if (!usesTopicIds) topics.push({ ...topic, topicId: ZERO_UUID })
    else
      refused.push({
        name: '',
        topicId: topic.topicId,
        partitions: topic.partitionIndexes.map((index) => failed(index, ErrorCode.UNKNOWN_TOPIC_ID))
      })
  }
  return { known: { ...group, topics }, refused }
}

function named(
  { name, topicId }: { name: string; topicId: string },
  usesTopicIds: boolean
): { name: string; topicId: string } {
  return usesTopicIds ? { name: '', topicId } : { name, topicId: ZERO_UUID }
}

function failed(partitionIndex: number, errorCode: number): Topics[number]['partitions'][number] {
  return { partitionIndex, committedOffset: -1, committedLeaderEpoch: -1, metadata: '', errorCode }
}

/** Deleted topics have no id any more and are left out. */
function withIds(broker: BrokerContext, topics: Topics): Topics {
  return topics.flatMap((topic) => {
    const id = topic.topicId === ZERO_UUID ? broker.image.topic(topic.name)?.id : topic.topicId
    return id === undefined ? [] : [{ ...topic, topicId: id }]
  })
}
