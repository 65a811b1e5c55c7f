import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fromOffset } from '../src/position.ts'
import { Drift } from '../src/tables/shape.ts'
import type { TableState } from '../src/tables/state.ts'
import { completeGeneration, findRepeat, findState, startGeneration, withState } from '../src/tables/transitions.ts'

const TABLE = { schema: 'public', name: 't' }
const REQUEST = { tableId: 1, isIncremental: false, reload: 'automatic' } as const

function complete(owed: Drift): TableState {
  const loading = { shape: { columns: [] }, generation: { id: 9, isComplete: false }, publishedIn: 5, owed }
  const position = withState(fromOffset({ system: '1', lsn: '0/10' }), 'public.t', loading as unknown as TableState)
  return findState(completeGeneration(position, TABLE), TABLE) ?? assert.fail()
}

test('a snapshot that an earlier release began after a rollback marks no rows', () => {
  const state = complete(Drift.NONE)
  assert.equal(findRepeat(state, REQUEST)?.publishedIn, 9)
  // That release keeps the fields that it does not know.
  assert.equal(findRepeat(startGeneration(state, 20), REQUEST), undefined)
})

test('a migration during a marked snapshot marks the next one too', () => {
  assert.equal(findRepeat(startGeneration(complete(Drift.VALUES), 20), REQUEST)?.publishedIn, 5)
})
