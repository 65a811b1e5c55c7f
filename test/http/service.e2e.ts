// The HTTP service of `odradek start --secure --http`, and `kafka-rest-start` before that node.
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { loadBrokerConfig, parseProperties } from '@odradek/config'
import { checkNodeRest } from '@odradek/server/node-rest'
import { startRest } from '@odradek/server/rest'
import { freePortWithQuorum } from '@odradek/testkit/ports'
import { startKafka } from 'odradek'
import { generateTokenKeys } from 'odradek/http'
import { eventually } from '../client/eventually.ts'
import { temporaryDir } from '../support/brokers.ts'
import { repositoryRoot } from '../support/toolchains.ts'
import { ProxyClient } from './proxy-client.ts'

const cwd = temporaryDir('rest')
const children: ChildProcess[] = []

function start(program: string, args: readonly string[], ready: RegExp, env = {}): Promise<string[]> {
  const path = join(repositoryRoot, 'packages', program)
  const child = spawn(process.execPath, [path, ...args], { cwd, env: { ...process.env, ...env } })
  children.push(child)
  let output = ''
  return new Promise((resolve, reject) => {
    child.once('close', () => reject(new Error(output)))
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk
        const match = ready.exec(output)
        if (match !== null) resolve(match.slice(1))
      })
    }
  })
}

const listeners = ['console', 'schema.registry', 'http'].map(
  (name) => `--override=odradek.${name}.listener=127.0.0.1:0`
)
const [brokers, url] = await start(
  'programs/odradek/bin/odradek.mjs',
  ['start', '--secure', '--http', `--port=${await freePortWithQuorum()}`, ...listeners],
  /bootstrap server +(\S+).*HTTP service +(https:\S+) \(with a login\)/s
)
const ca = readFileSync(join(cwd, 'data-secure/ca.pem'), 'utf8')
const adminSettings = Object.fromEntries(parseProperties(readFileSync(join(cwd, 'data-secure/admin.properties'))))
const kafka = new Kafka({ brokers, ...adminSettings })
after(async () => {
  await kafka.close()
  for (const child of children.reverse()) if (child.exitCode === null && child.kill()) await once(child, 'exit')
})

const admin = kafka.admin()
await admin.createTopics([{ name: 'mine' }, { name: 'secret' }])
await admin.alterUserScramCredentials([{ user: 'ann', mechanism: 'SCRAM-SHA-512', upsert: { password: 'pw' } }])
const allowed = {
  principal: 'User:ann',
  host: '*',
  operation: 'ALL',
  permission: 'ALLOW',
  patternType: 'LITERAL'
} as const
await admin.createAcls(
  (['TOPIC', 'GROUP'] as const).map((resourceType) => ({ ...allowed, resourceType, resourceName: 'mine' }))
)
const adminLogin = `admin:${/password="(.+)"/.exec(adminSettings['sasl.jaas.config'])?.[1]}`
const [ann, root] = ['ann:pw', adminLogin].map((auth) => new ProxyClient(url, { auth, ca }))
const records = [{ value: 1 }]

test('each caller has its own permissions, at the brokers and at the schema registry, and its own instances', async () => {
  assert.deepEqual(await new ProxyClient(url, { ca }).refusal('GET /topics'), [401, 401])
  assert.deepEqual(await new ProxyClient(url, { ca, auth: 'ann:wrong' }).refusal('GET /topics'), [401, 401])
  await eventually(async () => assert.deepEqual(await ann.call('GET /topics'), ['mine']))
  const refused = await ann.send('secret', 'json', { records })
  assert.deepEqual([refused.status, refused.json.offsets[0].error_code], [403, 40301])

  const withSchema = { value_schema: '"int"', records }
  // The first send starts the registry. It has a low priority, so a busy machine may need longer than a send waits.
  const first = await eventually(async () => {
    const response = await root.send('secret', 'avro', withSchema)
    assert.equal(response.status, 200, response.text)
    return response
  }, 120_000)
  assert.equal(first.json.offsets[0].offset, 0)
  const foreign = await ann.send('secret', 'avro', { ...withSchema, value_schema: '"long"' })
  assert.deepEqual([foreign.status, foreign.json.error_code], [403, 40301])
  assert.equal((await ann.send('mine', 'avro', withSchema)).json.offsets[0].offset, 0)

  const instance = await ann.consumer('mine', 'mine', { format: 'avro' })
  assert.deepEqual(await root.refusal(`GET ${instance}/records`), [404, 40403])
  assert.equal((await ann.read(instance))[0].value, 1)
  assert.deepEqual(await ann.refusal(`GET ${await ann.consumer('mine', 'secret')}/records`), [403, 40301])
})

test('the node serves while its HTTP service is frozen, and starts it again', {
  skip: process.platform !== 'linux'
}, async () => {
  await root.call('GET /')
  const pid = Number(execFileSync('pgrep', ['-P', String(children[0].pid), '-f', 'rest-process']))
  process.kill(pid, 'SIGSTOP')
  try {
    assert.equal((await kafka.producer().send('secret', { value: 'x' })).topic, 'secret')
  } finally {
    process.kill(pid, 'SIGKILL')
  }
  assert.deepEqual(await eventually(() => root.call('GET /brokers')), { brokers: [1] })
})

test('kafka-rest-start takes a file and variables, and its own login is not that of its callers', async () => {
  const lines = [
    `bootstrap.servers=SASL_SSL://${brokers}`,
    ...Object.entries(adminSettings).map(([name, value]) => `client.${name}=${value}`),
    'schema.registry.url=',
    'listeners=https://127.0.0.1:0',
    'ssl.keystore.type=PEM',
    'ssl.keystore.location=data-secure/broker.pem'
  ]
  writeFileSync(join(cwd, 'rest.properties'), lines.join('\n'))
  const env = { KAFKA_REST_AUTHENTICATION_METHOD: 'BASIC', KAFKA_REST_HOST_NAME: 'rest' }
  const [own] = await start('programs/cli/bin/kafka-rest-start.mjs', ['rest.properties'], /requests at (\S+)\n/, env)
  assert.deepEqual(await new ProxyClient(own, { ca }).refusal('GET /topics'), [401, 401])
  await eventually(async () =>
    assert.deepEqual(await new ProxyClient(own, { ca, auth: 'ann:pw' }).call('GET /topics'), ['mine'])
  )
})

test('a node refuses wrong settings of the service before it starts, by the names that it takes', async () => {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const key = publicKey.export({ type: 'spki', format: 'der' }).toString('base64')
  const args = [
    'start',
    '--secure',
    '--http',
    '--port=0',
    '--data=early',
    `--override=odradek.http.token.key.app=${key}`
  ]
  const refusal = /set odradek.http.token.key.app.username and odradek.http.token.key.app.password/
  await assert.rejects(start('programs/odradek/bin/odradek.mjs', args, /bootstrap server/), refusal)
  assert.equal(existsSync(join(cwd, 'early/meta.properties')), false)
})

test('a node warns only if it accepts cluster passwords alongside signed tokens by default', async (t) => {
  const properties = parseProperties(readFileSync(join(cwd, 'data-secure/server.properties')))
  const { publicKey } = await generateTokenKeys()
  const key = { 'token.key.app': publicKey, 'token.key.app.username': 'ann', 'token.key.app.password': 'pw' }
  const rows: [Record<string, string>, string[]][] = [
    [key, ['WARN']],
    [{}, []],
    [{ ...key, 'authentication.method': 'NONE' }, []],
    [{ ...key, 'authentication.method': 'BASIC' }, []]
  ]
  for (const [settings, expected] of rows) {
    const overrides = new Map(Object.entries(settings).map(([name, value]) => [`odradek.http.${name}`, value]))
    const { config } = loadBrokerConfig({ properties, overrides })
    const log = t.mock.fn((_level: string) => {})
    await checkNodeRest(config, { host: '127.0.0.1', port: 0 }, { isEnabled: () => true, log })
    assert.deepEqual(
      log.mock.calls.map((call) => call.arguments[0]),
      expected
    )
  }
})

test('a setting that could protect something is never ignored', async () => {
  const cases: [Record<string, string>, RegExp][] = [
    [{ listeners: 'http://0.0.0.0:0' }, /without a login/],
    [{ 'ssl.client.authentication': 'REQUIRED' }, /does not support ssl.client.authentication/],
    [{ 'authentication.realm': 'KafkaRest' }, /does not support authentication.realm/],
    [{ 'api.endpoints.blocklist': 'api.v2.*' }, /does not support api.endpoints.blocklist/],
    [{ 'producer.sasl.jaas.config': 'x' }, /does not support producer.sasl.jaas.config/],
    [{ 'client.acks': '0' }, /acks=0/],
    [{ 'producer.linger.ms': 'soon' }, /linger.ms/],
    [{ 'authentication.method': 'BASIC' }, /with SASL/],
    [{ 'client.security.protocol': 'SASL_SSL' }, /need a user/],
    [{ 'bootstrap.servers': `SSL://${brokers}` }, /client.security.protocol is PLAINTEXT/],
    [{ 'ssl.keystore.location': 'key.pem' }, /write https/],
    [{ listeners: 'https://127.0.0.1:0' }, /needs ssl.keystore.location/]
  ]
  for (const [given, message] of cases) {
    const properties = { 'bootstrap.servers': brokers, listeners: 'http://127.0.0.1:0', ...given }
    await assert.rejects(
      startRest({ properties }).then(({ close }) => close()),
      message
    )
  }
  await assert.rejects(startKafka({ http: { 'token.key.app': 'no key' } }), /token.key.app/)
  await using plain = await startKafka()
  assert.throws(() => plain.httpUrl, /no HTTP service/)
})
