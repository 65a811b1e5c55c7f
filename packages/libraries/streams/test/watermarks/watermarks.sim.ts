// Event time behind a repartition: what it waits for, and what it costs.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { CALM } from '@odradek/testkit/cluster'
import type { KStream } from '../../src/dsl/k-stream.ts'
import { TimeWindows } from '../../src/dsl/windows.ts'
import type { StreamRecord } from '../../src/processor/record.ts'
import type { ProcessorContext } from '../../src/processor/types.ts'
import { LEAD_MAX } from '../../src/watermarks/lead.ts'
import { exactlyOnce, type Program, type SimulatedCluster, text } from '../simulated.ts'
import { openTransaction, scenario, write } from './support.ts'

function countWindows(
  stream: KStream<string, string>,
  onFinal: (end: number, count: number) => void,
  sizeMs = 1000
): void {
  stream
    .groupByKey()
    .windowedBy(new TimeWindows(sizeMs, { graceMs: 0 }))
    .emitStrategy('onWindowClose')
    .count()
    .toStream()
    .foreach(({ window }, count) => onFinal(window.end, Number(count)))
}

/** Starts two instances, and returns the time of each window's last final result. */
async function startCounting(cluster: SimulatedCluster, repartitions: number): Promise<Map<number, number>> {
  const { clock } = cluster.sim.node('client').world
  const closedAtMs = new Map<number, number>()
  const program: Program = (builder) => {
    let stream = builder.stream('in', text)
    for (let left = repartitions; left > 0; left--) stream = stream.repartition()
    countWindows(stream, (end) => closedAtMs.set(end, clock.now()), 170)
  }
  for (const node of ['a', 'b']) {
    await cluster.instance(`${node}${repartitions}`, program, { applicationId: `app${repartitions}` }).start()
    await cluster.sleep(430)
  }
  return closedAtMs
}

// A slow network or disk would delay the three applications by different times.
scenario(
  'each repartition delays final results by at most 200 ms, and idling is free',
  async (cluster) => {
    const { clock } = cluster.sim.node('client').world
    const [direct, ...repartitioned] = await Promise.all([0, 1, 2].map((count) => startCounting(cluster, count)))
    await cluster.sleep(3000)
    const producer = cluster.kafka.producer()
    const phases = [
      { count: 250, gapMs: 23, partitions: (at: number) => [at % 2] },
      { count: 30, gapMs: 131, partitions: () => [0, 1] },
      { count: 6, gapMs: 1370, partitions: () => [0, 1] }
    ]
    for (const { count, gapMs, partitions } of phases) {
      for (let at = 0; at < count; at++, await cluster.sleep(gapMs)) {
        const record = { key: 'k', value: 'v', timestamp: clock.now() }
        await producer.sendBatch(
          'in',
          partitions(at).map((partition) => ({ ...record, partition }))
        )
      }
      await cluster.sleep(2500)
    }

    assert.ok(direct.size >= 50, String(direct.size))
    for (const [at, closedAtMs] of repartitioned.entries()) {
      const delaysMs = [...direct].map(([end, directMs]) => (closedAtMs.get(end) ?? Number.NaN) - directMs)
      assert.ok(Math.max(...delaysMs) <= 200 * (at + 1), String(delaysMs))
    }

    const requests = mock.method(Object.getPrototypeOf(cluster.admin), 'listConsumerGroupOffsets')
    await cluster.sleep(10_000)
    assert.equal(requests.mock.callCount(), 0)
    await write(cluster, 'in', 0, [clock.now()])
    await cluster.until(() => requests.mock.callCount() > 0)
    requests.mock.restore()
  },
  CALM
)

scenario(
  'a backlog keeps a bounded number of windows open, and does not wait for a long commit interval',
  async (cluster) => {
    const length = 2.5 * LEAD_MAX
    await write(
      cluster,
      'in',
      0,
      Array.from({ length }, (_, at) => 1000 + 100 * at)
    )
    const blocking = await openTransaction(cluster, 1)
    let [read, counted, openMax] = [0, 0, 0]
    const program: Program = (builder) => {
      const stream = builder
        .stream('in', text)
        .repartition()
        .peek(() => {
          openMax = Math.max(openMax, ++read - counted)
        })
      countWindows(stream, (_, count) => {
        counted += count
      })
    }
    const streams = cluster.instance('a', program, { processingGuarantee: 'at_least_once', commitIntervalMs: 600_000 })
    await streams.start()
    await cluster.sleep(10_000)

    assert.equal(counted, 0)
    assert.match(streams.health().waiting?.find(({ kind }) => kind === 'watermark')?.message ?? '', /in-1$/)
    const lag = [...streams.metrics()].find(({ name }) => name === 'watermark-lag-ms')
    assert.deepEqual([lag?.tags.topic, lag?.tags.partition], ['in', '1'])

    await blocking.abortTransaction()
    await cluster.sleep(10_000)
    assert.equal(read, length)
    assert.ok(openMax < 1.2 * LEAD_MAX, String(openMax))
  }
)

scenario('a stream-time punctuation waits for the slowest partition', async (cluster) => {
  await write(cluster, 'in', 0, [1000, 5000])
  const blocking = await openTransaction(cluster, 1)
  const events: string[] = []
  const program: Program = (builder) =>
    builder
      .stream('in', text)
      .repartition()
      .process(() => ({
        init: (context: ProcessorContext) =>
          void context.schedule(
            1000,
            'STREAM_TIME',
            (time) => void events.push(`${time}=${context.currentStreamTimeMs()}`)
          ),
        process: ({ timestamp }) => void events.push(String(timestamp))
      }))
  await cluster.instance('a', program).start()
  await cluster.sleep(3000)
  await blocking.commitTransaction()
  await cluster.until(() => events.length >= 6)
  assert.deepEqual(events, ['500', '500=500', '1000', '1000=1000', '5000', '5000=5000'])
})

scenario('a timer that a record sets does not fire before a slower partition has reached its time', async (cluster) => {
  await write(cluster, 'in', 0, [9000])
  const blocking = await openTransaction(cluster, 1)
  const events: string[] = []
  const program: Program = (builder) =>
    builder
      .stream('in', text)
      .repartition({ partitions: 1 })
      .process(() => {
        let context: ProcessorContext
        return {
          init(given: ProcessorContext) {
            context = given
          },
          process({ timestamp }) {
            events.push(String(timestamp))
            const onTimeout = () => void events.push(`timeout of ${timestamp}`)
            context.schedule(1e9, 'STREAM_TIME', onTimeout, { startMs: timestamp + 1000 })
          }
        }
      })
  await cluster.instance('a', program).start()
  await cluster.sleep(3000)
  await blocking.send('in', { partition: 1, key: 'k', value: 'v', timestamp: 1200 })
  await blocking.commitTransaction()
  await cluster.sleep(3000)
  assert.deepEqual(events, ['9000', '500', '1200', 'timeout of 500', 'timeout of 1200'])
})

scenario(
  'sorted tasks in a row, beside other input, finish a backlog that is longer than the lead',
  async (cluster) => {
    const length = 1.2 * LEAD_MAX
    const times = (count: number, gapMs: number) => Array.from({ length: count }, (_, at) => 1000 + gapMs * at)
    await cluster.admin.createTopics([{ name: 'rare', numPartitions: 1 }])
    await write(cluster, 'in', 0, times(length, 10))
    await write(cluster, 'in', 1, times(length / 100, 1000))
    await write(cluster, 'rare', 0, times(2, 10 * length - 10))

    const seen: number[][] = [[], []]
    const record = (stage: number) => () => {
      let context: ProcessorContext<string, string>
      return {
        init(given: ProcessorContext<string, string>) {
          context = given
          context.schedule(1000, 'STREAM_TIME', () => {})
        },
        process(each: StreamRecord<string, string>) {
          seen[stage].push(context.currentStreamTimeMs() === each.timestamp ? each.timestamp : -1)
          context.forward(each)
        }
      }
    }
    const program: Program = (builder) =>
      builder
        .stream('in', text)
        .repartition({ partitions: 1 })
        .merge(builder.stream('rare', text))
        .process(record(0))
        .repartition({ ...text, partitions: 1 })
        .process(record(1))
    await cluster.instance('a', program, { commitIntervalMs: 600_000 }).start()
    const expected = [...times(length, 10), ...times(length / 100, 1000), ...times(2, 10 * length - 10)]
    await cluster.until(() => seen[1].length === expected.length)
    expected.sort((a, b) => a - b)
    assert.ok(seen.every((own) => own.every((time, at) => time === expected[at])))
  }
)

for (const added of ['partition', 'topic'])
  scenario(`windows wait for an added ${added} of a pattern`, async (cluster) => {
    const counts: number[] = []
    const program: Program = (builder) =>
      countWindows(builder.stream(/^in.*/, text).repartition({ partitions: 1 }), (_, count) => counts.push(count))
    await cluster.instance('a', program).start()
    await write(cluster, 'in', 0, [1000])
    await cluster.sleep(4000)
    if (added === 'topic') await cluster.admin.createTopics([{ name: 'in2', numPartitions: 3 }])
    else await cluster.admin.createPartitions({ in: 3 })
    await cluster
      .connect(cluster.sim.node('b').world)
      .producer()
      .send(added === 'topic' ? 'in2' : 'in', { partition: 2, key: 'k', value: 'v', timestamp: 1500 })
    await write(cluster, 'in', 0, [3000])
    await cluster.sleep(10_000)
    assert.deepEqual(counts, [2])
  })

scenario('active and standby stores expire by the watermark', async (cluster) => {
  const program: Program = (builder) =>
    builder
      .stream('in', text)
      .repartition({ partitions: 1 })
      .groupByKey()
      .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
      .count({ store: 'counts' })
  const instances = ['a', 'b'].map((node) => cluster.instance(node, program, { ...exactlyOnce, numStandbyReplicas: 1 }))
  await Promise.all(instances.map((each) => each.start()))
  for (const timestamp of [1000, 500_000, 500_001]) {
    await write(cluster, 'in', 0, [timestamp])
    await cluster.sleep(5000)
  }
  for (const streams of instances) {
    const store = streams.windowStore('counts', { staleStores: true })
    assert.deepEqual(
      [...store.all()].map(([{ window }]) => window.start),
      [500_000]
    )
  }
})

scenario('windows close behind the cycle of a foreign-key join', async (cluster) => {
  await cluster.admin.createTopics([{ name: 'rows', numPartitions: 2 }])
  const counts: number[] = []
  const program: Program = (builder) => {
    const joined = builder.table('in', text).join(
      builder.table('rows', text),
      () => 'k',
      (left: string) => left
    )
    countWindows(joined.toStream({ tombstones: 'drop' }).repartition(), (_, count) => counts.push(count))
  }
  await cluster.instance('a', program).start()
  await cluster.kafka.producer().send('rows', { key: 'k', value: 'v', timestamp: 0 })
  for (const timestamp of [1000, 5000]) {
    await cluster.kafka.producer().send('in', { key: 'k', value: String(timestamp), timestamp })
    await cluster.sleep(8000)
  }
  assert.deepEqual(counts, [1])
})
