import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decideResume, type ResumeEvidence } from '../../../src/consumer/resume/decide-resume.ts'

test('a reader resumes unless its log was truncated or may have lost tombstones that it needs', () => {
  const old = { ageMs: 100, tombstoneRetentionMs: 100 }
  const table: [Partial<ResumeEvidence>, ReturnType<typeof decideResume>][] = [
    [{}, 'resume'],
    [{ isReset: true }, 'reset'],
    [{ offset: 0, isReset: true, startOffset: 5, hasGap: true, ...old }, 'resume'],
    [{ endOffset: 9 }, 'truncated'],
    [{ endOffset: 20, epochEndOffset: 9 }, 'truncated'],
    [{ endOffset: 20, epochEndOffset: -1 }, 'truncated'],
    [{ endOffset: 20, epochEndOffset: 10 }, 'resume'],
    [{ startOffset: 10, endOffset: 20 }, 'resume'],
    [{ startOffset: 11, endOffset: 20 }, 'out-of-range'],
    [{ startOffset: 11, endOffset: 20, isTransactional: true }, 'resume'],
    [{ ...old, hasGap: true }, 'too-old'],
    [{ ...old, hasGap: true, ageMs: 99 }, 'resume'],
    [{ ...old, hasGap: true, ageMs: undefined }, 'resume'],
    [{ ...old, hasGap: true, tombstoneRetentionMs: Number.POSITIVE_INFINITY }, 'resume'],
    [{ ...old, hasGap: false, endOffset: 20 }, 'resume'],
    [{ ...old, endOffset: 11 }, 'too-old'],
    [{ ...old, endOffset: 11, isTransactional: true }, 'resume'],
    [{ ...old, endOffset: 10 }, 'resume']
  ]
  for (const [evidence, expected] of table)
    assert.equal(decideResume({ offset: 10, ...evidence }), expected, JSON.stringify(evidence))
})
