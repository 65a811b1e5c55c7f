// The connectors for checkpoints and heartbeats while a cluster is away or a topic is replaced.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { mirrorCheckpoints } from '../src/checkpoints.ts'
import { formatCheckpoint, formatOffsetSync, type KeyAndValue, parseCheckpoint } from '../src/formats.ts'
import { mirrorHeartbeats } from '../src/heartbeats.ts'
import { topicIdHeaders } from '../src/topic-ids.ts'
import { CHECKPOINTS, FakeClusters, FIRST_ID, fakeTopic, SECOND_ID, SYNCS } from './fake-clusters.ts'
import { failure } from './pairs.ts'

const AWAY = failure('AWAY', true)
const EMITTING = { 'emit.checkpoints.interval.seconds': '1', 'emit.heartbeats.enabled': 'true' }
const SYNCING = { ...EMITTING, 'sync.group.offsets.enabled': 'true', 'sync.group.offsets.interval.seconds': '1' }
const ALTER = 'east.alterConsumerGroupOffsets'

/** The group g is at offset 2 of the topic a, whose copy has that record at 12. */
function prepare(t: TestContext) {
  const clusters = new FakeClusters(t)
  const [syncs, checkpoints] = [fakeTopic(1), fakeTopic(1)]
  clusters.west.set(SYNCS, syncs)
  clusters.east.set(CHECKPOINTS, checkpoints).set('west.a', fakeTopic(20))
  clusters.groups.set('g', { a: 2 })
  const addSync = (downstreamOffset: number, topicId = FIRST_ID, topic = 'a', partition = 0) =>
    syncs.records.push({
      ...formatOffsetSync({ topic, partition, upstreamOffset: 2, downstreamOffset }),
      headers: topicIdHeaders({ topicId })
    })
  const addCheckpoint = (group: string, downstreamOffset: number) =>
    checkpoints.records.push({
      ...formatCheckpoint({ group, topic: 'west.a', partition: 0, upstreamOffset: 2, downstreamOffset, metadata: 'm' }),
      headers: topicIdHeaders({ topicId: FIRST_ID })
    })
  const published = () =>
    clusters.yielded.map(
      (record) => `${Object.values(parseCheckpoint(record as unknown as KeyAndValue))} ${record.headers?.[0].value}`
    )
  addSync(12)
  return { clusters, addSync, addCheckpoint, published }
}

test('only consumer groups get checkpoints, for copied topics and known offsets, and none is moved unasked', async (t) => {
  const { clusters, addSync, published } = prepare(t)
  clusters.groups.set('g', { a: 1, b: 2, c: 2 })
  for (const type of ['classic', 'consumer', 'share']) clusters.groups.set(`g:${type}`, { a: 2 })
  clusters.east.set('west.b', fakeTopic(20))
  for (const topic of ['b', 'c']) addSync(12, FIRST_ID, topic)
  await clusters.run(mirrorCheckpoints, { ...EMITTING, topics: 'a,c', groups: 'g.*,unused' })
  await clusters.pass(2000)
  assert.deepEqual(
    [published(), clusters.warnings.length],
    [['classic', 'consumer'].map((type) => `g:${type},west.a,0,2,12,m ${FIRST_ID}`), 1]
  )
  clusters.hold('west.listGroups')
  await clusters.pass(8000)
  assert.deepEqual([clusters.count(ALTER), clusters.count('east.consumer.close')], [0, 1])
})

test('a restart publishes no checkpoint behind a stored one, unless its topic is new and has pairs', async (t) => {
  const { clusters, addSync, addCheckpoint, published } = prepare(t)
  addCheckpoint('g', 20)
  clusters.slow('east.consumer.poll', 500)
  await clusters.run(mirrorCheckpoints, EMITTING)
  clusters.west.set('a', fakeTopic(3, SECOND_ID))
  await clusters.pass(2000)
  addSync(15, SECOND_ID)
  await clusters.pass(2000)
  assert.deepEqual(published(), [`g,west.a,0,2,15,m ${SECOND_ID}`])
})

for (const [isAtStart, group, offset] of [
  [true, 'deleted', 5],
  [false, 'g', 12]
] as const)
  test(`groups are moved five seconds after the source is lost, ${isAtStart ? 'by stored' : 'by the last'} checkpoints`, async (t) => {
    const { clusters, addCheckpoint } = prepare(t)
    addCheckpoint('deleted', 5)
    if (isAtStart) clusters.fail('west.listTopics', AWAY, Number.POSITIVE_INFINITY)
    await clusters.run(mirrorCheckpoints, SYNCING)
    if (!isAtStart) await clusters.pass(4000)
    assert.equal(clusters.count(ALTER) > 0, !isAtStart)
    clusters.fail('west.listTopics', AWAY, Number.POSITIVE_INFINITY)
    clusters.fail('east.listGroups')
    clusters.clear()
    await clusters.pass(3500)
    assert.equal(clusters.count('east.listGroups'), 0)
    await clusters.until(() => clusters.count(ALTER))
    assert.deepEqual(
      [clusters.args(ALTER), clusters.args(ALTER, 1)],
      [[group], [[{ topic: 'west.a', partition: 0, offset, metadata: 'm' }]]]
    )
    assert.deepEqual([await clusters.stop(), clusters.world.pendingTimers], [undefined, 0])
  })

for (const [create, calls] of [
  [
    mirrorCheckpoints,
    [
      'east.listTopics',
      'west.listTopics',
      'west.consumer.endOffsets',
      'west.listGroups',
      'west.listConsumerGroupOffsets',
      'east.listOffsets',
      ALTER
    ]
  ],
  [mirrorHeartbeats, ['east.listTopics', 'east.createTopics']]
] as const) {
  for (const call of calls)
    for (const error of [AWAY, new Error('a bug')])
      test(`${create.name} ${error === AWAY ? 'outlasts an outage' : 'ends with a bug'} in ${call}`, async (t) => {
        const { clusters } = prepare(t)
        clusters.fail(call, error)
        await clusters.run(create, SYNCING)
        await clusters.pass(4500)
        assert.deepEqual([await clusters.stop(), clusters.yielded.length], error === AWAY ? [undefined, 1] : [error, 0])
        assert.deepEqual([clusters.trace(/pair|done/), clusters.world.pendingTimers], [['pair.close', 'done'], 0])
      })

  test(`${create.name} sends nothing when it is disabled, and creates its topics compacted`, async (t) => {
    const clusters = new FakeClusters(t)
    await clusters.run(create, { 'emit.checkpoints.enabled': 'false' })
    await clusters.run(create, { enabled: 'false' })
    assert.deepEqual(clusters.trace(), [])
    await clusters.run(create, EMITTING)
    assert.deepEqual(
      [...clusters.args('east.createTopics'), ...clusters.args('west.createTopics')].flat(),
      (create === mirrorHeartbeats ? ['heartbeats'] : [CHECKPOINTS, SYNCS]).map((name) => ({
        name,
        numPartitions: 1,
        replicationFactor: 1,
        configs: { 'cleanup.policy': 'compact' }
      }))
    )
  })
}

test('each partition and topic of a group is translated by its own pairs, within its own copy', async (t) => {
  const { clusters, addSync, published } = prepare(t)
  clusters.groups.set('g', { a: 2, 'a#1': 2, b: 2, 'b#1': 2 })
  for (const [topic, partition, offset, end] of [
    ['a', 1, 5, 5],
    ['b', 0, 4, 9],
    ['b', 1, 8, 7]
  ] as const) {
    clusters.west.set(topic, fakeTopic())
    clusters.east.set(`west.${topic}${partition === 0 ? '' : '#1'}`, fakeTopic(end))
    addSync(offset, FIRST_ID, topic, partition)
  }
  await clusters.run(mirrorCheckpoints, SYNCING)
  assert.deepEqual(
    published(),
    ['a,0,2,12', 'a,1,2,5', 'b,0,2,4'].map((text) => `g,west.${text},m ${FIRST_ID}`)
  )
  assert.deepEqual(
    clusters.args<object[]>(ALTER, 1)[0].map((each) => String(Object.values(each))),
    ['west.a,0,12,m', 'west.a,1,5,m', 'west.b,0,4,m']
  )
})
