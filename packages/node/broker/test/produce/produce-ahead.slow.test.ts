// Batches whose gzip and zstd work runs on other threads get the same bytes and the same errors as in the event loop.
import assert from 'node:assert/strict'
import { describe, mock, test } from 'node:test'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { createPrng } from '@odradek/base'
import {
  assignValidated,
  BatchLayout,
  type CompressionType,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  ErrorCode,
  encodeBatch,
  isWorthValidatingAhead,
  iterateBatches,
  ProduceRequest,
  ProduceResponse,
  type RecordsConfig,
  setCompression,
  updateCrc,
  validateAhead,
  validateAndAssign
} from '@odradek/protocol'
import type { CodecThreads } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { batchOf, createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'

const threads = createNodeWorld().codecThreads as CodecThreads
const NOW = 1_700_000_000_000
const CODECS: CompressionType[] = ['none', 'lz4', 'gzip', 'zstd']
const random = createPrng(1)
const text = (bytes: number): Buffer => Buffer.from(random.bytes(bytes / 2).toString('hex'))

const configOf = (fields: Partial<RecordsConfig> = {}): RecordsConfig => ({
  maxMessageBytes: 1 << 20,
  compressionType: 'producer',
  timestampType: 'CreateTime',
  timestampBeforeMaxMs: 10_000,
  timestampAfterMaxMs: 10_000,
  isCompacted: false,
  ...fields
})

function batchWith(compression: CompressionType, count = 5, valueBytes = 1000): Buffer {
  const records = Array.from({ length: count }, () => ({
    key: null,
    value: text(valueBytes),
    timestamp: NOW - random.below(5000)
  }))
  return encodeBatch({ compression, records, producerId: 7, producerEpoch: 1, baseSequence: 3, maxTimestamp: NOW + 1 })
}

/** Returns whether the thread had a result, which must then be that of the event loop. */
async function agrees(records: Buffer, config: RecordsConfig): Promise<boolean> {
  const options = { config, now: NOW, topicPartition: 't-0' }
  const place = { firstOffset: 40, partitionLeaderEpoch: 9, now: NOW }
  const expected = validateAndAssign({ ...options, ...place, origin: 'client', records: Buffer.from(records) })
  const given = Buffer.from(records)
  const ahead = await threads.run(given.length, (thread) => validateAhead(given, options, thread))
  if (ahead === undefined) assert.ok(given.equals(records), 'the event loop gets the bytes of the client')
  else assert.deepEqual(assignValidated(ahead, place), expected)
  return ahead !== undefined
}

describe('a batch that is validated ahead', () => {
  test('has the bytes of one that is validated at its append', async () => {
    for (const source of CODECS)
      for (const compressionType of ['producer', ...CODECS] as const)
        for (const timestampType of ['CreateTime', 'LogAppendTime'] as const) {
          const compressionLevel = timestampType === 'CreateTime' ? undefined : 1
          assert.ok(await agrees(batchWith(source), configOf({ compressionType, timestampType, compressionLevel })))
        }
  })

  test('may be larger than the buffer of the thread, and has the limits of the topic', async () => {
    for (const source of ['gzip', 'zstd'] as const) {
      const records = encodeBatch({
        compression: source,
        timestamp: NOW,
        records: [{ key: null, value: Buffer.alloc(2_000_000, 'ab') }]
      })
      assert.ok(await agrees(records, configOf()))
      assert.ok(!(await agrees(records, configOf({ decompressedBytesMax: 1_900_000 }))))
      assert.ok(!(await agrees(records, configOf({ isCompacted: true }))))
      assert.ok(await agrees(batchWith(source), configOf()))
    }
    const repeated = Array(50).fill({ key: null, value: text(40_000) })
    const growing = encodeBatch({ compression: 'zstd', timestamp: NOW, records: repeated })
    assert.ok(!(await agrees(growing, configOf({ compressionType: 'gzip', maxMessageBytes: 100_000 }))))
  })

  test('is left to its append when its stream is cut, continued or in several parts', async () => {
    const plain = batchWith('none')
    const body = plain.subarray(BatchLayout.records)
    for (const [type, pack] of [
      ['gzip', gzipSync],
      ['zstd', zstdCompressSync]
    ] as const) {
      const withBody = (...parts: Buffer[]) => {
        const batch = Buffer.concat([plain.subarray(0, BatchLayout.records), ...parts])
        setCompression(batch, type)
        return agrees(batch, configOf())
      }
      const whole = pack(body)
      assert.ok(await withBody(whole))
      assert.ok(!(await withBody(pack(body.subarray(0, 99)), pack(body.subarray(99)))))
      assert.ok(!(await withBody(pack(Buffer.alloc(0)), whole)))
      assert.ok(!(await withBody(whole, whole.subarray(-8))))
      for (let missing = 1; missing < 12; missing++) assert.ok(!(await withBody(whole.subarray(0, -missing))))
      if (type === 'zstd') continue
      // All records and a matching trailer, but no last block.
      assert.ok(!(await withBody(gzipSync(body, { finishFlush: 2 }), whole.subarray(-8))))
    }
  })

  test('is never accepted with a changed byte that the event loop refuses', async () => {
    let accepted = 0
    for (let round = 0; round < 600; round++) {
      const records = batchWith(random.pick(['gzip', 'zstd']), 3, 40)
      records[BatchLayout.lastOffsetDelta + random.below(records.length - BatchLayout.lastOffsetDelta)] ^=
        1 << random.below(8)
      if (random.chance(0.9)) updateCrc(records, 0)
      if (await agrees(records, configOf({ compressionType: random.pick(['producer', 'gzip', 'zstd']) }))) accepted++
    }
    assert.ok(accepted > 50 && accepted < 400, `${accepted} were accepted`)
  })

  test('has enough work for a thread', () => {
    const isWorth = (records: Buffer, fields = {}) => isWorthValidatingAhead(records, configOf(fields))
    assert.deepEqual(
      CODECS.map((codec) => [isWorth(batchWith(codec, 100)), isWorth(batchWith(codec, 500))]),
      [false, false, true, true].map((isLargeWorth) => [false, isLargeWorth])
    )
    assert.ok(isWorth(batchWith('lz4', 16), { compressionType: 'gzip' }))
    assert.ok(!isWorth(Buffer.concat([batchWith('gzip', 500), Buffer.alloc(1)])))
  })
})

test('jobs wait for a thread in their order, up to a limit of bytes', async () => {
  const gate = Promise.withResolvers<void>()
  const started: number[] = []
  const job = (index: number) =>
    threads.run(8 << 20, async () => {
      started.push(index)
      await gate.promise
      if (index % 2 === 0) throw new Error('failed')
    })
  const jobs = Array.from({ length: 100 }, (_, index) => job(index)).filter((each) => each !== undefined)
  assert.equal(jobs.length, started.length + 8)
  gate.resolve()
  await Promise.allSettled(jobs)
  assert.deepEqual(started, [...jobs.keys()])
  await job(1)
})

describe('a Produce request that waits for a thread', { timeout: 30_000 }, () => {
  const value = text(400_000)
  const large = () => encodeBatch({ compression: 'gzip', timestamp: Date.now(), records: [{ key: null, value }] })
  const requestOf = (records: Buffer) => ({
    acks: -1,
    timeoutMs: 5000,
    topicData: [{ name: 't', partitionData: [{ index: 0, records }] }]
  })

  /** A broker whose first job has its result, but does not end before `open`. */
  async function held(configs: Record<string, string>) {
    const [gate, reached] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const run: CodecThreads['run'] = (bytes, job) =>
      threads.run(bytes, job)?.then((result) => {
        reached.resolve()
        return gate.promise.then(() => result)
      })
    const broker = await startBroker({ codecThreads: { run } })
    const [client, other] = [await broker.connect(), await broker.connect()]
    await createTopic(other, 't', { configs })
    client.request(ProduceRequest, 12, requestOf(large()))
    await reached.promise
    const respond = async () => (await client.response(ProduceResponse, 12)).body.responses[0].partitionResponses[0]
    return {
      client,
      other,
      open: gate.resolve,
      answer: respond,
      [Symbol.asyncDispose]: () => broker[Symbol.asyncDispose]()
    }
  }

  test('is overtaken by other connections but not by its own, and gets the time of its append', async () => {
    await using it = await held({ 'message.timestamp.type': 'LogAppendTime' })
    it.client.request(ProduceRequest, 12, requestOf(batchOf('behind')))
    await setTimeout(5)
    const before = await produce(it.other, 't', batchOf('other'))
    await setImmediate()
    it.open()
    const [first, second] = [await it.answer(), await it.answer()]
    assert.equal(before.baseOffset, 0)
    assert.equal(first.baseOffset, 1)
    assert.equal(second.baseOffset, 2)
    assert.ok(first.logAppendTimeMs >= before.logAppendTimeMs)
    const { records } = await fetchOne(it.other, 't', 0)
    assert.deepEqual(valuesOf(records), ['other', String(value), 'behind'])
    const batch = iterateBatches(records as Buffer)[1]
    assert.equal(batch.isValid(), true)
    assert.deepEqual(batch.maxTimestamp, first.logAppendTimeMs)
  })

  test('costs no work when its partition has gone before a thread is free', async () => {
    const [gate, queued] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const thread = { decompress: mock.fn(async () => undefined), compress: async () => Buffer.alloc(0) }
    const run: CodecThreads['run'] = (_, job) => {
      queued.resolve()
      return gate.promise.then(() => job(thread))
    }
    await using broker = await startBroker({ codecThreads: { run } })
    const [client, other] = [await broker.connect(), await broker.connect()]
    await createTopic(other, 't')
    const response = produce(client, 't', large())
    await queued.promise
    await other.call(DeleteTopicsRequest, DeleteTopicsResponse, 5, { topicNames: ['t'], timeoutMs: 5000 })
    gate.resolve()
    assert.equal((await response).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal(thread.decompress.mock.callCount(), 0)
  })

  test('is checked again when its topic was created again', async () => {
    await using it = await held({})
    await it.other.call(DeleteTopicsRequest, DeleteTopicsResponse, 5, { topicNames: ['t'], timeoutMs: 5000 })
    await createTopic(it.other, 't', { configs: { 'cleanup.policy': 'compact' } })
    it.open()
    assert.equal((await it.answer()).errorCode, ErrorCode.INVALID_RECORD)
  })
})

test('the compressed batches of one request are validated in slices, and appended together', async (t) => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 't', { partitions: 4, configs: { 'cleanup.policy': 'compact' } })
  const partitionData = ['a', 'b', null, 'd'].map((key, index) => ({
    index,
    records: encodeBatch({ compression: 'lz4', timestamp: Date.now(), records: [{ key, value: 'v' }] })
  }))
  const send = async () => {
    const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name: 't', partitionData }] }
    const { responses } = await client.call(ProduceRequest, ProduceResponse, 12, body)
    return responses[0].partitionResponses
  }
  const usual = await send()
  const turns = mock.fn(() => setImmediate())
  t.mock.method(broker.server.world.scheduler, 'slices', (lane: string) =>
    lane === 'validation' ? turns : () => undefined
  )
  const sliced = await send()
  assert.equal(turns.mock.callCount(), 4)
  assert.deepEqual(
    sliced.map(({ errorCode, baseOffset }) => errorCode || baseOffset),
    [1, 1, ErrorCode.INVALID_RECORD, 1]
  )
  assert.deepEqual(sliced[2], usual[2])
  assert.deepEqual(valuesOf((await fetchOne(client, 't', 0)).records), ['v', 'v'])
})
