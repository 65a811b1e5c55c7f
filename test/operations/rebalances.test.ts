// The causes of rebalances, also from a log whose beginning is compacted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readRebalances } from '@odradek/operations'
import { exactCodec } from '@odradek/protocol'
import { FakeCluster, type FakeRecord } from './fake/cluster.ts'

function record(name: string, key: object, value: object | null): FakeRecord {
  const keys = exactCodec(`${name}Key`)
  return {
    key: Buffer.concat([Buffer.of(0, Number(keys.apiKey)), keys.encode(key as never, 0)]),
    value: value && Buffer.concat([Buffer.of(0, 0), exactCodec(`${name}Value`).encode(value as never, 0)])
  }
}

const epoch = (number: number | null, groupId = 'g') =>
  record('ConsumerGroupMetadata', { groupId }, number === null ? null : { epoch: number })
const member = (memberId: string, more: object | null = {}) =>
  record(
    'ConsumerGroupMemberMetadata',
    { groupId: 'g', memberId },
    more && { clientId: memberId, clientHost: 'h', instanceId: null, ...more }
  )
const generation = (number: number, ...ids: string[]) =>
  record(
    'GroupMetadata',
    { group: 'g' },
    {
      protocolType: 'consumer',
      generation: number,
      members: ids.map((memberId) => ({ memberId, clientId: memberId, clientHost: 'h', subscription: Buffer.of(255) }))
    }
  )

async function read(records: FakeRecord[], refusals: FakeCluster['refusals'] = {}): Promise<string[]> {
  const cluster = Object.assign(new FakeCluster(), { refusals })
  cluster.add('__consumer_offsets', [1], { start: 1, records: [epoch(99), ...records] })
  const { rebalances } = await readRebalances(cluster.clients, 'g', new AbortController().signal)
  assert.equal(cluster.consumers.size, 0)
  return rebalances.map((one) => `${one.epoch} ${one.causes.join('; ').split(':')[0]}`).reverse()
}

test('each epoch has the changes since the one before, without restarts of static members and other groups', async () => {
  const own = { instanceId: 'i' }
  const records = [
    [member('a'), member('s', own), epoch(2), epoch(2), epoch(7, 'gg')],
    [member('s', null), member('t', own), member('a', { subscribedTopicNames: ['x'] }), epoch(3)],
    [member('b'), member('b', null), member('a', null), epoch(4)]
  ]
  assert.deepEqual(await read(records.flat()), [
    '2 a@h joined; s@h joined',
    '3 a@h subscribed to x',
    '4 a@h left or timed out'
  ])
  assert.deepEqual(await read([epoch(0), member('a'), epoch(1), epoch(null), member('b'), epoch(1)]), [
    '1 a@h joined',
    '1 b@h joined'
  ])
})

test('a compacted log gives no cause that it cannot know, and a garbled subscription does no harm', async () => {
  assert.deepEqual(await read([member('a'), epoch(8), member('b'), member('c', null), epoch(9)]), [
    '8 Unknown',
    '9 b@h joined or changed its subscription; c left or timed out'
  ])
  assert.deepEqual(await read([generation(8, 'a'), generation(9, 'b')]), [
    '8 Unknown',
    '9 a@h left or timed out; b@h joined'
  ])
})

test('the last 200 rebalances are kept, and the read ends although its leader is silent', async () => {
  const records = Array.from({ length: 201 }, (_, at) => epoch(at + 1))
  const found = await read(records)
  assert.deepEqual([found.length, found[0][0]], [200, '2'])
  assert.deepEqual(await read(records, { 'fetch __consumer_offsets-0': 'REQUEST_TIMED_OUT' }), [])
})
