import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isRightLookup } from './play/lookups.ts'

test('a lookup is right only if the row was in that state within a few seconds of it', () => {
  const changes = [
    { atMs: 10_000, isPresent: true },
    { atMs: 20_000, isPresent: false }
  ]
  const listRight = (isPresent: boolean) =>
    [5, 9, 11, 15, 19, 21, 25].filter((seconds) => isRightLookup(changes, { atMs: seconds * 1000, isPresent }))
  assert.deepEqual(listRight(true), [9, 11, 15, 19, 21])
  assert.deepEqual(listRight(false), [5, 9, 11, 19, 21, 25])
})
