// The controller with its timers, on a quorum that commits every append at the end of the turn.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assert as assertTrue, OdradekError } from '@odradek/base'
import { BrokerHeartbeatRequest, CreateTopicsRequest, ErrorCode } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { ImageChain } from '../../src/image/image-chain.ts'
import { encodeLogEnds, type MetadataImage, metadataRecord } from '../../src/index.ts'
import { MetadataImages, type MetadataImagesOptions } from '../../src/metadata-images.ts'
import { MetadataStats } from '../../src/metadata-stats.ts'
import { QuorumController, type QuorumControllerOptions } from '../../src/quorum-controller.ts'
import { incarnation, newTopic, registration, TestController, testConfig } from '../controller/support.ts'

const config = testConfig({
  'metadata.max.idle.interval.ms': '3000',
  'odradek.quorum.dynamic.enable': 'true',
  'delegation.token.secret.key': 'key',
  'delegation.token.expiry.check.interval.ms': '4000'
})

async function prepare(before?: (earlier: TestController) => void, batchBytesMax = 2000) {
  const earlier = new TestController({ brokers: [1, 2, 3], config })
  earlier.createTopic('t', { assignments: [[2, 3]] })
  before?.(earlier)
  const state = { connectError: '', isCommitting: true, obstacle: 'not yet' as string | undefined, faults: 0 }
  const connect = async () =>
    state.connectError ? Promise.reject({ code: state.connectError }) : { setHandlers() {}, destroy() {} }
  const world = Object.assign(new VirtualWorld(), { network: { connect } })
  const images = new MetadataImages(
    partial<MetadataImagesOptions>({
      loaded: { chain: new ImageChain(earlier.image), endOffset: 0 },
      onFault: () => state.faults++
    })
  )
  const commit = (): void => {
    if (state.isCommitting) quorum.highWatermark = quorum.logEndOffset
    images.commit(quorum.highWatermark)
    controller.onCommitted(quorum.highWatermark)
  }
  const membership = { kraftVersion: 0, voters: [{ id: 1 }] }
  const quorum = {
    logEndOffset: earlier.nextOffset,
    highWatermark: earlier.nextOffset,
    membership,
    lastFetchTimes: () => new Map(),
    kraftVersionObstacle: () => state.obstacle,
    upgradeKRaftVersion: (level: number) => (membership.kraftVersion = level),
    append(_: unknown, count: number): number {
      world.timers.defer(commit)
      quorum.logEndOffset += count
      return quorum.logEndOffset - count
    }
  }
  const stats = new MetadataStats(0)
  const options = {
    world,
    config,
    clusterId: earlier.options.clusterId,
    quorum,
    images,
    stats,
    bootstrapRecords: () => [],
    batchBytesMax,
    onActive() {},
    onFault: () => state.faults++
  }
  const controller = new QuorumController(partial<QuorumControllerOptions>(options))
  const settled = <T>(response: Promise<T>): Promise<T> =>
    Promise.all([response, world.settle()]).then(([value]) => value)
  const elect = () => settled(Promise.resolve(controller.onLeader(quorum.append(null, 1))))
  const epoch = (brokerId: number) => images.newest.brokers.get(brokerId)?.epoch ?? -1
  await elect()
  return {
    world,
    state,
    images,
    quorum,
    stats,
    controller,
    elect,
    commit,
    epoch,
    fenced: () => [1, 2, 3].filter((id) => images.newest.brokers.get(id)?.fenced),
    restart: async (brokerId: number) =>
      (
        await settled(
          controller.call('registerBroker', registration({ brokerId, incarnationId: incarnation(9) }), 1000)
        )
      ).errorCode,
    beat: (brokerId: number, more = {}) =>
      settled(
        controller.call(
          'brokerHeartbeat',
          BrokerHeartbeatRequest.create({
            brokerId,
            brokerEpoch: epoch(brokerId),
            currentMetadataOffset: quorum.logEndOffset,
            ...more
          }),
          1000
        )
      ),
    create: async (partitions: number, timeoutMs = 1000) =>
      (
        await settled(
          controller.call(
            'createTopics',
            CreateTopicsRequest.create({ topics: [newTopic('new', { partitions })] }),
            timeoutMs
          )
        )
      ).topics[0].errorCode
  }
}

test('a new controller gives a session to each unfenced broker but its own', async () => {
  const { controller, elect, beat, restart } = await prepare()
  await beat(1)
  await beat(3, { wantFence: true })
  controller.onResigned()
  assert.equal(await restart(1), ErrorCode.NOT_CONTROLLER)
  await elect()
  assert.deepEqual(
    [await restart(1), await restart(2), await restart(3)],
    [ErrorCode.NONE, ErrorCode.DUPLICATE_BROKER_REGISTRATION, ErrorCode.NONE]
  )
})

test('each silent broker is fenced at its own time, in every term and after a time without sessions', async () => {
  const { world, controller, elect, beat, fenced } = await prepare()
  const after = (ms: number) => world.advance(ms).then(fenced)
  assert.deepEqual([await after(8999), await after(10)], [[], [2, 3]])
  for (const id of [1, 2, 3, 2]) await beat(id).then(() => world.advance(1000))
  assert.deepEqual([await after(5000), await after(2000), await after(1000)], [[1], [1, 3], [1, 2, 3]])
  await beat(2, { wantFence: true })
  controller.onResigned()
  assert.equal(world.pendingTimers, 0)
  await elect()
  await beat(2)
  assert.deepEqual(await after(9000), [1, 2, 3])
})

test('a leader waits for the commit of its epoch and for current images', async (t) => {
  const { state, images, controller, elect, commit } = await prepare()
  controller.onResigned()
  state.isCommitting = false
  await elect()
  state.isCommitting = true
  const { mock } = t.mock.getter(images, 'isCurrent', () => false)
  commit()
  assert.equal(controller.isActive, false)
  mock.restore()
  commit()
  assert.equal(controller.isActive, true)
})

test('a broker whose process has exited is fenced and replaced at once, but not for a process of an earlier epoch', async () => {
  const { world, state, controller, elect, epoch, beat, fenced, restart } = await prepare()
  controller.onResigned()
  for (const brokerId of [1, 2, 3])
    controller.processes.onLifeline(
      { brokerId, brokerEpoch: brokerId === 3 ? 0 : epoch(brokerId), host: 'h', port: 1 },
      `${brokerId}`
    )
  await world.settle()
  state.connectError = 'ECONNREFUSED'
  for (const id of '123') controller.processes.onDisconnected(id)
  await world
    .advance(1)
    .then(elect)
    .then(() => world.advance(1))
  assert.deepEqual([fenced(), await restart(2)], [[2], ErrorCode.NONE])
  await beat(1).then(() => world.advance(1))
  assert.deepEqual(fenced(), [1, 2], 'a heartbeat has outlived its sender')
})

for (const [connectError, clientIds, expected] of [
  ['ETIMEDOUT', [], [2]],
  ['EMFILE', [], []],
  ['ETIMEDOUT', ['raft-client-1'], []],
  ['ETIMEDOUT', ['raft-client-1', 'node-1-quorum', 'raft-client-3'], [2]]
] as const)
  test(`probes that fail with ${connectError} after requests from [${clientIds}] fence [${expected}]`, async () => {
    const { world, state, quorum, controller, epoch, beat, fenced, restart } = await prepare()
    quorum.membership.voters.push({ id: 101 }, { id: 102 })
    for (const clientId of clientIds) controller.hosts.onQuorumRequest(clientId)
    controller.processes.onLifeline({ brokerId: 2, brokerEpoch: epoch(2), host: 'h', port: 1 }, '2')
    await world.settle().then(() => beat(2))
    state.connectError = connectError
    for (let round = 0; round < 12; round++) await world.advance(200).then(() => world.settle())
    assert.deepEqual([fenced(), await restart(2)], [expected, ErrorCode.DUPLICATE_BROKER_REGISTRATION])
  })

test('heartbeats lead to an unclean recovery, with reports of this term only', async () => {
  const { world, images, controller, elect, beat, restart } = await prepare()
  await world.advance(9010)
  for (const id of [2, 3]) await restart(id)
  const report = async (id: number, endOffset: number) => {
    const { leaderEpoch } = images.newest.partition('t', 0) ?? assert.fail()
    await beat(id, {
      unknownTaggedFields: encodeLogEnds([
        { topicId: images.newest.topic('t')?.id ?? '', partition: 0, leaderEpoch, endOffset, epochs: [] }
      ])
    })
    return images.newest.partition('t', 0)?.leader
  }
  assert.equal(await report(2, 9), -1)
  controller.onResigned()
  await elect()
  assert.deepEqual([await report(3, 5), await report(2, 9)], [-1, 2])
})

test('a call that is too large or too late writes nothing, and a started one waits five seconds', async () => {
  const { world, state, quorum, stats, create, beat } = await prepare()
  const before = quorum.logEndOffset
  assert.equal(await create(100), ErrorCode.POLICY_VIOLATION)
  assert.equal(await create(1, 0), ErrorCode.REQUEST_TIMED_OUT)
  assert.equal(quorum.logEndOffset, before)
  state.isCommitting = false
  const waiting = beat(2, { wantFence: true })
  await world.advance(4999)
  assert.equal(stats.timedOutHeartbeats, 0)
  await world.advance(1)
  assert.equal((await waiting).errorCode, ErrorCode.REQUEST_TIMED_OUT)
  assert.equal(stats.timedOutHeartbeats, 1)
})

test('a broken invariant or a record that cannot be replayed stops the node, and another exception only its call', async (t) => {
  const { world, state, create } = await prepare()
  const errors = [
    new TypeError('planned'),
    new OdradekError('CONFIG_INVALID', 'planned'),
    new OdradekError('METADATA_RECORD_INVALID', 'planned')
  ]
  const faults = []
  for (const fail of [...errors.map((error) => () => assert.fail(error)), () => assertTrue(false, 'planned')]) {
    t.mock.method(world.random, 'bytes', fail, { times: 1 })
    faults.push(await assert.rejects(create(1), /planned/).then(() => state.faults))
  }
  t.mock.method(ImageChain.prototype, 'append', () => assert.fail(errors[0]))
  await assert.rejects(create(1), /planned/)
  assert.deepEqual([...faults, state.faults], [0, 0, 1, 2, 3])
})

for (const isWished of [true, false])
  test(`periodic tasks remove expired tokens, and ${isWished ? 'repeat the upgrade of a new' : 'leave an existing'} quorum`, async () => {
    const name = 'odradek.quorum.dynamic.enable'
    const wish = metadataRecord('ConfigRecord', 0, { resourceType: 4, name, value: isWished ? 'true' : null })
    const { world, state, images, quorum } = await prepare((earlier) =>
      earlier.append([wish, metadataRecord('DelegationTokenRecord', 0, { tokenId: 'old' })])
    )
    const before = quorum.logEndOffset
    await world.advance(3000)
    assert.equal(quorum.membership.kraftVersion, 0)
    assert.equal(quorum.logEndOffset, before + 1)
    state.obstacle = undefined
    await world.advance(3000)
    assert.deepEqual(
      [quorum.membership.kraftVersion, images.newest.configs(4, '').has(name), images.newest.delegationTokens.size],
      [Number(isWished), false, 0]
    )
  })

test('a new quorum becomes dynamic without waiting for the periodic check', async () => {
  const wish = { resourceType: 4, name: 'odradek.quorum.dynamic.enable', value: 'true' }
  const { world, state, quorum, controller, elect } = await prepare((earlier) =>
    earlier.append([metadataRecord('ConfigRecord', 0, wish)])
  )
  state.obstacle = undefined
  controller.onResigned()
  await elect()
  await world.advance(10)
  assert.equal(quorum.membership.kraftVersion, 1)
})

test('a decision is logged once in a later term', async () => {
  const { world, controller, elect, beat } = await prepare()
  controller.onResigned()
  await elect()
  await beat(1, { wantFence: true })
  assert.equal(world.lines.filter(({ message }) => /^Broker 1 .*fenced/.test(message)).length, 1)
})

/** Broker 2 leads that many more partitions, and the quorum commits nothing. */
async function prepareFencing(partitions: number) {
  const assignments = Array.from({ length: partitions }, () => [2, 3])
  const prepared = await prepare((earlier) => earlier.createTopic('wide', { assignments }), 1e6)
  const request = BrokerHeartbeatRequest.create({ brokerId: 2, brokerEpoch: prepared.epoch(2), wantFence: true })
  prepared.state.isCommitting = false
  return { ...prepared, fence: () => prepared.controller.call('brokerHeartbeat', request, 1000) }
}

const leaders = (image: MetadataImage) => [...new Set(image.topic('wide')?.partitions.map(({ leader }) => leader))]

test('a large change is one batch, which is replayed in a later turn than its decision', async (t) => {
  for (const [partitions, replayedAtOnce] of [
    [120, 1],
    [1200, 0]
  ]) {
    const { world, state, images, commit, fence } = await prepareFencing(partitions)
    const { mock } = t.mock.method(ImageChain.prototype, 'append')
    const response = fence()
    assert.equal(mock.callCount(), replayedAtOnce)
    await world.settle()
    const sizes = mock.calls.map((call) => call.arguments[0].records.length)
    assert.deepEqual([sizes, leaders(images.published)], [[partitions + 2], [2]])

    state.isCommitting = true
    commit()
    assert.deepEqual([(await response).isFenced, leaders(images.published)], [true, [3]])
    mock.restore()
  }
})

test('the next call waits for the replay of a large change, and a task of the controller sees it at once', async (t) => {
  const { world, quorum, images, fence } = await prepareFencing(1200)
  const { mock } = t.mock.method(ImageChain.prototype, 'append')
  void fence()
  const { logEndOffset } = quorum
  void fence()
  assert.equal(mock.callCount(), 0)
  assert.deepEqual(leaders(images.newest), [3])
  await world.settle()
  assert.deepEqual([mock.callCount(), quorum.logEndOffset], [1, logEndOffset])
})

test('a large change that awaits its replay at a resignation has an effect only if it is committed', async () => {
  const { world, state, images, controller, commit, fence } = await prepareFencing(1200)
  const response = fence()
  controller.onResigned()
  images.rollBack()
  assert.deepEqual([(await response).errorCode, leaders(images.newest)], [ErrorCode.NOT_CONTROLLER, [2]])
  await world.settle()
  assert.deepEqual(leaders(images.newest), [2])

  state.isCommitting = true
  commit()
  assert.deepEqual(leaders(images.published), [3])
})
