// Runs requests, periodic tasks, failures and tools against a large cluster and against one of a tenth of its size, and
// prints how long each stalls a node. docs/internals/large-clusters.md explains the table.
import { mkdirSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { BUILD_ROWS } from './large-cluster/build-rows.ts'
import { Cluster } from './large-cluster/cluster.ts'
import { EVENT_ROWS } from './large-cluster/event-rows.ts'
import { JOIN_ROWS, LEAVE_ROWS } from './large-cluster/group-rows.ts'
import { REQUEST_ROWS } from './large-cluster/request-rows.ts'
import { liveHeapMegabytes, measure, type Row } from './large-cluster/row.ts'
import { type Outcome, toTable, toWaitTable } from './large-cluster/table.ts'
import { TOOL_ROWS } from './large-cluster/tool-rows.ts'
import { show } from './report.ts'

const USAGE = `Usage: npm run bench -- --part large-cluster [options]

Measures the sources, or the package in ODRADEK_PACKAGE. It needs Linux, 8 GB of memory and a ulimit -n of 20,000.

  --only REGEXP     the rows whose name matches, and those that build the cluster
  --size SIZE       only the small or the large cluster, without ratios
  --apache          measures Apache Kafka instead, in the rows with another client's wait; needs Java 17 and Maven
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
if (options.help || options.list || ![undefined, 'small', 'large'].includes(options.size)) {
  console.log(options.list ? rows.map(({ name }) => name).join('\n') : USAGE)
  process.exit(options.help || options.list ? 0 : 2)
}

const kind = options.apache ? 'apache' : 'odradek'
const heaps: string[] = []

async function sweep(size: string): Promise<Map<Row, Outcome>> {
  await using cluster = await Cluster.start(kind, size === 'small' ? 0.1 : 1)
  const outcomes = new Map<Row, Outcome>()
  for (const row of rows) {
    // A restart would lose the profile.
    const folder = kind === 'odradek' && !row.isStartup ? options.profile : undefined
    const profile = folder && join(folder, `${size}-${row.name.replace(/\W+/g, '-')}.cpuprofile`)
    const outcome = await measure(cluster, row, profile).catch((error: Error) => error)
    outcomes.set(row, outcome)
    const figures = outcome instanceof Error ? outcome.message : Object.values(outcome).map(show).join(' ')
    console.error(`${kind}, ${size}, ${row.name}: ${figures}`)
    if (outcome instanceof Error) process.exitCode = 1
    if (outcome instanceof Error && BUILD_ROWS.includes(row)) throw outcome

    const stage = [BUILD_ROWS.at(-1), JOIN_ROWS.at(-1)].indexOf(row)
    const megabytes = stage < 0 ? undefined : await liveHeapMegabytes(cluster)
    if (megabytes !== undefined) heaps.push(`${show(megabytes)} MB (${size}, ${['built', 'with the groups'][stage]})`)
  }
  return outcomes
}

if (options.profile !== undefined) mkdirSync(options.profile, { recursive: true })
const size = options.size ?? 'large'
const hasRatios = options.size === undefined && !options.apache
// Both sizes can run at once, because CPU time is measured.
const [large, small] = await Promise.all([sweep(size), hasRatios ? sweep('small') : undefined])

const lines = rows.map((row) => ({ ...row, small: small?.get(row), large: large.get(row) }))
const heap = heaps.length === 0 ? '' : ` Heap after a full collection: ${heaps.join(', ')}.`
const report = `# The ${size} cluster on ${options.apache ? 'Apache Kafka 4.3' : 'Odradek'}

${cpus()[0].model}, Node ${process.versions.node}.${heap}

${options.apache ? toWaitTable(lines) : toTable(lines)}
`
mkdirSync(join(import.meta.dirname, 'results'), { recursive: true })
writeFileSync(join(import.meta.dirname, `results/large-cluster-${kind}.md`), report)
console.log(report)
