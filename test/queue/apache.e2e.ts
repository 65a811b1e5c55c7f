// kafka.queue on Apache Kafka, together with Java's tools.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { PermanentError, RetryLater } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import { eventually } from '@odradek/testkit'
import { quickHeartbeats, startBroker } from '../support/brokers.ts'
import { javaTool } from '../support/java-tools.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'

const WAIT_MS = 90_000
const overrides = {
  ...quickHeartbeats,
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1'
}

/** A refused job aborts its transaction, and leaves the producer usable. */
async function outlivesRefusedDelay(kafka: Kafka): Promise<void> {
  await using queue = kafka.queue<string>('reminders')
  await using producer = kafka.producer({ transactionalId: 'shop' })

  const delaying = producer.transaction((transaction) => queue.add('later', { transaction, delayMs: 60_000 }))
  await assert.rejects(delaying, /need brokers of Odradek/)
  await producer.transaction((transaction) => queue.add('now', { transaction }))
}

/** A worker without results stores no outcome, so those endings come from the group's offsets and the dead letters. */
async function reportsOutcomes(kafka: Kafka): Promise<void> {
  await using queue = kafka.queue<string, string>('exports', { results: {} })
  const handle = ({ value }: { value: string }) => {
    if (value === 'bad') throw new PermanentError('no such report')
    return `${value}.csv`
  }

  for (const worker of [kafka.queue<string>('exports'), queue]) {
    const [good, bad] = [await queue.submit('good'), await queue.submit('bad')]
    assert.deepEqual(await queue.status(good), { state: 'waiting' })
    const working = worker.work(handle)
    await assert.rejects(queue.result(bad, { timeoutMs: 30_000 }), { reason: 'JOB_FAILED', message: /no such report/ })
    const ending = await queue.result(good, { timeoutMs: 30_000 }).catch((error) => error.reason)
    assert.equal(ending, worker === queue ? 'good.csv' : 'JOB_REMOVED')
    assert.deepEqual(await queue.status(good.replace(/\d+$/, '999')), { state: 'unknown' })
    await Promise.all([worker.close(), working])
  }
}

/** There are more deployments than the job has deliveries. */
async function outlastsOutage(kafka: Kafka): Promise<void> {
  await using queue = kafka.queue<string>('invoices')
  await queue.add('due')

  const down = new Error('the database is down')
  const attempts: number[] = []
  for (let deployment = 0; deployment < 12; deployment++) {
    const stop = new AbortController()
    const handler = (_: unknown, { attempt }: { attempt: number }) => {
      attempts.push(attempt)
      stop.abort()
      if (deployment < 11) throw down
    }
    await queue.work(handler, { attempts: 1, isOutage: (error) => error === down, signal: stop.signal })
  }
  assert.deepEqual([attempts, await queue.listFailed()], [Array(12).fill(1), []])
}

test('Apache Kafka refuses priorities and groups, and gets no job', { timeout: 400_000 }, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  await using broker = await startBroker({ kind: 'apache', overrides })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  await using producer = kafka.producer({ transactionalId: 'shop' })
  const queue = kafka.queue<string, string>('imports', { results: {} })
  await eventually(() => queue.setUp(), WAIT_MS)

  const refusal = { code: 'UNSUPPORTED_VERSION', message: /Priorities and groups need Odradek 0.12/ }
  for (const order of [{ priority: 1 }, { group: 'acme' }]) {
    await assert.rejects(queue.add('one', order), refusal)
    await assert.rejects(queue.submit('submitted', order), refusal)
    await assert.rejects(queue.addMany([{ value: 'plain' }, { value: 'ordered', ...order }]), refusal)
    const adding = producer.transaction((transaction) => queue.add('in a transaction', { ...order, transaction }))
    await assert.rejects(adding, refusal)
  }
  const needsBatches = { code: 'UNSUPPORTED_VERSION', message: /Odradek 0.13 or later/ }
  await assert.rejects(queue.addMany([{ value: 'plain' }, { value: 'last', batch: 'b', isLast: true }]), needsBatches)
  await assert.rejects(queue.cancel({ group: 'acme' }), needsBatches)
  await assert.rejects(queue.pause({ group: 'acme' }), /needs Odradek 0.13 or later/)
  await assert.rejects(queue.setLimits({ group: 'acme', concurrency: 1 }), /needs Odradek 0.13 or later/)
  await assert.rejects(queue.counts({ group: 'acme' }), refusal)
  await assert.rejects(queue.counts({ breakdown: true }), refusal)

  const limits = { concurrencyPerGroup: 1 }
  await assert.rejects(queue.setLimits(limits), /needs Odradek 0.12 or later/)
  await assert.rejects(kafka.queue('limited', { limits }).setUp(), /odradek.queue.group.concurrency/)

  await queue.add('the default', { priority: 0 })
  assert.equal((await queue.counts()).waiting, 1)
})

test('a worker outlasts an outage on Apache Kafka', { timeout: 400_000 }, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  await using broker = await startBroker({ kind: 'apache', overrides })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  await eventually(() => kafka.queue('invoices').setUp(), WAIT_MS)
  await outlastsOutage(kafka)
})

test('a queue works on Apache Kafka, where Java adds and takes jobs', { timeout: 400_000 }, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  await using broker = await startBroker({ kind: 'apache', overrides })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const queue = kafka.queue<string>('mail')
  const target = ['--bootstrap-server', broker.bootstrapServers, '--topic', 'mail.jobs']

  await eventually(() => queue.setUp(), WAIT_MS)
  await raisesLowLimit(kafka)
  await reportsOutcomes(kafka)
  await queue.add('from Node', { key: 'fails' })
  await javaTool('consoleProducer', target, { stdin: '"from Java"\n', timeoutMs: WAIT_MS })
  await assert.rejects(queue.add('later', { delayMs: 60_000 }), /delayMs and at need brokers of Odradek/)
  await outlivesRefusedDelay(kafka)
  await assert.rejects(queue.listWaiting(), /listWaiting\(\) needs current brokers of Odradek/)

  // A trim before the first worker deletes nothing.
  await queue.trim()
  assert.deepEqual(await queue.counts(), { waiting: 2, active: 0, delayed: 0, failed: 0, isExact: false })

  const done: string[] = []
  const stopping = new AbortController()
  const working = queue.work(
    ({ key, value }) => {
      if (key === 'fails') throw new PermanentError('not for Node')
      done.push(value)
    },
    { signal: stopping.signal }
  )
  await eventually(async () => assert.equal((await queue.counts()).waiting, 0), WAIT_MS)
  stopping.abort()
  await working
  assert.deepEqual(done, ['from Java'])

  const [failed] = await queue.listFailed()
  assert.equal(failed.error.message, 'not for Node')
  assert.equal(await queue.retryFailed('all'), 1)
  assert.equal(await queue.retryFailed('all'), 0)

  const taking = [...target, '--group', 'mail.jobs', '--max-messages', '1']
  const { stdout, stderr } = await javaTool('consoleShareConsumer', taking, { timeoutMs: WAIT_MS })
  assert.equal(stdout.trim(), '"from Node"', stderr)

  const admin = kafka.admin()
  await eventually(async () => {
    await queue.trim()
    const [start] = (await admin.listOffsets([{ topic: 'mail.jobs', partition: 0, spec: 'earliest' }])).values()
    assert.ok(start.offset >= 2, 'the finished jobs are deleted')
  }, WAIT_MS)

  await postponeJob(broker.bootstrapServers)
  await passLongJob(kafka)
})

/** Apache Kafka can neither pause a queue nor store a retry, so the worker does both in memory. */
async function postponeJob(brokers: string): Promise<void> {
  const warnings: string[] = []
  await using kafka = new Kafka({ brokers, logger: { warn: (text: string) => void warnings.push(text) } })
  const queue = kafka.queue<string>('sms')
  await queue.add('limited')
  await assert.rejects(queue.pause(), /needs? Odradek 0.11 or later/)
  await assert.rejects(queue.setLimits({ concurrency: 1 }), /needs? Odradek 0.11 or later/)

  const runs: string[] = []
  const times: number[] = []
  void queue.work(
    async ({ value }, { attempt }) => {
      runs.push(`${value} ${attempt}`)
      times.push(performance.now())
      if (runs.length === 1) {
        await queue.add('other')
        throw new RetryLater({ afterMs: 1500, pauseQueue: true })
      }
      if (value === 'limited' && attempt === 1) throw new Error('not yet')
    },
    { attempts: 2, backoff: { initialMs: 50 } }
  )
  await eventually(() => assert.deepEqual(runs.toSorted(), ['limited 1', 'limited 1', 'limited 2', 'other 1']), WAIT_MS)
  assert.ok(times[1] - times[0] >= 1500)
  assert.equal(warnings.filter((text) => text.includes('only this worker pauses')).length, 1, warnings.join('\n'))
}

async function raisesLowLimit(kafka: Kafka): Promise<void> {
  const admin = kafka.admin()
  const group = { type: 'GROUP', name: 'mail.jobs' } as const
  const name = 'share.delivery.count.limit'
  const readLimit = async () => (await admin.describeConfigs([group])).get('GROUP:mail.jobs')?.entries.get(name)?.value

  await admin.incrementalAlterConfigs([{ ...group, ops: [{ name, value: '2' }] }])
  await eventually(async () => assert.equal(await readLimit(), '2'), WAIT_MS)
  await kafka.queue('mail').setUp()
  assert.equal(await readLimit(), '10')
}

/** More jobs pass a long one than the window has room for. It outlives a trim and a stop, and is counted meanwhile. */
async function passLongJob(kafka: Kafka): Promise<void> {
  const queue = kafka.queue<string>('reports')
  const admin = kafka.admin()
  await queue.addMany(['long', ...Array.from({ length: 5000 }, () => 'quick')].map((value) => ({ value })))

  let passed = 0
  const stopping = new AbortController()
  const working = queue.work(
    async ({ value }, { signal }) => {
      if (value === 'long') await sleep(3_600_000, undefined, { signal })
      else passed++
    },
    { concurrency: 10, signal: stopping.signal }
  )
  await eventually(async () => {
    assert.equal(passed, 5000)
    assert.deepEqual(await queue.counts(), { waiting: 0, active: 1, delayed: 0, failed: 0, isExact: false })

    await queue.trim()
    const [start] = (await admin.listOffsets([{ topic: 'reports.jobs', partition: 0, spec: 'earliest' }])).values()
    assert.ok(start.offset > 0, 'the record of the long job is deleted')
  }, WAIT_MS)
  stopping.abort()
  await working

  const next = await new Promise((resolve, reject) => queue.work(({ value }) => resolve(value)).catch(reject))
  assert.equal(next, 'long')
}
