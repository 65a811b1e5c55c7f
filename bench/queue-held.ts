// node bench/queue-held.ts [JOBS]...: what a leader needs for held jobs in 10,000 groups (default: 25000 250000).
//
// It adds the jobs, restarts the broker, and measures the load of the leader's table and the heap that the table keeps.
// Then a worker runs 20,000 of the jobs. The broker and the clients share this process, so that CPU time covers both.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Kafka, startKafka } from 'odradek'
import { HeldRecords } from '../packages/node/broker/src/queue/delivery/held-records.ts'
import { temporaryDir } from '../test/support/brokers.ts'
import { pickOrder } from './peers/orders.ts'

const GROUPS = 10_000
const JOBS_PER_CALL = 500
const RUN_JOBS_MAX = 20_000
const QUEUE = 'imports'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')
const readCpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000

function readHeapBytes(): number {
  collectGarbage()
  return process.memoryUsage().heapUsed
}

interface Load {
  readonly entries: number
  readonly ms: number
  readonly cpuMs: number
  readonly heapBytes: number
}

let onLoad: ((load: Load) => void) | undefined
const { load } = HeldRecords.prototype
HeldRecords.prototype.load = async function () {
  if (onLoad === undefined || this.partition.topic !== `${QUEUE}.jobs`) return load.call(this)

  const before = { heapBytes: readHeapBytes(), ms: performance.now(), cpuMs: readCpuMs() }
  await load.call(this)
  const times = { ms: performance.now() - before.ms, cpuMs: readCpuMs() - before.cpuMs }
  onLoad({ ...times, entries: this.open.size, heapBytes: readHeapBytes() - before.heapBytes })
}

/** Returns the CPU time for each job, in µs. */
async function addJobs(dataDir: string, count: number): Promise<number> {
  await using broker = await startKafka({ dataDir })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const queue = kafka.queue(QUEUE)
  await queue.setUp()

  const startMs = readCpuMs()
  for (let first = 0; first < count; first += JOBS_PER_CALL) {
    const indexes = Array.from({ length: Math.min(JOBS_PER_CALL, count - first) }, (_, at) => first + at)
    await queue.addMany(indexes.map((index) => ({ value: pickOrder(index), group: `tenant-${index % GROUPS}` })))
  }
  return (1000 * (readCpuMs() - startMs)) / count
}

/** Returns the CPU time for each job, in µs. */
async function runJobs(brokers: string, count: number): Promise<number> {
  await using kafka = new Kafka({ brokers })
  const finished = Promise.withResolvers<number>()
  let runs = 0
  let startMs = 0
  void kafka.queue(QUEUE).work(
    async () => {
      if (++runs === 1) startMs = readCpuMs()
      if (runs === count) finished.resolve((1000 * (readCpuMs() - startMs)) / count)
      await setImmediate()
    },
    { concurrency: 10 }
  )
  return await finished.promise
}

async function measure(count: number): Promise<string> {
  await using stack = new AsyncDisposableStack()
  const dataDir = stack.adopt(temporaryDir('held'), (path) => rmSync(path, { recursive: true, force: true }))
  onLoad = undefined
  const addMicros = await addJobs(dataDir, count)

  const loading = Promise.withResolvers<Load>()
  onLoad = loading.resolve
  const broker = stack.use(await startKafka({ dataDir }))
  const { entries, ms, cpuMs, heapBytes } = await loading.promise
  assert.equal(entries, count)

  const runMicros = await runJobs(broker.bootstrapServers, Math.min(count, RUN_JOBS_MAX))
  return `| ${[count, ms, cpuMs, heapBytes / 1e6, addMicros, runMicros].map(Math.round).join(' | ')} |`
}

const counts = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [25_000, 250_000]
// The first round warms up the process.
await measure(GROUPS)
console.log('| held jobs | load, ms | load, CPU ms | heap, MB | add, CPU µs per job | run, CPU µs per job |')
console.log('|---|---|---|---|---|---|')
for (const count of counts) console.log(await measure(count))
