// The addresses that nodes on separate machines tell each other, for the ways in which people write their listeners.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatAddress } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { Simulation } from '@odradek/world/sim'
import { SimServer } from './sim-cluster.ts'

const IDS = [1, 2, 3]
const voters = (host = (id: number) => `broker${id}`) => IDS.map((id) => `${id}@${host(id)}:9093`).join()
const STATIC = { 'controller.quorum.voters': voters() }

const DYNAMIC = { 'controller.quorum.bootstrap.servers': 'broker1:9093' }
const common = {
  'process.roles': 'broker,controller',
  'controller.listener.names': 'CONTROLLER',
  listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
  'default.replication.factor': '3',
  'min.insync.replicas': '3'
}

const layouts: Record<string, (id: number) => Record<string, string>> = {
  'listeners without a host': () => STATIC,
  'listeners on 0.0.0.0': (id) => ({
    ...STATIC,
    listeners: 'PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093',
    'advertised.listeners': `PLAINTEXT://broker${id}:9092`
  }),
  'voters that call themselves localhost': (id) => ({
    'controller.quorum.voters': voters((other) => (other === id ? 'localhost' : `broker${other}`))
  }),
  'controllers that keep the localhost of a sample file': (id) => ({
    ...STATIC,
    'advertised.listeners': `PLAINTEXT://broker${id}:9092,CONTROLLER://localhost:9093`
  }),
  'a dynamic quorum': () => DYNAMIC
}

for (const [name, settings] of Object.entries(layouts))
  test(`three machines form a cluster from ${name}`, async () => {
    const sim = new Simulation({ seed: 1 })
    const servers = IDS.map((id) => new SimServer(sim, id, { ...common, ...settings(id) }))
    for (const server of servers) {
      const { config } = loadBrokerConfig({ properties: server.properties })
      const initialControllers =
        config.quorumVoters.length > 0
          ? undefined
          : IDS.map((id) => `${id}@broker${id}:9093:${id}29sZGVuLWNsdXN0ZXItMQ`).join()
      await sim.complete(formatStorage(server.node.world, { config, clusterId: 'addresses', initialControllers }))
      server.boot()
    }
    await sim.run({ until: () => servers.every(({ server }) => server !== undefined), maxVirtualMs: 50_000 })
    await sim.advance(10_000)
    const kafka = new Kafka({ brokers: 'broker2:9092', world: sim.node('client').world })
    assert.equal((await sim.complete(kafka.producer().send('orders', { value: 'on all three' }))).offset, 0)
    const { nodes } = await sim.complete(kafka.admin().describeCluster())
    assert.deepEqual(nodes.map(formatAddress), ['broker1:9092', 'broker2:9092', 'broker3:9092'])
  })

/** Controller 1 is the only voter, and controller 2 follows it. */
async function startWithObserver(settings: Record<string, string> = {}) {
  const sim = new Simulation({ seed: 1 })
  for (const id of [1, 2]) {
    const server = new SimServer(sim, id, { ...common, ...DYNAMIC, ...(id === 2 && settings) })
    const { config } = loadBrokerConfig({ properties: server.properties })
    const how = id === 1 ? { standalone: true } : { noInitialControllers: true }
    await sim.complete(formatStorage(server.node.world, { config, clusterId: 'addresses', ...how }))
    server.boot()
  }
  await sim.advance(10_000)
  const admin = new Kafka({ brokers: 'broker1:9092', world: sim.node('client').world }).admin()
  const describe = () => sim.complete(admin.describeMetadataQuorum())
  const [{ replicaDirectoryId }] = (await describe()).observers
  return {
    add: (host: string) =>
      sim.complete(admin.addRaftVoter(2, replicaDirectoryId, [{ listener: 'CONTROLLER', host, port: 9093 }])),
    hosts: async () => (await describe()).nodes.map(({ listeners }) => listeners[0].host)
  }
}

for (const host of ['localhost', '0.0.0.0'])
  test(`a controller that is added as ${host} enters the quorum with the host that it has registered`, async () => {
    const { add, hosts } = await startWithObserver()
    await add(host)
    assert.deepEqual(await hosts(), ['broker1', 'broker2'])
  })

test('a controller on another machine that advertises localhost is not added', async () => {
  const { add, hosts } = await startWithObserver({
    'advertised.listeners': 'PLAINTEXT://broker2:9092,CONTROLLER://localhost:9093'
  })
  await assert.rejects(add('localhost'), /a different node at localhost:9093.*advertised.listeners/)
  assert.deepEqual(await hosts(), ['broker1'])
})

for (const [name, shift] of [
  ['new addresses', () => 3],
  ['the addresses of each other', (id: number) => (id === 3 ? -2 : 1)]
] as const)
  test(`clients continue when all brokers advertise the addresses of their pods, and return with ${name}`, async () => {
    const sim = new Simulation({ seed: 1 })
    const settings = { ...common, ...STATIC, 'num.partitions': '3', 'offsets.topic.num.partitions': '1' }
    const servers = IDS.map((id) => new SimServer(sim, id, settings))
    const start = ({ node, properties }: SimServer, number: number) => {
      node.kill()
      Object.assign(node.host, { aliases: [`10.42.0.${number}`] })
      properties['advertised.listeners'] = `PLAINTEXT://10.42.0.${number}:9092`
      return node.restart()
    }
    for (const server of servers) await sim.complete(server.format())
    for (const server of servers) server.boot(start(server, server.id))
    await sim.advance(10_000)
    const kafka = new Kafka({ brokers: 'broker1:9092', world: sim.node('client').world })
    const producer = kafka.producer()
    const consumer = kafka.consumer({ groupId: 'pods', autoOffsetReset: 'earliest' })
    const records = consumer.stream('orders')[Symbol.asyncIterator]()
    const pass = async (value: string) => {
      for (const partition of [0, 1, 2]) {
        await producer.send('orders', { partition, value })
        const { value: record } = await records.next()
        assert.equal(String(record?.value), value)
        record?.ack()
      }
      await consumer.commitSync()
    }
    await sim.complete(pass('before'))
    for (const server of servers) server.boot(start(server, server.id + shift(server.id)))
    await sim.complete(pass('after'))
  })
