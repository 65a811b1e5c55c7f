// The cache of recently read records, which all subscriptions share. A subscription keeps only its position, so a slow
// subscription costs no memory: once its records have been evicted, it fetches them from the broker again.

import { countWhile } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import { type KeyFilter, matchesFilter } from './key-index.ts'
import { type KeySummary, SummaryCache } from './key-summaries.ts'

export interface Position {
  /** The offset of the next record. */
  readonly offset: number
  /** The leader epoch in which this offset was reached, used to detect log truncation. -1 if unknown. */
  readonly epoch: number
}

export interface Entry {
  readonly record: ConsumerRecord
  /** A Latin-1 string, with one character per byte. */
  readonly key: string | undefined
}

/** All records of a partition from the offset `from` up to `to`. */
export interface Span {
  readonly from: number
  to: Position
  readonly entries: Entry[]
  /** The last offset of each key. */
  readonly lastOffsets: Map<string, number>
  weight: number
  readonly atMs: number
  /** All cached spans of the same partition. */
  readonly siblings: Span[]
  readonly summaries: KeySummary[]
}

const OBJECT_BYTES = 300
/** A record is held as bytes, and as the text that its subscriptions share. */
const COPIES = 3
/** A key summary covers records of this weight, about 200 small ones. A replay for one key refetches one such range. */
const SUMMARY_WEIGHT = 128 * 1024

export const toEntry = (record: ConsumerRecord): Entry => ({ record, key: record.rawKey?.toString('latin1') })

/** The first record at or after the offset that passes the filter. */
export function findRecord(
  { entries, lastOffsets }: Span,
  offset: number,
  filter: KeyFilter | undefined
): ConsumerRecord | undefined {
  if (filter?.prefixes.length === 0 && filter.keys.every((key) => (lastOffsets.get(key) ?? -1) < offset))
    return undefined
  for (
    let at = countWhile(entries.length, (index) => entries[index].record.offset < offset);
    at < entries.length;
    at++
  ) {
    if (matchesFilter(filter, entries[at].key)) return entries[at].record
  }
  return undefined
}

export class SpanCache {
  readonly summaries: SummaryCache
  readonly #bytesMax: number
  /** The oldest comes first. */
  readonly #spans = new Set<Span>()
  #weight = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
    this.summaries = new SummaryCache(bytesMax / 2)
  }

  /** Adds a span, or makes it longer. It stays even if it alone exceeds the limit, so that its reader advances. */
  extend(span: Span, entries: readonly Entry[], to: Position): void {
    let added = 0
    if (!this.#spans.has(span)) {
      this.#spans.add(span)
      span.siblings.push(span)
      added += OBJECT_BYTES
    }
    for (const entry of entries) {
      span.entries.push(entry)
      if (entry.key !== undefined) span.lastOffsets.set(entry.key, entry.record.offset)
      added += weigh(entry.record)
    }
    span.to = to
    span.weight += added
    this.#weight += added

    for (const oldest of this.#spans) {
      if (this.#weight <= this.#bytesMax) break
      if (oldest !== span) this.evict(oldest)
    }
  }

  /** Replaces the span with summaries of its keys. */
  evict(span: Span): void {
    const keys = new Set<string>()
    let from = span.from
    let weight = 0
    for (const { key, record } of span.entries) {
      if (key !== undefined) keys.add(key)
      weight += weigh(record)
      if (weight < SUMMARY_WEIGHT) continue

      const to = { offset: record.offset + 1, epoch: record.leaderEpoch ?? -1 }
      this.summaries.add(span.summaries, { from, to }, keys)
      keys.clear()
      from = to.offset
      weight = 0
    }
    if (from < span.to.offset) this.summaries.add(span.summaries, { from, to: span.to }, keys)
    this.drop(span)
  }

  drop(span: Span): void {
    if (!this.#spans.delete(span)) return
    this.#weight -= span.weight
    span.siblings.splice(span.siblings.indexOf(span), 1)
  }
}

function weigh(record: ConsumerRecord): number {
  let bytes = record.serializedKeySize + record.serializedValueSize + 2
  for (const { key, value } of record.headers) bytes += key.length + (value?.length ?? 0) + 10
  return OBJECT_BYTES + COPIES * bytes
}
