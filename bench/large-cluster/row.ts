// A row of the table, and how it is measured.
import { writeFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { type Cluster, retry } from './cluster.ts'
import { Connection } from './connection.ts'
import type { Reading } from './meter.ts'

const ROW_TIMEOUT_MS = 360_000
const MINUTE_MS = 60_000
const MINUTE_MARGIN_MS = 1500
const IDLE = { intervalMs: 500, cpuMsMax: 50 }

/** Work may resolve to the CPU time of a command or of the console. */
export type Work = () => Promise<unknown>

export class ToolTime {
  readonly cpuMs: number
  constructor(cpuMs: number) {
    this.cpuMs = cpuMs
  }
}

export interface Row {
  readonly name: string
  /** How many times larger the requests and responses are in a cluster of ten times the size. */
  readonly growth: 1 | 10 | 100
  /** The target for stalls does not apply to startup. */
  readonly isStartup?: boolean
  /** Apache Kafka is measured too. */
  readonly isCompared?: boolean
  /** Does what must not be measured, and returns the rest. */
  prepare(cluster: Cluster): Work | Promise<Work>
}

export interface Figures extends Reading {
  readonly toolCpuMs: number | undefined
  /** The longest wait of another client, in elapsed time. */
  readonly waitMs: number | undefined
}

/** A row that needs no preparation. */
export const row = (name: string, growth: Row['growth'], work: (cluster: Cluster) => Promise<unknown>): Row => ({
  name,
  growth,
  prepare: (cluster) => () => work(cluster)
})

const askMeters = <T>({ meterPorts }: Cluster, path: string): Promise<T[]> =>
  Promise.all(
    Array.from(meterPorts, async (port) => (await (await fetch(`http://127.0.0.1:${port}/${path}`)).json()) as T)
  )

export const liveHeapMegabytes = async (cluster: Cluster): Promise<number | undefined> =>
  (await askMeters<Reading>(cluster, 'collect'))[0]?.heapMegabytes

async function longestWaitMs({ ports }: Cluster, signal: AbortSignal): Promise<number> {
  using other = await Connection.open(ports.broker)
  let longestMs = 0
  for (; !signal.aborted; await setTimeout(20)) {
    const sentMs = performance.now()
    await other.call('ApiVersions', 0, {})
    longestMs = Math.max(longestMs, performance.now() - sentMs)
  }
  return longestMs
}

/** Resolves when no node is busy, for example with loading its state or with the work of an earlier row. */
export async function awaitIdle(cluster: Cluster): Promise<void> {
  await askMeters(cluster, '')
  await retry(async () => {
    await setTimeout(IDLE.intervalMs)
    const readings = await askMeters<Reading>(cluster, '')
    if (readings.some(({ cpuMs }) => cpuMs > IDLE.cpuMsMax)) throw new Error('a node stays busy')
  })
}

/** With several nodes, each figure is the highest. */
export function measure(cluster: Cluster, row: Row, profileFile?: string): Promise<Figures> {
  const timeout = setTimeout(ROW_TIMEOUT_MS, undefined, { ref: false }).then(() => {
    throw new Error(`not finished within ${ROW_TIMEOUT_MS / 1000} s`)
  })
  return Promise.race([run(cluster, row, profileFile), timeout])
}

async function saveProfile(cluster: Cluster, file: string | undefined): Promise<void> {
  if (file !== undefined) writeFileSync(file, JSON.stringify((await askMeters(cluster, 'stop-profile'))[0]))
}

/** At each full minute, a node measures the lag of all groups. That costs many times as much as a short row. */
async function avoidFullMinute(): Promise<void> {
  const leftMs = 2 * MINUTE_MARGIN_MS - ((Date.now() + MINUTE_MARGIN_MS) % MINUTE_MS)
  if (leftMs > 0) await setTimeout(leftMs)
}

async function run(cluster: Cluster, { prepare, isCompared }: Row, profileFile?: string): Promise<Figures> {
  const work = await prepare(cluster)
  // The preparation of a compared row may have started the timer or the load that it measures.
  if (!isCompared) await avoidFullMinute()
  await askMeters(cluster, profileFile === undefined ? '' : 'start-profile')

  const done = new AbortController()
  const [result, waitMs] = await Promise.all([
    work().finally(() => done.abort()),
    isCompared ? longestWaitMs(cluster, done.signal) : undefined
  ]).catch(async (error) => {
    await saveProfile(cluster, profileFile).catch(() => undefined)
    throw error
  })

  const readings = await askMeters<Reading>(cluster, '')
  await saveProfile(cluster, profileFile)
  const highest = (figure: keyof Reading) => Math.max(0, ...readings.map((reading) => reading[figure]))
  return {
    cpuMs: highest('cpuMs'),
    stallMs: highest('stallMs'),
    collectionMs: highest('collectionMs'),
    heapMegabytes: highest('heapMegabytes'),
    toolCpuMs: result instanceof ToolTime ? result.cpuMs : undefined,
    waitMs
  }
}
