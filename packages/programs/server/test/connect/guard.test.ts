import assert from 'node:assert/strict'
import { AsyncResource } from 'node:async_hooks'
import { type TestContext, test } from 'node:test'
import { Script } from 'node:vm'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { type GenerateTaskConfigs, Guard } from '../../src/connect/guard.ts'
import { fakeProcessEvents, turn } from '../fakes.ts'

const STRAY = { message: /uncaught exception/, cause: 'stray' }

function setUp(t: TestContext) {
  const events = fakeProcessEvents(t)
  const [halts, lines]: unknown[][] = [[], []]
  const { logger, lines: logged } = new VirtualWorld()
  const guard = new Guard(partial({ logger, halt: (_: string, error: unknown) => halts.push(error) }))
  return {
    halts,
    lines,
    logged,
    context: { settings: {}, log: (line: string) => lines.push(line) },
    /** The result acts as a timer that was started here, and throws. */
    leaveTimer: (): (() => unknown) => AsyncResource.bind(() => events.emit('uncaughtException', 'stray')),
    around: <T extends object>(plugin: T, generate?: GenerateTaskConfigs): T =>
      guard.around(partial({ name: 'p', settings: { a: { default: '1' } }, ...plugin }), generate) as never
  }
}

test("a stray error fails the running and all later calls of its sink, which is still closed; the worker's own halts it", async (t) => {
  const { halts, lines, context, leaveTimer, around } = setUp(t)
  const timers: (() => unknown)[] = []
  const calls: unknown[] = []
  const open = async ({ settings }: typeof context) => {
    timers.push(leaveTimer())
    return {
      write: () => new Promise(() => calls.push(settings)),
      flush: () => Promise.reject(new Error('flush')),
      tick: () => Promise.reject(new Error('tick')),
      held: 7,
      heldFrom() {
        return this.held
      },
      release: async (partitions: string) => partitions,
      close: async () => 'closed'
    }
  }
  const connector = around({ type: 'sink', open })
  const [sink, other] = [await connector.open(context), await connector.open(context)]
  const writing = sink.write()
  for (const fire of [timers[0], timers[0]]) fire()
  await assert.rejects(writing, STRAY)
  for (const name of ['write', 'flush', 'tick'] as const) await assert.rejects(sink[name](), STRAY)
  for (const name of ['flush', 'tick'] as const) await assert.rejects(other[name](), { message: name })
  assert.equal(sink.heldFrom(), 7)
  assert.equal(await sink.release('all'), 'all')
  assert.equal(await sink.close(), 'closed')
  assert.deepEqual(calls, [{ a: '1' }])
  assert.equal(lines.length, 1)
  assert.deepEqual(halts, [])
  leaveTimer()()
  assert.deepEqual(halts, ['stray'])
})

test('a source cleans up when its task ends, and after a stray error', async (t) => {
  const { context, leaveTimer, around } = setUp(t)
  let fire = leaveTimer()
  let cleanUps = 0
  async function* read(_: unknown) {
    fire = leaveTimer()
    try {
      yield 1
    } finally {
      cleanUps++
      await Promise.reject(new Error('clean-up'))
    }
  }
  const [ended, failed] = [1, 2].map(() => around({ type: 'source', read }).read(context)[Symbol.asyncIterator]())
  await ended.next()
  await assert.rejects(ended.return(), /clean-up/)
  await failed.next()
  fire()
  await assert.rejects(failed.next(), STRAY)
  await turn()
  assert.equal(cleanUps, 2)
})

test('stray errors of checks, transforms and converters are only logged', (t) => {
  const { halts, logged, leaveTimer, around } = setUp(t)
  const stray = (_?: unknown) => leaveTimer()() && null
  const create = (_: object) => ({ fromConnect: stray, toConnect: stray })
  around({ type: 'sink', check: stray }).check({})
  around({ type: 'transformation', create: (_: object) => stray }).create({})()
  for (const name of ['fromConnect', 'toConnect'] as const) around({ type: 'converter', create }).create({})[name]()
  assert.deepEqual(halts, [])
  assert.equal(logged.length, 4)
})

test('a transform must be a function that returns a complete record or null', (t) => {
  const { around } = setUp(t)
  assert.throws(() => around({ type: 'transformation', create: (_: object) => 1 }).create({}), /must return a function/)
  const apply = around({ type: 'transformation', create: (_: object) => (given: unknown) => given }).create({})
  for (const result of [undefined, { topic: 't' }, { headers: [] }])
    assert.throws(() => apply(result), /complete record or null/)
})

test('task configs are generated elsewhere, and a check that fails or computes too long refuses its settings', async (t) => {
  const { around } = setUp(t)
  const check = (..._: unknown[]): unknown => assert.fail('its own error')
  const connector = around({ type: 'sink', check, tasks: check }, async (call) => call as never)
  assert.deepEqual(await connector.tasks({}, 2), { name: 'p', settings: { a: '1' }, maxTasks: 2 })
  assert.throws(() => connector.check({}), /its own error/)
  t.mock.method(Script.prototype, 'runInContext', (_: unknown, { timeout }: { timeout: number }) => {
    if (timeout === 5000) throw Object.assign(new Error(), { code: 'ERR_SCRIPT_EXECUTION_TIMEOUT' })
  })
  assert.throws(() => connector.check({}), /took more than 5000 ms/)
})
