import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { type TestContext, test } from 'node:test'
import { ApiKey, HeartbeatRequest, HeartbeatResponse } from '@odradek/protocol'
import type { ClientConnectionOptions } from '@odradek/transport'
import type { ConnectOptions, StandIn, World } from '@odradek/world'
import { HeartbeatStandIn } from '../../src/group/heartbeat-stand-in.ts'
import { FakeCluster } from '../support/fake-cluster.ts'
import { ScriptedBrokers, watch } from '../support/scripted-brokers.ts'
import { ScriptedThread, TLS } from '../support/scripted-member.ts'

test('the heartbeat thread follows the address at which the coordinator responds, and checks its name', async () => {
  const fake = await FakeCluster.start([1])
  fake.handlers.set(ApiKey.HEARTBEAT, () => ({}))
  const routes: string[] = []
  const thread: Partial<StandIn> = {
    setRoute: async ({ host, tls }) => void routes.push(`${tls?.servername} at ${host}`),
    setHeartbeat() {},
    allowFor() {},
    close() {}
  }
  let address = ''
  const { network } = fake.client.world
  const connect = async ({ host, port }: ConnectOptions) =>
    Object.defineProperty(await network.connect({ host, port }), 'remoteAddress', { value: address })
  const world: World = {
    ...fake.client.world,
    network: { ...network, connect },
    heartbeatThread: { open: () => thread as StandIn }
  }
  const cluster = fake.connect({ world, security: { tls: async () => ({}) } })
  const standIn = new HeartbeatStandIn({
    cluster,
    groupId: 'g',
    maxPollIntervalMs: 1000,
    response: HeartbeatResponse,
    onResponse() {}
  })
  for (address of ['127.0.0.2', '127.0.0.2', '127.0.0.3']) {
    await fake.sim.complete(cluster.call({ coordinator: 'g', type: 'group' }, HeartbeatRequest, HeartbeatResponse, {}))
    standIn.update(HeartbeatRequest, {}, 100)
    cluster.peekCoordinator('group', 'g')?.close()
    await fake.sim.advance(100)
  }
  cluster.close()
  assert.deepEqual(routes, ['b1 at 127.0.0.2', 'b1 at 127.0.0.3'])
})

for (const [failure, expected] of [
  ['cannot start', 'open WARN later'],
  ['ends', 'open route close WARN later open route close DEBUG'],
  ['gets no route', 'open route WARN later route DEBUG close']
])
  test(`a heartbeat thread that ${failure} causes one warning, and is not tried again at once`, async () => {
    const fake = await FakeCluster.start([1])
    fake.handlers.set(ApiKey.HEARTBEAT, () => ({}))
    const events: string[] = []
    const open = ({ onFailure }: { onFailure(): void }): Partial<StandIn> => {
      events.push('open')
      if (failure === 'cannot start') throw new Error(failure)
      const setRoute = async () => {
        events.push('route')
        if (failure === 'ends') onFailure()
        throw new Error(failure)
      }
      return { setRoute, setHeartbeat() {}, allowFor() {}, close: () => void events.push('close') }
    }
    const log = (level: string, _: string, message: string) => /No thread/.test(message) && events.push(level)
    const world = { ...fake.client.world, heartbeatThread: { open }, logger: { isEnabled: () => true, log } }
    const cluster = fake.connect({ world: world as never })
    const standIn = new HeartbeatStandIn({
      cluster,
      groupId: 'g',
      maxPollIntervalMs: 1000,
      response: HeartbeatResponse,
      onResponse() {}
    })
    await fake.sim.complete(cluster.call({ coordinator: 'g', type: 'group' }, HeartbeatRequest, HeartbeatResponse, {}))
    for (const pauseMs of [1, 120_000, 1]) {
      standIn.update(HeartbeatRequest, {}, 100)
      await fake.sim.advance(pauseMs)
      if (pauseMs > 1) events.push('later')
    }
    cluster.close()
    assert.equal(events.join(' '), expected)
  })

const SASL = { security: { sasl: {} as never } }

/** Logins are valid for 40 s. */
async function start(t: TestContext, options: object = {}) {
  const brokers = new ScriptedBrokers(t)
  const thread = new ScriptedThread(brokers)
  const cluster = brokers.cluster(options)
  const responses: unknown[] = []
  const standIn = new HeartbeatStandIn({
    cluster,
    groupId: 'g',
    maxPollIntervalMs: 1000,
    response: HeartbeatResponse,
    onResponse: (response) => responses.push(response)
  })
  /** Resolves to the number of routes and logins so far. */
  const updateAfter = async (ms: number) => {
    await brokers.advance(ms)
    standIn.update(HeartbeatRequest, {}, 100)
    await brokers.advance(0)
    return thread.routes.length
  }
  assert.equal(await updateAfter(0), 0, 'the coordinator is not known yet')
  await cluster.versionAt({ coordinator: 'g', type: 'group' }, HeartbeatRequest)
  const keptAtClose: number[] = []
  brokers.connect = async ({ world, host, port }: ClientConnectionOptions) => {
    await world.network.connect({ host, port })
    return { authenticatedForMs: 40_000, close: () => keptAtClose.push(thread.keptSockets) }
  }
  return { brokers, cluster, thread, standIn, responses, keptAtClose, updateAfter }
}

test('a login is renewed after a quarter of its lifetime, and when its connection has ended', async (t) => {
  const { thread, keptAtClose, updateAfter } = await start(t, SASL)
  assert.deepEqual([await updateAfter(0), await updateAfter(9999), await updateAfter(1)], [1, 1, 2])
  thread.listener.onDisconnected()
  await updateAfter(0)
  assert.deepEqual(keptAtClose, [1, 2, 3])
})

test('a route without a login is renewed after four minutes, and no record waits for it', async (t) => {
  const { thread, standIn, updateAfter } = await start(t)
  standIn.update(HeartbeatRequest, {}, 100)
  assert.deepEqual([standIn.ready, await updateAfter(0), thread.allowedUntilMs], [undefined, 1, 1000])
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
    const { brokers, cluster, thread, standIn, updateAfter } = await start(t, options)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    thread.prepared = promise
    await updateAfter(0)
    const ready = watch(standIn.ready)
    assert.deepEqual([await updateAfter(2999), ready.state], [1, 'pending'])
    if (end === 'succeeds') resolve()
    if (end === 'fails') reject(new Error(end))
    if (end === 'is closed') cluster.close()
    await brokers.advance(end === 'takes 3 s' ? 1 : 0)
    assert.equal(ready.state, 'done')
    thread.prepared = new Promise(() => {})
    await updateAfter(240_000)
    assert.deepEqual([standIn.ready, thread.isOpen], [undefined, end !== 'is closed'])
  })

test('a thread that is opened again is prepared again, whatever becomes of its earlier preparation', async (t) => {
  const { brokers, cluster, thread, standIn, updateAfter } = await start(t)
  const [earlier, later] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  for (const prepared of [undefined, earlier.promise, later.promise]) {
    standIn.close()
    assert.deepEqual(getEventListeners(cluster.closing, 'abort'), [])
    thread.prepared = prepared
    await updateAfter(0)
  }
  earlier.reject(new Error('closed'))
  assert.deepEqual([await updateAfter(240_000), brokers.lines], [3, []])
  later.resolve()
  assert.equal(await updateAfter(240_000), 4)
})

test('a response of the thread that cannot be decoded counts as lost', async (t) => {
  const { thread, responses, updateAfter } = await start(t)
  await updateAfter(0)
  thread.listener.onResponse(Buffer.alloc(2))
  assert.deepEqual(responses, [undefined])
})
