// The names of a queue's topics and group. The suffix reserves a topic for the queue: a queue deletes finished records,
// so it must never take over a topic that other consumers read.

import { invalidConfig, quoted } from '@odradek/client/internal'
import { findQueueCandidate, queueNames } from '@odradek/protocol'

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

/** The length limit leaves space for the suffix `.jobs.set-aside` in a topic name. */
const NAME = /^[a-zA-Z0-9._-]{1,234}$/

/** Returns the names of a queue's topics and group. Throws INVALID_CONFIG for an invalid queue name. */
export function queueLayout(name: string): QueueLayout {
  if (typeof name !== 'string' || !NAME.test(name)) {
    throw invalidConfig(
      `The name of a queue has 1 to 234 of the characters a-z, A-Z, 0-9, '.', '_' and '-', and cannot be ${quoted(name)}`
    )
  }

  return queueNames(name)
}

/**
 * Returns the sorted names of the queues whose two topics are both in the list. It compares only names, so ordinary
 * topics can match.
 */
export function findQueues(topicNames: Iterable<string>): string[] {
  const topics = new Set(topicNames)
  return [...topics]
    .flatMap((topic) => {
      const names = findQueueCandidate(topic)
      return names?.failedTopic === topic && topics.has(names.topic) ? names.name : []
    })
    .sort()
}
