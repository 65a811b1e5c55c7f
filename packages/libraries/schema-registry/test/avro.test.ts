import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startFakeRegistry } from './fake-registry.ts'
import { avro, SchemaRegistry } from './prepared.ts'

const hex = (bytes: Uint8Array | string) => Buffer.from(bytes as Uint8Array).toString('hex')
const record = (...fields: object[]) => ({ type: 'record', name: 'Order', namespace: 'shop', fields })
const total = { name: 'total', type: 'int' }

test('a record has the documented format: zero, id, fields', async () => {
  await using fake = await startFakeRegistry()
  fake.lastId = 0x0102
  const registry = new SchemaRegistry({ url: fake.url })
  const schema = record(
    { name: 'id', type: 'long' },
    { name: 'name', type: 'string' },
    { name: 'note', type: ['null', 'string'] }
  )
  const serde = await avro<{ id: number; name: string; note: string | null }>({ registry, schema, topic: 'orders' })
  assert.equal(serde.subject, 'orders-value')
  // Avro's binary form: 64 as a zigzag varint, "ab" with its length, branch 1 of the union with "c".
  const bytes = serde.serialize({ id: 64, name: 'ab', note: 'c' }, 'orders')
  assert.equal(hex(bytes), '00' + '00000103' + '8001' + '046162' + '020263')
  assert.deepEqual(
    { ...serde.deserialize(Buffer.from(bytes as Uint8Array), 'orders') },
    { id: 64, name: 'ab', note: 'c' }
  )
})

test('a record written with another version is read as the version of the program', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const old = await avro<object>({ registry, schema: record(total, { name: 'gone', type: 'string' }), topic: 'orders' })
  const written = Buffer.from(old.serialize({ total: 3, gone: 'x' }, 'orders') as Uint8Array)
  const schema = record(
    { name: 'amount', aliases: ['total'], type: 'double' },
    { name: 'note', type: 'string', default: 'none' }
  )
  const serde = await avro<{ amount: number; note: string }>({ registry, schema, topic: 'orders' })
  assert.deepEqual({ ...serde.deserialize(written, 'orders') }, { amount: 3, note: 'none' })
  // Without its own schema a program gets the written value.
  const generic = await avro<object>({ registry, topic: 'orders', readOnly: true })
  assert.deepEqual({ ...generic.deserialize(written, 'orders') }, { total: 3, gone: 'x' })
})

test('records and wrapped unions are plain objects, which assertions accept as equal', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const one = (name: string) => ({ type: 'record', name, fields: [{ name: 'a', type: 'long' }] })
  const fields = [
    { name: 'nested', type: one('Nested') },
    { name: 'list', type: { type: 'array', items: 'Nested' } },
    { name: 'map', type: { type: 'map', values: one('InMap') } },
    { name: 'either', type: ['null', one('A'), one('B'), 'long', 'int'] }
  ]
  const schema = { type: 'record', name: 'Order', fields }
  const value = { nested: { a: 1n }, list: [{ a: 2n }], map: { k: { a: 3n } }, either: { B: { a: 4n } } }
  for (const again of ['once', 'twice']) {
    const serde = await avro<object>({ registry, topic: 'orders', schema, longs: 'bigint' })
    for (const given of [value, { ...value, either: { long: 5n } }, { ...value, either: null }])
      assert.deepEqual(
        serde.deserialize(Buffer.from(serde.serialize(given, 'orders') as Uint8Array), 'orders'),
        given,
        again
      )
  }
})

test("a version that cannot be converted to the program's is an error with the reason", async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const old = await avro<object>({ registry, schema: record(), topic: 'orders' })
  const written = Buffer.from(old.serialize({}, 'orders') as Uint8Array)
  const serde = await avro<object>({ registry, schema: record(total), subjectNameStrategy: 'RecordName' })
  await assert.rejects(async () => serde.load(written), { code: 'SCHEMA_INVALID', message: /cannot read.*total/ })
})

test('a value that does not match its schema, and such bytes, are SERIALIZATION_FAILED', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const serde = await avro<unknown>({ registry, schema: record(total), topic: 'orders' })
  for (const value of [{ total: 'three' }, {}, null, { total: 2 ** 40 }])
    assert.throws(
      () => serde.serialize(value, 'orders'),
      { code: 'SERIALIZATION_FAILED', message: /orders-value/ },
      JSON.stringify(value)
    )
  for (const bytes of ['0000000001', '000000000180', '00000000010600'])
    assert.throws(() => serde.deserialize(Buffer.from(bytes, 'hex'), 'orders'), { code: 'SERIALIZATION_FAILED' }, bytes)
})

test('a long outside the safe range fails, and is exact as a bigint', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const options = { registry, schema: record({ name: 'id', type: 'long' }), topic: 'orders' }
  const exact = await avro<{ id: bigint }>({ ...options, longs: 'bigint' })
  for (const id of [0n, -1n, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)]) {
    const bytes = Buffer.from(exact.serialize({ id }, 'orders') as Uint8Array)
    assert.equal(exact.deserialize(bytes, 'orders').id, id)
  }
  assert.equal(hex(exact.serialize({ id: -(2n ** 63n) }, 'orders')), '0000000001' + 'ffffffffffffffffff01')
  assert.throws(() => exact.serialize({ id: 2n ** 63n }, 'orders'), { code: 'SERIALIZATION_FAILED' })
  const lossy = await avro<{ id: number }>(options)
  const bytes = Buffer.from(exact.serialize({ id: 2n ** 60n }, 'orders') as Uint8Array)
  assert.throws(() => lossy.deserialize(bytes, 'orders'), { code: 'SERIALIZATION_FAILED' })
})

test('a schema of bytes is written without a length, as Java does', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const serde = await avro<Uint8Array>({ registry, schema: '"bytes"', topic: 'blobs' })
  const bytes = serde.serialize(Buffer.of(1, 2, 3), 'blobs')
  assert.equal(hex(bytes), '0000000001010203')
  assert.deepEqual(serde.deserialize(Buffer.from(bytes as Uint8Array), 'blobs'), Buffer.of(1, 2, 3))
})

test('schemas that refer to others are written and read with them', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const money = { type: 'record', name: 'Money', namespace: 'shop', fields: [{ name: 'cents', type: 'int' }] }
  const line = { type: 'record', name: 'Line', namespace: 'shop', fields: [{ name: 'price', type: 'shop.Money' }] }
  const toMoney = { name: 'shop.Money', subject: 'money', version: 1 }
  await registry.register('money', { schema: JSON.stringify(money) })
  await registry.register('line', { schema: JSON.stringify(line), references: [toMoney] })
  const schema = record(
    { name: 'lines', type: { type: 'array', items: 'shop.Line' } },
    { name: 'sum', type: 'shop.Money' }
  )
  const references = [{ name: 'shop.Line', subject: 'line', version: 1 }, toMoney]
  const serde = await avro<object>({ registry, schema, references, topic: 'orders' })
  const bytes = serde.serialize(
    { lines: [{ price: { cents: 1 } }, { price: { cents: 2 } }], sum: { cents: 3 } },
    'orders'
  )
  assert.equal(hex(bytes), '0000000003' + '04020400' + '06')
  // A reader without any schema gets all of them from the registry.
  const generic = await avro<{ lines: { price: { cents: number } }[] }>({
    registry: new SchemaRegistry({ url: fake.url }),
    readOnly: true
  })
  await generic.load(Buffer.from(bytes as Uint8Array))
  assert.deepEqual(
    generic.deserialize(Buffer.from(bytes as Uint8Array), 'orders').lines.map(({ price }) => price.cents),
    [1, 2]
  )
})

test('an invalid Avro schema is an error, with the name of the referenced one', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  await registry.register('broken', { schema: '{"type":"nothing"}' })
  for (const schema of ['no json', '{"type":"nothing"}', '{"type":"record"}'])
    await assert.rejects(avro({ registry, schema, topic: 'orders' }), { code: 'SCHEMA_INVALID' }, schema)
  const references = [{ name: 'shop.Broken', subject: 'broken', version: 1 }]
  await assert.rejects(avro({ registry, schema: record(total), references, topic: 'orders' }), {
    code: 'SCHEMA_INVALID',
    message: /shop\.Broken/
  })
})

test('wrong counts and lengths are refused before anything is allocated', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const tree = record({ name: 'leaves', type: { type: 'array', items: 'Order' } })
  const hostile: readonly (readonly [object, string])[] = [
    [{ type: 'array', items: 'int' }, 'feffffff1f020202'],
    [{ type: 'array', items: 'null' }, 'feffffff1f00'],
    [{ type: 'array', items: { type: 'fixed', name: 'F', size: 0 } }, 'feffffff1f00'],
    [{ type: 'array', items: 'string' }, '02feffffff1f00'],
    [{ type: 'array', items: 'int' }, 'ffffffff1f0200'],
    [{ type: 'array', items: 'int' }, 'ffffffffffffffffffffff'],
    [{ type: 'map', values: 'int' }, 'feffffff1f0200'],
    [{ type: 'array', items: ['null', 'int'] }, '02040000'],
    [tree, '02'.repeat(100_000)]
  ]
  for (const [schema, payload] of hostile) {
    const serde = await avro<unknown>({ registry, schema, topic: 'orders' })
    const bytes = Buffer.concat([Buffer.of(0), Buffer.alloc(4), Buffer.from(payload, 'hex')])
    bytes.writeInt32BE(serde.id as number, 1)
    assert.throws(() => serde.deserialize(bytes, 'orders'), { code: 'SERIALIZATION_FAILED' }, JSON.stringify(schema))
  }
})

test('arrays and maps of every kind of item pass the length check', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const kinds = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'].map((type) => ({
    name: `a_${type}`,
    type
  }))
  const all = record(
    ...kinds,
    { name: 'f', type: { type: 'fixed', name: 'F', size: 3 } },
    { name: 'e', type: { type: 'enum', name: 'E', symbols: ['A', 'B'] } },
    { name: 'u', type: ['null', 'string', 'int'] },
    { name: 'm', type: { type: 'map', values: { type: 'array', items: 'long' } } },
    { name: 'children', type: { type: 'array', items: 'Order' } }
  )
  const one = {
    a_null: null,
    a_boolean: true,
    a_int: -5,
    a_long: 2 ** 40,
    a_float: 0.5,
    a_double: 0.1,
    a_bytes: Buffer.of(1),
    a_string: 'é',
    f: Buffer.of(1, 2, 3),
    e: 'B',
    u: 7,
    m: { k: [1, -(2 ** 50)], none: [] }
  }
  const value = {
    ...one,
    children: [
      { ...one, u: null, children: [] },
      { ...one, u: 'text', children: [] }
    ]
  }
  const serde = await avro<object>({ registry, schema: all, topic: 'orders' })
  const bytes = Buffer.from(serde.serialize(value, 'orders') as Uint8Array)
  assert.deepEqual(JSON.parse(JSON.stringify(serde.deserialize(bytes, 'orders'))), JSON.parse(JSON.stringify(value)))
  // Any byte changed or cut: a value or SERIALIZATION_FAILED, at once.
  for (let at = 5; at < bytes.length; at++)
    for (const wrong of [
      bytes.subarray(0, at),
      Buffer.from(bytes).fill(0xff, at, at + 1),
      Buffer.from(bytes).fill(0x7e, at, Math.min(at + 4, bytes.length))
    ])
      try {
        serde.deserialize(wrong, 'orders')
      } catch (error) {
        assert.equal((error as { code?: unknown }).code, 'SERIALIZATION_FAILED')
      }
})

test('large negative longs keep their sign, and a long with attributes may use all 64 bits', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const serde = async (type: unknown, longs?: 'bigint') => {
    const created = await avro<{ id: unknown }>({
      registry,
      topic: 'orders',
      schema: record({ name: 'id', type }),
      longs
    })
    return created
  }
  const nanos = ['null', { type: 'long', logicalType: 'timestamp-nanos' }]
  const [exact, plain, double] = [await serde('long', 'bigint'), await serde('long'), await serde('double')]
  const [optional, annotated] = [await serde(['null', 'long'], 'bigint'), await serde(nanos, 'bigint')]
  const written = (writer: typeof exact, id: unknown) => Buffer.from(writer.serialize({ id }, 'orders') as Uint8Array)
  for (const id of [-(2 ** 52), -(2 ** 52) - 1, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER]) {
    const bytes = written(exact, BigInt(id))
    assert.equal(hex(written(plain, id)), hex(bytes))
    for (const reader of [plain, double]) assert.deepEqual(reader.deserialize(bytes, 'orders'), { id })
  }
  for (const id of [1_700_000_000_000, 1_700_000_000_123_456_789n, -(2n ** 63n)]) {
    const bytes = written(annotated, id)
    assert.equal(hex(bytes.subarray(5)), hex(written(optional, BigInt(id)).subarray(5)))
    assert.deepEqual(annotated.deserialize(bytes, 'orders'), { id })
  }
  assert.throws(() => written(annotated, 2n ** 63n), /beyond the range/)
})

test('a Map or a promise is refused, and not written as an empty map or a record of defaults', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const schema = record({ name: 'tags', type: ['null', { type: 'map', values: 'int' }], default: null })
  const serde = await avro<unknown>({ registry, topic: 'orders', schema })
  for (const value of [{ tags: new Map([['a', 1]]) }, Promise.resolve({ tags: { a: 1 } }), '{"tags":{"a":1}}'])
    assert.throws(() => serde.serialize(value, 'orders'), /expected an object/)
  class Order {
    tags = { a: 1 }
  }
  assert.equal(hex(serde.serialize(new Order(), 'orders')), hex(serde.serialize({ tags: { a: 1 } }, 'orders')))
})

test('a field that the schema lacks is rejected at any depth, instead of being dropped', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })

  for (const [topic, name] of Object.entries({ plain: 'lines', foreign: 'Größen' })) {
    const line = { type: 'record', name: 'Line', fields: [{ name: 'discount_cents', type: 'int', default: 0 }] }
    const schema = record(total, { name, type: { type: 'array', items: ['null', line] }, default: [] })
    const serde = await avro<object>({ registry, schema, topic })
    const write = (value: object) => hex(serde.serialize(value, topic))

    assert.throws(() => write({ total: 1, card: '4242' }), /shop\.Order has no field "card"\. Remove it/)
    assert.throws(() => write({ total: 1, [name]: [{ discountCents: 500 }] }), /"discountCents".*discount_cents\?/)
    assert.equal(write({ [name]: [{}], card: undefined, pay() {}, total: 1 }), write({ total: 1, [name]: [{}] }))
  }
})

for (const longs of ['number', 'bigint'] as const)
  test(`a timestamp is written from a Date, with longs as ${longs}`, async () => {
    await using fake = await startFakeRegistry()
    const registry = new SchemaRegistry({ url: fake.url })
    let count = 0
    const roundTrip = async (type: unknown, at: unknown) => {
      const topic = `topic-${count++}`
      const serde = await avro<{ at: unknown }>({ registry, schema: record({ name: 'at', type }), topic, longs })
      return serde.deserialize(Buffer.from(serde.serialize({ at }, topic) as Uint8Array), topic).at
    }
    const long = (logicalType: string) => ({ type: 'long', logicalType })
    const millis = long('timestamp-millis')
    const date = new Date(1_700_000_000_123)

    assert.equal(await roundTrip(millis, date), 1_700_000_000_123)
    assert.equal(await roundTrip(millis, new Date(-5)), -5)
    assert.equal(await roundTrip(millis, 7), 7)
    assert.equal(await roundTrip(long('timestamp-micros'), date), 1_700_000_000_123_000)
    assert.deepEqual(await roundTrip({ type: 'array', items: millis }, [date]), [1_700_000_000_123])
    const other = { type: 'record', name: 'Other', fields: [total] }
    for (const [value, read] of [[date, 1_700_000_000_123], [7], [null], [{ total: 1 }]])
      assert.deepEqual(await roundTrip(['null', other, millis], value), read ?? value)
    if (longs === 'bigint') assert.equal(await roundTrip(long('timestamp-nanos'), date), 1_700_000_000_123_000_000n)

    await assert.rejects(roundTrip(millis, new Date(Number.NaN)), /invalid Date/)
    await assert.rejects(roundTrip(long('timestamp-nanos'), new Date('2300-01-01')), /beyond the range/)
    for (const type of ['long', long('local-timestamp-millis'), { type: 'int', logicalType: 'date' }])
      await assert.rejects(roundTrip(type, date), { code: 'SERIALIZATION_FAILED' })
  })
