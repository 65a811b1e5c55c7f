import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { type TestContext, test } from 'node:test'
import { HeartbeatRequest, HeartbeatResponse } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import type { ClientConnection, ClientConnectionOptions } from '@odradek/transport'
import type { ConnectOptions, StandIn, StandInListener } from '@odradek/world'
import { BackgroundHeartbeat } from '../../src/group/background-heartbeat.ts'
import type { Cluster } from '../../src/network/cluster.ts'
import { scenariosOn } from '../support/application.ts'
import { ScriptedBrokers, watch } from '../support/scripted-brokers.ts'
import { ScriptedThread, TLS } from '../support/scripted-member.ts'

const scenario = scenariosOn({})
const COORDINATOR = { coordinator: 'g', type: 'group' } as const

function idleThread(members: Partial<StandIn>): StandIn {
  const ignore = (): void => {}
  const connect = () => assert.fail('a route without a login needs no connection')
  const idle = { setHeartbeat: ignore, allowFor: ignore, receive: ignore, close: ignore }
  return { isSending: false, setRoute: async () => {}, connect, ...idle, ...members }
}

const createHeartbeat = (cluster: Cluster) =>
  new BackgroundHeartbeat({
    cluster,
    groupId: 'g',
    maxPollIntervalMs: 1000,
    response: HeartbeatResponse,
    onResponse() {}
  })

scenario(
  'the thread follows the address at which the coordinator responds, and checks its name',
  async (application) => {
    const routes: string[] = []
    const thread = idleThread({ setRoute: async ({ host, tls }) => void routes.push(`${tls?.servername} at ${host}`) })
    let remoteAddress = ''
    const { network } = application.wire.world
    const connect = async ({ host, port }: ConnectOptions) =>
      Object.assign(await network.connect({ host, port }), { remoteAddress })
    const world = {
      ...application.wire.world,
      network: { ...network, connect },
      heartbeatThread: { open: () => thread }
    }
    const cluster = application.network({ world, security: { tls: async () => ({}) } })
    const backgroundHeartbeat = createHeartbeat(cluster)

    for (remoteAddress of ['127.0.0.2', '127.0.0.2', '127.0.0.3']) {
      await cluster.call(COORDINATOR, HeartbeatRequest, HeartbeatResponse, {})
      backgroundHeartbeat.update(HeartbeatRequest, {}, 100)
      cluster.peekCoordinator('group', 'g')?.close()
      await application.cluster.sleep(100)
    }
    assert.deepEqual(routes, ['broker-1 at 127.0.0.2', 'broker-1 at 127.0.0.3'])
  }
)

for (const failure of ['cannot start', 'ends', 'gets no route']) {
  scenario(`a thread that ${failure} causes one warning, and is not tried again at once`, async (application) => {
    let attemptCount = 0
    const open = ({ onFailure }: StandInListener): StandIn => {
      const fail = (): never => {
        attemptCount++
        if (failure === 'ends') onFailure()
        throw new Error(failure)
      }
      return failure === 'cannot start' ? fail() : idleThread({ setRoute: async () => fail() })
    }
    const cluster = application.network({ world: { ...application.wire.world, heartbeatThread: { open } } })
    const backgroundHeartbeat = createHeartbeat(cluster)
    await cluster.call(COORDINATOR, HeartbeatRequest, HeartbeatResponse, {})
    const updateAndWait = (ms: number) => {
      backgroundHeartbeat.update(HeartbeatRequest, {}, 100)
      return application.cluster.sleep(ms)
    }

    await updateAndWait(1)
    await updateAndWait(120_000)
    assert.equal(attemptCount, 1)

    await updateAndWait(1)
    assert.equal(attemptCount, failure === 'cannot start' ? 1 : 2)
    assert.equal(application.machine.warnings.filter((line) => line.includes('No thread')).length, 1)
  })
}

scenario(
  'a thread that cannot connect causes a warning only while the event loop is connected',
  async (application) => {
    const thread = idleThread({ setRoute: () => Promise.reject(new Error('refused')) })
    const cluster = application.network({
      world: { ...application.wire.world, heartbeatThread: { open: () => thread } }
    })
    const backgroundHeartbeat = createHeartbeat(cluster)

    const warningCounts: number[] = []
    for (const hasStopped of [true, false]) {
      await cluster.call(COORDINATOR, HeartbeatRequest, HeartbeatResponse, {})
      backgroundHeartbeat.update(HeartbeatRequest, {}, 100)
      if (hasStopped) cluster.peekCoordinator('group', 'g')?.close()
      await application.cluster.sleep(60_000)
      warningCounts.push(application.machine.warnings.filter((line) => line.includes('No thread')).length)
    }
    assert.deepEqual(warningCounts, [0, 1])
  }
)

const SASL = { security: { sasl: partial({}) } }

/** Logins are valid for 40 s. */
async function start(t: TestContext, options: object = {}) {
  const brokers = new ScriptedBrokers(t)
  const thread = new ScriptedThread(brokers)
  const cluster = brokers.cluster(options)
  const responses: unknown[] = []
  const backgroundHeartbeat = new BackgroundHeartbeat({
    cluster,
    groupId: 'g',
    maxPollIntervalMs: 1000,
    response: HeartbeatResponse,
    onResponse: (response) => responses.push(response)
  })
  /** Resolves to the number of routes and logins so far. */
  const updateAfter = async (ms: number) => {
    await brokers.advance(ms)
    backgroundHeartbeat.update(HeartbeatRequest, {}, 100)
    await brokers.advance(0)
    return thread.routes.length
  }
  assert.equal(await updateAfter(0), 0, 'the coordinator is not known yet')
  await cluster.versionAt({ coordinator: 'g', type: 'group' }, HeartbeatRequest)
  const keptAtClose: number[] = []
  brokers.connect = async ({ world, host, port }: ClientConnectionOptions) => {
    await world.network.connect({ host, port })
    return partial<ClientConnection>({ authenticatedForMs: 40_000, close: () => keptAtClose.push(thread.keptSockets) })
  }
  return { brokers, cluster, thread, backgroundHeartbeat, responses, keptAtClose, updateAfter }
}

test('a login is renewed after a quarter of its lifetime, and when its connection has ended', async (t) => {
  const { thread, keptAtClose, updateAfter } = await start(t, SASL)
  assert.deepEqual([await updateAfter(0), await updateAfter(9999), await updateAfter(1)], [1, 1, 2])
  thread.listener.onDisconnected()
  await updateAfter(0)
  assert.deepEqual(keptAtClose, [1, 2, 3])
})

test('a route without a login is renewed after four minutes, and no record waits for it', async (t) => {
  const { thread, backgroundHeartbeat, updateAfter } = await start(t)
  backgroundHeartbeat.update(HeartbeatRequest, {}, 100)
  assert.equal(backgroundHeartbeat.ready, undefined)
  assert.equal(await updateAfter(0), 1)
  assert.equal(thread.allowedUntilMs, 1000)
  thread.listener.onDisconnected()
  assert.deepEqual([await updateAfter(239_999), await updateAfter(1)], [1, 2])
})

for (const [end, options] of [
  ['succeeds', SASL],
  ['fails', TLS],
  ['takes 3 s', SASL],
  ['is closed', TLS]
] as const)
  test(`records wait until the first connection of the thread ${end}, and not for later ones`, async (t) => {
    const { brokers, cluster, thread, backgroundHeartbeat, updateAfter } = await start(t, options)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    thread.prepared = promise
    await updateAfter(0)
    const ready = watch(backgroundHeartbeat.ready)
    assert.equal(await updateAfter(2999), 1)
    assert.equal(ready.state, 'pending')
    if (end === 'succeeds') resolve()
    if (end === 'fails') reject(new Error(end))
    if (end === 'is closed') cluster.close()
    await brokers.advance(end === 'takes 3 s' ? 1 : 0)
    assert.equal(ready.state, 'done')
    thread.prepared = new Promise(() => {})
    await updateAfter(240_000)
    assert.equal(backgroundHeartbeat.ready, undefined)
    assert.equal(thread.isOpen, end !== 'is closed')
  })

test('a thread that is opened again is prepared again, whatever becomes of its earlier preparation', async (t) => {
  const { brokers, cluster, thread, backgroundHeartbeat, updateAfter } = await start(t)
  const [earlier, later] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  for (const prepared of [undefined, earlier.promise, later.promise]) {
    backgroundHeartbeat.close()
    assert.deepEqual(getEventListeners(cluster.closing, 'abort'), [])
    thread.prepared = prepared
    await updateAfter(0)
  }
  earlier.reject(new Error('closed'))
  assert.equal(await updateAfter(240_000), 3)
  assert.deepEqual(brokers.lines, [])
  later.resolve()
  assert.equal(await updateAfter(240_000), 4)
})

test('a response of the thread that cannot be decoded counts as lost', async (t) => {
  const { thread, responses, updateAfter } = await start(t)
  await updateAfter(0)
  thread.listener.onResponse(Buffer.alloc(2))
  assert.deepEqual(responses, [undefined])
})
