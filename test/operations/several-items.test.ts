// Commands that name several partitions, topics or groups treat each by its own state, and one failure among them is
// reported.
// Runs alone, because it replaces the clients.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { aclFields } from './fake/admin.ts'
import { records } from './fake/cluster.ts'
import { openCommands } from './fake/commands.ts'
import { createShop, READ_ACL, refusing, type Setup, withOrders } from './fake/shop.ts'

const partitions = [
  { topic: 'orders', partition: 0, offset: 5, replicas: [1, 3] },
  { topic: 'orders', partition: 1, offset: 1, replicas: [3, 2] }
]
const WORKER =
  'bootstrap.servers=fake.invalid:1\noffset.storage.topic=orders\nconfig.storage.topic=c\nstatus.storage.topic=s\n'
const commands = openCommands({
  both: { partitions },
  first: { partitions: partitions.slice(0, 1) },
  disks: { partitions: partitions.map((one) => ({ ...one, log_dirs: ['/b', 'any'] })) },
  topics: { version: 1, topics: [{ topic: 'orders' }] },
  'both.csv': 'orders,1,2\norders,0,7\n',
  worker: WORKER,
  wrong: `${WORKER}status.storage.partitions=0`
})
after(commands.close)

/** The shop also has `orders-1` with the offsets 0 to 2, at whose offset 1 each group stands, and the group `audit`. */
function run(line: string, setup?: Setup) {
  const cluster = createShop()
  cluster.add('orders', [2, 1], { records: records(3) })
  cluster.group('audit', { 'orders-0': 8 })
  for (const { offsets } of cluster.groups.values()) offsets['orders-1'] = 1
  setup?.(cluster)
  return commands.run(line, cluster)
}

const RESET = 'kafka-consumer-groups --reset-offsets --execute --group billing'
const APP_RESET = 'kafka-streams-application-reset --application-id'
const STREAMS = 'kafka-streams-groups --group app --delete-all-internal-topics'
const REASSIGN = 'kafka-reassign-partitions --reassignment-json-file'
const commits = (group: string, ...offsets: number[]) =>
  offsets.map((offset, at) => `commit ${group} orders-${at} ${offset}`)
const rebalancing =
  (id: string, state: string): Setup =>
  ({ groups }) =>
    Object.assign(groups.get(id) ?? {}, { state, members: [[]] })
const withSecond =
  (change: object): Setup =>
  (cluster) =>
    Object.assign(cluster.find('orders-1'), change)
const withAcls =
  (...texts: string[]): Setup =>
  ({ acls }) =>
    acls.push(...texts.map(aclFields))
const SECOND_REFUSED = refusing('alterGroupOffsets orders-1')
const SECOND_OFFLINE = withSecond({ leader: undefined })
const APP_TOPICS = ['delete app-changelog', 'delete app-repartition']

type Case = [line: string, writes: string[], output: RegExp, setup?: Setup]
const CASES: Case[] = [
  ...Object.entries({
    '--to-offset 1': [2, 1],
    '--shift-by 3': [7, 3],
    '--by-duration PT1H': [6, 0],
    '--to-datetime 2026-01-02T00:00:00.000Z': [10, 3],
    '--from-file both.csv': [7, 2]
  }).flatMap(([to, offsets]) =>
    [`${RESET} --topic`, `${APP_RESET} billing --input-topics`].map(
      (start): Case => [`${start} orders ${to}`, commits('billing', ...offsets), /^0/]
    )
  ),
  [
    `${RESET} --topic orders:1 --topic dead --to-latest`,
    ['commit billing orders-1 3', 'commit billing dead-0 3'],
    /^0/
  ],
  [`${RESET} --group audit --all-topics --shift-by 1`, [...commits('billing', 5, 2), ...commits('audit', 9, 2)], /^0/],
  [
    `${RESET} --group audit --all-topics --to-latest`,
    commits('billing', 10, 3),
    /inactive/,
    rebalancing('audit', 'PreparingRebalance')
  ],
  [
    `${RESET} --group audit --all-topics --to-latest`,
    commits('audit', 10, 3),
    /inactive/,
    rebalancing('billing', 'Reconciling')
  ],
  [`${RESET} --all-topics --to-latest`, commits('billing', 10), /Failed altering.*\[orders-1\]/, SECOND_REFUSED],
  [`${RESET} --all-topics --to-current`, [], /"orders-1" have no leader/, SECOND_OFFLINE],
  [
    'kafka-consumer-groups --delete --all-groups',
    ['delete group billing'],
    /'audit' could not be deleted/,
    refusing('deleteGroups audit')
  ],
  ['kafka-consumer-groups --delete-offsets --group billing --topic orders:1', ['delete offset billing orders-1'], /^0/],
  ['kafka-share-groups --delete --group jobs --group audit', ['delete group jobs'], /not a share group/],
  [
    'kafka-share-groups --reset-offsets --execute --group jobs --topic orders --to-latest',
    commits('jobs', 10),
    /Failed/,
    SECOND_REFUSED
  ],
  [
    `${STREAMS} --reset-offsets --execute --all-input-topics --to-latest`,
    commits('app', 10),
    /Failed altering/,
    SECOND_REFUSED
  ],
  [
    `${STREAMS} --reset-offsets --execute --all-input-topics --to-latest`,
    [],
    /inactive/,
    rebalancing('app', 'NotReady')
  ],
  [`${STREAMS} --delete`, [], /not EMPTY/, rebalancing('app', 'NotReady')],
  [
    `${STREAMS} --delete --group apple`,
    ['delete group app', ...APP_TOPICS],
    /'apple' could not be deleted/,
    (cluster) => [cluster.group('apple', {}, { type: 'streams' }), refusing('deleteGroups apple')(cluster)]
  ],
  [`${APP_RESET} billing --input-topics orders,none`, commits('billing', 2, 0), /^1/],
  [`${APP_RESET} app`, ['delete app-changelog'], /^1/, refusing('deleteTopics app-repartition')],
  [`${APP_RESET} app --force`, APP_TOPICS, /^0/, rebalancing('app', 'Stable')],
  [`${APP_RESET} app`, [], /^1.*still active/, rebalancing('app', 'Stable')],
  [
    `${APP_RESET} app`,
    APP_TOPICS,
    /^0/,
    (cluster) => {
      cluster.refusals.unknownApi = 'UNSUPPORTED_VERSION'
      cluster.admin.describeStreamsGroups = (ids) => cluster.keyed('unknownApi', ids, String, () => assert.fail())
    }
  ],
  [
    `${REASSIGN} disks --execute`,
    ['move orders-0 1,3'],
    /^1.*orders-1: refused/s,
    refusing('alterPartitionReassignments orders-1')
  ],
  [`${REASSIGN} disks --verify`, [], /^0.*still in progress/s, withSecond({ futureDisk: '/b' })],
  [`${REASSIGN} both --cancel --preserve-throttles`, ['cancel orders-1'], /^0/, withSecond({ target: [2] })],
  [
    `${REASSIGN} both --cancel`,
    ['cancel orders-0'],
    /^1/,
    (cluster) =>
      [
        withOrders({ target: [1, 2, 3] }),
        withSecond({ target: [3] }),
        refusing('alterPartitionReassignments orders-1')
      ].map((one) => one(cluster))
  ],
  [
    `${REASSIGN} first --execute --additional --throttle 9`,
    [
      'TOPIC:orders leader.replicas=0:1,0:2,1:1,1:2 follower.replicas=0:3,1:3',
      ...[1, 2, 3].map((id) => `BROKER:${id} leader.rate=9 follower.rate=9`),
      'move orders-0 1,3'
    ],
    /^0/,
    withSecond({ target: [3] })
  ],
  [
    'kafka-reassign-partitions --generate --topics-to-move-json-file topics --broker-list 1,2',
    [],
    /^1.*rack information/,
    (cluster) => Object.assign(cluster.racks, { 1: 'a' })
  ],
  [
    'kafka-leader-election --election-type preferred --path-to-json-file both',
    ['elect PREFERRED orders-0'],
    /^1/,
    refusing('electLeaders orders-1')
  ],
  ['kafka-leader-election --election-type unclean --topic orders --partition 1', ['elect UNCLEAN orders-1'], /^0/],
  [
    'kafka-delete-records --offset-json-file both',
    ['truncate orders-1 1'],
    /orders-0\terror/,
    refusing('deleteRecords orders-0')
  ],
  ['kafka-features upgrade --feature a=1 --feature b=2', ['feature b 2,UPGRADE'], /^1/, refusing('updateFeatures a')],
  [
    'kafka-features downgrade --metadata 3.9-IV0 --feature a=1',
    ['feature metadata.version 21,SAFE_DOWNGRADE', 'feature a 1,SAFE_DOWNGRADE'],
    /^0/
  ],
  [
    'kafka-features upgrade --release-version 3.9-IV0',
    ['feature metadata.version 21,UPGRADE', 'feature kraft.version 1,UPGRADE'],
    /^0/
  ],
  ['kafka-features upgrade --release-version 3.9-IV0 --metadata 4.0', [], /^1/],
  [
    'kafka-configs --alter --user-defaults --client c --add-config producer_byte_rate=1,consumer_byte_rate=2',
    ['quota client-id=c,user=null producer_byte_rate=1,consumer_byte_rate=2'],
    /^0/
  ],
  [
    'kafka-configs --alter --user ann --add-config SCRAM-SHA-256=[password=x],producer_byte_rate=1',
    [],
    /^1 Cannot alter both/
  ],
  ['kafka-topics --delete --topic orders,dead', ['delete dead'], /^1/, refusing('deleteTopics orders')],
  [
    'kafka-transactions find-hanging --topic orders --partition 1',
    [],
    /^0 Topic.*\norders\s+1\s+7.*\n$/,
    withSecond({ producers: [{ producerId: 7, currentTransactionStartOffset: 1, lastTimestamp: 0 }] })
  ],
  [
    'kafka-acls --remove --force --allow-principal User:ann --operation Read --topic orders',
    [`delete ${READ_ACL}`],
    /^0/,
    withAcls(
      ...['DENY', 'User:cy', 'h', 'ALL', 'GROUP', 'PREFIXED', 'dead'].map((word, at) =>
        READ_ACL.split(' ').with(at, word).join(' ')
      )
    )
  ],
  [
    'kafka-acls --add --allow-principal User:ann --operation Read --operation Write --topic orders --topic dead',
    ['WRITE TOPIC LITERAL orders', 'READ TOPIC LITERAL dead', 'WRITE TOPIC LITERAL dead'].map(
      (rest) => `ALLOW User:ann * ${rest}`
    ),
    /^0/
  ],
  ['kafka-acls --add --allow-principal User:cy --operation Read --operation Write --topic a --group g', [], /^1/],
  [
    'connect-internal-topics create --worker-config worker',
    ['create c 1 3 cleanup.policy=compact', 'create s 5 3 cleanup.policy=compact'],
    /^0.*exists: orders/s
  ],
  ['connect-internal-topics create --worker-config worker', [], /^3.*refused/s, refusing('createTopics c')],
  ['connect-internal-topics create --worker-config wrong', [], /^2/],
  ['connect-internal-topics create --worker-config absent', [], /^2 Unable to read/],
  [
    'odradek acl why ann read topic:orders --host h',
    [],
    /^1.*DENY/,
    withAcls('DENY User:ann h READ TOPIC PREFIXED ord')
  ],
  ['odradek acl why ann read topic:orders', [], /^0/, withAcls('DENY User:ann h READ TOPIC PREFIXED ord')],
  ['odradek topic create orders new -p 2 -r 3 -c a=1', ['create new 2 3 a=1'], /^1 created new\norders/],
  ['odradek topic delete none dead', ['delete dead'], /^1 deleted dead/],
  [
    'odradek group delete audit billing',
    ['delete group billing'],
    /^1 deleted billing/,
    refusing('deleteGroups audit')
  ],
  ['odradek group reset billing --topic orders --to 5', commits('billing', 5, 3), /^0/],
  ['odradek group reset billing --topic orders:1 --to start', ['commit billing orders-1 0'], /^0/],
  [
    'odradek group reset billing --topic orders --to @2025-12-31T23:00:00Z',
    commits('billing', 6),
    /^1/,
    SECOND_REFUSED
  ],
  ['odradek group reset billing --topic orders --to end', [], /^1/, SECOND_OFFLINE],
  [
    'odradek topic replicas orders dead 2 --min-isr 2',
    ['move dead-0 1,3', 'TOPIC:orders min.insync.replicas=2', 'TOPIC:dead min.insync.replicas=2'],
    /^0/
  ],
  ['odradek topic replicas orders 3', [], /^1.*no leader for orders-1/, SECOND_OFFLINE],
  ['odradek topic replicas orders 2', [], /^0/, SECOND_OFFLINE],
  ['odradek topic replicas orders 0', [], /^1 The replication factor must/],
  ['odradek node replace 2 2 --dry-run', [], /^1.*another node that runs/],
  ['odradek node replace 2 3 --dry-run', [], /^1.*another node that runs/, ({ fenced }) => fenced.add(3)],
  ['odradek node demote 2', ['move orders-1 1,2'], /^1.*keeps its leader/s, refusing('electLeaders')],
  ['odradek consume orders -e -f %o -p 1 --offset=-9', [], /^0 012$/],
  ['odradek consume orders -e -f %o --offset 8', [], /^0 89orders-1 has no offset 8: 3 is/]
]

for (const [line, writes, output, setup] of CASES)
  test(`makes ${writes.length} changes, and prints ${output}: ${line}`, async (t) => {
    t.mock.timers.enable({ apis: ['Date'], now: Date.UTC(2026, 0) })
    const { cluster, text } = await run(line, setup)
    assert.deepEqual(cluster.writes.toSorted(), writes.toSorted(), `${cluster.writes}\n${text}`)
    assert.match(text, output)
  })

test('the throttle of a command is set before its first move', async () => {
  for (const line of ['topic replicas dead 2', 'cluster balance --measure 0 --without 2']) {
    const { cluster, isSuccess } = await run(`odradek ${line} --throttle 9`)
    assert.match(`${isSuccess} ${cluster.writes}`, /^true TOPIC.*follower.rate=9,move/)
  }
})
