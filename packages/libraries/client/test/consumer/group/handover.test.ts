// Handlers, loops, commits and listeners when partitions are revoked or lost, and when reading ends.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { type TestContext, test } from 'node:test'
import { decodeRecords } from '@odradek/protocol'
import { backoff, type RebalanceListener, type RunOptions } from '../../../src/index.ts'
import { A0, A1, producedBatch, refusal, watch } from '../../support/scripted-brokers.ts'
import { about, assigned, batch, committed, heartbeat, scriptedConsumer } from '../../support/scripted-consumer.ts'

const BEAT = 'ConsumerGroupHeartbeat'
const BY_KEY = { concurrency: { by: 'key', max: 2 } } as const
const FORBIDDEN = { topics: about(refusal('GROUP_AUTHORIZATION_FAILED')) }

/** A run with partition 0, whose handlers last until `finish`. */
async function running(t: TestContext, options: RunOptions = {}) {
  const fixture = scriptedConsumer(t, { maxPollIntervalMs: 8000, autoCommitIntervalMs: 60_000 })
  const { brokers, consumer } = fixture
  const responses: object[] = [heartbeat(1, [0])]
  brokers.handlers[BEAT] = () => responses.shift() ?? heartbeat(1)
  const handled: number[] = []
  const calls: { signal: AbortSignal; end(error: unknown): void }[] = []
  const stop = new AbortController()
  const run = watch(
    consumer.run(
      'a',
      async ({ offset }, { signal }) => {
        handled.push(offset)
        const error = await new Promise((end) => (calls[offset] = { signal, end }))
        if (error !== undefined) throw error
      },
      { signal: stop.signal, ...options }
    )
  )
  await brokers.advance(0)
  return {
    ...fixture,
    run,
    stop,
    handled,
    calls,
    finish(offset: number, error?: string) {
      calls[offset].end(error && new Error(error))
      return brokers.advance(0)
    },
    rebalance(...next: object[]) {
      responses.push(...next)
      return brokers.advance(1000)
    }
  }
}

test('a revocation waits for the handler, then for the commit, then for the listener', async (t) => {
  const listened = Promise.withResolvers<void>()
  const onRevoked = t.mock.fn(() => listened.promise)
  const { brokers, consumer, deliver, rebalance, finish, handled, commits, run } = await running(t, {
    listener: { onRevoked }
  })
  delete brokers.handlers.OffsetCommit
  await deliver(batch(0, 'kk'))
  await rebalance(heartbeat(1, []))
  assert.deepEqual(commits(), [])
  await finish(0)
  assert.deepEqual(commits(), ['0@1'])
  assert.equal(onRevoked.mock.callCount(), 0)
  await brokers.respond('OffsetCommit', FORBIDDEN)
  assert.deepEqual(consumer.assignment(), [A0])
  assert.equal(onRevoked.mock.callCount(), 1)
  listened.resolve()
  await brokers.advance(0)
  assert.deepEqual(consumer.assignment(), [])
  assert.deepEqual(handled, [0])
  assert.equal(run.state, 'pending')
})

test('a handler and a listener that hang delay a revocation by max.poll.interval.ms each', async (t) => {
  const { brokers, consumer, deliver, rebalance, commits, calls } = await running(t, {
    listener: { onRevoked: () => new Promise(() => {}) }
  })
  await deliver(batch(0))
  await rebalance(heartbeat(1, []))
  await brokers.advance(17_000)
  assert.deepEqual(consumer.assignment(), [])
  assert.deepEqual(commits(), ['0@0'])
  assert.equal(calls[0].signal.aborted, true)
})

for (const error of [undefined, 'aborted'])
  test(`a lost partition that comes back is read completely, when its old handler ${error ? 'throws' : 'returns'}`, async (t) => {
    const { deliver, rebalance, finish, handled, calls, commits, run } = await running(t, {
      retry: backoff(1),
      deadLetter: 'dead'
    })
    await deliver(batch(0, 'kk'))
    await rebalance(refusal('FENCED_MEMBER_EPOCH'), heartbeat(1, [0]))
    await deliver()
    await deliver(batch(0, 'kk'))
    assert.equal(calls[0].signal.aborted, true)
    await finish(0, error)
    await finish(0)
    assert.deepEqual([handled, commits(), run.state, calls[1]?.signal.aborted], [[0, 0, 1], [], 'pending', false])
  })

for (const [event, response] of [
  ['onAssigned', heartbeat(1, [0, 1])],
  ['onRevoked', heartbeat(1, [])],
  ['onLost', refusal('UNKNOWN_MEMBER_ID')],
  ['onRevoked', refusal('UNKNOWN_MEMBER_ID')]
] as const)
  test(`a run ends when ${event} rejects after ${'errorCode' in response ? 'a loss' : 'a new assignment'}`, async (t) => {
    const listener: RebalanceListener = {}
    const { rebalance, run } = await running(t, { listener })
    listener[event] = () => Promise.reject(new Error())
    await rebalance(response)
    assert.equal(run.state, 'REBALANCE_LISTENER_FAILED')
  })

test('nothing is fetched before onAssigned has returned', async (t) => {
  const { promise, resolve } = Promise.withResolvers<void>()
  const { brokers, consumer, fetching } = await running(t, { listener: { onAssigned: () => promise } })
  consumer.seek(A0, 7)
  await brokers.advance(0)
  assert.equal(brokers.waiting, '')
  resolve()
  await brokers.advance(0)
  assert.equal(fetching(), '0@7')
})

test('a poll returns no buffered record of a partition that was lost', async (t) => {
  const { brokers, consumer, deliver, poll } = scriptedConsumer(t, { maxPollRecords: 1, enableAutoCommit: false })
  const onLost = t.mock.fn(() => {})
  const responses: object[] = [heartbeat(1, [0])]
  brokers.handlers[BEAT] = () => responses.shift() ?? heartbeat(1)
  consumer.subscribe('a', { onLost })
  const first = consumer.poll(500)
  await deliver(batch(0, 'kkk'))
  assert.equal((await first).toArray().length, 1)

  responses.push(refusal('FENCED_MEMBER_EPOCH'), heartbeat(2, []))
  await brokers.advance(1000)
  assert.deepEqual([await poll(), onLost.mock.callCount(), consumer.assignment()], ['', 1, []])
})

for (const [event, responses] of [
  ['onRevoked', []],
  ['onLost', [refusal('FENCED_MEMBER_EPOCH')]]
] as const)
  test(`a close calls ${event} if the member was ${event === 'onLost' ? '' : 'not '}fenced since its last poll`, async (t) => {
    const { brokers, consumer, deliver } = scriptedConsumer(t, { enableAutoCommit: false })
    const pending: object[] = [heartbeat(1, [0])]
    brokers.handlers[BEAT] = () => pending.shift() ?? heartbeat(1)
    const events: string[] = []
    consumer.subscribe('a', {
      onRevoked: () => void events.push('onRevoked'),
      onLost: () => void events.push('onLost')
    })
    const first = consumer.poll(500)
    await deliver(batch(0, 'k'))
    await first

    pending.push(...responses)
    await brokers.advance(1000)
    watch(consumer.close())
    await brokers.advance(1000)
    assert.deepEqual(events, [event])
  })

test('a close during a revocation does not call the listener a second time', async (t) => {
  const { promise, resolve } = Promise.withResolvers<void>()
  const onRevoked = t.mock.fn(() => promise)
  const { brokers, consumer, rebalance, run } = await running(t, { listener: { onRevoked } })
  await rebalance(heartbeat(1, []))
  const closed = watch(consumer.close())
  await brokers.advance(0)
  resolve()
  await brokers.advance(0)
  assert.equal(onRevoked.mock.callCount(), 1)
  assert.equal(closed.state, 'done')
  assert.equal(run.state, 'done')
  assert.equal(brokers.pendingTimers, 0)
})

test('a handler from before a seek does not finish the record that is read again', async (t) => {
  const { consumer, deliver, finish, handled } = await running(t)
  await deliver(batch(0, 'kk'))
  consumer.seek(A0, 0)
  await deliver()
  await deliver(batch(0, 'kk'))
  await finish(0)
  assert.deepEqual([handled, consumer.consumedOffsets()], [[0, 0], [{ ...A0, offset: 0 }]])
})

for (const [event, expected, commit] of [
  ['succeeds', [0, 2, 1], '0@3'],
  ['fails', [0, 2], '0@0'],
  ['is paused', [0, 2], '0@1'],
  ['is too slow', [0, 2], '0@1']
] as const)
  test(`records before a finished one are handled at the end only if possible: the first ${event}`, async (t) => {
    const { brokers, consumer, deliver, finish, handled, commits, stop, run } = await running(t, BY_KEY)
    await deliver(batch(0, 'kklk'))
    await finish(2)
    if (event === 'is paused') consumer.pause([A0])
    if (event === 'is too slow') void consumer.close()
    else stop.abort()
    await brokers.advance(event === 'is too slow' ? 5000 : 0)
    await finish(0, event === 'fails' ? event : undefined)
    if (event === 'succeeds') await finish(1)
    assert.deepEqual([handled, commits(), run.state], [expected, [commit], 'done'])
  })

test('a failure aborts the other handlers, begins no further one, and is reported before that of the commit', async (t) => {
  const { brokers, deliver, finish, handled, calls, run, stop } = await running(t, BY_KEY)
  brokers.handlers.OffsetCommit = () => FORBIDDEN
  await deliver(batch(0, 'kkl'))
  await finish(2, 'the first')
  assert.equal(calls[0].signal.aborted, true)
  assert.equal(run.state, 'pending')
  await finish(0)
  assert.deepEqual(
    [handled, run.state, brokers.last(BEAT).memberEpoch, getEventListeners(stop.signal, 'abort')],
    [[0, 2], 'the first', -1, []]
  )
})

for (const [code, result] of [
  ['GROUP_AUTHORIZATION_FAILED', 'GROUP_AUTHORIZATION_FAILED'],
  ['UNKNOWN_MEMBER_ID', 'done']
] as const)
  test(`a run whose last commit gets ${code} ends as ${result}`, async (t) => {
    const { brokers, stop, run } = await running(t)
    brokers.handlers.OffsetCommit = () => ({ topics: about(refusal(code)) })
    stop.abort()
    await brokers.advance(0)
    assert.equal(run.state, result)
  })

test('a handler that outlasts the end fails the run, and its record is not committed', async (t) => {
  const { brokers, deliver, stop, run, commits } = await running(t, { endTimeoutMs: 400 })
  await deliver(batch(0))
  stop.abort()
  await brokers.advance(300)
  assert.equal(run.state, 'REQUEST_TIMED_OUT')
  assert.deepEqual(commits(), ['0@0'])
})

for (const [code, result, commit] of [
  ['NONE', 'done', '0@1'],
  ['INVALID_RECORD', 'INVALID_RECORD', '0@0']
] as const)
  test(`a record whose dead letter gets ${code} leaves the group at ${commit}`, async (t) => {
    const failures: string[] = []
    const { brokers, consumer, deliver, finish, handled, commits, run, stop } = await running(t, {
      retry: backoff(1),
      deadLetter: 'dead',
      onFailure(error, _, { next }) {
        failures.push(`${error} ${next}`)
        throw error
      }
    })
    brokers.topics.dead = { leaders: [1] }
    await deliver(batch(0))
    await finish(0, 'first')
    assert.deepEqual(handled, [0])
    await brokers.advance(100)
    await finish(0, 'second')
    await brokers.respond('InitProducerId')
    await brokers.respond('Produce', { responses: [{ name: 'dead', partitionResponses: [refusal(code)] }] })
    stop.abort()
    await brokers.advance(0)
    await consumer.close()
    assert.deepEqual([run.state, commits(), brokers.connections.size], [result, [commit], 0])
    assert.deepEqual(failures, ['Error: first retry', 'Error: second deadLetter'].slice(0, code === 'NONE' ? 2 : 1))
  })

for (const isRefused of [false, true])
  test(`the unfinished records of a stream are read again after its last commit ${isRefused ? 'fails' : 'succeeds'}`, async (t) => {
    const { brokers, consumer, deliver, commits } = await assigned(t)
    if (isRefused) brokers.handlers.OffsetCommit = () => FORBIDDEN
    await deliver(batch(0, 'kkk'))
    const stream = consumer.stream(undefined, { ack: 'auto' })
    await stream.next()
    await stream.next()
    const ended = watch(stream.return())
    await brokers.advance(0)
    assert.deepEqual(
      [ended.state, commits(), await consumer.position(A0)],
      [isRefused ? 'GROUP_AUTHORIZATION_FAILED' : 'done', ['0@1'], 1]
    )
  })

test('a stream keeps the records of a paused partition, and drops them after a seek', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t, {}, [A0, A1])
  await deliver(batch(0, 'kkk'), batch(5, 'kk'))
  const stream = consumer.stream(undefined, { ack: 'auto' })
  await stream.next()
  consumer.pause([A0])
  assert.equal((await stream.next()).value?.offset, 5)
  consumer.seek(A1, 9)
  const resumed = watch(stream.next())
  await brokers.advance(0)
  consumer.resume([A0])
  await brokers.advance(0)
  consumer.seek(A0, 9)
  const moved = watch(stream.next())
  await brokers.advance(0)
  assert.equal(resumed.value?.value?.offset, 1)
  assert.equal(moved.state, 'pending')
})

test('a stream that fails commits before it throws its first error', async (t) => {
  const { brokers, consumer, deliver, commits } = await assigned(t)
  delete brokers.handlers.OffsetCommit
  await deliver(batch(0))
  const stream = consumer.stream(undefined, { ack: 'auto' })
  for (const method of ['toReadable', 'toReadableStream'] as const)
    assert.throws(() => stream[method](), { code: 'INVALID_CONFIG' })
  await stream.next()
  const next = watch(stream.next())
  await deliver(refusal('TOPIC_AUTHORIZATION_FAILED'))
  assert.equal(next.state, 'pending')
  assert.deepEqual(commits(), ['0@1'])
  await brokers.respond('OffsetCommit', FORBIDDEN)
  assert.equal(next.state, 'TOPIC_AUTHORIZATION_FAILED')
})

for (const [call, commit] of [
  ['next', '0@1'],
  ['return', '0@0'],
  [undefined, '0@0']
] as const)
  test(`close waits for a loop that then calls ${call ?? 'nothing'}, and commits ${commit}`, async (t) => {
    const { brokers, consumer, deliver, commits } = await assigned(t)
    await deliver(batch(0, 'kk'))
    const stream = consumer.stream(undefined, { ack: 'auto' })
    await stream.next()
    await brokers.advance(0)
    const closed = watch(consumer.close())
    await brokers.advance(2999)
    assert.equal(closed.state, 'pending')
    if (call) assert.equal((await stream[call]()).done, true)
    await brokers.advance(call ? 0 : 1)
    assert.equal(closed.state, 'done')
    assert.deepEqual(commits(), [commit])
    assert.equal(brokers.pendingTimers, 0)
  })

test('the revocation of one partition leaves the handlers and the waiting records of another alone', async (t) => {
  const { consumer, deliver, rebalance, finish, handled, calls, commits } = await running(t)
  await rebalance(heartbeat(1, [0, 1]))
  await deliver()
  await deliver(batch(0, 'kk'), batch(5, 'kk'))
  await rebalance(heartbeat(1, [1]))
  await finish(0)
  assert.deepEqual(consumer.assignment(), [A1])
  assert.deepEqual(commits(), ['0@1'])
  await rebalance()
  await finish(5)
  assert.deepEqual(handled, [0, 5, 6])
  assert.equal(calls[5].signal.aborted, false)
})

test('the waiting records of a paused partition are handled when it is resumed', async (t) => {
  const { brokers, consumer, deliver, finish, handled } = await running(t)
  await deliver(batch(0, 'kk'))
  consumer.pause([A0])
  await finish(0)
  assert.deepEqual(handled, [0])
  consumer.resume([A0])
  await brokers.advance(0)
  assert.deepEqual(handled, [0, 1])
})

test('a record that closes a gap at the end has a signal that aborts only with the deadline', async (t) => {
  const { brokers, deliver, finish, calls, stop, run } = await running(t, { ...BY_KEY, endTimeoutMs: 400 })
  delete brokers.handlers[BEAT]
  await deliver(batch(0, 'kkl'))
  stop.abort()
  await finish(0)
  assert.equal(calls[1].signal.aborted, false)
  await brokers.advance(300)
  assert.equal(calls[1].signal.aborted, true)
  assert.equal(run.state, 'pending')
  assert.equal(brokers.last(BEAT).memberEpoch, -1)
})

test('a failure drops the waiting records of other keys, also before a finished one', async (t) => {
  const { brokers, deliver, finish, handled, run } = await running(t, { ...BY_KEY, deadLetter: 'a' })
  await deliver(batch(0, 'kklm'))
  await finish(2)
  await finish(3, 'its topic is the dead letter topic')
  await finish(0)
  assert.deepEqual(handled, [0, 2, 3])
  assert.equal(run.state, 'INVALID_CONFIG')
  assert.equal(brokers.count('InitProducerId'), 0)
})

test('a close aborts the signal of a running handler', async (t) => {
  const { brokers, consumer, deliver, calls } = await running(t)
  await deliver(batch(0))
  void consumer.close()
  await brokers.advance(0)
  assert.equal(calls[0].signal.reason.code, 'CLIENT_CLOSED')
})

test('a revocation waits for its handler while another partition has one too, and keeps that one in order', async (t) => {
  const { consumer, deliver, rebalance, finish, handled, commits } = await running(t, BY_KEY)
  await rebalance(heartbeat(1, [0, 1]))
  await deliver()
  await deliver(batch(0), batch(5))
  await rebalance(heartbeat(1, [1]))
  assert.deepEqual(consumer.assignment(), [A0, A1])
  await finish(0)
  await deliver({}, batch(6))
  assert.deepEqual(commits(), ['0@1'])
  assert.deepEqual(handled, [0, 5])
})

test('a revocation waits for a record before a finished one that has no free handler', async (t) => {
  const { deliver, rebalance, finish, handled, commits } = await running(t, BY_KEY)
  await rebalance(heartbeat(1, [0, 1]))
  await deliver()
  await deliver(batch(0, 'kkl'), batch(5, 'klk'))
  for (const offset of [2, 0]) await finish(offset)
  await rebalance(heartbeat(1, [1]))
  assert.deepEqual([handled, commits()], [[0, 2, 5, 6], []])
  for (const offset of [5, 1]) await finish(offset)
  assert.deepEqual(commits(), ['0@3'])
})

test('a paused partition that is lost and comes back is handled again', async (t) => {
  const { consumer, deliver, rebalance, finish, handled } = await running(t)
  await deliver(batch(0, 'kk'))
  consumer.pause([A0])
  await finish(0)
  await rebalance(refusal('FENCED_MEMBER_EPOCH'), heartbeat(1, [0]))
  await deliver()
  await deliver(batch(0))
  assert.deepEqual(handled, [0, 0])
})

test('a key whose records a seek or a revocation has dropped gets later ones', async (t) => {
  const { consumer, deliver, rebalance, finish, handled } = await running(t, { concurrency: { by: 'key', max: 1 } })
  await deliver(batch(0, 'kl'))
  consumer.seek(A0, 2)
  await finish(0)
  await deliver()
  await deliver(batch(2, 'lm'))
  await rebalance(heartbeat(1, []), heartbeat(1, [0]))
  await finish(2)
  await deliver()
  await deliver(batch(3, 'm'))
  assert.deepEqual(handled, [0, 2, 3])
})

test('retries have growing pauses, and the dead letter has the record with its origin and its last error', async (t) => {
  const { brokers, deliver, finish, handled } = await running(t, {
    retry: backoff(3, { maxMs: 300 }),
    deadLetter: 'dead'
  })
  brokers.topics.dead = { leaders: [1] }
  await deliver(
    batch(4, '', { records: [{ key: 'k', value: 'v', timestamp: 7, headers: [{ key: 'h', value: 'x' }] }] })
  )
  for (const [at, pauseMs] of [100, 200, 300].entries()) {
    await finish(4, 'earlier')
    await brokers.advance(pauseMs - 1)
    assert.equal(handled.length, at + 1)
    await brokers.advance(1)
  }
  await finish(4, 'last')
  await brokers.respond('InitProducerId')
  const [{ key, value, headers }] = decodeRecords(producedBatch(brokers.last('Produce')))
  assert.deepEqual(
    [`${key} ${value}`, brokers.last('Produce').acks, ...headers.map((each) => `${each.key}=${each.value}`)],
    [
      'k v',
      -1,
      'h=x',
      'dlq.original.topic=a',
      'dlq.original.partition=0',
      'dlq.original.offset=4',
      'dlq.group.id=g',
      'dlq.error.name=Error',
      'dlq.error.message=last',
      'dlq.original.timestamp=7',
      'dlq.attempts=4'
    ]
  )
})

test('after a run, a commit covers the records of a poll again', async (t) => {
  const { brokers, consumer, deliver, poll, stop } = await running(t)
  stop.abort()
  await brokers.advance(0)
  consumer.assign([A0])
  await deliver()
  await deliver(batch(0))
  assert.equal(await poll(), '0')
  assert.deepEqual(consumer.consumedOffsets(), [{ ...A0, offset: 1 }])
})

test('a stream commits only finished records, and delivers none of a partition that was removed', async (t) => {
  const { consumer, deliver } = await assigned(t, {}, [A0, A1])
  await deliver(batch(0, 'kk'), batch(5, 'kk'))
  const stream = consumer.stream(undefined, { ack: 'auto' })
  await stream.next()
  consumer.assign([A1])
  assert.equal((await stream.next()).value?.offset, 5)
  assert.deepEqual(consumer.consumedOffsets(), [{ ...A1, offset: 5 }])
})

test('a stream continues with one of two paused partitions, and at its end goes back in the other', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t, {}, [A0, A1])
  await deliver(batch(0, 'kk'), batch(5, 'kk'))
  const stream = consumer.stream(undefined, { ack: 'auto' })
  await stream.next()
  consumer.pause([A0, A1])
  const next = watch(stream.next())
  await brokers.advance(0)
  consumer.resume([A1])
  await brokers.advance(0)
  assert.equal(next.value?.value?.offset, 5)
  await stream.return()
  assert.equal(await consumer.position(A0), 1)
})

test('a handler that awaits close delays it by 100 ms', async (t) => {
  const { brokers, consumer, deliver, commits } = await assigned(t)
  const run = watch(consumer.run(undefined, () => consumer.close()))
  await deliver(batch(0))
  await brokers.advance(100)
  assert.equal(run.state, 'done')
  assert.deepEqual(commits(), ['0@0'])
})

test('a handler that the end aborts leaves the records of other keys that close a gap', async (t) => {
  const { brokers, deliver, finish, handled, stop, commits } = await running(t, BY_KEY)
  await deliver(batch(0, 'kkl'))
  stop.abort()
  await brokers.advance(0).then(() => finish(2, 'aborted'))
  for (const offset of [0, 1]) await finish(offset)
  assert.deepEqual([handled, commits()], [[0, 2, 1], ['0@2']])
})

for (const remaining of [[], [0]]) {
  test(`a missing offset fails a poll only while its partition is assigned: [${remaining}]`, async (t) => {
    const { brokers, consumer, poll } = scriptedConsumer(t, { autoOffsetReset: 'none' })
    const listened = Promise.withResolvers<void>()
    const responses: object[] = [heartbeat(1, [0, 1])]
    brokers.handlers[BEAT] = () => responses.shift() ?? heartbeat(1)
    delete brokers.handlers.OffsetFetch
    consumer.subscribe('a', { onRevoked: () => listened.promise })
    const polled = watch(consumer.poll(3000))
    await brokers.advance(0)
    responses.push(heartbeat(2, remaining))
    await brokers.advance(1000)

    await brokers.respond('OffsetFetch', committed({ committedOffset: -1 }, { committedOffset: -1 }))
    listened.resolve()
    await brokers.advance(3000)
    assert.equal(polled.state, remaining.length === 0 ? 'done' : 'NO_OFFSET_FOR_PARTITION')
    if (remaining.length === 0) assert.equal(await poll(), '')
  })
}
