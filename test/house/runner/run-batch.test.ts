import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { test } from 'node:test'
import type { Part } from '../../../scripts/test/budget.ts'
import type { Recording } from '../../../scripts/test/measured/recorder.ts'
import { root } from '../../../scripts/test/test-files.ts'

const url = (path: string): string => JSON.stringify(import.meta.resolve(`../../../${path}`))

const SCENARIOS = `import { sweepSeeds } from ${url('packages/foundation/testkit/src/simulation/sweep.ts')}
  sweepSeeds('sweep', { seeds: 3 }, async (_, seed) => { if (seed === 3) throw new Error('planted') })
  describe('suite', () => test('a > b (1)', () => { throw new Error('planted') }))`

const SOURCES = {
  passing: "test('passes', () => {})",
  empty: '',
  skipped: "describe('is skipped', { skip: true }, () => {})",
  failing: "test('fails', () => { throw new Error('planted') })",
  'failing-in-helper': "(await import('./helper.mjs')).declareFailing()",
  exiting: `test('passes', () => {})
    test('exits', () => new Promise(() => setTimeout(() => process.exit(0), 200)))
    test('never runs', () => {})`,
  'short-timer': "test('leaves a timer', () => void setTimeout(() => {}, 200).unref())",
  'long-timer': "test('leaves a timer', () => void setTimeout(() => {}, 60_000).unref())",
  'empty-suite': "describe('has no tests', () => {})",
  scenarios: SCENARIOS,
  'same-titles': SCENARIOS,
  nested: "test('outer', (t) => t.test('subtest', () => {}))"
}
type Name = keyof typeof SOURCES

/** Calls runBatch in another process, because node:test refuses to run files from within a test. */
function printRun(names: Name[], { firstPart, recordings }: { firstPart?: Part; recordings?: string } = {}): string {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-runner-'))
  writeFileSync(
    join(folder.path, 'helper.mjs'),
    `import { test } from 'node:test'\nexport const declareFailing = () => void ${SOURCES.failing}`
  )
  const files = names.map((name) => {
    const path = join(folder.path, `${name}.test.mjs`)
    writeFileSync(path, `import { describe, test } from 'node:test'\n${SOURCES[name]}\n`)
    return relative(root, path)
  })
  const program = join(folder.path, 'main.mjs')
  writeFileSync(
    program,
    `import { runBatch } from ${url('scripts/test/run-batch.ts')}
    const parts = new Map(${JSON.stringify(firstPart === undefined ? [] : [[files[0], firstPart]])})
    const { passed, failed, skips } = await runBatch(${JSON.stringify(files)}, { parts })
    console.log(JSON.stringify({ passed, failed, skipped: skips.length }))`
  )

  const unset = ['NODE_TEST_CONTEXT', 'TEST_CPU_LOG', 'ODRADEK_PLAIN_SWEEPS', 'SEEDS'].map((name) => [name, undefined])
  const env = { ...process.env, ...Object.fromEntries(unset), TEST_RECORDINGS: recordings }
  return execFileSync(process.execPath, [program], { env, encoding: 'utf8' })
}

function runFiles(...args: Parameters<typeof printRun>) {
  const output = printRun(...args)
  const empty = Array.from(output.matchAll(/([\w-]+)\.test\.mjs has no tests/g), ([, name]) => name)
  return { ...JSON.parse(output.trim().split('\n').at(-1)!), empty }
}

test('a file without tests fails in a batch, whatever the outcome of the file before it', () => {
  const result = runFiles(['passing', 'empty', 'skipped', 'failing', 'empty-suite'])
  assert.deepEqual(result, { passed: 1, failed: 3, skipped: 1, empty: ['empty', 'empty-suite'] })
})

test('a file without tests fails alone too, but a file whose tests are skipped does not', () => {
  assert.deepEqual(runFiles(['empty']), { passed: 0, failed: 1, skipped: 0, empty: ['empty'] })
  assert.deepEqual(runFiles(['skipped']), { passed: 0, failed: 0, skipped: 1, empty: [] })
})

test('a failure is reported under its test file, even if a helper has declared the test', () => {
  const reported = (names: Name[]) => printRun(names).match(/[\w.-]+(?=: fails$)/gm)
  assert.deepEqual(reported(['failing-in-helper']), ['failing-in-helper.test.mjs'])
  assert.deepEqual(reported(['failing', 'failing-in-helper', 'passing']), [
    'failing.test.mjs',
    'failing-in-helper.test.mjs'
  ])
})

test('a file fails if its process exits with 0 before its last test', () => {
  assert.equal(runFiles(['exiting']).failed, 1)
})

test('a batch waits for a short timer that a file leaves behind, and stops at a long one', () => {
  assert.equal(runFiles(['short-timer', 'long-timer', 'passing']).passed, 2)
})

test('a part omits tests and seeds of its own file, and of no other', () => {
  const firstPart = { omittedTitles: ['suite > a > b (1)'], seedLimits: { 'sweep (3 seeds)': 2 }, seconds: 0 }
  const counts = { passed: 1, skipped: 0, empty: [] }
  assert.deepEqual(runFiles(['scenarios'], { firstPart }), { ...counts, failed: 0 })
  assert.deepEqual(runFiles(['scenarios', 'same-titles'], { firstPart }), { ...counts, failed: 2 })
})

test('a recording has the tests of one file, each with its subtests', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-recordings-'))
  const recordings = join(folder.path, 'log')
  runFiles(['nested', 'passing'], { recordings })

  const lines = readFileSync(recordings, 'utf8').trim().split('\n')
  assert.deepEqual(
    lines.map((line): Recording => JSON.parse(line)).map(({ tests }) => Object.keys(tests)),
    [['outer'], ['passes']]
  )
})
