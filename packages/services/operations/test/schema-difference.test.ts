import assert from 'node:assert/strict'
import { test } from 'node:test'
import { differenceLines, schemaLines } from '../src/schema-difference.ts'

const longestCommon = (a: string, b: string): number =>
  a === '' || b === ''
    ? 0
    : a[0] === b[0]
      ? 1 + longestCommon(a.slice(1), b.slice(1))
      : Math.max(longestCommon(a.slice(1), b), longestCommon(a, b.slice(1)))

test('a difference has both versions, and keeps as many lines as possible', () => {
  const texts = Array.from({ length: 40 }, (_, number) => (number * number).toString(3).slice(1))
  for (const old of texts)
    for (const next of texts) {
      const lines = differenceLines([...old], [...next])
      const without = (marks: string) => lines.flatMap(({ mark, text }) => (marks.includes(mark) ? [] : text)).join('')
      assert.deepEqual(without('+'), old)
      assert.deepEqual(without('-'), next)
      assert.deepEqual(without('+-').length, longestCommon(old, next))
    }
})

test('each field of a schema has a line, with the digits of its numbers', () => {
  const schema = '{"fields":[{"name":"a","default":9007199254740993},{"name":"b","type":["null"]}]}'
  assert.deepEqual(schemaLines({ schemaType: 'AVRO', schema, references: [] }), [
    '{',
    '  "fields": [',
    '    {"name": "a", "default": 9007199254740993},',
    '    {"name": "b", "type": ["null"]}',
    '  ]',
    '}'
  ])
})
