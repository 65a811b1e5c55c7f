// A program that is started by its path, and not imported, must stand under `entry` in scripts/check/knip.json.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'

const root = join(import.meta.dirname, '../..')

test('every file and every export is used, or belongs to an entry point', () => {
  const args = [
    join(root, 'node_modules/knip/bin/knip.js'),
    '--config',
    'scripts/check/knip.json',
    '--no-progress',
    '--no-config-hints'
  ]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
})
