// A subscription that changes while the JoinGroup request of a classic member is waiting.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiKey, type JoinGroupRequest, type SyncGroupRequest } from '@odradek/protocol'
import { reading } from '../../support/reading.ts'

test('a member joins again with topics that it subscribed to during its join', async () => {
  const { fake, consumer } = await reading(0, { groupProtocol: 'classic', enableAutoCommit: false })
  const { sim, handlers } = fake
  fake.topics.set('b', { topicId: 'AAAAAAAAQACAAAAAAAAAAg', partitions: [{ leader: 1, epoch: 1 }] })
  handlers.set(ApiKey.JOIN_GROUP, ({ body }) => {
    const [{ name: protocolName, metadata }] = (body as JoinGroupRequest).protocols
    return { generationId: 1, protocolName, leader: 'm', memberId: 'm', members: [{ memberId: 'm', metadata }] }
  })
  handlers.set(ApiKey.SYNC_GROUP, ({ body }) => ({ assignment: (body as SyncGroupRequest).assignments[0].assignment }))
  for (const api of [ApiKey.HEARTBEAT, ApiKey.LEAVE_GROUP]) handlers.set(api, () => ({}))
  handlers.set(ApiKey.LIST_OFFSETS, () => ({
    topics: ['a', 'b'].map((name) => ({ name, partitions: [{ offset: 0 }] }))
  }))
  handlers.set(ApiKey.FETCH, () => ({}))
  fake.delayMs = ({ apiKey }) => (apiKey === ApiKey.JOIN_GROUP ? 3_000 : 0)
  await sim.complete(consumer.unsubscribe())
  consumer.subscribe('a')
  await sim.complete(consumer.poll(1_000))
  assert.equal(fake.count(ApiKey.JOIN_GROUP), 1)
  consumer.subscribe('b')
  await sim.complete(consumer.poll(10_000))
  assert.deepEqual(consumer.assignment(), [{ topic: 'b', partition: 0 }])
  await sim.complete(consumer.close())
})
