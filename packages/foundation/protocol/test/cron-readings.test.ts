// The expected readings come from Quartz 2.5.0 and Spring 6.2.1.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeOtherReadings } from '../src/queues/cron-readings.ts'

const describe = (cron: string) => describeOtherReadings({ cron, timeZone: 'UTC' })

test('each reading gets an expression that causes no further warning', () => {
  const rows: [given: string, own: string, others: Record<string, string>][] = [
    ['? * 2-6', '? * TUE-SAT', { Quartz: '? * MON-FRI' }],
    ['? * 2-6 2030', '? * TUE-SAT 2030', { Quartz: '? * MON-FRI 2030' }],
    ['? * 7', '? * SUN', { Quartz: '? * SAT' }],
    ['? * mon,3', '? * MON,WED', { Quartz: '? * MON,TUE' }],
    ['? * 6L', '? * SATL', { Quartz: '? * FRIL' }],
    ['? * 6#3', '? * SAT#3', { Quartz: '? * FRI#3' }],
    ['? * 1/2', '? * MON,WED,FRI', { Quartz: '? * SUN,TUE,THU,SAT', Spring: '? * SUN,MON,WED,FRI' }],
    ['* * */3', '* * SUN,WED,SAT', { Spring: '* * SUN,MON,THU' }],
    ['13 * FRI', '13 * FRI *', { Spring: '13 * +FRI' }],
    ['1 1 ? */3', '1 1 ? 1971/3', { Quartz: '1 1 ? 1970/3' }]
  ]
  for (const [given, own, others] of rows) {
    const advice = Object.entries(others).map(([name, days]) => `"0 0 9 ${days}" for the meaning in ${name}`)
    assert.equal(
      describe(`0 0 9 ${given}`)?.split('Write ')[1],
      `${advice.join(', ')}, or "0 0 9 ${own}" to keep the times`
    )
    for (const days of [own, ...Object.values(others)]) assert.equal(describe(`0 0 9 ${days}`), undefined, days)
  }
})

test('an expression is quiet if every scheduler that accepts it reads it alike', () => {
  const days = [
    '* * 2-6',
    '? * 0',
    '? * 0-4',
    '? * 1-7',
    '? * SAT-SUN',
    '? * */1',
    '? * */2 *',
    '? * /2',
    '? * 1#1,5#3'
  ]
  const others = [
    '0 9 * * 1-5',
    '0 9 ? * 2',
    '0 9 13 * FRI',
    '0 0/15 * * * ?',
    '0 0 9 LW * ?',
    '0 0 9 1 1 ? */2',
    '@daily'
  ]
  for (const cron of [...days.map((each) => `0 0 9 ${each}`), ...others]) assert.equal(describe(cron), undefined, cron)
})
