import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNodeLogger, createNodeWorld } from '../src/node/index.ts'
import type { World } from '../src/ports.ts'
import { StallWatch } from '../src/stall-watch.ts'

/** A node whose elapsed time and CPU time the test sets. */
function createNode() {
  const time = { nowMs: 0, cpuMs: 0 }
  const lines: string[] = []
  const timers = new Set<() => void>()
  const world = {
    ...createNodeWorld({ logger: createNodeLogger({ write: (line) => lines.push(line) }) }),
    clock: { now: () => 0, monotonicMs: () => time.nowMs },
    timers: {
      defer() {},
      schedule(_, callback) {
        timers.add(callback)
        return { cancel: () => timers.delete(callback) }
      }
    }
  } satisfies World
  const watch = new StallWatch(world, () => time.cpuMs)
  const work = (name: string | undefined, ms: number, cpuMs = ms): void => {
    if (name !== undefined) watch.begin(name)
    time.nowMs += ms
    time.cpuMs += cpuMs
  }
  const fireTimers = (): void => {
    for (const fire of [...timers]) if (timers.delete(fire)) fire()
  }
  return { watch, lines, timers, work, fireTimers }
}

test('a stall is reported with the work that took most of it, not with the work that ran last', () => {
  const { watch, lines, work, fireTimers } = createNode()
  watch.start()
  work('FetchRequest', 5000, 100)
  fireTimers()
  for (const ms of [700, 800]) {
    work('DeleteAclsRequest', ms)
    work('ProduceRequest', 2)
  }
  fireTimers()
  assert.equal(lines.length, 1)
  assert.match(lines[0], /WARN .* 1\.5 s .*mostly by "DeleteAclsRequest"/)
})

test('startup, a paused or starved process, and a busy node with short turns are not reported', () => {
  const { watch, lines, timers, work, fireTimers } = createNode()
  work('metadata', 5000)
  watch.start()
  for (const [ms, cpuMs] of [
    [60_000, 0],
    [5000, 150],
    [950, 950],
    // Other threads count too if Node cannot measure the main thread.
    [200, 1600],
    [200, 200]
  ]) {
    work('ProduceRequest', ms, cpuMs)
    fireTimers()
  }
  assert.deepEqual(lines, [])
  watch.stop()
  assert.equal(timers.size, 0)
})

test('there is at most one warning a minute, and the next one counts the stalls in between', () => {
  const { watch, lines, work, fireTimers } = createNode()
  watch.start()
  for (let stall = 0; stall < 31; stall++) {
    work(undefined, 2000)
    fireTimers()
  }
  assert.equal(lines.length, 2)
  assert.match(lines[0], /no single request type or task/)
  assert.match(lines[1], /previous warning: 29\./)
})

test('a timer and a task that resumes are not mistaken for the request before them', async () => {
  const timed = createNode()
  timed.watch.world.timers.schedule(0, () => timed.work(undefined, 2000))
  timed.watch.start()
  timed.work('ProduceRequest', 1)
  timed.fireTimers()
  assert.match(timed.lines[0], /"timers"/)

  const { watch, lines, work, fireTimers } = createNode()
  watch.start()
  const pause = watch.world.scheduler.slices('healing')
  let turn = pause()
  for (; turn === undefined; turn = pause()) await sleep(1)
  work('ProduceRequest', 1)
  await turn
  work(undefined, 2000)
  fireTimers()
  assert.match(lines[0], /"healing"/)
})
