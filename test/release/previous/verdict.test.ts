import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findProblems, findProofProblems } from './verdict.ts'

const listed = ['old']

const CASES = [
  { name: 'passing tests are accepted', problems: [] },
  { name: 'a listed failure is accepted', failed: ['old'], listed, problems: [] },
  { name: 'another failure is reported', failed: ['old', 'other'], listed, problems: ['"other" fails: boom'] },
  { name: 'a stale entry is reported', listed, problems: ['"old" is listed, but does not fail'] },
  { name: 'a file without tests is reported', passedCount: 0, problems: ['No test ran'] }
]

for (const { name, passedCount = 1, failed = [], listed = [], problems } of CASES) {
  test(name, () => {
    const failures = failed.map((title) => ({ title, error: 'boom' }))
    assert.deepEqual(findProblems({ passedCount, failures }, listed), problems)
  })
}

test('a proof must fail an assertion with the released code, and pass with the current code', () => {
  const results = Object.entries({
    passes: { passedCount: 1, failures: [] },
    missing: { passedCount: 0, failures: [] },
    asserts: { passedCount: 0, failures: [{ title: 'proof', error: 'AssertionError [ERR_ASSERTION]: 4 !== 5' }] },
    throws: { passedCount: 0, failures: [{ title: 'proof', error: 'TypeError: logout is not a function' }] }
  })
  const accepted = results.flatMap(([before, released]) =>
    results.flatMap(([now, current]) => (findProofProblems({ released, current }).length === 0 ? [[before, now]] : []))
  )
  assert.deepEqual(accepted, [['asserts', 'passes']])
})
