// The grace period of every kind of window and join, measured by the oldest record that still has an effect.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { number } from '@odradek/client'
import {
  JoinWindows,
  type KGroupedStream,
  type KTable,
  SessionWindows,
  SlidingWindows,
  Stores,
  StreamsBuilder,
  TimeWindows,
  type Windowed
} from '../../src/index.ts'
import { text } from '../simulated.ts'
import { TaskRun } from '../task-run.ts'

type Grace = { readonly graceMs?: number }
type Retention = { readonly retentionMs?: number }
type Program = (builder: StreamsBuilder) => unknown
/** Sessions have the methods of time windows that are used here. */
type Aggregate = (
  grouped: KGroupedStream<string, string>,
  windows: TimeWindows,
  store: Retention
) => KTable<Windowed<string>, number>

const START = 1_000_000
const DEFAULT_MS = 120_000
const REQUIRED = { code: 'TOPOLOGY_INVALID', message: /need graceMs/ }

/** `openMs` is how long a record at `START` is accepted without a grace, and `spanMs` the retention that this needs. */
const kinds = {
  tumbling: { openMs: 999, spanMs: 1000, create: (grace: Grace) => new TimeWindows(1000, grace) },
  hopping: { openMs: 999, spanMs: 1000, create: (grace: Grace) => new TimeWindows(1000, grace).advanceBy(500) },
  sliding: { openMs: 1000, spanMs: 2000, create: (grace: Grace) => new SlidingWindows(1000, grace) },
  session: { openMs: 1000, spanMs: 1000, create: (grace: Grace) => new SessionWindows(1000, grace) }
}

const atOnce: Record<string, Aggregate> = {
  updates: (grouped, windows, store) => grouped.windowedBy(windows).count(store),
  cogroup: (grouped, windows, store) => {
    const windowed = grouped.cogroup<number>((_key, _value, count) => count + 1).windowedBy(windows)
    const merger = windows instanceof SessionWindows ? [(_: string, a: number, b: number) => a + b] : []
    return windowed.aggregate(() => 0, ...(merger as []), { ...store, value: number('long') })
  },
  untilTimeLimitMs: (grouped, windows, store) =>
    grouped.windowedBy(windows).count(store).suppress({ untilTimeLimitMs: 1 })
}

const waiting: Record<string, Aggregate> = {
  onWindowClose: (grouped, windows) => grouped.windowedBy(windows).emitStrategy('onWindowClose').count(),
  untilWindowCloses: (grouped, windows) => grouped.windowedBy(windows).count().suppress({ untilWindowCloses: true }),
  'untilWindowCloses behind a filter': (grouped, windows) =>
    grouped.windowedBy(windows).count().filter(Boolean).suppress({ untilWindowCloses: true })
}

/** Runs a task that continues with `metadata`. `La5` is a record of the topic L with the key a and the time 5. */
async function run(program: Program, records: readonly string[], metadata = new Map<string, number>()) {
  const builder = new StreamsBuilder()
  program(builder)
  const dropped: number[] = []
  const task = new TaskRun(builder.build(), { onDropped: (_node, _reason, { timestamp }) => dropped.push(timestamp) })
  for (const [name, value] of metadata) task.task.metadata.set(name, value)
  task.task.start()
  for (const record of records) {
    task.add(record[0], record[1], record[1], Number(record.slice(2)))
    await task.commit()
  }
  const output = task.sent.filter(({ topic }) => topic === 'out').map(({ value }) => String(value))
  return { output, dropped, metadata: task.task.metadata }
}

function aggregating(aggregate: Aggregate, windows: object, store: Retention = {}): Program {
  return (builder) =>
    aggregate(builder.stream('L', text).groupByKey(), windows as TimeWindows, store)
      .toStream()
      .map(({ key }) => [key, key])
      .to('out', text)
}

/** Asserts that a record is counted if it is `lateMs` late, and not if it is later. */
async function assertAccepts(program: Program, lateMs: number): Promise<void> {
  const isCounted = async (ms: number): Promise<boolean> => {
    const { dropped } = await run(program, [`La${START + ms}`, `Lb${START}`])
    const { output } = await run(program, [`Lb${START}`, `La${START + ms}`, `Lc${2 * START}`, `Lc${3 * START}`])
    assert.ok(output.includes('b'))
    return dropped.length === 0
  }
  assert.deepEqual([await isCounted(Math.max(0, lateMs - 1000)), await isCounted(lateMs + 1)], [true, false])
}

for (const [kind, { openMs, spanMs, create }] of Object.entries(kinds)) {
  for (const [name, aggregate] of Object.entries(atOnce)) {
    test(`${kind} windows with ${name} get two minutes, or what their retention allows`, async () => {
      const rows: [Grace, Retention, graceMs: number][] = [
        [{}, {}, DEFAULT_MS],
        [{}, { retentionMs: 86_400_000 }, DEFAULT_MS],
        [{}, { retentionMs: spanMs + 30_000 }, 30_000],
        [{}, { retentionMs: spanMs }, 0],
        [{ graceMs: 0 }, {}, 0],
        [{ graceMs: 300_000 }, {}, 300_000]
      ]
      for (const [grace, store, graceMs] of rows)
        await assertAccepts(aggregating(aggregate, create(grace), store), openMs + graceMs)
      const tooShort = aggregating(aggregate, create({}), { retentionMs: spanMs - 1 })
      assert.throws(() => tooShort(new StreamsBuilder()), { code: 'TOPOLOGY_INVALID' })
    })
  }

  for (const [name, aggregate] of Object.entries(waiting)) {
    test(`${kind} windows with ${name} require a grace`, async () => {
      assert.throws(() => aggregating(aggregate, create({}))(new StreamsBuilder()), REQUIRED)
      for (const graceMs of [0, 5000])
        await assertAccepts(aggregating(aggregate, create({ graceMs })), openMs + graceMs)
    })
  }

  test(`an emitted ${kind} window takes no record when the grace grows after 0.12`, async () => {
    const counting = (graceMs: number) => aggregating(waiting.onWindowClose, create({ graceMs }))
    const { metadata } = await run(counting(0), [`La${START + 60_000}`])
    const withoutCloseTime = [...metadata].filter(([name]) => !/^#\?[ca]/.test(name))
    const { dropped } = await run(counting(DEFAULT_MS), [`Lb${START}`], new Map(withoutCloseTime))
    assert.ok(dropped.includes(START))
  })

  test(`a closed ${kind} window stays closed when the grace grows`, async () => {
    const counting = (grace: Grace) => aggregating(atOnce.updates, create(grace))
    const now = START + 60_000
    const { metadata } = await run(counting({ graceMs: 0 }), [`La${now}`])
    const { metadata: earlier } = await run(counting({}), [`La${START}`])
    const withoutCloseTime = [...metadata].filter(([name]) => !/^#\?[ca]/.test(name))
    const deployments: [Grace, Map<string, number>][] = [
      [{ graceMs: DEFAULT_MS }, metadata],
      [{}, metadata],
      // What 0.12 leaves, and what it leaves after a rollback.
      [{}, new Map(withoutCloseTime)],
      [{}, new Map([...earlier, ...withoutCloseTime])]
    ]
    for (const [grace, stored] of deployments) {
      const first = await run(counting(grace), [`Lb${START}`, `La${now + 60_000}`], stored)
      const restarted = await run(counting(grace), [`Lb${START}`, `Lc${now + 5000}`], first.metadata)
      assert.deepEqual([first.output.includes('b'), restarted.output.includes('b')], [false, false])
      assert.ok(restarted.output.includes('c'))
    }
  })
}

test('joins of streams get two minutes, unless unmatched records wait for the end of the window', async () => {
  const joining =
    (method: 'join' | 'leftJoin' | 'outerJoin', windows: JoinWindows, options = {}): Program =>
    (builder) =>
      builder
        .stream('L', text)
        [method as 'outerJoin'](builder.stream('R', text), (left, right) => `${left}${right}`, windows, options)
        .to('out', text)
  const thisStore = Stores.inMemoryWindowStore('left', 32_000, 2000, true)
  const rows: [Program, graceMs: number][] = [
    [joining('join', new JoinWindows(1000)), DEFAULT_MS],
    [joining('join', new JoinWindows(5).before(1000).after(1000)), DEFAULT_MS],
    [joining('join', new JoinWindows(1000), { thisStore }), 30_000],
    [joining('join', JoinWindows.ofTimeDifferenceWithNoGrace(1000)), 0]
  ]
  for (const method of ['leftJoin', 'outerJoin'] as const) {
    assert.throws(() => joining(method, new JoinWindows(1000))(new StreamsBuilder()), REQUIRED)
    rows.push([joining(method, new JoinWindows(1000, { isEager: true })), DEFAULT_MS])
    rows.push([joining(method, new JoinWindows(1000).grace(5000)), 5000])
  }

  for (const [program, graceMs] of rows) {
    const isJoined = async (lateMs: number): Promise<boolean> =>
      (await run(program, [`La${START}`, `Lb${START + lateMs}`, `Ra${START}`])).output.includes('aa')
    assert.deepEqual([await isJoined(2000 + graceMs), await isJoined(2001 + graceMs)], [true, false])
  }
})

test('a join with a table gets no grace, so it emits at once', async () => {
  const program: Program = (builder) =>
    builder
      .stream('L', text)
      .join(builder.table('R', { ...text, store: 'rows', historyMs: 2 * DEFAULT_MS }), (left, right) => left + right)
      .to('out', text)
  assert.deepEqual((await run(program, [`Ra${START}`, `La${START}`])).output, ['aa'])
})
