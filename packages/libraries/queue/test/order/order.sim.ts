// Priorities and groups on a real broker in virtual time.
import assert from 'node:assert/strict'
import { PermanentError, RetryLater } from '@odradek/client'
import { EMPTY, type Scene, scenario } from '../support/queue-scenario.ts'

const createJobs = (length: number, name: string, options: object = {}) =>
  Array.from({ length }, (_, at) => ({ value: `${name} ${at}`, ...options }))

/** Starts a worker. The returned list grows with the jobs that it starts. */
function work({ queue, sleep, now }: Scene, { concurrency = 1, jobMs = 50 } = {}) {
  const starts: { value: string; atMs: number }[] = []
  void queue.work(
    async ({ value }) => {
      starts.push({ value, atMs: now() })
      await sleep(jobMs)
    },
    { concurrency }
  )
  return starts
}

async function until({ sleep, now }: Scene, isDone: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = now() + 200_000
  while (!(await isDone())) {
    assert.ok(now() < endMs, 'the queue is stuck')
    await sleep(130)
  }
}

for (const [bulk, count] of [
  ['without ids', 100_000],
  ['with ids', 5000]
] as const) {
  scenario(`an urgent job behind ${count} jobs ${bulk} starts when the next handler is free`, async (scene) => {
    const { queue, sleep, now } = scene
    const jobs = createJobs(count, 'bulk')
    await queue.addMany(bulk === 'with ids' ? jobs.map((job) => ({ ...job, id: job.value })) : jobs)
    const starts = work(scene, { concurrency: 5, jobMs: 500 })

    for (let round = 0; round < 12; round++) {
      // The job is added while all handlers are busy, so that no fetch is under way.
      await sleep(1000)
      await until(scene, () => starts.filter(({ atMs }) => atMs > now() - 400).length === 5)
      await queue.add(`urgent ${round}`, { priority: 1 })
      const next = starts.length
      await until(scene, () => starts.length > next)
      assert.equal(starts[next].value, `urgent ${round}`)
    }
  })
}

scenario('twenty small tenants behind a large one wait at most 1 s, at a cost of at most 5%', async (scene) => {
  const run = async (name: string, hasGroups: boolean) => {
    const queue = scene.kafka.queue<string>(name)
    await queue.addMany(createJobs(2000, 'large', hasGroups ? { group: 'large' } : {}))
    const starts = work({ ...scene, queue }, { concurrency: 5, jobMs: 200 })
    await scene.sleep(3000)

    const addedMs = scene.now()
    await queue.addMany(createJobs(20, 'small').map((job) => ({ ...job, group: hasGroups ? job.value : undefined })))
    await until(scene, () => starts.length === 2020)
    const waitMs = (starts.findLast(({ value }) => value.startsWith('small'))?.atMs ?? Infinity) - addedMs
    return { waitMs, totalMs: starts[2019].atMs - starts[0].atMs }
  }

  const [plain, grouped] = [await run('plain', false), await run('grouped', true)]
  assert.ok(grouped.waitMs <= 1000, `the longest wait is ${grouped.waitMs} ms`)
  assert.ok(grouped.totalMs <= 1.05 * plain.totalMs, `${grouped.totalMs} ms instead of ${plain.totalMs} ms`)
})

scenario('higher priorities go first, and neither a lower one nor the backlog starves', async (scene) => {
  await scene.queue.addMany([
    ...createJobs(100, 'plain'),
    ...createJobs(100, 'named').map((job) => ({ ...job, id: job.value })),
    ...createJobs(100, 'middle', { priority: 4 }),
    ...createJobs(100, 'high', { priority: 9 })
  ])
  const starts = work(scene, { jobMs: 500 })
  await until(scene, () => starts.length >= 100)

  const kinds = starts.slice(0, 100).map(({ value }) => value.split(' ')[0])
  assert.deepEqual(kinds.slice(0, 9), Array(9).fill('high'))
  const count = (kind: string) => kinds.filter((each) => each === kind).length
  assert.ok(count('high') >= 80 && count('plain') >= 9 && count('middle') >= 4 && count('named') >= 4, String(kinds))
})

scenario('a job keeps its priority and group through a transaction, its retries and retryFailed', async (scene) => {
  const { kafka, queue } = scene
  const producer = kafka.producer({ transactionalId: 'shop' })
  const order = { priority: 3, group: 'acme' }
  const aborting = producer.transaction(async (transaction) => {
    await queue.add('aborted', { ...order, transaction })
    throw new Error('abort')
  })
  await assert.rejects(aborting, { message: 'abort' })
  await queue.addMany(createJobs(60, 'bulk', { priority: 2 }))
  await producer.transaction((transaction) => queue.add('urgent', { ...order, transaction }))
  await scene.sleep(500)

  const runs: string[] = []
  let bulkRuns = 0
  void queue.work(
    async ({ value, priority, group, customId, headers }, { attempt }) => {
      await scene.sleep(500)
      if (value.startsWith('bulk')) return void bulkRuns++
      runs.push(`${value} ${attempt} ${priority} ${group} ${customId} ${headers.length}`)
      if (runs.length < 3) throw attempt === 1 ? new Error('again') : new PermanentError('a bug')
    },
    { concurrency: 1, backoff: { initialMs: 100 } }
  )
  await until(scene, async () => (await queue.counts()).failed === 1)
  await until(scene, async () => (await queue.counts({ group: 'acme' })).active === 0)
  assert.partialDeepStrictEqual(await queue.listFailed(), [order])
  assert.deepEqual(await queue.counts({ group: 'acme' }), { ...EMPTY, failed: 1 })
  assert.deepEqual(await queue.counts({ group: 'other' }), EMPTY)

  await queue.retryFailed('all')
  await until(scene, () => runs.length === 3)
  assert.deepEqual(
    runs,
    [1, 2, 1].map((attempt) => `urgent ${attempt} 3 acme undefined 0`)
  )
  assert.ok(bulkRuns < 10, `${bulkRuns} other jobs ran first`)
})

scenario('a group at its limit leaves the handlers to the others, and does not count as lag', async (scene) => {
  const { kafka, sleep } = scene
  const queue = kafka.queue<string>('imports', { limits: { concurrencyPerGroup: 2 } })
  await queue.addMany([...createJobs(10, 'a', { group: 'a' }), ...createJobs(3, 'b', { group: 'b', priority: 1 })])
  await queue.addMany([{ value: 'plain' }, { value: 'later', group: 'b', delayMs: 3_600_000 }])
  const starts = work({ ...scene, queue }, { concurrency: 20, jobMs: 10_000 })
  await sleep(5000)

  assert.deepEqual(starts.map(({ value }) => value).sort(), ['a 0', 'a 1', 'b 0', 'b 1', 'plain'])
  assert.partialDeepStrictEqual(await queue.limits(), { concurrencyPerGroup: 2, heldBy: 'group' })
  assert.deepEqual(await queue.counts({ breakdown: true }), {
    ...EMPTY,
    waiting: 9,
    active: 5,
    delayed: 1,
    priorities: [{ priority: 1, waiting: 1 }],
    groups: [
      { group: 'a', waiting: 8, active: 2, delayed: 0 },
      { group: 'b', waiting: 1, active: 2, delayed: 1 }
    ],
    groupCount: 2
  })
  const [offsets] = (await kafka.admin().listShareGroupOffsets([{ groupId: 'imports.jobs' }])).values()
  assert.deepEqual(
    [...offsets.values()].map((offset) => offset?.lag),
    [5]
  )

  await until(scene, () => starts.length === 8)
  assert.ok(starts[7].atMs - starts[0].atMs < 10_500, 'a finished job frees its place at once')
  await queue.setLimits({ concurrencyPerGroup: null })
  await sleep(500)
  assert.equal(starts.length, 14)
})

scenario('invalid priorities and groups are refused, and nothing is added', async ({ queue }) => {
  const invalid = [
    ...[10, -1, 1.5, '1', null].map((priority) => ({ priority })),
    ...['', 7, null, 'a\x1fb', 'x'.repeat(101)].map((group) => ({ group })),
    { group: 'x'.repeat(100), id: 'y'.repeat(27) },
    { id: '\x1fa\x1fb' },
    { headers: { 'odradek.job.priority': '1' } }
  ]
  for (const options of invalid) {
    const jobs = [{ value: 'valid' }, { value: 'invalid', ...(options as object) }]
    await assert.rejects(queue.addMany(jobs), { code: 'INVALID_CONFIG' }, JSON.stringify(options))
  }

  const group = 'é'.repeat(50)
  await queue.addMany([
    { value: 'v', group },
    { value: 'v', group, id: 'y'.repeat(26) }
  ])
  assert.deepEqual(await queue.counts(), { ...EMPTY, waiting: 2 })
})

scenario('jobs that poll take every second start, and starve no later retry', async (scene) => {
  const { queue, sleep } = scene
  const options = { group: 'a' }
  await queue.setLimits({ concurrencyPerGroup: 1 })
  await queue.addMany([...createJobs(4, 'poll', options), ...createJobs(1, 'flaky', options)])
  await queue.addMany(createJobs(30, 'healthy', options))
  const runs: string[] = []
  void queue.work(async ({ value }) => {
    const isFirstRun = !runs.includes(value)
    runs.push(value)
    await sleep(100)
    if (value.startsWith('poll') || (value === 'flaky 0' && isFirstRun)) throw new RetryLater({ afterMs: 10 })
  })
  await until(scene, () => runs.includes('healthy 29'))

  const isRetry = runs.slice(0, runs.indexOf('healthy 29')).map((value, at) => runs.indexOf(value) < at)
  assert.ok(!isRetry.some((each, at) => each && isRetry[at - 1]), `${runs}`)
  assert.ok(runs.slice(0, runs.indexOf('healthy 6')).filter((value) => value === 'flaky 0').length === 2, `${runs}`)
})
