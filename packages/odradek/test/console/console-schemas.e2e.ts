import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { SchemaRegistry } from '@odradek/schema-registry'
import { schemaClients } from '@odradek/server/console'
import { startConsole } from '@odradek/testkit/console'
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
})
