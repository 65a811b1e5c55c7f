// Deletes committed offsets of topics or partitions, and prints the result for each.
import type { Admin, KafkaError, KeyedResult, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { collectOutcomes } from '../java.ts'
import { type ToolIo, unreachable } from '../tool/tool.ts'
import { type OffsetDeletion, reportOffsetDeletion } from './report.ts'
import { specifiedPartitions } from './reset.ts'

export interface DeletingOffsets {
  readonly admin: Admin
  readonly io: ToolIo
  readonly timeoutMs: number
  readonly groupId: string
  remove(partitions: readonly TopicPartition[]): KeyedResult<void>
  describe(): KeyedResult<unknown>
}

export interface PartitionsToDelete {
  readonly partitions: readonly TopicPartition[]
  readonly unknown: readonly OffsetDeletion[]
}

/** `topicArguments` are `topic` or `topic:0,1`. */
export async function partitionsToDelete(
  { admin, timeoutMs }: DeletingOffsets,
  topicArguments: readonly string[]
): Promise<PartitionsToDelete> {
  const partitions = topicArguments.filter((one) => one.includes(':')).flatMap(specifiedPartitions)
  const topics = topicArguments.filter((one) => !one.includes(':'))
  const { values, errors } = await collectOutcomes('listNodes', admin.describeTopics(topics, { timeoutMs }))
  for (const { name: topic, partitions: infos } of values.values())
    partitions.push(...infos.map(({ partition }) => ({ topic, partition })))
  return { partitions, unknown: [...errors].map(([topic, error]) => ({ topic, partition: -1, error })) }
}

export async function deletePartitions(
  deleting: DeletingOffsets,
  { partitions, unknown }: PartitionsToDelete
): Promise<void> {
  const { io, groupId } = deleting
  const { errors } = await deleting.remove(partitions).outcomes()
  const failure = partitions.length === 0 ? await absence(deleting) : errors.values().next().value
  const unique = new Map(
    partitions.map(({ topic, partition }) => [partitionKey(topic, partition), { topic, partition }])
  )
  const partitionError = (key: string): unknown =>
    errors.has(key) ? unreachable('offsetDelete(api=FIND_COORDINATOR)', errors.get(key)) : undefined
  const results = [...unique].map(([key, one]) => ({ ...one, error: partitionError(key) }))
  reportOffsetDeletion(io, groupId, [...results, ...unknown], failure)
}

/** Kafka's tool reports a missing group even when there is nothing to delete. */
async function absence({ describe, groupId }: DeletingOffsets): Promise<KafkaError | undefined> {
  const { errors } = await describe().outcomes()
  return errors.get(groupId)
}
