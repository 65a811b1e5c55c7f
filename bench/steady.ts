// End-to-end latency and CPU cost of a steady load on three nodes with TLS, alone and beside bulk work.
// The clients are in test/support/go/steady. Bulk work has its own process, so it cannot delay the measuring client.
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { type BrokerOptions, serverJavaFlags } from '../test/support/brokers.ts'
import { kafka44ClassPath } from '../test/support/toolchains.ts'
import { show, withSpread } from './report.ts'
import { type Cluster, Clusters } from './steady/clusters.ts'
import { type BulkWork, COLUMNS, type Load, measure, type Sample } from './steady/measure.ts'
import { isSteady } from './warm/steady.ts'

const WARM_TURN_SECONDS = 10
/** A warm cluster still gets a short turn, because V8 discards the optimised code of a node that has been idle. */
const KEEP_WARM_SECONDS = 1
const REPORT_FILE = join(import.meta.dirname, 'results/steady.md')

const { values: options } = parseArgs({
  options: {
    help: { type: 'boolean', short: 'h' },
    only: { type: 'string', default: '^(?!deploy)' },
    rate: { type: 'string', default: '250' },
    megabytes: { type: 'string', default: '100' },
    seconds: { type: 'string', default: '4' },
    rounds: { type: 'string', default: '3' },
    warm: { type: 'string', default: '360' },
    old: { type: 'string' },
    alone: { type: 'boolean', default: false }
  }
})
const numbers = [options.rate, options.megabytes, options.seconds, options.rounds, options.warm].map(Number)
const [rate, megabytes, seconds, rounds, warmSecondsMax] = numbers

const IMPORT: BulkWork = { mode: 'import', records: megabytes * 1000 }
const CATCH_UP: BulkWork = { mode: 'catch-up', records: megabytes * 3000 }
/** The floor's loads come first, while it is warm. */
const LOADS: Record<string, Load> = {
  busy: { rate: 4 * rate },
  steady: { rate },
  'steady-2ms': { rate, roundTripMs: 2 },
  'steady-40ms': { rate, roundTripMs: 40 },
  'catch-up': { rate, bulk: CATCH_UP },
  import: { rate, bulk: IMPORT },
  'import-alone': { rate: 0, bulk: IMPORT },
  'import-alone-40ms': { rate: 0, bulk: IMPORT, roundTripMs: 40 },
  'catch-up-limited': { rate, bulk: { mode: 'catch-up', records: megabytes * 1200, rate: 40_000 } },
  'import-limited': { rate, bulk: { mode: 'import', records: megabytes * 150, rate: 5000 } },
  deploy: { rate, bulk: { mode: 'deploy', records: 300 } }
}

const USAGE = `Usage: npm run bench -- --part steady [options]

Measures the built package, or the one in ODRADEK_PACKAGE. It needs an idle Linux machine, Java 25, Maven and Go.

  --only REGEXP   the loads whose name matches (default: all except deploy)
  --rate N        live records per second (default 250); "busy" and the warm-up use four times as many
  --megabytes N   the size of an import (default 100); a catch-up reads three times as much
  --seconds N     the duration of a measurement without bulk work (default 4)
  --rounds N      the measured rounds (default 3)
  --warm N        the maximum seconds of warm-up, for all clusters together (default 360)
  --old FOLDER    also measures this build of Odradek
  --alone         without Apache Kafka

Loads: ${Object.keys(LOADS).join(', ')}

If any selected load has a delay between the brokers, the replication of all loads passes through a relay.

Exit codes: 0 success, 1 a measurement failed, 2 invalid option values.`

const selected = new Map(Object.entries(LOADS).filter(([name]) => new RegExp(options.only).test(name)))
if (options.help || selected.size === 0 || !numbers.every((value) => Number.isInteger(value) && value > 0)) {
  console.log(USAGE)
  process.exit(options.help ? 0 : 2)
}

function report(line: string): void {
  console.log(line)
  appendFileSync(REPORT_FILE, `${line}\n`)
}

/** Logs the result. A failed measurement returns no sample and sets the exit code, but the run continues. */
async function trySample(label: string, cluster: Cluster, load: Load, duration = seconds): Promise<Sample[]> {
  const prefix = `[${Math.round(process.uptime())} s] ${label}, ${cluster.name}:`
  try {
    const sample = await measure(cluster, load, duration)
    console.error(prefix, Object.values(sample).map(show).join(' | '))
    return [sample]
  } catch (error) {
    console.error(prefix, error)
    process.exitCode = 1
    return []
  }
}

/** Warms the clusters in turns, until the CPU cost of each is level or the time is up. */
async function warmUp(clusters: readonly Cluster[]): Promise<void> {
  const endSeconds = process.uptime() + warmSecondsMax
  const costs = new Map(clusters.filter(({ brokers }) => brokers).map((cluster) => [cluster, [] as number[]]))
  const isWarming = (cluster: Cluster): boolean => costs.has(cluster) && !isSteady(costs.get(cluster) ?? [])

  while (process.uptime() < endSeconds && clusters.some(isWarming)) {
    const turnSeconds = Math.min(WARM_TURN_SECONDS, Math.ceil((endSeconds - process.uptime()) / costs.size))
    for (const cluster of clusters) {
      const duration = isWarming(cluster) ? turnSeconds : KEEP_WARM_SECONDS
      const samples = await trySample('warm-up', cluster, LOADS.busy, duration)
      if (isWarming(cluster)) costs.get(cluster)?.push(...samples.map(({ cpuMicros }) => cpuMicros))
    }
  }
  for (const [cluster, turns] of costs) {
    const verdict = isWarming(cluster) ? '**did not level**' : 'levelled'
    report(`- ${cluster.name} ${verdict}. CPU µs/record in each warm-up turn: ${turns.map(show).join(', ')}.`)
  }
}

async function compare(name: string, load: Load, clusters: readonly Cluster[]): Promise<void> {
  const results = clusters.map((cluster) => ({ cluster, samples: [] as Sample[] }))
  for (let round = 1; round <= rounds; round++) {
    for (const { cluster, samples } of round % 2 === 1 ? results : results.toReversed()) {
      samples.push(...(await trySample(`${name}, round ${round}`, cluster, load)))
    }
  }
  for (const { cluster, samples } of results) {
    const figures = Object.keys(COLUMNS) as (keyof Sample)[]
    const cells = figures.map((figure) => withSpread(samples.map((sample) => sample[figure]).filter(Number.isFinite)))
    report(`| ${[name, load.rate, cluster.name, ...cells].join(' | ')} |`)
  }
}

if (process.env.ODRADEK_PACKAGE === undefined) {
  execFileSync(process.execPath, [join(import.meta.dirname, '../scripts/build/build.mjs')])
}
const builtPackage = resolve(process.env.ODRADEK_PACKAGE ?? join(import.meta.dirname, '../dist/odradek'))
const builds = new Map<string, BrokerOptions>([['Odradek', { kind: 'odradek', builtPackage }]])
if (options.old !== undefined) builds.set('old build', { kind: 'odradek', builtPackage: resolve(options.old) })
if (!options.alone) {
  builds.set('Apache Kafka 4.4', { kind: 'apache', classPath: kafka44ClassPath(), javaFlags: serverJavaFlags })
}

const loads = [...selected.values()]
const hasRelay = loads.some(({ roundTripMs }) => roundTripMs !== undefined)
const bulkWork = [CATCH_UP, IMPORT].filter(({ mode }) => loads.some(({ bulk }) => bulk?.mode === mode))
await using running = new Clusters({ hasRelay })
const clusters: Cluster[] = []
for (const [name, build] of builds) {
  const cluster = await running.startBrokers(name, build)
  await cluster.runClient('setup', bulkWork.includes(CATCH_UP) ? CATCH_UP.records : 0)
  for (const bulk of bulkWork) await trySample(`warm-up of ${bulk.mode}`, cluster, { rate: 0, bulk })
  clusters.push(cluster)
}
const withFloor = loads.every(({ bulk }) => bulk) ? clusters : [...clusters, await running.startFloor()]

mkdirSync(dirname(REPORT_FILE), { recursive: true })
writeFileSync(REPORT_FILE, '')
report(`# A steady load

Three nodes on ${cpus().length} cores with the clients${hasRelay ? ' and the relay' : ''}, Node ${process.versions.node}. Medians and ranges of ${rounds} alternating rounds.
`)
await warmUp(withFloor)
const headings = ['load', 'live records/s', 'cluster', ...Object.values(COLUMNS)]
report(`\n| ${headings.join(' | ')} |\n|${'---|'.repeat(headings.length)}`)
for (const [name, load] of selected) await compare(name, load, load.bulk === undefined ? withFloor : clusters)
