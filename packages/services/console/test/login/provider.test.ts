// What the console sends to an OpenID Connect provider, and how it reads the responses that the standard permits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { HttpRequest, World } from '@odradek/world'
import { Provider, type SignOn } from '../../src/login/provider.ts'

const ISSUER = 'https://provider.example'
const NOW_MS = 1_000_000
const ATTEMPT = { redirectUri: 'https://a.example/', state: 's', nonce: 'n', verifier: 'v', asksForConsent: false }
const OLD = { token: 'old', expiresAtMs: 5, refreshToken: 'first' }
const CLAIMS = { iss: ISSUER, aud: 'console', sub: 'ann', iat: 1, exp: 2 ** 32, nonce: 'n' }
const ID_TOKEN = [{ alg: 'RS256' }, CLAIMS, ''].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
const TOKENS = { access_token: 'new', token_type: 'Bearer', id_token: ID_TOKEN.join('.') }

function open({ signOn = {} as Partial<SignOn>, metadata = {}, status = 200, response = TOKENS as object }) {
  const requests: HttpRequest[] = []
  const endpoints = { issuer: ISSUER, authorization_endpoint: `${ISSUER}/a`, token_endpoint: `${ISSUER}/t` }
  const request = async (sent: HttpRequest) => {
    const isDiscovery = sent.url.includes('.well-known')
    if (!isDiscovery) requests.push(sent)
    const body = Buffer.from(JSON.stringify(isDiscovery ? { ...endpoints, ...metadata } : response))
    return { status: isDiscovery ? 200 : status, headers: { 'content-type': 'application/json' }, body }
  }
  const world = partial<World>({
    clock: { now: () => NOW_MS, monotonicMs: () => NOW_MS },
    network: partial<World['network']>({ request })
  })
  const options = { issuer: ISSUER, clientId: 'console', clientSecret: 'secret', token: 'access', ...signOn } as const
  return { provider: new Provider(options, world), requests }
}

test('a refresh returns the chosen token with its expiry, and keeps a refresh token that is not rotated', async () => {
  for (const [token, fields, expected] of [
    ['access', { expires_in: 60, refresh_token: 'second' }, ['new', NOW_MS + 60_000, 'second']],
    ['access', {}, ['new', NOW_MS + 300_000, 'first']],
    ['id', { expires_in: 60 }, [TOKENS.id_token, 2 ** 32 * 1000, 'first']],
    ['id', { id_token: undefined }, ['old', 5]]
  ] as const) {
    const { provider } = open({ signOn: { token }, response: { ...TOKENS, ...fields } })
    assert.deepEqual(Object.values(await provider.refresh(OLD)), expected)
  }
})

test('only an error about the grant is a refusal, and any other is a failure of the provider', async () => {
  const failure = (error: string) => `503 The request to the provider at ${ISSUER} failed: ${error}`
  for (const [status, response, expected] of [
    [400, { error: 'invalid_grant' }, 'refused'],
    [403, { error: 'access_denied' }, 'refused'],
    [429, { error: 'invalid_grant' }, failure('invalid_grant')],
    [400, { error: 'temporarily_unavailable' }, failure('temporarily_unavailable')],
    [401, { error: 'invalid_client', error_description: 'Wrong secret' }, failure('Wrong secret (invalid_client)')]
  ] as const) {
    const { provider } = open({ status, response })
    assert.equal(await provider.refresh(OLD).catch((error) => `${error.status} ${error.message}`), expected)
  }
})

test('consent is requested once, and only if the provider has ignored offline_access', async () => {
  const metadata = { scopes_supported: ['offline_access'] }
  for (const [setup, asksForConsent, expected] of [
    [{ metadata }, false, true],
    [{ metadata }, true, false],
    [{ metadata, response: { ...TOKENS, refresh_token: 'first' } }, false, false],
    [{ metadata, signOn: { parameters: 'prompt=login' } }, false, false],
    [{}, false, false]
  ] as const) {
    const query = new URLSearchParams('state=s&code=c')
    const { needsConsent } = await open(setup).provider.redeem({ ...ATTEMPT, asksForConsent }, query)
    assert.equal(needsConsent, expected, JSON.stringify([setup, asksForConsent]))
  }
})

test('an authorization request has the scopes and the prompt, and no parameter replaces its state', async () => {
  const metadata = { scopes_supported: ['email', 'phone'] }
  for (const [signOn, asksForConsent, expected] of [
    [{}, false, ['openid email', null, 's']],
    [{ scope: 'kafka, openid groups' }, true, ['openid kafka groups', 'consent', 's']],
    [{ parameters: 'prompt=login&state=other&scope=other' }, false, ['openid email', 'login', 's']]
  ] as const) {
    const url = await open({ signOn, metadata }).provider.authorizationUrl({ ...ATTEMPT, asksForConsent })
    const values = ['scope', 'prompt', 'state'].map((name) => new URL(url).searchParams.get(name))
    assert.deepEqual(values, expected)
  }
})

test('the client secret is in the body only if the provider accepts it there', async () => {
  for (const [method, expected] of [
    ['client_secret_post', ['secret', undefined]],
    ['client_secret_basic', [null, `Basic ${btoa('console:secret')}`]]
  ] as const) {
    const { provider, requests } = open({ metadata: { token_endpoint_auth_methods_supported: [method] } })
    await provider.refresh(OLD)
    const [{ body, headers }] = requests
    assert.deepEqual([new URLSearchParams(String(body)).get('client_secret'), headers?.authorization], expected)
  }
})

test('a refresh token is revoked only at a provider that has an endpoint for it', async () => {
  for (const [metadata, expected] of [
    [{ revocation_endpoint: `${ISSUER}/r` }, ['first']],
    [{}, []]
  ]) {
    const { provider, requests } = open({ metadata })
    await provider.revoke('first')
    const revoked = requests.map(({ body }) => new URLSearchParams(String(body)).get('token'))
    assert.deepEqual(revoked, expected)
  }
})
