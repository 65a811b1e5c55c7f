// Requests the facts for `decideResume` that a fetch does not return.
import { readTopicDurationMs } from '@odradek/base'
import { ErrorCode, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse } from '@odradek/protocol'
import type { Admin } from '../../admin/admin.ts'
import { drive, leaderRetries, toLeaders, UNKNOWN_TOPIC_MS } from '../../admin/driver.ts'
import { groupByTopic, keyed } from '../../admin/partitions.ts'
import { errorForCode, KafkaError } from '../../errors.ts'
import { type CallOptions, partitionKey, type TopicPartition } from '../../types.ts'
import type { Consumer } from '../consumer.ts'
import { INSPECT } from './inspection.ts'

/** Kafka's default, which is assumed without the permission to describe a topic's configuration. */
export const DELETE_RETENTION_MS = 86_400_000

export interface TopicCleanup {
  /** Infinity if the topic is not compacted. */
  readonly tombstoneRetentionMs: number
  /** Undefined if the brokers refuse to describe them. */
  readonly configs?: Readonly<Record<string, string | undefined>>
}

export async function readTopicCleanup(admin: Admin, name: string, options: CallOptions = {}): Promise<TopicCleanup> {
  try {
    const names = ['cleanup.policy', 'retention.ms', 'delete.retention.ms']
    const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name }], { ...options, names })).values()
    const configs = Object.fromEntries(names.map((key) => [key, entries.get(key)?.value ?? undefined]))
    const isCompacted = configs['cleanup.policy']?.includes('compact') !== false
    const retentionMs = readTopicDurationMs(configs['delete.retention.ms'], DELETE_RETENTION_MS)
    return { tombstoneRetentionMs: isCompacted ? retentionMs : Number.POSITIVE_INFINITY, configs }
  } catch (error) {
    const isRefused = error instanceof KafkaError && !error.retriable && options.signal?.aborted !== true
    if (isRefused) return { tombstoneRetentionMs: DELETE_RETENTION_MS }
    throw error
  }
}

interface EpochQuery extends TopicPartition {
  /** -1 if it is unknown. */
  readonly leaderEpoch: number
}

/**
 * Returns the offset at which each leader epoch ends, by partition key. Omits unknown epochs, and the partitions of
 * brokers that are too old to report it.
 */
export async function listEpochEnds(
  consumer: Consumer,
  queries: readonly EpochQuery[],
  options: CallOptions
): Promise<ReadonlyMap<string, number>> {
  const { cluster } = consumer[INSPECT]
  const wanted = keyed<EpochQuery>(queries.filter(({ leaderEpoch }) => leaderEpoch >= 0))
  if (wanted.size === 0) return new Map()

  const result = drive<number>(
    cluster,
    {
      what: 'Finding the end of a leader epoch',
      keys: [...wanted.keys()],
      route: toLeaders(cluster, wanted),
      retryOn: leaderRetries,
      unknownTopicMs: UNKNOWN_TOPIC_MS,
      onRetry: (key) => cluster.invalidate(wanted.get(key)?.topic),
      async send({ target, keys }, signal) {
        const topics = [...groupByTopic(wanted, keys)].map(([topic, own]) => ({
          topic,
          partitions: own.map(({ partition, leaderEpoch }) => {
            const currentLeaderEpoch = cluster.findLeader(topic, partition)?.leaderEpoch ?? -1
            return { partition, leaderEpoch, currentLeaderEpoch }
          })
        }))
        const [body, bounds] = [
          { replicaId: -1, topics },
          { signal, minVersion: 3 }
        ]
        const response = await cluster.attempt(
          target,
          OffsetForLeaderEpochRequest,
          OffsetForLeaderEpochResponse,
          body,
          bounds
        )
        return response.topics.flatMap(({ topic, partitions }) =>
          partitions.map(
            ({ partition, errorCode, endOffset }) =>
              [partitionKey(topic, partition), errorForCode(errorCode) ?? endOffset] as const
          )
        )
      }
    },
    options
  )

  const { values, errors } = await result.outcomes()
  const failure = errors.values().find(({ errorCode }) => errorCode !== ErrorCode.UNSUPPORTED_VERSION)
  if (failure !== undefined) throw failure
  return values
}
