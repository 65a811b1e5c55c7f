// The names of a queue's parts. The suffix marks a topic as a queue's own: a queue deletes finished records, so it must
// never take over a topic that others read.
import { FAILED_JOBS_SUFFIX } from '@odradek/protocol'
import { invalidConfig, quoted } from '../options.ts'

export interface QueueLayout {
  readonly name: string
  /** Has one record for each job. */
  readonly topic: string
  /** Has the failed jobs, and a resolution record for each one that was retried or removed. */
  readonly failedTopic: string
  /** The share group of the workers. */
  readonly groupId: string
  /** Held by the one caller that retries or removes failed jobs. */
  readonly transactionalId: string
}

const JOBS_SUFFIX = '.jobs'
/** With the suffix `.jobs.set-aside`, this is the longest name of a topic. */
const NAME = /^[a-zA-Z0-9._-]{1,234}$/

/** The topics and the group of a queue. Throws INVALID_CONFIG for a name that no queue can have. */
export function queueLayout(name: string): QueueLayout {
  if (typeof name !== 'string' || !NAME.test(name)) {
    throw invalidConfig(
      `The name of a queue has 1 to 234 of the characters a-z, A-Z, 0-9, '.', '_' and '-', and cannot be ${quoted(name)}`
    )
  }

  const topic = name + JOBS_SUFFIX
  return { name, topic, failedTopic: name + FAILED_JOBS_SUFFIX, groupId: topic, transactionalId: topic }
}

/**
 * The sorted names for which the list has both topics of a queue. It compares only names, so ordinary topics can match.
 */
export function findQueues(topicNames: Iterable<string>): string[] {
  const topics = new Set(topicNames)
  return [...topics]
    .filter((topic) => topic.endsWith(FAILED_JOBS_SUFFIX))
    .map((topic) => topic.slice(0, -FAILED_JOBS_SUFFIX.length))
    .filter((name) => name !== '' && topics.has(name + JOBS_SUFFIX))
    .sort()
}
