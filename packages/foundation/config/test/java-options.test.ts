import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig, validateDynamicBrokerConfigs } from '../src/index.ts'

const load = (options: string, overrides: Record<string, string> = {}) =>
  loadBrokerConfig({
    properties: developmentProperties({ port: 0, dataDir: '/data' }),
    env: { KAFKA_OPTS: options },
    overrides
  })

test('the list of URLs in KAFKA_OPTS allows its own and no others, including in dynamic settings', () => {
  const key = 'listener.name.clients.sasl.oauthbearer.jwks.endpoint.url'
  const listed = '-Xmx1g -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:/a,http://login.example/keys'
  assert.throws(() => load('', { [key]: 'http://login.example/keys' }), /or be listed in/)
  const { config } = load(listed, { [key]: 'http://login.example/keys' })
  assert.throws(() => load(listed, { [key]: 'https://other.example' }), /not listed/)
  assert.match(
    validateDynamicBrokerConfigs(config, new Map([[key, 'https://other.example']]), 'broker')?.message ?? '',
    /not listed/
  )
})

test('a missing JAAS file is reported when a listener needs it', () => {
  const { config } = load('-Djava.security.auth.login.config=/etc/jaas.conf')
  assert.throws(
    () => config.jaasConfig('CLIENTS', 'PLAIN'),
    /The JAAS file .etc.jaas.conf of KAFKA_OPTS cannot be read/
  )
})

test("settings of Java's own TLS get a warning, without their values", () => {
  const { warnings } = load('-Djavax.net.ssl.keyStorePassword=hidden', {
    'ssl.provider': 'BCJSSE',
    'ssl.secure.random.implementation': 'SHA1PRNG',
    'ssl.trustmanager.algorithm': 'PKIX'
  })
  const names = ['ssl.provider', 'ssl.secure.random.implementation', '-Djavax.net.ssl.keyStorePassword of KAFKA_OPTS']
  assert.deepEqual(
    warnings,
    names.map((name) => `${name} has no effect: it configures the TLS of Java, and this node uses OpenSSL`)
  )
})

test('the settings of the former network threads are accepted, and point to odradek.cores', () => {
  const settings = { 'odradek.network.threads.enable': 'false', 'odradek.network.threads.start.bytes': '0' }
  assert.deepEqual(
    load('', settings).warnings,
    Object.keys(settings).map((name) => `${name} has no effect: set odradek.cores to use more than one core`)
  )
})

test('a security setting that is misspelled or not supported stops startup', () => {
  const refused: [string, string, RegExp][] = [
    ['authoriser.class.name', 'x', /did you mean authorizer.class.name.*does not start/],
    ['ssl.client.authentication', 'required', /unknown security setting/],
    ['listener.name.plaintext.ssl.clientauth', 'required', /did you mean ssl.client.auth/],
    ['listener.name.plaintext.oauthbearer.sasl.oauthbearer.expected.isuer', 'x', /unknown security setting/],
    ['listener.name.typo.ssl.client.auth', 'required', /names no listener/],
    ['ssl.trustmanager.algorithm', 'SPIFFE', /not supported/],
    ['ssl.crl.location', 'revoked.pem', /unknown security setting/],
    ['ssl.protocols', 'TLSv1.3', /unknown security setting/]
  ]
  for (const [name, text, message] of refused) assert.throws(() => load('', { [name]: text }), message)
  assert.throws(() => load('-Dcom.sun.net.ssl.checkRevocation=true'), /revocation/)
  assert.equal(load('', { 'sasl.mechanism': 'PLAIN', 'ssl.keystore.filename': 'k' }).warnings.length, 2)
})

test('unknown settings of TLS and SASL that ask for no check get a warning', () => {
  const common = { 'ssl.enabled.mechanisms': 'PLAIN', 'ssl.enabled': 'true', 'sasl.username': 'a' }
  assert.equal(load('', common).warnings.length, 3)
})

test("Java's default trust store is an option of the node", () => {
  const { config, warnings } = load('-Djavax.net.ssl.trustStore=/t.jks -Djavax.net.ssl.trustStorePassword=p')
  assert.deepEqual(config.javaOptions.trustStore, { location: '/t.jks', password: 'p' })
  assert.deepEqual(warnings, [])
})
