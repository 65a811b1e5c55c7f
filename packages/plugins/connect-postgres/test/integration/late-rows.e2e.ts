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
  omissions: string | undefined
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
      settings: { 'query.retry.attempts': '1', 'batch.max.rows': '2', ...this.#settings },
      signal: this.#abort.signal,
      offsetOf: async (partition) => {
        const text = this.#offsets.get(formatOffset(partition))
        return text === undefined ? undefined : parseOffset(text)
      },
      onCommitted: () => undefined,
      onDelivered: () => undefined,
      reportOmissions: (description) => {
        this.omissions = description
      },
      log: () => undefined
    })
    for await (const batch of batches) {
      for (const { partition, offset, value, isOffsetOnly } of [batch].flat()) {
        this.#offsets.set(formatOffset(partition), formatOffset(offset))
        if (!isOffsetOnly) this.ids.push(Number((value as ConnectObject).id))
      }
    }
  }

  async restart(meanwhile: () => Promise<unknown>, changed = {}): Promise<void> {
    await this[Symbol.asyncDispose]()
    await meanwhile()
    Object.assign(this.#settings, changed)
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

  /** Waits for these ids, which must be all that have arrived since the last call. */
  async receives(...ids: number[]): Promise<void> {
    await Promise.race([this.#ended, eventually(() => assert.ok(this.ids.length >= ids.length, `no ${ids}`), 20_000)])
    assert.deepEqual(this.ids.splice(0).sort(), ids)
  }

  /** Leaves the offsets that the JDBC sources and earlier releases store. */
  async forgetCheckpoint(): Promise<void> {
    for (const partition of this.#offsets.keys()) {
      if (!partition.includes('protocol')) this.#offsets.delete(partition)
    }
  }

  get offsetLengthMax(): number {
    return Math.max(...this.#offsets.values().map(({ length }) => length))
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
      await using source = new Polling(database, { mode, 'incrementing.column.name': 'id', 'timestamp.sweep': 'false' })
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

const UNSWEPT = { mode: 'timestamp', 'timestamp.sweep': 'false' }
const KEYLESS = 'CREATE TABLE orders (id int, at timestamptz NOT NULL, note text)'
const insertAt = (id: number, minute: string, second = '00.123456'): string =>
  `INSERT INTO orders VALUES (${id}, '2020-01-01 12:${minute}:${second}Z')`
const pay = (id: number): string => `UPDATE orders SET note = concat(note, 'paid') WHERE id = ${id}`

postgresTest('without a sweep, a row is sent once for each of its timestamps', async (database) => {
  const changes: [statement: string, ids: number[]][] = [
    [`${pay(1)}; ${pay(3)}; ${insertAt(4, '04')}`, [4]],
    [`${pay(1)}; ${pay(4)}; ${insertAt(5, '02')}`, [5]],
    [`${pay(5)}; ${[6, 7, 8, 9, 10].map((id) => insertAt(id, '01')).join(';')}`, [10, 6, 7, 8, 9]],
    [`${pay(1)}; ${pay(7)}; UPDATE orders SET at = at - interval '1 s' WHERE id = 5`, [5]],
    [`ALTER TABLE orders ALTER note TYPE text USING concat(note, '!'); ${insertAt(0, '05')}`, [0]]
  ]
  for (const [key, mode] of [
    [', PRIMARY KEY (id)', 'timestamp'],
    ['', 'timestamp+incrementing']
  ]) {
    for (const restarts of [false, true]) {
      await database.sql(`DROP TABLE IF EXISTS orders; ${KEYLESS.replace(/\)$/, `${key})`)};
        ${insertAt(1, '01')}; ${insertAt(2, '03')}; ${insertAt(3, '03')}`)
      const ids = { 'incrementing.column.name': 'id', 'validate.non.null': 'false' }
      await using source = new Polling(database, { ...UNSWEPT, ...ids, mode })
      await source.receives(1, 2, 3)
      for (const [statement, ids] of changes) {
        const change = () => database.sql(statement)
        await (restarts ? source.restart(change) : change())
        await source.receives(...ids)
      }
    }
  }
})

postgresTest('without a key, a late row is sent even if it could be an update of another row', async (database) => {
  for (const [type, second, before, late, ids] of [
    ['timestamptz', '00.123456', '', 1, [1]],
    ['timestamptz', '00.123456', pay(1), 3, [1, 3]],
    ['timestamptz', '00.123456', 'DELETE FROM orders WHERE id = 1', 3, [3]],
    ['timestamptz(3)', '00.123', 'DELETE FROM orders WHERE id = 1', 3, [3]]
  ] as const) {
    for (const restarts of [false, true]) {
      await database.sql(`DROP TABLE IF EXISTS orders; ${KEYLESS.replace('timestamptz', type)};
        ${insertAt(1, '01', second)}; ${insertAt(2, '01', second)}`)
      await using source = new Polling(database, UNSWEPT)
      await source.receives(1, 2)
      const change = () => database.sql(`${before}; ${insertAt(late, '01', second)}`)
      await (restarts ? source.restart(change) : change())
      await source.receives(...ids)
    }
  }
})

postgresTest('an offset has a bounded size, and keeps the newest rows across restarts', async (database) => {
  await database.sql(`${ORDERS}; INSERT INTO orders (at)
    SELECT now() - interval '1 minute' + n * interval '1 ms' FROM generate_series(1, 8000) n`)
  await using source = new Polling(database, { ...UNSWEPT, 'batch.max.rows': '1000' })
  await source.has(8000)
  for (const id of [8001, 8002]) {
    await source.restart(() => database.sql(`UPDATE orders SET note = 'paid' WHERE id > 3002; ${insert(id)}`))
    await source.has(id)
    assert.ok(source.offsetLengthMax < 51_000, `${source.offsetLengthMax}`)
  }
})

postgresTest('whether a source sweeps is decided once for all of its tables and tasks', async (database) => {
  for (const isInherited of [true, false]) {
    await database.sql(`DROP TABLE IF EXISTS orders, other, old; ${ORDERS}; CREATE TABLE old (LIKE orders);
      INSERT INTO old VALUES (9, now())`)
    await using source = new Polling(database, { mode: 'timestamp', 'table.whitelist': 'old,orders' })
    await source.receives(9)
    // This task has only the table that was empty. Later, the table with the inherited offset is gone.
    await source.restart(async () => isInherited && source.forgetCheckpoint(), { 'task.share': '1/2' })
    await database.sql(insert(1))
    await source.receives(1)
    await source.restart(() => database.sql(`DROP TABLE old; ${pay(1)}; ${insert(2)}`))
    await source.receives(...(isInherited ? [2] : [1, 2]))
  }
})

const FLUSH = 'SELECT pg_stat_force_next_flush()'

postgresTest(
  'every insert and update of a table is sent once, whatever its timestamp',
  async (database) => {
    await database.sql(ORDERS)
    await using slow = new TestDatabase(database.server, database.name)
    const changes: [statement: string, ids: number[]][] = [
      ["UPDATE orders SET note = 'old' WHERE id = 1", [1]],
      ["UPDATE orders SET note = 'recent' WHERE id = 3", [3]],
      ["UPDATE orders SET at = at - interval '1 year' WHERE id = 2", [2]],
      [insert(0, '2 years'), [0]],
      ['BEGIN; UPDATE orders SET note = NULL; ROLLBACK; UPDATE orders SET at = now() WHERE id = 2', [2]],
      ['BEGIN; ALTER TABLE orders ADD paid bool; UPDATE orders SET paid = true WHERE id = 0; COMMIT', [0]],
      ['ALTER TABLE orders DROP paid; UPDATE orders SET note = NULL WHERE id < 2', [0, 1]],
      [`BEGIN; TRUNCATE orders; ${insert(7, '3 years')}; COMMIT`, [7]]
    ]
    for (const [mode, restarts] of [
      ['timestamp', false],
      ['timestamp+incrementing', true]
    ] as const) {
      await database.sql(`TRUNCATE orders; ${insert(1, '9 hours')}; ${insert(2, '8 hours')}; ${insert(3)}`)
      await using source = new Polling(database, { mode })
      await source.receives(1, 2, 3)
      await source.restart(async () => {})
      for (const [statement, ids] of changes) {
        const change = () => database.sql(`${statement}; ${FLUSH}`)
        await (restarts ? source.restart(change) : change())
        await source.receives(...ids)
      }

      // A rewrite repeats no row, and an open transaction delays no other change.
      await database.sql(`${insert(8)}; ${FLUSH}`)
      await source.receives(8)
      await database.sql(`ALTER TABLE orders ALTER note TYPE text USING note || ''`)
      await slow.sql(`BEGIN; SAVEPOINT s; UPDATE orders SET note = 'slow' WHERE id = 7; RELEASE s`)
      await database.sql(`${insert(4, '4 years')}; ${FLUSH}`)
      await source.receives(4)
      await slow.sql(`COMMIT; ${FLUSH}`)
      await source.receives(7)
    }
  },
  [{ isRestricted: true }]
)

postgresTest(
  'a table that continues from an inherited offset reports its updates instead of repeating rows',
  async (database) => {
    await database.sql(`${ORDERS}; ${insert(1, '1 day')}; ${insert(2)}`)
    await using source = new Polling(database, { mode: 'timestamp' })
    await source.receives(1, 2)
    await source.restart(() => source.forgetCheckpoint())
    await database.sql(insert(3))
    await source.receives(3)
    assert.equal(source.omissions, undefined)

    await source.restart(() => database.sql(`UPDATE orders SET note = 'paid' WHERE id = 1; ${insert(4)}; ${FLUSH}`))
    await source.receives(4)
    await eventually(() => assert.match(String(source.omissions), /public.orders .* set timestamp.sweep=true/))

    await source.restart(() => database.sql(insert(5)), { 'timestamp.sweep': 'true' })
    await source.receives(5)
    await database.sql(`UPDATE orders SET note = 'sent' WHERE id = 1; ${FLUSH}`)
    await source.receives(1)
  }
)

postgresTest('the old rows of an attached partition are sent once', async (database) => {
  await database.sql(`CREATE TABLE orders (id int, at timestamptz NOT NULL) PARTITION BY RANGE (id);
    CREATE TABLE recent PARTITION OF orders FOR VALUES FROM (5) TO (7); ${insert(5)};
    CREATE TABLE archive (LIKE orders); INSERT INTO archive VALUES (1, '2020-01-01'), (2, now() - interval '1 minute')`)
  await using source = new Polling(database, { mode: 'timestamp', 'table.types': 'PARTITIONED TABLE' })
  await source.receives(5)
  await database.sql("INSERT INTO archive VALUES (3, '2021-01-01')")
  await database.sql('ALTER TABLE orders ATTACH PARTITION archive FOR VALUES FROM (1) TO (5)')
  await source.receives(1, 2, 3)
  await source.restart(() => database.sql(`CREATE TABLE rest PARTITION OF orders DEFAULT; ${insert(7, '1 year')}`))
  await source.receives(7)
  await source.restart(() => database.sql(insert(8)))
  await source.receives(8)
})

postgresTest('concurrent writers that choose their timestamps lose and repeat no row', async (database) => {
  await database.sql(ORDERS)
  // A stop between two batches of late rows would repeat the first.
  await using source = new Polling(database, { mode: 'timestamp+incrementing', 'batch.max.rows': '1000' })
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

postgresTest('concurrent updates without timestamps are each sent once, across restarts', async (database) => {
  await database.sql(
    `${ORDERS}; INSERT INTO orders (at) SELECT now() - n * interval '3 s' FROM generate_series(1, 300) n`
  )
  await using source = new Polling(database, { mode: 'timestamp', 'batch.max.rows': '1000' })
  await source.has(300)
  await source.restart(async () => source.ids.splice(0))
  let count = 0
  const write = async (holdMs: number): Promise<void> => {
    await using writer = new TestDatabase(database.server, database.name)
    while (count < 300) {
      const update = `UPDATE orders SET note = 'paid' WHERE id = ${((count++ * 7) % 300) + 1}`
      await writer.sql(`BEGIN; SAVEPOINT s; ${update}; RELEASE s; SELECT pg_sleep(${holdMs / 1000}); COMMIT; ${FLUSH}`)
      if (holdMs === 150) await source.restart(async () => {})
    }
  }
  await Promise.all([5, 11, 17, 40, 150].map(write))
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
    await primary.sql(insert(0, '1 year'))
    await source.receives(0, 1, 2, 3)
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
