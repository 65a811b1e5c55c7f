import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { type SavedLog, savedLogs } from '../src/archive/manifest.ts'
import type { Finding } from '../src/findings/findings.ts'
import type { RestoreOptions } from '../src/restore/options.ts'
import { Brokers } from '../src/restore/plan/brokers.ts'
import { planPosition } from '../src/restore/plan/groups.ts'
import { History } from '../src/restore/plan/history.ts'
import { planRestore } from '../src/restore/plan/plan.ts'
import { type Copies, type Evidence, rollForward, wholeLog } from '../src/restore/plan/roll-forward.ts'
import { Selection } from '../src/restore/plan/selection.ts'
import { chooseSources } from '../src/restore/plan/sources.ts'
import { planLayout } from '../src/restore/plan/targets.ts'
import { Commits, type CommittedPart, findBoundary } from '../src/restore/plan/transactions.ts'
import { ONLY_ORDERS, type Sketch, sketchCatalog, UNREADABLE } from './support/manifests.ts'

const codes = (findings: readonly Finding[]): string => [...new Set(findings.map(({ code }) => code))].join(' ')

interface Situation {
  backups?: Sketch[]
  existing?: string[]
  hasMembers?: boolean
  expired?: number
  host?: string
  maySplit?: boolean
}

function plan(
  options: RestoreOptions,
  { backups = [{}], existing = [], hasMembers = false, expired = 0, host = '', maySplit = false }: Situation
) {
  const brokers = new Brokers([[{ name: 'listeners', value: `PLAINTEXT://${host}:9092`, source: 'DEFAULT_CONFIG' }]])
  const topicIds = new Map(existing.map((name) => [name, name]))
  const cluster = { nowMs: 9000, brokers, registeredCount: 1, machineCount: 1, topicIds, topics: new Map() }
  const inputs = { catalog: sketchCatalog(backups), cluster, options }
  const { sources, base, findings } = chooseSources(inputs, new History(inputs), new Map())
  if (base === undefined) return codes(findings)

  const layout = planLayout(inputs, {
    sources,
    base,
    current: { configs: new Map(), quotas: new Map(), acls: undefined }
  })
  const topics = sources.map(({ topic }) => {
    const selection = new Selection(wholeLog(savedLogs(topic)[0]), new Commits(Infinity))
    Object.assign(selection.counts, { records: 10, expired })
    selection.maySplitTransaction = maySplit
    const positions = [{ group: 'billing', topic: topic.name, partition: 0, offset: 1 }]
    return [topic.name, { selections: [selection], positions, parkedJobs: 0 }] as const
  })
  const scan = { topics: new Map(topics), schemas: { current: undefined, merged: undefined, uses: [] }, findings }
  const groups = { byName: new Map([['billing', { hasMembers, isShared: false }]]), mayWriteDeliveries: true }
  return codes(planRestore(inputs, { layout, scan, groups }).findings)
}

test('a plan has exactly the findings of its situation', () => {
  const only = { topics: ['orders'] }
  const copy = { ...only, newName: 'copy' }
  const live = { existing: ['orders'] }
  const acl = { resourceType: 'TOPIC', resourceName: 'orders', principal: 'User:ann', operation: 'READ' } as const
  const secured = [{ settings: { configs: [], acls: [acl], quotas: [], secrets: [] } }]
  const rows: [RestoreOptions, Situation, string][] = [
    [{}, {}, ''],
    [{ asOfMs: 1500 }, { backups: [{}, {}] }, ''],
    [{}, { backups: [{}, ONLY_ORDERS] }, 'SOURCE_CHOSEN'],
    [{ asOfMs: 1500 }, { backups: [{}, {}], maySplit: true }, 'TRANSACTION_UNCERTAIN'],
    [{ backup: 2 }, {}, 'NOT_IN_BACKUP'],
    [{ skipsExisting: true }, live, 'SKIPPED'],
    [copy, { ...live, hasMembers: true }, 'SKIPPED'],
    [
      only,
      { ...live, hasMembers: true, backups: [{ topics: { orders: UNREADABLE } }] },
      'TOPIC_EXISTS RECORDS_MISSING GROUP_IN_USE'
    ],
    [{ ...copy, asOfMs: 1500 }, live, 'TIME_NOT_REACHED'],
    [{ ...only, asOfMs: 1500 }, {}, 'SOURCE_CHOSEN'],
    [only, { expired: 1 }, 'RECORDS_EXPIRE'],
    [only, { expired: 10 }, 'ALL_RECORDS_EXPIRE'],
    [{}, { backups: secured }, 'PROTECTION_MISSING'],
    [{}, { backups: secured, host: '127.0.0.1' }, 'SETTINGS_WITHHELD']
  ]
  for (const [options, situation, expected] of rows)
    assert.equal(plan(options, situation), expected, JSON.stringify([options, situation]))
})

test('rolling forward needs an option only for what retention and queue cleanup do not explain', () => {
  const log: SavedLog = savedLogs(sketchCatalog([{}]).backups[0].manifest.topics[0])[0]
  const deleted = (newestMs: number, expiredOffset = 0) => ({
    deleted: { newestMs, expiredOffset, remainingBytes: 50 }
  })
  const added = { bytes: 0, hasLaterRecord: true }
  const hole = { offset: 12, afterMs: 900 }
  const rows: [laterStart: number, Partial<Copies>, Partial<Evidence>, startAndCodes: string][] = [
    [0, {}, {}, '0 '],
    [5, {}, deleted(150), '0 '],
    [5, {}, deleted(150, 3), '3 RECORDS_CLEANED_UP'],
    [5, { includesDeleted: true }, deleted(150, 3), '0 '],
    [5, {}, deleted(250), '0 RECORDS_ERASED'],
    [5, { retentionBytes: 50 }, deleted(250), '0 '],
    [15, {}, deleted(150), '0 RECORDS_MISSING'],
    [15, {}, { ...deleted(150), added: { ...added, firstMs: 300 } }, '0 RECORDS_CLEANED_UP'],
    [15, { isQueue: true }, { ...deleted(250), isOneHistory: false }, '0 RECORDS_CLEANED_UP'],
    [0, {}, { added: { ...added, hole } }, '0 RECORDS_MISSING'],
    [0, {}, { added: { ...added, hole, hasLaterRecord: false } }, '0 '],
    [0, {}, { isOneHistory: false }, '0 RECORDS_MISSING']
  ]
  const expiredMs = { atTime: 100, atBackup: 200, onRestore: 300 }
  const rules = { asOfMs: 1000, includesDeleted: false, isQueue: false, expiredMs, retentionBytes: Infinity }
  for (const [index, [startOffset, given, evidence, expected]] of rows.entries()) {
    const copies = { earlier: { ...log, backup: 1, timeMs: 260 }, later: { ...log, startOffset, endOffset: 20 } }
    const result = rollForward(
      { ...rules, ...copies, ...given },
      { isOneHistory: true, added, ...deleted(-Infinity), ...evidence }
    )
    assert.equal(`${result.startOffset} ${codes(result.findings)}`, expected, `row ${index}`)
  }
})

test('markers are split only between transactions', () => {
  const [a, b] = [{}, {}]
  const common = {
    producerId: 1,
    epoch: 0,
    hasOwnEpoch: false,
    isEarly: true,
    coordinatorEpoch: 0,
    hasNewLeader: false
  }
  const part = (log: object, markerMs: number, recordMs = -1e6) => ({ ...common, log, markerMs, recordMs })
  const busy = Array.from({ length: 60 }, (_, index) => [part(a, index * 100), part(b, index * 100 + 2)]).flat()
  const rows: [string, CommittedPart[], number][] = [
    ['one partition', [part(a, 4999), part(a, 5001)], 5001],
    ['a record after the first marker', [part(a, 4990), part(b, 5010, 4995)], 5010],
    ['a commit in progress', [part(a, 4999), part(b, 5001)], 4999],
    ['a long pause', [part(a, 2000), part(b, 9000)], 9000],
    ['a stalled marker', [part(a, 2000, 1990), part(b, 9000, 1990)], 2000],
    ['an election', [part(a, 2000), { ...part(b, 9000), hasNewLeader: true }], 2000],
    ['a busy producer with event times', busy, 5000]
  ]
  for (const [title, parts, expected] of rows) assert.equal(findBoundary(parts, 5000), expected, title)
})

test('a share group gets no acknowledgements beyond the end of a partly restored log', () => {
  const [{ manifest }] = sketchCatalog([{ topics: { orders: UNREADABLE } }]).backups
  const [topic] = manifest.topics
  const log = wholeLog(savedLogs(topic)[0])
  const acknowledged = { firstOffset: 12, lastOffset: 14, deliveryState: 2, deliveryCount: 1 }
  const deliveries = { stateBatches: [acknowledged], deliveryCompleteCount: 3 }

  const position = planPosition(
    partial({ options: {}, findings: [] }),
    { group: 'workers', topic: 'orders', partition: 0, offset: 11, deliveries },
    {
      target: partial({ name: 'orders', source: { topic, manifest } }),
      log,
      groups: { byName: new Map(), mayWriteDeliveries: true }
    }
  )
  assert.equal(position?.offset, log.endOffset)
  assert.deepEqual(position?.deliveries?.stateBatches, [])
})
