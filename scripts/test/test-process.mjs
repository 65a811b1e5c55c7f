// Loaded before each test file. It shortens the loading of the sources, and ends a process that exceeds its time, for example because a test that
// timed out still waits in a loop. Otherwise the run would never print its summary.
// The long runs of `npm run fuzz` and `npm run sim` have no such limit.
import { isMainThread, Worker } from 'node:worker_threads'
import { resolveSourcesQuickly } from '../../packages/cli/bin/launch.mjs'

const minutes = 10

resolveSourcesQuickly()
// A URL keeps the TypeScript sources out of the looser type check of this file.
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
