// Reads one page of a topic's records: the newest records, or the records from a position onwards. The id of the next
// page lets a client page through the whole topic. A search runs for a limited time, and reports how much remains.
import type { Consumer } from '@odradek/client'
import { type ReadRange, readRanges } from '@odradek/client/internal'
import type { Clients } from '../cluster/clients.ts'
import type { RecordView } from './contents.ts'
import { compileFilter } from './filter.ts'
import { createFinder } from './finder.ts'
import { withOutcomes } from './outcomes.ts'
import { encodeCursor, isolationSettings, type LiveQuery, listPartitions, offsetRanges, parseCursor } from './read.ts'
import { addUndecoded, type Undecoded } from './undecoded.ts'

export interface RecordQuery extends LiveQuery {
  readonly limit: number
}

export interface FoundRecords {
  /** The newest first if requested, otherwise the oldest. */
  readonly records: readonly RecordView[]
  /** The number of records examined, without those that the next page reads again. */
  readonly scanned: number
  /** The number of unexamined offsets in the reading direction. */
  readonly remaining: number
  /** True if the topic has more records in the reading direction. */
  readonly hasMore: boolean
  /** With `hasMore`, the value of `after` that reads them. */
  readonly nextId: string | undefined
  /** The id of an event at the end of the topic, from which a live stream continues without a gap. */
  readonly endId: string
  /** Partitions without a leader, which are skipped. */
  readonly offline: readonly number[]
  /** The records of this page's range that the search could not check. */
  readonly undecoded?: Undecoded | undefined
}

/** The number of offsets that the first pass reads across all partitions. Later passes grow while they stay fast. */
const FIRST_PASS_OFFSETS = 20_000
const FAST_PASS_MS = 150
/** A search starts no new pass after this time. */
const SEARCH_MS = 1000
const PAGE_MS = 10_000
/** Yields to other requests after this time. */
const SLICE_MS = 20

/** The offset range of a partition that one pass reads. */
interface Window extends Required<ReadRange> {
  /** The first and the last offset of the partition. */
  readonly first: number
  readonly last: number
  /** The records that match the search, in offset order. */
  readonly found: RecordView[]
  /** The number of records read. */
  count: number
  /** For the offset of each match, the value of `count` when it was read. */
  readonly ranks: Map<number, number>
  /** The offsets of the records that the search could not check, by reason. */
  readonly undecoded: Map<string, number[]>
}

interface ReadContext {
  readonly clients: Clients
  readonly consumer: Consumer
  readonly query: RecordQuery
  readonly signal: AbortSignal
}

export async function readRecords(clients: Clients, query: RecordQuery, signal: AbortSignal): Promise<FoundRecords> {
  const { clock } = clients.world
  // An invalid search is refused even if the topic is empty.
  compileFilter(query.search)
  await using consumer = clients.openConsumer({ ...isolationSettings(query), 'max.poll.records': 5000 })
  const all = await listPartitions(consumer, query)
  const ranges = await offsetRanges(
    consumer,
    all.filter(({ isOnline }) => isOnline),
    query
  )
  const isNewest = query.from === 'newest'
  const next = new Map([...parseCursor(query.after), ...ranges.map(({ one, at }) => [one.partition, at] as const)])
  const left = (): number =>
    ranges.reduce(
      (sum, { one, first, last }) => sum + Math.abs((next.get(one.partition) as number) - (isNewest ? first : last)),
      0
    )
  const records: RecordView[] = []
  let scanned = 0
  let undecoded: Undecoded | undefined
  let depth = Math.max(
    1,
    Math.min(Math.floor(FIRST_PASS_OFFSETS / all.length), query.search === undefined ? query.limit : FIRST_PASS_OFFSETS)
  )
  // Transaction markers and compaction leave offsets without records, so even a page without a search may need several
  // passes.
  for (
    const endMs = clock.monotonicMs() + (query.search === undefined ? PAGE_MS : SEARCH_MS);
    left() > 0 && records.length < query.limit;
  ) {
    const startMs = clock.monotonicMs()
    const windows = ranges.map(({ one, first, last }): Window => {
      const at = next.get(one.partition) as number
      const [start, end] = isNewest ? [Math.max(first, at - depth), at] : [at, Math.min(last, at + depth)]
      return { ...one, start, end, first, last, found: [], count: 0, ranks: new Map(), undecoded: new Map() }
    })
    await fill({ clients, consumer, query, signal }, windows)
    records.push(...takeInOrder(windows, { ...query, limit: query.limit - records.length }))
    for (const window of windows) {
      next.set(window.partition, nextOffset(window, isNewest))
      scanned += countFinished(window, isNewest)
    }
    undecoded = windows.flatMap((window) => listUndecoded(window, isNewest)).reduce(addUndecoded, undecoded)
    if (clock.monotonicMs() >= endMs) break
    if (clock.monotonicMs() - startMs < FAST_PASS_MS) depth *= 4
  }
  const remaining = left()
  return {
    records: await withOutcomes(clients, { topic: query.topic, records }, signal),
    scanned,
    remaining,
    hasMore: remaining > 0,
    nextId: remaining > 0 ? encodeCursor(next) : undefined,
    endId: encodeCursor(ranges.map(({ one, last }) => [one.partition, last])),
    offline: all.filter(({ isOnline }) => !isOnline).map(({ partition }) => partition),
    ...(undecoded && { undecoded })
  }
}

/** The offset at which the next pass continues, after the page has taken its records from the window. */
function nextOffset({ start, end, found }: Window, isNewest: boolean): number {
  if (isNewest) return found.length === 0 ? start : (found.at(-1) as RecordView).offset + 1
  return found.length === 0 ? end : found[0].offset
}

/** The number of records in the window that the next pass does not read again. */
function countFinished({ found, count, ranks }: Window, isNewest: boolean): number {
  if (found.length === 0) return count
  const rank = ranks.get((found.at(isNewest ? -1 : 0) as RecordView).offset) as number
  return isNewest ? count - rank : rank - 1
}

/** Omits the offsets that the next pass reads again, so that each record is counted once. */
function listUndecoded(window: Window, isNewest: boolean): Undecoded[] {
  const next = nextOffset(window, isNewest)
  return Array.from(window.undecoded, ([reason, offsets]) => ({
    count: offsets.filter((offset) => offset >= next === isNewest).length,
    reason
  })).filter(({ count }) => count > 0)
}

/** Reads the windows. Each keeps one record more than a page can take. */
async function fill({ clients, consumer, query, signal }: ReadContext, windows: readonly Window[]): Promise<void> {
  const { clock, timers } = clients.world
  const byPartition = new Map(windows.map((window) => [window.partition, window]))
  const find = createFinder(query, clients.decoder, (reason, { partition, offset }) => {
    const { undecoded } = byPartition.get(partition) as Window
    if (undecoded.get(reason)?.push(offset) === undefined) undecoded.set(reason, [offset])
  })
  const transaction = query.isCommittedOnly ? 'committed' : 'unknown'
  let scanned = 0
  let sliceEndMs = clock.monotonicMs() + SLICE_MS
  for await (const records of readRanges(consumer, windows, { signal })) {
    for (const record of records) {
      const window = byPartition.get(record.partition) as Window
      if (record.offset >= window.end) continue
      scanned++
      window.count++
      const found = find(record)
      // Awaits only records that need it, because a promise for each record would be slow.
      const view = found instanceof Promise ? await found : found
      if (view !== undefined) window.ranks.set(record.offset, window.count)
      if (
        view !== undefined &&
        window.found.push(record.isTransactional ? { ...view, transaction } : view) > query.limit
      ) {
        if (query.from !== 'newest') window.end = record.offset + 1
        else if (window.found.length > query.limit + 1) window.ranks.delete((window.found.shift() as RecordView).offset)
      }
      if ((scanned % 256 !== 0 && record.serializedValueSize < 4096) || clock.monotonicMs() < sliceEndMs) continue
      await new Promise<void>((resolve) => timers.defer(resolve))
      signal.throwIfAborted()
      sliceEndMs = clock.monotonicMs() + SLICE_MS
    }
  }
}

/**
 * Merges records from the windows by timestamp. The order within each partition is preserved, so that one offset per
 * partition is enough to resume.
 */
function takeInOrder(windows: readonly Window[], { from, limit, search }: RecordQuery): RecordView[] {
  const isNewest = from === 'newest'
  const head = ({ found }: Window): RecordView => found.at(isNewest ? -1 : 0) as RecordView
  const isBefore = (a: RecordView, b: RecordView): boolean =>
    (isNewest ? -1 : 1) * (a.timestamp - b.timestamp || a.partition - b.partition) < 0
  const isPartial = ({ start, end, first, last }: Window): boolean => (isNewest ? start > first : end < last)
  const records: RecordView[] = []
  while (records.length < limit) {
    // The unread records of a partition may come before those of all others.
    if (search === undefined && windows.some((window) => window.found.length === 0 && isPartial(window))) break
    const left = windows.filter(({ found }) => found.length > 0)
    if (left.length === 0) break
    const { found } = left.reduce((best, one) => (isBefore(head(one), head(best)) ? one : best))
    records.push((isNewest ? found.pop() : found.shift()) as RecordView)
  }
  return records
}
