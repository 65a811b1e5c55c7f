// Runs the test files that its arguments name one after the other, each as a suite with its own hooks (see batches.ts).
// A file that leaves a lasting timer or a socket behind is the last one, and the runner gives the others a new process.
import { createHook } from 'node:async_hooks'
import { flushCompileCache } from 'node:module'
import { describe, test } from 'node:test'
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { recordCpuTime } from './cpu-time.ts'
import { withTracking } from './tracking.ts'

const CLOSING_TURNS = 5
/** `fetch` and HTTP servers leave timers of up to a second behind. Waiting for them is cheaper than a new process. */
const SHORT_TIMER_MS = 1000
const WAIT_MS_MAX = 1500
const POLL_MS = 20

/** Node lists only the timers that keep a process alive, but the others would fire in the next file too. */
const timers = new Set<{ readonly _destroyed?: boolean; readonly _idleTimeout?: number }>()
createHook({
  init: (_id, type, _trigger, resource) => type === 'Timeout' && timers.add(resource),
  trackPromises: false
}).enable()

async function isQuiet(): Promise<boolean> {
  const deadlineMs = performance.now() + WAIT_MS_MAX
  const isWorthWaiting = () =>
    performance.now() < deadlineMs &&
    timers.size > 0 &&
    timers.values().every(({ _idleTimeout = 0 }) => _idleTimeout <= SHORT_TIMER_MS)

  for (let turns = 0; turns < CLOSING_TURNS || isWorthWaiting(); turns++) {
    await sleep(turns < CLOSING_TURNS ? 1 : POLL_MS)
    await turn()
    for (const timer of timers) if (timer._destroyed) timers.delete(timer)
    // The pipes and their writes carry the report.
    if (timers.size === 0 && process.getActiveResourcesInfo().every((type) => /Pipe|WriteWrap/.test(type))) return true
  }
  return false
}

const files = process.argv.splice(2).filter((arg) => arg !== '--background')
const recorder = process.env.TEST_RECORDINGS === undefined ? undefined : await import('./measured/recorder.ts')
for (const file of files) {
  describe(file, async () => {
    await withTracking(() => import(pathToFileURL(file).href))
    // Node writes the cache at the exit, and until then other processes would compile the same sources.
    flushCompileCache()
    recorder?.startRecording()
  })
  // A suite cannot be awaited, but the test behind it can.
  await test(import.meta.filename)
  recorder?.saveRecording(file)
  recordCpuTime(file)
  if (!(await isQuiet())) break
}
