// Topics with schema validation in a cluster, with the registry in the box and with one elsewhere.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { Kafka, topic } from '@odradek/client'
import { avro, SchemaRegistry } from '@odradek/schema-registry'
import { startKafka } from 'odradek'

const framed = (id: number, text: string) => Buffer.concat([Buffer.of(0, 0, 0, 0, id), Buffer.from(text)])

test('each broker checks its partitions, and consumers read a GUID in a header', { timeout: 180_000 }, async () => {
  await using cluster = await startKafka({ brokers: 3, schemaRegistry: true })
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  const registry = new SchemaRegistry({ url: cluster.schemaRegistryUrl })
  await registry.register('t-value', { schema: '"string"' })
  const { guid } = (await (await fetch(`${cluster.schemaRegistryUrl}/schemas/ids/1`)).json()) as { guid: string }
  await kafka
    .admin()
    .createTopics([{ name: 't', numPartitions: 3, configs: { 'redpanda.value.schema.id.validation': 'true' } }])
  const headers = [{ key: '__value_schema_id', value: Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex') }]
  const producer = kafka.producer()
  await Promise.all(
    [0, 1, 2].map(async (partition) => {
      await producer.send({ topic: 't', partition, value: '\x02a', headers })
      await assert.rejects(producer.send({ topic: 't', partition, value: framed(2, '\x02b') }), {
        code: 'INVALID_RECORD'
      })
    })
  )
  const typed = topic('t', { value: await avro<string>({ registry, readOnly: true }) })
  const values: unknown[] = []
  for await (const record of kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest' }).stream(typed)) {
    if (values.push(record.value) === 3) break
    record.ack()
  }
  assert.deepEqual(values, ['a', 'a', 'a'])
})

test('records wait in their order for a registry elsewhere, and no pattern holds the broker', {
  timeout: 180_000
}, async () => {
  await using elsewhere = await startKafka({ schemaRegistry: true })
  const url = elsewhere.schemaRegistryUrl
  const schema = JSON.stringify({ type: 'string', pattern: '^(a+)+$' })
  await new SchemaRegistry({ url }).register('t-value', { schemaType: 'JSON', schema })
  const requests: unknown[] = []
  await using proxy = createServer(async (request, response) => {
    const found = requests.push(request.headers.authorization) <= 2 ? undefined : await fetch(url + request.url)
    response.writeHead(found?.status ?? 503).end(await found?.text())
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const config = {
    'confluent.schema.registry.url': `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    'confluent.basic.auth.user.info': 'ann:a:b'
  }
  await using broker = await startKafka({ config })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  await kafka
    .admin()
    .createTopics([{ name: 't', numPartitions: 1, configs: { 'odradek.value.schema.validation': 'decode' } }])
  const producer = kafka.producer({ 'batch.size': 1 })
  const sent = await Promise.all(
    [framed(1, '"a"'), null, framed(1, '"aa"')].map((value) => producer.send({ topic: 't', value }))
  )
  assert.deepEqual(
    sent.map(({ offset }) => offset),
    [0, 1, 2]
  )
  assert.deepEqual(new Set(requests), new Set([`Basic ${btoa('ann:a:b')}`]))
  await new SchemaRegistry({ url }).register('u-value', { schemaType: 'JSON', schema })
  await kafka
    .admin()
    .createTopics([{ name: 'u', numPartitions: 1, configs: { 'odradek.value.schema.validation': 'decode' } }])
  const other = kafka.producer({ 'linger.ms': 0 })
  const sendOther = () => other.send({ topic: 'u', value: framed(1, '"a"') })
  await sendOther()
  const slow = producer.send({ topic: 't', value: framed(1, `"${'a'.repeat(60)}!"`) })
  for (let count = 0; count < 10; count++) await Promise.race([slow, sendOther()])
  await assert.rejects(slow, /takes too long to decode/)
  assert.equal((await producer.send({ topic: 't', value: framed(1, '"a"') })).offset, 3)
})
