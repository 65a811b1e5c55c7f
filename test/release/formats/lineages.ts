// A delayed job and a dead letter, with the headers by which a point-in-time restore follows a job across its ids.
import assert from 'node:assert/strict'
import { readLineage } from '@odradek/queue/internal'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { archived, withPortableStack } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000

export const lineages = archived({
  name: 'lineages',
  title: 'a job keeps its lineage when its delay ends and when it is retried by hand',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('mail', { partitions: 1 })
    await queue.add('delayed', { key: 'delayed', delayMs: HOUR_MS })
    // With a delay, the job fails under an id that is not its first.
    await queue.add('failed', { key: 'failed', delayMs: 100 })
    const failed = await eventually(() => findLineage(node, 'failed'), WAIT_MS)
    writeJson('failed.json', failed)

    const working = queue.work(() => Promise.reject(withPortableStack(new Error('no gateway'))), { attempts: 1 })
    await eventually(async () => assertFields(await queue.counts(), { active: 0, delayed: 1, failed: 1 }), WAIT_MS)
    await Promise.all([queue.close(), working])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const failed = readJson<{ id: string; addedMs: number }>('failed.json')
    await node.kafka.queue<string>('mail').retryFailed('all')
    await eventually(async () => assertFields(await findLineage(node, 'failed'), { ...failed, manualRetries: 1 }))

    await node.broker.stop()
    await node.broker.clock.advance(2 * HOUR_MS)
    await node.broker.start()
    const delayed = await eventually(() => findLineage(node, 'delayed'), WAIT_MS)
    assert.ok(delayed.addedMs <= failed.addedMs)
  }
})

async function findLineage(node: TestNode, key: string) {
  const record = (await node.read('mail.jobs')).findLast((each) => String(each.key) === key)
  return (record && readLineage(record)) ?? assert.fail(`The queue has no job "${key}" with a lineage`)
}
