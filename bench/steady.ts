// End-to-end latency and CPU cost of a steady load on three nodes with TLS, alone and beside bulk work.
// The clients are in test/interop/go/steady. Bulk work has its own process, so it cannot delay the measuring client.
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { type BrokerOptions, serverJavaFlags } from '../test/interop/support/brokers.ts'
import { issue } from '../test/interop/support/secured.ts'
import { builtGo, kafka44ClassPath } from '../test/interop/support/toolchains.ts'
import { show } from './report.ts'
import { dropFromPageCache } from './scenarios/cold-reads.ts'
import { cpuSeconds, median } from './support.ts'
import { startCluster, type Target } from './warm/target.ts'

/** The records of 1 KB that each kind of bulk work reads or writes. In `deploy`, each record has its own client. */
const LOADS = { alone: 0, 'catch-up': 300_000, import: 100_000, deploy: 300 } as const
type Load = keyof typeof LOADS
/** The clusters warm up in turns, because V8 discards the optimised code of a node that has been idle for 45 s. */
const WARM_TURN_SECONDS = 15

const USAGE = `Usage: npm run bench -- --part steady [options]

Measures the built package, or the one in ODRADEK_PACKAGE. It needs an idle Linux machine, Java 17, Maven and Go.

  --only REGEXP   the loads whose name matches: ${Object.keys(LOADS).join(', ')}
  --rates N,N     records per second (default 1000,100)
  --seconds N     the minimum duration of a measurement, which also covers all of its bulk work (default 10)
  --rounds N      the measured rounds (default 3)
  --warm N        seconds of warm-up at the highest rate (default 120)
  --old FOLDER    also measures this build of Odradek
  --alone         without Apache Kafka

Exit codes: 0 success, 1 a measurement failed, 2 invalid option values.`

const { values: options } = parseArgs({
  options: {
    help: { type: 'boolean', short: 'h' },
    only: { type: 'string', default: '' },
    rates: { type: 'string', default: '1000,100' },
    seconds: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '3' },
    warm: { type: 'string', default: '120' },
    old: { type: 'string' },
    alone: { type: 'boolean', default: false }
  }
})
const numbers = [options.seconds, options.rounds, options.warm, ...options.rates.split(',')].map(Number)
const [seconds, rounds, warmSeconds, ...rates] = numbers
const loads = (Object.keys(LOADS) as Load[]).filter((load) => new RegExp(options.only).test(load))
if (options.help || loads.length === 0 || !numbers.every((value) => Number.isInteger(value) && value > 0)) {
  console.log(USAGE)
  process.exit(options.help ? 0 : 2)
}

const program = builtGo('steady')
using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-steady-'))
const certificate = issue(folder.path, 'broker', { names: 'DNS:localhost' })
const caFile = join(folder.path, 'ca.pem')
writeFileSync(caFile, certificate.cert)
const overrides = {
  'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:SSL',
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': certificate.store,
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.location': caFile
}

function runClient({ bootstrapServers }: Target, mode: Load | 'setup' | 'live', count: number) {
  return promisify(execFile)(program, [bootstrapServers, caFile, mode, String(count)])
}

/** Returns the duration in seconds. */
async function runBulkWork(target: Target, load: Load): Promise<number> {
  if (load === 'alone') return 0
  const beganMs = performance.now()
  await runClient(target, load, LOADS[load])
  return (performance.now() - beganMs) / 1000
}

/** Sums a counter of /proc over the threads of a process. */
function readCounter(pid: number, file: 'io' | 'status', pattern: RegExp): number {
  let sum = 0
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    try {
      sum += Number(pattern.exec(readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8'))?.[1])
    } catch {} // the thread has exited
  }
  return sum
}

/** The CPU seconds, read calls, write calls and wake-ups of all nodes so far. */
function readUsage({ nodes }: Target): number[] {
  const counters: ((pid: number) => number)[] = [
    cpuSeconds,
    (pid) => readCounter(pid, 'io', /^syscr: (\d+)/m),
    (pid) => readCounter(pid, 'io', /^syscw: (\d+)/m),
    (pid) => readCounter(pid, 'status', /^voluntary_ctxt_switches:\s+(\d+)/m)
  ]
  return counters.map((read) => nodes.reduce((sum, { pid }) => sum + read(pid), 0))
}

const COLUMNS = ['p50, ms', 'p99, ms', 'bulk work, s', 'cores', 'reads/record', 'writes/record', 'wake-ups/record']

/** Returns one value for each of `COLUMNS`. */
async function measure(target: Target, { load, rate }: { load: Load; rate: number }, secondsMin: number) {
  if (load === 'catch-up') {
    for (const node of target.nodes) dropFromPageCache(node, 'backlog')
  }
  const live = runClient(target, 'live', rate)
  const { stdin, stdout } = live.child
  await Promise.race([live, stdout && once(stdout, 'data')])

  const [before, beganMs] = [readUsage(target), performance.now()]
  const [bulkSeconds] = await Promise.all([runBulkWork(target, load), sleep(secondsMin * 1000)])
  const [after, elapsedSeconds] = [readUsage(target), (performance.now() - beganMs) / 1000]
  const [cores, ...eventRates] = after.map((value, index) => (value - before[index]) / elapsedSeconds)

  stdin?.end()
  const [, p50Ms, p99Ms] = (await live).stdout.split(/\s/).map(Number)
  return [p50Ms, p99Ms, bulkSeconds, cores, ...eventRates.map((perSecond) => perSecond / rate)]
}

if (process.env.ODRADEK_PACKAGE === undefined) {
  execFileSync(process.execPath, [join(import.meta.dirname, '../scripts/build/build.mjs')])
}
const builtPackage = resolve(process.env.ODRADEK_PACKAGE ?? join(import.meta.dirname, '../dist/odradek'))
const brokers = new Map<string, BrokerOptions>([['Odradek', { kind: 'odradek', builtPackage }]])
if (options.old !== undefined) brokers.set('old build', { kind: 'odradek', builtPackage: resolve(options.old) })
if (!options.alone) {
  brokers.set('Apache Kafka 4.4', { kind: 'apache', classPath: kafka44ClassPath(), javaFlags: serverJavaFlags })
}

await using running = new AsyncDisposableStack()
const clusters: { name: string; target: Target }[] = []
for (const [name, broker] of brokers) {
  const target = running.use(await startCluster({ ...broker, overrides }))
  await runClient(target, 'setup', loads.includes('catch-up') ? LOADS['catch-up'] : 0)
  clusters.push({ name, target })
}
for (let leftSeconds = warmSeconds; leftSeconds > 0; leftSeconds -= WARM_TURN_SECONDS) {
  for (const { target } of clusters) {
    await measure(target, { load: 'alone', rate: Math.max(...rates) }, Math.min(leftSeconds, WARM_TURN_SECONDS))
  }
}

const rows: string[] = []
for (const { load, rate } of rates.flatMap((rate) => loads.map((load) => ({ load, rate })))) {
  const results = clusters.map((cluster) => ({ ...cluster, samples: [] as number[][] }))
  for (let round = 0; round < rounds; round++) {
    for (const { name, target, samples } of round % 2 === 0 ? results : results.toReversed()) {
      samples.push(await measure(target, { load, rate }, seconds))
      console.error(`${load} at ${rate}/s, round ${round + 1}, ${name}: ${samples[round].map(show).join(' ')}`)
    }
  }
  for (const { name, samples } of results) {
    const medians = COLUMNS.map((_, column) => show(median(samples.map((sample) => sample[column]))))
    rows.push(`| ${[load, rate, name, ...medians].join(' | ')} |`)
  }
}

const report = `# A steady load

Three nodes on ${cpus().length} cores with the clients, Node ${process.versions.node}. Medians of ${rounds} alternating rounds of at least ${seconds} s, after ${warmSeconds} s of warm-up.

| load | records/s | cluster | ${COLUMNS.join(' | ')} |
|---|---|---|${'---|'.repeat(COLUMNS.length)}
${rows.join('\n')}
`
mkdirSync(join(import.meta.dirname, 'results'), { recursive: true })
writeFileSync(join(import.meta.dirname, 'results/steady.md'), report)
console.log(report)
