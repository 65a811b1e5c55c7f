// Converts the requests of other nodes to events of the core, and the core's results to protocol responses.
import { METADATA_TOPIC, METADATA_TOPIC_ID, ZERO_UUID } from '@odradek/base'
import {
  ApiKey,
  type BeginQuorumEpochRequest,
  type BeginQuorumEpochResponse,
  type EndQuorumEpochRequest,
  type EndQuorumEpochResponse,
  ErrorCode,
  type FetchRequest,
  type FetchResponse,
  type Input,
  type VoteRequest,
  type VoteResponse
} from '@odradek/protocol'
import { NO_NODE } from './quorum-state.ts'
import type { EpochBegun, EpochEnded, FetchPosition, FetchRequested, LeaderInfo, VoteRequested } from './raft-events.ts'
import type { NodeKey, VoterEndpoint } from './voter-set.ts'

/** The part of a request's context that the quorum needs; the broker's own type has more fields. */
export interface QuorumRequestContext {
  readonly apiVersion: number
}

export type VoterRequest = VoteRequest | BeginQuorumEpochRequest | EndQuorumEpochRequest
export type VoterEvent = VoteRequested | EpochBegun | EpochEnded
export type VoterResponse = Input<VoteResponse> | Input<BeginQuorumEpochResponse> | Input<EndQuorumEpochResponse>

interface Verdict {
  readonly errorCode: number
  readonly leader: LeaderInfo
  readonly isGranted?: boolean
}

type Named = readonly {
  readonly topicName: string
  readonly partitions: readonly { readonly partitionIndex: number }[]
}[]

/** The whole request's error: another cluster, or another topic than the metadata. */
export function topLevelError(requestClusterId: string | null, clusterId: string | undefined, topics: Named): number {
  if (requestClusterId !== null && clusterId !== undefined && requestClusterId !== clusterId)
    return ErrorCode.INCONSISTENT_CLUSTER_ID
  const [topic] = topics
  const isMetadata =
    topics.length === 1 &&
    topic.topicName === METADATA_TOPIC &&
    topic.partitions.length === 1 &&
    topic.partitions[0].partitionIndex === 0
  return isMetadata ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST
}

/** The request must have passed {@link topLevelError}. */
export function voterEvent(apiKey: number, request: VoterRequest, token: number): VoterEvent {
  if (apiKey === ApiKey.VOTE) {
    const { voterId, topics } = request as VoteRequest
    const [partition] = topics[0].partitions
    return {
      type: 'voteRequested',
      token,
      candidate: { id: partition.replicaId, directoryId: partition.replicaDirectoryId },
      voter: voterKey(voterId, partition.voterDirectoryId),
      epoch: partition.replicaEpoch,
      lastEpoch: partition.lastOffsetEpoch,
      lastOffset: partition.lastOffset,
      isPreVote: partition.preVote
    }
  }

  if (apiKey === ApiKey.BEGIN_QUORUM_EPOCH) {
    const { voterId, topics, leaderEndpoints } = request as BeginQuorumEpochRequest
    const [{ leaderId, leaderEpoch: epoch, voterDirectoryId }] = topics[0].partitions
    const leader = { epoch, leaderId, endpoints: leaderEndpoints.map(copyEndpoint) }
    return { type: 'epochBegun', token, leader, voter: voterKey(voterId, voterDirectoryId) }
  }

  const { topics, leaderEndpoints } = request as EndQuorumEpochRequest
  const [{ leaderId, leaderEpoch: epoch, preferredSuccessors, preferredCandidates }] = topics[0].partitions
  const successors =
    preferredCandidates.length > 0
      ? preferredCandidates.map(({ candidateId, candidateDirectoryId }) => ({
          id: candidateId,
          directoryId: candidateDirectoryId
        }))
      : preferredSuccessors.map((id) => ({ id, directoryId: ZERO_UUID }))
  return {
    type: 'epochEnded',
    token,
    leader: { epoch, leaderId, endpoints: leaderEndpoints.map(copyEndpoint) },
    successors
  }
}

export function voterResponse(
  { errorCode, leader, isGranted }: Verdict,
  { apiVersion }: QuorumRequestContext
): VoterResponse {
  const response = { partitionIndex: 0, errorCode, leaderId: leader.leaderId, leaderEpoch: leader.epoch }
  const partitions = [isGranted === undefined ? response : { ...response, voteGranted: isGranted }]
  const topics = [{ topicName: METADATA_TOPIC, partitions }]
  return apiVersion >= 1 ? { topics, nodeEndpoints: leaderEndpoints(leader) } : { topics }
}

/** Validates a fetch. Returns the error codes for the whole request and for its partition. */
export function fetchError(request: FetchRequest, clusterId: string | undefined): { top: number; partition: number } {
  const [topic] = request.topics
  const topicName = topic?.topicId === METADATA_TOPIC_ID ? METADATA_TOPIC : (topic?.topic ?? '')
  const partitions = topic?.partitions.map(({ partition }) => ({ partitionIndex: partition })) ?? []
  const top = topLevelError(
    request.clusterId,
    clusterId,
    request.topics.length === 1 ? [{ topicName, partitions }] : []
  )
  if (top !== ErrorCode.NONE) return { top, partition: ErrorCode.NONE }
  const [{ fetchOffset, lastFetchedEpoch, currentLeaderEpoch }] = topic.partitions
  const isPossible =
    request.maxWaitMs >= 0 && fetchOffset >= 0 && lastFetchedEpoch >= 0 && lastFetchedEpoch <= currentLeaderEpoch
  return { top, partition: isPossible ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST }
}

export function fetchEvent(request: FetchRequest, position: FetchPosition, token: number): FetchRequested {
  const [partition] = request.topics[0].partitions
  return {
    type: 'fetchRequested',
    token,
    replica: {
      id: Math.max(request.replicaId, request.replicaState.replicaId),
      directoryId: partition.replicaDirectoryId
    },
    epoch: partition.currentLeaderEpoch,
    fetchOffset: partition.fetchOffset,
    position,
    highWatermark: partition.highWatermark,
    maxWaitMs: request.maxWaitMs
  }
}

export interface FetchReply {
  readonly errorCode: number
  readonly leader: LeaderInfo
  readonly logStartOffset: number
  readonly highWatermark?: number
  readonly position?: FetchPosition
  readonly records?: readonly Buffer[]
}

export function fetchResponse(response: FetchReply, { apiVersion }: QuorumRequestContext): Input<FetchResponse> {
  const { errorCode, leader, logStartOffset, highWatermark = -1, position, records = [] } = response
  const partition = {
    partitionIndex: 0,
    errorCode,
    highWatermark,
    logStartOffset,
    currentLeader: { leaderId: leader.leaderId, leaderEpoch: leader.epoch },
    ...(position?.type === 'diverging'
      ? { divergingEpoch: { epoch: position.epoch, endOffset: position.endOffset } }
      : {}),
    ...(position?.type === 'snapshot'
      ? { snapshotId: { endOffset: position.id.offset, epoch: position.id.epoch } }
      : {}),
    abortedTransactions: null,
    records
  }
  const responses = [{ topic: METADATA_TOPIC, topicId: METADATA_TOPIC_ID, partitions: [partition] }]
  return apiVersion >= 16 ? { responses, nodeEndpoints: leaderEndpoints(leader) } : { responses }
}

export function leaderEndpoints({ leaderId, endpoints }: LeaderInfo): { nodeId: number; host: string; port: number }[] {
  const [endpoint] = endpoints
  return leaderId === NO_NODE || endpoint === undefined
    ? []
    : [{ nodeId: leaderId, host: endpoint.host, port: endpoint.port }]
}

function voterKey(id: number, directoryId: string): NodeKey | undefined {
  return id < 0 ? undefined : { id, directoryId }
}

function copyEndpoint({ name, host, port }: VoterEndpoint): VoterEndpoint {
  return { name, host, port }
}
