// Fetch: returns records to a consumer or a follower.
//
// The handler finds the partitions (of the request, or of its session, KIP-227) and reads them. With enough bytes it
// responds at once. Otherwise the request is parked until there are enough or its wait is over; then the handler is
// called with `isResumed`, and responds with what there is. fetch/ has the reading and the response.

import {
  ErrorCode,
  ExtensionTag,
  ExtensionValue,
  FetchRequest,
  FetchResponse,
  ReplicaId,
  readExtension
} from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import { byHandler, CLUSTER, CLUSTER_ACTION, READ, TOPIC } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import { isNodeClientId } from '../cluster/node-client-id.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { type Backlogs, type ReadPlan, SMALL_BACKLOG_BYTES } from '../fetch/bulk-limit.ts'
import { buildResponse, countBytes, failAll, type Response } from '../fetch/fetch-response.ts'
import { keepDecoded, openScope, TOPIC_IDS_VERSION } from '../fetch/fetch-scope.ts'
import { type FetchScope, INVALID_SESSION_ID, recordOutcome } from '../fetch/fetch-session.ts'
import {
  availableBytes,
  type Follower,
  isUnavailableTopic,
  offsetsOnly,
  type PartitionRead,
  type ReadLimits,
  readPartitions,
  restAtEnd
} from '../fetch/read-partitions.ts'
import { Cursor, type FetchPartition } from '../replica/cursor.ts'
import type { ReadableEnd } from '../replica/delayed-fetch.ts'
import type { Partition } from '../replica/partition.ts'
import { isRackAware } from '../replica/replica-selector.ts'
import { CLOSE_CONNECTION, defineHandler, type RequestContext } from '../request/handler.ts'
import type { PARKED, Parking } from '../request/parking.ts'

/** The first version in which brokers send their epoch (KIP-903). */
const REPLICA_STATE_VERSION = 15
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

type Reply = Response | typeof CLOSE_CONNECTION
type Outcome = Reply | typeof PARKED

function handleFetch(
  broker: BrokerContext,
  request: FetchRequest,
  context: RequestContext
): Outcome | Promise<Outcome> {
  const follower = fetchingFollower(request, context)
  // Only brokers replicate, and only on the inter-broker listener.
  if (follower !== undefined && context.listenerName !== broker.config.interBrokerListenerName) {
    return failAll(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, context)
  }

  const scope = openScope(broker, request, context)
  if (scope.errorCode !== ErrorCode.NONE) {
    return { errorCode: scope.errorCode, sessionId: INVALID_SESSION_ID, responses: [] }
  }
  const { session } = scope
  if (broker.isolation?.isRedirecting) session?.partitions.wakeAll()
  const fetch = new Fetch(broker, request, context, scope)
  if (context.isResumed) {
    session?.partitions.reviewMetadata(broker.image)
    return fetch.finish()
  }

  if (follower !== undefined) broker.isolation?.onFollowerFetch(follower.replicaId, request.maxWaitMs)
  session?.bulkLimit?.onRequest(session.lastUsedMs)
  session?.partitions.review({
    metadata: broker.image,
    end: fetch.end,
    replicaId: follower?.replicaId,
    nowMs: session.lastUsedMs
  })
  return fetch.start()
}

/** The broker that sent the request; undefined for a consumer. */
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

/** Returns the test for topics that the reader may not read. A follower may read all topics or none. */
function findRefusedTopics(
  broker: BrokerContext,
  request: FetchRequest,
  context: RequestContext
): ReadLimits['refuses'] {
  const gate = createGate(broker, context)
  if (gate === undefined) return undefined

  const isConsumer = !isRepair(broker, request, context) && fetchingFollower(request, context) === undefined
  if (isConsumer) return (topic) => gate.codeFor(READ, TOPIC, topic) !== ErrorCode.NONE
  return gate.codeFor(CLUSTER_ACTION, CLUSTER, CLUSTER_NAME) === ErrorCode.NONE ? undefined : () => true
}

/** True if another broker is fetching to repair its log. Such a fetch needs the same permissions as a follower. */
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

/** One fetch request, from its first read to its response or its parking. */
class Fetch {
  readonly #broker: BrokerContext
  readonly #request: FetchRequest
  readonly #context: RequestContext
  readonly #scope: FetchScope
  readonly #limits: ReadLimits
  #minBytes: number
  /** 0 when the request does not wait. */
  #deadlineMs: number
  #isWaitingForRemote = false
  #hasReadAgain = false

  constructor(broker: BrokerContext, request: FetchRequest, context: RequestContext, scope: FetchScope) {
    this.#broker = broker
    this.#request = request
    this.#context = context
    this.#scope = scope

    const follower = fetchingFollower(request, context)
    const quotaBytes =
      follower === undefined ? broker.quotas.fetchBytesMax(context.identity, context.clientId) : request.maxBytes
    const maxBytes = Math.max(0, Math.min(request.maxBytes, quotaBytes, broker.fetchBytesMax(context.identity)))

    const mayReadFromFollower = follower === undefined && context.apiVersion >= FETCH_FROM_FOLLOWERS_VERSION
    const mayUseCloserReplica = mayReadFromFollower && request.rackId !== '' && isRackAware(broker.config)

    // A repair may read past the high watermark: after a crash of all replicas, none knows where it was.
    const readsAll =
      request.replicaState.replicaEpoch >= ExtensionValue.UNCOMMITTED_TOO && isRepair(broker, request, context)

    this.#limits = {
      maxBytes,
      end: readsAll ? 'logEnd' : readableEnd(request, follower),
      usesTopicIds: context.apiVersion >= TOPIC_IDS_VERSION,
      mayReadFromFollower,
      // The follower's position is recorded before the wait.
      follower: context.isResumed ? undefined : follower,
      mayRest: broker.isolation?.isRedirecting !== true,
      replicaId: follower?.replicaId,
      refuses: findRefusedTopics(broker, request, context),
      reader: mayUseCloserReplica ? { rackId: request.rackId, listenerName: context.listenerName } : undefined,
      wantsRemovals: readExtension(request, ExtensionTag.REMOVALS) !== undefined,
      owner: context.identity.owner,
      sender: context,
      takesRegions: context.sendsFiles === true && broker.config.get('odradek.zero.copy.enable')
    }
    this.#minBytes = Math.min(request.minBytes, maxBytes)
    this.#deadlineMs = request.maxWaitMs <= 0 ? 0 : broker.world.clock.monotonicMs() + request.maxWaitMs
  }

  get end(): ReadableEnd {
    return this.#limits.end
  }

  /**
   * Starts the first read. A consumer first waits while unread responses use too much memory. A follower does not,
   * because producers wait for it.
   */
  start(): Outcome | Promise<Outcome> {
    const isIdle = this.#deadlineMs > 0 && this.#minBytes > 0 && this.#restAll()
    if (isIdle && !this.#owesHighWatermark([])) return this.#park([], this.#minBytes)
    if (!this.#broker.responseMemory.isInDemand || this.#limits.follower !== undefined) return this.#readAndDecide()
    const responseMemory = this.#broker.responseMemory.seenBy(this.#context.identity.owner)
    if (!responseMemory.isNearlyFull) return this.#readAndDecide()

    return new Promise((resolve, reject) => {
      const holder = {
        onBudget: () => {
          this.#context.whenAbandoned(undefined)
          new Promise<Outcome>((started) => started(this.start())).then(resolve, reject)
        }
      }
      this.#context.whenAbandoned(() => responseMemory.leave(holder))
      responseMemory.requestRoom(holder)
    })
  }

  /** Most requests of a session only acknowledge the last response. Returns true if all its cursors then rest. */
  #restAll(): boolean {
    const subscription = this.#scope.session?.partitions
    if (subscription === undefined) return false
    const { wakes } = subscription
    return restAtEnd(this.#broker, subscription.awake(), this.#limits) && subscription.wakes === wakes
  }

  /** A follower that serves consumers needs a new high watermark at once, even if its own fetch has advanced it. */
  #owesHighWatermark(reads: readonly PartitionRead[]): boolean {
    const { session } = this.#scope
    if (session === undefined || this.#limits.replicaId === undefined || !isRackAware(this.#broker.config)) return false
    const isNew = ({ entry, highWatermark }: PartitionRead): boolean => highWatermark !== entry.sentHighWatermark
    return session.partitions.hasNewOffsets || reads.some(isNew)
  }

  #readAndDecide(): Outcome | Promise<Outcome> {
    const wakes = this.#scope.session?.partitions.wakes
    const reads = this.#read()
    return reads instanceof Promise
      ? reads.then((value) => this.#respondOrWait(value, wakes))
      : this.#respondOrWait(reads, wakes)
  }

  /** Responds, reads again, or parks. `wakesBefore` is the session's count of woken partitions before the read. */
  #respondOrWait(reads: readonly PartitionRead[], wakesBefore: number | undefined): Outcome | Promise<Outcome> {
    const sessionPartitions = this.#scope.session?.partitions
    // A session skips idle ("resting") partitions. One of them may have received records during the read.
    const wasWoken = sessionPartitions?.wakes !== wakesBefore
    if (reads.some(isLoadingRemote)) this.#allowRemoteWait()

    const hasUnreadPartitions = (sessionPartitions?.size ?? 0) > reads.length
    const hasNothingToWaitFor = !hasUnreadPartitions && reads.every(isUnavailableTopic)
    if (this.#deadlineMs === 0 || hasNothingToWaitFor || reads.some(cannotWait)) return this.#respond(reads)

    const bytes = availableBytes(reads, this.#minBytes)
    if (bytes >= this.#minBytes || this.#owesHighWatermark(reads)) return this.#respond(reads)
    if (this.#deadlineMs <= this.#broker.world.clock.monotonicMs()) return this.#respond(reads)

    // Records that arrived during the read would not wake a parked fetch, so it reads again.
    const { end } = this.#limits
    const hasGrown =
      wasWoken ||
      reads.some(({ remoteLoad }) => remoteLoad?.isDone) ||
      reads.some((read) => read.partition !== undefined && read.partition.endFor(end) !== read.readableEnd)
    // Reread at most once, because a busy log grows during every file read.
    if (hasGrown && bytes > 0 && this.#hasReadAgain) return this.#respond(reads)

    releaseBuffers(reads)
    if (!hasGrown) return this.#park(reads, this.#minBytes - bytes)
    this.#hasReadAgain = true
    return this.#readAndDecide()
  }

  /** As in Apache Kafka, the fetch waits for records from tiered storage regardless of the request's maximum wait. */
  #allowRemoteWait(): void {
    if (this.#isWaitingForRemote) return
    this.#isWaitingForRemote = true
    const { world, config } = this.#broker
    this.#deadlineMs = Math.max(this.#deadlineMs, world.clock.monotonicMs() + config.get('remote.fetch.max.wait.ms'))
    this.#minBytes = 1
  }

  /** Parks the request until its partitions have `missingBytes` more, or its deadline comes. */
  #park(reads: readonly PartitionRead[], missingBytes: number): Outcome {
    if (this.#context.isAbandoned === true) return this.#respond([])

    const partitions: Partition[] = []
    for (const { partition } of reads) {
      if (partition !== undefined) partitions.push(partition)
    }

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
    keepDecoded(parking, this.#request, this.#scope)
    return parking.park(parked, image)
  }

  /** Reads the partitions. A read from files reserves its memory first, because many can be under way at once. */
  #read(): PartitionRead[] | Promise<PartitionRead[]> {
    const { entries, softLimit } = this.#plan()
    const reads = readPartitions(this.#broker, entries, this.#limits, softLimit)
    if (!(reads instanceof Promise)) return reads

    let bytes = 0
    for (const { maxBytes } of entries) bytes += Math.max(0, maxBytes)
    const reserved = Math.min(bytes, this.#limits.maxBytes)
    const responseMemory = this.#broker.responseMemory.seenBy(this.#context.identity.owner)
    responseMemory.reserve(reserved)
    return reads.finally(() => responseMemory.release(reserved))
  }

  #plan(): ReadPlan<FetchPartition> {
    const { session, partitions } = this.#scope
    const { replicaId } = this.#limits
    const entries = session?.partitions.awake() ?? partitions
    if (session?.bulkLimit === undefined || replicaId === undefined) return { entries, softLimit: undefined }
    const backlogs = followerBacklogs(this.#broker, replicaId)
    return session.bulkLimit.plan(entries, backlogs, this.#broker.world.clock.monotonicMs())
  }

  /** Responds with the available records after the wait. */
  finish(): Reply | Promise<Reply> {
    const reads = this.#read()
    return reads instanceof Promise ? reads.then((value) => this.#respond(value)) : this.#respond(reads)
  }

  /** Responds, unless this broker is cut off and the consumer waits for records that cannot arrive here. */
  #respond(reads: readonly PartitionRead[]): Reply {
    const { isolation } = this.#broker
    if (!isolation?.isRedirecting || this.#limits.replicaId !== undefined) return this.#respondWithinQuota(reads)

    const isBlocked = ({ partition }: PartitionRead): boolean => isolation.isBlocked(partition)
    const isEmpty = reads.every(
      (read) => read.sizeInBytes === 0 && !read.hasMore && !isLoadingRemote(read) && !cannotWait(read)
    )
    const redirect = isolation.redirectFetch(this.#context.connectionId, isEmpty && reads.some(isBlocked))
    if (redirect === undefined) return this.#respondWithinQuota(reads)
    if (redirect === 'disconnect') {
      releaseBuffers(reads)
      return CLOSE_CONNECTION
    }
    const errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
    return this.#respondWith(reads.map((read) => (isBlocked(read) ? { ...read, errorCode } : read)))
  }

  /**
   * Responds, but omits the records if they exceed a quota, because a consumer could avoid throttling by reconnecting.
   */
  #respondWithinQuota(reads: readonly PartitionRead[]): Response {
    const { quotas, world } = this.#broker
    if (!quotas.isActive || this.#limits.replicaId !== undefined) return this.#respondWith(reads)

    const used = { amount: reads.reduce((sum, read) => sum + read.sizeInBytes, 0), nowMs: world.clock.monotonicMs() }
    const throttleTimeMs = quotas.fetchDelayMs(this.#context.identity, this.#context.clientId, used)
    if (throttleTimeMs === 0) return this.#respondWith(reads)

    const withoutRecords = reads.map((read) => ({
      ...read,
      records: [],
      sizeInBytes: 0,
      hasMore: read.hasMore || read.sizeInBytes > 0
    }))
    return { ...this.#respondWith(withoutRecords), throttleTimeMs }
  }

  #respondWith(reads: readonly PartitionRead[]): Response {
    // The record buffers belong to the logs, and are released once the socket has sent them.
    const lent = reads.filter(({ release }) => release !== undefined)
    if (lent.length > 0) this.#context.whenSent(() => releaseBuffers(lent))
    countBytes(this.#broker, reads, this.#limits.replicaId)

    const { session } = this.#scope
    if (session === undefined) return this.#respondInFull(reads)

    // Within a session, the response has only the partitions that changed.
    const included: PartitionRead[] = []
    for (const read of reads) {
      const { entry } = read
      if (recordOutcome(entry, read)) included.push(read)
      const wasPassedOver = read.hasMore && read.sizeInBytes === 0
      if (entry instanceof Cursor && !wasPassedOver) entry.onServed()
    }
    for (const cursor of session.partitions.takeNewOffsets()) {
      const offsets = cursor.restsAt && offsetsOnly(cursor, cursor.restsAt)
      if (offsets !== undefined && recordOutcome(cursor, offsets)) included.push(offsets)
    }
    session.bulkLimit?.onResponse(this.#broker.world.clock.monotonicMs())
    return buildResponse(this.#broker, this.#context, session.id, included)
  }

  /** Responds with every partition, and creates the session that the request may have asked for. */
  #respondInFull(reads: readonly PartitionRead[]): Response {
    let sessionId = INVALID_SESSION_ID
    if (this.#scope.wantsSession) {
      for (const read of reads) recordOutcome(read.entry, read)
      const entries = reads.map((read) => read.entry)
      const { usesTopicIds, replicaId, refuses } = this.#limits
      const isAuthorizedFollower = replicaId !== undefined && refuses === undefined
      sessionId = this.#broker.fetchSessions.create(
        entries,
        usesTopicIds,
        this.#broker.world.clock.monotonicMs(),
        isAuthorizedFollower,
        this.#context.identity.owner
      )
    }
    return buildResponse(this.#broker, this.#context, sessionId, reads)
  }
}

function followerBacklogs({ replicas }: BrokerContext, replicaId: number): Backlogs<FetchPartition> {
  return {
    bytes({ topic, partition, fetchOffset }) {
      const log = replicas.get(topic, partition)?.log
      return log === undefined || fetchOffset >= log.state.writtenOffset
        ? 0
        : log.tail.bytesFrom(fetchOffset, SMALL_BACKLOG_BYTES)
    },
    isLagging: ({ topic, partition }) => replicas.get(topic, partition)?.isLagging(replicaId) === true
  }
}

/** True when the reader must act on this result: an error, a diverged log, or a closer replica. */
function cannotWait(read: PartitionRead): boolean {
  if (isUnavailableTopic(read)) return false
  return read.errorCode !== ErrorCode.NONE || read.divergingEpoch !== undefined || read.preferredReadReplica >= 0
}

function isLoadingRemote({ remoteLoad }: PartitionRead): boolean {
  return remoteLoad !== undefined
}

function releaseBuffers(reads: readonly PartitionRead[]): void {
  for (const { release } of reads) release?.()
}
