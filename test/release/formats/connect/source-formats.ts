// Source connectors that leave their formats to the defaults. After an upgrade, they must write the same keys to the same
// partitions, with the same field types, even if a new connector gets other defaults.
import assert from 'node:assert/strict'
import { appendFileSync, utimesSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import { BUCKET, FakeLake } from '../../../../packages/plugins/iceberg/test/integration/support/fake-lake.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { startPostgres } from '../repeatable-postgres.ts'
import { loadLake, saveLake } from '../tables.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { configureSource, createSlot, JDBC, NEXT_SEGMENT } from './database.ts'
import { awaitTable } from './lake.ts'
import { hasOldDefaults, MODES, type Mode, noteDefaults, registryConverter, withWorker } from './worker.ts'

const PARTITION_COUNT = 5
const SCHEMA = `CREATE TABLE users (email text, card bigint, codes text[], visits int);
  CREATE TABLE consents (id int, region text DEFAULT 'eu', consent boolean DEFAULT true, visits int);
  CREATE TABLE prices (id numeric(4, 0), visits int); CREATE TABLE items (id int, name text, visits int);
  CREATE TABLE log (id int, note text); CREATE TABLE days (id int, day date, tags text[], place point);
  CREATE TABLE uncaptured (id int); CREATE PUBLICATION shop FOR TABLE users, consents, prices, items, log;
  ALTER TABLE users ADD PRIMARY KEY (email); ALTER TABLE consents REPLICA IDENTITY FULL;
  ALTER TABLE prices ADD PRIMARY KEY (id); ALTER TABLE items ADD PRIMARY KEY (id);
  ALTER TABLE log ADD PRIMARY KEY (id); ALTER TABLE days ADD PRIMARY KEY (id);
  INSERT INTO users VALUES ('ann@example.com', 4111111111111111, '{7731}', 0);
  INSERT INTO consents VALUES (1, NULL, NULL, 0); INSERT INTO prices VALUES (5, 0); INSERT INTO items VALUES (1, 'tea', 0);
  INSERT INTO log VALUES (1, 'first'); INSERT INTO days VALUES (1, '0001-01-01', '{old}', '(1,2)')`
const RENAME = "ALTER TABLE items RENAME name TO title; INSERT INTO items VALUES (2, 'milk', 0)"
const AFTER_UPGRADE = `UPDATE users SET visits = 1; UPDATE consents SET visits = 1; UPDATE prices SET visits = 1;
  UPDATE items SET visits = 1 WHERE id = 1; INSERT INTO days SELECT 2, day, tags, place FROM days`

const CDC = {
  masks: {
    ...configureSource('masks', 'public.users'),
    'column.mask.with.8.chars': 'public.users.email,public.users.card,public.users.codes',
    'message.key.columns': 'public.users:email'
  },
  // The key has a null, for which the converter writes the column's default.
  nulls: {
    ...configureSource('nulls', 'public.consents'),
    'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
    'plugin.name': 'pgoutput',
    'message.key.columns': 'public.consents:id,region'
  },
  decimals: {
    ...configureSource('decimals', 'public.prices'),
    ...registryConverter('key', 'avro.AvroConverter'),
    transforms: 'id',
    'transforms.id.type': 'org.apache.kafka.connect.transforms.ExtractField$Key',
    'transforms.id.field': 'id'
  },
  archive: configureSource('archive', 'public.log'),
  renames: { ...configureSource('renames', 'public.items'), 'unlogged.changes': 'evolve', 'skipped.operations': 'none' }
}
const CONNECTORS = {
  ...CDC,
  polled: {
    ...JDBC,
    'connector.class': 'PostgresPollingSource',
    'table.whitelist': 'days',
    mode: 'incrementing',
    'incrementing.column.name': 'id',
    'poll.interval.ms': '200',
    'topic.prefix': 'polled.'
  },
  lines: { 'connector.class': 'FileStreamSource', file: 'app.log', topic: 'lines' },
  lake: {
    ...BUCKET,
    'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
    topics: 'renames.public.items',
    'iceberg.tables': 'items',
    'iceberg.tables.upsert-mode-enabled': 'true',
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.tables.evolve-schema-enabled': 'true',
    'iceberg.control.commit.interval-ms': '200'
  }
}
const KEYED_TOPICS = ['masks.public.users', 'nulls.public.consents', 'decimals.public.prices']
const PLAIN_TOPICS = ['archive.public.log', 'renames.public.items', 'polled.days', 'lines']

export const sourceFormats = MODES.map((mode) =>
  archived({
    name: `${mode}-sources`,
    title: 'keys, partitions, field types and skipped operations stay as they were',
    record: () => record(mode),
    async verify(_, t) {
      if (toolchain(t, 'PostgreSQL', postgresPrograms) !== undefined) await verify(mode)
    }
  })
)

async function record(mode: Mode): Promise<void> {
  using database = await startPostgres()
  database.sql(SCHEMA)
  appendLine('\uFEFFfirst')
  const topics = [...KEYED_TOPICS.map((name) => ({ name, partitions: PARTITION_COUNT })), ...PLAIN_TOPICS]
  await using node = await startNode({ dataDir: 'data', topics, schemaRegistry: true })
  const lake = new FakeLake()

  const options = { mode, connectors: CONNECTORS, postgresPort: database.port, mock: lake.handle.bind(lake) }
  await withWorker(node, options, async () => {
    for (const topic of [...KEYED_TOPICS, ...PLAIN_TOPICS]) await awaitRecords(node, topic, 1)
    await awaitTable(lake, 'items', [{ id: 1, name: 'tea', visits: 0 }])
    database.sql(RENAME)
    await awaitTable(lake, 'items', [
      { id: 1, title: 'tea', visits: 0 },
      { id: 2, title: 'milk', visits: 0 }
    ])

    database.sql(NEXT_SEGMENT)
    const isStored = "SELECT bool_and(confirmed_flush_lsn > '1/1000000') FROM pg_replication_slots"
    await eventually(() => assert.equal(database.sql(isStored), 't'), 90_000)
  })
  saveLake(lake)
  noteDefaults()
}

async function verify(mode: Mode): Promise<void> {
  using database = await startPostgres()
  const rebuild = [SCHEMA, ...Object.keys(CDC).map(createSlot), RENAME, NEXT_SEGMENT, NEXT_SEGMENT]
  for (const statement of [...rebuild, AFTER_UPGRADE, "TRUNCATE log; INSERT INTO log VALUES (2, 'second')"])
    database.sql(statement)
  appendLine('second')
  await using node = await startNode({ dataDir: 'data', schemaRegistry: true })
  const lake = loadLake()

  const options = { mode, connectors: CONNECTORS, postgresPort: database.port, mock: lake.handle.bind(lake) }
  await withWorker(node, options, async () => {
    for (const topic of KEYED_TOPICS) {
      const [first, second] = await awaitRecords(node, topic, 2)
      assert.deepEqual(second.address, first.address, `the key or partition in ${topic} has changed`)
      assert.deepEqual(listTypes(second.schema), listTypes(first.schema), `the field types in ${topic} have changed`)
    }

    const expected = hasOldDefaults() ? ['r', 'c'] : ['r', 't', 'c']
    const operations = (await awaitRecords(node, 'archive.public.log', expected.length)).map(
      ({ payload }) => payload.op
    )
    assert.deepEqual(operations, expected)

    const [firstDay, secondDay] = await awaitRecords(node, 'polled.days', 2)
    assert.deepEqual(listTypes(secondDay.schema), listTypes(firstDay.schema))
    assert.deepEqual(secondDay.payload, { ...firstDay.payload, id: 2 })

    const lines = (await awaitRecords(node, 'lines', 2)).map(({ payload }) => payload)
    assert.deepEqual(lines, [hasOldDefaults() ? '\uFEFFfirst' : 'first', 'second'])

    const columns = await awaitTable(lake, 'items', [
      { id: 1, title: 'tea', visits: 1 },
      { id: 2, title: 'milk', visits: 0 }
    ])
    assert.deepEqual(columns, {
      id: 'int',
      title: 'string',
      visits: 'int',
      ...(hasOldDefaults() && { name: 'string' })
    })
  })
}

/** The modification time follows the clock of the fixture. */
function appendLine(line: string): void {
  appendFileSync('app.log', `${line}\n`)
  utimesSync('app.log', Date.now() / 1000, Date.now() / 1000)
}

interface JsonSchema {
  readonly type: string
  readonly name?: string
  readonly field?: string
  readonly fields?: readonly JsonSchema[]
}

/** Omits whether a field is optional, because a masked value may become null. */
const listTypes = ({ field, type, name, fields = [] }: JsonSchema): unknown[] => [
  `${field}: ${type} ${name}`,
  ...fields.map(listTypes)
]

/** Waits until the topic has exactly this many records. */
async function awaitRecords(node: TestNode, topic: string, count: number) {
  const partitions = Array.from({ length: KEYED_TOPICS.includes(topic) ? PARTITION_COUNT : 1 }, (_, index) => index)
  const records = await eventually(async () => {
    const found = (await Promise.all(partitions.map((partition) => node.read(topic, partition)))).flat()
    assert.ok(found.length >= count, `${topic} has only ${found.length} records`)
    return found
  }, 60_000)
  assert.equal(records.length, count, `${topic} has additional records`)

  return records.map(({ partition, key, value }) => {
    const { schema, payload }: { schema: JsonSchema; payload: Record<string, unknown> } = JSON.parse(String(value))
    return { address: { partition, key: key?.toString('latin1') }, schema, payload }
  })
}
