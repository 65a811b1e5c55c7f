// A consumer has one reader at a time. A refused call changes nothing, so the first reader continues.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Consumer, type ConsumerRecord, retryTopics, type ShareConsumer } from '../../src/index.ts'
import { type Application, withApplication } from '../support/application.ts'
import { withReader } from '../support/one-partition.ts'
import { joinShareGroup, SHARE_SETTINGS, startAtEarliest } from '../support/sharing.ts'

type AnyConsumer = Consumer | ShareConsumer
type Handler = (record: ConsumerRecord) => Promise<void>

const MEMBER = { isAssigned: false }
const ignore = (): void => {}

const WAYS_TO_READ = {
  run: (consumer: AnyConsumer, handle: Handler) => consumer.run<Buffer, Buffer>('a', handle),
  async loop(consumer: AnyConsumer, handle: Handler) {
    for await (const record of consumer.stream<Buffer, Buffer>('a')) {
      await handle(record)
      record.ack()
    }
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
    const handled = await first.next()
    handled.value?.ack()
    await first.next()

    for await (const { topic } of consumer.stream('b')) {
      assert.equal(topic, 'b')
      await assert.rejects(first.next(), { code: 'ILLEGAL_STATE', message: /Another poll/ })
      await first.return()
      assert.deepEqual(consumer.subscription(), ['b'])
      break
    }
    assert.equal(await committed(), 1)
  }))

test('a poll is refused if it would commit the records that a loop has buffered', () =>
  withReader({}, async ({ consumer, committed }) => {
    for await (const record of consumer.stream()) {
      await assert.rejects(consumer.poll(0), { code: 'ILLEGAL_STATE' })
      if (record.offset === 1) break
      record.ack()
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
      const handled = await dropped.next()
      handled.value?.ack()
      await dropped.next()

      const offsets: number[] = []
      const handle = (record: ConsumerRecord): void => {
        offsets.push(record.offset)
        record.ack()
      }
      const reading = kind === 'run' ? consumer.run(undefined, handle) : Array.fromAsync(consumer.stream(), handle)
      await cluster.until(() => offsets.includes(4))
      await Promise.all([consumer.close(), reading])
      assert.deepEqual(offsets, [1, 2, 3, 4])
    }))
}

// ---- a loop body that pauses and polls, to stay in its group during long work

const [FIRST, SECOND] = [0, 1].map((partition) => ({ topic: 'a', partition }))
const GROUP = { groupId: 'g', autoOffsetReset: 'earliest', autoCommitIntervalMs: 200 } as const

function withBacklog(scenario: (application: Application) => Promise<void>): Promise<void> {
  const settings = {
    'group.consumer.min.heartbeat.interval.ms': '200',
    'group.consumer.heartbeat.interval.ms': '200'
  }
  return withApplication({ topics: { a: 2 }, settings }, async (application) => {
    await application.fill(FIRST, 3, 'x')
    await application.fill(SECOND, 3, 'y')
    await scenario(application)
  })
}

async function pollNothing(consumer: Consumer, count = 4): Promise<void> {
  for (let at = 0; at < count; at++) assert.equal((await consumer.poll(500)).count, 0)
}

for (const maxPollRecords of [1, 500])
  test(`a loop that pauses and polls commits only finished records, with ${maxPollRecords} a poll`, () =>
    withReader({ ...MEMBER, consumer: { ...GROUP, maxPollRecords, maxPollIntervalMs: 1500 } }, async (reader) => {
      const { consumer, committed } = reader
      const offsets: number[] = []
      for await (const record of consumer.stream('a')) {
        consumer.pause(consumer.assignment())
        await pollNothing(consumer)
        assert.equal(await committed(), record.offset)
        consumer.resume(consumer.assignment())
        if (offsets.push(record.offset) === 5) break
        record.ack()
      }
      assert.deepEqual([offsets, reader.machine.warnings], [[0, 1, 2, 3, 4], []])
    }))

test('after a poll in a loop body, a commit without offsets includes its record, but no buffered one', () =>
  withReader({}, async ({ consumer, committed }) => {
    for await (const { offset } of consumer.stream()) {
      consumer.pause([FIRST])
      await pollNothing(consumer, 1)
      consumer.resume([FIRST])
      await consumer.commitSync()
      assert.equal(await committed(), offset + 1)
      if (offset === 4) break
    }
  }))

test('a poll in a loop body does not overtake the buffered records of an unpaused or resumed partition', () =>
  withBacklog(async (application) => {
    const consumer = application.kafka.consumer(GROUP)
    const values: string[] = []
    const stream = consumer.stream('a')
    await consumer.ready()
    await application.cluster.sleep(500)
    for await (const record of stream) {
      if (values.push(String(record.value)) === 8) break
      if (values.length > 1) {
        record.ack()
        continue
      }
      for (const partition of [FIRST, SECOND]) await application.fill(partition, 1, 'z')
      consumer.pause([record])
      await pollNothing(consumer)
      consumer.resume([record])
      await pollNothing(consumer)
      record.ack()
    }
    assert.deepEqual(values, ['x0', 'x1', 'x2', 'y0', 'y1', 'y2', 'z0', 'z0'])
  }))

test('a seek between the polls of a loop body drops the buffered records', () =>
  withReader({}, async ({ consumer }) => {
    const offsets: number[] = []
    for await (const record of consumer.stream()) {
      consumer.pause([FIRST])
      await pollNothing(consumer, 1)
      if (record.offset === 0) consumer.seek(FIRST, 3)
      await pollNothing(consumer, 1)
      consumer.resume([FIRST])
      if (offsets.push(record.offset) === 3) break
      record.ack()
    }
    assert.deepEqual(offsets, [0, 3, 4])
  }))

for (const groupProtocol of ['consumer', 'classic'] as const)
  test(`a ${groupProtocol} rebalance during the polls of a loop body loses no record, and is quiet`, () =>
    withBacklog(async ({ cluster, kafka, machine }) => {
      const options = { ...GROUP, groupProtocol, ...(groupProtocol === 'classic' && { heartbeatIntervalMs: 200 }) }
      const [slow, other] = [kafka.consumer(options), kafka.consumer(options)]
      const values = new Set<string>()
      let running: Promise<void> | undefined
      let isWorking = false
      const listener = { onAssigned: () => void (isWorking && slow.pause(slow.assignment())) }
      const looping = Array.fromAsync(slow.stream('a', { listener }), async (record) => {
        isWorking = true
        slow.pause(slow.assignment())
        running ??= other.run('a', (record) => void values.add(String(record.value)))
        await pollNothing(slow, 6)
        assert.deepEqual([slow.assignment().length, other.assignment().length], [1, 1])
        isWorking = false
        slow.resume(slow.assignment())
        values.add(String(record.value))
        record.ack()
      })
      await Promise.race([looping, cluster.until(() => values.size === 6 && !isWorking)])
      await Promise.all([slow.close(), other.close(), looping, running])
      assert.deepEqual(machine.warnings, [])
    }))

test('a listener that commits during the poll of a loop body omits the record that the body is handling', () =>
  withBacklog(async (application) => {
    const rebalances = { groupProtocol: 'classic', partitionAssignmentStrategy: ['range'] } as const
    const consumer = application.kafka.consumer({ ...GROUP, ...rebalances, enableAutoCommit: false })
    const commits: Promise<void>[] = []
    const onRevoked = () => commits[commits.push(consumer.commitSync()) - 1]
    for await (const record of consumer.stream('a', { listener: { onRevoked } })) {
      consumer.pause(consumer.assignment())
      consumer.enforceRebalance()
      while (commits.length === 0) await consumer.poll(100)
      await commits[0]
      assert.equal(await application.committed(record), 0)
      break
    }
  }))

test('a poll in one loop body does not make a later body commit its own record', () =>
  withReader({}, async ({ consumer, committed }) => {
    for await (const record of consumer.stream()) {
      if (record.offset === 1) {
        await consumer.commitSync()
        assert.equal(await committed(), 1)
        break
      }
      consumer.pause([FIRST])
      await pollNothing(consumer, 1)
      consumer.resume([FIRST])
      record.ack()
    }
  }))
