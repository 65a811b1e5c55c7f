import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findProblems } from './verdict.ts'

const listed = [{ file: 'a.ts', title: 'old', reason: 'It lost a job', proof: { file: 'b.ts', title: 'new' } }]
const proof = "test('new', () => {})"

const CASES = [
  { name: 'passing tests are accepted', problems: [] },
  { name: 'a listed failure with its proof is accepted', failed: ['old'], listed, proof, problems: [] },
  { name: 'another failure is reported', failed: ['old', 'other'], listed, proof, problems: ['"other" fails: boom'] },
  { name: 'a stale entry is reported', listed, proof, problems: ['"old" is listed, but does not fail'] },
  {
    name: 'a missing proof is reported',
    failed: ['old'],
    listed,
    proof: "test('newer')",
    problems: ['b.ts has no test "new"']
  },
  { name: 'a file without tests is reported', passedCount: 0, problems: ['No test ran'] }
]

for (const { name, passedCount = 1, failed = [], listed = [], proof, problems } of CASES) {
  test(name, () => {
    const failures = failed.map((title) => ({ title, error: 'boom' }))
    assert.deepEqual(
      findProblems({ passedCount, failures }, listed, () => proof),
      problems
    )
  })
}
