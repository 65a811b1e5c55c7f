// The current partitions of this consumer.
// In Apache Kafka: the assignment of SubscriptionState.
import { illegalState } from '../errors.ts'
import { requirePartitions } from '../partition-checks.ts'
import { type Named, partitionKey, type TopicPartition, toTopicName } from '../types.ts'
import { type PartitionOwner, PartitionState } from './fetch/partition-state.ts'
import type { OwnedOffset, SkippedOffsets, TopicPartitionOffset } from './types.ts'

export class Assignment {
  readonly #states = new Map<string, PartitionState>()
  readonly #committed = new Map<string, OwnedOffset>()
  /** The partitions that are not in the phase `fetching`. */
  readonly #unready = new Set<PartitionState>()
  /** The only partitions that can have unfinished records. */
  readonly #delivered = new Set<PartitionState>()
  /** The only partitions that can have skipped offsets. */
  readonly #skipping = new Set<PartitionState>()
  readonly #owner: PartitionOwner
  #addedCount = 0

  /** `onChange` is called when a partition is added or removed, and when its state reports a change. */
  constructor(onChange?: (state: PartitionState) => void) {
    this.#owner = {
      onChange: (state) => {
        if (state.phase === 'fetching' || state.isGone) this.#unready.delete(state)
        else this.#unready.add(state)
        onChange?.(state)
      },
      onUnfinished: (state) => {
        if (!state.isGone) this.#delivered.add(state)
      }
    }
  }

  /** True when every partition has a valid position. */
  get isReady(): boolean {
    return this.#unready.size === 0
  }

  states(): Iterable<PartitionState> {
    return this.#states.values()
  }

  list(): TopicPartition[] {
    return [...this.#states.values()].map(({ topic, partition }) => ({ topic, partition }))
  }

  /** The topic of each partition. */
  topics(): string[] {
    return Array.from(this.#states.values(), ({ topic }) => topic)
  }

  pick(partitions: readonly TopicPartition[]): PartitionState[] {
    return partitions.flatMap(({ topic, partition }) => this.#states.get(partitionKey(topic, partition)) ?? [])
  }

  require({ topic, partition }: Named<TopicPartition>): PartitionState {
    const key = partitionKey(toTopicName(topic), partition)
    const state = this.#states.get(key)
    if (state !== undefined) return state
    throw illegalState(`${key} is not assigned to this consumer`)
  }

  /** The `order` of the next partition to be added. */
  get addedCount(): number {
    return this.#addedCount
  }

  /** Adds partitions and returns those that were new. */
  add(partitions: readonly TopicPartition[]): PartitionState[] {
    const added: PartitionState[] = []
    for (const { topic, partition } of partitions) {
      const key = partitionKey(topic, partition)
      if (this.#states.has(key)) continue
      const state = new PartitionState(topic, partition, this.#owner, this.#addedCount++)
      this.#states.set(key, state)
      this.#owner.onChange(state)
      added.push(state)
    }
    return added
  }

  remove(partitions: readonly TopicPartition[]): void {
    for (const { topic, partition } of partitions) {
      const key = partitionKey(topic, partition)
      const state = this.#states.get(key)
      if (state === undefined) continue
      state.isGone = true
      this.#states.delete(key)
      this.#committed.delete(key)
      this.#delivered.delete(state)
      this.#skipping.delete(state)
      this.#owner.onChange(state)
    }
  }

  /** Partitions that remain keep their positions. */
  replace(partitions: readonly TopicPartition[]): void {
    requirePartitions(partitions)
    const wanted = new Set(partitions.map(({ topic, partition }) => partitionKey(topic, partition)))
    this.remove(this.list().filter(({ topic, partition }) => !wanted.has(partitionKey(topic, partition))))
    this.add(partitions)
  }

  /** Marks all delivered records as finished, except in the partitions `kept`. */
  finishDelivered(kept?: ReadonlySet<PartitionState>): void {
    for (const state of this.#delivered) {
      if (kept?.has(state)) continue
      state.unfinished.clear()
      this.#delivered.delete(state)
    }
  }

  onSkipped(state: PartitionState): void {
    this.#skipping.add(state)
  }

  /** Returns the offset ranges without deliverable records that the positions have passed since the last call. */
  takeSkipped(): SkippedOffsets[] {
    const skipped: SkippedOffsets[] = []
    for (const state of [...this.#skipping].sort((a, b) => a.order - b.order)) {
      const { topic, partition, skippedFrom: from, position } = state
      if (from !== undefined && state.hasPosition) skipped.push({ topic, partition, from, to: position.offset })
      state.skippedFrom = undefined
    }
    this.#skipping.clear()
    return skipped
  }

  /**
   * Returns the offsets to commit: after all delivered records if `isPoll`, and otherwise after the finished records.
   */
  consumed(isPoll: boolean): TopicPartitionOffset[] {
    const offsets: TopicPartitionOffset[] = []
    for (const state of this.#states.values()) {
      const offset = isPoll && state.hasPosition ? state.deliveredOffset : state.finishedOffset
      if (offset !== undefined) offsets.push(toPartitionOffset(state, offset))
    }
    return offsets
  }

  /** Returns the id of the topic that an offset to commit refers to. */
  findTopicId(committed: TopicPartitionOffset): string | undefined {
    const [state] = this.pick([committed])
    return state?.findDeletedTopicId(committed.offset) ?? state?.topicId
  }

  /** Notes offsets that the application has looked up, by partition key, and returns them. */
  onListed<T extends number | { readonly offset: number } | undefined>(found: Map<string, T>): Map<string, T> {
    for (const [key, value] of found) {
      const state = this.#states.get(key)
      const offset = typeof value === 'number' ? value : value?.offset
      if (offset !== undefined && state?.findDeletedTopicId(offset)) state.deletedPosition?.listed.add(offset)
    }
    return found
  }

  /** Resets the positions on behalf of the application. Without `partitions`, it resets all. */
  seekToEdge(partitions: readonly Named<TopicPartition>[], kind: 'earliest' | 'latest'): void {
    for (const partition of partitions.length > 0 ? partitions : this.list()) {
      const state = this.require(partition)
      state.requestReset({ kind })
      state.deletedPosition = undefined
    }
  }

  /** Finished offsets that are not committed yet; with `isAgain` also committed ones. */
  finished(only: readonly TopicPartition[] | undefined, isAgain: boolean): TopicPartitionOffset[] {
    const offsets: TopicPartitionOffset[] = []
    for (const state of only === undefined ? this.#states.values() : this.pick(only)) {
      const offset = state.finishedOffset
      if (offset !== undefined && (isAgain || this.committedOffset(state) !== offset))
        offsets.push(toPartitionOffset(state, offset))
    }
    return offsets
  }

  /**
   * Marks the records before a manually committed offset as finished, so that an auto-commit cannot move the offset
   * backwards. With `isPoll`, only the start of each range is tracked, so the offset becomes the first unfinished
   * record.
   */
  finishBefore(offsets: readonly TopicPartitionOffset[], isPoll: boolean): void {
    for (const { topic, partition, offset } of offsets) {
      const state = this.#states.get(partitionKey(topic, partition))
      const first = state?.unfinished.first
      if (state === undefined || first === undefined || first >= offset) continue
      if (state.findDeletedTopicId(offset) !== undefined) continue
      state.unfinished.finishUpTo(offset - 1)
      if (isPoll && offset < state.position.offset) state.unfinished.addFirst(offset)
    }
  }

  /** The last offset that this consumer has committed since it got the partition, unless its topic was recreated. */
  committedOffset({ key, topicId }: PartitionState): number | undefined {
    const committed = this.#committed.get(key)
    const isOfEarlierTopic = topicId !== undefined && (committed?.topicId ?? topicId) !== topicId
    return isOfEarlierTopic ? undefined : committed?.offset
  }

  /** The last commit of this consumer since it got the partition, even if its topic was recreated. */
  findLastCommit({ key, isGone }: PartitionState): OwnedOffset | undefined {
    return isGone ? undefined : this.#committed.get(key)
  }

  /** `topicIds` has the id that each offset's topic had when the commit began. */
  recordCommitted(offsets: readonly TopicPartitionOffset[], topicIds: readonly (string | undefined)[] = []): void {
    for (const [at, each] of offsets.entries())
      this.#committed.set(partitionKey(each.topic, each.partition), { ...each, topicId: topicIds[at] })
    this.settle(offsets)
  }

  /** Notes offsets that a commit or a transaction has sent. */
  settle(offsets: readonly TopicPartitionOffset[]): void {
    for (const { topic, partition, offset } of offsets) {
      const state = this.#states.get(partitionKey(topic, partition))
      if (state !== undefined && offset <= state.position.offset) state.settledOffset = offset
    }
  }
}

function toPartitionOffset(state: PartitionState, offset: number): TopicPartitionOffset {
  const { topic, partition, position } = state
  const leaderEpoch = position.epoch >= 0 && offset === position.offset ? { leaderEpoch: position.epoch } : {}
  return { topic, partition, offset, ...leaderEpoch }
}
