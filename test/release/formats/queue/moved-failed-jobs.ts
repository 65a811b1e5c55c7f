// Failed jobs that a removal has moved behind a newer one, with the header `dlq.moved.from`.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { archived, withPortableStack } from '../archive.ts'
import { startNode } from '../test-node.ts'

const WAIT_MS = 60_000

export const movedFailedJobs = archived({
  name: 'moved-failed-jobs',
  title: 'failed jobs keep their order after the removal of a newer one',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<number>('mail', { partitions: 1 })
    await queue.addMany([1, 2, 3, 4].map((value) => ({ value })))
    const working = queue.work(() => Promise.reject(withPortableStack(new Error('bounced'))), { attempts: 1 })
    await eventually(async () => assert.equal((await queue.counts()).failed, 4), WAIT_MS)
    await queue.removeFailed([(await queue.listFailed())[2].id])
    // A call that selects nothing erases at once.
    await queue.removeFailed([])
    await Promise.all([queue.close(), working])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await using queue = node.kafka.queue<number>('mail')
    const values = (await queue.listFailed()).map(({ value }) => value)
    assert.deepEqual(values, [1, 2, 4])
    assert.equal(await queue.retryFailed('all'), 3)
  }
})
