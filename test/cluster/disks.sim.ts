// Disks that fill up, hang, are not mounted, come back or are replaced. Each broker has the metadata on /a, and logs on
// /a and /b.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { BrokerServer } from '@odradek/broker'
import { loadBrokerConfig } from '@odradek/config'
import { DIRECTORY_LOST, formatStorage, replicaDirectory } from '@odradek/metadata'
import { CreateTopicsRequest, ErrorCode } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { type Incident, incident, ORDERS } from './incident.ts'
import { SimCluster, type SimServer } from './sim-cluster.ts'
import { Producer, Reader } from './workload.ts'

const settings = { 'log.dirs': '/a,/b', 'odradek.disk.stall.ms': '2000', 'auto.leader.rebalance.enable': 'false' }
const options = { brokers: 3, settings }
const oneDisk = { brokers: 3, settings: { ...settings, 'log.dirs': '/a' } }

const configFor = ({ properties }: SimServer) => loadBrokerConfig({ properties }).config

/** Collects the log lines of the broker's current process. */
function watchLog(steps: Incident, id: number): string[] {
  const lines: string[] = []
  const { logger } = steps.server(id).world
  const log = logger.log.bind(logger)
  logger.log = (level, name, message, error) => {
    lines.push(`${level} ${message}`)
    log(level, name, message, error)
  }
  return lines
}

/** Returns a partition of the topic whose log is in this directory of the broker, once the controller knows that. */
async function partitionIn(steps: Incident, id: number, path: string): Promise<number> {
  const indexes = [...(steps.cluster.image.topic(ORDERS)?.partitions.entries() ?? [])].map(([index]) => index)
  const isAssigned = (index: number) =>
    replicaDirectory(steps.state(index), id) === (steps.replica(id, index)?.log.directory.directoryId ?? '')
  await steps.until(() => indexes.every(isAssigned))
  return indexes.find((index) => steps.replica(id, index)?.log.directory.path === path) ?? assert.fail(path)
}

/** Leaves an empty mount point. The broker must be down. */
function unmount({ node }: SimServer, path: string, keptAs = `${path}-away`): void {
  node.storage.image.removeTree(keptAs)
  node.storage.image.rename(path, keptAs)
  node.storage.image.mkdir(path)
}

function mount({ node }: SimServer, path: string): void {
  node.storage.image.removeTree(path)
  node.storage.image.rename(`${path}-away`, path)
}

async function assertRefused({ sim }: SimCluster, broker: SimServer): Promise<void> {
  const start = BrokerServer.start({ world: broker.node.restart(), config: configFor(broker) })
  await assert.rejects(sim.complete(start), { code: 'STORAGE_NOT_FORMATTED', message: /mount/ })
  broker.node.kill()
}

async function formatNewDisk({ sim, controller }: SimCluster, broker: SimServer): Promise<void> {
  const clusterId = controller?.server?.clusterId ?? assert.fail()
  await sim.complete(
    formatStorage(broker.node.restart(), { config: configFor(broker), clusterId, ignoreFormatted: true })
  )
  broker.node.kill()
}

incident(
  'a full disk hands its partitions over, keeps a sole replica readable, and returns with room',
  oneDisk,
  async (steps) => {
    await steps.create(
      [
        [1, 2, 3],
        [1, 2, 3],
        [2, 1, 3]
      ],
      { 'min.insync.replicas': '2' }
    )
    await steps.call('alterPartitionReassignments', {
      timeoutMs: 5_000,
      allowReplicationFactorChange: true,
      topics: [{ name: ORDERS, partitions: [{ partitionIndex: 1, replicas: [1] }] }]
    })
    await steps.until(() => steps.state(1).replicas.length === 1)
    for (const index of [0, 1, 2]) await steps.commit(['before'], index)
    const lines = watchLog(steps, 1)
    steps.storage(1).filledFolders.add('/a')
    await steps.until(() => steps.state().leader === 2, 7_000)
    await steps.cluster.sim.advance(2_000)
    // Commits do not wait replica.lag.time.max.ms for the full follower.
    const sentMs = steps.cluster.sim.nowMs
    for (const index of [0, 2]) await steps.commit(['during'], index)
    assert.ok(steps.cluster.sim.nowMs - sentMs < 2_000)
    const epochs = () => [0, 1, 2].map((index) => steps.state(index).partitionEpoch)
    const before = epochs()
    lines.splice(0, Infinity, ...lines.filter((line) => line.includes('/a')))
    await steps.cluster.sim.advance(20_000)
    assert.deepEqual(epochs(), before, 'nothing changes while the disk stays full')
    assert.equal(lines.length, 1, lines.join('\n'))
    assert.match(lines[0], /^ERROR log directory \/a accepts no more records.*free some space/)
    assert.equal(steps.replica(1, 1)?.checkLeader(), ErrorCode.NONE)

    const topics = [2, 3].map((count) => ({ name: `new-${count}`, numPartitions: 6, replicationFactor: count }))
    const created = await steps.call('createTopics', CreateTopicsRequest.create({ topics }))
    assert.deepEqual(
      created.topics.map(({ errorCode }) => errorCode),
      [0, 0]
    )
    const partitions = (name: string) =>
      [...(steps.cluster.image.topic(name)?.partitions.entries() ?? [])].map(([, it]) => it)
    assert.deepEqual(
      partitions('new-2').filter(({ replicas }) => replicas.includes(1)),
      []
    )
    assert.deepEqual(
      partitions('new-3').filter(({ leader }) => leader === 1),
      []
    )
    await steps.until(() => partitions('new-3').every(({ isr }) => !isr.includes(1)), 2_000)

    steps.storage(1).filledFolders.clear()
    await steps.assertInSync([1, 2, 3], 2)
    await steps.until(
      () => steps.cluster.isInSync && steps.cluster.image.brokers.get(1)?.cordonedDirectories?.length === 0
    )
    await steps.stop(2, 3)
    await steps.until(() => [steps.state(), ...partitions('new-3')].every(({ leader }) => leader === 1))
  }
)

incident('a partition stays readable when all its disks are full, or the others die', oneDisk, async (steps) => {
  await steps.create([[1, 2, 3]])
  await steps.commit(['before'])
  for (const id of [1, 2, 3]) steps.storage(id).filledFolders.add('/a')
  await steps.cluster.sim.advance(10_000)
  const { leader, partitionEpoch } = steps.state()
  await steps.cluster.sim.advance(10_000)
  assert.equal(steps.state().partitionEpoch, partitionEpoch)
  assert.equal(steps.replica(leader)?.checkLeader(), ErrorCode.NONE)
  await steps.kill(leader)
  await steps.until(() => ![leader, -1].includes(steps.state().leader))
  assert.equal(steps.replica(steps.state().leader)?.highWatermark, 1)
})

incident(
  'without directories in the metadata a full broker is fenced',
  { ...oneDisk, releaseVersion: '3.6' },
  async (steps) => {
    await steps.create([[1, 2, 3]])
    await steps.commit(['before'])
    steps.storage(1).filledFolders.add('/a')
    await steps.until(() => steps.state().leader === 2)
    await steps.commit(['during'])
    steps.storage(1).filledFolders.clear()
    await steps.assertInSync([1, 2, 3], 2)
  }
)

incident('a log on a disk that fails at startup is not created on the other disk', options, async (steps) => {
  await steps.create([
    [1, 2, 3],
    [1, 2, 3],
    [1, 2, 3]
  ])
  const partition = await partitionIn(steps, 1, '/b')
  await steps.commit(['a'], partition)
  await steps.stop(1)
  steps.storage(1).failNext({ operation: 'readdir', path: /^\/b$/, times: 100 })
  await steps.start(1)
  await steps.cluster.sim.advance(3_000)
  const onOtherDisk = steps
    .storage(1)
    .list()
    .filter((path) => path.startsWith(`/a/${ORDERS}-${partition}`))
  assert.deepEqual(onOtherDisk, [])
})

incident('a hanging disk loses its leaderships, and the other disk keeps its own', options, async (steps) => {
  await steps.create(
    [
      [1, 2, 3],
      [1, 2, 3],
      [1, 2, 3]
    ],
    { 'min.insync.replicas': '2' }
  )
  const [healthy, hanging] = [await partitionIn(steps, 1, '/a'), await partitionIn(steps, 1, '/b')]
  const lines = watchLog(steps, 1)
  steps.storage(1).stall(30_000, '/b')
  await steps.append(['never written'], hanging)
  await steps.until(() => steps.state(hanging).leader === 2, 4_000)
  for (const index of [hanging, healthy]) await steps.commit(['during'], index)
  await steps.cluster.sim.advance(15_000)
  assert.deepEqual([steps.state(healthy).leader, steps.state(hanging).isr], [1, [2, 3]])
  await steps.until(() => steps.cluster.isInSync && replicaDirectory(steps.state(hanging), 1) !== DIRECTORY_LOST)
  const told = lines.filter((line) => line.includes('log directory /b')).map((line) => line.slice(0, 35))
  assert.deepEqual(told, ['ERROR log directory /b has complete', 'INFO log directory /b writes again'])
  assert.equal(steps.replica(1, hanging)?.log.logEndOffset, 1)
})

incident(
  'the sole replica of a missing disk stays offline until the disk returns or is declared lost',
  options,
  async (steps) => {
    const { cluster } = steps
    const [broker] = cluster.brokers
    await steps.create([[1], [1], [1]])
    const index = await partitionIn(steps, 1, '/b')
    const directoryId = replicaDirectory(steps.state(index), 1) as string
    await steps.commit(['one', 'two'], index)
    const assertOffline = async (startSettings: Record<string, string>): Promise<void> => {
      await steps.start(1, startSettings)
      await cluster.sim.advance(2_000)
      assert.deepEqual([steps.state(index).leader, steps.replica(1, index)], [-1, undefined])
      await steps.stop(1)
    }
    await steps.stop(1)
    unmount(broker, '/b')
    await assertRefused(cluster, broker)
    await assertOffline({ 'log.dirs': '/a' })
    broker.properties['log.dirs'] = '/a,/b'
    await formatNewDisk(cluster, broker)
    for (const _ of [1, 2]) await assertOffline({})

    mount(broker, '/b')
    await steps.start(1)
    assert.equal(steps.state(index).leader, 1)
    assert.equal((await steps.append(['three'], index)).logEndOffset, 3)

    await steps.stop(1)
    unmount(broker, '/b')
    await formatNewDisk(cluster, broker)
    await steps.start(1, { 'odradek.lost.directory.ids': directoryId })
    assert.equal((await steps.append(['anew'], index)).logEndOffset, 1)
  }
)

incident('a replaced disk of the last leader waits for a replica with records', oneDisk, async (steps) => {
  const { cluster } = steps
  await steps.create([[1, 2]])
  await steps.commit(['one', 'two'])
  const directoryId = replicaDirectory(steps.state(), 1) as string
  await steps.stop(2, 1)
  unmount(cluster.brokers[0], '/a')
  await assertRefused(cluster, cluster.brokers[0])
  await formatNewDisk(cluster, cluster.brokers[0])
  await steps.start(1, { 'odradek.lost.directory.ids': directoryId })
  await steps.stop(1)
  await steps.start(1)
  await steps.start(2)
  await cluster.sim.advance(2_000)
  assert.notEqual(steps.state().leader, 1)
  const topicPartitions = [{ topic: ORDERS, partitions: [0] }]
  await steps.call('electLeaders', { electionType: 1, topicPartitions, timeoutMs: 5_000 })
  await steps.assertInSync([1, 2], 2)
})

incident(
  'a disk that reports room and refuses writes stays full, without further log lines',
  options,
  async (steps) => {
    await steps.create([
      [1, 2],
      [1, 2],
      [1, 2]
    ])
    const index = await partitionIn(steps, 1, '/b')
    await steps.commit(['before'], index)
    const lines = watchLog(steps, 1)
    steps.storage(1).failNext({ operation: 'write', path: /^\/b\//, code: 'EDQUOT', times: 1_000 })
    await steps.append(['refused'], index)
    await steps.cluster.sim.advance(20_000)
    assert.equal(steps.state(index).leader, 2)
    assert.equal(lines.filter((line) => line.includes('log directory /b')).length, 1, lines.join('\n'))
  }
)

type Fault = (cluster: SimCluster, broker: SimServer, random: Prng) => Promise<void>

async function stopSomehow(cluster: SimCluster, broker: SimServer, random: Prng): Promise<void> {
  const server = broker.server ?? assert.fail()
  if (random.chance(0.5)) await cluster.sim.complete(server.shutdown())
  broker.node.kill()
  // The oracles watch the server until it has stopped, and not in the processes that only format or are refused.
  broker.server = undefined
}

async function startAgain(cluster: SimCluster, broker: SimServer): Promise<void> {
  broker.boot(broker.node.restart())
  await cluster.sim.run({ until: () => broker.isUp, maxVirtualMs: 120_000 })
}

/** Full and hanging disks outlast their step, so that they meet the next faults. */
const faults: Readonly<Record<string, Fault>> = {
  async full({ sim }, { node }, random) {
    const path = random.pick(['/a', '/b'])
    node.storage.filledFolders.add(path)
    sim.at(5_000 + random.below(10_000), 'room again', () => node.storage.filledFolders.delete(path))
  },
  async hanging(_, { node }, random) {
    node.storage.stall(random.below(10_000), random.pick(['/a', '/b']))
  },
  async restarted(cluster, broker, random) {
    await stopSomehow(cluster, broker, random)
    await startAgain(cluster, broker)
  },
  async unmounted(cluster, broker, random) {
    const path = random.pick(['/a', '/b'])
    await stopSomehow(cluster, broker, random)
    unmount(broker, path)
    await assertRefused(cluster, broker)
    mount(broker, path)
    await startAgain(cluster, broker)
  },
  /** The old disk may return after the new one has got records. */
  async replaced(cluster, broker, random) {
    // A disk is lost only while other replicas have its records.
    await cluster.sim.run({ until: () => cluster.isInSync, maxVirtualMs: 120_000 })
    const path = random.pick(['/a', '/b'])
    await stopSomehow(cluster, broker, random)
    unmount(broker, path)
    await formatNewDisk(cluster, broker)
    await startAgain(cluster, broker)
    if (path === '/a' || random.chance(0.5)) return
    await cluster.sim.advance(random.below(2_000))
    await stopSomehow(cluster, broker, random)
    mount(broker, path)
    await startAgain(cluster, broker)
  }
}

sweepSeeds(
  'three replicas lose nothing through faults of their disks',
  { seeds: 3, seedsOnAnySystem: 1 },
  async (sim) => {
    const random = sim.prng.fork('disks')
    const topicConfigs = { 'min.insync.replicas': '2' }
    const cluster = await SimCluster.start(sim, { ...options, partitions: 3, topicConfigs })
    await cluster.settle()
    let isOver = false
    const pairs = cluster.oracles.map((_, index) => [new Producer(cluster, index), new Reader(cluster, index)] as const)
    for (const [producer, reader] of pairs)
      for (const work of [
        producer.run(() => isOver),
        reader.run(() => producer.isDone && reader.hasRead(producer.acked))
      ])
        work.catch((error: unknown) => sim.fail(error))
    for (let count = 0; count < 6; count++) {
      await sim.advance(random.below(4_000))
      await faults[random.pick(Object.keys(faults))](cluster, random.pick(cluster.brokers), random)
    }
    await sim.advance(15_000)
    isOver = true
    await sim.run({ until: () => pairs.every(([, reader]) => reader.isDone), maxVirtualMs: 120_000 })
    await cluster.settle()
    for (const [producer, reader] of pairs) assert.deepEqual(reader.values, producer.acked)
    const isAssigned = ({ id }: SimServer, index: number): boolean =>
      cluster.image.partition('events', index)?.directories[cluster.registration(index).replicas.indexOf(id)] ===
      cluster.replica(id, index)?.log.directory.directoryId
    const until = () => cluster.brokers.every((broker) => pairs.every((_, index) => isAssigned(broker, index)))
    await sim.run({ until, maxVirtualMs: 10_000 })
  }
)

incident('a withdrawal that is applied after its disk has recovered is reverted', oneDisk, async (steps) => {
  await steps.create([[1, 2, 3]], { 'min.insync.replicas': '2' })
  await steps.commit(['before'])
  await steps.cluster.sim.advance(5_000)
  const { image } = steps.cluster
  const topics = [{ topicId: image.topic(ORDERS)?.id ?? '', partitions: [{ partitionIndex: 0 }] }]
  await steps.call('assignReplicasToDirs', {
    brokerId: 1,
    brokerEpoch: image.brokers.get(1)?.epoch ?? -1,
    directories: [{ id: DIRECTORY_LOST, topics }]
  })
  await steps.until(() => steps.state().leader === 2)
  await steps.until(() => replicaDirectory(steps.state(), 1) !== DIRECTORY_LOST)
  await steps.assertInSync([1, 2, 3], 1)
})

incident('an active controller whose disk hangs resigns', { ...oneDisk, isCombined: true }, async (steps) => {
  const active = () => steps.cluster.brokers.filter(({ server }) => server?.metadata.isLeader)
  const [{ id }] = active()
  await steps.create([[id, ...[1, 2, 3].filter((other) => other !== id)]], { 'min.insync.replicas': '2' })
  await steps.commit(['before'])
  // A slow disk that makes progress causes no election.
  for (const _ of [1, 2, 3, 4, 5, 6, 7, 8]) {
    steps.storage(id).stall(1_400)
    await steps.cluster.sim.advance(1_500)
  }
  assert.deepEqual([active()[0].id, steps.state().leader], [id, id])
  steps.storage(id).stall(20_000)
  await steps.until(() => ![id, -1].includes(steps.state().leader), 15_000)
  await steps.commit(['during'])
  assert.equal(steps.logged(/resigns as leader of the metadata quorum/).length, 1)
  await steps.assertInSync([1, 2, 3], 2)
})
