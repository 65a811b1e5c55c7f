// Warns when auto.offset.reset makes a group skip records of a topic that it has read before. A new group is quiet.
// It prints a range and a command only if the range is known, because the group may never have wanted older records.
// The lookups run beside the reset, and never delay it.
import { counted, shellWord, type Uuid } from '@odradek/base'
import { listConsumerGroupOffsets } from '../../admin/group-offsets.ts'
import { warnAsConsumer } from '../../logging.ts'
import type { Cluster } from '../../network/cluster.ts'
import { partitionKey, type TopicPartition } from '../../types.ts'
import type { Assignment } from '../assignment.ts'
import { listLogOffsets } from './log-offsets.ts'
import type { PartitionState, ResetStrategy } from './partition-state.ts'

/** The method of a consumer with which Streams, whose sources have their own reset policies, gets `watch`. */
export const WATCH_RESET = Symbol('watchReset')

/** Members that start together get their partitions within this time, possibly after the first has committed. */
const GROUP_START_MS = 60_000

const LOOKUP = { isolationLevel: 'read_uncommitted' } as const

/** What the group had read at one moment. */
interface History {
  /** The topics with a committed offset. Undefined if the coordinator did not respond. */
  readonly topics: ReadonlySet<string> | undefined
  /** The metadata at that moment, to recognize partitions that were added since. */
  readonly metadata: Cluster['current']
}

interface Reset extends TopicPartition {
  readonly strategy: ResetStrategy['kind']
  /** Where the group was, if that is known. */
  readonly previous: number | undefined
}

export class ResetWarnings {
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #assignment: Assignment
  readonly #subscribed: () => Iterable<string>
  readonly #reports = new Set<Promise<void>>()
  #history: { readonly atMs: number; readonly lookup: Promise<History> } | undefined
  /** The positions in the partitions that were lost last. A group can expire while its member's machine sleeps. */
  #lost = new Map<string, { readonly offset: number | undefined; readonly topicId: Uuid | undefined }>()
  /** The topics when this consumer began to read them. The records of a later partition are all newer than the group. */
  #firstSeen = new Map<string, { readonly topicId: Uuid | undefined; readonly partitionCount: number }>()

  constructor(cluster: Cluster, groupId: string, assignment: Assignment, subscribed: () => Iterable<string>) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#assignment = assignment
    this.#subscribed = subscribed
    cluster.onMetadata(() => this.#noteTopics())
  }

  /** A member that has joined without partitions learns now whether its group is new. */
  onAssigned(autoOffsetReset: string): void {
    this.#noteTopics()
    const maySkip = /^(latest|by_duration)/i.test(autoOffsetReset)
    if (maySkip && this.#assignment.addedCount === 0 && this.#history === undefined) void this.#readHistory()
  }

  #noteTopics(): void {
    const names = new Set([...this.#subscribed(), ...this.#assignment.list().map(({ topic }) => topic)])
    const before = this.#firstSeen
    this.#firstSeen = new Map()
    for (const name of names) {
      const { topicId, partitions = [] } = this.#cluster.current.topics.get(name) ?? {}
      let first = before.get(name)
      if (partitions.length > 0 && (first === undefined || first.topicId !== topicId))
        first = { topicId, partitionCount: first === undefined ? partitions.length : 0 }
      if (first !== undefined) this.#firstSeen.set(name, first)
    }
  }

  onCommitted(): void {
    this.#history = undefined
  }

  onLost(states: readonly PartitionState[]): void {
    if (states.length === 0) return
    this.#lost = new Map(states.map(({ key, finishedOffset: offset, topicId }) => [key, { offset, topicId }]))
  }

  /** Call it when a reset begins. The result takes the new position. */
  watch({ topic, partition }: TopicPartition, strategy: Reset['strategy'], given?: number): (offset: number) => void {
    if (strategy === 'earliest') return () => {}

    const lost = this.#lost.get(partitionKey(topic, partition))
    const previous = given ?? (lost?.topicId === this.#cluster.topicId(topic) ? lost?.offset : undefined)
    const reset = { topic, partition, strategy, previous }
    const history = previous === undefined ? this.#readHistory() : undefined
    return (offset) => {
      if (offset === 0 || offset === previous) return
      const report = this.#report(reset, offset, history).finally(() => this.#reports.delete(report))
      this.#reports.add(report)
    }
  }

  /** Resolves when the pending warnings are logged. A program that runs briefly would otherwise miss them. */
  settled(): Promise<unknown> {
    return Promise.all(this.#reports)
  }

  #readHistory(): Promise<History> {
    const atMs = this.#cluster.world.clock.now()
    if (this.#history === undefined || Math.abs(atMs - this.#history.atMs) > GROUP_START_MS)
      this.#history = { atMs, lookup: this.#lookUp() }
    return this.#history.lookup
  }

  async #lookUp(): Promise<History> {
    const groups = await listConsumerGroupOffsets(this.#cluster, [this.#groupId]).catch(() => undefined)
    const offsets = groups?.get(this.#groupId)?.offsets.values()
    const topics = offsets && new Set(offsets.flatMap((each) => (each === null ? [] : [each.topic])))
    return { topics, metadata: this.#cluster.current }
  }

  async #report(reset: Reset, offset: number, history: Promise<History> | undefined): Promise<void> {
    const cluster = this.#cluster
    // The group's offsets were deleted with the earlier topic, so they do not show that it has read this name.
    const isRecreated = this.#firstSeen.get(reset.topic)?.partitionCount === 0
    if (!isRecreated && history !== undefined && isUnread(reset, await history)) return

    const { topic, partition, strategy, previous } = reset
    const key = partitionKey(topic, partition)
    // A position beyond the end belongs to a log that has been replaced or truncated.
    const from = previous !== undefined && previous <= offset ? previous : this.#isAdded(reset) ? 0 : undefined
    const starts = await listLogOffsets(cluster, [reset], 'earliest', LOOKUP).catch(() => undefined)
    const first = Math.max(from ?? 0, starts?.get(key) ?? 0)
    if (first >= offset || (starts === undefined && cluster.isClosed)) return

    const group = this.#groupId
    if (from === undefined) {
      const message = `The group ${group} may skip records of ${key}: it has no valid committed offset there, and starts at offset ${offset}, because auto.offset.reset is ${strategy}. It misses any records that arrived while no member was reading this partition`
      return warnAsConsumer(cluster, message)
    }
    const command = `odradek group reset ${shellWord(group)} -t ${topic}:${partition} --to ${first}`
    warnAsConsumer(
      cluster,
      `The group ${group} skips ${counted(offset - first, 'offset')} of ${key} (${first} to ${offset - 1}), because it has no valid committed offset there, and auto.offset.reset is ${strategy}. To read them, stop the group's consumers and run: ${command}. To prevent this, set auto.offset.reset to earliest`
    )
  }

  #isAdded({ topic, partition }: TopicPartition): boolean {
    return partition >= (this.#firstSeen.get(topic)?.partitionCount ?? Infinity)
  }
}

function isUnread({ topic, partition }: TopicPartition, { topics, metadata }: History): boolean {
  const partitionCount = metadata.topics.get(topic)?.partitions.length || Infinity
  return topics !== undefined && !topics.has(topic) && partition < partitionCount
}
