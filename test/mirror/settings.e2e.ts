import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { parseCheckpoint, parseRoutes, statusOfFlow } from '@odradek/mirror'
import { createNodeWorld } from '@odradek/world/node'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { formatCheckpoint } from '../../packages/services/mirror/src/formats.ts'
import { clusters, quiet, read } from './clusters.ts'

const oneWay = {
  'west->east.enabled': 'true',
  'emit.heartbeats.enabled': 'false',
  'east.offset.storage.partitions': '2'
}

describe('MirrorMaker', { concurrency: 3 }, () => {
  test('heartbeats that begin after the first search for topics are copied without waiting for the next', async () => {
    await using all = await clusters({
      'west->east.enabled': 'true',
      'east->west.emit.heartbeats.enabled': 'false',
      'refresh.topics.interval.seconds': '600'
    })
    const admin = all.east.admin()
    await all.west.producer().send('orders', { value: 'v' })
    await all.run()
    await eventually(async () => assert.ok((await admin.listTopics()).has('west.orders')))
    await eventually(async () => assert.ok((await read(all.east, 'heartbeats')).length > 1))
    await all.west.admin().createTopics(['heartbeats'])
    await eventually(async () => assert.ok((await admin.listTopics()).has('west.heartbeats')))
  })

  test('settings of a cluster reach its clients and its worker', async () => {
    await using all = await clusters({
      ...oneWay,
      'west.consumer.isolation.level': 'read_committed',
      'west.consumer.max.partition.fetch.bytes': '2000000',
      'east.producer.max.request.size': '2000000'
    })
    await all.west
      .admin()
      .createTopics([{ name: 'orders', numPartitions: 1, configs: { 'max.message.bytes': '2000000' } }])
    const aborting = all.west.producer({ 'transactional.id': 'shop' })
    await aborting.initTransactions()
    aborting.beginTransaction()
    await aborting.send('orders', { value: 'aborted' })
    await aborting.abortTransaction()
    await all.west.producer({ 'max.request.size': 2_000_000 }).send('orders', { value: 'x'.repeat(1_500_000) })
    await all.run()
    assert.equal((await all.east.consumer().partitionsFor('mm2-offsets.west.internal')).length, 2)
    await eventually(async () => assert.ok((await all.east.admin().listTopics()).has('west.orders')))
    await eventually(async () =>
      assert.deepEqual(
        (await read(all.east, 'west.orders')).map(({ length }) => length > 1e6),
        [true]
      )
    )
  })

  test('a flow that was disabled copies nothing after the restart', async () => {
    await using all = await clusters({ ...oneWay, 'emit.heartbeats.enabled': 'true' })
    await all.west.producer().send('orders', { value: 'before' })
    const first = await all.run()
    await eventually(async () => assert.equal((await read(all.east, 'west.orders')).length, 1))
    await first.stop()
    await all.west.producer().send('orders', { value: 'after' })
    const second = await all.run({ 'west->east.enabled': 'false', 'east->west.enabled': 'true' })
    const names = () => second.status().flatMap(({ route, connector }) => (route === 'west->east' ? [connector] : []))
    await eventually(() => assert.deepEqual(names(), ['MirrorHeartbeatConnector']))
    assert.equal((await read(all.east, 'west.orders')).length, 1)
  })

  test('readers and changed settings of a topic are copied without a search for topics', async () => {
    await using all = await clusters(
      {
        ...oneWay,
        topics: 'new\\-orders',
        'refresh.topics.enabled': 'false',
        'sync.topic.configs.interval.seconds': '1'
      },
      {
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS'
      }
    )
    const [west, east] = [all.west.admin(), all.east.admin()]
    await west.createTopics([{ name: 'new-orders', configs: { 'retention.bytes': '12345678' } }])
    const acl = { resourceType: 'TOPIC', resourceName: 'new-orders', principal: 'User:shop', operation: 'ALL' } as const
    await west.createAcls([
      acl,
      { ...acl, operation: 'WRITE' },
      { ...acl, permission: 'DENY' },
      { ...acl, resourceName: 'other' }
    ])
    await all.run()
    const acls = async () =>
      (await east.describeAcls()).map((one) => `${one.resourceName} ${one.permission} ${one.operation}`).sort()
    await eventually(async () =>
      assert.deepEqual(await acls(), ['west.new-orders ALLOW READ', 'west.new-orders DENY ALL'])
    )
    const retention = async () => {
      const [[, { entries }]] = await east.describeConfigs([{ type: 'TOPIC', name: 'west.new-orders' }])
      return entries.get('retention.bytes')?.value
    }
    // The ACLs may be there before the topic.
    assert.equal(await eventually(retention), '12345678')
    await west.incrementalAlterConfigs([
      { type: 'TOPIC', name: 'new-orders', ops: [{ name: 'retention.bytes', op: 'DELETE' }] }
    ])
    await eventually(async () => assert.equal(await retention(), '-1'))
  })

  test('the copy survives a topic that the target refuses, and a time without topics', async () => {
    await using all = await clusters(oneWay)
    await all.west.admin().createTopics(['x'.repeat(249)])
    await all.run()
    await eventually(() => assert.match(all.warnings.join(), /west\.x+ cannot be created/))
    await all.west.producer().send('orders', { value: 'later' })
    await eventually(async () => assert.equal((await read(all.east, 'west.orders')).length, 1))
  })

  test('a checkpoint does not fall behind that of an earlier run, and foreign records are skipped', async () => {
    await using all = await clusters(oneWay)
    const topic = 'west.checkpoints.internal'
    const producer = all.west.producer()
    await producer.sendBatch(
      'orders',
      Array.from({ length: 30 }, () => ({ value: 'v', partition: 0 }))
    )
    await producer.send('mm2-offset-syncs.east.internal', { key: 'k', value: 'v', partition: 0 })
    const earlier = {
      group: 'slow',
      topic: 'west.orders',
      partition: 0,
      upstreamOffset: 20,
      downstreamOffset: 20,
      metadata: ''
    }
    await all.east.producer().send(topic, { ...formatCheckpoint(earlier), partition: 0 })
    const commit = (group: string, offset: number) =>
      all.west.admin().alterConsumerGroupOffsets(group, [{ topic: 'orders', partition: 0, offset }])
    await commit('slow', 20)
    await commit('fast', 30)
    await all.run()
    const consumer = all.east.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign([{ topic, partition: 0 }])
    const seen: string[] = []
    const reach = (wanted: string) =>
      eventually(async () => {
        for (const { rawKey, rawValue } of await consumer.poll({ timeoutMs: 100 })) {
          const { group, downstreamOffset } = parseCheckpoint({ key: rawKey as Buffer, value: rawValue as Buffer })
          seen.push(`${group} ${downstreamOffset}`)
        }
        assert.ok(seen.includes(wanted), seen.join())
      })
    await reach('fast 30')
    await commit('slow', 0)
    await reach('slow 0')
    assert.deepEqual(
      seen.filter((line) => line.startsWith('slow')),
      ['slow 20', 'slow 0']
    )
  })

  test('groups are translated again after failed requests', async () => {
    await using all = await clusters({
      ...oneWay,
      'sync.group.offsets.enabled': 'true',
      'sync.group.offsets.interval.seconds': '1'
    })
    await all.west.producer().send('orders', { value: 'v', partition: 0 })
    await all.west.admin().alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
    all.brokers.west.brokers[0].inject('ListGroups', { error: 'UNKNOWN_SERVER_ERROR', times: 2 })
    await all.run()
    const east = all.east.admin()
    await eventually(async () =>
      assert.equal(
        (await east.listConsumerGroupOffsets(['billing'])).get('billing')?.offsets.get('west.orders-0')?.offset,
        1
      )
    )
    assert.match(all.warnings.join(), /refresh\.groups failed/)
  })

  test('tasks that start during an outage of the source wait for it', async () => {
    await using all = await clusters({
      ...oneWay,
      'west.admin.request.timeout.ms': '5000',
      'west.admin.default.api.timeout.ms': '5000'
    })
    await all.west.producer().send('orders', { value: 'v', partition: 0 })
    await all.west.admin().alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
    const [broker] = all.brokers.west.brokers
    broker.pause()
    await all.run()
    for (const task of ['Source', 'Checkpoint'])
      await eventually(() => assert.match(all.warnings.join(), new RegExp(`${task}Connector-0: startup failed`)))
    broker.resume()
    await eventually(async () => assert.ok((await read(all.east, 'west.checkpoints.internal')).length > 0))
  })

  test('the status has the lag of topics, and the reason for it', async () => {
    await using all = await clusters({ ...oneWay, 'admin.timeout.ms': '60000', 'producer.max.request.size': '1000' })
    const status = () => statusOfFlow(createNodeWorld({ logger: quiet }), parseRoutes(all.properties)[0].settings)
    const lagging = (lag: number) => [{ topic: 'orders', copy: 'west.orders', lag }]
    await all.west.producer().send('orders', { value: 'small' })
    assert.match((await status()).problems.join(), /no process.*west\.orders does not exist/)
    await all.run()
    await eventually(async () =>
      assert.deepEqual(await status(), { flow: 'west->east', topics: lagging(0), problems: [] })
    )
    await all.west.producer().send('orders', { value: 'x'.repeat(2000) })
    await eventually(async () =>
      assert.match((await status()).problems.join(), /MirrorSourceConnector-0 has failed.*max\.request\.size/)
    )
    assert.deepEqual((await status()).topics, lagging(1))
  })

  test('a topic that returns is copied from its start, and records that were deleted too early are reported', async () => {
    await using all = await clusters(oneWay, { 'auto.create.topics.enable': 'false' })
    const admin = all.west.admin()
    const send = (...values: string[]) =>
      all.west.producer().sendBatch(
        'orders',
        values.map((value) => ({ value }))
      )
    const holds = (count: number) =>
      eventually(async () => assert.equal((await read(all.east, 'west.orders')).length, count))
    await admin.createTopics(['orders'])
    await all.east.admin().createTopics(['west.orders'])
    await send('old')
    const first = await all.run()
    await holds(1)
    await admin.deleteTopics(['orders'])
    await eventually(() => assert.match(all.notes.join(), /copies 0 partitions/))
    await admin.createTopics(['orders'])
    await send('a', 'b')
    await holds(3)
    await first.stop()
    await send('lost', 'kept')
    await admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 3 }])
    await all.run()
    await holds(4)
    assert.match(all.warnings.join(), /offsets 2 to 2 of orders-0 were deleted before they were copied/)
  })

  test('wrong settings are refused at startup', async () => {
    await using all = await clusters(oneWay)
    const wrong = {
      topics: '(',
      'topic.filter.class': 'com.example.Filter',
      'sync.group.offsets.enabled': 'yes',
      'offset.lag.max': 'few'
    }
    for (const [name, value] of Object.entries(wrong))
      await assert.rejects(all.run({ [name]: value }), new RegExp(`configuration ${name}:`))
  })
})
