// Kerberos with a real KDC: a mixed cluster whose tickets last ten seconds, the clients of others, and each refusal.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Kafka } from '@odradek/client'
import * as protocol from '@odradek/protocol'
import { kerberosNamer } from '@odradek/security'
import { eventually } from '@odradek/testkit'
import { FrameReader, gssapiMechanism, requireKerberos, type SaslConversation } from '@odradek/transport'
import { createNodeWorld } from '@odradek/world/node'
import { type BrokerOptions, type BrokerProcess, freePort, startBroker } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { javaTools, runProcess } from '../support/java-tools.ts'
import { kerberosProgram, startKdc } from '../support/kdc.ts'
import { int32 } from '../support/raw-client.ts'
import { connectTo, issue, principalAt, type Target } from '../support/secured.ts'
import { ToolRunner } from '../support/tool-runner.ts'
import { kafkaClassPath, repositoryRoot, toolchain } from '../support/toolchains.ts'
import { followGuide } from './follow-guide.ts'

const world = createNodeWorld({ logLevel: 'OFF' })
const kerberos = requireKerberos(world)
const quiet = { isEnabled: () => false, log: () => {} }
const settings = {
  'sasl.kerberos.service.name': 'kafka',
  'sasl.kerberos.min.time.before.relogin': 0,
  'sasl.kerberos.ticket.renew.jitter': 0,
  'sasl.kerberos.ticket.renew.window.factor': 0.2
}
/** More than the threads of the disk. */
const silentUsers = Array.from({ length: 5 }, (_, index) => `silent/${index}@SILENT.TEST`)
let kdc: Awaited<ReturnType<typeof startKdc>>
let java: ToolRunner

const until = (check: () => unknown) => eventually(async () => void (await check()), 60_000)
const keytab = (principal: string): string => join(kdc.dir, `${principal.split(/\W/)[0]}.keytab`)
const jaas = (principal: string, file = keytab(principal)): string =>
  `com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="${file}" principal="${principal}";`
const krb5Option = (file = kdc.config): string => `-Djava.security.krb5.conf=${file}`
const logs = (broker: BrokerProcess, cause: RegExp) => until(() => assert.match(broker.output(), cause))

function write(name: string, text: string): string {
  writeFileSync(join(kdc.dir, name), text)
  return join(kdc.dir, name)
}

function as({ port }: Target, principal: string, options: Record<string, string> = {}): Target {
  const module = { useKeyTab: 'true', keyTab: keytab(principal), serviceName: 'kafka', principal, ...options }
  const own = { ...settings, 'sasl.kerberos.service.name': null }
  return { port, security: { sasl: gssapiMechanism(world, own, module) } }
}

function ticket(principal: string, service = 'kafka') {
  const renewal = { renewWindowFactor: 0.8, renewJitter: 0, reloginMinMs: 0 }
  const login = { principal, keytab: keytab(principal), ticketCache: undefined, ...renewal }
  return kerberos('initiate', login, { service, host: 'localhost' })
}

/** A client that sends these messages, whatever the broker responds. */
function sending({ port }: Target, ...messages: Buffer[]): Target {
  const authenticate = async ({ send }: SaslConversation) => {
    for (const message of messages) await send(message)
  }
  return { port, security: { sasl: { name: 'GSSAPI', authenticate } } }
}

async function messagesOf(principal: string, { authorizationId = '', service = 'kafka' } = {}): Promise<Buffer[]> {
  const { contextId, token } = await ticket(principal, service)
  return [token, await kerberos('wrap', contextId, Buffer.from(`\x01\0\0\0${authorizationId}`))]
}

const nodeSettings = (service: string) => ({
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,TLS:SASL_SSL',
  'sasl.kerberos.service.name': service,
  'sasl.kerberos.min.time.before.relogin': '1000',
  'sasl.kerberos.principal.to.local.rules': 'RULE:[2:$1-$2@$0](etl-.*@PARTNER.TEST)s/@.*///U,DEFAULT',
  'connection.failed.authentication.delay.ms': '0',
  'delegation.token.secret.key': 'secret',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': `User:${service};User:alice`
})

function nodeOptions(service: string, config = kdc.config): string[] {
  const file = write(`${service}.jaas`, `KafkaServer {\n${jaas(`${service}/\${my.host}@EXAMPLE.TEST`)}\n};`)
  return [krb5Option(config), '-Dmy.host=localhost', `-Djava.security.auth.login.config=${file}`]
}

const startNode = ({ overrides, ...options }: BrokerOptions) =>
  startBroker({
    kind: 'odradek',
    kafkaOptions: nodeOptions('kafka'),
    ...options,
    overrides: { ...nodeSettings('kafka'), ...overrides }
  })

test('Kerberos', { timeout: 400_000 }, async (t) => {
  const programs = ['krb5kdc', 'kadmin.local', 'kinit', 'kcat']
  if (!toolchain(t, "MIT's KDC, kcat and Apache Kafka", () => [programs.map(kerberosProgram), kafkaClassPath()])) return
  await using stack = new AsyncDisposableStack()
  kdc = stack.use(await startKdc())
  Object.assign(process.env, { KAFKA_OPTS: krb5Option(), KRB5RCACHEDIR: kdc.dir, KRB5CCNAME: join(kdc.dir, 'cache') })
  for (const principal of ['kafka/localhost', 'alice', 'bob', ...silentUsers]) kdc.add(principal)
  for (const principal of ['brief/localhost', 'hasty']) kdc.add(principal, { life: '10s' })
  for (const principal of ['etl/host', 'stranger']) kdc.add(principal, { realm: 'PARTNER.TEST' })
  java = stack.use(new ToolRunner(kdc.dir, ['KerberosNames'], [krb5Option()]))
  const authority = issue(kdc.dir, 'ca', { isAuthority: true })
  const tlsPort = await freePort()
  const overrides = {
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': issue(kdc.dir, 'localhost', { by: authority, names: 'DNS:localhost' }).store,
    'odradek.audit.log': join(kdc.dir, 'audit.log')
  }
  const broker = stack.use(await startNode({ overrides, listeners: { TLS: { port: tlsPort, protocol: 'SASL_SSL' } } }))
  const old = [await messagesOf('alice'), await messagesOf('hasty')]
  const expiredAtMs = Date.now() + 13_000

  await t.test('rules give the names that the classes of Apache Kafka give', compareRules)
  await t.test("Java's tools, kcat and our commands log in, with and without TLS", () => useTools(broker, tlsPort))
  await t.test("our commands take the files and properties that Java's take", (t) => useJavaFiles(t, broker))
  await t.test('an old client sends its tokens without requests', () => sendBareTokens(broker))
  await t.test('an old sarama sends no handshake either', () => sendBareTokens(broker, { hasHandshake: false }))
  await testRefusals(t, broker)
  await t.test('as time passes', { concurrency: true }, async (t) => {
    await using cluster = await startMixedCluster()
    const PATH = `${dirname(kerberosProgram('kinit'))}:${process.env.PATH}`
    await Promise.all([
      t.test('a mixed cluster replicates across the expiry of its tickets', () => replicate(cluster)),
      t.test('a silent KDC delays neither other logins nor the disk', () => waitForSilentKdc(broker)),
      t.test('the commands of the guide print what it shows', async () => {
        await followGuide('kerberos', kdc.dir, { PATH, KRB5_CONFIG: kdc.config, KAFKA_OPTS: '' })
      })
    ])
  })
  await t.test('a ticket cache is renewed without a connection', () => renewCache(broker))
  await t.test('a skewed clock and an expired ticket are reported', async () => {
    const config = readFileSync(kdc.config, 'utf8').replace('\n', '\nclockskew = 1\n')
    await using strict = await startNode({
      kafkaOptions: nodeOptions('kafka', write('strict.conf', config)),
      overrides: {
        'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
        'authorizer.class.name': ''
      }
    })
    await until(() => assert.ok(Date.now() > expiredAtMs))
    for (const messages of old) assert.equal(await principalAt(sending(strict, ...messages)), 'refused')
    await logs(strict, /Clock skew too great.*Ticket expired/s)
  })
  await t.test('replaced keytabs are read without a restart', () => replaceKeytabs(broker))
})

async function compareRules(): Promise<void> {
  const principals = ['ann@A.COM', 'Ann@B.COM', 'ann@a.com', 'App.banana/h.a.com@A.COM', 'a/b/c@A.COM', 'a$1/@A.COM']
  const rules = ['DEFAULT', 'DEFAULT/L', 'default', 'RULE:[:$1]', 'RULE:[1:$1]x', 'RULE:[1:$1]([)', 'RULE:[1:$1]((a))']
  for (const format of ['1:$1', '1:$1@$0', '2:$1', '2:$2-$1@$0', '2:$1/$2', '1:$2', '1:$', '0:x'])
    for (const filter of ['', '()', '(a)', '(.*@A\\.COM)', '(\\p{Upper}.*)'])
      for (const edit of ['', 's/@.*//', 's/a/o/g', 's/(.)(.*)@.*/$2\\$$1/', 's/.*/x/g', 's/B/$3/'])
        for (const end of ['', '/L', 'U', '/,DEFAULT']) rules.push(`RULE:[${format}]${filter}${edit}${end}`)
  const cases = rules.flatMap((rule) => principals.map((principal) => `${principal},${rule}`))
  const theirs = (await java.run('KerberosNames', cases)).stdout.split('\n')
  for (const [index, text] of cases.entries()) {
    const [principal, ...list] = text.split(',')
    const ours = await Promise.try(() => `User:${kerberosNamer(list)({ principal, defaultRealm: 'A.COM' })}`).catch(
      ({ code }) => (code === 'PRINCIPAL_RULES_INVALID' ? 'invalid' : 'refused')
    )
    assert.equal(ours, theirs[index], `${text}: ${ours} and ${theirs[index]}`)
  }
}

async function useJavaFiles(t: TestContext, broker: BrokerProcess): Promise<void> {
  const config = readFileSync(kdc.config, 'utf8')
  const twoHosts = config.replace('kdc = ', `kdc = 127.0.0.1:${await freePort()} `)
  const noCache = (flag: string) =>
    `com.sun.security.auth.module.Krb5LoginModule ${flag} useTicketCache=true ticketCache="${kdc.dir}/none" doNotPrompt=true;`
  const rows: Record<string, { config?: string; section?: string; property?: string; isRefused?: boolean }> = {
    'an indented krb5.conf': { config: config.replace(/^/gm, '  ') },
    'two hosts in one line': { config: twoHosts },
    'two hosts in an included file': { config: `include ${write('included.conf', twoHosts)}\n` },
    'a sufficient cache before a keytab': { section: noCache('sufficient') + jaas('alice') },
    'a required cache before a keytab': { section: noCache('required') + jaas('alice'), isRefused: true },
    'the module of another mechanism': {
      section: `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b"; ${jaas('alice')}`
    },
    'the principal as a property': { section: jaas('alice').replace(/principal="\w+"/, ''), property: 'alice' },
    'a property that replaces the principal': { section: jaas('bob', keytab('alice')), property: 'alice' }
  }
  const client = write('plain.properties', 'security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\n')
  const args = ['--bootstrap-server', `localhost:${broker.port}`, '--command-config', client, '--list']
  for (const [name, row] of Object.entries(rows)) {
    await t.test(name, async () => {
      const KAFKA_OPTS = [
        krb5Option(write('other.conf', row.config ?? config)),
        `-Djava.security.auth.login.config=${write('other.jaas', `KafkaClient { ${row.section ?? jaas('alice')} };`)}`,
        ...(row.property ? [`-Dsun.security.krb5.principal=${row.property}`] : [])
      ].join(' ')
      const command = join(repositoryRoot, 'bin/kafka-topics')
      const { exitCode, stdout, stderr } = await runProcess(command, args, { env: { KAFKA_OPTS }, timeoutMs: 60_000 })
      assert.equal(exitCode, row.isRefused ? 1 : 0, stdout + stderr)
      assert.match(stdout + stderr, row.isRefused ? /has no valid ticket/ : /^SASL_PLAINTEXT$/m)
    })
  }
}

async function useTools(broker: BrokerProcess, tlsPort: number): Promise<void> {
  const ca = join(kdc.dir, 'ca.pem')
  const file = `-Djava.security.auth.login.config=${write('client.jaas', `KafkaClient { ${jaas('alice')} };`)}`
  kdc.run('kinit', '-c', 'cache', '-kt', keytab('alice'), 'alice')
  for (const [name, port] of Object.entries({ SASL_PLAINTEXT: broker.port, SASL_SSL: tlsPort })) {
    const text = `security.protocol=${name}\nsasl.kerberos.service.name=kafka\nssl.truststore.type=PEM\nssl.truststore.location=${ca}\n`
    const common = ['--bootstrap-server', `localhost:${port}`, '--topic', name, '--command-config']
    const created = await java.run(javaTools.topics, [
      ...common,
      write('java', `${text}sasl.jaas.config=${jaas('alice')}`),
      '--create'
    ])
    assert.equal(created.exitCode, 0, created.stdout + created.stderr)
    const options = [`security.protocol=${name}`, `ssl.ca.location=${ca}`, 'sasl.kerberos.min.time.before.relogin=0']
    const args = ['-P', '-b', `localhost:${port}`, '-t', name, ...options.flatMap((option) => ['-X', option])]
    const sent = await runProcess('kcat', args, {
      stdin: 'from kcat\n',
      env: { KRB5_CONFIG: kdc.config },
      timeoutMs: 60_000
    })
    assert.equal(sent.exitCode, 0, sent.stderr)
    const read = await runProcess(
      join(repositoryRoot, 'node_modules/.bin/kafka-console-consumer'),
      [...common, write('ours', text), '--from-beginning', '--max-messages', '1'],
      { env: { KAFKA_OPTS: `${krb5Option()} ${file}` } }
    )
    assert.equal(read.stdout, 'from kcat\n', read.stderr)
  }
  // The library finds the user's ticket cache, and the JAAS file as a worker of Connect does.
  process.env.KAFKA_OPTS += ` ${file}`
  for (const login of [
    { sasl: { mechanism: 'gssapi' } },
    {
      securityProtocol: 'SASL_PLAINTEXT',
      ...settings,
      'sasl.jaas.config': jaas('bob').replace(/principal=.*/, 'useTicketCache=true;')
    },
    { securityProtocol: 'SASL_PLAINTEXT', ...settings }
  ] as const) {
    await using kafka = new Kafka({ brokers: broker.bootstrapServers, ...login })
    assert.ok((await kafka.admin().listTopics()).has('SASL_SSL'))
  }
}

async function sendBareTokens({ port }: BrokerProcess, { hasHandshake = true } = {}): Promise<void> {
  const socket = connect(port, 'localhost')
  using _ = { [Symbol.dispose]: () => socket.destroy() }
  const reader = new FrameReader(() => 1e6)
  const exchange = async (...buffers: readonly Buffer[]): Promise<Buffer> => {
    socket.write(Buffer.concat(buffers))
    for (;;) {
      reader.push((await once(socket, 'data', { signal: AbortSignal.timeout(30_000) }))[0])
      const frame = reader.next()
      if (frame !== undefined) return frame
    }
  }
  const header = { apiVersion: 0, correlationId: 77, clientId: null }
  const [token, choice] = await messagesOf('alice')
  if (hasHandshake)
    await exchange(...protocol.encodeRequestFrame(protocol.SaslHandshakeRequest, header, { mechanism: 'GSSAPI' }))
  await exchange(int32(token.length), token)
  // The first request is larger than those before a login may be.
  const groups = Array.from({ length: 20 }, (_, index) => String(index).padEnd(30_000))
  const request = protocol.encodeRequestFrame(protocol.DescribeGroupsRequest, header, { groups })
  assert.equal((await exchange(int32(choice.length), choice, ...request)).readInt32BE(0), 77)
}

async function testRefusals(t: TestContext, broker: BrokerProcess): Promise<void> {
  const refuses = async (target: Target, cause: RegExp) => {
    const from = broker.output().length
    await assert.rejects(connectTo(target), { code: 'SASL_AUTHENTICATION_FAILED', message: /log has the cause$/ })
    await until(() => assert.match(broker.output().slice(from), cause))
  }
  await t.test('ACLs and the audit log have the short name', async () => {
    const sasl = { mechanism: 'gssapi', principal: 'bob', keytab: keytab('bob') } as const
    await using kafka = new Kafka({ brokers: broker.bootstrapServers, sasl })
    await assert.rejects(kafka.admin().describeAcls({}), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
    await until(() => assert.match(readFileSync(join(kdc.dir, 'audit.log'), 'utf8'), /"User:bob".*"DENIED"/))
  })
  await t.test('a replayed, damaged or foreign ticket is refused with its cause', async () => {
    const used = await messagesOf('alice')
    assert.equal(await principalAt(sending(broker, ...used)), 'alice')
    await refuses(sending(broker, ...used), /Request is a replay/)
    const [token] = await messagesOf('alice')
    for (const damaged of [Buffer.alloc(0), Buffer.from('text'), token.subarray(0, 200), Buffer.alloc(200_000)])
      await refuses(sending(broker, damaged), /GSSAPI: .*token/i)
    await refuses(sending(broker, Buffer.from(token).fill(0, token.length - 8)), /integrity check failed/)
    await refuses(sending(broker, token, (await messagesOf('bob'))[1]), /GSSAPI: .*(integrity|signature)/i)
    await refuses(as(broker, 'stranger@PARTNER.TEST'), /No rule .* applies to stranger@PARTNER.TEST/)
    await refuses(as(broker, 'alice', { serviceName: 'brief' }), /brief\/localhost/)
    assert.equal(await principalAt(sending(broker, (await ticket('alice')).token)), 'refused')
  })
  await t.test('a client without a ticket reports why', async () => {
    const fails = (options: Record<string, string>, message: RegExp) =>
      assert.rejects(connectTo(as(broker, 'alice', options)), { code: 'SASL_LOGIN_FAILED', message })
    await fails({ keyTab: keytab('bob') }, /bob.keytab: Keytab contains no suitable keys for alice/)
    await fails({ keyTab: keytab('none') }, /none.keytab.* not found/)
    await fails({ serviceName: 'other' }, /other\/localhost.* not found in Kerberos database/)
    await fails({ useKeyTab: 'false', useTicketCache: 'true', principal: 'bob' }, /run kinit/)
  })
  await t.test('a node does not start with a wrong keytab, or without the library', async () => {
    const overrides = { 'listener.name.controller.gssapi.sasl.jaas.config': jaas('kafka/localhost', keytab('bob')) }
    await ends({ overrides }, /bob.keytab cannot be used for kafka\/localhost: No key table entry/)
    await ends({ env: { ODRADEK_GSSAPI_LIBRARY: 'none.so' } }, /MIT Kerberos is missing; install/)
  })
}

/** A node binds its ports before it checks its keytab. */
async function ends(options: BrokerOptions, cause: RegExp): Promise<void> {
  await using node = await startNode(options).catch(({ message }) => void assert.match(message, cause))
  if (node !== undefined) await until(() => assert.ok(node.exited && cause.test(node.output()), node.output()))
}

function startMixedCluster(): Promise<ProcessCluster> {
  const overrides = {
    ...nodeSettings('brief'),
    'connections.max.reauth.ms': '4000',
    'sasl.kerberos.ticket.renew.window.factor': '0.6'
  }
  const nodes = [{ kind: 'odradek' }, { kind: 'apache' }] as const
  return ProcessCluster.start(nodes, overrides, { kafkaOptions: nodeOptions('brief') })
}

async function replicate(cluster: ProcessCluster): Promise<void> {
  const sasl = {
    mechanism: 'gssapi',
    serviceName: 'brief',
    principal: 'brief/localhost',
    keytab: keytab('brief')
  } as const
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers, sasl, logger: quiet })
  const create = async () => kafka.admin().createTopics([{ name: 'both', numPartitions: 2, replicationFactor: 2 }])
  await until(() => create().catch(({ code }) => assert.equal(code, 'TOPIC_ALREADY_EXISTS')))
  let producer = kafka.producer()
  // Each node leads one partition, and an acknowledgement needs both. By the end, each session has had a new ticket.
  const endMs = Date.now() + 15_000
  let sent = 0
  await eventually(async () => {
    const isLast = Date.now() > endMs
    // Apache Kafka has no key for a moment while it logs in again, and then refuses clients.
    await Promise.all(
      [0, 1].map((partition) => producer.send({ topic: 'both', partition, value: `record ${sent}.` }))
    ).catch((error) => {
      producer = kafka.producer()
      throw error
    })
    sent++
    assert.ok(isLast)
  }, 90_000)
  for (const node of cluster.ids.map((id) => cluster.node(id))) {
    for (const partition of [0, 1]) {
      const segment = readFileSync(join(node.dataDir, `both-${partition}`, `${'0'.repeat(20)}.log`), 'latin1')
      assert.equal(new Set(segment.match(/record \d+\./g)).size, sent)
    }
    await until(async () => {
      assert.equal(await principalAt(as(node, 'etl/host@PARTNER.TEST', { serviceName: 'brief' })), 'ETL-HOST')
      const messages = await messagesOf('bob', { service: 'brief', authorizationId: 'alice@EXAMPLE.TEST' })
      assert.equal(await principalAt(sending(node, ...messages)), 'bob')
    })
  }
  assert.doesNotMatch(cluster.node(1).output(), /GSSAPI: |cannot log in|issued no ticket/)
}

async function waitForSilentKdc(broker: BrokerProcess): Promise<void> {
  const refusal = { code: 'CONNECTION_FAILED', retriable: true, message: /KDC/ }
  const waiting = Promise.all(silentUsers.map((user) => assert.rejects(connectTo(as(broker, user)), refusal)))
  await until(() => assert.ok(kdc.unanswered.length >= silentUsers.length))
  for (const socket of kdc.unanswered) socket.resume()
  await readFile(kdc.config)
  assert.equal(await principalAt(as(broker, 'bob')), 'bob')
  assert.ok(
    kdc.unanswered.every((socket) => !socket.readableEnded),
    'the library still waits'
  )
  await waiting
}

async function renewCache(broker: BrokerProcess): Promise<void> {
  const ticketCache = join(kdc.dir, 'renewed')
  kdc.run('kinit', '-c', ticketCache, '-r', '1h', '-kt', keytab('hasty'), 'hasty')
  const validity = () => /.*krbtgt/.exec(kdc.run('klist', '-c', ticketCache))?.[0]
  const first = validity()
  const target = as(broker, 'hasty', { useKeyTab: 'false', useTicketCache: 'true', ticketCache })
  assert.equal(await principalAt(target), 'hasty')
  await until(() => assert.notEqual(validity(), first))
  assert.equal(await principalAt(target), 'hasty')
}

async function replaceKeytabs(broker: BrokerProcess): Promise<void> {
  kdc.admin('ktadd -k next.keytab kafka/localhost')
  kdc.add('carol')
  assert.equal(await principalAt(as(broker, 'carol')), 'refused')
  await logs(broker, /kvno 3 .*in keytab/)
  renameSync(keytab('next'), keytab('kafka'))
  assert.equal(await principalAt(as(broker, 'carol')), 'carol')
  // Bob has a ticket for the former key. Its refusal makes him log in again, with a keytab that is new as well.
  kdc.admin('ktadd -k next.keytab bob')
  renameSync(keytab('next'), keytab('bob'))
  await until(async () => assert.equal(await principalAt(as(broker, 'bob')), 'bob'))
}
