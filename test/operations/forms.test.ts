// What each form of the console changes, when it only asks, and where it stops after a refusal.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Console } from '@odradek/console'
import { aclFields } from './fake/admin.ts'
import { assertWholeOrStopped, type FakeCluster, records, type Tolerance } from './fake/cluster.ts'
import { createShop, READ_ACL, refusing, type Setup, withMember, withOrders } from './fake/shop.ts'

/** A line is `[METHOD] PATH [BODY]`. */
async function submit(line: string, setup?: Setup, refusedAt = -1) {
  const cluster = Object.assign(createShop(setup), { refusedAt, lagMs: 100 })
  const [method, url, body = ''] = line.replace(/^\//, 'POST /').split(' ')
  const headers = { host: 'localhost', 'content-type': 'application/json' }
  const { signal } = new AbortController()
  const response = await cluster.run(new Console(cluster).answer({ method, url, body, headers, signal }))
  return {
    cluster,
    isSuccess: response.status < 400,
    text: `${response.status} ${String(response.body).replace(/.*<main/s, '')}`
  }
}

function withRegistry(cluster: FakeCluster, more = {}): void {
  const change =
    (name: string) =>
    (...args: unknown[]) =>
      cluster.call(name, () =>
        cluster.write([name, ...args.map((one) => (typeof one === 'object' ? JSON.stringify(one) : one))].join(' '))
      )
  const registry = {
    ...Object.fromEntries(
      ['register', 'deleteSubject', 'deleteVersion', 'setCompatibilityLevel'].map((name) => [name, change(name)])
    ),
    versions: () => cluster.call('versions', () => [1, 2]),
    lookup: () => cluster.call('lookup', () => ({ version: 3 })),
    getVersion: () => Promise.reject({ status: 404 }),
    compatibilityLevel: async () => 'FULL',
    checkCompatibility: async (_subject: string, _draft: object, { version = '' } = {}) => ({
      isCompatible: version !== 'all',
      messages: []
    }),
    ...more
  }
  Object.assign(cluster.clients, { schemaRegistry: async () => registry })
}
const registryRefuses =
  (method: string, status: number): Setup =>
  (cluster) =>
    withRegistry(cluster, { [method]: () => Promise.reject({ status }) })

/** A worker with the connector `c`, which finds an error in the setting `bad`. */
function withWorker(cluster: FakeCluster): void {
  const config = { name: 'c', 'db.password': 'hush', blank: '' }
  const request = ({ method, url, body = '' }: Record<string, string>) =>
    cluster.call('request', () => {
      if (method !== 'GET' && !url.endsWith('/validate'))
        cluster.write(`${method} ${url.replace('http://worker.test', '')} ${body}`.trim())
      const configs = body.includes('bad') ? [{ value: { name: 'bad', errors: ['wrong beside hush'] } }] : []
      return { status: 200, body: JSON.stringify({ name: 'c', config, connector: {}, tasks: [], configs }) }
    })
  Object.assign(cluster.clients, { connectUrl: 'http://worker.test' })
  Object.assign(cluster.clients.world.network, { request })
}

/** The last record of `orders` has a key and a value with schema 1; new values get schema 2. */
function withSchemas(cluster: FakeCluster): void {
  cluster.find('orders-0').records[9] = { key: '\0\0\0\0\x017', value: '\0\0\0\0\x018' }
  Object.assign(cluster.clients, {
    decoder: async (bytes: Buffer) => ({ format: 'Avro, schema 1', text: String(bytes.subarray(5)) }),
    findEncoder: (subject: string) =>
      cluster.call('findEncoder', () =>
        subject === 'orders-value' ? (text: string) => `schema2(${JSON.parse(text)})` : undefined
      )
  })
}

const withSettings =
  (own: Record<string, string>, inherited?: Record<string, string>): Setup =>
  ({ configs }) =>
    Object.assign(
      configs,
      { 'TOPIC:orders': own },
      inherited && { static: { 'cleanup.policy': 'delete', ...inherited } }
    )

const ACL_FORM = new URLSearchParams(aclFields(READ_ACL))
const SKIP = '/groups/billing/skip topic=orders&partition=0&offset=4'
const SHOWN = { optional: 'describeTopics' }
const TOPIC_VIEW = 'listOffsets describeConfigs describeLogDirs'
const GROUP_TYPE = { optional: 'describeGroups listGroupOffsets' }

const CHANGES: [line: string, writes: string[], more?: Tolerance & { setup?: Setup }][] = [
  ['/topics name=+new+&partitions=2&replicas=3&compact=true', ['create new 2 3 cleanup.policy=compact'], SHOWN],
  ['/api/topics {"name":"new","partitions":2,"replicas":3,"configs":{"a":1}}', ['create new 2 3 a=1'], SHOWN],
  ['/topics/orders/partitions count=3', ['grow orders 3'], { optional: `${TOPIC_VIEW} describeTopics` }],
  ['/topics/app-changelog/partitions count=3&confirmed', ['grow app-changelog 3'], SHOWN],
  ['/topics/app-changelog/delete name=app-changelog&confirmed', ['delete app-changelog'], SHOWN],
  ['/selected-topics selected=orders&selected=dead&confirmed', ['delete orders', 'delete dead'], SHOWN],
  ['/topics/orders/empty end=7&confirmed', ['truncate orders-0 7'], { optional: TOPIC_VIEW }],
  ['/topics/orders/empty end=&confirmed', ['truncate orders-0 0'], { optional: TOPIC_VIEW }],
  [
    '/topics/orders/settings name=segment.ms&value=2s',
    ['TOPIC:orders segment.ms=2000'],
    { optional: 'describeConfigs', setup: withSettings({ 'segment.ms': '1' }) }
  ],
  [
    '/topics/orders/settings name=retention.ms&value=-1&confirmed',
    ['TOPIC:orders retention.ms=-1'],
    { optional: 'describeConfigs' }
  ],
  [
    '/topics/orders/settings name=segment.ms&value=1&default',
    ['TOPIC:orders -segment.ms'],
    { optional: 'describeConfigs', setup: withSettings({ 'segment.ms': '1' }) }
  ],
  ['/topics/orders/records key=k&value=v&headers=a:+1&partition=0', ['send orders-0 k=v a:1']],
  ['/topics/orders/records to=dead&value=v&tombstone', ['send dead-* null=null']],
  ['/topics/orders/records/0/3/copy', ['send orders-0 k=v3']],
  ['/topics/orders/records/0/3/copy to=dead', ['send dead-* k=v3']],
  ['/topics/orders/records/0/3/edit key=other&value=w', ['send orders-* other=w']],
  ['/topics/dead/records/0/0/edit key=k&value=w', ['send orders-0 k=w']],
  ['/topics/dead/records/0/0/edit key=k&value=w&to=app-output', ['send app-output-* k=w']],
  ['/topics/dead/records/0/0/replay', ['send orders-0 k=a trace:1']],
  ['/topics/orders/records/0/9/edit key=7&value=9', ['send orders-0 \0\0\0\0\x017=schema2(9)'], { setup: withSchemas }],
  [
    '/topics/orders/records/0/9/edit key=7&tombstone&to=dead',
    ['send dead-* \0\0\0\0\x017=null'],
    { setup: withSchemas }
  ],
  ['/topics/orders/records/0/9/edit key=7&value=9&plain', ['send orders-0 7=9'], { setup: withSchemas }],
  [
    '/topics/orders/records key=k&value=9&headers=__value_schema_id:1%0A__key_schema_id:1',
    ['send orders-* k=schema2(9) __key_schema_id:1'],
    { setup: withSchemas }
  ],
  [
    '/topics/dead/replay confirmed',
    ['send orders-0 k=a trace:1', 'send orders-0 null=b trace:1', 'commit odradek-console-replay-dead dead-0 3'],
    { cleanUp: /^commit/ }
  ],
  ['/groups/billing/reset topic=orders&to=start', ['commit billing orders-0 2'], GROUP_TYPE],
  [
    '/groups/billing/reset topic=orders&to=end&partition=0',
    ['commit billing orders-0 10'],
    { ...GROUP_TYPE, setup: (cluster) => cluster.add('orders') }
  ],
  [SKIP, ['commit billing orders-0 5'], GROUP_TYPE],
  ['/groups/billing/delete', ['delete group billing']],
  ['/selected-groups selected=billing&selected=jobs&confirmed', ['delete group billing', 'delete group jobs']],
  ['/transactions/till/abort', ['fence till']],
  ['DELETE /api/transactions/till', ['fence till']],
  ['/topics/orders/transactions/0/8/abort', ['abort orders,0,8,1,3']],
  ['/reassignments topic=orders&partition=0&brokers=3,1', ['move orders-0 3,1']],
  ['/reassignments topic=orders&partition=0&brokers=3&confirmed', ['move orders-0 3']],
  ['/reassignments topic=orders&partition=0&cancel', ['cancel orders-0']],
  [
    '/access/acls principal=+User:cy&resourceType=CLUSTER&permission=DENY&host=h&operation=ALTER',
    ['DENY User:cy h ALTER CLUSTER LITERAL kafka-cluster'],
    { optional: 'describeAcls' }
  ],
  [
    '/access/acls/preset preset=consumer&principal=User:cy&TOPIC=a&GROUP=*&patternType=PREFIXED',
    ['READ TOPIC PREFIXED a', 'DESCRIBE TOPIC PREFIXED a', 'READ GROUP LITERAL *'].map(
      (rest) => `ALLOW User:cy * ${rest}`
    ),
    { optional: 'describeAcls', cleanUp: /ALLOW/ }
  ],
  [`/access/acls/remove ${ACL_FORM}`, [`delete ${READ_ACL}`], { optional: 'describeAcls' }],
  ['/access/users name=+cy&password=+x', ['cy SCRAM-SHA-256  x', 'cy SCRAM-SHA-512  x'], { optional: 'describeUsers' }],
  [
    '/access/users/remove name=ann',
    ['ann SCRAM-SHA-256 deleted', 'ann SCRAM-SHA-512 deleted'],
    { optional: 'describeUsers' }
  ],
  [
    '/access/users/remove name=+ann',
    [' ann SCRAM-SHA-256 deleted'],
    { optional: 'describeUsers', setup: ({ users }) => users.set(' ann', new Set(['SCRAM-SHA-256'])) }
  ],
  [
    '/access/quotas entity=user=*&name=producer_byte_rate&value=5',
    ['quota user=null producer_byte_rate=5'],
    { optional: 'describeQuotas' }
  ],
  [
    '/access/quotas entity=user=ann&name=producer_byte_rate',
    ['quota user=ann producer_byte_rate=null'],
    { optional: 'describeQuotas' }
  ],
  [
    '/new-schema subject=s&schemaType=JSON&schema=x&references=n=t:2&confirmed',
    ['register s {"schemaType":"JSON","schema":"x","references":[{"name":"n","subject":"t","version":2}]}'],
    { setup: withRegistry }
  ],
  ['/schemas/s/delete confirmed', ['deleteSubject s'], { setup: withRegistry }],
  ['/schemas/s/delete version=2&confirmed', ['deleteVersion s 2'], { setup: withRegistry }],
  ['/schemas/s/level level=NONE', ['setCompatibilityLevel s {"level":"NONE"}'], { setup: withRegistry }],
  [
    '/connectors name=c&unset=&further+settings=a=1',
    ['POST /connectors {"name":"c","config":{"name":"c","a":"1"}}'],
    { setup: withWorker }
  ],
  [
    '/connectors/c name=c&db.password=(unchanged)&blank=',
    ['PUT /connectors/c/config {"name":"c","db.password":"hush","blank":""}'],
    { setup: withWorker }
  ],
  [
    '/connectors/c name=c&db.password=new',
    ['PUT /connectors/c/config {"name":"c","db.password":"new"}'],
    { setup: withWorker }
  ],
  ['/connectors/c/delete', ['DELETE /connectors/c'], { setup: withWorker }],
  ['/connectors/c/restart', ['POST /connectors/c/restart?includeTasks=true'], { setup: withWorker }],
  ['/connectors/c%3Fd/delete', ['DELETE /connectors/c%3Fd'], { setup: withWorker }],
  ['/connectors/c/pause', ['PUT /connectors/c/pause'], { setup: withWorker }]
]

for (const [line, writes, more] of CHANGES)
  test(`the next page shows the whole change, or a refusal stops it: ${line}`, () =>
    assertWholeOrStopped((refusedAt) => submit(line, more?.setup, refusedAt), writes, more))

const SETTING = '/topics/orders/settings name='
const LOSS = 'GET /api/topics/orders/loss?name='
const OFFLINE = withOrders({ leader: undefined })
const UNCHANGED: [line: string, response: RegExp, setup?: Setup][] = [
  ['/topics/orders/delete name=dead&confirmed', /^400/],
  ['/topics/app-changelog/delete name=app-changelog', /^200.*state store/s],
  ['/topics/app-changelog/partitions count=2', /^200.*state store/s],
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
  [`${SETTING}retention.bytes&value=600`, /up to 2 records/],
  [`${SETTING}retention.bytes&value=9000`, /up to 8 records/, refusing('describeLogDirs')],
  [`${SETTING}cleanup.policy&value=compact`, /among 8 records/],
  [
    `${SETTING}cleanup.policy&default`,
    /up to 4 records/,
    withSettings({ 'cleanup.policy': 'compact', 'retention.ms': '9' })
  ],
  [
    `${SETTING}remote.storage.enable&default`,
    /unknown number/,
    (cluster) => [OFFLINE(cluster), withSettings({ 'remote.storage.enable': 'TRUE' })(cluster)]
  ],
  [`${LOSS}remote.storage.enable&value=false`, /"deleted":0/, OFFLINE],
  [
    `${LOSS}retention.ms&value=-1`,
    /"deleted":0,"compacted":0/,
    withSettings({ 'retention.ms': '9', 'cleanup.policy': 'compact,delete' })
  ],
  ...(
    [
      ['hours', '1', 4],
      ['hours', '3', 0],
      ['minutes', '60', 4],
      ['minutes', '180', 0]
    ] as const
  ).map(([unit, value, deleted]): [string, RegExp, Setup] => [
    `${LOSS}retention.ms`,
    new RegExp(`"deleted":${deleted}`),
    withSettings({ 'retention.ms': '-1' }, { 'retention.bytes': '-1', [`log.retention.${unit}`]: value })
  ]),
  ['GET /api/topics/__consumer_offsets/loss?name=retention.ms', /^403/],
  ['/topics/dead/replay', /2 dead letters would return to orders.*1 other record/s],
  ['/topics/orders/records headers=nameless', /^400/],
  ['/topics/orders/records value={', /^400.*cannot be written by the schema/s, withSchemas],
  ['/topics/orders/records/0/9/edit key=7&value=9&to=dead', /^400.*no subject dead-value/s, withSchemas],
  ['/topics/orders/records/0/1/copy', /^404/],
  ['/topics/orders/records/0/3/copy', /^504/, refusing('fetch orders-0')],
  ['GET /topics/orders/records?search=key=>+1', /^400.*name="search"/s],
  ['GET /topics/orders/records', /^504/, refusing('fetch orders-0')],
  [SKIP, /^409/, withMember('billing')],
  [SKIP, /^409/, withOrders({ stable: 4 })],
  [SKIP, /^409/, (cluster) => cluster.group('billing', { 'dead-0': 4 })],
  ['/groups/billing/skip topic=orders&partition=0', /^400/],
  ['/groups/billing/skip topic=orders&offset=4', /^400/],
  ['GET /groups/billing/reset?topic=orders&to=end&partition=0', /skip 6 records and read 0.*name="to" value="10"/s],
  ['GET /groups/billing', /lag is unknown/, OFFLINE],
  ['GET /groups/billing', /beyond the end/, (cluster) => cluster.group('billing', { 'orders-0': 11 })],
  [
    'GET /groups/billing',
    /1 record behind/,
    (cluster) => [cluster.group('billing', { 'orders-0': 9 }), refusing('poll')(cluster)]
  ],
  ['GET /groups/billing/checkup', /^200.*without a running consumer/s, refusing('partitionsFor')],
  ['GET /api/groups/none/checkup', /^404/],
  ['/transactions/none/abort', /^404/],
  ['/topics/orders/transactions/0/7/abort', /^409/],
  [
    '/topics/orders/transactions/0/7/abort',
    /^409/,
    ({ transactions: [till] }) =>
      Object.assign(till, { topicPartitions: ['dead', 'orders'].map((topic) => ({ topic, partition: 0 })) })
  ],
  [`${SKIP}&deadLetterTopic=dead`, /^400/, refusing('send')],
  [`${SKIP}&deadLetterTopic=new`, /^400/, refusing('createTopics')],
  ['GET /api/topics/orders/records?after=0:x', /^400/],
  ['GET /api/topics/orders/records?partition=1', /^404/],
  ['/topics/orders/transactions/0/6/abort', /^404/],
  ['/reassignments topic=orders&partition=0&brokers=3', /has 2 replicas, on 1, 2, and would have 1, on 3/],
  ['/reassignments topic=orders&partition=&brokers=3,1', /^400/],
  ['GET /nodes/replicas?topic=orders&factor=3', /Nothing has changed yet/],
  ['/nodes/replicas topic=orders&factor=3&throttle=0', /^400/],
  ['/nodes/remove', /^400/],
  ['/nodes/remove node=3&successor=9', /^404/],
  ['GET /nodes/may-stop?node=1', /should not stop/],
  ['GET /nodes/task', /^303/],
  ['/access/acls/preset preset=other', /^400/],
  ['/access/acls/preset preset=consumer&principal=User:cy&TOPIC=a', /^400/],
  [`/access/acls/remove ${ACL_FORM}`, /^400.*POLICY_VIOLATION/s, refusing('deleteAcls match')],
  [`DELETE /api/acls ${JSON.stringify(aclFields(READ_ACL))}`, /^400.*POLICY_VIOLATION/, refusing('deleteAcls match')],
  ['GET /access', /^200.*no authorizer/s, refusing('describeAcls', 'SECURITY_DISABLED')],
  ['GET /access', /^200.*too old/s, refusing('describeUsers', 'UNSUPPORTED_VERSION')],
  ['GET /access', /^200.*POLICY_VIOLATION/s, refusing('describeQuotas')],
  ['/new-schema subject=s', /^200.*not compatible/s, withRegistry],
  ['/new-schema subject=s', /^403/, registryRefuses('getVersion', 403)],
  ['/new-schema subject=s&confirmed', /^200.*not compatible/s, registryRefuses('register', 409)],
  ['/new-schema subject=s&confirmed', /^403/, registryRefuses('register', 401)],
  [
    '/new-schema subject=s&confirmed',
    /^403/,
    (cluster) => [withRegistry(cluster), Object.assign(cluster.clients, { isRegistryShared: true })]
  ],
  ['/new-schema subject=s&confirmed', /^404/],
  ['/new-schema subject=s&references=x&confirmed', /^400/, withRegistry],
  ['/new-schema confirmed', /^400/, withRegistry],
  ['/schemas/s/delete', /^200/, withRegistry],
  ['/schemas/s/delete confirmed', /^404/, registryRefuses('versions', 404)],
  [
    'GET /schemas',
    /^200/,
    (cluster) => [
      withRegistry(cluster, { subjects: async () => ['gone'] }),
      Object.assign(cluster.clients, { isRegistryShared: true })
    ]
  ],
  ['/connectors/c name=c&db.password=(unchanged)&bad=1', /^(?!.*hush).*Nothing was saved/s, withWorker],
  ['/connectors a=1', /^400/, withWorker],
  ['/connectors name=c&further+settings=a', /^400/, withWorker],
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
  ['GET /api/history?group=billing', /^403/, refusing('describeGroups', 'GROUP_AUTHORIZATION_FAILED')],
  ['GET /api/history?topic=orders', /^403/, refusing('describeTopics', 'TOPIC_AUTHORIZATION_FAILED')],
  ['GET /api/history?topic=orders&kind=lag', /^400/],
  ['GET /api/history?topic=orders&group=billing', /^400/],
  ['GET /api/history', /^404/],
  ['GET /api/groups', /^504/, refusing('listGroups', 'REQUEST_TIMED_OUT')],
  ['GET /api/groups', /^503/, refusing('listGroups', 'COORDINATOR_NOT_AVAILABLE')],
  ['GET /api/groups', /^500/, ({ admin }) => Object.assign(admin, { listGroups: undefined })]
]

for (const [line, response, setup] of UNCHANGED)
  test(`changes nothing, and responds ${response}: ${line}`, async () => {
    const { cluster, text } = await submit(line, setup)
    assert.match(text, response)
    assert.deepEqual([cluster.writes, cluster.consumers.size, cluster.clients.task.state], [[], 0, undefined])
  })

test('a reset uses the request for the type of its group', async () => {
  for (const group of ['jobs', 'app', 'new'])
    assert.deepEqual((await submit(`/groups/${group}/reset topic=orders&to=7`)).cluster.writes, [
      `commit ${group} orders-0 7`
    ])
})

test('a record has no form to edit it if a form would change its bytes', async () => {
  const changes = [
    {},
    { key: 'a\nb' },
    { value: Buffer.of(255) },
    { value: 'x'.repeat(300_000) },
    { headers: { a: '1\n2' } },
    { headers: { 'a:': '1' } }
  ]
  for (const [at, change] of changes.entries()) {
    const { text } = await submit('GET /topics/dead/records/0/0', (cluster) =>
      Object.assign(cluster.find('dead-0').records[0] ?? {}, change)
    )
    assert.equal(text.includes('Change it first'), at === 0, `change ${at}`)
  }
})

/**
 * `orders-1` has the offsets 0 to 2, with billing and a transaction at 1. `dead-1` has two letters for it, of which one
 * was replayed.
 */
function withSecondPartitions(cluster: FakeCluster): void {
  const producers = [{ producerId: 7, producerEpoch: 2, coordinatorEpoch: 4, currentTransactionStartOffset: 1 }]
  cluster.add('orders', [2, 1], { records: records(3), producers })
  cluster.add('dead', [1], {
    records: records(2, { headers: { 'dlq.original.topic': 'orders', 'dlq.original.partition': '1' } })
  })
  cluster.group('billing', { 'orders-0': 4, 'orders-1': 1 })
  cluster.group('odradek-console-replay-dead', { 'dead-0': 3, 'dead-1': 1, 'orders-1': 0 })
  cluster.acls.push(aclFields(NARROW_ACL))
}

const NARROW_ACL = 'DENY User:ann h DELETE GROUP PREFIXED orders'
const importing = (more: object) =>
  `/api/topics/orders/import ${JSON.stringify({ lines: '{"key":"k","value":"v","partition":1,"headers":{"a":"1"}}', ...more })}`

for (const [line, writes] of Object.entries({
  '/topics/orders/empty end=7&end=2&confirmed': ['truncate orders-0 7', 'truncate orders-1 2'],
  '/topics/orders/empty end=7&confirmed': ['truncate orders-0 7'],
  'DELETE /api/topics/orders/records': ['truncate orders-0 10', 'truncate orders-1 3'],
  '/api/groups/billing/reset {"topic":"orders","to":"end","partition":1}': ['commit billing orders-1 3'],
  '/groups/billing/skip topic=orders&partition=1&offset=1&deadLetterTopic=dead': [
    'send dead-* null=v1 dlq.original.topic:orders dlq.original.partition:1 dlq.original.offset:1 dlq.error.message:Skipped by hand for the group billing',
    'commit billing orders-1 2'
  ],
  '/topics/dead/replay confirmed': ['send orders-1 null=v1', 'commit odradek-console-replay-dead dead-1 2'],
  '/api/topics/orders/records/1/2/copy {}': ['send orders-1 null=v2'],
  '/api/topics/orders/records/1/2/copy {"to":"dead"}': ['send dead-* null=v2'],
  [importing({})]: ['send orders-1 k=v a:1'],
  [importing({ keepsPartitions: false, lines: '{"value":"v","partition":9}' })]: ['send orders-* null=v'],
  'DELETE /api/topics/orders/transactions/1/1': ['abort orders,1,7,2,4'],
  '/reassignments topic=orders&partition=1&cancel': ['cancel orders-1'],
  '/api/topics/orders/settings {"name":"retention.ms","value":null}': ['TOPIC:orders -retention.ms'],
  [`DELETE /api/acls ${JSON.stringify(aclFields(NARROW_ACL))}`]: [`delete ${NARROW_ACL}`],
  '/access/quotas entity=user=CN=a,O=b,client-id=*&name=n&value=5': ['quota user=CN=a,O=b,client-id=null n=5']
}))
  test(`changes only what it names, where there is more than one: ${line}`, async () => {
    const { cluster, isSuccess } = await submit(line, withSecondPartitions)
    assert.deepEqual([isSuccess, cluster.writes], [true, writes])
  })

test('an import fails if only one of its records is refused', async () => {
  const line = importing({ lines: '{"value":"a"}\n{"value":"b"}' })
  const { calls } = (await submit(line)).cluster
  assert.match((await submit(line, undefined, calls.lastIndexOf('send'))).text, /^400.*1 of 2 records/)
})

test('the plan of a task hands its fields to the form that runs it, and the task gets them all', async () => {
  const fields = 'topic=orders&factor=3&minIsr=2'
  const { text } = await submit(`GET /nodes/replicas?${fields}`)
  for (const [name, value] of new URLSearchParams(fields)) assert.ok(text.includes(`name="${name}" value="${value}"`))
  const { cluster } = await submit(`/nodes/replicas ${fields}&throttle=9`)
  await cluster.pass(30_000)
  assert.match(
    cluster.writes.join('\n'),
    /rate=9\nmove orders-0 1,2,3\n(?!.*move).*TOPIC:orders min.insync.replicas=2$/s
  )
})
