// The polling source beside open transactions and timestamps that an application chooses.
import assert from 'node:assert/strict'
import { type ConnectObject, formatOffset, parseOffset } from '@odradek/connect'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { postgresTest, standbyTest, TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { loadDriver } from '../../src/database.ts'
import { postgresPollingSource } from '../../src/polling/connector.ts'

const ORDERS = `CREATE TABLE orders (id serial PRIMARY KEY, at timestamptz NOT NULL DEFAULT now(), note text);
  CREATE TABLE other (id serial)`
const insert = (id: number, age = '0'): string => `INSERT INTO orders VALUES (${id}, now() - interval '${age}')`

class Polling implements AsyncDisposable {
  readonly ids: number[] = []
  readonly #offsets = new Map<string, string>()
  readonly #settings: Record<string, string>
  #abort = new AbortController()
  #ended: Promise<void>

  constructor(database: TestDatabase, given: Record<string, string>) {
    const tables: Record<string, string> =
      'query' in given ? { 'topic.prefix': 'orders' } : { 'table.whitelist': 'orders' }
    this.#settings = { ...database.sink, ...tables, 'poll.interval.ms': '20', 'timestamp.column.name': 'at', ...given }
    this.#ended = this.#run()
  }

  async #run(): Promise<void> {
    const batches = postgresPollingSource(createNodeWorld(), '1').read({
      settings: { ...this.#settings, 'query.retry.attempts': '1', 'batch.max.rows': '2' },
      signal: this.#abort.signal,
      offsetOf: async (partition) => {
        const text = this.#offsets.get(formatOffset(partition))
        return text === undefined ? undefined : parseOffset(text)
      },
      onCommitted: () => undefined,
      onDelivered: () => undefined,
      log: () => undefined
    })
    for await (const batch of batches) {
      for (const { partition, offset, value, isOffsetOnly } of [batch].flat()) {
        this.#offsets.set(formatOffset(partition), formatOffset(offset))
        if (!isOffsetOnly) this.ids.push(Number((value as ConnectObject).id))
      }
    }
  }

  async restart(meanwhile: () => Promise<unknown>): Promise<void> {
    await this[Symbol.asyncDispose]()
    await meanwhile()
    this.#abort = new AbortController()
    this.#ended = this.#run()
  }

  /** Waits until the ids from 1 to `count` have arrived, each once. */
  async has(count: number): Promise<void> {
    await Promise.race([this.#ended, eventually(() => assert.ok(this.ids.length >= count, `only ${this.ids}`), 20_000)])
    assert.deepEqual(
      this.ids.toSorted((a, b) => a - b),
      Array.from({ length: count }, (_, i) => i + 1)
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#abort.abort()
    return this.#ended
  }
}

postgresTest(
  'a table that is polled by timestamp waits for no transaction, and gets each late row once',
  async (database) => {
    // Without a serial key, only the times and the open transactions reveal late rows.
    await database.sql(`${ORDERS}; ALTER TABLE orders ALTER id DROP DEFAULT`)
    await using slow = new TestDatabase(database.server, database.name)
    // The statements of a transaction before and after a later row is delivered. `$` inserts its own row.
    const transactions = [
      ['SELECT', '$'],
      ['$', ''],
      ['INSERT INTO other DEFAULT VALUES; SAVEPOINT s; $; RELEASE s', ''],
      ['SAVEPOINT s; INSERT INTO other DEFAULT VALUES', '$']
    ]
    for (const [mode, restarts] of [
      ['timestamp', false],
      ['timestamp+incrementing', true]
    ] as const) {
      await database.sql(`TRUNCATE orders; ${insert(1, '10 hours')}`)
      await using source = new Polling(database, { mode, 'incrementing.column.name': 'id' })
      let count = 1
      await source.has(count)
      // Each transaction seems to last an hour, which is far beyond the allowance for timestamps.
      for (const [i, [before, after]] of transactions.entries()) {
        const own = insert(count + 3, `${9 - 2 * i} hours`)
        await slow.sql(`BEGIN; ${before.replace('$', own)}`)
        for (let rows = 0; rows < 2; rows++) {
          await database.sql(insert(++count, `${8 - 2 * i} hours`))
          await source.has(count)
        }
        const commit = () => slow.sql(`${after.replace('$', own)}; COMMIT`)
        await (restarts ? source.restart(commit) : commit())
        await source.has(++count)
      }

      await slow.sql('BEGIN READ ONLY; SELECT FROM other')
      await database.sql(insert(++count))
      await source.has(count)
      const stamp = () => database.sql(insert(++count, '4 minutes'))
      await (restarts ? source.restart(stamp) : stamp())
      await source.has(count)

      // Neither an update that keeps the timestamp nor a rewrite repeats a row.
      await database.sql(`UPDATE orders SET note = 'paid'; ALTER TABLE orders ALTER note TYPE text USING note || ''`)
      await database.sql(insert(++count))
      await source.has(count)
      await slow.sql('COMMIT')
    }
  },
  [{ isRestricted: true }]
)

postgresTest('concurrent writers that choose their timestamps lose and repeat no row', async (database) => {
  await database.sql(ORDERS)
  await using source = new Polling(database, { mode: 'timestamp+incrementing' })
  await database.sql('INSERT INTO orders DEFAULT VALUES')
  await source.has(1)
  let count = 1
  const write = async (lagMs: number): Promise<void> => {
    await using writer = new TestDatabase(database.server, database.name)
    while (count < 300) {
      count++
      await writer.sql(`INSERT INTO orders (at) VALUES (now() - interval '${lagMs} ms'); SELECT pg_sleep(0.01)`)
      if (lagMs === 0) await source.restart(() => writer.sql('SELECT pg_sleep(0.01)'))
      if (lagMs === 0) await writer.sql('SELECT pg_sleep(0.1)')
    }
  }
  await Promise.all([0, 5, 50, 500, 20_000, 86_400_000].map(write))
  await source.has(300)
})

standbyTest(
  "a standby's late rows are found, although it does not know their transactions",
  async ({ primary, standby }) => {
    await primary.sql(ORDERS)
    await using slow = new TestDatabase(primary.server, primary.name)
    await using source = new Polling(standby, { mode: 'timestamp' })
    await primary.sql(insert(1))
    await source.has(1)
    await slow.sql(`BEGIN; SAVEPOINT s; ${insert(3)}`)
    await primary.sql(insert(2))
    await source.has(2)
    await slow.sql('COMMIT')
    await source.has(3)
  }
)

postgresTest(
  'ids wait for no writer of another table, and a query for no role that cannot write',
  async (database) => {
    await database.sql(ORDERS)
    await using open = new TestDatabase(database.server, database.name)
    await open.sql('BEGIN; INSERT INTO other DEFAULT VALUES')
    await database.sql('INSERT INTO orders DEFAULT VALUES')
    await using ids = new Polling(database, { mode: 'incrementing' })
    await ids.has(1)
    await open.sql('COMMIT')

    const { 'database.user': user, 'database.password': password } = database.source
    const { Client } = await loadDriver()
    const report = new Client({
      host: '127.0.0.1',
      port: database.server.port,
      database: database.name,
      user,
      password
    })
    await report.connect()
    try {
      await report.query({ text: 'BEGIN; SELECT FROM other', values: [] })
      const query = { query: 'SELECT * FROM orders', 'timestamp.delay.interval.ms': '0' }
      await using times = new Polling(database, { mode: 'timestamp', ...query })
      await times.has(1)
    } finally {
      await report.end()
    }
  },
  [{ isRestricted: true }]
)
