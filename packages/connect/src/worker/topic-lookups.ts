// Lets a source look up the ids and partition counts of its topics.

import type { SourceContext } from '../connector.ts'
import type { Settings } from '../settings.ts'
import { createAdminLike, type TaskHost } from './task.ts'

const TIMEOUT_MS = 5000

/** The lookups omit topics that do not exist or cannot be described in time. */
export function createTopicLookups(
  host: TaskHost,
  { settings, signal }: { settings: Settings; signal: AbortSignal }
): Pick<SourceContext, 'topicIds' | 'partitionCounts'> {
  const describe = async (topics: readonly string[]) => {
    await using admin = createAdminLike(host, settings, 'producer')
    const { values } = await admin.describeTopics(topics, { signal, timeoutMs: TIMEOUT_MS }).outcomes()
    return [...values]
  }
  return {
    topicIds: async (topics) => new Map((await describe(topics)).map(([name, { topicId }]) => [name, topicId])),
    partitionCounts: async (topics) =>
      new Map((await describe(topics)).map(([name, { partitions }]) => [name, partitions.length]))
  }
}
