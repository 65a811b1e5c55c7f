import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StreamRecord } from '../../src/processor/record.ts'
import { readOptions } from '../../src/runtime/options.ts'

test('a record converts headers of any form that the producer accepts', () => {
  for (const headers of [{ a: '1' }, new Map([['a', '1']]), new Headers({ a: '1' }), [['a', '1']]]) {
    const record = new StreamRecord('k', 'v', 0).withHeaders(headers as never)
    assert.deepEqual(record.headers, [{ key: 'a', value: Buffer.from('1') }])
  }
})

test('settings may be a Map, and an undefined one is absent', () => {
  const { topicConfigs, producer } = readOptions({
    applicationId: 'a',
    'topic.retention.ms': undefined,
    topicConfigs: new Map([['segment.ms', '5']]),
    producer: new Map([['linger.ms', 7]])
  } as never)
  assert.deepEqual(topicConfigs, { 'segment.ms': '5' })
  assert.equal(producer.lingerMs, 7)
})
