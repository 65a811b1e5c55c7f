// Jobs with ids behind a pause or a limit, beside jobs without ids.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Kafka, type Queue, type SimulatedKafka, simulateKafka } from 'odradek'

interface Scene {
  readonly cluster: SimulatedKafka
  readonly kafka: Kafka
  readonly queue: Queue<string>
  readonly runs: string[]
  work(concurrency: number): void
}

const MINUTE_MS = 60_000
const config = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1
}
const ordinary = (length: number) => Array.from({ length }, () => ({ value: 'news' }))
const named = (length: number) => Array.from({ length }, (_, at) => ({ value: 'reminder', id: `${at}` }))
const count = (runs: readonly string[], value: string) => runs.filter((run) => run === value).length

function scenario(title: string, body: (scene: Scene) => Promise<void>, { brokers = 1, partitions = 1 } = {}): void {
  test(title, () =>
    simulateKafka({ brokers, config }, async (cluster) => {
      await using kafka = cluster.kafka({ logger: {} })
      const queue = kafka.queue<string>('sms', { partitions })
      const runs: string[] = []
      const run = async ({ value }: { value: string }) => {
        runs.push(value)
        await cluster.sleep(1000)
      }
      await queue.setUp()
      await body({ cluster, kafka, queue, runs, work: (concurrency) => void queue.work(run, { concurrency }) })
    })
  )
}

scenario('a pause leaves every job that no worker has got cancellable', async ({ cluster, queue, runs, work }) => {
  await queue.addMany([...ordinary(30), ...named(30)])
  work(5)
  while (count(runs, 'reminder') === 0 || runs.at(-1) !== 'news') await cluster.sleep(50)
  await cluster.sleep(300)
  await queue.pause()
  await cluster.sleep(5000)

  const started = count(runs, 'reminder')
  for (const { id } of named(30)) await queue.cancel(id)
  await queue.resume()
  await cluster.sleep(15_000)
  assert.deepEqual([count(runs, 'reminder'), count(runs, 'news')], [started, 30])
})

scenario('behind a rate, a job can be replaced, and the kinds alternate', async ({ cluster, queue, runs, work }) => {
  await queue.setLimits({ rate: { jobs: 1, perMs: 10_000 } })
  await queue.addMany([...ordinary(3), ...named(3)])
  work(5)
  while (runs.length === 0) await cluster.sleep(100)
  await cluster.sleep(5000)

  for (const { id } of named(3)) await queue.add('new', { id, ifPending: 'update' })
  await cluster.sleep(MINUTE_MS + 10_000)
  assert.deepEqual(runs, ['news', 'new', 'news', 'new', 'news', 'new'])
})

scenario(
  'a job that is released for the last place gets that place',
  async ({ cluster, queue, runs, work }) => {
    // A fetch under a rate first stores its usage, which takes as long as the release.
    await queue.setLimits({ concurrency: 1 })
    work(1)
    work(1)
    await cluster.sleep(8000)

    // The ordinary job arrives at each moment of the release.
    for (let delayMs = 0; delayMs < 4; delayMs++) {
      await Promise.all([queue.addMany(named(1)), cluster.sleep(delayMs).then(() => queue.addMany(ordinary(1)))])
      await cluster.sleep(500)
      assert.equal((await queue.get('0')).isRunning, runs.at(-1) === 'reminder')
      await cluster.sleep(5000)
    }
    assert.equal(runs.length, 8)
  },
  { brokers: 3 }
)

scenario('the offsets of held jobs in a batch do not use the rate', async ({ cluster, queue, runs, work }) => {
  await queue.setLimits({ rate: { jobs: 200, perMs: 60 * MINUTE_MS } })
  await queue.addMany(named(100).flatMap((job) => [job, { value: 'news'.repeat(10) }]))
  work(20)
  await cluster.sleep(20_000)
  assert.equal(runs.length, 200)
})

scenario('an urgent job overtakes a backlog, and shares its rate', async ({ cluster, queue, runs, work }) => {
  await queue.setLimits({ rate: { jobs: 3, perMs: 10_000 } })
  await queue.addMany(ordinary(100))
  work(1)
  while (runs.length < 3) await cluster.sleep(100)
  await cluster.sleep(2000)

  await queue.add('code', { id: crypto.randomUUID() })
  await cluster.sleep(9000)
  assert.deepEqual(runs.slice(3), ['news', 'code', 'news'])
})

scenario('health() lists what holds a worker back', async ({ cluster, kafka, queue, work }) => {
  const expectHolds = async (...kinds: string[]) => {
    await cluster.sleep(12_000)
    const { waiting = [], isStalled } = kafka.health()
    assert.deepEqual([waiting.map(({ kind }) => kind), isStalled], [kinds, false])
  }
  await queue.setLimits({ rate: { jobs: 1, perMs: 60 * MINUTE_MS } })
  await queue.addMany(ordinary(2))
  work(2)
  await expectHolds('queue rate')
  await queue.pause()
  await expectHolds('queue pause')
  await queue.setLimits({ rate: null, concurrency: 1 })
  await queue.resume()
  await expectHolds()

  await queue.addMany(ordinary(2))
  await cluster.sleep(800)
  assert.equal(kafka.health().waiting?.[0].kind, 'queue concurrency')
})

scenario(
  'jobs with ids overtake the backlogs of several partitions',
  async ({ cluster, queue, runs, work }) => {
    await queue.addMany([...ordinary(90).map((job, at) => ({ ...job, key: `${at}` })), ...named(10)])
    work(5)
    while (runs.length < 60) await cluster.sleep(500)
    assert.equal(count(runs, 'reminder'), 10)
  },
  { partitions: 3 }
)

scenario('an open transaction does not hold the backlog back', async ({ cluster, kafka, queue, runs, work }) => {
  await queue.setLimits({ concurrency: 2 })
  await queue.addMany([...ordinary(10), ...named(10)])
  await kafka.producer({ transactionalId: 'outbox' }).transaction(async (transaction) => {
    await queue.add('news', { transaction })
    work(2)
    await cluster.sleep(20_000)
    assert.equal(count(runs, 'news'), 10)
  })
  await cluster.sleep(15_000)
  assert.equal(runs.length, 21)
})

scenario('neither kind starves if each leader hands out one job', async ({ cluster, queue, runs, work }) => {
  await queue.setLimits({ rate: { jobs: 1, perMs: 15_000 } })
  await queue.addMany([...ordinary(30), ...named(30)])
  work(1)
  const [broker] = cluster.brokers
  for (let leaders = 0; leaders < 25 && new Set(runs.slice(1)).size < 2; leaders++) {
    const before = runs.length
    while (runs.length === before) await cluster.sleep(100)
    await cluster.sleep(2000)
    broker.kill()
    await cluster.sleep(100)
    broker.start()
  }
  assert.equal(new Set(runs.slice(1)).size, 2)
})
