// Months in the life of a cluster: work and faults between pauses of a minute to 40 days. The seed chooses the cluster,
// its settings and its workloads. docs/internals/simulation.md describes the checks.
import assert from 'node:assert/strict'
import { errorText } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import { reassignSlowly, restoreOldBackup } from './copies.ts'
import { startDelayedRecords, startQueue } from './jobs.ts'
import { beIdle, correctWrongClock, failAfterIdling, sleepLaptop, stopCluster, stopOneBroker } from './pauses.ts'
import { startRecords } from './records.ts'
import { DAY_MS, PAUSE_MS_MAX, Scenario } from './scenario.ts'
import { startService } from './services.ts'
import { TABLE_FAULTS } from './table-faults.ts'
import { startOffsets, startTransactions } from './transactions.ts'
import { startWindows } from './windows.ts'

const OPTIONAL_WORKLOADS = [startOffsets, startTransactions, startQueue, startDelayedRecords]
const EPISODES = [
  beIdle,
  failAfterIdling,
  stopOneBroker,
  stopOneBroker,
  stopOneBroker,
  stopCluster,
  sleepLaptop,
  correctWrongClock,
  reassignSlowly,
  restoreOldBackup
]
const EPISODES_PER_SEED = 5

const totals = { seeds: 0, days: 0, deletions: 0, secondCopies: 0, events: 0 }

async function live(scenario: Scenario): Promise<void> {
  const { random, workloads, sim, clockErrors } = scenario
  for (const start of [startRecords, ...OPTIONAL_WORKLOADS.filter(() => random.chance(0.5))])
    workloads.push(await start(scenario))
  if (sim.prng.fork('streams').chance(0.25)) workloads.push(await startWindows(scenario))
  if (sim.prng.fork('service').chance(0.4)) workloads.push(await startService(scenario))
  await scenario.work(4)

  for (let count = 0; count < EPISODES_PER_SEED; count++) {
    await scenario.settle()
    const episode = random.pick(EPISODES)
    scenario.note(`---- ${episode.name}`)
    await episode(scenario)
  }

  await scenario.settle()
  if (process.env.NO_TABLE_FAULTS === undefined) {
    const fault = sim.prng.fork('table').pick(TABLE_FAULTS)
    scenario.note(`---- ${fault.name}`)
    await fault(scenario)
  }

  await scenario.settle()
  for (const workload of workloads) await workload.finish?.()
  totals.days += Math.round((sim.wallMs - sim.startMs) / DAY_MS)

  // After this pause every job is due, and every lock and transaction has timed out.
  scenario.note('---- the last pause')
  sim.skip(PAUSE_MS_MAX + clockErrors.aheadMs + DAY_MS)
  await scenario.sleep(500)
  await scenario.settle()
  for (const workload of workloads.toReversed()) await workload.verify()
  await scenario.oracle.assertSameOutcomes()
  await scenario.until('no replica has an open transaction (O4)', () => !hasOpenTransaction(scenario))
}

function hasOpenTransaction({ cluster }: Scenario): boolean {
  const logs = cluster.brokers.flatMap(({ server }) => [...(server?.replicas.partitions() ?? [])].map(({ log }) => log))
  return logs.some((log) => log.lastStableOffset < log.highWatermark)
}

function findFirstCause(error: unknown): unknown {
  return error instanceof Error && error.cause !== undefined ? findFirstCause(error.cause) : error
}

function onLog(line: string): void {
  if (line.includes(' is copied again ')) totals.secondCopies++
  if (process.env.SIM_LOG !== undefined) process.stderr.write(`${line}\n`)
}

const simulation = { network: { segmentBytes: [4096, 65_536] as const }, onLog }

sweepSeeds('no wanted record is lost in months of pauses and faults', { seeds: 2, simulation }, async (sim) => {
  const scenario = await Scenario.start(sim)
  try {
    await sim.complete(live(scenario))
  } catch (cause) {
    throw new Error([errorText(findFirstCause(cause)), ...scenario.story].join('\n'), { cause })
  }

  totals.seeds++
  totals.deletions += scenario.oracle.deletions
  totals.events += sim.events
  assert.ok(totals.deletions > 0 || totals.seeds < 3, 'the oracle sees no deletions')
})

if (process.env.SEEDS !== undefined) process.once('exit', () => console.table([totals]))
