// Loaded before each test file. It shortens the loading of the sources, and ends a process that exceeds its time, for
// example because a test that timed out still waits in a loop. Otherwise the run would never print its summary. The
// long runs of `npm run fuzz` and `npm run sim` have no such limit.
import { existsSync, readdirSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import { isMainThread, Worker } from 'node:worker_threads'
import { resolveSourcesQuickly } from '../../packages/programs/cli/bin/launch.mjs'

/** Threads and forked children of a test load this file too. */
const isTestFile = isMainThread && /(\.(test|sim|fuzz|e2e)|batch)\.ts$/.test(process.argv[1])
const isBackground = isTestFile && process.argv.includes('--background')
const minutes = isBackground ? 60 : 40

if (isBackground) lowerPriority()
resolveSourcesQuickly()
// A URL keeps the TypeScript sources out of the looser type check of this file.
if (isTestFile) await import(new URL('./tracking.ts', import.meta.url).href)
if (isTestFile) await import(new URL('./cpu-time.ts', import.meta.url).href)
if (isMainThread && process.env.METADATA_DELAY_MS) await import(new URL('./late-metadata.ts', import.meta.url).href)

if (isMainThread && (process.env.FUZZ_SECONDS ?? process.env.ODRADEK_TEST_SECONDS) === undefined) {
  setTimeout(() => {
    console.error(`This file did not end within ${minutes} minutes.`)
    process.exit(1)
  }, minutes * 60_000).unref()
  // Fuzzing can find an endless loop, in which no timer of this thread fires.
  if (process.argv[1]?.endsWith('.fuzz.ts'))
    new Worker(`setTimeout(() => process.kill(process.pid, 'SIGKILL'), ${(minutes + 1) * 60_000})`, {
      eval: true,
      execArgv: []
    }).unref()
}

/** On Linux each thread has its own priority, and those of the compiler and the garbage collector run already. */
function lowerPriority() {
  const threads = existsSync('/proc/self/task') ? readdirSync('/proc/self/task') : [0]
  const priority = Math.min(getPriority() + 10, 19)
  for (const thread of threads) setPriority(Number(thread), priority)
}
