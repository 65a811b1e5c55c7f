import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Action,
  decideHealth,
  HEALTH_RULES,
  type HealthEvidence,
  PERMITTED_WITHOUT_SKIPS
} from '../../src/damage/health.ts'

const COMBINATIONS: HealthEvidence[] = Array.from({ length: 32 }, (_, bits) => ({
  hasWaitingSegments: (bits & 1) > 0,
  lacksRecords: (bits & 2) > 0,
  hasSkips: (bits & 4) > 0,
  isTailDamaged: (bits & 8) > 0,
  hasNoCopy: (bits & 16) > 0
}))

/** Checks a rule for every combination of evidence, also for those that no log should reach. */
function rule(name: string, holds: (evidence: HealthEvidence, permits: (action: Action) => boolean) => boolean): void {
  test(name, () => {
    for (const evidence of COMBINATIONS) {
      const health = decideHealth(evidence)
      const permits = (action: Action) => HEALTH_RULES[health].permits.includes(action)
      assert.ok(holds(evidence, permits), `${health}: ${JSON.stringify(evidence)}`)
    }
  })
}

rule('a log leads exactly when its end is known', ({ isTailDamaged }, permits) => permits('lead') === !isTailDamaged)

for (const action of ['append', 'readCommitted', 'copy'] as const) {
  rule(
    `a log may ${action} exactly when its producers are right`,
    ({ hasSkips, isTailDamaged }, permits) => permits(action) === !(hasSkips || isTailDamaged)
  )
}

rule(
  'a log with wrong producers replicates only when no in-sync replica can repair it',
  ({ hasSkips, isTailDamaged, hasNoCopy }, permits) =>
    permits('replicate') === (!isTailDamaged && (!hasSkips || hasNoCopy))
)

rule(
  'any finding stops the cleaner, which would hide it',
  ({ hasNoCopy: _, ...findings }, permits) => permits('clean') === !Object.values(findings).includes(true)
)

rule('a replica steps aside only for a repair that may succeed', (evidence) => {
  const { lacksRecords, hasSkips, isTailDamaged, hasNoCopy } = evidence
  const { stepsAside } = HEALTH_RULES[decideHealth(evidence)]
  if (isTailDamaged) return stepsAside === 'always'
  if (hasNoCopy) return stepsAside === 'never'
  if (hasSkips) return stepsAside === 'always'
  return stepsAside === (lacksRecords ? 'ifOthersSuffice' : 'never')
})

rule(
  'the short way of appends and fetches agrees with the table',
  ({ hasSkips, isTailDamaged }, permits) => hasSkips || isTailDamaged || PERMITTED_WITHOUT_SKIPS.values().every(permits)
)

test('every state is reached by some evidence', () => {
  assert.deepEqual(new Set(COMBINATIONS.map(decideHealth)), new Set(Object.keys(HEALTH_RULES)))
})
