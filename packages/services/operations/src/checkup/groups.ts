// Finds stuck groups and the cause: no consumer is running, no member is assigned the partition, an open transaction
// blocks it, or the member makes no progress. progress.ts decides the last cause.
import { TRANSACTION_STATE_TOPIC, topicPartitionKey } from '@odradek/base'
import type { GroupListing } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import { sleep } from '@odradek/world'
import { BRIEFLY } from '../briefly.ts'
import type { Clients, Partition } from '../cluster/clients.ts'
import { describeGroup, firstCause, type Group, type GroupPartition, groupPartitions } from '../cluster/groups.ts'
import { findOverdue, listOpenTransactions } from '../cluster/transactions.ts'
import type { RespondingPart } from './brokers.ts'
import { findExpiringOffsets, formatTimeLeft } from './expiring-offsets.ts'
import { counted, createFinding, type Finding } from './finding.ts'
import { isConsoleConsumer, subscribes } from './group-kinds.ts'
import { findStalls, type Position, WAITING_MS, WATCH_MS, withOldTimestamps } from './progress.ts'
import type { OnUnchecked } from './unchecked.ts'
import { readUnread } from './unread.ts'

const CONCURRENCY = 16
const PROBES_MAX = 50
const WATCH_STEP_MS = 7000

interface LaggingPartition extends Omit<GroupPartition, 'offset'>, Pick<Position, 'progress' | 'shareGroupId'> {
  readonly group: string
  readonly committed: number
  /** The committed offset, or the log start offset if that is higher. */
  readonly offset: number
  /** The last stable offset. */
  readonly committedEnd: number
}

interface GroupStatus {
  readonly listing: GroupListing
  readonly group: Group
  readonly waiting: readonly LaggingPartition[]
  /** The partitions whose committed offset is below the log start offset. */
  readonly overtaken: readonly LaggingPartition[]
}

/** Checks all groups, or only the one with the given id. */
export async function groupFindings(
  clients: Clients,
  only?: string,
  { brokerIds, unserved, onUnchecked }: RespondingPart = { unserved: [] }
): Promise<Finding[]> {
  const skipped = new Set(unserved.map((one) => topicPartitionKey(one)))
  const candidates = (await clients.admin.listGroups({ brokerIds })).filter(({ groupId }) =>
    only === undefined ? !isConsoleConsumer(groupId) : groupId === only
  )
  const expiring = await findExpiringOffsets(clients.admin, candidates.filter(isEmpty))
  const listings = candidates.filter((one) => only !== undefined || subscribes(one) || expiring.has(one.groupId))
  const groups = (
    await inBatches(listings, (listing) => readGroupStatus(clients, listing, skipped, onUnchecked))
  ).filter((one) => one !== undefined)
  const behind = await withRecords(clients, groups)
  const unread = behind.filter(({ group }) => group.members.length === 0)
  const isRebalancing = ({ group }: GroupStatus): boolean => /Rebalance|Assigning|Reconciling/.test(group.state)
  const unassigned = behind.filter(
    (one) =>
      one.group.members.length > 0 && !isRebalancing(one) && one.waiting.some(({ member }) => member === undefined)
  )
  const assigned = behind.flatMap(({ waiting }) => waiting).filter(({ member }) => member !== undefined)
  const [blocked, { stuck, unknown }] = await Promise.all([
    findBlocked(clients, assigned.filter(isBlocked), brokerIds),
    findStalls(
      clients,
      assigned.filter((one) => !isBlocked(one))
    )
  ])
  const unmoved = await watchOffsets(clients, unknown)
  const groupName = ({ listing }: GroupStatus): string => listing.groupId
  return [
    ...stoppedGroupFindings(unread, expiring, only === undefined),
    ...createFinding('groups-partitions-unassigned', 'warning', unassigned.map(groupName), () => ({
      what: `Records are waiting in partitions that are not assigned to any member of ${counted(unassigned.length, 'group', 'groups')}`,
      advice:
        'Check that the members subscribe to that topic and are allowed to read it: odradek group describe ID shows their partitions.'
    })),
    ...createFinding('groups-behind-transaction', 'error', blocked.map(formatPosition), () => ({
      what: `${counted(blocked.length, 'partition waits', 'partitions wait')} for an open transaction: read_committed consumers are blocked`,
      advice:
        'The transaction ends with its producer or its time limit; kafka-transactions find-hanging --topic TOPIC finds transactions that never will.'
    })),
    ...stuckFindings(stuck, unmoved),
    ...(only === undefined
      ? []
      : transientFindings(
          behind.filter(isRebalancing),
          [...new Set(behind.flatMap(({ waiting }) => waiting)).difference(new Set(blocked))],
          await findOvertaken(clients, groups)
        ))
  ]
}

/** `unmoved` were only watched, so they are reported as an observation, and only if no partition is known to be stuck. */
function stuckFindings(stuck: readonly LaggingPartition[], unmoved: readonly LaggingPartition[]): Finding[] {
  if (stuck.length > 0) {
    return createFinding('groups-stuck', 'warning', stuck.map(formatPosition), () => ({
      what: `${counted(stuck.length, 'partition does', 'partitions do')} not make progress, although ${stuck.length === 1 ? 'it is assigned to a member' : 'they are assigned to members'} and records have waited for more than 5 minutes`,
      advice: `Look at the log of that member, and at the record where it stopped: ${recordCommand(stuck[0])}`
    }))
  }
  return createFinding('groups-stuck', 'warning', unmoved.map(formatPosition), () => ({
    what: `The offset of ${counted(unmoved.length, 'assigned partition', 'assigned partitions')} did not change in ${WATCH_MS / 1000} s, and the next record is more than 5 minutes old`,
    advice: `This is normal for a consumer that commits less often. If odradek group describe ${unmoved[0].group} still shows the same offset after its commit interval, look at the log of that member, and at the record where it stopped: ${recordCommand(unmoved[0])}`
  }))
}

/** `skipsAssigned` omits the groups with manual assignment, which never have members, until their offsets age. */
function stoppedGroupFindings(
  stopped: readonly GroupStatus[],
  expiring: ReadonlyMap<string, ReadonlyMap<string, number>>,
  skipsAssigned: boolean
): Finding[] {
  const timed = stopped.map((status) => {
    const left = expiring.get(status.listing.groupId)
    const leftMs = status.waiting.reduce((ms, one) => Math.min(ms, left?.get(topicPartitionKey(one)) ?? ms), Infinity)
    return { status, leftMs }
  })
  const urgent = timed
    .filter(({ leftMs }) => leftMs < Infinity)
    .sort((a, b) => a.leftMs - b.leftMs)
    .map(({ status, leftMs }) => `${describe(status)}, ${formatTimeLeft(leftMs)}`)
  const unread = stopped.filter(({ listing }) => !skipsAssigned || subscribes(listing)).map(describe)

  return [
    ...createFinding('groups-without-members', 'warning', unread, () => ({
      what: `Records are waiting for ${counted(unread.length, 'group', 'groups')} without a running consumer`,
      advice:
        'Start the consumers before their committed offsets expire (offsets.retention.minutes). Delete a group that is no longer needed: odradek group delete ID.'
    })),
    ...createFinding('groups-offsets-expiring', 'warning', urgent, () => ({
      what: `The committed offsets of ${counted(urgent.length, 'stopped group', 'stopped groups')} with unread records will expire`,
      advice:
        'Start the consumers before then, or they will skip or repeat records as auto.offset.reset says. For a longer stop, set a higher offsets.retention.minutes on the brokers.'
    }))
  ]
}

/** Healthy groups pass through these states briefly, so they are reported only when a single group is checked. */
function transientFindings(
  rebalancing: readonly GroupStatus[],
  waiting: readonly LaggingPartition[],
  overtaken: readonly LaggingPartition[]
): Finding[] {
  const states = rebalancing.map(({ group }) => group.state)
  // A consumer that commits the offset after its last record stands at the marker of that record's transaction.
  const { lost = [], unsure = [] } = Object.groupBy(overtaken, ({ offset, committed }) =>
    offset - committed > 1 ? 'lost' : 'unsure'
  )
  return [
    ...createFinding('groups-rebalancing', 'warning', states, () => ({
      what: 'The group is rebalancing, so partitions that are being reassigned are not read',
      advice:
        'A rebalance waits for the slowest member, up to its max.poll.interval.ms. The list of rebalances shows the causes.'
    })),
    ...createFinding('groups-at-transaction', 'warning', waiting.filter(isBlocked).map(formatPosition), () => ({
      what: 'The next record belongs to an open transaction: read_committed consumers are blocked until it ends',
      advice: 'If this lasts, look for the oldest open transaction in that partition.'
    })),
    ...createFinding('groups-records-deleted', 'warning', lost.map(formatPosition), () => ({
      what: 'Records were deleted before the group had read them',
      advice:
        'Its consumers continue according to auto.offset.reset. Raise the retention of the topic if the group needs more time.'
    })),
    ...createFinding('groups-offset-deleted', 'warning', unsure.map(formatPosition), () => ({
      what: "The group's next offset was deleted. It may have held an unread record, or only a transaction marker",
      advice:
        'If transactions write to the topic, probably nothing was lost. Its consumers continue according to auto.offset.reset.'
    }))
  ]
}

const isEmpty = ({ groupState }: GroupListing): boolean => groupState === 'Empty'

const describe = ({ listing, waiting }: GroupStatus): string =>
  `${listing.groupId} (${counted(
    waiting.reduce((sum, { offset, end = offset, lag = 0 }) => sum + Math.min(lag, end - offset), 0),
    'record',
    'records'
  )})`
const formatPosition = (one: LaggingPartition): string =>
  `${one.group}: ${topicPartitionKey(one)} at offset ${one.offset}, ${one.member ?? 'no member'}`
const isBlocked = ({ offset, committedEnd, end = 0 }: LaggingPartition): boolean =>
  committedEnd <= offset && committedEnd < end
const recordCommand = ({ topic, partition, offset }: LaggingPartition): string =>
  `odradek consume ${topic} -p ${partition} --offset ${offset} -n 1`

async function inBatches<T, R>(items: readonly T[], run: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  for (let at = 0; at < items.length; at += CONCURRENCY)
    results.push(...(await Promise.all(items.slice(at, at + CONCURRENCY).map(run))))
  return results
}

/** Undefined for a group that has read everything, or that no longer exists. */
async function readGroupStatus(
  { admin }: Clients,
  listing: GroupListing,
  skipped: ReadonlySet<string>,
  onUnchecked: OnUnchecked | undefined
): Promise<GroupStatus | undefined> {
  const group = await describeGroup(admin, listing.groupId).catch((error) => {
    const { code, message } = firstCause(error)
    if (code === 'GROUP_AUTHORIZATION_FAILED')
      onUnchecked?.(`this user needs the Describe permission on the group ${listing.groupId}`)
    else if (code !== 'NOT_FOUND' && code !== 'GROUP_ID_NOT_FOUND') onUnchecked?.(`${listing.groupId}: ${message}`)
    return undefined
  })
  if (group === undefined) return undefined
  const isServed = (one: Partition): boolean => !skipped.has(topicPartitionKey(one))
  const members = group.members.map((member) => ({ ...member, partitions: member.partitions.filter(isServed) }))
  const served = { ...group, members, offsets: group.offsets.filter(isServed) }
  const behind = (await groupPartitions(admin, served)).filter(({ lag = 0, offset }) => lag > 0 && offset !== undefined)
  if (behind.length === 0) return undefined
  const at = (spec: 'earliest' | 'latest') =>
    admin
      .listOffsets(
        behind.map(({ topic, partition }) => ({ topic, partition, spec })),
        { isolationLevel: 'read_committed' }
      )
      .outcomes()
  const [starts, ends] = await Promise.all([at('earliest'), at('latest')])
  const progress = new Map(group.offsets.map((one) => [topicPartitionKey(one), one.progress]))
  const waiting = behind.map((one) => ({
    ...one,
    group: listing.groupId,
    shareGroupId: group.type === 'share' ? listing.groupId : undefined,
    progress: progress.get(topicPartitionKey(one)),
    committed: one.offset ?? 0,
    offset: Math.max(one.offset ?? 0, starts.values.get(topicPartitionKey(one))?.offset ?? 0),
    committedEnd: ends.values.get(topicPartitionKey(one))?.offset ?? one.end ?? 0
  }))
  const left = waiting.filter(({ offset, end = 0 }) => offset < end)
  return { listing, group, waiting: left, overtaken: waiting.filter(({ committed, offset }) => committed < offset) }
}

/** Removes paused queues, and partitions whose remaining offsets belong to transaction markers or aborted records. */
async function withRecords(clients: Clients, groups: readonly GroupStatus[]): Promise<GroupStatus[]> {
  const all = groups.flatMap(({ waiting }) => waiting).filter((one) => !isBlocked(one))
  // A larger lag hardly consists entirely of markers, and reading every lagging partition would be expensive.
  const isSmall = ({ offset, end = 0 }: LaggingPartition): boolean => end - offset <= 100
  const asked = all.filter((one) => isSmall(one) || one.shareGroupId !== undefined)
  const { find } = await readUnread(clients.admin, asked, { includeWaits: true })

  const empty = new Set(asked.filter((one) => find(one)?.idleMs === -1 || find(one)?.waitedMs === -1))
  const unsure = asked.filter((one) => isSmall(one) && find(one) === undefined)
  for (const one of unsure.slice(0, PROBES_MAX)) {
    if (!(await hasUnreadRecord(clients, one))) empty.add(one)
  }
  return groups
    .map((group) => ({ ...group, waiting: group.waiting.filter((one) => !empty.has(one)) }))
    .filter(({ waiting }) => waiting.length > 0)
}

/** If the partition cannot be read, every offset counts, except the one marker that follows a transaction's last record. */
async function hasUnreadRecord(clients: Clients, lagging: LaggingPartition): Promise<boolean> {
  try {
    return (await readFirstTimestamp(clients, lagging)) !== undefined
  } catch (error) {
    const { code } = firstCause(error)
    if (code !== 'TOPIC_AUTHORIZATION_FAILED' && code !== 'REQUEST_TIMED_OUT') throw error
    if (lagging.committedEnd - lagging.offset > 1) return true
    return !(await clients.admin.listTopics({ listInternal: true })).has(TRANSACTION_STATE_TOPIC)
  }
}

/** The timestamp of the first committed record that the group has not read. */
async function readFirstTimestamp(
  { openConsumer }: Clients,
  { topic, partition, offset, committedEnd }: LaggingPartition
): Promise<number | undefined> {
  await using consumer = openConsumer({ 'isolation.level': 'read_committed', 'max.partition.fetch.bytes': 65_536 })
  for await (const records of readRanges(consumer, [{ topic, partition, start: offset, end: committedEnd }], BRIEFLY)) {
    if (records.length > 0) return records[0].timestamp
  }
  return undefined
}

/** A transaction may block its readers until its timeout, however long that is. */
async function findBlocked(
  clients: Clients,
  blocked: readonly LaggingPartition[],
  brokerIds: readonly number[] | undefined
): Promise<LaggingPartition[]> {
  if (blocked.length === 0) return []
  const { admin } = clients

  // The check of transactions reports a list that cannot be read.
  const open = await listOpenTransactions(admin, { brokerIds }).then(
    ({ described }) => described,
    () => []
  )
  const overdue = new Set(await findOverdue(clients, open, { brokerIds }))
  const excused = new Set(
    open.filter((one) => !overdue.has(one.transactionalId)).flatMap((one) => one.topicPartitions.map(topicPartitionKey))
  )
  const suspects = blocked.filter((one) => !excused.has(topicPartitionKey(one)))

  // A transaction that ended while the coordinators were asked is not listed either.
  const { ends, find } = await readUnread(admin, suspects, { isolationLevel: 'read_committed', includeWaits: true })
  const still = suspects.filter((one) => ends.get(topicPartitionKey(one)) === one.committedEnd)
  const unreported = still.filter((one) => find(one) === undefined)
  return [
    ...still.filter((one) => (find(one)?.transactionOpenMs ?? 0) >= WAITING_MS),
    ...(await withOldTimestamps(clients, unreported))
  ]
}

/** Reads the offsets again, and keeps the partitions in which the group has not advanced. */
async function keepUnmoved({ admin }: Clients, partitions: readonly LaggingPartition[]): Promise<LaggingPartition[]> {
  const groupIds = [...new Set(partitions.map(({ group }) => group))]
  const now = new Map(
    await inBatches(groupIds, async (id) => {
      const group = await describeGroup(admin, id).catch(() => undefined)
      return [id, new Map(group?.offsets.map((one) => [topicPartitionKey(one), one]))] as const
    })
  )
  return partitions.filter((one) => {
    const position = now.get(one.group)?.get(topicPartitionKey(one))
    // A share group, which reports its lag here, can finish later records while one long job holds back its offset.
    const hasLessLag = position?.lag !== undefined && position.lag < (one.lag ?? 0)
    return position?.offset === one.committed && !hasLessLag
  })
}

/** An application may commit and then delete what it has read, as Streams does, between two reads of this check. */
function findOvertaken(clients: Clients, groups: readonly GroupStatus[]): Promise<LaggingPartition[]> {
  const behindStart = groups.flatMap(({ overtaken }) => overtaken)
  return keepUnmoved(clients, behindStart)
}

/** For brokers that do not report progress: the partitions whose offset stays the same while it is watched. */
async function watchOffsets(clients: Clients, old: readonly LaggingPartition[]): Promise<LaggingPartition[]> {
  let unmoved = old
  for (let watchedMs = 0; watchedMs < WATCH_MS && unmoved.length > 0; watchedMs += WATCH_STEP_MS) {
    await sleep(clients.world, WATCH_STEP_MS)
    unmoved = await keepUnmoved(clients, unmoved)
  }

  // The old offset may belong to a transaction marker or an aborted record, which nobody is waiting to process.
  const young = await inBatches(unmoved.slice(0, PROBES_MAX), async (one) => {
    // A partition that cannot be read keeps its finding.
    const timestamp = await readFirstTimestamp(clients, one).catch(() => undefined)
    return timestamp !== undefined && clients.world.clock.now() - timestamp < WAITING_MS ? one : undefined
  })
  return unmoved.filter((one) => !young.includes(one))
}
