// MirrorSourceConnector while topics vanish and return, records are deleted or refused, and requests fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectObject } from '@odradek/connect'
import { assertFields } from '@odradek/testkit/assert-fields'
import { type KeyAndValue, parseOffsetSync } from '../src/formats.ts'
import { mirrorSource } from '../src/source.ts'
import { FakeClusters, FIRST_ID, fakeTopic, SECOND_ID } from './fake-clusters.ts'
import { failure } from './pairs.ts'

const AWAY = failure('AWAY', true)
const OFTEN = { 'refresh.topics.interval.seconds': '1' }

/** Removes the records so far: `a1` is a copy, `position1` an offset without a record, and `gap1` an incident. */
const take = ({ yielded }: FakeClusters): string =>
  yielded
    .splice(0)
    .map(
      ({ partition, offset, isOffsetOnly }) =>
        `${isOffsetOnly ? (partition.incident ?? 'position') : partition.topic}${offset.offset}`
    )
    .join(' ')

const syncs = (clusters: FakeClusters): string[] =>
  clusters
    .args<KeyAndValue & { headers: object }>('syncs.send', 1)
    .map((sent) => `${Object.values(parseOffsetSync(sent))} ${String(Object.values(sent.headers))[0]}`)

for (const [name, stored, start, expected] of [
  ['has no id', { offset: 1 }, 0, 'position1 a2'],
  ['has no id, at the end', { offset: 2 }, 0, 'position2'],
  ['has no id, beyond the end', { offset: 3 }, 0, 'a0 a1 a2'],
  ['has the time of its record', { offset: 1, timestampAt: 1, timestamp: 7 }, 1, 'a2'],
  ['has another time than its record', { offset: 1, timestampAt: 1, timestamp: 8 }, 0, 'a0 a1 a2'],
  ['has the time of another offset', { offset: 1, timestampAt: 0, timestamp: 8 }, 0, 'position1 a2'],
  ['has the time of a deleted record', { offset: 0, timestampAt: 0, timestamp: 8 }, 1, 'position0 a1 a2'],
  ['has a time, beyond the end', { offset: 3, timestampAt: 3, timestamp: 8 }, 0, 'a0 a1 a2'],
  ['is before deleted records', { offset: 0, topicId: FIRST_ID }, 2, 'gap1 position1 a2']
] as [string, ConnectObject, number, string][])
  test(`a stored offset that ${name} leads to ${expected}`, async (t) => {
    const clusters = new FakeClusters(t)
    clusters.west.set('a', { ...fakeTopic(3), start })
    clusters.offsets.set('a', stored)
    await clusters.run(mirrorSource)
    for (const { offset } of clusters.yielded) assert.equal(offset.from ?? offset.topicId, offset.kind ? 1 : FIRST_ID)
    assert.equal(take(clusters), expected)
    assert.equal(/ends before/.test(clusters.warnings.join()), stored.offset === 3)
  })

test('in a cluster without ids an offset has the time of its record, and a missing time stays missing', async (t) => {
  const clusters = new FakeClusters(t)
  clusters.west.set('a', { start: 0, topicId: undefined, records: [{}, { timestamp: -1 }] })
  clusters.offsets.set('a', { offset: 0, topicId: 'unreadable' })
  await clusters.run(mirrorSource)
  assert.deepEqual(
    clusters.yielded.map(({ offset, timestamp }) => [offset, timestamp]),
    [[{ offset: 1, timestamp: -1, timestampAt: 1 }, null]]
  )
})

test('a gap is reported once, also when the start of its log is unknown at first', async (t) => {
  const clusters = new FakeClusters(t)
  await clusters.run(mirrorSource)
  clusters.west.set('a', { ...fakeTopic(6), start: 6 })
  clusters.fail('west.consumer.beginningOffsets', AWAY, 2)
  await clusters.pass(4000)
  assert.equal(take(clusters), 'a0 a1 a2 gap5 position5')
})

test('a topic that is replaced between two searches is copied from its start, without a gap or a hold', async (t) => {
  const clusters = new FakeClusters(t)
  const resume = t.mock.fn()
  clusters.west.set('b', fakeTopic())
  await clusters.run(mirrorSource)
  clusters.refuse({ record: clusters.yielded[1], error: new Error('large'), resume })
  clusters.west.set('a', { ...fakeTopic(5, SECOND_ID), start: 2 })
  await clusters.pass(4000)
  assert.deepEqual(clusters.yielded[3].offset, { kind: 'refusal', offset: 1, reason: 'large', topicId: FIRST_ID })
  assert.deepEqual([clusters.yielded[4].offset.topicId, take(clusters)], [SECOND_ID, 'a0 a1 a2 refusal1 a2 a3 a4'])
})

test('a search keeps the positions of known topics, and follows topics that come and go', async (t) => {
  const clusters = new FakeClusters(t)
  clusters.offsets.set('a', { offset: 1 })
  await clusters.run(mirrorSource, OFTEN)
  clusters.west.set('b', fakeTopic(1))
  await clusters.pass(2000)
  clusters.west.set('c', fakeTopic(1)).delete('a')
  await clusters.pass(2000)
  assert.equal(take(clusters), 'position1 a2 b0 c0')
  clusters.west.clear()
  await clusters.pass(2000)
  clusters.clear()
  await clusters.pass(1000)
  assert.deepEqual(new Set(clusters.trace()), new Set(['west.listTopics', 'east.listTopics']))
  clusters.west.set('a', fakeTopic(3, SECOND_ID))
  await clusters.pass(2000)
  assert.equal(take(clusters), 'a0 a1 a2')
})

test('a refused record is tried again while other topics go on, and the records behind it follow its delivery', async (t) => {
  const clusters = new FakeClusters(t)
  clusters.west.set('b', fakeTopic())
  await clusters.run(mirrorSource)
  clusters.refuse({ record: clusters.yielded.splice(0)[1], error: new Error('large'), resume() {} })
  clusters.west.set('b', fakeTopic(1))
  await clusters.pass(4000)
  const tried = clusters.yielded[2]
  assert.equal(take(clusters), 'refusal1 b0 a1')
  clusters.deliver(tried, { offset: 1 })
  await clusters.pass(1000)
  assert.equal(take(clusters), 'a2')
})

test('a refusal fails a flow of one partition, and records that were only aborted are read again at once', async (t) => {
  const clusters = new FakeClusters(t)
  await clusters.run(mirrorSource)
  const [first, ...others] = clusters.yielded.splice(0)
  assert.throws(() => clusters.refuse({ record: first, error: new Error('large'), resume() {} }), /large/)
  for (const record of others) clusters.refuse({ record, error: undefined, resume() {} })
  await clusters.pass(600)
  assert.equal(take(clusters), 'a1 a2')
})

test('the last offset of a quiet topic is published, after a lost pair and for a new topic too', async (t) => {
  const clusters = new FakeClusters(t)
  const deliverAll = (first: number) =>
    clusters.yielded.splice(0).map((record, at) => clusters.deliver(record, { offset: first + at }))
  await clusters.run(mirrorSource)
  clusters.fail('syncs.send')
  deliverAll(-1)
  await clusters.pass(600)
  assert.deepEqual(syncs(clusters), ['a,0,1,0 A', 'a,0,2,1 A'])
  clusters.west.set('a', fakeTopic(4, SECOND_ID))
  await clusters.pass(1000)
  deliverAll(2)
  await clusters.pass(3000)
  assert.deepEqual(syncs(clusters).slice(2), ['a,0,0,2 B', 'a,0,3,5 B'])
})

test('a stop waits for the last deliveries and publishes their offsets before its clients close', async (t) => {
  const clusters = new FakeClusters(t)
  await clusters.run(mirrorSource)
  clusters.clear()
  clusters.fail('syncs.flush')
  clusters.world.timers.schedule(300, () => {
    for (const offset of [0, 1]) clusters.deliver(clusters.yielded[offset], { offset })
    clusters.refuse({ record: clusters.yielded[2], error: undefined, resume() {} })
  })
  assert.equal(await clusters.stop(), undefined)
  assert.deepEqual(
    [syncs(clusters), clusters.trace(/flush|close|done/)],
    [
      ['a,0,0,0 A', 'a,0,1,1 A'],
      ['syncs.flush', 'pair.close', 'done']
    ]
  )
  assert.deepEqual([clusters.nowMs < 1500, clusters.world.pendingTimers, clusters.warnings], [true, 0, []])
})

for (const call of [
  'west.listTopics',
  'west.createTopics',
  'west.describeTopics',
  'west.describeConfigs',
  'east.listTopics',
  'east.createTopics',
  'east.describeTopics',
  'east.incrementalAlterConfigs',
  'west.describeAcls',
  'east.createAcls'
]) {
  test(`${call} is repeated five seconds after a temporary error`, async (t) => {
    const clusters = new FakeClusters(t)
    clusters.fail(call, AWAY)
    await clusters.run(mirrorSource)
    assert.equal(clusters.count(call), 1)
    await clusters.pass(5500)
    assert.deepEqual([clusters.count(call) > 1, take(clusters), clusters.warnings.length], [true, 'a0 a1 a2', 1])
  })

  test(`a bug in ${call} ends the task and closes its clients`, async (t) => {
    const clusters = new FakeClusters(t)
    clusters.fail(call)
    await clusters.run(mirrorSource)
    assert.equal(String(await clusters.complete(clusters.ended)), `Error: ${call} fails`)
    assert.deepEqual(clusters.trace(/close|done/), ['west.close', 'pair.close', 'done'])
  })
}

for (const [code, warningCount] of [
  ['SECURITY_DISABLED', 0],
  ['CLUSTER_AUTHORIZATION_FAILED', 1]
] as const)
  test(`ACLs wait for their interval after ${code}`, async (t) => {
    const clusters = new FakeClusters(t)
    clusters.fail('west.describeAcls', failure(code, false))
    await clusters.run(mirrorSource)
    await clusters.pass(6000)
    assert.deepEqual([clusters.trace(/Acls/), clusters.warnings.length], [['west.describeAcls'], warningCount])
  })

test('no record is read before its copy exists, and searches slow down when it does', async (t) => {
  const clusters = new FakeClusters(t)
  clusters.uncreatable.set('west.a', AWAY)
  await clusters.run(mirrorSource)
  assert.equal(take(clusters), '')
  clusters.uncreatable.clear()
  await clusters.until(() => clusters.yielded.length)
  clusters.deliver(clusters.yielded[2], { offset: 2 })
  clusters.clear()
  await clusters.pass(12_000)
  assert.deepEqual(clusters.trace(/Topics/), [])
})

for (const isOrphan of [false, true])
  test(`a deleted copy is created again for waiting records, whose topic ${isOrphan ? 'is gone' : 'exists'}`, async (t) => {
    const clusters = new FakeClusters(t)
    await clusters.run(mirrorSource)
    clusters.clear()
    clusters.east.clear()
    clusters.uncreatable.set('west.a', failure('DENIED', false))
    if (isOrphan) clusters.west.delete('a')
    await clusters.pass(7000)
    clusters.uncreatable.clear()
    await clusters.pass(5000)
    assert.deepEqual(
      [[...clusters.east.keys()], clusters.count('east.incrementalAlterConfigs')],
      [['west.a'], isOrphan ? 0 : 2]
    )
  })

test('heartbeats of the opposite flow are searched for twelve times, and an unused pattern is reported once', async (t) => {
  const clusters = new FakeClusters(t)
  await clusters.run(mirrorSource, { 'emit.heartbeats.enabled': 'true', topics: 'other' })
  await clusters.pass(70_000)
  assert.deepEqual([clusters.count('east.listTopics'), clusters.warnings.length], [12, 1])
})

for (const [settings, copies, calls] of [
  [{ enabled: 'false' }, '', []],
  [{ 'odradek.tasks': '2', 'odradek.task': '0' }, 'b0', ['east.incrementalAlterConfigs', 'east.createAcls']],
  [{ 'odradek.tasks': '2', 'odradek.task': '1' }, 'a0 a1 a2', []],
  [
    {
      'refresh.topics.enabled': 'false',
      'sync.topic.acls.enabled': 'false',
      'sync.topic.configs.interval.seconds': '-1'
    },
    'a0 a1 a2 b0',
    []
  ]
] as const)
  test(`a task does only its own work with ${JSON.stringify(settings)}`, async (t) => {
    const clusters = new FakeClusters(t)
    clusters.west.set('b', fakeTopic(1))
    await clusters.run(mirrorSource, { 'emit.offset-syncs.enabled': 'false', ...settings })
    assert.deepEqual([take(clusters), clusters.trace(/Alter|createAcls|west.create/)], [copies, calls])
  })

test('the last offset of a quiet topic is published while another topic fills every poll', async (t) => {
  const clusters = new FakeClusters(t)
  const busy = fakeTopic()
  clusters.west.set('b', busy)
  clusters.slow('west.consumer.poll', 200)
  await clusters.run(mirrorSource, { 'consumer.poll.timeout.ms': '0' })
  for (let step = 0; step < 20; step++) {
    busy.records.push({})
    await clusters.pass(100)
    if (step === 2) for (const offset of [0, 1, 2]) clusters.deliver(clusters.yielded[offset], { offset })
    if (step === 10) assert.deepEqual(syncs(clusters), ['a,0,0,0 A'])
  }
  busy.records.push({})
  await clusters.pass(100)
  assert.deepEqual(syncs(clusters), ['a,0,0,0 A', 'a,0,2,2 A'])
})

test('a replaced topic is copied from its start also when new topics begin at their end', async (t) => {
  const clusters = Object.assign(new FakeClusters(t), { startsAtEnd: true })
  clusters.west.set('b', fakeTopic(2))
  clusters.offsets.set('a', { offset: 1, topicId: SECOND_ID })
  await clusters.run(mirrorSource)
  assert.equal(take(clusters), 'a0 a1 a2')
})

for (const [start, expected] of [
  [2, 'a2'],
  [3, 'gap2 position2']
] as const)
  test(`the last copied record is no gap when the log is deleted up to ${start} before the first fetch`, async (t) => {
    const clusters = new FakeClusters(t)
    clusters.offsets.set('a', { offset: 1, timestampAt: 1, timestamp: 7 })
    const release = clusters.hold('west.consumer.poll')
    await clusters.run(mirrorSource)
    clusters.west.set('a', { ...fakeTopic(3), start })
    release()
    await clusters.pass(1100)
    assert.deepEqual([clusters.yielded[0].offset.from, take(clusters)], [start === 3 ? 2 : undefined, expected])
  })

test('searches do not overlap, and a stop waits for the last one without reporting its failure', async (t) => {
  const clusters = new FakeClusters(t)
  await clusters.run(mirrorSource, OFTEN)
  clusters.clear()
  clusters.slow('west.listTopics', 4000)
  clusters.fail('west.listTopics', AWAY)
  await clusters.pass(2000)
  await clusters.stop()
  assert.deepEqual([clusters.trace(/listTopics|done/), clusters.warnings], [['west.listTopics', 'done'], []])
})

test('each partition of a topic has its own position, hold, gap, pairs and wait for its copy', async (t) => {
  const clusters = new FakeClusters(t)
  const takeOf = (wanted: number) =>
    clusters.yielded
      .filter(({ partition }) => partition.partition === wanted)
      .map(
        ({ partition, offset, topicPartition }) =>
          `${partition.incident ?? topicPartition ?? 'position'}@${offset.offset}`
      )
  clusters.west.set('a#1', { ...fakeTopic(3), start: 1 })
  clusters.east.set('west.a', fakeTopic()).set('west.a#1', fakeTopic())
  clusters.offsets.set('a', { offset: 1, topicId: FIRST_ID }).set('a#1', { offset: -1, topicId: FIRST_ID })
  await clusters.run(mirrorSource)
  assert.deepEqual([takeOf(0), takeOf(1)], [['0@2'], ['gap@0', 'position@0', '1@1', '1@2']])
  const [first, ...others] = clusters.yielded.splice(0).slice(2)
  for (const [offset, record] of others.entries()) clusters.deliver(record, { offset })
  await clusters.until(() => clusters.count('east.listTopics') > 1)
  assert.ok(clusters.nowMs < 10_000)
  clusters.refuse({ record: first, error: new Error('large'), resume() {} })
  clusters.west.set('a#1', fakeTopic(4))
  await clusters.pass(1200)
  assert.deepEqual([takeOf(0), takeOf(1)], [['refusal@2'], ['1@3']])
  clusters.deliver(first, { offset: 9 })
  for (const record of clusters.yielded.filter(({ topicPartition }) => topicPartition === 1))
    clusters.deliver(record, { offset: 10 })
  await clusters.stop()
  assert.deepEqual(syncs(clusters), ['a,1,1,0 A', 'a,1,2,1 A', 'a,0,2,9 A', 'a,1,3,10 A'])
})

test('a tombstone in the same poll as a replaced topic is copied whole', async (t) => {
  const clusters = new FakeClusters(t)
  const [key, x, y] = ['k', 'x', 'y'].map((text) => Buffer.from(text))
  clusters.west.set('b', fakeTopic())
  await clusters.run(mirrorSource)
  take(clusters)
  clusters.west.set('a', fakeTopic(4, SECOND_ID)).get('b')?.records.push({ key, timestamp: 0, headers: { x, y } })
  await clusters.pass(1000)
  assertFields(clusters.yielded[0], {
    topic: 'west.b',
    key,
    value: null,
    timestamp: 0,
    headers: [
      { name: 'x', value: x },
      { name: 'y', value: y }
    ]
  })
  assert.equal(take(clusters), 'b0 a0 a1 a2 a3')
})
