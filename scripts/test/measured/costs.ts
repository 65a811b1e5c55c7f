// Reads and updates costs.tsv: the CPU seconds of each measured test file, and of the tests in an expensive one.
// The figures only decide the order of files and what the gate omits, so a missing or stale one fails nothing.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isSlowUnitTest, testKind } from '../test-files.ts'
import { FULL_SUITE_ONLY, isDivisible } from '../tiers.ts'
import type { Recording } from './recorder.ts'

export type Cost = Pick<Recording, 'seconds' | 'tests'>
export type Costs = ReadonlyMap<string, Cost>

export const COSTS_FILE = join(import.meta.dirname, 'costs.tsv')
/** What the scenarios of one simulation or slow test file may cost in the gate. */
export const FILE_BUDGET_SECONDS = 0.375

const HEADER = '# CPU seconds of test files, and of the tests in expensive files. Written by `npm test -- --measure`.\n'
const LISTED_TEST_SECONDS_MIN = 0.05
const USUAL_SECONDS = { unit: 0.3, golden: 0.3, sim: 5, fuzz: 20, e2e: 20, exhaustive: 20 }

export const readCosts = (): Costs => parseCosts(readFileSync(COSTS_FILE, 'utf8'))

export function parseCosts(text: string): Costs {
  const costs = new Map<string, Cost>()
  let tests: Record<string, number> = {}
  for (const [, indent, seconds, name] of text.matchAll(/^(\t?)([\d.]+)\t(.+)$/gm)) {
    if (indent === '') {
      tests = {}
      costs.set(name, { seconds: Number(seconds), tests })
    } else tests[name] = Number(seconds)
  }
  return costs
}

export function formatCosts(costs: Costs): string {
  const lines = [...costs]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([file, { seconds, tests }]) => [
      `${seconds.toFixed(1)}\t${file}\n`,
      ...Object.entries(tests).map(([title, each]) => `\t${each.toFixed(2)}\t${title}\n`)
    ])
  return HEADER + lines.join('')
}

/** A file that has not been measured costs what is usual for its kind. */
export function estimateSeconds(file: string, costs: Costs): number {
  const kind = isSlowUnitTest(file) ? 'sim' : testKind(file)
  return costs.get(file)?.seconds ?? USUAL_SECONDS[FULL_SUITE_ONLY.includes(file) ? 'exhaustive' : kind]
}

/** An entry stays as it is while its new measurement is similar, so that noise changes neither the file nor the gate. */
export function updateCosts(old: Costs, recordings: readonly Recording[], allFiles: readonly string[]): Costs {
  const costs = new Map([...old].filter(([file]) => allFiles.includes(file)))
  for (const { file, seconds, tests } of recordings) {
    const before = old.get(file)
    const isSimilar = before !== undefined && Math.abs(seconds - before.seconds) <= 0.2 + before.seconds / 3
    if (isSimilar && Object.keys(before.tests).every((title) => title in tests)) continue

    const listed = Object.entries(seconds > FILE_BUDGET_SECONDS && isDivisible(file) ? tests : {}).filter(
      ([title, each]) => each >= LISTED_TEST_SECONDS_MIN && !title.includes('\n')
    )
    costs.set(file, { seconds, tests: Object.fromEntries(listed) })
  }
  return costs
}
