// Preloaded into a node. It measures the CPU time of the main thread between two ticks of a timer, so other load on the
// machine hardly matters. Each HTTP request to METER_PORT gets the figures since the previous one.
import { createServer } from 'node:http'
import { Session } from 'node:inspector/promises'
import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks'
import { setImmediate } from 'node:timers/promises'

export interface Reading {
  readonly cpuMs: number
  /** The longest time between two ticks, without garbage collection. */
  readonly stallMs: number
  /** The most garbage collection between two ticks. */
  readonly collectionMs: number
  readonly heapMegabytes: number
}

const TICK_MS = 10

function sample(): { cpuMs: number; atMs: number } {
  const { user, system } = process.threadCpuUsage()
  return { cpuMs: (user + system) / 1000, atMs: performance.now() }
}

let ticks = [sample()]
let collections: PerformanceEntry[] = []

function read(): Reading {
  ticks.push(sample())
  let [stallMs, collectionMs, next] = [0, 0, 0]
  for (let index = 1; index < ticks.length; index++) {
    const [from, to] = [ticks[index - 1], ticks[index]]
    let pausedMs = 0
    for (; next < collections.length && collections[next].startTime < to.atMs; next++) {
      if (collections[next].startTime >= from.atMs) pausedMs += collections[next].duration
    }
    // V8 reports elapsed time, so a collection gets its share of the interval's CPU time.
    const share = Math.min(1, pausedMs / (to.atMs - from.atMs))
    stallMs = Math.max(stallMs, (to.cpuMs - from.cpuMs) * (1 - share))
    collectionMs = Math.max(collectionMs, (to.cpuMs - from.cpuMs) * share)
  }
  const cpuMs = ticks[ticks.length - 1].cpuMs - ticks[0].cpuMs
  return { cpuMs, stallMs, collectionMs, heapMegabytes: process.memoryUsage().heapUsed / 1e6 }
}

const inspector = new Session()
inspector.connect()

async function respond(path: string | undefined): Promise<unknown> {
  if (path === '/stop-profile') return (await inspector.post('Profiler.stop')).profile
  if (path === '/start-profile') {
    await inspector.post('Profiler.enable')
    await inspector.post('Profiler.start')
  }
  if (path === '/collect') await inspector.post('HeapProfiler.collectGarbage')

  // The observer gets its entries in the next iteration of the event loop.
  await setImmediate()
  const reading = read()
  ticks = [sample()]
  collections = []
  return reading
}

new PerformanceObserver((list) => collections.push(...list.getEntries())).observe({ entryTypes: ['gc'] })
setInterval(() => ticks.push(sample()), TICK_MS).unref()
createServer(async ({ url }, response) =>
  response.setHeader('connection', 'close').end(JSON.stringify(await respond(url)))
)
  .listen(Number(process.env.METER_PORT), '127.0.0.1')
  .unref()
// The node's threads and child processes are not measured.
delete process.env.NODE_OPTIONS
