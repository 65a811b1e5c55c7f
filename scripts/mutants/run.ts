// npm run mutants [-- --sample N] [--seed N] [--only REGEXP]: shows that the oracles of the simulations can fail.
// Each bug of scripts/mutants is planted in the sources as a process loads them, and its simulation has to find it.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { createPrng } from '@odradek/base'
import { allMutants } from './all.ts'
import type { Mutant } from './mutant.ts'

const PRELOAD = pathToFileURL(join(import.meta.dirname, 'preload.ts')).href
const TIMEOUT_MS = 30 * 60_000
/** A file may have several sweeps, and only a late one may find the bug. So all of them try the first seeds first. */
const SEED_RANGES = process.env.SEEDS ? [process.env.SEEDS] : ['1-4', '5-20', '21-100', '101-500', '501-2000']

function runSimulation(file: string, seeds: string, mutant?: Mutant) {
  return spawnSync(process.execPath, [...(mutant === undefined ? [] : ['--import', PRELOAD]), file], {
    cwd: join(import.meta.dirname, '../..'),
    env: { ...process.env, SEEDS: seeds, ODRADEK_PLAIN_SWEEPS: '1', MUTANT: JSON.stringify(mutant) },
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
    timeout: TIMEOUT_MS
  })
}

/** A bug counts as found only if the seed that fails with it passes without it. */
function judge(simulation: string, mutant: Mutant): { isFound: boolean; reason: string } {
  for (const seeds of SEED_RANGES) {
    const { stdout, stderr, error, status } = runSimulation(simulation, seeds, mutant)
    if (status === 0) continue

    const seed = /seed (\d+) failed/.exec(stdout)?.[1]
    if (seed === undefined) return { isFound: false, reason: error?.message ?? `the simulation has crashed ${stderr}` }

    const failsAnyway = runSimulation(simulation, seed).status !== 0
    if (failsAnyway) return { isFound: false, reason: `seed ${seed} fails without the bug too` }
    return { isFound: true, reason: /\[cause\]: \w+: (.*)/.exec(stdout)?.[1] ?? `seed ${seed}` }
  }
  return { isFound: false, reason: 'no seed fails' }
}

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    sample: { type: 'string', default: String(allMutants.length) },
    seed: { type: 'string', default: '1' }
  }
})
if (!/^[1-9]\d*$/.test(values.sample)) throw new Error(`--sample ${values.sample}: write a number, such as 5`)
const candidates = allMutants.filter(({ name, file }) => new RegExp(values.only).test(`${name} ${file}`))
if (candidates.length === 0) throw new Error(`--only ${values.only} matches no name and no file of a planted bug`)
const prng = createPrng(values.seed)
for (let left = Math.min(Number(values.sample), candidates.length); left > 0; left--) {
  const [{ simulation, ...mutant }] = candidates.splice(prng.below(candidates.length), 1)
  const { isFound, reason } = judge(simulation, mutant)
  console.log(`${isFound ? 'found' : 'LIVES'} ${mutant.name} (${mutant.breaks}): ${reason.slice(0, 200)}`)
  if (!isFound) process.exitCode = 1
}
