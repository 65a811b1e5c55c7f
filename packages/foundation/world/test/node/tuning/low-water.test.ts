import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { LowWaterMarks, MARK_MS_MAX } from '../../../src/node/tuning/low-water.ts'

const TLS_RECORD_BYTES = 16_384

/** A socket whose kernel wakes the event loop once it has as many bytes as the mark. */
function setUp(isTls: boolean) {
  const timers: { delayMs: number; callback: () => void }[] = []
  const clock = { nowMs: 1000, monotonicMs: () => clock.nowMs }
  const marks = new LowWaterMarks(clock, {
    schedule: (delayMs, callback) => timers.push({ delayMs, callback }) as never
  })
  const socket = {
    isTls,
    mark: 1,
    calls: 0,
    polls: 0,
    setMark(bytes: number) {
      socket.mark = bytes
      return ++socket.calls > 0
    },
    poll: () => void socket.polls++
  }

  /** Returns the number of wake-ups. With TLS, only complete records count as received. */
  function receive(frameBytes: number, packetBytes: number, recordBytes = 1): number {
    let [arrivedBytes, readBytes, wakeUps] = [0, 0, 0]
    while (arrivedBytes < frameBytes) {
      arrivedBytes = Math.min(frameBytes, arrivedBytes + packetBytes)
      if (arrivedBytes - readBytes < socket.mark) continue
      wakeUps++
      const usableBytes = arrivedBytes === frameBytes ? frameBytes : arrivedBytes - (arrivedBytes % recordBytes)
      marks.onRead(socket, arrivedBytes - readBytes, frameBytes - usableBytes)
      readBytes = arrivedBytes
    }
    assert.equal(readBytes, frameBytes, 'the last byte wakes the event loop')
    return wakeUps
  }
  return { clock, marks, socket, timers, receive }
}

test('a frame of 1 MB in packets of 1 KB takes few wake-ups', () => {
  assert.equal(setUp(false).receive(1_000_000, 1000), 40)
  assert.equal(setUp(true).receive(1_000_000, 1000, 1000), 51)
})

test('neither a small frame nor a peer that sends large pieces gets a mark', () => {
  const { receive, socket, timers } = setUp(false)
  assert.equal(receive(16_000, 1000), 16)
  assert.equal(receive(1_000_000, 10_000), 100)
  assert.deepEqual([socket.calls, timers], [0, []])
})

test('the last byte of a frame wakes the event loop, and leaves no mark for the next frame', () => {
  const random = createPrng(1)
  for (let count = 0; count < 2000; count++) {
    const isTls = random.chance(0.5)
    const { receive, socket } = setUp(isTls)
    receive(random.between(1, 300_000), random.between(500, 10_000), isTls ? TLS_RECORD_BYTES : 1)
    assert.equal(socket.mark, 1)
  }
})

test('a mark expires, and the socket is then polled again', () => {
  const { marks, socket, timers } = setUp(false)
  for (const polls of [1, 2]) {
    marks.onRead(socket, 1000, 500_000)
    marks.onRead(socket, 480_000, 20_000)
    assert.equal(socket.mark, 20_000)
    assert.deepEqual(
      timers.map(({ delayMs }) => delayMs),
      [MARK_MS_MAX]
    )
    timers.pop()?.callback()
    assert.deepEqual([socket.mark, socket.polls], [1, polls])
  }
})

test('the waiting time is the sum over all sockets, until each mark is removed or expires', () => {
  const { clock, marks, socket, timers } = setUp(false)
  marks.onRead(socket, 1000, 500_000)
  clock.nowMs += 3
  marks.onRead({ ...socket }, 1000, 500_000)
  clock.nowMs += 7
  marks.onRead(socket, 500_000, 0)
  clock.nowMs += 40
  timers.pop()?.callback()
  clock.nowMs += 1000
  marks.onRead(socket, 1000, 500_000)
  assert.equal(marks.waitedMs, 10 + 47)
})
