// One interface to the offsets of every group type. Classic, consumer and streams groups commit offsets. A share group
// has a start offset instead, before which it has finished every record.

import { topicPartitionKey } from '@odradek/base'
import { type Admin, type GroupListing, KafkaError, type Outcomes, type TopicPartition } from '@odradek/client'

/** The longest time, per request, for which a partition without a leader delays the other groups. */
const LEADER_TIMEOUT_MS = 2000

export interface GroupRef {
  readonly group: string
  readonly isShare?: boolean
}

export interface GroupOffset extends TopicPartition {
  readonly offset: number
  readonly metadata?: string | null | undefined
  /** Whether a share group has finished a record after `offset`. Undefined if the leader does not report it. */
  readonly hasFinishedLater?: boolean | undefined
}

export const toGroupRef = ({ groupId, type }: GroupListing): GroupRef =>
  type === 'share' ? { group: groupId, isShare: true } : { group: groupId }

/** A group counts as active if its broker does not report the state. */
export const isActive = ({ groupState }: GroupListing): boolean => groupState !== 'Empty' && groupState !== 'Dead'

/** Returns each group's offsets by partition key. A group that does not exist has none. */
export async function readGroupOffsets(
  admin: Admin,
  groups: readonly GroupRef[]
): Promise<Outcomes<ReadonlyMap<string, GroupOffset | null>>> {
  const sharing = groups.filter(({ isShare }) => isShare).map(({ group }) => group)
  const committing = groups.filter(({ isShare }) => !isShare).map(({ group }) => group)
  const committed = committing.length > 0 ? await admin.listConsumerGroupOffsets(committing).outcomes() : undefined
  const shared = sharing.length > 0 ? await admin.listShareGroupOffsets(sharing).outcomes() : undefined

  const values = new Map<string, ReadonlyMap<string, GroupOffset | null>>()
  for (const [group, { offsets }] of committed?.values ?? []) values.set(group, offsets)
  for (const [group, offsets] of shared?.values ?? []) {
    values.set(group, new Map([...offsets].map(([key, at]) => [key, at && { ...at, offset: at.startOffset }])))
  }

  const errors = [...(committed?.errors ?? []), ...(shared?.errors ?? [])]
  return { values, errors: new Map(errors.filter(([, { code }]) => code !== 'GROUP_ID_NOT_FOUND')) }
}

/**
 * Like readGroupOffsets, but corrects the offsets of share groups. A broker stores each acknowledgement together with
 * the previous start offset, so a share group's listed offset lags behind, even after the group has finished every
 * record.
 */
export async function readGroupProgress(
  admin: Admin,
  groups: readonly GroupRef[],
  isCopied: (topic: string) => boolean
): ReturnType<typeof readGroupOffsets> {
  const listed = await readGroupOffsets(admin, groups)
  const values = new Map(listed.values)
  for (const { group } of groups.filter((each) => each.isShare && values.has(each.group))) {
    const offsets = new Map(values.get(group))
    const copied = [...offsets.values()].flatMap((at) => (at && isCopied(at.topic) ? [at] : []))
    for (const partitions of Map.groupBy(copied, ({ topic }) => topic).values()) {
      for (const finished of await readFinished(admin, group, partitions)) {
        const key = topicPartitionKey(finished)
        const stored = offsets.get(key)
        if (stored && stored.offset <= finished.offset) offsets.set(key, finished)
      }
    }
    values.set(group, offsets)
  }
  return { values, errors: listed.errors }
}

/** Returns offsets of one topic before which a share group is known to have finished every record. */
async function readFinished(
  admin: Admin,
  groupId: string,
  partitions: readonly TopicPartition[]
): Promise<GroupOffset[]> {
  const [{ topic }] = partitions
  const options = { timeoutMs: LEADER_TIMEOUT_MS }
  try {
    const backlog = await admin.describeBacklog(topic, { groupId, ...options })
    return backlog.partitions.map(({ partition, startOffset, hasFinishedLater }) => ({
      topic,
      partition,
      offset: startOffset,
      hasFinishedLater
    }))
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
  }

  // Apache Kafka reports only the lag. The end offsets are read first, so that a lag of 0 covers all records before
  // them.
  const queries = partitions.map(({ partition }) => ({ topic, partition, spec: 'latest' as const }))
  const ends = await admin.listOffsets(queries, { ...options, isolationLevel: 'read_committed' }).outcomes()
  const lags = (await admin.listShareGroupOffsets([groupId], options).outcomes()).values.get(groupId)
  return [...ends.values].filter(([key]) => lags?.get(key)?.lag === 0).map(([, end]) => end)
}
