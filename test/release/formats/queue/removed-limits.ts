// A queue whose declared limits an operator has removed. The controller stores them as `none`.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const limits = { concurrency: 1, rate: { jobs: 1, perMs: 86_400_000 } }
const REMOVED = { concurrency: null, rate: null }

export const removedLimits = archived({
  name: 'removed-limits',
  title: 'a worker does not set the declared limits that an operator has removed',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<number>('sms', { limits })
    await queue.addMany([{ value: 1 }, { value: 2 }])
    assertFields(await queue.limits(), limits)
    await queue.setLimits(REMOVED)
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<number>('sms', { limits })
    const ran: number[] = []
    const working = queue.work(({ value }) => void ran.push(value))
    await eventually(() => assert.deepEqual(ran, [1, 2]), 60_000)
    assertFields(await queue.limits(), REMOVED)
    await Promise.all([queue.close(), working])
  }
})
