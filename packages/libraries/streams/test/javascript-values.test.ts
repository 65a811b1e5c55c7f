// Values that Java does not have (undefined, fractions, dates), and programs that leave out serdes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { json, number, string, topic } from '@odradek/client'
import { planTopics } from '../src/assignment/topics-plan.ts'
import {
  Consumed,
  Materialized,
  StreamsBuilder,
  type TimestampExtractor,
  TimeWindows,
  TopologyTestDriver
} from '../src/index.ts'

const text = { key: string(), value: string() }
const people = topic('people', { key: string(), value: json<{ city?: string; at?: number }>() })

test('a missing property counts as null', () => {
  const builder = new StreamsBuilder()
  const cities = builder.globalTable('cities', text)
  const table = builder.table(people)
  const stream = table.toStream()
  const cityOf = (_: string, person: { city?: string } | null) => person?.city as string
  stream.mapValues(cityOf).groupByKey().count({ store: 'moves' })
  stream.leftJoin(cities, cityOf, (_, name) => name ?? 'nowhere').to('out', text)
  table.mapValues(cityOf).mapValues((_, city) => city.length, { store: 'lengths' })
  table.groupBy((key, person) => [cityOf(key, person), 1]).count({ store: 'sizes' })
  table.join(table, ({ city }) => city, { store: 'joined' })
  using driver = new TopologyTestDriver(builder.build())
  for (const person of [{ city: 'Brno' }, {}]) driver.createInputTopic(people).pipeInput('ann', person)
  assert.deepEqual(
    ['moves', 'lengths', 'sizes', 'joined'].map((name) => [...driver.getKeyValueStore(name).all()]),
    [[['ann', 1]], [], [['Brno', 0]], []]
  )
  assert.deepEqual(driver.createOutputTopic('out', text).readValuesToList(), ['nowhere', 'nowhere'])
})

test('the result of a timestamp extractor becomes whole milliseconds, or skips its record', () => {
  const timesOf = (extract: () => unknown) => {
    const builder = new StreamsBuilder()
    builder.stream('in', { timestampExtractor: extract as TimestampExtractor }).to('out')
    using driver = new TopologyTestDriver(builder.build())
    driver.createInputTopic('in').pipeInput('k', 'v')
    return driver
      .createOutputTopic('out')
      .readRecordsToList()
      .map(({ timestamp }) => timestamp)
  }
  for (const time of [7.9, new Date(7), 7n])
    assert.deepEqual(
      timesOf(() => time),
      [7]
    )
  for (const time of [null, undefined, Number.NaN, Number.POSITIVE_INFINITY])
    assert.deepEqual(
      timesOf(() => time),
      []
    )
  assert.throws(() => timesOf(() => JSON.parse('{')), {
    message: /^The timestampExtractor failed on in-0 at offset 0: /
  })
})

test('bytes stay bytes behind a repartition topic without serdes', () => {
  const builder = new StreamsBuilder()
  builder
    .stream('in')
    .groupBy((_, value) => value)
    .count()
    .toStream(String)
    .to('out', { key: string() })
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeInput('k', 'word')
  assert.deepEqual(driver.createOutputTopic('out', { key: string(), value: number('long') }).readKeyValue(), [
    'word',
    1
  ])
})

test('a set is not sent as an empty object', () => {
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .groupByKey()
    .aggregate(
      () => new Set<string>(),
      (_, value, seen) => seen.add(value)
    )
    .toStream()
    .to('out')
  using driver = new TopologyTestDriver(builder.build())
  assert.throws(() => driver.createInputTopic('in').pipeInput('k', 'v'), {
    message: /the value is a Set, whose items would be lost/
  })
})

test('a table reads its topic with the serdes of Consumed, not those of Materialized', () => {
  const builder = new StreamsBuilder()
  builder.table('in', Consumed.with(string(), string()), Materialized.as<string, string>('s').withValueSerde(json()))
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeInput('k', 'no JSON')
  assert.equal(driver.getKeyValueStore('s').get('k'), 'no JSON')
})

test('only the changelogs of windows have a retention', () => {
  const builder = new StreamsBuilder()
  const grouped = builder.stream('in', text).groupByKey()
  grouped.count({ store: 'totals' })
  grouped.windowedBy(new TimeWindows(10, { graceMs: 0 })).count({ store: 'windows', retentionMs: 1000 })
  const { internal } = planTopics(builder.build().builder, {
    applicationId: 'a',
    counts: new Map([['in', 1]]),
    additionalRetentionMs: 1
  })
  assert.deepEqual(
    [...internal.values()].map(({ configs }) => [configs['cleanup.policy'], configs['retention.ms']]),
    [
      ['compact', undefined],
      ['compact,delete', '1001']
    ]
  )
})
