// Creates the group's state for new partitions at the share coordinator, which may be another node.
import type { Uuid } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import type { Partitions } from '../consumer/member.ts'
import type { SubscribedTopics } from '../consumer/topics.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { DONE, type GroupStep } from '../group/result.ts'
import type { SharePartitionKey } from '../share-state/records.ts'
import type { ShareStateWrite } from '../share-state/share-state-shard.ts'
import type { ShareGroup, ShareMember } from './share-group.ts'
import { sharedRecord, union, without } from './shared-partitions.ts'

/** The sentinel start offset that lets the partition leader apply `share.auto.offset.reset`. */
export const UNSET_START_OFFSET = -1

/**
 * Notes each subscribed topic's id when a member first subscribes to it, or undefined if it is missing then. After a
 * change of the coordinator, the next heartbeat notes the topics that are still missing. A note is valid only while
 * its topic has a subscriber. The others are dropped here, so that a removal does not visit every member's topics.
 */
export function noteSubscribedTopics(
  state: GroupState,
  { groupId, members }: ShareGroup,
  topics: SubscribedTopics,
  subscriber: ShareMember
): void {
  const before = state.shareFirstTopics.get(groupId)
  const subscribed = topics.union(members.values())
  const isNoted = (name: string) => before?.has(name) === true && subscribed.has(name)
  if (before !== undefined && subscriber.topics.every(isNoted)) return

  const names = new Set([...members.values(), subscriber].flatMap((member) => member.topics))
  const findId = (name: string) => (isNoted(name) ? before?.get(name) : topics.image.topicIds.get(name))
  state.shareFirstTopics.set(groupId, new Map(Array.from(names, (name) => [name, findId(name)])))
}

/** The subscribed partitions that have no state yet. */
export function missingPartitions(
  { metadataCache }: GroupState,
  { shared }: ShareGroup,
  topics: SubscribedTopics,
  members: readonly ShareMember[]
): Partitions {
  const missing = new Map<Uuid, Set<number>>()
  const metadataHash = topics.hash(members)
  if (metadataCache.isInitialized(shared, metadataHash)) return missing

  for (const topicIds of new Set(topics.subscribedIds(members))) {
    for (const topicId of topicIds) {
      if (!missing.has(topicId)) missing.set(topicId, new Set())
    }
  }
  for (const [topicId, partitions] of missing) {
    const initialized = shared.initialized.get(topicId)
    const count = topics.image.topicById(topicId)?.partitions.size ?? 0
    for (let partition = 0; partition < count; partition++) {
      if (!initialized?.has(partition)) partitions.add(partition)
    }
    if (partitions.size === 0) missing.delete(topicId)
  }
  if (missing.size === 0) metadataCache.noteInitialized(shared, metadataHash)
  return missing
}

/** True while the state of partitions is being created, and until the retry after a failure. */
export function isInitializing({ environment }: GroupState, { groupId }: ShareGroup): boolean {
  return environment.tasks.has(initializeTaskName(groupId)) || environment.timers.has(initializeTaskName(groupId))
}

/** Returns the callback to run once the records are committed; undefined if there is nothing to start. */
export function initializePartitions(
  state: GroupState,
  group: ShareGroup,
  image: MetadataImage,
  { missing, epoch, records }: { readonly missing: Partitions; readonly epoch: number; readonly records: GroupRecord[] }
): (() => void) | undefined {
  const { groupId, shared } = group
  if (missing.size === 0) return undefined
  const deleting = new Set([...shared.deleting].filter((id) => !missing.has(id)))
  records.push(sharedRecord(groupId, { ...shared, initializing: union(shared.initializing, missing), deleting }, image))
  // A group gets state for all partitions of a topic at once, so one above them was added since. It starts at offset 0,
  // because `latest` would skip the records between its creation and its first fetch.
  const isAdded = ({ topicId, partition }: SharePartitionKey): boolean =>
    shared.initialized
      .get(topicId)
      ?.values()
      .some((known) => known < partition) === true
  // So does a topic that was created while a member subscribed to it.
  const firstTopics = state.shareFirstTopics.get(groupId)
  const hasAppeared = ({ topicId }: SharePartitionKey): boolean => {
    const name = image.topicById(topicId)?.name ?? ''
    return firstTopics?.has(name) === true && firstTopics.get(name) !== topicId
  }
  const initialState = (key: SharePartitionKey) => ({
    stateEpoch: epoch,
    startOffset: isAdded(key) || hasAppeared(key) ? 0 : UNSET_START_OFFSET
  })
  return () => start(state, groupId, missing, initialState)
}

function initializeTaskName(groupId: string): string {
  return `initialize ${groupId}`
}

function start(
  state: GroupState,
  groupId: string,
  partitions: Partitions,
  initialState: (key: SharePartitionKey) => Pick<ShareStateWrite, 'stateEpoch' | 'startOffset'>
): void {
  const { shareState } = state
  const work = () => forEachPartition(groupId, partitions, (key) => shareState.initialize(key, initialState(key)))
  state.environment.tasks.start(initializeTaskName(groupId), work, (outcome) => {
    const results = outcome.status === 'fulfilled' ? outcome.value : []
    const failed = results.find(({ outcome: { errorCode } }) => errorCode !== ErrorCode.NONE)
    if (outcome.status === 'rejected' || failed !== undefined) {
      state.log(
        'WARN',
        groupId,
        `the state of some partitions could not be created, which is retried: error ${failed?.outcome.errorCode}`
      )
      // The first heartbeat after this delay retries the initialization.
      state.environment.timers.schedule(initializeTaskName(groupId), state.config.share.initializeRetryMs, () => DONE)
    }
    const done = results.filter(({ outcome: { errorCode } }) => errorCode === ErrorCode.NONE)
    return recordInitialized(
      state,
      groupId,
      done.map(({ key }) => key)
    )
  })
}

export function recordInitialized(state: GroupState, groupId: string, keys: readonly SharePartitionKey[]): GroupStep {
  const group = state.groups.get(groupId)
  if (group?.type !== 'share' || keys.length === 0) return DONE
  const done = byTopic(keys)
  const { shared } = group
  const next = {
    ...shared,
    initializing: without(shared.initializing, done),
    initialized: union(shared.initialized, done)
  }
  return { records: [sharedRecord(groupId, next, state.image())], response: undefined }
}

/** The maximum number of concurrent requests, for a group with thousands of partitions. */
const CONCURRENT_REQUESTS_MAX = 100
/** The number of partitions whose requests start in one turn of the event loop. */
export const SLICE_PARTITIONS = 10 * CONCURRENT_REQUESTS_MAX

/** `betweenSlices` is for work that may finish without waiting for the log or for another node. */
export async function forEachPartition<Outcome>(
  groupId: string,
  partitions: Partitions,
  work: (key: SharePartitionKey) => Promise<Outcome>,
  betweenSlices?: () => Promise<void>
): Promise<{ key: SharePartitionKey; outcome: Outcome }[]> {
  const keys = Array.from(partitions, ([topicId, of]) =>
    Array.from(of, (partition) => ({ groupId, topicId, partition }))
  ).flat()
  const results: { key: SharePartitionKey; outcome: Outcome }[] = []
  for (let from = 0; from < keys.length; from += CONCURRENT_REQUESTS_MAX) {
    if (from > 0 && from % SLICE_PARTITIONS === 0) await betweenSlices?.()
    const some = keys.slice(from, from + CONCURRENT_REQUESTS_MAX)
    const outcomes = await Promise.all(some.map(work))
    for (const [index, key] of some.entries()) results.push({ key, outcome: outcomes[index] })
  }
  return results
}

export function byTopic(keys: readonly SharePartitionKey[]): Partitions {
  const topics = Map.groupBy(keys, ({ topicId }) => topicId)
  return new Map(Array.from(topics, ([topicId, of]) => [topicId, new Set(of.map(({ partition }) => partition))]))
}
