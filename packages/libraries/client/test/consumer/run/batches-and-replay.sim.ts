// `runBatch` and `replayDeadLetters`. In the model-based test, two groups fail different records while members come and
// go, and replays are interrupted. The model counts the successes of each group and record.
import assert from 'node:assert/strict'
import { createPrng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { type BatchOptions, backoff, type ConsumerRecord, retryTopics } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const scenario = scenariosOn({
  topics: { t: 3, dlq: 2 },
  settings: {
    'auto.create.topics.enable': 'false',
    'group.consumer.min.heartbeat.interval.ms': '500',
    'group.consumer.heartbeat.interval.ms': '500'
  }
})
const FIRST = { topic: 't', partition: 0 }
const GROUP = { groupId: 'g', autoOffsetReset: 'earliest', autoCommitIntervalMs: 300 } as const
const text = ({ rawValue }: ConsumerRecord) => String(rawValue)

for (const seed of testSeeds(4, { isFixed: true })) {
  scenario(`only bad records become dead letters, and return to their group (seed ${seed})`, (application) =>
    runModel(application, seed)
  )
}

async function runModel(application: Application, seed: number): Promise<void> {
  const { cluster, kafka } = application
  const random = createPrng(`batches-${seed}`)
  const pick = <T>(...choices: T[]): T => random.pick(choices)
  const options = {
    maxRecords: pick(3, 8, 50),
    maxBytes: pick(40, 10_000),
    maxWaitMs: pick(0, 200),
    concurrency: { by: pick('key' as const, 'partition' as const), max: pick(1, 3) },
    retry: pick<BatchOptions['retry']>(undefined, backoff(1), retryTopics({ delaysMs: [300], create: true })),
    deadLetter: 'dlq',
    replayTopics: true
  }
  const groupProtocol = pick('classic', 'consumer')
  const sent: string[] = []
  const groups = ['a', 'b'].map((groupId) => ({
    groupId,
    bad: new Set<string>(),
    /** The number of successes of each value. */
    handled: new Map<string, number>(),
    busyKeys: new Set<string>(),
    stops: [] as (() => Promise<void>)[]
  }))
  const violations: string[] = []

  const join = ({ groupId, bad, handled, busyKeys, stops }: (typeof groups)[number]) => {
    const handler = async (records: ConsumerRecord[]) => {
      const bytes = records.reduce((sum, each) => sum + each.serializedKeySize + each.serializedValueSize, 0)
      if (records.length > options.maxRecords || bytes > options.maxBytes) violations.push('a batch is too large')

      const originals = records.filter(({ topic }) => topic === 't')
      const keys = new Set(originals.map(({ key }) => String(key)))
      if (!keys.isDisjointFrom(busyKeys)) violations.push('a key is in two batches')
      for (const key of keys) busyKeys.add(key)
      await cluster.sleep(pick(1, 40))
      for (const key of keys) busyKeys.delete(key)
      if (records.some((record) => bad.has(text(record)))) throw new Error('a bad record')

      for (const record of records) {
        const earlier = sent.slice(0, sent.indexOf(text(record))).filter((value) => value[0] === text(record)[0])
        if (earlier.some((value) => record.topic === 't' && !handled.has(value) && !bad.has(value)))
          violations.push(`${text(record)} overtook a record with its key`)
        handled.set(text(record), (handled.get(text(record)) ?? 0) + 1)
      }
    }
    const consumer = kafka.consumer({ ...GROUP, groupId, groupProtocol })
    const running = consumer.runBatch('t', handler, options)
    stops.push(() => consumer.close().then(() => running))
  }
  const settle = async () => {
    const topics = ['t', 't.replay', ...(options.retry && 'delaysMs' in options.retry ? ['t.retry.1'] : [])]
    const isIdle = async () => {
      const lags = await Promise.all(groups.map(({ groupId }) => cluster.admin.describeGroupLag(groupId, { topics })))
      return lags.every(({ lag }) => lag === 0)
    }
    await cluster.sleep(1000)
    await cluster.until(async () => (await isIdle()) && isIdle())
  }

  for (const group of groups) join(group)
  const producer = cluster.kafka.producer()
  for (let step = 0; step < 12; step++) {
    const values = Array.from({ length: pick(1, 12) }, (_, at) => `${pick(...'uvwxyz')}${sent.length + at}`)
    for (const { bad } of groups) for (const value of values) if (random.chance(0.15)) bad.add(value)
    sent.push(...values)
    await producer.sendBatch(
      't',
      values.map((value) => ({ key: value[0], value }))
    )

    const group = pick(...groups)
    await cluster.sleep(pick(10, 60, 700))
    if (random.chance(0.4)) await group.stops.shift()?.()
    if (group.stops.length === 0 || random.chance(0.2)) join(group)
  }
  await settle()

  const letters = await cluster.read('dlq')
  for (const { groupId, bad, handled } of groups) {
    const own = letters.filter((letter) => String(letter.header('dlq.group.id')) === groupId)
    assert.deepEqual(new Set(own.map(text)), bad)
    assert.deepEqual(new Set(handled.keys()), new Set(sent).difference(bad))
    assert.deepEqual(new Set(handled.values()), new Set([1]))
  }

  // Only group a is repaired. Its replay is interrupted at random requests.
  const [a, b] = groups
  const [handledBefore, othersBefore] = [new Map(a.handled), new Map(b.handled)]
  a.bad.clear()
  b.bad.clear()
  const announced: string[] = []
  for (let interruptions = 3; interruptions >= 0; interruptions--) {
    const { mayRepeat } = await kafka.replayDeadLetters('dlq', { groupId: 'a', dryRun: true })
    announced.push(...mayRepeat.map(({ partition, offset }) => `${partition}:${offset}`))

    const stop = new AbortController()
    let requestsLeft = interruptions > 0 ? pick(1, 2, 3) : Infinity
    cluster.intercept = (request, handle) => {
      const isWrite = request.apiKey === 0 || request.apiKey === 8
      if (isWrite && request.clientId === 'replay' && --requestsLeft === 0) stop.abort()
      return handle()
    }
    const replaying = application.connect({ clientId: 'replay' })
    await replaying.replayDeadLetters('dlq', { groupId: 'a', signal: stop.signal }).catch((error) => {
      if (!stop.signal.aborted) throw error
    })
    await cluster.sleep(100)
  }
  await settle()

  assert.deepEqual(b.handled, othersBefore)
  for (const value of sent) {
    const own = letters.filter((letter) => text(letter) === value && String(letter.header('dlq.group.id')) === 'a')
    const repeats = own.flatMap(({ partition, offset }) => announced.filter((at) => at === `${partition}:${offset}`))
    const count = (a.handled.get(value) ?? 0) - (handledBefore.get(value) ?? 0)
    assert.ok(count >= own.length && count <= own.length + repeats.length, `${value} was replayed ${count} times`)
  }
  assert.equal((await kafka.replayDeadLetters('dlq', { groupId: 'a' })).replayed, 0)
  assert.deepEqual(violations, [])
  for (const { stops } of groups) await Promise.all(stops.map((stop) => stop()))
}

scenario('a batch fills beyond max.poll.records, and the rest waits for maxWaitMs', async (application) => {
  await application.fill(FIRST, 25)
  const batches: { count: number; atMs: number }[] = []
  const consumer = application.kafka.consumer({ ...GROUP, maxPollRecords: 3 })
  const handler = ({ length }: ConsumerRecord[]) => batches.push({ count: length, atMs: application.nowMs })
  void consumer.runBatch('t', handler, { maxRecords: 10, maxWaitMs: 2000 })

  await application.cluster.until(() => batches.length === 3)
  assert.deepEqual(
    batches.map(({ count }) => count),
    [10, 10, 5]
  )
  assert.deepEqual(
    batches.map(({ atMs }) => Math.round((atMs - batches[0].atMs) / 100)),
    [0, 0, 20]
  )
})

scenario('without a dead letter topic, the run commits up to the bad record and rejects', async (application) => {
  await application.fill(FIRST, 16)
  let calls = 0
  const running = application.kafka.consumer(GROUP).runBatch('t', (records) => {
    calls++
    const isBad = records.some((record) => text(record) === 'v11')
    for (const { rawValue } of records) rawValue?.fill(0)
    if (isBad) throw new Error('bad')
  })

  await assert.rejects(running, /bad/)
  assert.equal(await application.committed(FIRST), 11)
  assert.equal(calls, 8)
})

scenario('a batch that hangs is a stall, and stays uncommitted after the shutdown', async (application) => {
  const { kafka, cluster } = application
  await application.fill(FIRST, 4)
  const signals: AbortSignal[] = []
  const stop = new AbortController()
  const running = kafka.consumer(GROUP).runBatch('t', (_, { signal }) => new Promise(() => signals.push(signal)), {
    signal: stop.signal,
    endTimeoutMs: 1000
  })

  await cluster.until(() => kafka.health({ stalledAfterMs: 3000 }).isStalled)
  stop.abort()
  await assert.rejects(running, { code: 'REQUEST_TIMED_OUT' })
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [true]
  )
  assert.equal(await application.committed(FIRST), 0)
})

scenario(
  'a replay needs a group that reads it, and a record that fails again keeps its origin',
  async (application) => {
    const { kafka, cluster } = application
    await application.fill({ topic: 't', partition: 2 }, 1)
    const fail = () => Promise.reject(new Error('fetch failed', { cause: new RangeError('no route') }))
    const first = kafka.consumer(GROUP)
    void first.run('t', fail, { deadLetter: 'dlq' })
    await cluster.until(async () => (await cluster.read('dlq')).length === 1)
    await first.close()
    await assert.rejects(kafka.replayDeadLetters('dlq', { groupId: 'g' }), { code: 'ILLEGAL_STATE' })

    const second = kafka.consumer(GROUP)
    void second.run('t', fail, { deadLetter: 'dlq', replayTopics: true, deadLetterStack: true })
    await second.ready()
    const result = await kafka.replayDeadLetters('dlq', { groupId: 'g' })
    assert.deepEqual(result, { replayed: 1, skipped: 0, mayRepeat: [], tooLarge: [] })
    await cluster.until(async () => (await cluster.read('dlq')).length === 2)

    const [plain, detailed] = (await cluster.read('dlq')).sort((x, y) => x.timestamp - y.timestamp)
    const isDetail = ({ key }: { key: string }) => /stack|cause/.test(key)
    assert.deepEqual(
      detailed.headers.filter((header) => !isDetail(header)),
      plain.headers
    )
    assert.match(String(detailed.header('dlq.error.stack')), /batches-and-replay/)
    assert.equal(String(detailed.header('dlq.error.cause')), 'RangeError: no route')
  }
)

scenario('an idle handler does not queue a whole partition behind its running batch', async (application) => {
  await application.fill(FIRST, 200)
  const consumer = application.kafka.consumer({ ...GROUP, maxPollRecords: 10 })
  const stored = Promise.withResolvers<void>()
  const concurrency = { by: 'partition', max: 2 } as const
  void consumer.runBatch('t', () => stored.promise, { maxRecords: Infinity, maxBytes: 20, concurrency })

  await consumer.ready()
  await application.cluster.sleep(2000)
  const position = await consumer.position(FIRST)
  stored.resolve()
  assert.ok(position <= 20, `${position} records are in memory`)
  await application.cluster.until(async () => (await application.committed(FIRST)) === 200)
})

scenario('a batch that ends after a seek does not finish the records that are read again', async (application) => {
  const { kafka, cluster } = application
  await application.fill(FIRST, 4)
  const consumer = kafka.consumer(GROUP)
  const pending: (() => void)[] = []
  void consumer.runBatch('t', () => new Promise<void>((resolve) => pending.push(resolve)))
  await cluster.until(() => pending.length === 1)

  consumer.seek(FIRST, 0)
  await cluster.sleep(1500)
  pending[0]()
  await cluster.until(() => pending.length === 2)
  await cluster.sleep(1500)
  const committed = await application.committed(FIRST)
  pending[1]()
  assert.equal(committed, 0)
})

scenario('a replay leaves the records that arrive after its start for the next one', async (application) => {
  const { kafka, cluster } = application
  const letters = { topic: 'dlq', partition: 0 }
  await application.fill(letters, 2)

  // The replay reads its progress after the end offsets.
  const delay = cluster.inject('OffsetFetch', { delayMs: 1000 })
  const replaying = kafka.replayDeadLetters('dlq', { groupId: 'g' })
  await cluster.sleep(500)
  await application.fill(letters, 3)
  delay[Symbol.dispose]()

  assert.equal((await replaying).skipped, 2)
  assert.equal((await kafka.replayDeadLetters('dlq', { groupId: 'g' })).skipped, 3)
})
