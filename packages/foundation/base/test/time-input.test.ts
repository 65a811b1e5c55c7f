import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { readDuration, readDurationSetting, readTime, withDurations } from '../src/index.ts'

test('a duration has days of 24 hours, and is rounded up to milliseconds', () => {
  for (const [text, ms] of Object.entries({
    P1W1D: 691_200_000,
    PT1H1M1S: 3_661_000,
    'PT0.000000001S': 1,
    '-PT1S': -1000
  })) {
    assert.equal(readDuration('delayMs', Temporal.Duration.from(text)), ms)
  }
  assert.equal(readDuration('delayMs', runInNewContext('Temporal.Duration.from("PT1S")')), 1000)
  assert.deepEqual(withDurations('add()', { aMs: '5', bMs: null, cMs: 0.5, id: '5' }), {
    aMs: 5,
    bMs: undefined,
    cMs: 0.5,
    id: '5'
  })
})

test('a wrong duration or time is refused with its name', () => {
  const [day, instant] = [Temporal.PlainDate.from('2026-01-01'), Temporal.Instant.fromEpochMilliseconds(0)]
  const neither = [
    Number.NaN,
    undefined,
    null,
    '',
    '3s',
    5n,
    { seconds: 3 },
    day,
    day.toPlainDateTime(),
    new Date(Number.NaN)
  ]

  for (const wrong of [
    ...neither,
    new Date(0),
    instant,
    Temporal.Duration.from('P1Y'),
    Temporal.Duration.from('P1M')
  ]) {
    assert.throws(() => readDuration('delayMs', wrong as never), { code: 'INVALID_CONFIG', message: /^delayMs / })
  }
  for (const wrong of [...neither, '2026-01-01T00:00:00Z', Temporal.Duration.from('PT1S')]) {
    assert.throws(() => readTime('at', wrong as never), { code: 'INVALID_CONFIG', message: /^at must be/ })
  }
})

test('every form of a time is read as ms since 1970', () => {
  const instant = Temporal.Instant.fromEpochMilliseconds(1500)
  const forms = [1500, '1500', new Date(1500), instant, instant.toZonedDateTimeISO('Europe/Berlin')]
  for (const form of forms) assert.equal(readTime('at', form as never), 1500, String(form))
})

test("a setting's duration is rounded up to the unit in its name, and other values stay unchanged", () => {
  const duration = Temporal.Duration.from('PT1.001S')
  for (const [name, value, expected] of [
    ['linger.ms', duration, 1001],
    ['refresh.seconds', duration, 2],
    ['refresh.seconds', Temporal.Duration.from('PT1S'), 1],
    ['refresh.seconds', 1500, 1500],
    ['linger.ms', null, null],
    ['linger.ms.max', duration, duration]
  ] as const) {
    assert.equal(readDurationSetting(name, value), expected, name)
  }
})
