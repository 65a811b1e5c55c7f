// The options of `odradek table` for columns and bad records, on a real broker. DuckDB's view of them is in
// guide.e2e.ts.
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { SchemaRegistry } from '@odradek/schema-registry'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka } from 'odradek'
import { findTable, readTable } from './support/fake-lake.ts'
import { runToSuccess } from './support/run-command.ts'

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'odradek-columns-')))
const broker = await startKafka({ schemaRegistry: true })
const kafka = new Kafka({ brokers: broker.bootstrapServers })
const producer = kafka.producer()
const registry = new SchemaRegistry({ url: broker.schemaRegistryUrl })
after(async () => {
  await kafka.close()
  await broker[Symbol.asyncDispose]()
  rmSync(cwd, { recursive: true })
})

const FOLDER = { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': join(cwd, 'lake') }
const env = {
  ...process.env,
  ODRADEK_BROKERS: broker.bootstrapServers,
  ODRADEK_SCHEMA_REGISTRY: broker.schemaRegistryUrl
}

const table = (line: string) => runToSuccess(['table', ...line.split(' '), '--to', 'lake', '-e'], { cwd, env })
const load = (name: string) => findTable(createNodeWorld(), FOLDER, name)
const read = (name: string) => load(name).then(readTable)
const send = (topic: string, ...values: (string | Buffer)[]) =>
  producer.sendBatch(
    topic,
    values.map((value) => ({ value }))
  )

async function framed(
  topic: string,
  schemaType: 'JSON' | 'PROTOBUF',
  schema: string,
  payload: Buffer
): Promise<Buffer> {
  const id = await registry.register(`${topic}-value`, { schema, schemaType })
  return Buffer.concat([Buffer.of(0, 0, 0, 0, id), payload])
}

test('a preview writes nothing, and a table remembers its column settings', async () => {
  const value = '{"id":1,"user":{"name":"Ann","password":"secret"},"extra":{"a":[1]}}'
  await producer.send('events', { key: 'k', value, timestamp: 86_400_000, headers: { trace: 'x' } })
  const options =
    '--omit user.password --omit pasword --column extra=json --add time,key,offset,headers --partition-by day(_time)'

  const { stdout, stderr } = await table(`events --preview ${options}`)
  assert.match(stdout, /^id +long\nuser +struct\nuser.name +string\nextra +string\n_time +timestamptz\n/m)
  assert.match(stderr, /None of the next records has the field pasword/)
  assert.ok(!existsSync(join(cwd, 'lake/events')))

  await table(`events ${options}`)
  await send('events', '{"id":2,"user":{"name":"Bo","password":"secret"},"extra":"text"}')
  await table('events')
  const [first, { _time, ...second }] = await read('events')
  const _headers = [['trace', Buffer.from('x')]]
  assert.deepEqual(first, {
    id: 1,
    user: ['Ann'],
    extra: '{"a":[1]}',
    _time: 86_400e6,
    _key: 'k',
    _offset: 0,
    _headers
  })
  assert.deepEqual(second, { id: 2, user: ['Bo'], extra: '"text"', _offset: 1, _headers: [] })
})

test('the message about a changed type includes the option that resolves it, quoted for the shell', async () => {
  await send('codes', '{"id":1,"$(zip)":10115}')
  await table('codes')
  await send('codes', '{"id":2,"$(zip)":"01067"}')
  await assert.rejects(table('codes --preview'), { code: 1, stderr: /of which 1 would not fit/ })
  await assert.rejects(
    table('codes'),
    /is a string that does not fit the column's type long\. .* add --retype '\$\(zip\)'/
  )

  await table('codes --retype $(zip)')
  assert.deepEqual(await read('codes'), [
    { id: 1, '$(zip)_v1': 10115 },
    { id: 2, '$(zip)': '01067' }
  ])
})

test('skipped records are kept once as dead letters, also at the end of the topic', async () => {
  await send('mixed', '{"id":1}')
  await table('mixed')
  await send('mixed', '{"id":"x"}', '{"id":2}', Buffer.from('{"id":3,"name":"Jürgen"}', 'latin1'))
  assert.match((await table('mixed --dead-letters bad')).stderr, /is not JSON: its bytes are not UTF-8\n.*2 skipped/)
  assert.match((await table('mixed --dead-letters bad')).stderr, /0 records read/)

  const consumer = kafka.consumer({ 'auto.offset.reset': 'earliest' })
  consumer.assign([{ topic: 'bad', partition: 0 }])
  const letters = (await consumer.poll({ timeoutMs: 10_000 })).toArray()
  assert.deepEqual(
    letters.map(({ rawValue }) => rawValue?.toString('latin1')),
    ['{"id":"x"}', '{"id":3,"name":"Jürgen"}']
  )
  assert.equal(String(letters[1].headers.find(({ key }) => key === '__connect.errors.offset')?.value), '3')
})

test('many kinds of events make one schema and one snapshot', async () => {
  await send('kinds', '{"id":0}')
  await table('kinds')
  await send('kinds', ...Array.from({ length: 70 }, (_, id) => JSON.stringify({ id, [`kind${id}`]: { a: 'x' } })))
  await table('kinds')
  const metadata = (await load('kinds'))?.metadata
  assert.deepEqual(
    [metadata?.['current-schema-id'], metadata?.snapshots.length, (await read('kinds')).length],
    [1, 2, 71]
  )
})

// `ROWS=200000` takes some seconds more.
test('ten changed rows of a large table cost ten rows at each run', async () => {
  const rowCount = Number(process.env.ROWS ?? 2000)
  const write = (ids: readonly number[], n: number) =>
    producer.sendBatch(
      'large',
      ids.map((id) => ({ key: `{"id":${id}}`, value: `{"id":${id},"n":${n}}` }))
    )
  const countWrittenRows = async (): Promise<number> => {
    const { snapshots } = (await load('large'))?.metadata ?? assert.fail('there is no table')
    return snapshots.reduce((sum, { summary }) => sum + Number(summary?.['added-records'] ?? 0), 0)
  }
  const spread = Array.from({ length: 10 }, (_, index) => Math.floor((index * rowCount) / 10))

  await write(
    Array.from({ length: rowCount }, (_, id) => id),
    0
  )
  await table('large --upsert')
  const before = await countWrittenRows()
  for (const run of [1, 2]) {
    await write(spread, run)
    await table('large --upsert')
    assert.equal((await countWrittenRows()) - before, 10 * run)
  }
})

test("free-form fields are JSON text, and Connect's envelope is read in any order and with NaN", async () => {
  const struct = 'syntax = "proto3"; import "google/protobuf/struct.proto"; message E { google.protobuf.Struct a = 1; }'
  const any = JSON.stringify({ properties: { b: { title: 'any' }, c: { type: 'array' } } })
  const envelope = '{"payload":{"d":"NaN"},"schema":{"fields":[{"field":"d","type":"double"}],"type":"struct"}}'
  await send(
    'free',
    await framed('proto', 'PROTOBUF', struct, Buffer.from('000a0a0a080a016b12031a0176', 'hex')),
    await framed('json', 'JSON', any, Buffer.from('{"b":{"n":1.50},"c":["x",1]}')),
    envelope
  )
  await table('free')
  assert.deepEqual(await read('free'), [{ a: '{"k":"v"}' }, { b: '{"n":1.50}', c: ['"x"', '1'] }, { d: Number.NaN }])
})

test("a tombstone with one of Java's numbers as its key deletes its row", async () => {
  const ids = [7, 2 ** 24 + 7, -1, 8]
  const key = (id: number) => Buffer.from(BigInt.asUintN(64, BigInt(id)).toString(16).padStart(16, '0'), 'hex')
  await producer.sendBatch(
    'longs',
    ids.map((id) => ({ key: key(id), value: `{"id":${id}}` }))
  )
  await producer.sendBatch(
    'longs',
    ids.slice(0, 3).map((id) => ({ key: key(id), value: null }))
  )
  await table('longs --upsert --key id')
  assert.deepEqual(await read('longs'), [{ id: 8 }])
})

test('the records of the old key come first, whichever partition has them', async () => {
  await kafka.admin().createTopics([{ name: 'rows', numPartitions: 3 }])
  const now = Date.now()
  for (const [n, partition] of [0, 1, 2, 0, 1].entries()) {
    const after = { id: 1, tenant: n < 4 ? 1 : 2, n }
    const key = JSON.stringify(n < 3 ? { id: 1 } : { tenant: after.tenant, id: 1 })
    const value = JSON.stringify({ op: 'r', source: {}, after })
    await producer.send('rows', { partition, key, value, timestamp: now + n })
  }

  await assert.rejects(table('rows --upsert'), /add --rekey/)
  await table('rows --upsert --rekey')
  assert.deepEqual((await read('rows')).map(({ n }) => n).sort(), [3, 4])
})
