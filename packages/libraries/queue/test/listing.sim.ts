// Counts, lists and lookups on a real broker in virtual time.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { createPrng } from '@odradek/base'
import { BacklogQuery, BacklogReport } from '@odradek/protocol'
import { parseSeeds } from '@odradek/testkit'
import { type JobFilter, type JobList, type ListJobsOptions, PermanentError } from 'odradek'
import { EMPTY, scenario } from './support/queue-scenario.ts'

async function readAll<Job extends { value: unknown }>(
  list: (options: ListJobsOptions) => Promise<JobList<Job>>,
  options: ListJobsOptions
): Promise<unknown[]> {
  const values: unknown[] = []
  for (let page = await list(options); ; page = await list({ ...options, after: page.next })) {
    assert.ok(page.length <= (options.limit ?? 100))
    values.push(...page.map(({ value }) => value))
    if (page.next === undefined) return values.sort()
  }
}

interface ModelJob extends JobFilter {
  readonly value: string
  readonly at: number
}

function matches(job: ModelJob, { group, batch, id }: JobFilter): boolean {
  const isInGroup = (group ?? batch) === undefined || job.group === group
  return isInGroup && (batch === undefined || job.batch === batch) && (id === undefined || job.id === id)
}

for (const seed of parseSeeds(process.env.SEEDS) ?? [1, 3]) {
  scenario(`counts and pages agree with a model for every filter, seed ${seed}`, async ({ kafka, sleep, now }) => {
    const random = createPrng(seed)
    const pick = <T>(...choices: T[]): T => choices[random.below(choices.length)]
    const drawFilter = () => ({
      group: pick(undefined, 'a', 'b'),
      batch: pick(undefined, undefined, 'x', 'y'),
      id: pick(undefined, undefined, 'p', 'q')
    })
    const queue = kafka.queue<string>('mail', { partitions: 1 + (seed % 3) })
    const producer = kafka.producer({ transactionalId: 'import' })
    const isSameJob = (a: JobFilter, b: JobFilter) =>
      a.id !== undefined && a.id === b.id && a.group === b.group && a.batch === b.batch
    let jobs: ModelJob[] = []
    await queue.setUp()

    for (let step = 0; step < 25; step++) {
      const action = pick('add', 'add', 'commit', 'abort', 'cancel', 'wait')
      // Due times and checks keep apart, so that no job becomes due during a check.
      const slotMs = Math.floor(now() / 60_000) * 60_000
      const added = Array.from({ length: 8 }, (_, at) => ({
        ...(action === 'add' && pick(true, true, false) && drawFilter()),
        value: `${step}.${at}`,
        at: slotMs + 60_000 * random.below(4)
      }))

      if (action === 'add') await queue.addMany(added)
      if (action === 'commit' || action === 'abort') {
        const ending = producer.transaction(async (transaction) => {
          await queue.addMany(added, { transaction })
          assert.equal((await queue.listDelayed({ limit: 1000 })).length, (await queue.counts()).delayed)
          if (action === 'abort') throw new Error('aborted')
        })
        await (action === 'abort' ? assert.rejects(ending, /aborted/) : ending)
      }
      for (const job of action === 'add' || action === 'commit' ? added : []) {
        if (!jobs.some((other) => isSameJob(job, other))) jobs.push(job)
      }
      if (action === 'cancel') {
        const cancelled = { id: pick('p', 'q'), group: pick(undefined, 'a') }
        await queue.cancel(cancelled.id, { group: cancelled.group })
        jobs = jobs.filter((job) => !isSameJob(job, cancelled))
      }
      await sleep(action === 'wait' ? slotMs + 61_000 - now() : 200)

      for (const filter of [{}, drawFilter(), drawFilter()]) {
        const select = (isDue: boolean) =>
          jobs.filter((job) => matches(job, filter) && job.at <= now() === isDue).map(({ value }) => value)
        const [waiting, delayed] = [select(true).sort(), select(false).sort()]
        const options = { ...filter, limit: pick(3, 7, 100) }
        assert.deepEqual(await queue.counts(filter), { ...EMPTY, waiting: waiting.length, delayed: delayed.length })
        assert.deepEqual(await readAll((page) => queue.listWaiting(page), options), waiting)
        assert.deepEqual(await readAll((page) => queue.listDelayed(page), options), delayed)
      }
    }
  })
}

for (const options of [{}, { id: 'a' }, { group: 'acme' }]) {
  scenario(`a job with ${JSON.stringify(options)} is delayed until its retry`, async ({ queue, sleep, now }) => {
    let failedAt = 0
    await queue.add('mail', options)
    void queue.work(
      () => {
        failedAt = now()
        throw new RangeError(`"dueMs":1, ${'x'.repeat(500)}`)
      },
      { backoff: { initialMs: 600_000, maxMs: 600_000 } }
    )
    await sleep(20_000)

    const error = { name: 'RangeError', message: `"dueMs":1, ${'x'.repeat(189)}` }
    const [retry, ...others] = await queue.listDelayed(options)
    assert.partialDeepStrictEqual(retry, { value: 'mail', attempts: 1, error })
    assert.ok(Math.abs(retry.deliverAt - failedAt - 600_000) <= 300_000)
    assert.deepEqual([others, await queue.listWaiting(options)], [[], []])
    assert.deepEqual(await queue.counts(options), { ...EMPTY, delayed: 1 })
    assert.deepEqual(await queue.counts({ retrying: true }), { ...EMPTY, delayed: 1, retrying: 1 })
    if (options.id === undefined) return

    const pending = { value: 'mail', dueAt: retry.deliverAt, attempts: 1, error }
    assert.deepEqual(await queue.get('a'), { pending, isRunning: false })
  })
}

scenario('a job that has lost its worker is waiting in every lookup', async ({ kafka, connect, sleep }) => {
  const queue = kafka.queue('render', { results: {} })
  const ticket = await queue.submit('page', { id: 'a', group: 'acme' })
  const observe = async () => {
    const { pending, isRunning } = await queue.get('a', { group: 'acme' })
    const { waiting, active } = await queue.counts({ id: 'a' })
    const listed = (await queue.listWaiting({ id: 'a' })).map(({ isActive }) => isActive)
    return { state: (await queue.status(ticket)).state, pending: pending?.value, isRunning, waiting, active, listed }
  }

  const worker = connect().queue('render', { results: {} })
  void worker.work(() => new Promise<string>(() => {})).catch(() => {})
  await sleep(10_000)
  const running = { state: 'active', pending: undefined, isRunning: true, waiting: 0, active: 1, listed: [true] }
  assert.deepEqual(await observe(), running)

  await worker.close({ timeoutMs: 1 })
  await sleep(60_000)
  const lost = { state: 'waiting', pending: 'page', isRunning: false, waiting: 1, active: 0, listed: [false] }
  assert.deepEqual(await observe(), lost)
})

scenario('a token continues only the list that it came from', async ({ queue }) => {
  await queue.addMany([{ value: 'a' }, { value: 'b' }])
  const { next = '' } = await queue.listWaiting({ limit: 1 })
  assert.partialDeepStrictEqual(await queue.listWaiting({ after: next }), [{ value: 'b' }])

  await assert.rejects(queue.listDelayed({ after: next }), /after must be the `next` of a page of listDelayed/)
  for (const after of ['', 'b', `${next}!`, next.slice(0, -8), 7 as never]) {
    await assert.rejects(queue.listWaiting({ after }), { code: 'INVALID_CONFIG' })
  }
})

/** A leader of release 0.12 skips the tagged fields of a query that it does not know, and reports none of the newer ones. */
function actAsOlderLeader(): Disposable {
  const [encode, decode] = [BacklogQuery.encode.bind(BacklogQuery), BacklogReport.decode.bind(BacklogReport)]
  const unknown = { view: '', jobBatch: '', customId: '', after: [], failedQueries: [] } as const
  mock.method(BacklogQuery, 'encode', (query: BacklogQuery) => encode({ ...query, ...unknown }, 0))
  mock.method(BacklogReport, 'decode', (bytes: Buffer) => ({ ...decode(bytes, 0), retrying: -1 }))
  return { [Symbol.dispose]: () => mock.restoreAll() }
}

scenario('a leader of release 0.12 gives the same counts, and no filter is ignored', async (scene) => {
  const { connect, queue, sleep } = scene
  const jobs = (prefix: string, groups: string, rest = {}) =>
    [...groups].map((group, at) => ({ value: `${prefix}${at}`, group, ...rest }))
  await queue.addMany([...jobs('failed', 'aba'), ...jobs('retry', 'b'), ...jobs('later', 'aab', { delayMs: 600_000 })])
  const worker = connect()
  const fail = ({ value }: { value: string }) =>
    Promise.reject(value.startsWith('failed') ? new PermanentError('no') : new Error('not now'))
  void worker.queue<string>('mail').work(fail, { backoff: { initialMs: 600_000 } })
  await sleep(8000)
  await worker.close()
  await queue.addMany(jobs('waiting', 'abb'))

  const observe = async () => ({
    all: await queue.counts(),
    retrying: (await queue.counts({ retrying: true })).retrying,
    groups: await Array.fromAsync('abc', (group) => queue.counts({ group })),
    failed: (await queue.listFailed({ group: 'a', order: 'newest' })).map(({ value }) => value),
    waiting: (await queue.listWaiting()).map(({ value }) => value).sort()
  })
  const expected = {
    all: { ...EMPTY, waiting: 3, delayed: 4, failed: 3 },
    retrying: 1,
    groups: [{ ...EMPTY, waiting: 1, delayed: 2, failed: 2 }, { ...EMPTY, waiting: 2, delayed: 2, failed: 1 }, EMPTY],
    failed: ['failed2', 'failed0'],
    waiting: ['waiting0', 'waiting1', 'waiting2']
  }
  assert.deepEqual(await observe(), expected)

  using _ = actAsOlderLeader()
  assert.deepEqual(await observe(), expected)

  const refusal = { code: 'UNSUPPORTED_VERSION', message: /needs Odradek 0\.13/ }
  const { next } = await queue.listWaiting({ limit: 2 })
  for (const filter of [{ batch: 'x' }, { id: 'p' }]) await assert.rejects(queue.counts(filter), refusal)
  for (const options of [{ group: 'a' }, { after: next }]) await assert.rejects(queue.listWaiting(options), refusal)
})
