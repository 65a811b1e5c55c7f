// What the rows of the libraries and programs share: their broker, their input topics, and their workers.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { Kafka } from '@odradek/client'
import { startBroker } from '../../test/support/brokers.ts'
import { type Party, type Plan, startMeter } from '../rounds.ts'
import { createHeaders, pickOrder } from './orders.ts'
import type { Load, Outcome } from './worker.ts'

export interface Setup {
  readonly brokers: string
  readonly kafka: Kafka
  readonly stack: AsyncDisposableStack
}

/** Starts a broker of the build under test, which does not wait for the disk. All parties of the row use it. */
export async function setUp({ builds }: Plan, stack: AsyncDisposableStack): Promise<Setup> {
  const brokers = stack.use(await startBroker({ builtPackage: builds[0].package })).bootstrapServers
  return { brokers, kafka: stack.use(new Kafka({ brokers })), stack }
}

export const listParties = ({ builds }: Plan, peers: readonly string[]): Party[] => [
  ...builds,
  ...peers.map((name) => ({ name }))
]

let runCount = 0
/** Unique in the row, and valid as the name of a topic, group or table. */
export const createRunId = (): string => `run_${++runCount}`

/** Compiler threads must not exit, or `startMeter` could not subtract their time. */
export const JAVA_FLAGS: readonly string[] = [
  '-Xmx512m',
  '-XX:+UseSerialGC',
  '-XX:-UseDynamicNumberOfCompilerThreads',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
]

/** Starts a process whose disposal kills it. Only its errors are shown. */
export function startProcess(program: string, args: readonly string[]) {
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  return {
    child,
    pid: Number(child.pid),
    async [Symbol.asyncDispose](): Promise<void> {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    }
  }
}

export interface Sample extends Outcome {
  /** The worker's CPU time for each record. */
  readonly microseconds: number
  readonly serverMicroseconds: number
  /** Since the worker's startup. */
  readonly peakMegabytes: number
}

export interface Worker extends AsyncDisposable {
  measure(name: string, options?: { id?: string; server?: { readonly pid: number } }): Promise<Sample>
}

/** The program speaks the protocol of worker.ts. */
export function startWorker(program: string, args: readonly string[]): Worker {
  const worker = startProcess(program, args)
  const lines = createInterface(worker.child.stdout)[Symbol.asyncIterator]()
  async function step(input: string): Promise<Outcome> {
    worker.child.stdin.write(`${input}\n`)
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      if (line.value.startsWith('step ')) return JSON.parse(line.value.slice('step '.length))
    }
    throw new Error(`The worker exited: ${program} ${args.join(' ')}`)
  }

  return {
    async measure(name, { id = createRunId(), server } = {}) {
      await step(`${name} ${id}`)
      const meters = [startMeter([worker]), startMeter(server ? [server] : [])]
      const outcome = await step('work')
      const [microseconds, serverMicroseconds] = meters.map((readSeconds) => (1e6 * readSeconds()) / outcome.count)
      const peakKibibytes = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${worker.pid}/status`, 'utf8'))?.[1])
      await step('clean')
      return { ...outcome, microseconds, serverMicroseconds, peakMegabytes: (peakKibibytes * 1024) / 1e6 }
    },
    [Symbol.asyncDispose]: worker[Symbol.asyncDispose]
  }
}

export const startNodeWorker = (file: string, load: Load): Worker =>
  startWorker(process.execPath, ['--no-warnings', join(import.meta.dirname, file), JSON.stringify(load)])

interface Backlog {
  readonly name: string
  readonly numPartitions: number
  readonly records: number
  readonly compressionType?: 'none' | 'lz4' | 'zstd'
  /** The value is an order, unless this returns another. */
  readonly createFields: (index: number) => { key: string; value?: object; timestamp?: number }
}

export async function fillTopic(kafka: Kafka, backlog: Backlog): Promise<void> {
  const { name, numPartitions, records, compressionType = 'none', createFields } = backlog
  await kafka.admin().createTopics([{ name, numPartitions }])
  await using producer = kafka.producer({ compressionType, batchSize: 131_072 })
  for (let sent = 0; sent < records; sent += 10_000) {
    const batch = Array.from({ length: Math.min(10_000, records - sent) }, (_, at) => {
      const { value = pickOrder(sent + at), ...fields } = createFields(sent + at)
      return { ...fields, value: JSON.stringify(value), headers: createHeaders(sent + at) }
    })
    await producer.sendBatch(name, batch)
  }
}
