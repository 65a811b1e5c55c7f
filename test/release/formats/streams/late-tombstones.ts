// A stopped Streams application whose versioned table has kept a row, because its tombstone had an older timestamp.
// Compaction has removed that key and a missed tombstone, and only the offset metadata shows that the row is valid.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { archived } from '../archive.ts'
import { CONFIGS, compactUntil, readUsers } from '../removals.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { NODE } from './table-tombstones.ts'

const MINUTE_MS = 60_000

export const lateTombstones = archived({
  name: 'late-tombstones',
  title: 'a table that has kept a row newer than its tombstone stops after a missed tombstone, and deletes nothing',

  async record() {
    await using node = await startNode(NODE)
    await node.admin.createTopics([{ name: 'users', configs: CONFIGS }])
    const timestamp = Date.now() - MINUTE_MS
    for (const key of ['ann', 'bob']) await node.producer.send('users', { key, value: 'new', timestamp })
    await node.producer.send('users', { key: 'ann', value: null, timestamp: timestamp - 1 })
    {
      await using streams = create(node)
      await streams.start()
      await eventually(async () => {
        const [{ offsets }] = (await node.admin.listConsumerGroupOffsets(['site'])).values()
        assert.equal(offsets.get('users-0')?.offset, 3)
      }, MINUTE_MS)
    }

    await node.producer.send('users', { key: 'bob', value: null })
    await compactUntil(node, async () => assert.deepEqual(await readUsers(node), []))
  },

  async verify() {
    await using node = await startNode(NODE)
    await using streams = create(node)
    streams.closed.catch(() => {})
    streams.start().catch(() => {})
    await eventually(() => assert.ok(streams.error), MINUTE_MS)
    await assert.rejects(streams.closed, { reason: 'STATE_RECORDS_DELETED', message: /newer than its tombstone/ })
  }
})

function create({ broker }: TestNode): KafkaStreams {
  const builder = new StreamsBuilder()
  builder.table(topic('users', { key: string(), value: string() }), { store: 'users', historyMs: 60 * MINUTE_MS })
  return new KafkaStreams(builder.build(), { applicationId: 'site', brokers: broker.bootstrapServers, logger: {} })
}
