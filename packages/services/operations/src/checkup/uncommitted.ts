// Finds the partitions in which old records wait for a group that has no committed offset there. A consumer that fails
// at the first record looks the same as one that started at the end and has not committed, so the pages only show
// these partitions: they are not a finding, and their records do not count as lag.
import type { GroupListing } from '@odradek/client'
import { BRIEFLY } from '../briefly.ts'
import type { Clients, Partition } from '../cluster/clients.ts'
import { findUncommittedOfGroups, type Group, readMembers } from '../cluster/groups.ts'
import { isConsoleConsumer, subscribes } from './group-kinds.ts'
import { longWaiting } from './progress.ts'

export interface Uncommitted extends Partition {
  readonly groupId: string
  /** An upper bound. */
  readonly lag: number
}

/** Skips the groups with manual assignment, which may read only some partitions on purpose. */
export async function listUncommitted(
  clients: Pick<Clients, 'admin' | 'world'>,
  groups: readonly (GroupListing & Pick<Group, 'offsets'>)[]
): Promise<Uncommitted[]> {
  const subscribed = groups.filter((one) => one.type !== 'share' && subscribes(one) && !isConsoleConsumer(one.groupId))
  const active = subscribed.filter(({ groupState }) => groupState !== 'Empty')
  const members = active.length === 0 ? undefined : await readMembers(clients.admin, active)

  const described = subscribed.map((one) => ({ ...one, members: members?.get(one.groupId) ?? [] }))
  const found = await findUncommittedOfGroups(clients.admin, described)
  const positions = found.map(({ group: { groupId }, topic, partition, offset, lag }) => ({
    groupId,
    topic,
    partition,
    offset,
    lag
  }))
  return positions.length === 0 ? [] : await longWaiting(clients, positions, BRIEFLY)
}
