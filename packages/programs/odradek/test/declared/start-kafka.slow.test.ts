// The option `apply` of startKafka.
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { freePort } from '@odradek/testkit/ports'
import type { Logger } from '@odradek/world'
import { Kafka, startKafka, topic } from '../../src/index.ts'
import { shapeOf, subjectFile, topicFile } from './files.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-apply-'))
after(() => rmSync(folder, { recursive: true }))

const QUEUE = `import { Kafka } from '${import.meta.resolve('../../src/index.ts')}'
    export const mail = new Kafka({ brokers: 'localhost:1' }).queue('mail', { partitions: 2, replicationFactor: 3 })`

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

function warningsLogger(warnings: string[]): Logger {
  return {
    isEnabled: (level) => level === 'WARN',
    log: (level, _name, message) => void (level === 'WARN' && warnings.push(message))
  }
}

test('the files of production, modules and topic() objects set up one broker', async () => {
  const yaml = topicFile('orders', '{ partitions: 3, replicas: 3, config: { min.insync.replicas: 2 } }')
  const stock = topic('stock', { config: { numPartitions: 2, configs: { 'cleanup.policy': 'compact' } } })
  const apply = [write('shop.yaml', yaml + subjectFile('orders-value', '"string"')), write('mail.mjs', QUEUE), stock]

  const warnings: string[] = []
  await using broker = await startKafka({ apply, schemaRegistry: true, logger: warningsLogger(warnings) })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const admin = kafka.admin()

  const one = { replicas: 1, leaders: 1 }
  assert.deepEqual(await shapeOf(admin, 'orders'), { ...one, partitions: 3, configs: { 'min.insync.replicas': '2' } })
  assert.deepEqual(await shapeOf(admin, 'stock'), { ...one, partitions: 2, configs: { 'cleanup.policy': 'compact' } })
  assert.equal((await shapeOf(admin, 'mail.jobs')).partitions, 2)
  assert.deepEqual(await (await fetch(`${broker.schemaRegistryUrl}/subjects`)).json(), ['orders-value'])
  assert.equal((await kafka.producer().send({ topic: 'orders', value: 'first' })).offset, 0)
  assert.deepEqual(warnings, [])
})

test('a client that brings a deleted topic back gets the declared one', async () => {
  await using broker = await startKafka({ apply: [topic('orders', { config: { numPartitions: 4 } })] })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  await kafka.admin().deleteTopics(['orders'])

  await kafka.producer().send({ topic: 'orders', value: 'again' })
  assert.equal((await shapeOf(kafka.admin(), 'orders')).partitions, 4)
})

test('a restart creates what is missing, and only reports other differences and deletions', async () => {
  const dataDir = join(folder, 'data')
  const before = topicFile('orders', '{ partitions: 2, config: { retention.ms: -1 } }') + topicFile('old', '{}')
  await (await startKafka({ dataDir, apply: [write('before.yaml', before)] })).close()

  const deleted = topicFile('old, annotations: { odradek/delete: "true" }', '{}')
  const changed = topicFile('orders', '{ partitions: 5, config: { retention.ms: 1000 } }')
  const apply = [write('after.yaml', changed + deleted + topicFile('new', 'partitions: 3'))]
  const warnings: string[] = []
  await using broker = await startKafka({ dataDir, apply, logger: warningsLogger(warnings) })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })

  const { partitions, configs } = await shapeOf(kafka.admin(), 'orders')
  assert.deepEqual([partitions, configs], [2, { 'retention.ms': '-1' }])
  assert.equal((await shapeOf(kafka.admin(), 'new')).partitions, 3)
  assert.equal((await shapeOf(kafka.admin(), 'old')).partitions, 1)
  const [ofOld, ofOrders, ...others] = warnings.filter((text) => text.startsWith('The cluster differs')).sort()
  assert.match(ofOld, /: topic old: it is declared as deleted$/)
  assert.match(ofOrders, /: topic orders: partitions: 2 -> 5; retention.ms: .*1000.*$/)
  assert.deepEqual(others, [])
})

test('a wrong file stops startup with its line and cause, before anything is written', async () => {
  const dataDir = join(folder, 'never')
  const apply = [write('wrong.yaml', topicFile('orders', 'config:\n    retention.mss: 5\n    cleanup.policy: compct'))]

  const causes = /wrong.yaml:7: .*retention.mss: did you mean retention.ms\?\n.*wrong.yaml:8: .*compct/
  await assert.rejects(startKafka({ dataDir, apply }), causes)
  assert.equal(existsSync(join(dataDir, 'meta.properties')), false)
  await assert.rejects(startKafka({ apply: [join(folder, 'absent.yaml')] }), /absent.yaml/)
})

test('a topic that the controller refuses stops startup, and the others are not created', async () => {
  const dataDir = join(folder, 'refused')
  const tiered = topicFile('orders', 'partitions: 2') + topicFile('archive', 'config: { remote.storage.enable: true }')
  const starting = startKafka({ dataDir, apply: [write('tiered.yaml', tiered)] })
  await assert.rejects(starting, /tiered.yaml:8: topic archive cannot be created: Tiered Storage/)

  await using broker = await startKafka({ dataDir })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  assert.equal((await kafka.admin().listTopics()).size, 0)
})

test('a schema that the registry refuses stops startup', async () => {
  const apply = [write('schema.yaml', subjectFile('orders-value', '"strin"'))]
  await assert.rejects(startKafka({ apply, schemaRegistry: true }), /schema.yaml:\d+: .*strin/)
})

test('a node that advertises an address for the outside applies its files', { timeout: 60_000 }, async () => {
  const config = { 'advertised.listeners': `PLAINTEXT://127.0.0.1:${await freePort()}` }
  const apply = [write('outside.yaml', topicFile('orders', 'partitions: 2') + subjectFile('orders-value', '"int"'))]
  await (await startKafka({ apply, config, schemaRegistry: true })).close()
})

test('a client that asks for the topic of a deleted queue does not create it', async () => {
  await using broker = await startKafka({ apply: [write('queue.mjs', QUEUE)] })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  await kafka.admin().deleteTopics(['mail.jobs'])

  const producer = kafka.producer({ 'max.block.ms': 200 })
  await assert.rejects(producer.send({ topic: 'mail.jobs', value: 'job' }))
  await kafka.producer().send({ topic: 'undeclared', value: 'later' })
  assert.equal((await kafka.admin().listTopics()).has('mail.jobs'), false)
})

test('three brokers apply at once, and share the partitions', async () => {
  const text = topicFile('orders', '{ partitions: 6, replicas: 1 }') + topicFile('stock', 'replicas: 5')
  await using brokers = await startKafka({ brokers: 3, apply: [write('three.yaml', text)] })
  await using kafka = new Kafka({ brokers: brokers.bootstrapServers })

  assert.deepEqual(await shapeOf(kafka.admin(), 'orders'), { partitions: 6, replicas: 1, leaders: 3, configs: {} })
  await eventually(async () => assert.equal((await shapeOf(kafka.admin(), 'stock')).replicas, 3))
})

test('startup logs each resource that it creates, and each internal topic that it leaves to the brokers', async () => {
  const lines: string[] = []
  const logger: Logger = {
    isEnabled: () => true,
    log: (level, _name, message) => void lines.push(`${level} ${message}`)
  }
  const names = Array.from({ length: 11 }, (_, index) => `t${index}`)
  const config = {
    'odradek.apply.topics': ['__consumer_offsets', '_schemas', ...names].map((name) => `${name}:1:1`).join(';')
  }

  await using broker = await startKafka({ apply: [write('logged.mjs', QUEUE)], config, logger })
  const created = lines.flatMap(
    (line) => /^INFO Created the (.*), which was missing and is declared in /.exec(line)?.[1] ?? []
  )
  assert.deepEqual(created, ['topic _schemas', ...names.map((name) => `topic ${name}`), 'queue mail'])
  assert.match(lines.join('\n'), /WARN The topics __consumer_offsets are not created, .*offsets.topic.num.partitions/)

  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  assert.deepEqual((await shapeOf(kafka.admin(), '_schemas')).configs, { 'cleanup.policy': 'compact' })
})

test('a topic that its owner cannot use stops startup', async () => {
  const config = { 'odradek.apply.topics': '_schemas:3:1:compact' }
  const starting = startKafka({ config }).then((broker) => broker.close())
  await assert.rejects(starting, /_schemas belongs to the schema registry, which needs 1 partition/)
})
