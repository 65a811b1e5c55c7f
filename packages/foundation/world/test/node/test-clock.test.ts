import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeTimers } from '../../src/node/clock.ts'
import { TestClock } from '../../src/node/test-clock.ts'
import { fakeTime, turn } from './mocks.ts'

test('a timer that is cancelled while a slowed clock waits for it does not fire', async (t) => {
  const [pass, clock] = [fakeTime(t), new TestClock()]
  const fired: number[] = []
  clock.limitSpeed(50)
  const [first] = [1, 2].map((name) => clock.schedule(1000, () => fired.push(name)))
  const advancing = clock.advance(1000)
  await turn()
  first.cancel()
  await pass(20).then(() => advancing)
  assert.deepEqual(fired, [2])
})

test('a timer that throws fails its advance alone, and later timers keep their times', async (t) => {
  const [pass, clock] = [fakeTime(t), new TestClock()]
  const fired: number[] = []
  for (const ms of [300, 200]) clock.schedule(ms, () => fired.push(clock.monotonicMs()))
  clock.schedule(100, () => assert.fail('thrown'))
  await assert.rejects(clock.advance(1000), /thrown/)
  await pass(100)
  assert.deepEqual(fired, [200])
  await Promise.all([clock.advance(150), clock.advance(150)])
  await pass(1000)
  assert.deepEqual([fired, clock.now()], [[200, 300], 1500])
  for (const ms of [-1, Number.NaN, Infinity]) await assert.rejects(clock.advance(ms), RangeError)
})

test('a timer that is late and lets the sockets go first can still be cancelled', async (t) => {
  const pass = fakeTime(t)
  const fired: number[] = []
  const [first] = [1, 2].map((name) => nodeTimers.schedule(1, () => fired.push(name)))
  const passing = pass(100)
  first.cancel()
  await passing
  assert.deepEqual(fired, [2])
})

test("the rest of a wait that rounding has left moves a test's clock, even while the machine's stands", async (t) => {
  t.mock.method(performance, 'now', () => 6120.08513)
  const clock = new TestClock()
  const startMs = clock.monotonicMs()
  let firedMs = startMs
  clock.schedule(1e-13, () => (firedMs = clock.monotonicMs()))

  await clock.advance(1)
  assert.ok(firedMs > startMs, 'a timer that waits for the rest again would fire without end')
})
