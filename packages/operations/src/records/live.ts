// Follows a topic as it grows.
import { topicPartitionKey } from '@odradek/base'
import type { Clients } from '../cluster/clients.ts'
import type { RecordView } from './contents.ts'
import { createFinder } from './finder.ts'
import { encodeCursor, isolationSettings, type LiveQuery, listPartitions, offsetRanges, parseCursor } from './read.ts'

const LIVE_EVENT_RECORDS = 200
/** A live stream looks for added partitions this often. */
const LIVE_METADATA_MS = 2000
/** A live stream reports a partition whose leader has not responded for this long. */
const LIVE_SILENCE_MS = 3000

export interface LiveEvent {
  readonly id: string
  readonly records: readonly RecordView[]
  /** The partitions that do not respond; set only when they have changed. */
  readonly silent?: readonly number[]
}

/**
 * A consumer waits for a dead broker without an error, so the leaders are asked beside it. The result gives each change
 * once.
 */
function watchLeaders(
  { admin, world }: Clients,
  topic: string
): (partitions: Iterable<number>) => number[] | undefined {
  let [silent, reported]: number[][] = [[], []]
  let dueMs = world.clock.monotonicMs() + LIVE_METADATA_MS
  const ask = async (partitions: readonly number[]): Promise<void> => {
    dueMs = Number.POSITIVE_INFINITY
    const wanted = partitions.map((partition) => ({ topic, partition, spec: 'latest' as const }))
    const found = await admin
      .listOffsets(wanted, { timeoutMs: LIVE_SILENCE_MS })
      .outcomes()
      .catch(() => undefined)
    silent = partitions.filter((partition) => found?.values.has(topicPartitionKey({ topic, partition })) !== true)
    dueMs = world.clock.monotonicMs() + LIVE_METADATA_MS
  }
  return (partitions) => {
    if (world.clock.monotonicMs() >= dueMs) void ask([...partitions])
    if (String(silent) === String(reported)) return undefined
    reported = silent
    return silent
  }
}

/**
 * Events with each record from a position on. The id of an event contains the offset in each partition, so that a
 * client that reconnects misses nothing. Records are fetched as fast as the client reads the events.
 */
export async function* liveRecords(clients: Clients, query: LiveQuery, signal: AbortSignal): AsyncGenerator<LiveEvent> {
  const { openConsumer, decoder } = clients
  const find = createFinder(query, decoder)
  await using consumer = openConsumer({ ...isolationSettings(query), 'metadata.max.age.ms': LIVE_METADATA_MS })
  const given = new Map(parseCursor(query.after))
  const ranges = await offsetRanges(consumer, await listPartitions(consumer, query), query)
  // A partition that the id lacks was added while the client was away, so all its records are new.
  const positions = new Map(
    ranges.map(({ one, first, at }) => [one.partition, given.get(one.partition) ?? (given.size > 0 ? first : at)])
  )
  const assign = (): void => {
    consumer.assign(Array.from(positions.keys(), (partition) => ({ topic: query.topic, partition })))
    for (const [partition, offset] of positions) consumer.seek({ topic: query.topic, partition }, offset)
  }
  assign()
  const silentOf = watchLeaders(clients, query.topic)
  const event = (records: readonly RecordView[]): LiveEvent => ({
    id: encodeCursor(positions),
    records,
    silent: silentOf(positions.keys())
  })
  // The first event gives the client a position for a reconnect.
  yield event([])
  while (!signal.aborted) {
    let records: RecordView[] = []
    for (const record of await consumer.poll({ timeoutMs: LIVE_METADATA_MS, signal }).catch(unlessAborted(signal))) {
      positions.set(record.partition, record.offset + 1)
      const found = find(record)
      // Awaits only records that need it, because a promise for each record would be slow.
      const view = found instanceof Promise ? await found : found
      if (view !== undefined) records.push(view)
      if (records.length < LIVE_EVENT_RECORDS) continue
      yield event(records)
      records = []
    }
    // An event without records keeps the connection open, and detects a client that has disconnected.
    if (signal.aborted) return
    yield event(records)
    if (query.partition !== undefined) continue
    const now = await consumer.partitionsFor(query.topic, { timeoutMs: LIVE_METADATA_MS, signal }).catch(() => [])
    if (now.length <= positions.size) continue
    for (const { partition } of now) positions.set(partition, positions.get(partition) ?? 0)
    assign()
  }
}

const unlessAborted =
  (signal: AbortSignal) =>
  (error: unknown): never[] => {
    if (signal.aborted) return []
    throw error
  }
