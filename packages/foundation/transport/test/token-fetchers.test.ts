import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { createSimulation } from '@odradek/world/sim'
import { type LoginSettings, tokenFetcher } from '../src/sasl/token-fetchers.ts'

const settingsFor = (url: string | null) =>
  ({
    'sasl.oauthbearer.token.endpoint.url': url,
    'sasl.login.retry.backoff.ms': 100,
    'sasl.login.retry.backoff.max.ms': 1_000
  }) as LoginSettings

test('only temporary failures of the endpoint are repeated, and not for ever', async () => {
  const temporary = ['ECONNREFUSED', 'EAI_AGAIN', 408, 429, 500]
  for (const failure of [...temporary, 'ERR_TLS_CERT_ALTNAME_INVALID', 401]) {
    const sim = createSimulation({ seed: 1 })
    const { world } = sim.node('client')
    let requests = 0
    world.network.request = async () => {
      requests++
      if (typeof failure === 'string') throw Object.assign(new Error(failure), { code: failure })
      return { status: failure, body: Buffer.alloc(0) }
    }
    const fetch = tokenFetcher(world, settingsFor('http://127.0.0.1:1'), { clientId: 'a', clientSecret: 'b' })
    await assert.rejects(sim.complete(fetch(), { maxVirtualMs: 1_100 }), {
      code: 'SASL_LOGIN_FAILED',
      message: RegExp(`${failure}`)
    })
    assert.equal(requests > 1, temporary.includes(failure), `${failure}`)
  }
})

test('a file of a token is read from the machine, also by a broker whose data is in memory', async () => {
  const sim = createSimulation({ seed: 1 })
  const machineDisk = sim.node('machine').world.disk
  const fetch = tokenFetcher({ ...sim.node('broker').world, machineDisk }, settingsFor('file:///c:/token'), {})
  machineDisk.readFile = () => Promise.reject(new Error('missing'))
  await assert.rejects(sim.complete(fetch()), { code: 'SASL_LOGIN_FAILED' })
  machineDisk.readFile = async () => Buffer.from('abc\n')
  assert.equal((await sim.complete(fetch())).value, 'abc')
})

test('an endpoint needs a secret, and an unsigned token a lifetime', () => {
  const { world } = createSimulation({ seed: 1 }).node('client')
  assert.throws(() => tokenFetcher(world, settingsFor('http://127.0.0.1:1'), { clientId: 'a' }), /are needed/)
  assert.throws(
    () =>
      tokenFetcher(world, settingsFor(null), {
        unsecuredLoginStringClaim_sub: 'a',
        unsecuredLoginLifetimeSeconds: 'x'
      }),
    /above 0/
  )
})

test('a repeated request waits first, and a response without a token is final', async () => {
  for (const [body, expected] of [
    ['<', /not JSON/],
    ['null', /no access_token/],
    ['{"access_token":" "}', /no access_token/],
    ['{"access_token":"t "}', /^t$/]
  ] as const) {
    const sim = createSimulation({ seed: 1 })
    const { world } = sim.node('client')
    const times: number[] = []
    world.network.request = async () => ({ status: times.push(sim.nowMs) === 1 ? 503 : 200, body: Buffer.from(body) })
    const fetch = tokenFetcher(world, settingsFor('http://127.0.0.1:1'), { clientId: 'a', clientSecret: 'b' })
    assert.match(await sim.complete(fetch().then(({ value }) => value, String)), expected)
    assert.ok(times.length === 2 && times[1] - times[0] >= 79)
  }
})

test('a request has the credentials, the timeouts and the TLS settings, and its token has the extensions', async (t) => {
  const sim = createSimulation({ seed: 1 })
  const { world } = sim.node('client')
  const request = t.mock.method(world.network, 'request', async () => ({
    status: 200,
    body: Buffer.from('{"access_token":"t"}')
  }))
  const settings = {
    ...settingsFor('https://127.0.0.1:1'),
    'sasl.oauthbearer.header.urlencode': true,
    'sasl.login.connect.timeout.ms': 5,
    'sasl.login.read.timeout.ms': 2
  }
  const options = {
    clientId: 'a:',
    clientSecret: 'b+',
    scope: 's',
    extension_pool: 'p',
    'ssl.enabled.protocols': 'TLSv1.3'
  }
  assert.deepEqual(await sim.complete(tokenFetcher(world, settings, options)()), {
    value: 't',
    extensions: { pool: 'p' }
  })
  assertFields(request.mock.calls[0].arguments, [
    {
      headers: { authorization: `Basic ${btoa('a%3A:b%2B')}` },
      body: 'grant_type=client_credentials&scope=s',
      timeoutMs: 7,
      tls: { minVersion: 'TLSv1.3' }
    }
  ])
})

test('a refusal of the endpoint is reported with its standard error code, and with nothing else', async () => {
  for (const [error, suffix] of [
    ['invalid_client', ' (invalid_client)'],
    ['invalid_secret b', '']
  ]) {
    const sim = createSimulation({ seed: 1 })
    const { world } = sim.node('client')
    const body = Buffer.from(JSON.stringify({ error, error_description: 'b is wrong' }))
    world.network.request = async () => ({ status: 401, body })
    const fetch = tokenFetcher(world, settingsFor('http://127.0.0.1:1'), { clientId: 'a', clientSecret: 'b' })
    assert.equal((await sim.complete(fetch().then(String, String))).split('status 401')[1], suffix)
  }
})
