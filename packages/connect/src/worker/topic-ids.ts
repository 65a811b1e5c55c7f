// Fetches the ids of a source's topics, by which the source notices one that was deleted and created again.

import type { Settings } from '../settings.ts'
import { createAdminLike, type TaskHost } from './task.ts'

const TIMEOUT_MS = 5000

/** Leaves out a topic that does not exist or cannot be described in time. */
export async function fetchTopicIds(
  host: TaskHost,
  { settings, signal }: { settings: Settings; signal: AbortSignal },
  topics: readonly string[]
): Promise<Map<string, string>> {
  await using admin = createAdminLike(host, settings, 'producer')
  const { values } = await admin.describeTopics(topics, { signal, timeoutMs: TIMEOUT_MS }).outcomes()
  return new Map(Array.from(values, ([name, { topicId }]) => [name, topicId]))
}
