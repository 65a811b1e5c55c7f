// Share fetches and acknowledgements at a real log, with a state store and dead letters that the test holds up or
// fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ShareStateStore, ShareStateWrite } from '@odradek/coordinator'
import { encodeEndMarker } from '@odradek/coordinator'
import { CONFIG_RESOURCE_GROUP, metadataRecord } from '@odradek/metadata'
import { ApiKey, ErrorCode, encodeBatch, type ShareFetchResponse } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial, type Some } from '@odradek/testkit/partial'
import type { Need } from '../../src/access/authorizer.ts'
import { shareFetchHandler } from '../../src/handlers/78-share-fetch.ts'
import { shareAcknowledgeHandler } from '../../src/handlers/79-share-acknowledge.ts'
import type { Partition } from '../../src/replica/partition.ts'
import { SharePartitions } from '../../src/share/share-partitions.ts'
import { type ShareSession, ShareSessions } from '../../src/share/share-sessions.ts'
import { AcknowledgeType, type DeadLetter, RecordState } from '../../src/share/shared-records.ts'
import { ALL, openAll } from '../support/four-partitions.ts'
import { appendTo, written } from '../support/partitions.ts'
import { callHandler, contextFor, errorCodesIn } from '../support/virtual-handlers.ts'
import { batchAt, configRecord, fail, TOPIC_ID, VirtualNode, watch } from '../support/virtual-node.ts'

const { NONE, NOT_LEADER_OR_FOLLOWER, INVALID_REQUEST, COORDINATOR_NOT_AVAILABLE } = ErrorCode
const { ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType
const LOCK_MS = 30_000
const ack = (firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]) => ({
  firstOffset,
  lastOffset,
  acknowledgeTypes
})

async function openSharing(state: object = {}, settings: Record<string, string> = {}) {
  const node = await VirtualNode.open()
  const { world, replicas } = node
  node.publish(
    metadataRecord('FeatureLevelRecord', 0, { name: 'share.version', featureLevel: 1 }),
    ...Object.entries(settings).map(([name, value]) => configRecord(name, value, 'g', CONFIG_RESOURCE_GROUP))
  )
  const partition = await node.addReplica({ records: 2, replicas: [1] })
  const calls: string[] = []
  /** The error code of each kind of call. */
  const outcomes: Record<'read' | 'write' | 'writeDeadLetters', number | Promise<number>> = {
    read: NONE,
    write: NONE,
    writeDeadLetters: NONE
  }
  const note = async (kind: keyof typeof outcomes, text: string) => {
    calls.push(`${kind} ${text}`)
    return { errorCode: await outcomes[kind], state: { stateEpoch: 7, startOffset: 0, batches: [], ...state } }
  }
  const store = {
    read: (_: object, leaderEpoch: number) => note('read', `epoch ${leaderEpoch}`),
    write: (_: object, { stateEpoch, leaderEpoch, startOffset, batches }: ShareStateWrite) =>
      note(
        'write',
        `${stateEpoch}/${leaderEpoch} from ${startOffset}${batches.map((one) => ` ${one.firstOffset}-${one.lastOffset}=${one.deliveryState}`).join('')}`
      )
  } satisfies Some<ShareStateStore>
  const deadLetters = {
    async write(_group: string, _from: Partition, [letter]: readonly DeadLetter[]) {
      await note('writeDeadLetters', `${letter.firstOffset}-${letter.lastOffset}`)
    }
  }
  const partitions = new SharePartitions({
    cluster: node,
    replicas,
    store: partial(store),
    deadLetters
  })
  const broker = Object.assign(node, { sharing: { partitions }, ownEndpoint() {}, fetchBytesMax: () => 1 << 20 })
  const epochs: Record<string, number> = {}
  const body = (memberId: string, acknowledgementBatches: object[] = []) => {
    epochs[memberId] = (epochs[memberId] ?? -1) + 1
    return {
      groupId: 'g',
      memberId,
      shareSessionEpoch: epochs[memberId],
      topics: [{ topicId: TOPIC_ID, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    }
  }
  /** Its value has the errors, and the acquired ranges with their delivery counts. */
  const fetch = async (memberId: string, fields: object = {}) => {
    const context = contextFor(ApiKey.SHARE_FETCH, 2, { connectionId: memberId })
    const request = { ...body(memberId), maxWaitMs: 100_000, minBytes: 1, maxRecords: 10, batchSize: 10, ...fields }
    const outcome = watch(
      callHandler<ShareFetchResponse>(shareFetchHandler, broker, request, context).then((response) => [
        ...errorCodesIn(response).filter(Boolean),
        ...response.responses
          .flatMap(({ partitions }) => partitions.flatMap((one) => one.acquiredRecords))
          .map((one) => `${one.firstOffset}-${one.lastOffset} #${one.deliveryCount}`)
      ])
    )
    await world.settle()
    return Object.assign(outcome, { context })
  }
  const acknowledge = async (memberId: string, batches: object[], fields = {}) =>
    errorCodesIn(await callHandler(shareAcknowledgeHandler, broker, { ...body(memberId, batches), ...fields })).at(-1)
  const hold = (kind: keyof typeof outcomes) => {
    const { promise, resolve } = Promise.withResolvers<number>()
    outcomes[kind] = promise
    return (errorCode: number = NONE) => {
      resolve(errorCode)
      return world.settle()
    }
  }
  return { node, world, partition, partitions, calls, outcomes, fetch, acknowledge, hold, body, store }
}
type Bench = Awaited<ReturnType<typeof openSharing>>

test('a waiting member gets the records of one that releases them, leaves, disconnects or stays silent', async () => {
  const endings: ((bench: Bench) => unknown)[] = [
    ({ acknowledge }) => acknowledge('a', [ack(0, 1, RELEASE)]),
    ({ acknowledge }) => acknowledge('a', [], { shareSessionEpoch: -1 }),
    ({ fetch }) => fetch('a', { shareSessionEpoch: -1 }),
    ({ partitions }) => partitions.onDisconnected('a'),
    ({ world }) => world.advance(LOCK_MS)
  ]
  for (const end of endings) {
    const bench = await openSharing()
    const [first, second] = [await bench.fetch('a'), await bench.fetch('b')]
    await end(bench)
    await bench.world.settle()
    assert.deepEqual(
      [first.value, second.value, bench.calls],
      [['0-1 #1'], ['0-1 #2'], ['read epoch 3', 'write 7/3 from 0 0-1=0']]
    )
  }
})

test('a lock expires after its renewal, and after a write that has outlasted it and failed', async () => {
  const { world, fetch, acknowledge, hold } = await openSharing()
  await fetch('a')
  const waiting = await fetch('b')
  await world.advance(1000)
  assert.equal(await acknowledge('a', [ack(0, 1, RENEW)], { isRenewAck: true }), NONE)
  await world.advance(LOCK_MS - 1)
  assert.equal(waiting.isDone, false)
  await world.advance(1)
  const endWrite = hold('write')
  const accepted = acknowledge('b', [ack(0, 1, ACCEPT)])
  const third = await fetch('c')
  await world.advance(LOCK_MS)
  assert.deepEqual(
    [waiting.value, third.isDone, await acknowledge('b', [ack(0, 1, RELEASE)])],
    [['0-1 #2'], false, ErrorCode.INVALID_RECORD_STATE]
  )
  await endWrite(COORDINATOR_NOT_AVAILABLE)
  await world.advance(0)
  assert.deepEqual([await accepted, third.value], [COORDINATOR_NOT_AVAILABLE, ['0-1 #3']])
})

test('records are archived only after their dead letter, and not by a partition that has closed meanwhile', async () => {
  const stored = (deliveryState: number) => ({
    batches: [{ firstOffset: 0, lastOffset: 0, deliveryState, deliveryCount: 4 }]
  })
  const rows: [object, (bench: Bench) => unknown][] = [
    [stored(RecordState.AVAILABLE), ({ acknowledge }) => void acknowledge('a', [ack(0, 0, REJECT)])],
    [stored(RecordState.AVAILABLE), ({ world }) => world.advance(LOCK_MS)],
    [stored(RecordState.ARCHIVING), () => undefined]
  ]
  for (const [state, archive] of rows)
    for (const isClosed of [false, true]) {
      const bench = await openSharing(state)
      const finishWrite = bench.hold('writeDeadLetters')
      await bench.fetch('a')
      await archive(bench)
      await bench.world.settle()
      const [shared] = bench.partitions.all()
      const before = shared.inFlight.records
      assert.deepEqual([bench.calls.splice(0), shared.isIdle], [['read epoch 3', 'writeDeadLetters 0-0'], false])
      if (isClosed) bench.partitions.close()
      await finishWrite()
      assert.deepEqual(bench.calls, isClosed ? [] : ['write 7/3 from 0 0-0=4'])
      if (!isClosed) assert.equal(shared.inFlight.records, before - 1)
    }
})

test('the state is read again in a new leader epoch and after a write that finds it gone or fenced, and the old locks end', async () => {
  for (const errorCode of [
    NONE,
    ErrorCode.FENCED_STATE_EPOCH,
    ErrorCode.FENCED_LEADER_EPOCH,
    ErrorCode.GROUP_ID_NOT_FOUND,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    INVALID_REQUEST
  ]) {
    const { node, world, fetch, acknowledge, outcomes, calls, partitions } = await openSharing()
    await fetch('a')
    const waiting = await fetch('b')
    outcomes.write = errorCode
    if (errorCode === NONE) node.place({ replicas: [1], leaderEpoch: 4 })
    await acknowledge('a', [ack(0, 0, ACCEPT)])
    await world.settle()
    assert.deepEqual([waiting.value, calls.splice(0).at(-1)], [['0-1 #1'], `read epoch ${errorCode === NONE ? 4 : 3}`])
    node.place({ leader: 2, leaderEpoch: 5 })
    assert.deepEqual(
      [(await fetch('a')).value, await acknowledge('b', [ack(0, 0, ACCEPT)])],
      [[NOT_LEADER_OR_FOLLOWER], NOT_LEADER_OR_FOLLOWER]
    )
    node.replicas.close()
    assert.deepEqual([calls, partitions.all(), world.pendingTimers], [[], [], 0])
  }
})

test('a state that cannot be read is asked for once by each fetch', async () => {
  const { world, fetch, outcomes, calls } = await openSharing()
  outcomes.read = COORDINATOR_NOT_AVAILABLE
  const first = await fetch('a', { maxWaitMs: 500 })
  outcomes.read = NONE
  assert.equal(first.isDone, false)
  await world.advance(500)
  assert.deepEqual(
    [first.value, (await fetch('a')).value, calls.length],
    [[ErrorCode.UNKNOWN_SERVER_ERROR], ['0-1 #1'], 2]
  )
})

test('a group begins at its reset position, which is saved unless it is the start of the log or the partition has closed', async () => {
  const rows: [string, string[], isClosed?: boolean][] = [
    ['earliest', []],
    ['latest', ['write 7/3 from 2']],
    ['by_duration:P99999D', ['write 7/3 from 0']],
    ['by_duration:PT1H', ['write 7/3 from 2']],
    ['latest', [], true]
  ]
  for (const [reset, writes, isClosed] of rows) {
    const { fetch, calls, hold, partitions } = await openSharing(
      { startOffset: -1 },
      { 'share.auto.offset.reset': reset }
    )
    const endRead = hold('read')
    await fetch('a', { maxWaitMs: 0 })
    if (isClosed) partitions.close()
    await endRead()
    assert.deepEqual(calls.slice(1), writes, reset)
  }
})

test('a group is forgotten after the writes of its last member, unless another has come meanwhile', async () => {
  for (const isJoined of [false, true]) {
    const { world, fetch, acknowledge, hold, partitions } = await openSharing()
    await fetch('a')
    const endWrite = hold('write')
    void acknowledge('a', [ack(0, 1, ACCEPT)])
    const left = watch(acknowledge('a', [], { shareSessionEpoch: -1 }))
    await world.settle()
    assert.deepEqual([left.isDone, partitions.all().length], [false, 1])
    if (isJoined) await fetch('b')
    await endWrite()
    assert.deepEqual([left.isDone, partitions.all().length], [true, Number(isJoined)])
  }
})

test('a fetch whose connection or session ends during its read locks nothing, and returns its buffers', async (t) => {
  for (const isReplaced of [false, true]) {
    const { world, partition, fetch } = await openSharing()
    const [slow, release] = [Promise.withResolvers<object>(), t.mock.fn()]
    t.mock.method(partition.log, 'read', () => slow.promise, { times: 1 })
    const first = await fetch('a')
    if (isReplaced) await fetch('a', { shareSessionEpoch: 0, maxRecords: 0 })
    else first.context.abandon()
    slow.resolve({ errorCode: NONE, buffers: [batchAt(0)], sizeInBytes: batchAt(0).length, nextOffset: 1, release })
    await world.settle()
    assert.deepEqual([first.value, release.mock.callCount(), (await fetch('b')).value], [[], 1, ['0-1 #1']])
    const waiting = await fetch('c')
    waiting.context.abandon()
    await world.settle()
    assert.deepEqual([waiting.value, partition.fetchWaiters.size], [[], 0])
  }
})

test('a fetch waits for its minimum, keeps its buffers until they are sent, and reports a failed read', async (t) => {
  const { world, partition, fetch } = await openSharing()
  const release = t.mock.fn()
  const read = t.mock.method(partition.log, 'read', () => ({
    errorCode: NONE,
    buffers: [batchAt(0, 3, 2)],
    sizeInBytes: 80,
    nextOffset: 2,
    release
  }))
  read.mock.mockImplementationOnce(fail)
  const failed = await fetch('a', { minBytes: 0 })
  const outcome = await fetch('a', { minBytes: 1000, maxWaitMs: 500 })
  assert.deepEqual(
    [failed.value, outcome.isDone, release.mock.callCount()],
    [[ErrorCode.KAFKA_STORAGE_ERROR], false, 1]
  )
  await world.advance(500)
  assert.deepEqual([outcome.value, release.mock.callCount()], [['0-1 #1'], 1])
  ;(outcome.context.toFrameResult({}) as { onSent(): void }).onSent()
  assert.equal(release.mock.callCount(), 2)
})

test('invalid acknowledgements, members and session epochs are refused, and nothing is written', async () => {
  const { fetch, acknowledge, calls, body } = await openSharing()
  await fetch('a')
  for (const batches of [
    [ack(1, 0, ACCEPT)],
    [ack(0, 1, ACCEPT), ack(1, 1, ACCEPT)],
    [ack(0, 1)],
    [ack(0, 0, ACCEPT, ACCEPT)],
    [ack(0, 1, ACCEPT, -1)],
    [ack(0, 1, RENEW)],
    [ack(0, 2, ACCEPT)]
  ])
    assert.equal(await acknowledge('a', batches), INVALID_REQUEST)
  const rows: [object, number][] = [
    [{ groupId: null }, INVALID_REQUEST],
    [{ memberId: null }, INVALID_REQUEST],
    [{ memberId: '' }, INVALID_REQUEST],
    [{ memberId: 'm'.repeat(37) }, INVALID_REQUEST],
    [{ memberId: 'other' }, ErrorCode.SHARE_SESSION_NOT_FOUND],
    [{ shareSessionEpoch: 1 }, ErrorCode.INVALID_SHARE_SESSION_EPOCH]
  ]
  for (const [fields, errorCode] of rows)
    assert.deepEqual(
      [await acknowledge('a', [ack(0, 1, ACCEPT)], fields), (await fetch('a', fields)).value],
      [errorCode, [errorCode]]
    )
  for (const fields of [{ isRenewAck: true }, body('new', [ack(0, 1, ACCEPT)])])
    assert.deepEqual((await fetch('b', fields)).value, [INVALID_REQUEST])
  assert.deepEqual([await acknowledge('c', []), calls.length], [ErrorCode.INVALID_SHARE_SESSION_EPOCH, 1])
})

test('the partitions of a session share its limit of records and take turns, except forgotten ones', async () => {
  const { node, fetch } = await openSharing()
  await node.addReplica({ partitionId: 1, records: 4, replicas: [1] })
  await fetch('a', {
    maxWaitMs: 0,
    topics: [{ topicId: TOPIC_ID, partitions: [{ partitionIndex: 0 }, { partitionIndex: 1 }] }]
  })
  for (const [maxRecords, expected] of [
    [1, ['0-0 #1']],
    [1, ['0-0 #1']],
    [2, ['1-1 #1', '1-1 #1']]
  ] as const)
    assert.deepEqual((await fetch('a', { maxRecords })).value, expected)
  assert.deepEqual(
    (await fetch('a', { maxWaitMs: 0, forgottenTopicsData: [{ topicId: TOPIC_ID, partitions: [1] }] })).value,
    []
  )
})

test('a replaced or ended session frees its slot once', () => {
  const sessions = new ShareSessions(
    () => 1,
    () => Infinity
  )
  const create = (memberId: string) => sessions.create('g', memberId, { connectionId: 'c', owner: 'o' }) as ShareSession
  const [replaced, current] = [create('a'), create('a')]
  assert.deepEqual(
    [sessions.end(replaced), create('b'), sessions.end(current), create('b').epoch],
    [false, ErrorCode.SHARE_SESSION_LIMIT_REACHED, true, 1]
  )
})

test('only the batches of an aborted transaction are withheld, even after a release', async () => {
  const { world, partition, fetch } = await openSharing({}, { 'share.isolation.level': 'read_committed' })
  const send = (producerId: number, baseSequence: number) =>
    partition.append(
      encodeBatch({
        producerId,
        producerEpoch: 0,
        baseSequence,
        isTransactional: true,
        timestamp: 1,
        records: [{ value: 'v' }]
      }),
      { origin: 'client', now: 1 }
    )
  const end = (producerId: number, isCommit: boolean) =>
    partition.append(encodeEndMarker({ producerId, producerEpoch: 0, isCommit, coordinatorEpoch: 0 }, 0, 1), {
      origin: 'coordinator',
      now: 1
    })
  send(1, 0)
  end(1, true)
  const aborted = [send(1, 1), send(1, 2)]
  send(2, 0)
  aborted.push(send(1, 3))
  end(1, false)
  send(1, 4)
  end(1, true)
  end(2, true)
  assert.deepEqual(
    aborted.map(({ baseOffset }) => baseOffset),
    [4, 5, 7]
  )
  for (const count of [1, 2]) {
    await world.advance(LOCK_MS)
    assert.deepEqual(
      (await fetch('a', { maxRecords: 99, batchSize: 9 })).value,
      ['0-3', '6-6', ...(count === 1 ? ['8-8', '9-11'] : ['8-11'])].map((range) => `${range} #${count}`)
    )
  }
})

test('a response has exactly the batches of its acquired records, after those that were deleted during its read', async (t) => {
  const { node, partition, body } = await openSharing()
  await written(partition, appendTo(partition, 'c'))
  t.mock.method(
    partition.log,
    'read',
    () => partition.log.advanceLogStartOffset(1) && { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE },
    { times: 1 }
  )
  const { responses } = await callHandler<ShareFetchResponse>(shareFetchHandler, node, {
    ...body('a'),
    maxWaitMs: 500,
    maxRecords: 1
  })
  assert.deepEqual([responses[0].partitions[0].records].flat(), [batchAt(1)])
})

test('a member that may no longer read a topic neither gets nor acknowledges its records', async () => {
  const { node, fetch, body, calls } = await openSharing()
  await fetch('a', { maxRecords: 1 })
  Object.assign(node, { authorizer: { allows: (_: object, { name }: Need) => name !== 'events' } })
  assert.deepEqual(
    [(await fetch('a', body('a', [ack(0, 0, ACCEPT)]))).value, calls.length],
    [Array(2).fill(ErrorCode.TOPIC_AUTHORIZATION_FAILED), 1]
  )
})

test('a lock that ends before an older one expires first', async () => {
  const { node, world, fetch } = await openSharing()
  await fetch('a', { maxRecords: 1 })
  node.publish(configRecord('share.record.lock.duration.ms', '15000', 'g', CONFIG_RESOURCE_GROUP))
  await fetch('b')
  const waiting = await fetch('c')
  await world.advance(15_000)
  assert.deepEqual(waiting.value, ['1-1 #2'])
})

test('a member that leaves waits for the release of its own records, without those that it is acknowledging', async () => {
  const { world, partition, fetch, acknowledge, hold, calls } = await openSharing()
  await fetch('a')
  appendTo(partition, 'c', 'd')
  await fetch('b')
  hold('write')
  void acknowledge('a', [ack(0, 0, ACCEPT)])
  const left = watch(acknowledge('a', [], { shareSessionEpoch: -1 }))
  await world.settle()
  void acknowledge('b', [ack(2, 3, AcknowledgeType.GAP, ACCEPT)])
  assert.deepEqual(
    [left.isDone, calls.slice(1)],
    [false, ['0-0=2', '1-1=0', '2-2=4 3-3=2'].map((batches) => `write 7/3 from 0 ${batches}`)]
  )
})

test('a member can leave while the state loads, and cannot acknowledge then', async () => {
  const { fetch, acknowledge, hold, partitions, calls } = await openSharing()
  const endRead = hold('read')
  await fetch('a', { maxWaitMs: 0 })
  const left = acknowledge('a', [ack(0, 0, ACCEPT)], { shareSessionEpoch: -1 })
  await endRead()
  assert.deepEqual([await left, partitions.all(), calls.length], [ErrorCode.INVALID_RECORD_STATE, [], 1])
})

test('offsets that compaction removes before or after their delivery are skipped, and no others', async (t) => {
  const { partition, fetch, acknowledge, calls } = await openSharing()
  await written(partition, appendTo(partition, ...'cdefg'))
  await fetch('a', { maxRecords: 2 })
  await acknowledge('a', [ack(0, 1, RELEASE)])
  t.mock.method(partition.log, 'read', () => ({
    errorCode: NONE,
    buffers: [batchAt(1), batchAt(4, 3, 3)],
    sizeInBytes: 200,
    nextOffset: 7
  }))
  assert.deepEqual((await fetch('a', { maxRecords: 4, shareAcquireMode: 1 })).value, ['1-1 #2', '4-6 #1'])
  assert.deepEqual(
    [await acknowledge('a', [ack(4, 6, ACCEPT, RELEASE, ACCEPT)]), calls.at(-1)],
    [NONE, 'write 7/3 from 1 4-4=2 5-5=0 6-6=2']
  )
})

test("a member of another group does not make a leaving member release its fellows' records", async () => {
  const { fetch, acknowledge } = await openSharing()
  await fetch('a')
  await fetch('b', { maxWaitMs: 0 })
  await fetch('c', { groupId: 'other' })
  await acknowledge('b', [], { shareSessionEpoch: -1 })
  assert.equal(await acknowledge('a', [ack(0, 1, ACCEPT)]), NONE)
})

test('an acknowledgement of only forbidden topics still advances the epoch of its session, or ends it', async () => {
  const { node, fetch, acknowledge, partitions, calls } = await openSharing()
  await fetch('a')
  Object.assign(node, { authorizer: { allows: (_: object, { name }: Need) => name !== 'events' } })
  const refused = ErrorCode.TOPIC_AUTHORIZATION_FAILED
  assert.deepEqual([await acknowledge('a', [ack(0, 1, ACCEPT)]), (await fetch('a')).value], [refused, [refused]])
  assert.deepEqual(
    [await acknowledge('a', [ack(0, 1, ACCEPT)], { shareSessionEpoch: -1 }), partitions.sessions.size, calls.slice(1)],
    [refused, 0, ['write 7/3 from 0 0-1=0']]
  )
})

test('a state is saved under its own partition, and with the leader epoch in which it was read', async (t) => {
  const { node, world, fetch, store } = await openSharing()
  await node.addReplica({ partitionId: 1, records: 1, replicas: [1] })
  const write = t.mock.method(store, 'write')
  await fetch('a', { topics: [{ topicId: TOPIC_ID, partitions: [{ partitionIndex: 1 }] }] })
  node.place({ partitionId: 1, leader: 2, leaderEpoch: 4 })
  await world.advance(LOCK_MS)
  assertFields(write.mock.calls[0].arguments, [{ groupId: 'g', topicId: TOPIC_ID, partition: 1 }, { leaderEpoch: 3 }])
})

test('a new group does not begin after records that are not committed', async () => {
  for (const reset of ['latest', 'by_duration:PT1H']) {
    const { node, partition, fetch, calls } = await openSharing(
      { startOffset: -1 },
      { 'share.auto.offset.reset': reset }
    )
    node.place()
    await written(partition, appendTo(partition, 'c'))
    await fetch('a')
    assert.deepEqual(calls.slice(1), ['write 7/3 from 2'])
  }
})

test('aborted transactions are withheld whatever the order of their markers', async () => {
  const { partition, fetch } = await openSharing({}, { 'share.isolation.level': 'read_committed' })
  const fields = { producerEpoch: 0, baseSequence: 0, isTransactional: true, timestamp: 1, records: [{ value: 'v' }] }
  for (const producerId of [1, 2])
    partition.append(encodeBatch({ ...fields, producerId }), { origin: 'client', now: 1 })
  for (const producerId of [2, 1])
    partition.append(encodeEndMarker({ producerId, producerEpoch: 0, isCommit: false, coordinatorEpoch: 0 }, 0, 1), {
      origin: 'coordinator',
      now: 1
    })
  await written(partition, 6)
  assert.deepEqual((await fetch('a')).value, ['0-1 #1', '4-5 #1'])
})

test('a former leader names the new one to fetches and acknowledgements', async () => {
  const { node, fetch, body } = await openSharing()
  await fetch('a')
  node.place({ leader: 2, leaderEpoch: 4 })
  for (const handler of [shareFetchHandler, shareAcknowledgeHandler])
    assertFields(await callHandler(handler, node, body('a', [ack(0, 1, ACCEPT)])), {
      responses: [{ partitions: [{ currentLeader: { leaderId: 2, leaderEpoch: 4 } }] }],
      nodeEndpoints: [{ nodeId: 2 }]
    })
})

test('a fetch that finds no room for its session is refused after its wait, at most two seconds', async (t) => {
  const { world, fetch, partitions } = await openSharing()
  t.mock.method(partitions.sessions, 'resize', (session: ShareSession) => session.partitions.size === 0)
  for (const [maxWaitMs, delayMs] of [
    [500, 500],
    [9000, 2000]
  ]) {
    const outcome = await fetch('a', { shareSessionEpoch: 0, maxWaitMs })
    await world.advance(delayMs - 1)
    assert.equal(outcome.isDone, false)
    await world.advance(1)
    assert.deepEqual([outcome.value, partitions.sessions.size], [[ErrorCode.SHARE_SESSION_LIMIT_REACHED], 0])
  }
})

test('the last fetch of a session responds when its records are released, and the first may acknowledge none', async () => {
  const { fetch, hold } = await openSharing()
  await fetch('a')
  const endWrite = hold('write')
  const left = await fetch('a', { shareSessionEpoch: -1 })
  assert.equal(left.isDone, false)
  await endWrite()
  const topics = [[{}], [{}, { acknowledgementBatches: [ack(0, 1, ACCEPT)] }]].map((partitions) => ({
    topicId: TOPIC_ID,
    partitions
  }))
  assert.deepEqual([left.isDone, (await fetch('b', { topics })).value], [true, [INVALID_REQUEST]])
})

test('a member that waits for room gets records when the oldest one is archived', async () => {
  for (const deliveryState of [RecordState.AVAILABLE, RecordState.ARCHIVING]) {
    const batches = [
      { firstOffset: 0, lastOffset: 0, deliveryState, deliveryCount: 4 },
      { firstOffset: 1, lastOffset: 1999, deliveryState: RecordState.ACKNOWLEDGED, deliveryCount: 1 }
    ]
    const { world, partition, fetch, hold } = await openSharing({ batches })
    await written(partition, appendTo(partition, ...'v'.repeat(1999)))
    const finishWrite = hold('writeDeadLetters')
    await fetch('a', { maxWaitMs: 500 })
    const waiting = await fetch('b')
    await world.advance(LOCK_MS)
    assert.equal(waiting.isDone, false)
    await finishWrite()
    assert.deepEqual(waiting.value, ['2000-2000 #1'])
  }
})

test('records that were read for a state that has closed meanwhile are not delivered, and their buffers return', async (t) => {
  const { world, partition, partitions, fetch } = await openSharing()
  const [slow, release] = [Promise.withResolvers<object>(), t.mock.fn()]
  t.mock.method(partition.log, 'read', () => slow.promise, { times: 1 })
  const outcome = await fetch('a')
  partitions.close()
  slow.resolve({ errorCode: NONE, buffers: [batchAt(0)], sizeInBytes: batchAt(0).length, nextOffset: 1, release })
  await world.settle()
  assert.deepEqual([outcome.value, release.mock.callCount()], [['0-1 #1'], 1])
})

test('share groups with the same member id keep their own sessions and partitions', async () => {
  const { node, world } = await openAll()
  const store = partial<ShareStateStore>({
    read: async () => ({ errorCode: ErrorCode.NONE, state: { stateEpoch: 0, startOffset: 0, batches: [] } })
  })
  const shared = new SharePartitions({ cluster: node, replicas: node.replicas, store, deadLetters: { write: fail } })
  for (const groupId of ['a', 'b']) {
    shared.sessions.create(groupId, 'member', { connectionId: groupId, owner: 'o' })
    for (const one of ALL) shared.open(groupId, one)
  }
  shared.onDisconnected('a')
  await world.settle()
  assert.deepEqual(
    shared.all().map(({ groupId }) => groupId),
    [...'bbbb']
  )
  assert.equal(shared.sessions.size, 1)
})
