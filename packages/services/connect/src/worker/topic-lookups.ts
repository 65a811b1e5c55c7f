// Lets a connector look up the ids, partition counts and cleanup policies of its topics.

import { RetriableError, type SourceContext } from '../connector.ts'
import type { Settings } from '../settings.ts'
import { createAdminLike, type TaskHost } from './task.ts'

const TIMEOUT_MS = 5000

/** The lookups omit topics that do not exist or cannot be described in time. */
export function createTopicLookups(
  host: TaskHost,
  { settings, signal }: { settings: Settings; signal: AbortSignal }
): Pick<SourceContext, 'topicIds' | 'partitionCounts' | 'isCompacted'> {
  const describe = async (topics: readonly string[]) => {
    await using admin = createAdminLike(host, settings, 'producer')
    const { values } = await admin.describeTopics(topics, { signal, timeoutMs: TIMEOUT_MS }).outcomes()
    return [...values]
  }
  return {
    topicIds: async (topics) => new Map((await describe(topics)).map(([name, { topicId }]) => [name, topicId])),
    partitionCounts: async (topics) =>
      new Map((await describe(topics)).map(([name, { partitions }]) => [name, partitions.length])),
    async isCompacted(name) {
      await using admin = createAdminLike(host, settings, 'producer')
      const options = { names: ['cleanup.policy'], signal, timeoutMs: TIMEOUT_MS }
      const [described] = (await admin.describeConfigs([{ type: 'TOPIC', name }], options).outcomes()).values.values()
      return described?.entries.get('cleanup.policy')?.value?.includes('compact') === true
    }
  }
}

/**
 * Returns 0 for an unknown topic. It asks a broker, because the consumer's metadata can be minutes old, and a sink
 * trusts the order of a topic that has one partition.
 */
export async function countSinkPartitions(
  host: TaskHost,
  topic: string,
  { settings, signal }: { settings: Settings; signal: AbortSignal }
): Promise<number> {
  await using admin = createAdminLike(host, settings, 'consumer')
  const { values, errors } = await admin.describeTopics([topic], { signal }).outcomes()
  const error = errors.get(topic)
  if (error !== undefined && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION')
    throw error.retriable ? new RetriableError(error.message, { cause: error }) : error
  return values.get(topic)?.partitions.length ?? 0
}
