// The failures of jobs with ids through the public API, on one simulated broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Kafka, PermanentError, type Queue, type SimulatedKafka, simulateKafka } from 'odradek'

interface Scene extends Pick<SimulatedKafka, 'sleep'> {
  readonly kafka: Kafka
  readonly queue: Queue<string>
  readonly warnings: string[]
  readonly connect: () => Kafka
}

const MONTH_MS = 30 * 86_400_000
const config = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}

function scenario(name: string, body: (scene: Scene) => Promise<void>): void {
  test(name, () =>
    simulateKafka({ brokers: 1, config }, async (cluster) => {
      const warnings: string[] = []
      const connect = () => cluster.kafka({ logger: { warn: (text: string) => warnings.push(text) } })
      await using kafka = connect()
      await body({ kafka, queue: kafka.queue<string>('sync'), warnings, connect, sleep: cluster.sleep })
    })
  )
}

/** The handler for `chained` adds next month's job. Every first attempt throws. Returns the jobs that succeeded. */
async function failOnce({ queue, sleep }: Scene): Promise<string[]> {
  const done: string[] = []
  await queue.addMany(['chained', 'alone'].map((id) => ({ id, value: id })))
  void queue.work(async ({ value }, { attempt }) => {
    if (value === 'chained') await queue.add('next', { id: value, delayMs: MONTH_MS })
    if (attempt === 1) throw new Error('no')
    done.push(value)
  })
  await sleep(8000)
  assert.equal((await queue.get('chained')).pending?.value, 'next')
  return done.sort()
}

/** Fails three occurrences of a schedule, and retries them. Returns their times, and those of the later runs. */
async function retryOccurrences({ queue, sleep }: Scene) {
  const failed: number[] = []
  const retried: number[] = []
  let isBroken = true
  await queue.schedule('daily', 'v', { everyMs: 5000 })
  void queue.work(({ timestamp, customId }) => {
    assert.equal(customId, 'daily')
    if (!isBroken) return retried.push(timestamp)
    failed.push(timestamp)
    throw new PermanentError('no')
  })
  await sleep(17_000)
  await queue.cancel('daily')

  isBroken = false
  assert.deepEqual([failed.length, await queue.retryFailed('all')], [3, 3])
  await sleep(2000)
  return { failed, retried }
}

scenario('a stored retry has the offset of the record that failed', async ({ kafka, queue }) => {
  await queue.add('job', { id: 'a' })
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'sync.jobs', partition: 0 }])
  void queue.work((_, { attempt }) => assert.equal(attempt, 2))

  const [failed] = await consumer.poll({ timeoutMs: 8000 })
  const [retry] = await consumer.poll({ timeoutMs: 8000 })
  const state = retry.headers.findLast(({ key }) => key === 'queue.retry')
  assert.equal(JSON.parse(String(state?.value)).failedOffset, failed.offset)
})

scenario('a job is retried although its id has a pending one', async (scene) => {
  assert.deepEqual(await failOnce(scene), ['alone', 'chained'])
})

scenario('a job that is added during the backoff runs after the retry', async ({ queue, sleep }) => {
  const runs: string[] = []
  await queue.add('old', { id: 'a' })
  void queue.work(({ value }) => assert.notEqual(runs.push(value), 1), {
    concurrency: 2,
    backoff: { initialMs: 5000 }
  })
  while (runs.length === 0) await sleep(500)
  await queue.add('new', { id: 'a', ifPending: 'replace' })
  await sleep(8000)
  assert.deepEqual(runs, ['old', 'old', 'new'])
})

scenario('a kept retry keeps its attempts and its backoff through deployments', async ({ queue, connect, sleep }) => {
  const runs: string[] = []
  await queue.add('old', { id: 'a' })
  for (let round = 0; round < 5; round++) {
    await using worker = connect()
    void worker
      .queue<string>('sync')
      .work(({ value }, { attempt }) => assert.ok(runs.push(`${value} ${attempt}`) > 3), {
        attempts: 3,
        backoff: { initialMs: 15_000, maxMs: 15_000 }
      })
    await sleep(9000)
    if (round > 0) continue

    await queue.add('new', { id: 'a' })
    await queue.trim()
  }
  assert.deepEqual(runs, ['old 1', 'old 2', 'old 3', 'new 1'])
  assert.equal((await queue.listFailed())[0].attempts, 3)
})

scenario('a job with a kept retry is delayed, and keeps its id', async ({ queue, sleep }) => {
  const ids: string[] = []
  await queue.add('old', { id: 'a' })
  void queue.work(({ id }) => assert.notEqual(ids.push(id), 1), { backoff: { initialMs: 9000 } })
  while (ids.length === 0) await sleep(500)
  await sleep(1000)

  const listed = (await queue.listDelayed()).map(({ id, customId }) => [id, customId])
  assert.deepEqual([listed, await queue.listWaiting()], [[[ids[0], 'a']], []])

  await sleep(10_000)
  assert.deepEqual([ids, await queue.get('a')], [[ids[0], ids[0]], { isRunning: false }])
})

scenario('a record with an id that no leader has released is retried', async ({ kafka, queue, sleep }) => {
  const attempts: number[] = []
  await queue.setUp()
  await kafka.producer().send('sync.jobs', { partition: 0, value: '"mirrored"', headers: { 'odradek.job.id': 'a' } })
  void queue.work((_, { attempt }) => assert.notEqual(attempts.push(attempt), 1))
  await sleep(8000)
  assert.deepEqual(attempts, [1, 2])
})

scenario('cancel removes a job in backoff', async ({ queue, sleep }) => {
  const runs: string[] = []
  await queue.add('old', { id: 'a' })
  void queue.work(({ value }) => assert.notEqual(runs.push(value), 1), { backoff: { initialMs: 9000 } })
  while (runs.length === 0) await sleep(500)
  await sleep(1000)
  await queue.cancel('a')
  await sleep(15_000)
  assert.deepEqual([runs, await queue.get('a')], [['old'], { isRunning: false }])
})

scenario('keepRetries can only be true', async ({ queue }) => {
  await assert.rejects(
    queue.work(() => {}, { keepRetries: false as never }),
    { code: 'INVALID_CONFIG' }
  )
})

scenario('retryFailed runs every failed occurrence, in order', async (scene) => {
  const { failed, retried } = await retryOccurrences(scene)
  assert.deepEqual(retried, failed)
  assert.equal(scene.warnings.length, 3)
})

const toLetter = (value: string, id = 'a') => ({ value: `"${value}"`, headers: { 'odradek.job.id': id } })

scenario('the jobs of retryFailed do not overlap, and leave the pending job alone', async ({ kafka, queue, sleep }) => {
  await queue.add('pending', { id: 'a', delayMs: MONTH_MS })
  await kafka.producer().sendBatch('sync.jobs.failed', [toLetter('jan'), toLetter('feb')])
  assert.equal(await queue.retryFailed('all'), 2)

  const events: string[] = []
  void queue.work(
    async ({ value }, { attempt }) => {
      events.push(value)
      await sleep(500)
      events.push('end')
      assert.ok(value !== 'jan' || attempt > 1)
    },
    { concurrency: 5 }
  )
  await sleep(10_000)
  assert.deepEqual(events, ['jan', 'end', 'jan', 'end', 'feb', 'end'])
  assert.equal((await queue.get('a')).pending?.value, 'pending')
})

scenario('retryFailed runs jobs as ordinary records if the leader rejects their commands', async (scene) => {
  const { kafka, queue, sleep } = scene
  await queue.setUp()
  await kafka.producer().sendBatch('sync.jobs.failed', [{ value: '"plain"' }, toLetter('long', 'a'.repeat(200))])
  assert.equal(await queue.retryFailed('all'), 2)

  const runs: string[] = []
  void queue.work(({ value }) => runs.push(value))
  await sleep(8000)
  assert.deepEqual(runs.sort(), ['long', 'plain'])
})
