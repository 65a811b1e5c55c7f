import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeConsumerSubscription } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { ClassicConsumer } from '../support/classic-consumer.ts'
import { ConsumerClient } from '../support/consumer-member.ts'
import { GroupBench } from '../support/group-bench.ts'

type Member = ClassicConsumer | ConsumerClient

/** All members behave like clients, and never consume a partition twice. */
async function settle(bench: GroupBench, ...members: Member[]): Promise<void> {
  for (let round = 0; round < 12; round++) {
    for (const member of members) {
      if (member instanceof ClassicConsumer) await member.step()
      else {
        await member.beat()
        member.reconcile()
      }
      const consumed = members.flatMap(({ owned }) => [...owned])
      assert.equal(new Set(consumed).size, consumed.length, `consumed twice: ${consumed}`)
    }
    await bench.advance(3_000)
  }
}

const typeOf = (bench: GroupBench) =>
  bench.coordinator.listGroups({ apiVersion: 5, clientId: '', clientHost: '' }, { statesFilter: [], typesFilter: [] })
    .groups[0]
const sizes = (...members: Member[]) => members.map(({ owned }) => owned.size)

test('a classic group accepts members of the consumer protocol, and is classic again when the last of them has left', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ orders: 6 })
  const [a, b] = [new ClassicConsumer(bench, ['orders']), new ClassicConsumer(bench, ['orders'])]
  await settle(bench, a, b)
  assert.deepEqual(sizes(a, b), [3, 3])
  assertFields(typeOf(bench), { groupType: 'classic', groupState: 'Stable' })
  const c = new ConsumerClient(bench, 'c', { subscribedTopicNames: ['orders'] })
  await settle(bench, a, b, c)
  assert.deepEqual(sizes(a, b, c), [2, 2, 2])
  assertFields(typeOf(bench), { groupType: 'consumer', groupState: 'Stable' })
  await bench.failOver()
  await settle(bench, a, b, c)
  assert.deepEqual(sizes(a, b, c), [2, 2, 2])
  c.owned.clear()
  await c.beat({ memberEpoch: -1 })
  await settle(bench, a, b)
  assert.deepEqual(sizes(a, b), [3, 3])
  assertFields(typeOf(bench), { groupType: 'classic', groupState: 'Stable' })
  bench.assertQuiet()
})

test('a classic member joins a consumer group, and leaves it', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ orders: 4 })
  const a = new ConsumerClient(bench, 'a', { subscribedTopicNames: ['orders'] })
  await settle(bench, a)
  const b = new ClassicConsumer(bench, ['orders'])
  await settle(bench, a, b)
  assert.deepEqual(sizes(a, b), [2, 2])
  const [described] = bench.coordinator.describeConsumerGroups(['g'])
  assert.deepEqual(described.members.map(({ memberType }) => memberType).sort(), [0, 1])
  await b.leave()
  await settle(bench, a)
  assert.deepEqual(sizes(a), [4])
})

test('a static member moves from the classic to the consumer protocol', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ orders: 4 })
  const [a, b] = [new ClassicConsumer(bench, ['orders'], 'one'), new ClassicConsumer(bench, ['orders'], 'two')]
  await settle(bench, a, b)
  const again = new ConsumerClient(bench, 'new', { subscribedTopicNames: ['orders'], instanceId: 'one' })
  await settle(bench, again, b)
  assert.deepEqual(sizes(again, b), [2, 2])
  assert.equal(bench.coordinator.describeConsumerGroups(['g'])[0].members.length, 2)
})

test('a classic member that does not join again in time is removed', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ orders: 4 })
  const a = new ClassicConsumer(bench, ['orders'])
  await settle(bench, a)
  const b = new ConsumerClient(bench, 'b', { subscribedTopicNames: ['orders'] })
  let ms = 0
  for (; ms < 60_000; ms += 3_000) {
    const { errorCode } = await bench.group().heartbeat(a.memberId, a.generationId).value()
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) break
    await b.beat()
    await bench.advance(3_000)
  }
  assert.ok(ms >= 30_000 && ms <= 36_000, `removed after ${ms} ms`)
  await settle(bench, b)
  assert.deepEqual(sizes(b), [4])
})

test('with the migration disabled, an active classic group refuses the consumer protocol', async () => {
  const { consumer } = (await GroupBench.start()).config
  const bench = await GroupBench.start({ config: { consumer: { ...consumer, canUpgrade: false } } })
  bench.setTopics({ orders: 4 })
  await settle(bench, new ClassicConsumer(bench, ['orders']))
  const b = new ConsumerClient(bench, 'b', { subscribedTopicNames: ['orders'] })
  const { errorCode, errorMessage } = await b.beat()
  assert.equal(errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  assert.match(errorMessage ?? '', /group\.consumer\.migration\.policy/)
})

test('an empty consumer group is listed until the classic group that replaces it is committed', async () => {
  const bench = await GroupBench.start()
  const first = new ConsumerClient(bench, 'c', { subscribedTopicNames: ['orders'] })
  await first.beat()
  await first.beat({ memberEpoch: -1 })
  bench.log.isAutoCommitting = false
  await new ClassicConsumer(bench, ['orders']).step()
  assertFields(typeOf(bench), { groupType: 'consumer', groupState: 'Empty' })
  bench.log.commit()
  await bench.advance(0)
  assertFields(typeOf(bench), { groupType: 'classic' })
})

test('a consumer group fences its classic members as a classic group does', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ orders: 4 })
  const a = new ConsumerClient(bench, 'a', { subscribedTopicNames: ['orders'] })
  const b = new ClassicConsumer(bench, ['orders'], 'one')
  await settle(bench, a, b)
  const { memberId, generationId } = b
  const group = bench.group()
  const rows: [string, number, string | null, number][] = [
    [memberId, generationId - 1, 'one', ErrorCode.ILLEGAL_GENERATION],
    ['zombie', generationId, 'one', ErrorCode.FENCED_INSTANCE_ID],
    [memberId, generationId, 'two', ErrorCode.UNKNOWN_MEMBER_ID],
    ['a', a.epoch, null, ErrorCode.UNKNOWN_MEMBER_ID]
  ]
  for (const [id, generation, groupInstanceId, errorCode] of rows) {
    await group.heartbeat(id, generation, groupInstanceId).expect({ errorCode })
    await group.sync(id, generation, {}, { groupInstanceId }).expect({ errorCode })
  }
  // A subscription of version 0 to no topics.
  const protocols = [{ name: 'cooperative-sticky', metadata: Buffer.alloc(10) }]
  for (const [id, , groupInstanceId, errorCode] of rows.slice(1, 3)) {
    await group.join(id, { groupInstanceId, protocols }).expect({ errorCode })
    assert.equal((await group.leave({ memberId: id, groupInstanceId }).value()).members[0].errorCode, errorCode)
  }
  const inconsistent = { errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL }
  for (const fields of [{ protocolType: 'connect', protocolName: protocols[0].name }, { protocolName: 'other' }])
    await group.sync(memberId, generationId, {}, fields).expect(inconsistent)
  for (const fields of [
    {},
    { protocols, protocolType: 'connect' },
    { protocols: [{ ...protocols[0], name: 'other' }] }
  ])
    await group.join('new', fields).expect(inconsistent)
  bench.log.failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
  await group.join('new', { protocols }).expect({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE })
  await group
    .sync(memberId, generationId, {}, { protocolName: protocols[0].name })
    .expect({ errorCode: ErrorCode.NONE })
  bench.setTopics({ orders: 5 })
  await group.join('new', { protocols }).expect({ errorCode: ErrorCode.NONE })
  await a.beat()
  await group
    .sync(memberId, generationId, {}, { protocolName: protocols[0].name })
    .expect({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
  const { consumer } = bench.config
  await bench.failOver({ consumer: { ...consumer, membersMax: 3 } })
  await group.join('more', { protocols }).expect({ errorCode: ErrorCode.GROUP_MAX_SIZE_REACHED })
  await bench.failOver({ consumer: { ...consumer, canUpgrade: false, canDowngrade: false } })
  await group.join('more', { protocols }).expect(inconsistent)
})

test('the last static member of the consumer protocol returns as a classic one, even after a write that failed', async () => {
  for (const failures of [[], [ErrorCode.NOT_ENOUGH_REPLICAS]]) {
    const bench = await GroupBench.start()
    bench.setTopics({ orders: 4 })
    const a = new ConsumerClient(bench, 'a', { subscribedTopicNames: ['orders'], instanceId: 'one' })
    const [again, b] = ['one', 'two'].map((id) => new ClassicConsumer(bench, ['orders'], id))
    await settle(bench, a, b)
    await a.beat({ memberEpoch: -2 })
    bench.log.failures.push(...failures)
    await settle(bench, again, b)
    assert.deepEqual(sizes(again, b), [2, 2])
    assertFields(typeOf(bench), { groupType: 'classic', groupState: 'Stable' })
  }
})

test('classic members that are behind the epoch keep their partitions and can commit during a downgrade', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ orders: 8 })
  const [behind, ahead] = [new ClassicConsumer(bench, ['orders']), new ClassicConsumer(bench, ['orders'])]
  const [first, last] = ['c', 'd'].map((id) => new ConsumerClient(bench, id, { subscribedTopicNames: ['orders'] }))
  await settle(bench, behind, ahead, first, last)

  await first.beat({ memberEpoch: -1 })
  await ahead.step()
  assert.ok(ahead.generationId > behind.generationId)
  const [behindEpoch, aheadEpoch] = [behind.generationId, ahead.generationId]
  const group = bench.group()
  const heartbeat = (member: ClassicConsumer, generationId: number) => group.heartbeat(member.memberId, generationId)

  // The first heartbeat arrives before the downgrade is committed.
  bench.log.isAutoCommitting = false
  const leaving = group.leave({ memberId: last.memberId })
  const early = heartbeat(behind, behindEpoch)
  await bench.advance(100)
  bench.log.isAutoCommitting = true
  bench.log.commit()
  await leaving.expect({ errorCode: ErrorCode.NONE })
  await early.expect({ errorCode: ErrorCode.NONE })
  await bench.advance(0)

  await heartbeat(behind, behindEpoch).expect({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
  await heartbeat(ahead, aheadEpoch).expect({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
  await heartbeat(ahead, behindEpoch).expect({ errorCode: ErrorCode.ILLEGAL_GENERATION })
  await group
    .sync(behind.memberId, behindEpoch, {}, { protocolName: 'cooperative-sticky' })
    .expect({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
  const committer = { topic: 'orders', memberId: behind.memberId, generationIdOrMemberEpoch: behindEpoch }
  const { topics } = await group.commit({ 0: 5 }, committer).value()
  assert.equal(topics[0].partitions[0].errorCode, ErrorCode.NONE)

  await settle(bench, behind, ahead)
  assert.deepEqual(sizes(behind, ahead), [4, 4])
  await heartbeat(behind, behindEpoch).expect({ errorCode: ErrorCode.ILLEGAL_GENERATION })
})

test('a static member that causes a downgrade before it has an epoch is fenced, as in Apache Kafka', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ orders: 4, other: 2 })
  const a = new ConsumerClient(bench, 'a', { subscribedTopicNames: ['orders'], instanceId: 'one' })
  await settle(bench, a)
  const group = bench.group()
  const protocols = [{ name: 'range', metadata: encodeConsumerSubscription({ topics: ['other'] }) }]
  const { memberId, generationId } = await group.join('', { protocols, groupInstanceId: 'one' }).value()
  await bench.advance(0)

  assert.equal(generationId, 0)
  await group.heartbeat(memberId, generationId, 'one').expect({ errorCode: ErrorCode.ILLEGAL_GENERATION })
})

test('a downgraded group is already rebalancing when the leaving member gets its response', async () => {
  const bench = await GroupBench.start()
  bench.setTopics({ orders: 4 })
  const staying = new ClassicConsumer(bench, ['orders'])
  const last = new ConsumerClient(bench, 'c', { subscribedTopicNames: ['orders'] })
  await settle(bench, staying, last)

  const leaving = bench.group().leave({ memberId: last.memberId })
  let seen = {}
  leaving.whenCome(() => {
    seen = typeOf(bench)
  })
  await leaving.expect({ errorCode: ErrorCode.NONE })
  assertFields(seen, { groupType: 'classic', groupState: 'PreparingRebalance' })
})
