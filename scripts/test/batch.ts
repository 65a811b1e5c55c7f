// Runs the test files that its arguments name one after the other, each as a suite with its own hooks (see batches.ts).
// A file that leaves a timer or a socket behind is the last one, and the runner gives the others a new process.
import { createHook } from 'node:async_hooks'
import { describe, test } from 'node:test'
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { recordCpuTime } from './cpu-time.ts'
import { withTracking } from './tracking.ts'

const CLOSING_TURNS = 5

/** Node lists only the timers that keep a process alive, but the others would fire in the next file too. */
const timers = new Set<{ readonly _destroyed?: boolean }>()
createHook({
  init: (_id, type, _trigger, resource) => type === 'Timeout' && timers.add(resource),
  trackPromises: false
}).enable()

async function isQuiet(): Promise<boolean> {
  for (let turns = 0; turns < CLOSING_TURNS; turns++) {
    await sleep(1)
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
    await recorder?.startRecording()
  })
  // A suite cannot be awaited, but the test behind it can.
  await test(import.meta.filename)
  await recorder?.saveRecording(file)
  recordCpuTime(file)
  if (!(await isQuiet())) break
}
