// The addresses that nodes, workers and ZooKeeper's servers tell each other, with each process on a host of its own.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { CertificateFolder } from '@odradek/server/certificates'
import { eventually } from '@odradek/testkit'
import { type HostProcess, missingForDelay, missingForHosts, type TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { kafkaClassPath, quickJava, toolchain } from '../../support/toolchains.ts'
import { asJson, command, curl } from './programs.ts'

type Settings = Readonly<Record<string, string | number>>

const timeout = 400_000
const STARTED = /Kafka Server started|\] started/
const BOTH_ROLES = { 'process.roles': 'broker,controller', listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093' }
const BROKER = { 'process.roles': 'broker', listeners: 'PLAINTEXT://:9092' }

const addHosts = (network: TestNetwork, ...names: string[]) => Promise.all(names.map((name) => network.addHost(name)))
const odradek = (host: TestHost, ...args: string[]) => command(host, 'odradek', ...args).result()

function write({ folder }: TestHost, name: string, settings: Settings): string {
  const file = join(folder, `${name}.properties`)
  writeFileSync(
    file,
    Object.entries(settings)
      .map((pair) => `${pair.join('=')}\n`)
      .join('')
  )
  return file
}

async function format(host: TestHost, settings: Settings, how = '--no-initial-controllers'): Promise<string> {
  const file = write(host, 'server', {
    'controller.quorum.bootstrap.servers': 'a:9093,b:9093,c:9093',
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': join(host.folder, 'data'),
    'offsets.topic.replication.factor': 1,
    'offsets.topic.num.partitions': 1,
    'group.initial.rebalance.delay.ms': 0,
    ...settings
  })
  await command(host, 'kafka-storage', 'format', '-t', '4L6g3nShT-eMCtK--X86sw', '-c', file, how).result()
  return file
}

async function startNode(host: TestHost, file: string): Promise<HostProcess> {
  const node = command(host, 'kafka-server-start', file)
  await node.printed(STARTED)
  return node
}

const startFirst = async (host: TestHost, settings: Settings = {}) =>
  startNode(host, await format(host, { ...BOTH_ROLES, 'node.id': 1, ...settings }, '--standalone'))

/** A record is acknowledged only when that many brokers have it. */
async function assertReplicates(client: TestHost, brokers: string, replicas: number): Promise<void> {
  const args = ['orders', '-b', brokers]
  const copies = ['--replication-factor', `${replicas}`, '--config', `min.insync.replicas=${replicas}`]
  await eventually(
    () =>
      command(
        client,
        'kafka-topics',
        '--bootstrap-server',
        brokers,
        '--create',
        '--topic',
        'orders',
        ...copies
      ).result(),
    120_000
  )
  await command(client, 'odradek', 'produce', ...args).result('replicated\n')
  assert.match(await odradek(client, 'consume', ...args, '--from-beginning', '-e'), /replicated/)
}

describe('on separate hosts', { skip: missingForHosts(), concurrency: 2 }, () => {
  test('a dynamic quorum without advertised hosts grows over a slow link, alongside Apache Kafka', {
    timeout,
    skip: missingForDelay()
  }, async (t) => {
    const classPath = toolchain(t, 'Apache Kafka', kafkaClassPath)
    if (classPath === undefined) return
    await using network = await TestNetwork.create()
    const [a, b, c, apache, client] = await addHosts(network, 'a', 'b', 'c', 'apache', 'client')
    c.delay(50)
    await startFirst(a)
    const quorum = (host: TestHost, broker: string, ...args: string[]) =>
      command(host, 'kafka-metadata-quorum', '--bootstrap-server', `${broker}:9092`, ...args).result()
    for (const [index, host] of [b, c].entries()) {
      const file = await format(host, { ...BOTH_ROLES, 'node.id': index + 2, 'odradek.metrics.listener': ':9464' })
      await startNode(host, file)
      await eventually(() => quorum(host, 'a', '--command-config', file, 'add-controller'), 60_000)
    }
    assert.ok(Number(await curl(client, '-o', '/dev/null', '-w', '%{time_connect}', 'http://c:9464/metrics')) > 0.09)
    assert.match(await quorum(client, 'b', 'describe', '--status'), /\/\/a:9093.*\/\/b:9093.*\/\/c:9093/)
    await network.remove(a)
    apache.start(
      'java',
      '-Xmx300m',
      ...quickJava(),
      '-cp',
      classPath,
      'kafka.Kafka',
      await format(apache, { ...BROKER, 'node.id': 4 })
    )
    await eventually(async () => {
      const brokers = await command(client, 'kafka-cluster', 'list-endpoints', '--bootstrap-server', 'b:9092').result()
      assert.deepEqual(brokers.match(/\w+(?= +9092)/g)?.sort(), ['apache', 'b', 'c'])
    }, 120_000)
    await assertReplicates(client, 'apache:9092', 3)
  })

  test('a tiered topic is healed onto a new host, which serves it after the first ones have died', {
    timeout
  }, async () => {
    await using network = await TestNetwork.create()
    const [a, b, c, d] = await addHosts(network, 'a', 'b', 'c', 'd')
    const common = {
      'remote.log.storage.system.enable': 'true',
      'remote.log.storage.manager.class.name': 'odradek',
      'rsm.config.url': join(network.folder, 'tier'),
      'rlmm.config.remote.log.metadata.topic.num.partitions': 1,
      'rlmm.config.remote.log.metadata.topic.min.isr': 1,
      'remote.log.manager.task.interval.ms': 500,
      'log.retention.check.interval.ms': 500,
      'log.initial.task.delay.ms': 0,
      'offsets.topic.replication.factor': 2,
      'default.replication.factor': 2,
      'controller.quorum.bootstrap.servers': 'a:9093',
      'odradek.remote.new.topics.enable': 'true',
      'odradek.heal.after.ms': 1000
    }
    const startBroker = async (host: TestHost, id: number) =>
      startNode(host, await format(host, { ...common, ...BROKER, 'node.id': id }))
    await startFirst(a, { ...common, 'process.roles': 'controller', listeners: 'CONTROLLER://:9093' })
    await Promise.all([startBroker(b, 2), startBroker(c, 3)])
    await odradek(a, 'topic', 'create', 'ledger', '-b', 'c:9092', '-c', 'local.retention.ms=500')
    await command(a, 'odradek', 'produce', 'ledger', '-b', 'c:9092').result('tea\ncake\n')
    const hasFirstSegment = ({ folder }: TestHost) => existsSync(join(folder, `data/ledger-0/${'0'.repeat(20)}.log`))
    await eventually(() => assert.deepEqual([b, c].map(hasFirstSegment), [false, false]), 120_000)
    await network.remove(b)
    await startBroker(d, 4)
    await eventually(async () => {
      const topics = await command(a, 'kafka-topics', '--bootstrap-server', 'c:9092', '--describe').result()
      assert.deepEqual(new Set(topics.replaceAll('4,3', '3,4').match(/(?<=Isr: )\S+/g)), new Set(['3,4']))
    }, 120_000)
    await network.remove(c)
    const read = await odradek(a, 'consume', 'ledger', '-b', 'd:9092', '--from-beginning', '-e', '-o', 'value')
    assert.match(read, /^tea\ncake$/m)
  })

  test('startup and the doctor report a broker that advertises localhost to other brokers', { timeout }, async () => {
    await using network = await TestNetwork.create()
    const [a, b, client] = await addHosts(network, 'a', 'b', 'client')
    const listeners = (inside: string, outside: string) => ({
      listeners: 'PLAINTEXT://:9092,OUTSIDE://:9094,CONTROLLER://:9093',
      'advertised.listeners': `PLAINTEXT://${inside}:9092,OUTSIDE://${outside}:9094`,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT'
    })
    const good = await startFirst(a, listeners('a', 'a'))
    const bad = await startNode(b, await format(b, { ...BOTH_ROLES, ...listeners('localhost', 'b'), 'node.id': 2 }))
    assert.doesNotMatch(good.output, /cannot reach/)
    assert.match(bad.output, /cannot reach listener PLAINTEXT: it is advertised as localhost:9092/)
    for (const port of [9092, 9094])
      await assert.rejects(
        odradek(client, 'doctor', '-b', `a:${port}`),
        /addresses-unusable.*advertised.listeners.*\["broker 2 at localhost:9092"\]/
      )
  })

  test('the registry of a node reaches its TLS listener by the name of the machine', { timeout }, async () => {
    await using network = await TestNetwork.create()
    const [a, client] = await addHosts(network, 'a', 'client')
    const certificates = new CertificateFolder(join(a.folder, 'certificates'))
    const node = await startFirst(a, {
      listeners: 'SSL://:9092,CONTROLLER://:9093',
      'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'SSL',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': certificates.issue('a', ['a']),
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': certificates.file('ca.pem'),
      'transaction.state.log.replication.factor': 1,
      'transaction.state.log.min.isr': 1,
      'odradek.schema.registry.listener': ':8081'
    })
    await node.printed(/:8081/)
    const request = ['--cacert', certificates.file('ca.pem'), ...asJson({ schema: '"string"' })]
    assert.match(await curl(client, ...request, 'https://a:8081/subjects/orders-value/versions'), /"id":1/)
  })

  test('workers of Connect and MirrorMaker work together on IPv6 alone', { timeout }, async () => {
    await using network = await TestNetwork.create({ family: 6 })
    const [a, x, y, z] = await addHosts(network, 'a', 'x', 'y', 'z')
    await startFirst(a)
    const common: Record<string, string | number> = {}
    for (const name of [
      'config.storage',
      'offset.storage',
      'status.storage',
      'heartbeats.topic',
      'checkpoints.topic',
      'offset-syncs.topic'
    ])
      common[`${name}.replication.factor`] = 1
    const startWorker = async (host: TestHost, listeners: string) => {
      const worker = command(
        host,
        'connect-distributed',
        write(host, 'worker', {
          ...common,
          ...Object.fromEntries(['config', 'offset', 'status'].map((name) => [`${name}.storage.topic`, name])),
          'bootstrap.servers': 'a:9092',
          'group.id': 'workers',
          'key.converter': 'StringConverter',
          'value.converter': 'StringConverter',
          'odradek.file.connectors.allowed.paths': x.folder,
          listeners
        })
      )
      await worker.printed(/Kafka Connect started/)
      return worker
    }
    const leader = await startWorker(x, 'http://0.0.0.0:8083')
    await startWorker(y, 'http://:8083')
    const config = { 'connector.class': 'FileStreamSource', topic: 'lines', file: write(x, 'lines', { from: 'file' }) }
    await eventually(() => curl(z, '-X', 'PUT', 'http://y:8083/connectors/lines/config', ...asJson(config)))
    const read = (topic: string) =>
      eventually(
        async () =>
          assert.match(await odradek(z, 'consume', topic, '-b', 'a:9092', '--from-beginning', '-e'), /from=file/),
        90_000
      )
    await read('lines')
    assert.doesNotMatch(leader.output, /cannot reach/)
    await startWorker(z, 'http://localhost:8083')
    await leader.printed(/cannot reach the worker that advertises \S+:8083: set listeners/)
    const flow = { clusters: 'west,east', 'west->east.enabled': 'true', topics: 'lines', 'replication.factor': 1 }
    const file = write(x, 'mirror', {
      ...common,
      ...flow,
      'west.bootstrap.servers': 'a:9092',
      'east.bootstrap.servers': `[${a.address}]:9092`
    })
    const makers = [x, y].map((host) => command(host, 'connect-mirror-maker', file))
    await read('west.lines')
    for (const { output } of makers) assert.doesNotMatch(output, /cannot reach/)
  })

  test('brokers meet in an ensemble of ZooKeeper, on IPv6 alone', { timeout }, async () => {
    await using network = await TestNetwork.create({ family: 6 })
    const hosts = await addHosts(network, 'a', 'b', 'c')
    for (const [index, host] of hosts.entries()) {
      const dataDir = join(host.folder, 'zookeeper')
      mkdirSync(dataDir)
      writeFileSync(join(dataDir, 'myid'), `${index + 1}`)
      const servers = hosts.map((other, at) => [
        `server.${at + 1}`,
        `${other === host ? '0.0.0.0' : other.name}:2888:3888`
      ])
      const settings = { dataDir, clientPort: 2181, initLimit: 10, syncLimit: 5, ...Object.fromEntries(servers) }
      command(host, 'zookeeper-server-start', write(host, 'zookeeper', settings))
    }
    for (const [id, host] of hosts.slice(0, 2).entries()) {
      const zooKeeper = { 'zookeeper.connect': 'a:2181,b:2181,c:2181', 'zookeeper.connection.timeout.ms': 90_000 }
      await startNode(
        host,
        write(host, 'server', { ...zooKeeper, 'broker.id': id, 'log.dirs': join(host.folder, 'data') })
      )
    }
    await assertReplicates(hosts[2], 'b:9092', 2)
  })

  test('a client follows a name that comes late, has dead addresses, and moves', { timeout }, async () => {
    await using network = await TestNetwork.create()
    const [frozen, client] = await addHosts(network, 'frozen', 'client')
    await frozen
      .start(
        process.execPath,
        '-e',
        `net.createServer({ pauseOnConnect: true }).listen(9092, () => console.log('open'))`
      )
      .printed(/open/)
    const first = await network.addHost('a', [])
    const file = await format(first, { ...BOTH_ROLES, 'node.id': 1 }, '--standalone')
    await startNode(first, file)
    const program = client.start(process.execPath, join(import.meta.dirname, 'echo-client.ts'), 'a:9092')
    program.child.stdin.write('one\n')
    await program.printed(/cannot connect/)
    const dead = network.newAddress()
    client.lose(dead)
    network.publish({ a: [frozen.address, dead, first.address] })
    await program.printed(/^0 one$/m)
    await network.remove(first)
    await startNode(await network.addHost('a'), file)
    program.child.stdin.write('two\n')
    await program.printed(/^1 two$/m)
  })

  test('connections to a name that DNS does not answer do not hold up others', { timeout }, async () => {
    await using network = await TestNetwork.create()
    const host = await network.addHost('a')
    const program = `
      const { network } = (await import('${import.meta.resolve('@odradek/world/node')}')).createNodeWorld()
      const silent = (await import('node:dgram')).createSocket('udp4')
      await new Promise((resolve) => silent.bind(53, '127.0.0.1', resolve))
      const { port } = await network.listen({ host: '', port: 0 }, () => {})
      const attempts = ['stopped', 'stopped', 'stopped', 'a'].map((host) => network.connect({ host, port }).catch(() => {}).then(() => host))
      console.log('first: ' + (await Promise.race(attempts)))`
    const [, first] = await host.start(process.execPath, '--input-type=module', '-e', program).printed(/first: (\w+)\n/)
    assert.equal(first, 'a')
  })
})
