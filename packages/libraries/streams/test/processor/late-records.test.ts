// Joins and windows with records that come late, clocks that jump, and tasks that restart.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  JoinWindows,
  SessionWindows,
  SlidingWindows,
  StreamsBuilder,
  TimeWindows,
  type Topology
} from '../../src/index.ts'
import type { TaskOptions } from '../../src/processor/task-options.ts'
import { text } from '../simulated.ts'
import { TaskRun } from '../task-run.ts'

function start(topology: Topology, options: Partial<TaskOptions> = {}) {
  const events: string[] = []
  const run = new TaskRun(topology, {
    send: ({ topic, value, timestamp }) => topic === 'out' && events.push(`${value}@${timestamp}`),
    onDropped: (_node, _reason, { timestamp }) => events.push(`dropped@${timestamp}`),
    ...options
  })
  run.task.start()
  /** `La5` is a record of the topic L with the key a and the time 5. Returns the results. */
  const pipe = async (...records: string[]): Promise<string> => {
    for (const record of records) {
      run.add(record[0], record[1], record, Number(record.slice(2)))
      await run.work()
    }
    return events.splice(0).join(' ')
  }
  return { task: run.task, pipe }
}

/** Each failed record is skipped, and its dead letter shows among the results. */
const SKIPPING: Partial<TaskOptions> = {
  onFailure: (_, record) =>
    record && { ...record, topic: 'out', value: Buffer.from(`dead:${record.key}=${record.value}`) }
}

const pair = (left: unknown, right: unknown): string => `${left ?? ''}+${right ?? ''}`

function outerJoin(windows = new JoinWindows(10, { graceMs: 0 }), joiner = pair): Topology {
  const builder = new StreamsBuilder()
  builder.stream('L', text).outerJoin(builder.stream('R', text), joiner, windows).to('out')
  return builder.build()
}

test('a late record joins with the later time, and does not wait for a partner when its window has passed', async () => {
  const { pipe } = start(outerJoin())
  assert.equal(await pipe('La100', 'Ra95', 'Lb89', 'Lc90'), 'La100+Ra95@100 Lb89+@89')
  assert.equal(await pipe('Ld101'), 'Lc90+@90')
  assert.equal(await pipe('Le95', 'Lf106'), 'Le95+@95')
  assert.equal(await pipe('Lg200'), 'Ld101+@101 Lf106+@106')
})

test('unmatched records of one side are released behind many of the other side, whose window is longer', async () => {
  const { pipe } = start(outerJoin(new JoinWindows(0, { beforeMs: 10, afterMs: 1000, graceMs: 5 })))
  const early = Array.from({ length: 110 }, (_, at) => `La${at}`)
  assert.deepEqual([await pipe(...early, 'Rb200', 'Rc215'), await pipe('Rd300')], ['', '+Rb200@200 +Rc215@215'])
})

test('unmatched records are searched for once in an interval, and at once when the clock was set back', async () => {
  let nowMs = 5000
  const { pipe } = start(outerJoin(), { emitIntervalMs: 1000, now: () => nowMs })
  assert.equal(await pipe('La0', 'Lb20'), '')
  nowMs = 6000
  assert.equal(await pipe('Lc21', 'Ld40'), 'La0+@0')
  nowMs = 100
  assert.equal(await pipe('Le41'), 'Lb20+@20 Lc21+@21')
})

test('a join has neither the time of another task nor that of its own lost work', async () => {
  const topology = outerJoin()
  const lost = start(topology)
  await lost.pipe('La1000')
  assert.equal(await start(topology, { id: '0_1' }).pipe('La1', 'Ra2'), 'La1+Ra2@2')
  void lost.task.close()
  assert.equal(await start(topology).pipe('La1', 'Ra2'), 'La1+Ra2@2')
})

test('a joiner that fails on a record that the clock releases stops its task', async () => {
  let nowMs = 0
  const { task, pipe } = start(
    outerJoin(undefined, () => assert.fail('joiner')),
    { idleAdvanceMs: 0, now: () => nowMs }
  )
  await pipe('La1')
  nowMs = 100
  assert.throws(() => task.followWallClock(() => 0), { code: 'PROCESSING_FAILED', message: /joiner/ })
})

test('a join of a stream with itself from one store finds only partners in the window, and none for an expired record', async () => {
  const builder = new StreamsBuilder()
  const stream = builder.stream('L', text)
  stream.join(stream, pair, new JoinWindows(10, { graceMs: 0 })).to('out')
  const { pipe } = start(builder.build({ topologyOptimization: 'all' }))
  await pipe('La100')
  assert.equal(await pipe('La115', 'La112', 'La50'), 'La115+La115@115 La112+La115@115 La112+La112@112 La115+La112@115')
})

function counts(windows: object, strategy: 'onWindowUpdate' | 'onWindowClose'): Topology {
  const builder = new StreamsBuilder()
  builder
    .stream('L', text)
    .groupByKey()
    .windowedBy(windows as TimeWindows)
    .emitStrategy(strategy)
    .count()
    .toStream()
    .map(({ key, window }, count) => [key, `${key}${window.start}=${count}`])
    .to('out', text)
  return builder.build()
}

for (const [windows, records, updates, finals] of [
  [
    new TimeWindows(10, { graceMs: 5 }),
    'La101 La114 La102 La115 La103',
    'a100=1@101 a110=1@114 a100=2@102 a110=2@115 dropped@103',
    'a100=2@102 dropped@103'
  ],
  [
    new TimeWindows(10, { advanceMs: 5, graceMs: 0 }),
    'La6 La10 La7 La15',
    'a0=1@6 a5=1@6 a5=2@10 a10=1@10 dropped@7 a5=3@10 a10=2@15 a15=1@15',
    'a0=1@6 dropped@7 a5=3@10'
  ],
  [
    new SlidingWindows(10, { graceMs: 0 }),
    'La100 La100 Lb101 Lc100 La50',
    'a90=1@100 a90=2@100 b91=1@101 dropped@100 dropped@50',
    'a90=2@100 dropped@100 dropped@50'
  ],
  [
    new SessionWindows(10, { graceMs: 5 }),
    'La100 Lb115 Lc100 Ld116 Le100',
    'a100=1@100 b115=1@115 c100=1@100 d116=1@116 dropped@100',
    'a100=1@100 c100=1@100 dropped@100'
  ]
] as const)
  test(`${windows.constructor.name} ${JSON.stringify(windows)} take records until they close, and report later ones`, async () => {
    assert.equal(await start(counts(windows, 'onWindowUpdate')).pipe(...records.split(' ')), updates)
    assert.equal(await start(counts(windows, 'onWindowClose')).pipe(...records.split(' ')), finals)
  })

test('a cached change reaches its window before the clock closes that', async () => {
  let nowMs = 0
  const builder = new StreamsBuilder()
  builder
    .table('L', { ...text, store: 'cached' })
    .toStream()
    .groupByKey()
    .windowedBy(new TimeWindows(10, { graceMs: 0 }))
    .emitStrategy('onWindowClose')
    .count()
    .toStream()
    .map(({ key }, count) => [key, String(count)])
    .to('out', text)
  const { task, pipe } = start(builder.build(), {
    idleAdvanceMs: 0,
    now: () => nowMs,
    cache: { maxBytes: 10_000, usedBytes: 0 }
  })
  await pipe('La1')
  nowMs = 100
  task.followWallClock(() => 95)
  assert.equal(await pipe(), '')
  await pipe('Lb2')
  nowMs = 200
  task.followWallClock(() => 0)
  assert.equal(await pipe(), '1@1 1@2')
})

const failOnX = (left: unknown, right: unknown): string =>
  pair(left, right).includes('x') ? assert.fail() : pair(left, right)

test('an unmatched record whose joiner fails is skipped alone, and once', async () => {
  const { pipe } = start(outerJoin(undefined, failOnX), SKIPPING)
  assert.equal(
    await pipe('La1', 'Lx2', 'Lb3', 'Lc20', 'Rc21', 'Ld40', 'Le60'),
    'La1+@1 dead:x=Lx2@2 Lb3+@3 Lc20+Rc21@21 Ld40+@40'
  )
})

test('a record whose joiner fails after it has waited for its table is skipped alone, and once', async () => {
  const builder = new StreamsBuilder()
  const stream = builder.stream('L', text)
  stream.leftJoin(builder.table('R', { ...text, store: 's', historyMs: 100 }), failOnX, { graceMs: 10 }).to('out')
  stream.foreach((key) => assert.notEqual(key, 'c'))
  const { pipe } = start(builder.build(), SKIPPING)
  assert.equal(
    await pipe('La1', 'Lx2', 'Lb3', 'Rb2', 'Lc20', 'Ld40'),
    'La1+@1 dead:x=Lx2@2 Lb3+Rb2@3 dead:c=Lc20@20 Lc20+@20'
  )
})

test('a skipped record whose reducer fails leaves the sessions that it would have merged', async () => {
  const builder = new StreamsBuilder()
  builder
    .stream('L', text)
    .groupByKey()
    .windowedBy(new SessionWindows(10, { graceMs: 0 }))
    .emitStrategy('onWindowClose')
    .reduce((sum, value) => (value === 'La2' ? assert.fail() : pair(sum, value)))
    .toStream()
    .selectKey(({ key }) => key)
    .to('out', text)
  assert.equal(await start(builder.build(), SKIPPING).pipe('La1', 'La2', 'La3', 'Lb99'), 'dead:a=La2@2 La1+La3@3')
})

test('a merged session is subtracted as it was, even when its aggregator changes it in place', async () => {
  const builder = new StreamsBuilder()
  const value = {
    serialize: (list: string[]) => Buffer.from(list.join()),
    deserialize: (bytes: Buffer) => String(bytes).split(',')
  }
  const seen: unknown[] = []
  builder
    .stream('L', text)
    .mapValues((_, each) => [String(each)])
    .groupByKey()
    .windowedBy(new SessionWindows(10, { graceMs: 0 }))
    .reduce((list, [next]) => Object.assign(list, { [list.length]: next }), { value })
    .groupBy(({ key }, list) => [key, String(seen.push(list.join()))], text)
    .count()
  await start(builder.build()).pipe('La1', 'La2')
  assert.deepEqual(seen, ['La1', 'La1', 'La1,La2'])
})

test('a late version of a row changes neither a join of its table nor its group, and an expired one is not forwarded', async () => {
  const builder = new StreamsBuilder()
  const table = builder.table('L', { ...text, store: 's', historyMs: 50 }).filter(() => true)
  const grouped = new Set<unknown>()
  table.toStream().to('out')
  table.leftJoin(builder.table('R', text), pair).toStream().to('out')
  table.groupBy((key, value) => [key, String(grouped.add(value).size)], text).count()
  assert.equal(await start(builder.build()).pipe('La100', 'La90', 'La10'), 'La100@100 La100+@100 La90@90 dropped@90')
  assert.deepEqual([...grouped], ['La100'])
})

test('a record of an outer join stays unmatched when its only partner is skipped', async () => {
  const joiner = (left: unknown, right: unknown): string => (right === null ? pair(left, right) : assert.fail())
  assert.equal(await start(outerJoin(undefined, joiner), SKIPPING).pipe('La1', 'Ra2', 'Lb20'), 'dead:a=Ra2@2 La1+@1')
})

for (const hasHeaders of [false, true])
  test(`an aggregate that cannot be serialized leaves the sessions that it would have merged, ${hasHeaders ? 'with' : 'without'} headers`, async () => {
    const builder = new StreamsBuilder()
    const value = {
      serialize: (sum: string) => (sum.includes('La10') ? assert.fail() : Buffer.from(sum)),
      deserialize: (bytes: Buffer) => String(bytes)
    }
    builder
      .stream('L', text)
      .groupByKey()
      .windowedBy(new SessionWindows(10, { graceMs: 50 }))
      .reduce(pair, { value })
      .toStream()
      .selectKey(({ key }) => key)
      .to('out', text)
    const { pipe } = start(builder.build(), { ...SKIPPING, dslStores: { hasHeaders, isInMemory: true } })
    assert.equal(await pipe('La1', 'La19', 'La10'), 'La1@1 La19@19 dead:a=La10@10')
    assert.equal(await pipe('La11'), 'null@1 null@19 La1+La19+La11@19')
  })

const failAt2 = (_: unknown, value: unknown): string => (String(value).endsWith('2') ? assert.fail() : String(value))

test('the update or removal after a skipped value passes the filters and mappers of a table', async () => {
  const builder = new StreamsBuilder()
  const table = (topic: string) => builder.table(topic, { ...text, store: topic })
  const isKept = (_: unknown, value: unknown): boolean => !String(value).endsWith('b3')
  const tables = {
    F: table('F').filter((key, value) => isKept(key, failAt2(key, value))),
    M: table('M').mapValues(failAt2).filter(isKept).filter(isKept),
    T: table('T')
      .mapValues(failAt2)
      .transformValues(() => ({ transform: (_, value) => value }))
      .filter(isKept)
  }
  for (const each of Object.values(tables)) each.toStream().to('out', text)
  const { pipe } = start(builder.build(), SKIPPING)
  for (const topic of Object.keys(tables))
    assert.equal(
      await pipe(...['a1', 'b1', 'a2', 'b2', 'a3', 'b3', 'b3'].map((record) => topic + record)),
      '_a1@1 _b1@1 dead:a=_a2@2 dead:b=_b2@2 _a3@3 null@3'.replaceAll('_', topic)
    )
})

test('a row is not added to a group again when its old value cannot be subtracted, which a store prevents', async () => {
  for (const [options, expected] of [
    [{}, 'La1@1 dead:a=La2@2 dead:a=La3@3'],
    [{ ...text, store: 'mapped' }, 'La1@1 dead:a=La2@2 La3@3']
  ] as const) {
    const builder = new StreamsBuilder()
    const table = builder.table('L', text).mapValues(failAt2, options)
    table.groupBy((key, value) => [key, value], text).count()
    table
      .filter(() => true)
      .toStream()
      .to('out', text)
    assert.equal(await start(builder.build(), SKIPPING).pipe('La1', 'La2', 'La3'), expected)
  }
})
