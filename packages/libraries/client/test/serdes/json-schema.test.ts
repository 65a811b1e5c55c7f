// What json(schema) sends is read again, as the same value by every reader.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { z } from 'zod'
import { json, serializeValue } from '../../src/serdes/json.ts'

const sent = (schema: z.ZodType, value: unknown): string => String(serializeValue(json(schema), value, 't'))
const read = (schema: z.ZodType, text: string): unknown => json(schema).deserialize(Buffer.from(text), 't')

const passed = (schema: z.ZodType, value: unknown): unknown => read(schema, sent(schema, value))

class Money {
  currency = 'EUR'
  readonly #cents = 500
  get cents(): number {
    return this.#cents
  }
  get secret(): string {
    return 'hidden'
  }
}

test('dates and bytes come back where the schema asks for them, and text stays text', () => {
  const schema = z.object({
    at: z.array(z.date()),
    text: z.string(),
    bytes: z.instanceof(Buffer),
    either: z.union([z.number(), z.object({ at: z.date() })])
  })
  const value = {
    at: [new Date(1)],
    text: new Date(2).toISOString(),
    bytes: Buffer.from('a'),
    either: { at: new Date(3) }
  }
  assert.deepEqual(read(schema, sent(schema, value)), value)
})

test('a value that the schema could not read again is refused', () => {
  const money = new Money()
  assert.throws(() => sent(z.object({ money: z.instanceof(Money) }), { money }), /Once it is JSON.*money/)
  assert.throws(() => sent(z.set(z.string()).catch(new Set()), new Set(['a'])), /the value is a Set/)
})

test('a date is refused where a fallback of the schema would replace it, and is text where text is allowed', () => {
  const at = new Date(5)
  const withFallback = z.object({ at: z.date().catch(new Date(0)) })
  const withOptional = z.union([z.object({ at: z.date() }), z.object({ note: z.string().optional() })])
  assert.throws(() => sent(z.array(withFallback), [{ at }]), /would lose a Date/)
  assert.throws(() => sent(withOptional, { at }), /would lose a Date/)

  for (const field of [z.unknown(), z.coerce.date().catch(new Date(0)), z.date().transform(Number)]) {
    assert.equal(sent(z.object({ at: field }), { at }), JSON.stringify({ at }))
  }
})

test('stripped fields are not sent, and generated defaults are, even alongside transformations', () => {
  let lastId = 0
  const cents = z
    .number()
    .default(1)
    .transform((euros) => euros * 100)
  const schema = z.object({ id: z.number().default(() => ++lastId), lines: z.array(z.object({ cents })) })

  const text = sent(schema, { password: 'x', lines: [{ cents: 2, note: 'y' }, {}] })

  assert.equal(text, '{"lines":[{"cents":2},{}],"id":1}')
  assert.deepEqual(read(schema, text), { id: 1, lines: [{ cents: 200 }, { cents: 100 }] })
})

test('the time of a default is that of the send', () => {
  assert.match(sent(z.object({ at: z.date().default(() => new Date()) }), {}), /^\{"at":"\d{4}-/)
})

test('fields that a transformation computes or renames are sent as they were given', () => {
  const base = z.object({ net: z.number() })
  assert.equal(
    sent(
      base.transform(({ net }) => ({ net, gross: net * 2 })),
      { net: 1, other: 1 }
    ),
    '{"net":1}'
  )
  assert.equal(
    sent(
      base.transform(({ net }) => ({ amount: net })),
      { net: 1 }
    ),
    '{"net":1}'
  )
})

test('an option that is not a boolean is rejected, because the string "false" would silently count as true', () => {
  for (const name of ['strip', 'defaults']) {
    assert.throws(() => json(z.object({}), { [name]: 'false' }), { code: 'INVALID_CONFIG' })
  }
})

test('data that JSON would lose is rejected with its path, unless the schema strips it', () => {
  const value = { id: 1, tags: new Set(['new']) }
  const refusal = { code: 'SERIALIZATION_FAILED', message: /for t: value\.tags is a Set/ }
  assert.throws(() => json().serialize(value, 't'), refusal)
  assert.throws(() => sent(z.object({ tags: z.any() }), value), refusal)
  assert.throws(() => sent(z.object({ sum: z.unknown() }), { sum: Number.NaN }), /value\.sum is NaN/)

  const narrow = z.object({ id: z.number() })
  assert.equal(serializeValue(json(narrow, { strip: true }), value, 't'), '{"id":1}')
  assert.throws(() => serializeValue(json(narrow, { strip: false }), value, 't'), refusal)
})

test('integers keep their digits, and a schema can ask for a bigint of any size', () => {
  assert.deepEqual(json().deserialize(Buffer.from('{"id":9007199254740993}'), 't'), { id: 9007199254740993n })

  const schema = z.object({ id: z.bigint(), count: z.number(), at: z.date() })
  for (const id of [5n, 9007199254740993n, 1234567890123456800n]) {
    const value = { id, count: 1, at: new Date(0) }
    assert.deepEqual(json(schema).deserialize(Buffer.from(sent(schema, value)), 't'), value)
  }
})

test('the schema decides the type of an integer, whatever its messages say', () => {
  const ns = 1_800_000_000_123_456_789n
  const longs = [z.bigint('no'), z.coerce.bigint(), z.union([z.string(), z.bigint()])]
  for (const id of longs) assert.deepEqual(passed(z.object({ id }), { id: 5n }), { id: 5n })

  const numbers = [z.number(), z.number().catch(0), z.number().optional().catch(undefined), z.json()]
  for (const at of numbers) assert.deepEqual(read(z.object({ at }), `{"at":${ns}}`), { at: Number(ns) })

  assert.equal(
    read(
      z.preprocess((at) => (at as number) / 1e9, z.number()),
      `${ns}`
    ),
    Number(ns) / 1e9
  )

  const mixed = z.object({ at: z.number().catch(0), id: z.coerce.string(), other: z.unknown() })
  const expected = { at: Number(ns), id: String(ns), other: ns }
  assert.deepEqual(read(mixed, `{"at":${ns},"id":${ns},"other":${ns},"stripped":${ns}}`), expected)
  assert.throws(() => sent(z.object({ id: z.bigint().catch(0n) }), { id: 5n }), /lose a BigInt at value\.id/)
})

test('each option of a union is tried with the JSON as it was written', () => {
  const options = [
    z.object({ x: z.string() }),
    z.object({ x: z.number(), at: z.date() }),
    z.object({ x: z.bigint(), n: z.number(), on: z.instanceof(Temporal.PlainDate) }),
    z.array(z.string()),
    z.set(z.number())
  ]
  const values = [
    { x: 5, at: new Date(1) },
    { x: 5n, n: 6, on: Temporal.PlainDate.from('2027-01-02') },
    new Set([1, 2])
  ]
  assert.deepEqual(passed(z.array(z.union(options)), values), values)
})

test('a Map is written as its entries and a Set as its items, without the fields that the schema strips', () => {
  const schema = z.object({
    users: z.map(z.bigint(), z.object({ at: z.date() })),
    none: z.set(z.string()),
    any: z.any()
  })
  const value = { users: new Map([[1n, { at: new Date(0), password: 'x' }]]), none: new Set(), any: new Map() }
  assert.equal(sent(schema, value), '{"users":[[1,{"at":"1970-01-01T00:00:00.000Z"}]],"none":[],"any":{}}')
  assert.deepEqual(read(z.map(z.string(), z.number()), '{"a":1}'), new Map([['a', 1]]))

  const renamed = z.object({ tags: z.set(z.string()) }).transform(({ tags }) => ({ count: tags.size }))
  assert.deepEqual(passed(renamed, { tags: new Set(['a']) }), { count: 1 })
  const circular = new Map<string, unknown>()
  assert.throws(() => sent(z.map(z.string(), z.any()), circular.set('a', circular)), /circular/)
})

test('a record that does not fit is not accepted as another type', () => {
  const optional = { note: z.string().optional() }
  const misfits: [z.ZodType, string][] = [
    [z.object(optional), '[1]'],
    [z.object(optional), '"2027-01-02"'],
    [z.object({ size: z.number() }), '[1]'],
    [z.strictObject(optional), '{"other":1}'],
    [z.strictObject({ message: z.string() }), '{"name":"Error","message":"no"}'],
    [z.instanceof(Temporal.PlainDate), '"2027-01-02T10:00:00"'],
    [z.instanceof(Int8Array), '{"0":300}'],
    [z.bigint(), '1.5']
  ]
  for (const [field, text] of misfits) {
    assert.throws(() => read(z.object({ field }), `{"field":${text}}`), /does not fit its schema: field/, text)
  }
})

test('a getter is written only if the schema names it', () => {
  const money = new Money()
  for (const cents of [z.number(), z.number().default(0)]) {
    assert.equal(sent(z.object({ currency: z.string(), cents }), money), '{"currency":"EUR","cents":500}')
  }
  for (const schema of [z.any(), z.looseObject({}), z.any().refine((given) => given.secret !== '')]) {
    assert.equal(sent(schema, money), '{"currency":"EUR"}')
  }
  const renamed = z.object({ cents: z.number().default(0) }).transform(({ cents }) => ({ amount: cents }))
  assert.throws(() => sent(renamed, money), /would lose a getter/)
})

test('a key is refused rather than written with other bytes than JSON.stringify gives it', () => {
  const key = (schema: z.ZodType, value: unknown) => json(schema).serialize(value, 't')
  assert.throws(() => key(z.object({ cents: z.number().default(0) }), new Money()), /A key for t has a getter/)
  assert.throws(() => key(z.any(), [Uint8Array.of(1)]), /A key for t has a getter or a Uint8Array/)
  assert.throws(() => json().serialize([Uint8Array.of(1)], 't'), /value\[0\] is a Uint8Array/)
  assert.equal(key(z.object({ cents: z.number() }), new Money()), '{"currency":"EUR","cents":500}')
})

test('bytes are a Buffer unless the schema describes their JSON form', () => {
  const form = z.object({ type: z.literal('Buffer'), data: z.array(z.number()) })
  const text = JSON.stringify({ form: Buffer.of(1), any: [Buffer.of(2)] })
  const expected = { form: { type: 'Buffer', data: [1] }, any: [Buffer.of(2)] }
  assert.deepEqual(read(z.object({ form, any: z.unknown() }).readonly(), text), expected)
})

test('with longs: number, every integer is read as JSON.parse reads it', () => {
  const text = '[9007199254740993,5]'
  assert.deepEqual(json({ longs: 'number' }).deserialize(Buffer.from(text), 't'), JSON.parse(text))
  assert.throws(() => json({ longs: 'string' as never }), { code: 'INVALID_CONFIG' })
})

test('an error comes back with the errors that are its cause or its parts', () => {
  const schema = z.instanceof(Error)
  const inner = { name: 'RangeError', message: 'inner' }
  const readError = (fields: object) => Object(read(schema, JSON.stringify({ message: 'outer', ...fields })))

  const aggregate = readError({ name: 'AggregateError', errors: [inner, 'text'], cause: inner })
  assert.ok(aggregate instanceof AggregateError)
  assert.deepEqual([aggregate.errors, aggregate.cause], [[new RangeError('inner'), 'text'], new RangeError('inner')])
  assert.deepEqual(Object.keys(aggregate), [])

  const other = readError({ name: 'TypeError', errors: [inner], cause: { status: 503 } })
  assert.deepEqual([{ ...other }, other.cause], [{ errors: [inner] }, { status: 503 }])
})

test('the keys and values of a Map, and the items of a Set, come back in their types', () => {
  const [first, second] = [new Date(1), new Date(2)]
  const rows: [z.ZodType, unknown][] = [
    [z.map(z.date(), z.bigint()), new Map().set(first, 1n).set(second, 2n)],
    [z.map(z.object({ at: z.date() }), z.date()), new Map().set({ at: first }, second).set({ at: second }, first)],
    [z.map(z.bigint(), z.bigint()), new Map().set(1n, 2n).set(3n, 4n)],
    [z.set(z.object({ at: z.date(), id: z.bigint() })), new Set([first, second].map((at) => ({ at, id: 1n })))]
  ]
  for (const [schema, value] of rows) assert.deepEqual(passed(schema, value), value)
})

test('a schema may give the parts of a path as objects', () => {
  const { validate, ...rest } = z.object({ list: z.array(z.object({ at: z.date(), id: z.bigint() })) })['~standard']
  const withObjects = (value: unknown) => {
    const result = validate(value) as { issues?: { path: PropertyKey[] }[] }
    const issues = result.issues?.map((issue) => ({ ...issue, path: issue.path.map((key) => ({ key })) }))
    return issues === undefined ? result : { issues }
  }
  const schema = { '~standard': { ...rest, validate: withObjects } } as never
  const value = { list: [1, 2].map((at) => ({ at: new Date(at), id: BigInt(at) })) }
  assert.deepEqual(passed(schema, value), value)
})
