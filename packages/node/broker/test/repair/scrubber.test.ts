import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import type { PartitionLog } from '@odradek/storage'
import { assertFields } from '@odradek/testkit/assert-fields'
import { Scrubber } from '../../src/repair/scrubber.ts'
import { damageBatch, flipRecord, type Peer, restartLogs, TestPeers } from '../support/damage.ts'
import { batchAt, createWorld, type Placement, VirtualNode } from '../support/virtual-node.ts'

const { NONE, CORRUPT_MESSAGE } = ErrorCode
const HOUR_MS = 3_600_000
const FIRST_MS = 600_000
const PROGRESS = '/data/.odradek_scrub'
const WITHOUT_PASSES = { 'odradek.scrub.bytes.per.second': '0' }
/** The segments of `openScrubber`, as partition and base offset. */
const ALL = ['0:0', '0:1', '1:0', '1:1']

/** Appends batches that each have a segment of their own. */
async function writeSegments(log: PartitionLog, count: number): Promise<void> {
  for (let offset = 0; offset < count; offset++) {
    await log.runTask(async () => log.roll(1))
    log.append(batchAt(offset), { origin: 'replication', now: 1, leaderEpoch: 3 })
    await log.flush()
  }
  log.updateHighWatermark(count)
}

/** Logs with segments at offsets 0 and 1, whose other replica is `peer`. */
async function openScrubber({ peer = CORRUPT_MESSAGE as Peer, partitions = [0, 1], settings = {} } = {}) {
  const node = await VirtualNode.open({ 'odradek.scrub.interval.ms': String(HOUR_MS), ...settings })
  const logs: PartitionLog[] = []
  for (const partitionId of partitions) {
    const { log } = await node.addReplica({ partitionId, replicas: [1, 2] })
    await writeSegments(log, 2)
    logs.push(log)
  }
  const peers = new TestPeers(node, { 2: peer })
  const scrubber = new Scrubber(node, node.replicas, node.logs, () => {}, peers)
  return { node, world: node.world, logs, scrubber, peers }
}

/** Each batch gets a wrong leader epoch, so the requests to the other replica show which segments a pass has read. */
async function openWatched(options: Parameters<typeof openScrubber>[0] = {}) {
  const opened = await openScrubber(options)
  const { logs, peers, world } = opened
  for (const { file, baseOffset } of logs.flatMap(({ state }) => state.segments)) {
    await file.write(0, [batchAt(baseOffset, 9)])
  }

  const checked = () =>
    peers.requests
      .map(({ request }) => request.topics[0].partitions[0])
      .map(({ partition, fetchOffset }) => `${partition}:${fetchOffset}`)
  const progress = () => world.disk.readFile(PROGRESS).then(String)
  return { ...opened, checked, progress }
}

const nowMs = createWorld().clock.now()
const NEW_PASS = { expected: ALL, startedMs: nowMs + FIRST_MS }
for (const { what, note, expected, startedMs } of [
  { what: 'continues a pass in a log', note: `${nowMs} events-0 1\n`, expected: ALL.slice(1), startedMs: nowMs },
  { what: 'continues an overdue pass', note: '5 events-1 0\n', expected: ALL.slice(2), startedMs: 5 },
  { what: 'does not repeat a recent pass', note: `${nowMs}\n`, expected: [], startedMs: nowMs },
  { what: 'begins a pass that is due', note: `${nowMs - HOUR_MS}\n`, ...NEW_PASS },
  { what: 'begins a pass after the clock was set back', note: `${nowMs + 9 * HOUR_MS}\n`, ...NEW_PASS },
  { what: 'begins a pass when its note is cut off', note: `${nowMs} even`, ...NEW_PASS }
])
  test(`startup ${what}`, async () => {
    const { world, scrubber, checked, progress } = await openWatched()
    await world.disk.writeFileAtomic(PROGRESS, Buffer.from(note))
    scrubber.start()
    await world.advance(FIRST_MS + 1000)

    assert.deepEqual(checked(), expected)
    assert.equal(await progress(), `${startedMs}\n`)
  })

test('a pass is repeated in each interval, even without room for its note, until the broker stops', async () => {
  const { node, world, scrubber, checked } = await openWatched()
  world.disk.isFullFor = (path) => path.includes('scrub')
  scrubber.start()
  await world.advance(FIRST_MS + HOUR_MS + 1000)

  scrubber.close()
  node.reconfigure({ 'odradek.scrub.request': 'late' })
  await world.settle()

  assert.deepEqual(checked(), [...ALL, ...ALL])
  assert.equal(scrubber.served, undefined)
  assert.equal(world.pendingTimers, 0, 'nothing keeps the process alive')
})

test('a pass keeps to its rate, and a stop leaves its position in the note', async () => {
  const settings = { 'odradek.scrub.bytes.per.second': '1' }
  const { world, scrubber, checked, progress } = await openWatched({ settings })
  const startedMs = world.clock.now() + FIRST_MS
  scrubber.start()
  await world.advance(FIRST_MS + 100_000)
  scrubber.close()
  await world.settle()

  assert.deepEqual(checked(), ['0:0'], 'a segment has 71 bytes')
  assert.equal(await progress(), `${startedMs} events-0 1\n`)
})

test('a pass takes the logs in the order of their names, which its note relies on', async () => {
  const { scrubber, checked } = await openWatched({ partitions: [1, 2, 10] })
  await scrubber.scrub()
  assert.deepEqual(checked(), ['1:0', '1:1', '10:0', '10:1', '2:0', '2:1'])
})

test('a wrong leader epoch of a batch counts as repaired only when a copy has replaced it', async () => {
  for (const { peer, epoch, repairs } of [
    { peer: NONE, epoch: 3, repairs: 2 },
    { peer: 'lost', epoch: 9, repairs: 0 }
  ] as const) {
    const { world, logs, scrubber } = await openWatched({ peer, partitions: [0] })
    await scrubber.scrub()

    assert.deepEqual(await world.disk.readFile(logs[0].state.segments[0].file.path), batchAt(0, epoch))
    assert.equal(scrubber.repairs.repairedCount, repairs)
  }
})

test('a requested pass reports its repairs, and the logs that it could not check', async () => {
  const { node, world, logs, scrubber } = await openScrubber({ peer: NONE, settings: WITHOUT_PASSES })
  const request = async (name: string) => {
    node.reconfigure({ 'odradek.scrub.request': name })
    await world.advance(1000)
    return scrubber.served
  }
  await request('old')
  scrubber.start()
  assert.deepEqual(await request('old'), { request: 'old', failures: 2, repairs: 0 }, 'from before the start')

  await flipRecord(logs[1], 0)
  assert.deepEqual(await request('damaged'), { request: 'damaged', failures: 0, repairs: 1 })

  logs[0].directory.setStalled(true)
  assertFields(await request('stalled'), { failures: 2 })
  logs[0].directory.setStalled(false)

  await logs[0].abandon()
  assertFields(await request('deleted'), { failures: 0 })

  logs[1].directory.fail(new Error('planned'), 'a write')
  assertFields(await request('offline'), { failures: 2 })
})

test('damage that startup or a reader has found is repaired without a pass', async () => {
  const { world, logs, scrubber } = await openScrubber({ peer: NONE, settings: WITHOUT_PASSES })
  await damageBatch(logs[1], 0)
  scrubber.start()

  await flipRecord(logs[0], 0)
  logs[0].tail.clear()
  assertFields(await logs[0].read(0, { maxBytes: 100, checksCrcs: true }), { errorCode: CORRUPT_MESSAGE })

  await world.advance(1000)
  assert.equal(scrubber.repairs.repairedCount, 2)
})

/** Compacted logs whose second of three segments was lost before they had notes. Their scrubber is started. */
async function inheritGaps(others: Record<number, Peer>, placements: Placement[] = [{}]) {
  const node = await VirtualNode.open({ ...WITHOUT_PASSES, 'log.cleanup.policy': 'compact' })
  const lost: string[] = []
  for (const partition of placements.keys()) {
    const log = await node.createLog({ partition })
    await writeSegments(log, 3)
    lost.push(log.state.segments[1].file.path, `${log.path}/odradek-segments`)
  }
  const meanwhile = () => Promise.all(lost.map((path) => node.world.disk.unlink(path)))
  await restartLogs(node, { clean: true, meanwhile })

  const logs: PartitionLog[] = []
  for (const [partitionId, placement] of placements.entries()) {
    const { log } = await node.addReplica({ partitionId, ...placement })
    log.updateHighWatermark(3)
    logs.push(log)
  }
  const scrubber = new Scrubber(node, node.replicas, node.logs, () => {}, new TestPeers(node, others))
  scrubber.start()
  return { node, world: node.world, logs, scrubber }
}

const comparisons: { what: string; peer: Peer; placement?: Placement; isFilled: boolean }[] = [
  { what: 'all replicas have its records', peer: NONE, isFilled: true },
  { what: 'a replica is out of sync', peer: NONE, placement: { isr: [1, 2] }, isFilled: false },
  { what: 'a replica does not respond', peer: 'lost', isFilled: false },
  { what: 'a replica returns nothing', peer: () => Buffer.alloc(0), isFilled: false }
]
for (const { what, peer, placement = {}, isFilled } of comparisons)
  test(`an inherited gap ${isFilled ? 'is filled' : 'stays unverified'} when ${what}`, async () => {
    const { world, logs, scrubber } = await inheritGaps({ 2: NONE, 3: peer }, [placement])
    await world.advance(3000)

    assert.equal(scrubber.repairs.repairedCount, isFilled ? 1 : 0)
    assert.equal(logs[0].damage.hasUnverifiedGaps, !isFilled)

    scrubber.close()
    await world.settle()
    if (!isFilled) assert.equal(world.pendingTimers, 0, 'a stop ends the comparisons')
  })

test('the gaps of one log are still compared when those of another are settled', async () => {
  const { node, world, scrubber } = await inheritGaps({ 2: NONE, 3: NONE }, [{}, { isr: [1, 2] }])
  await world.advance(3000)
  assert.equal(scrubber.repairs.repairedCount, 1)

  node.place({ partitionId: 1 })
  await world.advance(10_000)
  assert.equal(scrubber.repairs.repairedCount, 2)
})
