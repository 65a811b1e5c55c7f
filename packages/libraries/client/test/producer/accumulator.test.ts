// The order and the memory of records that wait: in lists, for a retry, and after a split.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { decodeRecords } from '@odradek/protocol'
import { BACKOFF_MS, LOST, producedBatch, refusal, ScriptedBrokers, watch } from '../support/scripted-brokers.ts'
import { DELIVERY_MS, start } from '../support/scripted-producer.ts'

test('the parts of a split batch expire at its deadline, although a younger batch waits', async (t) => {
  const { brokers, send, respond, results } = await start(t)
  await send(2)
  await brokers.advance(DELIVERY_MS - 1)
  await send(1, 1)
  await respond('MESSAGE_TOO_LARGE')
  await brokers.advance(1)
  assert.equal(results(), 'REQUEST_TIMED_OUT REQUEST_TIMED_OUT pending')
})

test('records wait for memory in order and each up to max.block.ms, and a failed batch frees some', async (t) => {
  const { brokers, producer, send, respond, results, inFlight } = await start(t, {
    bufferMemory: 200,
    batchSize: 200,
    maxBlockMs: 100
  })
  for (const waitMs of [0, 40, 40, 60]) await send().then(() => brokers.advance(waitMs))
  const [ready, flushed] = [producer.ready(), producer.flush()].map(watch)
  await brokers.advance(0)
  assert.equal(results(), 'pending REQUEST_TIMED_OUT REQUEST_TIMED_OUT pending')
  assert.equal(ready.state, 'pending')
  await respond('INVALID_RECORD')
  assert.equal(inFlight(), '0:1')
  assert.equal(ready.state, 'done')
  assert.equal(flushed.state, 'pending')
})

test('a list fails when a later record has failed before the first one succeeds', async (t) => {
  const { brokers, producer } = await start(t)
  const sent = watch(
    producer.sendBatch(
      'a',
      [0, 1].map((partition) => ({ partition, value: 'v' }))
    )
  )
  await brokers.respond('Produce', {
    responses: [{ name: 'a', partitionResponses: [{}, { index: 1, ...refusal('INVALID_RECORD') }] }]
  })
  assert.equal(sent.state, 'INVALID_RECORD')
})

for (const isAborted of [false, true])
  test(`a list that exceeds the memory ${isAborted ? 'sends no more after its signal' : 'does not linger, and may outlast max.block.ms'}`, async (t) => {
    const { brokers, producer, respond } = await start(t, {
      bufferMemory: 200,
      batchSize: 200,
      maxBlockMs: 100,
      lingerMs: 10
    })
    const stop = new AbortController()
    const sent = watch(
      producer.sendBatch('a', Array(4).fill({ partition: 0, value: 'v'.repeat(70) }), { signal: stop.signal })
    )
    await brokers.advance(0)
    assert.equal(brokers.waiting, 'Produce')
    if (isAborted) stop.abort('stopped')
    for (let count = 0; count < (isAborted ? 1 : 4); count++) await brokers.advance(90).then(() => respond())
    await brokers.advance(10)
    assert.deepEqual(
      [sent.value?.length ?? sent.state, brokers.waiting, getEventListeners(stop.signal, 'abort')],
      [isAborted ? 'stopped' : 4, '', []]
    )
    const next = watch(producer.sendBatch('a', [{ partition: 0, value: 'v' }]))
    await brokers.advance(10).then(() => respond())
    assert.equal(next.state, 'done')
  })

test('each record waits its own max.block.ms for a partition, even after an earlier one has failed', async (t) => {
  const { brokers, send, results } = await start(t, { maxBlockMs: 100 })
  for (const [partition, waitMs] of [
    [2, 100],
    [2, 50],
    [2, 0],
    [3, 0]
  ])
    await send(1, partition).then(() => brokers.advance(waitMs))
  await brokers.advance(50)
  assert.equal(results(), 'REQUEST_TIMED_OUT REQUEST_TIMED_OUT pending pending')
  await brokers.advance(50)
  assert.equal(results(), Array(4).fill('REQUEST_TIMED_OUT').join(' '))
})

test('partitions that are added one after the other get their waiting records', async (t) => {
  const { brokers, send } = await start(t)
  for (const partition of [3, 2, 4]) await send(1, partition)
  for (const count of [2, 3, 4]) {
    brokers.topics.a.leaders.push(1)
    await brokers.advance(1200)
    assert.equal(brokers.count('Produce'), count)
  }
})

test('a flush ends the lingering only of earlier records, and waits for the parts of a split batch', async (t) => {
  const { brokers, producer, send, respond } = await start(t, { lingerMs: 10 })
  await send(2)
  const flushed = watch(producer.flush())
  for (const code of ['MESSAGE_TOO_LARGE', 'NONE', 'NONE'] as const) {
    assert.equal(flushed.state, 'pending')
    await respond(code)
  }
  await send()
  assert.equal(flushed.state, 'done')
  assert.equal(brokers.waiting, '')
})

test('a list that has no room for its first record does not resolve without it', async (t) => {
  const { producer, send, respond } = await start(t, { bufferMemory: 200, batchSize: 200 })
  await send()
  await send()
  const sent = watch(producer.sendBatch('a', [{ partition: 1, value: 'v' }]))
  for (const index of [0, 0, 1]) await respond('NONE', { index })
  assert.equal(sent.value?.length, 1)
})

test('a split keeps keys, headers and timestamps, and each record gets its own offset', async (t) => {
  const { brokers, producer, respond } = await start(t)
  const records = [0, 1, 2, 3, 4, 5].map((timestamp) => ({
    timestamp,
    key: Buffer.from(`k${timestamp}`),
    value: Buffer.alloc(timestamp === 0 ? 10 : timestamp === 1 ? 900 : 50),
    headers: [{ key: 'h', value: Buffer.from('x') }]
  }))
  const offsets: unknown[] = []
  for (const record of records)
    void producer.send('a', { ...record, partition: 0 }, (_, metadata) => offsets.push(metadata?.offset))
  await respond('MESSAGE_TOO_LARGE')
  const sent = []
  for (const baseOffset of [10, 20, 30]) {
    const part = producedBatch(brokers.last('Produce'))
    assert.equal(part.baseSequence, 1 + sent.length)
    sent.push(...decodeRecords(part))
    await respond('NONE', { baseOffset })
  }
  assert.deepEqual(
    sent.map(({ timestamp, key, value, headers }) => ({ timestamp, key, value, headers })),
    records
  )
  assert.deepEqual(offsets, [10, 20, 30, 31, 32, 33])
})

for (const compressionType of ['none', 'gzip', 'zstd'] as const)
  test(`a rejected batch is split in halves, however well it compresses: ${compressionType}`, async (t) => {
    const { brokers, producer, respond } = await start(t, { compressionType, maxInFlightRequestsPerConnection: 1 })
    const sent = watch(producer.sendBatch('a', Array(41).fill({ partition: 0, value: 'v'.repeat(300) })))
    await respond('MESSAGE_TOO_LARGE')
    const counts = []
    while (sent.state === 'pending') {
      counts.push(producedBatch(brokers.last('Produce')).count)
      await respond()
    }
    assert.deepEqual(counts, [20, 20, 1])
  })

for (const enableIdempotence of [true, false])
  test(`batches that fail in reverse order are repeated in their first order, with idempotence ${enableIdempotence}`, async (t) => {
    const { brokers, send, respond, results } = await start(t, { enableIdempotence })
    for (const count of [1, 1]) await send(count).then(() => brokers.advance(1))
    brokers.requests('Produce')[2].end(LOST)
    await brokers.respond('Produce', LOST)
    await send()
    await brokers.advance(BACKOFF_MS)
    for (const baseOffset of [10, 20, 30]) await respond('NONE', { baseOffset })
    assert.equal(results(), '10 20 30')
  })

test('without idempotence a retry stays before a later batch of the same millisecond', async (t) => {
  const { brokers, send, respond, results } = await start(t, {
    enableIdempotence: false,
    maxInFlightRequestsPerConnection: 1
  })
  for (const count of [1, 1]) await send(count)
  await respond('NOT_ENOUGH_REPLICAS')
  await brokers.expectRetry('Produce')
  for (const baseOffset of [10, 20]) await respond('NONE', { baseOffset })
  assert.equal(results(), '10 20')
})

test('a part that is split again stays before the other parts, even without idempotence', async (t) => {
  const { brokers, producer, respond } = await start(t, {
    enableIdempotence: false,
    maxInFlightRequestsPerConnection: 1
  })
  const sent = watch(producer.sendBatch('a', Array(6).fill({ partition: 0, value: 'v'.repeat(500) })))
  for (const code of ['MESSAGE_TOO_LARGE', 'MESSAGE_TOO_LARGE', 'NOT_ENOUGH_REPLICAS'] as const) await respond(code)
  await brokers.advance(2 * BACKOFF_MS)
  for (const baseOffset of [0, 1, 2, 4]) await respond('NONE', { baseOffset })
  assert.deepEqual(
    sent.value?.map(({ offset }) => offset),
    [0, 1, 2, 3, 4, 5]
  )
})

for (const [options, count] of [
  [{}, 3],
  [{ enableIdempotence: false }, 1],
  [{ retries: 9 }, 1],
  [{ batchSize: 16_384 }, 1]
] as const)
  test(`with ${JSON.stringify(options)} a batch takes ${count} large records of a list, and one after a refusal`, async (t) => {
    const { brokers, producer, respond } = await start(t, options)
    const sendList = () => watch(producer.sendBatch('a', Array(3).fill({ partition: 0, value: 'v'.repeat(9000) })))
    sendList()
    await brokers.advance(0)
    assert.equal(producedBatch(brokers.last('Produce')).count, count)
    if (count === 1) return
    for (const code of ['MESSAGE_TOO_LARGE', 'NONE', 'NONE', 'NONE'] as const) await respond(code)
    sendList()
    await brokers.advance(0)
    assert.equal(producedBatch(brokers.last('Produce')).count, 1)
  })

test('a batch.size above the memory and above max.request.size does not stop the producer', async (t) => {
  const { send, respond, results } = await start(t, { bufferMemory: 1000, maxRequestSize: 100 })
  await send(6)
  await respond()
  assert.equal(results(), '0 1 2 3 4 5')
})

test('a record for a new partition does not overtake one that waits for it', async (t) => {
  const { brokers, send, respond, results } = await start(t, { metadataMaxAgeMs: 20 })
  await send(1, 2)
  brokers.topics.a.leaders.push(1)
  await brokers.advance(20)
  await send(1, 2)
  await respond('NONE', { index: 2 })
  assert.equal(results(), '0 1')
})

test('records reach their deadline for memory even after earlier ones were refused', async (t) => {
  const brokers = new ScriptedBrokers(t)
  const producer = brokers.kafka().producer({ bufferMemory: 200, batchSize: 200, maxBlockMs: 100 })
  const sendBoth = () => [0, 1].map((partition) => watch(producer.send('a', { partition, value: 'v' })))
  sendBoth()
  await brokers.respond('InitProducerId', refusal('CLUSTER_AUTHORIZATION_FAILED'))
  const sent = sendBoth()
  await brokers.advance(100)
  assert.equal(sent.map(({ state }) => state).join(), 'pending,REQUEST_TIMED_OUT')
})
