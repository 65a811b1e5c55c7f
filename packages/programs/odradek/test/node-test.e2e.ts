import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'

test('the hooks of a file use its broker from the first to the last, and a service left running by a failed test does not keep the process alive', () => {
  const { NODE_TEST_CONTEXT: _context, ...env } = process.env
  const args = [
    '--disable-warning=ExperimentalWarning',
    '--test-reporter=tap',
    join(import.meta.dirname, 'support/service-tests.ts')
  ]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', env, timeout: 60_000 })
  assert.equal(status, 1, stderr)
  assert.match(stdout, /\nok 1 - a hook of the file has sent a record\n/)
  assert.match(stdout, /\nnot ok 2 - a failing test leaves its service running\n/)
  assert.match(stdout, /# the client is closed\n/)
  assert.match(stderr, /something that they started still runs/)
})
