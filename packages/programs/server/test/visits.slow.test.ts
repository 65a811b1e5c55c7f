// Who gets into a console or a registry, and when a console closes its clients.

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { SchemaRegistry } from '@odradek/schema-registry'
import { partial } from '@odradek/testkit/partial'
import { CertificateFolder } from '../src/certificates.ts'
import { schemaClients } from '../src/console/schemas.ts'
import { createConsoleHandler } from '../src/console/server.ts'
import { severalClusters } from '../src/console/several-clusters.ts'
import { Visits } from '../src/console/visits.ts'
import { RequestAuthenticator } from '../src/registry/authenticator.ts'
import { Guard } from '../src/registry/guard.ts'
import { temporaryFolder, until } from './fakes.ts'
import { basic, mockDate, startSecuredCluster } from './secured-cluster.ts'

const { listener, refuse } = await startSecuredCluster()
const { brokers } = listener
const settings = {
  ...listener.settings,
  'sasl.mechanism': 'PLAIN',
  'sasl.jaas.config': 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="right";'
}
const IDLE_MS = 600_000

const request = (method: string, signal: AbortSignal, headers = {}) => ({
  method,
  url: '/api/topics',
  headers: { host: 'localhost', ...headers },
  body: '',
  address: 'here',
  signal
})

/** Takes over the timers of ten minutes, while those of the clients stay real. `expire` runs the pending ones. */
function holdIdleTimers(t: TestContext) {
  const { setTimeout: set, clearTimeout: clear } = globalThis
  const pending = new Map<unknown, () => void>()
  t.mock.method(globalThis, 'setTimeout', (run: () => void, ms: number, ...rest: []) => {
    const timer = set(run, ms, ...rest)
    if (ms === IDLE_MS) pending.set(timer, run)
    return timer
  })
  t.mock.method(globalThis, 'clearTimeout', (timer: NodeJS.Timeout) => {
    pending.delete(timer)
    clear(timer)
  })

  const expire = (): void => {
    const due = [...pending.values()]
    pending.clear()
    for (const run of due) run()
  }
  return { pending, expire }
}

test("a visitor needs a password, and does not get the console's own credentials", async (t) => {
  const visits = new Visits({ name: 'shop', brokers, settings, hasLogin: true })
  t.after(() => visits.close())
  const status = async (headers: object) => (await visits.answer(request('GET', t.signal, headers))).status

  assert.equal(await status({}), 401)
  assert.equal(await status(basic('ann:wrong')), 401)
  assert.equal(await status(basic('ann:right')), 200)
})

test('the bodies of one address leave memory for others, and for its own small requests', async (t) => {
  const [arrived, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let held = 0
  const handle = createConsoleHandler({
    async answer({ url }) {
      if (url === '/held') {
        if (++held === 16) arrived.resolve()
        await done.promise
      }
      return { status: 200, headers: {}, body: '' }
    }
  })
  const large = Buffer.alloc(2 * 1024 * 1024)
  const post = async (address: string, chunk: Buffer, url = '/') =>
    (await handle({ method: 'POST', url, headers: {}, address, body: Readable.from([chunk]), signal: t.signal })).status
  const waiting = Array.from({ length: 16 }, () => post('a', large, '/held'))
  await arrived.promise
  assert.equal(await post('a', large), 503)
  assert.equal(await post('a', Buffer.alloc(100)), 200, 'a small request')
  assert.equal(await post('b', large), 200, 'another address')
  done.resolve()
  assert.deepEqual(new Set([...(await Promise.all(waiting)), await post('a', large)]), new Set([200]))
})

test('a console is idle ten minutes after its start, a request or a stream, and not after its close', async (t) => {
  const { pending, expire } = holdIdleTimers(t)
  let idleCount = 0
  const visits = new Visits({ brokers, settings, hasLogin: false, onIdle: () => idleCount++ })
  expire()
  await until(() => idleCount === 1)

  await visits.answer(request('POST', t.signal))
  expire()
  await until(() => idleCount === 2)

  const stream = new AbortController()
  await visits.answer(request('GET', stream.signal))
  assert.equal(pending.size, 0, 'a stream keeps the console open')
  stream.abort()
  await assert.rejects(visits.answer(request('GET', stream.signal)), { name: 'AbortError' })
  assert.equal(pending.size, 1, 'a visitor who has left does not')

  await visits.close()
  assert.equal(pending.size, 0)
})

/** Starts a registry that refuses each request. Returns its URL. */
async function serveRefusals(
  t: TestContext,
  refuse: (request: IncomingMessage) => { status: number; message?: string }
) {
  const server = createServer((request, response) => {
    const { status, message } = refuse(request)
    response.writeHead(status, { connection: 'close' }).end(JSON.stringify({ error_code: status * 100 + 1, message }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('only a subject that the registry does not know has no schema', async (t) => {
  const url = await serveRefusals(t, (request) => ({ status: Number(request.url?.split('/')[2]) }))
  const { findExample = assert.fail } = schemaClients({ url })
  assert.equal(await findExample('404'), undefined)
  for (const status of [403, 500]) await assert.rejects(async () => findExample(`${status}`), { status })
})

test('a request reaches only the cluster that its path names in full', async () => {
  const cluster = (status: number) => ({ answer: async () => ({ status, headers: {}, body: '' }) })
  const { answer } = severalClusters(
    new Map([
      ['/k/clusters/a', cluster(1)],
      ['/k/clusters/ab', cluster(2)]
    ]),
    '/k'
  )
  const rows = {
    '/k/clusters/a?x': 1,
    '/clusters/ab/api': 2,
    '/k/clusters/abc': 404,
    '/api/topics': 404,
    '/k/api/topics': 404,
    '/': 303,
    '/k/': 303
  }
  for (const [url, status] of Object.entries(rows)) assert.equal((await answer(partial({ url }))).status, status, url)
})

test('a registry gets the password of a visitor only if it is that of the node', async (t) => {
  const url = await serveRefusals(t, ({ headers }) => ({
    status: 404,
    message: atob(String(headers.authorization).slice(6))
  }))
  const access = { url, auth: { username: 'own', password: 'o' } }
  for (const [inheritsLogin, username, seen] of [
    [true, 'ann', /ann:p/],
    [true, 'bob', /bob:p/],
    [false, 'ann', /own:o/]
  ] as const) {
    const { schemaRegistry, isRegistryShared } = schemaClients(
      { ...access, inheritsLogin },
      { username, password: 'p' }
    )
    await assert.rejects(async () => ((await schemaRegistry?.()) as SchemaRegistry | undefined)?.getLatest('s'), seen)
    assert.equal(isRegistryShared, !inheritsLogin)
  }
})

test('a console that takes samples stays open without visitors, until the samples end', async (t) => {
  const { pending, expire } = holdIdleTimers(t)
  let isIdle = false
  new Visits({ brokers, settings, hasLogin: false, onIdle: () => (isIdle = true) }).watch()
  expire()
  assert.equal(pending.size, 1, 'the first sample still runs')

  // The samples end, because this broker keeps its own metrics.
  await until(() => {
    expire()
    return isIdle
  })
})

test('a login that has to wait for its address ends when its visitor leaves', async (t) => {
  const visits = new Visits({ brokers, settings, hasLogin: true })
  t.after(() => visits.close())
  const login = (password: number, address: string, signal: AbortSignal) =>
    visits.answer({ ...request('GET', signal, basic(`ann:${password}`)), address }).then(({ status }) => status)
  await login(0, 'here', t.signal)

  const leaving = new AbortController()
  const guesses = Array.from({ length: 32 }, (_, at) => login(at, 'here', new AbortController().signal))
  const [same, other] = [login(32, 'here', leaving.signal), login(33, 'there', leaving.signal)]
  await setImmediate()
  leaving.abort()

  assert.notEqual(await same, 401, 'its password is never checked')
  assert.equal(await other, 401)
  await Promise.all(guesses)
})

// ---- the visitors of a registry

const encode = (text: string): string => Buffer.from(text).toString('base64url')
const tokenWith = (claims: string): string => `${encode('{"alg":"none"}')}.${encode(claims)}.`

function identifyTokens(t: TestContext, ...subjectClaims: string[]) {
  const visitors = new RequestAuthenticator({
    tokens: subjectClaims.map((subjectClaim) => ({ ...listener, subjectClaim }))
  })
  t.after(() => visitors.close())
  return async (token: string) =>
    (await visitors.identify({ headers: { authorization: `Bearer ${token}` }, address: 'here' }))?.name
}

test('a token that is refused, expired or malformed is not taken for an anonymous visit', async (t) => {
  const identify = identifyTokens(t, 'sub')
  assert.equal(await identify(tokenWith('{"sub":"ann","exp":1e10}')), 'User:ann')

  refuse(1)
  const tooLong = `{"sub":"ann","exp":1e10,"more":"${'x'.repeat(30_000)}"}`
  for (const claims of ['{"sub":"bob","exp":1e10}', '{"sub":"ann","exp":1}', '{"sub":"ann"}', '{', 'null', tooLong]) {
    assert.equal(await identify(tokenWith(claims)), undefined, claims.slice(0, 40))
  }
})

test('a token that the cluster has accepted is cached only until it expires', async (t) => {
  const identify = identifyTokens(t, 'sub')
  const token = tokenWith(JSON.stringify({ sub: 'ann', exp: Math.floor(Date.now() / 1000) + 30 }))
  assert.equal(await identify(token), 'User:ann')

  mockDate(t)(30_000)
  assert.equal(await identify(token), undefined)
})

test('a token is named by the claim of the listener that accepts it', async (t) => {
  const identify = identifyTokens(t, 'absent', 'sub', 'user')
  refuse(1)
  assert.equal(await identify(tokenWith('{"sub":"root","user":" ann","exp":1e10}')), 'User:ann')
})

test('a wrong password is refused even with a good certificate, and so is a visit without an address', async (t) => {
  const certificate = new X509Certificate(readFileSync(new CertificateFolder(temporaryFolder(t)).issue('carl'))).raw
  const visitors = new RequestAuthenticator({ login: listener, certificateRules: 'RULE:^CN=(.*),.*$/$1/' })
  t.after(() => visitors.close())
  const rows: [object, string?][] = [
    [{}, 'User:carl'],
    [{ headers: basic('ann:right') }, 'User:ann'],
    [{ headers: basic('ann:wrong') }],
    [{ headers: basic('ann') }],
    [{ headers: basic('ann:right\0') }],
    [{ headers: basic('ann:right'.padEnd(4000)) }],
    [{ address: undefined }],
    [{ certificate: undefined }]
  ]
  for (const [given, name] of rows) {
    assert.equal((await visitors.identify({ headers: {}, address: 'here', certificate, ...given }))?.name, name)
  }
})

test('each user gets the permissions of all ACLs for its name and address, and the audit log names who changed what', async (t) => {
  const allowed = {
    resourceType: 'TOPIC',
    resourceName: 't',
    patternType: 'PREFIXED',
    principal: 'User:ann',
    host: '*',
    operation: 'WRITE',
    permission: 'ALLOW'
  }
  const acls = [
    allowed,
    { ...allowed, host: 'b', permission: 'DENY' },
    { ...allowed, resourceType: 'CLUSTER', resourceName: 'kafka-cluster', patternType: 'LITERAL', operation: 'ALTER' }
  ]
  const describeAcls = async (filter: { resourceType: string }) =>
    acls.filter(({ resourceType }) => resourceType === filter.resourceType)
  let changes = 0
  async function handle({ method, url }: { method: string; url: string }, isAllowed: (...asked: unknown[]) => boolean) {
    isAllowed('DESCRIBE', 'hidden')
    return { status: isAllowed(method, url || undefined) && ++changes > 0 ? (url === 'taken' ? 409 : 200) : 403 }
  }
  const audited: string[] = []
  const guard = new Guard(
    partial({ kafka: { admin: () => ({ describeAcls }) }, handle }),
    { login: listener, authorizer: { superUsers: ['User:root'], allowsWithoutAcl: false } },
    ({ principal, client, operation, resource, outcome }) =>
      void audited.push([principal, client, operation, resource, outcome].join())
  )
  t.after(() => guard.close())
  for (const [user, address, method, url, outcome] of [
    ['ann', 'a', 'WRITE', 't1', 'DONE'],
    ['ann', 'a', 'WRITE', 'taken', 'HTTP_409'],
    ['bob', 'a', 'WRITE', 't1', 'DENIED'],
    ['ann', 'b', 'WRITE', 't1', 'DENIED'],
    ['ann', 'a', 'DELETE', 't1', 'DENIED'],
    ['ann', 'a', 'ALTER', '', 'DONE'],
    ['root', 'b', 'DELETE', 'u', 'DONE']
  ]) {
    await guard.handle({ method, url, address, headers: basic(`${user}:right`) })
    assert.deepEqual(audited.splice(0), [
      [`User:${user}`, address, method, url ? `TOPIC:${url}` : 'CLUSTER:kafka-cluster', outcome].join()
    ])
  }
  assert.equal(changes, 4)
})
