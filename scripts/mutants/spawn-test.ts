import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { root } from '../test/test-files.ts'
import type { Mutant } from './mutant.ts'

interface SpawnOptions {
  /** Undefined in a control run. */
  readonly mutant: Mutant | undefined
  readonly flags?: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly timeoutMs: number
}

/** Runs a test file in a new process. File descriptor 3 is open for reporter.ts. */
export function spawnTest(file: string, { mutant, flags = [], env, timeoutMs }: SpawnOptions) {
  const toImport = (path: string): string => `--import=${import.meta.resolve(path)}`
  // Through the environment, the bug also reaches the test's child processes.
  const planted = mutant && {
    NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${toImport('./preload.ts')}`,
    MUTANT: JSON.stringify(mutant)
  }
  return spawnSync(process.execPath, [toImport('../test/test-process.mjs'), ...flags, file], {
    cwd: root,
    env: {
      // Node checks a cache entry against the hash of its source, so a mutant cannot leak into another run.
      NODE_COMPILE_CACHE: join(root, 'node_modules/.cache/odradek'),
      ...process.env,
      ...env,
      ...planted
    },
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
    timeout: timeoutMs,
    killSignal: 'SIGKILL'
  })
}
