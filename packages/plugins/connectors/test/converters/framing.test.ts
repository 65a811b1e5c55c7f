import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DataError } from '@odradek/connect'
import { unframe } from '../../src/converters/framing.ts'

test('a record that ends within its schema id is bad data, and one that ends after it has an empty payload', () => {
  for (const idBytes of [4, 8] as const) {
    const read = (size: number) => unframe({ idBytes }, Buffer.alloc(size), { topic: 'orders', headers: [] })
    for (let size = 0; size <= idBytes; size++) assert.throws(() => read(size), DataError)
    assert.deepEqual(read(idBytes + 1), { id: 0, payload: Buffer.alloc(0) })
  }
})
