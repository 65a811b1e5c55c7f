import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorText, formatAddress, splitAddress, withUnusableAddress } from '../src/index.ts'

const unusable = (...addresses: string[]) => withUnusableAddress(addresses.map(splitAddress)).map(formatAddress)

test('an address is unusable when two members have it, or when it is local alongside other machines', () => {
  assert.deepEqual(unusable('a:1', 'b:1', '[fd00::1]:1', '127.example:1'), [])
  assert.deepEqual(unusable('localhost:1', '127.0.0.1:2', '[::1]:3'), [])
  assert.deepEqual(unusable('localhost:1', 'localhost:1'), ['localhost:1', 'localhost:1'])
  assert.deepEqual(unusable('a:1', '[::1]:1', '0.0.0.0:1', '127.0.1.1:1'), ['[::1]:1', '0.0.0.0:1', '127.0.1.1:1'])
})

test('the error of a name with several addresses names each', () => {
  assert.equal(errorText(new AggregateError([new Error('refused'), new Error('timed out')])), 'refused, timed out')
})
