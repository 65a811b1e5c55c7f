// The current partitions of this consumer.
// In Apache Kafka: the assignment of SubscriptionState.
import { illegalState } from '../errors.ts'
import { requirePartitions } from '../partition-checks.ts'
import { type Named, partitionKey, type TopicPartition, toTopicName } from '../types.ts'
import { PartitionState } from './fetch/partition-state.ts'
import type { SkippedOffsets, TopicPartitionOffset } from './types.ts'

export class Assignment {
  readonly #states = new Map<string, PartitionState>()
  readonly #committed = new Map<string, number>()

  states(): Iterable<PartitionState> {
    return this.#states.values()
  }

  list(): TopicPartition[] {
    return [...this.#states.values()].map(({ topic, partition }) => ({ topic, partition }))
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

  /** Adds partitions and returns those that were new. */
  add(partitions: readonly TopicPartition[]): PartitionState[] {
    const added: PartitionState[] = []
    for (const { topic, partition } of partitions) {
      const key = partitionKey(topic, partition)
      if (this.#states.has(key)) continue
      const state = new PartitionState(topic, partition)
      this.#states.set(key, state)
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
    }
  }

  /** Partitions that remain keep their positions. */
  replace(partitions: readonly TopicPartition[]): void {
    requirePartitions(partitions)
    const wanted = new Set(partitions.map(({ topic, partition }) => partitionKey(topic, partition)))
    this.remove(this.list().filter(({ topic, partition }) => !wanted.has(partitionKey(topic, partition))))
    this.add(partitions)
  }

  /** Returns the offset ranges without deliverable records that the positions have passed since the last call. */
  takeSkipped(): SkippedOffsets[] {
    const skipped: SkippedOffsets[] = []
    for (const state of this.#states.values()) {
      const { topic, partition, skippedFrom: from, position } = state
      if (from !== undefined && state.hasPosition) skipped.push({ topic, partition, from, to: position.offset })
      state.skippedFrom = undefined
    }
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

  /** Finished offsets that are not committed yet; with `isAgain` also committed ones. */
  finished(only: readonly TopicPartition[] | undefined, isAgain: boolean): TopicPartitionOffset[] {
    const offsets: TopicPartitionOffset[] = []
    for (const state of only === undefined ? this.#states.values() : this.pick(only)) {
      const offset = state.finishedOffset
      if (offset !== undefined && (isAgain || this.#committed.get(state.key) !== offset))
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
      state.unfinished.finishUpTo(offset - 1)
      if (isPoll && offset < state.position.offset) state.unfinished.addFirst(offset)
    }
  }

  recordCommitted(offsets: readonly TopicPartitionOffset[]): void {
    for (const { topic, partition, offset } of offsets) this.#committed.set(partitionKey(topic, partition), offset)
  }
}

function toPartitionOffset(state: PartitionState, offset: number): TopicPartitionOffset {
  const { topic, partition, position } = state
  const leaderEpoch = position.epoch >= 0 && offset === position.offset ? { leaderEpoch: position.epoch } : {}
  return { topic, partition, offset, ...leaderEpoch }
}
