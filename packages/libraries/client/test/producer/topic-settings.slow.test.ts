// Sends and creations that depend on a topic's settings: its declared config, and delayed delivery.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { Kafka, startKafka, topic } from 'odradek'
import { forCopies } from '../../src/producer/sharing.ts'

const events = topic('events', { config: { numPartitions: 2, configs: { 'retention.ms': -1 } } })
const later = { value: 'later', headers: { deliverAt: String(Date.UTC(2100, 0)) } }
const DENIED = { error: 'TOPIC_AUTHORIZATION_FAILED' } as const
const REFUSED = { code: 'INVALID_CONFIG', outcome: 'not-done' }

async function start(t: TestContext) {
  const broker = await startKafka({ topics: ['plain'] })
  const warnings: string[] = []
  const log = (level: string, _name: string, message: string) => void (level === 'WARN' && warnings.push(message))
  const kafka = new Kafka({ brokers: broker.bootstrapServers, logger: { isEnabled: () => true, log } })
  t.after(() => kafka.close().finally(() => broker.close()))
  const admin = kafka.admin()
  const readRetention = async (name: string) =>
    (await admin.describeConfigs([{ type: 'TOPIC', name }])).get(`TOPIC:${name}`)?.entries.get('retention.ms')?.value
  const set = (name: string, setting: string, value: string) =>
    admin.incrementalAlterConfigs([{ type: 'TOPIC', name, ops: [{ name: setting, value }] }])
  return { broker, kafka, admin, warnings, readRetention, set }
}

test('a send creates a declared topic with its config, even among sends that auto-create theirs', async (t) => {
  const { kafka, readRetention, warnings } = await start(t)
  const sends = [kafka.producer(), kafka.producer()].flatMap((producer) =>
    ['a', events, 'b'].map((target) => producer.send(target, { value: 'x' }))
  )
  await Promise.all(sends)

  assert.deepEqual([await readRetention('events'), await readRetention('b')], ['-1', '604800000'])
  assert.deepEqual(warnings, [])
})

test('a running producer recreates a deleted topic as declared', async (t) => {
  const { kafka, admin, readRetention } = await start(t)
  await admin.createTopics([events])
  const producer = kafka.producer()
  await producer.send(events, { value: 'x' })
  await admin.deleteTopics([events])

  await producer.send(events, { value: 'y' })
  assert.equal(await readRetention('events'), '-1')
})

test('a producer applies a declaration to a topic that it already knows by name', async (t) => {
  const { kafka, readRetention, warnings } = await start(t)
  const producer = kafka.producer()
  await producer.send('plain', { value: 'x' })
  await producer.send(topic('plain', { config: { configs: { 'retention.ms': -1 } } }), { value: 'y' })

  await eventually(async () => assert.equal(await readRetention('plain'), '-1'), 5000)
  assert.deepEqual(warnings, [])
})

test('a development broker creates a declared topic with fewer replicas, and any other as Apache Kafka does', async (t) => {
  const { kafka, admin } = await start(t)
  await kafka.producer().send(topic('replicated', { config: { replicationFactor: 3 } }), { value: 'x' })
  const { errors } = await admin.createTopics([{ name: 'other', replicationFactor: 3 }]).outcomes()
  assert.equal(errors.get('other')?.code, 'INVALID_REPLICATION_FACTOR')

  const invalid = topic('invalid', { config: { configs: { 'retention.ms': 'long' } } })
  await assert.rejects(kafka.producer().send(invalid, { value: 'x' }), REFUSED)
})

test('a future deliverAt is rejected until the topic delays records, and other records keep their order', async (t) => {
  const { kafka, set, warnings } = await start(t)
  const producer = kafka.producer()
  await producer.send('plain', { value: 'first' })

  const own = ['soon', '1700000000000'].map((deliverAt) => ({ value: 'data', headers: { deliverAt } }))
  const [refused, ...others] = [later, ...own, { value: 'last' }].map((record) => producer.send('plain', record))
  await assert.rejects(refused, { ...REFUSED, message: /odradek.deliver.at.enable=true/ })
  assert.deepEqual(
    (await Promise.all(others)).map(({ offset }) => offset),
    [1, 2, 3]
  )

  await set('plain', 'odradek.deliver.at.enable', 'true')
  const [delayed, next] = await producer.sendBatch('plain', [later, { value: 'next' }])
  assert.ok(delayed.offset < next.offset)
  assert.deepEqual(warnings, [])
})

test('a list with a refused deliverAt writes none of its records', async (t) => {
  const { kafka } = await start(t)
  const producer = kafka.producer()
  const now = { value: 'now' }
  const listed = { value: 'later', headers: [{ key: 'deliverAt', value: Buffer.from(later.headers.deliverAt) }] }
  await assert.rejects(producer.sendBatch('plain', [now, later, now]), REFUSED)
  assert.equal((await producer.send('plain', now)).offset, 0)

  const [refused, next] = [producer.sendBatch('plain', [now, listed]), producer.send('plain', now)]
  await assert.rejects(refused, REFUSED)
  assert.equal((await next).offset, 1)
})

test('without DescribeConfigs, the leader rejects a future deliverAt until the topic delays records', async (t) => {
  const { broker, kafka, warnings, set } = await start(t)
  broker.inject('DescribeConfigs', { ...DENIED })
  const producer = kafka.producer()
  await assert.rejects(producer.send('plain', later), { ...REFUSED, message: /odradek.deliver.at.enable=true/ })
  await assert.rejects(producer.sendBatch('plain', [{ value: 'now' }, later]), REFUSED)
  assert.equal((await producer.send('plain', { value: 'now' })).offset, 0)

  await set('plain', 'odradek.deliver.at.enable', 'true')
  await producer.send('plain', later)
  assert.deepEqual(warnings, [])
})

test('a dead letter keeps a future deliverAt', async (t) => {
  const { kafka } = await start(t)
  await forCopies(kafka.producer()).send('plain', later)
  await kafka.admin().createTopics(['failed'])

  const reading = { groupId: 'g', autoOffsetReset: 'earliest' } as const
  const running = kafka.consumer(reading).run('plain', () => assert.fail('broken'), { deadLetter: 'failed' })
  const letters = kafka.consumer({ ...reading, groupId: 'letters' }).stream('failed')
  const letter = await Promise.race([letters[Symbol.asyncIterator]().next(), running])
  assert.equal(String(letter?.value?.header('deliverAt')), later.headers.deliverAt)
})
