// Jobs with ids whose handlers threw: a stored retry with its `failedOffset`, and two failed jobs of one id.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { archived, withPortableStack } from '../archive.ts'
import { startNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000
const POLICY = { attempts: 2, backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } }

function fail(): never {
  throw withPortableStack(new Error('the gateway is down'))
}

export const failedIds = archived({
  name: 'failed-ids',
  title: 'a retry keeps its attempt, and the failed jobs of an id all run again',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const index = node.kafka.queue<string>('index', { partitions: 1 })
    const billing = node.kafka.queue<string>('billing', { partitions: 1 })
    await index.add('first', { id: 'page' })
    const working = [index.work(fail, POLICY), billing.work(fail, { attempts: 1 })]

    for (const [at, month] of ['January', 'February'].entries()) {
      await billing.add(month, { id: 'ann' })
      await eventually(async () => assertFields(await billing.counts(), { active: 0, failed: at + 1 }), WAIT_MS)
    }
    await eventually(async () => assertFields(await index.counts(), { waiting: 0, active: 0, delayed: 1 }), WAIT_MS)
    await Promise.all([index.close(), billing.close(), ...working])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const queues = ['index', 'billing'].map((name) => node.kafka.queue<string>(name))
    const [index, billing] = queues
    assert.equal(await billing.retryFailed('all'), 2)

    await node.broker.stop()
    await node.broker.clock.advance(2 * HOUR_MS)
    await node.broker.start()
    const runs: string[] = []
    const working = queues.map((queue) =>
      queue.work(({ customId, value }, { attempt }) => void runs.push(`${customId} ${value} ${attempt}`), POLICY)
    )
    await eventually(() => assert.ok(runs.length >= 3), WAIT_MS)
    for (const queue of queues) {
      const empty = { waiting: 0, active: 0, delayed: 0, failed: 0 }
      await eventually(async () => assertFields(await queue.counts(), empty), WAIT_MS)
    }
    await Promise.all([index.close(), billing.close(), ...working])
    assert.deepEqual(runs.sort(), ['ann February 1', 'ann January 1', 'page first 2'])
  }
})
