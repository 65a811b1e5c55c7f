// A sink task with several partitions, whose calls take time or fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TopicPartition } from '@odradek/client'
import { assertFields } from '@odradek/testkit/assert-fields'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { RetriableError, type Sink, type SinkContext, type SinkRecord } from '../../src/connector.ts'
import { Plugins } from '../../src/plugins.ts'
import type { Settings } from '../../src/settings.ts'
import { SinkTask } from '../../src/worker/sink-task.ts'
import { sleep } from '../../src/worker/waiting.ts'

const DEAD = { 'errors.tolerance': 'all', 'errors.deadletterqueue.topic.name': 'dead' }
const AWAY = new RetriableError('away')

/** `offset` is the position of the consumer. */
const log = (topic: string, partition: number, end: number) => ({
  topic,
  partition,
  end,
  offset: 0,
  topicId: 'A',
  isPaused: false
})
type Log = ReturnType<typeof log>
const describe = (places: readonly (TopicPartition & { offset: number })[]): string =>
  places.map(({ topic, partition, offset }) => `${topic}${partition}@${offset}`).join()

function fakeConsumer(calls: FakeCalls, logs: Log[]): object {
  const change = (to: Partial<Log>) => (all: TopicPartition[]) =>
    all.map(({ topic, partition }) =>
      Object.assign(logs.find((each) => each.topic === topic && each.partition === partition) ?? assert.fail(), to)
    )
  const poll = async ({ timeoutMs, signal }: { timeoutMs: number; signal: AbortSignal }) => {
    const records: object[] = []
    for (const each of logs)
      for (; !each.isPaused && each.offset < each.end; each.offset++)
        records.push({
          ...each,
          timestamp: -1,
          rawKey: Buffer.from('k'),
          rawValue: Buffer.from(describe([each])),
          headers: [{ key: 'h', value: null }]
        })
    if (records.length === 0) await sleep(calls.world, timeoutMs, signal)
    if (signal.aborted) throw new Error('woken')
    return { toArray: () => records }
  }
  return {
    ...calls.client('consumer', {
      poll,
      endOffsets: () => new Map(logs.map(({ topic, partition, end }) => [`${topic}-${partition}`, end])),
      commitSync() {},
      close() {}
    }),
    subscribe: (_: unknown, listener: object) => calls.note('subscribe', listener),
    assignment: () => logs,
    consumedOffsets: () => logs,
    paused: () => logs,
    pause: change({ isPaused: true }),
    resume: change({ isPaused: false }),
    seek: (each: TopicPartition, offset: number) => change({ offset })([each]),
    seekToBeginning: change({ offset: 0 })
  }
}

function start(logs: Log[], settings: Settings = {}, more: Partial<Sink> = {}) {
  const calls = new FakeCalls()
  const send = (_: string, letter: object, onResult: (error: Error | null) => void) =>
    calls
      .method('letter')(letter)
      .then(() => onResult(null), onResult)
  const kafka = {
    consumer(options: object) {
      calls.note('new', options)
      return fakeConsumer(calls, logs)
    },
    producer: () => ({ ...calls.client('producer', { flush() {}, close() {} }), send }),
    admin: () =>
      calls.client('admin', {
        listTopics: () => new Set(),
        describeCluster: () => ({ nodes: [{ host: 'a' }] }),
        createTopics: () => ({ errors: new Map() }),
        close() {}
      })
  }
  const worker = {
    'key.converter': 'StringConverter',
    'value.converter': 'StringConverter',
    'offset.flush.interval.ms': '1000'
  }
  const host = {
    world: calls.world,
    kafka,
    worker,
    plugins: new Plugins(),
    onTopic() {},
    conceal: (text: string) => text.replace('hunter2', '*')
  }
  const open = calls.method('sink.open', () => ({
    ...calls.client('sink', { write() {}, flush() {}, close() {} }),
    release: () => calls.note('release'),
    ...more
  }))
  return {
    calls,
    task: new SinkTask(
      host as never,
      { connector: 'c', task: 0 },
      { type: 'sink', name: 'sink', version: '1', open },
      { topics: 'a,b', ...settings }
    ),
    context: () => calls.args<SinkContext>('sink.open')[0],
    notify: (event: string, moved: Log[]) =>
      calls.args<Record<string, (all: Log[]) => Promise<void>>>('subscribe')[0][event](moved),
    writes: () => calls.args<Log[]>('sink.write').map(describe),
    commits: () => calls.args<Log[]>('consumer.commitSync').map(describe)
  }
}

const ORDER = [
  'admin.listTopics',
  'admin.describeCluster',
  'admin.createTopics',
  'admin.close',
  'sink.open',
  'sink.write',
  'sink.flush',
  'consumer.commitSync',
  'sink.close',
  'consumer.close'
]

for (const failing of ORDER.filter((call) => !call.includes('commit')))
  test(`a sink task makes its calls in turn, and only closes after ${failing} fails`, async () => {
    const { calls, task, context } = start([log('a', 0, 1)], DEAD)
    calls.fail(failing)
    calls.world.timers.schedule(100, () => void task.stop())
    assert.equal((await calls.complete(task.ended))?.message, `${failing} fails`)
    const at = ORDER.indexOf(failing)
    const closes = (call: string) =>
      call.endsWith('close') && (call !== 'sink.close' || at > ORDER.indexOf('sink.open'))
    assert.deepEqual(calls.trace(/\.(?!poll)|done/), [
      ...ORDER.filter((call, index) => index <= at || closes(call)),
      'done'
    ])
    assert.notEqual(context()?.signal.aborted, false)
  })

test('each partition is committed once, and a flush is final before a revocation and a stop', async () => {
  const logs = [log('a', 0, 2), log('a', 1, 1), log('b', 1, 3)]
  const { calls, task, commits, notify } = start(logs, { 'consumer.override.enable.auto.commit': 'true' })
  await calls.pass(3100)
  for (const end of [() => notify('onRevoked', [logs[1]]), () => task.stop()]) {
    logs[1].end++
    await calls.until(() => logs[1].offset === logs[1].end)
    await calls.pass(5)
    await calls.complete(end())
  }
  assert.deepEqual([commits(), await task.ended], [['a0@2,a1@1,b1@3', 'a1@2', 'a1@3'], undefined])
  assert.deepEqual(
    calls.args('sink.flush'),
    [false, true, true].map((isFinal) => ({ isFinal }))
  )
  assertFields(calls.args('new'), [{ 'enable.auto.commit': false, 'auto.offset.reset': 'earliest' }])
})

test('held records are committed when the sink lets go of them, but not during a write that may have passed them', async () => {
  const logs = [log('a', 0, 2)]
  const held = [1, undefined, 2]
  const { calls, task, commits } = start(logs, {}, { heldFrom: () => held.shift() })
  await calls.pass(3100)
  logs[0].end++
  await calls.until(() => held.length === 0)
  logs[0].end++
  calls.fail('sink.write')
  await calls.complete(task.ended)
  assert.deepEqual(commits(), ['a0@1', 'a0@2', 'a0@2'])
})

test('a failed flush releases the records, and repeats all since the last commit; each outage has its own time limit', async () => {
  const logs = [log('a', 0, 1)]
  const { calls, writes, commits } = start(logs, { 'errors.retry.timeout': '1500' })
  calls.fail('sink.flush', AWAY)
  await calls.pass(3100)
  calls.fail('consumer.commitSync')
  logs[0].end++
  await calls.until(() => commits().length === 2)
  calls.fail('sink.flush', AWAY)
  logs[0].end++
  await calls.until(() => commits().length === 3)
  assert.deepEqual([writes(), calls.count('release')], [['a0@0', 'a0@0', 'a0@1', 'a0@2', 'a0@1,a0@2'], 2])
})

test('a rewind goes back neither before the offset of another owner, nor to one of a replaced topic', async () => {
  const logs = [log('a', 0, 1), { ...log('b', 0, 6), offset: 5 }]
  const { calls, writes, notify, context } = start(logs)
  await calls.pass(100)
  await notify('onLost', [logs[0]])
  Object.assign(logs[0], { offset: 7, end: 8 })
  Object.assign(logs[1], { offset: 0, end: 1, topicId: 'B' })
  await calls.pass(500)
  context().rewind?.()
  await calls.pass(500)
  assert.deepEqual(writes().slice(1), ['a0@7,b0@0', 'a0@7,b0@0'])
})

for (const call of ['sink.write', 'sink.flush'])
  test(`a sink that names its own delay outlasts errors.retry.timeout in ${call}`, async () => {
    const { calls, commits } = start([log('a', 0, 1)], { 'errors.retry.timeout': '500' })
    calls.fail(call, new RetriableError('busy', { retryAfterMs: 1000 }), 3)
    await calls.pass(2500)
    assert.deepEqual(commits(), [])
    await calls.until(() => commits().length)
  })

for (const state of ['retries', 'is paused', 'runs'])
  test(`a partition that is assigned while the task ${state} is read in its turn`, async () => {
    const logs = [log('a', 0, 1)]
    const { calls, task, notify, writes } = start(logs)
    if (state === 'retries') calls.fail('sink.write', AWAY)
    await calls.pass(100)
    task.pause(state === 'is paused')
    logs.push(log('b', 0, 1))
    await notify('onAssigned', [logs[1]])
    assert.equal(logs[1].isPaused, state !== 'runs')
    task.pause(false)
    await calls.until(() => writes().includes('b0@0'))
  })

for (const isReason of [true, false])
  test(`a write that throws ${isReason ? 'the reason of its signal' : 'an error'} after a cancellation commits nothing`, async () => {
    const { calls, task, context, commits } = start([log('a', 0, 1)])
    calls.slow('sink.write', 200)
    await calls.pass(100)
    task.cancel()
    calls.fail('sink.write', isReason ? context().signal.reason : undefined)
    assert.deepEqual(
      [(await calls.complete(task.ended))?.message, commits()],
      [isReason ? undefined : 'sink.write fails', []]
    )
  })

test('a dead letter has the bytes of the rejected record and no secret, and its loss ends the task before more is written', async () => {
  const logs = [log('a', 1, 1), log('b', 0, 1), log('b', 1, 1)]
  const { calls, task, context, commits } = start(logs, {
    ...DEAD,
    'errors.deadletterqueue.context.headers.enable': 'true'
  })
  await calls.pass(100)
  calls.fail('letter')
  await context().reject({ ...calls.args<SinkRecord[]>('sink.write')[0][2] }, new Error('as hunter2'))
  const [{ headers, ...letter }] = calls.args<{ headers: { key: string; value: Buffer }[] }>('letter')
  assert.deepEqual(
    [letter, headers[0]],
    [
      { key: Buffer.from('k'), value: Buffer.from('b1@0'), timestamp: undefined },
      { key: 'h', value: null }
    ]
  )
  assert.doesNotMatch(headers.map(({ value }) => value).join(), /hunter2/)
  await assert.rejects(calls.complete(Promise.resolve(context().flushRejected?.())), /letter fails/)
  logs[0].end++
  await calls.complete(task.ended)
  assert.deepEqual([commits(), calls.count('sink.write'), calls.trace().slice(-2)], [[], 1, ['producer.close', 'done']])
  assert.deepEqual(calls.args('admin.createTopics'), [[{ name: 'dead', numPartitions: 1, replicationFactor: 1 }]])
})

test('without a dead letter queue a rejected record is only logged, when that is enabled', async () => {
  for (const isLogged of [false, true]) {
    const { calls, context } = start([], { 'errors.tolerance': 'all', 'errors.log.enable': String(isLogged) })
    await calls.pass(10)
    await context().reject(log('a', 0, 0) as never, new Error('bad'))
    assert.deepEqual([calls.world.errors.length, calls.trace(/admin|letter/)], [Number(isLogged), []])
  }
})

test('the records before a failed write are committed', async () => {
  const logs = [log('a', 0, 1)]
  const { calls, task, commits } = start(logs)
  await calls.pass(100)
  logs[0].end++
  calls.fail('sink.write')
  await calls.complete(task.ended)
  assert.deepEqual(commits(), ['a0@1'])
})

test('a partition that was lost after a rewind goes on at the offset of its other owner, also in a new topic', async () => {
  const logs = [log('a', 0, 1)]
  const { calls, writes, notify, context } = start(logs)
  await calls.pass(100)
  context().rewind?.()
  await notify('onLost', logs)
  Object.assign(logs[0], { offset: 2, end: 3, topicId: 'B' })
  await calls.pass(600)
  assert.deepEqual(writes(), ['a0@0', 'a0@2'])
})

test('a topic that is replaced during a rewind is read from its start, and the other partitions are not', async () => {
  const logs = [log('b', 0, 2), log('a', 0, 2), log('a', 1, 2)].map((each) => ({ ...each, offset: 1 }))
  const { calls, writes, context } = start(logs)
  await calls.pass(100)
  context().rewind?.()
  for (const each of logs.slice(1)) each.topicId = 'B'
  await calls.pass(600)
  assert.deepEqual(writes().slice(1), ['b0@1', 'a0@0,a0@1,a1@0,a1@1'])
})

test('a routed record keeps its origin, is not repeated after its partition is lost, and is committed under its own topic', async () => {
  const logs = [log('a', 1, 1), log('b', 1, 1)]
  const route = {
    transforms: 'r',
    'transforms.r.type': 'org.apache.kafka.connect.transforms.RegexRouter',
    'transforms.r.regex': '.+',
    'transforms.r.replacement': 'x'
  }
  const { calls, notify, commits, writes } = start(logs, route)
  calls.fail('sink.write', new RetriableError('busy', { retryAfterMs: 100 }))
  await calls.pass(50)
  await notify('onLost', [logs[0]])
  await calls.pass(100)
  assert.deepEqual(writes(), ['x1@0,x1@0', 'x1@0'])
  assertFields(calls.args('sink.write')[1], [{ originalTopic: 'b', topicId: 'A', headers: [{ name: 'h' }] }])
  await calls.until(() => commits().length)
  assert.deepEqual(commits(), ['b1@1'])
})

test('a sink learns the end of each partition, and does not wait for it beyond its stop', async () => {
  const logs = [log('a', 0, 1), log('a', 1, 2)]
  const { calls, task, context } = start(logs)
  await calls.pass(10)
  const endOffset = () => calls.complete(Promise.resolve(context().endOffset?.(logs[1])))
  assert.equal(await endOffset(), 2)
  calls.hold('consumer.endOffsets')
  void task.stop()
  await assert.rejects(endOffset(), { name: 'AbortError' })
})
