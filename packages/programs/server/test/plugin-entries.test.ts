import assert from 'node:assert/strict'
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createNodeWorld } from '@odradek/world/node'
import { findPluginEntries, loadPlugins } from '../src/connect/load-plugins.ts'
import { fakeProcessEvents, temporaryFolder } from './fakes.ts'

test('the entry of a connector package is what an import of it loads', (t) => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'odradek-plugin-')))
  t.after(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'a.js'), '')
  const conditions = { types: './a.d.ts', require: './a.cjs', import: { default: './a.js' } }
  for (const entry of [{ main: 'a' }, { exports: './a.js' }, { exports: { './b': './b.js', '.': conditions } }]) {
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ odradek: 'connector', ...entry }))
    assert.deepEqual(findPluginEntries(folder), [join(folder, 'a.js')])
  }
})

test('a missing or broken plug-in stops startup, but a missing folder and the files of Java do not', async (t) => {
  const folder = temporaryFolder(t)
  writeFileSync(join(folder, 'broken.mjs'), 'throw new Error("its own")')
  writeFileSync(join(folder, 'package.json'), '{ "main": "broken.mjs" }')
  fakeProcessEvents(t)
  const load = (...path: string[]) => loadPlugins(createNodeWorld({ logLevel: 'OFF' }), '1', {}, path)
  assert.equal((await load(folder, join(folder, 'missing'), 'libs/connect-file-4.3.1.jar')).packageFiles.size, 0)
  for (const item of ['not-installed', join(folder, 'missing.js')])
    await assert.rejects(load(item), /neither a folder nor/)
  await assert.rejects(load(join(folder, 'broken.mjs')), /cannot be used as a connector: its own/)
})
