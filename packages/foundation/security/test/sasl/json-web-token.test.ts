import assert from 'node:assert/strict'
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import { test } from 'node:test'
import { checkToken, checkUnsecuredToken, oauthBearerServer, readKeySet, type TokenRules } from '@odradek/security'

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

const check = (text: string, rules: Partial<TokenRules> = {}) => checkToken(text, { ...RULES, ...rules }, NOW_MS)

test('a token needs the expected issuer and audience, a subject, and a valid time', () => {
  for (const claims of [{}, { exp: 971 }, { nbf: 1_030 }, { aud: ['other', 'kafka'] }])
    assert.equal(check(token(claims)).subject, 'alice')
  assert.equal(check(token()).expiresAtMs, 2_000_000)
  const refused: [object, RegExp][] = [
    [{ iss: 'other' }, /issuer/],
    [{ iss: undefined }, /issuer/],
    [{ aud: 'other-kafka' }, /audience/],
    [{ aud: undefined }, /audience/],
    [{ exp: 970 }, /expired/],
    [{ nbf: 1_031 }, /not valid yet/],
    [{ sub: ' ' }, /no sub/]
  ]
  for (const [claims, message] of refused) assert.throws(() => check(token(claims)), message)
  assert.throws(() => check(token(), { audiences: [] }), /expected.audience is not set/)
  assert.equal(check(token(), { audiences: [], allowsUnverifiedAudience: true }).subject, 'alice')
  assert.throws(() => check(token(), { audiences: ['other'], allowsUnverifiedAudience: true }), /another audience/)
})

test('a token needs the signature of its key, or of any key if it names none', () => {
  assert.equal(check(token({}, { kid: undefined })).subject, 'alice')
  assert.throws(() => check(token({}, { kid: 'k0' })), { reason: 'TOKEN_SIGNATURE_INVALID' })
  assert.throws(() => check(token({}, { kid: 'k2' })), /unknown/)
  assert.throws(() => check(token({}, { crit: ['x'] })), /header/)
  assert.throws(() => check(token({}, { alg: 'ES384' })), { reason: 'TOKEN_SIGNATURE_INVALID' })
  assert.throws(() => check(token(), { keys: keySet(jwk(pairs[1].publicKey, { kid: 'k1', alg: 'ES512' })) }), {
    reason: 'TOKEN_SIGNATURE_INVALID'
  })
  assert.throws(() => check(`${encode({ alg: 'none' }, { sub: 'alice', exp: 2_000 })}.`), {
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

test('a refused token is known as refused before the client asks for the error', () => {
  for (const [header, text] of [
    ['n,,', token({ iss: 'other' })],
    ['n,a=bob,', token()]
  ]) {
    const server = oauthBearerServer(check)
    assert.match(String(server.step(Buffer.from(`${header}\x01auth=Bearer ${text}\x01\x01`))), /invalid_token/)
    assert.equal(server.proof, undefined)
    assert.equal(server.refusal instanceof Error, true)
    assert.throws(() => server.step(Buffer.from(`n,,\x01auth=Bearer ${token()}\x01\x01`)))
  }
})

test('a token without times, with a malformed part or with an odd scope is refused', () => {
  for (const claims of [{ exp: undefined }, { iat: undefined }, { nbf: 'x' }, { scope: ['a', 'a'] }, { scope: ' ' }])
    assert.throws(() => check(token(claims)), /is refused/, JSON.stringify(claims))
  for (const text of [`${token()}.`, token({ pad: 'x'.repeat(65_536) }), 'bnVsbA.e30.', token({ sub: 7 })])
    assert.throws(() => check(text), /is refused/)
  const other = keySet(jwk(generateKeyPairSync('ed25519').publicKey, { kid: 'k1' }))
  assert.throws(() => check(token({}, { alg: 'RS256' }), { keys: other }), { reason: 'TOKEN_SIGNATURE_INVALID' })
  assert.throws(() => check(token({}, { alg: 'RS256' })), { reason: 'TOKEN_SIGNATURE_INVALID' })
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

test('OAUTHBEARER proves the subject of a token until it expires, and refuses malformed messages', () => {
  const auth = `\x01auth=Bearer ${token()}`
  const login = (message: string) => {
    const server = oauthBearerServer(check)
    server.step(Buffer.from(message))
    return server.proof
  }
  for (const header of ['n,,', 'n,a=,', 'n,a=alice,'])
    assert.deepEqual(login(`${header}${auth}\x01\x01`), { user: 'alice', expiresAtMs: 2_000_000 })
  const pairs = ['\x011=x', '\x01a=b'.repeat(100)].map((pair) => `n,,${auth}${pair}\x01\x01`)
  for (const message of [`y,,${auth}\x01\x01`, `n,,${auth}xx`, 'n,,\x01\x01', ...pairs])
    assert.throws(() => login(message), /malformed/)
})

test('one of the expected audiences is enough, and the configured claim names the user', () => {
  assert.equal(check(token({ name: 'bob' }), { audiences: ['other', 'kafka'], subjectClaim: 'name' }).subject, 'bob')
})

test('a token may have an empty string as its scope', () => {
  assert.equal(check(token({ scope: '' })).subject, 'alice')
})

test('the algorithm of an Edwards key may be the name of its own curve', () => {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  const checkAs = (alg: string) => {
    const signed = encode({ alg }, { sub: 'alice', iss: 'idp', aud: 'kafka', iat: 900, exp: 2_000 })
    const signature = sign(null, Buffer.from(signed), privateKey).toString('base64url')
    return check(`${signed}.${signature}`, { keys: keySet(jwk(publicKey)) })
  }
  assert.equal(checkAs('Ed25519').subject, 'alice')
  assert.throws(() => checkAs('Ed448'), { reason: 'TOKEN_SIGNATURE_INVALID' })
})
