import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createPrng, LOOP } from '@odradek/base'
import { LaneScheduler } from '../src/scheduler.ts'

/** An event loop in which only work takes time. */
class Loop {
  nowMs = 0
  readonly done: string[] = []
  readonly deferred: (() => void)[] = []
  readonly timers: { delayMs: number; fire(): void }[] = []
  readonly scheduler = new LaneScheduler(
    { monotonicMs: () => this.nowMs },
    {
      defer: (callback) => this.deferred.push(callback),
      schedule: (delayMs, fire) => {
        this.timers.push({ delayMs, fire })
        return { cancel() {} }
      }
    }
  )

  work(name: string, ms: number): void {
    this.nowMs += ms
    this.done.push(name)
  }

  /** Returns the work since the last call. */
  async turn(): Promise<string> {
    for (const callback of this.deferred.splice(0)) {
      callback()
      await setImmediate()
    }
    return this.done.splice(0).join('')
  }
}

type Step = { name: string; ms: number }

class Model {
  readonly leftMs = new Map<string, number>()
  readonly busy = new Map<string, Step[]>()
  readonly done: string[] = []

  add(lane: string, step: Step): void {
    const waiting = this.busy.get(lane)
    if (waiting !== undefined) waiting.push(step)
    else {
      const leftMs = (this.leftMs.get(lane) ?? LOOP.turnMs / (this.busy.size + 1)) - step.ms
      this.done.push(step.name)
      this.leftMs.set(lane, leftMs)
      if (leftMs <= 0) this.busy.set(lane, [])
    }
  }

  turn(): string {
    for (const [lane, waiting] of this.busy) {
      let leftMs = LOOP.turnMs / this.busy.size
      for (; leftMs > 0 && waiting.length > 0; waiting.shift()) {
        this.done.push(waiting[0].name)
        leftMs -= waiting[0].ms
      }
      this.leftMs.set(lane, leftMs)
      if (leftMs > 0) this.busy.delete(lane)
    }
    return this.done.splice(0).join('')
  }
}

test('each step runs once, in the turn and the order of a plain model', async () => {
  for (let seed = 0; seed < 30; seed++) {
    const [random, loop, model] = [createPrng(seed), new Loop(), new Model()]
    for (let turn = 0; turn < 30 || model.busy.size > 0; turn++) {
      for (let count = turn < 30 ? random.below(8) : 0; count > 0; count--) {
        const lane = random.pick([...'aaaabbcde'])
        const step = { name: `${lane}${turn}.${count} `, ms: random.pick([0, 0.25, 0.25, 1, 1, 3, 20]) }
        model.add(lane, step)
        void loop.scheduler.run(lane, () => loop.work(step.name, step.ms))
      }
      assert.equal(await loop.turn(), model.turn(), `seed ${seed}, turn ${turn}`)
    }
    assert.deepEqual(loop.deferred, [])
    assert.deepEqual(loop.timers, [])
  }
})

/** A connection that always has another request of half a ms. */
function flood(loop: Loop, lane: string, name = lane): void {
  const wake = (): void => {
    while (loop.scheduler.mayRun(lane, wake)) {
      loop.work(name, 0.5)
      loop.scheduler.charge(lane, 0.5)
    }
  }
  wake()
}

async function workInSlices(loop: Loop, lane: string): Promise<void> {
  const pause = loop.scheduler.slices(lane)
  for (;;) {
    loop.work(lane, 0.5)
    const waiting = pause()
    if (waiting !== undefined) await waiting
  }
}

test('busy lanes divide one budget, whatever their number of connections and tasks', async () => {
  const loop = new Loop()
  for (const lane of 'aaaaaaaaab') flood(loop, lane)
  for (const lane of 'cccccccccd') void workInSlices(loop, lane)
  await loop.turn()
  for (let turn = 0; turn < 5; turn++) assert.equal(await loop.turn(), 'aaaabbbbccccdddd')
  assert.ok(loop.scheduler.mayRun('bystander', assert.fail))
})

test('the connections of one lane take turns', async () => {
  const loop = new Loop()
  for (const name of 'xyz') flood(loop, 'a', name)
  loop.done.length = 0
  assert.deepEqual([await loop.turn(), await loop.turn()], ['xxyyzzxxyyzzxxyy', 'zzxxyyzzxxyyzzxx'])
})

test('a crowd of new owners does not free a busy lane', () => {
  const loop = new Loop()
  flood(loop, 'a')
  for (let owner = 0; owner < 25_000; owner++) loop.scheduler.charge(`${owner}`, 0)
  assert.ok(!loop.scheduler.mayRun('a', () => {}))
})

test('a step that throws rejects, counts for its lane, and harms no other', async () => {
  const loop = new Loop()
  const fail = () => {
    loop.work('x', 9)
    throw new Error('no')
  }
  const failures = [1, 2].map(() => assert.rejects(loop.scheduler.run('a', fail), /no/))
  void loop.scheduler.run('a', () => loop.work('y', 0))
  assert.deepEqual([await loop.turn(), await loop.turn()], ['xx', 'y'])
  await Promise.all(failures)
})

test('a step with a turn of its own is alone in its lane, which rests after a long one if it was asked to', async () => {
  const loop = new Loop()
  for (const ms of [0, 40, 0]) {
    void loop.scheduler.turn('a', { rests: true }).then(() => loop.work('a', ms))
    void loop.scheduler.turn('b').then(() => loop.work('b', ms))
  }
  for (const expected of ['ab', 'ab', 'b', '']) assert.equal(await loop.turn(), expected)
  assert.equal(loop.timers.length, 1)
  assert.equal(loop.timers[0].delayMs, 20, 'half of its own step, without that of the other lane')
  loop.timers[0].fire()
  for (let turn = 1; turn < LOOP.restTurns; turn++) assert.equal(await loop.turn(), '')
  assert.equal(await loop.turn(), 'a')
})
