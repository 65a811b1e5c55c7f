import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { nodeDisk } from '@odradek/world/node'
import { startBroker } from '../support/test-broker.ts'

test('files with secrets are for their owner alone', {
  skip: process.platform === 'win32' && 'no modes'
}, async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'odradek-private-'))
  t.after(() => rmSync(root, { recursive: true }))
  mkdirSync(join(root, 'given'), { mode: 0o755 })
  const overrides = { 'log.dirs': `${root}/given,${root}/new`, 'odradek.audit.log': `${root}/audit.log` }
  await using _ = await startBroker({ disk: nodeDisk, overrides })
  const paths = ['new', 'given/bootstrap.checkpoint', 'given/__cluster_metadata-0', 'audit.log']
  assert.deepEqual(
    paths.filter((path) => (statSync(join(root, path)).mode & 0o077) !== 0),
    []
  )
})
