import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorDetailHeaders } from '@odradek/client/internal'
import { failedTopicSettings } from '../src/settings.ts'
import { shouldTrim } from '../src/trim.ts'

test('a trim must free at least as many bytes as it copies', () => {
  const backlog = { partition: 0, logStartOffset: 10, startOffset: 20, waiting: 0, acquired: 0, delayed: 1000 }
  for (const [change, expected] of [
    [{ bytesToMove: 0 }, true],
    [{ bytesToMove: 0, startOffset: 10 }, false],
    [{ bytesToMove: 100, bytesBeforeStart: 200 }, true],
    [{ bytesToMove: 100, bytesBeforeStart: 199, delayed: 1 }, false],
    [{ delayed: 0 }, true]
  ] as const) {
    assert.equal(shouldTrim({ ...backlog, ...change }), expected, JSON.stringify(change))
  }
})

test('failed jobs expire only through the option or a topic-level override', () => {
  for (const [source, option, expected] of [
    ['DEFAULT_CONFIG', undefined, '-1'],
    ['STATIC_BROKER_CONFIG', undefined, '-1'],
    ['DYNAMIC_TOPIC_CONFIG', undefined, '5'],
    ['DYNAMIC_TOPIC_CONFIG', 7, '7'],
    ['DYNAMIC_TOPIC_CONFIG', Infinity, '-1']
  ] as const) {
    const entries = new Map([['retention.ms', { source, value: '5' }]])
    assert.equal(failedTopicSettings(entries, option)['retention.ms'], expected)
  }
})

test('the stack and the causes of an error are bounded', () => {
  const inner = new RangeError('inner')
  const error = new Error('€'.repeat(9000), { cause: new Error('middle', { cause: inner }) })
  inner.cause = error
  const [stack, cause] = errorDetailHeaders(error)

  assert.equal(Buffer.byteLength(stack.value), 4000)
  assert.equal(cause.value, 'Error: middle\nRangeError: inner')
  assert.deepEqual(errorDetailHeaders(null), [])
})
