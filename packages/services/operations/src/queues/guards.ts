// Prevents consumer group operations from running finished jobs again.
import { counted, topicPartitionKey } from '@odradek/base'
import type { Admin, TopicPartition } from '@odradek/client'
import type { RecordView } from '../records/contents.ts'
import { readDeadLetter } from '../records/dead-letter.ts'
import { Refusal } from '../refusal.ts'
import { findQueueOfGroup } from './queue-names.ts'
import { findOwningQueue } from './queues.ts'
import { readShareProgress } from './share-progress.ts'

export interface Move {
  readonly groupId: string
  readonly targets: readonly (TopicPartition & { readonly offset: number; readonly end?: number })[]
  /** The operator asked to reset to the start of the topic. */
  readonly isToStart?: boolean
}

/**
 * Rejects an offset reset of a share group that would redeliver finished records as a side effect. A backwards reset
 * requests redelivery, and is rejected only for a queue. Returns a warning for a backwards reset, and if the broker
 * cannot report which records are finished.
 */
export async function checkShareMove(admin: Admin, { groupId, targets, isToStart }: Move): Promise<string | undefined> {
  const progress = await readShareProgress(admin, groupId)
  const repeating = targets.flatMap((target) => {
    const key = topicPartitionKey(target)
    const known = progress.get(key)
    if (known === undefined || target.offset >= (target.end ?? known.end)) return []

    const isBackwards = target.offset < known.startOffset
    const isAllowed = isBackwards || isToStart || !known.hasLag
    return isBackwards || known.mayHaveFinishedLater ? [{ key, isAllowed }] : []
  })
  if (repeating.length === 0) return undefined

  const partitions = repeating.map(({ key }) => key).join(', ')
  const queue = await findOwningQueue(admin, groupId)
  if (queue !== undefined) {
    throw new Refusal(
      'CONFLICT',
      `Nothing was changed: the queue ${queue} could run finished jobs of ${partitions} again. To retry failed jobs, run odradek queue retry ${queue}`
    )
  }
  if (!repeating.some(({ isAllowed }) => isAllowed)) {
    throw new Refusal(
      'CONFLICT',
      `Nothing was changed: the share group ${groupId} could run records of ${partitions} again that it has finished out of order. Let a worker reject the unwanted records, or reset the group to the end. kafka-share-groups --reset-offsets moves it without this check`
    )
  }
  return `The share group ${groupId} will run the records of ${partitions} from the new offsets on, including those that it has finished`
}

/** A warning if the reset moves a queue's group past unfinished jobs. `offsets` are the group's current offsets. */
export async function describeSkippedJobs(
  admin: Admin,
  { groupId, targets }: Move,
  offsets: readonly (TopicPartition & { readonly offset: number; readonly lag?: number })[]
): Promise<string | undefined> {
  const current = new Map(offsets.map((one) => [topicPartitionKey(one), one]))
  const count = targets.reduce((sum, target) => {
    const { offset = target.offset, lag = Infinity } = current.get(topicPartitionKey(target)) ?? {}
    return sum + Math.max(0, Math.min(lag, target.offset - offset))
  }, 0)
  const queue = count === 0 ? undefined : await findQueueOfGroup(admin, groupId)
  return (
    queue && `This reset deletes up to ${counted(count, 'unfinished job')} of the queue ${queue}. They will never run`
  )
}

/** Rejects deleting a queue's group, because the next worker would start from the oldest stored job. */
export async function requireNoQueueGroups(admin: Admin, groupIds: readonly string[]): Promise<void> {
  for (const groupId of groupIds) {
    const queue = await findOwningQueue(admin, groupId)
    if (queue === undefined) continue
    throw new Refusal(
      'CONFLICT',
      `Nothing was deleted: without the group ${groupId}, the queue ${queue} would run finished jobs again. To delete the queue, run odradek queue delete ${queue}`
    )
  }
}

/** Rejects replaying dead letters to a queue, because only the queue knows which jobs were already retried. */
export async function requireNoQueueTopic(admin: Admin, topic: string): Promise<void> {
  const queue = await findOwningQueue(admin, topic)
  if (queue === undefined) return
  throw new Refusal(
    'CONFLICT',
    `These are failed jobs of the queue ${queue}: retry them on its page under Queues. To correct one, discard it there and add a new job`
  )
}

/** Also rejects resending a single failed job, edited or not. The job would run, but stay listed as failed. */
export async function requireNoFailedJob(admin: Admin, record: RecordView, to: string): Promise<void> {
  if (readDeadLetter(record)?.topic === to) await requireNoQueueTopic(admin, to)
}
