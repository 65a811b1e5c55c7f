// Readers with a backlog and handlers that do no I/O. A turn lasts 5 ms of virtual time, so that pauses, seeks, commits,
// rebalances and the close occur during yields.
import assert from 'node:assert/strict'
import { SlicedTurnBudget } from '@odradek/world'
import type { Consumer, ConsumerRecord, Kafka } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'
import { SHARE_SETTINGS, startAtEarliest } from '../../support/sharing.ts'

const scenario = scenariosOn({
  settings: {
    ...SHARE_SETTINGS,
    'group.consumer.heartbeat.interval.ms': '30',
    'group.consumer.min.heartbeat.interval.ms': '30',
    'group.consumer.assignment.interval.ms': '0'
  }
})
const PARTITIONS = [0, 1, 2].map((partition) => ({ topic: 'a', partition }))
const RECORDS = 400
const BATCH_RECORDS = 10
const MEMBER = { groupId: 'g', autoOffsetReset: 'earliest', maxPollRecords: 20, autoCommitIntervalMs: 20 } as const

/** A process in which each handled record takes 1 ms, and each reading of the clock takes `checkMs`. */
class Host {
  readonly kafka: Kafka
  /** The most records that were handled without a yield. */
  longestTurn = 0
  #cpuMs = 0
  #turn = { atMs: -1, count: 0 }
  readonly #application: Application

  constructor(application: Application, checkMs: number) {
    const { world } = application.wire
    const defer = (run: () => void): void => void world.timers.schedule(5, run)
    const turnBudget = new SlicedTurnBudget({ monotonicMs: () => (this.#cpuMs += checkMs) }, { defer })
    this.#application = application
    this.kafka = application.cluster.connect({ ...world, turnBudget })
  }

  /** Work of the program that is not in one of our loops. */
  block(ms: number): void {
    this.#cpuMs += ms
  }

  compute(): void {
    const atMs = this.#application.nowMs
    if (atMs !== this.#turn.atMs) this.#turn = { atMs, count: 0 }
    this.longestTurn = Math.max(this.longestTurn, ++this.#turn.count)
    this.#cpuMs++
  }
}

async function write({ cluster }: Application): Promise<void> {
  await cluster.createTopics({ a: PARTITIONS.length })
  await using producer = cluster.kafka.producer({ compressionType: 'lz4' })
  for (let sent = 0; sent < RECORDS; sent += BATCH_RECORDS) {
    const batch = (partition: number) =>
      Array.from({ length: BATCH_RECORDS }, (_, at) => ({ partition, key: `k${at}`, value: 'v' }))
    await producer.sendBatch(
      'a',
      PARTITIONS.flatMap(({ partition }) => batch(partition))
    )
  }
}

type Handle = (record: ConsumerRecord) => void

/** Each reader resolves when its consumer closes. A poll loop cannot yield within the records of one poll. */
const readers: Record<string, { read(consumer: Consumer, handle: Handle): Promise<void>; turnMax: number }> = {
  run: { read: (consumer, handle) => consumer.run('a', handle), turnMax: 5 },
  'run by key': {
    read: (consumer, handle) => consumer.run('a', handle, { concurrency: { by: 'key', max: 16 } }),
    turnMax: 5
  },
  runBatch: {
    read: (consumer, handle) => consumer.runBatch('a', (records) => records.forEach(handle), { maxRecords: 4 }),
    turnMax: 8
  },
  stream: {
    async read(consumer, handle) {
      for await (const record of consumer.stream('a')) {
        handle(record)
        record.ack()
      }
    },
    turnMax: 6
  },
  poll: {
    async read(consumer, handle) {
      consumer.subscribe('a')
      for (;;) {
        const records = await consumer.poll(100).catch((error) => assert.equal(error.code, 'CLIENT_CLOSED'))
        if (records === undefined) return
        for (const record of records) handle(record)
      }
    },
    turnMax: 24
  }
}

/** The model is the set of offsets that each partition still has to deliver. Each is handled exactly once. */
async function disturb(application: Application, name: string, seed: number): Promise<void> {
  const { cluster } = application
  const random = cluster.sim.prng.fork(`yielding ${name} ${seed}`)
  await write(application)
  const checkMs = random.pick([0.1, 1])
  const host = new Host(application, checkMs)
  const left = PARTITIONS.map(() => new Set(Array(RECORDS).keys()))
  const groupProtocol = seed % 2 === 0 ? 'classic' : 'consumer'

  const join = () => {
    const consumer = host.kafka.consumer({
      ...MEMBER,
      groupProtocol,
      ...(seed % 2 === 0 && { heartbeatIntervalMs: 30 })
    })
    const reading = readers[name].read(consumer, ({ partition, offset }) => {
      host.compute()
      const has = (list: { partition: number }[]) => list.some((each) => each.partition === partition)
      if (!has(consumer.assignment())) cluster.sim.fail(new Error(`${partition}@${offset} is revoked`))
      if (has(consumer.paused())) cluster.sim.fail(new Error(`${partition}@${offset} is paused`))
      if (!left[partition].delete(offset)) cluster.sim.fail(new Error(`${partition}@${offset} comes twice`))
    })
    return { consumer, leave: () => Promise.all([consumer.close(), reading]) }
  }

  const members = [join()]
  while (left.some(({ size }) => size > 0)) {
    assert.ok(application.nowMs < 60_000, 'records are lost')
    await cluster.sleep(random.below(40))
    const { consumer } = random.pick(members)
    const step = random.below(12)
    if (step === 0 && members.length < 3) members.push(join())
    else if (step === 1 && members.length > 1) await members.shift()?.leave()
    else if (step < 4) {
      consumer.pause(consumer.assignment().filter(() => random.chance(0.5)))
      await cluster.sleep(random.below(20))
      consumer.resume(consumer.paused())
    }

    for (const each of PARTITIONS) {
      const committed = (await application.committed(each)) ?? 0
      assert.ok(committed <= Math.min(...left[each.partition]), `${each.partition}@${committed} is committed too early`)
    }
  }

  for (const member of members) await member.leave()
  await host.kafka.close()
  // Slow clock readings are other work for the loops that wait meanwhile.
  assert.ok(
    host.longestTurn <= readers[name].turnMax + Math.floor(10 * checkMs),
    `${host.longestTurn} records in one turn`
  )
}

for (const name of Object.keys(readers)) {
  for (let seed = 0; seed < 2; seed++) {
    scenario(
      `${name} yields, and handles each record once while members pause, join and leave (seed ${seed})`,
      (application) => disturb(application, name, seed)
    )
  }
}

for (const [name, { read }] of Object.entries(readers)) {
  scenario(`${name} gets half of a process whose other work takes 100 ms in each turn`, async (application) => {
    await write(application)
    const host = new Host(application, 0)
    const consumer = host.kafka.consumer(MEMBER)
    let handledMs = 0
    const reading = read(consumer, () => {
      host.compute()
      handledMs++
    })
    while (handledMs === 0) await application.cluster.sleep(5)

    let otherMs = 0
    for (; handledMs < PARTITIONS.length * RECORDS; otherMs += 100) {
      host.block(100)
      await application.cluster.sleep(5)
    }
    await Promise.all([consumer.close(), reading])
    // The timers of the two loops race, which costs the reader up to half of its turns. Without a share, it is 20 times.
    assert.ok(otherMs <= 2 * handledMs, `${handledMs} ms of records took ${otherMs} ms of other work`)
  })
}

/** Its buffer holds the first partition, and a poll needs many turns to decompress it. */
async function buffered(application: Application): Promise<Consumer> {
  await write(application)
  const consumer = new Host(application, 2).kafka.consumer({
    groupId: 'g',
    maxPollRecords: 300,
    enableAutoCommit: false
  })
  consumer.assign([PARTITIONS[0]])
  consumer.seek(PARTITIONS[0], 0)
  await application.cluster.sleep(1000)
  return consumer
}

const offsets = async (polling: ReturnType<Consumer['poll']>) => (await polling).toArray().map(({ offset }) => offset)

scenario('poll(0) returns all buffered records, even if it yields between their batches', async (application) => {
  await using consumer = await buffered(application)
  const polling = offsets(consumer.poll(0))
  assert.ok((await application.measureMs(polling)) > 20)
  assert.deepEqual(await polling, [...Array(300).keys()])
})

scenario(
  'a poll that yields has delivered nothing, so a commit, a seek and an abort lose no record',
  async (application) => {
    await using consumer = await buffered(application)
    const stop = new AbortController()
    const aborted = consumer.poll({ signal: stop.signal })
    await application.cluster.sleep(12)
    assert.deepEqual(
      consumer.consumedOffsets().map(({ offset }) => offset),
      [0]
    )
    stop.abort()
    await assert.rejects(aborted)
    assert.equal((await offsets(consumer.poll()))[0], 0)

    const polling = offsets(consumer.poll())
    await application.cluster.sleep(7)
    consumer.seek(PARTITIONS[0], 398)
    assert.deepEqual(await polling, [398, 399])
  }
)

scenario('a close during the yield of a stream waits for the rebalance listener', async (application) => {
  await write(application)
  const host = new Host(application, 0)
  const consumer = host.kafka.consumer(MEMBER)
  let isSaved = false
  const onRevoked = async (): Promise<void> => {
    await application.cluster.sleep(1000)
    isSaved = true
  }

  const closed = Promise.withResolvers<void>()
  for await (const record of consumer.stream('a', { listener: { onRevoked } })) {
    // The fifth record spends the budget, and the callback runs once the loop has yielded.
    if (record.offset === 4) void Promise.resolve().then(() => closed.resolve(consumer.close()))
    host.compute()
    record.ack()
  }
  await closed.promise
  assert.ok(isSaved)
})

scenario('a worker yields, and runs each job once even if it is stopped during a yield', async (application) => {
  const { cluster } = application
  await write(application)
  await startAtEarliest(application)
  const host = new Host(application, 0)

  const handled: string[] = []
  for (const count of [300, 700, 3 * RECORDS]) {
    await using consumer = host.kafka.shareConsumer({ groupId: 'g' })
    const handle: Handle = ({ partition, offset }) => {
      host.compute()
      handled.push(`${partition}@${offset}`)
    }
    const stop = new AbortController()
    const running = consumer.run('a', handle, { concurrency: 16, signal: stop.signal })
    while (handled.length < count) {
      assert.ok(application.nowMs < 60_000, `${handled.length} jobs have run`)
      await cluster.sleep(3)
    }
    stop.abort()
    await running
  }
  assert.deepEqual([handled.length, new Set(handled).size], [3 * RECORDS, 3 * RECORDS])
  assert.ok(host.longestTurn <= 6, `${host.longestTurn} jobs in one turn`)
})

scenario("a share consumer's poll yields once the budget is spent", async (application) => {
  await write(application)
  await startAtEarliest(application)
  const host = new Host(application, 0)
  await using consumer = host.kafka.shareConsumer({ groupId: 'g' })
  consumer.subscribe('a')

  // A poll that does not wait for records would otherwise return without a turn of the event loop.
  for (let polls = 0; polls < 30; polls++) {
    await consumer.poll(0)
    host.compute()
  }
  assert.ok(host.longestTurn <= 6, `${host.longestTurn} polls in one turn`)
})
