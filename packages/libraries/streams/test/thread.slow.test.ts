// The thread in virtual time: its commits, and what slow or failing functions cost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { SlicedTurnBudget, type World } from '@odradek/world'
import { TimeWindows } from '../src/dsl/windows.ts'
import { StreamRecord } from '../src/processor/record.ts'
import { currentSignal } from '../src/processor/stream-functions.ts'
import type { ProcessorContext } from '../src/processor/types.ts'
import { exactlyOnce, type Program, SESSION_MS, SimulatedCluster, text } from './simulated.ts'

function scenario(name: string, run: (cluster: SimulatedCluster) => Promise<void>, brokerCount = 1): void {
  test(name, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      await sim.complete(run(await SimulatedCluster.start(sim, { in: 1, out: 1 }, brokerCount)))
    })
  })
}

function withClock(world: World, monotonicMs: () => number): World {
  const clock = { now: () => world.clock.now(), monotonicMs }
  return { ...world, clock, turnBudget: new SlicedTurnBudget(clock, world.timers) }
}

const numbered = (count: number, key?: string): [string, string][] =>
  Array.from({ length: count }, (_, at) => [key ?? `k${at}`, String(at)])

for (const hasInput of [true, false])
  scenario(
    `a frozen instance commits nothing that its punctuator writes, ${hasInput ? 'after' : 'without'} input`,
    async (cluster) => {
      let dueMs = Number.POSITIVE_INFINITY
      const fired: string[] = []
      const refunding =
        (name: string): Program =>
        (builder) =>
          builder
            .stream('in', text)
            .process(() => ({
              init(context: ProcessorContext<string, string>) {
                context.schedule(200, 'WALL_CLOCK_TIME', (now) => {
                  if (cluster.sim.nowMs < dueMs || fired.includes(name)) return
                  fired.push(name)
                  context.forward(new StreamRecord('refund', name, now))
                })
              },
              process() {}
            }))
            .to('out', text)
      const refunds = cluster.follow('out')
      if (hasInput) await cluster.send('in', numbered(1))
      await cluster.instance('a', refunding('a'), exactlyOnce).start()
      await cluster.sleep(1000)
      cluster.sim.node('a').suspend()
      dueMs = cluster.sim.nowMs + 1
      await cluster.instance('b', refunding('b'), exactlyOnce).start()
      await cluster.until(() => refunds.length > 0)
      // The heartbeat must not tell the instance first.
      cluster.sim.network.clog('broker-1', 'a', 500)
      cluster.sim.node('a').resume()
      await cluster.sleep(4000)
      assert.deepEqual(fired, ['b', 'a'])
      assert.deepEqual(refunds, ['refund=b'])
    }
  )

scenario('the calls of a busy key are committed as they end', async (cluster) => {
  let calls = 0
  await cluster.send('in', numbered(300, 'busy'))
  const results = cluster.follow('out')
  const program: Program = (builder, sleep) =>
    builder
      .stream('in', text)
      .mapValues((_, value) => sleep(250).then(() => `${value} of ${++calls}`))
      .to('out', text)
  await cluster.instance('a', program, exactlyOnce).start()
  await cluster.until(() => results.length > 0, 4000)
  await cluster.until(() => results.length > 12)
  assert.equal(results[12], 'busy=12 of 13')
})

scenario(
  'a flush that outlasts the transaction and the poll interval is committed at the first try',
  async (cluster) => {
    const calls = { begun: 0, ended: 0, most: 0 }
    await cluster.send('in', numbered(60))
    const results = cluster.follow('out')
    const program: Program = (builder, sleep) =>
      builder
        .stream('in', text)
        .toTable({ ...text, store: 's' })
        .toStream()
        .peek(async () => {
          calls.most = Math.max(calls.most, ++calls.begun - calls.ended)
          await sleep(250)
          calls.ended++
        })
        .to('out', text)
    const limits = { producer: { transactionTimeoutMs: 1000 }, consumer: { maxPollIntervalMs: 3000 } }
    await cluster.instance('a', program, { ...exactlyOnce, ...limits, maxInFlightCallsPerTask: 3 }).start()
    await cluster.until(() => results.length === 60, 10_000)
    assert.deepEqual(calls, { begun: 60, ended: 60, most: 3 })
  }
)

scenario(
  'slow synchronous functions leave turns to the event loop, even behind a flatMap and a cache',
  async (cluster) => {
    const { sim } = cluster
    const { world } = sim.node('a')
    let [busyMs, callsInTurn, most, calls] = [0, 0, 0, 0]
    const busyWorld = withClock(world, () => world.clock.monotonicMs() + busyMs)
    const slow = (): void => {
      busyMs += 11
      calls++
      most = Math.max(most, ++callsInTurn)
    }
    sim.addInvariant('a new turn', () => {
      callsInTurn = 0
    })
    await cluster.send('in', numbered(10))
    const program: Program = (builder) => {
      const stream = builder.stream('in', text)
      stream.foreach(slow)
      stream
        .filter((key) => key === 'k9')
        .flatMapValues(() => [1, 2, 3, 4, 5, 6])
        .foreach(slow)
      stream
        .toTable({ ...text, store: 's' })
        .toStream()
        .foreach(slow)
    }
    await cluster.instance('a', program, { world: busyWorld, commitIntervalMs: 2000 }).start()
    await cluster.until(async () => (await cluster.committed('in')) === 10)
    assert.equal(calls, 26)
    assert.ok(most <= 2, `${most} slow calls in one turn`)
  }
)

scenario(
  'a thread with a backlog gets half of a process whose other work takes 100 ms in each turn',
  async (cluster) => {
    const { world } = cluster.sim.node('a')
    let [calls, otherMs] = [0, 0]
    const busyWorld = withClock(world, () => world.clock.monotonicMs() + calls + otherMs)
    const blockEachTurn = (): void => {
      otherMs += 100
      if (calls < 1000) world.timers.defer(blockEachTurn)
    }
    await cluster.send('in', numbered(1000))
    const program: Program = (builder) =>
      builder.stream('in', text).foreach(() => void (calls++ === 0 && world.timers.defer(blockEachTurn)))
    const options = { world: busyWorld, consumer: { maxPollRecords: 20 }, commitIntervalMs: 60_000 }
    await cluster.instance('a', program, options).start()
    await cluster.until(() => calls === 1000)
    assert.ok(otherMs <= 1500, `1000 ms of records took ${otherMs} ms of other work`)
  }
)

scenario('a function that blocks beyond the transaction after many quick calls is not repeated', async (cluster) => {
  const { sim } = cluster
  const node = sim.node('a')
  const { clock } = node.world
  const calls: string[] = []
  let endMs = 0
  const block = (key: string): void => {
    if (calls.push(key) !== 100) return
    endMs = clock.monotonicMs() + 20_000
    node.suspend()
    sim.at(20_000, 'the call ends', () => node.resume())
  }
  const results = cluster.follow('out')
  const world = withClock(node.world, () => Math.max(endMs, clock.monotonicMs()))
  const limits = { producer: { transactionTimeoutMs: 1000, lingerMs: 0 }, consumer: { sessionTimeoutMs: 60_000 } }
  const program: Program = (builder) => builder.stream('in', text).peek(block).to('out', text)
  await cluster.instance('a', program, { ...exactlyOnce, ...limits, commitIntervalMs: 500, world }).start()
  await cluster.send('in', numbered(1))
  await cluster.until(() => results.length === 1)
  await cluster.send('in', numbered(98))
  await cluster.sleep(100)
  await cluster.send('in', numbered(1))
  await cluster.until(() => results.length === 100)
  assert.equal(calls.length, 100)
})

test('the slow calls of one thread wait for the transaction of another', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { in: 1, other: 1, out: 1 }, 1, {
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500'
    })
    const node = sim.node('a')
    const { clock } = node.world
    let [quickCalls, slowCalls, endMs] = [0, 0, 0]
    const block = (): void => {
      slowCalls++
      endMs = clock.monotonicMs() + 4000
      node.suspend()
      sim.at(4000, 'the call ends', () => node.resume())
    }
    const world = withClock(node.world, () => Math.max(endMs, clock.monotonicMs()))
    const program: Program = (builder) => {
      builder
        .stream('in', text)
        .peek(() => quickCalls++)
        .to('out', text)
      builder.stream('other', text).foreach(block)
    }
    const limits = { producer: { transactionTimeoutMs: 2000 }, consumer: { sessionTimeoutMs: 60_000 } }
    const run = async (): Promise<void> => {
      const results = cluster.follow('out')
      await cluster.instance('a', program, { ...exactlyOnce, ...limits, numStreamThreads: 2, world }).start()
      await cluster.sleep(5000)
      await cluster.send('other', numbered(12))
      await cluster.until(() => slowCalls > 1)
      for (let count = 1; count <= 3; count++) {
        await cluster.send('in', numbered(1))
        await cluster.until(() => results.length === count, 120_000)
      }
      assert.equal(quickCalls, 3)
    }
    await sim.complete(run())
  })
})

scenario('a failure aborts the calls under way, and no other call begins', async (cluster) => {
  const begun: string[] = []
  let signal: AbortSignal | undefined
  await cluster.send('in', [...numbered(5, 'failing'), ['other', 'slow']])
  const program: Program = (builder, sleep) =>
    builder.stream('in', text).foreach(async (_, value) => {
      begun.push(value)
      if (value === 'slow') signal = currentSignal()
      await sleep(value === 'slow' ? 1000 : 20)
      assert.notEqual(value, '0')
    })
  const streams = cluster.instance('a', program)
  await streams.start()
  await cluster.until(() => streams.state === 'ERROR')
  await cluster.sleep(2000)
  assert.deepEqual([begun, signal?.aborted, await cluster.committed('in')], [['0', 'slow'], true, undefined])
})

scenario('close with a timeout aborts a call, and begins none of those that wait for it', async (cluster) => {
  const signals: AbortSignal[] = []
  await cluster.send('in', numbered(3, 'k'))
  const streams = cluster.instance('a', (builder, sleep) =>
    builder.stream('in', text).foreach(() => signals.push(currentSignal()) && sleep(1000))
  )
  await streams.start()
  await cluster.until(() => signals.length > 0)
  await streams.close({ timeoutMs: 100 })
  await cluster.sleep(3000)
  assert.deepEqual([signals.map(({ aborted }) => aborted), await cluster.committed('in')], [[true], undefined])
})

scenario('close waits for the calls under way and for the close of a processor', async (cluster) => {
  const events: string[] = []
  await cluster.send('in', numbered(1))
  const streams = cluster.instance('a', (builder, sleep) =>
    builder.stream('in', text).process(() => ({
      process: () => events.push('begun') && sleep(1000).then(() => events.push('processed')),
      close: () => sleep(1000).then(() => events.push('closed'))
    }))
  )
  await streams.start()
  await cluster.until(() => events.length > 0)
  await streams.close()
  assert.deepEqual([events, await cluster.committed('in')], [['begun', 'processed', 'closed'], 1])
})

scenario('at_least_once commits no offset before the broker has its output', async (cluster) => {
  await cluster.send('in', numbered(1))
  const results = cluster.follow('out')
  const program: Program = (builder) => builder.stream('in', text).to('out', text)
  await cluster.instance('a', program, { commitIntervalMs: 100, producer: { lingerMs: 20_000 } }).start()
  await cluster.until(async () => (await cluster.committed('in')) === 1)
  cluster.sim.node('a').kill()
  await cluster.until(() => results.length === 1, 1000)
})

scenario(
  'a table is restored from its topic up to the committed offset, so later records are changes',
  async (cluster) => {
    const changes: string[] = []
    const program: Program = (builder) =>
      builder
        .table('in', { ...text, store: 's' })
        .groupBy((_, value) => [value, value], text)
        .count()
        .toStream()
        .foreach((key, count) => changes.push(`${key}:${count}`))
    for (const value of ['old', 'new']) {
      await cluster.send('in', [['k', value]])
      await using streams = cluster.instance('a', program, { commitIntervalMs: 100 })
      await streams.start()
      await cluster.sleep(1000)
    }
    assert.deepEqual(changes, ['old:1', 'old:0', 'new:1'])
  }
)

scenario('a window that the clock has closed stays closed after a restart', async (cluster) => {
  const results = cluster.follow('out')
  const program: Program = (builder) =>
    builder
      .stream('in', text)
      .groupByKey()
      .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
      .reduce((a, b) => a + b)
      .suppress({ untilWindowCloses: true })
      .toStream(({ key }) => key)
      .to('out', text)
  for (const value of ['first', 'late']) {
    await cluster.kafka.producer().send('in', { key: 'k', value, timestamp: 5000 })
    await using streams = cluster.instance('a', program, { streamTimeIdleAdvanceMs: 1000 })
    await streams.start()
    await cluster.sleep(1500)
    assert.equal(results.length, value === 'first' ? 0 : 1)
    await cluster.sleep(1500)
  }
  assert.deepEqual(results, ['k=first'])
})

for (const groupProtocol of ['classic', 'streams'] as const)
  scenario(
    `internal topics of a ${groupProtocol} group are replicated and used while the metadata of a broker lags`,
    async (cluster) => {
      await cluster.send('in', numbered(4))
      const results = cluster.follow('out')
      const program: Program = (builder) =>
        builder
          .stream('in', text)
          .groupBy(() => 'all', { ...text, name: 'all' })
          .reduce((a, b) => a + b, { store: 's' })
          .toStream()
          .to('out', text)
      cluster.metadataDelayMs = 2 * SESSION_MS
      const options = { ...exactlyOnce, groupProtocol, replicationFactor: 2, brokers: ['broker-2:9092'] }
      await cluster.instance('a', program, options).start()
      await cluster.until(() => results.includes('all=0123'))
      const topics = await cluster.kafka.admin().describeTopics(['app-all-repartition', 'app-s-changelog'])
      for (const { partitions } of topics.values()) {
        assert.equal(partitions.length, 1)
        assert.equal(partitions[0].replicas.length, 2)
      }
    },
    2
  )

for (const sessionMsMax of [1_800_000, 29_000])
  test(`calls that block longer than the session cost it once, with group.max.session.timeout.ms=${sessionMsMax}`, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { in: 1, out: 1 }, 1, {
        'group.max.session.timeout.ms': String(sessionMsMax)
      })
      const node = sim.node('a')
      const { clock } = node.world
      // Virtual time stands still in a call, so the clock of the instance shows the end of the call until then.
      let [calls, endMs] = [0, 0]
      const block = (): void => {
        calls++
        endMs = clock.monotonicMs() + 2 * SESSION_MS
        node.suspend()
        sim.at(2 * SESSION_MS, 'the call ends', () => node.resume())
      }
      const world = withClock(node.world, () => Math.max(endMs, clock.monotonicMs()))
      const program: Program = (builder) => builder.stream('in', text).peek(block).to('out', text)
      const run = async (): Promise<void> => {
        await cluster.send('in', numbered(4))
        const results = cluster.follow('out')
        await cluster.instance('a', program, { ...exactlyOnce, world }).start()
        await cluster.until(() => results.length >= 4)
        assert.deepEqual(results, ['k0=0', 'k1=1', 'k2=2', 'k3=3'])
        assert.ok(calls <= 6, `${calls} calls`)
      }
      await sim.complete(run())
    })
  })

scenario('a partitioner sees a value as it was forwarded, although its processor changes it later', async (cluster) => {
  await cluster.kafka.admin().createTopics([{ name: 'two', numPartitions: 2 }])
  await cluster.send('in', numbered(1))
  const [all, first] = [cluster.follow('two', 2), cluster.follow('two', 1)]
  const value = { serialize: ({ to }: { to: number }) => Buffer.from(String(to)), deserialize: () => ({ to: -1 }) }
  const program: Program = (builder) =>
    builder
      .stream('in', text)
      .flatMapValues(function* () {
        for (const reused = { to: 0 }; reused.to < 2; reused.to++) yield reused
      })
      .to('two', { key: text.key, value, partitioner: (_topic, _key, given) => Math.min(1, given?.to ?? 0) })
  await cluster.instance('a', program, exactlyOnce).start()
  await cluster.until(() => all.length === 2)
  await cluster.sleep(1000)
  assert.deepEqual(first, ['k0=0'])
})
