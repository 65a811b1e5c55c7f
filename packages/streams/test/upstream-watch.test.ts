import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { partitionKey, string } from '@odradek/client'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { UpstreamWatch } from '../src/thread/upstream-watch.ts'

test('the idle clock waits for uncommitted records of an earlier subtopology until the last is deleted', async () => {
  const text = { key: string(), value: string() }
  const builder = new StreamsBuilder()
  builder.stream('in', text).to('between', text)
  builder.stream('between', text).to('out', text)
  const topology = builder.build().builder
  const caughtUpAgoMs = async (offsets: Record<string, number>): Promise<number> => {
    const admin = {
      describeTopics: async () => new Map([['in', { partitions: [{ partition: 0 }] }]]),
      listOffsets: async ([{ spec }]: { spec: string }[]) =>
        new Map([[partitionKey('in', 0), { offset: offsets[spec] }]])
    }
    const host = {
      admin,
      topology,
      world: { clock: { monotonicMs: () => 0 } },
      options: { settings: { 'application.id': 'app' } }
    }
    const watch = new UpstreamWatch(host as never, async () => new Map())
    watch.caughtUpAgoMs('between', 0)
    await setImmediate()
    return watch.caughtUpAgoMs('between', 0)
  }
  assert.equal(await caughtUpAgoMs({ earliest: 4, latest: 5 }), Infinity)
  assert.equal(await caughtUpAgoMs({ earliest: 5, latest: 5 }), 0)
})

test('the ends of earlier inputs are kept until they are committed, and read again after a failure', async () => {
  const calls = new FakeCalls()
  const builder = new StreamsBuilder()
  builder.stream('in').to('between')
  builder.stream('between')
  const offsets = { earliest: 0, latest: 5, committed: 4 }
  const at = (spec: keyof typeof offsets) => new Map([['in-0', { offset: offsets[spec] }]])
  const admin = calls.client('admin', {
    describeTopics: () => new Map([['in', { partitions: [{ partition: 0 }] }]]),
    listOffsets: ([first]: { spec: 'latest' }[]) => at(first?.spec)
  })
  const host = { admin, topology: builder.build().builder, world: calls.world, options: { settings: {} } }
  const watch = new UpstreamWatch(
    host as never,
    calls.method('committed', () => at('committed'))
  )
  /** A round takes two seconds. Returns the time up to which all records have arrived. */
  const round = async (change: Partial<typeof offsets>, fetchedAgoMs = 0): Promise<number> => {
    Object.assign(offsets, change)
    watch.caughtUpAgoMs('between', 0)
    await calls.pass(500)
    const arrivedMs = calls.nowMs - watch.caughtUpAgoMs('between', fetchedAgoMs)
    await calls.pass(1500)
    return arrivedMs
  }
  assert.deepEqual([await round({}), await round({ latest: 9, committed: 5 }), await round({})], [-Infinity, 0, 0])
  calls.fail('committed')
  assert.deepEqual([await round({ latest: 2 }), await round({}), await round({}, 600)], [0, 8000, 8000])
  calls.hold('admin.describeTopics')
  await round({})
  watch.close()
  await calls.pass(10)
  assert.deepEqual([calls.world.lines.length, calls.args<AbortSignal>('committed', 1)[0].aborted], [1, true])
})

/** The topics in1 and in2 lead through `middle` to `last`. Each has two partitions with one record. */
function watchChain(uncommitted: string[], deleted: string[] = []) {
  const calls = new FakeCalls()
  const builder = new StreamsBuilder()
  builder.stream(/in\d/).to('middle')
  builder.stream('middle').to('last')
  builder.stream('last')
  const offsets =
    (find: (name: string, spec: string) => boolean) => (wanted: { topic: string; partition: number; spec: string }[]) =>
      new Map(
        wanted.map(({ topic, partition, spec }) => [
          `${topic}-${partition}`,
          { offset: Number(find(`${topic}-${partition}`, spec)) }
        ])
      )
  const admin = calls.client('admin', {
    listTopics: () => new Set(['in1', 'in2']),
    describeTopics: ([topic]: string[]) => new Map([[topic, { partitions: [{ partition: 0 }, { partition: 1 }] }]]),
    listOffsets: offsets((name, spec) => spec === 'latest' || deleted.includes(name))
  })
  const host = { admin, topology: builder.build().builder, world: calls.world, options: { settings: {} } }
  return {
    calls,
    watch: new UpstreamWatch(
      host as never,
      calls.method(
        'committed',
        offsets((name) => !uncommitted.includes(name))
      )
    )
  }
}

for (const [uncommitted, deleted, expected] of [
  [[], [], ['middle', 'last']],
  [['in2-1'], [], []],
  [['in1-0', 'in1-1'], ['in1-0'], []],
  [['middle-1'], [], ['middle']]
])
  test(`the idle clock runs for [${expected}] while [${uncommitted}] are uncommitted and [${deleted}] deleted`, async () => {
    const { calls, watch } = watchChain(uncommitted, deleted)
    const running = () => ['middle', 'last'].filter((topic) => watch.caughtUpAgoMs(topic, 0) < Infinity)
    for (const _ of [1, 2]) {
      running()
      await calls.pass(1500)
    }
    assert.deepEqual(running(), expected)
    watch.close()
    const options = [
      calls.args('admin.listTopics'),
      calls.args('admin.describeTopics', 1),
      calls.args('admin.listOffsets', 1)
    ]
    assert.ok(options.flat().every((each) => Object(each).signal.aborted))
  })
