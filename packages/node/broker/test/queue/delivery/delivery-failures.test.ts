import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeEndMarker } from '@odradek/coordinator'
import { decodeRecords, ErrorCode, encodeBatch, iterateBatches } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { Deliveries } from '../../../src/queue/delivery/deliveries.ts'
import { decodeDelivery, encodeOpen } from '../../../src/queue/delivery/delivery-records.ts'
import { holdEarly } from '../../../src/queue/delivery/hold-early.ts'
import { readOpenGroups } from '../../../src/queue/delivery/open-groups.ts'
import type { Partition } from '../../../src/replica/partition.ts'
import { UNWANTED } from '../../support/partitions.ts'
import { configRecord, fail, type Placement, VirtualNode } from '../../support/virtual-node.ts'

const ALONE = { replicas: [1] }

async function openDelivering(placement: Placement = ALONE) {
  const node = await VirtualNode.open()
  const { world } = node
  const deliveries = new Deliveries(world)
  Object.assign(node.host, { onRole: (one: Partition) => deliveries.updatePartition(one) })
  node.publish(configRecord('odradek.deliver.at.enable', 'true'))
  const partition = await node.addReplica(placement)
  const { log } = partition
  await world.advance(0)
  const send = (value: string, delayMs = 1000, fields = {}) => {
    const now = world.clock.now()
    const records = [{ value, headers: [{ key: 'deliverAt', value: String(now + delayMs) }] }]
    return partition.clientLog.append(encodeBatch({ timestamp: now, records, ...fields }), { origin: 'client', now })
      .errorCode
  }
  /** The first letters of all values that consumers will see. */
  const deliveredAfter = async (ms: number) => {
    await world.advance(ms)
    const files = await Promise.all(log.state.segments.map(({ file }) => world.disk.readFile(file.path)))
    return iterateBatches(Buffer.concat(files))
      .flatMap((batch) => (batch.isControl ? [] : decodeRecords(batch).map(({ value }) => String(value)[0])))
      .join('')
  }
  const elect = (leader: number) => node.place({ ...placement, leader, leaderEpoch: partition.leaderEpoch + 1 })
  const roll = () => world.settle().then(() => log.runTask(async () => void log.roll(world.clock.now())))
  return { node, world, deliveries, partition, log, send, deliveredAfter, elect, roll }
}
type Bench = Awaited<ReturnType<typeof openDelivering>>

test('a record is delivered once after a read or an append has failed, even while a new leader loads', async (t) => {
  const refuse = () => ({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR, buffers: [], nextOffset: 0 })
  for (const isLoading of [false, true])
    for (const [call, fault] of [
      ['read', fail],
      ['read', refuse],
      ['append', refuse]
    ] as const) {
      const { world, log, send, deliveredAfter, elect } = await openDelivering()
      send('a')
      await world.advance(999)
      if (isLoading) [-1, 1].forEach(elect)
      t.mock.method(log, call, fault, { times: 1 })
      assert.deepEqual(
        [await deliveredAfter(500), await deliveredAfter(1000), await deliveredAfter(120_000)],
        ['', 'a', 'a']
      )
    }
})

test('a delivery that a full disk has lost is repeated, and a lost or refused record is not delivered', async () => {
  for (const losesDelivery of [true, false]) {
    const { world, log, send, deliveredAfter } = await openDelivering()
    send('a', 1000, { producerId: 1, producerEpoch: 0, baseSequence: 0 })
    assert.equal(
      send('x', 1000, { producerId: 1, producerEpoch: 0, baseSequence: 5 }),
      ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    )
    await world.settle()
    world.disk.isFullFor = (path) => path.endsWith('.log')
    if (!losesDelivery) send('y')
    await world.advance(losesDelivery ? 1000 : 0)
    world.disk.isFullFor = undefined
    log.directory.setWritable()
    await world.settle()
    send('b', 9000)
    assert.equal(log.retainedFrom?.(), 0)
    assert.equal(await deliveredAfter(2000), 'a')
    assert.equal(await deliveredAfter(120_000), 'ab')
  }
})

test('a due record waits for its commit and for enough in-sync replicas', async () => {
  const { node, partition, log, send, deliveredAfter } = await openDelivering({ replicas: [1, 2] })
  send('a')
  send('b', 9000)
  assert.equal(await deliveredAfter(5000), '')
  partition.onFollowerFetch({ replicaId: 2, brokerEpoch: 200, fetchOffset: log.logEndOffset, logStartOffset: 0 })
  assert.equal(await deliveredAfter(0), 'a')
  assert.equal(log.retainedFrom?.(), 0)
  partition.minInsyncReplicas = 2
  node.place({ isr: [1] })
  assert.equal(await deliveredAfter(5000), 'a')
  node.place()
  assert.equal(await deliveredAfter(1000), 'ab')
})

test('a leader delivers once whatever happens while it reads', async (t) => {
  const rows: [(bench: Bench) => unknown, string][] = [
    [({ elect }) => [-1, 1].forEach(elect), 'a'],
    [({ send }) => send('b', 1), 'ab'],
    [({ elect }) => elect(-1), ''],
    [({ partition }) => partition.fail(ErrorCode.KAFKA_STORAGE_ERROR), ''],
    [({ deliveries }) => deliveries.close(), ''],
    [({ partition, log }) => partition.reconfigure({ ...log.config, deliversAtTime: false }, 1), '']
  ]
  for (const isLoading of [false, true])
    for (const [change, expected] of rows) {
      const bench = await openDelivering()
      const { world, log } = bench
      const [slow, read] = [Promise.withResolvers<void>(), log.read.bind(log)]
      bench.send('a')
      if (isLoading) [-1, 1].forEach(bench.elect)
      t.mock.method(log, 'read', (...given: Parameters<typeof read>) => slow.promise.then(() => read(...given)), {
        times: 1
      })
      await world.advance(1000)
      change(bench)
      await world.advance(10)
      slow.resolve()
      assert.deepEqual(await bench.deliveredAfter(10), expected)
      assert.equal(world.pendingTimers, Number(expected !== ''))
      assert.deepEqual(log.retainedFrom !== undefined, expected !== '')
    }
})

test('waiting records that exceed the retention size do not move without end', async () => {
  const { world, log, send, deliveredAfter } = await openDelivering()
  log.updateConfig({ ...log.config, retentionBytes: 100_000, segmentBytes: 400_000 })
  for (const letter of 'abcd') send(letter.repeat(300_000), 100_000)

  await world.advance(90_000)
  assert.ok(log.sizeInBytes < 4_000_000, `the log has ${log.sizeInBytes} bytes`)
  assert.equal((await deliveredAfter(10_000)).length, 4)
})

test('a new leader ends a log with a record where it finds an empty batch', async () => {
  const { world, partition, log, send, elect } = await openDelivering()
  send('a')
  await world.settle()
  elect(-1)
  await partition.truncateTo(log.logEndOffset - 1, UNWANTED)
  elect(1)
  await world.advance(10)

  const batches = iterateBatches(await world.disk.readFile(log.state.activeSegment.file.path))
  assert.equal(batches.at(-1)?.count, 1)
})

test('a topic that no longer delivers at a time takes records at once', async () => {
  const { world, partition, log, send, deliveredAfter } = await openDelivering()
  partition.reconfigure({ ...log.config, deliversAtTime: false }, 1)
  send('a')
  assert.equal(await deliveredAfter(0), 'a')
  assert.equal(world.pendingTimers, 0)
})

test('a control record whose batch was truncated counts for nothing', async () => {
  for (const [beforeMs, lostOffsets, expected] of [
    [0, 2, 'b'],
    [1000, 1, 'ba']
  ] as const) {
    const { world, partition, log, send, deliveredAfter, elect } = await openDelivering()
    send('a')
    await world.advance(beforeMs)
    elect(-1)
    await partition.truncateTo(log.logEndOffset - lostOffsets, UNWANTED)
    elect(1)
    send('b', 0)
    assert.equal(await deliveredAfter(5000), expected)
  }
})

test('a new leader finds the waiting records by the list in the last segment, and skips deleted ones', async (t) => {
  const { world, log, send, deliveredAfter, elect, roll } = await openDelivering()
  send('x', 100_000)
  send('b', 100_000)
  send('a')
  await roll()
  await world.advance(60_000)
  log.advanceLogStartOffset(2)
  const read = t.mock.method(log, 'read')
  for (const leader of [-1, 1]) elect(leader)
  await world.advance(0)
  assert.equal(Math.min(...read.mock.calls.map((call) => call.arguments[0])), 9)
  assert.equal(await deliveredAfter(40_000), 'ab')
})

test('records that exceed one append are all moved before retention by size, and all delivered', async () => {
  const { world, log, send, deliveredAfter, roll } = await openDelivering()
  for (const letter of 'abc') send(letter.repeat(270_000), 100_000)
  await roll()
  send('n'.repeat(900_000), 0)
  log.updateConfig({ ...log.config, retentionBytes: 1_700_000 })
  await world.advance(60_000)
  log.advanceLogStartOffset(6)
  assert.equal(await deliveredAfter(40_000), 'nabc')
})

const TRANSACTION = { producerEpoch: 0, baseSequence: 0, isTransactional: true }

test('the records of an open transaction are neither moved nor delivered, and only those of an aborted one are dropped', async () => {
  const { world, partition, log, send, deliveredAfter } = await openDelivering()
  log.updateConfig({ ...log.config, retentionMs: 4000 })
  send('x', 1000, { ...TRANSACTION, producerId: 1 })
  send('a', 1000, { ...TRANSACTION, producerId: 2 })
  send('y', 1000, { ...TRANSACTION, producerId: 3 })
  assert.equal(await deliveredAfter(5000), '')
  assert.equal(log.logEndOffset, 9)
  assert.equal(log.retainedFrom?.(), 0)
  const now = world.clock.now()
  for (const producerId of [1, 2, 3])
    partition.append(
      encodeEndMarker({ producerId, producerEpoch: 0, isCommit: producerId === 2, coordinatorEpoch: 0 }, 0, now),
      { origin: 'coordinator', now }
    )
  assert.equal(await deliveredAfter(0), 'a')
  assert.equal(log.retainedFrom?.(), Infinity)
})

test('a batch that is refused or repeated leaves nothing waiting', async () => {
  const { world, log, send } = await openDelivering()
  for (const [baseSequence, delayMs] of [
    [0, 1000],
    [0, 9000],
    [5, 9000]
  ])
    send('a', delayMs, { producerId: 1, producerEpoch: 0, baseSequence })
  await world.advance(1000)
  assert.equal(log.retainedFrom?.(), Infinity)
})

test('a new leader finds a record that was not written yet at its election', async (t) => {
  const { world, log, send, elect, deliveredAfter } = await openDelivering()
  const { file } = log.state.activeSegment
  const [slow, write] = [Promise.withResolvers<void>(), file.write.bind(file)]
  t.mock.method(file, 'write', (...given: Parameters<typeof write>) => slow.promise.then(() => write(...given)))
  send('a')
  for (const leader of [-1, 1]) elect(leader)
  await world.advance(0)
  slow.resolve()
  assert.equal(await deliveredAfter(1000), 'a')
})

test('records are read again when segments have changed during their read, and the buffers are returned', async (t) => {
  const { world, log, send, deliveredAfter } = await openDelivering()
  send('x')
  await world.settle()
  const [found, release] = [await log.read(0, { maxBytes: 1000, minOneBatch: true }), t.mock.fn()]
  t.mock.method(log, 'read', () => {
    log.advanceLogStartOffset(2)
    log.state.filesMoved()
    return { ...found, release }
  })
  assert.equal(await deliveredAfter(1000), '')
  assert.equal(release.mock.callCount(), 1)
})

test('the search for waiting records continues after a deletion, and stops at a control record of a later version', async (t) => {
  const { world, partition, log, send } = await openDelivering()
  send('x')
  send('a')
  await world.settle()
  t.mock.method(log, 'read', () => log.advanceLogStartOffset(2) && { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }, {
    times: 1
  })
  const search = () => readOpenGroups(log, log.logEndOffset, () => undefined)
  assert.deepEqual([...(await search()).keys()], [3])
  const records = [{ key: Buffer.from('00004f46', 'hex'), value: Buffer.of(0, 1) }]
  partition.append(encodeBatch({ records, baseOffset: 6, partitionLeaderEpoch: 3, isControl: true }), {
    origin: 'replication',
    now: 1
  })
  await world.settle()
  await assert.rejects(search(), /later version/)
})

test('a batch with more times than its partition has room for is refused', () => {
  const records = [2e12, 3e12].map((ms) => ({ value: 'v', headers: [{ key: 'deliverAt', value: String(ms) }] }))
  const checked = { errorCode: ErrorCode.NONE, batches: iterateBatches(encodeBatch({ records })) }
  const hold = (groupsMax: number) =>
    holdEarly(partial(checked), { now: 0, leaderEpoch: 0, decompressedBytesMax: 1000, groupsMax }).records
  assert.deepEqual([hold(1).errorCode, hold(2).errorCode], [ErrorCode.INVALID_RECORD, ErrorCode.NONE])
  assert.deepEqual(
    hold(1).recordErrors.map(({ batchIndex }) => batchIndex),
    [1]
  )
})

test('a record that is lost while a new leader loads is not taken for waiting', async (t) => {
  const { world, partition, log, send, elect, deliveredAfter } = await openDelivering()
  send('a')
  for (const leader of [-1, 1]) elect(leader)
  const slow = Promise.withResolvers<void>()
  t.mock.method(log.writer, 'whenWritten', () => slow.promise, { times: 1 })
  await world.advance(0)
  world.disk.isFullFor = (path) => path.endsWith('.log')
  send('x')
  await world.settle()
  world.disk.isFullFor = undefined
  log.directory.setWritable()
  slow.resolve()
  assert.equal(await deliveredAfter(5000), 'a')
  const batches = iterateBatches(await world.disk.readFile(log.state.activeSegment.file.path))
  assert.deepEqual(
    batches.map((batch) => batch.partitionLeaderEpoch),
    [3, 3, 3, partition.leaderEpoch, partition.leaderEpoch]
  )
})

test('a move that fails is repeated a second later', async (t) => {
  const { world, log, send } = await openDelivering()
  log.updateConfig({ ...log.config, retentionMs: 80_000 })
  send('a', 500_000)
  t.mock.method(log, 'read', fail, { times: 1 })
  for (const [ms, firstOffset] of [
    [50_000, 0],
    [1000, 4]
  ]) {
    await world.advance(ms)
    assert.equal(log.retainedFrom?.(), firstOffset)
  }
})

test('the list of waiting records keeps the origin and the producer of each', () => {
  const groups = [
    { offset: 1, dueMs: 2, originOffset: 3, producerId: 4 },
    { offset: 5, dueMs: 6, originOffset: 7, producerId: -1 }
  ]
  assert.deepEqual(decodeDelivery(iterateBatches(encodeOpen({ baseOffset: 9, leaderEpoch: 1, now: 1 }, groups))[0]), [
    { type: 'open', groups }
  ])
})

test('a record of a committed transaction is delivered although its producer has aborted the ones around it', async () => {
  const { world, partition, send, deliveredAfter } = await openDelivering()
  const now = world.clock.now()
  for (const [baseSequence, value] of [...'xay'].entries()) {
    send(value, 1000, { ...TRANSACTION, producerId: 1, baseSequence })
    partition.append(
      encodeEndMarker({ producerId: 1, producerEpoch: 0, isCommit: value === 'a', coordinatorEpoch: 0 }, 0, now),
      { origin: 'coordinator', now }
    )
  }
  assert.equal(await deliveredAfter(1000), 'a')
})

test('records of one batch with different times keep them through a move and an election', async () => {
  const { world, partition, log, deliveredAfter, elect } = await openDelivering()
  log.updateConfig({ ...log.config, retentionMs: 8000 })
  const now = world.clock.now()
  const records = Object.entries({ b: 9000, a: 7000 }).map(([value, ms]) => ({
    value,
    headers: [{ key: 'deliverAt', value: String(now + ms) }]
  }))
  const { lastOffset } = partition.clientLog.append(encodeBatch({ timestamp: now, records }), { origin: 'client', now })
  assert.equal(lastOffset, log.logEndOffset - 1)
  await world.advance(6000)
  log.advanceLogStartOffset(lastOffset + 1)
  for (const leader of [-1, 1]) elect(leader)
  assert.deepEqual([await deliveredAfter(1000), await deliveredAfter(2000)], ['a', 'ab'])
})
