// Commands that arrive while the leader loads its ids or reads a held job, crashes between the batches of an append,
// and schedules across leader changes and clock changes.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { encodeEndMarker } from '@odradek/coordinator'
import {
  decodeRecords,
  ErrorCode,
  encodeBatch,
  formatJobName,
  iterateBatches,
  JOB_ID_HEADER,
  JOB_PRIORITY_HEADER,
  toCommandHeaders
} from '@odradek/protocol'
import { decodeDelivery, encodeOpen } from '../../../src/queue/delivery/delivery-records.ts'
import type { HeldGroup } from '../../../src/queue/delivery/held-group.ts'
import { DISCARDED_AT_ONCE } from '../../../src/queue/delivery/held-records.ts'
import { readOpenGroups } from '../../../src/queue/delivery/open-groups.ts'
import { PartitionDelivery } from '../../../src/queue/delivery/partition-delivery.ts'
import type { WorkerProgress } from '../../../src/share/queue-hooks.ts'
import { VirtualNode } from '../../support/virtual-node.ts'

const { NONE, NOT_ENOUGH_REPLICAS, INVALID_RECORD } = ErrorCode
const UNFINISHED: WorkerProgress = { deliveredEnd: Infinity, isFinished: () => false, isAvailable: () => false }
const FINISHED: WorkerProgress = { deliveredEnd: Infinity, isFinished: () => true, isAvailable: () => false }

async function openQueue({ topic = 'sync.jobs', groupsMax = 100 } = {}) {
  const node = await VirtualNode.open()
  const { world } = node
  const partition = Object.assign(await node.addReplica({ replicas: [1] }), { topic })
  const { log } = partition
  const options = { groupsMax }
  let delivery = new PartitionDelivery(world, partition, options)
  await world.advance(0)

  const readBatches = async () => {
    await world.advance(100)
    const files = await Promise.all(log.state.segments.map(({ file }) => world.disk.readFile(file.path)))
    return iterateBatches(Buffer.concat(files))
  }
  return {
    world,
    partition,
    log,
    readBatches,
    delivery: () => delivery,
    send(command: string, value: string, { id = 'a', ...producer }: Record<string, unknown> = {}) {
      const now = world.clock.now()
      const records = [{ value, headers: [{ key: JOB_ID_HEADER, value: String(id) }, ...toCommandHeaders(command)] }]
      return delivery.append(encodeBatch({ timestamp: now, records, ...producer }), { origin: 'client', now }).errorCode
    },
    retry(value: string, failedOffset?: number) {
      const now = world.clock.now()
      const headers = [
        { key: JOB_ID_HEADER, value: 'a' },
        { key: 'queue.retry', value: JSON.stringify({ attempts: 1, failedOffset }) },
        { key: 'deliverAt', value: '0' }
      ]
      const records = encodeBatch({ timestamp: now, records: [{ value, headers }] })
      return delivery.append(records, { origin: 'client', now }).errorCode
    },
    keepRetry(value: string, failedOffset: number, { afterMs = 0 } = {}) {
      const now = world.clock.now()
      const headers = [
        { key: 'queue.retry', value: JSON.stringify({ attempts: 1, failedOffset }) },
        { key: 'deliverAt', value: String(now + afterMs) },
        { key: JOB_ID_HEADER, value: 'a' },
        ...toCommandHeaders('keep-retry')
      ]
      const records = encodeBatch({ timestamp: now, records: [{ value, headers }] })
      return delivery.append(records, { origin: 'client', now }).errorCode
    },
    elect() {
      delivery.close()
      delivery = new PartitionDelivery(world, partition, options)
    },
    /** Asks for jobs, and returns the values of all that have been released so far. */
    async fetch(progress: WorkerProgress) {
      const end = delivery.releases?.ask(progress, 10)
      const batches = (await readBatches()).filter(({ isControl }) => !isControl)
      end?.()
      return batches.flatMap((batch) => decodeRecords(batch).map(({ value }) => String(value)))
    }
  }
}
type Bench = Awaited<ReturnType<typeof openQueue>>

/** Calls `action` between the next read of the log and the use of its result. */
function duringRead(t: TestContext, { log }: Bench, action: () => void): void {
  const read = log.read.bind(log)
  const mocked: typeof read = async (...parameters) => {
    const result = await read(...parameters)
    action()
    return result
  }
  t.mock.method(log, 'read', mocked, { times: 1 })
}

test('a new leader drops the retry of a finished record, unless an earlier release wrote it', async () => {
  const bench = await openQueue()
  const release = async (value: string) => {
    bench.send('keep', value)
    await bench.fetch(FINISHED)
    return (await bench.readBatches()).findLast(({ count, isControl }) => count > 0 && !isControl)?.baseOffset ?? -1
  }
  const [old, newer] = [await release('old'), await release('newer')]
  bench.elect()
  await bench.world.advance(100)

  assert.equal(bench.retry('late', old), NOT_ENOUGH_REPLICAS)
  bench.delivery().workers = { isLoaded: false, isFinished: () => false }
  assert.equal(bench.retry('late', old), NOT_ENOUGH_REPLICAS)
  assert.equal(bench.retry('current', newer), NONE)
  assert.deepEqual(await bench.fetch(FINISHED), ['old', 'newer', 'current'])

  bench.delivery().workers = { isLoaded: true, isFinished: () => true }
  assert.deepEqual([bench.retry('late', old), bench.retry('without an offset')], [NONE, NONE])
  assert.deepEqual((await bench.fetch(FINISHED)).slice(3), ['without an offset'])
})

/** Releases a job of the id, and returns the offset of its record. */
async function startJob(bench: Bench): Promise<number> {
  bench.delivery().workers = { isLoaded: true, isFinished: () => false }
  bench.send('keep', 'first')
  await bench.fetch(UNFINISHED)
  return bench.delivery().jobs?.running.get('a') ?? -1
}

test('a kept retry runs once, before the pending job and never beside it, under every leader', async () => {
  const bench = await openQueue()
  const failed = await startJob(bench)
  const onlyFailed = { ...FINISHED, isFinished: (offset: number) => offset === failed }
  bench.send('keep', 'replaced')
  for (const value of ['retry', 'duplicate']) assert.equal(bench.keepRetry(value, failed, { afterMs: 5000 }), NONE)
  bench.send('replace', 'next')
  assert.deepEqual(await bench.fetch(FINISHED), ['first'])

  bench.elect()
  assert.deepEqual(await bench.fetch(FINISHED), ['first'])
  const moving = bench.delivery().vacate(bench.log.logEndOffset, { timeoutMs: 1000 })
  assert.deepEqual([await bench.fetch(FINISHED), await moving], [['first'], NONE])

  await bench.world.advance(5000)
  assert.deepEqual(await bench.fetch(onlyFailed), ['first', 'retry'])
  bench.elect()
  assert.deepEqual(await bench.fetch(onlyFailed), ['first', 'retry'])
  assert.deepEqual(await bench.fetch(FINISHED), ['first', 'retry', 'next'])
})

test('the kept retries of records that ran without a release all run, one at a time', async () => {
  const bench = await openQueue()
  bench.delivery().workers = { isLoaded: true, isFinished: (offset) => offset === 1002 }
  for (const offset of [1000, 1001, 1002]) bench.keepRetry(`retry of ${offset}`, offset)
  bench.send('keep', 'job')
  assert.deepEqual(await bench.fetch(UNFINISHED), ['retry of 1000'])
  await bench.fetch(FINISHED)
  assert.deepEqual(await bench.fetch(FINISHED), ['retry of 1000', 'retry of 1001', 'job'])
})

test('a retry without a command header is kept, and precedes the jobs of retryFailed', async () => {
  const bench = await openQueue()
  const failed = await startJob(bench)
  bench.send('keep', 'pending')
  for (const value of ['January', 'February']) bench.send('keep-retry', value)
  bench.retry('retry', failed)
  bench.elect()
  for (let left = 4; left > 0; left--) await bench.fetch(FINISHED)
  assert.deepEqual(await bench.fetch(FINISHED), ['first', 'retry', 'January', 'February', 'pending'])
})

test('a cancellation removes the kept retries of its id, under every leader', async () => {
  const bench = await openQueue()
  bench.keepRetry('retry', await startJob(bench))
  bench.send('keep-retry', 'failed')
  bench.send('cancel', '')
  assert.deepEqual(await bench.fetch(FINISHED), ['first'])
  bench.elect()
  await bench.world.advance(100)
  bench.send('keep', 'next')
  assert.deepEqual(await bench.fetch(FINISHED), ['first', 'next'])
})

test('a new leader refuses commands until it knows the pending job', async (t) => {
  const bench = await openQueue()
  bench.send('keep', 'old')
  bench.elect()
  const codes = [bench.send('cancel', '')]
  duringRead(t, bench, () => codes.push(bench.send('replace', 'early')))
  await bench.world.advance(100)

  assert.deepEqual([...codes, bench.send('replace', 'new')], [NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS, NONE])
  assert.deepEqual(await bench.fetch(FINISHED), ['new'])
})

for (const source of ['the log', 'a list'] as const) {
  test(`a new leader finds the running job in ${source}, and releases the next one when it has finished`, async () => {
    const bench = await openQueue()
    const { world, log } = bench
    bench.send('keep', 'first')
    await bench.fetch(UNFINISHED)
    bench.send('keep', 'second')
    if (source === 'a list')
      await bench
        .delivery()
        .vacate(1, { timeoutMs: 0 })
        .then(() => world.advance(0))
    if (source === 'a list')
      assert.equal(decodeDelivery((await bench.readBatches()).at(-1) ?? assert.fail())[0].type, 'open')

    bench.elect()
    assert.deepEqual(await bench.fetch(UNFINISHED), ['first'])
    const released = bench.delivery().jobs?.running.get('a') ?? log.logEndOffset
    assert.equal((await bench.readBatches()).find(({ baseOffset }) => baseOffset === released)?.isControl, false)
    bench.elect()
    assert.deepEqual(await bench.fetch(FINISHED), ['first', 'second'])
  })
}

test('a new leader knows a running job although the log starts at its record', async () => {
  const bench = await openQueue()
  bench.send('keep', 'first')
  await bench.fetch(UNFINISHED)
  const offset = bench.delivery().jobs?.running.get('a') ?? assert.fail()
  const [errorCode] = await Promise.all([bench.delivery().vacate(offset, { timeoutMs: 50 }), bench.world.advance(100)])
  assert.deepEqual([errorCode, bench.log.advanceLogStartOffset(offset)], [NONE, true])

  bench.elect()
  await bench.world.advance(100)
  bench.send('keep', 'second')
  assert.deepEqual(await bench.fetch(UNFINISHED), ['first'])
})

const READERS = {
  release: (bench: Bench) => bench.fetch(FINISHED),
  move: (bench: Bench) =>
    Promise.all([bench.delivery().vacate(bench.log.logEndOffset, { timeoutMs: 50 }), bench.world.advance(100)])
}

for (const [name, read] of Object.entries(READERS)) {
  for (const [command, expected] of [
    ['cancel', []],
    ['replace', ['new']]
  ] as const) {
    test(`a ${name} skips a job that the command ${command} has removed during its read`, async (t) => {
      const bench = await openQueue()
      bench.send('keep', 'old')
      await bench.world.advance(100)
      const codes: number[] = []
      duringRead(t, bench, () => codes.push(bench.send(command, 'new')))
      await read(bench)

      bench.elect()
      assert.deepEqual([codes, await bench.fetch(FINISHED)], [[NONE], expected])
    })
  }
}

test('a schedule that is cancelled during its read adds no job', async (t) => {
  const bench = await openQueue()
  bench.send('every 1000', 'tick')
  await bench.world.advance(900)
  duringRead(t, bench, () => bench.send('cancel', ''))
  await bench.world.advance(2000)
  assert.deepEqual([await bench.fetch(FINISHED), [...(bench.delivery().held?.open.values() ?? [])]], [[], []])
})

test('a crash after any batch leaves exactly one pending job, or one running job', async () => {
  const bench = await openQueue()
  bench.send('keep', 'old')
  const startOffset = bench.log.logEndOffset
  bench.send('replace', 'new')
  bench.send('keep', 'dropped')
  await bench.fetch(FINISHED)

  for (const { nextOffset } of (await bench.readBatches()).filter((batch) => batch.nextOffset >= startOffset)) {
    const ids = { running: new Map<string, number>(), listOffset: -1 }
    const open = await readOpenGroups(bench.log, nextOffset, () => undefined, ids)
    assert.deepEqual([open.size + ids.running.size, ids.listOffset], [1, 0], `at ${nextOffset}`)
  }
})

test('a long list of ids is read in slices', async () => {
  const bench = await openQueue()
  const job = (offset: number) => ({ offset, dueMs: 1, originOffset: offset, producerId: -1, id: `job${offset}` })
  const groups = Array.from({ length: 20_000 }, (_, offset) => job(offset))
  const now = bench.world.clock.now()
  const list = encodeOpen({ baseOffset: 0, leaderEpoch: bench.partition.leaderEpoch, now }, groups, new Map())
  bench.partition.append(list, { origin: 'replication', now })
  await bench.world.advance(100)

  let pauses = 0
  const open = await readOpenGroups(bench.log, 1, () => void pauses++)
  assert.equal(open.size, groups.length)
  assert.ok(pauses >= groups.length / 5000, `${pauses} pauses`)
})

test('a new leader knows the commands that arrived while a long list of ids was encoded', async (t) => {
  const bench = await openQueue({ groupsMax: 5000 })
  const { world, log } = bench
  // More than the 4,096 ids that are encoded between two pauses.
  for (let index = 0; index < 4200; index++) bench.send('keep', 'old', { id: `job${index}` })
  await world.advance(100)

  const codes: number[] = []
  const pause = async () => {
    codes.push(bench.send('cancel', '', { id: 'job0' }), bench.send('replace', 'new', { id: 'job1' }))
    codes.push(bench.send('cancel', '', { id: 'job4199' }), bench.send('keep', 'new', { id: 'late' }))
  }
  t.mock.method(world.scheduler, 'slices', () => pause, { times: 1 })
  await log.runTask(async () => void log.roll(world.clock.now()))
  await world.advance(60_000)
  const listed = decodeDelivery((await bench.readBatches()).at(-1) ?? assert.fail())[0].type
  const before = [...(bench.delivery().held?.open.values() ?? [])]
  assert.deepEqual([codes, listed, before?.length], [[NONE, NONE, NONE, NONE], 'open', 4199])

  bench.elect()
  await world.advance(100)
  const toRow = ({ id, offset }: HeldGroup) => `${id} at ${offset}`
  assert.deepEqual([...(bench.delivery().held?.open.values() ?? [])].map(toRow), before?.map(toRow))
})

for (const isCommit of [true, false]) {
  test(`a job of a transaction swallows a later one only after a commit (${isCommit})`, async () => {
    const bench = await openQueue()
    const producer = { producerId: 5, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    const codes = [bench.send('keep', 'manual', producer), bench.send('keep', 'manual', producer)]
    assert.deepEqual(
      [...codes, bench.send('keep', 'later'), await bench.fetch(FINISHED)],
      [NONE, NONE, NOT_ENOUGH_REPLICAS, []]
    )

    const now = bench.world.clock.now()
    bench.partition.append(encodeEndMarker({ ...producer, coordinatorEpoch: 0, isCommit }, 0, now), {
      origin: 'coordinator',
      now
    })
    await bench.world.advance(100)
    assert.deepEqual(
      [bench.send('keep', 'later'), await bench.fetch(FINISHED)],
      [NONE, [isCommit ? 'manual' : 'later']]
    )
  })
}

test('a topic that is not a queue rejects a command, as an older leader does', async () => {
  const bench = await openQueue({ topic: 'events' })
  assert.deepEqual([bench.send('cancel', ''), bench.log.logEndOffset], [INVALID_RECORD, 0])
})

const HOUR_MS = 3_600_000

/** Returns a function that sets the error of the wall clock. */
function mockClock(t: TestContext, { world }: Bench): (errorMs: number) => void {
  const { now } = world.clock
  let offsetMs = 0
  t.mock.method(world.clock, 'now', () => now() + offsetMs)
  return (errorMs) => {
    offsetMs = errorMs
  }
}

test('a schedule writes nothing while its job is pending, and no leader runs the skipped times', async () => {
  const bench = await openQueue()
  const { world, log } = bench
  bench.send('every 10000', 'tick')
  await world.advance(11_000)
  const { logEndOffset } = log
  await world.advance(50_000)
  assert.equal(log.logEndOffset, logEndOffset)
  assert.equal(bench.delivery().jobs?.find('a').schedule?.dueMs, world.clock.now() + 9000)

  assert.deepEqual(await bench.fetch(FINISHED), ['tick'])
  bench.elect()
  assert.deepEqual(await bench.fetch(FINISHED), ['tick'])
  await world.advance(9000)
  assert.deepEqual(await bench.fetch(FINISHED), ['tick', 'tick'])
})

for (const leader of ['the same leader', 'a new leader'] as const) {
  test(`a corrected clock does not suspend schedules, under ${leader}`, async (t) => {
    const bench = await openQueue()
    const { world } = bench
    const setError = mockClock(t, bench)
    setError(2 * HOUR_MS)
    bench.send('every 10000', 'interval')
    bench.send('cron UTC * * * * *', 'cron', { id: 'b' })
    bench.send('keep', 'not an occurrence', { id: 'c' })
    bench.send('every 10000', 'blocked', { id: 'c' })
    await world.advance(30_000)

    setError(0)
    if (leader === 'a new leader') bench.elect()
    await world.advance(95_000)
    assert.deepEqual((await bench.fetch(FINISHED)).sort(), ['cron', 'interval'])
    await world.advance(60_000)
    assert.equal((await bench.fetch(FINISHED)).length, 4)
    assert.ok(world.lines.some(({ level }) => level === 'WARN'))
  })
}

test('a leader whose clock is slightly behind does not repeat the last occurrence', async (t) => {
  const bench = await openQueue()
  const setError = mockClock(t, bench)
  bench.send('cron UTC * * * * *', 'tick')
  await bench.world.advance(61_000)
  assert.deepEqual(await bench.fetch(FINISHED), ['tick'])

  setError(-5000)
  bench.elect()
  await bench.world.advance(30_000)
  assert.deepEqual(await bench.fetch(FINISHED), ['tick'])
})

test('a job stays pending if the queue is paused while it is read', async (t) => {
  const bench = await openQueue()
  const progress = { ...FINISHED, allowance: 1 }
  bench.send('keep', 'first')
  duringRead(t, bench, () => {
    progress.allowance = 0
  })
  assert.deepEqual(await bench.fetch(progress), [])
})

test('a due job stays pending while it could not overtake the backlog', async () => {
  const bench = await openQueue()
  const isPending = async (progress: WorkerProgress) => {
    bench.delivery().releases?.onAcquired(progress, 1)
    const end = bench.delivery().releases?.askInTurn(progress, { count: 10, isWorker: true, hasWaited: false })
    await bench.world.advance(100)
    end?.()
    return ['a', 'b'].map((id) => bench.delivery().jobs?.find(id).job !== undefined)
  }
  bench.send('keep', 'first')
  bench.send('keep', 'second', { id: 'b' })
  assert.deepEqual(await isPending({ ...FINISHED, gapCount: 1000 }), [true, true])
  assert.deepEqual(await isPending(FINISHED), [false, false])
})

test('a job with a priority overtakes a backlog up to a higher number of gaps', async () => {
  const bench = await openQueue()
  const now = bench.world.clock.now()
  const headers = [
    { key: JOB_PRIORITY_HEADER, value: '1' },
    { key: JOB_ID_HEADER, value: 'a' },
    ...toCommandHeaders('keep')
  ]
  bench
    .delivery()
    .append(encodeBatch({ timestamp: now, records: [{ value: 'a', headers }] }), { origin: 'client', now })

  for (const gapCount of [10_000, 9999]) {
    const fetch = { count: 10, isWorker: true, hasWaited: false }
    const end = bench.delivery().releases?.askInTurn({ ...FINISHED, gapCount }, fetch)
    await bench.world.advance(100)
    end?.()
    assert.equal(bench.delivery().jobs?.find('a').job !== undefined, gapCount === 10_000)
  }
})

test('kept retries are stored with their fields, and keep their order under every leader', async () => {
  const bench = await openQueue()
  const readLabels = async () => {
    const records = (await bench.readBatches()).flatMap((batch) => (batch.isControl ? decodeRecords(batch) : []))
    return records.flatMap(({ headers }) => headers.map(({ key, value }) => `${key}=${value}`))
  }
  bench.delivery().workers = { isLoaded: true, isFinished: () => false }
  bench.keepRetry('earlier', 7)
  bench.send('keep', 'pending')
  bench.keepRetry('same record', 7)
  bench.keepRetry('later', 8)
  assert.deepEqual(await readLabels(), [
    ...['retryOf=a', 'failedOffset=7'],
    ...['id=a', 'retryOf=a', 'failedOffset=7', 'retryOf=a', 'failedOffset=8']
  ])

  const runs = ['earlier', 'later', 'pending']
  for (const count of [1, 2, 3]) {
    await bench.fetch(count === 1 ? UNFINISHED : FINISHED)
    bench.elect()
    assert.deepEqual(await bench.fetch(UNFINISHED), runs.slice(0, count))
  }
  assert.deepEqual((await readLabels()).slice(7, 10), ['id=', 'retryOf=a', 'failedOffset=7'])
})

test('a last job waits for a part that arrives while it is being read', async (t) => {
  const bench = await openQueue()
  const add = (token: string) =>
    bench.send('keep batch call', token, { id: formatJobName({ batch: 'doc', isLast: token === 'last', token }) })
  add('last')
  await bench.world.advance(100)

  duringRead(t, bench, () => add('part'))
  assert.deepEqual(await bench.fetch(UNFINISHED), ['part'])
  assert.deepEqual(await bench.fetch(FINISHED), ['part', 'last'])
})

for (const scope of [{ group: 'acme' }, { group: 'acme', batch: 'doc' }]) {
  test(`a large cancellation of ${Object.values(scope)} ends in later turns, and spares only newer jobs`, async () => {
    const bench = await openQueue({ groupsMax: 100_000 })
    const name = (id: string) => formatJobName({ group: 'acme', batch: 'doc', id })
    const toRecord = (command: string, id: string, value: string, priority = 0) => ({
      value,
      headers: [
        { key: JOB_PRIORITY_HEADER, value: String(priority) },
        { key: JOB_ID_HEADER, value: id },
        ...toCommandHeaders(command)
      ]
    })
    const append = (records: ReturnType<typeof toRecord>[]) => {
      const now = bench.world.clock.now()
      const batch = encodeBatch({ timestamp: now, records })
      assert.equal(bench.delivery().append(batch, { origin: 'client', now }).errorCode, NONE)
    }
    for (let call = 0; call < 5; call++) {
      const ids = Array.from({ length: DISCARDED_AT_ONCE / 4 }, (_, at) => name(`${call}-${at}`))
      append(ids.map((id) => toRecord('keep', id, 'cancelled')))
    }
    bench.send('keep', 'other', { id: formatJobName({ group: 'other', id: 'a' }) })
    await bench.world.advance(100)

    const cancelAll = toRecord('cancel-all', formatJobName({ ...scope, token: '' }), '')
    append([
      toRecord('keep', name('4-1'), 'raises', 5),
      toRecord('replace', name('4-2'), 'cancelled'),
      cancelAll,
      cancelAll,
      toRecord('cancel', name('4-3'), ''),
      toRecord('keep', name('4-4'), 'newer')
    ])
    assert.equal(bench.delivery().held, undefined)
    assert.equal(bench.send('keep', 'refused'), NOT_ENOUGH_REPLICAS)
    assert.equal(bench.log.retainedFrom?.(), 0)

    await bench.world.advance(100)
    assert.equal(bench.delivery().held?.open.size, 2)
    assert.equal(bench.delivery().held?.index.count({}, Infinity).due, 2)
    assert.deepEqual((await bench.fetch(FINISHED)).sort(), ['newer', 'other'])
    bench.elect()
    assert.deepEqual((await bench.fetch(FINISHED)).sort(), ['newer', 'other'])
  })
}
