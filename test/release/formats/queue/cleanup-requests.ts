// A resolution record whose key asks the leader to erase a removed job.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const TOPIC = 'mail.jobs.failed'
const WAIT_MS = 60_000

export const cleanupRequests = archived({
  name: 'cleanup-requests',
  title: 'a job that was removed just before the shutdown is erased',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    await using queue = node.kafka.queue<number>('mail', { partitions: 1 })
    await queue.setUp()
    await node.kafka.producer().sendBatch(TOPIC, [{ value: '1' }, { value: '2' }])
    await queue.removeFailed([(await queue.listFailed())[1].id])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await using queue = node.kafka.queue<number>('mail')
    await eventually(async () => {
      await node.broker.clock.advance(10_000)
      const [start] = (await node.admin.listOffsets([{ topic: TOPIC, partition: 0, spec: 'earliest' }])).values()
      assert.ok(start.offset >= 2)
    }, WAIT_MS)
    const values = (await queue.listFailed()).map(({ value }) => value)
    assert.deepEqual(values, [1])
  }
})
