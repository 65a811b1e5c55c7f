// The figures that brokers keep for the console, and the samples and listings that stand in where they have none.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { Samples } from '@odradek/operations'
import { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { startConsole, withoutClusterMetrics } from '@odradek/testkit/console'
import { startKafka } from 'odradek'

const MINUTE_MS = 60_000
const patient = { timeout: 60_000 }
const records = (count: number, partition = 0) => Array.from({ length: count }, () => ({ value: 'x', partition }))

type Shown = Awaited<ReturnType<typeof startConsole>>
const valuesOf = async (shown: Shown, query: string): Promise<(number | null)[]> =>
  (await shown.api(`/history?${query}`)).values

test('a console that is opened late shows the past of its broker', patient, async () => {
  await using kafka = await startKafka({ topics: ['measured', 'quiet'] })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const nextMinute = () => kafka.clock.advance(MINUTE_MS - (kafka.clock.now() % MINUTE_MS) + 10)
  const commit = (offset: number) =>
    client.admin().alterConsumerGroupOffsets('slow', [{ topic: 'measured', partition: 0, offset }])
  await commit(0)
  await nextMinute()
  await nextMinute()
  await client.producer().sendBatch('measured', records(120))
  await commit(20)
  await nextMinute()
  await commit(110)
  await kafka.clock.advance(4 * MINUTE_MS)

  await using shown = await startConsole(client)
  const last = async (query: string) =>
    (await valuesOf(shown, query)).slice(-7).map((value) => value && Math.round(value))
  for (const query of ['', 'topic=measured']) assert.deepEqual(await last(query), [0, 2, 0, 0, 0, 0, 0])
  for (const query of ['kind=lag', 'group=slow']) assert.deepEqual(await last(query), [0, 100, 10, 10, 10, 10, 10])
  assert.deepEqual(await last('topic=quiet'), [0, 0, 0, 0, 0, 0, 0])
  const latencies = await valuesOf(shown, 'kind=latency')
  assert.deepEqual(
    [latencies.length, latencies[0], Number(latencies.at(-6)) > 0, latencies.at(-1)],
    [1440, null, true, 0]
  )
  assert.match(
    await shown.page('/groups/slow'),
    /Records behind: <strong>10<\/strong> now, peak 100.*<span>100<\/span>.*<path d="M/s
  )
  assert.doesNotMatch(await shown.page('/brokers/1'), /figures/)
})

test('the overview shows the cluster name, and ranks groups by lag and topics by traffic', patient, async () => {
  await using kafka = await startKafka({ topics: ['calm', 'hot'] })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const nextMinute = () => kafka.clock.advance(MINUTE_MS - (kafka.clock.now() % MINUTE_MS) + 10)
  await client.admin().alterConsumerGroupOffsets('ahead', [{ topic: 'calm', partition: 0, offset: 0 }])
  await client.admin().alterConsumerGroupOffsets('behind', [{ topic: 'hot', partition: 0, offset: 0 }])
  await nextMinute()
  await nextMinute()
  await client.producer().sendBatch('calm', records(60))
  await client.producer().sendBatch('hot', records(120))
  await nextMinute()

  await using shown = await startConsole(client, {}, { name: 'staging' })
  const overview = await shown.page('/')
  assert.match(overview, /<header>.*>staging<.*<\/header>/s)
  assert.match(overview, /Most behind.*>behind<.*>ahead<.*Busiest topics.*>hot<.*>calm<.*Bytes in per second/s)
  assert.match(await shown.page('/groups'), />behind<.*>ahead</s)
  assert.match(await shown.page('/topics/hot/records/0/0'), /"Breadcrumbs">.*>Topics<.*>hot<.*>Records<\/a><\/nav>/)
})

test('the lag of a share group is in the history', patient, async () => {
  await using kafka = await startKafka({ topics: ['jobs'] })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await client.producer().sendBatch('jobs', records(30))
  await client.admin().alterShareGroupOffsets('workers', [{ topic: 'jobs', partition: 0, offset: 12 }])
  await using shown = await startConsole(client)
  assert.equal((await valuesOf(shown, 'group=workers')).at(-1), 18)
})

test('the parts of all brokers are added, and a lag that no broker knows is sampled', patient, async () => {
  await using kafka = await startKafka({ brokers: 3, config: { 'offsets.topic.num.partitions': 1 } })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const admin = client.admin()
  await admin.createTopics([
    { name: 'everywhere', numPartitions: 3 },
    { name: 'apart', numPartitions: 3, replicationFactor: 1, configs: { 'min.insync.replicas': 1 } }
  ])
  const partitions = [0, 1, 2]
  for (const topic of ['everywhere', 'apart']) {
    await client.producer().sendBatch(
      topic,
      partitions.flatMap((partition) => records(10, partition))
    )
    await admin.alterConsumerGroupOffsets(
      topic,
      partitions.map((partition) => ({ topic, partition, offset: 1 }))
    )
  }
  const samples = new Samples(clientsOf(client, {}))
  using _ = { [Symbol.dispose]: () => samples.close() }
  await using shown = await startConsole(client, { samples })
  const until = async (query: string, lag: number) => {
    while (!(await valuesOf(shown, query)).includes(lag)) await setTimeout(20)
  }
  await until('group=everywhere', 27)
  assert.equal(samples.isRunning, false)
  await until('group=apart', 27)
  await until('kind=lag', 54)

  await kafka.brokers[2].stop()
  assert.match(await shown.page('/'), /A part of this time is missing from broker 3\./)
})

test('the rates of the brokers are added by their minutes, and the slowest gives the latency', patient, async () => {
  await using kafka = await startKafka()
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const parts = [
    { endMs: 9 * MINUTE_MS, values: [1, 2, null, 4, 5] },
    { endMs: 10 * MINUTE_MS, values: [10, 20, 30, 40, 50, 60] },
    { endMs: 9 * MINUTE_MS, values: [100] }
  ]
  const resourceOf = (name: string, part: object, index: number) =>
    [index, { name: String(index), entries: new Map([[name, { value: JSON.stringify(part) }]]) }] as const
  const admin = Object.assign(client.admin(), {
    describeCluster: async () => ({ nodes: parts.map((_, id) => ({ id })) }),
    describeConfigs: (_: unknown, { names: [name] }: { names: string[] }) => ({
      outcomes: async () => ({
        values: new Map(parts.map((part, index) => resourceOf(name, part, index))),
        errors: new Map()
      })
    })
  })
  await using shown = await startConsole(client, { admin })
  assert.deepEqual((await valuesOf(shown, 'kind=records')).slice(-6), [null, 11, 22, null, 44, 155])
  assert.deepEqual((await valuesOf(shown, 'kind=latency')).slice(-2), [40, 100])
  assert.deepEqual((await shown.api('/history')).missingBrokers, [2])
})

test('brokers without a history are sampled', patient, async () => {
  await using kafka = await startKafka({ topics: ['measured'] })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  let now = Date.UTC(2026, 0, 1)
  const own = clientsOf(client, {})
  const world = { ...own.world, clock: { now: () => now, monotonicMs: () => now } }
  const samples = new Samples({ ...own, world })
  // The test takes the samples itself.
  samples.close()
  await samples.sample()
  await client.producer().sendBatch('measured', records(120))
  await client.admin().alterConsumerGroupOffsets('slow', [{ topic: 'measured', partition: 0, offset: 20 }])
  for (const minutes of [1, 2]) {
    now += minutes * MINUTE_MS
    await samples.sample()
  }
  now += MINUTE_MS
  await using shown = await startConsole(client, { admin: withoutClusterMetrics(client.admin()), samples, world })
  assert.deepEqual((await valuesOf(shown, 'topic=measured')).slice(-5), [null, 2, null, 0, null])
  assert.deepEqual((await valuesOf(shown, 'group=slow')).slice(-5), [0, 100, null, 100, null])
  assert.match(await shown.page('/'), /Latency of a small request in ms: <strong>0</)
})

test('a large cluster is sampled rarely until a chart is read, and one with a history never', patient, async () => {
  await using kafka = await startKafka()
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  let [now, taken] = [Date.UTC(2026, 0, 1), 0]
  let scheduled = Promise.withResolvers<() => void>()
  const own = clientsOf(client, {})
  const listed = await own.catalog.list()
  own.catalog.list = async () => {
    taken++
    return { partitions: [], summary: { ...listed.summary, partitions: 40_000 } }
  }
  const schedule = (_ms: number, tick: () => void) => scheduled.resolve(tick)
  const timers = Object.create(own.world.timers, { schedule: { value: schedule } })
  const world = { ...own.world, timers, clock: { now: () => now, monotonicMs: () => now } }
  const needless = new Samples({ ...own, world })
  needless.start()
  while (needless.isRunning) await setTimeout(5)
  assert.equal(taken, 0)

  const samples = new Samples({ ...own, admin: withoutClusterMetrics(client.admin()), world })
  const samplesIn = async (minutes: number): Promise<number> => {
    taken = 0
    for (let minute = 0; minute < minutes; minute++) {
      const tick = await scheduled.promise
      scheduled = Promise.withResolvers()
      now += MINUTE_MS
      tick()
    }
    await scheduled.promise
    return taken
  }
  samples.start()
  await scheduled.promise
  assert.equal(await samplesIn(300), 1)
  samples.read('latency')
  assert.equal(await samplesIn(10), 10)
  assert.equal(await samplesIn(100), 0)
})

test('the counts and pages of a broker equal those of a listing, even with a broker down', patient, async (t) => {
  await using kafka = await startKafka({ brokers: 3, logLevel: 'OFF' })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const names = Array.from({ length: 60 }, (_, index) => `Topic-${index}`)
  await client.admin().createTopics(
    [...names, '__own'].map((name, index) => ({
      name,
      numPartitions: 1 + (index % 2),
      replicationFactor: 1 + (index % 3)
    }))
  )
  const { catalog } = clientsOf(client, {})
  const list = t.mock.method(catalog, 'list')
  await using counted = await startConsole(client, { catalog })
  await using listed = await startConsole(client, { admin: withoutClusterMetrics(client.admin()) })
  const viewOf = async (shown: Shown): Promise<unknown[]> => {
    const { quorum: _, ...cluster } = await shown.api('/cluster')
    const queries = ['', 'page=9', 'internal=true&page=2', 'search=PIC-1', 'search=:%0A']
    return [cluster, ...(await Promise.all(queries.map((query) => shown.api(`/topics?${query}`))))]
  }
  /** The brokers learn of a change one after the other. */
  const agreed = async (isReached: (text: string) => boolean): Promise<void> => {
    for (let tries = 0; ; tries++) {
      const [first, second] = await Promise.all([viewOf(counted), viewOf(listed)])
      if (isDeepStrictEqual(first, second) && isReached(JSON.stringify(first))) return
      if (tries === 600) assert.deepEqual(first, [second, 'and the expected state'])
      await setTimeout(50)
    }
  }
  await agreed((text) => text.includes('"topics":61,"internalTopics":1,"partitions":91,'))
  assert.equal(list.mock.callCount(), 0)
  await kafka.brokers[2].stop()
  await agreed((text) => /partitions-without-leader.*"offline":1/.test(text))
})
