import assert from 'node:assert/strict'
import { generateKeyPairSync, type KeyObject, verify } from 'node:crypto'
import { test } from 'node:test'
import { createSimulation } from '@odradek/world/sim'
import type { AssertionSettings } from '../src/sasl/client-assertion.ts'
import { type LoginSettings, tokenFetcher } from '../src/sasl/token-fetchers.ts'

const PREFIX = 'sasl.oauthbearer.assertion.'
const DEFAULTS = { algorithm: 'ES256', 'claim.exp.seconds': 300, 'claim.nbf.seconds': 60 }
const SIGNING = { 'claim.iss': 'shop', 'private.key.file': '/key' }
const LOGIN = {
  'sasl.oauthbearer.token.endpoint.url': 'http://127.0.0.1:1',
  'sasl.login.retry.backoff.ms': 100,
  'sasl.login.retry.backoff.max.ms': 1000
} as LoginSettings

const EC = generateKeyPairSync('ec', { namedCurve: 'P-256' })
const toPem = (key: KeyObject, encryption = {}) => String(key.export({ type: 'pkcs8', format: 'pem', ...encryption }))
const PEM = toPem(EC.privateKey)
const ENCRYPTED = toPem(EC.privateKey, { cipher: 'aes-128-cbc', passphrase: 'right' })

/** Logs in at an endpoint that fails once, and resolves to the forms of both requests. */
async function logIn(given: object, files: Record<string, string>, options: Record<string, string> = {}) {
  const sim = createSimulation({ seed: 1 })
  const { world } = sim.node('client')
  const machineDisk = sim.node('machine').world.disk
  machineDisk.readFile = async (path) => Buffer.from(files[path] ?? assert.fail('no such file'))
  const forms: Record<string, string>[] = []
  world.network.request = async ({ headers, body }) => {
    assert.equal(headers?.authorization, undefined)
    const count = forms.push(Object.fromEntries(new URLSearchParams(String(body))))
    return { status: count === 1 ? 503 : 200, body: Buffer.from('{"access_token":"t"}') }
  }

  const entries = Object.entries({ ...DEFAULTS, ...given }).map(([name, value]) => [PREFIX + name, value])
  const clock = { now: () => 1_000_999, monotonicMs: () => world.clock.monotonicMs() }
  const settings = Object.fromEntries(entries) as AssertionSettings
  await sim.complete(tokenFetcher({ ...world, clock, machineDisk }, LOGIN, options, settings)())
  return forms
}

function decode({ client_assertion: jwt }: Record<string, string>, key = EC.publicKey) {
  const [header, payload, signature] = jwt.split('.').map((part) => Buffer.from(part, 'base64url'))
  const content = Buffer.from(jwt.slice(0, jwt.lastIndexOf('.')))
  assert.ok(verify('sha256', content, { key, dsaEncoding: 'ieee-p1363' }, signature))
  return [header, payload].map((part) => JSON.parse(String(part)))
}

test('an assertion from a file takes precedence over signing and over the secret', async () => {
  const given = { ...SIGNING, file: '/jwt' }
  const form = {
    grant_type: 'client_credentials',
    client_assertion_type: 'urn:ietf:params:oauth:client-assertion-type:jwt-bearer',
    client_assertion: 'a.b.c'
  }
  assert.deepEqual(await logIn(given, { '/jwt': 'a.b.c\n' }), [form, form])

  const [named] = await logIn(given, { '/jwt': 'a.b.c' }, { clientId: 'id', clientSecret: 'secret', scope: 'kafka' })
  assert.deepEqual(named, { ...form, client_id: 'id', scope: 'kafka' })
})

test('a template overrides the claims of the settings, but not the algorithm, the type or the times', async () => {
  const given = { ...SIGNING, algorithm: 'es256', 'claim.sub': 'orders', 'claim.aud': 'provider' }
  const header = { alg: 'ES256', typ: 'JWT' }
  const claims = { iss: 'shop', sub: 'orders', aud: 'provider', iat: 1000, exp: 1300, nbf: 940 }
  assert.deepEqual(decode((await logIn(given, { '/key': PEM }))[0]), [header, claims])

  const template = { header: { kid: 'k', alg: 'none', typ: 'x' }, payload: { sub: 'other', iat: 1, exp: 2, nbf: 3 } }
  const files = { '/key': PEM, '/template': JSON.stringify(template) }
  assert.deepEqual(decode((await logIn({ ...given, 'template.file': '/template' }, files))[0]), [
    { ...header, kid: 'k' },
    { ...claims, sub: 'other' }
  ])
})

test('each attempt has an assertion with a new UUID', async () => {
  const forms = await logIn({ ...SIGNING, 'claim.jti.include': true }, { '/key': PEM })
  const ids = forms.map((form) => decode(form)[1].jti)
  assert.equal(new Set(ids).size, 2)
  for (const id of ids) assert.match(id, /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/)
})

test('a key may be RSA, encrypted, or Base64 without the lines around it', async () => {
  const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 })
  for (const [text, algorithm, publicKey] of [
    [toPem(rsa.privateKey), 'RS256', rsa.publicKey],
    [ENCRYPTED, 'ES256', EC.publicKey],
    [PEM.replace(/-----.*?-----/g, ''), 'ES256', EC.publicKey]
  ] as const) {
    const [form] = await logIn({ ...SIGNING, algorithm, 'private.key.passphrase': 'right' }, { '/key': text })
    assert.equal(decode(form, publicKey)[0].alg, algorithm)
  }
})

test('a wrong file or setting of an assertion is reported by its name', async () => {
  const template = { 'template.file': '/other' }
  for (const [given, text, message] of [
    [{ file: '/missing' }, '', /assertion.file cannot be read/],
    [{ file: '/other' }, 'a.b.', /assertion.file does not contain a signed JWT/],
    [{ 'private.key.file': '/other', 'private.key.passphrase': 'wrong' }, ENCRYPTED, /passphrase is wrong/],
    [{ 'private.key.file': '/other' }, toPem(generateKeyPairSync('ec', { namedCurve: 'P-384' }).privateKey), /P-256/],
    [{ algorithm: 'RS256' }, '', /needs sasl.oauthbearer.assertion.algorithm=ES256/],
    [template, '[]', /template.file must contain/],
    [template, '{"header":1,"payload":{}}', /template.file must contain/],
    [template, '{"header":{},"payload":[]}', /template.file must contain/]
  ] as const) {
    const login = logIn({ ...SIGNING, ...given }, { '/key': PEM, '/other': text })
    await assert.rejects(login, { code: 'SASL_LOGIN_FAILED', message })
  }
  await assert.rejects(logIn({ 'claim.iss': 'shop' }, {}), { code: 'CONFIG_INVALID', message: /claim.iss needs/ })
  await assert.rejects(logIn({}, {}), { code: 'CONFIG_INVALID', message: /are needed, or .*assertion.file$/ })
})
