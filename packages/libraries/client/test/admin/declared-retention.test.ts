import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findLossySettings } from '../../src/admin/declared-retention.ts'

type Settings = Record<string, string>

const DEFAULTS = {
  'cleanup.policy': 'delete',
  'retention.ms': '1000',
  'retention.bytes': '-1',
  'delete.retention.ms': '100',
  'min.compaction.lag.ms': '0'
}
const FOREVER = { 'retention.ms': '-1' }
const COMPACT = { 'cleanup.policy': 'compact' }

const rows: [name: string, declared: Settings, defaults: Settings, overrides: Settings, lossy: string[]][] = [
  ['unlimited retention', FOREVER, {}, {}, ['retention.ms']],
  ['longer retention', { 'retention.ms': '1001' }, {}, {}, ['retention.ms']],
  ['equal retention', { 'retention.ms': '1000' }, {}, {}, []],
  ['a default that keeps more', { 'retention.ms': '5000', 'retention.bytes': '9' }, FOREVER, {}, []],
  ['a size limit', { 'retention.bytes': '-1' }, { 'retention.bytes': '9' }, {}, ['retention.bytes']],
  ['an override', FOREVER, {}, { 'retention.ms': '1' }, []],
  ['an override of another setting', FOREVER, {}, { 'retention.bytes': '9' }, ['retention.ms']],
  ['retention on a compacted topic', FOREVER, {}, COMPACT, []],
  ['compaction', COMPACT, {}, {}, ['cleanup.policy']],
  ['compaction on a topic that deletes nothing', COMPACT, {}, FOREVER, []],
  ['both policies', { 'cleanup.policy': 'compact, delete' }, {}, {}, []],
  ['compaction by default', { 'cleanup.policy': 'delete' }, COMPACT, {}, ['cleanup.policy']],
  ['tombstones', { 'delete.retention.ms': '200' }, {}, COMPACT, ['delete.retention.ms']],
  ['a lag without compaction', { 'min.compaction.lag.ms': '5' }, {}, {}, []]
]

test('a setting is lossy if the topic inherits a value that deletes records which the declaration keeps', () => {
  for (const [name, declared, defaults, overrides, lossy] of rows) {
    const entries = Object.entries({ ...DEFAULTS, ...defaults, ...overrides }).map(
      ([key, value]) => [key, { value, source: key in overrides ? 'DYNAMIC_TOPIC_CONFIG' : 'DEFAULT_CONFIG' }] as const
    )
    assert.deepEqual(findLossySettings(new Map(Object.entries(declared)), new Map(entries)), lossy, name)
  }
})
