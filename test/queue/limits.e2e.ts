// A queue's pause and limits with real sockets: Java's share consumer, the test clock, the metrics and Apache Kafka.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '@odradek/testkit'
import { Kafka, startKafka } from 'odradek'
import { BrokerInProcess } from '../../packages/programs/embedded/src/embedded-broker.ts'
import { quickHeartbeats, startBroker } from '../support/brokers.ts'
import { runProcess } from '../support/java-tools.ts'
import { compiledJava, kafkaClassPath, quickJava, toolchain } from '../support/toolchains.ts'

const WAIT_MS = 90_000
const HOUR_MS = 3_600_000
const jobs = (length: number) => Array.from({ length }, (_, value) => ({ value }))

test("Java's share consumers obey a pause, a concurrency and a rate", { timeout: 400_000 }, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', () => compiledJava('LimitedQueue'))
  if (classPath === undefined) return
  await using broker = await startBroker({ overrides: quickHeartbeats })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const queue = kafka.queue<number>('sms')
  await queue.setLimits({ concurrency: 3, rate: { jobs: 10, perMs: 3000 } })
  await queue.pause()
  // A backlog is paced, so only jobs that fit the rate reach the concurrency.
  await queue.addMany(jobs(10))

  const args = ['-Xmx512m', ...quickJava(), '-cp', classPath, 'LimitedQueue', broker.bootstrapServers, '30']
  const running = runProcess('java', args, { timeoutMs: 120_000 })
  await eventually(async () => {
    const [{ members }] = (await kafka.admin().describeShareGroups(['sms.jobs'])).values()
    assert.equal(members.length, 4)
  }, WAIT_MS)
  await sleep(2000)
  const resumedMs = Date.now()
  await queue.resume()
  await eventually(async () => assert.equal((await queue.counts()).waiting, 0), WAIT_MS)
  await queue.addMany(jobs(30).slice(10))
  const { exitCode, stdout, stderr } = await running
  assert.equal(exitCode, 0, stderr)

  const runs = Array.from(stdout.matchAll(/^JOB (\d+) (\d+) (\d+)/gm), (match) => match.slice(1).map(Number))
  assert.deepEqual([runs.length, new Set(runs.map(([value]) => value)).size], [30, 30])
  const starts = runs.map(([, startMs]) => startMs).sort((a, b) => a - b)
  const runningAt = (ms: number) => runs.filter(([, startMs, endMs]) => startMs <= ms && ms < endMs).length
  assert.equal(Math.max(...starts.map(runningAt)), 3)
  for (const [index, startMs] of starts.entries()) {
    assert.ok(startMs >= resumedMs + Math.floor(index / 10) * 3000, `job ${index} started too early`)
  }
})

test('the test clock ends a pause and moves the rate window, and the metrics follow', {
  timeout: 120_000
}, async () => {
  await using broker = await startKafka({ config: { 'odradek.metrics.listener': '127.0.0.1:0' } })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const scrape = async () => {
    const [node] = broker.brokers
    assert.ok(node instanceof BrokerInProcess)
    const text = await (await fetch(`http://127.0.0.1:${node.server?.metricsPort}/metrics`)).text()
    return text.match(/^odradek_queue_(paused|held_back|\w+_limit)\S* [1-9].*/gm)
  }
  const limits = [
    'odradek_queue_concurrency_limit{queue="sms"} 4',
    'odradek_queue_rate_limit_jobs{queue="sms"} 2',
    'odradek_queue_rate_limit_window_seconds{queue="sms"} 3600'
  ]
  const heldBy = (reason: string) => `odradek_queue_held_back{queue="sms",reason="${reason}"} 1`
  const queue = kafka.queue<number>('sms')
  await queue.setLimits({ concurrency: 4, rate: { jobs: 2, perMs: HOUR_MS } })
  await queue.pause({ forMs: HOUR_MS })
  await queue.addMany(jobs(5))
  void queue.work(() => {})
  assert.deepEqual(await scrape(), ['odradek_queue_paused{queue="sms"} 1', ...limits, heldBy('pause')])

  for (const waiting of [4, 3]) {
    await broker.clock.advance(HOUR_MS)
    const counts = { waiting, active: 0, delayed: 0, failed: 0, isExact: true }
    await eventually(async () => assert.deepEqual(await queue.counts(), counts), 20_000)
    assert.deepEqual(await scrape(), [...limits, heldBy('rate')])
  }
})

test('on Apache Kafka, the calls for pauses and limits fail with the reason', { timeout: 400_000 }, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  await using broker = await startBroker({ kind: 'apache' })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const queue = kafka.queue('sms')
  await eventually(() => queue.setUp(), WAIT_MS)

  const calls = [
    () => queue.pause(),
    () => queue.resume(),
    () => queue.limits(),
    () => queue.setLimits({ concurrency: 1 })
  ]
  for (const call of calls) await assert.rejects(call(), /Odradek 0\.11 or later/)
})

test('the metrics count waiting jobs by priority and by group', async () => {
  await using broker = await startKafka({ config: { 'odradek.metrics.listener': '127.0.0.1:0' } })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const queue = kafka.queue<string>('sms')
  await queue.setLimits({ concurrencyPerGroup: 5 })
  await queue.addMany([
    ...['ann', 'ann', 'ann', 'bob'].map((group) => ({ value: 'now', group })),
    { value: 'urgent', priority: 4 },
    { value: 'later', group: 'cem', priority: 4, delayMs: HOUR_MS }
  ])

  const [node] = broker.brokers
  assert.ok(node instanceof BrokerInProcess)
  const text = await (await fetch(`http://127.0.0.1:${node.server?.metricsPort}/metrics`)).text()
  assert.deepEqual(text.match(/^odradek_queue_\w*(group|priority).*/gm), [
    'odradek_queue_group_concurrency_limit{queue="sms"} 5',
    'odradek_queue_priority_waiting_jobs{queue="sms",priority="4"} 1',
    'odradek_queue_waiting_groups{queue="sms"} 2',
    'odradek_queue_largest_group_waiting_jobs{queue="sms"} 3'
  ])
})
