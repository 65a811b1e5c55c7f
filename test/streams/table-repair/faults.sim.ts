// Repairs of tables through kills and rebalances (play.ts). Even seeds have brokers that report no removals.
import { sweepSeeds } from '@odradek/testkit'
import { SESSION_MS, SimulatedCluster } from '../../../packages/libraries/streams/test/simulated.ts'
import { QUICK_CLEANER, withoutReports } from './directory.ts'
import { play } from './play.ts'

sweepSeeds('an interrupted repair deletes each erased row once, and no other', { seeds: 2 }, async (sim, seed) => {
  const cluster = await SimulatedCluster.start(sim, {}, 1, QUICK_CLEANER)
  let machineCount = 0
  const createMachine = () => {
    const node = sim.node(`instance-${machineCount++}`)
    const options = {
      ...cluster.login(seed % 2 === 0 ? withoutReports(node.world) : node.world),
      consumer: { sessionTimeoutMs: SESSION_MS, heartbeatIntervalMs: 500 },
      maxInFlightCallsPerTask: 1
    }
    return { options, kill: () => node.kill() }
  }
  const sleep = (ms: number) => cluster.sleep(ms)
  const stage = { kafka: cluster.kafka, prng: sim.prng.fork('play'), keyCount: 60, sleep, createMachine }
  await sim.complete(play({ ...stage, onDelete: () => sleep(80) }))
})
