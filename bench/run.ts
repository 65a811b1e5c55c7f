// Runs the scenarios, which compare two versions of Odradek. scenarios/options.ts has the usage.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { type Row, rowsOf, tablesOf } from './report.ts'
import { clusterScenarios } from './scenarios/cluster.ts'
import { codecScenario } from './scenarios/codecs.ts'
import { coldReadScenario } from './scenarios/cold-reads.ts'
import { connectionScenarios } from './scenarios/connections.ts'
import { groupScenarios } from './scenarios/group.ts'
import { idleLeaderScenario } from './scenarios/idle-leader.ts'
import { newGroupScenarios } from './scenarios/new-groups.ts'
import { nodeScenarios } from './scenarios/node.ts'
import { parseOptions, USAGE } from './scenarios/options.ts'
import { rewriteScenario } from './scenarios/rewrites.ts'
import { saturationScenario } from './scenarios/saturation.ts'
import { scrubberScenario } from './scenarios/scrubber.ts'
import { securityScenarios } from './scenarios/security.ts'
import { transactionScenarios } from './scenarios/transactions.ts'
import type { Figures, Scenario } from './support.ts'

const RESULTS = join(import.meta.dirname, 'results')
const allScenarios = [
  codecScenario,
  coldReadScenario,
  rewriteScenario,
  saturationScenario,
  scrubberScenario,
  ...connectionScenarios,
  ...nodeScenarios,
  ...groupScenarios,
  ...newGroupScenarios,
  ...transactionScenarios,
  ...securityScenarios,
  ...clusterScenarios,
  idleLeaderScenario
]

function plan() {
  try {
    const options = parseOptions(process.argv.slice(2))
    const { only = '', compare } = options
    const scenarios = allScenarios.filter(({ name }) => name.includes(only) || new RegExp(only).test(name))
    if (scenarios.length === 0)
      throw new Error(
        `No scenario matches ${only}. There are:\n${allScenarios.map(({ name }) => `  ${name}`).join('\n')}`
      )
    return { ...options, scenarios, before: compare === undefined ? undefined : earlierRows(compare) }
  } catch (error) {
    console.error(`${(error as Error).message}\nnpm run bench -- --part brokers --help lists the options.`)
    process.exit(2)
  }
}

function earlierRows(name: string): Row[] {
  const file = join(RESULTS, `${name}.json`)
  if (!existsSync(file)) throw new Error(`--compare names an earlier run, but there is no ${file}`)
  return (JSON.parse(readFileSync(file, 'utf8')) as { rows: Row[] }).rows
}

const options = plan()
if (options.help) {
  console.log(USAGE)
  process.exit(0)
}
const { rounds, quick, only } = options
if (!options.sources && process.env.ODRADEK_PACKAGE === undefined) {
  const root = join(import.meta.dirname, '..')
  execFileSync(process.execPath, [join(root, 'scripts/build/build.mjs')])
  process.env.ODRADEK_PACKAGE = join(root, 'dist/odradek')
}

const date = new Date().toISOString().slice(0, 10)
const name =
  options.name ?? `${only?.replaceAll(/\W+/g, '-').replaceAll(/^-|-$/g, '') || 'brokers'}${quick ? '-quick' : ''}`
const heading = `# Benchmark of ${date}\n\n${cpus().length} cores (${cpus()[0].model.trim()}), Node ${process.versions.node}, rounds: ${rounds}${quick ? ', with small loads' : ''}.\n\n`

async function samplesOf(scenario: Scenario): Promise<Figures[]> {
  const samples: Figures[] = []
  for (let round = 0; round < rounds; round++) {
    console.error(`${scenario.name} · round ${round + 1} of ${rounds}`)
    // The disk would otherwise still be writing the records of the previous run.
    execFileSync('sync')
    samples.push(await scenario.run('odradek', quick))
  }
  return samples
}

const rows: Row[] = []
for (const scenario of options.scenarios) {
  rows.push(...rowsOf(scenario, await samplesOf(scenario)))
  // An interrupted run keeps the results of its finished scenarios.
  mkdirSync(RESULTS, { recursive: true })
  const data = { rounds, quick, node: process.versions.node, cores: cpus().length, rows }
  writeFileSync(join(RESULTS, `${name}.json`), `${JSON.stringify(data, null, 1)}\n`)
  writeFileSync(join(RESULTS, `${name}.md`), heading + tablesOf(rows, options.before))
}

console.log(`${heading}${tablesOf(rows, options.before)}\nThe results are in bench/results/${name}.md and .json.`)
