// The model of deployments.ts with stores in memory. test/streams/upgrades.slow.test.ts runs it with stores on disk.
import { sweepSeeds } from '@odradek/testkit'
import { KafkaStreams } from '../../src/index.ts'
import { SimulatedCluster } from '../simulated.ts'
import { Deployments, type Environment } from './deployments.ts'

sweepSeeds('a changed topology is refused at startup, or continues every count', { seeds: 2 }, async (sim) => {
  const cluster = await SimulatedCluster.start(sim, {})
  const environment: Environment = {
    kafka: cluster.kafka,
    timestamp: Math.floor(sim.node('app-0').world.clock.now()),
    instance: (machine, topology, options) =>
      new KafkaStreams(topology, { ...options, brokers: cluster.brokers, world: sim.node(`app-${machine}`).world }),
    until: (isDone) => cluster.until(isDone)
  }
  await sim.complete(new Deployments(environment, Number(sim.seed)).run(6), { maxVirtualMs: 900_000 })
})
