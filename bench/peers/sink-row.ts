// The Connect rows: a standalone worker captures change events, or upserts them into PostgreSQL, with the guide's settings.
// The events are a snapshot of a table with 11 columns, and then an update of each row.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { freePort, temporaryDir } from '../../test/support/brokers.ts'
import { PASSWORD, Server, TestDatabase } from '../../test/support/postgres/instance.ts'
import { connectClassPath, debeziumPlugins, postgresPrograms } from '../../test/support/toolchains.ts'
import { alternate, type Party, type Round, type Row, startMeter } from '../rounds.ts'
import { apacheVersions, jarVersion, postgresVersion } from '../versions.ts'
import { createRunId, JAVA_FLAGS, type Setup, setUp, startProcess } from './setup.ts'

const TOPIC = 'shop.public.orders'
const CONVERTER = 'org.apache.kafka.connect.json.JsonConverter'
/** The progress of a sink is sampled from this many rows of its table. */
const SAMPLES = 100

const createOrders = (rows: number): string => `
  CREATE TABLE orders (id bigint PRIMARY KEY, reference uuid, customer text, status text, total numeric(10,2),
    quantity int, paid boolean, created timestamptz, email text, address jsonb, note text);
  INSERT INTO orders SELECT i, md5(i::text)::uuid, 'customer-' || i % 9973, 'NEW', i % 10000 / 7.0, i % 5, i % 2 = 0,
    now() - i * interval '1 s', left(md5(i || 'e'), 12) || '@example.com',
    jsonb_build_object('street', i % 200 || ' Long street', 'city', 'Teaville', 'zip', i % 99999),
    md5(i || 'a') || ' please leave it at the door ' || md5(i || 'b')
  FROM generate_series(1, ${rows}) i`

async function startWorker({ brokers, stack }: Setup, party: Party, connector: object) {
  const folder = stack.adopt(temporaryDir('connect'), (path) => rmSync(path, { recursive: true, force: true }))
  const worker = {
    'bootstrap.servers': brokers,
    listeners: `http://127.0.0.1:${await freePort()}`,
    'key.converter': CONVERTER,
    'value.converter': CONVERTER,
    'value.converter.replace.null.with.default': false,
    'offset.storage.file.filename': join(folder, 'offsets'),
    ...(party.package === undefined && { 'plugin.path': debeziumPlugins(), 'plugin.discovery': 'service_load' })
  }
  const files = Object.entries({ worker, connector }).map(([name, settings]) => {
    const file = join(folder, `${name}.properties`)
    const lines = Object.entries(settings).map((pair) => pair.join('='))
    writeFileSync(file, lines.join('\n'))
    return file
  })

  const main = 'org.apache.kafka.connect.cli.ConnectStandalone'
  const started =
    party.package === undefined
      ? startProcess('java', [...JAVA_FLAGS, '-cp', connectClassPath(), main, ...files])
      : startProcess(process.execPath, [join(party.package, 'lib/bin/connect-standalone.mjs'), ...files])
  started.child.stdout.resume()
  return started
}

/** Resolves to the first progress that is at least `goal`. */
async function waitForProgress(worker: ChildProcess, read: () => Promise<number>, goal: number): Promise<number> {
  while (worker.exitCode === null && worker.signalCode === null) {
    const progress = await read()
    if (progress >= goal) return progress
    await setTimeout(50)
  }
  throw new Error('The Connect worker exited')
}

async function startDatabase({ stack }: Setup, rows: number): Promise<TestDatabase> {
  const server = stack.use(new Server(postgresPrograms(), await freePort()))
  await server.start('shared_buffers=128MB')
  const database = stack.use(new TestDatabase(server, 'postgres'))
  await database.sql(createOrders(rows))
  return database
}

interface Capture {
  readonly party: Party
  readonly prefix: string
  readonly rows: number
}

/** Resolves to the source's CPU µs per event. */
async function captureChanges(setup: Setup, database: TestDatabase, { party, prefix, rows }: Capture): Promise<number> {
  const topic = `${prefix}.public.orders`
  await setup.kafka.admin().createTopics([{ name: topic, numPartitions: 1 }])
  await using worker = await startWorker(setup, party, {
    ...database.source,
    name: 'source',
    'topic.prefix': prefix,
    'slot.name': prefix,
    'table.include.list': 'public.orders',
    'producer.override.compression.type': 'zstd',
    // Builds differ in these defaults.
    'skipped.operations': 'none',
    'unlogged.changes': 'snapshot'
  })

  await using consumer = setup.kafka.consumer()
  const readEnd = async () => [...(await consumer.endOffsets([{ topic, partition: 0 }])).values()][0]
  const warmEvents = await waitForProgress(worker.child, readEnd, rows / 3)
  const readSeconds = startMeter([worker])
  await waitForProgress(worker.child, readEnd, rows)
  await database.sql("UPDATE orders SET status = 'PAID', total = total + 1")
  const events = await waitForProgress(worker.child, readEnd, 2 * rows)
  return (readSeconds() * 1e6) / (events - warmEvents)
}

export const sourceRow: Row = {
  seconds: 30,
  install: () => [postgresVersion()],
  async measure(plan, stack) {
    const setup = await setUp(plan, stack)
    const rows = Math.ceil(45_000 * plan.scale)
    const database = await startDatabase(setup, rows)
    const parties = new Map<string, Round>()
    for (const party of plan.builds) {
      const capture = () => captureChanges(setup, database, { party, prefix: createRunId(), rows })
      parties.set(party.name, async () => [['connect', 'capture changes from PostgreSQL', await capture()]])
    }
    return await alternate(plan, parties)
  }
}

function createSink(database: TestDatabase, party: Party, name: string): object {
  const common = { name, topics: TOPIC, 'insert.mode': 'upsert', 'delete.enabled': true, 'truncate.enabled': true }
  if (party.package !== undefined) {
    const evolution = { 'auto.create': true, 'auto.evolve': true, 'columns.follow.source': true }
    return { ...database.sink, ...common, ...evolution, 'table.name.format': name, 'pk.mode': 'record_key' }
  }
  return {
    ...common,
    'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector',
    'connection.url': database.sink['connection.url'],
    'connection.username': 'postgres',
    'connection.password': PASSWORD,
    'collection.name.format': name,
    'primary.key.mode': 'record_key',
    'schema.evolution': 'basic'
  }
}

/** Resolves to the sink's CPU µs per event. */
async function upsertChanges(setup: Setup, database: TestDatabase, party: Party, rows: number): Promise<number> {
  const table = createRunId()
  const step = rows / SAMPLES
  // Rows are inserted and then updated in the order of their ids.
  const countEvents = async (): Promise<number> => {
    if ((await database.sql(`SELECT FROM pg_tables WHERE tablename = '${table}'`)).length === 0) return 0
    const [count] = await database.sql(`SELECT count(*) + count(*) FILTER (WHERE status = 'PAID') FROM ${table}
        WHERE id = ANY (ARRAY(SELECT generate_series(${step}, ${rows}, ${step})))`)
    return Number(count) * step
  }

  await using worker = await startWorker(setup, party, createSink(database, party, table))
  const warmEvents = await waitForProgress(worker.child, countEvents, (2 * rows) / 3)
  const readSeconds = startMeter([worker])
  const events = await waitForProgress(worker.child, countEvents, 2 * rows)
  const seconds = readSeconds()

  assert.deepEqual(await database.sql(`SELECT count(*) FROM ${table} WHERE status = 'PAID'`), [`${rows}`])
  return (seconds * 1e6) / (events - warmEvents)
}

export const sinkRow: Row = {
  seconds: 75,
  install: () => [
    postgresVersion(),
    apacheVersions()[0],
    jarVersion('Kafka Connect', join(connectClassPath(), '..'), 'connect-runtime'),
    jarVersion("Debezium's JDBC sink", join(debeziumPlugins(), 'jdbc'), 'debezium-connector-jdbc')
  ],
  async measure(plan, stack) {
    const setup = await setUp(plan, stack)
    const rows = Math.ceil(450 * plan.scale) * SAMPLES
    const database = await startDatabase(setup, rows)
    await captureChanges(setup, database, { party: plan.builds[0], prefix: 'shop', rows })
    const parties = new Map<string, Round>()
    for (const party of [...plan.builds, { name: 'Debezium' }]) {
      const upsert = () => upsertChanges(setup, database, party, rows)
      parties.set(party.name, async () => [['connect', 'upsert them into PostgreSQL', await upsert()]])
    }
    return await alternate(plan, parties)
  }
}
