// A value comes back from state as it went in, or is refused with its path.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import { createPrng, type Prng } from '@odradek/base'
import { json, type Serde, string, topic } from '@odradek/client'
import { testSeeds } from '@odradek/testkit'
import { z } from 'zod'
import { JoinWindows, StreamsBuilder, TopologyTestDriver } from '../../src/index.ts'
import { type DefaultSerdes, resolveSerde, toBytes } from '../../src/serdes/serde-source.ts'

class Point {
  x = 1
  y: unknown = 2
  get double(): number {
    return this.#times(2)
  }
  #times(factor: number): number {
    return this.x * factor
  }
}

class Payment {
  currency = 'EUR'
  readonly #amount: number
  constructor(amount: number) {
    this.#amount = amount
  }
  get amount(): number {
    return this.#amount
  }
}

class Decimal {
  digits: string
  constructor(digits: string) {
    this.digits = digits
  }
  toJSON(): string {
    return this.digits
  }
}

const now = Temporal.ZonedDateTime.from('2026-10-25T02:30:00.000000001+01:00[Europe/Berlin][u-ca=hebrew]')
const bytes = Uint8Array.from({ length: 24 }, (_, at) => at * 11).buffer
const VIEWS = [Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array]
const WIDE_VIEWS = [Float16Array, Float32Array, Float64Array, BigInt64Array, BigUint64Array]
const LEAVES: readonly unknown[] = [
  ...[true, '', 'Date', '\ud800', '2026-01-01T00:00:00.000Z', '1234567890123456789'],
  ...[0, -0, 0.1, 1e21, -1e300, Number.NaN, Infinity, -Infinity, 1234567890123456800, 1234567890123456800n, 0n],
  ...[53n, 63n, 64n].flatMap((bits) => [-1n, 0n, 1n].map((step) => 2n ** bits + step)).flatMap((n) => [n, -Number(n)]),
  ...[new Date(5), /a\/b/giu, new URL('https://example.com/a?b#c'), new URLSearchParams('a=1&a=2')],
  ...[
    Buffer.from('ab'),
    new DataView(bytes),
    bytes,
    ...[...VIEWS, ...WIDE_VIEWS].map((View) => Reflect.construct(View, [bytes, 8, 1]))
  ],
  ...[now, now.toInstant(), now.toPlainDate(), now.toPlainDateTime(), now.toPlainTime()],
  ...[now.toPlainDate().toPlainYearMonth(), now.toPlainDate().toPlainMonthDay(), Temporal.PlainMonthDay.from('02-29')],
  ...[
    Temporal.Duration.from({ months: -1, milliseconds: -1500 }),
    new Temporal.ZonedDateTime(-(10n ** 18n), 'Africa/Monrovia')
  ],
  Object.assign(new RangeError('far', { cause: new Set([1]) }), { code: 7n }),
  new AggregateError([new TypeError()], 'all'),
  new SuppressedError(new Error('a'), 1),
  new DOMException('late', 'TimeoutError'),
  ...[{ '$odradek.exact': 1 }, { type: 'Buffer', data: [1] }, ['Set', 1], JSON.parse('{"__proto__":{"a":1}}')]
]

function generate(prng: Prng, depth = 0): unknown {
  if (depth === 3 || prng.chance(0.4)) return prng.pick(LEAVES)
  const parts = Array.from({ length: prng.below(4) }, () => generate(prng, depth + 1))
  return prng.pick<() => unknown>([
    () => parts,
    () => [null, undefined, ...parts],
    () => new Set(parts),
    () => new Map(parts.map((part) => [generate(prng, depth + 1), part])),
    () => Object.fromEntries(parts.map((part, at) => [`field${at}`, part]))
  ])()
}

/** `deepEqual` alone does not look into Temporal values. */
function assertSame(actual: unknown, expected: unknown, label: string): void {
  const options = { depth: null, breakLength: Infinity, maxArrayLength: null }
  const times = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return null
    if (value instanceof Temporal.Duration) return [String(value), value.milliseconds]
    if (/Temporal/.test(Object.prototype.toString.call(value))) return String(value)
    return (value instanceof Map || value instanceof Set ? [...value] : Object.values(value)).map(times)
  }
  assert.equal(inspect(actual, options), inspect(expected, options), label)
  assert.deepEqual(times(actual), times(expected), label)
}

function roundTrip(value: unknown, given?: Serde<unknown, never>, defaults: DefaultSerdes = {}): unknown {
  const serde = resolveSerde(given as Serde<unknown>, defaults, 'value')
  return serde.deserialize(toBytes(serde, value, 't'), 't')
}

const SERDES = { 'no serde': undefined, 'json()': json(), 'a schema': json(z.unknown()) }

test('every built-in type comes back, alone and in generated values', () => {
  for (const seed of testSeeds(3)) {
    const prng = createPrng(seed)
    for (const value of [...LEAVES, ...Array.from({ length: 60 }, () => generate(prng))]) {
      for (const [name, serde] of Object.entries(SERDES)) {
        for (const holdsRecords of [false, true]) {
          assertSame(roundTrip(value, serde, { holdsRecords }), value, `seed ${seed}, ${name}, ${holdsRecords}`)
        }
      }
    }
  }
})

test('a value passes a repartition, a join, a suppression and a store', () => {
  const builder = new StreamsBuilder()
  const input = builder.stream('in', { key: string() })
  input
    .mapValues((key) => ({ leaf: LEAVES[Number(key)] }))
    .repartition()
    .join(
      builder.stream('other', { key: string(), value: string() }),
      (left) => left,
      new JoinWindows(10, { graceMs: 0 })
    )
    .groupByKey()
    .reduce((_, latest) => latest)
    .suppress({ untilTimeLimitMs: 0 })
    .toStream()
    .toTable({ store: 'last' })

  using driver = new TopologyTestDriver(builder.build())
  for (const [at, leaf] of LEAVES.entries()) {
    for (const name of ['in', 'other']) driver.createInputTopic(name).pipeInput(String(at), '', at)
    assertSame(driver.getKeyValueStore('last').get(String(at)), { leaf }, `leaf ${at}`)
  }
})

test('ordinary JSON keeps its bytes, and a stored number stays a number', () => {
  const ids = z.object({ time: z.number(), any: z.unknown(), id: z.bigint() })
  const text = '{"time":1700000000000000000,"any":1234567890123456800,"id":1234567890123456800}'
  const numbers = { time: 1.7e18, any: 1234567890123456800, id: 1234567890123456800 }

  for (const [given, value] of [
    [undefined, numbers],
    [json(), numbers],
    [json(ids), { ...numbers, id: 1234567890123456800n }]
  ] as const) {
    const serde = resolveSerde(given as Serde<unknown>, {}, 'value')
    assert.deepEqual(serde.deserialize(Buffer.from(text), 't'), value)
    assert.equal(String(toBytes(serde, value, 't')), text)
  }

  const serde = resolveSerde(undefined, {}, 'value')
  assert.equal(serde.deserialize(Buffer.from('9007199254740993'), 't'), 9007199254740993n)
  assert.equal(String(toBytes(serde, { zero: -0, point: new Point() }, 't')), '{"zero":-0,"point":{"x":1,"y":2}}')
})

test('a table that is restored from its source topic reads that topic as its source does', () => {
  const users = topic('users', { key: string(), value: json() })
  const record = Buffer.from('{"id":1234567890123456800}')
  const builder = new StreamsBuilder()
  builder.globalTable(users, { store: 'users' })

  using driver = new TopologyTestDriver(builder.build())
  const stored = resolveSerde(json(), { holdsRecords: true }, 'value')
  driver.createInputTopic('users').pipeInput('ann', record)
  assert.deepEqual(driver.getKeyValueStore('users').get('ann'), json().deserialize(record, 'users'))
  assert.deepEqual(stored.deserialize(record, 'users'), json().deserialize(record, 'users'))
})

test('an instance whose data is in its own fields comes back as a plain object, and an error with its name', () => {
  class Declined extends TypeError {
    override name = 'Declined'
    status = 402
  }
  const withDate = Object.assign(new Point(), { y: new Date(5), onChange() {} })
  assert.deepEqual(roundTrip([new Point(), withDate]), [
    { x: 1, y: 2 },
    { x: 1, y: new Date(5), onChange: undefined }
  ])

  const error = roundTrip(new Declined('no funds')) as Declined
  assert.ok(error instanceof TypeError)
  assert.deepEqual([error.name, error.message, error.status], ['Declined', 'no funds', 402])

  const foreign = runInNewContext('[new Float64Array([1]), /a/, new Map([[1, 2]]), new (class { a = 1 })()]')
  assert.deepEqual(roundTrip(foreign), [new Float64Array([1]), /a/, new Map([[1, 2]]), { a: 1 }])
})

test('any other value is refused with its path', () => {
  const amounts = new WeakMap<object, number>()
  class Compiled {
    currency = 'EUR'
    get amount(): number | undefined {
      return amounts.get(this)
    }
  }
  class Counter {
    name = 'clicks'
    #count = 0
    next(): number {
      return ++this.#count
    }
  }
  const compiled = new Compiled()
  amounts.set(compiled, 5)

  const refused: [unknown, RegExp][] = [
    [new Payment(5), /an instance of Payment, whose private field #amount would be lost/],
    [new (class Refund extends Payment {})(5), /an instance of Refund, whose private field #amount/],
    [new Counter(), /private field #count/],
    [compiled, /whose amount would be lost/],
    [Object.defineProperty(new Point(), 'z', { value: 3 }), /whose property z would be lost/],
    [new Decimal('1.10'), /an instance of Decimal, which would come back as the result of its toJSON/],
    [{ toJSON: () => 'text' }, /an object, which would come back/],
    [new (class Cache extends Map {})(), /an instance of Cache, which would come back as a Map/],
    ...[Promise.resolve(), new WeakMap(), new WeakRef({}), [].values(), (function* () {})(), Object(1)].map(
      (value): [unknown, RegExp] => [value, /would be lost/]
    ),
    ...[new Headers({ a: '1' }), new Blob(['a']), new Intl.Locale('de'), new SharedArrayBuffer(1)].map(
      (value): [unknown, RegExp] => [value, /would be lost/]
    ),
    [Symbol('a'), /a symbol/],
    [() => 1, /a function/]
  ]
  for (const serde of Object.values(SERDES)) {
    for (const [value, reason] of refused) {
      const write = () => roundTrip({ 'my items': [1, value] }, serde)
      assert.throws(write, { code: 'SERIALIZATION_FAILED', message: /value\["my items"\]\[1\] is / }, inspect(value))
      assert.throws(write, reason)
    }
  }

  const circle: Record<string, unknown> = {}
  circle.next = circle
  assert.throws(() => roundTrip(circle), /value\.next\.next.*… is part of a circular structure/)
})

test('a schema or a serde that restores a class makes it storable', () => {
  const prices = json(z.object({ price: z.string().transform((digits) => new Decimal(digits)) }))
  assert.deepEqual(roundTrip({ price: new Decimal('1.10') }, prices), { price: new Decimal('1.10') })

  const payments: Serde<Payment> = {
    serialize: ({ amount }) => String(amount),
    deserialize: (text) => new Payment(Number(text))
  }
  assert.equal((roundTrip(new Payment(500), payments) as Payment).amount, 500)
})

test("a schema's default never replaces a private field", () => {
  const payments = json(z.object({ currency: z.string(), amount: z.number().default(0) }))
  assert.equal((roundTrip(new Payment(500), payments) as Payment).amount, 500)
})

test('with a schema, an instance comes back as a plain object also where the value needs the exact form', async () => {
  const warnings: Error[] = []
  const onWarning = (warning: Error) => warnings.push(warning)
  process.on('warning', onWarning)

  const point = z.object({ x: z.number(), y: z.unknown() })
  for (const [schema, y] of [
    [point, new Date(5)],
    [point.extend({ y: z.number() }), Infinity],
    [point.extend({ y: z.number().transform((euros) => euros * 100) }), 300],
    [z.object({ x: z.number() }), 'not in the schema']
  ] as const) {
    assert.deepEqual(roundTrip([Object.assign(new Point(), { y })], json(z.array(schema))), [{ x: 1, y }])
  }

  await new Promise((resolve) => process.nextTick(resolve))
  process.off('warning', onWarning)
  assert.deepEqual(warnings, [])
})

test('an instance that its schema builds or requires never comes back as a plain object', () => {
  const built = [z.object({ x: z.number() }), z.string()].map((input) => input.transform(() => new Point()))
  for (const point of [...built, z.instanceof(Point)]) {
    const write = () => roundTrip({ point: new Point(), min: Infinity }, json(z.object({ point, min: z.number() })))
    assert.throws(write, /value\.point is an instance of Point, which would come back as a plain object/)
  }
})

test("a schema's default never replaces a getter", () => {
  const points = json(z.object({ x: z.number(), y: z.number(), double: z.number().default(0) }))
  assert.deepEqual(roundTrip(new Point(), points), { x: 1, y: 2, double: 2 })
})

test('a subclass of Array comes back as an array, or is refused if it holds more than its items', () => {
  class Page extends Array {
    cursor = 'next'
  }
  class Ring extends Array {
    #at = 0
    advance(): number {
      return ++this.#at
    }
  }
  for (const serde of Object.values(SERDES)) {
    assert.deepEqual(roundTrip(class extends Array {}.of(1, 2), serde), [1, 2])
    assert.throws(
      () => roundTrip({ rows: Page.of(1) }, serde),
      /value\.rows is an instance of Page, whose property cursor/
    )
    assert.throws(
      () => roundTrip({ rows: Ring.of(1) }, serde),
      /value\.rows is an instance of Ring, whose private field #at/
    )
  }
})

test('a RegExp keeps the position of its next search', () => {
  const digits = /\d/g
  digits.exec('1 2')
  assert.equal((roundTrip(digits) as RegExp).exec('1 2')?.[0], '2')
})
