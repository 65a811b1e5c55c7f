// Brokers of Odradek under a controller of Apache Kafka: a full disk hands its partitions over with requests that
// Apache Kafka knows.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { BrokerServer } from '@odradek/broker'
import { Kafka, string, topic } from '@odradek/client'
import { loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { interopClusterId } from '../../support/brokers.ts'
import { ProcessCluster } from '../../support/cluster.ts'
import { kafkaClassPath, toolchain, useKafka43 } from '../../support/toolchains.ts'

// Our brokers must also work under a controller of 4.3. The other mixed clusters in this folder have 4.4.
useKafka43()

async function startBroker(id: number, controllerPort: number) {
  const disk = createMemoryDisk()
  const world = createNodeWorld({ disk, logLevel: 'OFF' })
  const properties = {
    'process.roles': 'broker',
    'node.id': String(id),
    listeners: 'PLAINTEXT://127.0.0.1:0',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': `1@localhost:${controllerPort}`,
    'broker.heartbeat.interval.ms': '500',
    'log.dirs': '/data'
  }
  const { config } = loadBrokerConfig({ properties })
  await formatStorage(world, { config, clusterId: interopClusterId })
  return { disk, server: await BrokerServer.start({ world, config }) }
}

test('under a controller of Apache Kafka a full disk loses its leaderships, gets no new partitions, and returns', {
  timeout: 180_000
}, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  const until = async (isTrue: () => boolean): Promise<void> => {
    while (!isTrue()) await sleep(20, undefined, { signal: t.signal })
  }
  await using cluster = await ProcessCluster.start([{ kind: 'apache', roles: 'controller' }], {
    'min.insync.replicas': '1'
  })
  await using stack = new AsyncDisposableStack()
  const [full, other] = await Promise.all([2, 3].map((id) => startBroker(id, cluster.node(1).port)))
  for (const { server } of [full, other]) stack.defer(() => server.shutdown({ patienceMs: 500 }))
  await using kafka = new Kafka({ brokers: `127.0.0.1:${other.server.listeners[0].port}` })
  const admin = kafka.admin()
  await admin.createTopics([
    { name: 'orders', replicasAssignments: { 0: [2, 3] } },
    { name: 'sole', replicasAssignments: { 0: [2] } }
  ])
  const state = (name: string, index = 0) => other.server.image.partition(name, index) ?? assert.fail(name)
  const send = (value: string) => kafka.producer().send(topic('orders', { value: string() }), { value })
  await send('before')

  full.disk.isFullFor = (path) => !path.includes('__cluster_metadata')
  assert.equal((await send('during')).offset, 1)
  assert.deepEqual([state('orders').leader, state('orders').isr, state('sole').leader], [3, [3], 2])
  const cordoned = () => other.server.image.brokers.get(2)?.cordonedDirectories ?? []
  await until(() => cordoned().length > 0)
  await admin.createTopics([{ name: 'new', numPartitions: 4, replicationFactor: 1 }])
  await until(() => other.server.image.partition('new', 3) !== undefined)
  assert.deepEqual(
    [0, 1, 2, 3].map((index) => state('new', index).leader),
    [3, 3, 3, 3]
  )

  full.disk.isFullFor = undefined
  await until(() => state('orders').isr.length === 2 && cordoned().length === 0)
  await other.server.shutdown()
  await until(() => full.server.replicas.get('orders', 0)?.isLeader === true)
  assert.equal(full.server.replicas.get('orders', 0)?.log.logEndOffset, 2)
})
