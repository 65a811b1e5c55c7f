// The console with what surrounds it in production: Apache Kafka, changing leaders, distributed Connect, and another
// project's schema registry.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { schemaClients } from '@odradek/server/console'
import { eventually } from '@odradek/testkit'
import { startConsole } from '@odradek/testkit/console'
import { Kafka, startKafka } from 'odradek'
import { shopPages, startShop } from '../../packages/services/console/test/support/shop.ts'
import { TestCluster } from '../connect/cluster.ts'
import { startBroker } from '../support/brokers.ts'
import { startApicurio } from '../support/registry.ts'
import { apicurioJar, kafkaClassPath, toolchain } from '../support/toolchains.ts'

const patient = { timeout: 300_000 }
const logger = { isEnabled: () => false, log: () => {} }

test('the pages and forms work on Apache Kafka', patient, async (t) => {
  if (toolchain(t, 'Apache Kafka', kafkaClassPath) === undefined) return
  const overrides = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
  await using broker = await startBroker({ kind: 'apache', overrides })
  await using _shop = await startShop(broker.bootstrapServers)
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger })
  await using shown = await startConsole(kafka)

  for (const path of Object.values(shopPages)) {
    await eventually(async () => {
      const response = await fetch(shown.url + path)
      assert.equal(response.status, 200, `${path}: ${/data-failure>(.*)/.exec(await response.text())?.[1]}`)
    })
  }
  assert.match(await shown.page('/topics/orders/records?search=key+%3D+o-1042'), /<td class="key"><span>o-1042/)

  await shown.submit('/topics', { name: 'notes', partitions: '1' })
  await shown.submit('/topics/notes/records', { value: 'from the form' })
  assert.match(await shown.page('/topics/notes/records/0/0'), /from the form/)
})

test('a live list and the send form lose and repeat nothing when the leader stops', patient, async () => {
  await using cluster = await startKafka({ brokers: 3, logLevel: 'OFF' })
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers, logger })
  await kafka.admin().createTopics([{ name: 'orders', replicasAssignments: { 0: [2, 3, 1] } }])
  await using shown = await startConsole(kafka)
  const { body } = await fetch(`${shown.url}/api/topics/orders/live`)
  assert.ok(body)
  const events = body.pipeThrough(new TextDecoderStream()).getReader()
  let received = (await events.read()).value ?? ''

  const values = Array.from({ length: 20 }, (_, at) => `order-${at}`)
  let stopping: Promise<void> | undefined
  for (const [at, value] of values.entries()) {
    if (at === 5) stopping = cluster.brokers.find(({ id }) => id === 2)?.stop()
    if (at === 15) await stopping
    assert.equal(await shown.submit('/topics/orders/records', { value }), `/topics/orders/records/0/${at}`)
  }
  while (!received.includes('order-19')) received += (await events.read()).value ?? assert.fail('the stream has ended')
  await events.cancel()

  assert.deepEqual(received.match(/order-\d+/g), values)
  await eventually(async () => assert.match(await shown.page('/topics/orders'), /broker 2 is out of sync/))
})

test('a connector is managed through a worker that is not the leader, and outlives the leader', patient, async () => {
  await using cluster = await TestCluster.start()
  const leader = await cluster.add()
  const follower = await cluster.add()
  await cluster.kafka.admin().createTopics(['lines'])
  await using shown = await startConsole(cluster.kafka, { connectUrl: follower.url })
  const file = join(cluster.folder, 'lines.txt')
  const config = {
    name: 'to-file',
    'connector.class': 'org.apache.kafka.connect.file.FileStreamSinkConnector',
    'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
    topics: 'lines',
    file
  }
  const copies = async (value: string) => {
    await shown.submit('/topics/lines/records', { value })
    await eventually(async () => assert.ok((await readFile(file, 'utf8')).includes(value)))
  }

  assert.equal(await shown.submit('/connectors', config), '/connectors/to-file')
  await copies('before')
  await leader.stop()
  await copies('after')

  await eventually(async () => assert.equal(await shown.submit('/connectors/to-file/pause', {}), '/connectors/to-file'))
  await eventually(async () => assert.match(await shown.page('/connectors/to-file'), /PAUSED/))
})

test("schemas are registered, used and searched with Apicurio's registry", patient, async (t) => {
  const jar = toolchain(t, 'Apicurio Registry', apicurioJar)
  if (jar === undefined) return
  await using broker = await startKafka({ topics: ['orders'], logLevel: 'OFF' })
  await using registry = await startApicurio(jar, broker.bootstrapServers)
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger })
  await using shown = await startConsole(kafka, schemaClients({ url: registry.url }))

  const schema = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'total', type: 'int' }] })
  const form = { subject: 'orders-value', schema }
  assert.match(await shown.submit('/new-schema', form), /This is the first version/)
  assert.equal(await shown.submit('/new-schema', { ...form, confirmed: 'true' }), '/schemas/orders-value?version=1')
  assert.match(await shown.page('/schemas'), /orders-value/)
  assert.match(await shown.page('/schemas/orders-value'), /total/)

  assert.match(await shown.submit('/topics/orders/records', { value: '{"total":"many"}' }), /^400 /)
  for (const total of [3, 42]) await shown.submit('/topics/orders/records', { value: JSON.stringify({ total }) })
  const found = await shown.page('/topics/orders/records?search=value.total>10')
  assert.deepEqual(
    found.match(/total&quot;: ?\d+/g)?.map((text) => text.replace(/\D/g, '')),
    ['42']
  )
})
