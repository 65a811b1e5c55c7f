// Remote segments that vanish, rot or never had all records, and clusters that are copies of another.
import assert from 'node:assert/strict'
import {
  DeleteTopicsRequest,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  iterateBatches
} from '@odradek/protocol'
import { remoteUnavailable } from '@odradek/remote'
import type { StoredSegment } from '@odradek/remote/sim'
import { ORDERS } from '../cluster/incident.ts'
import { fetchBatches } from './requests.ts'
import { deleteRecords, type TieredIncident, tieredIncident } from './tiered-incident.ts'

const MARKS = '/data/odradek-remote-marks'

const scrub = (steps: TieredIncident, id: number) =>
  steps.cluster.sim.complete(steps.log(id).remote?.scrub() ?? assert.fail())

/** Offsets 0 to 29 are in the store and on the disks. */
async function copyThree(steps: TieredIncident, replicas: number[]): Promise<void> {
  await steps.createTiered(replicas, { 'local.retention.bytes': '-1' })
  await steps.write(35)
  await steps.until(() => steps.log(1).state.copiedEndOffset === 30)
}

function flipBit({ parts }: StoredSegment, position: number): void {
  const bytes = parts.get('log') ?? assert.fail()
  bytes[position] ^= 1
}

tieredIncident('copies that were lost or damaged are made again before their segments go', {}, async (steps) => {
  await copyThree(steps, [1])
  steps.storedAt(0).parts.delete('log')
  flipBit(steps.storedAt(10), 500)
  steps.storedAt(20).parts.delete('producerSnapshot')
  await steps.configure('local.retention.bytes', '1')
  await steps.offloaded(1)
  await steps.assertServes(1)
  await steps.until(() => String(steps.stored()) === '0,10,20')
  assert.equal(steps.store.calls.copySegment, 6)
})

tieredIncident('an emptied store is filled again at once', { brokers: 2 }, async (steps) => {
  await copyThree(steps, [1, 2])
  steps.store.segments.clear()
  steps.store.marks.clear()
  await steps.until(() => steps.stored().includes(0))
  await steps.configure('local.retention.bytes', '1')
  await steps.offloaded(1)
  await steps.assertServes(1)
})

tieredIncident('a store that takes records and refuses to return them frees no disk', {}, async (steps) => {
  const connect = steps.store.connect.bind(steps.store)
  steps.store.connect = (timers) => ({
    ...connect(timers),
    fetchSegment: () => Promise.reject(remoteUnavailable('It is archived'))
  })
  await steps.stop(1)
  await steps.start(1)
  await steps.createTiered([1])
  await steps.write(25)
  await steps.until(() => steps.logged(/local segments of orders-0 is held up .*It is archived/).length === 1)
  assert.deepEqual(steps.stored(), [0, 10])
  assert.equal(steps.log(1).localLogStartOffset, 0)
})

const BEGINS_LATE = { brokers: 2, settings: { 'follower.fetch.last.tiered.offset.enable': 'true' } }

tieredIncident('a scrub makes a follower copy what its leader never had', BEGINS_LATE, async (steps) => {
  await copyThree(steps, [1])
  await deleteRecords(steps, ORDERS, 10)
  await steps.reassign([2, 1])
  await steps.until(() => steps.state().isr.length === 2)
  await steps.stop(1)
  await steps.start(1)
  assert.equal(steps.state().leader, 2)
  assert.equal(steps.log(2).localLogStartOffset, 30)
  steps.store.segments.delete(steps.storedAt(10).segment.segmentId)
  await scrub(steps, 1)
  await steps.advance(2_000)
  await steps.assertServes(2, 10)
})

for (const damaged of [10, 20])
  tieredIncident(`a new replica does not skip offset ${damaged}, whose copy is damaged`, BEGINS_LATE, async (steps) => {
    await copyThree(steps, [1])
    await deleteRecords(steps, ORDERS, 10)
    flipBit(steps.storedAt(damaged), 500)
    await steps.reassign([2])
    await steps.until(() => steps.state().leader === 2 && steps.replica(1) === undefined)
    assert.equal(steps.log(2).localLogStartOffset, damaged)
    await steps.assertServes(2, 10)
  })

tieredIncident('a reassignment waits while it could only skip a damaged copy', { brokers: 2 }, async (steps) => {
  await steps.createTiered([1], { 'local.retention.bytes': '2500' })
  await steps.write(35)
  await steps.until(() => steps.log(1).localLogStartOffset === 10 && steps.log(1).state.copiedEndOffset === 30)
  // No replica can begin at offset 10 without this snapshot.
  steps.storedAt(0).parts.delete('producerSnapshot')
  flipBit(steps.storedAt(10), 500)
  await steps.reassign([2])
  await steps.advance(5_000)
  assert.deepEqual(steps.state().isr, [1])
  await steps.configure('local.retention.bytes', '1')
  await steps.until(() => steps.state().leader === 2 && steps.replica(1) === undefined)
  await steps.assertServes(2)
})

tieredIncident('a returning follower copies lost records before it gives up its log', { brokers: 2 }, async (steps) => {
  await steps.createTiered([1, 2])
  await steps.write(10)
  await steps.stop(2)
  await steps.write(25)
  await steps.offloaded(1)
  steps.store.segments.delete(steps.storedAt(0).segment.segmentId)
  await steps.start(2)
  await steps.offloaded(2)
  await steps.advance(1_000)
  for (const id of [1, 2]) await steps.assertServes(id)
})

tieredIncident('a follower adds the records that a copy claims and lacks', { brokers: 2 }, async (steps) => {
  await copyThree(steps, [1, 2])
  await steps.stop(2)
  await steps.configure('local.retention.bytes', '1')
  await steps.offloaded(1)
  // The batch of offset 15 grows into the place of that of 16, which leaves a valid segment with a hole.
  const { parts } = steps.storedAt(10)
  const [before, missing] = steps.history.all.slice(15)
  const sizes = Array.from({ length: 300 }, (_, size) => Buffer.alloc(size))
  const wide = sizes
    .map((value) => encodeBatch({ baseOffset: 15, partitionLeaderEpoch: 0, records: [{ value }], timestamp: 1 }))
    .find(({ length }) => length === before.sizeInBytes + missing.sizeInBytes)
  assert.ok(wide?.copy(parts.get('log') ?? assert.fail(), 5 * before.sizeInBytes))
  parts.set('offset', Buffer.alloc(0))
  await steps.start(2)
  await steps.write(20)
  await steps.until(() => steps.log(2).localLogStartOffset > 16)
  await steps.advance(1_000)
  const { batches } = await steps.ask(1, (client) =>
    fetchBatches(client, steps.history, { topic: ORDERS, fetchOffset: 16 })
  )
  assert.ok(batches.has(missing))
})

tieredIncident('a follower copies the first segments that its leader has lost', { brokers: 2 }, async (steps) => {
  steps.store.conditions.isAway = true
  await steps.createTiered([1, 2])
  await steps.write(35)
  await steps.stop(2, 1)
  steps.storage(1).image.unlink('/data/orders-0/00000000000000000000.log')
  steps.store.conditions.isAway = false
  await steps.start(1)
  await steps.offloaded(1)
  await steps.start(2)
  await steps.until(() => steps.stored().includes(0))
  await steps.advance(1_000)
  await steps.assertServes(1)
})

for (const [which, index] of Object.entries({ first: 0, last: 2 }))
  tieredIncident(
    `a follower serves no damaged leader epoch after it has recovered one in its ${which} batch`,
    { brokers: 2 },
    async (steps) => {
      await steps.createTiered([1, 2])
      await steps.write(3)
      await steps.kill(2)
      const path = '/data/orders-0/00000000000000000000.log'
      steps.storage(2).flipBit(path, (index * steps.storage(2).peek(path).length) / 3 + 12)
      await steps.start(2)
      await steps.assertInSync([1, 2], 3)
      await steps.assertServes(2)
    }
  )

for (const finder of ['consumer', 'scrub'])
  tieredIncident(
    `offsets without a copy that a ${finder} finds are reported until they are given up`,
    {},
    async (steps) => {
      const lost = () => steps.server(1).remote?.status()[0].lost
      await steps.createTiered([1])
      await steps.write(45)
      await steps.offloaded(1)
      for (const offset of [10, 20]) steps.storedAt(offset).parts.delete('log')
      if (finder === 'scrub') await scrub(steps, 1)
      else await steps.ask(1, (client) => fetchBatches(client, steps.history, { topic: ORDERS, fetchOffset: 10 }))
      await steps.advance(3_000)
      assert.deepEqual(lost(), [{ startOffset: 10, endOffset: 30 }])
      assert.equal(steps.log(1).logStartOffset, 0)
      assert.equal(steps.logged(/ERROR.*Offsets 10 to 29 of orders-0 .*--give-up orders-0:10-29/).length, 1)
      const metric = [...(steps.server(1).remote?.metrics() ?? [])].find(({ name }) => name.endsWith('without_copy'))
      assert.deepEqual(metric?.samples, [{ labels: { topic: ORDERS, partition: '0', offsets: '10-29' }, value: 20 }])
      assert.equal(await deleteRecords(steps, ORDERS, 30), ErrorCode.NONE)
      assert.deepEqual(lost(), [])
      await steps.assertServes(1, 30)
    }
  )

tieredIncident('a flipped bit in the last copy costs only its part, until the object is back', {}, async (steps) => {
  const lost = () => steps.server(1).remote?.status()[0].lost
  const fetch = (fetchOffset: number) =>
    steps.ask(1, (client) => fetchBatches(client, steps.history, { topic: ORDERS, fetchOffset }))
  await steps.createTiered([1])
  await steps.write(15)
  await steps.offloaded(1)
  flipBit(steps.storedAt(0), 230)
  await fetch(0)
  await steps.advance(1_000)
  assert.deepEqual(lost(), [{ startOffset: 1, endOffset: 2 }])
  for (const offset of [0, 2]) assert.ok((await fetch(offset)).batches.has(steps.history.all[offset]))
  flipBit(steps.storedAt(0), 230)
  await steps.until(() => lost()?.length === 0)
})

for (const [name, value] of Object.entries({ 'retention.bytes': '1', 'retention.ms': '1000' }))
  tieredIncident(`a lower ${name} frees the disk while the store is away`, {}, async (steps) => {
    steps.store.conditions.isAway = true
    await steps.createTiered([1])
    await steps.write(25)
    await steps.advance(3_000)
    assert.equal(steps.log(1).state.segments.length, 3)
    await steps.configure(name, value)
    await steps.offloaded(1)
  })

const deleteTopic = (steps: TieredIncident) =>
  steps.call('deleteTopics', DeleteTopicsRequest.create({ topics: [{ name: ORDERS }], timeoutMs: 5_000 }))

tieredIncident('a restored cluster deletes nothing until the marks of the other are removed', {}, async (steps) => {
  const { store, cluster } = steps
  await copyThree(steps, [1])
  await steps.stop(1)
  const backup = steps.storage(1).peek(MARKS)
  await steps.start(1)
  await steps.advance(300)
  const later = { ...steps.storedAt(20).segment, segmentId: 'copiedAfterTheBackup0A' }
  store.segments.set(later.segmentId, { segment: later, parts: new Map(steps.storedAt(20).parts) })
  await cluster.sim.complete(steps.log(1).node.world.disk.writeFileAtomic(MARKS, backup))
  await steps.stop(1)
  await steps.start(1)
  await steps.leader()
  assert.equal(await deleteRecords(steps, ORDERS, 20), ErrorCode.NONE)
  await steps.advance(3_000)
  await deleteTopic(steps)
  await steps.advance(35_000)
  assert.equal(store.calls.deleteSegment, 0)
  assert.equal(steps.logged(/restored or cloned.*delete the objects odradek-owner-/).length, 1)
  store.marks.clear()
  await steps.until(() => store.segments.size === 0 && store.marks.size === 0)
})

tieredIncident('a broker of a clone does not delete while the others are fenced', { brokers: 2 }, async (steps) => {
  const { marks, calls } = steps.store
  await copyThree(steps, [1])
  await steps.until(() => marks.size === 2)
  await steps.stop(2)
  await steps.stop(1)

  // Broker 1 owns its mark, as one that was added to the clone does. The original has a broker 2 that has run since.
  const markOfSecond = marks.keys().find((name) => name.endsWith('-2')) ?? assert.fail()
  marks.set(markOfSecond, 'of the original')
  await steps.start(1)
  await steps.leader()
  assert.equal(await deleteRecords(steps, ORDERS, 20), ErrorCode.NONE)
  await steps.advance(5_000)
  assert.equal(calls.deleteSegment, 0)
  assert.equal(steps.logged(/deletes no remote segment until broker 2 /).length, 1)

  marks.delete(markOfSecond)
  await steps.until(() => steps.stored().length === 1)
})

/** Leaves broker 1 alone with three segments in the store. For a clone, the original's broker 1 has run since. */
async function leaveFirst(steps: TieredIncident, ids: number[], { isClone }: { isClone: boolean }): Promise<void> {
  const { marks } = steps.store
  await copyThree(steps, ids)
  await steps.until(() => marks.size === ids.length)
  await steps.stop(...ids.toReversed())
  for (const name of marks.keys()) {
    if (isClone) marks.set(name, 'of the original')
  }
  await steps.start(1)
}

async function startWithNewDisk(steps: TieredIncident, id: number): Promise<void> {
  await steps.start(id, { 'log.dirs': '/new' }, { isNewDisk: true })
  await steps.until(() => steps.state().isr.includes(id))
  await steps.advance(2_000)
}

for (const isClone of [true, false]) {
  const title = isClone ? 'a clone deletes nothing' : 'a cluster goes on deleting'
  const expected = isClone ? [0, 10, 20] : [20]

  async function assertStored(steps: TieredIncident, id: number): Promise<void> {
    await steps.stop(id).then(() => steps.start(id))
    await steps.leader()
    assert.equal(await deleteRecords(steps, ORDERS, 20, steps.state().leader), ErrorCode.NONE)
    await steps.advance(5_000)
    assert.deepEqual(steps.stored(), expected)

    steps.store.marks.clear()
    await steps.until(() => steps.stored().length === 1)
  }

  tieredIncident(`${title} after its brokers were twice replaced by new ones`, { brokers: 3 }, async (steps) => {
    await leaveFirst(steps, [1, 2, 3], { isClone })
    for (const brokerId of [2, 3]) {
      await steps.call('unregisterBroker', { brokerId })
      steps.store.marks.delete(steps.store.marks.keys().find((name) => name.endsWith(`-${brokerId}`)) ?? assert.fail())
    }

    for (const id of [2, 3]) {
      await startWithNewDisk(steps, id)
      await steps.stop(id - 1)
      await steps.call('unregisterBroker', { brokerId: id - 1 })
    }
    await assertStored(steps, 3)
  })

  tieredIncident(`${title} after all its disks were replaced`, { brokers: 2 }, async (steps) => {
    await leaveFirst(steps, [1, 2], { isClone })
    await startWithNewDisk(steps, 2)
    await steps.stop(1)
    await startWithNewDisk(steps, 1)
    await assertStored(steps, 2)
  })
}

tieredIncident(
  'a young cluster deletes although a broker has left before its first deletion',
  { brokers: 3 },
  async (steps) => {
    await copyThree(steps, [1, 2, 3])
    await steps.until(() => steps.store.marks.size === 3)
    await steps.advance(5_000)
    await steps.stop(3)
    await steps.call('unregisterBroker', { brokerId: 3 })

    await steps.leader()
    assert.equal(await deleteRecords(steps, ORDERS, 20, steps.state().leader), ErrorCode.NONE)
    await steps.until(() => steps.stored().length === 1)
  }
)

tieredIncident('a broker deletes alongside a fenced one if a third has vouched', { brokers: 3 }, async (steps) => {
  await steps.createTiered([1, 2])
  await steps.write(35)
  await steps.offloaded(1, 2)
  await steps.advance(1_000)
  await steps.stop(3)
  await steps.stop(1)
  await steps.start(1)
  await steps.until(() => steps.replica(2)?.isr.length === 2)
  await steps.advance(2_000)

  await steps.stop(2)
  await steps.leader()
  assert.equal(await deleteRecords(steps, ORDERS, 20), ErrorCode.NONE)
  await steps.until(() => steps.stored().length === 1)
})

tieredIncident('a running broker takes its mark back, and one that has just started yields', {}, async (steps) => {
  const { marks, calls } = steps.store
  await copyThree(steps, [1])
  const [name] = marks.keys()
  marks.set(name, 'of a snapshot')
  await steps.until(() => marks.get(name) !== 'of a snapshot', 500)
  await deleteRecords(steps, ORDERS, 30)
  await steps.kill(1)
  const before = marks.get(name)
  await steps.start(1)
  await steps.until(() => marks.get(name) !== before)
  await steps.advance(450)
  marks.set(name, 'of the original')
  await steps.advance(5_000)
  assert.equal(steps.log(1).logStartOffset, 30)
  assert.equal(calls.deleteSegment, 0)
  assert.equal(marks.get(name), 'of the original')
})

for (const isOriginalBack of [true, false])
  tieredIncident(
    `a copy of a stopped broker deletes ${isOriginalBack ? 'nothing' : 'only after the move is confirmed'}`,
    {},
    async (steps) => {
      const { marks, calls } = steps.store
      await copyThree(steps, [1])
      await steps.stop(1)
      const [[name, mark]] = marks
      const { image } = steps.storage(1)
      image.rename('/data', '/clone')
      await steps.start(1, { 'log.dirs': '/clone' })
      await steps.leader()
      assert.equal(await deleteRecords(steps, ORDERS, 20), ErrorCode.NONE)
      await steps.advance(3_000)
      await steps.stop(1).then(() => steps.start(1))
      await steps.advance(3_000)
      assert.equal(calls.deleteSegment, 0)
      assert.deepEqual(marks.get(name), mark)
      if (isOriginalBack) marks.set(name, 'of the original')
      const { clock } = steps.log(1).node.world
      const now = clock.now.bind(clock)
      clock.now = () => now() + 86_400_000
      await steps.advance(3_000)
      assert.deepEqual(steps.stored(), [0, 10, 20])
      if (isOriginalBack) return
      marks.delete(name)
      await steps.until(() => steps.stored().length === 1)
    }
  )

tieredIncident('the scrubber replaces an object with a flipped bit while its segment is local', {}, async (steps) => {
  await copyThree(steps, [1])
  const spoiled = steps.storedAt(10)
  flipBit(spoiled, 500)
  await steps.cluster.sim.complete(steps.server(1).scrubber?.scrub() ?? assert.fail())
  await steps.until(() => !steps.store.segments.has(spoiled.segment.segmentId))
  assert.deepEqual(steps.stored(), [0, 10, 20])
})

/** Broker 2 leads, and only broker 1 has offsets 10 to 19. */
async function leaveLastCopyOnFollower(steps: TieredIncident): Promise<void> {
  await copyThree(steps, [1])
  await deleteRecords(steps, ORDERS, 10)
  await steps.reassign([2, 1])
  await steps.until(() => steps.state().isr.length === 2)
  await steps.stop(1).then(() => steps.start(1))
  await steps.until(() => steps.state().isr.length === 2)
  steps.storedAt(10).parts.delete('log')
}

for (const returns of [false, true])
  tieredIncident(
    `a removed replica ${returns ? 'that returns keeps its log' : 'first replaces a lost object'}`,
    BEGINS_LATE,
    async (steps) => {
      await leaveLastCopyOnFollower(steps)
      const log = steps.log(1)
      steps.store.conditions.isAway = true
      await steps.reassign([2])
      await steps.advance(2_000)
      if (returns) await steps.reassign([2, 1]).then(() => steps.until(() => steps.state().isr.length === 2))
      steps.store.conditions.isAway = false
      await steps.advance(4_000)
      assert.equal(log.isClosed, !returns)
      await steps.assertServes(returns ? 1 : 2, 10)
    }
  )

const giveUp = (steps: TieredIncident, ranges: string) =>
  steps.configure('odradek.lost.records', ranges, { resourceType: 4, resourceName: '' })

tieredIncident('remote offsets that a follower has are copied, and not given up', BEGINS_LATE, async (steps) => {
  await leaveLastCopyOnFollower(steps)
  await scrub(steps, 2)
  await giveUp(steps, 'orders-0:10-19')
  await steps.advance(4_000)
  await steps.assertServes(2, 10)
})

/** The offsets that a read_committed consumer gets. */
function consume(steps: TieredIncident, id: number): Promise<number[]> {
  return steps.ask(id, async (client) => {
    const offsets: number[] = []
    for (let fetchOffset = 0, fetches = 0; fetchOffset < steps.log(id).logEndOffset; fetches++) {
      assert.ok(fetches < 100, `offset ${fetchOffset} cannot be read`)
      const topics = [{ topic: ORDERS, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000 }] }]
      const { responses } = await client.request(FetchRequest, FetchResponse, 12, {
        topics,
        isolationLevel: 1,
        minBytes: 1
      })
      const { records, abortedTransactions } = responses[0].partitions[0]
      let abortedFrom = abortedTransactions?.at(0)?.firstOffset ?? Infinity
      for (const { baseOffset, nextOffset, isControl, isTransactional, count } of iterateBatches(
        records ?? Buffer.alloc(0)
      )) {
        if (isControl) abortedFrom = Infinity
        else if (count > 0 && !(isTransactional && baseOffset >= abortedFrom)) offsets.push(baseOffset)
        fetchOffset = nextOffset
      }
    }
    return offsets
  })
}

for (const [what, spoil] of Object.entries<(stored: StoredSegment) => unknown>({
  'lost records': ({ parts }) => parts.delete('log'),
  'a lost segment': ({ parts }) => parts.clear(),
  'a flipped bit': (stored) => flipBit(stored, 500)
}))
  tieredIncident(`giving up ${what} in the store keeps the earlier records`, { brokers: 2 }, async (steps) => {
    const lost = () => steps.server(1).remote?.status()[0].lost ?? []
    await steps.createTiered([1])
    await steps.write(8)
    // The first transaction ends in the lost segment.
    for (const kind of ['abort', 'commit'] as const) {
      await steps.write(4, { kind: 'transactional', producerId: 7 })
      await steps.write(1, { kind, producerId: 7 })
      await steps.write(9)
    }
    await steps.offloaded(1)
    const before = await consume(steps, 1)
    spoil(steps.storedAt(10))
    await steps.stop(1).then(() => steps.start(1))
    await assert.rejects(consume(steps, 1), /cannot be read/)
    const [{ startOffset, endOffset }] = lost()
    await giveUp(steps, `orders-0:${startOffset}-${endOffset - 1}`)
    await steps.until(() => lost().length === 0)
    await giveUp(steps, '')
    await steps.reassign([1, 2])
    await steps.until(() => steps.state().isr.length === 2)
    await steps.advance(3_000)
    const rest = before.filter((offset) => offset < startOffset || offset >= endOffset)
    for (const id of [1, 2]) assert.deepEqual(await consume(steps, id), rest)
  })
