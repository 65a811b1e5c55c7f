// Snapshots of the default source, as the sinks that append see them. test/connect/pairs has the other sinks.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { Shell } from '../../../../../test/connect/shell.ts'
import { postgresTest, type TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { eventually, TestWorker } from '../../../../services/connect/test/support/test-worker.ts'
import { findTable, readTable } from '../../../iceberg/test/integration/support/fake-lake.ts'

const TOPIC = 'shop.public.t'
const TIMEOUT_MS = 30_000

/** `copy.inserted` ignores truncates, and `copy.replaced` applies them. */
async function startPipeline(database: TestDatabase, stack: AsyncDisposableStack) {
  const { bootstrapServers } = stack.use(await startKafka({ config: { 'group.initial.rebalance.delay.ms': 0 } }))
  const worker = stack.use(await TestWorker.start({ bootstrapServers }))
  const admin = stack.use(worker.kafka.admin())
  await admin.createTopics([{ name: TOPIC }])
  await database.sql('CREATE SCHEMA copy')

  const sink = { ...database.sink, topics: TOPIC, 'auto.create': 'true', 'auto.evolve': 'true' }
  const connectors = {
    source: { ...database.source, 'table.poll.interval.ms': '100' },
    inserted: { ...sink, 'table.name.format': 'copy.inserted' },
    replaced: { ...sink, 'table.name.format': 'copy.replaced', 'truncate.enabled': 'true' }
  }
  for (const [name, config] of Object.entries(connectors))
    assert.equal((await worker.request('PUT', `/connectors/${name}/config`, config)).status, 201)

  const shows = (table: string, expression: string, expected: string) =>
    eventually(async () => {
      const found = await database.sql(`SELECT string_agg(${expression}::text, ' ' ORDER BY id) FROM copy.${table}`)
      assert.deepEqual(found, [expected])
    }, TIMEOUT_MS)
  return { bootstrapServers, admin, shows }
}

postgresTest(
  'a migration of a table without a key replaces a copy, and adds nothing to an archive',
  async (database) => {
    await using stack = new AsyncDisposableStack()
    await database.sql('CREATE TABLE t (id int); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1), (2)')
    const { bootstrapServers, admin, shows } = await startPipeline(database, stack)
    const shell = stack.use(new Shell())
    async function appendToLake(name: string): Promise<string> {
      await once(
        shell.start(`odradek table ${TOPIC} --exit-at-end --to lake --name ${name}`, {
          ODRADEK_BROKERS: bootstrapServers
        }),
        'exit'
      )
      const lake = { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': join(shell.folder, 'lake') }
      const rows = await readTable(await findTable(createNodeWorld(), lake, name))
      assert.notEqual(rows.length, 0, shell.output)
      const ids = rows.flatMap(({ after }) => (after ? Object.values(after).slice(0, 1) : 't'))
      return ids.sort().join(' ')
    }
    await shows('inserted', 'id', '1 2')

    await database.sql('ALTER TABLE t ADD n int DEFAULT 7')
    await shows('replaced', 'n', '7 7')
    await database.sql('INSERT INTO t VALUES (3)')
    await shows('inserted', 'id', '1 2 3')
    assert.equal(await appendToLake('early'), '1 2 3')

    await admin.deleteRecords([{ topic: TOPIC, partition: 0, beforeOffset: 2 }])
    assert.equal(await appendToLake('late'), '1 2 3')
  }
)

postgresTest('a rewrite of all partitions adds no rows, and an attached partition adds its own', async (database) => {
  await using stack = new AsyncDisposableStack()
  await database.sql(`CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); INSERT INTO t VALUES (1, 1), (2, 2)`)
  const { shows } = await startPipeline(database, stack)
  await shows('replaced', 'n', '1 2')

  await database.sql('ALTER TABLE t ALTER n TYPE bigint USING n * 10')
  await shows('replaced', 'n', '10 20')
  await database.sql('INSERT INTO t VALUES (3)')
  await shows('inserted', 'id', '1 2 3')

  await database.sql(`CREATE TABLE high (id int NOT NULL, n bigint); INSERT INTO high VALUES (11);
    ALTER TABLE t ATTACH PARTITION high FOR VALUES FROM (10) TO (20); ALTER TABLE t ADD m int DEFAULT 7`)
  await database.shows('SELECT DISTINCT id FROM copy.inserted WHERE id > 10', ['11'])
})

postgresTest(
  'a dropped or truncated partition adds no rows, and one that was unlogged adds its own',
  async (database) => {
    await using stack = new AsyncDisposableStack()
    const partitions = [0, 1, 2].map((n) => `CREATE TABLE p${n} PARTITION OF t FOR VALUES FROM (${n}0) TO (${n + 1}0)`)
    await database.sql(`CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); ${partitions.join('; ')};
    INSERT INTO t VALUES (1), (11), (21)`)
    const { shows } = await startPipeline(database, stack)
    await shows('replaced', 'id', '1 11 21')

    await database.sql('DROP TABLE p0')
    await shows('replaced', 'id', '11 21')
    await database.sql('TRUNCATE p1; INSERT INTO t VALUES (12)')
    await shows('replaced', 'id', '12 21')
    await database.sql('TRUNCATE p1')
    await shows('replaced', 'id', '21')
    await database.sql('INSERT INTO t VALUES (22)')
    await shows('inserted', 'id', '1 11 12 21 22')

    await database.sql('ALTER TABLE p1 SET UNLOGGED; INSERT INTO t VALUES (13); ALTER TABLE p1 SET LOGGED')
    await database.shows('SELECT DISTINCT id FROM copy.inserted WHERE id = 13', ['13'])
  }
)
