// What each failure of each request makes of a transaction, with transaction.version 1 and 2.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { ProducerOptions } from '../../src/index.ts'
import {
  A0,
  BACKOFF_MS,
  type Code,
  failure,
  LOST,
  OTHER_ID,
  producedBatch,
  refusal,
  ScriptedBrokers,
  TOPIC_ID,
  watch
} from '../support/scripted-brokers.ts'
import { about } from '../support/scripted-consumer.ts'

const OFFSETS = [{ ...A0, offset: 5, leaderEpoch: 2, metadata: 'm' }]
const MEMBER = { groupId: 'g', generationId: 3, memberId: 'm', groupInstanceId: 'i' }
const RESPONSES: Record<string, (code: Code) => object> = {
  AddPartitionsToTxn: (code) => {
    const codes: Code[] = code === 'NONE' ? [code, code] : ['NONE', 'OPERATION_NOT_ATTEMPTED', code]
    const resultsByPartition = codes.map((each, partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: refusal(each).errorCode
    }))
    return { resultsByTopicV3AndBelow: [{ name: 'a', resultsByPartition }] }
  },
  Produce: (code) => ({ responses: [{ name: 'a', partitionResponses: [{ ...refusal(code), logStartOffset: 0 }] }] }),
  AddOffsetsToTxn: refusal,
  TxnOffsetCommit: (code) => ({ topics: about({}, refusal(code)) }),
  EndTxn: refusal
}

async function begun(t: TestContext, version = 1, options: ProducerOptions = {}, versions = {}) {
  const brokers = new ScriptedBrokers(t)
  Object.assign(brokers.versions, versions)
  brokers.features.set('transaction.version', version)
  brokers.handlers.InitProducerId = ({ producerEpoch }) => ({ producerId: 7, producerEpoch: producerEpoch + 1 })
  for (const [api, response] of Object.entries(RESPONSES)) brokers.handlers[api] = () => response('NONE')
  const producer = brokers.kafka().producer({ transactionalId: 'x', ...options })
  await Promise.all([producer.initTransactions(), producer.partitionsFor('a')])
  producer.beginTransaction()
  const start = async (call: () => unknown) => {
    const result = watch((async () => call())())
    await brokers.advance(0)
    return result
  }
  return {
    brokers,
    producer,
    start,
    send: (topic = 'a') => start(() => producer.send(topic, { partition: 0, value: 'v' })),
    sendOffsets: () => start(() => producer.sendOffsetsToTransaction(OFFSETS, MEMBER)),
    commit: (options = {}) => start(() => producer.commitTransaction(options)),
    abort: (options = {}) => start(() => producer.abortTransaction(options)),
    /** Each request to end a transaction, with its epoch. */
    ends: () =>
      brokers.requests('EndTxn').map(({ body }) => {
        const { committed, producerEpoch } = body as Record<string, unknown>
        return `${committed ? 'commit' : 'abort'} ${producerEpoch}`
      }),
    /** Only the next request gets this code, or waits. */
    once(api: string, code?: Code) {
      const usual = brokers.handlers[api]
      brokers.handlers[api] = () => {
        brokers.handlers[api] = usual
        return code && RESPONSES[api](code)
      }
    }
  }
}

for (const api of Object.keys(RESPONSES)) {
  const lacksCommit = api === 'EndTxn' ? ['commit 0'] : []

  test(`a commit waits for the retry of ${api}`, async (t) => {
    const { brokers, once, send, sendOffsets, commit, ends } = await begun(t)
    once(api, 'NOT_COORDINATOR')
    const results = [await send(), await sendOffsets(), await commit(), await send(), await sendOffsets()]
    assert.deepEqual(ends(), lacksCommit)
    await brokers.advance(BACKOFF_MS)
    assert.equal(results.map(({ state }) => state).join(), 'done,done,done,INVALID_TXN_STATE,INVALID_TXN_STATE')
    assert.deepEqual(
      [brokers.count(api), brokers.count('FindCoordinator'), brokers.count('InitProducerId')],
      [2, api === 'Produce' ? 2 : 3, 1]
    )
    assert.deepEqual(
      Object.keys(RESPONSES).map((name) => brokers.requests(name)[0].version),
      [3, 11, 4, 4, 4]
    )
  })

  test(`after a refused ${api} only an abort is possible, and later transactions have one new epoch`, async (t) => {
    const { brokers, producer, once, send, sendOffsets, commit, abort, ends } = await begun(t)
    once(api, 'TRANSACTION_ABORTABLE')
    const first = await (api.includes('Offset') ? sendOffsets() : send())
    assert.equal(first.state, api === 'EndTxn' ? 'done' : 'TRANSACTION_ABORTABLE')
    for (const call of [commit, commit, send, sendOffsets]) assert.equal((await call()).state, 'TRANSACTION_ABORTABLE')
    await abort()
    const added = brokers.count('AddPartitionsToTxn')
    for (const work of [send, send, () => producer.sendOffsetsToTransaction([], 'g')]) {
      producer.beginTransaction()
      await work()
      await commit()
    }
    assert.deepEqual(ends(), [...lacksCommit, 'abort 0', 'commit 1', 'commit 1'])
    assert.equal(brokers.count('AddPartitionsToTxn') - added, 2)
  })

  test(`a producer that ${api} has fenced refuses every call`, async (t) => {
    const { producer, once, start, send, sendOffsets, commit, abort, ends } = await begun(t)
    once(api, api === 'Produce' ? 'PRODUCER_FENCED' : 'INVALID_PRODUCER_EPOCH')
    await send()
    await sendOffsets()
    const others = [
      () => producer.initTransactions(),
      () => producer.beginTransaction(),
      () => producer.partitionsFor('a')
    ].map((call) => () => start(call))
    for (const call of [commit, abort, send, sendOffsets, ...others])
      assert.equal((await call()).state, 'PRODUCER_FENCED')
    assert.deepEqual(ends(), lacksCommit)
  })

  if (api === 'EndTxn') continue
  for (const [code, result, expected] of [
    ['TRANSACTION_ABORTABLE', 'done', ['abort 0']],
    ['PRODUCER_FENCED', 'PRODUCER_FENCED', []]
  ] as const)
    test(`an abort waits for ${api}, and ends as ${result} when that gets ${code}`, async (t) => {
      const { brokers, once, send, sendOffsets, abort, ends } = await begun(t)
      once(api)
      await (api.includes('Offset') ? sendOffsets() : send())
      const aborted = await abort({ timeoutMs: 100 })
      assert.deepEqual(ends(), [])
      await brokers.respond(api, RESPONSES[api](code))
      assert.deepEqual([aborted.state, ends()], [result, expected])
    })

  for (const code of ['NONE', 'TRANSACTION_ABORTABLE'] as const)
    test(`a commit that timed out behind ${api} can be repeated, and then reports ${code}`, async (t) => {
      const { brokers, once, send, sendOffsets, commit, ends } = await begun(t)
      once(api)
      await (api.includes('Offset') ? sendOffsets() : send())
      const first = await commit({ timeoutMs: 10 })
      await brokers.advance(10)
      const second = await commit()
      await brokers.respond(api, RESPONSES[api](code))
      assert.deepEqual(
        [first.state, second.state, ends()],
        ['REQUEST_TIMED_OUT', ...(code === 'NONE' ? ['done', ['commit 0']] : [code, []])]
      )
    })
}

for (const code of [
  'TRANSACTION_COORDINATOR_FENCED',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
  'CLUSTER_AUTHORIZATION_FAILED',
  'INVALID_PRODUCER_ID_MAPPING'
] as const)
  test(`no abort follows a commit that got ${code}`, async (t) => {
    const { once, sendOffsets, commit, abort, ends } = await begun(t, 2)
    once('EndTxn', code)
    await sendOffsets()
    assert.deepEqual([(await commit()).state, (await abort()).state, ends()], [code, code, ['commit 0']])
  })

for (const [first, second, epoch] of [
  ['commit', 'commit', 0],
  ['commit', 'abort', 1],
  ['abort', 'abort', 1]
] as const)
  for (const by of ['timeout', 'signal'])
    test(`after a ${by} of its ${first}, a transaction takes no record, and its ${second} leads to epoch ${epoch}`, async (t) => {
      const fixture = await begun(t)
      const { brokers, producer, once, send, commit, ends } = fixture
      const stop = new AbortController()
      once('EndTxn')
      await send()
      await fixture[first]({ timeoutMs: 10, signal: stop.signal })
      if (by === 'signal') stop.abort()
      await brokers.advance(10)
      assert.equal((await send()).state, 'INVALID_TXN_STATE')
      await fixture[second]()
      producer.beginTransaction()
      await send()
      await commit()
      assert.deepEqual(ends(), [`${first} 0`, `${second} 0`, `commit ${epoch}`])
      assert.deepEqual(brokers.count('InitProducerId'), 1 + epoch)
    })

for (const code of ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'UNKNOWN_PRODUCER_ID', 'INVALID_PRODUCER_EPOCH'] as const)
  test(`${code} fails the unsent records too, and version 2 takes the next epoch from the abort`, async (t) => {
    const { brokers, producer, once, send, commit, abort, ends } = await begun(t, 2)
    brokers.handlers.EndTxn = () => ({ producerId: 7, producerEpoch: 4 })
    once('Produce')
    const sends = [await send(), await send(), await send('missing')]
    await brokers.respond('Produce', RESPONSES.Produce(code))
    assert.deepEqual(
      sends.map(({ state }) => state),
      [code, code, code]
    )
    await abort()
    producer.beginTransaction()
    await send()
    await commit()
    assert.deepEqual(ends(), ['abort 0', 'commit 4'])
    assert.equal(brokers.count('InitProducerId'), 1)
    assert.equal(brokers.count('AddPartitionsToTxn'), 0)
  })

test('a record that never reached a batch fails the commit, and old brokers are not asked for a new epoch', async (t) => {
  const { brokers, producer, start, commit, abort } = await begun(t, 1, { maxBlockMs: 100 }, { InitProducerId: 2 })
  for (const [topic, value, options, code] of [
    ['a', undefined, {}, 'INVALID_CONFIG'],
    ['missing', 'v', {}, 'REQUEST_TIMED_OUT'],
    ['a', 'v', { signal: AbortSignal.abort() }, 'UNKNOWN_SERVER_ERROR']
  ] as const) {
    void producer.send(topic as string, { value }, options)
    const committed = await commit({ timeoutMs: 500 })
    await brokers.advance(100)
    assert.deepEqual(
      [committed.state, (await abort()).state, (await abort()).state, (await commit()).state],
      [code, 'done', 'INVALID_TXN_STATE', 'INVALID_TXN_STATE']
    )
    producer.beginTransaction()
  }
  assert.equal((await start(() => producer.beginTransaction())).state, 'INVALID_TXN_STATE')
  assert.equal(brokers.count('InitProducerId'), 1)
  assert.equal(brokers.count('EndTxn'), 0)
})

test('a fatal error fails a record in flight at once', async (t) => {
  const { once, send, sendOffsets } = await begun(t)
  once('Produce')
  once('TxnOffsetCommit', 'PRODUCER_FENCED')
  const sent = await send()
  await sendOffsets()
  assert.equal(sent.state, 'PRODUCER_FENCED')
})

test('close aborts an open transaction and drops its unsent records', async (t) => {
  const { brokers, producer, once, start, send, ends } = await begun(t)
  once('Produce')
  const results = [await send(), await send(), await send('missing'), await start(() => producer.close())]
  await brokers.respond('Produce', RESPONSES.Produce('NONE'))
  assert.equal(results.map(({ state }) => state).join(), 'done,TRANSACTION_ABORTED,TRANSACTION_ABORTED,done')
  assert.deepEqual(ends(), ['abort 0'])
})

test('close waits for a commit', async (t) => {
  const { brokers, producer, once, send, commit } = await begun(t)
  once('EndTxn')
  await send()
  const committed = await commit()
  await Promise.all([producer.close(), brokers.respond('EndTxn')])
  assert.equal(committed.state, 'done')
})

test('an abort that failed is made up for once, before the next transaction', async (t) => {
  const { producer, once, start, commit, ends } = await begun(t)
  await commit()
  for (const [result, isRefused] of [['of the body', true], ['INVALID_REQUEST', true], ['done'], ['done']] as const) {
    if (isRefused) once('EndTxn', 'INVALID_REQUEST')
    const { state } = await start(() =>
      producer.transaction(async ({ sendOffsets }) => {
        await sendOffsets(OFFSETS, 'g')
        if (isRefused) throw new Error('of the body')
      })
    )
    assert.equal(state, result)
  }
  assert.deepEqual(ends(), ['abort 0', 'abort 0', 'abort 0', 'commit 1', 'commit 1'])
})

test('offsets name their member, and an unknown topic id is looked up again without creating the topic', async (t) => {
  const { brokers, once, sendOffsets } = await begun(t, 2)
  once('TxnOffsetCommit', 'UNKNOWN_TOPIC_ID')
  const sent = await sendOffsets()
  brokers.topics.a.topicId = OTHER_ID
  once('TxnOffsetCommit', 'STALE_MEMBER_EPOCH')
  await brokers.advance(BACKOFF_MS)
  const partitions = [{ committedOffset: 5, committedLeaderEpoch: 2, committedMetadata: 'm' }]
  assertFields(brokers.last('TxnOffsetCommit'), {
    ...MEMBER,
    topics: [{ topicId: OTHER_ID, partitions }]
  })
  assert.equal(sent.state, 'ILLEGAL_GENERATION')
  assert.equal(brokers.last('Metadata').allowAutoTopicCreation, false)
  assert.equal(brokers.count('AddOffsetsToTxn'), 0)
})

test('initTransactions can be repeated after a failure, and looks for a coordinator that it cannot reach', async (t) => {
  const brokers = new ScriptedBrokers(t)
  const producer = brokers.kafka().producer({ transactionalId: 'x' })
  const first = watch(producer.initTransactions())
  await brokers.respond('InitProducerId', failure('INVALID_REQUEST'))
  const second = watch(Promise.all([producer.initTransactions(), producer.initTransactions()]))
  const [data] = brokers.connections
  data.hangUp()
  brokers.connectErrors[1] = LOST
  await brokers.respond('InitProducerId')
  brokers.handlers.FindCoordinator = () => ({ coordinators: [{ key: 'x', nodeId: 2, host: 'b2', port: 9092 }] })
  assert.equal(second.state, 'pending')
  await brokers.advance(1000)
  assert.equal(first.state, 'INVALID_REQUEST')
  assert.equal(second.state, 'done')
})

test('transaction() reports a failed commit after its abort, and refuses late calls of its function', async (t) => {
  const { brokers, start, ends } = await begun(t)
  const producer = brokers.kafka().producer({ transactionalId: 'y' })
  delete brokers.handlers.EndTxn
  let late = producer.send
  const result = await start(() =>
    producer.transaction(async ({ send, sendOffsets }) => {
      late = send
      await assert.rejects(sendOffsets([{ ...A0, offset: -5 }], 'g'), { code: 'INVALID_CONFIG' })
      await sendOffsets(OFFSETS, 'g')
    })
  )
  await brokers.respond('EndTxn', refusal('TRANSACTION_ABORTABLE'))
  assert.equal(result.state, 'pending')
  await brokers.respond('EndTxn')
  producer.beginTransaction()
  const refused = await start(() => new Promise((_, reject) => late('a', { value: 'v' }, reject)))
  assert.equal(result.state, 'TRANSACTION_ABORTABLE')
  assert.deepEqual(ends(), ['commit 0', 'abort 0'])
  assert.equal(refused.state, 'INVALID_TXN_STATE')
  assert.equal(brokers.count('Produce'), 0)
})

test('an abort waits longer than max.block.ms for a record that is being retried, whose sequence is in use', async (t) => {
  const { brokers, once, send, sendOffsets, abort, ends } = await begun(t, 1, { maxBlockMs: 50 })
  once('Produce', 'REQUEST_TIMED_OUT')
  once('TxnOffsetCommit', 'TRANSACTION_ABORTABLE')
  const results = [await send(), await sendOffsets(), await abort()]
  assert.deepEqual(ends(), [])
  await brokers.advance(BACKOFF_MS)
  assert.equal(results.map(({ state }) => state).join(), 'done,TRANSACTION_ABORTABLE,done')
})

test('a record that expires during an abort leads to a new epoch, which the coordinator gives', async (t) => {
  const { brokers, producer, once, send, abort, commit, ends } = await begun(t)
  once('Produce')
  await send()
  await abort()
  await brokers.advance(120_000)
  producer.beginTransaction()
  await send()
  await commit()
  assert.deepEqual(ends(), ['abort 0', 'commit 1'])
  assert.equal(brokers.count('InitProducerId'), 2)
})

test('neither the rest of a list nor the failure of an aborted transaction reaches the next one', async (t) => {
  const { brokers, producer, start } = await begun(t, 1, { bufferMemory: 200, batchSize: 200 })
  const record = { partition: 0, value: 'v'.repeat(70) }
  const list = watch(producer.sendBatch('a', Array(4).fill({ ...record, partition: 1 })))
  const next = await start(async () => {
    await producer.abortTransaction()
    producer.beginTransaction()
    for (let count = 0; count < 2; count++) void producer.send('a', { value: undefined })
    await producer.abortTransaction()
    producer.beginTransaction()
    await producer.send('a', record)
  })
  assert.equal(list.state, 'TRANSACTION_ABORTED')
  assert.equal(next.state, 'done')
  assert.equal(brokers.count('Produce'), 1)
  assert.deepEqual(brokers.last('AddPartitionsToTxn').v3AndBelowTopics, [{ name: 'a', partitions: [0] }])
})

test('a commit without a response stays undecided when its repetition is cancelled', async (t) => {
  const { brokers, once, send, commit } = await begun(t)
  once('EndTxn')
  await send()
  await commit({ timeoutMs: 10 })
  await brokers.advance(10)
  await commit({ signal: AbortSignal.abort() })
  assert.equal((await send()).state, 'INVALID_TXN_STATE')
})

for (const version of [1, 2])
  test(`with version ${version}, each request of the next transaction has the new identity, and its sequences begin at 0`, async (t) => {
    const { brokers, producer, once, send, sendOffsets, abort, commit } = await begun(t, version, {
      transactionTimeoutMs: 777
    })
    const identity = { producerId: 8, producerEpoch: 3 }
    brokers.handlers[version === 1 ? 'InitProducerId' : 'EndTxn'] = () => identity
    once('TxnOffsetCommit', 'TRANSACTION_ABORTABLE')
    for (const call of [send, sendOffsets, abort, () => producer.beginTransaction(), send, sendOffsets, commit])
      await call()
    const { producerId, producerEpoch, baseSequence, isTransactional } = producedBatch(brokers.last('Produce'))
    assert.deepEqual(
      [{ producerId, producerEpoch }, baseSequence, isTransactional, brokers.last('Produce').transactionalId],
      [identity, 0, true, 'x']
    )
    for (const api of ['TxnOffsetCommit', 'EndTxn']) assertFields(brokers.last(api), identity)
    if (version === 2)
      assert.deepEqual(
        ['Produce', 'EndTxn'].map((api) => brokers.requests(api)[0].version),
        [13, 5]
      )
    else
      assertFields(
        ['InitProducerId', 'AddOffsetsToTxn', 'AddPartitionsToTxn'].map((api) => brokers.last(api)),
        [
          { producerId: 7, producerEpoch: 0, transactionTimeoutMs: 777 },
          { ...identity, groupId: 'g' },
          { v3AndBelowProducerId: 8, v3AndBelowProducerEpoch: 3 }
        ]
      )
  })

test('a partition is sent only after its own AddPartitionsToTxn', async (t) => {
  const { brokers, producer, start, send } = await begun(t)
  delete brokers.handlers.AddPartitionsToTxn
  await send()
  await start(() => producer.send('a', { partition: 1, value: 'v' }))
  assert.equal(brokers.count('Produce'), 0)
  await brokers.respond('AddPartitionsToTxn', RESPONSES.AddPartitionsToTxn('NONE'))
  assert.equal(brokers.count('Produce'), 1)
  assert.deepEqual(brokers.last('AddPartitionsToTxn').v3AndBelowTopics, [{ name: 'a', partitions: [1] }])
})

test('a partition that the response to AddPartitionsToTxn omits is added again before it is sent', async (t) => {
  const { brokers, send } = await begun(t)
  delete brokers.handlers.AddPartitionsToTxn
  const sent = await send()
  await brokers.respond('AddPartitionsToTxn', {
    resultsByTopicV3AndBelow: [{ name: 'a', resultsByPartition: [{ partitionIndex: 1 }] }]
  })
  assert.equal(brokers.count('Produce'), 0)

  await brokers.expectRetry('AddPartitionsToTxn')
  await brokers.respond('AddPartitionsToTxn', RESPONSES.AddPartitionsToTxn('NONE'))
  assert.equal(sent.state, 'done')
})

for (const version of [1, 2])
  test(`with version ${version}, a commit waits until the response to TxnOffsetCommit includes every offset`, async (t) => {
    const { brokers, producer, start, commit, ends } = await begun(t, version)
    delete brokers.handlers.TxnOffsetCommit
    const topic = version === 1 ? { name: 'a' } : { topicId: TOPIC_ID }
    const respond = (...indexes: number[]) =>
      brokers.respond('TxnOffsetCommit', {
        topics: [{ ...topic, partitions: indexes.map((partitionIndex) => ({ partitionIndex })) }]
      })

    const offsets = [...OFFSETS, { ...OFFSETS[0], partition: 1 }]
    const results = [await start(() => producer.sendOffsetsToTransaction(offsets, MEMBER)), await commit()]
    await respond(0)
    assert.deepEqual(ends(), [])

    await brokers.expectRetry('TxnOffsetCommit')
    await respond(0, 1)
    assert.equal(results.map(({ state }) => state).join(), 'done,done')
    assert.deepEqual(ends(), ['commit 0'])
  })

for (const code of ['UNSUPPORTED_VERSION', 'UNSUPPORTED_FOR_MESSAGE_FORMAT'] as const)
  test(`a record that gets ${code} ends the producer`, async (t) => {
    const { once, send, abort } = await begun(t)
    once('Produce', code)
    await send()
    assert.equal((await abort()).state, code)
  })

for (const api of ['Produce', 'AddPartitionsToTxn'])
  test(`a fenced producer stays fenced when ${api} fails afterwards`, async (t) => {
    const { brokers, once, send, sendOffsets, abort, ends } = await begun(t)
    once(api)
    await send()
    once('TxnOffsetCommit', 'PRODUCER_FENCED')
    await sendOffsets()
    await brokers.respond(api, RESPONSES[api]('TRANSACTION_ABORTABLE'))
    assert.equal((await abort()).state, 'PRODUCER_FENCED')
    assert.deepEqual(ends(), [])
  })

test('a commit that times out after a failed record does not revive its transaction', async (t) => {
  const { brokers, once, send, sendOffsets, commit } = await begun(t)
  for (const api of ['Produce', 'TxnOffsetCommit']) once(api)
  await send()
  await sendOffsets()
  await commit({ timeoutMs: 10 })
  await brokers.respond('Produce', RESPONSES.Produce('INVALID_RECORD'))
  await brokers.advance(10)
  assert.equal((await send()).state, 'INVALID_RECORD')
})

test('offsets that time out are not sent again, and their transaction is aborted at the coordinator', async (t) => {
  const { brokers, producer, once, start, commit, abort, ends } = await begun(t, 2)
  once('TxnOffsetCommit')
  await start(() => producer.sendOffsetsToTransaction(OFFSETS, 'g', { timeoutMs: 10 }))
  await brokers.advance(10)
  assert.equal(brokers.waiting, '')
  assert.equal((await commit()).state, 'REQUEST_TIMED_OUT')
  assert.equal((await abort()).state, 'done')
  assert.deepEqual(ends(), ['abort 0'])
})

for (const b of [{}, { topicId: OTHER_ID, ...refusal('TOPIC_AUTHORIZATION_FAILED') }])
  test(`offsets go by name to the group's own coordinator when one topic is known as ${JSON.stringify(b)}`, async (t) => {
    const { brokers, producer, once, start } = await begun(t, 2)
    brokers.topics.b = { leaders: [], ...b }
    brokers.handlers.FindCoordinator = ({ keyType }) => ({
      coordinators: [{ key: 'x', nodeId: 2 - keyType, host: `b${2 - keyType}` }]
    })
    once('TxnOffsetCommit', 'GROUP_ID_NOT_FOUND')
    const { state } = await start(() =>
      producer.sendOffsetsToTransaction([...OFFSETS, { ...OFFSETS[0], topic: 'b' }], { ...MEMBER, groupId: 'x' })
    )
    assertFields([state, brokers.requests('TxnOffsetCommit')], ['ILLEGAL_GENERATION', [{ version: 5, nodeId: 2 }]])
  })

test('transaction() aborts although its signal has ended its function', async (t) => {
  const { producer, start, commit, ends } = await begun(t)
  await commit()
  const stop = new AbortController()
  const { state } = await start(() =>
    producer.transaction(({ sendOffsets }) => sendOffsets(OFFSETS, 'g').then(() => stop.abort('stopped')), {
      signal: stop.signal
    })
  )
  assert.equal(state, 'stopped')
  assert.deepEqual(ends(), ['abort 0'])
})

test('a commit includes the rest of a list that waits for memory', async (t) => {
  const { brokers, producer, commit, ends } = await begun(t, 2, { bufferMemory: 200, batchSize: 200 })
  const list = watch(producer.sendBatch('a', Array(4).fill({ partition: 0, value: 'v'.repeat(70) })))
  await commit()
  assert.equal(list.state, 'done')
  assert.equal(brokers.count('Produce'), 4)
  assert.deepEqual(ends(), ['commit 0'])
})

test('a new producer id is taken even with the same epoch', async (t) => {
  const { brokers, producer, send, commit } = await begun(t, 2)
  brokers.handlers.EndTxn = () => ({ producerId: 8, producerEpoch: 0 })
  for (const call of [send, commit, () => producer.beginTransaction(), send]) await call()
  assert.equal(producedBatch(brokers.last('Produce')).producerId, 8)
})
