import assert from 'node:assert/strict'
import { test } from 'node:test'
import { serveNodeRegistry } from '@odradek/server/node-registry'
import { readRegistryProperties, readRegistryVariables, startRegistry } from '@odradek/server/registry'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { FaultProxy } from '@odradek/testkit/proxy'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { nodeClient } from '../src/registry/node-client.ts'
import { createRegistryServer, type RegistryServerOptions } from '../src/registry/server.ts'
import { listenForConsole } from '../src/services/listener.ts'
import { nodeConfig, occupyPort, until } from './fakes.ts'

test('a node whose clients have no password, token or certificate serves no registry', async () => {
  const registry = { listener: undefined, client: { brokers: 'localhost:1', settings: {} } }
  const served = await serveNodeRegistry({ registry, access: 'no listener' }, { host: '127.0.0.1', port: 0 })
  await served?.close?.()
  assert.match(served?.text ?? '', /^none, because/)
})

test('a setting that would protect the registry stops its start', () => {
  const read = (more: object) =>
    readRegistryProperties(
      new Map(Object.entries({ 'kafkastore.bootstrap.servers': 'PLAINTEXT://a:1', debug: 'false', ...more }))
    )
  assert.equal(read({ 'authentication.method': 'NONE' }).brokers, 'a:1')
  for (const more of [
    { 'authentication.method': 'BASIC' },
    { 'ssl.client.auth': 'true' },
    { 'leader.eligibility': 'false' },
    { 'resource.extension.class': 'a.B' },
    { listeners: 'https://127.0.0.1:0' },
    { 'kafkastore.bootstrap.servers': 'SSL://a:1' }
  ])
    assert.throws(() => read(more), { code: 'CONFIG_INVALID' }, JSON.stringify(more))
})

test('a file that began as the sample of Confluent starts, and all unsupported settings are reported at once', () => {
  const properties = new Map([
    ['kafkastore.bootstrap.servers', 'PLAINTEXT://a:1'],
    ['kafkastore.connection.url', 'a:2181'],
    ['metadata.encoder.secret', 'REPLACE_ME_WITH_HIGH_ENTROPY_STRING'],
    ['resource.extension.class', 'io.confluent.dekregistry.DekRegistryResourceExtension']
  ])
  assert.deepEqual(readRegistryProperties(properties).settings, {})
  properties.set('metadata.encoder.secret', 'real').set('authentication.method', 'BASIC')
  assert.throws(() => readRegistryProperties(properties), /support metadata.encoder.secret, authentication.method:/)
})

test('a registry with Kafka credentials needs an explicit address', () => {
  const read = (protocol: string, more: object = {}) => {
    const store = { 'kafkastore.bootstrap.servers': 'a:1', 'kafkastore.security.protocol': protocol }
    return readRegistryProperties(new Map(Object.entries({ ...store, ...more }))).address.host
  }
  assert.throws(() => read('sasl_ssl'), /no login.*Set listeners=/)
  assert.throws(() => read('SASL_PLAINTEXT', { listeners: ' ', port: '8082' }), /listeners/)
  assert.throws(() => read('SSL', { 'kafkastore.ssl.keystore.location': 'key.pem' }), /no login/)
  assert.equal(read('SASL_SSL', { listeners: 'http://0.0.0.0:8081' }), '0.0.0.0')
  assert.deepEqual([read('PLAINTEXT'), read('SSL')], ['0.0.0.0', '0.0.0.0'])
})

test('variables are settings, except those of Java and Kubernetes, and an unknown one stops startup only without a file', () => {
  const given = {
    KAFKASTORE_BOOTSTRAP_SERVERS: 'b:1',
    HOST_NAME: 'r',
    HEAP_OPTS: '-Xmx1G',
    LOG4J_ROOT_LOGLEVEL: 'WARN',
    PORT: 'tcp://r:80',
    PORT_80_TCP_ADDR: 'r',
    SERVICE_HOST: 'r'
  }
  const env = Object.fromEntries(Object.entries(given).map(([name, value]) => [`SCHEMA_REGISTRY_${name}`, value]))
  const { brokers, address } = readRegistryProperties(readRegistryVariables(env).properties)
  assert.equal(brokers, 'b:1')
  assert.equal(address.port, 8081)
  env.SCHEMA_REGISTRY_AUTHENTICATION_METHOD = 'BASIC'
  assert.throws(() => readRegistryProperties(readRegistryVariables(env).properties), /support authentication.method:/)
  const { properties, notes } = readRegistryVariables(env, new Map([['kafkastore.bootstrap.servers', 'a:1']]))
  assert.equal(readRegistryProperties(properties).brokers, 'b:1')
  assert.match(notes.join(), /AUTHENTICATION_METHOD is not supported/)
})

test('a registry closes its clients when it cannot read its topic, cannot listen, or exits', async (t) => {
  await using broker = await startKafka({ logLevel: 'OFF' })
  await using proxy = await FaultProxy.start({
    world: createNodeWorld({ logLevel: 'OFF' }),
    broker: { host: broker.host, port: broker.port },
    host: '127.0.0.1'
  })
  const untilClosed = () => until(() => proxy.openConnections === 0)
  const start = (port: number) =>
    startRegistry(
      new Map([
        ['kafkastore.bootstrap.servers', proxy.bootstrapServers],
        ['listeners', `http://127.0.0.1:${port}`]
      ])
    )

  const refusal = broker.inject('DescribeTopicPartitions', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  await assert.rejects(start(0), /TOPIC_AUTHORIZATION_FAILED/)
  await untilClosed()
  refusal.remove()

  await assert.rejects(start(await occupyPort(t)), { code: 'CONSOLE_ADDRESS' })
  await untilClosed()

  const registry = await start(0)
  assert.ok(proxy.openConnections > 0)
  await registry.close()
  await untilClosed()
})

test('a login, a needed name, ACLs or an audit log each guard a registry', async () => {
  await using broker = await startKafka({ logLevel: 'OFF' })
  const brokers = broker.bootstrapServers
  const audited: string[] = []
  /** Returns the status of a change by a visitor without a name. */
  const change = async (options: Partial<RegistryServerOptions>): Promise<number> => {
    const server = createRegistryServer({ brokers, ...options }, ({ outcome }) => void audited.push(outcome))
    const listener = await listenForConsole({ host: '127.0.0.1', port: 0 }, async () => server)
    const headers = { 'content-type': 'application/json', connection: 'close' }
    const body = '{"compatibility":"NONE"}'
    const { status } = await fetch(`http://127.0.0.1:${listener.port}/config`, { method: 'PUT', headers, body })
    await listener.close()
    return status
  }

  assert.equal(await change({ login: { brokers, settings: {} } }), 401)
  assert.equal(await change({ needsName: true }), 401)
  assert.equal(await change({ authorizer: { superUsers: [], allowsWithoutAcl: true } }), 503, 'the broker has no ACLs')
  assert.equal(await change({ isAudited: true }), 200)
  assert.deepEqual(audited, ['DONE'])
})

test("the node's own client dials the name of its certificate, and gets no password of another user", () => {
  const own = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="a\\"b"'
  const config = nodeConfig({
    'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'advertised.listeners': 'PLAINTEXT://kafka.test:1',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.ssl.truststore.location': 'trust',
    'listener.name.plaintext.plain.sasl.jaas.config': `${own} user_ann="secret";`
  })
  assertFields(nodeClient({ config, listeners: [partial({ name: 'PLAINTEXT', host: '', port: 2 })] }), {
    brokers: 'kafka.test:2',
    settings: { 'security.protocol': 'SASL_SSL', 'ssl.truststore.location': 'trust', 'sasl.jaas.config': `${own};` }
  })
})
