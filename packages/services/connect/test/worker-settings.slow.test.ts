import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { startKafka } from 'odradek'
import { eventually, TestWorker } from './support/test-worker.ts'

const POLICY = 'connector.client.config.override.policy'

function putSink(worker: TestWorker, settings: Record<string, string>) {
  const file = join(worker.folder, 'copy')
  return worker.request('PUT', '/connectors/copy/config', {
    'connector.class': 'FileStreamSink',
    'topics.regex': 'new\\-.*',
    file,
    ...settings
  })
}

test('the override policy refuses the client settings that it does not allow', async () => {
  await using broker = await startKafka()
  const overrides = { 'consumer.override.max.poll.records': '5', 'admin.override.security.protocol': 'PLAINTEXT' }
  const refused = {
    All: [],
    None: ['max.poll.records', 'security.protocol'],
    'org.apache.kafka.connect.connector.policy.PrincipalConnectorClientConfigOverridePolicy': ['max.poll.records'],
    Allowlist: ['security.protocol']
  }
  for (const [policy, names] of Object.entries(refused)) {
    const settings = { [POLICY]: policy, 'connector.client.config.override.allowlist': 'max.poll.records' }
    await using worker = await TestWorker.start({ bootstrapServers: broker.bootstrapServers, worker: settings })
    const { status, body } = await putSink(worker, overrides)
    assert.equal(status, names.length === 0 ? 201 : 400, policy)
    assert.deepEqual(JSON.stringify(body).match(/(?<=does not allow ')[\w.]+/g) ?? [], names)
  }
})

test('a sink of another cluster has its dead letter queue created, and its offsets read, in that cluster', async () => {
  await using other = await startKafka({ topics: ['new-orders'], config: { 'auto.create.topics.enable': 'false' } })
  await using kafka = new Kafka({ brokers: other.bootstrapServers })
  await kafka.producer().send('new-orders', { value: 'not JSON' })
  await using worker = await TestWorker.start()
  await putSink(worker, {
    ...Object.fromEntries(
      ['consumer', 'producer', 'admin'].map((kind) => [`${kind}.override.bootstrap.servers`, other.bootstrapServers])
    ),
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'refused',
    'errors.deadletterqueue.topic.replication.factor': '1'
  })
  await eventually(async () =>
    assert.match(JSON.stringify((await worker.request('GET', '/connectors/copy/offsets')).body), /"kafka_offset":1/)
  )
  assert.equal((await kafka.consumer().endOffsets([{ topic: 'refused', partition: 0 }])).get('refused-0'), 1)
})

test('wrong settings for errors are refused before the task starts', async () => {
  await using worker = await TestWorker.start()
  const { body } = await putSink(worker, {
    'errors.tolerance': 'some',
    'errors.deadletterqueue.topic.name': 'new-errors'
  })
  assert.match(JSON.stringify(body), /errors\.tolerance: String must be one of/)
  assert.match(JSON.stringify(body), /would read its own dead letter queue/)
})
