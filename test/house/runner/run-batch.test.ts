import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { test } from 'node:test'
import { root } from '../../../scripts/test/test-files.ts'

const SOURCES = {
  passing: "test('passes', () => {})",
  empty: '',
  skipped: "describe('is skipped', { skip: true }, () => {})",
  failing: "test('fails', () => { throw new Error('planted') })",
  'empty-suite': "describe('has no tests', () => {})"
}

/** Calls runBatch in another process, because node:test refuses to run files from within a test. */
function runFiles(...names: (keyof typeof SOURCES)[]) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-runner-'))
  const files = names.map((name) => {
    const path = join(folder.path, `${name}.test.mjs`)
    writeFileSync(path, `import { describe, test } from 'node:test'\n${SOURCES[name]}\n`)
    return relative(root, path)
  })
  const program = join(folder.path, 'main.mjs')
  writeFileSync(
    program,
    `import { runBatch } from ${JSON.stringify(import.meta.resolve('../../../scripts/test/run-batch.ts'))}
    const { passed, failed, skips } = await runBatch(${JSON.stringify(files)}, [])
    console.log(JSON.stringify({ passed, failed, skipped: skips.length }))`
  )

  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, TEST_CPU_LOG: undefined, ODRADEK_PLAIN_SWEEPS: undefined }
  const output = execFileSync(process.execPath, [program], { env, encoding: 'utf8' })
  const empty = Array.from(output.matchAll(/([\w-]+)\.test\.mjs has no tests/g), ([, name]) => name)
  return { ...JSON.parse(output.trim().split('\n').at(-1)!), empty }
}

test('a file without tests fails in a batch, whatever the outcome of the file before it', () => {
  const result = runFiles('passing', 'empty', 'skipped', 'failing', 'empty-suite')
  assert.deepEqual(result, { passed: 1, failed: 3, skipped: 1, empty: ['empty', 'empty-suite'] })
})

test('a file without tests fails alone too, but a file whose tests are skipped does not', () => {
  assert.deepEqual(runFiles('empty'), { passed: 0, failed: 1, skipped: 0, empty: ['empty'] })
  assert.deepEqual(runFiles('skipped'), { passed: 0, failed: 0, skipped: 1, empty: [] })
})
