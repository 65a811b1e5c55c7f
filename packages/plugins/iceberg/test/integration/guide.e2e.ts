// Runs each command, query and block of settings of the Iceberg guide, and what it says about a copy of PostgreSQL.
// Only addresses and the commit interval are replaced. house/guides.e2e.ts compares what the commands print.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { readGeneration } from '@odradek/connect'
import { Kafka, startKafka } from 'odradek'
import { createBucket, startS3 } from '../../../../../examples/collaboration/servers/s3.ts'
import { parseSteps, saveFiles } from '../../../../../test/house/transcript.ts'
import { freePort } from '../../../../../test/support/brokers.ts'
import { postgresTest, soon } from '../../../../../test/support/postgres/server.ts'
import { repositoryRoot, toolchain } from '../../../../../test/support/toolchains.ts'
import { serverOrSkip } from '../../../connectors/test/integration/local-servers.ts'
import { installJudges, startCatalog, startWorker } from './judges/judges.ts'

const read = (page: string) => readFileSync(join(repositoryRoot, `docs/connect/${page}.md`), 'utf8')
const [guide, postgresGuide] = [read('iceberg'), read('postgres')]
const WORKER = [process.execPath, join(repositoryRoot, 'packages/programs/cli/bin/connect-standalone.mjs')]
const run = promisify(execFile)

const blocks = (text: string, language: string): string[][] =>
  Array.from(text.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\n\`\`\``, 'gs')), ([, block]) => block.split('\n'))

function settings(text: string, line: string): Record<string, string> {
  const lines = blocks(text, 'properties').find((block) => block.includes(line)) ?? assert.fail(`no block has ${line}`)
  return Object.fromEntries(lines.map((setting) => setting.split(/=(.*)/, 2)))
}

const COMMANDS = {
  install: 'npm install hyparquet hyparquet-writer',
  start: 'odradek start',
  sum: `duckdb -c "SELECT item, sum(cups) FROM iceberg_scan('lake/orders') GROUP BY item"`,
  sumOfBoth: `duckdb -c "SELECT sum(coalesce(cups, cups_v1)) FROM iceberg_scan('lake/orders')"`,
  bucket: 'odradek table orders --to s3://BUCKET/lake',
  catalog: 'odradek table orders --catalog https://catalog.example.com --name shop.orders',
  copy: 'odradek table shop.public.customers --to lake --upsert --follow-columns'
}

async function openShell(stack: AsyncDisposableStack, python: string) {
  const cwd = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-guide-'))).path
  const broker = stack.use(await startKafka({ schemaRegistry: true }))
  const env = {
    PATH: `${dirname(process.execPath)}:${repositoryRoot}/bin:${process.env.PATH}`,
    HOME: cwd,
    NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
    ODRADEK_BROKERS: broker.bootstrapServers,
    ODRADEK_SCHEMA_REGISTRY: broker.schemaRegistryUrl
  }
  const duckdb = `duckdb() { '${python}' '${join(import.meta.dirname, 'judges/query.py')}' "$@"; }; `
  const sh = (line: string, more = {}) => run('sh', ['-c', duckdb + line], { cwd, env: { ...env, ...more } })
  const query = async (line: string) => JSON.parse((await sh(line)).stdout).map(Object.values)
  return {
    cwd,
    sh,
    query,
    brokers: broker.bootstrapServers,
    kafka: stack.use(new Kafka({ brokers: broker.bootstrapServers }))
  }
}

test('the guide has no command or block of settings that these tests omit', () => {
  assert.deepEqual(blocks(guide, 'sh').flat(), Object.values(COMMANDS))
  assert.equal(blocks(guide, 'properties').length, 1)
})

test('the examples for a folder, a bucket, a catalog and Connect give their rows', { timeout: 400_000 }, async (t) => {
  const judges = toolchain(t, 'Apache Iceberg and DuckDB', installJudges)
  const { server: s3, skip } = await serverOrSkip(startS3)
  await using stack = new AsyncDisposableStack()
  stack.use(s3)
  if (judges === undefined || s3 === undefined) return t.skip(String(skip))
  const { cwd, sh, query, brokers, kafka } = await openShell(stack, judges.python)

  saveFiles(guide, cwd)
  const [produce, table, ...later] = parseSteps(guide).map(({ line }) => line)
  for (const line of [produce, table]) await sh(line)
  assert.deepEqual(await query(COMMANDS.sum), [['tea', 5]])
  for (const line of later) await sh(line)
  assert.deepEqual(await query(COMMANDS.sumOfBoth), [[5.5]])
  assert.deepEqual(await query(`duckdb -c "FROM iceberg_scan('lake/bills')"`), [[1, '12.50', '2024-08-13']])

  await createBucket(s3, 'records')
  const aws = { AWS_ENDPOINT_URL: s3.url, AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' }
  for (const count of [3, 0])
    assert.match(
      (await sh(`${COMMANDS.bucket.replace('BUCKET', 'records')} -e`, aws)).stderr,
      new RegExp(`^${count} records`, 'm')
    )

  const catalog = stack.use(await startCatalog(cwd))
  const cups = async (name: string) => (await catalog.read(name)).map((row) => Number(row.cups)).sort()
  await sh(`${COMMANDS.catalog.replace(/https:\S+/, catalog.uri).replace('shop.', 'command.')} -e`)
  assert.deepEqual(await cups('command.orders'), [0.5, 2, 3])

  const worker = stack.use(await startWorker(WORKER, { dir: cwd, brokers }))
  const own = { 'iceberg.catalog.uri': catalog.uri, 'iceberg.control.commit.interval-ms': '200' }
  await worker.create('lake', { ...settings(guide, 'name=lake'), ...own })
  await soon(async () => assert.deepEqual(await cups('shop.orders'), [0.5, 2, 3]))

  // Among the first records of a new table, this one would have made the column a string.
  await kafka.producer().send('orders', { value: '{"item":"tea","cups":"many"}' })
  await soon(async () => assert.match((await sh('odradek consume orders-bad --from-beginning -e')).stdout, /many/))
})

postgresTest('the replication of a PostgreSQL table works as the guide describes', async (database, t) => {
  const judges = toolchain(t, 'Apache Iceberg and DuckDB', installJudges)
  if (judges === undefined) return
  await using stack = new AsyncDisposableStack()
  const { cwd, sh, query, brokers, kafka } = await openShell(stack, judges.python)
  await database.sql(`CREATE TABLE customers (id int PRIMARY KEY, tenant int NOT NULL, zip int, body text);
    INSERT INTO customers SELECT 1, 1, 10115, string_agg(md5(n::text), '') FROM generate_series(1, 300) n;
    INSERT INTO customers VALUES (2, 1, 2, 'b'), (3, 1, 3, 'c')`)

  const files = {
    worker: {
      ...settings(postgresGuide, 'bootstrap.servers=localhost:9092'),
      'bootstrap.servers': brokers,
      listeners: `http://127.0.0.1:${await freePort()}`
    },
    source: {
      ...settings(postgresGuide, 'connector.class=PostgresSource'),
      ...database.source,
      'table.poll.interval.ms': '100',
      'table.include.list': 'public.customers'
    }
  }
  for (const [name, values] of Object.entries(files))
    writeFileSync(
      join(cwd, name),
      Object.entries(values)
        .map((pair) => pair.join('='))
        .join('\n')
    )
  const worker = run(WORKER[0], [WORKER[1], 'worker', 'source'], { cwd })
  stack.defer(async () => void (worker.child.kill('SIGKILL') && (await worker.catch(() => undefined))))

  const consumer = kafka.consumer({ 'auto.offset.reset': 'earliest' })
  consumer.assign([{ topic: 'shop.public.customers', partition: 0 }])
  const rows = (columns: string) =>
    query(`duckdb -c "SELECT ${columns} FROM iceberg_scan('lake/shop_public_customers') ORDER BY ALL"`)
  /** Runs the command once the topic has a record with this text, and no snapshot is in progress. */
  const change = async (sql: string, text: string) => {
    await database.sql(sql)
    let [isSeen, isComplete] = [false, false]
    await soon(async () => {
      for (const record of await consumer.poll({ timeoutMs: 200 })) {
        isSeen ||= String(record.rawValue).includes(text)
        isComplete = readGeneration(record)?.isComplete === true
      }
      assert.ok(isSeen && isComplete)
    })
    assert.match((await sh(`${COMMANDS.copy} -e`)).stderr, /^\d+ records? read into \w+\.\n$/)
  }

  await change('SELECT', '"zip":3')
  await change('UPDATE customers SET zip = 1 WHERE id = 1; DELETE FROM customers WHERE id = 3', '"op":"d"')
  assert.deepEqual(await rows('id, zip, length(body)'), [
    [1, 1, 9600],
    [2, 2, 1]
  ])

  await change(
    "ALTER TABLE customers RENAME body TO content; ALTER TABLE customers ADD land text DEFAULT 'de'; UPDATE customers SET zip = 5 WHERE id = 1",
    '"zip":5'
  )
  assert.deepEqual(await rows('id, length(content), land'), [
    [1, 9600, 'de'],
    [2, 1, 'de']
  ])

  await change("ALTER TABLE customers ALTER zip TYPE text; UPDATE customers SET zip = '01067' WHERE id = 2", '"01067"')
  await change(
    'ALTER TABLE customers DROP content, DROP CONSTRAINT customers_pkey, ADD PRIMARY KEY (tenant, id); INSERT INTO customers VALUES (2, 2)',
    '"tenant":2'
  )
  assert.deepEqual(await rows('*'), [
    [1, 1, '5', 'de'],
    [2, 1, '01067', 'de'],
    [2, 2, null, 'de']
  ])

  await change('TRUNCATE customers; INSERT INTO customers VALUES (9, 9)', '"tenant":9')
  assert.deepEqual(await rows('id'), [[9]])
})
