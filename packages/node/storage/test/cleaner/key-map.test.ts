import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KeyMap } from '../../src/cleaner/key-map.ts'

const framed = (key: Buffer): [Buffer, number, number] => [
  Buffer.concat([Buffer.of(7), key, Buffer.of(9)]),
  1,
  1 + key.length
]

test('the latest offset of each key is that of a Map, for keys from no byte to more than a chunk', () => {
  let state = 1
  const below = (bound: number): number => {
    state = (state * 48271) % (2 ** 31 - 1)
    return state % bound
  }
  const someKey = (): Buffer => {
    if (below(5000) === 0) return Buffer.alloc(1_100_000 + below(2), below(2))
    return below(3) === 0 ? Buffer.alloc(below(40), below(3)) : Buffer.from(`order-${below(30_000)}`)
  }
  const keys = new KeyMap(1 << 30, 12_345)
  const expected = new Map<string, number>()
  for (let offset = 2 ** 40; offset < 2 ** 40 + 40_000; offset++) {
    const [written, read] = [someKey(), someKey()]
    keys.put(...framed(written), offset)
    expected.set(written.toString('latin1'), offset)
    assert.equal(keys.get(read, 0, read.length), expected.get(read.toString('latin1')) ?? -1)
  }
  assert.equal(keys.size, expected.size)
  for (const [key, offset] of expected) assert.equal(keys.get(...framed(Buffer.from(key, 'latin1'))), offset)
})

test('a record is replaced when a later one has its key, before the added ones, among them, and far after the first', () => {
  const offsets = [0, 2 ** 27 - 150, 2 ** 40].flatMap((base) => Array.from({ length: 300 }, (_, at) => 50 + base + at))
  const keyAt = (offset: number) => Buffer.from(`order-${offset % 7 === 0 ? offset : (offset * 31) % 97}`)
  const keys = new KeyMap(1 << 20)
  const latest = new Map<string, number>()
  for (const offset of offsets) {
    keys.put(...framed(keyAt(offset)), offset)
    latest.set(String(keyAt(offset)), offset)
  }

  const all = [...Array(50).keys(), ...offsets]
  const replaced = all.filter((offset) => keys.isReplaced(...framed(keyAt(offset)), offset))
  assert.deepEqual(
    replaced,
    all.filter((offset) => offset < (latest.get(String(keyAt(offset))) ?? -1))
  )
  assert.ok(replaced.length > 500 && replaced.length < all.length - 150)
})

test('keys with the same hash are told apart', () => {
  // The multiplier of seed 0 is 2^20, and 2^11 times 2^20 is 1 modulo the prime.
  const [one, other] = [Buffer.of(1, 0, 0, 0), Buffer.of(0, 0, 0, 8)]
  const keys = new KeyMap(1 << 20)
  keys.put(one, 0, 4, 5)
  assert.equal(keys.get(other, 0, 4), -1)
  keys.put(other, 0, 4, 6)
  assert.equal(keys.get(one, 0, 4), 5)
  assert.equal(keys.get(other, 0, 4), 6)
})

test('a map is full when its keys and 44 bytes for each need about its limit', () => {
  for (const keyBytes of [8, 3000, 70_000]) {
    const limit = 4 << 20
    const keys = new KeyMap(limit)
    const key = Buffer.alloc(keyBytes)
    while (!keys.isFull) {
      key.writeUInt32LE(keys.size)
      keys.put(key, 0, keyBytes, keys.size)
    }
    assert.ok(
      keys.size * (keyBytes + 44) > 0.6 * limit && (keys.size - 1) * (keyBytes + 44) < limit,
      `${keys.size} keys of ${keyBytes} bytes`
    )
  }
})
