import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Shares } from '../src/index.ts'

test('a share is limited for its owner and in total, and is given back once', () => {
  const shares = new Shares(3, 2)
  const [giveBack, , third] = ['a', 'a', 'a'].map((owner) => shares.take(owner))
  assert.equal(third, undefined, 'one owner gets two')
  assert.ok(shares.take('b'))
  assert.equal(shares.take('c'), undefined, 'all get three')

  giveBack?.()
  giveBack?.()
  assert.ok(shares.take('c'))
  assert.equal(shares.take('c'), undefined)
})
