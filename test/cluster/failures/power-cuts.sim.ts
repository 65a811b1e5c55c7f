// Acknowledged records survive the power loss of every machine that has them, wherever the durability promises it.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { AlterPartitionReassignmentsRequest } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { PORT, SimCluster, type SimServer, TOPIC } from '../sim-cluster.ts'
import { Producer, Reader } from '../workload.ts'

const simulation = () => ({ onHalt: SimCluster.onHalt, hasLastingData: true })

/** `finish` ends the load, and checks that exactly the acknowledged records can be read. */
function startLoad(cluster: SimCluster) {
  const { sim } = cluster
  const producer = new Producer(cluster)
  let isOver = false
  producer.run(() => isOver).catch((error) => sim.fail(error))

  const stop = async (): Promise<void> => {
    isOver = true
    if (!producer.isDone) await sim.run({ until: () => producer.isDone, maxVirtualMs: 120_000 })
  }
  const finish = async (): Promise<void> => {
    await stop()
    const reader = new Reader(cluster, 0)
    reader.run(() => reader.hasRead(producer.acked)).catch((error) => sim.fail(error))
    await sim.run({ until: () => reader.isDone, maxVirtualMs: 120_000 })
    await cluster.settle()
    assert.deepEqual(reader.values, producer.acked)
  }
  const nextAck = (): Promise<unknown> => {
    const count = producer.acked.length
    return sim.run({ until: () => producer.acked.length > count, maxVirtualMs: 120_000 })
  }
  return { stop, finish, nextAck }
}

function cutPower(servers: readonly SimServer[]): void {
  for (const { node } of servers) node.losePower()
  for (const server of servers) server.boot(server.node.restart())
}

async function reassign(cluster: SimCluster, replicas: number[]): Promise<void> {
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas }] }]
  const request = AlterPartitionReassignmentsRequest.create({ topics, timeoutMs: 5000 })
  await cluster.sim.run({ until: () => cluster.servers.every(({ isUp }) => isUp), maxVirtualMs: 60_000 })
  void cluster.brokers[0].server?.callController('alterPartitionReassignments', request)
  await cluster.sim.run({
    until: () => cluster.registration().replicas.join() === replicas.join(),
    maxVirtualMs: 60_000
  })
  await cluster.sim.advance(1000)
}

sweepSeeds('a partition syncs while it is on one machine', { seeds: 3, simulation }, async (sim) => {
  const cluster = await SimCluster.start(sim, { brokers: 2, replicationFactor: 1 })
  const load = startLoad(cluster)
  const durabilities = () => cluster.registration().replicas.map((id) => cluster.replica(id)?.log.config.durability)

  await load.nextAck()
  cutPower(cluster.servers)
  await load.nextAck()

  await reassign(cluster, [1, 2])
  assert.deepEqual(durabilities(), ['page-cache', 'page-cache'])
  await load.nextAck()

  await reassign(cluster, [2])
  assert.deepEqual(durabilities(), ['sync'])
  await load.nextAck()
  cutPower(cluster.servers)
  await load.finish()
})

const oneKernel = () => ({ ...simulation(), kernelOf: () => 'shared' })

sweepSeeds('the containers of one kernel lose nothing together', { seeds: 2, simulation: oneKernel }, async (sim) => {
  const cluster = await SimCluster.start(sim, {
    brokers: 3,
    topicConfigs: { 'min.insync.replicas': '2' },
    settings: { 'odradek.unclean.recovery.timeout.ms': '2000' }
  })
  const load = startLoad(cluster)
  for (let acks = 0; acks < 5; acks++) await load.nextAck()
  cutPower(cluster.servers)
  await load.finish()
})

const logLines: string[] = []
const logging = () => ({ ...simulation(), onLog: (line: string) => logLines.push(line) })

sweepSeeds(
  'files that a power cut has torn are rebuilt without a warning',
  { seeds: 1, simulation: logging },
  async (sim) => {
    const cluster = await SimCluster.start(sim, { brokers: 1, replicationFactor: 1 })
    const load = startLoad(cluster)
    await load.nextAck()
    await load.stop()

    const [server] = cluster.brokers
    const { path, logEndOffset } = cluster.replica(1)?.log ?? assert.fail('no log')
    server.node.losePower()
    const world = server.node.restart()
    const snapshot = `${path}/${String(logEndOffset).padStart(20, '0')}.snapshot`
    for (const file of ['/data/replication-offset-checkpoint', `${path}/leader-epoch-checkpoint`, snapshot])
      await sim.complete(world.disk.writeFileAtomic(file, Buffer.alloc(30)))
    logLines.length = 0
    server.boot(world)
    await load.finish()

    const levels = logLines.filter((line) => line.includes('is damaged')).map((line) => /INFO|WARN/.exec(line)?.[0])
    assert.deepEqual(new Set(levels), new Set(['INFO']))
  }
)

for (const [machines, durability, failure, warns] of [
  [1, undefined, 'power cut', false],
  [1, 'page-cache', 'power cut', true],
  [1, 'page-cache', 'kill', false],
  [3, undefined, 'power cut', true],
  [3, undefined, 'kill', false],
  [3, 'sync', 'power cut', false]
] as const) {
  const lines: string[] = []
  let boots = 0
  const kernelOf = (name: string) => `${machines === 1 ? 'shared' : name} ${boots}`
  const options = {
    seeds: 1,
    simulation: () => ({ ...simulation(), kernelOf, onLog: (line: string) => lines.push(line) })
  }
  const title = `a ${failure} of all brokers ${warns ? 'warns' : 'is quiet'} (machines: ${machines}, durability: ${durability})`

  sweepSeeds(title, options, async (sim) => {
    boots = 0
    const settings: Record<string, string> = durability === undefined ? {} : { 'odradek.durability': durability }
    const cluster = await SimCluster.start(sim, { brokers: 3, topicConfigs: { 'min.insync.replicas': '2' }, settings })
    const load = startLoad(cluster)
    for (let acks = 0; acks < 5; acks++) await load.nextAck()
    await load.stop()
    if (warns) cluster.oracles.length = 0

    lines.length = 0
    if (failure === 'power cut') boots++
    for (const { node } of cluster.servers) node.crash(failure === 'kill' ? 'kill' : 'power-loss')
    for (const server of cluster.servers) server.boot(server.node.restart())
    const isRecovered = () => lines.some((line) => /Unclean recovery by|after an unclean shutdown, with all/.test(line))
    await sim.run({ until: isRecovered, maxVirtualMs: 120_000 })
    if (!warns) await load.finish()

    const warnings = lines.filter((line) => /(WARN|ERROR) (?!Listener)/.test(line))
    if (warns) assert.match(warnings.join(), /records that had not reached its disk may be lost/)
    else assert.deepEqual(warnings, [])
  })
}

for (const role of ['leader', 'follower']) {
  sweepSeeds(`the machine that a ${role} leaves behind syncs all records`, { seeds: 2, simulation }, async (sim) => {
    const cluster = await SimCluster.start(sim, { brokers: 2 })
    const load = startLoad(cluster)
    for (let acks = 0; acks < 5; acks++) await load.nextAck()
    await load.stop()

    const { leader } = cluster.registration()
    const [leading, following] = leader === 1 ? cluster.brokers : cluster.brokers.toReversed()
    const [lost, survivor] = role === 'leader' ? [leading, following] : [following, leading]
    const log = cluster.replica(survivor.id)?.log
    assert.ok(log !== undefined && log.state.syncedOffset < log.logEndOffset, 'two machines need no sync')

    lost.node.losePower()
    await sim.run({ until: () => log.state.syncedOffset === log.logEndOffset, maxVirtualMs: 10_000 })
    cutPower([survivor])
    await lost.bootWithNewDisk()
    await load.finish()
  })
}

const SYNC_MS = 40

/** Three replicas with explicit `sync`, whose disks take the same time for each sync. */
async function startSyncing(sim: Simulation): Promise<SimCluster> {
  const cluster = await SimCluster.start(sim, {
    brokers: 3,
    topicConfigs: { 'min.insync.replicas': '2' },
    settings: { 'odradek.durability': 'sync', 'odradek.unclean.recovery.timeout.ms': '2000' }
  })
  for (const { node } of cluster.brokers) node.storage.conditions.syncLatencyMs = [SYNC_MS, SYNC_MS]
  return cluster
}

const steady = () => ({ ...simulation(), network: { slowChance: 0 }, disk: { slowChance: 0 } })

sweepSeeds('three replicas sync a record at the same time', { seeds: 1, simulation: steady }, async (sim) => {
  const cluster = await startSyncing(sim)
  const load = startLoad(cluster)
  await load.nextAck()
  const log = cluster.replica(cluster.registration().leader)?.log
  assert.ok(log !== undefined)

  const commitsMs: number[] = []
  while (commitsMs.length < 9) {
    await sim.run({ until: () => log.logEndOffset > log.highWatermark, maxVirtualMs: 10_000 })
    const [startMs, endOffset] = [sim.nowMs, log.logEndOffset]
    await sim.run({ until: () => log.highWatermark >= endOffset, maxVirtualMs: 10_000 })
    commitsMs.push(sim.nowMs - startMs)
  }

  commitsMs.sort((a, b) => a - b)
  assert.ok(commitsMs[0] >= SYNC_MS && commitsMs[4] < 1.5 * SYNC_MS, `the commits took ${commitsMs.join(', ')} ms`)
})

const BACKLOG_SYNC_MS = 500

sweepSeeds('no write of a rolling restart waits for the backlog', { seeds: 1, simulation: steady }, async (sim) => {
  // An idle metadata log has no syncs, which would be slow too.
  const settings = { 'metadata.max.idle.interval.ms': '0' }
  const cluster = await SimCluster.start(sim, { brokers: 2, partitions: 2, settings })
  const { world } = sim.node('application')
  const producer = new Kafka({ brokers: cluster.brokers.map(({ host }) => `${host}:${PORT}`), world }).producer()
  const send = () => Promise.all([0, 1].map((partition) => producer.send(TOPIC, { partition, value: 'record' })))

  for (const [stopping, survivor] of [cluster.brokers, cluster.brokers.toReversed()]) {
    await sim.complete(send())
    const logs = [0, 1].map((partition) => cluster.replica(survivor.id, partition)?.log ?? assert.fail())
    const backlogEnds = logs.map(({ logEndOffset }) => logEndOffset)
    const hasBacklog = () => logs.some(({ state }, index) => state.syncedOffset < backlogEnds[index])
    assert.ok(hasBacklog())
    const endSlowSyncs = sim.addInvariant('a backlog is slow to sync', () => {
      survivor.node.storage.conditions.syncLatencyMs = hasBacklog() ? [BACKLOG_SYNC_MS, BACKLOG_SYNC_MS] : [2, 2]
    })

    void stopping.stop()
    let longestMs = 0
    while (stopping.node.isAlive) {
      const startMs = sim.nowMs
      await sim.complete(send())
      longestMs = Math.max(longestMs, sim.nowMs - startMs)
      await sim.advance(50)
    }
    endSlowSyncs()
    assert.ok(longestMs < BACKLOG_SYNC_MS, `a write took ${longestMs} ms`)

    await sim.complete(send())
    for (const log of logs) assert.equal(log.state.syncedOffset, log.logEndOffset)
    stopping.restart()
    await stopping.ready()
    await cluster.settle()
  }
})

for (const victims of ['the leader', 'all nodes']) {
  sweepSeeds(`${victims} can lose power while followers are ahead`, { seeds: 2, simulation }, async (sim) => {
    const cluster = await startSyncing(sim)
    const load = startLoad(cluster)
    await load.nextAck()

    const { leader, replicas } = cluster.registration()
    const server = cluster.brokers[leader - 1]
    const log = cluster.replica(leader)?.log
    assert.ok(log !== undefined)
    server.node.storage.conditions.syncLatencyMs = [10 * SYNC_MS, 10 * SYNC_MS]
    const isAhead = (id: number) =>
      id === leader || Number(cluster.replica(leader)?.replicaProgress(id)?.endOffset) > log.ackOffset
    await sim.run({ until: () => replicas.every(isAhead), maxVirtualMs: 30_000 })
    assert.ok(log.highWatermark <= log.state.syncedOffset, "the high watermark waits for the leader's disk")

    server.node.storage.conditions.syncLatencyMs = [SYNC_MS, SYNC_MS]
    cutPower(victims === 'the leader' ? [server] : cluster.servers)
    await load.nextAck()
    await load.finish()
  })
}
