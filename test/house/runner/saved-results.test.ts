import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { SavedResults } from '../../../scripts/test/saved-results.ts'
import { root } from '../../../scripts/test/test-files.ts'

function createCheckout(t: TestContext) {
  const cacheDir = mkdtempSync(join(tmpdir(), 'odradek-results-'))
  t.after(() => rmSync(cacheDir, { recursive: true }))
  const checkout = join(cacheDir, 'checkout')
  execFileSync('git', ['init', '-q', checkout])
  const write = (file: string, text: string) => writeFileSync(join(checkout, file), text)
  mkdirSync(join(checkout, 'test'))
  write('.gitignore', '*.log\n')
  write('source.ts', '1')
  return { cacheDir, write, open: () => SavedResults.open({ checkout, cacheDir }) ?? assert.fail() }
}

test('a later run repeats the files whose latest result is not a pass', (t) => {
  const { open } = createCheckout(t)
  open().record(['a', 'b'], 'passed')
  open().record(['b', 'c'], 'failed')
  open().record(['c'], 'passed')
  open().record(['e'], 'skipped')
  assert.deepEqual(open().remaining(['a', 'b', 'c', 'd', 'e']), ['b', 'd', 'e'])
  assert.deepEqual(open().remaining(['b', 'd', 'e'], ['passed', 'skipped']), ['b', 'd'])

  open().discard()
  assert.deepEqual(open().remaining(['a']), ['a'])
})

test('an edit invalidates the results, unless Git ignores the file', (t) => {
  const { open, write } = createCheckout(t)
  const results = open()
  results.record(['a'], 'passed')

  write('server.log', 'started')
  assert.deepEqual([results.haveSourcesChanged(), open().remaining(['a'])], [false, []])
  write('source.ts', '2')
  assert.deepEqual([results.haveSourcesChanged(), open().remaining(['a'])], [true, ['a']])
})

test('an edit of a test invalidates that test and the gate, and an edit of its support code everything', (t) => {
  const { open, write } = createCheckout(t)
  const files = ['test/a.e2e.ts', 'test/b.e2e.ts', 'test/gate.test.ts']
  const names = [...files, 'lint']
  for (const file of files) write(file, '1')
  const remainingAfterEdit = (file: string) => {
    const results = open()
    results.record(names, 'passed')
    write(file, '2')
    assert.equal(results.haveSourcesChanged(), true)
    return open().remaining(names)
  }

  assert.deepEqual(remainingAfterEdit('test/a.e2e.ts'), ['test/a.e2e.ts', 'test/gate.test.ts', 'lint'])
  assert.deepEqual(remainingAfterEdit('test/gate.test.ts'), ['test/gate.test.ts', 'lint'])
  assert.deepEqual(remainingAfterEdit('test/support.ts'), names)
})

test('the release command stops if the full suite has not passed', (t) => {
  const env = { ...process.env, ODRADEK_TEST_CACHE: createCheckout(t).cacheDir }
  const { status, stderr } = spawnSync(process.execPath, [join(root, 'scripts/build/release.mjs')], {
    env,
    encoding: 'utf8'
  })
  assert.equal(status, 1)
  assert.match(stderr, /npm test -- --all/)
})
