import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Policy, planPrune } from '../src/prune/plan.ts'
import { ONLY_ORDERS, type Sketch, sketchCatalog, UNREADABLE } from './support/manifests.ts'

const HELD = { state: { isHeld: true } }
const RELEASED = { state: { isReleased: true } }
const PARTIAL = { topics: { orders: UNREADABLE, logs: {} } }
const DELETED = { topics: { orders: {} } }
const VANISHED = { ...DELETED, continuesSince: undefined }
const EXCLUDED: Sketch = { ...DELETED, leftOut: { exclusions: ['l*'], topics: [{ name: 'logs', reason: 'excluded' }] } }

/** The last column has the reasons of each backup, or `-` if it is removed. */
const CASES: [string, Sketch[], Partial<Policy>, string][] = [
  ['a count keeps the newest backups', [{}, {}, {}, {}], { count: 2 }, '- - count count'],
  ['an age includes its boundary', [{}, {}, {}], { ageMs: 1000 }, '- age age'],
  ['either limit keeps a backup', [{}, {}, {}, {}], { count: 3, ageMs: 1000 }, '- count age age'],
  ['the newest backup never expires', [{}, {}], { ageMs: 1, nowMs: 1e9 }, '- count'],
  [
    'a backup of one topic does not count against a backup of the cluster',
    [{}, ONLY_ORDERS, {}],
    { count: 2 },
    'count count count'
  ],
  ['a backup of the cluster counts against one of a topic', [ONLY_ORDERS, {}], {}, '- count'],
  [
    'a job with --topic prunes only its own backups',
    [{}, {}, ONLY_ORDERS, ONLY_ORDERS],
    { topics: ['orders'] },
    'other-job other-job - count'
  ],
  ['a job without backups prunes nothing', [{}, {}], { topics: ['logs'] }, 'other-job other-job'],
  ['partial backups replace only each other', [{}, {}, PARTIAL, PARTIAL], {}, '- last-copy - count'],
  ['a deleted topic expires', [{}, DELETED], {}, '- count'],
  ['a topic whose deletion is unproven keeps its last copy', [{}, {}, VANISHED], {}, '- last-copy count'],
  ['an excluded topic keeps its last copy', [{}, {}, EXCLUDED], {}, '- last-copy count'],
  ['every held backup is kept', [HELD, {}, HELD, {}], {}, 'held - held count'],
  ['a release also covers older copies of a missing topic', [{}, RELEASED, VANISHED], {}, '- - count'],
  ['a release also covers older copies of an excluded topic', [{}, RELEASED, EXCLUDED], {}, '- - count'],
  ['a release leaves an older hold in place', [HELD, RELEASED, {}], {}, 'held - count'],
  ['a released backup is kept within the count', [RELEASED, {}], { count: 2 }, 'count count'],
  ['a partial backup does not replace a released one', [RELEASED, PARTIAL], {}, 'count count']
]

for (const [title, sketches, policy, expected] of CASES) {
  test(title, () => {
    const decisions = planPrune(sketchCatalog(sketches), { nowMs: sketches.length * 1000, ...policy })
    assert.equal(decisions.map(({ keep, reasons }) => (keep ? reasons.join() : '-')).join(' '), expected)
  })
}

test('a backup that could not read a group does not replace one that could', () => {
  const catalog = sketchCatalog([{}, { leftOut: { groups: [{ group: 'billing', reason: 'no coordinator' }] } }])
  const [complete] = planPrune(catalog, { count: 1, nowMs: 2000 })
  assert.deepEqual(complete.reasons, ['last-copy'])
})
