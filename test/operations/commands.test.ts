// What each command changes, what it refuses, and where it stops when it is refused.
// Runs alone, because it replaces the clients.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { assertWholeOrStopped, type FakeCluster, type Tolerance } from './fake/cluster.ts'
import { openCommands } from './fake/commands.ts'
import { createShop, READ_ACL, refusing, type Setup, WRITE_ACL, withMember, withOrders } from './fake/shop.ts'

const ORDERS = { topic: 'orders', partition: 0, offset: 5, replicas: [1, 3] }
const plan = (...changes: object[]) => ({ partitions: changes.map((change) => ({ ...ORDERS, ...change })) })
const DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAg'
const NODE =
  'node.id=4\nprocess.roles=controller\nlog.dirs=.,other\nlisteners=C://:1\nadvertised.listeners=C://four:2\ncontroller.listener.names=C\n'
const commands = openCommands({
  plan: plan({}),
  twice: plan({}, {}),
  fewer: plan({ replicas: [1] }),
  stranger: plan({ replicas: [1, 9] }),
  beyond: plan({}, { partition: 1 }),
  missing: plan({ topic: 'none' }),
  disks: plan({ log_dirs: ['/b', 'any'] }),
  both: plan({ log_dirs: ['/b', '/b'] }),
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
after(commands.close)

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
const UNTHROTTLED = [
  ...[1, 2, 3].map((id) => `BROKER:${id} -leader.rate -follower.rate -${DISK_RATE}`),
  'TOPIC:orders -leader.replicas -follower.replicas'
]
const MOVING = withOrders({ target: [1, 3] })
const OTHER_MOVING: Setup = (cluster) => cluster.add('other', [2], { target: [3] })
const OFFLINE = withOrders({ leader: undefined })
const allowed = (...rules: string[]) => rules.map((rule) => `ALLOW User:cy * ${rule}`)

type Change = [line: string, writes: string[], more?: Tolerance & { setup?: Setup }]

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

const CHANGES: Change[] = [
  ...Object.entries(POSITIONS).flatMap(([to, offset]): Change[] => [
    [`${RESET} --topic orders ${to} --execute`, [`commit billing orders-0 ${offset}`]],
    [`${APP_RESET} --input-topics orders ${to}`, [`commit billing orders-0 ${offset}`]]
  ]),
  [`${RESET} --all-topics --to-current --execute`, ['commit billing orders-0 4']],
  [`${RESET} --topic dead:0 --to-current --execute`, ['commit billing dead-0 3']],
  [
    'kafka-consumer-groups --reset-offsets --all-groups --from-file groups.csv --execute',
    ['commit billing orders-0 10']
  ],
  [
    `${RESET} --topic orders --to-latest --execute`,
    ['commit billing orders-0 10'],
    { setup: ({ groups }) => groups.clear() }
  ],
  ['kafka-consumer-groups --delete --all-groups', ['delete group billing']],
  ['kafka-consumer-groups --delete-offsets --group billing --topic orders', ['delete offset billing orders-0']],
  [`${SHARE_RESET} --all-topics --to-latest --execute`, ['commit jobs orders-0 10']],
  ['kafka-share-groups --reset-offsets --group new --topic orders --to-earliest --execute', ['commit new orders-0 2']],
  ['kafka-share-groups --delete --all-groups', ['delete group jobs']],
  ['kafka-share-groups --delete-offsets --group jobs --topic orders', ['delete offset jobs orders']],
  [`${STREAMS_RESET} --all-input-topics --to-latest --execute`, ['commit app orders-0 10']],
  [
    `${STREAMS_RESET} --input-topic orders --shift-by 1 --execute --delete-internal-topic app-changelog`,
    ['commit app orders-0 5', 'delete app-changelog']
  ],
  [
    `${STREAMS_RESET} --from-file one.csv --execute --delete-all-internal-topics`,
    ['commit app orders-0 3', 'delete app-repartition', 'delete app-changelog']
  ],
  [
    'kafka-streams-groups --reset-offsets --group new --from-file one.csv --execute --delete-internal-topic dead',
    ['commit new orders-0 3']
  ],
  ['kafka-streams-groups --delete --group app', ['delete group app']],
  [
    'kafka-streams-groups --delete --all-groups --delete-all-internal-topics',
    ['delete group app', 'delete app-repartition', 'delete app-changelog']
  ],
  ['kafka-streams-groups --delete-offsets --group app --all-input-topics', ['delete offset app orders-0']],
  ['kafka-streams-groups --delete-offsets --group app --input-topic orders:0', ['delete offset app orders-0']],
  [`${CLEAN_APP} --internal-topics app-changelog`, ['delete app-changelog']],
  [
    `${CLEAN_APP} --input-topics app-changelog`,
    ['commit app app-changelog-0 0', 'delete app-repartition'],
    { setup: (cluster) => cluster.group('app', {}) }
  ],
  [
    `${CLEAN_APP} --intermediate-topics app-changelog`,
    ['commit app app-changelog-0 0', 'delete app-repartition'],
    { setup: (cluster) => cluster.group('app', {}) }
  ],
  [
    `${APP_RESET} --force --intermediate-topics orders`,
    ['remove members billing', 'commit billing orders-0 10'],
    { setup: withMember('billing') }
  ],
  [
    `${REASSIGN} disks --execute --throttle 9 --replica-alter-log-dirs-throttle 8`,
    [
      'TOPIC:orders leader.replicas=0:1,0:2 follower.replicas=0:3',
      ...[1, 2, 3].map((id) => `BROKER:${id} leader.rate=9 follower.rate=9`),
      `BROKER:1 ${DISK_RATE}=8`,
      'move orders-0 1,3',
      'move orders-0@1 /b'
    ]
  ],
  [`${REASSIGN} plan --execute --additional`, ['move orders-0 1,3'], { setup: OTHER_MOVING }],
  [`${REASSIGN} fewer --execute`, ['move orders-0 1'], { setup: ({ fenced }) => fenced.add(2) }],
  [`${REASSIGN} disks --verify`, UNTHROTTLED],
  [`${REASSIGN} disks --cancel`, ['cancel orders-0', ...UNTHROTTLED], { setup: MOVING }],
  [
    `${REASSIGN} disks --cancel --preserve-throttles`,
    ['move orders-0@1 /a'],
    { setup: withOrders({ futureDisk: '/b' }) }
  ],
  [`${ELECT} unclean --topic orders --partition 0`, ['elect UNCLEAN orders-0']],
  [`${ELECT} preferred --path-to-json-file plan`, ['elect PREFERRED orders-0']],
  ['kafka-delete-records --offset-json-file plan', ['truncate orders-0 5']],
  [REMOVE_VOTER, [`remove voter 3 ${DIRECTORY}`]],
  [`${REMOVE_VOTER} --unregister`, [`remove voter 3 ${DIRECTORY}`, 'unregister controller 3']],
  ['kafka-metadata-quorum --command-config node add-controller', [`add voter 4 ${DIRECTORY} C,four,2`]],
  ['kafka-cluster unregister --id 3', ['unregister broker 3']],
  ['kafka-cluster unregister-controller --id 3', ['unregister controller 3']],
  ['kafka-features upgrade --feature a=2', ['feature a 2,UPGRADE']],
  ['kafka-features downgrade --feature a=0', ['feature a 0,SAFE_DOWNGRADE']],
  ['kafka-features disable --feature a --unsafe', ['feature a 0,UNSAFE_DOWNGRADE']],
  [`${ABORT} --start-offset 8`, ['abort orders,0,8,1,3']],
  [`${ABORT} --producer-id 8 --producer-epoch 1 --coordinator-epoch -1`, ['abort orders,0,8,1,0']],
  ['kafka-transactions forceTerminateTransaction --transactionalId till', ['fence till']],
  ['kafka-transactions find-hanging --broker-id 2', []],
  [
    'kafka-topics --create --topic new --partitions 2 --replication-factor 3 --config retention.ms=5 --if-not-exists',
    ['create new 2 3 retention.ms=5']
  ],
  ['kafka-topics --alter --topic orders --partitions 2 --replica-assignment 1:2,2:3', ['grow orders 2 2,3']],
  ['kafka-topics --delete --topic app-.*log,order', ['delete app-changelog']],
  ['kafka-topics --describe --topic orders', []],
  [`${ALTER} --topic orders --add-config a=[1,2],b=3 --delete-config c`, ['TOPIC:orders -c a=1,2 b=3']],
  [`${ALTER} --user ann --delete-config producer_byte_rate`, ['quota user=ann producer_byte_rate=null']],
  [`${ALTER} --ip-defaults --add-config connection_creation_rate=2`, ['quota ip=null connection_creation_rate=2']],
  [
    `${ALTER} --user ann --add-config SCRAM-SHA-256=[iterations=5000,password=x] --delete-config SCRAM-SHA-512`,
    ['ann SCRAM-SHA-512 deleted', 'ann SCRAM-SHA-256 5000,x']
  ],
  ['kafka-client-metrics --alter --name m --interval 500', ['CLIENT_METRICS:m interval.ms=500']],
  [
    'kafka-client-metrics --delete --name m',
    ['CLIENT_METRICS:m -metrics'],
    { setup: ({ configs }) => Object.assign(configs, { static: { metrics: '*' } }) }
  ],
  [
    'kafka-acls --add --deny-principal User:cy --deny-host h --operation Read --topic a --resource-pattern-type prefixed',
    ['DENY User:cy h READ TOPIC PREFIXED a']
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
    )
  ],
  ['kafka-acls --remove --allow-principal User:ann --operation Read --topic orders --force', [`delete ${READ_ACL}`]],
  ['kafka-acls --remove --topic other --topic orders < n\nY', [`delete ${READ_ACL}`, `delete ${WRITE_ACL}`]],
  ['kafka-console-producer --topic orders --sync < a\nb\n', ['send orders-* null=a', 'send orders-* null=b']],
  [
    'odradek produce orders -K : --tombstone -H h=1 -p 0 < a:1\n|b:\n',
    ['send orders-0 a=1 h:1', 'send orders-0 b=null h:1']
  ],
  ['odradek produce -i json < {"topic":"dead","partition":0,"value":"a"}', ['send dead-* null=a']],
  [
    'odradek produce orders -i json --keep-partition < {"topic":"dead","partition":0,"value":"a"}',
    ['send orders-0 null=a']
  ],
  ['odradek produce orders < \n', ['send orders-* null=']],
  ['odradek produce orders -K \t < \t\n\n', ['send orders-* =']],
  ['odradek config unset broker default a', ['BROKER: -a']],
  [
    'odradek group reset billing --topic orders:0 --to 99',
    ['commit billing orders-0 10'],
    { optional: 'describeGroups listGroupOffsets' }
  ]
]

for (const [line, writes, more] of CHANGES)
  test(`makes the whole change, or stops at a refusal and reports it: ${line}`, () =>
    assertWholeOrStopped(
      (refusedAt) => commands.run(line, Object.assign(createShop(more?.setup), { refusedAt })),
      writes,
      more
    ))

/** The output begins with the exit code. */
const UNCHANGED: [line: string, output: RegExp, setup?: Setup][] = [
  [`${APP_RESET} --input-topics orders --force --dry-run`, /^0.*Offset: 2/s, withMember('billing')],
  [`${APP_RESET} --input-topics orders`, /^1.*still active/, withMember('billing')],
  [`${APP_RESET} --input-topics orders,dead --from-file one.csv`, /^1.*no offset for dead-0/s],
  [`${APP_RESET} --input-topics orders --from-file empty`, /^1.*It is empty/s],
  [`${APP_RESET} --input-topics orders --from-file short.csv`, /^1.*line 1/s],
  [`${APP_RESET} --input-topics orders --from-file words.csv`, /^1.*NumberFormat/s],
  [`${APP_RESET} --input-topics orders --to-latest --to-earliest`, /^1/],
  [`${CLEAN_APP} --dry-run`, /^0.*app-changelog/s],
  [`${CLEAN_APP} --internal-topics app-changelog,apple-changelog`, /^1.*Invalid topic/s],
  [`${RESET} --topic orders --to-latest`, /^0.*orders +0 +10/s],
  [`${RESET} --topic orders --to-latest --execute`, /current state is Stable/, withMember('billing')],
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
  [`${SHARE_RESET} --topic orders --to-latest --dry-run`, /^0.*orders +0 +10/s],
  [`${SHARE_RESET} --topic orders --to-latest --execute`, /^1.*not empty/, withMember('jobs')],
  [`${SHARE_RESET} --topic orders:0,1 --to-latest --execute`, /do not exist/],
  ...[`${SHARE_RESET} --topic`, `${STREAMS_RESET} --input-topic`].flatMap((start) =>
    ['', ' --execute --dry-run', ' --execute --to-earliest', ' --execute --all-groups'].map(
      (rest): [string, RegExp] => [`${start} orders --to-latest${rest}`, /^1 Option/]
    )
  ),
  [`${SHARE_RESET} --to-latest --execute`, /^1 Option/],
  ['kafka-share-groups --delete --group jobs --topic orders', /^1 Option/],
  ['kafka-share-groups --delete --group jobs', /not EMPTY/, withMember('jobs')],
  ['kafka-share-groups --delete --group billing', /not a share group/],
  [`${STREAMS_RESET} --all-input-topics --to-latest --dry-run`, /^0.*orders +0 +10/s],
  [`${STREAMS_RESET} --all-input-topics --to-latest --dry-run --delete-all-internal-topics`, /^1 Option/],
  [`${STREAMS_RESET} --all-input-topics --to-latest --dry-run --delete-internal-topic dead`, /^1 Option/],
  [
    `${STREAMS_RESET} --all-input-topics --to-latest --execute --delete-all-internal-topics`,
    /state is Stable/,
    withMember('app')
  ],
  [
    `${STREAMS_RESET} --input-topic orders --input-topic dead --to-latest --execute --delete-all-internal-topics`,
    /not part of the group/
  ],
  [`${STREAMS_RESET} --input-topic orders --to-current --execute`, /^1.*no leader/s, OFFLINE],
  [`${STREAMS_RESET} --to-latest --execute`, /^1.*reset scopes/],
  [`${STREAMS_RESET} --from-file groups.csv --execute --delete-all-internal-topics`, /No reset plan/],
  ['kafka-streams-groups --delete --group app --delete-all-internal-topics', /not EMPTY/, withMember('app')],
  ['kafka-streams-groups --delete --group app --dry-run', /^1 Only/],
  ['kafka-streams-groups --delete --group app --all-input-topics', /^1/],
  ['kafka-streams-groups --delete-offsets --group app --group jobs --all-input-topics', /^1.*only one/],
  [`${REASSIGN} plan --execute`, /^1.*existing partition assignment/, OTHER_MOVING],
  [`${REASSIGN} stranger --execute --throttle 9`, /^1.*Unknown broker id 9/],
  [`${REASSIGN} beyond --execute --throttle 9`, /^1.*Unable to find partition: orders-1/],
  [`${REASSIGN} missing --execute`, /^1.*Topic none not found/],
  [`${REASSIGN} fewer --execute --disallow-replication-factor-change`, /^1/],
  [`${REASSIGN} plan --verify`, /^0.*still in progress/s, MOVING],
  [`${REASSIGN} plan --verify`, /^0.*1,2 rather than 1,3/s, OTHER_MOVING],
  [`${REASSIGN} plan --verify --preserve-throttles`, /^0.*is completed/s, withOrders({ replicas: [1, 3] })],
  [`${REASSIGN} plan --verify --throttle 9`, /^1 Option/],
  [`${REASSIGN} disks --verify`, /^0.*still in progress/s, withOrders({ futureDisk: '/b' })],
  [`${REASSIGN} disks --verify`, /^0.*offline log directory/s, withOrders({ disk: '' })],
  [`${REASSIGN} plan --cancel --preserve-throttles`, /^0 None/, OTHER_MOVING],
  [
    `${REASSIGN} disks --cancel --timeout 0`,
    /^1.*Timed out/s,
    (cluster) => [
      withOrders({ futureDisk: '/b' })(cluster),
      refusing('alterReplicaLogDirs', 'REPLICA_NOT_AVAILABLE')(cluster)
    ]
  ],
  [`${ELECT} unclean`, /^1 One and only one/],
  [`${ELECT} unclean --topic orders`, /^1 Missing/],
  [`${ELECT} unclean --all-topic-partitions --partition 0`, /^1 Option partition/],
  [`${ELECT} unclean --path-to-json-file nothing`, /^1.*missing "partitions"/],
  [`${ELECT} unclean --path-to-json-file twice`, /^1.*duplicate/],
  [`${ELECT} any --all-topic-partitions`, /^1 Cannot parse/],
  [`${ELECT} preferred --path-to-json-file plan`, /^0 Valid replica/, refusing('electLeaders', 'ELECTION_NOT_NEEDED')],
  ['kafka-delete-records --offset-json-file twice', /^1.*duplicate/],
  ['kafka-delete-records --offset-json-file future', /^1.*version/],
  ['kafka-delete-records --offset-json-file nothing', /^1 Missing partitions/],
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
    refusing('unregisterBroker', 'UNSUPPORTED_VERSION')
  ],
  ['kafka-features downgrade --feature a=1 --dry-run', /^0 a can be/],
  ...['a=0', 'a=-1', 'a=65537', 'a', '=1', 'a=1 --feature a=2', 'a=1 --release-version 4.0'].map(
    (rest): [string, RegExp] => [`kafka-features upgrade --feature ${rest}`, /^1/]
  ),
  ...[
    '--start-offset 6',
    '--producer-id 8 --producer-epoch 1',
    '--producer-id 8 --coordinator-epoch 1',
    '--producer-epoch 1 --coordinator-epoch 1'
  ].map((rest): [string, RegExp] => [`${ABORT} ${rest}`, /^1/]),
  ['kafka-transactions find-hanging --topic orders', /^0 Topic.*\norders\s+0\s+8.*\n$/],
  [
    'kafka-transactions find-hanging --topic orders',
    /^0 Topic.*\n(orders.*\n){2}$/,
    refusing('describeTransactions', 'TRANSACTIONAL_ID_NOT_FOUND')
  ],
  [
    'kafka-transactions find-hanging --topic orders',
    /^0 Topic.*\n$/,
    withOrders({
      producers: [
        { producerId: 1, lastTimestamp: 0 },
        { producerId: 2, currentTransactionStartOffset: 1, lastTimestamp: 1e15 }
      ]
    })
  ],
  ['kafka-transactions find-hanging --broker-id 3', /^0 Topic.*\n$/],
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
  ['kafka-topics --describe --under-replicated-partitions', /^0 \tTopic: orders.*\n$/, withOrders({ isr: [1] })],
  ['kafka-topics --describe --unavailable-partitions', /^0 \tTopic: orders.*\n$/, withOrders({ leader: 9 })],
  ['kafka-topics --describe --under-min-isr-partitions', /^0 \tTopic: orders.*\n$/, OFFLINE],
  [
    'kafka-topics --describe --topic orders',
    /^0/,
    refusing('listPartitionReassignments', 'CLUSTER_AUTHORIZATION_FAILED')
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
  ].map((rest): [string, RegExp] => [`${ALTER} ${rest}`, /^1/]),
  ['kafka-acls --remove --topic orders < yes?', /^0/],
  ['kafka-acls --remove --topic orders', /^1.*no answer/s],
  ['kafka-acls --remove --topic orders --force', /^1/, refusing('deleteAcls match')],
  ['kafka-acls --remove --force', /^1/],
  ['kafka-acls --add --allow-principal User:ann --operation Read --topic orders', /^0.*already exists/],
  ['kafka-acls --add --allow-principal ann --topic a', /^1/],
  ['kafka-acls --add --allow-principal User:cy --operation Write --group g', /^1/],
  ['kafka-acls --add --allow-principal User:cy --topic a --resource-pattern-type match', /^1/],
  ['kafka-acls --add --topic a', /^1/],
  ['kafka-console-producer --topic orders < a', /^0.*Error when sending/, refusing('send')],
  ['odradek group reset billing --topic orders --to end -o xml', /^1 --output/],
  [
    'kafka-verifiable-producer --topic orders --max-messages 1',
    /producer_send_error.*"sent":1,"acked":0/s,
    refusing('send')
  ],
  ['kafka-get-offsets --topic orders,dead', /^0 dead:0:3\nSkip.*orders-0/, OFFLINE],
  ['odradek doctor --give-up orders-0:1-2', /^1 No broker reports/, ({ brokers }) => brokers.splice(0)],
  ['odradek doctor . --scrub', /^1.*take no DIR/],
  ['odradek doctor . --give-up orders-0:1-2', /^1.*take no DIR/],
  ['odradek group ls --profile none', /^1 There is no profile/],
  ['odradek certs --client ca', /^1 --client cannot/],
  ['odradek certs --client a/b', /^1 --client cannot/],
  ['odradek acl why ann read topic:orders', /^0/],
  ['odradek acl why ann write topic:orders', /^1.*may not/],
  ['odradek acl why ann read topic:dead', /^1.*may not.*allow.everyone/s],
  ['odradek group reset billing --to end', /^1 usage/],
  ['odradek group ls', /^1 No answer from/, refusing('listGroups', 'REQUEST_TIMED_OUT')],
  ['odradek group ls -X clientid=a', /^1 No client has/],
  ['odradek config set topic orders a', /^1 expected/],
  ['odradek config unset topic orders a --dry-run', /^0 would/],
  ['odradek topic create orders', /^1/],
  ['odradek topic create orders --if-not-exists', /^0/],
  ['odradek topic delete order', /^1.*did you mean orders/],
  ['odradek topic delete order', /^1 There is no topic/, refusing('listTopics')],
  ['odradek topic replicas orders 1 --dry-run', /^0.*WARNING.*Nothing was changed/s],
  ['odradek topic replicas orders 1 --min-isr 2', /^1/],
  ['odradek cluster replicas 3 --dry-run', /^0.*Nothing was changed/s],
  ['odradek cluster balance --measure 0 --without 1 --dry-run', /^0.*"from":\[1\]/s],
  ['odradek node remove 2 --dry-run', /^0.*Nothing was changed/s],
  ['odradek node demote 1 --dry-run', /^0.*Nothing was changed/s],
  ['odradek node replace 2 9', /^1.*no node 9/],
  ['odradek node may-stop 1', /^2/],
  ['odradek node may-stop 2', /^0/],
  ['odradek produce -i json < {"value":"a"}', /^1.*names no topic/],
  ['odradek consume orders -e -f %o --offset 0', /^0 23456789orders-0 has no offset 0/],
  ['odradek consume orders -e -f %o --offset=-3', /^0 789$/],
  ['odradek consume orders -e -f %o --offset @2026-01-02T00:00:00Z', /^0 $/],
  ['odradek consume orders -n 3 -f %o --from-beginning', /^0 234$/],
  ['odradek consume orders -e -f %o --from-beginning --committed', /^0 234$/, withOrders({ stable: 5 })],
  [
    'odradek consume orders -e -f %o --from-beginning',
    /^0 0$/,
    withOrders({ start: 0, records: [{ value: '' }, null, null] })
  ],
  ['odradek consume orders -e --from-beginning', /^1 refused/, refusing('poll')],
  ['odradek consume orders -e --offset middle', /^1 --offset must/],
  ['odradek consume orders -e --offset 1790000000000', /^1.*a time/],
  ['odradek consume orders -e --offset 3 --from-beginning', /^1 --from-beginning/],
  ['odradek backup s3:/bucket --list', /^1 The location/],
  ['odradek cluster events --dir .', /^1.*no metadata log/],
  ['kafka-console-consumer --topic orders --partition 0 --offset 7 --max-messages 3 --timeout-ms 1', /^0 v7\nv8\nv9\n/],
  [
    'kafka-consumer-groups --delete-offsets --group billing --topic dead',
    /dead +0 +Error/,
    refusing('deleteGroupOffsets')
  ],
  ['kafka-share-groups --describe --group none', /Error.*GroupIdNotFound/],
  ['odradek consume orders -e -p 1', /^1.*no partition 1/],
  ['odradek consume order -e', /^1.*did you mean orders/],
  ['odradek consume orders -g billing --offset 3', /^1 --group/],
  ['odradek consume orders -g billing -p 0', /^1 --group/]
]

for (const [line, output, setup] of UNCHANGED)
  test(`changes nothing, and prints ${output}: ${line}`, async () => {
    const { cluster, text } = await commands.run(line, createShop(setup))
    assert.deepEqual(cluster.writes, [])
    assert.match(text, output)
  })

test('a topic that a streams group has not named after itself outlives the group', async () => {
  const cluster = createShop()
  cluster.group('odd', {}, { type: 'streams' })
  for (const name of ['odd-changelog', 'odd-source-changelog', 'foreign']) cluster.add(name)
  await commands.run('kafka-streams-groups --delete --group odd --delete-all-internal-topics', cluster)
  assert.deepEqual(cluster.writes, ['delete group odd', 'delete odd-changelog'])
})

test('the search for a mistyped topic uses the settings of the command, and so its login', async () => {
  const { text, settings } = await commands.run('odradek topic describe order -X client.id=mine', createShop())
  assert.match(text, /did you mean orders/)
  assert.deepEqual(
    settings.map((one) => one['client.id']),
    ['mine', 'mine']
  )
})

test('the lines before an invalid one are sent, and none after it', async () => {
  for (const command of [
    'odradek produce orders -K :',
    'kafka-console-producer --topic orders --reader-property parse.key=true --reader-property key.separator=:'
  ]) {
    const { isSuccess, cluster } = await commands.run(`${command} < a:1\nb\nc:3\n`, createShop())
    assert.deepEqual([isSuccess, cluster.writes], [false, ['send orders-* a=1']])
  }
})

test('a consumer without a group commits nothing, and closes when its output is closed or the user interrupts', async () => {
  for (const line of ['odradek consume orders -o value', 'kafka-console-consumer --topic orders --partition 0'])
    for (const isInterrupted of [false, true]) {
      const user = new AbortController()
      const drained = async () => {
        if (isInterrupted) setImmediate(() => user.abort())
        return isInterrupted
      }
      const { text, cluster, settings } = await commands.run(`${line} --from-beginning`, createShop(), {
        drained,
        signal: user.signal
      })
      assert.match(text, /^(0|130) v2\nv3\n(?!v|.*ERROR)/)
      assert.deepEqual([cluster.consumers.size, String(settings[0]['enable.auto.commit'])], [0, 'false'])
    }
})

/** A member of a group that gets two records with each poll, and whose calls are noted. */
function withGroupMember(cluster: FakeCluster): FakeCluster {
  const note = (name: string, ...words: unknown[]) =>
    cluster.call(name, () => cluster.write([name, ...words].join(' ')))
  let next = 0
  const poll = () => {
    const polled = [next++, next++].map((offset) => ({
      ...ORDERS,
      offset,
      headers: [],
      rawKey: null,
      rawValue: Buffer.alloc(4 + offset)
    }))
    return Object.assign(polled, { partitions: [ORDERS], records: () => polled })
  }
  const openConsumer = () => ({
    subscribe() {},
    poll: () => cluster.call('poll', poll),
    acknowledge: ({ offset }: typeof ORDERS, verdict: string) => cluster.write(`${verdict} ${offset}`),
    commitSync: ([{ offset }]: (typeof ORDERS)[]) => note('commit', offset),
    close: () => note('close')
  })
  Object.assign(cluster.clients, { openConsumer })
  return cluster
}

test('a member commits or acknowledges only what it has printed, and leaves its group however it ends', async () => {
  const share = 'kafka-console-share-consumer --topic orders --max-messages'
  const integers = `${share} 2 --formatter-property value.deserializer=org.apache.kafka.common.serialization.IntegerDeserializer`
  const verifiable = 'kafka-verifiable-consumer --topic orders --group-id g --max-messages 3'
  for (const [line, writes, output, setup] of [
    [`${share} 1`, 'accept 0,close', /^0/],
    [`${share} 1 --release`, 'release 0,close', /^0/],
    [`${share} 1 --reject`, 'reject 0,close', /^0/],
    [`${share} 1 --reject --release`, '', /^1/],
    [`${share} 1`, 'close', /^0.*PolicyViolation/s, refusing('poll')],
    [`${share} 1`, 'accept 0', /^1/, refusing('close')],
    [integers, 'accept 0,close', /^1 0\n/],
    [`${integers} --reject-message-on-error`, 'accept 0,reject 1,close', /^0/],
    ['kafka-console-consumer --topic orders --group g --max-messages 1', '', /^1/, refusing('close')],
    ['odradek consume orders -g g -n 1', '', /^1/, refusing('close')],
    [verifiable, 'commit 2,commit 3,close', /^0/],
    [`${verifiable} --enable-autocommit`, 'close', /^0/],
    [verifiable, 'close', /"success":false.*"success":false/s, refusing('commit')],
    [verifiable, 'close', /^(?!.*offsets_committed).*FencedInstanceId/s, refusing('commit', 'FENCED_INSTANCE_ID')]
  ] as const) {
    const { cluster, text } = await commands.run(line, withGroupMember(createShop(setup)))
    assert.equal(cluster.writes.join(), writes, line)
    assert.match(text, output, line)
  }
})

test('a producer waits for its records at the end of the input, and closes when the user interrupts', async () => {
  for (const line of ['odradek produce orders', 'kafka-console-producer --topic orders'])
    for (const isInterrupted of [false, true]) {
      const [cluster, user] = [createShop(), new AbortController()]
      Object.assign(cluster.clients.producer, {
        isFull: true,
        ready: () => cluster.call('ready', () => cluster.write('ready')),
        flush: ({ signal }: { signal: AbortSignal }) =>
          cluster.call('flush', () => [signal.throwIfAborted(), cluster.write('flush')]),
        close: () => cluster.call('close', () => cluster.write('close'))
      })
      async function* input() {
        yield Buffer.from('first\nsecond\n')
        assert.equal(cluster.pendingCalls, 0)
        if (isInterrupted) user.abort()
        user.signal.throwIfAborted()
      }
      const { text } = await commands.run(line, cluster, { input: input(), signal: user.signal })
      assert.deepEqual(
        [text, cluster.writes.slice(2, 5)],
        [isInterrupted ? '130 ' : '0 ', ['send orders-* null=second', 'ready', isInterrupted ? 'close' : 'flush']],
        line
      )
    }
})

test('a refused record ends an endless input, and is not counted as sent', async () => {
  const cluster = Object.assign(createShop(), { refusedAt: 1 })
  async function* input() {
    for (let lines = 0; lines < 9; lines++)
      yield await cluster.clients.producer.flush().then(() => Buffer.from('line\n'))
    cluster.write('the whole input was read')
  }
  const { text } = await commands.run('odradek produce orders', cluster, { input: input() })
  assert.deepEqual(
    [text, cluster.writes],
    ['1 refused with POLICY_VIOLATION\n1 record sent, 1 failed\n', ['send orders-* null=line']]
  )
})

test('the console producer does not close before its records have their results', async () => {
  const cluster = createShop()
  const note = (name: string) => () => cluster.call(name, () => cluster.write(`${name} beside ${cluster.pendingCalls}`))
  Object.assign(cluster.clients.producer, { flush: note('flush'), close: note('close') })
  await commands.run('kafka-console-producer --topic orders', cluster)
  assert.deepEqual(cluster.writes.slice(-2), ['flush beside 0', 'close beside 0'])
})

test('a move between disks is repeated for the replicas that have not arrived yet', async () => {
  const cluster = createShop(refusing('alterReplicaLogDirs orders-0@3', 'REPLICA_NOT_AVAILABLE'))
  const out = (text: unknown) =>
    String(text).includes('moving log directory') && Object.assign(cluster, { refusals: {} })
  const { isSuccess } = await commands.run(`${REASSIGN} both --execute`, cluster, { out })
  assert.deepEqual([isSuccess, cluster.writes.slice(1)], [true, ['move orders-0@1 /b', 'move orders-0@3 /b']])
})

test('a verifiable producer that ends within a millisecond prints its summary', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  for (const [count, rate] of ['NaN', 'Infinity'].entries()) {
    const { text } = await commands.run(
      `kafka-verifiable-producer --topic orders --max-messages ${count}`,
      createShop()
    )
    assert.match(text, new RegExp(`^0.*"avg_throughput":"${rate}"`, 's'))
  }
})

test('no command goes on without the file that has its login', async () => {
  for (const [name, [[line]]] of Map.groupBy(CHANGES, ([words]) => words.split(' ')[0])) {
    const [words, option] = [line.split(' < ')[0], '--command-config absent']
    const isLast = name === 'odradek' || name === 'kafka-cluster'
    const { cluster, text } = await commands.run(
      isLast ? `${words} ${option}` : words.replace(' ', ` ${option} `),
      createShop()
    )
    assert.deepEqual([cluster.calls, text.includes('absent')], [[], true], `${line}: ${text}`)
  }
})

test('a token is asked for with its owner, renewers and times, and a refusal is a failure', async () => {
  for (const [action, rest, expected] of [
    [
      'create',
      '--max-life-time-period 5 --owner-principal User:a --renewer-principal User:b',
      [{ owner: 'User:a', renewers: ['User:b'], maxLifetimeMs: 5 }]
    ],
    ['renew', '--hmac YQ== --renew-time-period 6', [Buffer.from('a'), { renewPeriodMs: 6 }]],
    ['expire', '--hmac YQ== --expiry-time-period 7', [Buffer.from('a'), { expiryPeriodMs: 7 }]],
    ['expire', '--hmac Y! --expiry-time-period 7', []],
    ['expire', '--expiry-time-period 7', []]
  ] as const) {
    const [cluster, asked] = [createShop(refusing('token')), [] as unknown[]]
    Reflect.set(cluster.admin, `${action}DelegationToken`, (...args: unknown[]) => {
      asked.push(...args)
      return cluster.call('token', () => {})
    })
    const { isSuccess } = await commands.run(
      `kafka-delegation-tokens --command-config empty --${action} ${rest}`,
      cluster
    )
    assert.deepEqual([isSuccess, asked], [false, expected])
  }
})
