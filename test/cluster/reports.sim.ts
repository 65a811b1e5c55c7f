// Incidents of the kinds that operators of Kafka clusters report. A number in a title names the report in Apache
// Kafka's tracker.
import assert from 'node:assert/strict'
import { CONFIG_RESOURCE_BROKER, replicaDirectory } from '@odradek/metadata'
import { DeleteTopicsRequest, UpdateFeaturesRequest } from '@odradek/protocol'
import { type Incident, incident, ORDERS } from './incident.ts'

const TWO_IN_SYNC = { 'min.insync.replicas': '2' }
/** The cluster's first topic is in /a, so the next log is created in /b. */
const TWO_DISKS = { 'log.dirs': '/a,/b', 'metadata.log.dir': '/meta' }
const QUICK_BALANCE = { 'leader.imbalance.check.interval.seconds': '1' }
const ALL_BROKERS = { resourceType: CONFIG_RESOURCE_BROKER, resourceName: '' }

// ---- disks

async function createOnSecondDisk(steps: Incident, replicas: number[], settings = {}): Promise<void> {
  await steps.create([replicas], settings)
  await steps.commit(['a', 'b'])
  await steps.until(() =>
    replicas.every((id) => replicaDirectory(steps.state(), id) === steps.server(id).logs.directories()[1].directoryId)
  )
}

function breakSecondDisk(steps: Incident, id: number): void {
  for (const operation of ['write', 'mkdir'] as const)
    steps.storage(id).failNext({ operation, path: /^\/b/, times: 1_000 })
}

async function recreate(steps: Incident, replicas: number[]): Promise<void> {
  await steps.call('deleteTopics', DeleteTopicsRequest.create({ topics: [{ name: ORDERS }], timeoutMs: 10_000 }))
  await steps.create([replicas])
}

incident(
  'an eligible leader whose disk was taken out of log.dirs does not lead',
  { brokers: 2, settings: { ...TWO_DISKS, ...QUICK_BALANCE } },
  async (steps) => {
    await createOnSecondDisk(steps, [1, 2], TWO_IN_SYNC)
    await steps.stop(2, 1)
    await steps.start(2, { 'log.dirs': '/a' })
    await steps.cluster.sim.advance(2_000)
    assert.equal(steps.state().leader, -1)
    await steps.start(1)
    await steps.assertInSync([1, 2], 2)
  }
)

incident(
  'the log of a failed disk is not created again on another (KAFKA-16234)',
  { brokers: 2, settings: TWO_DISKS },
  async (steps) => {
    await createOnSecondDisk(steps, [1, 2])
    breakSecondDisk(steps, 1)
    await steps.append(['lost'])
    await steps.assertInSync([2], 2)
    await steps.stop(1)
    await steps.start(1)
    assert.equal(steps.replica(1), undefined)
    await steps.stop(1)
    await steps.start(1, { 'log.dirs': '/a,/c' }, { isNewDisk: true })
    await steps.assertInSync([1, 2], 2)
  }
)

incident(
  'a broker with a failed disk gets a recreated topic (KAFKA-16157)',
  { brokers: 2, settings: TWO_DISKS },
  async (steps) => {
    await createOnSecondDisk(steps, [1, 2])
    await steps.stop(1)
    breakSecondDisk(steps, 1)
    await recreate(steps, [1, 2])
    await steps.commit(['new'])
    await steps.start(1)
    await steps.assertInSync([1, 2], 1)
  }
)

incident(
  'a new log goes to the next disk when its creation finds one failed',
  { brokers: 2, settings: TWO_DISKS },
  async (steps) => {
    breakSecondDisk(steps, 1)
    await steps.create([[1, 2]])
    await steps.commit(['a'])
    await steps.assertInSync([1, 2], 1)
  }
)

incident(
  'unreplicated partitions on a replaced disk get a leader when it is declared lost',
  { brokers: 1, settings: QUICK_BALANCE },
  async (steps) => {
    const replicas = Array.from({ length: 20 }, () => [1])
    await steps.create(replicas)
    await steps.commit(['a'])
    await steps.kill(1)
    const lost = { 'odradek.lost.directory.ids': steps.state().directories[0] }
    await steps.start(1, { 'log.dirs': '/new', ...lost }, { isNewDisk: true })
    await steps.until(() => replicas.every((_, index) => steps.state(index).leader === 1))
  }
)

incident(
  'a combined node returns with an empty disk (KAFKA-18106)',
  { brokers: 3, isCombined: true },
  async (steps) => {
    await steps.create([[1, 2, 3]], TWO_IN_SYNC)
    await steps.commit(['a'])
    steps.cluster.brokers[0].node.kill()
    await steps.start(1, { 'log.dirs': '/new' }, { isNewDisk: true })
    await steps.assertInSync([1, 2, 3], 1)
  }
)

incident(
  'a failed disk loses its leaderships after an upgrade from before directory ids',
  { brokers: 2, settings: TWO_DISKS, releaseVersion: '3.6' },
  async (steps) => {
    await steps.create([[1, 2]])
    await steps.commit(['a'])
    assert.equal(steps.cluster.image.metadataVersion.dirAssignment, false)
    const featureUpdates = [{ feature: 'metadata.version', maxVersionLevel: 21, upgradeType: 1 }]
    assert.equal((await steps.call('updateFeatures', UpdateFeaturesRequest.create({ featureUpdates }))).errorCode, 0)
    breakSecondDisk(steps, 1)
    await steps.append(['lost'])
    await steps.assertInSync([2], 1)
  }
)

// ---- elections

for (const [name, resource] of [
  ['topic', undefined],
  ['cluster', ALL_BROKERS]
] as const) {
  incident(
    `a partition returns after min.insync.replicas of its ${name} is lowered in an outage`,
    { brokers: 2, settings: TWO_IN_SYNC },
    async (steps) => {
      await steps.create([[1, 2]])
      await steps.commit(['a'])
      await steps.stop(2, 1)
      await steps.configure('min.insync.replicas', '1', resource)
      await steps.start(2)
      await steps.commit(['b'])
      assert.deepEqual(steps.state().elr, [], 'broker 1 lacks a committed record')
      await steps.start(1)
      await steps.assertInSync([1, 2], 2)
    }
  )
}

incident(
  'a lower min.insync.replicas commits waiting records at once',
  { brokers: 2, settings: { 'replica.lag.time.max.ms': '600000' } },
  async (steps) => {
    await steps.create([[1, 2]], TWO_IN_SYNC)
    await steps.stop(2)
    const log = await steps.append(['a'])
    await steps.until(() => log.ackOffset === 1 && steps.replica(1)?.isUnderMinIsr === true)
    await steps.configure('min.insync.replicas', '1')
    await steps.assertInSync([1], 1)
  }
)

incident(
  'a partition with more replicas than the first of its topic has eligible leaders',
  { brokers: 2 },
  async (steps) => {
    await steps.create(
      [
        [1, 2],
        [1, 2]
      ],
      TWO_IN_SYNC
    )
    await steps.reassign([1])
    await steps.commit(['a'], 1)
    await steps.stop(2)
    await steps.kill(1)
    await steps.start(1, { 'log.dirs': '/new' }, { isNewDisk: true })
    await steps.start(2)
    await steps.until(() => steps.replica(1, 1)?.highWatermark === 1)
  }
)

incident('an unclean election ends the wait for an eligible leader that is gone', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], TWO_IN_SYNC)
  await steps.commit(['a'])
  await steps.kill(2)
  await steps.kill(1)
  await steps.start(1)
  assert.equal(steps.state().leader, -1)
  await steps.call('unregisterBroker', { brokerId: 2 })
  await steps.call('electLeaders', { electionType: 1, topicPartitions: null, timeoutMs: 10_000 })
  assert.equal(steps.state().leader, 1)
})

incident('replicas agree after alternating unclean elections (KAFKA-7414)', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], { 'unclean.leader.election.enable': 'true' })
  await steps.commit(['both'])
  await steps.stop(2)
  for (const [round, id] of [1, 2, 1].entries()) {
    await steps.commit(Array.from({ length: round + 2 }, () => `round ${round}`))
    await steps.kill(id)
    await steps.start(3 - id)
  }
  await steps.start(1)
  await steps.assertInSync([1, 2], 4)
  assert.equal(steps.state().leaderRecoveryState, 0)
})

incident(
  'a stopped leader returns at once, on another port (KAFKA-19047)',
  { brokers: 2, settings: { 'broker.session.timeout.ms': '600000', ...QUICK_BALANCE } },
  async (steps) => {
    await steps.create([[1, 2]], TWO_IN_SYNC)
    await steps.commit(['a'])
    await steps.stop(1)
    await steps.start(1, { listeners: 'PLAINTEXT://broker1:9192' })
    await steps.until(() => steps.state().leader === 1)
    await steps.configure('num.replica.fetchers', '2', ALL_BROKERS)
    await steps.commit(['b'])
    await steps.assertInSync([1, 2], 2)
  }
)

incident(
  'a new leader commits before the idle fetches of its followers end',
  { brokers: 3, settings: { 'replica.fetch.wait.max.ms': '2500' } },
  async (steps) => {
    const { sim } = steps.cluster
    await steps.create([
      [1, 2, 3],
      [2, 3, 1],
      [3, 1, 2]
    ])
    await steps.commit(['a'])
    await sim.advance(100)
    const sinceMs = sim.nowMs
    void steps.server(1).shutdown()
    await steps.until(() => steps.state().leader === 2)
    await steps.commit(['b'])
    assert.ok(sim.nowMs - sinceMs < 1_000, `the record took ${sim.nowMs - sinceMs} ms`)
  }
)

incident(
  'a leader that is cut off from all other nodes commits nothing alone',
  { brokers: 3, isCombined: true },
  async (steps) => {
    const { sim } = steps.cluster
    await steps.create([[1, 2, 3]])
    await steps.commit(['a'])
    sim.network.isolate('broker1')
    const log = await steps.append(['lost'])
    await sim.advance(15_000)
    assert.equal(log.highWatermark, 1)
    await steps.commit(['b', 'c'])
    sim.network.heal()
    await steps.assertInSync([1, 2, 3], 3)
  }
)

// ---- reassignments

incident('a stopped replica that stays does not block a reassignment (KAFKA-19975)', { brokers: 4 }, async (steps) => {
  await steps.create([[1, 2, 3]])
  await steps.commit(['a'])
  await steps.stop(3)
  await steps.reassign([2, 3, 4])
  await steps.assertInSync([2, 4], 1)
  assert.deepEqual(steps.state().replicas, [2, 3, 4])
})

incident('a lower replication factor waits for the replicas that stay (KAFKA-15665)', { brokers: 3 }, async (steps) => {
  await steps.create([[1, 2, 3]])
  await steps.stop(3)
  await steps.reassign([2, 3])
  await steps.commit(['a'])
  assert.deepEqual(steps.state().removingReplicas, [1])
  await steps.start(3)
  await steps.assertInSync([2, 3], 1)
})

incident('a second reassignment keeps a replica that the first one would remove', { brokers: 3 }, async (steps) => {
  await steps.create([[1, 2]])
  await steps.commit(['a'])
  await steps.stop(3)
  await steps.reassign([1, 3])
  await steps.reassign([1, 2, 3])
  await steps.start(3)
  await steps.assertInSync([1, 2, 3], 1)
})

incident('replaced reassignments lead back to the first replicas', { brokers: 4 }, async (steps) => {
  await steps.create([[1, 2]])
  await steps.stop(3, 4)
  for (const back of [[1, 2], null]) {
    await steps.reassign([1, 3])
    await steps.reassign([3, 4])
    await steps.reassign(back)
    assert.deepEqual(steps.state().replicas, [1, 2])
  }
})

incident('a reassignment outlives its controller and its new broker (KAFKA-4214)', { brokers: 2 }, async (steps) => {
  await steps.create([[1]])
  await steps.commit(['a'])
  await steps.kill(2)
  await steps.reassign([2])
  steps.cluster.controller?.restartCleanly(500)
  await steps.start(2)
  await steps.assertInSync([2], 1)
})

// ---- followers

incident('a broker drops the records of a topic that was recreated in its absence', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]])
  await steps.commit(['old'])
  await steps.kill(2)
  await recreate(steps, [1, 2])
  await steps.commit(['new'])
  await steps.start(2)
  await steps.assertInSync([1, 2], 1)
})

incident('a new replica copies a log that starts within a batch (KAFKA-6975)', { brokers: 2 }, async (steps) => {
  await steps.create([[1]])
  await steps.commit(['a', 'b', 'c'])
  steps.replica(1)?.log.advanceLogStartOffset(2)
  await steps.reassign([1, 2])
  await steps.assertInSync([1, 2], 3)
  await steps.until(() => steps.replica(2)?.log.logStartOffset === 2)
})

for (const name of ['max.message.bytes', 'internal.segment.bytes']) {
  incident(`a new replica copies batches that exceed a lowered ${name}`, { brokers: 2 }, async (steps) => {
    await steps.create([[1]])
    for (const key of 'ab') await steps.commit(Array(20).fill(key))
    await steps.configure(name, '1024')
    await steps.reassign([1, 2])
    await steps.assertInSync([1, 2], 40)
  })
}

incident(
  'a copy of a formerly compacted log survives a crash',
  {
    brokers: 2,
    settings: { 'log.cleaner.backoff.ms': '500', 'log.initial.task.delay.ms': '0', 'replica.fetch.max.bytes': '200' }
  },
  async (steps) => {
    await steps.create([[1]], {
      'cleanup.policy': 'compact',
      'internal.segment.bytes': '1024',
      'min.cleanable.dirty.ratio': '0'
    })
    for (let index = 0; index < 40; index++) await steps.commit([index % 2 === 0 ? 'same' : `key ${index}`])
    await steps.cluster.sim.advance(5_000)
    assert.ok(steps.batches(1).length < 30)
    await steps.configure('cleanup.policy', 'delete')
    await steps.reassign([2])
    await steps.assertInSync([2], 40)
    await steps.kill(2)
    await steps.start(2)
    assert.equal(steps.replica(2)?.log.logEndOffset, 40)
  }
)

incident(
  'a backlog does not starve other partitions of a follower without a fetch session',
  {
    brokers: 2,
    settings: { 'max.incremental.fetch.session.cache.slots': '0', 'replica.fetch.response.max.bytes': '200' }
  },
  async (steps) => {
    await steps.create([
      [1, 2],
      [1, 2]
    ])
    await steps.stop(2)
    for (let index = 0; index < 200; index++) await steps.append(['a'], index % 2)
    await steps.start(2)
    const ends = () => [0, 1].map((partition) => steps.replica(2, partition)?.log.logEndOffset ?? 0)
    await steps.until(() => ends().includes(100))
    assert.ok(Math.min(...ends()) > 50, `the logs end at ${ends()}`)
  }
)

// ---- settings together, over restarts

const EXTREMES: Record<string, Record<string, string>> = {
  'the smallest fetches': {
    'replica.fetch.max.bytes': '0',
    'replica.fetch.response.max.bytes': '0',
    'num.replica.fetchers': '4',
    'controller.quorum.fetch.max.bytes': '1',
    'controller.quorum.fetch.snapshot.max.bytes': '100',
    'metadata.log.max.record.bytes.between.snapshots': '400',
    'metadata.max.retention.ms': '1',
    'metadata.log.segment.ms': '1000'
  },
  'long waits and no periodic work': {
    'replica.fetch.min.bytes': '1000000',
    'replica.fetch.wait.max.ms': '3000',
    'replica.fetch.backoff.ms': '10000',
    'controller.quorum.fetch.timeout.ms': '10000',
    'metadata.max.idle.interval.ms': '0',
    'metadata.log.max.snapshot.interval.ms': '0',
    'auto.leader.rebalance.enable': 'false',
    'controlled.shutdown.enable': 'false'
  }
}

for (const [name, settings] of Object.entries(EXTREMES)) {
  incident(
    `a cluster with ${name} survives a rolling restart`,
    { brokers: 3, isCombined: true, settings },
    async (steps) => {
      await steps.create([[1, 2, 3]], TWO_IN_SYNC)
      for (const id of [1, 2, 3]) {
        await steps.stop(id)
        await steps.commit([`without ${id}`])
        await steps.start(id)
        await steps.assertInSync([1, 2, 3], id)
      }
    }
  )
}
