// The effect of each security setting, on one broker with a listener for each. ODRADEK_INTEROP_BROKER=apache checks the
// same expectations against Apache Kafka.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { copyFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { type ConnectionOptions, connect } from 'node:tls'
import * as protocol from '@odradek/protocol'
import { oauthBearerMechanism, plainMechanism } from '@odradek/security'
import { identityProvider } from '../../packages/node/broker/test/support/identity-provider.ts'
import {
  type BrokerOptions,
  type BrokerProcess,
  defaultKind,
  freePort,
  startBroker,
  temporaryDir
} from '../support/brokers.ts'
import { ask, eventually, type Issued, issue, principalAt, type Target } from '../support/secured.ts'

const { NONE, INVALID_REQUEST } = protocol.ErrorCode
const SECURITY = 'org.apache.kafka.common.security'
const dir = temporaryDir('security-settings')
const file = (name: string, text: string): string => {
  writeFileSync(join(dir, name), text)
  return join(dir, name)
}
const root = issue(dir, 'root', { isAuthority: true })
const branch = issue(dir, 'branch', { by: root, isAuthority: true })
const brokerCertificate = (name: string, changes = {}) =>
  issue(dir, name, { subject: '/CN=broker', by: root, names: 'DNS:localhost,DNS:kafka', ...changes })
const own = brokerCertificate('broker')
const alice = issue(dir, 'alice', { by: root })
const bob = issue(dir, 'bob', { by: branch })
const provider = identityProvider()
const keysUrl = `file:${file('keys.json', provider.keySet)}`
const tokenUrl = `file:${file('token', provider.token({ sub: 'node', aud: 'kafka' }))}`
const jaasFile = file(
  'jaas.conf',
  `// users\r\nKafkaServer {\r\n ${SECURITY}.scram.ScramLoginModule required;\r\n ${SECURITY}.plain.PlainLoginModule required /* all */\r\n user_alice="a;//b" user_bob="b";\r\n};
  section.KafkaServer { ${SECURITY}.plain.PlainLoginModule required user_carol="c"; };`
)
const oauth = {
  'sasl.enabled.mechanisms': 'OAUTHBEARER',
  'oauthbearer.sasl.jaas.config': `${SECURITY}.oauthbearer.OAuthBearerLoginModule required;`,
  'oauthbearer.sasl.server.callback.handler.class': `${SECURITY}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
  'sasl.oauthbearer.jwks.endpoint.url': keysUrl
}
const mutual = { 'ssl.client.auth': 'required' }
const tlsListeners = {
  mutual,
  mapped: {
    ...mutual,
    'ssl.principal.mapping.rules': String.raw`RULE:(?i)^cn=(\\p{Alpha}+)$/$1/U,RULE:^CN=\\Qa.b\\E-(.*)$/$1/`
  },
  branch: { ...mutual, 'ssl.truststore.location': file('branch.crt', branch.cert) },
  pinned: { ...mutual, 'ssl.truststore.location': file('alice.crt', alice.cert) },
  older: { 'ssl.protocol': 'TLSv1.2' },
  suite12: { 'ssl.cipher.suites': 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256' },
  suite13: { 'ssl.cipher.suites': 'TLS_AES_128_GCM_SHA256' },
  renewed: {},
  renamed: { 'ssl.allow.dn.changes': 'true' },
  distrusting: mutual
}
const saslListeners = {
  file: { 'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256' },
  section: {},
  inline: {
    'plain.sasl.jaas.config': `${SECURITY}.plain.PlainLoginModule required /* one */ user_dave=";" user_erin=e; // two`
  },
  oauth,
  audience: {
    ...oauth,
    'sasl.oauthbearer.expected.audience': 'kafka',
    'sasl.oauthbearer.token.endpoint.url': tokenUrl,
    'oauthbearer.sasl.login.callback.handler.class': `${SECURITY}.oauthbearer.OAuthBearerLoginCallbackHandler`
  }
}
type Name = keyof typeof tlsListeners | keyof typeof saslListeners

const listeners: NonNullable<BrokerOptions['listeners']> = {}
const overrides: Record<string, string> = {
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': own.store,
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.location': file('root.crt', root.cert),
  'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
  'listener.name.section.sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.inline.sasl.enabled.mechanisms': 'PLAIN',
  'inter.broker.listener.name': 'AUDIENCE',
  'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
  'connection.failed.authentication.delay.ms': '0',
  'delegation.token.secret.key': 'token-secret',
  'num.network.threads': '1'
}
let broker: BrokerProcess

async function start(): Promise<void> {
  const kafkaOptions = [
    `-Djava.security.auth.login.config=${jaasFile}`,
    `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${keysUrl},${tokenUrl}`
  ]
  broker = await startBroker({
    listeners,
    overrides,
    kafkaOptions,
    dataDir: join(dir, 'data'),
    startTimeoutMs: 180_000
  })
  await eventually(async () => (await handshake('renewed')) !== undefined, true)
  await eventually(() => principalAt(withPassword('file', 'bob', 'b')), 'bob')
}

before(async () => {
  const ports = new Set<number>()
  const all = Object.entries({ ...tlsListeners, ...saslListeners })
  while (ports.size < all.length) ports.add(await freePort())
  for (const [index, [name, settings]] of all.entries()) {
    listeners[name.toUpperCase()] = {
      port: [...ports][index],
      protocol: name in tlsListeners ? 'SSL' : 'SASL_PLAINTEXT'
    }
    for (const [key, value] of Object.entries(settings)) overrides[`listener.name.${name}.${key}`] = value as string
  }
  await start()
})
after(async () => {
  await broker?.[Symbol.asyncDispose]()
  rmSync(dir, { recursive: true })
})

const portOf = (name: Name): number => listeners[name.toUpperCase()].port
const withCertificate = (name: Name, { cert, key }: Issued): Target => ({
  port: portOf(name),
  security: { tls: async () => ({ ca: [root.cert], cert, key }) }
})
const withPassword = (name: Name, user: string, password: string): Target => ({
  port: portOf(name),
  security: { sasl: plainMechanism(user, password) }
})
const withToken = (name: Name, claims: object): Target => ({
  port: portOf(name),
  security: {
    sasl: oauthBearerMechanism({
      token: async () => ({ value: provider.token({ sub: 'alice', ...claims }) }),
      forget() {}
    })
  }
})
const principals = (...targets: Target[]): Promise<string[]> => Promise.all(targets.map(principalAt))

function handshake(
  name: Name,
  options: ConnectionOptions = {}
): Promise<{ suite: string; serial: string } | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: 'localhost', port: portOf(name), ca: root.cert, ...options }, () => {
      resolve({ suite: socket.getCipher().standardName, serial: socket.getPeerCertificate().serialNumber })
      socket.destroy()
    })
    socket.on('error', () => resolve(undefined))
  })
}

const shows = (name: Name, { cert }: Issued) =>
  eventually(async () => (await handshake(name))?.serial, new X509Certificate(cert).serialNumber)

async function alter(key: string, value: string, validateOnly = false): Promise<number> {
  const resources = [{ resourceType: 4, resourceName: '1', configs: [{ name: key, value, configOperation: 0 }] }]
  const { responses } = await ask(
    { port: broker.port },
    protocol.IncrementalAlterConfigsRequest,
    protocol.IncrementalAlterConfigsResponse,
    { resources, validateOnly }
  )
  return responses[0].errorCode
}

describe('the principal of a certificate', () => {
  const names = {
    '/DC=org/C=DE/ST=B/L=K/street=Way 1/O=A, B/OU=x/UID=7/CN=Jürgen':
      'CN=Jürgen,UID=7,OU=x,O=A\\, B,STREET=Way 1,L=K,ST=B,C=DE,DC=org',
    '/serialNumber=12/title=Dr/emailAddress=a@b/CN=a':
      'CN=a,1.2.840.113549.1.9.1=#1603614062,2.5.4.12=#0c024472,2.5.4.5=#13023132',
    '/O=a=b#c;"<>/CN=x+OU=y': 'CN=x+OU=y,O=a\\=b\\#c\\;\\"\\<\\>',
    '/CN=  a \\+ b  ': 'CN=\\ \\ a \\+ b\\ \\ ',
    '/': ''
  }
  for (const [subject, name] of Object.entries(names))
    test(`with the subject ${subject} is written as Java writes it`, async () => {
      assert.equal(
        await principalAt(
          withCertificate('mutual', issue(dir, 'named', { subject, by: root, names: 'critical,DNS:client' }))
        ),
        name
      )
    })

  test("follows mapping rules with Java's expressions", async () => {
    const clients = [alice, ...['a.b-1', 'aXb-1'].map((name) => issue(dir, name, { by: root }))]
    assert.deepEqual(await principals(...clients.map((client) => withCertificate('mapped', client))), [
      'ALICE',
      '1',
      'refused'
    ])
  })
})

test('a trust store may hold an intermediate authority or the certificate of a client, and trusts nothing beside it', async () => {
  assert.deepEqual(await principals(withCertificate('branch', bob), withCertificate('branch', alice)), [
    'CN=bob',
    'refused'
  ])
  assert.deepEqual(await principals(withCertificate('pinned', alice), withCertificate('pinned', own)), [
    'CN=alice',
    'refused'
  ])
})

test('ssl.cipher.suites of one TLS version turn the other version off, and ssl.protocol turns none off', async () => {
  const suites = (name: Name) =>
    Promise.all(
      (['TLSv1.2', 'TLSv1.3'] as const).map(
        async (version) => (await handshake(name, { minVersion: version, maxVersion: version }))?.suite
      )
    )
  assert.deepEqual(await suites('suite12'), ['TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256', undefined])
  assert.deepEqual(await suites('suite13'), [undefined, 'TLS_AES_128_GCM_SHA256'])
  assert.equal((await suites('older')).includes(undefined), false)
})

test("users of PLAIN come from the listener's setting, else from its section of the JAAS file, else from KafkaServer", async () => {
  const users = Object.entries({ alice: 'a;//b', carol: 'c', dave: ';' })
  const known = (name: Name) => principals(...users.map(([user, password]) => withPassword(name, user, password)))
  assert.deepEqual(await known('file'), ['alice', 'refused', 'refused'])
  assert.deepEqual(await known('section'), ['refused', 'carol', 'refused'])
  assert.deepEqual(await known('inline'), ['refused', 'refused', 'dave'])
})

describe('a token of OAUTHBEARER', () => {
  const later = Math.floor(Date.now() / 1000) + 1800
  const cases: [string, Name, object, string][] = [
    ['without an audience, where none is expected', 'oauth', {}, 'alice'],
    ['for another service, where no audience is expected', 'oauth', { aud: 'payroll' }, 'refused'],
    ['for the expected audience', 'audience', { aud: ['payroll', 'kafka'] }, 'alice'],
    ['without the expected audience', 'audience', {}, 'refused'],
    ['without a time of issue', 'oauth', { iat: undefined }, 'refused'],
    ['with a later time of issue', 'oauth', { iat: later }, 'alice'],
    ['that is valid later', 'oauth', { nbf: later }, 'refused'],
    ['with a start that is no number', 'oauth', { nbf: String(later) }, 'refused'],
    ['with a repeated scope', 'oauth', { scope: ['a', 'a'] }, 'refused'],
    ['with an empty scope', 'oauth', { scope: '' }, defaultKind === 'apache' ? 'refused' : 'alice']
  ]
  for (const [kind, name, claims, outcome] of cases)
    test(`${kind}: ${outcome}`, async () => assert.equal(await principalAt(withToken(name, claims)), outcome))
})

test('the requester of a delegation token for another user finds it', async () => {
  const asBob = withPassword('file', 'bob', 'b')
  const forZoe = { maxLifetimeMs: -1, ownerPrincipalType: 'User', ownerPrincipalName: 'zoe' }
  const { tokenId, hmac } = await ask(
    asBob,
    protocol.CreateDelegationTokenRequest,
    protocol.CreateDelegationTokenResponse,
    forZoe
  )
  const owners = [{ principalType: 'User', principalName: 'bob' }]
  const described = () =>
    ask(asBob, protocol.DescribeDelegationTokenRequest, protocol.DescribeDelegationTokenResponse, { owners })
  await eventually(async () => (await described()).tokens.some((token) => token.tokenId === tokenId), true)
  const renewed = await ask(asBob, protocol.RenewDelegationTokenRequest, protocol.RenewDelegationTokenResponse, {
    hmac,
    renewPeriodMs: -1
  })
  assert.equal(renewed.errorCode, protocol.ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
})

describe('a change while the broker runs', () => {
  const otherName = brokerCertificate('other-name', { subject: '/CN=other' })
  const fewerHosts = brokerCertificate('fewer-hosts', { names: 'DNS:localhost' })
  const refused = [
    ['renewed.ssl.keystore.location', join(dir, 'missing.pem')],
    ['renewed.ssl.keystore.location', otherName.store],
    ['renewed.ssl.keystore.location', fewerHosts.store],
    ['renamed.ssl.keystore.location', fewerHosts.store],
    ['renewed.ssl.keystore.type', 'JKS'],
    ['mutual.ssl.truststore.location', file('empty.pem', '')]
  ]
  for (const [key, value] of refused)
    test(`is refused for ${key}=${value.replace(dir, '')}`, async () =>
      assert.equal(await alter(`listener.name.${key}`, value, true), INVALID_REQUEST))

  test('is refused for the security protocol of a listener', async () => {
    const map = ['CONTROLLER', 'PLAINTEXT', ...Object.keys(listeners)].map((name) => `${name}:PLAINTEXT`).join(',')
    assert.equal(await alter('listener.security.protocol.map', map, true), INVALID_REQUEST)
  })

  test('may rename the broker with ssl.allow.dn.changes', async () => {
    assert.equal(await alter('listener.name.renamed.ssl.keystore.location', otherName.store), NONE)
    await shows('renamed', otherName)
  })

  test('replaces stores, even under the same path, and lasts over a restart', async () => {
    const [second, third] = ['second', 'third'].map((name) =>
      brokerCertificate(name, { names: 'DNS:localhost,DNS:kafka,DNS:more' })
    )
    assert.equal(await alter('listener.name.renewed.ssl.keystore.location', second.store), NONE)
    await shows('renewed', second)
    copyFileSync(third.store, second.store)
    assert.equal(await alter('listener.name.renewed.ssl.keystore.location', second.store), NONE)
    await shows('renewed', third)
    assert.equal(await alter('listener.name.distrusting.ssl.truststore.location', join(dir, 'branch.crt')), NONE)
    await eventually(() => principalAt(withCertificate('distrusting', alice)), 'refused')
    await broker[Symbol.asyncDispose]()
    await start()
    await shows('renewed', third)
    assert.deepEqual(await principals(withCertificate('distrusting', alice), withCertificate('distrusting', bob)), [
      'refused',
      'CN=bob'
    ])
  })
})
