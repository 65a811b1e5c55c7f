// Decides where a partition without a committed offset starts, so that a reader gets every record that is sent after it
// first started. `latest` and `by_duration` skip only history. A partition that appears after the first start has none,
// and is read from its beginning.
//
// A reader knows which partitions existed from the first metadata after it subscribed. A group also stores that count
// in the metadata of its offsets, for members that start later. With auto-commit, it commits each start offset at once.
// While the count is unknown, a partition is taken to have existed.
import type { Uuid } from '@odradek/base'
import type { ConsumerSettings } from '@odradek/config'
import { ErrorCode } from '@odradek/protocol'
import { listConsumerGroupOffsets } from '../../admin/group-offsets.ts'
import type { Cluster, ClusterCallOptions } from '../../network/cluster.ts'
import type { ClusterMetadata, TopicMetadata } from '../../network/metadata.ts'
import type { TopicPartition } from '../../types.ts'
import type { OffsetAndMetadata } from '../types.ts'
import type { ResetStrategy } from './partition-state.ts'
import { parseResetStrategy } from './reset-strategy.ts'

/** The property of a consumer through which the kafkajs adapter, Streams and Connect reach its `StartOffsets`. */
export const START_OFFSETS = Symbol('startOffsets')

/** A topic at the reader's first start. A missing topic has no partitions. */
export interface FirstSeen {
  readonly topicId: Uuid | undefined
  readonly partitionCount: number
}

/** What a framework that reads through a consumer knows better than the consumer's settings. */
interface FrameworkStart {
  /** True if the framework commits for its user, although the consumer has no auto-commit. */
  readonly commitsAutomatically?: boolean
  /** The topics that the user subscribed to before this consumer existed. */
  readonly firstSeen?: ReadonlyMap<string, FirstSeen>
  readonly isFromBeginning?: (topic: string) => boolean
  /** Reads the first partition count from the framework's own offset metadata. */
  readonly parseCount?: (metadata: string) => number | undefined
  /** The framework's own metadata for an offset that has none. It replaces the note, unless it is undefined. */
  readonly formatMetadata?: (count: number | undefined) => string | undefined
}

interface StartOffsetsOptions {
  readonly cluster: Cluster
  readonly settings: ConsumerSettings
  /** Retry topics have no history to skip. */
  readonly isRetryTopic: (topic: string) => boolean
}

const EARLIEST: ResetStrategy = { kind: 'earliest' }
const MISSING: FirstSeen = { topicId: undefined, partitionCount: 0 }
const NOTE_PREFIX = 'odradek.first.partitions='
/** Brokers report a topic that they are creating automatically with either error. */
const missingCodes: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE
])

/** The partition count in an offset's metadata. Undefined if the metadata is the application's. */
export function parseStartNote(metadata: string | null | undefined): number | undefined {
  const count = metadata?.startsWith(NOTE_PREFIX) ? metadata.slice(NOTE_PREFIX.length) : ''
  return /^\d+$/.test(count) ? Number(count) : undefined
}

/** An application gets back only the metadata that it has committed, which it may parse. */
export function withoutNotes(
  offsets: Map<string, OffsetAndMetadata | undefined>
): Map<string, OffsetAndMetadata | undefined> {
  for (const [key, found] of offsets) {
    if (found !== undefined && parseStartNote(found.metadata) !== undefined)
      offsets.set(key, { ...found, metadata: '' })
  }
  return offsets
}

export class StartOffsets {
  framework: FrameworkStart = {}
  readonly #options: StartOffsetsOptions
  readonly #strategy: ResetStrategy | undefined
  #firstSeen = new Map<string, FirstSeen>()
  /** The topics whose first metadata is awaited, or all topics for a pattern. */
  #awaited: Set<string> | 'all' = new Set()
  /** True if `#firstSeen` has every topic that existed at the start. */
  #hasAllTopics = false
  #sinceMs = 0

  constructor(options: StartOffsetsOptions) {
    this.#options = options
    this.#strategy = parseResetStrategy(options.settings['auto.offset.reset'])
    options.cluster.onMetadata((metadata) => this.#onMetadata(metadata))
  }

  /** True if the consumer or its framework commits without the application. */
  get isAutomatic(): boolean {
    const { 'group.id': groupId, 'enable.auto.commit': isAutoCommit } = this.#options.settings
    return Boolean(groupId) && (isAutoCommit || this.framework.commitsAutomatically === true)
  }

  /** Returns undefined for `auto.offset.reset=none`. */
  strategyFor(topic: string): ResetStrategy | undefined {
    return this.#options.isRetryTopic(topic) || this.framework.isFromBeginning?.(topic) ? EARLIEST : this.#strategy
  }

  /** True if a partition without a committed offset can start after some of its records. */
  maySkip(topic: string): boolean {
    return maySkip(this.strategyFor(topic))
  }

  /** True if the topic's start offsets are committed, because the next reader would otherwise find later ones. */
  isStored(topic: string): boolean {
    return this.isAutomatic && this.maySkip(topic)
  }

  /** True if the partition was created after the reader first started. */
  hasAppeared({ topic, partition }: TopicPartition): boolean {
    return partition >= (this.firstCount(topic) ?? Infinity)
  }

  /** The topic's partitions at the first start, if that is known. All partitions of a recreated topic are new. */
  firstCount(topic: string): number | undefined {
    const first = this.#find(topic)
    const topicId = this.#options.cluster.topicId(topic)
    const isRecreated = first?.topicId !== undefined && topicId !== undefined && topicId !== first.topicId
    return isRecreated ? 0 : first?.partitionCount
  }

  /** Undefined if no start of the topic depends on its first count. */
  countToStore(topic: string): number | undefined {
    return this.maySkip(topic) ? this.firstCount(topic) : undefined
  }

  /** Begins a subscription. The topics that the consumer `held` until now keep their first start. */
  subscribe(to: readonly string[] | 'pattern' | 'regex', held: Iterable<string>): void {
    const { cluster } = this.#options
    const kept = new Map(this.framework.firstSeen)
    for (const topic of held) {
      const first = this.#find(topic)
      if (first !== undefined) kept.set(topic, first)
    }

    this.#firstSeen = kept
    this.#awaited = typeof to === 'string' ? 'all' : new Set(to.filter((topic) => !kept.has(topic)))
    this.#hasAllTopics = false
    this.#sinceMs = cluster.world.clock.monotonicMs()

    // The coordinator matches a regex, so nothing else lists the topics. The subscriber reports a lasting failure.
    if (to === 'regex' && maySkip(this.#strategy))
      cluster.metadata(undefined, { refresh: true, isOnce: true, timeoutMs: Infinity }).catch(() => {})
  }

  /** An assignment requests no metadata that is cached, which is where its partitions usually come from. */
  assign(partitions: readonly TopicPartition[], held: Iterable<string>): void {
    const byTopic = Map.groupBy(partitions, ({ topic }) => topic)
    this.subscribe([...byTopic.keys()], held)

    for (const [topic, own] of byTopic) {
      const cached = toFirstSeen(this.#options.cluster.current.topics.get(topic))
      if (own.every(({ partition }) => partition < cached.partitionCount)) this.#firstSeen.getOrInsert(topic, cached)
    }
  }

  /**
   * Reads the notes of all the group's offsets, before these partitions without an offset skip their records. It does
   * not wait for open transactions, of which a busy group always has some.
   */
  async fetchNotes(partitions: readonly TopicPartition[], options: ClusterCallOptions = {}): Promise<void> {
    const { cluster, settings } = this.#options
    const groupId = settings['group.id']
    const topics = new Set(partitions.filter((each) => !this.hasAppeared(each)).map(({ topic }) => topic))
    if (!groupId || topics.size === 0) return

    const groups = await listConsumerGroupOffsets(cluster, [groupId], options)
    for (const each of groups.get(groupId)?.offsets.values() ?? []) {
      if (each !== null && topics.has(each.topic)) this.readNote(each.topic, each.metadata)
    }
  }

  /** Learns from the metadata of a committed offset that the group started before this consumer. */
  readNote(topic: string, metadata = ''): void {
    const partitionCount = parseStartNote(metadata) ?? this.framework.parseCount?.(metadata)
    if (partitionCount !== undefined && partitionCount < (this.firstCount(topic) ?? Infinity))
      this.#firstSeen.set(topic, { topicId: this.#options.cluster.topicId(topic), partitionCount })
  }

  /** The metadata of a committed offset for which the application gives none. */
  writeNote(topic: string): string {
    const count = this.countToStore(topic)
    return this.framework.formatMetadata?.(count) ?? (count === undefined ? '' : `${NOTE_PREFIX}${count}`)
  }

  #find(topic: string): FirstSeen | undefined {
    return this.#firstSeen.get(topic) ?? (this.#hasAllTopics ? MISSING : undefined)
  }

  #onMetadata({ topics, allTopicsFetchedAtMs }: ClusterMetadata): void {
    const awaited = this.#awaited
    const note = (name: string): FirstSeen => this.#firstSeen.getOrInsert(name, toFirstSeen(topics.get(name)))

    if (awaited === 'all') {
      if (allTopicsFetchedAtMs < this.#sinceMs) return
      for (const name of topics.keys()) note(name)
      this.#hasAllTopics = true
      this.#awaited = new Set()
      return
    }

    for (const name of awaited) {
      const topic = topics.get(name)
      if (topic === undefined || topic.fetchedAtMs < this.#sinceMs) continue
      if (topic.partitions.length === 0 && !missingCodes.has(topic.errorCode)) continue
      note(name)
      awaited.delete(name)
    }
  }
}

function maySkip(strategy: ResetStrategy | undefined): boolean {
  return strategy !== undefined && strategy.kind !== 'earliest'
}

function toFirstSeen(topic: TopicMetadata | undefined): FirstSeen {
  const last = topic?.partitions.at(-1)
  return last === undefined ? MISSING : { topicId: topic?.topicId, partitionCount: last.partition + 1 }
}
