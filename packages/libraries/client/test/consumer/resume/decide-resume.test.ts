import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decideResume, type ResumeEvidence } from '../../../src/consumer/resume/decide-resume.ts'

test('a reader resumes unless its log was truncated or may have lost tombstones that it needs', () => {
  const table: [Partial<ResumeEvidence>, ReturnType<typeof decideResume>][] = [
    [{}, 'resume'],
    [{ isReset: true }, 'reset'],
    [{ offset: 0, isReset: true, startOffset: 5, hasMissedRemovals: true }, 'resume'],
    [{ endOffset: 9 }, 'truncated'],
    [{ endOffset: 20, epochEndOffset: 9 }, 'truncated'],
    [{ endOffset: 20, epochEndOffset: -1 }, 'truncated'],
    [{ endOffset: 20, epochEndOffset: 10 }, 'resume'],
    [{ startOffset: 10, endOffset: 20 }, 'resume'],
    [{ startOffset: 11, endOffset: 20 }, 'out-of-range'],
    [{ startOffset: 11, endOffset: 20, isTransactional: true }, 'resume'],
    [{ hasMissedRemovals: true }, 'too-old']
  ]
  for (const [evidence, expected] of table)
    assert.equal(decideResume({ offset: 10, ...evidence }), expected, JSON.stringify(evidence))
})
