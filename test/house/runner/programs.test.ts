import assert from 'node:assert/strict'
import { basename, dirname } from 'node:path'
import { test } from 'node:test'
import { listCommandFolders, programFolder } from '../../support/programs.ts'

test('a test of the gate gets only the programs that the gate installs, whatever the cache has', () => {
  assert.equal(basename(programFolder('pgbouncer', 'gate')), 'pgbouncer')
  assert.equal(basename(programFolder('mysql', 'full')), 'mysql')
  assert.throws(() => programFolder('mysql', 'gate'), /The gate does not install mysql/)

  const onPath = (tier: 'gate' | 'full') => listCommandFolders(tier).map((folder) => basename(dirname(folder)))
  assert.deepEqual(onPath('gate'), ['deploy-tools'])
  assert.ok(onPath('full').includes('nginx'))
})
