// npm run bench: measures each row in a process of its own, and publishes its result as soon as it has one.
// docs/internals/performance.md explains the design.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdtempDisposableSync, readFileSync, symlinkSync } from 'node:fs'
import { availableParallelism, cpus, tmpdir, totalmem } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { cached, hashOf, repositoryRoot, run } from '../test/support/toolchains.ts'
import { addResult, readResults, writeResults } from './published.ts'
import type { Plan } from './rounds.ts'
import { PARTS, ROWS } from './rows.ts'
import { median, sum } from './support.ts'
import { compareLine, formatRatios, formatTable, type Line, OLD, OWN } from './tables.ts'

const BUSY_CORES_MAX = 0.25
const SLOWDOWN_MAX = 1.1
/** An older build is one more party of each row. */
const OLD_TIME_FACTOR = 1.2

const countMinutes = (ids: readonly string[]) => (sum(ids.map((id) => ROWS[id].seconds)) / 60).toFixed(1)
const describePart = ([part, rows]: [string, object]) =>
  `  ${part.padEnd(10)}${countMinutes(Object.keys(rows)).padStart(4)}  ${Object.keys(rows).join(' ')}`

const USAGE = `Usage: npm run bench -- [PART | ROW]... [options]
       npm run bench -- soak | large-cluster [--help]

Builds the package, measures it beside its peers, and writes the figures of docs/concepts/benchmarks.md and the README.
It needs an idle Linux machine that allows network namespaces, with ip, Java 25, Maven, Go, Rust, micromamba, PostgreSQL,
kcat, a C and a C++ compiler, and the headers of OpenSSL. The first run installs the peers, and compiles Nisshi for up to
an hour. ODRADEK_PACKAGE names a package that is already built.

  --old FOLDER   also measures the checkout in this folder, after its npm ci; its figures are only printed
  --rounds N     the number of measured rounds, without the rows' time limits
  --trial SCALE  one round on any machine, with loads of this scale, such as 0.05; it replaces no full measurement

Parts, with their time limits in minutes and their rows:
${Object.entries(PARTS).map(describePart).join('\n')}`

function readOptions() {
  try {
    const text = { type: 'string' } as const
    const { values, positionals } = parseArgs({
      options: { help: { type: 'boolean', short: 'h' }, old: text, rounds: text, trial: text },
      allowPositionals: true
    })
    const named = positionals.flatMap((name) => (Object.hasOwn(PARTS, name) ? Object.keys(PARTS[name]) : name))
    const unknown = named.find((id) => !Object.hasOwn(ROWS, id))
    if (unknown !== undefined) throw new Error(`${unknown} is neither a part nor a row`)

    const isTrial = values.trial !== undefined
    const scale = Number(values.trial ?? 1)
    const rounds = values.rounds === undefined && !isTrial ? undefined : Number(values.rounds ?? 1)
    if (!(scale > 0)) throw new Error('--trial takes a number above 0')
    if (rounds !== undefined && !(Number.isInteger(rounds) && rounds > 0))
      throw new Error('--rounds takes a whole number from 1')
    if (values.old !== undefined && !existsSync(join(values.old, 'node_modules'))) {
      throw new Error(`${values.old} has no node_modules: --old takes a checkout after npm ci`)
    }
    return { ...values, ids: named.length > 0 ? [...new Set(named)] : Object.keys(ROWS), isTrial, scale, rounds }
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`)
    process.exit(2)
  }
}

/** Waits for up to 20 s, because the kernel may still be writing the last row's data. */
async function becomesIdle(): Promise<boolean> {
  const readBusyMs = () => sum(cpus().map(({ times }) => times.user + times.nice + times.sys + times.irq))
  for (let attempt = 0; attempt < 40; attempt++) {
    const beforeMs = readBusyMs()
    await setTimeout(500)
    if (readBusyMs() - beforeMs <= 500 * BUSY_CORES_MAX) return true
  }
  return false
}

const readCommit = (cwd: string) => run('git', ['rev-parse', '--short', 'HEAD'], { cwd }).trim()

function buildPackages(old: string | undefined): Plan['builds'] {
  const build = (checkout: string, out: string) =>
    run(process.execPath, [join(checkout, 'scripts/build/build.mjs'), '--out', out])
  const given = process.env.ODRADEK_PACKAGE
  if (given === undefined) build(repositoryRoot, join(repositoryRoot, 'dist'))
  const own = { name: OWN, package: resolve(given ?? join(repositoryRoot, 'dist/odradek')) }
  if (old === undefined) return [own]

  // The link gives the old build its own dependencies. Only its commit counts, so changes must be committed.
  const folder = cached(`bench-build-${readCommit(old)}-${hashOf(resolve(old))}`, (target) => {
    build(old, target)
    symlinkSync(resolve(old, 'node_modules'), join(target, 'node_modules'))
  })
  return [own, { name: OLD, package: join(folder, 'odradek') }]
}

function describeMachine(): string {
  const fileSystem = run('df', ['--output=fstype', tmpdir()]).trim().split('\n')[1]
  const kind = /\bhypervisor\b/.test(readFileSync('/proc/cpuinfo', 'utf8')) ? 'virtual cores' : 'cores'
  const memory = `${Math.round(totalmem() / 2 ** 30)} GiB of memory`
  return `${availableParallelism()} ${kind} (${cpus()[0].model.trim()}), ${memory}, and Linux with ${fileSystem}`
}

/** Reno does not pace packets, and every namespace may choose it. */
function inNamespace(command: readonly string[]): string[] {
  const setUp = 'ip link set lo mtu 1500 up && echo reno > /proc/sys/net/ipv4/tcp_congestion_control && exec "$@"'
  return ['unshare', process.getuid?.() === 0 ? '-n' : '-rn', 'sh', '-c', setUp, 'sh', ...command]
}

/** The row has its own process group and temporary directory, so that nothing of it outlives a failure. */
async function measureRow(id: string, plan: Plan): Promise<Line[]> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-bench-'))
  // PostgreSQL runs as another user.
  chmodSync(folder.path, 0o755)
  const file = join(folder.path, 'lines.json')
  const command = [
    process.execPath,
    '--no-warnings',
    join(import.meta.dirname, 'rows.ts'),
    id,
    JSON.stringify(plan),
    file
  ]
  const [program, ...args] = ROWS[id].hasNamespace ? inNamespace(command) : command
  const env = { ...process.env, TMPDIR: folder.path }
  const child = spawn(program, args, { detached: true, env, stdio: ['ignore', 'inherit', 'inherit'] })

  const limitMs = Math.ceil(1000 * (120 + 2 * plan.secondsMax * Math.max(1, (plan.rounds ?? 0) / 3)))
  const signal = AbortSignal.any([interruption.signal, AbortSignal.timeout(limitMs)])
  try {
    const [code] = await once(child, 'exit', { signal })
    if (code !== 0) throw new Error(`its process exited with ${code ?? child.signalCode}`)
    return JSON.parse(readFileSync(file, 'utf8'))
  } finally {
    try {
      process.kill(-Number(child.pid), 'SIGKILL')
    } catch {} // no process of the group is left
  }
}

/** Prints the lines, and returns those that miss a limit or are slower than the older build. */
function printLines(lines: readonly Line[]): string[] {
  for (const [table, its] of Map.groupBy(lines, (line) => line.table)) console.log(`${formatTable(table, its)}\n`)
  return lines.flatMap((line) =>
    compareLine(line).flatMap(({ label, isOverLimit, slowdowns = [1] }) => [
      ...(isOverLimit ? [`${line.table}, ${label}: over its limit`] : []),
      ...(median(slowdowns) > SLOWDOWN_MAX ? [`${line.table}, ${label}: ${formatRatios(slowdowns)} the old cost`] : [])
    ])
  )
}

const options = readOptions()
if (options.help) {
  console.log(USAGE)
  process.exit(0)
}
if (!options.isTrial && !(await becomesIdle())) {
  console.error('The machine is not idle. Stop its other work, or try the rows with --trial.')
  process.exit(1)
}

const findings: string[] = []
const toRepeat: string[] = []
function fail(id: string, error: unknown): void {
  const { message, cause } = error as Error
  console.error(`The row ${id} failed: ${cause instanceof Error ? cause.message : message}\n`)
  toRepeat.push(id)
}

console.log('Building the package and installing the peers …')
const builds = buildPackages(options.old)
const ownVersions = [`${OWN} at commit ${readCommit(repositoryRoot)}`, `Node ${process.versions.node}`]
const installed = new Map<string, string[]>()
for (const id of options.ids) {
  try {
    installed.set(id, [...ownVersions, ...ROWS[id].install()])
  } catch (error) {
    fail(id, error)
  }
}

const interruption = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interruption.abort(new Error(signal)))

const machine = describeMachine()
let isIdle = !options.isTrial && (await becomesIdle())
for (const [id, versions] of installed) {
  if (interruption.signal.aborted) {
    toRepeat.push(id)
    continue
  }
  const startMs = performance.now()
  const secondsMax = ROWS[id].seconds * (builds.length > 1 ? OLD_TIME_FACTOR : 1)
  const plan = { builds, scale: options.scale, rounds: options.rounds, secondsMax }
  const lines = await measureRow(id, plan).catch((error) => fail(id, error))
  const wasIdle = isIdle
  isIdle = !options.isTrial && (await becomesIdle())
  if (lines === undefined) continue

  console.log(`## ${id}, ${Math.round((performance.now() - startMs) / 1000)} s\n`)
  findings.push(...printLines(lines))
  const isTrial = !(wasIdle && isIdle)
  if (isTrial && !options.isTrial) fail(id, new Error('the machine was not idle, so its figures count as a trial'))

  const result = { date: new Date().toISOString().slice(0, 10), machine, versions, isTrial, lines }
  writeResults(addResult(readResults(), id, result, Object.keys(ROWS)))
  run(process.execPath, [join(repositoryRoot, 'scripts/generate/benchmarks.ts')])
}

for (const finding of findings) console.log(finding)
if (toRepeat.length > 0) console.log(`Repeat the failed rows: npm run bench -- ${toRepeat.join(' ')}`)
process.exitCode = findings.length + toRepeat.length > 0 ? 1 : 0
