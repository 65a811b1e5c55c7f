import assert from 'node:assert/strict'
import { test } from 'node:test'
import { samplePartitions } from '../src/index.ts'

const partitions = (topic: string, count: number) => Array.from({ length: count }, (_, index) => `${topic}-${index}`)

test('a sample of partitions lists every topic first, and internal topics give way', () => {
  const names = [...partitions('__consumer_offsets', 50), ...partitions('a-b', 20), ...partitions('a', 1)]
  assert.deepEqual(samplePartitions(names, 5), ['__consumer_offsets-0', 'a-b-0', 'a-b-1', 'a-b-2', 'a-0'])
  assert.deepEqual(samplePartitions(names, 2), ['a-b-0', 'a-0'])
  assert.deepEqual(samplePartitions(names, 71), names)
})
