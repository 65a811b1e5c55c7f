// Faults that the seeded comparison has found, each with its shortest input.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JoinWindows, SessionWindows, SlidingWindows, StreamsBuilder, TopologyTestDriver } from '@odradek/streams'
import { simulate } from '@odradek/testkit'
import { CALM, withCluster } from '@odradek/testkit/cluster'
import { type Program, SimulatedCluster, text } from '../simulated.ts'
import { type Machine, play, topicCounts } from './play.ts'
import type { Scenario } from './scenario.ts'

type Input = readonly [topic: string, key: string, timestamp: number]

/** The value of a record is its timestamp. Returns the values in the topic `out`. */
function run(program: (builder: StreamsBuilder) => unknown, inputs: readonly Input[]): unknown[] {
  const builder = new StreamsBuilder()
  program(builder)
  using driver = new TopologyTestDriver(builder.build(), { ...text, statestoreCacheMaxBytes: 0 })
  for (const [topic, key, timestamp] of inputs)
    driver.createInputTopic<string, string>(topic).pipeInput(key, String(timestamp), { timestamp })
  return driver
    .createOutputTopic('out')
    .readRecordsToList()
    .map(({ value }) => String(value))
}

const concat = (a: string, b: string | null): string => `${a}+${b}`

test('a record exactly one gap after a session continues it', () => {
  for (const isSuppressed of [false, true]) {
    const program = (builder: StreamsBuilder): void => {
      const sessions = builder
        .stream('in', text)
        .groupByKey()
        .windowedBy(new SessionWindows(1000, { graceMs: 0 }))
      const final = isSuppressed
        ? sessions.reduce(concat).suppress({ untilWindowCloses: true })
        : sessions.emitStrategy('onWindowClose').reduce(concat)
      final.toStream(({ key }) => key).to('out', text)
    }
    const results = run(program, [
      ['in', 'a', 5000],
      ['in', 'b', 6000],
      ['in', 'a', 6000],
      ['in', 'c', 9000]
    ])
    assert.deepEqual(results.sort(), ['5000+6000', '6000'])
  }
})

test('suppress keeps a sliding window until no record can have its last timestamp', () => {
  const program = (builder: StreamsBuilder): void =>
    builder
      .stream('in', text)
      .groupByKey()
      .windowedBy(new SlidingWindows(1000, { graceMs: 0 }))
      .reduce(concat)
      .suppress({ untilWindowCloses: true })
      .toStream(({ key }) => key)
      .to('out', text)
  assert.deepEqual(
    run(program, [
      ['in', 'a', 5000],
      ['in', 'a', 5000],
      ['in', 'b', 9000]
    ]),
    ['5000+5000']
  )
})

test('a join with a one-sided window finds a match at its far end', () => {
  const program = (builder: StreamsBuilder): void =>
    builder
      .stream('orders', text)
      .join(builder.stream('payments', text), concat, new JoinWindows(1000, { beforeMs: 0, graceMs: 0 }))
      .to('out', text)
  assert.deepEqual(
    run(program, [
      ['orders', 'a', 5000],
      ['orders', 'b', 6000],
      ['payments', 'a', 6000]
    ]),
    ['5000+6000']
  )
})

for (const delay of ['none', 'async'])
  test(`a buffered record is joined before its table version expires (delay: ${delay})`, async () => {
    await simulate(CALM, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { orders: 1, prices: 1, out: 1 })
      const program: Program = (builder, sleep) => {
        const prices = builder.table('prices', { ...text, historyMs: 1000 })
        builder
          .stream('orders', text)
          .peek(() => (delay === 'async' ? sleep(500) : undefined))
          .join(prices, concat, { ...text, graceMs: 1000 })
          .to('out', text)
      }
      const startMs = sim.node('client').world.clock.now() - 60_000
      const toRecords = (times: number[]) =>
        times.map((time) => ({ key: 'a', value: String(time), timestamp: startMs + time }))
      const results = cluster.follow('out')

      // The price of 5000 is exactly the grace late. The price of 6001 expires it before the next order arrives.
      await sim.complete(cluster.kafka.producer().sendBatch('prices', toRecords([4000, 6000, 5000, 6001])))
      await sim.complete(cluster.kafka.producer().sendBatch('orders', toRecords([5000, 9000])))
      await sim.complete(cluster.instance('a', program).start())
      await sim.advance(5000)
      assert.deepEqual(results, ['a=5000+5000'])
    })
  })

test('a cogroup can repartition two streams without names', () => {
  const program = (builder: StreamsBuilder): void => {
    const [first, second] = ['first', 'second'].map((topic) => builder.stream(topic, text).groupBy(() => 'all', text))
    const add = (_: string, value: string, all: string): string => concat(all, value)
    first
      .cogroup(add)
      .cogroup(second, add)
      .aggregate(() => '0', text)
      .toStream()
      .to('out', text)
  }
  assert.deepEqual(
    run(program, [
      ['first', 'a', 1],
      ['second', 'b', 2]
    ]),
    ['0+1', '0+1+2']
  )
})

test('a left join reports the unmatched records at the end of a backlog', async () => {
  await simulate(CALM, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { orders: 1, payments: 1, out: 1 })
    const program: Program = (builder) =>
      builder
        .stream('orders', text)
        .leftJoin(builder.stream('payments', text), concat, new JoinWindows(1000, { graceMs: 0 }))
        .to('out', text)
    const nowMs = sim.node('client').world.clock.now()
    const orders = [3, 2, 1].map((age) => ({ key: 'a', value: String(age), timestamp: nowMs - age * 5000 }))
    const results = cluster.follow('out')

    await sim.complete(cluster.kafka.producer().sendBatch('orders', orders))
    await sim.complete(cluster.instance('a', program).start())
    await sim.advance(5000)
    assert.deepEqual(results, ['a=3+null', 'a=2+null'])
  })
})

// Without its lag, a task with a second input would wait for this partition.
test('a consumer learns the end of an idle partition that is assigned again', () =>
  withCluster({ topics: { idle: 1 } }, async ({ kafka }) => {
    const partition = { topic: 'idle', partition: 0 }
    await using consumer = kafka.consumer()
    for (let round = 0; round < 2; round++) {
      consumer.assign([])
      consumer.assign([partition])
      await consumer.poll(2000)
      assert.ok(consumer.caughtUpAgoMs(partition) < 2000, `round ${round}`)
    }
  }))

test('a versioned table behind a repartition is restored with all its rows', async () => {
  await simulate(CALM, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { rows: 2, keys: 1, out: 1 })
    const program: Program = (builder) => {
      const table = builder
        .stream('rows', text)
        .repartition({ partitions: 1 })
        .toTable({ ...text, historyMs: 1000 })
      builder.stream('keys', text).leftJoin(table, concat).to('out', text)
    }
    // Each partition has an old and a new row, so the changelog is out of order whichever is read first.
    const nowMs = sim.node('client').world.clock.now()
    const keys = [...'abcd']
    const rows = keys.map((key, at) => ({ key, value: 'row', partition: at % 2, timestamp: nowMs - (4 - at) * 5000 }))
    const results = cluster.follow('out')

    await sim.complete(cluster.kafka.producer().sendBatch('rows', rows))
    const first = cluster.instance('a', program)
    await sim.complete(
      first
        .start()
        .then(() => cluster.sleep(5000))
        .then(() => first.close())
    )
    await sim.complete(cluster.instance('b', program).start())
    await sim.complete(
      cluster.send(
        'keys',
        keys.map((key) => [key, 'key'])
      )
    )
    await sim.advance(5000)
    assert.deepEqual(
      results,
      keys.map((key) => `${key}=key+row`)
    )
  })
})

test('a join refuses a topic of a pattern that has another number of partitions', async () => {
  await simulate(CALM, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { 'orders-eu': 2, payments: 1, out: 1 })
    const program: Program = (builder) =>
      builder
        .stream(/orders-.*/, text)
        .join(builder.stream('payments', text), concat, new JoinWindows(1000, { graceMs: 0 }))
        .to('out', text)
    await sim.complete(assert.rejects(cluster.instance('a', program).start(), { code: 'TOPOLOGY_INVALID' }))
  })
})

test('results are complete after two kills in one rebalance, each of which costs a session timeout', async () => {
  await simulate(CALM, async (sim) => {
    const timestamp = sim.node('client').world.clock.now()
    const row = { id: 0, key: 'a', via: 'b', target: 'c', partition: 0, timestamp, sentAt: timestamp }
    const plain = { isExplicit: true, isPattern: false, slowPartition: 0, slowVia: '', slowMs: 0, unused: undefined }
    const route = { ...plain, repartitions: 2, viaPartitions: 1 }
    const kill = { action: 'kill', afterMs: 500, downMs: 0, instance: 0 } as const
    const scenario: Scenario = {
      query: { kind: 'tableAggregate', historyMs: 1000 },
      graceMs: 0,
      disorderMs: 0,
      partitions: 1,
      routes: { left: route, right: route },
      events: [{ ...row, side: 'left', role: 'data' }],
      backlog: 1,
      instances: 1,
      faults: [kill, kill],
      options: {}
    }

    const { inputs, outputs } = topicCounts(scenario, 'app')
    const cluster = await SimulatedCluster.start(sim, { ...inputs, ...outputs })
    const sleep = (ms: number) => cluster.sleep(ms)
    let machineCount = 0
    const createMachine = (): Machine => {
      const node = sim.node(`instance-${machineCount++}`)
      return { options: cluster.login(node.world), sleep, kill: () => node.kill(), freeze: sleep }
    }
    await sim.complete(play(scenario, { name: 'app', kafka: cluster.kafka, sleep, createMachine }))
  })
})
