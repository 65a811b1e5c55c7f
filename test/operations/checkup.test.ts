// What a checkup finds in a cluster in trouble, and what it does not conclude from a missing response.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  describeGroup,
  examineCluster,
  examineGroup,
  findObstacles,
  groupPartitions,
  readCluster
} from '@odradek/operations'
import { giveUpRecords, scrubCluster, untilRejoined } from '@odradek/operations/checkup'
import { FakeCluster, type FakeGroup, type FakePartition, records } from './fake/cluster.ts'
import { HOUR_MS, refusing, type Setup, withOrders } from './fake/shop.ts'

const NOW_MS = new FakeCluster().world.clock.now()
const ORDERS = { topic: 'orders', partition: 0 }

function create(...setups: Setup[]): FakeCluster {
  const cluster = new FakeCluster()
  cluster.add('orders', [1, 2], { records: records(4, { ageMs: HOUR_MS }) })
  for (const setup of setups) setup(cluster)
  return cluster
}

const group =
  (more: Partial<FakeGroup> = {}, id = 'g'): Setup =>
  (cluster) =>
    cluster.group(id, { 'orders-0': 1 }, more)
const topic =
  (name: string, replicas: number[], more?: Partial<FakePartition>): Setup =>
  (cluster) =>
    cluster.add(name, replicas, more)
const metric =
  (name: string, value: object, broker = 1): Setup =>
  (cluster) =>
    cluster.metric(broker, name, value)
const lost = (startOffset: number, endOffset: number, more = {}) => ({
  ...ORDERS,
  startOffset,
  endOffset,
  hasNoCopy: true,
  ...more
})
const open = (more = {}) =>
  withOrders({
    stable: 1,
    producers: [{ producerId: 7, lastTimestamp: NOW_MS - HOUR_MS, currentTransactionStartOffset: 1, ...more }]
  })
const coordinated =
  (more = {}): Setup =>
  ({ transactions }) =>
    transactions.push({
      transactionalId: 't',
      producerId: 7,
      state: 'Ongoing',
      topicPartitions: [ORDERS],
      transactionStartTimeMs: NOW_MS - HOUR_MS,
      transactionTimeoutMs: HOUR_MS - 1,
      ...more
    })
const minIsr =
  (count: number): Setup =>
  ({ configs }) =>
    Object.assign(configs.static, { 'min.insync.replicas': String(count) })
const voter =
  (at: number, change: object): Setup =>
  (cluster) => {
    const describe = cluster.admin.describeMetadataQuorum
    cluster.admin.describeMetadataQuorum = async () => {
      const quorum = await describe()
      Object.assign(quorum.voters[at], change)
      return quorum
    }
  }
const withoutStableOffsets: Setup = ({ admin }) => {
  const list = admin.listOffsets
  admin.listOffsets = (queries, options) => list(options?.isolationLevel === 'read_committed' ? [] : queries, options)
}
const READING = group({ members: [['orders-0']] })

/** `!` marks an error, and `?` a part that was not checked. */
const CASES: [situation: string, findings: string, ...Setup[]][] = [
  ['a group without members', 'groups-without-members', group()],
  ['a console consumer', '', group({}, 'console-consumer-1')],
  ['a group of workers', '', group({ type: 'classic' })],
  ['a group that is deleted meanwhile', '', group(), refusing('describeGroups', 'GROUP_ID_NOT_FOUND')],
  [
    'a lag of markers and aborted records',
    '',
    group(),
    withOrders({ records: [null, { value: '', isAborted: true }, null] })
  ],
  [
    'a record after markers',
    'groups-without-members',
    group(),
    withOrders({ records: [null, null, null, null, { value: '' }] })
  ],
  ['a lag of one marker', '', group(), withOrders({ records: [{ value: '' }, null] })],
  ['a lag of deleted records', '', group(), withOrders({ start: 4 })],
  ['a partition without a member', 'groups-partitions-unassigned', group({ members: [[]] })],
  ['a rebalance', '', group({ members: [[]], state: 'Reconciling' })],
  ['a member without progress', 'groups-stuck', READING],
  ['a member that commits', '', READING, (cluster) => cluster.after(5000, () => cluster.group('g', { 'orders-0': 2 }))],
  ['a member whose group ends', '', READING, (cluster) => cluster.after(5000, () => cluster.groups.clear())],
  [
    'a member before young records',
    '',
    READING,
    withOrders({ records: [{ value: '', ageMs: HOUR_MS }, ...records(3)] })
  ],
  ['a member before an open transaction', 'groups-behind-transaction!', READING, open(), coordinated()],
  ['a member before a record and an open transaction', 'groups-stuck', READING, withOrders({ stable: 2 })],
  ['a member whose last stable offset is unknown', 'groups-stuck', READING, withoutStableOffsets],
  ['a transaction without a coordinator', 'transactions-hanging!', open()],
  [
    'a transaction that is known for other partitions',
    'transactions-hanging!',
    open(),
    coordinated({ topicPartitions: [{ ...ORDERS, partition: 1 }] })
  ],
  ['a transaction beside that of another producer', 'transactions-hanging!', open(), coordinated({ producerId: 8 })],
  ['a transaction that commits', '', open(), coordinated({ state: 'PrepareCommit' })],
  ['a transaction that aborts', '', open(), coordinated({ state: 'PrepareAbort' })],
  [
    'a transaction that cannot be described',
    '',
    open(),
    coordinated(),
    refusing('describeTransactions', 'REQUEST_TIMED_OUT')
  ],
  ['a young transaction', '', open({ lastTimestamp: NOW_MS })],
  ['an idle producer', '', open({ currentTransactionStartOffset: undefined })],
  ['a transaction beyond its timeout', 'transactions-overdue!', coordinated({ transactionTimeoutMs: 1 })],
  [
    'a transaction whose coordinator is down',
    'partitions-without-leader!',
    open(),
    topic('__transaction_state', [1, 2], { leader: undefined })
  ],
  ['a partition without a leader', 'partitions-without-leader!', READING, withOrders({ leader: undefined, isr: [] })],
  [
    'a killed leader',
    'brokers-silent! partitions-leader-silent! groups and transactions of broker 1?',
    READING,
    ({ unreachable }) => unreachable.add(1),
    refusing('describeLogDirs 1')
  ],
  ['a broker that only accepts connections', 'brokers-silent!', refusing('describeLogDirs 2', 'REQUEST_TIMED_OUT')],
  [
    'a dead node',
    'voters-lost! brokers-away',
    ({ fenced, unreachable }) => [fenced.add(3), unreachable.add(3)],
    refusing('describeLogDirs 3')
  ],
  ['one dead voter of five', 'voters-lost', ({ fenced, voters }) => [voters.push(4, 5), fenced.add(5)]],
  ['one dead voter of four', 'voters-lost!', ({ fenced, voters }) => [voters.push(4), fenced.add(4)]],
  [
    'an election',
    '',
    (cluster) => [cluster.voters.push(4), cluster.fenced.add(4), cluster.after(1000, () => cluster.fenced.clear())]
  ],
  ['a voter that lags', 'voters-behind', voter(1, { lastCaughtUpTimestamp: undefined })],
  ['a clock that is ahead', 'clock-skew', voter(0, { lastCaughtUpTimestamp: NOW_MS + 9000 })],
  ['a clock that is behind', 'clock-skew', voter(0, { lastCaughtUpTimestamp: NOW_MS - 9000 })],
  ['a replica out of sync', 'partitions-under-replicated', withOrders({ isr: [1] })],
  [
    'too few replicas in sync',
    'partitions-under-min-isr! partitions-under-replicated',
    withOrders({ isr: [1] }),
    minIsr(2)
  ],
  ['a replica that moves to another core', '', withOrders({ target: [1_001_002, 2] }), minIsr(2)],
  ['two replicas on one machine', 'replicas-share-machine', topic('a', [1, 1_001_002])],
  ['an internal topic with one replica', 'internal-topics-alone', topic('__consumer_offsets', [1])],
  ['a large disk with a small free share', '', ({ disks }) => Object.assign(disks, { 1: [{ usableBytes: 5e10 }] })],
  ['a disk with little room', 'disks-nearly-full', ({ disks }) => Object.assign(disks, { 1: [{ usableBytes: 1e9 }] })],
  [
    'a disk at its reserve',
    'disks-full!',
    ({ disks }) => Object.assign(disks, { 1: [{ usableBytes: 1e9, isCordoned: true }] })
  ],
  ['damage without a copy', 'records-without-copy!', metric('damage', { damaged: [lost(1, 2)] })],
  ['damage with a copy', 'replicas-damaged', metric('damage', { damaged: [lost(1, 2, { hasNoCopy: false })] })],
  ['lost remote records', 'remote-records-unreadable!', metric('tiered', [{ lost: [lost(1, 2)] }])],
  ['copies that fail', 'tiered-storage-held-up', metric('tiered', [{ heldUp: {} }])],
  ['a broken store', 'remote-store-unusable!', metric('store', { failure: 'away' })],
  ['the store of another cluster', 'remote-store-of-another-cluster', metric('store', { foreignMarks: 'a' })],
  ['groups that cannot be listed', 'groups?', refusing('listGroups')],
  ['transactions that cannot be listed', 'transactions?', open(), refusing('listTransactions')]
]

for (const [situation, expected, ...setups] of CASES)
  test(`a checkup reports ${expected || 'nothing'} for ${situation}`, async () => {
    const cluster = create(...setups)
    const { findings, unknown } = await cluster.run(examineCluster(cluster.clients), 500)
    const names = findings.map(({ check, severity }) => (severity === 'error' ? `${check}!` : check))
    assert.equal([...names, ...unknown.map(({ part }) => `${part}?`)].join(' '), expected)
    assert.deepEqual([cluster.writes, cluster.openSockets, cluster.consumers.size], [[], 0, 0])
    assert.ok(!cluster.calls.includes('a wait for a missing leader'))
  })

test('the checkup of one group has its passing states too, and nothing about other groups', async () => {
  for (const [expected, ...setups] of [
    ['groups-rebalancing', group({ members: [[]], state: 'PreparingRebalance' })],
    ['groups-at-transaction', READING, withOrders({ stable: 1, records: records(4) })],
    ['groups-behind-transaction', READING, open()],
    ['groups-stuck,groups-records-deleted', READING, withOrders({ start: 2 })]
  ] as const) {
    const cluster = create(group({}, 'other'), ...setups)
    assert.equal(
      (await cluster.run(examineGroup(cluster.clients, 'g'), 500)).map(({ check }) => check).join(),
      expected
    )
  }
})

test('the obstacle of a group is its next committed record, or the oldest open transaction of that partition', async () => {
  const others = [
    coordinated({ transactionalId: 'a', transactionStartTimeMs: NOW_MS }),
    coordinated({ transactionalId: 'b', transactionStartTimeMs: 0, topicPartitions: [] })
  ]
  const markers = withOrders({ records: [null, null] })
  for (const [expected, ...setups] of [
    ['2,false,', withOrders({ stable: 3, records: [null, { value: '', isAborted: true }, ...records(2)] })],
    ['', markers],
    ['', markers, withoutStableOffsets],
    [',true,t', open()],
    [',true,', open(), refusing('listTransactions')]
  ] as const) {
    const { clients } = create(READING, coordinated(), ...others, ...setups)
    const partitions = await groupPartitions(clients.admin, await describeGroup(clients.admin, 'g'))
    const found = await findObstacles(clients, partitions, new AbortController().signal)
    assert.equal(
      found.map((one) => [one.record?.offset, one.isBlocked, one.transaction?.transactionalId]).join(),
      expected
    )
  }
})

test('the overview does without each part that is refused, and asks no killed broker', async () => {
  for (const [expected, ...setups] of [
    ['', refusing('describeMetadataQuorum'), refusing('listTransactions'), refusing('describeConfigs')],
    ['transactions-long', coordinated()],
    [
      'brokers-silent',
      ({ unreachable, admin }: FakeCluster) => [
        unreachable.add(1),
        Object.assign(admin, { listGroups: assert.fail, listTransactions: assert.fail })
      ],
      metric('overview', { isHealthy: true })
    ],
    ['partitions-under-replicated', withOrders({ isr: [1] }), metric('overview', { isHealthy: false })]
  ] as const) {
    const { problems, partitions } = await readCluster(create(...setups).clients, { isFresh: false })
    assert.deepEqual([problems.map(({ check }) => check).join(), partitions], [expected, 1])
  }
})

test('only the named offsets are given up, until no broker reports them, and none that have a copy', async () => {
  const others = [
    lost(7, 12),
    lost(10, 20),
    lost(5, 6, { partition: 1 }),
    lost(5, 7, { topic: 'a' }),
    lost(8, 9, { hasNoCopy: false })
  ]
  const cluster = create(
    metric('tiered', [{ ...ORDERS, lost: [lost(5, 10)] }]),
    metric('damage', { damaged: others }, 2)
  )
  const pause = async () => void (cluster.writes.push('pause') === 3 && cluster.metric(1, 'tiered', []))
  await assert.rejects(giveUpRecords(cluster.clients.admin, ['orders-0:8-8'], pause), { code: 'USAGE' })
  await giveUpRecords(cluster.clients.admin, ['orders-0:5-9'], pause)
  assert.deepEqual(cluster.writes, [
    'BROKER: odradek.lost.records=orders-0:7-9,orders-0:5-9',
    'pause',
    'pause',
    'BROKER: -odradek.lost.records'
  ])
})

test('a scrub waits for as long as a broker works on it, and then for the repaired replicas', async () => {
  const cluster = create(
    metric('damage', { request: 'r' }),
    refusing('describeConfigs BROKER:3'),
    withOrders({ isr: [2] }),
    topic('a', [2])
  )
  let pauses = 0
  const pause = async () => {
    if (++pauses === 70) cluster.metric(1, 'damage', { served: { request: 'r', failures: 0, repairs: 1 } })
    if (pauses === 73) cluster.find(ORDERS).isr = [1, 2]
  }
  const { unchecked, repaired } = await scrubCluster(cluster.clients.admin, 'r', pause)
  assert.match(JSON.stringify([repaired, unchecked]), /^\[\[1\],[^1]*broker 2.*no scrubber.*broker 3.*does not respond/)
  await untilRejoined(cluster.clients, repaired, pause)
  assert.equal(pauses, 73)
  cluster.find(ORDERS).isr = [2]
  await untilRejoined(cluster.clients, repaired, pause)
})
