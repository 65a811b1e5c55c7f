// A subscription that changes while the JoinGroup request of a classic member is waiting.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withReader } from '../../support/one-partition.ts'

test('a member joins again with topics that it subscribed to during its join', () =>
  withReader({ isAssigned: false, consumer: { groupProtocol: 'classic' } }, async ({ cluster, consumer }) => {
    await cluster.createTopics({ b: 1 })
    // The first request only gets the id of the member.
    const joins = cluster.inject('JoinGroup', { delayMs: 1_000, times: 2 })
    consumer.subscribe('a')
    await consumer.poll(1_500)
    assert.equal(joins.count, 2)

    consumer.subscribe('b')
    await consumer.poll(10_000)
    assert.deepEqual(consumer.assignment(), [{ topic: 'b', partition: 0 }])
  }))
