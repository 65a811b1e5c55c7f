// Searches the seeds of a simulation for one that finds a mutant. This tests the simulation's faults and invariants.
import type { Mutant, Verdict } from './mutant.ts'
import { spawnTest } from './spawn-test.ts'

const TIMEOUT_MS = 30 * 60_000
/** A file may have several sweeps, of which only the last finds the bug. Short ranges give every sweep an early turn. */
const SEED_RANGES = process.env.SEEDS ? [process.env.SEEDS] : ['1-4', '5-20', '21-100', '101-500', '501-2000']

/** A mutant is killed only if the seed that fails with the bug passes without it. */
export function searchSeeds(simulation: string, mutant: Mutant): Verdict {
  for (const seeds of SEED_RANGES) {
    const { stdout, stderr, error, status } = runSimulation(simulation, seeds, mutant)
    if (status === 0) continue

    const seed = /seed (\d+) failed/.exec(stdout)?.[1]
    if (seed === undefined) return { isKilled: false, reason: `the simulation crashed: ${error?.message ?? stderr}` }

    const failsAnyway = runSimulation(simulation, seed).status !== 0
    if (failsAnyway) return { isKilled: false, reason: `seed ${seed} also fails without the bug` }
    return { isKilled: true, reason: `seed ${seed}: ${/\[cause\]: \w+.*?: (.*)/.exec(stdout)?.[1] ?? 'failed'}` }
  }
  return { isKilled: false, reason: 'no seed fails' }
}

function runSimulation(file: string, seeds: string, mutant?: Mutant) {
  return spawnTest(file, { mutant, env: { SEEDS: seeds, ODRADEK_PLAIN_SWEEPS: '1' }, timeoutMs: TIMEOUT_MS })
}
