// One process of bench/queue.ts: node --expose-gc queue-worker.ts odradek|bullmq ADDRESS QUEUE MODE [JOBS]
// MODE is speed, fill or drain, and for Odradek also backoff or idle.
// It prints its figures as JSON.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

interface Task {
  readonly ms: number
  readonly text?: string
}

interface JobQueue {
  add(tasks: readonly Task[]): Promise<unknown>
  work(handle: (task: Task) => Promise<void>): void
  close(): Promise<unknown>
}

const concurrency = 50
const [kind, address, name, mode, jobs] = process.argv.slice(2)

async function openOdradek(): Promise<JobQueue> {
  const { Kafka } = await import('@odradek/client')
  const kafka = new Kafka({ brokers: address })
  const queue = kafka.queue<Task>(name)
  return {
    add: (tasks) => queue.addMany(tasks.map((value) => ({ value }))),
    work: (handle) => void queue.work(({ value }) => handle(value), { concurrency }),
    close: () => kafka.close()
  }
}

function openBullMq(): JobQueue {
  const { Queue, Worker } = createRequire(join(String(process.env.BULLMQ_FOLDER), 'index.js'))('bullmq')
  const [host, port] = address.split(':')
  const connection = { host, port: Number(port) }
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  let worker: { close(): Promise<void> } | undefined
  return {
    add: (tasks) => queue.addBulk(tasks.map((data) => ({ name, data }))),
    work(handle) {
      worker = new Worker(name, ({ data }: { data: Task }) => handle(data), { connection, concurrency })
    },
    close: () => Promise.all([worker?.close(), queue.close()])
  }
}

const queue = kind === 'odradek' ? await openOdradek() : openBullMq()
let left = 0
let onDone = (): void => {}

async function handle({ ms }: Task): Promise<void> {
  if (ms > 0) await sleep(ms)
  if (--left === 0) onDone()
}

async function add(count: number, createTask: (at: number) => Task): Promise<void> {
  for (let from = 0; from < count; from += 100) {
    await queue.add(Array.from({ length: Math.min(100, count - from) }, (_, at) => createTask(from + at)))
  }
}

/** The time from `begin` until the handlers have finished `count` jobs. */
async function timeJobs(count: number, begin: () => unknown): Promise<{ ms: number; cpuMs: number }> {
  const done = Promise.withResolvers<void>()
  left = count
  onDone = done.resolve

  const beganMs = performance.now()
  const cpuBefore = process.cpuUsage()
  await Promise.all([begin(), done.promise])

  const { user, system } = process.cpuUsage(cpuBefore)
  return { ms: performance.now() - beganMs, cpuMs: (user + system) / 1000 }
}

/** Expects one waiting job. The others are added while the worker runs. */
async function measureSpeed(): Promise<object> {
  const first = await timeJobs(1, () => queue.work(handle))

  const runEmpty = () => timeJobs(20_000, () => add(20_000, () => ({ ms: 0 })))
  const cold = await runEmpty()
  const warm = await runEmpty()
  const mixed = await timeJobs(2000, () => add(2000, (at) => ({ ms: at % 50 === 0 ? 300 : 5 })))

  return {
    firstJobMs: first.ms,
    coldPerSecond: 20_000_000 / cold.ms,
    perSecond: 20_000_000 / warm.ms,
    perCpuSecond: 20_000_000 / warm.cpuMs,
    mixedMs: mixed.ms
  }
}

/** The live memory halfway through a backlog, which shows both what is fetched ahead and what finished jobs leave. */
async function measureBacklog(): Promise<object> {
  const half = Number(jobs) / 2
  const { ms } = await timeJobs(half, () => queue.work(handle))

  // The second collection waits until the first has freed its buffers.
  globalThis.gc?.()
  globalThis.gc?.()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return { megabytes: (heapUsed + arrayBuffers) / 1e6, perSecond: (1000 * half) / ms }
}

/** The slowest start of 20 new jobs, beside JOBS jobs that wait an hour for their retry. */
async function measureBackoff(): Promise<object> {
  const { Kafka } = await import('@odradek/client')
  await using kafka = new Kafka({ brokers: address, logger: {} })
  const own = kafka.queue<Task>(name)
  const error = new Error('The gateway is down')
  void own.work(({ value }) => (value.text === undefined ? handle(value) : Promise.reject(error)), {
    concurrency,
    backoff: { initialMs: 3_600_000 }
  })
  while ((await own.counts()).delayed < Number(jobs)) await sleep(1000)

  let besideBackoffMs = 0
  for (let round = 0; round < 20; round++) {
    besideBackoffMs = Math.max(besideBackoffMs, (await timeJobs(1, () => own.add({ ms: 0 }))).ms)
    await sleep(50)
  }
  return { besideBackoffMs }
}

/** The CPU use of a process with 50 idle workers, over one period of their maintenance. */
async function measureIdle(): Promise<object> {
  const { Kafka } = await import('@odradek/client')
  await using kafka = new Kafka({ brokers: address })
  for (let index = 0; index < 50; index++) {
    const own = kafka.queue<Task>(`${name}-${index}`)
    await own.add({ ms: 0 })
    await timeJobs(1, () => void own.work(({ value }) => handle(value)))
  }
  await sleep(10_000)

  const before = process.cpuUsage()
  await sleep(30_000)
  const { user, system } = process.cpuUsage(before)
  return { idlePercent: (100 * (user + system)) / 30e6 }
}

let figures = {}
if (mode === 'speed') figures = await measureSpeed()
else if (mode === 'drain') figures = await measureBacklog()
else if (mode === 'backoff') figures = await measureBackoff()
else if (mode === 'idle') figures = await measureIdle()
else await add(Number(jobs), () => ({ ms: 0, text: 'x'.repeat(200) }))

await queue.close()
console.log(JSON.stringify(figures))
