// Which messages a consumer resolves, commits and reads again, over a native consumer that is a plain object.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { KafkaError, type TopicPartition } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { mergeRetries } from '../src/config.ts'
import { ConsumerRunner, type RunnerInit } from '../src/consumer-runner.ts'
import { consumerEvents, Events } from '../src/events.ts'
import { type ConsumerRunConfig, type EachBatchPayload, logLevel } from '../src/index.ts'
import { createLogger } from '../src/logger.ts'
import { PartitionWork, toBatch } from '../src/partition-work.ts'

const PARTITION = { topic: 'a', partition: 0 }
const OTHER = { topic: 'b', partition: 0 }
const END = 3

type Listener = Record<'onAssigned' | 'onRevoked' | 'onLost', (partitions: TopicPartition[]) => Promise<void>>

/** The topic `a` has three messages, and `b` has none. */
function run(t: TestContext, config: ConsumerRunConfig, more: Partial<RunnerInit> = {}, replaced: object = {}) {
  const seen = { commits: [] as number[], rewound: [] as string[] }
  let listener: Listener
  let isJoined = false
  let position = 0
  let isPaused = false
  const native = {
    subscribe: (_: unknown, given: Listener) => (listener = given),
    async poll() {
      if (!isJoined) {
        isJoined = true
        await listener.onAssigned([PARTITION, OTHER])
      }
      await setImmediate()
      const list = Array.from({ length: isPaused ? 0 : END - position }, () => ({ offset: position++, headers: [] }))
      return { count: list.length, partitions: list.length > 0 ? [PARTITION] : [], records: () => list, skipped: [] }
    },
    consumedOffsets: () => [{ ...PARTITION, offset: position }],
    pause: () => (isPaused = true),
    resume: () => (isPaused = false),
    seek: (_: unknown, to: number | { offset: number }) => (position = typeof to === 'number' ? to : to.offset),
    seekToBeginning: (partitions: TopicPartition[]) => seen.rewound.push(...partitions.map(({ topic }) => topic)),
    commitSync: async (offsets: { offset: number }[]) => seen.commits.push(...offsets.map(({ offset }) => offset)),
    ready: async () => {},
    currentLag: () => 0,
    assignment: () => [PARTITION, OTHER],
    groupMetadata: () => ({ memberId: 'm', generationId: 1 }),
    metrics: () => [],
    close: () => listener.onRevoked([PARTITION, OTHER]),
    ...replaced
  }
  const runner = new ConsumerRunner({
    native: partial(native),
    groupId: 'g',
    topics: new Map([
      ['a', { fromBeginning: true }],
      ['b', { fromBeginning: false }]
    ]),
    config,
    retries: mergeRetries(),
    rebalanceTimeoutMs: 60_000,
    heartbeatIntervalMs: 60_000,
    events: new Events(consumerEvents, () => {}),
    logger: createLogger(logLevel.NOTHING),
    isPaused: () => false,
    pause: () => () => {},
    role: { isLeader: false, protocol: '' },
    onCrash: (error) => assert.fail(error),
    ...more
  })
  t.after(() => runner.stop())
  const notify = (event: keyof Listener) => listener[event]([PARTITION, OTHER])
  return { ...seen, runner, notify, started: runner.start(), revoke: native.close }
}

async function until(isTrue: () => boolean): Promise<void> {
  for (let polls = 0; !isTrue(); polls++, await setImmediate()) assert.ok(polls < 1000, `never: ${isTrue}`)
}

test('without eachBatchAutoResolve, only resolved messages are committed, and the others come again', async (t) => {
  const batches: string[][] = []
  const { commits } = run(t, {
    eachBatchAutoResolve: false,
    eachBatch: async ({ batch, resolveOffset }) => {
      batches.push(batch.messages.map(({ offset }) => offset))
      resolveOffset(batch.messages[0].offset)
    }
  })
  await until(() => commits.includes(END))
  assert.deepEqual(batches, [['0', '1', '2'], ['1', '2'], ['2']])
  assert.deepEqual(commits, [1, 2, 3])
})

test('without autoCommit nothing is committed, not even at the end', async (t) => {
  let count = 0
  const { runner, commits } = run(t, { autoCommit: false, eachMessage: async () => void count++ })
  await until(() => count === END)
  await runner.stop()
  assert.deepEqual(commits, [])
})

test('a message from before a seek does not move the position', () => {
  const work = new PartitionWork('a', 0)
  const { version } = work
  work.seekTo(2)
  work.resolve('7', version)
  assert.equal(work.uncommitted?.offset, '2')
})

test('a marker is resolved only after the messages before it', () => {
  const work = new PartitionWork('a', 0)
  const marker = { ...PARTITION, from: 5, to: 6 }
  work.resolve('3', work.version)
  assert.equal(work.skip(marker), false)
  assert.equal(work.next, 4)
  work.resolve('4', work.version)
  assert.equal(work.skip(marker), true)
  assert.equal(work.next, 6)
})

test('the position after a seek to the end is committed, even without a message', async (t) => {
  const { commits, runner, started, revoke } = run(t, {}, { isPaused: () => true }, { seekToEnd() {} })
  await started
  runner.seek(PARTITION, -1)
  await revoke()
  assert.deepEqual(commits, [0])
})

test('a batch after a reset of the position is read again from its own first offset', () => {
  const work = new PartitionWork('a', 0)
  work.resolve('3', work.version)
  work.take(toBatch({ ...PARTITION, from: 100, to: 101 }, [], 0), 101, undefined)
  assert.equal(work.next, 100)
})

test('a handler is not called again after an error that is not retriable', async (t) => {
  const crash = Promise.withResolvers<Error>()
  const eachMessage = t.mock.fn(() => Promise.reject(Object.assign(new Error('final'), { retriable: false })))
  run(t, { eachMessage }, { retries: mergeRetries({ initialRetryTime: 1 }), onCrash: crash.resolve })
  assert.equal((await crash.promise).name, 'KafkaJSNonRetriableError')
  assert.equal(eachMessage.mock.callCount(), 1)
})

const refuse = (code: keyof typeof ErrorCode) => () => Promise.reject(new KafkaError(ErrorCode[code]))
const retries = mergeRetries({ retries: 2, initialRetryTime: 1 })

for (const [code, name, count] of [
  ['TOPIC_AUTHORIZATION_FAILED', 'KafkaJSProtocolError', 1],
  ['REQUEST_TIMED_OUT', 'KafkaJSNumberOfRetriesExceeded', 3]
] as const)
  test(`a consumer crashes after ${count} polls with ${code}`, async (t) => {
    const crashes: string[] = []
    const poll = t.mock.fn(refuse(code))
    await run(t, {}, { retries, onCrash: ({ name }) => crashes.push(name) }, { poll }).started
    assert.deepEqual(crashes, [name])
    assert.equal(poll.mock.callCount(), count)
  })

for (const code of [
  'REBALANCE_IN_PROGRESS',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'GROUP_AUTHORIZATION_FAILED'
] as const)
  test(`a commit that gets ${code} leaves its offset uncommitted, and only a rebalance does not cause a crash`, async (t) => {
    const commitSync = t.mock.fn(refuse(code))
    const { runner } = run(t, {}, { onCrash() {} }, { commitSync })
    await until(() => commitSync.mock.callCount() > 0)
    runner.onCommitted('another group', [{ ...PARTITION, offset: END }])
    assert.equal(runner.isRunning, code !== 'GROUP_AUTHORIZATION_FAILED')
    assert.deepEqual(
      runner.partitions().flatMap(({ uncommitted }) => uncommitted ?? []),
      [{ partition: 0, offset: '3' }]
    )
  })

/** The handler has resolved its first message, and waits. */
async function holdBatch(t: TestContext) {
  const [begun, handler] = [Promise.withResolvers<EachBatchPayload>(), Promise.withResolvers<void>()]
  const running = run(t, {
    eachBatch(payload) {
      begun.resolve(payload)
      return handler.promise
    }
  })
  const payload = await begun.promise
  payload.resolveOffset('0')
  return { ...running, payload, handler }
}

for (const [event, committed] of [
  ['onRevoked', [1]],
  ['onLost', []]
] as const)
  test(`after ${event} the heartbeat of a handler fails, and its error does not cause a crash`, async (t) => {
    const { runner, payload, handler, notify, commits } = await holdBatch(t)
    await payload.heartbeat()
    const notified = notify(event)
    await assert.rejects(payload.heartbeat(), { type: 'REBALANCE_IN_PROGRESS' })
    assert.deepEqual(commits, committed)
    handler.reject(new TypeError('a bug'))
    await Promise.all([notified, setImmediate()])
    assert.deepEqual([commits, runner.isRunning, runner.partitions()], [committed, true, []])
  })

test('a seek during a rebalance holds when the partition comes back', async (t) => {
  const { runner, payload, handler, notify, rewound } = await holdBatch(t)
  const revoked = notify('onRevoked')
  runner.seek(PARTITION, -2)
  handler.resolve()
  await revoked
  rewound.length = 0
  await notify('onAssigned')
  assert.equal(payload.isStale(), true)
  assert.deepEqual(rewound, ['a'])
})

test('listeners that throw or reject are reported, and the others are called', async () => {
  const seen: unknown[] = []
  const events = new Events(consumerEvents, (_, error) => seen.push((error as Error).message))
  events.on(consumerEvents.STOP, () => assert.fail('thrown'))
  events.on(consumerEvents.STOP, async () => assert.fail('rejected'))
  events.on(consumerEvents.STOP, () => void seen.push('called'))
  events.emit(consumerEvents.STOP, null)
  await setImmediate()
  assert.deepEqual(seen, ['thrown', 'called', 'rejected'])
})
