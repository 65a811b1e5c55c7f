// Consume, transform, produce: each record has one result, whatever happens to a transaction.
import assert from 'node:assert/strict'
import { ErrorCode, TxnOffsetCommitRequest, TxnOffsetCommitResponse } from '@odradek/protocol'
import type { ConsumeTransactionOptions } from '../../../src/consumer/run/transactional-work.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const IN_0 = { topic: 'in', partition: 0 }
const IN_1 = { topic: 'in', partition: 1 }
/** Longer than two attempts to read the offsets of the group. */
const OUTAGE_MS = 25_000

const scenario = scenariosOn({ topics: { in: 2, out: 1 } })

/** A member of the group `g` that copies the values of `in` to `out`, after two records are in the first partition. */
async function start(application: Application) {
  const { kafka } = application
  await application.fill(IN_0, 2)
  const consumer = kafka.consumer({ groupId: 'g', enableAutoCommit: false, autoOffsetReset: 'earliest' })
  consumer.subscribe(['in'])

  /** The values that the function has got, also in transactions that failed. */
  const seen: string[] = []
  const copy = (options: ConsumeTransactionOptions = {}, afterSend: () => unknown = () => {}) =>
    kafka.transaction(
      consumer,
      async ({ records, send }) => {
        for (const { rawValue } of records) {
          seen.push(String(rawValue))
          await send('out', { value: rawValue })
        }
        await afterSend()
      },
      { transactionalId: 'x', timeoutMs: 10_000, ...options }
    )
  const results = () => application.cluster.sleep(200).then(() => application.cluster.values('out'))
  return { consumer, seen, copy, results }
}

scenario('a transaction whose function or commit fails is repeated from its start', async (application) => {
  const { copy, results } = await start(application)
  const failure = Object.assign(new Error('of the function'), { retriable: true })
  await assert.rejects(
    copy({}, () => Promise.reject(failure)),
    failure,
    'only errors of Kafka are retried'
  )

  application.cluster.inject('EndTxn', { error: 'TRANSACTION_ABORTABLE', times: 1 })
  await assert.rejects(copy({ retries: 0 }), { code: 'TRANSACTION_ABORTABLE' })
  assert.deepEqual(await results(), [])

  assert.equal(await copy(), 2)
  assert.deepEqual(await results(), ['v0', 'v1'])
  assert.equal(await application.committed(IN_0), 2)
})

for (const retries of [0, 3]) {
  scenario(
    `a commit without a response is not repeated while its coordinator is away, with ${retries} retries`,
    async (application) => {
      const { cluster } = application
      const { copy, seen, results } = await start(application)
      const faults: Disposable[] = []
      const startOutage = () =>
        faults.push(
          cluster.inject('EndTxn', { close: 'after' }),
          cluster.inject('OffsetFetch', { error: 'COORDINATOR_NOT_AVAILABLE' })
        )
      await assert.rejects(copy({ retries }, startOutage), /may be committed|TIMED_OUT/)

      void cluster.sleep(OUTAGE_MS).then(() => faults.map((fault) => fault[Symbol.dispose]()))

      await application.fill(IN_0, 1, 'w')
      while (!seen.includes('w0')) await copy({ retries }).catch(() => {})

      assert.deepEqual(seen, ['v0', 'v1', 'w0'])
      assert.deepEqual(await results(), seen)
    }
  )
}

scenario('a rebalance or an abort is retried as often as allowed, by the same producer', async (application) => {
  const { cluster } = application
  const { copy, seen, results } = await start(application)
  const codes = [
    'ILLEGAL_GENERATION',
    'UNKNOWN_MEMBER_ID',
    'STALE_MEMBER_EPOCH',
    'FENCED_MEMBER_EPOCH',
    'REBALANCE_IN_PROGRESS',
    'TRANSACTION_ABORTABLE'
  ] as const
  for (const code of codes) {
    const refusal = application.wire.rewrite(TxnOffsetCommitResponse, () => ({
      topics: [{ name: 'in', partitions: [{ partitionIndex: 0, errorCode: ErrorCode[code] }] }]
    }))
    seen.length = 0
    await assert.rejects(copy({ retries: 1 }), { code: code === 'STALE_MEMBER_EPOCH' ? 'ILLEGAL_GENERATION' : code })
    assert.deepEqual(seen, ['v0', 'v1', 'v0', 'v1'], code)
    refusal.remove()
  }

  const producers = cluster.inject('InitProducerId', {})
  cluster.inject('TxnOffsetCommit', { error: 'ILLEGAL_GENERATION', times: 3 })
  const elapsedMs = await application.measureMs(copy())
  assert.deepEqual(await results(), ['v0', 'v1'])
  assert.equal(producers.count, 1)
  assert.ok(elapsedMs > 500, 'the attempts back off')
})

scenario('a fenced producer is not retried, and the next transaction has a new one', async (application) => {
  const { copy, seen, results } = await start(application)
  await assert.rejects(
    copy({}, () => application.cluster.admin.fenceProducers(['x'])),
    { code: /FENCED|EPOCH/ }
  )
  assert.deepEqual(seen, ['v0', 'v1'])

  await copy()
  assert.deepEqual(await results(), ['v0', 'v1'])
})

scenario('the open transaction of a predecessor does not keep its successor from reading', async (application) => {
  const predecessor = application.cluster.kafka.producer({ transactionalId: 'x', transactionTimeoutMs: 600_000 })
  await predecessor.initTransactions()
  predecessor.beginTransaction()
  await predecessor.sendOffsetsToTransaction([{ ...IN_0, offset: 1 }], { groupId: 'g', generationId: -1, memberId: '' })

  const { copy, results } = await start(application)
  assert.equal(await copy(), 2)
  assert.deepEqual(await results(), ['v0', 'v1'])
})

scenario('a failed commit goes back to its records when the offsets of the group are refused', async (application) => {
  const { cluster } = application
  const { consumer, copy } = await start(application)
  const refuse = (): void => {
    cluster.inject('EndTxn', { error: 'TRANSACTION_ABORTABLE', times: 1 })
    cluster.inject('OffsetFetch', { error: 'GROUP_AUTHORIZATION_FAILED' })
  }

  await assert.rejects(copy({}, refuse), { code: 'GROUP_AUTHORIZATION_FAILED' })
  assert.equal(await consumer.position(IN_0), 0)
})

scenario('a transaction sends the offsets of its own records as a member, after its function', async (application) => {
  const { consumer, copy } = await start(application)
  const sent = () => application.wire.sent(TxnOffsetCommitRequest)
  await copy({}, () => assert.deepEqual(sent(), []))

  const [{ memberId, topics }] = sent()
  const offsets = topics[0].partitions.map(({ partitionIndex, committedOffset }) => ({
    partitionIndex,
    committedOffset
  }))
  assert.deepEqual(offsets, [{ partitionIndex: 0, committedOffset: 2 }])
  assert.equal(memberId, consumer.groupMetadata().memberId, 'so a member that has lost its partitions is fenced')

  const reason = new Error('no more')
  await assert.rejects(copy({ signal: AbortSignal.abort(reason) }), reason)
})

scenario(
  'a failed commit returns each partition to its own first record, not to an older offset',
  async (application) => {
    const { cluster, kafka } = application
    await application.fill(IN_0, 5)
    await application.fill(IN_1, 9)
    await cluster.admin.alterConsumerGroupOffsets('g', [{ ...IN_0, offset: 1 }])
    const consumer = kafka.consumer({ groupId: 'g', enableAutoCommit: false })
    consumer.assign([IN_0, IN_1])
    consumer.seek(IN_0, 3)
    consumer.seek(IN_1, 7)

    cluster.inject('EndTxn', { error: 'PRODUCER_FENCED' })
    const failing = kafka.transaction(consumer, async ({ records }) => assert.equal(records.count, 4))
    await assert.rejects(failing, { code: 'PRODUCER_FENCED' })
    assert.equal(await consumer.position(IN_0), 3)
    assert.equal(await consumer.position(IN_1), 7)
  }
)
