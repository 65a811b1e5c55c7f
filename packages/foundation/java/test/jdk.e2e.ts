// JAVA_SEED selects other calls, and JAVA_ROUNDS more of them.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { everydayCalls, generatedCalls } from './calls.ts'
import { compare, jdkResults, type Result } from './compare.ts'

const skip = process.env.CI !== 'true' && spawnSync('java', ['-version']).status !== 0 && 'java is not installed'

/** Java 19 made the digits of numbers the shortest, and `\b` a boundary of ASCII words. */
function isOutdated([[operation, given, text], expected]: Result): boolean {
  if (operation === 'double' || operation === 'float')
    return /E/.test(expected) || (operation === 'float' && expected.replace(/\D|^[0.]+/g, '').length > 7)
  return /\\b/i.test(given) && /é/i.test(text)
}

test('generated calls have the results of the installed JDK', { skip }, () => {
  const { JAVA_SEED = '2', JAVA_ROUNDS = '6000' } = process.env
  const { release, results } = jdkResults([
    ...everydayCalls(),
    ...generatedCalls(Number(JAVA_SEED), Number(JAVA_ROUNDS))
  ])
  const { differences, refused } = compare(release < 19 ? results.filter((result) => !isOutdated(result)) : results)
  assert.equal(differences.length, 0, `${differences.length} differ:\n${differences.slice(0, 40).join('\n')}`)
  assert.ok(refused < results.length / 5, `${refused} of ${results.length}`)
})
