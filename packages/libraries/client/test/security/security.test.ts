// The effect of security settings, in virtual time: permanent refusals, host names, and sources of tokens.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { inspect } from 'node:util'
import { adminConfigDefinitions } from '@odradek/config'
import { ErrorCode, SaslAuthenticateRequest, SaslAuthenticateResponse } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { CachedToken, unsecuredJwt } from '@odradek/transport'
import type { HttpRequest, HttpResponse, World } from '@odradek/world'
import { createSimulation } from '@odradek/world/sim'
import { Kafka } from '../../src/kafka.ts'
import type { SaslSettings } from '../../src/security/sasl.ts'
import { checkedTokenFetcher } from '../../src/security/sasl.ts'
import {
  clientSecurity,
  type SecuritySettings,
  type TypedSecurity,
  withCertificateCheck
} from '../../src/security/security.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { settled } from '../support/settled.ts'

const defaults = Object.fromEntries(
  [...adminConfigDefinitions.values()].map(({ name, default: value }) => [name, value ?? null])
)
const login = 'org.apache.kafka.common.security'
const scenario = scenariosOn({
  topics: { t: 1 },
  settings: {
    listeners: 'PLAINTEXT://broker-1:9092,CONTROLLER://broker-1:9093,SASL_PLAINTEXT://broker-1:9094',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${login}.plain.PlainLoginModule required user_alice="the-secret";`,
    'listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config': `${login}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";`
  }
})

function securityOf(
  given: Record<string, unknown>,
  typed: TypedSecurity = {},
  world = createSimulation({ seed: 1 }).node('n').world
) {
  return clientSecurity(world, partial<SecuritySettings>({ ...defaults, ...given }), new Set(Object.keys(given)), typed)
}

describe('security settings', () => {
  test('name the protocol, or it follows from tls and sasl', () => {
    const sasl = { mechanism: 'plain', username: 'a', password: 'b' } as const
    const has = (given: Record<string, unknown>, typed?: TypedSecurity) => Object.keys(securityOf(given, typed)).join()
    assert.equal(has({}), '')
    assert.equal(has({}, { tls: true }), 'tls')
    assert.equal(has({}, { tls: {}, sasl }), 'tls,sasl')
    assert.equal(has({}, { sasl }), 'sasl')
    assert.equal(has({ 'security.protocol': 'SSL' }), 'tls')
    assert.equal(has({ 'security.protocol': 'sasl_ssl' }, { sasl }), 'tls,sasl')
  })

  test('limit TLS to the version of ssl.protocol, and accept other providers of Java', async () => {
    const java = { 'ssl.provider': 'BCJSSE', 'ssl.protocol': 'TLSv1.1', 'security.providers': 'x.Y' }
    assert.equal((await securityOf(java, { tls: true }).tls?.())?.maxVersion, 'TLSv1.3')
    assert.equal((await securityOf({ 'ssl.protocol': 'TLSv1.2' }, { tls: true }).tls?.())?.maxVersion, 'TLSv1.2')
  })

  test('are refused when they contradict each other or need Java, with advice and without secrets', () => {
    const plain = `${login}.plain.PlainLoginModule required username="alice" password="the-secret";`
    const bearer = `${login}.oauthbearer.OAuthBearerLoginModule required clientId="x" clientSecret="the-secret";`
    const sasl = { 'security.protocol': 'SASL_SSL' }
    const oauth = { ...sasl, 'sasl.mechanism': 'OAUTHBEARER', 'sasl.jaas.config': bearer }
    const url = 'sasl.oauthbearer.token.endpoint.url'
    const cases: [Record<string, unknown>, TypedSecurity, RegExp][] = [
      [{ 'security.protocol': 'PLAINTEXT' }, { tls: true }, /tls is given/],
      [
        { 'security.protocol': 'SSL' },
        { sasl: { mechanism: 'PLAIN', username: 'a', password: 'the-secret' } },
        /sasl is given/
      ],
      [sasl, {}, /GSSAPI, the default, needs .* use one of PLAIN/],
      [{ ...sasl, 'sasl.mechanism': 'PLAIN' }, {}, /sasl\.jaas\.config is missing/],
      [{ ...sasl, 'sasl.mechanism': 'SCRAM-SHA-256', 'sasl.jaas.config': plain }, {}, /does not support SCRAM-SHA-256/],
      [{ ...sasl, 'sasl.mechanism': 'PLAIN', 'sasl.jaas.config': plain.replace(';', '') }, {}, /semicolon/],
      [
        { ...sasl, 'sasl.mechanism': 'PLAIN', 'sasl.jaas.config': plain, 'sasl.login.class': 'x.Y' },
        {},
        /sasl\.login\.class/
      ],
      [{}, { sasl: { mechanism: 'plain', username: '', password: 'the-secret' } }, /sasl\.username/],
      [{}, { sasl: partial({ mechanism: 'oauthbearer' }) }, /sasl\.token is missing/],
      [oauth, {}, /token\.endpoint\.url is missing/],
      [{ ...oauth, [url]: 'http://idp.example/token' }, {}, /must be https, file, or http of this machine/],
      [{ ...oauth, [url]: 'nonsense' }, {}, /must be https/],
      [{ ...oauth, 'sasl.login.callback.handler.class': 'com.example.Mine' }, {}, /com\.example\.Mine is a Java class/],
      [{ 'ssl.trustmanager.algorithm': 'spiffe' }, { tls: true }, /ssl\.trustmanager\.algorithm/],
      [{ 'security.protocol': 'SSL', 'ssl.engine.factory.class': 'x.Y' }, {}, /ssl\.engine\.factory\.class/]
    ]
    for (const [given, typed, pattern] of cases) {
      assert.throws(
        () => securityOf(given, typed),
        (error: Error & { code?: string }) => {
          assert.equal(error.code, 'INVALID_CONFIG')
          assert.match(error.message, pattern)
          assert.doesNotMatch(inspect(error, { depth: 9, showHidden: true }), /the-secret/)
          return true
        }
      )
    }
  })
})

describe('a cluster with security', () => {
  const plain = { mechanism: 'PLAIN', username: 'alice', password: 'the-secret' } as const
  const refusal = { errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED, errorMessage: 'no such user' }
  const loginCount = ({ wire }: Application) => wire.sent(SaslAuthenticateRequest).length

  scenario('fails at once with wrong credentials, and sends them to no other address', async (application) => {
    application.cluster.sim.node('broker-1').host.aliases = ['second', 'third']
    const cluster = application.network({
      brokers: 'broker-1:9094,second:9094,third:9094,nowhere:9094',
      security: securityOf({}, { sasl: { ...plain, username: 'bob' } }, application.wire.world)
    })

    await assert.rejects(cluster.metadata([]), { code: 'SASL_AUTHENTICATION_FAILED', message: /Invalid username/ })
    await application.cluster.sleep(20_000)
    assert.equal(loginCount(application), 1)
    assert.doesNotMatch(inspect(cluster, { depth: 12, showHidden: true }), /the-secret/)
  })

  scenario('fails calls without endless retries when credentials are or become wrong', async (application) => {
    const { cluster, wire } = application
    const code = 'SASL_AUTHENTICATION_FAILED'
    await using kafka = new Kafka({ world: wire.world, brokers: 'broker-1:9094', sasl: plain })
    const refusing = wire.rewrite(SaslAuthenticateResponse, () => refusal)

    const producer = kafka.producer({ enableIdempotence: false, deliveryTimeoutMs: 40_000 })
    await assert.rejects(producer.send('t', { value: 'x' }), { code })
    const consumer = kafka.consumer({ groupId: 'g', groupProtocol: 'classic' })
    consumer.subscribe(['t'])
    await assert.rejects(consumer.poll(5_000), { code })
    await consumer.close()
    await cluster.sleep(60_000)
    assert.ok(loginCount(application) < 10, `${loginCount(application)} logins`)

    refusing.remove()
    await producer.send('t', { value: 'y' })

    wire.rewrite(SaslAuthenticateResponse, () => refusal)
    cluster.sim.network.resetConnections('application', 'broker-1')
    const before = loginCount(application)
    await assert.rejects(producer.send('t', { value: 'z' }), { code })
    assert.ok(loginCount(application) - before < 5)
  })

  scenario(
    'finds its brokers by the canonical name of a bootstrap name, as in the certificate',
    async (application) => {
      const { host } = application.cluster.sim.node('broker-1')
      host.aliases = ['broker-1.example', 'kafka.example']
      host.certificate = { names: ['broker-1.example', 'broker-1'], issuer: 'root' }
      const security = { tls: async () => ({ ca: ['root'] }) }
      const find = (brokers: string, usesCanonicalNames: boolean) =>
        application.network({ brokers, usesCanonicalNames, security, apiTimeoutMs: 2_000 }).metadata([])

      assert.equal((await find('kafka.example:9092', true)).nodes.size, 1)
      await assert.rejects(find('kafka.example:9092', false), { code: 'SSL_AUTHENTICATION_FAILED' })
      await assert.rejects(find('nowhere.example:9092', true), { code: 'NO_RESOLVABLE_BOOTSTRAP' })
    }
  )
})

describe('tokens', () => {
  const settings = partial<SaslSettings>({ ...defaults })
  const scene = () => {
    const sim = createSimulation({ seed: 3 })
    return { sim, client: sim.node('client'), idp: sim.node('idp') }
  }

  test('are kept for most of their lifetime, requested once for all callers, and not reused when a broker refused them', async () => {
    const { sim, client } = scene()
    let made = 0
    const source = new CachedToken(client.world, settings, async () => {
      made++
      const now = client.world.clock.now() / 1000
      return unsecuredJwt({ sub: String(made), iat: now, exp: now + 3_600 })
    })
    const [first, second] = await sim.complete(Promise.all([source.token(), source.token()]))
    assert.equal(first, second)
    await sim.advance(2_800_000)
    assert.equal(await sim.complete(source.token()), first)
    await sim.advance(300_000)
    assert.notEqual(await sim.complete(source.token()), first)
    assert.equal(made, 2)
    source.forget()
    await sim.complete(source.token())
    assert.equal(made, 3)
  })

  test('are used until they expire when no new one is available; an expired one is requested each time', async () => {
    const { sim, client } = scene()
    let isDown = false
    let made = 0
    const token = async (): Promise<string> => {
      if (isDown) throw new Error('down')
      made++
      const now = client.world.clock.now() / 1000
      return unsecuredJwt({ iat: now, exp: now + 1_000 })
    }
    const source = new CachedToken(client.world, settings, token)
    const first = await sim.complete(source.token())
    isDown = true
    await sim.advance(950_000)
    assert.equal(await sim.complete(source.token()), first)
    await sim.advance(60_000)
    const outcome = await sim.complete(settled(source.token()))
    assert.equal(outcome.code, 'SASL_LOGIN_FAILED')
    assert.equal(/down/.test(outcome.message ?? ''), true)
    const opaque = new CachedToken(client.world, settings, async () => `opaque-${made++}`)
    assert.notEqual((await sim.complete(opaque.token())).value, (await sim.complete(opaque.token())).value)
  })

  scenario('are an error in bounded time when their function hangs, and are requested again', async ({ wire }) => {
    const { world } = wire
    let hangs = true
    const token = async (): Promise<string> => {
      if (hangs) await new Promise(() => {})
      const now = world.clock.now() / 1000
      return unsecuredJwt({ sub: 'alice', iat: now, exp: now + 3_600 })
    }
    await using kafka = new Kafka({ world, brokers: 'broker-1:9094', sasl: { mechanism: 'oauthbearer', token } })

    const describing = kafka.admin().describeCluster({ timeoutMs: 120_000 })
    await assert.rejects(describing, { code: 'SASL_LOGIN_FAILED', message: /within 30000 ms/ })
    hangs = false
    assert.equal((await kafka.admin().describeCluster()).nodes.length, 1)
  })

  const endpoint = {
    'sasl.oauthbearer.token.endpoint.url': 'https://idp/token',
    'sasl.oauthbearer.client.credentials.client.id': 'me',
    'sasl.oauthbearer.client.credentials.client.secret': 'the-secret',
    'sasl.oauthbearer.scope': 'kafka all'
  }
  const fetchWith = (respond: (request: HttpRequest) => HttpResponse, given: Record<string, unknown> = {}) => {
    const { sim, client, idp } = scene()
    const requests: HttpRequest[] = []
    idp.host.onRequest = (request) => {
      requests.push(request)
      return respond(request)
    }
    const all = { ...settings, ...endpoint, ...given } as SaslSettings
    const fetch = checkedTokenFetcher(client.world, all, new Set(Object.keys(endpoint)), { extension_traceId: '7' })
    return { sim, requests, outcome: sim.complete(settled(fetch())) }
  }
  const ok = (body: unknown): HttpResponse => ({ status: 200, body: Buffer.from(JSON.stringify(body)) })

  test('are requested from an endpoint with the grant of client credentials', async () => {
    const { outcome, requests } = fetchWith(() => ok({ access_token: 'a.b.c', token_type: 'bearer' }))
    assert.deepEqual((await outcome).value, { value: 'a.b.c', extensions: { traceId: '7' } })
    const [{ method, headers, body }] = requests
    assert.equal(method, 'POST')
    assert.equal(Buffer.from(headers.authorization.replace('Basic ', ''), 'base64').toString(), 'me:the-secret')
    assert.equal(body, 'grant_type=client_credentials&scope=kafka+all')
  })

  test('are not requested again after a refusal of the endpoint; transient errors are retried for a bounded time', async () => {
    const refused = fetchWith(() => ({ status: 401, body: Buffer.from('{"error":"the-secret"}') }))
    const first = await refused.outcome
    assert.equal(first.code, 'SASL_LOGIN_FAILED')
    assert.equal(refused.requests.length, 1)
    assert.match(first.message ?? '', /idp answered with status 401/)
    assert.doesNotMatch(inspect(first.error, { depth: 9 }), /the-secret/)

    let calls = 0
    const late = fetchWith(() => (++calls < 4 ? { status: 503, body: Buffer.alloc(0) } : ok({ access_token: 't' })))
    assert.equal(((await late.outcome).value as { value: string }).value, 't')

    const never = fetchWith(() => ({ status: 503, body: Buffer.alloc(0) }))
    assert.equal((await never.outcome).code, 'SASL_LOGIN_FAILED')
    assert.ok(
      never.sim.nowMs <= 10_500 && never.requests.length < 12,
      `${never.requests.length} requests, ${never.sim.nowMs} ms`
    )

    for (const body of [{}, { access_token: '' }, { access_token: 7 }, null])
      assert.equal((await fetchWith(() => ok(body)).outcome).code, 'SASL_LOGIN_FAILED')
    const html = fetchWith(() => ({ status: 200, body: Buffer.from('<html>') }))
    assert.match((await html.outcome).message ?? '', /not JSON/)
  })
})

test('options of TLS override the settings, unless they are undefined', async () => {
  const { tls } = securityOf({}, { tls: { minVersion: 'TLSv1.3', checksHostName: undefined } })
  assertFields(await tls?.(), { minVersion: 'TLSv1.3', checksHostName: true })
})

test("options of TLS pass one or several authorities, and Node's own options, to the connection", async () => {
  const load = (tls: object) => securityOf({}, { tls }).tls?.()
  assertFields(await load({ ca: 'first' }), { ca: ['first'] })

  const native = { crl: 'revoked', ecdhCurve: 'X25519' }
  const loaded = await load({ ca: ['first', 'second'], ...native, sigalgs: undefined, minVersion: 'TLSv1.3' })
  assertFields(loaded, { ca: ['first', 'second'], minVersion: 'TLSv1.3' })
  assert.deepEqual(loaded?.native, native)
})

test('each login with a delegation token indicates it, and has a new nonce', async () => {
  const { sasl } = securityOf({
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'SCRAM-SHA-256',
    'sasl.jaas.config': `${login}.scram.ScramLoginModule required username="id" password="p" tokenauth="TRUE";`
  })
  assert.ok(sasl !== undefined && 'begin' in sasl)
  const first = async () => String((await sasl.begin()).step(undefined))
  assert.match(await first(), /,tokenauth=true$/)
  assert.notEqual(await first(), await first())
})

test('a certificate check of the application disables the heartbeat thread, which cannot call it', () => {
  const world = partial<World>({ heartbeatThread: partial<NonNullable<World['heartbeatThread']>>({}) })
  assert.ok(withCertificateCheck(world, { tls: { crl: '' } }).heartbeatThread)
  assert.equal(
    withCertificateCheck(world, { tls: { checkServerIdentity: () => undefined } }).heartbeatThread,
    undefined
  )
})
