// The offsets of the PostgreSQL sources, with their topics: change data capture in both record formats, and polling.
//
// `verify` rebuilds the database with the statements that `record` ran, so these must not change. The size of WAL
// records depends on the server's version. The stored position therefore lies in a WAL segment without captured changes.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { postgresPrograms, toolchain } from '../../support/toolchains.ts'
import { archived } from './archive.ts'
import { startPostgres } from './repeatable-postgres.ts'
import { assertTopic, withSources } from './sources.ts'
import { startNode, type TestNode } from './test-node.ts'

/** The key comes after the publication, because the number of object ids that it takes depends on the version. */
const SCHEMA = `CREATE TABLE orders (id int, item text); CREATE PUBLICATION shop FOR TABLE orders;
  ALTER TABLE orders ADD PRIMARY KEY (id); CREATE TABLE uncaptured (id int);
  INSERT INTO orders VALUES (1, 'tea'), (2, 'milk')`
const BEFORE_UPGRADE = "INSERT INTO orders VALUES (3, 'cocoa'); UPDATE orders SET item = 'mate' WHERE id = 1"
const NEXT_SEGMENT = 'SELECT pg_switch_wal(); INSERT INTO uncaptured VALUES (1)'
const RECORDED_CHANGES = ['r 1 tea', 'r 2 milk', 'c 3 cocoa', 'u 1 mate']
/** Without these settings, a misread offset would cause only a warning. */
const RESNAPSHOTS = { 'unlogged.changes': 'snapshot', 'skipped.operations': 'none' }
/** The tables of release 0.5 are adopted with one repeated row, which carries their headers. */
const FINGERPRINT_RELEASE = 'e343369e'
const REPEATED_ROW = 'r 1 mate'
const CDC_CLASSES = { own: 'PostgresSource', debezium: 'io.debezium.connector.postgresql.PostgresConnector' }
const CDC_NAMES = Object.keys(CDC_CLASSES)

export const postgresSource = archived({
  name: 'postgres-source',
  title: 'no change is skipped or repeated, and no table gets a second snapshot',

  async record() {
    using database = await startPostgres()
    const topics = ['polled.orders', ...CDC_NAMES.map((name) => `${name}.public.orders`)]
    await using node = await startNode({ dataDir: 'data', topics })
    database.sql(SCHEMA)
    await withSources(node, configureSources(database.port), async () => {
      await assertTopics(node, RECORDED_CHANGES.slice(0, 2))
      database.sql(BEFORE_UPGRADE)
      await assertTopics(node, RECORDED_CHANGES)

      database.sql(NEXT_SEGMENT)
      const isStored = "SELECT bool_and(confirmed_flush_lsn > '1/1000000') FROM pg_replication_slots"
      await eventually(() => assert.equal(database.sql(isStored), 't'), 90_000)
    })
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    using database = await startPostgres()
    database.sql(SCHEMA)
    // These slots still hold the delivered changes, so only the offsets prevent duplicates.
    for (const name of CDC_NAMES) database.sql(`SELECT pg_create_logical_replication_slot('${name}', 'pgoutput')`)
    for (const statement of [BEFORE_UPGRADE, NEXT_SEGMENT, NEXT_SEGMENT]) database.sql(statement)
    database.sql("INSERT INTO orders VALUES (4, 'coffee'); DELETE FROM orders WHERE id = 2")

    await using node = await startNode({ dataDir: 'data' })
    await withSources(node, configureSources(database.port, RESNAPSHOTS), async () => {
      const changes = [...RECORDED_CHANGES, 'c 4 coffee', 'd 2']
      if (t.name.includes(FINGERPRINT_RELEASE)) changes.push(REPEATED_ROW)
      await assertTopics(node, changes)
      database.sql("INSERT INTO orders VALUES (5, 'juice')")
      await assertTopics(node, [...changes, 'c 5 juice'])
    })
  }
})

function configureSources(port: number, cdcSettings = {}): Record<string, object> {
  const cdc = {
    'plugin.name': 'pgoutput',
    'database.hostname': '127.0.0.1',
    'database.port': String(port),
    'database.dbname': 'postgres',
    'database.user': 'postgres',
    'publication.name': 'shop',
    'table.include.list': 'public.orders',
    'tombstones.on.delete': 'false'
  }
  const polled = {
    'connector.class': 'io.confluent.connect.jdbc.JdbcSourceConnector',
    'connection.url': `jdbc:postgresql://127.0.0.1:${port}/postgres`,
    'connection.user': 'postgres',
    'table.whitelist': 'orders',
    mode: 'incrementing',
    'incrementing.column.name': 'id',
    'poll.interval.ms': '200',
    'topic.prefix': 'polled.'
  }
  const configs: Record<string, object> = { polled }
  for (const [name, className] of Object.entries(CDC_CLASSES))
    configs[name] = { ...cdc, ...cdcSettings, 'connector.class': className, 'topic.prefix': name, 'slot.name': name }
  return configs
}

type Row = { id: number; item: string }
type Change = { op: string; before: Row | null; after: Row | null }

const formatRow = ({ id, item }: Row): string => `${id} ${item}`
const formatChange = ({ op, before, after }: Change): string => `${op} ${after ? formatRow(after) : before?.id}`

async function assertTopics(node: TestNode, changes: readonly string[]): Promise<void> {
  for (const name of CDC_NAMES) await assertTopic(node, `${name}.public.orders`, changes, formatChange)

  const newRows = changes
    .filter((change) => change !== REPEATED_ROW && /^[rc]/.test(change))
    .map((change) => change.slice(2))
  await assertTopic(node, 'polled.orders', newRows, formatRow)
}
