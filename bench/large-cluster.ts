// Runs requests, periodic tasks, failures and tools against a large cluster and against one of a tenth of its size, and
// prints how long each stalls a node. docs/internals/performance.md explains the table.
import { mkdirSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { BUILD_ROWS } from './large-cluster/build-rows.ts'
import { Cluster, scaleReference } from './large-cluster/cluster.ts'
import { EVENT_ROWS } from './large-cluster/event-rows.ts'
import { JOIN_ROWS, LEAVE_ROWS } from './large-cluster/group-rows.ts'
import { REQUEST_ROWS } from './large-cluster/request-rows.ts'
import { liveHeapMegabytes, measure, type Row } from './large-cluster/row.ts'
import { type Outcome, toProgress, toTable, toWaitTable } from './large-cluster/table.ts'
import { TOOL_ROWS } from './large-cluster/tool-rows.ts'
import { show } from './report.ts'

const USAGE = `Usage: npm run bench -- large-cluster [options]

Measures the sources, or the package in ODRADEK_PACKAGE. It needs Linux, 8 GB of memory and a ulimit -n of 20,000.

  --only REGEXP     the rows whose name matches, and those that build the cluster
  --size SIZE       only the small or the large cluster, without ratios
  --apache          measures Apache Kafka instead, in the rows with another client's wait; needs Java 25 and Maven
  --profile FOLDER  writes a CPU profile of the node for each row
  --list            prints the names of the rows`

const { values: options } = parseArgs({
  options: {
    help: { type: 'boolean', short: 'h' },
    only: { type: 'string', default: '' },
    size: { type: 'string' },
    apache: { type: 'boolean', default: false },
    profile: { type: 'string' },
    list: { type: 'boolean', default: false }
  }
})
const only = new RegExp(options.only)
const selected = [...JOIN_ROWS, ...REQUEST_ROWS, ...TOOL_ROWS, ...LEAVE_ROWS, ...EVENT_ROWS].filter(
  ({ name, isCompared }) => only.test(name) && (isCompared || !options.apache)
)
const rows = [...BUILD_ROWS, ...selected]
const isValid = [undefined, 'small', 'large'].includes(options.size)
if (options.help || options.list || !isValid) {
  console.log(options.list ? rows.map(({ name }) => name).join('\n') : USAGE)
  process.exit(options.help || options.list ? 0 : 2)
}

const kind = options.apache ? 'apache' : 'odradek'
const size = options.size ?? 'large'
const heaps: string[] = []
const outcomes = { small: new Map<Row, Outcome>(), large: new Map<Row, Outcome>() }
const resultsFile = join(import.meta.dirname, `results/large-cluster-${kind}.md`)

function report(): string {
  const lines = rows.map((row) => ({ ...row, small: outcomes.small.get(row), large: outcomes.large.get(row) }))
  const heap = heaps.length === 0 ? '' : ` Heap after a full collection: ${heaps.join(', ')}.`
  return `# The ${size} cluster on ${options.apache ? 'Apache Kafka 4.3' : 'Odradek'}

${cpus()[0].model}, Node ${process.versions.node}.${heap}

${options.apache ? toWaitTable(lines) : toTable(lines)}
`
}

function fail(error: Error): Error {
  process.exitCode = 1
  return error
}

/** The results are saved after each row, so that an interrupted run keeps them. */
async function sweep(size: string, outcomes: Map<Row, Outcome>): Promise<void> {
  await using cluster = await Cluster.start(kind, scaleReference(size === 'small' ? 0.1 : 1))
  for (const row of rows) {
    // A restart would lose the profile.
    const folder = kind === 'odradek' && !row.isStartup ? options.profile : undefined
    const profile = folder && join(folder, `${size}-${row.name.replace(/\W+/g, '-')}.cpuprofile`)
    const startMs = performance.now()
    const outcome = await measure(cluster, row, profile).catch(fail)
    outcomes.set(row, outcome)
    const seconds = Math.round((performance.now() - startMs) / 1000)
    console.error(`${kind}, ${size}, ${row.name} (${seconds} s): ${toProgress(outcome)}`)
    writeFileSync(resultsFile, report())

    if (outcome instanceof Error) {
      if (BUILD_ROWS.includes(row) || row === rows.at(-1)) return
      await cluster.recover()
    }
    const stage = [BUILD_ROWS.at(-1), JOIN_ROWS.at(-1)].indexOf(row)
    const megabytes = stage < 0 ? undefined : await liveHeapMegabytes(cluster)
    if (megabytes !== undefined) heaps.push(`${show(megabytes)} MB (${size}, ${['built', 'with the groups'][stage]})`)
  }
}

if (options.profile !== undefined) mkdirSync(options.profile, { recursive: true })
mkdirSync(dirname(resultsFile), { recursive: true })
// Both sizes can run at once, because CPU time is measured.
const hasRatios = options.size === undefined && !options.apache
const sweeps = [sweep(size, outcomes.large), ...(hasRatios ? [sweep('small', outcomes.small)] : [])]
await Promise.all(sweeps.map((each) => each.catch((error) => console.error(fail(error)))))

// The work of a row that timed out may still be waiting.
process.stdout.write(report(), () => process.exit())
