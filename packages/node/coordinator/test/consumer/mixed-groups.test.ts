// Classic members in a consumer group, request by request.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeConsumerSubscription } from '@odradek/protocol'
import { ConsumerClient } from '../support/consumer-member.ts'
import { defaultConfig, GroupBench, type JoinOptions, TOPIC_ID } from '../support/group-bench.ts'

const { NONE, REBALANCE_IN_PROGRESS, NOT_ENOUGH_REPLICAS, COORDINATOR_NOT_AVAILABLE } = ErrorCode
const owning = (partitions: number[], topic = 'topic'): JoinOptions => ({
  protocols: [
    {
      name: 'range',
      metadata: encodeConsumerSubscription({ topics: [topic], ownedPartitions: [{ topic, partitions }] })
    }
  ]
})

async function prepare(consumer = {}, config = {}) {
  const bench = await GroupBench.start({ config: { ...config, consumer: { ...defaultConfig.consumer, ...consumer } } })
  bench.setTopics({ topic: 2 }, { topic: TOPIC_ID })
  const group = bench.group()
  const modern = new ConsumerClient(bench, 'modern', { subscribedTopicNames: ['topic'], instanceId: 'i' })
  const described = () => bench.coordinator.describeConsumerGroups(['g'])[0]
  return {
    bench,
    group,
    modern,
    join: (memberId: string, options: JoinOptions = {}) => group.join(memberId, { ...owning([]), ...options }).value(),
    beat: () => modern.beat().then(() => modern.reconcile()),
    type: () => (described().errorCode === NONE ? `consumer of ${described().members.length}` : group.state)
  }
}

test('a classic member needs a member id and a subscription, and learns of each write that fails', async () => {
  const { bench, group, join, beat, type } = await prepare({ canUpgrade: false })
  await beat()
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  const refusals = [await join(''), await join('a', { protocols: [{ name: 'range' }] }), await join('a')].map(
    ({ errorCode }) => errorCode
  )
  assert.deepEqual(
    [...refusals, type()],
    [ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.INCONSISTENT_GROUP_PROTOCOL, COORDINATOR_NOT_AVAILABLE, 'consumer of 1']
  )
  const { generationId } = await join('a')
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  group.commit({ 0: 1 }, { memberId: 'a', generationIdOrMemberEpoch: generationId, version: 8 })
  await group.sync('a', generationId).expect({ errorCode: COORDINATOR_NOT_AVAILABLE })
  const { topics } = await group
    .commit({ 0: 1 }, { memberId: 'a', generationIdOrMemberEpoch: generationId - 1 })
    .value()
  assert.equal(topics[0].partitions[0].errorCode, ErrorCode.ILLEGAL_GENERATION)
})

test('a classic member gets its id before its subscription is read, and no id with a refusal', async () => {
  const { join, beat } = await prepare()
  await beat()
  const withoutSubscription = { protocols: [{ name: 'range' }] }

  const { errorCode, memberId } = await join('', withoutSubscription)
  assert.equal(errorCode, ErrorCode.MEMBER_ID_REQUIRED)
  const refusal = await join(memberId, withoutSubscription)
  assert.equal(refusal.errorCode, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  assert.equal(refusal.memberId, '')
})

test('a classic member is removed after its session, or its rebalance timeout without a SyncGroup, from its last request on', async () => {
  const short = { rebalanceTimeoutMs: 2000 }
  for (const [options, next, leftMs] of [
    [{}, 'none', 9000],
    [{}, 'sync', 10_000],
    [short, 'none', 1000],
    [short, 'join', 2000],
    [short, 'sync', 10_000]
  ] as const) {
    const { bench, group, join, beat, type } = await prepare()
    const { generationId } = await beat().then(() => join('a', options))
    await bench.advance(1000)
    if (next === 'sync') group.sync('a', generationId)
    if (next === 'join') await join('a', options)
    assert.equal(await bench.advance(leftMs - 1).then(type), 'consumer of 2')
    assert.equal(await bench.advance(1).then(type), 'consumer of 1')
  }
})

test('a classic member is asked to join only for partitions that have become free or that it must give up', async () => {
  const { group, modern, join, beat } = await prepare({ canDowngrade: false })
  const heartbeat = async ({ generationId }: { generationId: number }) =>
    (await group.heartbeat('a', generationId).value()).errorCode
  const joined = await beat().then(() => join('a'))
  assert.equal(await heartbeat(joined), NONE)
  await beat().then(beat)
  assert.deepEqual([await heartbeat(joined), await join('a').then(heartbeat)], [REBALANCE_IN_PROGRESS, NONE])
  await modern.beat({ memberEpoch: -1 })
  for (const id of 'ab') await join(id)
  assert.equal(await join('a', owning([0, 1])).then(heartbeat), REBALANCE_IN_PROGRESS)
})

test('a group is not downgraded against its policy or size, and is after a refused attempt', async () => {
  for (const [consumer, config] of [
    [{ canDowngrade: false }, {}],
    [{}, { groupMembersMax: 1 }]
  ]) {
    const { modern, join, beat, type } = await prepare(consumer, config)
    await beat().then(() => Promise.all([join('a'), join('b')]))
    assert.equal(await modern.beat({ memberEpoch: -1 }).then(type), 'consumer of 2')
  }
  const { bench, join, beat, type } = await prepare()
  await beat()
  for (const rebalanceTimeoutMs of [50_000, 200_000])
    await join(`${rebalanceTimeoutMs}`, { sessionTimeoutMs: 200_000, rebalanceTimeoutMs })
  bench.log.failures.push(NOT_ENOUGH_REPLICAS)
  assert.equal(await bench.advance(50_000).then(type), 'consumer of 2')
  assert.equal(await bench.advance(40_000).then(type), 'PreparingRebalance')
})

test('a static member that returns as a classic one needs a rebalance unless all partitions are where they belong', async () => {
  const changes: Record<string, (site: Awaited<ReturnType<typeof prepare>>) => unknown> = {
    nothing: () => {},
    topics: ({ modern }) => modern.beat({ subscribedTopicNames: ['topic', 'other'] }),
    expression: ({ modern }) => modern.beat({ subscribedTopicRegex: 'x' }),
    'its own partitions': ({ bench, join }) =>
      Promise.resolve(bench.setTopics({ topic: 3 })).then(() => join('a', owning([], 'other'))),
    'the partitions of another': ({ join, beat }) => join('a').then(beat).then(beat),
    'the epoch': ({ group, join }) => join('a', owning([], 'other')).then(() => group.leave({ memberId: 'a' }))
  }
  for (const [name, change] of Object.entries(changes)) {
    const site = await prepare()
    await site.beat().then(() => change(site))
    await site.join('', { groupInstanceId: 'i' })
    assert.equal(
      await site.bench.advance(0).then(site.type),
      name === 'nothing' ? 'Stable' : 'PreparingRebalance',
      name
    )
  }
})

test('only a group of consumers within the size limit is upgraded, and its members keep sessions and give up their instances', async () => {
  const rows = [
    ['connect', 9, 'Stable'],
    ['consumer', 1, 'Stable'],
    ['consumer', 9, 'consumer of 2']
  ] as const
  for (const [protocolType, membersMax, expected] of rows) {
    const { bench, group, beat, type } = await prepare({ membersMax })
    bench.upgradeToKafka44()
    const [leader] = ['i', 'j'].map((groupInstanceId) =>
      group.join('', { ...owning([]), protocolType, groupInstanceId })
    )
    await bench.advance(6000)
    await group.sync((await leader.value()).memberId, 1, {}, { protocolType }).expect({ errorCode: NONE })
    assert.equal(await beat().then(type), expected)
    assert.equal(await bench.advance(10_000).then(type), expected === 'Stable' ? 'Empty' : 'consumer of 1')
  }
})

test('a member of a full group continues, and gets its assignment again only with a whole request', async () => {
  const { modern, beat } = await prepare({ membersMax: 1 })
  assert.equal((await modern.beat({ memberEpoch: -1 })).errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  await beat()
  const whole = { rebalanceTimeoutMs: 30_000, subscribedTopicNames: ['topic'], topicPartitions: [] }
  const assigned = []
  for (const part of [{}, { rebalanceTimeoutMs: -1 }, { subscribedTopicNames: null }])
    assigned.push((await modern.beat({ ...whole, ...part })).assignment !== null)
  assert.deepEqual(assigned, [true, false, false])
  assert.deepEqual((await modern.beat({ subscribedTopicNames: ['other'] })).assignment?.topicPartitions, [])
})

test('classic members need one protocol in common, and keep it, their instances and their generation in a downgrade', async () => {
  const { bench, group, join, beat } = await prepare()
  const metadata = encodeConsumerSubscription({ topics: ['other'] })
  const offer = (groupInstanceId: string, names: string) =>
    join('', { groupInstanceId, protocols: [...names].map((name) => ({ name, metadata })) })
  await beat()
  const joined = [await offer('a', 'xy'), await offer('b', 'zy'), await offer('c', 'xz'), await offer('i', 'y')]
  assert.deepEqual(
    joined.map(({ errorCode }) => errorCode),
    [NONE, NONE, ErrorCode.INCONSISTENT_GROUP_PROTOCOL, NONE]
  )
  await bench.failOver()
  assert.equal(group.describe().protocolData, 'y')
  await group.heartbeat(joined[1].memberId, joined[1].generationId, 'b').expect({ errorCode: NONE })
})

test('a subscription or an expression that changes in one of two topics changes the assignment', async () => {
  const { bench, modern, beat } = await prepare()
  const owned = () =>
    beat()
      .then(beat)
      .then(beat)
      .then(() => [...modern.owned].sort().join())
  bench.setTopics({ a: 1, b: 1, c: 1 })
  for (const name of 'bc')
    assert.equal(await modern.beat({ subscribedTopicNames: ['a', name] }).then(owned), `a 0,${name} 0`)
  await modern.beat({ subscribedTopicNames: [], subscribedTopicRegex: '.' })
  bench.setTopics({ d: 1 })
  modern.hidden.add('c')
  assert.equal(await bench.advance(10_000).then(owned), 'a 0,b 0,d 0')
})
