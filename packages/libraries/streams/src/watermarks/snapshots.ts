// Reads the committed offsets of the application, and then the partitions and end offsets of its inputs. In this order,
// the end offsets include all output of those commits. The requests need only Describe, which Read implies.
import type { CallOptions, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { type CommittedOffsets, decodeCommit } from '../thread/offset-metadata.ts'
import type { TasksHost } from '../thread/thread-tasks.ts'
import { AWAITED_TIME } from './lead.ts'
import type { Progress, Snapshot } from './marks.ts'

/** How long the offset of a partition with lag stands still before the reader looks for the cause. */
const STUCK_MS = 1000

export class SnapshotReader {
  readonly #host: TasksHost
  readonly #onUnread: (isAdded: boolean) => void
  /** The log start offsets of the partitions that were stuck. */
  readonly #starts = new Map<string, number>()
  /** The committed offsets of the partitions that had lag at the last check. */
  #lagging = new Map<string, number | undefined>()
  #nextCheckMs = 0
  #known: ReadonlySet<string> | undefined

  /** `onUnread` is called for a partition that the group may not have discovered yet. */
  constructor(host: TasksHost, onUnread: (isAdded: boolean) => void = () => {}) {
    this.#host = host
    this.#onUnread = onUnread
  }

  /** Does not wait for open transactions, whose offsets count once they are committed. */
  async committed(options: CallOptions): Promise<CommittedOffsets> {
    const groupId = this.#host.options.settings['application.id']
    const found = (await this.#host.admin.listConsumerGroupOffsets([groupId], options)).get(groupId)
    return new Map(found?.offsets.entries().map(([key, offset]) => [key, offset ?? undefined]))
  }

  async complete(committed: CommittedOffsets, topics: readonly string[], options: CallOptions): Promise<Snapshot> {
    const partitions = await this.#partitions(topics, options)
    // A commit can be visible before its records are stable, so these are the ends of `read_uncommitted`.
    const ends = await this.#offsets(partitions, 'latest', options)
    const lagging = partitions.filter(
      (each) => (committed.get(toKey(each))?.offset ?? 0) < (ends.get(toKey(each)) ?? 0)
    )
    await this.#checkStuck(lagging, committed, options)

    const snapshot = new Map<string, Progress[]>()
    for (const { topic, partition } of partitions) {
      const key = partitionKey(topic, partition)
      const found = committed.get(key)
      const { partitionTime, processors, held } = decodeCommit(found)
      const own = snapshot.get(topic) ?? []
      own[partition] = {
        offset: Math.max(held?.to ?? found?.offset ?? 0, this.#starts.get(key) ?? 0),
        end: ends.get(key) ?? 0,
        // Its owner may have another clock.
        time: Math.min(partitionTime, this.#host.world.clock.now()),
        heldTime: held?.time,
        awaitedTime: processors.get(AWAITED_TIME) ?? -1
      }
      snapshot.set(topic, own)
    }
    return snapshot
  }

  async #partitions(topics: readonly string[], options: CallOptions): Promise<TopicPartition[]> {
    const { values, errors } = await this.#host.admin.describeTopics(topics, options).outcomes()
    for (const error of errors.values()) {
      if (error.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw error
    }
    const partitions = [...values].flatMap(([topic, description]) =>
      description.partitions.map(({ partition }) => ({ topic, partition }))
    )

    const keys = new Set(partitions.map(toKey))
    if (this.#known !== undefined && !keys.isSubsetOf(this.#known)) this.#onUnread(true)
    this.#known = keys
    for (const key of this.#starts.keys()) {
      if (!keys.has(key)) this.#starts.delete(key)
    }
    return partitions
  }

  /** A partition may have lag only because its records were deleted, or because no task has been assigned to it. */
  async #checkStuck(
    lagging: readonly TopicPartition[],
    committed: CommittedOffsets,
    options: CallOptions
  ): Promise<void> {
    const nowMs = this.#host.world.clock.monotonicMs()
    if (nowMs < this.#nextCheckMs) return
    this.#nextCheckMs = nowMs + STUCK_MS

    const before = this.#lagging
    this.#lagging = new Map(lagging.map(toKey).map((key) => [key, committed.get(key)?.offset]))
    const stuck = lagging.filter(
      (each) => before.has(toKey(each)) && before.get(toKey(each)) === this.#lagging.get(toKey(each))
    )
    if (stuck.map(toKey).some((key) => before.get(key) === undefined && !this.#starts.has(key))) this.#onUnread(false)
    for (const [key, start] of await this.#offsets(stuck, 'earliest', options)) this.#starts.set(key, start)
  }

  async #offsets(
    partitions: readonly TopicPartition[],
    spec: 'earliest' | 'latest',
    options: CallOptions
  ): Promise<Map<string, number>> {
    if (partitions.length === 0) return new Map()
    const found = await this.#host.admin.listOffsets(
      partitions.map((each) => ({ ...each, spec })),
      options
    )
    return new Map([...found].map(([key, { offset }]) => [key, offset]))
  }
}

function toKey({ topic, partition }: TopicPartition): string {
  return partitionKey(topic, partition)
}
