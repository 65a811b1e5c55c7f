// Handles the requests of other nodes to this quorum member. Votes and epoch announcements become events of the core,
// which determines the time of their responses; fetches and parts of snapshots are read from the disk while this node
// leads.
import { METADATA_TOPIC } from '@odradek/base'
import {
  type AddRaftVoterRequest,
  ApiKey,
  type DescribeQuorumRequest,
  type DescribeQuorumResponse,
  ErrorCode,
  errorByCode,
  type FetchRequest,
  type FetchSnapshotRequest,
  type FetchSnapshotResponse,
  type Input,
  type RemoveRaftVoterRequest,
  type UpdateRaftVoterRequest
} from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { ReplicaProgress } from './leadership.ts'
import { findLogPosition } from './log-position.ts'
import type { RaftCore } from './raft-core.ts'
import type { RaftEffect, RaftEvent } from './raft-events.ts'
import type { RaftLog } from './raft-log.ts'
import {
  fetchError,
  fetchEvent,
  fetchResponse,
  leaderEndpoints,
  type QuorumRequestContext,
  topLevelError,
  type VoterRequest,
  type VoterResponse,
  voterEvent,
  voterResponse
} from './served-requests.ts'
import { BOOTSTRAP_SNAPSHOT_ID } from './snapshot-file.ts'
import type { SnapshotStore } from './snapshot-store.ts'
import type { VoterChanges } from './voter-changes.ts'
import type { Voter } from './voter-set.ts'

const LOGGER = 'org.apache.kafka.raft.KafkaRaftClient'
/** The size limit of one fetch response. No batch of the metadata log is larger. */
const FETCH_BYTES_MAX = 8 * 1024 * 1024

export type ResponseEffect = Extract<RaftEffect, { type: 'respond' | 'respondToFetch' }>

export interface QuorumServerOptions {
  readonly world: World
  readonly core: RaftCore
  readonly log: RaftLog
  readonly snapshots: SnapshotStore | undefined
  readonly clusterId: string | undefined
  readonly changes: VoterChanges
  readonly step: (event: RaftEvent) => void
}

export class QuorumServer {
  readonly #options: QuorumServerOptions
  /** Requests that the core has not answered yet, by token. */
  readonly #pending = new Map<number, (effect: ResponseEffect | undefined) => void>()
  #lastToken = 0
  #isClosed = false

  constructor(options: QuorumServerOptions) {
    this.#options = options
  }

  async handle(apiKey: number, request: unknown, context: QuorumRequestContext): Promise<object> {
    if (this.#isClosed) return { errorCode: ErrorCode.BROKER_NOT_AVAILABLE }
    if (apiKey === ApiKey.FETCH) return this.#fetch(request as FetchRequest, context)
    if (apiKey === ApiKey.FETCH_SNAPSHOT) return this.#fetchSnapshot(request as FetchSnapshotRequest, context)
    if (apiKey === ApiKey.DESCRIBE_QUORUM) return this.#describe(request as DescribeQuorumRequest, context)
    const { changes } = this.#options
    if (apiKey === ApiKey.ADD_RAFT_VOTER) return changes.add(request as AddRaftVoterRequest)
    if (apiKey === ApiKey.REMOVE_RAFT_VOTER) return changes.remove(request as RemoveRaftVoterRequest)
    if (apiKey === ApiKey.UPDATE_RAFT_VOTER) return changes.update(request as UpdateRaftVoterRequest)
    return this.#voterRequest(apiKey, request as VoterRequest, context)
  }

  /** Sends the core's response to the waiting request. */
  respond(effect: ResponseEffect): void {
    const settle = this.#pending.get(effect.token)
    this.#pending.delete(effect.token)
    settle?.(effect)
  }

  /** Refuses waiting and future requests. */
  close(): void {
    this.#isClosed = true
    for (const settle of this.#pending.values()) settle(undefined)
    this.#pending.clear()
  }

  /**
   * Passes an event with a new token to the core, and resolves to its response; undefined when this node shuts down.
   */
  #ask(event: (token: number) => RaftEvent): Promise<ResponseEffect | undefined> {
    const token = ++this.#lastToken
    return new Promise((resolve) => {
      this.#pending.set(token, resolve)
      this.#options.step(event(token))
    })
  }

  async #voterRequest(apiKey: number, request: VoterRequest, context: QuorumRequestContext): Promise<VoterResponse> {
    const errorCode = topLevelError(request.clusterId, this.#options.clusterId, request.topics)
    if (errorCode !== ErrorCode.NONE) return { errorCode }
    const effect = await this.#ask((token) => voterEvent(apiKey, request, token))
    return effect?.type === 'respond' ? voterResponse(effect, context) : { errorCode: ErrorCode.BROKER_NOT_AVAILABLE }
  }

  async #fetch(request: FetchRequest, context: QuorumRequestContext): Promise<object> {
    const { log, core, snapshots, clusterId, world } = this.#options
    const { top, partition: partitionError } = fetchError(request, clusterId)
    if (top !== ErrorCode.NONE) return { errorCode: top }

    const refuse = (errorCode: number): object =>
      fetchResponse({ errorCode, leader: core.leader, logStartOffset: log.logStartOffset }, context)
    if (partitionError !== ErrorCode.NONE) return refuse(partitionError)

    const [{ fetchOffset, lastFetchedEpoch }] = request.topics[0].partitions
    const position = findLogPosition(log, snapshots?.ids ?? [], fetchOffset, lastFetchedEpoch)
    const { replica } = fetchEvent(request, position, 0)
    if (core.leadership?.isDuplicateVoter(replica, core.membership.membership.voters, world.clock.monotonicMs()))
      return refuse(ErrorCode.INVALID_VOTER_KEY)

    const effect = await this.#ask((token) => fetchEvent(request, position, token))
    if (effect === undefined) return { errorCode: ErrorCode.BROKER_NOT_AVAILABLE }
    if (effect.type === 'respond') return refuse(effect.errorCode)

    const { leader, highWatermark, endOffset } = effect
    let records: readonly Buffer[] = []
    try {
      if (effect.fetchOffset < endOffset)
        records = await log.read(effect.fetchOffset, Math.min(request.maxBytes, FETCH_BYTES_MAX), endOffset)
    } catch (error) {
      world.logger.log('ERROR', LOGGER, `The metadata log cannot be read for a fetch from offset ${fetchOffset}`, error)
      return refuse(ErrorCode.UNKNOWN_SERVER_ERROR)
    }

    // The log may already contain records of another leader.
    if (core.epoch !== leader.epoch || core.role !== 'leader') return refuse(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    return fetchResponse(
      { errorCode: ErrorCode.NONE, leader, logStartOffset: log.logStartOffset, highWatermark, position, records },
      context
    )
  }

  async #fetchSnapshot(
    request: FetchSnapshotRequest,
    { apiVersion }: QuorumRequestContext
  ): Promise<Input<FetchSnapshotResponse>> {
    const { core, snapshots, clusterId, step } = this.#options
    const topics = request.topics.map(({ name, partitions }) => ({
      topicName: name,
      partitions: partitions.map(({ partition }) => ({ partitionIndex: partition }))
    }))
    const errorCode = topLevelError(request.clusterId, clusterId, topics)
    if (errorCode !== ErrorCode.NONE) return { errorCode }

    const [{ currentLeaderEpoch, snapshotId, position, replicaDirectoryId }] = request.topics[0].partitions
    const { leader } = core
    const respond = (
      response: Input<FetchSnapshotResponse['topics'][number]['partitions'][number]>
    ): Input<FetchSnapshotResponse> => {
      const partition = {
        index: 0,
        ...response,
        currentLeader: { leaderId: leader.leaderId, leaderEpoch: leader.epoch }
      }
      const responses = [{ name: METADATA_TOPIC, partitions: [partition] }]
      return apiVersion >= 1 ? { topics: responses, nodeEndpoints: leaderEndpoints(leader) } : { topics: responses }
    }

    if (currentLeaderEpoch < core.epoch) return respond({ errorCode: ErrorCode.FENCED_LEADER_EPOCH })
    if (currentLeaderEpoch > core.epoch) return respond({ errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH })
    if (core.role !== 'leader') return respond({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })

    const id = snapshots?.ids.find(({ offset, epoch }) => offset === snapshotId.endOffset && epoch === snapshotId.epoch)
    // The bootstrap snapshot is never served, because its records are also in the log.
    if (snapshots === undefined || id === undefined || id.offset === BOOTSTRAP_SNAPSHOT_ID.offset)
      return respond({ errorCode: ErrorCode.SNAPSHOT_NOT_FOUND })

    const { size } = await snapshots.stat(id)
    if (position < 0 || position >= size) return respond({ errorCode: ErrorCode.POSITION_OUT_OF_RANGE })
    const bytes = await snapshots.readPart(id, position, Math.min(request.maxBytes, FETCH_BYTES_MAX))
    step({ type: 'snapshotRead', replica: { id: request.replicaId, directoryId: replicaDirectoryId } })
    return respond({
      errorCode: ErrorCode.NONE,
      snapshotId: { endOffset: id.offset, epoch: id.epoch },
      size,
      position,
      unalignedRecords: bytes
    })
  }

  #describe({ topics }: DescribeQuorumRequest, { apiVersion }: QuorumRequestContext): Input<DescribeQuorumResponse> {
    const { core } = this.#options
    const refuse = (errorCode: number): Input<DescribeQuorumResponse> => ({
      topics: topics.map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          errorCode,
          errorMessage: apiVersion >= 2 ? errorByCode(errorCode).message : undefined
        }))
      }))
    })
    if (topLevelError(null, undefined, topics) !== ErrorCode.NONE) return refuse(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const {
      leadership,
      membership: { membership }
    } = core
    if (leadership === undefined) return refuse(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const monotonicMs = this.#options.world.clock.monotonicMs()
    const partition = {
      partitionIndex: 0,
      errorCode: ErrorCode.NONE,
      errorMessage: apiVersion >= 2 ? '' : undefined,
      leaderId: core.leaderId,
      leaderEpoch: core.epoch,
      highWatermark: core.highWatermark,
      currentVoters: membership.voters.map((voter) => this.#replica(voter, leadership.progress(voter), apiVersion)),
      observers: leadership
        .observers(membership.voters, monotonicMs)
        .map((progress) => this.#replica(progress.key, progress, apiVersion))
    }
    const responses = [{ topicName: METADATA_TOPIC, partitions: [partition] }]
    return apiVersion >= 2 ? { topics: responses, nodes: membership.voters.map(toNode) } : { topics: responses }
  }

  #replica({ id, directoryId }: ReplicaProgress['key'], progress: ReplicaProgress | undefined, apiVersion: number) {
    const { core, world } = this.#options
    const now = world.clock.now()
    const isSelf = id === core.leaderId
    const wallMs = (atMs: number | undefined): number =>
      isSelf ? now : atMs === undefined || atMs < 0 ? -1 : Math.round(now - (world.clock.monotonicMs() - atMs))
    return {
      replicaId: id,
      replicaDirectoryId: apiVersion >= 2 ? directoryId : undefined,
      logEndOffset: isSelf ? core.logEndOffset : (progress?.endOffset ?? -1),
      lastFetchTimestamp: wallMs(progress?.lastFetchMs),
      lastCaughtUpTimestamp: wallMs(progress?.lastCaughtUpMs)
    }
  }
}

function toNode({ id, endpoints }: Voter) {
  return { nodeId: id, listeners: endpoints.map(({ name, host, port }) => ({ name, host, port })) }
}
