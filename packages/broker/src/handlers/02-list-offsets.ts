// ListOffsets: the start or end of a log, the first offset at a timestamp, or the offset with the largest timestamp.

import {
  ErrorCode,
  ExtensionTag,
  type Input,
  ListOffsetsRequest,
  ListOffsetsResponse,
  readExtension
} from '@odradek/protocol'
import { DESCRIBE, forEachItem, TOPIC } from '../access/access.ts'
import { reportBacklog } from '../backlog/backlog-request.ts'
import { missingTopicCode } from '../cluster/topic-lookup.ts'
import type { BrokerContext } from '../node/broker-context.ts'
import type { Partition } from '../replica/partition.ts'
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
  const wanted = requestedPartitions(request)
  for (let begin = 0; begin < wanted.length; begin += PARTITIONS_AT_ONCE) {
    const group = wanted.slice(begin, begin + PARTITIONS_AT_ONCE)
    const responses = await Promise.all(
      group.map((each) => listOffset(broker, { request, context, partitionCount: wanted.length, ...each }))
    )
    for (const [index, response] of responses.entries()) topics[group[index].topicIndex].partitions.push(response)
    await pause()
  }
  return { topics }
}

type WantedPartition = Pick<Wanted, 'topic' | 'wanted' | 'isRepeated'> & { readonly topicIndex: number }

/** Lists every partition once; a partition that is named more often gets one error, as in Apache Kafka. */
function requestedPartitions({ topics }: ListOffsetsRequest): WantedPartition[] {
  const seen = new Map<string, { isRepeated: boolean }>()
  const all: WantedPartition[] = []
  for (const [topicIndex, { name, partitions }] of topics.entries()) {
    for (const wanted of partitions) {
      const key = `${name}-${wanted.partitionIndex}`
      const before = seen.get(key)
      if (before !== undefined) {
        before.isRepeated = true
        continue
      }
      const entry = { topicIndex, topic: name, wanted, isRepeated: false }
      seen.set(key, entry)
      all.push(entry)
    }
  }
  return all
}

interface Wanted {
  readonly request: ListOffsetsRequest
  readonly topic: string
  readonly wanted: ListOffsetsRequestListOffsetsPartition
  readonly isRepeated: boolean
  readonly context: RequestContext
  readonly partitionCount: number
}

async function listOffset(broker: BrokerContext, options: Wanted): Promise<PartitionResponse> {
  const { request, topic, wanted, context, isRepeated, partitionCount } = options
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
  // an earlier leader may have returned higher offsets to consumers than the high watermark that this leader knows so
  // far
  const isUncertain = request.replicaId === CONSUMER && partition.isHighWatermarkBehind
  try {
    const search = lookUp(partition, timestamp, readableEnd(partition, request))
    const found = await (partition.log.remote === undefined ? search : withinRemoteTimeout(broker, request, search))
    if (found === undefined) return failed(partitionIndex, ErrorCode.REQUEST_TIMED_OUT)
    if (isUncertain && (timestamp === LATEST || (found === NOTHING && isTime(timestamp))))
      return failed(partitionIndex, unavailableCode(context))
    const leaderEpoch = context.apiVersion >= LEADER_EPOCH_VERSION ? found.leaderEpoch : NO_LEADER_EPOCH
    const response = { partitionIndex, errorCode: ErrorCode.NONE, ...found, leaderEpoch }

    const field = readExtension(wanted, ExtensionTag.BACKLOG)
    if (field === undefined) return response
    return { ...response, ...(await reportBacklog(broker, partition, { field, context, partitionCount })) }
  } catch (error) {
    // Tiered storage logs its failures, at a limited rate.
    if (partition.log.remote !== undefined) return failed(partitionIndex, ErrorCode.KAFKA_STORAGE_ERROR)
    broker.world.logger.log(
      'ERROR',
      'kafka.server.ReplicaManager',
      `Looking up the offset for timestamp ${timestamp} in ${topic}-${partitionIndex} failed`,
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

async function lookUp(partition: Partition, timestamp: number, end: number): Promise<Found> {
  const { log } = partition
  switch (timestamp) {
    case LATEST:
      return { timestamp: -1, offset: end, leaderEpoch: partition.leaderEpoch }
    case EARLIEST:
      return atOffset(partition, log.logStartOffset)
    case EARLIEST_LOCAL:
      return atOffset(partition, log.localLogStartOffset)
    case LATEST_TIERED:
      return log.remote === undefined ? NOTHING : atOffset(partition, await log.remote.lastCopiedOffset())
    case EARLIEST_PENDING_UPLOAD:
      if (log.remote === undefined) return NOTHING
      return atOffset(partition, Math.max((await log.remote.lastCopiedOffset()) + 1, log.logStartOffset))
  }
  const records = log.remote ?? log
  const found = await (timestamp === MAX_TIMESTAMP
    ? records.offsetOfMaxTimestamp()
    : records.offsetForTimestamp(timestamp))
  if (found === undefined || found.offset >= end) return NOTHING
  return found
}

/** With the leader epoch in which the record at `offset` was written; -1 when the log does not know. */
function atOffset({ log }: Partition, offset: number): Found {
  return { timestamp: -1, offset, leaderEpoch: log.state.epochs.epochForOffset(offset) }
}

function failed(partitionIndex: number, errorCode: number): PartitionResponse {
  return { partitionIndex, errorCode, timestamp: -1, offset: -1, leaderEpoch: -1 }
}
