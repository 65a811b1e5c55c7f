// Writes .cache/test-times.tsv: the CPU and elapsed seconds of each file of the last run, the most expensive first.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './test-files.ts'

/** `cpuLog` has the lines that cpu-time.ts has appended. */
export function writeTimes(elapsedSeconds: ReadonlyMap<string, number>, cpuLog: string): void {
  const lines = existsSync(cpuLog) ? readFileSync(cpuLog, 'utf8').split('\n') : []
  const cpuSeconds = new Map(lines.map((line) => line.split('\t')).map(([seconds, path]) => [path, Number(seconds)]))
  const rows = [...elapsedSeconds]
    .map(([file, elapsed]) => ({ file, elapsed, cpu: cpuSeconds.get(join(root, file)) ?? 0 }))
    .sort((a, b) => b.cpu - a.cpu)
    .map(({ file, elapsed, cpu }) => `${cpu.toFixed(1)}\t${elapsed.toFixed(1)}\t${file}\n`)

  mkdirSync(join(root, '.cache'), { recursive: true })
  writeFileSync(join(root, '.cache/test-times.tsv'), `cpu\telapsed\tfile\n${rows.join('')}`)
}
