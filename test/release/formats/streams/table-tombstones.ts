// Two stopped Streams applications with a table. Compaction has since removed a tombstone that only one of them had read,
// and later a transaction marker. The offset metadata and the log's record of removals tell the two cases apart.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import { string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { archived } from '../archive.ts'
import { writeJson } from '../format.ts'
import { CONFIGS, compactUntil, readNotes, readUsers } from '../removals.ts'
import { startNode, type TestNode } from '../test-node.ts'

/** The fixture of release 0.12 lacks this file: its tables have no note of where their rows came from. */
const HAS_ORIGINS = 'has-origins.json'

export const NODE = { dataDir: 'data', config: { 'log.cleaner.backoff.ms': 50 } }

export const tableTombstones = archived({
  name: 'table-tombstones',
  title:
    'a table that has missed a tombstone deletes its row or stops, and one that has missed only a marker continues',

  async record() {
    await using node = await startNode(NODE)
    await node.admin.createTopics([{ name: 'users', configs: CONFIGS }])
    for (const key of ['ann', 'bob']) await node.producer.send('users', { key, value: 'new' })
    await runUntil(node, 'behind', ['ann', 'bob'])
    writeJson(HAS_ORIGINS, true)

    await node.producer.send('users', { key: 'bob', value: null })
    await compactUntil(node, async () => assert.deepEqual(await readUsers(node), ['ann new']))
    await runUntil(node, 'current', ['ann'])

    const writer = node.kafka.producer({ transactionalId: 'writer' })
    for (const value of ['first', 'second']) await writer.transaction((tx) => tx.send('users', { key: 'cy', value }))
    await compactUntil(node, () => assert.ok(readNotes()[0].removals?.tombstones))
  },

  async verify() {
    await using node = await startNode(NODE)
    await runUntil(node, 'current', ['ann', 'cy'])
    const behind = runUntil(node, 'behind', ['ann', 'cy'])
    await (existsSync(HAS_ORIGINS) ? behind : assert.rejects(behind, { reason: 'STATE_RECORDS_DELETED' }))
  }
})

/** Runs the application until its table has these keys, or until it fails. */
export async function runUntil(
  { broker }: TestNode,
  applicationId: string,
  keys: readonly string[],
  { input = 'users', acceptStateLoss = [] as string[] } = {}
): Promise<void> {
  const builder = new StreamsBuilder()
  builder.table(topic(input, { key: string(), value: string() }), { store: 'users' })
  await using streams = new KafkaStreams(builder.build(), {
    applicationId,
    brokers: broker.bootstrapServers,
    acceptStateLoss,
    logger: {}
  })
  streams.closed.catch(() => {})
  await streams.start()

  const listKeys = () =>
    Array.from(streams.keyValueStore('users').all(), ([key]) => key).filter((key) => key !== 'filler')
  await eventually(() => streams.error ?? assert.deepEqual(listKeys(), keys), 60_000)
  if (streams.error !== undefined) throw streams.error
}
