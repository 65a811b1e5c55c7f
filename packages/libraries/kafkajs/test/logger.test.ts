import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLogger, nativeLogger } from '../src/logger.ts'

test('the default level hides the waits of a healthy application, but no other message', () => {
  const lines: string[] = []
  const logger = nativeLogger(createLogger(undefined, () => (entry) => lines.push(entry.log.message)))
  assert.ok('isEnabled' in logger && 'log' in logger)

  logger.log('INFO', 'odradek.client.Health', 'missing topic')
  logger.log('WARN', 'odradek.client.Health', 'no coordinator')
  logger.log('INFO', 'odradek.client.Consumer', 'offset reset')
  assert.deepEqual(lines, ['no coordinator', 'offset reset'])
})
