import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeName, decodeUuid, encodeUuid } from '../src/recent-values.ts'

test('uuids that differ in one byte are not confused, whether they are cached or not', () => {
  for (let position = 1; position <= 16; position++) {
    for (const byte of [0, 1, 1, 255, 255, 0]) {
      const bytes = Buffer.alloc(18).fill(byte, position, position + 1)
      const text = bytes.toString('base64url', 1, 17)
      assert.equal(decodeUuid(bytes, 1), text)

      const written = Buffer.alloc(18).fill(7, 1, 17)
      assert.equal(encodeUuid(written, 1, text), true)
      assert.deepEqual(written, bytes)
    }
  }
})

test('a text that is not a uuid is refused every time', () => {
  for (const text of ['', 'A'.repeat(23), '!'.repeat(22), '!'.repeat(22)]) {
    assert.equal(encodeUuid(Buffer.alloc(16), 0, text), false)
  }
})

test('names that differ in one byte are not confused, and invalid UTF-8 is replaced', () => {
  for (const name of ['a', 'orders', 'café', 'x'.repeat(60)]) {
    for (let position = 1; position <= name.length; position++) {
      for (const byte of [0x61, 0x61, 0x62, 0xe9, 0xe9]) {
        const bytes = Buffer.from(` ${name}`).fill(byte, position, position + 1)
        assert.equal(decodeName(bytes, 1, bytes.length - 1), bytes.toString('utf8', 1))
      }
    }
  }
})
