// Keeps standby stores up to date, with one consumer for all their changelogs. Each task holds the positions of its
// stores, so the loop can be stopped and restarted whenever the set of standbys changes.

import type { Consumer, TopicPartition } from '@odradek/client'
import { partitionKey, RebuildHistory, workTracker } from '@odradek/client/internal'
import type { TaskId } from '../processor/task-id.ts'
import type { CommittedOffsets } from '../thread/offset-metadata.ts'
import { isRecoverable } from '../thread/record-collector.ts'
import { applyRecords, type ChangelogHost, changelogReader, needsVerification, seekToStores } from './restorer.ts'
import type { TaskChangelog } from './task-changelog.ts'

interface Standby {
  readonly changelogs: readonly TaskChangelog[]
  /** The input partitions whose offset metadata holds the task's committed times; empty if those are not needed. */
  readonly inputs: readonly TopicPartition[]
  readonly onOffsets: (committed: CommittedOffsets) => void
  /** Writes the state that was read to disk. */
  readonly commit: () => Promise<void>
}

export interface StandbyEvents {
  readonly committed: (partitions: readonly TopicPartition[], signal: AbortSignal) => Promise<CommittedOffsets>
  readonly onFailure: (error: unknown) => void
}

const COMMIT_MS = 10_000
const LIMITS_MS = 1000
const RETRY_MS = 100

export class StandbyReader {
  readonly #host: ChangelogHost
  readonly #events: StandbyEvents
  readonly #standbys = new Map<TaskId, Standby>()
  readonly #history: RebuildHistory
  #consumer: Consumer | undefined
  #loop: Promise<void> | undefined
  #stopping = new AbortController()

  constructor(host: ChangelogHost, events: StandbyEvents) {
    this.#host = host
    this.#events = events
    this.#history = new RebuildHistory(host.world)
  }

  async add(id: TaskId, standby: Standby): Promise<void> {
    await this.stop()
    this.#standbys.set(id, standby)
    for (const { topic, partition, store, position } of standby.changelogs)
      this.#host.options.standbyUpdateListener?.onUpdateStart?.({ topic, partition }, store.name, position)
  }

  /** Resolves when the reader no longer writes to the task's stores. */
  async remove(id: TaskId, reason: 'MIGRATED' | 'PROMOTED'): Promise<void> {
    const standby = this.#standbys.get(id)
    if (standby === undefined) return
    await this.stop()
    this.#standbys.delete(id)
    await standby.commit()
    for (const { topic, partition, store, position } of standby.changelogs)
      this.#host.options.standbyUpdateListener?.onUpdateSuspended?.({ topic, partition }, store.name, position, reason)
  }

  /** Call it after `add` and `remove`, which stop the loop. */
  start(): void {
    const changelogs = [...this.#standbys.values()].flatMap((standby) => standby.changelogs)
    if (this.#loop !== undefined) return
    if (changelogs.length === 0) {
      this.#consumer?.assign([])
      return
    }
    this.#stopping = new AbortController()
    this.#consumer ??= changelogReader(this.#host)
    this.#loop = this.#run(this.#consumer, changelogs, this.#stopping.signal)
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#loop
    this.#loop = undefined
  }

  async close(): Promise<void> {
    await this.stop()
    await this.#consumer?.close()
  }

  async #run(consumer: Consumer, changelogs: readonly TaskChangelog[], signal: AbortSignal): Promise<void> {
    const message = 'The standby tasks cannot read their changelogs'
    const waiter = workTracker(consumer).waiter({ kind: 'standby task', message, loggerName: 'odradek.streams' })
    try {
      while (!signal.aborted) {
        try {
          await this.#follow(consumer, changelogs, { signal, onRead: waiter.end })
        } catch (error) {
          if (signal.aborted) return
          if (!isRecoverable(error) && !needsVerification(error)) return this.#events.onFailure(error)
          waiter.report(error)
          await new Promise<void>((resolve) => void this.#host.world.timers.schedule(RETRY_MS, resolve))
        }
      }
    } finally {
      waiter.end()
    }
  }

  async #follow(
    consumer: Consumer,
    changelogs: readonly TaskChangelog[],
    { signal, onRead }: { signal: AbortSignal; onRead: () => void }
  ): Promise<void> {
    const { clock } = this.#host.world
    const sources = changelogs.filter(({ isSource }) => isSource)
    await this.#updateOffsetLimits(sources, signal)
    const reading = await seekToStores(this.#host, { consumer, history: this.#history }, changelogs, signal)
    let [commitMs, limitsMs] = [clock.monotonicMs() + COMMIT_MS, clock.monotonicMs() + LIMITS_MS]
    let readAtMs = clock.monotonicMs()
    for (;;) {
      for (const [{ topic, partition, store, position }, count] of await applyRecords(reading, changelogs, signal)) {
        readAtMs = clock.monotonicMs()
        this.#host.options.standbyUpdateListener?.onBatchLoaded?.({ topic, partition }, store.name, position - 1, count)
      }
      onRead()
      // The committed times matter only to writes.
      const isIdle = sources.length === 0 && readAtMs < limitsMs - LIMITS_MS
      if (clock.monotonicMs() >= limitsMs && !isIdle) {
        limitsMs = clock.monotonicMs() + LIMITS_MS
        await this.#updateOffsetLimits(sources, signal)
        const behind = sources.filter(({ position, upTo }) => position < upTo)
        // Records beyond the previous limit were dropped.
        for (const changelog of behind) {
          if (reading.reader.position(changelog).offset !== changelog.position) changelog.seek(reading.reader)
        }
        consumer.resume(behind)
      }
      if (clock.monotonicMs() < commitMs) continue
      commitMs = clock.monotonicMs() + COMMIT_MS
      for (const { commit } of this.#standbys.values()) {
        await commit()
        signal.throwIfAborted()
      }
    }
  }

  /**
   * A promoted standby processes the source topic from the committed offset, so its store must not contain later
   * records.
   */
  async #updateOffsetLimits(sources: readonly TaskChangelog[], signal: AbortSignal): Promise<void> {
    const timed = [...this.#standbys.values()].filter(({ inputs }) => inputs.length > 0)
    const wanted = [...sources, ...timed.flatMap(({ inputs }) => inputs)]
    if (wanted.length === 0) return
    const distinct = new Map(wanted.map((each) => [partitionKey(each.topic, each.partition), each]))
    const committed = await this.#events.committed([...distinct.values()], signal)
    for (const { onOffsets } of timed) onOffsets(committed)
    for (const changelog of sources)
      changelog.upTo = committed.get(partitionKey(changelog.topic, changelog.partition))?.offset ?? 0
  }
}
