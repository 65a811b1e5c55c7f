// Drives a virtual world for code whose chains of promises are long.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import type { VirtualWorld } from './virtual-world.ts'

const STEPS_MAX = 100_000

export async function pass(world: VirtualWorld, ms: number, stepMs = 250): Promise<void> {
  await setImmediate()
  for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) {
    await world.advance(Math.min(stepMs, leftMs))
    await setImmediate()
  }
}

/** Time passes only while the work waits for a timer. */
export async function complete<T>(world: VirtualWorld, work: T | Promise<T>, stepMs = 250): Promise<T> {
  let isSettled = false
  void Promise.allSettled([work]).then(() => {
    isSettled = true
  })
  for (let step = 0; step < STEPS_MAX; step++) {
    await setImmediate()
    if (isSettled) return await work
    await world.advance(world.pendingTimers > 0 ? stepMs : 0)
  }
  assert.fail('the work does not end')
}
