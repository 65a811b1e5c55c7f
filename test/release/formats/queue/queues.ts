// A data directory with a queue that has finished, waiting, delayed, failed and parked jobs.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { writeParkedJobs } from '@odradek/testkit/parked-jobs'
import { type Job, PermanentError } from 'odradek'
import { archived, withPortableStack } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const RETRYING = Array.from({ length: 80 }, (_, index) => `retrying-${index}`)
const WAITING = ['waiting-1', 'waiting-2']

const toJobs = (values: readonly string[]) => values.map((value) => ({ value, key: `key-${value}` }))

export const queues = archived({
  name: 'queues',
  title: 'waiting, parked, delayed and retried jobs run once, and finished jobs do not run again',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('mail', { partitions: 1 })
    await queue.add('delayed', { key: 'key-delayed', delayMs: HOUR_MS })
    await queue.addMany(toJobs(['finished', 'failed', 'failed-and-removed']))

    const worker = node.kafka.queue<string>('mail')
    const handler = ({ value }: Job<string>) => {
      if (value.startsWith('failed')) throw withPortableStack(new PermanentError('no such address'))
    }
    const working = worker.work(handler)
    await eventually(async () => assertFields(await queue.counts(), { waiting: 0, active: 0, failed: 2 }))
    await Promise.all([worker.close(), working])
    const jobs = toJobs(RETRYING).map(({ key, value }) => ({ key, value: JSON.stringify(value), timestamp: 1 }))
    await writeParkedJobs(node.kafka, { topic: 'mail.jobs', groupId: 'mail.jobs', jobs })

    const removed = (await queue.listFailed()).filter(({ value }) => value === 'failed-and-removed')
    await queue.removeFailed(removed.map(({ id }) => id))
    await queue.addMany(toJobs(WAITING))
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('mail')
    assertFields(await queue.counts(), { waiting: RETRYING.length + WAITING.length, active: 0, delayed: 1, failed: 1 })
    assertFields(await queue.listDelayed(), [{ value: 'delayed' }])
    assertFields(await queue.listFailed(), [
      { value: 'failed', error: { name: 'PermanentError', message: 'no such address' }, attempts: 1 }
    ])

    await queue.addMany(toJobs(['new']))
    await assertWorkerRuns(node, [...RETRYING, ...WAITING, 'new'])

    await queue.retryFailed('all')
    await node.broker.stop()
    await node.broker.clock.advance(HOUR_MS)
    await node.broker.start()
    await assertWorkerRuns(node, ['delayed', 'failed'])
    assertFields(await queue.counts(), { waiting: 0, active: 0, delayed: 0, failed: 0 })
  }
})

/** Runs a new worker until no job is due. */
async function assertWorkerRuns({ kafka }: TestNode, expected: readonly string[]): Promise<void> {
  const queue = kafka.queue<string>('mail')
  const runs: string[] = []
  const working = queue.work(({ key, value }) => runs.push(`${key} ${value}`), { concurrency: 100 })
  await eventually(async () => assertFields(await queue.counts(), { waiting: 0, active: 0 }), 60_000)
  await Promise.all([queue.close(), working])
  assert.deepEqual(runs.sort(), expected.map((value) => `key-${value} ${value}`).sort())
}
