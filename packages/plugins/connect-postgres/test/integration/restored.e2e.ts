// The sink's table or its whole server is put back to an earlier state, while the connector's offsets go on.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, type TestContext } from 'node:test'
import { startKafka } from 'odradek'
import { PASSWORD, postgresTest, soon, type TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { TestWorker } from '../../../../services/connect/test/support/test-worker.ts'

const CONSENT = { 'errors.lost.records.until': '2100-01-01T00:00Z' }
const UPSERTS = { 'insert.mode': 'upsert', 'pk.mode': 'record_key', 'pk.fields': 'id', 'delete.enabled': 'true' }
const REPLACED = /items\S* was replaced by one that lacks the sink's last change.*errors.lost.records.until/

const broker = await startKafka({
  config: {
    'group.initial.rebalance.delay.ms': 0,
    'group.consumer.heartbeat.interval.ms': 100,
    'group.consumer.min.heartbeat.interval.ms': 100
  }
})
after(() => broker.close())

async function setUp(database: TestDatabase, context: TestContext, settings: Record<string, string> = {}) {
  const { name, server } = database
  const worker = await TestWorker.start({
    bootstrapServers: broker.bootstrapServers,
    worker: { 'consumer.fetch.max.wait.ms': '20' }
  })
  context.after(() => worker[Symbol.asyncDispose]())
  await worker.kafka.admin().createTopics([{ name }])
  await database.sql('CREATE TABLE items (id int PRIMARY KEY, n numeric(5, 2), at timestamptz)')

  const producer = worker.kafka.producer()
  const config = {
    ...database.sink,
    topics: name,
    'table.name.format': 'items',
    'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter.schemas.enable': 'false',
    'key.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'key.converter.schemas.enable': 'false',
    'retry.backoff.ms': '100',
    'max.retries': '1000',
    ...settings
  }
  const get = async (path: string) => JSON.stringify((await worker.request('GET', `/connectors/${name}/${path}`)).body)
  let count = 0

  const sink = {
    /** Inserts a row, or deletes one. */
    async send(deletedId?: number) {
      const value = deletedId === undefined ? JSON.stringify({ id: count, n: 1, at: '2024-01-02 03:04' }) : null
      await producer.send({ topic: name, key: String(deletedId ?? count), value })
      count++
    },
    failsWith: (cause: RegExp) => soon(async () => assert.match(await get('status'), cause)),

    async start(more: Record<string, string> = {}) {
      await worker.request('PUT', `/connectors/${name}/stop`)
      await worker.request('PUT', `/connectors/${name}/config`, { ...config, ...more })
      await worker.request('PUT', `/connectors/${name}/resume`)
    },

    /** Sends a record, and waits for the commit of its offset. */
    async advance(deletedId?: number) {
      await sink.send(deletedId)
      await soon(async () => assert.ok((await get('offsets')).includes(`:${count}}`), await get('status')))
    },

    async setOffset(offset: number) {
      const offsets = [{ partition: { kafka_topic: name, kafka_partition: 0 }, offset: { kafka_offset: offset } }]
      await worker.request('PUT', `/connectors/${name}/stop`)
      await worker.request('PATCH', `/connectors/${name}/offsets`, { offsets })
    },

    /** Returns the function that restores the dump. */
    dump(...flags: string[]): () => void {
      const run = (program: string, args: string[], input?: Buffer) =>
        execFileSync(join(server.programs, program), ['-h127.0.0.1', `-p${server.port}`, '-Upostgres', ...args], {
          env: { PGPASSWORD: PASSWORD },
          input
        })
      const dump = run('pg_dump', ['-Fc', name])
      return () => void run('pg_restore', ['-d', name, '--single-transaction', ...flags], dump)
    }
  }
  await sink.start()
  await sink.advance()
  return sink
}

const IDS = 'SELECT id FROM items ORDER BY id'

postgresTest(
  'an appending sink stops at a table from an older dump, and can make up for it',
  async (database, context) => {
    const sink = await setUp(database, context)
    const restore = sink.dump('--clean')
    await sink.advance()
    await database.sql('VACUUM FULL items')
    await sink.advance()

    restore()
    await sink.send()
    await sink.failsWith(REPLACED)
    assert.deepEqual(await database.sql(IDS), ['0'])

    await sink.setOffset(1)
    await sink.start(CONSENT)
    await sink.advance()
    await sink.start()
    await sink.advance()
    assert.deepEqual(await database.sql(IDS), ['0', '1', '2', '3', '4', '5'])
  }
)

postgresTest('table maintenance does not stop a sink, but a rollback to older rows does', async (database, context) => {
  const sink = await setUp(database, context, UPSERTS)
  const restore = sink.dump('--clean')
  for (const upkeep of [
    'VACUUM (FULL, FREEZE) items',
    'ALTER TABLE items ALTER id TYPE bigint',
    'ALTER TABLE items SET UNLOGGED'
  ]) {
    await database.sql(upkeep)
    await database.sql('ALTER TABLE items ALTER n SET DEFAULT 0')
    await sink.advance()
  }

  restore()
  await database.sql('GRANT SELECT ON items TO PUBLIC')
  await sink.start()
  await sink.send()
  await sink.failsWith(REPLACED)

  // Confluent's sink goes on.
  await sink.start({ 'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector' })
  await sink.advance()
})

postgresTest(
  'a sink continues in a table from a complete dump, and stops if a delete is missing',
  async (database, context) => {
    const sink = await setUp(database, context, UPSERTS)
    sink.dump('--clean')()
    await database.sql(`ALTER DATABASE ${database.name} SET DateStyle = 'German'`)
    await sink.start()
    await sink.advance()

    await sink.advance(0)
    sink.dump('--clean')()
    await sink.advance()

    const restore = sink.dump('--clean')
    await sink.advance(1)
    restore()
    await sink.send()
    await sink.failsWith(REPLACED)

    // This dump is older than the deleted row.
    await sink.start(CONSENT)
    await sink.advance()
    await sink.start()
    const restoreAgain = sink.dump('--clean')
    await sink.advance()
    await sink.advance()
    await sink.advance(8)
    restoreAgain()
    await sink.send()
    await sink.failsWith(REPLACED)
  }
)

postgresTest('a sink continues in a moved table whose trigger changes its rows', async (database, context) => {
  const sink = await setUp(database, context)
  await database.sql(`
    CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.at = now(); RETURN NEW; END';
    CREATE TRIGGER stamp BEFORE INSERT ON items FOR EACH ROW EXECUTE FUNCTION stamp()`)
  await sink.advance()

  sink.dump('--clean')()
  await sink.advance()
  assert.deepEqual(await database.sql(IDS), ['0', '1', '2'])
})

postgresTest('an appending sink continues in a staging table that has another writer', async (database, context) => {
  const sink = await setUp(database, context)
  await database.sql('TRUNCATE items; INSERT INTO items VALUES (-1)')
  await sink.advance()
  await database.sql('ALTER TABLE items RENAME TO old; CREATE TABLE items (LIKE old)')
  await sink.advance()
  assert.deepEqual(
    [await database.sql('SELECT id FROM old ORDER BY id'), await database.sql(IDS)],
    [['-1', '1'], ['2']]
  )
})

postgresTest(
  'a sink survives a crash of its server, but stops after a data directory rollback',
  async (database, context) => {
    const { server } = database
    const [data, backup] = ['data', 'backup'].map((name) => join(server.folder, name))
    const sink = await setUp(database, context)
    await server.stop('SIGQUIT')
    execFileSync('cp', ['-a', data, backup])
    await server.start()
    await sink.advance()

    await server.stop('SIGQUIT')
    rmSync(data, { recursive: true })
    renameSync(backup, data)
    await server.start()
    await database.sql('CREATE TABLE other AS SELECT generate_series(1, 10000)')
    await sink.start()
    await sink.send()
    await sink.failsWith(/has lost transactions.*errors.lost.records.until/)
  }
)
