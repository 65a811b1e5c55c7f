// Clients that have had no reason to refresh their metadata still follow a failover.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/queue'
import { sweepSeeds } from '@odradek/testkit'
import { hostOf, PORT, TOPIC } from '../sim-cluster.ts'
import { findRoles, PARTITIONS, startCluster } from './cluster.ts'

const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:${PORT}`).join()

sweepSeeds('an idle worker leaves a cut-off leader at the end of its long poll', { seeds: 1 }, async (sim) => {
  const cluster = await startCluster(sim, 3)
  const queue = new Kafka({ brokers, world: sim.node('application').world }).queue<string>('mail', { partitions: 1 })
  const started: string[] = []
  void queue.work(async ({ value }) => void started.push(value))
  await sim.complete(queue.add('first'))
  await sim.advance(30_000)

  const leader = cluster.image.partition('mail.jobs', 0)?.leader ?? assert.fail()
  for (const id of [1, 2, 3].filter((id) => id !== leader)) sim.network.partition(hostOf(leader), hostOf(id))
  void queue.add('second')
  await sim.advance(16_000)
  assert.deepEqual(started, ['first', 'second'])
})

sweepSeeds('a producer that knows only one broker asks its bootstrap servers', { seeds: 1 }, async (sim) => {
  const cluster = await startCluster(sim, 3)
  const kafka = new Kafka({ brokers, world: sim.node('application').world })
  await sim.complete(kafka.admin().createTopics([{ name: 'orders', numPartitions: 1, replicationFactor: 3 }]))
  const partition = () => cluster.image.partition('orders', 0) ?? assert.fail()

  // The producer loads its metadata while two brokers are fenced.
  const { controller, standby, other } = findRoles(cluster)
  await sim.complete(Promise.all([standby.server?.shutdown(), other.server?.shutdown()]))
  const producer = kafka.producer({ acks: 1, enableIdempotence: false })
  await sim.complete(producer.send('orders', { value: 'first' }))
  for (const broker of [standby, other]) {
    broker.node.crash('kill')
    broker.node.restart()
    void broker.boot()
  }
  await sim.run({ until: () => partition().isr.length === 3, maxVirtualMs: 30_000 })

  await sim.advance(2000)
  sim.network.isolate(controller.node.name)
  await sim.complete(producer.send('orders', { value: 'second' }), { maxVirtualMs: 15_000 })
})

sweepSeeds('a replaced coordinator does not fail a transaction that it has missed', { seeds: 2 }, async (sim) => {
  const cluster = await startCluster(sim, 3)
  const kafka = new Kafka({ brokers, world: sim.node('application').world })
  const { controller } = findRoles(cluster)
  const partition = PARTITIONS.find((each) => cluster.image.partition(TOPIC, each)?.leader === controller.id)
  // These ids belong to different coordinators, so at least one coordinator is not the controller.
  const producers = ['a', 'b'].map((transactionalId) => kafka.producer({ transactionalId }))
  const commitAll = () =>
    Promise.all(producers.map((each) => each.transaction((tx) => tx.send(TOPIC, { partition, value: 'order' }))))
  await sim.complete(commitAll())
  await sim.advance(2000)

  const coordinators = [0, 1].map((each) => cluster.image.partition('__transaction_state', each)?.leader)
  const replaced = coordinators.find((id) => id !== controller.id) ?? assert.fail()
  sim.network.partition(hostOf(replaced), controller.node.name)
  await sim.advance(2500)
  await sim.complete(commitAll(), { maxVirtualMs: 12_000 })
})
