// Expires the changelogs of a thread's window, session and join stores by stream time. A consumer follows each changelog
// at the distance of its retention, and the task writes a tombstone for every record that the consumer passes. The
// changelog itself is the list of what to delete, so it does not matter who wrote a record or which copy has dropped it.
//
// Only committed stream time counts: after a crash, the records that are processed again need the entries that they had
// expired. A step handles one poll of one changelog. Progress is saved in the metadata of the committed offsets.
import { crc32c } from '@odradek/base'
import type { Consumer, TopicPartition } from '@odradek/client'
import { OPTIONAL_PREFIX } from '../processor/observed-time.ts'
import { noHeaders } from '../processor/record.ts'
import type { StreamTask } from '../processor/task.ts'
import type { ChangelogHost } from '../restore/restorer.ts'
import type { TaskChangelog } from '../restore/task-changelog.ts'
import { toLatin1 } from '../state/bytes.ts'
import { type SegmentedState, segmentedState } from '../state/segments.ts'
import type { ChangelogDuties } from './changelog-policy.ts'
import { describeLoss } from './expired-state.ts'

interface CleanedChangelog extends TopicPartition, ChangelogDuties {
  readonly task: StreamTask
  readonly state: SegmentedState
  /** The name of an entry in the offset metadata. Every record below that offset has a tombstone. */
  readonly marker: string
}

interface Progress {
  readonly changelog: CleanedChangelog
  /** Entries before this time had expired at the last commit. */
  expiredBefore: number
  /** The time of the first entry without a tombstone, as far as it is known. */
  nextTime: number
  rewrite?: Iterator<void>
  rewrittenAtMs: number
}

/** Without its marker, a changelog is cleaned again from its start. */
const MARKER_PREFIX = `${OPTIONAL_PREFIX}~`
/** Each pass refetches the records at which the previous one stopped, so there are only this many per retention. */
const PASSES_PER_RETENTION = 24
/** A key has a record for each update. A pass remembers this many keys, to write only one tombstone for each. */
const DELETED_KEYS_MAX = 50_000
const REWRITES_PER_STEP = 1000
/** The default of `delete.retention.ms`, after which compaction may remove the record that protects a rewrite. */
const TOMBSTONE_MS = 86_400_000
const REWRITE_INTERVAL_MS_MIN = 600_000
/** A valid key for window and session stores, with the time 0. */
const SENTINEL_KEY = Buffer.concat([Buffer.from('odradek.retention'), Buffer.alloc(16)])

/** Offsets are meaningless in a recreated or mirrored topic, so the name depends on the topic id. */
function markerName(topic: string, topicId: string | undefined): string {
  return MARKER_PREFIX + crc32c(Buffer.from(`${topic} ${topicId}`)).toString(16)
}

export class ChangelogCleaner {
  readonly #host: ChangelogHost
  readonly #tasks = new Map<StreamTask, Progress[]>()
  readonly #due = new Set<Progress>()
  readonly #deletedKeys = new Set<string>()
  #consumer: Consumer | undefined
  #current: Progress | undefined
  /** True if the last step has made progress, so that the next one should follow without a wait. */
  hasWork = false

  constructor(host: ChangelogHost) {
    this.#host = host
  }

  /** Takes over the changelogs of a restored task, and reports the state that they have lost. `duties` is by store. */
  add(task: StreamTask, changelogs: readonly TaskChangelog[], duties?: ReadonlyMap<string, ChangelogDuties>): void {
    const own: Progress[] = []
    for (const restored of changelogs) {
      const { store, topic, partition, details } = restored
      const state = segmentedState(store)
      const marker = markerName(topic, details.topicId)
      const offset = task.metadata.get(marker) ?? 0
      const loss = describeLoss(restored, { state, cleanedOffset: offset })
      if (loss !== undefined) this.#host.world.logger.log('WARN', 'odradek.streams', loss)

      const storeDuties = duties?.get(store.name)
      if (state === undefined || storeDuties === undefined) continue
      const changelog = { ...storeDuties, task, topic, partition, state, marker }
      const progress: Progress = { changelog, expiredBefore: 0, nextTime: 0, rewrittenAtMs: 0 }
      own.push(progress)
      // Once the cleaner has passed the log start, the changelog has every entry that the store needs.
      if (offset <= (restored.task.onlyCopies.get(store.name) ?? -1)) this.#beginRewrite(progress)
    }
    this.#tasks.set(task, own)

    for (const name of task.metadata.keys()) {
      const isUnused = name.startsWith(MARKER_PREFIX) && !own.some(({ changelog }) => changelog.marker === name)
      if (isUnused) task.metadata.delete(name)
    }
  }

  remove(task: StreamTask): void {
    for (const progress of this.#tasks.get(task) ?? []) this.#endPass(progress)
    this.#tasks.delete(task)
  }

  onCommitted(task: StreamTask): void {
    for (const progress of this.#tasks.get(task) ?? []) {
      const { state, retentionMs } = progress.changelog
      if (retentionMs === Number.POSITIVE_INFINITY) continue
      const stepMs = Math.ceil((retentionMs + 1) / PASSES_PER_RETENTION)
      const retainedFrom = Math.floor((state.time() - retentionMs) / stepMs) * stepMs
      const expiredBefore = Math.min(retainedFrom, state.removedBefore())
      if (expiredBefore > Math.max(progress.expiredBefore, progress.nextTime)) this.#due.add(progress)
      progress.expiredBefore = expiredBefore
    }
  }

  /** Does a bounded amount of work, without waiting for the brokers. */
  async step(): Promise<void> {
    this.hasWork = this.#rewriteSome()
    const [progress] = this.#due
    if (progress === undefined) return

    try {
      await this.#deleteSome(progress)
    } catch (error) {
      // The next pass starts when more entries have expired.
      this.#endPass(progress)
      const message = `Expired entries were not deleted from ${progress.changelog.topic}`
      this.#host.world.logger.log('WARN', 'odradek.streams', message, error)
    }
  }

  async close(): Promise<void> {
    await this.#consumer?.close()
  }

  async #deleteSome(progress: Progress): Promise<void> {
    const { kafka, options, world } = this.#host
    const { changelog } = progress
    const { task, topic, partition, state, marker } = changelog
    this.#consumer ??= kafka.consumer({ ...options.consumers.restore, autoOffsetReset: 'earliest' })
    const consumer = this.#consumer
    if (this.#current !== progress) {
      this.#current = progress
      consumer.assign([{ topic, partition }])
      consumer.seek({ topic, partition }, task.metadata.get(marker) ?? 0)
    }

    const records = (await consumer.poll({ timeoutMs: 0 })).records(changelog)
    // A current timestamp would be taken as evidence that stream time is current (expired-state.ts).
    const timestamp = Math.min(world.clock.now(), Math.max(task.streamTime, state.time()))
    for (const { rawKey: key, rawValue, offset } of records) {
      if (key !== null && rawValue !== null) {
        const text = toLatin1(key)
        progress.nextTime = state.keyTime(text)
        if (progress.nextTime >= progress.expiredBefore) return this.#endPass(progress)
        if (this.#isFirstTombstone(text))
          task.send({ topic, partition, key, value: null, timestamp, headers: noHeaders })
      }
      task.metadata.set(marker, offset + 1)
    }

    if (records.length > 0) this.hasWork = true
    else if (consumer.currentLag(changelog) === 0) this.#endPass(progress)
  }

  #isFirstTombstone(key: string): boolean {
    const keys = this.#deletedKeys
    if (keys.size === DELETED_KEYS_MAX) keys.clear()
    return keys.size < keys.add(key).size
  }

  #endPass(progress: Progress): void {
    this.#due.delete(progress)
    if (this.#current !== progress) return
    this.#current = undefined
    this.#deletedKeys.clear()
    this.#consumer?.assign([])
  }

  /** Returns true if entries were written. */
  #rewriteSome(): boolean {
    for (const own of this.#tasks.values()) {
      for (const progress of own) {
        if (progress.rewrite === undefined && this.#isRewriteDue(progress)) this.#beginRewrite(progress)
        if (progress.rewrite === undefined) continue
        for (let left = REWRITES_PER_STEP; left > 0 && progress.rewrite !== undefined; left--) {
          if (progress.rewrite.next().done) progress.rewrite = undefined
        }
        return true
      }
    }
    return false
  }

  /** True if the brokers may soon delete entries that the store still has. */
  #isRewriteDue({ changelog, rewrittenAtMs }: Progress): boolean {
    const { needsRewrites, retentionMs, state } = changelog
    if (!needsRewrites || state.time() < 0) return false
    const nowMs = this.#host.world.clock.now()
    const intervalMs = Math.max(Math.min(retentionMs, TOMBSTONE_MS) / 4, REWRITE_INTERVAL_MS_MIN)
    const lagMsMax = Math.max((retentionMs - state.retentionMs) / 2, intervalMs)
    return nowMs - state.time() > lagMsMax && Math.abs(nowMs - rewrittenAtMs) > intervalMs
  }

  /**
   * Entries keep their old timestamps. Brokers delete segments in order, so a sentinel with the current time protects
   * everything that follows it.
   */
  #beginRewrite(progress: Progress): void {
    const { task, topic, partition, state } = progress.changelog
    const nowMs = this.#host.world.clock.now()
    task.send({ topic, partition, key: SENTINEL_KEY, value: null, timestamp: nowMs, headers: noHeaders })
    progress.rewrite = state.rewrite(nowMs)
    progress.rewrittenAtMs = nowMs
  }
}
