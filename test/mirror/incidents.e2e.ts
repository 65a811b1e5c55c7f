// MirrorMaker with records that are deleted or refused, and a source that is lost.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { parseRoutes, statusOfFlow } from '@odradek/mirror'
import { createNodeWorld } from '@odradek/world/node'
import { eventually } from '../connect/worker.ts'
import { clusters, quiet, read } from './clusters.ts'

async function flow(settings: Record<string, string> = {}) {
  const oneWay = { 'west->east.enabled': 'true', 'emit.heartbeats.enabled': 'false', 'offset.storage.partitions': '1' }
  const all = await clusters({ ...oneWay, ...settings }, { 'auto.create.topics.enable': 'false' })
  await all.west.admin().createTopics(['orders', 'other'])
  const producer = all.west.producer()
  return {
    ...all,
    send: (topic: string, ...values: string[]) =>
      producer.sendBatch(
        topic,
        values.map((value) => ({ value }))
      ),
    holds: (topic: string, ...values: string[]) =>
      eventually(async () =>
        assert.deepEqual(
          (await read(all.east, `west.${topic}`)).map((line) => line.split(' ')[2]),
          values
        )
      ),
    async problems(more: Record<string, string> = {}) {
      const [route] = parseRoutes({ ...all.properties, ...more })
      return (await statusOfFlow(createNodeWorld({ logger: quiet }), route.settings)).problems.join()
    }
  }
}

const AHEAD = 'message.timestamp.after.max.ms'
const set = (topic: string, name: string, value: string) => [
  { type: 'TOPIC' as const, name: topic, ops: [{ name, value }] }
]

describe('MirrorMaker', { concurrency: 3 }, () => {
  test('reports records that are deleted while it runs, until the gap is accepted', async () => {
    await using all = await flow({ 'west.consumer.isolation.level': 'read_committed' })
    await all.send('orders', 'a')
    await all.run()
    await all.holds('orders', 'a')
    // An open transaction keeps the records from the mirror.
    await all.west.producer({ transactionalId: 'slow' }).transaction(async (transaction) => {
      await transaction.send('orders', { value: 'lost' })
      await all.send('orders', 'lost', 'b')
      await all.west.admin().deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 3 }])
    })
    await all.holds('orders', 'a', 'b')
    const gap = /offsets 1 to 2 of orders-0 were deleted/
    await eventually(async () => assert.match(await all.problems(), gap))
    assert.match(all.warnings.join(), gap)
    const [, name, value] = /(\S+)=(\d+)/.exec(await all.problems()) ?? []
    assert.equal(await all.problems({ [name]: value }), '')
  })

  for (const support of ['disabled', 'enabled'])
    test(`copies other topics while a record is refused, and that record later (exactly-once is ${support})`, async () => {
      await using all = await flow({
        'east.exactly.once.source.support': support,
        'west.consumer.isolation.level': 'read_committed',
        'config.properties.exclude': AHEAD
      })
      await all.west.admin().incrementalAlterConfigs(set('orders', AHEAD, '86400000'))
      const records = [{ value: 'a' }, { value: 'b', timestamp: Date.now() + 10_800_000 }, { value: 'c' }]
      await eventually(() => all.west.producer().sendBatch('orders', records))
      await all.send('other', '1')
      const first = await all.run()
      await eventually(async () => assert.match(await all.problems(), /^orders-0 waits at offset 1, .*timestamp/i))
      await all.send('orders', 'd')
      await all.send('other', '2')
      await Promise.all([all.holds('orders', 'a'), all.holds('other', '1', '2')])
      await first.stop()
      all.warnings.length = 0
      await all.run()
      await eventually(() => assert.match(all.warnings.join(), /orders-0 waits at offset 1/))
      await all.east.admin().incrementalAlterConfigs(set('west.orders', AHEAD, '86400000'))
      await all.holds('orders', 'a', 'b', 'c', 'd')
      await all.holds('other', '1', '2')
      await eventually(async () => assert.equal(await all.problems(), ''))
    })

  for (const isRestarted of [false, true])
    test(`applies the last checkpoint when the source is lost ${isRestarted ? 'before it starts' : 'while it runs'}`, async () => {
      await using all = await flow({
        'sync.group.offsets.enabled': String(!isRestarted),
        'sync.group.offsets.interval.seconds': '600',
        'task.shutdown.graceful.timeout.ms': '100',
        'admin.timeout.ms': '8000'
      })
      await all.send('orders', 'a', 'b')
      const first = await all.run()
      for (const [at, group] of ['early', 'billing'].entries()) {
        await all.west.admin().alterConsumerGroupOffsets(group, [{ topic: 'orders', partition: 0, offset: 1 }])
        await eventually(async () => assert.ok((await read(all.east, 'west.checkpoints.internal')).length > at))
      }
      const unread = async () => (await read(all.east, 'west.orders', 'billing')).length
      assert.equal(await unread(), 2)
      if (isRestarted) await first.stop()
      await all.brokers.west.stop()
      if (isRestarted) await all.run({ 'sync.group.offsets.enabled': 'true' })
      await eventually(async () => assert.equal(await unread(), 1))
    })
})
