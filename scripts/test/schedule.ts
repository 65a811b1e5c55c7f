// Turns a list of test files into batches, in the order in which lanes.ts starts them.
import { toBatches } from './batches.ts'
import { isSlowUnitTest, testKind } from './test-files.ts'
import { GATE_END_TO_END } from './tiers.ts'

/** These take half a minute or more, and their names would sort them among the last. */
const LONG = /(^packages\/.*\/(command|tasks|transcripts|doubled-controller)|conformance\/sample)\.e2e\.ts$/
/** These depend on time or measure memory, so nothing runs beside them. */
const EXCLUSIVE = /(event-loop|memory|code-cache)\.e2e\.ts$/

export type Schedule = Record<'unit' | 'simulations' | 'endToEnd' | 'exclusive', string[][]>

/** Slow files come first, because a long file at the end would leave a core idle. */
export function planSchedule(files: readonly string[]): Schedule {
  const { sim = [], fuzz = [], e2e = [] } = Object.groupBy(files, testKind)
  const slow = files.filter(isSlowUnitTest)
  const quick = files.filter((file) => file.endsWith('.test.ts') && !isSlowUnitTest(file))
  const first = [...GATE_END_TO_END.filter((file) => e2e.includes(file)), ...e2e.filter((file) => LONG.test(file))]
  const endToEnd = [...new Set([...first, ...e2e.toReversed()])].map((file) => [file])
  const isLongRun = process.env.ODRADEK_TEST_SECONDS !== undefined

  return {
    unit: [...toBatches(fuzz, 1), ...toBatches(slow, 6), ...toBatches(quick, 40)],
    simulations: toBatches(sim.toReversed(), isLongRun ? 1 : 8),
    endToEnd: endToEnd.filter(([file]) => !EXCLUSIVE.test(file)),
    exclusive: endToEnd.filter(([file]) => EXCLUSIVE.test(file))
  }
}
