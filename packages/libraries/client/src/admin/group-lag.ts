// The lag of a consumer group, computed from its committed offsets and the offsets of the logs.
import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { invalidConfig } from '../options.ts'
import { type CallOptions, type TopicName, type TopicPartition, toTopicName } from '../types.ts'
import { listConsumerGroupOffsets } from './group-offsets.ts'
import { describeConsumerGroups } from './groups.ts'
import { listOffsets } from './offsets.ts'
import { keyed } from './partitions.ts'
import { describeTopics } from './topics.ts'

export interface GroupLagOptions extends CallOptions {
  /** Counts all partitions of these topics. Default: the partitions that are assigned or have a committed offset. */
  readonly topics?: readonly TopicName[]
  /** With `read_committed`, a partition ends at its first open transaction. Default `read_uncommitted`. */
  readonly isolationLevel?: 'read_uncommitted' | 'read_committed'
}

export interface GroupPartitionLag extends TopicPartition {
  /** Undefined if the group has not committed one. The lag then counts from the start of the log. */
  readonly committedOffset: number | undefined
  readonly endOffset: number
  readonly lag: number
}

export interface GroupLag {
  /** The sum of all partitions. */
  readonly lag: number
  readonly partitions: readonly GroupPartitionLag[]
}

export async function describeGroupLag(
  cluster: Cluster,
  groupId: string,
  options: GroupLagOptions = {}
): Promise<GroupLag> {
  const { topics, isolationLevel, ...call } = options
  if (typeof groupId !== 'string') throw invalidConfig('describeGroupLag() takes the id of one group')
  if (topics !== undefined && !Array.isArray(topics)) throw invalidConfig('topics of describeGroupLag() must be a list')

  // The committed offsets are read first, so that they cannot overtake the end offsets.
  const [{ offsets }] = (await listConsumerGroupOffsets(cluster, [groupId], call)).values()
  const committed = [...offsets.values()].filter((offset) => offset !== null)
  const wanted = keyed<TopicPartition>(
    topics === undefined
      ? [...committed, ...(await listAssigned(cluster, groupId, call))]
      : await listPartitions(cluster, topics, call)
  )

  const list = (spec: 'earliest' | 'latest') => {
    const queries = [...wanted].map(([key, { topic, partition }]) => ({
      topic,
      partition,
      spec,
      ...(spec === 'latest' && { readers: [{ offset: offsets.get(key)?.offset ?? 0 }] })
    }))
    return listOffsets(cluster, queries, { ...call, isolationLevel })
  }
  const [starts, ends] = await Promise.all([list('earliest'), list('latest')])

  const partitions = Array.from(ends, ([key, { topic, partition, offset: endOffset, unread }]) => {
    const committedOffset = offsets.get(key)?.offset
    // Records that retention has deleted can no longer be read, so they do not count.
    const next = Math.max(committedOffset ?? 0, starts.get(key)?.offset ?? 0)
    // On a topic with delayed delivery, the leader counts the records.
    const lag = Math.min(Math.max(0, endOffset - next), unread?.readers.at(0)?.count ?? Infinity)
    return { topic, partition, committedOffset, endOffset, lag }
  })
  partitions.sort((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
  return { lag: partitions.reduce((sum, { lag }) => sum + lag, 0), partitions }
}

/** Rejects for an unknown group, whose lag would otherwise look like 0. */
async function listAssigned(cluster: Cluster, groupId: string, options: CallOptions): Promise<TopicPartition[]> {
  const { values, errors } = await describeConsumerGroups(cluster, [groupId], options).outcomes()
  const group = values.get(groupId)
  if (group !== undefined && group.groupState !== 'Dead') return group.members.flatMap(({ assignment }) => assignment)

  // Brokers before Kafka 4.0 describe an unknown group as dead.
  throw errors.get(groupId) ?? new KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, { message: `Group ${groupId} not found` })
}

async function listPartitions(
  cluster: Cluster,
  topics: readonly TopicName[],
  options: CallOptions
): Promise<TopicPartition[]> {
  const described = await describeTopics(cluster, topics.map(toTopicName), options)
  return [...described].flatMap(([topic, { partitions }]) => partitions.map(({ partition }) => ({ topic, partition })))
}
