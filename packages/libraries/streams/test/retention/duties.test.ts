import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CHANGELOG_SENTINEL_MS, compactSentinelMs } from '@odradek/base'
import {
  type CurrentSettings,
  type DeclaredChangelog,
  decideDuties,
  type Refusals
} from '../../src/retention/duties.ts'

const HOUR = 3_600_000
const settings = (policy: string, retention: number | string) => ({
  'cleanup.policy': policy,
  'retention.ms': typeof retention === 'number' ? String(retention * HOUR) : retention
})
const JAVA = settings('compact,delete', 25)
const SENTINEL = settings('compact,delete', CHANGELOG_SENTINEL_MS)
const DECLARED = { topic: 't', original: JAVA, storeRetentionMs: HOUR, choosesRetention: false, hadSentinel: false }

interface Row extends Partial<DeclaredChangelog>, Refusals {
  readonly current: CurrentSettings
}

/** The duties in hours. */
function describe(row: Row): string {
  const duties = decideDuties({ ...DECLARED, ...row }, row.current, row)
  const { tombstonesAfterMs, rollAfterMs, rewrites, usesCurrentTime, warning } = duties
  const parts = [
    Number.isFinite(tombstonesAfterMs) && `delete ${tombstonesAfterMs / HOUR}`,
    rollAfterMs && `roll ${rollAfterMs / HOUR}`,
    rewrites && `rewrite ${rewrites.lagMsMax / HOUR}/${(rewrites.intervalMs / HOUR).toFixed(2)}`,
    usesCurrentTime && 'now',
    warning?.split(' ', 2).join(' ')
  ]
  return parts.filter(Boolean).join(', ') || 'nothing'
}

const ROWS: [title: string, row: Row, duties: string][] = [
  ['the sentinel', { current: SENTINEL }, 'delete 25, roll 168'],
  [
    'the sentinel under a policy',
    { current: settings('compact', compactSentinelMs(25 * HOUR)) },
    'delete 25, roll 168'
  ],
  ['a compaction deadline', { current: { ...SENTINEL, 'max.compaction.lag.ms': `${HOUR}` } }, 'delete 25, roll 1'],
  ['a retention that was restored', { current: JAVA, hadSentinel: true }, 'delete 25, rewrite 12/6.00'],
  ['a longer retention', { current: settings('delete,compact', 241) }, 'delete 241, rewrite 120/6.00'],
  ['a shorter retention', { current: settings('compact,delete', 2) }, 'delete 25, rewrite 0.5/0.50'],
  ['short-lived tombstones', { current: { ...JAVA, 'delete.retention.ms': `${HOUR}` } }, 'delete 25, rewrite 12/0.25'],
  ['a retention of zero', { current: settings('compact,delete', 0) }, 'delete 25, rewrite -0.5/0.02, The brokers'],
  ['only compaction', { current: settings('compact', 25), hadSentinel: true }, 'nothing'],
  ['only compaction, set after the sentinel', { current: settings('compact', CHANGELOG_SENTINEL_MS) }, 'nothing'],
  ['an unlimited retention', { current: settings('compact,delete', '-1'), hadSentinel: true }, 'nothing'],
  ['no compaction', { current: settings('delete', 25) }, 'rewrite 12/6.00'],
  ['the sentinel without compaction', { current: settings('delete', CHANGELOG_SENTINEL_MS) }, 'Nothing deletes'],
  ["the application's own retention", { current: JAVA, choosesRetention: true }, 'delete 25'],
  ["a join's own retention", { current: settings('delete', 25), choosesRetention: true }, 'nothing'],
  ['an application that keeps its windows', { current: SENTINEL, original: settings('compact', 25) }, 'nothing'],
  ['no DescribeConfigs', { current: 'denied' }, 'rewrite 12/6.00'],
  [
    'no DescribeConfigs on its own topic',
    { current: 'denied', hadSentinel: true },
    'delete 25, roll 168, rewrite 12/6.00'
  ],
  ['a failed request', { current: 'unknown', hadSentinel: true }, 'rewrite 12/6.00'],
  ['rejected timestamps', { current: 'denied', oldTimestamps: true }, 'rewrite 12/6.00, now'],
  ['rejected rewrites', { current: 'denied', rewrites: 'error' }, 'rewrite 12/6.00, Open windows'],
  ['rejected tombstones', { current: SENTINEL, tombstones: 'error' }, 'delete 25, roll 168, Expired windows'],
  ['rejected tombstones that are no longer due', { current: settings('compact', 25), tombstones: 'error' }, 'nothing']
]

test('the duties follow from the settings and the refusals', () => {
  assert.deepEqual(
    ROWS.map(([title, row]) => `${title}: ${describe(row)}`),
    ROWS.map(([title, , duties]) => `${title}: ${duties}`)
  )
})
