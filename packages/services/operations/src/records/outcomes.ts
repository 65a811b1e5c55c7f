// Determines how the transactions of records ended. A fetch reports aborted transactions only with `read_committed`,
// so the offsets are read again at that level: a record that is missing there was aborted.
import { topicPartitionKey } from '@odradek/base'
import type { Consumer } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import { BRIEFLY } from '../briefly.ts'
import type { Clients } from '../cluster/clients.ts'
import type { RecordView } from './contents.ts'

/** Replaces the outcome `unknown`, which a view of a transactional record starts with. It stays if the read fails. */
export async function withOutcomes(
  { openConsumer, world }: Pick<Clients, 'openConsumer' | 'world'>,
  { topic, records }: { topic: string; records: readonly RecordView[] },
  signal: AbortSignal
): Promise<readonly RecordView[]> {
  const unknown = records.filter(({ transaction }) => transaction === 'unknown')
  if (unknown.length === 0) return records

  const outcomes = new Map<RecordView, RecordView['transaction']>()
  const endMs = world.clock.monotonicMs() + BRIEFLY.timeoutMs
  const isLate = () => world.clock.monotonicMs() > endMs
  await using consumer = openConsumer({ 'isolation.level': 'read_committed', 'auto.offset.reset': 'none' })
  try {
    for await (const [record, outcome] of readOutcomes(consumer, { topic, records: unknown, isLate, signal })) {
      outcomes.set(record, outcome)
    }
  } catch {
    // The records are still worth showing, with their outcome marked as unknown.
    signal.throwIfAborted()
  }
  return records.map((record) => (outcomes.has(record) ? { ...record, transaction: outcomes.get(record) } : record))
}

interface Lookup {
  readonly topic: string
  readonly records: readonly RecordView[]
  readonly isLate: () => boolean
  readonly signal: AbortSignal
}

/** Reads all partitions together, because each new assignment would wait for the previous fetch. */
async function* readOutcomes(
  consumer: Consumer,
  { topic, records, isLate, signal }: Lookup
): AsyncGenerator<[RecordView, RecordView['transaction']]> {
  const partitions = Array.from(new Set(records.map(({ partition }) => partition)), (partition) => ({
    topic,
    partition
  }))
  const lastStableOffsets = await consumer.endOffsets(partitions, { ...BRIEFLY, signal })
  const isStable = ({ partition, offset }: RecordView) =>
    offset < (lastStableOffsets.get(topicPartitionKey({ topic, partition })) ?? 0)
  for (const record of records.filter((record) => !isStable(record))) yield [record, 'pending']

  const stable = records.filter(isStable).sort((a, b) => a.offset - b.offset)
  const waiting = Map.groupBy(stable, ({ partition }) => partition)
  const ranges = Array.from(waiting, ([partition, own]) => ({
    topic,
    partition,
    start: own[0].offset,
    end: own[own.length - 1].offset + 1
  }))

  for await (const polled of readRanges(consumer, ranges, { ...BRIEFLY, signal })) {
    const committed = new Set(polled.map(recordKey))
    for (const [partition, own] of waiting) {
      const one = { topic, partition }
      const position = await consumer.position(one)
      const passed = own.splice(0, own.findLastIndex(({ offset }) => offset < position) + 1)
      for (const record of passed) yield [record, committed.has(recordKey(record)) ? 'committed' : 'aborted']

      if (own.length > 0 && position < own[0].offset) consumer.seek(one, own[0].offset)
    }
    if (isLate()) return
  }
}

const recordKey = ({ partition, offset }: Pick<RecordView, 'partition' | 'offset'>): string => `${partition}:${offset}`
