import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compareOutput, type Events, OUTPUTS, type Output } from './outputs.ts'

const RESTART = { fromMs: 100_000, toMs: 105_000 }

/** Takes results such as `a1`, which is a key and a value. All come from one instance, at one time. */
function compare(found: string, { output = 'clicks' as Output, atMs = 0, events = {} as Partial<Events> } = {}) {
  const parse = (text: string) => text.split(' ').map(([key, value]) => ({ key, value }))
  const results = parse(found).map((entry, index) => ({
    ...entry,
    instance: index < 2 ? `first-${index}` : 'later',
    at: new Date(atMs)
  }))
  return compareOutput(
    output,
    { expected: parse('a1 a2 b1'), results },
    { restarts: [RESTART], failedInstances: [], ...events }
  )
}

test('the results of different keys may arrive in any order', () => {
  assert.deepEqual(compare('b1 a1 a2'), [])
})

for (const [fault, found, difference] of [
  ['a missing result', 'a2 b1', 'key "a", result 1: expected "1", but found "2"'],
  ['a missing key', 'a1 a2', 'key "b", result 1: expected "1", but found nothing'],
  ['a repeated result', 'a1 a1 a2 b1', 'key "a", result 2: expected "2", but found "1"'],
  ['a repeated last result', 'a1 a2 b1 b1', 'key "b", result 2: expected nothing, but found "1"'],
  ['a changed result', 'a1 a2 b9', 'key "b", result 1: expected "1", but found "9"'],
  ['an unexpected key', 'a1 a2 b1 c1', 'key "c", result 1: expected nothing, but found "1"'],
  ['a changed order', 'a2 a1 b1', 'key "a", result 1: expected "1", but found "2"']
]) {
  test(`${fault} is a difference`, () => assert.deepEqual(compare(found), [difference]))
}

test('only a job may repeat, and only at the restart of a node', () => {
  const count = (output: Output, atMs: number) => compare('a1 a2 b1 b1', { output, atMs }).length
  assert.deepEqual(
    [count('jobs', 99_000), count('jobs', 90_000), count('jobs', 106_000), count('clicks', 99_000)],
    [0, 1, 1, 1]
  )
})

test('an instance that lacks a step may have one record repeated, and must not handle a second', () => {
  assert.deepEqual(compare('a1 a1 a2 b1', { events: { failedInstances: ['first-0'] } }), [])
  assert.deepEqual(compare('a1 b1 a2 a2', { events: { failedInstances: ['later'] } }), [
    'later has stopped only after 2 records'
  ])
})

test('a total is expected once the grace of its window has ended', () => {
  const order = (timeMs: number, cents: number) => ({
    id: 1,
    customer: 'ann',
    writer: 'a',
    product: 'tea',
    timeMs,
    cents
  })
  const orders = [order(0, 1), order(1999, 2), order(2000, 4), order(8000, 8)]
  assert.deepEqual(OUTPUTS.totals.expect(orders), [{ key: 'tea 0', value: '3' }])
})
