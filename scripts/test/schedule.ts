// Turns a list of test files into batches, in the order in which they start.
import { needsOwnProcess, toBatches } from './batches.ts'
import type { Tier } from './selection.ts'
import { isSlowUnitTest, testKind } from './test-files.ts'
import { GATE_END_TO_END } from './tiers.ts'

/** These take half a minute or more, and their names would sort them among the last. */
const LONG = /(^packages\/.*\/(command|tasks|transcripts|doubled-controller)|conformance\/sample)\.e2e\.ts$/
/** These depend on time or measure memory, so nothing runs beside them. */
const EXCLUSIVE = /(event-loop|memory|code-cache)\.e2e\.ts$/
/** Short batches keep the order of `planCheapestFirst` on several cores. */
const SHORT_BATCH_SECONDS = 5
/**
 * Each process spends about four seconds on loading and optimizing the sources, so the gate and the full suite start few
 * of them.
 */
const BATCH_SECONDS: Readonly<Partial<Record<Tier, number>>> = { gate: 50, full: 75 }
/** The measured cost of a file excludes its loading. */
const LOAD_SECONDS = 0.1

export type Schedule = Record<'unit' | 'simulations' | 'endToEnd' | 'exclusive', string[][]>

/** Returns the expected CPU seconds of a file. */
type Estimate = (file: string) => number

const sumSeconds = (batch: readonly string[], estimate: Estimate): number =>
  batch.reduce((sum, file) => sum + estimate(file), 0)

/** Long batches come first, because one at the end would leave a core idle. */
export function planSchedule(files: readonly string[], estimate: Estimate, tier: Tier = 'custom'): Schedule {
  const { sim = [], fuzz = [], e2e = [] } = Object.groupBy(files, testKind)
  const slow = files.filter(isSlowUnitTest)
  const unit = files.filter((file) => file.endsWith('.test.ts'))
  const quick = unit.filter((file) => !isSlowUnitTest(file))
  const first = [...GATE_END_TO_END.filter((file) => e2e.includes(file)), ...e2e.filter((file) => LONG.test(file))]
  const endToEnd = [...new Set([...first, ...e2e.toReversed()])].map((file) => [file])
  const isLongRun = process.env.ODRADEK_TEST_SECONDS !== undefined
  const longestFirst = (batches: string[][]) =>
    batches.sort((a, b) => sumSeconds(b, estimate) - sumSeconds(a, estimate))
  const batchSeconds = isLongRun ? undefined : BATCH_SECONDS[tier]
  const toLongBatches = (some: readonly string[], seconds: number) =>
    toBatches(some, seconds, (file) => estimate(file) + LOAD_SECONDS)
  const batches =
    batchSeconds !== undefined
      ? { unit: toLongBatches(unit, batchSeconds), sim: toLongBatches(sim.toReversed(), batchSeconds) }
      : { unit: [...toBatches(slow, 6), ...toBatches(quick, 40)], sim: toBatches(sim.toReversed(), isLongRun ? 1 : 8) }

  return {
    unit: longestFirst([...toBatches(fuzz, 1), ...batches.unit]),
    simulations: longestFirst(batches.sim),
    endToEnd: endToEnd.filter(([file]) => !EXCLUSIVE.test(file)),
    exclusive: endToEnd.filter(([file]) => EXCLUSIVE.test(file))
  }
}

/** For a run that stops at its first failure. It takes only unit tests, golden tests and simulations. */
export function planNearest(files: readonly string[], nearest: readonly string[], estimate: Estimate): string[][] {
  const { own = [], others = [] } = Object.groupBy(files, (file) => (nearest.includes(file) ? 'own' : 'others'))
  return [...planCheapestFirst(own, estimate), ...planCheapestFirst(others, estimate)]
}

function planCheapestFirst(files: readonly string[], estimate: Estimate): string[][] {
  const batches: string[][] = []
  let shared: string[] | undefined
  for (const file of files.toSorted((a, b) => estimate(a) - estimate(b))) {
    if (needsOwnProcess(file)) batches.push([file])
    else if (shared !== undefined && sumSeconds([...shared, file], estimate) <= SHORT_BATCH_SECONDS) shared.push(file)
    else {
      shared = [file]
      batches.push(shared)
    }
  }
  return batches
}
