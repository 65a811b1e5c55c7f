// A paused queue with a concurrency and a rate, and a queue that a worker has paused.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { RetryLater } from 'odradek'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000

export const queueLimits = archived({
  name: 'queue-limits',
  title: 'a queue keeps its pause and limits, and runs its job after resume()',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('sms', { partitions: 1 })
    await queue.setLimits({ concurrency: 3, rate: { jobs: 100, perMs: 1000 } })
    await queue.pause()
    await queue.add('held')
    writeJson('limits.json', await queue.limits())

    const mail = node.kafka.queue<string>('mail', { partitions: 1 })
    await mail.add('refused')
    const working = mail.work(() => Promise.reject(new RetryLater({ afterMs: HOUR_MS, pauseQueue: true })))
    await eventually(async () => assert.equal((await mail.limits()).pause?.by, 'worker'), WAIT_MS)
    writeJson('worker-pause.json', await mail.limits())
    await Promise.all([mail.close(), working])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('sms')
    const recorded = (file: string) => ({ concurrencyPerGroup: null, ...readJson<object>(file) })
    assert.deepEqual(await queue.limits(), recorded('limits.json'))
    assert.deepEqual(await node.kafka.queue('mail').limits(), recorded('worker-pause.json'))

    await queue.resume()
    const ran = Promise.withResolvers<string>()
    const working = queue.work(({ value }) => ran.resolve(value))
    assert.equal(await Promise.race([ran.promise, working]), 'held')
    await queue.close()
  }
})
