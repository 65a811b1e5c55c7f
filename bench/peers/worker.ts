// What the workers share. A worker is the process of one party of a row, which stays warm between its rounds.
// A round has three steps: preparation, the measured work, and cleanup. The row starts each step with a line of input,
// "LOAD ID" for the first, and the worker ends it with the line "step JSON". The row measures the CPU time in between.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Party } from '../rounds.ts'
import type { Redis } from './redis.ts'

export interface Load {
  readonly party: Party
  readonly brokers: string
  readonly records: number
  readonly topic?: string
  readonly redis?: Redis
  readonly registryUrl?: string
  /** Where a peer's library is installed, if not in this repository. */
  readonly peerFolder?: string
  readonly guarantee?: 'at_least_once' | 'exactly_once_v2'
  readonly stateDir?: string
}

export interface Outcome {
  readonly count: number
  readonly seconds?: number
  readonly turnMs?: number
}

export const load: Load = JSON.parse(process.argv[2])

/** Loads a module as the package in `folder` would, by default the party's build. */
export function loadModule<T>(specifier: string, folder = load.party.package): T {
  return createRequire(folder === undefined ? import.meta.url : join(folder, 'package.json'))(specifier)
}

/** A round yields twice: when it is prepared, and with the outcome of its work. */
export async function serve(startRound: (name: string, id: string) => AsyncGenerator<Outcome | undefined, void>) {
  let round: ReturnType<typeof startRound> | undefined
  for await (const line of createInterface(process.stdin)) {
    const [name, id] = line.split(' ')
    round ??= startRound(name, id)
    const { value, done } = await round.next()
    if (done) round = undefined
    console.log(`step ${JSON.stringify(value ?? {})}`)
  }
  process.exit()
}

/** Returns a function that stops the timer, and returns the most CPU time of the main thread between two of its ticks. */
export function timeTurns(intervalMs: number): () => number {
  let last = process.threadCpuUsage()
  let longestMs = 0
  const tick = (): number => {
    const now = process.threadCpuUsage()
    longestMs = Math.max(longestMs, (now.user + now.system - last.user - last.system) / 1000)
    last = now
    return longestMs
  }
  const timer = setInterval(tick, intervalMs)
  return () => {
    clearInterval(timer)
    return tick()
  }
}
