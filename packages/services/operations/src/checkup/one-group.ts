// Explains the lag of one group. Besides the doctor's findings, it reports what is no fault of the cluster, such as a
// queue's pause, and each partition that could not be checked.
import { topicPartitionKey } from '@odradek/base'
import { BRIEFLY } from '../briefly.ts'
import type { Clients } from '../cluster/clients.ts'
import { describeGroup, type GroupPartition, groupPartitions } from '../cluster/groups.ts'
import { describeRate } from '../queues/limits.ts'
import { findQueueOfGroup } from '../queues/queue-names.ts'
import { counted, createFinding, type Finding } from './finding.ts'
import { groupFindings } from './groups.ts'
import { readUnread } from './unread.ts'

/** Fails for a group that does not exist, which would otherwise look healthy. */
export async function examineGroup(clients: Clients, groupId: string): Promise<Finding[]> {
  const group = await describeGroup(clients.admin, groupId)
  const partitions = await groupPartitions(clients.admin, group, BRIEFLY)
  const unserved = partitions.filter(({ end }) => end === undefined)
  const beyond = partitions.filter(({ offset = 0, end = offset }) => offset > end)
  const served = partitions.filter(({ end }) => end !== undefined)

  const problems: string[] = []
  const findings = await groupFindings(clients, groupId, { unserved, onUnchecked: (why) => problems.push(why) })

  return [
    ...(group.type === 'share' ? await holdFindings(clients, groupId, served) : []),
    ...findings,
    ...createFinding('groups-beyond-end', 'warning', beyond.map(formatBeyond), () => ({
      what: `The committed offset is beyond the end of ${counted(beyond.length, 'partition', 'partitions')}`,
      advice:
        'Its consumers continue according to auto.offset.reset, and may skip or repeat records. Stop them, and reset the offset.'
    })),
    ...createFinding('groups-unchecked', 'warning', [...unserved.map(topicPartitionKey), ...problems], () => ({
      what: 'The group could not be checked completely',
      advice: 'A partition or the coordinator does not respond. Run odradek doctor to find the cause.'
    }))
  ]
}

const formatBeyond = (one: GroupPartition): string =>
  `${topicPartitionKey(one)} at offset ${one.offset}, which ends at ${one.end}`

/** The leaders report a pause to every user who may describe the group. The limits need DescribeConfigs. */
async function holdFindings(
  clients: Clients,
  groupId: string,
  partitions: readonly GroupPartition[]
): Promise<Finding[]> {
  const name = await findQueueOfGroup(clients.admin, groupId)
  if (name === undefined) return []

  await using queue = clients.openQueue(name)
  const limits = await queue.limits(BRIEFLY).catch(() => undefined)
  const readers = partitions.map((one) => ({ ...one, offset: one.offset ?? 0, shareGroupId: groupId }))
  const { find } = await readUnread(clients.admin, readers, { includeWaits: true, ...BRIEFLY })

  const hold = (what: string, advice: string) =>
    createFinding('groups-queue-held', 'warning', [name], () => ({ what: `The queue ${name} ${what}`, advice }))
  if (limits?.pause || readers.some((one) => find(one)?.idleMs === -1)) {
    return hold('is paused', `No job starts during a pause. To end it, run odradek queue resume ${name}`)
  }
  if (!limits?.heldBy) return []
  if (limits.heldBy === 'group') {
    return hold(
      `has a group of jobs at its concurrency limit of ${limits.concurrencyPerGroup}`,
      `More workers would not help that group. See odradek queue groups ${name}. To change the limit, run odradek queue limit ${name} --concurrency-per-group VALUE`
    )
  }

  const limit = limits.heldBy === 'rate' && limits.rate ? describeRate(limits.rate) : limits.concurrency
  return hold(
    `has reached its ${limits.heldBy} limit of ${limit}`,
    `More workers would not help. To change the limit, run odradek queue limit ${name} --${limits.heldBy} VALUE`
  )
}
