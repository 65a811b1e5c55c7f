import assert from 'node:assert/strict'
import { test } from 'node:test'
import { atEndOfTurn } from '../src/end-of-turn.ts'

function createLoop() {
  const deferred: (() => void)[] = []
  const timers = { defer: (callback: () => void) => void deferred.push(callback) }
  return { deferred, add: (step: () => unknown) => atEndOfTurn(timers, step), turn: () => deferred.shift()?.() }
}

test('steps and the steps that they add share one turn, but an endless chain does not block the loop', () => {
  const { deferred, add, turn } = createLoop()
  const seen: string[] = []
  const chain = (number: number) => () => seen.push(`chain ${number}`) && add(chain(number + 1))
  add(chain(1))
  add(() => seen.push('other'))
  assert.equal(deferred.length, 1)
  turn()
  assert.deepEqual(seen.splice(0), ['chain 1', 'other', 'chain 2'])
  turn()
  assert.deepEqual(seen, ['chain 3', 'chain 4'])
})

test('a step that throws does not drop the others', () => {
  const { deferred, add, turn } = createLoop()
  let runs = 0
  add(() => assert.fail('planned'))
  add(() => runs++)
  assert.throws(turn, /planned/)
  turn()
  assert.deepEqual([runs, deferred.length], [1, 0])
})
