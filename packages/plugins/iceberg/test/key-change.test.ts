import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findEqualKeys } from '../src/heuristics/key-change.ts'

async function* keys(...ids: number[]) {
  for (const id of ids) yield [id]
}

test('keys that are too many to compare are not taken for different ones', async () => {
  assert.equal(await findEqualKeys(keys(1, 2, 3), 3), undefined)
  assert.match(String(await findEqualKeys(keys(1, 2, 3, 4), 3)), /too many rows to check/)
})
