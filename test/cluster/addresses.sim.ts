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
  'a dynamic quorum': () => ({ 'controller.quorum.bootstrap.servers': 'broker1:9093' })
}

for (const [name, settings] of Object.entries(layouts))
  test(`three machines form a cluster from ${name}`, async () => {
    const sim = new Simulation({ seed: 1 })
    const common = {
      'process.roles': 'broker,controller',
      'controller.listener.names': 'CONTROLLER',
      listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
      'default.replication.factor': '3',
      'min.insync.replicas': '3'
    }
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
