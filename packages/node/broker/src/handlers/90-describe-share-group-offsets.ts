import { ZERO_UUID } from '@odradek/base'
import {
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse,
  ErrorCode,
  errorByCode,
  type Input
} from '@odradek/protocol'
import { DESCRIBE, forEachItem, GROUP, TOPIC } from '../access/access.ts'
import { createGate, type Gate } from '../access/gate.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { limitRepeats } from '../request/request-limits.ts'
import { SLICE_ITEMS } from '../request/sliced-requests.ts'
import { hasShareGroups } from '../share/share-version.ts'

type Group = DescribeShareGroupOffsetsRequest['groups'][number]
type Described = Input<DescribeShareGroupOffsetsResponse['groups'][number]>

export const describeShareGroupOffsetsHandler = defineHandler<
  BrokerContext,
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse
>(
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse,
  async (broker, request, context) => {
    if (!hasShareGroups(broker)) return refused(request, ErrorCode.UNSUPPORTED_VERSION)
    limitRepeats(request.groups.map(({ groupId }) => groupId))
    const groups: Described[] = []
    for (let begin = 0; begin < request.groups.length; begin += SLICE_ITEMS) {
      if (begin > 0) await context.betweenSlices?.()
      const slice = request.groups.slice(begin, begin + SLICE_ITEMS)
      groups.push(...(await Promise.all(slice.map((group) => describe(broker, group, createGate(broker, context))))))
    }
    return { groups }
  },
  { access: forEachItem('groups', ({ groupId }, { gate }) => gate.codeFor(DESCRIBE, GROUP, groupId)), failure: refused }
)

/** Topics that the client may not describe are omitted, or get an error if the request names them. */
async function describe(broker: BrokerContext, group: Group, gate: Gate | undefined): Promise<Described> {
  const { share } = broker.groups
  if (gate === undefined) return share.describeOffsets(group)
  if (group.topics === null) {
    const all = await share.describeOffsets(group)
    return { ...all, topics: all.topics?.filter(({ topicName }) => gate.shows(DESCRIBE, TOPIC, topicName)) }
  }
  const codes = new Map(group.topics.map(({ topicName }) => [topicName, gate.codeFor(DESCRIBE, TOPIC, topicName)]))
  const isHidden = ({ topicName }: { readonly topicName: string }): boolean => codes.get(topicName) !== ErrorCode.NONE
  const hidden = group.topics.filter(isHidden)
  const described = await share.describeOffsets({ ...group, topics: group.topics.filter((topic) => !isHidden(topic)) })
  if (hidden.length === 0 || (described.errorCode ?? ErrorCode.NONE) !== ErrorCode.NONE) return described
  const errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
  const failed = { startOffset: -1, lag: -1, errorCode, errorMessage: errorByCode(errorCode).message }
  const responses = hidden.map(({ topicName, partitions }) => ({
    topicName,
    topicId: ZERO_UUID,
    partitions: partitions.map((partitionIndex) => ({ partitionIndex, leaderEpoch: 0, ...failed }))
  }))
  return { ...described, topics: [...(described.topics ?? []), ...responses] }
}

function refused({ groups }: DescribeShareGroupOffsetsRequest, errorCode: number) {
  return { groups: groups.map(({ groupId }) => ({ groupId, errorCode })) }
}
