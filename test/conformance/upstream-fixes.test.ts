import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { findProblems, readUpstreamFixes } from './upstream-fixes.ts'

test("the verdicts on Apache's fixes are valid, and the tests that they name exist", () => {
  const readSource = (file: string) => {
    const path = join(import.meta.dirname, '../..', file)
    return existsSync(path) ? readFileSync(path, 'utf8') : undefined
  }
  assert.deepEqual(findProblems(readUpstreamFixes(), readSource), [])
})

test('each kind of invalid row is reported', () => {
  const valid = { id: 'a', date: '2026-01-31', verdict: 'fixed', method: 'ran', evidence: 'a.test.ts: it works' }
  const rows = [
    valid,
    valid,
    { ...valid, id: 'b', date: 'January', verdict: 'fine', method: 'guessed' },
    { ...valid, id: 'c', evidence: 'a reason' },
    { ...valid, id: 'd', evidence: 'gone.test.ts: it works' },
    { ...valid, id: 'e', evidence: 'a.test.ts: it' }
  ]
  assert.deepEqual(
    findProblems(rows, (file) => (file === 'a.test.ts' ? "test('it works', run)" : undefined)),
    [
      'a: duplicate id',
      'b: invalid date',
      'b: unknown verdict',
      'b: unknown method',
      'c: no test',
      'd: missing file',
      'e: missing title'
    ]
  )
})
