import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLogger } from '../src/commands/support/connect.ts'

test('a command reports an offset that the broker cannot read, even without a terminal', () => {
  const lines: string[] = []
  const io = { isErrorTerminal: false, err: (line: string) => void lines.push(line) }
  const logger = createLogger(io as Parameters<typeof createLogger>[0])
  logger.log('WARN', 'odradek.client.Connection', 'No connection')
  logger.log('WARN', 'odradek.client.Fetcher', 'The broker fails to read')
  assert.deepEqual(lines, ['The broker fails to read; retrying\n'])
})
