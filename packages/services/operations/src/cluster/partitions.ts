// Reads a topic's partitions directly from the cluster, because a client's cached metadata can be minutes old and miss
// changes by other tools.
import type { Admin, TopicPartitionInfo } from '@odradek/client'
import { Refusal } from '../refusal.ts'
import type { Clients, Partition } from './clients.ts'
import { firstCause } from './groups.ts'
import { untilPropagated } from './propagation.ts'

/** Empty for a missing topic. */
async function describe(admin: Admin, topic: string): Promise<readonly TopicPartitionInfo[]> {
  try {
    return (await admin.describeTopics([topic])).get(topic)?.partitions ?? []
  } catch (error) {
    if (firstCause(error).code === 'UNKNOWN_TOPIC_OR_PARTITION') return []
    throw error
  }
}

export async function readPartitions(admin: Admin, topic: string): Promise<(TopicPartitionInfo & Partition)[]> {
  const found = topic === '' ? [] : await describe(admin, topic)
  if (found.length === 0) throw new Refusal('NOT_FOUND', `There is no topic ${topic || 'without a name'}`)
  return found.map((one) => ({ ...one, topic }))
}

/** Distinguishes a topic from an earlier one with the same name. Undefined for a missing topic. */
export async function readTopicId(admin: Admin, topic: string): Promise<string | undefined> {
  const { values, errors } = await admin.describeTopics([topic]).outcomes()
  const error = errors.get(topic)
  if (error !== undefined && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
  return values.get(topic)?.topicId?.toString()
}

export const noPartition = ({ topic, partition }: Partition, count: number): Refusal =>
  new Refusal('NOT_FOUND', `${topic} has ${count} partition(s), and no partition ${partition}`)

/** Waits until a topic change is visible, so that the next page shows it. */
export async function waitForTopicChange(
  clients: Clients,
  topic: string,
  isShown: (count: number) => boolean
): Promise<void> {
  await untilPropagated(clients, async () => isShown((await describe(clients.admin, topic)).length))
  clients.catalog.forget()
}
