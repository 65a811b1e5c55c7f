// A model-based test of the guide's source and sinks, in a worker process. The model is the source table.
//
// A run begins with writes and routine maintenance, which must cause no snapshot and no warning. Truncates, migrations,
// partition changes and kills follow. A second connection writes throughout. After each step, the PostgreSQL and Iceberg
// copies equal the source. `SEEDS=1-100` runs more seeds. A failed seed prints its statements and the worker's log.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { testSeeds } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka } from 'odradek'
import { Shell } from '../../../../../test/connect/shell.ts'
import { postgresTest, TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { eventually } from '../../../../services/connect/test/support/test-worker.ts'
import { Dice } from '../../../iceberg/test/integration/model/dice.ts'
import { guideSettings } from '../../../iceberg/test/integration/model/guide.ts'
import { findTable, readTable } from '../../../iceberg/test/integration/support/fake-lake.ts'
import { type Action, BYPASSES, MAINTENANCE, WRITES } from './administration/actions.ts'
import { Shop } from './administration/shop.ts'

const TABLES = ['customers', 'orders']
const STEPS = { routine: 3, disruptive: 6 }
const TIMEOUT_MS = 45_000
const [PARTITION_CHANGES, , TABLE_CHANGES] = BYPASSES
const MIGRATIONS = TABLE_CHANGES.filter(({ name }) => /column|rewrite|enum/i.test(name))
const TRUNCATES = WRITES.filter(({ name }) => name === 'TRUNCATE')
/** Another connection holds a lock, or has removed the row's partition. */
const WRITER_CONFLICTS = ['55P03', '23514']

const toText = (row: object): string =>
  JSON.stringify(
    Object.entries(row)
      .filter(([, value]) => value !== null)
      .sort()
  )

/** The guide's connectors. Only addresses, names and intervals differ. */
async function startCopies(database: TestDatabase, stack: AsyncDisposableStack, topicConfigs = {}) {
  const config = { 'group.initial.rebalance.delay.ms': 0, 'group.min.session.timeout.ms': 1000 }
  const { bootstrapServers } = stack.use(await startKafka({ config }))
  const admin = stack.use(new Kafka({ brokers: bootstrapServers })).admin()
  await admin.createTopics(TABLES.map((table) => ({ name: `shop.app.${table}`, configs: topicConfigs })))
  await database.sql('CREATE SCHEMA copy')

  const shell = stack.use(new Shell())
  const { 'schema.exclude.list': _, ...connection } = database.source
  const lake = { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': join(shell.folder, 'lake') }
  const topics = { 'topics.regex': 'shop[.]app[.].*' }
  const files = {
    worker: {
      ...guideSettings('bootstrap.servers=localhost:9092'),
      'bootstrap.servers': bootstrapServers,
      listeners: 'http://127.0.0.1:0',
      'consumer.session.timeout.ms': '4000',
      'consumer.heartbeat.interval.ms': '500'
    },
    source: {
      ...guideSettings('name=read-orders'),
      ...connection,
      'table.include.list': 'app.customers,app.orders',
      'table.poll.interval.ms': '300'
    },
    postgres: { ...guideSettings('name=write-shop'), ...database.sink, ...topics },
    iceberg: { ...guideSettings('name=lake-shop'), ...lake, ...topics, 'iceberg.control.commit.interval-ms': '300' }
  }
  for (const [name, settings] of Object.entries(files)) shell.write(name, settings)

  const start = () => shell.start(`connect-standalone ${Object.keys(files).join(' ')}`)
  let worker = start()
  const kill = async (): Promise<void> => {
    if (worker.kill('SIGKILL')) await once(worker, 'exit')
  }
  stack.defer(kill)

  const world = createNodeWorld()
  const select = async (table: string): Promise<string[]> =>
    (await database.sql(`SELECT to_jsonb(t) FROM ${table} t`)).map((row) => toText(JSON.parse(row))).sort()
  async function assertEqual(): Promise<void> {
    for (const table of TABLES) {
      const expected = await select(`app.${table}`)
      assert.deepEqual(await select(`copy.${table}`), expected)
      assert.deepEqual((await readTable(await findTable(world, lake, table))).map(toText).sort(), expected)
    }
  }
  return {
    shell,
    async restart(): Promise<void> {
      await kill()
      worker = start()
    },
    settle: () =>
      eventually(assertEqual, TIMEOUT_MS).catch((error) => {
        console.log(shell.output)
        throw error
      })
  }
}

/** Without the publication, which the source creates. */
async function createShop(database: TestDatabase, seed: number): Promise<Shop> {
  const version = Math.floor(Number(await database.sql('SHOW server_version_num')) / 10_000)
  const shop = Object.assign(new Shop(new Dice(`defaults ${seed}`), { version, folder: database.server.folder }), {
    unloggedChanges: 'snapshot',
    scope: 'list',
    isViaRoot: true,
    label: 'absent'
  })
  for (const statement of shop.create().slice(0, -1)) await database.sql(statement)
  return shop
}

/** Transactions that overlap the administrator's statements. They yield in a conflict. */
async function writeConcurrently(writer: TestDatabase, shop: Shop): Promise<void> {
  const transactions = Array.from(
    { length: 4 },
    () => `BEGIN; SET LOCAL lock_timeout = 100;
      INSERT INTO app.orders (id, amount) VALUES (${shop.newId()}, 1) ON CONFLICT (id) DO UPDATE SET amount = 2;
      SELECT pg_sleep(0.02); ${shop.dice.pick(['COMMIT', 'COMMIT', 'ROLLBACK'])}`
  )
  for (const transaction of transactions) {
    await writer.sql(transaction).catch(async (error) => {
      if (!WRITER_CONFLICTS.includes(error.code)) throw error
      await writer.sql('ROLLBACK')
    })
  }
}

async function runSeed(database: TestDatabase, seed: number, log: string[]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const shop = await createShop(database, seed)
  const { dice } = shop
  const writer = stack.use(new TestDatabase(database.server, database.name))
  const copies = await startCopies(database, stack)
  await copies.settle()

  function* choose(...groups: (readonly Action[])[]): Generator<string> {
    for (const group of groups) {
      const possible = group.filter(({ needs, isAmbiguous }) => !isAmbiguous && (needs?.(shop) ?? true))
      if (possible.length > 0) yield* dice.pick(possible).statements(shop)
    }
  }
  async function step(statements: Iterable<string>, { kills = false } = {}): Promise<void> {
    const writing = writeConcurrently(writer, shop)
    for (const statement of statements) {
      log.push(statement)
      await database.sql(statement)
    }
    if (kills) {
      await new Promise((resolve) => setTimeout(resolve, dice.below(600)))
      log.push('-- kill')
      await copies.restart()
    }
    await writing
    await copies.settle()
  }

  const isRoutine = ({ snapshots, trace }: Action): boolean => !snapshots?.(shop) && trace === undefined
  const [writes, maintenance] = [WRITES, MAINTENANCE].map((actions) => actions.filter(isRoutine))
  const newPartitions = maintenance.filter(({ name }) => /partition|attached/.test(name))
  await step(['VACUUM FULL app.orders, app.customers', 'REINDEX SCHEMA app'])
  for (let i = 0; i < STEPS.routine; i++) await step(choose(writes, newPartitions, maintenance, maintenance, writes))
  assert.deepEqual(copies.shell.output.match(/.*(\] (WARN|ERROR) |a new snapshot follows).*/g), null)

  for (let i = 0; i < STEPS.disruptive; i++) {
    const changes = [TRUNCATES, MIGRATIONS, PARTITION_CHANGES][i % 3]
    await step(choose(WRITES, changes, dice.pick([MAINTENANCE, MIGRATIONS]), WRITES), { kills: dice.oneIn(3) })
  }
}

for (const seed of testSeeds(6)) {
  postgresTest(`the guide's connectors keep both copies equal to their tables, seed ${seed}`, async (database) => {
    const log: string[] = []
    await runSeed(database, seed, log).catch((error) => {
      console.log(log.join('\n'))
      throw error
    })
  })
}

postgresTest('on a compacted topic, a new generation removes the truncated rows', async (database) => {
  await using stack = new AsyncDisposableStack()
  const shop = await createShop(database, 1)
  const copies = await startCopies(database, stack, { 'cleanup.policy': 'compact' })
  await copies.settle()
  for (const insert of [shop.fill(1), 'INSERT INTO app.orders (id) VALUES (250)']) {
    await database.sql(`TRUNCATE app.orders; ${insert}`)
    await copies.settle()
  }
  assert.match(copies.shell.output, /shop.app.orders is compacted/)
})
