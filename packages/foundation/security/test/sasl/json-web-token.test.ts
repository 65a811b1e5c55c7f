import assert from 'node:assert/strict'
import { constants, generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import { test } from 'node:test'
import { checkUnsecuredToken, oauthBearerServer, readKeySet, type TokenRules } from '@odradek/security'
import { PENDING_TOKENS_MAX, TokenVerifier } from '@odradek/security/token-verifier'
import { createSimulation } from '@odradek/world/sim'

const pairs = [0, 1].map(() => generateKeyPairSync('ec', { namedCurve: 'P-256' }))
const jwk = (key: KeyObject, fields: object = {}) => ({ ...key.export({ format: 'jwk' }), ...fields })
const keySet = (...keys: object[]) => readKeySet(JSON.stringify({ keys }))
const NOW_MS = 1_000_000
const RULES: TokenRules = {
  keys: keySet(...pairs.map(({ publicKey }, index) => jwk(publicKey, { kid: `k${index}` }))),
  audiences: ['kafka'],
  issuer: 'idp',
  clockSkewMs: 30_000,
  subjectClaim: 'sub',
  scopeClaim: 'scope'
}
const encode = (...parts: object[]) =>
  parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')

function token(claims: object = {}, header: { alg?: string; kid?: string; crit?: string[] } = {}): string {
  const { alg = 'ES256' } = header
  const signed = encode(
    { alg, kid: 'k1', ...header },
    { sub: 'alice', iss: 'idp', aud: 'kafka', iat: 900, exp: 2_000, ...claims }
  )
  const key = { key: pairs[1].privateKey, dsaEncoding: 'ieee-p1363' } as const
  return `${signed}.${sign(`sha${alg.slice(2)}`, Buffer.from(signed), key).toString('base64url')}`
}

const verifier = new TokenVerifier({ clock: { now: () => NOW_MS } })
const check = (text: string, rules: Partial<TokenRules> = {}) => verifier.check(text, { ...RULES, ...rules })

test('a token needs the expected issuer and audience, a subject, and a valid time', async () => {
  for (const claims of [{}, { exp: 971 }, { nbf: 1_030 }, { aud: ['other', 'kafka'] }])
    assert.equal((await check(token(claims))).subject, 'alice')
  assert.equal((await check(token())).expiresAtMs, 2_000_000)
  const refused: [object, RegExp][] = [
    [{ iss: 'other' }, /issuer/],
    [{ iss: undefined }, /issuer/],
    [{ aud: 'other-kafka' }, /audience/],
    [{ aud: undefined }, /audience/],
    [{ exp: 970 }, /expired/],
    [{ nbf: 1_031 }, /not valid yet/],
    [{ sub: ' ' }, /no sub/]
  ]
  for (const [claims, message] of refused) await assert.rejects(check(token(claims)), message)
  await assert.rejects(check(token(), { audiences: [] }), /expected.audience is not set/)
  assert.equal((await check(token(), { audiences: [], allowsUnverifiedAudience: true })).subject, 'alice')
  await assert.rejects(check(token(), { audiences: ['other'], allowsUnverifiedAudience: true }), /another audience/)
})

test('a token needs the signature of its key, or of any key if it names none', async () => {
  assert.equal((await check(token({}, { kid: undefined }))).subject, 'alice')
  await assert.rejects(check(token({}, { kid: 'k0' })), { reason: 'TOKEN_SIGNATURE_INVALID' })
  await assert.rejects(check(token({}, { kid: 'k2' })), /unknown/)
  await assert.rejects(check(token({}, { crit: ['x'] })), /header/)
  await assert.rejects(check(token({}, { alg: 'ES384' })), { reason: 'TOKEN_SIGNATURE_INVALID' })
  await assert.rejects(check(token(), { keys: keySet(jwk(pairs[1].publicKey, { kid: 'k1', alg: 'ES512' })) }), {
    reason: 'TOKEN_SIGNATURE_INVALID'
  })
  await assert.rejects(check(`${encode({ alg: 'none' }, { sub: 'alice', exp: 2_000 })}.`), {
    reason: 'TOKEN_SIGNATURE_INVALID'
  })
  assert.throws(() => checkUnsecuredToken(token(), {}, NOW_MS), /is signed/)
})

test('weak keys and keys for other purposes verify nothing', () => {
  const [{ publicKey }] = pairs
  const weak = { kty: 'RSA', e: 'AQAB', n: Buffer.alloc(256, 0x7f).toString('base64url') }
  for (const key of [
    weak,
    jwk(publicKey, { key_ops: ['encrypt'] }),
    jwk(publicKey, { use: 'enc' }),
    { kty: 'oct', k: 'AA' }
  ])
    assert.throws(() => keySet(key), /none of its keys/)
  assert.deepEqual(keySet(), [], 'an issuer may withdraw all keys')
  assert.throws(() => readKeySet('{}'), /has no keys/)
  assert.equal(keySet(jwk(publicKey, { key_ops: ['verify'], use: 'sig' })).length, 1)
})

test('a refused token is known as refused before the client asks for the error', async () => {
  for (const [header, text] of [
    ['n,,', token({ iss: 'other' })],
    ['n,a=bob,', token()]
  ]) {
    const server = oauthBearerServer(check)
    assert.match(String(await server.step(Buffer.from(`${header}\x01auth=Bearer ${text}\x01\x01`))), /invalid_token/)
    assert.equal(server.proof, undefined)
    assert.equal(server.refusal instanceof Error, true)
    await assert.rejects(server.step(Buffer.from(`n,,\x01auth=Bearer ${token()}\x01\x01`)))
  }
})

test('a token without times, with a malformed part or with an odd scope is refused', async () => {
  for (const claims of [{ exp: undefined }, { iat: undefined }, { nbf: 'x' }, { scope: ['a', 'a'] }, { scope: ' ' }])
    await assert.rejects(check(token(claims)), /is refused/, JSON.stringify(claims))
  for (const text of [`${token()}.`, token({ pad: 'x'.repeat(65_536) }), 'bnVsbA.e30.', token({ sub: 7 })])
    await assert.rejects(check(text), /is refused/)
  const other = keySet(jwk(generateKeyPairSync('ed25519').publicKey, { kid: 'k1' }))
  await assert.rejects(check(token({}, { alg: 'RS256' }), { keys: other }), { reason: 'TOKEN_SIGNATURE_INVALID' })
  await assert.rejects(check(token({}, { alg: 'RS256' })), { reason: 'TOKEN_SIGNATURE_INVALID' })
})

test('an unsecured token needs valid times, its subject and the required scopes', () => {
  const options = { unsecuredValidatorRequiredScope: 'read write', unsecuredValidatorAllowableClockSkewMs: '1000' }
  const claims = { sub: 'alice', iat: 900, exp: 2_000, scope: ['write', 'read'] }
  const unsecured = (changed: object, alg = 'none', signature = '') =>
    checkUnsecuredToken(`${encode({ alg }, { ...claims, ...changed })}.${signature}`, options, NOW_MS)
  assert.deepEqual(unsecured({ iat: 1_001 }), { subject: 'alice', expiresAtMs: 2_000_000 })
  assert.equal(unsecured({ exp: 1_000 }).subject, 'alice')
  for (const changed of [
    { exp: 999 },
    { exp: undefined },
    { iat: 1_002 },
    { iat: 1_000, exp: 1_000 },
    { sub: '' },
    { iat: 'x' },
    { pad: 'x'.repeat(65_536) }
  ])
    assert.throws(() => unsecured(changed), /is refused/, JSON.stringify(changed))
  assert.throws(() => unsecured({ scope: 'read' }), /lacks the scope write/)
  assert.throws(() => unsecured({}, 'none', '.'), /three parts/)
  assert.throws(
    () => checkUnsecuredToken(`${encode({ alg: 'none' }, { ...claims, exp: 1_000 })}.`, {}, NOW_MS),
    /expired/
  )
  assert.throws(() => unsecured({}, 'HS256'), /is signed/)
  assert.throws(() => unsecured({}, 'none', 'AA'), /is signed/)
})

test('OAUTHBEARER proves the subject of a token until it expires, and refuses malformed messages', async () => {
  const auth = `\x01auth=Bearer ${token()}`
  const login = async (message: string) => {
    const server = oauthBearerServer(check)
    await server.step(Buffer.from(message))
    return server.proof
  }
  for (const header of ['n,,', 'n,a=,', 'n,a=alice,'])
    assert.deepEqual(await login(`${header}${auth}\x01\x01`), { user: 'alice', expiresAtMs: 2_000_000 })
  const pairs = ['\x011=x', '\x01a=b'.repeat(100)].map((pair) => `n,,${auth}${pair}\x01\x01`)
  for (const message of [`y,,${auth}\x01\x01`, `n,,${auth}xx`, 'n,,\x01\x01', ...pairs])
    await assert.rejects(login(message), /malformed/)
})

test('one of the expected audiences is enough, and the configured claim names the user', async () => {
  assert.equal(
    (await check(token({ name: 'bob' }), { audiences: ['other', 'kafka'], subjectClaim: 'name' })).subject,
    'bob'
  )
})

test('a token may have an empty string as its scope', async () => {
  assert.equal((await check(token({ scope: '' }))).subject, 'alice')
})

test('the algorithm of an Edwards key may be the name of its own curve', async () => {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  const checkAs = (alg: string) => {
    const signed = encode({ alg }, { sub: 'alice', iss: 'idp', aud: 'kafka', iat: 900, exp: 2_000 })
    const signature = sign(null, Buffer.from(signed), privateKey).toString('base64url')
    return check(`${signed}.${signature}`, { keys: keySet(jwk(publicKey)) })
  }
  assert.equal((await checkAs('Ed25519')).subject, 'alice')
  await assert.rejects(checkAs('Ed448'), { reason: 'TOKEN_SIGNATURE_INVALID' })
})

const CLAIMS = { sub: 'alice', iss: 'idp', aud: 'kafka', iat: 900, exp: 2_000 }

test('each supported algorithm verifies with a key of its own type only', async () => {
  const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const pss = { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_DIGEST }
  const signers = [
    ...['256', '384', '512'].flatMap((bits) => [
      { alg: `RS${bits}`, hash: `sha${bits}`, pair: rsa, options: {} },
      { alg: `PS${bits}`, hash: `sha${bits}`, pair: rsa, options: pss },
      {
        alg: `ES${bits}`,
        hash: `sha${bits}`,
        pair: generateKeyPairSync('ec', { namedCurve: `P-${bits.replace('512', '521')}` }),
        options: { dsaEncoding: 'ieee-p1363' } as const
      }
    ]),
    { alg: 'EdDSA', hash: null, pair: generateKeyPairSync('ed25519'), options: {} }
  ]
  const all = [...new Set(signers.map(({ pair }) => pair))]
  const keysOf = (some: typeof all) => keySet(...some.map(({ publicKey }) => jwk(publicKey)))
  for (const { alg, hash, pair, options } of signers) {
    const signed = encode({ alg }, CLAIMS)
    const text = `${signed}.${sign(hash, Buffer.from(signed), { key: pair.privateKey, ...options }).toString('base64url')}`
    assert.equal((await check(text, { keys: keysOf(all) })).subject, 'alice', alg)
    const keys = keysOf(all.filter((other) => other !== pair))
    await assert.rejects(check(text, { keys }), { reason: 'TOKEN_SIGNATURE_INVALID' }, alg)
  }
})

test('an Ed448 key is refused with the supported types, and leaves the other keys usable', async () => {
  const { privateKey, publicKey } = generateKeyPairSync('ed448')
  const odd = jwk(publicKey, { kid: 'odd' })
  assert.throws(() => keySet(odd), /must be RSA .* or Ed25519/)
  const keys = keySet(odd, jwk(pairs[1].publicKey, { kid: 'k1' }))
  const signed = encode({ alg: 'EdDSA', kid: 'odd' }, CLAIMS)
  const text = `${signed}.${sign(null, Buffer.from(signed), privateKey).toString('base64url')}`
  await assert.rejects(check(text, { keys }), /unsupported type/)
  assert.equal((await check(token(), { keys })).subject, 'alice')
})

test('a signature may be padded, but may have no stray character', async () => {
  assert.equal((await check(`${token()}==`)).subject, 'alice')
  await assert.rejects(check(`${token()}~`), { reason: 'TOKEN_SIGNATURE_INVALID' })
})

test('unusual key sets and settings still verify a token', async () => {
  const [other, own] = pairs.map(({ publicKey }) => jwk(publicKey, { kid: 'k1' }))
  for (const rules of [
    { keys: keySet(other, own) },
    { keys: keySet(jwk(pairs[1].privateKey, { kid: 'k1' })) },
    { clockSkewMs: -1_000 }
  ])
    assert.equal((await check(token(), rules)).subject, 'alice')
  assert.equal((await check(token({ iat: 1_500, aud: [7, 'kafka'] }))).subject, 'alice')
})

test('beyond the limit of pending tokens, a login ends without a verdict', async () => {
  const gate = Promise.withResolvers<never>()
  let isStuck = true
  const slow = new TokenVerifier({ clock: { now: () => NOW_MS }, compute: (work) => (isStuck ? gate.promise : work()) })
  const text = token()
  const pending = Array.from({ length: PENDING_TOKENS_MAX }, () => slow.check(text, RULES))
  const server = oauthBearerServer((given) => slow.check(given, RULES))
  await assert.rejects(server.step(Buffer.from(`n,,\x01auth=Bearer ${text}\x01\x01`)), { retriable: true })

  isStuck = false
  gate.reject(new Error('planned'))
  await Promise.allSettled(pending)
  assert.equal((await slow.check(text, RULES)).subject, 'alice')
})

test('a simulation that verifies tokens between other events repeats exactly', async () => {
  const texts = [token({}, { kid: undefined }), token({ iss: 'other' }), token()]
  const run = async () => {
    const sim = createSimulation({ seed: 1, startMs: NOW_MS })
    const { world } = sim.node('broker')
    const simulated = new TokenVerifier(world)
    for (let index = 0; index < 100; index++) sim.at(index / 100, 'other', () => {})
    const verdicts = texts.map(async (text) => {
      const [{ status }] = await Promise.allSettled([simulated.check(text, RULES)])
      return [status, sim.nowMs, sim.events]
    })
    return { verdicts: await sim.complete(Promise.all(verdicts)), hash: sim.traceHash }
  }
  const first = await run()
  assert.deepEqual(
    first.verdicts.map(([status]) => status),
    ['fulfilled', 'rejected', 'fulfilled']
  )
  assert.deepEqual(await run(), first)
})

test('a verified token has the groups of the configured claim, and none without one', async () => {
  const text = token({ groups: ['b', 'a'], roles: ['c'] })
  assert.deepEqual((await check(text, { groupsClaim: 'groups' })).groups, ['a', 'b'])
  assert.deepEqual((await check(text, { groupsClaim: 'roles' })).groups, ['c'])
  assert.equal((await check(text)).groups, undefined)
})

test('a signed token is refused with the cause if a claim is malformed, or if it has no claims', async () => {
  await assert.rejects(check(token({ nbf: 'soon' })), { code: 'SASL_AUTHENTICATION_FAILED' })
  const signed = encode({ alg: 'ES256', kid: 'k1' }, [])
  const signature = sign('sha256', Buffer.from(signed), { key: pairs[1].privateKey, dsaEncoding: 'ieee-p1363' })
  await assert.rejects(check(`${signed}.${signature.toString('base64url')}`), /not JSON/)
})
