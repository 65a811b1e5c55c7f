// A member warns only of what has happened, and only if it lasts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'

const topics = { orders: 1 }

test('a slow first join does not blame another member', () =>
  withCluster({ topics, settings: { 'group.initial.rebalance.delay.ms': '10000' } }, async (cluster) => {
    const { world, warnings } = cluster.machine('service')
    const consumer = cluster.connect(world).consumer({ groupId: 'g', groupProtocol: 'classic' })
    consumer.subscribe('orders')
    while (consumer.assignment().length === 0) await consumer.poll(1000)
    assert.deepEqual(warnings, [])
  }))

test('automatic commits that keep failing are logged once', () =>
  withCluster({ topics }, async (cluster) => {
    const { world, warnings } = cluster.machine('service')
    await cluster.kafka.producer().send('orders', { value: 'v' })
    cluster.inject('OffsetCommit', { error: 'COORDINATOR_LOAD_IN_PROGRESS', times: 1000 })
    void cluster
      .connect(world)
      .consumer({ groupId: 'g', autoOffsetReset: 'earliest' })
      .run('orders', () => {})

    await cluster.sleep(7000)
    assert.equal(warnings.length, 0)
    await cluster.until(() => warnings.length > 0, 12_000)
    await cluster.sleep(60_000)
    assert.deepEqual(warnings, ['The automatic commit failed'])
  }))
