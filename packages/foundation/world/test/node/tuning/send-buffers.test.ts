import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { LARGE_BUFFERS_MAX, SendBuffers } from '../../../src/node/tuning/send-buffers.ts'

const MIB = 1024 * 1024

function setUp(count: number, { wmemMax = 4 * MIB, canUnlock = true } = {}) {
  const sockets = Array.from({ length: count }, (_, descriptor) => ({
    descriptor,
    sizeBytes: 100_000 + 2 * descriptor,
    queuedBytes: 0,
    isLocked: false
  }))
  const calls = {
    sendBuffer: (descriptor: number) => ({ ...sockets[descriptor] }),
    setSocketOption(descriptor: number, option: string, value: number) {
      const socket = sockets[descriptor]
      if (option === 'sendBuffer') Object.assign(socket, { sizeBytes: 2 * Math.min(value, wmemMax), isLocked: true })
      else if (canUnlock) socket.isLocked = value !== 0
      return option === 'sendBuffer' || canUnlock
    }
  }
  const buffers = new SendBuffers()

  /** A response fills the buffer, and its consumer does not read it yet. */
  const fill = (index: number): boolean => {
    const hasGrown = buffers.enlarge(sockets[index], calls)
    sockets[index].queuedBytes = sockets[index].sizeBytes
    return hasGrown
  }
  const large = () => sockets.filter(({ sizeBytes }) => sizeBytes === 8 * MIB).map(({ descriptor }) => descriptor)
  return { sockets, buffers, fill, large }
}

test('a full buffer grows once, and the kernel can still adapt it', () => {
  const { sockets, fill, large } = setUp(1)
  assert.deepEqual([fill(0), fill(0)], [true, false])
  assert.deepEqual([large(), sockets[0].isLocked], [[0], false])
})

test('stalled consumers keep a limited number of large buffers, until they read or close', () => {
  const { sockets, buffers, fill, large } = setUp(100)
  for (const { descriptor } of sockets) fill(descriptor)
  assert.equal(large().length, LARGE_BUFFERS_MAX)

  buffers.release(sockets[0])
  assert.deepEqual([fill(50), fill(51)], [true, false])

  sockets[7].queuedBytes = 0
  const attempts = Array.from({ length: LARGE_BUFFERS_MAX }, () => fill(51))
  assert.equal(attempts.filter(Boolean).length, 1)
  assert.deepEqual(sockets[7], { descriptor: 7, sizeBytes: 100_014, queuedBytes: 0, isLocked: false })
})

test('in any order of responses and reads, only large buffers hold much memory', () => {
  const random = createPrng(1)
  const { sockets, fill, large } = setUp(80)
  for (let step = 0; step < 3000; step++) {
    if (random.chance(0.3)) random.pick(sockets).queuedBytes = 0
    else fill(random.below(sockets.length))
    assert.ok(large().length <= LARGE_BUFFERS_MAX)
    assert.ok(sockets.every(({ queuedBytes, sizeBytes, isLocked }) => queuedBytes <= sizeBytes && !isLocked))
  }
})

test('a lower limit of the system ends the attempts after the first', () => {
  const { sockets, fill } = setUp(2, { wmemMax: 212_992 })
  assert.deepEqual([fill(0), fill(1)], [false, false])
  assert.deepEqual([sockets[0].isLocked, sockets[1].sizeBytes], [false, 100_002])
})

test('a buffer keeps its size if it is larger, or if the kernel could not adapt it afterwards', () => {
  const old = setUp(1, { canUnlock: false })
  assert.deepEqual([old.fill(0), old.sockets[0].sizeBytes], [false, 100_000])

  const tuned = setUp(2)
  tuned.sockets[0].sizeBytes = 16 * MIB
  assert.deepEqual([tuned.fill(0), tuned.sockets[0].sizeBytes, tuned.fill(1)], [false, 16 * MIB, true])
})
