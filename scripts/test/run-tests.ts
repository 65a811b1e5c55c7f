// Runs `npm test`; selection.ts describes its arguments. A passing run prints only a summary, whose last line is
// `N passed, N failed, N skipped`.
import { mkdtempSync, rmSync } from 'node:fs'
import { availableParallelism, constants, tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { listCommandFolders } from '../../test/support/programs.ts'
import { type Part, planGate } from './budget.ts'
import { concludeRun, openResults } from './full-suite.ts'
import { runInLanes } from './lanes.ts'
import { estimateSeconds, readCosts } from './measured/costs.ts'
import { updateMeasurements } from './measured/update.ts'
import { needsPosix } from './needs-posix.ts'
import { type BatchOptions, type Counts, runBatch } from './run-batch.ts'
import { planNearest, planSchedule } from './schedule.ts'
import { type Selection, selectTests, USAGE } from './selection.ts'
import { differsFromUpstream, runStaticCheck, STATIC_CHECKS } from './static-checks.ts'
import { findTestFiles, root, runsInOneProcess, testKind } from './test-files.ts'
import { reportExpensiveFiles, writeTimes } from './times.ts'
import { prepareToolchains } from './toolchains.ts'

const allFiles = findTestFiles()
const selection = readCommandLine()
const { tier } = selection
const isGate = tier === 'gate'
const isStrict = isGate || tier === 'full'
const isMeasuring = selection.action === 'measure'
const results = isStrict && !isMeasuring ? openResults() : undefined
const costs = readCosts()
const parts = isGate && !isMeasuring ? planGate(selection.files, costs) : new Map<string, Part>()
const estimate = (file: string): number => parts.get(file)?.seconds ?? estimateSeconds(file, costs)
const totals: Counts = { passed: 0, failed: 0, skips: [] }
const elapsedSeconds = new Map<string, number>()
const notes: string[] = []
let hasStaticFailure = false

if (selection.action === 'help') console.log(USAGE)
else if (selection.action === 'list') printSelection()
else await runSelection()

function printSelection(): void {
  const { files, nearest } = selection
  const first = nearest === undefined ? [] : planNearest(files.filter(runsInOneProcess), nearest, estimate).flat()
  console.log([...new Set([...first, ...files])].join('\n'))
}

function readCommandLine(): Selection {
  try {
    return selectTests(process.argv.slice(2), { allFiles, isCi: process.env.CI === 'true' })
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`)
    process.exit(2)
  }
}

async function runSelection(): Promise<void> {
  const { cpuLog, recordings } = setUpEnvironment()
  if (selection.action === 'restart') results?.discard()
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => onInterrupt(signal))

  const { checks, files } = findWork()
  const { inOrder = [], others = [] } = Object.groupBy(files, (file) =>
    selection.nearest !== undefined && runsInOneProcess(file) && !isMeasuring ? 'inOrder' : 'others'
  )
  await runUntilFailure(inOrder)
  if (totals.failed > 0) notes.push('The run stopped at its first failure.')
  else await runScheduled(checks, others)

  const times = writeTimes(elapsedSeconds, cpuLog)
  if (isMeasuring) notes.push(updateMeasurements(recordings, allFiles))
  else if (isGate) notes.push(...reportExpensiveFiles(times, (file) => (costs.has(file) ? estimate(file) : undefined)))
  if (parts.size > 0) notes.push(`${parts.size} expensive files ran in part. \`npm test -- FILE\` runs all of one.`)
  if (hasStaticFailure) notes.push('The run stopped early, because a static check failed.')
  if (results !== undefined) notes.push(concludeRun(results))
  for (const [reason, { length }] of Map.groupBy(totals.skips, String)) console.log(`skipped ${length}: ${reason}`)
  for (const note of notes) console.log(note)
  console.log(`${totals.passed} passed, ${totals.failed} failed, ${totals.skips.length} skipped`)
  process.exit(totals.failed > 0 ? 1 : 0)
}

async function runUntilFailure(files: readonly string[]): Promise<void> {
  const batches = planNearest(files, selection.nearest ?? [], estimate).values()
  const stop = new AbortController()
  const lane = async (): Promise<void> => {
    for (const batch of batches) {
      await runFiles(batch, { signal: stop.signal })
      if (totals.failed > 0) return stop.abort()
    }
  }
  await Promise.all(Array.from({ length: availableParallelism() }, lane))
}

async function runScheduled(checks: readonly string[], files: readonly string[]): Promise<void> {
  const { unit, simulations, endToEnd, exclusive } = planSchedule(files, estimate, tier)
  await runInLanes({
    computing: [...checks.map((name) => () => runCheck(name)), ...unit.map((batch) => () => runFiles(batch))],
    waiting: endToEnd.map((batch) => () => runFiles(batch)),
    background: simulations.map((batch) => () => runFiles(batch, { argv: isStrict ? ['--background'] : [] })),
    prepared: endToEnd.length + exclusive.length > 0 ? prepareToolchains(tier) : Promise.resolve()
  })
  for (const batch of exclusive) await runFiles(batch)
}

function onInterrupt(signal: 'SIGINT' | 'SIGTERM'): void {
  if (results !== undefined) console.log(concludeRun(results))
  process.exit(128 + constants.signals[signal])
}

function setUpEnvironment(): { cpuLog: string; recordings: string } {
  process.chdir(root)
  // A test then fails instead of being skipped when its toolchain is missing.
  if (isStrict) process.env.CI = 'true'
  process.env.TEST_TIER = tier
  process.env.PATH = [...listCommandFolders(isGate ? 'gate' : 'full'), process.env.PATH].join(delimiter)
  // Test files share most of their imports, so they share a compile cache.
  process.env.NODE_COMPILE_CACHE ??= join(root, 'node_modules/.cache/odradek')
  // The TypeScript compiler is a Go program. Collecting garbage less often saves a fifth of its time.
  process.env.GOGC ??= '400'
  process.env.GOMEMLIMIT ??= '4GiB'

  // The test files of one run share their builds in this folder.
  const runDir = mkdtempSync(join(tmpdir(), 'odradek-run-'))
  process.on('exit', () => rmSync(runDir, { recursive: true, force: true }))
  process.env.TEST_RUN_DIR = runDir
  process.env.TEST_CPU_LOG = join(runDir, 'cpu.tsv')
  const recordings = join(runDir, 'recordings.jsonl')
  if (isMeasuring) process.env.TEST_RECORDINGS = recordings
  return { cpuLog: process.env.TEST_CPU_LOG, recordings }
}

/** Removes from the selection what this run does not need to do, and notes it for the summary. */
function findWork(): { checks: readonly string[]; files: readonly string[] } {
  const checks = selection.hasStaticChecks ? STATIC_CHECKS : []
  const { files } = selection

  if (tier === 'full' && results !== undefined) {
    const remaining = results.remaining(files)
    const resumed = files.length - remaining.length
    if (resumed > 0) notes.push(`${resumed} files had already passed with these sources. Add --restart to repeat them.`)
    return { checks: results.remaining(checks), files: remaining }
  }
  if (tier !== 'quick') return { checks, files }

  const unsupported = process.platform === 'win32' ? files.filter((file) => needsPosix(join(root, file))) : []
  const needsChecks = differsFromUpstream()
  if (unsupported.length > 0) notes.push(`Left out on Windows: ${unsupported.join(', ')}`)
  if (!needsChecks) notes.push('Left out: types and lint, because no file differs from origin/main.')
  notes.push(`Left out: ${describeOtherFiles()}. They run with \`npm test -- --all\`.`)
  return { checks: needsChecks ? checks : [], files: files.filter((file) => !unsupported.includes(file)) }
}

function describeOtherFiles(): string {
  const names = {
    unit: 'slow or cross-package tests',
    golden: 'golden tests',
    sim: 'simulations',
    fuzz: 'fuzz tests',
    e2e: 'end-to-end tests'
  }
  const others = allFiles.filter((file) => !selection.files.includes(file))
  return [...Map.groupBy(others, testKind)].map(([kind, { length }]) => `${length} files of ${names[kind]}`).join(', ')
}

async function runCheck(name: string): Promise<void> {
  const outcome = (await runStaticCheck(name)) ? 'passed' : 'failed'
  totals[outcome] += 1
  results?.record([name], outcome)
  if (outcome === 'failed') hasStaticFailure = true
}

async function runFiles(batch: readonly string[], options: BatchOptions = {}): Promise<void> {
  if (hasStaticFailure || options.signal?.aborted) return

  const { passed, failed, skips, seconds } = await runBatch(batch, { ...options, parts, tier })
  totals.passed += passed
  totals.failed += failed
  totals.skips.push(...skips)
  for (const [file, elapsed] of seconds) elapsedSeconds.set(file, elapsed)
  const outcome = skips.length > 0 ? 'skipped' : 'passed'
  // A part that has passed says nothing about the rest of its file.
  const finished = [...seconds.keys()].filter((file) => failed > 0 || !parts.has(file))
  if (!options.signal?.aborted) results?.record(finished, failed > 0 ? 'failed' : outcome)
  if (failed > 0 && options.signal !== undefined) return

  const rest = batch.filter((file) => !seconds.has(file))
  // A process that exited in its first file would do so again, so that file runs alone.
  if (rest.length === batch.length) await runFiles(rest.splice(0, 1), options)
  if (rest.length > 0) await runFiles(rest, options)
}
