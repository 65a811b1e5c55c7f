// The offset of a PostgreSQL source in the middle of its initial snapshot: one table is complete, one is half copied,
// and one has not been started. The snapshot stops at the first row that is too large for its topic.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { startPostgres } from '../repeatable-postgres.ts'
import { assertTopic } from '../sources.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { configureSource, createSlot, NEXT_SEGMENT } from './database.ts'
import { withWorker } from './worker.ts'

const SCHEMA = `CREATE TABLE a (id int, item text); CREATE TABLE b (id int, item text); CREATE TABLE c (id int, item text);
  CREATE PUBLICATION shop FOR TABLE a, b, c; CREATE TABLE uncaptured (id int);
  ALTER TABLE a ADD PRIMARY KEY (id); ALTER TABLE b ADD PRIMARY KEY (id); ALTER TABLE c ADD PRIMARY KEY (id);
  INSERT INTO a VALUES (1, 'tea'); INSERT INTO c VALUES (1, rpad('cake', 50000));
  INSERT INTO b VALUES (1, 'ann'), (2, 'bob'), (3, rpad('cy', 50000)), (4, rpad('di', 50000))`
const SOURCE = {
  ...configureSource('shop', 'public.a,public.b,public.c'),
  'max.batch.size': '1',
  'tombstones.on.delete': 'false',
  'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
  'value.converter.schemas.enable': 'false'
}
const TOPICS = ['a', 'b', 'c'].map((table) => `shop.public.${table}`)
const SIZE_LIMIT = 'max.message.bytes'

export const interruptedSnapshot = archived({
  name: 'interrupted-snapshot',
  title: 'the snapshot resumes after the last copied row, and the copied rows get their changes',

  async record() {
    using database = await startPostgres()
    for (const statement of [SCHEMA, NEXT_SEGMENT]) database.sql(statement)
    const topics = TOPICS.map((name) => ({ name, config: { [SIZE_LIMIT]: 20_000 } }))
    await using node = await startNode({ dataDir: 'data', topics })
    const options = { mode: 'standalone', connectors: { shop: SOURCE }, postgresPort: database.port } as const
    await withWorker(node, options, async (worker) => {
      await eventually(async () => assert.ok(await worker.findFailure('shop')))
      await eventually(async () => {
        const { offsets } = await worker.get<{ offsets: { offset: { partial: string } }[] }>('/connectors/shop/offsets')
        assert.deepEqual(JSON.parse(offsets[0].offset.partial).last, ['2'])
      }, 60_000)
    })
    await assertChanges(node, { a: ['r 1 tea'], b: ['r 1 ann', 'r 2 bob'], c: [] })
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    using database = await startPostgres()
    for (const statement of [SCHEMA, createSlot('shop'), NEXT_SEGMENT, NEXT_SEGMENT]) database.sql(statement)
    database.sql(`UPDATE a SET item = 'mate'; UPDATE b SET item = 'anna' WHERE id = 1; DELETE FROM b WHERE id = 2;
      UPDATE b SET item = 'dina' WHERE id = 4; INSERT INTO c VALUES (2, 'pie')`)

    await using node = await startNode({ dataDir: 'data' })
    const ops = [{ name: SIZE_LIMIT, value: '1000000' }]
    await node.admin.incrementalAlterConfigs(TOPICS.map((name) => ({ type: 'TOPIC', name, ops })))
    await withWorker(node, { mode: 'standalone', connectors: { shop: SOURCE }, postgresPort: database.port }, () =>
      assertChanges(node, {
        c: ['r 1 cake', 'r 2 pie'],
        b: ['r 1 ann', 'r 2 bob', 'u 1 anna', 'd 2', 'r 3 cy', 'r 4 dina'],
        a: ['r 1 tea', 'u 1 mate']
      })
    )
  }
})

type Row = { id: number; item: string }

const formatChange = ({ op, before, after }: { op: string; before: Row | null; after: Row | null }): string =>
  after ? `${op} ${after.id} ${after.item.trim()}` : `${op} ${before?.id}`

async function assertChanges(node: TestNode, changesByTable: Record<string, string[]>): Promise<void> {
  for (const [table, changes] of Object.entries(changesByTable))
    await assertTopic(node, `shop.public.${table}`, changes, formatChange)
}
