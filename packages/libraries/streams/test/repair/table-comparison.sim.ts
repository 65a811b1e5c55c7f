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

async function compare(cluster: SimulatedCluster, store: StoredKeys, options: Partial<ComparisonOptions> = {}) {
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
  return { passes, comparison }
}

const findMissing = async (...args: Parameters<typeof compare>) => (await compare(...args)).passes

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

/** A key with a minus sign gets a tombstone. */
async function sendBatch(cluster: SimulatedCluster, keys: readonly string[]): Promise<void> {
  await using producer = cluster.kafka.producer()
  const records = keys.map((key) => (key.startsWith('-') ? { key: key.slice(1), value: null } : { key, value: 'user' }))
  await producer.sendBatch('users', records)
}

scenario('a row of which only a tombstone is left is not missing, and the table must read it', async (cluster) => {
  await sendBatch(cluster, ['a', '-b', '-c', '-a', '-b', '-x'])
  const rows: [keys: string, missing: string[], awaitedOffset: number][] = [
    ['ad', ['d'], 0],
    ['abd', ['d'], 2],
    ['abc', [], 3]
  ]
  for (const [keys, missing, awaitedOffset] of rows) {
    const { passes, comparison } = await compare(cluster, storeOf([...keys]))
    assert.deepEqual([passes, comparison.awaitedOffset, comparison.endOffset], [[missing], awaitedOffset, 6], keys)
  }

  const inPasses = await compare(cluster, storeOf([...'cb']), { passKeysMax: 2 })
  assert.deepEqual([inPasses.passes.flat(), inPasses.comparison.awaitedOffset], [[], 3])
})

scenario('a key that cannot be read is reported, and one that is read as null belongs to no row', async (cluster) => {
  await sendBatch(cluster, ['a', 'b', 'c'])
  const readings = { isNull: () => null, isUnreadable: () => assert.fail('not a key') }
  for (const [name, read] of Object.entries(readings)) {
    const keySerde = { ...string(), deserialize: (bytes: Buffer) => (String(bytes) === 'b' ? read() : String(bytes)) }
    const store = storeOf(['a', 'c', 'null'])
    const { passes, comparison } = await compare(cluster, store, { keySerde: keySerde as Serde<unknown> })
    assert.deepEqual([passes, comparison.hasUnreadableKeys], [[['null']], name === 'isUnreadable'])
  }
})

scenario(
  'a stored key that cannot be read is missing only without a record, and cannot be deleted',
  async (cluster) => {
    await sendBatch(cluster, ['a'])
    const store = { ...storeOf([...'ab']), read: () => assert.fail('not a key') }
    assert.deepEqual(await findMissing(cluster, store), [[undefined]])
  }
)

scenario('the partition of an empty store is not read', async (cluster) => {
  assert.deepEqual(await findMissing(cluster, storeOf([]), { createConsumer: () => assert.fail('a reader') }), [[]])
})
