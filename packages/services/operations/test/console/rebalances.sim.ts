// The causes of rebalances, also from a log whose beginning is compacted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readRebalances } from '@odradek/operations'
import { encodeBatch, exactCodec } from '@odradek/protocol'
import { clientsOf } from '@odradek/server/console'
import { withCluster } from '@odradek/testkit/cluster'
import type { NewRecord } from '../support/shop.ts'

const OFFSETS = '__consumer_offsets'

function record(name: string, key: object, value: object | null): NewRecord {
  const keys = exactCodec(`${name}Key`)
  return {
    key: Buffer.concat([Buffer.of(0, Number(keys.apiKey)), keys.encode(key, 0)]),
    value: value && Buffer.concat([Buffer.of(0, 0), exactCodec(`${name}Value`).encode(value, 0)])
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

/** Returns the epochs and causes in a log of the coordinator that has these records. */
async function read(records: NewRecord[], { isLeaderSilent = false } = {}): Promise<string[]> {
  let lines: string[] = []
  await withCluster({ topics: { [OFFSETS]: 1 } }, async (cluster) => {
    const [log] = cluster.servers.get(1)?.replicas.partitions() ?? []
    const all = records.map(({ key, value }) => ({ key, value }))
    log.append(encodeBatch({ records: all, timestamp: cluster.sim.startMs }), {
      origin: 'coordinator',
      now: cluster.sim.startMs
    })
    await cluster.sleep(100)
    if (isLeaderSilent) cluster.inject('Fetch', { delayMs: 3_600_000 })

    const { world } = cluster.machine('operator')
    const clients = clientsOf(cluster.connect(world), {}, world)
    const { rebalances, isPartial = false } = await readRebalances(clients, 'g', new AbortController().signal)
    assert.equal(isPartial, isLeaderSilent)
    lines = rebalances.map((one) => `${one.epoch} ${one.causes.join('; ').split(':')[0]}`).reverse()
  })
  return lines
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
  assert.equal(found.length, 200)
  assert.match(found[0], /^2 /)
  assert.deepEqual(await read(records, { isLeaderSilent: true }), [])
})
