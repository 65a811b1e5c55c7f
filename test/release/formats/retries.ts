// A queue with jobs in backoff, which are stored with their identity and the attempts that they have used.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { Job } from 'odradek'
import { archived, withPortableStack } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode } from './test-node.ts'

const HOUR_MS = 3_600_000
const POLICY = { attempts: 2, backoff: { initialMs: HOUR_MS, maxMs: HOUR_MS } }

const identify = ({ id, key, value, timestamp, headers }: Job<string>): string =>
  `${value} ${id} ${key} ${timestamp} ${headers.find((header) => header.key === 'tenant')?.value}`

export const retries = archived({
  name: 'retries',
  title: 'a job in backoff keeps its identity, its due time and its remaining attempts',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('mail', { partitions: 2 })
    for (const value of ['fails', 'recovers'])
      await queue.add(value, { key: `key-${value}`, headers: { tenant: 'tea' } })

    const jobs: string[] = []
    const working = queue.work((job) => {
      jobs.push(identify(job))
      throw withPortableStack(new Error('the gateway is down'))
    }, POLICY)
    await eventually(async () => assertFields(await queue.counts(), { waiting: 0, active: 0, delayed: 2 }), 60_000)
    writeJson('due.json', (await queue.listDelayed()).map(({ deliverAt }) => deliverAt).sort())
    await Promise.all([queue.close(), working])
    writeJson('jobs.json', jobs.sort())
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('mail')
    assertFields(await queue.counts(), { waiting: 0, active: 0, delayed: 2, failed: 0 })
    assert.deepEqual((await queue.listDelayed()).map(({ deliverAt }) => deliverAt).sort(), readJson('due.json'))

    await node.broker.stop()
    await node.broker.clock.advance(2 * HOUR_MS)
    await node.broker.start()
    const runs: string[] = []
    const working = queue.work((job, { attempt }) => {
      runs.push(`${identify(job)} attempt ${attempt}`)
      if (job.value === 'fails') throw new Error('the gateway is still down')
    }, POLICY)
    await eventually(
      async () => assertFields(await queue.counts(), { waiting: 0, active: 0, delayed: 0, failed: 1 }),
      60_000
    )
    assertFields(await queue.listFailed(), [{ value: 'fails', attempts: 2 }])
    await Promise.all([queue.close(), working])
    assert.deepEqual(
      runs.sort(),
      readJson<string[]>('jobs.json').map((job) => `${job} attempt 2`)
    )
  }
})
