// A source stops for what it would omit. Each test follows the advice of the error, and compares the target tables.
import assert from 'node:assert/strict'
import { examineCluster } from '@odradek/operations/checkup'
import { clientsOf } from '@odradek/server/clients'
import { createNodeWorld } from '@odradek/world/node'
import { postgresTest, type TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { eventually, TestWorker } from '../../../../services/connect/test/support/test-worker.ts'
import { guideSettings } from '../../../iceberg/test/integration/model/guide.ts'
import { decodeRegistry, listTables } from '../../src/tables/state.ts'

const TIMEOUT_MS = 30_000
const LINKS = 'CREATE TABLE links (a int NOT NULL, b int NOT NULL, UNIQUE (a, b)); INSERT INTO links VALUES (1, 2)'
const prices = (kind = 'STORED'): string => `CREATE TABLE prices (id int PRIMARY KEY, n int,
  twice int GENERATED ALWAYS AS (2 * n) ${kind}); INSERT INTO prices VALUES (1, 5)`

interface TaskStatus {
  readonly state: string
  readonly trace?: string
}

async function startCopy(
  database: TestDatabase,
  stack: AsyncDisposableStack,
  given: Record<string, string> = {},
  givenSink = {}
) {
  await database.sql('CREATE SCHEMA copy')
  const worker = stack.use(await TestWorker.start())
  const request = async (method: string, path: string, body?: unknown) => {
    const response = await worker.request(method, `/connectors${path}`, body)
    assert.ok(response.status < 300, JSON.stringify(response.body))
    return JSON.parse(JSON.stringify(response.body ?? null))
  }
  const settings: Record<string, string> = { ...database.source, 'table.poll.interval.ms': '100', ...given }
  await request('PUT', '/source/config', settings)
  const sink = { ...guideSettings('name=write-shop'), 'consumer.override.metadata.max.age.ms': '200' }
  await request('PUT', '/write-shop/config', { ...sink, ...database.sink, ...givenSink })

  const status = async (): Promise<TaskStatus> => (await request('GET', '/source/status')).tasks[0]
  const trace = (state: string, pattern: RegExp): Promise<string> =>
    eventually(async () => {
      const task = await status()
      assert.equal(task.state, state, task.trace)
      assert.match(task.trace ?? '', pattern)
      return task.trace ?? ''
    }, TIMEOUT_MS)

  return {
    request,
    status,
    trace,
    /** Runs the statements of the advice. If a line has none, or `excludes` is set, it changes the setting. */
    async follow(advice: string, { excludes = false } = {}): Promise<void> {
      for (const line of advice.split('\n')) {
        const statement = /[rR]un (ALTER .*?)\. To omit/.exec(line)?.[1]
        const [, pattern, setting] = /add (\S+) to (\w+\.exclude\.list)/.exec(line) ?? []
        if (statement !== undefined && !excludes) await database.sql(statement)
        else if (setting !== undefined) settings[setting] = [settings[setting] ?? [], pattern].flat().join()
      }
      await request('PUT', '/source/config', settings)
      await request('POST', '/source/tasks/0/restart')
    },
    has: (table: string, rows: string[]) =>
      eventually(async () => assert.deepEqual(await database.sql(`TABLE copy.${table} ORDER BY 1`), rows), TIMEOUT_MS),
    /** Waits until the source's offset has a later complete generation of its only table, and returns its id. */
    awaitGenerationAfter: (id: number): Promise<number> =>
      eventually(async () => {
        const [{ offset }] = (await request('GET', '/source/offsets')).offsets
        const [[, { generation }]] = listTables(decodeRegistry(offset.registry))
        assert.ok(generation?.isComplete && generation.id > id)
        return generation.id
      }, TIMEOUT_MS),
    /** Waits for a row that the source has sent again. */
    async hasRepeated(table: string): Promise<void> {
      await using consumer = worker.kafka.consumer({ 'auto.offset.reset': 'earliest' })
      consumer.assign([{ topic: `shop.public.${table}`, partition: 0 }])
      await eventually(async () => {
        const records = (await consumer.poll(100)).toArray()
        assert.ok(
          records.some(({ rawKey, headers }) => rawKey && headers.some(({ key }) => key === 'odradek.repeated'))
        )
      }, TIMEOUT_MS)
    },
    async findings(): Promise<string[]> {
      const world = createNodeWorld()
      const respond = async () => ({
        status: 200,
        body: Buffer.from(JSON.stringify(await request('GET', '?expand=status')))
      })
      const network = Object.assign(Object.create(world.network), { request: respond })
      const clients = { ...clientsOf(worker.kafka, {}), connectUrl: 'http://worker', world: { ...world, network } }
      const { findings } = await examineCluster(clients)
      return findings.filter(({ check }) => check === 'connectors-omit-data').flatMap(({ examples }) => examples)
    }
  }
}

postgresTest(
  'a source stops for each table or column that it would omit, and its advice gives a copy',
  async (database) => {
    await using stack = new AsyncDisposableStack()
    await database.sql(
      `${LINKS}; ${prices()}; CREATE UNLOGGED TABLE cache (id int PRIMARY KEY); INSERT INTO cache VALUES (7)`
    )
    const copy = await startCopy(database, stack)
    const advice = await copy.trace('FAILED', /^(?=.*public.links)(?=.*public.cache)(?=.*public.prices.twice)/s)
    assert.deepEqual(await database.sql(`SELECT 1 FROM pg_replication_slots WHERE slot_name = '${database.name}'`), [])
    assert.deepEqual(await database.sql("SELECT relreplident FROM pg_class WHERE oid = 'links'::regclass"), ['d'])

    await copy.follow(advice)
    await copy.has('links', ['1|2'])
    await copy.has('cache', ['7'])
    await copy.has('prices', ['1|5'])

    await database.sql('CREATE TABLE "scratch (2)" AS SELECT 1 AS n; UPDATE links SET b = 3')
    await copy.follow(await copy.trace('FAILED', /scratch/), { excludes: true })
    await database.sql(LINKS.replaceAll('links', 'later'))
    await copy.follow(await copy.trace('FAILED', /^(?!.*scratch).*public.later/s))
    await copy.has('links', ['1|3'])
    await copy.has('later', ['1|2'])

    await database.sql(`CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id);
      CREATE UNLOGGED TABLE rest PARTITION OF parts DEFAULT`)
    const unlogged = await copy.trace('FAILED', /public.parts/)
    await database.sql('INSERT INTO parts VALUES (4)')
    await copy.follow(unlogged)
    await copy.has('parts', ['4'])
    assert.equal((await copy.status()).trace, undefined)
  }
)

postgresTest('a source reports what it omitted before it had the rule, and stops only for more', async (database) => {
  await using stack = new AsyncDisposableStack()
  await database.sql(`${LINKS}; ${prices()}`)
  // An early release's connector stores no list of omissions.
  const copy = await startCopy(database, stack, { 'odradek.formats': '0.11' })
  await copy.has('prices', ['1|5'])
  await copy.request('PUT', '/source/config', {
    ...(await copy.request('GET', '/source/config')),
    'unlogged.changes': 'snapshot'
  })
  await copy.trace('RUNNING', /public.links.*public.prices.twice/s)

  await database.sql(`DROP TABLE links; ${LINKS}; ALTER TABLE prices RENAME twice TO doubled`)
  const advice = await copy.trace('RUNNING', /public.links.*public.prices.doubled/s)
  assert.deepEqual(
    await copy.findings(),
    advice.split('\n').map((line) => `source: ${line}`)
  )

  await database.sql('CREATE TABLE more (n int)')
  await copy.trace('FAILED', /^(?!.*public.(links|prices)).*public.more/s)
  await database.sql('ALTER TABLE more ADD PRIMARY KEY (n)')
  await copy.follow(advice)
  await copy.has('links', ['1|2'])
  assert.deepEqual(await copy.findings(), [])
})

postgresTest(
  "a source stops for a listed table or an operation that an administrator's publication lacks",
  async (database) => {
    await using stack = new AsyncDisposableStack()
    await database.sql(`CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1);
    CREATE PUBLICATION dbz_publication`)
    const listed = { 'publication.autocreate.mode': 'disabled', 'table.include.list': 'public[.]a,public.b.*' }
    const copy = await startCopy(database, stack, listed)
    await copy.follow(await copy.trace('FAILED', /^(?!.*public.b).*public.a is not captured/s))
    await copy.has('a', ['1'])

    await database.sql("ALTER PUBLICATION dbz_publication SET (publish = 'insert, delete'); UPDATE a SET id = 2")
    await copy.trace('FAILED', /does not publish updates.*Add update to its publish option/)
    await database.sql("ALTER PUBLICATION dbz_publication SET (publish = 'insert, update, delete')")
    await copy.follow('')
    await copy.has('a', ['2'])
  }
)

postgresTest(
  'a new source copies stored generated columns, and stops for a virtual one',
  async (database) => {
    await using stack = new AsyncDisposableStack()
    await database.sql(`${prices()}; ${prices('VIRTUAL').replaceAll('prices', 'computed')}`)
    const copy = await startCopy(database, stack)
    await copy.follow(await copy.trace('FAILED', /^(?!.*public.prices).*public.computed.twice/s))
    await copy.has('prices', ['1|5|10'])
    await copy.has('computed', ['1|5'])

    await database.sql('ALTER PUBLICATION dbz_publication SET (publish_generated_columns = none)')
    await copy.follow(await copy.trace('FAILED', /public.prices.twice/))
    await database.sql('UPDATE prices SET n = 6')
    await copy.has('prices', ['1|6|12'])
  },
  [{ version: 18 }]
)

postgresTest('a publication for all tables hides no unlogged table, and no truncate', async (database) => {
  await using stack = new AsyncDisposableStack()
  await database.sql(`CREATE TABLE a (id int PRIMARY KEY); CREATE UNLOGGED TABLE cache (id int PRIMARY KEY);
    INSERT INTO a VALUES (1); INSERT INTO cache VALUES (7);
    CREATE PUBLICATION dbz_publication FOR ALL TABLES WITH (publish = 'insert, update, delete')`)
  const copy = await startCopy(database, stack, { 'publication.autocreate.mode': 'disabled' })
  await copy.follow(await copy.trace('FAILED', /^(?!.*truncate).*public.cache is not captured/s), { excludes: true })
  await copy.has('a', ['1'])

  await database.sql('TRUNCATE a; INSERT INTO a VALUES (2)')
  await copy.trace('FAILED', /does not publish truncates.*Add truncate to its publish option/)
  await database.sql("ALTER PUBLICATION dbz_publication SET (publish = 'insert, update, delete, truncate')")
  await copy.follow('')
  await copy.has('a', ['2'])
})

postgresTest('a truncate removes the rows of a copy, although the source sends only the new row', async (database) => {
  await using stack = new AsyncDisposableStack()
  await database.sql('CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)')
  const unwrap = { transforms: 'unwrap', 'transforms.unwrap.type': 'io.debezium.transforms.ExtractNewRecordState' }
  const copy = await startCopy(database, stack, unwrap, { 'table.name.format': 'copy.a' })
  await copy.has('a', ['1'])
  await database.sql('TRUNCATE a; INSERT INTO a VALUES (2)')
  await copy.has('a', ['2'])
})

const FLATTENED = { transforms: 'unwrap', 'transforms.unwrap.type': 'io.debezium.transforms.ExtractNewRecordState' }
const COMPACTED = {
  'topic.creation.default.cleanup.policy': 'compact',
  'topic.creation.default.partitions': '3',
  'topic.creation.default.replication.factor': '1'
}

for (const [form, key, source] of [
  ['flattened', 'PRIMARY KEY', FLATTENED],
  ['flattened, with a blocking snapshot', 'NOT NULL', { ...FLATTENED, 'message.key.columns': 'public.a:id' }],
  ['compacted', 'PRIMARY KEY', COMPACTED]
] as const)
  postgresTest(`a truncate without a record removes rows if the snapshot is empty: ${form}`, async (database) => {
    await using stack = new AsyncDisposableStack()
    await database.sql(`CREATE TABLE a (id int ${key}); ALTER TABLE a REPLICA IDENTITY FULL; INSERT INTO a VALUES (1)`)
    const copy = await startCopy(database, stack, source, { 'table.name.format': 'copy.a' })
    await copy.has('a', ['1'])
    const first = await copy.awaitGenerationAfter(0)
    await database.sql('TRUNCATE a')
    await copy.awaitGenerationAfter(first)

    await database.sql('INSERT INTO a VALUES (2)')
    await copy.has('a', ['2'])
    await database.sql('INSERT INTO a VALUES (3)')
    await copy.has('a', ['2', '3'])
  })

postgresTest('a source stops for a foreign partition, whose changes are not logged', async (database) => {
  await using stack = new AsyncDisposableStack()
  await database.sql(`CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
    CREATE TABLE parts (id int) PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (5);
    ALTER TABLE parts REPLICA IDENTITY FULL; ALTER TABLE low REPLICA IDENTITY FULL; INSERT INTO parts VALUES (1)`)
  const copy = await startCopy(database, stack, { 'message.key.columns': 'public.parts:id' })
  await copy.has('parts', ['1'])

  await database.sql(`CREATE TABLE high PARTITION OF parts DEFAULT PARTITION BY RANGE (id);
    CREATE FOREIGN TABLE far PARTITION OF high DEFAULT SERVER files OPTIONS (filename '/dev/null')`)
  const advice = await copy.trace('FAILED', /public.parts is not captured.*foreign/)
  await database.sql('INSERT INTO parts VALUES (2)')
  await copy.follow(advice)
  await copy.has('parts', ['1', '2'])
  assert.equal((await copy.status()).trace, undefined)
})

postgresTest('a source stops for more tables than it can monitor', async (database) => {
  await using stack = new AsyncDisposableStack()
  await database.sql(`CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1); CREATE SCHEMA many;
    CREATE PUBLICATION dbz_publication FOR ALL TABLES;
    DO $$ BEGIN FOR i IN 1..2000 LOOP EXECUTE format('CREATE TABLE many.t%s ()', i); END LOOP; END $$`)
  const copy = await startCopy(database, stack, { 'publication.autocreate.mode': 'disabled' })
  await copy.trace('FAILED', /2001 tables.*table.include.list/)
  const settings = await copy.request('GET', '/source/config')
  await copy.request('PUT', '/source/config', { ...settings, 'table.include.list': 'public.a' })
  await copy.has('a', ['1'])
})

for (const [mode, rows] of Object.entries({ tombstone: ['2'], drop: ['1', '2'] }))
  postgresTest(`a truncate follows the deletes through a sink's transforms: ${mode}`, async (database) => {
    await using stack = new AsyncDisposableStack()
    await database.sql('CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)')
    const sink = {
      transforms: 'unwrap,key,only,route',
      'transforms.unwrap.type': 'io.debezium.transforms.ExtractNewRecordState',
      'transforms.unwrap.delete.tombstone.handling.mode': mode,
      'transforms.key.type': 'ValueToKey',
      'transforms.key.fields': 'id',
      'transforms.only.type': 'ReplaceField$Value',
      'transforms.only.include': 'id',
      'transforms.route.type': 'RegexRouter',
      'transforms.route.regex': '.*',
      'transforms.route.replacement': 'routed',
      'table.name.format': `copy.\${topic}`
    }
    const copy = await startCopy(database, stack, {}, sink)
    await copy.has('routed', ['1'])
    await database.sql('TRUNCATE a; INSERT INTO a VALUES (2)')
    await copy.has('routed', rows)
  })

for (const [mode, rows] of Object.entries({ tombstone: ['1', '2'], drop: ['1', '2', '7'] }))
  postgresTest(
    `a sink that inserts flattened rows has each once after a dropped partition: ${mode}`,
    async (database) => {
      await using stack = new AsyncDisposableStack()
      await database.sql(`CREATE TABLE a (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE high PARTITION OF a DEFAULT;
      CREATE TABLE low PARTITION OF a FOR VALUES FROM (0) TO (5); INSERT INTO a VALUES (1), (7)`)
      const sink = {
        transforms: 'unwrap',
        'transforms.unwrap.type': 'io.debezium.transforms.ExtractNewRecordState',
        'transforms.unwrap.delete.tombstone.handling.mode': mode,
        'table.name.format': 'copy.a',
        'insert.mode': 'insert',
        'pk.mode': 'none',
        'delete.enabled': 'false'
      }
      const copy = await startCopy(database, stack, {}, sink)
      await copy.has('a', ['1', '7'])
      await database.sql('DROP TABLE high')
      await copy.hasRepeated('a')
      await database.sql('INSERT INTO a VALUES (2)')
      await copy.has('a', rows)
    }
  )
