// Retries with and without the optional `error` in the JSON of `queue.retry`.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { RetryLater } from 'odradek'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000

export const retryErrors = archived({
  name: 'retry-errors',
  title: 'a job that waits for a retry is listed with its last error',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('mail', { partitions: 1 })
    await queue.addMany([{ value: 'failing' }, { value: 'postponed' }])
    const fail = ({ value }: { value: string }) =>
      Promise.reject(value === 'failing' ? new RangeError('bounced') : new RetryLater({ afterMs: 2 * HOUR_MS }))
    const working = queue.work(fail, { backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } })
    await eventually(async () => assert.equal((await queue.counts()).delayed, 2), WAIT_MS)
    await Promise.all([queue.close(), working])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await using queue = node.kafka.queue<string>('mail')
    const jobs = (await queue.listDelayed()).map(({ value, attempts, error }) => ({ value, attempts, error }))
    assert.deepEqual(jobs, [
      { value: 'failing', attempts: 1, error: { name: 'RangeError', message: 'bounced' } },
      { value: 'postponed', attempts: 0, error: undefined }
    ])
  }
})
