// Writes .cache/test-times.tsv: the CPU and elapsed seconds of each file of the last run, the most expensive first.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root, testKind } from './test-files.ts'

const EXPENSIVE_SECONDS = 5

interface Time {
  readonly file: string
  readonly cpu: number
}

/** `cpuLog` has the lines that cpu-time.ts has appended. */
export function writeTimes(elapsedSeconds: ReadonlyMap<string, number>, cpuLog: string): Time[] {
  const lines = existsSync(cpuLog) ? readFileSync(cpuLog, 'utf8').split('\n') : []
  const cpuSeconds = new Map(lines.map((line) => line.split('\t')).map(([seconds, path]) => [path, Number(seconds)]))
  const times = [...elapsedSeconds]
    .map(([file, elapsed]) => ({ file, elapsed, cpu: cpuSeconds.get(join(root, file)) ?? 0 }))
    .sort((a, b) => b.cpu - a.cpu)
  const rows = times.map(({ file, elapsed, cpu }) => `${cpu.toFixed(1)}\t${elapsed.toFixed(1)}\t${file}\n`)

  mkdirSync(join(root, '.cache'), { recursive: true })
  writeFileSync(join(root, '.cache/test-times.tsv'), `cpu\telapsed\tfile\n${rows.join('')}`)
  return times
}

/**
 * Returns a line for each expensive file that is new, or has grown. `expected` has the seconds that the gate has planned
 * for the measured files; they exclude the loading of the sources, and this machine may be slower.
 */
export function reportExpensiveFiles(times: readonly Time[], expected: (file: string) => number | undefined): string[] {
  return times
    .filter(({ file, cpu }) => testKind(file) !== 'e2e' && cpu > EXPENSIVE_SECONDS + 2 * (expected(file) ?? 0))
    .map(
      ({ file, cpu }) =>
        `${file} took ${cpu.toFixed(0)} CPU seconds. Make it cheaper, or let the gate run a part of it: npm test -- --measure ${file}`
    )
}
