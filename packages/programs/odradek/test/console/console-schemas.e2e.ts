import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/queue'
import { SchemaRegistry } from '@odradek/schema-registry'
import { schemaClients } from '@odradek/server/console'
import { startConsole } from '@odradek/testkit/console'
import { unzipSync } from 'fflate'
import { startKafka } from '../../src/index.ts'

test('the console sends, finds and exports records by their schemas', async () => {
  await using broker = await startKafka({ schemaRegistry: true })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const access = { url: broker.schemaRegistryUrl }
  const fields = [{ name: 'amount', type: { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 } }]
  for (const [part, schema] of Object.entries({ key: 'string', value: { type: 'record', name: 'R', fields } }))
    await new SchemaRegistry(access).register(`bills-${part}`, { schema: JSON.stringify(schema) })
  await kafka.admin().createTopics(['bills', 'notes'].map((name) => ({ name, numPartitions: 1 })))
  await using shown = await startConsole(kafka, schemaClients(access))
  const path = '/topics/bills/records'
  assert.match(await shown.submit(path, { value: '{"amount":"free"}' }), /^400 .*amount is not a valid decimal/s)
  assert.equal(await shown.submit(path, { key: 'i-1', value: '{"amount":12.5}' }), `${path}/0/0`)
  assert.equal(await shown.submit(path, { value: 'a;=2\n=3', plain: 'true' }), `${path}/0/1`)
  assert.equal(await shown.submit(path, { to: 'notes', value: 'text' }), '/topics/notes/records/0/0')
  const search = new URLSearchParams({ search: 'key = i-1 and value.amount > 10' })
  assert.match(await shown.page(`/api${path}?${search}`), /"base64": ?"AAAAAAIEBOI="/)
  assert.match(await shown.page('/api/topics/bills/export?format=csv'), /:12\.50.*"a;'=2\n'=3"/s)
  assert.match(
    await shown.page(`${path}?search=value.amont>1`),
    /None of the newest records has a value in value.amont/
  )
  assert.doesNotMatch(await shown.page(`${path}?search=value.amount>99`), /None of the newest/)

  // A new version of the key's schema must not give an edited record another key.
  await new SchemaRegistry(access).register('bills-key', { schema: '["null","string"]' })
  const edited = { key: '"i-1"', value: '{"amount":1}' }
  assert.match(await shown.page(`${path}/0/0`), /Change it first.*amount&quot;: 12\.50/s)
  assert.equal(await shown.submit(`${path}/0/0/edit`, edited), `${path}/0/2`)
  assert.match(await shown.page(`/api${path}/0/2`), /"AAAAAAEGaS0x".*"AAAAAAICZA=="/)
  assert.match(await shown.submit(`${path}/0/0/edit`, { ...edited, to: 'notes' }), /^400 .*no subject notes-value/s)

  assert.doesNotMatch(await shown.submit('/new-schema', { subject: 'new', schema: '{' }), /note good/)
  await using shared = await startConsole(kafka, schemaClients(access, { username: 'alice', password: 'secret' }))
  assert.match(await shared.submit('/schemas/bills-key/delete', { confirmed: 'true' }), /^403 .*SASL_INHERIT/s)
})

test("an import encodes CSV and JSON with the topic's schema, and leaves encoded records unchanged", async () => {
  await using broker = await startKafka({ schemaRegistry: true, topics: [{ name: 'bills', partitions: 1 }] })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const access = { url: broker.schemaRegistryUrl }
  const fields = [{ name: 'amount', type: { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 } }]
  const schema = JSON.stringify({ type: 'record', name: 'R', fields: [...fields, { name: 'zip', type: 'string' }] })
  await new SchemaRegistry(access).register('bills-value', { schema })
  await using shown = await startConsole(kafka, schemaClients(access))
  const post = async (lines: string, format = 'jsonl') => {
    const body = JSON.stringify({ lines, format, usesSchemas: true })
    const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    return await (await fetch(`${shown.url}/api/topics/bills/import`, options)).text()
  }

  assert.match(await post('{"amount":"free","zip":""}'), /Line 1: the value does not fit bills-value/)
  assert.match(await post('amount;zip\n0,5;007\n1.200,25;8', 'csv'), /"records": ?2/)
  assert.match(await post('{"amount":3,"zip":"9"}'), /"records": ?1/)
  assert.match(await post(await shown.page('/api/topics/bills/export')), /"records": ?3/)
  const values = (await shown.page('/api/topics/bills/export?format=csv')).replaceAll('"', '').match(/\{.*\}/g)
  const expected = ['{amount:0.50,zip:007}', '{amount:1200.25,zip:8}', '{amount:3.00,zip:9}']
  assert.deepEqual(values, [...expected, ...expected])
  const { records } = await shown.api('/topics/bills/records')
  assert.equal(JSON.stringify(records).match(/Avro, schema/g)?.length, 6)
})

test('a workbook has the keys and values as text', async () => {
  await using broker = await startKafka({ topics: ['notes'] })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  await using shown = await startConsole(kafka)
  await kafka.producer().send('notes', { key: '007', value: '=1<2;_x0041_', headers: { long: 'x'.repeat(40_000) } })
  const file = await (await fetch(`${shown.url}/api/topics/notes/export?format=xlsx`)).bytes()
  const sheet = Buffer.from(unzipSync(file)['xl/worksheets/sheet1.xml']).toString()
  const [key, value, headers] = Array.from(sheet.matchAll(/"inlineStr"><is><t.*?>(.*?)</g), ([, text]) => text).slice(
    -4
  )
  assert.deepEqual([key, value, headers.length], ['007', '=1&#60;2;_x005F_x0041_', 32_767])
  assert.match(headers, /truncated/)
})
