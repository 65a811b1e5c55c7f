// Counts and lists a topic's pending records: those whose `deliverAt` is in the future, and those that a share group
// has not finished. Leaders report them in a tagged field of ListOffsets, which Apache Kafka does not support.
import {
  BACKLOG_LIMIT_MAX,
  BacklogQuery,
  BacklogReport,
  ErrorCode,
  ExtensionTag,
  extensionField,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ListOffsetsTimestamp,
  readExtension
} from '@odradek/protocol'
import { errorForCode, KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { invalidConfig } from '../options.ts'
import { type CallOptions, partitionKey, type TopicPartition } from '../types.ts'
import { drive, leaderRetries, toLeaders, UNKNOWN_TOPIC_MS } from './driver.ts'
import { groupByTopic, keyed } from './partitions.ts'
import { describeTopics } from './topics.ts'

export interface DescribeBacklogOptions extends CallOptions {
  /** The id of a share group. If omitted, only delayed records are reported. */
  readonly groupId?: string | undefined
  /** The maximum number of records to list of each kind, up to 10,000. Default 0. */
  readonly limit?: number | undefined
  /**
   * Counts what a queue worker would read: committed records, from the log start offset. Default: use the group's
   * settings.
   */
  readonly isQueue?: boolean | undefined
}

interface BacklogCounts {
  /** The number of records whose `deliverAt` is still in the future. */
  readonly delayed: number
  /** The number of records that are available to the group's members. */
  readonly waiting: number
  /** The number of records that members have locked. */
  readonly acquired: number
}

interface ListedRecord {
  readonly partition: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
}

export interface DelayedRecord extends ListedRecord {
  readonly deliverAt: number
}

export interface UnfinishedRecord extends ListedRecord {
  readonly offset: number
  readonly isAcquired: boolean
  readonly deliveryCount: number
}

export interface PartitionBacklog extends BacklogCounts {
  readonly partition: number
  readonly logStartOffset: number
  /** The group has finished all records before this offset. */
  readonly startOffset: number
  /** Whether the group has also finished a record after `startOffset`. Not reported with `isQueue`. */
  readonly hasFinishedLater?: boolean
  /**
   * With `isQueue`: the size of the delayed records that the broker must copy if the log is deleted up to
   * `startOffset`.
   */
  readonly bytesToMove?: number
  /** The size of the log before `startOffset`, if `bytesToMove` is positive. */
  readonly bytesBeforeStart?: number
  /**
   * The number of failed jobs. Reported only with `isQueue`, for a failed-jobs topic whose leader has an exact count.
   */
  readonly failedJobs?: number
  /** The number of a queue's schedules, if the partition has any. They do not count as delayed. */
  readonly schedules?: number
}

export interface Backlog extends BacklogCounts {
  /** The delayed records, sorted by delivery time, earliest first. */
  readonly delayedRecords: readonly DelayedRecord[]
  /** The first waiting and acquired records of each partition, oldest first. */
  readonly unfinishedRecords: readonly UnfinishedRecord[]
  /**
   * The effective limit of each list. It is below `limit` when the records are too large: a broker lists about 16 MB of
   * each kind.
   */
  readonly limits: { readonly delayed: number; readonly unfinished: number }
  readonly partitions: readonly PartitionBacklog[]
}

type PartitionReport = BacklogReport & { readonly partition: number }

/** The first version of ListOffsets with tagged fields. */
const FLEXIBLE_VERSION = 6

export async function describeBacklog(
  cluster: Cluster,
  topic: string,
  options: DescribeBacklogOptions = {}
): Promise<Backlog> {
  const { groupId, limit = 0, isQueue = false, ...call } = options
  if (groupId === '') throw invalidConfig('groupId of describeBacklog must not be empty')
  if (!Number.isInteger(limit) || limit < 0 || limit > BACKLOG_LIMIT_MAX) {
    throw invalidConfig(`limit of describeBacklog must be a whole number from 0 to ${BACKLOG_LIMIT_MAX}, not ${limit}`)
  }

  return combine(await readBacklogReports(cluster, topic, { groupId: groupId ?? '', limit, isQueue }, call), limit)
}

/** Returns the reports of all partitions, in their order. */
export async function readBacklogReports(
  cluster: Cluster,
  topic: string,
  query: BacklogQuery,
  call: CallOptions
): Promise<PartitionReport[]> {
  const { limit } = query
  const [description] = (await describeTopics(cluster, [topic], call)).values()
  const partitions = description.partitions.map(({ partition }) => ({ topic, partition }))
  const reports = new Map(await askLeaders(cluster, partitions, query, call))

  // The partitions of a request share its size limit evenly, so those whose lists were truncated are requested again.
  const isCut = (report: PartitionReport) => Math.min(report.delayedLimit, report.unfinishedLimit) < limit
  const cut = [...reports.values()].filter(isCut).map(({ partition }) => ({ topic, partition }))
  if (cut.length > 0 && cut.length < partitions.length) {
    for (const [key, report] of await askLeaders(cluster, cut, query, call)) reports.set(key, report)
  }

  return [...reports.values()].sort((a, b) => a.partition - b.partition)
}

export function askLeaders(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  query: BacklogQuery,
  options: CallOptions
) {
  const wanted = keyed<TopicPartition>(partitions)
  const asked = {
    timestamp: ListOffsetsTimestamp.LATEST,
    unknownTaggedFields: [extensionField(ExtensionTag.BACKLOG, BacklogQuery.encode(query, 0))]
  }

  return drive<PartitionReport>(
    cluster,
    {
      what: 'describeBacklog',
      keys: [...wanted.keys()],
      route: toLeaders(cluster, wanted),
      retryOn: leaderRetries,
      unknownTopicMs: UNKNOWN_TOPIC_MS,
      onRetry: () => cluster.invalidate(partitions[0].topic),
      async send({ target, keys }, signal) {
        const topics = Array.from(groupByTopic(wanted, keys), ([name, own]) => ({
          name,
          partitions: own.map(({ partition }) => ({ partitionIndex: partition, ...asked }))
        }))
        const body = { replicaId: -1, topics }
        const response = await cluster.attempt(target, ListOffsetsRequest, ListOffsetsResponse, body, {
          signal,
          minVersion: FLEXIBLE_VERSION
        })

        return response.topics.flatMap(({ name, partitions: own }) =>
          own.map((each): [string, PartitionReport | KafkaError] => [
            partitionKey(name, each.partitionIndex),
            readReport(each)
          ])
        )
      }
    },
    options
  )
}

function readReport(
  response: ListOffsetsResponse['topics'][number]['partitions'][number]
): PartitionReport | KafkaError {
  const error = errorForCode(response.errorCode)
  if (error !== undefined) return error

  const data = readExtension(response, ExtensionTag.BACKLOG)
  if (data === undefined) {
    const message = 'describeBacklog needs Odradek 0.11 or later, which the leader does not run'
    return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, { message })
  }
  return { ...BacklogReport.decode(Buffer.from(data), 0), partition: response.partitionIndex }
}

function combine(reports: readonly PartitionReport[], limit: number): Backlog {
  const sum = (name: keyof BacklogCounts): number => reports.reduce((total, report) => total + report[name], 0)
  const delayed = reports.flatMap(({ partition, delayedRecords }) =>
    delayedRecords.map(({ offset, isAcquired, deliveryCount, heldOffset, heldIndex, ...record }) => ({
      partition,
      ...record
    }))
  )
  const unfinished = reports.flatMap(({ partition, unfinishedRecords }) =>
    unfinishedRecords.map(({ deliverAt, heldOffset, heldIndex, ...record }) => ({ partition, ...record }))
  )

  const least = (name: 'delayedLimit' | 'unfinishedLimit') => Math.min(limit, ...reports.map((report) => report[name]))
  const limits = { delayed: least('delayedLimit'), unfinished: least('unfinishedLimit') }

  return {
    delayed: sum('delayed'),
    waiting: sum('waiting'),
    acquired: sum('acquired'),
    delayedRecords: delayed.sort((a, b) => a.deliverAt - b.deliverAt).slice(0, limits.delayed),
    unfinishedRecords: unfinished.sort((a, b) => a.timestamp - b.timestamp).slice(0, limits.unfinished),
    limits,
    partitions: reports.map(toPartitionBacklog)
  }
}

function toPartitionBacklog(report: PartitionReport): PartitionBacklog {
  const { partition, logStartOffset, startOffset, delayed, waiting, acquired } = report
  const { finishedLater, bytesToMove, bytesBeforeStart, failedJobs, schedules } = report
  return {
    partition,
    logStartOffset,
    startOffset,
    delayed,
    waiting,
    acquired,
    ...(finishedLater >= 0 && { hasFinishedLater: finishedLater > 0 }),
    ...(bytesToMove >= 0 && { bytesToMove }),
    ...(bytesBeforeStart >= 0 && { bytesBeforeStart }),
    ...(failedJobs >= 0 && { failedJobs }),
    ...(schedules >= 0 && { schedules })
  }
}
