// Committed offsets of consumer and streams groups.
import {
  ErrorCode,
  ExtensionTag,
  extensionField,
  OffsetCommitRequest,
  OffsetCommitResponse,
  OffsetDeleteRequest,
  OffsetDeleteResponse,
  type OffsetExpiry,
  OffsetFetchRequest,
  OffsetFetchResponse,
  type OffsetProgress,
  readOffsetExpiry,
  readOffsetProgress
} from '@odradek/protocol'
import { errorForCode, KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { findOmitted, requireOffsets } from '../partition-checks.ts'
import { type CallOptions, type Named, partitionKey, type TopicPartition, withNames } from '../types.ts'
import { coordinatorRetries, drive } from './driver.ts'
import { groupPlan, oneGroupPlan } from './groups.ts'
import type { KeyedResult } from './keyed-result.ts'
import { byTopic, groupByTopic, keyed } from './partitions.ts'

export interface CommittedOffset extends TopicPartition {
  readonly offset: number
  /** Undefined if unknown. */
  readonly leaderEpoch: number | undefined
  readonly metadata: string
  /** Only with `includeExpiry`, and only from Odradek's brokers. It is absent while the offset is kept. */
  readonly expiry?: OffsetExpiry
  /** Only with `includeProgress`, and only from Odradek's brokers. */
  readonly progress?: OffsetProgress
}

/** Offsets of one group, for the given partitions or for all. */
export interface GroupOffsetsSpec {
  readonly groupId: string
  readonly topicPartitions?: readonly Named<TopicPartition>[]
}

export interface GroupOffsets {
  readonly groupId: string
  /** Keyed by partition (`orders-0`). The value is null if a requested partition has no committed offset. */
  readonly offsets: ReadonlyMap<string, CommittedOffset | null>
}

const fetchRetries: ReadonlySet<number> = new Set([...coordinatorRetries, ErrorCode.UNSTABLE_OFFSET_COMMIT])
/**
 * The last version that identifies topics by name. Names are used because a group may keep offsets of a deleted topic.
 */
const BY_NAME = 9
/** The first version with several groups in one request (Kafka 3.0). */
const MANY_GROUPS = 8

/** Keys are group ids. */
export function listConsumerGroupOffsets(
  cluster: Cluster,
  groups: readonly (string | GroupOffsetsSpec)[],
  options: CallOptions & {
    readonly requireStable?: boolean
    readonly includeExpiry?: boolean
    readonly includeProgress?: boolean
  } = {}
): KeyedResult<GroupOffsets> {
  const specs = new Map(
    groups.map((group): [string, GroupOffsetsSpec] =>
      typeof group === 'string' ? [group, { groupId: group }] : [group.groupId, group]
    )
  )
  const requireStable = options.requireStable ?? false
  const unknownTaggedFields = [
    ...(options.includeExpiry ? [extensionField(ExtensionTag.OFFSET_EXPIRY)] : []),
    ...(options.includeProgress ? [extensionField(ExtensionTag.OFFSET_PROGRESS)] : [])
  ]
  const extensions = unknownTaggedFields.length > 0 ? { unknownTaggedFields } : {}
  return drive<GroupOffsets>(
    cluster,
    {
      ...groupPlan(cluster, 'listConsumerGroupOffsets', [...specs.keys()]),
      retryOn: fetchRetries,
      async send({ target, keys }, signal) {
        const wanted = keys.map((groupId) => ({ groupId, topics: wantedTopics(specs.get(groupId)?.topicPartitions) }))
        const ask = async (groups: typeof wanted): Promise<[string, GroupOffsets | KafkaError][]> => {
          let isOne = false
          const body = (version: number) => {
            isOne = version < MANY_GROUPS
            if (isOne) return { ...groups[0], requireStable }
            return { groups: groups.map((group) => ({ ...group, ...extensions })), requireStable }
          }
          const bounds = { signal, minVersion: requireStable ? 7 : undefined, maxVersion: BY_NAME }
          const response = await cluster.attempt(target, OffsetFetchRequest, OffsetFetchResponse, body, bounds)
          const responses = isOne ? [{ ...response, groupId: groups[0].groupId }] : response.groups
          const found = responses.map((group): [string, GroupOffsets | KafkaError] => [
            group.groupId,
            errorForCode(group.errorCode) ?? groupOffsets(group, specs.get(group.groupId)?.topicPartitions)
          ])
          return isOne && groups.length > 1 ? [...found, ...(await ask(groups.slice(1)))] : found
        }
        return ask(wanted)
      }
    },
    options
  )
}

type Topics = { readonly topics: OffsetFetchResponse['groups'][number]['topics'] | OffsetFetchResponse['topics'] }

function wantedTopics(partitions: readonly Named<TopicPartition>[] | undefined) {
  if (partitions === undefined) return null
  return [...byTopic(withNames<TopicPartition>(partitions))].map(([name, own]) => ({
    name,
    partitionIndexes: own.map(({ partition }) => partition)
  }))
}

function groupOffsets(
  group: Pick<OffsetFetchResponse['groups'][number], 'groupId'> & Topics,
  requested: readonly Named<TopicPartition>[] = []
): GroupOffsets | KafkaError {
  const offsets = new Map<string, CommittedOffset | null>()
  for (const { name: topic, partitions } of group.topics) {
    for (const result of partitions) {
      const { partitionIndex: partition, committedOffset: offset, committedLeaderEpoch, metadata, errorCode } = result
      const error = errorForCode(errorCode)
      if (error !== undefined) return new KafkaError(errorCode, { message: `${topic}-${partition}: ${error.message}` })
      const leaderEpoch = committedLeaderEpoch < 0 ? undefined : committedLeaderEpoch
      const expiry = readOffsetExpiry(result)
      const progress = readOffsetProgress(result)
      offsets.set(
        partitionKey(topic, partition),
        offset < 0
          ? null
          : {
              topic,
              partition,
              offset,
              leaderEpoch,
              metadata: metadata ?? '',
              ...(expiry && { expiry }),
              ...(progress && { progress })
            }
      )
    }
  }
  return findOmitted(withNames<TopicPartition>(requested), offsets) ?? { groupId: group.groupId, offsets }
}

export interface OffsetToCommit extends TopicPartition {
  readonly offset: number
  readonly leaderEpoch?: number
  readonly metadata?: string
}

/** The group must have no members. Keys are partitions. */
export function alterConsumerGroupOffsets(
  cluster: Cluster,
  groupId: string,
  given: readonly Named<OffsetToCommit>[],
  options: CallOptions = {}
): KeyedResult<void> {
  const offsets = withNames<OffsetToCommit>(given)
  requireOffsets(offsets)
  const wanted = keyed<OffsetToCommit>(offsets)
  return drive<void>(
    cluster,
    {
      ...oneGroupPlan(cluster, 'alterConsumerGroupOffsets', groupId, [...wanted.keys()]),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const topics = [...groupByTopic(wanted, keys)].map(([name, own]) => ({
          name,
          partitions: own.map(({ partition, offset, leaderEpoch, metadata }) => ({
            partitionIndex: partition,
            committedOffset: offset,
            committedLeaderEpoch: leaderEpoch ?? -1,
            committedMetadata: metadata ?? ''
          }))
        }))
        const body = { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics }
        const response = await write(target, OffsetCommitRequest, OffsetCommitResponse, body, {
          signal,
          maxVersion: BY_NAME
        })
        return partitionErrors(response.topics)
      }
    },
    options
  )
}

/** The group must not be subscribed to these topics. Keys are partitions. */
export function deleteConsumerGroupOffsets(
  cluster: Cluster,
  groupId: string,
  partitions: readonly Named<TopicPartition>[],
  options: CallOptions = {}
): KeyedResult<void> {
  const wanted = keyed<TopicPartition>(partitions)
  return drive<void>(
    cluster,
    {
      ...oneGroupPlan(cluster, 'deleteConsumerGroupOffsets', groupId, [...wanted.keys()]),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const topics = [...groupByTopic(wanted, keys)].map(([name, own]) => ({
          name,
          partitions: own.map(({ partition }) => ({ partitionIndex: partition }))
        }))
        const response = await write(target, OffsetDeleteRequest, OffsetDeleteResponse, { groupId, topics }, { signal })
        const error = errorForCode(response.errorCode)
        return error === undefined ? partitionErrors(response.topics) : keys.map((key) => [key, error])
      }
    },
    options
  )
}

type PartitionErrors = readonly {
  name: string
  partitions: readonly { partitionIndex: number; errorCode: number; errorMessage?: string | null }[]
}[]

/** Returns each partition's key with its error, or with undefined on success. */
export function partitionErrors(topics: PartitionErrors): [string, KafkaError | undefined][] {
  return topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, errorCode, errorMessage }): [string, KafkaError | undefined] => [
      partitionKey(name, partitionIndex),
      errorForCode(errorCode, errorMessage)
    ])
  )
}
