// What a sink's task writes, commits and sends to its dead letter queue, when the sink or a request fails.
import assert from 'node:assert/strict'
import { assertFields } from '@odradek/testkit/assert-fields'
import { SlicedTurnBudget } from '@odradek/world'
import { RetriableError, type Sink, type SinkContext, type SinkRecord } from '../../src/connector.ts'
import { ServiceError } from '../../src/converters/converter.ts'
import type { Settings } from '../../src/settings.ts'
import { SinkTask } from '../../src/worker/sink-task.ts'
import { stopTaskGracefully } from '../../src/worker/task.ts'
import { type Bench, ID, scenario } from './bench.ts'

const DEAD = { 'errors.tolerance': 'all', 'errors.deadletterqueue.topic.name': 'dead' }
const TIMESTAMP = 500

const fail = (error: Error) => (): never => {
  throw error
}

/** Throws at the first call only. */
function failOnce(error: Error): () => void {
  const errors = [error]
  return () => {
    if (errors.length > 0) throw errors.pop()
  }
}

async function send({ cluster }: Bench, ...values: string[]): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.sendBatch(
    'in',
    values.map((value) => ({ value, timestamp: TIMESTAMP }))
  )
}

async function committed({ cluster }: Bench): Promise<number | undefined> {
  const [{ offsets }] = (await cluster.admin.listConsumerGroupOffsets(['connect-c'])).values()
  return offsets.get('in-0')?.offset
}

const untilCommitted = (bench: Bench, offset: number): Promise<void> =>
  bench.cluster.until(async () => (await committed(bench)) === offset)

/** Starts a task after `values` are in its topic. */
async function start(bench: Bench, values: string[], sink: Partial<Sink> = {}, settings: Settings = {}) {
  if (values.length > 0) await send(bench, ...values)

  const written: SinkRecord[] = []
  const contexts: SinkContext[] = []
  const open = (context: SinkContext): Sink => {
    contexts.push(context)
    return { write: (records) => void written.push(...records), ...sink }
  }
  const connector = { type: 'sink', name: 'sink', version: '1', open } as const
  const task = new SinkTask(bench.host, ID, connector, { topics: 'in', ...settings })
  return { task, written, contexts, writtenValues: () => written.map(({ value }) => value) }
}

scenario('offsets are committed after the flush, and name the next record', async (bench) => {
  const flushed = Promise.withResolvers<void>()
  const { writtenValues } = await start(bench, ['1', '2'], { flush: () => flushed.promise })
  await bench.settle()
  assert.deepEqual(writtenValues(), [1, 2])
  assert.equal(await committed(bench), undefined)

  flushed.resolve()
  await untilCommitted(bench, 2)
})

scenario('a failed flush commits nothing, and after a temporary error the records come again', async (bench) => {
  const { task } = await start(bench, ['1', '2'], { flush: failOnce(new Error('lost')) })
  assert.equal((await task.ended)?.message, 'lost')
  assert.equal(await committed(bench), undefined, 'although the next flush would succeed')

  const { writtenValues } = await start(bench, [], { flush: failOnce(new RetriableError('away')) })
  await untilCommitted(bench, 2)
  assert.deepEqual(writtenValues(), [1, 2, 1, 2])
})

scenario('records that a sink holds are not committed, even when it drops them at its close', async (bench) => {
  let held: number | undefined = 1
  const close = (): void => {
    held = undefined
  }
  const { task } = await start(bench, ['1', '2', '3'], { heldFrom: () => held, close })
  await untilCommitted(bench, 1)
  await task.stop()
  assert.equal(await committed(bench), 1)
})

for (const rewinds of [false, true]) {
  scenario(
    `no offset of a topic is ${rewinds ? 'sought' : 'committed'} in the topic that has replaced it`,
    async (bench, cluster) => {
      const heldFrom = (): number | undefined => (written.length <= 2 ? 1 : undefined)
      const { task, contexts, written, writtenValues } = await start(bench, ['1', '2'], { heldFrom })
      await untilCommitted(bench, 1)
      task.pause(true)
      await cluster.sleep(600)

      await cluster.admin.deleteTopics(['in'])
      await cluster.createTopics({ in: 1 })
      if (rewinds) contexts[0].rewind?.()
      task.pause(false)
      await bench.settle()
      assert.equal(await committed(bench), undefined)

      await send(bench, '3', '4')
      await bench.settle()
      assert.deepEqual(writtenValues(), [1, 2, 3, 4])
    }
  )
}

scenario('records that arrive while a sink is away wait for it, without a limit by default', async (bench, cluster) => {
  const values: unknown[] = []
  const write: Sink['write'] = (records) => {
    if (cluster.sim.nowMs < 100_000) throw new RetriableError('away')
    values.push(...records.map(({ value }) => value))
  }
  await start(bench, ['1'], { write })
  await bench.settle()
  await send(bench, '2')

  await cluster.sleep(100_000)
  await untilCommitted(bench, 2)
  assert.deepEqual(values, [1, 2])
})

scenario(
  'errors.retry.timeout ends the retries of a write or a flush, and no record is skipped',
  async (bench, cluster) => {
    await send(bench, '1')
    for (const call of ['write', 'flush']) {
      const startMs = cluster.sim.nowMs
      const sink = { [call]: fail(new RetriableError('away')) }
      const { task } = await start(bench, [], sink, { ...DEAD, 'errors.retry.timeout': '5000' })

      assert.match(String(await task.ended), /errors.retry.timeout \(5000 ms\) is over: away/)
      const elapsedMs = cluster.sim.nowMs - startMs
      assert.ok(elapsedMs >= 5000 && elapsedMs < 10_000, `${call} was tried for ${elapsedMs} ms`)
    }
    assert.equal(await committed(bench), undefined)
    assert.deepEqual(await cluster.values('dead'), [])
  }
)

scenario(
  "dead letters have their times and Java's class names, and are written before their offsets are committed",
  async (bench, cluster) => {
    const held = cluster.before('Produce', async () => {
      await bench.settle()
      assert.equal(await committed(bench), undefined)
    })
    const settings = { ...DEAD, 'errors.deadletterqueue.context.headers.enable': 'true' }
    const { writtenValues } = await start(bench, ['x', 'y', '3'], {}, settings)
    await held
    await untilCommitted(bench, 3)

    const letters = await cluster.read('dead')
    assert.deepEqual(writtenValues(), [3])
    assert.deepEqual(
      letters.map(({ rawValue, timestamp }) => `${rawValue} ${timestamp}`),
      [`x ${TIMESTAMP}`, `y ${TIMESTAMP}`]
    )
    const header = (name: string) =>
      String(letters[1].headers.find(({ key }) => key === `__connect.errors.${name}`)?.value)
    assert.equal(header('offset'), '1')
    assert.equal(header('stage'), 'VALUE_CONVERTER')
    assert.equal(header('class.name'), 'org.apache.kafka.connect.json.JsonConverter')
    assert.equal(header('exception.class.name'), 'org.apache.kafka.connect.errors.DataException')
  }
)

scenario('a lost dead letter stops the task, and its record is not committed', async (bench) => {
  await bench.createRefusingTopic('dead')
  const { task } = await start(bench, ['x'], {}, DEAD)
  assert.match(String(await task.ended), /dead letter of in-0@0 was not written to dead/)
  assert.equal(await committed(bench), undefined)
})

scenario(
  'without tolerance a bad record stops the task, after its dead letter as in Apache Kafka',
  async (bench, cluster) => {
    const { task, written } = await start(bench, ['x', '2'], {}, { ...DEAD, 'errors.tolerance': 'none' })
    assert.match(String(await task.ended), /Tolerance exceeded/)
    assert.deepEqual(await cluster.values('dead'), ['x'])
    assert.deepEqual(written, [])
    assert.equal(await committed(bench), undefined)
  }
)

scenario('a record is not skipped when the service of its converter is away or refuses', async (bench, cluster) => {
  await send(bench, '1')
  for (const error of [new RetriableError('away'), new ServiceError('refused')]) {
    const converter = { fromConnect: () => null, toConnect: () => Promise.reject(error) }
    bench.host.plugins.add({ type: 'converter', name: error.message, version: '1', create: () => converter })
    const settings = { ...DEAD, 'value.converter': error.message, 'errors.retry.timeout': '1000' }
    const { task } = await start(bench, [], {}, settings)
    assert.match(String(await task.ended), new RegExp(error.message))
  }
  assert.deepEqual(await cluster.values('dead'), [])
  assert.equal(await committed(bench), undefined)
})

scenario(
  'a negated predicate selects the other records, and a routed record keeps its original topic',
  async (bench) => {
    const route = { type: 'RegexRouter', regex: '(.+)', replacement: '$1-copy', predicate: 'empty', negate: 'true' }
    const settings = {
      ...Object.fromEntries(Object.entries(route).map(([name, value]) => [`transforms.route.${name}`, value])),
      transforms: 'route',
      predicates: 'empty',
      'predicates.empty.type': 'RecordIsTombstone'
    }
    const { written } = await start(bench, ['1', 'null'], {}, settings)
    await untilCommitted(bench, 2)
    assert.deepEqual(
      written.map(({ topic, originalTopic }) => `${topic} ${originalTopic}`),
      ['in-copy in', 'in undefined']
    )
  }
)

scenario(
  'a task that fails flushes its sink before it closes it, and commits the earlier records',
  async (bench, cluster) => {
    const calls: string[] = []
    const note = (call: string) => () => void calls.push(call)
    const { task, written } = await start(bench, ['1'], { flush: note('flush'), close: note('close') })
    await cluster.until(() => written.length === 1)
    await send(bench, 'x')

    assert.match(String(await task.ended), /Tolerance exceeded/)
    assert.deepEqual(calls, ['flush', 'close'])
    assert.equal(await committed(bench), 1)
  }
)

scenario(
  'a rejected copy of a record gets its dead letter, and an unknown record is refused',
  async (bench, cluster) => {
    const { written, contexts } = await start(bench, ['1', '2'], {}, DEAD)
    await cluster.until(() => written.length === 2)

    await contexts[0].reject({ ...written[1] }, new Error('bad'))
    await assert.rejects(contexts[0].reject({ ...written[1], offset: 9 }, new Error('bad')), /no dead letter/)
    await untilCommitted(bench, 2)
    assert.deepEqual(await cluster.values('dead'), ['2'])
  }
)

scenario('a refused commit is repeated by the next flush, without further records', async (bench, cluster) => {
  cluster.inject('OffsetCommit', { error: 'GROUP_AUTHORIZATION_FAILED', times: 1 })
  const { writtenValues } = await start(bench, ['1', '2'])
  await untilCommitted(bench, 2)
  assert.match(bench.machine.warnings.join(), /not committed/)
  assert.deepEqual(writtenValues(), [1, 2])
})

scenario('a write that fails permanently is not committed, and a failing close does not hide it', async (bench) => {
  const { task } = await start(bench, ['1'], { write: fail(new Error('write')), close: fail(new Error('close')) })
  assert.equal((await task.ended)?.message, 'write')
  assert.equal(await committed(bench), undefined)
  assert.equal(await bench.machine.openConnections(), 0)
})

scenario('a failure of a tick, of the close or of the consumer is the failure of the task', async (bench, cluster) => {
  for (const call of ['tick', 'close']) {
    const { task } = await start(bench, [], { [call]: fail(new Error(call)) })
    await cluster.sleep(1000)
    await task.stop()
    assert.equal((await task.ended)?.message, call)
  }

  cluster.inject('OffsetFetch', { error: 'GROUP_AUTHORIZATION_FAILED' })
  const { task } = await start(bench, [])
  assert.match(String(await task.ended), /GROUP_AUTHORIZATION_FAILED/)
})

scenario('a revoked partition is released although its flush fails', async (bench, cluster) => {
  const released: unknown[] = []
  const sink: Partial<Sink> = {
    flush: fail(new Error('lost')),
    release: (partitions) => void released.push(...partitions)
  }
  bench.host.worker['offset.flush.interval.ms'] = '60000'
  const { task, written } = await start(bench, ['1'], sink, { 'consumer.override.group.protocol': 'classic' })
  await cluster.until(() => written.length > 0)

  const rebalance = cluster.inject('Heartbeat', { error: 'REBALANCE_IN_PROGRESS', times: 1 })
  assert.match(String(await task.ended), /lost/)
  assert.equal(rebalance.count, 1)
  assert.ok(cluster.sim.nowMs < 60_000, 'the revocation has flushed')
  assert.deepEqual(released[0], { topic: 'in', partition: 0 })
  assert.equal(await committed(bench), undefined)
})

scenario(
  'a task that hangs in its flush is cancelled: its clients are closed, and it commits nothing later',
  async (bench) => {
    const flushed = Promise.withResolvers<void>()
    const { task } = await start(bench, ['x'], { flush: () => flushed.promise }, DEAD)
    await bench.settle()
    await stopTaskGracefully(bench.host, ID, task)
    assert.equal(await bench.machine.openConnections(), 0)

    flushed.resolve()
    await task.ended
    assert.equal(await committed(bench), undefined)
  }
)

scenario('a stop during the retries of a write is not a failure, and commits nothing', async (bench) => {
  const { task } = await start(bench, ['1'], { write: fail(new RetriableError('away')) })
  await bench.settle()
  await task.stop()
  assert.equal(await task.ended, undefined)
  assert.equal(await committed(bench), undefined)
})

scenario('a paused task reads nothing, and dead letters wait for room in their producer', async (bench, cluster) => {
  const small = { 'producer.override.buffer.memory': '4096', 'producer.override.batch.size': '512' }
  const { task, written } = await start(bench, [], {}, { ...DEAD, ...small })
  task.pause(true)
  await send(bench, ...Array(40).fill('x'.repeat(400)), '1')
  await bench.settle()
  assert.deepEqual(await cluster.values('dead'), [])

  const held = cluster.before('Produce', async () => {
    await bench.settle()
    assert.deepEqual(written, [], 'the record after the letters waits too')
  })
  task.pause(false)
  await held
  await untilCommitted(bench, 41)
  assert.equal((await cluster.values('dead')).length, 40)
})

// ---- several partitions

const AWAY = new RetriableError('away')
const SHORT_SESSION = {
  'consumer.override.group.protocol': 'classic',
  'consumer.override.session.timeout.ms': '2000',
  'consumer.override.heartbeat.interval.ms': '300'
}

/** Appends records whose values are these numbers. */
async function sendTo({ cluster }: Bench, topic: string, partition: number, ...values: number[]): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.sendBatch(
    topic,
    values.map((value) => ({ partition, key: 'k', value: String(value), headers: { h: 'v' } }))
  )
}

async function allCommitted({ cluster }: Bench): Promise<Record<string, number | undefined>> {
  const [{ offsets }] = (await cluster.admin.listConsumerGroupOffsets(['connect-c'])).values()
  return Object.fromEntries([...offsets].map(([name, each]) => [name, each?.offset]))
}

/** The task loses its partitions, and `meanwhile` acts as their other owner. It needs `SHORT_SESSION`. */
async function loseGroup({ cluster }: Bench, meanwhile: () => Promise<unknown>): Promise<void> {
  using _ = cluster.cutOff('worker')
  await cluster.sleep(4000)
  await meanwhile()
}

const commitElsewhere = ({ cluster }: Bench, offset: number) =>
  cluster.admin.alterConsumerGroupOffsets('connect-c', [{ topic: 'in', partition: 0, offset }])

scenario('a task that cannot create its dead letter queue or open its sink fails cleanly', async (bench, cluster) => {
  cluster.inject('CreateTopics', { error: 'POLICY_VIOLATION' })
  const { task, contexts } = await start(bench, ['1'], {}, DEAD)
  assert.match(String(await task.ended), /POLICY_VIOLATION/)
  assert.equal(contexts.length, 0, 'the sink is not opened')

  const open = (context: SinkContext): never => {
    contexts.push(context)
    throw new Error('no access')
  }
  const unopened = new SinkTask(bench.host, ID, { type: 'sink', name: 'sink', version: '1', open }, { topics: 'in' })
  assert.equal((await unopened.ended)?.message, 'no access')
  assert.ok(contexts[0].signal.aborted, 'what the sink has begun is told to end')
  assert.equal(await bench.machine.openConnections(), 0)
})

scenario('each partition is committed, and a flush is final before a revocation and a stop', async (bench, cluster) => {
  await cluster.createTopics({ two: 2 })
  await sendTo(bench, 'two', 0, 1, 2)
  await sendTo(bench, 'two', 1, 3, 4, 5)
  bench.host.worker['offset.flush.interval.ms'] = '10000'
  const finalFlushes: unknown[] = []
  const flush: Sink['flush'] = (options) => void finalFlushes.push(options?.isFinal)
  const settings = {
    ...SHORT_SESSION,
    topics: 'in,two',
    'consumer.override.enable.auto.commit': 'true',
    'consumer.override.auto.commit.interval.ms': '100'
  }
  const { task, written, contexts } = await start(bench, ['6'], { flush }, settings)
  await bench.settle()
  assert.deepEqual(await allCommitted(bench), {}, 'the consumer never commits by itself')
  assert.equal(await contexts[0].endOffset?.({ topic: 'two', partition: 1 }), 3)

  await untilCommitted(bench, 1)
  assert.deepEqual(await allCommitted(bench), { 'in-0': 1, 'two-0': 2, 'two-1': 3 })

  await send(bench, '7')
  await cluster.until(() => written.length === 7)
  cluster.inject('Heartbeat', { error: 'REBALANCE_IN_PROGRESS', times: 1 })
  await untilCommitted(bench, 2)

  await send(bench, '8')
  await cluster.until(() => written.length === 8)
  await task.stop()
  assert.equal(await committed(bench), 3)
  assert.deepEqual(finalFlushes, [false, true, true])
  await assert.rejects(async () => contexts[0].endOffset?.({ topic: 'in', partition: 0 }), 'no wait after the stop')
})

scenario('held records are committed when the sink lets go of them, but not after a failed write', async (bench) => {
  let held: number | undefined = 1
  const write: Sink['write'] = ([{ value }]) => {
    held = value === 1 ? held : undefined
    if (value === 4) throw new Error('write')
  }
  const { task } = await start(bench, ['1', '2'], { heldFrom: () => held, write })
  await untilCommitted(bench, 1)
  held = undefined
  await untilCommitted(bench, 2)

  // The failed write may have passed the end of the earlier one, so that end is no safe start.
  await send(bench, '3')
  await bench.cluster.sleep(50)
  await send(bench, '4')
  assert.equal((await task.ended)?.message, 'write')
  assert.equal(await committed(bench), 2)
})

scenario('the records before a failed write are committed', async (bench) => {
  bench.host.worker['offset.flush.interval.ms'] = '60000'
  const { task } = await start(bench, ['1'], { write: ([{ value }]) => assert.equal(value, 1) })
  await bench.settle()
  await send(bench, '2')

  assert.ok(await task.ended)
  assert.equal(await committed(bench), 1)
})

scenario(
  'a failed flush repeats all since the last commit, and each outage has its own time limit',
  async (bench, cluster) => {
    const failures = [AWAY]
    const flush = (): void => {
      if (failures.length > 0) throw failures.pop()
    }
    const { writtenValues } = await start(bench, ['1'], { flush }, { 'errors.retry.timeout': '1500' })
    await untilCommitted(bench, 1)
    await bench.settle()

    const refused = cluster.inject('OffsetCommit', { error: 'GROUP_AUTHORIZATION_FAILED', times: 1 })
    await send(bench, '2')
    await cluster.until(() => refused.count === 1)
    failures.push(AWAY)
    await send(bench, '3')
    await untilCommitted(bench, 3)
    assert.deepEqual(writtenValues(), [1, 1, 2, 3, 2, 3])
  }
)

scenario('a sink that specifies its own delay outlasts errors.retry.timeout', async (bench) => {
  for (const [index, call] of ['write', 'flush'].entries()) {
    let failureCount = 0
    const busy = (): void => {
      if (failureCount++ < 3) throw new RetriableError('busy', { retryAfterMs: 1000 })
    }
    const { task } = await start(bench, ['1'], { [call]: busy }, { 'errors.retry.timeout': '500' })
    await bench.settle()
    assert.equal((await committed(bench)) ?? 0, index, `nothing is committed while ${call} fails`)

    await untilCommitted(bench, index + 1)
    await task.stop()
  }
})

scenario('a partition that is assigned while the task retries or is paused waits its turn', async (bench, cluster) => {
  const values: unknown[] = []
  let isAway = true
  const write: Sink['write'] = (records) => {
    if (isAway) throw AWAY
    values.push(...records.map(({ value }) => value))
  }
  const settings = { ...SHORT_SESSION, topics: 'in,late,later', 'consumer.override.metadata.max.age.ms': '500' }
  const { task } = await start(bench, ['1'], { write }, settings)
  await bench.settle()

  await cluster.createTopics({ late: 1 })
  await sendTo(bench, 'late', 0, 2)
  await bench.settle()
  isAway = false
  await cluster.until(() => values.length === 2)

  task.pause(true)
  await cluster.createTopics({ later: 1 })
  await sendTo(bench, 'later', 0, 3)
  await bench.settle()
  assert.deepEqual(values.toSorted(), [1, 2])

  task.pause(false)
  await cluster.until(() => values.includes(3))
})

scenario('a write that throws after a cancellation commits nothing, and only its own error counts', async (bench) => {
  await send(bench, '1')
  for (const error of [undefined, new Error('write')]) {
    const cancelled = Promise.withResolvers<void>()
    let isWriting = false
    const write = async (): Promise<void> => {
      isWriting = true
      await cancelled.promise
      throw error ?? contexts[0].signal.reason
    }
    const { task, contexts } = await start(bench, [], { write }, SHORT_SESSION)
    await bench.cluster.until(() => isWriting)
    task.cancel()
    cancelled.resolve()
    assert.equal(await task.ended, error)
  }
  assert.equal(await committed(bench), undefined)
})

scenario(
  'a dead letter has the bytes of its record and no secret, and a lost one is reported',
  async (bench, cluster) => {
    Object.assign(bench.host, { conceal: (text: string) => text.replace('hunter2', '*') })
    bench.host.worker['offset.flush.interval.ms'] = '60000'
    await sendTo(bench, 'out', 0, 2)
    const settings = { ...DEAD, topics: 'in,out', 'errors.deadletterqueue.context.headers.enable': 'true' }
    const { task, written, contexts } = await start(bench, ['1'], {}, settings)
    await cluster.until(() => written.length === 2)
    const rejected = written.find(({ topic }) => topic === 'out') ?? assert.fail()

    await contexts[0].reject({ ...rejected }, new Error('as hunter2'))
    await contexts[0].flushRejected?.()
    const [{ rawKey, rawValue, headers }] = await cluster.read('dead')
    assert.equal(`${rawKey} ${rawValue} ${headers[0].key}=${headers[0].value}`, 'k 2 h=v')
    assert.doesNotMatch(headers.map(({ value }) => value).join(), /hunter2/)

    cluster.inject('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    await contexts[0].reject(rejected, new Error('bad'))
    await assert.rejects(async () => contexts[0].flushRejected?.(), /was not written/)
    assert.match(String(await task.ended), /was not written/)
    assert.deepEqual(await allCommitted(bench), {})
  }
)

scenario('without a dead letter queue a rejected record is only logged, when that is enabled', async (bench) => {
  for (const isLogged of [false, true]) {
    const settings = { 'errors.tolerance': 'all', 'errors.log.enable': String(isLogged) }
    const { task, written, contexts } = await start(bench, ['1'], {}, settings)
    await bench.cluster.until(() => written.length > 0)
    await contexts[0].reject(written[0], new Error('bad'))
    await task.stop()

    assert.equal(await task.ended, undefined)
    assert.equal(bench.machine.errors.length, Number(isLogged))
  }
})

scenario('a rewind does not go back before the offset of another owner', async (bench, cluster) => {
  bench.host.worker['offset.flush.interval.ms'] = '600000'
  const { contexts, written, writtenValues } = await start(bench, ['1'], {}, SHORT_SESSION)
  await cluster.until(() => written.length === 1)

  await loseGroup(bench, () => send(bench, '2', '3').then(() => commitElsewhere(bench, 2)))
  await cluster.until(() => written.length === 2)
  contexts[0].rewind?.()
  await bench.settle()
  assert.deepEqual(writtenValues(), [1, 3, 3])
})

scenario(
  'a partition that was lost after a rewind continues at the offset of its other owner, even in a new topic',
  async (bench, cluster) => {
    bench.host.worker['offset.flush.interval.ms'] = '600000'
    const { task, contexts, written, writtenValues } = await start(bench, ['1'], {}, SHORT_SESSION)
    await cluster.until(() => written.length === 1)
    task.pause(true)
    await cluster.sleep(600)
    contexts[0].rewind?.()

    await loseGroup(bench, async () => {
      await cluster.admin.deleteTopics(['in'])
      await cluster.createTopics({ in: 1 })
      await send(bench, '2', '3', '4')
      await commitElsewhere(bench, 2)
    })
    await bench.settle()
    task.pause(false)
    await cluster.until(() => written.length > 1)
    assert.deepEqual(writtenValues(), [1, 4])
  }
)

scenario('a topic that is replaced during a rewind is read from its start, and no other is', async (bench, cluster) => {
  await sendTo(bench, 'out', 0, 11)
  const { task, contexts, written, writtenValues } = await start(
    bench,
    ['1'],
    {},
    { ...SHORT_SESSION, topics: 'in,out' }
  )
  await untilCommitted(bench, 1)
  written.length = 0

  // A classic group keeps the partition. The consumer reaches the new topic before the seek.
  await cluster.admin.deleteTopics(['in'])
  await cluster.createTopics({ in: 1 })
  await bench.settle()
  task.pause(true)
  await bench.settle()

  await send(bench, '2', '3')
  await sendTo(bench, 'out', 0, 12)
  contexts[0].rewind?.()
  task.pause(false)
  await bench.settle()
  assert.deepEqual(writtenValues().toSorted(), [12, 2, 3])
})

scenario('an upsert sink whose records had to wait reads a replaced topic from its start', async (bench, cluster) => {
  await send(bench, '1', '2')
  await cluster.admin.alterConsumerGroupOffsets('connect-c', [{ topic: 'in', partition: 0, offset: 1 }])

  // The task has polled the record 2, and waits in vain for the settings of its topic.
  const outage = cluster.inject('DescribeConfigs', { close: 'before' })
  const values: unknown[] = []
  const open = (): Sink => ({ write: (records) => void values.push(...records.map(({ value }) => value)) })
  const keyedCopy = () => ({ appliesTombstones: true })
  new SinkTask(bench.host, ID, { type: 'sink', name: 'sink', version: '1', open, keyedCopy }, { topics: 'in' })
  await cluster.until(() => outage.count > 0)

  await cluster.admin.deleteTopics(['in'])
  await cluster.createTopics({ in: 1 })
  await send(bench, '3', '4', '5')
  await cluster.until(() => bench.machine.warnings.some((line) => line.includes('delivery is delayed')), 120_000)
  outage.remove()

  await cluster.until(() => values.includes(5))
  assert.deepEqual(values, [3, 4, 5])
})

scenario(
  'a routed record is written once after its partition was lost, and committed under its own topic',
  async (bench) => {
    const route = { type: 'RegexRouter', regex: '.+', replacement: 'x' }
    const settings = {
      ...Object.fromEntries(Object.entries(route).map(([name, value]) => [`transforms.route.${name}`, value])),
      transforms: 'route'
    }
    const accepted: SinkRecord[] = []
    let isAway = true
    const write: Sink['write'] = (records) => {
      if (isAway) throw AWAY
      accepted.push(...records)
    }
    const release = (): void => {
      isAway = false
    }
    await sendTo(bench, 'in', 0, 1)
    await start(bench, [], { write, release }, settings)
    await bench.settle()

    bench.cluster.inject('ConsumerGroupHeartbeat', { error: 'UNKNOWN_MEMBER_ID', times: 1 })
    await untilCommitted(bench, 1)
    await bench.settle()
    assertFields(accepted, [{ topic: 'x', originalTopic: 'in', headers: [{ name: 'h' }] }])
    assert.deepEqual(await allCommitted(bench), { 'in-0': 1 })
  }
)

scenario('a sink receives the headers that a transform has added', async (bench) => {
  const settings = {
    transforms: 'add',
    'transforms.add.type': 'org.apache.kafka.connect.transforms.InsertHeader',
    'transforms.add.header': 'origin',
    'transforms.add.value.literal': 'west'
  }
  const { written } = await start(bench, ['1'], {}, settings)
  await untilCommitted(bench, 1)

  assert.deepEqual(
    written[0].headers.map(({ name, value }) => [name, value]),
    [['origin', 'west']]
  )
})

scenario('a sink is given the current partition count of a topic that has just grown', async (bench, cluster) => {
  const { contexts } = await start(bench, ['1'])
  await untilCommitted(bench, 1)
  assert.equal(await contexts[0].countPartitions?.('in'), 1)

  await cluster.admin.createPartitions({ in: { totalCount: 3 } })
  await cluster.sleep(200)
  assert.equal(await contexts[0].countPartitions?.('in'), 3)
  assert.equal(await contexts[0].countPartitions?.('missing'), 0)
})

scenario('a partial revocation commits both the partitions that move and those that stay', async (bench, cluster) => {
  await cluster.admin.createTopics([{ name: 'wide', numPartitions: 2 }])
  await using producer = cluster.kafka.producer()
  const sendToBoth = (value: string) =>
    producer.sendBatch(
      'wide',
      [0, 1].map((partition) => ({ partition, value }))
    )
  const settings = {
    topics: 'wide',
    'consumer.override.group.protocol': 'classic',
    'consumer.override.partition.assignment.strategy': 'org.apache.kafka.clients.consumer.CooperativeStickyAssignor'
  }
  bench.host.worker['offset.flush.interval.ms'] = '600000'
  await sendToBoth('1')
  const first = await start(bench, [], {}, settings)
  await cluster.until(() => first.written.length === 2)
  const second = await start(bench, [], {}, settings)
  await cluster.sleep(15_000)
  await sendToBoth('2')
  await bench.settle()
  await Promise.all([first.task.stop(), second.task.stop()])

  const [{ offsets }] = (await cluster.admin.listConsumerGroupOffsets(['connect-c'])).values()
  assert.deepEqual([first.writtenValues(), second.writtenValues()], [[1, 1, 2], [2]])
  assert.deepEqual([offsets.get('wide-0')?.offset, offsets.get('wide-1')?.offset], [2, 2])
})

scenario('an idle sink renews its committed offsets', async (bench, cluster) => {
  await start(bench, ['1'])
  await untilCommitted(bench, 1)
  const commits = cluster.inject('OffsetCommit', {})
  await bench.settle()
  assert.equal(commits.count, 0)

  cluster.sim.jumpWallClocks(2 * 3_600_000)
  await bench.settle()
  assert.deepEqual([commits.count, await committed(bench)], [1, 1])
})

scenario('a sink yields between the conversions of one poll', async (bench) => {
  const { timers } = bench.host.world
  let cpuMs = 0
  Object.assign(bench.host.world, { turnBudget: new SlicedTurnBudget({ monotonicMs: () => cpuMs }, timers) })
  const converted = Promise.withResolvers<number>()
  const toConnect = () => {
    if (cpuMs++ === 0) timers.defer(() => timers.defer(() => converted.resolve(cpuMs)))
    return { schema: null, value: 1 }
  }
  const converter = { toConnect, fromConnect: () => null }
  bench.host.plugins.add({ type: 'converter', name: 'busy', version: '1', create: () => converter })

  const { written } = await start(bench, Array(100).fill('1'), {}, { 'value.converter': 'busy' })
  await untilCommitted(bench, 100)
  assert.equal(written.length, 100)
  assert.ok((await converted.promise) <= 15)
})

scenario('a sink skips aborted records, and reports a transaction that keeps it waiting', async (bench, cluster) => {
  await using producer = cluster.kafka.producer({ 'transactional.id': 'slow', 'transaction.timeout.ms': 900_000 })
  await producer.initTransactions()
  const { writtenValues } = await start(bench, ['1'])
  const aborted = producer.transaction(
    async (transaction) => {
      await transaction.send('in', { value: '2' })
      await send(bench, '3')
      await cluster.sleep(320_000)
      throw new Error('abort')
    },
    { timeoutMs: 900_000 }
  )
  await assert.rejects(aborted, /abort/)
  await bench.settle()

  assert.deepEqual(writtenValues(), [1, 3])
  assert.equal(bench.machine.warnings.length, 1)
  assert.match(bench.machine.warnings[0], /in-0 has waited at offset 1 .* transaction is still open/)
})

scenario('a sink warns of records that were deleted before it read them', async (bench, cluster) => {
  const first = await start(bench, ['1'])
  await untilCommitted(bench, 1)
  await first.task.stop()
  await send(bench, '2', '3', '4')
  await cluster.admin.deleteRecords([{ topic: 'in', partition: 0, beforeOffset: 3 }])

  const { writtenValues } = await start(bench, [])
  await untilCommitted(bench, 4)
  assert.deepEqual(writtenValues(), [4])
  assert.equal(bench.machine.warnings.length, 1)
  assert.match(bench.machine.warnings[0], /Offsets 1 to 2 of in-0 were deleted/)
})
