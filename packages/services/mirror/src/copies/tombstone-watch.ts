// Detects that compaction has removed tombstones before they were copied, so that the copy keeps deleted keys.
// `decideRemovals` judges each poll. Across a restart it needs the time at which the copy was last up to date, which is
// stored as a note for each partition of a compacted topic.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord, TopicPartition } from '@odradek/client'
import { type Coverage, decideRemovals, FULL_COVERAGE, type TakeSpans, watchRemovals } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import type { Incident } from '../incidents.ts'
import type { Notes } from './notes.ts'

/** The stored time is renewed this often per `delete.retention.ms`, which is hourly by default. */
const NOTES_PER_RETENTION = 24
const NOTE_INTERVAL_MS_MIN = 10_000

interface Progress {
  coverage: Coverage | undefined
  /** No tombstone that the copy still needs is older than this. */
  safeMs: number
  notedMs: number
}

export class TombstoneWatch {
  /** By compacted topic, its `delete.retention.ms`. */
  retentionsMs: ReadonlyMap<string, number> = new Map()
  readonly #clock: World['clock']
  readonly #consumer: Consumer
  readonly #notes: Notes
  readonly #takeSpans: TakeSpans
  readonly #partitions = new Map<string, Progress>()

  constructor({ clock }: World, consumer: Consumer, notes: Notes) {
    this.#clock = clock
    this.#consumer = consumer
    this.#notes = notes
    this.#takeSpans = watchRemovals(consumer)
  }

  /** The partition is copied from its start, so the copy has no value that a removed tombstone deleted. */
  begin(partition: TopicPartition): void {
    const progress = { coverage: FULL_COVERAGE, safeMs: this.#clock.now(), notedMs: Number.NEGATIVE_INFINITY }
    this.#partitions.set(topicPartitionKey(partition), progress)
  }

  /** A position without a note, as Java and earlier releases store it, counts as up to date. */
  async resume(partition: TopicPartition): Promise<void> {
    const note = this.retentionsMs.has(partition.topic) ? await this.#notes.read(partition, 'freshness') : undefined
    const notedMs = note?.safeMs ?? Number.NEGATIVE_INFINITY
    const safeMs = Math.min(note?.safeMs ?? Number.POSITIVE_INFINITY, this.#clock.now())
    this.#partitions.set(topicPartitionKey(partition), { coverage: undefined, safeMs, notedMs })
  }

  /** Call after each poll. The records of a held partition have been read, but are not in the copy. */
  check(records: Iterable<ConsumerRecord>, isHeld: (name: string) => boolean): [TopicPartition, Incident][] {
    const nowMs = this.#clock.now()
    const timestamps = this.#findLastTimestamps(records)
    const incidents: [TopicPartition, Incident][] = []

    for (const { offset: position, ...partition } of this.#consumer.consumedOffsets()) {
      const name = topicPartitionKey(partition)
      const spans = this.#takeSpans(partition)
      const progress = this.#partitions.get(name)
      if (progress === undefined) continue

      const tombstoneRetentionMs = this.retentionsMs.get(partition.topic) ?? Number.POSITIVE_INFINITY
      const ageMs = nowMs - progress.safeMs
      const { verdict, coverage } = decideRemovals({ coverage: progress.coverage, spans, ageMs, tombstoneRetentionMs })
      progress.coverage = coverage
      if (verdict !== 'complete') {
        const from = spans.find(({ gapOffset }) => gapOffset !== undefined)?.gapOffset ?? position
        const offset = Math.max(from, (spans.at(-1)?.removals?.endOffset ?? position) - 1)
        incidents.push([partition, { kind: 'gap', from, offset, atMs: nowMs, isCompacted: true }])
        // The later gaps of this backlog belong to the same loss.
        this.begin(partition)
      } else if (!isHeld(name)) {
        const caughtUpAtMs = nowMs - Math.ceil(this.#consumer.caughtUpAgoMs(partition))
        progress.safeMs = Math.min(nowMs, Math.max(progress.safeMs, caughtUpAtMs, timestamps.get(name) ?? 0))
        this.#noteIfDue(partition, progress, tombstoneRetentionMs)
      }
    }
    return incidents
  }

  #noteIfDue(partition: TopicPartition, progress: Progress, retentionMs: number): void {
    const intervalMs = Math.max(NOTE_INTERVAL_MS_MIN, retentionMs / NOTES_PER_RETENTION)
    if (!Number.isFinite(retentionMs) || Math.abs(progress.safeMs - progress.notedMs) < intervalMs) return
    progress.notedMs = progress.safeMs
    this.#notes.write(partition, { kind: 'freshness', offset: 0, safeMs: progress.safeMs })
  }

  #findLastTimestamps(records: Iterable<ConsumerRecord>): Map<string, number> {
    const timestamps = new Map<string, number>()
    if (this.retentionsMs.size === 0) return timestamps
    for (const record of records) {
      if (this.retentionsMs.has(record.topic)) timestamps.set(topicPartitionKey(record), record.timestamp)
    }
    return timestamps
  }
}
