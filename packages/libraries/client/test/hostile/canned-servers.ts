// The servers b1 and b2, which give each request a canned response: the same plausible one each time. They store nothing
// and check nothing. A test falsifies these responses, in thousands of runs that real brokers would be too slow for.
import {
  ApiKey,
  apiKeys,
  ConsumerGroupHeartbeatRequest,
  DescribeProducersRequest,
  ErrorCode,
  encodeBatch,
  encodeConsumerAssignment,
  FetchRequest,
  FetchResponse,
  FindCoordinatorRequest,
  ListOffsetsRequest,
  MetadataRequest,
  OffsetCommitRequest,
  OffsetFetchRequest,
  ProduceRequest
} from '@odradek/protocol'
import type { Socket } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { CutOff, type Reply, splitFrames, WireRequest } from '../support/frames.ts'

/** Undefined leaves the canned response as it is. */
export type Lie = (request: WireRequest, honest: object) => Reply | undefined

export const TOPIC_ID = 'AAAAAAAAQACAAAAAAAAAAQ'
const TOPIC_IDS = new Map([
  ['t', TOPIC_ID],
  ['a', 'AAAAAAAAQACAAAAAAAAAAg']
])
const RECORD_COUNT = 5
const BROKERS = [1, 2].map((nodeId) => ({ nodeId, host: `b${nodeId}`, port: 9092 }))
const TELEMETRY: readonly number[] = [ApiKey.GET_TELEMETRY_SUBSCRIPTIONS, ApiKey.PUSH_TELEMETRY]
const CLASSIC = { protocolType: 'consumer', protocolName: 'range' }

export function honestBatch(): Buffer {
  const records = Array.from({ length: RECORD_COUNT }, (_, at) => ({ key: `k${at}`, value: `v${at}`, timestamp: 1 }))
  return Buffer.concat([encodeBatch({ baseOffset: 0, records })].flat())
}

/** Each broker leads one partition of a known topic. */
function describeTopic(name: string) {
  const topicId = TOPIC_IDS.get(name)
  if (topicId === undefined) return { name, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
  const partitions = BROKERS.map(({ nodeId }, partitionIndex) => ({
    partitionIndex,
    leaderId: nodeId,
    leaderEpoch: 1,
    replicaNodes: [nodeId],
    isrNodes: [nodeId]
  }))
  return { name, topicId, partitions }
}

/** Other requests get a response with the defaults of all fields. */
const RESPONSES: Readonly<Record<number, (request: WireRequest) => object>> = {
  [ApiKey.API_VERSIONS]: () => ({
    apiKeys: [...apiKeys.values()]
      .filter(({ key }) => !TELEMETRY.includes(key))
      .map(({ key, min, max }) => ({ apiKey: key, minVersion: min, maxVersion: max }))
  }),
  [ApiKey.METADATA]: (request) => {
    const { topics } = request.read(MetadataRequest)
    const names = topics?.map(({ name, topicId }) => name ?? (topicId === TOPIC_ID ? 't' : '')) ?? ['t']
    return { clusterId: 'canned', controllerId: 1, brokers: BROKERS, topics: names.map(describeTopic) }
  },
  [ApiKey.FIND_COORDINATOR]: (request) => ({
    coordinators: request.read(FindCoordinatorRequest).coordinatorKeys.map((key) => ({ key, ...BROKERS[0] }))
  }),
  [ApiKey.INIT_PRODUCER_ID]: () => ({ producerId: 7, producerEpoch: 0 }),
  [ApiKey.PRODUCE]: (request) => ({
    responses: request.read(ProduceRequest).topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => ({ index, baseOffset: 0 }))
    }))
  }),
  [ApiKey.FETCH]: (request) => ({
    responses: request.read(FetchRequest).topics.map(({ topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map(({ partition, fetchOffset }) => ({
        partitionIndex: partition,
        highWatermark: RECORD_COUNT,
        lastStableOffset: RECORD_COUNT,
        logStartOffset: 0,
        records: fetchOffset < RECORD_COUNT ? honestBatch() : Buffer.alloc(0)
      }))
    }))
  }),
  [ApiKey.LIST_OFFSETS]: (request) => ({
    topics: request.read(ListOffsetsRequest).topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex, timestamp }) => ({
        partitionIndex,
        offset: timestamp === -1 ? RECORD_COUNT : 0,
        leaderEpoch: 1
      }))
    }))
  }),
  [ApiKey.JOIN_GROUP]: () => ({ ...CLASSIC, generationId: 1, leader: 'another', memberId: 'member' }),
  [ApiKey.SYNC_GROUP]: () => ({
    ...CLASSIC,
    assignment: encodeConsumerAssignment({ assignedPartitions: [{ topic: 't', partitions: [0, 1] }] })
  }),
  [ApiKey.CONSUMER_GROUP_HEARTBEAT]: (request) => {
    const isJoining = request.read(ConsumerGroupHeartbeatRequest).memberEpoch === 0
    const assignment = isJoining ? { topicPartitions: [{ topicId: TOPIC_ID, partitions: [0, 1] }] } : null
    return { memberId: 'member', memberEpoch: 1, heartbeatIntervalMs: 1_000, assignment }
  },
  [ApiKey.OFFSET_COMMIT]: (request) => ({ topics: request.read(OffsetCommitRequest).topics }),
  [ApiKey.OFFSET_FETCH]: (request) => ({
    groups: request.read(OffsetFetchRequest).groups.map(({ groupId, topics }) => ({
      groupId,
      topics: (topics ?? []).map(({ name, topicId, partitionIndexes }) => ({
        name,
        topicId,
        partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, committedOffset: -1, metadata: '' }))
      }))
    }))
  }),
  [ApiKey.CREATE_TOPICS]: () => ({
    topics: [{ name: 'new', topicId: TOPIC_ID, numPartitions: 1, replicationFactor: 1 }]
  }),
  [ApiKey.DESCRIBE_CLUSTER]: () => ({
    clusterId: 'canned',
    controllerId: 1,
    brokers: [{ brokerId: 1, host: 'b1', port: 9092 }]
  }),
  [ApiKey.DESCRIBE_TOPIC_PARTITIONS]: () => ({ topics: [{ name: 't', topicId: TOPIC_ID }] }),
  [ApiKey.DESCRIBE_PRODUCERS]: (request) => ({
    topics: request.read(DescribeProducersRequest).topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex }))
    }))
  })
}

export class CannedServers {
  /** The machine for the client. */
  readonly client: SimNode
  /** By API key, for both servers. */
  readonly requestCounts = new Map<number, number>()
  readonly #lie: Lie

  private constructor(sim: Simulation, lie: Lie) {
    this.client = sim.node('client')
    this.#lie = lie
  }

  static async start(sim: Simulation, lie: Lie = () => undefined): Promise<CannedServers> {
    const servers = new CannedServers(sim, lie)
    for (const { host, port } of BROKERS) {
      const node = sim.node(host)
      await sim.complete(node.world.network.listen({ host: '', port }, (socket) => servers.#serve(node, socket)))
    }
    return servers
  }

  #serve({ name, world }: SimNode, socket: Socket): void {
    // Responses keep the order of the requests.
    const turns: { give?: () => void }[] = []

    const onData = splitFrames((frame) => {
      const request = new WireRequest(frame, name)
      this.requestCounts.set(request.apiKey, (this.requestCounts.get(request.apiKey) ?? 0) + 1)
      const honest = RESPONSES[request.apiKey]?.(request) ?? {}
      const reply = this.#lie(request, honest) ?? honest

      const turn: (typeof turns)[number] = {}
      turns.push(turn)
      const onReady = (): void => {
        turn.give = () => give(socket, request, reply)
        while (turns[0]?.give !== undefined) turns.shift()?.give?.()
      }
      if (isEmptyFetch(request, reply)) world.timers.schedule(request.read(FetchRequest).maxWaitMs, onReady)
      else onReady()
    })
    socket.setHandlers({ onData, onDrain() {}, onEnd() {}, onClose() {} })
  }
}

/** Such a response waits for as long as the fetch allows. */
function isEmptyFetch(request: WireRequest, reply: Reply): boolean {
  const isBody = typeof reply === 'object' && !Buffer.isBuffer(reply) && !(reply instanceof CutOff)
  if (request.apiKey !== ApiKey.FETCH || !isBody) return false

  const { errorCode, responses } = FetchResponse.create(reply)
  const partitions = responses.flatMap((topic) => topic.partitions)
  return errorCode === 0 && partitions.every((each) => each.errorCode === 0 && !each.records?.length)
}

function give(socket: Socket, request: WireRequest, reply: Reply): void {
  if (reply === 'hang up') {
    socket.destroy()
  } else if (reply instanceof CutOff) {
    socket.write([reply.bytes])
    socket.end()
  } else if (reply !== 'silence') {
    socket.write([Buffer.isBuffer(reply) ? reply : request.encodeResponse(reply)])
  }
}
