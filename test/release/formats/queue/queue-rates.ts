// A queue that has used three of its five daily jobs.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const DAY_MS = 86_400_000
const WAIT_MS = 60_000

export const queueRates = archived({
  name: 'queue-rates',
  title: 'a queue starts only the jobs that its daily rate has left',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<number>('mail', { partitions: 1 })
    await queue.setLimits({ rate: { jobs: 5, perMs: DAY_MS } })
    await queue.addMany([{ value: 1 }, { value: 2 }, { value: 3 }])
    const ran: number[] = []
    const working = queue.work(({ value }) => void ran.push(value))
    await eventually(async () => assert.equal(ran.length, 3), WAIT_MS)
    await Promise.all([queue.close(), working])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<number>('mail')
    await queue.addMany([{ value: 4 }, { value: 5 }])
    const ran: number[] = []
    const working = queue.work(({ value }) => void ran.push(value))
    await eventually(() => assert.equal(ran.length, 2), WAIT_MS)
    await queue.add(6)
    await eventually(async () => assert.deepEqual([(await queue.limits()).heldBy, ran], ['rate', [4, 5]]), WAIT_MS)
    await Promise.all([queue.close(), working])
  }
})
