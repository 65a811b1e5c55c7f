// node bench/queue-limits.ts [CHECKOUT]: how fully 20 workers use a queue's limits, and what a pause and the limits cost.
// CHECKOUT is an earlier release after `npm ci`, whose unlimited queue is measured too. The broker and the workers share
// this process, so the CPU time covers both. MEASURED_SECONDS is the length of each measurement.
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import * as current from 'odradek'
import { RecentStarts } from '../packages/node/broker/src/queue/limits/allowance.ts'

type Release = Pick<typeof current, 'Kafka' | 'startKafka'>

interface Load {
  readonly jobs: number
  readonly jobMs: number
  prepare?(queue: current.Queue<number>): Promise<void>
}

const WORKERS = 20
const MEASURED_MS = 1000 * Number(process.env.MEASURED_SECONDS ?? 10)
const WARM_UP_MS = 4000
const UNLIMITED_JOBS = 20_000
const cpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000
const percent = (share: number) => `${(100 * share).toFixed(1)}%`

/** Runs the workers, and measures a period after the warm-up. Without a limit, the period ends with the last job. */
async function measure({ Kafka, startKafka }: Release, { jobs, jobMs, prepare }: Load) {
  await using broker = await startKafka()
  const clients = Array.from({ length: WORKERS }, () => new Kafka({ brokers: broker.bootstrapServers, logger: {} }))
  const queue = clients[0].queue<number>('calls')
  await queue.setUp()
  await prepare?.(queue)

  const starts: number[] = []
  const usage = { running: 0, runningMax: 0, busyMs: 0 }
  const handler = async () => {
    const startMs = performance.now()
    starts.push(startMs)
    usage.runningMax = Math.max(usage.runningMax, ++usage.running)
    if (jobMs > 0) await sleep(jobMs)
    usage.running--
    usage.busyMs += Math.max(0, Math.min(performance.now(), endMs) - startMs)
  }
  let endMs = Infinity
  for (const client of clients) void client.queue('calls').work(handler, { concurrency: 5 })
  await sleep(WARM_UP_MS)

  const cpuBeforeMs = cpuMs()
  if (jobs > 0) await queue.addMany(Array.from({ length: jobs }, (_, value) => ({ value })))
  endMs = (starts.at(0) ?? performance.now()) + MEASURED_MS
  if (prepare === undefined && jobs > 0) while (starts.length < jobs) await sleep(20)
  else await sleep(endMs - performance.now())
  const usedCpuMs = Math.round(cpuMs() - cpuBeforeMs)

  await Promise.all(clients.map((client) => client.close()))
  return { ...usage, usedCpuMs, starts: starts.filter((ms) => ms < endMs) }
}

// The rate applies when the leader hands a job out. A handler starts later, by a delay that varies.
const handOuts: number[] = []
const { add } = RecentStarts.prototype
RecentStarts.prototype.add = function (nowMs, count, window) {
  handOuts.push(...Array(count).fill(nowMs))
  add.call(this, nowMs, count, window)
}

const rate = { jobs: 100, perMs: 1000 }
const rated = await measure(current, {
  jobs: MEASURED_MS / 5,
  jobMs: 20,
  prepare: (queue) => queue.setLimits({ rate })
})
const shortest = (times: number[]) => Math.min(...times.slice(rate.jobs).map((ms, at) => ms - times[at])).toFixed(1)
const inPeriod = handOuts.filter((ms) => ms < handOuts[0] + MEASURED_MS)
console.log(`rate 100/s: ${percent(inPeriod.length / (MEASURED_MS / 10))} used`)
console.log(
  `  shortest time for 101 jobs: ${shortest(handOuts)} ms at the leader, ${shortest(rated.starts)} ms in handlers`
)

const limit = (queue: current.Queue<number>) => queue.setLimits({ concurrency: 3 })
const limited = await measure(current, { jobs: MEASURED_MS / 10, jobMs: 200, prepare: limit })
console.log(`concurrency 3: ${percent(limited.busyMs / (3 * MEASURED_MS))} used, at most ${limited.runningMax} at once`)

async function pauseWithBacklog(queue: current.Queue<number>): Promise<void> {
  await queue.pause()
  await queue.addMany(Array(1000).fill({ value: 0 }))
}
const paused = await measure(current, { jobs: 0, jobMs: 0, prepare: pauseWithBacklog })
const empty = await measure(current, { jobs: 0, jobMs: 0 })
console.log(`CPU in ${MEASURED_MS} ms: paused ${paused.usedCpuMs} ms, empty ${empty.usedCpuMs} ms`)

const [checkout] = process.argv.slice(2)
const releases = new Map<string, Release>([['this checkout', current]])
if (checkout !== undefined) {
  releases.set(checkout, await import(pathToFileURL(resolve(checkout, 'node_modules/odradek/src/index.ts')).href))
}
// The first round of each release warms it up.
for (const round of [1, 2]) {
  for (const [name, release] of releases) {
    const { usedCpuMs } = await measure(release, { jobs: UNLIMITED_JOBS, jobMs: 0 })
    console.log(`CPU for ${UNLIMITED_JOBS} jobs without limits, ${name}, round ${round}: ${usedCpuMs} ms`)
  }
}
