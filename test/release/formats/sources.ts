// Runs source connectors in a standalone worker, whose offsets file is in the working directory.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { TestWorker } from '../../../packages/services/connect/test/support/test-worker.ts'
import type { TestNode } from './test-node.ts'

/** Runs the connectors until `action` resolves. The worker stores their offsets when it stops. */
export async function withSources(
  node: TestNode,
  configs: Record<string, object>,
  action: (worker: TestWorker) => Promise<void>
): Promise<void> {
  await using worker = await TestWorker.start({
    folder: process.cwd(),
    bootstrapServers: node.broker.bootstrapServers,
    worker: { 'value.converter.schemas.enable': 'false' }
  })
  for (const [name, config] of Object.entries(configs)) {
    const response = await worker.request('PUT', `/connectors/${name}/config`, config)
    assert.equal(response.status, 201, JSON.stringify(response))
  }

  await action(worker).catch(async (cause) => {
    const statuses = await worker.request('GET', '/connectors?expand=status')
    throw new Error(`${cause.message}\nThe connectors: ${JSON.stringify(statuses)}`, { cause })
  })
}

/** Waits for the expected number of records, and compares the whole topic. */
export async function assertTopic<V>(
  node: TestNode,
  topic: string,
  expected: readonly string[],
  summarize: (value: V) => string = String
): Promise<void> {
  const values = await eventually(async () => {
    const found = (await node.read(topic)).map(({ value }) => summarize(JSON.parse(String(value))))
    assert.ok(found.length >= expected.length, `${topic} has only [${found}]`)
    return found
  }, 60_000)
  assert.deepEqual(values, expected)
}
