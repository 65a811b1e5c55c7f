// A batch with its last job, the cancellation of a released job, and the pause and concurrency of a group.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const WAIT_MS = 60_000

export const jobBatches = archived({
  name: 'job-batches',
  title: 'a last job waits for its batch, a cancelled job stays cancelled, and a group keeps its settings',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const pages = node.kafka.queue<string>('pages')
    await pages.add('cancelled', { group: 'gone', batch: 'doc' })
    const consumer = node.kafka.shareConsumer({ groupId: 'pages.jobs', shareAcknowledgementMode: 'explicit' })
    consumer.subscribe(['pages.jobs'])
    await eventually(async () => assert.equal((await consumer.poll({ timeoutMs: 500 })).toArray().length, 1), WAIT_MS)
    await consumer.close()
    await pages.cancel({ group: 'gone' })

    await pages.pause({ group: 'acme' })
    await pages.setLimits({ group: 'acme', concurrency: 3 })
    await pages.addMany([
      { value: 'last', group: 'acme', batch: 'doc', isLast: true, priority: 9 },
      { value: 'part', group: 'acme', batch: 'doc', id: 'first' }
    ])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const pages = node.kafka.queue<string>('pages')
    assert.partialDeepStrictEqual((await pages.limits()).groups, [
      { group: 'acme', concurrency: 3, pause: { until: null } }
    ])
    await pages.resume({ group: 'acme' })

    const runs: string[] = []
    const working = pages.work(({ value }) => void runs.push(value))
    await eventually(
      async () => assert.partialDeepStrictEqual(await pages.counts(), { waiting: 0, active: 0 }),
      WAIT_MS
    )
    await Promise.all([pages.close(), working])
    assert.deepEqual(runs, ['part', 'last'])
  }
})
