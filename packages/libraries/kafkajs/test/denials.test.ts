import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { startKafka } from 'odradek'
import { Kafka, logLevel } from '../src/index.ts'

const call = (topic: string, sizes: number[]) => ({
  topic,
  messages: sizes.map((size) => ({ value: 'x'.repeat(size) }))
})

async function start(t: TestContext, exactFailures: boolean) {
  const broker = await startKafka({
    topics: [
      { name: 'plain', partitions: 1 },
      { name: 'limited', partitions: 1, config: { 'max.message.bytes': '100000' } }
    ]
  })
  const kafka = new Kafka({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING, exactFailures })
  const producer = kafka.producer({ transactionalId: 'x' })
  t.after(() => producer.disconnect().finally(() => broker.close()))
  await producer.connect()
  return { broker, kafka, producer }
}

test('without DescribeConfigs, the messages around an oversized one are not stored', async (t) => {
  const { broker, producer } = await start(t, true)
  broker.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  for (const [topic, size] of Object.entries({ plain: 2_000_000, limited: 200_000 })) {
    await assert.rejects(producer.send(call(topic, [1, size, 1])), { type: 'MESSAGE_TOO_LARGE' })
    const [{ baseOffset }] = await producer.send(call(topic, Array(30).fill(50_000)))
    assert.equal(baseOffset, '0', topic)
  }
})

test('without Create, createTopics resolves to false for an existing topic, and rejects for a missing one', async (t) => {
  const { broker, kafka } = await start(t, false)
  const admin = kafka.admin()
  await admin.connect()
  t.after(admin.disconnect)

  broker.inject('CreateTopics', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  assert.equal(await admin.createTopics({ topics: [{ topic: 'plain' }] }), false)
  await assert.rejects(admin.createTopics({ topics: [{ topic: 'plain' }, { topic: 'absent' }] }), /creation errors/)
})

test('after a denied abort, the next transaction aborts the interrupted one', async (t) => {
  const { broker, kafka, producer } = await start(t, false)
  const first = await producer.transaction()
  await first.send(call('plain', [1]))
  const type = 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
  const denial = broker.inject('EndTxn', { error: type })
  for (const step of [first.commit, first.abort, producer.transaction]) await assert.rejects(step(), { type })
  denial.remove()

  const second = await producer.transaction()
  await second.send(call('plain', [2]))
  await second.commit()
  const consumer = kafka.consumer({ groupId: 'g' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'plain', fromBeginning: true })
  const { promise, resolve } = Promise.withResolvers<string>()
  await consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) })
  assert.equal(await promise.finally(consumer.disconnect), 'xx')
})

test('a send whose response is lost is stored once', async (t) => {
  const { broker, kafka } = await start(t, false)
  const producer = kafka.producer()
  await producer.connect()
  t.after(producer.disconnect)

  broker.inject('Produce', { close: 'after', times: 1 })
  await producer.send(call('plain', [1]))
  assert.equal((await producer.send(call('plain', [1])))[0].baseOffset, '1')
})

test('without a producer id, only a producer with idempotent: true fails', async (t) => {
  const { broker, kafka } = await start(t, false)
  const [plain, idempotent] = [kafka.producer(), kafka.producer({ idempotent: true })]
  await Promise.all([plain.connect(), idempotent.connect()])
  t.after(() => Promise.all([plain.disconnect(), idempotent.disconnect()]))

  broker.inject('InitProducerId', { error: 'CLUSTER_AUTHORIZATION_FAILED' })
  await assert.rejects(idempotent.send(call('plain', [1])), { type: 'CLUSTER_AUTHORIZATION_FAILED' })
  for (const offset of ['0', '1']) assert.equal((await plain.send(call('plain', [1])))[0].baseOffset, offset)
})
