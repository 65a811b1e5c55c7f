// What the rows of bench/peers.ts share: their contract, their input topics, and the CPU time of another process.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import type { Kafka } from 'odradek'
import { cpuSeconds } from '../support.ts'
import { createHeaders, pickOrder } from './orders.ts'

export interface Party {
  readonly name: string
  /** The folder of a build of Odradek. A peer has none. */
  readonly package?: string
}

/** Each row has its own broker. `stack` is disposed after the last round. */
export interface Setup {
  readonly row: string
  readonly scale: number
  readonly builtPackage: string
  readonly brokers: string
  readonly brokerPid: number
  readonly kafka: Kafka
  readonly stack: AsyncDisposableStack
}

/** Resolves to CPU seconds per million records. `id` is unique, and valid as the name of a topic, group or table. */
type Measure = (party: Party, id: string) => Promise<number>
export type Prepare = (setup: Setup) => Promise<Measure>

/** Compiler threads must not exit, or `readCpuSeconds` could not subtract their time. */
export const JAVA_FLAGS: readonly string[] = [
  '-Xmx512m',
  '-XX:+UseSerialGC',
  '-XX:-UseDynamicNumberOfCompilerThreads',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
]

const RUN_MS_MAX = 600_000

/** Starts a process whose disposal kills it. Only its errors are shown. */
export function startProcess(program: string, args: readonly string[]) {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'], timeout: RUN_MS_MAX })
  return {
    child,
    async [Symbol.asyncDispose](): Promise<void> {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    }
  }
}

/** Leaves out a JVM's compiler threads, which would be idle in a long run. V8's compiler threads count. */
export function readCpuSeconds({ pid }: ChildProcess): number {
  let compilerNs = 0
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const read = (file: string) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8')
    try {
      if (/^C[12] Compiler/.test(read('comm'))) compilerNs += Number.parseInt(read('schedstat'), 10)
    } catch {} // the thread has exited
  }
  return cpuSeconds(Number(pid)) - compilerNs / 1e9
}

interface Backlog {
  readonly name: string
  readonly numPartitions: number
  readonly records: number
  readonly compressionType: 'none' | 'lz4'
  readonly createFields: (index: number) => { key: string; timestamp?: number }
}

export async function fillTopic(kafka: Kafka, backlog: Backlog): Promise<void> {
  const { name, numPartitions, records, compressionType, createFields } = backlog
  await kafka.admin().createTopics([{ name, numPartitions }])
  await using producer = kafka.producer({ compressionType, batchSize: 131_072 })
  for (let sent = 0; sent < records; sent += 10_000) {
    const batch = Array.from({ length: Math.min(10_000, records - sent) }, (_, at) => ({
      value: JSON.stringify(pickOrder(sent + at)),
      headers: createHeaders(sent + at),
      ...createFields(sent + at)
    }))
    await producer.sendBatch(name, batch)
  }
}
