// Sink connectors that leave their formats to the defaults, with what they have written. After an upgrade, their tables,
// folders and receivers must get the same types and fields, even if a new connector gets other defaults.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import type { HttpRequest } from '@odradek/world'
import { parquetMetadata } from 'hyparquet'
import {
  BUCKET,
  FakeLake,
  NO_SUCH_KEY
} from '../../../../packages/plugins/iceberg/test/integration/support/fake-lake.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startPostgres } from '../repeatable-postgres.ts'
import { loadLake, saveLake } from '../tables.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { JDBC } from './database.ts'
import { awaitTable, describeTable } from './lake.ts'
import { hasOldDefaults, MOCK_URL, MODES, type Mode, noteDefaults, registryConverter, withWorker } from './worker.ts'

const S3 = {
  'connector.class': 'S3Sink',
  topics: 'sales',
  's3.bucket.name': 'lake',
  's3.region': 'us-east-1',
  'store.url': MOCK_URL,
  'aws.access.key.id': 'own',
  'aws.secret.access.key': 'secret',
  'flush.size': '1'
}
const ICEBERG = {
  ...BUCKET,
  'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
  'iceberg.tables.auto-create-enabled': 'true',
  'iceberg.control.commit.interval-ms': '200'
}
const POSTGRES = { ...JDBC, 'connector.class': 'PostgresSink', 'auto.create': 'true', 'auto.evolve': 'true' }
const PROTOBUF = {
  ...registryConverter('key', 'protobuf.ProtobufConverter'),
  ...registryConverter('value', 'protobuf.ProtobufConverter'),
  topics: 'readings'
}
const CONNECTORS = {
  webhook: { 'connector.class': 'HttpSink', topics: 'sales', 'http.url': `${MOCK_URL}/webhook` },
  json: { ...S3, 'format.class': 'JsonFormat', 'topics.dir': 'json' },
  parquet: { ...S3, 'format.class': 'ParquetFormat', 'topics.dir': 'parquet' },
  'sales-lake': { ...ICEBERG, topics: 'sales', 'iceberg.tables': 'sales' },
  'readings-lake': { ...ICEBERG, ...PROTOBUF, 'iceberg.tables': 'readings' },
  readings: { ...POSTGRES, ...PROTOBUF, 'insert.mode': 'upsert', 'pk.mode': 'record_key' },
  people: { ...POSTGRES, ...registryConverter('value', 'json.JsonSchemaConverter'), topics: 'people' }
}

const SALE_FIELDS = [
  { field: 'id', type: 'int32' },
  { field: 'price', type: 'bytes', name: 'org.apache.kafka.connect.data.Decimal', parameters: { scale: '2' } },
  { field: 'at', type: 'int64', name: 'io.debezium.time.MicroTimestamp' }
]
const PROTO = 'syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";'
const READING_KEY = `${PROTO} message Key { google.protobuf.Timestamp at = 1; }`
const READING = `${PROTO} message Reading { uint64 id = 1; google.protobuf.Struct details = 2; }`
const PERSON = JSON.stringify({ type: 'object', properties: { id: { type: 'integer' } } })
/** Each begins with the index of the message. The time is 2023-11-14T22:13:20.123456Z, and the details are {"a":"b"}. */
const KEY_BYTES = Buffer.from('00' + '0a0b0880e2cfaa06108094ef3a', 'hex')
const encodeReading = (id: number) => Buffer.from(`00080${id}120a0a080a016112031a0162`, 'hex')

const LIST_COLUMNS = `SELECT table_name, column_name, data_type FROM information_schema.columns
  WHERE table_name IN ('readings', 'people') ORDER BY 1, 2`

export const sinkFormats = MODES.map((mode) =>
  archived({
    name: `${mode}-sinks`,
    title: 'column types, primary keys, decimals and times stay as they were, and so does the handling of new fields',
    record: () => record(mode),
    async verify(_, t) {
      if (toolchain(t, 'PostgreSQL', postgresPrograms) !== undefined) await verify(mode)
    }
  })
)

async function record(mode: Mode): Promise<void> {
  using database = await startPostgres()
  await using node = await startNode({ dataDir: 'data', topics: ['sales', 'readings', 'people'], schemaRegistry: true })
  const targets = new Targets(new FakeLake(), database)
  await withWorker(node, targets.configureWorker(mode), async () => {
    await sendAll(node, 1)
    writeJson('formats.json', await targets.awaitFormats(1))
  })
  saveLake(targets.lake)
  noteDefaults()
  const dump = database.run('pg_dump', '--username=postgres', '--inserts')
  // Other versions of PostgreSQL do not know all of the dump's session settings and psql commands.
  writeFileSync('dump.sql', dump.replace(/^(SET |\\).*\n/gm, ''))
}

async function verify(mode: Mode): Promise<void> {
  using database = await startPostgres()
  database.sql(readFileSync('dump.sql', 'utf8'))
  // The sinks stop if the server's WAL is shorter than before, because that indicates a restore.
  database.sql('SELECT pg_switch_wal()')
  await using node = await startNode({ dataDir: 'data', schemaRegistry: true })
  const targets = new Targets(loadLake(), database)
  const stored = readJson<Awaited<ReturnType<Targets['awaitFormats']>>>('formats.json')

  await withWorker(node, targets.configureWorker(mode), async (worker) => {
    await sendAll(node, 2)
    assert.deepEqual(await targets.awaitFormats(2), stored)

    await sendSale(node, 3, { coupon: 'SPRING' })
    await sendPerson(node, { id: 3, secret: 'hidden' })
    if (!hasOldDefaults()) {
      await awaitTable(targets.lake, 'sales', [{ id: 1 }, { id: 2 }, { id: 3, coupon: 'SPRING' }])
      await eventually(() => assert.equal(database.sql('SELECT secret FROM people WHERE id = 3'), 'hidden'), 60_000)
      return
    }

    // A sink of 0.11 may omit a field that has no column, or stop and report it.
    await eventually(async () => {
      const { rows } = await describeTable(targets.lake, 'sales')
      if (rows.length < 3) assert.match(String(await worker.findFailure('sales-lake')), /coupon/)
      if (database.sql('SELECT max(id) FROM people') !== '3')
        assert.match(String(await worker.findFailure('people')), /secret/)
    }, 60_000)
    assert.deepEqual((await describeTable(targets.lake, 'sales')).columns, stored.salesColumns)
    assert.deepEqual(database.sql(LIST_COLUMNS).split('\n'), stored.postgresColumns)
  })
}

class Targets {
  readonly lake: FakeLake
  readonly #database: Awaited<ReturnType<typeof startPostgres>>
  readonly #webhookBodies: string[] = []

  constructor(lake: FakeLake, database: Awaited<ReturnType<typeof startPostgres>>) {
    this.lake = lake
    this.#database = database
  }

  configureWorker(mode: Mode) {
    const mock = (request: HttpRequest) => {
      // The S3 sinks check that a new file does not exist yet, and the mock bucket does not know this request.
      if (request.method === 'HEAD' && /\.(json|parquet)$/.test(request.url)) return NO_SUCH_KEY
      if (!request.url.endsWith('/webhook')) return this.lake.handle(request)
      this.#webhookBodies.push(String(request.body))
      return { status: 200, body: Buffer.alloc(0) }
    }
    return { mode, connectors: CONNECTORS, postgresPort: this.#database.port, mock }
  }

  /** Waits until every sink has written the records of `sendAll` with this id. Returns how they are represented. */
  async awaitFormats(id: number) {
    const { lake } = this
    const { sql } = this.#database
    const ids = Array.from({ length: id }, (_, index) => ({ id: index + 1 }))
    const salesColumns = await awaitTable(lake, 'sales', ids)
    // The type of this id depends on the release that created the table.
    const readingsColumns = await awaitTable(lake, 'readings', Array(id).fill({}))
    const { rows } = await describeTable(lake, 'readings')
    assert.deepEqual(
      rows.map((row) => ({ id: Number(row.id) })),
      ids
    )

    return await eventually(async () => {
      const findFile = (folder: string) =>
        [...lake.objects].filter(([path]) => path.startsWith(`s3://lake/${folder}/`) && path.endsWith(`.${folder}`))[
          id - 1
        ]?.[1] ?? assert.fail(`${folder} lacks a file: ${[...lake.objects.keys()]}`)
      const withoutId = (text: unknown) => String(text).replace(`"id":${id},`, '')
      assert.equal(this.#webhookBodies.length, 1)
      assert.equal(sql('SELECT (SELECT max(id) FROM readings), (SELECT max(id) FROM people)'), `${id}|${id}`)

      const { schema } = parquetMetadata(new Uint8Array(findFile('parquet')).buffer)
      return {
        salesColumns,
        readingsColumns,
        saleTime: String((await describeTable(lake, 'sales')).rows[id - 1].at),
        webhook: withoutId(this.#webhookBodies[0]),
        json: withoutId(findFile('json')),
        parquetColumns: schema.map((column) => JSON.stringify(column)),
        postgresColumns: sql(LIST_COLUMNS).split('\n'),
        // If the time in the key were rounded differently, the upsert would add a second row.
        postgresReadings: sql("SET timezone = 'UTC'; SELECT at, details FROM readings")
      }
    }, 60_000)
  }
}

async function sendAll(node: TestNode, id: number): Promise<void> {
  await sendSale(node, id)
  await sendPerson(node, { id })
  await node.producer.send('readings', {
    key: await frame(node, 'readings-key', { schemaType: 'PROTOBUF', schema: READING_KEY }, KEY_BYTES),
    value: await frame(node, 'readings-value', { schemaType: 'PROTOBUF', schema: READING }, encodeReading(id))
  })
}

async function sendSale(node: TestNode, id: number, strings: Record<string, string> = {}): Promise<void> {
  const fields = [...SALE_FIELDS, ...Object.keys(strings).map((field) => ({ field, type: 'string', optional: true }))]
  const payload = { id, price: 'A94=', at: 1_700_000_000_123_456, ...strings }
  await node.producer.send('sales', { value: JSON.stringify({ schema: { type: 'struct', fields }, payload }) })
}

async function sendPerson(node: TestNode, person: object): Promise<void> {
  const bytes = Buffer.from(JSON.stringify(person))
  const value = await frame(node, 'people-value', { schemaType: 'JSON', schema: PERSON }, bytes)
  await node.producer.send('people', { value })
}

/** Registers the schema, and puts its id before the bytes. The defaults of the serdes thus do not affect the input. */
async function frame({ broker }: TestNode, subject: string, schema: object, bytes: Buffer): Promise<Buffer> {
  const response = await fetch(`${broker.schemaRegistryUrl}/subjects/${subject}/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(schema)
  })
  const text = await response.text()
  assert.ok(response.ok, text)

  const prefix = Buffer.alloc(5)
  prefix.writeInt32BE(JSON.parse(text).id, 1)
  return Buffer.concat([prefix, bytes])
}
