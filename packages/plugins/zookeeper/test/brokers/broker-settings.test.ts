import assert from 'node:assert/strict'
import { test } from 'node:test'
import { oldSettings, type Texts } from './support.ts'

const sasl = (mechanism: string): Texts => ({
  listeners: 'SASL_PLAINTEXT://a:1',
  'inter.broker.listener.name': 'SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': mechanism,
  'sasl.mechanism.inter.broker.protocol': mechanism
})

test('settings that cannot work are refused by name', () => {
  const cases: [Texts, RegExp][] = [
    ...['', 'a:99999', 'a:port', '"a:2181"', 'http://a:2181', 'a:1/x//y', 'a:1/kafka,b:1/kafka'].map(
      (text): [Texts, RegExp] => [{ 'zookeeper.connect': text }, /is not a ZooKeeper address/]
    ),
    [{ 'zookeeper.set.acl': 'true' }, /zookeeper.set.acl=true is not supported/],
    [{ 'zookeeper.session.timeout.ms': '18s' }, /18s for configuration zookeeper.session.timeout.ms/],
    [{ 'controller.quorum.voters': '1@a:1' }, /Both zookeeper.connect and controller.quorum.voters/],
    [{ 'zookeeper.ssl.client.enable': 'TRUE' }, /zookeeper.ssl.client.enable=true is not supported/],
    [{ 'controller.quorum.bootstrap.servers': 'a:1' }, /Both zookeeper.connect and controller.quorum.bootstrap/],
    [{ 'reserved.broker.max.id': '-1' }, /Not a number from 0/],
    [{ 'reserved.broker.max.id': '2147483648' }, /Not a number from 0/],
    [sasl('SCRAM-SHA-256'), /cannot form their quorum with SCRAM-SHA-256/],
    [{ 'broker.id': 'one' }, /one for configuration broker.id/],
    [{ 'broker.id': '-1', 'broker.id.generation.enable': 'false' }, /set broker.id/]
  ]
  for (const [texts, message] of cases) assert.throws(() => oldSettings(texts), message)
})

test('the quorum listener has the host and the security of the listener between brokers, unless the file names one', () => {
  const place = (texts: Texts) => oldSettings(texts).place({ nodeId: 0, quorumPort: 10_092, peers: [] })
  assert.equal(place({}).address, 'localhost:10092')
  assert.equal(place({ 'zookeeper.connect': 'zk1:2181' }).address, 'machine:10092')
  const { config, address } = place({
    listeners: 'SSL://[::1]:9092',
    'advertised.listeners': 'SSL://outer:1',
    'security.inter.broker.protocol': 'SSL'
  })
  assert.equal(address, 'outer:10092')
  assert.deepEqual(config.controllerListeners, [
    { listenerName: 'QUORUM', securityProtocol: 'SSL', host: '::1', port: 10_092 }
  ])
  assert.equal(place({ listeners: 'PLAINTEXT://a:1,OWN://b:2', 'controller.listener.names': 'OWN' }).address, 'b:2')
})

test('the addresses and the authorizer of Kafka 2 are understood', () => {
  const old = { port: '9093', 'host.name': '127.0.0.1', 'advertised.host.name': 'outer' }
  const placed = (texts: Texts) => oldSettings(texts).place({ nodeId: 0, quorumPort: 1, peers: [] }).added
  const added = placed({ ...old, 'authorizer.class.name': 'kafka.security.auth.SimpleAclAuthorizer' })
  assert.equal(added.get('listeners'), 'PLAINTEXT://127.0.0.1:9093,QUORUM://127.0.0.1:1')
  assert.equal(added.get('advertised.listeners'), 'PLAINTEXT://outer:9093,QUORUM://outer:1')
  assert.match(added.get('authorizer.class.name') ?? '', /StandardAuthorizer/)
  assert.equal(
    placed({ ...old, listeners: 'PLAINTEXT://new:5' }).get('advertised.listeners'),
    'PLAINTEXT://new:5,QUORUM://new:1'
  )
  assert.equal(placed({ port: 'tcp://10.0.0.1:9000' }).get('listeners'), 'PLAINTEXT://:9092,QUORUM://:1')
})

test('the quorum listener gets the credentials of the listener between brokers, and of no other', () => {
  const { added } = oldSettings({
    ...sasl('PLAIN'),
    'broker.id.generation.enable': 'false',
    'listener.name.sasl_plaintext.ssl.key.password': 'inner',
    'listener.name.outer.ssl.key.password': 'outer'
  }).place({ nodeId: 0, quorumPort: 2, peers: [] })
  assert.deepEqual(
    Object.fromEntries([...added].filter(([name]) => /sasl|^listener\.name|authorizer|timeout/.test(name))),
    {
      'initial.broker.registration.timeout.ms': '900000',
      'sasl.mechanism.controller.protocol': 'PLAIN',
      'listener.name.quorum.ssl.key.password': 'inner'
    }
  )
})

test('given settings are not replaced by derived ones', () => {
  const settings = oldSettings({
    'advertised.port': '1',
    'advertised.listeners': 'PLAINTEXT://given:3',
    'initial.broker.registration.timeout.ms': '5',
    'zookeeper.connect': 'zk'
  })
  const { config, address } = settings.place({ nodeId: 0, quorumPort: 2, peers: [] })
  assert.equal(address, 'given:2')
  assert.equal(config.get('initial.broker.registration.timeout.ms'), 5)
  const names = ['port', 'zookeeper.sync.time.ms', 'broker.id.generation.enable', 'reserved.broker.max.id']
  assert.deepEqual(
    [...names, 'unknown'].filter((name) => settings.isHandled(name)),
    names
  )
  assert.equal(oldSettings({ listeners: 'PLAINTEXT://a:1' }).isHandled('port'), false)
})
