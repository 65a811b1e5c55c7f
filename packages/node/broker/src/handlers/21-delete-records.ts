// DeleteRecords: advances the log start offset. Records below it become unreadable immediately, and their segments are
// deleted later. The response is sent once the new offset is on disk and all live replicas have applied it. (Apache
// Kafka checkpoints the offset once a minute, so a `kill -9` brings the records back.) Pending delayed records are
// first moved to the end of the log, because no consumer could have read them yet, unless the request asks to delete
// them too.

import { holdsBrokerState } from '@odradek/base'
import {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  ErrorCode,
  ExtensionTag,
  extensionField,
  hasExtension,
  type Input,
  readExtension
} from '@odradek/protocol'
import { DELETE, forEachItem, TOPIC } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { findDelivery } from '../queue/delivery/deliveries.ts'
import type { Partition } from '../replica/partition.ts'
import { missingTopicCode } from '../replica/topic-lookup.ts'
import { defineHandler } from '../request/handler.ts'
import { dedupePartitions, type PartitionAccessors } from '../request/repeated-partitions.ts'

type DeleteRecordsRequestDeleteRecordsTopic = DeleteRecordsRequest['topics'][number]
type DeleteRecordsRequestDeleteRecordsPartition = DeleteRecordsRequestDeleteRecordsTopic['partitions'][number]
type DeleteRecordsResponseDeleteRecordsPartitionResult = DeleteRecordsResponse['topics'][number]['partitions'][number]

/** The offset that stands for the high watermark. */
const HIGH_WATERMARK = -1
const NO_LOW_WATERMARK = -1

type Result = Input<DeleteRecordsResponseDeleteRecordsPartitionResult>

/** A new log start that still has to reach the disk and the followers. */
interface Deletion {
  readonly partition: Partition
  readonly offset: number
  readonly result: Result
}

/** What a request waits for. Each part writes its outcome into its entry of the response. */
interface Work {
  readonly deletions: Deletion[]
  /** Moves of delayed records, each of which adds a deletion when it succeeds. */
  readonly moves: Promise<void>[]
  readonly timeoutMs: number
}

const named: PartitionAccessors<DeleteRecordsRequestDeleteRecordsTopic, DeleteRecordsRequestDeleteRecordsPartition> = {
  topicName: ({ name }) => name,
  topicPartitions: ({ partitions }) => partitions,
  partitionIndex: ({ partitionIndex }) => partitionIndex,
  withPartitions: (topic, partitions) => ({ ...topic, partitions })
}

export const deleteRecordsHandler = defineHandler<BrokerContext, DeleteRecordsRequest, DeleteRecordsResponse>(
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  (broker, request) => {
    const { timeoutMs } = request
    const work: Work = { deletions: [], moves: [], timeoutMs }
    const wanted = request.topics.filter(({ partitions }) => partitions.length > 0)
    const response = {
      topics: dedupePartitions(wanted, named).map((topic) => {
        const topicId = readExtension(topic, ExtensionTag.TOPIC_ID)?.toString()
        const deleteFrom = (partition: DeleteRecordsRequestDeleteRecordsPartition) =>
          deleteRecords(broker, { topic: topic.name, topicId, wanted: partition, work })
        return { name: topic.name, partitions: topic.partitions.map(deleteFrom) }
      })
    }
    if (work.deletions.length + work.moves.length === 0) return response
    return finish(broker, work).then(() => response)
  },
  {
    access: forEachItem('topics', ({ name }, { gate }) => gate.codeFor(DELETE, TOPIC, name)),
    failure: (request, errorCode) => ({
      topics: request.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => failed(partitionIndex, errorCode))
      }))
    })
  }
)

async function finish(broker: BrokerContext, { deletions, moves, timeoutMs }: Work): Promise<void> {
  let leftMs = timeoutMs
  if (moves.length > 0) {
    const startMs = broker.world.clock.monotonicMs()
    await Promise.all(moves)
    leftMs -= broker.world.clock.monotonicMs() - startMs
  }

  const directories = new Set(deletions.map(({ partition }) => partition.log.directory))
  await Promise.all([
    // Records that were reported as deleted must not reappear after a crash.
    ...Array.from(directories, (directory) => directory.keepLogStarts()),
    ...deletions.map((deletion) => awaitFollowers(broker, deletion, leftMs))
  ])

  // A full disk does not fail the request, because the deletion may be what frees up space.
  for (const { partition, result } of deletions) {
    if (partition.log.directory.isOffline)
      Object.assign(result, failed(partition.partition, ErrorCode.KAFKA_STORAGE_ERROR))
  }
}

async function awaitFollowers(
  broker: BrokerContext,
  { partition, offset, result }: Deletion,
  timeoutMs: number
): Promise<void> {
  result.errorCode = await broker.replicas.awaitDeletion(partition, offset, Math.max(0, timeoutMs))
  if (result.errorCode === ErrorCode.NONE) result.lowWatermark = partition.lowWatermark
}

interface Wanted {
  readonly topic: string
  readonly topicId: string | undefined
  readonly wanted: DeleteRecordsRequestDeleteRecordsPartition
  readonly work: Work
}

function deleteRecords(broker: BrokerContext, { topic, topicId, wanted, work }: Wanted): Result {
  const { partitionIndex } = wanted
  if (holdsBrokerState(topic)) return failed(partitionIndex, ErrorCode.INVALID_TOPIC_EXCEPTION)
  const partition = broker.replicas.get(topic, partitionIndex)
  if (partition === undefined) return failed(partitionIndex, missingTopicCode(broker, topic, partitionIndex))
  const isOtherTopic = topicId !== undefined && topicId !== partition.topicId
  const errorCode = isOtherTopic ? ErrorCode.INCONSISTENT_TOPIC_ID : partition.checkLeader()
  if (errorCode !== ErrorCode.NONE) return failed(partitionIndex, errorCode)
  const { log } = partition
  if (log.config.isCompact && !log.config.isDelete) return failed(partitionIndex, ErrorCode.POLICY_VIOLATION)
  const offset = wanted.offset === HIGH_WATERMARK ? log.highWatermark : wanted.offset
  if (offset < 0) return failed(partitionIndex, ErrorCode.OFFSET_OUT_OF_RANGE)

  const result = failed(partitionIndex, ErrorCode.NONE)
  const delivery = findDelivery(partition)
  const deletesRecords = offset > log.logStartOffset && offset <= log.highWatermark
  if (delivery === undefined || !deletesRecords || hasExtension(wanted, ExtensionTag.DELAYED_RECORDS)) {
    advanceLogStart({ partition, offset, result }, work)
    return result
  }

  const isToEnd = offset === log.highWatermark
  const move = delivery.vacate(offset, work).then((moveCode) => {
    result.errorCode = partition.checkLeader() || moveCode
    if (result.errorCode !== ErrorCode.NONE) return

    advanceLogStart({ partition, offset, result }, work)
    if (isToEnd && delivery.held?.open.size) {
      result.unknownTaggedFields = [extensionField(ExtensionTag.DELAYED_RECORDS)]
    }
  })
  work.moves.push(move)
  return result
}

function advanceLogStart(deletion: Deletion, { deletions }: Work): void {
  const { partition, offset, result } = deletion
  if (!partition.log.advanceLogStartOffset(offset)) {
    result.errorCode = ErrorCode.OFFSET_OUT_OF_RANGE
    return
  }

  partition.wakeFetches()
  result.lowWatermark = partition.lowWatermark
  // A repeated request waits too, because the checkpoint of the first one may not be written yet.
  if (offset > 0 || partition.lowWatermark < offset) deletions.push(deletion)
}

function failed(partitionIndex: number, errorCode: number): Result {
  return { partitionIndex, lowWatermark: NO_LOW_WATERMARK, errorCode }
}
