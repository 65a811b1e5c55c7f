// Records that are appended but not acknowledged: producers wait for them, and consumers do not see them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  ErrorCode,
  ListOffsetsRequest,
  ListOffsetsResponse
} from '@odradek/protocol'
import type { Disk, DiskFile } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { batchOf, createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'

/** A disk on which the writes of the journal wait until `release` is called. */
function slowDisk(): { disk: Disk; hold(): void; release(): void } {
  const healthy = createMemoryDisk()
  let gate: Promise<void> | undefined
  let release = (): void => undefined
  const slowed = (file: DiskFile): DiskFile =>
    new Proxy(file, {
      get(target, name) {
        const value: unknown = Reflect.get(target, name)
        if (typeof value !== 'function') return value
        if (name !== 'write') return value.bind(target)
        return (position: number, buffers: Buffer[]) =>
          Promise.resolve(gate).then(() => target.write(position, buffers))
      }
    })
  const open: Disk['open'] = async (path, mode) => {
    const file = await healthy.open(path, mode)
    return mode === 'durable' ? slowed(file) : file
  }
  const disk: Disk = new Proxy(healthy, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name)
      return name === 'open' ? open : typeof value === 'function' ? value.bind(target) : value
    }
  })
  return {
    disk,
    hold() {
      gate = new Promise((resolve) => {
        release = resolve
      })
    },
    release() {
      gate = undefined
      release()
    }
  }
}

test('with durability=sync records are neither acknowledged nor read before they are on disk', async () => {
  const slow = slowDisk()
  await using broker = await startBroker({ disk: slow.disk, overrides: { 'odradek.durability': 'sync' } })
  const [producer, reader] = [await broker.connect(), await broker.connect()]
  await createTopic(reader, 'slow')
  assert.equal((await produce(producer, 'slow', batchOf('first'))).errorCode, ErrorCode.NONE)
  slow.hold()
  using _ = { [Symbol.dispose]: () => slow.release() }
  let isAnswered = false
  const response = produce(producer, 'slow', batchOf('second')).finally(() => {
    isAnswered = true
  })
  const log = broker.server.logs.get({ topic: 'slow', partition: 0 })
  while (log?.state.writtenOffset !== 2) await new Promise(setImmediate)
  // This periodic check also computes the high watermark.
  broker.server.replicas.get('slow', 0)!.reviewIsr()
  const seen = await fetchOne(reader, 'slow', 0)
  assert.equal(seen.highWatermark, 1)
  assert.deepEqual(valuesOf(seen.records), ['first'])
  const offsets = await reader.call(ListOffsetsRequest, ListOffsetsResponse, 7, {
    replicaId: -1,
    topics: [{ name: 'slow', partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
  })
  assert.equal(offsets.topics[0].partitions[0].offset, 1)
  assert.equal(isAnswered, false)
  slow.release()
  assert.equal((await response).errorCode, ErrorCode.NONE)
  assert.deepEqual(valuesOf((await fetchOne(reader, 'slow', 1)).records), ['second'])
})

test('a repeated DeleteRecords is answered only when the start offset is on disk', async () => {
  const disk = createMemoryDisk()
  await using broker = await startBroker({ disk })
  const client = await broker.connect()
  await createTopic(client, 'deleted')
  await produce(client, 'deleted', batchOf('a', 'b', 'c'))
  // The first request has moved the start, and its checkpoint still waits for the disk.
  assert.ok(broker.server.replicas.get('deleted', 0)?.log.advanceLogStartOffset(2))
  const topics = [{ name: 'deleted', partitions: [{ partitionIndex: 0, offset: 2 }] }]
  await client.call(DeleteRecordsRequest, DeleteRecordsResponse, 2, { topics, timeoutMs: 5_000 })
  assert.equal(String(await disk.readFile('/data/log-start-offset-checkpoint')), '0\n1\ndeleted 0 2\n')
})
