// node bench/queue-results.ts: the time from `submit` to the result on an idle queue, and the memory of a process with
// 10,000 waiters while the topic has a million results. The broker and a worker run in another process. The waiters
// run as compiled JavaScript, like an installed package, because Node's TypeScript loader takes 60 MB.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { formatTicket } from '@odradek/protocol'
import { Kafka } from '@odradek/queue'
import { toResultRecord } from '../packages/libraries/queue/src/results/records.ts'

const RESULTS = 1_000_000
const WAITERS = 10_000
const ROUNDS = 1000
const BATCH = 1000
const options = { results: {} }

async function serve(): Promise<void> {
  const { startKafka } = await import('odradek')
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const idle = kafka.queue<number, number>('idle', options)
  const busy = kafka.queue<number, number>('busy', options)
  const reply = async (message: string | string[]) => {
    process.send?.(message)
    await once(process, 'message')
  }
  void idle.work(({ value }) => value)
  await reply(broker.bootstrapServers)

  // The waiters' jobs are spread among the results, so that their lookups read the whole topic.
  const producer = kafka.producer()
  const tickets: string[] = []
  for (let count = 0; count < RESULTS; count += BATCH) {
    const submits = Array.from({ length: (WAITERS * BATCH) / RESULTS }, () => busy.submit(1))
    tickets.push(...(await Promise.all(submits)))
    const records = Array.from({ length: BATCH }, (_, at) =>
      toResultRecord(formatTicket('A'.repeat(22), count + at), 'completed', `{"url":"/exports/${count + at}.csv"}`)
    )
    await producer.sendBatch('busy.jobs.results', records)
  }
  await reply(tickets)

  void busy.work(({ value }) => value, { concurrency: 100 })
  await reply('working')
  process.disconnect?.()
}

async function measureLatency(queue: ReturnType<typeof openQueue>, rounds: number): Promise<string> {
  const times: number[] = []
  for (let round = 0; round < rounds; round++) {
    const startMs = performance.now()
    await queue.result(await queue.submit(round))
    times.push(performance.now() - startMs)
  }
  times.sort((a, b) => a - b)
  return `median ${times[rounds / 2].toFixed(1)} ms, p99 ${times[Math.floor(rounds * 0.99)].toFixed(1)} ms`
}

const openQueue = (kafka: Kafka, name: string) => kafka.queue<number, number>(name, options)

async function measure(source: string): Promise<void> {
  const child = fork(source, ['serve'])
  const next = async () => {
    child.send('next')
    return (await once(child, 'message'))[0]
  }
  const [brokers] = await once(child, 'message')
  await using kafka = new Kafka({ brokers })
  const busy = openQueue(kafka, 'busy')
  const tickets: string[] = await next()
  const startMs = performance.now()
  const waits = Promise.all(tickets.map((ticket) => busy.result(ticket)))
  const oldest = busy.status(tickets[0])
  const fresh = await busy.submit(1)
  const freshMs = performance.now()
  await busy.status(fresh)
  console.log(`status of a fresh ticket beside the lookups: ${(performance.now() - freshMs).toFixed(0)} ms`)
  await oldest
  console.log(`lookups through ${RESULTS} results: ${(performance.now() - startMs).toFixed(0)} ms`)

  await new Promise((resolve) => setTimeout(resolve, 8000))
  await next()
  await waits
  // The maxRSS of resourceUsage() would include the parent's memory before the exec.
  const peakKiB = Number(/VmHWM:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1])
  console.log(`peak RSS with ${WAITERS} waiters: ${((peakKiB * 1024) / 1e6).toFixed(0)} MB`)

  const idle = openQueue(kafka, 'idle')
  await measureLatency(idle, ROUNDS)
  console.log(`submit to result: ${await measureLatency(idle, ROUNDS)}`)
  await kafka.close()
  child.send('stop')
}

async function compileAndMeasure(): Promise<void> {
  const { build } = await import('rolldown')
  const file = join(import.meta.dirname, '../.cache/queue-results.mjs')
  await build({
    input: import.meta.filename,
    platform: 'node',
    external: ['odradek', 'rolldown'],
    output: { file, codeSplitting: false }
  })
  const [code] = await once(fork(file, ['measure', import.meta.filename]), 'exit')
  process.exitCode = code
}

const [mode, source] = process.argv.slice(2)
await (mode === 'serve' ? serve() : mode === 'measure' ? measure(source) : compileAndMeasure())
