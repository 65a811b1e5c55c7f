// The connectors on a database that someone else runs: behind a pooler, with row security and with other defaults.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import {
  type ConnectObject,
  type GivenRecord,
  RetriableError,
  type Settings,
  type SinkContext,
  type SourceConnector,
  type SourceRecord,
  writeTo
} from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { createNodeWorld } from '@odradek/world/node'
import { freePort } from '../../../../../test/support/brokers.ts'
import { Server } from '../../../../../test/support/postgres/instance.ts'
import { Pooler } from '../../../../../test/support/postgres/pooler.ts'
import {
  findPgBouncer,
  findPostgres,
  managedTest,
  postgresTest,
  soon,
  TestDatabase
} from '../../../../../test/support/postgres/server.ts'
import { Reader, sink } from './reader.ts'

const MIRROR = { 'insert.mode': 'upsert', 'pk.mode': 'record_key', 'pk.fields': 'id', 'delete.enabled': 'true' }
const polling = ownConnectors(createNodeWorld(), '1').find(({ name }) => name.includes('Polling')) as SourceConnector
const inSchema = ({ sink }: TestDatabase, schema: string): Settings => ({
  ...sink,
  'connection.url': `${sink['connection.url']}?currentSchema=${schema}`
})

async function openSink(settings: Settings, more: Partial<SinkContext> = {}) {
  const warnings: string[] = []
  const opened = await sink.open({
    settings,
    signal: new AbortController().signal,
    reject: (_, error) => Promise.reject(error),
    log: (message) => void warnings.push(message),
    ...more
  })
  const base = {
    topic: 'topic',
    partition: 0,
    keySchema: null,
    key: null,
    valueSchema: null,
    timestamp: 0,
    headers: []
  }
  return {
    warnings,
    write: async (...records: GivenRecord[]) =>
      opened.write(records.map((record, offset) => ({ ...base, offset, ...record }))),
    [Symbol.asyncDispose]: async () => void (await opened.close?.())
  }
}

/** The first batch of the table `items`. */
async function poll(settings: Settings): Promise<SourceRecord[]> {
  const batches = polling.read({
    settings: { ...settings, mode: 'bulk', query: 'TABLE items', 'topic.prefix': 'topic' },
    signal: AbortSignal.timeout(120_000),
    offsetOf: async () => undefined,
    onCommitted: () => undefined,
    onDelivered: () => undefined,
    log: (message) => assert.doesNotMatch(message, /failed|attempt/)
  })
  for await (const batch of batches) return [batch].flat()
  return assert.fail('the source has no records')
}

/** A server behind a pooler with one session, which keeps its state. */
async function startPooled(context: TestContext) {
  const [programs, program] = [findPostgres(context, 18), findPgBouncer(context)]
  if (programs === undefined || program === undefined) return undefined
  const stack = new AsyncDisposableStack()
  context.after(() => stack.disposeAsync())
  const server = stack.use(new Server(programs, await freePort()))
  await server.start()
  const database = stack.use(new TestDatabase(server, 'postgres'))
  await database.useRoles()
  const pooler = stack.use(new Pooler(program, await freePort(), server))
  await pooler.start('default_pool_size=1', 'query_wait_timeout=2', 'server_login_retry=0.2')
  database.access.sinkPort = pooler.port
  return { server, database }
}

managedTest('currentSchema applies to tables and triggers, and each commit is durable', async (database) => {
  await database.sql(`CREATE SCHEMA copy; CREATE TABLE topic (id int PRIMARY KEY);
      CREATE TABLE copy.topic (id int PRIMARY KEY); CREATE TABLE copy.audit (level text);
      CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN INSERT INTO audit VALUES (current_setting('synchronous_commit')); RETURN NULL; END $$;
      CREATE TRIGGER audit AFTER INSERT ON copy.topic FOR EACH ROW EXECUTE FUNCTION audit()`)
  for (const [id, level] of ['off', 'remote_apply'].entries()) {
    await database.sql(`ALTER DATABASE ${database.name} SET synchronous_commit = ${level}`)
    // A pooled session keeps the earlier default.
    const sessions = "FROM pg_stat_activity WHERE usename = 'writer'"
    await database.shows(`SELECT pg_terminate_backend(pid) ${sessions}`, [])
    await using task = await openSink({ ...inSchema(database, 'copy'), ...MIRROR })
    await task.write({ key: id, value: {} })
  }
  assert.deepEqual(await database.sql('TABLE copy.audit'), ['local', 'remote_apply'])
  assert.deepEqual(await database.sql('TABLE public.topic'), [])
})

managedTest(
  'early dates survive the polling source and the sink if the header or the settings state the calendar, whatever the defaults of the database',
  async (database) => {
    await database.sql(`CREATE SCHEMA shop; CREATE TABLE shop.items (day date, at timestamp, instant timestamptz);
      CREATE TABLE shop.topic (LIKE shop.items);
      INSERT INTO shop.items SELECT day, day + time '23:30', day + time '00:30'
        FROM unnest('{0001-01-01,0101-03-01 BC,1500-02-28,1500-03-01,1582-10-04,1582-10-15}'::date[]) day;
      ALTER DATABASE ${database.name} SET DateStyle = 'German'; ALTER DATABASE ${database.name} SET TimeZone = 'Asia/Tokyo'`)
    const shop = inSchema(database, 'shop')
    const calendar = (name?: string): Settings => (name ? { ...shop, 'date.calendar.system': name } : shop)
    const flat = ({ value, valueSchema }: SourceRecord): GivenRecord => ({ value, valueSchema })
    const withHeaders = (record: SourceRecord): GivenRecord => ({ ...flat(record), headers: record.headers ?? [] })
    const inEnvelope = ({ value, valueSchema }: SourceRecord): GivenRecord => ({
      value: { op: 'c', before: null, after: value, source: {} },
      valueSchema: valueSchema && { type: 'STRUCT', fields: [{ name: 'after', schema: valueSchema }] }
    })
    for (const [read, convert, written, isEqual] of [
      [undefined, withHeaders, undefined, true],
      [undefined, withHeaders, 'legacy', true],
      [undefined, flat, 'legacy', true],
      [undefined, flat, undefined, false],
      ['PROLEPTIC_GREGORIAN', withHeaders, undefined, true],
      ['PROLEPTIC_GREGORIAN', inEnvelope, 'legacy', true]
    ] as const) {
      const records = (await poll(calendar(read))).map(convert)
      await database.sql('TRUNCATE shop.topic')
      assert.deepEqual(await writeTo(sink, calendar(written), records), [])
      assert.equal((await database.sql('TABLE shop.items EXCEPT TABLE shop.topic')).length === 0, isEqual)
    }
  }
)

managedTest(
  'the sink stops before a delete that row security would ignore, until its role has a policy',
  async (database) => {
    await database.sql(`CREATE TABLE topic (id int PRIMARY KEY); ALTER TABLE topic ENABLE ROW LEVEL SECURITY;
      CREATE POLICY reads ON topic FOR SELECT USING (true); CREATE POLICY adds ON topic FOR INSERT WITH CHECK (true);
      CREATE POLICY other ON topic TO reader USING (true); CREATE POLICY narrows ON topic AS RESTRICTIVE USING (true)`)
    await using task = await openSink({ ...database.sink, ...MIRROR })
    await task.write({ key: 1, value: {} })
    assert.equal(task.warnings.length, 0)
    await assert.rejects(task.write({ key: 1, value: null }), /deleted rows would remain in "topic".* no DELETE policy/)
    assert.deepEqual(await database.sql('TABLE topic'), ['1'])

    await database.sql('CREATE POLICY removes ON topic FOR DELETE TO writer USING (true)')
    await using next = await openSink({ ...database.sink, ...MIRROR })
    await next.write({ key: 1, value: null })
    assert.deepEqual([next.warnings, await database.sql('TABLE topic')], [[], []])
  }
)

postgresTest(
  "a heartbeat query may end transactions, and later queries keep the source's settings",
  async (database) => {
    await database.sql(`CREATE SCHEMA copy; CREATE TABLE copy.beats (n int); CREATE TABLE t (id int PRIMARY KEY);
    CREATE PROCEDURE beat() LANGUAGE plpgsql AS $$ BEGIN INSERT INTO copy.beats VALUES (0); COMMIT; END $$;
    ALTER DATABASE ${database.name} SET DateStyle = 'German'`)
    for (const [id, query] of ['BEGIN; INSERT INTO copy.beats VALUES (1); COMMIT', 'CALL beat()'].entries()) {
      await database.sql(`TRUNCATE copy.beats; DROP TABLE IF EXISTS days; TRUNCATE t; INSERT INTO t VALUES (${id})`)
      const beats = { 'heartbeat.interval.ms': '100', 'heartbeat.action.query': query, 'table.poll.interval.ms': '100' }
      await using reader = new Reader({ ...database.source, ...beats, 'slot.name': `${database.name}_${id}` })
      await reader.expect(`r ${id} - ${id}`)
      await database.sql('INSERT INTO t VALUES (9)')
      await reader.expect('c 9 - 9')
      await database.sql("CREATE TABLE days (day date PRIMARY KEY); INSERT INTO days VALUES ('1970-01-03')")
      await reader.expect('r 2 - 2')
      assert.deepEqual([await database.sql('SELECT count(*) > 0 FROM copy.beats'), reader.warnings], [['t'], []])
    }
  }
)

test("the connectors leave a pooler's session as they found it", async (context) => {
  const { database } = (await startPooled(context)) ?? {}
  if (database === undefined) return
  await database.sql(`CREATE SCHEMA shop; CREATE TABLE shop.items AS SELECT 1 AS id;
    ALTER DATABASE postgres SET synchronous_commit = off; ALTER DATABASE postgres SET idle_session_timeout = '1h';
    CREATE VIEW items AS SELECT name FROM pg_settings WHERE setting <> reset_val AND source = 'session'
      AND name NOT IN ('application_name', 'client_encoding');
    CREATE TABLE topic (id int);
    CREATE TABLE leaks (name text);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO leaks TABLE items; RETURN NULL; END $$;
    CREATE TRIGGER note AFTER INSERT ON topic EXECUTE FUNCTION note()`)
  await using other = await openSink(database.sink)
  const leaks = async (): Promise<string[]> => {
    await database.sql('TRUNCATE leaks')
    await other.write({ value: { id: 1 } })
    return database.sql('TABLE leaks ORDER BY 1')
  }
  const before = await leaks()

  await using task = await openSink({ ...inSchema(database, 'shop'), 'auto.create': 'true' })
  await task.write(...(await poll(inSchema(database, 'shop'))).map(({ value }) => ({ value })))
  assert.deepEqual(await database.sql('TABLE shop.topic'), ['1'])
  assert.deepEqual(await leaks(), before)
})

test("a pooler's outage is retried, and a wrong password is not", async (context) => {
  const { server, database } = (await startPooled(context)) ?? {}
  if (server === undefined || database === undefined) return
  await database.sql('CREATE TABLE topic (id int)')
  await using task = await openSink(database.sink)
  await task.write({ value: { id: 1 } })
  await using stranger = await openSink({ ...database.sink, 'connection.password': 'wrong' })
  await assert.rejects(stranger.write({ value: { id: 0 } }), { name: 'SQLException', state: '08P01' })

  await server.stop('SIGQUIT')
  for (let attempt = 0; attempt < 2; attempt++) await assert.rejects(task.write({ value: { id: 2 } }), RetriableError)
  await server.start()
  await soon(() => task.write({ value: { id: 2 } }))
  await database.shows('TABLE topic', ['1', '2'])
})

test('the sink notices a rollback of the server, although its connection to the pooler stays open', async (context) => {
  const { server, database } = (await startPooled(context)) ?? {}
  if (server === undefined || database === undefined) return
  const [data, backup] = [join(server.folder, 'data'), join(server.folder, 'backup')]
  await database.sql('CREATE TABLE topic (id int)')
  await server.stop()
  execFileSync('cp', ['-a', data, backup])
  await server.start()

  const stored = new Map<string, ConnectObject>()
  const notes: SinkContext['notes'] = {
    get: async (name) => stored.get(name),
    put: async (name, note) => void stored.set(name, note as ConnectObject)
  }
  await using task = await openSink(database.sink, { notes })
  await task.write(...Array.from({ length: 5000 }, (_, id) => ({ value: { id } })))
  await server.stop()
  rmSync(data, { recursive: true })
  renameSync(backup, data)
  await server.start()
  await assert.rejects(task.write({ value: { id: 0 } }), /the server has lost transactions/)
})
