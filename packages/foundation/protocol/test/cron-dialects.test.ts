import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeAmbiguity } from '../src/queues/cron-dialects.ts'

test('an expression of AWS is translated, and its days keep their meaning', () => {
  const rows = [
    ['0 10 * * ? *', '0 10 * * *'],
    ['0/15 * * * ? *', '0/15 * * * *'],
    ['0 18 ? * MON-FRI *', '0 18 * * MON-FRI'],
    ['0 18 ? * 2-6 *', '0 18 * * MON-FRI'],
    ['0 9 ? * 2#1,6L *', '0 9 * * MON#1,FRIL'],
    ['0 8 1 * ? 2030', '0 0 8 1 * * 2030']
  ]
  for (const [cron, translated] of rows) {
    const ambiguity = describeAmbiguity({ cron, timeZone: 'UTC' })
    assert.ok(ambiguity?.includes(`Write "${translated}"`), cron)
  }
})

test('expressions and zones with one common meaning are accepted', () => {
  const expressions = [
    '0 10 * * ?',
    '0 10 ? * MON',
    '0 0 10 * * ?',
    '0 0 10 ? * *',
    '0 10 * * * *',
    '0 0 9 * * ? *',
    '@daily'
  ]
  for (const cron of expressions) assert.equal(describeAmbiguity({ cron, timeZone: 'UTC' }), undefined, cron)

  const isAmbiguous = (timeZone: string) => describeAmbiguity({ cron: '0 9 * * *', timeZone }) !== undefined
  const zones = ['UTC', 'GMT', 'CET', 'EST', 'PST', 'JST', 'Asia/Dhaka', 'BST', 'ast', 'IST', 'CST']
  assert.deepEqual(zones.filter(isAmbiguous), ['BST', 'ast', 'IST', 'CST'])
})
