import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ApiKey, ErrorCode } from '@odradek/protocol'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { injectInto, RequestFaults } from '../src/request-faults.ts'

function setUp() {
  const world = new VirtualWorld()
  const brokers = [1, 2].map(() => new RequestFaults(world.timers))
  const events: unknown[] = []
  const response = { buffers: [], onSent: () => events.push('released') }
  const send = (broker = brokers[0], more = {}) => {
    const request = {
      apiKey: ApiKey.PRODUCE,
      clientId: 'app',
      fail: Number,
      proceed: () => events.push('handled') && response,
      ...more
    }
    void Promise.resolve(broker.intercept(request as never)).then((result) =>
      events.push(result === response ? 'response' : result)
    )
  }
  const after = (ms = 0) =>
    world
      .advance(ms)
      .then(() => setImmediate())
      .then(() => events.splice(0))
  return { world, brokers, faults: brokers[0], events, response, send, after }
}

test('a refused request has no effect, and a lost response gives its buffers back', async () => {
  for (const [fault, expected] of [
    [{ error: 'CORRUPT_MESSAGE' }, [ErrorCode.CORRUPT_MESSAGE]],
    [{ close: 'before' }, ['close']],
    [{ close: 'after' }, ['handled', 'released', 'close']],
    [{ close: 'before', clientId: 'other' }, ['handled', 'response']]
  ] as const) {
    const { brokers, faults, events, response, send, after } = setUp()
    const active = injectInto(brokers, 'Produce', fault)
    for (const more of [{}, { proceed: async () => events.push('handled') && response }]) {
      send(faults, more)
      assert.deepEqual(await after(), expected)
    }
    active.remove()
    assert.ok(brokers.every(({ mayHold }) => !mayHold))
  }
})

test('the times of a fault count for all brokers together', async () => {
  const { brokers, send, after } = setUp()
  const active = injectInto(brokers, 'Produce', { close: 'before', times: 2 })
  for (const broker of [...brokers, brokers[0]]) send(broker)
  assert.deepEqual(await after(), ['handled', 'close', 'close', 'response'])
  assert.equal(active.count, 2)
  assert.deepEqual(
    brokers.map(({ mayHold }) => mayHold),
    [false, false]
  )
})

test('a pause holds delayed requests and late responses, even when it begins again at once', async () => {
  const { brokers, faults, response, send, after } = setUp()
  send(faults, { proceed: async () => response })
  injectInto(brokers, 'Produce', { delayMs: 10, times: 1 })
  send()
  assert.ok(faults.mayHold)
  for (const steps of [['pause'], ['pause'], ['resume', 'pause']] as const) {
    for (const step of steps) faults[step]()
    assert.deepEqual(await after(10), [])
  }
  faults.resume()
  assert.deepEqual((await after()).sort(), ['handled', 'response', 'response'])
  assert.equal(faults.mayHold, false)
})

test('images keep their order when their delay shrinks, and a stop ends all faults and waits', async () => {
  const { world, brokers, faults, events, send, after } = setUp()
  for (const delayMs of [20, 10, 50]) {
    faults.metadata.delayMs = delayMs
    faults.onImage(() => events.push(delayMs))
  }
  injectInto(brokers, 'Produce', { delayMs: 99 })
  send()
  assert.deepEqual([await after(19), await after(1)], [[], [20, 10]])
  faults.pause()
  faults.clear()
  assert.deepEqual(await after(), [50, 'handled', 'response'])
  assert.equal(world.pendingTimers, 0)
  assert.equal(faults.mayHold, false)
})

test('an invalid fault is refused and not injected', () => {
  const { brokers, faults } = setUp()
  for (const fault of [
    { error: 'NO' },
    { delayMs: -1 },
    { close: true },
    { times: 0 },
    { times: 1.5 },
    { time: 1 },
    { excludeServices: 'no' }
  ])
    assert.throws(() => injectInto(brokers, 'Produce', fault as never), { code: 'CONFIG_INVALID' })
  for (const delayMs of [-1, Infinity])
    assert.throws(() => Object.assign(faults.metadata, { delayMs }), { code: 'CONFIG_INVALID' })
  assert.equal(faults.mayHold, false)
})
