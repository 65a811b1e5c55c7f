// Reads and writes whole batches at the leader of a partition. Requests identify the topic by its id where possible, so
// that a recreated topic is never mistaken for the old one.
import type { BufferPool } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import type { Cluster } from '@odradek/client/internal'
import {
  ErrorCode,
  ExtensionValue,
  FetchRequest,
  FetchResponse,
  iterateBatches,
  OffsetForLeaderEpochRequest,
  OffsetForLeaderEpochResponse,
  ProduceRequest,
  ProduceResponse,
  type RecordBatch
} from '@odradek/protocol'
import type { SavedLog } from './archive/manifest.ts'

export type LogName = Pick<SavedLog, 'topic' | 'topicId' | 'partition'>

/** Leaves room for the response header in the pool's largest buffer. */
const FETCH_BYTES = 4 * 1024 * 1024 - 4096

function callLeader<T>(
  cluster: Cluster,
  { topic, partition }: LogName,
  send: (node: number, signal: AbortSignal) => Promise<T>
): Promise<T> {
  return cluster.retry(`A request for ${topic}-${partition}`, {}, async (signal) => {
    try {
      await cluster.metadata([topic], { signal })
      const leader = cluster.findLeader(topic, partition)
      if (leader === undefined) throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE)
      return await send(leader.nodeId, signal)
    } catch (error) {
      cluster.invalidate(topic)
      throw error
    }
  })
}

function check(errorCode: number, subject: string, reason?: string | null): void {
  if (errorCode === ErrorCode.NONE) return
  throw new KafkaError(errorCode, { message: `${subject}: ${reason ?? new KafkaError(errorCode).message}` })
}

interface FetchOptions {
  readonly buffers: BufferPool
  /** Receives the function that returns the batches' buffer to the pool. */
  readonly onBorrowed: (returnToPool: () => void) => void
  readonly maxBytes?: number
  /** A response without batches is not retried, unless a quota or the high watermark explains it. */
  readonly mayBeEmpty?: boolean
}

/** Fetches at least one batch from an offset below the high watermark. The batches are contiguous in one buffer. */
export function fetchBatches(
  cluster: Cluster,
  log: LogName,
  fetchOffset: number,
  { maxBytes = FETCH_BYTES, mayBeEmpty = false, ...loan }: FetchOptions
): Promise<RecordBatch[]> {
  const { topic, topicId, partition } = log
  const subject = `Offset ${fetchOffset} of ${topic}-${partition} cannot be read`
  const topics = [{ topic, topicId, partitions: [{ partition, fetchOffset, partitionMaxBytes: maxBytes }] }]

  return callLeader(cluster, log, async (node, signal) => {
    const request = { maxWaitMs: 500, minBytes: 1, maxBytes, topics }
    const response = await cluster.attempt({ node }, FetchRequest, FetchResponse, request, { signal, ...loan })
    const fetched = response.responses.at(0)?.partitions.at(0)
    check(fetched?.errorCode ?? response.errorCode, subject)

    const batches = iterateBatches(fetched?.records ?? Buffer.alloc(0)).filter((each) => each.nextOffset > fetchOffset)
    // A quota, a slow remote store or a new leader returns nothing at first.
    const isHeldBack = response.throttleTimeMs > 0 || (fetched?.highWatermark ?? 0) <= fetchOffset
    if (batches.length === 0 && (!mayBeEmpty || isHeldBack))
      check(ErrorCode.OFFSET_NOT_AVAILABLE, subject, 'the broker returns no records')

    if (!batches.every((batch) => batch.isValid())) check(ErrorCode.CORRUPT_MESSAGE, subject)
    return batches
  })
}

/** The offset at which the leader's log continues with a later epoch. It is -1 if the leader does not know. */
export function findEndOfEpoch(cluster: Cluster, log: LogName, leaderEpoch: number): Promise<number> {
  const { topic, partition } = log
  const request = { topics: [{ topic, partitions: [{ partition, leaderEpoch }] }] }

  return callLeader(cluster, log, async (node, signal) => {
    const { topics } = await cluster.attempt(
      { node },
      OffsetForLeaderEpochRequest,
      OffsetForLeaderEpochResponse,
      request,
      { signal }
    )
    const [{ errorCode, endOffset }] = topics[0].partitions
    check(errorCode, `The epochs of ${topic}-${partition} cannot be read`)
    return endOffset
  })
}

/** Resolves when the in-sync replicas have the batches. By default they keep their offsets, so a retry is safe. */
export function appendBatches(
  cluster: Cluster,
  log: LogName,
  records: Buffer,
  acks: number = ExtensionValue.RESTORE_ACKS
): Promise<void> {
  const { topic: name, topicId, partition: index } = log
  const topicData = [{ name, topicId, partitionData: [{ index, records }] }]
  return callLeader(cluster, log, async (node, signal) => {
    const request = { acks, timeoutMs: cluster.requestTimeoutMs, topicData }
    const { responses } = await cluster.attempt({ node }, ProduceRequest, ProduceResponse, request, { signal })
    const [{ errorCode, errorMessage }] = responses[0].partitionResponses
    check(errorCode, `${name}-${index} cannot be restored`, errorMessage)
  })
}
