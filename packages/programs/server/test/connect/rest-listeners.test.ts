import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { BODY_BYTES_MAX, ConfigError, type Settings } from '@odradek/connect'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { HttpHandler, HttpServerOptions, World } from '@odradek/world'
import { CertificateFolder } from '../../src/certificates.ts'
import { restWarnings } from '../../src/connect/addresses.ts'
import { createAuthenticator } from '../../src/connect/basic-auth.ts'
import { openRest } from '../../src/connect/rest-listeners.ts'
import { temporaryFolder, turn } from '../fakes.ts'

/** Its port 9 is in use. */
function fakeNetwork() {
  const virtual = new VirtualWorld()
  const open = new Map<number, HttpServerOptions & { handler: HttpHandler }>()
  const serveHttp = async (options: HttpServerOptions & { port: number }, handler: HttpHandler) => {
    if (options.port === 9) throw Object.assign(new Error('in use'), { syscall: 'listen' })
    open.set(options.port, { ...options, handler })
    return { port: options.port, close: () => turn().then(() => open.delete(options.port)) }
  }
  const send = (port: number, url: string, more = {}) =>
    open.get(port)?.handler(partial({ method: 'POST', url, headers: {}, body: Readable.from([]), ...more })) ??
    assert.fail()
  return { virtual, open, send, world: partial<World>({ ...virtual, network: { serveHttp } }) }
}

test('a listener that cannot be opened leaves no other open', async () => {
  const { world, open } = fakeNetwork()
  const rows: [Settings, RegExp][] = [
    [{ 'admin.listeners': 'http://a:9' }, /^admin.listeners: in use/],
    [{ 'admin.listeners': 'https://a:2' }, /HTTPS has no certificate/],
    [{ 'admin.listeners': 'http://a:65536' }, /Unable to parse/],
    [{ 'admin.listeners': 'a:2' }, /Unable to parse/],
    [{ 'rest.advertised.listener': 'ftp' }, /ftp/],
    [{ 'response.http.headers.config': 'drop A: 1' }, /a rule is/]
  ]
  for (const [settings, message] of rows) {
    await assert.rejects(openRest(world, { listeners: 'http://a:1', ...settings }), { message })
    assert.equal(open.size, 0)
  }
})

test('a worker is unavailable until it serves, and then has /admin only on the listeners for it', async () => {
  const { world, send } = fakeNetwork()
  const rest = await openRest(world, { listeners: 'http://a:1,http://a:2', 'admin.listeners': 'http://a:2,http://a:3' })
  const statuses = (url: string) => Promise.all([1, 2, 3].map(async (port) => (await send(port, url)).status))
  for (const url of ['/', '/health']) assert.deepEqual(await statuses(url), [503, 503, 503])
  rest.serve(async () => ({ status: 204 }))
  assert.deepEqual(
    [await statuses('/admin/loggers'), await statuses('/connectors')],
    [
      [404, 204, 204],
      [204, 204, 404]
    ]
  )
  for (const large of [
    { headers: { 'content-length': BODY_BYTES_MAX + 1 } },
    { body: [Buffer.alloc(BODY_BYTES_MAX), Buffer.of(1)] }
  ])
    assertFields(await send(1, '/', large), { status: 413, headers: { connection: 'close' } })
  rest.serve(() => Promise.reject(new Error('failed')))
  for (let count = 0; count < 257; count++) await assert.rejects(send(1, '/', { body: [] }), /failed/)
})

test('a worker with passwords does not start without them, and admits only their users and other workers', async (t) => {
  const folder = temporaryFolder(t).replaceAll('\\', '/')
  const worker = { listeners: 'http://a:1', 'rest.extension.classes': 'x.BasicAuthSecurityRestExtension' }
  const admission = () => createAuthenticator(worker, `-Djava.security.auth.login.config=${folder}/jaas`)
  assert.throws(() => createAuthenticator(worker, undefined), /passwords need KAFKA_OPTS/)
  for (const [refusal, file, text] of [
    [/jaas cannot be read/, 'jaas', ''],
    [/needs the section/, 'jaas', `KafkaConnect { x.PropertyFileLoginModule required file="${folder}/users"; };`],
    [/users cannot be read/, 'users', ''],
    [/has no user/, 'users', 'ann=1\nbob=2']
  ] as const) {
    assert.throws(admission, refusal)
    writeFileSync(`${folder}/${file}`, text)
  }
  const { world, virtual, send } = fakeNetwork()
  ;(await openRest(world, worker, admission())).serve(async () => ({ status: 204 }))
  const responses = ['ann:1', 'bob:2', 'ann:2', 'eve:1'].map((login) =>
    send(1, '/', { headers: { authorization: `Basic ${btoa(login)}` } })
  )
  responses.push(send(1, '/'), send(1, '/connectors/c/tasks'))
  assert.deepEqual(
    (await Promise.all(responses)).map(({ status }) => status),
    [204, 204, 401, 401, 401, 204]
  )
  for (const logged of [10, 20]) {
    for (let count = 0; count < 11; count++) await send(1, '/')
    assert.equal(virtual.lines.length, logged)
    await virtual.advance(1000)
  }
})

test('HTTPS asks for certificates as configured, trusts its own without its issuer, and refuses broken renewals', async (t) => {
  const folder = new CertificateFolder(temporaryFolder(t))
  const [store, authority] = [folder.issue('worker'), readFileSync(folder.file('ca.pem'), 'utf8')]
  appendFileSync(store, authority)
  const worker = {
    listeners: 'https://a:1',
    'ssl.client.auth': 'required',
    'listeners.https.ssl.keystore.type': 'PEM',
    'listeners.https.ssl.keystore.location': store
  }
  assert.throws(() => restWarnings(worker), /ssl.client.auth has no effect/)
  const forAdmin = {
    'ssl.client.auth': 'required',
    listeners: 'https://a:1',
    'admin.listeners': 'https://a:2',
    'admin.listeners.https.ssl.keystore.type': 'PEM'
  }
  assert.throws(() => restWarnings(forAdmin), /no effect on admin.listeners/)
  const complete = { ...worker, 'listeners.https.ssl.client.auth': 'Requested' }
  const { world, open } = fakeNetwork()
  await openRest(world, complete)
  const { tls, renewTls = assert.fail } = open.get(1) ?? {}
  const trusted = tls?.ca?.map((pem) => new X509Certificate(pem).subject.split('CN=')[1])
  assert.deepEqual(restWarnings(complete), [])
  assert.equal(tls?.clientAuth, 'requested')
  assert.deepEqual(trusted, ['worker'])
  for (const text of [authority + readFileSync(store, 'utf8'), '']) {
    writeFileSync(store, text)
    await assert.rejects(async () => renewTls(), ConfigError)
  }
})

test('all listeners share the passwords and one budget, and each has its own certificate', async (t) => {
  const folder = new CertificateFolder(temporaryFolder(t))
  const { world, open, send } = fakeNetwork()
  const worker = {
    listeners: 'https://a:1',
    'admin.listeners': 'https://a:2',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': folder.issue('worker'),
    'admin.listeners.https.ssl.keystore.type': 'PEM',
    'admin.listeners.https.ssl.keystore.location': folder.issue('admin'),
    'admin.listeners.https.ssl.client.auth': 'required'
  }
  const rest = await openRest(world, worker, ({ url }) => url !== '/admin/private')
  const all = [
    open.get(1)?.tls,
    open.get(2)?.tls,
    await open.get(2)?.renewTls?.(),
    { clientAuth: '', ...(await rest.forwardingTls()) }
  ]
  assert.deepEqual(
    all.map((tls) => `${new X509Certificate(String(tls?.cert)).subject.split('CN=')[1]} ${tls?.clientAuth}`),
    ['worker none', 'admin required', 'admin required', 'worker ']
  )
  rest.serve(async ({ url }) => (url === '/held' ? new Promise<never>(() => {}) : { status: 204 }))
  const status = async (url: string) => (await send(2, url)).status
  assert.deepEqual([await status('/admin/private'), await status('/admin/loggers')], [401, 204])
  for (let count = 0; count < 256; count++) void send(1, '/held', { body: [] })
  assert.equal(await status('/admin/loggers'), 503)
  await rest.close()
  assert.equal(open.size, 0)
})

test('a body of several chunks keeps its characters, and gives all its bytes back, even when it breaks off', async () => {
  const { world, send } = fakeNetwork()
  ;(await openRest(world, { listeners: 'http://a:1' })).serve(async ({ body }) => ({ status: 200, body: [body] }))
  const chunk = Buffer.allocUnsafe(BODY_BYTES_MAX / 2)
  function* broken() {
    yield* [chunk, chunk]
    throw new Error('reset')
  }
  for (let bytes = 0; bytes <= 2 ** 26; bytes += BODY_BYTES_MAX)
    await assert.rejects(send(1, '/', { body: broken() }), /reset/)
  assert.equal((await send(1, '/', { body: [Buffer.of(0xc3), Buffer.of(0xa4)] })).body, '["ä"]')
})
