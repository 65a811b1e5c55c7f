// Finds the partitions in which old records wait for a group that has no committed offset there. A consumer that fails
// at the first record looks the same as one that started at the end and has not committed, so this is never a problem
// of the cluster, and the records do not count as lag.
import { topicPartitionKey } from '@odradek/base'
import type { GroupListing } from '@odradek/client'
import { BRIEFLY } from '../briefly.ts'
import type { Clients, Partition } from '../cluster/clients.ts'
import { findUncommittedOfGroups, firstCause, type Group, listGroupOffsets, readMembers } from '../cluster/groups.ts'
import { counted, EXAMPLES_MAX, type Notice } from './finding.ts'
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

/** A failure is reported as a notice too, because an incomplete check would change the doctor's exit code. */
export async function uncommittedNotices(clients: Clients): Promise<Notice[]> {
  const check = 'groups-uncommitted'
  try {
    const found = await listUncommitted(clients, await listGroupOffsets(clients.admin))
    if (found.length === 0) return []

    const what = `Groups have no committed offset in ${counted(found.length, 'partition', 'partitions')} with records that have waited for more than 5 minutes`
    const advice =
      'A consumer may be stuck at the first record: look at its log. This is harmless if it started at the end of the partition on purpose.'
    const examples = found.slice(0, EXAMPLES_MAX).map((one) => `${one.groupId}: ${topicPartitionKey(one)}`)
    return [{ check, what, advice, examples }]
  } catch (error) {
    const what = `Partitions without a committed offset could not be checked (${firstCause(error).message})`
    return [{ check, what, advice: 'Check the groups with odradek group describe ID.', examples: [] }]
  }
}
