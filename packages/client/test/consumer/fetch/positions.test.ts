// Positions and commits against scripted brokers in virtual time, without a consumer around them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApiKey,
  ErrorCode,
  type ListOffsetsRequest,
  type OffsetCommitRequest,
  type OffsetFetchRequest
} from '@odradek/protocol'
import { Assignment } from '../../../src/consumer/assignment.ts'
import { PartitionState, type ResetStrategy } from '../../../src/consumer/fetch/partition-state.ts'
import { Positions } from '../../../src/consumer/fetch/positions.ts'
import { ConsumerMember } from '../../../src/consumer/group/consumer-member.ts'
import { Handover } from '../../../src/consumer/group/handover.ts'
import { OffsetStore } from '../../../src/consumer/group/offsets.ts'
import { FakeCluster, settled } from '../../support/fake-cluster.ts'

const ID = 'AAAAAAAAQACAAAAAAAAAAQ'
const NEW_ID = 'AAAAAAAAQACAAAAAAAAAAw'
const topicPartition = { topic: 'a', partition: 0 }

/** The log has the offsets 10 to 99, and its leader the epoch 5. Epoch 4 ends at `endOfEpoch`. */
async function setUp(strategy?: ResetStrategy) {
  const fake = await FakeCluster.start([1])
  fake.topics.set('a', { topicId: ID, partitions: [{ leader: 1, epoch: 5 }] })
  const cluster = fake.connect()
  const refresh = () => fake.sim.complete(cluster.metadata(['a'], { refresh: true }))
  await refresh()
  const broker = {
    committed: { committedOffset: -1, committedLeaderEpoch: -1 },
    endOfEpoch: 50,
    fetchErrors: [] as number[],
    commitErrors: [] as number[],
    commits: [] as string[]
  }
  fake.handlers.set(ApiKey.LIST_OFFSETS, ({ body }) => {
    const { topics, isolationLevel } = body as ListOffsetsRequest
    const offset = { '-2': 10, '-1': isolationLevel === 1 ? 90 : 100 }[topics[0].partitions[0].timestamp] ?? -1
    return { topics: [{ name: 'a', partitions: [{ partitionIndex: 0, offset, timestamp: -1, leaderEpoch: -1 }] }] }
  })
  fake.handlers.set(ApiKey.OFFSET_FOR_LEADER_EPOCH, () => ({
    topics: [{ topic: 'a', partitions: [{ partition: 0, leaderEpoch: 4, endOffset: broker.endOfEpoch }] }]
  }))
  fake.handlers.set(ApiKey.OFFSET_FETCH, ({ body }) => {
    const errorCode = ((body as OffsetFetchRequest).requireStable && broker.fetchErrors.shift()) || ErrorCode.NONE
    const partitions = [{ partitionIndex: 0, errorCode, ...(errorCode ? { committedOffset: -1 } : broker.committed) }]
    return { groups: [{ groupId: 'g', topics: [{ name: 'a', topicId: ID, partitions }] }] }
  })
  fake.handlers.set(ApiKey.OFFSET_COMMIT, ({ body }) => {
    const [{ name, topicId, partitions }] = (body as OffsetCommitRequest).topics
    const [{ committedOffset, committedLeaderEpoch, committedMetadata }] = partitions
    const errorCode = broker.commitErrors.shift() ?? ErrorCode.NONE
    if (errorCode === ErrorCode.NONE)
      broker.commits.push(`${committedOffset}@${committedLeaderEpoch}${committedMetadata}`)
    return { topics: [{ name, topicId, partitions: [{ partitionIndex: 0, errorCode }] }] }
  })
  const events: string[] = []
  const offsets = new OffsetStore({
    cluster,
    groupId: 'g',
    identity: () => ({ groupId: 'g', memberId: 'm', generationId: 1, groupInstanceId: null }),
    isConsumerProtocol: () => false,
    onCommitted: ([{ offset }]) => events.push(`committed ${offset}`),
    onFenced: () => events.push('fenced'),
    findTopicId: () => ID
  })
  const state = new PartitionState('a', 0)
  const positions = new Positions({
    cluster,
    offsets,
    resetStrategyFor: () => strategy,
    isReadCommitted: true,
    states: () => [state],
    onReady() {},
    refresh() {},
    onError: ({ code }) => events.push(code)
  })
  /** `meanwhile` runs when the first request has begun. */
  const findPosition = async (meanwhile?: () => void): Promise<string> => {
    positions.update(true)
    meanwhile?.()
    await fake.sim.advance(1000)
    return `${state.phase} ${state.position.offset}`
  }
  return { fake, broker, events, offsets, state, positions, refresh, findPosition }
}

test('a partition starts at its committed offset, also at 0, and otherwise by its reset strategy', async () => {
  for (const [strategy, committedOffset, expected] of [
    [{ kind: 'latest' }, 0, 0],
    [{ kind: 'earliest' }, 42, 42],
    [{ kind: 'earliest' }, -1, 10],
    [{ kind: 'latest' }, -1, 90],
    [{ kind: 'by_duration', durationMs: 1 }, -1, 90]
  ] as const) {
    const { broker, findPosition } = await setUp(strategy)
    broker.committed.committedOffset = committedOffset
    assert.equal(await findPosition(), `fetching ${expected}`, strategy.kind)
  }
})

test('the offset of an open transaction is awaited, and is not taken for a missing one', async () => {
  const { broker, findPosition } = await setUp({ kind: 'latest' })
  broker.committed.committedOffset = 42
  broker.fetchErrors.push(ErrorCode.UNSTABLE_OFFSET_COMMIT)
  assert.deepEqual([await findPosition(), broker.fetchErrors], ['fetching 42', []])
})

test('a committed offset is checked against the end of its epoch', async () => {
  for (const [strategy, endOfEpoch, expected, errors] of [
    [undefined, 42, 42, []],
    [undefined, 41, 42, ['LOG_TRUNCATED']],
    [{ kind: 'earliest' }, 41, 41, []],
    [{ kind: 'earliest' }, -1, 10, []]
  ] as const) {
    const { broker, events, findPosition } = await setUp(strategy)
    Object.assign(broker, { endOfEpoch, committed: { committedOffset: 42, committedLeaderEpoch: 4 } })
    assert.deepEqual([await findPosition(), events], [`fetching ${expected}`, errors])
  }
})

test('a response does not move a partition whose position was changed during the request', async () => {
  const initializing = await setUp({ kind: 'earliest' })
  initializing.broker.committed.committedOffset = 42
  assert.equal(await initializing.findPosition(() => initializing.state.seek(20)), 'fetching 20')
  const { state, findPosition } = await setUp({ kind: 'earliest' })
  state.requestReset({ kind: 'earliest' })
  assert.equal(await findPosition(() => state.requestReset({ kind: 'latest' })), 'fetching 90')
  state.seek(60, 4, 'validating')
  assert.equal(await findPosition(() => state.seek(70)), 'fetching 70')
})

test('a truncation moves the position only when the delivered records are finished', async () => {
  const { state, findPosition } = await setUp({ kind: 'earliest' })
  state.seek(60, 4, 'validating')
  state.unfinished.add(59)
  assert.equal(await findPosition(), 'validating 60')
  state.unfinished.finish(59)
  assert.equal(await findPosition(), 'fetching 50')
})

test('a recreated topic is read from its beginning, and gets no offset of the deleted one', async () => {
  const { fake, broker, offsets, state, positions, refresh, findPosition } = await setUp({ kind: 'latest' })
  state.seek(60)
  state.topicId = ID
  positions.onMetadata()
  assert.equal(await findPosition(), 'fetching 60')
  fake.topics.set('a', { topicId: NEW_ID, partitions: [{ leader: 1, epoch: 0 }] })
  await refresh()
  positions.onMetadata()
  await fake.sim.complete(offsets.commit([{ ...topicPartition, offset: 60 }]))
  assert.deepEqual([await findPosition(), broker.commits], ['fetching 10', []])
})

test('a commit that is repeated is not overtaken by a later one, and keeps its epoch and metadata', async () => {
  const { fake, broker, events, offsets } = await setUp()
  broker.commitErrors.push(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.REBALANCE_IN_PROGRESS)
  void offsets.commit([{ ...topicPartition, offset: 1 }])
  void offsets.commit([{ ...topicPartition, offset: 2, leaderEpoch: 4, metadata: 'note' }])
  await fake.sim.complete(offsets.settled())
  assert.deepEqual(broker.commits, ['1@-1', '2@4note'])
  assert.deepEqual(events, ['committed 1', 'committed 2'])
})

test('a refused commit fails, reports a fenced member, and does not stop the next commit', async () => {
  for (const [code, expected] of [
    ['ILLEGAL_GENERATION', ['fenced']],
    ['UNKNOWN_MEMBER_ID', ['fenced']],
    ['FENCED_INSTANCE_ID', ['fenced']],
    ['GROUP_AUTHORIZATION_FAILED', []],
    ['COORDINATOR_LOAD_IN_PROGRESS', []]
  ] as const) {
    const { fake, broker, events, offsets } = await setUp()
    broker.commitErrors.push(ErrorCode[code])
    const refused = settled(offsets.commit([{ ...topicPartition, offset: 1 }], { tries: 1 }))
    await fake.sim.complete(offsets.commit([{ ...topicPartition, offset: 2 }]))
    assert.deepEqual([(await refused).code, events], [code, [...expected, 'committed 2']])
  }
})

test('automatic commits stop at the first unfinished record, and follow a manual commit', () => {
  const assignment = new Assignment()
  const [state] = assignment.add([topicPartition])
  assert.deepEqual(assignment.consumed(true), [])
  state.seek(4, 7)
  for (const offset of [1, 2, 3]) state.unfinished.add(offset)
  assert.deepEqual(assignment.consumed(true), [{ ...topicPartition, offset: 4, leaderEpoch: 7 }])
  assert.deepEqual(assignment.consumed(false), [{ ...topicPartition, offset: 1 }])
  const manual = [{ ...topicPartition, offset: 3 }]
  assignment.finishBefore(manual, false)
  assert.deepEqual(assignment.finished(undefined, false), manual)
  assignment.noteCommitted(manual)
  assert.deepEqual([assignment.finished(undefined, false), assignment.finished(undefined, true)], [[], manual])
  assignment.remove([topicPartition])
  assignment.add([topicPartition])[0].seek(3)
  assert.deepEqual([state.isGone, assignment.finished(undefined, false)], [true, manual])
})

test('a revocation stops deliveries, waits for handlers, commits and calls its listener; a loss commits nothing', async () => {
  const fake = await FakeCluster.start([1])
  const assignment = new Assignment()
  const events: string[] = []
  const slow = (name: string) => async (): Promise<void> => {
    const [state] = assignment.states()
    events.push(`${name}(${state === undefined ? 'gone' : state.isLeaving ? 'stopped' : 'delivering'}`)
    await new Promise<void>((resolve) => void fake.client.world.timers.schedule(100, resolve))
    events.push(') ')
  }
  const handover = new Handover({
    cluster: fake.connect(),
    assignment,
    commitFinished: slow('commit'),
    maxPollIntervalMs: 10_000,
    onRemoved() {},
    onAssigned() {},
    onError: assert.ifError,
    log: (message) => assert.fail(message)
  })
  handover.drain = slow('drain')
  handover.listener = { onAssigned: slow('assigned'), onRevoked: slow('revoked'), onLost: slow('lost') }
  const run = async (step: 'assign' | 'revoke' | 'lose'): Promise<string> => {
    await fake.sim.complete(handover[step]([topicPartition]))
    return `${events.splice(0).join('')}${assignment.list().length}`
  }
  assert.equal(await run('assign'), 'assigned(stopped) 1')
  assert.equal(await run('revoke'), 'drain(stopped) commit(stopped) revoked(stopped) 0')
  await run('assign')
  assert.equal(await run('lose'), 'lost(gone) 0')
})

test('a response to the heartbeat thread raises the epoch, and an older assignment is requested again', () => {
  const member = new ConsumerMember()
  const respond = (memberEpoch: number) =>
    member.onResponse({ errorCode: ErrorCode.NONE, errorMessage: null, memberEpoch, assignment: null })
  const assign = (memberEpoch: number, partition: number) =>
    member.onStandInResponse({
      memberEpoch,
      assignment: { topicPartitions: [{ topicId: ID, partitions: [partition] }] }
    })
  member.next()
  respond(1)
  member.next()
  assign(3, 0)
  respond(4)
  assert.deepEqual([member.memberEpoch, member.next().isFull], [4, false])
  assign(2, 1)
  assert.deepEqual([member.memberEpoch, member.target?.[0].partitions, member.next().isFull], [4, [0], true])
})
