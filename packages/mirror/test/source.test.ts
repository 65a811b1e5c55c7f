// What MirrorSourceConnector copies, and where it continues, between clusters whose clients are plain objects.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type ConnectObject, readFrom } from '@odradek/connect'
import { Pair } from '../src/pair.ts'
import { mirrorSource } from '../src/source.ts'
import { outcomes, topics, world } from './pairs.ts'

const TOPIC_ID = 'AAAAAAAAQACAAAAAAAAAAQ'
const EARLIER_ID = 'BBBBBBBBQBCBBBBBBBBBBQ'
const SETTINGS = {
  'source.cluster.alias': 'west',
  'source.cluster.bootstrap.servers': '127.0.0.1:1',
  'target.cluster.bootstrap.servers': '127.0.0.1:1',
  topics: 'a',
  'emit.offset-syncs.enabled': 'false',
  'sync.topic.configs.enabled': 'false',
  'sync.topic.acls.enabled': 'false'
}
const source = mirrorSource(world, '1')
const key = Buffer.from('key')

/** The first copy from a partition with four tombstones. */
async function firstCopy(t: TestContext, stored?: ConnectObject, consumer: object = {}) {
  const headers = [{ key: 'trace', value: key }]
  const record = { topic: 'a', topicId: TOPIC_ID, partition: 0, timestamp: 7, rawKey: key, rawValue: null, headers }
  let position = 0
  t.mock.method(Pair.prototype, 'admin', () => ({
    listTopics: topics('a', 'west.a'),
    describeTopics: ([name]: string[]) => outcomes({ [name]: { topicId: TOPIC_ID, partitions: [{}] } })
  }))
  t.mock.method(Pair.prototype, 'consumer', () => ({
    assign() {},
    seek: (_: unknown, offset: number) => (position = offset),
    seekToBeginning: () => (position = 0),
    beginningOffsets: async () => new Map([['a-0', 0]]),
    endOffsets: async () => new Map([['a-0', 4]]),
    poll: async () => [{ ...record, offset: position++ }],
    ...consumer
  }))
  const offsets = stored && [{ partition: { cluster: 'west', partition: 0, topic: 'a' }, offset: stored }]
  // Each look at the clock takes a second, so that the connector does not wait for deliveries when it ends.
  let nowMs = 0
  const clock = { now: () => nowMs, monotonicMs: () => (nowMs += 1000) }
  const [copy] = await readFrom(mirrorSource({ ...world, clock }, '1'), SETTINGS, { records: 1, offsets })
  return copy
}

test('a copy has the partition, time, key and headers of its record, and a tombstone stays one', async (t) => {
  const { topic, topicPartition, timestamp, key: copiedKey, value, headers } = await firstCopy(t)
  assert.deepEqual(
    [topic, topicPartition, timestamp, copiedKey, value, headers],
    ['west.a', 0, 7, key, null, [{ name: 'trace', schema: null, value: key }]]
  )
})

test('a restart continues with the record after the stored offset', async (t) => {
  assert.deepEqual((await firstCopy(t, { offset: 1, topicId: TOPIC_ID })).offset, { offset: 2, topicId: TOPIC_ID })
})

test('a topic that was created again is copied from its start', async (t) => {
  assert.deepEqual((await firstCopy(t, { offset: 1, topicId: EARLIER_ID })).offset, { offset: 0, topicId: TOPIC_ID })
})

test('copying is exactly once only when aborted records are not read', () => {
  const isExactlyOnce = (level: string) => source.isExactlyOnce?.({ 'source.consumer.isolation.level': level })
  assert.deepEqual(['read_committed', 'read_uncommitted'].map(isExactlyOnce), [true, false])
})

test('a stored position holds when the ends of its log are unknown, and a failure closes the clients', async (t) => {
  const fail = async () => assert.fail('away')
  assert.equal((await firstCopy(t, { offset: 1 }, { endOffsets: fail })).offset.offset, 2)
  t.mock.restoreAll()
  const close = t.mock.method(Pair.prototype, 'close')
  await assert.rejects(firstCopy(t, undefined, { poll: fail }), /away/)
  assert.equal(close.mock.callCount(), 1)
})

test('an altered offset needs its whole partition and a number that is not negative', () => {
  const check = (change: ConnectObject, offset: ConnectObject | null) =>
    source.checkOffsets?.({}, [{ partition: { cluster: 'west', topic: 'a', partition: 0, ...change }, offset }])
  check({ topic: null }, null)
  for (const topicId of [null, TOPIC_ID]) check({}, { offset: 0, topicId })
  assert.throws(() => check({}, { offset: 0, topicId: 'a' }), /topicId/)
  for (const name of ['cluster', 'topic', 'partition'])
    assert.throws(() => check({ [name]: null }, { offset: 0 }), /source partition/)
  for (const offset of [-1, '1', null]) assert.throws(() => check({}, { offset }), /source offset/)
})
