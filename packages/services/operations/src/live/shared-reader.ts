// Reads the new records of a topic once for all subscriptions of a principal, and wakes the subscriptions whose keys
// match. A reader serves one topic id and one history of the log. When either changes, the reader stops and each
// subscription restarts from its cursor, which is where gaps are detected.
import type { Semaphore } from '@odradek/base'
import type { Consumer, ConsumerRecords } from '@odradek/client'
import { sleep, type TimerHandle } from '@odradek/world'
import { type KeyFilter, KeyIndex } from './key-index.ts'
import { dispose, positionKey, Replays } from './replays.ts'
import type { PartitionFacts } from './resume.ts'
import { SharedPartition } from './shared-partition.ts'
import { errorCode, SILENCE_MS, type Source, type TopicState } from './source.ts'
import { type Position, type SpanCache, toEntry } from './spans.ts'

export interface Listener {
  readonly filter: KeyFilter | undefined
  /** A record for this listener is at the position. */
  onRecord(partition: number, position: Position): void
  /** Partitions were added, a leader became available or unavailable, or the reader has stopped. */
  onChange(): void
}

export interface ReaderOptions {
  readonly cache: SpanCache
  readonly replaySlots: Semaphore
  /** How long the reader stays open without listeners. */
  readonly lingerMs: number
  readonly onEnd: () => void
}

interface SharedReplay {
  /** For each waiting subscription, whether it still needs the replay. */
  readonly waiters: (() => boolean)[]
  readonly result: Promise<PartitionFacts | undefined>
}

const POLL_MS = 500
const SCAN_FETCH_BYTES = 256 * 1024
const LOOKUP_FETCH_BYTES = 16 * 1024
/** The interval of checks for added partitions, a changed topic id and unresponsive leaders. */
const WATCH_MS = 2000
/** A deleted topic may be created again within this time before its subscriptions fail. */
const MISSING_MS = 30_000
/** The errors of a consumer whose position is not in the log, or whose topic was recreated. */
const STALE_POSITION_CODES = ['OFFSET_OUT_OF_RANGE', 'LOG_TRUNCATED', 'NO_OFFSET_FOR_PARTITION']

export class SharedReader {
  readonly topicId: string
  readonly partitions: SharedPartition[] = []
  /** Set when the reader has stopped. If there is no error, its subscriptions restart. */
  ending: { readonly error?: unknown } | undefined
  /** Every record that was readable at this time has been distributed. */
  syncedAtMs = 0
  /** The partitions whose leaders do not respond. */
  silent: readonly number[] = []
  #listed: { readonly atMs: number; readonly ends: ReadonlyMap<number, Position> } | undefined
  readonly #pendingReplays = new Map<string, SharedReplay>()
  readonly #source: Source
  readonly #options: ReaderOptions
  readonly #listeners = new KeyIndex<Listener>()
  readonly #scans: Replays
  /** Replays of a single summarized range. Their fetches are small, because the data after the range is not needed. */
  readonly #lookups: Replays
  readonly #consumer: Consumer
  readonly #ended = new AbortController()
  #isReading = false
  #linger: TimerHandle | undefined

  constructor(source: Source, { topicId, partitionCount }: TopicState, options: ReaderOptions) {
    this.topicId = topicId
    this.#source = source
    this.#options = options
    this.#scans = new Replays(source, topicId, SCAN_FETCH_BYTES, () => this.end({}))
    this.#lookups = new Replays(source, topicId, LOOKUP_FETCH_BYTES, () => this.end({}))
    this.#consumer = source.openConsumer({ 'fetch.max.wait.ms': POLL_MS })
    this.grow(partitionCount)
    this.#watch().catch((error) => this.end({ error }))
  }

  add(listener: Listener): void {
    this.#linger?.cancel()
    this.#listeners.add(listener)
  }

  delete(listener: Listener): void {
    this.#listeners.delete(listener)
    if (this.#listeners.all.size > 0 || this.ending !== undefined) return
    this.#linger?.cancel()
    this.#linger = this.#source.world.timers.schedule(this.#options.lingerMs, () => this.end({}))
  }

  grow(partitionCount: number): void {
    if (partitionCount <= this.partitions.length) return
    while (this.partitions.length < partitionCount) this.partitions.push(new SharedPartition(this.#options.cache))
    this.#reportChange()
  }

  /** Loads the records at the position, once for all who wait there. Returns facts if the leader rejects the position. */
  replay(
    partition: number,
    position: Position,
    filter: KeyFilter | undefined,
    isNeeded: () => boolean
  ): Promise<PartitionFacts | undefined> {
    const key = positionKey(partition, position)
    const pending = this.#pendingReplays.get(key)
    if (pending !== undefined) {
      pending.waiters.push(isNeeded)
      return pending.result
    }

    const waiters = [isNeeded]
    const result = this.#options.replaySlots
      .run(async () => (waiters.some((needs) => needs()) ? this.#load(partition, position, filter) : undefined))
      .finally(() => this.#pendingReplays.delete(key))
    this.#pendingReplays.set(key, { waiters, result })
    return result
  }

  /** Evicts the records that the partitions' leaders have deleted. A leader that does not respond changes nothing. */
  async evictDeleted(partitions: readonly number[]): Promise<void> {
    const asked = partitions.filter((partition) => !this.partitions[partition].isSilent)
    if (asked.length === 0) return

    const listed = await this.#source.list(asked, 'earliest', SILENCE_MS).catch(() => undefined)
    for (const [partition, { offset }] of listed?.positions ?? []) {
      const shared = this.partitions[partition]
      // The consumers of replays may have prefetched deleted records.
      if (offset > shared.startOffset) this.#closeIdleConsumers(Number.POSITIVE_INFINITY)
      shared.startOffset = offset
      shared.evictBefore(offset)
    }
  }

  isPrefetching(partition: number, position: Position): boolean {
    if (this.#pendingReplays.has(positionKey(partition, position))) return true
    return this.#scans.isPrefetching(partition, position) || this.#lookups.isPrefetching(partition, position)
  }

  async #load(
    partition: number,
    position: Position,
    filter: KeyFilter | undefined
  ): Promise<PartitionFacts | undefined> {
    if (this.ending !== undefined) return undefined
    const shared = this.partitions[partition]
    const replays = shared.isIsolatedMatch(position.offset, filter) ? this.#lookups : this.#scans
    try {
      const facts = await replays.load(partition, shared, position)
      return facts !== undefined && (await this.#confirmTopic()) ? facts : undefined
    } catch (error) {
      if (!STALE_POSITION_CODES.includes(errorCode(error))) throw error
      return void this.end({})
    } finally {
      if (this.ending !== undefined) this.#release()
    }
  }

  /** Brokers validate a position by topic name, so an apparently truncated log may belong to a recreated topic. */
  async #confirmTopic(): Promise<boolean> {
    const state = await this.#source.describe(SILENCE_MS).catch(() => undefined)
    if (state !== undefined && state.topicId !== this.topicId) this.end({})
    return state?.topicId === this.topicId
  }

  end(ending: { readonly error?: unknown }): void {
    if (this.ending !== undefined) return
    this.ending = ending
    this.#ended.abort()
    this.#linger?.cancel()
    this.#release()
    void dispose(this.#consumer)
    this.#options.onEnd()
    this.#reportChange()
  }

  #release(): void {
    this.#closeIdleConsumers(Number.POSITIVE_INFINITY)
    for (const shared of this.partitions) shared.clear()
  }

  #closeIdleConsumers(beforeMs: number): void {
    this.#scans.closeIdle(beforeMs)
    this.#lookups.closeIdle(beforeMs)
  }

  #reportChange(): void {
    for (const listener of this.#listeners.all) listener.onChange()
  }

  /** A consumer waits for a dead broker or a deleted topic without an error, so this loop polls the cluster. */
  async #watch(): Promise<void> {
    const { world } = this.#source
    let seenAtMs = world.clock.monotonicMs()
    for (;;) {
      const cached = [...this.partitions.keys()].filter((partition) => this.partitions[partition].hasSpans)
      await Promise.all([this.#checkLeaders(), this.evictDeleted(cached)])
      await sleep(world, WATCH_MS, this.#ended.signal)

      const nowMs = world.clock.monotonicMs()
      this.#closeIdleConsumers(nowMs - WATCH_MS / 2)
      for (const shared of this.partitions) shared.evictOldSpans(nowMs)
      try {
        const { topicId, partitionCount } = await this.#source.describe(SILENCE_MS)
        if (topicId !== this.topicId) return this.end({})
        seenAtMs = nowMs
        this.grow(partitionCount)
      } catch (error) {
        const isMissing = errorCode(error) === 'UNKNOWN_TOPIC_OR_PARTITION'
        if (isMissing) this.#release()
        const isGone = isMissing && nowMs - seenAtMs > MISSING_MS
        if (isGone || /(AUTHORIZATION|AUTHENTICATION)_FAILED|CLIENT_CLOSED/.test(errorCode(error))) throw error
      }
    }
  }

  /** Detects unresponsive leaders, and starts reading each partition whose end offset is known for the first time. */
  async #checkLeaders(): Promise<void> {
    const { topic, brokerTimeMs: atMs } = this.#source
    const { positions } = await this.#source.list([...this.partitions.keys()], 'latest', SILENCE_MS)
    if (this.ending !== undefined) return

    // After a rollback of the data directory, a consumer would wait for the leader epoch that it has seen before.
    for (const [partition, { epoch }] of positions) {
      const shared = this.partitions[partition]
      if (epoch >= 0 && epoch < Math.max(shared.leaderEpoch, shared.end?.epoch ?? -1)) return this.end({})
      shared.leaderEpoch = Math.max(shared.leaderEpoch, epoch)
    }

    const started = [...positions].filter(([partition]) => this.partitions[partition].end === undefined)
    if (started.length > 0) {
      const added = started.map(([partition]) => ({ topic, partition }))
      this.#consumer.assign([...this.#consumer.assignment(), ...added])
    }
    for (const [partition, end] of started) {
      this.#consumer.seek({ topic, partition }, { offset: end.offset, leaderEpoch: end.epoch, inTopicId: this.topicId })
      this.partitions[partition].end = end
      this.partitions[partition].confirm(end)
    }

    let hasChanged = started.length > 0
    for (const [partition, shared] of this.partitions.entries()) {
      hasChanged ||= shared.isSilent === positions.has(partition)
      shared.isSilent = !positions.has(partition)
    }
    this.silent = [...this.partitions.keys()].filter((partition) => !positions.has(partition))
    this.#advanceSyncTime()
    this.#listed = { atMs, ends: positions }
    this.#advanceSyncTime()
    if (hasChanged) this.#reportChange()
    if (started.length > 0 && !this.#isReading) void this.#read()
  }

  #advanceSyncTime(): void {
    if (this.#listed === undefined) return
    const { atMs, ends } = this.#listed
    if (this.partitions.every(({ end }, partition) => (end?.offset ?? -1) >= (ends.get(partition)?.offset ?? Infinity)))
      this.syncedAtMs = atMs
  }

  async #read(): Promise<void> {
    this.#isReading = true
    try {
      while (this.ending === undefined) {
        const records = await this.#consumer.poll(POLL_MS)
        if (this.ending === undefined) this.#distribute(records)
      }
    } catch (error) {
      // After a corrupt batch, each subscription first receives the preceding records, and then the error from its own
      // replay.
      const canRestart = STALE_POSITION_CODES.includes(errorCode(error)) || errorCode(error) === 'CORRUPT_MESSAGE'
      this.end(canRestart ? {} : { error })
    }
  }

  #distribute(records: ConsumerRecords): void {
    const nowMs = this.#source.world.clock.monotonicMs()
    const byPartition = Map.groupBy(Array.from(records, toEntry), ({ record }) => record.partition)

    for (const { partition, offset, leaderEpoch = -1 } of this.#consumer.consumedOffsets()) {
      const shared = this.partitions[partition]
      const from = shared.end
      if (from === undefined || offset <= from.offset) continue
      const entries = byPartition.get(partition) ?? []
      shared.end = { offset, epoch: leaderEpoch }
      shared.store(from.offset, entries, shared.end, nowMs)

      if (entries.length === 0) continue
      for (const listener of this.#listeners.unfiltered) listener.onRecord(partition, from)
      for (const { key, record } of entries) {
        if (key === undefined) continue
        const position = { offset: record.offset, epoch: record.leaderEpoch ?? -1 }
        this.#listeners.forKey(key, (listener) => listener.onRecord(partition, position))
      }
    }
  }
}
