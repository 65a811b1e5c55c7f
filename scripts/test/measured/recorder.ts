// Runs in a test process during `npm test -- --measure`, and records what each file costs.
import { appendFileSync } from 'node:fs'
import { relative } from 'node:path'
import { afterEach } from 'node:test'
import { cpuSeconds } from '../cpu-time.ts'
import { root, withSlashes } from '../test-files.ts'

export interface Recording {
  readonly file: string
  /** The CPU time, without loading the sources. */
  readonly seconds: number
  /** The CPU time of each test with its subtests. A title starts with those of its suites, each followed by ` > `. */
  readonly tests: Readonly<Record<string, number>>
}

const log = String(process.env.TEST_RECORDINGS)
let tests = new Map<string, number>()
let startSeconds = 0
let lastSeconds = 0

// Some tests start batch.ts themselves.
delete process.env.TEST_RECORDINGS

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

/** Call it when the file is loaded, because the files of a batch share the cost of loading. */
export function startRecording(): void {
  tests = new Map()
  startSeconds = cpuSeconds()
  lastSeconds = startSeconds
}

export function saveRecording(path: string): void {
  const file = withSlashes(relative(root, path))
  const recording: Recording = { file, seconds: cpuSeconds() - startSeconds, tests: Object.fromEntries(tests) }
  appendFileSync(log, `${JSON.stringify(recording)}\n`)
}
