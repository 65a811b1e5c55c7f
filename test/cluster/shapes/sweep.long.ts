// Checks X4 and the log invariants for many sequences of faults, and continues after a failure.
//
//   SEEDS=1-2000 node test/cluster/shapes/sweep.long.ts [RELEASE]
//
// RELEASE is a checkout of the last release, after `npm ci`. About half of the nodes then run its code.
import { resolve } from 'node:path'
import { createPrng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import type { Release } from '@odradek/testkit/broker'
import { compareRules } from './compare.ts'
import { listNodes, type Scenario } from './scenario.ts'
import { drawSequence } from './sequences.ts'

async function loadRelease(folder: string): Promise<Release> {
  const load = (name: string) => import(resolve(folder, 'node_modules/@odradek', name, 'src/index.ts'))
  return { ...(await load('broker')), ...(await load('config')) }
}

function mixReleases(scenario: Scenario, code: Release): Scenario {
  const prng = createPrng(`release-${scenario.seed}`)
  const nodes = listNodes(scenario)
  const certain = prng.pick(nodes)
  return { ...scenario, released: { code, nodes: nodes.filter((id) => id === certain || prng.chance(0.35)) } }
}

/** A controller of 0.8 can fence one of two brokers of 0.8 by that release's rules, which do not meet X4. */
function usesReleasedFencing({ released, brokers, voters }: Scenario): boolean {
  const { nodes = [] } = released ?? {}
  return nodes.some((id) => voters.includes(id)) && nodes.filter((id) => id <= brokers).length > 1
}

/** The two runs can differ by chance, as in the voter that wins an election. A rule loses with other timings too. */
async function describeRepeats(scenario: Scenario): Promise<string> {
  let count = 0
  for (const timing of [1, 2, 3]) count += Math.min(1, (await compareRules(scenario, timing)).regressions.length)
  return `it also fails with ${count} of 3 other timings`
}

const release = process.argv[2] === undefined ? undefined : await loadRelease(process.argv[2])
const counts = { seeds: 0, failed: 0, comparedByStep: 0, withReleasedFencing: 0 }

for (const seed of testSeeds(100)) {
  const scenario = release === undefined ? drawSequence(seed) : mixReleases(drawSequence(seed), release)
  const problems: string[] = []
  try {
    const { regressions, inTotal } = await compareRules(scenario)
    if (regressions.length > 0 && usesReleasedFencing(scenario)) {
      console.log(`SEEDS=${seed} may have the fencing of 0.8, and ${regressions.join('; ')}`)
      counts.withReleasedFencing++
    } else if (regressions.length > 0) {
      problems.push(...regressions, await describeRepeats(scenario))
    } else if (inTotal.length > 0) {
      console.log(`SEEDS=${seed} passes step by step, but in total ${inTotal.join('; ')}`)
      counts.comparedByStep++
    }
  } catch (error) {
    problems.push(String(error))
  }

  counts.seeds++
  if (problems.length === 0) continue
  counts.failed++
  const shown = { ...scenario, released: scenario.released?.nodes }
  console.log(`SEEDS=${seed} FAILS: ${problems.join('; ')}\n  ${JSON.stringify(shown)}`)
}

const { user, system } = process.cpuUsage()
console.log({ ...counts, cpuMsPerSeed: Math.round((user + system) / 1000 / counts.seeds) })
process.exit(counts.failed === 0 ? 0 : 1)
