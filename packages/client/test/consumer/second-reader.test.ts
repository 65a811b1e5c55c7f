// A consumer has one reader at a time. A refused call changes nothing, so the first reader continues.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Consumer, type ConsumerRecord, retryTopics, type ShareConsumer } from '../../src/index.ts'
import { withApplication } from '../support/application.ts'
import { withReader } from '../support/one-partition.ts'
import { joinShareGroup, SHARE_SETTINGS, startAtEarliest } from '../support/sharing.ts'

type AnyConsumer = Consumer | ShareConsumer
type Handler = (record: ConsumerRecord) => Promise<void>

const MEMBER = { isAssigned: false }
const ignore = (): void => {}

const WAYS_TO_READ = {
  run: (consumer: AnyConsumer, handle: Handler) => consumer.run<Buffer, Buffer>('a', handle),
  async loop(consumer: AnyConsumer, handle: Handler) {
    for await (const record of consumer.stream<Buffer, Buffer>('a')) await handle(record)
  }
}

async function assertRefusesReaders(consumer: AnyConsumer): Promise<void> {
  const calls = [
    () => consumer.run<Buffer, Buffer>('b', ignore),
    () => consumer.run<Buffer, Buffer>(undefined, ignore),
    () => consumer.run<Buffer, Buffer>('a', ignore, { retry: retryTopics({ delaysMs: [1], create: true }) }),
    () => consumer.stream<Buffer, Buffer>('b').next(),
    () => consumer.stream<Buffer, Buffer>().next(),
    () => consumer.poll(0),
    ...('runBatch' in consumer ? [() => consumer.runBatch('b', ignore)] : [])
  ]
  for (const call of calls) {
    await assert.rejects(async () => call(), { code: 'ILLEGAL_STATE' }, String(call))
    assert.deepEqual(consumer.subscription(), ['a'], String(call))
  }
}

for (const [kind, read] of Object.entries(WAYS_TO_READ)) {
  test(`a ${kind} continues after other readers were refused`, () =>
    withReader(MEMBER, async ({ cluster, consumer, committed }) => {
      const early = consumer.stream('a')
      const handled: number[] = []
      const reading = read(consumer, async ({ offset }) => {
        handled.push(offset)
        await cluster.sleep(500)
      })
      await assertRefusesReaders(consumer)
      // A run also refuses them while it handles a record.
      if (kind === 'run') await cluster.until(() => handled.length === 2)
      await assertRefusesReaders(consumer)
      await assert.rejects(early.next(), { code: 'ILLEGAL_STATE' })
      await early.return()

      await cluster.until(() => handled.length === 5)
      await Promise.all([consumer.close(), reading])
      assert.deepEqual(handled, [0, 1, 2, 3, 4])
      assert.equal(await committed(), 5)
      assert.deepEqual([...(await cluster.admin.listTopics()).keys()], ['a'])
    }))

  test(`a share consumer's ${kind} continues after other readers were refused`, () =>
    withApplication({ replicas: { a: [[1]] }, settings: SHARE_SETTINGS }, async (application) => {
      await startAtEarliest(application)
      await application.fill({ topic: 'a', partition: 0 }, 5)
      const consumer = joinShareGroup(application)
      let count = 0
      const reading = read(consumer, async () => void count++)
      await assertRefusesReaders(consumer)
      await application.cluster.until(() => count === 5)
      await Promise.all([consumer.close(), reading])
    }))
}

test('a waiting poll is not disturbed by a refused reader', () =>
  withReader(MEMBER, async ({ consumer }) => {
    consumer.subscribe('a')
    const polling = consumer.poll(30_000)
    await assertRefusesReaders(consumer)
    assert.equal((await polling).count, 5)
  }))

test('readers may follow each other, even if a stream was dropped without being ended', () =>
  withReader({ consumer: { maxPollRecords: 1 } }, async ({ consumer }) => {
    consumer.stream()
    assert.equal((await consumer.stream().next()).value?.offset, 0)
    assert.equal((await consumer.poll(10_000)).toArray()[0].offset, 1)
    for await (const _ of consumer.stream()) break

    const stop = new AbortController()
    await consumer.run(undefined, () => stop.abort(), { signal: stop.signal })
    await assert.rejects(consumer.poll(0), /Nothing to read/)
  }))

test('a program may take one record from an iterator, drop it, and read again, as on 0.9', () =>
  withReader({}, async ({ consumer }) => {
    const seek = (offset: number) => consumer.seek({ topic: 'a', partition: 0 }, offset)
    for (const offset of [3, 1]) {
      seek(offset)
      assert.equal((await consumer.stream()[Symbol.asyncIterator]().next()).value?.offset, offset)
    }
    seek(2)
    assert.equal((await consumer.poll(10_000)).toArray()[0].offset, 2)

    seek(0)
    const stop = new AbortController()
    await consumer.run(undefined, () => stop.abort(), { signal: stop.signal })
  }))

test('a loop that another loop has replaced fails, and commits none of the records that it has not handled', () =>
  withReader(MEMBER, async ({ cluster, consumer, committed }) => {
    await cluster.admin.createTopics([{ name: 'b', numPartitions: 1 }])
    await cluster.kafka.producer().send('b', { value: 'other' })
    const first = consumer.stream('a')[Symbol.asyncIterator]()
    await first.next()
    await first.next()

    for await (const { topic } of consumer.stream('b')) {
      assert.equal(topic, 'b')
      await assert.rejects(first.next(), { code: 'ILLEGAL_STATE' })
      await first.return()
      assert.deepEqual(consumer.subscription(), ['b'])
      break
    }
    assert.equal(await committed(), 1)
  }))

test('a poll is refused if it would commit the records that a loop has buffered', () =>
  withReader({}, async ({ consumer, committed }) => {
    for await (const { offset } of consumer.stream()) {
      await assert.rejects(consumer.poll(0), { code: 'ILLEGAL_STATE' })
      if (offset === 1) break
    }
    assert.equal(await committed(), 1)
  }))

test('a stopping run refuses other readers until its handler has finished', () =>
  withReader(MEMBER, async ({ cluster, consumer }) => {
    const stop = new AbortController()
    const handle = async () => {
      stop.abort()
      await cluster.sleep(2000)
    }
    const running = consumer.run('a', handle, { signal: stop.signal })
    await cluster.until(() => stop.signal.aborted)
    await cluster.sleep(500)
    await assert.rejects(consumer.poll(0), /Another poll/)
    await running
  }))

test('a poll returns the records that a dropped stream has buffered', () =>
  withReader({}, async ({ consumer }) => {
    assert.equal((await consumer.stream().next()).value?.offset, 0)
    const offsets = Array.from(await consumer.poll(10_000), ({ offset }) => offset)
    assert.deepEqual(offsets, [1, 2, 3, 4])
  }))

for (const kind of ['run', 'loop']) {
  test(`a ${kind} continues at the first unfinished record of a dropped stream`, () =>
    withReader({}, async ({ cluster, consumer }) => {
      const dropped = consumer.stream()
      await dropped.next()
      await dropped.next()

      const offsets: number[] = []
      const handle = ({ offset }: ConsumerRecord): void => void offsets.push(offset)
      const reading = kind === 'run' ? consumer.run(undefined, handle) : Array.fromAsync(consumer.stream(), handle)
      await cluster.until(() => offsets.includes(4))
      await Promise.all([consumer.close(), reading])
      assert.deepEqual(offsets, [1, 2, 3, 4])
    }))
}
