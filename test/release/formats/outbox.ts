// The tables of `odradek/postgres`, and the batch id in Kafka. They have a row that is sent but not deleted, a refused
// row with one behind it, and a job that is not sent yet.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { postgresStore, schema } from '@odradek/outbox'
import { eventually } from '@odradek/testkit'
import { inTransaction, type TestPool } from '../../outbox/support.ts'
import { postgresPrograms, toolchain } from '../../support/toolchains.ts'
import { archived } from './archive.ts'
import { startPostgres } from './repeatable-postgres.ts'
import { startNode } from './test-node.ts'

const pg: { Pool: new (options: object) => TestPool } = createRequire(import.meta.url)('pg')
const WAIT_MS = 60_000

function openPool(port: number) {
  const pool = new pg.Pool({ host: '127.0.0.1', port, user: 'postgres', ssl: false })
  pool.on('error', () => {})
  return Object.assign(pool, { [Symbol.asyncDispose]: () => pool.end() })
}

export const outbox = archived({
  name: 'outbox',
  title: 'the relay sends each stored row once, and keeps the order behind a refused row',

  async record() {
    using database = await startPostgres()
    database.sql(schema)
    await using pool = openPool(database.port)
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

    // The settings and commands of pg_dump depend on its version.
    const dump = database.run('pg_dump', '--username=postgres', '--inserts', '--no-owner')
    writeFileSync('tables.sql', dump.replace(/^(SET |\\|--).*\n/gm, ''))
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    using database = await startPostgres()
    database.sql(readFileSync('tables.sql', 'utf8'))
    database.sql(`${schema}; UPDATE odradek_relay SET until = now()`)
    await using pool = openPool(database.port)
    await using node = await startNode({ dataDir: 'data' })
    const store = postgresStore(node.kafka, pool)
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
