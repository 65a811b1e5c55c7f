// A consumer that is behind does not wait for more records, and gets right answers while the files of its partition
// change.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  ShareFetchRequest,
  ShareFetchResponse,
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse
} from '@odradek/protocol'
import { createMemoryDisk } from '@odradek/world/node'
import { batchOf, createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'

const MIB = 1024 * 1024
/** A fetch that waits this long fails its test, because the client gives up earlier. */
const maxWaitMs = 600_000

test('records that do not fit into the response count for fetch.min.bytes', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  const topicId = await createTopic(client, 'behind', { partitions: 2 })
  for (const partition of [0, 0, 0, 1, 1, 1])
    await produce(client, 'behind', batchOf('x'.repeat(400_000)), { partition })
  const counts = async (limits: { minBytes: number; maxBytes: number }, partitionMaxBytes: number) => {
    const partitions = [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes }))
    const response = await client.call(FetchRequest, FetchResponse, 12, {
      ...limits,
      maxWaitMs,
      topics: [{ topic: 'behind', partitions }]
    })
    return response.responses[0].partitions.map(({ records }) => valuesOf(records).length)
  }
  assert.deepEqual(await counts({ minBytes: 2 * MIB, maxBytes: 50 * MIB }, MIB), [2, 2])
  assert.deepEqual(await counts({ minBytes: MIB, maxBytes: MIB }, 50 * MIB), [2, 0])
  assert.deepEqual(await counts({ minBytes: 700_000, maxBytes: 50 * MIB }, 300_000), [1, 0])

  await using kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
  await kafka.admin().alterShareGroupOffsets('workers', [{ topic: 'behind', partition: 0, offset: 0 }])
  const member = { groupId: 'workers', memberId: 'm', shareSessionEpoch: 0, maxRecords: 10, batchSize: 10 }
  const topics = [{ topicId, partitions: [{ partitionIndex: 0 }] }]
  const shared = await client.call(ShareFetchRequest, ShareFetchResponse, 1, {
    ...member,
    maxWaitMs,
    minBytes: MIB,
    maxBytes: MIB,
    topics
  })
  assert.equal(valuesOf(shared.responses[0].partitions[0].records).length, 2)
})

test('a fetch from an earlier segment than the last does not wait for fetch.min.bytes', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'rolled', { configs: { 'segment.bytes': String(MIB) } })
  for (let i = 0; i < 2; i++) await produce(client, 'rolled', batchOf('x'.repeat(600_000)))
  const { records } = await fetchOne(client, 'rolled', 0, { minBytes: 10 * MIB, maxWaitMs, partitionMaxBytes: 1000 })
  assert.equal(valuesOf(records).length, 1)
})

test('a fetch stops counting its bytes once it has fetch.min.bytes', async (context) => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'wide', { partitions: 3 })
  const indexes = [0, 1, 2]
  for (const partition of indexes) await produce(client, 'wide', batchOf('x'.repeat(1000)), { partition })
  const searches = indexes.map((partition) => {
    const { log } = broker.server.replicas.get('wide', partition)!
    const buffers = [batchOf('x'.repeat(1000))]
    // The read itself may search the segments too.
    log.read = () => ({ errorCode: ErrorCode.NONE, buffers, sizeInBytes: buffers[0].length, nextOffset: 1 })
    return context.mock.method(log.state, 'segmentIndexFor').mock
  })

  const partitions = indexes.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: MIB }))
  const request = { minBytes: 2000, maxBytes: MIB, maxWaitMs, topics: [{ topic: 'wide', partitions }] }
  const { responses } = await client.call(FetchRequest, FetchResponse, 12, request)
  assert.equal(responses[0].partitions.flatMap(({ records }) => valuesOf(records)).length, 3)
  assert.deepEqual(
    searches.map((search) => search.callCount() > 0),
    [true, true, false]
  )
})

test('a fetch below fetch.min.bytes does not read its files again and again while a producer writes', async () => {
  await using broker = await startBroker()
  const [client, producer] = [await broker.connect(), await broker.connect()]
  await createTopic(client, 'busy')
  for (let i = 0; i < 3; i++) await produce(client, 'busy', batchOf('x'.repeat(1000)))
  const { log } = broker.server.replicas.get('busy', 0)!
  const read = log.read.bind(log)
  let reads = 0
  log.read = async (offset, options) => {
    if (++reads < 20) await produce(producer, 'busy', batchOf('during the read'))
    return read(offset, options)
  }
  const { records } = await fetchOne(client, 'busy', 0, { minBytes: MIB, maxWaitMs: 2000, partitionMaxBytes: 2500 })
  assert.equal(valuesOf(records).length, 2)
  assert.ok(reads <= 2, `${reads} reads`)
})

/**
 * The broker is restarted with an aborted transaction in its first segment. The read of a file with `suffix` waits for
 * its rename.
 */
async function stoppedAt(suffix: string) {
  const disk = createMemoryDisk()
  const overrides = {
    'transaction.partition.verification.enable': 'false',
    'log.initial.task.delay.ms': '0',
    'log.retention.check.interval.ms': '10'
  }
  {
    await using writer = await startBroker({ disk, overrides })
    const client = await writer.connect()
    await createTopic(client, 'old', { configs: { 'segment.bytes': String(MIB), 'retention.ms': '-1' } })
    const producer = { producerId: 7, producerEpoch: 0 }
    const records = [{ value: 'aborted' }, { value: 'aborted' }]
    const batch = encodeBatch({ ...producer, baseSequence: 0, isTransactional: true, records, timestamp: Date.now() })
    assert.equal((await produce(client, 'old', batch, { version: 9, transactionalId: 't' })).errorCode, 0)
    const markers = [{ ...producer, transactionResult: false, topics: [{ name: 'old', partitionIndexes: [0] }] }]
    await client.call(WriteTxnMarkersRequest, WriteTxnMarkersResponse, 1, { markers })
    for (let i = 0; i < 2; i++) await produce(client, 'old', batchOf('x'.repeat(600_000)))
  }
  const broker = await startBroker({ disk, overrides, isNew: false })
  const [reached, resumed, renamed] = [0, 1, 2].map(() => Promise.withResolvers<void>())
  const [readFile, rename] = [disk.readFile.bind(disk), disk.rename.bind(disk)]
  disk.readFile = async (path) => {
    if (path.includes('/old-0/') && path.endsWith(suffix)) {
      reached.resolve()
      await resumed.promise
    }
    return readFile(path)
  }
  disk.rename = async (from, to) => {
    await rename(from, to)
    if (from.endsWith(suffix) || from.endsWith('/old-0')) renamed.resolve()
  }
  const response = fetchOne(await broker.connect(), 'old', 1, { isolationLevel: 1 })
  await reached.promise
  const finish = async () => {
    await renamed.promise
    resumed.resolve()
    return response
  }
  return {
    disk,
    broker,
    admin: await broker.connect(),
    finish,
    [Symbol.asyncDispose]: () => broker[Symbol.asyncDispose]()
  }
}

test('aborted records are not returned as committed when their segment is deleted during the fetch', async () => {
  await using stopped = await stoppedAt('.txnindex')
  const topics = [{ name: 'old', partitions: [{ partitionIndex: 0, offset: 4 }] }]
  await stopped.admin.call(DeleteRecordsRequest, DeleteRecordsResponse, 2, { topics, timeoutMs: 5000 })
  const { errorCode, records } = await stopped.finish()
  assert.equal(errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  assert.equal(records?.length, 0)
})

for (const suffix of ['.txnindex', '.index']) {
  test(`a topic that is deleted while a fetch reads its ${suffix} file is reported as gone`, async () => {
    await using stopped = await stoppedAt(suffix)
    const deleted = stopped.admin.call(DeleteTopicsRequest, DeleteTopicsResponse, 5, {
      topicNames: ['old'],
      timeoutMs: 5000
    })
    const { errorCode, records } = await stopped.finish()
    await deleted
    assert.equal(errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal(records?.length, 0)
    assert.deepEqual(
      stopped.broker.lines.filter((line) => /WARN|ERROR/.test(line)),
      []
    )
  })
}

test('a transaction index that cannot be read fails its partition, not the whole fetch', async () => {
  await using stopped = await stoppedAt('.txnindex')
  const { disk, admin } = stopped
  const readFile = disk.readFile
  disk.readFile = (path) =>
    path.endsWith('.txnindex') ? Promise.reject(Object.assign(new Error('no luck'), { code: 'EIO' })) : readFile(path)
  assert.equal((await fetchOne(admin, 'old', 0, { isolationLevel: 1 })).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  await admin.call(DeleteTopicsRequest, DeleteTopicsResponse, 5, { topicNames: ['old'], timeoutMs: 5000 })
  await stopped.finish()
})
