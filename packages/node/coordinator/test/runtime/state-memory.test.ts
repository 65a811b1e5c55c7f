import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SnapshotRegistry } from '@odradek/base'
import { AlterShareGroupOffsetsRequest, ErrorCode, TxnOffsetCommitRequest } from '@odradek/protocol'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { NodeMemory, ShardMemory } from '../../src/runtime/state-memory.ts'
import { TaskOffsets } from '../../src/streams/task-offsets.ts'
import { GroupBench } from '../support/group-bench.ts'
import { TransactionBench } from '../support/transaction-bench.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE: FULL } = ErrorCode
/** The estimate for an id of one letter. */
const ID_BYTES = 1008

test('a loaded id moves with all its bytes to the first principal that enlarges it, and is uncounted once', () => {
  const memory = new ShardMemory(new SnapshotRegistry())
  const set = (sender: string, bytes: number) => {
    Object.assign(memory, { sender }).claim('g')
    memory.setPart('g', 'part', bytes)
    return Array.from(memory.owners(), (owner) => `${owner}${memory.bytes(owner) - ID_BYTES}`).join()
  }
  assert.deepEqual([set('', 5), set('a', 0), set('b', 7), set('c', 9)], ['5', '0', 'b7', 'b9'])
  for (const _ of [1, 2]) memory.remove('g')
  assert.equal(memory.bytes(), 0)
})

test('an owner beyond its share makes room itself, and in a full node the largest one does', () => {
  const shard = new ShardMemory(new SnapshotRegistry())
  const node = new NodeMemory({
    world: new VirtualWorld(),
    subject: '',
    bytesMax: () => 100_000,
    shards: () => [shard],
    expiresEarly: true
  })
  const shrinks = (sender: string) => node.ownerToShrink(Object.assign(shard, { sender }), 'new')
  shard.add('g', 60_000)
  assert.equal(shrinks(''), undefined)
  for (const [sender, bytes] of Object.entries({ a: 50_000, b: 70_000, c: 1 }))
    Object.assign(shard, { sender }).add(sender, bytes)
  assert.deepEqual([shrinks('a'), shrinks('c')], ['a', 'b'])
})

test('a full node replaces offsets, and takes neither longer metadata nor new offsets of a transaction or a share group', async () => {
  let bytesMax = 1e9
  const bench = await GroupBench.start({ config: { stateBytesMax: () => bytesMax } })
  const commit = async (metadata: string) =>
    (await bench.group().commit({ 0: 1 }, { metadata }).value()).topics[0].partitions[0].errorCode
  await commit('a')
  bytesMax = 1
  const request = TxnOffsetCommitRequest.create({
    groupId: 'g',
    producerId: 1,
    topics: [[{}], [{}, { partitionIndex: 1 }]].map((partitions) => ({ name: 'topic', partitions }))
  })
  const { topics } = await bench
    .answer(bench.coordinator.commitTransactionalOffsets({ apiVersion: 4, clientId: '', clientHost: '' }, request))
    .value()
  const { errorCode } = await bench.coordinator.share.alterOffsets(
    AlterShareGroupOffsetsRequest.create({ groupId: 's' })
  )
  assert.deepEqual(
    [await commit('b'), await commit('bb'), topics[0].partitions[0].errorCode, errorCode],
    [NONE, FULL, FULL, FULL]
  )
})

test('deleted offsets and unused member ids give their memory back', async () => {
  const bench = await GroupBench.start({ config: { stateBytesMax: () => 10_000 } })
  const group = bench.group()
  for (let partition = 0; partition < 30; partition++) {
    const { topics } = await group.commit({ [partition]: 1 }, { metadata: 'x'.repeat(1000) }).value()
    assert.equal(topics[0].partitions[0].errorCode, NONE)
    await group.deleteOffsets('topic', [partition]).expect({ errorCode: NONE })
    await group.join('', { clientId: 'x'.repeat(500) }).expect({ errorCode: ErrorCode.MEMBER_ID_REQUIRED })
    await bench.advance(6000)
  }
  assert.equal(bench.coordinator.gauges().offsets, 0)
})

test('a full node takes usual transactions but no large one, and a new id once another has become idle', async () => {
  let bytesMax = 1e9
  const bench = await TransactionBench.start({ stateBytesMax: () => bytesMax })
  const many = Array.from({ length: 100 }, (_, index) => index)
  const first = await bench.expect(bench.init())
  await bench.expect(bench.add(first, many))
  const producer = await bench.expect(bench.end(first, true))
  bytesMax = ID_BYTES
  await bench.expect(bench.add(producer, many), FULL)
  await bench.expect(bench.add(producer, [0]))
  await bench.expect(bench.init('new'), FULL)
  await bench.world.advance(400_000)
  await bench.expect(bench.init('new'))
})

test('a report of task offsets replaces the last one, is dropped when it would grow in a full node, and is uncounted once', () => {
  const memory = { bytes: 0, hasRoom: true }
  const reports = new TaskOffsets({
    owner: () => 'a',
    hasRoomFor: () => memory.hasRoom,
    count: (_, change) => (memory.bytes += change)
  })
  const report = (memberId: string, length: number) => {
    reports.update('g', memberId, {
      taskOffsets: null,
      taskEndOffsets: Array.from({ length }, (_, partition) => ({ subtopologyId: '0', partition, offset: 1 }))
    })
    return memory.bytes / 150
  }
  assert.deepEqual([report('a', 1), report('b', 1), report('b', 2)], [1, 2, 3])
  memory.hasRoom = false
  assert.deepEqual([report('b', 2), report('b', 3), report('b', 1)], [3, 1, 1])
  reports.clear()
  reports.delete('g', 'a')
  assert.equal(memory.bytes, 0)
})
