import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { changesTests } from '../../../scripts/test/full-suite.ts'
import { SavedResults } from '../../../scripts/test/saved-results.ts'
import { root } from '../../../scripts/test/test-files.ts'

function createCheckout(t: TestContext) {
  const cacheDir = mkdtempSync(join(tmpdir(), 'odradek-results-'))
  t.after(() => rmSync(cacheDir, { recursive: true }))
  const checkout = join(cacheDir, 'checkout')
  execFileSync('git', ['init', '-q', checkout])
  const write = (file: string, text: string) => {
    mkdirSync(dirname(join(checkout, file)), { recursive: true })
    writeFileSync(join(checkout, file), text)
  }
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
  assert.deepEqual([results.withdrawOutdated(), open().remaining(['a'])], [[], []])
  write('source.ts', '2')
  assert.deepEqual([results.withdrawOutdated(), open().remaining(['a'])], [['a'], ['a']])
  // The test may have seen the edit.
  write('source.ts', '1')
  assert.deepEqual(open().remaining(['a']), ['a'])
})

test('an edit of a test invalidates it and the tests that read tests, and an edit of its support code everything', (t) => {
  const { open, write } = createCheckout(t)
  const readers = ['test/house/any.test.ts', 'test/titles.test.ts', 'lint']
  const names = ['test/a.e2e.ts', 'test/b.e2e.ts', 'test/gate.test.ts', ...readers]
  for (const file of names.slice(0, -1)) write(file, '1')
  write('test/titles.test.ts', "glob('**/*.sim.ts')")
  const remainingAfterEdit = (file: string) => {
    const results = open()
    results.record(names, 'passed')
    write(file, '2')
    const remaining = open().remaining(names)
    assert.deepEqual(results.withdrawOutdated(), remaining)
    return remaining
  }

  assert.deepEqual(remainingAfterEdit('test/a.e2e.ts'), ['test/a.e2e.ts', ...readers])
  assert.deepEqual(remainingAfterEdit('test/gate.test.ts'), ['test/gate.test.ts', ...readers])
  for (const table of ['scripts/mutants/by-package/mirror.ts', 'test/conformance/counts.json'])
    assert.deepEqual(remainingAfterEdit(table), readers, table)
  assert.deepEqual(remainingAfterEdit('test/support.ts'), names)
})

test("a fix in the product repeats the gate, the tests in one process, and its own area's end-to-end tests", (t) => {
  const { open, write } = createCheckout(t)
  const always = ['test/queue/apache.e2e.ts', 'test/cluster/model/model.sim.ts', 'lint']
  const names = ['test/mirror/apache.e2e.ts', 'test/streams/recovery.e2e.ts', ...always]
  for (const [file, expected] of [
    ['packages/services/mirror/src/a.ts', [names[0]]],
    ['packages/libraries/streams/src/a.ts', [names[1]]],
    ['packages/node/unlisted/src/a.ts', [names[0], names[1]]],
    ['package-lock.json', [names[0], names[1]]]
  ] as const) {
    open().record(names, 'passed')
    write(file, '1')
    assert.deepEqual(open().remaining(names), [...expected, ...always], file)
  }
})

test('an edit of a document, the version or a release repeats only the tests that read it', (t) => {
  const { open, write } = createCheckout(t)
  const tests = {
    'test/plain.e2e.ts': "// See docs/guide.md.\nimport '../packages/foundation/base/src/version.ts'",
    'test/guide.e2e.ts': "import './support/follow.ts'",
    'test/spawning.e2e.ts': "spawn(join(root, 'scripts/copy.mjs'))",
    'test/version.e2e.ts': 'assert.equal(printed, VERSION)',
    'test/fixture.e2e.ts': "read('release/fixtures/a/log')",
    'test/gate.test.ts': ''
  }
  for (const [file, text] of Object.entries(tests)) write(file, text)
  write('test/support/follow.ts', "read('README.md')")
  write('scripts/copy.mjs', "copy(join(root, 'docs'))")
  const manifest = (version: string, dependency: string) =>
    JSON.stringify({ version, dependencies: { ws: dependency } }, undefined, 2)
  write('package.json', manifest('0.1.0', '0.1.0'))
  write('packages/foundation/base/src/version.ts', "export const VERSION = '0.1.0'")

  const always = ['test/house/any.e2e.ts', 'lint']
  const names = [...Object.keys(tests), ...always]
  for (const [file, text, expected] of [
    ['CHANGELOG.md', 'A sentence.', ['test/guide.e2e.ts', 'test/spawning.e2e.ts']],
    ['test/release/fixtures/a/log', '1', ['test/fixture.e2e.ts']],
    ['test/release/upgrade/steps.ts', '1', ['test/fixture.e2e.ts']],
    ['package.json', manifest('0.10.0', '0.1.0'), ['test/version.e2e.ts', 'test/gate.test.ts']],
    [
      'packages/foundation/base/src/version.ts',
      "export const VERSION = '0.10.0'",
      ['test/version.e2e.ts', 'test/gate.test.ts']
    ],
    ['package.json', manifest('0.10.0', '0.10.0'), Object.keys(tests)],
    [
      'packages/foundation/base/src/version.ts',
      "export const VERSION = '0.10.0' + 1",
      ['test/version.e2e.ts', 'test/gate.test.ts']
    ]
  ] as const) {
    open().record(names, 'passed')
    write(file, text)
    assert.deepEqual(open().remaining(names), [...expected, ...always], `${file}: ${text}`)
  }
})

test('a variable that shortens a test or replaces its subject turns the saved results off', () => {
  const names = ['SEEDS', 'COPIED_RECORDS', 'COPIES', 'ROWS', 'JAVA_ROUNDS', 'SITE_IS_BUILT', 'ODRADEK_WHEEL']
  assert.deepEqual([...names, 'JAVA_HOME', 'ODRADEK_TEST_CACHE', 'SIM_LOG'].filter(changesTests), names)
})

test('a release is neither built nor recorded if the full suite has not passed', (t) => {
  const env = { ...process.env, ODRADEK_TEST_CACHE: createCheckout(t).cacheDir }
  for (const args of [['scripts/build/release.mjs'], ['test/release/record.ts', '0000000']]) {
    const { status, stderr } = spawnSync(process.execPath, args, { cwd: root, env, encoding: 'utf8' })
    assert.equal(status, 1)
    assert.match(stderr, /npm test -- --all/)
  }
})
