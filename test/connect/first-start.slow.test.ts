// Workers that start together, on brokers that have none of their topics yet.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import type { SourceConnector } from '@odradek/connect'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { TestCluster } from './cluster.ts'

const single: SourceConnector = {
  type: 'source',
  name: 'single',
  version: '1',
  async *read({ settings, signal }) {
    yield { topic: 'out', value: settings.name, partition: {}, offset: { isSent: true } }
    if (!signal.aborted) await once(signal, 'abort')
  }
}

test('workers read their configs, states and offsets although the brokers learn of the topics late', async () => {
  await using cluster = await TestCluster.start({ connectors: [single], metadataDelayMs: 300 })
  const workers = await Promise.all([cluster.add(), cluster.add()])
  await eventually(async () => {
    const { status } = await workers[0].request('PUT', '/connectors/a/config', { 'connector.class': 'single' })
    assert.ok(status < 300)
  })
  for (const { herder } of workers)
    await eventually(async () => {
      assert.equal(herder.connectorStatus('a').tasks[0].state, 'RUNNING')
      assert.deepEqual(await herder.connectorOffsets('a'), [{ partition: {}, offset: { isSent: true } }])
    })
})

test('a leader without a REST interface fences for the tasks of other workers', async () => {
  const worker = { 'exactly.once.source.support': 'enabled' }
  await using cluster = await TestCluster.start({ connectors: [single], worker })
  const { herder: leader } = await cluster.add({}, false)
  await cluster.add({}, false)
  const names = ['a', 'b']
  for (const name of names) await eventually(() => leader.configure({ name, 'connector.class': 'single' }))
  await eventually(async () => {
    for (const name of names) assert.equal((await leader.connectorOffsets(name)).length, 1, name)
    assert.equal(new Set(names.map((name) => leader.connectorStatus(name).tasks[0].worker_id)).size, 2)
  }, 50_000)
})
