import assert from 'node:assert/strict'
import { EventEmitter, getEventListeners } from 'node:events'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { endsWithin, onAbort, sleep, unlessAborted, untilAborted } from '../src/waiting.ts'

test('waits end with their signal, also one that is aborted already, and leave no listener or timer', async () => {
  const [world, cancel] = [new VirtualWorld(), new AbortController()]
  const { signal } = cancel
  await Promise.all([
    sleep(world, 1, signal),
    assert.rejects(unlessAborted(Promise.reject(new Error('own')), signal), /own/),
    world.advance(1)
  ])
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  for (let round = 0; round < 2; round++) {
    const waits = [sleep(world, 1, signal), unlessAborted(new Promise(() => {}), signal)].map((wait) =>
      wait.catch(String)
    )
    cancel.abort('enough')
    assert.deepEqual(await Promise.all(waits), ['enough', 'enough'])
    assert.equal(world.pendingTimers, 0)
  }
})

const never = () => new Promise<void>(() => {})

test('all waits with one signal share a listener, which the last of them removes', async () => {
  const world = new VirtualWorld()
  const { signal } = new AbortController()
  const waits = Array.from({ length: 100 }, () => [
    sleep(world, 10, signal),
    unlessAborted(sleep(world, 20), signal),
    untilAborted(sleep(world, 20), signal)
  ])
  await world.advance(10)
  assert.equal(getEventListeners(signal, 'abort').length, 1)
  await world.advance(10)
  await Promise.all(waits.flat())
  assert.equal(getEventListeners(signal, 'abort').length, 0)
})

test('an abort ends every wait, also one that begins afterwards', async () => {
  const controller = new AbortController()
  const { signal } = controller
  const begin = () =>
    Promise.allSettled([
      sleep(new VirtualWorld(), 10, signal),
      unlessAborted(never(), signal),
      untilAborted(never(), signal)
    ])
  const earlier = begin()
  controller.abort('stop')
  const rejected = { status: 'rejected', reason: 'stop' }
  for (const outcomes of [await earlier, await begin()]) {
    assert.deepEqual(outcomes, [rejected, rejected, { status: 'fulfilled', value: undefined }])
  }
})

test('a signal that is built on an EventEmitter calls back its own waits', () => {
  const emitters = [new EventEmitter(), new EventEmitter()]
  const called: string[] = []
  for (const [index, emitter] of emitters.entries()) {
    const signal = partial<AbortSignal>({
      aborted: false,
      addEventListener: emitter.on.bind(emitter) as never,
      removeEventListener: emitter.off.bind(emitter) as never
    })
    onAbort(signal, () => called.push('ended wait'))()
    for (const name of ['a', 'b']) onAbort(signal, () => called.push(`${name}${index}`))
    assert.equal(emitter.listenerCount('abort'), 1)
  }
  emitters[1].emit('abort')
  assert.deepEqual(called, ['a1', 'b1'])
})

test('endsWithin reports a timeout, and passes a rejection on', async () => {
  const world = new VirtualWorld()
  const outcomes = Promise.all([endsWithin(world, sleep(world, 5), 10), endsWithin(world, never(), 10)])
  await world.advance(10)
  assert.deepEqual(await outcomes, [true, false])
  await assert.rejects(endsWithin(world, Promise.reject(new Error('planned')), 10), /planned/)
})
