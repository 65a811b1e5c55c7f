// Commits and fetches one group's offsets, and retries transient errors. A consumer's commits are sent one at a time,
// so that an older commit never overwrites a newer one.
import type { Uuid } from '@odradek/base'
import {
  ErrorCode,
  OffsetCommitRequest,
  OffsetCommitResponse,
  OffsetFetchRequest,
  OffsetFetchResponse
} from '@odradek/protocol'
import { UNKNOWN_TOPIC_MS } from '../../admin/driver.ts'
import { nameReadPermission } from '../../denials.ts'
import { trace } from '../../diagnostics.ts'
import { KafkaError, writeError } from '../../errors.ts'
import type { Cluster, ClusterCallOptions } from '../../network/cluster.ts'
import { findOmitted } from '../../partition-checks.ts'
import { type CallOptions, partitionKey, type TopicPartition } from '../../types.ts'
import type { ConsumerGroupMetadata, OffsetAndMetadata, OwnedOffset, TopicPartitionOffset } from '../types.ts'
import { memberError } from './consumer-member.ts'

export interface OffsetStoreOptions {
  readonly cluster: Cluster
  readonly groupId: string
  /** The current identity for commits. */
  readonly identity: () => ConsumerGroupMetadata
  /** True for a member of a KIP-848 group. */
  readonly isConsumerProtocol: () => boolean
  /** True while the coordinator may have started a generation that includes this member, but has not reported it. */
  readonly isRejoining?: () => boolean
  readonly onCommitted: (offsets: readonly TopicPartitionOffset[]) => void
  /** Called when the group does not recognize this member, or has fenced its epoch. */
  readonly onFenced: (error: KafkaError) => void
  /** The id of the topic that the offsets belong to; undefined when it is unknown. */
  readonly findTopicId: (offset: TopicPartitionOffset) => Uuid | undefined
  /** The metadata of an offset that has none of its own. */
  readonly defaultMetadata?: (topic: string) => string
}

export interface CommitOptions extends CallOptions {
  /** Default: until the deadline. */
  readonly tries?: number
  /** True for an auto-commit, which omits the partitions of deleted topics. */
  readonly isAutomatic?: boolean
  /** While it waits, the next such commit of the same partitions replaces its offsets. Both get the same result. */
  readonly isReplaceable?: boolean
}

interface QueuedCommit {
  /** Everything but the offsets that a replacement must share. Undefined if the commit is not replaceable. */
  readonly key: string | undefined
  readonly result: Promise<void>
  owned: readonly OwnedOffset[]
}

const unknownTopic: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INCONSISTENT_TOPIC_ID
])

/** How long a request may still arrive after its connection has closed, as a multiple of request.timeout.ms. */
const IN_DOUBT_TIMEOUT_FACTOR = 2

const fenced: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.FENCED_INSTANCE_ID,
  ErrorCode.STALE_MEMBER_EPOCH
])

/** A coordinator can return the errors other than NONE after it has appended the offsets to its log. */
const possiblyStored: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.UNKNOWN_SERVER_ERROR
])

function isRefused({ topics }: OffsetCommitResponse): boolean {
  return topics.every(({ partitions }) => partitions.every(({ errorCode }) => !possiblyStored.has(errorCode)))
}

function replacementKey(owned: readonly OwnedOffset[], { memberId, generationId }: ConsumerGroupMetadata): string {
  const partitions = owned.map(({ topic, topicId, partition, metadata }) => [topic, topicId, partition, metadata])
  return JSON.stringify([memberId, generationId, partitions])
}

/** True if the group has rebalanced without this commit, so that other members will repeat the work. */
export function isFenced(error: unknown): boolean {
  return error instanceof KafkaError && fenced.has(error.errorCode)
}

export class OffsetStore {
  /**
   * True if the last `fetch` used topic ids, which guarantees that its offsets belong to the topics in the metadata.
   */
  fetchesByTopicId = false
  readonly #options: OffsetStoreOptions
  #last: Promise<unknown> = Promise.resolve()
  /** The last commit in the queue, until it starts. */
  #queued: QueuedCommit | undefined
  #inDoubtUntilMs = -Infinity
  /** The partitions of the running `renew` for which no commit has been requested since it began. */
  #renewing = new Set<string>()

  constructor(options: OffsetStoreOptions) {
    this.#options = options
  }

  /**
   * True if a recent commit got no response. That commit may still arrive on another connection after a newer one, and
   * rewind the group. Auto-commits are therefore repeated, as the Java client always does.
   */
  get isInDoubt(): boolean {
    return this.#options.cluster.world.clock.monotonicMs() < this.#inDoubtUntilMs
  }

  /** Resolves when all commits up to now have succeeded or failed. */
  async settled(): Promise<void> {
    await this.#last
  }

  commit(offsets: readonly TopicPartitionOffset[], options: CommitOptions = {}): Promise<void> {
    return this.#enqueue(offsets, options, this.#options.findTopicId)
  }

  #enqueue(
    offsets: readonly TopicPartitionOffset[],
    options: CommitOptions,
    findTopicId: OffsetStoreOptions['findTopicId']
  ): Promise<void> {
    if (offsets.length === 0) return this.#last.then(() => {})
    for (const { topic, partition } of offsets) this.#renewing.delete(partitionKey(topic, partition))
    const asked = this.#options.identity()
    const owned = offsets.map((each) => ({ ...each, topicId: findTopicId(each) }))
    const key = options.isReplaceable ? replacementKey(owned, asked) : undefined
    if (key !== undefined && this.#queued?.key === key) this.#queued.owned = owned
    else {
      const result = this.#last.then(() => {
        if (this.#queued === queued) this.#queued = undefined
        return this.#commit(queued.owned, asked, options)
      })
      const queued: QueuedCommit = { key, result, owned }
      this.#queued = queued
    }

    const commit = this.#queued.result.then(() => this.#options.onCommitted(offsets))
    this.#last = commit.catch(() => {})
    return commit
  }

  /**
   * Commits the stored offsets of these partitions again, with their metadata, except those that this consumer commits
   * in the meantime. In place of a missing offset, it commits the result of `findExpired`, if that topic still exists.
   */
  async renew<P extends TopicPartition>(
    partitions: readonly P[],
    isWanted: (partition: P, stored: OffsetAndMetadata) => boolean,
    findExpired?: (partition: P) => OwnedOffset | undefined
  ): Promise<void> {
    const renewing = new Set(partitions.map(({ topic, partition }) => partitionKey(topic, partition)))
    this.#renewing = renewing
    await this.#last
    const { cluster } = this.#options
    // Brokers before Kafka 4.2 accept commits only by name, and the metadata is as old as the last renewal.
    if (findExpired !== undefined) await cluster.metadata(distinctTopics(partitions), { refresh: true })
    // The ids are read before the offsets, so that an offset is never paired with the id of its topic's successor.
    const { topics } = cluster.current
    const stored = await this.fetch(partitions, { isBackground: true })

    const offsets = partitions.flatMap((each) => {
      const { topic, partition } = each
      const key = partitionKey(topic, partition)
      if (this.#renewing !== renewing || !renewing.has(key)) return []

      const found = stored.get(key)
      if (found !== undefined) return isWanted(each, found) ? { ...found, topic, partition } : []

      const expired = findExpired?.(each)
      return expired?.topicId !== undefined && expired.topicId === topics.get(topic)?.topicId ? expired : []
    })
    await this.#enqueue(offsets, { tries: 1, isAutomatic: true }, ({ topic }) => topics.get(topic)?.topicId)
  }

  async fetch(
    partitions: readonly TopicPartition[],
    options: ClusterCallOptions = {}
  ): Promise<Map<string, OffsetAndMetadata | undefined>> {
    const { cluster, groupId } = this.#options
    const target = { coordinator: groupId, type: 'group' } as const
    return cluster.retry(`Fetching the committed offsets of group ${groupId}`, options, async (signal) => {
      const ids = topicIds(partitions, (topic) => cluster.topicId(topic))
      let version = 0
      const body = (chosen: number) => {
        version = chosen
        return this.#fetchBody(partitions, chosen, ids)
      }
      const maxVersion = ids === undefined ? 9 : undefined
      const response = await cluster.attempt(target, OffsetFetchRequest, OffsetFetchResponse, body, {
        signal,
        maxVersion
      })
      this.fetchesByTopicId = version >= 10
      try {
        return readFetched(response, { version, groupId, partitions, ids })
      } catch (error) {
        cluster.noticeError(target, error)
        const isTopicUnknown = error instanceof KafkaError && unknownTopic.has(error.errorCode)
        if (isTopicUnknown) await cluster.metadata(distinctTopics(partitions), { refresh: true, signal })
        throw withNewerEpoch(error)
      }
    })
  }

  #fetchBody(partitions: readonly TopicPartition[], version: number, ids: ReadonlyMap<string, string> | undefined) {
    const { groupId, identity, isConsumerProtocol } = this.#options
    const topics = byTopic(partitions).map(([name, list]) => ({
      name,
      topicId: ids?.get(name),
      partitionIndexes: list.map(({ partition }) => partition)
    }))
    // Brokers before 2.5 return the offsets from before an open transaction.
    if (version < 8) return { groupId, topics, requireStable: version >= 7 }
    const member = isConsumerProtocol() ? { memberId: identity().memberId, memberEpoch: identity().generationId } : {}
    return { groups: [{ groupId, topics, ...member }], requireStable: true }
  }

  /** `asked` is the identity of this consumer when the commit was requested. */
  async #commit(owned: readonly OwnedOffset[], asked: ConsumerGroupMetadata, options: CommitOptions): Promise<void> {
    const { cluster, groupId } = this.#options
    const target = { coordinator: groupId, type: 'group' } as const
    const topicDeadlineMs = cluster.world.clock.monotonicMs() + UNKNOWN_TOPIC_MS
    let tries = options.tries ?? Infinity
    let sent = asked
    let attemptsInDoubt = 0
    const onSend = (): void => void attemptsInDoubt++
    try {
      await cluster.retry(`Committing offsets of group ${groupId}`, options, async (signal) => {
        tries--
        // Check whether a deleted topic has been recreated, because brokers before Kafka 4.2 accept commits only by
        // name.
        const hasDeletedTopic = owned.some(({ topic, topicId }) => topicId !== undefined && !cluster.topicId(topic))
        if (hasDeletedTopic) await cluster.metadata(distinctTopics(owned), { refresh: true, signal })

        const current = this.#options.identity()
        // The member was removed in the meantime. An empty group would accept the commit without an identity, although
        // other members may already read the partitions.
        if (asked.generationId >= 0 && current.generationId < 0) throw lostError()
        sent = current
        // Offsets of a deleted topic are invalid for a new topic with its name.
        const offsets = owned.filter((each) => !isOfEarlierTopic(cluster, each))
        if (offsets.length === 0) return
        const response = await this.#sendCommit(offsets, current, { signal, onSend })
        if (isRefused(response)) attemptsInDoubt--
        const unknown = response.topics.filter(({ partitions }) =>
          partitions.some(({ errorCode }) => unknownTopic.has(errorCode))
        )
        if (unknown.length > 0) await cluster.metadata(distinctTopics(offsets), { refresh: true, signal })
        const goneTopics = new Set(offsets.filter((each) => isGone(cluster, each)).map(({ topic }) => topic))
        const isIgnoredTopic = (topic: string): boolean => options.isAutomatic === true && goneTopics.has(topic)
        const sender = { ...current, groupId, isConsumerProtocol: this.#options.isConsumerProtocol() }
        const error =
          commitError(response, sender, isIgnoredTopic) ?? findOmitted(offsets, answeredPartitions(response))
        if (error === undefined) {
          trace(cluster.world, 'consumer:commit', { clientId: cluster.metrics.clientId, groupId, offsets })
          return
        }
        cluster.noticeError(target, error)
        const isHopeless = unknownTopic.has(error.errorCode) && cluster.world.clock.monotonicMs() > topicDeadlineMs
        const retriable = tries > 0 && !isHopeless && (error.retriable || this.#isOvertaken(error, current))
        throw retriable === error.retriable
          ? error
          : new KafkaError(error.errorCode, { message: error.message, cause: error, retriable })
      })
    } catch (error) {
      if (isFenced(error) && this.#isStill(sent) && !this.#isOvertaken(error as KafkaError, sent))
        this.#options.onFenced(error as KafkaError)
      throw writeError(error, attemptsInDoubt > 0 ? 'unknown' : 'not-done', options.signal)
    }
  }

  #isStill(sent: ConsumerGroupMetadata): boolean {
    const { memberId, generationId } = this.#options.identity()
    return memberId === sent.memberId && generationId === sent.generationId
  }

  /**
   * True if the commit was sent just before a new generation started. This member is part of that generation, and owns
   * its partitions until it revokes them. The rejection can be handled before or after the response to the join.
   */
  #isOvertaken(error: KafkaError, sent: ConsumerGroupMetadata): boolean {
    const { identity, isRejoining } = this.#options
    if (error.errorCode !== ErrorCode.ILLEGAL_GENERATION || identity().memberId !== sent.memberId) return false
    return !this.#isStill(sent) || isRejoining?.() === true
  }

  async #sendCommit(
    offsets: readonly OwnedOffset[],
    identity: ConsumerGroupMetadata,
    { signal, onSend }: { readonly signal: AbortSignal; readonly onSend: () => void }
  ): Promise<OffsetCommitResponse> {
    const { cluster, groupId, defaultMetadata } = this.#options
    // A deleted topic keeps its old id here, so that the broker rejects its offsets even if it has just been recreated.
    const ownIds = new Map(offsets.map(({ topic, topicId }) => [topic, topicId]))
    const ids = topicIds(offsets, (topic) => cluster.topicId(topic) ?? ownIds.get(topic))
    const topics = byTopic(offsets).map(([name, list]) => ({
      name,
      topicId: ids?.get(name),
      partitions: list.map(({ partition, offset, leaderEpoch, metadata }) => ({
        partitionIndex: partition,
        committedOffset: offset,
        committedLeaderEpoch: leaderEpoch ?? -1,
        committedMetadata: metadata || (defaultMetadata?.(name) ?? '')
      }))
    }))

    const { memberId, generationId, groupInstanceId } = identity
    // Called once there is a connection.
    const body = () => {
      onSend()
      return { groupId, generationIdOrMemberEpoch: generationId, memberId, groupInstanceId, topics }
    }
    const bounds = { signal, minVersion: 2, maxVersion: ids === undefined ? 9 : undefined }
    const target = { coordinator: groupId, type: 'group' } as const

    try {
      const response = await cluster.attempt(target, OffsetCommitRequest, OffsetCommitResponse, body, bounds)
      // The cluster may no longer know these ids.
      const nameByTopicId = new Map(topics.map(({ name, topicId }) => [topicId, name]))
      const named = response.topics.map((each) => ({
        ...each,
        name: each.name || (nameByTopicId.get(each.topicId) ?? '')
      }))
      return { ...response, topics: named.map((each) => (cluster.topicId(each.name) ? each : asUnknownName(each))) }
    } catch (cause) {
      this.#inDoubtUntilMs = cluster.world.clock.monotonicMs() + IN_DOUBT_TIMEOUT_FACTOR * cluster.requestTimeoutMs
      throw cause
    }
  }
}

/** Reports a deleted topic with the same error, whether the commit used topic ids or names. */
function asUnknownName(topic: OffsetCommitResponse['topics'][number]): OffsetCommitResponse['topics'][number] {
  const partitions = topic.partitions.map((each) =>
    each.errorCode === ErrorCode.UNKNOWN_TOPIC_ID ? { ...each, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION } : each
  )
  return { ...topic, partitions }
}

function distinctTopics(partitions: readonly TopicPartition[]): string[] {
  return [...new Set(partitions.map(({ topic }) => topic))]
}

function isGone(cluster: Cluster, owned: OwnedOffset): boolean {
  const { errorCode } = cluster.current.topics.get(owned.topic) ?? {}
  return errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || isOfEarlierTopic(cluster, owned)
}

function isOfEarlierTopic(cluster: Cluster, { topic, topicId }: OwnedOffset): boolean {
  const current = cluster.topicId(topic)
  return topicId !== undefined && current !== undefined && current !== topicId
}

function fencedMessage(errorCode: number): string {
  return `The offsets were not committed: the group has rebalanced and assigned the partitions to other members (${new KafkaError(errorCode).message})`
}

function lostError(): KafkaError {
  return new KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, {
    message: fencedMessage(ErrorCode.UNKNOWN_MEMBER_ID),
    retriable: false
  })
}

/** Undefined unless all ids are known, because a request uses either names or ids. */
function topicIds(
  partitions: readonly TopicPartition[],
  findId: (topic: string) => string | undefined
): ReadonlyMap<string, string> | undefined {
  const ids = new Map<string, string>()
  for (const { topic } of partitions) {
    const id = findId(topic)
    if (id === undefined) return undefined
    ids.set(topic, id)
  }
  return ids
}

function byTopic<P extends TopicPartition>(partitions: readonly P[]): [string, P[]][] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)]
}

/**
 * Makes the errors for a stale epoch or an unknown member retriable. A heartbeat will either deliver the newer epoch or
 * make the member rejoin, in which case its partitions are lost and the commit is no longer needed.
 */
function withNewerEpoch(error: unknown): unknown {
  const isOld =
    error instanceof KafkaError && (error.code === 'STALE_MEMBER_EPOCH' || error.code === 'UNKNOWN_MEMBER_ID')
  return isOld ? new KafkaError(error.errorCode, { message: error.message, cause: error, retriable: true }) : error
}

function answeredPartitions({ topics }: OffsetCommitResponse): Set<string> {
  return new Set(
    topics.flatMap(({ name, partitions }) => partitions.map(({ partitionIndex }) => partitionKey(name, partitionIndex)))
  )
}

function commitError(
  response: OffsetCommitResponse,
  { isConsumerProtocol, groupId, generationId }: ConsumerGroupMetadata & { readonly isConsumerProtocol: boolean },
  isIgnoredTopic: (topic: string) => boolean
): KafkaError | undefined {
  let worst: KafkaError | undefined
  for (const { name, topicId, partitions } of response.topics) {
    for (const { partitionIndex, errorCode: given } of partitions) {
      if (given === ErrorCode.NONE) continue
      const errorCode = memberError(given, generationId)
      const topic = name || topicId
      if (unknownTopic.has(errorCode) && isIgnoredTopic(topic)) continue
      const isFenced = fenced.has(errorCode)
      // A KIP-848 member retries a stale epoch with its newer epoch. A classic member retries a commit that was
      // rejected during a rebalance.
      const isPassing = errorCode === ErrorCode.REBALANCE_IN_PROGRESS && !isConsumerProtocol
      const retriable =
        isPassing || (errorCode === ErrorCode.STALE_MEMBER_EPOCH ? isConsumerProtocol : isFenced ? false : undefined)
      const message = isFenced
        ? fencedMessage(errorCode)
        : `${partitionKey(topic, partitionIndex)}: ${new KafkaError(errorCode).message}`
      const error = nameReadPermission(new KafkaError(errorCode, { message, retriable }), groupId, topic)
      if (worst === undefined || (worst.retriable && error.fatal)) worst = error
    }
  }
  return worst
}

interface SentFetch {
  readonly version: number
  readonly groupId: string
  readonly partitions: readonly TopicPartition[]
  /** The topic ids in the request. The current metadata may have lost them. */
  readonly ids: ReadonlyMap<string, string> | undefined
}

/** Has an entry for each partition. It is undefined only if the coordinator has stated that there is no offset. */
function readFetched(
  response: OffsetFetchResponse,
  { version, groupId, partitions, ids }: SentFetch
): Map<string, OffsetAndMetadata | undefined> {
  const group = version < 8 ? response : response.groups.find((each) => each.groupId === groupId)
  if (group === undefined)
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
      code: 'PROTOCOL_VIOLATION',
      message: `The coordinator returned no result for group ${groupId}`
    })
  if (group.errorCode !== ErrorCode.NONE) throw new KafkaError(group.errorCode)

  const names = new Map(Array.from(ids ?? [], ([name, id]) => [id, name]))
  const offsets = new Map<string, OffsetAndMetadata | undefined>()
  for (const topic of group.topics) {
    const name = version >= 10 && 'topicId' in topic ? names.get(topic.topicId) : topic.name
    if (name === undefined) continue
    for (const { partitionIndex, committedOffset, committedLeaderEpoch, metadata, errorCode } of topic.partitions) {
      const key = partitionKey(name, partitionIndex)
      // Temporary: the offsets belong to an open transaction, or the topic is new.
      if (errorCode !== ErrorCode.NONE)
        throw new KafkaError(errorCode, { message: `${key}: ${new KafkaError(errorCode).message}` })

      offsets.set(
        key,
        committedOffset < 0
          ? undefined
          : {
              offset: committedOffset,
              metadata: metadata ?? '',
              ...(committedLeaderEpoch < 0 ? {} : { leaderEpoch: committedLeaderEpoch })
            }
      )
    }
  }
  const omitted = findOmitted(partitions, offsets)
  if (omitted !== undefined) throw omitted
  return offsets
}
