import type { TimeInput } from '@odradek/base'
import {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  ErrorCode,
  ExtensionTag,
  extensionField,
  hasExtension,
  IsolationLevel,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ListOffsetsTimestamp,
  MetadataRequest,
  MetadataResponse,
  type PartitionReader,
  readUnreadReport,
  splitUnreadQueries,
  type UnreadReport,
  unreadQueryField
} from '@odradek/protocol'
import { errorForCode, illegalState, type KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { invalidConfig, readTime } from '../options.ts'
import { type CallOptions, type Named, partitionKey, type TopicPartition } from '../types.ts'
import { drive, leaderRetries, type Router, toLeaders, UNKNOWN_TOPIC_MS } from './driver.ts'
import type { KeyedResult } from './keyed-result.ts'
import { unknownName } from './names.ts'
import { groupByTopic, keyed } from './partitions.ts'

/** The offset to look up: a named position such as `earliest`, or the first record at or after a timestamp in ms. */
export type OffsetSpec =
  | 'earliest'
  | 'latest'
  | 'maxTimestamp'
  | 'earliestLocal'
  | 'latestTiered'
  | 'earliestPendingUpload'
  | { readonly timestamp: TimeInput }

export interface OffsetQuery extends TopicPartition {
  readonly spec: OffsetSpec
  /** Asks an Odradek leader what is left to read from these offsets on. */
  readonly readers?: readonly PartitionReader[]
}

export interface ListedOffset extends TopicPartition {
  /** -1 when there is no such record. */
  readonly offset: number
  /** -1 when the offset has no timestamp. */
  readonly timestamp: number
  /** undefined when the broker does not report it. */
  readonly leaderEpoch: number | undefined
  /** Only for a query with `readers`, and only from Odradek's brokers. */
  readonly unread?: UnreadReport
}

const CONSUMER_REPLICA_ID = -1
const DEBUGGING_REPLICA_ID = -2
/** The first version of ListOffsets with tagged fields. */
const FLEXIBLE_VERSION = 6

/** The special timestamps of ListOffsets, each with the first version that supports it. */
const specs = {
  earliest: { timestamp: ListOffsetsTimestamp.EARLIEST, minVersion: 1 },
  latest: { timestamp: ListOffsetsTimestamp.LATEST, minVersion: 1 },
  maxTimestamp: { timestamp: ListOffsetsTimestamp.MAX_TIMESTAMP, minVersion: 7 },
  earliestLocal: { timestamp: ListOffsetsTimestamp.EARLIEST_LOCAL, minVersion: 8 },
  latestTiered: { timestamp: ListOffsetsTimestamp.LATEST_TIERED, minVersion: 9 },
  earliestPendingUpload: { timestamp: ListOffsetsTimestamp.EARLIEST_PENDING_UPLOAD, minVersion: 11 }
} as const

function encodeOffsetSpec(spec: OffsetSpec): { timestamp: number; minVersion: number } {
  if (typeof spec !== 'string') {
    const timestamp = readTime('The timestamp of an offset lookup', spec.timestamp)
    if (!Number.isSafeInteger(timestamp))
      throw invalidConfig(`An offset lookup by time needs { timestamp } in ms, not ${timestamp}`)
    return { timestamp, minVersion: 1 }
  }
  if (Object.hasOwn(specs, spec)) return specs[spec]
  throw unknownName('offset specification', spec, Object.keys(specs))
}

/** Returns an `onRetry` callback that invalidates the partition's cached leader. */
function forget(cluster: Cluster, partitions: ReadonlyMap<string, TopicPartition>) {
  return (key: string, error: KafkaError): void => {
    cluster.invalidate((partitions.get(key) as TopicPartition).topic)
    if (error.errorCode === ErrorCode.BROKER_NOT_AVAILABLE) cluster.invalidate()
  }
}

/** Sends queries that need a newer request version separately, so that an old broker can still serve the others. */
function toLeadersByVersion(cluster: Cluster, wanted: ReadonlyMap<string, OffsetQuery>): Router {
  const route = toLeaders(cluster, wanted)
  const requiredVersion = (key: string): number => encodeOffsetSpec((wanted.get(key) as OffsetQuery).spec).minVersion
  const withinLimit = (keys: string[]): string[][] =>
    keys.every((key) => wanted.get(key)?.readers === undefined) ? [keys] : splitUnreadQueries(keys)
  return async (keys, signal) => {
    const { batches, errors } = await route(keys, signal)
    return {
      batches: batches.flatMap(({ target, keys: own }) =>
        [...Map.groupBy(own, requiredVersion).values()].flatMap(withinLimit).map((part) => ({ target, keys: part }))
      ),
      errors
    }
  }
}

/** Results are keyed by partition, in Kafka's format: `orders-0`. */
export function listOffsets(
  cluster: Cluster,
  queries: readonly Named<OffsetQuery>[],
  options: CallOptions & {
    readonly isolationLevel?: 'read_uncommitted' | 'read_committed'
    /**
     * Searches up to the log end offset instead of the high watermark. A broker that has just lost leadership also
     * responds.
     */
    readonly includeUnreplicated?: boolean
    /** For queries with `readers`: reports how long their records have waited, instead of counting them. */
    readonly includeWaits?: boolean
  } = {}
): KeyedResult<ListedOffset> {
  const wanted = keyed<OffsetQuery>(queries)
  const isolationLevel =
    options.isolationLevel === 'read_committed' ? IsolationLevel.READ_COMMITTED : IsolationLevel.READ_UNCOMMITTED
  const replicaId = options.includeUnreplicated ? DEBUGGING_REPLICA_ID : CONSUMER_REPLICA_ID
  const { includeWaits = false } = options
  return drive<ListedOffset>(
    cluster,
    {
      what: 'listOffsets',
      keys: [...wanted.keys()],
      route: toLeadersByVersion(cluster, wanted),
      retryOn: leaderRetries,
      unknownTopicMs: UNKNOWN_TOPIC_MS,
      onRetry: forget(cluster, wanted),
      async send({ target, keys }, signal) {
        const minVersion = Math.max(
          ...keys.map((key) => encodeOffsetSpec((wanted.get(key) as OffsetQuery).spec).minVersion)
        )
        const body = (version: number) => {
          const topics = [...groupByTopic(wanted, keys)].map(([name, partitions]) => ({
            name,
            partitions: partitions.map(({ partition, spec, readers }) => ({
              partitionIndex: partition,
              timestamp: encodeOffsetSpec(spec).timestamp,
              ...(readers &&
                version >= FLEXIBLE_VERSION && { unknownTaggedFields: [unreadQueryField({ readers, includeWaits })] })
            }))
          }))
          return { replicaId, isolationLevel, topics, timeoutMs: cluster.requestTimeoutMs }
        }
        const response = await cluster.attempt(target, ListOffsetsRequest, ListOffsetsResponse, body, {
          signal,
          minVersion
        })
        return response.topics.flatMap(({ name: topic, partitions }) =>
          partitions.map((result): [string, ListedOffset | KafkaError] => [
            partitionKey(topic, result.partitionIndex),
            errorForCode(result.errorCode) ?? toListedOffset(topic, result)
          ])
        )
      }
    },
    options
  )
}

function toListedOffset(
  topic: string,
  result: ListOffsetsResponse['topics'][number]['partitions'][number]
): ListedOffset {
  const { partitionIndex: partition, offset, timestamp } = result
  const leaderEpoch = result.leaderEpoch < 0 ? undefined : result.leaderEpoch
  const unread = readUnreadReport(result)
  return { topic, partition, offset, timestamp, leaderEpoch, ...(unread && { unread }) }
}

/** Selects a partition's records before `beforeOffset` for deletion. -1 selects all existing records. */
export interface RecordsToDelete extends TopicPartition {
  readonly beforeOffset: number
}

export interface DeletedRecords extends TopicPartition {
  /** The offset of the first remaining record, or of the next one to be written. */
  readonly lowWatermark: number
}

export interface DeleteRecordsOptions extends CallOptions {
  /**
   * Whether to also delete records whose `deliverAt` is still in the future. If omitted, they are kept, and a warning
   * is logged when a partition is deleted up to its end.
   */
  readonly cancelDelayed?: boolean
}

export function deleteRecords(
  cluster: Cluster,
  partitions: readonly Named<RecordsToDelete>[],
  options: DeleteRecordsOptions = {}
): KeyedResult<DeletedRecords> {
  return deleteRecordsChecked(cluster, partitions, undefined, options)
}

/** The method of an admin client with which Streams calls `deleteRecordsChecked`. */
export const DELETE_RECORDS_BY_ID = Symbol('deleteRecordsById')

/**
 * Deletes records only if the topic still has the id `topicId`. Apache Kafka ignores the id, so before each request
 * this checks it with the leader on the same connection. Only a request that is delayed in transit can then affect a
 * recreated topic.
 */
export function deleteRecordsChecked(
  cluster: Cluster,
  partitions: readonly Named<RecordsToDelete>[],
  topicId: string | undefined,
  { cancelDelayed, ...options }: DeleteRecordsOptions
): KeyedResult<DeletedRecords> {
  const unknownTaggedFields = cancelDelayed === true ? [extensionField(ExtensionTag.DELAYED_RECORDS)] : undefined
  const wanted = keyed<RecordsToDelete>(partitions)
  return drive<DeletedRecords>(
    cluster,
    {
      what: 'deleteRecords',
      keys: [...wanted.keys()],
      route: toLeaders(cluster, wanted),
      retryOn: leaderRetries,
      unknownTopicMs: UNKNOWN_TOPIC_MS,
      onRetry: forget(cluster, wanted),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const topics = [...groupByTopic(wanted, keys)].map(([name, own]) => ({
          name,
          partitions: own.map(({ partition, beforeOffset }) => ({
            partitionIndex: partition,
            offset: beforeOffset,
            unknownTaggedFields
          })),
          unknownTaggedFields: topicId ? [extensionField(ExtensionTag.TOPIC_ID, Buffer.from(topicId))] : undefined
        }))
        const body = { topics, timeoutMs: cluster.requestTimeoutMs }

        if (topicId !== undefined) {
          const { name } = topics[0]
          const asked = { topics: [{ name }], allowAutoTopicCreation: false }
          const known = await cluster.attempt(target, MetadataRequest, MetadataResponse, asked, { signal })
          if (known.topics[0].topicId !== topicId) throw illegalState(`The topic ${name} was deleted during the trim`)
        }

        const response = await write(target, DeleteRecordsRequest, DeleteRecordsResponse, body, { signal })
        if (cancelDelayed === undefined) warnOfKeptRecords(cluster, response)
        return response.topics.flatMap(({ name: topic, partitions: results }) =>
          results.map(
            ({ partitionIndex: partition, errorCode, lowWatermark }): [string, DeletedRecords | KafkaError] => [
              partitionKey(topic, partition),
              errorForCode(errorCode) ?? { topic, partition, lowWatermark }
            ]
          )
        )
      }
    },
    options
  )
}

function warnOfKeptRecords({ world: { logger } }: Cluster, response: DeleteRecordsResponse): void {
  for (const { name, partitions } of response.topics) {
    const hasKept = partitions.some((partition) => hasExtension(partition, ExtensionTag.DELAYED_RECORDS))
    if (!hasKept) continue

    const message = `The delayed records of ${name} were not deleted, and will be delivered. Call admin.deleteRecords with { cancelDelayed: true } to delete them, or with { cancelDelayed: false } to keep them without this warning`
    logger.log('WARN', 'odradek.client.Admin', message)
  }
}
