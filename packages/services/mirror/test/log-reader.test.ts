import assert from 'node:assert/strict'
import { test } from 'node:test'
import { topicPartitionKey } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import { INSPECT } from '@odradek/client/internal'
import { LogReader } from '../src/log-reader.ts'
import { createPair } from './pairs.ts'

/** The topic has two partitions with one record each. The first broker that is asked does not know it. */
function createLaggingPair() {
  const unread = new Set([0, 1])
  let assigned: TopicPartition[] = []
  let lookupCount = 0
  const allAt = (offset: number) => (partitions: TopicPartition[]) =>
    new Map(partitions.map((each) => [topicPartitionKey(each), offset]))
  const consumer = () => ({
    partitionsFor: () => (lookupCount++ === 0 ? [] : [{}, {}]),
    beginningOffsets: allAt(0),
    endOffsets: allAt(1),
    assign(partitions: TopicPartition[]) {
      assigned = partitions
    },
    [INSPECT]: { cluster: { apiTimeoutMs: 1000 } },
    pause() {},
    resume() {},
    seek() {},
    seekToBeginning() {},
    position: ({ partition }: TopicPartition) => (unread.has(partition) ? 0 : 1),
    poll: () => assigned.flatMap(({ partition }) => (unread.delete(partition) ? [{ partition, offset: 0 }] : []))
  })

  const pair = createPair({})
  Object.assign(pair.targetKafka, { consumer })
  return pair
}

test('a reader reads every partition of a topic that a lagging broker does not know', async () => {
  const pair = createLaggingPair()
  const read: number[] = []
  for await (const { partition } of new LogReader(pair, pair.targetKafka).readTopic('t')) read.push(partition)
  assert.deepEqual(read, [0, 1])
})

test('every partition of an internal topic is read, even if a lagging broker does not know it', async () => {
  const pair = createLaggingPair()
  const read: number[] = []
  await pair.readInternalTopic(pair.targetKafka, 't', ({ partition }) => read.push(partition))
  assert.deepEqual(read, [0, 1])
})
