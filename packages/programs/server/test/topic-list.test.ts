import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseTopicList } from '../src/declared/topic-list.ts'

test('an entry has a name, partitions and replicas, and may have a policy and settings', () => {
  const text = 'a:2:3; b:4:1:compact,delete ;;\nc:-1:-1:delete --config=retention.ms=5 --config segment.ms=7;'
  assert.deepEqual(
    parseTopicList(text).map(({ name, partitions, replicas, configs }) => [name, partitions, replicas, configs]),
    [
      ['a', 2, 3, {}],
      ['b', 4, 1, { 'cleanup.policy': 'compact,delete' }],
      ['c', undefined, undefined, { 'cleanup.policy': 'delete', 'retention.ms': '5', 'segment.ms': '7' }]
    ]
  )
})

test('a wrong entry is refused with its text and the cause', () => {
  const causes = {
    'a:1:1:compact;delete': /at "delete": write NAME.* needs KAFKA_CREATE_TOPICS_SEPARATOR/,
    'a:1:1 b:1:1': /write NAME:PARTITIONS:REPLICAS/,
    'a:0:1': /at "a:0:1": the partitions must be a number from 1/,
    'a:1:compact': /the replicas must be a number from 1 to 32767, not "compact"/,
    'a:1:1 --config x': /--config must be NAME=VALUE/
  }
  for (const [text, cause] of Object.entries(causes)) assert.throws(() => parseTopicList(text), cause)
})
