import assert from 'node:assert/strict'
import { test } from 'node:test'
import { json, string } from '@odradek/client'
import { movedValues } from '../../src/serdes/moved-values.ts'
import { resolveSerde, toBytes } from '../../src/serdes/serde-source.ts'

test('a moved topic keeps the bytes of values that suit its serde, and never replaces a custom serde with JSON', () => {
  const resolve = (serdes: Parameters<typeof movedValues>[0]) => resolveSerde(movedValues(serdes), {}, 'value')
  const moved = resolve({ output: string(), input: json() })
  assert.equal(String(toBytes(moved, 'tea', 't')), 'tea')
  assert.deepEqual(moved.deserialize(toBytes(moved, { item: 'tea' }, 't'), 't'), { item: 'tea' })

  const encrypting = { serialize: () => assert.fail('unwritable'), deserialize: () => assert.fail() }
  assert.throws(() => toBytes(resolve({ output: encrypting, input: undefined }), 'secret', 't'), /unwritable/)
})
