// odradek apply on `odradek start --secure`, with its schema registry and a Connect worker: passwords, rights, schemas,
// connectors, a module, and the question on a terminal.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { parseProperties } from '@odradek/config'
import { Kafka } from '@odradek/queue'
import { eventually } from '@odradek/testkit'
import { freePort } from '@odradek/testkit/ports'
import { memoryIo } from '../../packages/programs/cli/test/support/memory-io.ts'
import { main } from '../../packages/programs/odradek/src/main.ts'
import { allowing, connector, subject, topic, user } from './resources.ts'

const root = join(import.meta.dirname, '../..')
const cwd = mkdtempSync(join(tmpdir(), 'odradek-apply-'))
const ADMIN = 'data-secure/admin.properties'
const MECHANISMS = 'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512'
const children: ChildProcess[] = []
let kafka: Kafka
let brokers: string
let registryUrl: string

/** Resolves to the groups of `ready`, when the process has printed that. */
function start(args: string[], ready: RegExp): Promise<string[]> {
  const child = spawn(process.execPath, args, { cwd })
  children.push(child)

  return new Promise((resolve, reject) => {
    let output = ''
    child.once('exit', () => reject(new Error(output)))
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk
        const match = ready.exec(output)
        if (match !== null) resolve(match.slice(1))
      })
    }
  })
}

before(async () => {
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'), 'junction')
  const options = `--secure --console off --port ${await freePort()} --override odradek.schema.registry.listener=127.0.0.1:0`
  const args = [
    join(root, 'packages/programs/odradek/bin/odradek.mjs'),
    'start',
    ...options.split(' '),
    '--override',
    MECHANISMS,
    '--override=delegation.token.secret.key=of-the-test'
  ]
  ;[brokers, registryUrl] = await start(args, /bootstrap server +(\S+).*schema registry +(\S+) /s)
  kafka = new Kafka({ brokers, ...Object.fromEntries(parseProperties(readFileSync(join(cwd, ADMIN)))) })
})

after(async () => {
  await kafka?.close()
  for (const child of children.toReversed()) {
    if (child.exitCode === null && child.kill()) await once(child, 'exit')
  }
  rmSync(cwd, { recursive: true })
})

interface Options {
  /** The file with the client's settings. */
  readonly login?: string
  readonly env?: Record<string, string>
  /** What a person types on a terminal. */
  readonly typed?: string
  /** What happens while that person thinks. */
  readonly meanwhile?: () => unknown
}

/** The output begins with the exit code. */
async function odradek(line: string, { login = ADMIN, env = {}, typed, meanwhile }: Options = {}): Promise<string> {
  const isTerminal = typed !== undefined
  async function* type() {
    await meanwhile?.()
    yield Buffer.from(typed ?? '')
  }
  const io = {
    ...memoryIo({ cwd, input: type() }),
    env,
    isOutputTerminal: isTerminal,
    isErrorTerminal: false,
    isInputTerminal: isTerminal
  }
  const shared = `-b ${brokers} --command-config ${login} -X basic.auth.credentials.source=SASL_INHERIT`
  const code = await main(`${line} ${shared}`.split(' ').filter(Boolean), io)
  return `${code} ${io.stdout()}${io.stderr()}`
}

function apply(file: string, flags = '', options: Options = {}): Promise<string> {
  writeFileSync(join(cwd, 'file.yaml'), file)
  return odradek(`apply file.yaml --registry ${registryUrl} ${flags}`, options)
}

/** Returns the file of a client with this login. */
function saveLogin(name: string, password: string, mechanism = 'SCRAM-SHA-512'): string {
  const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${name}" password="${password}";`
  const settings = `${readFileSync(join(cwd, ADMIN))}\nsasl.mechanism=${mechanism}\nsasl.jaas.config=${jaas}\n`
  writeFileSync(join(cwd, `${name}.properties`), settings)
  return `${name}.properties`
}

const canLogIn = async (...login: Parameters<typeof saveLogin>): Promise<boolean> =>
  (await odradek('topic ls', { login: saveLogin(...login) })).startsWith('0')

const withPassword = { authentication: { type: 'scram-sha-512', password: `\${env:PASSWORD}` } }
const hasTopic = async (name: string): Promise<boolean> => (await kafka.admin().listTopics()).has(name)

test('a changed password takes effect, none changes by itself, and none is shown', async () => {
  const file = user('ann', { ...withPassword, ...allowing('IdempotentWrite cluster') })
  assert.match(await apply(file), /^1 file.yaml:5: .*\$\{env:PASSWORD\} was not found/)

  const first = await apply(file, '', { env: { PASSWORD: 'first-secret' } })
  assert.match(first, /^0 .*\+ user ann\n +\+ password/s)
  await eventually(async () => assert.ok(await canLogIn('ann', 'first-secret')))
  await kafka
    .admin()
    .alterUserScramCredentials([{ user: 'ann', mechanism: 'SCRAM-SHA-256', upsert: { password: 'first-secret' } }])
  await eventually(async () => assert.equal((await kafka.admin().describeUserScramCredentials()).get('ann')?.length, 2))

  const second = await apply(file, '', { env: { PASSWORD: 'second-secret' } })
  assert.match(second, /^0 .*not compared.*1 password to set/s)
  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512']) {
    await eventually(async () => assert.ok(await canLogIn('ann', 'second-secret', mechanism)))
  }

  const exported = await odradek('export users')
  assert.match(await apply(exported.slice(2).replace(/^Left out.*\n/gm, '')), /^0 .*No changes/s)
  assert.match(await apply(file, '--dry-run', { env: { PASSWORD: 'third-secret' } }), /^0/)
  assert.ok(await canLogIn('ann', 'second-secret'))
  assert.doesNotMatch(first + second + exported, /-secret/)

  assert.match(await apply(user('ann deleted', ''), '--allow-delete'), /^0/)
  assert.equal(await canLogIn('ann', 'second-secret'), false)
})

test('a user that is not a super user keeps its permissions, and may change its own password', async () => {
  const withRights = (...rights: string[]) => user('ci', { ...withPassword, ...allowing(...rights) })
  const file = withRights('Alter cluster', 'DescribeConfigs cluster', 'All topic team')
  assert.match(await apply(file, '', { env: { PASSWORD: 'one' } }), /^0/)

  const asItself = { login: saveLogin('ci', 'one'), env: { PASSWORD: 'two' } }
  assert.match(await apply(withRights('DescribeConfigs cluster'), '', asItself), /^1 .*would lose its Alter/s)
  assert.match(await apply(topic('team', '') + topic('other', ''), '', asItself), /^1 .*permission Describe on it/s)
  assert.equal(await hasTopic('team'), false)

  assert.match(await apply(topic('team', '') + file, '', asItself), /^0 .*Applied/s)
  await eventually(async () => assert.ok(await canLogIn('ci', 'two')))
})

test('a person is asked about a loss', async () => {
  await apply(topic('asked', ''))
  await kafka.producer().send('asked', { value: 'v' })
  const count = async () => (await kafka.admin().describeTopics(['asked'])).get('asked')?.partitions.length

  const file = topic('asked', 'partitions: 2')
  for (const typed of ['\n', 'no\n', ''])
    assert.match(await apply(file, '', { typed }), /^1 .*\[y\/N\] Nothing was changed/s)
  assert.equal(await count(), 1)
  assert.match(await apply(file, '', { typed: 'y\n' }), /^0/)
  assert.equal(await count(), 2)
})

test('a run that has waited sets no password back', async () => {
  const save = (password: string) => writeFileSync(join(cwd, 'passwords'), `bob=${password}`)
  const bob = user('bob', { authentication: { type: 'scram-sha-512', password: `\${file:passwords:bob}` } })
  save('old')
  assert.match(await apply(bob + topic('waited', '')), /^0/)
  await kafka.producer().send('waited', { value: 'v' })

  async function rotate(): Promise<void> {
    save('new')
    writeFileSync(join(cwd, 'bob.yaml'), bob)
    await odradek('apply bob.yaml')
  }
  const asking = bob + topic('waited', 'partitions: 2')
  assert.match(await apply(asking, '', { typed: 'y\n', meanwhile: rotate }), /^1 .*passwords: it has changed since/s)
  await eventually(async () => assert.ok(await canLogIn('bob', 'new')))

  const edited = await apply(asking, '', { typed: 'y\n', meanwhile: () => apply(bob) })
  assert.match(edited, /^1 .*file.yaml: it has changed since/s)
  const removed = await apply(asking, '', { typed: 'y\n', meanwhile: () => rmSync(join(cwd, 'file.yaml')) })
  assert.match(removed, /^1 .*file.yaml: it has changed since/s)
})

test('the deletion of a user with a delegation token needs consent', async () => {
  assert.match(await apply(user('eve', withPassword), '', { env: { PASSWORD: 'one' } }), /^0/)
  await kafka.admin().createDelegationToken({ owner: 'User:eve' })
  await eventually(async () => assert.equal((await kafka.admin().describeDelegationToken()).length, 1))

  assert.match(await apply(user('eve deleted', ''), '--allow-delete'), /^1 .*! it has 1 delegation token/s)
  assert.match(await apply(user('eve deleted', ''), '--allow-delete --allow-loss'), /^0/)
})

test('a SCRAM password for a PLAIN user is refused', async () => {
  const output = await apply(user('admin', withPassword), '', { env: { PASSWORD: 'other' } })
  assert.match(output, /^1 .*admin has a PLAIN password.*certs rotate/s)
  assert.equal((await kafka.admin().describeUserScramCredentials()).has('admin'), false)
})

const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
const ID = { name: 'id', type: 'long' }

async function setGlobalLevel(compatibility: string): Promise<void> {
  const [, password] = /password="(.*?)"/.exec(readFileSync(join(cwd, ADMIN), 'utf8')) ?? assert.fail()
  const options = {
    method: 'PUT',
    auth: `admin:${password}`,
    ca: readFileSync(join(cwd, 'data-secure/ca.pem')),
    headers: { 'content-type': 'application/json' },
    agent: false
  }
  const [response] = await once(
    request(`${registryUrl}/config`, options).end(JSON.stringify({ compatibility })),
    'response'
  )
  assert.equal(response.resume().statusCode, 200)
}

test('the registry compares and tests schemas before anything is written', async () => {
  const order = (schema: unknown, more = {}) => subject('order', { schemaType: 'AVRO', schema, ...more })
  const references = [{ name: 'Order', subject: 'order', version: 1 }]
  const bill = subject('bill', { schemaType: 'AVRO', schema: record('Bill', { name: 'o', type: 'Order' }), references })
  const others =
    subject('proto', { schemaType: 'PROTOBUF', schema: 'syntax = "proto3";  message A { string a = 1; }' }) +
    subject('json', { schemaType: 'JSON', schema: '{ "type": "object" }' })

  assert.match(
    await apply(topic('early', '') + order(record('Order', { name: 'id', type: 'lung' }))),
    /^1 .*file.yaml:10/s
  )
  assert.match(await apply(topic('early', '') + bill), /^1 .*version 1 of order, which the registry lacks/s)
  assert.match(await apply(bill + order(record('Order', ID)) + others), /^0 .*4 to create/s)
  assert.match(await apply(bill + order(JSON.stringify(record('Order', ID), null, 4)) + others, '--check'), /^0/)

  const breaking = record('Order', ID, { name: 'note', type: 'string' })
  assert.match(await apply(topic('early', '') + order(breaking)), /^1 .*the schema of order is not compatible/s)
  assert.match(await apply(order(breaking, { compatibilityLevel: 'FULL' })), /^1 .*cannot be tested by a new level/s)
  assert.equal(await hasTopic('early'), false)
  assert.match(await apply(order(breaking, { compatibilityLevel: 'NONE' })), /^0 .*version 2\n +\+ \{"name": "note"/s)

  const exported = await odradek(`export schemas --registry ${registryUrl}`)
  assert.match(await apply(exported.slice(2).replace(/^Left out.*\n/gm, ''), '--check'), /^0 .*3 as declared/s)
  assert.match(exported, /Left out: the ids of schemas/)
  assert.doesNotMatch(exported, /that the registry hides/)
  assert.match(exported, /Left out: the subject bill, which refers to version 1 of order/)

  await setGlobalLevel('FULL')
  const inheriting = await odradek(`export schemas --registry ${registryUrl}`)
  await setGlobalLevel('BACKWARD')
  assert.match(inheriting, /Left out: compatibilityLevel=FULL of the registry, inherited by 2 subjects/)

  const toJson = [{ name: 'other.json', subject: 'json', version: 1 }]
  const referring = subject('later', { schemaType: 'JSON', schema: '{ "$ref": "other.json" }', references: toJson })
  assert.match(await apply(referring + subject('json deleted', ''), '--dry-run'), /^1 .*later refers to it/s)
  assert.match(await apply(subject('json deleted', ''), '--allow-delete'), /^0 .*1 to delete/s)

  const pinned = subject('pinned', { schemaType: 'AVRO', schema: '"int"', compatibilityLevel: 'BACKWARD' })
  assert.match(await apply(pinned), /^0 .*default BACKWARD -> BACKWARD/s)
  assert.match(await apply(subject('order deleted', ''), '--dry-run'), /^1 .*bill refers to it/s)
  assert.match(await apply(subject('order deleted', '') + subject('bill deleted', ''), '--allow-delete'), /^0/)

  // The deleted versions keep their numbers.
  const again = order(record('Order', ID))
  assert.match(await apply(again + bill, '--dry-run'), /^1 .*version 1 of order, .*this run registers version 3/s)
  assert.match(await apply(again + bill.replace('"version":1', '"version":3')), /^0 .*AVRO schema, as version 3/s)
})

test('a module declares its topics, queues and schemas, and loading it writes nothing', async () => {
  writeFileSync(join(cwd, 'shared.ts'), 'export const DAY_MS: number = 86_400_000')
  writeFileSync(
    join(cwd, 'topics.ts'),
    `import { Kafka, topic } from '@odradek/queue'
    import { avro, SchemaRegistry } from '@odradek/schema-registry'
    import { DAY_MS } from './shared.js'

    const registry = new SchemaRegistry({ url: '${registryUrl}' })
    const value = await avro({ registry, topic: 'typed', schema: ${JSON.stringify(record('Typed', ID))} })
    export const topics = { typed: topic('typed', { value, config: { numPartitions: 3, configs: { 'retention.ms': DAY_MS } } }) }
    export const kafka = new Kafka({ brokers: '${brokers}' })
    export const mail = kafka.queue('mail', { partitions: 2 })`
  )
  const line = `apply topics.ts --registry ${registryUrl}`

  for (const flag of ['--dry-run', '']) {
    const plan =
      /^0 .*\+ queue mail\n +2 partitions.*\+ topic typed\n +3 partitions.*\(1 day\)\n\+ subject typed-value/s
    assert.match(await odradek(`${line} ${flag}`), plan)
  }
  assert.match(await odradek(`${line} --check`), /^0 .*No changes: 3 as declared/s)

  writeFileSync(join(cwd, 'main.ts'), "import { mail } from './topics.ts'\nawait mail.add('job')")
  assert.match(await odradek('apply main.ts'), /^1 main.ts: the module cannot be loaded: it connects to /)
})

test('connectors are validated, changed and exported without their secrets', { timeout: 120_000 }, async () => {
  const url = `http://127.0.0.1:${await freePort()}`
  const login = readFileSync(join(cwd, ADMIN), 'utf8')
  const converter = 'converter=org.apache.kafka.connect.storage.StringConverter'
  const own = [`bootstrap.servers=${brokers}`, `listeners=${url}`, `key.${converter}`, `value.${converter}`]
  const settings = [login, login.replace(/^(?=\w)/gm, 'consumer.'), ...own, 'offset.storage.file.filename=offsets']
  writeFileSync(join(cwd, 'worker.properties'), settings.join('\n'))
  await start(
    [join(root, 'packages/programs/cli/bin/connect-standalone.mjs'), 'worker.properties'],
    /Kafka Connect started/
  )

  const flags = `--connect ${url}`
  const sink = (config: object, more = {}) =>
    connector('copy', { class: 'FileStreamSink', tasksMax: 1, config, ...more })
  const config = { topics: 'lines', file: 'copy.txt' }
  assert.match(await apply(sink(config)), /^1 .*specify one with --connect/s)
  assert.match(
    await apply(topic('lines', '') + sink({ ...config, 'errors.tolerance': 'some' }), flags),
    /^1 .*errors.tolerance of the connector copy/s
  )
  assert.equal(await hasTopic('lines'), false)

  const created = await apply(
    topic('lines', '') + sink({ ...config, 'db.password': 'top-secret', extra: 1 }, { state: 'stopped' }),
    flags
  )
  assert.match(created, /^0 .*db.password: \(hidden\)/s)
  await kafka.producer().send('lines', { value: 'one' })
  assert.equal(existsSync(join(cwd, 'copy.txt')), false)

  const exported = await odradek(`export connectors ${flags}`)
  assert.doesNotMatch(created + exported, /top-secret/)
  assert.match(exported, /Left out: the offsets of connectors/)
  assert.match(await apply(exported.slice(2).replace(/^Left out.*\n/gm, ''), `${flags} --check`), /^0/)

  assert.match(await apply(sink(config, { state: 'running' }), flags), /^0 .*extra: 1 -> none.*keeps db.password/s)
  await eventually(() => assert.equal(readFileSync(join(cwd, 'copy.txt'), 'utf8'), 'one\n'), 30_000)

  for (const reading of [config, { 'topics.regex': 'l.*s', file: 'copy.txt' }]) {
    const deleting = await apply(topic('lines deleted', '') + sink(reading), `${flags} --allow-delete`)
    assert.match(deleting, /^1 .*- topic lines\n.*! the connector copy uses it.*needs --allow-loss/s)
  }

  const broken = sink({ ...config, file: 'copy.txt/none' })
  const failed = 'task 0 of the connector copy has failed: \\S'
  await apply(broken, flags)
  await eventually(
    async () => assert.match(await apply(broken, `${flags} --check`), new RegExp(`^2 .*${failed}`, 's')),
    30_000
  )
  assert.match(await apply(broken + topic('beside', ''), flags), new RegExp(`^1 .*Applied.*${failed}`, 's'))
  assert.match(await apply(sink(config), flags), /^0 .*Applied/s)

  assert.match(await apply(connector('copy deleted', ''), `${flags} --allow-delete`), /^0/)
  assert.deepEqual(await (await fetch(`${url}/connectors`)).json(), [])
})

test('a source that was changed during a pause continues with its new settings', { timeout: 300_000 }, async () => {
  const url = `http://127.0.0.1:${await freePort()}`
  const login = readFileSync(join(cwd, ADMIN), 'utf8')
  const settings = [
    ...['', 'producer.', 'admin.'].map((prefix) => login.replace(/^(?=\w)/gm, prefix)),
    ...['key', 'value'].map((part) => `${part}.converter=org.apache.kafka.connect.storage.StringConverter`),
    ...['config', 'offset', 'status'].map(
      (name) => `${name}.storage.topic=${name}\n${name}.storage.replication.factor=1`
    ),
    `bootstrap.servers=${brokers}\nlisteners=${url}\ngroup.id=workers\noffset.storage.partitions=1`
  ]
  writeFileSync(join(cwd, 'distributed.properties'), settings.join('\n'))
  await start(
    [join(root, 'packages/programs/cli/bin/connect-distributed.mjs'), 'distributed.properties'],
    /Kafka Connect started/
  )

  const declare = async (name: string, state?: string) => {
    const feed = connector('feed', { class: 'FileStreamSource', state, config: { file: 'feed.txt', topic: name } })
    assert.match(await apply(topic(name, '') + feed, `--connect ${url}`), /^0/)
  }
  const count = async (name: string) =>
    (await kafka.admin().listOffsets([{ topic: name, partition: 0, spec: 'latest' }])).get(`${name}-0`)?.offset ?? 0
  const read = async (path: string) => await (await fetch(`${url}/connectors/feed/${path}`)).text()

  writeFileSync(join(cwd, 'feed.txt'), 'first\n')
  await declare('former')
  await eventually(async () => assert.equal(await count('former'), 1), 90_000)
  await declare('former', 'paused')
  await declare('latter')
  await eventually(async () => assert.match(await read('status'), /"connector":\{"state":"PAUSED"/))
  assert.doesNotMatch(await read('tasks'), /former/)

  writeFileSync(join(cwd, 'feed.txt'), 'later\n'.repeat(100), { flag: 'a' })
  await declare('latter', 'running')
  await eventually(async () => assert.deepEqual([await count('former'), await count('latter')], [1, 100]), 90_000)
})
