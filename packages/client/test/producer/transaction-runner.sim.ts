import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { withApplication } from '../support/application.ts'

test('an abandoned function cannot write into a later explicit transaction', (t) =>
  withApplication({ topics: { t: 1 } }, async ({ cluster, kafka }) => {
    // On Node 22, `disable` makes every context lose its store until the next `run`. Later versions keep the stores of
    // other contexts, which would hide a runner that disables its storage too early.
    const disabled = new WeakSet<object>()
    const { getStore, run } = AsyncLocalStorage.prototype
    t.mock.method(AsyncLocalStorage.prototype, 'disable', function (this: object) {
      disabled.add(this)
    })
    t.mock.method(AsyncLocalStorage.prototype, 'run', function (this: object, ...args: unknown[]) {
      disabled.delete(this)
      return Reflect.apply(run, this, args)
    })
    t.mock.method(AsyncLocalStorage.prototype, 'getStore', function (this: object) {
      return disabled.has(this) ? undefined : Reflect.apply(getStore, this, [])
    })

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
