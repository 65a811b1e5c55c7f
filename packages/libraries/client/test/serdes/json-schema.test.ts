// What json(schema) sends is read again, as the same value by every reader.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { z } from 'zod'
import { json, serializeValue } from '../../src/serdes/json.ts'

const sent = (schema: z.ZodType, value: unknown): string => String(serializeValue(json(schema), value, 't'))
const read = (schema: z.ZodType, text: string): unknown => json(schema).deserialize(Buffer.from(text), 't')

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
  assert.throws(() => sent(z.object({ tags: z.set(z.string()) }), { tags: new Set() }), /Once it is JSON.*tags/)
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
  for (const tags of [z.any(), z.set(z.string())]) assert.throws(() => sent(z.object({ tags }), value), refusal)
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
