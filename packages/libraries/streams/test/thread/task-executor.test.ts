// The turns of two tasks of a thread. Each piece of their work takes 2 ms.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TopicPartition } from '@odradek/client'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { partial } from '@odradek/testkit/partial'
import { SlicedTurnBudget } from '@odradek/world'
import { TaskExecutor } from '../../src/thread/task-executor.ts'
import { TimeSlices } from '../../src/thread/time-slices.ts'

const FRESH_MS = 100

function create(idleMs = 0) {
  const calls = new FakeCalls()
  let workedMs = 0
  const nowMs = () => calls.nowMs + workedMs
  const work = (name: string): true => {
    workedMs += 2
    calls.note(name)
    return true
  }
  const sensor = { record() {} }
  const metrics = { tick: nowMs, process: sensor, processRecords: sensor }
  const partitions = ['x', 'y'].map((topic) => ({ topic, partition: 0 }))
  const tasks = ['a', 'b'].map((name) => ({
    records: 0,
    expired: 0,
    isBusy: false,
    agenda: { isReady: false },
    queues: { isComplete: true, empty: () => partitions },
    get canProcess() {
      return this.records > 0
    },
    process() {
      return this.records-- > 0 && work(name)
    },
    removeExpired() {
      return this.expired-- > 0 && work(name)
    },
    punctuateWallClock: () => [1, 2, 3].map(() => work(name)),
    reachFutureTimes() {},
    followWallClock: (agoMs: () => number) => calls.note('follow', agoMs())
  }))
  const slots = tasks.map((task) => ({ task, partitions, metrics }))
  /** By `topic isolation` and `topic upstream`. */
  const agesMs: Record<string, number> = {}
  const collector = { isFull: false, wantsCommit: false, drain: calls.method('drain') }
  const [clock, timers] = [{ monotonicMs: nowMs }, calls.world.timers]
  const slices = new TimeSlices(partial({ clock, timers, turnBudget: new SlicedTurnBudget(clock, timers) }))
  const executor = new TaskExecutor(
    partial({
      settings: { 'max.task.idle.ms': idleMs },
      tasks: { running: () => slots },
      global: { isRebuilding: false },
      collector,
      slices,
      metrics,
      freshMs: () => FRESH_MS,
      consumer: {
        caughtUpAgoMs: ({ topic }: TopicPartition, isolation = 'own') => agesMs[`${topic} ${isolation}`] ?? 0
      },
      upstream: { caughtUpAgoMs: (topic: string) => agesMs[`${topic} upstream`] ?? 0 }
    })
  )
  const process = (takesRecords = true) => calls.complete(executor.process({ takesRecords }))
  return { calls, tasks, agesMs, collector, slices, executor, process, turns: () => calls.trace(/^[ab]$/).join('') }
}

test('a task that uses up its slices does not starve the other, and a commit takes no new records', async () => {
  const { tasks, executor, process, turns, slices } = create()
  tasks[0].records = 7
  assert.equal(executor.hasWork, true)
  await process(false)
  assert.equal(turns(), '')
  tasks[1].records = 3
  for (const _ of [1, 2, 3, 4]) await process()
  assert.equal(turns(), 'aaabbbaaaa')
  assert.equal(executor.hasWork, false)
  assert.equal(slices.longestBlockMs, 6)
})

test('expired entries are removed a slice at a time, without a wait in between, and not while records wait', async () => {
  const { calls, tasks, executor, slices, turns } = create()
  Object.assign(tasks[0], { expired: 4 })
  Object.assign(tasks[1], { expired: 1 })
  const step = async () => {
    await calls.complete(slices.yield())
    assert.equal(slices.isSliceOver(), false)
    executor.removeExpired()
    return [turns(), executor.hasWork]
  }
  assert.deepEqual(
    [await step(), await step()],
    [
      ['aaa', true],
      ['aaaab', false]
    ]
  )
  Object.assign(tasks[0], { expired: 1, records: 1 })
  Object.assign(tasks[1], { expired: 1 })
  assert.equal((await step())[0], 'aaaabb')
})

for (const reason of ['is full', 'has results of a busy task'])
  test(`a slice ends with the failure of a collector that ${reason}`, async () => {
    const { calls, tasks, collector, process } = create()
    collector.isFull = reason === 'is full'
    tasks[1].isBusy = !collector.isFull
    calls.fail('drain')
    await assert.rejects(process(), /drain fails/)
  })

test('a thread returns to its other duties while a task waits for a call', async () => {
  const { calls, tasks, process } = create()
  tasks[0].isBusy = true
  const beginMs = calls.nowMs
  await process()
  assert.ok(calls.nowMs - beginMs < 20)
})

test('timers get a turn between slow punctuations', async () => {
  const { calls, executor } = create()
  calls.world.timers.defer(() => calls.note('timer'))
  await calls.complete(executor.punctuate())
  assert.deepEqual(calls.trace(/follow|timer/), ['follow', 'timer', 'follow'])
})

for (const [ages, expected] of [
  [{ 'x read_uncommitted': 20, 'y read_uncommitted': FRESH_MS }, FRESH_MS],
  [{ 'y read_uncommitted': FRESH_MS + 1 }, Number.POSITIVE_INFINITY],
  [{ 'x read_uncommitted': 20, 'y upstream': 500 }, 500]
] as const)
  test(`the idle clock stays ${expected} ms behind with the ages ${JSON.stringify(ages)}`, async () => {
    const { calls, executor, agesMs, process } = create()
    Object.assign(agesMs, ages)
    await process()
    await calls.complete(executor.punctuate())
    assert.deepEqual(calls.args('follow'), [expected, expected])
  })

for (const [idleMs, ageMs, expected] of [
  [0, FRESH_MS, 'a'],
  [0, FRESH_MS + 1, ''],
  [-1, FRESH_MS + 1, 'a']
] as const)
  test(`with max.task.idle.ms=${idleMs} a record ${expected ? 'passes' : 'waits for'} a partition that was empty ${ageMs} ms ago`, async () => {
    const { tasks, agesMs, process, turns } = create(idleMs)
    tasks[0].records = 1
    tasks[0].queues.isComplete = false
    agesMs['y own'] = ageMs
    await process()
    assert.equal(turns(), expected)
  })

test('after a rebalance, a record waits for a new fetch of an empty partition', async () => {
  const { tasks, agesMs, executor, process, turns } = create()
  tasks[0].records = 1
  tasks[0].queues.isComplete = false
  agesMs['y own'] = FRESH_MS / 2
  executor.onRebalanced()
  await process()
  assert.equal(turns(), '')
  agesMs['y own'] = 0
  await process()
  assert.equal(turns(), 'a')
})

test('a sleep that is woken leaves no timer, and still gives timers a turn', async () => {
  const { calls, slices } = create()
  const slept = slices.sleep(1000)
  calls.world.timers.defer(() => calls.note('timer'))
  slices.wake()
  await calls.complete(slept)
  assert.deepEqual(calls.trace(), ['timer', 'done'])
  assert.equal(calls.world.pendingTimers, 0)
  assert.equal(calls.nowMs < 1000, true)
})
