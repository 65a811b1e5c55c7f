// A stopped Streams application with a stream-stream join on disk, and a store whose join log has sealed files, several
// commits in its last file, and a deletion.
import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { string, topic } from 'odradek'
import { JoinWindows, KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { fromLatin1, intText, longText } from '../../../../packages/libraries/streams/src/state/bytes.ts'
import { joinStore } from '../../../../packages/libraries/streams/src/state/create-store.ts'
import { DiskStorage } from '../../../../packages/libraries/streams/src/state/disk/disk-storage.ts'
import { archived } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000
const TEXT = { key: string(), value: string() }
const ENTRY_COUNT = 500
const DELETED = 7

export const joinLogs = archived({
  name: 'join-logs',
  title: 'a stream join finds its earlier records in its files without a restoration, and in its changelogs',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['orders', 'payments', 'paid'] })
    for (const key of ['a', 'b', 'c']) await node.producer.send('orders', { key, value: `order ${key}` })
    await pay(node, 'a', ['order a'])
    assert.ok(readdirSync('state/shop/0_0').some((name) => name.startsWith('stores.mdb-join-')))

    const { storage, store } = await openStore()
    for (let at = 0; at < ENTRY_COUNT; at++) {
      store.restore(changelogRecord(at, `value ${at}`))
      if (at % 30 === 0) storage.commit(new Map([['s', at + 1]]))
    }
    store.restore(changelogRecord(DELETED, null))
    storage.commit(new Map([['s', ENTRY_COUNT + 1]]))
    await storage.close()
  },

  async verify() {
    const { storage, store } = await openStore()
    assert.equal(storage.storeOffset('s'), ENTRY_COUNT + 1)
    for (let at = 0; at < ENTRY_COUNT; at++)
      assert.deepEqual([...store.fetch(`key ${at % 90}`, at, at)], at === DELETED ? [] : [[at, `value ${at}`]])
    await storage.close()

    await using node = await startNode({ dataDir: 'data' })
    assert.equal(await pay(node, 'b', ['order a', 'order b']), 0)
    rmSync('state', { recursive: true })
    assert.equal(await pay(node, 'c', ['order a', 'order b', 'order c']), 5)
  }
})

function changelogRecord(at: number, value: string | null) {
  const key = fromLatin1(`key ${at % 90}${longText(at)}${intText(at)}`)
  return { key, value: value === null ? null : Buffer.from(value), timestamp: at, headers: [] }
}

async function openStore() {
  const storage = await DiskStorage.open(createNodeWorld(), 'sealed', { joinRowsMax: 200 })
  const builder = joinStore('s', { ...TEXT, sizeMs: HOUR_MS, retentionMs: HOUR_MS })
  const store = builder.build()
  const open = (part?: string) => storage.open(builder, part)
  store.init({ serdes: {}, changelogTopic: 'changelog', record: assert.fail, log() {}, open })
  return { storage, store }
}

/** Sends a payment, and runs the application until it has the results. Returns the number of restored records. */
async function pay(node: TestNode, key: string, expected: readonly string[]): Promise<number> {
  await node.producer.send('payments', { key, value: 'payment' })
  const builder = new StreamsBuilder()
  builder
    .stream(topic('orders', TEXT))
    .join(builder.stream(topic('payments', TEXT)), (order) => order, new JoinWindows(HOUR_MS, { graceMs: 0 }), {
      store: 'paid'
    })
    .to(topic('paid', TEXT))

  let restoredCount = 0
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'shop',
    brokers: node.broker.bootstrapServers,
    logger: {},
    stateDir: 'state',
    commitIntervalMs: 100,
    stateRestoreListener: {
      onBatchRestored(_partition, _store, _offset, count) {
        restoredCount += count
      }
    }
  })
  await streams.start()
  await eventually(async () => {
    const results = (await node.read('paid')).map(({ value }) => String(value))
    assert.deepEqual(results, expected)
  }, WAIT_MS)
  return restoredCount
}
