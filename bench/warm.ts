// The table of docs/internals/performance.md: the built package beside an Apache Kafka whose compiler is done.
import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { builtGo } from '../test/support/toolchains.ts'
import { compare } from './warm/compare.ts'
import { idleLines, startLines } from './warm/idle.ts'
import { table } from './warm/report.ts'
import { LOADS, scaled } from './warm/rows.ts'
import { javaLoadClassPath } from './warm/tools.ts'

const [START, IDLE] = ['start and memory', '16 idle brokers']
const ROWS = [...LOADS.map(({ name }) => name), START, IDLE]
const USAGE = `Usage: npm run bench -- [options]

Measures the built package, or the one in ODRADEK_PACKAGE, beside a warm Apache Kafka in about eleven minutes. It needs an
idle Linux machine that allows network namespaces, ip, Java 25, Maven, Go, a C compiler and the headers of OpenSSL.

  --only REGEXP      the rows whose name matches
  --rounds N         the measured rounds (default 6)
  --warm-seconds N   the longest warm-up of Apache Kafka, alone and as a cluster (default 100)
  --share N          scales the loads (default 1)
  --old FOLDER       an earlier package of Odradek, for start and memory
  --name NAME        writes bench/results/NAME.md (default: table)
  --part PART        another benchmark: company, steady, large-cluster or soak

Rows:
  ${ROWS.join('\n  ')}`

function readPlan() {
  try {
    const { values } = parseArgs({
      options: {
        help: { type: 'boolean', short: 'h' },
        only: { type: 'string', default: '' },
        rounds: { type: 'string', default: '6' },
        'warm-seconds': { type: 'string', default: '100' },
        share: { type: 'string', default: '1' },
        old: { type: 'string' },
        name: { type: 'string', default: 'table' }
      }
    })
    const [rounds, warmSeconds, share] = [values.rounds, values['warm-seconds'], values.share].map(Number)
    const only = new RegExp(values.only)
    if (!Number.isInteger(rounds) || rounds < 1) throw new Error('--rounds is a whole number from 1')
    if (!(warmSeconds >= 0 && share > 0)) throw new Error('--warm-seconds is a number from 0, and --share one above 0')
    if (!/^[\w.-]+$/.test(values.name)) throw new Error('--name is a file name without a folder')
    if (!ROWS.some((name) => only.test(name))) throw new Error(`No row matches ${values.only}`)
    if (values.old !== undefined && !existsSync(join(values.old, 'lib/bin')))
      throw new Error(`${values.old} is no built package`)
    const builtPackage = resolve(process.env.ODRADEK_PACKAGE ?? join(import.meta.dirname, '../dist/odradek'))
    return { ...values, rounds, warmSeconds, share, only, builtPackage }
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`)
    process.exit(2)
  }
}

/**
 * Runs this program again where loopback has Ethernet's packets. Reno does not pace, and every namespace may choose it.
 */
function enterNamespace(): void {
  const setUp = 'ip link set lo mtu 1500 up && echo reno > /proc/sys/net/ipv4/tcp_congestion_control && exec "$@"'
  const unshare = ['unshare', process.getuid?.() === 0 ? '-n' : '-rn', 'sh', '-c', setUp, 'sh']
  process.execve?.('/usr/bin/env', ['env', 'ODRADEK_BENCH_NAMESPACE=1', ...unshare, ...process.argv], process.env)
  throw new Error('The benchmark needs Linux')
}

const plan = readPlan()
const { rounds, share, only, builtPackage } = plan
if (plan.help) {
  console.log(USAGE)
  process.exit(0)
}
const loads = LOADS.filter(({ name }) => only.test(name)).map((load) => scaled(load, share))
if (process.env.ODRADEK_BENCH_NAMESPACE === undefined) {
  // Nothing can be downloaded in the namespace.
  if (loads.length > 0) javaLoadClassPath()
  if (loads.some(({ kind }) => kind === 'client')) builtGo('rdbench')
  if (process.env.ODRADEK_PACKAGE === undefined)
    execFileSync(process.execPath, [join(import.meta.dirname, '../scripts/build/build.mjs')])
  enterNamespace()
}

const file = join(import.meta.dirname, 'results', `${plan.name}.md`)
mkdirSync(dirname(file), { recursive: true })
writeFileSync(file, '')

/** An interrupted run keeps its finished parts. */
function report(text: string): void {
  appendFileSync(file, `${text}\n`)
  console.log(text)
}

report(`# Beside a warm Apache Kafka 4.4, ${new Date().toISOString().slice(0, 10)}

${cpus().length} cores (${cpus()[0].model.trim()}) for brokers and clients, Node ${process.versions.node}, MTU 1500. Rounds in turn: ${rounds}. Size of the loads: ${share}.
`)
for (const [title, group] of Map.groupBy(loads, ({ isReplicated }) => (isReplicated ? 'Three nodes' : 'One node')))
  report(`## ${title}\n\n${await compare(group, plan)}`)
const lines = [
  ...(only.test(START) ? await startLines(rounds, builtPackage, plan.old && resolve(plan.old)) : []),
  ...(only.test(IDLE) ? await idleLines(rounds, builtPackage) : [])
]
if (lines.length > 0) report(`## Without clients\n\n${table(lines, 'earlier package')}`)
