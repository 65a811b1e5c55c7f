// Features around the reading of a consumer: interceptors, pipelines, handlers that hang, signals; in virtual time.
import assert from 'node:assert/strict'
import { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { test } from 'node:test'
import { ApiKey } from '@odradek/protocol'
import { createSimulation } from '@odradek/world/sim'
import { ConsumerRecords } from '../../src/consumer/consumer-records.ts'
import { PartitionState } from '../../src/consumer/fetch/partition-state.ts'
import type { ConsumerInterceptor } from '../../src/consumer/interceptors.ts'
import { PollWait } from '../../src/consumer/poll-wait.ts'
import type { ConsumerRecord } from '../../src/consumer/record.ts'
import { Kafka } from '../../src/kafka.ts'
import type { Producer } from '../../src/producer/producer.ts'
import { FakeCluster, type FakeHandler, settled } from '../support/fake-cluster.ts'
import { answerGroup, reading, topicPartition } from '../support/reading.ts'

test('interceptors see returned and committed records, may drop records, and may fail', async () => {
  const seen: string[] = []
  const interceptors: ConsumerInterceptor[] = [
    {
      onConsume(records) {
        seen.push(`consume ${records.length}`)
        return records.filter(({ offset }) => offset % 2 === 0)
      },
      onCommit: (offsets) => void seen.push(`commit ${offsets[0].offset}`),
      close: () => void seen.push('close')
    },
    {
      onConsume() {
        throw new Error('this changes nothing')
      }
    }
  ]
  const { fake, consumer } = await reading(10, { interceptorClasses: interceptors, enableAutoCommit: false })
  const records = await fake.sim.complete(consumer.poll())
  assert.deepEqual(
    records.records(topicPartition).map(({ offset }) => offset),
    [0, 2, 4, 6, 8]
  )
  await fake.sim.complete(consumer.commitSync())
  await fake.sim.complete(consumer.close())
  assert.deepEqual(seen, ['consume 10', 'commit 10', 'close'])
  await assert.rejects(reading(0, { interceptorClasses: [{}] }), { code: 'INVALID_CONFIG' })
})

test('an interceptor that returns other records is refused, and nothing is committed for it', async () => {
  const copying: ConsumerInterceptor = { onConsume: (records) => records.map((record) => Object.create(record)) }
  const { fake, consumer } = await reading(5, { interceptorClasses: [copying] })

  await assert.rejects(fake.sim.complete(consumer.poll()), /onConsume has to return some of the records/)
  assert.equal(await fake.sim.complete(consumer.position(topicPartition)), 0)
  assert.throws(() => consumer.stream(Object({ ack: 'manual' })), /stream\(undefined, options\)/)
})

test('an interceptor that returns a promise or an iterator loses no record', async () => {
  const lazy = { onConsume: (records: unknown[]) => records.values() }
  const { fake, consumer } = await reading(5, { interceptorClasses: [{ onConsume: async () => {} }, lazy] })
  assert.equal((await fake.sim.complete(consumer.poll())).count, 5)
})

test('a stream is a source for Node and web pipelines, which finish records with ack', async () => {
  for (const kind of ['node', 'web'] as const) {
    const { fake, consumer, committed } = await reading(10)
    assert.throws(() => consumer.stream().toReadable(), { code: 'INVALID_CONFIG' })
    const stop = new AbortController()
    const stream = consumer.stream(undefined, { ack: 'manual', signal: stop.signal })
    const values: string[] = []
    const finish = (record: ConsumerRecord): void => {
      values.push(String(record.value))
      if (values.length > 7) return
      record.ack()
      if (values.length === 7) stop.abort()
    }
    const sink = new Writable({
      objectMode: true,
      write(record, _, done) {
        finish(record)
        done()
      }
    })
    const piped =
      kind === 'node'
        ? pipeline(stream.toReadable(), sink)
        : stream.toReadableStream().pipeTo(new WritableStream({ write: finish }))
    await fake.sim.complete(piped)
    assert.deepEqual(values.slice(0, 7), ['0', '1', '2', '3', '4', '5', '6'])
    await fake.sim.complete(consumer.close())
    assert.equal(committed.at(-1), 7)
  }
})

test('a handler that hangs delays the end of a run and close only for a limited time, and its record stays uncommitted', async () => {
  const { fake, consumer, committed } = await reading(5)
  const stop = new AbortController()
  const run = consumer.run(undefined, ({ offset }) => (offset === 2 ? new Promise(() => stop.abort()) : undefined), {
    signal: stop.signal,
    endTimeoutMs: 1000
  })
  const { code } = await fake.sim.complete(settled(run))
  assert.equal(code, 'REQUEST_TIMED_OUT')
  await fake.sim.complete(consumer.close())
  assert.equal(committed.at(-1), 2)
})

test('close waits for the handlers of a group only for its timeout', async () => {
  const { fake, consumer, committed } = await reading(5)
  await fake.sim.complete(consumer.unsubscribe())
  answerGroup(fake, {})
  let hasHung = false
  const run = settled(
    consumer.run('a', ({ offset }) => {
      hasHung ||= offset === 3
      return offset === 3 ? new Promise(() => {}) : undefined
    })
  )
  while (!hasHung) await fake.sim.advance(100)
  const before = fake.sim.nowMs
  await fake.sim.complete(consumer.close({ timeoutMs: 1000 }))
  assert.ok(fake.sim.nowMs - before < 1500)
  assert.deepEqual(await fake.sim.complete(run), { value: undefined }, 'close has told of the handler')
  assert.equal(committed.at(-1), 3)
})

test('a signal ends unsubscribe and close while the group does not answer', async () => {
  for (const method of ['unsubscribe', 'close'] as const) {
    const { fake, consumer } = await reading(5)
    await fake.sim.complete(consumer.unsubscribe())
    answerGroup(fake, 'silence')
    consumer.subscribe('a')
    assert.equal((await fake.sim.complete(consumer.poll({ timeoutMs: 5000 }))).count, 5)
    const before = fake.sim.nowMs
    const stop = new AbortController()
    const ended = settled(consumer[method]({ signal: stop.signal }))
    await fake.sim.advance(100)
    stop.abort(new Error('enough'))
    const outcome = await fake.sim.complete(ended)
    assert.equal(outcome.message, method === 'close' ? undefined : 'enough')
    assert.ok(fake.sim.nowMs - before < 5000)
    assert.deepEqual(consumer.subscription(), method === 'close' ? ['a'] : [])
    await fake.sim.complete(consumer.close())
  }
})

test('a loop over a stream has ended when it throws: the consumer has left its group and may subscribe again', async () => {
  const { fake, consumer } = await reading(3)
  const { sim } = fake
  answerGroup(fake, {})
  const fetch = fake.handlers.get(ApiKey.FETCH) as FakeHandler
  fake.handlers.set(ApiKey.FETCH, (request, broker) => {
    const response = fetch(request, broker)
    return response === 'silence' ? { responses: [] } : response
  })
  fake.delayMs = ({ apiKey }) => (apiKey === ApiKey.FETCH ? 100 : 0)
  await sim.complete(consumer.unsubscribe())
  const loop = async (): Promise<void> => {
    for await (const { offset } of consumer.stream('a')) if (offset === 1) consumer.wakeup()
  }
  assert.equal((await sim.complete(settled(loop()))).code, 'WAKEUP')
  assert.deepEqual([consumer.subscription(), consumer.assignment()], [[], []])
  const seen: number[] = []
  const again = async (): Promise<void> => {
    for await (const { offset } of consumer.stream('a')) if (seen.push(offset) === 3) break
  }
  await sim.complete(again())
  assert.deepEqual(seen, [0, 1, 2])
  await sim.complete(consumer.close())
})

test('close ends within its timeout although a listener hangs', async () => {
  const { fake, consumer } = await reading(3)
  const { sim } = fake
  answerGroup(fake, {})
  await sim.complete(consumer.unsubscribe())
  consumer.subscribe('a', { onRevoked: () => new Promise<void>(() => {}) })
  while ((await sim.complete(consumer.poll())).isEmpty);
  const startMs = sim.nowMs
  await sim.complete(consumer.close({ timeoutMs: 2_000 }))
  assert.ok(sim.nowMs - startMs < 6_000, `${sim.nowMs - startMs} ms`)
  assert.equal(await fake.openSockets(), 0)
})

test('a waiting poll is woken although position() was called meanwhile', async () => {
  const wait = new PollWait(createSimulation({ seed: 1 }).node('client').world)
  const woken: string[] = []
  const both = [
    wait.changed(60_000).then(() => woken.push('poll')),
    wait.changed(60_000).then(() => woken.push('position'))
  ]
  wait.wake()
  await Promise.all(both)
  assert.deepEqual(woken, ['poll', 'position'])
})

test('the transactional producer of a consumer is closed with the consumer', async () => {
  const fake = await FakeCluster.start([1])
  const kafka = new Kafka({ brokers: 'b1:9092', world: fake.client.world })
  const consumer = kafka.consumer({ groupId: 'g', enableAutoCommit: false })
  const batch = new ConsumerRecords(
    [{ offset: 0 } as ConsumerRecord],
    [{ state: new PartitionState('a', 0), from: 0, to: 1 }]
  )
  consumer.poll = async () => batch
  const made: Producer[] = []
  const { producer } = kafka
  kafka.producer = (options) => {
    const one = producer.call(kafka, options)
    one.transaction = async () => undefined as never
    made.push(one)
    return one
  }
  assert.equal(await kafka.transaction(consumer, async () => {}), 1)
  assert.equal(await kafka.transaction(consumer, async () => {}), 1)
  assert.equal(made.length, 1)
  await fake.sim.complete(consumer.close())
  assert.throws(() => made[0].beginTransaction(), { code: 'CLIENT_CLOSED' })
  await fake.sim.complete(kafka.close())
})
