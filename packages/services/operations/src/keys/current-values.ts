// The current value of each key of a topic, one page at a time: the latest committed record, unless it is a tombstone.
// Each page reads the whole topic in passes from the newest offsets to the oldest. If the time runs out between two
// passes, keys may be missing, but no value that is shown has been replaced (except in a versioned store).
import { parseExactly, topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import type { Clients, Partition } from '../cluster/clients.ts'
import { type Content, createViewer, PREVIEW_BYTES, type RecordView, toPreview } from '../records/contents.ts'
import { isPlainText } from '../records/guesses.ts'
import { listPartitions, offsetRanges } from '../records/read.ts'
import { type Latest, LatestRecords, type Sibling } from './latest-records.ts'
import { decodeNumber, readWindow, type StoreLayout, type Window, windowLength } from './stores.ts'

export interface KeyQuery {
  readonly topic: string
  readonly partition?: number | undefined
  readonly layout: StoreLayout
  /** Only this key, as a list shows it, and without its window. */
  readonly key?: string | undefined
  /** The `nextId` of the previous page. */
  readonly after?: string | undefined
  readonly limit: number
}

export interface CurrentValue extends RecordView {
  readonly window: Window | undefined
  /** A newer record of the key in another partition, as after partitions were added. */
  readonly newer: Sibling | undefined
}

export interface CurrentValues extends Counts {
  /** In the order of the keys' bytes. */
  readonly values: readonly CurrentValue[]
  readonly nextId: string | undefined
  /** Partitions without a leader, which are skipped. */
  readonly offline: readonly number[]
  /** The number of offsets from the first open transaction on, which are not read. */
  readonly unstable: number
}

interface Counts {
  scanned: number
  keyless: number
  /** The number of records whose key could not be decoded for a lookup. */
  undecoded: number
  /** The number of old offsets that were not read in time. */
  unread: number
}

interface Scan {
  readonly clients: Clients
  readonly consumer: Consumer
  readonly query: KeyQuery
  readonly ranges: readonly { readonly one: Partition; readonly first: number; readonly last: number }[]
  readonly endMs: number
  readonly signal: AbortSignal
}

const SCAN_MS = 30_000
/** The number of offsets that the first pass reads across all partitions. Later passes grow while they stay fast. */
const FIRST_PASS_OFFSETS = 20_000
const FAST_PASS_MS = 1000
/** Yields to other requests after this time. */
const SLICE_MS = 20

export async function readCurrentValues(
  clients: Clients,
  query: KeyQuery,
  signal: AbortSignal
): Promise<CurrentValues> {
  const { clock } = clients.world
  await using consumer = clients.openConsumer({ 'isolation.level': 'read_committed', 'max.poll.records': 5000 })
  const all = await listPartitions(consumer, query)
  const online = all.filter(({ isOnline }) => isOnline)
  // These are read first, so that records which arrive in between do not count as unstable.
  const highWatermarks = await clients.metadata.endOffsets(online)
  const ranges = await offsetRanges(consumer, online, { from: 'oldest' })
  const scan = { clients, consumer, query, ranges, endMs: clock.monotonicMs() + SCAN_MS, signal }

  let after: string | undefined = Buffer.from(query.after ?? '', 'base64url').toString('latin1')
  let found: ReturnType<LatestRecords['list']>
  let counts: Counts
  // Tombstones alone may fill the memory. The next keys are then read, if that can finish in time.
  for (;;) {
    const startMs = clock.monotonicMs()
    const latest: LatestRecords = new LatestRecords({ after, isVersioned: query.layout.kind === 'versioned' })
    counts = await fill(scan, latest)
    found = latest.list()
    after = found.length > query.limit ? found[query.limit - 1].id : latest.ceiling
    const hasTime = 2 * (clock.monotonicMs() - startMs) < scan.endMs - clock.monotonicMs()
    if (found.length > 0 || after === undefined || !hasTime) break
  }

  const view = createEntryViewer(clients, query)
  const values: CurrentValue[] = []
  for (const one of found.slice(0, query.limit)) {
    values.push({
      ...toPreview(await view(one, PREVIEW_BYTES)),
      window: readWindow(query.layout, one.rawKey),
      newer: one.newer
    })
  }
  const unstable = ranges.map(({ one, last }) => Math.max(0, (highWatermarks.get(topicPartitionKey(one)) ?? 0) - last))
  return {
    ...counts,
    values,
    nextId: after && Buffer.from(after, 'latin1').toString('base64url'),
    offline: all.filter(({ isOnline }) => !isOnline).map(({ partition }) => partition),
    unstable: unstable.reduce((sum, count) => sum + count, 0)
  }
}

async function fill(scan: Scan, latest: LatestRecords): Promise<Counts> {
  const { clock, timers } = scan.clients.world
  const counts = { scanned: 0, keyless: 0, undecoded: 0, unread: 0 }
  const isWanted = createKeyTest(scan, counts)
  let sliceEndMs = clock.monotonicMs() + SLICE_MS
  for await (const records of readBackwards(scan, counts)) {
    for (const record of records) {
      if (++counts.scanned % 256 === 0 && clock.monotonicMs() >= sliceEndMs) {
        await new Promise<void>((resolve) => timers.defer(resolve))
        scan.signal.throwIfAborted()
        sliceEndMs = clock.monotonicMs() + SLICE_MS
      }

      const key = record.rawKey
      if (key === null) {
        counts.keyless++
        continue
      }
      const matches = isWanted(key, record)
      // Awaits only keys that need it, because a promise for each record would be slow.
      if (matches instanceof Promise ? await matches : matches) latest.add(key, record)
    }
  }
  return counts
}

async function* readBackwards(
  { clients, consumer, ranges, endMs, signal }: Scan,
  counts: Pick<Counts, 'unread'>
): AsyncGenerator<ConsumerRecord[]> {
  const { clock } = clients.world
  let left = ranges
  let depth = Math.ceil(FIRST_PASS_OFFSETS / Math.max(1, ranges.length))
  do {
    const startMs = clock.monotonicMs()
    const pass = left.map(({ one, first, last }) => ({
      ...one,
      first,
      start: Math.max(first, last - depth),
      end: last
    }))
    yield* readRanges(consumer, pass, { signal })

    left = pass
      .filter(({ first, start }) => start > first)
      .map(({ topic, partition, first, start }) => ({ one: { topic, partition }, first, last: start }))
    if (clock.monotonicMs() - startMs < FAST_PASS_MS) depth *= 4
  } while (left.length > 0 && clock.monotonicMs() < endMs)
  counts.unread = left.reduce((sum, { first, last }) => sum + last - first, 0)
}

function createKeyTest(
  { clients, query }: Scan,
  counts: Pick<Counts, 'undecoded'>
): (key: Buffer, record: ConsumerRecord) => boolean | Promise<boolean> {
  const { key: typed, layout } = query
  if (typed === undefined) return () => true

  // A string needs no quotes, and the white space of JSON does not count. A pasted key may have stray spaces.
  const forms = new Set([typed, typed.trim()].flatMap((text) => [text, JSON.stringify(text), compactJson(text)]))
  const view = createEntryViewer(clients, query)
  const isShown = ({ key }: RecordView): boolean => {
    const matches = [key?.decoded?.text, key?.text, key?.base64].some((text) => text !== undefined && forms.has(text))
    if (!matches && key?.problem !== undefined) counts.undecoded++
    return matches
  }
  return (rawKey, record) => {
    const key = rawKey.subarray(0, rawKey.length - windowLength(layout, rawKey))
    const number = decodeNumber(layout.keyFormat, key)
    if (number !== undefined) return forms.has(number.text)

    const schemaId = record.header('__key_schema_id')
    if (!schemaId && isPlainText(key)) return forms.has(key.toString())
    const headers = schemaId ? [{ key: '__key_schema_id', value: schemaId }] : []
    const shown = view({ partition: 0, offset: 0, timestamp: 0, rawKey, rawValue: null, headers })
    return shown instanceof Promise ? shown.then(isShown) : isShown(shown)
  }
}

function compactJson(text: string): string {
  try {
    return /^\s*[[{]/.test(text) ? JSON.stringify(parseExactly(text)) : text
  } catch {
    return text
  }
}

/** Shows a key without its window. The formats of a store take precedence over guesses. */
function createEntryViewer({ decoder }: Clients, { topic, layout }: KeyQuery) {
  const view = createViewer(topic, decoder)
  const asNumber = (content: Content | null, format: string | undefined, bytes: Buffer | null): Content | null => {
    const decoded = bytes && decodeNumber(format, bytes)
    return content && decoded ? { ...content, decoded, problem: undefined } : content
  }
  return (entry: Omit<Latest, 'id'>, bytesMax?: number): RecordView | Promise<RecordView> => {
    const rawKey = entry.rawKey.subarray(0, entry.rawKey.length - windowLength(layout, entry.rawKey))
    const header = (name: string) => entry.headers.find(({ key }) => key === name)?.value
    const withFormats = (shown: RecordView): RecordView => ({
      ...shown,
      key: asNumber(shown.key, layout.keyFormat, rawKey),
      value: asNumber(shown.value, layout.valueFormat, entry.rawValue)
    })
    const shown = view({ ...entry, rawKey, header } as unknown as ConsumerRecord, bytesMax)
    return shown instanceof Promise ? shown.then(withFormats) : withFormats(shown)
  }
}
