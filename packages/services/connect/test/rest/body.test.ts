import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { NumberText } from '../../src/converters/json-text.ts'
import { parseBody } from '../../src/rest/body.ts'

const SCALARS = ['0', '-0', '10.0', '1E+400', '-2e-3', '9007199254740993', 'true', 'false', 'null', '"7"', '"\\"1,2"']
const KEYS = ['"a"', '"1"', '"0"', '"__proto__"', '"\\\\"']

test('numbers of a body keep their text, as with a reviver', () => {
  const random = createPrng(1)
  const json = (depth: number): string => {
    const kind = random.below(depth > 3 ? 1 : 3)
    if (kind === 0) return random.pick(['', ' ', '\n']) + random.pick(SCALARS)
    const items = Array.from({ length: random.below(5) }, () => json(depth + 1))
    return kind === 1 ? `[${items}]` : `{${items.map((item) => `${random.pick(KEYS)}:${item}`)}}`
  }
  const revive = (_: string, value: unknown, context?: { source?: string }): unknown =>
    typeof value === 'number' ? new NumberText(context?.source ?? '') : value
  for (let round = 0; round < 500; round++) {
    const body = json(0)
    assert.deepEqual(parseBody(`\uFEFF${body}`, true), JSON.parse(body, revive), body)
  }
  for (const body of ['[01]', '[1.]', '{"a":1 2}', '[--1]']) assert.throws(() => parseBody(body, true), { status: 400 })
})
