// Large requests on an event loop in which only work takes time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createPrng, LARGE_REQUESTS, LOOP } from '@odradek/base'
import { ApiKey } from '@odradek/protocol'
import { MemoryBudget } from '@odradek/transport'
import { LaneScheduler } from '@odradek/world'
import { type LargeRequest, LargeRequests } from '../../src/request/large-requests.ts'

const CALLERS = 300
const never = new Promise<void>(() => {})
const repeat = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, at) => make(at))

class Loop {
  nowMs = 0
  turns = 0
  /** The most work of large requests in one turn. */
  longestMs = 0
  inProgressMax = 0
  readonly started: string[] = []
  readonly ended: string[] = []
  readonly responseMemory = new MemoryBudget(1000)
  readonly requests: LargeRequests
  readonly #deferred: (() => void)[] = []
  #timers: { dueMs: number; fire(): void }[] = []

  constructor() {
    const clock = { now: () => 0, monotonicMs: () => this.nowMs }
    const scheduler = new LaneScheduler(clock, {
      defer: (callback) => this.#deferred.push(callback),
      schedule: (delayMs, fire) => {
        this.#timers.push({ dueMs: this.nowMs + delayMs, fire })
        return { cancel() {} }
      }
    })
    this.requests = new LargeRequests({ clock, scheduler }, this)
  }

  /** A step is a duration, or something to wait for. */
  send(name: string, request: Partial<LargeRequest>, steps: readonly (number | Promise<void>)[]): Promise<void> {
    const whole = { owner: 'a', apiKey: ApiKey.METADATA, isDecoded: true, ...request }
    return this.requests.run(whole, async (slicing) => {
      this.started.push(name)
      this.inProgressMax = Math.max(this.inProgressMax, this.started.length - this.ended.length)
      for (const [index, step] of steps.entries()) {
        if (index > 0) await slicing?.pause()
        if (typeof step === 'number') this.nowMs += step
        else await step
      }
      this.ended.push(name)
    })
  }

  /** In each turn, small requests take `loadMs` first. */
  async run(turns: number, loadMs = 0): Promise<void> {
    await setImmediate()
    for (const lastTurn = this.turns + turns; this.turns < lastTurn; this.turns++) {
      this.nowMs += loadMs
      const due = this.#timers.filter(({ dueMs }) => dueMs <= this.nowMs)
      this.#timers = this.#timers.filter((timer) => !due.includes(timer))
      for (const { fire } of due) fire()

      const startMs = this.nowMs
      for (const callback of this.#deferred.splice(0)) {
        callback()
        await setImmediate()
      }
      this.longestMs = Math.max(this.longestMs, this.nowMs - startMs)
    }
  }

  async runUntilEnded(count: number, loadMs: number): Promise<void> {
    while (this.ended.length < count) {
      assert.ok(this.turns < 5000, `only ${this.ended.length} of ${count} requests have ended`)
      await this.run(1, loadMs)
    }
  }
}

test('beside full load, hundreds of large responses take at most twice as long as their work', async () => {
  for (const steps of [[0.25, 0.25], repeat(10, () => 1), [20, 1]]) {
    for (const loadMs of [4, 10, 20]) {
      const loop = new Loop()
      for (let caller = 0; caller < CALLERS; caller++) void loop.send('', {}, steps)
      await loop.runUntilEnded(CALLERS, loadMs)
      const workMs = CALLERS * steps.reduce((sum, ms) => sum + ms)
      assert.ok(loop.nowMs <= 2 * workMs, `${loop.nowMs} ms for ${workMs} ms of work beside ${loadMs} ms`)
      assert.ok(loop.longestMs <= LOOP.responseMsMax + steps[0], `a slice of ${loop.longestMs} ms`)
      const inProgressMax = steps[0] < LOOP.turnMs ? 2 : LARGE_REQUESTS.runningPerOwnerMax
      assert.ok(loop.inProgressMax <= inProgressMax, `${loop.inProgressMax} responses in the heap`)
    }
  }
})

test('on an idle node, large responses keep the usual time slice', async () => {
  const loop = new Loop()
  for (let caller = 0; caller < 50; caller++) void loop.send('', {}, [1, 1, 1])
  await loop.runUntilEnded(50, 0)
  assert.equal(loop.longestMs, LOOP.turnMs)
})

test('short large requests share a turn, and the work of others does not make them rest', async () => {
  for (const apiKey of [ApiKey.FIND_COORDINATOR, ApiKey.OFFSET_COMMIT, ApiKey.FETCH]) {
    const loop = new Loop()
    for (let caller = 0; caller < CALLERS; caller++) void loop.send('', { apiKey, isDecoded: false }, [1])
    await loop.runUntilEnded(CALLERS, 2 * LOOP.longTurnMs)
    assert.deepEqual([loop.turns, loop.longestMs], [Math.ceil(CALLERS / LOOP.turnMs), LOOP.turnMs])
  }
})

test('after a long step of a large request, small requests get several turns', async () => {
  const loop = new Loop()
  for (const name of 'ab') void loop.send(name, { apiKey: ApiKey.CREATE_TOPICS, isDecoded: false }, [100])
  await loop.runUntilEnded(2, 10)
  assert.ok(loop.turns > 5 + LOOP.restTurns, `${loop.turns} turns`)
})

test('a huge response does not hold up the next request of its owner, nor do many those of another owner', async () => {
  const loop = new Loop()
  const steps = (count: number) => repeat(count, () => 1)
  void loop.send('huge', {}, steps(1000))
  for (let caller = 0; caller < CALLERS; caller++) void loop.send(`a${caller}`, {}, steps(2))
  void loop.send('b', { owner: 'b' }, steps(2))
  await loop.run(2)
  assert.deepEqual(loop.ended.slice(0, 2), ['b', 'a0'])
})

test('no read waits for the permits of requests that wait for a controller, a disk or another broker', async () => {
  const waiting = [ApiKey.CREATE_TOPICS, ApiKey.LIST_OFFSETS, ApiKey.OFFSET_FETCH, ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS]
  const names = Object.keys(ApiKey).filter((name) => /^(METADATA|FIND_|DESCRIBE_|LIST_|OFFSET_F)|_DESCRIBE$/.test(name))
  // The controller responds to the first two itself, and the last has no list in its request.
  const exceptions = ['DESCRIBE_QUORUM', 'LIST_PARTITION_REASSIGNMENTS', 'DESCRIBE_CLUSTER']
  const reads = names.filter((name) => !exceptions.includes(name)).map((name) => ApiKey[name as keyof typeof ApiKey])
  assert.ok(reads.length > 20)

  for (const blocked of waiting) {
    const loop = new Loop()
    for (let index = 0; index < 100; index++)
      void loop.send('', { owner: 'abcdefghij'[index % 10], apiKey: blocked, isDecoded: false }, [never])
    await loop.run(100)
    assert.equal(loop.started.length, LARGE_REQUESTS.runningMax)

    const others = reads.filter((apiKey) => apiKey !== blocked)
    for (const isDecoded of [true, false]) for (const apiKey of others) void loop.send('', { apiKey, isDecoded }, [0])
    await loop.run(3)
    assert.equal(loop.ended.length, 2 * others.length)
  }
})

test('a read that has waited without its permit needs one again', async () => {
  const loop = new Loop()
  const [created, built] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let resumed = 0
  const requests = repeat(10, () =>
    loop.requests.run({ owner: 'a', apiKey: ApiKey.METADATA, isDecoded: true }, async (slicing) => {
      await slicing?.withoutPermit(created.promise)
      resumed++
      await built.promise
    })
  )
  await loop.run(10)
  created.resolve()
  await loop.run(10)
  assert.equal(resumed, LARGE_REQUESTS.runningPerOwnerMax)
  built.resolve()
  await loop.run(10)
  await Promise.all(requests)
})

test('queued reads wait while their responses are not read', async () => {
  const loop = new Loop()
  const shares = ['a', 'b'].map((owner) => loop.responseMemory.join(owner))
  for (let caller = 0; caller < 50; caller++) void loop.send('a', {}, [1]).then(() => shares[0].reserve(100))
  await loop.run(50)
  const count = loop.ended.length
  assert.ok(count >= 10 && count <= 10 + LARGE_REQUESTS.runningPerOwnerMax, `${count} responses`)

  void loop.send('b', { owner: 'b' }, [1])
  await loop.run(2)
  assert.deepEqual(loop.ended.slice(count), ['b'])
  shares[0].release(100 * count)
  await loop.run(50)
  assert.ok(loop.ended.length > count + 10)
})

test('reads use the reserve of memory that waiting consumers leave, and get it before them', async () => {
  const loop = new Loop()
  const share = loop.responseMemory.join('a')
  const consumer = {
    onBudget(): void {
      while (share.requestRoom(consumer)) share.reserve(10)
    }
  }
  consumer.onBudget()
  for (let caller = 0; caller < 20; caller++) void loop.send('', {}, [0])
  await loop.run(2)
  assert.equal(loop.ended.length, 20)

  share.reserve(100)
  for (let caller = 0; caller < 20; caller++) void loop.send('', {}, [0])
  await loop.run(2)
  assert.equal(loop.ended.length, 20)
  share.release(50)
  await loop.run(2)
  assert.deepEqual([loop.ended.length, share.isNearlyFull], [40, true])
})

test('any mix of requests ends, within the limits of a turn and of the permits', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const [random, loop] = [createPrng(seed), new Loop()]
    const waits: (() => void)[] = []
    const wait = () => new Promise<void>((resolve) => waits.push(resolve))
    for (let index = 0; index < 100; index++) {
      const apiKey = random.pick([ApiKey.METADATA, ApiKey.OFFSET_FETCH, ApiKey.CREATE_TOPICS])
      const isDecoded = apiKey !== ApiKey.CREATE_TOPICS && random.below(2) === 0
      const steps = repeat(1 + random.below(6), () => (random.below(8) === 0 ? wait() : random.pick([0, 1, 5, 20])))
      void loop.send('', { owner: random.pick([...'ab']), apiKey, isDecoded }, steps)
      await loop.run(random.below(2), random.below(20))
      if (random.below(3) === 0) waits.shift()?.()
    }
    for (const end of waits) end()
    await loop.runUntilEnded(100, 5)
    assert.ok(loop.longestMs <= LOOP.responseMsMax + LOOP.turnMs + 2 * 20, `seed ${seed}: ${loop.longestMs} ms`)
    assert.ok(loop.inProgressMax <= 2 * 3 * LARGE_REQUESTS.runningPerOwnerMax, `seed ${seed}`)
  }
})
