// The console with changing leaders, and with distributed Connect.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { startConsole } from '@odradek/testkit/console'
import { Kafka, startKafka } from 'odradek'
import { TestCluster } from '../connect/cluster.ts'

const patient = { timeout: 300_000 }
const logger = { isEnabled: () => false, log: () => {} }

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
