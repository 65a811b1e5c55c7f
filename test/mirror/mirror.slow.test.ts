import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listWarnings, mirrorConnectors, parseHeartbeat, parseRoutes } from '@odradek/mirror'
import { Kafka } from '@odradek/queue'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { TestCluster } from '../connect/cluster.ts'
import { clusters, quiet, read } from './clusters.ts'

test('topics are copied with their partitions, settings, headers and times, new ones too, and once over restarts', async () => {
  await using all = await clusters({ 'west->east.enabled': 'true', 'west->east.topics': 'orders.*' })
  const { west, east } = all
  const admin = west.admin()
  await admin.createTopics([{ name: 'orders', numPartitions: 3, configs: { 'retention.ms': '123456789' } }, 'other'])
  const producer = west.producer()
  const startMs = Date.now() - 60_000
  const send = (topic: string, from: number, to: number) =>
    Promise.all(
      Array.from({ length: to - from }, (_, i) =>
        producer.send(topic, {
          key: `k${from + i}`,
          value: `v${from + i}`,
          headers: { n: String(i) },
          timestamp: startMs + i
        })
      )
    )
  await send('orders', 0, 50)
  let maker = await all.run()
  await eventually(async () => assert.deepEqual(await read(east, 'west.orders'), await read(west, 'orders')))
  await eventually(async () => {
    const [[, { entries }]] = await east.admin().describeConfigs([{ type: 'TOPIC', name: 'west.orders' }])
    assert.equal(entries.get('retention.ms')?.value, '123456789')
  })
  await send('orders-later', 0, 5)
  await eventually(async () => assert.equal((await read(east, 'west.orders-later')).length, 5))
  assert.equal((await east.admin().listTopics()).has('west.other'), false)
  await maker.stop()
  await send('orders', 50, 60)
  maker = await all.run()
  await eventually(async () => assert.equal((await read(east, 'west.orders')).length, 60))
  assert.deepEqual(await read(east, 'west.orders'), await read(west, 'orders'))
  // The other connectors may start after the one that copies.
  await eventually(() =>
    assert.deepEqual(
      maker.status().filter(({ state }) => state !== 'RUNNING'),
      []
    )
  )
  await maker.stop()
})

test('a group continues in the other cluster at its position, and misses no record', async () => {
  await using all = await clusters({
    'west->east.enabled': 'true',
    'west->east.sync.group.offsets.enabled': 'true',
    'west->east.sync.group.offsets.interval.seconds': '1'
  })
  const { west, east } = all
  const producer = west.producer()
  await Promise.all(Array.from({ length: 30 }, (_, i) => producer.send('orders', { value: String(i), partition: 0 })))
  // offsets differ between the clusters
  await west.admin().deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 10 }])
  await west.admin().alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 30 }])
  await west.admin().alterConsumerGroupOffsets('shipping', [{ topic: 'orders', partition: 0, offset: 12 }])
  const maker = await all.run()
  const committedOffset = async (group: string) =>
    (await east.admin().listConsumerGroupOffsets([group])).get(group)?.offsets.get('west.orders-0')?.offset
  await eventually(async () => assert.equal(await committedOffset('billing'), 20))
  // The offset syncs are (10, 0) and (29, 19). The distance from the first would give 2, and skip records where the
  // topic has gaps.
  await eventually(async () => assert.equal(await committedOffset('shipping'), 1))
  await maker.stop()
})

test('clusters that copy each other do not send records in a loop, and report their heartbeats', async () => {
  await using all = await clusters({ 'west->east.enabled': 'true', 'east->west.enabled': 'true' })
  const { west, east } = all
  await west.producer().send('orders', { value: 'from west' })
  await east.producer().send('orders', { value: 'from east' })
  const maker = await all.run()
  await eventually(async () => {
    assert.equal((await read(east, 'west.orders')).length, 1)
    assert.equal((await read(west, 'east.orders')).length, 1)
    assert.ok((await read(east, 'heartbeats')).length > 1)
  })
  const names = [...(await east.admin().listTopics()).keys(), ...(await west.admin().listTopics()).keys()]
  assert.deepEqual(
    names.filter((name) => /^(east\.west|west\.east)/.test(name)),
    []
  )
  const consumer = east.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'heartbeats', partition: 0 }])
  const [beat] = await consumer.poll(60_000)
  const { source, target } = parseHeartbeat({ key: beat.rawKey as Buffer, value: beat.rawValue as Buffer })
  assert.deepEqual([source, target], ['west', 'east'])
  await maker.stop()
})

test('several processes divide the work, and one continues when another stops, each record once', async () => {
  await using all = await clusters({
    'west->east.enabled': 'true',
    'tasks.max': '4',
    'scheduled.rebalance.max.delay.ms': '0',
    'heartbeat.interval.ms': '200',
    'east.exactly.once.source.support': 'enabled'
  })
  const { west, east } = all
  await west.admin().createTopics([{ name: 'orders', numPartitions: 4 }])
  const producer = west.producer()
  const send = (from: number, to: number) =>
    Promise.all(
      Array.from({ length: to - from }, (_, i) =>
        producer.send('orders', { key: `k${from + i}`, value: `v${from + i}` })
      )
    )
  const makers = [await all.run(), await all.run()]
  await send(0, 100)
  await eventually(async () => assert.equal((await read(east, 'west.orders')).length, 100))
  const workers = await workersOf(east, 'mm2-odradek-status.west.internal')
  assert.equal(workers.size, 2)
  await makers[0].stop()
  await send(100, 150)
  await eventually(async () => assert.deepEqual(await read(east, 'west.orders'), await read(west, 'orders')))
})

test('the connectors of MirrorMaker run on the workers of a Connect cluster', async () => {
  const connectors = mirrorConnectors(createNodeWorld({ logger: quiet }), '4.3.1')
  await using cluster = await TestCluster.start({ connectors })
  const source = await startKafka()
  const west = new Kafka({ brokers: source.bootstrapServers })
  try {
    await west.admin().createTopics([{ name: 'orders', numPartitions: 2 }])
    await west.producer().sendBatch(
      'orders',
      Array.from({ length: 20 }, (_, i) => ({ key: `k${i}`, value: `v${i}` }))
    )
    const [first] = [await cluster.add(), await cluster.add()]
    // the broker creates the copy with one partition, which both tasks correct at the same time
    await read(cluster.kafka, 'west.orders')
    const bytes = 'org.apache.kafka.connect.converters.ByteArrayConverter'
    const created = await first.request('PUT', '/connectors/copy/config', {
      'connector.class': 'org.apache.kafka.connect.mirror.MirrorSourceConnector',
      'tasks.max': '2',
      'source.cluster.alias': 'west',
      'source.cluster.bootstrap.servers': source.bootstrapServers,
      'target.cluster.alias': 'east',
      'target.cluster.bootstrap.servers': cluster.bootstrapServers,
      topics: 'orders',
      'key.converter': bytes,
      'value.converter': bytes,
      'header.converter': bytes
    })
    assert.equal(created.status, 201, JSON.stringify(created.body))
    await eventually(async () => assert.deepEqual(await read(cluster.kafka, 'west.orders'), await read(west, 'orders')))
  } finally {
    await west.close()
    await source.stop()
  }
})

/** The workers that report tasks. */
async function workersOf(kafka: Kafka, topic: string): Promise<Set<string>> {
  const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  const topicPartitions = (await consumer.partitionsFor(topic)).map(({ partition }) => ({ topic, partition }))
  consumer.assign(topicPartitions)
  const found = new Set<string>()
  await eventually(async () => {
    for (const { rawKey, rawValue } of await consumer.poll({ timeoutMs: 100 }))
      if (String(rawKey).startsWith('status-task-') && rawValue !== null)
        found.add(JSON.parse(String(rawValue)).worker_id)
    assert.ok(found.size > 1)
  })
  await consumer.close()
  return found
}

test('settings without an enabled direction are refused', () => {
  const servers = { 'a.bootstrap.servers': 'localhost:1', 'b.bootstrap.servers': 'localhost:2' }
  assert.throws(() => parseRoutes({ clusters: 'a, b', ...servers }), /a->b\.enabled = true/)
  assert.throws(
    () => parseRoutes({ clusters: 'a, b', 'a.bootstrap.servers': 'localhost:1', 'a->b.enabled': 'true' }),
    /"b\.bootstrap\.servers"/
  )
  assert.deepEqual(
    parseRoutes({
      clusters: 'a,b',
      ...servers,
      'a->b.enabled': 'true',
      topics: 'x',
      'a->b.topics': 'y',
      'emit.heartbeats.enabled': 'false'
    }).map(({ source, settings }) => [source, settings.topics]),
    [['a', 'y']]
  )
})

test("aliases, comments and old names in Java's files have their effect or a warning", async () => {
  const files = {
    clusters: 'source,target',
    'source.bootstrap.servers': 'localhost:1',
    'target.bootstrap.servers': 'localhost:2'
  }
  const flows = { 'source->target.enabled': 'true', 'target->source.enabled': 'false # passive' }
  const routes = parseRoutes({ ...files, ...flows, 'source.cluster.alias': 'usa', 'topics.blacklist': 'private' })
  assert.deepEqual(
    routes.map(({ isEnabled, settings }) => [isEnabled, settings['source.cluster.alias'], settings.enabled]),
    [
      [true, 'usa', undefined],
      [false, 'usa', undefined]
    ]
  )
  assert.match(listWarnings(routes).join(), /call it topics\.exclude/)
  assert.throws(
    () => parseRoutes({ ...files, ...flows, 'target->source.enabled': 'true # active' }),
    /target->source\.enabled/
  )

  const unnamed = { 'replication.policy.separator': '', 'source.cluster.alias': '', 'target.cluster.alias': '' }
  await using all = await clusters({ 'west->east.enabled': 'true', 'emit.heartbeats.enabled': 'false', ...unnamed })
  await all.west.producer().send('orders', { value: 'v' })
  await all.run()
  await eventually(async () => assert.equal((await read(all.east, 'orders')).length, 1))
})
