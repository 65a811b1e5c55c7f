// What the Node programs of bench/peers.ts share: their input, their library, and the measurement of their own CPU time.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Redis } from './redis.ts'
import type { Party } from './row.ts'

export interface Load {
  readonly row: string
  readonly party: Party
  readonly id: string
  readonly brokers: string
  /** The size of the backlog, if the row has one. */
  readonly records: number
  /** The CPU time of the warm-up and of the measurement, if the row has no backlog. */
  readonly phaseSeconds?: number
  readonly redis?: Redis
  /** The broker or Redis, if its CPU time counts too. */
  readonly serverPid?: number
  readonly stateDir?: string
}

export const load: Load = JSON.parse(process.argv[2])

/** Loads a module as the package in `folder` would, by default the build under test. */
export function loadModule<T>(specifier: string, folder = load.party.package): T {
  return createRequire(folder === undefined ? import.meta.url : join(folder, 'package.json'))(specifier)
}

function readCpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

function report(seconds: number, records: number): never {
  console.log((seconds * 1e6) / records)
  process.exit(0)
}

/** Each caller awaits one call after another. The parties differ tenfold, so the phases end by CPU time. */
export async function measureCalls(
  { callers, recordsPerCall }: { callers: number; recordsPerCall: number },
  call: (firstIndex: number) => Promise<unknown>
): Promise<never> {
  let index = 0
  const runPhase = async (): Promise<[seconds: number, records: number]> => {
    const [startSeconds, startIndex] = [readCpuSeconds(), index]
    let isOver = false
    const timer = setInterval(() => {
      isOver = readCpuSeconds() - startSeconds >= Number(load.phaseSeconds)
    }, 50)
    const repeat = async (): Promise<void> => {
      while (!isOver) {
        index += recordsPerCall
        await call(index)
      }
    }
    await Promise.all(Array.from({ length: callers }, repeat))
    clearInterval(timer)
    return [readCpuSeconds() - startSeconds, index - startIndex]
  }

  await runPhase()
  report(...(await runPhase()))
}

/** Awaits one call after another. The result includes the server. V8 needs about 30,000 calls to finish compiling. */
export async function measureCallsWithServer(serverPid: number, call: (index: number) => Promise<unknown>) {
  const { cpuSeconds } = await import('../support.ts')
  const readSeconds = () => readCpuSeconds() + cpuSeconds(serverPid)
  const records = Math.ceil(load.records / 3)
  for (let index = 0; index < load.records; index++) await call(index)

  const startSeconds = readSeconds()
  for (let index = 0; index < records; index++) await call(load.records + index)
  report(readSeconds() - startSeconds, records)
}

/** Adds a backlog, and returns `measureBacklog` for it. The result covers both phases, and includes the server. */
export async function measureWithServer(serverPid: number, add: (records: number) => Promise<void>) {
  const { cpuSeconds } = await import('../support.ts')
  const readSeconds = () => readCpuSeconds() + cpuSeconds(serverPid)
  const warmUpRecords = Math.ceil(load.records / 3)
  const records = load.records - warmUpRecords

  await add(warmUpRecords)
  const startSeconds = readSeconds()
  await add(records)
  return measureBacklog(readSeconds, (readSeconds() - startSeconds) / records)
}

/**
 * Returns the function to call for each record of the backlog. The first third is a warm-up. The last sixth is left
 * out, because a client that reads ahead has already done most of its work for those records.
 */
export function measureBacklog(readSeconds = readCpuSeconds, addSecondsPerRecord = 0): () => void {
  const [first, last] = [Math.ceil(load.records / 3), Math.floor((load.records * 5) / 6)]
  let count = 0
  let startSeconds = 0
  return () => {
    if (++count === first) startSeconds = readSeconds()
    if (count === last) report(readSeconds() - startSeconds + addSecondsPerRecord * (last - first), last - first)
  }
}
