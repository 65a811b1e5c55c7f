// The tables of `odradek/postgres`, and the batch id in Kafka. They have a row that is sent but not deleted, a refused
// row with one behind it, and a job that is not sent yet.
import assert from 'node:assert/strict'
import { postgresStore } from '@odradek/outbox'
import { eventually } from '@odradek/testkit'
import { inTransaction } from '../../../outbox/support.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'
import { createTables, restoreTables } from './database.ts'

const WAIT_MS = 60_000

export const outbox = archived({
  name: 'outbox',
  title: 'the relay sends each stored row once, and keeps the order behind a refused row',

  async record() {
    await using database = await createTables()
    const { pool } = database
    await using node = await startNode({ dataDir: 'data' })
    await node.admin.createTopics([{ name: 'orders', numPartitions: 1, configs: { 'max.message.bytes': '1000' } }])
    const query = ({ text }: { text: string }) =>
      text.includes('AND batch = ') ? Promise.reject(new Error('The relay has crashed')) : pool.query(text)
    const store = postgresStore(node.kafka, Object.assign(Object.create(pool), { query }))
    const stopping = new AbortController()
    const running = store.relay({ signal: stopping.signal })

    await inTransaction(pool, (tx) => store.send(tx, 'orders', { key: 'a', value: 'x'.repeat(2000) }))
    await eventually(async () => assert.equal((await store.listRefused()).length, 1), WAIT_MS)
    await inTransaction(pool, (tx) => store.send(tx, 'orders', { key: 'a', value: 'held', headers: { trace: 't' } }))
    await inTransaction(pool, (tx) => store.send(tx, 'orders', { key: 'b', value: 'sent' }))
    await eventually(async () => assert.equal((await node.read('orders')).length, 1), WAIT_MS)
    stopping.abort()
    await running
    await inTransaction(pool, (tx) => store.add(tx, node.kafka.queue('mail'), 'hello', { at: Date.now() + 3_600_000 }))
    database.saveTables()
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    await using database = await restoreTables()
    await using node = await startNode({ dataDir: 'data' })
    const store = postgresStore(node.kafka, database.pool)
    const holds = (count: string) =>
      eventually(() => assert.equal(database.sql('SELECT count(*) FROM odradek_outbox'), count), WAIT_MS)
    void store.relay()

    await holds('2')
    assert.equal(await store.discardRefused('all'), 1)
    await holds('0')
    const records = await node.read('orders')
    assert.deepEqual(
      records.map(({ value }) => String(value)),
      ['sent', 'held']
    )
    assert.deepEqual(
      records[1].headers.map(({ key }) => key),
      ['trace', 'odradek.message.id']
    )
    assert.partialDeepStrictEqual(await node.kafka.queue('mail').listDelayed(), [{ value: 'hello' }])
  }
})
