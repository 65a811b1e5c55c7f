// Metrics that need more than one server: those of a cluster, and those that go to a collector.
import assert from 'node:assert/strict'
import { on, once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { BrokerInProcess } from '@odradek/embedded/embedded-broker'
import { Kafka } from '@odradek/queue'
import protobuf from 'protobufjs'
import { type EmbeddedKafka, startKafka } from '../src/index.ts'

test('a cluster reports the lag in partitions without a replica at the coordinator, and the traffic of its quorum', {
  timeout: 120_000
}, async () => {
  await using kafka = await startKafka({ brokers: 2, config: { 'odradek.metrics.listener': '127.0.0.1:0' } })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await client.admin().createTopics([{ name: 'spread', replicasAssignments: { 0: [1], 1: [2] } }])
  await client.producer().sendBatch(
    'spread',
    [0, 1, 1].map((partition) => ({ partition, value: 'x' }))
  )
  await client.admin().alterConsumerGroupOffsets(
    'late',
    [0, 1].map((partition) => ({ topic: 'spread', partition, offset: 0 }))
  )
  const urls = kafka.brokers.map(
    (broker) => `http://127.0.0.1:${(broker as BrokerInProcess).server?.metricsPort}/metrics`
  )
  let text = ''
  const lags = () =>
    Array.from(
      text.matchAll(/^kafka_consumergroup_lag\{.*partition="(\d)"\} (\d+)$/gm),
      ([, partition, lag]) => `${partition}: ${lag}`
    )
  for (let tries = 0; tries < 1000 && lags().length < 2; tries++, await setTimeout(50))
    text = (await Promise.all(urls.map(async (url) => (await fetch(url)).text()))).join('')
  assert.deepEqual(lags().sort(), ['0: 1', '1: 2'])
  assert.match(text, /^kafka_server_raftchannelmetrics_incoming_byte_total [1-9]/m)
  // The second node is no controller.
  assert.equal(text.match(/^kafka_controller_kafkacontroller_globaltopiccount /gm)?.length, 1)
  assert.deepEqual(text.match(/^kafka_brokers .*/gm), ['kafka_brokers 2'])
  // No consumer has fetched, so the long waits of followers must not count as those of consumers.
  assert.match(text, /^kafka_network_requestmetrics_totaltimems_count\{request="FetchFollower"\}/m)
  assert.doesNotMatch(text, /FetchConsumer/)
})

const metricsConfig = { 'odradek.metrics.listener': '127.0.0.1:0' }
const scrape = async ({ brokers }: EmbeddedKafka): Promise<string> =>
  await (await fetch(`http://127.0.0.1:${(brokers[0] as BrokerInProcess).server?.metricsPort}/metrics`)).text()

test('a controller without the role of a broker is not counted as a broker', async () => {
  await using kafka = await startKafka({
    config: { ...metricsConfig, 'process.roles': 'controller', listeners: 'CONTROLLER://127.0.0.1:0' }
  })
  const text = await scrape(kafka)
  assert.match(
    text,
    /^kafka_server_raftmetrics_current_leader .*^kafka_controller_kafkacontroller_activecontrollercount /ms
  )
  assert.doesNotMatch(text, /replicamanager|brokerstate/)
})

test('an open transaction is not late because of its timestamps, and groups are reported by their protocol', {
  timeout: 120_000
}, async () => {
  await using kafka = await startKafka({ topics: ['ledger'], config: metricsConfig })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const consumer = client.consumer({ groupId: 'audit', groupProtocol: 'consumer', isolationLevel: 'read_uncommitted' })
  const producer = client.producer({ transactionalId: 'teller' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('ledger', { value: 'open', timestamp: Date.now() - 21 * 60_000 })
  consumer.subscribe(['ledger'])
  while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
  const lines = (await scrape(kafka)).split('\n')
  const expected = [
    'kafka_cluster_partition_laststableoffsetlag{topic="ledger",partition="0"} 1',
    'kafka_server_replicamanager_produceridcount 1',
    'kafka_server_replicamanager_partitionswithlatetransactionscount 0',
    'kafka_server_transaction_coordinator_metrics_transaction_count{state="Ongoing"} 1',
    'kafka_server_group_coordinator_metrics_group_count{protocol="consumer"} 1',
    'kafka_server_group_coordinator_metrics_consumer_group_count{state="Empty"} 0',
    'kafka_coordinator_group_groupmetadatamanager_numgroups 0',
    'kafka_consumergroup_members{consumergroup="audit"} 1',
    'kafka_server_kafkaserver_brokerstate 3'
  ]
  assert.deepEqual(
    expected.filter((line) => !lines.includes(line)),
    []
  )
  await producer.abortTransaction()
})

test('the lag of a share group omits the records that it has accepted', { timeout: 120_000 }, async () => {
  await using kafka = await startKafka({ topics: ['jobs'], config: metricsConfig })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const send = (count: number) => client.producer().sendBatch('jobs', Array(count).fill({ value: 'x' }))
  const shown = async () =>
    (await scrape(kafka))
      .match(/^kafka_(sharegroup|server_sharesession\w+count).*/gm)
      ?.map((line) => line.split('_').at(-1))
  const labels = '{sharegroup="workers",topic="jobs",partition="0"}'
  await send(3)
  await client.admin().alterShareGroupOffsets('workers', [{ topic: 'jobs', partition: 0, offset: 1 }])
  assert.deepEqual(await shown(), [`lag${labels} 2`, 'sharesessionscount 0', 'sharepartitionscount 0'])
  await using consumer = client.shareConsumer({ groupId: 'workers' })
  consumer.subscribe(['jobs'])
  for (let count = 0; count < 2;) count += [...(await consumer.poll({ timeoutMs: 100 }))].length
  await consumer.commitSync()
  await send(5)
  assert.deepEqual(await shown(), [`lag${labels} 5`, 'sharesessionscount 1', 'sharepartitionscount 1'])
})

test('a replica that a reassignment adds does not make its partition under-replicated', {
  timeout: 120_000
}, async () => {
  await using kafka = await startKafka({ brokers: 2, config: metricsConfig })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await client.admin().createTopics([{ name: 'moving', replicasAssignments: { 0: [1] } }])
  await kafka.brokers[1].stop()
  await client.admin().alterPartitionReassignments([{ topic: 'moving', partition: 0, targetReplicas: [1, 2] }])
  let text = ''
  while (!text.includes('reassigningpartitions 1')) text = await scrape(kafka)
  assert.match(text, /^kafka_server_replicamanager_underreplicatedpartitions 0$/m)
  while (!text.includes('fencedbrokercount 1')) text = await scrape(kafka)
  assert.deepEqual(text.match(/(?<=brokerregistrationstate)\{.*/g)?.sort(), ['{broker="1"} 30', '{broker="2"} 10'])
})

test('a follower that cannot keep up shows in the waits of its leader and in its fetcher', {
  timeout: 120_000
}, async ({ signal }) => {
  await using kafka = await startKafka({ brokers: 2, config: metricsConfig, logLevel: 'OFF' })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const [leader, follower] = kafka.brokers as BrokerInProcess[]
  const shows = async ({ server }: BrokerInProcess, line: RegExp): Promise<void> => {
    while (!line.test(await (await fetch(`http://127.0.0.1:${server?.metricsPort}/metrics`)).text()))
      await setTimeout(20, undefined, { signal })
  }
  await client
    .admin()
    .createTopics([{ name: 'slow', replicasAssignments: { 0: [1, 2] }, configs: { 'min.insync.replicas': '1' } }])
  await client.producer().send('slow', { value: 'copied' })
  await shows(follower, /fetcherstats_bytes_total\{clientId="ReplicaFetcherThread-0-1",broker="127.0.0.1:\d+"\} 74$/m)
  follower.isDiskFull = true
  const { replicas } = leader.server ?? assert.fail()
  const partition = replicas.get('slow', 0) ?? assert.fail()
  const producer = client.producer({ acks: 1, enableIdempotence: false })
  // The first record is taken before its write finds the disk full.
  while (follower.server?.replicas.get('slow', 0)?.log.isWritable) await producer.send('slow', { value: 'x' })
  await producer.send('slow', { value: 'refused' })
  await shows(follower, /failedpartitionscount\{clientId="Replica"\} 1$/m)
  const offset = partition.log.logEndOffset + 1
  await new Promise<void>((resolve) =>
    replicas.awaitAcks([{ partition, offset, isForAll: true, bytes: 0, onResult() {} }], 1, resolve)
  )
  await shows(leader, /delayedproducemetrics_expires_total 1$/m)
  const deletion = replicas.awaitDeletion(partition, offset, 1)
  const waiting = replicas.waits
  await deletion
  assert.deepEqual([waiting.DeleteRecords, waiting.Produce, replicas.waits.DeleteRecords], [1, 0, 0])
  follower.isDiskFull = false
})

const exportRequest = protobuf
  .parse(`syntax = "proto3";
message Export { repeated Part parts = 1; }
message Part { Resource resource = 1; repeated Scope scopes = 2; }
message Resource { repeated Attribute attributes = 1; }
message Attribute { string key = 1; Text value = 2; }
message Scope { repeated Text metrics = 2; }
message Text { string text = 1; }`)
  .root.lookupType('Export')

test('the metrics of a client reach a collector with the id of the client', { timeout: 120_000 }, async () => {
  const setting = 'odradek.client.metrics.otlp.url'
  await assert.rejects(startKafka({ config: { [setting]: 'localhost:4318' } }), /The URL must be/)
  await using collector = createServer().listen(0, '127.0.0.1')
  await once(collector, 'listening')
  collector.on('request', (request, response) => {
    buffer(request)
      .then(
        (body) => collector.emit('export', request.headers, body),
        () => {}
      )
      .finally(() => response.end())
  })
  const exports = on(collector, 'export')
  await using kafka = await startKafka({
    topics: ['measured'],
    config: { [setting]: `http://a:b@127.0.0.1:${(collector.address() as AddressInfo).port}/v1/metrics` }
  })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const metric = 'org.apache.kafka.producer.record.send.total'
  const ops = [
    { name: 'interval.ms', value: '100' },
    { name: 'metrics', value: metric }
  ]
  await client.admin().incrementalAlterConfigs([{ type: 'CLIENT_METRICS', name: 'producers', ops }])
  await client.producer({ clientId: 'shop' }).send('measured', { value: 'x' })
  const [headers, body] = (await exports.next()).value ?? []
  assert.deepEqual([headers['content-type'], headers.authorization], ['application/x-protobuf', 'Basic YTpi'])
  const [{ resource, scopes }] = exportRequest.toObject(exportRequest.decode(body)).parts
  assert.deepEqual(resource.attributes.at(-2), { key: 'client_id', value: { text: 'shop' } })
  assert.equal(scopes[0].metrics[0].text, metric)
})

test('the failed jobs of a queue are counted until they are resolved', { timeout: 120_000 }, async () => {
  await using kafka = await startKafka({ topics: ['plain.jobs', 'plain.jobs.failed'], config: metricsConfig })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const shown = async () => (await scrape(kafka)).match(/^odradek_queue_failed_jobs.*/gm)
  const queue = client.queue('mail')
  await queue.setUp()
  await client.producer().sendBatch('mail.jobs.failed', Array(3).fill({ value: '1' }))
  assert.deepEqual(await shown(), ['odradek_queue_failed_jobs{queue="mail"} 3'])

  await queue.retryFailed([(await queue.listFailed())[1].id])
  assert.equal((await queue.counts()).failed, 2)
  assert.deepEqual(await shown(), ['odradek_queue_failed_jobs{queue="mail"} 2'])
})
