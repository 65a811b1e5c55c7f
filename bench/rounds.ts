// What all rows share: their contract, the alternation of their parties, and the CPU time of other processes.
// A row is one measurement that can be selected and saved. It gives one or more lines of the page's tables.
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { processTree, sum } from './support.ts'
import type { Line, TableId } from './tables.ts'

export interface Party {
  readonly name: string
  /** The folder of a built `odradek` package. A peer has none. */
  readonly package?: string
}

export interface Plan {
  /** The build under test, and then the one of `--old`. */
  readonly builds: readonly Required<Party>[]
  /** Multiplies the loads and the warm-ups. */
  readonly scale: number
  /** Replaces the row's own number of rounds, and its time limit. */
  readonly rounds?: number
  /** When the row's process is this old, no round begins after the third. */
  readonly secondsMax: number
}

export interface Row {
  /** The time limit without `--old`. */
  readonly seconds: number
  /** Runs in a network namespace whose loopback has Ethernet's packet size. */
  readonly hasNamespace?: boolean
  /** Installs the peers and tools, and returns their names with their versions. */
  install(): string[]
  /** `stack` is disposed afterwards. */
  measure(plan: Plan, stack: AsyncDisposableStack): Promise<Line[]>
}

/** A list of values stands for the p99 of all rounds together, because one round has too few of them. */
export type Figure = readonly [table: TableId, label: string, value: number | readonly number[]]
export type Round = () => Promise<Figure[]>

const ROUNDS_MIN = 3

/** Runs each party's round in turn. The order rotates, because a party inherits the machine's state from the last. */
export async function alternate(
  plan: Plan,
  parties: ReadonlyMap<string, Round>,
  { warmUps = 0, rounds = ROUNDS_MIN, pauseMs = 0 } = {}
): Promise<Line[]> {
  for (const run of parties.values()) {
    for (let round = 0; round < Math.round(warmUps * plan.scale); round++) await run()
  }

  const lines = new Map<string, Line>()
  const pools = new Map<string, number[]>()
  const order = [...parties]
  for (let round = 0; round < (plan.rounds ?? rounds); round++) {
    if (plan.rounds === undefined && round >= ROUNDS_MIN && process.uptime() > plan.secondsMax) break
    await setTimeout(pauseMs)
    for (const [party, run] of order) {
      for (const [table, label, value] of await run()) {
        const { values } = lines.getOrInsert(`${table} ${label}`, { table, label, values: {} })
        if (typeof value === 'number') {
          values[party] = [...(values[party] ?? []), value]
          continue
        }
        const pool = pools.getOrInsert(`${table} ${label} ${party}`, [])
        pool.push(...value)
        values[party] = [pool.sort((a, b) => a - b)[Math.floor(0.99 * pool.length)]]
      }
    }
    order.push(...order.splice(0, 1))
  }
  return [...lines.values()]
}

function readUsage(pids: readonly number[]) {
  const threads = new Map<string, { seconds: number; isCompiler: boolean }>()
  let ticks = 0
  for (const pid of pids) {
    for (const id of unlessExited(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
      const read = (file: string) => readFileSync(`/proc/${pid}/task/${id}/${file}`, 'utf8')
      unlessExited(() => {
        const seconds = Number.parseInt(read('schedstat'), 10) / 1e9
        threads.set(id, { seconds, isCompiler: /^C[12] Compiler/.test(read('comm')) })
      })
    }
    // The ticks of the process, and of its children that have exited, such as Redis's rewrite of its log.
    const stat = unlessExited(() => readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? ''
    const fields = stat.replace(/^.*\) /s, '').split(' ')
    ticks += sum(fields.slice(11, 15).map(Number))
  }
  return { threads, ticks }
}

function unlessExited<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}

/**
 * Returns a function for the CPU seconds that the processes and their children have used since this call. It leaves out
 * a JVM's compiler threads, which would be idle in a long run. V8's compiler threads count.
 */
export function startMeter(processes: readonly { readonly pid: number }[]): () => number {
  const pids = processes.flatMap(({ pid }) => processTree(pid))
  const before = readUsage(pids)
  return () => {
    const after = readUsage(pids)
    const threads = [...after.threads].map(([id, { seconds, isCompiler }]) => ({
      seconds: seconds - (before.threads.get(id)?.seconds ?? 0),
      isCompiler
    }))
    // The ticks are coarse, but include threads that have exited meanwhile.
    const tickSeconds = (after.ticks - before.ticks - 2 * pids.length) / 100
    const total = Math.max(sum(threads.map(({ seconds }) => seconds)), tickSeconds)
    return total - sum(threads.map(({ seconds, isCompiler }) => (isCompiler ? seconds : 0)))
  }
}
