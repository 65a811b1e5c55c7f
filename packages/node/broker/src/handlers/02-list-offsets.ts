// ListOffsets: the start or end of a log, the first offset at a timestamp, or the offset with the largest timestamp.

import {
  ErrorCode,
  ExtensionTag,
  type Input,
  ListOffsetsRequest,
  ListOffsetsResponse,
  readExtension,
  readUnreadQuery,
  unreadReportField
} from '@odradek/protocol'
import { DESCRIBE, forEachItem, TOPIC } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { reportBacklog } from '../queue/backlog/backlog-request.ts'
import { UNREAD_READ_MS } from '../queue/backlog/unread-records.ts'
import { reportUnread } from '../queue/backlog/unread-request.ts'
import { compactedEndOffset } from '../remote/metadata/compacted-range.ts'
import type { Partition } from '../replica/partition.ts'
import { missingTopicCode } from '../replica/topic-lookup.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

type ListOffsetsRequestListOffsetsPartition = ListOffsetsRequest['topics'][number]['partitions'][number]
type ListOffsetsResponseListOffsetsPartitionResponse = ListOffsetsResponse['topics'][number]['partitions'][number]

type Response = Input<ListOffsetsResponse>
type PartitionResponse = Input<ListOffsetsResponseListOffsetsPartitionResponse>

const LATEST = -1
const EARLIEST = -2
const MAX_TIMESTAMP = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6
/** The first version that supports each of these timestamps. */
const SINCE_VERSION = new Map([
  [LATEST, 1],
  [EARLIEST, 1],
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
  [EARLIEST_PENDING_UPLOAD, 11]
])
const CONSUMER = -1
/** The replica id of a tool that may read any replica. */
const DEBUGGER = -2
const NO_LEADER_EPOCH = -1
const LEADER_EPOCH_VERSION = 4
/** Clients know OFFSET_NOT_AVAILABLE from this version on (KIP-207). */
const OFFSET_NOT_AVAILABLE_VERSION = 5
const READ_COMMITTED = 1
/** The number of look-ups that may wait for the disk at once. */
const PARTITIONS_AT_ONCE = 64

export const listOffsetsHandler = defineHandler<BrokerContext, ListOffsetsRequest, ListOffsetsResponse>(
  ListOffsetsRequest,
  ListOffsetsResponse,
  handleListOffsets,
  {
    access: forEachItem('topics', ({ name }, { gate }) => gate.codeFor(DESCRIBE, TOPIC, name)),
    failure: (request, errorCode) => ({
      topics: request.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => failed(partitionIndex, errorCode))
      }))
    })
  }
)

async function handleListOffsets(
  broker: BrokerContext,
  request: ListOffsetsRequest,
  context: RequestContext
): Promise<Response> {
  const pause = broker.world.scheduler.slices('offset lookups')
  const topics = request.topics.map(({ name }) => ({ name, partitions: [] as PartitionResponse[] }))
  const all = requestedPartitions(request)
  const deadlineMs = broker.world.clock.monotonicMs() + UNREAD_READ_MS
  const lookup = { request, context, partitionCount: all.length, deadlineMs }

  for (let begin = 0; begin < all.length; begin += PARTITIONS_AT_ONCE) {
    const group = all.slice(begin, begin + PARTITIONS_AT_ONCE)
    const started = group.map((each) => listOffset(broker, lookup, each))
    const responses = areAllKnown(started) ? started : await Promise.all(started)
    for (let index = 0; index < group.length; index++) topics[group[index].topicIndex].partitions.push(responses[index])
    await pause()
  }
  return { topics }
}

function areAllKnown<T>(results: (T | Promise<T>)[]): results is T[] {
  return !results.some((result) => result instanceof Promise)
}

/** Lists every partition once; a partition that is named more often gets one error, as in Apache Kafka. */
function requestedPartitions({ topics }: ListOffsetsRequest): Wanted[] {
  const seen = new Map<string, Map<number, Wanted>>()
  const all: Wanted[] = []

  for (const [topicIndex, { name, partitions }] of topics.entries()) {
    const ofTopic = seen.getOrInsert(name, new Map())

    for (const wanted of partitions) {
      const before = ofTopic.get(wanted.partitionIndex)
      if (before !== undefined) {
        before.isRepeated = true
        continue
      }
      const entry = { topicIndex, topic: name, wanted, isRepeated: false }
      ofTopic.set(wanted.partitionIndex, entry)
      all.push(entry)
    }
  }
  return all
}

interface LookupContext {
  readonly request: ListOffsetsRequest
  readonly context: RequestContext
  readonly partitionCount: number
  /** For the reads of an UNREAD_RECORDS field. */
  readonly deadlineMs: number
}

interface Wanted {
  readonly topicIndex: number
  readonly topic: string
  readonly wanted: ListOffsetsRequestListOffsetsPartition
  isRepeated: boolean
}

function listOffset(
  broker: BrokerContext,
  lookup: LookupContext,
  { topic, wanted, isRepeated }: Wanted
): PartitionResponse | Promise<PartitionResponse> {
  const { request, context } = lookup
  const { partitionIndex, timestamp } = wanted
  if (isRepeated) return failed(partitionIndex, ErrorCode.INVALID_REQUEST)
  const since = SINCE_VERSION.get(timestamp)
  if (timestamp < 0 && (since === undefined || context.apiVersion < since))
    return failed(partitionIndex, ErrorCode.UNSUPPORTED_VERSION)
  const partition = broker.replicas.get(topic, partitionIndex)
  if (partition === undefined) return failed(partitionIndex, missingTopicCode(broker, topic, partitionIndex))
  const { currentLeaderEpoch } = wanted
  const isForAnyReplica = request.replicaId === DEBUGGER
  const errorCode = isForAnyReplica
    ? partition.checkLeaderEpoch(currentLeaderEpoch)
    : partition.checkLeader(currentLeaderEpoch)
  if (errorCode !== ErrorCode.NONE) return failed(partitionIndex, errorCode)

  // An earlier leader may have returned higher offsets to consumers than the high watermark that this one knows.
  const isUncertain = request.replicaId === CONSUMER && partition.isHighWatermarkBehind
  if (isUncertain && timestamp === LATEST) return failed(partitionIndex, unavailableCode(context))

  const known = findKnown(partition, timestamp, readableEnd(partition, request))
  const isComplete = known !== undefined && !wanted.unknownTaggedFields?.length
  if (isComplete) return toResponse(partitionIndex, known, context)
  return searchOffset(broker, lookup, { partition, wanted, known, isUncertain })
}

interface Search {
  readonly partition: Partition
  readonly wanted: ListOffsetsRequestListOffsetsPartition
  readonly known: Found | undefined
  readonly isUncertain: boolean
}

/** Performs a lookup that needs the disk, tiered storage or a coordinator. */
async function searchOffset(
  broker: BrokerContext,
  { request, context, partitionCount, deadlineMs }: LookupContext,
  { partition, wanted, known, isUncertain }: Search
): Promise<PartitionResponse> {
  const { partitionIndex, timestamp } = wanted
  try {
    const search = known ? Promise.resolve(known) : lookUp(partition, timestamp, request)
    const found = await (partition.log.remote === undefined ? search : withinRemoteTimeout(broker, request, search))
    if (found === undefined) return failed(partitionIndex, ErrorCode.REQUEST_TIMED_OUT)
    if (isUncertain && found === NOTHING && isTime(timestamp)) return failed(partitionIndex, unavailableCode(context))
    const response = toResponse(partitionIndex, found, context)

    const query = readUnreadQuery(wanted)
    if (query !== undefined) {
      const report = await reportUnread(broker, partition, { query, context, deadlineMs })
      return { ...response, unknownTaggedFields: [unreadReportField(report)] }
    }

    const field = readExtension(wanted, ExtensionTag.BACKLOG)
    if (field === undefined) return response
    return { ...response, ...(await reportBacklog(broker, partition, { field, context, partitionCount })) }
  } catch (error) {
    // Tiered storage logs its failures, at a limited rate.
    if (partition.log.remote !== undefined) return failed(partitionIndex, ErrorCode.KAFKA_STORAGE_ERROR)
    broker.world.logger.log(
      'ERROR',
      'kafka.server.ReplicaManager',
      `Looking up the offset for timestamp ${timestamp} in ${partition.topic}-${partitionIndex} failed`,
      error
    )
    return failed(partitionIndex, ErrorCode.KAFKA_STORAGE_ERROR)
  }
}

/** Undefined when the remote store takes too long. */
async function withinRemoteTimeout(
  { world, config }: Pick<BrokerContext, 'world' | 'config'>,
  { timeoutMs }: ListOffsetsRequest,
  search: Promise<Found>
): Promise<Found | undefined> {
  const { promise, resolve } = Promise.withResolvers<undefined>()
  const delayMs = timeoutMs > 0 ? timeoutMs : config.get('remote.list.offsets.request.timeout.ms')
  const timer = world.timers.schedule(delayMs, () => resolve(undefined))
  return Promise.race([search, promise]).finally(() => timer.cancel())
}

function isTime(timestamp: number): boolean {
  return timestamp >= 0 || timestamp === MAX_TIMESTAMP
}

function unavailableCode({ apiVersion }: RequestContext): number {
  return apiVersion >= OFFSET_NOT_AVAILABLE_VERSION ? ErrorCode.OFFSET_NOT_AVAILABLE : ErrorCode.LEADER_NOT_AVAILABLE
}

/** The end of the records that the reader can see. */
function readableEnd(partition: Partition, request: ListOffsetsRequest): number {
  const { log } = partition
  if (request.replicaId !== CONSUMER) return log.logEndOffset
  return request.isolationLevel === READ_COMMITTED ? log.lastStableOffset : log.highWatermark
}

interface Found {
  readonly timestamp: number
  readonly offset: number
  readonly leaderEpoch: number
}

const NOTHING: Found = { timestamp: -1, offset: -1, leaderEpoch: -1 }

/** The offsets that a log has in memory. Undefined for the others. */
function findKnown(partition: Partition, timestamp: number, end: number): Found | undefined {
  const { log } = partition
  switch (timestamp) {
    case LATEST:
      return { timestamp: -1, offset: end, leaderEpoch: partition.leaderEpoch }
    case EARLIEST:
      return atOffset(partition, log.logStartOffset)
    case EARLIEST_LOCAL:
      return atOffset(partition, log.localLogStartOffset)
    default:
      return undefined
  }
}

async function lookUp(partition: Partition, timestamp: number, request: ListOffsetsRequest): Promise<Found> {
  const { log } = partition
  const end = readableEnd(partition, request)
  switch (timestamp) {
    case LATEST_TIERED:
      return log.remote === undefined ? NOTHING : atOffset(partition, await log.remote.lastCopiedOffset())
    case EARLIEST_PENDING_UPLOAD:
      if (log.remote === undefined) return NOTHING
      // A new replica would start here, and the copies before it may need tombstones that this log has removed.
      if (request.replicaId >= 0 && compactedEndOffset(log.state) > log.localLogStartOffset)
        return atOffset(partition, log.localLogStartOffset)
      return atOffset(partition, Math.max((await log.remote.lastCopiedOffset()) + 1, log.logStartOffset))
  }
  const records = log.remote ?? log
  const found = await (timestamp === MAX_TIMESTAMP
    ? records.offsetOfMaxTimestamp()
    : records.offsetForTimestamp(timestamp))
  if (found === undefined || found.offset >= end) return NOTHING
  return found
}

/** Returns `offset` with the leader epoch in which its record was written, or -1 if the epoch is unknown. */
function atOffset({ log }: Partition, offset: number): Found {
  return { timestamp: -1, offset, leaderEpoch: log.state.epochs.epochForOffset(offset) }
}

function toResponse(partitionIndex: number, found: Found, { apiVersion }: RequestContext): PartitionResponse {
  const leaderEpoch = apiVersion >= LEADER_EPOCH_VERSION ? found.leaderEpoch : NO_LEADER_EPOCH
  return { partitionIndex, errorCode: ErrorCode.NONE, timestamp: found.timestamp, offset: found.offset, leaderEpoch }
}

function failed(partitionIndex: number, errorCode: number): PartitionResponse {
  return { partitionIndex, errorCode, timestamp: -1, offset: -1, leaderEpoch: -1 }
}
