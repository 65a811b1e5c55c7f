import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseIgnoredChecks } from '../../src/commands/doctor.ts'

test('--ignore brokers-away also ignores brokers that are running but fenced', () => {
  assert.deepEqual(
    [...parseIgnoredChecks(['voters-two,brokers-away'])],
    ['voters-two', 'brokers-away', 'brokers-fenced']
  )
  assert.deepEqual([...parseIgnoredChecks(['voters-two', 'brokers-fenced'])], ['voters-two', 'brokers-fenced'])
})
