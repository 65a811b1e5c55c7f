// Retries, lock ownership and shutdown of queue workers, on real brokers in virtual time.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { buffer } from '@odradek/client'
import { Kafka, type Queue } from '@odradek/queue'
import { assertFields } from '@odradek/testkit/assert-fields'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { sleep, type World } from '@odradek/world'

const fail = () => Promise.reject(new Error('no database', { cause: new Error('refused') }))
const numbered = (length: number) => Array.from({ length }, (_, value) => ({ value }))
const untilAborted = (signal: AbortSignal) => new Promise((_, reject) => signal.addEventListener('abort', reject))

function scenario(
  title: string,
  body: (cluster: SimulatedCluster, open: (machine: string) => Queue) => Promise<void>,
  brokerCount = 1
): void {
  const settings = {
    'message.max.bytes': '50000',
    'default.replication.factor': String(brokerCount),
    'num.partitions': String(brokerCount),
    'offsets.topic.replication.factor': String(brokerCount),
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': String(brokerCount),
    'share.coordinator.state.topic.min.isr': '1'
  }
  test(title, () =>
    withCluster({ brokerCount, settings }, (cluster) =>
      body(cluster, (machine) => cluster.connect(cluster.machine(machine).world).queue('mail'))
    )
  )
}

scenario('a retry is a delayed job whose identity, attempts and backoff survive deployments', async (cluster, open) => {
  const queue = open('app')
  await queue.add('a', { headers: { trace: 't' } })
  const [{ id, timestamp, headers }] = await queue.listWaiting()
  const runs: object[] = []
  for (const round of [0, 1, 2, 3]) {
    await using worker = open(`worker-${round}`)
    void worker.work((job, { attempt }) => runs.push({ ...job, attempt, round }) && fail(), {
      attempts: 2,
      backoff: { initialMs: 35_000 }
    })
    await cluster.sleep(10_000)
    assertFields(await queue.counts(), { active: 0, waiting: 0, delayed: round < 3 ? 1 : 0 })
  }
  assertFields(runs, [
    { id, attempt: 1, round: 0 },
    { id, timestamp, headers, queue: 'mail', attempt: 2, round: 3 }
  ])
  assertFields(await queue.listFailed(), [{ id, timestamp, headers, attempts: 2 }])

  await queue.retryFailed('all')
  assert.equal(await new Promise((resolve) => queue.work((_, { attempt }) => resolve(attempt))), 1)
})

scenario('jobs near the size limit are retried, whether or not their copies fit', async (cluster) => {
  const queue = cluster.kafka.queue('mail', { value: buffer() })
  for (let size = 49_925; size > 49_600; size -= 25) await queue.add(randomBytes(size))
  const attempts: number[] = []
  void queue.work((_, { attempt }) => (attempt < 3 ? fail() : attempts.push(attempt)))
  await cluster.sleep(10_000)
  assert.deepEqual(attempts, Array(13).fill(3))
})

for (const mayWrite of [true, false]) {
  scenario(
    `a broken worker ${mayWrite ? 'with' : 'without'} Write fails no job alongside a busy healthy one`,
    async (cluster, open) => {
      const queue = cluster.kafka.queue('mail')
      await queue.addMany(numbered(30))
      if (!mayWrite) cluster.inject('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED', times: 1000 })
      const options = { attempts: 3, backoff: { initialMs: 100 } }
      const attempts: number[] = []
      void open('healthy').work((_, { attempt }) => attempts.push(attempt) && cluster.sleep(1000), options)
      await cluster.until(() => attempts.length > 0)
      void open('broken').work(fail, options)

      await cluster.until(() => attempts.length === 30)
      assert.equal(attempts.at(-1), 3)
      assertFields(await queue.counts(), { failed: 0 })
    }
  )
}

scenario('a last attempt waits for a healthy worker that runs a long job', async (cluster, open) => {
  const queue = cluster.kafka.queue('mail')
  await queue.addMany(numbered(3))
  let runs = 0
  void open('healthy').work(() => cluster.sleep(++runs === 1 ? 45_000 : 0))
  await cluster.until(() => runs > 0)
  void open('broken').work(fail)

  await cluster.sleep(50_000)
  assert.deepEqual([runs, (await queue.counts()).failed], [3, 0])
})

for (const brokerCount of [1, 3]) {
  scenario(
    `a rolling restart of ${brokerCount} brokers repeats and aborts no job`,
    async (cluster, open) => {
      const queue = open('app')
      await queue.addMany(numbered(200).map(({ value }) => ({ value, key: String(value) })))
      const signals: AbortSignal[] = []
      for (const name of ['a', 'b']) {
        void open(name).work(({ value }, { signal }) => signals.push(signal) && cluster.sleep(200 * Number(value)), {
          concurrency: 200
        })
      }
      await cluster.until(() => signals.length === 200)
      for (let id = 1; id <= brokerCount; id++) {
        await cluster.stopBroker(id)
        await cluster.restartBroker(id)
        await cluster.sleep(8000)
      }
      await cluster.sleep(40_000)
      assert.deepEqual([signals.length, signals.filter(({ aborted }) => aborted).length], [200, 0])
      assertFields(await queue.counts(), { waiting: 0, active: 0 })
    },
    brokerCount
  )
}

scenario('the signal of a disconnected worker aborts before another worker gets its job', async (cluster, open) => {
  await open('app').add('a')
  const signals: AbortSignal[] = []
  void open('first').work((_, { signal }) => signals.push(signal) && untilAborted(signal))
  await cluster.until(() => signals.length === 1)
  using _ = cluster.cutOff('first')
  await new Promise((resolve) => open('second').work(resolve))
  assert.equal(signals[0].reason?.reason, 'JOB_LOCK_LOST')
  await cluster.sleep(5000)
  assert.equal(signals.length, 1)
})

scenario('a shutdown aborts signals only after its grace period, and uses no attempt', async (cluster, open) => {
  const queue = open('worker')
  await queue.addMany([{ value: 15_000 }, { value: 100_000 }])
  const working = queue.work(
    ({ value }, { signal }) => Promise.race([cluster.sleep(Number(value)), untilAborted(signal)]),
    { concurrency: 2, attempts: 1 }
  )
  await cluster.sleep(2000)
  await Promise.all([queue.close({ timeoutMs: 25_000 }), working])
  assertFields(await open('app').listWaiting(), [{ value: 100_000 }])
})

scenario('an idle worker interrupts its long poll to stop', async (cluster, open) => {
  const queue = open('worker')
  void queue.work(() => {})
  await cluster.sleep(26_000)
  const startMs = cluster.sim.nowMs
  await queue.close()
  assert.ok(cluster.sim.nowMs - startMs < 300)
})

scenario('a handler that overwrites its key, header or value does not change the dead letter', async (cluster) => {
  const keyed = cluster.kafka.queue('keyed')
  const traced = cluster.kafka.queue('traced')
  const binary = cluster.kafka.queue('binary', { value: buffer() })
  await keyed.add(1, { key: 'a' })
  await traced.add(1, { headers: { trace: 'b' } })
  await binary.add(Buffer.from('c'))

  void keyed.work(({ rawKey }) => rawKey?.fill('x') && fail(), { attempts: 2 })
  void traced.work(({ headers }) => headers[0].value?.fill('x') && fail(), { attempts: 2 })
  void binary.work(({ value }) => value.fill('x') && fail(), { attempts: 2 })
  await cluster.sleep(15_000)

  assert.equal((await keyed.listFailed())[0].key, 'a')
  assert.equal(String((await traced.listFailed())[0].headers[0].value), 'b')
  assert.equal(String((await binary.listFailed())[0].value), 'c')
})

scenario('graceMs sets when a shutdown aborts signals, within its timeout', async (cluster, open) => {
  await open('app').add('a')
  const seconds: number[] = []
  for (const graceMs of [0, 3000, Infinity]) {
    const queue = open('worker')
    await new Promise((resolve) =>
      queue.work((_, { signal }) => Promise.all([resolve(0), untilAborted(signal)]), { graceMs })
    )
    const startMs = cluster.sim.nowMs
    await queue.close({ timeoutMs: 25_000 })
    seconds.push(Math.floor((cluster.sim.nowMs - startMs) / 1000))
  }
  assert.deepEqual(seconds, [0, 3, 21])
})

scenario('counts tells retries from other delayed jobs on request', async (cluster, open) => {
  const queue = open('app')
  await queue.addMany([...numbered(2), { value: 2, delayMs: 60_000 }])
  void queue.work(fail, { backoff: { initialMs: 60_000 } })
  await cluster.sleep(5000)
  const counts = { waiting: 0, active: 0, delayed: 3, failed: 0, isExact: true }
  assert.deepEqual(await queue.counts(), counts)
  assert.deepEqual(await queue.counts({ retrying: true }), { ...counts, retrying: 2 })
})

/** Runs a worker with its own client for each queue, in one process that restarts after each crash. */
function supervise(
  cluster: SimulatedCluster,
  handlers: Record<string, (world: World, crash: () => Promise<void>) => unknown>,
  run = 0
): void {
  const node = cluster.sim.node(`worker-${run}`)
  const { world } = node
  const crash = () =>
    new Promise<void>(() =>
      world.timers.schedule(0, () => {
        void cluster.sleep(500).then(() => supervise(cluster, handlers, run + 1))
        node.kill()
      })
    )
  for (const [name, handler] of Object.entries(handlers)) {
    const kafka = new Kafka({ brokers: 'broker-1:9092', world: { ...world } })
    void kafka.queue(name).work(() => handler(world, crash), { concurrency: 5 })
  }
}

for (const [name, durationMs] of [
  ['reports', 15_000],
  ['exports', 70_000]
] as const) {
  scenario(`a poison job fails no job of ${durationMs} ms in another queue of its process`, async (cluster) => {
    const [mail, other] = [cluster.kafka.queue('mail'), cluster.kafka.queue(name)]
    await Promise.all([mail.add('poison'), other.addMany(numbered(3))])
    supervise(cluster, {
      [name]: (world) => sleep(world, durationMs),
      mail: (world, crash) => sleep(world, 4000).then(crash)
    })
    for (const queue of [mail, other])
      await cluster.until(
        () => cluster.sleep(10_000).then(async () => (await queue.listWaiting()).length === 0),
        600_000
      )
    assert.deepEqual([(await mail.counts()).failed, (await other.counts()).failed], [1, 0])
  })
}

scenario('a suspected job may wait for one of another queue, and delays no healthy queue', async (cluster) => {
  for (const name of ['a', 'b']) await cluster.kafka.queue(name).add(name)
  const child = Promise.withResolvers<void>()
  const finished: string[] = []
  let runs = 0
  supervise(cluster, {
    a: (world, crash) => (++runs <= 4 ? sleep(world, 3000).then(crash) : child.promise.then(() => finished.push('a'))),
    b: (world) => sleep(world, 5000).then(() => finished.push('b') && child.resolve()),
    healthy: () => finished.push('healthy')
  })
  await cluster.until(() => runs === 5)
  await cluster.kafka.queue('healthy').add(1)
  await cluster.sleep(1000)
  assert.deepEqual(finished, ['healthy'])
  await cluster.sleep(70_000)
  assert.deepEqual(finished, ['healthy', 'b', 'a'])
})
