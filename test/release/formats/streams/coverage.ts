// A stopped Streams application with a global table on disk, whose checkpoint has a coverage. Compaction has since
// removed a tombstone. The checkpoint is younger than the topic's retention, so only the coverage reveals the loss.
import assert from 'node:assert/strict'
import { createNodeWorld } from '@odradek/world/node'
import { string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { DiskStorage } from '../../../../packages/libraries/streams/src/state/disk/disk-storage.ts'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { CONFIGS, compactUntil, readUsers } from '../removals.ts'
import { startNode, type TestNode } from '../test-node.ts'

const NODE = { dataDir: 'data', config: { 'log.cleaner.backoff.ms': 50 } }

export const coverage = archived({
  name: 'coverage',
  title: 'a checkpoint keeps its coverage, and its store is rebuilt after a tombstone that it has missed',

  async record() {
    await using node = await startNode(NODE)
    await node.admin.createTopics([{ name: 'users', configs: CONFIGS }])
    for (const key of ['ann', 'bob', 'cy']) await node.producer.send('users', { key, value: 'new' })
    await deleteAndCompact(node, 'cy')
    assert.deepEqual(await loadUsers(node), ['ann', 'bob'])
    const topicId = (await node.admin.describeTopics(['users'])).get('users')?.topicId
    const position = `users:${topicId} ${((await node.read('users')).at(-1)?.offset ?? 0) + 1}`

    await deleteAndCompact(node, 'bob')
    const ops = [{ name: 'delete.retention.ms', value: '86400000' }]
    await node.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'users', ops }])

    const saved = await readCoverage(position)
    assert.ok(saved !== undefined && saved.cleanedOffset > 0)
    writeJson('expected.json', { position, saved })
  },

  async verify() {
    const { position, saved } = readJson<{ position: string; saved: unknown }>('expected.json')
    assert.deepEqual(await readCoverage(position), saved)
    await using node = await startNode(NODE)
    assert.deepEqual(await loadUsers(node), ['ann'])
  }
})

async function deleteAndCompact(node: TestNode, key: string): Promise<void> {
  await node.producer.send('users', { key, value: null })
  await compactUntil(node, async () => assert.ok(!(await readUsers(node)).some((line) => line.startsWith(key))))
}

async function readCoverage(position: string) {
  const storage = await DiskStorage.open(createNodeWorld(), 'state/site/global')
  try {
    return storage.details('users', position).freshness(0).coverage
  } finally {
    await storage.close()
  }
}

/** Returns the keys of the table once the application has started. */
async function loadUsers(node: TestNode): Promise<string[]> {
  const builder = new StreamsBuilder()
  builder.globalTable(topic('users', { key: string(), value: string() }), { store: 'users' })
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'site',
    brokers: node.broker.bootstrapServers,
    logger: {},
    stateDir: 'state'
  })
  await streams.start()
  return [...streams.keyValueStore<string, string>('users').all()].flatMap(([key]) => (key === 'filler' ? [] : key))
}
