// A restore keeps a batch's last job behind the others, and brings back no cancelled job.
import assert from 'node:assert/strict'
import type { Queue } from '@odradek/queue'
import { type Fixture, scenario, WITH_SHARES } from '../support/restore-fixture.ts'

const TOPICS = ['mail.jobs', 'mail.jobs.failed']

const addBatch = (queue: Queue<string>, batch: string, parts: string[]) =>
  queue.addMany(
    [...parts, 'last'].map((part) => ({ value: `${batch} ${part}`, group: 'g', batch, isLast: part === 'last' }))
  )

/** Runs a worker for 30 s, and returns the jobs in the order in which they ended. */
async function work(site: Fixture, queue: Queue<string>, handle: (value: string, signal: AbortSignal) => unknown) {
  const stop = new AbortController()
  const ended: string[] = []
  const options = { concurrency: 10, backoff: { initialMs: 100 }, signal: stop.signal }
  const working = queue.work(async ({ value }, { signal }) => {
    await handle(value, signal)
    ended.push(value)
  }, options)
  await site.sleep(30_000)
  stop.abort()
  await working
  return ended
}

for (const isPointInTime of [false, true]) {
  scenario(
    `a restore keeps batches, cancellations and group limits${isPointInTime ? ', as of a time' : ''}`,
    { settings: WITH_SHARES },
    async (site) => {
      await using queue = site.kafka.queue<string>('mail')
      await queue.setLimits({ group: 'g', concurrency: 7 })
      await addBatch(queue, 'kept', ['done', 'running'])
      await addBatch(queue, 'cancelled', ['running'])
      await work(site, queue, async (value, signal) => {
        while (value.endsWith('running')) {
          signal.throwIfAborted()
          await site.sleep(500)
        }
      })
      await addBatch(queue, 'held', ['part'])
      await queue.cancel({ group: 'g', batch: 'cancelled' })
      await site.backUp({ topics: TOPICS })

      const asOfMs = isPointInTime ? site.pause() : undefined
      if (isPointInTime) {
        await work(site, queue, () => {})
        await queue.trim()
        await site.backUp({ topics: TOPICS })
      }
      await site.admin.deleteTopics(TOPICS)
      await site.restore({ topics: TOPICS, asOfMs })

      assert.deepEqual((await queue.limits()).groups, [{ group: 'g', pause: null, concurrency: 7 }])
      const delaysMs: Record<string, number> = { 'held part': 5000, 'kept running': 12_000 }
      const ended = await work(site, queue, (value) => site.sleep(delaysMs[value] ?? 0))
      assert.deepEqual(ended, ['held part', 'held last', 'kept running', 'kept last'])
    }
  )
}
