// Optimized topologies on several partitions give the results that they give on one partition without optimization.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaStreams } from '@odradek/streams'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { SimulatedCluster } from '../simulated.ts'
import { buildRandomTopology, FIRST_MERGE_SEED, listInputs, runRandomTopology } from './random-optimisation.ts'

for (let seed = FIRST_MERGE_SEED; seed < FIRST_MERGE_SEED + 6; seed++) {
  test(`optimization does not change the results of the random topology ${seed} on several partitions`, () =>
    simulate(CALM, async (sim) => {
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
    }))
}
