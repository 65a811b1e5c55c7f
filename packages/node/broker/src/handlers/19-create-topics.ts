import { CreateTopicsRequest, CreateTopicsResponse, ErrorCode, type Input } from '@odradek/protocol'
import {
  type AccessContext,
  CREATE,
  DESCRIBE_CONFIGS,
  forEachItem,
  inOrder,
  TOPIC,
  unlessCluster,
  type Verdict
} from '../access/access.ts'
import type { ForwardingNode } from '../cluster/forwarded.ts'
import { defineForwarded, LOGS_AWAITED_MAX } from '../cluster/forwarded.ts'

type Response = Input<CreateTopicsResponse>

/** Removes the settings of new topics from the response if the client may not describe them. */
function hideConfigs(
  request: CreateTopicsRequest,
  { gate }: AccessContext<ForwardingNode>
): Verdict<CreateTopicsRequest, Response> {
  const hidden = {
    topicConfigErrorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    numPartitions: -1,
    replicationFactor: -1,
    configs: []
  }
  const isShown = ({ errorCode = ErrorCode.NONE, name }: { errorCode?: number; name?: string }): boolean =>
    errorCode !== ErrorCode.NONE || gate.shows(DESCRIBE_CONFIGS, TOPIC, name)
  return {
    rest: request,
    refused: [],
    filter: (response) => ({
      ...response,
      topics: (response.topics ?? []).map((topic) => (isShown(topic) ? topic : { ...topic, ...hidden }))
    })
  }
}

export const createTopicsHandler = defineForwarded(CreateTopicsRequest, CreateTopicsResponse, 'createTopics', {
  access: inOrder(
    unlessCluster(
      CREATE,
      forEachItem('topics', ({ name }, { gate }) => gate.codeFor(CREATE, TOPIC, name))
    ),
    hideConfigs
  ),
  mutations: {
    lists: ['topics'],
    countMutations: (
      { name, numPartitions, assignments }: CreateTopicsRequest['topics'][number],
      { config, image }
    ) => {
      if (image.topic(name) !== undefined) return 0
      return assignments.length || (numPartitions > 0 ? numPartitions : config.get('num.partitions'))
    },
    strictVersion: 6
  },
  logsAwaitedMax: LOGS_AWAITED_MAX,
  failure: (request, errorCode) => {
    const errorMessage = errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? 'Authorization failed.' : null
    return { topics: request.topics.map(({ name }) => ({ name, errorCode, errorMessage })) }
  }
})
