// Files that are damaged or removed while a node is down, and replicas that must not lead with less than they had.
import assert from 'node:assert/strict'
import { BrokerServer } from '@odradek/broker'
import { loadBrokerConfig } from '@odradek/config'
import { DIRECTORY_LOST } from '@odradek/metadata'
import { encodeBatch } from '@odradek/protocol'
import { type Incident, incident, ORDERS } from './incident.ts'

const QUICK = { 'odradek.unclean.recovery.timeout.ms': '2000', 'auto.leader.rebalance.enable': 'false' }
const TWO_IN_SYNC = { 'min.insync.replicas': '2' }
const SMALL_SEGMENTS = { 'internal.segment.bytes': '200' }
const METADATA = '/data/__cluster_metadata-0'
const segment = (offset: number, folder = '/data/orders-0') => `${folder}/${String(offset).padStart(20, '0')}.log`
/** The high watermarks are checkpointed every five seconds. */
const checkpoint = (steps: Incident) => steps.cluster.sim.advance(6_000)

async function assertNoLeader(steps: Incident): Promise<void> {
  await steps.cluster.sim.advance(6_000)
  assert.equal(steps.state().leader, -1)
}

/** Returns the message of the refusal. */
async function refusedStart(steps: Incident, id: number, code: string): Promise<string> {
  const { node, properties } = steps.cluster.brokers[id - 1]
  const start = BrokerServer.start({ world: node.restart(), config: loadBrokerConfig({ properties }).config })
  const error = await steps.cluster.sim.complete(
    start.then(
      () => assert.fail('the node has started'),
      (error) => error
    )
  )
  assert.equal(error.code, code, error.message)
  node.kill()
  return error.message
}

function damageMetadata(steps: Incident, id: number): void {
  const { image } = steps.storage(id)
  const path = segment(0, METADATA)
  image.write(image.file(path), steps.storage(id).peek(path).indexOf(ORDERS), Buffer.from('O'))
}

function acceptLoss(steps: Incident, id: number, message: string): void {
  const { image } = steps.storage(id)
  const [, ...paths] = /delete (\S+) and (\S+), where/.exec(message) ?? assert.fail(message)
  for (const path of paths) image.removeTree(path)
}

for (const settings of [{}, { 'metadata.log.dir': '/data', 'log.dirs': '/logs' }] as Record<string, string>[])
  incident(
    `a single node keeps a metadata log that is damaged after a crash (${settings['log.dirs'] ?? 'one directory'})`,
    { brokers: 1, isCombined: true, settings },
    async (steps) => {
      await steps.create([[1]])
      await steps.commit(['a'])
      // The committed offset is written in the background.
      await steps.cluster.sim.advance(1_000)
      steps.cluster.brokers[0].node.kill()
      const { image } = steps.storage(1)
      const path = segment(0, METADATA)
      const intact = Buffer.from(steps.storage(1).peek(path))
      damageMetadata(steps, 1)
      const damaged = Buffer.from(steps.storage(1).peek(path))
      assert.match(await refusedStart(steps, 1, 'STORAGE_METADATA_DAMAGED'), /No other node.*Restore/)
      assert.deepEqual(steps.storage(1).peek(path), damaged)
      image.truncate(image.file(path), 0)
      await refusedStart(steps, 1, 'STORAGE_METADATA_DAMAGED')
      // A power loss can leave a valid batch after a torn one.
      const first = intact.subarray(0, intact.readInt32BE(8) + 12)
      image.write(image.file(path), 0, Buffer.concat([intact, Buffer.alloc(512), first]))
      await steps.start(1)
      assert.equal((await steps.leader()).log.logEndOffset, 1)
    }
  )

incident(
  'a copy of an idle node starts although its log was copied first',
  { brokers: 1, isCombined: true },
  async (steps) => {
    await steps.create([[1]])
    await steps.commit(['a'])
    const path = segment(0, METADATA)
    const { length } = steps.storage(1).peek(path)
    await steps.cluster.sim.advance(2_000)
    steps.cluster.brokers[0].node.kill()
    const { image } = steps.storage(1)
    assert.ok(steps.storage(1).peek(path).length > length)
    image.truncate(image.file(path), length)
    await steps.start(1)
  }
)

incident('a voter that has lost committed metadata does not vote', { brokers: 3, isCombined: true }, async (steps) => {
  const { sim, brokers } = steps.cluster
  await steps.stop(3)
  await steps.create([[1, 2]])
  await sim.advance(1_000)
  for (const { node } of brokers.slice(0, 2)) node.kill()
  damageMetadata(steps, 2)
  brokers[2].boot(brokers[2].node.restart())
  const message = await refusedStart(steps, 2, 'STORAGE_METADATA_DAMAGED')
  assert.match(message, /When the other controllers have a leader/)
  await steps.start(1)
  acceptLoss(steps, 2, message)
  await steps.start(2)
  await steps.until(() => brokers.every(({ server }) => server?.image.topic(ORDERS) !== undefined))
})

incident(
  'a voter whose metadata folder is gone votes only when it has copied the log',
  { brokers: 3, isCombined: true },
  async (steps) => {
    const { sim, brokers } = steps.cluster
    await steps.stop(3)
    await steps.create([[1, 2]])
    await sim.advance(1_000)
    for (const { node } of brokers.slice(0, 2)) node.kill()
    steps.storage(2).image.removeTree(METADATA)
    const elections = () => steps.logged(/Became leader of the metadata quorum/).length
    const before = elections()
    brokers[2].boot(brokers[2].node.restart())
    for (let starts = 0; starts < 2; starts++) {
      if (starts > 0) brokers[1].node.kill()
      brokers[1].boot(brokers[1].node.restart())
      await sim.advance(8_000)
    }
    assert.equal(elections(), before)
    await steps.start(1)
    await steps.until(() => brokers.every(({ server }) => server?.image.topic(ORDERS) !== undefined))
    brokers[0].node.kill()
    await steps.until(() => elections() > before + 1)
  }
)

incident('the only replica reports a folder that is gone after a crash', { brokers: 1 }, async (steps) => {
  await steps.create([[1]])
  await steps.commit(['a', 'b'])
  await checkpoint(steps)
  await steps.kill(1)
  const { image } = steps.storage(1)
  image.rename('/data/orders-0', '/kept')
  await steps.start(1)
  assert.equal(steps.logged(/WARN.*removed from \/data.*orders-0 \(up to offset 2\).*in place of the new/).length, 1)
  await steps.stop(1)
  image.removeTree('/data/orders-0')
  image.rename('/kept', '/data/orders-0')
  await steps.start(1)
  assert.equal((await steps.leader()).log.logEndOffset, 2)
})

const losses = {
  'its folder': '/data/orders-0',
  'a segment in the middle': segment(1),
  'its last segment': segment(3)
}

for (const [what, path] of Object.entries(losses))
  for (const [end, releaseVersion] of [['kill'], ['stop'], ['stop', '3.9']] as const)
    incident(
      `the last leader waits for the other replica when it has lost ${what} (${end}, ${releaseVersion ?? 'ELR'})`,
      { brokers: 2, settings: { ...QUICK, 'log.flush.offset.checkpoint.interval.ms': '1000' }, releaseVersion },
      async (steps) => {
        await steps.create([[1, 2]], { ...SMALL_SEGMENTS, 'flush.messages': '1' })
        for (const key of ['a', 'b', 'c', 'd']) await steps.commit([key])
        await checkpoint(steps)
        await steps[end](2)
        await steps[end](1)
        steps.storage(1).image.removeTree(path)
        await steps.start(1)
        await assertNoLeader(steps)
        assert.equal(steps.logged(/WARN.*replicas of orders-0 here have lost committed records/).length, 1)
        await steps.start(2)
        await steps.until(() => steps.batches(1).length === 4)
        await steps.assertInSync([1, 2], 4)
        assert.equal(steps.batches(1).length, 4)
      }
    )

incident(
  'the last leader waits for the other replica when its checkpoints were deleted with its folder',
  { brokers: 2 },
  async (steps) => {
    await steps.create([[1, 2]])
    await steps.commit(['a', 'b'])
    await steps.stop(2, 1)
    const storage = steps.storage(1)
    for (const path of ['/data/orders-0', ...storage.list().filter((path) => path.includes('-offset-checkpoint'))])
      storage.image.removeTree(path)
    await steps.start(1)
    await assertNoLeader(steps)
    await steps.start(2)
    await steps.assertInSync([1, 2], 2)
  }
)

incident('a replica without its folder is not eligible while another leads', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], TWO_IN_SYNC)
  await steps.commit(['a'])
  await checkpoint(steps)
  await steps.stop(2)
  assert.deepEqual(steps.state().elr, [2])
  steps.storage(2).image.removeTree('/data/orders-0')
  steps.cluster.sim.network.partition(['broker1'], ['broker2'])
  await steps.start(2)
  assert.deepEqual([steps.state().leader, steps.state().elr], [1, []])
})

incident(
  'a folder that was deleted to make room holds up no election',
  { brokers: 2, settings: QUICK },
  async (steps) => {
    await steps.create([[2, 1]], TWO_IN_SYNC)
    await steps.commit(['a'])
    await checkpoint(steps)
    steps.storage(2).filledFolders.add('/data')
    await steps.until(() => steps.state().leader === 1 && steps.state().directories[0] === DIRECTORY_LOST)
    // The reserve of a full disk suffices for a clean stop.
    steps.storage(2).filledFolders.clear()
    await steps.stop(2)
    assert.deepEqual([steps.state().elr, steps.state().directories[0]], [[2], DIRECTORY_LOST])
    steps.storage(2).image.removeTree('/data/orders-0')
    await steps.kill(1)
    await steps.start(2)
    await assertNoLeader(steps)
    await steps.start(1)
    await steps.assertInSync([1, 2], 1)
  }
)

incident(
  'two replicas that crash in turn lead again without a third that is gone',
  { brokers: 3, settings: QUICK },
  async (steps) => {
    await steps.create([[1, 2, 3]], TWO_IN_SYNC)
    await steps.kill(3)
    await steps.commit(['a'])
    await steps.kill(2)
    steps.cluster.sim.network.partition(['broker1'], ['broker2'])
    await steps.start(2)
    await steps.kill(1)
    await steps.start(1)
    assert.equal((await steps.leader()).log.logEndOffset, 1)
  }
)

incident(
  'a replica that returned before the partition changed again counts for nothing',
  { brokers: 3, settings: QUICK },
  async (steps) => {
    const { network } = steps.cluster.sim
    await steps.create([[1, 2, 3]], TWO_IN_SYNC)
    await steps.kill(3)
    await steps.commit(['a'])
    await steps.kill(2)
    network.partition(['broker1'], ['broker2'])
    await steps.start(2)
    await steps.start(3)
    await steps.until(() => steps.state().isr.includes(3))
    await steps.commit(['b'])
    await steps.kill(3)
    network.partition(['broker1'], ['broker2', 'broker3'])
    await steps.start(3)
    for (const id of [2, 3, 1]) await steps.kill(id)
    await steps.start(1)
    await assertNoLeader(steps)
    await steps.start(3)
    assert.equal((await steps.leader()).log.logEndOffset, 2)
  }
)

incident('a new controller waits for a replica that was eligible', { brokers: 2, settings: QUICK }, async (steps) => {
  const { controller = assert.fail() } = steps.cluster
  await steps.create([[1, 2]], TWO_IN_SYNC)
  await steps.commit(['a'])
  await steps.commit(['b'])
  await steps.kill(2)
  await steps.cluster.sim.complete((await steps.leader()).log.truncateTo(1))
  await steps.kill(1)
  await steps.start(2)
  await steps.kill(2)
  controller.node.kill()
  controller.boot(controller.node.restart())
  await steps.start(1)
  await assertNoLeader(steps)
  await steps.start(2)
  await steps.assertInSync([1, 2], 2)
})

incident('a replica forgets a transaction that diverged below the log start', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], { 'unclean.leader.election.enable': 'true' })
  await steps.commit(['a'])
  await steps.stop(2)
  const leader = await steps.leader()
  const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  const open = encodeBatch({ records: [{ value: 'open' }], timestamp: 1, ...producer })
  assert.equal(leader.append(open, { origin: 'coordinator', now: 1 }).errorCode, 0)
  await steps.commit(['b'])
  await steps.stop(1)
  await steps.start(2)
  for (const key of ['c', 'd']) await steps.commit([key])
  steps.replica(2)?.log.advanceLogStartOffset(2)
  await steps.start(1)
  await steps.until(() => steps.state().isr.length === 2 && steps.replica(1)?.highWatermark === 3)
  assert.equal(steps.replica(1)?.log.lastStableOffset, 3)
  assert.deepEqual(steps.replica(1)?.log.activeProducers(), [])
})

for (const logStartOffset of [2, 4])
  incident(`a full follower deletes the records below offset ${logStartOffset}`, { brokers: 2 }, async (steps) => {
    await steps.create([[1, 2]], SMALL_SEGMENTS)
    for (const key of ['a', 'b', 'c']) await steps.commit([key])
    steps.storage(2).filledFolders.add('/data')
    await steps.until(() => steps.replica(2)?.log.isWritable === false)
    for (const key of ['d', 'e']) await steps.commit([key])
    steps.replica(1)?.log.advanceLogStartOffset(logStartOffset)
    await steps.until(() => (steps.replica(2)?.log.logStartOffset ?? 0) >= Math.min(logStartOffset, 3))
    steps.storage(2).filledFolders.clear()
    await steps.until(() => steps.state().isr.length === 2 && steps.replica(2)?.highWatermark === 5)
  })

incident(
  'a directory that returns is not the replacement of a missing one',
  { brokers: 2, settings: { ...QUICK, 'log.dirs': '/a,/b,/c', 'cordoned.log.dirs': '/a,/c' } },
  async (steps) => {
    await steps.create([[1, 2]])
    await steps.commit(['a'])
    await steps.stop(1)
    await steps.start(1, { 'log.dirs': '/a,/b', 'cordoned.log.dirs': '/a' })
    await steps.assertInSync([1, 2], 1)
    await steps.stop(2)
    await steps.commit(['b'])
    await steps.stop(1)
    await steps.start(2)
    await steps.start(1, { 'log.dirs': '/a,/c' })
    await assertNoLeader(steps)
    await steps.stop(1)
    await steps.start(1, { 'log.dirs': '/a,/b,/c' })
    await steps.assertInSync([1, 2], 2)
  }
)
