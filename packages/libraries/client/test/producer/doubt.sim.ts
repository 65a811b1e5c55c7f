// The state of a transaction after a broker did not respond, or responded late. On a real broker in virtual time.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { AddPartitionsToTxnResponse, ApiVersionsResponse, ErrorCode, InitProducerIdRequest } from '@odradek/protocol'
import type { Producer } from '../../src/index.ts'
import { type Application, scenariosOn, withApplication } from '../support/application.ts'

const CLUSTER = { topics: { t: 1 } }
const T0 = { topic: 't', partition: 0 }
const SOON = { timeoutMs: 3_000 }
const TIMED_OUT = { code: 'REQUEST_TIMED_OUT' }

/** Returns the committed values, after the markers of ended transactions are written. */
async function committedValues({ cluster }: Application): Promise<string[]> {
  await cluster.sleep(100)
  return cluster.values('t')
}

for (const version of [1, 2]) {
  /** The scenario begins in an open transaction. */
  const scenario = (name: string, run: (producer: Producer, application: Application) => Promise<void>): void =>
    scenariosOn(CLUSTER)(name, async (application) => {
      if (version === 1) {
        const downgrade = { maxVersionLevel: 1, upgradeType: 'SAFE_DOWNGRADE' } as const
        await application.cluster.admin.updateFeatures({ 'transaction.version': downgrade })
      }
      const producer = application.kafka.producer({ transactionalId: 'x', lingerMs: 0, deliveryTimeoutMs: 4_000 })
      await producer.initTransactions()
      producer.beginTransaction()
      await run(producer, application)
    })

  describe(`a transaction of version ${version}`, () => {
    scenario(
      'accepts no more records after a commit without a response, which can be repeated',
      async (producer, application) => {
        await producer.send('t', { value: 'a' })
        const outage = application.cluster.inject('EndTxn', { close: 'after' })
        await assert.rejects(producer.commitTransaction(SOON), TIMED_OUT)
        await assert.rejects(producer.send('t', { value: 'b' }), /commit again, or abort/)

        outage.remove()
        await producer.commitTransaction()
        await producer.transaction(({ send }) => send('t', { value: 'c' }))
        assert.deepEqual(await committedValues(application), ['a', 'c'])
      }
    )

    scenario('cannot be aborted when it was committed without a response', async (producer, application) => {
      await producer.send('t', { value: 'a' })
      const outage = application.cluster.inject('EndTxn', { close: 'after' })
      await assert.rejects(producer.commitTransaction(SOON), TIMED_OUT)

      outage.remove()
      await assert.rejects(producer.abortTransaction(), { code: 'INVALID_TXN_STATE' })
      assert.throws(() => producer.beginTransaction(), { code: 'INVALID_TXN_STATE' })
      assert.deepEqual(await committedValues(application), ['a'])
    })

    scenario(
      'is aborted by the next call of `transaction` when its own abort was lost',
      async (producer, application) => {
        await producer.abortTransaction()
        const run = (value: string, then = () => {}) =>
          producer.transaction(({ send }) => send('t', { value }).then(then), SOON)

        const outage = application.cluster.inject('EndTxn', { close: 'before' })
        await assert.rejects(
          run('a', () => assert.fail('planned')),
          { message: 'planned' }
        )
        await assert.rejects(run('b'), TIMED_OUT)

        outage.remove()
        await run('c')
        assert.deepEqual(await committedValues(application), ['c'])
      }
    )

    scenario('that is aborted with a lost record does not delay the next one', async (producer, application) => {
      const { cluster } = application
      await producer.send('t', { value: 'a' })
      const outage = cluster.inject('Produce', { close: 'before' })
      const lost = assert.rejects(producer.send('t', { value: 'lost' }))
      await cluster.until(() => outage.count > 0)

      await Promise.all([producer.abortTransaction(), lost.then(() => outage.remove())])
      const tookMs = await application.measureMs(producer.transaction(({ send }) => send('t', { value: 'b' })))
      assert.ok(tookMs < 1_500, `${tookMs} ms`)
      assert.deepEqual(await committedValues(application), ['b'])
    })

    scenario('ends after its offsets, even when no caller awaits them', async (producer, application) => {
      const { cluster } = application
      cluster.inject('TxnOffsetCommit', { delayMs: 500 })
      void producer.sendOffsetsToTransaction([{ ...T0, offset: 1 }], 'g')
      await producer.commitTransaction()
      await cluster.sleep(100)
      assert.equal(await application.committed(T0), 1)

      producer.beginTransaction()
      void producer.sendOffsetsToTransaction([{ ...T0, offset: 2 }], 'g')
      await producer.abortTransaction()
      await producer.transaction(({ send }) => cluster.sleep(1_000).then(() => send('t', { value: 'a' })))
      await cluster.sleep(100)
      assert.equal(await application.committed(T0), 1, 'aborted offsets do not reach the next transaction')
    })

    if (version === 1) {
      scenario('fails its records at once when it cannot add a partition', async (producer, application) => {
        const code = 'TOPIC_AUTHORIZATION_FAILED'
        const resultsByPartition = [{ partitionIndex: 0, partitionErrorCode: ErrorCode[code] }]
        application.wire.rewrite(AddPartitionsToTxnResponse, () => ({
          resultsByTopicV3AndBelow: [{ name: 't', resultsByPartition }]
        }))

        const calls = [producer.send('t', { value: 'a' }), producer.commitTransaction()]
        const refusals = Promise.all(calls.map((call) => assert.rejects(call, { code })))
        assert.ok((await application.measureMs(refusals)) < 1_000)
        await producer.abortTransaction()
      })
      return
    }

    scenario('fails all its records at once when its producer is fenced', async (producer, application) => {
      application.cluster.inject('Produce', { error: 'PRODUCER_FENCED' })
      const sends = ['a', 'b', 'c'].map((value) => producer.send('t', { value: value.repeat(10_000) }))
      const refusals = Promise.all(sends.map((send) => assert.rejects(send, { code: 'PRODUCER_FENCED' })))

      assert.ok((await application.measureMs(refusals)) < 1_000)
      await assert.rejects(producer.commitTransaction(), { code: 'PRODUCER_FENCED' })
      assert.ok((await application.measureMs(producer.close())) < 1_000)
    })

    scenario('is aborted even when its signal has ended it, and the next one begins', async (producer, application) => {
      const dropped = assert.rejects(producer.send('t', { value: 'unsent' }), { code: 'TRANSACTION_ABORTED' })
      await Promise.all([producer.abortTransaction(), dropped])

      const stop = new AbortController()
      const first = producer.transaction(
        ({ send }) => send('t', { value: 'a' }).then(() => stop.abort(new Error('enough'))),
        { signal: stop.signal }
      )
      await assert.rejects(first, { message: 'enough' })
      await producer.transaction(({ send }) => send('t', { value: 'b' }))
      assert.deepEqual(await committedValues(application), ['b'])
    })

    scenario(
      'is not harmed by refused calls, and is committed before its producer closes',
      async (producer, application) => {
        const first = producer.send('t', { value: 'a' })
        await assert.rejects(producer.commitTransaction({ signal: AbortSignal.abort(new Error('enough')) }), /enough/)
        await assert.rejects(producer.sendOffsetsToTransaction([{ ...T0, offset: -1 }], 'g'), {
          code: 'INVALID_CONFIG'
        })

        const second = producer.send('t', { value: 'b' })
        const committing = producer.commitTransaction()
        await assert.rejects(producer.send('t', { value: 'late' }), { code: 'INVALID_TXN_STATE' })
        await Promise.all([first, second, committing, producer.close()])
        assert.deepEqual(await committedValues(application), ['a', 'b'])
      }
    )
  })
}

test('a producer initializes although the connection that asks for the transaction version breaks', () =>
  withApplication({ brokerCount: 2 }, async ({ cluster, kafka, wire }) => {
    // The first request for a transactional id creates the topic of the coordinators.
    await cluster.kafka.producer({ transactionalId: 'first' }).initTransactions()
    let breakCount = 0
    void cluster.before('InitProducerId', () => {
      wire.rewrite(ApiVersionsResponse, () => (breakCount++ < 2 ? 'hang up' : undefined))
    })
    await kafka.producer({ transactionalId: 'x' }).initTransactions()
    assert.ok(breakCount > 2, `${breakCount}`)
    assert.equal(wire.sent(InitProducerIdRequest).length, 1)
  }))

test('a failed send outside a transaction is reported even when no caller awaits it', async () => {
  const running = withApplication(CLUSTER, async ({ cluster, kafka }) => {
    const producer = kafka.producer({ transactionalId: 'x' })
    await producer.initTransactions()
    void producer.send('t', { value: 'a' })
    await cluster.sleep(1)
  })
  // The error is an unhandled rejection, which fails a simulation.
  await assert.rejects(running, /begin one first/)
})
