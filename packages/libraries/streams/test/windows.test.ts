// Windows whose inputs have different times, and windows that the clock closes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import type { KStream } from '../src/dsl/k-stream.ts'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { JoinWindows, SessionWindows, SlidingWindows, TimeWindows } from '../src/dsl/windows.ts'
import { TopologyTestDriver } from '../src/testing/topology-test-driver.ts'
import { TaskRun } from './task-run.ts'

const text = { key: string(), value: string() }
const add = (a: string | null, b: string | null): string => `${a}+${b}`

for (const [aheadMs, expected] of [
  [11_000, '+view+order'],
  [500_000, '+view']
] as const)
  test(`a cogroup with one function does not start a window anew when a stream is ${aheadMs} ms ahead`, () => {
    const builder = new StreamsBuilder()
    const append = (_: string, value: string, all: string): string => add(all, value)
    const [views, orders] = ['view', 'order'].map((name) => builder.stream(name, text).groupByKey())
    views
      .cogroup(append)
      .cogroup(orders, append)
      .windowedBy(new TimeWindows(10_000, { graceMs: 0 }))
      .aggregate(() => '', text)
      .toStream(({ key }) => key)
      .to('out', text)
    using driver = new TopologyTestDriver(builder.build())
    driver.createInputTopic('view').pipeInput('ann', 'view', 1000)
    for (const timestamp of [aheadMs, aheadMs + 10_000])
      driver.createInputTopic('view').pipeInput('bob', 'view', timestamp)
    driver.createInputTopic('order').pipeInput('ann', 'order', 9000)
    assert.equal(driver.createOutputTopic('out', text).readKeyValuesToMap().get('ann'), expected)
  })

test('the final result of a window finds its partner, whose window has just expired', () => {
  const builder = new StreamsBuilder()
  const reduced = (name: string) =>
    builder
      .stream(name, text)
      .groupByKey()
      .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
      .reduce(add)
  reduced('a')
    .suppress({ untilWindowCloses: true })
    .join(reduced('b'), add)
    .toStream(({ key }) => key)
    .to('out', text)
  using driver = new TopologyTestDriver(builder.build())
  for (const timestamp of [1, 2500])
    for (const name of ['b', 'a']) driver.createInputTopic(name).pipeInput('k', name, timestamp)
  assert.deepEqual(driver.createOutputTopic('out', text).readValuesToList(), ['a+b'])
})

type Stream = KStream<string, string>
const grouped = (stream: Stream) => stream.groupByKey()
/** Each has one result for the records at 10 000 and 10 001, which is due by the stream time 11 002. */
const closing: Record<string, (stream: Stream, builder: StreamsBuilder) => { foreach(action: () => void): void }> = {
  'a tumbling window': (s) =>
    grouped(s)
      .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
      .emitStrategy('onWindowClose')
      .count()
      .toStream(),
  'a sliding window': (s) =>
    grouped(s)
      .windowedBy(new SlidingWindows(0, { graceMs: 1000 }))
      .emitStrategy('onWindowClose')
      .count()
      .toStream()
      .filter(({ window }) => window.start === 10_001),
  'a session': (s) =>
    grouped(s)
      .windowedBy(new SessionWindows(1000, { graceMs: 0 }))
      .emitStrategy('onWindowClose')
      .count()
      .toStream(),
  'a suppressed window': (s) =>
    grouped(s)
      .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
      .count()
      .suppress({ untilWindowCloses: true })
      .toStream(),
  'a time limit': (s) => s.toTable().suppress({ untilTimeLimitMs: 1000 }).toStream(),
  'an outer join': (s, builder) =>
    s
      .filter((_, value) => value === 'b')
      .outerJoin(builder.stream('other', text), add, new JoinWindows(1000, { graceMs: 0 })),
  'the grace of a join': (s, builder) =>
    s
      .filter((_, value) => value === 'b')
      .leftJoin(builder.table('other', { ...text, store: 's', historyMs: 5000 }), add, { graceMs: 1000 })
}

for (const [name, program] of Object.entries(closing))
  test(`the clock ends ${name} on an idle partition, when the option is set`, () => {
    for (const streamTimeIdleAdvanceMs of [undefined, 500]) {
      const builder = new StreamsBuilder()
      let count = 0
      program(builder.stream('in', text), builder).foreach(() => count++)
      using driver = new TopologyTestDriver(builder.build(), { streamTimeIdleAdvanceMs })
      driver.createInputTopic('in').pipeInput('k', 'a', 10_000)
      driver.advanceWallClockTime(400)
      driver.createInputTopic('in').pipeInput('k', 'b', 10_001)
      const counts = [1490, 20, 60_000].map((ms) => {
        driver.advanceWallClockTime(ms)
        return count
      })
      assert.deepEqual(counts, streamTimeIdleAdvanceMs === undefined ? [0, 0, 0] : [0, 1, 1])
    }
  })

test('late records hold the clock back as long as they arrive', () => {
  const builder = new StreamsBuilder()
  builder.stream('in', text).toTable().suppress({ untilTimeLimitMs: 100 }).toStream().to('out')
  using driver = new TopologyTestDriver(builder.build(), { streamTimeIdleAdvanceMs: 500 })
  for (let at = 0; at < 5; at++) {
    driver.createInputTopic('in').pipeInput('k', 'v', 1000 - at)
    driver.advanceWallClockTime(400)
  }
  assert.equal(driver.createOutputTopic('out').queueSize, 0)
})

for (const windows of [
  new TimeWindows(1_000, { graceMs: 0 }),
  new SlidingWindows(1_000, { graceMs: 0 }),
  new SessionWindows(1_000, { graceMs: 0 })
])
  test(`a late record does not open closed ${windows.constructor.name} again after a restart`, async () => {
    const builder = new StreamsBuilder()
    builder
      .stream('in', text)
      .groupByKey()
      .windowedBy(windows as TimeWindows)
      .reduce(add)
      .suppress({ untilWindowCloses: true })
      .toStream(({ key }) => key)
      .to('out', text)
    const topology = builder.build()
    const metadata = new Map<string, number>()
    const results: string[] = []
    for (const value of ['on time', 'late']) {
      const run = new TaskRun(topology)
      for (const [name, time] of metadata) run.task.metadata.set(name, time)
      run.task.queues.open('in', 0, -1)
      run.task.start()
      run.add('in', 'ann', value, 2_000)
      run.add('in', 'bob', 'later', 9_000)
      await run.commit()
      for (const [name, time] of run.task.metadata) metadata.set(name, time)
      results.push(
        ...run.sent
          .filter(({ topic, key }) => topic === 'out' && String(key) === 'ann')
          .map(({ value }) => String(value))
      )
    }
    assert.deepEqual(results, ['on time'])
  })

test('the stream time that the clock has caused is kept over a restart', async () => {
  const builder = new StreamsBuilder()
  builder.stream('in', text).to('out', text)
  const topology = builder.build()
  let nowMs = 0
  const [first, second] = [0, 1].map(() => new TaskRun(topology, { idleAdvanceMs: 1_000, now: () => nowMs }))
  first.task.queues.open('in', 0, -1)
  first.task.start()
  first.add('in', 'ann', 'view', 2_000)
  await first.work()
  nowMs = 6_000
  first.task.followWallClock(() => 0)
  await first.commit()
  for (const [name, time] of first.task.metadata) second.task.metadata.set(name, time)
  second.task.queues.open('in', 0, 2_000)
  second.task.start()
  assert.equal(second.task.streamTime, 7_000)
})
