// Dead letters of a share group (KIP-1191): rejected records, and records delivered as often as allowed, are in the
// topic that the group names.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { startBroker } from '../../../packages/node/broker/test/support/test-broker.ts'

const settings = {
  'group.share.min.heartbeat.interval.ms': '100',
  'group.share.heartbeat.interval.ms': '100',
  'share.coordinator.state.topic.num.partitions': '1'
}

async function read(kafka: Kafka, topic: string, count: number) {
  const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic, partition: 0 }])
  const found = []
  for (const deadline = performance.now() + 60_000; found.length < count && performance.now() < deadline;)
    for (const { value, headers } of await consumer.poll({ timeoutMs: 100 }))
      found.push({
        value,
        headers: headers.map(({ key, value: told }) => `${key.replace('__dlq.errors.', '')}=${told}`).join(' ')
      })
  await consumer.close()
  return found
}

test('records that a share group gives up go to its dead letter topic, with or without their content', async () => {
  await using broker = await startBroker({ overrides: settings })
  await using kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
  const admin = kafka.admin()
  const topicOf = (name: string, configs: Record<string, string> = {}) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    configs
  })
  const letters = topicOf('dlq.orders', { 'errors.deadletterqueue.group.enable': 'True' })
  await admin.createTopics([topicOf('orders'), letters, topicOf('dlq.closed')])
  const configure = (name: string, own: Record<string, string>) => {
    const all = { 'share.auto.offset.reset': 'earliest', 'share.delivery.count.limit': '2', ...own }
    return admin.incrementalAlterConfigs([
      { type: 'GROUP', name, ops: Object.entries(all).map(([key, value]) => ({ name: key, value })) }
    ])
  }
  const [topicName, copies] = ['errors.deadletterqueue.topic.name', 'errors.deadletterqueue.copy.record.enable']
  await configure('bare', { [topicName]: 'dlq.orders' })
  await configure('whole', { [topicName]: 'dlq.orders', [copies]: 'TRUE' })
  await configure('closed', { [topicName]: 'dlq.closed' })
  await kafka.producer().sendBatch('orders', [{ value: 'bad' }, { value: 'slow' }, { value: 'good' }])

  /** Rejects the first record, releases the second at each delivery, and accepts the third. */
  const consume = async (groupId: string): Promise<void> => {
    await using consumer = kafka.shareConsumer<string, string>({ groupId, shareAcknowledgementMode: 'explicit' })
    consumer.subscribe('orders')
    for (let seen = 0; seen < 4;) {
      for (const record of await consumer.poll({ timeoutMs: 200 })) {
        consumer.acknowledge(record, (['reject', 'release', 'accept'] as const)[record.offset])
        seen++
      }
      await consumer.commitSync()
    }
  }
  const where = (group: string, offset: number, deliveries: number) =>
    `topic=orders partition=0 offset=${offset} group=${group} delivery.count=${deliveries}`
  const rejected = 'message=Offset rejected by client.'
  const tooOften = 'message=Offset delivery count exceeded the threshold.'
  await consume('bare')
  assert.deepEqual(await read(kafka, 'dlq.orders', 2), [
    { value: null, headers: `${where('bare', 0, 1)} ${rejected}` },
    { value: null, headers: `${where('bare', 1, 2)} ${tooOften}` }
  ])
  await consume('whole')
  const [, , bad, slow] = await read(kafka, 'dlq.orders', 4)
  assert.deepEqual([String(bad.value), bad.headers], ['bad', `${where('whole', 0, 1)} ${rejected}`])
  assert.deepEqual([String(slow.value), slow.headers], ['slow', `${where('whole', 1, 2)} ${tooOften}`])
  await consume('closed')
  const ends = await admin.listOffsets([{ topic: 'dlq.closed', partition: 0, spec: 'latest' }])
  assert.equal([...ends.values()][0].offset, 0, 'the topic does not take letters, and the group goes on')
  assert.match(broker.lines.join('\n'), /errors\.deadletterqueue\.group\.enable/)
  const autoCreate = 'errors.deadletterqueue.auto.create.topics.enable'
  await admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: [{ name: autoCreate, value: 'true' }] }])
  await configure('created', { [topicName]: 'dlq.new' })
  await consume('created')
  assert.equal((await read(kafka, 'dlq.new', 2)).length, 2)
  assert.deepEqual(broker.halted, [])
})
