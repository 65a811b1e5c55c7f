import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Floor, moveFloor, NO_FLOOR } from '../src/floor.ts'

/** Each search is [the running transactions, first position, last position]. */
function floors(...searches: [string[], number?, number?][]): Floor[] {
  let floor = NO_FLOOR
  return searches.map(([runningIds, first, last = first]) => {
    const found = first === undefined ? undefined : { first: BigInt(first), last: BigInt(Number(last)) }
    floor = moveFloor(floor, { runningIds, found })
    return floor
  })
}

const positions = (list: Floor[]): number[] => list.map(({ position }) => Number(position))

test('the floor follows two searches behind, even beside an open transaction', () => {
  const list = floors([['7'], 1, 10], [['7'], 11, 20], [['7'], 21, 30], [['7']], [['7']])
  assert.deepEqual(positions(list), [0, 0, 10, 20, 30])
})

test('a running transaction keeps the floor from before it was listed', () => {
  const list = floors([[], 1, 10], [[], 11, 20], [[], 21, 30], [['7'], 31, 40], [['7', '9'], 41, 50], [['9']])
  assert.deepEqual(Object.fromEntries(list[4].running), { 7: 10n, 9: 20n })
  assert.deepEqual(Object.fromEntries(list[5].running), { 9: 20n })
})

test('the floor stays below a row that was committed late, until that row is gone', () => {
  assert.deepEqual(positions(floors([['7'], 5, 10], [['7']], [['7']], [[], 3], [[]])), [0, 0, 10, 2, 10])
})
