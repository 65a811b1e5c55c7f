import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RepeatedTask } from '../../src/remote/repeated-task.ts'
import { scriptedCluster } from '../support/scripted-cluster.ts'

test('a failing task waits longer each time, even when it is woken, and starts afresh after a success', async () => {
  const { world, cluster, request } = scriptedCluster(['lost', 'lost', 'lost', 0, 'lost'], () => ({}), {
    'remote.log.manager.task.retry.jitter': '0',
    'remote.log.manager.task.retry.backoff.max.ms': '1500'
  })
  const times: number[] = []
  const closing = new AbortController()
  const work = async (): Promise<void> => {
    times.push(world.clock.monotonicMs())
    await request()
  }
  const task = new RepeatedTask({ ...cluster, log: { log() {} } }, '', work, closing.signal)
  await world.advance(100)
  task.wake()
  assert.equal(task.heldUp?.reason, 'lost')
  await world.advance(3_000)
  assert.equal(task.heldUp, undefined)
  await world.advance(31_000)
  closing.abort()
  assert.deepEqual(times, [0, 500, 1_500, 3_000, 33_000, 33_500])
  assert.equal(world.pendingTimers, 0)
})

test('a task that is woken while it runs continues at once, without overlapping itself or outlasting its end', async () => {
  const { world, cluster } = scriptedCluster([], () => ({}))
  const times: number[] = []
  const closing = new AbortController()
  const work = (): Promise<void> => {
    times.push(world.clock.monotonicMs())
    return new Promise((resolve) => world.timers.schedule(100, resolve))
  }
  const task = new RepeatedTask({ ...cluster, log: { log() {} } }, '', work, closing.signal)
  for (const ms of [50, 950, 30_150]) {
    await world.advance(ms)
    task.wake()
  }
  closing.abort()
  await world.advance(100_000)
  assert.deepEqual(times, [0, 100, 1000, 31_100])
})
