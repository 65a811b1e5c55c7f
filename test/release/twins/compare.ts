// Compares two releases on seeded scenarios. Exits with code 1 if one of them is worse. See CONTRIBUTING.md.
import { parseArgs } from 'node:util'
import { parseSeeds } from '@odradek/testkit'
import { ROOT } from '../releases.ts'
import { LATEST_RELEASE, openCheckout } from './checkout.ts'
import { Comparison } from './comparison.ts'
import { generateScenario } from './generate.ts'
import { describeFailure } from './report.ts'
import { MODES, type Scenario } from './scenario.ts'

const USAGE = `Usage: node test/release/twins/compare.ts [options]

  --old FOLDER|COMMIT  Default: the latest release. A folder needs npm ci.
  --new FOLDER|COMMIT  Default: this checkout.
  --mode MODE          same (default): both sides run the same program.
                       recommended: only the old side gets the options that the defaults should make needless.
  --seeds 1-100,512    Default: 1-100.
  --with REGEXP        Plays only the scenarios whose JSON matches. Can be repeated.
  --scenario JSON      Plays this scenario instead of seeds. Can be repeated.
  --shrink             Deletes what the most serious finding of a scenario does not need.
  --trace              Prints the steps, warnings, errors and outcome of one play on each side.
  --noise              Gives the sides different schedules, to compare a release with itself.`

const { values } = parseArgs({
  options: {
    old: { type: 'string', default: LATEST_RELEASE },
    new: { type: 'string', default: ROOT },
    mode: { type: 'string', default: 'same' },
    seeds: { type: 'string', default: '1-100' },
    with: { type: 'string', multiple: true, default: [] },
    scenario: { type: 'string', multiple: true },
    shrink: { type: 'boolean' },
    trace: { type: 'boolean' },
    noise: { type: 'boolean' },
    help: { type: 'boolean' }
  }
})

function* listScenarios(): Generator<[title: string, scenario: Scenario]> {
  for (const json of values.scenario ?? []) yield ['The scenario', JSON.parse(json)]
  if (values.scenario !== undefined) return

  const mode = MODES.find((name) => name === values.mode)
  if (mode === undefined) throw new Error(`--mode must be ${MODES.join(' or ')}, not ${values.mode}`)
  for (const seed of parseSeeds(values.seeds) ?? []) {
    const scenario = generateScenario(seed, mode)
    if (values.with.every((pattern) => new RegExp(pattern).test(JSON.stringify(scenario))))
      yield [`Seed ${seed}`, scenario]
  }
}

async function main(): Promise<void> {
  const options = {
    old: openCheckout(values.old),
    new: openCheckout(values.new),
    usesCache: true,
    shiftsSchedules: values.noise
  }
  using comparison = new Comparison(options)
  if (!comparison.usesEntries && !values.noise)
    console.log(`${values.old} is not the latest release, so differences.ts and known-failures.ts do not apply.`)
  let [count, worseCount] = [0, 0]
  const summarize = () =>
    `${worseCount} of ${count} scenarios are worse (${comparison.cpuSeconds.toFixed(0)} CPU seconds)`

  for (let [title, scenario] of listScenarios()) {
    if (values.trace) await comparison.trace(scenario)
    let findings = await comparison.findRegressions(scenario, values.trace ? { rounds: 1 } : {})
    if (findings.length > 0 && values.shrink) {
      scenario = await comparison.shrink(scenario, findings[0])
      findings = await comparison.findRegressions(scenario)
    }
    if (findings.length > 0) {
      worseCount++
      console.log(describeFailure({ title, scenario, findings }, options))
    }
    if (++count % 50 === 0) console.log(`${title}: so far, ${summarize()}`)
  }
  console.log(summarize())
  if (worseCount > 0) process.exitCode = 1
}

if (values.help) console.log(USAGE)
else await main()
