// The commits of a kafkajs consumer: which resolved offsets are uncommitted, when an automatic commit is due, and the
// COMMIT_OFFSETS event.
import type { Consumer as NativeConsumer, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import type { Clock } from '@odradek/world'
import { toKafkaJSError } from './errors.ts'
import { consumerEvents, type Events } from './events.ts'
import { parseOffset, parsePartition } from './numbers.ts'
import type { PartitionWork } from './partition-work.ts'
import type { Offsets } from './topic-offsets.ts'
import type { ConsumerRunConfig, TopicPartitionOffsetAndMetadata } from './types.ts'

export interface CommitsInit {
  readonly native: NativeConsumer
  readonly clock: Clock
  readonly groupId: string
  readonly config: ConsumerRunConfig
  readonly events: Events<typeof consumerEvents>
}

/** The errors that mean that the group has rebalanced without this member, which recovers by rejoining. */
const rebalanceErrors = new Set([
  'REBALANCE_IN_PROGRESS',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'FENCED_INSTANCE_ID'
])

export function isRebalanceError(error: unknown): boolean {
  return rebalanceErrors.has(String((error as { type?: string }).type))
}

export class Commits {
  readonly #init: CommitsInit
  readonly #works: ReadonlyMap<string, PartitionWork>
  readonly #stopping: AbortSignal
  #lastCommitMs: number

  /** `works` has the assigned partitions by key, and `stopping` aborts when the consumer stops. */
  constructor(init: CommitsInit, works: ReadonlyMap<string, PartitionWork>, stopping: AbortSignal) {
    this.#init = init
    this.#works = works
    this.#stopping = stopping
    this.#lastCommitMs = init.clock.now()
  }

  uncommitted(): Offsets {
    const byTopic = Map.groupBy(this.#works.values(), ({ topic }) => topic)
    const topics = [...byTopic].map(([topic, works]) => ({
      topic,
      partitions: works.flatMap(({ uncommitted }) => uncommitted ?? [])
    }))
    return { topics: topics.filter(({ partitions }) => partitions.length > 0) }
  }

  async commit(offsets: Offsets = this.uncommitted(), signal?: AbortSignal): Promise<void> {
    const list = offsets.topics.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, offset }) => ({ topic, partition, offset }))
    )
    await this.commitOffsets(list, signal)
  }

  /** `signal` aborts the wait, after which the outcome of the commit is unknown. */
  async commitOffsets(offsets: readonly TopicPartitionOffsetAndMetadata[], signal?: AbortSignal): Promise<void> {
    if (offsets.length === 0) return
    this.#lastCommitMs = this.#init.clock.now()
    const native = offsets.map(({ topic, partition, offset, metadata }) => ({
      topic,
      partition: parsePartition(partition),
      offset: parseOffset(offset),
      metadata: metadata ?? ''
    }))
    try {
      await this.#init.native.commitSync(native, { signal })
    } catch (error) {
      throw toKafkaJSError(error)
    }
    this.onCommitted(native)
    const byTopic = Map.groupBy(offsets, ({ topic }) => topic)
    const topics = [...byTopic].map(([topic, list]) => ({
      topic,
      partitions: list.map(({ partition, offset }) => ({ partition, offset: String(offset) }))
    }))
    const { groupId, events } = this.#init
    const { memberId, generationId } = this.#init.native.groupMetadata()
    events.emit(consumerEvents.COMMIT_OFFSETS, { groupId, memberId, groupGenerationId: generationId, topics })
  }

  onCommitted(offsets: readonly (TopicPartition & { readonly offset: number })[]): void {
    for (const { topic, partition, offset } of offsets) {
      const work = this.#works.get(partitionKey(topic, partition))
      if (work === undefined) continue
      work.committed = offset
      work.resolvedCount = 0
    }
  }

  get isAutomatic(): boolean {
    return this.#init.config.autoCommit ?? true
  }

  async commitIfDue(): Promise<void> {
    if (this.isDue()) await this.commitUnlessRebalancing()
  }

  isDue(): boolean {
    const { autoCommitInterval, autoCommitThreshold } = this.#init.config
    if (typeof autoCommitInterval === 'number' && this.#init.clock.now() >= this.#lastCommitMs + autoCommitInterval)
      return true
    if (typeof autoCommitThreshold !== 'number') return false
    return this.#works.values().reduce((sum, { resolvedCount }) => sum + resolvedCount, 0) >= autoCommitThreshold
  }

  async commitUnlessRebalancing(offsets?: Offsets): Promise<void> {
    // Stopping aborts the wait without an error, because a final commit follows, and a missing response must not delay
    // the shutdown.
    const ending = this.#stopping.aborted ? undefined : this.#stopping
    try {
      await this.commit(offsets, ending)
    } catch (error) {
      if (ending?.aborted) return
      if (!isRebalanceError(error)) throw error
    }
  }
}
