// Listeners with TLS, with certificates created here: trusted and untrusted clients, their principals, and the renewal
// of a certificate.
import assert from 'node:assert/strict'
import { generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto'
import { after, before, describe, test } from 'node:test'
import {
  DescribeAclsRequest,
  DescribeAclsResponse,
  ErrorCode,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  MetadataRequest,
  MetadataResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { type MadeCertificate, makeCertificate, plainMechanism } from '@odradek/security'
import { freePort } from '@odradek/testkit/ports'
import { ClientConnection, type ClientSecurity } from '@odradek/transport'
import { createMemoryDisk } from '@odradek/world/node'
import { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, startBroker, type TestBroker } from '../support/test-broker.ts'

const DAY_MS = 86_400_000

function made(
  commonName: string,
  { issuer, hosts, days = 2 }: { issuer?: MadeCertificate; hosts?: string[]; days?: number } = {}
): MadeCertificate {
  const now = Date.now()
  const keyPair = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const times = { notBeforeMs: now - 3 * DAY_MS, notAfterMs: now + days * DAY_MS }
  return makeCertificate({ commonName, issuer, hosts, keyPair, serial: randomBytes(16), ...times })
}

const authority = made('authority')
const stranger = made('another authority')
const server = made('broker', { issuer: authority, hosts: ['localhost', '127.0.0.1', '::1'] })
const alice = made('alice', { issuer: authority })
const pem = ({ certificate, key }: MadeCertificate): string => certificate + key

const disk = createMemoryDisk()
const write = (path: string, text: string): Promise<void> => disk.writeFileAtomic(path, Buffer.from(text))
let broker: TestBroker

before(async () => {
  await disk.mkdir('/tls')
  await write('/tls/broker.pem', pem(server))
  await write('/tls/ca.pem', authority.certificate)
  const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule'
  broker = await startBroker({
    disk,
    overrides: {
      listeners:
        'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,MUTUAL://127.0.0.1:0,ASKING://127.0.0.1:0,PASSWORD://127.0.0.1:0',
      'listener.security.protocol.map':
        'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,MUTUAL:SSL,ASKING:SSL,PASSWORD:SASL_SSL',
      'ssl.keystore.type': 'PEM',
      'odradek.metrics.listener': '127.0.0.1:0',
      'ssl.keystore.location': '/tls/broker.pem',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': '/tls/ca.pem',
      'listener.name.mutual.ssl.client.auth': 'required',
      'listener.name.asking.ssl.client.auth': 'requested',
      'ssl.principal.mapping.rules': 'RULE:^CN=([^,]+),O=Odradek.*$/$1/U,DEFAULT',
      'listener.name.password.sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.password.plain.sasl.jaas.config': `${plainModule} required user_alice="alice-secret";`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS;User:alice;User:ALICE'
    }
  })
})
after(() => broker[Symbol.asyncDispose]())

function connect(
  listener: string,
  tls: Awaited<ReturnType<NonNullable<ClientSecurity['tls']>>>,
  security: ClientSecurity = {}
): Promise<ClientConnection> {
  const port = broker.server.listeners.find(({ name }) => name === listener)?.port as number
  const { world } = broker
  return ClientConnection.connect({
    world,
    host: 'localhost',
    port,
    security: { ...security, tls: async () => tls },
    requestTimeoutMs: 5_000
  })
}

const trusting = { ca: [authority.certificate] }
const asAlice = { ...trusting, cert: alice.certificate, key: alice.key }
const isTlsFailure = (error: Error & { code?: string }): boolean => error.code === 'SSL_AUTHENTICATION_FAILED'

describe('a listener with TLS', () => {
  test('serves clients that trust its authority, encrypted, and is refused by those that do not', async () => {
    const connection = await connect('ASKING', trusting)
    assert.equal((await connection.send(MetadataRequest, MetadataResponse, { topics: [] })).brokers.length, 1)
    connection.close()
    await assert.rejects(connect('ASKING', { ca: [stranger.certificate] }), isTlsFailure)
  })

  test('with required certificates accepts only those of its authority', async () => {
    const connection = await connect('MUTUAL', asAlice)
    // only super users may send this request: ALICE is one by the mapping rule
    const response = await connection.send(DescribeAclsRequest, DescribeAclsResponse, {
      resourceTypeFilter: 1,
      patternTypeFilter: 1,
      operation: 1,
      permissionType: 1
    })
    assert.equal(response.errorCode, ErrorCode.NONE)
    connection.close()
    const mallory = made('alice', { issuer: stranger })
    await assert.rejects(connect('MUTUAL', trusting), isTlsFailure)
    await assert.rejects(connect('MUTUAL', { ...trusting, cert: mallory.certificate, key: mallory.key }))
  })

  test('with optional certificates accepts clients without one, and refuses a wrong one', async () => {
    const expired = made('alice', { issuer: authority, days: -1 })
    const connection = await connect('ASKING', asAlice)
    connection.close()
    await assert.rejects(connect('ASKING', { ...trusting, cert: expired.certificate, key: expired.key }))
  })

  test('counts accepted and refused certificates, but no probe of its port', async () => {
    const server = () => broker.server.listeners.find(({ name }) => name === 'MUTUAL')?.port as number
    const counts = async () => {
      const text = await (await fetch(`http://127.0.0.1:${broker.server.metricsPort}/metrics`)).text()
      return Array.from(
        text.matchAll(/_(?:successful|failed)_authentication_total\{listener="MUTUAL".* (\d+)/g),
        ([, count]) => Number(count)
      )
    }
    const [succeeded, failed] = await counts()
    ;(await RawClient.connect(server())).close()
    ;(await connect('MUTUAL', asAlice)).close()
    await assert.rejects(connect('MUTUAL', trusting), isTlsFailure)
    assert.deepEqual(await counts(), [succeeded + 1, failed + 1])
  })

  test('can ask for a password as well', async () => {
    const connection = await connect('PASSWORD', trusting, { sasl: plainMechanism('alice', 'alice-secret') })
    assert.equal((await connection.send(MetadataRequest, MetadataResponse, { topics: [] })).brokers.length, 1)
    connection.close()
    await assert.rejects(connect('PASSWORD', trusting, { sasl: plainMechanism('alice', 'x') }), {
      code: 'SASL_AUTHENTICATION_FAILED'
    })
  })

  test('shows a renewed certificate to new connections while old ones continue', async () => {
    const old = await connect('ASKING', trusting)
    const renewed = made('broker', { issuer: stranger, hosts: ['localhost'] })
    await write('/tls/broker.pem', pem(renewed))
    await broker.server.authentication.listeners.reload()
    const connection = await connect('ASKING', { ca: [stranger.certificate] })
    connection.close()
    await assert.rejects(connect('ASKING', trusting), isTlsFailure)
    assert.equal((await old.send(MetadataRequest, MetadataResponse, { topics: [] })).brokers.length, 1)
    old.close()
    await write('/tls/broker.pem', 'nonsense')
    await broker.server.authentication.listeners.reload()
    ;(await connect('ASKING', { ca: [stranger.certificate] })).close()
    assert.ok(broker.lines.some((line) => line.includes('the previous ones stay in use')))
    assert.doesNotMatch(broker.lines.join('\n'), /PRIVATE KEY|-secret/)
  })
})

test('a listener warns of a certificate that has expired or is about to', async () => {
  assert.doesNotMatch(broker.lines.join('\n'), /replace its key store/)
  const settings = Object.entries({ old: -1, ending: 0.1 }).flatMap(([name, days]) => {
    const { certificate, key } = made(name, { issuer: authority, days })
    return [
      [`listener.name.${name}.ssl.keystore.key`, key],
      [`listener.name.${name}.ssl.keystore.certificate.chain`, certificate]
    ]
  })
  await using aged = await startBroker({
    overrides: {
      listeners: 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,OLD://127.0.0.1:0,ENDING://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OLD:SSL,ENDING:SSL',
      'ssl.keystore.type': 'PEM',
      ...Object.fromEntries(settings)
    }
  })
  assert.deepEqual(
    aged.lines
      .join('\n')
      .match(/listener \w+ expire[ds]/g)
      ?.sort(),
    ['listener ENDING expires', 'listener OLD expired']
  )
})

test('a certificate created here is valid for node:crypto', () => {
  const certificate = new X509Certificate(server.certificate)
  assert.equal(certificate.verify(new X509Certificate(authority.certificate).publicKey), true)
  assert.equal(certificate.checkIssued(new X509Certificate(authority.certificate)), true)
  assert.equal(certificate.checkHost('localhost'), 'localhost')
  assert.equal(certificate.checkIP('::1'), '::1')
  assert.equal(certificate.subject, 'O=Odradek development\nCN=broker')
})

test('a client without TLS at a TLS port gets an alert', async () => {
  const client = await RawClient.connect(broker.server.listeners.find(({ name }) => name === 'ASKING')?.port as number)
  const bytes = new Promise<Buffer>((resolve) => client.socket.once('data', resolve))
  client.request(MetadataRequest, 9, { topics: [] })
  assert.deepEqual([...(await bytes)], [21, 3, 3, 0, 2, 2, 10])
  client.close()
})

describe('a running broker with one TLS listener', () => {
  const prefix = 'listener.name.ssl.ssl.'
  const settingsFor = (port: number) => ({
    listeners: `PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,SSL://127.0.0.1:${port}`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL',
    'inter.broker.listener.name': 'SSL',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': server.key,
    'ssl.keystore.certificate.chain': server.certificate,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.certificates': authority.certificate
  })
  const isServed = (port: number, tls: typeof trusting): Promise<boolean> =>
    ClientConnection.connect({ world: broker.world, host: '127.0.0.1', port, security: { tls: async () => tls } }).then(
      (connection) => {
        connection.close()
        return true
      },
      () => false
    )

  async function alter(target: TestBroker, changes: Record<string, string>): Promise<string> {
    const configs = Object.entries(changes).map(([name, value]) => ({ name: prefix + name, value, configOperation: 0 }))
    const resources = [{ resourceType: 4, resourceName: '1', configs }]
    const client = await target.connect()
    const [response] = (
      await client.call(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, { resources })
    ).responses
    return response.errorCode === ErrorCode.NONE ? 'done' : String(response.errorMessage)
  }

  test('refuses changes that would end its TLS or cut it off from other brokers', async () => {
    const port = await freePort()
    await using running = await startBroker({ overrides: settingsFor(port) })
    const storeOf = (issuer: MadeCertificate, days = 2) => {
      const { key, certificate } = made('broker', { issuer, days, hosts: ['localhost', '127.0.0.1', '::1'] })
      return { 'keystore.key': key, 'keystore.certificate.chain': certificate }
    }
    assert.match(await alter(running, { 'keystore.key': alice.key }), /does not belong/)
    assert.match(await alter(running, { 'cipher.suites': 'TLS_NO_WITH_SUCH' }), /cannot be used/)
    assert.match(await alter(running, { 'principal.mapping.rules': 'nonsense' }), /neither DEFAULT nor RULE/)
    assert.match(await alter(running, storeOf(authority, -1)), /expired/)
    assert.match(await alter(running, storeOf(stranger)), /would not trust each other/)
    assert.match(
      await alter(running, { 'truststore.certificates': stranger.certificate }),
      /would not trust each other/
    )
    assert.equal(await isServed(port, trusting), true)
    assert.equal(
      await alter(running, { 'truststore.certificates': authority.certificate + stranger.certificate }),
      'done'
    )
    assert.equal(await alter(running, storeOf(stranger)), 'done')
    assert.equal(await isServed(port, { ca: [stranger.certificate] }), true)
  })

  test('requires certificates as soon as ssl.client.auth requires them, including from clients that connect during its next startup', async () => {
    const port = await freePort()
    const options = { overrides: settingsFor(port), disk: createMemoryDisk() }
    {
      await using first = await startBroker(options)
      assert.equal(await alter(first, { 'client.auth': 'required' }), 'done')
      assert.deepEqual([await isServed(port, trusting), await isServed(port, asAlice)], [false, true])
    }
    const attempts: Promise<boolean>[] = []
    const timer = setInterval(() => attempts.length < 100 && attempts.push(isServed(port, trusting)), 1)
    await using _ = await startBroker({ ...options, isNew: false }).finally(() => clearInterval(timer))
    assert.equal((await Promise.all([...attempts, isServed(port, trusting)])).includes(true), false)
    assert.equal(await isServed(port, asAlice), true)
  })

  test('loses no record of a producer while its certificate is replaced', async () => {
    const port = await freePort()
    await using running = await startBroker({ overrides: settingsFor(port) })
    const topicId = await createTopic(await running.connect(), 'load')
    const producer = await ClientConnection.connect({
      world: running.world,
      host: '127.0.0.1',
      port,
      security: { tls: async () => trusting }
    })
    const topicData = [{ name: 'load', topicId, partitionData: [{ index: 0, records: batchOf('x'.repeat(700_000)) }] }]
    for (let round = 0; round < 3; round++) {
      const { key, certificate } = made('broker', { issuer: authority, hosts: ['localhost', '127.0.0.1', '::1'] })
      const sent = [0, 1, 2].map(() =>
        producer.send(ProduceRequest, ProduceResponse, { acks: -1, timeoutMs: 30_000, topicData })
      )
      assert.equal(await alter(running, { 'keystore.key': key, 'keystore.certificate.chain': certificate }), 'done')
      assert.equal(await isServed(port, { ca: [certificate] }), true)
      const offsets = (await Promise.all(sent)).map(
        ({ responses }) => responses[0].partitionResponses[0].baseOffset - round * 3
      )
      assert.deepEqual(offsets, [0, 1, 2])
    }
    producer.close()
  })

  test('serves a client while more connections stay silent than may shake hands at once', async () => {
    const port = await freePort()
    await using _ = await startBroker({ overrides: settingsFor(port) })
    const silent = await Promise.all(Array.from({ length: 70 }, () => RawClient.connect(port)))
    assert.equal(await isServed(port, trusting), true)
    assert.equal(silent[0].isClosed, false)
    for (const client of silent) client.close()
  })
})
