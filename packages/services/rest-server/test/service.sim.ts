// Repeated sends, fairness between callers, key rotation and shutdown.
import assert from 'node:assert/strict'
import { readRestSettings } from '../src/index.ts'
import { TokenKeys } from '../src/token-keys.ts'
import { createKeys, Instance, keys, signClaims } from './instance.ts'
import { EVENTS, RECORDS, scenario, values } from './scenario.ts'

const TOKENS = { 'token.key.app': keys.publicKey }
const TEA = { value: 'tea' }

const loginAs = (http: Instance, user: string) => ({
  authorization: `Bearer ${http.token(user, [{ topic: 'news', verbs: ['read', 'send'] }])}`
})
const send = (http: Instance, user: string, body: object, id?: string) =>
  http.ask(RECORDS, {
    body: JSON.stringify(body),
    headers: { ...loginAs(http, user), ...(id && { 'idempotency-key': id }) }
  })

scenario(
  'one instance stores a repeated send once, and another marks its copy with the same header',
  async (cluster) => {
    const [first, second] = ['first', 'second'].map((name) => new Instance(cluster, TOKENS, name))
    const repeat = async () => (await send(first, 'ann', TEA, 'a')).body.offset
    assert.deepEqual([...(await Promise.all([repeat(), repeat()])), await repeat()], [0, 0, 0])
    assert.equal((await send(first, 'ann', { value: 'cake' }, 'a')).body.code, 'SEND_ID_REUSED')

    await send(second, 'ann', TEA, 'a')
    await send(first, 'bob', TEA, 'a')
    const ids = (await cluster.read('news')).map(({ headers: [{ key, value }] }) => `${key}=${value}`)
    assert.match(ids[0], /^odradek\.send\.id=a:[\w-]{16}:0$/)
    assert.deepEqual(
      ids.map((id) => id === ids[0]),
      [true, true, false]
    )
  }
)

scenario('a send id is the same in Content-Type and in Idempotency-Key', async (cluster) => {
  const http = new Instance(cluster)
  const post = (headers: Record<string, string>) => http.ask(RECORDS, { body: JSON.stringify(TEA), headers })
  await post({ 'idempotency-key': 'A/b' })
  for (const parameters of ['send-id=A%2Fb', 'charset=utf-8;Send-Id="A%2Fb" ; x=y'])
    assert.equal((await post({ 'content-type': `application/json; ${parameters}` })).body.offset, 0)
  for (const id of ['', '%', 'a'.repeat(256)])
    assert.equal((await post({ 'content-type': `application/json; send-id=${id}` })).status, 400)

  const id = '";(%41)=,'
  for (const _ of [1, 2]) assert.equal((await http.client().send('news', TEA, { id })).offset, 1)
  assert.equal(String((await cluster.read('news'))[1].headers[0].value).split(':')[0], id)
})

scenario('a send keeps its own headers, and has no others without an id or with the id header off', async (cluster) => {
  const record = { ...TEA, headers: { own: '1' } }
  const http = new Instance(cluster, TOKENS)
  await send(http, 'ann', record, 'a')
  await send(http, 'ann', record)
  const plain = new Instance(cluster, { ...TOKENS, 'send.id.header.enable': false }, 'plain')
  for (const _ of [1, 2]) await send(plain, 'ann', record, 'b')
  const names = (await cluster.read('news')).map(({ headers }) => headers.map(({ key }) => key))
  assert.deepEqual(names, [['own', 'odradek.send.id'], ['own'], ['own']])
})

scenario('repeating a partly failed send produces only the missing records', async (cluster) => {
  const limitTo = async (value: string) => {
    const ops = [{ name: 'max.message.bytes', op: 'SET', value }] as const
    await cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'news', ops }])
    await cluster.sleep(2000)
  }
  const http = new Instance(cluster, TOKENS)
  const large = 'x'.repeat(1000)
  const attempt = async () => {
    const { body } = await send(http, 'ann', { records: values('a', large) }, 'a')
    return body.records.map(({ stored }: { stored: string }) => stored)
  }
  await limitTo('500')
  assert.deepEqual(await attempt(), ['yes', 'no'])
  await limitTo('5000')
  {
    using _ = cluster.cutOff('http')
    assert.deepEqual(await attempt(), ['yes', 'no'])
  }
  await cluster.sleep(30_000)
  assert.deepEqual(await attempt(), ['yes', 'yes'])
  assert.deepEqual(await cluster.values('news'), ['a', large])
})

scenario("the subject header has the token's subject, whatever the sender claims", async (cluster) => {
  const http = new Instance(cluster, { ...TOKENS, 'token.subject.header': 'author' })
  await send(http, 'ann', { ...TEA, headers: { author: 'bob', 'odradek.send.id': 'x' } })
  const [{ headers }] = await cluster.read('news')
  assert.deepEqual(
    headers.map(({ key, value }) => `${key}=${value}`),
    ['author=ann']
  )
})

const COMMANDS = `odradek.job.id odradek.job.command queue.retry queue.resolved aside.state retry.original.topic
  retry.original.offset retry.topic retry.group.id retry.due.ms dlq.original.topic dlq.original.partition dlq.group.id
  dlq.report.only __dlq.errors.topic __connect.errors.topic __streams.errors.topic kafka_dlt-original-topic
  odradek.generation odradek.columns odradek.abandoned odradek.requested`.split(/\s+/)

scenario('a token for some keys cannot send a header that affects other keys', async (cluster) => {
  const http = new Instance(cluster, TOKENS)
  const own = { key: 'ann', value: 'tea' }
  const post = async (limit: object, body: object) => {
    const authorization = `Bearer ${http.token('ann', [{ topic: 'news', verbs: ['send'], ...limit }])}`
    return (await http.ask(RECORDS, { body: JSON.stringify(body), headers: { authorization } })).status
  }

  for (const key of COMMANDS) {
    const listed = {
      ...own,
      headers: [
        { key: 'trace', value: 'a' },
        { key, valueBase64: 'YQ==' }
      ]
    }
    assert.equal(await post({ key: 'ann' }, { ...own, headers: { [key]: 'a' } }), 403, key)
    assert.equal(await post({ keyPrefix: 'an' }, { records: [own, listed] }), 403, key)
  }
  assert.deepEqual(await cluster.values('news'), [])

  const harmless = 'deliverAt traceparent retry.attempt retry.count queue.name queue.retryCount dlq.reason'.split(' ')
  const withHeaders = (keys: string[]) => ({ ...own, headers: keys.map((key) => ({ key, value: '0' })) })
  assert.equal(await post({ key: 'ann' }, withHeaders(harmless)), 200)
  assert.equal(await post({}, withHeaders(COMMANDS)), 200)
  assert.deepEqual(
    (await cluster.read('news')).map(({ headers }) => headers.map(({ key }) => key)),
    [harmless, COMMANDS]
  )
})

scenario("a subject's record overtakes another subject's backlog, which stays in order", async (cluster) => {
  const http = new Instance(cluster, TOKENS)
  const backlog = Array.from({ length: 200 }, (_, at) => String(at).padEnd(10_000))
  let bob: ReturnType<typeof send> | undefined
  const started = cluster.before('Produce', async () => {
    bob = send(http, 'bob', TEA)
    await cluster.sleep(100)
  })
  await Promise.all([send(http, 'ann', { records: values(...backlog) }), started])
  assert.ok((await bob)?.body.offset < 20)
  assert.deepEqual(
    (await cluster.values('news')).filter((value) => value !== 'tea'),
    backlog
  )
})

for (const limit of [{ 'rate.limit.requests.per.second': 1 }, { 'rate.limit.bytes.per.second': 400 }]) {
  scenario(`${Object.keys(limit)} rejects only the busy subject, until Retry-After has passed`, async (cluster) => {
    const http = new Instance(cluster, { ...TOKENS, ...limit, 'rate.limit.burst.seconds': 2 })
    const record = { value: 'x'.repeat(780) }
    for (const _ of [1, 2]) assert.equal((await send(http, 'ann', record)).status, 200)
    const { status, body, headers } = await send(http, 'ann', record)
    assert.deepEqual([status, body.code], [429, 'RATE_LIMITED'])
    assert.equal((await send(http, 'bob', record)).status, 200)

    await cluster.sleep(Number(headers.get('retry-after')) * 1000)
    assert.equal((await send(http, 'ann', record)).body.offset, 3)
  })
}

scenario('each record of a v3 stream counts against the rate limit', async (cluster) => {
  const http = new Instance(cluster, { 'rate.limit.requests.per.second': 1, 'rate.limit.burst.seconds': 2 })
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}'.repeat(5) }
  const text = await (await http.fetch('/v3/clusters/c/topics/news/records', request)).text()
  assert.deepEqual(
    text
      .trim()
      .split('\r\n')
      .map((line) => JSON.parse(line).error_code),
    [200, 200, 429]
  )
})

scenario('closing finishes admitted sends, and directs new requests elsewhere', async (cluster) => {
  const http = new Instance(cluster, TOKENS)
  assert.equal((await http.ask('/health')).status, 200)
  const admitted = send(http, 'ann', TEA)
  const closed = http.service.close()

  const late = await send(http, 'ann', TEA)
  assert.deepEqual([late.status, late.body.stored, (await http.ask('/health')).status], [503, 'no', 503])
  const reconnected = await http.fetch(EVENTS, { headers: { ...loginAs(http, 'ann'), 'last-event-id': 'x' } })
  assert.match(await reconnected.text(), /^event: end\n/)

  await closed
  assert.deepEqual([(await admitted).status, await cluster.values('news')], [200, ['tea']])
})

scenario(
  'metrics and the OpenAPI document need no login, and status 405 lists the allowed methods',
  async (cluster) => {
    const http = new Instance(cluster, TOKENS)
    await send(http, 'ann', TEA)
    const lines = (await (await http.fetch('/metrics')).text()).split('\n')
    assert.ok(lines.includes('odradek_http_requests_total{route="POST /api/topics/{topic}/records",status="200"} 1'))
    assert.ok(lines.includes('odradek_http_received_bytes_total 15'))
    assert.equal((await http.ask('/api/openapi.json')).status, 200)
    for (const path of [EVENTS, '/brokers', '/health'])
      assert.equal((await http.ask(path, { method: 'PUT' })).headers.get('allow'), 'GET, HEAD')
  }
)

scenario('keys are added and revoked through their file, and an invalid file changes nothing', async (cluster) => {
  const { world } = cluster.machine('http')
  const pairs = [keys, createKeys()]
  const [oldPem, newPem] = pairs.map(
    (each) => `-----BEGIN PUBLIC KEY-----\n${each.publicKey}\n-----END PUBLIC KEY-----\n`
  )
  const iat = world.clock.now() / 1000
  const tokens = pairs.map((each) =>
    signClaims({ aud: 'odradek-http', sub: 'ann', iat, exp: iat + 60, allow: [] }, each.privateKey)
  )

  let file = oldPem
  let errors = 0
  const tokenKeys = new TokenKeys({
    settings: readRestSettings({ 'token.key.app': file, 'token.key.app.location': 'keys.pem' }),
    client: {},
    world: { ...world, logger: { isEnabled: () => true, log: () => void errors++ } },
    readKeyFile: async () => file
  })
  const acceptedWith = async (text: string) => {
    file = text
    await cluster.sleep(6000)
    const checks = tokens.map(async (token) => (await tokenKeys.load()).check(token, world.clock.now()))
    return (await Promise.allSettled(checks)).map(({ status }) => status === 'fulfilled')
  }
  assert.deepEqual(await acceptedWith(oldPem), [true, false])
  assert.deepEqual(await acceptedWith(oldPem + newPem), [true, true])
  const [oldLine, newLine] = [oldPem, newPem].map((pem) => pem.replace(/-----.*?-----|\s/g, ''))
  for (const first of [oldLine, oldPem])
    assert.deepEqual(await acceptedWith(`${first}\r\n${newLine}\r\n`), [true, true])
  assert.deepEqual(await acceptedWith(`# ${oldLine}\n${newLine}`), [false, true])
  for (const text of [newPem, '', 'damaged']) assert.deepEqual(await acceptedWith(text), [false, true])
  assert.equal(errors, 1)
})

scenario("a failed login of a key's user is not reported as the caller's fault", async (cluster) => {
  const http = new Instance(cluster, { 'token.key.app': keys.publicKey })
  cluster.inject('Produce', { error: 'SASL_AUTHENTICATION_FAILED' })
  const { status, body } = await send(http, 'ann', TEA)
  assert.deepEqual([status, body.code], [502, 'TOKEN_KEY_REFUSED'])
})
