// Windows and joins give the results of a batch computation: live or from a backlog, behind repartitions, and through
// restarts, kills and rebalances. LMDB cannot run in virtual time, so test/streams/event-time.e2e.ts has the disk stores.
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { startRestrictedCluster } from '../restricted.ts'
import { SESSION_MS, SimulatedCluster } from '../simulated.ts'
import { type Machine, play, topicCounts } from './play.ts'
import { chooseScenario } from './scenario.ts'

async function compareWithBatch(sim: Simulation, { isRestricted }: { isRestricted: boolean }): Promise<void> {
  const nowMs = sim.node('client').world.clock.now()
  const scenario = chooseScenario(sim.prng.fork('scenario'), nowMs)
  const { inputs, outputs } = topicCounts(scenario, 'app')
  const cluster = isRestricted
    ? await startRestrictedCluster(sim, inputs, outputs)
    : await SimulatedCluster.start(sim, { ...inputs, ...outputs })

  // Most seeds shorten the session, so that a kill or freeze moves tasks while there is still input.
  const consumer = sim.prng.fork('session').chance(0.85)
    ? { sessionTimeoutMs: SESSION_MS, heartbeatIntervalMs: 500 }
    : {}
  let machineCount = 0
  const createMachine = (): Machine => {
    const node = sim.node(`instance-${machineCount++}`)
    const { world } = node
    return {
      options: { ...cluster.login(world), consumer },
      sleep: (ms) => new Promise((resolve) => void world.timers.schedule(ms, resolve)),
      kill: () => node.kill(),
      async freeze(ms) {
        node.suspend()
        await cluster.sleep(ms)
        node.resume()
      }
    }
  }
  await sim.complete(
    play(scenario, { name: 'app', kafka: cluster.kafka, sleep: (ms) => cluster.sleep(ms), createMachine })
  )
}

const simulation = { network: { segmentBytes: [1500, 65_536] } } as const

sweepSeeds('windows and joins equal a batch computation', { seeds: 12, simulation }, (sim) =>
  compareWithBatch(sim, { isRestricted: false })
)
sweepSeeds('the permissions of the role streams-application suffice for that', { seeds: 2, simulation }, (sim) =>
  compareWithBatch(sim, { isRestricted: true })
)
