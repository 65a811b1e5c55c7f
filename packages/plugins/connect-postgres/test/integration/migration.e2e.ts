// The connectors under Debezium's and Confluent's class names, on what Debezium, an administrator or an earlier release
// has left.
import assert from 'node:assert/strict'
import {
  type ConnectObject,
  DATE_SCHEMA,
  readFrom,
  type Schema,
  TIME_SCHEMA,
  TIMESTAMP_SCHEMA,
  writeTo
} from '@odradek/connect'
import { postgresTest, TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { TestWorker } from '../../../../services/connect/test/support/test-worker.ts'
import { SETUP } from './debezium/scenario.ts'
import { eventOf, Reader, sink, source } from './reader.ts'

const ITEMS = 'CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1)'
const DEBEZIUM_SINK = { 'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector' }
const CONFLUENT_SINK = { 'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector' }

async function afterSnapshot(settings: Record<string, string>): Promise<ConnectObject> {
  return (await readFrom(source, settings, { records: 1 }))[0].offset
}

postgresTest('an offset without a format keeps keys, values and a growing publication', async (database) => {
  await database.sql(
    `CREATE TABLE lines (b serial, a interval, PRIMARY KEY (a, b)); INSERT INTO lines VALUES (1, '1 day')`
  )
  const { system, lsn, changes, tables, partial } = await afterSnapshot(database.source)
  await database.sql(`INSERT INTO lines VALUES (2, '2 days'); ${ITEMS}`)
  await using reader = new Reader(database.debezium, { system, lsn, changes, tables, partial })
  const [{ keySchema }] = await reader.expect('c 2|P2D - 2|P2D', 'r 1 - 1')
  assert.equal(keySchema?.fields?.[0].schema.default, undefined)
  await using next = new Reader(database.debezium, await reader.stop())
  await database.sql(`INSERT INTO lines VALUES (3, '3 days')`)
  await next.expect('c 3|P3D - 3|P3D')
})

postgresTest(
  "Debezium's offset continues at its slot without a snapshot, unless the slot is gone",
  async (database) => {
    await database.sql(`${ITEMS}; CREATE PUBLICATION dbz_publication FOR ALL TABLES`)
    const [lsn] = await database.sql(
      `SELECT lsn - '0/0' FROM pg_create_logical_replication_slot('${database.name}', 'pgoutput')`
    )
    await database.sql('INSERT INTO items VALUES (2)')
    const offset = { lsn: Number(lsn), txId: 5, ts_usec: 1 }
    await using reader = new Reader(database.debezium, offset)
    await reader.expect('c 2 - 2')
    await reader.stop()
    await using interrupted = new Reader(database.debezium, {
      ...offset,
      snapshot: 'INITIAL',
      snapshot_completed: false
    })
    await interrupted.expect('r 1 - 1', 'r 2 - 2')
    await using lost = new Reader({ ...database.debezium, 'slot.name': 'gone' }, offset)
    await assert.rejects(lost.take(1), /does not exist any more/)
  }
)

postgresTest('the events of a new table arrive once, and a newly listed table gets a snapshot', async (database) => {
  await database.sql(`${ITEMS}; CREATE TABLE later (id int PRIMARY KEY); INSERT INTO later VALUES (7)`)
  const settings = { ...database.debezium, 'table.exclude.list': '.*public.later', 'table.poll.interval.ms': '1' }
  const offset = await afterSnapshot(settings)
  await database.sql(
    'CREATE TABLE outbox (id int PRIMARY KEY); INSERT INTO outbox VALUES (2), (3); DELETE FROM outbox WHERE id = 2'
  )
  await using reader = new Reader(settings, offset)
  await reader.expect('c 2 - 2', 'c 3 - 3', 'd 2 2 -', 'tombstone 2')
  await database.sql('INSERT INTO items VALUES (4)')
  await reader.expect('c 4 - 4')
  await using next = new Reader(database.debezium, await reader.stop())
  await next.expect('r 7 - 7')
  await using again = new Reader({ ...settings, 'snapshot.mode': 'always' }, await next.stop())
  await again.expect('r 1 - 1', 'r 4 - 4', 'r 3 - 3')
})

postgresTest(
  "an administrator's publication stays as it is, and patterns without a match are reported",
  async (database) => {
    await database.sql(
      `${ITEMS}; CREATE TABLE secrets (id int PRIMARY KEY); CREATE PUBLICATION dbz_publication FOR TABLE items`
    )
    const lists = {
      'table.include.list': 'public.items,public.secrets,orders',
      'column.mask.with.1.chars': '.*items.pin'
    }
    await using reader = new Reader({ ...database.debezium, ...lists, 'snapshot.mod': 'never' })
    await reader.expect('r 1 - 1')
    assert.match(
      reader.warnings.join(),
      /snapshot.mod is unknown.*orders of table.include.list.*items.pin of column.mask.*no changes of the table public.secrets/
    )
    await reader.stop()
    await afterSnapshot(database.source)
    assert.deepEqual(await database.sql('SELECT tablename FROM pg_publication_tables'), ['items'])
  }
)

postgresTest('no publication for all tables surprises a file that names no pgoutput', async (database) => {
  await database.sql('CREATE TABLE loose AS SELECT 1 AS n')
  await assert.rejects(
    afterSnapshot({ ...database.debezium, 'plugin.name': '' }),
    /refuse updates and deletes of public.loose/
  )
  await afterSnapshot({
    ...database.debezium,
    'plugin.name': '',
    'replica.identity.autoset.values': 'public.loo.*:FULL'
  })
  await database.sql('UPDATE loose SET n = 2')
})

postgresTest('heartbeats run their query, and a message outside of a transaction is not repeated', async (database) => {
  await database.sql(`${ITEMS}; CREATE SEQUENCE beats`)
  const offset = await afterSnapshot(database.debezium)
  await database.sql("SELECT pg_logical_emit_message(false, 'p', 'lone'); INSERT INTO items VALUES (2)")
  await using reader = new Reader(database.debezium, offset)
  const [message] = await reader.take(1)
  assert.deepEqual([message.topic, eventOf(message).op], ['shop.message', 'm'])
  const beats = { 'heartbeat.interval.ms': '1', 'heartbeat.action.query': "SELECT nextval('beats')" }
  await using next = new Reader({ ...database.debezium, ...beats }, await reader.stop())
  const topics = new Set<unknown>()
  while (!topics.has('shop.public.items') || topics.size < 2) topics.add((await next.take(1))[0].topic)
  assert.deepEqual(topics, new Set(['shop.public.items', '__debezium-heartbeat.shop']))
  assert.deepEqual(await database.sql('SELECT is_called FROM beats'), ['t'])
})

postgresTest('a sink keeps writing to the tables and columns that exist, in either spelling', async (database) => {
  const write = (settings: object, topic: string) =>
    writeTo(sink, { ...database.sink, 'auto.create': 'true', 'auto.evolve': 'true', ...settings }, [
      { topic, value: { Id: 1 } }
    ])
  await database.sql('CREATE SCHEMA a')
  await write({}, 'a.Old')
  for (const settings of [DEBEZIUM_SINK, CONFLUENT_SINK])
    for (const topic of ['a.Old', 'a.New']) await write(settings, topic)
  await write(CONFLUENT_SINK, 'none.New')
  assert.deepEqual(await database.sql('TABLE "a_Old"'), ['1', '1', '1'])
  assert.deepEqual(
    await database.sql(
      "SELECT table_schema, table_name, column_name FROM information_schema.columns WHERE table_schema IN ('a', 'public') ORDER BY 1, 2"
    ),
    ['a|New|Id', 'public|a_Old|Id', 'public|a_new|id', 'public|none_New|Id']
  )
})

postgresTest(
  'slot.failover makes a slot that standbys synchronize, or reports that the server cannot',
  async (database) => {
    await database.sql(ITEMS)
    await using reader = new Reader({ ...database.debezium, 'slot.failover': 'true' })
    await reader.take(1)
    if (Number(await database.sql('SHOW server_version_num')) >= 170_000) await database.slotHas('failover')
    else assert.match(reader.warnings.join(), /slot.failover has no effect/)
  }
)

postgresTest('max.retries ends the retries of a sink', async (database) => {
  await database.sql(
    `CREATE TABLE topic (n int); ALTER DATABASE ${database.name} SET default_transaction_read_only = on`
  )
  const context = { settings: { ...database.sink, 'max.retries': '1' }, signal: new AbortController().signal }
  const opened = await sink.open({ ...context, reject: async () => undefined, log: () => undefined })
  const record = {
    topic: 'topic',
    partition: 0,
    offset: 0,
    key: null,
    keySchema: null,
    valueSchema: null,
    timestamp: 0,
    headers: []
  }
  for (const name of ['RetriableException', 'Error'])
    await assert.rejects(async () => opened.write([{ ...record, value: { n: 1 } }]), { name })
  await opened.close?.()
})

postgresTest("the sink restores the types of Debezium's format, and keeps large values", async (database) => {
  const tables = ['rare', 'extreme', 'big', 'shapes']
  await database.sql(`${SETUP}; CREATE SCHEMA copy;
    CREATE TABLE shapes AS SELECT id, c9, c10, c11, c12, c13, c14 FROM exotic; ALTER TABLE shapes ADD PRIMARY KEY (id)`)
  // Debezium's records lack the zone of a time, the months of an interval, and leading zeros of bits.
  await database.sql("UPDATE rare SET c0 = '12:00Z', c1 = '5 hours', c6 = B'10'")
  for (const table of tables) await database.sql(`CREATE TABLE copy.${table} (LIKE ${table} INCLUDING ALL)`)
  await using worker = await TestWorker.start({ worker: { 'consumer.metadata.max.age.ms': '200' } })
  await worker.request('PUT', '/connectors/source/config', {
    ...database.debezium,
    'table.include.list': `public.(${tables.join('|')})`
  })
  await worker.request('PUT', '/connectors/sink/config', {
    ...database.sink,
    ...DEBEZIUM_SINK,
    topics: tables.map((table) => `shop.public.${table}`).join(),
    'collection.name.format': `copy.\${source.table}`,
    'insert.mode': 'upsert',
    'primary.key.mode': 'record_key'
  })
  for (const statement of ['SELECT', 'UPDATE big SET n = 1'])
    for (const table of tables)
      await database.shows(
        `TABLE copy.${table} ORDER BY id`,
        await database.sql(`${statement}; TABLE ${table} ORDER BY id`)
      )
})

postgresTest(
  'after a promotion the stream continues only from a position that the new timeline shares',
  async (database) => {
    const { server } = database
    await database.sql(ITEMS)
    const offset = await afterSnapshot(database.debezium)
    await server.stop()
    server.write('data/recovery.signal', '')
    await server.start('restore_command=false')
    // The server accepts read-only connections before its promotion has ended.
    await database.shows('SELECT pg_is_in_recovery()', ['f'])
    const [lsn] = await database.sql('INSERT INTO items VALUES (2); SELECT pg_current_wal_insert_lsn()')
    await using ahead = new Reader(database.debezium, { ...offset, lsn })
    await assert.rejects(ahead.take(1), /promoted or restored server/)
    await using reader = new Reader(database.debezium, offset)
    const [record] = await reader.expect('c 2 - 2')
    assert.deepEqual([offset.timeline, record.offset.timeline], [1, 2])
  }
)

postgresTest('a table is described only when the transaction that made it is visible', async (database) => {
  await database.sql(ITEMS)
  const offset = await afterSnapshot(database.debezium)
  // A commit that waits for a standby is in the log, but no other session sees it. Only the writer's commits wait.
  await database.sql(`ALTER SYSTEM SET synchronous_commit = local`)
  await database.sql(`ALTER SYSTEM SET synchronous_standby_names = 'absent'`)
  await database.sql('SELECT pg_reload_conf()')
  await using writer = new TestDatabase(database.server, database.name)
  const waiting = `FROM pg_stat_activity WHERE wait_event = 'SyncRep'`
  const release = () => database.sql(`SELECT pg_cancel_backend(pid) ${waiting}`)
  const commitUnseen = async (statements: string) => {
    const committed = writer.sql(`SET synchronous_commit = on; ${statements}`)
    await database.shows(`SELECT count(*) ${waiting}`, ['1'])
    return { committed }
  }
  try {
    // The checkpointer announces the standby, and has read the settings by the end of its next checkpoint.
    await database.shows('SHOW synchronous_standby_names', ['absent'])
    await database.sql('CHECKPOINT')
    await database.sql('CHECKPOINT')
    await using reader = new Reader(database.debezium, offset)
    // Other transactions need no wait, which would never end if the source were that standby.
    const plain = await commitUnseen('INSERT INTO items VALUES (2)')
    await reader.expect('c 2 - 2')
    await release()
    await plain.committed
    const made = await commitUnseen(`CREATE TABLE fresh (b int DEFAULT 7, a int, PRIMARY KEY (a, b));
      INSERT INTO fresh VALUES (1, 2)`)
    const taken = reader.expect('c 2|1 - 1|2')
    const checks = `SELECT count(*) FROM pg_stat_activity WHERE query ~ 'pg_locks' AND pid <> pg_backend_pid()`
    await Promise.race([taken, database.shows(checks, ['1'])])
    await release()
    await made.committed
    const [{ keySchema }] = await taken
    const fields = keySchema?.fields?.map(({ schema }) => `${schema.optional} ${schema.default}`)
    assert.deepEqual(fields, ['false undefined', 'false 7'])
  } finally {
    await database.sql('ALTER SYSTEM RESET ALL')
    await database.sql('SELECT pg_reload_conf()')
  }
})

for (const mode of ['no_data', 'initial'])
  postgresTest(
    `signals ask for snapshots, which continue after a restart (snapshot.mode=${mode})`,
    async (database) => {
      await database.sql(`CREATE TABLE items (id int PRIMARY KEY);
      CREATE TABLE signals (id serial PRIMARY KEY, type text, data text)`)
      const settings = {
        ...database.debezium,
        'snapshot.mode': mode,
        'max.batch.size': '2',
        'table.include.list': 'public.items',
        'signal.data.collection': 'public.signals'
      }
      let reader = new Reader(settings)
      await using _ = { [Symbol.asyncDispose]: () => reader[Symbol.asyncDispose]() }
      const rows = async (count: number): Promise<string[]> => {
        const events: string[] = []
        while (events.length < count) {
          const { op, after, source } = eventOf((await reader.take(1))[0])
          if (source.table === 'items') events.push(`${op}${after?.id}${op === 'r' ? ` ${source.snapshot}` : ''}`)
        }
        return events
      }
      const signal = (data: object, type = 'execute-snapshot'): string =>
        `INSERT INTO signals (type, data) VALUES ('${type}', '${JSON.stringify({ 'data-collections': ['public.it.*'], ...data })}');`
      const where = (filter: string) => ({ 'additional-conditions': [{ 'data-collection': 'public.items', filter }] })
      await reader.next()
      await database.sql('INSERT INTO items SELECT generate_series(1, 6)')
      await rows(6)

      await database.sql(signal(where('id <> 2')))
      assert.deepEqual(await rows(2), ['r1 incremental', 'r3 incremental'])
      const offset = await reader.stop()
      await database.sql('DELETE FROM items WHERE id = 5; INSERT INTO items VALUES (7)')
      reader = new Reader({ ...settings, 'tombstones.on.delete': 'false' }, offset)
      assert.deepEqual(await rows(4), ['dundefined', 'c7', 'r4 incremental', 'r6 incremental'])

      await database.sql(`${signal({})} ${signal({}, 'stop-snapshot')} ${signal({ limit: 1 })} ${signal({}, 'pause-snapshot')}
      ${signal(where('true); COMMIT; SELECT (1'))} ${signal(where('absent = 1'))} ${signal({ type: 'BLOCKING', ...where('id < 3') })}`)
      assert.deepEqual(await rows(2), ['r1 first', 'r2 last'])

      // The blocking snapshot can overtake the incremental one, whose invalid filter is then reported later.
      let id = 8
      do {
        await database.sql(`INSERT INTO items VALUES (${id})`)
        assert.deepEqual(await rows(1), [`c${id++}`])
      } while (reader.offset?.requests !== undefined)
      assert.equal(
        reader.warnings.filter((text) => /is ignored|is cancelled/.test(text)).length,
        4,
        `${reader.warnings}`
      )
    }
  )

postgresTest('db.timezone is the zone of the columns without one', async (database) => {
  await database.sql('CREATE TABLE zoned (at timestamp, instant timestamptz, clock time, day date)')
  const field = (name: string, schema: Schema) => ({ name, schema })
  const fields = [
    field('at', TIMESTAMP_SCHEMA),
    field('instant', TIMESTAMP_SCHEMA),
    field('clock', TIME_SCHEMA),
    field('day', DATE_SCHEMA)
  ]
  const at = new Date('2024-07-01T02:00Z')
  const value = { at, instant: at, clock: new Date(3_600_000), day: new Date('2024-07-01') }
  const records = [{ topic: 'zoned', valueSchema: { type: 'STRUCT', fields }, value }] as const
  const settings = { ...database.sink, ...CONFLUENT_SINK, 'db.timezone': 'America/New_York' }
  await writeTo(sink, settings, records)
  await writeTo(sink, { ...settings, 'date.timezone': 'UTC' }, records)
  assert.deepEqual(await database.sql(`SELECT at, instant AT TIME ZONE 'UTC', clock, day FROM zoned ORDER BY day`), [
    '2024-06-30 22:00:00|2024-07-01 02:00:00|20:00:00|2024-06-30',
    '2024-06-30 22:00:00|2024-07-01 02:00:00|20:00:00|2024-07-01'
  ])
})
