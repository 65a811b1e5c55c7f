// Commands whose work is that of another package: what they ask of it, in which order, and how they end when it fails.
// Runs alone, because it replaces imports and the clients.
import assert from 'node:assert/strict'
import { join, sep } from 'node:path'
import { after, test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import * as columnRules from '../../packages/connectors/src/iceberg/columns/rules.ts'
import { assertWholeOrStopped, type FakeCluster, type Tolerance } from './fake/cluster.ts'
import { openCommands } from './fake/commands.ts'
import { importWith } from './fake/imports.ts'
import { createShop, refusing, type Setup } from './fake/shop.ts'

const NODE =
  'node.id=1\nprocess.roles=broker\nlog.dirs=/a\ncontroller.listener.names=C\ncontroller.quorum.voters=2@fake.invalid:1\n'
const commands = openCommands({
  node: `${NODE}zookeeper.connect=fake.invalid`,
  old: 'zookeeper.connect=fake.invalid',
  'a.proto': 'text',
  'blank.avsc': ' '
})
after(commands.close)

let cluster: FakeCluster
let results: Record<string, unknown> = {}
/** The arguments of the last call of each name. */
let given: Record<string, unknown[]> = {}
const step =
  (name: string, result?: unknown) =>
  (...args: unknown[]) => {
    given[name] = args
    const own = cluster
    return own.call(name, () => {
      own.write(name)
      return results[name] ?? result
    })
  }

function run(line: string, setup?: Setup, more?: Parameters<typeof commands.run>[2]) {
  given = {}
  results = {}
  cluster = createShop(setup)
  return commands.run(`odradek ${line}`, cluster, more)
}

const load = (name: string, imports: Record<string, object>) => importWith(`odradek/src/commands/${name}.ts`, imports)
const openArchive = (_: unknown, ...args: unknown[]) => Object.assign(given, { openArchive: args })
await load('support/backup-job', { '@odradek/backup': { openArchive } })
await load('backup', {
  '@odradek/backup': {
    COORDINATOR_TOPICS: [],
    listProblems: () => [],
    backUp: step('backUp', { topics: [], problems: [], pruned: [] }),
    verify: step('verify', { problems: [] })
  }
})
await load('restore', { '@odradek/backup': { restore: step('restore', { topics: [], gaps: [] }) } })
const registry = {
  ...Object.fromEntries(
    ['register', 'deleteSubject', 'deleteVersion', 'setCompatibilityLevel'].map((name) => [name, step(name)])
  ),
  versions: () => cluster.call('versions', () => [1]),
  getLatest: async () => ({ id: 1, schemaType: 'AVRO' }),
  resolve: async (schema: object) => schema,
  compatibilityLevel: async () => 'FULL',
  checkCompatibility: step('check', { isCompatible: true, messages: [] })
}
await load('support/registry', {
  '@odradek/cli/registry-access': {
    DEFAULT_REGISTRY: 'http://default.invalid',
    isDefaultCluster: () => false,
    connectRegistry: async () => registry,
    checkSameCluster: step('checkSameCluster')
  }
})
await load('support/schema-codecs', {
  './json-forms.ts': {
    FORMS: [],
    chosenForm() {},
    createEncoder: async () => (text: string) => Buffer.from(`encoded ${JSON.parse(text)}`)
  },
  '@odradek/schema-registry/json': {
    withSchemaIdHeader: String,
    jsonDecoder: () => async (text: string) => (text === 'plain' ? assert.fail('no schema') : { text: `<${text}>` })
  }
})
await load('table', {
  '@odradek/connectors/follow-topic': {
    ...columnRules,
    previewTable: step('preview'),
    followTopic: step('follow', { read: 3, skipped: 1 })
  }
})
await load('migrate', {
  '@odradek/zookeeper/client': { ZooKeeperClient: { connect: step('connect', { close: step('close') }) } },
  '@odradek/zookeeper/migration': {
    configOfDirectories: step('configure', { logDirs: [] }),
    readOldCluster: step('read', 'old'),
    planMigration: step('plan', { summary: [], leftOut: ['tokens'] }),
    migrateDirectories: step('migrate'),
    undoMigration: step('undo', [])
  }
})

const MIGRATE = 'migrate zookeeper --connect fake.invalid'
const REGISTRY = '--registry http://fake.invalid'
const SCHEMA = { schema: 'text', schemaType: 'PROTOBUF', references: [] }

/** `last` has the last arguments of the last step. */
const JOBS: [line: string, steps: string, last?: unknown[], more?: Tolerance][] = [
  ['backup a', 'backUp', [{ topics: undefined, excluded: [], keep: undefined, isFull: false, isDryRun: false }]],
  [
    'backup s3://a --topic b --topic c --exclude d --keep 2h --keep 3 --full --dry-run',
    'backUp',
    [{ topics: ['b', 'c'], excluded: ['d'], keep: { count: 3, ageMs: 7_200_000 }, isFull: true, isDryRun: true }]
  ],
  ['backup a --verify', 'verify'],
  [
    'restore a --topic b --as c --as-of 2026-01-01T00:00:00Z --with-deleted --backup 2 --replication-factor 3 --config d=4 --skip-group e --dry-run',
    'restore',
    [
      {
        topics: ['b'],
        newName: 'c',
        asOfMs: Date.UTC(2026, 0),
        includesDeleted: true,
        backup: 2,
        replicationFactor: 3,
        configs: { d: '4' },
        skipsAcls: false,
        skipsExisting: false,
        spoolFolder: undefined,
        skippedGroups: ['e'],
        skippedTopics: [],
        isPartial: false,
        isDryRun: true
      }
    ]
  ],
  [`${MIGRATE} --config node`, 'connect read plan close', [], { cleanUp: /close/ }],
  [`${MIGRATE} --log-dirs a --execute`, 'configure connect read plan migrate close', [], { cleanUp: /close/ }],
  [`${MIGRATE} --config node --undo`, 'undo'],
  [`schema delete s ${REGISTRY}`, 'deleteSubject', ['s', { permanent: false }]],
  [`schema delete s --permanent ${REGISTRY}`, 'deleteSubject', ['s', { permanent: true }]],
  [`schema delete s 2 --permanent ${REGISTRY}`, 'deleteVersion', ['s', 2, { permanent: true }]],
  [`schema delete s latest ${REGISTRY}`, 'deleteVersion', ['s', 'latest', { permanent: false }]],
  [`schema level s none ${REGISTRY}`, 'setCompatibilityLevel', ['s', { level: 'NONE' }], { optional: 'versions' }],
  [`schema check s a.proto ${REGISTRY}`, 'check', ['s', SCHEMA, { version: 'all', normalize: false }]],
  [
    `schema register s a.proto --normalize --reference n=t:2 ${REGISTRY}`,
    'register',
    ['s', { ...SCHEMA, references: [{ name: 'n', subject: 't', version: 2 }] }, { normalize: true }]
  ]
]

for (const [line, steps, last = [], more] of JOBS)
  test(`hands its options on, and stops at a failure: ${line}`, async () => {
    await assertWholeOrStopped(
      (refusedAt) => run(line, (one) => Object.assign(one, { refusedAt })),
      steps.split(' '),
      more
    )
    await run(line)
    if (last.length > 0) assert.deepEqual(given[steps].slice(-last.length), last)
  })

for (const [line, reason] of Object.entries({
  'backup a --verify --dry-run': /go neither/,
  'backup a --verify --topic b': /go neither/,
  'backup ': /The location/,
  'table orders': /Name the place/,
  'table orders --to a --key id': /needs --upsert/,
  'table orders --to s3:/a': /--to is a folder/,
  'table order --to a': /did you mean orders/,
  'migrate other --config node --undo': /usage/,
  'migrate zookeeper --config node --execute': /--connect is missing/,
  [`${MIGRATE} --config old --execute`]: /file of the old broker/,
  'schema delete s': /does not choose a schema registry/,
  [`schema delete s 0 ${REGISTRY}`]: /A version is/,
  [`schema level s some ${REGISTRY}`]: /A level is/,
  [`schema register s blank.avsc ${REGISTRY}`]: /is empty/,
  [`schema register s absent.avsc ${REGISTRY}`]: /cannot be read/
}))
  test(`is refused before its first step: ${line}`, async () => {
    const { isSuccess, text } = await run(line)
    assert.deepEqual([isSuccess, cluster.writes], [false, []])
    assert.match(text, reason)
  })

test('a restore is of all topics and for real, unless an option says otherwise', async () => {
  assert.match((await run('restore a --dry-run')).text, /Nothing was written/)
  assert.match((await run('restore a --skip-existing')).text, /^0 Restored/)
  assertFields(given.restore[1], { topics: undefined, skipsExisting: true, isDryRun: false })
})

test('a damaged backup and an incompatible schema are failures', async () => {
  const found = { verify: { problems: ['torn'] }, check: { isCompatible: false, messages: ['torn'] } }
  for (const line of ['backup a --verify', `schema check s a.proto ${REGISTRY}`])
    assert.match((await run(line, () => Object.assign(results, found))).text, /^1 .*torn/s)
})

test('the requests of an archive end with the command, and with an interrupt', async () => {
  const isAborted = () => (given.openArchive[1] as AbortSignal).aborted
  await run('backup a', refusing('backUp'))
  assert.deepEqual([given.openArchive[0], isAborted()], [join(commands.cwd, 'a').replaceAll(sep, '/'), true])
  const said: unknown[] = []
  const err = (text: string) => void said.push(text, isAborted())
  const { isSuccess } = await run('backup a --verify', refusing('verify'), { signal: AbortSignal.abort(), err })
  assert.deepEqual([isSuccess, said], [false, ['Stopped. Run the same command again to continue.\n', true]])
})

test('a migration takes the directories and the release of its options, and closes its session after a failure', async () => {
  const { text } = await run(
    `${MIGRATE} --config node --log-dirs /b --release-version 4.0 --execute`,
    refusing('migrate')
  )
  const [{ config, releaseVersion, cluster: old }] = given.migrate as Record<string, Record<string, unknown>>[]
  assert.deepEqual([config.logDirs, releaseVersion, old, cluster.writes.at(-1)], [['/b'], '4.0', 'old', 'close'])
  assert.match(text, /^1 .*Not carried over:\n {2}tokens\n(?!Done)/s)
})

test('a default registry is used only after it has proved to belong to the cluster', async () => {
  const { schema } = await load('schema', {})
  const io = { env: { ODRADEK_BROKERS: 'fake.invalid:1' }, out() {} }
  cluster = createShop(refusing('checkSameCluster'))
  await assert.rejects(schema(['delete', 's'], io), { code: 'POLICY_VIOLATION' })
  assert.deepEqual(cluster.writes, [])
  assert.equal(
    await schema(['delete', 's'], { ...io, env: { ...io.env, ODRADEK_SCHEMA_REGISTRY: 'http://fake.invalid' } }),
    0
  )
})

test('a table gets only committed records from the start on, and skips none unless it is told to', async () => {
  const { signal } = new AbortController()
  const { settings } = await run(
    'table orders --to s3://a -X isolation.level=read_uncommitted -X client.id=mine',
    undefined,
    { signal }
  )
  assertFields(settings[0], {
    'client.id': 'mine',
    'allow.auto.create.topics': false,
    'auto.offset.reset': 'earliest',
    'enable.auto.commit': false,
    'isolation.level': 'read_committed'
  })
  const options = given.follow[1] as Record<string, Record<string, string>>
  assert.deepEqual(
    [options.signal === (signal as unknown), options.stopsAtEnd, options.skipsMisfits, options.settings['max.retries']],
    [true, false, false, undefined]
  )
  assertFields(options.settings, {
    'iceberg.catalog.warehouse': 's3://a',
    'iceberg.tables.upsert-mode-enabled': 'false',
    'iceberg.tables.replace-null-with-default': 'false',
    'iceberg.control.commit.interval-ms': '60000'
  })
  const { text } = await run('table orders --catalog http://fake.invalid --upsert --key id --skip-bad -e --sink name=b')
  assert.equal(text, '0 3 records read into default.orders, 1 skipped.\n')
  assertFields(given.follow[1], {
    stopsAtEnd: true,
    skipsMisfits: true,
    settings: {
      name: 'b',
      'max.retries': '3',
      'iceberg.tables.default-id-columns': 'id',
      'iceberg.tables.upsert-mode-enabled': 'true'
    }
  })
  assert.match((await run('table orders --to a', refusing('follow'))).text, /^1 refused/)
})

test('an encoded record loses the header of its old schema, and nothing is sent from a line on that does not fit', async () => {
  const headers = ['__key_schema_id', '__value_schema_id'].map((key) => ({ key, value: '1' }))
  for (const misfit of [{ value: '{' }, { valueBase64: Buffer.from('"\xff"', 'latin1').toString('base64') }]) {
    const lines = [{ key: 'k', value: '7', headers }, { value: null }, misfit, { value: '8' }].map((one) =>
      JSON.stringify(one)
    )
    const { isSuccess } = await run(`produce orders -i json --encode value ${REGISTRY} < ${lines.join('\n')}`)
    assert.deepEqual(
      [isSuccess, cluster.writes],
      [false, ['send orders-* k=encoded 7 __key_schema_id:1', 'send orders-* null=null']]
    )
  }
  await run(`produce orders --encode value --tombstone -k k ${REGISTRY} < \n`)
  assert.deepEqual(cluster.writes, ['send orders-* k=null'])
})

test('a record that cannot be decoded is printed as it is, and fails the command at its end', async () => {
  const { text } = await run(`consume dead -e -f %v --from-beginning --decode value ${REGISTRY}`)
  assert.match(text, /^1 <a>plain<b>dead-0, offset 1: .*no schema\n$/)
})

test('a problem of one flow fails the status of a mirror', async () => {
  const statusOfFlows = async () => [[], ['stuck']].map((problems) => ({ topics: [], problems }))
  const { mirror } = await load('mirror', { '@odradek/cli/mirror-status': { statusOfFlows } })
  assert.equal(await mirror(['status', 'file'], { cwd: '.', env: {}, out() {} }), 1)
})
