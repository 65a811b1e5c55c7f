import assert from 'node:assert/strict'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { describe, test } from 'node:test'
import { getCiphers } from 'node:tls'
import { createPrng } from '@odradek/base'
import { adminConfigDefinitions } from '@odradek/config'
import { checkListenerTls, loadTls, type TlsSettings, tlsLoader } from '../../src/tls/load-tls.ts'
import {
  caPem,
  keyJceks,
  keyJks,
  keyPkcs12,
  leafKeyEncryptedPem,
  leafKeysOfOldSchemes,
  leafPem,
  oldPkcs12,
  threeKeys,
  trustJks,
  trustPkcs12
} from './stores.ts'

const files: Record<string, Buffer> = {
  '/trust.p12': trustPkcs12,
  '/key.p12': keyPkcs12,
  '/old.p12': oldPkcs12,
  '/trust.jks': trustJks,
  '/key.jks': keyJks,
  '/key.jceks': keyJceks,
  '/key-ber.p12': withIndefiniteLengths(keyPkcs12),
  '/ca.pem': Buffer.from(`Here it comes:\n${caPem}${leafPem}`),
  '/pair.pem': Buffer.from(leafKeyEncryptedPem + leafPem + caPem)
}
const defaults = [...adminConfigDefinitions.values()].filter(({ name }) => name.startsWith('ssl.'))
const password = 'store-secret'

type Given = Partial<Record<keyof TlsSettings, unknown>>

function settingsOf(given: Given): TlsSettings {
  return {
    ...Object.fromEntries(defaults.map(({ name, default: value }) => [name, value ?? null])),
    ...given
  } as TlsSettings
}

/** BER in the style of Bouncy Castle: structures end with two zeros, and long octet strings come in pieces. */
function withIndefiniteLengths(der: Buffer): Buffer {
  const open = (tag: number, ...parts: Buffer[]): Buffer =>
    Buffer.concat([Buffer.from([tag, 0x80]), ...parts, Buffer.alloc(2)])
  const piece = (bytes: Buffer): Buffer =>
    Buffer.concat([Buffer.from([4, 0x82, bytes.length >> 8, bytes.length & 0xff]), bytes])
  if (der.length === 0) return der
  const start = der[1] < 0x80 ? 2 : 2 + der[1] - 0x80
  const end = start + (start === 2 ? der[1] : der.readUIntBE(2, start - 2))
  const [content, rest] = [der.subarray(start, end), withIndefiniteLengths(der.subarray(end))]
  if (der[0] & 0x20) return Buffer.concat([open(der[0], withIndefiniteLengths(content)), rest])
  const isLong = der[0] === 4 && content.length > 1_000
  return Buffer.concat([
    isLong ? open(0x24, piece(content.subarray(0, 1_000)), piece(content.subarray(1_000))) : der.subarray(0, end),
    rest
  ])
}

function load(given: Given, extra: Record<string, Buffer> = {}) {
  return loadTls(settingsOf(given), async (path) => {
    const found = extra[path] ?? files[path]
    if (found === undefined) throw new Error(`ENOENT: ${path}`)
    return found
  })
}

const subjects = (pems: unknown): string[] => [pems].flat().map((pem) => new X509Certificate(String(pem)).subject)
const isInvalid = (pattern: RegExp) => (error: Error & { code?: string }) =>
  error.code === 'SSL_STORE_INVALID' && pattern.test(error.message) && !error.message.includes('secret')

describe('ssl.* settings', () => {
  test("without stores use the runtime's trusted certificates, with TLS 1.2 and 1.3 and host name checks", async () => {
    assert.deepEqual(await load({}), { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.3', checksHostName: true })
    assert.equal((await load({ 'ssl.endpoint.identification.algorithm': '' })).checksHostName, false)
    assert.equal((await load({ 'ssl.enabled.protocols': ['TLSv1.2'] })).maxVersion, 'TLSv1.2')
    const suites = ['TLS_AES_128_GCM_SHA256', 'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384', 'TLS_RSA_WITH_AES_128_CBC_SHA']
    const { ciphers } = await load({ 'ssl.cipher.suites': [...suites, 'TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256'] })
    assert.equal(ciphers, 'TLS_AES_128_GCM_SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:AES128-SHA:ECDHE-RSA-CHACHA20-POLY1305')
    for (const name of String(ciphers).split(':')) assert.ok(getCiphers().includes(name.toLowerCase()), name)
    await assert.rejects(load({ 'ssl.enabled.protocols': ['TLSv1.1'] }), isInvalid(/ssl\.enabled\.protocols/))
  })

  test('read trust stores of each kind, PKCS #12 even under the type JKS, as Java does', async () => {
    for (const [location, type] of [
      ['/trust.p12', 'PKCS12'],
      ['/trust.p12', 'JKS'],
      ['/trust.jks', 'JKS']
    ]) {
      const { ca } = await load({
        'ssl.truststore.location': location,
        'ssl.truststore.type': type,
        'ssl.truststore.password': password
      })
      assert.deepEqual(subjects(ca), ['CN=root'])
    }
    const { ca } = await load({ 'ssl.truststore.location': '/ca.pem', 'ssl.truststore.type': 'PEM' })
    assert.deepEqual(subjects(ca), ['CN=root', 'CN=leaf'])
    assert.deepEqual(
      subjects((await load({ 'ssl.truststore.certificates': caPem, 'ssl.truststore.type': 'PEM' })).ca),
      ['CN=root']
    )
  })

  test('read PEM as environment variables, .env files and Windows store it, and report a store of another type', async () => {
    const all = caPem + leafPem
    const mangled = [
      all.replaceAll('\n', '\\n'),
      all.replaceAll('\n', ' '),
      all.replaceAll('\n', '\r\n'),
      all.replaceAll('\n', '\\r\\n')
    ]
    for (const text of mangled) {
      const { ca } = await load({ 'ssl.truststore.type': 'PEM', 'ssl.truststore.certificates': text })
      assert.deepEqual(subjects(ca), subjects([caPem, leafPem]))
    }
    const pair = Buffer.from(`\ufeff${leafKeyEncryptedPem}${leafPem}`.replaceAll('\n', '\r\n'), 'utf16le')
    const settings = {
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': '/utf16.pem',
      'ssl.key.password': 'key-secret'
    }
    assert.deepEqual(subjects((await load(settings, { '/utf16.pem': pair })).cert), subjects(leafPem))
    const commented = Buffer.from(`friendlyName: Köln\n${leafKeyEncryptedPem}${leafPem}`, 'latin1')
    assert.deepEqual(subjects((await load(settings, { '/utf16.pem': commented })).cert), subjects(leafPem))
    await assert.rejects(
      load({ 'ssl.truststore.location': '/ca.pem' }),
      isInvalid(/^\/ca\.pem is PEM: set ssl\.truststore\.type/)
    )
    const binary = { '/ca.cer': new X509Certificate(caPem).raw }
    const asPem = { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': '/ca.cer' }
    await assert.rejects(load(asPem, binary), isInvalid(/openssl x509 -inform der -in \/ca\.cer/))
  })

  test('read key stores of each kind: the matching key, and its chain with its own certificate first', async () => {
    const kinds: Given[] = [
      { 'ssl.keystore.location': '/key-ber.p12', 'ssl.keystore.password': password },
      {
        'ssl.keystore.location': '/key.jceks',
        'ssl.keystore.type': 'JCEKS',
        'ssl.keystore.password': password,
        'ssl.key.password': 'key-secret'
      },
      { 'ssl.keystore.location': '/key.p12', 'ssl.keystore.type': 'PKCS12', 'ssl.keystore.password': password },
      { 'ssl.keystore.location': '/key.jks', 'ssl.keystore.password': password, 'ssl.key.password': 'key-secret' },
      { 'ssl.keystore.location': '/pair.pem', 'ssl.keystore.type': 'PEM', 'ssl.key.password': 'key-secret' },
      {
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.key': leafKeyEncryptedPem,
        'ssl.keystore.certificate.chain': leafPem + caPem,
        'ssl.key.password': 'key-secret'
      }
    ]
    for (const kind of kinds) {
      const { cert, key } = await load(kind)
      const chain = String(cert).match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g)
      assert.deepEqual(subjects(chain), ['CN=leaf', 'CN=root'])
      assert.ok(new X509Certificate(String(cert)).checkPrivateKey(createPrivateKey(String(key))))
    }
  })

  test('read the encryptions of Java 8, OpenSSL 1.1 and cert-manager', async () => {
    const { key, cert } = await load({ 'ssl.keystore.location': '/old.p12', 'ssl.keystore.password': password })
    assert.deepEqual(subjects(cert), ['CN=leaf'])
    for (const [scheme, base64] of Object.entries(leafKeysOfOldSchemes)) {
      const pem = `-----BEGIN ENCRYPTED PRIVATE KEY-----${base64}-----END ENCRYPTED PRIVATE KEY-----`
      const pair = { 'ssl.keystore.type': 'PEM', 'ssl.keystore.key': pem, 'ssl.keystore.certificate.chain': leafPem }
      assert.equal((await load({ ...pair, 'ssl.key.password': 'key-secret' })).key, key, scheme)
      await assert.rejects(
        load({ ...pair, 'ssl.key.password': 'wrong-secret' }),
        isInvalid(/ssl\.key\.password/),
        scheme
      )
    }
  })

  test('read a key store as a trust store without the password of its key', async () => {
    for (const word of [password, null]) {
      const { ca } = await load({ 'ssl.truststore.location': '/key.jks', 'ssl.truststore.password': word })
      assert.deepEqual(subjects(ca), ['CN=leaf'])
    }
  })

  test('give each side the key that is meant for it and has not expired', async () => {
    const settings = settingsOf({ 'ssl.keystore.location': '/store', 'ssl.keystore.password': password })
    for (const side of ['client', 'server'] as const) {
      const { cert } = await loadTls(settings, async () => threeKeys, { side, clock: { now: () => Date.UTC(2025) } })
      assert.equal(new X509Certificate(String(cert)).subject, `CN=${side}`)
    }
  })

  test('decrypt a store again only after its bytes or settings have changed', async () => {
    let bytes = trustPkcs12
    const loadAgain = tlsLoader(async () => bytes)
    const given = { 'ssl.truststore.location': '/store', 'ssl.truststore.password': password }
    assert.equal(await loadAgain(settingsOf(given)), await loadAgain(settingsOf(given)))
    bytes = oldPkcs12
    assert.deepEqual(subjects((await loadAgain(settingsOf(given))).ca), ['CN=leaf'])
    await assert.rejects(
      loadAgain(settingsOf({ ...given, 'ssl.truststore.password': 'wrong-secret' })),
      isInvalid(/password/)
    )
  })

  test('name the unreadable store and the reason, and show no secret', async () => {
    const trust = (location: string, word: string | null = password) =>
      load({ 'ssl.truststore.location': location, 'ssl.truststore.password': word })
    await assert.rejects(trust('/absent'), isInvalid(/ssl\.truststore\.location.*ENOENT/))
    await assert.rejects(trust('/trust.p12', 'wrong-secret'), isInvalid(/trust\.p12.*password/))
    await assert.rejects(trust('/trust.jks', 'wrong-secret'), isInvalid(/trust\.jks.*password/))
    await assert.rejects(trust('/old.p12', 'wrong-secret'), isInvalid(/old\.p12.*password/))
    await assert.rejects(trust('/ca.pem'), isInvalid(/ca\.pem/))
    const key = { 'ssl.keystore.location': '/key.jks', 'ssl.keystore.password': password }
    await assert.rejects(load(key), isInvalid(/key\.jks.*key/))
    const pair = { 'ssl.keystore.location': '/pair.pem', 'ssl.keystore.type': 'PEM' }
    await assert.rejects(load({ ...pair, 'ssl.key.password': 'wrong-secret' }), isInvalid(/ssl\.key\.password/))
    await assert.rejects(load({ ...pair, 'ssl.keystore.password': password }), isInvalid(/PEM/))
    await assert.rejects(load({ 'ssl.truststore.certificates': caPem }), isInvalid(/ssl\.truststore\.type=PEM/))
    await assert.rejects(load({ 'ssl.truststore.location': '/ca.pem', 'ssl.truststore.type': 'BKS' }), isInvalid(/BKS/))
    await assert.rejects(
      load({ 'ssl.keystore.location': '/trust.jks', 'ssl.keystore.password': password }),
      isInvalid(/no private key/)
    )
  })

  test('with damaged stores end in an error or in the readable certificates, whatever the damage', async () => {
    const random = createPrng(2026)
    for (const [name, good] of Object.entries({
      '/key.p12': keyPkcs12,
      '/trust.p12': trustPkcs12,
      '/key.jks': keyJks
    })) {
      for (let round = 0; round < 40; round++) {
        const bad = Buffer.from(good).subarray(0, round % 4 === 0 ? random.below(good.length) : good.length)
        for (let flips = 1 + random.below(3); flips > 0 && bad.length > 0; flips--)
          bad[random.below(Math.min(bad.length, 120))] = random.below(256)
        const outcome = load({ 'ssl.truststore.location': name, 'ssl.truststore.password': password }, { [name]: bad })
        await outcome.catch((error) => assert.equal(error.code, 'SSL_STORE_INVALID', String(error.stack)))
      }
    }
  })
})

test('settings that contradict each other or lack their partner are reported', async () => {
  const inline = { 'ssl.keystore.type': 'PEM', 'ssl.keystore.key': 'x', 'ssl.keystore.certificate.chain': 'x' }
  const rows: [Given, RegExp][] = [
    [{ 'ssl.truststore.certificates': 'x', 'ssl.truststore.location': 'store' }, /are both given/],
    [{ ...inline, 'ssl.keystore.location': 'store' }, /are both given/],
    [{ 'ssl.keystore.key': 'x' }, /must be set together/],
    [{ ...inline, 'ssl.keystore.type': 'JKS' }, /set ssl.keystore.type=PEM/],
    [{ ...inline, 'ssl.keystore.key': leafKeyEncryptedPem, 'ssl.key.password': 'key-secret' }, /holds no certificate/],
    [inline, /holds no private key in PEM/],
    [{ 'ssl.keystore.location': 'store' }, /ssl.keystore.password is missing/],
    [{ 'ssl.enabled.protocols': ['TLSv1.2'], 'ssl.cipher.suites': ['TLS_AES_128_GCM_SHA256'] }, /no suite for TLSv1.2/]
  ]
  for (const [given, message] of rows) await assert.rejects(load(given, { store: Buffer.alloc(1) }), isInvalid(message))
})

test('a listener is refused with the key of another certificate, or with one that OpenSSL refuses', async () => {
  const own = await load({
    'ssl.keystore.location': '/pair.pem',
    'ssl.keystore.type': 'PEM',
    'ssl.key.password': 'key-secret'
  })
  const network = { checkTls: () => Promise.reject(new Error('key too small')) } as never
  await assert.rejects(checkListenerTls(network, { ...own, clientAuth: 'none' }, 'L'), isInvalid(/SECLEVEL/))
  await assert.rejects(
    checkListenerTls(network, { ...own, cert: caPem, clientAuth: 'none' }, 'L'),
    isInvalid(/does not belong/)
  )
})

test('a version of TLS without a suite in the list is not offered, and an empty trust store is refused', async () => {
  assert.equal((await load({ 'ssl.cipher.suites': ['TLS_AES_128_GCM_SHA256'] })).minVersion, 'TLSv1.3')
  assert.equal((await load({ 'ssl.cipher.suites': ['TLS_RSA_WITH_AES_128_CBC_SHA'] })).maxVersion, 'TLSv1.2')
  const empty = Buffer.concat([trustJks.subarray(0, 8), Buffer.alloc(24)])
  await assert.rejects(load({ 'ssl.truststore.location': 'empty' }, { empty }), isInvalid(/holds no certificate/))
})
