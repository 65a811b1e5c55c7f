// Fills the stored log directories, and describes what a client sees in them. The description of a fixture was stored
// with it, so its form must not change.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { type Admin, backoff, json, type Kafka, string, topic } from '@odradek/client'

const orders = topic('orders', { key: string(), value: json<{ total: number }>() })
const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

/** The settings of the node. Nothing may expire, however old the stored directories get. */
export const settings = {
  'log.retention.ms': -1,
  'offsets.retention.minutes': 2 ** 31 - 1,
  'offsets.topic.num.partitions': 2,
  'producer.id.expiration.ms': 2 ** 31 - 1
}

/**
 * Leaves topics with rolled segments, every codec, tombstones and deleted records, changed settings, and offsets of two
 * groups.
 */
export async function fill(kafka: Kafka): Promise<void> {
  const admin = kafka.admin()
  await admin.createTopics([
    { name: 'orders', numPartitions: 2, configs: { 'segment.ms': 1000 } },
    { name: 'prices', configs: { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': 2 ** 52 } },
    'orders.failed',
    'removed'
  ])
  await admin.createPartitions({ orders: 3 })
  for (const [round, compressionType] of codecs.entries()) {
    await using producer = kafka.producer({ compressionType, lingerMs: 5 })
    const records = Array.from({ length: 30 }, (_, index) => ({
      key: `o-${index}`,
      value: { total: round * 30 + index },
      headers: { codec: compressionType },
      // The distance between the rounds exceeds segment.ms, so that each round has its own segment.
      timestamp: 1_700_000_000_000 + round * 5000 + index
    }))
    await producer.sendBatch(orders, records)
  }
  const producer = kafka.producer()
  for (const value of ['1', '', null])
    await producer.send('prices', { key: 'tea', value, timestamp: 1_700_000_000_000 })
  await producer.send('removed', { value: 'gone' })
  await admin.deleteTopics(['removed'])
  await bill(kafka)
  await admin.alterConsumerGroupOffsets('audit', [{ topic: 'orders', partition: 1, offset: 7, metadata: 'by hand' }])
  await admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 13 }])
  await admin.incrementalAlterConfigs([
    { type: 'TOPIC', name: 'orders', ops: [{ name: 'max.message.bytes', value: '2000000' }] },
    { type: 'BROKER', name: '', ops: [{ name: 'log.cleaner.backoff.ms', value: '20000' }] }
  ])
}

async function bill(kafka: Kafka): Promise<void> {
  await using consumer = kafka.consumer({ groupId: 'billing', groupProtocol: 'classic', autoOffsetReset: 'earliest' })
  const stop = new AbortController()
  let billed = 0
  await consumer.run(
    orders,
    ({ value }) => {
      if (value?.total === 0) throw new Error('nothing to pay')
      if (++billed === codecs.length * 30 - 1) stop.abort()
    },
    { signal: stop.signal, retry: backoff(1, { initialMs: 1 }), deadLetter: 'orders.failed' }
  )
}

/** Everything that a client can see of the data, as plain values for a JSON file. */
export async function stateOf(kafka: Kafka) {
  const admin = kafka.admin()
  const names = [...(await admin.listTopics()).keys()].sort()
  const partitions: Record<string, string> = {}
  for (const { name, partitions: list } of (await admin.describeTopics(names)).values())
    for (const { partition } of list)
      partitions[`${name}-${partition}`] = await contentOf(kafka, { topic: name, partition })
  const groupIds = (await admin.listGroups()).map(({ groupId }) => groupId)
  const offsets: Record<string, string> = {}
  for (const [groupId, group] of await admin.listConsumerGroupOffsets(groupIds))
    for (const [key, committed] of group.offsets)
      offsets[`${groupId} ${key}`] = `${committed?.offset} ${committed?.metadata}`.trim()
  return { partitions, offsets, configs: await changedConfigs(admin, names) }
}

const SOUGHT_MS = 1_700_000_012_000
const NEWER_HEADERS = ['dlq.original.timestamp', 'dlq.attempts']

async function contentOf(kafka: Kafka, topicPartition: { topic: string; partition: number }): Promise<string> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  const [start] = (await consumer.beginningOffsets([topicPartition])).values()
  const [end] = (await consumer.endOffsets([topicPartition])).values()
  let [byTime] = (await consumer.offsetsForTimes([{ ...topicPartition, timestamp: SOUGHT_MS }])).values()
  consumer.assign([topicPartition])
  const hash = createHash('sha256')
  for (let next = start; next < end;)
    for (const { offset, timestamp, key, value, headers } of await consumer.poll()) {
      assert.equal(offset, next++)

      // Compare a dead letter in the form of the first releases. They gave it the original's timestamp, with which it
      // could expire at once; that timestamp is in a header.
      const originalMs = Number(headers.find((header) => header.key === 'dlq.original.timestamp')?.value ?? timestamp)
      const oldHeaders = headers.filter((header) => !NEWER_HEADERS.includes(header.key))
      const isFoundByFailureTime = byTime?.offset === offset && originalMs < SOUGHT_MS && timestamp >= SOUGHT_MS
      if (isFoundByFailureTime) byTime = undefined
      hash.update(JSON.stringify([originalMs, key, value, oldHeaders]))
    }
  return `offsets ${start} to ${end}, by time ${byTime?.offset}, records ${hash.digest('hex').slice(0, 16)}`
}

async function changedConfigs(admin: Admin, names: readonly string[]): Promise<string[]> {
  const resources = [{ type: 'BROKER' as const, name: '' }, ...names.map((name) => ({ type: 'TOPIC' as const, name }))]
  return [...(await admin.describeConfigs(resources))]
    .flatMap(([key, { entries }]) =>
      [...entries.values()]
        .filter(({ source }) => source.startsWith('DYNAMIC'))
        .map(({ name, value }) => `${key} ${name}=${value}`)
    )
    .sort()
}
