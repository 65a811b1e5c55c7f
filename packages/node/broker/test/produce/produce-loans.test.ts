// Logs without readers write from the memory of the requests, which must not hold another request before that.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FetchRequest, FetchResponse } from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import type { Disk } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { batchOf, createTopic, produce, startBroker } from '../support/test-broker.ts'

test('requests that wait for a slow disk keep their bytes', async () => {
  const disk: Disk = createMemoryDisk()
  const open = disk.open.bind(disk)
  const gate = Promise.withResolvers<void>()
  let isSlow = false
  const heldBytes: number[] = []
  disk.open = async (path, mode) => {
    const file = await open(path, mode)
    const write = file.write.bind(file)
    file.write = async (position, buffers) => {
      if (isSlow && path.includes('unread-') && path.endsWith('.log')) {
        heldBytes.push(buffers[0].buffer.byteLength)
        await gate.promise
      }
      return write(position, buffers)
    }
    return file
  }
  await using broker = await startBroker({ disk })
  const partitions = [0, 1, 2]
  const clients = await Promise.all(partitions.map(() => broker.connect()))
  await createTopic(clients[0], 'unread', { partitions: partitions.length })
  for (const partition of partitions) await produce(clients[0], 'unread', batchOf('x'.repeat(800_000)), { partition })

  isSlow = true
  const sent = partitions.map((partition) => ''.padEnd(30_000, `${partition} `))
  const responses = []
  for (const partition of partitions) {
    responses.push(produce(clients[partition], 'unread', batchOf(sent[partition]), { partition }))
    await eventually(() => assert.equal(heldBytes.length, partition + 1))
  }
  gate.resolve()
  await Promise.all(responses)
  assert.deepEqual(heldBytes, [32 * 1024, 32 * 1024, 32 * 1024], 'the records were copied')

  const topics = [
    {
      topic: 'unread',
      partitions: partitions.map((partition) => ({ partition, fetchOffset: 1, partitionMaxBytes: 100_000 }))
    }
  ]
  const fetched = await clients[0].call(FetchRequest, FetchResponse, 12, { maxBytes: 1_000_000, topics })
  const areOwn = fetched.responses[0].partitions.map(({ records }, partition) => records?.includes(sent[partition]))
  assert.deepEqual(areOwn, [true, true, true])
})
