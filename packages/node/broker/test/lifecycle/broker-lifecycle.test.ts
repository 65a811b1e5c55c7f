import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type AssignReplicasToDirsRequest,
  type BrokerHeartbeatRequest,
  type BrokerRegistrationRequest,
  ErrorCode
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { sleep } from '@odradek/world'
import { BrokerLifecycle } from '../../src/lifecycle/broker-lifecycle.ts'
import { DIRECTORY_DAMAGED, reportLostReplicas } from '../../src/lifecycle/lost-replicas.ts'
import { controllerWith } from '../support/peers.ts'
import {
  brokerRecord,
  fail,
  TOPIC_ID,
  VirtualNode,
  versionRecord,
  WITH_DIRECTORIES,
  WITHOUT_DIRECTORIES,
  watch
} from '../support/virtual-node.ts'

const { NONE, REQUEST_TIMED_OUT, DUPLICATE_BROKER_REGISTRATION, STALE_BROKER_EPOCH, NOT_CONTROLLER } = ErrorCode
const BEAT_MS = 2000
const SESSION_MS = 9000
const SETTINGS = {
  'broker.heartbeat.interval.ms': String(BEAT_MS),
  'broker.session.timeout.ms': String(SESSION_MS),
  'initial.broker.registration.timeout.ms': '3000'
}
type Sent = BrokerHeartbeatRequest & BrokerRegistrationRequest
type Reply = number | object | ((timeoutMs: number) => Promise<object>)

/** The controller grants every wish, unless `script` has a next reply or `usual` is changed. */
function createLifecycle() {
  const node = new VirtualNode(SETTINGS)
  const calls: string[] = []
  const requests: Sent[] = []
  const script: Reply[] = []
  const state = { usual: NONE as Reply, brokerEpoch: 200, wantFence: false }
  const call = async (api: string, request: Sent, timeoutMs: number) => {
    calls.push(
      api === 'registerBroker' ? 'register' : request.wantShutDown ? 'stop' : request.wantFence ? 'fence' : 'beat'
    )
    requests.push(request)
    const reply = script.shift() ?? state.usual
    const fields =
      typeof reply === 'number' ? { errorCode: reply } : typeof reply === 'function' ? await reply(timeoutMs) : reply
    return {
      errorCode: NONE,
      brokerEpoch: state.brokerEpoch,
      isFenced: request.wantFence,
      shouldShutDown: request.wantShutDown,
      ...fields
    }
  }
  const lifecycle = new BrokerLifecycle({
    ...node,
    clusterId: 'test',
    metadata: controllerWith(call),
    listeners: () => [],
    features: new Map(),
    previousBrokerEpoch: 77,
    appliedOffset: () => 12,
    directories: () =>
      [undefined, 'good', undefined, 'failed'].map((directoryId, at) => ({ directoryId, isOffline: at > 1, path: '' })),
    reportDisks: () => ({ wantFence: state.wantFence, cordonedLogDirs: ['full'] })
  })
  const publish = (fields: object = {}) => {
    node.publish(brokerRecord(1, fields))
    lifecycle.onImage(node.image)
  }
  const start = async () => {
    await lifecycle.register()
    publish()
    await lifecycle.unfence()
    calls.length = 0
  }
  /** The calls up to `ms` from now that were not returned before. */
  const during = (ms: number) => node.world.advance(ms).then(() => calls.splice(0))
  return { node, world: node.world, lifecycle, requests, script, state, publish, start, during }
}

test('a registration is repeated while its error may pass, and reports the last refusal instead of a timeout', async () => {
  const rows: [number[], usual: number, RegExp | undefined, calls?: number][] = [
    [[NOT_CONTROLLER, DUPLICATE_BROKER_REGISTRATION, REQUEST_TIMED_OUT], NONE, undefined, 4],
    [[ErrorCode.INCONSISTENT_CLUSTER_ID], NONE, /INCONSISTENT_CLUSTER_ID/, 1],
    [[DUPLICATE_BROKER_REGISTRATION], REQUEST_TIMED_OUT, /DUPLICATE_BROKER_REGISTRATION/],
    [[], REQUEST_TIMED_OUT, /REQUEST_TIMED_OUT/]
  ]
  for (const [codes, usual, message, count] of rows) {
    const { lifecycle, script, state, during, requests } = createLifecycle()
    script.push(...codes)
    state.usual = usual
    const [outcome, registered] = [watch(lifecycle.register()), watch(lifecycle.whenRegistered)]
    assert.deepEqual(await during(0), ['register'])
    await during(4000)
    const incarnations = requests.flatMap(({ incarnationId }) => incarnationId ?? [])
    assert.deepEqual(incarnations, Array(count ?? incarnations.length).fill(incarnations[0]))
    assert.deepEqual(
      [outcome.isDone, registered.isDone, lifecycle.epoch],
      message ? [true, false, -1] : [true, true, 200]
    )
    assert.match(outcome.error?.message ?? '', message ?? /^$/)
  }
})

test('a changed cordon is reported at once, or right after a running heartbeat', async () => {
  const { node, world, start, script, during } = createLifecycle()
  const cordon = (value: string) =>
    node.config.reconfigure({ perBroker: new Map([['cordoned.log.dirs', value]]), clusterWide: new Map() })
  await start()

  script.push(() => sleep(world, 100).then(() => ({})))
  cordon('*')
  assert.deepEqual(await during(50), ['beat'])

  cordon('')
  assert.deepEqual(await during(40), [])
  assert.deepEqual(await during(20), ['beat'])
  assert.deepEqual(await during(BEAT_MS), ['beat'])
})

test('a broker registers its working directories and its last clean epoch, and its heartbeats name the others', async () => {
  const { start, requests, state, during } = createLifecycle()
  await start()
  assertFields(requests, [{ previousBrokerEpoch: 77 }, { brokerEpoch: 200, currentMetadataOffset: 12 }])
  assert.deepEqual(requests[0].logDirs, ['good'])
  assert.deepEqual(requests[1].offlineLogDirs, ['failed'])
  assert.deepEqual(requests[1].cordonedLogDirs, ['full'])
  state.wantFence = true
  assert.deepEqual(await during(BEAT_MS + 500), ['fence', 'fence'])
  state.wantFence = false
  assert.deepEqual(await during(500 + BEAT_MS), ['beat', 'beat'])
})

test('a recovering broker stays fenced, and asks to lead only after its last such heartbeat has returned', async () => {
  const { lifecycle, script, during, publish } = createLifecycle()
  const slow = Promise.withResolvers<object>()
  await lifecycle.register()
  script.push(STALE_BROKER_EPOCH, () => slow.promise, NOT_CONTROLLER, { isFenced: true })
  assert.deepEqual(await during(BEAT_MS + 500), ['register', 'fence', 'fence'])
  const unfenced = watch(lifecycle.unfence())
  assert.deepEqual(await during(1000), [])
  slow.resolve({})
  assert.deepEqual([await during(0), await during(1000)], [['beat'], ['beat', 'beat']])
  for (const [fields, isDone] of [
    [{ fenced: true }, false],
    [{ brokerEpoch: 199 }, false],
    [{}, true]
  ] as const) {
    publish(fields)
    await during(0)
    assert.equal(unfenced.isDone, isDone)
  }
  assert.deepEqual(await during(2 * BEAT_MS), ['beat', 'beat'])
})

test('heartbeats continue after errors, and a broker that the controller has forgotten registers again', async () => {
  const rows: [Reply[], string[], epoch: number][] = [
    [[{ errorCode: NOT_CONTROLLER, isFenced: true }], ['beat'], 200],
    [[fail], ['beat'], 200],
    [[STALE_BROKER_EPOCH], ['beat', 'register', 'beat'], 300],
    [
      [ErrorCode.BROKER_ID_NOT_REGISTERED, NONE, STALE_BROKER_EPOCH],
      ['beat', 'register', 'beat', 'register', 'beat'],
      300
    ],
    [[STALE_BROKER_EPOCH, ErrorCode.INVALID_REGISTRATION], ['beat', 'register'], 200]
  ]
  for (const [replies, expected, epoch] of rows) {
    const { lifecycle, start, script, state, during } = createLifecycle()
    await start()
    script.push(...replies)
    state.brokerEpoch = 300
    assert.deepEqual(await during(BEAT_MS + 1000), expected)
    assert.deepEqual(lifecycle.epoch, epoch)
    assert.deepEqual(await during(2 * BEAT_MS), ['beat', 'beat'])
  }
})

test('a running broker whose second registration in a row is refused keeps trying', async () => {
  const { start, script, during } = createLifecycle()
  await start()
  script.push(STALE_BROKER_EPOCH, NONE, STALE_BROKER_EPOCH, ErrorCode.INVALID_REGISTRATION, STALE_BROKER_EPOCH)
  assert.deepEqual(await during(BEAT_MS), ['beat', 'register', 'beat', 'register'])
  assert.deepEqual(await during(BEAT_MS), ['beat', 'register', 'beat'])
})

test('a broker halts only for a later registration of another process', async () => {
  const { world, start, publish, requests } = createLifecycle()
  publish({ brokerEpoch: 150 })
  await start()
  publish({ brokerEpoch: 150 })
  publish({ brokerEpoch: 300, incarnationId: requests[0].incarnationId })
  assert.deepEqual(world.halts, [])
  publish({ brokerEpoch: 300 })
  assert.equal(world.halts.length, 1)
})

test('after an upgrade of metadata.version the same incarnation registers its directories until that succeeds', async () => {
  const { node, start, publish, script, during, requests } = createLifecycle()
  await start()
  for (const [level, brokerEpoch] of [
    [WITHOUT_DIRECTORIES, 200],
    [WITH_DIRECTORIES, 199]
  ]) {
    node.publish(versionRecord(level))
    publish({ logDirs: [], brokerEpoch })
    assert.deepEqual(await during(BEAT_MS), ['beat'])
  }
  publish({ logDirs: [] })
  script.push(NOT_CONTROLLER, NONE, NOT_CONTROLLER)
  assert.deepEqual(await during(4 * BEAT_MS), ['beat', 'beat', 'register', 'beat', 'register', 'beat'])
  assert.deepEqual(requests.at(-2), requests[0])
})

test('a controlled shutdown waits while the controller responds, within its limits', async () => {
  const rows: [Reply, patienceMs: number | undefined, endMs: number][] = [
    [REQUEST_TIMED_OUT, undefined, SESSION_MS],
    [{ shouldShutDown: false }, undefined, 90_000],
    [{ shouldShutDown: false }, 700, 700],
    [NONE, undefined, 0]
  ]
  for (const [usual, patienceMs, endMs] of rows) {
    const { world, lifecycle, start, state, during } = createLifecycle()
    await start()
    state.usual = usual
    const stopped = watch(lifecycle.controlledShutdown(patienceMs).then(() => Math.round(world.clock.monotonicMs())))
    assert.deepEqual(new Set(await during(100_000)), new Set(['stop']))
    assert.deepEqual(stopped.value, endMs)
  }
})

test('a broker that has never led stops without the controller', async () => {
  const { lifecycle, during } = createLifecycle()
  await lifecycle.register()
  await lifecycle.controlledShutdown()
  assert.deepEqual(await during(SESSION_MS), ['register'])
})

test('a stop ends the retries of startup at once, and the heartbeats', async () => {
  for (const step of ['register', 'unfence', 'run'] as const) {
    const { world, lifecycle, state, during } = createLifecycle()
    if (step !== 'register') await lifecycle.register()
    state.usual = NOT_CONTROLLER
    const outcome = watch(step === 'run' ? undefined : lifecycle[step]())
    await during(100)
    lifecycle.close()
    await during(0)
    assert.equal(outcome.isDone, true, step)
    assert.equal(world.pendingTimers, 0, step)
  }
})

test('a response that arrives after a stop has begun starts no more heartbeats', async () => {
  for (const before of [[], [STALE_BROKER_EPOCH]])
    for (const stop of ['close', 'controlledShutdown'] as const) {
      const { lifecycle, start, script, during } = createLifecycle()
      const slow = Promise.withResolvers<object>()
      await start()
      script.push(...before, () => slow.promise)
      await during(BEAT_MS)
      await lifecycle[stop]()
      await during(0)
      slow.resolve({})
      assert.deepEqual(await during(SESSION_MS), [], `${before} ${stop}`)
    }
})

test('lost replicas are reported as damaged and then in their directory, step by step, until startup is cancelled', async () => {
  const rows: [level: number, cancelledAfter: number, string[], isDone: boolean][] = [
    [
      WITH_DIRECTORIES,
      9,
      [`0 ${DIRECTORY_DAMAGED}`, `500 ${DIRECTORY_DAMAGED}`, '500 own', '1000 own', 'catch up'],
      false
    ],
    [WITH_DIRECTORIES, 1, [`0 ${DIRECTORY_DAMAGED}`], true],
    [WITHOUT_DIRECTORIES, 9, [], true]
  ]
  for (const [level, cancelledAfter, expected, isDone] of rows) {
    const node = new VirtualNode()
    node.publish(versionRecord(level))
    const calls: string[] = []
    const call = async (_: string, { directories, brokerEpoch }: AssignReplicasToDirsRequest) => {
      assert.equal(brokerEpoch, 200)
      return {
        errorCode:
          calls.push(`${node.world.clock.monotonicMs()} ${directories[0].id}`) % 2 === 1 ? NOT_CONTROLLER : NONE
      }
    }
    const metadata = {
      image: node.image,
      ...controllerWith(call),
      whenCaughtUp: () => new Promise<never>(() => calls.push('catch up'))
    }
    const startup = { throwIfCancelled: () => assert.ok(calls.length < cancelledAfter) }
    const outcome = watch(
      reportLostReplicas({ ...node, metadata, brokerEpoch: 200, startup }, [
        { name: 'events-0', topicId: TOPIC_ID, partition: 0, directoryId: 'own' }
      ])
    )
    await node.world.advance(5000)
    assert.deepEqual(calls, expected)
    assert.equal(outcome.isDone, isDone)
  }
})

test('a controller that hangs holds up a registration and a shutdown only for the rest of their time', async () => {
  for (const limitMs of [3000, 700]) {
    const { world, lifecycle, start, script, state } = createLifecycle()
    if (limitMs === 700) await start()
    script.push(NOT_CONTROLLER)
    state.usual = (timeoutMs: number) => sleep(world, timeoutMs).then(() => ({ errorCode: REQUEST_TIMED_OUT }))
    const outcome = watch(limitMs === 700 ? lifecycle.controlledShutdown(limitMs) : lifecycle.register())
    await world.advance(limitMs + 1)
    assert.equal(outcome.isDone, true)
  }
})

test('a broker that is forgotten during its recovery waits for its new registration, and fails with it', async () => {
  const { lifecycle, script, during } = createLifecycle()
  await lifecycle.register()
  script.push(STALE_BROKER_EPOCH, ErrorCode.INVALID_REGISTRATION)
  const outcome = watch(lifecycle.unfence())
  assert.deepEqual(await during(1000), ['register', 'beat', 'register'])
  assert.equal(outcome.error?.code, 'REGISTRATION_FAILED')
})
