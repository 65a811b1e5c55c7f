// A deployment that changes the grace period emits the final result of each window exactly once.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import {
  KafkaStreams,
  type KGroupedStream,
  type KTable,
  SessionWindows,
  SlidingWindows,
  StreamsBuilder,
  TimeWindows,
  type Windowed
} from '../../src/index.ts'
import { decodeOffsetMetadata, encodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { text } from '../simulated.ts'

type Count = (grouped: KGroupedStream<string, string>) => KTable<Windowed<string>, number>

const START = 600_000
const LONG_MS = 600_000
const topics = { in: 1, out: 1 }
/** Sessions have the methods of time windows that are used here. */
const kinds = { tumbling: TimeWindows, sliding: SlidingWindows, session: SessionWindows } as unknown as Record<
  string,
  typeof TimeWindows
>

async function start(cluster: SimulatedCluster, count: Count, node = 'a'): Promise<KafkaStreams> {
  const builder = new StreamsBuilder()
  count(builder.stream('in', text).groupByKey())
    .toStream()
    .map(({ key }, total) => [key, `${key}=${total}`])
    .to('out', text)
  const { world } = cluster.machine(node)
  const options = { applicationId: 'app', brokers: cluster.brokers, world, numStandbyReplicas: 1 }
  const streams = new KafkaStreams(builder.build(), options)
  await streams.start()
  return streams
}

/** Sends one record for each key, at this time after `START`. */
async function send(cluster: SimulatedCluster, times: Record<string, number>): Promise<void> {
  await using producer = cluster.kafka.producer()
  for (const [key, ms] of Object.entries(times)) await producer.send('in', { key, value: 'v', timestamp: START + ms })
  await cluster.sleep(4000)
}

async function run(cluster: SimulatedCluster, count: Count, times: Record<string, number>): Promise<void> {
  await using _streams = await start(cluster, count)
  await send(cluster, times)
}

/** Release 0.12 commits no close times. */
async function forgetCloseTimes({ admin }: SimulatedCluster): Promise<void> {
  const [{ offsets }] = (await admin.listConsumerGroupOffsets(['app'])).values()
  const { offset, metadata: stored } = offsets.get('in-0') ?? assert.fail()
  const { partitionTime, processors } = decodeOffsetMetadata(stored)
  const kept = [...processors].filter(([name]) => !/^#\?[ca]/.test(name))
  const metadata = encodeOffsetMetadata({ partitionTime, processors: new Map(kept) })
  await admin.alterConsumerGroupOffsets('app', [{ topic: 'in', partition: 0, offset, metadata }])
}

for (const [kind, Windows] of Object.entries(kinds)) {
  const onClose =
    (graceMs: number): Count =>
    (grouped) =>
      grouped.windowedBy(new Windows(1000, { graceMs })).emitStrategy('onWindowClose').count({ store: 'counts' })
  const suppressed =
    (graceMs: number): Count =>
    (grouped) =>
      grouped
        .windowedBy(new Windows(1000, { graceMs }))
        .count({ store: 'counts' })
        .suppress({ untilWindowCloses: true })

  for (const hasStandby of [false, true]) {
    test(`a shorter grace loses no waiting ${kind} window in a ${hasStandby ? 'standby' : 'restoration'}`, () =>
      withCluster({ topics }, async (cluster) => {
        await using before = await start(cluster, onClose(LONG_MS))
        await cluster.sleep(5000)
        await using _standby = hasStandby ? await start(cluster, onClose(0), 'b') : undefined
        await cluster.sleep(5000)
        // A standby's time follows the commits that it has seen.
        for (const times of [{ a: 0 }, { b: 200_000 }, { c: 400_000 }] as Record<string, number>[])
          await send(cluster, times)
        await before.close()

        await (hasStandby ? send(cluster, { d: 500_000 }) : run(cluster, onClose(0), { d: 500_000 }))
        assert.deepEqual(await cluster.values('out'), ['a=1', 'b=1', 'c=1'])
      }))
  }

  for (const graceMs of [0, 20_000]) {
    test(`a longer grace reopens no ${kind} window that 0.12 has closed with a grace of ${graceMs}`, () =>
      withCluster({ topics }, async (cluster) => {
        await run(cluster, suppressed(graceMs), { a: 0, b: 60_000 })
        await forgetCloseTimes(cluster)
        // Only the first instance of a deployment sees the previous description.
        await run(cluster, suppressed(LONG_MS), {})

        await run(cluster, suppressed(LONG_MS), { a: 0, c: 60_000 - graceMs, d: 2 * LONG_MS })
        assert.deepEqual((await cluster.values('out')).toSorted(), ['a=1', 'b=1', 'c=1'])
      }))
  }
}
