// confluent.cjs PACKAGE_FOLDER BOOTSTRAP SCENARIO runs one scenario with Confluent's kafkajs-style API.
const assert = require('node:assert/strict')
const { setTimeout: sleep } = require('node:timers/promises')

const [folder, bootstrap, scenario] = process.argv.slice(2)
const { Kafka, logLevel } = require(folder).KafkaJS
const kafka = new Kafka({ kafkaJS: { brokers: [bootstrap], logLevel: logLevel.ERROR } })
const admin = kafka.admin()
const topic = `${scenario}-topic`
const groupId = `${scenario}-group`

async function until(condition) {
  const deadlineMs = Date.now() + 20_000
  while (!condition()) {
    assert.ok(Date.now() < deadlineMs, `timed out: ${condition}`)
    await sleep(20)
  }
}

async function connect(client) {
  await client.connect()
  return client
}

async function consume(config = {}) {
  const consumer = await connect(kafka.consumer({ ...config, kafkaJS: { groupId, fromBeginning: true } }))
  const messages = []
  await consumer.subscribe({ topic })
  await consumer.run({ eachMessage: async ({ message }) => void messages.push(message) })
  return { consumer, messages, values: () => messages.map(({ value }) => String(value)).sort() }
}

const sendToBoth = (sender, label) =>
  sender.send({ topic, messages: [0, 1].map((partition) => ({ partition, value: `${label}${partition}` })) })

async function committedOffsets() {
  const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [topic], requireStableOffsets: true })
  return partitions.sort((a, b) => a.partition - b.partition).map(({ offset }) => offset)
}

async function group(config) {
  const producer = await connect(kafka.producer())
  const members = [await consume(config), await consume(config)]
  await until(() => members.every(({ consumer }) => consumer.assignment().length === 1))
  await sendToBoth(producer, 'a')
  await until(() => members.every(({ messages }) => messages.length > 0))
  assert.deepEqual(members.flatMap(({ values }) => values()).sort(), ['a0', 'a1'])
  assert.equal((await admin.describeGroups([groupId])).groups[0].members.length, 2)

  const [leaving, staying] = members
  staying.messages.length = 0
  await leaving.consumer.disconnect()
  await until(() => staying.consumer.assignment().length === 2)
  await sendToBoth(producer, 'b')
  await until(() => staying.messages.length >= 2)
  await staying.consumer.disconnect()
  assert.deepEqual(staying.values(), ['b0', 'b1'])
  assert.deepEqual(await committedOffsets(), ['2', '2'])

  const isListed = async () => (await admin.listGroups()).groups.some((each) => each.groupId === groupId)
  assert.equal(await isListed(), true)
  await admin.deleteGroups([groupId])
  assert.equal(await isListed(), false)
  await producer.disconnect()
}

const scenarios = {
  async produce() {
    const sent = []
    for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
      const producer = await connect(kafka.producer({ kafkaJS: { compression, idempotent: true } }))
      const messages = Array.from({ length: 100 }, (_, at) => ({
        key: Buffer.from(`key-${at}`),
        value: at === 7 ? null : Buffer.from(`žluťoučký ${at}`.repeat(10)),
        headers: { codec: Buffer.from(compression) },
        timestamp: String(Date.now() - at)
      }))
      await producer.send({ topic, messages: messages.map((message) => ({ ...message, partition: 1 })) })
      await producer.disconnect()
      sent.push(...messages)
    }

    const { consumer, messages } = await consume()
    await until(() => messages.length >= sent.length)
    await consumer.disconnect()
    const read = messages.map(({ key, value, headers, timestamp }) => ({
      key,
      value,
      headers: { ...headers },
      timestamp
    }))
    assert.deepEqual(read, sent)
  },

  classic: () => group({ 'group.protocol': 'classic', 'heartbeat.interval.ms': 200 }),
  consumer: () => group({ 'group.protocol': 'consumer' }),

  async transactions() {
    const producer = await connect(kafka.producer({ kafkaJS: { transactionalId: 'confluent' } }))
    const { consumer, messages, values } = await consume({ 'enable.auto.commit': false })
    // Wait until the consumer is reading, or it could start from an offset that is committed below.
    const first = await producer.transaction()
    await sendToBoth(first, '0-')
    await first.commit()
    await until(() => messages.length >= 2)

    for (const { end, offset, committed } of [
      { end: 'commit', offset: '1', committed: '1' },
      { end: 'abort', offset: '2', committed: '1' },
      { end: 'commit', offset: '3', committed: '3' }
    ]) {
      const transaction = await producer.transaction()
      await sendToBoth(transaction, `${offset}-`)
      const partitions = [0, 1].map((partition) => ({ partition, offset }))
      await transaction.sendOffsets({ consumer, topics: [{ topic, partitions }] })
      await transaction[end]()
      assert.deepEqual(await committedOffsets(), [committed, committed])
    }
    await until(() => messages.length >= 6)
    assert.deepEqual(values(), ['0-0', '0-1', '1-0', '1-1', '3-0', '3-1'])
    await consumer.disconnect()
    await producer.disconnect()
  },

  async admin() {
    assert.equal(await admin.createTopics({ topics: [{ topic }] }), false)
    assert.equal((await admin.fetchTopicMetadata({ topics: [topic] }))[0].partitions.length, 2)
    const producer = await connect(kafka.producer())
    for (const label of 'abc') await sendToBoth(producer, label)
    await producer.disconnect()

    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 1, offset: '2' }] })
    const offsets = await admin.fetchTopicOffsets(topic)
    assert.deepEqual(offsets.map(({ partition, low, high }) => `${partition}: ${low}-${high}`).sort(), [
      '0: 0-3',
      '1: 2-3'
    ])

    assert.ok((await admin.listTopics()).includes(topic))
    await admin.deleteTopics({ topics: [topic] })
    assert.ok(!(await admin.listTopics()).includes(topic))
  }
}

async function main() {
  await admin.connect()
  assert.equal(await admin.createTopics({ topics: [{ topic, numPartitions: 2 }] }), true)
  await scenarios[scenario]()
  await admin.disconnect()
  console.log('SCENARIO OK')
}

void main()
