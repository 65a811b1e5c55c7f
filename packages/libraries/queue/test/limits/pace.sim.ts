// A rate with and without a backlog, for each kind of job.
import assert from 'node:assert/strict'
import type { Queue } from '@odradek/queue'
import { type Scene, scenario } from '../support/queue-scenario.ts'

const RATE = { jobs: 20, perMs: 20_000 }
const createJobs = (length: number, options: object = {}) =>
  Array.from({ length }, () => ({ value: 'bulk', ...options }))

const WAYS: Record<string, (scene: Scene, count: number) => Promise<unknown>> = {
  'plain jobs': ({ queue }, count) => queue.addMany(createJobs(count)),
  'jobs of a group': ({ queue }, count) => queue.addMany(createJobs(count, { group: 'a' })),
  'plain and held jobs in one call': ({ queue }, count) =>
    queue.addMany(createJobs(count).map((job, at) => (at % 2 === 0 ? job : { ...job, group: 'a' }))),
  'plain jobs between delayed and held ones': async ({ queue }, count) => {
    for (let at = 0; at < count; at++) {
      await queue.add('bulk', at % 4 === 0 ? { group: 'a' } : {})
      await queue.add('later', { delayMs: 3_600_000, ...(at % 2 === 0 && { id: `${at}` }) })
    }
  }
}

function work(queue: Queue<string>, now: () => number) {
  const starts: { value: string; atMs: number }[] = []
  void queue.work(({ value }) => void starts.push({ value, atMs: now() }), { concurrency: 3 })
  return starts
}

for (const [name, add] of Object.entries(WAYS)) {
  scenario(`jobs that fit the rate start at once: ${name}`, async (scene) => {
    const { queue, sleep, now } = scene
    await queue.setLimits({ rate: RATE })
    await add(scene, RATE.jobs)
    const starts = work(queue, now)
    while (starts.length < RATE.jobs) await sleep(500)
    assert.ok(starts[RATE.jobs - 1].atMs - starts[0].atMs < 1000)
  })

  scenario(`a backlog uses the whole rate, and an urgent job gets the next start: ${name}`, async (scene) => {
    const { queue, sleep, now } = scene
    await queue.setLimits({ rate: RATE })
    await add(scene, 3 * RATE.jobs)
    const starts = work(queue, now)

    for (let round = 0; round < 6; round++) {
      await sleep(6700)
      await queue.add(`urgent ${round}`, { priority: 9 })
      await sleep(1500)
      assert.ok(
        starts.slice(-2).some(({ value }) => value === `urgent ${round}`),
        `urgent ${round} waits`
      )
    }
    assert.ok(starts[2 * RATE.jobs].atMs - starts[0].atMs < 2.03 * RATE.perMs)
  })
}

scenario('pacing does not lower a high rate', async ({ queue, sleep, now }) => {
  await queue.setLimits({ rate: { jobs: 300, perMs: 1000 } })
  await queue.addMany(createJobs(1500))
  const starts = work(queue, now)
  while (starts.length < 1500) await sleep(1000)
  assert.ok(starts[1499].atMs - starts[0].atMs < 5300, `${starts[1499].atMs - starts[0].atMs} ms`)
})

scenario('a high rate hands out the jobs of 50 ms together', async ({ queue, sleep, now }) => {
  await queue.setLimits({ rate: { jobs: 400, perMs: 1000 } })
  await queue.addMany(createJobs(1600))
  const startsMs: number[] = []
  const handle = async () => {
    startsMs.push(now())
    await sleep(3)
  }
  void queue.work(handle, { concurrency: 50 })
  while (startsMs.length < 1000) await sleep(500)

  // These jobs take two seconds.
  const fetches = new Set(startsMs.slice(200, 1000)).size
  assert.ok(fetches <= 45, `${fetches} fetches`)
})

scenario("a paused group's backlog does not pace the other jobs", async ({ queue, sleep, now }) => {
  await queue.setLimits({ rate: RATE })
  await queue.pause({ group: 'paused' })
  await queue.addMany([...createJobs(3 * RATE.jobs, { group: 'paused' }), ...createJobs(10, { group: 'other' })])
  const starts = work(queue, now)
  while (starts.length < 10) await sleep(500)
  assert.ok(starts[9].atMs - starts[0].atMs < 1000)
})
