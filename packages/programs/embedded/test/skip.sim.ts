// The controls of simulateKafka for long scenarios: skip, spawn and maxVirtualMs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Kafka } from '@odradek/queue'
import { type SimulatedKafka, type SimulateKafkaOptions, simulateKafka } from '../src/simulate-kafka.ts'

const HOUR = 3_600_000
const DAY = 24 * HOUR
const config = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}
const simulate = (options: SimulateKafkaOptions, scenario: (cluster: SimulatedKafka) => Promise<void>) =>
  simulateKafka({ config, topics: ['a'], ...options }, scenario)

async function firstOffset(client: Kafka): Promise<number | undefined> {
  const offsets = await client.admin().listOffsets([{ topic: 'a', partition: 0, spec: 'earliest' }])
  return offsets.get('a-0')?.offset
}

async function readFirst(client: Kafka, groupId: string) {
  const consumer = client.consumer({ groupId, autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
  for await (const record of consumer.stream('a')) return record
  return assert.fail('the stream has ended')
}

for (const brokers of [1, 3]) {
  test(`clocks, timestamps and retention agree after a skip, with ${brokers} broker(s)`, () =>
    simulate({ brokers }, async ({ kafka, skip, now }) => {
      const client = kafka()
      const producer = client.producer()
      await producer.send('a', { value: 'old' })
      const startMs = now()
      await skip(6 * DAY)
      assert.equal(now() - startMs, 6 * DAY)
      assert.equal(await firstOffset(client), 0)
      await skip(2 * DAY)
      assert.equal(await firstOffset(client), 1)

      const sentMs = now()
      await producer.send('a', { value: 'new' })
      assert.equal((await readFirst(client, 'g')).timestamp, sentMs)
    }))

  test(`a delayed job runs on time, with ${brokers} broker(s)`, () =>
    simulate({ brokers }, async ({ kafka, skip, sleep, now }) => {
      const queue = kafka().queue<string>('q')
      const runs: number[] = []
      void queue.work(() => void runs.push(now()))
      await queue.add('later', { delayMs: 20 * DAY })
      const dueMs = now() + 20 * DAY
      await skip(20 * DAY - 60_000)
      await sleep(50_000)
      assert.equal(runs.length, 0)
      await sleep(15_000)
      assert.equal(runs.length, 1)
      assert.ok(Math.abs(runs[0] - dueMs) < 2000)
    }))

  test(`a group resumes after a skip, and an open transaction is aborted, with ${brokers} broker(s)`, () =>
    simulate({ brokers }, async ({ kafka, skip, sleep }) => {
      const seen: string[] = []
      const consumer = kafka().consumer({ groupId: 'g', autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
      void consumer.run('a', ({ value }) => void seen.push(String(value)))
      const producer = kafka().producer({ transactionalId: 't' })
      await producer.transaction((transaction) => transaction.send('a', { value: 'before' }))
      await sleep(10_000)

      const open = producer.transaction(async (transaction) => {
        await transaction.send('a', { value: 'open' })
        await skip(DAY)
      })
      await assert.rejects(open)
      await kafka().producer().send('a', { value: 'after' })
      await sleep(20_000)
      assert.deepEqual(seen, ['before', 'after'])
    }))
}

test('a consumer rejoins a group that has expired during a skip', () =>
  simulate({ brokers: 1 }, async ({ kafka, skip, sleep }) => {
    const seen: string[] = []
    const producer = kafka().producer()
    const consumer = kafka().consumer({ groupId: 'g', autoOffsetReset: 'earliest' })
    consumer.run('a', ({ value }) => void seen.push(String(value))).catch((error) => seen.push(error.message))
    await sleep(3000)
    for (const value of ['first', 'second']) {
      await skip(20 * DAY)
      await producer.send('a', { value })
      await sleep(20_000)
    }
    assert.deepEqual(seen, ['first', 'second'])
  }))

test('a record in progress is repeated if its group expires before the first commit', () =>
  simulate({ brokers: 1 }, async ({ kafka, skip, sleep }) => {
    const seen: string[] = []
    await kafka()
      .admin()
      .createTopics([{ name: 'kept', numPartitions: 1, configs: { 'retention.ms': '-1' } }])
    await kafka().producer().send('kept', { value: 'slow' })
    const consumer = kafka().consumer({ groupId: 'g', autoOffsetReset: 'earliest' })
    consumer
      .run('kept', async ({ value }) => {
        if (seen.push(String(value)) === 1) await skip(DAY)
      })
      .catch((error) => seen.push(error.message))
    while (seen.length === 0) await sleep(100)
    await sleep(1000)
    await sleep(30_000)
    assert.deepEqual(seen, ['slow', 'slow'])
  }))

test('a broker that is stopped during a skip returns with the records', () =>
  simulate({}, async ({ kafka, brokers, skip, sleep }) => {
    const producer = kafka().producer()
    await producer.send('a', { value: 'expired' })
    await sleep(1000)
    brokers[0].kill()
    await skip(30 * DAY)
    await producer.send('a', { value: 'kept' })
    brokers[0].start()
    await sleep(20_000)
    brokers[1].kill()
    assert.equal(String((await readFirst(kafka(), 'g')).value), 'kept')
  }))

test('a sleep that becomes due in a skip ends once, and a later one keeps its time', () =>
  simulate({ brokers: 1 }, async ({ spawn, skip, sleep, now }) => {
    const startMs = now()
    const ends: number[] = []
    for (const waiting of [sleep(HOUR), spawn().sleep(HOUR), sleep(DAY + 5000)])
      void waiting.then(() => ends.push(now() - startMs))
    await skip(DAY)
    await sleep(6000)
    assert.deepEqual(ends, [DAY - 1000, DAY - 1000, DAY + 5000])
  }))

test('a killed process does nothing more, and its job goes to another worker', () =>
  simulate({ brokers: 1 }, async ({ kafka, spawn, sleep }) => {
    const events: string[] = []
    const worker = spawn()
    await kafka().queue('q').add('job')
    void worker.kafka.queue('q').work(async () => {
      events.push('started')
      worker.kill()
      await worker.sleep(1)
      events.push('survived')
    })
    while (events.length === 0) await sleep(100)
    worker.kill()
    void worker.kafka.producer().send('a', { value: 'dead' })
    void kafka()
      .queue('q')
      .work(() => void events.push('finished'))
    await sleep(60_000)
    assert.deepEqual(events, ['started', 'finished'])
    assert.equal((await kafka().producer().send('a', { value: 'alive' })).offset, 0)
  }))

test('maxVirtualMs limits the time that is not skipped', async () => {
  const wait = (ms: number, maxVirtualMs?: number) =>
    simulate({ brokers: 1, maxVirtualMs }, async ({ brokers, skip, sleep }) => {
      brokers[0].kill()
      await skip(365 * DAY)
      await sleep(ms)
    })
  await wait(HOUR - 2000)
  await assert.rejects(wait(HOUR), /the virtual time is over: skip\(\) long waits, or raise maxVirtualMs/)
  await wait(2 * HOUR, 3 * HOUR)
  await assert.rejects(wait(4 * HOUR, 3 * HOUR), /the virtual time is over/)
})

test('invalid times are refused', async () => {
  for (const maxVirtualMs of [0, -1, Number.NaN, Infinity, '5s' as never])
    await assert.rejects(
      simulate({ maxVirtualMs }, async () => {}),
      /maxVirtualMs must be a (positive integer|number of ms)/
    )
  await simulate({ brokers: 1 }, async ({ skip, now }) => {
    const startMs = now()
    for (const ms of [-1, Number.NaN, Infinity, 1e15, '5s', undefined, null, 5n])
      assert.throws(() => skip(ms as never), /skip(\(\) must be| takes) a number of ms/)
    await skip(0)
    assert.equal(now(), startMs)
  })
})
