// `odradek table` on a folder and on a real S3 server (moto).
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import type { Settings } from '@odradek/connect'
import { SchemaRegistry } from '@odradek/schema-registry'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka } from 'odradek'
import { createBucket, startS3 } from '../../../../../examples/collaboration/servers/s3.ts'
import { eventually } from '../../../../services/connect/test/support/test-worker.ts'
import { serverOrSkip } from '../../../connectors/test/integration/local-servers.ts'
import { BUCKET, FakeLake, findTable, readTable } from './support/fake-lake.ts'
import { runToSuccess } from './support/run-command.ts'

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'odradek-table-')))
const broker = await startKafka({ schemaRegistry: true, config: { 'num.partitions': 2 } })
const kafka = new Kafka({ brokers: broker.bootstrapServers })
const producer = kafka.producer()
const ended = new AbortController()
after(async () => {
  ended.abort()
  await kafka.close()
  await broker[Symbol.asyncDispose]()
  rmSync(cwd, { recursive: true })
})
const FOLDER = { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': join(cwd, 'lake') }
const env = {
  ...process.env,
  ODRADEK_BROKERS: broker.bootstrapServers,
  ODRADEK_SCHEMA_REGISTRY: broker.schemaRegistryUrl,
  AWS_ACCESS_KEY_ID: 'key',
  AWS_SECRET_ACCESS_KEY: 'secret'
}

const run = (line: string, input = '') => runToSuccess(line.split(' '), { cwd, env, input })

/** A process of its own, which a test can kill, and which has the variables for the local S3. */
function start(line: string, s3Url?: string) {
  const args = [join(import.meta.dirname, '../../../../programs/odradek/bin/odradek.mjs'), ...line.split(' ')]
  const options = { cwd, env: { ...env, AWS_ENDPOINT_URL_S3: s3Url }, signal: ended.signal }
  return promisify(execFile)(process.execPath, args, options)
}

const read = (name: string, catalog: Settings = FOLDER) => findTable(createNodeWorld(), catalog, name).then(readTable)
const send = (topic: string, id: number, value: string | null = `{"id":${id}}`) =>
  producer.send({ topic, partition: id % 2, key: String(id), value })

test('a CSV file becomes Avro records, and those a table with their types', async () => {
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'total', type: { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 } },
    { name: 'due', type: { type: 'int', logicalType: 'date' } }
  ]
  const schema = JSON.stringify({ type: 'record', name: 'Bill', fields })
  await new SchemaRegistry({ url: broker.schemaRegistryUrl }).register('bills-value', { schema })
  await run('produce bills -i csv --encode value', 'id,total,due\n1,12.50,1970-02-01\n')
  const { stdout } = await run('table bills --to lake --partition-by month(due) -e')
  assert.ok(stdout.includes(`iceberg_scan('${cwd}/lake/bills')`), stdout)
  assert.deepEqual(await read('bills'), [{ id: 1, total: 1250n, due: 31 }])
  cpSync(join(cwd, 'lake'), join(cwd, 'copy'), { recursive: true })
  await assert.rejects(run('table bills --to copy -e'), /was copied or moved/)
})

test('a price that is whole in the first record still gets a column for fractions', async () => {
  for (const value of ['{"id":0,"price":2}', '{"id":2,"price":2.5}']) await send('prices', 0, value)
  await run('table prices --to lake -e')
  assert.deepEqual(
    (await read('prices')).map(({ price }) => price),
    [2, 2.5]
  )
})

test('a second writer is refused until the first is killed, and a topic may be created again', async () => {
  await Promise.all([send('orders', 0), send('orders', 1)])
  const first = start('table orders --to lake --interval 0')
  await eventually(async () => assert.equal((await read('orders')).length, 2))
  await assert.rejects(run('table orders --to lake -e'), /another odradek table is writing/)
  await kafka.admin().deleteTopics(['orders'])
  await kafka.producer().send({ topic: 'orders', partition: 0, value: '{"id":2}' })
  await eventually(async () => assert.equal((await read('orders')).length, 3))
  await kafka.producer().send({ topic: 'orders', partition: 0, value: '{"id":3}' })
  first.child.kill('SIGKILL')
  await assert.rejects(first)
  await run('table orders --to lake -e')
  assert.deepEqual(
    await read('orders'),
    [0, 1, 2, 3].map((id) => ({ id }))
  )
})

test('a misfit stops the command or is skipped; tombstones delete, and aborted records stay out', async () => {
  for (const [id, value] of [[0], [2], [4, '{"id":"x"}'], [4, 'no JSON'], [0, null]] as const)
    await send('keys', id, value)
  const aborting = kafka.producer({ 'transactional.id': 'a' })
  await aborting.initTransactions()
  aborting.beginTransaction()
  await aborting.send({ topic: 'keys', value: '{"id":9}' })
  await aborting.abortTransaction()
  await assert.rejects(run('table keys --to lake --upsert -e'), /Upserts need --key COLUMNS/)
  const line = 'table keys --to lake --upsert --key id -e'
  await assert.rejects(run(line), /keys-0, offset 2: Field id /)
  assert.deepEqual(await read('keys'), [{ id: 0 }, { id: 2 }])
  assert.match((await run(`${line} --skip-bad`)).stderr, /3 records read into keys, 2 skipped/)
  assert.deepEqual(await read('keys'), [{ id: 2 }])
  await assert.rejects(run('table keys --to lake -e'), /one row for each key: add --upsert/)
})

test('a topic that is restored from an older backup adds only its new records', async () => {
  const line = 'table sales --to lake -e'
  await send('sales', 0)
  await run('backup backups')
  await send('sales', 2)
  await run(line)
  await kafka.admin().deleteTopics(['sales'])
  await run('restore backups --topic sales')
  await kafka.producer().send({ topic: 'sales', partition: 0, value: '{"id":4}' })
  await assert.rejects(run(line), /add --sink iceberg.restored.records=skip/)
  await run(`${line} --sink iceberg.restored.records=skip`)
  assert.deepEqual(await read('sales'), [{ id: 0 }, { id: 2 }, { id: 4 }])
})

test("the suggested commands omit the password in a catalog's URL", async () => {
  const lake = new FakeLake()
  lake.warehouse = join(cwd, 'managed')
  await using server = createServer(async (request, response) => {
    const given =
      request.method === 'POST'
        ? ({ method: 'POST', body: await buffer(request) } as const)
        : ({ method: 'GET' } as const)
    const { status, body } = lake.handle({
      ...given,
      url: `http://catalog${request.url}`,
      headers: {},
      timeoutMs: 0,
      bodyBytesMax: 0
    })
    response.writeHead(status).end(body)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`

  await send('private', 0)
  const { stdout, stderr } = await run(`table private --catalog http://ann:sesame@${address} --name db.private -e`)
  assert.match(stdout, new RegExp(`RestCatalog.*${address}`))
  assert.doesNotMatch(stdout + stderr, /sesame/)
})

test('a table in S3 has one writer at a time too', async (t) => {
  const { server, skip } = await serverOrSkip(startS3)
  if (server === undefined) return t.skip(skip)
  t.after(() => server[Symbol.asyncDispose]())

  await createBucket(server, 'lake')
  const count = async () => (await read('far', { ...BUCKET, 'iceberg.catalog.s3.endpoint': server.url })).length
  await send('far', 0)
  const first = start('table far --to s3://lake', server.url)
  await eventually(async () => assert.equal(await count(), 1))
  await send('far', 1)
  await assert.rejects(start('table far --to s3://lake -e', server.url), /another odradek table is writing/)
  first.child.kill('SIGINT')
  await first
  await start('table far --to s3://lake -e', server.url)
  assert.equal(await count(), 2)
})
