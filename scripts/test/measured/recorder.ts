// Runs in a test process during `npm test -- --measure`, and records what each file costs and which functions it runs.
// V8 only notes whether a function has run, which costs little. Counting calls would turn its optimizer off.
import { appendFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { relative } from 'node:path'
import { afterEach } from 'node:test'
import { fileURLToPath } from 'node:url'
import { cpuSeconds } from '../cpu-time.ts'
import { root, withSlashes } from '../test-files.ts'

export interface Recording {
  readonly file: string
  /** The CPU time, without loading the sources. */
  readonly seconds: number
  /** The CPU time of each test with its subtests. A title starts with those of its suites, each followed by ` > `. */
  readonly tests: Readonly<Record<string, number>>
  /** For each source file, the positions of the functions that have run. */
  readonly functions: Readonly<Record<string, readonly number[]>>
}

const SOURCE = /^packages\/[^/]+\/[^/]+\/src\/(?!.*generated\/)/
const log = String(process.env.TEST_RECORDINGS)
const session = new Session()
let tests = new Map<string, number>()
let startSeconds = 0
let lastSeconds = 0

// Some tests start batch.ts themselves.
delete process.env.TEST_RECORDINGS
session.connect()
await session.post('Profiler.enable')

afterEach(({ fullName }) => {
  // The outermost suite is the file. A test without one belongs to batch.ts.
  if (!fullName.includes(' > ')) return
  const title = fullName.slice(fullName.indexOf(' > ') + 3)
  let seconds = -lastSeconds
  lastSeconds = cpuSeconds()
  seconds += lastSeconds

  for (const [other, otherSeconds] of tests) {
    if (other !== title && !other.startsWith(`${title} > `)) continue
    seconds += otherSeconds
    tests.delete(other)
  }
  tests.set(title, seconds)
})

/** Call it when the file is loaded, because loading a module is not a test of it. */
export async function startRecording(): Promise<void> {
  // V8 reports each function only once, unless it is stopped in between.
  await session.post('Profiler.stopPreciseCoverage')
  await session.post('Profiler.startPreciseCoverage', { callCount: false, detailed: false })
  tests = new Map()
  startSeconds = cpuSeconds()
  lastSeconds = startSeconds
}

export async function saveRecording(path: string): Promise<void> {
  const seconds = cpuSeconds() - startSeconds
  const toFile = (absolute: string) => withSlashes(relative(root, absolute))

  const functions: Record<string, number[]> = {}
  for (const script of (await session.post('Profiler.takePreciseCoverage')).result) {
    const source = script.url.startsWith('file:') ? toFile(fileURLToPath(script.url)) : ''
    // Position 0 is the body of a module that a test has imported late.
    const positions = script.functions.flatMap(({ ranges: [{ count, startOffset }] }) =>
      count > 0 && startOffset > 0 ? startOffset : []
    )
    if (SOURCE.test(source) && positions.length > 0) functions[source] = positions
  }

  const recording: Recording = { file: toFile(path), seconds, tests: Object.fromEntries(tests), functions }
  appendFileSync(log, `${JSON.stringify(recording)}\n`)
}
