// Stream joins with stores on disk give the results of a batch computation, through restarts, kills and rebalances.
// LMDB and the join logs use real files, which a simulation writes on the event loop.
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { simulate, testSeeds } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import type { Simulation } from '@odradek/world/sim'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import { type Machine, play, topicCounts } from '../event-time/play.ts'
import { chooseScenario } from '../event-time/scenario.ts'
import { SESSION_MS, SimulatedCluster } from '../simulated.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-join-'))
after(() => rmSync(root, { recursive: true, force: true }))
const nodeWorld = createNodeWorld()
// Loads `lmdb`, because virtual time does not wait for an import.
await (await DiskStorage.open(nodeWorld, join(root, 'first'))).close()

async function compareWithBatch(sim: Simulation): Promise<void> {
  const random = sim.prng.fork('scenario')
  const nowMs = sim.node('client').world.clock.now()
  let scenario = chooseScenario(random, nowMs)
  while (scenario.query.kind !== 'streamJoin' || scenario.faults.length === 0) scenario = chooseScenario(random, nowMs)
  const { inputs, outputs } = topicCounts(scenario, 'app')
  const cluster = await SimulatedCluster.start(sim, { ...inputs, ...outputs })

  const folder = mkdtempSync(join(root, 'seed'))
  const stateDirs = new Map<number, string>()
  let machineCount = 0
  const createMachine = (slot: number): Machine => {
    const node = sim.node(`instance-${machineCount++}`)
    const { world } = node
    Object.assign(world.disk, { blocking: nodeWorld.disk.blocking })
    // A killed instance never closes its files, so its successor gets a copy.
    const [previous, stateDir] = [stateDirs.get(slot), join(folder, node.name)]
    if (previous !== undefined && existsSync(previous)) cpSync(previous, stateDir, { recursive: true })
    stateDirs.set(slot, stateDir)
    return {
      options: {
        ...cluster.login(world),
        stateDir,
        consumer: { sessionTimeoutMs: SESSION_MS, heartbeatIntervalMs: 500 }
      },
      sleep: (ms) => new Promise((resolve) => void world.timers.schedule(ms, resolve)),
      kill: () => node.kill(),
      async freeze(ms) {
        node.suspend()
        await cluster.sleep(ms)
        node.resume()
      }
    }
  }
  const sleep = (ms: number) => cluster.sleep(ms)
  await sim.complete(play(scenario, { name: 'app', kafka: cluster.kafka, sleep, createMachine }))
  assert.ok(readdirSync(folder, { recursive: true }).some((path) => path.includes('stores.mdb-join-')))
}

// `lmdb` uses real timers, and the trace has the temporary paths, so this is not a `sweepSeeds`.
test('stream joins on disk equal a batch computation', async () => {
  for (const seed of testSeeds(4)) await simulate({ seed, guardGlobals: false }, compareWithBatch)
})
