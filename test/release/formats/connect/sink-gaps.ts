// An appending sink that started after the first record of its topic had expired. Only the metadata of its committed
// offset shows that it lacks rows.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import type { HttpRequest } from '@odradek/world'
import { archived } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { MOCK_URL, withWorker } from './worker.ts'

const WEBHOOK = {
  'connector.class': 'HttpSink',
  topics: 'orders',
  'http.url': `${MOCK_URL}/webhook`,
  'value.converter': 'org.apache.kafka.connect.storage.StringConverter'
}

export const sinkGaps = archived({
  name: 'sink-gaps',
  title: 'a sink that has missed records applies one repeated snapshot, and skips the next',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['orders'] })
    for (const value of ['expired', 'kept']) await send(node, value, { 'odradek.generation': 'complete:1' })
    await node.admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 1 }])
    await assertPosted(node, ['kept'])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await send(node, 'applied', { 'odradek.generation': 'complete:2', 'odradek.repeated': 'rows:1' })
    await send(node, 'skipped', { 'odradek.generation': 'complete:3', 'odradek.repeated': 'rows:2' })
    await send(node, 'new', { 'odradek.generation': 'complete:3' })
    await assertPosted(node, ['applied', 'new'])
  }
})

const send = ({ producer }: TestNode, value: string, headers: Record<string, string>) =>
  producer.send('orders', { value, headers })

async function assertPosted(node: TestNode, expected: readonly string[]): Promise<void> {
  const posted: string[] = []
  const mock = ({ body }: HttpRequest) => {
    posted.push(String(body))
    return { status: 200, body: Buffer.alloc(0) }
  }
  await withWorker(node, { mode: 'standalone', connectors: { webhook: WEBHOOK }, postgresPort: 0, mock }, () =>
    eventually(() => assert.deepEqual(posted, expected), 30_000)
  )
}
