// Connections to the other members of the quorum, and the requests on them. Fetches and changes of the voters wait at
// the leader, so votes and epoch announcements use a separate connection.
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '@odradek/base'
import {
  AddRaftVoterRequest,
  AddRaftVoterResponse,
  ApiVersionsRequest,
  ApiVersionsResponse,
  BeginQuorumEpochRequest,
  BeginQuorumEpochResponse,
  EndQuorumEpochRequest,
  EndQuorumEpochResponse,
  ErrorCode,
  FetchRequest,
  FetchResponse,
  FetchSnapshotRequest,
  FetchSnapshotResponse,
  type Input,
  type MessageCodec,
  RemoveRaftVoterRequest,
  RemoveRaftVoterResponse,
  UpdateRaftVoterRequest,
  UpdateRaftVoterResponse,
  VoteRequest,
  VoteResponse
} from '@odradek/protocol'
import { NO_NODE } from './quorum-state.ts'
import type { Destination, LeaderInfo, QuorumRequest, QuorumResponse } from './raft-events.ts'
import type { SnapshotId } from './snapshot-file.ts'
import type { NodeKey, Voter, VoterEndpoint } from './voter-set.ts'

/** A connection to another node, as `PeerConnection` of the transport package provides it. */
export interface Peer {
  request<Q, R>(
    request: MessageCodec<Q>,
    response: MessageCodec<R>,
    body: Input<Q>,
    options?: { timeoutMs?: number }
  ): Promise<R>
  close(): void
}

export type ConnectToPeer = (endpoint: { readonly host: string; readonly port: number }) => Peer

export interface PeersOptions {
  readonly connect: ConnectToPeer
  readonly node: NodeKey
  readonly clusterId: string
  /** The first name in controller.listener.names. */
  readonly listenerName: string
  /** The addresses of this node for other nodes. */
  readonly endpoints: () => readonly VoterEndpoint[]
  readonly requestTimeoutMs: number
  readonly fetchBytesMax: number
  readonly snapshotBytesMax: number
}

export type FetchedPartition = FetchResponse['responses'][number]['partitions'][number]

/** The `partition` of a response to a fetch, to be compared with the log. */
export type PeerResponse = Omit<QuorumResponse, 'fetched'> & { readonly partition?: FetchedPartition }

export type KRaftVersions = Pick<Voter, 'minSupportedVersion' | 'maxSupportedVersion'>

export interface SnapshotPart {
  readonly size: number
  readonly position: number
  readonly bytes: Buffer
}

type FetchOfLog = Extract<QuorumRequest, { type: 'fetch' }>

interface LogReader {
  readonly connection: Peer
  readonly replicaId: number
  readonly maxWaitMs: number
  readonly maxBytes: number
  readonly timeoutMs: number
}

/** How long a leader may delay the response to a fetch without new records. */
const FETCH_WAIT_MS = 500
/** Limits connections to current and former nodes. */
const CONNECTIONS_MAX = 64

export class Peers {
  readonly #options: PeersOptions
  readonly #connections = new Map<string, Peer>()

  constructor(options: PeersOptions) {
    this.#options = options
  }

  /** The endpoint of `to` that this node can use. */
  findEndpoint(to: Destination): VoterEndpoint | undefined {
    return to.endpoints.find(({ name }) => name === this.#options.listenerName) ?? to.endpoints[0]
  }

  formatAddress(endpoints: readonly VoterEndpoint[]): string {
    const endpoint = this.findEndpoint({ nodeId: NO_NODE, endpoints })
    return endpoint === undefined ? 'an unknown address' : `${endpoint.host}:${endpoint.port}`
  }

  /**
   * The leader's high watermark, from a fetch that does not wait and is not attributed to a replica; -1 when the leader
   * does not know it.
   */
  async highWatermark(leader: Destination, position: Omit<FetchOfLog, 'type'>, timeoutMs: number): Promise<number> {
    const reader = {
      connection: this.#connectionTo(leader, 'position'),
      replicaId: NO_NODE,
      maxWaitMs: 0,
      maxBytes: 1,
      timeoutMs
    }
    const { errorCode, partition } = await this.#fetch(position, reader)
    return errorCode === ErrorCode.NONE && partition !== undefined ? partition.highWatermark : -1
  }

  /** Rejects when the peer is unreachable, does not respond, or refuses the whole request. */
  async ask(to: Destination, request: QuorumRequest): Promise<PeerResponse> {
    const { clusterId, requestTimeoutMs: timeoutMs, node, fetchBytesMax: maxBytes } = this.#options
    if (request.type === 'fetch') {
      const connection = this.#connectionTo(to, 'fetch')
      return this.#fetch(request, { connection, replicaId: node.id, maxWaitMs: FETCH_WAIT_MS, maxBytes, timeoutMs })
    }

    const connection = this.#connectionTo(to, 'quorum')
    if (request.type === 'vote') {
      const body = { clusterId, voterId: request.voter.id, topics: onlyPartition(this.#vote(request)) }
      const response = await connection.request(VoteRequest, VoteResponse, body, { timeoutMs })
      return { ...this.#toQuorumResponse(response), isGranted: response.topics[0]?.partitions[0]?.voteGranted ?? false }
    }

    const partition = { leaderId: this.#options.node.id, leaderEpoch: request.epoch }
    const leaderEndpoints = this.#options.endpoints().map(toListener)
    if (request.type === 'beginEpoch') {
      const topics = onlyPartition({ ...partition, voterDirectoryId: request.voter.directoryId })
      const body = { clusterId, voterId: request.voter.id, topics, leaderEndpoints }
      return this.#toQuorumResponse(
        await connection.request(BeginQuorumEpochRequest, BeginQuorumEpochResponse, body, { timeoutMs })
      )
    }

    const preferredSuccessors = request.successors.map(({ id }) => id)
    const preferredCandidates = request.successors.map(({ id, directoryId }) => ({
      candidateId: id,
      candidateDirectoryId: directoryId
    }))
    const body = {
      clusterId,
      topics: onlyPartition({ ...partition, preferredSuccessors, preferredCandidates }),
      leaderEndpoints
    }
    return this.#toQuorumResponse(
      await connection.request(EndQuorumEpochRequest, EndQuorumEpochResponse, body, { timeoutMs })
    )
  }

  /** The part of the leader's snapshot from `position` on. */
  async fetchSnapshot(
    from: Destination,
    epoch: number,
    { offset, epoch: snapshotEpoch }: SnapshotId,
    position: number
  ): Promise<SnapshotPart> {
    const { clusterId, node, snapshotBytesMax, requestTimeoutMs: timeoutMs } = this.#options
    const partition = {
      partition: 0,
      currentLeaderEpoch: epoch,
      snapshotId: { endOffset: offset, epoch: snapshotEpoch },
      position,
      replicaDirectoryId: node.directoryId
    }
    const topics = [{ name: METADATA_TOPIC, partitions: [partition] }]
    const body = { clusterId, replicaId: node.id, maxBytes: snapshotBytesMax, topics }
    const response = await this.#connectionTo(from, 'fetch').request(
      FetchSnapshotRequest,
      FetchSnapshotResponse,
      body,
      {
        timeoutMs
      }
    )
    const reply = response.topics[0]?.partitions[0]
    const errorCode = response.errorCode || reply?.errorCode
    if (errorCode !== ErrorCode.NONE || reply === undefined)
      throw new Error(`the leader rejected the snapshot fetch (error ${errorCode})`)
    return { size: reply.size, position: reply.position, bytes: reply.unalignedRecords }
  }

  /** The values of kraft.version that the node supports. */
  async kraftVersions(to: Destination): Promise<KRaftVersions> {
    const { requestTimeoutMs: timeoutMs } = this.#options
    const body = { clientSoftwareName: 'odradek', clientSoftwareVersion: '1' }
    const response = await this.#connectionTo(to, 'voters').request(ApiVersionsRequest, ApiVersionsResponse, body, {
      timeoutMs
    })
    if (response.errorCode !== ErrorCode.NONE) throw refused(response.errorCode)
    const { minVersion = 0, maxVersion = 0 } =
      response.supportedFeatures.find(({ name }) => name === 'kraft.version') ?? {}
    return { minSupportedVersion: minVersion, maxSupportedVersion: maxVersion }
  }

  /** The next three methods ask the leader to change the voters, and return its error code. */
  async addVoter(leader: Destination, { id, directoryId, endpoints }: Voter): Promise<number> {
    const { clusterId, requestTimeoutMs: timeoutMs } = this.#options
    const body = {
      clusterId,
      timeoutMs,
      voterId: id,
      voterDirectoryId: directoryId,
      listeners: endpoints.map(toListener)
    }
    // The leader responds before the record is committed, because this node must fetch it first.
    const request = { ...body, ackWhenCommitted: false }
    const response = await this.#connectionTo(leader, 'voters').request(
      AddRaftVoterRequest,
      AddRaftVoterResponse,
      request,
      {
        timeoutMs
      }
    )
    return response.errorCode
  }

  async removeVoter(leader: Destination, { id, directoryId }: NodeKey): Promise<number> {
    const { clusterId, requestTimeoutMs: timeoutMs } = this.#options
    const body = { clusterId, voterId: id, voterDirectoryId: directoryId }
    const response = await this.#connectionTo(leader, 'voters').request(
      RemoveRaftVoterRequest,
      RemoveRaftVoterResponse,
      body,
      { timeoutMs }
    )
    return response.errorCode
  }

  async updateVoter(leader: Destination, epoch: number, voter: Voter): Promise<number> {
    const { clusterId, requestTimeoutMs: timeoutMs } = this.#options
    const { id, directoryId, endpoints, minSupportedVersion, maxSupportedVersion } = voter
    const body = {
      clusterId,
      currentLeaderEpoch: epoch,
      voterId: id,
      voterDirectoryId: directoryId,
      listeners: endpoints.map(toListener),
      kRaftVersionFeature: { minSupportedVersion, maxSupportedVersion }
    }
    const response = await this.#connectionTo(leader, 'voters').request(
      UpdateRaftVoterRequest,
      UpdateRaftVoterResponse,
      body,
      { timeoutMs }
    )
    return response.errorCode
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close()
    this.#connections.clear()
  }

  async #fetch(request: Omit<FetchOfLog, 'type'>, reader: LogReader): Promise<PeerResponse> {
    const { connection, replicaId, maxWaitMs, maxBytes, timeoutMs } = reader
    const { clusterId, node } = this.#options
    const partition = {
      partition: 0,
      currentLeaderEpoch: request.epoch,
      fetchOffset: request.fetchOffset,
      lastFetchedEpoch: request.lastFetchedEpoch,
      partitionMaxBytes: maxBytes,
      replicaDirectoryId: node.directoryId,
      highWatermark: request.highWatermark
    }
    const topics = [{ topic: METADATA_TOPIC, topicId: METADATA_TOPIC_ID, partitions: [partition] }]
    const body = { clusterId, replicaState: { replicaId }, maxWaitMs, maxBytes, topics }
    const response = await connection.request(FetchRequest, FetchResponse, body, { timeoutMs })

    const reply = response.responses[0]?.partitions[0]
    if (response.errorCode !== ErrorCode.NONE || reply === undefined) throw refused(response.errorCode)
    const { leaderId, leaderEpoch } = reply.currentLeader
    return {
      errorCode: reply.errorCode,
      leader: this.#leaderInfo(leaderId, leaderEpoch, response.nodeEndpoints),
      partition: reply
    }
  }

  #vote({ epoch, voter, lastEpoch, lastOffset, isPreVote }: Extract<QuorumRequest, { type: 'vote' }>) {
    const { id, directoryId } = this.#options.node
    return {
      replicaEpoch: epoch,
      replicaId: id,
      replicaDirectoryId: directoryId,
      voterDirectoryId: voter.directoryId,
      lastOffsetEpoch: lastEpoch,
      lastOffset,
      preVote: isPreVote
    }
  }

  #toQuorumResponse(response: VoteResponse | BeginQuorumEpochResponse | EndQuorumEpochResponse): PeerResponse {
    const reply = response.topics[0]?.partitions[0]
    if (response.errorCode !== ErrorCode.NONE || reply === undefined) throw refused(response.errorCode)
    return {
      errorCode: reply.errorCode,
      leader: this.#leaderInfo(reply.leaderId, reply.leaderEpoch, response.nodeEndpoints)
    }
  }

  #leaderInfo(
    leaderId: number,
    epoch: number,
    nodes: readonly { nodeId: number; host: string; port: number }[]
  ): LeaderInfo {
    const { listenerName: name } = this.#options
    const endpoints = nodes.filter(({ nodeId }) => nodeId === leaderId).map(({ host, port }) => ({ name, host, port }))
    return { epoch, leaderId: leaderId < 0 ? NO_NODE : leaderId, endpoints }
  }

  #connectionTo(to: Destination, purpose: 'fetch' | 'quorum' | 'voters' | 'position'): Peer {
    const endpoint = this.findEndpoint(to)
    if (endpoint === undefined) throw new Error(`no address of node ${to.nodeId} is known`)
    const { host, port } = endpoint
    const name = `${purpose} ${host}:${port}`
    let connection = this.#connections.get(name)
    if (connection !== undefined) return connection
    for (const [oldest, unused] of this.#connections) {
      if (this.#connections.size < CONNECTIONS_MAX) break
      unused.close()
      this.#connections.delete(oldest)
    }
    connection = this.#options.connect({ host, port })
    this.#connections.set(name, connection)
    return connection
  }
}

function onlyPartition<T extends object>(
  partition: T
): { topicName: string; partitions: (T & { partitionIndex: number })[] }[] {
  return [{ topicName: METADATA_TOPIC, partitions: [{ ...partition, partitionIndex: 0 }] }]
}

function toListener({ name, host, port }: VoterEndpoint): { name: string; host: string; port: number } {
  return { name, host, port }
}

function refused(errorCode: number): Error {
  return new Error(
    errorCode === ErrorCode.NONE
      ? 'the response is about another partition'
      : `the request is refused with error ${errorCode}`
  )
}
