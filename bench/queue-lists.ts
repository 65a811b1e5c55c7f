// node bench/queue-lists.ts [JOBS]...: the cost of counts and of a page beside held jobs (default: 200 200000).
//
// Half of the jobs are in one group, and the rest in 10,000 others. The broker and the client share this process, so the
// CPU time covers both. The queues take turns, so that a change in the machine's load affects them alike.
import { Kafka, type Queue, startKafka } from 'odradek'
import { pickOrder } from './peers/orders.ts'

const JOBS_PER_CALL = 500
const ROUNDS = 15
const CALLS_PER_ROUND = 10
const CALLS: Record<string, (queue: Queue) => Promise<unknown>> = {
  '`counts()`': (queue) => queue.counts(),
  '`counts({ group })`': (queue) => queue.counts({ group: 'large' }),
  '`listWaiting()`': (queue) => queue.listWaiting(),
  '`listWaiting({ group })`': (queue) => queue.listWaiting({ group: 'large' })
}

const readCpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000
const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [200, 200_000]

await using broker = await startKafka()
await using kafka = new Kafka({ brokers: broker.bootstrapServers })
const queues = sizes.map((size) => kafka.queue(`imports-${size}`))
for (const [at, size] of sizes.entries()) {
  for (let first = 0; first < size; first += JOBS_PER_CALL) {
    const indexes = Array.from({ length: Math.min(JOBS_PER_CALL, size - first) }, (_, index) => first + index)
    const pickGroup = (index: number) => (index % 2 === 0 ? 'large' : `tenant-${index % 20_000}`)
    await queues[at].addMany(indexes.map((index) => ({ value: pickOrder(index), group: pickGroup(index) })))
  }
}

console.log(`| median CPU ms per call | ${sizes.map((size) => `${size} held jobs`).join(' | ')} |`)
console.log(`|---|${'---|'.repeat(sizes.length)}`)
for (const [name, call] of Object.entries(CALLS)) {
  const times = queues.map((): number[] => [])
  for (let round = 0; round < ROUNDS; round++) {
    for (const [at, queue] of queues.entries()) {
      const startMs = readCpuMs()
      for (let left = CALLS_PER_ROUND; left > 0; left--) await call(queue)
      times[at].push((readCpuMs() - startMs) / CALLS_PER_ROUND)
    }
  }
  const medians = times.map((own) => own.sort((a, b) => a - b)[Math.floor(ROUNDS / 2)].toFixed(1))
  console.log(`| ${name} | ${medians.join(' | ')} |`)
}
