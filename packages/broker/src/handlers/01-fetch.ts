// Fetch. Data in the tail caches is returned in the same turn. Otherwise the request waits until there are enough bytes or the maximum
// wait is over. Sessions (KIP-227) make requests and responses incremental.

import { ZERO_UUID } from '@odradek/base'
import { ErrorCode, FetchRequest, FetchResponse, type Input, ReplicaId } from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import type { FileRegion } from '@odradek/world'
import { byHandler, CLUSTER, CLUSTER_ACTION, READ, TOPIC } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import { currentLeader, isLeaderError, leaderEndpoints } from '../cluster/current-leader.ts'
import { isNodeClientId } from '../cluster/node-client-id.ts'
import type { ReadableEnd } from '../fetch/delayed-fetch.ts'
import { type FetchScope, FINAL_EPOCH, INVALID_SESSION_ID, noteOutcome } from '../fetch/fetch-session.ts'
import {
  availableBytes,
  type Follower,
  hasSeenAll,
  isOfNothing,
  type PartitionRead,
  type ReadLimits,
  readPartitions
} from '../fetch/read-partitions.ts'
import type { FetchPartition } from '../fetch/session-partitions.ts'
import type { BrokerContext } from '../node/broker-context.ts'
import type { Partition } from '../replica/partition.ts'
import { isRackAware } from '../replica/replica-selector.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import type { PARKED, Parking } from '../request/parking.ts'
import { lastOfEachInOrder, type Named } from '../request/repeated-partitions.ts'

type FetchRequestFetchTopic = FetchRequest['topics'][number]
type FetchResponseFetchableTopicResponse = FetchResponse['responses'][number]

const TOPIC_IDS_VERSION = 13
const SESSIONS_VERSION = 7
/** The first version in which brokers send their epoch (KIP-903). */
const REPLICA_STATE_VERSION = 15
const NODE_ENDPOINTS_VERSION = 16
/** The first version in which clients send their rack and may read from followers. */
const FETCH_FROM_FOLLOWERS_VERSION = 11
const READ_COMMITTED = 1

export const fetchHandler = defineHandler<BrokerContext, FetchRequest, FetchResponse>(
  FetchRequest,
  FetchResponse,
  handleFetch,
  {
    access: byHandler,
    mayPark: true,
    failure: (request, errorCode, context) => failAll(request, errorCode, context)
  }
)

type Response = Input<FetchResponse, FileRegion>
type Outcome = Response | typeof PARKED

function handleFetch(
  broker: BrokerContext,
  request: FetchRequest,
  context: RequestContext
): Outcome | Promise<Outcome> {
  const follower = fetchingFollower(request, context)
  // only brokers replicate, and only on the inter-broker listener
  if (follower !== undefined && context.listenerName !== broker.config.interBrokerListenerName)
    return failAll(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, context)
  const scope = beginSession(broker, request, context)
  if (scope.errorCode !== ErrorCode.NONE)
    return { errorCode: scope.errorCode, sessionId: INVALID_SESSION_ID, responses: [] }
  if (context.isResumed === true) return new Fetch(broker, request, context, scope).finish()
  scope.session?.partitions.review({
    metadata: broker.image,
    end: readableEnd(request, follower),
    replicaId: follower?.replicaId,
    nowMs: broker.world.clock.monotonicMs()
  })
  return new Fetch(broker, request, context, scope).start()
}

function fetchingFollower(
  { replicaId, replicaState }: FetchRequest,
  { apiVersion }: RequestContext
): Follower | undefined {
  const hasState = apiVersion >= REPLICA_STATE_VERSION
  const follower = {
    replicaId: hasState ? replicaState.replicaId : replicaId,
    brokerEpoch: hasState ? replicaState.replicaEpoch : -1
  }
  return follower.replicaId < 0 ? undefined : follower
}

/** A follower is authorized for all topics or for none. */
function checkFollower(broker: BrokerContext, request: FetchRequest, context: RequestContext): ReadLimits['refuses'] {
  const gate = createGate(broker, context)
  if (gate === undefined) return undefined
  if (!isRepair(broker, request, context) && fetchingFollower(request, context) === undefined)
    return (topic) => gate.codeFor(READ, TOPIC, topic) !== ErrorCode.NONE
  return gate.codeFor(CLUSTER_ACTION, CLUSTER, CLUSTER_NAME) === ErrorCode.NONE ? undefined : () => true
}

/** A repair reads no more than the same principal can read as a follower. */
function isRepair({ config }: BrokerContext, { replicaState }: FetchRequest, context: RequestContext): boolean {
  return (
    replicaState.replicaId === ReplicaId.DEBUGGING &&
    isNodeClientId(context.clientId ?? '') &&
    context.listenerName === config.interBrokerListenerName
  )
}

function readableEnd(request: FetchRequest, follower: Follower | undefined): ReadableEnd {
  if (follower !== undefined) return 'logEnd'
  return request.isolationLevel === READ_COMMITTED ? 'lastStableOffset' : 'highWatermark'
}

const named: Named<FetchRequestFetchTopic, FetchRequestFetchTopic['partitions'][number]> = {
  topicName: ({ topic, topicId }) => topic || topicId,
  topicPartitions: ({ partitions }) => partitions,
  partitionIndex: ({ partition }) => partition,
  withPartitions: (topic, partitions) => ({ ...topic, partitions })
}

function beginSession(broker: BrokerContext, request: FetchRequest, context: RequestContext): FetchScope {
  const usesTopicIds = context.apiVersion >= TOPIC_IDS_VERSION
  const partitions: FetchPartition[] = []
  for (const { topic, topicId, partitions: wanted } of lastOfEachInOrder(request.topics, named)) {
    // A topic that was deleted during the wait gets another error than an id that was never known.
    const name = usesTopicIds ? (context.parking?.imageBefore?.topicById(topicId)?.name ?? '') : topic
    for (const entry of wanted) {
      partitions.push({
        topic: name,
        topicId: usesTopicIds ? topicId : ZERO_UUID,
        partition: entry.partition,
        maxBytes: entry.partitionMaxBytes,
        currentLeaderEpoch: entry.currentLeaderEpoch,
        fetchOffset: entry.fetchOffset,
        lastFetchedEpoch: entry.lastFetchedEpoch,
        logStartOffset: entry.logStartOffset,
        sentHighWatermark: -1,
        sentLogStartOffset: -1
      })
    }
  }
  const forgotten = request.forgottenTopicsData.flatMap(({ topic, topicId, partitions }) =>
    partitions.map((partition) => ({
      topic: usesTopicIds ? '' : topic,
      topicId: usesTopicIds ? topicId : ZERO_UUID,
      partition
    }))
  )
  const hasSessions = context.apiVersion >= SESSIONS_VERSION
  const sessionId = hasSessions ? request.sessionId : INVALID_SESSION_ID
  const sessionEpoch = hasSessions ? request.sessionEpoch : FINAL_EPOCH
  const wanted = { sessionId, sessionEpoch, usesTopicIds, partitions, forgotten }
  const { fetchSessions, world } = broker
  return context.isResumed === true
    ? fetchSessions.resume(wanted)
    : fetchSessions.begin(wanted, world.clock.monotonicMs())
}

class Fetch {
  readonly #broker: BrokerContext
  readonly #scope: FetchScope
  readonly #limits: ReadLimits
  #minBytes: number
  #deadlineMs: number
  #isWaitingForRemote = false
  readonly #context: RequestContext
  #hasReadAgain = false

  constructor(broker: BrokerContext, request: FetchRequest, context: RequestContext, scope: FetchScope) {
    this.#broker = broker
    this.#context = context
    this.#scope = scope
    const usesTopicIds = context.apiVersion >= TOPIC_IDS_VERSION
    const follower = fetchingFollower(request, context)
    const quotaBytes =
      follower === undefined ? broker.quotas.fetchBytesMax(context.identity, context.clientId) : request.maxBytes
    const maxBytes = Math.max(0, Math.min(request.maxBytes, quotaBytes, broker.fetchBytesMax(context.identity)))
    const mayBeFollower = follower === undefined && context.apiVersion >= FETCH_FROM_FOLLOWERS_VERSION
    const refuses = checkFollower(broker, request, context)
    const reader = mayBeFollower && request.rackId !== '' && isRackAware(broker.config) ? request : undefined
    // After a crash of all replicas, none knows how far the records were committed.
    const readsAll = request.replicaState.replicaEpoch >= 0 && isRepair(broker, request, context)
    this.#limits = {
      maxBytes,
      end: readsAll ? 'logEnd' : readableEnd(request, follower),
      usesTopicIds,
      mayBeFollower,
      follower,
      replicaId: follower?.replicaId,
      refuses,
      reader: reader && { rackId: reader.rackId, listenerName: context.listenerName },
      owner: context.identity.owner,
      takesRegions: context.sendsFiles === true && broker.config.get('odradek.zero.copy.enable')
    }
    this.#minBytes = Math.min(request.minBytes, maxBytes)
    this.#deadlineMs = request.maxWaitMs <= 0 ? 0 : broker.world.clock.monotonicMs() + request.maxWaitMs
  }

  /** Consumers wait while clients have too many unread responses. Followers do not, because producers wait for them. */
  start(): Outcome | Promise<Outcome> {
    if (!this.#broker.responseMemory.isInDemand || this.#limits.follower !== undefined) return this.run()
    const responseMemory = this.#broker.responseMemory.seenBy(this.#context.identity.owner)
    if (!responseMemory.isNearlyFull) return this.run()
    return new Promise((resolve, reject) => {
      const holder = {
        onBudget: () => {
          this.#context.whenAbandoned(undefined)
          new Promise<Outcome>((started) => started(this.start())).then(resolve, reject)
        }
      }
      this.#context.whenAbandoned(() => responseMemory.leave(holder))
      responseMemory.hasRoomFor(holder)
    })
  }

  run(): Outcome | Promise<Outcome> {
    const wakes = this.#scope.session?.partitions.wakes
    const reads = this.#read()
    return reads instanceof Promise
      ? reads.then((value) => this.#respondOrWait(value, wakes))
      : this.#respondOrWait(reads, wakes)
  }

  #respondOrWait(reads: readonly PartitionRead[], wakesBefore: number | undefined): Outcome | Promise<Outcome> {
    const stored = this.#scope.session?.partitions
    if (reads.some(isLoadingRemote)) this.#allowRemoteWait()
    let mustRespond =
      this.#deadlineMs === 0 ||
      (stored?.isAnyResting !== true && stored?.wakes === wakesBefore && reads.every(isOfNothing))
    for (const read of reads) {
      if (isOfNothing(read)) continue
      if (read.errorCode !== ErrorCode.NONE || read.divergingEpoch !== undefined || read.preferredReadReplica >= 0)
        mustRespond = true
    }
    if (mustRespond) return this.#respond(reads)
    const bytes = availableBytes(reads)
    if (bytes >= this.#minBytes) return this.#respond(reads)
    if (this.#deadlineMs <= this.#broker.world.clock.monotonicMs()) return this.#respond(reads)
    const { end } = this.#limits
    const hasGrown =
      stored?.wakes !== wakesBefore ||
      reads.some(({ remoteLoad }) => remoteLoad?.isDone) ||
      reads.some((read) => read.partition !== undefined && read.partition.endFor(end) !== read.readableEnd)
    // A busy log grows during every read from a file, so the fetch would repeat its reads for the whole wait.
    if (hasGrown && bytes > 0 && this.#hasReadAgain) return this.#respond(reads)
    giveBack(reads)
    if (!hasGrown) return this.#wait(reads, this.#minBytes - bytes)
    this.#hasReadAgain = true
    return this.run()
  }

  /** As in Apache Kafka, records from tiered storage are awaited whatever wait the request names. */
  #allowRemoteWait(): void {
    if (this.#isWaitingForRemote) return
    this.#isWaitingForRemote = true
    const { world, config } = this.#broker
    this.#deadlineMs = Math.max(this.#deadlineMs, world.clock.monotonicMs() + config.get('remote.fetch.max.wait.ms'))
    this.#minBytes = 1
  }

  #wait(reads: readonly PartitionRead[], missingBytes: number): Outcome {
    if (this.#context.isAbandoned === true) return this.#respond([])
    const partitions: Partition[] = []
    for (const { partition } of reads) if (partition !== undefined) partitions.push(partition)
    const parking = this.#context.parking as Parking
    const { replicas, image } = this.#broker
    const parked = replicas.parkFetch({
      partitions,
      missingBytes,
      end: this.#limits.end,
      atMs: this.#deadlineMs,
      onDone: parking.wake
    })
    const { session } = this.#scope
    if (session !== undefined) session.partitions.parked = parked
    return parking.park(parked, image)
  }

  /** Reads from files count as memory from their start, because many reads at once use memory before the first of them is answered. */
  #read(limits = this.#limits): PartitionRead[] | Promise<PartitionRead[]> {
    const entries = this.#scope.session?.partitions.awake() ?? this.#scope.partitions
    const reads = readPartitions(this.#broker, entries, limits)
    if (!(reads instanceof Promise)) return reads
    let bytes = 0
    for (const { maxBytes } of entries) bytes += Math.max(0, maxBytes)
    const reserved = Math.min(bytes, this.#limits.maxBytes)
    const responseMemory = this.#broker.responseMemory.seenBy(this.#context.identity.owner)
    responseMemory.reserve(reserved)
    return reads.finally(() => responseMemory.release(reserved))
  }

  /** Responds with the available records after the wait. */
  finish(): Response | Promise<Response> {
    // A waiting follower has not advanced since its request.
    const reads = this.#read({ ...this.#limits, follower: undefined })
    return reads instanceof Promise ? reads.then((value) => this.#respond(value)) : this.#respond(reads)
  }

  /** Records beyond a quota are held back, because a consumer could escape a mere pause with a new connection. */
  #respond(reads: readonly PartitionRead[]): Response {
    const { quotas, world } = this.#broker
    if (!quotas.isActive || this.#limits.replicaId !== undefined) return this.#respondWith(reads)
    const used = { amount: reads.reduce((sum, read) => sum + read.sizeInBytes, 0), nowMs: world.clock.monotonicMs() }
    const throttleTimeMs = quotas.fetchDelayMs(this.#context.identity, this.#context.clientId, used)
    if (throttleTimeMs === 0) return this.#respondWith(reads)
    return { ...this.#respondWith(reads.map((read) => ({ ...read, records: [], sizeInBytes: 0 }))), throttleTimeMs }
  }

  #respondWith(reads: readonly PartitionRead[]): Response {
    const lent = reads.filter(({ release }) => release !== undefined)
    if (lent.length > 0) {
      this.#context.whenSent(() => giveBack(lent))
    }
    this.#countBytes(reads)
    const { session } = this.#scope
    if (session === undefined) return this.#respondInFull(reads)
    const included: PartitionRead[] = []
    for (const read of reads) {
      const { entry, partition } = read
      if (noteOutcome(entry, read)) included.push(read)
      else if (partition !== undefined && hasSeenAll(partition, entry, this.#limits))
        session.partitions.rest(entry, partition)
      if (read.sizeInBytes > 0) session.partitions.rotate(entry)
    }
    return this.#handle(session.id, included)
  }

  #countBytes(reads: readonly PartitionRead[]): void {
    const { replicas } = this.#broker
    const { replicaId } = this.#limits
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

  #respondInFull(reads: readonly PartitionRead[]): Response {
    let sessionId = INVALID_SESSION_ID
    if (this.#scope.wantsSession) {
      for (const read of reads) noteOutcome(read.entry, read)
      const entries = reads.map((read) => read.entry)
      const { usesTopicIds, follower, refuses } = this.#limits
      const isFollower = follower !== undefined && refuses === undefined
      sessionId = this.#broker.fetchSessions.create(
        entries,
        usesTopicIds,
        this.#broker.world.clock.monotonicMs(),
        isFollower,
        this.#context.identity.owner
      )
    }
    return this.#handle(sessionId, reads)
  }

  #handle(sessionId: number, reads: readonly PartitionRead[]): Response {
    const response: Response = { errorCode: ErrorCode.NONE, sessionId, responses: byTopic(reads) }
    if (this.#context.apiVersion < NODE_ENDPOINTS_VERSION || !reads.some(({ errorCode }) => isLeaderError(errorCode)))
      return response
    const leaderIds = reads.flatMap((read) => this.#nameLeader(read))
    return { ...response, nodeEndpoints: leaderEndpoints(this.#broker, leaderIds, this.#context) }
  }

  #nameLeader(read: PartitionRead): number[] {
    const { entry, errorCode } = read
    const topic = this.#broker.image.topicById(entry.topicId)
    const leader =
      isLeaderError(errorCode) && topic !== undefined
        ? currentLeader(this.#broker, topic.name, entry.partition)
        : undefined
    if (leader === undefined) return []
    read.currentLeader = leader
    return [leader.leaderId]
  }
}

function isLoadingRemote({ remoteLoad }: PartitionRead): boolean {
  return remoteLoad !== undefined
}

/** Releases the memory of these reads after their response was sent. */
function giveBack(reads: readonly PartitionRead[]): void {
  for (const { release } of reads) release?.()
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

function failAll(request: FetchRequest, errorCode: number, context: RequestContext): Input<FetchResponse> {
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
