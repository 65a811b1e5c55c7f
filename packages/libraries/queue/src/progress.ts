// Reads the workers' progress, and deletes finished jobs. The topic has no retention, which would delete waiting jobs.

import type { Backlog, CallOptions, TopicPartition } from '@odradek/client'
import {
  describeBacklog,
  describeTopics,
  findDelayObstacle,
  listOffsets,
  listShareGroupOffsets,
  partitionKey
} from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { sleep } from '@odradek/world'
import { explainDenial, hasErrorCode, type QueueContext } from './context.ts'
import { beginTrim, shouldTrim } from './trim.ts'

const TRIM_ATTEMPTS_MAX = 10
const TRIM_RETRY_MS = 500

interface Progress extends Pick<Backlog, 'waiting' | 'acquired' | 'delayed' | 'delayedRecords' | 'partitions'> {
  readonly isExact: boolean
}

export interface LogRange extends TopicPartition {
  readonly logStartOffset: number
  readonly endOffset: number
}

/** Rejects with UNSUPPORTED_VERSION on Apache Kafka. */
export function readBacklog(context: QueueContext, options: CallOptions & { limit?: number }): Promise<Backlog> {
  const { topic, groupId } = context.layout
  const describing = describeBacklog(context.cluster, topic, { ...options, groupId, isQueue: true })
  return explainDenial(context, `Read on the topic ${topic}, and Describe on the group ${groupId}`, describing)
}

export async function readProgress(
  context: QueueContext,
  { limit = 0, ...options }: CallOptions & { limit?: number }
): Promise<Progress> {
  try {
    return { ...(await readBacklog(context, { ...options, limit })), isExact: true }
  } catch (error) {
    if (!hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) throw error

    // In a mixed cluster, Apache Kafka can lead a topic with delayed jobs. It neither counts nor preserves them.
    const { topic } = context.layout
    const checking = findDelayObstacle(context.cluster, topic, options)
    const mayHaveDelayedJobs =
      (await explainDenial(context, `DescribeConfigs on the topic ${topic}`, checking)) === undefined
    if (mayHaveDelayedJobs) throw error
    return estimateProgress(context, options)
  }
}

/** Estimates the progress from the group's start offsets and lag, which is all that Apache Kafka reports. */
async function estimateProgress(context: QueueContext, options: CallOptions): Promise<Progress> {
  const { topic, groupId } = context.layout
  const listing = listShareGroupOffsets(context.cluster, [groupId], options)
  const [positions] = (await explainDenial(context, `Describe on the group ${groupId}`, listing)).values()
  const ranges = await readLogRanges(context, topic, options)

  const partitions = ranges.map(({ partition, logStartOffset, endOffset }) => {
    const position = positions.get(partitionKey(topic, partition))
    const startOffset = Math.max(position?.startOffset ?? 0, logStartOffset)
    const waiting = position?.lag ?? endOffset - startOffset
    return { partition, logStartOffset, startOffset, waiting, acquired: 0, delayed: 0 }
  })
  const waiting = partitions.reduce((sum, partition) => sum + partition.waiting, 0)
  return { waiting, acquired: 0, delayed: 0, delayedRecords: [], partitions, isExact: false }
}

export async function readLogRanges(
  { cluster }: QueueContext,
  topic: string,
  options: CallOptions
): Promise<LogRange[]> {
  const [{ partitions }] = (await describeTopics(cluster, [topic], options)).values()
  const list = (spec: 'earliest' | 'latest') => {
    const queries = partitions.map(({ partition }) => ({ topic, partition, spec }))
    return listOffsets(cluster, queries, options)
  }

  const [starts, ends] = await Promise.all([list('earliest'), list('latest')])
  return Array.from(ends, ([key, { partition, offset }]) => ({
    topic,
    partition,
    logStartOffset: starts.get(key)?.offset ?? 0,
    endOffset: offset
  }))
}

/** A former leader that has not learnt of the election rejects the offsets that its successor reports. */
export async function trimFinishedJobs(context: QueueContext, options: CallOptions): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await trimOnce(context, options)
    } catch (error) {
      if (!hasErrorCode(error, ErrorCode.OFFSET_OUT_OF_RANGE) || attempt === TRIM_ATTEMPTS_MAX) throw error
    }
    context.trimCluster.invalidate(context.layout.topic)
    await sleep(context.cluster.world, TRIM_RETRY_MS, options.signal ?? undefined)
  }
}

async function trimOnce(context: QueueContext, options: CallOptions): Promise<void> {
  const { topic } = context.layout
  const deleteRecords = await beginTrim(context, topic, options)
  const { partitions } = await readProgress(context, options)

  const deletions = partitions
    .filter(shouldTrim)
    .map(({ partition, startOffset }) => ({ topic, partition, beforeOffset: startOffset }))
  if (deletions.length === 0) return

  await deleteRecords(deletions)
}
