// A reader of committed records makes two reads: the records, then the aborted transactions. A segment that is deleted
// between the two takes the entries of its aborted transactions with it, so the records that were already read would
// count as committed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, encodeEndTransactionMarker, iterateBatches, type RecordInput } from '@odradek/protocol'
import { deleteOldSegments } from '@odradek/storage'
import { PartitionDelivery } from '../../src/queue/delivery/partition-delivery.ts'
import type { Partition } from '../../src/replica/partition.ts'
import { committed, openPartitions } from '../support/partitions.ts'
import { createTopic, fetchOne, startBroker, valuesOf } from '../support/test-broker.ts'

const NOW = 1_750_000_000_000

/** Appends an aborted transaction, and a committed one in the next segment. */
async function appendTransactions(
  partition: Partition,
  writer: Partition['clientLog'],
  headers: RecordInput['headers']
): Promise<void> {
  for (const [producerId, type] of (['ABORT', 'COMMIT'] as const).entries()) {
    partition.log.roll(NOW)
    const producer = { producerId, producerEpoch: 0, timestamp: NOW }
    const records = encodeBatch({
      ...producer,
      baseSequence: 0,
      isTransactional: true,
      records: [{ value: type, headers }]
    })
    assert.equal(writer.append(records, { origin: 'client', now: NOW }).errorCode, ErrorCode.NONE)
    const marker = encodeEndTransactionMarker({ ...producer, baseOffset: 0, type, coordinatorEpoch: 0 })
    assert.equal(partition.append(marker, { origin: 'coordinator', now: NOW }).errorCode, ErrorCode.NONE)
  }
  await committed(partition, partition.log.logEndOffset)
}

/**
 * The first segment is deleted while the next lookup of aborted transactions waits, as it does for a `.txnindex` file.
 */
function deleteDuringLookup({ log }: Partition): void {
  const lookUp = log.abortedTransactions.bind(log)
  log.abortedTransactions = async (from, to) => {
    log.abortedTransactions = lookUp
    log.advanceLogStartOffset(log.state.segmentEnd(0))
    await deleteOldSegments(log)
    return lookUp(from, to)
  }
}

test('a held record of an aborted transaction is not delivered when its segment is deleted meanwhile', async (t) => {
  await using partitions = await openPartitions()
  const partition = await partitions.open({ leader: 1, leaderEpoch: 0, partitionEpoch: 0, isr: [1], replicas: [1] })
  const { log } = partition
  const deliveryAt = (nowMs: number): PartitionDelivery =>
    new PartitionDelivery({ ...log.node.world, clock: { ...log.node.world.clock, now: () => nowMs } }, partition)
  const early = deliveryAt(NOW)
  // A closed delivery holds records and never lists them, so the next one finds both in the log.
  early.close()
  await appendTransactions(partition, early, [{ key: 'deliverAt', value: String(NOW + 1_000) }])
  const start = log.logEndOffset
  deleteDuringLookup(partition)
  const due = deliveryAt(NOW + 1_000)
  t.after(() => due.close())
  // The delivery appends the list of held records, a control record, and the due records.
  await committed(partition, start + 3)
  const { buffers } = await log.read(start, { maxBytes: 1 << 20 })
  const delivered = iterateBatches(Buffer.concat(buffers)).flatMap((batch) =>
    batch.isControl ? [] : valuesOf(batch.bytes())
  )
  assert.deepEqual(delivered, ['COMMIT'])
  assert.equal(log.state.segments.length, 1)
})

test('a read_committed fetch gets no aborted records when their segment is deleted meanwhile', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'topic')
  const partition = broker.server.replicas.get('topic', 0)!
  await appendTransactions(partition, partition, [])
  deleteDuringLookup(partition)
  const { errorCode, records } = await fetchOne(client, 'topic', 0, { isolationLevel: 1 })
  assert.equal(errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  assert.deepEqual(valuesOf(records), [])
})

test('a read_committed fetch gets no aborted records when their marker is truncated meanwhile', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'topic')
  const partition = broker.server.replicas.get('topic', 0)!
  await appendTransactions(partition, partition, [])
  const { log } = partition
  const lookUp = log.abortedTransactions.bind(log)
  log.abortedTransactions = async (from, to) => {
    log.abortedTransactions = lookUp
    await log.truncateTo(1)
    return lookUp(from, to)
  }
  const { errorCode, records } = await fetchOne(client, 'topic', 0, { isolationLevel: 1 })
  assert.equal(errorCode, ErrorCode.NONE)
  assert.deepEqual(valuesOf(records), [])
})
