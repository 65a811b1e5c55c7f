import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { SimpleDateFormat } from '../src/date-format.ts'
import { Pattern } from '../src/index.ts'
import { compare, RECORDED, type Result } from './compare.ts'

const { everyday, generated }: Record<string, Result[]> = JSON.parse(gunzipSync(readFileSync(RECORDED)).toString())

test('everyday patterns, dates and numbers have the results of the JDK, and none is refused', () => {
  assert.ok(everyday.length > 400)
  assert.deepEqual(compare(everyday), { differences: [], refused: 0 })
})

test('generated calls have the results of the JDK, and few are refused', () => {
  const { differences, refused } = compare(generated)
  assert.deepEqual(differences, [])
  assert.ok(refused < generated.length / 5, `${refused} of ${generated.length}`)
})

test('a refusal names the feature', () => {
  const refusals: [() => unknown, RegExp][] = [
    [() => new Pattern('(?x)a b'), /flag \(\?x\) is not supported/],
    [() => new Pattern('\\p{InGreek}'), /property InGreek is not supported/],
    [() => new Pattern('(a)?\\1'), /back reference/],
    [() => new Pattern('(?:(a)|b)+').replacer('$1'), /group 1, which is inside a loop/],
    [() => new Pattern('('.repeat(10_000)), /Nesting/],
    [() => new SimpleDateFormat('H z').parse('1 IST', 0), /time zone IST is not supported/]
  ]
  for (const [call, message] of refusals) assert.throws(call, { message, isUnsupported: true })
})
