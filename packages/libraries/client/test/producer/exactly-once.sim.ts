// Consume, transform, produce in transactions, among faults of all kinds, by members that are killed or suspended while
// others take over, and with requests of abandoned connections that arrive late: each record is copied once, a
// transaction is there whole or not at all, and none stays open.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import { readLog } from '@odradek/testkit/delivery'
import type { Simulation } from '@odradek/world/sim'
import { COPIER_SETTINGS, COPIER_TOPICS, Copiers, type CopyPlace } from '../support/copiers.ts'
import { FaultWorld } from '../support/fault-world.ts'

function placeOf(world: FaultWorld): CopyPlace {
  const { sim } = world
  return {
    sim,
    kafka: (node) => world.kafka(node),
    createTopics: (...names) => world.createTopics(...names),
    readCommitted(topic) {
      const { host, port } = world.broker
      return sim.complete(
        readLog({ world: sim.node('reader').world, host, port, topic, partitions: 3, isReadCommitted: true })
      )
    },
    openTransactions(topics) {
      const { replicas } = world.broker.server ?? assert.fail('the broker is gone')
      const partitions = topics.flatMap((topic) =>
        [0, 1, 2].map((index) => ({ topic, index, log: replicas.get(topic, index)?.log }))
      )
      return partitions
        .filter(({ log }) => log?.lastStableOffset !== log?.highWatermark)
        .map(({ topic, index }) => `${topic}-${index}`)
    }
  }
}

async function copyAmongFaults(sim: Simulation, groupProtocol: 'classic' | 'consumer'): Promise<void> {
  const world = await FaultWorld.start(sim, COPIER_SETTINGS)
  const copiers = new Copiers(placeOf(world), groupProtocol)
  await copiers.start()
  await sim.advance(500)
  world.storm({ topics: COPIER_TOPICS })
  copiers.upset()
  await sim.advance(25_000)
  await world.calm()
  await copiers.finish()
}

for (const groupProtocol of ['classic', 'consumer'] as const) {
  sweepSeeds(
    `records are copied exactly once with faults, in a group of the ${groupProtocol} protocol`,
    { seeds: 6 },
    (sim) => copyAmongFaults(sim, groupProtocol)
  )
}
