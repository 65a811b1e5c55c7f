// Consumer groups and streams groups fence their members by the same rules, in code of their own.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, TxnOffsetCommitRequest } from '@odradek/protocol'
import { ConsumerClient } from '../support/consumer-member.ts'
import { GroupBench, TOPIC_ID } from '../support/group-bench.ts'
import { StreamsClient } from '../support/streams-member.ts'

const CONTEXT = { apiVersion: 5, clientId: '', clientHost: '' }
const topology = { subtopologies: [{ subtopologyId: '0', sourceTopics: ['topic'] }] }
const tasks = (...partitions: number[]) => [{ subtopologyId: '0', partitions }]
const kinds = {
  consumer: {
    create: (bench: GroupBench, id: string) => new ConsumerClient(bench, id, { subscribedTopicNames: ['topic'] }),
    owning: (...partitions: number[]): object => ({ topicPartitions: [{ topicId: TOPIC_ID, partitions }] }),
    invalid: []
  },
  streams: {
    create: (bench: GroupBench, id: string) => new StreamsClient(bench, id, { topology }),
    owning: (...partitions: number[]): object => ({ activeTasks: tasks(...partitions) }),
    invalid: [
      { topology: null },
      { topology: { subtopologies: [{ sourceTopicRegex: ['.*'] }] } },
      { warmupTasks: null },
      { taskOffsets: Array(2).fill({ subtopologyId: '0' }) }
    ]
  }
}

async function settle(...members: (ConsumerClient | StreamsClient)[]): Promise<void> {
  for (let round = 0; round < 3; round++)
    for (const member of members) {
      await member.beat()
      member.reconcile()
    }
}

const firstCode = ({ topics }: { topics: { partitions: { errorCode: number }[] }[] }) =>
  topics[0].partitions[0].errorCode

for (const [kind, { create, owning, invalid }] of Object.entries(kinds)) {
  const start = async () => {
    const bench = await GroupBench.start({
      config: { offsetsRetentionMs: 5_000, offsetsRetentionCheckIntervalMs: 1_000 }
    })
    bench.setTopics({ topic: 2 }, { topic: TOPIC_ID })
    return { bench, group: bench.group(), a: create(bench, 'a'), b: create(bench, 'b') }
  }

  test(`${kind}: an invalid heartbeat writes nothing`, async () => {
    const { bench, a } = await start()
    const blanks = ['groupId', 'memberId', 'rackId', 'instanceId'].map((name) => ({ [name]: ' ' }))
    const epochs = [-2, -3].map((memberEpoch) => ({ memberEpoch, topology: null }))
    for (const fields of [...blanks, ...epochs, { rebalanceTimeoutMs: -1 }, owning(0), ...invalid])
      assert.equal((await a.beat(fields as object)).errorCode, ErrorCode.INVALID_REQUEST, JSON.stringify(fields))
    assert.equal(bench.log.bytes().length, 0)
  })

  test(`${kind}: an instance id has one owner, and its former owner is fenced`, async () => {
    const { a, b } = await start()
    const rows: [typeof a, string, number, number][] = [
      [a, 'i', 0, ErrorCode.NONE],
      [b, 'i', 0, ErrorCode.UNRELEASED_INSTANCE_ID],
      [a, 'other', 2, ErrorCode.UNKNOWN_MEMBER_ID],
      [a, 'i', -2, ErrorCode.NONE],
      [b, 'i', 0, ErrorCode.NONE],
      ...[2, -1, -2].map((epoch): [typeof a, string, number, number] => [a, 'i', epoch, ErrorCode.FENCED_INSTANCE_ID])
    ]
    for (const [member, instanceId, memberEpoch, errorCode] of rows) {
      member.epoch = memberEpoch
      assert.equal((await member.beat({ instanceId })).errorCode, errorCode, `${member.memberId} in ${memberEpoch}`)
    }
    assert.equal(b.target.size, 2)
  })

  test(`${kind}: the previous epoch counts only for what the member still has`, async () => {
    const { bench, group, a, b } = await start()
    await settle(a)
    const old = a.epoch
    await settle(b, a)
    await settle(b)
    const [kept, moved] = [a, b].map(({ owned }) => Number([...owned][0].at(-1)))
    const rows: [string, epoch: number, partition: number, errorCode: number][] = [
      ['a', old, kept, ErrorCode.NONE],
      ['a', old, moved, ErrorCode.STALE_MEMBER_EPOCH],
      ['b', old, moved, ErrorCode.STALE_MEMBER_EPOCH],
      ['a', a.epoch + 1, kept, ErrorCode.STALE_MEMBER_EPOCH],
      ['c', a.epoch, kept, ErrorCode.UNKNOWN_MEMBER_ID]
    ]
    for (const [memberId, memberEpoch, partitionIndex, errorCode] of rows) {
      const sender = { groupId: 'g', memberId, generationIdOrMemberEpoch: memberEpoch }
      assert.equal(firstCode(await group.commit({ [partitionIndex]: 1 }, sender).value()), errorCode)
      const topics = [{ name: 'topic', topicId: TOPIC_ID, partitions: [{ partitionIndex }] }]
      const request = TxnOffsetCommitRequest.create({ ...sender, generationId: memberEpoch, producerId: 7, topics })
      const committed = await bench.answer(bench.coordinator.commitTransactionalOffsets(CONTEXT, request)).value()
      assert.equal(
        firstCode(committed),
        errorCode === ErrorCode.STALE_MEMBER_EPOCH ? ErrorCode.ILLEGAL_GENERATION : errorCode
      )
      const fetched = bench.coordinator.fetchOffsets(
        CONTEXT,
        { groupId: 'g', memberId, memberEpoch, topics: null },
        false
      )
      await bench.answer(fetched).expect({ errorCode: errorCode || ErrorCode.STALE_MEMBER_EPOCH })
    }
    const early = group.commit({ [moved]: 1 }, { memberId: 'a', generationIdOrMemberEpoch: a.epoch, version: 8 })
    assert.equal(firstCode(await early.value()), ErrorCode.UNSUPPORTED_VERSION)
    assert.equal(await group.offset(moved), -1)
    assert.equal((await a.beat({ memberEpoch: old, ...owning(kept) })).errorCode, ErrorCode.NONE)
    assert.equal((await a.beat({ memberEpoch: old, ...owning(0, 1) })).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
  })

  test(`${kind}: a member that keeps what it should give up is removed, also by a new coordinator`, async () => {
    for (const moves of [false, true]) {
      const { bench, a, b } = await start()
      await settle(a)
      await b.beat()
      await a.beat()
      if (moves) await bench.failOver()
      await bench.advance(30_001)
      await settle(b)
      assert.equal((await a.beat()).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
      assert.equal(b.owned.size, 2)
    }
  })

  test(`${kind}: the offsets of a topic in use are neither deleted nor expired`, async () => {
    const { bench, group, a } = await start()
    for (const topic of ['topic', 'unused']) await group.commit({ 0: 5, 1: 6 }, { topic }).value()
    await settle(a)
    assert.equal(firstCode(await group.deleteOffsets('topic', [0]).value()), ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC)
    assert.equal(firstCode(await group.deleteOffsets('unused', [0]).value()), ErrorCode.NONE)
    const offsets = async () => [await group.offset(0), await group.offset(1, { topic: 'unused' })]
    await bench.advance(4_000)
    assert.deepEqual(await offsets(), [5, 6])
    await bench.advance(2_000)
    assert.deepEqual(await offsets(), [5, -1])
    await a.beat({ memberEpoch: -1 })
    await bench.advance(3_000)
    assert.deepEqual(await offsets(), [5, -1], 'the retention counts from the last use')
    await bench.advance(3_000)
    assert.deepEqual([await offsets(), await group.delete()], [[-1, -1], ErrorCode.GROUP_ID_NOT_FOUND])
  })
}

test('a streams member does not replace a classic group with members', async () => {
  const bench = await GroupBench.start()
  await bench.group().stable(1)
  assert.equal((await new StreamsClient(bench, 'a').beat()).errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  assert.equal(bench.group().state, 'Stable')
})

test('a former coordinator describes no group of any type', async () => {
  const { coordinator } = await GroupBench.start()
  coordinator.onResignation(0)
  const described = [
    ...coordinator.describeConsumerGroups(['g']),
    ...coordinator.describeStreamsGroups(['g']),
    ...coordinator.share.describe(['g']),
    await coordinator.share.describeOffsets({ groupId: 'g', topics: null })
  ]
  assert.deepEqual(
    described.map(({ errorCode }) => errorCode),
    Array(4).fill(ErrorCode.NOT_COORDINATOR)
  )
})
