// A record is finished only when the program says so: its handler has returned, or it has called ack() or a commit.
// Each way to read saves records to a database that fails once, and then restarts. The database must have them all.
import assert from 'node:assert/strict'
import { Duplex, Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { ReadableStream, WritableStream } from 'node:stream/web'
import { test } from 'node:test'
import { setTimeout as sleepReally } from 'node:timers/promises'
import { withCluster } from '@odradek/testkit/cluster'
import { sleep } from '@odradek/world'
import { backoff, type ConsumerOptions, type ConsumerRecord, Kafka, simulateKafka, startKafka } from 'odradek'
import { Kafka as KafkaJS, logLevel } from 'odradek/kafkajs'
import { PROGRAMS } from './finishing-programs.ts'

type Source = AsyncIterable<ConsumerRecord>
type Save = (record: { readonly value: Buffer | null }) => Promise<void>
type Ack = 'auto' | 'manual' | undefined

const VALUES = Array.from({ length: 12 }, (_, index) => String(index))
const FAILING = 5
const ORDERS = { topic: 'orders', partition: 0 }
const DOWN = /The database is down/
const config = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0
}

const missingAck = (offset: number) => ({
  code: 'ILLEGAL_STATE',
  reason: 'RECORD_NOT_ACKNOWLEDGED',
  details: { ...ORDERS, offset },
  message: /record\.ack\(\).*before each continue\. A restart repeats this record/
})

/** One group's run, before and after its restart. */
class Shop {
  readonly kafka: Kafka
  readonly groupId: string
  readonly sleep: (ms: number) => Promise<void>
  readonly saved: string[] = []
  /** The value at which the database fails. It then refuses every write until the restart. */
  failing: string | undefined
  stop = new AbortController()
  #isDown = false

  constructor(kafka: Kafka, groupId: string, sleep: Shop['sleep']) {
    this.kafka = kafka
    this.groupId = groupId
    this.sleep = sleep
  }

  readonly save: Save = async ({ value }) => {
    await this.sleep(10)
    this.#isDown ||= String(value) === this.failing
    if (this.#isDown) throw new Error('The database is down')
    this.saved.push(String(value))
    if (new Set(this.saved).size === VALUES.length) this.stop.abort()
  }

  readonly saveAndAck = async (record: ConsumerRecord): Promise<void> => {
    // A pipeline reports the error of its sink only after its wait for the next record.
    await this.save(record).catch((error) => {
      this.stop.abort()
      throw error
    })
    record.ack()
  }

  restart(): void {
    this.failing = undefined
    this.#isDown = false
    this.stop = new AbortController()
  }

  consumer(options: ConsumerOptions = {}) {
    return this.kafka.consumer({ groupId: this.groupId, autoCommitIntervalMs: 5, ...options })
  }

  async committed(): Promise<number> {
    const [{ offsets }] = (await this.kafka.admin().listConsumerGroupOffsets([this.groupId])).values()
    return offsets.get('orders-0')?.offset ?? 0
  }

  async shareConsumer() {
    const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
    await this.kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: this.groupId, ops }])
    return this.kafka.shareConsumer({ groupId: this.groupId })
  }

  assertSavedAll(): void {
    assert.deepEqual(new Set(this.saved), new Set(VALUES))
  }
}

async function fill(kafka: Kafka): Promise<void> {
  await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
  await kafka.producer().sendBatch(
    'orders',
    VALUES.map((value) => ({ value }))
  )
}

/** Runs the rows on one broker, each with its own group. */
function table<Row>(
  title: string,
  rows: Record<string, Row>,
  check: (shop: Shop, row: Row, warnings: readonly string[]) => Promise<void>
): void {
  test(title, () =>
    simulateKafka({ brokers: 1, config }, async (cluster) => {
      await fill(cluster.kafka())
      for (const [name, row] of Object.entries(rows)) {
        const warnings: string[] = []
        await using kafka = cluster.kafka({ logger: { warn: (message: string) => void warnings.push(message) } })
        await check(new Shop(kafka, name.replaceAll(/\W/g, '-'), cluster.sleep), row, warnings).catch((cause) => {
          throw new Error(`${name}: ${cause.message}`, { cause })
        })
      }
    })
  )
}

// ---- streams

/** The streams that commit by themselves. Each opens a consumer, and closes it after `read`. */
const STREAMS: Record<string, (shop: Shop, ack: Ack, read: (source: Source) => Promise<unknown>) => Promise<void>> = {
  async 'a group'(shop, ack, read) {
    await using consumer = shop.consumer()
    await read(consumer.stream('orders', { ack, signal: shop.stop.signal }))
  },
  async 'assigned partitions'(shop, ack, read) {
    await using consumer = shop.consumer()
    consumer.assign([ORDERS])
    await read(consumer.stream(undefined, { ack, signal: shop.stop.signal }))
  },
  async 'a share group'(shop, ack, read) {
    await using consumer = await shop.shareConsumer()
    await read(consumer.stream('orders', { ack, signal: shop.stop.signal }))
  }
}

type Write = (record: ConsumerRecord) => Promise<void>

const toSink = (write: Write) =>
  new Writable({ objectMode: true, write: (record, _, done) => void write(record).then(() => done(), done) })

async function* passOn(source: Source): Source {
  for await (const record of source) yield record
}

async function loop(source: Source, write: Write): Promise<void> {
  for await (const record of source) await write(record)
}

type Readers = Record<string, (source: Source, write: Write) => Promise<unknown>>

const SINGLE_READERS: Readers = {
  pipeline: (source, write) => pipeline(source, toSink(write)),
  'a generator before a pipeline': (source, write) => pipeline(passOn(source), toSink(write)),
  'a generator inside a pipeline': (source, write) => pipeline(source, passOn, toSink(write)),
  'Readable.from': (source, write) => pipeline(Readable.from(passOn(source)), toSink(write)),
  'Duplex.from': (source, write) => pipeline(Duplex.from(source), toSink(write)),
  'a concurrent forEach': (source, write) => Readable.from(source).forEach(write, { concurrency: 4 }),
  'ReadableStream.from': (source, write) =>
    ReadableStream.from(source).pipeTo(new WritableStream({ write }, { highWaterMark: 4 })),
  async 'a loop that collects batches'(source, write) {
    const batch: ConsumerRecord[] = []
    for await (const record of source) {
      if (batch.push(record) < 4 && record.offset < VALUES.length - 1) continue
      for (const each of batch.splice(0)) await write(each)
    }
  },
  async 'an observable, which queues the writes'(source, write) {
    let queue = Promise.resolve()
    for await (const record of source) {
      queue = queue.then(() => write(record))
      queue.catch(() => {})
    }
    await queue
  },
  async 'a prefetch of one record'(source, write) {
    const iterator = source[Symbol.asyncIterator]()
    let next = iterator.next()
    try {
      for (let result = await next; !result.done; result = await next) {
        next = iterator.next()
        next.catch(() => {})
        await write(result.value)
      }
    } finally {
      await iterator.return?.()
    }
  }
}

const READING_AHEAD: Readers = {
  ...SINGLE_READERS,
  'two loops over one stream': (source, write) => Promise.all([loop(source, write), loop(source, write)])
}

for (const [kind, open] of Object.entries(STREAMS)) {
  table(`reading ahead in the stream of ${kind} throws, and loses nothing`, READING_AHEAD, async (shop, read) => {
    shop.failing = '0'
    await assert.rejects(
      open(shop, undefined, (source) => read(source, (record) => shop.sleep(20_000).then(() => shop.save(record)))),
      (error: Error) => DOWN.test(error.message) || ('reason' in error && error.reason === 'RECORD_NOT_ACKNOWLEDGED')
    )
    await shop.sleep(21_000)

    shop.restart()
    await assert.rejects(
      open(shop, undefined, (source) => read(source, shop.saveAndAck)),
      missingAck(0)
    )
    await shop.sleep(100)

    await open(shop, undefined, (source) => loop(source, shop.saveAndAck))
    shop.assertSavedAll()
  })

  table(`with manual acks, reading ahead in the stream of ${kind} loses nothing`, READING_AHEAD, async (shop, read) => {
    shop.failing = String(FAILING)
    await assert.rejects(
      open(shop, 'manual', (source) => read(source, shop.saveAndAck)),
      DOWN
    )
    await shop.sleep(100)

    shop.restart()
    await open(shop, 'manual', (source) => read(source, shop.saveAndAck))
    shop.assertSavedAll()
  })
}

const ADAPTERS = {
  toReadable: (stream: { toReadable(): Readable }, write: Write) => pipeline(stream.toReadable(), toSink(write)),
  toReadableStream: (stream: { toReadableStream(): ReadableStream<ConsumerRecord> }, write: Write) =>
    stream.toReadableStream().pipeTo(new WritableStream({ write }, { highWaterMark: 4 }))
}

table('the Node and web streams of a consumer need manual acks, and lose nothing', ADAPTERS, async (shop, read) => {
  const start = async (ack: Ack) => {
    await using consumer = shop.consumer()
    await read(consumer.stream('orders', { ack, signal: shop.stop.signal }), shop.saveAndAck)
  }
  await assert.rejects(start(undefined), { code: 'INVALID_CONFIG', message: /ack: 'manual'/ })

  shop.failing = String(FAILING)
  await assert.rejects(start('manual'), DOWN)
  shop.restart()
  await start('manual')
  shop.assertSavedAll()
})

// ---- how the body of a loop can end

interface Exit {
  /** The offset at which the body ends in this way. It acknowledges all earlier records. */
  readonly at: number
  readonly end: (shop: Shop, record: ConsumerRecord) => 'break' | 'continue'
  readonly error?: object
  readonly isFinished?: true
}

const LAST = VALUES.length - 1
const EXITS: Record<string, Exit> = {
  'a loop of 0.12, which has no ack': { at: 0, end: () => 'continue', error: missingAck(0) },
  continue: { at: 3, end: () => 'continue', error: missingAck(3) },
  'continue at the last record': { at: LAST, end: () => 'continue', error: missingAck(LAST) },
  'an abort without ack': {
    at: 3,
    end(shop) {
      shop.stop.abort()
      return 'continue'
    },
    error: missingAck(3)
  },
  'an abort after ack': {
    at: 3,
    end(shop, record) {
      shop.stop.abort()
      record.ack()
      return 'continue'
    },
    isFinished: true
  },
  'break or return': { at: 3, end: () => 'break' },
  'break after ack': {
    at: 3,
    end(_, record) {
      record.ack()
      record.ack()
      return 'break'
    },
    isFinished: true
  },
  throw: { at: 3, end: () => assert.fail('The database is down'), error: DOWN }
}

for (const [kind, open] of Object.entries(STREAMS)) {
  table(`a restart of ${kind} repeats only the record without ack`, EXITS, async (shop, exit, warnings) => {
    const ended = open(shop, undefined, async (source) => {
      for await (const record of source) {
        if (record.offset < exit.at) record.ack()
        else if (exit.end(shop, record) === 'break') break
      }
    })
    await (exit.error === undefined ? ended : assert.rejects(ended, exit.error))
    assert.equal(warnings.length, exit.error !== undefined && 'reason' in exit.error ? 1 : 0, String(warnings))

    shop.restart()
    const offsets: number[] = []
    await open(shop, undefined, async (source) => {
      for await (const record of source) {
        record.ack()
        if (offsets.push(record.offset) === VALUES.length - exit.at - (exit.isFinished ? 1 : 0)) break
      }
    })
    assert.deepEqual(offsets.toSorted((a, b) => a - b).map(String), VALUES.slice(exit.at + (exit.isFinished ? 1 : 0)))
  })

  table(`${kind} with ack: 'auto' finishes a record when the next is requested`, { auto: 0 }, async (shop) => {
    shop.failing = String(FAILING)
    await assert.rejects(
      open(shop, 'auto', (source) => loop(source, shop.save)),
      DOWN
    )
    shop.restart()
    await open(shop, 'auto', (source) => loop(source, shop.save))
    assert.deepEqual(shop.saved.toSorted(), VALUES.toSorted())
  })
}

const CONSUMERS = {
  consumer: async (shop: Shop) => shop.consumer(),
  'share consumer': (shop: Shop) => shop.shareConsumer()
}

table('a close during the body does not hide a missing ack', CONSUMERS, async (shop, create) => {
  const consumer = await create(shop)
  const reading = loop(consumer.stream<Buffer, Buffer>('orders'), async () => {
    void shop.sleep(10).then(() => consumer.close())
    await shop.sleep(100)
  })
  await assert.rejects(reading, missingAck(0))
})

table('a missing ack does not use up the deliveries of a shared record', { restarts: 8 }, async (shop, restarts) => {
  for (let count = 0; count < restarts; count++) {
    const reading = STREAMS['a share group'](shop, undefined, (source) => loop(source, async () => {}))
    await assert.rejects(reading, missingAck(0))
  }
  await STREAMS['a share group'](shop, undefined, (source) => loop(source, shop.saveAndAck))
  shop.assertSavedAll()
})

const VERDICTS = { accept: 'accept', release: 'release', reject: 'reject', renew: 'renew' } as const

table('every acknowledgement of a shared record replaces ack(), except a renewal', VERDICTS, async (shop, verdict) => {
  await using consumer = await shop.shareConsumer()
  const reading = loop(consumer.stream('orders', { signal: shop.stop.signal }), async (record) => {
    consumer.acknowledge(record, verdict)
    if (record.offset === 3) shop.stop.abort()
  })
  await (verdict === 'renew' ? assert.rejects(reading, missingAck(0)) : reading)
})

// ---- commits

type GroupConsumer = ReturnType<Shop['consumer']>

const INSTEAD_OF_ACK: Record<string, (consumer: GroupConsumer, next: typeof ORDERS & { offset: number }) => unknown> = {
  commitSync: (consumer, next) => consumer.commitSync([next]),
  commitAsync: (consumer, next) => consumer.commitAsync([next]),
  seek: (consumer, next) => consumer.seek(next, next.offset)
}

table('a commit of its offset, or a seek, replaces the ack of a record', INSTEAD_OF_ACK, async (shop, say) => {
  await using consumer = shop.consumer()
  for await (const record of consumer.stream('orders', { signal: shop.stop.signal })) {
    await shop.save(record)
    await say(consumer, { ...ORDERS, offset: record.offset + 1 })
  }
  assert.deepEqual([shop.saved, await shop.committed()], [VALUES, VALUES.length])
})

table('without auto-commit, no ack is needed, and a commit includes the passed records', { g: 0 }, async (shop) => {
  await using consumer = shop.consumer({ enableAutoCommit: false })
  for await (const { offset } of consumer.stream('orders')) {
    if (offset === FAILING) await consumer.commitSync()
    if (offset === LAST) break
  }
  assert.equal(await shop.committed(), FAILING)
})

table('without a group, nothing is committed, so reading ahead needs no ack', SINGLE_READERS, async (shop, read) => {
  await using consumer = shop.kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([ORDERS])
  await read(consumer.stream(undefined, { signal: shop.stop.signal }), shop.save)
  shop.assertSavedAll()
})

// ---- handlers, polls and transactions

const ONCE = backoff(0)

async function saveEach(shop: Shop, records: Iterable<{ readonly value: Buffer | null }>): Promise<void> {
  for (const record of records) await shop.save(record)
}

/** Each reads until the shop's signal aborts, and rejects when the database fails. */
const HANDLERS: Record<string, (shop: Shop) => Promise<void>> = {
  async run(shop) {
    await using consumer = shop.consumer()
    await consumer.run('orders', shop.save, { signal: shop.stop.signal, retry: ONCE })
  },
  async 'a concurrent run'(shop) {
    await using consumer = shop.consumer()
    const concurrency = { by: 'key', max: 4 } as const
    await consumer.run('orders', shop.save, { signal: shop.stop.signal, retry: ONCE, concurrency })
  },
  async runBatch(shop) {
    await using consumer = shop.consumer()
    await consumer.runBatch('orders', (records) => saveEach(shop, records), { signal: shop.stop.signal, retry: ONCE })
  },
  async poll(shop) {
    await using consumer = shop.consumer()
    consumer.subscribe('orders')
    while (!shop.stop.signal.aborted) await saveEach(shop, await consumer.poll())
  },
  async 'a poll as an array'(shop) {
    await using consumer = shop.consumer()
    consumer.subscribe('orders')
    while (!shop.stop.signal.aborted) await saveEach(shop, (await consumer.poll()).toArray())
  },
  async 'tx.records'(shop) {
    await using consumer = shop.consumer({ enableAutoCommit: false, maxPollRecords: 4 })
    consumer.subscribe('orders')
    while (!shop.stop.signal.aborted) await shop.kafka.transaction(consumer, (tx) => saveEach(shop, [...tx.records]))
  },
  async 'the run of a share consumer'(shop) {
    await using consumer = await shop.shareConsumer()
    await consumer.run('orders', shop.save, { signal: shop.stop.signal, retry: ONCE, concurrency: 4 })
  },
  async 'the poll of a share consumer with explicit acknowledgement'(shop) {
    await (await shop.shareConsumer()).close()
    await using consumer = shop.kafka.shareConsumer({ groupId: shop.groupId, shareAcknowledgementMode: 'explicit' })
    consumer.subscribe('orders')
    while (!shop.stop.signal.aborted) {
      for (const record of [...(await consumer.poll())]) await shop.saveAndAck(record)
    }
  }
}

async function failAndRestart(shop: Shop, read: (shop: Shop) => Promise<void>): Promise<void> {
  shop.failing = String(FAILING)
  await assert.rejects(read(shop), DOWN)
  shop.restart()
  await read(shop)
  shop.assertSavedAll()
}

table('a handler, a poll or a transaction that fails finishes no unsaved record', HANDLERS, failAndRestart)

test('a handler of the kafkajs API that fails finishes no unsaved record', { timeout: 60_000 }, async () => {
  await using broker = await startKafka({ config })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  await fill(kafka)
  const adapter = new KafkaJS({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING })

  for (const kind of ['eachMessage', 'eachBatch']) {
    await failAndRestart(new Shop(kafka, kind, sleepReally), async (shop) => {
      const retry = { retries: 0, restartOnFailure: async () => false }
      const consumer = adapter.consumer({ groupId: kind, retry })
      const ended = Promise.withResolvers<void>()
      consumer.on(consumer.events.CRASH, ({ payload }) => ended.reject(payload.error))
      shop.stop.signal.addEventListener('abort', () => ended.resolve())
      await consumer.connect()
      await consumer.subscribe({ topic: 'orders', fromBeginning: true })
      await consumer.run(
        kind === 'eachMessage'
          ? { eachMessage: ({ message }) => shop.save(message) }
          : { eachBatch: ({ batch }) => saveEach(shop, batch.messages) }
      )
      await ended.promise.finally(() => consumer.disconnect())
    })
  }
})

type Records = Iterable<ConsumerRecord> & { toArray(): ConsumerRecord[] }

/** Each takes all of a transaction's `count` records. */
const TAKING_ALL: Record<string, { count: number; take: (records: Records) => unknown }> = {
  'destructuring one record': { count: 1, take: ([record]) => record },
  'destructuring two records': { count: 2, take: ([first, second]) => [first, second] },
  'one call of next': { count: 1, take: (records) => records[Symbol.iterator]().next() },
  'a find that matches the last record': {
    count: 3,
    take: (records) => Iterator.from(records).find(({ offset }) => offset === 2)
  },
  'a look at the first record, and then an array': {
    count: 3,
    take: (records) => [records[Symbol.iterator]().next(), records.toArray()]
  }
}

table('a transaction that has taken all its records commits', TAKING_ALL, async (shop, { count, take }) => {
  await using consumer = shop.consumer({ enableAutoCommit: false, maxPollRecords: count })
  consumer.assign([ORDERS])
  await shop.kafka.transaction(consumer, async ({ records }) => take(records), { timeoutMs: 10_000 })
  await shop.sleep(500)
  assert.equal(await shop.committed(), count)
})

table('a transaction that lacks only its last record aborts', { 'of two': 2, 'of three': 3 }, async (shop, count) => {
  await using consumer = shop.consumer({ enableAutoCommit: false, maxPollRecords: count })
  consumer.assign([ORDERS])
  const take = (records: Iterable<{ offset: number }>) =>
    Iterator.from(records).find(({ offset }) => offset === count - 2)
  const transaction = shop.kafka.transaction(consumer, async ({ records }) => take(records), { timeoutMs: 10_000 })
  await assert.rejects(transaction, { code: 'ILLEGAL_STATE' })
  await shop.sleep(500)
  assert.ok(!(await shop.committed()))
})

// ---- queue workers, Streams, sinks and commands

/** How a program ends while its write of one record hangs. That write never succeeds. */
const ENDINGS: Record<string, (program: { kill(): void; stop(): void; failWrite(): void }) => unknown> = {
  crashes: ({ kill }) => kill(),
  'fails to write': ({ failWrite }) => failWrite(),
  'is stopped': ({ stop }) => stop()
}

const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

for (const [name, program] of Object.entries(PROGRAMS)) {
  for (const [ending, end] of Object.entries(ENDINGS)) {
    test(`the successor of ${name} that ${ending} gets the unfinished record`, () =>
      withCluster({ topics: { orders: 1 }, settings }, async (cluster) => {
        const records = VALUES.map((value) => ({ value }))
        await cluster.kafka.producer().sendBatch('orders', records)
        await cluster.kafka.queue('jobs').addMany(records)
        const saved = new Set<string>()
        const write = Promise.withResolvers<void>()
        let isStuck = false
        const start = (machine: string, failing?: string) => {
          const node = cluster.sim.node(machine)
          const stop = new AbortController()
          const save = async (value: string) => {
            await sleep(node.world, 10)
            isStuck ||= value === failing
            if (isStuck && failing !== undefined) await write.promise
            saved.add(value)
          }
          const ended = program({ world: node.world, brokers: cluster.brokers, signal: stop.signal, save })
          return { ended, kill: () => node.kill(), stop: () => stop.abort() }
        }

        const first = start('first', String(FAILING))
        const failWrite = () => write.reject(new Error('The database is down'))
        first.ended.catch(() => {})
        await cluster.until(() => isStuck)
        // Longer than the interval of auto-commit.
        await cluster.sleep(6000)
        end({ ...first, failWrite })
        await cluster.sleep(1000)
        if (ending !== 'crashes') {
          first.stop()
          failWrite()
          await first.ended.catch(() => {})
        }

        const second = start('second')
        await cluster.until(() => saved.size === VALUES.length, 120_000).catch(() => {})
        second.stop()
        await second.ended
        assert.deepEqual(saved, new Set(VALUES))
      }))
  }
}
