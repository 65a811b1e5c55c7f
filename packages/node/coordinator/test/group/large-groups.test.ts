// Runs alone, because it counts steps. An operation on a group must not cost members times topics.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TimelineMap } from '@odradek/base'
import { ErrorCode, encodeConsumerSubscription, ShareGroupHeartbeatRequest } from '@odradek/protocol'
import { countSteps } from '@odradek/testkit/count-steps'
import { simpleAssignor } from '../../src/share/simple-assignor.ts'
import { ConsumerClient } from '../support/consumer-member.ts'
import { defaultConfig, GroupBench } from '../support/group-bench.ts'
import { StreamsClient } from '../support/streams-member.ts'

const range = (count: number) => Array.from({ length: count }, (_, index) => index)
const topicNames = (count: number) => range(count).map((index) => `topic-${index}`)

interface Member {
  beat(fields?: { memberEpoch: number }): Promise<{ errorCode: number }>
  reconcile(): void
}

function shareMember(bench: GroupBench, memberId: string, names: string[]): Member {
  let memberEpoch = 0
  const beat: Member['beat'] = async (fields) => {
    const subscribedTopicNames = memberEpoch === 0 ? names : null
    const request = { groupId: 'g', memberId, memberEpoch, subscribedTopicNames, ...fields }
    const context = { apiVersion: 1, clientId: '', clientHost: '' }
    const pending = bench.coordinator.share.heartbeat(context, ShareGroupHeartbeatRequest.create(request))
    await bench.advance(0)
    const response = await pending
    memberEpoch = response.memberEpoch
    return response
  }
  return { beat, reconcile: () => {} }
}

const kinds: Record<string, (bench: GroupBench, memberId: string, names: string[]) => Member> = {
  names: (bench, memberId, names) => new ConsumerClient(bench, memberId, { subscribedTopicNames: names }),
  regex: (bench, memberId) => new ConsumerClient(bench, memberId, { subscribedTopicRegex: 'topic-.*' }),
  share: shareMember,
  streams: (bench, memberId, names) => {
    const subtopologies = names.map((name) => ({ subtopologyId: name, sourceTopics: [name] }))
    return new StreamsClient(bench, memberId, { topology: { epoch: 0, subtopologies } })
  }
}

/** Each topic has one partition. */
async function stableGroup(kind: string, size: { members: number; topics: number }) {
  const own = { assignmentIntervalMs: 1_000 }
  const { consumer, share, streams } = defaultConfig
  const config = { consumer: { ...consumer, ...own }, share: { ...share, ...own }, streams: { ...streams, ...own } }
  const bench = await GroupBench.start({
    config: { ...config, offsetsRetentionMs: 1, offsetsRetentionCheckIntervalMs: 20_000 }
  })
  bench.shareState.onElection(0, 0)
  const names = topicNames(size.topics)
  bench.setTopics(Object.fromEntries(names.map((name) => [name, 1])))
  if (kind !== 'share') {
    for (const topic of names) await bench.group().commit({ 0: 1 }, { topic }).value()
  }

  const members = range(size.members).map((index) => kinds[kind](bench, `m${index}`, names))
  for (let round = 0; round < 5; round++) {
    await bench.advance(1_000)
    for (const member of members) {
      assert.equal((await member.beat()).errorCode, ErrorCode.NONE)
      member.reconcile()
    }
  }
  return { bench, members, names }
}

async function measure(kind: string, size: { members: number; topics: number }) {
  const { bench, members, names } = await stableGroup(kind, size)
  const last = members[members.length - 1]
  await last.beat()
  bench.configure('other', { 'consumer.session.timeout.ms': '50000' })
  const heartbeat = await countSteps(() => last.beat())
  const expiration = await countSteps(() => bench.advance(20_000))
  assert.equal(bench.coordinator.gauges().offsets, kind === 'share' ? 0 : size.topics)
  const leave = await countSteps(() => last.beat({ memberEpoch: -1 }))
  const assignment = await countSteps(() => members[0].beat())
  const join = await countSteps(() => kinds[kind](bench, 'new', names).beat())
  bench.assertQuiet()
  return { heartbeat, expiration, leave, assignment, join }
}

for (const kind of Object.keys(kinds)) {
  test(`${kind}: with eight times the members and topics, no operation costs more than ten times as much`, async () => {
    const small = await measure(kind, { members: 5, topics: 20 })
    const large = await measure(kind, { members: 40, topics: 160 })
    const report = JSON.stringify({ small, large })
    assert.ok(large.heartbeat <= small.heartbeat * 1.2, `an unrelated metadata record costs nothing: ${report}`)
    assert.ok(large.leave <= small.leave * 3, `a removal visits no topics: ${report}`)
    for (const name of ['expiration', 'assignment', 'join'] as const)
      assert.ok(large[name] <= small[name] * 10, `${name}: ${report}`)
  })
}

test('the hash of the topics follows the members through a rejected append, and equals that of a new coordinator', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ a: 1, b: 1 })
  const [ofA, ofB] = ['a', 'b'].map((name) => new ConsumerClient(bench, name, { subscribedTopicNames: [name] }))
  const epoch = async () => (await ofA.beat()).memberEpoch
  await ofA.beat()
  await ofB.beat()
  const first = await epoch()

  bench.log.failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
  await ofB.beat({ memberEpoch: -1 })
  bench.setTopics({ b: 2 })
  assert.equal(await epoch(), first + 1, 'b is still subscribed')

  await ofB.beat({ memberEpoch: -1 })
  bench.setTopics({ b: 3 })
  assert.equal(await epoch(), first + 2, 'only the removal counts')
  await bench.failOver()
  assert.equal(await epoch(), first + 2)
})

test('a classic group decodes equal lists of topics once, and knows the topics of every member', async () => {
  const rebalance = async (memberCount: number): Promise<number> => {
    const bench = await GroupBench.start()
    const group = bench.group()
    for (const index of range(memberCount)) {
      const topics = index === 2 ? ['rare'] : topicNames(1_000)
      const metadata = encodeConsumerSubscription({ topics, userData: Buffer.from([index]) }, 0)
      await group.enter({ protocols: [{ name: 'range', metadata }] })
    }
    const steps = await countSteps(() => bench.advance(6_000))
    const errors = []
    for (const topic of ['rare', 'topic-999', 'other'])
      errors.push((await group.deleteOffsets(topic, [0]).value()).topics[0].partitions[0].errorCode)
    assert.deepEqual(errors, [ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, ErrorCode.NONE])
    return steps
  }
  const [small, large] = [await rebalance(4), await rebalance(32)]
  assert.ok(large < small * 2, `${small} and ${large} steps`)
})

test('the share assignor costs as much as the subscriptions, if they differ', async () => {
  const assign = (size: number) => {
    const topicIds = range(size).map((index) => Buffer.from(`${index}`.padStart(16)).toString('base64url'))
    const members = range(size).map((index) => ({
      memberId: `m${index}`,
      instanceId: null,
      topicIds: [topicIds[index], topicIds[(index + 1) % size]],
      current: new Map()
    }))
    return countSteps(() => simpleAssignor.assign({ members, partitionCount: () => 2 }))
  }
  const [small, large] = [await assign(20), await assign(200)]
  assert.ok(large <= small * 11, `${small} and ${large} steps`)
})

test('a member that joins while a share group creates its states does not visit their partitions', async (t) => {
  const join = async (partitionCount: number): Promise<number> => {
    const bench = await GroupBench.start({ config: { share: { ...defaultConfig.share, assignmentIntervalMs: 1_000 } } })
    t.mock.method(bench.shareState, 'initialize', () => new Promise(() => {}))
    bench.setTopics({ a: partitionCount })
    await shareMember(bench, 'first', ['a']).beat()
    return countSteps(() => shareMember(bench, 'second', ['a']).beat())
  }
  assert.equal(await join(200), await join(20))
})

test('a member that is asked to revoke partitions stays their owner without a write for each', async (t) => {
  const writes = async (partitionCount: number): Promise<number> => {
    const bench = await GroupBench.start()
    bench.setTopics({ a: partitionCount })
    const [first, second] = ['first', 'second'].map(
      (id) => new ConsumerClient(bench, id, { subscribedTopicNames: ['a'] })
    )
    await first.beat()
    first.reconcile()
    await second.beat()

    const { mock } = t.mock.method(TimelineMap.prototype, 'set')
    await first.beat()
    const count = mock.callCount()
    mock.restore()
    await second.beat()
    assert.deepEqual([first.target.size, second.target.size], [partitionCount / 2, 0])
    return count
  }
  assert.equal(await writes(200), await writes(20))
})
