// A Streams aggregation that was added to an existing table: its fill id in the topology description, and its markers
// in the offset metadata.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { archived } from './archive.ts'
import { startNode, type TestNode } from './test-node.ts'

const TEXT = { key: string(), value: string() }

export const fills = archived({
  name: 'fills',
  title: 'an aggregation that was filled from its table continues, and counts no row twice',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['users', 'cities', 'counts'] })
    for (const key of ['ann', 'bob']) await node.producer.send('users', { key, value: 'Oslo' })
    {
      await using first = createApplication(node, { hasCount: false })
      await first.start()
      await assertOutput(node, 'cities', ['Oslo', 'Oslo'])
    }
    await using second = createApplication(node, { hasCount: true })
    await second.start()
    await assertOutput(node, 'counts', ['Oslo 1', 'Oslo 2'])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await node.producer.send('users', { key: 'bob', value: 'Rome' })
    await using streams = createApplication(node, { hasCount: true })
    await streams.start()
    await assertOutput(node, 'counts', ['Oslo 1', 'Oslo 2', 'Oslo 1', 'Rome 1'])
  }
})

function createApplication({ broker }: TestNode, { hasCount }: { hasCount: boolean }): KafkaStreams {
  const builder = new StreamsBuilder()
  const users = builder.table(topic('users', TEXT), { store: 'users' })
  users.toStream().to(topic('cities', TEXT))
  if (hasCount) {
    users
      .groupBy((name, city) => [city, name], TEXT)
      .count()
      .toStream()
      .mapValues((city, count) => `${city} ${count}`)
      .to(topic('counts', TEXT))
  }

  return new KafkaStreams(builder.build(), {
    applicationId: 'census',
    brokers: broker.bootstrapServers,
    logger: {},
    commitIntervalMs: 100,
    statestoreCacheMaxBytes: 0
  })
}

async function assertOutput(node: TestNode, name: string, expected: readonly string[]): Promise<void> {
  const read = async () => (await node.read(name)).map(({ value }) => String(value))
  await eventually(async () => assert.deepEqual(await read(), expected), 60_000)
}
