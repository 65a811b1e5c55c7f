// Kept retries with their fields, with a failed offset and with the position of a `retryFailed`: in HELD records, and
// in a list of ids.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { PermanentError } from 'odradek'
import { archived, withPortableStack } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000
const POLICY = { backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } }

/** Leaves a retry, two jobs of `retryFailed` and a pending job, all with one id. */
async function storeRetries({ kafka }: TestNode, name: string): Promise<void> {
  const queue = kafka.queue<string>(name, { partitions: 1 })
  const working = queue.work(async ({ value }) => {
    if (value !== 'March') throw withPortableStack(new PermanentError('no account'))
    await queue.add('April', { id: 'ann' })
    throw new Error('the gateway is down')
  }, POLICY)
  for (const [failed, value] of ['January', 'February'].entries()) {
    await queue.add(value, { id: 'ann' })
    await eventually(async () => assertFields(await queue.counts(), { active: 0, failed: failed + 1 }), WAIT_MS)
  }
  await queue.add('March', { id: 'ann' })
  await eventually(async () => assertFields(await queue.counts(), { waiting: 1, delayed: 1 }), WAIT_MS)
  await Promise.all([queue.close(), working])
  await kafka.queue(name).retryFailed('all')
}

export const retryFields = archived({
  name: 'retry-fields',
  title: 'the kept retries of an id run in their order, before its pending job',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    for (const name of ['held', 'listed']) await storeRetries(node, name)

    // The deletion writes a new list, and leaves the retries where they are.
    await node.admin.deleteRecords([{ topic: 'listed.jobs', partition: 0, beforeOffset: 1 }])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await node.broker.stop()
    await node.broker.clock.advance(2 * HOUR_MS)
    await node.broker.start()

    for (const name of ['held', 'listed']) {
      const queue = node.kafka.queue<string>(name)
      const runs: string[] = []
      const working = queue.work(({ value }, { attempt }) => void runs.push(`${value} ${attempt}`), POLICY)
      await eventually(() => assert.equal(runs.length, 4), WAIT_MS)
      await Promise.all([queue.close(), working])
      assert.deepEqual(runs, ['March 2', 'January 1', 'February 1', 'April 1'])
    }
  }
})
