// Runs `npm test`: types, lint, then test files (the layer, ratchet and document checks are tests too).
//
//   node scripts/test/run-tests.ts [--all] [--only KIND[,KIND]] [PATH_PART …]
//
// Kinds are suffixes: unit (*.test.ts), golden (*.golden.test.ts), sim (*.sim.ts), fuzz (*.fuzz.ts), e2e (*.e2e.ts).
// With a kind or a part of a path only matching test files run. Without any, those that finish within minutes run; all
// of them with --all or CI=true. Quiet when green; the last line is `N passed, N failed, N skipped`.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { run } from 'node:test'
import { pathToFileURL } from 'node:url'
import { downloads, kafkaLibs, quickJava43, ToolchainMissing } from '../../test/interop/support/toolchains.ts'
import { toBatches } from './batches.ts'
import { runInLanes } from './lanes.ts'
import { needsPosix } from './needs-posix.ts'

type Kind = 'unit' | 'golden' | 'sim' | 'fuzz' | 'e2e'
interface TestEvent {
  name: string
  file?: string
  skip?: string | boolean
  todo?: string | boolean
  details?: { type?: string; error?: Error & { cause?: unknown } }
}

const root = join(import.meta.dirname, '../..')
const totals = { passed: 0, failed: 0, skipped: 0 }
const skips = new Map<string, number>()
/** The duration of each test file in seconds; TEST_TIMES=1 prints the slowest. */
const times = new Map<string, number>()

// Test files share most of their imports, so they share a compile cache.
process.env.NODE_COMPILE_CACHE ??= join(root, 'node_modules/.cache/odradek')
/** For builds that several test files need, and that the next change of the sources outdates. */
const runDir = mkdtempSync(join(tmpdir(), 'odradek-run-'))
process.env.TEST_RUN_DIR = runDir
process.on('exit', () => rmSync(runDir, { recursive: true, force: true }))
/** The quick end-to-end tests with the widest coverage: the README, whole brokers, unmodified clients. */
const quickEndToEnd = /(house\/readme|odradek\/test\/(odradek|node-clients))\.e2e\.ts$/
/** Files of half a minute or more, whose names would let them start among the last. */
const lateAndLong = /\/(packages\/.*\/(command|tasks|transcripts|doubled-controller)|conformance\/sample)\.e2e\.ts$/

const { isAll, kinds, parts } = readArguments(process.argv.slice(2))
const isWhole = kinds === undefined && parts.length === 0
const isQuick = isWhole && !isAll && process.env.CI !== 'true'
const checks = [
  () => checkTypes('types', 'tsconfig.json'),
  () => check('lint', ['node_modules/@biomejs/biome/bin/biome', 'check', '--reporter=github', root]),
  () => checkTypes('types of the browser', 'packages/console/browser'),
  () => checkTypes('types of the .mjs files', 'tsconfig.mjs.json')
]
const needsChecks = isWhole && (!isQuick || differsFromUpstream())
const found = findFiles()
const chosen = isQuick ? found.filter(isQuickFile) : found
const unfit = isQuick && process.platform === 'win32' ? chosen.filter(needsPosix) : []
const files = chosen.filter((file) => !unfit.includes(file))
const ofKind = (kind: Kind): string[] => files.filter((file) => kindOf(file) === kind)
// Slow files come first: a long file at the end would leave a core idle.
const { slow = [], quick = [] } = Object.groupBy(
  files.filter((file) => file.endsWith('.test.ts')),
  (file) => (isSlowUnit(file) ? 'slow' : 'quick')
)
const batches = [...toBatches([...ofKind('fuzz'), ...slow], 1), ...toBatches(quick, 40)]
const isLongRun = process.env.ODRADEK_TEST_SECONDS !== undefined
const simulations = toBatches(ofKind('sim').reverse(), isLongRun ? 1 : 8)
const endToEnd = longestFirst(ofKind('e2e').reverse())
const needsToolchains = !isQuick && endToEnd.length > 0
await runInLanes({
  computing: [...(needsChecks ? checks : []), ...batches.map((batch) => () => runFiles(batch))],
  waiting: endToEnd.filter((file) => !measures(file)).map((file) => () => runFiles([file])),
  background: simulations.map((batch) => () => runFiles(batch, isWhole ? ['--background'] : [])),
  prepared: needsToolchains ? prepareToolchains() : Promise.resolve()
})
// Tests that measure time or memory run alone.
for (const file of endToEnd.filter(measures)) await runFiles([file])

if (process.env.TEST_TIMES !== undefined) {
  const slowest = [...times].sort(([, a], [, b]) => b - a).slice(0, 80)
  for (const [file, seconds] of slowest) console.log(`${seconds.toFixed(1).padStart(7)} s  ${relative(root, file)}`)
}
for (const [reason, count] of skips) console.log(`skipped ${count}: ${reason}`)
if (files.length === 0) console.log('No test file matches.')
if (unfit.length > 0) console.log(`Left out on Windows: ${unfit.map((file) => relative(root, file)).join(', ')}`)
if (isQuick && !needsChecks) console.log('Left out: types and lint, because no file differs from origin/main.')
if (isQuick) console.log(`Left out: ${leftOut()}. They run with \`npm test -- --all\`.`)
console.log(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`)
process.exit(totals.failed > 0 || files.length === 0 ? 1 : 0)

/**
 * Prepares Apache Kafka's jars and class archive once for all tests, and for a whole run the other toolchains too, each
 * in a process of its own. If that fails, each test that needs them reports it.
 */
async function prepareToolchains(): Promise<void> {
  const program = join(root, 'test/interop/support/toolchains.ts')
  const names = isWhole ? Object.keys(downloads) : []
  await Promise.all(names.map((name) => once(spawn(process.execPath, [program, name], { stdio: 'ignore' }), 'close')))
  try {
    process.env.KAFKA_LIBS = kafkaLibs()
    process.env.KAFKA_JAVA_FLAGS = quickJava43().join('\n')
  } catch (error) {
    if (!(error instanceof ToolchainMissing)) throw error
  }
}

function readArguments(given: string[]): { isAll: boolean; kinds: Set<string> | undefined; parts: string[] } {
  const args = given.filter((arg) => arg !== '--all')
  const isAll = args.length < given.length
  const at = args.indexOf('--only')
  if (at < 0) return { isAll, kinds: undefined, parts: args }
  return { isAll, kinds: new Set(args[at + 1]?.split(',')), parts: args.toSpliced(at, 2) }
}

/** Types and lint depend only on the files, and CI has checked those of the main branch. */
function differsFromUpstream(): boolean {
  return ['diff --name-only origin/main --', 'status --porcelain'].some((words) => {
    const { status, stdout } = spawnSync('git', words.split(' '), { cwd: root })
    return status !== 0 || stdout.length > 0
  })
}

function withSlashes(path: string): string {
  return path.replaceAll('\\', '/')
}

/** Such a file takes several seconds. */
function isSlowUnit(file: string): boolean {
  return file.endsWith('.slow.test.ts')
}

function isQuickFile(file: string): boolean {
  return (['unit', 'golden'].includes(kindOf(file)) && !isSlowUnit(file)) || quickEndToEnd.test(withSlashes(file))
}

function leftOut(): string {
  const names: Record<string, string> = {
    unit: 'slow unit tests',
    sim: 'simulations of faults',
    fuzz: 'fuzzing',
    e2e: 'tests with other processes and Apache Kafka'
  }
  const others = Map.groupBy(
    found.filter((file) => !isQuickFile(file)),
    kindOf
  )
  return [...others].map(([kind, list]) => `${list.length} files of ${names[kind]}`).join(', ')
}

function kindOf(file: string): Kind {
  const suffix = /\.(golden\.test|test|sim|fuzz|e2e)\.ts$/.exec(file)?.[1]
  if (suffix === 'golden.test') return 'golden'
  return suffix === 'test' ? 'unit' : (suffix as Kind)
}

function longestFirst(list: readonly string[]): string[] {
  return [...new Set([...list.filter((file) => lateAndLong.test(withSlashes(file))), ...list])]
}

function measures(file: string): boolean {
  return /(event-loop|memory)\.e2e\.ts$/.test(file)
}

function findFiles(): string[] {
  const patterns = ['packages/*/test/**/*.{test,sim,fuzz,e2e}.ts', 'test/**/*.{test,sim,fuzz,e2e}.ts']
  return globSync(patterns, { cwd: root, exclude: ['**/node_modules/**'] })
    .filter((file) => kinds === undefined || kinds.has(kindOf(file)))
    .filter(
      (file) =>
        parts.length === 0 ||
        parts.some((part) => withSlashes(file).includes(withSlashes(part)) || join(root, file) === part)
    )
    .sort()
    .map((file) => join(root, file))
}

/** Each further checker would repeat much of the work of the first, on a core that tests can use. */
function checkTypes(name: string, project: string): Promise<void> {
  const cache = ['--incremental', '--tsBuildInfoFile', `node_modules/.cache/${name}.tsbuildinfo`]
  return check(name, ['node_modules/typescript/bin/tsc', '-p', project, '--checkers', '1', ...cache])
}

async function check(name: string, args: string[]): Promise<void> {
  const startMs = performance.now()
  const child = spawn(process.execPath, args, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  child.stdout.on('data', (text) => (output += text))
  child.stderr.on('data', (text) => (output += text))
  const code = await new Promise<number | null>((resolve) => child.on('close', resolve))
  times.set(join(root, name), (performance.now() - startMs) / 1000)
  if (code === 0) totals.passed += 1
  else {
    totals.failed += 1
    // Biome's one-line format is meant for GitHub Actions; this puts file and line first.
    console.log(
      `${name} failed\n${output.replaceAll(/^::error title=([^,]*),file=([^,]*),line=(\d+).*?::/gm, '$2:$3 $1: ').replaceAll(`${root}/`, '')}`
    )
  }
}

async function runFiles(batch: string[], argv: string[] = []): Promise<void> {
  const startMs = performance.now()
  let output = ''
  let hasFailed = false
  const execArgv = ['--import', pathToFileURL(join(root, 'scripts/test/test-process.mjs')).href]
  const batchProgram = { files: [join(import.meta.dirname, 'batch.ts')], argv: [...batch, ...argv] }
  const program = batch.length === 1 ? { files: batch, argv } : batchProgram
  const stream = run({ ...program, cwd: root, execArgv })
  for (const name of ['test:stdout', 'test:stderr'] as const) stream.on(name, ({ message }) => (output += message))
  // An error that is thrown after the end of its test arrives as a diagnostic.
  stream.on('test:diagnostic', ({ message }) => (output += message.startsWith('Error') ? `${message}\n` : ''))
  stream.on('test:pass', (event) => onPass(event as TestEvent))
  stream.on('test:complete', ({ name, details }) => batch.includes(name) && times.set(name, details.duration_ms / 1000))
  stream.on('test:fail', (event) => {
    if (onFail(event as TestEvent)) hasFailed = true
  })
  for await (const _ of stream);
  if (batch.length === 1) times.set(batch[0], (performance.now() - startMs) / 1000)
  if (hasFailed)
    console.log(`Repeat it with: npm test -- ${batch.map((file) => relative(root, file)).join(' ')}\n${output}`)
  const rest = batch.filter((file) => !times.has(file))
  // A process that has ended in its first file would do so again, so that file runs alone.
  if (rest.length === batch.length) await runFiles(rest.splice(0, 1), argv)
  if (rest.length > 0) await runFiles(rest, argv)
}

/** The runner reports a file as a test of its own when it has none inside; suites are counted by their tests. */
function isContainer(event: TestEvent): boolean {
  return event.details?.type === 'suite' || event.name === event.file || join(root, event.name) === event.file
}

function onPass(event: TestEvent): void {
  if (isContainer(event) && event.skip === undefined) return
  if (event.skip === undefined && event.todo === undefined) totals.passed += 1
  else {
    totals.skipped += 1
    const reason = `${event.file === undefined ? '' : `${relative(root, event.file)}: `}${event.skip || event.todo || event.name}`
    skips.set(reason, (skips.get(reason) ?? 0) + 1)
  }
}

/** False for a test or suite that failed only because one inside did: that one is counted. */
function onFail(event: TestEvent): boolean {
  const error = event.details?.error
  if (/^\d+ subtests? failed$/.test(String(error?.message))) return false
  totals.failed += 1
  const cause = error?.cause instanceof Error ? error.cause : error
  const stack = (cause?.stack ?? String(cause)).replaceAll(/\n\s+at [^\n]*node:internal[^\n]*/g, '')
  console.log(`failed: ${event.file === undefined ? '' : `${relative(root, event.file)}: `}${event.name}\n${stack}\n`)
  return true
}
