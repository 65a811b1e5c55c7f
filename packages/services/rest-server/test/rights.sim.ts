// Authentication and authorization: no caller gets more than its own permissions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { Grant } from 'odradek/http'
import { Consumers } from '../src/confluent/consumers.ts'
import { readRestSettings } from '../src/index.ts'
import { createKeys, Instance, keys, signClaims } from './instance.ts'
import { EVENTS, RECORDS, scenario, summarize, take } from './scenario.ts'

const MODULES = 'org.apache.kafka.common.security'
const SECURED = {
  topics: { news: 1, secret: 1 },
  settings: {
    listeners: 'PLAINTEXT://broker-1:9092,CONTROLLER://broker-1:9093,USERS://broker-1:9094',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
    'listener.name.users.plain.sasl.jaas.config': `${MODULES}.plain.PlainLoginModule required user_ann="a" user_bob="b" user_root="r";`,
    'listener.name.users.oauthbearer.sasl.jaas.config': `${MODULES}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="nobody";`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:root'
  }
}
const ANN = { username: 'ann', password: 'a' }
const BOB = { username: 'bob', password: 'b' }
const status = (call: Promise<unknown>) => call.then(() => 200).catch((error) => error.status)

const allowing = (user: string, operation: 'READ' | 'WRITE') =>
  ({
    resourceType: 'TOPIC',
    resourceName: 'news',
    patternType: 'LITERAL',
    principal: `User:${user}`,
    host: '*',
    operation,
    permission: 'ALLOW'
  }) as const

/** Ann may read and write the news, and Bob may write them. The service's own login may do anything. */
async function startSecured(cluster: SimulatedCluster, settings: Record<string, unknown>): Promise<Instance> {
  await cluster.admin.createAcls([allowing('ann', 'READ'), allowing('ann', 'WRITE'), allowing('bob', 'WRITE')])
  const own = {
    brokers: 'broker-1:9094',
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config': `${MODULES}.plain.PlainLoginModule required username="root" password="r";`
  } as const
  return new Instance(cluster, settings, 'http', own)
}

scenario(
  'a password has the permissions of its user, and a stream ends when they are revoked',
  async (cluster) => {
    const http = await startSecured(cluster, { 'authentication.method': 'BASIC' })
    const [ann, bob] = [http.client(ANN), http.client(BOB)]
    const events = ann.follow('news', { from: 'earliest' })
    await bob.send('news', { value: 'tea' })
    assert.deepEqual(await take(events, 1), ['tea'])

    // The records are in the cache of Ann's reader.
    assert.equal(await status(bob.read('news', { from: 'earliest' })), 403)
    assert.equal(await status(ann.send('secret', { value: 'a' })), 403)
    assert.equal(await status(http.client({ ...ANN, password: 'b' }).read('news')), 401)
    assert.equal((await http.ask(RECORDS)).headers.get('www-authenticate'), 'Basic realm="Kafka", charset="UTF-8"')

    // A page whose token has expired must not make the browser ask for a password.
    assert.equal(
      (await http.ask(RECORDS, { headers: { authorization: 'Bearer old' } })).headers.get('www-authenticate'),
      'Bearer'
    )

    await cluster.admin.deleteAcls([allowing('ann', 'READ')])
    await assert.rejects(take(events, 1), { status: 403 })
  },
  SECURED
)

scenario(
  'an outdated password gets 401 even when the broker delays its rejections the most',
  async (cluster) => {
    const http = await startSecured(cluster, { 'authentication.method': 'BASIC' })
    for (let attempt = 0; attempt < 10; attempt++)
      assert.equal(await status(http.client({ ...ANN, password: 'old' }).read('news')), 401)
  },
  SECURED
)

/** The brokers of these scenarios accept tokens without a signature. */
function oauthToken({ machine }: Instance, claims: object): string {
  const iat = Math.floor(machine.world.clock.now() / 1000) - 1
  const parts = [{ alg: 'none' }, { iat, exp: iat + 600, ...claims }]
  return `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')}.`
}

scenario(
  'an OAuth token has the permissions of its subject',
  async (cluster) => {
    const http = await startSecured(cluster, { 'authentication.method': 'OAUTH', 'token.key.app': keys.publicKey })
    const withClaims = (claims: object) => http.client({ token: oauthToken(http, claims) })

    assert.equal(await status(withClaims({ sub: 'ann' }).read('news')), 200)
    assert.equal(await status(withClaims({ sub: 'bob' }).read('news')), 403)
    assert.equal(await status(withClaims({}).read('news')), 401)
    assert.equal(await status(withClaims({ sub: 'ann', aud: 'odradek-http', allow: [] }).read('news')), 401)
    assert.equal(await status(http.client(ANN).read('news')), 401)
  },
  SECURED
)

const WITH_GROUPS = { ...SECURED, settings: { ...SECURED.settings, 'odradek.oauthbearer.groups.claim.name': 'groups' } }
const INSTANCE = '/consumers/{group}/instances/{instance}'

/** Returns a function that calls a route of the instance `one` with a new token of Cy. */
async function startForInstances(cluster: SimulatedCluster) {
  const http = await startSecured(cluster, { 'authentication.method': 'OAUTH' })
  const topic = allowing('cy', 'READ')
  await cluster.admin.createAcls([topic, { ...topic, resourceType: 'GROUP', resourceName: 'app' }])
  await cluster.kafka.producer().send('news', { value: 'tea' })

  let count = 0
  const ask = (claims: object, route: string, body?: object) =>
    callProxy(http, { sub: 'cy', jti: count++, ...claims })(
      route.replace('{group}', 'app').replace('{instance}', 'one'),
      body
    )
  async function create(claims: object): Promise<void> {
    const settings = { name: 'one', 'auto.offset.reset': 'earliest' }
    assert.equal((await ask(claims, 'POST /consumers/{group}', settings)).status, 200)
  }
  return { http, ask, create }
}

scenario(
  'a token with other groups ends a consumer instance on each of its routes, instead of using it',
  async (cluster) => {
    const { http, ask, create } = await startForInstances(cluster)
    const { routes } = new Consumers({ world: http.machine.world, idleMs: 1, waitMs: 1 })
    const [staff, omitted] = [{ groups: ['staff'] }, { hasgroups: true }]
    const pairs = [
      [staff, { groups: ['staff', 'interns'] }],
      [staff, {}],
      [staff, omitted],
      [omitted, omitted]
    ]
    const own = routes.filter(({ path }) => path.startsWith(INSTANCE))
    assert.ok(own.length > pairs.length)

    for (const [index, { method, path }] of own.entries()) {
      const [first, second] = pairs[index % pairs.length]
      await create(first)
      const { status, body } = await ask(second, `${method} ${path}`)
      assert.deepEqual([status, body?.error_code], [404, 40403], `${method} ${path}`)
    }
  },
  WITH_GROUPS
)

for (const [where, options, renewed] of [
  ['the same groups', WITH_GROUPS, ['b', 'a']],
  ['any groups, if the cluster reads none', SECURED, ['c']]
] as const) {
  scenario(
    `a renewed token continues a consumer instance with ${where}`,
    async (cluster) => {
      const { ask, create } = await startForInstances(cluster)
      await create({ groups: ['a', 'b'] })
      await ask({ groups: renewed }, `POST ${INSTANCE}/subscription`, { topics: ['news'] })
      assert.equal((await ask({ groups: renewed }, `GET ${INSTANCE}/records`)).body.length, 1)
    },
    options
  )
}

scenario(
  'each token of a user reads with its own groups',
  async (cluster) => {
    const http = await startSecured(cluster, { 'authentication.method': 'OAUTH' })
    await cluster.admin.createAcls([
      { ...allowing('ann', 'READ'), principal: 'Group:staff' },
      { ...allowing('ann', 'READ'), principal: 'Group:interns', permission: 'DENY' }
    ])
    const read = (...groups: string[]) =>
      status(http.client({ token: oauthToken(http, { sub: 'cy', groups }) }).read('news'))
    assert.deepEqual([await read('staff'), await read('staff', 'interns'), await read()], [200, 403, 403])
  },
  WITH_GROUPS
)

scenario(
  'a token that was accepted is refused as soon as it expires',
  async (cluster) => {
    const http = await startSecured(cluster, { 'authentication.method': 'OAUTH', 'token.key.app': keys.publicKey })
    const iat = Math.floor(http.machine.world.clock.now() / 1000)
    const claims = { sub: 'ann', iat, exp: iat + 10 }
    const signed = signClaims({ ...claims, aud: 'odradek-http', allow: [{ topic: 'news', verbs: ['read'] }] })
    const clients = [oauthToken(http, claims), signed].map((token) => http.client({ token }))
    for (const client of clients) await client.read('news')

    await cluster.sleep(10_000)
    for (const client of clients) await assert.rejects(client.read('news'), { code: 'TOKEN_EXPIRED' })
  },
  SECURED
)

scenario('a signed token is refused on the routes of the REST proxy, which ignore its grants', async (cluster) => {
  const http = new Instance(cluster, { 'token.key.app': keys.publicKey })
  const headers = { authorization: `Bearer ${http.token('ann', [{ topic: 'news', verbs: ['read'] }])}` }
  assert.equal((await http.ask(RECORDS, { headers })).status, 200)
  for (const path of ['/topics', '/v3/clusters']) assert.equal((await http.ask(path, { headers })).status, 403, path)
})

/** Calls the routes of the REST proxy with one OAuth token. */
function callProxy(http: Instance, claims: object) {
  const authorization = `Bearer ${oauthToken(http, claims)}`
  return (route: string, body?: object) => {
    const [method, path] = route.split(' ')
    const type = path.startsWith('/topics') ? 'application/vnd.kafka.json.v2+json' : 'application/json'
    return http.ask(path, {
      method,
      headers: { authorization, 'content-type': type },
      body: body && JSON.stringify(body)
    })
  }
}

scenario(
  "an OAuth token sends and lists with its subject's permissions on the routes of the REST proxy",
  async (cluster) => {
    const http = await startSecured(cluster, { 'authentication.method': 'OAUTH' })
    const [bob, eve, nobody] = [{ sub: 'bob' }, { sub: 'eve' }, {}].map((claims) => callProxy(http, claims))
    const v3 = `/v3/clusters/${(await bob('GET /v3/clusters')).body.data[0].cluster_id}/topics`
    const tryTopic = async (caller: typeof bob, topic: string) => {
      const sentV2 = await caller(`POST /topics/${topic}`, { records: [{ value: 2 }] })
      const sentV3 = await caller(`POST ${v3}/${topic}/records`, { value: { type: 'JSON', data: 3 } })
      const described = [await caller(`GET /topics/${topic}/partitions/0/offsets`), await caller(`GET ${v3}/${topic}`)]
      return [sentV2.status, sentV3.body.error_code, ...described.map(({ status }) => status)]
    }

    assert.deepEqual(await tryTopic(bob, 'news'), [200, 200, 200, 200])
    assert.deepEqual(await tryTopic(bob, 'secret'), [403, 40301, 403, 403])
    assert.deepEqual(await tryTopic(eve, 'news'), [403, 40301, 403, 403])
    assert.deepEqual(await tryTopic(nobody, 'news'), [401, 401, 401, 401])
    assert.deepEqual([await cluster.values('news'), await cluster.values('secret')], [['2', '3'], []])

    assert.deepEqual([(await bob('GET /topics')).body, (await eve('GET /topics')).body], [['news'], []])
    assert.deepEqual([(await bob(`GET ${v3}`)).body.data.length, (await eve(`GET ${v3}`)).body.data.length], [1, 0])
    assert.equal((await http.ask('/topics')).status, 401)
  },
  SECURED
)

scenario(
  "a consumer of v2 has the permissions of its OAuth token's subject, and no other caller finds it",
  async (cluster) => {
    const http = await startSecured(cluster, { 'authentication.method': 'OAUTH' })
    await cluster.admin.createAcls(
      ['ann', 'bob'].map(
        (user) => ({ ...allowing(user, 'READ'), resourceType: 'GROUP', resourceName: 'readers' }) as const
      )
    )
    for (const topic of ['news', 'secret']) await cluster.kafka.producer().send(topic, { value: '"tea"' })
    const [ann, bob] = [callProxy(http, { sub: 'ann' }), callProxy(http, { sub: 'bob' })]
    const consume = async (caller: typeof ann, { group = 'readers', name = 'c', topic = 'news' }) => {
      await caller(`POST /consumers/${group}`, { name, format: 'json', 'auto.offset.reset': 'earliest' })
      await caller(`POST /consumers/${group}/instances/${name}/assignments`, { partitions: [{ topic, partition: 0 }] })
      for (let reads = 0; reads < 20; reads++) {
        const { status, body } = await caller(`GET /consumers/${group}/instances/${name}/records`)
        if (status !== 200 || body.length > 0) return status === 200 ? body[0].value : status
      }
    }
    assert.equal(await consume(ann, {}), 'tea')

    const routes = ['GET /records', 'POST /offsets', 'GET /subscription', 'POST /positions/beginning', 'DELETE ']
    for (const other of [bob, callProxy(http, { sub: 'root' }), callProxy(http, { sub: 'ann', iss: 'elsewhere' })]) {
      for (const route of routes)
        assert.equal((await other(route.replace(' ', ' /consumers/readers/instances/c'))).body.error_code, 40403, route)
    }

    // Bob's instance has the name of Ann's.
    assert.equal(await consume(bob, {}), 403)
    assert.equal(await consume(ann, { name: 'd', topic: 'secret' }), 403)
    assert.equal(await consume(ann, { group: 'others' }), 403)

    const renewed = callProxy(http, { sub: 'ann', jti: 'next' })
    assert.deepEqual((await renewed('GET /consumers/readers/instances/c/assignments')).body, {
      partitions: [{ topic: 'news', partition: 0 }]
    })
  },
  SECURED
)

scenario(
  "a signed token narrows the permissions of its key's principal, and nothing widens them",
  async (cluster) => {
    const http = await startSecured(cluster, {
      'token.key.app': keys.publicKey,
      'token.key.app.username': 'ann',
      'token.key.app.password': 'a'
    })
    const holding = (...allow: Grant[]) => http.client({ token: http.token('someone', allow) })
    const all = holding({ topic: 'news', verbs: ['read', 'send'] }, { topic: 'secret', verbs: ['read', 'send'] })
    const { cursor } = await all.read('news')
    await all.sendBatch(
      'news',
      ['é', 'éa', 'team/a', 'team/b', 'team', '', null].map((key) => ({ key, value: String(key) }))
    )
    assert.deepEqual([await status(all.read('secret')), await status(all.send('secret', { value: 'a' }))], [403, 403])

    const own = holding(
      { topic: 'news', verbs: ['read', 'send'], key: 'é' },
      { topic: 'news', verbs: ['read'], keyPrefix: 'team/' }
    )
    const read = async (options: object) => (await own.read('news', { cursor, ...options })).events.map(summarize)
    assert.deepEqual(await read({}), ['é', 'team/a', 'team/b'])
    assert.deepEqual(await read({ key: 'team/b' }), ['team/b'])
    for (const wider of [{ key: 'éa' }, { key: '' }, { keyPrefix: 'é' }, { keyPrefix: 'team' }, { keyPrefix: '' }])
      assert.equal(await status(read(wider)), 403, JSON.stringify(wider))

    assert.equal(await status(own.send('news', { key: 'é', value: 'a' })), 200)
    for (const wider of [{}, { key: 'éa' }, { key: 'team/a' }, { key: 'é', partition: 0 }, { key: 'é', timestamp: 1 }])
      assert.equal(await status(own.send('news', { value: 'a', ...wider })), 403, JSON.stringify(wider))
    assert.equal(await status(holding({ topic: 'news', verbs: ['send'] }).read('news')), 403)
    assert.equal(await status(http.client().read('news')), 401)
  },
  SECURED
)

scenario('a token is refused for another key, audience or lifetime, and where no key can check it', async (cluster) => {
  const http = new Instance(cluster, { 'token.key.app': keys.publicKey, 'allow.anonymous': true })
  const iat = http.machine.world.clock.now() / 1000
  const grant = { topic: 'news', verbs: ['read'] }
  const claims = { aud: 'odradek-http', sub: 'ann', iat, exp: iat + 60, allow: [grant] }
  const statusOf = (token: string, instance = http) => status(instance.client({ token }).read('news'))

  assert.equal(await statusOf(signClaims(claims)), 200)
  // Many libraries set nbf to the time of the signer, whose clock may be ahead.
  assert.equal(await statusOf(signClaims({ ...claims, nbf: iat + 30 })), 200)
  assert.equal(await statusOf(signClaims(claims, createKeys().privateKey)), 401)
  const grants = [
    { keys: ['ann'] },
    { key: null },
    { key: 7 },
    { keyPrefix: '' },
    { key: 'a', keyPrefix: 'a' },
    { isolation: 'READ_COMMITTED' },
    { isolation: null },
    { verbs: ['write'] }
  ]
  const changes = [
    { aud: 'other' },
    { exp: iat + 7200 },
    { exp: iat - 1 },
    { nbf: iat + 120, exp: iat + 600 },
    { allow: undefined },
    ...grants.map((more) => ({ allow: [{ ...grant, ...more }] }))
  ]
  for (const change of changes)
    assert.equal(await statusOf(signClaims({ ...claims, ...change })), 401, JSON.stringify(change))
  assert.equal(await statusOf(signClaims(claims), new Instance(cluster, {}, 'open')), 401)
})

scenario(
  'clients are not closed under a stream or a send to make room for others',
  async (cluster) => {
    const http = await startSecured(cluster, { 'authentication.method': 'BASIC', 'principals.max': 1 })
    const events = http.client(ANN).follow('news', { onRetry: (error) => assert.fail(error) })
    await events.next()
    assert.equal(await status(http.client(BOB).send('news', { value: 'no room' })), 503)

    await cluster.sleep(200_000)
    await http.client(ANN).send('news', { value: 'tea' })
    assert.deepEqual(await take(events, 1), ['tea'])
    await events.return()

    const refused = cluster.before('Produce', async () =>
      assert.equal(await status(http.client(ANN).read('news')), 503)
    )
    await Promise.all([http.client(BOB).send('news', { value: 'cake' }), refused])
  },
  SECURED
)

scenario('only listed pages and its own may use the service, and a preflight needs no login', async (cluster) => {
  const listed = { 'access.control.allow.origin': 'https://app.example,https://*.shop.example' }
  const open = new Instance(cluster, { ...listed, 'host.names': 'kafka.example' })
  const cases: [headers: Record<string, string>, status: number, allowed?: string][] = [
    [{ host: 'kafka.example:8082' }, 200],
    [{ host: 'container:8082' }, 200],
    [{ host: 'rebound.example:8082', origin: 'http://rebound.example:8082' }, 421],
    [{ origin: 'https://app.example', 'sec-fetch-site': 'cross-site' }, 200, 'https://app.example'],
    [{ origin: 'https://eu.shop.example' }, 200, 'https://eu.shop.example'],
    [{ origin: 'https://proxy.example', 'sec-fetch-site': 'same-origin' }, 200],
    [{ origin: 'https://app.example.other.example' }, 403],
    [{ origin: 'https://badshop.example' }, 403],
    [{ origin: 'http://localhost:3000' }, 403],
    [{ origin: 'null' }, 403],
    [{ 'sec-fetch-site': 'same-site' }, 403]
  ]
  for (const [headers, status, allowed = null] of cases) {
    const response = await open.ask(RECORDS, { headers })
    assert.deepEqual(
      [response.status, response.headers.get('access-control-allow-origin')],
      [status, allowed],
      JSON.stringify(headers)
    )
  }

  const closed = new Instance(cluster, { ...listed, 'authentication.method': 'BASIC' }, 'closed')
  const headers = { origin: 'https://app.example', 'access-control-request-headers': 'authorization' }
  const asked = await closed.ask(EVENTS, { method: 'OPTIONS', headers })
  assert.deepEqual([asked.status, asked.headers.get('access-control-allow-headers')], [204, 'authorization'])
  const refused = await closed.ask(EVENTS, { headers })
  assert.deepEqual([refused.status, refused.headers.get('access-control-allow-origin')], [401, headers.origin])
})

test('without a login the service is for this machine only, unless it is configured otherwise', () => {
  const everywhere = { listeners: 'http://0.0.0.0:8082' }
  assert.equal(readRestSettings({}).address.host, '127.0.0.1')
  for (const open of [
    everywhere,
    { ...everywhere, 'authentication.method': 'NONE' },
    { 'access.control.allow.origin': '*' }
  ])
    assert.throws(() => readRestSettings(open), /without a login/)

  assert.equal(readRestSettings({ ...everywhere, 'allow.anonymous': 'true' }).takesAnonymous, true)
  assert.equal(readRestSettings({ ...everywhere, 'authentication.method': 'basic' }).takesAnonymous, false)
  assert.throws(() => readRestSettings({ 'access.control.allow.origin': 'https://app.example/' }), /without a path/)
  assert.throws(
    () => readRestSettings({ 'token.key.a': keys.publicKey, 'token.key.a.username': 'ann' }),
    /need each other/
  )
})
