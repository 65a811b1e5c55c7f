import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JsonSplitter } from '../src/index.ts'

/** Splits `text` in pieces of every size, and checks that the results agree. */
function split(text: string, splitsArrays = false): { values: string[]; isComplete: boolean } {
  const bytes = Buffer.from(text)
  const results = Array.from(bytes.keys(), (index) => {
    const splitter = new JsonSplitter({ splitsArrays, check() {} })
    const values: Buffer[] = []
    for (let at = 0; at < bytes.length; at += index + 1)
      values.push(...splitter.read(bytes.subarray(at, at + index + 1)))
    return { values: values.map(String), isComplete: splitter.isComplete }
  })
  for (const result of results) assert.deepEqual(result, results[0])
  return results[0]
}

test('values keep their bytes, wherever the pieces end', () => {
  const values = ['{"a": "à }\\" \\\\", "b": [1.10, {}]}', '[{}, [2]]', '"x y"', '9007199254740993']
  assert.deepEqual(split(`\ufeff ${values.join('\r\n')}\n`), { values, isComplete: true })
  assert.deepEqual(split(`[${values.join(', ')}]`, true), { values, isComplete: true })
  assert.deepEqual(split('{}{}[][1]', true), { values: ['{}', '{}', '1'], isComplete: true })
})

test('a malformed value is yielded whole, and input that ends early is incomplete', () => {
  assert.deepEqual(split('{"a":[1}{}').values, ['{"a":[1}', '{}'])
  assert.deepEqual(split('[{} {},1 2]', true).values, ['{} {}', '1 2'])
  for (const text of ['{"a":"}', '{{}', '[{},']) assert.equal(split(text, true).isComplete, false, text)
})

test('each part is checked before it is held, and after the earlier values were yielded', () => {
  const events: string[] = []
  const splitter = new JsonSplitter({ check: (part, heldBytes) => events.push(`${heldBytes}+${part.length}`) })
  for (const piece of ['{} {"a"', ':1}']) {
    for (const value of splitter.read(Buffer.from(piece))) events.push(String(value))
  }
  assert.deepEqual(events, ['0+2', '{}', '0+4', '4+3', '{"a":1}'])
})
