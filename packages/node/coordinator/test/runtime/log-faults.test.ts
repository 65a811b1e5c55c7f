// A runtime whose log refuses, delays or commits at awkward moments.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeControlRecords, ErrorCode, encodeBatch, iterateBatches } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { CoordinatorReadResult, RuntimeConfig } from '../../src/index.ts'
import { DeadlineTimers } from '../../src/runtime/deadline-timers.ts'
import { createCounterRuntime, failed } from '../support/counter-shard.ts'
import { MemoryLog } from '../support/memory-log.ts'

const REFUSED = ErrorCode.NOT_ENOUGH_REPLICAS
const marker = { producerId: 5, producerEpoch: 3, coordinatorEpoch: 4, isCommit: true }

function prepare(config: Partial<RuntimeConfig> = {}) {
  const world = new VirtualWorld()
  const log = new MemoryLog(world)
  const runtime = createCounterRuntime(world, log, config)
  const responses: string[] = []
  const write = (names: Iterable<string>, isSplittable = false): void => {
    const records = Array.from(names, (name) => ({ name, value: 1 }))
    void Promise.resolve(runtime.write('set', 0, () => ({ records, response: 'done', isSplittable }), failed)).then(
      (response) => responses.push(response)
    )
  }
  const committed = () => runtime.read(0, (shard, offset) => Object.keys(shard.snapshot(offset)).join(''), failed)
  runtime.load(0, 0)
  return { world, log, runtime, responses, write, committed }
}

test('transactional records share their batch with no others, and a marker does not follow a refused batch', async () => {
  const { world, log, runtime, write, committed } = prepare()
  write('a')
  void runtime.writeTransactional('set', 0, marker, (shard) => shard.set(['b', 1]), failed)
  write('c')
  await world.settle()
  write('d')
  log.failures.push(REFUSED)
  assert.equal(runtime.completeTransaction(0, marker), REFUSED)
  assert.deepEqual(
    iterateBatches(log.bytes()).map(({ producerId }) => producerId),
    [-1, 5, -1]
  )
  assert.equal(committed(), 'ac')
})

test('a split write stops at its first refused batch, and is whole at the next attempt', async () => {
  const { world, log, responses, write, committed } = prepare()
  const names = [...'abc'].map((name) => name.repeat(150))
  log.maxBytes = 300
  log.failures.push(ErrorCode.NONE, REFUSED)
  for (const expected of [names[0], names.join('')]) {
    write(names, true)
    assert.equal(await world.settle().then(committed), expected)
  }
  assert.deepEqual(responses, [failed(REFUSED), 'done'])
})

test('a record that fits only when compressed is written', async () => {
  const { world, log, responses, write } = prepare({ compression: 'gzip' })
  log.maxBytes = 300
  write(['a'.repeat(10_000)])
  await world.settle()
  assert.deepEqual(responses, ['done'])
})

test('a write that the log commits during its append is visible with its response', async (t) => {
  const { world, log, runtime, responses, write, committed } = prepare()
  const append = log.append.bind(log)
  t.mock.method(log, 'append', (...given: Parameters<typeof append>) => [append(...given), log.commit()][0])
  for (const name of 'ab') await Promise.resolve(write(name)).then(() => world.settle())
  assert.deepEqual(
    [responses, committed(), runtime.shards()[0].environment.registry.epochs()],
    [['done', 'done'], 'ab', [2]]
  )
})

test('each waiting write times out at its own time, and a partial commit shows only its part', async () => {
  const { world, log, runtime, responses, write, committed } = prepare()
  log.isAutoCommitting = false
  const counts = []
  for (const name of 'abcd')
    counts.push(
      await Promise.resolve(write(name))
        .then(() => world.advance(2000))
        .then(() => responses.length)
    )
  log.commit(0, 1)
  await world.settle()
  assert.deepEqual([counts, responses.length, runtime.metrics.writeTimeouts, committed()], [[0, 0, 1, 2], 2, 2, 'a'])
})

test('a load waits until all its records are committed, and does not resume after a resignation', async () => {
  const { world, log, runtime, write, committed } = prepare({ appendLingerMs: 0 })
  log.isAutoCommitting = false
  for (const name of 'ab') write(name)
  runtime.unload(0)
  runtime.load(0, 1)
  await world.advance(0)
  log.commit(0, 1)
  assert.equal(committed(), failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
  runtime.unload(0)
  assert.equal(log.partition(0).listeners.size, 0)
})

test('a resignation ends a load during its read, between its slices and before its retry', async (t) => {
  for (const moment of ['read', 'slices', 'retry']) {
    const { world, log, runtime } = prepare()
    runtime.unload(0)
    for (const baseOffset of [5, 6])
      log.put(0, encodeBatch({ baseOffset, timestamp: 1, records: [{ key: Buffer.from('a'), value: null }] }))
    const first = log.read(0, 5, 1)
    const { promise, resolve, reject } = Promise.withResolvers<CoordinatorReadResult>()
    const { mock } = t.mock.method(log, 'read', () => promise)
    runtime.load(0, 1)
    if (moment === 'retry') reject(new Error('planned'))
    else resolve(first)
    if (moment !== 'read') await world.settle()
    runtime.unload(0)
    await world.advance(0)
    assert.deepEqual(
      mock.calls.map((call) => call.arguments[1]),
      [5],
      moment
    )
    assert.equal(world.pendingTimers, 0, moment)
  }
})

test('an unloaded shard leaves no lingering batch, and starts no task or timer', async () => {
  const { world, log, runtime, write } = prepare({ appendLingerMs: 50 })
  const [shard] = runtime.shards()
  const { timers, tasks } = shard.environment
  const late = () => ({ records: [{ name: 'late', value: 1 }], response: undefined })
  for (const name of 'ab') write(name)
  runtime.unload(0)
  timers.schedule('timer', 1, late)
  tasks.start('task', async () => {}, late)
  await world.settle()
  assert.equal(world.pendingTimers, 0)
  assert.equal(log.appends, 0)
  assert.equal(timers.has('timer'), false)
  assert.deepEqual(shard.snapshot(), {})
})

test('a postponed timer has its new time and payload, and outlasts the removal of many cancelled ones', () => {
  const timers = new DeadlineTimers<string>()
  timers.schedule('kept', 10, 'old')
  timers.schedule('kept', 20, 'new')
  for (let index = 0; index < 200; index++) {
    timers.schedule('other', 15, 'cancelled')
    timers.cancel('other')
  }
  assert.deepEqual(
    [19, 20, 99].map((now) => timers.takeDue(now)),
    [undefined, 'new', undefined]
  )
})

test('a partition is loaded again after doubling delays, and then writes in its newest epoch', async () => {
  const { world, log, runtime, write, committed } = prepare({ appendLingerMs: 0 })
  write('a')
  await world.settle()
  for (const epoch of [5, 3]) runtime.load(0, epoch)
  log.readFailures.push(REFUSED, REFUSED)
  log.loseUncommitted()
  assert.deepEqual(
    [await world.advance(2999).then(committed), await world.advance(1).then(committed)],
    [failed(ErrorCode.NOT_COORDINATOR), 'a']
  )
  runtime.unload(0, 4)
  write('b')
  assert.deepEqual(log.epochs, [0, 5])
})

test('the log gets the epochs by which it fences an old producer and an old coordinator', () => {
  const { log, runtime } = prepare()
  void runtime.writeTransactional('set', 0, marker, (shard) => shard.set(['a', 1]), failed)
  void runtime.completeTransaction(0, marker)
  const [data, end] = iterateBatches(log.bytes())
  assert.equal(data.producerEpoch, 3)
  assert.equal(end.producerEpoch, 3)
  assertFields(decodeControlRecords(end)[0].record, { type: 'COMMIT', value: { coordinatorEpoch: 4 } })
})

test('a refused marker keeps the writes that wait for their commit', async () => {
  const { world, log, runtime, write, committed } = prepare({ appendLingerMs: 0 })
  log.isAutoCommitting = false
  write('a')
  log.failures.push(REFUSED)
  assert.equal(runtime.completeTransaction(0, marker), REFUSED)
  write('b')
  log.commit()
  assert.equal(await world.settle().then(committed), 'ab')
})

test('a late election does not lower the epoch of a partition whose load has failed', async () => {
  const { world, log, runtime, write } = prepare({ appendLingerMs: 0 })
  write('a')
  runtime.unload(0)
  log.readFailures.push(REFUSED)
  for (const epoch of [5, 3]) runtime.load(0, epoch)
  await world.advance(0).then(() => write('b'))
  assert.deepEqual(log.epochs, [0, 5])
})
