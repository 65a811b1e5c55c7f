import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { postgresStore } from '@odradek/outbox'
import { postgresTest, soon } from '../support/postgres/server.ts'
import { EXPIRE_LEASE, inTransaction, intercept, openPool, startService } from './support.ts'

const TOPICS = [
  { name: 'orders', numPartitions: 1 },
  { name: 'strict', numPartitions: 1, configs: { 'cleanup.policy': 'compact', 'max.message.bytes': '1000' } }
]
const LARGE = 'x'.repeat(2000)

postgresTest(
  'refused and held rows are parked in batches, and other topics are not rewritten',
  async (database, context) => {
    const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
    await kafka.admin().createTopics(TOPICS)
    await inTransaction(pool, async (tx) => {
      for (let n = 0; n < 300; n++) {
        await store.send(tx, 'strict', { value: 'no key' })
        await store.send(tx, 'strict', { key: 'held', value: n === 0 ? LARGE : 'small' })
        await store.send(tx, 'strict', { key: `k${n}`, value: n % 10 === 0 ? LARGE : 'small' })
        await store.send(tx, 'orders', { value: 'tea' })
      }
    })
    let scripts = 0
    startRelay(
      postgresStore(
        kafka,
        intercept(pool, (text, isDone) => isDone && text.includes('batch') && scripts++)
      )
    )
    await drained()

    assert.equal((await store.listRefused({ limit: 1000 })).length, 300 + 1 + 30)
    assert.equal((await read('strict')).length, 270)
    const orders = await read('orders')
    assert.equal(orders.length, 300)
    assert.ok(orders[299].offset < 600, `the last order has the offset ${orders[299].offset}`)
    assert.ok(scripts < 30, `${scripts} scripts`)
  }
)

postgresTest('a refused row is found although every term ends after one batch', async (database, context) => {
  const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
  await kafka.admin().createTopics(TOPICS)
  await inTransaction(pool, async (tx) => {
    await store.send(tx, 'strict', { value: 'no key' })
    await store.send(tx, 'orders', { value: 'tea' })
  })
  let claims = 0
  const failing = intercept(pool, (text, isDone) => {
    if (!isDone && text.includes('position > least(') && ++claims % 2 === 0) throw new Error('The connection is lost')
  })
  startRelay(postgresStore(kafka, failing))
  await drained()

  assert.equal((await store.listRefused()).length, 1)
  assert.equal((await read('orders')).length, 1)
})

postgresTest('a refused row is kept if the lease ends before it is parked', async (database, context) => {
  const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
  await kafka.admin().createTopics(TOPICS)
  await inTransaction(pool, async (tx) => {
    await store.send(tx, 'strict', { value: 'no key' })
    await store.send(tx, 'orders', { value: 'tea' })
  })
  let hasEnded = false
  const ending = intercept(pool, async (text) => {
    if (hasEnded || !text.includes('->> 0')) return
    hasEnded = true
    await pool.query(`${EXPIRE_LEASE}, epoch = NULL`)
  })
  startRelay(postgresStore(kafka, ending))
  await drained()

  assert.ok(hasEnded)
  assert.equal((await store.listRefused()).length, 1)
  assert.equal((await read('orders')).length, 1)
})

postgresTest(
  'the search passes an open transaction, and goes back for its rows in order',
  async (database, context) => {
    const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
    await kafka.admin().createTopics(TOPICS)
    let start = 0
    let committing: Promise<void> | undefined
    const watching = intercept(pool, (text, isDone) => {
      start = Number(/position > least\((\d+)/.exec(text)?.[1] ?? start)
      return isDone || committing
    })
    startRelay(postgresStore(kafka, watching))
    const send = (key: string, value: string) => inTransaction(pool, (tx) => store.send(tx, 'orders', { key, value }))

    const committed = Promise.withResolvers<void>()
    await inTransaction(pool, async (tx) => {
      await store.send(tx, 'orders', { key: 'late', value: 'first' })
      for (let n = 0; n < 6; n++) await send('other', 'x').then(drained)
      await soon(() => assert.ok(start > 1))
      committing = committed.promise
    })
    await send('late', 'second')
    committed.resolve()
    await drained()

    assert.deepEqual(
      (await read('orders')).slice(6).map(({ value }) => String(value)),
      ['first', 'second']
    )
  }
)

postgresTest("the pool's parser for bytea does not change a record", async (database, context) => {
  const { kafka, pool, store, stack, startRelay, read, drained } = await startService(database, context)
  await kafka.admin().createTopics(TOPICS)
  const { types } = createRequire(import.meta.url)('pg')
  const getTypeParser = (oid: number) => (oid === types.builtins.BYTEA ? String : types.getTypeParser(oid))
  const own = postgresStore(
    kafka,
    stack.adopt(openPool(database, { types: { getTypeParser } }), (each) => each.end())
  )
  const value = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte))
  await inTransaction(pool, async (tx) => {
    for (const { name } of TOPICS) await store.send(tx, name, { value })
  })
  startRelay(own)
  await drained()

  assert.deepEqual((await read('orders'))[0].value, value)
  assert.deepEqual((await own.listRefused())[0].value, value)
})
