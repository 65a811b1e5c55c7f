import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type BudgetHolder, MemoryBudget } from '../src/memory-budget.ts'

function holder(name: string, woken: string[]): BudgetHolder {
  return { onBudget: () => void woken.push(name) }
}

test('a full budget lets one holder continue, and wakes the others in their order', () => {
  const budget = new MemoryBudget(100)
  const woken: string[] = []
  const [a, b, c] = ['a', 'b', 'c'].map((name) => holder(name, woken))
  budget.reserve(100)
  assert.deepEqual([budget.mayGrow(a), budget.mayGrow(b), budget.mayGrow(c)], [true, false, false])
  budget.leave(a)
  assert.deepEqual(woken, ['b'])
  budget.release(50)
  assert.deepEqual(woken, ['b', 'c'])
})

test('no holder continues on a full budget while bytes are pinned, because those are released without help', () => {
  const budget = new MemoryBudget(100)
  const woken: string[] = []
  const [a, b] = ['a', 'b'].map((name) => holder(name, woken))
  budget.pin(10)
  budget.reserve(100)
  assert.deepEqual([budget.mayGrow(a), budget.mayGrow(b)], [false, false])
  budget.unpin(10)
  assert.deepEqual(woken, ['a'])
  assert.equal(budget.isFull, true)
})

test('a principal that has used up the budget leaves a quarter to the others, and no more than that', () => {
  const budget = new MemoryBudget(100)
  const woken: string[] = []
  const [a, b, c] = ['a', 'b', 'c'].map((name) => holder(name, woken))
  const [alice, bob, carol] = ['alice', 'bob', 'carol'].map((name) => budget.join(name))
  alice.reserve(500)
  assert.equal(alice.isFull, true)
  assert.equal(bob.isFull, false)
  assert.equal(budget.usedBytes, 75)
  bob.reserve(25)
  assert.equal(bob.mayGrow(b), true)
  assert.equal(carol.mayGrow(c), false)
  assert.equal(alice.mayGrow(a), false)
  alice.release(500)
  assert.deepEqual(woken.toSorted(), ['a', 'c'])
  assert.equal(budget.usedBytes, 25)
})

test('the one holder that may continue on a full budget is not stopped by the share of its principal', () => {
  const budget = new MemoryBudget(100)
  const woken: string[] = []
  const [first, second, other] = ['first', 'second', 'other'].map((name) => holder(name, woken))
  const [alice, bob] = ['alice', 'bob'].map((name) => budget.join(name))
  alice.reserve(100)
  assert.equal(alice.mayGrow(first), true)
  alice.release(50)
  bob.reserve(60)
  assert.equal(alice.mayGrow(second), true)
  alice.reserve(60)
  assert.equal(alice.mayGrow(first), false)
  assert.equal(alice.mayGrow(second), true)
  assert.equal(bob.mayGrow(other), false)
  alice.leave(second)
  assert.deepEqual(woken, ['first'])
})

test('patient holders wait until a sixteenth is free, even when one may continue without room', () => {
  const budget = new MemoryBudget(100)
  const woken: string[] = []
  const [a, b, gone] = ['a', 'b', 'gone'].map((name) => holder(name, woken))
  assert.equal(budget.requestRoom(a), true)
  budget.reserve(150)
  assert.deepEqual([budget.requestRoom(gone), budget.requestRoom(a), budget.requestRoom(b)], [false, false, false])
  budget.leave(gone)
  budget.release(56)
  assert.deepEqual(woken, [])
  budget.release(1)
  assert.deepEqual(woken, ['a', 'b'])
})

test('a holder that has left gets no exemption, and a share lasts until its last connection parts', () => {
  const budget = new MemoryBudget(100)
  const woken: string[] = []
  const [a, gone, c] = ['a', 'gone', 'c'].map((name) => holder(name, woken))
  const [alice, , bob] = ['alice', 'alice', 'bob'].map((name) => budget.join(name))
  alice.reserve(95)
  assert.equal(alice.isNearlyFull, true)
  assert.equal(alice.requestRoom(a), false)
  assert.equal(bob.isNearlyFull, false)
  bob.reserve(25)
  assert.equal(bob.isNearlyFull, true)
  assert.equal(alice.mayGrow(a), true)
  assert.equal(alice.mayGrow(gone), false)
  assert.equal(bob.mayGrow(c), false)
  alice.part(gone, 0)
  assert.equal(budget.seenBy('alice'), alice)
  alice.part(a, 95)
  assert.equal(budget.seenBy('alice'), budget)
  assert.deepEqual(
    woken.filter((name) => name !== 'a'),
    ['c']
  )
  assert.equal(budget.isExempt(a), false)
  assert.equal(budget.isExempt(c), false)
})

test('a principal without bytes waits for a full budget, until the last pin has ended', () => {
  const budget = new MemoryBudget(100)
  const [share, waiting] = [budget.join('alice'), holder('a', [])]
  for (const bytes of [1, 100]) budget.pin(bytes)
  budget.unpin(1)
  assert.equal(share.requestRoom(waiting), false)
  assert.equal(share.mayGrow(waiting), false)
})
