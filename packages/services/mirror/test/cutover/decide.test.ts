import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decideCutover } from '../../src/cutover/decide.ts'
import type {
  Evidence,
  OffsetEvidence,
  PartitionEvidence,
  SchemaVersion,
  TopicEvidence
} from '../../src/cutover/evidence.ts'

const facts = { partitionCount: 1, replicationFactor: 3, configs: { 'flush.ms': '1' }, overrides: new Set<string>() }
const topic = (name: string): TopicEvidence => ({
  topic: name,
  copyName: name,
  source: facts,
  copy: facts,
  partitions: [],
  delayedCount: 0,
  parkedCount: 0,
  scheduleCount: 0
})
const schema = { subject: 'a-value', version: 1, id: 1, digest: 'x' }
const healthy: Evidence = {
  settings: {},
  sourceName: 'west',
  workers: { isRunning: true, failures: [] },
  listGaps: [],
  unmatchedPatterns: [],
  reversedTopics: [],
  topics: ['a', 'g-s-changelog', '_schemas'].map(topic),
  groups: [],
  schemas: { topic: '_schemas', source: [schema], target: [schema] }
}

const withTopic = (change: Partial<TopicEvidence>) => ({ topics: [{ ...topic('a'), ...change }] })
const withPartition = (change: Partial<PartitionEvidence>) =>
  withTopic({
    partitions: [
      {
        partition: 0,
        hasPendingRecords: false,
        hasOpenTransaction: false,
        isCopyIncomplete: false,
        abortedRecords: 'none',
        incidents: [],
        ...change
      }
    ]
  })
function withGroup(change: Partial<OffsetEvidence>, stateTopics: string[] = [], isActive = false) {
  const offset = {
    topic: 'a',
    partition: 0,
    sourceOffset: 5,
    hasCaughtUp: false,
    targetOffset: 5,
    translatedOffset: 5,
    safeOffset: 5,
    isExact: true,
    ...change
  }
  return { groups: [{ group: 'g', isActive, stateTopics, uncopiedInputs: [], offsets: [offset] }] }
}
const withTargetSchema = (change: Partial<SchemaVersion>) => ({
  schemas: { ...healthy.schemas, target: [{ ...schema, ...change }] }
})

/** Warnings are in parentheses. */
const decide = (change: Partial<Evidence>, accepted?: string[]): string =>
  decideCutover({ ...healthy, ...change }, accepted)
    .map(({ code, severity }) => (severity === 'warning' ? `(${code})` : code))
    .join(' ')

test('each kind of evidence has its finding and severity', () => {
  const stopped = { workers: { isRunning: false, failures: [] } }
  const weaker = withTopic({ copy: { ...facts, configs: { 'flush.ms': '2' } } })
  const cases: [Partial<Evidence>, string][] = [
    [stopped, ''],
    [{ ...stopped, ...withTopic({ copy: undefined }) }, 'COPY_MISSING (MIRROR_STOPPED)'],
    [{ listGaps: ['hidden'], unmatchedPatterns: ['b'] }, 'LIST_INCOMPLETE PATTERN_UNMATCHED'],
    [withTopic({ copy: { ...facts, partitionCount: 2, replicationFactor: 2 } }), 'PARTITIONS_DIFFER (FEWER_REPLICAS)'],
    [weaker, 'SETTING_LESS_SAFE'],
    [{ ...weaker, settings: { 'config.properties.exclude': 'flush.ms' } }, '(SETTING_LESS_SAFE)'],
    [withPartition({}), ''],
    [withPartition({ hasPendingRecords: true, hasOpenTransaction: true }), 'RECORDS_PENDING TRANSACTION_OPEN'],
    [withPartition({ isCopyIncomplete: true, abortedRecords: 'possible' }), 'COPY_INCOMPLETE ABORTED_RECORDS'],
    [withPartition({ incidents: [{ kind: 'gap', from: 1, offset: 2, atMs: 3 }] }), 'RECORDS_LOST'],
    [withPartition({ incidents: [{ kind: 'refusal', offset: 2, reason: '', topicId: null }] }), 'RECORD_REJECTED'],
    [withGroup({}, ['g-s-changelog']), ''],
    [withGroup({}, ['g-other-changelog']), 'STATE_NOT_COPIED'],
    [withGroup({ isExact: false }, [], true), 'GROUP_ACTIVE'],
    [withGroup({ targetOffset: undefined }), 'GROUP_NOT_SYNCED'],
    [withGroup({ targetOffset: 4, isExact: false }), 'GROUP_NOT_SYNCED'],
    [withGroup({ lacksFill: true }), 'FILL_NOT_SYNCED'],
    [withGroup({ targetOffset: 6 }), 'GROUP_AHEAD'],
    [withGroup({ isExact: false }), '(GROUP_REPLAYS)'],
    [withGroup({ isExact: false }, ['g-s-changelog']), 'GROUP_REPLAYS'],
    [withTargetSchema({ subject: 'b-value', digest: 'y' }), 'SCHEMA_CONFLICT'],
    [withTargetSchema({ id: 2 }), 'SCHEMA_CONFLICT'],
    [withTargetSchema({ subject: ':.other:a-value', digest: 'y' }), 'SCHEMA_MISSING'],
    [{ ...withTargetSchema({ id: 2 }), topics: [topic('a')] }, 'SCHEMA_MISSING'],
    [{ ...withTargetSchema({ id: 2 }), topics: [topic('b')] }, '']
  ]
  for (const [change, expected] of cases) assert.equal(decide(change), expected, JSON.stringify(change))
})

test('a copy with too few partitions grows by itself, and one with too many must be deleted', () => {
  const advise = (sourceCount: number, copyCount: number): string => {
    const counts = { source: { ...facts, partitionCount: sourceCount }, copy: { ...facts, partitionCount: copyCount } }
    return decideCutover({ ...healthy, ...withTopic(counts) })[0].fix
  }
  assert.match(advise(2, 1), /^Wait/)
  assert.match(advise(1, 2), /^Delete the copy/)
})

test('accepting a finding affects only its code and name', () => {
  const queue = withTopic({ delayedCount: 1, parkedCount: 1 })
  assert.equal(decide(queue, ['PARKED_JOBS']), 'DELAYED_RECORDS (PARKED_JOBS)')
  assert.equal(decide(queue, ['DELAYED_RECORDS:a', 'PARKED_JOBS:b']), '(DELAYED_RECORDS) PARKED_JOBS')
  assert.equal(decide(withTopic({ scheduleCount: 1 }), ['DELAYED_RECORDS']), 'QUEUE_SCHEDULES')
  assert.equal(decide(withTopic({ scheduleCount: 1 }), ['QUEUE_SCHEDULES:a']), '(QUEUE_SCHEDULES)')
})
