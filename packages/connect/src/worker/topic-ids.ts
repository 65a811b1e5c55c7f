// Fetches the ids of a source's topics, so that the source can detect a recreated topic.

import type { Settings } from '../settings.ts'
import { createAdminLike, type TaskHost } from './task.ts'

const TIMEOUT_MS = 5000

/** Omits topics that do not exist or cannot be described in time. */
export async function fetchTopicIds(
  host: TaskHost,
  { settings, signal }: { settings: Settings; signal: AbortSignal },
  topics: readonly string[]
): Promise<Map<string, string>> {
  await using admin = createAdminLike(host, settings, 'producer')
  const { values } = await admin.describeTopics(topics, { signal, timeoutMs: TIMEOUT_MS }).outcomes()
  return new Map(Array.from(values, ([name, { topicId }]) => [name, topicId]))
}
