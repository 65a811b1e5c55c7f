// Keeps the gate within its time. A file that costs more than its budget runs only in part there: its sweeps run their
// first seeds, and if that is not enough, its most expensive tests are left to the full suite.
//
// Every file keeps its cheapest test, every test that kills a mutant, and every test that has not been measured.
// The tests that an end-to-end file omits are listed in tiers.ts instead.
import { allMutants } from '../mutants/all.ts'
import { type Cost, type Costs, FILE_BUDGET_SECONDS } from './measured/costs.ts'
import { FULL_SUITE_TITLES, isDivisible } from './tiers.ts'

/** Seeds are rounded up, which should not cost a file one of its sweeps. */
const ROUNDING_ALLOWANCE = 1.25

/** The part of a file that the gate runs. */
export interface Part {
  readonly omittedTitles: readonly string[]
  /** The number of seeds of each shortened sweep, by its title. */
  readonly seedLimits: Readonly<Record<string, number>>
  readonly seconds: number
}

/** Has only the files that the gate does not run completely. */
export function planGate(files: readonly string[], costs: Costs): Map<string, Part> {
  const mutants = Map.groupBy(allMutants, ({ killedBy }) => killedBy.file)
  const parts = new Map<string, Part>()
  for (const file of files) {
    const cost = costs.get(file)
    const omittedTitles = FULL_SUITE_TITLES[file]
    if (omittedTitles !== undefined) parts.set(file, { omittedTitles, seedLimits: {}, seconds: cost?.seconds ?? 0 })
    if (cost === undefined || !isDivisible(file)) continue

    const part = fitToBudget(cost, mutants.get(file)?.map(({ killedBy }) => killedBy.title) ?? [])
    if (part.omittedTitles.length + Object.keys(part.seedLimits).length > 0) parts.set(file, part)
  }
  return parts
}

/** A test whose title contains one of `requiredTitles` runs with all its seeds, and does not count against the budget. */
export function fitToBudget(cost: Cost, requiredTitles: readonly string[]): Part {
  const optional = Object.entries(cost.tests).filter(([title]) => !requiredTitles.some((part) => title.includes(part)))
  const optionalSeconds = optional.reduce((sum, [, seconds]) => sum + seconds, 0)
  const share = Math.min(1, FILE_BUDGET_SECONDS / optionalSeconds)

  const tests = optional.map(([title, seconds]) => {
    const seeds = Number(/ \((\d+) seeds\)$/.exec(title)?.[1] ?? 1)
    const limit = Math.ceil(seeds * share)
    return { title, seconds: (seconds * limit) / seeds, limit: limit < seeds ? limit : undefined }
  })

  const omittedTitles: string[] = []
  const seedLimits: Record<string, number> = {}
  let spentSeconds = 0
  for (const { title, seconds, limit } of tests.sort((a, b) => a.seconds - b.seconds)) {
    const isOnlyTest = spentSeconds === 0 && requiredTitles.length === 0
    if (!isOnlyTest && spentSeconds + seconds > FILE_BUDGET_SECONDS * ROUNDING_ALLOWANCE) {
      omittedTitles.push(title)
      continue
    }
    spentSeconds += seconds
    if (limit !== undefined) seedLimits[title] = limit
  }
  return { omittedTitles, seedLimits, seconds: cost.seconds - optionalSeconds + spentSeconds }
}
