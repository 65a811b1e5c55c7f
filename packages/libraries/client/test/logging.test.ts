import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { inspect } from 'node:util'
import { worldOf } from '../src/internal.ts'
import { toLogger } from '../src/logging.ts'

test('a logger is any object with methods for levels; a level without a method is not written', () => {
  const lines: unknown[][] = []
  const logger = toLogger({
    warn: (...line) => lines.push(['warn', ...line]),
    error: (...line) => lines.push(['error', ...line])
  })
  const cause = new Error('no route')
  logger.log('INFO', 'a', 'unheard')
  logger.log('WARN', 'a', 'slow')
  logger.log('FATAL', 'b', 'over', cause)
  assert.deepEqual(lines, [
    ['warn', 'slow (a)', undefined],
    ['error', 'over: no route (b)', cause]
  ])
  assert.deepEqual([logger.isEnabled('INFO', 'a'), logger.isEnabled('ERROR', 'a')], [false, true])
  const own = { isEnabled: () => true, log() {} }
  assert.equal(toLogger(own), own)
})

test('a logger that throws or rejects does not affect the client', async (t) => {
  for (const fault of [() => assert.fail('planned'), () => Promise.reject(new Error('planned'))]) {
    const log = t.mock.fn(fault)
    for (const logger of [{ warn: log }, { isEnabled: () => true, log }])
      worldOf({ logger }).logger.log('WARN', 'a', 'b')
    await setImmediate()
    assert.equal(log.mock.callCount(), 2)
  }
})

test('pino gets the error first, with its stack and causes but without its other fields', () => {
  const calls: unknown[][] = []
  const pino = { [Symbol.for('pino.serializers')]: {}, warn: (...args: unknown[]) => calls.push(args) }
  const cause = Object.assign(new Error('refused'), { code: 'ECONNREFUSED', password: 'secret' })
  const error = Object.assign(new TypeError('fetch failed', { cause }), { headers: { authorization: 'secret' } })
  cause.cause = error
  toLogger(pino).log('WARN', 'a', 'The handler failed', error)

  const [[logged, message]] = calls as [Error, string][]
  assert.equal(message, 'The handler failed: fetch failed (a)')
  assert.deepEqual([logged.stack, (logged.cause as Error).stack], [error.stack, cause.stack])
  assert.match(inspect(logged), /ECONNREFUSED/)
  assert.doesNotMatch(inspect(logged, { depth: null }), /secret/)
})

test('console gets the debug log only as a copy, because it has no level of its own', () => {
  const levels = (given: object) => (['DEBUG', 'INFO'] as const).map((level) => toLogger(given).isEnabled(level, 'x'))
  assert.deepEqual(levels(console), [false, true])
  assert.deepEqual(levels({ ...console }), [true, true])
})
