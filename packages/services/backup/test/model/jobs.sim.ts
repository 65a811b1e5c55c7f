// Jobs wait, fail, back off and are retried by hand between two backups, while the queue cleans up. Each moment in
// between is then restored as a copy, whose jobs are compared with the model's.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { PermanentError } from '@odradek/client'
import { type Fixture, scenario, WITH_SHARES } from '../support/restore-fixture.ts'

const DELAY_MS = 3_600_000
const settings = {
  ...WITH_SHARES,
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1'
}

interface ModelJob {
  readonly state: 'waiting' | 'delayed' | 'backoff' | 'failed' | 'finished'
  /** Known once a worker has seen the job. Snapshots share this object until the job gets a new id. */
  readonly identity: { id?: string }
}
type Jobs = ReadonlyMap<number, ModelJob>

const isUnfinished = (job: ModelJob | undefined): boolean => job !== undefined && job.state !== 'finished'

function createSteps(site: Fixture, jobs: Map<number, ModelJob>, random: Prng) {
  const queue = site.kafka.queue<number>('mail', { partitions: 2 })
  const list = (...states: ModelJob['state'][]) => [...jobs].filter(([, { state }]) => states.includes(state))

  const add = async (): Promise<void> => {
    for (const state of ['waiting', 'waiting', 'delayed', 'delayed'] as const) {
      await queue.add(jobs.size, { key: `key${jobs.size}`, delayMs: state === 'delayed' ? DELAY_MS : undefined })
      jobs.set(jobs.size, { state, identity: {} })
    }
  }
  const work = async (): Promise<void> => {
    const stop = new AbortController()
    const handler = ({ id, value }: { id: string; value: number }): void => {
      const state = random.pick(['finished', 'backoff', 'backoff', 'failed', 'failed'] as const)
      jobs.set(value, { state, identity: Object.assign(jobs.get(value)!.identity, { id }) })
      if (state !== 'finished') throw state === 'failed' ? new PermanentError('failed') : new Error('failed')
    }
    const backoff = { initialMs: DELAY_MS, maxMs: DELAY_MS }
    const working = queue.work(handler, { attempts: 100, backoff, signal: stop.signal })
    while (list('waiting').length > 0) await site.sleep(500)
    await site.sleep(500)
    stop.abort()
    await working
    if (random.chance(0.3)) return

    const [offsets] = (await site.admin.listShareGroupOffsets(['mail.jobs'])).values()
    const deletions = [0, 1].map((partition) => {
      const beforeOffset = Math.max(0, offsets.get(`mail.jobs-${partition}`)?.startOffset ?? 0)
      return { topic: 'mail.jobs', partition, beforeOffset }
    })
    await site.admin.deleteRecords(deletions, { cancelDelayed: false })
  }
  const passTime = async (): Promise<void> => {
    site.jump(2 * DELAY_MS)
    while ((await queue.counts()).delayed > 0) await site.sleep(1000)
    for (const [value, { identity }] of list('delayed', 'backoff')) jobs.set(value, { state: 'waiting', identity })
  }
  const retryByHand = async (): Promise<void> => {
    const failed = list('failed').filter(() => random.chance(0.8))
    await queue.retryFailed(failed.map(([, { identity }]) => identity.id!))
    await site.sleep(100)
    for (const [value] of failed) jobs.set(value, { state: 'waiting', identity: {} })
  }
  return { add, work, passTime, retryByHand }
}

async function check(
  site: Fixture,
  asOfMs: number,
  { earlier, then, later }: Record<'earlier' | 'then' | 'later', Jobs>
) {
  const name = `copy${asOfMs}`
  const { findings } = await site.restore({ topics: ['mail.jobs'], newName: `${name}.jobs`, asOfMs })
  await site.restore({ topics: ['mail.jobs.failed'], newName: `${name}.jobs.failed`, asOfMs })
  const reported = (code: string) =>
    findings.flatMap((each) => (each.code === code && 'count' in each ? each.count : [])).at(0) ?? 0

  await using queue = site.kafka.queue<number>(name)
  const failed = await queue.listFailed()
  const run: { id: string; value: number }[] = []
  void queue.work(({ id, value }) => void run.push({ id, value }))
  for (let left = 1; left > 0; await site.sleep(500)) {
    const { waiting, active, delayed } = await queue.counts()
    left = waiting + active + delayed
  }

  const found = [...failed, ...run].map(({ value }) => value!)
  assert.deepEqual(found, [...new Set(found)], 'no job comes back twice')
  assert.ok(found.filter((value) => !then.has(value)).length <= reported('JOBS_UNDATED'), 'later jobs are reported')

  const lacking = [...then].filter(
    ([value, job]) =>
      isUnfinished(job) && !found.includes(value) && (earlier.has(value) || isUnfinished(later.get(value)))
  )
  assert.deepEqual(lacking, [], 'every saved job comes back')

  for (const { id, value } of run.filter((job) => !earlier.has(job.value) && then.has(job.value))) {
    const { state, identity } = then.get(value)!
    const isSameJob = state !== 'delayed' && identity === later.get(value)?.identity
    if (isSameJob) assert.equal(id, identity.id ?? id, 'a job keeps its id')
  }
}

scenario('a point in time has each saved job once', { settings, seeds: 2 }, async (site) => {
  const { random } = site
  const jobs = new Map<number, ModelJob>()
  const { add, work, passTime, retryByHand } = createSteps(site, jobs, random)
  for (const step of [add, work].slice(0, random.below(3))) await step()
  await site.backUp()
  const earlier = new Map(jobs)

  const moments = new Map<number, Jobs>()
  const steps = Array.from({ length: 7 }, () => random.pick([add, work, work, passTime, retryByHand]))
  for (const step of [add, ...steps]) {
    await step()
    const timeMs = site.pause()
    if (moments.size === 0 || random.chance(0.5)) moments.set(timeMs, new Map(jobs))
  }
  await site.backUp()

  site.jump(2 * DELAY_MS)
  for (const [asOfMs, then] of moments) await check(site, asOfMs, { earlier, then, later: jobs })
})

for (const hasLineage of [true, false]) {
  const title = `identical delayed jobs that fail later are restored ${hasLineage ? 'exactly' : 'with a warning'}`
  scenario(title, { settings, seeds: 1 }, async (site) => {
    const queue = site.kafka.queue<number>('mail', { partitions: 1 })
    await using producer = site.kafka.producer()
    const add = () =>
      hasLineage
        ? queue.add(1, { delayMs: DELAY_MS })
        : producer.send('mail.jobs', { value: '1', headers: { deliverAt: String(site.pause() + DELAY_MS) } })
    await queue.add(1, { delayMs: DELAY_MS })
    await site.backUp()
    await add()
    const asOfMs = site.pause()
    await add()

    site.jump(2 * DELAY_MS)
    const stop = new AbortController()
    const working = queue.work(() => Promise.reject(new PermanentError('failed')), { signal: stop.signal })
    while ((await queue.counts()).failed < 3) await site.sleep(500)
    stop.abort()
    await working
    await site.admin.deleteRecords([{ topic: 'mail.jobs', partition: 0, beforeOffset: -1 }], { cancelDelayed: false })
    await site.backUp()

    const { findings } = await site.restore({ topics: ['mail.jobs'], newName: 'copy.jobs', asOfMs })
    await site.restore({ topics: ['mail.jobs.failed'], newName: 'copy.jobs.failed', asOfMs })
    await site.sleep(5000)
    const { waiting, delayed } = await site.kafka.queue('copy').counts()
    const hasWarning = findings.some(({ code }) => code === 'JOBS_UNDATED')
    assert.deepEqual([waiting + delayed, hasWarning], hasLineage ? [2, false] : [3, true])
  })
}
