import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { BufferPool, DecodeError } from '@odradek/base'
import { FrameReader } from '../src/frame-reader.ts'
import { frame, sizePrefix } from './fakes.ts'

const reader = () => new FrameReader(() => 1000)

describe('the frame reader', () => {
  test('reads a large frame in place and reuses its buffer for the next one', () => {
    const pool = new BufferPool(1 << 20)
    const frames = new FrameReader(() => 1 << 20, pool)
    const body = Buffer.alloc(100_000, 'abc')
    let memory: ArrayBufferLike | undefined
    for (let round = 0; round < 3; round++) {
      assert.equal(frames.target(), undefined)
      frames.push(Buffer.concat([sizePrefix(body.length), body.subarray(0, 10_000)]))
      const target = frames.target()
      assert.equal(target?.length, 90_000)
      body.copy(target as Buffer, 0, 10_000, 60_000)
      frames.push((target as Buffer).subarray(0, 50_000))
      frames.push(body.subarray(60_000)) // a world may ignore the target
      const whole = frames.next() as Buffer
      assert.ok(whole.equals(body))
      if (memory !== undefined) assert.equal(whole.buffer, memory)
      memory = whole.buffer
      whole.fill(0)
      frames.recycle(whole)
    }
    assert.equal(frames.isMidFrame, false)
  })

  test('needs one read for each frame of a stream of large ones', () => {
    const frames = new FrameReader(() => 1 << 20, new BufferPool(1 << 20))
    const bodies = Array.from({ length: 20 }, (_, index) => Buffer.alloc(100_000 + 100 * index, `${index},`))
    const stream = Buffer.concat(bodies.flatMap((body) => [sizePrefix(body.length), body]))
    let [reads, taken] = [0, 0]
    for (let position = 0; position < stream.length; reads++) {
      const target = frames.target(true) ?? Buffer.alloc(64 * 1024)
      const bytes = stream.copy(target, 0, position)
      position += bytes
      frames.push(target.subarray(0, bytes))
      for (let whole = frames.next(); whole !== undefined; whole = frames.next()) {
        assert.ok(whole.equals(bodies[taken++]))
        Buffer.from(whole.buffer).fill(0)
        frames.recycle(whole)
      }
    }
    assert.equal(taken, 20)
    assert.equal(reads, 21)
  })

  test('returns frames that are not views of the chunk', () => {
    const frames = reader()
    const chunk = Buffer.concat([frame('one'), frame('two'), frame('three').subarray(0, 6)])
    frames.push(chunk)
    const [one, two] = [frames.next(), frames.next()]
    assert.equal(frames.next(), undefined)
    chunk.fill(0)
    frames.push(frame('three').subarray(6))
    assert.deepEqual([one, two, frames.next()].map(String), ['one', 'two', 'three'])
    assert.equal(frames.bufferedBytes, 0)
  })

  test('keeps the remaining bytes while its owner accepts no frames', () => {
    const frames = reader()
    const bytes = Buffer.concat(Array.from({ length: 50 }, (_, index) => frame(`frame ${index}`)))
    for (let position = 0; position < bytes.length; position += 7) {
      const chunk = Buffer.from(bytes.subarray(position, position + 7))
      frames.push(chunk)
      chunk.fill(0)
    }
    assert.equal(frames.bufferedBytes, bytes.length)
    for (let index = 0; index < 50; index++) assert.equal(String(frames.next()), `frame ${index}`)
    assert.equal(frames.next(), undefined)
  })

  test('accepts frames larger than one allocation', () => {
    const frames = new FrameReader(() => 100 * 1024 * 1024)
    const body = Buffer.alloc(5 * 1024 * 1024, 'abcdefghij')
    frames.push(sizePrefix(body.length))
    for (let position = 0; position < body.length; position += 1_000_003) {
      assert.equal(frames.next(), undefined)
      frames.push(body.subarray(position, position + 1_000_003))
    }
    assert.ok(frames.next()?.equals(body))
  })

  test('assembles frames however they are split', () => {
    const bytes = Buffer.concat([frame('first frame'), frame('x'), frame('the third one')])
    for (let cut = 1; cut <= bytes.length; cut++) {
      const frames = reader()
      const found: string[] = []
      for (let position = 0; position < bytes.length; position += cut) {
        frames.push(bytes.subarray(position, position + cut))
        for (let next = frames.next(); next !== undefined; next = frames.next()) found.push(next.toString())
      }
      assert.deepEqual(found, ['first frame', 'x', 'the third one'], `cut ${cut}`)
      assert.equal(frames.bufferedBytes, 0)
    }
  })

  for (const size of [-1, 0, 1001, 0x47455420, -2147483648]) {
    test(`refuses a size of ${size}`, () => {
      const frames = reader()
      frames.push(sizePrefix(size))
      assert.throws(() => frames.next(), DecodeError)
    })
  }

  test('keeps only received bytes for an announced size', () => {
    const frames = new FrameReader(() => 100 * 1024 * 1024)
    frames.push(sizePrefix(100 * 1024 * 1024))
    frames.push(Buffer.alloc(10))
    assert.equal(frames.next(), undefined)
    assert.equal(frames.bufferedBytes, 14)
  })
})

test('only a frame whose size is known has missing bytes', () => {
  const reader = new FrameReader(() => 10)
  const missing = [0, 0, 0, 2, 7, 7, 0].map((byte) => {
    reader.push(Buffer.of(byte))
    return reader.missingBytes
  })
  assert.deepEqual(missing, [0, 0, 0, 2, 1, 0, 0])
})

test('an empty frame passes where a token of Kerberos may be empty', () => {
  const reader = new FrameReader(() => 10)
  reader.allowsEmpty = true
  reader.push(Buffer.from([0, 0, 0, 0, 0, 0, 0, 1, 7]))
  assert.deepEqual([reader.next(), reader.next(), reader.isMidFrame], [Buffer.alloc(0), Buffer.of(7), false])
})

test('a large frame needs few bytes beside its own buffer, and at most 32 times those received', (t) => {
  const body = Buffer.alloc(3 * 1024 * 1024, 'abcdefg')
  for (const chunkBytes of [1400, 65_536]) {
    const pool = new BufferPool(0)
    const frames = new FrameReader(() => body.length, pool)
    let [receivedBytes, allocatedBytes] = [0, 0]
    t.mock.method(pool, 'take', (size: number) => {
      assert.ok(size <= 32 * receivedBytes)
      allocatedBytes += size
      return Buffer.alloc(size)
    })
    frames.push(sizePrefix(body.length))
    while (receivedBytes < body.length) {
      receivedBytes += chunkBytes
      frames.push(body.subarray(receivedBytes - chunkBytes, receivedBytes))
    }
    assert.ok(frames.next()?.equals(body))
    assert.ok(allocatedBytes < body.length * 1.04, `${allocatedBytes} bytes`)
  }
})

test('a reader gives no frame after an invalid size, and keeps nothing when it is cleared', () => {
  for (const rest of [Buffer.of(1), frame('half').subarray(0, 6), Buffer.concat([sizePrefix(-1), frame('late')])]) {
    const frames = reader()
    frames.push(Buffer.concat([frame('a'), frame('b'), rest]))
    frames.next()
    if (rest.length > 6) assert.throws(() => frames.next() && frames.next(), DecodeError)
    frames.clear()
    frames.push(frame('new'))
    assert.equal(String(frames.next()), 'new')
    assert.equal(frames.next(), undefined)
    assert.equal(frames.isMidFrame, false)
  }
})
