// Detects that a topic has lost records which an upsert sink needs. There are these kinds of loss:
//
//   changes     Retention or DeleteRecords has removed records after the sink's position.
//   tombstones  Compaction has removed a tombstone there, or may have (`decideRemovals`).
//   snapshot    A new sink reads the changes of a database, whose first records are gone.
//               For other topics that is ordinary.
//   moved       A compacted topic has gaps, and old records of keys that have moved since (moved-keys.ts).
//   recreated   The sink has rows of an earlier topic with the same name (table-notes.ts).
//   emptied     The table was emptied, rolled back or replaced, but the position has stayed (table-notes.ts).
//
// The watch sees each record before the sink does. What it knows of a position is a checkpoint, which the sink stores.

import { readTopicDurationMs, topicPartitionKey } from '@odradek/base'
import { type Admin, type ConsumerRecord, KafkaError, type TopicPartition } from '@odradek/client'
import {
  type Coverage,
  DELETE_RETENTION_MS,
  decideRemovals,
  type FetchedSpan,
  FULL_COVERAGE,
  type TakeSpans,
  type Watchable,
  watchRemovals
} from '@odradek/client/internal'
import { isChangeEvent } from '../data/change-event.ts'
import type { SchemaAndValue } from '../data/schema.ts'
import type { Skips } from './generations/decision.ts'
import { type MovableRecord, MovedKeys } from './moved-keys.ts'

/** Where its age decides, a new sink has at least this long to catch up, even if `delete.retention.ms` is shorter. */
const INITIAL_CATCH_UP_MS = 600_000
/** A topic's settings are read again after this time. */
const SETTINGS_MS = 300_000
/** Workers that take over each other's checkpoints may disagree about the time by this much. */
const CLOCK_SKEW_MS = 3_600_000

/** Such a time comes from a wrong clock, and proves nothing about the age of tombstones. */
const isFuture = (timeMs: number, nowMs: number): boolean => timeMs > nowMs + CLOCK_SKEW_MS

export interface Checkpoint {
  /** The sink has missed no record before this offset. */
  readonly offset: number
  /** No tombstone that the sink still needs is older than this. */
  readonly safeMs?: number | undefined
  /** Whether the last record was in a transaction, so that a marker may follow it. Undefined if that is unknown. */
  readonly isTransactional?: boolean | undefined
  /** Set while the sink has rows of moved keys, and has not reached the topic's end. */
  readonly hasMovedKeys?: true | undefined
  readonly skips?: Skips | undefined
}

export interface Loss {
  readonly kind: 'changes' | 'tombstones' | 'snapshot' | 'moved' | 'recreated' | 'emptied'
  readonly topic: string
  readonly cause: string
}

export const recreatedTopicLoss = (topic: string, table: string): Loss => ({
  kind: 'recreated',
  topic,
  cause: `${topic} was deleted and created again. The table ${table} has rows of the earlier topic, whose last changes it may lack, and which the new one may never delete`
})

export interface LossWatchOptions {
  readonly clock: { now(): number }
  readonly consumer: Watchable & {
    consumedOffsets(): readonly (TopicPartition & { readonly offset: number })[]
    caughtUpAgoMs(partition: TopicPartition): number
  }
  beginningOffsets(partitions: readonly TopicPartition[]): Promise<ReadonlyMap<string, number>>
  /** How long the topic keeps the tombstones that the sink needs. Infinity without compaction, undefined if it needs none. */
  readTombstoneMs(topic: string): Promise<number | undefined>
  /** Throws, unless the user accepts the loss. */
  onLoss(loss: Loss): void
  warn(message: string): void
}

interface Progress extends TopicPartition {
  /** The offset after the last checked record. */
  next: number
  safeMs: number
  isTransactional: boolean | undefined
  /** The coverage before `spans`, which are those of the latest poll. A checkpoint does not store it. */
  coverage: Coverage | undefined
  spans: readonly FetchedSpan[]
  /** The log's start, while that is beyond `next`. */
  start: number | undefined
  /** Whether the consumer may have jumped to the log's start. */
  mayHaveJumped: boolean
  /** For a new sink, the log start offset, until a record shows whether this is a CDC topic. */
  missedBefore: number
  /** Whether compaction has left a gap before the sink has reached the topic's end. */
  hasGaps: boolean
  hasMovedKeys: boolean
  hasReachedEnd: boolean
  isCatchingUp: boolean
  readonly firstSafeMs: number
  readonly trustedUntilMs: number
}

export class LossWatch {
  readonly #options: LossWatchOptions
  readonly #partitions = new Map<string, Progress>()
  readonly #tombstones = new Map<string, { readonly keptMs: number | undefined; readonly readAtMs: number }>()
  /** By topic: whether it is a CDC topic. */
  readonly #isDatabase = new Map<string, boolean>()
  readonly #skips = new Map<string, Skips>()
  readonly #movedKeys = new MovedKeys()
  readonly #takeSpans: TakeSpans

  constructor(options: LossWatchOptions) {
    this.#options = options
    this.#takeSpans = watchRemovals(options.consumer)
  }

  /** Whether records were missing between those that were checked. */
  get hasGaps(): boolean {
    return this.#partitions.values().some(({ hasGaps }) => hasGaps)
  }

  has(partition: TopicPartition): boolean {
    return this.#partitions.has(topicPartitionKey(partition))
  }

  /** Whether the topic lacks records that may turn out to be a loss. */
  hasUndecidedLoss(topic: string): boolean {
    return this.#partitions
      .values()
      .some((each) => each.topic === topic && (each.missedBefore > 0 || each.start !== undefined))
  }

  /** The latest skips in any partition of the topic. */
  skips(topic: string): Skips {
    return this.#skips.get(topic) ?? {}
  }

  /** A partition without a checkpoint is new to the sink. `isReset` means that the sink did not choose its offset. */
  async begin(
    partitions: readonly (TopicPartition & { readonly stored: Checkpoint | undefined; readonly isReset?: boolean })[]
  ): Promise<void> {
    const starts = await this.#options.beginningOffsets(partitions)
    const nowMs = this.#options.clock.now()

    for (const { topic, partition, stored, isReset } of partitions) {
      this.#addSkips(topic, isReset ? { lostAtMs: nowMs } : stored?.skips)
      const key = topicPartitionKey({ topic, partition })
      const start = starts.get(key) ?? 0
      const next = stored?.offset ?? start
      this.#partitions.set(key, {
        topic,
        partition,
        next,
        safeMs: stored?.safeMs ?? nowMs,
        firstSafeMs: stored?.safeMs ?? nowMs,
        isTransactional: stored === undefined ? false : stored.isTransactional,
        coverage: stored === undefined ? FULL_COVERAGE : undefined,
        spans: [],
        start: start > next ? start : undefined,
        mayHaveJumped: false,
        hasGaps: false,
        hasMovedKeys: stored?.hasMovedKeys === true,
        hasReachedEnd: false,
        isCatchingUp: true,
        missedBefore: stored === undefined ? start : 0,
        trustedUntilMs: stored === undefined ? nowMs + INITIAL_CATCH_UP_MS : 0
      })
    }
  }

  forget(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#partitions.delete(topicPartitionKey(partition))
  }

  /** Call when the sink skips the records that it has seen of the topic. */
  forgetMovedKeys(topic: string): void {
    this.#movedKeys.forget(topic)
  }

  /** Call when the consumer has fetched an offset that is out of range. */
  onReset(position: TopicPartition & { readonly offset: number }): void {
    const progress = this.#partitions.get(topicPartitionKey(position))
    if (progress === undefined) return
    progress.next = position.offset
    progress.mayHaveJumped = true
  }

  /** Checks the offset gaps before, between and after the records of a poll. */
  async check(records: readonly (MovableRecord & Pick<ConsumerRecord, 'offset' | 'isTransactional'>)[]): Promise<void> {
    const { clock, consumer } = this.#options
    await this.#refresh()
    const nowMs = clock.now()
    this.#advanceSpans()

    const catchingUp = this.#findCatchingUp()
    let progress: Progress | undefined
    for (const record of records) {
      if (progress?.partition !== record.partition || progress.topic !== record.topic)
        progress = this.#partitions.get(topicPartitionKey(record))
      if (progress === undefined) continue

      const topic = catchingUp.get(record.topic)
      if (topic !== undefined)
        this.#movedKeys.see(record, { partitionCount: topic.partitions.length, horizonMs: nowMs - topic.keptMs })

      if (record.offset > progress.next) this.#checkGap(progress, record.offset, record.isTransactional)
      progress.next = record.offset + 1
      if (progress.start !== undefined && progress.start <= progress.next) progress.start = undefined
      progress.isTransactional = record.isTransactional
      progress.safeMs = Math.max(progress.safeMs, Math.min(record.timestamp, nowMs))
    }

    for (const position of consumer.consumedOffsets()) {
      progress = this.#partitions.get(topicPartitionKey(position))
      if (progress === undefined) continue

      if (position.offset > progress.next) this.#checkGap(progress, position.offset, undefined)
      if (position.offset !== progress.next) continue

      const caughtUpAtMs = nowMs - Math.ceil(consumer.caughtUpAgoMs(position))
      const isCorrected = Number.isFinite(caughtUpAtMs) && isFuture(progress.safeMs, nowMs)
      progress.safeMs = isCorrected ? caughtUpAtMs : Math.max(progress.safeMs, caughtUpAtMs)
      progress.hasReachedEnd ||= Number.isFinite(caughtUpAtMs)
    }
  }

  /** Detects a CDC topic from a decoded record, which then has a change envelope or the schemas of a flattened one. */
  see(topic: string, key: SchemaAndValue, { schema, value }: SchemaAndValue): void {
    if (value === null || this.#isDatabase.has(topic)) return
    const isFlattened = key.schema?.name?.endsWith('.Key') === true && schema?.name?.endsWith('.Value') === true
    this.#isDatabase.set(topic, isFlattened || isChangeEvent(value))
  }

  /** Call after `see`, and before the sink receives those records. */
  checkDecoded(): void {
    for (const [topic, { partitions }] of this.#findCatchingUp()) this.#checkMovedKeys(topic, partitions)

    for (const [key, progress] of this.#partitions) {
      const isDatabase = progress.missedBefore > 0 ? this.#isDatabase.get(progress.topic) : undefined
      if (isDatabase === undefined) continue

      const cause = `${key} has the changes of a database, but none before offset ${progress.missedBefore}, so a new table lacks the rows that have not changed since`
      if (isDatabase) this.#onMissingRecords({ kind: 'snapshot', topic: progress.topic, cause })
      progress.missedBefore = 0
    }
  }

  /** The state after all checked records. Undefined while a loss is undecided. */
  checkpoint(partition: TopicPartition): Checkpoint | undefined {
    const progress = this.#partitions.get(topicPartitionKey(partition))
    if (progress === undefined || progress.missedBefore > 0 || progress.start !== undefined) return undefined

    const { next: offset, safeMs, isTransactional, topic } = progress
    const isCompacted = Number.isFinite(this.#tombstones.get(topic)?.keptMs)
    return { offset, isTransactional, ...(isCompacted && { safeMs }), ...this.#history(progress) }
  }

  /** A checkpoint that is valid for any offset that the sink has reached since `begin`. */
  earlierCheckpoint(partition: TopicPartition, offset: number): Checkpoint {
    const progress = this.#partitions.get(topicPartitionKey(partition))
    return {
      offset,
      isTransactional: progress?.isTransactional,
      safeMs: progress?.firstSafeMs,
      ...this.#history(progress)
    }
  }

  /** The part of a checkpoint that applies to the whole topic. */
  #history(progress: Progress | undefined): Pick<Checkpoint, 'hasMovedKeys' | 'skips'> {
    const skips = progress && this.#skips.get(progress.topic)
    return { ...(progress?.hasMovedKeys && { hasMovedKeys: true }), ...(skips && { skips }) }
  }

  /** Throws, unless the user accepts the loss. */
  #onMissingRecords(loss: Loss): void {
    this.#options.onLoss(loss)
    this.#addSkips(loss.topic, { lostAtMs: this.#options.clock.now() })
  }

  #addSkips(topic: string, added: Skips | undefined): void {
    if (added !== undefined && (added.lostAtMs ?? 0) > (this.skips(topic).lostAtMs ?? 0)) this.#skips.set(topic, added)
  }

  /** The compacted topics that the sink has not yet read and checked up to their end. */
  #findCatchingUp(): Map<string, { keptMs: number; partitions: Progress[] }> {
    const topics = new Map<string, { keptMs: number; partitions: Progress[] }>()
    for (const [topic, partitions] of Map.groupBy(this.#partitions.values(), ({ topic }) => topic)) {
      const keptMs = this.#tombstones.get(topic)?.keptMs ?? Number.POSITIVE_INFINITY
      if (Number.isFinite(keptMs) && partitions.some(({ isCatchingUp }) => isCatchingUp))
        topics.set(topic, { keptMs, partitions })
    }
    return topics
  }

  #checkMovedKeys(topic: string, partitions: readonly Progress[]): void {
    const isDatabase = this.#isDatabase.get(topic) === true
    const hasMovedKeys = this.#movedKeys.has(topic, { isDatabase }) || partitions.some((each) => each.hasMovedKeys)
    if (hasMovedKeys && partitions.some(({ hasGaps }) => hasGaps)) {
      const cause = `keys of ${topic} have changed their partition or type, and the topic was compacted. Compaction keeps their earlier records, but not their tombstones, so the table may get rows that were deleted`
      this.#options.onLoss({ kind: 'moved', topic, cause })
    }

    const isAtEnd = partitions.every(({ hasReachedEnd }) => hasReachedEnd)
    if (isAtEnd) this.#movedKeys.forget(topic)
    for (const progress of partitions) {
      progress.hasMovedKeys = hasMovedKeys && !isAtEnd
      progress.isCatchingUp = !isAtEnd
    }
  }

  async #refresh(): Promise<void> {
    const { clock, beginningOffsets, readTombstoneMs } = this.#options
    const all = [...this.#partitions.values()]

    for (const { topic } of all) {
      const readAtMs = clock.now()
      const ageMs = readAtMs - (this.#tombstones.get(topic)?.readAtMs ?? Number.NEGATIVE_INFINITY)
      if (Math.abs(ageMs) >= SETTINGS_MS)
        this.#tombstones.set(topic, { keptMs: await readTombstoneMs(topic), readAtMs })
    }

    const jumped = all.filter(({ mayHaveJumped }) => mayHaveJumped)
    if (jumped.length === 0) return
    const starts = await beginningOffsets(jumped)
    for (const progress of jumped) {
      const start = starts.get(topicPartitionKey(progress)) ?? 0
      progress.start = start > progress.next ? start : undefined
      progress.mayHaveJumped = false
    }
  }

  #advanceSpans(): void {
    for (const position of this.#options.consumer.consumedOffsets()) {
      const spans = this.#takeSpans(position)
      const progress = this.#partitions.get(topicPartitionKey(position))
      if (progress === undefined) continue

      const { coverage } = decideRemovals({ ...progress, ageMs: undefined, tombstoneRetentionMs: Infinity })
      // After a rewind, the sink reads gaps again that it has already passed.
      const isRewound = spans.length > 0 && spans[0].offset < progress.next && coverage !== FULL_COVERAGE
      progress.coverage = isRewound ? undefined : coverage
      progress.spans = spans
    }
  }

  /** A report shows that the topic was compacted, even if its settings are unreadable or have changed since. */
  #findKeptMs({ topic, spans }: Progress): number | undefined {
    const keptMs = this.#tombstones.get(topic)?.keptMs
    if (keptMs !== Number.POSITIVE_INFINITY) return keptMs
    return spans.some(({ removals }) => removals) ? DELETE_RETENTION_MS : undefined
  }

  /** Judges the gap from the sink's position to `end`. */
  #judgeRemovals({ next, spans, coverage, safeMs, trustedUntilMs }: Progress, end: number, keptMs: number) {
    const nowMs = this.#options.clock.now()
    const read = spans.filter(({ offset }) => offset < end)
    const withGap = (read.length > 0 ? read : [{ offset: next, removals: undefined }]).map((span, at, all) => {
      const endsBeforeGap = (all.at(at + 1)?.offset ?? end) <= next
      return { ...span, gapOffset: endsBeforeGap ? undefined : Math.max(span.offset, next) }
    })
    const ageMs = nowMs > trustedUntilMs ? nowMs - safeMs : undefined
    return decideRemovals({ coverage, spans: withGap, ageMs, tombstoneRetentionMs: keptMs }).verdict
  }

  /** `isTransactional` is that of the record at `end`, if there is one. */
  #checkGap(progress: Progress, end: number, isTransactional: boolean | undefined): void {
    const { clock, onLoss, warn } = this.#options
    const { next, start, safeMs, topic, spans } = progress
    const key = topicPartitionKey(progress)

    // A transaction ends with a marker, which takes one offset and is not a record.
    const isRemoved = spans.some(({ gapOffset, removals }) => gapOffset === next && next < (removals?.endOffset ?? 0))
    const isMarker = end === next + 1 && !isRemoved && (progress.isTransactional ?? isTransactional)
    if (isMarker === undefined) {
      if (start !== undefined)
        warn(
          `${key} has lost the offset ${next}. The next record will show whether that was only the end of a transaction`
        )
      return
    }

    const keptMs = this.#findKeptMs(progress)
    const verdict = isMarker || keptMs === undefined ? 'complete' : this.#judgeRemovals(progress, end, keptMs)
    if (!isMarker && start !== undefined) {
      this.#onMissingRecords({
        kind: 'changes',
        topic,
        cause: `${key} has lost the offsets ${next} to ${start - 1} before they were read`
      })
    } else if (verdict !== 'complete') {
      const since = new Date(safeMs).toISOString()
      const cause = `${key} was compacted ahead of the target table, which was last up to date at ${since}. Tombstones are removed after delete.retention.ms, so the table may keep rows that were deleted`
      onLoss({ kind: 'tombstones', topic, cause })
    } else if (!isMarker && !progress.hasGaps && keptMs !== undefined && isFuture(safeMs, clock.now())) {
      warn(
        `${key} was compacted ahead of the target table, whose last update has a timestamp in the future. If the sink was stopped for more than ${keptMs} ms (delete.retention.ms), the table may keep rows that were deleted: read the topic into an empty table`
      )
    }

    progress.hasGaps ||= !isMarker
    progress.next = end
    progress.start = undefined
  }
}

/** A client that may not read the topic's settings assumes no compaction unless it is reported, and logs a warning. */
export async function readTombstoneMs(
  admin: Pick<Admin, 'describeConfigs'>,
  topic: string,
  { warn, signal }: { warn(message: string): void; signal?: AbortSignal | undefined }
): Promise<number> {
  try {
    const names = ['cleanup.policy', 'delete.retention.ms']
    const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name: topic }], { names, signal })).values()
    const [policy, keptMs] = names.map((name) => entries.get(name)?.value)
    return policy?.includes('compact') ? readTopicDurationMs(keptMs, DELETE_RETENTION_MS) : Number.POSITIVE_INFINITY
  } catch (error) {
    const isRefused = error instanceof KafkaError && (!error.retriable || error.code === 'UNKNOWN_TOPIC_OR_PARTITION')
    if (!isRefused || signal?.aborted) throw error
    warn(
      `the settings of ${topic} cannot be read (${error.code}), so compaction is noticed only if the brokers report it`
    )
    return Number.POSITIVE_INFINITY
  }
}
