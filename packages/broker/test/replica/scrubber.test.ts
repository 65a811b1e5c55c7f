import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { PartitionLog } from '@odradek/storage'
import type { Partition } from '../../src/replica/partition.ts'
import { Scrubber } from '../../src/replica/scrubber.ts'
import { createWorld, fail, VirtualNode } from '../support/virtual-node.ts'

const HOUR_MS = 3_600_000
const FIRST_MS = 600_000
const PROGRESS = '/data/.odradek_scrub'

/** Two logs, each with segments at offsets 0 and 1. `checked` names the segments that were read. */
async function openScrubber(t: TestContext, overrides = {}) {
  const node = await VirtualNode.open({ 'odradek.scrub.interval.ms': String(HOUR_MS), ...overrides })
  const logs: PartitionLog[] = []
  for (const partitionId of [0, 1]) {
    const { log } = await node.addReplica({ partitionId, records: 1 })
    await log.runTask(async () => void log.roll(1))
    logs.push(log)
  }
  const scrubber = new Scrubber(node, node.replicas, node.logs, () => undefined)
  const checked: string[] = []
  const correct = t.mock.method(
    scrubber.repairs,
    'correctEpochs',
    async ({ partition }: Partition, { baseOffset }: { baseOffset: number }) =>
      void checked.push(`${partition}:${baseOffset}`)
  )
  const progress = () => node.world.disk.readFile(PROGRESS).then(String, () => undefined)
  return { node, world: node.world, logs, scrubber, checked, correct, progress }
}

const ALL = ['0:0', '0:1', '1:0', '1:1']

test('a start continues the noted pass, and begins a new one when it is due or the note is useless', async (t) => {
  const nowMs = createWorld().clock.now()
  const rows: [string, string[], startedMs: number][] = [
    [`${nowMs} events-0 1\n`, ALL.slice(1), nowMs],
    ['5 events-1 0\n', ALL.slice(2), 5],
    [`${nowMs}\n`, [], nowMs],
    [`${nowMs - HOUR_MS}\n`, ALL, nowMs + FIRST_MS],
    [`${nowMs + 9 * HOUR_MS}\n`, ALL, nowMs + FIRST_MS],
    [`${nowMs} even`, ALL, nowMs + FIRST_MS]
  ]
  for (const [note, expected, startedMs] of rows) {
    const { world, scrubber, checked, progress } = await openScrubber(t)
    await world.disk.writeFileAtomic(PROGRESS, Buffer.from(note))
    scrubber.start()
    await world.advance(FIRST_MS + 1000)
    assert.deepEqual([checked, await progress()], [expected, `${startedMs}\n`])
  }
})

test('a pass is repeated in each interval, also on a disk without room for its note, until the broker stops', async (t) => {
  const { node, world, scrubber, checked } = await openScrubber(t)
  world.disk.isFullFor = (path) => path.includes('scrub')
  scrubber.start()
  await world.advance(FIRST_MS + HOUR_MS + 1000)
  scrubber.close()
  node.reconfigure({ 'odradek.scrub.request': 'late' })
  await world.settle()
  assert.deepEqual([checked, world.pendingTimers, scrubber.served], [[...ALL, ...ALL], 0, undefined])
})

test('a pass keeps to its rate, and a stop leaves its position in the note', async (t) => {
  const { world, scrubber, checked, progress } = await openScrubber(t, { 'odradek.scrub.bytes.per.second': '1' })
  const startedMs = world.clock.now() + FIRST_MS
  scrubber.start()
  await world.advance(FIRST_MS + 100_000)
  scrubber.close()
  await world.settle()
  assert.deepEqual([checked, await progress(), world.pendingTimers], [ALL.slice(0, 2), `${startedMs} events-0 1\n`, 0])
})

test('a requested pass reports the logs that it could not check, and its repairs', async (t) => {
  const { node, world, logs, scrubber, checked, correct } = await openScrubber(t, {
    'odradek.scrub.bytes.per.second': '0'
  })
  t.mock.method(scrubber.repairs, 'runNow', () => world.settle().then(() => void scrubber.repairs.repairedCount++))
  const retry = t.mock.method(scrubber.repairs, 'retryNow')
  node.reconfigure({ 'odradek.scrub.request': 'old' })
  scrubber.start()
  node.reconfigure({ 'odradek.scrub.request': 'old', 'odradek.lost.records': 'a-0:0-0' })
  await world.advance(HOUR_MS)
  assert.deepEqual(
    [scrubber.served, checked, retry.mock.callCount()],
    [{ request: 'old', failures: 2, repairs: 0 }, [], 1]
  )
  const rows: [() => unknown, failures: number][] = [
    [() => undefined, 0],
    [() => correct.mock.mockImplementationOnce(fail), 1],
    [() => logs[0].directory.setStalled(true), 2],
    [() => logs[0].directory.setStalled(false), 0],
    [() => Object.assign(logs[0], { remote: { scrub: fail } }), 1],
    [() => logs[0].abandon(), 0],
    [() => logs[1].directory.fail(new Error('planned'), 'a write'), 2]
  ]
  for (const [index, [change, failures]] of rows.entries()) {
    await change()
    node.reconfigure({ 'odradek.scrub.request': `r${index}` })
    await world.settle()
    await world.settle()
    assert.deepEqual(scrubber.served, { request: `r${index}`, failures, repairs: 1 })
  }
})

test('damage that the start, a reader or the cleaner has met goes to the repairs', async (t) => {
  const { node, world, logs, scrubber, correct } = await openScrubber(t)
  const add = t.mock.method(scrubber.repairs, 'add')
  const [segment] = logs[0].state.segments
  logs[1].damage.suspect(logs[1].state.segments[0])
  scrubber.start()
  logs[0].damage.suspect(segment)
  node.logs.node.onSuspect?.({ topic: 'gone', partition: 0 })
  assert.deepEqual(
    add.mock.calls.map(({ arguments: [log] }) => log.name),
    ['events-1', 'events-0']
  )
  correct.mock.mockImplementation(fail)
  await node.logs.node.correctEpochs?.({ topic: 'gone', partition: 0 }, segment, [])
  await assert.rejects(async () => node.logs.node.correctEpochs?.(logs[0].topicPartition, segment, []), /planned/)
  scrubber.close()
  assert.equal(world.pendingTimers, 0)
})

test('inherited gaps are compared until their doubts end, their log closes or the broker stops', async (t) => {
  for (const ending of ['settled', 'closed', 'stopped']) {
    const { world, logs, scrubber } = await openScrubber(t, { 'odradek.scrub.bytes.per.second': '0' })
    const compared: number[] = []
    t.mock.method(scrubber.repairs, 'compareGaps', async ({ partition }: Partition) => void compared.push(partition))
    logs[1].damage.hasDoubts = true
    scrubber.start()
    await world.advance(2000)
    assert.deepEqual(compared, [1, 1])
    if (ending === 'settled') logs[1].damage.hasDoubts = false
    else if (ending === 'closed') await logs[1].abandon()
    else scrubber.close()
    await world.advance(2000)
    assert.equal(world.pendingTimers, 0, ending)
  }
})

test('a pass takes the logs in the order of their names, which its note relies on', async (t) => {
  const { node, scrubber, checked } = await openScrubber(t)
  for (const partitionId of [2, 10]) await node.addReplica({ partitionId })
  await scrubber.scrub()
  assert.deepEqual(checked, [...ALL, '10:0', '2:0'])
})

test('the gaps of one log are still compared when those of another are settled', async (t) => {
  const { world, logs, scrubber } = await openScrubber(t)
  const compare = t.mock.method(scrubber.repairs, 'compareGaps', async () => {
    logs[0].damage.hasDoubts = false
  })
  for (const { damage } of logs) damage.hasDoubts = true
  scrubber.start()
  await world.advance(2000)
  assert.equal(compare.mock.callCount(), 3)
})
