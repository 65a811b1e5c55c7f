// A CDC pipeline in the middle of a snapshot: the source's offset, the topic, and the staged rows and generation state
// of the PostgreSQL sink and the Iceberg sink.
//
// `verify` rebuilds the source database as postgres-source.ts does, and loads the target database from a dump.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { readGeneration } from '@odradek/connect'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import {
  BUCKET,
  FakeLake,
  findTable,
  readTable,
  withRequests
} from '../../../packages/plugins/iceberg/test/integration/support/fake-lake.ts'
import { JSON_CONVERTERS } from '../../../packages/services/connect/test/support/test-worker.ts'
import { postgresPrograms, toolchain } from '../../support/toolchains.ts'
import { archived } from './archive.ts'
import { startPostgres } from './repeatable-postgres.ts'
import { withSources } from './sources.ts'
import { loadLake, saveLake, writeTable } from './tables.ts'
import { startNode, type TestNode } from './test-node.ts'

const TOPIC = 'shop.public.orders'
const ROW_COUNT = 200
const WAIT_MS = 60_000
const SCHEMA = `CREATE TABLE orders (id int, cups int); CREATE PUBLICATION shop FOR TABLE orders;
  ALTER TABLE orders ADD PRIMARY KEY (id); CREATE TABLE uncaptured (id int);
  INSERT INTO orders SELECT i, i FROM generate_series(1, ${ROW_COUNT}) i`
const NEXT_SEGMENT = 'SELECT pg_switch_wal(); INSERT INTO uncaptured VALUES (1)'
const MIGRATION = [
  // The offset contains the migration's file number and transaction id, so both counters first advance to fixed values.
  'DO $$ BEGIN WHILE lo_create(0) < 20100 LOOP END LOOP; WHILE txid_current() < 5500 LOOP COMMIT; END LOOP; END $$',
  "ALTER TABLE orders ALTER cups TYPE text USING cups || ' cups'",
  NEXT_SEGMENT
]
/** Changes both staged rows and rows that the snapshot has not reached. */
const DURING_UPGRADE = `UPDATE orders SET cups = 'none' WHERE id IN (1, 190); DELETE FROM orders WHERE id IN (2, 191);
  INSERT INTO orders VALUES (0, 'new')`
/** A query blocks this process, so it must not wait for a lock that the sink holds. */
const NO_WAIT = 'SET lock_timeout = 50;'
const ALL_ROWS = `${NO_WAIT} SELECT id, cups FROM orders ORDER BY id`
const STAGING_TABLE = "SELECT tablename FROM pg_tables WHERE tablename LIKE 'odradek_staging%'"
const TABLE_ARGS = `${TOPIC} --upsert --name orders`

export const generations = archived({
  name: 'generations',
  title: 'an interrupted snapshot resumes at its cursor, and both sinks swap in the complete table',

  async record() {
    using source = await startPostgres()
    using target = await startPostgres()
    await using node = await startNode({ dataDir: 'data', topics: [TOPIC] })
    const lake = new FakeLake()
    const { reader, writer } = configureConnectors({ source, target })
    source.sql(SCHEMA)
    const oldRows = source.sql(ALL_ROWS)
    await withSources(node, { reader, writer }, () =>
      eventually(() => assert.equal(target.sql(ALL_ROWS), oldRows), WAIT_MS)
    )
    await writeTable(node, lake, TABLE_ARGS)

    for (const statement of MIGRATION) source.sql(statement)
    await withSources(node, { reader: { ...reader, 'max.batch.size': '1' } }, () =>
      eventually(async () => assert.ok((await readSnapshots(node))[1].length >= 5), WAIT_MS)
    )
    const [, { length: stagedCount }] = await readSnapshots(node)
    assert.ok(stagedCount < ROW_COUNT / 2, 'The snapshot was stopped too late. Record it again.')

    const countStaged = () => Number(target.sql(`${NO_WAIT} SELECT count(*) FROM ${target.sql(STAGING_TABLE)}`))
    await withSources(node, { writer }, () => eventually(() => assert.equal(countStaged(), stagedCount), WAIT_MS))
    await writeTable(node, lake, TABLE_ARGS)
    assert.ok((await openTable(lake))?.metadata.refs?.odradek_staging_main)
    assert.deepEqual([target.sql(ALL_ROWS), await readLake(lake)], [oldRows, oldRows])

    saveLake(lake)
    // The removed lines depend on the version of pg_dump.
    writeFileSync(
      'target.sql',
      target.run('pg_dump', '--username=postgres', '--inserts').replace(/^(\\|--|SET ).*\n/gm, '')
    )
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    using source = await startPostgres()
    using target = await startPostgres()
    const slot = "SELECT pg_create_logical_replication_slot('shop', 'pgoutput')"
    for (const statement of [SCHEMA, slot, ...MIGRATION, NEXT_SEGMENT, DURING_UPGRADE]) source.sql(statement)
    // The target's WAL position must not be behind the recorded one, as it would be after a rollback.
    for (const statement of [readFileSync('target.sql', 'utf8'), 'SELECT pg_switch_wal()']) target.sql(statement)
    target.run('pg_ctl', 'restart', '--log=log')

    await using node = await startNode({ dataDir: 'data' })
    const rows = source.sql(ALL_ROWS)
    await withSources(node, configureConnectors({ source, target }), () =>
      eventually(() => assert.equal(target.sql(ALL_ROWS), rows), WAIT_MS)
    )
    assert.equal(target.sql(STAGING_TABLE), '')

    const lake = loadLake()
    await writeTable(node, lake, TABLE_ARGS)
    assert.equal(await readLake(lake), rows)

    const [first, ...later] = await readSnapshots(node)
    assert.deepEqual(later, [first.filter((id) => id !== 191)])
  }
})

function configureConnectors({ source, target }: Record<'source' | 'target', { port: number }>) {
  const reader = {
    ...JSON_CONVERTERS,
    'connector.class': 'PostgresSource',
    'database.hostname': '127.0.0.1',
    'database.port': String(source.port),
    'database.dbname': 'postgres',
    'database.user': 'postgres',
    'publication.name': 'shop',
    'slot.name': 'shop',
    'topic.prefix': 'shop',
    'table.include.list': 'public.orders',
    'skipped.operations': 'none',
    'unlogged.changes': 'evolve'
  }
  const writer = {
    ...JSON_CONVERTERS,
    'connector.class': 'PostgresSink',
    topics: TOPIC,
    'connection.url': `jdbc:postgresql://127.0.0.1:${target.port}/postgres`,
    'connection.user': 'postgres',
    'table.name.format': 'orders',
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
    'delete.enabled': 'true',
    'truncate.enabled': 'true',
    'auto.create': 'true',
    'auto.evolve': 'true',
    'columns.follow.source': 'true'
  }
  return { reader, writer }
}

/** Returns the ids of the snapshot rows of each generation. */
async function readSnapshots(node: TestNode): Promise<number[][]> {
  const byGeneration = Map.groupBy(await node.read(TOPIC), (record) => readGeneration(record)?.id)
  return Array.from(byGeneration.values(), (records) =>
    records
      .map(({ value }) => JSON.parse(String(value))?.payload)
      .flatMap((change) => (change?.op === 'r' ? change.after.id : []))
  )
}

function openTable(lake: FakeLake) {
  const world = withRequests(createNodeWorld(), async (request) => lake.handle(request))
  return findTable(world, BUCKET, 'orders')
}

/** Formats the rows as psql does. */
async function readLake(lake: FakeLake): Promise<string> {
  const rows = await readTable(await openTable(lake))
  return rows
    .toSorted((a, b) => Number(a.id) - Number(b.id))
    .map(({ id, cups }) => `${id}|${cups}`)
    .join('\n')
}
