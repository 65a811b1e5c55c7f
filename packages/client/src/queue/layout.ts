// The names of a queue's topics and group. The suffix reserves a topic for the queue: a queue deletes finished records,
// so it must never take over a topic that other consumers read.
import { FAILED_JOBS_SUFFIX } from '@odradek/protocol'
import { invalidConfig, quoted } from '../options.ts'

export interface QueueLayout {
  readonly name: string
  /** The jobs topic, with one record per job. */
  readonly topic: string
  /** The failed-jobs topic. It also has a resolution record for each failed job that was retried or removed. */
  readonly failedTopic: string
  /** The share group of the workers. */
  readonly groupId: string
  /** The transactional id that ensures that only one caller at a time retries or removes failed jobs. */
  readonly transactionalId: string
}

const JOBS_SUFFIX = '.jobs'
/** The length limit leaves space for the suffix `.jobs.set-aside` in a topic name. */
const NAME = /^[a-zA-Z0-9._-]{1,234}$/

/** Returns the names of a queue's topics and group. Throws INVALID_CONFIG for an invalid queue name. */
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
 * Returns the sorted names of the queues whose two topics are both in the list. It compares only names, so ordinary
 * topics can match.
 */
export function findQueues(topicNames: Iterable<string>): string[] {
  const topics = new Set(topicNames)
  return [...topics]
    .filter((topic) => topic.endsWith(FAILED_JOBS_SUFFIX))
    .map((topic) => topic.slice(0, -FAILED_JOBS_SUFFIX.length))
    .filter((name) => name !== '' && topics.has(name + JOBS_SUFFIX))
    .sort()
}
