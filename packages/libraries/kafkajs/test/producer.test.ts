import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { type Message, Partitioners, type ProducerConfig } from '../src/index.ts'
import { WORK_MS } from '../src/producer.ts'
import { type CallName, keyed, overNative, partitionsLedBy, refuse, watch } from './native-clients.ts'

const record = (message: Partial<Message> = {}) => ({ topic: 'a', messages: [{ value: 'v', ...message }] })
const FINAL = { name: 'KafkaJSNonRetriableError' }
const TRANSACTIONAL = { transactionalId: 'x' }

/** The native producer knows one partition, and the admin two. */
async function start(t: TestContext, config?: ProducerConfig) {
  let offset = 5
  const fixture = overNative(t, {
    partitionsFor: async () => partitionsLedBy(1),
    send: async (topic: string, sent: object) => ({ topic, ...sent, offset: offset++ })
  })
  const producer = fixture.kafka.producer(config)
  await producer.connect()
  /** Calls of the method wait for the result. */
  const hold = (name: CallName) => {
    const gate = Promise.withResolvers<void>()
    const method = fixture.native[name]
    fixture.native[name] = (...args) => gate.promise.then(() => method?.(...args))
    return gate
  }
  return { ...fixture, producer, hold }
}

test('a batch with one invalid part sends nothing', async (t) => {
  const { kafka, producer, calls } = await start(t)
  for (const part of [{ ...record(), topic: '' }, { topic: 'a' }, record({ value: undefined })])
    await assert.rejects(producer.sendBatch({ topicMessages: [record(), part as never] }), FINAL)
  for (const option of [{ acks: 2 }, { compression: 9 as never }])
    await assert.rejects(producer.send({ ...record(), ...option }), FINAL)
  await assert.rejects(producer.transaction(), FINAL)
  await assert.rejects(kafka.producer({ idempotent: true }).send({ ...record(), acks: 1 }), FINAL)
  await assert.rejects(kafka.producer().send(record()), /is disconnected/)
  assert.throws(() => kafka.producer({ idempotent: true, retry: { retries: 0 } }), FINAL)
  assert.deepEqual(calls('producer'), [])
})

for (const [config, acks, enableIdempotence, maxInFlightRequestsPerConnection, retries] of [
  [{}, -1, true, 1, undefined],
  [{ retry: { retries: 2 } }, -1, true, 1, 2],
  [{ retry: { retries: 0 } }, -1, false, 1, 0],
  [{ idempotent: false }, -1, false, 1, undefined],
  [{}, 1, false, 1, undefined],
  [{ retry: { retries: 0 } }, 1, false, 1, 0],
  [{ idempotent: true, retry: { retries: 1 }, maxInFlightRequests: 9 }, -1, true, 5, undefined],
  [{ ...TRANSACTIONAL, retry: { retries: 1 }, maxInFlightRequests: 2 }, -1, true, 2, undefined],
  [{ ...TRANSACTIONAL, retry: { retries: 0 } }, -1, false, 1, 0],
  [{ ...TRANSACTIONAL, idempotent: false }, -1, false, 1, undefined],
  [TRANSACTIONAL, 0, false, 1, undefined]
] as const)
  test(`retries keep the order and the limits of ${JSON.stringify(config)} with acks=${acks}`, async (t) => {
    const { producer, calls } = await start(t, config)
    assert.equal((await producer.send({ ...record(), acks })).length, Math.abs(acks))
    assertFields(calls('producer'), [[{ acks, enableIdempotence, maxInFlightRequestsPerConnection, retries }]])
  })

test('headers in a Map or another iterable are sent', async (t) => {
  const { producer, calls } = await start(t)
  const message = { key: 'k', value: null, timestamp: '7', headers: new URLSearchParams('a=1&a=2') as never }
  await producer.send({ topic: 'a', messages: [message] })
  const headers = ['1', '2'].map((value) => ['a', value])
  assert.deepEqual(calls('send')[0], ['a', { partition: 0, key: 'k', value: null, timestamp: 7, headers }])

  await producer.send({ topic: 'a', messages: [{ ...message, headers: new Map([['b', '3']]) as never }] })
  assertFields(calls('send')[1], ['a', { headers: [['b', '3']] }])
})

test('a send has the acks that it names, and reports the first offset of its messages', async (t) => {
  const { producer, calls } = await start(t)
  const message = { key: 'k', value: null, timestamp: '7', headers: { kept: 'h', missing: undefined } }
  const sent = await producer.send({ topic: 'a', messages: [message, message], acks: 1 })
  assert.deepEqual(sent, [{ topicName: 'a', partition: 0, errorCode: 0, baseOffset: '5', logAppendTime: '-1' }])
  assert.deepEqual(calls('send')[0], [
    'a',
    { partition: 0, key: 'k', value: null, timestamp: 7, headers: { kept: 'h' } }
  ])
  for (const acks of [-1, 1]) await producer.send({ ...record(), acks })
  assert.deepEqual(
    calls('producer').map(([options]) => (options as { acks: number }).acks),
    [1, -1]
  )
})

test('only a retriable error of a send means that the retries are used up', async (t) => {
  const { producer, native } = await start(t)
  native.send = refuse('NOT_ENOUGH_REPLICAS')
  await assert.rejects(producer.send(record()), {
    name: 'KafkaJSNumberOfRetriesExceeded',
    retryCount: 5,
    retryTime: 300
  })
  native.send = refuse('MESSAGE_TOO_LARGE')
  await assert.rejects(producer.send(record()), { type: 'MESSAGE_TOO_LARGE' })
})

test('a topic is looked up again after a failure and after metadataMaxAge, and is not created if that is forbidden', async (t) => {
  const { producer, native, calls, advance } = await start(t, { allowAutoTopicCreation: false, metadataMaxAge: 100 })
  const { describeTopics } = native
  native.describeTopics = () => keyed({}, { a: 'UNKNOWN_TOPIC_OR_PARTITION' })
  await assert.rejects(producer.send(record()), { type: 'UNKNOWN_TOPIC_OR_PARTITION' })
  native.describeTopics = describeTopics
  for (const lookups of [2, 2, 3]) {
    await Promise.all([producer.send(record()), producer.send(record())])
    assert.equal(calls('describeTopics').length, lookups)
    await advance(50)
  }
  assert.deepEqual(calls('partitionsFor'), [])
})

test('a partition that was added is found, and the one after it is refused', async (t) => {
  const { producer, calls } = await start(t)
  await producer.send(record({ partition: 1 }))
  await assert.rejects(producer.send(record({ partition: 2 })), FINAL)
  assert.equal(calls('send').length, 1)
})

test('messages without a key avoid partitions without a leader, as long as there are others', () => {
  const choose = Partitioners.DefaultPartitioner()
  const chosen = (...leaders: number[]) => {
    const partitionMetadata = leaders.map((leader, partitionId) => ({ leader, partitionId })) as never
    return new Set(
      leaders.map(() =>
        choose({ topic: 'a', partitionMetadata, message: { value: 'v', key: null, partition: null as never } })
      )
    )
  }
  assert.deepEqual([chosen(-1, 0, 1), chosen(-1, -1)], [new Set([1, 2]), new Set([0, 1])])
})

test('while disconnect waits for an earlier send, later ones are refused and connect waits', async (t) => {
  const { producer, hold, calls, advance } = await start(t)
  const [metadata, closing] = [hold('partitionsFor'), hold('closeAll')]
  const results = [
    producer.send(record()),
    producer.disconnect(),
    producer.disconnect(),
    producer.send(record()),
    producer.connect()
  ].map(watch)
  await advance(WORK_MS - 1)
  assert.deepEqual(calls('closeAll'), [])
  metadata.resolve()
  await advance()
  assert.deepEqual(
    results.map(({ state }) => state),
    ['done', 'pending', 'pending', FINAL.name, 'pending']
  )
  closing.resolve()
  await advance()
  await producer.send(record())
  assert.deepEqual(calls('closeAll'), [[undefined]])
  assert.equal(calls('producer').length, 2)
  assert.equal(calls('partitionsFor').length, 2)
})

test('disconnect gives up a send whose topic is not found in time', async (t) => {
  const { producer, hold, calls, advance } = await start(t)
  hold('partitionsFor')
  void producer.send(record())
  const closed = watch(producer.disconnect())
  await advance(WORK_MS)
  assert.equal(closed.state, 'done')
  assert.deepEqual(calls('closeAll'), [[{ timeoutMs: 0 }]])
})

test('a transaction stays open after a failed call, and no other one begins', async (t) => {
  const { producer, native, calls } = await start(t, TRANSACTIONAL)
  const transaction = await producer.transaction()
  native.commitTransaction = native.abortTransaction = native.sendOffsetsToTransaction = refuse('TRANSACTION_ABORTABLE')
  await assert.rejects(transaction.send({ ...record(), acks: 1 }), FINAL)
  for (const call of [
    () => transaction.sendOffsets({ consumerGroupId: 'g', topics: [] }),
    transaction.commit,
    transaction.abort
  ]) {
    await assert.rejects(call(), { type: 'INVALID_TXN_STATE' })
    await assert.rejects(producer.transaction(), /ongoing/)
  }
  delete native.abortTransaction
  await transaction.abort()
  await producer.transaction()
  for (const call of [transaction.commit, transaction.abort, () => transaction.sendBatch({})])
    await assert.rejects(call(), /once ended/)
  assert.equal(calls('producer').length, 1)
  assert.equal(calls('initTransactions').length, 1)
  assert.equal(calls('beginTransaction').length, 2)
})

for (const method of ['partitionsFor', 'describeTopics'] as const)
  for (const [event, result, requests] of [
    ['succeeds', 'done', 1],
    ['fails', 'Error', 0],
    ['is aborted', FINAL.name, 0]
  ] as const)
    test(`a commit shares the fate of a send that waits for ${method} and ${event}`, async (t) => {
      const { producer, hold, calls, advance } = await start(t, TRANSACTIONAL)
      const transaction = await producer.transaction()
      const metadata = hold(method)
      const [sent, committed] = [transaction.send(record({ partition: 1 })), transaction.commit()].map(watch)
      await advance()
      if (event === 'is aborted') await transaction.abort()
      if (event === 'fails') metadata.reject(new Error(event))
      metadata.resolve()
      await advance()
      assert.equal(sent.state, result)
      assert.equal(committed.state, result)
      assert.equal(calls('send').length, requests)
      assert.equal(calls('commitTransaction').length, requests)
    })

test('a send is refused while its transaction commits', async (t) => {
  const { producer, hold } = await start(t, TRANSACTIONAL)
  const transaction = await producer.transaction()
  hold('commitTransaction')
  void transaction.commit()
  await assert.rejects(transaction.sendBatch({ topicMessages: [record()] }), FINAL)
})

test('each compression has its own native producer, and so have transactions', async (t) => {
  const { producer, calls } = await start(t, { ...TRANSACTIONAL, transactionTimeout: 7 })
  await (await producer.transaction()).send(record())
  for (const compression of [1, 0] as const) await producer.send({ ...record(), compression })
  assertFields(calls('producer').flat(), [
    { ...TRANSACTIONAL, transactionTimeoutMs: 7 },
    { compressionType: 'gzip' },
    { compressionType: 'none' }
  ])
})

test('a send fails with the error of a later message', async (t) => {
  const { producer } = await start(t)
  await assert.rejects(producer.sendBatch({ topicMessages: [record(), record({ partition: 9 })] }), /no partition 9/)
})

test('disconnect waits for a send although another one has failed', async (t) => {
  const { producer, native, calls, advance } = await start(t)
  native.partitionsFor = (topic) => (topic === 'a' ? new Promise(() => {}) : refuse('INVALID_TOPIC_EXCEPTION')())
  for (const topic of 'ab') watch(producer.send({ ...record(), topic }))
  void producer.disconnect()
  await advance()
  assert.deepEqual(calls('closeAll'), [])
})
