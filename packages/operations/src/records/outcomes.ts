// Determines how the transactions of records ended. A fetch reports aborted transactions only with `read_committed`,
// so the offsets are read again at that level: a record that is missing there was aborted.
import { topicPartitionKey } from '@odradek/base'
import type { Consumer } from '@odradek/client'
import { BRIEFLY, type Clients, type Partition } from '../cluster/clients.ts'
import type { RecordView } from './contents.ts'

/** A poll that only skips aborted records does not return before its timeout. */
const POLL_MS = 10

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
    for (const [partition, own] of Map.groupBy(unknown, (record) => record.partition)) {
      const waiting = own.toSorted((a, b) => a.offset - b.offset)
      for await (const [record, outcome] of readOutcomes(consumer, { topic, partition }, { waiting, isLate, signal })) {
        outcomes.set(record, outcome)
      }
    }
  } catch {
    // The records are still worth showing, with their outcome marked as unknown.
    signal.throwIfAborted()
  }
  return records.map((record) => (outcomes.has(record) ? { ...record, transaction: outcomes.get(record) } : record))
}

async function* readOutcomes(
  consumer: Consumer,
  one: Partition,
  { waiting, isLate, signal }: { waiting: readonly RecordView[]; isLate: () => boolean; signal: AbortSignal }
): AsyncGenerator<[RecordView, RecordView['transaction']]> {
  if (isLate()) return
  const lastStableOffset = (await consumer.endOffsets([one], { ...BRIEFLY, signal })).get(topicPartitionKey(one)) ?? 0
  consumer.assign([one])

  let position = -1
  let committed = new Set<number>()
  for (const record of waiting) {
    if (record.offset >= lastStableOffset) {
      yield [record, 'pending']
      continue
    }

    if (position < record.offset) consumer.seek(one, record.offset)
    while (position <= record.offset) {
      if (isLate()) return
      committed = new Set(Array.from(await consumer.poll({ timeoutMs: POLL_MS, signal }), ({ offset }) => offset))
      position = await consumer.position(one)
    }
    yield [record, committed.has(record.offset) ? 'committed' : 'aborted']
  }
}
