import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Marks, type Progress } from '../../src/watermarks/marks.ts'

const INPUT = { topic: 'input', partition: 0 }
const LINK = { topic: 'link', partition: 0 }

const progress = (offset: number, end: number, time = -1): Progress[] => [{ offset, end, time, awaitedTime: -1 }]

test('a timestamp is not complete while unread records may have it too', () => {
  const marks = new Marks({
    groups: [
      { id: 0, sources: new Set(['input']), sinks: new Set(['link']), stores: [] },
      { id: 1, sources: new Set(['link']), sinks: new Set(), stores: [] }
    ],
    links: ['link']
  })
  // The input has two records with the timestamp 1000, and each is forwarded to the link.
  const readUpTo = (offset: number) => {
    const snapshot = new Map([
      ['input', progress(offset, 2, 1000)],
      ['link', progress(offset, offset)]
    ])
    marks.update(snapshot, 1000)
    return [marks.inExternal(INPUT, { offset, time: 1000 }).time, marks.inLink(LINK, offset).time]
  }

  assert.deepEqual(readUpTo(1), [999, 999])
  assert.ok(marks.hasPassed(1000), 'the slowest task does not wait for itself')
  assert.deepEqual(readUpTo(2), [1000, 1000])
})
