import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { encodeBatch, RecordBatch, TransactionLogValue } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import { takeCut } from '../../src/backup/cut.ts'
import type { PartitionCopy } from '../../src/backup/partition-copy.ts'
import type { Job } from '../../src/job.ts'

const VERSION = Buffer.alloc(2)
const PREPARE_COMMIT = 2
const COMPLETE_COMMIT = 4

function encodeState(transactionStatus: number, more: Partial<TransactionLogValue> = {}): RecordBatch {
  const value = Buffer.concat([VERSION, TransactionLogValue.encode({ ...more, transactionStatus }, 0)])
  return new RecordBatch(encodeBatch({ baseOffset: 0, records: [{ key: VERSION, value }] }), 0)
}

/** Every log grows by one record with each request. Until `markerOffset`, a transaction is committing in all of them. */
async function cutGrowingLogs(topics: string[], markerOffset = 0) {
  let endOffset = 0
  const listOffsets = (queries: { topic: string }[], { isolationLevel }: { isolationLevel?: string }) => {
    endOffset++
    const offset = isolationLevel === 'read_committed' && endOffset <= markerOffset ? 0 : endOffset
    return { outcomes: () => ({ values: new Map(queries.map(({ topic }) => [topic, { offset }])) }) }
  }
  const read = () => [{ batches: [encodeState(endOffset <= markerOffset ? PREPARE_COMMIT : COMPLETE_COMMIT)] }]
  const job = partial<Job>({ admin: { listOffsets }, cluster: { world: createNodeWorld({ logLevel: 'OFF' }) } })
  const copies = topics.map((topic) =>
    partial<PartitionCopy>({
      source: { key: topic, name: { topic }, listed: {}, noteEpoch() {}, read, listOffset: () => ++endOffset },
      unlessUnavailable: (work: () => unknown) => work()
    })
  )

  await takeCut(job, copies, { mayReadTransactions: topics.includes(TRANSACTION_STATE_TOPIC) })
  return copies.map(({ source }) => source.listed)
}

test('a cut lists groups before records, and decisions after markers', async () => {
  const topics = ['orders', GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC]
  const [orders, groups, shares, transactions] = await cutGrowingLogs(topics)
  assert.ok(orders.start < orders.cut && orders.cut < orders.end, 'the cut lies between the start and the end')
  assert.ok(groups.cut < orders.cut && shares.cut < orders.cut, 'no group is ahead of the records')
  assert.ok(transactions.end > orders.end, 'each marker has its decision')
})

test('a cut waits for the markers of a commit, even without the transaction logs', async () => {
  const markerOffset = 7
  for (const topics of [['orders', TRANSACTION_STATE_TOPIC], ['orders']]) {
    const [orders] = await cutGrowingLogs(topics, markerOffset)
    assert.ok(orders.cut < markerOffset && markerOffset < orders.end, 'the backup contains the marker')
  }
})

test('a partition fails if the marker of a commit never arrives, or if its producers are unknown', async () => {
  const topics = ['marked', 'unmarked', 'unknown']
  const transactionPartitions = topics.map((topic) => ({ topic, partitionIds: [0] }))
  const batches = [encodeState(PREPARE_COMMIT, { producerId: 7, transactionPartitions })]
  const read = () => [{ batches }]
  const copies = [...topics, 'unrelated', TRANSACTION_STATE_TOPIC].map((topic) =>
    partial<PartitionCopy>({
      source: { key: `${topic}-0`, name: { topic }, listed: {}, noteEpoch() {}, read, listOffset: () => 1 },
      unlessUnavailable: (work: () => unknown) => work()
    })
  )

  const respondWith = (entries: [string, object][]) => () => ({ outcomes: () => ({ values: new Map(entries) }) })
  const admin = {
    listOffsets: respondWith(copies.map(({ source }) => [source.key, { offset: 1 }])),
    describeProducers: respondWith([
      ['marked-0', [{ producerId: 6, currentTransactionStartOffset: 0 }, { producerId: 7 }]],
      ['unmarked-0', [{ producerId: 7, currentTransactionStartOffset: 0 }]]
    ])
  }
  await simulate({ seed: 1 }, async (sim) => {
    await sim.complete(takeCut(partial<Job>({ admin, cluster: { world: sim.node('backup').world } }), copies, {}))
  })

  const failed = copies.filter(({ failure }) => failure !== undefined).map(({ source }) => source.name.topic)
  assert.deepEqual(failed, ['unmarked', 'unknown'])
})
