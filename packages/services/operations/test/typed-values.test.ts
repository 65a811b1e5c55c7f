import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseRanges } from '../src/records/line-ranges.ts'
import { parseSettingValue, parseTime, spellNumber, wholeNumber } from '../src/typed-values.ts'

test('a number or a time that could be misread is refused', () => {
  for (const text of ['1.5', '1,5', '0x2', 'two', '0', '10'])
    assert.throws(() => wholeNumber(text, 'n', { least: 1, most: 9 }), { code: 'USAGE' }, text)
  for (const text of [
    '2026-02-30',
    '2026-01-01T25:00',
    '1790000000',
    '17900000000',
    '202603051000',
    '1/2/2026',
    '1.3.27'
  ])
    assert.throws(() => parseTime(text, 't'), { code: 'USAGE' }, text)
  for (const text of ['1,500 days', '1 m', '1 GB', '999999 years'])
    assert.throws(() => parseSettingValue('retention.ms', text), { code: 'USAGE' }, text)
})

test('a time has the forms of the command line, but is in UTC if it has no zone', (t) => {
  const { TZ } = process.env
  process.env.TZ = 'Europe/Berlin'
  t.after(() => (TZ === undefined ? delete process.env.TZ : Object.assign(process.env, { TZ })))
  for (const text of ['2024-03-05T10:00', ' 2024-03-05 10:00:00 ', '2024-03-05 11:00:00,000 +0100', '1709632800000'])
    assert.equal(parseTime(text, 't'), Date.UTC(2024, 2, 5, 10), text)
  assert.equal(parseTime('2024-03-05', 't'), Date.UTC(2024, 2, 5))
})

test('a value is read by what its field can hold', () => {
  const values = [
    ['retention.ms', '1,5 days', '129600000'],
    ['retention.ms', '1.500', '1500'],
    ['retention.ms', '9.223.372.036.854.775.807', '9223372036854775807'],
    ['retention.bytes', '1 000 KiB', '1024000'],
    ['retention.bytes', '1,023 B', '1023'],
    ['min.cleanable.dirty.ratio', '0,125', '0.125'],
    ['min.cleanable.dirty.ratio', '1.000', '1.000'],
    ['message.format.version', '3.0', '3.0']
  ]
  for (const [name, typed, value] of values) assert.equal(parseSettingValue(name, typed), value)
  assert.deepEqual([4.663, 0.125, '1.000', 4663].map(spellNumber), ['4.6630', '0.125', '1', '4663'])
  assert.equal(parseRanges('4,663'), undefined)
  assert.equal(parseRanges('4, 663,1000')?.length, 3)
})

test('no limit is -1 only for the settings that take it, and a list of replicas keeps its commas', () => {
  const longMax = String(2n ** 63n - 1n)
  assert.deepEqual(
    ['retention.ms', 'delete.retention.ms', 'flush.ms'].map((name) => parseSettingValue(name, 'no limit')),
    ['-1', longMax, longMax]
  )
  assert.deepEqual(
    ['flush.messages', 'throttled.replicas'].map((name) => parseSettingValue(name, '1,002')),
    ['1002', '1,002']
  )
})

test('a whole number keeps every digit, and may have an exponent or a fraction of zeros', () => {
  for (const [text, expected] of Object.entries({
    '9223372036854775807': '9223372036854775807',
    '1.5e3': '1500',
    '1500e-2': '15',
    '15.00': '15'
  })) {
    assert.equal(parseSettingValue('retention.ms', text), expected)
  }
  for (const text of ['1501e-2', '1e100']) assert.throws(() => wholeNumber(text, 'n'), { code: 'USAGE' }, text)
})

test('a time may have am or pm, and a zone of whole hours', () => {
  for (const [clock, hour] of Object.entries({
    '12:00 am': 0,
    '1:00 AM': 1,
    '12:00 pm': 12,
    '11:00pm': 23,
    '10:00 +02': 8
  }))
    assert.equal(parseTime(`2024-03-05 ${clock}`, 't'), Date.UTC(2024, 2, 5, hour), clock)
  for (const clock of ['13:00 pm', '24:00'])
    assert.throws(() => parseTime(`2024-03-05 ${clock}`, 't'), { code: 'USAGE' }, clock)
})
