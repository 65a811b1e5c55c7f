import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DAY_MINUTES, DaySeries } from '../src/day-series.ts'

const UNKNOWN = Number.NaN
const START = 29_000_000
const figures = (parts: Record<string, number>, isPartial = false) => ({
  total: 1,
  parts: new Map(Object.entries(parts)),
  isPartial
})

test('a part is 0 in the minutes that leave it out, and unknown in skipped and partial ones', () => {
  const series = new DaySeries()
  assert.deepEqual(series.read(), [])
  series.add(START, figures({}))
  series.add(START + 1, figures({ a: 5 }))
  series.add(START + 3, figures({}))
  series.add(START + 4, figures({ b: 7 }, true))
  assert.deepEqual(series.read(), [1, 1, UNKNOWN, 1, 1])
  assert.deepEqual(series.read('a'), [0, 5, UNKNOWN, 0, UNKNOWN])
  assert.deepEqual(series.read('b'), [0, 0, UNKNOWN, 0, 7])
})

test('the newest day is kept, and a clock that is set back begins a new one', () => {
  const series = new DaySeries()
  for (let minute = 0; minute < 2000; minute++) series.add(START + minute, { total: minute })
  assert.deepEqual(
    series.read(),
    Array.from({ length: DAY_MINUTES }, (_, index) => 2000 - DAY_MINUTES + index)
  )
  series.add(START, { total: 3 })
  assert.deepEqual([series.minute, series.read()], [START, [3]])
})

test('a part without room is unknown, until others have been 0 for a day', () => {
  const series = new DaySeries()
  series.add(START, figures(Object.fromEntries(Array.from({ length: 500 }, (_, index) => [`old-${index}`, 1]))))
  for (let minute = 1; minute <= DAY_MINUTES; minute++) series.add(START + minute, figures({ new: 2 }))
  assert.deepEqual(series.read('new').slice(-2), [UNKNOWN, 2])
})

test('a clock that was set back leaves no part of the later minutes', () => {
  const series = new DaySeries()
  series.add(100, { total: 1, parts: new Map(Array.from({ length: 500 }, (_, index) => [`${index}`, 1])) })
  series.add(99, { total: 2, parts: new Map([['new', 2]]) })
  assert.deepEqual(series.read('new'), [2])
})
