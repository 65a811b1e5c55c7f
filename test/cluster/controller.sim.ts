// Simulates brokers and their controllers, with one fault in each scenario.
import assert from 'node:assert/strict'
import { CreateTopicsRequest, DescribeQuorumRequest, DescribeQuorumResponse, ErrorCode } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { SimCluster } from './sim-cluster.ts'

const simulation = { onHalt: SimCluster.onHalt }

sweepSeeds('a controller whose disk was full when it was elected continues', { seeds: 1, simulation }, async (sim) => {
  const cluster = await SimCluster.start(sim, { brokers: 1 })
  const { servers } = cluster
  for (const { node } of servers) node.kill()
  const { storage } = servers[0].node
  // The disk has room for the records of the first epoch, but not for the other files of the log.
  storage.conditions.capacityBytes = storage.image.usedBytes() + 235
  for (const server of servers) server.boot(server.node.restart())
  sim.at(1_000, 'room', () => cluster.heal())
  await sim.run({ until: () => servers.every(({ isUp }) => isUp), maxVirtualMs: 30_000 })
})

const slow = { network: { delayMs: [20, 40] as const } }

sweepSeeds(
  'a broker whose connection to the controller died silently registers again',
  { seeds: 3, simulation: slow },
  async (sim, seed) => {
    const cluster = await SimCluster.start(sim, { brokers: 1 })
    const [broker] = cluster.brokers
    broker.node.kill()
    broker.boot(broker.node.restart())
    sim.at(200 * seed, 'the connection goes dead', () => sim.network.dropConnections(broker.node.name, 'controller'))
    await sim.run({ until: () => broker.isUp, maxVirtualMs: 20_000 })
  }
)

/** A heartbeat of the recovery is then likely to wait for a commit when the recovery ends. */
const EAGER = {
  'broker.session.timeout.ms': '9000',
  'broker.heartbeat.interval.ms': '100',
  'metadata.max.idle.interval.ms': '50'
}

for (const isCombined of [true, false]) {
  const title = `a broker with a slow disk and ${isCombined ? 'its own' : 'a separate'} controller leads from the moment that it has started`
  sweepSeeds(title, { seeds: isCombined ? 30 : 5 }, async (sim) => {
    const cluster = await SimCluster.start(sim, { brokers: 1, isCombined, settings: EAGER })
    const [broker] = cluster.brokers
    broker.node.kill()
    for (const { node } of cluster.servers)
      Object.assign(node.storage.conditions, { latencyMs: [1, 30], syncLatencyMs: [100, 900] })
    broker.boot(broker.node.restart())
    await sim.run({ until: () => broker.isUp, maxVirtualMs: 60_000 })
    sim.addInvariant('the broker leads', () => assert.equal(cluster.replica(1)?.checkLeader(), ErrorCode.NONE))
    await sim.advance(2_000)
  })
}

sweepSeeds('refusals during a fail-over report which controller is active', { seeds: 1 }, async (sim) => {
  const cluster = await SimCluster.start(sim, { brokers: 3, isCombined: true })
  const [active, other, last] = cluster.brokers.toSorted(
    (a, b) => Number(b.server?.metadata.isLeader) - Number(a.server?.metadata.isLeader)
  )
  let { metadata } = last.server ?? assert.fail()
  const refusal = async () => {
    const { topics } = await sim.complete(
      metadata.callHere('createTopics', CreateTopicsRequest.create({ topics: [{ name: 'new' }] }))
    )
    return [topics[0].errorCode, topics[0].errorMessage]
  }
  assert.deepEqual(await refusal(), [
    ErrorCode.NOT_CONTROLLER,
    `This controller is not active; the last leader that it knows is node ${active.id}.`
  ])
  for (const { node } of [other, last]) node.kill()
  metadata = (active.server ?? assert.fail()).metadata
  await sim.advance(10_000)
  assert.deepEqual(await refusal(), [
    ErrorCode.NOT_CONTROLLER,
    'This controller is not active, and it does not know the quorum leader.'
  ])
  const codecs = { request: DescribeQuorumRequest, response: DescribeQuorumResponse }
  const { errorCode, errorMessage } = await sim.complete(
    metadata.askQuorumLeader(codecs, codecs.request.create(), { apiVersion: 2 })
  )
  assert.deepEqual([errorCode, errorMessage], [ErrorCode.REQUEST_TIMED_OUT, 'The request timed out.'])
})
