// One scenario for each rule of docs/internals/queue.md. faults.sim.ts combines them with faults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Kafka, type Queue, type SimulatedKafka, simulateKafka } from 'odradek'
import { countInWindow, Service } from './service.ts'

interface Scene {
  readonly cluster: SimulatedKafka
  readonly kafka: Kafka
  readonly queue: Queue<number>
  readonly service: Service
  add(count: number): Promise<void>
  /** Starts a worker on its own machine. */
  work(options: { readonly jobMs: number; readonly concurrency?: number }): Queue<number>
}

const HOUR_MS = 3_600_000
const NO_LIMITS = { pause: null, concurrency: null, concurrencyPerGroup: null, rate: null, heldBy: null }
const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }

function scenario(title: string, body: (scene: Scene) => Promise<void>, { brokers = 1, partitions = 1 } = {}): void {
  test(title, () =>
    simulateKafka({ brokers, config }, async (cluster) => {
      await using kafka = cluster.kafka({ logger: {} })
      const queue = kafka.queue<number>('sms', { partitions })
      const service = new Service(cluster)
      const add = (count: number) => queue.addMany(Array.from({ length: count }, (_, value) => ({ value })))
      const work: Scene['work'] = ({ jobMs, concurrency = 5 }) => {
        const own = cluster.kafka({ logger: {} }).queue<number>('sms')
        void own.work(({ value }) => service.call({ value, jobMs, worker: own }), { concurrency })
        return own
      }
      await queue.setUp()
      await body({ cluster, kafka, queue, service, add, work })
    })
  )
}

async function restart({ brokers: [broker], sleep }: SimulatedKafka): Promise<void> {
  await sleep(100)
  broker.kill()
  await sleep(100)
  broker.start()
}

scenario(
  'no job starts from pause() to resume(), on any leader',
  async ({ cluster, queue, service, add, work }) => {
    for (let batch = 0; batch < 12; batch++) await queue.addMany(Array(10).fill({ value: 0, key: `key-${batch}` }))
    work({ jobMs: 200 })
    while (service.calls.length < 10) await cluster.sleep(50)

    const pausedMs = cluster.now()
    await queue.pause()
    await cluster.sleep(20)
    const started = service.calls.length
    await add(5)
    await queue.setUp()
    await cluster.sleep(15_000)
    assert.equal(service.calls.length, started)
    assert.deepEqual(await queue.counts(), { waiting: 125 - started, active: 0, delayed: 0, failed: 0, isExact: true })

    const { pause, heldBy } = await queue.limits()
    assert.deepEqual([pause?.by, pause?.until, heldBy], ['operator', null, 'pause'])
    assert.ok(Math.abs((pause?.since ?? 0) - pausedMs) < 1000)
    await queue.pause()
    assert.deepEqual((await queue.limits()).pause, pause)

    await queue.resume()
    await cluster.sleep(100)
    assert.ok(service.calls.length > started, 'a waiting fetch wakes at once')
    assert.deepEqual(await queue.limits(), NO_LIMITS)
  },
  { brokers: 3, partitions: 3 }
)

scenario('a timed pause ends by itself, and held jobs stay replaceable until then', async (scene) => {
  const { cluster, queue, service, work } = scene
  work({ jobMs: 10 })
  await cluster.sleep(5000)
  await queue.pause({ forMs: 20_000 })
  const until = (await queue.limits()).pause?.until ?? assert.fail()

  await queue.add(1, { id: 'replaced' })
  await queue.add(2, { id: 'cancelled' })
  await queue.schedule('tick', 3, { everyMs: 3000 })
  await cluster.sleep(10_000)
  await queue.add(4, { id: 'replaced', ifPending: 'replace' })
  await queue.cancel('cancelled')

  await cluster.sleep(until + 200 - cluster.now())
  assert.deepEqual(service.calls.map(({ value }) => value).sort(), [3, 4])
  assert.ok(service.calls[0].startMs >= until - 1)
  assert.deepEqual(await queue.limits(), NO_LIMITS)
})

scenario('the concurrency is used, never exceeded, and shared among the workers', async (scene) => {
  const { cluster, queue, service, add, work } = scene
  await queue.setLimits({ concurrency: 3 })
  for (let worker = 0; worker < 6; worker++) work({ jobMs: 200 })
  await cluster.sleep(6000)
  await add(90)
  await cluster.sleep(3100)
  assert.deepEqual(await queue.limits(), { ...NO_LIMITS, concurrency: 3, heldBy: 'concurrency' })
  await cluster.sleep(5000)

  assert.deepEqual([service.calls.length, service.runningMax], [90, 3])
  assert.ok(service.measureHandoverMs(3) < 10, `a place stays unused for ${service.measureHandoverMs(3)} ms`)
  assert.equal(new Set(service.calls.map(({ worker }) => worker)).size, 6)
})

scenario('a worker with free handlers frees a place as soon as a job ends', async (scene) => {
  await scene.queue.setLimits({ concurrency: 1 })
  await scene.add(20)
  scene.work({ jobMs: 430 })
  await scene.cluster.sleep(20_000)
  assert.equal(scene.service.calls.length, 20)
  assert.ok(scene.service.measureHandoverMs(1) < 10)
})

scenario('a worker does not prefetch the jobs of a limited queue', async ({ cluster, queue, add, work }) => {
  await queue.setLimits({ concurrency: 50 })
  await add(400)
  work({ jobMs: 2, concurrency: 1 })
  for (let counts = await queue.counts(); counts.waiting > 0; counts = await queue.counts()) {
    assert.ok(counts.active <= 1, `${counts.active} jobs are acquired`)
    await cluster.sleep(50)
  }
})

scenario('a burst starts at once, and new workers do not reset the window', async (scene) => {
  const { cluster, queue, service, add, work } = scene
  await restart(cluster)
  await queue.setUp()
  await queue.setLimits({ rate: { jobs: 10, perMs: 30_000 } })
  await add(10)
  const first = work({ jobMs: 10 })
  await cluster.sleep(7000)
  await add(15)
  await cluster.sleep(1000)
  assert.equal(service.calls.length, 10)
  assert.equal((await queue.limits()).heldBy, 'rate')

  await first.close()
  work({ jobMs: 10 })
  await cluster.sleep(72_000)
  assert.equal(service.calls.length, 25)
  assert.equal(countInWindow(service.calls, 30_000 - 20), 10)
  assert.ok(service.spanMs < 72_200, `the jobs took ${service.spanMs} ms`)
})

scenario('a new leader allows exactly the unused part of the window', async (scene) => {
  const { cluster, kafka, service } = scene
  const queue = kafka.queue<number>('mail', { limits: { rate: { jobs: 10, perMs: HOUR_MS } } })
  const add = (count: number) => queue.addMany(Array(count).fill({ value: 0 }))
  await add(4)
  await cluster.sleep(2000)
  await restart(cluster)
  await queue.counts()
  await restart(cluster)
  void queue.work(({ value }) => service.call({ value, jobMs: 10 }))
  await cluster.sleep(20_000)
  assert.equal(service.calls.length, 4)

  await restart(cluster)
  for (const count of [6, 4]) {
    await add(count)
    await cluster.sleep(20_000)
    assert.equal(service.calls.length, 10)
  }
  assert.deepEqual(
    (await kafka.admin().listGroups()).map(({ groupId }) => groupId),
    ['mail.jobs']
  )
})

scenario('a job that a worker declines does not use the rate', async ({ cluster, queue, service, add }) => {
  await queue.setLimits({ rate: { jobs: 20, perMs: HOUR_MS } })
  const fail = async () => {
    await service.call({ value: 0, jobMs: 1 })
    if (service.calls.length <= 10) throw new Error('no gateway')
  }
  for (let worker = 0; worker < 3; worker++) void cluster.kafka({ logger: {} }).queue('sms').work(fail)
  await cluster.sleep(6000)
  await add(2)
  await cluster.sleep(40_000)
  await restart(cluster)
  for (const count of [20 - service.calls.length, 5]) {
    await add(count)
    await cluster.sleep(20_000)
    assert.equal(service.calls.length, 20)
  }
})

scenario('a skip moves the window', async ({ cluster, queue, service, add, work }) => {
  await queue.setLimits({ rate: { jobs: 1, perMs: HOUR_MS } })
  await add(20)
  work({ jobMs: 0, concurrency: 1 })
  await cluster.sleep(5000)
  for (let hour = 1; hour <= 2; hour++) {
    // The second time, the broker does not learn in time that the worker has given up on its fetch.
    if (hour === 2) cluster.brokers[0].cutOff()
    await cluster.skip(HOUR_MS)
    cluster.brokers[0].rejoin()
    await cluster.sleep(41_000)
    assert.equal(service.calls.length, hour + 1)
  }
})

scenario('jobs with ids are released only for free places, and alternate with a backlog', async (scene) => {
  const { cluster, queue, service, add, work } = scene
  await queue.setLimits({ concurrency: 1 })
  for (let worker = 0; worker < 4; worker++) work({ jobMs: 1000 })
  await cluster.sleep(6000)
  await queue.addMany([100, 101, 102, 103].map((value) => ({ value, id: `id-${value}` })))
  await cluster.sleep(500)
  for (const value of [101, 102, 103]) await queue.cancel(`id-${value}`)
  await cluster.sleep(5000)
  assert.equal(service.calls.length, 1)

  await add(20)
  await queue.add(200, { id: 'urgent' })
  await cluster.sleep(4500)
  assert.ok(service.calls.some(({ value }) => value === 200))
})

scenario('a retry in memory takes no place, and waits for the rate like any job', async (scene) => {
  const { cluster, kafka, queue, service, add } = scene
  await queue.setLimits({ concurrency: 1, rate: { jobs: 3, perMs: 10_000 } })
  await add(3)
  const fail = async () => {
    await service.call({ value: 0, jobMs: 10 })
    throw new Error('no gateway')
  }
  const options = { concurrency: 3, retry: { retries: 2, delayMs: () => 1000 }, deadLetter: 'sms.jobs.failed' }
  void kafka.shareConsumer({ groupId: 'sms.jobs' }).run('sms.jobs', fail, options)
  await cluster.sleep(45_000)

  assert.ok(service.calls[2].startMs - service.calls[0].startMs < 500)
  assert.deepEqual([service.calls.length, countInWindow(service.calls, 9950)], [9, 3])
  assert.equal((await queue.counts()).failed, 3)
})

scenario('a consumer that polls rarely and never waits gets the jobs that the rate allows', async (scene) => {
  const { cluster, kafka, queue, add } = scene
  await queue.setLimits({ rate: { jobs: 100, perMs: HOUR_MS } })
  await add(3)
  const consumer = kafka.shareConsumer({ groupId: 'sms.jobs', 'fetch.max.wait.ms': 0 })
  consumer.subscribe(['sms.jobs'])
  let count = 0
  for (let poll = 0; poll < 8; poll++) {
    count += [...(await consumer.poll({ timeoutMs: 0 }))].length
    await cluster.sleep(6000)
  }
  assert.equal(count, 3)
})

scenario('retries in memory that the rate allows do not wait for a backoff of their client', async (scene) => {
  const { cluster, queue, service, add } = scene
  await queue.setLimits({ rate: { jobs: 100, perMs: HOUR_MS } })
  await add(10)
  const fail = async () => {
    await service.call({ value: 0, jobMs: 10 })
    throw new Error('no gateway')
  }
  const kafka = cluster.kafka({ logger: {}, 'retry.backoff.ms': 20_000, 'retry.backoff.max.ms': 20_000 })
  const options = { concurrency: 10, retry: { retries: 1, delayMs: () => 1000 }, deadLetter: 'sms.jobs.failed' }
  void kafka.shareConsumer({ groupId: 'sms.jobs' }).run('sms.jobs', fail, options)
  while (service.calls.length === 0) await cluster.sleep(100)
  await cluster.sleep(10_000)
  assert.equal(service.calls.length, 20)
})

for (const backoffMs of [0, 3000]) {
  scenario(`a retry in memory does not start during a pause, after a backoff of ${backoffMs} ms`, async (scene) => {
    const { cluster, kafka, queue, service, add } = scene
    await add(1)
    const fail = async () => {
      await service.call({ value: 0, jobMs: 10 })
      if (service.calls.length > 1) return
      await queue.pause()
      throw new Error('no gateway')
    }
    const options = { retry: { retries: 2, delayMs: () => backoffMs }, deadLetter: 'sms.jobs.failed' }
    void kafka.shareConsumer({ groupId: 'sms.jobs' }).run('sms.jobs', fail, options)
    await cluster.sleep(15_000)
    assert.equal(service.calls.length, 1)

    await queue.resume()
    await cluster.sleep(1000)
    assert.equal(service.calls.length, 2)
  })
}

scenario('prefetched jobs start only briefly after pause()', async ({ cluster, queue, service, add }) => {
  await add(1000)
  let jobMs = 1
  void cluster
    .kafka()
    .queue<number>('sms')
    .work(({ value }) => service.call({ value, jobMs }))
  while (service.calls.length < 200) await cluster.sleep(5)
  jobMs = 100
  await queue.pause()
  const pausedMs = cluster.now()
  await cluster.sleep(5000)
  assert.equal(service.calls.filter(({ startMs }) => startMs > pausedMs + 1000).length, 0)
  assert.equal((await queue.counts()).active, 0)
})

scenario('a polling consumer gets no whole batch, and other groups are not limited', async (scene) => {
  const { kafka, queue, add } = scene
  await queue.setLimits({ concurrency: 3 })
  const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
  await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'audit', ops }])
  await add(40)

  for (const [groupId, count] of Object.entries({ 'sms.jobs': 3, audit: 40 })) {
    await using consumer = kafka.shareConsumer({ groupId })
    consumer.subscribe(['sms.jobs'])
    assert.equal((await consumer.poll({ timeoutMs: 20_000 })).count, count)
  }
})

scenario(
  'running jobs keep their places through a leader change',
  async ({ cluster, kafka, queue, service, add, work }) => {
    await queue.setLimits({ concurrency: 2 })
    await add(2)
    work({ jobMs: 25_000, concurrency: 2 })
    while (service.calls.length < 2) await cluster.sleep(100)
    work({ jobMs: 100 })
    await cluster.sleep(6000)

    const [{ partitions }] = (await kafka.admin().describeTopics(['sms.jobs'])).values()
    cluster.brokers.find(({ id }) => id === partitions[0].leader?.id)?.kill()
    await add(5)
    await queue.pause()
    await queue.resume()
    await cluster.sleep(25_000)
    assert.ok(service.calls.length >= 4)
    assert.equal(service.runningMax, 2)
  },
  { brokers: 3 }
)

scenario('a bad value gets a clear error and changes nothing', async ({ kafka, queue }) => {
  const rate = { jobs: 5, perMs: 1000 }
  await queue.setLimits({ concurrency: 2, rate })
  for (const concurrency of [0, -1, 1.5, Number.NaN, Infinity, 1e7]) {
    await assert.rejects(queue.setLimits({ concurrency, rate: null }), { message: /concurrency must be an integer/ })
  }
  await assert.rejects(queue.setLimits({ concurrency: 9, rate: { jobs: 1, perMs: 0 } }), /rate.perMs must be/)
  await assert.rejects(queue.setLimits(JSON.parse('{ "rate": 5 }')), /rate must be \{ jobs, perMs \}/)
  await assert.rejects(queue.setLimits(JSON.parse('{ "concurency": 5 }')), /concurency/)
  await assert.rejects(queue.pause({ forMs: 0 }), /forMs must be/)
  await assert.rejects(kafka.queue('mistyped').pause(), /There is no queue mistyped/)

  const invalid = { concurrency: '0', rate: '5', pause: 'yes', 'worker.pause': 'true' }
  for (const [suffix, value] of Object.entries(invalid)) {
    const name = `odradek.queue.${suffix}`
    const altering = kafka
      .admin()
      .incrementalAlterConfigs([{ type: 'TOPIC', name: 'sms.jobs', ops: [{ name, value }] }])
    await assert.rejects(altering, { code: 'INVALID_CONFIG', message: /it must be/ })
    const creating = kafka.admin().createTopics([{ name: 'new.jobs', configs: { [name]: value } }])
    await assert.rejects(creating, { code: 'INVALID_CONFIG' })
  }
  assert.deepEqual(await queue.limits(), { ...NO_LIMITS, concurrency: 2, rate })

  await queue.setLimits({ concurrency: null })
  assert.deepEqual(await queue.limits(), { ...NO_LIMITS, rate })
})

scenario('a limit and several partitions exclude each other', async ({ kafka, queue }) => {
  const reason = /a limit needs one partition/
  const grow = () => kafka.admin().createPartitions({ 'sms.jobs': { totalCount: 2 } })
  await queue.setLimits({ rate: { jobs: 1, perMs: 1 } })
  await assert.rejects(grow(), reason)
  await queue.setLimits({ rate: null })
  await grow()
  await assert.rejects(queue.setLimits({ concurrency: 1 }), reason)

  const configs = { 'odradek.queue.concurrency': '1' }
  await assert.rejects(kafka.admin().createTopics([{ name: 'wide.jobs', numPartitions: 2, configs }]), reason)
  await kafka.queue('new').setLimits({ concurrency: 1 })
  assert.equal((await kafka.queue('new').limits()).concurrency, 1)
})

scenario(
  'pause() waits for a leader that has not applied it',
  async ({ cluster, kafka }) => {
    // Broker 4 is not a controller, so the change is committed while it is frozen.
    await kafka.admin().createTopics([{ name: 'slow.jobs', replicasAssignments: { 0: [4] } }])
    const leader = cluster.brokers[3]
    leader.pause()
    const pausing = cluster.kafka().queue('slow').pause()
    assert.equal(await Promise.race([pausing, cluster.sleep(1000).then(() => 'waiting')]), 'waiting')
    leader.resume()
    await pausing
  },
  { brokers: 4 }
)
