import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { after, test } from 'node:test'
import { forCopies } from '@odradek/client/internal'
import { startConsole } from '@odradek/testkit/console'
import { Kafka, startKafka } from 'odradek'

const broker = await startKafka({ logLevel: 'OFF' })
const kafka = new Kafka({ brokers: broker.bootstrapServers, logger: { isEnabled: () => false, log() {} } })
const shown = await startConsole(kafka)
const producer = kafka.producer({ maxRequestSize: 5_000_000 })
after(async () => {
  await shown[Symbol.asyncDispose]()
  await kafka.close()
  await broker[Symbol.asyncDispose]()
})

const LARGE = { 'max.message.bytes': '5000000' }
const create = (name: string, configs: Record<string, string> = {}, numPartitions = 1) =>
  kafka.admin().createTopics([{ name, numPartitions, configs }])
const incompressible = (outputLength: number) => createHash('shake128', { outputLength }).digest()
const exported = (topic: string) => shown.page(`/api/topics/${topic}/export`)
const records = async (topic: string) =>
  (await exported(topic)).split('\n').flatMap((line) => (line ? [JSON.parse(line)] : []))

async function post(path: string, fields: object) {
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(fields) }
  const response = await fetch(`${shown.url}/api/topics/${path}`, options)
  return (await response.json()) as { code?: string; message: string; records?: number; unsentLines: number[] }
}

test("the topic's limit decides whether a record is sent, copied, replayed or imported", async () => {
  for (const name of ['scans', 'scans.dlq', 'archive']) await create(name, LARGE)
  await create('small')
  const value = incompressible(1_600_000)
  await producer.send('scans.dlq', { value, headers: { 'dlq.original.topic': 'scans' } })

  await post('scans.dlq/replay', {})
  await post('scans.dlq/records/0/0/copy', { to: 'scans' })
  await post('scans/records', { value: 'x'.repeat(1_600_000) })
  const lines = await exported('scans')
  assert.deepEqual(await post('archive/import', { lines }), { records: 3 })
  const sizes = (await records('archive')).map(
    (one) => one.value?.length ?? Buffer.byteLength(one.valueBase64, 'base64')
  )
  assert.deepEqual(sizes, [1_600_000, 1_600_000, 1_600_000])

  assert.equal((await post('scans.dlq/records/0/0/copy', { to: 'small' })).code, 'MESSAGE_TOO_LARGE')
  assert.equal((await post('small/records', { value: 'x'.repeat(1_600_000) })).code, 'MESSAGE_TOO_LARGE')
  assert.deepEqual(await records('small'), [])
})

test('a dead letter that fits its topic only with compression is replayed', async () => {
  await create('texts')
  await create('texts.dlq', LARGE)
  await producer.send('texts.dlq', { value: 'x'.repeat(3_000_000), headers: { 'dlq.original.topic': 'texts' } })

  await post('texts.dlq/replay', {})
  assert.equal((await records('texts'))[0]?.value.length, 3_000_000)
})

test('by default, an import sends the lines that follow a rejected one, in order', async () => {
  await create('lenient', { 'cleanup.policy': 'compact', 'max.message.bytes': '50000' })
  const all = Array.from({ length: 3000 }, (_, index) => ({ key: `k${index}`, value: `${index}` }))
  const faults: Record<number, object> = {
    9: { value: 'keyless' },
    1500: { key: 'k', valueBase64: incompressible(60_000).toString('base64') }
  }
  const lines = all.map((one, index) => JSON.stringify(faults[index] ?? one)).join('\n')

  const { message, unsentLines } = await post('lenient/import', { lines })
  assert.match(message, /^2 of 3000 records from line 1 on were not sent/)
  assert.deepEqual(unsentLines, [10, 1501])
  assert.deepEqual(
    (await records('lenient')).map(({ value }) => value),
    all.filter((_, index) => !(index in faults)).map(({ value }) => value)
  )
})

test('importing the unsent lines after a rejection stores every line once, in the order of its partition', async () => {
  const faults = {
    keyless: { key: null },
    oversized: { valueBase64: incompressible(60_000).toString('base64'), value: undefined }
  }
  for (const [topic, fault] of Object.entries(faults)) {
    await create(topic, { 'cleanup.policy': 'compact', 'max.message.bytes': '50000' }, 3)
    const all = Array.from({ length: 6000 }, (_, index) => ({
      key: `k${index}`,
      value: `${index + 11}`,
      partition: index % 3
    }))
    const toLines = (some: readonly (object | undefined)[]) => some.map((one) => JSON.stringify(one) ?? '').join('\n')

    const broken = all.map((one, index) => (index === 3000 ? { ...one, ...fault } : one))
    const { message, unsentLines } = await post(`${topic}/import`, {
      lines: toLines(broken),
      firstLine: 11,
      stopsAtFailure: true
    })
    assert.match(message, /were not sent: Line 3011: /)
    const stored = (await records(topic)).map(({ value }) => Number(value))
    assert.deepEqual([...stored, ...unsentLines].sort(), all.map(({ value }) => Number(value)).sort())

    const unsent = new Set(unsentLines)
    await post(`${topic}/import`, {
      lines: toLines(all.map((one, index) => (unsent.has(index + 11) ? one : undefined)))
    })
    const inOrder = (some: typeof all) => some.toSorted((a, b) => a.partition - b.partition).map(({ value }) => value)
    assert.deepEqual(inOrder(await records(topic)), inOrder(all))
  }
})

test("a dead letter with an application's own deliverAt header is replayed", async () => {
  await create('parcels')
  await create('parcels.dlq')
  const headers = { deliverAt: String(Date.UTC(2100, 0)), 'dlq.original.topic': 'parcels' }
  await forCopies(kafka.producer()).send('parcels.dlq', { value: 'parcel', headers })

  await post('parcels.dlq/replay', {})
  assert.equal((await records('parcels'))[0]?.value, 'parcel')
})
