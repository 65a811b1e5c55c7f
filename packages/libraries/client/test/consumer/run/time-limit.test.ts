import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { createNodeWorld } from '@odradek/world/node'
import { withTimeLimit } from '../../../src/failures/time-limit.ts'

const LIMIT_MS = 100
const world = createNodeWorld()

/** Installs fake timers with a fake clock, as Jest and Vitest do, and returns the function that advances them. */
function useFakeTimers(t: TestContext): (ms: number) => void {
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  return (ms) => {
    nowMs += ms
    t.mock.timers.tick(ms)
  }
}

/** Returns a function that starts an attempt. Unless it has a `body`, its handler runs until `finish` is called. */
function createAttempts(limitMs = LIMIT_MS) {
  type Context = { readonly signal: AbortSignal; readonly attempt: number }
  const limited = withTimeLimit<(context: Context) => unknown>(world, 'job', (run, own) => run(own), limitMs)
  const run = new AbortController()
  return (signal = run.signal, body?: () => unknown) => {
    const { promise, resolve: finish } = Promise.withResolvers<void>()
    const contexts: Context[] = []
    const handler = (context: Context): unknown => {
      contexts.push(context)
      return body === undefined ? promise : body()
    }
    const ended = limited(handler, { signal, attempt: 3 }) as Promise<undefined>
    const outcome = ended.catch((error: Error) => error)
    return { context: contexts[0], finish, outcome }
  }
}

test('the context is a plain object with a real signal of its own', async () => {
  const start = createAttempts()
  const [first, second] = [start(undefined, () => 1), start(undefined, async () => 2)]
  assert.deepEqual(await Promise.all([first.outcome, second.outcome]), [undefined, undefined])

  const { context } = first
  assert.ok(context.signal instanceof AbortSignal)
  assert.notEqual(context.signal, second.context.signal)
  assert.deepEqual(Object.keys(context), ['signal', 'attempt'])
  assert.deepEqual(context, { signal: context.signal, attempt: 3 })
  assert.equal({ ...context }.signal, context.signal)
  assert.equal(Object.getOwnPropertyDescriptor(context, 'signal')?.writable, true)
})

test('each attempt expires at its own deadline, and a finished one never does', async (t) => {
  const advance = useFakeTimers(t)
  const start = createAttempts()
  const attempts = [start(), start()]
  for (const ms of [0.5, 49.5]) {
    advance(ms)
    attempts.push(start())
  }
  attempts[0].finish()
  await nextTurn()

  const abortedAfter = (ms: number): boolean[] => {
    advance(ms)
    return attempts.map(({ context }) => context.signal.aborted)
  }
  assert.deepEqual(abortedAfter(49), [false, false, false, false])
  assert.deepEqual(abortedAfter(1), [false, true, false, false])
  assert.deepEqual(abortedAfter(1), [false, true, true, false])
  assert.deepEqual(abortedAfter(49), [false, true, true, true])

  for (const { context, outcome } of attempts.slice(1)) {
    assert.equal(await outcome, context.signal.reason)
    assert.equal(context.signal.reason.name, 'TimeoutError')
  }
  assert.notEqual(attempts[1].context.signal.reason, attempts[2].context.signal.reason)
})

test('an attempt expires after earlier ones have finished, in the same turn or before it', async (t) => {
  const advance = useFakeTimers(t)
  for (const pause of [async () => {}, nextTurn]) {
    const start = createAttempts()
    await start(undefined, () => {}).outcome
    await pause()
    const { context } = start()
    await nextTurn()
    advance(LIMIT_MS)
    assert.equal(context.signal.aborted, true)
  }
})

test('fake timers apply from the first attempt after their installation, even within its handler', async (t) => {
  const start = createAttempts()
  const earlier = start(undefined, () => {})
  await earlier.outcome
  await nextTurn()
  const advance = useFakeTimers(t)
  assert.equal((await start(undefined, () => advance(LIMIT_MS)).outcome)?.name, 'TimeoutError')
})

test('a handler that returns on abort has still failed, and a handler that throws keeps its error', async (t) => {
  const advance = useFakeTimers(t)
  const start = createAttempts()
  const { context, finish, outcome } = start()
  context.signal.addEventListener('abort', () => finish())
  const error = new Error('failed')
  const failures = [start(undefined, () => assert.fail(error)), start(undefined, () => Promise.reject(error))]
  for (const failure of failures) assert.equal(await failure.outcome, error)

  advance(LIMIT_MS)
  assert.equal((await outcome)?.name, 'TimeoutError')
  for (const failure of failures) assert.equal(failure.context.signal.aborted, false)
})

test('the signal of the run aborts only its running attempts, which keep its reason and their limit', async (t) => {
  const advance = useFakeTimers(t)
  const start = createAttempts()
  const [run, other] = [new AbortController(), new AbortController()]
  const attempts = [start(run.signal, () => {}), start(run.signal), start(other.signal)]
  await attempts[0].outcome
  run.abort('stop')
  attempts.push(start(run.signal))
  const reasons = () => attempts.map(({ context }) => context.signal.reason)
  assert.deepEqual(reasons(), [undefined, 'stop', undefined, 'stop'])

  advance(LIMIT_MS)
  const errors = await Promise.all(attempts.map(({ outcome }) => outcome))
  assert.deepEqual(reasons(), [undefined, 'stop', errors[2], 'stop'])
  assert.equal(errors[1]?.name, 'TimeoutError')
  assert.deepEqual(getEventListeners(other.signal, 'abort'), [])
})

test('a pending limit keeps the process alive, and finished attempts leave no timer or listener', async () => {
  const countTimers = () => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length
  // The limits of earlier tests must not expire between the counts.
  await sleep(3 * LIMIT_MS)
  const before = countTimers()
  const start = createAttempts(600_000)
  const { signal } = new AbortController()
  await start(signal, () => {}).outcome
  const hung = start(signal)
  await nextTurn()
  assert.equal(countTimers(), before + 1)

  hung.finish()
  await hung.outcome
  await start(signal, () => {}).outcome
  await nextTurn()
  assert.equal(countTimers(), before)
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
})
