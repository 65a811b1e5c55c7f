import { type TestContext, test } from 'node:test'
import { inspect } from 'node:util'
import type { Simulation, SimulationOptions } from '@odradek/world/sim'
import type { PlannedFault } from './fault-plan.ts'
import { shrinkPlan } from './shrink.ts'
import { assertDeterministic, simulate } from './simulate.ts'

export interface SweepOptions {
  /** The number of seeds, from 1 on, when SEEDS is not set. */
  seeds: number
  /** The number of further seeds, from 1000001 on. Such a seed gives each disk the rules of Linux, macOS or Windows. */
  seedsOnAnySystem?: number
  /** The options of each simulation, or a function of the seed. */
  simulation?: Omit<SimulationOptions, 'seed'> | ((seed: number) => Omit<SimulationOptions, 'seed'>)
  /** The faults of a seed. After a failure, faults that are not needed for it are removed before it is reported. */
  faults?: (seed: number) => readonly PlannedFault[]
}

const LAST_LINUX_SEED = 1_000_000
/** A sweep with fewer seeds is short: a second run of its first seed would add much to its time. */
const SHORT_SWEEP_SEEDS = 10
/** One in this many short sweeps repeats its first seed. */
const SHORT_SWEEPS_PER_REPEAT = 8
let shortSweepCount = 0

type Scenario = (sim: Simulation, seed: number, faults: readonly PlannedFault[]) => Promise<void>

/**
 * One test that runs a scenario with many seeds; the first may run twice to check that it is deterministic. SEEDS
 * selects others: `SEEDS=17`, `SEEDS=1-5000`, `SEEDS=3,17,200-300`. Without it, ODRADEK_TEST_SECONDS continues the
 * sweep with further seeds for that time. FAULTS, as printed for a failed seed, replaces the faults of the seed.
 * ODRADEK_PLAIN_SWEEPS runs without the test runner: all sweeps (`1`), or those whose title contains the text.
 * SIM_KEEP_GOING prints a line for each failed seed and continues. The gate runs only the first seeds of an expensive
 * sweep, and passes their number in ODRADEK_SEED_LIMITS.
 */
export function sweepSeeds(title: string, options: SweepOptions, scenario: Scenario): void {
  const chosen = parseSeeds(process.env.SEEDS)
  const { ODRADEK_PLAIN_SWEEPS: plain } = process.env
  const isPlain = plain !== undefined
  if (isPlain && plain !== '1' && !title.includes(plain)) return
  const what =
    chosen === undefined ? `${options.seeds + (options.seedsOnAnySystem ?? 0)} seeds` : `SEEDS=${process.env.SEEDS}`
  const run = isPlain ? runPlainly : test
  const checksDeterminism = !isPlain && (chosen !== undefined || repeatsFirstSeed(options))
  void run(`${title} (${what})`, async (context?: TestContext) => {
    const limit = JSON.parse(process.env.ODRADEK_SEED_LIMITS ?? '{}')[context?.fullName ?? ''] ?? Infinity
    let isFirst = true
    const failed: number[] = []
    for (const seed of chosen ?? countSeeds(options).take(limit)) {
      const run = isFirst && checksDeterminism ? assertDeterministic : simulate
      isFirst = false
      const attempt = async (faults: readonly PlannedFault[]): Promise<unknown> => {
        const simulation = typeof options.simulation === 'function' ? options.simulation(seed) : options.simulation
        const system = seed > LAST_LINUX_SEED ? 'any' : 'linux'
        return run({ ...simulation, disk: { system, ...simulation?.disk }, seed }, (sim) => scenario(sim, seed, faults))
      }
      const faults = planFaults(options, seed)
      try {
        await attempt(faults)
      } catch (error) {
        if (process.env.SIM_KEEP_GOING !== undefined) {
          console.log(`${title}: ${String(error).split('\n')[0]}`)
          failed.push(seed)
          continue
        }
        if (isPlain || faults.length === 0)
          throw new Error(`seed ${seed} failed; run it alone with SEEDS=${seed}`, { cause: error })
        const shrunk = await shrinkPlan(faults, attempt, error)
        const text = `SEEDS=${seed} FAULTS='${JSON.stringify(shrunk.plan)}'`
        throw new Error(`seed ${seed} failed; run it alone with ${text}`, { cause: shrunk.error })
      }
    }
    if (failed.length > 0) throw new Error(`${failed.length} seeds failed: SEEDS=${failed.join()}`)
  })
}

/** True for each sweep of a long run, and otherwise for those with many seeds and a fixed sample of the short ones. */
function repeatsFirstSeed({ seeds }: SweepOptions): boolean {
  if (process.env.ODRADEK_TEST_SECONDS !== undefined || seeds >= SHORT_SWEEP_SEEDS) return true

  shortSweepCount += 1
  return shortSweepCount % SHORT_SWEEPS_PER_REPEAT === 1
}

function planFaults({ faults }: SweepOptions, seed: number): readonly PlannedFault[] {
  const { FAULTS } = process.env
  return FAULTS === undefined ? (faults?.(seed) ?? []) : (JSON.parse(FAULTS) as PlannedFault[])
}

let last = Promise.resolve()

/** Runs without the test runner, whose tracking of promises takes a third of the time. */
function runPlainly(title: string, sweep: () => Promise<void>): void {
  last = last
    .then(async () => {
      // A planted bug is found by the first sweep that fails.
      if (process.env.MUTANT !== undefined && process.exitCode === 1) return
      await sweep()
      console.log(`✔ ${title}`)
    })
    .catch((error: unknown) => {
      console.log(`✖ ${title}`)
      console.log(inspect(error, { depth: 10 }))
      process.exitCode = 1
    })
}

/** The seeds of the options, and more of both kinds until the time of a long run is over. */
function* countSeeds({ seeds, seedsOnAnySystem = 0 }: SweepOptions): Generator<number> {
  const endMs = Date.now() + Number(process.env.ODRADEK_TEST_SECONDS ?? 0) * 1000
  for (let seed = 1; seed <= seeds || Date.now() < endMs; seed++) {
    yield seed
    if (seed <= seedsOnAnySystem || (seed > seeds && seedsOnAnySystem > 0)) yield LAST_LINUX_SEED + seed
  }
}

/**
 * The seeds for a test with a custom loop: SEEDS if set, otherwise `count` seeds, or more in a long run. Use `isFixed`
 * for a loop that only declares a test per seed, because such a loop takes no time.
 */
export function* testSeeds(count: number, { isFixed = false } = {}): Generator<number> {
  yield* parseSeeds(process.env.SEEDS) ?? countSeeds({ seeds: count }).take(isFixed ? count : Infinity)
}

/** Undefined without a value. Throws for anything but a list of numbers and ranges. */
export function parseSeeds(text: string | undefined): number[] | undefined {
  if (text === undefined || text.trim() === '') return undefined
  return text.split(',').flatMap((part) => {
    const match = /^\s*(\d+)(?:-(\d+))?\s*$/.exec(part)
    const first = Number(match?.[1])
    const last = Number(match?.[2] ?? match?.[1])
    if (match === null || last < first || last - first > 10_000_000)
      throw new Error(`SEEDS=${text}: write 7, 1-200 or 3,9,20-30`)
    return Array.from({ length: last - first + 1 }, (_, index) => first + index)
  })
}
