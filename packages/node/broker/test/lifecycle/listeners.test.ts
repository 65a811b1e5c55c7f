import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { type ServerConnection, SocketServer } from '@odradek/transport'
import { Listeners } from '../../src/node/listeners.ts'
import { ClientQuotas } from '../../src/quotas/client-quotas.ts'
import { fail, never, VirtualNode, watch } from '../support/virtual-node.ts'

/** Listeners whose servers take 100 ms to bind and to close. That of the name TAKEN cannot be bound. */
async function bindListeners(t: TestContext, ...further: string[]) {
  const named = (names: string[]) => ['PLAINTEXT', 'CONTROLLER', ...names].map((name) => `${name}://127.0.0.1:0`).join()
  const node = new VirtualNode({
    listeners: named(further),
    'listener.security.protocol.map': ['PLAINTEXT', 'CONTROLLER', 'NEW', 'TAKEN']
      .map((name) => `${name}:PLAINTEXT`)
      .join()
  })
  const { world, config } = node
  Object.assign(world, { network: { addresses: async (host: string) => [host] } })
  const [bound, secured, disconnected] = [new Set<string>(), new Set<string>(), [] as string[]]
  const limits = new Map<string, unknown[]>()
  const delay = () => new Promise<void>((resolve) => world.timers.schedule(100, resolve))
  t.mock.method(SocketServer, 'listen', async (options: Parameters<typeof SocketServer.listen>[0]) => {
    const { listenerName, host, quotas, requestMemory, responseMemory } = options
    limits.set(listenerName, [quotas, requestMemory, responseMemory])
    await delay()
    if (listenerName === 'TAKEN') return fail()
    bound.add(listenerName)
    return partial<SocketServer>({
      host,
      connections: new Set([partial<ServerConnection>({ destroy: () => disconnected.push(listenerName) })]),
      close: () => delay().then(() => bound.delete(listenerName))
    })
  })
  const security = {
    open: async ({ listenerName }: { listenerName: string }) => void secured.add(listenerName),
    remove: (name: string) => secured.delete(name),
    close() {}
  }
  const binding = Listeners.bind({
    world,
    config,
    authentication: partial({ listeners: security }),
    quotas: new ClientQuotas(config)
  })
  /** The listeners that are still bound at the moment at which `work` ends. */
  const boundAfter = async (work: Promise<unknown>) => {
    const outcome = watch(Promise.allSettled([work]).then(() => [...bound]))
    await world.advance(1000)
    assert.deepEqual([...bound], outcome.value)
    return outcome.value
  }
  const change = (...names: string[]) =>
    config.reconfigure({ perBroker: new Map([['listeners', named(names)]]), clusterWide: new Map() })
  return {
    world,
    binding,
    first: await boundAfter(binding),
    boundAfter,
    change,
    bound,
    secured,
    disconnected,
    limits,
    config
  }
}

test('startup fails for a taken port only after it has released the others', async (t) => {
  const { binding, first } = await bindListeners(t, 'TAKEN')
  await assert.rejects(binding, { code: 'LISTENER_BIND_FAILED' })
  assert.deepEqual(first, [])
})

test('a listener that is removed or cannot be added leaves no stores behind, and does not hold up others', async (t) => {
  const { world, binding, change, bound, secured, disconnected } = await bindListeners(t)
  for (const names of [['NEW'], []]) {
    change('TAKEN', ...names)
    await world.advance(1000)
    assert.deepEqual([bound, secured], Array(2).fill(new Set(['PLAINTEXT', 'CONTROLLER', ...names])))
  }
  ;(await binding).disconnectClients()
  assert.deepEqual(disconnected, ['PLAINTEXT'])
})

for (const [method, left] of [
  ['close', []],
  ['closeBrokers', ['CONTROLLER']]
] as const)
  test(`${method} also ends a listener that is just being added`, async (t) => {
    const { world, binding, change, boundAfter } = await bindListeners(t)
    change('NEW')
    await world.advance(50)
    assert.deepEqual(await boundAfter((await binding)[method]()), left)
  })

test('no listener is added once the stop has begun', async (t) => {
  const { world, binding, change, boundAfter, bound } = await bindListeners(t)
  await boundAfter((await binding).closeBrokers())
  change('NEW')
  await world.advance(1000)
  assert.deepEqual([...bound], ['CONTROLLER'])
})

test('a change leaves the other listeners open, and a stop waits for one that is being removed', async (t) => {
  const { world, binding, change, bound } = await bindListeners(t, 'NEW')
  const listeners = await binding
  const [plain] = listeners.servers
  change('TAKEN')
  await world.advance(1000)
  assert.equal(listeners.servers[0], plain)
  change('NEW')
  await world.advance(1000)
  listeners.servers[2].close = never
  change()
  await world.settle()
  const closed = watch(listeners.close())
  await world.advance(1000)
  assert.equal(closed.isDone, false)
  assert.equal(bound.has('NEW'), true)
})

test('clients share their connections and memory, and cannot use up those of the controller', async (t) => {
  const { limits } = await bindListeners(t, 'NEW')
  for (const [name, isShared] of [
    ['NEW', true],
    ['CONTROLLER', false]
  ] as const)
    assert.deepEqual(
      limits.get(name)?.map((limit) => limits.get('PLAINTEXT')?.includes(limit)),
      Array(3).fill(isShared)
    )
})

test('changed limits for hosts are looked up, even those after a name without an address', async (t) => {
  const { world, config } = await bindListeners(t)
  const addresses = t.mock.method(world.network, 'addresses', fail)
  config.reconfigure({ perBroker: new Map([['max.connections.per.ip.overrides', 'a:1,b:2']]), clusterWide: new Map() })
  await world.settle()
  assert.deepEqual(
    addresses.mock.calls.map((call) => call.arguments),
    [['a'], ['b']]
  )
  assert.equal(world.errors.length, 2)
})
