// A table whose source topic is its changelog, when its committed offset is reported as missing or a query fails.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import type { Consumer } from '@odradek/client'
import { KeyQuery, StreamsBuilder, type Topology } from '../../src/index.ts'
import { exactlyOnce, text } from '../simulated.ts'
import { type App, scenario } from './app.ts'

function table(): Topology {
  const builder = new StreamsBuilder()
  builder
    .table('in', { ...text, store: 's' })
    .toStream()
    .to('out', text)
  return builder.build({ topologyOptimization: 'reuse.ktable.source.topics' })
}

/** Starts the application, and waits until it has committed the row `k`. */
async function startWithRow(app: App) {
  const streams = await app.start(exactlyOnce, table())
  await app.send('a')
  await app.untilCommitted(1)
  return streams
}

/** The lookup with which a consumer finds its own position still gets the offsets. */
async function hideOffsets({ cluster }: App): Promise<Disposable> {
  await using consumer = cluster.kafka.consumer()
  const prototype: Consumer = Object.getPrototypeOf(consumer)
  const committed = mock.method(prototype, 'committed', async () => new Map())
  return { [Symbol.dispose]: () => committed.mock.restore() }
}

for (const writer of ['this instance', 'an earlier instance']) {
  scenario(`a task that restarts without offsets keeps the rows of ${writer}`, async (app, cluster) => {
    let streams = await startWithRow(app)
    if (writer === 'an earlier instance') {
      await streams.close()
      streams = await app.start(exactlyOnce, table())
    }

    using _hidden = await hideOffsets(app)
    const refusal = cluster.inject('TxnOffsetCommit', { error: 'ILLEGAL_GENERATION', times: 1 })
    await cluster.send('in', [['other', 'b']])
    await cluster.until(async () => (await cluster.values('out')).includes('b'))

    assert.equal(refusal.count, 1)
    assert.equal(streams.keyValueStore('s').get('k'), 'a')
    assert.deepEqual(await cluster.values('out'), ['a', 'b'])
  })
}

scenario('a table that starts without offsets reads its topic from the beginning', async (app, cluster) => {
  await (await startWithRow(app)).close()

  using _hidden = await hideOffsets(app)
  const streams = await app.start(exactlyOnce, table())
  await cluster.send('in', [['other', 'b']])
  await cluster.until(async () => (await cluster.values('out')).includes('b'))
  assert.equal(streams.keyValueStore('s').get('k'), 'a')
})

scenario('a query that fails in the store is not reported as a missing key', async (app) => {
  const streams = await startWithRow(app)
  const query = KeyQuery.withKey<string, string>('k')
  assert.equal(streams.query({ store: 's', query }).onlyPartitionResult, 'a')

  query.run = () => assert.fail('the value is unreadable')
  assert.throws(() => streams.query({ store: 's', query }).onlyPartitionResult, { code: 'STORE_UNAVAILABLE' })
})
