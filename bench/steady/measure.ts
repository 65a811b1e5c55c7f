// One measurement of one cluster: the live load, bulk work, or both.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { cpuSeconds } from '../support.ts'
import type { Cluster } from './clusters.ts'
import { dropFromPageCache } from './cold-reads.ts'

export interface BulkWork {
  readonly mode: 'catch-up' | 'import' | 'deploy'
  /** The records of 1 KB to read or write. In `deploy`, each record has its own client. */
  readonly records: number
  /** Records per second. Unlimited by default. */
  readonly rate?: number
}

export interface Load {
  /** The records per second of the live load; 0 for none. */
  readonly rate: number
  readonly bulk?: BulkWork
  readonly roundTripMs?: number
}

export const COLUMNS = {
  p50Ms: 'p50, ms',
  p99Ms: 'p99, ms',
  bulkSeconds: 'bulk work, s',
  cpuMicros: 'CPU µs/record',
  cores: 'cores',
  idlePercent: 'machine idle, %'
} as const

/** A figure that does not apply is NaN. `cpuMicros` covers all nodes, and both live and bulk records. */
export type Sample = Record<keyof typeof COLUMNS, number>

/** Returns the elapsed seconds, the nodes' CPU seconds, and the machine's idle and total time. */
function readClocks({ pids }: Cluster): number[] {
  const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)
  const times = cpus().map((core) => core.times)
  const [idle, total] = [times.map((time) => time.idle), times.flatMap(Object.values)]
  return [performance.now() / 1000, sum(pids.map(cpuSeconds)), sum(idle), sum(total)]
}

/** Resolves once the live load runs, to a function that stops it and returns its p50 and p99. */
async function startLiveLoad(cluster: Cluster, rate: number): Promise<() => Promise<number[]>> {
  if (rate === 0) return async () => [Number.NaN, Number.NaN]
  const live = cluster.runClient('live', rate)
  const { stdin, stdout } = live.child
  await Promise.race([live, stdout && once(stdout, 'data')])
  return async () => {
    stdin?.end()
    return (await live).stdout.split(/\s/).slice(1).map(Number)
  }
}

/** Measures for as long as the bulk work takes, or for `seconds` if there is none. */
export async function measure(cluster: Cluster, load: Load, seconds: number): Promise<Sample> {
  const { rate, bulk, roundTripMs = 0 } = load
  cluster.setRoundTrip(roundTripMs)
  if (bulk?.mode === 'catch-up') {
    for (const broker of cluster.brokers ?? []) dropFromPageCache(broker, 'backlog')
  }

  const stopLiveLoad = await startLiveLoad(cluster, rate)
  const before = readClocks(cluster)
  const work = bulk === undefined ? sleep(seconds * 1000) : cluster.runClient(bulk.mode, bulk.records, bulk.rate ?? 0)
  await Promise.allSettled([work])
  const [elapsed, cpu, idle, total] = readClocks(cluster).map((value, index) => value - before[index])
  const [[p50Ms, p99Ms]] = await Promise.all([stopLiveLoad(), work])
  // Otherwise, the kernel would write the imported data during another cluster's measurement.
  if (bulk?.mode === 'import') execFileSync('sync')

  return {
    p50Ms,
    p99Ms,
    bulkSeconds: bulk === undefined ? Number.NaN : elapsed,
    cpuMicros: (cpu * 1e6) / (rate * elapsed + (bulk?.records ?? 0)),
    cores: cpu / elapsed,
    idlePercent: (100 * idle) / total
  }
}
