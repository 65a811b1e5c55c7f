// The parked jobs of a queue whose topics or group are deleted.
import assert from 'node:assert/strict'
import { formatJobName, JOB_ID_HEADER } from '@odradek/protocol'
import { writeParkedJobs } from '@odradek/testkit/parked-jobs'
import { backoff, type Kafka, type ListJobsOptions } from 'odradek'
import { collect, EMPTY, type Scene, scenario } from './support/queue-scenario.ts'

/** Parks 80 jobs, the oldest last, and starts a worker that claims them and retries them in memory. */
async function holdParkedJobs({ kafka, connect, queue, sleep, now }: Scene) {
  await queue.setUp()
  const jobs = Array.from({ length: 80 }, (_, at) => ({ value: `"old-${at}"`, timestamp: now() - at }))
  await writeParkedJobs(kafka, { topic: 'mail.jobs', groupId: 'mail.jobs', jobs })

  const worker = connect()
  const runs: unknown[] = []
  const fail = ({ value }: { value: unknown }) => runs.push(value) && Promise.reject(new Error('no database'))
  void worker
    .shareConsumer({ groupId: 'mail.jobs' })
    .run('mail.jobs', fail, { concurrency: 80, retry: backoff(100, { initialMs: 10_000 }) })
  await sleep(8000)
  assert.equal(runs.length, 80)
  return { worker, runs }
}

scenario('a queue that is deleted and created again has none of the old parked jobs', async (scene) => {
  const { kafka, queue, sleep } = scene
  const { worker } = await holdParkedJobs(scene)
  await worker.close()
  await kafka.admin().deleteTopics(['mail.jobs', 'mail.jobs.failed'])
  await sleep(6000)

  await queue.add('new')
  assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 1 })
  const done = collect(queue)
  await sleep(15_000)
  assert.deepEqual(done, ['new'])
})

scenario('a running worker gives up its parked jobs of a deleted topic', async (scene) => {
  const { kafka, queue, sleep } = scene
  const { runs } = await holdParkedJobs(scene)
  await kafka.admin().deleteTopics(['mail.jobs'])
  await queue.setUp()
  await sleep(15_000)

  runs.length = 0
  await sleep(15_000)
  assert.deepEqual(runs, [])
})

for (const stopsAfterMs of [0, 15_000]) {
  scenario(`a worker that stops ${stopsAfterMs} ms after all topics were deleted leaves no old job`, async (scene) => {
    const { kafka, queue, sleep } = scene
    const { worker, runs } = await holdParkedJobs(scene)
    await kafka.admin().deleteTopics(['mail.jobs', 'mail.jobs.failed', 'mail.jobs.set-aside'])
    await queue.setUp()
    await sleep(stopsAfterMs)

    runs.length = 0
    await sleep(stopsAfterMs)
    await worker.close()
    assert.deepEqual(await queue.counts(), EMPTY)
    assert.deepEqual(runs, [])
  })
}

for (const stopsAfterMs of [0, 15_000]) {
  scenario(
    `a worker keeps its jobs if it stops ${stopsAfterMs} ms after the deletion of their copies`,
    async (scene) => {
      const { kafka, queue, sleep } = scene
      const { worker } = await holdParkedJobs(scene)
      await kafka.admin().deleteTopics(['mail.jobs.set-aside'])
      await sleep(stopsAfterMs)
      if (stopsAfterMs > 0) assert.deepEqual(await queue.counts(), { ...EMPTY, active: 80 })

      await worker.close()
      assert.equal(await readAsidePolicy(kafka), 'compact')
      assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 80 })

      const done = collect(queue)
      await sleep(15_000)
      assert.deepEqual([done.length, new Set(done).size], [80, 80])
      assert.deepEqual(await queue.counts(), EMPTY)
    }
  )
}

scenario('the end of a job does not create the deleted topic of parked jobs without compaction', async (scene) => {
  const { kafka, queue, sleep } = scene
  await (await holdParkedJobs(scene)).worker.close()
  const { promise: mayEnd, resolve: end } = Promise.withResolvers<void>()
  void queue.work(() => mayEnd, { concurrency: 80 })
  await sleep(7000)

  await kafka.admin().deleteTopics(['mail.jobs.set-aside'])
  end()
  await sleep(15_000)
  assert.equal(await readAsidePolicy(kafka), 'compact')
  assert.deepEqual(await queue.counts(), EMPTY)
})

async function readAsidePolicy(kafka: Kafka) {
  const [{ entries }] = (await kafka.admin().describeConfigs([{ type: 'TOPIC', name: 'mail.jobs.set-aside' }])).values()
  return entries.get('cleanup.policy')?.value
}

scenario('parked jobs are counted without their group, and listed by their age', async (scene) => {
  const { kafka, queue } = scene
  const { worker } = await holdParkedJobs(scene)
  await worker.close()
  await queue.trim()
  await kafka.admin().deleteShareGroups(['mail.jobs'])
  assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 80 })
  assert.equal((await queue.listWaiting({ limit: 1 }))[0].value, 'old-79')
})

scenario('a close lets a running transaction finish, and warns of nothing', async (scene) => {
  const { queue, sleep, warnings } = scene
  const { worker } = await holdParkedJobs(scene)
  await sleep(15_000)
  const committing = worker.producer({ transactionalId: 'shop' }).transaction(async (transaction) => {
    await sleep(3000)
    await worker.queue('mail').add('last', { transaction })
  })

  const warnedBefore = warnings.length
  await Promise.all([committing, worker.close({ timeoutMs: 25_000 })])
  assert.deepEqual(warnings.slice(warnedBefore), [])
  assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 81 })
})

scenario('counts and pages select parked jobs by their group, and list each once', async (scene) => {
  const { kafka, connect, queue, sleep, now } = scene
  await queue.setUp()
  // Three jobs have the same time, so a page ends between them.
  const parked = Object.entries({ a2: 20, b1: 30, a3: 20, a4: 20, a1: 40, b2: 10 }).map(([id, ageMs]) => ({
    value: `"${id}"`,
    timestamp: now() - ageMs,
    headers: { [JOB_ID_HEADER]: formatJobName({ group: id[0], id }) }
  }))
  await writeParkedJobs(kafka, { topic: 'mail.jobs', groupId: 'mail.jobs', jobs: parked })
  await queue.add('a5', { group: 'a' })

  const readPages = async (options: ListJobsOptions): Promise<string[]> => {
    const page = await queue.listWaiting(options)
    const values = page.map(({ value }) => value).join()
    assert.notEqual(page.next ?? 'the end', options.after)
    return page.next === undefined ? [values] : [values, ...(await readPages({ ...options, after: page.next }))]
  }
  assert.deepEqual(await readPages({ limit: 3 }), ['a1,b1,a2', 'a3,a4,b2', 'a5'])
  assert.deepEqual(await readPages({ limit: 2, group: 'a' }), ['a1,a2', 'a3,a4', 'a5'])
  assert.deepEqual(await readPages({ limit: 2, group: 'b' }), ['b1,b2'])
  assert.deepEqual(await queue.counts({ group: 'a' }), { ...EMPTY, waiting: 5 })
  assert.deepEqual(await queue.counts({ id: 'b2' }), { ...EMPTY, waiting: 1 })

  const worker = connect()
  const { promise: mayEnd, resolve: end } = Promise.withResolvers<void>()
  void worker.queue('mail').work(() => mayEnd, { concurrency: 10 })
  await sleep(8000)
  assert.deepEqual(await queue.counts({ group: 'b' }), { ...EMPTY, active: 2 })
  end()
  await worker.close()
})
