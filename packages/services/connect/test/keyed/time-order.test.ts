import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { createPrng, murmur2, topicPartitionKey } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { type OrderedRecord, TimeOrder } from '../../src/keyed/time-order.ts'

const topic = 't'

/**
 * One producer writes to a topic that grows twice, and a reader polls at random. Returns the timestamps in the order of
 * the merge.
 */
async function merge(seed: number): Promise<number[]> {
  const prng = createPrng(seed)
  const logs: OrderedRecord[][] = []
  const positions: number[] = []
  const assignment = () => positions.map((_, partition) => ({ topic, partition }))
  const order = new TimeOrder<OrderedRecord>(
    { monotonicMs: () => 0 },
    {
      assignment,
      position: ({ partition }) => positions[partition],
      endOffsets: async (all) => new Map(all.map((each) => [topicPartitionKey(each), logs[each.partition].length])),
      findGrown: async () => new Set(positions.length < logs.length ? [topic] : [])
    }
  )

  const passed: number[] = []
  const poll = async (): Promise<void> => {
    const polled = positions.flatMap((from, partition) => logs[partition].slice(from, from + prng.below(30)))
    for (const { partition, offset } of polled) positions[partition] = offset + 1
    passed.push(...(await order.merge(polled)).map(({ timestamp }) => timestamp))
    while (positions.length < logs.length) positions.push(0)
  }

  let timestamp = 0
  for (let growth = 0; growth < 3; growth++) {
    for (let added = prng.between(1, 3); added > 0; added--) logs.push([])
    for (let left = 60; left > 0; left--) {
      const rawKey = Buffer.from(`k${prng.below(100)}`)
      const partition = (murmur2(rawKey) & 0x7fffffff) % logs.length
      const content = { rawKey, rawValue: null, timestamp: timestamp++, producerId: 1 }
      logs[partition].push({ topic, partition, offset: logs[partition].length, ...content })
    }
    if (prng.chance(0.5)) await poll()
  }
  for (let polls = 0; polls < 1000 && passed.length < timestamp; polls++) await poll()
  return passed
}

test('the hashes of keys never overrule timestamps that are right', async () => {
  const inOrder = Array.from({ length: 180 }, (_, timestamp) => timestamp)
  for (const seed of testSeeds(40)) assert.deepEqual(await merge(seed), inOrder, `SEEDS=${seed}`)
})

const HOUR_MS = 3_600_000
const javaPartition = (rawKey: Buffer): number => (murmur2(rawKey) & 0x7fffffff) % 2

/** Each key gets a record in partition 1 from Java's partitioner, and one in partition 0 an hour later. */
async function mergeMoved(isMoved: (rawKey: Buffer) => boolean, later: Partial<OrderedRecord> = {}): Promise<number[]> {
  const all = Array.from({ length: 40 }, (_, id) => Buffer.from(`k${id}`))
  const keys = all.filter((rawKey) => javaPartition(rawKey) === 1 && isMoved(rawKey)).slice(0, 2)
  const records = keys.flatMap((rawKey, offset) => [
    { topic, partition: 1, offset, rawKey, rawValue: null, timestamp: 0, producerId: 1 },
    { topic, partition: 0, offset, rawKey, rawValue: null, timestamp: HOUR_MS, ...later }
  ])

  const order = new TimeOrder<OrderedRecord>(
    { monotonicMs: () => 0 },
    {
      assignment: () => [0, 1].map((partition) => ({ topic, partition })),
      position: () => keys.length,
      endOffsets: async (partitions) => new Map(partitions.map((each) => [topicPartitionKey(each), keys.length])),
      findGrown: async () => new Set()
    }
  )
  return (await order.merge(records)).map(({ partition }) => partition)
}

test('a record that another partitioner has placed does not count as one from before the topic grew', async () => {
  assert.deepEqual(await mergeMoved((rawKey) => crc32(rawKey) % 2 === 0), [1, 1, 0, 0])
})

test("the hashes of keys overrule a producer's timestamps, but not the broker's", async () => {
  const isAnywhere = (rawKey: Buffer): boolean => crc32(rawKey) % 2 === 1
  assert.deepEqual(await mergeMoved(isAnywhere, { producerId: 1 }), [0, 0, 1, 1])
  assert.deepEqual(await mergeMoved(isAnywhere, { producerId: 1, timestampType: 'LogAppendTime' }), [1, 1, 0, 0])
})
