// Retrying and removing failed jobs under a quota, erasing removed jobs, and reporting progress.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { type Kafka, PermanentError, type Queue } from 'odradek'
import { type Scene, scenario } from './support/queue-scenario.ts'

const ERASURE_MS = 30_000

async function failAll(queue: Queue<string>, values: readonly string[]): Promise<void> {
  await queue.addMany(values.map((value) => ({ value })))
  const stop = new AbortController()
  let left = values.length
  const onFailure = () => void (--left === 0 && stop.abort())
  await queue.work(() => Promise.reject(new PermanentError('down')), { signal: stop.signal, onFailure })
}

/** The values that a plain consumer finds in the failed-jobs topic. */
async function readFailedTopic(kafka: Kafka, partition = 0): Promise<string[]> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_uncommitted' })
  consumer.assign([{ topic: 'mail.jobs.failed', partition }])
  const records = [...(await consumer.poll({ timeoutMs: 1000 }))]
  return records.flatMap(({ rawValue }) => (rawValue === null ? [] : JSON.parse(String(rawValue)))).sort()
}

scenario('a removed job is erased in time, and the others keep their ids, times and order', async (scene) => {
  const { kafka, queue, warnings } = scene
  await failAll(queue, ['a', 'b', 'c', 'd', 'e'])
  const unreported = ['"x"', '"y"'].map((value) => ({ value, headers: { own: 'header' } }))
  await kafka.producer().sendBatch('mail.jobs.failed', unreported)
  let expected = await queue.listFailed()

  for (const [round, removed] of ['c', 'y', 'e', 'a', 'new 1', 'x', 'd'].entries()) {
    const job = expected.find(({ value }) => value === removed)
    assert.equal(await queue.removeFailed([String(job?.id)]), 1)
    expected = expected.filter((each) => each !== job)
    assert.deepEqual(await queue.listFailed(), expected)
    await scene.sleep(ERASURE_MS)
    assert.deepEqual(await queue.listFailed(), expected)
    assert.deepEqual(await queue.listFailed({ order: 'newest', limit: 2 }), expected.slice(-2).reverse())
    assert.equal((await queue.counts()).failed, expected.length)
    assert.deepEqual(await readFailedTopic(kafka), expected.map(({ value }) => value).sort())

    await failAll(queue, [`new ${round}`])
    expected.push(...(await queue.listFailed({ order: 'newest', limit: 1 })))
  }

  assert.equal(await queue.retryFailed('all'), expected.length)
  const values = (jobs: readonly { value?: unknown }[]) => jobs.map(({ value }) => value)
  assert.deepEqual(values(await queue.listWaiting()), values(expected))
  assert.deepEqual(
    warnings.filter((text) => text.includes('stay on the disk')),
    []
  )
})

scenario('removing a job also erases the dead letter of its earlier failure', async ({ kafka, queue, sleep }) => {
  await failAll(queue, ['older', 'erased'])
  await queue.retryFailed([(await queue.listFailed())[1].id])
  await failAll(queue, ['newer', 'newest'])
  const { id } = (await queue.listFailed())[1]
  await queue.removeFailed([id])
  await sleep(ERASURE_MS)
  assert.ok(!(await readFailedTopic(kafka)).includes('erased'))
})

scenario('one call erases several jobs between those that stay failed', async ({ kafka, queue, sleep }) => {
  await failAll(queue, ['a', 'b', 'c', 'd', 'e'])
  const [, second, , fourth] = await queue.listFailed()
  await queue.removeFailed([second.id, fourth.id])
  await sleep(ERASURE_MS)
  assert.deepEqual(await readFailedTopic(kafka), ['a', 'c', 'e'])
})

scenario('with a retention, a removal copies no job, which would then be kept longer', async ({ kafka, sleep }) => {
  const queue = kafka.queue<string>('mail', { failedRetentionMs: 3_600_000 })
  await failAll(queue, ['older', 'removed'])
  await queue.removeFailed([(await queue.listFailed())[1].id])
  await sleep(ERASURE_MS)
  assert.deepEqual(await readFailedTopic(kafka), ['older', 'removed'])
})

scenario(
  'a retried job stays resolved while another partition has its dead letter',
  async ({ kafka, queue, sleep }) => {
    await queue.setUp()
    await kafka.admin().createPartitions({ 'mail.jobs.failed': 2 })
    const letters = ['"older"', '"retried"'].map((value) => ({ partition: 1, value }))
    await kafka.producer().sendBatch('mail.jobs.failed', letters)
    const [older, retried] = await queue.listFailed()

    assert.equal(await queue.retryFailed([retried.id]), 1)
    await sleep(ERASURE_MS)
    assert.deepEqual(await queue.listFailed(), [older])
  }
)

scenario('many removals share one copy of the older jobs, which no call waits for', async ({ kafka, queue, sleep }) => {
  await failAll(
    queue,
    Array.from({ length: 50 }, (_, n) => `${n}`)
  )
  const readEnd = async () => {
    const ends = await kafka.admin().listOffsets([{ topic: 'mail.jobs.failed', partition: 0, spec: 'latest' }])
    return Number(ends.get('mail.jobs.failed-0')?.offset)
  }

  for (const { id } of await queue.listFailed({ order: 'newest', limit: 10 })) await queue.removeFailed([id])
  assert.equal((await queue.counts()).failed, 40)
  assert.equal(await readEnd(), 50 + 2 * 10, 'a resolution record and a commit marker for each removal')
  await sleep(ERASURE_MS)
  assert.equal(await readEnd(), 70 + 40)
  assert.equal((await readFailedTopic(kafka)).length, 40)
})

async function removeAndDie({ spawn }: Scene, id: string): Promise<void> {
  const caller = spawn()
  assert.equal(await caller.kafka.queue('mail').removeFailed([id]), 1)
  caller.kill()
}

scenario(
  'a removed job is erased after its caller and the leader have died, and stays erased at the next leader',
  async (scene) => {
    const { kafka, queue, brokers, sleep } = scene
    const findLeader = async () => {
      const [{ partitions }] = (await kafka.admin().describeTopics(['mail.jobs.failed'])).values()
      return brokers.find(({ id }) => id === partitions[0].leader?.id) ?? assert.fail('no leader')
    }
    await failAll(queue, ['older', 'removed', 'newer'])
    const [older, removed, newer] = await queue.listFailed()
    await removeAndDie(scene, removed.id)
    assert.ok((await readFailedTopic(kafka)).includes('removed'), 'the first leader has not erased it')

    for (let changes = 0; changes < 2; changes++) {
      const leader = await findLeader()
      leader.kill()
      await sleep(15_000 + ERASURE_MS)
      assert.deepEqual(await readFailedTopic(kafka), ['newer', 'older'])
      assert.deepEqual(await queue.listFailed(), [older, newer])
      leader.start()
      await sleep(15_000)
    }
  },
  { 'default.replication.factor': 3 },
  3
)

scenario('with several partitions, a removed job is erased when the call resolves', async (scene) => {
  const { kafka, queue } = scene
  await queue.setUp()
  await kafka.admin().createPartitions({ 'mail.jobs.failed': 2 })
  const letters = ['"older"', '"removed"'].map((value) => ({ partition: 1, value }))
  await kafka.producer().sendBatch('mail.jobs.failed', letters)

  await removeAndDie(scene, (await queue.listFailed())[1].id)
  assert.deepEqual(await readFailedTopic(kafka, 1), ['older'])
})

scenario('the leader keeps the resolution records of a topic that has gained a partition', async (scene) => {
  const { kafka, queue, sleep } = scene
  await failAll(queue, ['first'])
  await queue.retryFailed([(await queue.listFailed())[0].id])
  await kafka.admin().createPartitions({ 'mail.jobs.failed': 2 })
  const letters = ['"older"', '"retried"'].map((value) => ({ partition: 1, value }))
  await kafka.producer().sendBatch('mail.jobs.failed', letters)
  const [older, retried] = await queue.listFailed()

  await kafka
    .producer()
    .send('mail.jobs.failed', { partition: 0, value: null, headers: { 'queue.resolved': retried.id } })
  await sleep(ERASURE_MS)
  assert.deepEqual(await queue.listFailed(), [older])
})

scenario('the leader copies no job behind its uncommitted resolution record', async ({ kafka, queue, sleep }) => {
  await failAll(queue, ['older', 'removed'])
  const [older, removed] = await queue.listFailed()
  await queue.removeFailed([removed.id])

  const aborted = kafka.producer({ transactionalId: 'other' }).transaction(async (tx) => {
    await tx.send('mail.jobs.failed', { value: null, headers: { 'queue.resolved': older.id } })
    await sleep(ERASURE_MS)
    assert.deepEqual(await readFailedTopic(kafka), ['older', 'removed'])
    throw new Error('abort')
  })
  await assert.rejects(aborted, { message: 'abort' })
  await sleep(ERASURE_MS)
  assert.deepEqual(await readFailedTopic(kafka), ['older'])
  assert.deepEqual(await queue.listFailed(), [older])
})

scenario(
  'the leader deletes a retried job without copying, and ignores the request of another topic',
  async (scene) => {
    const { kafka, queue, sleep } = scene
    await failAll(queue, ['a', 'b', 'c', 'd'])
    const [a, , c, d] = await queue.listFailed()
    await queue.retryFailed([a.id, c.id])
    const mirrored = { key: 'remove c2ltdWxhdGVkLWNsdXN0ZQ', value: null, headers: { 'queue.resolved': d.id } }
    await kafka.producer().send('mail.jobs.failed', mirrored)
    await sleep(ERASURE_MS)
    assert.deepEqual(await readFailedTopic(kafka), ['b', 'c', 'd'])
  }
)

scenario('the leader moves many jobs, and one that fits only with compression', async ({ kafka, queue, sleep }) => {
  await queue.setUp()
  const values = ['x'.repeat(2_000_000), ...Array.from({ length: 2500 }, (_, n) => `${n}`), 'removed']
  const producer = kafka.producer({ compressionType: 'gzip', maxRequestSize: 4_000_000 })
  await producer.sendBatch(
    'mail.jobs.failed',
    values.map((value) => ({ value: JSON.stringify(value) }))
  )
  const jobs = await queue.listFailed({ limit: 10_000 })

  await queue.removeFailed([jobs[jobs.length - 1].id])
  await sleep(ERASURE_MS)
  assert.deepEqual(await queue.listFailed({ limit: 10_000 }), jobs.slice(0, -1))
  const [start] = (
    await kafka.admin().listOffsets([{ topic: 'mail.jobs.failed', partition: 0, spec: 'earliest' }])
  ).values()
  assert.ok(start.offset >= values.length)
})

scenario('an erasure outlasts an outage of the broker', async ({ kafka, queue, brokers, sleep }) => {
  await failAll(queue, ['older', 'removed'])
  await queue.removeFailed([(await queue.listFailed())[1].id])
  brokers[0].kill()
  await sleep(200_000)
  brokers[0].start()
  await sleep(2 * ERASURE_MS)
  assert.deepEqual(await readFailedTopic(kafka), ['older'])
})

for (const { jobs, bytes, rate } of [
  { jobs: 100, bytes: 30_000, rate: 102_400 },
  { jobs: 100, bytes: 10_000, rate: 10_240 },
  { jobs: 2, bytes: 600_000, rate: 10_240 }
]) {
  scenario(`retryFailed adds ${jobs} jobs of ${bytes} bytes once each, at ${rate} bytes a second`, async (scene) => {
    const { kafka, queue, now } = scene
    const noise = (n: number) =>
      createHash('shake128', { outputLength: 0.75 * bytes })
        .update(`${n}`)
        .digest('base64')
    await failAll(
      queue,
      Array.from({ length: jobs }, (_, n) => noise(n))
    )
    await kafka.admin().alterClientQuotas([{ entity: { 'client-id': null }, ops: { producer_byte_rate: rate } }])
    await scene.sleep(1000)

    const startMs = now()
    assert.equal(await queue.retryFailed('all', { timeoutMs: 1_000_000 }), jobs)
    const slowdown = (now() - startMs) / ((1000 * jobs * bytes) / rate)
    assert.ok(slowdown < (jobs > 2 ? 2 : 4), `${slowdown} times as long as the quota requires`)
    const { waiting, failed } = await queue.counts()
    assert.deepEqual({ waiting, failed }, { waiting: jobs, failed: 0 })
  })
}

scenario('a progress report that cannot be stored is skipped with one warning', async ({ kafka, warnings }) => {
  const queue = kafka.queue('reports', { results: {} })
  const circular: unknown[] = []
  circular.push(circular)
  void queue.work((_, { progress, attempt }) => {
    for (const value of [undefined, 'x'.repeat(5000), circular, () => {}, 1]) progress(value)
    return attempt
  })
  assert.equal(await queue.result(await queue.submit('a')), 1)
  assert.equal(warnings.filter((text) => text.includes('progress()')).length, 1)
})
