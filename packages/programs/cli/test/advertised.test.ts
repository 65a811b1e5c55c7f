import assert from 'node:assert/strict'
import { test } from 'node:test'
import { advertisedHint } from '../src/tool/advertised.ts'

test('an unreachable broker is reported by its advertised address, unless the user gave that address', () => {
  for (const [address, given] of [
    ['localhost:9092', 'other:1, PLAINTEXT://localhost:9092'],
    ['::1:9092', '[::1]:9092'],
    ['[::1]:9092', '::1:9092']
  ])
    assert.equal(advertisedHint(address, given), undefined)
  assert.match(
    String(advertisedHint('kafka:9092', 'localhost:9092')),
    /^A broker of the cluster advertises kafka:9092 /
  )
})
