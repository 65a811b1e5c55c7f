// Runs test files in one child process, counts their tests and prints their failures.
import { join, relative } from 'node:path'
import { run } from 'node:test'
import { pathToFileURL } from 'node:url'
import { root } from './test-files.ts'

interface TestEvent {
  name: string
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

export async function runBatch(files: readonly string[], argv: readonly string[]): Promise<BatchResult> {
  const startMs = performance.now()
  const result: BatchResult = { passed: 0, failed: 0, skips: [], seconds: new Map() }
  const paths = files.map((file) => join(root, file))
  const execArgv = ['--import', pathToFileURL(join(import.meta.dirname, 'test-process.mjs')).href]
  const batchProgram = { files: [join(import.meta.dirname, 'batch.ts')], argv: [...paths, ...argv] }
  const stream = run({ ...(files.length === 1 ? { files: paths, argv } : batchProgram), cwd: root, execArgv })

  let output = ''
  for (const name of ['test:stdout', 'test:stderr'] as const) stream.on(name, ({ message }) => (output += message))
  // An error that is thrown after the end of its test arrives as a diagnostic.
  stream.on('test:diagnostic', ({ message }) => (output += message.startsWith('Error') ? `${message}\n` : ''))
  stream.on('test:pass', (event) => onPass(event, result))
  stream.on('test:fail', (event) => onFail(event, result))
  // A batch reports each file as a suite, after the tests in it.
  let earlierCount = 0
  for (const type of ['test:pass', 'test:fail'] as const) {
    stream.on(type, ({ name }) => {
      if (files.length === 1 || !paths.includes(name)) return
      if (countTests(result) === earlierCount) onEmptyFile(files[paths.indexOf(name)], result)
      earlierCount = countTests(result)
    })
  }
  stream.on('test:complete', ({ name, details }) => {
    if (paths.includes(name)) result.seconds.set(files[paths.indexOf(name)], details.duration_ms / 1000)
  })
  for await (const _ of stream);

  if (files.length === 1) result.seconds.set(files[0], (performance.now() - startMs) / 1000)
  if (files.length === 1 && countTests(result) === 0) onEmptyFile(files[0], result)
  if (result.failed > 0) console.log(`Repeat it with: npm test -- ${files.join(' ')}\n${output}`)
  return result
}

const countTests = ({ passed, failed, skips }: Counts): number => passed + failed + skips.length

function onEmptyFile(file: string, counts: Counts): void {
  // These sweeps run without node:test, and report a failure through the exit code.
  if (process.env.ODRADEK_PLAIN_SWEEPS !== undefined) return

  counts.failed += 1
  console.log(`failed: ${file} has no tests. Declare a conditional test with the skip option.\n`)
}

const filePrefix = ({ file }: TestEvent): string => (file === undefined ? '' : `${relative(root, file)}: `)

function onPass(event: TestEvent, counts: Counts): void {
  // Node also reports suites, and files without tests.
  const isContainer =
    event.details?.type === 'suite' || event.name === event.file || join(root, event.name) === event.file
  if (isContainer && event.skip === undefined) return

  if (event.skip === undefined && event.todo === undefined) counts.passed += 1
  else counts.skips.push(`${filePrefix(event)}${event.skip || event.todo || event.name}`)
}

function onFail(event: TestEvent, counts: Counts): void {
  const error = event.details?.error
  // The failed subtests have been counted already.
  if (error?.failureType === 'subtestsFailed') return

  counts.failed += 1
  const cause = error?.cause instanceof Error ? error.cause : error
  const stack = (cause?.stack ?? String(cause)).replaceAll(/\n\s+at [^\n]*node:internal[^\n]*/g, '')
  console.log(`failed: ${filePrefix(event)}${event.name}\n${stack}\n`)
}
