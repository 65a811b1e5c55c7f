// The kinds and messages of the waits of consumers for their cluster. docs/internals/client.md lists all waits.
import type { TopicPartition } from '../types.ts'
import { KeyedWaiter, type Waiter, type WaitOptions } from './waits.ts'
import type { WorkTracker } from './work-tracker.ts'

export function coordinatorWaiter(work: WorkTracker, groupId: string): Waiter {
  const message = `The group ${groupId} waits for its coordinator. Check the brokers' logs and the topic __consumer_offsets`
  return work.waiter({ kind: 'group coordinator', message })
}

/** After a crash, the previous process holds the id until its session expires. The member logs the start of this wait. */
export function instanceIdWaiter(work: WorkTracker, groupId: string): Waiter {
  const message = `Another member of the group ${groupId} uses this consumer's group.instance.id`
  return work.waiter({ kind: 'instance id', message, cause: 'dependency', warnAfterMs: 300_000 })
}

export function fetchWaiter<K extends TopicPartition>(work: WorkTracker): KeyedWaiter<K> {
  return keyed(work, ({ topic, partition }) => ({
    kind: 'fetch',
    topic,
    message: `The consumer waits for a successful fetch of ${topic}-${partition}`
  }))
}

export function shareFetchWaiter(work: WorkTracker, groupId: string): KeyedWaiter<number> {
  return keyed(work, (nodeId) => ({
    kind: 'fetch',
    message: `The share group ${groupId} waits for a successful fetch from broker ${nodeId}`
  }))
}

export function positionWaiter<K extends TopicPartition>(work: WorkTracker): KeyedWaiter<K> {
  return keyed(work, ({ topic, partition }) => ({
    kind: 'position',
    topic,
    message: `The consumer waits for the offset at which to read ${topic}-${partition}`
  }))
}

export function leaderWaiter(work: WorkTracker): KeyedWaiter<string> {
  return keyed(work, (topic) => ({
    kind: 'partition leader',
    topic,
    message: `The consumer waits for the partition leaders of ${topic}`
  }))
}

/** A healthy application may subscribe to a topic long before it is created. */
export function missingTopicWaiter(work: WorkTracker): KeyedWaiter<string> {
  return keyed(work, (topic) => ({
    kind: 'missing topic',
    topic,
    level: 'INFO',
    message: `The consumer waits for the topic ${topic}, which does not exist`
  }))
}

function keyed<K>(work: WorkTracker, describe: (key: K) => WaitOptions): KeyedWaiter<K> {
  return new KeyedWaiter((key) => work.waiter(describe(key)))
}
