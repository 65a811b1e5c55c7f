import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { startKafka } from 'odradek'
import { eventually, TestWorker } from '../support/test-worker.ts'

test("under Confluent's name the HTTP sink writes each response to the topic of results or of errors", async () => {
  await using server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString()
    response.writeHead(body === 'bad' ? 422 : 200, { connection: 'close' }).end(`"${body}"`)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  await using broker = await startKafka()
  await using worker = await TestWorker.start({ bootstrapServers: broker.bootstrapServers })
  await using producer = worker.kafka.producer()
  await using admin = worker.kafka.admin()
  await admin.createTopics([{ name: 'in', numPartitions: 1 }])
  for (const value of ['bad', 'good']) await producer.send('in', { value })
  const { status } = await worker.request('PUT', '/connectors/post/config', {
    'connector.class': 'io.confluent.connect.http.HttpSinkConnector',
    topics: 'in',
    'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
    'http.api.url': url,
    'behavior.on.error': 'log',
    'retry.on.status.codes': '500-',
    'confluent.topic.bootstrap.servers': broker.bootstrapServers,
    'reporter.bootstrap.servers': broker.bootstrapServers,
    'reporter.error.topic.name': 'errors',
    'reporter.error.topic.value.format': 'string',
    'report.errors.as': 'http_response'
  })
  assert.equal(status, 201)
  const topics = ['post-success', 'errors']
  await eventually(() => admin.describeTopics(topics).then(() => undefined))
  await using consumer = worker.kafka.consumer({ 'auto.offset.reset': 'earliest' })
  consumer.assign(topics.map((topic) => ({ topic, partition: 0 })))
  const reports: Record<string, string[]> = {}
  const signal = AbortSignal.timeout(90_000)
  while (Object.keys(reports).length < topics.length)
    for (const { topic, rawValue, headers } of await consumer.poll({ timeoutMs: 100, signal }))
      reports[topic] = [
        `${rawValue}`,
        ...[...headers].map(({ key, value }) => `${key}=${value}`.replace(/\d{13}/, 'T'))
      ]
  const origin = ['input_record_timestamp=T', 'input_record_partition=0', 'input_record_topic=in']
  const failure = ['response_content="bad"', 'status_code=422', 'payload=bad', `url=${url}`]
  assert.deepEqual(reports, {
    'post-success': ['"\\"good\\""', 'input_record_offset=1', ...origin],
    errors: ['"bad"', 'input_record_offset=0', ...origin, ...failure]
  })
})
