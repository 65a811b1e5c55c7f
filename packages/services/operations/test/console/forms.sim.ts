// What each form of the console changes, when it only asks, and where it stops after a refusal.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DECLARE, deadLetterTopic } from '@odradek/client/internal'
import { submit } from '../support/console.ts'
import {
  APP,
  BILLING_MEMBER,
  denying,
  HANGING,
  JOBS,
  moving,
  OFFLINE,
  parseAcl,
  READ_ACL,
  refusing,
  SECOND_PARTITION,
  SILENT_FETCHES,
  TILL,
  USERS,
  withAcls,
  withHangingTransaction,
  withOffsets,
  withTopics
} from '../support/setups.ts'
import {
  assertChanges,
  assertWholeOrStopped,
  attempt,
  createRecords,
  HOUR_MS,
  type NewRecord,
  type Setup,
  Shop
} from '../support/shop.ts'

const withSettings =
  (settings: Record<string, string>): Setup =>
  (shop) =>
    shop.configure('orders', settings)
const withDefaultRetention =
  (value: number): Setup =>
  ({ admin }) =>
    admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: [{ name: 'log.retention.ms', value }] }])

const ACL_FORM = new URLSearchParams({ ...parseAcl(READ_ACL) })
const SKIP = '/groups/billing/skip topic=orders&partition=0&offset=4'
const SKIPPED_LETTER =
  'record dead-0 k=v4 dlq.original.topic:orders dlq.original.partition:0 dlq.original.offset:4 dlq.original.timestamp:1767218400000 dlq.group.id:billing dlq.error.message:Skipped by hand for the group billing'
/** The first dead letter marks its topic, which is not the change that these tests are about. */
const MARKED_DEAD: Setup = ({ admin }) => admin[DECLARE](deadLetterTopic('dead'), { timeoutMs: 5000 })
const NO_ACL_DELETION = refusing('DeleteAcls')

/** facts.ts has the words of the changes. They are listed in the order in which they happen. */
type Change = [line: string, changes: string[], ...setups: Setup[]]

/** Whichever request of these is refused, they make the whole change or stop. */
const GUARDED_CHANGES: Change[] = [
  [
    '/topics name=+new+&partitions=2&replicas=3&compact=true',
    ['topic new with 2 partitions', 'config new cleanup.policy compact']
  ],
  ['/selected-topics selected=orders&selected=dead&confirmed', ['no topic orders', 'no topic dead']],
  ['/topics/orders/records key=k&value=v&headers=a:+1&partition=0', ['record orders-0 k=v a:1']],
  ['/topics/dead/records/0/0/edit key=k&value=w', ['record orders-0 k=w']],
  [`${SKIP}&deadLetterTopic=dead`, [SKIPPED_LETTER, 'offset billing orders-0 5'], MARKED_DEAD],
  ['/groups/billing/delete', ['no group billing']],
  ['/selected-groups selected=billing&selected=jobs&confirmed', ['no group billing', 'no group jobs'], JOBS],
  ['/transactions/till/abort', ['no open transaction orders-0@10'], TILL, HANGING],
  ['/topics/orders/transactions/0/11/abort', ['no open transaction orders-0@11'], TILL, HANGING],
  ['/reassignments topic=orders&partition=0&brokers=2,3', ['replicas orders-0 2,3']],
  ['/reassignments topic=orders&partition=0&cancel', ['replicas orders-0 2,1'], moving('orders-0', [2, 3])],
  [`/access/acls/remove ${ACL_FORM}`, [`no acl ${READ_ACL}`], USERS],
  ['/access/users name=+cy&password=+x', ['user cy SCRAM-SHA-512 4096']],
  [
    '/access/users/remove name=ann',
    [
      'acl DENY User:odradek-removed-user * ALL TOPIC LITERAL orders',
      `no acl ${READ_ACL}`,
      'no user ann SCRAM-SHA-256',
      'no user ann SCRAM-SHA-512'
    ],
    USERS
  ]
]

for (const [line, changes, ...setups] of GUARDED_CHANGES) {
  test(`makes the whole change, or stops at a refusal: ${line}`, () =>
    assertWholeOrStopped(submit(line), changes, setups))
}

const NARROW_ACL = 'DENY User:ann h DELETE GROUP PREFIXED orders'
const importing = (fields: object) =>
  `/api/topics/orders/import ${JSON.stringify({ lines: '{"key":"k","value":"v","partition":1,"headers":{"a":"1"}}', ...fields })}`

/** `dead-1` has two letters for `orders-1`, of which one was replayed. */
const SECOND_LETTERS: Setup = async (shop) => {
  await shop.admin.createPartitions({ dead: { totalCount: 2, assignments: [[1]] } })
  await shop.cluster.sleep(50)
  const headers = { 'dlq.original.topic': 'orders', 'dlq.original.partition': '1' }
  await shop.send('dead', createRecords(2, { partition: 1, headers }))
  await shop.commit('odradek-console-replay-dead', { 'dead-0': 3, 'dead-1': 1, 'orders-1': 0 })
}
const TWO_MOVES: Setup = async (shop) => {
  await shop.create('pair', [2], [2])
  for (const key of ['pair-0', 'pair-1']) await moving(key, [3])(shop)
}
const BLANK_ANN: Setup = ({ admin }) =>
  admin.alterUserScramCredentials([{ user: ' ann', mechanism: 'SCRAM-SHA-256', upsert: { password: 'x' } }])

/** The forms of one session are sent to the same shop in turn. */
const SESSIONS: Record<string, { setups: Setup[]; forms: Record<string, string[]> }> = {
  topics: {
    setups: [APP, withSettings({ 'segment.ms': '1000' })],
    forms: {
      '/api/topics {"name":"new","partitions":2,"replicas":3,"configs":{"retention.ms":1}}': [
        'topic new with 2 partitions',
        'config new retention.ms 1'
      ],
      '/topics/orders/empty end=&confirmed': [],
      '/topics/orders/empty end=7&confirmed': ['start orders-0 7'],
      '/topics/orders/partitions count=3': ['topic orders with 3 partitions'],
      '/topics/app-changelog/partitions count=3&confirmed': ['topic app-changelog with 3 partitions'],
      '/topics/app-changelog/delete name=app-changelog&confirmed': ['no topic app-changelog'],
      '/topics/orders/settings name=segment.ms&value=2s': ['config orders segment.ms 2000'],
      '/topics/orders/settings name=segment.ms&value=1&default': ['no config orders segment.ms'],
      '/topics/orders/settings name=retention.ms&value=-1&confirmed': ['config orders retention.ms -1'],
      '/api/topics/orders/settings {"name":"retention.ms","value":null}': ['no config orders retention.ms'],
      '/reassignments topic=orders&partition=0&brokers=2&confirmed': ['replicas orders-0 2']
    }
  },
  records: {
    setups: [withTopics('other')],
    forms: {
      '/topics/dead/replay confirmed': [
        'record orders-0 k=a trace:1',
        'record orders-0 null=b trace:1',
        'group odradek-console-replay-dead',
        'offset odradek-console-replay-dead dead-0 3'
      ],
      '/topics/orders/records to=dead&value=v&tombstone': ['record dead-0 null=null'],
      '/topics/orders/records/0/3/copy': ['record orders-0 k=v3'],
      '/topics/orders/records/0/3/copy to=dead': ['record dead-0 k=v3'],
      '/topics/orders/records/0/3/edit key=other&value=w': ['record orders-0 other=w'],
      '/topics/dead/records/0/0/edit key=k&value=w&to=other': ['record other-0 k=w'],
      '/topics/dead/records/0/0/replay': ['record orders-0 k=a trace:1']
    }
  },
  'groups of each type': {
    setups: [JOBS, APP, TILL],
    forms: {
      [SKIP]: ['offset billing orders-0 5'],
      '/groups/billing/reset topic=orders&to=start': ['offset billing orders-0 2'],
      '/groups/jobs/reset topic=orders&to=7': ['offset jobs orders-0 7'],
      '/groups/app/reset topic=orders&to=7': ['offset app orders-0 7'],
      '/groups/new/reset topic=orders&to=7': ['group new', 'offset new orders-0 7'],
      'DELETE /api/transactions/till': ['no open transaction orders-0@10']
    }
  },
  access: {
    setups: [
      USERS,
      BLANK_ANN,
      withAcls(
        NARROW_ACL,
        'ALLOW User:ANONYMOUS * ALL CLUSTER LITERAL kafka-cluster',
        'ALLOW User:ANONYMOUS * ALL GROUP LITERAL *'
      )
    ],
    forms: {
      '/access/acls principal=+User:cy&resourceType=CLUSTER&permission=DENY&host=10.0.0.1&operation=ALTER': [
        'acl DENY User:cy 10.0.0.1 ALTER CLUSTER LITERAL kafka-cluster'
      ],
      '/access/acls/preset preset=consumer&principal=User:cy&TOPIC=a&GROUP=*&patternType=PREFIXED': [
        'READ TOPIC PREFIXED a',
        'DESCRIBE TOPIC PREFIXED a',
        'READ GROUP LITERAL *'
      ].map((rest) => `acl ALLOW User:cy * ${rest}`),
      '/access/acls/preset preset=queue-producer&principal=User:cy&QUEUE=a,+b': ['a', 'b'].flatMap((queue) =>
        ['WRITE', 'DESCRIBE_CONFIGS'].map((operation) => `acl ALLOW User:cy * ${operation} TOPIC LITERAL ${queue}.jobs`)
      ),
      [`DELETE /api/acls ${JSON.stringify(parseAcl(NARROW_ACL))}`]: [`no acl ${NARROW_ACL}`],
      '/access/users/remove name=+ann': ['no user  ann SCRAM-SHA-256'],
      '/access/quotas entity=user=*&name=producer_byte_rate&value=5': ['quota user=<default> producer_byte_rate 5'],
      '/access/quotas entity=user=ann&name=producer_byte_rate': ['no quota user=ann producer_byte_rate'],
      '/access/quotas entity=user=CN=a,O=b,client-id=*&name=producer_byte_rate&value=5': [
        'quota client-id=<default>,user=CN=a,O=b producer_byte_rate 5'
      ]
    }
  },
  'topics with two partitions': {
    setups: [SECOND_PARTITION, SECOND_LETTERS],
    forms: {
      '/topics/dead/replay confirmed': ['record orders-1 null=v1', 'offset odradek-console-replay-dead dead-1 2'],
      '/groups/billing/skip topic=orders&partition=1&offset=1': ['offset billing orders-1 2'],
      '/api/groups/billing/reset {"topic":"orders","to":"end","partition":1}': ['offset billing orders-1 4'],
      '/groups/billing/reset topic=orders&to=end&partition=0': ['offset billing orders-0 10'],
      '/api/topics/orders/records/1/2/copy {}': ['record orders-1 null=v2'],
      '/api/topics/orders/records/0/2/copy {"to":"dead"}': ['record dead-0 k=v2'],
      [importing({})]: ['record orders-1 k=v a:1'],
      [importing({ keepsPartitions: false, lines: '{"key":"k","value":"v","partition":9}' })]: ['record orders-0 k=v'],
      '/topics/orders/empty end=6&confirmed': ['start orders-0 6'],
      '/topics/orders/empty end=7&end=2&confirmed': ['start orders-0 7', 'start orders-1 2'],
      'DELETE /api/topics/orders/records': ['start orders-0 11', 'start orders-1 6']
    }
  },
  'moves of two partitions': {
    setups: [TWO_MOVES],
    forms: { '/reassignments topic=pair&partition=1&cancel': ['replicas pair-1 2'] }
  },
  'transactions in two partitions': {
    setups: [SECOND_PARTITION, HANGING, withHangingTransaction(1)],
    forms: { 'DELETE /api/topics/orders/transactions/1/3': ['no open transaction orders-1@3'] }
  }
}

/** The requests that change something. */
const WRITES = /^(Alter|Create|Delete|Incremental|OffsetCommit|Produce|WriteTxnMarkers)/

for (const [name, { setups, forms }] of Object.entries(SESSIONS)) {
  test(`each form reports a refusal, and otherwise changes only what it names: ${name}`, async () => {
    const shop = await Shop.open(setups)

    for (const [line, changes] of Object.entries(forms)) {
      if (changes.length > 0 && !line.includes('/api/transactions')) {
        const refused = await shop.watch(submit(line), WRITES)
        assertChanges({ ...refused, text: `${line}\n${refused.text}` }, [])
        assert.match(refused.text, /^4.*(policy|failed)/is, line)
      }

      const outcome = await shop.watch(submit(line))
      assertChanges({ ...outcome, text: `${line}\n${outcome.text}` }, changes)
      assert.ok(outcome.isSuccess, `${line}\n${outcome.text}`)
    }
  })
}

const SETTING = '/topics/orders/settings name='
const LOSS = 'GET /api/topics/orders/loss?name='
const UNCHANGED: [line: string, response: RegExp, ...setups: Setup[]][] = [
  ['/topics/orders/delete name=dead&confirmed', /^400/],
  ['/topics/app-changelog/delete name=app-changelog', /^200.*state store/s, APP],
  ['/topics/app-changelog/partitions count=2', /^200.*state store/s, APP],
  ['/topics/orders/partitions count=0', /^400/],
  ['/topics/orders/empty', /^200.*8 records would/s],
  ['/topics/orders/empty', /^503/, OFFLINE],
  ['/selected-topics confirmed', /^400/],
  ['/selected-topics selected=orders&selected=dead', /^200.*with 11 records/s],
  ['/selected-topics selected=orders&selected=dead', /^200.*unknown number/s, OFFLINE],
  ['/selected-groups confirmed', /^400/],
  ['/selected-groups selected=billing', /^200/],
  [`${SETTING}retention.ms&value=1h`, /up to 4 records/],
  [`${SETTING}retention.ms&value=9h`, /unknown number/, OFFLINE],
  [`${SETTING}retention.bytes&value=1`, /up to 8 records/],
  [`${SETTING}retention.bytes&value=9000`, /up to 8 records/, refusing('DescribeLogDirs')],
  [`${SETTING}cleanup.policy&value=compact`, /among 8 records/],
  [
    `${SETTING}cleanup.policy&default`,
    /up to 4 records/,
    withSettings({ 'cleanup.policy': 'compact', 'retention.ms': String(HOUR_MS) })
  ],
  [`${SETTING}min.insync.replicas&value=3`, /has only 2 replicas, so.*Save anyway/s],
  [`${LOSS}min.insync.replicas&value=3`, /"warning":"The topic orders has only 2 replicas, so/],
  [`${LOSS}remote.storage.enable&value=false`, /"deleted":0/, OFFLINE],
  [
    `${LOSS}retention.ms&value=-1`,
    /"deleted":0,"compacted":0/,
    withSettings({ 'retention.ms': String(HOUR_MS), 'cleanup.policy': 'compact,delete' })
  ],
  [`${LOSS}retention.ms`, /"deleted":4/, withSettings({ 'retention.ms': '-1' }), withDefaultRetention(HOUR_MS)],
  [`${LOSS}retention.ms`, /"deleted":0/, withSettings({ 'retention.ms': '-1' }), withDefaultRetention(3 * HOUR_MS)],
  ['GET /api/topics/__consumer_offsets/loss?name=retention.ms', /^403/],
  ['/topics/dead/replay', /2 dead letters would return to orders.*1 other record/s],
  ['/topics/orders/records headers=nameless', /^400/],
  ['/topics/orders/records/0/1/copy', /^404/],
  ['/topics/orders/records/0/3/copy', /^504/, SILENT_FETCHES],
  ['GET /topics/orders/records?search=key=>+1', /^400.*name="search"/s],
  ['GET /topics/orders/records', /^504/, SILENT_FETCHES],
  [SKIP, /^409/, BILLING_MEMBER],
  ['/groups/billing/skip topic=orders&partition=0&offset=10', /^409/, TILL, withOffsets('billing', { 'orders-0': 10 })],
  [SKIP.replace('billing', 'other'), /^409/, withOffsets('other', { 'dead-0': 4 })],
  ['/groups/billing/skip topic=orders&partition=0', /^400/],
  ['/groups/billing/skip topic=orders&offset=4', /^400/],
  [
    'GET /groups/billing/reset?topic=orders&to=end&partition=0',
    /skip 6 records and read 0.*name="planned" value="0:10"/s
  ],
  ['GET /groups/billing', /lag is unknown/, OFFLINE],
  ['GET /groups/billing', /beyond the end/, withOffsets('billing', { 'orders-0': 11 })],
  ['GET /groups/billing', /1 record behind/, withOffsets('billing', { 'orders-0': 9 }), SILENT_FETCHES],
  [
    'GET /groups/billing/checkup',
    /^200.*without a running consumer/s,
    denying('DESCRIBE', 'TOPIC', '__consumer_offsets')
  ],
  ['GET /api/groups/none/checkup', /^404/],
  ['/transactions/none/abort', /^404/],
  ['/topics/orders/transactions/0/10/abort', /^409/, TILL],
  [`${SKIP}&deadLetterTopic=dead`, /^400/, MARKED_DEAD, refusing('Produce')],
  [`${SKIP}&deadLetterTopic=new`, /^400/, refusing('CreateTopics')],
  ['GET /api/topics/orders/records?after=0:x', /^400/],
  ['GET /api/topics/orders/records?partition=1', /^404/],
  ['/topics/orders/transactions/0/6/abort', /^404/],
  ['/reassignments topic=orders&partition=0&brokers=3', /has 2 replicas, on 2, 1, and would have 1, on 3/],
  ['/reassignments topic=orders&partition=&brokers=3,1', /^400/],
  ['GET /nodes/replicas?topic=orders&factor=3', /Nothing has changed yet/],
  ['/nodes/replicas topic=orders&factor=3&throttle=0', /^400/],
  ['/nodes/remove', /^400/],
  ['/nodes/remove node=3&successor=9', /^404/],
  ['GET /nodes/may-stop?node=1', /should not stop/],
  ['GET /nodes/task', /^303/],
  ['/access/acls/preset preset=other', /^400/],
  ['/access/acls/preset preset=consumer&principal=User:cy&TOPIC=a', /^400/],
  [`/access/acls/remove ${ACL_FORM}`, /^400.*POLICY_VIOLATION/s, USERS, NO_ACL_DELETION],
  [`DELETE /api/acls ${JSON.stringify(parseAcl(READ_ACL))}`, /^400.*POLICY_VIOLATION/, USERS, NO_ACL_DELETION],
  ['GET /access', /^200.*no authorizer/s, refusing('DescribeAcls', 'SECURITY_DISABLED')],
  ['GET /access', /^200.*too old/s, refusing('DescribeUserScramCredentials', 'UNSUPPORTED_VERSION')],
  ['GET /access', /^200.*configured policy/s, refusing('DescribeClientQuotas')],
  ['/new-schema subject=s&confirmed', /^404/],
  ['/connectors/c/delete', /^404/],
  ['/api/topics {"name":1}', /^400/],
  ['/api/topics {"name":"new","configs":[]}', /^400/],
  ['/api/topics {"name":"new","configs":{"a":null}}', /^400/],
  ['/api/topics {"name":"orders"}', /^409/],
  ['/api/topics/orders/settings {"name":1,"value":"1"}', /^400/],
  ['GET /api/topics/orders/export?format=pdf', /^400/],
  ['GET /api/topics/none/export', /^404/],
  ['GET /api/topics/none/live', /^404/],
  ['GET /api/topics?sort=constructor', /^400/],
  ['GET /api/topics/%zz', /^400/],
  ['GET /topics/orders/delete', /^405/],
  ['GET /api/history?group=billing', /^403/, refusing('ConsumerGroupDescribe', 'GROUP_AUTHORIZATION_FAILED')],
  ['GET /api/history?topic=orders', /^403/, refusing('DescribeTopicPartitions', 'TOPIC_AUTHORIZATION_FAILED')],
  ['GET /api/history?topic=orders&kind=lag', /^400/],
  ['GET /api/history?topic=orders&group=billing', /^400/],
  ['GET /api/history', /^404/, refusing('DescribeConfigs', 'CLUSTER_AUTHORIZATION_FAILED')],
  ['GET /api/groups', /^504/, refusing('ListGroups', 'REQUEST_TIMED_OUT')]
]

for (const [line, response, ...setups] of UNCHANGED) {
  test(`changes nothing, and responds ${response}: ${line}`, async () => {
    const outcome = await attempt(submit(line), setups)
    assert.match(outcome.text, response)
    assertChanges(outcome, [])
  })
}

test('a record has no form to edit it if a form would change its bytes', async () => {
  const plain = { key: 'k', value: 'v' }
  const others: Partial<NewRecord>[] = [
    { key: 'a\nb' },
    { value: Buffer.of(255) },
    { value: 'x'.repeat(300_000) },
    { headers: { a: '1\n2' } },
    { headers: { 'a:': '1' } }
  ]
  const records = [plain, ...others.map((fields) => ({ ...plain, ...fields }))]
  const shop = await Shop.open([withTopics('odd'), (own) => own.send('odd', records)])

  for (const offset of records.keys()) {
    const { text } = await shop.run(() => submit(`GET /topics/odd/records/0/${offset}`)(shop))
    assert.equal(text.includes('Change it first'), offset === 0, `offset ${offset}`)
  }
})

test('an import fails if only one of its records is refused', async () => {
  const compacted = withSettings({ 'cleanup.policy': 'compact' })
  const lines = '{"key":"k","value":"a","partition":0}\n{"value":"keyless","partition":1}'

  const outcome = await attempt(submit(importing({ lines })), [SECOND_PARTITION, compacted])
  assertChanges(outcome, ['record orders-0 k=a'])
  assert.match(outcome.text, /^400.*1 of 2 records/)
})

test('the plan of a task hands its fields to the form that runs it, and the task gets them all', async () => {
  const fields = 'topic=orders&factor=3&minIsr=2'
  const { text } = await attempt(submit(`GET /nodes/replicas?${fields}`))
  for (const [name, value] of new URLSearchParams(fields)) assert.ok(text.includes(`name="${name}" value="${value}"`))

  const outcome = await attempt(submit(`/nodes/replicas ${fields}&throttle=9000000`))
  assertChanges(outcome, ['replicas orders-0 2,1,3', 'config orders min.insync.replicas 2'])
})
