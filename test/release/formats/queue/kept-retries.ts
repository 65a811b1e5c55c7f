// A kept retry ahead of its id's pending job, and a job that was postponed in its first attempt.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { RetryLater } from 'odradek'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000
const POLICY = { backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } }

export const keptRetries = archived({
  name: 'kept-retries',
  title: 'a kept retry runs before the pending job of its id, and a postponed job keeps its attempt',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const billing = node.kafka.queue<string>('billing', { partitions: 1 })
    await billing.add('January', { id: 'ann' })
    const working = billing.work(async ({ customId }) => {
      if (customId === undefined) throw new RetryLater({ afterMs: HOUR_MS })
      await billing.addMany([{ value: 'February', id: 'ann' }, { value: 'postponed' }])
      throw new Error('the gateway is down')
    }, POLICY)
    await eventually(async () => assertFields(await billing.counts(), { waiting: 1, delayed: 2 }), WAIT_MS)
    await Promise.all([billing.close(), working])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const billing = node.kafka.queue<string>('billing')
    assertFields(await billing.listDelayed({ id: 'ann' }), [{ value: 'January', attempts: 1 }])

    await node.broker.stop()
    await node.broker.clock.advance(2 * HOUR_MS)
    await node.broker.start()
    const runs: string[] = []
    const working = billing.work(({ value }, { attempt }) => void runs.push(`${value} ${attempt}`), POLICY)
    await eventually(() => assert.equal(runs.length, 3), WAIT_MS)
    await Promise.all([billing.close(), working])
    assert.deepEqual(
      runs.filter((run) => run !== 'postponed 1'),
      ['January 2', 'February 1']
    )
  }
})
