// The `__transaction_state` partitions that Apache Kafka 4.3.1 left in a log directory: read, written again, and
// carried on.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeRecords, iterateBatches } from '@odradek/protocol'
import { openGoldens } from '@odradek/testkit'
import { type TransactionRecord, transactionRecordSerde } from '../../src/transaction/records.ts'
import { addPartitions, complete, end, type TransactionMetadata } from '../../src/transaction/transaction-metadata.ts'

interface LogRecord {
  readonly key: Buffer
  readonly value: Buffer | null
  readonly record: TransactionRecord
}

function recordsOf(directory: string): LogRecord[] {
  const entries = openGoldens().logDir(directory)
  const logs = entries.filter(({ path }) => path.startsWith('__transaction_state-') && path.endsWith('.log'))
  return logs.flatMap(({ data }) =>
    [...iterateBatches(data)].flatMap((batch) =>
      decodeRecords(batch).map(({ key, value }) => {
        assert.ok(key !== null)
        const record = transactionRecordSerde.decode(key, value)
        assert.ok(record !== undefined)
        return { key, value, record }
      })
    )
  )
}

test('records of Apache Kafka are read, and written to the same bytes', () => {
  const records = recordsOf('clean')
  assert.ok(records.length > 100)
  for (const { key, value, record } of records) {
    const encoded = transactionRecordSerde.encode(record)
    assert.deepEqual([encoded.key, encoded.value], [key, value])
  }
})

test('from each state of Apache Kafka the same request leads to the same next state', () => {
  const states = new Map<string, TransactionMetadata>()
  let steps = 0
  for (const { record } of recordsOf('clean')) {
    const { transactionalId, metadata } = record
    const current = states.get(transactionalId)
    if (metadata === null) states.delete(transactionalId)
    else states.set(transactionalId, metadata)
    if (metadata === null || current === undefined || metadata.state === 'Empty') continue
    const next = stepTo(current, metadata)
    assert.ok(typeof next === 'object')
    assert.deepEqual(ordered(next), ordered(metadata))
    steps++
  }
  assert.ok(steps > 100)
})

/** Apache Kafka takes partitions in the order of a hash set. The last epoch is not in the log. */
function ordered(metadata: TransactionMetadata) {
  const partitions = Array.from(
    metadata.partitions,
    ([topic, indexes]) => [topic, [...indexes].sort((a, b) => a - b)] as const
  )
  return { ...metadata, lastProducerEpoch: -1, partitions: partitions.sort(([a], [b]) => (a < b ? -1 : 1)) }
}

function stepTo(
  current: TransactionMetadata,
  { state, partitions, clientVersion, updatedMs: now }: TransactionMetadata
) {
  const { producerId, producerEpoch } = current
  switch (state) {
    case 'Ongoing':
      return addPartitions(current, { producerId, producerEpoch, partitions, clientVersion, now })
    case 'PrepareCommit':
    case 'PrepareAbort':
      return end(current, { producerId, producerEpoch, isCommit: state === 'PrepareCommit', clientVersion, now })
    default:
      return complete(current, now)
  }
}
