// Builds the response to a fetch from its reads, and counts the bytes that it carries.
import { ErrorCode, type FetchRequest, type FetchResponse, type Input } from '@odradek/protocol'
import type { FileRegion } from '@odradek/world'
import { currentLeader, isLeaderError, leaderEndpoints } from '../cluster/current-leader.ts'
import type { Endpoints } from '../cluster/endpoints.ts'
import type { RequestContext } from '../request/handler.ts'
import { SESSIONS_VERSION } from './fetch-scope.ts'
import { INVALID_SESSION_ID } from './fetch-session.ts'
import type { PartitionRead, ReadSources } from './read-partitions.ts'

export type Response = Input<FetchResponse, FileRegion>
type FetchResponseFetchableTopicResponse = FetchResponse['responses'][number]

const NODE_ENDPOINTS_VERSION = 16

export function buildResponse(
  broker: Endpoints,
  context: RequestContext,
  sessionId: number,
  reads: readonly PartitionRead[]
): Response {
  const response: Response = { errorCode: ErrorCode.NONE, sessionId, responses: byTopic(reads) }
  if (context.apiVersion < NODE_ENDPOINTS_VERSION) return response
  if (!reads.some(({ errorCode }) => isLeaderError(errorCode))) return response

  // The new leader of each partition that has moved saves the client a Metadata request (KIP-951).
  const leaderIds: number[] = []
  for (const read of reads) {
    const topic = broker.image.topicById(read.entry.topicId)
    if (topic === undefined || !isLeaderError(read.errorCode)) continue
    // A redirected consumer must not be pointed back to this broker.
    if (read.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER && read.partition?.isLeader) continue
    read.currentLeader = currentLeader(broker, topic.name, read.entry.partition)
    if (read.currentLeader !== undefined) leaderIds.push(read.currentLeader.leaderId)
  }
  return { ...response, nodeEndpoints: leaderEndpoints(broker, leaderIds, context) }
}

/** Groups consecutive partitions of a topic into one entry; the order stays that of the request. */
function byTopic(reads: readonly PartitionRead[]): Input<FetchResponseFetchableTopicResponse, FileRegion>[] {
  const topics: { topic: string; topicId: string; partitions: PartitionRead[] }[] = []
  let last: { topic: string; topicId: string; partitions: PartitionRead[] } | undefined
  for (const read of reads) {
    const { entry } = read
    if (last === undefined || last.topic !== entry.topic || last.topicId !== entry.topicId) {
      last = { topic: entry.topic, topicId: entry.topicId, partitions: [] }
      topics.push(last)
    }
    last.partitions.push(read)
  }
  return topics
}

export function failAll(request: FetchRequest, errorCode: number, context: RequestContext): Input<FetchResponse> {
  if (context.apiVersion >= SESSIONS_VERSION) return { errorCode, sessionId: INVALID_SESSION_ID, responses: [] }
  const responses = request.topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(({ partition }) => ({
      partitionIndex: partition,
      errorCode,
      highWatermark: -1,
      abortedTransactions: null,
      records: Buffer.alloc(0)
    }))
  }))
  return { responses }
}

/** `replicaId` is undefined for a consumer. */
export function countBytes(
  { replicas }: ReadSources,
  reads: readonly PartitionRead[],
  replicaId: number | undefined
): void {
  for (const { entry, partition, sizeInBytes } of reads) {
    const topic = replicas.topic(entry.topic)
    if (topic?.partitions[entry.partition] !== undefined) {
      replicas.traffic.fetchRequests++
      topic.traffic.fetchRequests++
    }

    if (sizeInBytes === 0 || partition === undefined) continue
    if (replicaId !== undefined) {
      partition.onCopied(replicaId, sizeInBytes)
      replicas.traffic.replicationBytesOut += sizeInBytes
      if (partition.isAdding(replicaId)) replicas.traffic.reassignmentBytesOut += sizeInBytes
      continue
    }
    partition.readBytes += sizeInBytes
    replicas.traffic.bytesOut += sizeInBytes
    if (topic !== undefined) topic.traffic.bytesOut += sizeInBytes
  }
}
