import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasDuration } from '@odradek/connect-postgres/change-events'
import { formatTimeUs } from '@odradek/connectors/shared'
import { formatMoment } from '../src/columns/times.ts'

test('a time outside the day keeps its sign and its hours', () => {
  for (const [us, text, isDuration] of [
    [-5_400_000_000n, '-01:30:00', true],
    [-600_000_000n, '-00:10:00', true],
    [-1n, '-00:00:00.000001', true],
    [0n, '00:00:00', false],
    [86_400_000_000n, '24:00:00', false],
    [86_400_000_001n, '24:00:00.000001', true],
    [3_020_399_000_000n, '838:59:59', true]
  ] as const) {
    assert.equal(formatMoment(us * 1000n, 'time'), text)
    assert.equal(formatTimeUs(us).replace('.000000', ''), text)
    assert.equal(hasDuration(formatTimeUs(us)), isDuration)
    assert.equal(hasDuration(`{"01:00:00","${formatTimeUs(us)}"}`), isDuration)
  }
})
