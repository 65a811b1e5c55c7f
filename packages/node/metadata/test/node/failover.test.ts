// Controller 1 in a quorum with controller 2, which the test plays.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { METADATA_TOPIC } from '@odradek/base'
import {
  ApiKey,
  BeginQuorumEpochRequest,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  type FetchResponse,
  type Input,
  latestProductionMetadataVersion,
  VoteRequest
} from '@odradek/protocol'
import { SnapshotBatches, snapshotFileName } from '@odradek/raft'
import { simulate, watchOpenFiles } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { sleep } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { bootstrapFeatureLevels, bootstrapFeatureRecords, encodeBootstrapFile } from '../../src/bootstrap.ts'
import { encodeMetadataRecord, metadataRecord, type Peer } from '../../src/index.ts'
import { beat, CLUSTER_ID, incarnation, newTopic, openNode, registration, testConfig } from '../support.ts'

type Fetched = Input<FetchResponse['responses'][number]['partitions'][number]>
const { NONE, NOT_CONTROLLER, REQUEST_TIMED_OUT } = ErrorCode
const topic = (name: string) => metadataRecord('TopicRecord', 0, { name, topicId: incarnation(name.length) })

async function start(sim: Simulation, settings: Record<string, string> = {}) {
  const other = { respond: (_: Fetched): void => assert.fail('no fetch waits'), highWatermark: -1 }
  const peer: Peer = {
    close: () => {},
    async request(request, response, body) {
      if (request.apiKey === ApiKey.VOTE) {
        const leaderEpoch = (body as VoteRequest).topics[0].partitions[0].replicaEpoch
        return response.create({
          topics: [{ partitions: [{ leaderId: -1, leaderEpoch, voteGranted: true }] }]
        } as never)
      }
      if (request.apiKey !== ApiKey.FETCH) return new Promise<never>(() => {})
      const isProbe = (body as FetchRequest).maxWaitMs === 0
      const fetched = isProbe
        ? { highWatermark: other.highWatermark }
        : await new Promise<Fetched>((resolve) => (other.respond = resolve))
      const currentLeader = { leaderId: 2, leaderEpoch: node.leaderEpoch }
      return response.create({ responses: [{ partitions: [{ currentLeader, ...fetched }] }] } as never)
    }
  }
  const config = testConfig({
    'controller.quorum.voters': '1@localhost:9093,2@localhost:9094',
    'controller.quorum.fetch.timeout.ms': '20000',
    'metadata.max.idle.interval.ms': '0',
    ...settings
  })
  const { node, logs } = await sim.complete(
    openNode(sim.node('one').world, config, CLUSTER_ID, { connect: () => peer })
  )
  const ask = async (apiKey: number, request: object) => {
    await sim.complete(node.handleQuorumRequest(apiKey, request, { apiVersion: 0 }))
    await sim.advance(100)
  }
  const acknowledge = async (fetchOffset = node.logEndOffset) => {
    await sim.advance(100)
    const partitions = [{ currentLeaderEpoch: node.leaderEpoch, lastFetchedEpoch: node.leaderEpoch, fetchOffset }]
    await ask(ApiKey.FETCH, FetchRequest.create({ replicaId: 2, topics: [{ topic: METADATA_TOPIC, partitions }] }))
  }
  return {
    node,
    logs,
    other,
    acknowledge,
    /** The rounds commit the beginning of the epoch, the activation and the registration. */
    async elect(rounds = 3) {
      await sim.run({ until: () => node.isLeader })
      for (let round = 0; round < rounds; round++) await acknowledge()
    },
    depose() {
      const partitions = [{ leaderId: 2, leaderEpoch: node.leaderEpoch + 1 }]
      return ask(
        ApiKey.BEGIN_QUORUM_EPOCH,
        BeginQuorumEpochRequest.create({ topics: [{ topicName: METADATA_TOPIC, partitions }] })
      )
    },
    send(fetched: Fetched) {
      other.respond(fetched)
      return sim.advance(200)
    },
    /** Returns a function for the error code, which is undefined while the call waits. */
    allow(user: string): () => number | undefined {
      const acl = {
        resourceType: 2,
        resourceName: 't',
        resourcePatternType: 3,
        principal: `User:${user}`,
        host: '*',
        operation: 3,
        permissionType: 3
      }
      let errorCode: number | undefined
      void node.callHere('createAcls', { creations: [acl] }).then(({ results }) => (errorCode = results[0].errorCode))
      return () => errorCode
    },
    allowed: () => [...node.image.acls.values()].map(({ principal }) => principal.slice(5)).sort()
  }
}

function scenario(title: string, run: (sim: Simulation) => Promise<void>): void {
  test(title, async () => void (await simulate({ seed: 1, disk: { slowChance: 0 }, onHalt: () => {} }, run)))
}

scenario(
  'bootstrap records that are truncated after a restart are written again by the next activation',
  async (sim) => {
    const machine = sim.node('one')
    const { disk } = machine.world
    const records = [
      ...bootstrapFeatureRecords(bootstrapFeatureLevels(latestProductionMetadataVersion)),
      topic('migrated')
    ]
    await sim.complete(
      disk
        .mkdir('/data')
        .then(() => disk.writeFileAtomic('/data/bootstrap.checkpoint', encodeBootstrapFile(records, 0)))
    )
    await (await start(sim)).elect(1)
    machine.kill()
    machine.restart()
    const { node, depose, send, elect } = await start(sim)
    assert.ok(node.logEndOffset > records.length)
    await depose()
    await send({ divergingEpoch: { epoch: 1, endOffset: 1 } })
    assert.equal(node.logEndOffset, 1)
    await elect()
    assert.deepEqual(
      [node.image.metadataVersion.name, ...node.image.topicIds.keys()],
      [latestProductionMetadataVersion.name, 'migrated']
    )
  }
)

scenario('a leader takes calls only after its epoch and its bootstrap records are committed', async (sim) => {
  const { elect, acknowledge, allow, allowed } = await start(sim)
  await elect(0)
  const calls = []
  for (const user of 'abc') {
    calls.push(allow(user))
    await acknowledge()
  }
  assert.deepEqual(
    calls.map((call) => call()),
    [NOT_CONTROLLER, NOT_CONTROLLER, NONE]
  )
  assert.deepEqual(allowed(), ['c'])
})

for (const rounds of [0, 1])
  scenario(
    `a leader that is deposed after ${rounds} commits stays inactive when its successor commits the log`,
    async (sim) => {
      const { node, elect, depose, send, allow } = await start(sim)
      await elect(rounds)
      await sim.advance(100)
      await depose()
      await send({ highWatermark: node.logEndOffset })
      const call = allow('a')
      await sim.advance(1)
      assert.deepEqual(call(), NOT_CONTROLLER)
      assert.deepEqual(sim.node('one').halts, [])
    }
  )

scenario(
  'a deposed controller refuses its waiting calls, and forgets the records that its successor lacks',
  async (sim) => {
    const { node, elect, acknowledge, depose, send, allow, allowed } = await start(sim)
    await elect()
    const offset = node.logEndOffset
    // The last call has no records, but depends on those of the call before it.
    const calls = [...'abcc'].map(allow)
    await acknowledge(offset + 1)
    assert.deepEqual(
      calls.map((call) => call()),
      [NONE, undefined, undefined, undefined]
    )
    await depose()
    assert.deepEqual(
      calls.map((call) => call()),
      [NONE, NOT_CONTROLLER, NOT_CONTROLLER, NOT_CONTROLLER]
    )
    await send({ divergingEpoch: { epoch: 1, endOffset: offset + 2 } })
    assert.deepEqual(allowed(), ['a'])
    await elect()
    assert.deepEqual(allowed(), ['a', 'b'])
    allow('c')
    await acknowledge()
    assert.deepEqual(allowed(), ['a', 'b', 'c'])
  }
)

scenario('a call that times out leaves later calls waiting, and a close refuses them', async (sim) => {
  const { node, logs, elect, acknowledge, allow } = await start(sim, { 'controller.quorum.fetch.timeout.ms': '200000' })
  await elect()
  const calls = [allow('a')]
  await sim.advance(30_000)
  calls.push(allow('b'))
  await sim.advance(31_000)
  await acknowledge()
  calls.push(allow('c'))
  const published = node.whenPublished(1000)
  await sim.complete(Promise.all([node.close(), published, node.whenPublished(1000)]), { maxVirtualMs: 1000 })
  assert.deepEqual(
    [...calls.map((call) => call()), node.stats.timedOutOperations],
    [REQUEST_TIMED_OUT, NONE, NOT_CONTROLLER, 1]
  )
  assert.equal(node.isLeader, false)
  await sim.complete(logs.shutdown({ clean: true }))
  // A periodic task that outlived the close would never let this run end.
  await sim.run({ maxEvents: 50 })
})

scenario('a follower has caught up only when it has published the high watermark of the leader', async (sim) => {
  const { node, other, depose, send } = await start(sim)
  const soon = (result: Promise<boolean>) => sim.complete(result, { maxVirtualMs: 500 })
  assert.equal(await soon(node.whenCaughtUp(5000)), false, 'no leader')
  await depose()
  assert.equal(await soon(node.whenCaughtUp(5000)), false, 'the leader does not know')
  other.highWatermark = 1
  const waiting = node.whenCaughtUp(5000)
  await send({
    highWatermark: 0,
    records: encodeBatch({
      partitionLeaderEpoch: 1,
      timestamp: 1,
      records: [{ value: encodeMetadataRecord(topic('t')) }]
    })
  })
  assert.equal(await soon(node.whenCaughtUp(100)), false, 'not committed')
  await send({ highWatermark: 1 })
  assert.deepEqual(
    [await soon(waiting), await soon(node.whenCaughtUp(5000)), ...node.image.topicIds.keys()],
    [true, true, 't']
  )
  other.highWatermark = 2
  const interrupted = node.whenCaughtUp(5000)
  await sim.advance(1)
  await sim.complete(node.close())
  assert.deepEqual([await soon(interrupted), await soon(node.whenCaughtUp(5000))], [false, false])
})

scenario('a follower halts at a record that it cannot read', async (sim) => {
  const { depose, send } = await start(sim)
  await depose()
  await send({
    highWatermark: 1,
    records: encodeBatch({ partitionLeaderEpoch: 1, timestamp: 1, records: [{ value: Buffer.of(1, 120, 0) }] })
  })
  assert.match(sim.node('one').halts[0].reason, /type 120 is not known/)
})

scenario('a close waits for a running snapshot, and leaves the committed offset and no open file', async (sim) => {
  const { world, storage } = sim.node('one')
  const openFiles = watchOpenFiles(world.disk, /metadata-0/)
  const { node, elect } = await start(sim)
  await elect()
  assert.equal(
    Number.parseInt(String(storage.peek('/data/__cluster_metadata-0/committed-offset')), 10),
    node.highWatermark
  )
  const written = node.writeSnapshot()
  const rename = world.disk.rename.bind(world.disk)
  world.disk.rename = (from, to) => sleep(world, from.endsWith('.part') ? 1000 : 0).then(() => rename(from, to))
  await sim.complete(Promise.race([written, node.close()]))
  assert.ok(storage.list().some((path) => path.endsWith('.checkpoint')))
  await sim.complete(node.close())
  assert.deepEqual(openFiles(), [])
})

scenario(
  'a call without a leader ends with the timeout of its request or with the close, which waits for the stored vote',
  async (sim) => {
    const { world } = sim.node('one')
    const { node } = await start(sim)
    const create = async (timeoutMs: number) =>
      (await node.call('createTopics', { topics: [newTopic('t')], timeoutMs, validateOnly: false })).topics[0].errorCode
    assert.equal(await sim.complete(create(100), { maxVirtualMs: 200 }), REQUEST_TIMED_OUT)
    const write = world.disk.writeFileAtomic.bind(world.disk)
    world.disk.writeFileAtomic = (path, bytes) =>
      sleep(world, path.endsWith('quorum-state') ? 1000 : 0).then(() => write(path, bytes))
    await sim.run({ until: () => node.leaderEpoch === 1 })
    assert.equal((await sim.complete(Promise.all([create(5000), node.close()])))[0], NOT_CONTROLLER)
    assert.match(String(sim.node('one').storage.peek('/data/__cluster_metadata-0/quorum-state')), /"votedId":1/)
  }
)

scenario('the stored ACLs apply until there is a leader, and the committed ones from then on', async (sim) => {
  const first = await start(sim)
  await first.elect()
  const endOffset = first.node.logEndOffset
  first.allow('a')
  await sim.advance(100)
  sim.node('one').kill()
  sim.node('one').restart()
  const { node, depose, send } = await start(sim)
  assert.equal(node.accessImage.acls.size, 1)
  await depose()
  await send({ divergingEpoch: { epoch: 1, endOffset } })
  await send({ highWatermark: endOffset })
  assert.equal(node.accessImage.acls.size, 0)
})

scenario(
  'a failed disk rejects the startup of a single node and refuses waiting calls, where a halt lets the process live',
  async (sim) => {
    const halts: string[] = []
    const failSync = (name: string) => {
      sim.node(name).storage.failNext({ operation: 'sync', path: /\.log$/ })
      return Object.assign(sim.node(name).world, { halt: () => halts.push(name) })
    }
    await assert.rejects(sim.complete(openNode(failSync('single')), { maxVirtualMs: 5000 }), {
      code: 'METADATA_FAILED'
    })
    const { node, elect, allow } = await start(sim)
    await elect()
    assert.equal(await sim.complete(node.whenCaughtUp(1)), true)
    failSync('one')
    const call = allow('a')
    await sim.advance(100)
    assert.deepEqual(
      [call(), await sim.complete(node.whenCaughtUp(1)), new Set(halts)],
      [NOT_CONTROLLER, false, new Set(['single', 'one'])]
    )
  }
)

scenario('a snapshot is named by the last committed record, whatever the epoch of the quorum', async (sim) => {
  const { node, depose, send } = await start(sim)
  for (let epoch = 0; epoch < 4; epoch++) await depose()
  const batches = ['a', 'bb', 'ccc'].map((name, baseOffset) =>
    encodeBatch({
      baseOffset,
      partitionLeaderEpoch: baseOffset + 2,
      timestamp: 1,
      records: [{ value: encodeMetadataRecord(topic(name)) }]
    })
  )
  await send({ records: Buffer.concat(batches), highWatermark: 2 })
  await sim.complete(node.writeSnapshot())
  const machine = sim.node('one')
  machine.kill()
  machine.restart()
  const { image, highWatermark } = (await start(sim)).node
  assert.deepEqual(
    [image.provenance, highWatermark, [...image.topicIds.keys()].sort()],
    [{ offset: 1, epoch: 3, timestampMs: 1 }, 2, ['a', 'bb']]
  )
})

scenario('uncommitted records count for broker epochs, but for no snapshot, stored offset or listing', async (sim) => {
  const { node, elect, acknowledge, allow } = await start(sim, { 'metadata.log.max.snapshot.interval.ms': '1000' })
  await elect()
  await sim.advance(1000)
  allow('a')
  const offset = node.logEndOffset
  const registered = Promise.all([1, 2].map((brokerId) => node.callHere('registerBroker', registration({ brokerId }))))
  await acknowledge(offset)
  const { storage } = sim.node('one')
  const snapshots = storage.list().flatMap((path) => /(\d+)-\d+\.checkpoint$/.exec(path)?.[1] ?? [])
  assert.deepEqual(Math.max(...snapshots.map(Number)), offset)
  assert.deepEqual(Number.parseInt(String(storage.peek('/data/__cluster_metadata-0/committed-offset')), 10), offset)
  await acknowledge()
  assert.deepEqual(
    (await registered).map(({ brokerEpoch }) => brokerEpoch),
    [offset, offset + 1]
  )
  void beat(node, 1, offset)
  await acknowledge()
  const timeoutMs = 5000
  void node.callHere('createTopics', { topics: [newTopic('t')], timeoutMs, validateOnly: false })
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2] }] }]
  void node.callHere('alterPartitionReassignments', { topics, timeoutMs, allowReplicationFactorChange: true })
  for (const count of [0, 1]) {
    const listed = node.callHere('listPartitionReassignments', { topics: null, timeoutMs })
    await acknowledge()
    assert.equal((await listed).topics.length, count)
  }
})

scenario('a voter whose log is empty after a snapshot votes by the epoch of that snapshot', async (sim) => {
  const { disk } = sim.node('one').world
  const [folder, id] = ['/data/__cluster_metadata-0', { offset: 50, epoch: 4 }]
  const batches = new SnapshotBatches(id, 0)
  const bytes = Buffer.concat([
    batches.header({ lastContainedLogTimestamp: 0, membership: undefined }),
    batches.footer()
  ])
  await start(sim)
  await sim.complete(disk.writeFileAtomic(`${folder}/${snapshotFileName(id)}`, bytes))
  sim.node('one').kill()
  sim.node('one').restart()
  const { node } = await start(sim)
  for (const lastOffsetEpoch of [3, 4]) {
    const topics = [
      { topicName: METADATA_TOPIC, partitions: [{ replicaId: 2, replicaEpoch: 5, lastOffset: 99, lastOffsetEpoch }] }
    ]
    const response = await sim.complete(
      node.handleQuorumRequest(ApiKey.VOTE, VoteRequest.create({ topics }), { apiVersion: 0 })
    )
    assertFields(response, { topics: [{ partitions: [{ voteGranted: lastOffsetEpoch === 4 }] }] })
  }
})

scenario('the bytes from before a restart count towards the next snapshot', async (sim) => {
  const machine = sim.node('one')
  const first = await start(sim)
  await first.elect()
  first.allow('a'.repeat(5000))
  await first.acknowledge()
  machine.kill()
  machine.restart()
  await (await start(sim, { 'metadata.log.max.record.bytes.between.snapshots': '4000' })).elect()
  assert.ok(machine.storage.list().some((path) => path.endsWith('.checkpoint')))
})
