import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { type SavedLog, savedLogs } from '../src/archive/manifest.ts'
import { type Finding, hasSeverity } from '../src/findings/findings.ts'
import { listSettings } from '../src/findings/restore.ts'
import { checkOptions, checkScopedConfigs, type RestoreOptions } from '../src/restore/options.ts'
import { Brokers, DEFAULT_FACTOR, GROUPS_FACTOR, MIN_ISR, TOPICS_FACTOR } from '../src/restore/plan/brokers.ts'
import { type GroupPosition, planPosition } from '../src/restore/plan/groups.ts'
import { History } from '../src/restore/plan/history.ts'
import { planRestore } from '../src/restore/plan/plan.ts'
import { type Copies, type Evidence, rollForward, wholeLog } from '../src/restore/plan/roll-forward.ts'
import { Selection } from '../src/restore/plan/selection.ts'
import { planSettings } from '../src/restore/plan/settings.ts'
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
  position?: Partial<GroupPosition>
  ignoresGroupDenials?: boolean
}

function plan(
  options: RestoreOptions,
  { backups = [{}], existing = [], hasMembers = false, expired = 0, host = '', maySplit = false, ...more }: Situation
) {
  const { position, ignoresGroupDenials } = more
  const brokers = new Brokers([[{ name: 'listeners', value: `PLAINTEXT://${host}:9092`, source: 'DEFAULT_CONFIG' }]])
  const topicIds = new Map(existing.map((name) => [name, name]))
  const cluster = { nowMs: 9000, brokers, registeredCount: 1, machineCount: 1, topicIds, topics: new Map() }
  const inputs = { catalog: sketchCatalog(backups), cluster, options }
  const { sources, base, findings } = chooseSources(inputs, new History(inputs), new Map())
  if (base === undefined) return { findings, actions: undefined }

  const layout = planLayout(inputs, {
    sources,
    base,
    current: { configs: new Map(), quotas: new Map(), acls: ignoresGroupDenials ? [] : undefined, ignoresGroupDenials }
  })
  const topics = sources.map(({ topic }) => {
    const selection = new Selection(wholeLog(savedLogs(topic)[0]), new Commits(Infinity))
    Object.assign(selection.counts, { records: 10, expired })
    selection.maySplitTransaction = maySplit
    const positions = [{ group: 'billing', topic: topic.name, partition: 0, offset: 1, ...position }]
    return [topic.name, { selections: [selection], positions, parkedJobs: 0 }] as const
  })
  const scan = { topics: new Map(topics), schemas: { current: undefined, merged: undefined, uses: [] }, findings }
  const groups = { byName: new Map([['billing', { hasMembers, isShared: false }]]), mayWriteDeliveries: true }
  return planRestore(inputs, { layout, scan, groups })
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
    [{}, { backups: secured, ignoresGroupDenials: true }, 'PROTECTION_MISSING'],
    [{}, { backups: secured, host: '127.0.0.1' }, 'SETTINGS_WITHHELD']
  ]
  for (const [options, situation, expected] of rows)
    assert.equal(codes(plan(options, situation).findings), expected, JSON.stringify([options, situation]))
})

test('a topic whose records would all expire is a gap only if it is named', () => {
  const isGap = (expired: number, topics?: string[]) =>
    plan({ topics }, { expired }).findings.some((finding) => hasSeverity(finding, 'gap'))
  assert.deepEqual([isGap(9, ['orders']), isGap(10, ['orders']), isGap(10)], [false, true, false])
})

test('a plan writes the offsets, settings and group state of its situation', () => {
  const only = { topics: ['orders'] }
  const acknowledged = { firstOffset: 3, lastOffset: 4, deliveryState: 2, deliveryCount: 1 }
  const position = { group: 'mail.jobs', deliveries: { stateBatches: [acknowledged], deliveryCompleteCount: 2 } }
  const group = { type: 'GROUP', name: 'mail.jobs', configs: { 'share.isolation.level': 'read_committed' } } as const
  const defaults = { type: 'BROKER', name: '', configs: { 'log.retention.ms': '-1' } } as const
  const settings = { configs: [group, defaults], acls: [], quotas: [], secrets: [] }
  const queue = { backups: [{ topics: { 'mail.jobs': {} }, settings }], position }
  const grown = { backups: [{}, { topics: { orders: { startOffset: 5, endOffset: 20 } } }] }
  const rows: [RestoreOptions, Situation, string[]][] = [
    [{}, {}, ['logs 0-10 billing@1', 'orders 0-10 billing@1']],
    [{}, grown, ['orders 5-20 billing@1']],
    [{ ...only, backup: 1 }, grown, ['orders 0-10 billing@1']],
    [{ skipsExisting: true }, { existing: ['orders'] }, ['logs 0-10 billing@1']],
    [{ ...only, skippedGroups: ['billing'] }, {}, ['orders 0-10']],
    [{ ...only, newName: 'copy' }, { hasMembers: true }, ['copy 0-10']],
    [{ ...only, configs: { 'retention.ms': '5' } }, {}, ['orders 0-10 retention.ms=5 billing@1']],
    [only, { backups: [{ topics: { orders: UNREADABLE } }], position: { offset: 15 } }, ['orders 0-10 billing@10']],
    [only, { ...grown, position: { doubt: 'compacted' } }, ['orders 5-20 billing@5']],
    [
      {},
      queue,
      [
        'BROKER log.retention.ms=-1',
        'GROUP mail.jobs share.isolation.level=read_committed',
        'mail.jobs 0-10 mail.jobs@1 acknowledged:3-4'
      ]
    ],
    [
      { topics: ['mail.jobs'], newName: 'old.jobs' },
      queue,
      [
        'GROUP old.jobs share.isolation.level=read_committed',
        'old.jobs 0-10 retention.ms=-1 old.jobs@1 acknowledged:3-4'
      ]
    ]
  ]

  for (const [options, situation, expected] of rows) {
    const { topics, settings, queueGroups } = plan(options, situation).actions!
    const lines = topics.map(({ name, selections, configs, positions }) => [
      name,
      ...selections[0].log.pieces.map(({ startOffset, endOffset }) => `${startOffset}-${endOffset}`),
      listSettings(configs),
      ...positions.map(({ group, offset }) => `${group}@${offset}`),
      ...(positions.at(0)?.deliveries?.stateBatches ?? []).map(
        (each) => `acknowledged:${each.firstOffset}-${each.lastOffset}`
      )
    ])
    for (const { type, name, configs } of [...(settings?.configs ?? []), ...queueGroups])
      lines.push([type, name, listSettings(configs)])
    assert.deepEqual(lines.map((words) => words.filter(Boolean).join(' ')).sort(), expected)
  }
})

test('rolling forward needs an option only for what retention and queue cleanup do not explain', () => {
  const log: SavedLog = savedLogs(sketchCatalog([{}]).backups[0].manifest.topics[0])[0]
  const deleted = (newestMs: number, expiredOffset = 0) => ({
    deleted: { newestMs, expiredOffset, remainingBytes: 50 }
  })
  const added = { bytes: 0, hasLaterRecord: true }
  const hole = { offset: 12, afterMs: 900 }
  const rows: [laterStart: number, Partial<Copies>, Partial<Evidence>, piecesAndCodes: string][] = [
    [0, {}, {}, '0-10,10-20 '],
    [5, {}, deleted(150), '0-10,10-20 '],
    [5, {}, deleted(150, 3), '3-10,10-20 RECORDS_CLEANED_UP'],
    [5, { includesDeleted: true }, deleted(150, 3), '0-10,10-20 '],
    [5, {}, deleted(250), '0-10,10-20 RECORDS_ERASED'],
    [5, { retentionBytes: 50 }, deleted(250), '0-10,10-20 '],
    [15, {}, deleted(150), '0-10,15-20 RECORDS_MISSING'],
    [15, {}, { ...deleted(150), added: { ...added, firstMs: 300 } }, '0-10,15-20 RECORDS_CLEANED_UP'],
    [15, { isQueue: true }, { ...deleted(250), isOneHistory: false }, '0-10,15-20 RECORDS_CLEANED_UP'],
    [0, {}, { added: { ...added, hole } }, '0-10,10-20 RECORDS_MISSING'],
    [0, {}, { added: { ...added, hole, hasLaterRecord: false } }, '0-20 '],
    [0, {}, { divergedMs: 1001 }, '0-10 RECORDS_MISSING'],
    [0, {}, { divergedMs: 1000 }, '0-20 '],
    [0, { earlier: undefined }, {}, '0-20 '],
    [0, {}, { isOneHistory: false }, '0-10,10-20 RECORDS_MISSING']
  ]
  const expiredMs = { atTime: 100, atBackup: 200, onRestore: 300 }
  const rules = { asOfMs: 1000, includesDeleted: false, isQueue: false, expiredMs, retentionBytes: Infinity }
  for (const [index, [startOffset, given, evidence, expected]] of rows.entries()) {
    const copies = { earlier: { ...log, backup: 1, timeMs: 260 }, later: { ...log, startOffset, endOffset: 20 } }
    const result = rollForward(
      { ...rules, ...copies, ...given },
      { isOneHistory: true, added, ...deleted(-Infinity), ...evidence }
    )
    const pieces = result.pieces.map(({ startOffset, endOffset }) => `${startOffset}-${endOffset}`)
    assert.equal(result.startOffset, result.pieces[0].startOffset)
    assert.equal(`${pieces} ${codes(result.findings)}`, expected, `row ${index}`)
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

interface Defaults {
  /** The original cluster's settings: from its properties files, and its cluster-wide defaults. */
  files?: Record<string, string>
  saved?: Record<string, string>
  /** The new cluster. */
  own?: Record<string, string>
  registeredCount?: number
  machineCount?: number
}

function planDefaults(options: RestoreOptions, defaults: Defaults) {
  const { files = {}, saved = {}, own = {}, registeredCount = 2, machineCount = registeredCount } = defaults
  const configs = [{ type: 'BROKER', name: '', configs: saved }] as const
  const settings = { configs, defaults: files, acls: [], quotas: [], secrets: [] }
  const entries = Object.entries({ [TOPICS_FACTOR]: '1', [GROUPS_FACTOR]: '1', ...own })
  const brokers = new Brokers([entries.map(([name, value]) => ({ name, value, source: 'STATIC_BROKER_CONFIG' }))])
  const findings: Finding[] = []
  const cluster = { brokers, registeredCount, machineCount, topicIds: new Map(), topics: new Map() }
  const planned = planSettings(
    { ...partial<Parameters<typeof planSettings>[0]>({ options }), cluster: { ...cluster, nowMs: 9000 }, findings },
    sketchCatalog([{ settings }]).backups[0].manifest,
    { use: { kind: 'new', others: [] }, current: { configs: new Map(), quotas: new Map(), acls: [] }, queues: [] }
  )
  const written = planned?.configs.at(0)?.configs ?? {}
  return {
    factors: [written[DEFAULT_FACTOR], written[MIN_ISR], planned?.internalReplicationFactor].join(),
    codes: codes(findings)
  }
}

test('the restored default replication is as high as the original, and is lowered only on request', () => {
  const factor = (count: number) => ({ files: { [TOPICS_FACTOR]: String(count) } })
  const three = { saved: { [DEFAULT_FACTOR]: '3', [MIN_ISR]: '2' } }
  const growing = { own: { 'odradek.default.growing.settings': TOPICS_FACTOR } }
  const fewer = { allowsFewerReplicas: true }
  // The factors are the default replication factor, the minimum ISR, and the factor of the internal topics.
  const rows: [RestoreOptions, Defaults, factors: string, codes: string][] = [
    [{}, factor(1), ',,1', ''],
    [{}, factor(2), '2,,2', ''],
    [{}, { ...factor(2), own: { [TOPICS_FACTOR]: '2' } }, ',,1', ''],
    [{}, { ...three, registeredCount: 3 }, '3,2,3', ''],
    [{}, three, '2,2,2', 'CLUSTER_TOO_SMALL'],
    [{ replicationFactor: 1 }, three, '1,1,1', 'SETTING_CHOSEN'],
    [fewer, three, '2,2,2', 'SETTING_CHOSEN'],
    [fewer, { ...three, machineCount: 1 }, '1,1,1', 'SETTING_CHOSEN'],
    [{ ...fewer, configs: { [MIN_ISR]: '1' } }, three, '2,1,2', 'SETTING_CHOSEN'],
    [fewer, { ...three, registeredCount: 3, machineCount: 2 }, '3,2,2', ''],
    [{}, { ...growing, ...factor(2) }, ',,1', ''],
    [{}, { ...growing, ...factor(3) }, '2,1,2', 'CLUSTER_TOO_SMALL'],
    [fewer, { ...growing, ...factor(3) }, ',,1', ''],
    [{}, { ...growing, ...factor(4), registeredCount: 4 }, '4,,4', ''],
    [fewer, { ...growing, ...three }, '2,2,2', 'SETTING_CHOSEN']
  ]
  for (const [i, [options, defaults, factors, codes]] of rows.entries())
    assert.deepEqual(planDefaults(options, defaults), { factors, codes }, `row ${i}`)
})

test('a cluster that would not sync its writes lacks a protection that the original had', () => {
  const durability = (value: string) => ({ 'odradek.durability': value })
  const rows: [Defaults, codes: string][] = [
    [{ machineCount: 1 }, ''],
    [{ machineCount: 2 }, 'PROTECTION_MISSING'],
    [{ machineCount: 2, own: durability('sync') }, ''],
    [{ machineCount: 1, own: durability('page-cache') }, 'PROTECTION_MISSING'],
    [{ machineCount: 2, files: durability('page-cache') }, '']
  ]
  for (const [defaults, expected] of rows)
    assert.equal(planDefaults({}, { files: durability('sync'), ...defaults }).codes, expected, JSON.stringify(defaults))
})

test('options that a restore would ignore are refused', () => {
  assert.throws(() => checkOptions({ undeletedTopics: ['orders'] }), { code: 'USAGE' })
  checkOptions({ undeletedTopics: ['orders'], asOfMs: 0 })
  checkOptions({ undeletedTopics: [] })

  const check = (topic: string) => {
    const configs = { 'retention.ms': '1', [`${topic}:retention.ms`]: '2' }
    checkScopedConfigs({ topics: ['named'], skippedTopics: ['skipped'], newName: 'copy', configs }, ['orders', 'logs'])
  }
  for (const topic of ['logs', 'named', 'skipped', 'copy']) check(topic)
  assert.throws(() => check('order'), { code: 'USAGE' })
})
