// Tells a long sweep which states of a log's health it has never reached, so that its silence about them means nothing.
import type { Health } from '../../../packages/node/storage/src/damage/health.ts'
import type { Incident } from '../incident.ts'

const isLongSweep = process.env.SEEDS !== undefined || process.env.ODRADEK_TEST_SECONDS !== undefined

const runsByState: Record<Health, number> = {
  intact: 0,
  suspect: 0,
  damaged: 0,
  noCopy: 0,
  skipped: 0,
  skippedNoCopy: 0,
  torn: 0
}

/** Looks at the replicas of partition 0 after each event of this run. */
export function watchHealth(steps: Incident): void {
  if (!isLongSweep) return

  const reached = new Set<Health>()
  steps.cluster.sim.addInvariant('the states of the logs are counted', () => {
    for (let id = 1; id <= steps.cluster.brokers.length; id++) {
      const health = steps.replica(id)?.log.damage.health
      if (health === undefined || reached.has(health)) continue
      reached.add(health)
      runsByState[health]++
    }
  })
}

function report(): void {
  const states = Object.entries(runsByState)
  const reached = states.filter(([, runs]) => runs > 0).map(([state, runs]) => `${state} ${runs}`)
  const unreached = states.filter(([, runs]) => runs === 0).map(([state]) => state)
  if (reached.length === 0) return

  console.log(`Runs that reached each state: ${reached.join(', ')}`)
  console.log(`Never reached: ${unreached.join(', ') || 'none'}`)
}

process.once('exit', report)
