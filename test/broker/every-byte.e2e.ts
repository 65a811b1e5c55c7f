// Nodes under a load whose every byte is checked, while one of them is killed.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { type BrokerProcess, shortBrokerSessions } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { hasLineClients, LINES_TOPIC, LineClients } from '../support/line-clients.ts'
import { issue } from '../support/secured.ts'

const skip = process.platform !== 'linux' && 'needs Linux'
const topic = 'checked'
/** One partition for each. */
const CODECS = ['none', 'lz4', 'zstd', 'none'] as const
const RECORDS_PER_PHASE = 1_000
const PHASES = 3
const PATIENT = { defaultApiTimeoutMs: 300_000 }
const PRODUCER = { batchSize: 200_000, deliveryTimeoutMs: 400_000, maxBlockMs: 400_000 }
const source = randomBytes(1 << 20)

function expectedValue(partition: number, offset: number): Buffer {
  const start = (offset * 7919 + partition * 104_729) % 1_000_000
  return source.subarray(start, start + 1 + ((offset * 613) % 20_000))
}

async function readAll(kafka: Kafka, pauseMs: number): Promise<void> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest', maxPollRecords: 200 })
  consumer.assign(CODECS.map((_, partition) => ({ topic, partition })))
  const next = CODECS.map(() => 0)
  while (next.some((offset) => offset < PHASES * RECORDS_PER_PHASE)) {
    for (const { partition, offset, value } of await consumer.poll({ timeoutMs: 200 })) {
      assert.equal(offset, next[partition]++)
      assert.ok(value?.equals(expectedValue(partition, offset)), `partition ${partition}, offset ${offset}`)
    }
    await setTimeout(pauseMs)
  }
}

async function startCluster(nodes: number, overrides: Record<string, string>): Promise<ProcessCluster> {
  return await ProcessCluster.start(
    Array.from({ length: nodes }, () => ({})),
    {
      ...shortBrokerSessions,
      'min.insync.replicas': '1',
      'offsets.topic.num.partitions': '1',
      'offsets.topic.replication.factor': `${nodes}`,
      ...overrides
    }
  )
}

async function createTopic(kafka: Kafka, name: string, numPartitions: number, replicationFactor: number) {
  const topics = [{ name, numPartitions, replicationFactor }]
  await eventually(() => kafka.admin().createTopics(topics, { ifNotExists: true }), 120_000)
}

const pemStores = (store: string): Record<string, string> => ({
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': store,
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.location': store
})

function hashOfLogs({ dataDir }: BrokerProcess): string {
  const hash = createHash('sha1')
  for (const partition of CODECS.keys())
    hash.update(readFileSync(join(dataDir, `${topic}-${partition}`, `${'0'.repeat(20)}.log`)))
  return hash.digest('hex')
}

async function loadAndKill(
  cluster: ProcessCluster,
  kafka: Kafka,
  afterFirstPhase?: () => Promise<void>
): Promise<void> {
  await createTopic(kafka, topic, CODECS.length, cluster.ids.length)
  const producers = CODECS.map((compressionType) => kafka.producer({ ...PRODUCER, compressionType }))
  const write = (phase: number): Promise<unknown>[] =>
    Array.from({ length: RECORDS_PER_PHASE }, (_, index) => phase * RECORDS_PER_PHASE + index).flatMap((offset) =>
      producers.map((producer, partition) =>
        producer.send(topic, { partition, value: expectedValue(partition, offset) })
      )
    )
  const disturb = async (): Promise<void> => {
    await Promise.all(write(0))
    await afterFirstPhase?.()
    const sends = write(1)
    const killed = sends[RECORDS_PER_PHASE].then(async () => {
      await cluster.kill(1)
      await cluster.startNode(1)
    })
    await Promise.all([...sends, killed])
    await Promise.all(write(2))
  }
  await Promise.all([disturb(), readAll(kafka, 0), readAll(kafka, 50)])
  await readAll(kafka, 0)
  await eventually(() => assert.equal(new Set(cluster.ids.map((id) => hashOfLogs(cluster.node(id)))).size, 1), 120_000)
  for (const id of cluster.ids) {
    assert.doesNotMatch(cluster.node(id).output(), /FATAL|Warning:/)
  }
}

test('three nodes keep every byte, in all replicas, including for Java and librdkafka', {
  skip,
  timeout: 600_000
}, async (t) => {
  if (!hasLineClients(t)) return
  await using cluster = await startCluster(3, {})
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers, ...PATIENT })
  await using clients = new LineClients(cluster.bootstrapServers)
  await createTopic(kafka, LINES_TOPIC, 1, 3)
  // The later phases push the lines out of the tail caches, so they are sent from files.
  await loadAndKill(cluster, kafka, () => clients.write())
  await clients.read((value) => kafka.producer(PRODUCER).send(LINES_TOPIC, { value }))
  const output = cluster.ids.map((id) => cluster.node(id).output()).join('')
  assert.match(output, /with zero copy \(sendfile\)/)
})

test('Java and librdkafka use TLS, while Java changes its keys', {
  skip,
  timeout: 600_000
}, async (t) => {
  if (!hasLineClients(t)) return
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-bytes-'))
  const { store, cert } = issue(folder.path, 'localhost', { names: 'DNS:localhost' })
  const trusted = join(folder.path, 'trusted.pem')
  writeFileSync(trusted, cert)
  await using cluster = await startCluster(1, {
    'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT',
    ...pemStores(store)
  })
  await using clients = new LineClients(cluster.bootstrapServers, trusted)
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers, ...PATIENT, tls: { ca: cert } })
  await createTopic(kafka, LINES_TOPIC, 1, 1)
  await clients.write()
  await clients.read((value) => kafka.producer(PRODUCER).send(LINES_TOPIC, { value }))
  assert.doesNotMatch(cluster.node(1).output(), /FATAL/)
})

test('three nodes keep every byte with TLS and SASL, while clients and followers authenticate again', {
  skip,
  timeout: 600_000
}, async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-bytes-'))
  const { store, cert } = issue(folder.path, 'localhost', { names: 'DNS:localhost' })
  const module = 'org.apache.kafka.common.security.plain.PlainLoginModule'
  const overrides = {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config': `${module} required username="alice" password="secret" user_alice="secret";`,
    'connections.max.reauth.ms': '3000',
    ...pemStores(store)
  }
  await using cluster = await startCluster(3, overrides)
  await using kafka = new Kafka({
    brokers: cluster.bootstrapServers,
    ...PATIENT,
    tls: { ca: cert },
    sasl: { mechanism: 'plain', username: 'alice', password: 'secret' }
  })
  await loadAndKill(cluster, kafka)
})
