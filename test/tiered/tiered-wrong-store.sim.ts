// A store that works but lacks the remote segments, as with a mistyped prefix or a folder that is not mounted.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { DeleteTopicsRequest, ErrorCode } from '@odradek/protocol'
import { type RemoteSegment, remoteUnavailable } from '@odradek/remote'
import { SimulatedStore } from '@odradek/remote/sim'
import { ORDERS } from '../cluster/incident.ts'
import { hostOf, PORT } from '../cluster/sim-cluster.ts'
import { deleteRecords, type TieredIncident, tieredIncident } from './tiered-incident.ts'

for (const cure of ['the segments return', 'their records are deleted']) {
  tieredIncident(
    `startup with a store that lacks the earlier segments is reported until ${cure}`,
    {},
    async (steps) => {
      const failure = () => steps.server(1).remote?.storeFailure
      await steps.createTiered([1])
      await steps.write(25)
      await steps.offloaded(1)
      await steps.stop(1)
      const earlier = new Map(steps.store.segments)
      steps.store.segments.clear()
      await steps.start(1)
      await steps.until(() => failure() !== undefined)
      await steps.write(20)
      await steps.advance(8_000)
      assert.deepEqual(steps.stored(), [])
      assert.equal(steps.log(1).localLogStartOffset, 20)
      assert.equal(steps.logged(/Copying orders-0 .* is held up .*Give all brokers the same store/).length, 1)
      assert.match(failure() ?? '', /lacks offsets 0 to 9 of orders-0/)
      assert.equal(steps.logged(/The remote store .* lacks offsets 0 to 9 of orders-0.*correct --tier/).length, 1)
      if (cure === 'the segments return') for (const [id, stored] of earlier) steps.store.segments.set(id, stored)
      else assert.equal(await deleteRecords(steps, ORDERS, 20), ErrorCode.NONE)
      await steps.until(() => failure() === undefined)
      await steps.offloaded(1)
      await steps.advance(1_000)
      const { fetchIndex } = steps.store.calls
      await steps.advance(5_000)
      assert.equal(failure(), undefined)
      assert.deepEqual(steps.store.calls.fetchIndex, fetchIndex)
    }
  )
}

/** Restarts the broker with `store` in place of the one that it has. */
async function restartWith(steps: TieredIncident, id: number, store: SimulatedStore): Promise<void> {
  await steps.stop(id)
  steps.cluster.brokers[id - 1].remoteStore = store
  await steps.start(id)
}

tieredIncident('a follower keeps the segments that its leader has copied elsewhere', { brokers: 2 }, async (steps) => {
  const other = new SimulatedStore(steps.cluster.sim.prng.fork('other store'))
  await restartWith(steps, 1, other)
  await steps.createTiered([1, 2])
  await steps.configure('local.retention.bytes', '-1')
  await steps.write(25)
  await steps.stop(2)
  await steps.configure('local.retention.bytes', '1')
  await steps.offloaded(1)
  await steps.start(2)
  await steps.advance(8_000)
  assert.equal(steps.log(2).localLogStartOffset, 0)
  assert.equal(steps.logged(/deletion of local segments of orders-0 is held up .*broker 1 has copied/).length, 1)
  await restartWith(steps, 1, steps.store)
  await steps.assertServes(2)
  // As the leader it makes copies of its own.
  await steps.offloaded(2)
  assert.equal(steps.store.segments.size, 2)
  await steps.assertServes(2)
})

tieredIncident(
  'a broker with a mistyped store writes no first copy there, and expires nothing',
  { brokers: 3 },
  async (steps) => {
    const other = new SimulatedStore(steps.cluster.sim.prng.fork('other store'))
    await restartWith(steps, 1, other)
    await steps.createTiered([1])
    await steps.write(25)
    await steps.advance(3_000)
    assert.match(steps.server(1).remote?.storeFailure ?? '', /is not the store of broker [23], [23]/)
    await restartWith(steps, 1, steps.store)
    await steps.offloaded(1)
    await restartWith(steps, 1, other)
    await steps.configure('retention.bytes', '1')
    await steps.advance(3_000)
    assert.equal(other.calls.copySegment, 0)
    assert.equal(other.calls.deleteSegment, 0)
    await restartWith(steps, 1, steps.store)
    await steps.until(() => steps.stored().length === 0)
  }
)

const SPREAD = { 'rlmm.config.remote.log.metadata.topic.num.partitions': '5' }

tieredIncident(
  'the first copy of a partition goes only to a store that has the segments of others',
  { brokers: 2, settings: SPREAD },
  async (steps) => {
    const other = new SimulatedStore(steps.cluster.sim.prng.fork('other store'))
    const tiered = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1', 'internal.segment.bytes': '200' }
    await steps.create([[1], [2]], tiered)
    for (const key of 'abc') await steps.commit([key], 0)
    await steps.until(() => steps.log(1).localLogStartOffset === 2)
    await restartWith(steps, 2, other)
    for (const key of 'abc') await steps.commit([key], 1)
    await steps.advance(8_000)
    assert.equal(other.calls.copySegment, 0)
    assert.equal(steps.replica(2, 1)?.log.localLogStartOffset, 0)
    await restartWith(steps, 2, steps.store)
    await steps.until(() => steps.replica(2, 1)?.log.localLogStartOffset === 2)
  }
)

tieredIncident('the loss of one remote segment stops no copies', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(25)
  await steps.offloaded(1)
  steps.store.segments.delete([...steps.store.segments.keys()][1])
  await steps.write(10)
  await steps.offloaded(1)
  assert.deepEqual(steps.stored(), [0, 20])
})

for (const isRestarted of [false, true]) {
  tieredIncident(
    `a store that is away counts as failed copies${isRestarted ? ' after a restart' : ''}`,
    {},
    async (steps) => {
      const counter = (name: string) => {
        const families = [...(steps.server(1).remote?.metrics() ?? [])]
        const [sample] = families.find((family) => family.name.endsWith(`_${name}_total`))?.samples ?? []
        return sample?.value
      }
      // The copied segments stay on the disk, so a new leader looks for them in the store.
      await steps.createTiered([1], { 'local.retention.ms': '-2', 'local.retention.bytes': '-2' })
      await steps.write(25)
      await steps.until(() => steps.log(1).state.copiedEndOffset === 20)
      assert.deepEqual([counter('remotecopyrequests'), counter('remotecopyerrors')], [2, 0])
      if (isRestarted) await steps.stop(1)
      steps.store.conditions.isAway = true
      if (isRestarted) await steps.start(1)
      await steps.write(20)
      await steps.advance(8_000)
      const errors = counter('remotecopyerrors') ?? 0
      assert.ok(errors > 0)
      assert.equal(counter('remotecopyrequests'), errors + (isRestarted ? 0 : 2))
    }
  )
}

const KEEPS_LOCAL = { 'local.retention.bytes': '-1' }

tieredIncident('a leader makes its lost copies again while it has their records', {}, async (steps) => {
  await steps.createTiered([1], KEEPS_LOCAL)
  await steps.write(35)
  await steps.until(() => steps.log(1).state.copiedEndOffset === 30)
  await steps.stop(1)
  steps.store.segments.delete(steps.storedAt(0).segment.segmentId)
  steps.storedAt(10).parts.delete('log')
  await steps.start(1)
  await steps.configure('local.retention.bytes', '1')
  await steps.offloaded(1)
  await steps.assertServes(1)
  await steps.advance(2_000)
  assert.deepEqual(steps.stored(), [0, 10, 20])
  assert.equal(steps.store.calls.copySegment, 5)
  assert.equal(steps.logged(/has lost its copy of offsets (0 to 9|10 to 19) of orders-0/).length, 2)
})

tieredIncident('a follower replaces a lost copy for a leader without its records', { brokers: 3 }, async (steps) => {
  await steps.createTiered([1, 2])
  const other = new SimulatedStore(steps.cluster.sim.prng.fork('other store'))
  await restartWith(steps, 2, other)
  await steps.write(5)
  await steps.until(() => steps.log(2).logEndOffset === 5)
  steps.log(2).roll(steps.log(2).node.world.clock.now())
  await steps.write(30)
  await steps.offloaded(1)
  steps.store.segments.delete(steps.storedAt(0).segment.segmentId)
  await restartWith(steps, 2, steps.store)
  await steps.until(() => steps.log(2).localLogStartOffset >= 10)
  await steps.advance(2_000)
  for (const id of [1, 2]) await steps.assertServes(id)
  assert.deepEqual(steps.stored(), [0, 5, 10, 20])
})

tieredIncident('a leader with an outdated store gives up no copy of another', { brokers: 2 }, async (steps) => {
  await steps.createTiered([1, 2])
  await steps.write(15)
  await steps.offloaded(1, 2)
  const outdated = new SimulatedStore(steps.cluster.sim.prng.fork('other store'))
  for (const [id, stored] of steps.store.segments) outdated.segments.set(id, stored)
  await restartWith(steps, 2, outdated)
  await steps.write(20)
  await steps.offloaded(1)
  await steps.until(() => steps.state().isr.length === 2)
  await restartWith(steps, 1, steps.store)
  await steps.advance(3_000)
  assert.equal(steps.state().leader, 2)
  assert.equal(outdated.calls.copySegment, 0)
  assert.equal(outdated.calls.deleteSegment, 0)
  await steps.assertServes(1)
})

tieredIncident('segments that cannot be deleted hold up no other partition', {}, async (steps) => {
  const tiered = { 'remote.storage.enable': 'true', 'internal.segment.bytes': '200' }
  const { store } = steps
  const connect = store.connect.bind(store)
  let isLocked = (_: RemoteSegment): boolean => true
  store.connect = (timers) => {
    const storage = connect(timers)
    const deleteSegment: typeof storage.deleteSegment = (segment, signal) =>
      isLocked(segment) ? Promise.reject(remoteUnavailable('It is locked')) : storage.deleteSegment(segment, signal)
    return { ...storage, deleteSegment }
  }
  await restartWith(steps, 1, store)
  await steps.create([[1], [1]], tiered)
  for (const partition of [0, 1]) {
    for (const key of 'ab') await steps.commit([key], partition)
    await steps.until(() => steps.replica(1, partition)?.log.state.copiedEndOffset === 1)
  }
  await steps.call('deleteTopics', DeleteTopicsRequest.create({ topics: [{ name: ORDERS }], timeoutMs: 5_000 }))
  await steps.advance(2_000)
  isLocked = ({ topicIdPartition }) => topicIdPartition.partition === 0
  await steps.until(() => store.segments.size === 1, 60_000)
  await steps.until(() => steps.logged(/segments of deleted topics is held up .*It is locked/).length === 1)
})

const SELDOM = { 'remote.log.manager.task.interval.ms': '10000', 'log.retention.check.interval.ms': '10000' }

tieredIncident('a copy that never returns is given up and made again', { settings: SELDOM }, async (steps) => {
  const { conditions, calls } = steps.store
  await steps.createTiered([1])
  await steps.write(15)
  await steps.until(() => calls.copySegment === 1)
  conditions.latencyMsMax = 1e12
  await steps.advance(100)
  conditions.latencyMsMax = 5
  await steps.advance(890_000)
  assert.equal(calls.copySegment, 1)
  await steps.offloaded(1)
  await steps.assertServes(1)
  assert.deepEqual(steps.stored(), [0])
})

tieredIncident('a store that hangs without an error is reported', {}, async (steps) => {
  const remote = steps.server(1).remote ?? assert.fail()
  await steps.createTiered([1])
  await steps.write(15)
  await steps.offloaded(1)
  steps.store.conditions.latencyMsMax = 1e9
  await steps.write(10)
  await steps.advance(50_000)
  assert.equal(remote.storeFailure, undefined)
  await steps.advance(20_000)
  assert.match(remote.storeFailure ?? '', /has not responded for \d+ s/)
  assert.equal(remote.status()[0].heldUp?.reason, remote.storeFailure)
  assert.equal(steps.logged(/WARN.*Tiered storage is held up .*has not responded/).length, 1)
})

tieredIncident(
  'a consumer warns once of an offset that the broker cannot read, and then continues',
  {},
  async (steps) => {
    const { sim } = steps.cluster
    await steps.createTiered([1])
    await steps.write(25)
    await steps.offloaded(1)
    const earlier = new Map(steps.store.segments)
    steps.store.segments.clear()
    const kafka = new Kafka({ brokers: [`${hostOf(1)}:${PORT}`], world: sim.node('application').world })
    const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign([{ topic: ORDERS, partition: 0 }])
    const poll = async () =>
      Array.from(await sim.complete(consumer.poll({ timeoutMs: 20_000 })), ({ offset }) => offset)
    assert.deepEqual(await poll(), [])
    assert.equal(steps.logged(/The broker fails to read orders-0 at offset 0 with KAFKA_STORAGE_ERROR/).length, 1)
    for (const [id, stored] of earlier) steps.store.segments.set(id, stored)
    assert.equal((await poll())[0], 0)
    await sim.complete(kafka.close())
  }
)
