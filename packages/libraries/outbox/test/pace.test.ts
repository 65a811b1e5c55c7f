import assert from 'node:assert/strict'
import { test } from 'node:test'
import { INITIAL_PACE, lingerMs, type Pace, paceAfterFailure, paceAfterSuccess } from '../src/pace.ts'

const FULL_SPEED: Pace = { ...INITIAL_PACE, bytesMax: 4 * 2 ** 20 }

/** Sends rows of one size over a link for an hour, and returns the share of its rate that was delivered. */
function measureShare({ bytesPerSecond, rowBytes }: Record<'bytesPerSecond' | 'rowBytes', number>): number {
  let pace = FULL_SPEED
  let nowMs = 0
  let timeoutMs = 15_000
  let delivered = 0
  while (nowMs < 3_600_000) {
    const count = Math.min(500, Math.ceil(pace.bytesMax / rowBytes))
    const neededMs = 20 + (1000 * count * rowBytes) / bytesPerSecond
    const attempt = {
      rowBytes: Array(count).fill(rowBytes),
      startMs: nowMs,
      endMs: nowMs + Math.min(neededMs, timeoutMs)
    }
    nowMs = attempt.endMs
    if (neededMs <= timeoutMs) {
      pace = paceAfterSuccess(pace, attempt)
      delivered += count * rowBytes
    } else {
      pace = paceAfterFailure(pace, attempt)
      timeoutMs = nowMs < pace.patientUntilMs ? pace.patienceMs : 15_000
    }
  }
  return delivered / (3600 * bytesPerSecond)
}

test('a backlog uses a link that has become slow at nearly its full rate', () => {
  for (const [bytesPerSecond, rowBytes] of [
    [1000, 100],
    [10_000, 8000],
    [100_000, 8000],
    [25_000, 1_000_000]
  ]) {
    const share = measureShare({ bytesPerSecond, rowBytes })
    assert.ok(share > 0.9, `${share} of ${bytesPerSecond} bytes a second, with rows of ${rowBytes} bytes`)
  }
})

test('a row gets through even if it needs minutes', () => {
  for (const [bytesPerSecond, rowBytes] of [
    [1000, 20_000],
    [10_000, 1_000_000],
    [1500, 1_000_000]
  ]) {
    const share = measureShare({ bytesPerSecond, rowBytes })
    assert.ok(share > 0.7, `${share} of ${bytesPerSecond} bytes a second, with rows of ${rowBytes} bytes`)
  }
})

test("a long outage allows only the time that a row's size can explain", () => {
  const patienceMs = (bytes: number) =>
    paceAfterFailure(FULL_SPEED, { rowBytes: [bytes], startMs: 0, endMs: 3_600_000 }).patienceMs
  assert.deepEqual([20_000, 100_000, 1_000_000].map(patienceMs), [55_000, 200_000, 895_000])
})

test('an outage with small rows keeps the short timeouts', () => {
  assert.equal(paceAfterFailure(FULL_SPEED, { rowBytes: [100], startMs: 0, endMs: 15_000 }).patientUntilMs, -Infinity)
})

/** Rows arrive at a steady rate, and a batch takes 10 ms. Returns the state after a hundred batches. */
function settle({ rowsPerSecond, backlog }: Record<'rowsPerSecond' | 'backlog', number>) {
  let waiting = backlog
  let pauseMs = 0
  for (let batch = 0; batch < 100; batch++) {
    const rowCount = Math.min(500, Math.floor(waiting))
    pauseMs = lingerMs({ rowCount, isFull: rowCount === 500 })
    waiting += (rowsPerSecond * (10 + pauseMs)) / 1000 - rowCount
  }
  return { pauseMs, waiting }
}

test('rows gather under load, and stop waiting when the load falls', () => {
  assert.equal(settle({ rowsPerSecond: 1000, backlog: 0 }).pauseMs, 50)
  assert.equal(settle({ rowsPerSecond: 100, backlog: 400 }).pauseMs, 0)
})

test('gathering rows does not limit the rate of the relay', () => {
  assert.equal(settle({ rowsPerSecond: 0, backlog: 50_000 }).waiting, 0)
  assert.ok(settle({ rowsPerSecond: 45_000, backlog: 0 }).waiting < 3000)
})
