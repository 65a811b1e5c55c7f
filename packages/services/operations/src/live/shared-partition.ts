// The state that the subscriptions of one partition share: the shared reader's position, the cached records, and the
// positions that are known to be in the log.
import type { ConsumerRecord } from '@odradek/client'
import type { KeyFilter } from './key-index.ts'
import { findSummary, type KeySummary } from './key-summaries.ts'
import { type Entry, findRecord, type Position, type Span, type SpanCache } from './spans.ts'

/** A span stops growing at this weight, so that the cache can evict old records separately from new ones. */
const SPAN_BYTES = 256 * 1024
/** A record that compaction has removed can be served from the cache for this long. */
const SPAN_AGE_MS = 60_000

export class SharedPartition {
  /** The position of the shared reader; undefined until the leader has reported the end. */
  end: Position | undefined
  /** The leader has not responded to the last request. */
  isSilent = false
  /** The highest epoch that a leader has reported as its own. */
  leaderEpoch = -1
  /** The log start offset that a leader has last reported. */
  startOffset = 0
  readonly #cache: SpanCache
  readonly #spans: Span[] = []
  readonly #summaries: KeySummary[] = []
  /** The highest offset that each leader epoch is known to have reached. */
  readonly #epochEnds = new Map<number, number>()

  constructor(cache: SpanCache) {
    this.#cache = cache
  }

  /** Advances without I/O: to the next record that passes the filter, or else as far as the cached data reaches. */
  scan(start: Position, filter: KeyFilter | undefined): { position: Position; record?: ConsumerRecord } {
    for (let position = start; ;) {
      const span = this.#findSpan(position.offset)
      const record = span && findRecord(span, position.offset, filter)
      if (record !== undefined) return { position, record }

      const skipped = span ?? this.#findSkippable(position.offset, filter)
      if (skipped === undefined) return { position }
      position = skipped.to
    }
  }

  /** True if the summaries show that the filter needs only the short range at this offset, and not the next one. */
  isIsolatedMatch(offset: number, filter: KeyFilter | undefined): boolean {
    const summary = findSummary(this.#summaries, offset)
    if (filter === undefined || summary === undefined) return false
    return !findSummary(this.#summaries, summary.to.offset)?.mayMatch(filter)
  }

  #findSkippable(offset: number, filter: KeyFilter | undefined): KeySummary | undefined {
    const summary = findSummary(this.#summaries, offset)
    return filter === undefined || summary?.mayMatch(filter) ? undefined : summary
  }

  #findSpan(offset: number): Span | undefined {
    return this.#spans.findLast(({ from, to }) => from <= offset && offset < to.offset)
  }

  /**
   * False if only the leader can confirm that the position is still in the log. That includes any position in an epoch
   * that the shared reader has not reached, because the cache may contain records that the newer leader has lost.
   */
  isConfirmed({ offset, epoch }: Position): boolean {
    const reachedEpoch = this.end?.epoch ?? -1
    const isOfLaterLeader = reachedEpoch >= 0 && epoch > reachedEpoch
    return !isOfLaterLeader && offset >= 0 && offset <= (this.#epochEnds.get(epoch) ?? 0)
  }

  /** True if the position needs no replay: it is known, and its records are cached or still to come. */
  canServe(position: Position, filter: KeyFilter | undefined): boolean {
    const { offset } = position
    if (!this.isConfirmed(position)) return false
    return (
      offset >= (this.end?.offset ?? 0) || (this.#findSpan(offset) ?? this.#findSkippable(offset, filter)) !== undefined
    )
  }

  /**
   * Confirms a position that a leader has just reported, but only in the shared reader's epoch. Under another leader,
   * the log may have been truncated in between.
   */
  confirmListed(position: Position): void {
    if (position.epoch === this.end?.epoch) this.confirm(position)
  }

  confirm({ offset, epoch }: Position): void {
    for (const each of [epoch, -1]) this.#epochEnds.set(each, Math.max(offset, this.#epochEnds.get(each) ?? 0))
  }

  /** Caches the records that were read from the offset `from` up to `to`. */
  store(from: number, entries: readonly Entry[], to: Position, nowMs: number): void {
    const last = this.#spans.at(-1)
    const continues = last?.to.offset === from && last.weight < SPAN_BYTES && nowMs - last.atMs < SPAN_AGE_MS / 4
    const span = continues
      ? last
      : {
          from,
          to,
          entries: [],
          lastOffsets: new Map(),
          weight: 0,
          atMs: nowMs,
          siblings: this.#spans,
          summaries: this.#summaries
        }
    this.#cache.extend(span, entries, to)
    this.confirm(to)
  }

  evictOldSpans(nowMs: number): void {
    for (const span of this.#spans.filter(({ atMs }) => nowMs - atMs > SPAN_AGE_MS)) this.#cache.evict(span)
  }

  get hasSpans(): boolean {
    return this.#spans.length > 0
  }

  /** A span that reaches beyond the offset is evicted too. A replay fetches the rest again. */
  evictBefore(offset: number): void {
    for (const span of this.#spans.filter(({ from }) => from < offset)) this.#cache.evict(span)
  }

  clear(): void {
    for (const span of [...this.#spans]) this.#cache.drop(span)
    this.#cache.summaries.clear(this.#summaries)
  }
}
