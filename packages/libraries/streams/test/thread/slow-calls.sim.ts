// What a commit makes others wait for. All times are virtual.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { KafkaStreams, StreamsBuilder, type StreamsOptions, TimeWindows } from '../../src/index.ts'
import { atLeastOnce, type Program, text } from '../simulated.ts'

function create(cluster: SimulatedCluster, program: Program, options: StreamsOptions = {}, name = 'a'): KafkaStreams {
  const { world } = cluster.machine(name)
  const builder = new StreamsBuilder()
  program(builder, (ms) => new Promise((resolve) => void world.timers.schedule(ms, resolve)))
  return new KafkaStreams(builder.build(), { applicationId: 'app', brokers: cluster.brokers, world, ...options })
}

const numbered = (length: number, partitions: number) =>
  Array.from({ length }, (_, n) => ({ key: `k${n}`, value: String(n), partition: n % partitions }))

test('one slow call in a thousand delays only its own task', () =>
  withCluster({ topics: { in: 8 } }, async (cluster) => {
    const count = 24_000
    await cluster.kafka.producer().sendBatch('in', numbered(count, 8))
    let [startMs, endMs, done] = [Number.POSITIVE_INFINITY, 0, 0]
    await using streams = create(cluster, (builder, sleep) =>
      builder
        .stream('in', text)
        .mapValues(async (_, value) => {
          startMs = Math.min(startMs, cluster.sim.nowMs)
          await sleep(Number(value) % 1001 === 500 ? 5000 : 50)
          done++
          endMs = cluster.sim.nowMs
          return `country-${Number(value) % 50}`
        })
        .groupBy((_, country) => country, { ...text, name: 'by-country' })
        .windowedBy(new TimeWindows(60_000, { graceMs: 5000 }))
        .emitStrategy('onWindowClose')
        .count({ store: 'visits' })
    )
    await streams.start()
    while (done < count) await cluster.sleep(500)

    // With commits that are too rare to matter, the slow calls allow 1,472 records a second.
    const rate = (1000 * count) / (endMs - startMs)
    assert.ok(rate >= 0.9 * 1472, `${rate} records a second`)
  }))

/** Sends a record to both topics every 37 ms, and returns how long each result took to become readable. */
async function measureDelays(cluster: SimulatedCluster): Promise<number[]> {
  const producer = cluster.kafka.producer()
  const consumer = cluster.kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'out', partition: 0 }])
  await producer.send('table', { key: 'k', value: 'row' })
  await cluster.sleep(2000)

  const delays: number[] = []
  for (let sent = 0; sent < 100; sent++) {
    const nextMs = cluster.sim.nowMs + 37
    await producer.send('in', { key: 'k', value: String(cluster.sim.nowMs) })
    await producer.send('table', { key: 'k', value: `row ${sent}` })
    while (cluster.sim.nowMs < nextMs) {
      const records = await consumer.poll({ timeoutMs: Math.ceil(nextMs - cluster.sim.nowMs) })
      for (const { rawValue } of records) delays.push(cluster.sim.nowMs - Number(String(rawValue)))
    }
  }
  return delays.sort((a, b) => a - b)
}

const join: Program = (builder) =>
  builder
    .stream('in', text)
    .join(builder.table('table', { ...text, store: 'rows' }), (value) => value)
    .to('out', text)
const latest: Program = (builder) =>
  builder
    .stream('in', text)
    .toTable({ ...text, store: 'latest' })
    .toStream()
    .to('out', text)
const topics = { in: 1, table: 1, out: 1 }

test('a join with a changing table has a median delay below 120 ms', () =>
  withCluster({ topics }, async (cluster) => {
    await using streams = create(cluster, join)
    await streams.start()
    const delays = await measureDelays(cluster)
    assert.ok(delays.length > 90 && delays[50] < 120, `${delays[50]} ms for ${delays.length} results`)
  }))

test('an explicit interval keeps its meaning', () =>
  withCluster({ topics }, async (cluster) => {
    await using streams = create(cluster, join, { commitIntervalMs: 1000 })
    await streams.start()
    assert.ok((await measureDelays(cluster))[40] > 300)
  }))

test('a cache merges updates for a second, even if its task has other output', () =>
  withCluster({ topics: { ...topics, copy: 1 } }, async (cluster) => {
    await using streams = create(cluster, (builder, sleep) => {
      latest(builder, sleep)
      builder.stream('in', text).to('copy', text)
    })
    await streams.start()
    const { length } = await measureDelays(cluster)
    assert.ok(length >= 3 && length <= 5, `${length} updates`)
  }))

for (const [guarantee, options] of Object.entries({ 'exactly once': {}, 'at least once': atLeastOnce }))
  test(`a task that waits for a call is left out of the commits of others, ${guarantee}`, () =>
    withCluster({ topics: { in: 2, out: 1 } }, async (cluster) => {
      const consumer = { sessionTimeoutMs: 3000, heartbeatIntervalMs: 500 }
      const own = { ...options, consumer, commitIntervalMs: 100 }
      const program =
        (slowMs: number): Program =>
        (builder, sleep) =>
          builder
            .stream('in', text)
            .mapValues((_, value) => sleep(value === '2' ? slowMs : 1).then(() => value))
            .toTable({ ...text, store: 'latest', caching: false })
            .toStream()
            .to('out', text)
      const read = async () => (await cluster.values('out')).sort().join('')

      await cluster.kafka.producer().sendBatch('in', numbered(6, 2))
      await create(cluster, program(60_000), own).start()
      await cluster.sleep(5000)
      assert.equal(await read(), options === atLeastOnce ? '0135' : '135')

      cluster.sim.node('a').kill()
      await using next = create(cluster, program(1), own, 'b')
      await next.start()
      await cluster.sleep(5000)
      assert.equal(await read(), options === atLeastOnce ? '0012345' : '012345')
    }))

test('each record counts once through slow calls, crashes and rebalances', () =>
  withCluster({ topics: { in: 4, out: 1 } }, async (cluster) => {
    const { random } = cluster.machine('dice').world
    const roll = (sides: number): number => random.bytes(2).readUInt16BE() % sides
    const program: Program = (builder, sleep) => {
      const input = builder.stream('in', text).mapValues(async (_, value) => {
        await sleep(roll(25) === 0 ? roll(3000) : roll(20))
        return value
      })
      input.to('out', text)
      input
        .groupBy(() => 'all', { ...text, name: 'all' })
        .count({ store: 'count' })
        .toStream()
        .filter((_, count) => sleep(roll(200)).then(() => count >= records.length))
        .mapValues((_, count) => `total ${count}`)
        .to('out', text)
    }
    const options = { consumer: { sessionTimeoutMs: 3000, heartbeatIntervalMs: 500 } }
    const records = numbered(240, 4)
    const instances: { name: string; streams: KafkaStreams }[] = []
    const stops: Promise<unknown>[] = []
    const producer = cluster.kafka.producer()

    for (let step = 0; step < 6; step++) {
      const streams = create(cluster, program, options, `i${step}`)
      streams.start().catch(() => {})
      instances.push({ name: `i${step}`, streams })
      for (const record of records.slice(40 * step, 40 * step + 40)) {
        await producer.send('in', record)
        await cluster.sleep(roll(200))
      }
      if (instances.length === 1) continue
      const [{ name, streams: leaving }] = instances.splice(roll(instances.length), 1)
      if (roll(2) === 0) cluster.sim.node(name).kill()
      else stops.push(leaving.close())
    }

    const read = () => cluster.values('out')
    for (let tries = 0; tries < 60 && !(await read()).some((value) => value.startsWith('total')); tries++)
      await cluster.sleep(2000)
    await Promise.all([...stops, ...instances.map(({ streams }) => streams.close())])
    assert.deepEqual((await read()).sort(), [...records.map(({ value }) => value), 'total 240'].sort())
  }))
