// Reads old records into the cache. One replay is one poll, so that subscriptions share the consumers fairly and a slow
// client holds none. Between replays a consumer stays at its position, so that its prefetched data is not fetched
// again.
import type { Consumer } from '@odradek/client'
import { sleep } from '@odradek/world'
import type { PartitionFacts } from './resume.ts'
import type { SharedPartition } from './shared-partition.ts'
import { errorCode, SILENCE_MS, type Source } from './source.ts'
import { type Position, toEntry } from './spans.ts'

interface IdleConsumer {
  readonly consumer: Consumer
  /** The `positionKey` at which the consumer is prefetching. Undefined if it has no assignment. */
  readonly next: string | undefined
  readonly sinceMs: number
}

export const positionKey = (partition: number, { offset, epoch }: Position): string => `${partition} ${offset} ${epoch}`

const IDLE_CONSUMERS_MAX = 16
/** The wait is short because a prefetch at the end of one partition delays the consumer's next replay. */
const FETCH_WAIT_MS = 10
const POLL_MS = 50
/** The delay before querying a leader again that may have been replaced. */
const RETRY_MS = 250

export class Replays {
  readonly #source: Source
  readonly #topicId: string
  readonly #fetchBytes: number
  readonly #onNewLeader: () => void
  /** Least recently used first. */
  readonly #idle: IdleConsumer[] = []

  constructor(source: Source, topicId: string, fetchBytes: number, onNewLeader: () => void) {
    this.#source = source
    this.#topicId = topicId
    this.#fetchBytes = fetchBytes
    this.#onNewLeader = onNewLeader
  }

  /**
   * Confirms the position and caches the records after it, or returns why the leader rejects it. Does nothing if the
   * leader does not respond.
   */
  async load(partition: number, shared: SharedPartition, position: Position): Promise<PartitionFacts | undefined> {
    const consumer = this.#acquire(partition, position)
    const epoch = shared.end?.epoch ?? -1
    try {
      const to = await this.#fetch(consumer, partition, shared, position)
      const next = to === undefined || shared.canServe(to, undefined) ? undefined : positionKey(partition, to)
      if (next === undefined) consumer.assign([])
      this.#idle.push({ consumer, next, sinceMs: this.#source.world.clock.monotonicMs() })
      return undefined
    } catch (error) {
      void dispose(consumer)
      const { divergentOffset } = error as { divergentOffset?: number }
      if (divergentOffset === undefined) return await this.#investigate(error, partition, position)

      // The position gets the epoch of the new leader. Without it, an instance that has not noticed the loss yet would
      // serve the lost records from its cache again.
      const to = { offset: divergentOffset, epoch }
      return (await this.#isSameLog(partition, shared, to)) ? { divergence: to } : undefined
    }
  }

  isPrefetching(partition: number, position: Position): boolean {
    const key = positionKey(partition, position)
    return this.#idle.some(({ next }) => next === key)
  }

  closeIdle(beforeMs: number): void {
    const count = this.#idle.findLastIndex(({ sinceMs }) => sinceMs < beforeMs) + 1
    for (const { consumer } of this.#idle.splice(0, count)) void dispose(consumer)
  }

  #acquire(partition: number, position: Position): Consumer {
    const take = (key: string | undefined) => {
      const index = this.#idle.findIndex(({ next }) => next === key)
      return index < 0 ? undefined : this.#idle.splice(index, 1)[0]
    }
    const prefetching = take(positionKey(partition, position))
    if (prefetching !== undefined) return prefetching.consumer

    const reused = take(undefined) ?? (this.#idle.length >= IDLE_CONSUMERS_MAX ? this.#idle.shift() : undefined)
    const options = { 'fetch.max.wait.ms': FETCH_WAIT_MS, 'max.partition.fetch.bytes': this.#fetchBytes }
    const consumer = reused?.consumer ?? this.#source.openConsumer(options)
    const target = { topic: this.#source.topic, partition }
    // Forget the lag of the previous assignment, which would confirm the position before the leader has seen it.
    consumer.assign([])
    consumer.assign([target])
    consumer.seek(target, { offset: position.offset, leaderEpoch: position.epoch, inTopicId: this.#topicId })
    return consumer
  }

  /** Caches the next records, and returns the position after them. */
  async #fetch(
    consumer: Consumer,
    partition: number,
    shared: SharedPartition,
    position: Position
  ): Promise<Position | undefined> {
    const { topic, world } = this.#source
    const target = { topic, partition }
    for (const endMs = world.clock.monotonicMs() + SILENCE_MS; world.clock.monotonicMs() < endMs;) {
      const entries = Array.from(await consumer.poll(POLL_MS), toEntry)
      const [reached] = consumer.consumedOffsets()
      const hasAdvanced = reached !== undefined && reached.offset > position.offset
      // With committed records only, the lag is 0 for a position behind an open transaction too.
      if (!hasAdvanced && consumer.currentLag(target) !== 0) continue

      const to = hasAdvanced ? { offset: reached.offset, epoch: reached.leaderEpoch ?? -1 } : position
      if (!(await this.#isSameLog(partition, shared, to))) return undefined
      if (hasAdvanced) shared.store(position.offset, entries, to, world.clock.monotonicMs())
      shared.confirm(position)
      return hasAdvanced ? to : undefined
    }
    return undefined
  }

  /**
   * False if the replay may have read from a newer leader than the shared reader has. That leader's log may have
   * different records at the same offsets, and a cursor from the old log would receive them from the cache without a
   * gap.
   */
  async #isSameLog(partition: number, shared: SharedPartition, reached: Position): Promise<boolean> {
    const latest = await this.#find(partition, 'latest')
    const epoch = shared.end?.epoch ?? -1
    if (epoch < 0 || (latest !== undefined && Math.max(latest.epoch, reached.epoch) <= epoch)) return true

    if (latest !== undefined && latest.epoch > epoch) this.#onNewLeader()
    else await sleep(this.#source.world, RETRY_MS)
    return false
  }

  async #investigate(
    error: unknown,
    partition: number,
    { offset, epoch }: Position
  ): Promise<PartitionFacts | undefined> {
    const isEpochUnknown = errorCode(error) === 'LOG_TRUNCATED'
    if (isEpochUnknown) {
      // Only a leader with a lower epoch is suspect: its data directory was rolled back, or it has been replaced.
      const end = await this.#find(partition, 'latest')
      if (end === undefined) return undefined
      if (end.epoch < 0 || end.epoch >= epoch) return { isEpochUnknown }
    } else if (errorCode(error) !== 'OFFSET_OUT_OF_RANGE') throw error

    const start = await this.#find(partition, 'earliest')
    if (start === undefined) return undefined
    if (start.offset >= offset) return { start, isEpochUnknown }

    const isBefore = (end: Position) => (isEpochUnknown ? end.epoch < epoch : end.offset < offset)
    if (await this.#source.confirmEnd(partition, isBefore)) return { start, isCursorAhead: true }
    await sleep(this.#source.world, RETRY_MS)
    return undefined
  }

  async #find(partition: number, spec: 'earliest' | 'latest'): Promise<Position | undefined> {
    return (await this.#source.list([partition], spec, SILENCE_MS)).positions.get(partition)
  }
}

export const dispose = (consumer: Consumer): Promise<void> => consumer[Symbol.asyncDispose]().catch(() => {})
