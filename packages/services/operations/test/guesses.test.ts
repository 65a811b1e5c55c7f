import assert from 'node:assert/strict'
import { test } from 'node:test'
import { guess } from '../src/records/guesses.ts'

test('a large generated id is read as an int64, and a double is not', () => {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(1850000000000000001n)
  assert.deepEqual(guess(bytes), { format: 'probably an int64', text: '1850000000000000001' })
  bytes.writeDoubleBE(0.1)
  assert.equal(guess(bytes), undefined)
})
