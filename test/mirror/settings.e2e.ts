// MirrorMaker on real sockets. settings.sim.ts of its package has more scenarios, in virtual time.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { clusters, read } from './clusters.ts'

const oneWay = {
  'west->east.enabled': 'true',
  'emit.heartbeats.enabled': 'false',
  'east.offset.storage.partitions': '2'
}

describe('MirrorMaker', { concurrency: 3 }, () => {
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
})
