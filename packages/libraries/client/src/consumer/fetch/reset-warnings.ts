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
import { parseStartNote, type StartOffsets } from './start-offsets.ts'

/** The method of a consumer with which Streams, whose sources have their own reset policies, gets `watch`. */
export const WATCH_RESET = Symbol('watchReset')

/** Members that start together get their partitions within this time, possibly after the first has committed. */
const GROUP_START_MS = 60_000

const LOOKUP = { isolationLevel: 'read_uncommitted' } as const

/**
 * The topics that the group had read at one moment, except those whose start offsets it stores: a partition of such a
 * topic has no offset only until its first member has started. Undefined if the coordinator did not respond.
 */
type History = ReadonlySet<string> | undefined

interface Reset extends TopicPartition {
  readonly strategy: ResetStrategy['kind']
  /** Where the group was, if that is known. */
  readonly previous: number | undefined
}

export class ResetWarnings {
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #assignment: Assignment
  readonly #starts: StartOffsets
  readonly #reports = new Set<Promise<void>>()
  #history: { readonly atMs: number; readonly lookup: Promise<History> } | undefined
  /** The positions in the partitions that were lost last. A group can expire while its member's machine sleeps. */
  #lost = new Map<string, { readonly offset: number | undefined; readonly topicId: Uuid | undefined }>()

  constructor(cluster: Cluster, groupId: string, assignment: Assignment, starts: StartOffsets) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#assignment = assignment
    this.#starts = starts
  }

  /** A member that has joined without partitions learns now whether its group is new. */
  onAssigned(autoOffsetReset: string): void {
    const maySkip = /^(latest|by_duration)/i.test(autoOffsetReset)
    if (maySkip && this.#assignment.addedCount === 0 && this.#history === undefined) void this.#readHistory()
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
    const isStart = (metadata: string | undefined) => this.#starts.isAutomatic && parseStartNote(metadata) !== undefined
    return offsets && new Set(offsets.flatMap((each) => (each === null || isStart(each.metadata) ? [] : [each.topic])))
  }

  async #report(reset: Reset, offset: number, history: Promise<History> | undefined): Promise<void> {
    const cluster = this.#cluster
    if ((await history)?.has(reset.topic) === false) return

    const { topic, partition, strategy, previous } = reset
    const key = partitionKey(topic, partition)
    // A position beyond the end belongs to a log that has been replaced or truncated.
    const from = previous !== undefined && previous <= offset ? previous : undefined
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
}
