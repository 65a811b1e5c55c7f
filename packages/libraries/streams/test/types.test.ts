// The compiler checks this file: each expected error is a program that must not compile.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { json, string, topic } from '@odradek/client'
import { Suppressed } from '../src/dsl/java-names.ts'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { SessionWindows, TimeWindows } from '../src/dsl/windows.ts'
import { TopologyTestDriver } from '../src/testing/topology-test-driver.ts'

const orders = topic('orders', { key: string(), value: json<{ total: number; at: number }>() })

test('the types refuse programs that fail at run time', () => {
  const builder = new StreamsBuilder()
  const stream = builder.stream(orders, { timestampExtractor: ({ value }) => value.at })
  const table = builder.table(topic('names', { key: string(), value: string() }))
  const sessions = () => stream.groupByKey().windowedBy(new SessionWindows(0, { graceMs: 0 }))
  const minutes = stream
    .groupByKey()
    .windowedBy(new TimeWindows(60_000, { graceMs: 0 }))
    .count()
  // @ts-expect-error A deleted key has no value.
  table.toStream({ tombstones: 'keep' }).mapValues((_, name) => name.length)
  const open = sessions().count()
  // @ts-expect-error A merged session has no value.
  open.toStream((_, count) => count.toFixed(), { tombstones: 'keep' })
  open.toStream((_, count) => count.toFixed(), { tombstones: 'drop' })
  minutes.suppress(Suppressed.untilWindowCloses())
  table.suppress(Suppressed.untilTimeLimit(5)).suppress({ untilTimeLimitMs: 5 })
  // @ts-expect-error A joiner cannot be async.
  stream.join(table, async (order) => order)
  // @ts-expect-error The mapper of a table cannot be async.
  table.mapValues(async (_, name) => name)
  stream.join(table, ({ total }) => total).groupBy(async (_, total) => total.toFixed())
  table.mapValues((_, name) => JSON.parse(name)).mapValues((_, parsed) => parsed.anything)
  // @ts-expect-error The table has no windows.
  assert.throws(() => table.suppress({ untilWindowCloses: true }).toStream(), /Only windowed tables/)
  // @ts-expect-error The table has no windows.
  assert.throws(() => table.suppress(Suppressed.untilWindowCloses()).toStream(), /Only windowed tables/)
  // @ts-expect-error A joiner cannot be async for some of its records.
  table.leftJoin(table, (_, other) => (other === null ? null : Promise.resolve(other)))
  // @ts-expect-error The option has two values.
  assert.throws(() => table.toStream({ tombstones: true }), /'keep' or 'drop', not true/)
})

test('the stream of a table keeps or drops the tombstones of merged sessions', () => {
  const builder = new StreamsBuilder()
  const sessions = builder
    .stream(orders)
    .groupByKey()
    .windowedBy(new SessionWindows(10, { graceMs: 0 }))
    .count()
  const seen = { plain: [] as unknown[], keep: [] as unknown[], drop: [] as unknown[] }
  sessions.toStream().foreach((_, count) => seen.plain.push(count))
  sessions.toStream({ tombstones: 'keep' }).foreach((_, count) => seen.keep.push(count))
  sessions.toStream({ tombstones: 'drop' }).foreach((_, count) => seen.drop.push(count))
  using driver = new TopologyTestDriver(builder.build())
  for (const at of [0, 5]) driver.createInputTopic(orders).pipeInput('ann', { total: 1, at }, { timestamp: at })
  assert.deepEqual(seen, { plain: [1, null, 2], keep: [1, null, 2], drop: [1, 2] })
})
