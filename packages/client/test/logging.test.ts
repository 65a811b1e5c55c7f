import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { toLogger } from '../src/logging.ts'
import { worldOf } from '../src/open-world.ts'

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
