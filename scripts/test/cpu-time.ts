// Records the CPU time of each test file, for the runner's report in .cache/test-times.tsv.
import { appendFileSync, readFileSync } from 'node:fs'

/** A test may replace the original with a mock. */
const readFile = readFileSync
const CLOCK_TICKS_PER_SECOND = 100
const program = process.argv[1]
const log = process.env.TEST_CPU_LOG
let recordedSeconds = 0

// Tests that this process starts count as its children.
delete process.env.TEST_CPU_LOG
if (!program.endsWith('batch.ts')) process.on('exit', () => recordCpuTime(program))

/** Attributes the CPU time that this process has used since the previous call to `file`. */
export function recordCpuTime(file: string): void {
  if (log === undefined) return

  const seconds = cpuSeconds()
  appendFileSync(log, `${seconds - recordedSeconds}\t${file}\n`)
  recordedSeconds = seconds
}

export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6 + childSeconds()
}

/** The CPU time of child processes that have exited. Only Linux reports it. */
function childSeconds(): number {
  if (process.platform !== 'linux') return 0

  const stat = readFile('/proc/self/stat', 'utf8')
  const [user, system] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(13, 15)
  return (Number(user) + Number(system)) / CLOCK_TICKS_PER_SECOND
}
