// What MirrorSourceConnector copies and where it continues, while topics vanish and return, and records are deleted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectObject } from '@odradek/connect'
import { parseOffsetSync } from '../src/formats.ts'
import { mirrorSource } from '../src/source.ts'
import { EXACTLY_ONCE, type Flow, OFFSETS, OFTEN, offsetKey, SYNCS, scenario, TIMESTAMP } from './flow.ts'
import { world } from './pairs.ts'

const OTHER_ID = 'BBBBBBBBQBCBBBBBBBBBBQ'

/** The published pairs of offsets of a partition, as `upstream>downstream`. */
async function readSyncs({ west }: Flow, topic: string, partition = 0): Promise<string[]> {
  return (await west.read(SYNCS))
    .map(({ rawKey, rawValue }) => parseOffsetSync({ key: rawKey ?? assert.fail(), value: rawValue ?? assert.fail() }))
    .filter((sync) => sync.topic === topic && sync.partition === partition)
    .map(({ upstreamOffset, downstreamOffset }) => `${upstreamOffset}>${downstreamOffset}`)
}

const deleteRecords = ({ west }: Flow, topic: string, beforeOffset: number, partition = 0) =>
  west.admin.deleteRecords([{ topic, partition, beforeOffset }])

scenario('a copy has the partition, time, key and headers of its record, and a tombstone stays one', async (flow) => {
  await flow.createTopic('a', '', 2)
  await flow.west.kafka.producer().send('a', { partition: 1, key: 'k', value: null, timestamp: 0, headers: { x: 'y' } })
  await flow.start()

  await flow.expectCopy('a', 'null')
  const [copy] = await flow.east.read('west.a')
  const { partition, timestamp, rawKey, rawValue } = copy
  assert.deepEqual(
    { partition, timestamp, rawKey, rawValue },
    { partition: 1, timestamp: 0, rawKey: Buffer.from('k'), rawValue: null }
  )
  assert.equal(String(copy.header('x')), 'y')
})

scenario('a stored position is followed, unless its record shows that the topic is another', async (flow) => {
  const same = { timestamp: TIMESTAMP }
  const other = { timestamp: TIMESTAMP + 1 }
  const topics = {
    'without-id': { stored: { offset: 1 }, copy: 'c' },
    'beyond-the-end': { stored: { offset: 3 }, copy: 'abc' },
    'same-time': { stored: { offset: 1, timestampAt: 1, ...same }, copy: 'c' },
    'other-time': { stored: { offset: 1, timestampAt: 1, ...other }, copy: 'abc' },
    'time-of-another-offset': { stored: { offset: 1, timestampAt: 0, ...other }, copy: 'c' },
    'time-of-a-deleted-record': { stored: { offset: 0, timestampAt: 0, ...other }, copy: 'bc' },
    'unreadable-id': { stored: { offset: 0, topicId: 'unreadable' }, copy: 'bc' },
    'other-id': { stored: { offset: 1, topicId: OTHER_ID }, copy: 'abc' }
  }
  for (const [topic, { stored }] of Object.entries(topics)) {
    await flow.createTopic(topic, 'abc')
    await flow.storeOffset(offsetKey(topic), stored)
  }
  await deleteRecords(flow, 'time-of-a-deleted-record', 1)
  await flow.start()

  for (const [topic, { copy }] of Object.entries(topics)) await flow.expectCopy(topic, copy)
  assert.match(flow.warnings(/ends before/).join('\n'), /^.*beyond-the-end.*$/)
  assert.deepEqual(flow.warnings(/were deleted/), [])
})

scenario(
  "Java's position gets the id of its topic without a new record, so that a new topic is noticed",
  async (flow) => {
    const topicId = await flow.createTopic('a', 'ab')
    await flow.storeOffset(offsetKey('a'), { offset: 1 })
    const first = await flow.start()
    await flow.east.until(async () => (await flow.east.values(OFFSETS)).length === 2)
    assert.deepEqual(JSON.parse((await flow.east.values(OFFSETS))[1]), { offset: 1, topicId })
    await first.stop()

    await flow.createTopic('a', 'cde')
    await flow.start()
    await flow.expectCopy('a', 'cde')
  }
)

for (const [mode, settings] of Object.entries({ 'at least once': {}, 'exactly once': EXACTLY_ONCE })) {
  scenario(`a topic that was replaced during a stop is copied from its start, ${mode}`, async (flow) => {
    await flow.createTopic('a', 'ab')
    const first = await flow.start(settings)
    await flow.expectCopy('a', 'ab')
    await first.stop()

    await flow.createTopic('a', 'cde')
    assert.equal((await flow.status()).topics[0].lag, 3)
    const second = await flow.start({ ...settings, 'west.consumer.auto.offset.reset': 'latest' })
    await flow.expectCopy('a', 'abcde')
    assert.equal(flow.warnings(/a-0 belongs to a new topic/).length, 1)
    await second.stop()

    await flow.send('a', 'f')
    await flow.start(settings)
    await flow.expectCopy('a', 'abcdef')
  })
}

scenario(
  'a topic that is replaced after the search and before the first fetch is copied from its start',
  async (flow) => {
    const topicId = await flow.createTopic('a', 'ab')
    await flow.storeOffset(offsetKey('a'), { offset: 1, topicId })

    void flow.west.before('Fetch', () => flow.createTopic('a', 'cde'))
    await flow.start()
    await flow.expectCopy('a', 'cde')
    assert.deepEqual(flow.warnings(/were deleted/), [])
  }
)

scenario('a topic that is replaced between two searches is copied from its start, alongside another', async (flow) => {
  await flow.createTopic('a', 'ab')
  await flow.createTopic('b', 'x')
  await flow.start({ 'west.consumer.auto.offset.reset': 'latest' })
  await flow.west.sleep(2000)
  const before = (await flow.east.values('west.a')).join('')

  // One poll gets the news of both topics.
  const outage = flow.west.cutOff('mirror')
  await flow.createTopic('a', 'cdefg')
  await flow.west.kafka.producer().send('b', { key: 'k', value: null })
  outage[Symbol.dispose]()

  await flow.expectCopy('a', `${before}cdefg`)
  assert.equal((await flow.east.read('west.b')).at(-1)?.rawValue, null)
  assert.deepEqual(flow.warnings(/were deleted/), [])
})

scenario('a stored position holds when the ends of its log are unknown', async (flow) => {
  await flow.createTopic('a', 'abc')
  await flow.storeOffset(offsetKey('a'), { offset: 1 })
  flow.west.inject('ListOffsets', { error: 'LEADER_NOT_AVAILABLE' })

  await flow.start()
  await flow.expectCopy('a', 'c')
  assert.equal(flow.warnings(/positions were not checked/).length, 1)
})

scenario('a search keeps the positions of known topics, and follows topics that come and go', async (flow) => {
  await flow.createTopic('a', 'ab')
  await flow.start(OFTEN)
  await flow.createTopic('b', 'x')
  await flow.expectCopy('b', 'x')

  await flow.west.admin.deleteTopics(['a', 'b'])
  await flow.west.sleep(3000)
  await flow.createTopic('a', 'cde')
  await flow.expectCopy('a', 'abcde')
})

scenario(
  'records that are deleted before they are copied are reported once, until the gap is accepted',
  async (flow) => {
    const committed = { 'west.consumer.isolation.level': 'read_committed' }
    await flow.createTopic('a', 'a', 2)
    const first = await flow.start(committed)
    await flow.expectCopy('a', 'a')

    // An open transaction keeps the records from the mirror.
    await flow.west.kafka.producer({ transactionalId: 'slow' }).transaction(async (transaction) => {
      await transaction.send('a', { value: 'x', partition: 0 })
      await flow.send('a', 'yb')
      await deleteRecords(flow, 'a', 3)
    })
    await flow.expectCopy('a', 'ab')
    await first.stop()
    await flow.start(committed)
    await flow.send('a', 'c', 1)
    await flow.expectCopy('a', 'abc')

    assert.equal(flow.warnings(/were deleted/).length, 1)
    const problems = await flow.problems()
    assert.match(problems, /offsets 1 to 2 of a-0 were deleted/)
    const [, name, value] = /(\S+)=(\d+)/.exec(problems) ?? []
    assert.equal(await flow.problems({ [name]: value }), '')
  }
)

scenario('a gap begins after the last copied record, and a quiet partition does not report it again', async (flow) => {
  for (const topic of ['whole', 'gap']) {
    await flow.createTopic(topic, 'abc')
    await flow.storeOffset(offsetKey(topic), { offset: 1, timestampAt: 1, timestamp: TIMESTAMP })
  }
  void flow.west.before('Fetch', () => Promise.all([deleteRecords(flow, 'whole', 2), deleteRecords(flow, 'gap', 3)]))
  const first = await flow.start()
  await flow.expectCopy('whole', 'c')
  await flow.west.sleep(2000)
  await first.stop()
  await flow.start()
  await flow.west.sleep(2000)

  assert.match(flow.warnings(/were deleted/).join('\n'), /^.*offsets 2 to 2 of gap-0.*$/)
})

scenario(
  'the last offset of each partition is published, including after a lost pair and for a new topic',
  async (flow) => {
    await flow.createTopic('a', 'abc', 2)
    await flow.send('a', 'de', 1)
    await flow.start()
    await flow.expectCopy('a', 'abcde')
    await flow.west.sleep(1500)
    assert.deepEqual(await readSyncs(flow, 'a', 0), ['0>0', '2>2'])
    assert.deepEqual(await readSyncs(flow, 'a', 1), ['0>0', '1>1'])

    flow.west.inject('Produce', { error: 'INVALID_RECORD', times: 1 })
    await flow.createTopic('a', 'fghi', 2)
    await flow.west.until(async () => (await readSyncs(flow, 'a')).at(-1) === '3>6')
  }
)

scenario('the last offset of a quiet topic is published while another topic fills every poll', async (flow) => {
  await flow.createTopic('quiet', 'abc')
  await flow.createTopic('busy')
  await flow.start()
  for (let step = 0; step < 15; step++) {
    await flow.send('busy', 'x')
    await flow.west.sleep(250)
  }
  assert.deepEqual(await readSyncs(flow, 'quiet'), ['0>0', '2>2'])
})

scenario('a stop waits for the last deliveries, publishes their offsets, and closes all clients', async (flow) => {
  await flow.createTopic('a', 'a')
  const maker = await flow.start()
  await flow.expectCopy('a', 'a')

  const slow = flow.east.inject('Produce', { delayMs: 400 })
  await flow.send('a', 'bc')
  await flow.west.until(() => slow.count > 0)
  await maker.stop()

  assert.deepEqual(await readSyncs(flow, 'a'), ['0>0', '2>2'])
  assert.equal(await flow.machine.openConnections(), 0)
  assert.deepEqual(flow.machine.warnings, [])
})

scenario('several tasks copy each partition once, and work that is disabled is not done', async (flow) => {
  await flow.createTopic('a', 'a', 2)
  await flow.send('a', 'b', 1)
  await flow.createTopic('b', 'c')
  const alterations = flow.east.inject('IncrementalAlterConfigs', {})
  const aclReads = flow.west.inject('DescribeAcls', {})

  await flow.start({
    'tasks.max': '2',
    'emit.offset-syncs.enabled': 'false',
    'sync.topic.acls.enabled': 'false',
    'sync.topic.configs.interval.seconds': '-1'
  })
  await flow.expectCopy('a', 'ab')
  await flow.expectCopy('b', 'c')
  assert.equal(alterations.count + aclReads.count, 0)
  assert.ok(!(await flow.west.admin.listTopics()).has(SYNCS))
})

test('copying is exactly once only when aborted records are not read', () => {
  const isExactlyOnce = (level: string) =>
    mirrorSource(world, '1').isExactlyOnce?.({ 'source.consumer.isolation.level': level })
  assert.equal(isExactlyOnce('read_committed'), true)
  assert.equal(isExactlyOnce('read_uncommitted'), false)
})

test('an altered offset needs its whole partition and a number that is not negative', () => {
  const source = mirrorSource(world, '1')
  const check = (change: ConnectObject, offset: ConnectObject | null) =>
    source.checkOffsets?.({}, [{ partition: { cluster: 'west', topic: 'a', partition: 0, ...change }, offset }])
  check({ topic: null }, null)
  for (const topicId of [null, OTHER_ID]) check({}, { offset: 0, topicId })
  assert.throws(() => check({}, { offset: 0, topicId: 'a' }), /topicId/)
  for (const name of ['cluster', 'topic', 'partition']) {
    assert.throws(() => check({ [name]: null }, { offset: 0 }), /source partition/)
  }
  for (const offset of [-1, '1', null]) assert.throws(() => check({}, { offset }), /source offset/)
})
