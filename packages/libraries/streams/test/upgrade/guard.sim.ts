// Which commits stop an older member. test/release/streams-rollback.e2e.ts shows that release 0.12 fails on them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { KafkaStreams, type KStream, type ProcessorContext, StreamsBuilder, TimeWindows } from '../../src/index.ts'
import { decodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { exactlyOnce, text } from '../simulated.ts'

type Program = (input: KStream<string, string>) => unknown

const setup = { topics: { in: 3 } }
const windows = new TimeWindows(1000, { graceMs: 0 })
const countFinal: Program = (input) => input.groupByKey().windowedBy(windows).emitStrategy('onWindowClose').count()
const countUpdates: Program = (input) => input.groupByKey().windowedBy(windows).count()
const punctuate: Program = (input) =>
  input.repartition({ name: 'all', partitions: 1 }).process(() => ({
    init: (context: ProcessorContext) => void context.schedule(1000, 'STREAM_TIME', () => {}),
    process() {}
  }))

async function isGuarded({ admin }: SimulatedCluster): Promise<boolean> {
  const [{ offsets }] = (await admin.listConsumerGroupOffsets(['app'])).values()
  assert.ok(offsets.size > 0)
  return offsets.values().some((each) => decodeOffsetMetadata(each?.metadata).isGuarded)
}

/** Sends records that are this far ahead of the clock. Returns whether the last commit is guarded. */
async function run(cluster: SimulatedCluster, program: Program, leadsMs: number[], partition = 0): Promise<boolean> {
  const builder = new StreamsBuilder()
  program(builder.stream('in', text))
  const { world } = cluster.machine('a')
  const streams = new KafkaStreams(builder.build(), {
    applicationId: 'app',
    brokers: cluster.brokers,
    world,
    ...exactlyOnce
  })
  await streams.start()

  const nowMs = Math.floor(world.clock.now())
  await using producer = cluster.kafka.producer()
  for (const leadMs of leadsMs)
    await producer.send('in', { key: 'k', value: 'v', partition, timestamp: nowMs + leadMs })
  await cluster.sleep(3000)
  assert.ok(!(await isGuarded(cluster)), 'a running task has no guard')
  await streams.close()
  return isGuarded(cluster)
}

test('held records are guarded only while a later one is done', () =>
  withCluster(setup, async (cluster) => {
    const blocker = cluster.kafka.producer({ transactionalId: 'blocker' })
    await blocker.initTransactions()
    blocker.beginTransaction()
    await blocker.send('in', { key: 'k', value: 'v', partition: 1 })
    assert.equal(await run(cluster, punctuate, [-2000, -1000]), false)
    // A record from the future is not held if it is the first of its input partition.
    assert.equal(await run(cluster, punctuate, [60_000], 2), true)
    assert.equal(await run(cluster, punctuate, []), true)
    await blocker.abortTransaction()
    assert.equal(await run(cluster, punctuate, []), false)
  }))

test('windows before a record from the future are guarded until the clock has reached it', () =>
  withCluster(setup, async (cluster) => {
    assert.equal(await run(cluster, countFinal, [-2000, 10_000]), true)
    assert.equal(await run(cluster, countFinal, []), true)
    await cluster.sleep(10_000)
    assert.equal(await run(cluster, countFinal, []), false)
  }))

test('windows that an older member would emit are not guarded', async () => {
  await withCluster(setup, async (cluster) => assert.equal(await run(cluster, countFinal, [-9000, -2000]), false))
  await withCluster(setup, async (cluster) => assert.equal(await run(cluster, countUpdates, [-2000, 10_000]), false))
})
