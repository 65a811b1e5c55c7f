// The rate record of a queue that has used four of its five daily jobs, under two leader epochs.
import assert from 'node:assert/strict'
import { ExtensionValue } from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { archived } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'

const WAIT_MS = 60_000

/** Adds two jobs, and waits until the `expected` ones have run. */
async function runJobs({ kafka }: TestNode, expected: string[]): Promise<void> {
  const queue = kafka.queue<string>('mail', { limits: { rate: { jobs: 5, perMs: 86_400_000 } } })
  await queue.addMany([{ value: 'a' }, { value: 'b' }])
  const ran: string[] = []
  const working = queue.work(({ value }) => void ran.push(value))
  const heldBy = expected.length < 2 ? 'rate' : null
  await eventually(async () => assert.deepEqual([(await queue.limits()).heldBy, ran], [heldBy, expected]), WAIT_MS)
  await Promise.all([queue.close(), working])
}

export const rateRecords = archived({
  name: 'rate-records',
  title: 'a queue starts only the job that its rate record has left',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    await runJobs(node, ['a', 'b'])
    await node.broker.stop()
    await node.broker.start()
    await runJobs(node, ['a', 'b'])

    const states = await node.read('__share_group_state')
    assert.ok(states.some(({ key }) => key?.readInt16BE(0) === ExtensionValue.RATE_RECORD))
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await runJobs(node, ['a'])
  }
})
