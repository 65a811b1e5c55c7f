import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KeyMarks, Mark } from '../../src/repair/key-marks.ts'

test('a mark only rises, and a key that is added again keeps its mark and takes no room', () => {
  const marks = new KeyMarks(3)
  for (const key of 'ab') marks.add(key)
  const raised = [Mark.TOMBSTONE, Mark.TOMBSTONE, Mark.VALUE, Mark.TOMBSTONE].map((mark) => marks.raise('a', mark))
  assert.deepEqual([raised, marks.raise('c', Mark.VALUE)], [[true, false, true, false], false])

  marks.add('a')
  assert.deepEqual([marks.room, ...[...'abc'].map((key) => marks.get(key))], [1, Mark.VALUE, Mark.NOTHING, undefined])
})

test('a full set keeps the mark of each key', () => {
  for (let capacity = 1; capacity < 40; capacity++) {
    const marks = new KeyMarks(capacity)
    const keys = Array.from({ length: capacity }, (_, at) => `user-${at}`)
    const expected = keys.map((_, at) => Object.values(Mark)[at % 3])
    for (const key of keys) marks.add(key)
    for (const [at, key] of keys.entries()) marks.raise(key, expected[at])
    assert.deepEqual([marks.room, ...[...keys, 'other'].map((key) => marks.get(key))], [0, ...expected, undefined])
  }
})
