// What handlers get, and what is committed, when they fail or meet a seek, a pause, a rebalance or the end.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { refuse, watch } from './native-clients.ts'
import { ASSIGNED, running } from './native-consumer.ts'

const at = (partition: number, offset: number) => ({ topic: 'a', partition, offset: String(offset) })

test('a failed message is read again after a back-off, and only failures in a row are a crash', async (t) => {
  const { deliver, finish, advance, commits, seeks, paused, crashes } = await running(t)
  await deliver({ 0: [4, 5] })
  await finish()
  await finish('not an error')
  assert.deepEqual(commits, ['0@5'])
  assert.deepEqual(seeks, [])
  assert.deepEqual([...paused], [0])
  await advance(100)
  assert.deepEqual(seeks, ['0@5'])
  assert.deepEqual([...paused], [])
  for (const [offset, error] of [[5], [6, new Error()], [6, new Error()]] as const) {
    assert.equal(crashes.length, 0)
    await deliver({ 0: [offset] })
    await finish(error)
    await advance(100)
  }
  assert.deepEqual(commits, ['0@5', '0@6'])
  assert.deepEqual(seeks, ['0@5', '0@6'])
  assert.deepEqual(crashes, ['KafkaJSNumberOfRetriesExceeded true'])
})

for (const [error, expected] of [
  [new TypeError('a bug'), ['KafkaJSNonRetriableError false']],
  [
    new TypeError('a retriable cause', { cause: Object.assign(new Error(), { retriable: true }) }),
    ['KafkaJSNonRetriableError true']
  ],
  [Object.assign(new Error('a rebalance'), { type: 'ILLEGAL_GENERATION', retriable: false }), []]
] as const)
  test(`handlers that fail with ${error.message} cause ${expected.length} crashes, and no commit without autoCommit`, async (t) => {
    const { deliver, finish, crashes, commits } = await running(t, {
      autoCommit: false,
      autoCommitThreshold: 1,
      partitionsConsumedConcurrently: 2
    })
    await deliver({ 0: [0, 1], 1: [0] })
    for (const outcome of [undefined, error, error]) await finish(outcome)
    assert.deepEqual(crashes, expected)
    assert.deepEqual(commits, [])
  })

test('a failed poll is repeated after a back-off, which a stop ends', async (t) => {
  const { consumer, deliver, failPoll, advance, calls, crashes } = await running(t)
  await failPoll('REQUEST_TIMED_OUT')
  assert.equal(calls('poll').length, 1)
  await advance(100)
  await deliver({})
  await failPoll('REQUEST_TIMED_OUT')
  const stopped = watch(consumer.stop())
  await advance()
  assert.equal(calls('poll').length, 3)
  assert.deepEqual(crashes, [])
  assert.equal(stopped.state, 'done')
})

test('a partition is not fetched while it has messages, and waits for a free handler', async (t) => {
  const { consumer, deliver, finish, handled, paused } = await running(t)
  await deliver({ 0: [0], 1: [0] })
  assert.deepEqual(handled, ['0@0'])
  assert.deepEqual([...paused], [0, 1])
  consumer.resume([{ topic: 'a' }])
  assert.deepEqual([...paused], [0, 1])
  await finish()
  assert.deepEqual(handled, ['0@0', '1@0'])
  assert.deepEqual([...paused], [1])
})

test('the messages after a pause are read again', async (t) => {
  const { consumer, deliver, finish, handled, seeks, paused } = await running(t)
  await deliver({ 0: [0, 1] })
  consumer.pause([{ topic: 'a', partitions: [0] }])
  await finish()
  assert.deepEqual(handled, ['0@0'])
  assert.deepEqual(seeks, ['0@1'])
  assert.deepEqual([...paused], [0])
})

for (const autoCommit of [true, false]) {
  test(`a seek drops the fetched messages, with autoCommit=${autoCommit}`, async (t) => {
    const { consumer, deliver, finish, handled, seeks, commits, paused } = await running(t, { autoCommit })
    await deliver({ 0: [4, 5], 1: [4] })
    consumer.seek(at(0, -1))
    consumer.seek(at(1, 0))
    assert.deepEqual(commits, autoCommit ? ['1@0'] : [])
    assert.deepEqual([...paused], [0])
    await finish()
    assert.deepEqual(handled, ['0@4'])
    assert.deepEqual(seeks, ['0@end', '1@0'])
    assert.equal(commits.length, Number(autoCommit))
  })

  test(`a seek that is not committed applies once at the next assignment, with autoCommit=${autoCommit}`, async (t) => {
    const { consumer, notify, seeks } = await running(t, { autoCommit })
    const revoked = notify('onRevoked')
    consumer.seek(at(0, 0))
    await revoked
    consumer.seek(at(1, 7))
    for (const event of ['onAssigned', 'onRevoked', 'onAssigned'] as const) await notify(event)
    assert.deepEqual(seeks, autoCommit ? ['0@0', '1@7'] : ['0@0', '0@0', '1@7'])
  })

  test(`markers are not committed past messages in progress, with autoCommit=${autoCommit}`, async (t) => {
    const { deliver, finish, commits } = await running(t, { autoCommit })
    const markers = ASSIGNED.map((each) => ({ ...each, from: 1, to: 2 }))
    await deliver({ 0: [0], 1: [0] }, markers)
    await finish()
    await deliver({}, markers)
    assert.deepEqual(commits, autoCommit ? ['0@1', '0@2'] : [])
  })
}

for (const [event, limitMs] of [
  ['rebalance', 60_000],
  ['disconnect', 15_000]
] as const)
  for (const hangs of event === 'rebalance' ? [false, true] : [false])
    test(`a ${event} waits for a handler that ${hangs ? 'hangs' : 'ends'}, and begins no other`, async (t) => {
      const { consumer, deliver, finish, notify, advance, handled, commits, seeks, paused, calls } = await running(t)
      await deliver({ 0: [0, 1, 2], 1: [0] })
      await finish()
      const ended = watch(event === 'rebalance' ? notify('onRevoked') : consumer.disconnect())
      await advance(limitMs - 1)
      assert.deepEqual([ended.state, commits, calls('closeAll')], ['pending', [], []])
      if (hangs) await advance(1)
      await finish()
      assert.equal(ended.state, 'done')
      assert.deepEqual(handled, ['0@0', '0@1'])
      assert.deepEqual(commits, [hangs ? '0@1' : '0@2'])
      assert.deepEqual(seeks, [])
      assert.deepEqual([...paused], [0, 1])
    })

test('a handler of a lost partition neither commits nor seeks after the partition has come back', async (t) => {
  const { deliver, finish, notify, handled, commits, seeks } = await running(t)
  await deliver({ 0: [0, 1], 1: [0] })
  await notify('onLost')
  await deliver({ 1: [1] }, [{ ...ASSIGNED[0], from: 2, to: 3 }])
  await notify('onAssigned')
  await finish()
  await deliver({ 1: [7] })
  assert.deepEqual(handled, ['0@0', '1@7'])
  assert.deepEqual(commits, [])
  assert.deepEqual(seeks, [])
})

test('a rebalance waits for its commit, and continues when that fails', async (t) => {
  const { native, notify, advance, deliver, finish } = await running(t)
  native.commitSync = refuse('REBALANCE_IN_PROGRESS')
  await deliver({ 0: [8] })
  await finish()
  const response = Promise.withResolvers<void>()
  native.commitSync = () => response.promise
  const revoked = watch(notify('onRevoked'))
  await advance()
  assert.equal(revoked.state, 'pending')
  response.reject(new Error())
  await advance()
  assert.equal(revoked.state, 'done')
})

test('a stop does not wait for a commit without a response, and commits again', async (t) => {
  const { consumer, native, deliver, finish, advance, commits } = await running(t)
  const { commitSync } = native
  native.commitSync = (_, { signal }: { signal: AbortSignal }) =>
    new Promise((_, reject) => signal.addEventListener('abort', reject))
  await deliver({ 0: [0] })
  await finish()
  native.commitSync = commitSync
  const stopped = watch(consumer.stop())
  await advance()
  assert.equal(stopped.state, 'done')
  assert.deepEqual(commits, ['0@1'])
})

for (const config of [{ autoCommitThreshold: 2 }, { autoCommitInterval: 20 }])
  test(`${Object.keys(config)} commits within a batch, and a refusal ends the batch`, async (t) => {
    const { consumer, native, deliver, finish, advance, commits, handled, crashes } = await running(t, config)
    await deliver({ 0: [0, 1, 2, 3, 4, 5, 6] })
    for (let offset = 0; offset < 6; offset++) {
      if (offset === 4) {
        native.commitSync = refuse('GROUP_AUTHORIZATION_FAILED')
        await assert.rejects(consumer.commitOffsets([at(0, 5)]), { type: 'GROUP_AUTHORIZATION_FAILED' })
      }
      await advance(10)
      await finish()
    }
    assert.deepEqual(commits, ['0@2', '0@4'])
    assert.equal(handled.length, 6)
    assert.equal(crashes.length, 1)
  })

for (const [end, count] of [
  ['commit', 0],
  ['abort', 1]
] as const)
  test(`the ${end} of a transaction leaves ${count} of its offsets uncommitted`, async (t) => {
    let uncommitted = () => ({ topics: [] as never[] })
    const { kafka, native, deliver } = await running(t, {
      autoCommit: false,
      eachMessage: undefined,
      async eachBatch(payload) {
        uncommitted = payload.uncommittedOffsets as never
      }
    })
    await deliver({ 0: [0] })
    const producer = kafka.producer({ transactionalId: 'x' })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.sendOffsets({ consumerGroupId: 'g', ...uncommitted() })
    native.commitTransaction = refuse('REQUEST_TIMED_OUT')
    await assert.rejects(transaction.commit())
    delete native.commitTransaction
    await transaction[end]()
    assert.equal(uncommitted().topics.length, count)
  })

test('a marker after an unresolved message is neither committed nor an event', async (t) => {
  const { consumer, deliver, commits } = await running(t, {
    eachMessage: undefined,
    eachBatchAutoResolve: false,
    eachBatch: async ({ resolveOffset }) => resolveOffset('0')
  })
  await deliver({ 0: [0, 1] })
  const onEnd = t.mock.fn()
  consumer.on(consumer.events.END_BATCH_PROCESS, onEnd)
  await deliver({}, [{ ...ASSIGNED[0], from: 2, to: 3 }])
  assert.deepEqual(commits, ['0@1'])
  assert.equal(onEnd.mock.callCount(), 0)
})

test('a batch that fails is not resolved, and a seek gives its partition all retries again', async (t) => {
  const { consumer, deliver, advance, commits, seeks, crashes, notify } = await running(t, {
    eachMessage: undefined,
    eachBatch: () => Promise.reject(new Error())
  })
  for (let round = 0; round < 2; round++) {
    await deliver({ 0: [4] })
    await advance(100)
    consumer.seek(at(0, -2))
  }
  await notify('onRevoked')
  await notify('onAssigned')
  assert.deepEqual([commits, crashes, seeks.join(' ')], [['0@4'], [], '0@4 0@beginning 0@4 0@beginning'])
})

test('without autoCommit a heartbeat during a rebalance commits nothing', async (t) => {
  const { deliver, notify, commits, handled } = await running(t, {
    autoCommit: false,
    async eachMessage({ message, heartbeat }): Promise<void> {
      if (message.offset === '0') return
      void notify('onRevoked')
      await heartbeat().catch(({ type }) => handled.push(type))
    }
  })
  await deliver({ 0: [0, 1] })
  assert.deepEqual(commits, [])
  assert.deepEqual(handled, ['REBALANCE_IN_PROGRESS'])
})

test('a handler that fails during a stop causes neither a crash nor a back-off', async (t) => {
  const { consumer, deliver, finish, crashes } = await running(t, { partitionsConsumedConcurrently: 2 })
  await deliver({ 0: [0], 1: [0] })
  const stopped = watch(consumer.stop())
  for (const error of [new TypeError(), new Error()]) await finish(error)
  assert.equal(stopped.state, 'done')
  assert.deepEqual(crashes, [])
})

test('a batch from before a seek resolves nothing, and commits only the offsets that it names', async (t) => {
  const { consumer, deliver, commits } = await running(t, {
    eachMessage: undefined,
    async eachBatch({ resolveOffset, commitOffsetsIfNecessary }): Promise<void> {
      await commitOffsetsIfNecessary({ topics: [{ topic: 'a', partitions: [at(1, 7)] }] })
      consumer.seek(at(0, -2))
      resolveOffset('4')
    }
  })
  await deliver({ 0: [4, 5] })
  assert.deepEqual(commits, ['1@7'])
})

test('the last message commits the markers after it, and a commit that the group has overtaken does not cause a crash', async (t) => {
  const { native, deliver, finish, commits, crashes } = await running(t)
  native.consumedOffsets = () => [{ ...ASSIGNED[0], offset: 9 }]
  await deliver({ 0: [4] }).then(() => finish())
  for (const code of ['REBALANCE_IN_PROGRESS', 'UNKNOWN_MEMBER_ID', 'FENCED_INSTANCE_ID'] as const) {
    native.commitSync = refuse(code)
    await deliver({ 1: [0] }).then(() => finish())
  }
  assert.deepEqual(commits, ['0@9'])
  assert.deepEqual(crashes, [])
})

for (const when of ['at once', 'later'])
  test(`a handler that awaits the stop of its consumer ${when} continues after half a second`, async (t) => {
    const { consumer, deliver, advance, calls } = await running(t, {
      eachMessage: (): Promise<void> => (when === 'later' ? Promise.resolve().then(consumer.stop) : consumer.stop())
    })
    await deliver({ 0: [0] })
    await advance(500)
    assert.deepEqual(calls('close'), [[{ timeoutMs: 9000 }]])
  })

for (const handler of ['eachMessage', 'eachBatch'])
  test(`a batch event reports the number of messages with ${handler}`, async (t) => {
    const { consumer, deliver } = await running(t, { eachMessage: undefined, [handler]: async () => {} })
    const sizes: number[] = []
    consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload }) => void sizes.push(payload.batchSize))
    await deliver({ 0: [0, 1, 5] })
    await deliver({ 0: [6] })
    assert.deepEqual(sizes, [3, 1])
  })
