// npm run mutants [-- --only REGEXP] [--sample N] [--seed N] [--explore]
// Plants each bug of this directory, and checks that its gate test fails. With --explore, searches the seeds of its
// simulation instead. See docs/internals/simulation.md.
import { parseArgs } from 'node:util'
import { createPrng } from '@odradek/base'
import { allMutants } from './all.ts'
import { searchSeeds } from './explore.ts'
import { runGateTests } from './gate.ts'
import type { Mutant, Verdict } from './mutant.ts'

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    sample: { type: 'string', default: String(allMutants.length) },
    seed: { type: 'string', default: '1' },
    explore: { type: 'boolean', default: false }
  }
})
if (!/^[1-9]\d*$/.test(values.sample)) throw new Error(`--sample ${values.sample}: expected a positive integer`)

const mutants = allMutants
  .filter(({ simulation }) => !values.explore || simulation !== undefined)
  .filter(({ name, file }) => new RegExp(values.only).test(`${name} ${file}`))
if (mutants.length === 0)
  throw new Error(`--only ${values.only} matches no mutant${values.explore ? ' that has a simulation' : ''}`)

const prng = createPrng(values.seed)
while (mutants.length > Number(values.sample)) mutants.splice(prng.below(mutants.length), 1)

function* explore(): Generator<[Mutant, Verdict]> {
  for (const { simulation, ...mutant } of mutants) {
    if (simulation !== undefined) yield [mutant, searchSeeds(simulation, mutant)]
  }
}

let killedCount = 0
for (const [{ name, breaks }, { isKilled, reason }] of values.explore ? explore() : runGateTests(mutants)) {
  const detail = isKilled ? reason.replaceAll(/\s+/g, ' ').slice(0, 160) : reason
  console.log(`${isKilled ? 'killed' : 'NOT KILLED'}: ${name} (${breaks}): ${detail}`)
  if (isKilled) killedCount++
}
console.log(`${killedCount} of ${mutants.length} mutants killed`)
if (killedCount < mutants.length) process.exitCode = 1
