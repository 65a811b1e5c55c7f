// A scenario of ecosystem.e2e.ts, in an empty folder. Argument: the class path of FlinkCopy.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { resolve } from 'node:path'
import { Kafka } from '@odradek/client'
import { startKafka } from '@odradek/embedded/start-kafka'
import { eventually } from '@odradek/testkit'
import { HostProcess } from '@odradek/testkit/hosts'
import { lightJava } from '../../support/toolchains.ts'

const [classPath] = process.argv.slice(2)

await using broker = await startKafka()
const brokers = broker.bootstrapServers
await using kafka = new Kafka({ brokers })
await kafka.admin().createTopics(['input', 'output'].map((name) => ({ name, numPartitions: 2 })))
const producer = kafka.producer()
const sent: string[] = []

async function send(): Promise<void> {
  const values = Array.from({ length: 200 }, (_, index) => String(sent.length + index))
  sent.push(...values)
  await producer.sendBatch(
    'input',
    values.map((value) => ({ key: value, value }))
  )
}

function follow(isolationLevel: 'read_committed' | 'read_uncommitted'): string[] {
  const values: string[] = []
  const consumer = kafka.consumer({ groupId: isolationLevel, isolationLevel, autoOffsetReset: 'earliest' })
  void consumer.run('output', ({ value }) => void values.push(String(value)))
  return values
}

function startJob(...checkpoint: string[]): HostProcess {
  const flags = [
    ...lightJava,
    '-Xmx700m',
    '--add-opens=java.base/java.util=ALL-UNNAMED',
    `-Djava.io.tmpdir=${resolve()}`
  ]
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'
  return new HostProcess([
    'java',
    ...flags,
    quiet,
    '-cp',
    classPath,
    'FlinkCopy',
    brokers,
    resolve('state'),
    ...checkpoint
  ])
}

async function untilAllAreIn(values: readonly string[], job: HostProcess): Promise<void> {
  await eventually(() => assert.ok(!job.isRunning || new Set(values).size === sent.length, job.output), 100_000)
  assert.ok(job.isRunning, job.output)
}

async function kill(job: HostProcess): Promise<void> {
  job.child.kill('SIGKILL')
  await job.ended
}

const [committed, written] = [follow('read_committed'), follow('read_uncommitted')]
await send()
const first = startJob()
await untilAllAreIn(committed, first)

// A checkpoint has just completed, so the job dies with these records in open transactions.
await send()
await untilAllAreIn(written, first)
await kill(first)

const checkpoints = globSync('state/*/chk-*/_metadata').sort((a, b) => b.localeCompare(a, 'en', { numeric: true }))
const restored = startJob(resolve(checkpoints[0]))
await send()
await untilAllAreIn(committed, restored)
await kill(restored)

assert.deepEqual(committed.toSorted(), sent.toSorted())
console.log(`${committed.length} records were committed, and ${written.length - committed.length} aborted`)
