// A task is idle only when a recent response shows that its partitions have no further records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { JoinWindows, TimeWindows } from '../src/dsl/windows.ts'
import { exactlyOnce, type Program, SimulatedCluster, text } from './simulated.ts'

const consumer = { sessionTimeoutMs: 45_000 }

const counting =
  (repartitions: number): Program =>
  (builder) => {
    let stream = builder.stream('in', text)
    for (let left = repartitions; left > 0; left--) stream = stream.repartition()
    stream
      .groupByKey()
      .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
      .emitStrategy('onWindowClose')
      .count()
      .toStream()
      .map(({ window }, count) => [String(window.start), String(count)])
      .to('out', text)
  }

/** Each returns the function that ends it. */
const obstacles: Record<string, (cluster: SimulatedCluster) => Promise<() => unknown>> = {
  async 'an outage'({ sim }) {
    sim.network.isolate('a')
    return () => sim.network.heal('a')
  },
  async 'an open transaction'({ kafka }) {
    const other = kafka.producer({ transactionalId: 'other' })
    await other.initTransactions()
    other.beginTransaction()
    await other.send('in', { key: 'k', value: 'aborted' })
    return () => other.abortTransaction()
  }
}

for (const [name, begin] of Object.entries(obstacles))
  for (const repartitions of [0, 2])
    test(`the clock closes no window while ${name} hides records, after ${repartitions} repartitions`, async () => {
      await simulate({ seed: 1 }, async (sim) => {
        const cluster = await SimulatedCluster.start(sim, { in: 1, out: 1 })
        const results = cluster.follow('out')
        const producer = cluster.kafka.producer()
        const write = async (count: number): Promise<void> => {
          for (let left = count; left > 0; left--, await cluster.sleep(500))
            await producer.send('in', { key: 'k', value: 'view' })
        }
        const run = async (): Promise<void> => {
          const guarantee = name === 'an outage' ? {} : exactlyOnce
          await cluster
            .instance('a', counting(repartitions), { ...guarantee, consumer, streamTimeIdleAdvanceMs: 2000 })
            .start()
          await write(4)
          const end = await begin(cluster)
          await write(16)
          await end()
          await cluster.until(() => results.reduce((sum, each) => sum + Number(each.split('=')[1]), 0) === 20)
        }
        await sim.complete(run())
      })
    })

test('a join waits for a partition whose broker has stopped responding', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, {}, 2)
    const joining: Program = (builder) =>
      builder
        .stream('orders', text)
        .leftJoin(builder.stream('payments', text), (_, payment) => payment, new JoinWindows(100, { graceMs: 0 }), {
          logging: false
        })
        .foreach((_, payment) => void results.push(payment))
    const results: (string | null)[] = []
    const run = async (): Promise<void> => {
      const topics = ['orders', 'payments'].map((name, at) => ({ name, replicasAssignments: { 0: [at + 1] } }))
      await cluster.kafka.admin().createTopics(topics)
      await cluster.instance('a', joining, { consumer }).start()
      await cluster.sleep(1000)
      sim.network.partition(['a'], ['broker-2'])
      await cluster.sleep(3000)
      for (let at = 0; at < 3; at++, await cluster.sleep(1200))
        await Promise.all(topics.map(({ name }) => cluster.send(name, [[`k${at}`, 'paid']])))
      sim.network.heal('a')
      await cluster.until(() => results.length >= 3)
      assert.deepEqual(results, ['paid', 'paid', 'paid'])
    }
    await sim.complete(run())
  })
})
