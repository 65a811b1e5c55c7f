// A dead process loses its leaderships within a second, and a dead host within a few. A broker whose host still answers
// keeps its whole session.
import assert from 'node:assert/strict'
import { ErrorCode, encodeBatch, ProduceRequest, ProduceResponse } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { SimClient } from '@odradek/testkit/client'
import type { Simulation } from '@odradek/world/sim'
import { hostOf, PORT, SimCluster, type SimServer, TOPIC } from '../sim-cluster.ts'
import { Producer, Reader } from '../workload.ts'

const settings = { 'broker.session.timeout.ms': '9000', 'broker.heartbeat.interval.ms': '2000' }
const PARTITIONS = [0, 1, 2, 3]
const ROLES = ['the active controller', 'a standby controller', 'only a broker'] as const

async function start(sim: Simulation, minIsr = 1): Promise<SimCluster> {
  sim.network.conditions.slowChance = 0
  const topicConfigs = { 'min.insync.replicas': String(minIsr) }
  const cluster = await SimCluster.start(sim, { brokers: 4, partitions: 4, isCombined: true, settings, topicConfigs })
  await cluster.settle()
  return cluster
}

function nodeThatIs({ brokers }: SimCluster, role: (typeof ROLES)[number]): SimServer {
  const active = brokers.findIndex(({ server }) => server?.metadata.isLeader)
  return brokers[[active, (active + 1) % 3, 3][ROLES.indexOf(role)]]
}

function worksWithout(cluster: SimCluster, victim: SimServer): boolean {
  return PARTITIONS.every((partition) => {
    const leader = cluster.replica(cluster.registration(partition).leader, partition)
    return leader?.checkLeader() === 0 && !leader.isr.includes(victim.id)
  })
}

sweepSeeds('the partitions of a killed node have working leaders within a second', { seeds: 3 }, async (sim) => {
  const cluster = await start(sim)
  for (const role of ROLES) {
    await sim.advance(4000 + sim.prng.below(2000))
    const victim = nodeThatIs(cluster, role)
    const startMs = sim.nowMs
    victim.node.kill()
    await sim.run({ until: () => worksWithout(cluster, victim), maxVirtualMs: 20_000 })
    assert.ok(sim.nowMs - startMs < 1000, `it took ${sim.nowMs - startMs} ms for a node that was ${role}`)
    victim.boot(victim.node.restart())
    await cluster.settle()
  }
})

const OTHERS = [1, 2, 3, 4].map(hostOf)
const FALSE_ALARMS: Record<string, (sim: Simulation, server: SimServer) => unknown> = {
  'a pause': (_, { node }) => node.suspend(),
  'a network delay of one second': ({ network }, { node }) =>
    OTHERS.map((other) => network.clog(node.name, other, 1000)),
  'a port that refuses new connections': ({ network }, { node }) => network.refuseConnections(node.name),
  'reset connections during a pause': ({ network }, { node }) => {
    node.suspend()
    for (const other of OTHERS) network.resetConnections(node.name, other)
  }
}

for (const [name, begin] of Object.entries(FALSE_ALARMS))
  sweepSeeds(`no broker is fenced within four seconds of ${name}`, { seeds: 1 }, async (sim) => {
    const cluster = await start(sim)
    sim.addInvariant('no broker is fenced', () => assert.ok(![...cluster.image.brokers.values()].some((b) => b.fenced)))
    for (const role of ROLES) {
      await sim.advance(6000)
      const server = nodeThatIs(cluster, role)
      begin(sim, server)
      await sim.advance(4000)
      sim.network.refuseConnections(server.node.name, false)
      cluster.heal()
      await cluster.settle()
    }
  })

sweepSeeds('a port that has always refused the controller proves nothing', { seeds: 1 }, async (sim) => {
  const cluster = await start(sim)
  const broker = cluster.brokers[3]
  broker.node.kill()
  sim.network.refuseConnections(broker.node.name)
  broker.boot(broker.node.restart())
  await sim.run({ until: () => broker.isUp, maxVirtualMs: 20_000 })
  await sim.advance(3000)
  sim.addInvariant('the broker is not fenced', () => assert.equal(cluster.image.brokers.get(4)?.fenced, false))
  for (const other of OTHERS) sim.network.resetConnections(broker.node.name, other)
  await sim.advance(5000)
  sim.network.isolate(broker.node.name)
  await sim.advance(5000)
})

const VOTERS = OTHERS.slice(0, 3)

sweepSeeds('a silent host keeps its session if the minimum ISR needs it', { seeds: 1 }, async (sim) => {
  const cluster = await start(sim, 4)
  const { name } = cluster.brokers[3].node
  await sim.advance(3000)
  sim.addInvariant('the broker is not fenced', () => assert.equal(cluster.image.brokers.get(4)?.fenced, false))
  for (const voter of VOTERS) sim.network.resetConnections(name, voter)
  sim.network.isolate(name)
  await sim.advance(4000)
})

sweepSeeds('voters that were unreachable for a while still notice a killed broker', { seeds: 1 }, async (sim) => {
  const cluster = await start(sim)
  const { node } = cluster.brokers[3]
  for (const voter of VOTERS) {
    sim.network.refuseConnections(voter)
    sim.network.resetConnections(node.name, voter)
  }
  await sim.advance(3000)
  for (const voter of VOTERS) sim.network.refuseConnections(voter, false)
  await sim.advance(6000)
  assert.equal(cluster.image.brokers.get(4)?.fenced, false)
  node.kill()
  await sim.advance(1000)
  assert.equal(cluster.image.brokers.get(4)?.fenced, true)
})

const CUTS: Record<string, (sim: Simulation, host: string) => void> = {
  all: ({ network }, host) => network.partition(host, OTHERS),
  outgoing: ({ network }, host) => network.cut(host, OTHERS),
  incoming: ({ network }, host) => network.cut(OTHERS, host)
}

for (const [direction, cut] of Object.entries(CUTS))
  sweepSeeds(`a host that loses ${direction} packets fails over without data loss`, { seeds: 1 }, async (sim) => {
    const cluster = await start(sim, 2)
    let isOver = false
    const producers = PARTITIONS.map((partition) => new Producer(cluster, partition))
    const produced = Promise.all(producers.map((producer) => producer.run(() => isOver)))
    produced.catch((error) => sim.fail(error))

    for (const role of ROLES) {
      await sim.advance(3000 + sim.prng.below(2000))
      const victim = nodeThatIs(cluster, role)
      const startMs = sim.nowMs
      cut(sim, victim.node.name)
      await sim.run({ until: () => worksWithout(cluster, victim), maxVirtualMs: 20_000 })
      // A host that can still send shows signs of life until its requests time out.
      const limitMs = (role === 'the active controller' ? 5000 : 2500) + (direction === 'incoming' ? 2500 : 0)
      assert.ok(sim.nowMs - startMs < limitMs, `it took ${sim.nowMs - startMs} ms for a node that was ${role}`)
      assert.ok(victim.server?.metadata.isIsolated)
      const fenced = cluster.brokers.filter(({ id }) => cluster.image.brokers.get(id)?.fenced).map(({ id }) => id)
      assert.deepEqual(fenced, [victim.id])
      cluster.heal()
      await cluster.settle()
    }

    isOver = true
    await sim.complete(produced)
    for (const [partition, { acked }] of producers.entries()) {
      const reader = new Reader(cluster, partition)
      await sim.complete(reader.run(() => reader.hasRead(acked)))
      assert.deepEqual(reader.values, acked)
    }
  })

sweepSeeds('without a quorum, a leader acknowledges acks=1 only if its followers fetch', { seeds: 1 }, async (sim) => {
  const cluster = await start(sim)
  const index = PARTITIONS.findIndex((partition) => cluster.registration(partition).leader === 4)
  const client = await sim.complete(SimClient.connect(sim.node('writer').world, hostOf(4), PORT))
  const write = async (): Promise<number> => {
    const records = encodeBatch({ timestamp: 0, records: [{ value: 'x' }] })
    const request = { acks: 1, timeoutMs: 1000, topicData: [{ name: TOPIC, partitionData: [{ index, records }] }] }
    const { responses } = await sim.complete(client.request(ProduceRequest, ProduceResponse, 9, request))
    return responses[0].partitionResponses[0].errorCode
  }

  sim.network.partition(VOTERS, VOTERS)
  await sim.advance(6000)
  assert.ok(cluster.brokers[3].server?.metadata.isIsolated)
  assert.equal(await write(), ErrorCode.NONE)
  sim.network.partition(hostOf(4), VOTERS)
  assert.equal(await write(), ErrorCode.REQUEST_TIMED_OUT)
})

sweepSeeds('a paused controller gets no fresh session from its successor', { seeds: 1 }, async (sim) => {
  const cluster = await start(sim)
  const { id, node } = nodeThatIs(cluster, 'the active controller')
  node.suspend()
  await sim.advance(8000)
  assert.equal(cluster.image.brokers.get(id)?.fenced, false)
  await sim.advance(1500)
  assert.equal(cluster.image.brokers.get(id)?.fenced, true)
})
