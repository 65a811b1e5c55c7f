// Runs test files in one child process, counts their tests and prints their failures.
import { join } from 'node:path'
import { run } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { Part } from './budget.ts'
import type { Tier } from './selection.ts'
import { root } from './test-files.ts'

const TIER_OPTIONS: Readonly<Partial<Record<Tier, readonly string[]>>> = { gate: ['--gate'], full: ['--all'] }

interface TestEvent {
  name: string
  nesting: number
  file?: string
  skip?: string | boolean
  todo?: string | boolean
  details?: { type?: string; error?: Error & { cause?: unknown; failureType?: string } }
}

export interface Counts {
  passed: number
  failed: number
  /** The reason of each skipped test. */
  readonly skips: string[]
}

export interface BatchResult extends Counts {
  /** The duration of each file that has finished. The process may have exited before the other files. */
  readonly seconds: Map<string, number>
}

export interface BatchOptions {
  readonly argv?: readonly string[]
  /** The files that run only in part. */
  readonly parts?: ReadonlyMap<string, Part>
  /** The gate and the full suite have their own batches, which the command to repeat a failure needs too. */
  readonly tier?: Tier
  /** Ends the process. Tests that it interrupts do not count as failed. */
  readonly signal?: AbortSignal
}

export async function runBatch(files: readonly string[], options: BatchOptions = {}): Promise<BatchResult> {
  const { argv = [], parts = new Map<string, Part>(), signal } = options
  const startMs = performance.now()
  const result: BatchResult = { passed: 0, failed: 0, skips: [], seconds: new Map() }
  const paths = files.map((file) => join(root, file))
  const execArgv = ['--import', pathToFileURL(join(import.meta.dirname, 'test-process.mjs')).href]
  // Only the batch program can tell the loading of a file from its tests, which a measurement needs.
  const isBatch = files.length > 1 || process.env.TEST_RECORDINGS !== undefined
  const batchProgram = { files: [join(import.meta.dirname, 'batch.ts')], argv: [...paths, ...argv] }
  const program = isBatch ? batchProgram : { files: paths, argv }
  const stream = run({ ...program, ...limitToParts(files, parts, isBatch), cwd: root, execArgv, signal })
  // The tests that remain in a part may have been deleted since they were measured.
  const checkIsNotEmpty = (file: string, count: number) => count === 0 && !parts.has(file) && onEmptyFile(file, result)

  let output = ''
  for (const name of ['test:stdout', 'test:stderr'] as const) stream.on(name, ({ message }) => (output += message))
  // An error that is thrown after the end of its test arrives as a diagnostic.
  stream.on('test:diagnostic', ({ message }) => (output += message.startsWith('Error') ? `${message}\n` : ''))
  // Node's `file` of a test is the caller of `test`, which can be a helper. A batch's own failure is outside of its suites.
  let suiteFile = files[0]
  stream.on('test:start', ({ name }) => (suiteFile = files[paths.indexOf(name)] ?? suiteFile))
  const label = ({ name, nesting }: TestEvent): string =>
    isBatch && nesting === 0 && !paths.includes(name) ? '' : `${suiteFile}: `
  stream.on('test:pass', (event) => onPass(event, label(event), result))
  stream.on('test:fail', (event) => signal?.aborted || onFail(event, label(event), result))
  // A batch reports each file as a suite, after the tests in it.
  let earlierCount = 0
  for (const type of ['test:pass', 'test:fail'] as const) {
    stream.on(type, ({ name }) => {
      if (!isBatch || !paths.includes(name) || signal?.aborted) return
      checkIsNotEmpty(files[paths.indexOf(name)], countTests(result) - earlierCount)
      earlierCount = countTests(result)
    })
  }
  stream.on('test:complete', ({ name, details }) => {
    if (paths.includes(name)) result.seconds.set(files[paths.indexOf(name)], details.duration_ms / 1000)
  })
  // A process reports its own summary after its last test.
  let hasFinished = false
  stream.on('test:summary', ({ file }) => (hasFinished ||= file !== undefined))
  for await (const _ of stream);

  if (files.length === 1) result.seconds.set(files[0], (performance.now() - startMs) / 1000)
  if (!isBatch && !signal?.aborted) checkIsNotEmpty(files[0], countTests(result))
  // The runner repeats the unfinished files of a larger batch.
  if (files.length === 1 && !hasFinished && result.failed === 0 && !signal?.aborted) onEarlyExit(files[0], result)
  const words = [...(TIER_OPTIONS[options.tier ?? 'custom'] ?? []), ...files]
  if (result.failed > 0) console.log(`Repeat it with: npm test -- ${words.join(' ')}\n${output}`)
  return result
}

/** Node omits tests by their names, and `sweepSeeds` reads the variable. In a batch, the file is the outermost suite. */
function limitToParts(files: readonly string[], parts: ReadonlyMap<string, Part>, isBatch: boolean) {
  const testSkipPatterns: RegExp[] = []
  const seedLimits: Record<string, number> = {}
  for (const file of files) {
    const part = parts.get(file)
    const prefix = isBatch ? `${join(root, file)} > ` : ''
    for (const [title, limit] of Object.entries(part?.seedLimits ?? {})) seedLimits[prefix + title] = limit
    for (const title of part?.omittedTitles ?? []) {
      // For a pattern, Node joins the names with spaces.
      const names = (prefix + title).split(' > ').map((name) => RegExp.escape(name))
      testSkipPatterns.push(new RegExp(`^${names.join(' (> )?')}$`))
    }
  }
  const env = { ...process.env, ODRADEK_SEED_LIMITS: JSON.stringify(seedLimits) }
  return testSkipPatterns.length > 0 ? { env, testSkipPatterns } : { env }
}

const countTests = ({ passed, failed, skips }: Counts): number => passed + failed + skips.length

const onEmptyFile = (file: string, counts: Counts): void =>
  failFile(`${file} has no tests. Declare a conditional test with the skip option.`, counts)

const onEarlyExit = (file: string, counts: Counts): void =>
  failFile(`${file} exited before its last test had finished. Look for a call of process.exit().`, counts)

function failFile(message: string, counts: Counts): void {
  // These sweeps run without node:test, and report a failure through the exit code.
  if (process.env.ODRADEK_PLAIN_SWEEPS !== undefined) return

  counts.failed += 1
  console.log(`failed: ${message}\n`)
}

function onPass(event: TestEvent, label: string, counts: Counts): void {
  // Node also reports suites, and files without tests.
  const isContainer =
    event.details?.type === 'suite' || event.name === event.file || join(root, event.name) === event.file
  if (isContainer && event.skip === undefined) return

  if (event.skip === undefined && event.todo === undefined) counts.passed += 1
  else counts.skips.push(`${label}${event.skip || event.todo || event.name}`)
}

function onFail(event: TestEvent, label: string, counts: Counts): void {
  const error = event.details?.error
  // The failed subtests have been counted already.
  if (error?.failureType === 'subtestsFailed') return

  counts.failed += 1
  const cause = error?.cause instanceof Error ? error.cause : error
  const stack = (cause?.stack ?? String(cause)).replaceAll(/\n\s+at [^\n]*node:internal[^\n]*/g, '')
  console.log(`failed: ${label}${event.name}\n${stack}\n`)
}
