// Optimized topologies on several partitions give the results that they give on one partition without optimization.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type FixedKeyRecord, KafkaStreams, type StreamRecord, StreamsBuilder } from '@odradek/streams'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { SimulatedCluster, text } from '../simulated.ts'
import { buildRandomTopology, FIRST_MERGE_SEED, listInputs, runRandomTopology } from './random-optimisation.ts'

for (let seed = FIRST_MERGE_SEED; seed < FIRST_MERGE_SEED + 6; seed++) {
  test(`optimization does not change the results of the random topology ${seed} on several partitions`, async () => {
    await simulate(CALM, async (sim) => {
      const { topology, inputType, outputs } = buildRandomTopology(seed, 'all')
      const topics = { global: 1, table: 3, in: 3, other: 2, ...Object.fromEntries(outputs.map((name) => [name, 1])) }
      const cluster = await SimulatedCluster.start(sim, topics)
      const expected = runRandomTopology(seed, 'none')
      const read = async (topic: string): Promise<string[]> =>
        (await cluster.read(topic))
          .map(({ rawKey, rawValue }) => JSON.stringify([rawKey && String(rawKey), rawValue?.toString('hex')]))
          .sort()

      const run = async (): Promise<void> => {
        await using producer = cluster.kafka.producer()
        for (const { records, ...topic } of listInputs(seed, inputType)) await producer.sendBatch(topic, records)

        const options = { applicationId: 'app', commitIntervalMs: 100, ...cluster.login(sim.node('app').world) }
        const streams = new KafkaStreams(topology, options)
        await streams.start()
        await cluster.sleep(8000)
        await streams.close()
        assert.deepEqual(await Promise.all(outputs.map(read)), expected)
      }
      await sim.complete(run())
    })
  })
}

for (const { counts, isOtherGrouped, isAdded } of [
  { counts: { a: 1, c: 1 }, isOtherGrouped: false, isAdded: false },
  { counts: { a: 3, c: 3 }, isOtherGrouped: false, isAdded: true },
  { counts: { a: 3, c: 3 }, isOtherGrouped: true, isAdded: false },
  { counts: { a: 1, c: 3 }, isOtherGrouped: true, isAdded: true }
]) {
  const shape = `${isOtherGrouped ? 'two grouped streams' : 'one grouped stream'} on ${counts.a} and ${counts.c} partitions`
  test(`a merge with ${shape} ${isAdded ? 'gets a' : 'needs no'} topic of its own`, async () => {
    await simulate(CALM, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, counts)
      const builder = new StreamsBuilder()
      const [a, c] = ['a', 'c'].map((topic) =>
        builder
          .stream(topic, text)
          .selectKey((_, value) => value)
          .peek(() => {})
      )
      a.merge(c).groupByKey(text).count({ store: 'both' })
      for (const stream of isOtherGrouped ? [a, c] : [a]) stream.groupByKey(text).count()
      const topology = builder.build({ topologyOptimization: 'all' })
      const description = String(topology.describe())

      const run = async (): Promise<void> => {
        const records = [...'12345678'].map((key, at) => [key, 'wxyz'[at % 4]] as const)
        for (const topic of 'ac') await cluster.send(topic, records)
        const options = { applicationId: 'app', commitIntervalMs: 100, ...cluster.login(sim.node('app').world) }
        const streams = new KafkaStreams(topology, options)
        await streams.start()
        await cluster.sleep(2000)
        assert.deepEqual([...streams.keyValueStore('both').all()].sort().join(' '), 'w,4 x,4 y,4 z,4')
        await streams.close()

        const topics = await cluster.kafka.consumer().listTopics()
        const hasTopic = topics.keys().some((name) => name.endsWith('-merge-repartition'))
        assert.deepEqual([hasTopic, String(topology.describe())], [isAdded, description])
      }
      await sim.complete(run())
    })
  })
}

type Entry = StreamRecord<string, string>

const forwardEach = (change: (record: Entry) => Entry) => () => {
  let context: { forward(record: Entry): void }
  return {
    init(given: typeof context) {
      context = given
    },
    process: (record: FixedKeyRecord<string, string>) => context.forward(change(record as Entry))
  }
}

for (const { other, isAdded } of [
  { other: 'unchanged', isAdded: false },
  { other: 'processValues', isAdded: false },
  { other: 'process', isAdded: true }
] as const) {
  test(`a merge with a co-partitioned stream (${other}) ${isAdded ? 'gets a' : 'needs no'} topic of its own`, async () => {
    await simulate(CALM, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { a: 3, c: 3 })
      const builder = new StreamsBuilder()
      const a = builder
        .stream('a', text)
        .selectKey((_, value) => value)
        .peek(() => {})
      const c = builder.stream('c', text)
      const others = {
        unchanged: () => c,
        processValues: () => c.processValues<string>(forwardEach((record) => record)),
        process: () => c.process<string, string>(forwardEach((record) => record.withKey(record.value)))
      }
      a.merge(others[other]()).groupByKey(text).count({ store: 'both' })
      a.groupByKey(text).count()
      const topology = builder.build({ topologyOptimization: 'all' })

      const run = async (): Promise<void> => {
        const records = [...'12345678'].map((key, at) => [key, 'wxyz'[at % 4]] as const)
        await cluster.send('a', records)
        await cluster.send('c', other === 'process' ? records : records.map(([, value]) => [value, value] as const))
        const options = { applicationId: 'app', commitIntervalMs: 100, ...cluster.login(sim.node('app').world) }
        const streams = new KafkaStreams(topology, options)
        await streams.start()
        await cluster.sleep(2000)
        assert.deepEqual([...streams.keyValueStore('both').all()].sort().join(' '), 'w,4 x,4 y,4 z,4')
        await streams.close()

        const topics = await cluster.kafka.consumer().listTopics()
        assert.equal(
          topics.keys().some((name) => name.endsWith('-merge-repartition')),
          isAdded
        )
      }
      await sim.complete(run())
    })
  })
}
