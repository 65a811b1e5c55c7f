import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { Deliveries } from '../src/deliveries.ts'
import { HeldPartitions } from '../src/held-partitions.ts'
import { listWarnings, parseRoutes } from '../src/index.ts'
import { Poller } from '../src/poller.ts'
import { retryStartup, Schedule } from '../src/schedule.ts'
import { TaskRestarts } from '../src/task-restarts.ts'
import { Topics } from '../src/topics.ts'
import { createPair, failure, outcomes, topics, world } from './pairs.ts'

test('a partition that delivers nothing between two checks is reported once, even while others deliver', () => {
  const record = (topic: string, offset: number) => ({
    value: null,
    partition: { topic, partition: 0 },
    offset: { offset }
  })
  const deliveries = new Deliveries()
  deliveries.onSent([record('stuck', 0), record('slow', 0), record('slow', 1), record('done', 0)])
  deliveries.onDelivered(record('done', 0))
  assert.deepEqual(deliveries.takeStalled(), [])
  deliveries.onDelivered(record('slow', 0))
  assert.deepEqual([deliveries.takeStalled(), deliveries.takeStalled()], [['stuck'], ['slow']])
})

test('a task that keeps failing is given up, and one that fails seldom is not', () => {
  const restarts = new TaskRestarts()
  const steps = Array.from({ length: 20 }, (_, second) => `${second} ${restarts.onFailed('often', second * 1000)}`)
  assert.deepEqual(
    steps.filter((step) => !step.endsWith('wait')),
    ['1 restart', '6 restart', '17 restart', '19 give up']
  )
  for (let hour = 0; hour < 9; hour++)
    assert.deepEqual(
      [0, 1000].map((ms) => restarts.onFailed('seldom', hour * 3_600_000 + ms)),
      ['wait', 'restart']
    )
})

test('a failed search is repeated soon, and a successful one after its interval', async () => {
  let nowMs = 0
  const clock = { now: () => nowMs, monotonicMs: () => nowMs }
  const schedule = new Schedule({ ...world, clock }, { settings: {}, log: () => undefined })
  const runs: number[] = []
  for (; nowMs < 700_000; nowMs += 1000)
    await schedule.runIfDue('refresh.topics', async () => {
      if (runs.push(nowMs) === 1) throw failure('DENIED', false)
    })
  assert.deepEqual(runs, [0, 5000, 605_000])
})

test('settings without effect are reported by name', () => {
  const used = {
    clusters: 'a,b',
    'a.bootstrap.servers': 'localhost:1',
    'b.bootstrap.servers': 'localhost:2',
    'a->b.enabled': 'true',
    'a->b.producer.override.linger.ms': '5',
    'a.consumer.auto.offset.reset': 'latest',
    'b.exactly.once.source.support': 'enabled',
    'sync.group.offsets.interval.seconds': '5'
  }
  const unused = {
    'a->b.topic': 'x',
    'a->c.enabled': 'true',
    'a.topics': 'x',
    'b.producer.lingr.ms': '1',
    'b.group.id': 'g'
  }
  const properties = { ...used, ...unused }
  assert.deepEqual(
    listWarnings(parseRoutes(properties), properties).map((line) => line.split(' ')[0]),
    Object.keys(unused)
  )
})

test('a start that fails permanently is not repeated', async () => {
  const denied = failure('TOPIC_AUTHORIZATION_FAILED', false)
  const context = { signal: new AbortController().signal, log: (message: string) => assert.fail(message) }
  await assert.rejects(
    retryStartup(world, context, () => Promise.reject(denied)),
    denied
  )
})

test('a refused partition waits, is reported once, and continues from its first refused record with an increasing backoff', () => {
  let nowMs = 0
  const calls: string[] = []
  const consumer = {
    pause: () => calls.push('pause'),
    resume: () => calls.push('resume'),
    seek: (_: unknown, offset: number) => calls.push(`seek ${offset}`)
  }
  const held = new HeldPartitions({ clock: { monotonicMs: () => nowMs, now: () => nowMs } }, consumer)
  const record = (offset: number, topic = 'a') => ({
    value: null,
    partition: { topic, partition: 0 },
    offset: { offset }
  })
  const refuse = (offset: number) =>
    held.onRefused({ record: record(offset), error: new Error('large'), resume: () => calls.push('send') })
  const update = () =>
    [...held.update(new Set(['a-0'])).map(([, { offset }]) => `report ${offset}`), ...calls.splice(0)].join()
  const admit = (first: number) => held.admit([0, 1, 2].map((at) => record(first + at))).flat().length
  for (const offset of [6, 8, 5]) refuse(offset)
  held.onDelivered(record(4))
  assert.deepEqual([update(), update()], ['report 5,pause', 'pause'])
  assert.deepEqual(held.admit([record(9), record(0, 'b')]).flat(), [record(0, 'b')])
  nowMs += 2000
  for (const [first, count] of [
    [5, 1],
    [6, 2],
    [8, 1]
  ]) {
    assert.deepEqual([update(), admit(first), update()], [`pause,send,seek ${first},resume`, count, 'pause'])
    held.onDelivered(record(first + count - 1))
  }
  assert.deepEqual([update(), admit(9), update()], ['pause,send,seek 9,resume', 3, ''])
  refuse(9)
  held.forget({ topic: 'a', partition: 0 })
  assert.equal(update(), 'send,resume')
  assert.equal(admit(0), 3)
})

test('startup is repeated after a temporary error, polls that keep failing pause, and a bug ends scheduled work', async (t) => {
  const schedule = t.mock.fn((_: number, run: () => void) => world.timers.schedule(0, run))
  const quick = { ...world, timers: { ...world.timers, schedule } }
  const context = { signal: t.signal, log() {}, settings: {}, timeoutMs: 0 }
  const away = () => Promise.reject(failure('AWAY', true))
  const start = t.mock.fn(async () => {}, away, { times: 1 })
  await retryStartup(quick, context, start)
  const poller = new Poller(quick, { poll: away }, context.log)
  for (const _ of [1, 2]) await poller.poll(context)
  assert.equal(start.mock.callCount(), 2)
  assert.deepEqual(
    schedule.mock.calls.map((call) => call.arguments[0]),
    [5000, 50]
  )
  await assert.rejects(
    new Schedule(quick, context).runIfDue('refresh.topics', () => assert.fail('bug')),
    /bug/
  )
})

test('only the partitions that a copy has are copied, and an outage does not cost a copy its settings', async () => {
  for (const [code, count] of [
    ['INVALID_PARTITIONS', 3],
    ['AWAY', 1]
  ] as const) {
    const target = {
      listTopics: topics('west.a'),
      describeTopics: () => outcomes({ 'west.a': { partitions: [{}] } }),
      createPartitions: () => outcomes({}, { 'west.a': failure(code, true) })
    }
    const copies = new Topics(createPair({}, {}, target), () => {})
    assert.deepEqual((await copies.createRemoteTopics(new Map([['a', 3]]))).get('a'), count)
    assert.equal(copies.isIncomplete, count < 3)
  }
  for (const codes of [
    ['INVALID_CONFIG', 'AWAY'],
    ['INVALID_CONFIG', '', 'AWAY']
  ]) {
    const source = {
      describeConfigs: () => outcomes({ a: { name: 'a', entries: [{ name: 'retention.ms', value: '-1' }] } })
    }
    const createTopics = () => {
      const code = codes.shift()
      return outcomes({}, code ? { 'west.a': failure(code, code === 'AWAY') } : {})
    }
    const copies = new Topics(createPair({}, source, { listTopics: topics(), createTopics }), () => {})
    assert.equal((await copies.createRemoteTopics(new Map([['a', 1]]))).size, 0)
    assert.equal(copies.isIncomplete, true)
  }
})

test('only a second failed poll in a row is followed by a pause, and each error has its own warning', async (t) => {
  const calls = new FakeCalls()
  const poller = new Poller(calls.world, { poll: calls.method('poll') }, () => calls.note('warning'))
  const paused: boolean[] = []
  for (const code of ['A', 'B', '', 'A']) {
    const startMs = calls.nowMs
    if (code !== '') calls.fail('poll', failure(code, false))
    await calls.complete(poller.poll({ timeoutMs: 0, signal: t.signal }))
    paused.push(calls.nowMs - startMs >= 50)
  }
  assert.deepEqual(paused, [false, true, false, false])
  assert.equal(calls.count('warning'), 2)
})

test('a try follows the last delivery of the one before, and passes an offset that compaction has removed', () => {
  let nowMs = 0
  const seeks: number[] = []
  const consumer = { pause() {}, resume() {}, seek: (_: unknown, offset: number) => seeks.push(offset) }
  const held = new HeldPartitions({ clock: { monotonicMs: () => nowMs, now: () => nowMs } }, consumer)
  const record = (offset: number) => ({ value: null, partition: { topic: 'a', partition: 0 }, offset: { offset } })
  const refuse = (offset: number, error?: Error) => held.onRefused({ record: record(offset), error, resume() {} })
  const attempt = (...offsets: number[]) => ({
    reported: held.update(new Set(['a-0'])).map(([, { offset }]) => offset),
    sent: held
      .admit(offsets.map(record))
      .flat()
      .map(({ offset }) => offset.offset)
  })
  refuse(1)
  refuse(3, new Error('large'))
  refuse(4)
  assert.deepEqual(held.update(new Set()), [])
  assert.deepEqual(attempt(1), { reported: [3], sent: [] })
  nowMs += 2000
  assert.deepEqual(attempt(1, 2).sent, [1])
  held.onDelivered(record(1))
  assert.deepEqual(attempt(2, 3).sent, [2, 3])
  held.onDelivered(record(2))
  assert.deepEqual(attempt(4).sent, [])
  refuse(3)
  assert.deepEqual(attempt(7, 8).sent, [7])
  nowMs += 30_000
  assert.deepEqual(attempt(8, 9).sent, [8, 9])
  assert.deepEqual(seeks, [1, 2, 3, 8])
})

test('a task that never runs for a minute is given up, however long its tries take together', () => {
  const restarts = new TaskRestarts()
  const decisions = [0, 50_000, 100_000, 150_000].map((nowMs) => {
    restarts.onFailed('t', nowMs)
    return restarts.onFailed('t', nowMs + 10_000)
  })
  assert.deepEqual(decisions, ['restart', 'restart', 'restart', 'give up'])
})

test('each try after a refusal has one record', () => {
  let nowMs = 0
  const held = new HeldPartitions(
    { clock: { monotonicMs: () => nowMs, now: () => nowMs } },
    { pause() {}, resume() {}, seek() {} }
  )
  const records = [0, 1, 2].map((offset) => ({
    value: null,
    partition: { topic: 'a', partition: 0 },
    offset: { offset }
  }))
  for (const refused of [records, records.slice(0, 1)]) {
    for (const record of refused) held.onRefused({ record, error: new Error('large'), resume() {} })
    nowMs += 2000
    held.update(new Set(['a-0']))
    assert.deepEqual(held.admit(records), [[records[0]]])
  }
})
