// A schema decides the type of each large integer, wherever it is and whatever the schema does with it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { z } from 'zod'
import { json, serializeValue } from '../../src/serdes/json.ts'
import type { StandardSchema } from '../../src/serdes/standard-schema.ts'

const ns = 1799461795123 * 1e6
const id = 1234567890123456789n
/** A number is written with these digits, but has another value. */
const roundId = 1234567890123456800n

function assertArrives(schema: StandardSchema, value: unknown): void {
  const serde = json(schema)
  const text = String(serializeValue(serde, value, 't'))
  assert.deepEqual({ value: serde.deserialize(Buffer.from(text), 't') }, schema['~standard'].validate(value))
}

/** A union that reports one issue, with those of all options nested in it as valibot does, or without them. */
function union(options: z.ZodType[], nestsIssues: boolean): StandardSchema {
  const validate = (value: unknown) => {
    const results = options.map((option) => option.safeParse(value))
    const match = results.find(({ success }) => success)
    const nested = nestsIssues ? { type: 'union', issues: results.flatMap(({ error }) => error?.issues ?? []) } : {}
    return match ? { value: match.data } : { issues: [{ message: 'No option matches', ...nested }] }
  }
  return { '~standard': { version: 1, vendor: 'test', validate } }
}

test('a fallback does not replace a large number that the schema transforms', () => {
  const time = z.number().catch(0)
  assertArrives(z.object({ ns: time.transform((each) => each / 1e6) }), { ns })

  for (const type of [z.bigint(), z.coerce.bigint(), z.coerce.bigint().transform((each) => each / 10n), z.unknown()]) {
    const renamed = z.object({ a: time, b: type }).transform(({ a, b }) => ({ ns: a, id: b }))
    assertArrives(z.array(renamed), [
      { a: ns, b: id },
      { a: ns + 1e6, b: roundId }
    ])
  }
})

test('a bigint is read back before it is sent, unless the reader gets the very same value', () => {
  const anyId = z.object({ id: z.unknown() })
  assertArrives(anyId, { id: [id, -id, 2n ** 53n] })
  assert.equal(serializeValue(json(anyId, { strip: true }), { id, more: id } as never, 't'), `{"id":${id}}`)

  const needsField = z.looseObject({ id: z.bigint() }).refine((value) => 'note' in value)
  assert.throws(() => json(needsField).serialize({ id, note: undefined }, 't'), /Once it is JSON/)
})

test('a fallback does not replace an object with a large number and a bigint', () => {
  assertArrives(z.object({ ns: z.number(), id: z.bigint() }).nullable().catch(null), { ns, id })
})

test('each preprocessing step that computes gets a number, and other fields keep their digits', () => {
  const ms = z.preprocess((each: number) => each / 1e6, z.number())
  const schema = z.object({ start: ms, end: ms, ids: z.array(z.coerce.bigint()) })
  assertArrives(schema, { start: ns, end: ns + 1e6, ids: [id, roundId] })
})

test('a Set holds large and small integers of one type', () => {
  assertArrives(z.set(z.bigint()), new Set([id, 1n]))
  assertArrives(z.set(z.number()), new Set([ns, 1]))
  assertArrives(z.set(z.object({ id: z.bigint() })), new Set([{ id }, { id: 1n }]))
})

test('an object in a union of another validator has both a large number and a bigint', () => {
  const options = [
    z.string(),
    z.object({ kind: z.literal('ping') }),
    z.object({ kind: z.literal('order'), ns: z.number(), id: z.bigint() })
  ]
  assertArrives(union(options, false), { kind: 'order', ns, id })
  for (const each of [id, roundId, 5n]) assertArrives(union(options, true), { kind: 'order', ns, id: each })
})
