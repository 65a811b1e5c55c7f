import assert from 'node:assert/strict'
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { findPluginEntries } from '../src/connect/load-plugins.ts'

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
