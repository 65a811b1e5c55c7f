// The console and the schema registry beside a node: their processes, and whom they let in.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect, Socket } from 'node:net'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { getHeapStatistics } from 'node:v8'
import { assertFields } from '@odradek/testkit/assert-fields'
import { CertificateFolder } from '../src/certificates.ts'
import { createConsoleHandler, createConsoleServer } from '../src/console/server.ts'
import { serveNodeServices, stopAfterServices } from '../src/node-services.ts'
import { serveNodeRegistry } from '../src/registry/node-registry.ts'
import { secureNode } from '../src/secure.ts'
import { readKeyStore } from '../src/services/key-store.ts'
import { listenForConsole } from '../src/services/listener.ts'
import { serveParent } from '../src/services/serve-parent.ts'
import { ServedByChild } from '../src/services/served-by-child.ts'
import { Child } from '../src/services/supervisor.ts'
import {
  assertPending,
  fakeParent,
  fakeProcesses,
  fakeTime,
  occupyPort,
  shareMocks,
  temporaryFolder,
  turn,
  until
} from './fakes.ts'

const host = '127.0.0.1'
const anywhere = { host, port: 0 }
const DAY_MS = 86_400_000
const read = (path: string) => readFileSync(path, 'utf8')
const visit = (port = 0) => once(connect(port, host).resume(), 'close')

test('a child exits neither with a failed message nor before its last output, for which it gets a second', async (t) => {
  const [children, pass] = [fakeProcesses(t), fakeTime(t)]
  const child = new Child('program', { execArgv: ['--inspect=1', '--other'] })
  assert.equal(children[0].options.execArgv?.[0], '--other')
  children[0].emit('error', new Error('EPIPE'))
  children[0].emit('exit', 3, null)
  children[0].disconnect()
  const socket = new Socket()
  child.handOver(socket)
  await assertPending(child.ended)
  await pass(1000)
  assert.equal(await child.ended, 'exit code 3')
  assert.equal(children[0].stdio[4].destroyed, true)
  assert.equal(socket.destroyed, true)
  assert.deepEqual(children[0].sent, [])
})

test('an idle service exits unless a connection is on its way to it, and a lost one starts again', async (t) => {
  const children = fakeProcesses(t)
  const losses = t.mock.method(console, 'error', () => {}).mock
  const audited: unknown[] = []
  const service = new ServedByChild({ name: 'n', program: 'p', audit: (event) => audited.push(event) }, { a: 1 })
  const sockets = [new Socket(), new Socket()]
  for (const socket of sockets) service.take(socket)
  for (const message of [{ idleAfter: 1 }, { event: 'e' }]) await children[0].report(message)
  assert.deepEqual(children[0].sent, [{ a: 1 }, 'connection', 'connection'])
  assert.equal(children[0].connected, true)
  assert.deepEqual(audited, ['e'])
  assert.equal(sockets[0].destroyed, true)
  await children[0].exit()
  service.take(new Socket())
  await children[1].report({ idleAfter: 1 })
  service.take(new Socket())
  await children[1].report({ idleAfter: 1 }).then(() => children[1].exit(0))
  await assertPending(service.close())
  await children[2].exit()
  assert.equal(children[1].connected, false)
  assert.equal(children[2].isKilled, false)
  assert.equal(losses.callCount(), 1)
})

test("only a service that grows with the cluster gets a share of the node's heap", (t) => {
  const children = fakeProcesses(t)
  for (const growsWithCluster of [false, true]) {
    new ServedByChild({ name: 'n', program: 'p', growsWithCluster }, {}).take(new Socket())
  }
  const half = Math.ceil(getHeapStatistics().heap_size_limit / 2 ** 21)
  assert.deepEqual(
    children.map(({ options }) => options.execArgv?.[0]),
    [512, Math.max(512, half)].map((megabytes) => `--max-old-space-size=${megabytes}`)
  )
})

test('a service counts the connections that it has lost on their way, and exits with its parent but not with Ctrl-C', (t) => {
  const { events, sent } = fakeParent(t)
  serveParent((_, onIdle) => ({ take: onIdle, close: async () => {} }))
  const socket = new Socket()
  for (const message of [[{}], ['connection'], ['connection', socket]]) events.emit('message', ...message)
  socket.emit('error', new Error('reset'))
  assert.ok(events.emit('SIGINT') && events.emit('disconnect') && socket.destroyed)
  assert.deepEqual(sent, [{ idleAfter: 2 }, 'exit 0'])
})

test('a service that ignores the request to stop is killed after five seconds', async (t) => {
  const [children, pass] = [fakeProcesses(t), fakeTime(t)]
  t.mock.method(console, 'error', () => {})
  const service = new ServedByChild({ name: 'n', program: 'p' }, {})
  service.take(new Socket())
  const closed = service.close()
  await pass(4999)
  assert.equal(children[0].isKilled, false)
  await pass(1)
  assert.equal(children[0].isKilled, true)
  await closed
})

test('a service ignores signals to its process group, and exits only after its server has closed', async (t) => {
  const { events, sent } = fakeParent(t)
  const closed = Promise.withResolvers<void>()
  serveParent(() => ({ take() {}, close: () => closed.promise }))
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) assert.ok(events.emit(signal), signal)
  for (const message of [{}, 'stop']) events.emit('message', message)
  await turn()
  assert.equal(sent.length, 0)
  closed.resolve()
  await turn()
  assert.deepEqual(sent, [{ isClosed: true }, 'exit 0'])
})

for (const isStuck of [false, true]) {
  test(`a closing server ${isStuck ? 'abandons a stuck request' : 'answers a request in flight'}, and waits for no event stream`, async (t) => {
    const pass = fakeTime(t)
    const result = Promise.withResolvers<string>()
    async function* endless(): AsyncGenerator<string> {
      yield await new Promise<string>(() => {})
    }
    let requests = 0
    const answer = async ({ url }: { url: string }) => {
      requests++
      const isStream = url === '/events'
      const headers = { 'content-type': isStream ? 'text/event-stream' : 'text/plain' }
      return { status: 200, headers, body: isStream ? endless() : await result.promise }
    }
    const { port, close } = await listenForConsole(anywhere, async () => createConsoleServer({ answer }))
    const [response] = ['/', '/events'].map((path) => {
      const socket = connect(port, host)
      socket.write(`GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`)
      return text(socket)
    })
    await until(() => requests === 2)

    const closed = close()
    await assert.rejects(visit(port), { code: 'ECONNREFUSED' })
    await assertPending(closed)
    if (isStuck) await pass(3000)
    else result.resolve('done')
    await closed
    assert.match(await response, isStuck ? /^$/ : /200 OK.*Connection: close.*done$/s)
  })
}

test('the processes of the services get all brokers and their protection, and stop before the brokers', async (t) => {
  const children = fakeProcesses(t)
  const authorizer = { superUsers: ['User:a'], allowsWithoutAcl: false }
  const plans = ['a:1', 'b:1'].map((brokers) => {
    const client = { brokers, settings: {} }
    const registry = {
      listener: anywhere,
      client,
      authorizer,
      isAudited: true,
      tokens: ['', '2'].map((digit) => ({ ...client, brokers: brokers + digit, subjectClaim: 'sub' }))
    }
    return {
      listener: anywhere,
      access: { ...client, hasLogin: true },
      registry,
      http: { listener: undefined, properties: {} },
      hasAcls: true,
      isReadOnly: true,
      hostNames: ['public']
    }
  })
  const audited: unknown[] = []
  const services = await serveNodeServices(plans, {}, (event) => audited.push(event))
  for (const service of [services.console, services.registry]) await visit(service?.port)
  await children[1].report({ event: 'e' })
  const stopBrokers = t.mock.fn(async () => {})
  const stopped = stopAfterServices(services, stopBrokers)
  await assertPending(stopped)
  assert.deepEqual(
    children.map(({ sent }) => sent.at(-1)),
    ['stop', 'connection'],
    'the registry outlives its clients'
  )
  await children[0].exit(0)
  await until(() => children[1].sent.includes('stop'))
  assert.equal(stopBrokers.mock.callCount(), 0)
  await children[1].exit(0)
  await stopped
  assert.equal(stopBrokers.mock.callCount(), 1)
  const all = { brokers: 'a:1,b:1' }
  assertFields(children[0].sent[0], {
    ...all,
    hasLogin: true,
    isReadOnly: true,
    registry: { inheritsLogin: true }
  })
  assertFields(children[1].sent[0], {
    ...all,
    login: all,
    tokens: [all, { brokers: 'a:12,b:12' }],
    authorizer,
    needsName: true,
    isAudited: true,
    isLocal: true,
    mayFork: true
  })
  assert.equal(children[0].isKilled, false)
  assert.equal(children[1].isKilled, false)
  assert.deepEqual(audited, ['e'])
})

test('a node that cannot identify callers has no registry, and only a configured address must be free', async (t) => {
  const client = { brokers: 'a:1', settings: {} }
  const taken = { host, port: await occupyPort(t) }
  const rows: [object, RegExp][] = [
    [{}, /^none, because no listener/],
    [{ client: undefined }, /no listener for clients/],
    [{ tokens: [client] }, /log in as a user/],
    [{ hasAnonymousTls: true }, /:\d+$/],
    [{ tokens: [client], listener: undefined }, /^none\. .*something else listens/],
    [{ tokens: [client], listener: taken }, /^CONSOLE_ADDRESS$/],
    [{ listener: 'off' }, /^undefined$/]
  ]
  for (const [plan, expected] of rows) {
    const served = await serveNodeRegistry(
      { access: 'no passwords', registry: { listener: anywhere, client, ...plan } },
      taken
    ).catch(({ code }) => ({ text: code, close() {} }))
    await served?.close?.()
    assert.match(String(served?.text), expected)
  }
})

const certificates = (t: TestContext) => new CertificateFolder(temporaryFolder(t))

test('a body that is too long reaches no route, even if it never ends, and failed requests give their memory back', async (t) => {
  const handle = createConsoleHandler({
    answer: async ({ body, exceededBytes }) =>
      body === '' ? { status: 413, headers: {}, body: `${exceededBytes}` } : assert.fail('failed')
  })
  const post = (body: Readable) =>
    handle({ method: 'POST', url: '/', headers: {}, address: host, body, signal: t.signal })
  const chunk = Buffer.alloc(2 ** 21)
  const endless = Array(100).fill(chunk).values()
  for (const chunks of [[chunk, Buffer.of(1)], endless])
    assert.deepEqual(await post(Readable.from(chunks)), {
      status: 413,
      headers: { connection: 'close' },
      body: '2097152'
    })
  assert.ok(!endless.next().done)
  for (let count = 0; count < 17; count++) await assert.rejects(post(Readable.from([chunk])), /failed/)
})

test('a certificate is replaced for a new host, before it expires, and with its authority', (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.UTC(2026, 0, 1) })
  const folder = certificates(t)
  let hosts = ['a']
  const issue = () => [read(new CertificateFolder(folder.path).issue('n', hosts)), read(folder.file('ca.pem'))]
  const rows: [() => unknown, boolean[]][] = [
    [() => (hosts = ['a', 'b']), [true, false]],
    [() => (hosts = ['a', host]), [true, false]],
    [() => rmSync(folder.file('ca.key')), [true, true]],
    [() => rmSync(folder.file('ca.pem')), [true, true]],
    [() => t.mock.timers.tick(794 * DAY_MS), [false, false]],
    [() => t.mock.timers.tick(2 * DAY_MS), [true, false]],
    [() => t.mock.timers.tick(30 * DAY_MS), [true, true]]
  ]
  for (const [change, replaced] of rows) {
    const before = issue()
    change()
    assert.deepEqual(
      issue().map((pem, index) => pem !== before[index]),
      replaced,
      String(change)
    )
  }
  writeFileSync(folder.file('mixed.pem'), issue().reverse().join(''))
  assert.throws(() => readKeyStore(folder.file('mixed.pem')), /does not match its key/)
})

test('a secure node keeps its password and its keys to itself, and has a certificate for an IPv6 host', (t) => {
  const options = { data: `${temporaryFolder(t)}/data`, port: 9092, host: 'fd00::1' }
  assert.deepEqual(secureNode(options), secureNode(options))
  assert.ok(new X509Certificate(read(`${options.data}-secure/broker.pem`)).checkIP('fd00::1'))
  for (const name of process.platform === 'win32'
    ? []
    : ['', 'ca.key', 'broker.pem', 'admin.properties', 'server.properties'])
    assert.equal(statSync(`${options.data}-secure/${name}`).mode & 0o077, 0, name)
})

test('the first visit after a renewal gets the new certificate, and only clients of the new authority have a name', async (t) => {
  t.mock.timers.enable({ apis: ['Date', 'setTimeout'], now: Date.now() })
  shareMocks(t)
  const folder = certificates(t)
  const clientTrust = { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': folder.file('ca.pem') }
  const keyStore = folder.issue('server', [host])
  const answer = async (request: object) => ({
    status: Reflect.get(request, 'certificate') ? 200 : 401,
    headers: {},
    body: ''
  })
  const { port, close } = await listenForConsole(anywhere, async () =>
    createConsoleServer({ answer }, read(keyStore), { keyStore, clientTrust })
  )
  t.after(close)
  async function status(pem: string) {
    const socket = connectTls({ host, port, ca: read(folder.file('ca.pem')), key: pem, cert: pem })
    socket.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n')
    return (await text(socket)).split(' ')[1]
  }
  const old = read(folder.issue('ann'))
  assert.equal(await status(old), '200')
  rmSync(folder.file('ca.key'))
  const next = new CertificateFolder(folder.path)
  next.issue('server', [host])
  t.mock.timers.tick(5_000)
  assert.deepEqual([await status(read(next.issue('ann'))), await status(old)], ['200', '401'])
})

test('a listener on all addresses names loopback in its URL', async (t) => {
  const { port, url, close } = await listenForConsole({ host: '0.0.0.0', port: 0 }, async () =>
    createConsoleServer({ answer: async () => ({ status: 200, headers: {}, body: 'tea' }) })
  )
  t.after(close)
  assert.equal(url, `http://127.0.0.1:${port}`)
})
