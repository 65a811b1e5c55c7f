// The list of differences is usually empty, so these tests check proofs against a known bug of 0.6.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasCommit } from './overlay.ts'
import { checkProof } from './proof.ts'

const COMMIT = '2d069cf0'
const file = 'packages/operations/test/declarations-unrendered.test.ts'
const skip = !hasCommit(COMMIT) && `The commit ${COMMIT} is missing`

test('a test that fails only with the released code is a proof', { skip }, () => {
  const proof = { file, title: 'a transformer is refused only if it can change what would be applied' }
  assert.deepEqual(checkProof(COMMIT, { kind: 'false-outcome', proof }), [])
})

test('a test that passes with the released code proves nothing, and neither does an invented quote', { skip }, () => {
  const proof = { file, title: 'a base outside the input is reported as skipped' }
  const manual = { page: 'docs/guides/apply.md', quote: 'Every base is downloaded.' }
  assert.deepEqual(checkProof(COMMIT, { kind: 'contradicted-manual', proof, manual }), [
    'The proof fails no assertion with the released code',
    `docs/guides/apply.md of ${COMMIT} does not contain the quote`
  ])
})
