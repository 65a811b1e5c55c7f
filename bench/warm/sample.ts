// The result of one load, with the CPU time of the processes that have served it.
import { readdirSync, readFileSync } from 'node:fs'
import { processTree } from '../support.ts'

export interface Outcome {
  /** Requests, or megabytes. */
  readonly amount: number
  readonly seconds: number
  /** Of the requests that make the load. */
  readonly longestWaitMs?: number
  /** Of the bystander. */
  readonly waitsMs?: readonly number[]
}

export interface Sample extends Outcome {
  readonly cpuSeconds: number
}

/** By the name of the load. */
export type Pass = Map<string, Sample>

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)

function usage(pids: readonly number[]) {
  const threads = new Map<string, number>()
  let ticks = 0
  for (const pid of pids) {
    for (const id of readdirSync(`/proc/${pid}/task`)) {
      try {
        threads.set(id, Number.parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8'), 10) / 1e9)
      } catch {} // the thread has just ended
    }
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /s, '')
      .split(' ')
    ticks += Number(fields[11]) + Number(fields[12])
  }
  return { threads, ticks }
}

/** The children of the processes count too. */
export async function sample(processes: readonly { pid: number }[], load: () => Promise<Outcome>): Promise<Sample> {
  const pids = processes.flatMap(({ pid }) => processTree(pid))
  const before = usage(pids)
  const outcome = await load()
  const after = usage(pids)
  const exact = sum([...after.threads].map(([id, seconds]) => seconds - (before.threads.get(id) ?? 0)))
  // The ticks are coarse, but include threads that have ended meanwhile.
  return { ...outcome, cpuSeconds: Math.max(exact, (after.ticks - before.ticks - 2 * pids.length) / 100) }
}
