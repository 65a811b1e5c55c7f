import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Delivery } from '../../src/producer/delivery.ts'
import { isAfter } from '../../src/producer/identity.ts'
import { BACKOFF_MS, failure, LOST, refusal, watch } from '../support/scripted-brokers.ts'
import { about } from '../support/scripted-consumer.ts'
import { DELIVERY_MS, start } from '../support/scripted-producer.ts'

for (const [code, more, result, next] of [
  ['NOT_ENOUGH_REPLICAS', {}, 'pending', '0:1'],
  ['NONE', { index: 1 }, 'pending', '0:1'],
  ['UNKNOWN_PRODUCER_ID', { logStartOffset: -1 }, 'pending', '0:1'],
  ['UNKNOWN_PRODUCER_ID', {}, 'pending', '1:0'],
  ['OUT_OF_ORDER_SEQUENCE_NUMBER', {}, 'pending', '1:0'],
  ['DUPLICATE_SEQUENCE_NUMBER', {}, '-1', '0:2'],
  ['MESSAGE_TOO_LARGE', {}, 'MESSAGE_TOO_LARGE', '0:1'],
  ['INVALID_PRODUCER_EPOCH', {}, 'INVALID_PRODUCER_EPOCH', '0:1']
] as const)
  test(`after ${code} with ${JSON.stringify(more)} a record is ${result}, and the next batch has ${next}`, async (t) => {
    const { brokers, send, respond, results, inFlight } = await start(t)
    await send()
    await respond(code, more)
    assert.equal(results(), result)
    await (result === 'pending' ? brokers.expectRetry('Produce') : send())
    assert.deepEqual(inFlight(), next)
    assert.equal(brokers.count('Metadata'), 1)
  })

test('without idempotence, errors about sequences are final, and others are retried as often as allowed', async (t) => {
  const { brokers, send, respond, results } = await start(t, { enableIdempotence: false, retries: 1 })
  const codes = [
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
    'UNKNOWN_PRODUCER_ID',
    'INVALID_PRODUCER_EPOCH',
    'NOT_ENOUGH_REPLICAS'
  ] as const
  for (const code of codes) await send().then(() => respond(code))
  await brokers.expectRetry('Produce')
  await respond(codes[3])
  assert.equal(results(), codes.join(' '))
})

for (const [first, second, retries] of [
  ['NOT_ENOUGH_REPLICAS', 'OUT_OF_ORDER_SEQUENCE_NUMBER', ['0:1', '0:3', '0:4']],
  ['INVALID_RECORD', 'OUT_OF_ORDER_SEQUENCE_NUMBER', ['0:1', '0:2']],
  ['RECORD_LIST_TOO_LARGE', 'OUT_OF_ORDER_SEQUENCE_NUMBER', ['0:1', '0:2', '0:3', '0:4']],
  ['UNKNOWN_PRODUCER_ID', 'UNKNOWN_PRODUCER_ID', ['1:0', '1:2', '1:3']],
  ['UNKNOWN_PRODUCER_ID', 'INVALID_PRODUCER_EPOCH', ['1:0', '1:2', '1:3']]
] as const)
  test(`batches in flight that get ${first} and ${second} are repeated one by one, and free their memory`, async (t) => {
    const { brokers, producer, send, respond, inFlight } = await start(t, { bufferMemory: 100_000 })
    for (const count of [2, 1, 1]) await send(count)
    const flushed = watch(producer.flush())
    for (const code of [first, second, second]) await respond(code)
    await brokers.advance(BACKOFF_MS)
    for (const retry of retries) {
      assert.deepEqual(inFlight(), retry)
      assert.equal(flushed.state, 'pending')
      await respond()
    }
    const available = [...producer.metrics()].find(({ name }) => name === 'buffer-available-bytes')
    assert.equal(flushed.state, 'done')
    assert.equal(available?.value, 100_000)
  })

for (const [event, responses] of [
  ['is refused at its retry', ['REQUEST_TIMED_OUT', 'INVALID_RECORD']],
  ['uses up its retries', ['REQUEST_TIMED_OUT', 'REQUEST_TIMED_OUT']],
  ['has an unreadable response', [failure('INVALID_REQUEST')]],
  ['expires', []]
] as const)
  test(`a batch that ${event} may have been written, so its sequence is not used again`, async (t) => {
    const { brokers, send, respond, inFlight } = await start(t, { retries: 1 })
    await send()
    for (const response of responses) {
      await (response instanceof Error ? brokers.respond('Produce', response) : respond(response))
      await brokers.advance(BACKOFF_MS)
    }
    if (event === 'expires') await brokers.advance(DELIVERY_MS).then(() => respond('NOT_ENOUGH_REPLICAS'))
    await send()
    await send()
    assert.equal(inFlight(), '1:0')
    await respond()
    assert.equal(inFlight(), '1:1')
  })

for (const [code, next] of [
  ['NONE', '0:3'],
  ['OUT_OF_ORDER_SEQUENCE_NUMBER', '1:0']
] as const)
  test(`after an expired batch, new ones wait until the next one in flight gets ${code}`, async (t) => {
    const { brokers, send, respond, results, inFlight } = await start(t)
    for (const waitMs of [DELIVERY_MS / 2, DELIVERY_MS / 2, 0]) await send().then(() => brokers.advance(waitMs))
    await respond()
    assert.equal(results(), 'REQUEST_TIMED_OUT pending pending')
    assert.equal(inFlight(), '0:2')
    await respond(code)
    await brokers.advance(BACKOFF_MS)
    assert.equal(inFlight(), next)
  })

for (const [known, isWritten] of [
  [{}, true],
  [{ lastSequence: 5 }, true],
  [{ lastSequence: 0 }, false],
  [{ producerId: 8 }, false],
  [{ producerEpoch: 1 }, false]
] as const)
  test(`a retry that is out of order is ${isWritten ? 'done' : 'repeated'} when the broker's producer differs by ${JSON.stringify(known)}`, async (t) => {
    const { brokers, send, respond, results, inFlight } = await start(t)
    await send()
    await brokers.respond('Produce', LOST)
    await brokers.expectRetry('Produce')
    await respond('OUT_OF_ORDER_SEQUENCE_NUMBER')
    await send()
    assert.equal(inFlight(), '')
    await brokers.respond('DescribeProducers', {
      topics: about({ activeProducers: [{ producerId: 7, producerEpoch: 0, lastSequence: 1, ...known }] })
    })
    await brokers.advance(2000)
    assert.deepEqual([results(), inFlight()], isWritten ? ['-1 pending', '0:2'] : ['pending pending', '1:0'])
  })

test('no batch is sent that would push an unresolved one out of the five that a broker remembers', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t)
  for (let count = 0; count < 5; count++) await send()
  await respond('REQUEST_TIMED_OUT')
  for (let count = 0; count < 4; count++) await respond('NONE')
  await send()
  await brokers.advance(2000)
  assert.equal(inFlight(), '0:1')

  await respond('NONE')
  assert.equal(inFlight(), '0:6')
})

test('a retry that is out of order keeps its sequence until the broker reports whether it is written', async (t) => {
  const { brokers, send, respond, results, inFlight } = await start(t)
  await send()
  await brokers.respond('Produce', LOST)
  await brokers.expectRetry('Produce')
  await respond('OUT_OF_ORDER_SEQUENCE_NUMBER')
  await brokers.advance(2000)
  assert.equal(inFlight(), '0:1')

  await respond('OUT_OF_ORDER_SEQUENCE_NUMBER')
  await brokers.respond('DescribeProducers', {
    topics: about({ activeProducers: [{ producerId: 7, producerEpoch: 0, lastSequence: 1 }] })
  })
  assert.deepEqual([results(), inFlight()], ['-1', ''])
})

test('a retry that is out of order gets a new epoch if the producer may not ask whether it is written', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t)
  await send()
  await brokers.respond('Produce', LOST)
  await brokers.expectRetry('Produce')
  await respond('OUT_OF_ORDER_SEQUENCE_NUMBER')
  await brokers.respond('DescribeProducers', { topics: about(refusal('TOPIC_AUTHORIZATION_FAILED')) })
  await brokers.advance(2000)
  assert.equal(inFlight(), '1:0')
})

test('the last epoch is followed by a new producer id, whose refusal fails only the waiting records', async (t) => {
  const { brokers, producer, send, respond, results, inFlight } = await start(t, { maxBlockMs: 500 }, 32_767)
  await send()
  await respond('UNKNOWN_PRODUCER_ID')
  await brokers.advance(600)
  await send()
  const missing = watch(producer.send('missing', { value: 'v' }))
  assert.equal(results(), 'pending pending')
  assert.equal(brokers.waiting, 'InitProducerId')
  await brokers.respond('InitProducerId', refusal('INVALID_REQUEST'))
  await send()
  await brokers.respond('InitProducerId', { producerId: 8 })
  assert.equal(results(), 'INVALID_REQUEST INVALID_REQUEST pending')
  assert.equal(missing.state, 'INVALID_REQUEST')
  assert.equal(inFlight(), '0:0')
})

test('a partition with a batch of the old epoch in flight sends none of the new one', async (t) => {
  const { send, respond, inFlight } = await start(t)
  await send(1, 1)
  await send()
  await respond('UNKNOWN_PRODUCER_ID', { index: 1 })
  await send()
  assert.equal(inFlight(), '0:1')
  await respond()
  assert.equal(inFlight(), '1:0')
})

test('a named leader is tried at once five times, and then after a back-off', async (t) => {
  const { brokers, send, respond } = await start(t)
  await send()
  for (let leaderEpoch = 2; leaderEpoch < 8; leaderEpoch++)
    await respond('NOT_LEADER_OR_FOLLOWER', { currentLeader: { leaderId: 2 - (leaderEpoch % 2), leaderEpoch } })
  assert.deepEqual(
    brokers.requests('Produce').map(({ nodeId }) => nodeId),
    [1, 1, 2, 1, 2, 1, 2]
  )
  assert.equal(brokers.count('Metadata'), 1)
})

for (const code of ['NOT_LEADER_OR_FOLLOWER', 'KAFKA_STORAGE_ERROR', 'UNKNOWN_TOPIC_ID', undefined] as const)
  test(`after ${code ?? 'a lost response'} the last retry waits for metadata with a leader`, async (t) => {
    const { brokers, send, respond } = await start(t, { retries: 1 })
    delete brokers.handlers.Metadata
    await send()
    await (code ? respond(code, { currentLeader: { leaderId: 1, leaderEpoch: 1 } }) : brokers.respond('Produce', LOST))
    await brokers.advance(BACKOFF_MS)
    for (const leader of [-1, 2]) {
      brokers.topics.a.leaders[0] = leader
      await brokers.respond('Metadata', brokers.metadata({ topics: null }))
      if (leader < 0) await brokers.expectRetry('Metadata')
    }
    assert.deepEqual(
      brokers.requests('Produce').map(({ nodeId }) => nodeId),
      [1, 1, 2]
    )
  })

for (const [error, result] of [
  [LOST, 'pending'],
  [failure('SASL_AUTHENTICATION_FAILED'), 'SASL_AUTHENTICATION_FAILED']
] as const)
  test(`a record whose leader refuses the connection with ${error.code} is ${result}`, async (t) => {
    const { brokers, send, respond, results, inFlight } = await start(t)
    brokers.connectErrors[2] = error
    await send()
    await respond('NOT_LEADER_OR_FOLLOWER', { currentLeader: { leaderId: 2, leaderEpoch: 2 } })
    await brokers.advance(200)
    assert.deepEqual(results(), result)
    assert.equal(brokers.connects.length, error === LOST ? 3 : 2)
    delete brokers.connectErrors[2]
    await send()
    await brokers.advance(500)
    assert.equal(inFlight(), error === LOST ? '0:1 0:2' : '1:0')
  })

for (const [inFlightMax, expected] of [
  [1, '0:1'],
  [5, '0:1 0:2 0:3 0:4 0:5']
] as const)
  test(`a partition has at most ${inFlightMax} batches in flight, even with two leaders`, async (t) => {
    const { brokers, send, inFlight } = await start(t, {
      maxInFlightRequestsPerConnection: inFlightMax,
      metadataMaxAgeMs: 100
    })
    await send()
    brokers.topics.a.leaders[0] = 2
    await brokers.advance(100)
    for (let count = 0; count < 5; count++) await send()
    assert.equal(inFlight(), expected)
  })

test('the error of a single record reaches that record', async (t) => {
  const { producer, respond } = await start(t)
  const messages = [0, 1].map(() => producer.send('a', { partition: 0, value: 'v' }).catch(({ message }) => message))
  await respond('INVALID_RECORD', {
    errorMessage: 'batch',
    recordErrors: [{ batchIndex: 1, batchIndexErrorMessage: 'record' }]
  })
  assert.deepEqual(await Promise.all(messages), ['batch', 'record'])
})

for (const [option, lastsMs] of [
  ['timeoutMs', 100],
  ['idleTimeoutMs', 200]
] as const)
  test(`close with ${option} fails what is left after ${lastsMs} ms`, async (t) => {
    const { brokers, producer, send, respond, results } = await start(t)
    for (const partition of [0, 0, 9]) await send(1, partition)
    const closed = watch(producer.close({ [option]: 100 }))
    await send()
    await respond()
    await brokers.advance(lastsMs - 1)
    assert.equal(results(), '0 pending pending CLIENT_CLOSED')
    await brokers.advance(1)
    assert.equal(results(), '0 CLIENT_CLOSED CLIENT_CLOSED CLIENT_CLOSED')
    assert.equal(closed.state, 'done')
    assert.equal(brokers.connections.size, 0)
    await Promise.all([producer.flush(), brokers.advance(1000)])
    assert.equal(brokers.pendingTimers, 0)
  })

test('a topic is not forgotten while its sequences are open, and continues them afterwards', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t, { metadataMaxIdleMs: 5000, metadataMaxAgeMs: 3000 })
  for (const expected of ['0:1', '1:0']) {
    await brokers.advance(12_000)
    await send()
    assert.equal(inFlight(), expected)
    await brokers.advance(DELIVERY_MS)
    await respond()
  }
})

test('a record that is refused at once reaches its callback, and is not sent', async (t) => {
  const { brokers, producer } = await start(t)
  const errors: unknown[] = []
  for (const options of [{ maxRequestSize: 200 }, { bufferMemory: 200 }])
    void brokers
      .kafka()
      .producer(options)
      .send('a', { value: 'v'.repeat(200) }, (error) => errors.push(error?.name))
  await brokers.advance(0)
  assert.deepEqual(errors, ['MESSAGE_TOO_LARGE', 'MESSAGE_TOO_LARGE'])
  assert.equal(brokers.waiting, '')
  assert.throws(() => producer.beginTransaction(), { code: 'INVALID_TXN_STATE' })
  assert.throws(() => brokers.kafka().producer({ transactionalId: 'x', acks: 1 }), { code: 'INVALID_CONFIG' })
})

test('a request stays within max.request.size, and the partitions take turns', async (t) => {
  const { brokers, producer, respond } = await start(t, {
    maxRequestSize: 130,
    batchSize: 1,
    maxInFlightRequestsPerConnection: 1
  })
  const partitions = [0, 1, 0, 1]
  const sent = watch(Promise.all(partitions.map((partition) => producer.send('a', { partition, value: 'v' }))))
  for (const index of partitions) await respond('NONE', { index })
  assert.equal(sent.state, 'done')
  assert.equal(brokers.waiting, '')
})

test('a batch with new numbers that is refused again gets another epoch', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t)
  await send()
  for (const expected of ['1:0', '2:0']) {
    await respond('UNKNOWN_PRODUCER_ID')
    await brokers.advance(2 * BACKOFF_MS)
    assert.equal(inFlight(), expected)
  }
})

test('records without a key avoid a partition without a leader, and a broker that accepts nothing', async (t) => {
  const { brokers, producer, send, respond } = await start(t, {
    metadataMaxAgeMs: 100,
    batchSize: 1,
    maxInFlightRequestsPerConnection: 1,
    partitionerAvailabilityTimeoutMs: 50
  })
  brokers.topics.a.leaders = [1, -1, 2]
  const chosen = () =>
    new Set(Array.from({ length: 20 }, () => (producer.send('a', { value: 'v' }) as Delivery).partition))
  await send(2)
  await brokers.advance(100)
  assert.deepEqual(chosen(), new Set([2]))
  await respond()
  assert.ok(chosen().has(0))
})

test('a broker is connected again each time that its connection is lost', async (t) => {
  const { brokers, send } = await start(t, { metadataMaxAgeMs: 100 })
  brokers.topics.a.leaders = [2]
  await brokers.advance(100)
  await send()
  for (const count of [3, 4]) {
    for (const connection of brokers.connections) if (connection.host === 'b2') connection.hangUp()
    await brokers.advance(400)
    assert.equal(brokers.count('Produce'), count)
  }
})

for (const problem of ['has no such topic', 'refuses the login'])
  test(`the pauses between requests for metadata grow while the cluster ${problem}, and the timeout has a cause`, async (t) => {
    const { brokers, producer, respond } = await start(t)
    const sent = producer.send('a', { partition: 0, value: 'v' }).catch(({ cause }) => cause?.code)
    delete brokers.topics.a
    await respond('UNKNOWN_TOPIC_ID')
    const code = problem === 'refuses the login' ? 'SASL_AUTHENTICATION_FAILED' : 'UNKNOWN_TOPIC_ID'
    if (problem === 'refuses the login') brokers.handlers.Metadata = () => failure(code)
    await brokers.advance(DELIVERY_MS)
    // Pauses of 200, 400 and 800 ms, and then of about a second.
    assert.deepEqual(await sent, code)
    assert.equal(brokers.count('Metadata') <= 10, true)
  })

test('each error about the leader or the topic causes a request for metadata', async (t) => {
  const { brokers, send, respond } = await start(t)
  for (const [at, code] of (
    [
      'UNKNOWN_TOPIC_OR_PARTITION',
      'LEADER_NOT_AVAILABLE',
      'REPLICA_NOT_AVAILABLE',
      'NETWORK_EXCEPTION',
      'LISTENER_NOT_FOUND',
      'FENCED_LEADER_EPOCH',
      'UNKNOWN_LEADER_EPOCH',
      'INCONSISTENT_TOPIC_ID'
    ] as const
  ).entries()) {
    await send()
    await respond(code)
    await brokers.expectRetry('Produce')
    await respond()
    assert.equal(brokers.count('Metadata'), at + 2, code)
  }
})

test('a late acknowledgement does not move the last sequence back', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t)
  for (const count of [1, 2, 1]) await send(count)
  brokers.requests('Produce')[2].end({ responses: [{ name: 'a', partitionResponses: [{}] }] })
  await respond()
  await respond('OUT_OF_ORDER_SEQUENCE_NUMBER')
  await brokers.expectRetry('Produce')
  assert.equal(inFlight(), '1:0')
})

test('the sequences of a refused batch go to the next ones, also to one that is sent later', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t)
  for (const count of [3, 2, 1]) await send(count)
  for (const code of ['INVALID_RECORD', 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'OUT_OF_ORDER_SEQUENCE_NUMBER'] as const)
    await respond(code)
  await brokers.expectRetry('Produce')
  await respond()
  await send()
  assert.equal(inFlight(), '0:3 0:4')
})

test('a forgotten topic remembers which sequence the broker expects', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t, { metadataMaxIdleMs: 5000, metadataMaxAgeMs: 3000 })
  await brokers.advance(12_000)
  assert.deepEqual(brokers.last('Metadata').topics, [])
  await send()
  await respond('OUT_OF_ORDER_SEQUENCE_NUMBER')
  await brokers.expectRetry('Produce')
  assert.equal(inFlight(), '1:0')
})

test('a topic is refreshed while it is used, while a batch is in flight, and while one waits', async (t) => {
  const { brokers, send, respond } = await start(t, {
    enableIdempotence: false,
    metadataMaxIdleMs: 5000,
    metadataMaxAgeMs: 1000,
    deliveryTimeoutMs: 90_000,
    retryBackoffMs: 30_000,
    retryBackoffMaxMs: 30_000
  })
  await brokers.advance(4000)
  for (const [step, waitMs] of [
    [() => send().then(() => respond()), 4000],
    [send, 8000],
    [() => respond('NOT_ENOUGH_REPLICAS'), 3000]
  ] as const) {
    await step()
    await brokers.advance(waitMs)
    assert.deepEqual(brokers.last('Metadata').topics, [{ name: 'a' }])
  }
})

test('a request names its topics when one has no id, and each gets its own result', async (t) => {
  const { brokers, producer } = await start(t)
  brokers.topics.b = { leaders: [1] }
  await producer.partitionsFor('b')
  const sent = ['a', 'b'].map((name) => watch(producer.send(name, { partition: 0, value: 'v' })))
  await brokers.respond('Produce', {
    responses: [
      { name: 'b', partitionResponses: [refusal('INVALID_RECORD')] },
      { name: 'a', partitionResponses: [{ baseOffset: 4, logAppendTimeMs: 9 }] }
    ]
  })
  assert.equal(brokers.requests('Produce')[1].version, 12)
  assert.deepEqual(sent[0].value, { topic: 'a', partition: 0, offset: 4, timestamp: 9 })
  assert.equal(sent[1].state, 'INVALID_RECORD')
})

test('a named leader is reached at the address in the response', async (t) => {
  const { brokers, send } = await start(t)
  await send()
  await brokers.respond('Produce', {
    responses: [
      {
        name: 'a',
        partitionResponses: [{ ...refusal('NOT_LEADER_OR_FOLLOWER'), currentLeader: { leaderId: 3, leaderEpoch: 2 } }]
      }
    ],
    nodeEndpoints: [{ nodeId: 3, host: 'b3', port: 9092 }]
  })
  assert.equal(brokers.requests('Produce')[2].nodeId, 3)
})

test('a batch of which the broker knows only the first sequence is not taken for written', async (t) => {
  const { brokers, send, respond, results } = await start(t)
  await send(2)
  await brokers.respond('Produce', LOST)
  await brokers.expectRetry('Produce')
  await respond('OUT_OF_ORDER_SEQUENCE_NUMBER')
  await brokers.advance(500)
  assert.equal(brokers.waiting, 'DescribeProducers')
  await brokers.respond('DescribeProducers', {
    topics: about({ activeProducers: [{ producerId: 7, lastSequence: 1 }] })
  })
  assert.equal(results(), 'pending pending')
})

test('all batches of a lost request are repeated, with a growing back-off and with metadata that may create their topic', async (t) => {
  const { brokers, producer, send, results } = await start(t)
  const first = watch(producer.send('a', { partition: 0, value: 'v' }))
  await send(1, 1)
  await brokers.respond('Produce', LOST)
  await brokers.advance(BACKOFF_MS)
  while (brokers.waiting !== '') await brokers.respond('Produce', LOST)
  brokers.handlers.Produce = () => ({ responses: [{ name: 'a', partitionResponses: [{}, { index: 1 }] }] })
  for (const expected of ['pending pending', 'done 0'])
    assert.equal(await brokers.advance(BACKOFF_MS).then(() => `${first.state} ${results()}`), expected)
  assert.equal(brokers.last('Metadata').allowAutoTopicCreation, true)
})

test('a refused login fails every batch for its broker at once', async (t) => {
  const { brokers, send, results } = await start(t, { batchSize: 1, metadataMaxAgeMs: 100 })
  brokers.connectErrors[2] = failure('SASL_AUTHENTICATION_FAILED')
  brokers.topics.a.leaders = [2]
  await brokers.advance(100).then(() => send(2))
  assert.equal(results(), 'SASL_AUTHENTICATION_FAILED SASL_AUTHENTICATION_FAILED')
})

test('the refusal of a batch leaves the sequence of an earlier one alone', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t)
  for (const count of [1, 1]) await send(count)
  for (const code of ['NOT_ENOUGH_REPLICAS', 'INVALID_RECORD'] as const) await respond(code)
  assert.equal(await brokers.advance(BACKOFF_MS).then(inFlight), '0:1')
})

test('each partition of a forgotten topic continues its own sequence', async (t) => {
  const { brokers, send, respond, inFlight } = await start(t, { metadataMaxIdleMs: 5000, metadataMaxAgeMs: 3000 })
  await send(3, 1).then(() => respond('NONE', { index: 1 }))
  await brokers.advance(12_000)
  for (const partition of [0, 1]) await send(1, partition)
  assert.equal(inFlight(), '0:1 0:3')
})

test('the sequence 0 follows the highest one', () => {
  assert.deepEqual([isAfter(0, 2 ** 31 - 1), isAfter(2 ** 31 - 1, 0), isAfter(5, 5)], [true, false, false])
})

test('a key keeps its partition while another partition has no leader', async (t) => {
  const { brokers, producer } = await start(t, { metadataMaxAgeMs: 100 })
  const chosen = () => [...'abcdef'].map((key) => (producer.send('a', { key, value: 'v' }) as Delivery).partition)
  const before = chosen()
  brokers.topics.a.leaders[0] = -1
  assert.deepEqual(await brokers.advance(100).then(chosen), before)
  assert.equal(new Set(before).size, 2)
})
