import assert from 'node:assert/strict'
import { afterEach, beforeEach, describe, test } from 'node:test'
import {
  normalizePosition,
  parseTime,
  rejectTimestampAsOffset,
  wholeNumber
} from '../src/commands/support/positions.ts'

const at = Date.UTC(2024, 2, 5, 10)

describe('a time on the command line', () => {
  const { TZ } = process.env
  beforeEach(() => {
    process.env.TZ = 'Europe/Berlin'
  })
  afterEach(() => {
    if (TZ === undefined) delete process.env.TZ
    else process.env.TZ = TZ
  })
  const read = (text: string): { time: number; told: string[] } => {
    const told: string[] = []
    return { time: parseTime(text, '--to', (message) => told.push(message)), told }
  }

  test('is in ms, or ISO 8601 in the forms that programs print', () => {
    for (const text of [
      '1709632800000',
      '2024-03-05T10:00:00Z',
      '2024-03-05T10:00Z',
      '2024-03-05 11:00:00+01',
      '2024-03-05T11:00:00,000+01:00',
      '2024-03-05 11:00:00.000000 +0100',
      '2024-03-05T15:30:00+05:30',
      '2024-03-05 06:30:00 -0330',
      '2024-03-05t10:00:00z'
    ])
      assert.deepEqual(read(text), { time: at, told: [] }, text)
    assert.deepEqual(read('0'), { time: 0, told: [] })
    assert.equal(read('2024-03-05T10:00:00.25Z').time, at + 250)
  })

  test('prints its interpretation when it is ambiguous', () => {
    assert.deepEqual(read('1709632800'), {
      time: at,
      told: ['1709632800 is read as seconds: 2024-03-05T10:00:00.000Z']
    })
    assert.deepEqual(read('170963280000').told, ['170963280000 is read as ms: 1975-06-02T17:48:00.000Z'])
    assert.deepEqual(read('2024-03-05').told, ['2024-03-05 is read as midnight in UTC: 2024-03-05T00:00:00.000Z'])
    assert.deepEqual(read('2024-03-05T11:00'), {
      time: at,
      told: ['2024-03-05T11:00 is read as local time: 2024-03-05T10:00:00.000Z']
    })
  })

  test('is refused when it is invalid, whatever date JavaScript would make of it', () => {
    for (const text of [
      '05.03.2024',
      '03/05/2024',
      '2024-02-31',
      '2024-13-01',
      '2024-03-05T25:00Z',
      'Order 5',
      'March 5 2024',
      '20240305',
      '202403051000',
      '2024',
      '202403',
      '1709632800000000',
      '-1',
      '',
      'now'
    ])
      assert.throws(() => read(text), { code: 'USAGE', message: /^--to must be in ms since 1970 or ISO 8601/ }, text)
  })
})

test("start and end have Kafka's names too, and an offset that looks like a time without its @ is refused", () => {
  assert.deepEqual(['earliest', 'beginning', 'latest', 'start', '7'].map(normalizePosition), [
    'start',
    'start',
    'end',
    'start',
    '7'
  ])
  const check = (offset: number, ...ends: number[]) => rejectTimestampAsOffset(offset, ends, '--to')
  assert.throws(() => check(1_709_632_800_000, 5, 9), {
    code: 'USAGE',
    message: '--to 1709632800000 is beyond all offsets: for a timestamp, use @1709632800000'
  })
  check(20, 5, 9)
  check(1_709_632_800, 5, 2_000_000_000)
})

test('a whole number has only digits', () => {
  assert.equal(wholeNumber('12'), 12)
  for (const text of ['', ' ', '1e3', '0x10', '-1', '1.0', '12345678901234567890'])
    assert.ok(Number.isNaN(wholeNumber(text)), text)
})
