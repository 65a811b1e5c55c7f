// Calls about items on different brokers: each reaches its own broker with its own values, and only a failed one is
// repeated.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Admin } from '../../src/index.ts'
import { A0, A1, BACKOFF_MS, refusal, ScriptedBrokers, watch } from '../support/scripted-brokers.ts'

const ITEMS = [A0, A1, { topic: 'b', partition: 0 }]

for (const [api, field, call] of [
  [
    'DeleteRecords',
    'offset',
    (admin) => admin.deleteRecords(ITEMS.map((each, at) => ({ ...each, beforeOffset: 5 + at })))
  ],
  [
    'ListOffsets',
    'timestamp',
    (admin) => admin.listOffsets(ITEMS.map((each, at) => ({ ...each, spec: { timestamp: 5 + at } })))
  ]
] satisfies [string, string, (admin: Admin) => unknown][])
  test(`${api} goes to the leader of each partition, and follows the one that has moved`, async (t) => {
    const brokers = new ScriptedBrokers(t)
    Object.assign(brokers.topics, { a: { leaders: [1, 2] }, b: { leaders: [2] } })
    const seen: string[] = []
    brokers.handlers[api] = (
      { topics }: { topics: { name: string; partitions: Record<string, number>[] }[] },
      nodeId
    ) => {
      brokers.topics.b.leaders = [1]
      const respond = (name: string, each: Record<string, number>) => {
        seen.push(`${name}-${each.partitionIndex}@${each[field]} to ${nodeId}`)
        return {
          ...each,
          ...refusal(brokers.topics[name].leaders[each.partitionIndex] === nodeId ? 'NONE' : 'NOT_LEADER_OR_FOLLOWER')
        }
      }
      return {
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map((each) => respond(name, each))
        }))
      }
    }
    const result = watch<unknown>(call(brokers.kafka().admin()))
    await brokers.advance(BACKOFF_MS)
    assert.equal(result.state, 'done')
    assert.deepEqual(seen, ['a-0@5 to 1', 'a-1@6 to 2', 'b-0@7 to 2', 'b-0@7 to 1'])
  })

test('each transactional id is fenced at its own coordinator, and only once', async (t) => {
  const brokers = new ScriptedBrokers(t)
  const owners: Record<string, number> = { x: 1, y: 2, z: 2 }
  const fenced: string[] = []
  brokers.handlers.FindCoordinator = ({ coordinatorKeys }: { coordinatorKeys: string[] }) => ({
    coordinators: coordinatorKeys.map((key) => ({ key, nodeId: owners[key], host: `b${owners[key]}`, port: 9092 }))
  })
  brokers.handlers.InitProducerId = ({ transactionalId }, nodeId) => {
    owners.z = 1
    return owners[transactionalId] === nodeId
      ? { producerId: fenced.push(transactionalId) }
      : refusal('NOT_COORDINATOR')
  }
  const result = watch(brokers.kafka().admin().fenceProducers(['x', 'y', 'z']))
  await brokers.advance(BACKOFF_MS)
  assert.deepEqual(
    [fenced, result.value?.get('y')?.producerId, brokers.count('InitProducerId')],
    [['x', 'y', 'z'], 2, 4]
  )
})

test('each group is asked for its own partitions', async (t) => {
  const brokers = new ScriptedBrokers(t)
  watch(
    brokers
      .kafka()
      .admin()
      .listConsumerGroupOffsets(['g', { groupId: 'h', topicPartitions: ITEMS }])
  )
  await brokers.advance(0)
  assert.deepEqual(brokers.last('OffsetFetch').groups, [
    { groupId: 'g', topics: null },
    {
      groupId: 'h',
      topics: [
        { name: 'a', partitionIndexes: [0, 1] },
        { name: 'b', partitionIndexes: [0] }
      ]
    }
  ])
})
