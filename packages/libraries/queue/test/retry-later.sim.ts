// `RetryLater` through the public API, on one simulated broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { type Kafka, type Queue, RetryLater, type SimulatedKafka, simulateKafka } from 'odradek'

interface Scene extends Pick<SimulatedKafka, 'sleep'> {
  readonly queue: Queue<string>
  readonly warnings: string[]
  readonly connect: () => Kafka
}

const config = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}

const SHARE_SETTINGS = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

function scenario(name: string, body: (scene: Scene) => Promise<void>): void {
  test(name, () =>
    simulateKafka({ brokers: 1, config }, async (cluster) => {
      const warnings: string[] = []
      const connect = () => cluster.kafka({ logger: { warn: (text: string) => warnings.push(text) } })
      await body({ queue: connect().queue<string>('sms'), warnings, connect, sleep: cluster.sleep })
    })
  )
}

test('RetryLater refuses a bad value', () => {
  const refused = [Number.NaN, 0, -1, Infinity, 1.8e12, '5', undefined].map((afterMs) => ({ afterMs }))
  for (const options of [...refused, undefined, 5000, { afterMs: 1, pauseQueue: 'yes' }, { afterMs: 1, pause: true }]) {
    assert.throws(() => Reflect.construct(RetryLater, [options]), { code: 'INVALID_CONFIG' }, JSON.stringify(options))
  }
})

scenario('RetryLater uses no attempt, is no failure, and survives a deployment', async (scene) => {
  const { queue, warnings, connect, sleep } = scene
  const runs: { id: string; attempt: number }[] = []
  const failures: unknown[] = []
  const start = () => {
    const kafka = connect()
    void kafka.queue('sms').work(
      ({ id }, { attempt }) => {
        if (runs.push({ id, attempt }) < 3) throw new RetryLater({ afterMs: 20_000 })
      },
      { attempts: 1, onFailure: (error) => failures.push(error) }
    )
    return kafka
  }

  await queue.add('hello')
  const first = start()
  while (runs.length === 0) await sleep(500)
  await first.close()
  start()
  await sleep(15_000)
  assert.deepEqual([runs.length, (await queue.counts({ retrying: true })).retrying], [1, 1])

  await sleep(30_000)
  assert.deepEqual(runs, Array(3).fill({ id: runs[0].id, attempt: 1 }))
  assert.deepEqual([warnings, failures, (await queue.counts()).failed], [[], [], 0])
})

scenario('a postponed job runs before a newer job of its id', async ({ queue, warnings, sleep }) => {
  const runs: string[] = []
  await queue.add('old', { id: 'a' })
  void queue.work(
    async ({ value }) => {
      if (runs.push(value) > 1) return
      await queue.add('new', { id: 'a' })
      throw new RetryLater({ afterMs: 3000 })
    },
    { attempts: 1 }
  )
  await sleep(10_000)
  assert.deepEqual([runs, warnings], [['old', 'old', 'new'], []])
})

for (const [ifPending, error, expected] of [
  ['replace', new RetryLater({ afterMs: 9000 }), ['old', 'new']],
  ['update', new RetryLater({ afterMs: 9000 }), ['old', 'old', 'new']],
  ['keep', new RetryLater({ afterMs: 9000 }), ['old', 'old', 'new']],
  ['replace', new Error('failed'), ['old', 'old', 'new']]
] as const) {
  scenario(`only replace removes a postponed job: ${ifPending} after ${error.name}`, async ({ queue, sleep }) => {
    const runs: string[] = []
    await queue.add('old', { id: 'a' })
    void queue.work(
      ({ value }) => {
        if (runs.push(value) === 1) throw error
      },
      { backoff: { initialMs: 9000, maxMs: 9000 } }
    )
    while (runs.length === 0) await sleep(500)
    await sleep(1000)
    await queue.add('new', { id: 'a', ifPending })
    await sleep(15_000)
    assert.deepEqual(runs, expected)
  })
}

scenario('a postponed job stays ahead of a replacement that arrived during its run', async ({ queue, sleep }) => {
  const written: string[] = []
  let refusals = 2
  await queue.add('old', { id: 'a' })
  void queue.work(async ({ value }) => {
    if (refusals === 2) await queue.add('new', { id: 'a', ifPending: 'replace' })
    if (value === 'old' && refusals-- > 0) throw new RetryLater({ afterMs: 2000 })
    written.push(value)
  })
  await sleep(10_000)
  assert.deepEqual(written, ['old', 'new'])
})

for (const source of ['schedule', 'keep', 'update'] as const) {
  scenario(`the jobs of an id do not pile up while each is postponed: ${source}`, async ({ queue, sleep }) => {
    let isDown = true
    let successes = 0
    void queue.work(() => {
      if (isDown) throw new RetryLater({ afterMs: 3000 })
      successes++
    })
    if (source === 'schedule') await queue.schedule('a', 'sync', { everyMs: 1000 })
    for (let second = 0; second < 10; second++) {
      if (source !== 'schedule') await queue.add('sync', { id: 'a', ifPending: source })
      await sleep(1000)
    }
    const { waiting, active, delayed } = await queue.counts()
    assert.equal(waiting + active + delayed, 2, 'one is postponed, and one is pending')
    if (source === 'schedule') return

    isDown = false
    await sleep(5000)
    assert.equal(successes, 2)
  })
}

for (const ifPending of ['keep', 'replace'] as const) {
  scenario(`a chain loses no job that is postponed beyond its successor: ${ifPending}`, async ({ queue, sleep }) => {
    const charged: string[] = []
    let refusals = 3
    await queue.add('1', { id: 'a' })
    void queue.work(async ({ value }) => {
      if (value < '4') await queue.add(String(Number(value) + 1), { id: 'a', ifPending, delayMs: 700 })
      if (value === '1' && refusals-- > 0) throw new RetryLater({ afterMs: 1000 })
      charged.push(value)
    })
    await sleep(15_000)
    assert.deepEqual(charged, [...'1234'])
  })
}

scenario('with pauseQueue, no job starts during the delay, not even a prefetched one', async ({ queue, sleep }) => {
  const done = new Set<string>()
  let starts = 0
  await queue.addMany(Array.from({ length: 200 }, (_, at) => ({ value: String(at) })))
  void queue.work(
    ({ value }) => {
      if (++starts === 50) throw new RetryLater({ afterMs: 20_000, pauseQueue: true })
      done.add(value)
    },
    { attempts: 1 }
  )
  while (starts < 50) await sleep(500)
  await sleep(18_000)
  assert.deepEqual([starts, (await queue.counts()).active], [50, 0])

  await sleep(5000)
  assert.deepEqual([starts, done.size], [201, 200])
})

test('a job that arrives while its worker pauses the queue does not exceed the rate later', async () => {
  for (const leadMs of [0, 1, 2]) {
    await simulateKafka({ brokers: 1, config, seeds: [1 + leadMs] }, async ({ kafka, sleep, now }) => {
      const queue = kafka().queue<number>('sms', { limits: { rate: { jobs: 3, perMs: 1000 } } })
      const starts: number[] = []
      const handle = async () => {
        if (starts.push(now()) > 1) return
        await sleep(30)
        void queue.add(1)
        await sleep(leadMs)
        throw new RetryLater({ afterMs: 50, pauseQueue: true })
      }
      void queue.work(handle, { concurrency: 5 })
      await sleep(3000)
      await queue.add(0)
      await sleep(400)
      await queue.addMany([2, 3, 4].map((value) => ({ value })))
      await sleep(4000)

      assert.equal(starts.length, 6)
      for (const at of [3, 4, 5]) assert.ok(starts[at] - starts[at - 3] > 950, `${starts.map((ms) => ms - starts[0])}`)
    })
  }
})

test('pauseQueue stops other workers before the place of the job is freed', () =>
  withCluster({ settings: SHARE_SETTINGS }, async (cluster) => {
    const { sim } = cluster
    const sleep = (ms: number) => cluster.sleep(ms)
    const queue = cluster.kafka.queue<string>('sms')
    const runs: string[] = []
    await queue.addMany(['a', 'b', 'c'].map((value) => ({ value })))
    await queue.setLimits({ concurrency: 1 })

    // The pause takes effect later than the retry could be stored.
    cluster.metadataDelayMs = 1000
    for (const name of ['first', 'second']) {
      const worker = cluster.connect(sim.node(name).world).queue<string>('sms')
      void worker.work(({ value }) => {
        if (runs.push(value) === 1) throw new RetryLater({ afterMs: 20_000, pauseQueue: true })
      })
    }
    while (runs.length === 0) await sleep(500)
    await sleep(18_000)
    assert.deepEqual(runs, ['a'])

    await sleep(5000)
    assert.deepEqual(runs.sort(), ['a', 'a', 'b', 'c'])
  }))

scenario('attempts and backoff can depend on the job, and a faulty function means the default', async (scene) => {
  const { queue, warnings, sleep } = scene
  const times: Record<string, number[]> = { once: [], slow: [], unset: [], invalid: [], throws: [] }
  const limits: Record<string, number> = { once: 1, slow: 7, invalid: 0 }
  let seconds = 0
  await queue.addMany(Object.keys(times).map((value) => ({ value })))
  void queue.work(({ value }) => assert.fail(String(times[value].push(seconds))), {
    attempts: ({ value }) => (value === 'throws' ? assert.fail('a bug') : limits[value]),
    backoff: ({ value }) => (value === 'slow' ? { initialMs: 6000, maxMs: 6000 } : undefined)
  })
  for (; seconds < 50; seconds++) await sleep(1000)

  const failed = Object.fromEntries((await queue.listFailed()).map(({ value, attempts }) => [value, attempts]))
  assert.deepEqual(failed, { once: 1, slow: 7, unset: 5, invalid: 5, throws: 5 })
  assert.ok(times.slow[1] - times.slow[0] >= 6 && times.unset[1] - times.unset[0] <= 2, JSON.stringify(times))
  assert.ok(warnings.some((text) => /the default for attempts.*a bug/.test(text)))
})
