// How a follower fetches, and aligns its log with the responses of a leader that the test plays.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LOG_END_PENDING, type MetadataRecord } from '@odradek/metadata'
import { ErrorCode, FetchResponse } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import type { TieredLeader } from '../../src/replica/replica-fetcher.ts'
import { damageBatch } from '../support/damage.ts'
import { type Fetched, type Follower, openFollower } from '../support/follower.ts'
import { appendTo, UNWANTED, written } from '../support/partitions.ts'
import {
  batchAt,
  brokerRecord,
  configRecord,
  fail,
  never,
  type Placement,
  TOPIC_ID,
  versionRecord,
  WITHOUT_DIRECTORIES
} from '../support/virtual-node.ts'

const { NONE, OFFSET_OUT_OF_RANGE, OFFSET_MOVED_TO_TIERED_STORAGE, NOT_LEADER_OR_FOLLOWER } = ErrorCode
const OUT_OF_SYNC = { leader: 2, isr: [2, 3] }

test('a follower aligns its log with each kind of response, and fetches from its new end', async () => {
  const outside = { errorCode: OFFSET_OUT_OF_RANGE }
  const rows: [Fetched, range: number[], placement?: Placement, leader?: object][] = [
    [{ records: batchAt(3), highWatermark: 4, logStartOffset: 2 }, [2, 4]],
    [{ records: batchAt(3).subarray(0, 5) }, [0, 3]],
    [{ records: batchAt(3), errorCode: NOT_LEADER_OR_FOLLOWER }, [0, 3]],
    [{ divergingEpoch: { epoch: 3, endOffset: 2 } }, [0, 2]],
    [{ divergingEpoch: { epoch: -1, endOffset: 1 } }, [0, 1]],
    [{ records: batchAt(2, 3, 4) }, [0, 2]],
    [{ records: batchAt(1, 3, 4), logStartOffset: 2, highWatermark: 5 }, [2, 5]],
    [{ records: batchAt(7), logStartOffset: 1 }, [1, 8]],
    [{ records: batchAt(3), logStartOffset: 3 }, [3, 4]],
    [{ records: batchAt(3), logStartOffset: 3 }, [3, 3], OUT_OF_SYNC],
    [{ records: batchAt(3), logStartOffset: 2 }, [2, 4], OUT_OF_SYNC],
    [outside, [0, 2], {}, { latest: 2 }],
    [outside, [5, 5], {}, { earliest: 5, latest: 9 }],
    [outside, [0, 3], {}, { earliest: 2, latest: 9 }],
    [outside, [0, 3], { leaderEpoch: 2 }, { latest: 9 }],
    [outside, [0, 0], { ...OUT_OF_SYNC, leaderEpoch: 2 }, { latest: 9 }]
  ]
  for (const [index, [fetched, expected, placement, offsets]] of rows.entries()) {
    const { world, respond, range, leader, waiting, log } = await openFollower(placement)
    assertFields(waiting[0].body, {
      replicaState: { replicaId: 1, replicaEpoch: 200 },
      topics: [
        { partitions: [{ fetchOffset: 3, lastFetchedEpoch: 3, currentLeaderEpoch: placement?.leaderEpoch ?? 3 }] }
      ]
    })
    Object.assign(leader, offsets)
    await respond(fetched)
    await world.advance(50)
    assert.deepEqual(range(), expected, `row ${index}`)
    assert.equal(waiting.length, 1, `row ${index}`)
    assert.deepEqual(world.halts, [], `row ${index}`)
    assert.equal(waiting[0].body.topics[0]?.partitions[0].fetchOffset ?? 3, log.logEndOffset)
  }
})

test('a response is dropped, and the session with it, when the replica has changed during the fetch', async () => {
  const rows: [(follower: Follower) => unknown, sessionEpochs: number[]][] = [
    [({ node }) => node.place({ leader: 2, leaderEpoch: 4 }), [0]],
    [({ partition }) => partition.truncateTo(2, UNWANTED), [0]],
    [({ node }) => node.place({ leader: 1, leaderEpoch: 4 }), []],
    [({ node, partition }) => node.replicas.remove(partition), []],
    [({ replication }) => replication.close(), []]
  ]
  for (const [change, sessionEpochs] of rows) {
    const follower = await openFollower()
    await change(follower)
    const before = follower.range()
    await follower.respond({ records: batchAt(3) })
    assert.deepEqual(follower.range(), before)
    assert.deepEqual(
      follower.waiting.map(({ body }) => body.sessionEpoch),
      sessionEpochs
    )
    assert.equal(follower.lines[0].isClosed, sessionEpochs.length === 0)
  }
})

test('after a lost or refused fetch the follower pauses, and names all its partitions again', async () => {
  for (const isLost of [true, false]) {
    const { world, respond, waiting, range } = await openFollower()
    await respond()
    assert.deepEqual(waiting[0].body.topics, [])
    if (isLost) waiting.shift()?.reject(new Error('planned'))
    else await respond({ records: batchAt(3) }, ErrorCode.INVALID_FETCH_SESSION_EPOCH)
    await world.advance(49)
    assert.equal(waiting.length, 0)
    await world.advance(1)
    assert.equal(waiting[0].body.sessionEpoch, 0)
    assert.equal(waiting[0].body.topics.length, 1)
    assert.deepEqual(range(), [0, 3])
  }
})

test('the delay of a failing partition doubles, starts again after a success or an election, and a lasting failure is logged once', async () => {
  const { node, world, respond, waiting } = await openFollower()
  const failFor = async (fetched: Fetched, ...delaysMs: number[]) => {
    for (const delayMs of delaysMs) {
      await respond(fetched)
      await world.advance(delayMs - 1)
      assert.equal(waiting.length, 0)
      await world.advance(1)
    }
  }
  await failFor({ errorCode: ErrorCode.CORRUPT_MESSAGE }, 50, 100, 200, 400, 800, 1000, 1000)
  assert.equal(world.errors.length, 1)
  await respond()
  await failFor({ errorCode: NOT_LEADER_OR_FOLLOWER }, 50, 100, 200, 400, 800)
  await respond({ errorCode: NOT_LEADER_OR_FOLLOWER })
  node.place({ leader: 2, leaderEpoch: 4 })
  await world.settle()
  assert.equal(world.errors.length, 1)
  await failFor({ records: batchAt(3).fill(7, 30, 31) }, 50, 100)
  assert.equal(world.errors.length, 2)
})

test("a full follower stops fetching, follows the leader's log start every ten seconds, and continues when it has room", async () => {
  const { node, world, respond, waiting, log, leader, range } = await openFollower()
  log.directory.setReadOnly('planned')
  Object.assign(leader, { earliest: 1, errorCode: NOT_LEADER_OR_FOLLOWER })
  await respond({ records: batchAt(3) })
  assert.deepEqual(range(), [0, 3])
  const rows: [object, startOffset: number][] = [
    [{ errorCode: NONE, onLookup: () => node.place({ leader: 2, leaderEpoch: 4 }) }, 0],
    [{ onLookup() {} }, 1],
    [{ earliest: 9 }, 3]
  ]
  for (const [index, [change, startOffset]] of rows.entries()) {
    Object.assign(leader, change)
    await world.advance(10_050)
    assert.deepEqual(range(), [startOffset, 3])
    assert.equal(waiting.length, 0)
    assert.deepEqual(leader.lookups, index + 2)
  }
  assert.match(String(await world.disk.readFile('/data/log-start-offset-checkpoint')), /events 0 3/)
  log.directory.setWritable()
  await world.advance(1000)
  await respond({ records: batchAt(3) })
  assert.deepEqual(range(), [3, 4])
})

test('a torn log fetches nothing', async () => {
  const { world, waiting } = await openFollower({ isTorn: true })
  await world.advance(3000)
  assert.equal(waiting.length, 0)
})

test('a replica that has stepped down and one above its quota fetch nothing', async () => {
  const damage = ({ log }: Follower) => damageBatch(log, 0)
  const throttle = ({ node, partition }: Follower) => {
    node.reconfigure({ 'follower.replication.throttled.rate': '30' })
    partition.throttles.asFollower = true
  }
  const move = ({ node }: Follower) =>
    node.reconfigure({ 'odradek.balance.enable': 'true', 'odradek.move.bytes.per.second': '30' })
  const rows: [(follower: Follower) => unknown, Placement, fetchesNowAndLater: number[]][] = [
    [damage, {}, [1, 1]],
    [damage, OUT_OF_SYNC, [0, 0]],
    [throttle, {}, [1, 1]],
    [throttle, OUT_OF_SYNC, [0, 1]],
    [move, OUT_OF_SYNC, [1, 1]],
    [move, { ...OUT_OF_SYNC, addingReplicas: [1] }, [0, 1]]
  ]
  for (const [change, placement, expected] of rows) {
    const follower = await openFollower(placement)
    await change(follower)
    await follower.respond({ records: batchAt(3) })
    const first = follower.waiting.length
    await follower.world.advance(3000)
    assert.deepEqual([first, follower.waiting.length], expected, change.name)
  }
})

test('a partition waits for its restore from tiered storage, while the others fetch with a short wait', async () => {
  const { node, world, replication, respond, waiting, remote, leader } = await openFollower()
  await node.addReplica({ leader: 2, partitionId: 1 }, replication)
  const [restored, began] = [Promise.withResolvers<void>(), Promise.withResolvers<TieredLeader>()]
  remote.restore = (_, leader) => {
    began.resolve(leader)
    return restored.promise
  }
  const next = () => [
    waiting[0].body.maxWaitMs,
    waiting[0].body.topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition))
  ]
  await respond({ errorCode: OFFSET_MOVED_TO_TIERED_STORAGE, logStartOffset: 2 })
  assert.deepEqual(next(), [10, [1]])
  const asked = await began.promise
  assert.equal(asked.logStartOffset, 2)
  assert.deepEqual(await asked.endOffsetForEpoch(2), { epoch: 2, endOffset: 8 })
  assertFields(leader.lastLookup, { replicaId: 1, topics: [{ partitions: [{ leaderEpoch: 2 }] }] })
  leader.errorCode = ErrorCode.FENCED_LEADER_EPOCH
  await assert.rejects(asked.endOffsetForEpoch(3), /FENCED_LEADER_EPOCH/)
  restored.reject(new Error('planned'))
  await world.advance(50)
  await respond({ partitionIndex: 1 })
  assert.deepEqual(next(), [500, [0]])
})

test('an empty log continues after the tiered records only for a tiered topic whose broker is set to', async () => {
  for (const [isEnabled, tier, expected] of [
    [true, {}, [[5, 5]]],
    [false, {}, []],
    [true, undefined, []]
  ] as const) {
    const { respond, remote, leader, log, range, waiting } = await openFollower(
      {},
      { 'follower.fetch.last.tiered.offset.enable': String(isEnabled) }
    )
    const restores: number[][] = []
    remote.restore = () => new Promise(() => restores.push(range()))
    log.updateConfig({ ...log.config, tier: partial(tier) })
    Object.assign(leader, { earliest: 5, latest: 9 })
    await respond({ errorCode: OFFSET_OUT_OF_RANGE })
    assert.deepEqual(restores, expected)
    assert.equal(waiting.length, 1 - expected.length)
  }
})

test('the records that made a log start again are dropped after an election, and a bug of the fetcher halts the broker', async (t) => {
  const { node, world, partition, respond, range } = await openFollower()
  const truncateFullyAndStartAt = partition.truncateFullyAndStartAt.bind(partition)
  partition.truncateFullyAndStartAt = (offset, grounds) =>
    truncateFullyAndStartAt(offset, grounds).then(() => void node.place({ leader: 2, leaderEpoch: 4 }))
  await respond({ records: batchAt(1, 3, 4), logStartOffset: 2 })
  assert.deepEqual(range(), [1, 1])
  t.mock.method(partition, 'appendFetched', () => assert.fail())
  await respond()
  assert.equal(world.halts.length, 1)
})

test("a connection follows the leader's address, and ends with its last partition or the broker", async () => {
  const { node, world, replication, lines } = await openFollower()
  await node.addReplica({ leader: 2, partitionId: 1 }, replication)
  const moved = brokerRecord(2, { endPoints: [{ name: 'PLAINTEXT', host: 'moved', port: 9092 }] })
  const steps: [() => unknown, string[]][] = [
    [() => node.place({ leader: 3 }), ['broker-2', 'broker-3']],
    [() => node.publish(moved) && node.place({ leader: 2, partitionId: 1 }), ['broker-3', 'moved']],
    [() => node.place({ leader: 9 }), ['moved']],
    [() => node.place({ leader: 3 }), ['moved', 'broker-3']],
    [() => node.place({ leader: -1 }), ['moved']],
    [() => node.place({ leader: 1 }), ['moved']],
    [() => replication.close(), []],
    [() => node.place({ leader: 3 }), []]
  ]
  for (const [step, hosts] of steps) {
    step()
    assert.deepEqual(
      lines.filter(({ isClosed }) => !isClosed).map(({ host }) => host),
      hosts
    )
    assert.equal(replication.fetchers.all().length, hosts.length)
  }
  assert.equal(world.pendingTimers, 0)
})

test('the controller learns the end of a leaderless log only when it is certain, and an uncertain log does not lead', async () => {
  const { node, replication, partition, remote, lines } = await openFollower({ leader: -1 })
  await node.addReplica({ leader: -1, replicas: [1], partitionId: 1 }, replication)
  const ends = () => replication.leaderlessLogEnds().map(({ endOffset }) => endOffset)
  assert.deepEqual(replication.leaderlessLogEnds(), [
    { topicId: TOPIC_ID, partition: 0, leaderEpoch: 3, endOffset: 3, epochs: [{ epoch: 3, startOffset: 0 }] }
  ])
  const truncated = partition.truncateTo(2, UNWANTED)
  assert.deepEqual(ends(), [LOG_END_PENDING])
  await truncated
  for (const [mayLead, isLeader] of [
    [false, false],
    [true, true],
    [false, true]
  ] as const) {
    remote.mayLead = () => mayLead
    node.place({ leaderEpoch: 4 })
    assert.deepEqual([partition.isLeader, ends(), lines], [isLeader, [], []])
  }
  node.place({ leader: -1, leaderEpoch: 5 })
  partition.fail(ErrorCode.KAFKA_STORAGE_ERROR)
  assert.deepEqual(ends(), [])
})

test('a log reports no leader epoch that its partition has never had', async () => {
  const { replication, log } = await openFollower({ leader: -1 })
  log.append(batchAt(3, 3 + 64), { origin: 'replication', now: 1, leaderEpoch: 3 })

  assertFields(replication.leaderlessLogEnds(), [{ endOffset: 4, epochs: [{ epoch: 3, startOffset: 0 }] }])
})

test('a torn log neither reports its end nor leads', async () => {
  const { node, replication, partition } = await openFollower({ leader: -1, isTorn: true })
  assertFields(replication.leaderlessLogEnds(), [{ endOffset: LOG_END_PENDING }])

  node.place({ leader: 1, leaderEpoch: 4 })
  assert.equal(partition.isLeader, false)
})

test('only the running process of an active broker may join the ISR', async () => {
  const { node, replication } = await openFollower()
  const rows: [MetadataRecord, brokerId: number, epoch: number, aliveEligibleStale: boolean[]][] = [
    [brokerRecord(2, { fenced: true }), 2, 200, [false, false, false]],
    [brokerRecord(2, { inControlledShutdown: true }), 2, 200, [true, false, false]],
    [brokerRecord(2), 2, 200, [true, true, false]],
    [brokerRecord(2), 2, 199, [true, false, true]],
    [brokerRecord(2), 2, 201, [true, false, true]],
    [brokerRecord(2), 9, 200, [false, false, true]],
    [brokerRecord(2), 2, -1, [true, true, true]],
    [versionRecord(WITHOUT_DIRECTORIES), 2, -1, [true, true, false]]
  ]
  for (const [record, id, epoch, expected] of rows) {
    node.publish(record)
    assert.deepEqual(
      [replication.isAlive(id), replication.isEligible(id, epoch), replication.isStale(id, epoch)],
      expected
    )
  }
})

test('changes of the ISR go one request at a time, and are repeated while the partition wants them and the broker runs', async () => {
  const { node, world, replication, partition, isrRequests } = await openFollower(
    { leader: 1 },
    { 'replica.lag.time.max.ms': '1000' }
  )
  const sent = () =>
    isrRequests.map(({ body }) =>
      body.topics[0].partitions.map((one) => `${one.partitionIndex}@${one.partitionEpoch}`).join()
    )
  await world.advance(1500)
  await node.addReplica({ partitionId: 1 }, replication)
  await world.advance(1500)
  assert.deepEqual(sent(), ['0@0'])
  assertFields(isrRequests[0].body, {
    brokerId: 1,
    brokerEpoch: 200,
    topics: [{ partitions: [{ leaderEpoch: 3, newIsrWithEpochs: [{ brokerId: 1, brokerEpoch: 200 }] }] }]
  })
  isrRequests.shift()?.reject(new Error('planned'))
  await world.advance(49)
  assert.deepEqual(sent(), [])
  await world.advance(1)
  assert.deepEqual(sent(), ['1@0,0@0'])
  node.place({ partitionId: 1, isr: [1] })
  isrRequests.shift()?.resolve({ errorCode: ErrorCode.NOT_CONTROLLER })
  await world.advance(50)
  assert.deepEqual(sent(), ['0@0'])
  isrRequests.shift()?.resolve({
    errorCode: NONE,
    topics: [
      {
        topicId: TOPIC_ID,
        partitions: [{ partitionIndex: 0, errorCode: NONE, leaderEpoch: 3, partitionEpoch: 1, isr: [1, 2] }]
      }
    ]
  })
  await world.advance(500)
  assert.deepEqual(
    [partition.isr, sent(), node.replicas.isrCounts],
    [[1, 2], ['0@1'], { expands: 0, shrinks: 1, failures: 0 }]
  )
  replication.close()
  isrRequests.shift()?.reject(new Error('planned'))
  await world.advance(5000)
  assert.deepEqual(sent(), [])
  assert.equal(world.pendingTimers, 0)
})

test('a new leader ends the waits of followers six times, or until each in-sync replica has fetched', async (t) => {
  for (const [fetching, count] of [
    [[2], 6],
    [[2, 3], 1]
  ] as const) {
    const { node, world, partition } = await openFollower({ leader: 1 })
    const complete = t.mock.method(node.replicas, 'completeFollowerFetches')
    const waits = (['logEnd', 'highWatermark'] as const).map((end) =>
      node.replicas.parkFetch({ partitions: [], end, missingBytes: 1, atMs: 9000, onDone() {} })
    )
    await world.advance(10)
    for (const replicaId of fetching)
      partition.onFollowerFetch({ replicaId, brokerEpoch: 200, fetchOffset: 3, logStartOffset: 0 })
    await world.advance(1000)
    assert.equal(complete.mock.callCount(), count)
    assert.deepEqual(
      waits.map(({ isDone }) => isDone),
      [true, false]
    )
  }
})

test('a log that has started again continues with the next records', async () => {
  const { respond, range } = await openFollower(OUT_OF_SYNC)
  for (const endOffset of [3, 4]) {
    await respond({ records: batchAt(3), logStartOffset: 3 })
    assert.deepEqual(range(), [3, endOffset])
  }
})

test("a log keeps its records when the leader's range begins at its end, and starts anew for a batch at the leader's start", async () => {
  const { respond, range, leader } = await openFollower()
  Object.assign(leader, { earliest: 3, latest: 9 })
  await respond({ errorCode: OFFSET_OUT_OF_RANGE })
  assert.deepEqual(range(), [0, 3])
  await respond({ records: batchAt(2, 3, 4), logStartOffset: 2 })
  assert.deepEqual(range(), [2, 6])
})

test('an idle partition is omitted when others use up its quota, and one that got records is listed last', async () => {
  const { node, replication, respond, waiting, partition } = await openFollower(OUT_OF_SYNC)
  await node.addReplica({ leader: 2, partitionId: 1 }, replication)
  partition.throttles.asFollower = true
  await respond({ records: batchAt(3) })
  assert.deepEqual(
    Array.from(replication.fetchers.all()[0].fetcher.copied, (one) => one.partition.partition),
    [1, 0]
  )
  node.reconfigure({ 'follower.replication.throttled.rate': '1' })
  await respond({ partitionIndex: 1 })
  assert.deepEqual(waiting[0].body.forgottenTopicsData, [{ topicId: TOPIC_ID, partitions: [0] }])
})

test('a full follower fetches until it has refused records, and ignores a response without news', async () => {
  const { node, log, respond, waiting, partition } = await openFollower()
  const reading = node.replicas.parkFetch({
    partitions: [partition],
    end: 'highWatermark',
    missingBytes: 1,
    atMs: 9000,
    onDone() {}
  })
  log.directory.setReadOnly('planned')
  await respond()
  assert.equal(waiting.length, 1)
  assert.equal(reading.isDone, false)
})

test('a stop leaves no timer of a leader or of a pausing follower', async () => {
  const { node, world, replication, respond } = await openFollower()
  await respond({ records: batchAt(3) })
  await respond({ errorCode: NOT_LEADER_OR_FOLLOWER })
  node.publish(configRecord('odradek.deliver.at.enable', 'true'))
  const led = await node.addReplica({ partitionId: 1, isr: [1, 2] }, replication)
  await world.advance(10)
  led.takeLateRole()
  led.onFollowerFetch({ replicaId: 3, brokerEpoch: 200, fetchOffset: 0, logStartOffset: 0 })
  for (let index = 0; index < 20; index++) replication.events.write('truncated', 'line')
  replication.close()
  await world.settle()
  assert.equal(world.pendingTimers, 0)
})

test('the buffer of a response is not reused while one of its partitions still needs its records', async () => {
  const { node, world, replication, partition, respond, waiting, leader } = await openFollower()
  await node.addReplica({ leader: 2, partitionId: 1 }, replication)
  await respond()
  partition.truncateFullyAndStartAt = never
  const partitions = [{ partitionIndex: 0, records: batchAt(1, 3, 4), logStartOffset: 2 }, { partitionIndex: 1 }]
  waiting[0].resolve(FetchResponse.create({ sessionId: 7, responses: [{ topicId: TOPIC_ID, partitions }] }))
  await world.settle()
  assert.equal(leader.returnedBuffers, 1)
})

test('a change of the ISR that the response omits or fails is repeated after a pause, with the current broker epoch', async () => {
  for (const partitions of [[], [{ partitionIndex: 0, errorCode: ErrorCode.UNKNOWN_SERVER_ERROR }]]) {
    const { node, world, isrRequests } = await openFollower({ leader: 1 }, { 'replica.lag.time.max.ms': '1000' })
    await world.advance(1500)
    isrRequests[0].resolve({ errorCode: NONE, topics: [{ topicId: TOPIC_ID, partitions }] })
    await world.advance(49)
    node.publish(brokerRecord(1, { brokerEpoch: 300 }))
    await world.advance(1)
    assert.deepEqual(
      isrRequests.map(({ body }) => body.brokerEpoch),
      [200, 300]
    )
  }
})

test('a fetch names the current broker epoch and log start, and goes to the current port of the leader', async () => {
  const { node, world, log, respond, waiting, lines } = await openFollower()
  node.publish(brokerRecord(1, { brokerEpoch: 300 }))
  log.advanceLogStartOffset(1)
  await world.advance(3000)
  await respond({ partitionIndex: 9 })
  assertFields(waiting[0].body, {
    replicaState: { replicaEpoch: 300 },
    topics: [{ partitions: [{ logStartOffset: 1 }] }]
  })
  node.publish(brokerRecord(2, { endPoints: [{ name: 'PLAINTEXT', host: 'broker-2', port: 9192 }] }))
  node.place({ leader: 2, leaderEpoch: 4 })
  assert.deepEqual(
    lines.map(({ isClosed }) => isClosed),
    [true, false]
  )
})

test('a full follower deletes its committed records when the start of the leader is beyond them, and wakes its readers', async () => {
  const { node, partition, log, respond, leader, range } = await openFollower()
  await respond({ records: batchAt(3), highWatermark: 3 })
  const reading = node.replicas.parkFetch({
    partitions: [partition],
    end: 'highWatermark',
    missingBytes: 1,
    atMs: 9000,
    onDone() {}
  })
  log.directory.setReadOnly('planned')
  leader.earliest = 9
  await respond({ records: batchAt(4), highWatermark: 4 })
  assert.deepEqual(range(), [4, 4])
  assert.equal(reading.isDone, true)
})

test('a full follower fetches until it knows that its own records are committed', async () => {
  const { world, log, respond, waiting } = await openFollower()
  await respond({ records: batchAt(3), highWatermark: 3 })
  log.directory.setReadOnly('planned')
  for (const [highWatermark, fetches] of [
    [3, 1],
    [4, 0]
  ]) {
    await respond({ records: batchAt(4), highWatermark })
    await world.advance(1000)
    assert.deepEqual([log.highWatermark, waiting.length], [highWatermark, fetches])
  }
})

test('the delay doubles even when it is the truncation that fails', async (t) => {
  const { world, log, respond, waiting } = await openFollower()
  t.mock.method(log, 'truncateTo', fail)
  for (const delayMs of [50, 100, 200]) {
    await respond({ divergingEpoch: { epoch: 3, endOffset: 2 } })
    await world.advance(delayMs - 1)
    assert.equal(waiting.length, 0)
    await world.advance(1)
  }
})

test("a truncation makes a follower forget the former leader's log start", async () => {
  const { partition, respond, range, node } = await openFollower()
  await respond({ logStartOffset: 2 })
  await partition.truncateFullyAndStartAt(0, UNWANTED)
  node.place({ replicas: [1], leaderEpoch: 4 })
  await written(partition, appendTo(partition, 'a', 'b'))
  const endOffset = appendTo(partition, 'c')
  node.place({ leader: 3, leaderEpoch: 5 })
  await written(partition, endOffset)
  assert.deepEqual(range(), [0, 3])
})
