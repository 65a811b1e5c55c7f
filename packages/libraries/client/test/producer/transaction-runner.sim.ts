import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withApplication } from '../support/application.ts'

test('an abandoned function cannot write into a later explicit transaction', () =>
  withApplication({ topics: { t: 1 } }, async ({ cluster, kafka }) => {
    const producer = kafka.producer({ transactionalId: 'x' })
    const stop = new AbortController()
    const query = Promise.withResolvers<void>()
    const late = Promise.withResolvers<unknown>()
    const hang = async (): Promise<void> => {
      stop.abort(new Error('planned'))
      await query.promise
      late.resolve(producer.send('t', { value: 'late' }))
    }
    await assert.rejects(producer.transaction(hang, { signal: stop.signal }), { message: 'planned' })
    await producer.initTransactions()

    producer.beginTransaction()
    query.resolve()
    await assert.rejects(late.promise, { code: 'INVALID_TXN_STATE', outcome: 'not-done' })
    await producer.send('t', { value: 'own' })
    await producer.commitTransaction()
    await cluster.sleep(200)
    assert.deepEqual(await cluster.values('t'), ['own'])
  }))
