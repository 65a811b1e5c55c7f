import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { SocketServer } from '@odradek/transport'
import { Listeners } from '../../src/node/listeners.ts'
import { ClientQuotas } from '../../src/quotas/client-quotas.ts'
import { fail, VirtualNode, watch } from '../support/virtual-node.ts'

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
  const delay = () => new Promise<void>((resolve) => world.timers.schedule(100, resolve))
  t.mock.method(SocketServer, 'listen', async ({ listenerName, host }: { listenerName: string; host: string }) => {
    await delay()
    if (listenerName === 'TAKEN') return fail()
    bound.add(listenerName)
    return {
      host,
      connections: [{ destroy: () => disconnected.push(listenerName) }],
      close: () => delay().then(() => bound.delete(listenerName))
    }
  })
  const security = {
    open: async ({ listenerName }: { listenerName: string }) => void secured.add(listenerName),
    remove: (name: string) => secured.delete(name),
    close() {}
  }
  const binding = Listeners.bind({
    world,
    config,
    authentication: { listeners: security } as never,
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
  return { world, binding, first: await boundAfter(binding), boundAfter, change, bound, secured, disconnected }
}

test('a start fails for a taken port only after it has released the others', async (t) => {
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
