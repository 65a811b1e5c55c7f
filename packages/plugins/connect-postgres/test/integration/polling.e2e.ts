import assert from 'node:assert/strict'
import {
  type ConnectObject,
  formatOffset,
  NEW_CONNECTOR,
  parseOffset,
  type SourceConnector,
  type SourceRecord
} from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { createNodeWorld } from '@odradek/world/node'
import { postgresTest, standbyTest, TestDatabase } from '../../../../../test/support/postgres/server.ts'

const CLASS = 'io.confluent.connect.jdbc.JdbcSourceConnector'
const source = ownConnectors(createNodeWorld(), '1').find(({ aliases }) => aliases?.includes(CLASS)) as SourceConnector
const TABLE = '"My ""shop"""."Order"'
const FIRST_ID = 2n ** 53n

/** Runs a task until `isDone`, and stores each offset as text. It stops within a batch, as a crash does. */
async function run(
  settings: Record<string, string>,
  offsets: Map<string, string>,
  isDone: (record: SourceRecord) => boolean | Promise<boolean>
): Promise<void> {
  const warnings: string[] = []
  const batches = source.read({
    settings,
    signal: AbortSignal.timeout(120_000),
    offsetOf: async (partition) => {
      const text = offsets.get(formatOffset(partition))
      return text === undefined ? undefined : parseOffset(text)
    },
    onCommitted: () => undefined,
    onDelivered: () => undefined,
    log: (message) => warnings.push(message)
  })
  for await (const batch of batches)
    for (const record of [batch].flat()) {
      offsets.set(formatOffset(record.partition), formatOffset(record.offset))
      if (!record.isOffsetOnly && (await isDone(record))) return
    }
  assert.fail(`the source has ended; its warnings: ${warnings}`)
}

postgresTest(
  'polls deliver the rows of a table across a restart and a lost connection, in each mode',
  async (database) => {
    // Five rows share each microsecond, and their ids descend.
    const model = Array.from({ length: 30 }, (_, n) => ({ id: FIRST_ID + BigInt(30 - n), us: 1 + Math.floor(n / 5) }))
    await database.sql(`CREATE SCHEMA "My ""shop"""; CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN price AS numeric(5,2) NOT NULL;
    CREATE TABLE ${TABLE} ("Id" bigserial, "at" timestamp NOT NULL, total price DEFAULT 1.5, mood mood DEFAULT 'ok', tags int[]);
    INSERT INTO ${TABLE} VALUES ${model.map(({ id, us }) => `(${id}, '2024-07-01 02:00:00.00000${us}')`)}`)
    const base = {
      ...database.sink,
      'connector.class': CLASS,
      'topic.prefix': 'db.',
      'timestamp.column.name': 'at',
      'db.timezone': 'Europe/Prague',
      'batch.max.rows': '3',
      'poll.interval.ms': '10',
      'table.poll.interval.ms': '50'
    }
    const rowId = ({ value }: SourceRecord): bigint => BigInt((value as ConnectObject).Id as bigint)
    const byId = model.map(({ id }) => id).reverse()
    const byTime = model.toSorted((a, b) => a.us - b.us || Number(a.id - b.id)).map(({ id }) => id)
    const query = { query: `SELECT * FROM ${TABLE} WHERE total > 0;`, 'query.suffix': 'LIMIT 7' }
    const cases: [Record<string, string>, bigint[] | undefined][] = [
      [{ mode: 'incrementing' }, byId],
      [{ mode: 'timestamp+incrementing' }, byTime],
      [{ mode: 'timestamp' }, undefined],
      [{ mode: 'timestamp', ...query }, undefined],
      [{ mode: 'bulk' }, undefined]
    ]
    for (const [given, exactly] of cases) {
      const offsets = new Map<string, string>()
      const ids: bigint[] = []
      await run({ ...base, ...given }, offsets, (record) => ids.push(rowId(record)) === 7)
      await run({ ...base, ...given }, offsets, async (record) => {
        if (ids.push(rowId(record)) === 13)
          await database.sql(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'odradek-connect%'"
          )
        return new Set(ids).size === model.length
      })
      assert.deepEqual(exactly === undefined ? [...new Set(ids)].sort() : ids, exactly ?? byId, JSON.stringify(given))
    }

    // Java's offset after the last row but one; then a new table.
    const partition = '{"protocol":"1","table":"My \\"shop\\".Order"}'
    const offset = (id: bigint): string => `{"timestamp_nanos":6000,"incrementing":${id},"timestamp":1719792000000}`
    const offsets = new Map([[partition, offset(byTime[28])]])
    const records: SourceRecord[] = []
    await run({ ...base, mode: 'timestamp+incrementing' }, offsets, async (record) => {
      if (records.push(record) === 2) return true
      await database.sql(`CREATE TABLE late ("Id" int GENERATED ALWAYS AS IDENTITY, at timestamptz NOT NULL);
      INSERT INTO late (at) VALUES (now() + interval '1 day'), (now() - interval '1 minute')`)
      return false
    })
    assert.deepEqual(
      records.map((record) => [record.topic, record.key, rowId(record)]),
      [
        ['db.Order', undefined, byTime[29]],
        ['db.late', undefined, 2n]
      ]
    )
    assert.equal(offsets.get(partition), offset(byTime[29]))
    const [{ value, valueSchema }] = records
    assert.equal(valueSchema?.name, 'Order')
    assert.deepEqual(
      valueSchema?.fields?.map(({ name, schema }) => `${name} ${schema.type}${schema.optional ? '?' : ''}`),
      ['Id INT64', 'at INT64', 'total BYTES', 'mood STRING?']
    )
    assert.equal(
      JSON.stringify({ ...(value as ConnectObject), Id: 0 }),
      '{"Id":0,"at":"2024-07-01T00:00:00.000Z","total":"1.50","mood":"ok"}'
    )

    const fails = (given: Record<string, string>, expected: RegExp) =>
      assert.rejects(
        run({ ...base, ...given }, new Map(), () => true),
        expected
      )
    await fails(
      { mode: 'bulk', 'query.masked': "SELECT 'hush'::int", 'query.retry.attempts': '2' },
      /failed: 22P02; [^']*attempts is 2/
    )
    await fails(
      { mode: 'bulk', 'connection.password': 'wrong', 'connection.backoff.ms': '1' },
      /connection.attempts is 3/
    )
    await database.sql('ALTER TABLE late ALTER at DROP NOT NULL')
    await fails({ mode: 'timestamp', 'schema.pattern': 'pub%' }, /public.late with null in at would never be read/)
  }
)

const ORDERS = 'CREATE TABLE orders (id serial, at timestamptz NOT NULL DEFAULT now())'
const INSERT = 'INSERT INTO orders DEFAULT VALUES'

/** Polls while a transaction is open, and commits it once the source has seen a later row. Returns the first 2 ids. */
async function pollOverlap(
  { primary, polled }: Record<'primary' | 'polled', TestDatabase>,
  { given, begin, finish }: { given: Record<string, string>; begin: string; finish: string }
): Promise<unknown[]> {
  await using slow = new TestDatabase(primary.server, primary.name)
  await using fast = new TestDatabase(primary.server, primary.name)
  await primary.sql('TRUNCATE orders RESTART IDENTITY')
  // The fast transaction has the lower transaction id, so the slow one is beyond the end of a snapshot.
  await fast.sql('BEGIN; SELECT txid_current()')
  await slow.sql(`BEGIN; ${begin}`)
  await fast.sql('INSERT INTO orders VALUES (2, clock_timestamp()); COMMIT')

  const settings = { ...polled.sink, 'connector.class': 'PostgresPollingSource', 'poll.interval.ms': '10', ...given }
  const ids: unknown[] = []
  const commit = async (): Promise<void> => {
    const isPolling = "SELECT count(*) > 0 FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND query ~ 'pg_locks'"
    await polled.shows(isPolling, ['t'])
    await slow.sql(`${finish}; COMMIT`)
  }
  const isDone = ({ value }: SourceRecord): boolean => ids.push((value as ConnectObject).id) === 2
  await Promise.all([run(settings, new Map(), isDone), commit()])
  return ids
}

postgresTest(
  'ids and queries wait for a row that commits after a later row',
  async (database) => {
    await database.sql(ORDERS)
    const times = {
      query: 'SELECT * FROM orders',
      'topic.prefix': 'orders',
      'incrementing.column.name': 'id',
      'timestamp.column.name': 'at',
      'timestamp.delay.interval.ms': '0',
      'transaction.isolation.mode': 'REPEATABLE_READ'
    }
    for (const [given, begin, finish] of [
      [{ mode: 'incrementing' }, INSERT, ''],
      [{ mode: 'incrementing' }, "SELECT nextval('orders_id_seq')", 'INSERT INTO orders VALUES (1)'],
      [{ mode: 'timestamp', ...times }, 'SELECT', INSERT],
      [{ mode: 'timestamp+incrementing', ...times }, 'SELECT', INSERT]
    ] as const) {
      assert.deepEqual(await pollOverlap({ primary: database, polled: database }, { given, begin, finish }), [1, 2])
    }

    await using reader = new TestDatabase(database.server, database.name)
    await reader.sql('BEGIN; SELECT * FROM orders')
    await run({ ...database.sink, mode: 'incrementing' }, new Map(), () => true)
  },
  [{ isRestricted: true }]
)

standbyTest("a standby's rows wait for the open transactions of its primary", async ({ primary, standby }) => {
  await primary.sql(ORDERS)
  const overlap = { given: { mode: 'incrementing' }, begin: INSERT, finish: '' }
  assert.deepEqual(await pollOverlap({ primary, polled: standby }, overlap), [1, 2])
})

postgresTest(
  "only a new connector of Odradek's class sends Gregorian dates, arrays and unknown types",
  async (database) => {
    await database.sql(`CREATE TYPE mood AS ENUM ('ok');
    CREATE TABLE days (day date, ids int[], moods mood[], prices numeric(4,2)[], boxes box[], place point);
    INSERT INTO days VALUES ('0001-01-01', '{1,NULL}', '{ok}', '{1.5}', '{(1,1),(0,0);(2,2),(0,0)}', '(1,2)')`)
    const readRow = async (given: Record<string, string>): Promise<unknown> => {
      const records: SourceRecord[] = []
      await run({ ...database.sink, mode: 'bulk', ...given }, new Map(), (record) => records.push(record) > 0)
      return JSON.parse(JSON.stringify(records[0].value))
    }
    const own = { 'connector.class': 'PostgresPollingSource' }
    assert.deepEqual(await readRow({ ...own, ...NEW_CONNECTOR }), {
      day: '0001-01-01T00:00:00.000Z',
      ids: [1, null],
      moods: ['ok'],
      prices: ['1.50'],
      boxes: ['(1,1),(0,0)', '(2,2),(0,0)'],
      place: '(1,2)'
    })
    for (const given of [own, { 'connector.class': CLASS, ...NEW_CONNECTOR }])
      assert.deepEqual(await readRow(given), { day: '0000-12-30T00:00:00.000Z' })

    await database.sql("UPDATE days SET ids = '{{1},{2}}'")
    await assert.rejects(readRow({ ...own, ...NEW_CONNECTOR }), /ids of public.days.*several dimensions. Cast/)
  }
)
