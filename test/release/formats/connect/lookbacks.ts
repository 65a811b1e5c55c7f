// The checkpoint by which the polling source finds the rows of a table that were committed behind its offset, with
// its last sweep or its delivered rows, and the records of whether it sweeps and of the exclusions that have matched.
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { startPostgres } from '../repeatable-postgres.ts'
import { assertTopic, withSources } from '../sources.ts'
import { startNode, type TestNode } from '../test-node.ts'

/** `verify` repeats these statements, so that the transaction ids are the same. */
const SCHEMA = `CREATE TABLE drafts (id int);
  CREATE TABLE orders (id int PRIMARY KEY, at timestamptz NOT NULL);
  INSERT INTO orders VALUES (1, '2020-01-01 12:00Z'), (2, '2020-01-01 12:02Z')`

export const lookbacks = archived({
  name: 'lookbacks',
  title: 'a row that was committed behind the offset is sent, and no other row is repeated',

  async record() {
    using database = await startPostgres()
    await using node = await startNode({ dataDir: 'data', topics: ['polled.orders', 'unswept.orders'] })
    database.sql(SCHEMA)
    await assertPolled(node, database.port, { polled: ['1', '2'], unswept: ['1', '2'] })
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    using database = await startPostgres()
    database.sql(SCHEMA)
    database.sql("INSERT INTO orders VALUES (3, '2020-01-01 12:01Z'), (4, '2019-01-01 12:00Z'); DROP TABLE drafts")
    database.sql('UPDATE orders SET at = at WHERE id = 2')
    await using node = await startNode({ dataDir: 'data' })
    await assertPolled(node, database.port, { polled: ['1', '2', '4', '3', '2'], unswept: ['1', '2', '3'] })
  }
})

function assertPolled(node: TestNode, port: number, ids: Record<'polled' | 'unswept', string[]>): Promise<void> {
  const polled = {
    'connector.class': 'PostgresPollingSource',
    'connection.url': `jdbc:postgresql://127.0.0.1:${port}/postgres`,
    'connection.user': 'postgres',
    'table.blacklist': 'drafts',
    mode: 'timestamp',
    'timestamp.column.name': 'at',
    'poll.interval.ms': '200',
    'topic.prefix': 'polled.'
  }
  const unswept = { ...polled, 'timestamp.sweep': 'false', 'topic.prefix': 'unswept.' }
  return withSources(node, { polled, unswept }, async () => {
    for (const [name, expected] of Object.entries(ids))
      await assertTopic(node, `${name}.orders`, expected, ({ id }: { id: number }) => `${id}`)
  })
}
