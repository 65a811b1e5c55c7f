// Fetches of several partitions whose records are only in files, because the broker was restarted.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { FetchRequest, FetchResponse } from '@odradek/protocol'
import { createMemoryDisk } from '@odradek/world/node'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, produce, startBroker, type TestBroker, valuesOf } from '../support/test-broker.ts'

const PARTITIONS = 9
const valueAt = (partition: number, offset: number): string =>
  `${partition}/${offset}`.padEnd(1000 * (1 + ((partition + offset) % 3)))
const OFFSETS = [0, 1, 2, 3]

let broker: TestBroker
let client: RawClient
const reads = { running: 0, most: 0, total: 0 }

before(async () => {
  const disk = createMemoryDisk()
  {
    await using writer = await startBroker({ disk })
    const producer = await writer.connect()
    await createTopic(producer, 'cold', { partitions: PARTITIONS })
    for (let partition = 0; partition < PARTITIONS; partition++)
      for (const offset of OFFSETS) await produce(producer, 'cold', batchOf(valueAt(partition, offset)), { partition })
  }
  const open = disk.open.bind(disk)
  disk.open = async (path, mode) => {
    const file = await open(path, mode)
    if (!/cold-\d+\/\d+\.log$/.test(path)) return file
    const read = file.read.bind(file)
    file.read = async (...range) => {
      reads.most = Math.max(reads.most, ++reads.running)
      // Earlier partitions take longer, so reads end in another order than they began.
      for (let turn = Number(/cold-(\d+)/.exec(path)?.[1]); turn < PARTITIONS + 10; turn++) await setImmediate()
      reads.running--
      reads.total++
      return read(...range)
    }
    return file
  }
  broker = await startBroker({ disk, isNew: false })
  client = await broker.connect()
})
after(() => broker[Symbol.asyncDispose]())

async function fetchAll(maxBytes: number, partitionMaxBytes: number): Promise<string[][]> {
  const partitions = Array.from({ length: PARTITIONS }, (_, partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes
  }))
  const { responses } = await client.call(FetchRequest, FetchResponse, 12, {
    maxBytes,
    topics: [{ topic: 'cold', partitions }]
  })
  return responses[0].partitions.map(({ records }) => valuesOf(records))
}

/**
 * The rule of KIP-74: partitions take whole batches in order while they fit, and only the first batch of the response
 * may exceed a limit.
 */
function expected(maxBytes: number, partitionMaxBytes: number): string[][] {
  let total = 0
  return Array.from({ length: PARTITIONS }, (_, partition) => {
    const values: string[] = []
    const before = total
    for (const offset of OFFSETS) {
      const value = valueAt(partition, offset)
      const next = total + batchOf(value).length
      if (total > 0 && (next > maxBytes || next - before > partitionMaxBytes)) break
      total = next
      values.push(value)
    }
    return values
  })
}

test('four partitions are read at once when the response has room for all', async () => {
  reads.most = 0
  assert.deepEqual(await fetchAll(1 << 26, 1 << 20), expected(1 << 26, 1 << 20))
  assert.equal(reads.most, 4)
})

test('partitions that are read at once share the limits of the response as if they were read in order', async () => {
  for (const maxBytes of [0, 2500, 7000, 12_000, 20_000, 33_000, 100_000])
    for (const partitionMaxBytes of [0, 1500, 3200, 6500, 1 << 20])
      assert.deepEqual(
        await fetchAll(maxBytes, partitionMaxBytes),
        expected(maxBytes, partitionMaxBytes),
        `${maxBytes}, ${partitionMaxBytes}`
      )
})

test('the last few bytes of a response do not cause a read of every remaining partition', async () => {
  // After this, no log remembers the size of its first batch.
  await fetchAll(1 << 26, 1 << 20)
  reads.total = 0
  const maxBytes = batchOf(valueAt(0, 0)).length + 10
  assert.deepEqual(await fetchAll(maxBytes, 1 << 20), expected(maxBytes, 1 << 20))
  assert.equal(reads.total, 1)
})
