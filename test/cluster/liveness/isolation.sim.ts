// What a broker does when it is cut off from the quorum or from other brokers, and what it must keep doing.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import {
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  HeartbeatRequest,
  HeartbeatResponse,
  MetadataRequest,
  MetadataResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { SimClient } from '@odradek/testkit/client'
import type { Simulation } from '@odradek/world/sim'
import { Incident, ORDERS } from '../incident.ts'
import { readAll } from '../loads/clients.ts'
import { hostOf, PORT, type SimCluster } from '../sim-cluster.ts'
import { findRoles, startCluster } from './cluster.ts'

const VOTERS = [1, 2, 3].map(hostOf)
const ONCE = { seeds: 1 }

const connect = (sim: Simulation, id: number) =>
  sim.complete(SimClient.connect(sim.node('client').world, hostOf(id), PORT))
const open = (sim: Simulation, id: number) =>
  new Kafka({ brokers: `${hostOf(id)}:${PORT}`, world: sim.node('client').world })
const askMetadata = (client: SimClient) => client.request(MetadataRequest, MetadataResponse, 9, { topics: [] })
const fencedIds = ({ image }: SimCluster) => [...image.brokers.values()].flatMap(({ id, fenced }) => (fenced ? id : []))

async function write(client: SimClient, acks = -1): Promise<number> {
  const records = encodeBatch({ timestamp: 0, records: [{ value: 'x' }] })
  const request = { acks, timeoutMs: 30_000, topicData: [{ name: ORDERS, partitionData: [{ index: 0, records }] }] }
  const { responses } = await client.request(ProduceRequest, ProduceResponse, 9, request)
  return responses[0].partitionResponses[0].errorCode
}

async function fetchFrom(client: SimClient, fetchOffset: number): Promise<number> {
  const topics = [{ topic: ORDERS, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1000 }] }]
  const { responses } = await client.request(FetchRequest, FetchResponse, 11, { maxWaitMs: 500, minBytes: 1, topics })
  return responses[0].partitions[0].errorCode
}

async function createOrders(cluster: SimCluster, replicas: number[]): Promise<Incident> {
  const steps = new Incident(cluster)
  await steps.create([replicas])
  await steps.commit(['a', 'b'])
  await cluster.sim.advance(2000)
  return steps
}

sweepSeeds('a cut-off broker turns away only what it cannot serve', ONCE, async (sim) => {
  const steps = await createOrders(await startCluster(sim, 3), [1, 2, 3])
  const requests: ((client: SimClient) => Promise<unknown>)[] = [
    askMetadata,
    (client) => client.request(FindCoordinatorRequest, FindCoordinatorResponse, 3, { key: 'g' }),
    (client) => client.request(HeartbeatRequest, HeartbeatResponse, 4, { groupId: 'g' })
  ]
  const clients = [await connect(sim, 1), await connect(sim, 1), await connect(sim, 1)]
  for (const [at, ask] of requests.entries()) await sim.complete(ask(clients[at]))
  const writer = await connect(sim, 1)

  sim.network.partition(hostOf(1), VOTERS.slice(1))
  assert.equal(await sim.complete(write(writer), { maxVirtualMs: 6000 }), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  for (let round = 0; round < 3; round++) {
    for (const [at, ask] of requests.entries()) await sim.complete(ask(clients[at]))
    const errorCodes: number[] = []
    for (const offset of [0, 2, 0, 2, 2, 2]) errorCodes.push(await sim.complete(fetchFrom(clients[0], offset)))
    assert.deepEqual(errorCodes, [0, 0, 0, 0, ErrorCode.NOT_LEADER_OR_FOLLOWER, 0], 'only a repeated empty fetch fails')
  }
  for (const acks of [-1, 1]) await sim.complete(assert.rejects(write(await connect(sim, 1), acks)))
  assert.equal(steps.replica(1)?.log.logEndOffset, 3, 'refused writes are not appended')

  // A client that knows only this broker finds the new leader too.
  await steps.commit(['c'])
  const consumer = open(sim, 1).consumer()
  consumer.assign([{ topic: ORDERS, partition: 0 }])
  consumer.seekToBeginning([{ topic: ORDERS, partition: 0 }])
  const read = async (): Promise<void> => {
    for (let count = 0; count < 3;) count += (await consumer.poll({ timeoutMs: 500 })).toArray().length
  }
  await sim.complete(read(), { maxVirtualMs: 6000 })

  steps.cluster.heal()
  await steps.cluster.settle()
  await sim.advance(500)
  await sim.complete(askMetadata(writer))
})

for (const crash of ['kill', 'power-loss'] as const) {
  sweepSeeds(`the last node serves old and new readers after a ${crash} of the others`, ONCE, async (sim) => {
    const { cluster } = await createOrders(await startCluster(sim, 3), [1, 2, 3])
    const consumer = open(sim, 1).consumer()
    const partitions = [{ topic: ORDERS, partition: 0 }]
    consumer.assign(partitions)
    await sim.complete(consumer.poll({ timeoutMs: 500 }))
    for (const { node } of cluster.brokers.slice(1)) node.crash(crash)

    for (let round = 0; round < 5; round++) {
      await sim.complete(consumer.poll({ timeoutMs: 7000 }))
      consumer.seekToBeginning(partitions)
      assert.equal((await sim.complete(consumer.poll({ timeoutMs: 3000 }))).toArray().length, 2)
      assert.equal((await sim.complete(readAll(open(sim, 1), ORDERS, 1), { maxVirtualMs: 3000 })).length, 2)
    }
  })
}

sweepSeeds('without a quorum, a leader whose followers fetch keeps its clients', ONCE, async (sim) => {
  await createOrders(await startCluster(sim, 4), [4, 1, 2])
  const client = await connect(sim, 4)
  sim.network.partition(VOTERS, VOTERS)
  for (let round = 0; round < 4; round++) {
    await sim.complete(askMetadata(client))
    assert.equal(await sim.complete(write(client)), ErrorCode.NONE)
    await sim.advance(6000)
  }
})

/** Broker 4 leads, and reaches only the active controller. */
async function cutOffFollowers(sim: Simulation): Promise<Incident> {
  const cluster = await startCluster(sim, 4)
  const { standby, other } = findRoles(cluster)
  const steps = await createOrders(cluster, [4, standby.id, other.id])
  sim.network.partition(hostOf(4), [standby.node.name, other.node.name])
  return steps
}

sweepSeeds('a leader that reaches the controller but no follower hands over its partitions', ONCE, async (sim) => {
  const { cluster } = await cutOffFollowers(sim)
  await sim.complete(open(sim, 4).producer().send(ORDERS, { value: 'x' }), { maxVirtualMs: 15_000 })
  await sim.advance(20_000)
  assert.deepEqual(fencedIds(cluster), [4])

  // The broker stays fenced under the next controller.
  const epoch = cluster.image.provenance.epoch
  const { controller } = findRoles(cluster)
  controller.node.suspend()
  const stopChecking = sim.addInvariant('broker 4 is fenced', () => assert.ok(fencedIds(cluster).includes(4)))
  await sim.run({ until: () => cluster.image.provenance.epoch > epoch, maxVirtualMs: 6000 })
  controller.node.resume()
  await sim.advance(4000)
  stopChecking()
  cluster.heal()
  await cluster.settle()
})

sweepSeeds('a leader does not hand over while only it has an acknowledged record', ONCE, async (sim) => {
  const steps = await cutOffFollowers(sim)
  assert.equal(await sim.complete(write(await connect(sim, 4), 1)), ErrorCode.NONE)
  await sim.advance(20_000)
  steps.cluster.heal()
  await steps.cluster.settle()
  await steps.assertInSync(steps.state().replicas.toSorted(), 3)
})

sweepSeeds('no broker asks to be fenced because another one is paused', ONCE, async (sim) => {
  const cluster = await startCluster(sim, 3)
  for (const role of ['standby', 'controller'] as const) {
    await sim.advance(12_000)
    const { id, node } = findRoles(cluster)[role]
    node.suspend()
    for (let step = 0; step < 200; step++) {
      if (step === 160) node.resume()
      await sim.advance(100)
      assert.ok(fencedIds(cluster).every((fenced) => fenced === id))
    }
    await cluster.settle()
  }
})

sweepSeeds('a broker with a shorter session timeout than the controller waits for a paused peer', ONCE, async (sim) => {
  const cluster = await startCluster(sim, 4)
  const { standby, other } = findRoles(cluster)
  const steps = await createOrders(cluster, [standby.id, other.id, 4])
  await steps.stop(4)
  await steps.start(4, { 'broker.session.timeout.ms': '2500' })
  await cluster.settle()
  standby.node.suspend()
  await sim.advance(6500)
  assert.deepEqual(fencedIds(cluster), [])
})

sweepSeeds('a controller that reaches a quorum but too few brokers lets another voter lead', ONCE, async (sim) => {
  const cluster = await startCluster(sim, 4)
  const { controller, standby, other } = findRoles(cluster)
  await createOrders(cluster, [4, standby.id, controller.id])
  sim.network.partition(controller.node.name, [standby.node.name, hostOf(4)])
  await sim.complete(open(sim, other.id).producer().send(ORDERS, { value: 'x' }), { maxVirtualMs: 45_000 })
})

for (const role of ['controller', 'standby'] as const) {
  sweepSeeds(`the ${role} closes no connection when the other processes have exited`, ONCE, async (sim) => {
    const cluster = await startCluster(sim, 3)
    await cluster.settle()
    const survivor = findRoles(cluster)[role]
    const client = await connect(sim, survivor.id)
    for (const broker of cluster.brokers) if (broker !== survivor) broker.node.kill()
    for (let round = 0; round < 60; round++) {
      await sim.complete(askMetadata(client))
      await sim.advance(250)
    }
  })
}
