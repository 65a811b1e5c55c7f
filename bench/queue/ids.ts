// node bench/queue/ids.ts [--without-bullmq]
//
// Compares job ids with BullMQ's deduplication, and measures how a restarted broker loads a full table. It needs Linux,
// and redis-server on the PATH or its path in REDIS_SERVER.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { startBroker, temporaryDir } from '../../test/interop/support/brokers.ts'
import { bullMqFolder } from '../../test/interop/support/toolchains.ts'
import { startRedis } from './redis.ts'

const JOBS = 100_000
const IDS_MAX = 250_000
const AT_ONCE = 100
/** Deleted segments leave the disk at the next check of retention, by default within five minutes. */
const overrides = { 'log.retention.check.interval.ms': '1000', 'log.initial.task.delay.ms': '0' }
const delayMs = 3_600_000
const value = { text: 'x'.repeat(1000) }

function readProcess(pid: number): { cpuSeconds: number; megabytes: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')
  return { cpuSeconds: (Number(fields[11]) + Number(fields[12])) / 100, megabytes: (Number(fields[21]) * 4096) / 1e6 }
}

/** Makes the calls in groups of AT_ONCE. */
async function measure(
  title: string,
  pid: number,
  count: number,
  add: (at: number) => Promise<unknown>
): Promise<void> {
  const before = readProcess(pid)
  const clientBefore = process.cpuUsage()
  const startMs = performance.now()
  for (let from = 0; from < count; from += AT_ONCE) {
    await Promise.all(Array.from({ length: AT_ONCE }, (_, at) => add(from + at)))
  }

  const perSecond = count / ((performance.now() - startMs) / 1000)
  const after = readProcess(pid)
  const { user, system } = process.cpuUsage(clientBefore)
  const serverMicros = ((after.cpuSeconds - before.cpuSeconds) * 1e6) / count
  const figures = [perSecond, serverMicros, (user + system) / count, after.megabytes - before.megabytes]
  console.log(`| ${title} | ${figures.map(Math.round).join(' | ')} |`)
}

async function measureBullMq(): Promise<void> {
  const { Queue } = createRequire(join(bullMqFolder(), 'index.js'))('bullmq')
  await using redis = await startRedis()
  const [host, port] = redis.address.split(':')
  const queue = new Queue('ids', { connection: { host, port: Number(port) } })
  const deduplication = { id: 'one', ttl: delayMs, extend: true, replace: true }

  await measure('BullMQ, distinct ids', redis.pid, JOBS, (at) =>
    queue.add('job', value, { jobId: `id-${at}`, delay: delayMs })
  )
  await measure('BullMQ, one id', redis.pid, JOBS, () => queue.add('job', value, { deduplication, delay: delayMs }))
  await queue.close()
}

async function measureAdds(dataDir: string): Promise<void> {
  await using broker = await startBroker({ kind: 'odradek', dataDir, overrides })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const [ids, one] = [kafka.queue('ids'), kafka.queue('one')]
  await Promise.all([ids.setUp(), one.setUp()])

  await measure('Odradek, distinct ids', broker.pid, JOBS, (at) => ids.add(value, { id: `id-${at}`, delayMs }))
  const replace = () => one.add(value, { id: 'one', delayMs, ifPending: 'replace' })
  await measure('Odradek, one id', broker.pid, JOBS, replace)
  await measure('Odradek, one id again', broker.pid, JOBS, replace)
  await measure('Odradek, small jobs up to the limit', broker.pid, IDS_MAX - JOBS, (at) =>
    ids.add(at, { id: `small-${at}`, delayMs })
  )
  await assert.rejects(ids.add(value, { id: 'further' }), { reason: 'JOB_IDS_FULL' })

  const folder = join(dataDir, 'one.jobs-0')
  const readMegabytes = () => {
    const logs = readdirSync(folder).filter((name) => name.endsWith('.log'))
    return Math.round(logs.reduce((sum, name) => sum + statSync(join(folder, name)).size, 0) / 1e6)
  }
  const before = readMegabytes()
  void one.work(() => assert.fail('no job is due'))
  for (let waits = 0; readMegabytes() > 140 && waits < 30; waits++) await one.trim().then(() => sleep(1000))
  console.log(`\nThe log of the replaced id: ${before} MB, and ${readMegabytes()} MB after cleanup.`)
}

async function measureLoad(dataDir: string): Promise<void> {
  await using broker = await startBroker({ kind: 'odradek', dataDir, overrides })
  const startMs = performance.now()
  const { cpuSeconds } = readProcess(broker.pid)
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, retryBackoffMaxMs: 100 })
  const admin = kafka.admin()
  await admin.describeCluster()

  let isLoaded = false
  const loading = kafka
    .queue('ids')
    .add(value, { id: 'id-0', delayMs, ifPending: 'replace' })
    .finally(() => {
      isLoaded = true
    })
  let slowestMs = 0
  while (!isLoaded) {
    const sentMs = performance.now()
    await admin.describeCluster()
    slowestMs = Math.max(slowestMs, performance.now() - sentMs)
    await sleep(10)
  }
  await loading

  const cpu = (readProcess(broker.pid).cpuSeconds - cpuSeconds).toFixed(1)
  const elapsedMs = Math.round(performance.now() - startMs)
  console.log(`A restarted broker with ${IDS_MAX} ids takes a command after ${elapsedMs} ms and ${cpu} CPU seconds.`)
  console.log(`Its slowest response in that time took ${Math.round(slowestMs)} ms.`)
}

console.log(
  '| load | adds a second | server CPU µs each | client CPU µs each | added resident MB |\n|---|---|---|---|---|'
)
const dataDir = temporaryDir('job-ids')
try {
  if (!process.argv.includes('--without-bullmq')) await measureBullMq()
  await measureAdds(dataDir)
  await measureLoad(dataDir)
} finally {
  rmSync(dataDir, { recursive: true, force: true })
}
