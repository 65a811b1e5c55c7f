// One order with money, a time, a null, a map, a large integer and a reference goes through every part, in each format.
// Python writes it to the topic FORMAT, Streams to FORMAT-out, and MirrorMaker to the topic of that name in a second
// cluster. There the sinks store it, the command and the console show it and send it again, and Python reads it all.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { MirrorMaker, parseRoutes } from '@odradek/mirror'
import { avro, jsonSchema, protobuf, SchemaRegistry } from '@odradek/schema-registry'
import { schemaClients } from '@odradek/server/console'
import { Browser, program } from '@odradek/testkit/browser'
import { startConsole } from '@odradek/testkit/console'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka, string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { temporaryDir } from '../../../../../test/support/brokers.ts'
import { postgresTest, soon, type TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { pythonWithClients, repositoryRoot, toolchain } from '../../../../../test/support/toolchains.ts'
import { TestWorker } from '../../../../services/connect/test/support/test-worker.ts'

const ORDER = {
  id: '9007199254740993',
  amount: '19.99',
  at: '2024-08-13T09:42:00.123Z',
  note: null,
  tags: { city: 'München' },
  customer: { name: 'Ada' }
}
const ROW = '9007199254740993|19.99|2024-08-13 09:42:00.123|t|{"city": "München"}|{"name": "Ada"}'
const { tags, customer } = ORDER
const id = BigInt(ORDER.id)
const cents = Buffer.of(0x07, 0xcf)
const FORMATS = [
  {
    name: 'AVRO',
    serde: avro,
    converter: 'avro.AvroConverter',
    value: { ...ORDER, id, amount: cents, at: Date.parse(ORDER.at) },
    shown: JSON.stringify({ ...ORDER, amount: 19.99 })
  },
  {
    name: 'PROTOBUF',
    serde: protobuf,
    converter: 'protobuf.ProtobufConverter',
    value: {
      id,
      amount: { value: cents, precision: 0, scale: 2 },
      at: { seconds: 1723542120n, nanos: 123e6 },
      tags,
      customer
    },
    shown: JSON.stringify({
      ...ORDER,
      amount: { value: cents.toString('base64'), precision: 0, scale: 2 },
      note: undefined
    })
  },
  {
    name: 'JSON',
    serde: jsonSchema,
    converter: 'json.JsonSchemaConverter',
    value: { ...ORDER, id, amount: 19.99 },
    shown: JSON.stringify({ ...ORDER, amount: 19.99 }).replace(`"${id}"`, ORDER.id)
  }
]

interface Cluster {
  readonly brokers: string
  /** Of the registry. */
  readonly url: string
}

async function run(file: string, args: string[], input?: string): Promise<string> {
  const running = promisify(execFile)(file, args, { timeout: 120_000 })
  running.child.stdin?.end(input)
  return (await running).stdout
}

async function readValues(kafka: Kafka, name: string, count: number): Promise<Buffer[]> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest', enableAutoCommit: false })
  consumer.assign([{ topic: name, partition: 0 }])
  const values: Buffer[] = []
  await soon(async () => {
    for (const { rawValue } of await consumer.poll({ timeoutMs: 200 })) values.push(rawValue as Buffer)
    assert.equal(values.length, count, name)
  })
  return values
}

async function throughStreams(kafka: Kafka, { brokers, url }: Cluster): Promise<void> {
  const registry = new SchemaRegistry({ url })
  const builder = new StreamsBuilder()
  const seen: unknown[] = []
  for (const [at, { name, serde }] of FORMATS.entries()) {
    await registry.register(`${name}-out-value`, await registry.getLatest(`${name}-value`))
    const options = { registry, longs: 'bigint' } as const
    const value = await serde({ ...options, topic: `${name}-out`, useLatestVersion: true })
    builder
      .stream(topic(name, { key: string(), value: await serde(options) }))
      .mapValues((_, order) => {
        seen[at] = order
        return { ...(order as object) }
      })
      .to(topic(`${name}-out`, { key: string(), value }))
  }
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'orders',
    brokers,
    stateDir: temporaryDir('orders')
  })
  await streams.start()
  for (const { name } of FORMATS) await readValues(kafka, `${name}-out`, 1)
  assert.deepEqual(
    seen,
    FORMATS.map(({ value }) => value)
  )
}

async function throughMirror(target: Kafka, { from, to }: { from: string; to: string }): Promise<void> {
  const routes = parseRoutes({
    clusters: 'west,east',
    'west.bootstrap.servers': from,
    'east.bootstrap.servers': to,
    'west->east.enabled': 'true',
    topics: '.*-out',
    'replication.policy.class': 'org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
    'emit.heartbeats.enabled': 'false',
    'emit.checkpoints.enabled': 'false'
  })
  const maker = new MirrorMaker(createNodeWorld({ logLevel: 'ERROR' }), '4.3.1', routes)
  try {
    await maker.start()
    for (const { name } of FORMATS) await readValues(target, `${name}-out`, 1)
  } finally {
    await maker.stop()
  }
}

/** Returns the files that the S3 sinks have stored. */
async function throughSinks(database: TestDatabase, { brokers, url }: Cluster): Promise<Buffer[]> {
  const files: Buffer[] = []
  await using store = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray())
    if (request.method === 'PUT') files.push(body)
    if (request.method === 'GET') response.end('<ListBucketResult></ListBucketResult>')
    else response.writeHead(request.method === 'PUT' ? 200 : 404).end()
  })
  await once(store.listen(0, '127.0.0.1'), 'listening')
  const s3 = {
    'store.url': `http://127.0.0.1:${(store.address() as AddressInfo).port}`,
    's3.bucket.name': 'orders',
    'aws.access.key.id': 'id',
    'aws.secret.access.key': 'secret',
    'format.class': 'AvroFormat',
    'flush.size': '1'
  }
  const sinks = [database.sink, ...['S3Sink', 'S3SinkConnector'].map((type) => ({ ...s3, 'connector.class': type }))]
  await using worker = await TestWorker.start({ bootstrapServers: brokers })
  for (const { name, converter } of FORMATS) {
    const topics = `${name}-out`
    await database.sql(
      `CREATE TABLE "${topics}" (id bigint, amount numeric, at timestamptz, note text, tags jsonb, customer jsonb)`
    )
    const common = {
      topics,
      'value.converter': `io.confluent.connect.${converter}`,
      'value.converter.schema.registry.url': url
    }
    for (const [at, sink] of sinks.entries()) {
      const { status, body } = await worker.request('PUT', `/connectors/${name}-${at}/config`, { ...sink, ...common })
      assert.equal(status, 201, JSON.stringify(body))
    }
  }
  const status = async () => JSON.stringify((await worker.request('GET', '/connectors?expand=status')).body)
  await soon(async () => assert.ok(files.length === 2 * FORMATS.length || (await status()).includes('FAILED')))
  assert.doesNotMatch(await status(), /FAILED/)
  for (const { name } of FORMATS)
    await database.shows(`SELECT id, amount, at AT TIME ZONE 'UTC', note IS NULL, tags, customer FROM "${name}-out"`, [
      ROW
    ])
  return files
}

async function throughCommands({ brokers, url }: Cluster): Promise<void> {
  const command = join(repositoryRoot, 'packages/programs/odradek/bin/odradek.mjs')
  const odradek = (line: string, input?: string) =>
    run(process.execPath, [command, ...line.split(' '), '-b', brokers, '--registry', url], input)
  for (const { name, shown } of FORMATS) {
    const printed = await odradek(`consume ${name}-out --from-beginning -n 1 --decode value -o value`)
    assert.equal(printed, `${shown}\n`)
    await odradek(`produce ${name}-out --encode value`, printed)
  }
}

async function throughConsole(kafka: Kafka, { url }: Cluster): Promise<void> {
  await using pages = await startConsole(kafka, schemaClients({ url }))
  const browser = await Browser.open(temporaryDir('browser'))
  try {
    for (const { name, shown } of FORMATS) {
      const records = `${pages.url}/topics/${name}-out/records`
      await browser.goTo(`${records}/0/0`)
      await browser.until(`document.querySelector('.tree') !== null`)
      const tree = String(await browser.evaluate(`document.querySelector('.tree').innerText`))
      for (const [, leaf] of shown.matchAll(/":"?([^"{},]+)/g)) assert.ok(tree.includes(leaf), `${leaf} in ${tree}`)
      const text = await browser.evaluate(`new Promise((resolve) => {
        navigator.clipboard.writeText = async (text) => resolve(text)
        Array.from(document.querySelectorAll('h2 button')).find((one) => one.textContent === 'Copy').click()
      })`)
      assert.equal(text, shown)
      await browser.goTo(records)
      await browser.evaluate(`{
        const field = document.querySelector('textarea[name=value]')
        field.value = ${JSON.stringify(text)}
        field.form.requestSubmit()
      }`)
      await browser.until(`location.href === '${records}/0/2'`, 400)
    }
  } finally {
    await browser.close()
  }
}

postgresTest(
  "an order of Confluent's serializer is the same in every part, and when it comes back",
  async (database, t) => {
    if (program === undefined) return t.skip('no Chromium is installed')
    const python = toolchain(t, "Python with Confluent's serdes", () => pythonWithClients('requirements-schema.txt'))
    if (python === undefined) return
    await using west = await startKafka({ schemaRegistry: true })
    await using east = await startKafka()
    const [source, copy] = [west, east].map((each) => ({ brokers: each.bootstrapServers, url: west.schemaRegistryUrl }))
    await using first = new Kafka({ brokers: source.brokers })
    await using second = new Kafka({ brokers: copy.brokers })
    const peer = join(repositoryRoot, 'test/support/python/order_peer.py')
    const inPython = async (calls: string[][]) =>
      JSON.parse(await run(python, [peer, source.brokers, source.url, JSON.stringify(calls)]))

    const configs = { 'odradek.value.schema.validation': 'decode' } as const
    const names = FORMATS.flatMap(({ name }) => [name, `${name}-out`])
    await first.admin().createTopics(names.map((name) => ({ name, numPartitions: 1, configs })))
    await inPython(FORMATS.map(({ name }) => ['write', name, name]))
    for (const { name } of FORMATS) {
      const [bytes] = await readValues(first, name, 1)
      await assert.rejects(first.producer().send(name, { value: bytes.subarray(0, -2) }), { code: 'INVALID_RECORD' })
    }
    await throughStreams(first, source)
    await throughMirror(second, { from: source.brokers, to: copy.brokers })
    const calls = (await throughSinks(database, copy)).map((file) => ['file', '', file.toString('base64')])
    await throughCommands(copy)
    await throughConsole(second, copy)
    for (const { name } of FORMATS)
      for (const bytes of await readValues(second, `${name}-out`, 3))
        calls.push(['read', name, bytes.toString('base64')])
    assert.deepEqual(await inPython(calls), Array(15).fill(ORDER))
  }
)
