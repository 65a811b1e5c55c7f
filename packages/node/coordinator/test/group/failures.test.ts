import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { GroupBench } from '../support/group-bench.ts'

test('a new group whose record cannot be written is removed, and its member gets an error', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  bench.log.failures.push(ErrorCode.NOT_ENOUGH_REPLICAS)
  const joined = group.join('', { version: 3 })
  await joined.expect({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE })
  assert.equal(group.state, 'Dead')
  await bench.advance(60_000)
  await group.stable(1)
})

test('a member id issued for a group that could not be written is unknown', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  bench.log.failures.push(ErrorCode.KAFKA_STORAGE_ERROR)
  const { memberId } = await group.join('').expect({ errorCode: ErrorCode.MEMBER_ID_REQUIRED })
  await group.join(memberId).expect({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID })
})

test('when assignments cannot be written all members get an error and the group rebalances', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const one = await group.enter()
  const two = await group.enter()
  await bench.advance(6_000)
  const waiting = group.sync(two.memberId, 1)
  bench.log.failures.push(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await group
    .sync(one.memberId, 1, { [one.memberId]: 'x' })
    .expect({ errorCode: ErrorCode.NOT_COORDINATOR, assignment: Buffer.alloc(0) })
  await waiting.expect({ errorCode: ErrorCode.NOT_COORDINATOR })
  assert.equal(group.state, 'PreparingRebalance')
  const again = group.join(one.memberId)
  await group.join(two.memberId).expect({ errorCode: 0, generationId: 2 })
  await again.expect({ errorCode: 0 })
})

test('a group whose record outgrows max.message.bytes cannot become stable', async () => {
  const bench = await GroupBench.start()
  bench.log.maxBytes = 10_000
  const group = bench.group()
  const { memberId, joined } = await group.enter({ protocols: [{ name: 'range', metadata: Buffer.alloc(6_000) }] })
  await bench.advance(3_000)
  await joined.expect({ errorCode: 0 })
  await group.sync(memberId, 1, { [memberId]: 'x'.repeat(6_000) }).expect({ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR })
  assert.equal(group.state, 'PreparingRebalance')
})

test('a request that waits too long for the log ends with an error, and the state is right when the write succeeds after all', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  bench.log.isAutoCommitting = false
  const committed = group.commit({ 0: 7 })
  await bench.advance(4_999)
  await committed.expectParked()
  assert.equal(await group.offset(0), -1, 'uncommitted offsets are invisible')
  await bench.advance(1)
  const { topics } = await committed.value()
  assert.equal(topics[0].partitions[0].errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  bench.log.commit()
  assert.equal(await group.offset(0), 7)
})

test('requests during loading and after a move of the coordinator get the matching errors', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const { members } = await group.stable(1)
  bench.coordinator.onResignation(0, 0)
  await group.join('').expect({ errorCode: ErrorCode.NOT_COORDINATOR })
  await group.heartbeat(members[0], 1).expect({ errorCode: ErrorCode.NOT_COORDINATOR })
  await group.fetch([0]).expect({ errorCode: ErrorCode.NOT_COORDINATOR })
  await group.fetch([0], { requireStable: true }).expect({ errorCode: ErrorCode.NOT_COORDINATOR })
  assert.equal(group.describe().errorCode, ErrorCode.NOT_COORDINATOR)
  assert.equal(await group.delete(), ErrorCode.NOT_COORDINATOR)
  bench.coordinator.onElection(0, 1)
  const early = group.join('')
  const beat = group.heartbeat(members[0], 1)
  const fetched = group.fetch([0])
  await early.expect({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS })
  await beat.expect({ errorCode: 0 })
  await fetched.expect({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS })
  await bench.advance(0)
  await group.heartbeat(members[0], 1).expect({ errorCode: 0 })
  bench.coordinator.onResignation(0, 0)
  await group.heartbeat(members[0], 1).expect({ errorCode: 0 })
})

test('when the coordinator moves, parked requests are answered and no timer stays behind', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const parked = await group.enter()
  const other = bench.group('other')
  const leader = await other.enter()
  const follower = await other.enter()
  await bench.advance(1_000)
  await parked.joined.expectParked()
  await bench.advance(5_000)
  const waiting = other.sync(follower.memberId, 1)
  await other.join(leader.memberId).expect({ errorCode: 0 })
  const again = await group.enter()
  bench.coordinator.close()
  await again.joined.expect({ errorCode: ErrorCode.NOT_COORDINATOR })
  await waiting.expect({ errorCode: ErrorCode.NOT_COORDINATOR })
  await bench.world.settle()
  assert.equal(bench.world.pendingTimers, 0)
})

test('a stable group survives a move of its coordinator with its full state', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const { members } = await group.stable(3)
  const before = group.describe()
  await bench.failOver()
  assert.deepEqual(group.describe(), before)
  for (const memberId of members) await group.heartbeat(memberId, 1).expect({ errorCode: 0 })
  await group.sync(members[2], 1).expect({ errorCode: 0, assignment: Buffer.from(`assignment of ${members[2]}`) })
  await bench.advance(9_999)
  assert.equal(group.state, 'Stable', 'sessions start anew')
  await bench.advance(1)
  assert.equal(group.state, 'Empty')
})

test('records lost on the way to the disk are removed from the state too', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  await group.commit({ 0: 1 }).value()
  bench.log.isAutoCommitting = false
  const lost = group.commit({ 0: 2 })
  await bench.world.settle()
  bench.log.loseUncommitted()
  const { topics } = await lost.value()
  assert.equal(topics[0].partitions[0].errorCode, ErrorCode.NOT_COORDINATOR)
  await bench.advance(0)
  bench.log.isAutoCommitting = true
  assert.equal(await group.offset(0), 1)
  await group.commit({ 0: 3 }).value()
  assert.equal(await group.offset(0), 3)
  await bench.failOver()
  assert.equal(await group.offset(0), 3)
})

test('client ids cannot forge log lines', async () => {
  const bench = await GroupBench.start()
  await bench.group('a\nFATAL forged').stable(1, { clientId: 'x\nFATAL forged', reason: 'y\nFATAL forged' })
  assert.ok(bench.world.lines.length > 0)
  for (const { message } of bench.world.lines) assert.ok(!message.includes('\n'), message)
})

test('each refusal of the log reaches a client as an error that it can handle', async () => {
  const bench = await GroupBench.start()
  const group = bench.group()
  const causes = {
    COORDINATOR_NOT_AVAILABLE: ['UNKNOWN_TOPIC_OR_PARTITION', 'NOT_ENOUGH_REPLICAS', 'REQUEST_TIMED_OUT'],
    NOT_COORDINATOR: ['NOT_LEADER_OR_FOLLOWER', 'KAFKA_STORAGE_ERROR'],
    INVALID_COMMIT_OFFSET_SIZE: ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE'],
    UNKNOWN_SERVER_ERROR: ['INVALID_FETCH_SIZE'],
    COORDINATOR_LOAD_IN_PROGRESS: ['NETWORK_EXCEPTION']
  } as const
  for (const [expected, names] of Object.entries(causes))
    for (const name of names) {
      bench.log.failures.push(ErrorCode[name])
      const { topics } = await group.commit({ 0: 1 }).value()
      assert.equal(topics[0].partitions[0].errorCode, ErrorCode[expected as keyof typeof causes], name)
    }
})
