import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

test('the default of Git for Windows leaves the line ends of scripts alone', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-clone-'))
  copyFileSync(join(import.meta.dirname, '../../.gitattributes'), join(folder.path, '.gitattributes'))
  writeFileSync(join(folder.path, 'run'), '#!/bin/sh\n')
  for (const words of ['init', 'add .', 'checkout-index --all --prefix=out/'])
    execFileSync('git', ['-c', 'core.autocrlf=true', ...words.split(' ')], { cwd: folder.path, stdio: 'pipe' })
  assert.equal(readFileSync(join(folder.path, 'out/run'), 'utf8'), '#!/bin/sh\n')
})

test('on Windows the build passes paths with spaces to Node whole', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'Program Files '))
  const file = join(folder.path, 'ran')
  const script = `import { run } from '${import.meta.resolve('../../scripts/build/build.mjs')}'
    Object.defineProperty(process, 'platform', { value: 'win32' })
    run(process.execPath, ['-e', 'fs.writeFileSync(process.argv[1], "yes")', process.argv[1]])`
  execFileSync(process.execPath, ['--input-type=module', '-e', script, file])
  assert.equal(readFileSync(file, 'utf8'), 'yes')
})
