// Stores that hold their changes back until the commit. cached-changes.json has the output of Java's TopologyTestDriver
// 4.3.1 with its default cache for the same topologies and records: time of the input, topic, key, value, timestamp and
// headers of each record that came out.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { json, number, type Serde, string, topic } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { StreamsBuilder } from '../../src/dsl/streams-builder.ts'
import { SessionWindows, SlidingWindows, TimeWindows, type Windowed } from '../../src/dsl/windows.ts'
import { Origin } from '../../src/processor/record.ts'
import { ChangeCache, type HeldChange } from '../../src/state/change-cache.ts'
import { MemoryBytes } from '../../src/state/sorted-bytes.ts'
import type { ChangelogRecord } from '../../src/state/state-store.ts'
import { SuppressBuffer } from '../../src/state/suppress-buffer.ts'
import { TopologyTestDriver } from '../../src/testing/topology-test-driver.ts'

const text = { key: string(), value: string() }
const source = topic('in', text)
const other = topic('in2', text)
const out = topic('out', text)
const joined = (a: string | null, b: string | null): string => `${a},${b}`
const beside = (a: string | null, b: string | null): string => `${a}|${b}`
const windowText = ({ key, window }: Windowed<string>): string => `[${key}@${window.start}/${window.end}]`
const store = { store: 's' }
const grace = { graceMs: 5000 }

const programs: Readonly<Record<string, (builder: StreamsBuilder) => void>> = {
  count: (b) =>
    b
      .stream(source)
      .groupByKey()
      .count(store)
      .toStream()
      .to(topic('out', { key: string(), value: number('long') })),
  reduce: (b) => b.stream(source).groupByKey().reduce(joined, store).toStream().to(out),
  session: (b) =>
    b
      .stream(source)
      .groupByKey()
      .windowedBy(new SessionWindows(1000, grace))
      .reduce(joined, store)
      .toStream(windowText)
      .to(out),
  tumbling: (b) =>
    b
      .stream(source)
      .groupByKey()
      .windowedBy(new TimeWindows(1000, grace))
      .reduce(joined, store)
      .toStream(windowText)
      .to(out),
  sliding: (b) =>
    b
      .stream(source)
      .groupByKey()
      .windowedBy(new SlidingWindows(1000, grace))
      .reduce(joined, store)
      .toStream(windowText)
      .to(out),
  table: (b) => b.table(source, store).toStream().to(out),
  filter: (b) =>
    b
      .table(source, store)
      .filter((_, value) => value !== 'x', { store: 'f' })
      .toStream()
      .to(out),
  mapped: (b) =>
    b
      .table(source, store)
      .filter((_, value) => value !== 'x')
      .mapValues((_, value) => `${value}!`)
      .toStream()
      .to(out),
  outer: (b) =>
    b
      .table(source, store)
      .outerJoin(b.table(other, { store: 't' }), beside, { store: 'j' })
      .toStream()
      .to(out),
  inner: (b) => b.table(source).join(b.table(other), beside).toStream().to(out),
  regroup: (b) =>
    b
      .table(source, store)
      .groupBy((key, value) => [value, key], text)
      .aggregate(
        () => '',
        (_, value, all) => `${all}+${value}`,
        (_, value, all) => `${all}-${value}`,
        { store: 'g', value: string() }
      )
      .toStream()
      .to(out),
  suppress: (b) =>
    b
      .stream(source)
      .groupByKey()
      .windowedBy(new TimeWindows(1000, { graceMs: 2000 }))
      .reduce(joined, store)
      .suppress({ untilWindowCloses: true })
      .toStream(windowText)
      .to(out),
  foreign: (b) =>
    b
      .table(source, store)
      .join(b.table(other, { store: 't' }), (_, value) => (value === 'x' ? 'a' : 'b'), beside, {
        store: 'j',
        value: string()
      })
      .toStream()
      .to(out)
}

const inputs: readonly (readonly [typeof source, string, string | null, number, string?])[] = [
  [source, 'a', 'x', 1000],
  [source, 'a', 'y', 1500, 'h'],
  [source, 'b', 'x', 2000],
  [other, 'a', '1', 2100, 'h'],
  [source, 'a', null, 2500],
  [source, 'a', 'z', 2600, 'h'],
  [other, 'a', '2', 2700],
  [other, 'a', null, 2800, 'h'],
  [source, 'c', null, 3000],
  [source, 'a', 'late', 900, 'h'],
  [source, 'b', 'x', 9000, 'h'],
  [source, 'b', 'q', 9500],
  [source, 'a', 'w', 20_000, 'h'],
  [other, 'b', '3', 21_000],
  [source, 'b', null, 22_000, 'h']
]

type Line = [
  at: number,
  topic: string,
  key: string | null,
  value: string | null,
  timestamp: number | null,
  headers: string
]
const recorded = JSON.parse(readFileSync(join(import.meta.dirname, 'cached-changes.json'), 'utf8')) as Record<
  string,
  Line[]
>

function linesOf(draw: (builder: StreamsBuilder) => void): Line[] {
  const builder = new StreamsBuilder()
  draw(builder)
  using driver = new TopologyTestDriver(builder.build(), { applicationId: 'golden', key: string(), value: string() })
  const hex = (bytes: Buffer | null): string | null => bytes?.toString('hex') ?? null
  return inputs.flatMap(([from, key, value, timestamp, header]): Line[] => {
    const headers = header === undefined ? [] : [{ key: header, value: Buffer.from(String(timestamp)) }]
    try {
      driver.createInputTopic(from).pipeInput(key, value, { timestamp, headers })
    } catch (error) {
      if ((error as Error).message.includes('does not read')) return []
      throw error
    }
    return [...driver.producedTopicNames()].sort().flatMap((name) =>
      driver
        .createOutputTopic(name)
        .readRecordsToList()
        .map((record): Line => {
          const told = record.headers.map((each) => `${each.key}=${hex(each.value)}`).join(' ')
          return [timestamp, name, hex(record.key), hex(record.value), record.timestamp ?? null, told]
        })
    )
  })
}

for (const [name, draw] of Object.entries(programs))
  test(`cached changes are forwarded as in Java: ${name}`, () => {
    assert.deepEqual(linesOf(draw), recorded[name])
  })

/** Sums two records in one window, with a store that has the given serde. */
function sumWindow(value: Serde<number>, isFiltered: boolean): (number | null)[] {
  const builder = new StreamsBuilder()
  const sums = builder
    .stream(source)
    .groupByKey()
    .windowedBy(new TimeWindows(1000, grace))
    .aggregate(
      () => 0,
      (_, each, sum) => sum + Number(each),
      { ...store, value }
    )
  const results = topic('out', { key: string(), value: json<number>() })
  const table = isFiltered ? sums.filter((_, sum) => sum < 2) : sums
  table.toStream(windowText).to(results)

  using driver = new TopologyTestDriver(builder.build(), { applicationId: 'sums' })
  const input = driver.createInputTopic(source)
  for (const each of ['1', '2']) input.pipeInput('a', each, { timestamp: 1 })
  return driver.createOutputTopic(results).readValuesToList()
}

test("a window's previous JSON value reaches an operator that needs it", () => {
  assert.deepEqual(sumWindow(json(), false), [1, 3])
  assert.deepEqual(sumWindow(json(), true), [1, null])
})

test("a custom serde reads a window's previous value, even if no operator needs it", () => {
  const read: string[] = []
  const deserialize = (bytes: Buffer): number => {
    read.push(String(bytes))
    return Number(bytes)
  }
  sumWindow({ serialize: String, deserialize }, false)
  assert.deepEqual(read.slice(-2), ['3', '1'])
})

function heldBy(maxBytes: number, changes: readonly [key: string, before: string | undefined, after: string | null][]) {
  const origin = new Origin()
  const cache = new ChangeCache({ maxBytes, usedBytes: 0 }, () => origin)
  const gone: (string | undefined | null)[][] = []
  cache.onRelease = ({ key, before, after }: HeldChange) =>
    void gone.push([key, before?.toString(), after === null ? null : after.toString()])
  for (const [key, before, after] of changes)
    cache.hold({
      key,
      before: before === undefined ? undefined : Buffer.from(before),
      after: after === null ? null : Buffer.from(after),
      headers: []
    })
  return { cache, gone }
}

test('only the last change of each key is forwarded, with the value before the first one', () => {
  const { cache, gone } = heldBy(10_000, [
    ['a', '0', '1'],
    ['b', undefined, '1'],
    ['a', undefined, '2']
  ])
  assert.deepEqual(gone, [])
  cache.flush()
  assert.deepEqual(gone, [
    ['b', undefined, '1'],
    ['a', '0', '2']
  ])
  assert.equal(cache.isEmpty, true)
})

test('cached changes are forwarded early when one record fills the cache twice', () => {
  const { gone } = heldBy(200, [
    ['a', undefined, '1'],
    ['b', undefined, '1'],
    ['c', undefined, '1'],
    ['d', undefined, '1']
  ])
  assert.deepEqual(
    gone.map(([key]) => key),
    ['a', 'b', 'c']
  )
})

test('the changelog of suppress restores only the results that were not emitted', () => {
  const changelog: ChangelogRecord[] = []
  const log = (key: Buffer, value: Buffer | null, _: unknown, headers = []) =>
    changelog.push({ key, value, timestamp: 0, headers })
  const [first, restored] = [0, 1].map(() => {
    const buffer = new SuppressBuffer<string, string>('s', text)
    buffer.init(partial({ serdes: {}, changelogTopic: 's', log, open: () => new MemoryBytes() }))
    return buffer
  })
  const release = (buffer: typeof first, untilTime: number): string[] => {
    const keys: string[] = []
    Array.from(
      buffer.takeWhile(
        (time) => time <= untilTime,
        (key) => void keys.push(key)
      )
    )
    Array.from(buffer.logChanges())
    return keys
  }
  const context = { topic: 'in', partition: 0, offset: 0, timestamp: 0, headers: [] }
  for (const [time, key] of ['emitted', 'waiting'].entries())
    first.put(time, key, { newValue: 'v', oldValue: null, isLatest: true }, context)
  assert.deepEqual([release(first, -1), release(first, 0)], [[], ['emitted']])
  for (const record of changelog) restored.restore(record)
  assert.deepEqual(release(restored, 1), ['waiting'])
})
