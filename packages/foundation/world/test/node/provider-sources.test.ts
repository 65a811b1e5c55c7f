import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { createNodeProviderSources } from '@odradek/world/node'

const folder = mkdtempSync(join(tmpdir(), 'odradek-sources-'))
after(() => rmSync(folder, { recursive: true }))

describe('sources of config providers', () => {
  const sources = createNodeProviderSources({ cwd: folder, env: { A: '1' } })
  writeFileSync(join(folder, 'secret'), 'x')
  mkdirSync(join(folder, 'sub'))
  symlinkSync('secret', join(folder, 'link'))

  test('are files, links to files and directories, with absolute or relative paths', () => {
    assert.deepEqual(['secret', 'link', 'sub', 'nothing', '/dev/null'].map(sources.kindOf), [
      'file',
      'file',
      'directory',
      undefined,
      'other'
    ])
    assert.equal(sources.readText('link'), 'x')
    assert.equal(sources.readText(join(folder, 'secret')), 'x')
    assert.deepEqual(sources.env, { A: '1' })
  })

  test('are read as text in their own encoding', () => {
    for (const [name, bytes] of Object.entries({
      utf16: Buffer.from('\ufeffgeheim ü', 'utf16le'),
      latin1: Buffer.from('geheim ü', 'latin1')
    })) {
      writeFileSync(join(folder, name), bytes)
      assert.equal(sources.readText(name, 'properties'), 'geheim ü')
    }
    assert.equal(sources.readText('utf16'), 'geheim ü')
    assert.throws(() => sources.readText('latin1'), /it is not UTF-8, or UTF-16/)
  })

  test('are never pipes, which would block, and are limited in size', () => {
    execFileSync('mkfifo', [join(folder, 'pipe')])
    writeFileSync(join(folder, 'large'), Buffer.alloc(1024 * 1024 + 1))
    assert.throws(() => sources.readText('pipe'), { message: 'it is not a file' })
    assert.throws(() => sources.readText('large'), { message: 'it is larger than 1 MiB' })
    assert.throws(() => sources.readText('nothing'), { message: 'there is no such file' })
  })
})
