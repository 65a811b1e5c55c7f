// Groups of all types: members, partitions with offsets and lag, and the offsets after a reset.

import { type OdradekError, topicPartitionKey } from '@odradek/base'
import type {
  Admin,
  CallOptions,
  CommittedOffset,
  ConsumerGroupDescription,
  GroupListing,
  KeyedResult,
  ShareGroupDescription,
  StreamsGroupDescription,
  TopicPartition
} from '@odradek/client'
import { parseStartNote } from '@odradek/client/internal'
import { BRIEFLY } from '../briefly.ts'
import { readUnread } from '../checkup/unread.ts'
import { checkShareMove, describeSkippedJobs, type Move } from '../queues/guards.ts'
import { refineShareOffsets } from '../queues/share-progress.ts'

export interface GroupMember {
  /** `client@host` */
  readonly name: string
  readonly partitions: readonly TopicPartition[]
}

export interface PartitionOffset extends TopicPartition {
  readonly offset: number
  /** Share groups have none. */
  readonly metadata?: string | undefined
  /** The broker reports the lag of share groups; for other groups it is computed here. */
  readonly lag?: number
  /** Reported by Odradek's coordinators, for groups other than share groups. */
  readonly progress?: CommittedOffset['progress']
}

/** An independent part of a streams application. */
export interface Subtopology {
  readonly id: string
  readonly sources: readonly string[]
  readonly sinks: readonly string[]
  /** The changelog topics of its state stores. */
  readonly changelogs: readonly string[]
}

export interface Group {
  /** The group's type, for display. */
  readonly kind: string
  readonly type: 'consumer' | 'share' | 'streams'
  /** Only for groups of streams applications. */
  readonly subtopologies?: readonly Subtopology[]
  readonly state: string
  readonly members: readonly GroupMember[]
  /** Committed offsets, or the start offsets of a share group. */
  readonly offsets: readonly PartitionOffset[]
}

export interface GroupPartition extends TopicPartition {
  readonly offset: number | undefined
  readonly end: number | undefined
  readonly lag: number | undefined
  readonly member: string | undefined
}

export type OnOmitted = (groupId: string) => void

const WITH_PROGRESS = { includeProgress: true }

type Describe = (admin: Admin, groupId: string) => Promise<Group>

/** The group types to try, in order. A coordinator describes only groups of the requested type. */
const kinds: readonly Describe[] = [describeConsumers, describeClassic, describeShare, describeStreams]

/** Fails with the `GROUP_ID_NOT_FOUND` of the first type when no type matches. */
export async function describeGroup(admin: Admin, groupId: string): Promise<Group> {
  let first: unknown
  for (const describe of kinds) {
    try {
      return await describe(admin, groupId)
    } catch (error) {
      first ??= error
      if (!isOtherKind(firstCause(error))) throw error
    }
  }
  throw first
}

/** Brokers without support for a group type do not know its requests. */
const isOtherKind = ({ code }: OdradekError): boolean =>
  code === 'GROUP_ID_NOT_FOUND' || code === 'INCONSISTENT_GROUP_PROTOCOL' || code === 'UNSUPPORTED_VERSION'

/** The first failure of a call about several groups, or the error itself. */
export function firstCause(error: unknown): OdradekError {
  const errors = (error as { errors?: unknown }).errors
  return errors instanceof Map ? [...errors.values()][0] : (error as OdradekError)
}

async function only<T>(result: KeyedResult<T>): Promise<T> {
  const [[, found]] = await result
  return found
}

async function describeConsumers(admin: Admin, groupId: string): Promise<Group> {
  const { type, partitionAssignor, groupState, members } = await only<ConsumerGroupDescription>(
    admin.describeConsumerGroups([groupId])
  )
  const kind = `${type === 'classic' ? 'classic consumer' : 'consumer'} group${partitionAssignor === '' ? '' : ` (${partitionAssignor})`}`
  return {
    kind,
    type: 'consumer',
    state: groupState,
    members: members.map(asMember),
    offsets: await committed(admin.listConsumerGroupOffsets([groupId], WITH_PROGRESS))
  }
}

/** For a protocol other than `consumer`, such as Kafka Connect's, only the members can decode the assignment. */
async function describeClassic(admin: Admin, groupId: string): Promise<Group> {
  const { protocol, groupState, members } = await only(admin.describeClassicGroups([groupId]))
  return {
    kind: `classic group (${protocol})`,
    type: 'consumer',
    state: groupState,
    members: members.map(({ clientId, host }) => ({ name: memberName(clientId, host), partitions: [] })),
    offsets: await committed(admin.listConsumerGroupOffsets([groupId], WITH_PROGRESS))
  }
}

async function describeShare(admin: Admin, groupId: string): Promise<Group> {
  const { groupState, members } = await only<ShareGroupDescription>(admin.describeShareGroups([groupId]))
  const stored = shareOffsets(await only(admin.listShareGroupOffsets([groupId])))
  const offsets = await refineShareOffsets(admin, groupId, stored)
  return { kind: 'share group', type: 'share', state: groupState, members: members.map(asMember), offsets: offsets }
}

async function describeStreams(admin: Admin, groupId: string): Promise<Group> {
  const described = await only<StreamsGroupDescription>(admin.describeStreamsGroups([groupId]))
  const { groupState, subtopologies } = described
  const topics = listSources(described)
  return {
    kind: 'streams group',
    type: 'streams',
    subtopologies: subtopologies.map((one) => ({
      id: one.subtopologyId,
      sources: topics.get(one.subtopologyId) ?? [],
      sinks: one.repartitionSinkTopics,
      changelogs: one.stateChangelogTopics.map(({ name }) => name)
    })),
    state: groupState,
    members: listStreamsMembers(described),
    offsets: await committed(admin.listStreamsGroupOffsets([groupId], WITH_PROGRESS))
  }
}

/** The input topics, by subtopology id. */
const listSources = ({ subtopologies }: StreamsGroupDescription): Map<string, string[]> =>
  new Map(
    subtopologies.map(({ subtopologyId, sourceTopics, repartitionSourceTopics }) => [
      subtopologyId,
      [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)]
    ])
  )

function listStreamsMembers(group: StreamsGroupDescription): GroupMember[] {
  const topics = listSources(group)
  return group.members.map(({ clientId, clientHost, assignment }) => ({
    name: memberName(clientId, clientHost),
    partitions: assignment.activeTasks.flatMap(({ subtopologyId, partitions }) =>
      (topics.get(subtopologyId) ?? []).flatMap((topic) => partitions.map((partition) => ({ topic, partition })))
    )
  }))
}

type OffsetsOf<K extends 'listConsumerGroupOffsets' | 'listShareGroupOffsets'> =
  ReturnType<Admin[K]> extends KeyedResult<infer T> ? T : never

const committedOffsets = ({ offsets }: OffsetsOf<'listConsumerGroupOffsets'>): PartitionOffset[] =>
  [...offsets.values()].flatMap((one) => (one === null ? [] : [{ ...one, offset: Number(one.offset) }]))

const shareOffsets = (offsets: OffsetsOf<'listShareGroupOffsets'>): PartitionOffset[] =>
  [...offsets.values()].flatMap((one) => (one === null ? [] : [{ ...one, offset: one.startOffset }]))

const committed = async (result: ReturnType<Admin['listConsumerGroupOffsets']>): Promise<PartitionOffset[]> =>
  committedOffsets(await only(result))

/** The offsets of all groups, using a few batched requests. `onOmitted` gets each group whose offsets are unreadable. */
export async function listGroupOffsets(
  admin: Admin,
  { includeProgress = false, onOmitted }: { includeProgress?: boolean; onOmitted?: OnOmitted | undefined } = {}
): Promise<(GroupListing & { readonly offsets: readonly PartitionOffset[] })[]> {
  const groups = await admin.listGroups()
  const groupIds = (isShare: boolean): string[] =>
    groups.filter(({ type }) => (type === 'share') === isShare).map(({ groupId }) => groupId)
  const [usual, shared] = await Promise.all([
    admin.listConsumerGroupOffsets(groupIds(false), { includeProgress }).outcomes(),
    admin.listShareGroupOffsets(groupIds(true)).outcomes()
  ])

  // Only the leaders know how old the unfinished records of a share group are.
  const refining = Array.from(shared.values, async ([groupId, found]) => {
    const stored = shareOffsets(found)
    const isBehind = stored.some(({ lag }) => lag !== 0)
    return [groupId, isBehind ? await refineShareOffsets(admin, groupId, stored) : stored] as const
  })
  const refined = new Map(await Promise.all(refining))

  return groups.flatMap((group) => {
    const own = usual.values.get(group.groupId)
    const offsets = (own && committedOffsets(own)) ?? refined.get(group.groupId)
    if (offsets === undefined) onOmitted?.(group.groupId)
    return offsets === undefined ? [] : [{ ...group, offsets: offsets }]
  })
}

const asMember = ({
  clientId,
  host,
  assignment
}: {
  clientId: string
  host: string
  assignment: readonly TopicPartition[]
}): GroupMember => ({
  name: memberName(clientId, host),
  partitions: assignment
})

export const memberName = (clientId: string, host: string): string => `${clientId}@${host.replace(/^\//, '')}`

/** Every partition for which the group has an offset, or that is assigned to a member. */
export async function groupPartitions(
  admin: Admin,
  { members, offsets }: Group,
  options: CallOptions = {}
): Promise<GroupPartition[]> {
  const partitions = new Map<string, TopicPartition>()
  const owners = new Map<string, string[]>()
  for (const { name, partitions: owned } of members) {
    for (const one of owned) {
      partitions.set(topicPartitionKey(one), one)
      owners.getOrInsert(topicPartitionKey(one), []).push(name)
    }
  }
  const offsetAt = new Map(offsets.map((one) => [topicPartitionKey(one), one]))
  for (const [key, one] of offsetAt) partitions.set(key, one)
  const { ends, lagAt } = await readLags(admin, [...partitions.values()], options)
  return [...partitions].sort(byPartition).map(([key, { topic, partition }]) => {
    const position = offsetAt.get(key)
    return {
      topic,
      partition,
      offset: position?.offset,
      end: ends.get(key),
      lag: position && lagAt(position),
      member: owners.get(key)?.join(', ')
    }
  })
}

/**
 * The partitions that have records, but no committed offset, with their log start as `offset`. The group may be stuck
 * at the first record, or may have started at the end, so `lag` is an upper bound. For a group without members, these
 * are all such partitions of the topics in which it has offsets.
 */
export async function findUncommitted(admin: Admin, group: Group): Promise<GroupPartition[]> {
  if (group.type === 'share') return []
  return (await findUncommittedOfGroups(admin, [group])).map(({ group: _, ...one }) => one)
}

/** Like `findUncommitted`, with the same few requests for any number of groups. */
export async function findUncommittedOfGroups<G extends Pick<Group, 'members' | 'offsets'>>(
  admin: Admin,
  groups: readonly G[]
): Promise<(GroupPartition & { readonly group: G; readonly offset: number; readonly lag: number })[]> {
  const listTopics = ({ members, offsets }: G): string[] =>
    members.length > 0 ? [] : [...new Set(offsets.map(({ topic }) => topic))]
  const topics = [...new Set(groups.flatMap(listTopics))]
  const described = topics.length === 0 ? undefined : (await admin.describeTopics(topics, BRIEFLY).outcomes()).values
  const candidates = groups.flatMap((group) => {
    const committed = new Set(group.offsets.map(topicPartitionKey))
    return [
      ...group.members.flatMap(({ name, partitions }) => partitions.map((one) => ({ ...one, group, member: name }))),
      ...listTopics(group).flatMap((topic) =>
        (described?.get(topic)?.partitions ?? []).map(({ partition }) => ({
          topic,
          partition,
          group,
          member: undefined
        }))
      )
    ].filter((one) => !committed.has(topicPartitionKey(one)))
  })
  if (candidates.length === 0) return []

  const { ends } = await readUnread(admin, candidates, BRIEFLY)
  const whole = candidates.map((one) => ({ ...one, offset: 0, end: ends.get(topicPartitionKey(one)) ?? 0 }))
  const filled = await skipDeleted(
    admin,
    whole.filter(({ end }) => end > 0),
    BRIEFLY
  )
  return filled.map((one) => ({ ...one, lag: one.end - one.offset }))
}

/** The members of the listed consumer and streams groups, by group id. Omits the groups that cannot be described. */
export async function readMembers(
  admin: Admin,
  groups: readonly GroupListing[]
): Promise<Map<string, readonly GroupMember[]>> {
  const groupIds = (isStreams: boolean) =>
    groups.filter(({ type }) => (type === 'streams') === isStreams).map(({ groupId }) => groupId)
  const [consumers, streams] = await Promise.all([
    admin.describeConsumerGroups(groupIds(false), BRIEFLY).outcomes(),
    admin.describeStreamsGroups(groupIds(true), BRIEFLY).outcomes()
  ])
  return new Map([
    ...Array.from(consumers.values, ([id, { members }]) => [id, members.map(asMember)] as const),
    ...Array.from(streams.values, ([id, group]) => [id, listStreamsMembers(group)] as const)
  ])
}

/**
 * Reads the end offsets of the partitions, with one request to each leader. `lagAt` takes one of the given offsets, and
 * is undefined if its partition has not responded. Delayed records are not lag.
 */
export async function readLags(
  admin: Admin,
  offsets: readonly (TopicPartition & { readonly offset?: number })[],
  options: CallOptions = {}
): Promise<{ ends: Map<string, number>; lagAt: (one: PartitionOffset) => number | undefined }> {
  const { ends, find } = await readUnread(admin, offsets, options)
  const lagAt = (one: PartitionOffset): number | undefined => {
    const end = ends.get(topicPartitionKey(one))
    // An offset beyond the end must not cancel the lag of other partitions in a sum.
    return one.lag ?? find(one)?.count ?? (end === undefined ? undefined : Math.max(0, end - one.offset))
  }
  return { ends, lagAt }
}

/**
 * Moves offsets below the log start to where the group will continue, and omits the partitions that have nothing left
 * to read. Deleted records count as lag, but they do not wait.
 */
export async function skipDeleted<
  T extends TopicPartition & { readonly offset: number; readonly end?: number | undefined }
>(admin: Admin, positions: readonly T[], options: CallOptions = {}): Promise<T[]> {
  const queries = new Map(
    positions.map(({ topic, partition }) => [
      topicPartitionKey({ topic, partition }),
      { topic, partition, spec: 'earliest' as const }
    ])
  )
  const { values } = await admin.listOffsets([...queries.values()], options).outcomes()
  return positions
    .map((one) => ({ ...one, offset: Math.max(one.offset, values.get(topicPartitionKey(one))?.offset ?? 0) }))
    .filter(({ offset, end = Infinity }) => offset < end)
}

const byPartition = ([, a]: [string, TopicPartition], [, b]: [string, TopicPartition]): number =>
  a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1

export type ResetPosition = 'start' | 'end' | { readonly offset: number } | { readonly timestamp: number }

export interface ResetTarget extends TopicPartition {
  /** The nearest valid offset in the partition. */
  readonly offset: number
  readonly end: number
}

/** The offsets after a reset, without changing anything. */
export async function resetTargets(
  admin: Admin,
  partitions: readonly TopicPartition[],
  to: ResetPosition
): Promise<ResetTarget[]> {
  const at = async (spec: 'earliest' | 'latest' | { timestamp: number }) =>
    await admin.listOffsets(partitions.map(({ topic, partition }) => ({ topic, partition, spec })))
  const [starts, ends] = await Promise.all([at('earliest'), at('latest')])
  const times = typeof to === 'object' && 'timestamp' in to ? await at(to) : undefined
  return partitions.map(({ topic, partition }) => {
    const key = topicPartitionKey({ topic, partition })
    const start = starts.get(key)?.offset ?? 0
    const end = ends.get(key)?.offset ?? 0
    const found = times?.get(key)?.offset ?? -1
    let offset = found < 0 ? end : found
    if (to === 'start') offset = start
    else if (typeof to === 'object' && 'offset' in to) offset = Math.min(Math.max(to.offset, start), end)
    return { topic, partition, offset, end }
  })
}

const findGroup = (admin: Admin, groupId: string): Promise<Group | undefined> =>
  describeGroup(admin, groupId).catch((error) => {
    if (!isOtherKind(firstCause(error))) throw error
    return undefined
  })

/** Call this before `alterOffsets`. For a share group, it throws or returns a warning (see `checkShareMove`). */
export async function checkMove(admin: Admin, move: Move): Promise<string | undefined> {
  const group = await findGroup(admin, move.groupId)
  if (group?.type !== 'share') return undefined
  return (await checkShareMove(admin, move)) ?? (await describeSkippedJobs(admin, move, group.offsets))
}

/**
 * Sets the offsets of a group of any type. A missing group is created as a consumer group. Of an offset's metadata, only
 * the consumer's start note is kept. Any other metadata describes the old position, as the guards of Streams do.
 */
export async function alterOffsets(
  admin: Admin,
  groupId: string,
  offsets: readonly (TopicPartition & { readonly offset: number })[]
): Promise<void> {
  const group = await findGroup(admin, groupId)
  const noted = group?.offsets.filter(({ metadata }) => parseStartNote(metadata) !== undefined)
  const notes = new Map(noted?.map((one) => [topicPartitionKey(one), one.metadata]))
  const withNotes = offsets.map((one) => ({ ...one, metadata: notes.get(topicPartitionKey(one)) ?? '' }))

  if (group?.type === 'share') await admin.alterShareGroupOffsets(groupId, offsets)
  else if (group?.type === 'streams') await admin.alterStreamsGroupOffsets(groupId, withNotes)
  else await admin.alterConsumerGroupOffsets(groupId, withNotes)
}
