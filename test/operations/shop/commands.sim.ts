// What each command changes, what it refuses, and where it stops when it is refused.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  APP,
  BILLING_MEMBER,
  BROKER_3_STOPPED,
  denying,
  FAILED_JOBS,
  HANGING,
  JOBS,
  JOBS_MEMBER,
  moving,
  OFFLINE,
  READ_ACL,
  RUNNING_APP,
  refusing,
  TILL,
  USERS,
  WRITE_ACL,
  withAcls,
  withApplication,
  withHangingTransaction
} from '../../../packages/services/operations/test/support/setups.ts'
import {
  assertChanges,
  assertWholeOrStopped,
  attempt,
  type Setup,
  Shop,
  START_MS
} from '../../../packages/services/operations/test/support/shop.ts'
import { useCommands } from './commands.ts'

const ORDERS = { topic: 'orders', partition: 0, offset: 5, replicas: [2, 3] }
const plan = (...changes: object[]) => ({ partitions: changes.map((change) => ({ ...ORDERS, ...change })) })
const DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAg'
const NODE =
  'node.id=4\nprocess.roles=controller\nlog.dirs=.,other\nlisteners=C://:1\nadvertised.listeners=C://four:2\ncontroller.listener.names=C\n'
const command = useCommands({
  plan: plan({}),
  twice: plan({}, {}),
  fewer: plan({ replicas: [2] }),
  stranger: plan({ replicas: [2, 9] }),
  beyond: plan({}, { partition: 1 }),
  missing: plan({ topic: 'none' }),
  disks: plan({ log_dirs: ['/a', 'any'] }),
  future: { ...plan({}), version: 2 },
  nothing: {},
  empty: '',
  'one.csv': 'orders,0,3\n',
  'short.csv': 'orders,0\n',
  'words.csv': 'orders,0,x\n',
  'groups.csv': 'billing,orders,0,3\nother,orders,0,7\nbilling,orders,0,99\n',
  'meta.properties': `directory.id=${DIRECTORY}`,
  node: NODE,
  broker: `${NODE}process.roles=broker`,
  negative: `${NODE}node.id=-1`,
  unformatted: `${NODE}metadata.log.dir=other`,
  deaf: `${NODE}controller.listener.names=D`
})

const RESET = 'kafka-consumer-groups --reset-offsets --group billing'
const SHARE_RESET = 'kafka-share-groups --reset-offsets --group jobs'
const STREAMS_RESET = 'kafka-streams-groups --reset-offsets --group app'
const APP_RESET = 'kafka-streams-application-reset --application-id billing'
const CLEAN_APP = 'kafka-streams-application-reset --application-id app'
const REASSIGN = 'kafka-reassign-partitions --reassignment-json-file'
const REMOVE_VOTER = `kafka-metadata-quorum remove-controller -i 3 -d ${DIRECTORY}`
const ELECT = 'kafka-leader-election --election-type'
const ABORT = 'kafka-transactions abort --topic orders --partition 0'
const ALTER = 'kafka-configs --alter'
const DISK_RATE = 'replica.alter.log.dirs.io.max.bytes.per.second'
const REPLICA_NOT_THERE = refusing('AlterReplicaLogDirs', 'REPLICA_NOT_AVAILABLE')
const NO_PRODUCE = refusing('Produce')

const MOVING = moving('orders-0', [2, 3])
const LIMITED: Setup = async (shop) => {
  await FAILED_JOBS(shop)
  await shop.cluster.kafka.queue('mail').setLimits({ concurrency: 3, rate: { jobs: 100, perMs: 60_000 } })
}
const PAUSED: Setup = async (shop) => {
  await LIMITED(shop)
  await shop.configure('mail.jobs', { 'odradek.queue.pause': '5..' })
}
const OTHER_MOVING: Setup = async (shop) => {
  await shop.create('other', [2])
  await moving('other-0', [3])(shop)
}
const THROTTLED: Setup = async (shop) => {
  await shop.configure('orders', { 'leader.replication.throttled.replicas': '0:2' })
  const ops = [{ name: 'leader.replication.throttled.rate', value: '9000000' }]
  await shop.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '2', ops }])
}
const UNTHROTTLED = [
  'no config 2 leader.replication.throttled.rate',
  'no config orders leader.replication.throttled.replicas'
]
/** Broker 1 leads `orders`, and broker 2 is preferred. */
const OTHER_LEADER: Setup = async (shop) => {
  await shop.move('orders-0', [1])
  await shop.move('orders-0', [2, 1])
}
const MOVED: Setup = (shop) => shop.move('orders-0', [2, 3])
const SHORT_OF_A_REPLICA: Setup = async (shop) => {
  await MOVED(shop)
  await shop.cluster.stopBroker(3)
}
/** `orders` has no leader, and its replica on broker 2 is not in sync. */
const ONLY_STALE_REPLICA: Setup = async (shop) => {
  const { admin, cluster } = shop
  await shop.move('orders-0', [3])
  await shop.move('orders-0', [3, 2])
  cluster.sim.network.partition('broker-2', 'broker-3')
  await shop.send('orders', [{ value: 'only on broker 3' }])
  await cluster.until(
    async () => (await admin.describeTopics(['orders'])).get('orders')?.partitions[0].isr.length === 1
  )
  await cluster.stopBroker(3)
}
/** Broker 2 copies `orders` to its disk `/a`, too slowly to finish. */
const MOVING_ON_DISKS: Setup = async (shop) => {
  await MOVED(shop)
  for (let count = 0; count < 3; count++) await shop.send('orders', [{ value: Buffer.alloc(600_000) }])
  await shop.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '2', ops: [{ name: DISK_RATE, value: 1 }] }])
  await shop.admin.alterReplicaLogDirs([{ topic: 'orders', partition: 0, brokerId: 2, logDir: '/a' }])
}
/** The directory of `orders` on broker 2 fails at the next write. */
const DISK_FAILED: Setup = async (shop) => {
  const { admin, cluster } = shop
  await MOVED(shop)
  cluster.sim.node('broker-2').storage.failNext({ operation: 'write', path: /orders-0.*log$/ })
  await shop.send('orders', [{ value: 'for the next leader' }])
  await cluster.until(
    async () => (await admin.describeTopics(['orders'])).get('orders')?.partitions[0].leader?.id === 3
  )
}
const WITHOUT_STREAMS: Setup = ({ admin }) =>
  admin.updateFeatures({ 'streams.version': { maxVersionLevel: 0, upgradeType: 'SAFE_DOWNGRADE' } })
const WITH_INTERVAL: Setup = ({ admin }) =>
  admin.incrementalAlterConfigs([{ type: 'CLIENT_METRICS', name: 'm', ops: [{ name: 'interval.ms', value: '500' }] }])
const allowed = (...rules: string[]) => rules.map((rule) => `acl ALLOW User:cy * ${rule}`)

/** facts.ts has the words of the changes. They are listed in the order in which they happen. */
type Change = [line: string, changes: string[], ...setups: Setup[]]

const POSITIONS = {
  '--to-earliest': 2,
  '--to-latest': 10,
  '--to-offset 0': 2,
  '--shift-by 3': 7,
  '--shift-by 30': 10,
  '--to-datetime 2025-12-31T23:00:00.000Z': 6,
  '--to-datetime 2026-01-02T00:00:00.000Z': 10,
  '--from-file one.csv': 3
}

/** Whichever request of these is refused, they make the whole change or stop. */
const CHANGES: Change[] = [
  [`${RESET} --topic orders --shift-by 3 --execute`, ['offset billing orders-0 7']],
  [`${RESET} --topic orders --to-datetime 2025-12-31T23:00:00.000Z --execute`, ['offset billing orders-0 6']],
  [`${APP_RESET} --input-topics orders --shift-by 3`, ['offset billing orders-0 7']],
  [`${APP_RESET} --input-topics orders --to-datetime 2025-12-31T23:00:00.000Z`, ['offset billing orders-0 6']],
  [`${RESET} --all-topics --to-current --execute`, []],
  [`${RESET} --topic dead:0 --to-current --execute`, ['offset billing dead-0 3']],
  [
    'kafka-consumer-groups --reset-offsets --all-groups --from-file groups.csv --execute',
    ['offset billing orders-0 10']
  ],
  [
    'kafka-consumer-groups --reset-offsets --group new --topic orders --to-latest --execute',
    ['group new', 'offset new orders-0 10']
  ],
  ['kafka-consumer-groups --delete --all-groups', ['no group billing'], JOBS],
  ['kafka-consumer-groups --delete-offsets --group billing --topic orders', ['no offset billing orders-0']],
  [`${SHARE_RESET} --all-topics --to-latest --execute`, ['offset jobs orders-0 10'], JOBS],
  [
    'kafka-share-groups --reset-offsets --group new --topic orders --to-earliest --execute',
    ['group new', 'offset new orders-0 2']
  ],
  ['kafka-share-groups --delete --all-groups', ['no group jobs'], JOBS],
  ['kafka-share-groups --delete-offsets --group jobs --topic orders', ['no offset jobs orders-0'], JOBS],
  [`${STREAMS_RESET} --all-input-topics --to-latest --execute`, ['offset app orders-0 10'], APP],
  [
    `${STREAMS_RESET} --input-topic orders --shift-by 1 --execute --delete-internal-topic app-changelog`,
    ['offset app orders-0 5', 'no topic app-changelog'],
    APP
  ],
  [
    `${STREAMS_RESET} --from-file one.csv --execute --delete-all-internal-topics`,
    ['offset app orders-0 3', 'no topic app-repartition', 'no topic app-changelog'],
    APP
  ],
  [
    'kafka-streams-groups --reset-offsets --group new --from-file one.csv --execute --delete-internal-topic dead',
    ['group new', 'offset new orders-0 3']
  ],
  ['kafka-streams-groups --delete --group app', ['no group app'], APP],
  [
    'kafka-streams-groups --delete --all-groups --delete-all-internal-topics',
    ['no group app', 'no topic app-repartition', 'no topic app-changelog'],
    APP
  ],
  ['kafka-streams-groups --delete-offsets --group app --all-input-topics', ['no offset app orders-0'], APP],
  ['kafka-streams-groups --delete-offsets --group app --input-topic orders:0', ['no offset app orders-0'], APP],
  [`${CLEAN_APP} --internal-topics app-changelog`, ['no topic app-changelog'], APP],
  [`${CLEAN_APP} --input-topics app-changelog`, ['offset app app-changelog-0 0', 'no topic app-repartition'], APP],
  [
    `${CLEAN_APP} --intermediate-topics app-changelog`,
    ['offset app app-changelog-0 0', 'no topic app-repartition'],
    APP
  ],
  [`${REASSIGN} fewer --execute --additional`, ['replicas orders-0 2'], OTHER_MOVING],
  [`${REASSIGN} fewer --execute`, ['replicas orders-0 2'], SHORT_OF_A_REPLICA],
  [`${REASSIGN} plan --verify`, UNTHROTTLED, MOVED, THROTTLED],
  [`${REASSIGN} plan --cancel`, ['replicas orders-0 2,1', ...UNTHROTTLED], THROTTLED, MOVING],
  [`${ELECT} preferred --path-to-json-file plan`, ['leader orders-0 2'], OTHER_LEADER],
  [`${ELECT} unclean --topic orders --partition 0`, ['leader orders-0 2'], ONLY_STALE_REPLICA],
  [`${REASSIGN} disks --cancel --preserve-throttles`, ['no disk move orders-0@2'], MOVING_ON_DISKS],
  ['kafka-delete-records --offset-json-file plan', ['start orders-0 5']],
  ['kafka-cluster unregister --id 3', ['no broker 3'], BROKER_3_STOPPED],
  ['kafka-features upgrade --feature streams.version=1', ['feature streams.version 1'], WITHOUT_STREAMS],
  ['kafka-features downgrade --feature streams.version=0', ['no feature streams.version']],
  ['kafka-features disable --feature streams.version --unsafe', ['no feature streams.version']],
  [`${ABORT} --start-offset 11`, ['no open transaction orders-0@11'], TILL, HANGING],
  [
    `${ABORT} --producer-id 8000 --producer-epoch 1 --coordinator-epoch -1`,
    ['no open transaction orders-0@11'],
    TILL,
    HANGING
  ],
  [
    'kafka-transactions forceTerminateTransaction --transactionalId till',
    ['no open transaction orders-0@10'],
    TILL,
    HANGING
  ],
  [`${ABORT} --start-offset 11 --if-hanging`, ['no open transaction orders-0@11'], TILL, HANGING],
  ['kafka-transactions find-hanging --broker-id 2', [], TILL, HANGING],
  [
    'kafka-topics --create --topic new --partitions 2 --replication-factor 3 --config retention.ms=5 --if-not-exists',
    ['topic new with 2 partitions', 'config new retention.ms 5']
  ],
  [
    'kafka-topics --alter --topic orders --partitions 2 --replica-assignment 2:1,2:3',
    ['topic orders with 2 partitions']
  ],
  ['kafka-topics --delete --topic app-.*log,order', ['no topic app-changelog'], APP],
  ['kafka-topics --describe --topic orders', []],
  [
    `${ALTER} --topic orders --add-config cleanup.policy=[compact,delete],retention.ms=-1 --delete-config leader.replication.throttled.replicas`,
    ['config orders cleanup.policy compact,delete', 'config orders retention.ms -1', UNTHROTTLED[1]],
    THROTTLED
  ],
  [`${ALTER} --user ann --delete-config producer_byte_rate`, ['no quota user=ann producer_byte_rate'], USERS],
  [
    `${ALTER} --ip-defaults --add-config connection_creation_rate=200`,
    ['quota ip=<default> connection_creation_rate 200']
  ],
  [
    `${ALTER} --user ann --add-config SCRAM-SHA-256=[iterations=5000,password=x]`,
    ['user ann SCRAM-SHA-256 5000'],
    USERS
  ],
  [`${ALTER} --user ann --delete-config SCRAM-SHA-512`, ['no user ann SCRAM-SHA-512'], USERS],
  ['kafka-client-metrics --alter --name m --interval 500', ['config m interval.ms 500']],
  ['kafka-client-metrics --delete --name m', ['no config m interval.ms'], WITH_INTERVAL],
  [
    'kafka-acls --add --deny-principal User:cy --deny-host h --operation Read --topic a --resource-pattern-type prefixed',
    ['acl DENY User:cy h READ TOPIC PREFIXED a']
  ],
  [
    'kafka-acls --add --allow-principal User:cy --consumer --topic a --group g',
    allowed('READ TOPIC LITERAL a', 'DESCRIBE TOPIC LITERAL a', 'READ GROUP LITERAL g')
  ],
  [
    'kafka-acls --add --allow-principal User:cy --producer --idempotent --topic a --transactional-id t',
    allowed(
      'WRITE TOPIC LITERAL a',
      'CREATE TOPIC LITERAL a',
      'DESCRIBE TOPIC LITERAL a',
      'WRITE TRANSACTIONAL_ID LITERAL t',
      'DESCRIBE TRANSACTIONAL_ID LITERAL t',
      'IDEMPOTENT_WRITE CLUSTER LITERAL kafka-cluster'
    ),
    withAcls('ALLOW User:ANONYMOUS * ALL CLUSTER LITERAL kafka-cluster')
  ],
  [
    'kafka-acls --remove --allow-principal User:ann --operation Read --topic orders --force',
    [`no acl ${READ_ACL}`],
    USERS
  ],
  ['kafka-acls --remove --topic other --topic orders < n\nY', [`no acl ${READ_ACL}`, `no acl ${WRITE_ACL}`], USERS],
  ['kafka-console-producer --topic orders --sync < a\nb\n', ['record orders-0 null=a', 'record orders-0 null=b']],
  [
    'odradek produce orders -K : --tombstone -H h=1 -p 0 < a:1\nb:\n',
    ['record orders-0 a=1 h:1', 'record orders-0 b=null h:1']
  ],
  ['odradek produce -i json < {"topic":"dead","partition":7,"value":"a"}', ['record dead-0 null=a']],
  [
    'odradek produce orders -i json --keep-partition < {"topic":"dead","partition":0,"value":"a"}',
    ['record orders-0 null=a']
  ],
  ['odradek produce orders < \n', ['record orders-0 null=']],
  ['odradek produce orders -K \t < \t\n\n', ['record orders-0 =']],
  ['odradek config unset broker 2 leader.replication.throttled.rate', [UNTHROTTLED[0]], THROTTLED],
  ['odradek group reset billing --topic orders:0 --to 99', ['offset billing orders-0 10']],
  [
    'odradek queue limit mail --concurrency 3 --rate 5/10s',
    ['config mail.jobs odradek.queue.concurrency 3', 'config mail.jobs odradek.queue.rate 5/10000'],
    FAILED_JOBS
  ],
  ['odradek queue limit mail --rate none', ['config mail.jobs odradek.queue.rate none'], LIMITED],
  ['odradek queue resume mail', ['no config mail.jobs odradek.queue.pause'], PAUSED]
]

for (const [line, changes, ...setups] of CHANGES) {
  test(`makes the whole change, or stops at a refusal and reports it: ${line}`, () =>
    assertWholeOrStopped(command(line), changes, setups))
}

for (const start of [`${RESET} --execute --topic orders`, `${APP_RESET} --input-topics orders`]) {
  test(`moves a group to each kind of position: ${start}`, async () => {
    const shop = await Shop.open()

    for (const [position, offset] of Object.entries(POSITIONS)) {
      await shop.run(() => shop.commit('billing', { 'orders-0': 4 }))
      assertChanges(await shop.watch(command(`${start} ${position}`)), [`offset billing orders-0 ${offset}`])
    }
  })
}

/** The output begins with the exit code. */
const UNCHANGED: [line: string, output: RegExp, ...setups: Setup[]][] = [
  [`${APP_RESET} --input-topics orders --force --dry-run`, /^0.*Offset: 2/s, BILLING_MEMBER],
  [`${APP_RESET} --input-topics orders`, /^1.*still active/, BILLING_MEMBER],
  [`${APP_RESET} --input-topics orders,dead --from-file one.csv`, /^1.*no offset for dead-0/s],
  [`${APP_RESET} --input-topics orders --from-file empty`, /^1.*It is empty/s],
  [`${APP_RESET} --input-topics orders --from-file short.csv`, /^1.*line 1/s],
  [`${APP_RESET} --input-topics orders --from-file words.csv`, /^1.*NumberFormat/s],
  [`${APP_RESET} --input-topics orders --to-latest --to-earliest`, /^1/],
  [`${CLEAN_APP} --dry-run`, /^0.*app-changelog/s, APP],
  [`${CLEAN_APP} --internal-topics app-changelog,apple-changelog`, /^1.*Invalid topic/s, APP],
  [`${RESET} --topic orders --to-latest`, /^0.*orders +0 +10/s],
  [`${RESET} --topic orders --to-latest --execute`, /current state is Stable/, BILLING_MEMBER],
  [`${RESET} --topic orders --to-current --execute`, /have no leader/, OFFLINE],
  [`${RESET} --topic orders:0,1 --to-latest --execute`, /"orders-1" do not exist/],
  [`${RESET} --topic orders:x --to-latest --execute`, /^1 Invalid partition/],
  [`${RESET} --topic orders:0:1 --to-latest --execute`, /^1 Invalid topic arg/],
  [`${RESET} --topic dead --shift-by 1 --execute`, /^1 Cannot shift/],
  [`${RESET} --topic orders --execute`, /^1.*scenarios/],
  [`${RESET} --topic orders --to-latest --to-earliest --execute`, /^1/],
  [`${RESET} --to-latest --execute`, /^1.*reset scopes/],
  [`${RESET} --from-file absent --execute`, /NoSuchFile/],
  ['kafka-consumer-groups --delete --group billing --topic orders', /^1/],
  ['kafka-consumer-groups --delete --group billing --all-groups', /^1/],
  ['kafka-consumer-groups --delete-offsets --group none --topic none', /Error: The group id does not exist/],
  [`${SHARE_RESET} --topic orders --to-latest --dry-run`, /^0.*orders +0 +10/s, JOBS],
  [`${SHARE_RESET} --topic orders --to-latest --execute`, /^1.*not empty/, JOBS, JOBS_MEMBER],
  [`${SHARE_RESET} --topic orders:0,1 --to-latest --execute`, /do not exist/, JOBS],
  ...[`${SHARE_RESET} --topic`, `${STREAMS_RESET} --input-topic`].flatMap((start) =>
    ['', ' --execute --dry-run', ' --execute --to-earliest', ' --execute --all-groups'].map(
      (rest): [string, RegExp] => [`${start} orders --to-latest${rest}`, /^1 Option/]
    )
  ),
  [`${SHARE_RESET} --to-latest --execute`, /^1 Option/],
  ['kafka-share-groups --delete --group jobs --topic orders', /^1 Option/],
  ['kafka-share-groups --delete --group jobs', /not EMPTY/, JOBS, JOBS_MEMBER],
  ['kafka-share-groups --delete --group billing', /not a share group/],
  [`${STREAMS_RESET} --all-input-topics --to-latest --dry-run`, /^0.*orders +0 +10/s, APP],
  [`${STREAMS_RESET} --all-input-topics --to-latest --dry-run --delete-all-internal-topics`, /^1 Option/],
  [`${STREAMS_RESET} --all-input-topics --to-latest --dry-run --delete-internal-topic dead`, /^1 Option/],
  [
    `${STREAMS_RESET} --all-input-topics --to-latest --execute --delete-all-internal-topics`,
    /state is Assigning/,
    RUNNING_APP
  ],
  [
    `${STREAMS_RESET} --input-topic orders --input-topic dead --to-latest --execute --delete-all-internal-topics`,
    /not part of the group/,
    APP
  ],
  [`${STREAMS_RESET} --input-topic orders --to-current --execute`, /^1.*no leader/s, APP, OFFLINE],
  [`${STREAMS_RESET} --to-latest --execute`, /^1.*reset scopes/],
  [`${STREAMS_RESET} --from-file groups.csv --execute --delete-all-internal-topics`, /No reset plan/, APP],
  ['kafka-streams-groups --delete --group app --delete-all-internal-topics', /not EMPTY/, RUNNING_APP],
  ['kafka-streams-groups --delete --group app --dry-run', /^1 Only/],
  ['kafka-streams-groups --delete --group app --all-input-topics', /^1/],
  ['kafka-streams-groups --delete-offsets --group app --group jobs --all-input-topics', /^1.*only one/],
  [`${REASSIGN} plan --execute`, /^1.*existing partition assignment/, OTHER_MOVING],
  [`${REASSIGN} stranger --execute --throttle 9`, /^1.*Unknown broker id 9/],
  [`${REASSIGN} beyond --execute --throttle 9`, /^1.*Unable to find partition: orders-1/],
  [`${REASSIGN} missing --execute`, /^1.*Topic none not found/],
  [`${REASSIGN} fewer --execute --disallow-replication-factor-change`, /^1/],
  [`${REASSIGN} plan --verify`, /^0.*still in progress/s, MOVING],
  [`${REASSIGN} plan --verify`, /^0.*2,1 rather than 2,3/s, OTHER_MOVING],
  [`${REASSIGN} plan --verify --preserve-throttles`, /^0.*is completed/s, MOVED, THROTTLED],
  [`${REASSIGN} disks --verify`, /^0.*replica orders-0-2 is still in progress/s, MOVING_ON_DISKS],
  [`${REASSIGN} disks --verify`, /^0.*likely an offline log directory/s, DISK_FAILED, THROTTLED],
  [`${REASSIGN} disks --cancel --timeout 0`, /^1.*Timed out/s, MOVING_ON_DISKS, REPLICA_NOT_THERE],
  [`${REASSIGN} plan --verify --throttle 9`, /^1 Option/],
  [`${REASSIGN} plan --cancel --preserve-throttles`, /^0 None/, OTHER_MOVING],
  [`${ELECT} unclean`, /^1 One and only one/],
  [`${ELECT} unclean --topic orders`, /^1 Missing/],
  [`${ELECT} unclean --all-topic-partitions --partition 0`, /^1 Option partition/],
  [`${ELECT} unclean --path-to-json-file nothing`, /^1.*missing "partitions"/],
  [`${ELECT} unclean --path-to-json-file twice`, /^1.*duplicate/],
  [`${ELECT} any --all-topic-partitions`, /^1 Cannot parse/],
  [`${ELECT} preferred --path-to-json-file plan`, /^0 Valid replica/],
  [`${ELECT} unclean --topic orders --partition 0`, /^1.*orders-0/s, OFFLINE],
  ['kafka-delete-records --offset-json-file twice', /^1.*duplicate/],
  ['kafka-delete-records --offset-json-file future', /^1.*version/],
  ['kafka-delete-records --offset-json-file nothing', /^1 Missing partitions/],
  // The quorum of a shop is static.
  [`${REMOVE_VOTER} --unregister`, /^1/],
  ['kafka-metadata-quorum --command-config node add-controller', /^1/],
  [`${REMOVE_VOTER} --unregister --dry-run`, /^0 DRY RUN.*DRY RUN/s],
  [`kafka-metadata-quorum remove-controller -i -1 -d ${DIRECTORY}`, /^1/],
  ['kafka-metadata-quorum remove-controller -i 3 -d x', /^1 Failed to parse/],
  ['kafka-metadata-quorum --command-config node add-controller --dry-run', /^0 DRY RUN/],
  ...['broker', 'negative', 'unformatted', 'deaf', 'empty', 'absent'].map((file): [string, RegExp] => [
    `kafka-metadata-quorum --command-config ${file} add-controller`,
    /^1/
  ]),
  [
    'kafka-cluster unregister --id 3',
    /^0 The target cluster does not support.*\n$/,
    refusing('UnregisterBroker', 'UNSUPPORTED_VERSION')
  ],
  ['kafka-features downgrade --feature streams.version=0 --dry-run', /^0 streams.version can be/],
  ...['a=0', 'a=-1', 'a=65537', 'a', '=1', 'a=1 --feature a=2', 'a=1 --release-version 4.0'].map(
    (rest): [string, RegExp] => [`kafka-features upgrade --feature ${rest}`, /^1/]
  ),
  ...[
    '--start-offset 6',
    '--start-offset 10 --if-hanging',
    '--producer-id 8000 --producer-epoch 1 --coordinator-epoch -1 --if-hanging',
    '--producer-id 8000 --producer-epoch 1',
    '--producer-id 8000 --coordinator-epoch 1',
    '--producer-epoch 1 --coordinator-epoch 1'
  ].map((rest): [string, RegExp, ...Setup[]] => [`${ABORT} ${rest}`, /^1/, TILL, HANGING]),
  ['kafka-transactions find-hanging --topic orders', /^0 Topic.*\norders\s+0\s+8000.*\n$/, TILL, HANGING],
  ['kafka-transactions find-hanging --broker-id 3', /^0 Topic.*\n$/, TILL, HANGING],
  [
    'kafka-transactions find-hanging --topic orders',
    /^0 Topic.*\n(orders.*\n){2}$/,
    TILL,
    HANGING,
    refusing('DescribeTransactions', 'TRANSACTIONAL_ID_NOT_FOUND')
  ],
  ['kafka-transactions find-hanging --topic orders', /^0 Topic.*\n$/, withHangingTransaction(0, START_MS)],
  ...[
    '--create --max-life-time-period 5 --owner-principal User:a --renewer-principal User:b',
    '--renew --hmac YQ== --renew-time-period 6',
    '--expire --hmac YQ== --expiry-time-period 7',
    '--expire --hmac Y! --expiry-time-period 7',
    '--expire --expiry-time-period 7'
  ].map((rest): [string, RegExp] => [`kafka-delegation-tokens --command-config empty ${rest}`, /^1/]),
  ['kafka-topics --delete', /^1/],
  ['kafka-topics --delete --topic none', /^1/],
  ['kafka-topics --delete --topic none --if-exists', /^0/],
  ['kafka-topics --create --topic orders', /^1/],
  ['kafka-topics --create --topic orders --if-not-exists', /^0 $/],
  ...[
    '--partitions 0',
    '--replication-factor 0',
    '--replica-assignment 1:1',
    '--replica-assignment 1:2,3',
    '--config a=1',
    '--config retention.ms=1=2'
  ].map((rest): [string, RegExp] => [`kafka-topics --create --topic new ${rest}`, /^1/]),
  ['kafka-topics --describe --under-replicated-partitions', /^0 $/, MOVING],
  ['kafka-topics --describe --under-replicated-partitions', /^0 \tTopic: orders.*\n$/, SHORT_OF_A_REPLICA],
  ['kafka-topics --describe --unavailable-partitions', /^0 \tTopic: orders.*\n$/, OFFLINE],
  ['kafka-topics --describe --under-min-isr-partitions', /^0 \tTopic: orders.*\n$/, OFFLINE],
  [
    'kafka-topics --describe --topic orders',
    /^0/,
    refusing('ListPartitionReassignments', 'CLUSTER_AUTHORIZATION_FAILED')
  ],
  ...[
    '--topic orders --add-config a',
    '--topic orders --add-config a!=1',
    '--broker one --add-config a=1',
    '--broker-logger 1 --add-config unknown=INFO',
    '--entity-type users --entity-name ann --entity-type clients --add-config producer_byte_rate=1',
    '--user ann --add-config a=1',
    '--user ann --add-config producer_byte_rate=much',
    '--user ann --delete-config consumer_byte_rate',
    '--user ann --add-config SCRAM-SHA-256=[password=x] --delete-config producer_byte_rate',
    '--user ann --add-config SCRAM-SHA-256=[iterations=1,password=x]',
    '--user ann --add-config SCRAM-SHA-256=x',
    '--user ann --client c --add-config SCRAM-SHA-256=[password=x]',
    '--user-defaults --add-config SCRAM-SHA-256=[password=x]',
    '--ip-defaults --add-config producer_byte_rate=1'
  ].map((rest): [string, RegExp, Setup] => [`${ALTER} ${rest}`, /^1/, USERS]),
  ['kafka-acls --remove --topic orders < yes?', /^0/, USERS],
  ['kafka-acls --remove --topic orders', /^1.*no answer/s, USERS],
  ['kafka-acls --remove --topic orders --force', /^1/, USERS, refusing('DeleteAcls')],
  ['kafka-acls --remove --force', /^1/],
  ['kafka-acls --add --allow-principal User:ann --operation Read --topic orders', /^0.*already exists/, USERS],
  ['kafka-acls --add --allow-principal ann --topic a', /^1/],
  ['kafka-acls --add --allow-principal User:cy --operation Write --group g', /^1/],
  ['kafka-acls --add --allow-principal User:cy --topic a --resource-pattern-type match', /^1/],
  ['kafka-acls --add --topic a', /^1/],
  ['kafka-console-producer --topic orders < a', /^0.*Error when sending/, NO_PRODUCE],
  ['odradek group reset billing --topic orders --to end -o xml', /^1 --output/],
  ['kafka-verifiable-producer --topic orders --max-messages 1', /producer_send_error.*"sent":1,"acked":0/s, NO_PRODUCE],
  ['kafka-get-offsets --topic orders,dead', /^0 dead:0:3\nSkip.*orders-0/, OFFLINE],
  ['odradek doctor --give-up orders-0:1-2', /^1 No broker reports/],
  ['odradek doctor . --scrub', /^1.*take no DIR/],
  ['odradek doctor . --give-up orders-0:1-2', /^1.*take no DIR/],
  ['odradek group ls --profile none', /^1 There is no profile/],
  ['odradek certs --client ca', /^1 --client cannot/],
  ['odradek certs --client a/b', /^1 --client cannot/],
  ['odradek acl why ann read topic:orders', /^0/, USERS],
  ['odradek acl why ann write topic:orders', /^1.*may not/, USERS],
  ['odradek acl why ann read topic:dead', /allow.everyone/, USERS],
  ['odradek group reset billing --to end', /^1 usage/],
  ['odradek group ls', /^1 No response from/, refusing('ListGroups', 'REQUEST_TIMED_OUT')],
  ['odradek group ls -X clientid=a', /^1 No client has/],
  ['odradek config set topic orders a', /^1 expected/],
  ['odradek config unset topic orders retention.ms --dry-run', /^0 would/],
  ['odradek topic create orders', /^1/],
  ['odradek topic create orders --if-not-exists', /^0/],
  ['odradek topic delete order', /^1.*did you mean orders/],
  ['odradek topic replicas orders 1 --dry-run', /^0.*WARNING.*Nothing was changed/s],
  ['odradek topic replicas orders 1 --min-isr 2', /^1/],
  ['odradek cluster replicas 3 --dry-run', /^0.*Nothing was changed/s],
  ['odradek cluster balance --measure 0 --without 2 --dry-run', /^0.*"from":\[2,1\]/s],
  ['odradek node remove 2 --dry-run', /^0.*Nothing was changed/s],
  ['odradek node demote 2 --dry-run', /^0.*Nothing was changed/s],
  ['odradek queue errors mail -o table', /^0.* 2 .*"Bounced" by #\n.* 1 .*Timeout/s, FAILED_JOBS],
  ['odradek queue retry mail --all --dry-run', /^0 would retry 3 failed jobs/, FAILED_JOBS],
  ['odradek queue discard mail 0-1-0 0-9-0 --dry-run', /^1 would discard 1 failed job\n1 of the ids/, FAILED_JOBS],
  ['odradek queue discard mail --error-group 0123456789ab-3', /^1 discarded 0 failed jobs/, FAILED_JOBS],
  ['odradek queue discard mail --error-group Timeout', /^1.*given by its id/, FAILED_JOBS],
  ['odradek queue discard mail --error-group 0123456789ab-3 --all', /^1.*give either/, FAILED_JOBS],
  ['odradek queue ls -o table', /^0 QUEUE +WAITING +ACTIVE +DELAYED +FAILED\n/, FAILED_JOBS],
  ['odradek queue ls', /^0 \{"queue":"mail",.*"failed":3,"isExact":true\}\n$/, FAILED_JOBS],
  ['odradek queue ls -o table', /HELD-BY\nmail .* until resumed +3 +100\/min +pause\n$/, PAUSED],
  ['odradek queue limit mail', /"pause":null,"concurrency":3,.*"rate":\{"jobs":100,"perMs":60000\}/, LIMITED],
  ['odradek queue limit mail --concurrency 0 --rate 1/s', /^1.*from 1 to 1000000, not 0/, LIMITED],
  ['odradek queue limit mail --concurrency 1 --rate 100', /^1.*JOBS\/DURATION/, LIMITED],
  ['odradek queue limit mail --rate 100/60', /^1.*with its unit/, LIMITED],
  ['odradek queue limit mail --rate 100/32d', /^1.*1ms to 31d/, LIMITED],
  ['odradek queue limit mall --concurrency 1', /^1.*no queue mall/, LIMITED],
  ['odradek queue pause mail --for 30', /^1.*with its unit/, LIMITED],
  ['odradek queue pause mail --for 0s', /^1.*1ms to 366d/, LIMITED],
  ['odradek node replace 2 9', /^1.*no node 9/],
  ['odradek node may-stop 1', /^2/],
  ['odradek node may-stop 2', /^0/],
  ['odradek produce -i json < {"value":"a"}', /^1.*has no topic/],
  ['odradek consume orders -e -f %o --offset 0', /^0 23456789orders-0 has no offset 0/],
  ['odradek consume orders -e -f %o --offset=-3', /^0 789$/],
  ['odradek consume orders -e -f %o --offset @2026-01-02T00:00:00Z', /^0 $/],
  ['odradek consume orders -n 3 -f %o --from-beginning', /^0 234$/],
  ['odradek consume orders -e -f %o --from-beginning --committed', /^0 23456789$/, TILL],
  [
    'odradek consume orders -e -f %o --offset 9 -X isolation.level=read_uncommitted',
    /^0 910$/,
    TILL,
    ({ admin }) => admin.forceTerminateTransaction('till')
  ],
  ['odradek consume orders -e --from-beginning', /^1/, denying('READ', 'TOPIC', 'orders')],
  ['odradek consume orders -e --offset middle', /^1 --offset must/],
  ['odradek consume orders -e --offset 1790000000000', /^1.*a time/],
  ['odradek consume orders -e --offset 3 --from-beginning', /^1 --from-beginning/],
  ['odradek cluster events --dir .', /^1.*no metadata log/],
  [
    'kafka-console-consumer --topic orders --partition 0 --offset 7 --max-messages 3 --timeout-ms 5000',
    /^0 v7\nv8\nv9\n/
  ],
  [
    'kafka-consumer-groups --delete-offsets --group billing --topic dead',
    /dead +0 +Error/,
    denying('READ', 'TOPIC', 'dead')
  ],
  ['kafka-share-groups --describe --group none', /Error.*GroupIdNotFound/],
  ['odradek consume orders -e -p 1', /^1.*no partition 1/],
  ['odradek consume order -e', /^1.*did you mean orders/],
  ['odradek consume orders -g billing --offset 3', /^1 --group/],
  ['odradek consume orders -g billing -p 0', /^1 --group/]
]

for (const [line, output, ...setups] of UNCHANGED) {
  test(`changes nothing, and prints ${output}: ${line}`, async () => {
    const outcome = await attempt(command(line), setups)
    assertChanges(outcome, [])
    assert.match(outcome.text, output)
  })
}

test('a reassignment sets its throttles, and moves nothing unless it has set them all', async () => {
  const reassign = command(`${REASSIGN} disks --execute --throttle 9000000 --replica-alter-log-dirs-throttle 8000000`)
  const rates = [1, 2, 3].flatMap((id) =>
    ['leader', 'follower'].map((role) => `config ${id} ${role}.replication.throttled.rate 9000000`)
  )
  const whole = await attempt(reassign)
  assertChanges(whole, [
    'config orders leader.replication.throttled.replicas 0:1,0:2',
    'config orders follower.replication.throttled.replicas 0:3',
    ...rates,
    `config 2 ${DISK_RATE} 8000000`,
    'replicas orders-0 2,3',
    'disk orders-0@2 /a'
  ])

  for (const [index, api] of whole.requests.entries()) {
    if (api !== 'IncrementalAlterConfigs') continue
    const { isSuccess, changes } = await attempt(reassign, [], index)
    assert.equal(isSuccess, false)
    assert.deepEqual(
      changes.filter((change) => !change.startsWith('config')),
      []
    )
  }
})

test('a forced reset removes the members of its group', async () => {
  const staticMember: Setup = async ({ cluster }) => {
    const consumer = cluster.kafka.consumer({ groupId: 'billing', groupInstanceId: 'i', enableAutoCommit: false })
    consumer.subscribe('orders')
    await cluster.until(async () => !(await consumer.poll(100)).isEmpty)
    await consumer.close()
  }

  const outcome = await attempt(command(`${APP_RESET} --force --intermediate-topics orders`), [staticMember])
  assertChanges(outcome, ['offset billing orders-0 10'])
})

test('a topic that a streams group reads, or has not named after itself, outlives the group', async () => {
  const odd = withApplication('odd', { sourceChangelogs: ['odd-source-changelog'], otherChangelogs: ['foreign'] })

  const outcome = await attempt(command('kafka-streams-groups --delete --group odd --delete-all-internal-topics'), [
    odd
  ])
  assertChanges(outcome, ['no group odd', 'no topic odd-changelog', 'no topic odd-repartition'])
})

test('the search for a mistyped topic uses the settings of the command, and so its login', async () => {
  const shop = await Shop.open()
  const ofCommand = shop.cluster.inject('Metadata', { clientId: 'mine' })
  const ofOthers = shop.cluster.inject('Metadata', {})

  const { text } = await shop.watch(command('odradek topic describe order -X client.id=mine'))
  assert.match(text, /did you mean orders/)
  assert.ok(ofCommand.count > 0)
  assert.equal(ofOthers.count, 0)
})

test('a move between disks is repeated for a replica that has not arrived yet, until its time is over', async () => {
  const notYet: Setup = ({ cluster }) =>
    cluster.inject('AlterReplicaLogDirs', { error: 'REPLICA_NOT_AVAILABLE', times: 2 })
  const repeated = await attempt(command(`${REASSIGN} disks --execute`), [notYet])
  assertChanges(repeated, ['replicas orders-0 2,3', 'disk orders-0@2 /a'])

  assert.match(
    (await attempt(command(`${REASSIGN} disks --execute --timeout 0`), [REPLICA_NOT_THERE])).text,
    /^1.*Timed out/s
  )
})

test('no command continues without the file that has its login', async () => {
  for (const [name, [[line]]] of Map.groupBy(CHANGES, ([words]) => words.split(' ')[0])) {
    const [words] = line.split(' < ')
    const option = '--command-config absent'
    const isLast = name === 'odradek' || name === 'kafka-cluster'

    const { requests, text } = await attempt(command(isLast ? `${words} ${option}` : words.replace(' ', ` ${option} `)))
    assert.deepEqual(requests, [], line)
    assert.match(text, /absent/, line)
  }
})
