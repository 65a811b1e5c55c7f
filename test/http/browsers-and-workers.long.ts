// Chromium and Cloudflare's workerd send and follow through nginx and two instances of the HTTP service, on three nodes
// with TLS, passwords and ACLs, while instances and nodes are killed and tokens expire. It needs Linux, `chromium` and
// `nginx`, and takes two minutes, so `npm test` leaves it out: node test/http/browsers-and-workers.long.ts
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { CertificateFolder } from '@odradek/server/certificates'
import { Browser } from '@odradek/testkit/browser'
import { build } from 'rolldown'
import { generateTokenKeys } from '../../packages/programs/odradek/src/http/index.ts'
import { eventually } from '../client/eventually.ts'
import { shortBrokerSessions, temporaryDir } from '../support/brokers.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { repositoryRoot, workerdProgram } from '../support/toolchains.ts'
import { type Report, type Seen, tokenFor, type Visit } from './visitor.ts'

const workerd = workerdProgram()

// The other programs might call their makers, so all of this runs where there is only loopback, and every port is free.
if (process.env.ODRADEK_TEST_NAMESPACE === undefined) {
  const unshare = [
    'unshare',
    process.getuid?.() === 0 ? '-n' : '-rn',
    'sh',
    '-c',
    'ip link set lo up && exec "$@"',
    'sh'
  ]
  process.execve?.('/usr/bin/env', ['env', 'ODRADEK_TEST_NAMESPACE=1', ...unshare, ...process.argv], process.env)
  throw new Error('This test needs Linux')
}

const PORTS = { nginx: 28080, instances: [28081, 28082], app: 28083, worker: 28084 }
const urlOfPort = (port: number): string => `http://127.0.0.1:${port}`
const PLACE = { url: urlOfPort(PORTS.nginx), appUrl: urlOfPort(PORTS.app), topic: 'inbox', partitions: 6 }
/** One name of each pair begins with the other. */
const USERS = { browser: ['ann', 'anna'], worker: ['bo', 'bob'] }
const ALL_USERS = Object.values(USERS).flat()
const STEP_MS = 90_000

const folder = temporaryDir('browsers')
const certificates = new CertificateFolder(join(folder, 'certificates'))
const trust = { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': certificates.file('ca.pem') }
const keys = await generateTokenKeys()

function save(name: string, text: string): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

function startCluster(): Promise<ProcessCluster> {
  const login = 'username="admin" password="admin" user_admin="admin" user_web="web"'
  return ProcessCluster.start([{}, {}, {}], {
    ...shortBrokerSessions,
    ...trust,
    'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:SSL',
    'listener.name.controller.ssl.client.auth': 'required',
    'listener.name.plaintext.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${login};`,
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': certificates.issue('broker', ['localhost']),
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:CN=broker,O=Odradek development'
  })
}

/** Resolves when the program responds at its port. */
async function serve(t: TestContext, port: number, [program, ...args]: string[]): Promise<ChildProcess> {
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] })
  t.after(() => child.kill('SIGKILL'))
  await eventually(async () => (await fetch(urlOfPort(port), { method: 'OPTIONS' })).text(), STEP_MS)
  return child
}

function startInstance(t: TestContext, port: number, bootstrapServers: string): Promise<ChildProcess> {
  const properties = {
    listeners: urlOfPort(port),
    'bootstrap.servers': bootstrapServers,
    'client.security.protocol': 'SASL_SSL',
    ...Object.fromEntries(Object.entries(trust).map(([name, value]) => [`client.${name}`, value])),
    'schema.registry.url': '',
    'access.control.allow.origin': PLACE.appUrl,
    'token.key.app': keys.publicKey,
    'token.key.app.username': 'web',
    'token.key.app.password': 'web'
  }
  const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
  const program = join(repositoryRoot, 'packages/programs/cli/bin/kafka-rest-start.mjs')
  return serve(t, port, [process.execPath, program, save(`${port}.properties`, lines.join(''))])
}

/** It has nginx's defaults for buffering and retries. */
function startNginx(t: TestContext): Promise<ChildProcess> {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`)
  const config = `daemon off; master_process off; pid nginx.pid; error_log nginx.log; events {}
    http {
      access_log off; ${paths.join(' ')}
      upstream kafka { ${PORTS.instances.map((port) => `server 127.0.0.1:${port} fail_timeout=1s;`).join(' ')} }
      server { listen 127.0.0.1:${PORTS.nginx}; location / { proxy_pass http://kafka; proxy_http_version 1.1; } }
    }`
  return serve(t, PORTS.nginx, ['nginx', '-p', folder, '-e', 'nginx.log', '-c', save('nginx.conf', config)])
}

function startWorker(t: TestContext, script: string): Promise<ChildProcess> {
  save('visitor.js', script)
  const config = `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [
        (name = "main", worker = (modules = [(name = "main", esModule = embed "visitor.js")], compatibilityDate = "2026-01-01")),
        (name = "internet", network = (allow = ["local"]))
      ],
      sockets = [(name = "http", address = "127.0.0.1:${PORTS.worker}", http = (), service = "main")]
    );`
  return serve(t, PORTS.worker, [workerd, 'serve', save('worker.capnp', config)])
}

/** The server of the page, on another origin than the service. It counts the sends that each user begins. */
async function startApp(t: TestContext, script: string) {
  const state = { isSending: true, sends: new Map<string, number>(), stopped: new Set<string>() }
  const server = createServer(async ({ url = '' }, response) => {
    const [, route, user] = url.split('/')
    if (route === 'token') return void response.end(await tokenFor(keys.privateKey, { ...PLACE, user }))
    if (route === 'visitor.js') return void response.setHeader('content-type', 'text/javascript').end(script)
    if (route !== 'is-sending') return void response.setHeader('content-type', 'text/html').end('<title>Inbox</title>')

    state.sends.set(user, (state.sends.get(user) ?? 0) + 1)
    if (!state.isSending) state.stopped.add(user)
    response.end(String(state.isSending))
  })
  await once(server.listen(PORTS.app, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return state
}

async function visitInBrowser(browser: Browser, visit: Visit): Promise<Report> {
  const call = `import('/visitor.js').then(({ visit }) => visit(${JSON.stringify(visit)})).catch(String)`
  const report = await browser.evaluate(call)
  assert.equal(typeof report, 'object', String(report))
  return report as Report
}

async function visitInWorker(visit: Visit): Promise<Report> {
  const body = JSON.stringify({ ...visit, privateKey: keys.privateKey })
  const response = await fetch(urlOfPort(PORTS.worker), { method: 'POST', body })
  assert.equal(response.status, 200)
  return (await response.json()) as Report
}

/** Ends each partition with a last record for each user, and returns what the brokers have up to there. */
async function endAndReadLog(kafka: Kafka): Promise<Seen[]> {
  const { topic } = PLACE
  const partitions = Array.from({ length: PLACE.partitions }, (_, partition) => ({ topic, partition }))
  const last = partitions.flatMap(({ partition }) =>
    ALL_USERS.map((user) => ({ partition, key: `${user}/last`, value: 'last' }))
  )
  await kafka.producer().sendBatch(topic, last)

  const consumer = kafka.consumer({ 'auto.offset.reset': 'earliest' })
  consumer.assign(partitions)
  const log: Seen[] = []
  while (log.filter(({ value }) => value === 'last').length < last.length) {
    for (const { partition, offset, key, value } of await consumer.poll())
      log.push({ partition, offset, key: String(key), value: String(value) })
  }
  return log
}

function checkReport(user: string, report: Report, log: readonly Seen[]): void {
  const own = log.filter(({ key }) => String(key).startsWith(`${user}/`))
  assert.deepEqual(
    Map.groupBy(report.seen, ({ partition }) => partition),
    Map.groupBy(own, ({ partition }) => partition),
    `${user} sees its records, once and in order`
  )

  const copies = Map.groupBy(own, ({ value }) => value)
  for (const { value, stored, partition, offset } of report.sent) {
    const found = copies.get(value) ?? []
    assert.ok(found.length <= (stored === 'no' ? 0 : 1), `${value} is "${stored}", and stored ${found.length} times`)
    if (stored !== 'yes') continue
    assert.equal(found.at(0)?.partition, partition, `${value} is stored`)
    if (offset !== -1) assert.equal(found[0].offset, offset)
  }
  assert.deepEqual([report.gaps, report.foreignStatus], [0, 403])
  assert.ok(report.tokens > 3 && report.reconnections > 0, `${user} has met expired tokens and killed instances`)
}

test('browsers and workers see exactly their own records through all faults', { timeout: 600_000 }, async (t) => {
  await using cluster = await startCluster()
  const { bootstrapServers } = cluster
  const sasl = { mechanism: 'PLAIN', username: 'admin', password: 'admin' } as const
  await using kafka = new Kafka({ brokers: bootstrapServers, 'security.protocol': 'SASL_SSL', ...trust, sasl })
  const admin = kafka.admin()
  await admin.createTopics([{ name: PLACE.topic, numPartitions: PLACE.partitions }])
  const acl = { resourceType: 'TOPIC', resourceName: PLACE.topic, patternType: 'LITERAL', host: '*' } as const
  await admin.createAcls(
    (['READ', 'WRITE'] as const).map((operation) => ({ ...acl, principal: 'User:web', operation, permission: 'ALLOW' }))
  )

  const [{ code: script }] = (await build({ input: join(import.meta.dirname, 'visitor.ts'), write: false })).output
  const instances = await Promise.all(PORTS.instances.map((port) => startInstance(t, port, bootstrapServers)))
  const [app] = await Promise.all([startApp(t, script), startNginx(t), startWorker(t, script)])
  const browser = await Browser.open(join(folder, 'profile'))
  t.after(() => browser.close())
  await browser.goTo(`${PLACE.appUrl}/`)

  const visits = Promise.all([
    ...USERS.browser.map((user) => visitInBrowser(browser, { ...PLACE, user })),
    ...USERS.worker.map((user) => visitInWorker({ ...PLACE, user }))
  ])
  const unlessFailed = (step: Promise<unknown>) => Promise.race([step, visits])
  const awaitSends = () => {
    const before = new Map(app.sends)
    const hasSent = (user: string) => (app.sends.get(user) ?? 0) > (before.get(user) ?? 0) + 30
    return unlessFailed(eventually(() => assert.ok(ALL_USERS.every(hasSent), 'all users send'), STEP_MS))
  }
  const awaitInSync = () =>
    eventually(async () => {
      const [{ partitions }] = (await admin.describeTopics([PLACE.topic])).values()
      assert.ok(partitions.every(({ isr }) => isr.length === 3))
    }, STEP_MS)

  // Each node dies beside one instance, and the other instance dies as soon as the first is back.
  await awaitSends()
  for (const id of [1, 2, 3]) {
    await cluster.kill(id)
    for (const [index, port] of PORTS.instances.entries()) {
      instances[index].kill('SIGKILL')
      await awaitSends()
      instances[index] = await startInstance(t, port, bootstrapServers)
    }
    await cluster.startNode(id)
    await Promise.all([awaitSends(), awaitInSync()])
  }

  app.isSending = false
  await unlessFailed(eventually(() => assert.equal(app.stopped.size, ALL_USERS.length), STEP_MS))
  const log = await endAndReadLog(kafka)
  assert.deepEqual(
    log.filter(({ key }) => key === 'stranger/0'),
    []
  )
  for (const [index, report] of (await visits).entries()) {
    const { seen, sent, tokens, reconnections } = report
    const outcomes = Array.from(
      Map.groupBy(sent, ({ stored, code }) => (code === undefined ? stored : `${stored} (${code})`)),
      ([name, all]) => `${all.length} ${name}`
    )
    t.diagnostic(
      `${ALL_USERS[index]}: ${seen.length} seen; stored ${outcomes.join(', ')}; ${tokens} tokens, ${reconnections} retries`
    )
    checkReport(ALL_USERS[index], report, log)
    assert.ok(sent.filter(({ stored }) => stored === 'yes').length > 100)
  }
})
