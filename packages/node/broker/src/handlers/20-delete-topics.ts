import { DeleteTopicsRequest, DeleteTopicsResponse, ErrorCode } from '@odradek/protocol'
import { type AccessContext, DELETE, DESCRIBE, forEachItem, inOrder, TOPIC, unlessCluster } from '../access/access.ts'
import type { ForwardingNode } from '../cluster/forwarded.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

/** Clients know TOPIC_DELETION_DISABLED from this version on. */
const DELETION_DISABLED_VERSION = 3

/** A client that may describe a topic learns that it is missing, even without the permission to delete it. */
function codeForName(name: string, { gate, node }: AccessContext<ForwardingNode>): number {
  if (!gate.shows(DESCRIBE, TOPIC, name))
    return gate.codeFor(DELETE, TOPIC, name) || gate.codeFor(DESCRIBE, TOPIC, name)
  const errorCode = gate.codeFor(DELETE, TOPIC, name)
  return errorCode !== ErrorCode.NONE && node.image.topic(name) === undefined
    ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    : errorCode
}

export const deleteTopicsHandler = defineForwarded(DeleteTopicsRequest, DeleteTopicsResponse, 'deleteTopics', {
  access: unlessCluster(
    DELETE,
    inOrder(
      forEachItem('topicNames', codeForName),
      forEachItem('topics', ({ name, topicId }, asked) =>
        name ? codeForName(name, asked) : asked.gate.codeFor(DELETE, TOPIC, asked.node.image.topicById(topicId)?.name)
      )
    )
  ),
  mutations: {
    lists: ['topicNames', 'topics'],
    countMutations: (topic: string | { name: string | null; topicId: string }, { image }) => {
      const found =
        typeof topic === 'string'
          ? image.topic(topic)
          : topic.name === null
            ? image.topicById(topic.topicId)
            : image.topic(topic.name)
      return found?.partitions.size ?? 0
    },
    strictVersion: 5
  },
  forVersion: (response, apiVersion) => {
    if (apiVersion >= DELETION_DISABLED_VERSION) return response
    const errorCodeForVersion = (errorCode: number) =>
      errorCode === ErrorCode.TOPIC_DELETION_DISABLED ? ErrorCode.INVALID_REQUEST : errorCode
    return {
      ...response,
      responses: response.responses.map((response) => ({
        ...response,
        errorCode: errorCodeForVersion(response.errorCode)
      }))
    }
  },
  failure: (request, errorCode, { apiVersion }) => ({
    responses:
      apiVersion < 6
        ? request.topicNames.map((name) => ({ name, errorCode }))
        : request.topics.map(({ name, topicId }) => ({ name, topicId, errorCode }))
  })
})
