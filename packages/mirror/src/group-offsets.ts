// One interface to the offsets of every group type. Classic, consumer and streams groups commit offsets. A share group
// has a start offset instead, before which it has finished every record.

import type { Admin, GroupListing, Outcomes, TopicPartition } from '@odradek/client'

export interface GroupRef {
  readonly group: string
  readonly isShare?: boolean
}

export interface GroupOffset extends TopicPartition {
  readonly offset: number
  readonly metadata?: string | null | undefined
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
