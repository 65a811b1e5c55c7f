import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, DecodeError } from '@odradek/base'
import { readStat } from '../src/client.ts'
import { JuteReader, JuteWriter } from '../src/jute.ts'

test('written values are read back, also across the border of two memory slabs', () => {
  const random = createPrng('jute')
  const writer = new JuteWriter()
  const messages = Array.from({ length: 5000 }, (_, index) => {
    const [text, bytes, isOdd] = [`/ä-${index}`, random.bytes(random.below(200)), index % 2 === 1]
    const number = index * 2 ** 33 - 7
    const frame = writer
      .beginFrame()
      .bool(isOdd)
      .text(text)
      .buffer(bytes)
      .int64(number)
      .bool(isOdd)
      .text(null)
      .buffer(null)
      .int32(~index)
      .frame()
    return { text, bytes, isOdd, number, index, frame }
  })
  // all are whole after the last was written
  for (const { text, bytes, isOdd, number, index, frame } of messages) {
    const reader = new JuteReader(frame)
    assert.equal(reader.int32(), frame.length - 4)
    assert.deepEqual(reader.bool(), isOdd)
    assert.deepEqual(reader.text(), text)
    assert.deepEqual(reader.buffer(), bytes)
    assert.deepEqual(reader.int64(), number)
    assert.deepEqual(reader.bool(), isOdd)
    assert.equal(reader.text(), null)
    assert.equal(reader.buffer(), null)
    assert.equal(reader.int32(), ~index)
    assert.equal(reader.remaining, 0)
  }
})

test('false lengths are refused before anything is allocated', () => {
  const bytes = Buffer.from('7fffffff00000001', 'hex')
  for (const read of ['text', 'buffer'] as const) assert.throws(() => new JuteReader(bytes)[read](), DecodeError)
  assert.throws(() => new JuteReader(bytes).list((reader) => reader.int32()), DecodeError)
  assert.throws(() => new JuteReader(Buffer.from('fffffffe', 'hex')).text(), DecodeError)
  assert.throws(() => new JuteReader(bytes, 4).int64(), DecodeError)
})

test('a stat keeps all digits of a session id of Apache ZooKeeper', () => {
  const bytes = Buffer.alloc(68)
  bytes.writeBigInt64BE(0x100000a1b2c30001n, 44)
  assert.equal(readStat(new JuteReader(bytes)).exactOwner, 0x100000a1b2c30001n)
})
