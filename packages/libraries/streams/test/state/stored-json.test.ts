// Values come back from stores and internal topics as they went in.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { json, type Serde, string, topic } from '@odradek/client'
import { z } from 'zod'
import { Serdes, StreamsBuilder, TimeWindows, TopologyTestDriver, Windowed, WindowedSerdes } from '../../src/index.ts'
import { resolveSerde, toBytes } from '../../src/serdes/serde-source.ts'

const inCents = z.object({ amount: z.number().transform((euros) => euros * 100) })

test('a schema transforms keys and values once, however many stores and internal topics follow', () => {
  const payments = topic('payments', {
    key: json(z.string().transform((name) => `user-${name}`)),
    value: json(inCents)
  })
  const builder = new StreamsBuilder()
  builder
    .stream(payments)
    .repartition()
    .groupByKey()
    .reduce((a, b) => ({ amount: a.amount + b.amount }), { store: 'sums' })
    .toStream()
    .to('sums')

  using driver = new TopologyTestDriver(builder.build())
  for (const amount of [1, 2, 3]) driver.createInputTopic(payments).pipeInput('ann', { amount })

  assert.deepEqual([...driver.getKeyValueStore('sums').all()], [['user-ann', { amount: 600 }]])
  assert.equal(driver.createOutputTopic('sums', { value: string() }).readValuesToList().at(-1), '{"amount":600}')
})

test('a table keeps the output of a schema that changes types', () => {
  const tags = topic('tags', { key: string(), value: json(z.string().transform((text) => new Set(text.split(',')))) })
  const builder = new StreamsBuilder()
  builder.table(tags, { store: 'tags' })

  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic(tags).pipeInput('tea', 'hot,green')

  assert.deepEqual(driver.getKeyValueStore('tags').get('tea'), new Set(['hot', 'green']))
})

test('an aggregate keeps the values that JSON lacks', () => {
  const values = [
    { min: Infinity, max: -Infinity, mean: Number.NaN },
    { at: new Date(5), id: 2n ** 70n, bytes: Buffer.from('a'), list: ['Set', undefined] },
    new Map([[1, new Set(['a'])]]),
    { '$odradek.exact': ['Number', '1'] },
    Infinity
  ]
  for (const value of [undefined, json()]) {
    const builder = new StreamsBuilder()
    builder
      .stream('in', { key: string() })
      .groupByKey()
      .aggregate<unknown>(
        () => 0,
        (key) => values[Number(key)],
        { store: 'kept', value }
      )

    using driver = new TopologyTestDriver(builder.build())
    for (const [index, expected] of values.entries()) {
      driver.createInputTopic('in').pipeInput(String(index), '')
      assert.deepEqual(driver.getKeyValueStore('kept').get(String(index)), expected)
    }
  }
})

test('plain JSON in a changelog is read through the schema, and is written where that gives the same value', () => {
  const dated = resolveSerde(json(z.object({ at: z.coerce.date() })), {}, 'value')
  const bytes = Buffer.from('{"at":"1970-01-01T00:00:00.005Z"}')
  assert.deepEqual(dated.deserialize(bytes, 't'), { at: new Date(5) })
  assert.deepEqual(toBytes(dated, { at: new Date(5) }, 't'), bytes)

  const ofSourceTopic = Buffer.from('{"amount":2}')
  assert.deepEqual(resolveSerde(json(inCents), {}, 'value').deserialize(ofSourceTopic, 't'), { amount: 200 })
})

test('an unknown option of an operator or a window is rejected', () => {
  const repartitioned = { name: 'wide', partition: 9 }
  assert.throws(() => new StreamsBuilder().stream('in').repartition(repartitioned), {
    code: 'INVALID_CONFIG',
    message: 'repartition() has no "partition": did you mean partitions?'
  })

  const windows = { advanceMs: 5, grace: 9 }
  assert.throws(() => new TimeWindows(10, windows), { code: 'INVALID_CONFIG', message: /TimeWindows has no "grace"/ })
})

test('a schema inside a list transforms once', () => {
  const payments = topic('payments', { key: string(), value: json(inCents) })
  const builder = new StreamsBuilder()
  builder
    .stream(payments)
    .groupByKey()
    .aggregate<{ amount: number }[]>(
      () => [],
      (_key, payment, list) => [...list, payment],
      { store: 'lists', value: Serdes.ListSerde(json(inCents)) }
    )

  using driver = new TopologyTestDriver(builder.build())
  for (const amount of [1, 2]) driver.createInputTopic(payments).pipeInput('ann', { amount })

  assert.deepEqual(driver.getKeyValueStore('lists').get('ann'), [{ amount: 100 }, { amount: 200 }])
})

test('a schema inside serdeFrom does not transform a stored value', () => {
  const stored = resolveSerde(Serdes.serdeFrom(json(inCents), json(inCents)), {}, 'value')
  assert.deepEqual(stored.deserialize(toBytes(stored, { amount: 100 }, 't'), 't'), { amount: 100 })
})

test('a key inside another serde is written as it is given', () => {
  const user: Serde<unknown> = json(z.object({ id: z.number(), region: z.string().default('eu') }))
  const windowed = new Windowed({ id: 1 }, { start: 0, end: 5 })
  const write = <K>(serde: Serde<K>, key: K) => String(toBytes(resolveSerde(serde, {}, 'key'), key, 't'))

  assert.match(write(WindowedSerdes.timeWindowedSerdeFrom(user, 5), windowed), /{"id":1}/)
  assert.match(write(WindowedSerdes.sessionWindowedSerdeFrom(user), windowed), /{"id":1}/)
  assert.match(write(Serdes.ListSerde(user), [{ id: 1 }]), /{"id":1}/)
  assert.match(String(Serdes.ListSerde(user).serialize([{ id: 1 }], 't')), /{"id":1}/)
  assert.match(write(Serdes.serdeFrom(user, user), { id: 1 }), /{"id":1}/)
})

test("a stored value gets the defaults and dates of its store's schema", () => {
  const visits: Serde<unknown> = json(z.object({ at: z.coerce.date(), count: z.number().default(0) }))
  const stored = resolveSerde(visits, {}, 'value')

  for (const at of [new Date(5), new Date(5).toISOString(), 5]) {
    assert.deepEqual(stored.deserialize(toBytes(stored, { at }, 't'), 't'), { at: new Date(5), count: 0 })
  }
})

/** The sum of 0, 1, 2 and 3 after a repartition and a store. */
function sumWith(value: Serde<{ amount: number }>): unknown {
  const payments = topic('payments', { key: string(), value })
  const builder = new StreamsBuilder()
  builder
    .stream(payments)
    .repartition()
    .groupByKey()
    .reduce((a, b) => ({ amount: a.amount + b.amount }), { store: 'sums' })

  using driver = new TopologyTestDriver(builder.build())
  for (const amount of [0, 1, 2, 3]) driver.createInputTopic(payments).pipeInput('ann', { amount })
  return driver.getKeyValueStore('sums').get('ann')
}

test("a program's own serde transforms once, or is refused where its bytes may be secret", () => {
  const { serialize, deserialize } = json(inCents)
  assert.deepEqual(sumWith({ serialize, deserialize }), { amount: 600 })

  const encoded: Serde<{ amount: number }> = {
    serialize: (value, name) => Buffer.from(serialize(value, name)).reverse(),
    deserialize: (bytes, name) => deserialize(Buffer.from(bytes).reverse(), name)
  }
  assert.throws(() => sumWith(encoded), /changes a value each time that it is written and read/)
})

test('a serde that transforms only rare values does so once', () => {
  const unescaping: Serde<string> = {
    serialize: (text) => text,
    deserialize: (bytes) => decodeURIComponent(`${bytes}`)
  }
  const stored = resolveSerde(unescaping, {}, 'value')

  const texts = [...Array.from({ length: 1100 }, (_, at) => `page-${at}`), 'page-%2541']
  const read = texts.map((text) => stored.deserialize(toBytes(stored, text, 't'), 't'))
  assert.equal(read.at(-1), texts.at(-1))
})

test('a serde that rounds or stamps its values keeps its bytes', () => {
  let stamps = 0
  const rounding: Serde<number> = { serialize: (value) => value.toFixed(1), deserialize: (bytes) => Number(bytes) }
  const stamping: Serde<object> = { serialize: () => 'x', deserialize: () => ({ stamp: ++stamps }) }

  assert.equal(String(toBytes(resolveSerde(rounding, {}, 'value'), 1.26, 't')), '1.3')
  assert.equal(String(toBytes(resolveSerde(stamping, {}, 'value'), {}, 't')), 'x')
})

test('a string that looks like the exact form comes back as that string', () => {
  const serde = resolveSerde(string(), {}, 'value')
  const text = '{"$odradek.exact":1}'
  assert.equal(serde.deserialize(toBytes(serde, text, 't'), 't'), text)
})

test('a key or stored value that would lose data is rejected', () => {
  const write = (kind: 'key' | 'value', value: unknown) => toBytes(resolveSerde(undefined, {}, kind), value, 't')
  assert.throws(() => write('key', { tags: new Set(['a']) }), /value\.tags is a Set/)
  assert.throws(() => write('value', { seen: new Set([1]), next: Promise.resolve() }), /value\.next is an instance of/)

  const foreign = runInNewContext('({ seen: new Set([1]), at: new Date(5) })')
  const read = resolveSerde(undefined, {}, 'value').deserialize(write('value', foreign), 't')
  assert.deepEqual(read, { seen: new Set([1]), at: new Date(5) })
})
