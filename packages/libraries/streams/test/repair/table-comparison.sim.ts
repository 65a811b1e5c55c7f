// The comparison of a store's keys with a topic, in several passes and while the topic is compacted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Semaphore } from '@odradek/base'
import { type Serde, string } from '@odradek/client'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { type ComparisonOptions, TableComparison } from '../../src/repair/table-comparison.ts'
import type { StoredKeys } from '../../src/state/store-base.ts'

const configs = { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0.01' }

function scenario(title: string, run: (cluster: SimulatedCluster) => Promise<void>): void {
  test(title, () =>
    withCluster({ settings: { 'log.cleaner.backoff.ms': '200' } }, async (cluster) => {
      await cluster.admin.createTopics([{ name: 'users', numPartitions: 1, configs }])
      await run(cluster)
    })
  )
}

/** Each key gets its own batch and segment. */
async function send(cluster: SimulatedCluster, keys: readonly string[]): Promise<void> {
  await using producer = cluster.kafka.producer()
  for (const key of keys) {
    await producer.send('users', { key, value: 'user' })
    await cluster.sleep(300)
  }
}

const storeOf = (texts: readonly string[]): StoredKeys => ({
  sizeMax: texts.length,
  entries: () => texts.map((text): [string, number] => [text, -1]).values(),
  read: (text) => text,
  write: String
})

async function findMissing(cluster: SimulatedCluster, store: StoredKeys, options: Partial<ComparisonOptions> = {}) {
  const comparison = new TableComparison({
    topic: 'users',
    partition: 0,
    offset: 0,
    keySerde: string() as Serde<unknown>,
    createConsumer: () => cluster.kafka.consumer({ maxPartitionFetchBytes: 1, prefetchBytes: 1, maxPollRecords: 1 }),
    readers: new Semaphore(() => 1),
    slices: { isSliceOver: () => false, yield: async () => {} },
    signal: new AbortController().signal,
    ...options
  })
  const passes: unknown[][] = []
  for await (const rows of comparison.passes(store)) passes.push(await Array.fromAsync(rows, ({ key }) => key?.value))
  return passes
}

scenario('a table with more keys than one pass holds is compared in several', async (cluster) => {
  await send(cluster, ['b', 'c', 'e', 'x'])
  assert.deepEqual(await findMissing(cluster, storeOf([...'abcdefg']), { passKeysMax: 4 }), [['a'], ['d', 'f'], ['g']])
})

scenario('a key whose record is replaced ahead of the reader is not missing', async (cluster) => {
  await send(cluster, [...'abcdefgh'])
  const load = (bytes: Buffer) => (String(bytes) === 'a' ? send(cluster, [...'uvwhxyz']) : undefined)
  const keySerde = { ...string(), load } as Serde<unknown>
  assert.deepEqual(await findMissing(cluster, storeOf([...'ahq']), { keySerde }), [['q']])
})

scenario('a key that an earlier schema has stored is found, but cannot be deleted', async (cluster) => {
  await send(cluster, ['a'])
  const store = {
    ...storeOf(['1a', '1b', '2c']),
    read: (text: string) => text.slice(1),
    write: (key: unknown) => `2${key}`
  }
  assert.deepEqual((await findMissing(cluster, store)).flat(), [undefined, 'c'])
})
